#!/usr/bin/python3
"""Hash fields that expire, on real nodes. Arguments: concordctl concordkv."""
import time
import unittest

from testbed import Cluster, Connection, Refusal, take_programs, until
from wrong_clock import ClockNode

CTL, PROGRAM = take_programs()
HOUR_S = 3600


def fill(node, prefix, n, *expiry):
    pairs = [word for i in range(n) for word in (f'{prefix}{i}', i)]
    node.call('HSETEX', 'h', *expiry, 'FIELDS', n, *pairs)


class Fields(unittest.TestCase):
    def test_expiry_survives_snapshots_failover_and_restart(self):
        def check(nodes):
            for node in nodes:
                self.assertEqual(until(lambda: node.call('HLEN', 'h')), 500)
                self.assertEqual(node.call('HEXPIRETIME', 'h', 'FIELDS', 4, 'a0', 'a1', 'a2', 'b0'),
                                 [-1, at + 1, at, -2])
            until(lambda: len({node.info()['state_hash'] for node in nodes}) == 1, 'equal states')

        def save():
            for node in c.nodes:
                node.call('HLEN', 'h')
                node.call('SAVE')

        c = self.enterContext(Cluster(CTL, PROGRAM, 3, '--election-timeout-ms', '2s')).start()
        leader, at = c.leader(), int(time.time()) + HOUR_S
        fill(leader, 'a', 500, 'EXAT', at)
        fill(leader, 'b', 2000, 'EXAT', at)
        save()
        leader.call('HPERSIST', 'h', 'FIELDS', 1, 'a0')
        leader.call('EVAL', "redis.call('HEXPIREAT', 'h', ARGV[1], 'FIELDS', 1, 'a1')", 0, at + 1)
        fill(leader, 'b', 2000, 'PX', 300)
        save()
        until(lambda: leader.call('HGET', 'h', 'b0') is None, 'the fields expire')
        leader.kill()
        check([node for node in c.nodes if node is not leader])
        for node in c.nodes:
            if node is not leader:
                node.kill()
        check(c.start().nodes)

    def test_expiry_notifies_breaks_a_watch_and_survives_a_rewind(self):
        node, = self.enterContext(Cluster(CTL, PROGRAM, 1, kind=ClockNode)).start().nodes
        watcher, listener = (self.enterContext(Connection(node.port)) for _ in range(2))
        fill(node, 'a', 1, 'EX', 10 * HOUR_S)
        fill(node, 'b', 1000, 'EX', HOUR_S)
        node.call('CONFIG', 'SET', 'notify-keyspace-events', 'Kh')
        listener.call('SUBSCRIBE', '__keyspace@0__:h')
        watcher.call('WATCH', 'h')
        node.shift(8 * HOUR_S)
        self.assertEqual(listener.receive()[2], 'hexpired')
        watcher.call('MULTI')
        self.assertIsNone(watcher.call('EXEC'))
        node.shift(0)
        node.until_logged('clock_rewound')
        node.call('SET', 'after', 'the rewind')
        self.assertEqual(node.call('HKEYS', 'h'), ['a0'])

    def test_full_memory_refuses_only_an_expiry_that_needs_more(self):
        node, = self.enterContext(Cluster(CTL, PROGRAM, 1, '--memory-max', '8m')).start().nodes
        fill(node, 'a', 2, 'EX', HOUR_S)
        with Connection(node.port) as c:
            for i in range(300):
                c.call('HSET', i, *range(256))
            with self.assertRaisesRegex(Refusal, '^OOM'):
                for i in range(100):
                    c.call('SET', f'large{i}', 'x' * 200000)
            c.call('HEXPIRE', 0, HOUR_S, 'FIELDS', 1, 0)
            with self.assertRaisesRegex(Refusal, '^OOM'):
                for i in range(300):
                    c.call('HEXPIRE', i, HOUR_S, 'FIELDS', 128, *range(0, 256, 2))
            self.assertEqual(c.call('HGETEX', 'h', 'EX', HOUR_S, 'FIELDS', 1, 'a0'), ['0'])
            self.assertEqual(c.call('HEXPIRE', 'h', 0, 'FIELDS', 1, 'a1'), [2])


unittest.main()
