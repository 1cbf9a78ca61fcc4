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
from testbed import WAIT_S, Node, Redis, Refusal, encode, read_item, until  # noqa: E402

HERE = Path(__file__).resolve().parent
RELEASES = sorted(path.parent for path in HERE.glob('*/names.txt'))
CLIENT_PORT, PEER_PORT, HTTP_PORT = 16379, 17379, 18379
REDIS_PORT = 16378
ENV = {k: v for k, v in os.environ.items()
       if not k.startswith('CONCORDKV_') or k == 'CONCORDKV_ELECTION_TIMEOUT_MIN_MS'}
# For programs of another processor; see scripts/arm64-check.
CC, EMULATOR = os.environ.get('CC', 'cc').split(), os.environ.get('EMULATOR', '').split()


def run(*words, env=None, check=True):
    done = subprocess.run([str(word) for word in words], capture_output=True, text=True,
                          stdin=subprocess.DEVNULL, env={**ENV, **(env or {})},
                          timeout=2 * WAIT_S, check=False)
    assert not check or done.returncode == 0, f'{done.args}:\n{done.stdout}{done.stderr}'
    return done


@contextlib.contextmanager
def running(*words, env=None):
    """Yield a process, and kill it afterwards."""
    with subprocess.Popen([str(word) for word in words], stdin=subprocess.DEVNULL,
                          stdout=subprocess.DEVNULL, env={**ENV, **(env or {})}) as process:
        try:
            yield process
        finally:
            process.kill()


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


class Client(contextlib.AbstractContextManager):
    def __init__(self, host, port=CLIENT_PORT):
        self.link = socket.create_connection((host, port), WAIT_S)
        self.link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.replies = self.link.makefile('rb')

    def __exit__(self, *_):
        self.replies.close()
        self.link.close()

    def another(self):
        return Client(*self.link.getpeername())

    def send(self, *words):
        self.link.sendall(encode(*words))

    def __call__(self, *words):
        self.send(*words)
        reply = self.read()
        if isinstance(reply, Refusal):
            raise reply
        return reply

    def read(self):
        kind, value = read_item(self.replies)
        if isinstance(value, int):
            return [self.read() for _ in range(value)]
        if kind in '+-':
            return value.decode() if kind == '+' else Refusal(value.decode())
        return None if value is None else {':': int, ',': float}.get(kind, bytes)(value)

    def info(self):
        lines = self('INFO', 'everything').decode().splitlines()
        return dict(line.split(':', 1) for line in lines if ':' in line)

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
    DEFAULTS = ()

    def command(self, *options):
        program, *own = super().command()
        return [program, *options, *own]


class Cluster(contextlib.AbstractContextManager):
    """Node N has the directory N and the host 127.83.<net>.N.

    Frozen directories record their addresses, so these are fixed, and one
    process at a time uses a net."""

    def __init__(self, programs, directory, net, n_nodes=3, segment='1m'):
        self.programs, self.dir, self.net, self.segment = programs, directory, net, segment
        self.numbers = range(1, n_nodes + 1)
        self.running = {}
        self.lock = socket.socket(socket.AF_UNIX)
        until(lambda: self.lock.bind(f'\0concordkv-releases-{net}') is None)
        directory.mkdir(exist_ok=True)

    def __exit__(self, kind, *_):
        for node in self.running.values():
            node.close()
        self.lock.close()
        for log in sorted(self.dir.glob('*.log')) if kind else []:
            print(log, log.read_text()[-3000:], sep='\n')

    def host(self, n):
        return f'127.83.{self.net}.{n}'

    def members(self):
        return ','.join(f'{n}={self.host(n)}:{PEER_PORT}' for n in self.numbers)

    def start(self, n, *flags, env=None, enter=()):
        host = self.host(n)
        self.running[n] = Member(
            self.programs / 'concordkv', self.dir, n, '--initial-cluster', self.members(),
            '--segment-bytes', self.segment, '--trailing-entries', 1, '--request-timeout-ms', 60000,
            label=str(n), addresses=(f'{host}:{CLIENT_PORT}', f'{host}:{PEER_PORT}', ''))
        self.running[n].enter = enter
        self.running[n].start(*flags, env={**ENV, **(env or {})})

    def stop(self, n, kill=False):
        with self.running.pop(n) as node:
            if not kill:
                node.stop()

    def log(self, n):
        return (self.dir / f'{n}.log').read_text()

    def client(self, n):
        def connect():
            assert self.running[n].is_running(), f'node {n} has exited'
            return Client(self.host(n))
        return until(connect)

    def endpoints(self):
        return ','.join(f'{self.host(n)}:{CLIENT_PORT}' for n in sorted(self.running))

    def ctl_running(self, *words, env=None):
        return running(self.programs / 'concordctl', *words, '--endpoints', self.endpoints(),
                       env=env)

    def ctl(self, *words, check=True):
        return run(self.programs / 'concordctl', *words, check=check,
                   env={'CONCORDKV_ENDPOINTS': self.endpoints()})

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
        self.ctl('wait-healthy', '--same-hash', '--nodes', len(self.running), '--timeout', WAIT_S)
