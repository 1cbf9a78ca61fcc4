#!/usr/bin/env python3
"""Measure hashes, lists, sets, sorted sets and streams on local nodes.

  memory  for --elements elements and for ten times as many: the growth of the resident
          memory of a new node and of a new Redis, the size of an RDB file and of a base,
          and the delta after 1% changed. Names and values have 14 bytes; a small hash has
          10 fields. It needs 3 GiB of memory.
  delta   a hash of --elements fields with 100 random bytes each, of which 1% change: the
          delta at rest and as a lagging follower receives it. Then the hash is deleted.
  queue   jobs of 100 bytes pass for --seconds through a backlog of --elements / 5: a list
          with LPUSH and RPOP, then a stream with XADD, XREADGROUP, XACK and XTRIM.
  large   RENAME and DEL of a sorted set of 10 * --elements members, then RENAME and expiry
          of such a hash. It runs only if it is named, and needs 6 GiB of memory.

Run scripts/build first. Data goes to $TMPDIR.
"""
import argparse
import contextlib
import itertools
import random
import sys
import time
from pathlib import Path
from typing import Callable, Iterable, Iterator, Sequence

import common
from common import Node, Server, Table, a_follower, answers, events, number, redis, wait

SMALL_LOG = ('--segment-bytes', '1m', '--trailing-entries', '1')

Command = Sequence[bytes]


def mib(n_bytes: float) -> str:
    return f'{n_bytes / 2**20:.2f}'


def send(server: Server, commands: Iterable[Command], batch: int = 1000) -> None:
    rest = iter(commands)
    while part := list(itertools.islice(rest, batch)):
        server.call(*part)


