"""The setting `loopback` of run.py: clients that send as fast as they get replies.

The leader's processor time shows the limit of a cluster whose nodes and gateways have machines
of their own. Its syncs, packets and wake-ups show how many requests share a batch."""
import argparse
import contextlib
import functools
import json
import re
import shutil
import socket
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Callable, NamedTuple, Sequence

import common
import job_rates
import speed_chart
from common import Node, Server
from results import NOW, REDIS, Results, Row, Sample, arrow, table

N_KEYS, N_GATEWAYS, MIXED_S = 100000, 4, 1
RANDOM, VALUE = '__rand_int__', 'x' * 100
SET, GET, ECHO = f'SET key:{RANDOM} {VALUE}', f'GET key:{RANDOM}', f'ECHO {VALUE}'
INCR = f'INCR counter:{RANDOM}'
COSTS = ('µs', 'syncs', 'packets', 'wake-ups')


class Load(NamedTuple):
    command: str | Callable[[Server], float]  # for redis-benchmark, or a function that gives a rate
    n: int = 0  # requests of redis-benchmark
    pipeline: int = 1
    clients: int = 0  # 0: as --clients says
    place: str = 'gateway'  # the servers that the clients are divided among


def mixed_rate(server: Server, depth: int = 64) -> float:
    """Keep `depth` requests in progress, as the tasks of an application do that share one
    connection. SET and GET alternate, and each reply is checked."""
    pair = common.testbed.encode('SET', 'k', VALUE) + common.testbed.encode('GET', 'k')
    replies = f'+OK\r\n${len(VALUE)}\r\n{VALUE}\r\n'.encode()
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


def lock_rate(kind: str, server: Server) -> float:
    report = common.run(common.LOADS / 'messaging', '-to', server.address, kind)
    return float(json.loads(report)['locks_per_s'])


def at(place: str, loads: dict[str, Load]) -> dict[str, Load]:
    return {f'{place}: {title}': load._replace(place=place) for title, load in loads.items()}


SINGLE = {'SET': Load(SET, 40000), 'GET': Load(GET, 60000)}
BASIC = {**SINGLE, 'SET, pipelines of 16': Load(SET, 400000, 16),
         'GET, pipelines of 16': Load(GET, 600000, 16)}
ONE_CLIENT = {'SET, one client': Load(SET, 2000, 1, 1), 'GET, one client': Load(GET, 6000, 1, 1)}
MIXED = {'SET and GET on one connection': Load(mixed_rate)}
PARTS = {
    'gateway': {**BASIC, 'SET, one pipeline of 50': Load(SET, 60000, 50, 1), **ONE_CLIENT},
    'many': {f'{c[:3]}, 1,000 clients': Load(c, 100000, 1, 1000, 'gateways') for c in (SET, GET)},
    'jobs': {f'jobs of {library.title}': Load(functools.partial(job_rates.measure, library))
             for library in job_rates.QUEUES},
    'echo': {'ECHO': Load(ECHO, 60000), 'ECHO, pipelines of 16': Load(ECHO, 600000, 16),
             'ECHO, one client': Load(ECHO, 6000, 1, 1)},
    'mixed': {**MIXED, **at('leader', MIXED)},
    'direct': at('leader', {**BASIC, 'INCR, pipelines of 16': Load(INCR, 400000, 16),
                            **ONE_CLIENT}),
    'follower': at('follower', BASIC),
    'spread': at('all nodes', SINGLE),
    'alone': at('one node', BASIC),
    'busy': at('busy machine', SINGLE),
    'locks': at('leader', {'locks, a key for each': Load(functools.partial(lock_rate, 'lock')),
                           'locks, one key': Load(functools.partial(lock_rate, 'hot-lock'))}),
    'memory': {'SET, 1,000 clients, one gateway': Load(SET, 50000, 1, 1000)}}
DEFAULT_PARTS = ('gateway', 'many', 'jobs')
# Afterwards all keys exist, and the nodes reuse the segments of their logs.
WARM_UP = (Load(INCR, 600000, 16), Load(SET, 2000000, 16))

# For each place: the leader, and the servers of the clients.
Places = dict[str, tuple[Node, Sequence[Node]]]


def prepare(args: argparse.Namespace) -> None:
    if 'locks' in args.loads:
        common.build_load('messaging')
    if 'jobs' in args.loads:
        if shutil.which('sidekiq') is None:
            sys.exit('sidekiq is missing: run scripts/install-deps check')
        job_rates.build_asynq()


