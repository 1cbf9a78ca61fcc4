#!/usr/bin/python3
"""Each command of docs/COMMANDS.md that touches data is sent by a row of `run.py breadth`."""
import io
import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.append(str(ROOT / 'bench/measure'))
import breadth  # noqa: E402
from common import testbed  # noqa: E402

# A name also stands for its subcommands.
WITHOUT_DATA = '''ACL, AUTH, CLIENT, CLUSTER INFO, CLUSTER KEYSLOT, CLUSTER MYID, CLUSTER NODES,
    CLUSTER SHARDS, CLUSTER SLOTS, COMMAND, CONFIG, ECHO, FUNCTION, HELLO, LASTSAVE, LATENCY,
    MEMORY STATS, MODULE, MONITOR, PFSELFTEST, PUBSUB, QUIT, READONLY, READWRITE, RESET, ROLE,
    SCRIPT KILL, SENTINEL, SHUTDOWN, SLOWLOG, TIME, WAIT, WAITAOF'''
ALWAYS_FAILING = 'OBJECT FREQ, OBJECT IDLETIME'
ON_FILES = 'BGSAVE, CONCORDKV, SAVE'  # growth.py and `run.py storage` measure these
EXEMPT = set(re.split(r',\s+', f'{WITHOUT_DATA}, {ALWAYS_FAILING}, {ON_FILES}'))


def names_in(requests):
    """The first word of each command, and its first two."""
    stream = io.BytesIO(requests)
    while stream.tell() < len(requests):
        words = [testbed.read_item(stream)[1] for _ in range(testbed.read_item(stream)[1])]
        yield from (b' '.join(words[:n]).decode(errors='replace') for n in (1, 2))


def main():
    page = (ROOT / 'docs/COMMANDS.md').read_text().partition('\n## ')[0]
    documented = set(re.findall(r'^\| `([A-Z][A-Z_-]*(?: [A-Z][A-Z-]+)?)[ `]', page, re.M))
    sent = {name for family in breadth.FAMILIES for case in breadth.build_family(family, 1, 1).cases
            for name in names_in(case.sample())}
    problems = [f'{name} has no row: add a case to a file bench/measure/breadth_*.py'
                for name in sorted(documented - sent) if not {name, name.split()[0]} & EXEMPT]
    problems += [f'{name} is exempt, but not in docs/COMMANDS.md' for name in
                 sorted(EXEMPT - documented - {name.split()[0] for name in documented})]
    if problems:
        sys.exit('\n'.join(problems))
    print(f'{len(documented & sent)} of {len(documented)} commands have rows; the rest need none')


if __name__ == '__main__':
    main()
