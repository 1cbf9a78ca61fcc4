"""The topic `volume` of storage.py: each server has a disk with the limits of a cloud volume.

A volume is ext4 on a loop device in memory. The blkio controller of cgroup v1 limits the writes to
it. The volumes of ConcordKV take up to 15 GiB of /dev/shm together.

The device has no write cache. Otherwise the controller would count each flush of that cache as a
second write, except those that the journal of ext4 issues for a file that grows, such as an AOF."""
import argparse
import contextlib
import functools
import os
import sys
import tempfile
import time
from pathlib import Path
from typing import Iterator, Sequence

import common
import storage_common
from common import Node
from results import REDIS, Results, Sample, arrow, table
from storage_common import REWRITES, load

TITLE = 'A slow volume'
GROUP = Path('/sys/fs/cgroup/blkio/concordkv-bench')
IOPS, VOLUME_BYTES, SLOW_MB_S = 3000, 5 * 2**30, 40
BULK_SHARE, REST_SHARE = 25 / 60, 8 / 60  # of the time of the steady load
FIELDS = {'rate': 'bulk writes per second; higher is better',
          'p99': 'steady load, p99 in ms; lower is better'}


def prepare(args: argparse.Namespace) -> None:
    if not GROUP.with_name('blkio.throttle.write_bps_device').exists():
        sys.exit(f'the topic volume needs the controller of cgroup v1 in {GROUP.parent}; '
                 'leave it out with --topics')
    common.build_load('records')


@contextlib.contextmanager
def volume(mb_s: int, folder: Path) -> Iterator[None]:
    """Mount a volume whose limits apply to the processes of GROUP."""
    folder.mkdir(exist_ok=True)
    with tempfile.NamedTemporaryFile(prefix='concordkv-bench-', dir='/dev/shm') as image:
        image.truncate(VOLUME_BYTES)
        common.run('mkfs.ext4', '-q', '-E', 'lazy_itable_init=0,lazy_journal_init=0', image.name)
        common.run('mount', '-o', 'loop,discard', image.name, folder)
    with contextlib.ExitStack() as stack:
        stack.callback(common.run, 'umount', '--lazy', folder)
        device = f'{os.major(folder.stat().st_dev)}:{os.minor(folder.stat().st_dev)}'
        cache = Path('/sys/dev/block', device, 'queue/write_cache')
        stack.callback(cache.write_text, cache.read_text())
        cache.write_text('write through')
        for unit, limit in ('bps', mb_s * 10**6), ('iops', IOPS):
            (GROUP / f'blkio.throttle.write_{unit}_device').write_text(f'{device} {limit}')
        yield


def sample(args: argparse.Namespace, mb_s: int, title: str, entrance: Node,
           servers: Sequence[Node]) -> Sample:
    for server in servers:
        (GROUP / 'cgroup.procs').write_text(str(server.process.pid))
    keys, began = args.keys * (1 if mb_s <= SLOW_MB_S else 2), time.monotonic()
    load(entrance, 'fill', count=keys)
    rate = load(entrance, 'set', keys=keys, duration=f'{args.steady * BULK_SHARE}s')['rate']
    common.progress(f'      {mb_s} MB/s, {title}: {rate:,.0f} bulk writes a second')
    time.sleep(args.steady * REST_SHARE)
    steady = load(entrance, 'set', keys=keys, duration=f'{args.steady}s', clients=100,
                  pipeline=16, pause='50ms')
    common.progress(f'      {mb_s} MB/s, {title}: p99 {steady["p99"]:.1f} ms at '
                    f'{steady["rate"]:,.0f} writes a second ({time.monotonic() - began:.0f} s)')
    return {'rate': rate, 'p99': steady['p99'], 'mb_s': mb_s, 'keys': keys, 'seconds': args.steady}


def turns(args: argparse.Namespace, mb_s: int) -> Iterator[tuple[str, dict[str, Sample]]]:
    row = f'{mb_s} MB/s'
    with tempfile.TemporaryDirectory() as folder, volume(mb_s, Path(folder)), \
            common.redis(args.port, *REWRITES, '--dir', folder) as redis:
        yield REDIS, {row: sample(args, mb_s, REDIS, redis, [redis])}
        redis.call(('CONFIG', 'SET', 'appendonly', 'no'))  # ends the child of a rewrite
    for name, programs in args.builds.items():
        with storage_common.cluster(args.port, programs, '--election-timeout-ms', 300,
                                    disk=functools.partial(volume, mb_s)) as cluster, \
                common.Gateway(cluster, args.port + 10) as gateway:
            yield name, {row: sample(args, mb_s, f'ConcordKV {name}', gateway, cluster.nodes)}


def measure(args: argparse.Namespace, results: Results) -> None:
    GROUP.mkdir(exist_ok=True)
    try:
        for mb_s in args.mb_s:
            results.replace_rows(list(turns(args, mb_s)))
    finally:
        with contextlib.suppress(OSError):  # the next run reuses it
            GROUP.rmdir()


def rows(r: Results) -> list[str]:
    return sorted((row for row in r.rows if r.values(row, 'mb_s')),
                  key=lambda row: r.values(row, 'mb_s'))


def tables(r: Results) -> str:
    return ''.join(table((title, 'ConcordKV', 'Redis', 'ratio'),
                         [(f'{row}, {r.values(row, "keys")[-1]:,.0f} keys',
                           *map(arrow, (r.values(row, field), r.values(row, field, REDIS),
                                        r.ratios(row, field)))) for row in rows(r)])
                   for field, title in FIELDS.items())


def text(r: Results) -> str:
    lengths = sorted({r.values(row, 'seconds')[0] for row in rows(r)})
    return f'''\
Each node and Redis has its own disk, which the kernel limits to {IOPS:,} writes a second and to the
speed in the table. It has no write cache. The clients overwrite random keys with job records,
through a gateway. Each server is measured once.

*Bulk writes* come from eight clients with pipelines of 32. In the *steady load*, each of 100
clients sends 16 writes at once, and then pauses for about 50 ms.
It lasts {" or ".join(f"{n:.0f}" for n in lengths)} s, with any snapshots and rewrites of the AOF \
that it causes.
On the faster volume, the shared cores limit ConcordKV, and Redis varies widely between runs.

{tables(r)}'''
