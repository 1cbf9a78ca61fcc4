#!/usr/bin/env python3
"""Measure what concordkv-gateway costs, beside direct connections in the same run.

  speed    requests per second of 50 clients, and the latency of one client
  mixed    requests per second of one connection with half reads and half writes
  memory   resident memory of the gateway with 1,000 clients
  faults   the longest wait of a request, and the requests that fail, at each kind of fault

Direct clients connect to the leader, except in `faults`, where they use all nodes.
All parts together take about 2 minutes. `faults` needs the right to create namespaces.
"""
import contextlib
import json
import resource
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Iterator

sys.dont_write_bytecode = True
import common  # noqa: E402
from common import BIN, Server, Table  # noqa: E402

PORT = 17700
N_CLIENTS, N_IDLE, DEPTH = 50, 1000, 16
# A name, and the options of redis-benchmark. SET comes first, so that GET finds its keys.
LOADS = (('SET', '-t set -n 40000'), ('GET', '-t get -n 60000'),
         (f'SET, pipelines of {DEPTH}', f'-t set -n 200000 -P {DEPTH}'),
         (f'GET, pipelines of {DEPTH}', f'-t get -n 400000 -P {DEPTH}'))
MIXED_S, MIXED_DEPTHS = 1, (2, 16, 64, 256)
FAULTS = ('none', 'kill', 'terminate', 'pause', 'partition', 'unplug', 'drop-replies')


class Gateway(Server):
    def __init__(self, cluster: common.Cluster, port: int, log_level: str) -> None:
        super().__init__(f'127.0.0.1:{port}')
        self.process = subprocess.Popen(
            [cluster.programs / 'concordkv-gateway', '--listen', self.address,
             '--log-level', log_level,
             '--endpoints', ','.join(node.address for node in cluster.nodes)])

    def mib(self, field: str) -> float:
        status = Path(f'/proc/{self.process.pid}/status').read_text()
        return int(status.partition(f'{field}:')[2].split()[0]) / 1024


@contextlib.contextmanager
def gateway_of(cluster: common.Cluster, port: int = PORT + 10,
               log_level: str = 'warn') -> Iterator[Gateway]:
    if not (cluster.programs / 'concordkv-gateway').exists():
        sys.exit(f'{cluster.programs}/concordkv-gateway is missing: run scripts/build')
    gateway = Gateway(cluster, port, log_level)
    try:
        common.wait(lambda: gateway.process.poll() is not None or common.answers(gateway),
                    'answer of the gateway')
        if gateway.process.poll() is not None:
            sys.exit('the gateway did not start')
        yield gateway
    finally:
        gateway.process.kill()
        gateway.process.wait()


def in_turns(servers: tuple[Server, Server], n_rounds: int, options: str) -> list[float]:
    """The median of the requests per second at each server."""
    rounds = [[common.redis_benchmark(server, '-d', 100, '-r', 10000, *options.split())['rps']
               for server in servers] for _ in range(n_rounds)]
    return [statistics.median(results) for results in zip(*rounds)]


def speed(cluster: common.Cluster, n_rounds: int) -> None:
    with gateway_of(cluster) as gateway, cluster.steady_leader() as leader:
        table = Table(f'{N_CLIENTS} clients, requests per second', 'direct', 'gateway', 'ratio')
        for name, options in LOADS:
            direct, through = in_turns((leader, gateway), n_rounds, f'-c {N_CLIENTS} {options}')
            table.row(name, f'{direct:,.0f}', f'{through:,.0f}', f'{through / direct:.2f}')
        print()
        table = Table('one client, mean latency in ms', 'direct', 'gateway', 'added')
        for name, options in ('SET', '-t set -n 2000'), ('GET', '-t get -n 4000'):
            direct, through = (1000 / rate for rate in
                               in_turns((leader, gateway), n_rounds, f'-c 1 {options}'))
            table.row(name, f'{direct:.3f}', f'{through:.3f}', f'{through - direct:.3f}')


