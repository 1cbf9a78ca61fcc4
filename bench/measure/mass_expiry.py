#!/usr/bin/env python3
"""Measure the delay of requests while a million keys expire in the same millisecond.

One client sends GET, SET and a script in turn to the leader of three nodes: for 5 s before the keys
expire, and then until all are deleted. Takes about a minute; run it on an idle machine. Exits with
1 if a request takes 20 ms longer than the median of its kind before the expiry."""
import argparse
import statistics
import sys
import time
from pathlib import Path
from typing import Callable

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / 'tests/lib'))

import common  # noqa: E402
from testbed import Cluster, Connection, expect  # type: ignore  # noqa: E402

KEYS, CHUNK, DELAY_MS_MAX = 1000000, 1000, 20
LOAD_S, BEFORE_S, SWEEP_S_MAX = 30, 5, 75
REQUESTS = ('GET', 'k'), ('SET', 'k', 1), ('EVAL', "return redis.call('INCR', KEYS[1])", 1, 'n')


def probe(connection: Connection, title: str, goes_on: Callable[[], bool]) -> list[list[float]]:
    """Print and return the milliseconds of each kind of request."""
    times: list[list[float]] = [[] for _ in REQUESTS]
    while goes_on():
        for request, ms in [*zip(REQUESTS, times)] * 10:
            start = time.monotonic()
            connection.call(*request)
            ms.append(1000 * (time.monotonic() - start))
    for request, ms in zip(REQUESTS, times):
        print(f'{title}: {len(ms)} {request[0]}; median {statistics.median(ms):.1f} ms, p99 '
              f'{sorted(ms)[len(ms) * 99 // 100]:.1f} ms, longest {max(ms):.1f} ms', flush=True)
    return times


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--bin', type=Path, default=common.BIN, help='folder of the programs')
    programs = parser.parse_args().bin
    with Cluster(str(programs / 'concordctl'), programs / 'concordkv', 3,
                 '--segment-bytes', '64m') as cluster:
        connection = cluster.enter_context(Connection(cluster.start().leader().port))
        expiry = int(time.time()) + LOAD_S + BEFORE_S
        print(f'writing {KEYS} keys, which expire in {LOAD_S + BEFORE_S} s', flush=True)
        for first in range(0, KEYS, CHUNK):
            pairs = (word for i in range(first, first + CHUNK) for word in (f'key:{i}', 'v' * 32))
            connection.call('MSETEX', CHUNK, *pairs, 'EXAT', expiry)
        left_s = expiry - BEFORE_S - time.time()
        expect(left_s > 0, 'invalid run: writing the keys took too long')
        time.sleep(left_s)

        def has_keys() -> bool:
            expect(time.time() < expiry + SWEEP_S_MAX, 'the keys are not deleted in time')
            return f'expired_keys:{KEYS}\r' not in connection.call('INFO', 'stats')

        before = probe(connection, 'before', lambda: time.time() < expiry - 0.5)
        connection.call('CONFIG', 'RESETSTAT')
        during = probe(connection, 'during', has_keys)
        delay_ms = max(max(ms) - statistics.median(usual) for usual, ms in zip(before, during))
        print(f'deleted in {time.time() - expiry:.1f} s; longest delay {delay_ms:.1f} ms')
        cpu_ms = int(cluster.leader().info()['loop_cpu_us_max']) / 1000
        print(f'longest iteration of the event loop: {cpu_ms:.1f} ms of processor time')
    return int(delay_ms > DELAY_MS_MAX)


if __name__ == '__main__':
    sys.exit(main())
