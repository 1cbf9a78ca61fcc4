#!/usr/bin/python3
"""The largest values and requests pass through a cluster, and larger ones are refused.

Arguments: concordctl, concordkv."""
import os
import unittest

from testbed import Cluster, Connection, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
MIB = 1 << 20
VALUE = os.urandom(MIB // 2).hex() * 64
KEYS = [b'%d' % i for i in range(1000000)]


class Large(unittest.TestCase):
    def start(self, n, *options):
        self.cluster = self.enterContext(Cluster(
            CTL, PROGRAM, n, '--election-timeout-ms', '3s', '--request-timeout-ms', '1m',
            '--script-timeout-ms', '1m', '--request-bytes-max', '100m', *options)).start()
        self.leader = self.cluster.leader()
        self.followers = [node for node in self.cluster.nodes if node is not self.leader]
        until(lambda: int(self.leader.info()['feature_level']) >= 4, 'the level has risen')

    def test_largest_value_is_forwarded_and_reaches_a_node_that_was_down(self):
        self.start(3, '--trailing-entries', 1, '--log-retention-bytes', '1m')
        origin, absent = self.followers
        absent.kill()
        self.assertEqual(origin.call('SADD', 's', VALUE), 1)
        for _ in range(3):  # the next segment begins
            origin.call('SET', 'k', VALUE[:MIB])
        self.cluster.ctl('compact', at=[self.leader, origin])
        self.cluster.start()
        absent.until_logged('snapshot_installed')
        self.assertTrue(absent.call('SMEMBERS', 's') == [VALUE])

    def test_largest_value_is_exported_imported_and_restored(self):
        self.start(1)
        node, file = self.leader, self.cluster.dir / 'data.jsonl'
        node.call('SET', 'k', VALUE)
        self.cluster.ctl('export', file)
        node.call('FLUSHALL')
        self.cluster.ctl('import', file)
        node.call('EVAL', "redis.call('restore', 'copy', 0, redis.call('dump', 'k'))", 0)
        self.assertTrue(node.call('GET', 'copy') == VALUE)

    def test_million_keys_in_one_command_succeed(self):
        self.start(1)
        with Connection(self.leader.port) as c:
            self.assertEqual(c.call('MSET', *(word for key in KEYS for word in (key, key))), 'OK')
            self.assertEqual(c.call('EXISTS', *KEYS), len(KEYS))
            self.assertEqual(c.call('MGET', *KEYS[:50000])[-1], '49999')
            self.assertEqual(c.call('MSET', *(word for key in KEYS[:100000]
                                              for word in (b'x' + key, key))), 'OK')
            self.assertEqual(c.call('KEYS', '*999999'), ['999999'])
            c.send(['WATCH', *KEYS[:100000]], ['MULTI'], ['DEL', *KEYS], ['EXEC'])
            self.assertEqual([c.receive() for _ in range(4)][-1], [len(KEYS)])

    def test_many_channels_in_one_command_succeed(self):
        self.start(1)
        channels = KEYS[:50000]
        with Connection(self.leader.port) as c:
            c.send(['SUBSCRIBE', *channels])
            self.assertEqual([c.receive()[2] for _ in channels], [*range(1, len(channels) + 1)])
            self.assertEqual(self.leader.call('PUBLISH', channels[-1], 'm'), 1)
            self.assertEqual(c.receive(), ['message', '49999', 'm'])
        until(lambda: self.leader.info()['pubsub_channels'] == '0', 'all subscriptions end')

    def test_many_channels_are_listed(self):
        self.start(1)
        channels = [f'celery-task-meta-{i:0200}' for i in range(100000)]
        with Connection(self.leader.port) as c:
            c.send(['SUBSCRIBE', *channels])
            self.assertEqual([c.receive()[2] for _ in channels][-1], len(channels))
            self.assertTrue(sorted(self.leader.call('PUBSUB', 'CHANNELS')) == channels)
            with self.assertRaisesRegex(Refusal, r'too many channels.*\(limit count\)'):
                self.leader.call('PUBSUB', 'CHANNELS', '*' + '0' * 100 + 'x')

    def test_pop_waits_for_many_keys(self):
        self.start(1)
        with Connection(self.leader.port) as c:
            c.send(['BLPOP', *KEYS[:200000], 0], ['PING'])
            until(lambda: self.leader.info()['blocked_clients'] == '1', 'the client waits')
            self.leader.call('RPUSH', 131071, 'job')
            self.assertEqual([c.receive(), c.receive()], [['131071', 'job'], 'PONG'])

    def test_request_above_a_limit_aborts_its_transaction_only(self):
        self.start(1)
        with Connection(self.leader.port) as c:
            for command, limit in ((['MSET', 'a', VALUE, 'b', VALUE], 'request'),
                                   (['SET', 'a', VALUE + 'v' * MIB], 'value'),
                                   (['CONFIG', 'GET', *'x' * 129], 'count'),
                                   (['PUBSUB', 'NUMSUB', *KEYS[:1000]], 'count'),
                                   (['DEL', *[b'k'] * (1 << 21)], 'count')):
                c.send(['MULTI'], ['SET', 'k', 1], command, ['EXEC'], ['DBSIZE'])
                replies = [c.receive() for _ in range(5)]
                self.assertIsInstance(replies[2], Refusal)
                self.assertIn(f'(limit {limit}', str(replies[2]))
                self.assertIn('EXECABORT', str(replies[3]))
                self.assertEqual(replies[4], 0)
        self.assertIn('request_refused limit=request', self.leader.logged())


unittest.main()
