#!/usr/bin/python3
"""Scripts that run for longer than --request-timeout-ms, and the requests beside them.

Arguments: concordctl, concordkv."""
import select
import socket
import unittest

from testbed import Cluster, Connection, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
N_JOBS = 200000
BATCH = 5000
BEGUN = "redis.call('incr', 'n') redis.log(redis.LOG_WARNING, 'begun') "
ENDLESS = BEGUN + 'while true do end'
TIMED = BEGUN + "for i = 1, ARGV[1] do end return redis.call('get', 'n')"
CHANGE_IN_PLACE = """redis.call('setrange', 'large', 100, 'first')
                     redis.call('setrange', 'large', 102, 'overlap')
                     redis.call('setbit', 'large', 800007, 1)
                     redis.call('append', 'large', 'tail')
                     redis.call('setrange', 'small', 1, 'x')
                     redis.call('rename', 'renamed', 'new')
                     redis.call('setrange', 'new', 5, 'x')
                     redis.call('lset', 'list', 250, 'xyz')
                     redis.call('hset', 'hash', 500, 'xyz') """
LOOPS_MAX = 10 ** 10
FILL = """for i = tonumber(ARGV[1]), ARGV[1] + ARGV[2] - 1 do
              redis.call('hset', 'job:' .. i, 'name', 'mail', 'data', '{}')
              redis.call('zadd', 'completed', i, i)
          end"""
RETAIN = """local old = redis.call('zrevrange', 'completed', ARGV[1], -1)
            for _, id in ipairs(old) do
                redis.call('del', 'job:' .. id, 'job:' .. id .. ':logs')
                redis.call('zrem', 'completed', id)
            end
            return #old"""


def has_reply(connection):
    return bool(select.select([connection.socket], [], [], 0)[0])


