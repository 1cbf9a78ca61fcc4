"""What the scripts of this folder share: the servers of tests/lib/testbed.py with default options
and fixed ports, load from redis-benchmark, and tables. Every failure ends the script."""
import argparse
import contextlib
import csv
import datetime
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Callable, ContextManager, Iterable, Iterator, Optional, Sequence

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / 'tests/lib'))
import testbed as testbed  # type: ignore  # noqa: E402

BUILD = ROOT / 'build/release'
BIN = BUILD / 'bin'
LOADS = ROOT / 'build/loads'
NODES = (1, 2, 3)
TIMEOUT_S = 120
SYNCED = ('--appendonly', 'yes', '--appendfsync', 'always', '--auto-aof-rewrite-percentage', 0)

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
        sys.exit('go is missing: run scripts/install-deps bench')
    program = LOADS / name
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


def progress(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def isolate() -> None:
    """Go on in new namespaces, which end with this process and its servers. Create the network
    namespaces node1 to node3."""
    if os.geteuid() != 0:
        sys.exit(f'{sys.argv[0]}: network namespaces need root')
    if os.environ.get('CONCORDKV_ISOLATED') != 'yes':
        os.environ['CONCORDKV_ISOLATED'] = 'yes'
        os.makedirs('/run/netns', exist_ok=True)
        os.execvp('unshare', ['unshare', '--net', '--mount', '--pid', '--fork', '--kill-child',
                              '--mount-proc', sys.executable, *sys.argv])
    run('mount', '-t', 'tmpfs', 'tmpfs', '/run/netns')
    run('ip', 'link', 'set', 'lo', 'up')
    for n in NODES:
        run('ip', 'netns', 'add', f'node{n}')


def inside(zone: int) -> Words:
    """The prefix of a command in a namespace of `isolate`. Zone 0 is the network of the script."""
    return ('ip', 'netns', 'exec', f'node{zone}') if zone else ()


def address_in(zone: int, port: int) -> str:
    return f'10.99.0.{zone}:{port}' if zone else f'127.0.0.1:{port}'


def running(*words: object) -> ContextManager['subprocess.Popen[bytes]']:
    """Run a command until the end of the block, with its output in a pipe."""
    return testbed.running(*words, stdout=subprocess.PIPE)  # type: ignore


def report_of(process: 'subprocess.Popen[bytes]') -> Any:
    """Wait for a load, and return its JSON."""
    return json.loads(process.communicate(timeout=TIMEOUT_S)[0] or sys.exit('a load has failed'))


class Server:
    """The client address of a node, `host:port`."""
    enter: Words = ()

    def __init__(self, address: str) -> None:
        self.address = address
        self.host, _, self.port = address.rpartition(':')

    def connect(self) -> Any:
        return testbed.Connection(self.port, self.host.strip('[]'), TIMEOUT_S)

    def call(self, *commands: Words) -> list[Any]:
        """Send commands at once, without TLS; return their replies."""
        with self.connect() as connection:
            connection.send(*commands)
            replies = [connection.receive() for _ in commands]
        for reply in replies:
            if isinstance(reply, testbed.Refusal):
                sys.exit(f'{self.address}: {reply}')
        return replies

    def info(self) -> dict[str, str]:
        return testbed.info_fields(*self.call((b'INFO', b'everything')))  # type: ignore


class Node(Server, testbed.Node):  # type: ignore
    """A running process of concordkv. `enter` is the prefix of commands that run in its network."""
    DEFAULTS = ()

    def __init__(self, address: str, *words: object, peer: str = '', enter: Words = (),
                 **named: object) -> None:
        """`words` and `named` go to the class of testbed."""
        super(Server, self).__init__(*words, addresses=(address, peer, ''), **named)
        Server.__init__(self, address)
        self.enter = enter
        self.start()

    def await_log(self, text: str) -> None:
        wait(lambda: text in self.logged() or not self.is_running(), f'start of {self.label}')
        if not self.is_running():
            sys.exit(f'{self.label} did not start: {self.last_line()}')

    def processor_s(self) -> float:
        """The time that all its threads have run."""
        return time.clock_gettime(~self.process.pid << 3 | 2)  # as clock_getcpuclockid


class Redis(Node, testbed.Redis):  # type: ignore
    """A running process of redis-server."""


class Gateway(Node):
    """A gateway on the loopback interface of its zone. The end of a `with` block kills it."""

    def __init__(self, cluster: 'Cluster', port: int, enter: Words = (),
                 options: Words = ()) -> None:
        super().__init__(address_in(0, port), cluster.programs / 'concordkv-gateway',
                         cluster.dir, 1, '--endpoints', cluster.endpoints(), *options,
                         enter=enter, label=f'gateway{port}')
        self.await_log('gateway_started')

    def command(self) -> Words:
        return (self.program, '--listen', self.address, *self.options)


def events(node: Node, name: str) -> list[dict[str, float]]:
    """The numbers and the time of each such line in the server log."""
    return [{'at': datetime.datetime.fromisoformat(line.split()[0]).timestamp(),
             **{k: int(v) for k, v in re.findall(r'(\w+)=(\d+)', line)}}
            for line in node.log.read_text().splitlines() if f' {name} ' in line]


class Cluster(testbed.Cluster):  # type: ignore
    """It begins without nodes. `enter` and `client_options` apply to concordctl."""
    nodes: list[Node]
    leader: Callable[[], Node]
    ctl: Callable[..., str]

    def __init__(self, programs: Path, root: str, enter: Words, client_options: Words) -> None:
        super().__init__(None, None, 0, root=root)
        self.programs = programs
        self.ctl = lambda line, *words: run(*enter, programs / 'concordctl', *line.split(), *words,
                                            *client_options, '--endpoints', self.endpoints())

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
            namespaces: bool = False, programs: Path = BIN, ids: Sequence[int] = NODES,
            disk: Callable[[Path], ContextManager[object]] = contextlib.nullcontext,
            ) -> Iterator[Cluster]:
    """Run a healthy cluster with its data in $TMPDIR.

    Each node uses two ports from `port` on. With `namespaces`, the nodes are spread over the
    zones 1 to 3. `disk` is entered with the data directory of each node, before the node starts.
    """
    if not (programs / 'concordkv').exists():
        sys.exit(f'{programs}/concordkv is missing: run scripts/build')
    flag = programs.parent / 'lto-flag'
    if flag.exists() and 'no-lto' in flag.read_text():
        print(f'warning: {programs} is linked for tests: run scripts/build', file=sys.stderr)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    zones = {n: (n - 1) % len(NODES) + 1 if namespaces else 0 for n in ids}
    peers = {n: address_in(zones[n], port + len(ids) - 1 + n) for n in ids}
    members = ','.join(f'{n}={peers[n]}' for n in ids)
    with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as folder, \
            Cluster(programs, folder, inside(zones[ids[0]]), client_options) as made:
        for n in ids:
            made.enter_context(disk(made.dir / f'n{n}'))
            made.add(Node(
                address_in(zones[n], port - 1 + n), programs / 'concordkv', folder, n,
                '--initial-cluster', members, *options, peer=peers[n], enter=inside(zones[n])))
        try:
            made.ctl('wait-healthy', '--nodes', len(ids))
        except SystemExit:
            for node in made.nodes:
                print(*node.log.read_text().splitlines()[-3:], sep='\n', file=sys.stderr)
            raise
        yield made


