"""The setting `sick` of run.py: the leader gets a fault of bench/drivers/sickness.sh.

Each fault gets a new cluster with default settings. Ten clients read and write values of 2 KiB,
and wait 20 ms on average after each reply, so their rate falls as the latency rises. It is measured
in the last third of the fault, and divided by the rate of a cluster in which one node was killed.
The results of all stores are computed here, from their histories."""
import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

import common
import etcd
import sick_chart
from results import BEFORE, NOW, Results, Row, Sample, arrow, table

FAULTS = {'drop-large': 'loses large packets', 'drop-some': 'loses 10% of its packets',
          'slow-cpu': 'runs for 5 ms of every 45', 'far': 'is 30 ms away'}
STORES = {'three': 'ConcordKV, three voters', 'five': 'ConcordKV, five voters', 'etcd': 'etcd',
          'sentinel': 'Redis with Sentinel'}
VOTERS = {'three': 3, 'five': 5}
DRIVERS, ETCD = common.ROOT / 'bench/drivers/peers', Path('/usr/bin/etcd')
LOAD = ('--connections', 10, '--think-time', '20ms', '--value-bytes', 2048, '--keys', 100,
        '--warm-up', '1s', '--gap', '500ms')
SETTINGS = {'CONCORDKV_GATEWAY_ROUTE': 'nearest',
            'CONCORDKV_BOOTSTRAP_WAIT_MS': '0'}  # only shortens the first start
SHARE, BASELINE_S, RUN_LIMIT_S = 0.9, 3, 300


class Request(NamedTuple):
    end: float  # seconds since the fault began
    start: float
    is_ok: bool


def prepare(args: argparse.Namespace) -> None:
    if not (common.BIN / 'bad_link').exists():
        sys.exit(f'{common.BIN}/bad_link is missing: run scripts/build')
    if 'etcd' in args.stores:
        if args.etcd == ETCD:
            subprocess.run([common.ROOT / 'scripts/install-deps', 'etcd'], check=True)
        etcd.build_program('etcd-load', '.')


def run(args: argparse.Namespace, store: str, programs: Path, seconds: int,
        *fault: str) -> list[Request]:
    """Return the requests of a run with one fault, in the order in which they ended."""
    command: common.Words
    if store in VOTERS:
        command = (common.BIN / 'concordkv-bench', '--cluster', 'local', '--gateway', 'new',
                   '--voters', VOTERS[store], '--values', 'random')  # so packets stay large
    elif store == 'etcd':
        command = (etcd.PEERS / 'etcd-load', '--cluster', DRIVERS / 'etcd.sh')
    else:
        command = (common.BIN / 'concordkv-bench', '--cluster', DRIVERS / 'sentinel.sh',
                   '--leader-only')
    with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as folder:
        done = subprocess.run(
            [str(word) for word in (*command, *LOAD, '--hold', f'{seconds}s', '--out', folder,
                                    *fault)],
            env={**os.environ, **SETTINGS, 'BENCH_PROGRAM': str(programs / 'concordkv'),
                 'BENCH_BIN': str(common.BIN), 'BENCH_PEERS': str(etcd.PEERS),
                 'BENCH_ETCD': str(args.etcd)},
            capture_output=True, text=True, timeout=seconds + RUN_LIMIT_S)
        history = Path(folder, 'history.jsonl')
        # The codes 1 and 3 report failed requests, which are a result.
        if done.returncode not in (0, 1, 3):
            sys.exit(f'{STORES[store]}: {done.stderr}')
        if store in VOTERS:
            common.run(common.BIN / 'concordkv-check', history)
        lines = list(map(json.loads, history.read_text().splitlines()))
    begin, = (line['start'] for line in lines if 'fault' in line)
    return sorted(Request((line['end'] - begin) / 1e9, (line['start'] - begin) / 1e9,
                          line['outcome'] == 'ok') for line in lines if 'op' in line)


def rate(requests: list[Request], begin: float, end: float) -> float:
    return sum(r.is_ok and begin <= r.end < end for r in requests) / (end - begin)


def recovery_s(requests: list[Request], wanted: float, seconds: int) -> float:
    """As bench/cluster/recovery.h; infinite if the rate is not back before the repair."""
    ends = [0, *(r.end for r in requests if r.is_ok and 0 <= r.end < seconds), seconds]
    _, back = max((wanted * end - n, end) for n, end in enumerate(ends))
    return back if back + min(1, seconds / 4) <= seconds else float('inf')


def sample(requests: list[Request], baseline: float, seconds: int) -> Sample:
    hit = [r for r in requests if r.end >= 0 and r.start < seconds]
    return {'percent': round(100 * rate(requests, seconds * 2 / 3, seconds) / baseline),
            'back': recovery_s(requests, SHARE * baseline, seconds),
            'max': round(1000 * max(r.end - r.start for r in hit)),
            'failed': sum(not r.is_ok for r in hit),
            **{f'second {s}': rate(requests, s, s + 1) / baseline for s in range(-1, seconds)}}


def measure(args: argparse.Namespace, results: Results) -> None:
    turns = [(store, name, programs) for store in args.stores
             for name, programs in args.builds.items() if store in VOTERS or name == NOW]
    for n, (store, name, programs) in enumerate(turns, 1):
        title = f'{n} of {len(turns)}: {STORES[store]}{" before" * (name == BEFORE)}'
        baseline = rate(run(args, store, programs, BASELINE_S, '--fault=kill:1', '--at-follower'),
                        1, BASELINE_S) or sys.exit(f'{title} does not work without one node')
        common.progress(f'   {title}: {baseline:.0f} requests a second without one node')
        for fault in args.faults:
            began = time.monotonic()
            found = sample(run(args, store, programs, args.seconds, f'--fault={fault}:1'),
                           baseline, args.seconds)
            results.replace(f'{fault} {store}', name, found)
            common.progress(f'      {fault}: {found["percent"]}%, 90% back: {back(found["back"])}, '
                            f'longest wait {found["max"]} ms, {found["failed"]} failed '
                            f'({time.monotonic() - began:.0f} s)')


def back(seconds: float) -> str:
    return 'no' if seconds == float('inf') else f'{seconds:.1f} s'


def tables(r: Results) -> str:
    return table(('the leader', 'rate, %', '90% back after', 'longest wait, ms', 'failed requests'),
                 [(f'{what}: {title}', arrow(r.values(row, 'percent')),
                   ' → '.join(map(back, r.values(row, 'back'))),
                   arrow(r.values(row, 'max')), arrow(r.values(row, 'failed')))
                  for fault, what in FAULTS.items() for store, title in STORES.items()
                  if r.values(row := f'{fault} {store}', 'percent')])


def chart(r: Results) -> str:
    def shares(row: str, name: str) -> list[float]:
        return [share for found in r.rows.get(row, {}).get(name, ())
                for field, share in found.items() if field.startswith('second')]
    lines = {title: (store, NOW) for store, title in STORES.items()}
    if BEFORE in r.builds:
        lines['ConcordKV before, three voters'] = 'three', BEFORE
    return sick_chart.draw({
        f'The leader {what}': {title: shares(f'{fault} {store}', name)
                               for title, (store, name) in lines.items()}
        for fault, what in FAULTS.items()})


def summary(r: Results) -> list[Row]:
    return [(f'% of the rate while the leader {what}', arrow(r.values(f'{fault} three', 'percent')))
            for fault, what in FAULTS.items()]
