"""The setting `peer-faults` of run.py: the leader of ConcordKV, of etcd, and of Redis with
Sentinel fails. fault_stores.py has their timeouts, and fault_clients.py the clients.

Each store is filled once with --keys job records. A fault lasts until another node leads and each
client has written again, and at least HOLD_S. The turn ends when the node is up to date again, so
it includes the stalls of that return. Then each acknowledged write of the turn is looked up.

A round has each fault once. A row gets --times rounds, but begins none after --row-seconds.
If a peer does not recover with its shortest timeout, that is a result: the row says `unstable`.

The row of compose is one run of concordkv-bench with the same load and few keys. Its chart is that
of the README. The run continues after the last fault, until the nodes have released the log that
they retain for 30 s."""
import argparse
import contextlib
import shutil
import subprocess
import sys
import tempfile
import time
from typing import Callable

import common
import etcd
import failover
import fault_clients
import sick
from common import Node
from fault_clients import ERRORS, Stuck, poll
from fault_stores import ConcordKV, Etcd, Redis, Store
from follower_stores import require
from results import NOW, Results, Row, Sample, table
from storage_follower import await_quiet, connect_namespaces

FAULTS = {'kill': 'killed', 'terminate': 'shut down', 'pause': 'frozen', 'partition': 'cut off',
          'none': 'no fault'}
STORES: dict[str, type[Store]] = {'three': ConcordKV, 'sentinel': Redis, 'etcd': Etcd}
HOLD_S, MARGIN_S, UNSTABLE = 1, 0.3, 'unstable'
COMPOSE_KEYS, COMPOSE_S = 1000, 65
COMPOSE_FAULTS = 'kill@3s', 'pause@9s', 'partition@15s', 'terminate@21s'
COMPOSE, CHART = f'ConcordKV in compose, {COMPOSE_KEYS:,} keys', 'failover.svg'


def prepare(args: argparse.Namespace) -> None:
    common.build_load('records')
    if 'etcd' in args.stores:
        if args.etcd == sick.ETCD:
            subprocess.run([common.ROOT / 'scripts/install-deps', 'etcd'], check=True)
        etcd.build_program('records', './records')


def measure_compose(args: argparse.Namespace, results: Results) -> None:
    """Call it outside the namespaces, from which no container can be reached."""
    if 'three' not in args.stores or not failover.prepare_containers():
        return
    with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as folder:
        found = failover.run_bench(
            args.builds[NOW], folder, '--cluster=compose', '--gateway=new', '--mix=set=100',
            f'--keys={COMPOSE_KEYS}', '--value-bytes=340',
            f'--connections={fault_clients.N_CLIENTS}',
            f'--rate={fault_clients.N_CLIENTS / fault_clients.PERIOD_S:.0f}',
            f'--duration={COMPOSE_S}s', *(f'--fault={fault}' for fault in COMPOSE_FAULTS))
        shutil.copy(f'{folder}/chart.svg', results.file.with_name(CHART))
    results.rows.pop(COMPOSE, None)
    for fault, sample in found:  # a history with a lost write is not linearizable
        results.replace(COMPOSE, fault, {**sample, 'ms': sample['max'], 'lost': 0})


def begin(fault: str, store: Store, node: Node) -> Callable[[], object]:
    """Cause a fault, and return the function that ends it."""
    if fault == 'partition':  # clients still reach the node
        others = ','.join(other.host for other in store.nodes if other is not node)
        common.run(*node.enter, 'nft', 'add table ip cut;', *(
            f'add chain ip cut {hook} {{ type filter hook {hook} priority 0; }};'
            f'add rule ip cut {hook} ip {end} {{ {others} }} drop;'
            for hook, end in (('input', 'saddr'), ('output', 'daddr'))))
        return lambda: common.run(*node.enter, 'nft', 'delete table ip cut')
    if fault == 'pause':
        node.freeze()
        return lambda: node.resume()
    (node.process.kill if fault == 'kill' else node.process.terminate)()
    return lambda: poll(lambda: not node.is_running(), f'exit of {node.label}')


def take_turn(store: Store, fault: str) -> Sample:
    with fault_clients.running(store.connect) as clients:
        time.sleep(MARGIN_S)
        node = store.leader()
        end = None if fault == 'none' else begin(fault, store, node)
        time.sleep(HOLD_S)
        if end:
            store.leader(without=node)
            fault_clients.await_writes(clients)
            end()
            store.rejoin(node)
        store.await_complete()
        time.sleep(MARGIN_S)
    keys = [key for client in clients for key in client.acknowledged]
    return {'ms': 1000 * max(client.longest_s for client in clients), 'writes': len(keys),
            'failed': sum(len(client.failed) for client in clients),
            'lost': store.count_missing(keys)}


