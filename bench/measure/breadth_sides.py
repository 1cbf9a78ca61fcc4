"""The servers that `run.py breadth` compares, their connections, and the tools that run on them."""
import contextlib
import os
import re
import socket
import ssl
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any, Callable, Container, Optional, Sequence, TypeVar

import common
from common import Node, Words, testbed

END_OF_TURN = b'$11\r\nend-of-turn\r\n'
TOOL_ENV = {name: value for name, value in os.environ.items()
            if not name.startswith(('CONCORDKV_', 'REDISCLI_'))}
SETTLED_TIMEOUTS_S = 4  # a new cluster is more patient with its leader for this long
T = TypeVar('T')


def until(condition: Callable[[], Optional[T]], what: str, pause_s: float = 0.005) -> T:
    """Return the first true result. The pause is part of a measure if the condition asks a
    server. Errors: testbed.Failure."""
    end = time.monotonic() + testbed.WAIT_S
    while time.monotonic() < end:
        if result := condition():
            return result
        time.sleep(pause_s)
    raise testbed.Failure(f'no {what} after {testbed.WAIT_S} s')


def memory_bytes(pid: int, field: str) -> int:
    """A field of the status of a process; 0 if it has exited."""
    with contextlib.suppress(OSError):
        if found := re.search(rf'{field}:\s+(\d+)', Path(f'/proc/{pid}/status').read_text()):
            return int(found[1]) * 1024
    return 0


def processor_s(process: Node) -> float:
    """The time of all threads, and of the children that have exited, such as a fork of Redis."""
    fields = Path(f'/proc/{process.process.pid}/stat').read_text().rpartition(')')[2].split()
    return process.processor_s() + (int(fields[13]) + int(fields[14])) / os.sysconf('SC_CLK_TCK')


class Connection(testbed.Connection):  # type: ignore
    """Its strings are bytes. Long replies stay unparsed, so that the client is quick."""
    string = bytes
    socket: socket.socket

    def __init__(self, port: int, tls: Optional[ssl.SSLContext]) -> None:
        super().__init__(port)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=testbed.HOST)
            self.input = self.socket.makefile('rb')

    def write(self, requests: bytes) -> None:
        self.socket.sendall(requests)

    def reply(self) -> Any:
        """Errors: testbed.Refusal."""
        if isinstance(reply := self.receive(), testbed.Refusal):
            raise reply
        return reply

    def read_to(self, end: bytes) -> bytes:
        parts, tail = [], b''
        while not tail.endswith(end):
            if not (part := self.input.read1(1 << 20)):
                raise ConnectionResetError('closed by the server')
            parts.append(part)
            tail = (tail + part[-len(end):])[-len(end):]
        return b''.join(parts)

    def pipeline(self, requests: bytes) -> bytes:
        self.write(requests + b'*2\r\n$4\r\nECHO\r\n' + END_OF_TURN)
        return self.read_to(END_OF_TURN)


