#!/usr/bin/python3
"""Rate limiters and a lease admit no more than their limits, through a gateway and failovers.

The clock of the clients judges every period between two admissions. A slow machine only makes
these periods longer. Arguments: concordctl concordkv."""
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Callable

from testbed import Cluster, Connection, Gateway, expect, take_programs, until

CTL, PROGRAM = take_programs()
DEPTHS = 1, 1, 1, 16, 16, 16  # of the pipelines of each client
N_FAILOVERS, N_RENEWALS = 3, 2
WINDOW_MS = 400  # also the time of a lease
LIMIT = 10  # in a window
SLACK_S = 0.03  # for the rounding and the sampling of the cluster's time

NOW = f"local t = redis.call('TIME') local now = (t[1] * 1e3 + t[2] / 1e3) / {WINDOW_MS}\n"
SCRIPTS = {
    'fixed window': f"""local n = redis.call('INCR', KEYS[1])
        if n == 1 then redis.call('PEXPIRE', KEYS[1], {WINDOW_MS}) end
        return n <= {LIMIT}""",
    'sliding log': NOW + f"""redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - 1)
        if redis.call('ZCARD', KEYS[1]) >= {LIMIT} then return false end
        redis.call('ZADD', KEYS[1], now, t[1] .. ':' .. t[2])
        return true""",
    'token bucket': NOW + f"""local b = redis.call('HMGET', KEYS[1], 'tokens', 'at')
        local tokens = math.min({LIMIT}, (b[1] or 0) + (now - (b[2] or 0)) * {LIMIT})
        if tokens < 1 then return false end
        redis.call('HSET', KEYS[1], 'tokens', tokens - 1, 'at', now)
        return true"""}
RENEW = f"""return redis.call('GET', KEYS[1]) == ARGV[1] and
    redis.call('PEXPIRE', KEYS[1], {WINDOW_MS})"""
# The most admissions in the time of n windows, which may begin at the end of a fixed window.
ALLOWED: dict[str, Callable[[float], int]] = {
    'fixed window': lambda n: LIMIT * (int(n) + 2),
    'sliding log': lambda n: LIMIT * (int(n) + 1),
    'token bucket': lambda n: int(LIMIT * (n + 1))}

Period = tuple[float, float]


class Clients:
    def __init__(self, port: int) -> None:
        self.port, self.stop = port, threading.Event()
        # From each admitted request to its reply; for the lease, while its holder relies on it.
        self.admitted: dict[str, list[Period]] = {name: [] for name in (*SCRIPTS, 'lease')}
        self.refused: set[str] = set()

    def ask(self, connection: Connection, depth: int, name: str, *words: object) -> list[Period]:
        sent = time.monotonic()
        connection.send(*[words] * depth)
        replies = [connection.receive() for _ in range(depth)]
        expect(set(replies) <= {None, 1, 'OK'}, f'a request has failed: {replies}')
        if None in replies:
            self.refused.add(name)
        return [(sent, time.monotonic()) for reply in replies if reply]

    def work(self, number: int, depth: int) -> None:
        with Connection(self.port) as connection:
            while not self.stop.wait(0.01):
                for name, script in SCRIPTS.items():
                    self.admitted[name].extend(
                        self.ask(connection, depth, name, 'EVAL', script, 1, name))
                for sent, received in self.ask(connection, depth, 'lease', 'SET', 'lease', number,
                                               'NX', 'PX', WINDOW_MS):
                    for _ in range(N_RENEWALS):  # then the holder abandons its lease
                        time.sleep(0.05)
                        if renewed := self.ask(connection, 1, 'renewal', 'EVAL', RENEW, 1, 'lease',
                                               number):
                            sent = renewed[0][0]
                    self.admitted['lease'].append((received, sent + WINDOW_MS / 1000 - SLACK_S))

    def have_worked_since(self, moment: float) -> bool:
        """Whether each limiter has refused a request, and has admitted a later one than this."""
        return self.refused.issuperset(self.admitted) and all(
            periods and periods[-1][0] > moment for periods in self.admitted.values())

    def excess(self, name: str) -> int:
        """Return the most admissions above the limit in any period."""
        periods = self.admitted[name]
        if name == 'lease':
            return max(0, *(sum(a <= at < b for a, b in periods) - 1 for at, _ in periods))
        return max(0, *(
            n - ALLOWED[name]((end - start + SLACK_S) * 1000 / WINDOW_MS)
            for start in {a for a, _ in periods}
            for n, end in enumerate(sorted(b for a, b in periods if a >= start), 1)))


class Limiters(unittest.TestCase):
    def test_limits_hold_through_failovers(self) -> None:
        with Cluster(CTL, PROGRAM, 3) as c, ThreadPoolExecutor(len(DEPTHS)) as pool:
            clients = Clients(Gateway(c.start()).port)
            jobs = [pool.submit(clients.work, *client) for client in enumerate(DEPTHS)]
            try:
                for n_left in range(N_FAILOVERS, -1, -1):
                    leader, now = c.start().leader(), time.monotonic()
                    clients.refused.clear()
                    until(lambda: clients.have_worked_since(now) or any(j.done() for j in jobs),
                          'each limiter has admitted and refused under this leader')
                    if n_left > 0:
                        leader.kill()
            finally:
                clients.stop.set()
            for job in jobs:
                job.result()
            self.assertEqual({name: clients.excess(name) for name in clients.admitted},
                             dict.fromkeys(clients.admitted, 0))


unittest.main()
