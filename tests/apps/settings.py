#!/usr/bin/python3
"""Each line of code in examples/DIRECT.md is a line of a tested program in its language."""
import re
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
SUFFIXES = {'python': 'py', 'ruby': 'rb', 'php': 'php', 'go': 'go'}

page = (HERE.parents[1] / 'examples/DIRECT.md').read_text()
page = page.partition('## Clients of Redis Cluster')[0]  # clients/library.sh checks the rest
blocks = re.findall(r'^```(\w+)\n(.*?)^```$', page, re.M | re.S)
untested = []
for language, code in blocks:
    tested = {line.strip() for path in (HERE / 'programs').rglob(f'*.{SUFFIXES[language]}')
              for line in path.read_text().splitlines()}
    untested += [line for line in code.splitlines() if line.strip() not in tested]
print(*untested, f'{len(blocks)} blocks, {len(untested)} lines that are not tested', sep='\n')
sys.exit(bool(untested) or len(blocks) < 10)
