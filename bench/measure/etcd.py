"""Build etcd from its Go module, and run three of its nodes with default settings."""
import base64
import contextlib
import http.client
import json
import shutil
import subprocess
import sys
import tempfile
from typing import Any, Iterator

import common
from common import NODES

PEERS = common.ROOT / 'build/peers'
PUTS_MAX = 128  # in a transaction, by default


def build_program(name: str, package: str) -> None:
    if shutil.which('go') is None:
        sys.exit('go is missing: etcd is built with Go 1.26 or newer')
    if subprocess.call(['go', 'build', '-buildvcs=false', '-o', PEERS / name, package],
                       cwd=common.ROOT / 'bench/drivers/peers') != 0:
        sys.exit(f'cannot build {name}')


def build(load: str) -> None:
    """Build the server, and a load of bench/drivers/peers."""
    build_program('etcd', 'go.etcd.io/etcd/server/v3')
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


def leads(address: str) -> bool:
    status = ask(address)
    return 'leader' in status and status['leader'] == status['header']['member_id']


@contextlib.contextmanager
def cluster(port: int, namespaces: bool = False) -> Iterator[list[str]]:
    """Use six ports, and yield the client addresses. The first node leads."""
    clients = [common.address_in(n * namespaces, port - 1 + n) for n in NODES]
    peers = {n: f'http://{common.address_in(n * namespaces, port + 2 + n)}' for n in NODES}
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix='concordkv-bench-'))
        for n, client in zip(NODES, clients):
            stack.enter_context(common.running(
                *common.inside(n * namespaces), PEERS / 'etcd', '--name', n, '--log-level', 'fatal',
                '--data-dir', f'{folder}/n{n}', '--listen-client-urls', f'http://{client}',
                '--advertise-client-urls', f'http://{client}', '--listen-peer-urls', peers[n],
                '--initial-advertise-peer-urls', peers[n],
                '--initial-cluster', ','.join(f'{m}={peers[m]}' for m in NODES)))
        leader = common.testbed.until(lambda: list(filter(leads, clients)), 'etcd has a leader')[0]
        ask(leader, 'maintenance/transfer-leadership',
            targetID=ask(clients[0])['header']['member_id'])
        common.wait(lambda: leads(clients[0]), 'transfer of the leadership of etcd')
        yield clients
        if not leads(clients[0]):
            sys.exit('the leader of etcd has changed, so the results are invalid; run it again')