def start(stack: contextlib.ExitStack, programs: Path, port: int, has_single: bool) -> Places:
    enter = stack.enter_context
    cluster = enter(common.cluster(port, programs=programs))
    gateways = [enter(common.Gateway(cluster, port + 10 + n)) for n in range(N_GATEWAYS)]
    leader = enter(cluster.steady_leader())
    places: Places = {'gateway': (leader, gateways[:1]), 'gateways': (leader, gateways),
                      'leader': (leader, [leader]), 'busy machine': (leader, [leader]),
                      'follower': (leader, [common.a_follower(cluster, leader)]),
                      'all nodes': (leader, cluster.nodes)}
    if has_single:
        single = enter(common.cluster(port + 6, programs=programs, ids=(1,))).nodes
        places['one node'] = single[0], single
    return places


def counters(leader: Node) -> Counter[str]:
    """What all threads of the leader have used. Packets are those with data, in and out, on
    the connections that are open now: those of gateways and peers."""
    used = Counter(syncs=int(leader.info().get('log_frames', 0)))
    used['µs'] = round(leader.processor_s() * 1e6)
    for status in Path(f'/proc/{leader.process.pid}/task').glob('*/status'):
        used['wake-ups'] += int(status.read_text().partition('_ctxt_switches:')[2].split()[0])
    for line in common.run('ss', '--tcp', '--info', '--processes', '--oneline', '-n').splitlines():
        if f'pid={leader.process.pid},' in line:
            used['packets'] += sum(map(int, re.findall(r'data_segs_\w+:(\d+)', line)))
    return used


def sample(args: argparse.Namespace, load: Load, leader: Node, servers: Sequence[Node]) -> Sample:
    """Return the rate, the COSTS of 100 requests, and the peak memory of the first server."""
    if not isinstance(load.command, str):
        return {'rate': load.command(servers[0])}
    n, clients = args.requests or load.n, load.clients or args.clients
    options = ('-c', max(1, clients // len(servers)), '-n', max(1, n // len(servers)),
               '-r', N_KEYS, '-P', load.pipeline, *load.command.split())
    before, began = counters(leader), time.monotonic()
    with ThreadPoolExecutor(len(servers)) as pool:
        rates = list(pool.map(lambda s: common.redis_benchmark(s, *options)['rps'], servers))
    rate = rates[0] if len(rates) == 1 else n / (time.monotonic() - began)
    used, status = counters(leader) - before, Path(f'/proc/{servers[0].process.pid}/status')
    return {'rate': rate, 'MiB': int(status.read_text().partition('VmHWM:')[2].split()[0]) / 1024,
            **{name: 100 * used[name] / n for name in COSTS}}


def measure(args: argparse.Namespace, results: Results) -> None:
    with contextlib.ExitStack() as stack:
        targets = {name: start(stack, programs, args.port + 20 * i, 'alone' in args.loads)
                   for i, (name, programs) in enumerate(args.builds.items(), 1)}
        redis = stack.enter_context(common.redis(args.port))
        targets[REDIS] = {place: (redis, len(servers) * [redis])
                          for place, (_, servers) in targets[NOW].items()}
        common.progress('   warming up')
        for leader in {leader for places in targets.values() for leader, _ in places.values()}:
            for load in WARM_UP:
                sample(args, load, leader, [leader])
        for part in args.loads:
            with common.running('sh', '-c', 'while :; do :; done' if part == 'busy' else ':'):
                for title, load in PARTS[part].items():
                    for name in args.rounds * list(targets):
                        results.add(title, name, sample(args, load, *targets[name][load.place]))


def tables(r: Results) -> str:
    return table(('per second; higher is better', 'Redis', 'ConcordKV', 'ratio', 'lowest',
                  'highest', "leader CPU / Redis CPU"),
                 [(row, *map(arrow, (
                     r.values(row, 'rate', REDIS), r.values(row, 'rate'), r.ratios(row, 'rate'),
                     r.ratios(row, 'rate', NOW, pick=min), r.ratios(row, 'rate', NOW, pick=max),
                     r.ratios(row, 'µs')))) for row in r.rows])


def details(r: Results) -> str:
    return table(('leader, for 100 requests', *COSTS, "gateway's peak MiB so far"),
                 [(row, *(arrow(r.values(row, field)) for field in (*COSTS, 'MiB')))
                  for part in ('gateway', 'many', 'memory') for row in PARTS[part]
                  if row in r.rows])


def chart(r: Results) -> str:
    return speed_chart.draw({row: [r.ratios(row, 'rate'), r.ratios(row, 'µs')] for row in r.rows},
                            'Three nodes and a gateway, as a ratio to one Redis that syncs writes',
                            ('rate: more is better', "leader's time: less is better"), 1.3)


def summary(r: Results) -> list[Row]:
    return [('jobs per second of asynq on loopback, to Redis',
             arrow(r.ratios('jobs of asynq', 'rate')))]
