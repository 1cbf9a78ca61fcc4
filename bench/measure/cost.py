"""The setting `cost` of run.py: the instructions or the processor time of typical requests, as a
ratio to those of one Redis that syncs every write.

Callgrind counts the instructions of all threads outside the kernel, which hardly depend on the load
of the machine. Its profiles stay in build/speed/profiles, for callgrind_annotate. Processor time
includes the kernel, and needs an idle machine.

Equal runs need equal batches. So the data are in memory, all processes share one core, and no
server preempts the clients: it finds all their requests at once. drivers/slow_clock.c keeps the
timers of a slowed server from adding work. A round with a snapshot is repeated, and Redis does
not rewrite its AOF. A run is invalid after an error, a null reply or an election."""
import argparse
import contextlib
import os
import random
import re
import shutil
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import geometric_mean
from typing import Sequence

import common
import cost_loads
from breadth_sides import Connection
from common import Node, Words, testbed
from cost_loads import CROWD, LOADS, Load, Step
from results import REDIS, Results, Row, arrow, table

INSTRUCTIONS, TIME = UNITS = 'instructions', 'time'
COLUMNS = 'one node', 'leader', 'with gateway'
SHIM, PROFILES = common.BUILD / 'bench/libslow_clock.so', common.ROOT / 'build/speed/profiles'
CLOCK_DIVISOR, N_CLOCKS = 50, 8
CPU_CLOCKS = time.CLOCK_PROCESS_CPUTIME_ID, time.CLOCK_THREAD_CPUTIME_ID
ATTEMPTS_MAX, TIMED_ROUNDS = 4, 3  # the latter for each of --rounds
# Callgrind counts each byte of `rep movsb` as an instruction.
TUNABLES = ':'.join(f'glibc.cpu.x86_rep_{name}_threshold={2**30}' for name in ('movsb', 'stosb'))
# Under callgrind, everything would seem slow or sick.
PATIENT = ('--bootstrap-wait-ms', 0, '--replace-sick-leader', 'no', '--request-timeout-ms', 300_000,
           '--slowlog-log-slower-than', 60_000_000)


class Meter:
    """Starts servers so that it can count one unit, and slows their clocks."""

    def __init__(self, unit: str, folder: Path) -> None:
        self.unit, self.folder, self.clock = unit, folder, folder / 'clock'
        self.clock.write_bytes(bytes(8 * (1 + N_CLOCKS)))
        self.prefix: Words = ('chrt', '--batch', 0, 'env', f'LD_PRELOAD={SHIM}',
                              f'SLOW_CLOCK={self.clock}')
        if unit == INSTRUCTIONS:
            self.prefix = (*self.prefix, f'GLIBC_TUNABLES={TUNABLES}', 'valgrind', '--quiet',
                           '--tool=callgrind', f'--callgrind-out-file={folder}/profile.%p',
                           f'--vgdb-prefix={folder}/vgdb')
        self.prefix = [*map(str, self.prefix)]

    def slow_clocks(self) -> None:
        with open(self.clock, 'r+b') as file:
            file.write(struct.pack(f'{1 + N_CLOCKS}q', CLOCK_DIVISOR, *(
                0 if n in CPU_CLOCKS else time.clock_gettime_ns(n) for n in range(N_CLOCKS))))

    def ask_callgrind(self, server: Node, request: str) -> None:
        subprocess.run(['vgdb', f'--vgdb-prefix={self.folder}/vgdb', f'--pid={server.process.pid}',
                        request], check=True, capture_output=True, timeout=common.TIMEOUT_S)

    def begin(self, server: Node) -> float:
        """Return what to subtract from the result of `end`."""
        if self.unit == TIME:
            return 1e6 * server.processor_s()
        self.ask_callgrind(server, 'zero')
        return 0

    def end(self, server: Node, name: str) -> float:
        if self.unit == TIME:
            return 1e6 * server.processor_s()
        self.ask_callgrind(server, 'dump')
        dump, = self.folder.glob(f'profile.{server.process.pid}.*')
        total, = re.findall(rb'^totals: (\d+)', dump.read_bytes(), re.M)
        shutil.move(dump, PROFILES / re.sub(r'\W+', '-', f'{name} {server.label}'))
        return int(total)


