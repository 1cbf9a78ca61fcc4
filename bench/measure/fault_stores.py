"""The stores of peer_faults.py, and their timeouts. Each has a node in each network namespace.

etcd      Its page "Tuning" gives the defaults: a heartbeat of 100 ms and an election timeout of
          1 s. It asks for about one round trip and at least ten. Its example has a round trip of
          10 ms, and the shortest heartbeat that the option takes is 1 ms.
Sentinel  The default of down-after-milliseconds is 30 s. Its manual names no minimum, but a
          Sentinel checks its timers only about every 100 ms."""
import abc
import argparse
import contextlib
import http.client
import json
import re
import subprocess
import tempfile
from typing import Iterator, NamedTuple, Optional, Sequence

import common
import etcd
import storage_common
from common import NODES, Node, Server, address_in, inside, number, testbed
from fault_clients import Write, poll
from follower_stores import require

OPEN, VALUE = ('--protected-mode', 'no'), 100 * 'x'


class Setup(NamedTuple):
    title: str
    timeout_ms: int = 0  # of the store; 0: its default
    client_s: float = 0.1  # the timeout of a client, which must not hide a fast failover


class Store(abc.ABC):
    """By default, the nodes speak the Redis protocol."""
    NAME: str
    SETUPS: Sequence[Setup]  # from the default timeout to the shortest
    RECORDS = common.LOADS / 'records'
    nodes: Sequence[Node]
    version = ''

    def __init__(self, args: argparse.Namespace, stack: contextlib.ExitStack) -> None:
        self.setup = self.SETUPS[0]
        self.start(args, stack)

    @abc.abstractmethod
    def start(self, args: argparse.Namespace, stack: contextlib.ExitStack) -> None:
        """Start empty nodes, which the stack ends."""

    @abc.abstractmethod
    def is_complete(self, leader: Node) -> bool:
        """Whether all nodes are up to date, and ready for a failover."""

    def configure(self, setup: Setup) -> None:
        self.setup = setup

    def leads(self, node: Node) -> bool:
        with node.connect() as connection:
            return bool(connection.call('ROLE')[0] == 'master')

    def leader(self, without: Optional[Node] = None) -> Node:
        return poll(lambda: next((n for n in self.nodes if n is not without and self.leads(n)),
                                 None), 'leader')

    def await_complete(self) -> None:
        poll(lambda: self.is_complete(self.leader()), 'complete cluster')

    def fill(self, n_keys: int) -> None:
        subprocess.run([self.RECORDS, f'-to={self.leader().address}', f'-count={n_keys}',
                        f'-pipeline={etcd.PUTS_MAX}', 'fill'], stdout=subprocess.DEVNULL,
                       timeout=storage_common.LOAD_LIMIT_S, check=True)

    def rejoin(self, node: Node) -> None:
        if not node.is_running():
            node.start()

    def entrance(self, turn: int) -> Server:
        return self.nodes[turn % len(self.nodes)]

    @contextlib.contextmanager
    def connect(self, turn: int) -> Iterator[Write]:
        server = self.entrance(turn)
        with testbed.Connection(server.port, server.host, self.setup.client_s) as connection:
            yield lambda key: connection.call('SET', key, VALUE)

    def count_missing(self, keys: Sequence[str]) -> int:
        return len(keys) - int(self.leader().call(('EXISTS', *keys))[0])


def version_of(node: Node) -> str:
    return str(re.findall(r'\d+\.\d+', common.run(node.program, '--version'))[0])


class ConcordKV(Store):
    NAME, SETUPS = 'ConcordKV', (Setup('through a gateway', client_s=35), Setup('direct'))

    def start(self, args: argparse.Namespace, stack: contextlib.ExitStack) -> None:
        cluster = stack.enter_context(
            storage_common.cluster(args.port, common.BIN, *OPEN, namespaces=True))
        self.nodes = cluster.nodes
        self.gateway: Server = stack.enter_context(common.Gateway(cluster, args.port + 10))

    def entrance(self, turn: int) -> Server:
        return self.gateway if self.setup == self.SETUPS[0] else super().entrance(turn)

    def is_complete(self, leader: Node) -> bool:
        index = number(leader, 'raft_commit_index')
        return all(int(info['raft_applied_index']) >= index and
                   int(info['raft_voters_healthy']) == len(self.nodes)
                   for info in map(Node.info, self.nodes))


