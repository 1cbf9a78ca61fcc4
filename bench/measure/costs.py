#!/usr/bin/env python3
"""Measure what a request costs the leader, beside one Redis with `appendfsync always`.

Three nodes on one small machine compete for its cores. With a machine for each node, the
leader's processor time sets the limit instead. So this command also measures that time, and
one node alone. The servers take turns, and each ratio is the median of the rounds.

  writes   redis-benchmark -c 50 -r 100000 with values of 100 bytes, and a lock script
  reads    concordkv-bench with 50 clients on all three nodes
  restart  a follower with a million keys is killed, and replays its log; Redis loads an RDB
  jobs     the workers of Sidekiq and asynq, as in backlog.py, run 10,000 queued jobs
  busy     SET and GET while a process spins; a node pauses for batches of writes, and yields
           its core for batches of reads, and neither may cost it its share of the processor

--page leaves out the rows that speed.py writes: reads, restart, and the writes of three nodes.
With --before, the programs of an earlier build take turns too, and get their own column.
Needs root, Go, `scripts/install-deps bench`, for jobs `scripts/install-deps check`, and
`scripts/build`. It takes about 5 minutes; with --before, twice as long.
"""
import argparse
import contextlib
import itertools
import shutil
import subprocess
import sys
from pathlib import Path
from statistics import median
from typing import Callable, Iterator

import backlog
import common
import job_rates
import speed
from common import Server, Table
from speed import Results

LOADS = {load.title: load for load in (*speed.LOADS,
                                       speed.Load('LPOP, pipeline of 16', 'LPOP l', 16))}
SET, LPUSH, ZADD, LOCK = 'SET', 'LPUSH', 'ZADD', 'lock script, a key for each'
SETS, INCRS, LPOPS = (f'{name}, pipeline of 16' for name in ('SET', 'INCR', 'LPOP'))
ALONE, LEADER, THREE = 'one node, per s', 'processor time of the leader', 'three nodes, per s'
ROWS = {ALONE: (SET, LPUSH, SETS, INCRS, LPOPS), LEADER: (SET, LPUSH, SETS, INCRS),
        THREE: (SET, ZADD, LOCK, SETS, INCRS)}
REFILL = speed.Load('', f'LPUSH l {speed.VALUE}', 16)  # as many elements as LPOPS takes
JOB_ROUNDS_MAX = 3

# The name of a column, its server, and the kinds of rows that the server gives.
Target = tuple[str, Server, tuple[str, ...]]


@contextlib.contextmanager
def servers(args: argparse.Namespace) -> Iterator[list[Target]]:
    """Run Redis, and one node and three nodes of each build."""
    with contextlib.ExitStack() as stack:
        targets: list[Target] = [
            ('redis', stack.enter_context(common.redis(speed.PORT)), tuple(ROWS))]
        sizes = ((common.NODES[:1], (ALONE,)), (common.NODES, (LEADER, THREE)))
        for i, (name, (ids, kinds)) in enumerate(itertools.product(args.builds, sizes), 1):
            cluster = stack.enter_context(
                common.cluster(speed.PORT + 10 * i, programs=args.builds[name], ids=ids))
            targets.append((name, stack.enter_context(cluster.steady_leader()), kinds))
        yield targets


def add_rate(results: Results, title: str, target: Target, rate: float) -> None:
    name, _, kinds = target
    for kind in kinds:
        if kind != LEADER:
            results[f'{kind}: {title}'][name].append(rate)


def writes(args: argparse.Namespace) -> Results:
    results, locks = speed.new_results(), common.build_load('messaging')
    for kind, title in ((kind, title) for kind, titles in ROWS.items() for title in titles):
        results[f'{kind}: {title}'].clear()  # the order of the rows
    with servers(args) as targets:
        # All keys exist, and the nodes reuse the segments of their logs.
        for (_, server, _), title in itertools.product(targets, 2 * (SETS, INCRS)):
            speed.run_load(LOADS[title], server, locks)
        for title in (SET, SETS, INCRS, LPUSH, ZADD, LOCK, LPOPS):
            speed.progress(title)
            for _, (name, server, kinds) in itertools.product(range(args.rounds), targets):
                if not (wanted := [kind for kind in kinds if title in ROWS[kind]]):
                    continue
                if title == LPOPS:
                    speed.run_load(REFILL, server, locks)
                before = speed.processor_s((server,))
                rate, n = speed.run_load(LOADS[title], server, locks)
                used_us = (speed.processor_s((server,)) - before) / n * 1e6
                for kind in wanted:
                    results[f'{kind}: {title}'][name].append(used_us if kind == LEADER else rate)
    return results