def is_success(reply: object) -> bool:
    if isinstance(reply, list):
        return all(map(is_success, reply))
    return reply is not None and not isinstance(reply, testbed.Refusal)


def exchange(clients: Sequence[Connection], steps: Sequence[Step]) -> None:
    """Let each client send its step, and only then read the replies."""
    requests = [b''.join(testbed.encode(*words) for words in step) for step in steps]
    for client, request in zip(clients, requests):
        client.write(request)
    for client, step in zip(clients, steps):
        for words in step:
            if not is_success(reply := client.receive()):
                sys.exit(f'the reply to {words[0]} is {reply!r:.200}')


class Side:
    """The servers that are counted, of which the last gets the requests. `nodes` are all those of
    ConcordKV, the leader first."""

    def __init__(self, stack: contextlib.ExitStack, name: str, servers: Sequence[Node],
                 nodes: Sequence[Node] = ()) -> None:
        self.name, self.servers, self.nodes, self.n_sent = name, servers, nodes, cost_loads.N_KEYS
        self.clients = [stack.enter_context(Connection(int(servers[-1].port), None))
                        for _ in range(CROWD.n_clients)]
        for step in cost_loads.fill():
            exchange(self.clients, [step])
        self.named = [stack.enter_context(Connection(int(servers[-1].port), None))]
        exchange(self.named, [[('AUTH', *cost_loads.LOGIN)]])

    def supply(self, load: Load, n_requests: int) -> None:
        exchange(self.clients, [[words for n in range(n_requests) for words in load.supply(n)]])

    def send(self, load: Load, n_requests: int) -> None:
        _, n_clients, depth, _ = load.shape
        clients = self.named if load.is_named else self.clients
        for _ in range(n_requests // (n_clients * depth)):
            requests = [load.steps(self.n_sent + n) for n in range(n_clients * depth)]
            self.n_sent += len(requests)
            for steps in zip(*requests):
                exchange(clients, [[words for step in steps[n::n_clients] for words in step]
                                   for n in range(n_clients)])

    def snapshots(self) -> list[tuple[str, str]]:
        infos = [node.info() for node in self.nodes]
        if infos and infos[0]['raft_role'] != 'leader':
            sys.exit('the leader has changed, so these results are invalid; run it again')
        return [(info['snapshot_in_progress'], info['snapshot_index']) for info in infos]

    def round(self, meter: Meter, load: Load) -> list[float]:
        """Return the cost of one request for each server."""
        n_requests = load.shape.n_requests
        for _ in range(ATTEMPTS_MAX):
            self.supply(load, n_requests)
            snapshots = self.snapshots()
            starts = [meter.begin(server) for server in self.servers]
            self.send(load, n_requests)
            costs = [(meter.end(server, f'{self.name} {load.title}') - start) / n_requests
                     for server, start in zip(self.servers, starts)]
            if self.snapshots() == snapshots and all(busy == '0' for busy, _ in snapshots):
                return costs
        sys.exit(f'{load.title}: each of {ATTEMPTS_MAX} rounds had a snapshot')


def start(stack: contextlib.ExitStack, meter: Meter, name: str, programs: Path, port: int,
          n_nodes: int) -> Side:
    """Start one node, or several and a gateway. They use two ports each, and node 1 leads."""
    folder = tempfile.mkdtemp(dir=meter.folder)
    cluster = stack.enter_context(common.Cluster(programs, folder, (), ()))
    peers = {n: common.address_in(0, port + 2 * n - 1) for n in range(1, n_nodes + 1)}
    for n, peer in peers.items():
        cluster.add(Node(common.address_in(0, port + 2 * n - 2), programs / 'concordkv', folder, n,
                         '--initial-cluster', ','.join(f'{k}={at}' for k, at in peers.items()),
                         '--election-timeout-ms', 3000 if n == 1 else 60_000, *PATIENT,
                         '--users-need-password', 'no', peer=peer, enter=meter.prefix))
    for node in cluster.nodes:
        node.await_log('node_started')
    for node in cluster.nodes:
        testbed.until(lambda: (info := node.info())['feature_level'] ==
                      info['feature_level_supported'], 'the feature level has risen')
    gateways = [stack.enter_context(common.Gateway(cluster, port + 2 * n_nodes, meter.prefix))
                ] if n_nodes > 1 else []
    return Side(stack, f'{name} {n_nodes}', [cluster.nodes[0], *gateways], cluster.nodes)


def measure_unit(stack: contextlib.ExitStack, args: argparse.Namespace, results: Results,
                 unit: str) -> None:
    folder = stack.enter_context(tempfile.TemporaryDirectory(prefix='concordkv-bench-',
                                                             dir='/dev/shm'))
    meter = Meter(unit, Path(folder))
    server = stack.enter_context(common.Redis(common.address_in(0, args.port), folder,
                                              *common.SYNCED, enter=meter.prefix))
    server.await_log('Ready to accept')
    redis = Side(stack, REDIS, [server])
    builds = {name: (start(stack, meter, name, programs, args.port + 10 * i + 1, 1),
                     start(stack, meter, name, programs, args.port + 10 * i + 3, 3))
              for i, (name, programs) in enumerate(args.builds.items())}
    meter.slow_clocks()
    fields = [f'{unit}: {column}' for column in COLUMNS]
    for load in LOADS:
        for side in redis, *(side for sides in builds.values() for side in sides):
            side.n_sent = cost_loads.N_KEYS  # a repeated round has changed it
            side.supply(load, load.shape.n_requests // 8)
            side.send(load, load.shape.n_requests // 8)
        for _ in range(TIMED_ROUNDS * args.rounds if unit == TIME else 1):
            results.add(load.title, REDIS, dict.fromkeys(fields, redis.round(meter, load)[0]))
            for name, (one, three) in builds.items():
                (alone,), (leader, gateway) = one.round(meter, load), three.round(meter, load)
                results.add(load.title, name, dict(zip(fields, (alone, leader, leader + gateway))))


def prepare(args: argparse.Namespace) -> None:
    if INSTRUCTIONS in args.units and shutil.which('valgrind') is None:
        sys.exit('valgrind is missing: run scripts/install-deps bench')
    if not SHIM.exists():
        sys.exit(f'{SHIM} is missing: run scripts/build')


def measure(args: argparse.Namespace, results: Results) -> None:
    PROFILES.mkdir(exist_ok=True)
    os.sched_setaffinity(0, [random.choice([*os.sched_getaffinity(0)])])
    for unit in args.units:
        with contextlib.ExitStack() as stack:
            measure_unit(stack, args, results, unit)


def unit_table(r: Results, unit: str) -> str:
    fields = [f'{unit}: {column}' for column in COLUMNS]
    ratios = {row: [r.ratios(row, field) for field in fields]
              for row in r.rows if r.ratios(row, fields[0])}
    rows: list[Row] = [(row, arrow(r.values(row, fields[0], REDIS)), *map(arrow, cells))
                       for row, cells in ratios.items()]
    means = [arrow(map(geometric_mean, zip(*column))) for column in zip(*ratios.values())]
    name, of_redis = ('processor time', 'Redis, µs') if unit == TIME else (unit, 'Redis, count')
    return table((f'{name}, ratio to Redis; lower is better', of_redis, *COLUMNS),
                 rows and [*rows, ('**geometric mean**', '', *means)])


def tables(r: Results) -> str:
    return ''.join(unit_table(r, unit) for unit in UNITS)


def summary(r: Results) -> list[Row]:
    return []