def fill(server: Server, start: Command, numbers: Sequence[int],
         element: Callable[[int], Command], per_command: int = 100) -> None:
    """Send the element of each number after `start`, in which %d is the first number."""
    send(server, ((*(word.replace(b'%d', b'%08d' % numbers[i]) for word in start),
                   *(word for n in numbers[i:i + per_command] for word in element(n)))
                  for i in range(0, len(numbers), per_command)), 5000 // per_command)


def wait_applied(node: Node, leader: Node) -> None:
    index = number(leader, 'raft_applied_index')
    wait(lambda: answers(node) and number(node, 'raft_applied_index') >= index,
         'follower that has caught up')


def snapshot(node: Node) -> None:
    index = number(node, 'raft_applied_index')
    node.call((b'CONCORDKV', b'COMPACT'))
    wait(lambda: any(e['index'] >= index for e in events(node, 'snapshot_taken')), 'snapshot')


def text(n: int) -> bytes:
    return b'item:%09d' % n


SHAPES: dict[str, tuple[Command, Callable[[int], Command], int]] = {
    'small hashes': ((b'HSET', b'key:%d'), lambda n: (text(n % 10), text(n)), 10),
    'one hash': ((b'HSET', b'key'), lambda n: (text(n), text(n)), 100),
    'one set': ((b'SADD', b'key'), lambda n: (text(n),), 100),
    'one sorted set': ((b'ZADD', b'key'), lambda n: (b'%d' % n, text(n)), 100),
    'one list': ((b'RPUSH', b'key'), lambda n: (text(n),), 100),
    'one stream': ((b'XADD', b'key', b'*'), lambda n: (text(0), text(n)), 1)}


@contextlib.contextmanager
def single_node(port: int) -> Iterator[Node]:
    with common.cluster(port, SMALL_LOG, ids=(1,)) as cluster:
        wait_serving(cluster.nodes[0])
        yield cluster.nodes[0]


def wait_serving(node: Node) -> None:
    common.testbed.until(lambda: node.info().get('raft_role') == 'leader', 'the node leads')
    node.call((b'SET', b'ready', b'1'))


def snapshot_bytes(node: Node, n_old: int) -> float:
    """Take a snapshot. Return the bytes of the files after the first n_old, from the last base."""
    snapshot(node)
    total = 0.0
    for taken in events(node, 'snapshot_taken')[n_old:]:  # some are automatic
        total = taken['bytes'] + (total if taken['from'] > 0 else 0)
    return total


def change_one_percent(node: Node, shape: str, size: int) -> None:
    """A queue gets new elements and loses its oldest; other types change at random."""
    start, element, per_command = SHAPES[shape]
    n = size // 100
    numbers = random.sample(range(size), n)
    if shape in ('one list', 'one stream'):
        fill(node, start, range(size, size + n), element, per_command)
        node.call((b'LTRIM', b'key', b'%d' % n, b'-1') if shape == 'one list' else
                  (b'XTRIM', b'key', b'MAXLEN', b'%d' % size))
    elif shape == 'small hashes':
        send(node, ((b'HSET', b'key:%08d' % (k - k % 10), text(k % 10), text(size + k))
                    for k in numbers))
    elif shape == 'one set':
        fill(node, (b'SREM', b'key'), numbers, element)
        fill(node, start, range(size, size + n), element)
    else:
        fill(node, start, numbers, lambda k: (text(k), text(size + k)) if shape == 'one hash' else
             (b'%d' % (size + k), text(k)))


def memory(args: argparse.Namespace) -> None:
    """A node that was loaded also holds its log cache; one that restarted does not."""
    for size in (args.elements, 10 * args.elements):
        table = Table(f'{size:,} elements, MiB', 'Redis', 'ConcordKV', 'ratio', 'restarted',
                      'ratio', 'counted', 'RDB file', 'base', '1% changed')
        for name, (start, element, per_command) in SHAPES.items():
            with single_node(args.port) as node, redis(args.port + 6) as other:
                empty = {s: number(s, 'used_memory_rss') for s in (other, node)}
                for server in empty:
                    fill(server, start, range(size), element, per_command)
                time.sleep(0.2)  # Redis samples its resident memory every 100 ms
                theirs, ours = (max(1, number(s, 'used_memory_rss') - empty[s]) for s in empty)
                other.call((b'SAVE',))
                node.call((b'SWAPDB', b'0', b'1'), (b'SWAPDB', b'1', b'0'))  # causes a base
                base = snapshot_bytes(node, 0)
                node.stop()
                node.start()
                wait_serving(node)
                restarted = number(node, 'used_memory_rss') - empty[node]
                counted = number(node, 'used_memory_dataset')
                n_old = len(events(node, 'snapshot_taken'))
                change_one_percent(node, name, size)
                table.row(name, mib(theirs), mib(ours), f'{ours / theirs:.2f}', mib(restarted),
                          f'{restarted / theirs:.2f}', mib(counted),
                          mib((other.dir / 'dump.rdb').stat().st_size), mib(base),
                          mib(snapshot_bytes(node, n_old)))
        print()


def change_while_stopped(follower: Node, leader: Node, fields: Sequence[int],
                         as_base: bool) -> tuple[float, float]:
    """Return the bytes of the new snapshot files, and those that the follower fetches."""
    follower.stop()
    n_old = len(events(leader, 'snapshot_taken'))
    fill(leader, (b'HSET', b'h'), fields, lambda n: (text(n), random.randbytes(100)))
    if as_base:
        leader.call((b'SWAPDB', b'0', b'1'), (b'SWAPDB', b'1', b'0'))
    # Only full segments are released; until then the follower would get entries.
    for _ in range(3):
        leader.call((b'SET', b'padding', bytes(2**20)), (b'DEL', b'padding'))
    at_rest = snapshot_bytes(leader, n_old)
    n_installed = len(events(follower, 'snapshot_installed'))
    follower.start()
    wait(lambda: len(events(follower, 'snapshot_installed')) > n_installed, 'installation')
    wait_applied(follower, leader)
    return at_rest, events(follower, 'snapshot_loaded')[-1]['fetched_bytes']


def timed(server: Server, command: Command) -> str:
    start = time.monotonic()
    server.call(command)
    return f'{command[0].decode()} took {(time.monotonic() - start) * 1000:.1f} ms'


def delete(cluster: common.Cluster, leader: Node, *commands: Command) -> None:
    """The commands remove the only large key."""
    before = {node: node.info() for node in cluster.nodes}
    for node in cluster.nodes:
        node.call((b'CONFIG', b'RESETSTAT'))
    start = time.monotonic()
    times = [timed(leader, command) for command in commands]

    def wait_freed(share: float) -> float:
        for node, info in before.items():
            wait(lambda: number(node, 'used_memory_dataset') <
                 (1 - share) * int(info['used_memory_dataset']), 'return of the memory')
        return time.monotonic()

    freed = wait_freed(0.9)
    wait_freed(0.99)
    time.sleep(2 + (freed - start) / 2)  # for the rest, and for pages to return to the system
    table = Table(f'after {commands[-1][0].decode():7}', 'longest iteration ms', 'its processor ms',
                  'resident MiB before', 'after', 'elections')
    for node, info in before.items():
        now = node.info()
        table.row('leader' if node is leader else 'follower',
                  *(f'{int(now[f]) / 1000:.2f}' for f in ('loop_stall_us_max', 'loop_cpu_us_max')),
                  *(mib(int(i['used_memory_rss'])) for i in (info, now)),
                  int(now['raft_term']) - int(info['raft_term']))
    print(f'\n{", ".join(times)}; all nodes had freed 90% after {freed - start:.2f} s')


def delta(args: argparse.Namespace) -> None:
    with common.cluster(args.port, (*SMALL_LOG, '--snapshot-log-bytes', '1024g')) as cluster:
        leader = cluster.leader()
        follower = a_follower(cluster, leader)
        fields = range(args.elements)
        base = change_while_stopped(follower, leader, fields, True)
        changed = change_while_stopped(follower, leader,
                                       random.sample(fields, len(fields) // 100), False)
        table = Table('snapshot MiB', 'base', '1% changed', 'of base')
        for name, whole, part in zip(('at rest', 'on the wire'), base, changed):
            table.row(name, mib(whole), mib(part), f'{part / whole:.2%}')
        print()
        delete(cluster, leader, (b'DEL', b'h'))


def large(args: argparse.Namespace) -> None:
    for shape, removal in (('one sorted set', (b'DEL', b'old')),
                           ('one hash', (b'PEXPIRE', b'old', b'1'))):
        with common.cluster(args.port, SMALL_LOG) as cluster:
            start, element, per_command = SHAPES[shape]
            fill(cluster.leader(), start, range(10 * args.elements), element, per_command)
            leader = cluster.leader()
            for node in cluster.nodes:
                wait_applied(node, leader)
            print(f'{shape} of {10 * args.elements:,}\n')
            delete(cluster, leader, (b'RENAME', b'key', b'old'), removal)
            print()


def disk_bytes(folder: Path) -> int:
    total = 0
    for file in folder.rglob('*'):
        with contextlib.suppress(FileNotFoundError):  # deleted since it was listed
            total += file.stat().st_blocks * 512
    return total


def pass_through_list(leader: Node, jobs: range, length: int) -> None:
    """Add the jobs with these numbers, and do those that exceed the length."""
    send(leader, ((b'LPUSH', b'q', random.randbytes(50).hex().encode()) for _ in jobs))
    send(leader, ((b'RPOP', b'q') for n in jobs if n > length))


def pass_through_stream(leader: Node, jobs: range, length: int) -> None:
    if jobs[0] == 1:
        leader.call((b'XGROUP', b'CREATE', b'q', b'g', b'0', b'MKSTREAM'))
    send(leader, ((b'XADD', b'q', b'%d' % n, b'job', random.randbytes(50).hex().encode())
                  for n in jobs))
    done = [b'%d' % (n - length) for n in jobs if n > length]
    for i in range(0, len(done), 1000):
        ids = done[i:i + 1000]
        replies = leader.call(
            (b'XREADGROUP', b'GROUP', b'g', b'c', b'COUNT', b'%d' % len(ids), b'STREAMS', b'q',
             b'>'), (b'XACK', b'q', b'g', *ids),
            (b'XTRIM', b'q', b'MINID', b'%d' % (int(ids[-1]) + 1)))
        if replies[1:] != [len(ids)] * 2:
            sys.exit('the stream did not deliver, acknowledge and trim the oldest jobs')


def queue(args: argparse.Namespace) -> None:
    length, step = args.elements // 5, 10000
    for name, pass_through, count in (('list', pass_through_list, b'LLEN'),
                                      ('stream', pass_through_stream, b'XLEN')):
        with common.cluster(args.port) as cluster:
            leader = cluster.leader()
            pass_through(leader, range(1, length + 1), length)
            table = Table('seconds', 'jobs done', 'data MiB', 'resident MiB', 'log MiB',
                          'snapshots MiB', 'deltas', 'bases', 'merges')
            start, n_jobs = time.monotonic(), 0
            for row in range(1, 11):
                while time.monotonic() < start + args.seconds * row / 10:
                    first = length + n_jobs + 1
                    pass_through(leader, range(first, first + step), length)
                    n_jobs += step
                is_delta = [e['from'] > 0 for e in events(leader, 'snapshot_taken')]
                table.row(f'{time.monotonic() - start:.0f}', f'{n_jobs:,}',
                          *(mib(number(leader, f))
                            for f in ('used_memory_dataset', 'used_memory_rss')),
                          *(mib(disk_bytes(leader.dir / f)) for f in ('log', 'snapshots')),
                          is_delta.count(True), is_delta.count(False),
                          len(events(leader, 'snapshots_merged')))
            print(f'\nthe {name} began with {length:,} jobs and ends with '
                  f'{leader.call((count, b"q"))[0]:,}\n')


def main() -> None:
    parts = {part.__name__: part for part in (memory, delta, queue, large)}
    parser = common.parts_parser(
        __doc__, 'all but large', ('elements', 1000000, 'size of the collections'),
        ('seconds', 40, 'duration of each queue'), ('port', 17961, 'first of seven ports'))
    args = common.parse_parts(parser, parts)
    if args.elements < 10000:
        parser.error('--elements must be at least 10000')
    random.seed(1)
    for name in args.parts or (name for name in parts if name != 'large'):
        print(f'\n## {name}\n', flush=True)
        parts[name](args)


if __name__ == '__main__':
    main()
