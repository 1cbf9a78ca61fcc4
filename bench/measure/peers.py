"""The setting `peers` of run.py: ConcordKV and stores that keep as many synced copies, on loopback.

Each client has one request in progress. The loads are drivers/redis_rates.c and
drivers/peers/rates, and both take these arguments:

    ADDRESSES WAY SET|GET CLIENTS WARM-UP-MS MS STAMP

Request I of client C uses the key number K = (C + I * CLIENTS) % 10,000, so a key has one writer.
A value is `K:STAMP:I:`, filled up with random letters. The report is JSON with the rate, the
latencies p50 and p99 in ms, and the number of acknowledged requests of each client. From these
numbers, this script computes the last value of each key, and compares it with a copy in the store.

A peer can be used in several ways. A short trial before each row finds its fastest:

etcd    The clients use the leader or all nodes. They share one instance of the library, or ten
        clients share each, as in the measurements of etcd's manual.
Valkey  SET and WAITAOF are sent together, with or without a WAIT between them. A replica answers
        the primary's request for its offset before it syncs, and reports again only after up to
        1 s. After WAIT, the primary asks a second time, which avoids that pause.

For GET, drivers/no_work.c takes turns too. Its rate shows the cost of the load and of TCP."""
import argparse
import contextlib
import functools
import itertools
import json
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Callable, Iterator, NamedTuple, Optional, Sequence

import common
import etcd
import speed_chart
from common import Node, Server
from results import NOW, REDIS, Results, Row, Sample, arrow, table

N_KEYS, VALUE_SIZE = 10000, 100  # as in the loads
KEYS = [f'k{n}' for n in range(N_KEYS)]
KINDS, CLIENTS = ('SET', 'GET'), (1, 50, 1000)
ETCD, VALKEY, NO_WORK = 'etcd', 'Valkey', 'no work'
REDIS_LOAD, ETCD_LOAD = common.BUILD / 'bench/redis_rates', etcd.PEERS / 'rates'
# Under the name valkey-server, this program of the package valkey-tools is the server.
VALKEY_PROGRAM = 'valkey-check-rdb'

Way = tuple[str, object]  # the first two arguments of a load


class Store(NamedTuple):
    load: Path
    ways: Callable[[str, int], Sequence[Way]]  # for a kind of request and a number of clients
    read: Callable[[], Sequence[Optional[str]]]  # the values of KEYS, at a follower if there is one


class Comparison(NamedTuple):
    title: str
    peer: str
    place: str  # of the clients of ConcordKV


COMPARISONS = (Comparison('three nodes', ETCD, 'leader'),
               Comparison('three copies', VALKEY, 'leader'),
               Comparison('one node', REDIS, 'image'))


def prepare(args: argparse.Namespace) -> None:
    for programs in args.builds.values():
        if not (programs / 'concordkv-dropin').exists():
            sys.exit(f'{programs}/concordkv-dropin is missing: run scripts/build in its tree')
    for command in ('install-deps', 'valkey'), ('build', 'release', 'redis_rates', 'no_work'):
        if subprocess.call([common.ROOT / 'scripts' / command[0], *command[1:]], stdout=sys.stderr):
            sys.exit(f'scripts/{" ".join(command)} has failed')
    etcd.build('rates')


def first_values() -> dict[str, str]:
    return {key: f'{n}:'.ljust(VALUE_SIZE, 'x') for n, key in enumerate(KEYS)}


def redis_store(server: Server, copy: Server, set_ways: Sequence[str] = ('plain',)) -> Store:
    server.call(('MSET', *itertools.chain(*first_values().items())))
    return Store(REDIS_LOAD,
                 lambda kind, _: [(server.address, way)
                                  for way in (set_ways if kind == 'SET' else ['plain'])],
                 lambda: list(copy.call(('MGET', *KEYS))[0]))


