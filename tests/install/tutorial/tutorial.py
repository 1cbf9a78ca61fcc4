#!/usr/bin/python3
"""Type the commands of docs/TUTORIAL.md into a shell, and compare what they print with the page.

In a block marked `console`, a line that begins with "$ " is a command. It must exit with 0, and
its output must contain the lines below it, in their order; "..." stands for lines that the page
leaves out. After the comment <!-- varies -->, numbers and the order of lines may differ.
With --write, the page gets the numbers of this run.

The PATH has only Docker, and those programs of busybox that macOS has too. The test itself
provides the base image, which needs more on a machine without a registry.

The containers have their own project name, ports and files, and are removed at the end.
CONCORDKV_BASE is passed on to scripts/cluster. The results of the benchmark stay in
bench-results."""
import fcntl
import os
import pty
import re
import select
import shutil
import struct
import subprocess
import sys
import tempfile
import termios
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / 'docs/TUTORIAL.md'
BLOCK = re.compile(r'(<!-- varies -->\n)?```console\n.*?```', re.S)
STEP = re.compile(r'^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ |```).*\n)*)', re.M)
PORTS = {**{f'700{i}': f'CONCORDKV_PORT_{i}' for i in (1, 2, 3)},
         **{f'800{i}': f'CONCORDKV_HTTP_PORT_{i}' for i in (1, 2, 3)},
         '7010': 'CONCORDKV_PORT_GATEWAY', '8010': 'CONCORDKV_HTTP_PORT_GATEWAY'}
# An age, hashes, numbers, units of size, the fault that had the longest outage, and a plural.
# Whether a count of bytes in INFO is 0 does not vary.
VARYING = re.compile(r'(?<=and )[\d. ms]+(?= old)|\b[0-9a-f]{8,}\b|(?!(?<=_bytes:)0)\d[\d.,]*'
                     r'|\b(?:[KM]i)?B\b|(?<=\()[a-z-]+(?=, node)|\berrors?\b')
IMAGE = 'concordkv:tutorial'
COMMAND_S = 1500  # the first command builds the image
CONTROL = re.compile(r'\x1b\[[0-9;?]*[A-Za-z]')
NOISE = re.compile(r'_cli_run|-cli-run|^\[\+\]|^WARN')  # of Compose, around a reply
UTILITIES = 'basename cat date dirname grep id mkdir mktemp rm sed seq sleep tail tee'.split()


def make_path(folder):
    subprocess.run(['sh', '-ec', '. scripts/internal/lib.sh; . scripts/internal/compose.sh\n'
                    'compose_require\n'
                    'have busybox || scripts/install-deps bundle\n'
                    '[ -n "${CONCORDKV_BASE:-}" ] || debian_image trixie', 'scripts/tutorial'],
                   cwd=ROOT, check=True)
    for name in UTILITIES:
        Path(folder, name).symlink_to(shutil.which('busybox'))
    for name in filter(shutil.which, ('docker', 'docker-compose')):
        Path(folder, name).symlink_to(shutil.which(name))
    return folder


def run(script, env):
    """Run it on a terminal, as the reader does. Returns the exit code and the output."""
    master, slave = pty.openpty()
    fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack('HHHH', 50, 120, 0, 0))
    output, end = b'', time.monotonic() + COMMAND_S
    with subprocess.Popen(['/bin/bash', '-O', 'expand_aliases', '-c', script], cwd=ROOT, env=env,
                          stdin=slave, stdout=slave, stderr=slave) as shell:
        os.close(slave)
        try:
            while select.select([master], [], [], max(0, end - time.monotonic()))[0]:
                output += os.read(master, 1 << 16)
            shell.terminate()
        except OSError:  # the terminal was closed
            pass
    os.close(master)
    return shell.returncode, CONTROL.sub('', output.decode(errors='replace')).splitlines()


def compare(wanted, got, varies):
    """Exit unless the output has the lines of the page. Returns them as they were printed."""
    def plain(line):
        return (VARYING.sub('#', line) if varies else line).split()

    found = []
    for line in filter(is_shown, wanted):
        first = 0 if varies else max(found, default=-1) + 1
        matches = [i for i in range(first, len(got))
                   if i not in found and plain(got[i]) == plain(line)]
        if not matches:
            sys.exit(f'the output lacks this line of docs/TUTORIAL.md: {line}')
        found.append(matches[0])
    found.sort(reverse=True)
    return [got[found.pop()].rstrip() if is_shown(line) else line for line in wanted]


def is_shown(line):
    return line.strip() not in ('', '...')


def swap_ports(text, ports):
    return re.sub(r'(?<=127\.0\.0\.1:)\d+', lambda n: ports.get(n[0], n[0]), text)


def follow(page, env, ports):
    """Run all commands. Returns the page with their output."""
    prelude, n_commands = [], 0

    def do_command(step, varies):
        nonlocal n_commands
        command, wanted = swap_ports(step[1], ports), swap_ports(step[2], ports).splitlines()
        print(f'$ {command}', flush=True)
        code, got = run('\n'.join([*prelude, command]), env)
        print(*filter(str.strip, got), sep='\n', flush=True)
        if code != 0:
            sys.exit(f'the command exited with {code}')
        if any(map(NOISE.search, got)) and not command.startswith('scripts/'):
            sys.exit('Compose has added lines to the output')
        if command.startswith('alias '):
            prelude.append(command)
        n_commands += 1
        shown = ''.join(f'{line}\n' for line in compare(wanted, got, varies))
        return f'$ {step[1]}\n' + swap_ports(shown, {own: usual for usual, own in ports.items()})

    def do_block(block):
        return STEP.sub(lambda step: do_command(step, bool(block[1])), block[0])

    page = BLOCK.sub(do_block, page)
    assert n_commands >= 20, 'the commands of the page were not found'
    print(f'{n_commands} commands printed what docs/TUTORIAL.md shows')
    return page


def compare_settings(env, files):
    """Run the last command of "Compare two settings" on the report that the tutorial has made."""
    command, = re.findall(r'^    (scripts/cluster cli concordkv-bench --compare .*)',
                          (ROOT / 'docs/MEASURING.md').read_text(), re.M)
    *folders, _, out = command.partition('--compare')[2].split()
    for folder in folders:
        Path(files, folder).mkdir(parents=True)
        shutil.copy(ROOT / 'bench-results/report.json', Path(files, folder))
    code, got = run(command, env)
    print(f'$ {command}', *got, sep='\n', flush=True)
    if code != 0 or 'outage: kill' not in Path(files, out, 'compare.svg').read_text():
        sys.exit('the comparison has failed')


def main():
    if sys.argv[1:] not in ([], ['--write']):
        sys.exit(__doc__)
    first = 12000 + os.getpid() % 600 * 10  # below the ports that the kernel chooses
    ports = {port: str(first + i) for i, port in enumerate(PORTS)}
    with tempfile.TemporaryDirectory() as files, tempfile.TemporaryDirectory() as programs:
        env = {**os.environ, **{name: ports[port] for port, name in PORTS.items()},
               'COMPOSE_PROJECT_NAME': f'concordkv-tutorial-{os.getpid()}',
               'COMPOSE_FILE': 'docker-compose.yml', 'CONCORDKV_IMAGE': IMAGE,
               'CONCORDKV_FILES': files, 'PATH': make_path(programs)}
        try:
            page = follow(PAGE.read_text(), env, ports)
            compare_settings(env, files)
        finally:
            run('scripts/cluster down -v', env)
    if sys.argv[1:]:
        PAGE.write_text(page)


main()
