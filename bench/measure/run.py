#!/usr/bin/env python3
"""Measure ConcordKV and its peers on this machine. A PART is one of these settings:

  loopback  requests and jobs per second, beside one Redis with `appendfsync always`
  peers     rates and latencies beside stores with as many synced copies: etcd, Valkey, Redis
  breadth   the processor time of every command and verb, beside the same Redis; see --only
  cost      the instructions of typical requests, beside the same Redis; see --units
  failover  the longest wait and the failed requests at each kind of fault
  sick      the rate while the leader is slow or loses packets, beside etcd and Sentinel
  zones     latency in three zones, beside Redis, Redis with replicas, and etcd; a lost zone
  zone-libraries
            the part of `zones` with the pipelines of rueidis and RQ, beside one Redis
  overload  slow writes and reads at up to ten times the capacity, and the recovery, beside Redis
  fleet     the cost of idle gateways, and failovers with up to 1,000 of them
  storage   bytes on disks and links, slow volumes, deltas, work on the whole data, a returning
            follower beside those of etcd and Redis, and the embedded library; see --topics
  peer-faults
            waits, failed and lost writes when the leader fails, beside etcd and Sentinel
  choices   the gain and cost of sync policies, compaction thresholds and five nodes

or a group of loads on loopback, which by default runs the first three:

  gateway   SET and GET through a gateway: singly, in pipelines, and from one client
  many      1,000 clients on four gateways
  jobs      the workers of Sidekiq and asynq run 10,000 queued jobs
  echo      requests that need no log and no other node: the cost of the gateway's hop
  mixed     one connection with half reads and half writes
  memory    1,000 clients on one gateway, and its resident memory
  locks     scripts that acquire and release locks, at the leader
  direct, follower, spread, alone
            no gateway: at the leader, at a follower, on all nodes, in a cluster of one node
  busy      at the leader while a process spins; batching must not cost a node its share of a core

The servers take turns. A ratio is the median, over the rounds, of a result divided by that of the
other store in that round. Samples and charts stay in build/speed until their setting runs again.
Those of `sick`, `storage` and `peer-faults` are replaced one by one, so options can divide a run.
If a setting fails, the others still run, and the exit code is 1.

Needs root, Go, `scripts/install-deps bench check` and `scripts/build`.
`storage` runs only if it is named, and takes about 35 minutes; with --before, 50.
So do `peer-faults` and `choices`, which ignore --before. Together they take about 25 minutes;
with --rounds 2 --row-seconds 15, about 15.
`breadth` also runs only if it is named. It takes about 5 minutes; with --before, twice as long.
So does `cost`, which takes about a minute for each unit.
The other settings together take about 26 minutes; with --before, 38.
"""
import argparse
import os
import resource
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import breadth
import choices
import common
import cost
import failover
import fleet
import loopback
import overload
import peer_faults
import peers
import sick
import storage
import zone_libraries
import zones
from results import BEFORE, NOW, Results, table

# Each has prepare, measure, tables and summary.
SETTINGS = {'loopback': loopback, 'peers': peers, 'failover': failover, 'sick': sick,
            'zones': zones, 'zone-libraries': zone_libraries, 'fleet': fleet, 'storage': storage,
            'peer-faults': peer_faults, 'choices': choices, 'overload': overload,
            'breadth': breadth, 'cost': cost}
ONLY_IF_NAMED = ('storage', 'peer-faults', 'choices', 'breadth', 'cost')
REPLACED_IN_PARTS = ('sick', 'storage', 'peer-faults')
NOT_ON_PAGE = ('failover', 'fleet')
IN_README = ('peers', 'peer-faults')
CHARTS = {'loopback': 'gateway.svg', 'peers': 'peers.svg', 'sick': 'sick.svg', 'zones': 'zones.svg',
          'storage': storage.CHART, 'overload': 'overload.svg', 'breadth': 'breadth.svg'}
# The charts that the page shows; storage places its own.
CAPTIONS = {'loopback': 'The ratios to Redis in the following table',
            'peers': 'The ratios of the following tables',
            'breadth': 'The ratio of each row to Redis, sorted',
            'sick': 'The rate of each store over time, for each fault',
            'overload': 'The capacities, the requests in time, and the time until normal service'}
