#!/usr/bin/python3
"""A backlog always drains: in a pipeline, above --memory-max, and beyond the size of a reply.

Arguments: concordctl, concordkv."""
import unittest

from testbed import Cluster, Connection, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
FILL = ("for i = 0, 39 do local t = {} for j = 1, 500 do t[j] = i * 500 + j end "
        "redis.call('sadd', KEYS[1], unpack(t)) end")
TAKE = ("local job = redis.call('rpoplpush', 'queue', 'active') "
        "redis.call('zadd', 'leases', 1, job) return job")
FINISH = ("redis.call('lrem', 'active', 0, ARGV[1]) redis.call('zrem', 'leases', ARGV[1]) "
          "return redis.call('incr', 'finished')")


def pipeline(connection, *commands):
    connection.send(*commands)
    return [connection.receive() for _ in commands]


class Backlog(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(
            CTL, PROGRAM, 3, '--election-timeout-ms', '3s', '--script-timeout-ms', '30s',
            '--request-timeout-ms', '1m')).start()

    def setUp(self):
        self.leader = self.cluster.leader()
        self.follower = next(node for node in self.cluster.nodes if node is not self.leader)
        self.leader.call('FLUSHALL')

    def limit_memory(self, limit):
        self.leader.call('CONFIG', 'SET', 'memory-max', limit)

    def test_long_reads_precede_the_write_of_their_pipeline(self):
        for node in self.leader, self.follower:
            with Connection(node.port) as c:
                replies = pipeline(c, ['EVAL', FILL, 1, 'a'], ['EVAL', FILL, 1, 'b'],
                                   *[['SINTERCARD', 2, 'a', 'b']] * 4, ['MULTI'],
                                   ['SINTERCARD', 2, 'a', 'b'], ['EXEC'], ['DEL', 'a', 'b'],
                                   ['EXISTS', 'a'])
            self.assertEqual(replies[2:], [20000] * 4 + ['OK', 'QUEUED', [20000], 2, 0])

    def test_workers_drain_a_queue_far_above_the_memory_limit(self):
        self.leader.call('SET', 'ballast', 'x' * 6000000)
        for node in self.leader, self.follower:
            self.leader.call('RPUSH', 'queue', 'd', 'c', 'b', 'a')
            self.leader.call('ZADD', 'delayed', 1, 'e')
            self.limit_memory('1m')
            try:
                with Connection(node.port) as c:
                    self.drain(c, f'token{node.number}')
            finally:
                self.limit_memory('1g')
        self.assertEqual(self.leader.call('GET', 'finished'), '10')
        self.assertEqual(self.leader.call('EXISTS', 'queue', 'active', 'leases', 'delayed'), 0)
        self.assertIn('denyoom', self.leader.call('COMMAND', 'INFO', 'RPOPLPUSH')[0][2])

    def drain(self, c, token):
        with self.assertRaisesRegex(Refusal, '^OOM'):
            c.call('LPUSH', 'queue', 'new')
        c.call('MULTI')
        c.call('LPUSH', 'queue', 'new')
        with self.assertRaisesRegex(Refusal, 'OOM'):
            c.call('EXEC')
        c.call('MULTI')
        c.call('LPUSH', 'queue', 'e')
        c.call('ZREM', 'delayed', 'e')
        self.assertEqual(c.call('EXEC'), [5, 1])
        jobs = [c.call('RPOPLPUSH', 'queue', 'active'),
                c.call('BLMOVE', 'queue', 'active', 'RIGHT', 'LEFT', 0),
                c.call('ONCE', token, 'BRPOPLPUSH', 'queue', 'active', 0),
                c.call('EVAL', TAKE, 0), c.call('EVAL', TAKE, 0)]
        self.assertEqual(jobs, list('abcde'))
        for job in jobs:
            c.call('EVAL', FINISH, 0, job)

    def test_consumers_get_parts_of_a_stream(self):
        n, value = 18, 'x' * (1 << 20)
        self.leader.call('XGROUP', 'CREATE', 's', 'g', 0, 'MKSTREAM')
        with Connection(self.follower.port) as group, Connection(self.follower.port) as reader:
            group.send('XREADGROUP GROUP g c BLOCK 0 STREAMS s >'.split())
            reader.send('XREAD BLOCK 0 STREAMS s $'.split())
            until(lambda: self.follower.info()['blocked_clients'] == '2', 'both wait')
            self.leader.call('EVAL', f"local v = ('x'):rep({len(value)}) for i = 1, {n} do "
                             "redis.call('xadd', 's', i, 'f', v) end", 0)
            part = [['s', [[f'{i + 1}-0', ['f', value]] for i in range(15)]]]
            self.assertTrue(group.receive() == part)
            self.assertTrue(reader.receive() == part)
            for _ in range(2):
                rest = group.call('ONCE', 't', *'XREADGROUP GROUP g c STREAMS s >'.split())
                self.assertEqual([entry[0] for entry in rest[0][1]], ['16-0', '17-0', '18-0'])
        self.assertEqual(self.leader.call('XPENDING', 's', 'g')[0], n)


unittest.main()