def mixed_rate(server: Server, depth: int) -> float:
    """Keep `depth` requests in progress, as the tasks of an application do that share one
    connection. SET and GET alternate, and each reply is checked."""
    value = b'$100\r\n%b\r\n' % (b'x' * 100)
    pair = b'*3\r\n$3\r\nSET\r\n$1\r\nk\r\n%b*2\r\n$3\r\nGET\r\n$1\r\nk\r\n' % value
    replies = b'+OK\r\n' + value
    n_sent, n_done, rest = 0, 0, b''
    with socket.create_connection((server.host, int(server.port)), common.TIMEOUT_S) as s:
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        began = time.monotonic()
        while (sends := time.monotonic() < began + MIXED_S) or n_done < n_sent:
            if sends:
                s.sendall(pair * (n_done + depth // 2 - n_sent))
                n_sent = n_done + depth // 2
            rest += (data := s.recv(1 << 16))
            n = len(rest) // len(replies)
            if not data or not (replies * (n + 1)).startswith(rest):
                sys.exit(f'{server.address}: wrong reply {rest[-200:]!r}')
            n_done, rest = n_done + n, rest[n * len(replies):]
        return 2 * n_done / (time.monotonic() - began)


def mixed(cluster: common.Cluster, n_rounds: int) -> None:
    with gateway_of(cluster) as gateway, cluster.steady_leader() as leader:
        table = Table('one connection, SET and GET per second', 'direct', 'gateway', 'ratio')
        for depth in MIXED_DEPTHS:
            rounds = [[mixed_rate(server, depth) for server in (leader, gateway)]
                      for _ in range(n_rounds)]
            direct, through = (statistics.median(rates) for rates in zip(*rounds))
            table.row(f'{depth} requests in progress', f'{direct:,.0f}', f'{through:,.0f}',
                      f'{through / direct:.2f}')


def memory(cluster: common.Cluster) -> None:
    with gateway_of(cluster) as gateway, contextlib.ExitStack() as stack:
        table = Table('resident memory of the gateway         ', 'MiB')
        table.row('no clients', f'{gateway.mib("VmRSS"):.1f}')
        for i in range(N_IDLE):
            client = stack.enter_context(
                socket.create_connection((gateway.host, int(gateway.port)), common.TIMEOUT_S))
            client.sendall(b'SET idle:%d x\r\n' % i)
            if client.recv(100) != b'+OK\r\n':
                sys.exit(f'the write of client {i + 1} has failed')
        table.row(f'{N_IDLE:,} clients, idle after one write', f'{gateway.mib("VmRSS"):.1f}')
        stack.close()
        common.redis_benchmark(gateway, '-c', N_IDLE, '-t', 'set', '-n', 50000, '-d', 100)
        table.row(f'{N_IDLE:,} clients that write, peak', f'{gateway.mib("VmHWM"):.1f}')


def faults_report(n_times: int, *options: str) -> Any:
    with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as folder:
        done = subprocess.run(
            [BIN / 'concordkv-bench', '--cluster', 'local', '--rate', '2000', '--json',
             '--mix', 'get=50,set=30,cas=10,incr=10', '--hold', '1s', '--gap', '300ms',
             '--warm-up', '300ms', '--seed', '1', '--out', folder, *options,
             *(f'--fault={fault}:{n_times}' for fault in FAULTS)], stdout=subprocess.PIPE)
    if done.returncode != 0:
        sys.exit(f'concordkv-bench exited with {done.returncode}: {done.stdout.decode()[-1000:]}')
    return {fault['fault']: fault for fault in json.loads(done.stdout)['faults']}


def faults(n_times: int) -> None:
    reports = faults_report(n_times), faults_report(n_times, '--gateway', 'new')
    table = Table('fault of the leader, for 1 s', 'longest wait, direct, ms', 'gateway, ms',
                  'failed requests, direct', 'gateway')
    for name in FAULTS:
        both = [report[name] for report in reports]
        table.row(name,
                  *(f'{max(f["during"]["max_ms"], f["after"]["max_ms"]):.1f}' for f in both),
                  *(f['outcomes']['error'] + f['outcomes']['unknown'] for f in both))


def main() -> None:
    parts = ('speed', 'mixed', 'memory', 'faults')
    args = common.parse_parts(common.parts_parser(
        __doc__, 'all', ('rounds', 3, 'runs of each load, whose median counts'),
        ('times', 2, 'faults of each kind')), parts)
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    for part in args.parts or parts:
        if part == 'faults':
            faults(args.times)
        else:
            with common.cluster(PORT, ('--bootstrap-wait-ms', 0)) as cluster:
                if part == 'speed':
                    speed(cluster, args.rounds)
                elif part == 'mixed':
                    mixed(cluster, args.rounds)
                else:
                    memory(cluster)
        print()


if __name__ == '__main__':
    main()