OUT, PAGE = common.ROOT / 'build/speed', common.ROOT / 'docs/BENCHMARKS.md'
README = common.ROOT / 'README.md'


def parse() -> argparse.Namespace:
    parser = common.parts_parser(
        __doc__, 'all settings but storage, peer-faults, choices, breadth and cost',
        ('rounds', 3, 'loopback, peers, zones, storage and choices: turns of each server'),
        ('turn-ms', 1800, 'peers and choices: the time of a turn; a short one harms a slow store'),
        ('times', 3, 'failover and peer-faults: faults of each kind'),
        ('row-seconds', 300, 'peer-faults: begin no further round of a row after this time'),
        ('clients', 50, 'loopback: connections'),
        ('seconds', 15, 'sick: length of each fault'),
        ('keys', 1000000, 'storage, peer-faults, choices and overload: keys; other sizes follow'),
        ('steady', 60, 'storage: seconds of the steady load on a volume or a library'),
        ('seed', 1, 'breadth: chooses the keys, values and sizes'),
        ('round-ms', 10, 'breadth: processor time of a round; raise it for a profile'),
        ('port', 17001, 'the first port, except in failover, sick and zones'))
    add = parser.add_argument
    add('--requests', type=common.positive, metavar='N',
        help='loopback: requests of a turn (default: enough for about 1 s)')
    add('--gateways', type=common.positive, nargs='+', default=(300, 600, 1000), metavar='N',
        help='fleet: its sizes (default 300 600 1000)')
    add('--stores', nargs='+', choices=sick.STORES, default=sick.STORES,
        help='sick and peer-faults: ConcordKV with three voters, in sick also with five, and its '
             'peers (default all)')
    add('--faults', nargs='+', choices=sick.FAULTS, default=sick.FAULTS, help='sick (default all)')
    add('--etcd', type=Path, default=sick.ETCD, metavar='FILE',
        help="sick and peer-faults: the server of etcd (default Debian's, which is installed)")
    add('--topics', nargs='+', choices=storage.TOPICS, default=storage.TOPICS,
        help='storage: those to measure, and to write with --page (default all)')
    add('--values', nargs='+', choices=storage.VALUES, default=storage.VALUES,
        help='storage: the values of the topic bytes (default all)')
    add('--mb-s', type=common.positive, nargs='+', default=(40, 125), metavar='N',
        help='storage: the speeds of the topic volume (default 40 125)')
    add('--only', nargs='+', action='extend', metavar='ROWS',
        help="breadth: families or cases, such as zsets, zsets/zunion or '*/restore' (default all)")
    add('--nodes', type=int, choices=(1, 3), default=1,
        help='breadth: with 3, the leader is counted and an election fails its row (default 1)')
    add('--units', nargs='+', choices=cost.UNITS, default=(cost.INSTRUCTIONS,),
        help='cost: instructions, or processor time in 3 turns for each of --rounds; one table '
             'each (default instructions)')
    add('--before', type=Path, metavar='DIR',
        help='programs of an earlier build, which take turns too: `before → now`')
    add('--dir', type=Path, default=tempfile.gettempdir(), help='for the data (default $TMPDIR)')
    add('--page', action='store_true', help='write tables and charts into the manual')
    add('--saved', action='store_true', help='measure nothing; use the results of earlier runs')
    add('--child', help=argparse.SUPPRESS)
    args = common.parse_parts(parser, (*SETTINGS, *loopback.PARTS))
    if args.page and (args.only or args.nodes > 1):
        parser.error('the page has all rows of one node: omit --page, or --only and --nodes')
    args.only = args.only or ['*']
    parts = args.parts or [name for name in SETTINGS if name not in ONLY_IF_NAMED]
    if 'zones' in parts:
        parts.insert(parts.index('zones') + 1, 'zone-libraries')
    args.settings = list(dict.fromkeys(p if p in SETTINGS else 'loopback' for p in parts))
    args.loads = [part for part in loopback.PARTS if part in parts or
                  part in loopback.DEFAULT_PARTS and (args.page or 'loopback' in parts)]
    args.builds = {**({BEFORE: args.before.resolve()} if args.before else {}), NOW: common.BIN}
    for programs in args.builds.values():
        for name in 'concordkv', 'concordctl', 'concordkv-gateway':
            if not (programs / name).exists():
                parser.error(f'{programs / name} is missing: run scripts/build in its tree')
    return args


