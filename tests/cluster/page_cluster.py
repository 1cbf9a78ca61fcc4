"""Three nodes with a status page, a password and a cluster secret, for test_page.py and
browser.py."""
import contextlib
import json
import os
import signal
import socket
import subprocess
import tempfile
import time
import urllib.request
from pathlib import Path

from ports import free_range

WAIT_S = 60
PASSWORD = 'hidden-password'
NODES = 1, 2, 3


def wait(condition):
    """The first true result."""
    end = time.monotonic() + WAIT_S
    while time.monotonic() < end:
        with contextlib.suppress(OSError):
            if result := condition():
                return result
        time.sleep(0.05)
    raise TimeoutError


class Cluster(contextlib.ExitStack):
    def __init__(self, program, *options, port=None):
        super().__init__()
        self.program, self.options, self.nodes = program, options, {}
        self.port = port or free_range(10)
        self.dir = Path(self.enter_context(tempfile.TemporaryDirectory(prefix='hidden')))
        for name, text in ('password', PASSWORD), ('secret', 'hidden' + os.urandom(32).hex()):
            (self.dir / name).touch(0o600)
            (self.dir / name).write_text(text)

    def address(self, node, kind):
        return f'127.0.0.1:{self.port + node + 3 * ("http", "client", "peer").index(kind)}'

    def start(self, node, *options):
        members = ','.join(f'{n}={self.address(n, "peer")}' for n in NODES)
        self.nodes[node] = subprocess.Popen([
            self.program, '--id', str(node), '--data-dir', self.dir / str(node),
            *(f'--listen-{kind}={self.address(node, kind)}' for kind in ('http', 'client', 'peer')),
            '--initial-cluster', members, '--bootstrap-wait-ms', '0', '--segment-bytes', '1m',
            '--password-file', self.dir / 'password', '--cluster-secret-file', self.dir / 'secret',
            '--log-level', 'error', *self.options, *options], stderr=subprocess.DEVNULL)
        self.callback(self.nodes[node].wait)
        self.callback(self.nodes[node].kill)

    def kill(self, node):
        self.nodes[node].kill()
        self.nodes[node].wait()

    def heal(self):
        """Start or resume all nodes. Returns the leader, then the others."""
        for node in NODES:
            if node not in self.nodes or self.nodes[node].poll() is not None:
                self.start(node)
            self.nodes[node].send_signal(signal.SIGCONT)
        wait(lambda: all([m['state'] for m in self.status(n)['members']] == ['ready'] * 3
                         for n in NODES))
        leader = int(wait(lambda: self.status(1).get('leader')))
        return [leader, *(n for n in NODES if n != leader)]

    def get(self, node, path):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f'http://{self.address(node, "http")}{path}', timeout=WAIT_S) as reply:
            return reply.headers, reply.read().decode()

    def status(self, node):
        return json.loads(self.get(node, '/status.json')[1])

    def member(self, node, seen_by):
        return self.status(seen_by)['members'][node - 1]

    def call(self, node, *lines):
        """Send inline commands at once; return all replies."""
        host, port = self.address(node, 'client').split(':')
        with socket.create_connection((host, port), WAIT_S) as s:
            s.sendall('\r\n'.join([f'AUTH {PASSWORD}', *lines, 'QUIT', '']).encode())
            return b''.join(iter(lambda: s.recv(65536), b'')).decode()
