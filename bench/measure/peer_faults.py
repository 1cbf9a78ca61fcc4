"""The setting `peer-faults` of run.py: the leader of ConcordKV, of etcd, and of Redis with
Sentinel fails, while direct clients send 2,000 requests a second.

An outage is the longest time without a successful write until the node is back, so it includes
stalls after the election. Sentinel replaces a primary after 5 s of silence, and its clients do not
wait for a replica. A primary that is cut off keeps acknowledging writes, and later loses them."""
import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Iterator

import common
import etcd
from results import Results, Row, Sample, arrow, table

FAULTS = {'kill': 'is killed', 'partition': 'is cut off'}
BENCH, DRIVERS = common.BIN / 'concordkv-bench', common.ROOT / 'bench/drivers/peers'
# By --hold, each store has replaced its leader.
STORES: dict[str, common.Words] = {
    'ConcordKV': (BENCH, '--cluster', DRIVERS / 'concordkv.sh', '--hold', '1s'),
    'etcd': (etcd.PEERS / 'etcd-load', '--cluster', DRIVERS / 'etcd.sh', '--hold', '3s'),
    'Redis with Sentinel': (BENCH, '--cluster', DRIVERS / 'sentinel.sh', '--hold', '12s',
                            '--leader-only')}
LOAD = '--keys 1000 --warm-up 1s --rate 2000 --timeout 1s'.split()


def prepare(args: argparse.Namespace) -> None:
    if not BENCH.exists():
        sys.exit(f'{BENCH} is missing: run scripts/build')
    etcd.build_program('etcd', 'go.etcd.io/etcd/server/v3')
    etcd.build_program('etcd-load', '.')


def outages_ms(history: Path) -> Iterator[float]:
    lines = list(map(json.loads, history.read_text().splitlines()))
    ends = sorted(line['end'] for line in lines
                  if line.get('op') == 'set' and line['outcome'] == 'ok')
    for fault in (line for line in lines if 'fault' in line):
        yield max(b - a for a, b in zip(ends, ends[1:])
                  if b > fault['start'] and a < fault['end']) / 1e6


def run(store: str, fault: str) -> Sample:
    """Cause one fault in a new cluster."""
    with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as folder:
        done = subprocess.run(
            [*map(str, STORES[store]), *LOAD, '--fault', f'{fault}:1', '--out', folder],
            env={**os.environ, 'BENCH_PEERS': str(etcd.PEERS)}, capture_output=True, text=True,
            timeout=2 * common.TIMEOUT_S)
        # The codes 1 and 3 report lost writes and failed requests, which are a result.
        if done.returncode not in (0, 1, 3):
            sys.exit(f'{store}: {done.stderr}')
        history = Path(folder, 'history.jsonl')
        report = json.loads(subprocess.run([common.BIN / 'concordkv-check', '--json', history],
                                           stdout=subprocess.PIPE).stdout)
        if store == 'ConcordKV' and not report['linearizable']:
            sys.exit(f'the history of ConcordKV is not linearizable: {report}')
        return {'ms': max(outages_ms(history)), 'lost': report['lost'], 'stale': report['stale']}


def measure(args: argparse.Namespace, results: Results) -> None:
    for fault in FAULTS:
        for store in args.times * list(STORES):
            results.add(fault, store, run(store, fault))


def tables(r: Results) -> str:
    return table(('the leader', 'outage, median ms', 'longest', 'lost writes', 'stale reads'),
                 [(f'{FAULTS[fault]}: {store}', arrow(r.values(fault, 'ms', store)),
                   arrow(r.values(fault, 'ms', store, pick=max)),
                   *(arrow(r.values(fault, field, store, pick=sum)) for field in ('lost', 'stale')))
                  for fault, stores in r.rows.items() for store in stores])


def summary(r: Results) -> list[Row]:
    return []
