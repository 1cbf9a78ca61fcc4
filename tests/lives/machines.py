"""Machines: the addresses, the data directory and the process of one node each."""
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import time
import urllib.error
import urllib.request

WAIT_S = 40  # the limit of every wait
LONG_WAIT_MS = WAIT_S * 2000  # a --bootstrap-wait-ms that never ends, however busy the machine is


class Failure(Exception):
    """The product broke a guarantee, or a documented procedure did not work."""


class Refusal(Exception):
    """An error reply."""


def expect(condition, problem):
    if not condition:
        raise Failure(problem)


class Programs:
    """The two programs of one version."""

    def __init__(self, ctl, server):
        self.ctl, self.server = os.path.abspath(ctl), os.path.abspath(server)
        text = subprocess.run([self.server, '--help'], capture_output=True, text=True,
                              timeout=WAIT_S, check=True).stdout
        self.is_old = '--join' not in text  # release 0.2, which has other procedures


class Connection(contextlib.AbstractContextManager):
    """A Redis connection. Errors: OSError, also if the node closes it."""

    def __init__(self, port):
        self.socket = socket.create_connection(('127.0.0.1', port), WAIT_S)
        self.input = self.socket.makefile('rb')

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def send(self, *commands):
        parts = []
        for command in commands:
            parts.append(f'*{len(command)}\r\n')
            parts += (f'${len(word)}\r\n{word}\r\n' for word in map(str, command))
        self.socket.sendall(''.join(parts).encode())

    def receive(self):
        """Return the next reply. An error reply is returned as a Refusal."""
        line = self.input.readline().decode()
        if not line.endswith('\r\n'):
            raise ConnectionResetError('closed by the node')
        kind, text = line[0], line[1:-2]
        if kind in '+-':
            return text if kind == '+' else Refusal(text)
        if kind == ':':
            return int(text)
        if int(text) < 0:
            return None
        if kind == '*':
            return [self.receive() for _ in range(int(text))]
        data = self.input.read(int(text) + 2)
        if len(data) < int(text) + 2:
            raise ConnectionResetError('closed by the node')
        return data[:-2].decode()

    def call(self, *words):
        """Return the reply to one command. Errors: Refusal."""
        self.send(words)
        reply = self.receive()
        if isinstance(reply, Refusal):
            raise reply
        return reply


def reserve_port():
    """Return a bound socket that does not listen. A node can listen on its port, but the
    kernel gives the port to no other program, also while that node is stopped."""
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(('127.0.0.1', 0))
    return holder


class Machine:
    def __init__(self, root, label, number):
        self.label, self.number = label, number  # the number is its --id
        self.dir, self.log = root / label, root / f'{label}.log'
        self.holders = [reserve_port() for _ in range(3)]
        self.port, self.peer_port, self.http_port = (h.getsockname()[1] for h in self.holders)
        self.address, self.peer = f'127.0.0.1:{self.port}', f'127.0.0.1:{self.peer_port}'
        self.options = {}  # its usual options, without the dashes
        self.wrapper = []  # a command that executes the node
        self.history = None  # the history that its clients expect
        self.process = None

    def __str__(self):
        return f'{self.label} (--id {self.number})'

    def command(self, programs):
        options = {'id': self.number, 'data-dir': self.dir, 'listen-client': self.address,
                   'listen-peer': self.peer, 'listen-http': f'127.0.0.1:{self.http_port}',
                   'segment-bytes': '1m', 'snapshot-log-bytes': '1m', **self.options}
        words = [*self.wrapper, programs.server]
        for name, value in options.items():
            words += [f'--{name}', str(value)]
        return words

    def start(self, programs):
        with open(self.log, 'a') as log:
            self.process = subprocess.Popen(self.command(programs), stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log)

    def stop(self, how=signal.SIGKILL):
        process = self.process
        if process is None:
            return
        process.send_signal(how)
        try:
            code = process.wait(WAIT_S)
        except subprocess.TimeoutExpired:
            raise Failure(f'{self} does not exit after {how.name}') from None
        self.process = None
        expect(code in (0, -how), f'{self} exited with {code}: {self.last_line()}')

    def close(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()
        for holder in self.holders:
            holder.close()

    def last_line(self):
        return self.log.read_text(errors='replace').rstrip().rpartition('\n')[2]

    def call(self, *words):
        with Connection(self.port) as connection:
            return connection.call(*words)

    def info(self):
        """Return the fields of INFO; none if the node does not answer."""
        try:
            lines = self.call('INFO').splitlines()
        except OSError:
            return {}
        return dict(line.split(':', 1) for line in lines if ':' in line)

    def role(self):
        return self.info().get('raft_role')

    def is_ready(self):
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with direct.open(f'http://127.0.0.1:{self.http_port}/readyz', timeout=WAIT_S):
                return True
        except urllib.error.HTTPError:
            return False

    def wipe(self):
        shutil.rmtree(self.dir)

    def copy_disk_to(self, other):
        """Copy the directory as it is at one moment, as a snapshot of the disk does."""
        if self.process is not None:
            self.process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        shutil.copytree(self.dir, other.dir)
        if self.process is not None:
            self.process.send_signal(signal.SIGCONT)


def flip(path, offset):
    """Change one byte of a file."""
    with open(path, 'r+b') as file:
        file.seek(offset)
        byte = file.read(1)[0]
        file.seek(offset)
        file.write(bytes([byte ^ 0x55]))


def timestamp():
    """Return the time in the format of the server log."""
    now = time.time()
    return time.strftime('%Y-%m-%dT%H:%M:%S', time.gmtime(now)) + f'.{int(now % 1 * 1000):03}Z'
