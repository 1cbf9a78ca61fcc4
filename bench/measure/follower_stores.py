"""The stores of storage_follower.py. Each has three copies, one in each network namespace."""
import abc
import contextlib
import subprocess
import sys
import time
from typing import Iterator, Optional, Sequence

import common
import etcd
import storage_deltas
from common import Cluster, Node, number
from storage_common import LOAD_LIMIT_S

Values = list[Optional[str]]


def require(condition: object, problem: str) -> None:
    if not condition:
        sys.exit(f'{problem}, so the results are invalid')


class Store(abc.ABC):
    """A leader, and the follower that leaves. By default, they speak the Redis protocol."""
    RECORDS, PACED = common.LOADS / 'records', common.LOADS / 'messaging'

    def __init__(self, leader: Node, follower: Node) -> None:
        self.leader, self.follower = leader, follower

    def write(self, count: int, stride: int, pipeline: int) -> None:
        """Write new job records."""
        subprocess.run([self.RECORDS, f'-to={self.leader.address}', f'-count={count}',
                        f'-stride={stride}', f'-pipeline={pipeline}', 'fill'],
                       stdout=subprocess.DEVNULL, timeout=LOAD_LIMIT_S, check=True)

    def read(self, node: Node, keys: Sequence[str]) -> Values:
        """Read from the node's own copy. The list is empty if it refuses."""
        with node.connect() as connection:
            connection.send(('MGET', *keys))
            return reply if isinstance(reply := connection.receive(), list) else []

    @abc.abstractmethod
    def prepare(self) -> None:
        """Called before the follower stops."""

    @abc.abstractmethod
    @contextlib.contextmanager
    def without_log(self) -> Iterator[None]:
        """The follower returns in this block. Check that the leader's log could not serve it."""


class ConcordKV(Store):
    # By default, the log would still have the 10,000 writes.
    OPTIONS = ('--trailing-entries', 1, '--protected-mode', 'no')

    def __init__(self, cluster: Cluster) -> None:
        leader = cluster.leader()
        super().__init__(leader, common.a_follower(cluster, leader))
        self.cluster = cluster

    def prepare(self) -> None:
        self.cluster.ctl('compact')
        self.leader = self.cluster.leader()
        self.follower = common.a_follower(self.cluster, self.leader)
        self.term = number(self.leader, 'raft_term')

    @contextlib.contextmanager
    def without_log(self) -> Iterator[None]:
        storage_deltas.take_snapshot(self.leader)
        had = set(storage_deltas.snapshots(self.follower))
        yield
        got = {file.name for file in set(storage_deltas.snapshots(self.follower)) - had}
        require(got & {file.name for file in storage_deltas.snapshots(self.leader)},
                "the follower has got none of the leader's snapshot files")
        require(number(self.leader, 'raft_term') == self.term, 'the leader has changed')


class Redis(Store):
    # By default, the primary waits 5 s for further replicas.
    OPTIONS = ('--repl-diskless-sync-delay', 0, '--protected-mode', 'no')
    REPLICA_OPTIONS: common.Words = ()
    COMPRESSES = 'yes'

    def prepare(self) -> None:
        self.leader.call(('CONFIG', 'SET', 'rdbcompression', self.COMPRESSES))
        self.offset = number(self.leader, 'master_repl_offset')

    @contextlib.contextmanager
    def without_log(self) -> Iterator[None]:
        require(number(self.leader, 'repl_backlog_first_byte_offset') > self.offset + 1,
                'with so few --keys, the backlog of Redis still has the changes')
        n_copies = number(self.leader, 'sync_full')
        yield
        require(number(self.leader, 'sync_full') == n_copies + 1,
                'Redis has not sent exactly one copy')


class TunedRedis(Redis):
    REPLICA_OPTIONS = ('--appendonly', 'no', '--repl-diskless-load', 'on-empty-db')
    COMPRESSES = 'no'


class Etcd(Store):
    RECORDS, PACED = etcd.PEERS / 'records', etcd.PEERS / 'paced'
    HOLD_S = 30  # after it has sent a snapshot, the leader keeps its log for this time
    held_until = 0.0

    def read(self, node: Node, keys: Sequence[str]) -> Values:
        return etcd.get_local(node.address, keys)

    def prepare(self) -> None:
        time.sleep(max(0, self.held_until - time.monotonic()))

    @contextlib.contextmanager
    def without_log(self) -> Iterator[None]:
        # A snapshot replaces the file of the database; entries change it in place.
        database = self.follower.dir / 'member/snap/db'
        inode = database.stat().st_ino
        yield
        self.held_until = time.monotonic() + self.HOLD_S
        require(database.stat().st_ino != inode,
                'with so few --keys, the log of etcd still had the changes')
