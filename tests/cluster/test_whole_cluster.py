#!/usr/bin/python3
"""Answers that cover all nodes, and workers that take turns.

Arguments: concordctl, concordkv."""
import select
import unittest

from testbed import Cluster, Connection, Gateway, Refusal, take_programs, until

CTL, PROGRAM = take_programs()


class WholeCluster(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(
            CTL, PROGRAM, 3, '--election-timeout-ms', '2s', '--request-timeout-ms', '20s')).start()
        until(lambda: all(int(n.info()['feature_level']) >= 4 for n in cls.cluster.nodes))

    def setUp(self):
        self.leader = self.cluster.leader()
        self.followers = [node for node in self.cluster.nodes if node is not self.leader]

    def connect(self, node):
        return self.enterContext(Connection(node.port))

    def test_clients_of_sentinel_count_each_other_after_a_failover(self):
        first = self.connect(self.leader)
        self.connect(self.leader).call('SUBSCRIBE', 'servers')
        self.cluster.ctl('leader transfer')
        leader = self.cluster.leader()
        second = self.connect(leader)
        self.connect(leader).call('SUBSCRIBE', 'servers')
        for client in first, second:
            self.assertEqual(client.call('PUBSUB', 'NUMSUB', 'servers'), ['servers', 2])
            self.assertEqual(client.call('CLIENT', 'LIST', 'TYPE', 'pubsub').count('\n'), 2)
        for node in self.cluster.nodes:
            self.assertEqual(node.call('PUBLISH', 'servers', 'x'), 2)
        self.assertEqual(first.call('CLIENT', 'KILL', 'TYPE', 'pubsub'), 2)

    def test_pause_drops_the_command_of_a_client_that_has_left(self):
        node, admin = self.leader, self.connect(self.leader)
        admin.call('CLIENT', 'PAUSE', 600000, 'WRITE')
        self.addCleanup(admin.call, 'CLIENT', 'UNPAUSE')
        with Connection(node.port) as leaving:
            leaving.send(['INCR', 'paid'])
            until(lambda: node.info()['blocked_clients'] == '1', 'the write is held')
        until(lambda: node.info()['blocked_clients'] == '0', 'the client is gone')
        with self.assertRaisesRegex(Refusal, '^NOTBUSY'):
            admin.call('SCRIPT', 'KILL')
        admin.call('CLIENT', 'UNPAUSE')
        self.assertEqual(admin.call('INCR', 'paid'), 1)

    def test_subscription_is_confirmed_without_replies(self):
        c = self.connect(self.leader)
        c.send(['CLIENT', 'REPLY', 'OFF'], ['SUBSCRIBE', 'quiet'])
        self.assertEqual(c.receive(), ['subscribe', 'quiet', 1])

    def test_workers_on_all_nodes_get_jobs(self):
        workers = {c.socket: c for c in map(self.connect, self.cluster.nodes)}
        n_jobs = dict.fromkeys(workers, 0)
        for worker in workers.values():
            worker.send(['BLPOP', 'jobs', 0])
        for job in range(30):
            until(lambda: all(n.info()['blocked_clients'] == '1' for n in self.cluster.nodes))
            self.leader.call('RPUSH', 'jobs', job)
            ready, = select.select(workers, [], [], 60)[0]
            self.assertEqual(workers[ready].receive(), ['jobs', str(job)])
            workers[ready].send(['BLPOP', 'jobs', 0])
            n_jobs[ready] += 1
        self.assertGreaterEqual(min(n_jobs.values()), 8)

    def test_replicas_show_a_write_after_wait(self):
        readers = [self.connect(node) for node in self.followers]
        for reader in readers:
            reader.call('READONLY')
        for writer in map(self.connect, self.cluster.nodes):
            for i in range(5):
                writer.call('SET', 'k', i)
                self.assertEqual(writer.call('WAIT', 2, 0), 2)
                self.assertEqual([reader.call('GET', 'k') for reader in readers], [str(i)] * 2)

    def test_pause_holds_a_write_on_another_node(self):
        writer = self.connect(self.followers[0])
        self.leader.call('CLIENT', 'PAUSE', 600000, 'WRITE')
        writer.send(['SET', 'paused', 1])
        until(lambda: 'flags=b' in self.followers[0].call('CLIENT', 'LIST'))
        self.assertIsNone(self.leader.call('GET', 'paused'))
        self.followers[1].call('CLIENT', 'UNPAUSE')
        self.assertEqual(writer.receive(), 'OK')


class MovedGateway(unittest.TestCase):
    def test_frozen_node_does_not_double_the_subscribers_that_have_left_it(self):
        """The election must end within a second, while the frozen node's counts are valid."""
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 3, '--election-timeout-ms', 300)).start()
        until(lambda: all(int(n.info()['feature_level']) >= 7 for n in cluster.nodes))
        gateway = Gateway(cluster)
        subscriber, client = (self.enterContext(Connection(gateway.port)) for _ in range(2))
        subscriber.call('SUBSCRIBE', 'news')

        def is_counted():
            client.send(['MULTI'], ['PUBLISH', 'news', ''], ['EXEC'])
            count, = [client.receive() for _ in range(3)][-1]
            counts = {count, client.call('EVAL', "return redis.call('PUBLISH', 'news', '')", 0)}
            self.assertLessEqual(counts, {0, 1})
            return counts == {1}

        until(is_counted)
        until(lambda: next((n for n in cluster.nodes if n.info()['pubsub_channels'] == '1'),
                           None)).freeze()
        until(is_counted)
        self.assertGreater(gateway.metric('failovers_total'), 0)


unittest.main()
