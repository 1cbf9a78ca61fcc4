"""The topic `follower` of storage.py: a follower returns after the leader's log is gone.

In a turn, the follower is shut down, each hundredth key gets a new value by a write of its own,
and the follower starts again. The turn ends when the follower has the last of these values. Then
all changed keys, and as many others, are compared with the leader's.

The bytes are those that the follower's network interface has received, with all headers. The
clients run from the start of the follower to the end of the turn. follower_stores.py has the
settings of each store, and the checks that its log was gone.

A second table has a follower of ConcordKV that is cut off, and keeps running. It gets as many
changes beside a tenth of the keys, and beside five times as many."""
import argparse
import contextlib
import itertools
import json
import os
import signal
import time
from pathlib import Path
from typing import Iterator

import common
import etcd
import storage_common
import storage_deltas
from common import Node
from follower_stores import ConcordKV, Etcd, Redis, Store, TunedRedis, Values, require
from results import NOW, REDIS, Results, Sample, arrow, table
from storage_common import MIB

TITLE = 'A returning follower'
ETCD, TUNED = 'etcd 3.7', 'Redis, tuned'
CUT_OFF = {'cut off, few keys': 0.1, 'cut off, many keys': 5}  # times --keys
STRIDE, USUAL_S = 100, 2
QUIET_S, QUIET_CORES = 0.4, 0.2


def prepare(args: argparse.Namespace) -> None:
    for name in 'records', 'messaging':
        common.build_load(name)
    etcd.build('records', 'paced')


def connect_namespaces() -> None:
    commands = ['link add switch up type bridge', 'address add 10.99.0.254/24 dev switch']
    for n in common.NODES:
        commands += (f'link add port{n} up master switch type veth peer eth0 netns node{n}',
                     f'-n node{n} address add 10.99.0.{n}/24 dev eth0',
                     f'-n node{n} link set eth0 up', f'-n node{n} link set lo up')
    for command in commands:
        common.run('ip', *command.split())


def received(node: Node) -> int:
    link, = json.loads(common.run(*node.enter, 'ip', '-json', '-stats', 'link', 'show', 'eth0'))
    return int(link['stats64']['rx']['bytes'])


def processor_s() -> float:
    """The time that all processes of this run have used; it has its own /proc."""
    ticks = 0
    for file in Path('/proc').glob('[0-9]*/stat'):
        with contextlib.suppress(OSError):
            ticks += sum(map(int, file.read_text().rpartition(')')[2].split()[11:15]))
    return ticks / os.sysconf('SC_CLK_TCK')


def await_quiet() -> None:
    """Let merges, rewrites and writes to the disk end, so that they slow no other store."""
    def is_quiet() -> bool:
        before = processor_s()
        time.sleep(QUIET_S)
        return processor_s() - before < QUIET_S * QUIET_CORES
    common.wait(is_quiet, 'end of the work of the servers')
    os.sync()


@contextlib.contextmanager
def clients(store: Store) -> Iterator[Sample]:
    """Write to the first keys during the block. Afterwards the sample has the latencies."""
    report: Sample = {}
    with common.running(store.PACED, '-to', store.leader.address, '-keys', STRIDE, '-until-signal',
                        '-duration', f'{common.TIMEOUT_S}s', 'paced', 'SET') as load:
        require(load.stdout and load.stdout.readline(), 'the clients cannot connect')
        yield report
        load.terminate()
        report.update(common.report_of(load))
    require(report['failed'] == 0, 'a request has failed')


def follower_has(store: Store, keys: list[str], values: Values) -> bool:
    with contextlib.suppress(ConnectionError, TimeoutError):  # a starting etcd can be silent
        return store.read(store.follower, keys) == values
    return False


def take_turn(store: Store, n_keys: int) -> Sample:
    n_changed = n_keys // STRIDE
    keys = [f'key:{n * STRIDE - back:012}' for n in range(2, n_changed) for back in (1, 0)]
    await_quiet()
    with clients(store) as usual:
        time.sleep(USUAL_S)
    store.prepare()
    old = store.read(store.leader, keys)
    common.wait(lambda: follower_has(store, keys, old), 'copy on the follower')
    store.follower.stop(codes=(0, -signal.SIGTERM))
    store.write(n_changed, STRIDE, 1)
    new = store.read(store.leader, keys)
    require(keys and all(new) and 2 * len(set(new) - set(old)) == len(keys), 'keys are missing')
    with store.without_log():
        await_quiet()
        before = received(store.follower)
        with clients(store) as during:
            began = time.monotonic()
            store.follower.start()
            common.wait(lambda: follower_has(store, keys[-1:], new[-1:]), 'return of the follower')
            seconds, size = time.monotonic() - began, received(store.follower) - before
    require(follower_has(store, keys, new), 'the follower differs from the leader')
    return {'MiB': size / MIB, 's': seconds, 'p99': during['p99'], 'max': during['max'],
            'usual': usual['p99'], 'keys': n_keys}


def take_cut_turn(store: ConcordKV, n_keys: int, n_changed: int) -> Sample:
    stride = n_keys // n_changed
    keys = [f'key:{n * stride:012}' for n in range(n_changed)]
    store.prepare()
    port = f'port{store.cluster.nodes.index(store.follower) + 1}'
    await_quiet()
    n_lost = len(common.events(store.leader, 'peer_disconnected'))
    common.run('ip', 'link', 'set', port, 'down')
    store.write(n_changed, stride, 1)
    common.wait(lambda: len(common.events(store.leader, 'peer_disconnected')) > n_lost,
                'lost connection')
    storage_deltas.take_snapshot(store.leader)
    new = store.read(store.leader, keys)
    await_quiet()
    joined_at = time.time()
    common.run('ip', 'link', 'set', port, 'up')
    common.wait(lambda: follower_has(store, keys[-1:], new[-1:]), 'return of the follower')
    seconds = time.time() - joined_at
    require(follower_has(store, keys, new), 'the follower differs from the leader')
    began, loaded = ([e for e in common.events(store.follower, name) if e['at'] > joined_at]
                     for name in ('snapshot_fetch_started', 'snapshot_loaded'))
    require(began and loaded and loaded[-1]['skipped'] > 0, 'the follower has got no delta')
    return {'MiB': loaded[-1]['fetched_bytes'] / MIB, 'keys': n_keys, 'ms': 1000 * seconds,
            'delta_ms': 1000 * (loaded[-1]['at'] - began[0]['at'])}


