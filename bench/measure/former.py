"""Forward the commands of earlier releases that run.py has replaced."""
import argparse
import subprocess
import sys
from pathlib import Path

import common


def forward(**parts: str) -> None:
    """Each part has its groups of run.py, or another script with its options."""
    parser = common.parts_parser(
        'Runs these parts of bench/measure/run.py, or other scripts:\n\n' +
        ''.join(f'  {old:9} {new}\n' for old, new in parts.items()), 'all')
    passed = ('rounds', 'times', 'before')
    for option in passed:
        parser.add_argument(f'--{option}', help='as in run.py')
    parser.add_argument('--page', action='store_true', help='as in run.py')
    parser.add_argument('--keys', action='append', help=argparse.SUPPRESS)
    args = common.parse_parts(parser, parts)
    chosen, commands = [parts[name].split() for name in args.parts or parts], []
    if groups := [word for words in chosen if not words[0].endswith('.py') for word in words]:
        commands.append(['run.py', *groups, *['--page'] * args.page,
                         *(f'--{o}={vars(args)[o]}' for o in passed if vars(args)[o])])
    for words in (words for words in chosen if words[0].endswith('.py')):
        keys = ['--keys', *args.keys] if args.keys and words[0] == 'scale.py' else []
        builds = [[f'--programs={p}'] for p in (args.before, common.BIN) if p]
        commands += [words] if words[0] == 'run.py' else ([*words, *keys, *b] for b in builds)
    for script, *words in commands:
        common.progress(' '.join((script, *words)))
        if code := subprocess.call([sys.executable, Path(__file__).with_name(script), *words]):
            sys.exit(code)