def etcd_store(members: Sequence[str]) -> Store:
    etcd.put_all(members[0], first_values())
    return Store(ETCD_LOAD,
                 lambda _, n_clients: list(itertools.product(
                     (members[0], ','.join(members)), {1, max(1, n_clients // 10)})),
                 lambda: list(map(etcd.get_prefix(members[-1], 'k').get, KEYS)))


class Substitute(Node):
    """A running program that takes the arguments of redis-server."""

    def command(self) -> common.Words:
        return [*map(str, (self.program, '--bind', self.host, '--port', self.port,
                           '--dir', self.dir.parent, '--save', '', *common.SYNCED, *self.options))]


@contextlib.contextmanager
def in_place_of_redis(program: Path, name: str, port: int, *options: object) -> Iterator[Node]:
    """Run a program under this name, with the options of a Redis that syncs each write."""
    with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as folder:
        Path(folder, name).symlink_to(program)
        with Substitute(common.address_in(0, port), Path(folder, name), folder, 1, *options,
                        label=name) as server:
            common.testbed.until(lambda: common.testbed.Node.call(server, 'PING'),
                                 f'{name} answers')
            yield server


def valkey_store(stack: contextlib.ExitStack, port: int) -> Store:
    start = functools.partial(in_place_of_redis, valkey_program(), 'valkey-server')
    primary = stack.enter_context(start(port, '--repl-diskless-sync-delay', 0))
    replicas = [stack.enter_context(start(port + n, '--replicaof', primary.host, port))
                for n in (1, 2)]
    common.wait(lambda: primary.call(('SET', 'ready', 1), ('WAITAOF', 1, 2, 2000))[1] == [1, 2],
                'synced AOF on both replicas')
    store = redis_store(primary, replicas[-1], ('waitaof', 'wait-first'))

    def read() -> Sequence[Optional[str]]:
        primary.call(('SET', 'ready', 1), ('WAIT', 2, 10000))  # one replica may lag
        return store.read()
    return store._replace(read=read)


def valkey_program() -> Path:
    return Path(shutil.which(VALKEY_PROGRAM) or
                sys.exit(f'{VALKEY_PROGRAM} is missing: run scripts/install-deps valkey'))


def store_without_work(stack: contextlib.ExitStack, port: int) -> Store:
    server = stack.enter_context(common.running(common.BUILD / 'bench/no_work', port))
    if not (server.stdout and server.stdout.readline()):
        sys.exit('no_work did not start')
    return Store(REDIS_LOAD, lambda *_: [(common.address_in(0, port), 'plain')], list)


def start_stores(args: argparse.Namespace, stack: contextlib.ExitStack) -> dict[str, Store]:
    enter = stack.enter_context
    redis = enter(common.redis(args.port))
    stores = {ETCD: etcd_store(enter(etcd.cluster(args.port + 10))),
              VALKEY: valkey_store(stack, args.port + 1), REDIS: redis_store(redis, redis)}
    for i, (build, programs) in enumerate(args.builds.items(), 1):
        port = args.port + 20 * i
        cluster = enter(common.cluster(port, programs=programs))
        gateway, leader = enter(common.Gateway(cluster, port + 10)), enter(cluster.steady_leader())
        follower = common.a_follower(cluster, leader)
        image = enter(in_place_of_redis(programs / 'concordkv-dropin', 'redis-server', port + 11))
        stores.update({f'leader {build}': redis_store(leader, follower),
                       f'gateway {build}': redis_store(gateway, follower),
                       f'image {build}': redis_store(image, image)})
    return stores


def wrong_keys(values: Sequence[Optional[str]], stamp: int, done: Sequence[int]) -> list[str]:
    """The keys that lack their last acknowledged write. `done` counts those of each client."""
    heads = {}
    for client, n_done in enumerate(done):
        for i in range(max(0, n_done - N_KEYS // len(done)), n_done):
            key = (client + i * len(done)) % N_KEYS
            heads[key] = f'{key}:{stamp}:{i}:'
    return [KEYS[key] for key, head in heads.items()
            if len(value := values[key] or '') != VALUE_SIZE or not value.startswith(head)]


def take_turn(name: str, store: Store, way: Way, kind: str, n_clients: int, ms: int) -> Sample:
    stamp = time.monotonic_ns() // 1000000
    report = json.loads(common.run(store.load, *way, kind, n_clients, ms // 3, ms, stamp))
    if kind == 'SET' and (wrong := wrong_keys(store.read(), stamp, report['done'])):
        sys.exit(f'{name} lacks acknowledged writes of {len(wrong)} keys, such as {wrong[0]}')
    return {field: float(report[field]) for field in ('rate', 'p50', 'p99')}


def fastest_way(name: str, store: Store, kind: str, n_clients: int, ms: int) -> Way:
    ways = store.ways(kind, n_clients)
    if len(ways) == 1:
        return ways[0]
    rates = {way: take_turn(name, store, way, kind, n_clients, ms)['rate'] for way in ways}
    for (addresses, how), rate in rates.items():
        common.progress(f'      trial of {name} at {addresses}, {how}: {rate:,.0f}/s')
    return max(ways, key=rates.__getitem__)


def title_of(kind: str, n_clients: int) -> str:
    return f'{kind}, {n_clients:,} client{"s" * (n_clients > 1)}'


def measure(args: argparse.Namespace, results: Results) -> None:
    for name, program in (ETCD, etcd.PEERS / 'etcd'), (VALKEY, 'valkey-cli'), (REDIS, 'redis-cli'):
        major, minor = re.findall(r'\d+', common.run(program, '--version'))[:2]
        results.replace('version', name, {'major': int(major), 'minor': int(minor)})
    with contextlib.ExitStack() as stack:
        stores = start_stores(args, stack)
        common.progress('   warming up')
        for name, store in stores.items():
            take_turn(name, store, store.ways('SET', 1000)[-1], 'SET', 1000, args.turn_ms)
        stores_of = {'SET': stores,
                     'GET': {**stores, NO_WORK: store_without_work(stack, args.port + 4)}}
        for kind, n_clients in itertools.product(KINDS, CLIENTS):
            row, stores = title_of(kind, n_clients), stores_of[kind]
            ways = {name: fastest_way(name, store, kind, n_clients, args.turn_ms)
                    for name, store in stores.items()}
            for name in args.rounds * list(stores):
                sample = take_turn(name, stores[name], ways[name], kind, n_clients, args.turn_ms)
                if sample['rate'] == 0:
                    sys.exit(f'{name} gave no reply in a turn of {row}; raise --turn-ms')
                results.add(row, name, sample)


def ratios(r: Results, row: str, place: str, peer: str) -> list[float]:
    return r.ratios(row, 'rate', *(f'{place} {build}' for build in r.builds), base=peer)


def peer_title(r: Results, peer: str) -> str:
    return '{} {major}.{minor}'.format(peer, **r.rows['version'][peer][0])


def comparison_row(r: Results, c: Comparison, kind: str, n_clients: int) -> Row:
    def cells(*servers: str) -> tuple[str, str]:
        return (arrow(r.values(row, 'rate', *servers)),
                ' / '.join(arrow(r.values(row, p, *servers)) for p in ('p50', 'p99')))
    row = title_of(kind, n_clients)
    return (row, *cells(c.peer), *cells(*(f'{c.place} {build}' for build in r.builds)),
            arrow(ratios(r, row, c.place, c.peer)),
            *([arrow(ratios(r, row, 'gateway', c.peer))] if c.place == 'leader' else ()))


def details(r: Results) -> str:
    rows = [title_of('GET', n) for n in CLIENTS if n > 1]
    return table(
        ('a server that does no work', 'per s',
         *(f'ratio to {c.peer}' for c in COMPARISONS), "ConcordKV's three nodes, as a ratio to it"),
        [(row, arrow(r.values(row, 'rate', NO_WORK)),
          *(arrow(r.ratios(row, 'rate', NO_WORK, base=c.peer)) for c in COMPARISONS),
          arrow(ratios(r, row, 'leader', NO_WORK)))
         for row in rows if NO_WORK in r.rows.get(row, ())])


def tables(r: Results) -> str:
    loads = [load for load in itertools.product(KINDS, CLIENTS) if title_of(*load) in r.rows]
    return ''.join(
        table((f'{c.title}; higher is better', f'{peer_title(r, c.peer)}, per s', 'ms',
               'ConcordKV, per s', 'ms', 'ratio',
               *['ratio with a gateway'] * (c.place == 'leader')),
              [comparison_row(r, c, *load) for load in loads]) for c in COMPARISONS if loads)


def headline(r: Results) -> str:
    """The table of the README, with two digits of each rate."""
    servers = {'ConcordKV, gateway': f'gateway {NOW}', 'ConcordKV, direct': f'leader {NOW}',
               **{peer_title(r, peer): peer for peer in (ETCD, VALKEY)}, f'one {REDIS}': REDIS}
    return table(('per second', *servers),
                 [(kind, *(arrow(float(f'{rate:.2g}')
                                 for rate in r.values(title_of(kind, 50), 'rate', server))
                           for server in servers.values())) for kind in KINDS])


def chart(r: Results) -> str:
    return speed_chart.draw(
        {f'{peer_title(r, c.peer)}, {title_of(c.title, n)}':
         [ratios(r, title_of(kind, n), c.place, c.peer) for kind in KINDS]
         for c in COMPARISONS for n in CLIENTS},
        "ConcordKV's rate, as a ratio to a store with as many synced copies; more is better",
        KINDS, 6, baseline='1')


def summary(r: Results) -> list[Row]:
    return [(f'SET; GET from 50 clients, to {peer}',
             '; '.join(arrow(ratios(r, title_of(kind, 50), 'gateway', peer)) for kind in KINDS))
            for peer in (ETCD, VALKEY)]