class SlowScripts(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(
            CTL, PROGRAM, 3, '--election-timeout-ms', '2s')).start()
        until(lambda: all(int(n.info()['feature_level']) >= 4 for n in cls.cluster.nodes))

    def setUp(self):
        self.leader = self.cluster.leader()
        self.followers = [node for node in self.cluster.nodes if node is not self.leader]
        self.configure('request-timeout-ms', '5s')
        self.configure('script-timeout-ms', '30s')
        self.leader.call('FLUSHALL')

    def configure(self, name, value):
        for node in self.cluster.nodes:
            node.call('CONFIG', 'SET', name, value)

    def send(self, node, *words):
        connection = self.enterContext(Connection(node.port))
        connection.send(words)
        return connection

    def begin(self, node, script, *arguments):
        n_begun = self.leader.logged().count('text="begun"')
        connection = self.send(node, 'EVAL', script, 0, *arguments)
        self.leader.until_logged('text="begun"', n_begun + 1)
        return connection

    def assert_refused(self, connection, pattern):
        reply = connection.receive()
        self.assertIsInstance(reply, Refusal)
        self.assertRegex(str(reply), pattern)

    def test_kill_from_any_node_undoes_the_script(self):
        for origin, killer in (self.leader, self.followers[0]), (self.followers[0], self.leader):
            script = self.begin(origin, ENDLESS)
            self.assertEqual(killer.call('SCRIPT', 'KILL'), 'OK')
            self.assert_refused(script, 'SCRIPT KILL and had no effect')
            self.assertIsNone(origin.call('GET', 'n'))
            self.assert_refused(self.send(killer, 'SCRIPT', 'KILL'), '^NOTBUSY')

    def test_undo_leaves_the_leader_with_the_bytes_of_its_followers(self):
        """An undo restores the stored hashes, so the state hash cannot show wrong bytes."""
        large = ''.join(f'{i:07} ' for i in range(20000))
        self.leader.call('MSET', 'large', large, 'small', 'abcdef', 'renamed', large)
        self.leader.call('RPUSH', 'list', *range(500))
        self.leader.call('HSET', 'hash', *range(1000))
        reads = [('MGET', 'large', 'small', 'renamed', 'new'), ('LRANGE', 'list', 0, -1),
                 ('HGETALL', 'hash')]
        before = [self.leader.call(*read) for read in reads]
        script = self.begin(self.leader, CHANGE_IN_PLACE + ENDLESS)
        self.assertEqual(self.leader.call('SCRIPT', 'KILL'), 'OK')
        self.assert_refused(script, 'had no effect')
        for node in self.cluster.nodes:  # each node reads its own store
            for read, reply in zip(reads, before):
                self.assertTrue(node.call(*read) == reply, f'{read[0]} differs on {node}')

    def test_kill_discards_the_whole_transaction(self):
        n_begun = self.leader.logged().count('text="begun"')
        with Connection(self.followers[0].port) as c:
            for words in ['MULTI'], ['SET', 'k', 1], ['EVAL', ENDLESS, 0], ['SET', 'l', 1]:
                c.call(*words)
            c.send(['EXEC'])
            self.leader.until_logged('text="begun"', n_begun + 1)
            self.assertEqual(self.followers[1].call('SCRIPT', 'KILL'), 'OK')
            self.assert_refused(c, '^EXECABORT .*SCRIPT KILL')
        self.assertEqual(self.leader.call('DBSIZE'), 0)

    def test_nodes_answer_and_refuse_waiting_writes(self):
        self.configure('request-timeout-ms', '500ms')
        script = self.begin(self.followers[0], ENDLESS)
        read = self.send(self.leader, 'GET', 'n')
        for write in [self.send(node, *words) for node in self.cluster.nodes
                      for words in (['SET', 'k', 1], ['EVAL', ENDLESS, 0])]:
            self.assert_refused(write, '^BUSY')
        for node in self.cluster.nodes:
            self.assertEqual(node.call('PING'), 'PONG')
            self.assertEqual(node.call('ROLE')[0], 'master' if node is self.leader else 'slave')
            self.assertEqual(node.info()['role'] == 'master', node is self.leader)
            self.assertIn('proto', node.call('HELLO', 2))
            self.assertIn('addr=', node.call('CLIENT', 'LIST'))
            self.assertEqual(node.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'concordkv')[1],
                             str(self.leader.port))
            for path in '/', '/metrics', '/livez', '/readyz':
                self.assertEqual(node.page(path)[0], 200)
        self.assertIsNone(self.followers[1].call('GET', 'n'))
        self.assertFalse(has_reply(script) or has_reply(read))
        self.configure('request-timeout-ms', '5s')
        self.assertEqual(self.leader.call('SCRIPT', 'KILL'), 'OK')
        self.assert_refused(script, 'had no effect')
        self.assertIsNone(read.receive())
        for node in self.cluster.nodes:
            node.call('DEL', 'none')  # follows whatever the node has sent
        self.assertEqual(self.leader.call('DBSIZE'), 0)

    def outlast_a_write(self, node, leaves):
        """Run longer and longer scripts, until a write beside one is refused. Returns its reply,
        or None if its client has left."""
        loops = 5 * 10 ** 7
        while loops <= LOOPS_MAX:
            self.leader.call('DEL', 'n')
            script = self.begin(node, TIMED, loops)
            if leaves:
                script.socket.shutdown(socket.SHUT_RDWR)
            write = self.send(node, 'SET', 'k', 1).receive()
            reply = None if leaves else script.receive()
            if isinstance(write, Refusal):
                self.assertRegex(str(write), '^BUSY')
                return reply
            loops *= 2
        self.fail('no script has outlasted a write')

    def test_script_outlasts_the_request_timeout(self):
        self.configure('request-timeout-ms', '500ms')
        for node in self.leader, self.followers[0]:
            self.assertEqual(self.outlast_a_write(node, leaves=False), '1')

    def test_begun_script_survives_its_client(self):
        self.configure('request-timeout-ms', '500ms')
        self.outlast_a_write(self.followers[0], leaves=True)
        until(lambda: self.leader.call('GET', 'n') == '1', 'the script takes effect')

    def test_waiting_script_is_dropped_with_its_client(self):
        self.configure('request-timeout-ms', '1m')
        script = self.begin(self.leader, ENDLESS)
        for node in self.leader, self.followers[0]:
            waiting = self.send(node, 'EVAL', "return redis.call('incr', 'n')", 0)
            waiting.socket.shutdown(socket.SHUT_WR)
            self.assert_refused(waiting, '^BUSY')
        self.leader.call('SCRIPT', 'KILL')
        self.assert_refused(script, 'had no effect')
        self.assertEqual(self.followers[0].call('INCR', 'n'), 1)

    def test_script_moves_to_the_next_leader(self):
        script = self.begin(self.leader, ENDLESS)
        heir = self.followers[0]
        n_begun = heir.logged().count('text="begun"')
        self.leader.call('CONCORDKV', 'LEADER', 'TRANSFER', heir.number)
        heir.until_logged('text="begun"', n_begun + 1)
        self.assertEqual(self.leader.call('SCRIPT', 'KILL'), 'OK')
        self.assert_refused(script, 'had no effect')


class DefaultOptions(unittest.TestCase):
    def test_queue_with_many_kept_jobs_gets_a_retention(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 3, '--election-timeout-ms', 300)).start()
        leader = cluster.leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        for first in range(0, N_JOBS, BATCH):
            leader.call('EVAL', FILL, 0, first, BATCH)
        self.assertEqual(follower.call('EVAL', RETAIN, 0, 100), N_JOBS - 100)
        for node in cluster.nodes:
            self.assertEqual(node.call('ZCARD', 'completed'), 100)
            self.assertEqual(node.call('DBSIZE'), 101)

    def test_node_stops_in_an_endless_script(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1, '--drain-timeout-ms', '200ms')).start()
        node = cluster.nodes[0]
        self.assertEqual(node.call('CONFIG', 'GET', 'script-timeout-ms')[1], '30000')
        with Connection(node.port) as c:
            c.send(['EVAL', ENDLESS, 0])
            node.until_logged('text="begun"')
            node.stop(limit_s=20)
        cluster.start()
        self.assertIsNone(node.call('GET', 'n'))


unittest.main()
