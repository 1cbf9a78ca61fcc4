#!/usr/bin/env python3
"""Compare three nodes on this machine with one Redis that has `appendfsync always`.
The servers take turns, and each result is the median of the rounds.

  rates     redis-benchmark -c 50 -r 100000 with values of 100 bytes, at the leader and at a
            follower; the lock scripts of bench/loads/messaging; the processor time of a request
  spread    concordkv-bench with clients on all three nodes, as in bench/measure/compare
  scale     memory, restart and throughput with 1 and 10 million keys, as in scale.py
  distance  one client writes through a follower; the nodes are 10 ms apart
  silence   the time without a write when the leader freezes, or is cut off

It prints two tables and draws build/speed/speed.svg. The results of a part stay in build/speed
until it runs again. With --before, other programs take turns too: `0.63 → 0.80`.

Needs root, Go, and `scripts/install-deps bench && scripts/build`. All parts take about
12 minutes, 9 GiB of memory and 12 GiB in $TMPDIR; with --before, twice as long.
"""
import argparse
import contextlib
import itertools
import json
import os
import runpy
import sys
import tempfile
from collections import defaultdict
from pathlib import Path
from statistics import median
from typing import Any, Callable, Iterable, NamedTuple, Sequence

import common
import scale
import speed_chart
from common import ROOT, Server, Table

OUT = ROOT / 'build/speed'
PORT = 17001
N_CLIENTS, N_KEYS, VALUE = 50, 100000, 'x' * 100
RANDOM = '__rand_int__'
PLACES = ('leader', 'follower')
# The functions of two scripts that are no typed modules.
COMPARE, ROUND_TRIPS = (runpy.run_path(str(ROOT / 'bench/measure' / name))
                        for name in ('compare', 'round_trips.py'))


class Load(NamedTuple):
    title: str
    command: str  # for redis-benchmark; a single word is a load of bench/loads/messaging
    pipeline: int = 1
    result: str = 'requests_per_s'  # of bench/loads/messaging


# In this order, each read finds the elements of the writes before it.
LOADS = (Load('SET', f'SET key:{RANDOM} {VALUE}'),
         Load('SET, pipeline of 16', f'SET key:{RANDOM} {VALUE}', 16),
         Load('INCR, pipeline of 16', f'INCR counter:{RANDOM}', 16),
         Load('GET', f'GET key:{RANDOM}'),
         Load('GET, pipeline of 16', f'GET key:{RANDOM}', 16),
         Load('HSET', f'HSET h {RANDOM} {VALUE}'), Load('HGET', f'HGET h {RANDOM}'),
         Load('LPUSH', f'LPUSH l {VALUE}'), Load('LRANGE of 10', 'LRANGE l 0 9'),
         Load('LPOP', 'LPOP l'), Load('SADD', f'SADD s {RANDOM}'),
         Load('ZADD', f'ZADD z {RANDOM} {RANDOM}'), Load('ZRANGE of 10', 'ZRANGE z 0 9'),
         Load('XADD', f'XADD x * field {VALUE}'),
         Load('lock script, a key for each', 'lock'), Load('lock script, one key', 'hot-lock'),
         Load('the same, only locks taken', 'hot-lock', result='locks_per_s'))

# Row, then column, then the value of each round. Columns are `redis`, `now` and `before`;
# in `rates`, a place follows the last two, and `cpu` precedes processor times.
Results = dict[str, dict[str, list[float]]]


def new_results() -> Results:
    return defaultdict(lambda: defaultdict(list))


