"""The setting `zone-libraries` of run.py: the pipelines of two libraries, in the zones of zones.py.

The timed client is in another zone than the leader, and uses the gateway of its zone. Each zone
has idle workers of RQ, and a turn begins when the servers report all of them as blocked.
The heads of loads/rueidis/main.go and loads/rq_bulk.py describe the loads and their checks."""
import argparse
import contextlib
import itertools
import subprocess
import sys
import time
from typing import NamedTuple, Sequence

import common
import zones
from common import NODES, Server, Words, inside
from results import BEFORE, NOW, REDIS, Results, Row, arrow, table

N_JOBS, WORKERS_PER_ZONE = 1000, 3
PYTHON = '/usr/bin/python3'  # with Debian's packages
RQ = (PYTHON, '-B', common.ROOT / 'bench/loads/rq_bulk.py')
# The words before and after the address.
LOADS: dict[str, tuple[Words, Words]] = {
    'rueidis with its cache': ((common.LOADS / 'rueidis',), ()),
    f'RQ enqueues {N_JOBS:,} jobs': (RQ, ('enqueue', N_JOBS))}
# The title of a column, and its stores: of the earlier build, and of this one.
COLUMNS = {'one Redis': (REDIS,), '`--route nearest`': (BEFORE, NOW),
           'the same with five voters': ('five',),
           '`--route leader`': (zones.LEADER_BEFORE, 'leader')}


class Store(NamedTuple):
    servers: Sequence[Server]
    addresses: dict[int, str]  # for the clients of each zone

    def await_idle_workers(self) -> None:
        common.wait(lambda: sum(common.number(server, 'blocked_clients') for server in self.servers)
                    == WORKERS_PER_ZONE * len(NODES), 'idle workers of RQ')


def prepare(args: argparse.Namespace) -> None:
    if subprocess.call([PYTHON, '-c', 'import rq'], stderr=subprocess.DEVNULL) != 0:
        sys.exit('RQ is missing: run scripts/install-deps check')
    zones.build_drivers()
    common.build_load('rueidis')


def start_stores(args: argparse.Namespace, stack: contextlib.ExitStack) -> dict[str, Store]:
    enter = stack.enter_context
    redis = enter(common.redis(7000, *zones.OPEN, zone=zones.HOME))
    stores = {REDIS: Store([redis], dict.fromkeys(NODES, redis.address))}
    names = (*args.builds, 'five', *((zones.LEADER_BEFORE,) if args.before else ()), 'leader')
    clusters = {name: enter(zones.cluster_of(args, name, 7100 + 20 * i))
                for i, name in enumerate(names)}
    for name, cluster in clusters.items():
        enter(cluster.steady_leader())
        stores[name] = Store(cluster.nodes, {zone: zones.gateway(cluster, zone) for zone in NODES})
    time.sleep(zones.SETTLE_S)
    for store, zone in itertools.product(stores.values(), NODES):
        enter(common.running(*inside(zone), *RQ, store.addresses[zone], 'work', WORKERS_PER_ZONE))
    for store in stores.values():
        store.await_idle_workers()
    return stores


def measure(args: argparse.Namespace, results: Results) -> None:
    with zones.network(), contextlib.ExitStack() as stack:
        stores = start_stores(args, stack)
        for row, _, name in itertools.product(LOADS, range(args.rounds), stores):
            (program, arguments), store = LOADS[row], stores[name]
            with common.running(*inside(zones.AWAY), *program, store.addresses[zones.AWAY],
                                *arguments) as process:
                results.add(row, name, common.report_of(process))
            store.await_idle_workers()


def tables(r: Results) -> str:
    def cell(row: str, name: str) -> str:
        times = (arrow(r.values(row, 'ms', name)), arrow(r.values(row, 'ms', name, pick=max)))
        return f'{" / ".join(times)} ({arrow(r.ratios(row, "ms", name))})'

    hidden = () if BEFORE in r.builds else (BEFORE, zones.LEADER_BEFORE)
    return table(('from another zone; lower is better', *COLUMNS),
                 [(row, *(' → '.join(cell(row, n) for n in names if n in found and n not in hidden)
                          for names in COLUMNS.values())) for row, found in r.rows.items()])


def summary(r: Results) -> list[Row]:
    return [(f'time from another zone, to Redis: {row}', arrow(r.ratios(row, 'ms')))
            for row in LOADS]
