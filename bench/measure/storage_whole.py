"""The topic `whole` of storage.py: the time of work on all data, beside the same work of Redis.

No client is active during a step. A start finds its files outside the page cache."""
import argparse
import os
import time
from pathlib import Path
from typing import Callable, Iterator

import common
import storage_common
from common import Cluster, Node
from results import REDIS, Results, Sample, arrow, table
from storage_common import PATIENT, load
from storage_deltas import has_keys, snapshots, start_s

TITLE = 'Work on the whole data'
BASE, MERGE, EMPTY, RESTORE, RESTART = (
    'a base', 'a merge of the base', 'an empty node, until it votes',
    'a restore, and the start after it', 'a restarted node, until it votes')
# What Redis does for each row.
ROWS = {BASE: '`BGSAVE`', MERGE: '`BGREWRITEAOF`', EMPTY: 'a new replica',
        RESTORE: 'a start after a rewrite', RESTART: 'a start, with later writes'}
# Fewer writes cause no snapshot.
CHANGED_KEYS_MAX, CHANGES_MAX = 500_000, 40


def prepare(args: argparse.Namespace) -> None:
    common.build_load('records')


def timed(step: Callable[[], object]) -> float:
    began = time.monotonic()
    step()
    return time.monotonic() - began


def evict(folder: Path) -> None:
    for path in filter(Path.is_file, folder.rglob('*')):
        with path.open('rb') as file:
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def crash(server: Node) -> None:
    server.kill()
    evict(server.dir)
    time.sleep(0.5)  # the kernel frees its memory