def progress(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def processor_s(servers: Iterable[Server]) -> float:
    return sum(float(info['used_cpu_user']) + float(info['used_cpu_sys'])
               for info in map(Server.info, servers))


def run_load(load: Load, server: Server, locks: Path) -> tuple[float, float]:
    """Return the requests per second, and their number."""
    if ' ' not in load.command:
        rate = json.loads(common.run(locks, '-to', server.address, '-at', server.address,
                                     '-clients', N_CLIENTS, '-duration', '0.5s',
                                     load.command))[load.result]
        return rate, rate * 0.5
    n = 20000 if load.pipeline == 1 else 300000
    return common.redis_benchmark(server, '-c', N_CLIENTS, '-r', N_KEYS, '-P', load.pipeline,
                                  '-n', n, *load.command.split())['rps'], n


def rates(args: argparse.Namespace) -> Results:
    results, locks = new_results(), common.build_load('messaging')
    with contextlib.ExitStack() as stack:
        redis = stack.enter_context(common.redis(PORT))
        targets: dict[str, tuple[Server, Sequence[Server]]] = {'redis': (redis, (redis,))}
        for i, (name, programs) in enumerate(args.builds.items(), 1):
            cluster = stack.enter_context(common.cluster(PORT + 10 * i, programs=programs))
            leader = stack.enter_context(cluster.steady_leader())
            for place, node in zip(PLACES, (leader, common.a_follower(cluster, leader))):
                targets[f'{name} {place}'] = node, cluster.nodes
        # All keys exist, and the nodes reuse the segments of their logs.
        for (server, _), load in itertools.product(targets.values(), 2 * LOADS[1:3]):
            run_load(load, server, locks)
        for load in LOADS:
            progress(load.title)
            for _, (name, (server, nodes)) in itertools.product(range(args.rounds),
                                                                targets.items()):
                before = processor_s(nodes)
                rate, n = run_load(load, server, locks)
                results[load.title][name].append(rate)
                results[load.title][f'cpu {name}'].append((processor_s(nodes) - before) / n * 1e6)
    return results


def spread(args: argparse.Namespace, kinds: Sequence[str] = ('get', 'set'),
           clients: Sequence[int] = (50, 256)) -> Results:
    results = new_results()
    measure_rate = COMPARE['measure_rate']
    for kind, n, _ in itertools.product(kinds, clients, range(min(3, args.rounds))):
        row = results[f'{kind.upper()}/s, {n} clients on all nodes']
        with contextlib.redirect_stdout(sys.stderr):
            row['redis'].append(measure_rate('redis', kind, n)['rate'])
            for name, programs in args.builds.items():
                os.environ['BENCH_PROGRAM'] = str(programs / 'concordkv')
                row[name].append(measure_rate('concordkv', kind, n)['rate'])
    return results


def sizes(args: argparse.Namespace) -> Results:
    results = new_results()
    for n_keys, (name, programs) in itertools.product(args.keys, args.builds.items()):
        ours, theirs = scale.measure(n_keys, programs=programs, rounds=min(3, args.rounds))
        for title, field, unit, _ in scale.ROWS:
            row = results[f'{n_keys:,} keys: {title}']
            row[name].append(getattr(ours, field) / unit)
            row['redis'].append(getattr(theirs, field) / unit)
    return results


def distance(args: argparse.Namespace) -> Results:
    results = new_results()
    for name, programs in args.builds.items():
        with ROUND_TRIPS['cluster']([10] * len(common.NODES), programs) as (cluster, _):
            follower = common.a_follower(cluster, cluster.leader())
            results['ms for a write through a follower, nodes 10 ms apart'][name].append(
                ROUND_TRIPS['median_ms'](follower, 'set', 1, 10))
    return results


def silence(args: argparse.Namespace) -> Results:
    results, faults = new_results(), {'pause': 'freezes', 'partition': 'is cut off'}
    for name, programs in args.builds.items():
        os.environ['BENCH_PROGRAM'] = str(programs / 'concordkv')
        with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as folder:
            report = json.loads(common.run(
                common.BIN / 'concordkv-bench', '--cluster', 'local', '--out', folder, '--json',
                '--rate', 2000, '--hold', '1200ms', '--gap', '200ms',
                *(f'--fault={fault}:{2 * args.rounds}' for fault in faults)))
        for fault in report['occurrences']:
            results[f'ms without a write when the leader {faults[fault["fault"]]}'][name].append(
                fault['write_outage_ms'])
    return results


def figure(value: float) -> str:
    return f'{value:,.0f}' if value >= 100 else f'{value:.1f}' if value >= 10 else f'{value:.2f}'


def ratio(row: dict[str, list[float]], column: str) -> float:
    return median(row[column]) / median(row['redis'])


def tables(parts: dict[str, Results], builds: Sequence[str], write: Callable[[str], Any]) -> None:
    def cell(row: dict[str, list[float]], column: str, to_redis: bool = False) -> str:
        return ' → '.join(figure(ratio(row, c) if to_redis else median(row[c]))
                          for c in map(column.format, builds) if c in row)
    if 'rates' in parts:
        table = Table(f'{N_CLIENTS} clients'.ljust(27), 'Redis, per s', 'at the leader',
                      'at a follower', 'CPU µs: Redis', 'at the leader', 'at a follower',
                      write=write)
        for title, row in parts['rates'].items():
            table.row(title, figure(median(row['redis'])),
                      *(cell(row, '{} ' + place, True) for place in PLACES),
                      figure(median(row['cpu redis'])),
                      *(cell(row, 'cpu {} ' + place) for place in PLACES))
        write('')
    rows = {t: row for name, part in parts.items() if name != 'rates' for t, row in part.items()}
    if rows:
        table = Table(' ' * max(map(len, rows)), '    Redis', 'ConcordKV'.rjust(10 * len(builds)),
                      'ratio'.rjust(6 * len(builds)), write=write)
        for title, row in rows.items():
            has_peer = 'redis' in row
            table.row(title, figure(median(row['redis'])) if has_peer else '', cell(row, '{}'),
                      cell(row, '{}', True) if has_peer else '')


def chart(results: Results, builds: Sequence[str]) -> str:
    return speed_chart.draw({
        title: [[ratio(row, f'{name} {place}') for name in builds if f'{name} {place}' in row]
                for place in PLACES] for title, row in results.items()},
        'Requests per second, as a ratio to one Redis that syncs every write',
        ('at the leader', 'at a follower'))


def main() -> None:
    parts: dict[str, Callable[[argparse.Namespace], Results]] = {
        'rates': rates, 'spread': spread, 'scale': sizes, 'distance': distance, 'silence': silence}
    parser = common.parts_parser(__doc__, 'all', ('rounds', 5, 'turns of each server'))
    parser.add_argument('--keys', type=common.positive, action='append', metavar='N',
                        help='a size for the part scale (default 1000000 and 10000000)')
    parser.add_argument('--before', type=Path, metavar='DIR',
                        help='folder with concordkv and concordctl of an earlier build')
    parser.add_argument('--page', action='store_true', help='write all results into '
                        'bench/RESULTS.md and docs/speed.svg; measure only the parts named')
    args = common.parse_parts(parser, parts)
    args.keys = args.keys or (1000000, 10000000)
    args.builds = {**({'before': args.before.resolve()} if args.before else {}), 'now': common.BIN}
    ROUND_TRIPS['isolate']()
    common.run('ip', 'link', 'set', 'lo', 'up')
    OUT.mkdir(parents=True, exist_ok=True)
    names = args.parts or ([] if args.page else list(parts))
    for name in names:
        progress(f'## {name}')
        (OUT / f'{name}.json').write_text(json.dumps(parts[name](args)))
    saved = {name: json.loads((OUT / f'{name}.json').read_text())
             for name in (parts if args.page else names) if (OUT / f'{name}.json').exists()}
    tables(saved, list(args.builds), print)
    if 'rates' in saved:
        (OUT / 'speed.svg').write_text(chart(saved['rates'], list(args.builds)))
    if args.page:
        if missing := [name for name in parts if name not in saved]:
            sys.exit(f'results are missing: run bench/measure/speed.py --page {" ".join(missing)}')
        lines: list[str] = []
        tables(saved, ['now'], lines.append)
        common.write_page('speed.py', '\n'.join(lines) + '\n')
        (ROOT / 'docs/speed.svg').write_text(chart(saved['rates'], ['now']))


if __name__ == '__main__':
    main()
