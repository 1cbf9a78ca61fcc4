#!/usr/bin/env python3
"""Measure what a request costs the leader, beside one Redis with `appendfsync always`.

Three nodes on one small machine compete for its cores. With a machine for each node, the
leader's processor time sets the limit instead. So this command also measures that time, and
one node alone. The servers take turns, and each ratio is the median of the rounds.

  writes   redis-benchmark -c 50 -r 100000 with values of 100 bytes, and a lock script
  reads    concordkv-bench with 50 clients on all three nodes
  restart  a follower with a million keys is killed, and replays its log; Redis loads an RDB

With --before, the programs of an earlier build take turns too, and get their own column.
Needs root, Go, and `scripts/install-deps bench && scripts/build`. It takes about 3 minutes;
with --before, twice as long.
"""
import argparse
import contextlib
import itertools
from pathlib import Path
from statistics import median
from typing import Callable

import common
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


def writes(args: argparse.Namespace) -> Results:
    results, locks = speed.new_results(), common.build_load('messaging')
    for kind, title in ((kind, title) for kind, titles in ROWS.items() for title in titles):
        results[f'{kind}: {title}'].clear()  # the order of the rows
    with contextlib.ExitStack() as stack:
        # The name of a column, its server, and the kinds of rows that the server gives.
        targets: list[tuple[str, Server, tuple[str, ...]]] = [
            ('redis', stack.enter_context(common.redis(speed.PORT)), tuple(ROWS))]
        sizes = ((common.NODES[:1], (ALONE,)), (common.NODES, (LEADER, THREE)))
        for i, (name, (ids, kinds)) in enumerate(itertools.product(args.builds, sizes), 1):
            cluster = stack.enter_context(
                common.cluster(speed.PORT + 10 * i, programs=args.builds[name], ids=ids))
            targets.append((name, stack.enter_context(cluster.steady_leader()), kinds))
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
    parts = {'writes': writes, 'reads': reads, 'restart': restart}
    parser = common.parts_parser(__doc__, 'all', ('rounds', 7, 'turns of each server'))
    parser.add_argument('--before', type=Path, metavar='DIR',
                        help='folder with concordkv and concordctl of an earlier build')
    parser.add_argument('--page', action='store_true',
                        help='also write the results into docs/BENCHMARKS.md')
    args = common.parse_parts(parser, parts)
    if args.page and args.parts:
        parser.error('--page needs all parts')
    args.builds = {**({'before': args.before.resolve()} if args.before else {}), 'now': common.BIN}
    speed.ROUND_TRIPS['isolate']()
    common.run('ip', 'link', 'set', 'lo', 'up')
    results: Results = {}
    for name in args.parts or parts:
        speed.progress(f'## {name}')
        results.update(parts[name](args))
    show(results, list(args.builds), print)
    if args.page:
        lines: list[str] = []
        show(results, ['now'], lines.append)
        common.write_page('costs.py', '\n'.join(lines) + '\n')


if __name__ == '__main__':
    main()
