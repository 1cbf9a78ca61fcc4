"""The topic `bytes` of storage.py: bytes on a disk and on a link, for each byte of key and value.

Each server gets the loads in turn. The kernel counts what the leader writes and what one
follower receives, until the snapshot or rewrite that a load has caused is complete."""
import argparse
import subprocess
import sys
import time
from typing import Iterator

import common
import speed_chart
import storage_common
from common import Node
from results import REDIS, Results, Sample, arrow, table
from storage_common import PATIENT, REWRITES, received, written

TITLE, CHART = 'Bytes on the disk and between nodes', 'storage.svg'
VALUES = {'jobs': 'job records', 'packages': 'package index', 'random': 'random bytes'}
# The kind of load, its number of values, and its number of keys, as multiples of --keys.
LOADS = {'fill': ('fill', 1, 1.0), 'overwrite all': ('set', 3, 1.0),
         'overwrite 1%': ('set', 3, 0.01), 'queue': ('queue', 2, 1.0),
         'overwrite all, no pipelines': ('set', 1, 1.0)}
CLIENTS = {'overwrite all, no pipelines': {'clients': 50, 'pipeline': 1}}
PLACES = {'disk': "on the leader's disk", 'link': 'on the link to a follower'}
PACKAGES, RANDOM_BYTES, IDLE_BYTES_S = common.LOADS / 'packages.txt', 350, 64 * 1024


def prepare(args: argparse.Namespace) -> None:
    common.build_load('records')
    if 'packages' in args.values:
        index = subprocess.check_output(['apt-cache', 'dumpavail'])
        PACKAGES.write_bytes(index or sys.exit('the package index is empty: run apt-get update'))


def is_idle(leader: Node) -> bool:
    before = written(leader)
    time.sleep(1)
    info = leader.info()
    return written(leader) - before < IDLE_BYTES_S and all(
        info.get(field, '0') == '0'
        for field in ('aof_rewrite_in_progress', 'rdb_bgsave_in_progress'))


def count(args: argparse.Namespace, values: str, title: str, entrance: Node, leader: Node,
          follower: Node) -> dict[str, Sample]:
    source = {'jobs': 'jobs', 'packages': PACKAGES, 'random': RANDOM_BYTES}[values]
    samples = {}
    common.wait(lambda: is_idle(leader), 'idle disk')
    for name, (kind, n_values, n_keys) in LOADS.items():
        began, disk, link = time.monotonic(), written(leader), received(follower)
        size = storage_common.load(entrance, kind, values=source, count=n_values * args.keys,
                                   keys=max(1, round(n_keys * args.keys)),
                                   **CLIENTS.get(name, {}))['bytes']
        common.wait(lambda: is_idle(leader), 'idle disk')
        found = {'disk': (written(leader) - disk) / size,
                 'link': (received(follower) - link) / size, 'keys': args.keys}
        if min(found.values()) <= 0:
            sys.exit(f'{title}: bytes were not counted; --dir must be on a disk, '
                     'and the follower must stay connected')
        common.progress(f'      {VALUES[values]}, {title}, {name}: disk {found["disk"]:.2f}, '
                        f'link {found["link"]:.2f} ({time.monotonic() - began:.0f} s)')
        samples[f'{VALUES[values]}: {name}'] = found
    return samples


def turns(args: argparse.Namespace, values: str) -> Iterator[tuple[str, dict[str, Sample]]]:
    with common.redis(args.port, *REWRITES, '--repl-diskless-sync-delay', 0,
                      '--client-output-buffer-limit', 'replica 0 0 0') as primary, \
            common.redis(args.port + 1, '--appendonly', 'no',
                         '--replicaof', primary.host, primary.port) as replica:
        common.wait(lambda: replica.info()['master_link_status'] == 'up', 'link to the replica')
        yield REDIS, count(args, values, REDIS, primary, primary, replica)
    for name, programs in args.builds.items():
        with storage_common.cluster(args.port, programs, *PATIENT) as cluster, \
                common.Gateway(cluster, args.port + 10) as gateway, \
                cluster.steady_leader() as leader:
            yield name, count(args, values, f'ConcordKV {name}', gateway, leader,
                              common.a_follower(cluster, leader))


def measure(args: argparse.Namespace, results: Results) -> None:
    for values in args.values:
        results.replace_rows(list(turns(args, values)))


def rows(r: Results) -> list[str]:
    return [row for values in VALUES.values() for name in LOADS
            if (row := f'{values}: {name}') in r.rows]


def tables(r: Results) -> str:
    return table(('bytes for each byte of key and value; lower is better', 'keys', 'disk', 'Redis',
                  'ratio', 'link', 'Redis', 'ratio'),
                 [(row, arrow(r.values(row, 'keys', REDIS)),
                   *(arrow(cell) for place in PLACES for cell in (
                       r.values(row, place), r.values(row, place, REDIS), r.ratios(row, place))))
                  for row in rows(r)])


def chart(r: Results) -> str:
    loads = {row: [r.ratios(row, place) for place in PLACES] for row in rows(r)}
    return speed_chart.draw(loads, 'Bytes as a ratio to Redis; shorter is better',
                            (PLACES['disk'], PLACES['link']), 1.5) if loads else ''


def text(r: Results) -> str:
    return f'''\
Eight clients send pipelines of 32 values through a gateway. They first fill the keys.
Then they write three times as many values to random keys: first to all, then to 1% of them.
For the queue, they push and pop twice as many values on one list.
In the last load, 50 clients without pipelines write as many values as there are keys.
Values are job records, entries of Debian's package index, or {RANDOM_BYTES} random bytes.

The kernel counts the bytes. *Disk* is all that the leader writes, including snapshots.
*Link* is all that one follower receives, without TLS. Redis has one replica, and rewrites its AOF
as it does by default.

![The ratios to Redis in the following table]({CHART})

{tables(r)}\
Light loads cost more for each byte, because each sync writes at least one block of the disk.

'''
