#!/usr/bin/env python3
"""Measure what concordkv-gateway costs, beside direct connections in the same run.

  speed    requests per second of 50 clients, and the latency of one client
  memory   resident memory of the gateway with 1,000 clients
  faults   the longest wait of a request, and the requests that fail, at each kind of fault

Direct clients connect to the leader, except in `faults`, where they use all nodes.
All parts together take under 2 minutes. `faults` needs the right to create namespaces.
"""
import contextlib
import json
import resource
import socket
import statistics
import subprocess
import sys
import tempfile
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
FAULTS = ('none', 'kill', 'terminate', 'pause', 'partition', 'unplug', 'drop-replies')


class Gateway(Server):
    def __init__(self, cluster: common.Cluster) -> None:
        super().__init__(f'127.0.0.1:{PORT + 10}')
        self.process = subprocess.Popen(
            [BIN / 'concordkv-gateway', '--listen', self.address, '--log-level', 'warn',
             '--endpoints', ','.join(node.address for node in cluster.nodes)])

    def mib(self, field: str) -> float:
        status = Path(f'/proc/{self.process.pid}/status').read_text()
        return int(status.partition(f'{field}:')[2].split()[0]) / 1024


@contextlib.contextmanager
def gateway_of(cluster: common.Cluster) -> Iterator[Gateway]:
    if not (BIN / 'concordkv-gateway').exists():
        sys.exit(f'{BIN}/concordkv-gateway is missing: run scripts/build')
    gateway = Gateway(cluster)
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
    parts = ('speed', 'memory', 'faults')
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
                else:
                    memory(cluster)
        print()


if __name__ == '__main__':
    main()