def number(server: Server, field: str) -> int:
    return int(server.info()[field])


def check_count(server: Server, n_done: float, n_failed: float) -> None:
    """Check the counter of the load `paced INCR`. A failed request may have taken effect."""
    if not n_done <= (count := int(server.call(('GET', 'count'))[0])) <= n_done + n_failed:
        sys.exit(f'the counter is {count} after {n_done} acknowledged and {n_failed} failed writes')


def answers(server: Server) -> bool:
    with contextlib.suppress(ConnectionError):
        return 'PONG' in server.call((b'PING',))
    return False


@contextlib.contextmanager
def redis(port: int, *options: object, zone: int = 0) -> Iterator[Redis]:
    """Run a Redis that syncs each write."""
    with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as folder, Redis(
            address_in(zone, port), folder, *SYNCED, *options, enter=inside(zone)) as server:
        server.await_log('Ready to accept')
        yield server


def a_follower(cluster: Cluster, leader: Node) -> Node:
    return next(node for node in cluster.nodes if node is not leader)


def redis_benchmark(node: Server, *options: object) -> dict[str, float]:
    """Run one test; return its results by name, such as rps and p50_latency_ms."""
    lines = run(*node.enter, 'redis-benchmark', '-h', node.host, '-p', node.port, '--csv',
                *options).splitlines()
    names, values = csv.reader(lines[-2:])
    return dict(zip(names[1:], map(float, values[1:])))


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
