"""The topic `footprint` of storage.py: the disk space of a server with little data, its errors on
small volumes, and how long clients wait while its log grows."""
import argparse
import contextlib
import functools
import tempfile
import time
from pathlib import Path
from typing import Callable, ContextManager, Iterator, Optional, Sequence

import common
import storage_common
from common import Node
from results import REDIS, Results, Sample, arrow, table
from storage_common import MIB, PATIENT, REWRITES, load

TITLE = 'Little data, and small volumes'
N_KEYS, N_SINGLE, N_BURST, REST_S = 3000, 20_000, 1_000_000, 5
N_SMALL, N_SMALL_KEYS, VOLUMES_MIB = 40_000, 500, (100, 10)
ONE, THREE = 'footprint of one', 'footprint of three'
FIELDS = {'new': 'a new server, MiB on disk',
          'single': f'1 MB of data, after {N_SINGLE:,} single writes',
          'compact': f'after a burst of {N_BURST:,} writes, and a compaction',
          'wait': 'longest wait in that burst, ms',
          **{f'errors {mib}': f'errors in {N_SMALL:,} writes, on a volume of {mib} MiB'
             for mib in VOLUMES_MIB}}


def prepare(args: argparse.Namespace) -> None:
    common.build_load('records')


def compact(server: Node) -> None:
    server.call(('BGREWRITEAOF',) if isinstance(server, common.Redis) else ('CONCORDKV', 'COMPACT'))


def sizes(entrance: Node, servers: Sequence[Node]) -> Sample:
    """A size is that of the largest server. The burst follows a compaction and a rest, so it
    begins with the smallest log."""
    def rest(*steps: Node) -> float:
        for server in steps:
            compact(server)
        time.sleep(REST_S)
        return max(int(common.run('du', '-sB1', server.dir).split()[0]) for server in servers) / MIB

    found = {'new': rest()}
    load(entrance, 'fill', count=N_KEYS)
    load(entrance, 'set', keys=N_KEYS, count=N_SINGLE, clients=1, pipeline=1)
    found['single'] = rest()
    rest(*servers)
    found['wait'] = load(entrance, 'set', keys=N_KEYS, count=N_BURST)['max']
    return {**found, 'compact': rest(*servers)}


@contextlib.contextmanager
def volume(mib: int, folder: Path) -> Iterator[None]:
    folder.mkdir(exist_ok=True)
    common.run('mount', '-t', 'tmpfs', '-o', f'size={mib}m', 'small', folder)
    try:
        yield
    finally:
        common.run('umount', '--lazy', folder)


def count_errors(server: Node) -> int:
    """A server that has exited fails all further writes."""
    n_done = 0
    with contextlib.suppress(OSError), common.testbed.Connection(server.port) as client:
        for i in range(N_SMALL):
            client.send(('SET', i % N_SMALL_KEYS, 'x' * 200))
            n_done += client.receive() == 'OK'
    return N_SMALL - n_done


@contextlib.contextmanager
def servers(port: int, programs: Optional[Path], n: int, mib: int = 0) -> Iterator[list[Node]]:
    """Yield a Redis, or n nodes with their leader first. mib: of each volume; 0: the disk."""
    disk: Callable[[Path], ContextManager[object]] = contextlib.nullcontext
    if mib:
        disk = functools.partial(volume, mib)
    if programs is None:
        with tempfile.TemporaryDirectory() as folder, disk(Path(folder)), \
                common.redis(port, *REWRITES, '--dir', folder) as redis:
            redis.dir = Path(folder)
            yield [redis]
    else:
        with storage_common.cluster(port, programs, *PATIENT, ids=common.NODES[:n],
                                    disk=disk) as cluster, cluster.steady_leader() as leader:
            yield sorted(cluster.nodes, key=lambda node: node is not leader)


def sample(port: int, programs: Optional[Path], n: int) -> Sample:
    with servers(port, programs, n) as running:
        found = sizes(running[0], running)
    for mib in VOLUMES_MIB:
        try:
            with servers(port, programs, n, mib) as running:
                found[f'errors {mib}'] = count_errors(running[0])
        except SystemExit:  # it did not start
            found[f'errors {mib}'] = N_SMALL
    return found


def turns(args: argparse.Namespace) -> Iterator[tuple[str, dict[str, Sample]]]:
    for name, programs in {REDIS: None, **args.builds}.items():
        for row, n in ((ONE, 1), (THREE, 3))[:2 if programs else 1]:
            found = sample(args.port, programs, n)
            common.progress(f'      {name}, {row}: {found}')
            yield name, {row: found}


def measure(args: argparse.Namespace, results: Results) -> None:
    results.replace_rows(list(turns(args)))


def tables(r: Results) -> str:
    return table(('default options', 'one node', 'three nodes', 'Redis'),
                 [(title, *map(arrow, (r.values(ONE, field), r.values(THREE, field),
                                       r.values(ONE, field, REDIS))))
                  for field, title in FIELDS.items() if ONE in r.rows])


def text(r: Results) -> str:
    return f'''\
The servers hold {N_KEYS:,} job records. Each size is taken {REST_S} s after its step; of three \
nodes, the largest counts.
The burst comes from eight clients with pipelines of 32, and begins with the smallest log.
The volumes are in memory, and get single writes to {N_SMALL_KEYS} keys of 200 bytes.
Redis syncs its AOF after each write, and compacts it with `BGREWRITEAOF`.

{tables(r)}\
'''
