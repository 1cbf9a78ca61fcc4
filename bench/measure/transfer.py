#!/usr/bin/env python3
"""Time and peak memory of concordctl import and export on one local node.
Usage: transfer.py CONCORDCTL N_RECORDS...   Prints the rows of a table."""
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import common

PORT = 7951
VALUE = b'v' * 32


def write_inputs(folder: Path, n: int) -> None:
    """The same keys of 12 bytes as TSV, and as an RDB file without checksum."""
    with open(folder / 'in.tsv', 'wb') as tsv, open(folder / 'in.rdb', 'wb') as rdb:
        rdb.write(b'REDIS0011\xfe\0')
        for i in range(n):
            tsv.write(b'key:%08d\t%s\n' % (i, VALUE))
            rdb.write(b'\0\x0ckey:%08d\x20%s' % (i, VALUE))
        rdb.write(b'\xff' + bytes(8))


def measure(ctl: list[str], verb: str, file: Path, n: int) -> None:
    done = subprocess.run(
        ['/usr/bin/time', '-f', '%e %U %S %M', *ctl, verb, '--quiet', str(file)],
        capture_output=True, text=True, check=True)
    if f'{n:,} records' not in done.stdout:
        sys.exit(f'{verb} {file}: {done.stdout}')
    wall, user, system, kib = map(float, done.stderr.split()[-4:])
    print(f'| {n:,} | {verb} | `{file.suffix}` | {file.stat().st_size / 1e6:.0f} MB | '
          f'{wall:.1f} s | {user + system:.1f} s | {kib / 1024:.0f} MiB |', flush=True)


def run(program: str, folder: Path, n: int) -> None:
    ctl = [program, '--endpoints', f'127.0.0.1:{PORT}']
    write_inputs(folder, n)
    for verb, name in (('import', 'in.tsv'), ('export', 'out.csv'), ('export', 'out.jsonl'),
                       ('export', 'out.aof'), ('import', 'in.rdb'), ('import', 'out.csv'),
                       ('import', 'out.jsonl'), ('import', 'out.aof')):
        if verb == 'import':
            subprocess.run([*ctl, 'exec', 'FLUSHALL'], capture_output=True, check=True)
        measure(ctl, verb, folder / name, n)


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    program = shutil.which(sys.argv[1]) or sys.exit(f'cannot find {sys.argv[1]}')
    for n in map(int, sys.argv[2:]):
        with tempfile.TemporaryDirectory() as folder, \
                common.cluster(PORT, programs=Path(program).resolve().parent, ids=(1,)):
            run(program, Path(folder), n)


if __name__ == '__main__':
    main()
