"""What the scripts of this folder share: a cluster of three nodes, requests to it,
load from redis-benchmark, and tables. Every failure ends the script."""
import argparse
import contextlib
import csv
import datetime
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Callable, Iterable, Iterator, Optional, Sequence

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / 'build/release'
BIN = BUILD / 'bin'
NODES = (1, 2, 3)
TIMEOUT_S = 120

Words = Sequence[object]


def run(*words: object) -> str:
    """Return the output of a command."""
    try:
        return subprocess.check_output([str(word) for word in words], text=True,
                                       timeout=TIMEOUT_S).strip()
    except (OSError, subprocess.SubprocessError) as error:
        sys.exit(str(error))


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f'{text!r} is not a positive number')
    return int(text)


def parts_parser(description: Optional[str], default: str,
                 *numbers: tuple[str, int, str]) -> argparse.ArgumentParser:
    """A command line of parts, and of positive numbers: (option, default, meaning)."""
    parser = argparse.ArgumentParser(
        description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('parts', nargs='*', metavar='PART', help=f'default: {default}')
    for option, value, meaning in numbers:
        parser.add_argument(f'--{option}', type=positive, default=value, metavar='N',
                            help=f'{meaning} (default {value})')
    return parser


def parse_parts(parser: argparse.ArgumentParser, parts: Iterable[str]) -> argparse.Namespace:
    """Also lets Ctrl-C end the script with a message."""
    signal.signal(signal.SIGINT, lambda *_: sys.exit('interrupted'))
    args = parser.parse_args()
    if unknown := set(args.parts) - set(parts):
        parser.error(f'no part {min(unknown)}; choose from {", ".join(parts)}')
    return args


def build_load(name: str) -> Path:
    """Build a program of bench/loads, and return its path."""
    if shutil.which('go') is None:
        sys.exit('go is missing: install the package golang-go')
    program = ROOT / 'build/loads' / name
    if subprocess.call(['go', 'build', '-buildvcs=false', '-o', program, f'./{name}'],
                       cwd=ROOT / 'bench/loads') != 0:
        sys.exit(f'cannot build bench/loads/{name}')
    return program


def wait(condition: Callable[[], object], what: str) -> None:
    end = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > end:
            sys.exit(f'no {what} after {TIMEOUT_S} s')
        time.sleep(0.01)


class Server:
    """The client address of a node, `host:port`."""
    enter: Words = ()

    def __init__(self, address: str) -> None:
        self.address = address
        self.host, _, self.port = address.rpartition(':')

    def call(self, *commands: Sequence[bytes]) -> str:
        """Send commands at once, without TLS; return their replies as one text."""
        with socket.create_connection((self.host.strip('[]'), int(self.port)), TIMEOUT_S) as s:
            s.sendall(b''.join(
                b'*%d\r\n' % len(c) + b''.join(b'$%d\r\n%s\r\n' % (len(a), a) for a in c)
                for c in commands))
            s.shutdown(socket.SHUT_WR)
            replies = b''.join(iter(lambda: s.recv(1 << 16), b'')).decode()
        if replies.startswith('-') or '\r\n-' in replies:
            sys.exit(f'{self.address}: {replies[:200]}')
        return replies

    def info(self) -> dict[str, str]:
        lines = self.call((b'INFO', b'everything')).splitlines()
        return dict(line.split(':', 1) for line in lines if ':' in line)


class Node(Server):
    """A process of concordkv. `enter` is the prefix of commands that run in its network."""

    def __init__(self, address: str, directory: Path, enter: Words, command: Words) -> None:
        super().__init__(address)
        self.dir, self.log, self.enter = directory, directory.with_suffix('.log'), enter
        self.command = (*enter, *command, '--data-dir', directory, '--listen-client', address)
        self.start()

    def start(self) -> None:
        with open(self.log, 'a') as log:
            self.process = subprocess.Popen([str(word) for word in self.command], stderr=log)

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait(TIMEOUT_S)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


def events(node: Node, name: str) -> list[dict[str, float]]:
    """The numbers and the time of each such line in the server log."""
    return [{'at': datetime.datetime.fromisoformat(line.split()[0]).timestamp(),
             **{k: int(v) for k, v in re.findall(r'(\w+)=(\d+)', line)}}
            for line in node.log.read_text().splitlines() if f' {name} ' in line]


class Cluster:
    def __init__(self, programs: Path, client_options: Words) -> None:
        self.programs, self.client_options = programs, client_options
        self.nodes: list[Node] = []

    def ctl(self, *words: object) -> str:
        return run(*self.nodes[0].enter, self.programs / 'concordctl', *words,
                   *self.client_options,
                   '--endpoints', ','.join(node.address for node in self.nodes))

    def leader(self) -> Node:
        address = self.ctl('leader', '--address')
        return next(node for node in self.nodes if node.address == address)

    @contextlib.contextmanager
    def steady_leader(self) -> Iterator[Node]:
        """Yield the leader; an election before the end of the block is a failure."""
        leader = self.leader()
        term = number(leader, 'raft_term')
        yield leader
        if number(leader, 'raft_term') != term:
            sys.exit('the leader has changed, so these results are invalid; run it again')


@contextlib.contextmanager
def cluster(port: int, options: Words = (), client_options: Words = (), *,
            namespaces: bool = False, parent: Optional[Path] = None,
            programs: Path = BIN, ids: Sequence[int] = NODES) -> Iterator[Cluster]:
    """Run a healthy cluster with its data in `parent`, by default $TMPDIR.

    The nodes use six ports from `port` on. With `namespaces`, node N runs in the network
    namespace nodeN, at 10.99.0.N.
    """
    if not (programs / 'concordkv').exists():
        sys.exit(f'{programs}/concordkv is missing: run scripts/build')
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    hosts = {n: f'10.99.0.{n}' if namespaces else '127.0.0.1' for n in ids}
    peers = {n: f'{hosts[n]}:{port + 2 + n}' for n in ids}
    members = ','.join(f'{n}={peers[n]}' for n in ids)
    made = Cluster(programs, client_options)
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(
            tempfile.TemporaryDirectory(prefix='concordkv-bench-', dir=parent))
        for n in ids:
            node = Node(f'{hosts[n]}:{port - 1 + n}', Path(folder) / f'n{n}',
                        ('ip', 'netns', 'exec', f'node{n}') if namespaces else (),
                        (programs / 'concordkv', '--id', n, '--initial-cluster', members,
                         '--listen-peer', peers[n], *options))
            stack.callback(node.kill)
            made.nodes.append(node)
        try:
            made.ctl('wait-healthy', '--nodes', len(ids))
        except SystemExit:
            for node in made.nodes:
                print(*node.log.read_text().splitlines()[-3:], sep='\n', file=sys.stderr)
            raise
        yield made


def number(server: Server, field: str) -> int:
    return int(server.info()[field])


def answers(server: Server) -> bool:
    with contextlib.suppress(ConnectionError):
        return 'PONG' in server.call((b'PING',))
    return False


def redis_program() -> str:
    """Return the program to run as redis-server. redis-tools has it under another name."""
    return (shutil.which('redis-server') or shutil.which('redis-check-rdb') or
            sys.exit('redis-server is missing: run scripts/install-deps bench'))


class Redis(Server):
    """A process of redis-server that syncs each write."""

    def __init__(self, port: int, folder: str) -> None:
        super().__init__(f'127.0.0.1:{port}')
        self.folder = folder
        self.start()

    def start(self) -> None:
        program = redis_program()
        self.process = subprocess.Popen(
            ['redis-server', '--bind', self.host, '--port', self.port, '--dir', self.folder,
             '--appendonly', 'yes', '--appendfsync', 'always', '--save', '',
             '--auto-aof-rewrite-percentage', '0'], executable=program, stdout=subprocess.DEVNULL)


@contextlib.contextmanager
def redis(port: int) -> Iterator[Redis]:
    with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as folder:
        server = Redis(port, folder)
        first = server.process
        try:
            wait(lambda: first.poll() is not None or answers(server), 'answer of Redis')
            if first.poll() is not None or number(server, 'process_id') != first.pid:
                sys.exit(f'redis-server did not start; is port {port} in use?')
            yield server
        finally:
            server.process.kill()
            server.process.wait()


def a_follower(cluster: Cluster, leader: Node) -> Node:
    return next(node for node in cluster.nodes if node is not leader)


def redis_benchmark(node: Server, *options: object) -> dict[str, float]:
    """Run one test; return its results by name, such as rps and p50_latency_ms."""
    lines = run(*node.enter, 'redis-benchmark', '-h', node.host, '-p', node.port, '--csv',
                *options).splitlines()
    names, values = csv.reader(lines[-2:])
    return dict(zip(names[1:], map(float, values[1:])))


def write_page(script: str, text: str) -> None:
    """Replace the part of bench/RESULTS.md that a script writes."""
    page = ROOT / 'bench/RESULTS.md'
    before, begin, rest = page.read_text().partition(f'<!-- written by {script} -->\n')
    _, end, after = rest.partition('<!-- end -->\n')
    if not end:
        sys.exit(f'{page} lacks the comments around the results of {script}')
    page.write_text(f'{before}{begin}\n{text}\n{end}{after}')


class Table:
    """A Markdown table whose columns also line up in a terminal. Rows are printed at
    once, because measuring one can take minutes."""

    def __init__(self, *titles: str,
                 write: Callable[[str], object] = lambda line: print(line, flush=True)) -> None:
        self.widths = [len(titles[0]), *(max(len(t), 8) for t in titles[1:])]
        self.write = write
        self.row(*titles)
        write('|' + '-' * (self.widths[0] + 2) + '|' +
              ''.join('-' * (width + 1) + ':|' for width in self.widths[1:]))

    def row(self, name: object, *cells: object) -> None:
        self.write(f'| {name!s:{self.widths[0]}} |' +
                   ''.join(f' {cell!s:>{width}} |' for cell, width in zip(cells, self.widths[1:])))
