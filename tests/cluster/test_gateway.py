#!/usr/bin/env python3
"""Clients of concordkv-gateway, while the nodes behind it fail.

Arguments: concordctl, concordkv. The gateway is in the folder of concordkv."""
import contextlib
import os
import signal
import socket
import subprocess
import threading
import unittest
from pathlib import Path
from typing import Any, Callable, Iterator

from testbed import (Cluster, Connection, Node, Refusal, inline, take_programs, until)

CTL, PROGRAM = take_programs()
GATEWAY = str(Path(PROGRAM).with_name('concordkv-gateway'))


class Gateway(Node):
    def __init__(self, cluster: Cluster, *options: object, at: Any = None) -> None:
        super().__init__(GATEWAY, cluster.dir, label=f'gateway{len(os.listdir(cluster.dir))}')
        endpoints = ','.join(node.address for node in at or cluster.nodes)
        self.options = ['--endpoints', endpoints, '--wait-ms', '30s', *options]
        cluster.enter_context(self).start().until_logged('gateway_started')

    def command(self, *options: object) -> list[str]:
        return [*map(str, (GATEWAY, '--listen', self.address, '--http-listen', self.http,
                           *self.options, *options))]

    def metric(self, name: str) -> int:
        return int(self.page('/metrics')[2].split(f'\nconcordkv_gateway_{name} ')[1].split()[0])


class Load(contextlib.AbstractContextManager['Load']):
    """Clients whose replies are known exactly, if each request runs once and in order."""

    def __init__(self, port: int, *login: str) -> None:
        self.port, self.login, self.ends = port, login, False
        self.errors: list[BaseException] = []
        self.subscriber = self.connect()
        self.subscriber.call('SUBSCRIBE', 'news')
        steps = [self.count, self.pipeline, self.transact, self.script, self.watch, self.produce,
                 self.consume, self.listen]
        self.done = {step.__name__: 0 for step in steps}
        self.threads = [threading.Thread(target=self.run, args=(s,), daemon=True) for s in steps]
        for thread in self.threads:
            thread.start()

    def connect(self) -> Connection:
        c = Connection(self.port)
        if self.login:
            c.call('AUTH', *self.login)
        c.call('SELECT', 3)
        c.call('CLIENT', 'SETNAME', 'load')
        return c

    def run(self, step: Callable[[Connection, int], tuple[object, object]]) -> None:
        name = step.__name__
        follows = name in ('consume', 'listen')
        try:
            with self.connect() as c:
                while self.done['produce'] > self.done[name] or not self.ends if follows else (
                        not self.ends):
                    got, expected = step(c, self.done[name] + 1)
                    assert got == expected, f'{name}: {got} instead of {expected}'
                    self.done[name] += 1
                assert c.call('CLIENT', 'GETNAME') == 'load'
        except (AssertionError, Refusal, OSError) as error:
            self.errors.append(error)

    def count(self, c: Connection, n: int) -> tuple[object, object]:
        return c.call('INCR', 'count'), n

    def pipeline(self, c: Connection, n: int) -> tuple[object, object]:
        c.send(['LPOP', 'own'], ['RPUSH', 'own', n], ['INCR', 'p'], ['GET', 'p'], ['INCR', 'p'],
               ['LPOP', 'own'])
        return [c.receive() for _ in range(6)], [None, 1, 2 * n - 1, str(2 * n - 1), 2 * n, str(n)]

    def transact(self, c: Connection, n: int) -> tuple[object, object]:
        c.call('MULTI')
        c.call('INCR', 't')
        c.send(['GET', 't'], ['EXEC'])
        return [c.receive(), c.receive()], ['QUEUED', [n, str(n)]]

    def script(self, c: Connection, n: int) -> tuple[object, object]:
        return c.call('EVAL', 'return redis.call("INCR", KEYS[1])', 1, 's'), n

    def watch(self, c: Connection, n: int) -> tuple[object, object]:
        for _ in range(100):
            c.call('WATCH', 'w')
            c.send(['MULTI'], ['INCR', 'w'], ['EXEC'])
            if (reply := [c.receive() for _ in range(3)][2]) is not None:
                break
        return reply, [n]

    def produce(self, c: Connection, n: int) -> tuple[object, object]:
        c.call('RPUSH', 'jobs', n)
        return c.call('PUBLISH', 'news', n) >= 0, True

    def consume(self, c: Connection, n: int) -> tuple[object, object]:
        return c.call('BLPOP', 'jobs', 0), ['jobs', str(n)]

    def listen(self, _: Connection, n: int) -> tuple[object, object]:
        return self.subscriber.receive(), ['message', 'news', str(n)]

    def progress(self) -> None:
        before = dict(self.done)
        until(lambda: self.errors or all(self.done[k] >= n + 5 for k, n in before.items()),
              'each client has made progress')
        assert not self.errors, self.errors

    def __exit__(self, kind: object, *_: object) -> None:
        self.ends = True
        if kind is None:
            self.threads[5].join()
            with self.connect() as c:  # for the two that may wait for one more
                self.produce(c, self.done['produce'] + 1)
            for thread in self.threads:
                thread.join()
            assert not self.errors, self.errors
        self.subscriber.__exit__()


@contextlib.contextmanager
def running(n: int = 3, *options: object) -> Iterator[Cluster]:
    with Cluster(CTL, PROGRAM, n, *options) as cluster:
        yield cluster.start()


class Failovers(unittest.TestCase):
    def test_gateway_faults_of_nodes_are_invisible(self) -> None:
        with running() as cluster:
            gateway = Gateway(cluster, at=cluster.nodes[:1])
            with Load(gateway.port) as load:
                for fault in ['kill', 'freeze', 'stop'] * int(os.environ.get('ROUNDS', 2)):
                    load.progress()
                    leader = cluster.leader()
                    getattr(leader, fault)()
                    load.progress()
                    if fault == 'freeze':
                        leader.resume()
                    cluster.start()
                load.progress()
            self.assertGreaterEqual(gateway.metric('failovers_total'), 6)
            self.assertEqual(gateway.metric('connections_closed_total'), 0)
            gateway.stop()
            if os.environ.get('SHOW'):
                print(gateway.logged(), load.done)


if __name__ == '__main__':
    unittest.main()
