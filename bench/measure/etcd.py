"""Build etcd from its Go module, and run three of its nodes with default settings."""
import base64
import contextlib
import http.client
import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any, Iterator, Optional, Sequence

import common
from common import NODES

PEERS = common.ROOT / 'build/peers'
PUTS_MAX = 128  # in a transaction, by default


def build_program(name: str, package: str) -> None:
    if shutil.which('go') is None:
        sys.exit('go is missing: run scripts/install-deps bench')
    if subprocess.call(['go', 'build', '-buildvcs=false', '-o', PEERS / name, package],
                       cwd=common.ROOT / 'bench/drivers/peers') != 0:
        sys.exit(f'cannot build {name}')


def build(*loads: str) -> None:
    """Build the server, and loads of bench/drivers/peers."""
    build_program('etcd', 'go.etcd.io/etcd/server/v3')
    for load in loads:
        build_program(load, f'./{load}')


def ask(address: str, path: str = 'maintenance/status', **fields: object) -> Any:
    with contextlib.closing(http.client.HTTPConnection(address, timeout=30)) as connection:
        connection.request('POST', f'/v3/{path}', json.dumps(fields))
        return json.load(connection.getresponse())


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def put_all(address: str, values: dict[str, str]) -> None:
    puts = [{'requestPut': {'key': encode(k), 'value': encode(v)}} for k, v in values.items()]
    for i in range(0, len(puts), PUTS_MAX):
        if not (reply := ask(address, 'kv/txn', success=puts[i:i + PUTS_MAX])).get('succeeded'):
            sys.exit(f'cannot write to etcd: {reply}')


def get_prefix(address: str, letter: str) -> dict[str, str]:
    """The keys that begin with this letter, and their values."""
    reply = ask(address, 'kv/range', key=encode(letter), range_end=encode(chr(ord(letter) + 1)))
    return {base64.b64decode(item['key']).decode(): base64.b64decode(item['value']).decode()
            for item in reply.get('kvs') or sys.exit(f'cannot read from etcd: {reply}')}


def get_local(address: str, keys: Sequence[str]) -> list[Optional[str]]:
    """Read from this node's own copy. If it refuses, the list is too short."""
    gets = [{'requestRange': {'key': encode(key), 'serializable': True}} for key in keys]
    found = [reply['response_range'].get('kvs') for i in range(0, len(gets), PUTS_MAX)
             for reply in ask(address, 'kv/txn', success=gets[i:i + PUTS_MAX]).get('responses', ())]
    return [items and base64.b64decode(items[0]['value']).decode() for items in found]


def leads(address: str) -> bool:
    status = ask(address)
    return 'leader' in status and status['leader'] == status['header']['member_id']


class Member(common.Node):
    """A running process of etcd."""

    def command(self) -> common.Words:
        client, peer = f'http://{self.address}', f'http://{self.peer}'
        return (self.program, '--name', str(self.number), '--log-level', 'fatal',
                '--data-dir', self.dir, '--listen-client-urls', client,
                '--advertise-client-urls', client, '--listen-peer-urls', peer,
                '--initial-advertise-peer-urls', peer, *self.options)


def start(stack: contextlib.ExitStack, port: int, namespaces: bool,
          program: Path = PEERS / 'etcd', *options: object) -> list[Member]:
    """Start three nodes on six ports. The stack ends them."""
    peers = {n: common.address_in(n * namespaces, port + 2 + n) for n in NODES}
    folder = stack.enter_context(tempfile.TemporaryDirectory(prefix='concordkv-bench-'))
    return [stack.enter_context(Member(
        common.address_in(n * namespaces, port - 1 + n), program, folder, n,
        '--initial-cluster', ','.join(f'{m}=http://{peers[m]}' for m in NODES), *options,
        peer=peers[n], enter=common.inside(n * namespaces))) for n in NODES]


@contextlib.contextmanager
def members(port: int, namespaces: bool = False) -> Iterator[list[Member]]:
    """Use six ports, and yield the nodes. The first one leads."""
    with contextlib.ExitStack() as stack:
        nodes = start(stack, port, namespaces)
        clients = [node.address for node in nodes]
        leader = common.testbed.until(lambda: list(filter(leads, clients)), 'etcd has a leader')[0]
        ask(leader, 'maintenance/transfer-leadership',
            targetID=ask(clients[0])['header']['member_id'])
        common.wait(lambda: leads(clients[0]), 'transfer of the leadership of etcd')
        yield nodes
        if not leads(clients[0]):
            sys.exit('the leader of etcd has changed, so the results are invalid; run it again')


@contextlib.contextmanager
def cluster(port: int, namespaces: bool = False) -> Iterator[list[str]]:
    """As `members`, but yield the client addresses."""
    with members(port, namespaces) as nodes:
        yield [node.address for node in nodes]
