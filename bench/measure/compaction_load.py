#!/usr/bin/env python3
"""Measure what compaction costs a SET, and whether the log stays bounded.

Clients overwrite keys at the leader, each as soon as its last SET is answered. Spans with
and without compaction take turns, so that other load on the machine falls on both alike.
Without compaction, its limits are out of reach; the backlog is compacted before the next
span. Latencies are those of the leader's INFO. Builds nothing.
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
from common import Server

PORT = 17601


class Sample(NamedTuple):
    at_s: float
    compacts: bool
    log_mib: float  # of the node with the largest log


def find_leader(servers: Sequence[Server]) -> Server:
    """Ask each: the address that a node in a container names may not be reachable."""
    leaders: list[Server] = []

    def found() -> bool:
        leaders.extend(server for server in servers if server.info()['role'] == 'master')
        return bool(leaders)
    common.wait(found, 'leader')
    return leaders[0]


def run_span(servers: Sequence[Server], compacts: bool,
             options: argparse.Namespace) -> tuple[dict[str, str], list[Sample]]:
    """Return the leader's INFO after the span, and a sample for each second."""
    for server in servers:
        server.call((b'CONFIG', b'SET', b'snapshot-log-bytes', b'64m' if compacts else b'1024g'),
                    (b'CONCORDKV', b'COMPACT'))
    leader = find_leader(servers)
    leader.call((b'CONFIG', b'RESETSTAT'))
    load = subprocess.Popen(
        f'redis-benchmark -h {leader.host} -p {leader.port} -t set -q -c {options.clients} '
        f'-r {options.keys} -d {options.bytes} -n 100000000'.split(), stdout=subprocess.DEVNULL)
    samples = []
    try:
        for _ in range(options.span):
            time.sleep(1)
            size = max(int(server.info()['log_size_bytes']) for server in servers)
            samples.append(Sample(time.monotonic(), compacts, size / 2**20))
        if load.poll():
            sys.exit('redis-benchmark failed')
    finally:
        load.kill()
        load.wait()
    return leader.info(), samples


def measure(servers: Sequence[Server], options: argparse.Namespace) -> list[Sample]:
    table = common.Table('compaction', 'SET/s', 'p50 µs', 'p99 µs', 'p99.9 µs',
                         'largest log, MiB', 'compactions')
    p99s: dict[bool, list[float]] = {True: [], False: []}
    samples: list[Sample] = []
    for i in range(max(2, options.minutes * 60 // options.span)):
        compacts = i % 2 == 0
        info, span = run_span(servers, compacts, options)
        us = dict(pair.split('=') for pair in info['latency_percentiles_usec_write'].split(','))
        table.row('on' if compacts else 'off', int(us['n']) // options.span, us['p50'], us['p99'],
                  us['p99.9'], int(max(s.log_mib for s in span)), info['compactions'])
        p99s[compacts].append(float(us['p99']))
        samples += span
    on, off = statistics.mean(p99s[True]), statistics.mean(p99s[False])
    print(f'p99 of SET: {on:.0f} us with compaction, {off:.0f} us without, ratio {on / off:.2f}; '
          f'largest log {max(s.log_mib for s in samples if s.compacts):.0f} MiB')
    return samples


def chart(samples: list[Sample]) -> str:
    """SVG with a bar for each sample."""
    top, width = max(s.log_mib for s in samples), 880 / len(samples)
    bars = ''.join(
        f'<rect x="{10 + i * width:.1f}" y="{310 - 280 * s.log_mib / top:.1f}" '
        f'width="{width:.1f}" height="{280 * s.log_mib / top:.1f}" '
        f'fill="{"#1f77b4" if s.compacts else "#bbb"}"/>\n' for i, s in enumerate(samples))
    return ('<svg xmlns="http://www.w3.org/2000/svg" width="900" height="320" '
            f'font-family="sans-serif" font-size="12">\n<text x="10" y="18">Largest log over '
            f'{samples[-1].at_s - samples[0].at_s:.0f} s, at most {top:.0f} MiB; '
            f'gray: compaction off</text>\n{bars}</svg>\n')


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
