"""The setting `choices` of run.py: what a sync policy, a compaction threshold and five nodes gain
and cost, on the disk of --dir, and with syncs that take SYNC_MS longer.

A cluster of each size is filled once with --keys job records, and CONFIG SET changes its options.
The clients overwrite random records at the leader. Each turn begins after a snapshot.

The turns are too short to reach a high threshold. So each threshold also gets one bulk load of
twice --keys writes, which begins after a new base. For the restart, the log is then filled to
nine tenths of the size that causes a snapshot, and a follower is killed."""
import argparse
import contextlib
import itertools
import os
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from typing import NamedTuple

import common
import storage_common
from common import Cluster, Node, number
from follower_stores import require
from results import Results, Row, Sample, arrow, figure, table
from storage_common import MIB, PATIENT, load, written
from storage_deltas import start_s
from storage_follower import await_quiet


class Choice(NamedTuple):
    options: dict[str, str]
    has_bulk: bool = False
    n_nodes: int = 3


SYNC_MS, SLOW_DISK = 2, common.BIN / 'libsync_fault.so'
DISKS = {'this disk': '', f'+{SYNC_MS} ms': f'slow {SYNC_MS}'}
CHOICES = {'the defaults': Choice({}, has_bulk=True),
           '`--sync batch`': Choice({'sync': 'batch'}),
           '`--sync interval`, 1 s': Choice({'sync': 'interval', 'sync-interval-ms': '1000'}),
           '`--snapshot-log-bytes 16m`': Choice({'snapshot-log-bytes': '16m'}, has_bulk=True),
           '`--snapshot-log-bytes 1g`': Choice({'snapshot-log-bytes': '1g'}, has_bulk=True),
           'five nodes': Choice({}, n_nodes=5)}
COLUMNS = {'one': '1 client, per s', 'many': '50 clients, per s', 'p99': 'their p99, ms',
           'bulk': 'bulk, per s', 'disk': 'disk bytes', 'log': 'log to replay, MiB',
           'restart': 'restart, s'}


def prepare(args: argparse.Namespace) -> None:
    if not SLOW_DISK.exists():
        sys.exit(f'{SLOW_DISK} is missing: run scripts/build')
    common.build_load('records')


def compact(cluster: Cluster) -> None:
    with ThreadPoolExecutor() as pool:
        for call in [pool.submit(node.call, ('DBSIZE',), ('CONCORDKV', 'COMPACT'))
                     for node in cluster.nodes]:
            call.result()
    await_quiet()


def single_writes(args: argparse.Namespace, cluster: Cluster, leader: Node) -> Sample:
    compact(cluster)
    one, many = (load(leader, 'set', keys=args.keys, clients=n, pipeline=1, duration=f'{ms}ms')
                 for n, ms in ((1, args.turn_ms / 4), (50, args.turn_ms * 3 / 4)))
    return {'one': one['rate'], 'many': many['rate'], 'p99': many['p99']}


def bulk_writes(args: argparse.Namespace, cluster: Cluster, leader: Node) -> Sample:
    leader.call(('SWAPDB', 0, 1), ('SWAPDB', 1, 0))  # after this, the next snapshot is a base
    compact(cluster)
    before, count, peak = written(leader), 2 * args.keys, 0
    logged = -number(leader, 'compaction_log_bytes')
    with ThreadPoolExecutor(1) as pool:
        bulk = pool.submit(load, leader, 'set', keys=args.keys, count=count)
        is_done = False
        while not is_done:
            is_done = bool(wait([bulk], 0.05).done)
            if (info := leader.info())['snapshot_in_progress'] == '0':
                peak = max(peak, int(info['compaction_pending_bytes']))
    compact(cluster)  # each threshold pays for all its writes
    size, disk = bulk.result()['bytes'], written(leader) - before
    logged += number(leader, 'compaction_log_bytes')
    (_, limit), = leader.call(('CONFIG', 'GET', 'snapshot-log-bytes'))
    share = 0.9 * min(peak, int(limit)) / logged
    load(leader, 'set', keys=args.keys, count=max(1, round(share * count)))
    follower = common.a_follower(cluster, leader)
    follower.call(('DBSIZE',))  # waits until it has all writes
    replayed = number(follower, 'compaction_pending_bytes')
    follower.kill()
    return {'bulk': bulk.result()['rate'], 'disk': disk / size, 'log': replayed / MIB,
            'restart': start_s(follower, args.keys)}


def take_turn(args: argparse.Namespace, cluster: Cluster, choice: Choice, is_bulk: bool) -> Sample:
    def configure(options: dict[str, str]) -> None:
        for node in cluster.nodes:
            node.call(*(('CONFIG', 'SET', *option) for option in options.items()))

    with cluster.steady_leader() as leader:
        defaults = dict(leader.call(*(('CONFIG', 'GET', name) for name in choice.options)))
        configure(choice.options)
        found = (bulk_writes if is_bulk else single_writes)(args, cluster, leader)
        configure(defaults)
    return found


def measure(args: argparse.Namespace, results: Results) -> None:
    with tempfile.NamedTemporaryFile() as fault, contextlib.ExitStack() as stack:
        os.environ.update(LD_PRELOAD=str(SLOW_DISK), SYNC_FAULT=fault.name)
        clusters = {}
        for n in 3, 5:
            common.progress(f'   filling {n} nodes')
            clusters[n] = stack.enter_context(storage_common.cluster(
                args.port + 10 * n, common.BIN, *PATIENT, '--replace-sick-leader', 'no',
                ids=range(1, n + 1)))
            load(clusters[n].leader(), 'fill', count=args.keys, pipeline=128)
        turns = [(is_bulk, disk, title) for is_bulk, disk, title in itertools.product(
            [False] * args.rounds + [True], DISKS, CHOICES)
            if CHOICES[title].has_bulk or not is_bulk]
        for n, (is_bulk, disk, title) in enumerate(turns, 1):
            choice = CHOICES[title]
            Path(fault.name).write_text(DISKS[disk])
            found = take_turn(args, clusters[choice.n_nodes], choice, is_bulk)
            if DISKS[disk] and 'sync' not in choice.options and not is_bulk:
                require(found['one'] < 1000 / SYNC_MS, 'the syncs were not slowed')
            results.add(disk, title, {**found, 'keys': args.keys})
            common.progress(f'      {n} of {len(turns)}, {disk}, {title}: ' +
                            ', '.join(f'{field} {figure(v)}' for field, v in found.items()))


def tables(r: Results) -> str:
    rows = [(title, disk, *(arrow(r.values(disk, field, title)) for field in COLUMNS))
            for disk, titles in r.rows.items() for title in titles]
    n_keys = arrow(r.values('this disk', 'keys', 'the defaults'))
    return table((f'{n_keys} records', 'sync', *COLUMNS.values()), rows)


def summary(r: Results) -> list[Row]:
    return []
