"""The harness of Python tests and benchmarks: nodes, Redis, concordctl, a client, and waiting.

    CTL, PROGRAM = take_programs()

    with Cluster(CTL, PROGRAM, 3) as cluster:
        leader = cluster.start().leader()
        leader.call('SET', 'k', 'v')
        leader.kill()
        assert cluster.ctl('get k') == 'v\\n'

CMakeLists.txt puts this folder on the PYTHONPATH of each test that starts nodes."""
import contextlib
import http.client
import os
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from pathlib import Path

import node_logs

HOST = '127.0.0.1'
WAIT_S = 60  # the limit of a wait
PROGRAM_S = 4 * WAIT_S  # the limit of a program, which may have several waits
RANGE_MAX = 20
ZONE_S = 0.0005  # a delay in each direction at which nodes and gateways consider a node far away
UNUSED = iter(random.sample(range(20000, 32000, RANGE_MAX), 12000 // RANGE_MAX))


class Failure(AssertionError):
    """The product broke a guarantee, or a documented procedure did not work."""


class Refusal(Exception):
    """An error reply."""


def expect(condition, problem):
    if not condition:
        raise Failure(problem)


def until(condition, what='a condition holds', limit_s=WAIT_S):
    """Wait for a true result, and return it. Error replies and lost connections are false."""
    end, reason = time.monotonic() + limit_s, ''
    while time.monotonic() < end:
        try:
            if result := condition():
                return result
        except (Refusal, OSError) as error:
            reason = f': {error}'
        time.sleep(0.02)
    raise Failure(f'waited {limit_s} s until {what}{reason}')


@contextlib.contextmanager
def running(*words, **popen):
    """Yield the process of a command, and kill it afterwards."""
    with subprocess.Popen([*map(str, words)], **popen) as process:
        try:
            yield process
        finally:
            process.kill()


def take_programs(n=2):
    """Remove the first arguments, so that unittest sees only its own; return them as paths."""
    if os.environ.get('OMIT_QUICK_CASES'):
        omit_cases(os.environ.get('QUICK_CASES', '').split())
    return [os.path.abspath(sys.argv.pop(1)) for _ in range(n)]


def omit_cases(names):
    """Keep unittest.main() from finding these cases, each given as Class.function."""
    find = unittest.defaultTestLoader.getTestCaseNames
    unittest.defaultTestLoader.getTestCaseNames = lambda kind: [
        name for name in find(kind) if f'{kind.__name__}.{name}' not in names]


def free_range(n):
    """Return the first of n consecutive ports that are free now, below those that the kernel
    assigns. No port is returned twice."""
    assert n <= RANGE_MAX
    for first in UNUSED:
        with contextlib.suppress(OSError):
            for port in range(first, first + n):
                socket.create_server((HOST, port)).close()
            return first
    raise OSError(f'no {n} free ports')


def free_port():
    return free_range(1)


def reserve_port():
    """Return a bound socket that does not listen. A node can listen on its port, but the
    kernel gives the port to no other program, also while that node is stopped."""
    holder = socket.socket()
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind((HOST, 0))
    return holder


def encode(*words):
    """Return a command in RESP."""
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b'*%d\r\n' % len(words) + b''.join(b'$%d\r\n%b\r\n' % (len(w), w) for w in words)


def read_item(stream):
    """Read one item of RESP2 or RESP3, and return its type character and its value. The value is
    None for a null, the number of items that follow for an aggregate, and otherwise bytes."""
    line = stream.readline()
    if not line.endswith(b'\r\n'):
        raise ConnectionResetError('closed by the node')
    kind, text = chr(line[0]), line[1:-2]
    if kind == '_' or kind in '$*' and text == b'-1':
        return kind, None
    if kind in '*~>%':
        return kind, int(text) * (2 if kind == '%' else 1)
    if kind not in '$=':
        return kind, text
    data = stream.read(int(text))
    if stream.read(2) != b'\r\n':
        raise ConnectionResetError('closed by the node')
    return kind, data


def info_fields(text):
    return dict(line.split(':', 1) for line in text.splitlines() if ':' in line)


class Connection(contextlib.AbstractContextManager):
    """A Redis connection whose strings are text. Errors: OSError, also if the node closes it."""
    string = staticmethod(bytes.decode)  # a subclass can keep the bytes
    PARSERS = {':': int, ',': float}  # by type character; the other types are strings

    def __init__(self, port, host=HOST, limit_s=WAIT_S):
        self.socket = socket.create_connection((host, port), limit_s)
        self.input = self.socket.makefile('rb')

    def __exit__(self, *_):
        self.input.close()
        self.socket.close()

    def send(self, *commands):
        """Send lists of words, without waiting for replies."""
        self.socket.sendall(b''.join(encode(*command) for command in commands))

    def receive(self):
        """Return the next reply. An error reply is returned as a Refusal."""
        kind, value = read_item(self.input)
        if isinstance(value, int):
            return [self.receive() for _ in range(value)]
        if kind == '-':
            return Refusal(value.decode())
        return None if value is None else self.PARSERS.get(kind, self.string)(value)

    def call(self, *words):
        """Return the reply to one command. Errors: Refusal."""
        self.send(words)
        reply = self.receive()
        if isinstance(reply, Refusal):
            raise reply
        return reply


def inline(port, *lines):
    """Send inline commands at once; return all replies as the node has sent them."""
    with socket.create_connection((HOST, port), WAIT_S) as s:
        s.sendall(''.join(line + '\r\n' for line in lines).encode())
        s.shutdown(socket.SHUT_WR)
        return b''.join(iter(lambda: s.recv(1 << 20), b'')).decode()


class DelayedPort(contextlib.AbstractContextManager):
    """An address that passes connections on to a port. Bytes and the end of a connection arrive
    at least delay_s later, in both directions. While the port is closed, connections just end."""

    def __init__(self, port, delay_s=ZONE_S):
        self.delay_s, self.listener = delay_s, socket.create_server((HOST, 0))
        self.address = f'{HOST}:{self.listener.getsockname()[1]}'
        self.spawn(self.accept, port)

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)

    @staticmethod
    def spawn(function, *arguments):
        thread = threading.Thread(target=function, args=arguments, daemon=True)
        thread.start()
        return thread

    def accept(self, port):
        with contextlib.suppress(OSError), self.listener:
            while near := self.listener.accept()[0]:
                self.spawn(self.connect, near, port)

    def connect(self, near, port):
        with contextlib.suppress(OSError), near, socket.create_connection((HOST, port)) as far:
            for end in near, far:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            back = self.spawn(self.copy, far, near)
            self.copy(near, far)
            back.join()

    def copy(self, source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                time.sleep(self.delay_s)
                sink.sendall(data)
        time.sleep(self.delay_s)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


def last_values(words):
    """Keep only the last value of each option that tests give a default. concordctl and
    concordkv-bench refuse two different ones."""
    preset = ('--timeout --endpoints --output --db --dir --user --password-file --cacert --every '
              '--exec --copy-to --data-dir --cluster-name --initial-cluster --cluster --rate '
              '--keys --connections --warm-up --hold --gap --out').split()
    words, places, dropped = [*map(str, words)], {}, set()
    for i, word in enumerate(words[:words.index('--')] if '--' in words else words):
        name = {'-e': '--endpoints', '-o': '--output'}.get(word, word.split('=')[0])
        if name in preset:
            dropped.update(places.get(name, ()))
            places[name] = [i] if '=' in word else [i, i + 1]
    return [word for i, word in enumerate(words) if i not in dropped]


class Ctl:
    """Runs concordctl. The first word of a call is split at spaces; the others stay as they are.

    `at` gives the endpoints: nodes or addresses. `env` adds variables. Other keywords go to
    Popen: stderr=subprocess.STDOUT joins the two outputs, and text=False gives bytes. The
    words and keywords of the constructor apply to each call. A later option replaces an earlier
    one (see last_values), unless as_typed=True."""

    def __init__(self, program, *words, **how):
        self.program, self.words, self.how = program, words, how

    def start(self, line, *words, **how):
        """Return the process; it reads from a pipe."""
        how = {'stdin': subprocess.PIPE, 'stdout': subprocess.PIPE, 'stderr': subprocess.PIPE,
               'text': True, **self.how, **how}
        at = ','.join(getattr(node, 'address', node) for node in how.pop('at', ()))
        words = [*self.words, *(['--endpoints', at] if at else []), *line.split(), *words]
        words = words if how.pop('as_typed', False) else last_values(words)
        how['env'] = {**os.environ, **how.get('env', {})}
        if line.startswith('local up'):
            self.register_logs(words, how['env'], how.get('cwd'))
        return subprocess.Popen([*map(str, (self.program, *words))], **how)

    def register_logs(self, words, env, cwd):
        env = os.environ if env is None else env
        state = env.get('XDG_STATE_HOME') or Path(env.get('HOME', ''), '.local/state')
        folder = Path(cwd or '', words[words.index('--dir') + 1] if '--dir' in words[:-1]
                      else Path(state, 'concordkv/local'))
        node_logs.register(folder / 'local.log', lambda: ''.join(
            map(node_logs.read, sorted(folder.glob('node-*/log')))))

    def finish(self, process, code=0, data=None):
        """Send the input, and return a CompletedProcess. With code=None, any exit code is valid."""
        with process:
            try:
                out, err = process.communicate(data, PROGRAM_S)
            finally:
                process.kill()
        return self.result(process, out, err, code)

    @staticmethod
    def result(process, out, err, code):
        done = subprocess.CompletedProcess(process.args, process.returncode, out, err)
        if code not in (None, done.returncode):
            raise Failure(f'{" ".join(done.args)} exited with {done.returncode}, not {code}: '
                          f'{err or ""}{out[-2000:]}')
        return done

    def run(self, *words, code=0, data=None, **how):
        return self.finish(self.start(*words, **how), code, data)

    def __call__(self, *words, **how):
        """Return the output, or after a failure its message as text."""
        done = self.run(*words, **how)
        return os.fsdecode(done.stderr or done.stdout) if done.returncode else done.stdout

    @contextlib.contextmanager
    def local_cluster(self, program, *options, n=3, words=()):
        """Run a cluster of `concordctl local`, whose verbs get `words`; yield its first port."""
        port = free_range(2 * n)
        try:
            self('local up', *words, '--nodes', n, '--binary', program, '--port', port,
                 '--peer-port', port + n, '--timeout', 2 * WAIT_S, '--', *options)
            yield port
        finally:
            self.run('local down', *words, code=None)


class Node(contextlib.AbstractContextManager):
    """The ports, data directory, server log and process of one node. Of two equal options, the
    later one applies. `addresses` are those for clients, peers and HTTP; by default, free ones."""
    # Tests of rights create users on nodes without a password.
    DEFAULTS = ('--segment-bytes', '1m', '--users-need-password', 'no')
    enter = ()  # the prefix of its command, such as `ip netns exec NAME`

    def __init__(self, program, root, number=1, *options, label=None, addresses=()):
        self.program, self.number, self.options = program, number, [*options]
        self.label = label or f'n{number}'
        self.dir, self.log = Path(root, self.label), Path(root, f'{self.label}.log')
        self.holders = [] if addresses else [reserve_port() for _ in range(3)]
        addresses = addresses or [f'{HOST}:{h.getsockname()[1]}' for h in self.holders]
        self.address, self.peer, self.http = addresses
        self.port, self.peer_port, self.http_port = (a and int(a.split(':')[1]) for a in addresses)
        self.process = None

    def __str__(self):
        return f'{self.label} (--id {self.number})'

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.kill()
        node_logs.save(self.log)
        for holder in self.holders:
            holder.close()

    def command(self, *options):
        return [*map(str, (
            self.program, '--id', self.number, '--data-dir', self.dir, *self.DEFAULTS,
            '--listen-client', self.address, '--listen-peer', self.peer, *self.flags(), *options))]

    def flags(self):
        return self.options

    def start(self, *options, **popen):
        """Start the process with further options, without waiting for it. Returns the node."""
        node_logs.register(self.log)
        with open(self.log, 'a') as log:
            self.process = subprocess.Popen([*self.enter, *self.command(*options)], **{
                'stdin': subprocess.DEVNULL, 'stdout': log, 'stderr': log, **popen})
        return self

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def stop(self, how=signal.SIGTERM, codes=(0,), limit_s=WAIT_S):
        """Send the signal, and expect one of these exit codes."""
        self.process.send_signal(how)
        try:
            code = self.process.wait(limit_s)
        except subprocess.TimeoutExpired:
            raise Failure(f'{self} does not exit after {how.name}') from None
        expect(code in codes, f'{self} exited with {code}: {self.last_line()}')

    def kill(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def freeze(self):
        """Stop the process, and wait until it no longer runs."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self):
        self.process.send_signal(signal.SIGCONT)

    def logged(self):
        return self.log.read_text(errors='replace')

    def last_line(self):
        return self.logged().rstrip().rpartition('\n')[2]

    def until_logged(self, text, count=1):
        try:
            until(lambda: self.logged().count(text) >= count)
        except Failure:
            raise Failure(f'{self} has not logged {text}:\n{self.logged()}') from None

    def call(self, *words):
        with Connection(self.port) as connection:
            return connection.call(*words)

    def inline(self, *lines):
        return inline(self.port, *lines)

    def info(self, section='everything'):
        return info_fields(self.call('INFO', section))

    def page(self, path, method='GET'):
        """Return the status, headers and text of a page. The node needs --listen-http."""
        with contextlib.closing(http.client.HTTPConnection(HOST, self.http_port, WAIT_S)) as c:
            c.request(method, path)
            reply = c.getresponse()
            return reply.status, reply.headers, reply.read().decode()


class Redis(Node):
    """A real Redis in the place of a node. It saves nothing unless its options say so.
    REDIS_PROGRAM names another program, such as valkey-server."""

    def __init__(self, root, *options, label='redis', **where):
        super().__init__(Path(root, label, 'redis-server'), root, 1, *options, label=label, **where)
        # Under this name, the program of the package redis-tools is the server.
        found = (shutil.which(os.environ['REDIS_PROGRAM']) if 'REDIS_PROGRAM' in os.environ else
                 shutil.which('redis-server') or shutil.which('redis-check-rdb'))
        expect(found, 'redis-server is missing: run scripts/install-deps bench')
        self.dir.mkdir()
        self.program.symlink_to(os.path.abspath(found))

    def command(self, *options):
        return [*map(str, (self.program, '--bind', self.address.split(':')[0], '--port', self.port,
                           '--dir', self.dir, '--save', '', *self.options, *options))]


class ConfiguredRedis(Redis):
    """A Redis whose configuration file has these lines."""

    def __init__(self, root, *lines, port=None):
        port = port or free_port()
        super().__init__(root, label=f'redis-{port}', addresses=(f'{HOST}:{port}', '', ''))
        (self.dir / 'redis.conf').write_text(
            '\n'.join([f'bind {HOST}', f'port {port}', f'dir "{self.dir}"', 'save ""', *lines, '']))

    def command(self, *options):
        return [self.program, self.dir / 'redis.conf', *options]


def member_list(nodes):
    """Return the value of --initial-cluster."""
    return ','.join(f'{node.number}={node.peer}' for node in nodes)


class Cluster(contextlib.ExitStack):
    """Nodes 1 to n with status pages, in a temporary directory. The exit kills and deletes them.
    `ctl` has all nodes as its endpoints. With delay_s, such as ZONE_S, all links between the nodes
    are delayed, so that followers commit early and trials replay the log.

    `root` is a directory to use instead, which is not deleted."""

    def __init__(self, ctl, program, n=3, *options, kind=Node, delay_s=0, root=None):
        super().__init__()
        self.dir = Path(root or self.enter_context(tempfile.TemporaryDirectory()))
        self.nodes = [self.enter_context(kind(program, self.dir, i + 1)) for i in range(n)]
        members = member_list(self.nodes) if not delay_s else ','.join(
            f'{node.number}={self.enter_context(DelayedPort(node.peer_port, delay_s)).address}'
            for node in self.nodes)
        for node in self.nodes:
            node.options = ['--initial-cluster', members, '--listen-http', node.http,
                            '--bootstrap-wait-ms', 0, *options]
        self.ctl = Ctl(ctl, '--timeout', WAIT_S, at=self.nodes)

    def add(self, node):
        """Add a node with its own options, in place of any with its number. Returns the node."""
        others = [other for other in self.nodes if other.number != node.number]
        self.nodes[:] = sorted([*others, self.enter_context(node)], key=lambda n: n.number)
        return node

    def endpoints(self):
        return ','.join(node.address for node in self.nodes)

    def start(self):
        """Start each node that does not run, and wait until all serve. Returns the cluster."""
        for node in self.nodes:
            if not node.is_running():
                node.start()
        self.ctl('wait-healthy --nodes', len(self.nodes))
        return self

    def leader(self, **how):
        address = self.ctl('leader --address', **how).strip()
        return next(node for node in self.nodes if node.address == address)


class Gateway(Node):
    """A running gateway, which the exit of its cluster kills. at: its endpoints, or all nodes."""

    def __init__(self, cluster, *options, at=None):
        super().__init__(Path(cluster.nodes[0].program).with_name('concordkv-gateway'), cluster.dir,
                         label=f'gateway{len(os.listdir(cluster.dir))}')
        endpoints = ','.join(node.address for node in at or cluster.nodes)
        self.options = ['--endpoints', endpoints, '--wait-ms', '50s', *options]
        cluster.enter_context(self).start().until_logged('gateway_started')

    def command(self, *options):
        return [*map(str, (self.program, '--listen', self.address, '--http-listen', self.http,
                           *self.options, *options))]

    def metric(self, name):
        return int(self.page('/metrics')[2].split(f'\nconcordkv_gateway_{name} ')[1].split()[0])
