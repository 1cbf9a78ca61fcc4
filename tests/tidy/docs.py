#!/usr/bin/python3
"""What the documentation names must exist: linked files and headings, paths,
options, and identifiers such as functions, events and INFO fields.
With a directory as its argument, it checks only the links of the pages there."""
import pathlib
import re
import sys

GUIDES = ['README.md', 'ARCHITECTURE.md', 'CONTRIBUTING.md', 'node/README.md',
          'bench/cluster/README.md', 'examples/DIRECT.md', 'tests/releases/FORMATS.md',
          *map(str, sorted(pathlib.Path('docs').rglob('*.md')))]
UNIT = pathlib.Path('tests/unit')
# Examples of CONTRIBUTING.md.
EXAMPLES = {'thing_verb', 'n_things'}
# Written from lists of Redis' commands.
NOT_NAMES = {'docs/COMMANDS.md'}
# Options of other programs, and names that they define.
FOREIGN = {'--prefix', '--component', '--rm', '--build', '--preset', '--test-dir',
           '--alias', '--from-literal', '--system', '--home-dir', '--now', '--cflags', '--libs',
           '--static', '--print-labels', '--recurse-submodules', '--args',
           '--files-from', '--no-traverse', '--size-only', '--ignore-existing', '--user-group',
           '--grace-period'}

def slug(heading):
    """A heading's anchor, as GitHub makes it."""
    text = re.sub(r'[^\w\- ]', '', heading.strip().lower())
    return text.replace(' ', '-')

def anchors(path):
    return {slug(h) for h in re.findall(r'^#+ (.*)$', path.read_text(), re.M)}

def check_links(page, text, problems):
    for target in re.findall(r'\]\(([^)\s]+)\)', text):
        if re.match(r'[a-z]+:', target):
            continue
        name, _, anchor = target.partition('#')
        path = page.parent / name if name else page
        if not path.exists():
            problems.append(f'{page}: no file {target}')
        elif anchor and anchor not in anchors(path):
            problems.append(f'{page}: no heading {target}')

def check_names(page, text, source, problems):
    for option in set(re.findall(r'(?<![\w-])--[a-z][a-z-]+[a-z]', text)):
        if option not in FOREIGN and option[2:] not in source:
            problems.append(f'{page}: no option {option}')
    for verb in set(re.findall(r'(?:`|    |\$ )concordctl ([a-z-]+)', text)):
        # Any Redis command is a verb too.
        if f'"{verb}' not in source and f'"{verb.upper()}"' not in source:
            problems.append(f'{page}: no verb {verb}')
    for name in set(re.findall(r'`([^`\n]+)`', text)):
        if re.fullmatch(r'[a-z0-9]+(_[a-z0-9]+)+', name):
            if name not in source and name not in EXAMPLES:
                problems.append(f'{page}: {name} is not in the sources')
        elif re.fullmatch(r'(\w+/)+[\w.-]+\.(c|h|md|sh|py|txt|svg|patch)', name):
            # src/ is libraft's.
            if not name.startswith('src/') and not any(
                    (place / name).exists()
                    for place in (pathlib.Path(), page.parent, UNIT)):
                problems.append(f'{page}: no file {name}')

def check_places(page, text, problems):
    """`function` | `file.c` in a table, and `function` in `file.c`."""
    for name, path in re.findall(
            r'`(\w+)`(?: in | \| )`([\w/]+\.[ch])`', text):
        file = pathlib.Path(path)
        if file.exists() and not re.search(rf'\b{name}\b', file.read_text()):
            problems.append(f'{page}: {name} is not in {path}')

def check_installed(folder):
    problems = []
    pages = list(folder.rglob('*.md'))
    for page in pages:
        check_links(page, page.read_text(), problems)
    finish(pages, problems)

def finish(pages, problems):
    print('\n'.join([*problems, f'{len(pages)} pages, {len(problems)} problems']))
    sys.exit(len(problems) > 0 or len(pages) < 10)

def main():
    if len(sys.argv) > 1:
        check_installed(pathlib.Path(sys.argv[1]))
    files = [f for f in pathlib.Path().rglob('*') if f.is_file() and
             f.parts[0] not in ('.git', 'build', 'demo-data')]
    source = '\n'.join(f.read_text(errors='replace') for f in files
                       if f.suffix not in ('.md', '.svg', '.pyc'))
    problems = []
    pages = [f for f in files if f.suffix == '.md']
    for page in pages:
        text = page.read_text()
        check_links(page, text, problems)
        if str(page) in GUIDES and str(page) not in NOT_NAMES:
            check_names(page, text, source, problems)
            check_places(page, text, problems)
    # Messages lead to headings: see 'Lost node' in docs/RECOVERY.md.
    joined = re.sub(r'"\s*"', '', source)
    for heading, name in set(re.findall(r"'([\w ]+)' in (docs/\w+\.md)", joined)):
        path = pathlib.Path(name)
        if not path.exists() or slug(heading) not in anchors(path):
            problems.append(f"a message names '{heading}' in {name}")
    finish(pages, problems)

main()