def change(server: Node, n_keys: int) -> None:
    load(server, 'set', keys=n_keys, count=max(1, min(n_keys // 10, CHANGED_KEYS_MAX)))


def save_in_background(redis: Node, command: str) -> None:
    def has_ended() -> bool:
        info = redis.info()
        return info['rdb_bgsave_in_progress'] == info['aof_rewrite_in_progress'] == '0'
    redis.call((command,))
    common.wait(has_ended, f'end of {command}')


def measure_redis(args: argparse.Namespace) -> Sample:
    with common.redis(args.port, '--repl-diskless-sync-delay', 0) as redis:
        load(redis, 'fill', count=args.keys)
        found = {BASE: timed(lambda: save_in_background(redis, 'BGSAVE')),
                 MERGE: timed(lambda: save_in_background(redis, 'BGREWRITEAOF'))}
        crash(redis)
        found[RESTORE] = start_s(redis, args.keys)
        change(redis, args.keys)
        crash(redis)
        found[RESTART] = start_s(redis, args.keys)
        began = time.monotonic()
        with common.redis(args.port + 1, '--appendonly', 'no',
                          '--replicaof', redis.host, redis.port) as replica:
            common.wait(lambda: has_keys(replica, args.keys), 'data on the replica')
            found[EMPTY] = time.monotonic() - began
    return found


def await_rest(node: Node) -> None:
    """Wait until no snapshot or merge has had a file for several ticks of the node."""
    def is_resting() -> bool:
        time.sleep(0.15)
        return not any((node.dir / 'snapshots/incoming').glob('*-*'))
    common.wait(lambda: is_resting() and is_resting(), 'end of the snapshots and merges')


def compact(node: Node) -> None:
    node.call(('CONCORDKV', 'COMPACT'))


def base_s(node: Node) -> float:
    await_rest(node)
    node.call(('SWAPDB', 0, 1), ('SWAPDB', 1, 0))  # after this, the next snapshot is a base
    return timed(lambda: compact(node))


def merge_s(node: Node, n_keys: int) -> float:
    """Overwrite keys until the deltas are as large as the base. Only the last, small delta makes
    the merge due, so that the node is idle during it."""
    (base,) = snapshots(node)
    load(node, 'fill', count=max(1, n_keys * 85 // 100))
    for _ in range(CHANGES_MAX):
        compact(node)
        await_rest(node)
        if not base.exists():
            return common.events(node, 'snapshots_merged')[-1]['ms'] / 1000
        change(node, n_keys)
    raise SystemExit('the base was not merged: use more --keys')


def new_node(cluster: Cluster, port: int, number: int, *options: object) -> Node:
    """Start a node on two ports from `port` on, with its data in the folder `at<port>`."""
    return Node(common.address_in(0, port), cluster.programs / 'concordkv', cluster.dir, number,
                *PATIENT, *options, peer=common.address_in(0, port + 1), label=f'at{port}')


def measure_follower(args: argparse.Namespace, cluster: Cluster, leader: Node) -> Sample:
    """With two voters, each write needs the follower."""
    began = time.monotonic()
    with new_node(cluster, args.port + 2, 2, '--join', leader.peer) as follower:
        cluster.ctl('member add', follower.peer)
        common.wait(lambda: has_keys(follower, args.keys), 'data on the new node')
        cluster.ctl('member promote', 2)
        found = {EMPTY: time.monotonic() - began}
        change(leader, args.keys)
        crash(follower)
        found[RESTART] = timed(lambda: (follower.start(), leader.call(('PUBLISH', 'a', 'b'))))
        common.wait(lambda: has_keys(follower, args.keys), 'read after the start')
    return found


def restore_s(args: argparse.Namespace, cluster: Cluster, backup: Path) -> float:
    port = args.port + 4
    members = ('--initial-cluster', f'1={common.address_in(0, port + 1)}')
    evict(backup)
    began = time.monotonic()
    common.run(cluster.programs / 'concordctl', 'restore', backup, *members,
               '--data-dir', cluster.dir / f'at{port}', '--cluster-name', 'concordkv')
    with new_node(cluster, port, 1, *members) as node:
        common.wait(lambda: has_keys(node, args.keys), 'read after the restore')
        return time.monotonic() - began


def measure_build(args: argparse.Namespace, programs: Path) -> Sample:
    with storage_common.cluster(args.port, programs, *PATIENT, ids=(1,)) as cluster:
        only, = cluster.nodes
        only.stop()
        only.start('--join', only.peer)  # so that it accepts a follower
        cluster.ctl('wait-healthy')
        with cluster.steady_leader() as leader:
            load(leader, 'fill', count=args.keys)
            found = {BASE: base_s(leader)}
            cluster.ctl('backup', cluster.dir / 'backup')
            found[MERGE] = merge_s(leader, args.keys)
            base_s(leader)  # Redis too sends each key once
            found |= measure_follower(args, cluster, leader)
        leader.kill()
        return {**found, RESTORE: restore_s(args, cluster, cluster.dir / 'backup')}


def turns(args: argparse.Namespace) -> Iterator[tuple[str, dict[str, Sample]]]:
    for _ in range(args.rounds):
        for name in REDIS, *args.builds:
            found = measure_redis(args) if name == REDIS else measure_build(args, args.builds[name])
            common.progress(f'      {name}: ' + ', '.join(f'{found[row]:.2f} s' for row in ROWS))
            yield name, {f'{args.keys:,} keys: {row}': {'whole_s': found[row], 'keys': args.keys}
                         for row in ROWS}


def measure(args: argparse.Namespace, results: Results) -> None:
    results.replace_rows(list(turns(args)))


def tables(r: Results) -> str:
    rows = sorted((row for row in r.rows if r.values(row, 'whole_s')),
                  key=lambda row: r.values(row, 'keys'))
    return table(('seconds; lower is better', 'ConcordKV', 'Redis', 'ratio', 'the work of Redis'),
                 [(row, *map(arrow, (r.values(row, 'whole_s'), r.values(row, 'whole_s', REDIS),
                                     r.ratios(row, 'whole_s'))), ROWS[row.partition(': ')[2]])
                  for row in rows])


def text(r: Results) -> str:
    return f'''\
The servers hold job records, and no client is active. The restore, and each start of Redis or of
the restarted node, find their files outside the page cache.

The *empty node* is added, gets the data, and is promoted. The start after a *restore* includes the
default of `--bootstrap-wait-ms`.

The *restarted node* is one of two voters. It was killed after writes to a tenth of the keys, but at
most {CHANGED_KEYS_MAX:,}. Its time ends when a write is committed; that of Redis, when it answers.

{tables(r)}'''