class Etcd(Store):
    NAME, RECORDS = 'etcd', etcd.PEERS / 'records'
    SETUPS = (Setup('1 s (default)'), Setup('100 ms', 100), Setup('10 ms', 10, client_s=0.03))

    def start(self, args: argparse.Namespace, stack: contextlib.ExitStack) -> None:
        # The fill has few entries. Without these snapshots, each restart would replay all of it.
        self.nodes = etcd.start(stack, args.port, True, args.etcd, '--snapshot-count=200')
        self.version = version_of(self.nodes[0])

    def configure(self, setup: Setup) -> None:
        super().configure(setup)
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            del node.options[2:]  # all but --initial-cluster
            if ms := setup.timeout_ms:
                node.options += f'--election-timeout={ms}', f'--heartbeat-interval={ms // 10}'
            node.start()

    def leads(self, node: Node) -> bool:
        return etcd.leads(node.address)

    def is_complete(self, leader: Node) -> bool:
        """A linearizable read succeeds only at a node that is up to date."""
        return all('header' in etcd.ask(node.address, 'kv/range', key=etcd.encode('none'))
                   for node in self.nodes)

    @contextlib.contextmanager
    def connect(self, turn: int) -> Iterator[Write]:
        def write(key: str) -> None:
            connection.request('POST', '/v3/kv/put',
                               json.dumps({'key': etcd.encode(key), 'value': etcd.encode(VALUE)}))
            if 'header' not in (reply := json.load(connection.getresponse())):
                raise testbed.Refusal(reply)
        with contextlib.closing(http.client.HTTPConnection(
                self.entrance(turn).address, timeout=self.setup.client_s)) as connection:
            yield write

    def count_missing(self, keys: Sequence[str]) -> int:
        self.await_complete()
        values = etcd.get_local(self.nodes[0].address, keys)
        require(len(values) == len(keys), 'etcd has refused a read')
        return values.count(None)


class Sentinel(common.Redis):
    """A running Sentinel, whose options are the lines of its configuration."""

    def command(self) -> common.Words:
        file = self.dir / 'sentinel.conf'
        file.write_text('\n'.join((f'bind {self.host}', f'port {self.port}', *self.options, '')))
        return self.program, file, '--sentinel'

    def is_ready(self, primary: Node) -> bool:
        """Whether it names this primary, and reaches both replicas and both other Sentinels."""
        seen = [dict(zip(words[::2], words[1::2])) for kind in self.call(
            ('SENTINEL', 'MASTERS'), ('SENTINEL', 'REPLICAS', 'main'),
            ('SENTINEL', 'SENTINELS', 'main')) for words in kind]
        return (seen[0]['ip'] == primary.host and
                [s['flags'] for s in seen] == ['master', *2 * ['slave'], *2 * ['sentinel']] and
                all(s['master-link-status'] == 'ok' for s in seen[1:3]))


class Redis(Store):
    NAME = 'Redis'
    SETUPS = (Setup('Sentinel, 30 s (default)'), Setup('Sentinel, 100 ms', 100))
    # These options shorten the return of a node.
    OPTIONS = (*OPEN, '--appendonly', 'no', '--repl-diskless-sync-delay', 0,
               '--rdbcompression', 'no', '--repl-diskless-load', 'swapdb')

    def start(self, args: argparse.Namespace, stack: contextlib.ExitStack) -> None:
        enter, first = stack.enter_context, Server(address_in(1, args.port))
        self.nodes = [enter(common.redis(args.port, *self.OPTIONS, zone=n)) for n in NODES]
        self.version = version_of(self.nodes[0])
        for node in self.nodes[1:]:
            self.rejoin(node)
        poll(lambda: number(first, 'connected_slaves') == 2, 'replicas')
        folder = enter(tempfile.TemporaryDirectory(prefix='concordkv-bench-'))
        self.sentinels = [enter(Sentinel(
            address_in(n, args.port + 1), folder, 'protected-mode no',
            f'sentinel monitor main {first.host} {first.port} 2',
            'sentinel failover-timeout main 2000',  # by default, a split vote costs 6 minutes
            label=f'sentinel{n}', enter=inside(n))) for n in NODES]

    def configure(self, setup: Setup) -> None:
        super().configure(setup)
        for sentinel in self.sentinels if setup.timeout_ms else ():
            sentinel.call(('SENTINEL', 'SET', 'main', 'down-after-milliseconds', setup.timeout_ms))

    def rejoin(self, node: Node) -> None:
        """Sentinel would demote the former primary too, but only after some seconds."""
        primary = self.leader(without=node)
        if node.is_running():
            node.call(('REPLICAOF', primary.host, primary.port))
        else:
            node.options = [*self.OPTIONS, '--replicaof', primary.host, primary.port]
            node.start()

    def entrance(self, turn: int) -> Server:
        sentinel = self.sentinels[turn % len(self.sentinels)]
        with testbed.Connection(sentinel.port, sentinel.host, self.setup.client_s) as connection:
            return Server(':'.join(connection.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'main')))

    def is_complete(self, leader: Node) -> bool:
        offset = number(leader, 'master_repl_offset')
        return all(sentinel.is_ready(leader) for sentinel in self.sentinels) and all(
            info.get('master_host') == leader.host and info['master_link_status'] == 'up' and
            int(info['slave_repl_offset']) >= offset
            for info in (node.info() for node in self.nodes if node is not leader))