def measure_row(args: argparse.Namespace, results: Results, store: Store, row: str) -> None:
    store.await_complete()
    start = time.monotonic()
    for _ in range(args.times):
        for fault, title in FAULTS.items():
            began = time.monotonic()
            found = take_turn(store, fault)
            results.add(row, fault, {**found, 'keys': args.keys})
            common.progress(f'      {title}: longest wait {found["ms"]:.0f} ms, {found["failed"]} '
                            f'failed, {found["lost"]} lost ({time.monotonic() - began:.0f} s)')
            require(not (found['lost'] and isinstance(store, ConcordKV)), 'writes were lost')
        if time.monotonic() - start > args.row_seconds:
            break


def measure_store(args: argparse.Namespace, results: Results, kind: type[Store]) -> None:
    results.rows = {row: v for row, v in results.rows.items()
                    if row == COMPOSE or not row.startswith(kind.NAME)}
    records = [f'key:{n:012}' for n in range(args.keys - 1, -1, -1000)]
    with contextlib.ExitStack() as stack:
        common.progress(f'   filling {kind.NAME}')
        began, store = time.monotonic(), kind(args, stack)
        store.fill(args.keys)
        await_quiet()
        common.progress(f'      {time.monotonic() - began:.0f} s')
        for setup in kind.SETUPS:
            row = f'{store.NAME} {store.version}'.strip() + f', {setup.title}'
            store.configure(setup)
            try:
                measure_row(args, results, store, row)
            except Stuck as error:
                if not setup.timeout_ms or setup != kind.SETUPS[-1]:
                    raise
                results.add(row, UNSTABLE, {})
                return common.progress(f'      {UNSTABLE}: {error}')
            require(store.count_missing(records) == 0, 'records are missing')


def measure(args: argparse.Namespace, results: Results) -> None:
    connect_namespaces()
    failed = []
    for name in (name for name in STORES if name in args.stores):
        try:
            measure_store(args, results, STORES[name])
        except (SystemExit, subprocess.SubprocessError, Stuck, *ERRORS) as error:
            common.progress(f'   {STORES[name].NAME}: {error}')
            failed.append(name)
        for n in common.NODES:
            common.run(*common.inside(n), 'nft', 'flush ruleset')
    if failed:
        sys.exit(f'the other stores are saved; repeat with --stores {" ".join(failed)}')


def rows(r: Results) -> list[str]:
    def of(kind: type[Store]) -> list[str]:
        return [row for setup in kind.SETUPS for row in r.rows
                if row.startswith(kind.NAME) and row.endswith(f', {setup.title}')]
    return [*of(ConcordKV), *[COMPOSE] * (COMPOSE in r.rows), *of(Etcd), *of(Redis)]


def title_of(r: Results, row: str) -> str:
    return f'{row}: {UNSTABLE}' if UNSTABLE in r.rows[row] else row


def size(r: Results) -> str:
    sizes = {n for row in rows(r) for n in r.rounds(row, 'keys', 'kill')}
    return ' or '.join(f'{n:,}' for n in sorted(sizes)) + ' records'


def cell(r: Results, row: str, fault: str) -> str:
    return ' / '.join(f'{value:,.0f}' for value in (
        *r.values(row, 'ms', fault), *r.values(row, 'failed', fault),
        *r.values(row, 'lost', fault, pick=max)))


def tables(r: Results) -> str:
    return table((f'{size(r)}: ms / failed / lost', *FAULTS.values(), 'rounds'),
                 [(title_of(r, row), *(cell(r, row, fault) for fault in FAULTS),
                   len(r.rounds(row, 'ms', 'partition'))) for row in rows(r)])


def headline(r: Results) -> str:
    """The table of the README. Of etcd, it has the default and the shortest timeout."""
    faults = ('kill', 'pause', 'partition')
    complete = [row for row in rows(r) if all(fault in r.rows[row] for fault in faults)]
    omitted = [row for row in complete if row.startswith(Etcd.NAME)][1:-1]
    return table(('the leader is', *(f'{FAULTS[fault]}, ms' for fault in faults), 'lost writes'),
                 [(title_of(r, row), *(cell(r, row, fault).split(' / ')[0] for fault in faults),
                   f'{max(n for fault in faults for n in r.rounds(row, "lost", fault)):,.0f}')
                  for row in complete if row not in omitted])


def summary(r: Results) -> list[Row]:
    return []