def measure(args: argparse.Namespace, name: str) -> None:
    """Run one setting in this process. Some settings can do without namespaces."""
    if 'CONCORDKV_ISOLATED' not in os.environ:
        SETTINGS[name].prepare(args)  # may need the network
        if name == 'peer-faults':
            peer_faults.measure_compose(args, Results(OUT / f'{name}.json'))
    # failover must reach its containers; its other nodes have namespaces of their own.
    if name in ('zones', 'zone-libraries', 'storage', 'peer-faults', 'choices') or (
            name != 'failover' and
            subprocess.call(['unshare', '--net', 'true'], stderr=subprocess.DEVNULL) == 0):
        common.isolate()
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    results = Results(OUT / f'{name}.json')
    SETTINGS[name].measure(args, results)
    results.save(True)


def run_child(args: argparse.Namespace, name: str) -> None:
    began = time.monotonic()
    if name in REPLACED_IN_PARTS:
        Results(OUT / f'{name}.json').save(False)
    else:
        (OUT / f'{name}.json').unlink(missing_ok=True)
    args.dir.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix='concordkv-bench-', dir=args.dir.resolve()) as folder:
        child = subprocess.Popen([sys.executable, __file__, '--child', name, *sys.argv[1:]],
                                 env={**os.environ, 'TMPDIR': folder}, start_new_session=True)
        try:
            child.wait()
        finally:
            if child.poll() is None:
                os.killpg(child.pid, signal.SIGKILL)
                child.wait()
    common.progress(f'{name} took {time.monotonic() - began:.0f} s')


def split_page(page: Path, name: str) -> tuple[str, str, str]:
    """Return the text before the results of a setting, these results, and the text after them."""
    head, begin, rest = page.read_text().partition(f'<!-- written by run.py {name} -->\n')
    old, end, tail = rest.partition('<!-- end -->\n')
    if not end:
        sys.exit(f'{page} lacks the comments around the results of {name}')
    return f'{head}{begin}\n', old, end + tail


def write_page(args: argparse.Namespace, name: str) -> None:
    results = Results(OUT / f'{name}.json', [NOW])
    head, old, tail = split_page(PAGE, name)
    text = '' if name in ('sick', 'overload') else SETTINGS[name].tables(results)
    has_chart = name in CAPTIONS or (name == 'storage' and 'bytes' in args.topics)
    if has_chart and (chart := SETTINGS[name].chart(results)):
        PAGE.with_name(CHARTS[name]).write_text(chart)
    if name == 'storage':
        text = storage.section(results, old, args.topics)
    elif name in CAPTIONS:
        text = f'![{CAPTIONS[name]}]({CHARTS[name]})\n\n{text}'
    PAGE.write_text(head + text + tail)
    if name == 'peer-faults' and peer_faults.COMPOSE in results.rows:
        shutil.copy(OUT / peer_faults.CHART, PAGE.parent)
    if name in IN_README:
        head, _, tail = split_page(README, name)
        README.write_text(head + SETTINGS[name].headline(results) + tail)


def main() -> None:
    args = parse()
    if args.child:
        return measure(args, args.child)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit('interrupted'))
    OUT.mkdir(parents=True, exist_ok=True)
    rows, failed = [], []
    for name in args.settings:
        print(f'## {name}\n', flush=True)
        if not args.saved:
            run_child(args, name)
        setting, results = SETTINGS[name], Results(OUT / f'{name}.json')
        details = setting.details(results) if name in ('loopback', 'peers', 'breadth') else ''
        print(setting.tables(results), details, sep='', end='', flush=True)
        if not results.is_complete:
            failed.append(name)
            continue
        rows += [row for row in setting.summary(results) if row[1]]
        if name in CHARTS and (chart := setting.chart(results)):
            (OUT / CHARTS[name]).write_text(chart)
        if args.page and name not in NOT_ON_PAGE:
            write_page(args, name)
    print(table(('through a gateway', 'before → now' if args.before else ''), rows), end='')
    if failed:
        sys.exit(f'results are missing or invalid: run bench/measure/run.py {" ".join(failed)}')


if __name__ == '__main__':
    main()
