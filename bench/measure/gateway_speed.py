#!/usr/bin/env python3
"""Compare three nodes behind a gateway with one Redis that has `appendfsync always`.

The load is redis-benchmark -r 100000 with values of 100 bytes, by default from 50 clients.
The servers take turns, and each ratio is the median of the rounds. The leader's processor
time shows the limit of a cluster whose nodes and gateways have machines of their own.

  gateway  SET and GET: singly, in pipelines, and from one client
  many     1,000 clients on four gateways
  echo     requests that need no log and no other node: the cost of the gateway's hop
  mixed    one connection with half reads and half writes
  jobs     the workers of Sidekiq and asynq run 10,000 queued jobs
  direct   connections to the leader, without a gateway

It also prints what a batch costs the leader, and draws build/speed/gateway.svg.
Needs root, `scripts/install-deps bench` and `scripts/build`; for jobs also Go and
`scripts/install-deps check`. It takes about 4 minutes; with --before, 6.
"""
import contextlib
import functools
import re
import resource
import shutil
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median
from typing import Callable, Iterator, NamedTuple, Sequence

import backlog
import common
import gateway
import job_rates
import speed
import speed_chart
from common import Server, Table
from speed import RANDOM, VALUE

N_GATEWAYS, MIXED_DEPTH = 4, 64
SET, GET = f'SET key:{RANDOM} {VALUE}', f'GET key:{RANDOM}'
INCR, ZADD = f'INCR counter:{RANDOM}', f'ZADD z {RANDOM} {RANDOM}'
ECHO = f'ECHO {VALUE}'
COSTS = ('syncs', 'packets', 'wake-ups')


class Target(NamedTuple):
    """A cluster with its gateways; or one Redis, which has all roles."""
    leader: Server
    pid: int
    gateways: Sequence[Server]


# A load returns its rate, and the number of its requests; 0: unknown.
Load = Callable[[Target], tuple[float, int]]
# For each load and server, the rounds: `rate`, and for one request `us` and the COSTS.
Rounds = dict[str, list[dict[str, float]]]