def reads(args: argparse.Namespace) -> Results:
    return speed.spread(args, ('get',), (speed.N_CLIENTS,))


def restart(args: argparse.Namespace) -> Results:
    args.keys = (1000000,)
    return {title: row for title, row in speed.sizes(args).items() if 'with the log' in title}


def jobs(args: argparse.Namespace) -> Results:
    results = speed.new_results()
    with servers(args) as targets:
        for library in job_rates.QUEUES:
            speed.progress(library.title)
            for _, target in itertools.product(range(min(JOB_ROUNDS_MAX, args.rounds)), targets):
                add_rate(results, f'jobs of {library.title}', target,
                         job_rates.measure(library, target[1]))
    return results


def busy(args: argparse.Namespace) -> Results:
    results, locks = speed.new_results(), common.build_load('messaging')
    with servers(args) as targets:
        for _, server, _ in 2 * targets:
            speed.run_load(LOADS[SETS], server, locks)
        spinner = subprocess.Popen(['sh', '-c', 'while :; do :; done'])
        try:
            for title, _, target in itertools.product((SET, 'GET'), range(args.rounds), targets):
                add_rate(results, f'{title} next to a busy program', target,
                         speed.run_load(LOADS[title], target[1], locks)[0])
        finally:
            spinner.kill()
            spinner.wait()
    return results


def page_rows(parts: dict[str, Results]) -> Results:
    """The rows that speed.py does not write into the page."""
    repeated = {*parts['reads'], *parts['restart'], *(f'{THREE}: {t}' for t in ROWS[THREE])}
    return {title: row for part in parts.values() for title, row in part.items()
            if title not in repeated}


def show(results: Results, builds: list[str], write: Callable[[str], object]) -> None:
    table = Table('to Redis'.ljust(max(map(len, results))), 'Redis', *builds, 'lowest', 'highest',
                  write=write)
    for title, row in results.items():
        ratios = {name: [ours / theirs for ours, theirs in zip(row[name], row['redis'])]
                  for name in builds}
        table.row(title, speed.figure(median(row['redis'])) + (' µs' if LEADER in title else ''),
                  *(f'{median(ratios[name]):.2f}' for name in builds),
                  f'{min(ratios["now"]):.2f}', f'{max(ratios["now"]):.2f}')


def main() -> None:
    parts = {'writes': writes, 'reads': reads, 'restart': restart, 'jobs': jobs, 'busy': busy}
    parser = common.parts_parser(__doc__, 'all', ('rounds', 7, 'turns of each server'))
    parser.add_argument('--before', type=Path, metavar='DIR',
                        help='folder with concordkv and concordctl of an earlier build')
    parser.add_argument('--page', action='store_true',
                        help='also write the results into bench/RESULTS.md')
    args = common.parse_parts(parser, parts)
    if args.page and args.parts:
        parser.error('--page needs all parts')
    args.builds = {**({'before': args.before.resolve()} if args.before else {}), 'now': common.BIN}
    names = args.parts or list(parts)
    if 'jobs' in names:
        if shutil.which('sidekiq') is None:
            sys.exit('sidekiq is missing: run scripts/install-deps check')
        backlog.build_asynq()  # may need the network
    speed.ROUND_TRIPS['isolate']()
    common.run('ip', 'link', 'set', 'lo', 'up')
    results: dict[str, Results] = {}
    for name in names:
        speed.progress(f'## {name}')
        results[name] = parts[name](args)
    show({title: row for part in results.values() for title, row in part.items()},
         list(args.builds), print)
    if args.page:
        lines: list[str] = []
        show(page_rows(results), ['now'], lines.append)
        common.write_page('costs.py', '\n'.join(lines) + '\n')


if __name__ == '__main__':
    main()
