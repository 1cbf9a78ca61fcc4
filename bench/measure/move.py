#!/usr/bin/env python3
"""A move from a running Redis into three nodes on this machine.

  rate    SETs of 100 bytes at rising rates, while concordctl import --follow runs. A rate is
          followed if the lag is below one second when the load ends.
  finish  the pause of --finish under load: as the tool reports it, and as a client sees it
  memory  time of the copy, and peak memory of the tool, at --keys and at ten times as many
"""
import contextlib
import json
import re
import socket
import statistics
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import Iterator

import common
from common import Cluster, Server, Table

PORT = 7961
TICK_S = 0.01
N_LOAD_KEYS = 100000


class Load(threading.Thread):
    """SETs at a fixed rate, until Redis refuses one or `is_ending` is set."""

    def __init__(self, source: Server, rate: int) -> None:
        super().__init__(daemon=True)
        self.source, self.n_per_tick = source, max(1, round(rate * TICK_S))
        self.is_ending, self.n_done, self.accepted_at = False, 0, 0.0
        self.commands = [common.testbed.encode('SET', f'load:{i:06}', 'v' * 100)
                         for i in range(N_LOAD_KEYS)]

    def run(self) -> None:
        with socket.create_connection((self.source.host, int(self.source.port))) as s:
            replies, due = s.makefile('rb'), time.monotonic()
            while not self.is_ending:
                first = self.n_done % (N_LOAD_KEYS - self.n_per_tick)
                s.sendall(b''.join(self.commands[first:first + self.n_per_tick]))
                if replies.read(5 * self.n_per_tick) != b'+OK\r\n' * self.n_per_tick:
                    return
                self.n_done += self.n_per_tick
                self.accepted_at = time.monotonic()
                due += TICK_S
                time.sleep(max(0.0, due - time.monotonic()))


class Move:
    def __init__(self, source: Server, cluster: Cluster) -> None:
        self.source, self.cluster = source, cluster
        self.url = f'redis://{source.address}'
        self.tool = subprocess.Popen(
            [cluster.programs / 'concordctl', 'import', self.url, '--follow', '--quiet',
             '--endpoints', cluster.endpoints()],
            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

    def catch_up(self) -> float:
        """Return the seconds until the cluster has what Redis has now."""
        begin, wanted = time.monotonic(), common.number(self.source, 'master_repl_offset')
        while self.tool.poll() is None:
            found = re.search(r'[0-9a-f]{40} (\d+)', str(self.cluster.nodes[0].call((b'IMPORT',))))
            if found and int(found[1]) >= wanted:
                return time.monotonic() - begin
            time.sleep(TICK_S)
        sys.exit(self.tool.communicate()[1])

    def peak_mib(self) -> float:
        status = Path(f'/proc/{self.tool.pid}/status').read_text()
        return int(status.partition('VmHWM:')[2].split()[0]) / 1024


@contextlib.contextmanager
def moving(n_keys: int) -> Iterator[Move]:
    with common.redis(PORT + 6) as source, common.cluster(PORT) as cluster:
        source.call((b'CONFIG', b'SET', b'appendonly', b'no', b'repl-diskless-sync-delay', b'0',
                     b'repl-backlog-size', b'64mb'))
        for first in range(0, n_keys, 10000):
            source.call([b'MSET', *(word for i in range(first, min(first + 10000, n_keys))
                                    for word in (b'key:%08d' % i, b'v' * 32))])
        move = Move(source, cluster)
        try:
            yield move
        finally:
            move.tool.kill()
            move.tool.communicate()


def measure_rate(rate: int, seconds: int) -> None:
    table = Table('writes/s asked', 'writes/s reached', 'lag at the end', 'followed')
    with moving(1) as move:
        move.catch_up()
        while True:
            load = Load(move.source, rate)
            load.start()
            time.sleep(seconds)
            reached, load.is_ending = load.n_done / seconds, True
            load.join()
            lag_s = move.catch_up()
            table.row(f'{rate:,}', f'{reached:,.0f}', f'{lag_s * 1000:,.0f} ms',
                      'yes' if lag_s < 1 else 'no')
            if lag_s >= 1 or reached < 0.9 * rate:
                return
            rate *= 2


def measure_finish(rate: int, n_keys: int, n_runs: int) -> None:
    reported, seen = [], []
    for _ in range(n_runs):
        with moving(n_keys) as move:
            move.catch_up()
            load = Load(move.source, rate)
            load.start()
            time.sleep(2)
            result = move.cluster.ctl('import', move.url, '--finish', '--output', 'json')
            move.cluster.nodes[0].call((b'SET', b'first', b'write'))
            seen.append((time.monotonic() - load.accepted_at) * 1000)
            reported.append(json.loads(result)['pause_ms'])
    table = Table(f'pause of --finish at {rate:,} writes/s'.ljust(56), 'median', 'longest')
    for name, times in (('until the cluster is open', reported),
                        ('from the last write on Redis to the first on the cluster', seen)):
        table.row(name, f'{statistics.median(times):,.0f} ms', f'{max(times):,.0f} ms')


def measure_memory(n_keys: int) -> None:
    table = Table('keys copied', 'time', 'peak memory of the tool')
    for n in n_keys, 10 * n_keys:
        with moving(n) as move:
            seconds = move.catch_up()
            if [n] != move.cluster.nodes[0].call((b'DBSIZE',)):
                sys.exit('the cluster has another number of keys')
            table.row(f'{n:,}', f'{seconds:.1f} s', f'{move.peak_mib():.1f} MiB')


def main() -> None:
    parser = common.parts_parser(
        __doc__, 'all', ('keys', 1000000, 'keys before the move'),
        ('rate', 20000, 'writes per second: the first of the rates, and that of finish'),
        ('seconds', 20, 'length of each rate'), ('runs', 5, 'of finish'))
    parts = ('rate', 'finish', 'memory')
    args = common.parse_parts(parser, parts)
    for part in args.parts or parts:
        if part == 'rate':
            measure_rate(args.rate, args.seconds)
        elif part == 'finish':
            measure_finish(args.rate, args.keys, args.runs)
        else:
            measure_memory(args.keys)
        print()


if __name__ == '__main__':
    main()