def benchmark(command: str, n: int, clients: int = speed.N_CLIENTS, pipeline: int = 1,
              n_gateways: int = 1) -> Load:
    """Divide the clients among the gateways; without one, they connect to the leader."""
    def run(target: Target) -> tuple[float, int]:
        servers = target.gateways[:n_gateways] or (target.leader,)
        began = time.monotonic()
        with ThreadPoolExecutor(len(servers)) as pool:
            rates = list(pool.map(lambda server: common.redis_benchmark(
                server, '-c', clients // len(servers), '-r', speed.N_KEYS, '-P', pipeline,
                '-n', n // len(servers), *command.split())['rps'], servers))
        return rates[0] if len(rates) == 1 else n / (time.monotonic() - began), n
    return run


def mixed(target: Target) -> tuple[float, int]:
    return gateway.mixed_rate(target.gateways[0], MIXED_DEPTH), 0


def jobs(library: backlog.Library, target: Target) -> tuple[float, int]:
    return job_rates.measure(library, target.gateways[0]), 0


PARTS: dict[str, dict[str, Load]] = {
    'gateway': {'SET': benchmark(SET, 40000), 'GET': benchmark(GET, 60000),
                'SET, pipelines of 16': benchmark(SET, 400000, pipeline=16),
                'GET, pipelines of 16': benchmark(GET, 600000, pipeline=16),
                'SET, one pipeline of 50': benchmark(SET, 60000, 1, 50),
                'SET, one client': benchmark(SET, 2000, 1),
                'GET, one client': benchmark(GET, 6000, 1)},
    'many': {f'{command[:3]}, 1,000 clients': benchmark(command, 100000, 1000, 1, N_GATEWAYS)
             for command in (SET, GET)},
    'echo': {'ECHO': benchmark(ECHO, 60000),
             'ECHO, pipelines of 16': benchmark(ECHO, 600000, pipeline=16),
             'ECHO, one client': benchmark(ECHO, 6000, 1)},
    'mixed': {'both on one connection': mixed},
    'jobs': {f'jobs of {library.title}': functools.partial(jobs, library)
             for library in job_rates.QUEUES},
    'direct': {'direct SET': benchmark(SET, 40000, n_gateways=0),
               'direct ZADD': benchmark(ZADD, 40000, n_gateways=0),
               'direct SET, pipelines': benchmark(SET, 400000, pipeline=16, n_gateways=0),
               'direct INCR, pipelines': benchmark(INCR, 400000, pipeline=16, n_gateways=0)}}
# Afterwards all keys exist, and the nodes reuse the segments of their logs.
WARM_UP = (benchmark(INCR, 600000, pipeline=16), benchmark(SET, 2000000, pipeline=16))


@contextlib.contextmanager
def start(builds: dict[str, Path]) -> Iterator[dict[str, Target]]:
    with contextlib.ExitStack() as stack:
        redis = stack.enter_context(common.redis(speed.PORT))
        targets = {'redis': Target(redis, redis.process.pid, N_GATEWAYS * (redis,))}
        for i, (name, programs) in enumerate(builds.items(), 1):
            port = speed.PORT + 20 * i
            cluster = stack.enter_context(common.cluster(port, programs=programs))
            gateways = [stack.enter_context(gateway.gateway_of(cluster, port + 10 + n))
                        for n in range(N_GATEWAYS)]
            leader = stack.enter_context(cluster.steady_leader())
            targets[name] = Target(leader, leader.process.pid, gateways)
        yield targets


def counters(target: Target) -> Counter[str]:
    """What all threads of the leader have used. Packets are those with data, in and out, on
    the connections that are open now: those of gateways and peers."""
    used = Counter(syncs=int(target.leader.info().get('log_frames', 0)))
    used['us'] = round(speed.processor_s((target.leader,)) * 1e6)
    for status in Path(f'/proc/{target.pid}/task').glob('*/status'):
        used['wake-ups'] += int(status.read_text().partition('_ctxt_switches:')[2].split()[0])
    for line in common.run('ss', '--tcp', '--info', '--processes', '--oneline', '-n').splitlines():
        if f'pid={target.pid},' in line:
            used['packets'] += sum(map(int, re.findall(r'data_segs_\w+:(\d+)', line)))
    return used


def measure(load: Load, target: Target) -> dict[str, float]:
    before = counters(target)
    rate, n = load(target)
    after = counters(target)
    return {'rate': rate, **{name: (after[name] - before[name]) / n for name in after if n > 0}}


def ratios(rounds: Rounds, build: str, field: str) -> list[float]:
    return [ours[field] / theirs[field]
            for ours, theirs in zip(rounds[build], rounds['redis']) if field in ours]


def medians(rounds: Rounds, builds: Sequence[str], field: str) -> list[float]:
    return [median(found) for build in builds if (found := ratios(rounds, build, field))]


def show_ratios(results: dict[str, Rounds], builds: Sequence[str]) -> None:
    table = Table('load'.ljust(24), 'Redis, per s', 'rate to Redis', 'lowest', 'highest',
                  "leader's time to Redis")
    for title, rounds in results.items():
        rate, used = (' → '.join(f'{ratio:.2f}' for ratio in medians(rounds, builds, field))
                      for field in ('rate', 'us'))
        table.row(title, speed.figure(median(r['rate'] for r in rounds['redis'])), rate,
                  *(f'{bound(ratios(rounds, "now", "rate")):.2f}' for bound in (min, max)), used)


def show_costs(results: dict[str, Rounds], builds: Sequence[str]) -> None:
    width = 8 * len(builds)
    table = Table('leader, for 100 requests', *(name.rjust(width) for name in ('µs', *COSTS)))
    for title in (*PARTS['gateway'], *PARTS['many']):
        if title in results:
            table.row(title, *(' → '.join(
                speed.figure(100 * median(r[field] for r in results[title][build]))
                for build in builds) for field in ('us', *COSTS)))


def chart(results: dict[str, Rounds], builds: Sequence[str]) -> str:
    return speed_chart.draw(
        {title: [medians(rounds, builds, field) for field in ('rate', 'us')]
         for title, rounds in results.items()},
        'Three nodes and a gateway, as a ratio to one Redis that syncs every write',
        ('rate: more is better', "leader's time: less is better"))


def main() -> None:
    parser = common.parts_parser(__doc__, 'all', ('rounds', 5, 'turns of each server'))
    parser.add_argument('--before', type=Path, metavar='DIR',
                        help='folder with the programs of an earlier build, which take turns too')
    parser.add_argument('--page', action='store_true', help='also draw docs/gateway.svg')
    args = common.parse_parts(parser, PARTS)
    if args.page and args.parts:
        parser.error('--page needs all parts')
    builds = {**({'before': args.before.resolve()} if args.before else {}), 'now': common.BIN}
    if 'jobs' in (args.parts or PARTS):
        if shutil.which('sidekiq') is None:
            sys.exit('sidekiq is missing: run scripts/install-deps check')
        backlog.build_asynq()  # may need the network
    speed.ROUND_TRIPS['isolate']()
    common.run('ip', 'link', 'set', 'lo', 'up')
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    results: dict[str, Rounds] = {}
    with start(builds) as targets:
        for name, target in targets.items():
            speed.progress(f'warming up: {name}')
            for load in WARM_UP:
                load(target)
        for title, load in (item for part in args.parts or PARTS for item in PARTS[part].items()):
            speed.progress(title)
            results[title] = {name: [] for name in targets}
            for name in args.rounds * list(targets):
                results[title][name].append(measure(load, targets[name]))
    show_ratios(results, list(builds))
    print()
    show_costs(results, list(builds))
    speed.OUT.mkdir(parents=True, exist_ok=True)
    (speed.OUT / 'gateway.svg').write_text(chart(results, list(builds)))
    if args.page:
        (common.ROOT / 'docs/gateway.svg').write_text(chart(results, ['now']))


if __name__ == '__main__':
    main()
