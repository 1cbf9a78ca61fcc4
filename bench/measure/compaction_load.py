#!/usr/bin/env python3
"""Measure what compaction costs a SET, and whether the log stays bounded.

Clients overwrite keys at the leader, each as soon as its last SET is answered. The time is
divided into windows of 0.25 s, and those in which any node takes a snapshot are compared with
the others. A latency is the median over the windows of what the leader's INFO reports.
Builds nothing.
"""
import argparse
import contextlib
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple, Sequence

import common
from chart import BLUE, bar, frame
from common import Server

PORT = 17601
WINDOW_S = 0.25


class Sample(NamedTuple):
    at_s: float
    compacts: bool
    log_mib: float  # of the node with the largest log
    us: dict[str, float]  # the percentiles of SET, and their number `n`


def find_leader(servers: Sequence[Server]) -> Server:
    """Ask each: the address that a node in a container names may not be reachable."""
    leaders: list[Server] = []

    def found() -> bool:
        leaders.extend(server for server in servers if server.info()['role'] == 'master')
        return bool(leaders)
    common.wait(found, 'leader')
    return leaders[0]


def run_window(servers: Sequence[Server], leader: Server) -> Sample:
    leader.call((b'CONFIG', b'RESETSTAT'))
    before = [server.info() for server in servers]
    time.sleep(WINDOW_S)
    after = [server.info() for server in servers]
    compacts = any(old['compactions'] != new['compactions'] or
                   '1' in (old['rdb_bgsave_in_progress'], new['rdb_bgsave_in_progress'])
                   for old, new in zip(before, after))
    pairs = after[servers.index(leader)].get('latency_percentiles_usec_write')
    if pairs is None:
        sys.exit('compaction_load: the leader has changed, or has answered no write')
    return Sample(time.monotonic(), compacts,
                  max(int(info['log_size_bytes']) for info in after) / 2**20,
                  {name: float(value) for name, value in
                   (pair.split('=') for pair in pairs.split(','))})


def median(samples: list[Sample], name: str) -> float:
    return statistics.median(sample.us[name] for sample in samples)


def run_span(servers: Sequence[Server], leader: Server, seconds: int,
             table: common.Table) -> list[Sample]:
    samples = [run_window(servers, leader) for _ in range(round(seconds / WINDOW_S))]
    for compacts in True, False:
        if part := [sample for sample in samples if sample.compacts == compacts]:
            table.row('yes' if compacts else 'no', len(part),
                      *(int(median(part, name)) for name in ('n', 'p50', 'p99')),
                      int(max(sample.log_mib for sample in part)))
    return samples


def measure(servers: Sequence[Server], options: argparse.Namespace) -> list[Sample]:
    table = common.Table('compaction', 'windows', 'SETs', 'p50 µs', 'p99 µs', 'largest log, MiB')
    leader = find_leader(servers)
    samples: list[Sample] = []
    load = subprocess.Popen(
        f'redis-benchmark -h {leader.host} -p {leader.port} -t set -q -c {options.clients} '
        f'-r {options.keys} -d {options.bytes} -n 2000000000'.split(), stdout=subprocess.DEVNULL)
    try:
        for _ in range(max(2, options.minutes * 60 // options.span)):
            samples += run_span(servers, leader, options.span, table)
            if load.poll():
                sys.exit('redis-benchmark failed')
    finally:
        load.kill()
        load.wait()
    during, between = ([s for s in samples if s.compacts == compacts] for compacts in (True, False))
    if not during or not between:
        sys.exit('compaction_load: all windows or none had a compaction; change --keys or --bytes')
    on, off = median(during, 'p99'), median(between, 'p99')
    print(f'p99 of SET: {on:.0f} us with compaction, {off:.0f} us without, ratio {on / off:.2f}; '
          f'largest log {max(s.log_mib for s in samples):.0f} MiB')
    return samples


def chart(samples: list[Sample]) -> str:
    """SVG with a bar for each sample."""
    top, width = max(s.log_mib for s in samples), 880 / len(samples)
    bars = (bar(10 + i * width, 310 - 280 * s.log_mib / top, width, 280 * s.log_mib / top,
                BLUE if s.compacts else '#bbb') for i, s in enumerate(samples))
    return frame(f'Largest log over {samples[-1].at_s - samples[0].at_s:.0f} s, '
                 f'at most {top:.0f} MiB; gray: no compaction', 900, 320, *bars)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default, text in (('minutes', 10, 'duration'), ('span', 30, 'seconds of a span'),
                                ('keys', 20000, 'number of keys'),
                                ('bytes', 1000, 'size of a value'),
                                ('clients', 8, 'number of clients')):
        parser.add_argument(f'--{name}', type=int, default=default, metavar='N',
                            help=f'{text} ({default})')
    parser.add_argument('--build', type=Path, default=common.BUILD, metavar='DIR',
                        help='build that has the programs (build/release)')
    parser.add_argument('--endpoints', metavar='HOST:PORT,...',
                        help='use these nodes instead of starting three')
    parser.add_argument('--svg', type=Path, metavar='FILE', help='draw the log over time')
    options = parser.parse_args()
    if options.span < 1:
        parser.error('--span must be at least 1')
    with contextlib.ExitStack() as stack:
        servers: Sequence[Server]
        if options.endpoints:
            servers = [Server(address) for address in options.endpoints.split(',')]
        else:
            servers = stack.enter_context(common.cluster(
                PORT, ('--segment-bytes', '16m'), programs=options.build / 'bin')).nodes
        samples = measure(servers, options)
    if options.svg:
        options.svg.write_text(chart(samples))


if __name__ == '__main__':
    try:
        main()
    except OSError as error:
        sys.exit(f'compaction_load: {error}')
