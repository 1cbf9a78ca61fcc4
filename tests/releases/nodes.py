"""Runs nodes of any release and talks to them."""
import contextlib
import hashlib
import json
import os
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / 'lib'))
import testbed  # noqa: E402
from testbed import WAIT_S, Node, Redis, Refusal, encode, until  # noqa: E402, F401

HERE = Path(__file__).resolve().parent
RELEASES = sorted(path.parent for path in HERE.glob('*/data.tar.xz'))
CLIENT_PORT, PEER_PORT, HTTP_PORT = 16379, 17379, 18379
REDIS_PORT = 16378
INTERRUPTED = 99  # the exit code of odd_disk.c
N_CHANGES_MAX = 100
for name in list(os.environ):
    if name.startswith('CONCORDKV_') and name != 'CONCORDKV_ELECTION_TIMEOUT_MIN_MS':
        del os.environ[name]
ENV = dict(os.environ)
# For programs of another processor; see scripts/arm64-check.
CC, EMULATOR = os.environ.get('CC', 'cc').split(), os.environ.get('EMULATOR', '').split()


def run(*words, env=None, check=True):
    return testbed.Ctl(*words).run('', env=env or {}, stdin=subprocess.DEVNULL,
                                   code=0 if check else None)


def running(*words, env=None):
    return testbed.running(*words, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                           env=ENV | (env or {}))


def inspect(ctl, *words):
    return json.loads(run(ctl, '--output', 'json', 'inspect', *words).stdout)


def state_hash(ctl, directory):
    """Of a stopped node after its log. It covers tokens too, and no clock is read."""
    return json.loads(run(ctl, '--output', 'json', 'verify', directory).stdout)[
        'states'][-1]['state_hash']


def clock_at(time_s, directory):
    """The variables for a node whose clock begins at this time."""
    library = directory / 'clock.so'
    run(*CC, '-shared', '-fPIC', '-o', library, HERE / 'clock.c')
    return {'LD_PRELOAD': str(library), 'CLOCK_SHIFT_S': str(time_s - int(time.time())),
            'ASAN_OPTIONS': os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'}


def interruptions(directory):
    """Yield the variables for a program that exits before its first change of a folder,
    then before its second, and so on. Its exit code is then INTERRUPTED."""
    library = directory / 'odd_disk.so'
    run(*CC, '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', library, HERE.parent / 'lib/odd_disk.c')
    for n in range(1, N_CHANGES_MAX):
        yield {'LD_PRELOAD': str(library), 'ODD_DISK': str(directory), 'ODD_DISK_EXIT_AT': str(n)}
    raise AssertionError('no interruption has left the wanted files')


class Client(testbed.Connection):
    """Its bulk strings are bytes, and its simple strings are text."""
    string, PARSERS = bytes, {**testbed.Connection.PARSERS, '+': bytes.decode}
    __call__ = testbed.Connection.call

    def __init__(self, host, port=CLIENT_PORT):
        super().__init__(port, host)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def another(self):
        return Client(*self.socket.getpeername())

    def info(self):
        return testbed.info_fields(self('INFO', 'everything').decode())

    def contents(self):
        """Size, hash and expiry of each key, and the users, as frozen for 0.1 and 0.2."""
        found = {}
        for db in [int(name[2:]) for name in self.info() if name[:2] == 'db']:
            self('SELECT', db)
            for key in self('KEYS', '*'):
                value = self('GET', key)
                found[f'{db} {key!r}'] = (f'{len(value)} {hashlib.sha256(value).hexdigest()} '
                                          f'{self("PEXPIRETIME", key)}')
        self('SELECT', 0)
        if self('COMMAND', 'INFO', 'ACL') != [None]:
            found.update({f'user {name!r}': '' for name in self('ACL', 'USERS')
                          if name != b'default'})
        return found


class Member(Node):
    """A node whose own options override those of a start, such as the defaults of a release."""
    DEFAULTS = ('--users-need-password', 'no')

    def command(self, *options):
        program, *own = super().command()
        return [program, *options, *own]


class Cluster(testbed.Cluster):
    """Node N has the directory N and the host 127.83.<net>.N. `nodes` has only started nodes.

    Frozen directories record their addresses, so these are fixed, and one
    process at a time uses a net."""

    def __init__(self, programs, directory, net, n_nodes=3, segment='1m'):
        super().__init__(programs / 'concordctl', None, 0, root=directory)
        self.programs, self.net, self.segment = programs, net, segment
        self.numbers = range(1, n_nodes + 1)
        lock = self.enter_context(socket.socket(socket.AF_UNIX))
        until(lambda: lock.bind(f'\0concordkv-releases-{net}') is None)
        directory.mkdir(exist_ok=True)

    def host(self, n):
        return f'127.83.{self.net}.{n}'

    @property
    def running(self):
        return {node.number: node for node in self.nodes}

    def add_node(self, n, *options, kind=Node):
        addresses = f'{self.host(n)}:{CLIENT_PORT}', f'{self.host(n)}:{PEER_PORT}', ''
        return self.add(kind(self.programs / 'concordkv', self.dir, n, *options, label=str(n),
                             addresses=addresses))

    def start(self, n, *flags, env=None, enter=()):
        members = ','.join(f'{m}={self.host(m)}:{PEER_PORT}' for m in self.numbers)
        node = self.add_node(n, '--initial-cluster', members, '--segment-bytes', self.segment,
                             '--trailing-entries', 1, '--request-timeout-ms', 60000, kind=Member)
        node.enter = enter
        node.start(*flags, env=ENV | (env or {}))

    def stop(self, n, kill=False):
        with self.running[n] as node:
            self.nodes.remove(node)
            if not kill:
                node.stop()

    def log(self, n):
        return (self.dir / f'{n}.log').read_text()

    def client(self, n):
        def connect():
            assert self.running[n].is_running(), f'node {n} has exited'
            return Client(self.host(n))
        return until(connect)

    def ctl_running(self, *words, env=None):
        return running(self.programs / 'concordctl', *words, '--endpoints', self.endpoints(),
                       env=env)

    @contextlib.contextmanager
    def redis(self, *options):
        """Yield the URL and a client of a Redis whose file is in the directory of the cluster."""
        host = self.host(9)
        with tempfile.TemporaryDirectory() as root, \
                Redis(root, '--dir', self.dir, '--protected-mode', 'no',
                      '--repl-diskless-sync-delay', 0, '--repl-ping-replica-period', 3600,
                      *options, addresses=(f'{host}:{REDIS_PORT}', '', '')).start(), \
                until(lambda: Client(host, REDIS_PORT)) as client:
            until(lambda: client('PING'))
            yield f'redis://{host}:{REDIS_PORT}', client

    def wait_healthy(self):
        for n in self.running:
            with self.client(n):
                pass
        self.ctl('wait-healthy', '--same-hash', '--nodes', len(self.nodes))