def cut_turns(args: argparse.Namespace) -> Iterator[tuple[str, dict[str, Sample]]]:
    for (row, factor), name in itertools.product(CUT_OFF.items(), args.builds):
        n_keys = int(args.keys * factor)
        common.progress(f'      filling {title_of(name)} with {n_keys:,} keys')
        with storage_common.cluster(args.port + 100, args.builds[name], *ConcordKV.OPTIONS,
                                    namespaces=True) as cluster:
            store = ConcordKV(cluster)
            store.write(n_keys, 1, etcd.PUTS_MAX)
            for _ in range(args.rounds):
                found = take_cut_turn(store, n_keys, args.keys // STRIDE)
                common.progress(f'      {found["MiB"]:.1f} MiB, {found["ms"]:.0f} ms')
                yield name, {row: found}


def start_stores(args: argparse.Namespace, stack: contextlib.ExitStack) -> dict[str, Store]:
    enter = stack.enter_context
    stores: dict[str, Store] = {}

    def add(name: str, store: Store) -> None:
        common.progress(f'      filling {title_of(name)}')
        store.write(args.keys, 1, etcd.PUTS_MAX)
        stores[name] = store

    add(ETCD, Etcd(*enter(etcd.members(args.port + 10, namespaces=True))[:2]))
    primary = enter(common.redis(args.port, *Redis.OPTIONS, zone=1))
    replicas = [enter(common.redis(args.port, *kind.OPTIONS, *kind.REPLICA_OPTIONS, zone=zone))
                for zone, kind in ((2, Redis), (3, TunedRedis))]
    add(REDIS, Redis(primary, replicas[0]))
    stores[TUNED] = TunedRedis(primary, replicas[1])
    for replica in replicas:  # only now, so that its AOF is as compact as in later rounds
        replica.options += '--replicaof', primary.host, primary.port
        replica.call(('REPLICAOF', primary.host, primary.port))
    for i, (name, programs) in enumerate(args.builds.items(), 1):
        add(name, ConcordKV(enter(storage_common.cluster(
            args.port + 20 * i, programs, *ConcordKV.OPTIONS, namespaces=True))))
    return stores


def title_of(name: str) -> str:
    return name if name in (ETCD, REDIS, TUNED) else f'ConcordKV {name}'


def turns(args: argparse.Namespace) -> Iterator[tuple[str, dict[str, Sample]]]:
    with contextlib.ExitStack() as stack:
        stores = start_stores(args, stack)
        for name in args.rounds * list(stores):
            found = take_turn(stores[name], args.keys)
            common.progress(f'      {title_of(name)}: {found["MiB"]:.1f} MiB, {found["s"]:.2f} s')
            yield name, {TITLE: found}


def measure(args: argparse.Namespace, results: Results) -> None:
    connect_namespaces()
    results.replace_rows([*turns(args), *cut_turns(args)])


def restart_table(r: Results) -> str:
    def row(title: str, *servers: str) -> tuple[str, ...]:
        return (title, *(arrow(r.values(TITLE, field, *servers)) for field in ('MiB', 's')),
                arrow(r.values(TITLE, 's', *servers, pick=max)),
                *(arrow(r.values(TITLE, field, *servers)) for field in ('p99', 'usual')))
    rows = [row('ConcordKV'), *(row(name, name) for name in (ETCD, REDIS, TUNED))]
    return table(('median of the rounds', 'received, MiB', 'time, s', 'slowest round, s',
                  "clients' p99, ms", 'their usual p99, ms'), rows if TITLE in r.rows else [])


def cut_table(r: Results) -> str:
    return table(('keys', 'fetched, MiB', 'time, ms', 'slowest round, ms', 'fetch and load, ms'), [
        (f'{r.values(row, "keys")[0]:,.0f}', arrow(r.values(row, 'MiB')),
         arrow(r.values(row, 'ms')), arrow(r.values(row, 'ms', pick=max)),
         arrow(r.values(row, 'delta_ms')))
        for row in CUT_OFF if row in r.rows])


def tables(r: Results) -> str:
    return restart_table(r) + cut_table(r)


def text(r: Results) -> str:
    return f'''\
Each store has three copies of {r.values(TITLE, "keys", NOW)[0]:,.0f} job records. A follower is \
shut down, and 1% of the records change.
It starts again when the leader's log or backlog no longer has these writes. The time ends when the
follower returns a new value. Until then, 50 clients send about 1,000 writes a second to the leader.

The follower's network interface counts the bytes. The link has no delay and no limit.

{restart_table(r)}\
ConcordKV sends a delta, and the others send all data. A delta has every key that changed since the
previous snapshot, which here was taken just before the shutdown. The nodes have
`--trailing-entries 1`, because by default their log would still have the writes.

Redis has `repl-diskless-sync-delay 0`. The *tuned* replica keeps no files, and loads an
uncompressed copy straight from the socket.

A follower that was only cut off still has its data in memory, so it reads only the delta.
Here it gets the same number of changes in both rows. The time begins when its link returns, and \
most of it passes until the nodes reconnect.

{cut_table(r)}\
'''
