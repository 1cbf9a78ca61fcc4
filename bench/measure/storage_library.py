"""The topic `library` of storage.py: the embedded library next to RocksDB and LevelDB.

bench/storage/library_bench.c has the loads. Each run gets a new process and directory."""
import argparse
import json
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median
from typing import Iterator

import common
from results import NOW, Results, Sample, arrow, figure, table
from storage_common import MIB

TITLE = 'The embedded library'
PROGRAM = common.BUILD / 'bench/library_bench'
STORES = {NOW: 'ConcordKV', 'rocksdb': 'RocksDB', 'leveldb': 'LevelDB'}
RATES = {f'{sync}, {n} thread{"s" * (n > 1)}': (sync, n)
         for sync in ('synced', 'unsynced') for n in (1, 4, 32)}
RATES['synced batches of 100, 1 thread'] = ('batches', 1)
RATE_MS, OVERWRITES, SPACE = 1500, 10, 'compaction'
SIZES = {'appended': 'keys and values that were appended', 'data': 'compacted files',
         'disk': 'all files after the compaction', 'memory': 'peak resident memory'}


def prepare(args: argparse.Namespace) -> None:
    if not PROGRAM.exists():
        sys.exit(f'{PROGRAM} is missing: run scripts/build')
    subprocess.run([common.ROOT / 'scripts/install-deps', 'libraries'], check=True)


def run(store: str, *load: object) -> Sample:
    with tempfile.TemporaryDirectory() as folder:
        report = json.loads(common.run(PROGRAM, STORES[store].lower(), f'{folder}/db', *load))
        files = [file for file in Path(folder).rglob('*') if file.is_file()]
        return {**report, 'disk': sum(file.stat().st_blocks * 512 for file in files),
                'data': sum(file.stat().st_size for file in files
                            if file.suffix in ('.lz4', '.sst', '.ldb'))}


def turns(args: argparse.Namespace) -> Iterator[tuple[str, dict[str, Sample]]]:
    for n in range(1, args.rounds + 1):
        for row, load in RATES.items():
            found = {store: run(store, *load, RATE_MS) for store in STORES}
            common.progress(f'      round {n}, {row}: ' + ', '.join(
                f'{STORES[store]} {found[store]["rate"]:,.0f}' for store in STORES))
            yield from ((store, {row: found[store]}) for store in STORES)
    n_keys = max(1, args.keys // OVERWRITES)
    for store in STORES:
        sizes = run(store, 'compact', n_keys, OVERWRITES)
        yield store, {SPACE: {**sizes, 'memory': sizes['peak_kib'] * 1024, 'keys': n_keys}}


def measure(args: argparse.Namespace, results: Results) -> None:
    results.replace_rows(list(turns(args)))


def ratio(r: Results, row: str) -> float:
    """To the faster of the other stores in each round."""
    rounds = zip(*(r.rounds(row, 'rate', store) for store in STORES))
    return float(median(ours / max(others) for ours, *others in rounds))


def rates(r: Results) -> str:
    return table(('appends per second', *STORES.values(), 'ratio to the faster',
                  'ConcordKV: appends in one write'),
                 [(row, *map(figure, r.values(row, 'rate', *STORES)), figure(ratio(r, row)),
                   arrow(r.values(row, 'appends_per_write'))) for row in RATES if row in r.rows])


def sizes(r: Results) -> str:
    return table(('MiB', *STORES.values()),
                 [(title, *(figure(size / MIB) for size in r.values(SPACE, field, *STORES)))
                  for field, title in SIZES.items() if SPACE in r.rows])


def tables(r: Results) -> str:
    return rates(r) + sizes(r)


def text(r: Results) -> str:
    return f'''\
[The library](EMBEDDING.md) runs next to Debian's RocksDB and LevelDB, all with default options.
Keys have 12 bytes and values 100. Each operation of a batch counts as an append.

**Only the synced rows are alike:** in all three stores, an append returns when it is durable.
Without sync, the library collects appends in memory and syncs them in batches. The other two pass
each append to the kernel, and do not sync it. They also keep an index for reads, which the library
does not have.

{rates(r)}\
For the next table, each of {r.values(SPACE, "keys")[0]:,.0f} keys is written ten times, and then \
the store is compacted.
Half of each value is random letters. The compacted files are alike. The other files of the library
are two segments, which it allocates in advance. Automatic compaction would add the file `reserve`,
8 to 16 MiB. Memory is not alike, because of the index.

{sizes(r)}'''
