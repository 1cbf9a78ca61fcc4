"""The topic `library` of storage.py: the embedded library next to four other stores.

bench/storage/library_bench.c has the loads. Each run gets a new process."""
import argparse
import contextlib
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import median
from typing import ContextManager, Iterator

import common
from results import NOW, Results, Row, Sample, figure, table

TITLE = 'The embedded library'
PROGRAM = common.BUILD / 'bench/library_bench'
STORES = {NOW: 'ConcordKV', 'rocksdb': 'RocksDB', 'leveldb': 'LevelDB', 'sqlite3': 'SQLite',
          'lmdb': 'LMDB'}
RATE_MS, WATCH_S, RUN_S_MAX, MB = 500, 0.1, 300, 10**6
RATES = {'synced, 1 thread': ('synced', RATE_MS, 1), 'synced, 16 threads': ('synced', RATE_MS, 16),
         'synced batches of 100': ('batches', RATE_MS), 'a short burst': ('bulk', RATE_MS)}
STEADY, LOAD, DELETE = 'library: steady', 'library: load', 'library: delete'
COSTS = {'overwrites: longest append, ms': (STEADY, 'longest_ms'),
         'overwrites: peak disk, MB': (STEADY, 'peak_disk_mb'),
         'load: longest append, ms': (LOAD, 'longest_ms'),
         'load: processor time with the compaction, s': (LOAD, 'cpu_s'),
         'load: peak memory, MB': (LOAD, 'peak_memory_mb'),
         'load: peak disk, MB': (LOAD, 'peak_disk_mb'),
         'load: disk at rest, MB': (LOAD, 'disk_mb'),
         'after deleting 90%: disk at rest, MB': (DELETE, 'disk_mb')}


def prepare(args: argparse.Namespace) -> None:
    if not PROGRAM.exists():
        sys.exit(f'{PROGRAM} is missing: run scripts/build')
    subprocess.run([common.ROOT / 'scripts/install-deps', 'libraries'], check=True)


def disk_mb(folder: str) -> float:
    blocks = 0
    for file in Path(folder).rglob('*'):
        with contextlib.suppress(FileNotFoundError):  # a running store deletes files
            blocks += file.stat().st_blocks
    return blocks * 512 / MB


def memory_mb(pid: int) -> float:
    """Without mapped files, which are the kernel's cache."""
    found = re.search(r'RssAnon:\s*(\d+)', Path(f'/proc/{pid}/status').read_text())
    return int(found[1]) * 1024 / MB if found else 0


def start(store: str, folder: str, *load: object) -> ContextManager['subprocess.Popen[bytes]']:
    return common.running(PROGRAM, 'concordkv' if store == NOW else store, folder, *load)


def watch(store: str, folder: str, *load: object) -> Sample:
    """Run a load, and sample its disk and memory."""
    disk = memory = 0.0
    deadline = time.monotonic() + RUN_S_MAX
    with start(store, folder, *load) as process:
        while process.poll() is None:
            if time.monotonic() > deadline:
                sys.exit(f'{STORES[store]} has not finished in {RUN_S_MAX} s')
            disk, memory = max(disk, disk_mb(folder)), max(memory, memory_mb(process.pid))
            time.sleep(WATCH_S)
        report = common.report_of(process)
    return {**report, 'disk_mb': disk_mb(folder), 'peak_disk_mb': max(disk, disk_mb(folder)),
            'peak_memory_mb': memory}


@contextlib.contextmanager
def new_folder() -> Iterator[str]:
    """The next store does not pay for the deletion of this one's files."""
    with tempfile.TemporaryDirectory() as folder:
        yield folder
    common.run('sync', '--file-system', tempfile.gettempdir())


def turns(args: argparse.Namespace) -> Iterator[tuple[str, dict[str, Sample]]]:
    for row, load in RATES.items():
        common.progress(f'      {row}')
        for store in [*STORES] * args.rounds:
            with new_folder() as folder, start(store, folder, *load) as process:
                yield store, {row: common.report_of(process)}
    for store, title in STORES.items():
        common.progress(f'      overwrites, load and deletion: {title}')
        with new_folder() as folder:
            steady = watch(store, folder, 'bulk', args.steady * 1000)
        with new_folder() as folder:
            yield store, {STEADY: {**steady, 'seconds': args.steady},
                          LOAD: {**watch(store, folder, 'load', args.keys), 'keys': args.keys},
                          DELETE: watch(store, folder, 'delete', args.keys)}


def measure(args: argparse.Namespace, results: Results) -> None:
    results.replace_rows(list(turns(args)))


def line(r: Results, title: str, row: str, field: str) -> Row:
    """The ratio is to the best other store of each round; above 1, the library is better."""
    ratio = median(ours / max(others) if field == 'rate' else min(others) / ours
                   for ours, *others in zip(*(r.rounds(row, field, store) for store in STORES)))
    return title, *map(figure, r.values(row, field, *STORES)), figure(ratio)


def tables(r: Results) -> str:
    if STEADY not in r.rows:
        return ''
    seconds = r.values(STEADY, 'seconds')[0]
    length = 'a minute' if seconds == 60 else f'{seconds} s'
    return table(('appends per second; higher is better', *STORES.values(), 'ratio'),
                 [*(line(r, row, row, 'rate') for row in RATES),
                  line(r, f'overwrites for {length}, with a bounded log', STEADY, 'rate')]) + \
        table(('cost; a higher ratio is better', *STORES.values(), 'ratio'),
              [line(r, title, *source) for title, source in COSTS.items()])


def text(r: Results) -> str:
    return f'''\
[The library](EMBEDDING.md) runs next to Debian's RocksDB, LevelDB, SQLite in WAL mode, and LMDB.
All have their default options, except for durability. Keys have 12 bytes. Values have 100, half of
which are random letters. The ratio is to the best other store.
**The other stores also keep an index for reads, which the library does not have.**

- A *synced* append or batch is durable when it returns. Each operation counts as an append.
- The other loads make their data durable after every 10,000 appends. The library calls
  `wal_force_sync`, and the other stores commit a batch. That call counts for the longest append.
- The first four rates are medians of {len(r.rounds(next(iter(RATES)), "rate", NOW))} runs of \
{RATE_MS / 1000} s. All other rows are measured once.
  Each rate comes from overwriting 100,000 keys at random.
- The *load* writes {r.values(LOAD, "keys")[0]:,.0f} keys, and then twice as many overwrites in a \
moving window.
  A store is *at rest* when its threads have become idle and it is closed. No compaction is manual.
- Memory excludes mapped files. The disk of the library includes its `reserve` of up to 16 MiB.
- The library compacts late, which saves processor time but raises its peak disk. Its log has
  [a limit](reference/LIBRARY.md#the-pace-of-the-compaction), which an option lowers.

{tables(r)}'''
