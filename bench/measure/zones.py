"""The setting `zones` of run.py: three network namespaces 2 ms apart, where a sync takes 1 ms more.

Every leader and primary is in zone 1. 100 clients pause for 50 ms on average, so the results are
latencies of servers that are not saturated. The clients use the gateway or etcd node of their zone.
A lost zone drops all its packets, so no closed connection reveals the loss.
The syncs of etcd are not slowed, because Go bypasses the preloaded library."""
import argparse
import contextlib
import itertools
import os
import sys
import tempfile
import time
from pathlib import Path
from typing import Iterator

import common
import etcd
import speed_chart
from common import NODES, Cluster, Node, Words, inside
from results import BEFORE, NOW, REDIS, Results, Row, arrow, table

TRIP_MS, SYNC_MS, N_CLIENTS, SETTLE_S, N_GETS = 2, 1, 100, 3, 40000
ROUTE = 'CONCORDKV_GATEWAY_ROUTE'  # a build without the option ignores the variable
DELAY, SLOW_DISK = common.BUILD / 'bench/delay', common.BIN / 'libsync_fault.so'
LOAD, OPEN = common.LOADS / 'messaging', ('--protected-mode', 'no')
HOME, AWAY = 1, 2
LEADER_BEFORE = 'leader before'  # the earlier build with `--route leader`
PLACES = {AWAY: 'another zone', HOME: "the leader's zone"}
KINDS = ('GET', 'SET', 'script', 'WATCH')
LEADER_TIME = "the leader's time for a GET from another zone"
TITLES = {REDIS: 'one Redis', 'wait': 'Redis, two replicas, `WAIT 1`', 'etcd': 'etcd, faster disk',
          BEFORE: 'ConcordKV before', NOW: 'ConcordKV, `--route nearest`',
          'five': 'the same with five voters', 'leader': 'ConcordKV, `--route leader`'}


def build_drivers() -> None:
    if not DELAY.exists() or not SLOW_DISK.exists():
        common.run(common.ROOT / 'scripts/build', 'release', 'delay', 'sync_fault')


def prepare(args: argparse.Namespace) -> None:
    build_drivers()
    common.build_load('messaging')
    etcd.build('paced')


@contextlib.contextmanager
def cluster_of(args: argparse.Namespace, name: str, port: int) -> Iterator[Cluster]:
    """Run the nodes, and a gateway in each zone Z, on the port `port + 10 + Z`."""
    os.environ[ROUTE] = 'leader' if name in ('leader', LEADER_BEFORE) else 'nearest'
    programs = args.builds.get(BEFORE if name == LEADER_BEFORE else name, common.BIN)
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(common.cluster(
            port, OPEN, namespaces=True, programs=programs,
            ids=range(1, 6) if name == 'five' else NODES))
        if cluster.leader() is not cluster.nodes[0]:
            cluster.ctl('leader', 'transfer', 1)
        for zone in NODES:
            stack.enter_context(common.Gateway(cluster, port + 10 + zone, inside(zone)))
        yield cluster


def gateway(cluster: Cluster, zone: int) -> str:
    return common.address_in(0, int(cluster.nodes[0].port) + 10 + zone)


def leader_times(args: argparse.Namespace, results: Results, stack: contextlib.ExitStack) -> None:
    """The processor time for a GET of 50 busy clients, on loopback, where no simulated link
    takes over work of the kernel. The gateway is barred from the leader, so
    that it uses a follower, as it does in another zone."""
    enter = stack.enter_context
    redis = enter(common.redis(7000))
    targets: dict[str, tuple[Node, Node]] = {REDIS: (redis, redis)}
    os.environ[ROUTE] = 'nearest'
    for port, (name, programs) in zip((7100, 7120), args.builds.items()):
        cluster = enter(common.cluster(port, programs=programs))
        leader = enter(cluster.steady_leader())
        common.run('nft', f'add table ip {name}; add chain ip {name} out {{ type filter hook '
                   f'output priority 0; tcp dport {leader.port} reject with tcp reset; }}')
        stack.callback(common.run, 'nft', f'delete table ip {name}')
        targets[name] = leader, enter(common.Gateway(cluster, port + 10))
    for _, server in targets.values():
        common.redis_benchmark(server, *'-t set -r 100000 -d 100 -P 16 -n 300000'.split())
    for name, (leader, server) in args.rounds * list(targets.items()):
        before = leader.processor_s()
        common.redis_benchmark(server, '-t', 'get', '-r', 100000, '-n', N_GETS)
        results.add(LEADER_TIME, name, {'µs': (leader.processor_s() - before) / N_GETS * 1e6})