class Side(contextlib.ExitStack):
    """Redis, a node, or a node and its gateway. Clients and tools use the last of the processes.
    The exit closes the connections and kills the tools."""
    main: Connection  # that of the turns

    def __init__(self, servers: 'Servers', *processes: Node) -> None:
        super().__init__()
        self.servers, self.processes, self.port = servers, processes, int(processes[-1].port)
        self.is_redis = processes[0] is servers.redis
        self.name = processes[-1].label
        self.crowd: list[Connection] = []  # further clients of a case
        self.run_id = 0  # the same on both sides, but not for the direct row and that of a gateway
        self.work = 1.0  # the work of the last turn, in units of that of Redis
        self.tool_s, self.tool_peak_bytes = 0.0, 0

    def visit(self) -> Connection:
        """Log in on a new connection, which the caller closes."""
        connection = Connection(self.port, self.servers.tls)
        if self.servers.password:
            connection.call('AUTH', self.servers.password)
        return connection

    def connect(self) -> Connection:
        connection: Connection = self.enter_context(self.visit())
        return connection

    def info(self, field: str) -> str:
        with self.visit() as connection:
            return str(testbed.info_fields(connection.call('INFO').decode()).get(field))

    def used_s(self) -> float:
        return sum(map(processor_s, self.processes)) + self.tool_s

    def memory_bytes(self, field: str) -> int:
        return sum(memory_bytes(node.process.pid, field) for node in self.processes)

    def reset_peaks(self) -> None:
        self.tool_peak_bytes = 0
        for node in self.processes:
            Path(f'/proc/{node.process.pid}/clear_refs').write_text('5')

    def file(self, kind: str) -> Path:
        """The file that has `out` or `err` of the last tool."""
        return self.servers.folder / f'{self.name}.{kind}'

    def start(self, words: Words, source: Optional[str] = None) -> 'subprocess.Popen[bytes]':
        """Start a tool in the folder of the servers. `source` is a file there, for its input."""
        with open(self.servers.folder / (source or os.devnull)) as stdin, \
                open(self.file('out'), 'w') as out, open(self.file('err'), 'w') as err:
            return self.enter_context(testbed.running(
                *words, stdin=stdin, stdout=out, stderr=err, env=TOOL_ENV, cwd=self.servers.folder))

    def note_peak(self, tool: 'subprocess.Popen[bytes]') -> None:
        self.tool_peak_bytes = max(self.tool_peak_bytes, memory_bytes(tool.pid, 'VmHWM'))

    def finish(self, tool: 'subprocess.Popen[bytes]', codes: Container[int] = (0,)) -> bytes:
        """Wait for a tool, count its cost, and return its output."""
        def has_exited() -> bool:
            self.note_peak(tool)
            pid, status, used = os.wait4(tool.pid, os.WNOHANG)
            if pid:
                tool.returncode = os.waitstatus_to_exitcode(status)
                self.tool_s += used.ru_utime + used.ru_stime
            return pid != 0
        until(has_exited, 'end of the tool', 0.002)
        testbed.expect(tool.returncode in codes, f'exit code {tool.returncode}: '
                       f'{self.file("err").read_text(errors="replace")[-200:]}')
        return self.file('out').read_bytes()

    def run(self, words: Words, source: Optional[str] = None) -> bytes:
        return self.finish(self.start(words, source))


class Servers:
    """One Redis that syncs every write, and a cluster with a gateway. They end with the stack."""

    def __init__(self, stack: contextlib.ExitStack, programs: Path, port: int, n_nodes: int,
                 has_tls: bool, password: str) -> None:
        enter = stack.enter_context
        keys = Path(enter(tempfile.TemporaryDirectory(prefix='concordkv-bench-')))
        self.programs, self.password = programs, password
        self.tls: Optional[ssl.SSLContext] = None
        of_server: list[object] = []
        of_client: list[object] = []
        of_redis: list[object] = ['--repl-diskless-sync-delay', 0]
        login: list[object] = []
        if has_tls:
            cert, key = keys / 'cert.pem', keys / 'key.pem'
            subprocess.run(['openssl', *'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 '
                            '-nodes -days 90 -subj /CN=bench'.split(), '-keyout', key, '-out', cert,
                            '-addext', f'subjectAltName=IP:{testbed.HOST}'],
                           check=True, capture_output=True)
            self.tls = ssl.create_default_context(cafile=cert)
            of_server += '--tls-cert-file', cert, '--tls-key-file', key
            of_client += '--cacert', cert
            of_redis += '--port', 0, '--tls-port', port, '--tls-auth-clients', 'no', *of_server
        if password:
            (keys / 'password').touch(0o600)
            (keys / 'password').write_text(password)
            login += '--password-file', keys / 'password'
            of_redis += '--requirepass', password
        self.redis = enter(common.redis(port, *of_redis))
        cluster = enter(common.cluster(
            port + 2, ('--bootstrap-wait-ms', 0, *of_server, *login), (*of_client, *login),
            programs=programs, ids=range(1, n_nodes + 1)))
        self.folder: Path = cluster.dir
        (self.folder / 'redis').symlink_to(self.redis.dir)
        self.nodes: Sequence[Node] = cluster.nodes
        self.gateway = enter(common.Gateway(cluster, port + 1,
                                            options=(*of_server, *of_client, *login)))
        Side(self, self.gateway).info('role')  # waits for its link to the leader

    def leader(self) -> Node:
        return until(lambda: next((node for node in self.nodes
                                   if Side(self, node).info('raft_role') == 'leader'), None),
                     'leader')

    def await_usual_timeouts(self) -> None:
        time.sleep(SETTLED_TIMEOUTS_S if len(self.nodes) > 1 else 0)

    def exited(self) -> list[str]:
        return [f'{server.label} has exited: {server.last_line()}'
                for server in (self.redis, self.gateway, *self.nodes) if not server.is_running()]