def latencies(args: argparse.Namespace, results: Results, stack: contextlib.ExitStack) -> None:
    enter = stack.enter_context
    redis, primary = (enter(common.redis(port, *OPEN, '--repl-diskless-sync-delay', 0, zone=HOME))
                      for port in (7000, 7001))
    for zone in NODES[1:]:
        enter(common.redis(7001, '--replicaof', primary.host, primary.port, zone=zone))
    members = enter(etcd.cluster(7010, namespaces=True))
    clusters = {name: enter(cluster_of(args, name, 7100 + 20 * i))
                for i, name in enumerate((*args.builds, 'five', 'leader'))}
    for cluster in clusters.values():
        enter(cluster.steady_leader())
    common.wait(lambda: primary.call(('SET', 'k', 1), ('WAIT', 2, 100))[1] == 2, 'two replicas')
    time.sleep(SETTLE_S)
    for zone, kind, _ in itertools.product(PLACES, KINDS, range(args.rounds)):
        loads: dict[str, Words] = {
            REDIS: (LOAD, '-to', redis.address), 'wait': (LOAD, '-wait', '-to', primary.address),
            **{name: (LOAD, '-to', gateway(cluster, zone)) for name, cluster in clusters.items()}}
        if kind in ('GET', 'SET'):
            loads['etcd'] = etcd.PEERS / 'paced', '-to', members[zone - 1]
        for name, load in loads.items():
            with common.running(*inside(zone), *load, '-clients', N_CLIENTS, '-duration', '700ms',
                                'paced', kind) as process:
                sample = common.report_of(process)
            if sample['failed']:
                sys.exit(f'{TITLES[name]}: requests have failed without a fault')
            results.add(f'{kind} from {PLACES[zone]}', name, sample)


def lose(cluster: Cluster, name: str, results: Results) -> None:
    """Cut off a zone while the other two increment a counter. It returns after the last reply."""
    for lost, place in PLACES.items():
        cluster.ctl('wait-healthy', '--nodes', len(cluster.nodes))
        if cluster.leader() is not cluster.nodes[0]:
            cluster.ctl('leader', 'transfer', 1)
        witness, link = cluster.nodes[2], (*inside(lost), 'ip', 'link', 'set', 't0')
        witness.call(('SET', 'count', 0))
        with contextlib.ExitStack() as stack:
            loads = [stack.enter_context(common.running(
                *inside(zone), LOAD, '-to', gateway(cluster, zone), '-clients', N_CLIENTS // 2,
                '-duration', f'{SETTLE_S + 1}s', 'paced', 'INCR')) for zone in {*NODES} - {lost}]
            time.sleep(SETTLE_S)
            common.run(*link, 'down')
            reports = list(map(common.report_of, loads))
        sums = {field: sum(report[field] for report in reports) for field in ('done', 'failed')}
        results.add(f'loss of {place}', name, {**sums, 'max': max(r['max'] for r in reports)})
        common.check_count(witness, sums['done'], sums['failed'])
        common.run(*link, 'up')


@contextlib.contextmanager
def network() -> Iterator[None]:
    """Connect the zones, and slow the syncs of all programs that start later."""
    common.run('ip', 'netns', 'attach', 'runner', os.getpid())  # so that it reaches all zones
    with tempfile.NamedTemporaryFile() as fault, common.running(
            DELAY, *(f'node{n}={TRIP_MS}' for n in NODES), 'runner=0') as delay:
        if not delay.stdout or not delay.stdout.readline():
            sys.exit('cannot connect the zones')
        Path(fault.name).write_text(f'slow {SYNC_MS}')
        os.environ.update(LD_PRELOAD=str(SLOW_DISK), SYNC_FAULT=fault.name)
        yield


def measure(args: argparse.Namespace, results: Results) -> None:
    with contextlib.ExitStack() as stack:
        leader_times(args, results, stack)
    with network():
        with contextlib.ExitStack() as stack:
            latencies(args, results, stack)
        for i, name in enumerate((*args.builds, 'five')):
            with cluster_of(args, name, 7200 + 20 * i) as cluster:
                lose(cluster, name, results)


def tables(r: Results) -> str:
    def cell(row: str, name: str) -> str:
        times = ' / '.join(f'{ms:.2f}' for p in ('p50', 'p99') for ms in r.values(row, p, name))
        return times and f'{times} ({arrow(r.ratios(row, "p50", name))})'

    def names(row: str) -> list[str]:
        return [n for n in TITLES if n in r.rows.get(row, ()) and (n != BEFORE or n in r.builds)]
    return ''.join(
        table((f'from {place}; lower is better', *KINDS),
              [(TITLES[name], *(cell(f'{kind} from {place}', name) for kind in KINDS))
               for name in names(f'GET from {place}')]) for place in PLACES.values()
    ) + table(('clients in the two remaining zones', 'writes', 'failed', 'longest wait, ms'),
              [(f'{row}: {TITLES[name]}',
                *(arrow(r.values(row, field, name)) for field in ('done', 'failed', 'max')))
               for row in r.rows if row.startswith('loss') for name in names(row)])


def chart(r: Results) -> str:
    return speed_chart.draw(
        {title.replace('`', ''): [r.ratios(f'{kind} from another zone', 'p50', name)
                                  for kind in ('GET', 'SET')]
         for name, title in TITLES.items() if name not in (REDIS, BEFORE)},
        'Median latency from another zone, as a ratio to one Redis that syncs writes',
        ('GET: less is better', 'SET: less is better'), 2.5)


def summary(r: Results) -> list[Row]:
    return [*((f'median latency from another zone, to Redis: {kind}',
               arrow(r.ratios(f'{kind} from another zone', 'p50'))) for kind in KINDS),
            ("a script, to a SET, in the leader's zone", arrow(r.ratios(
                f'script from {PLACES[HOME]}', 'p50', own_row=f'SET from {PLACES[HOME]}'))),
            (f'{LEADER_TIME}, to Redis (on loopback)', arrow(r.ratios(LEADER_TIME, 'µs'))),
            *((f'failed requests at the loss of {place}',
               arrow(r.values(f'loss of {place}', 'failed'))) for place in PLACES.values())]
