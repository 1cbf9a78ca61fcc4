#!/usr/bin/python3
"""A full memory stops producers before workers, also through a gateway, failovers and restarts.

Arguments: concordctl, concordkv. The gateway is in the folder of concordkv."""
import unittest

from testbed import Cluster, Connection, Gateway, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
JOB = 'x' * 20_000


class FullMemory(unittest.TestCase):
    def start(self, n_nodes):
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, n_nodes, '--memory-max', '2m',
                                                 '--request-timeout-ms', '1m')).start()
        self.node = self.cluster.leader()
        until(lambda: int(self.node.info()['feature_level']) >= 4)

    def connect(self, server, n):
        return [self.enterContext(Connection(server.port)) for _ in range(n)]

    def fill(self, client, *words):
        """Repeat a command until it gets -OOM. Returns how many were admitted."""
        with self.assertRaisesRegex(Refusal, 'OOM'):
            for n_admitted in range(1000):
                client.call(*words)
        return n_admitted

    def test_unlisted_worker_drains_a_backlog_through_a_failover(self):
        self.start(3)
        producer, popper, pusher = self.connect(Gateway(self.cluster), 3)
        self.fill(producer, 'RPUSH', 'todo', JOB)
        self.assertIn('\nconcordkv_memory_stage 1\n', self.node.page('/metrics')[2])
        self.assertIn(int(self.node.info()['maxmemory_excess']), range(1, 2 * len(JOB)))
        for n in range(30):
            job = popper.call('BLPOP', 'todo', 0)[1]
            if n == 10:
                self.node.kill()
            self.assertLess(self.fill(producer, 'RPUSH', 'todo', JOB), 4)
            self.assertEqual(pusher.call('RPUSH', 'done', job), n + 1)

    def test_backlog_of_a_stream_or_script_leaves_space_for_results(self):
        self.start(1)
        client, = self.connect(self.node, 1)
        client.call('SELECT', 3)
        for push in (lambda key: ['XADD', key, '*', 'job', JOB],
                     lambda key: ['EVAL', 'redis.call("rpush", KEYS[1], ARGV[1])', 1, key, JOB]):
            self.fill(client, *push('todo'))
            self.assertIn(self.fill(client, *push('done')), range(3, 8))
            client.call('DEL', 'todo', 'done')
            until(lambda: int(self.node.info()['used_memory_dataset']) < 200_000)

    def test_backlog_of_a_set_or_sorted_set_leaves_space_for_results(self):
        self.start(1)
        client, = self.connect(self.node, 1)
        for add in ('SADD', 'todo'), ('ZADD', 'todo', 1):
            client.call('RPUSH', 'done', 'first')
            with self.assertRaisesRegex(Refusal, 'OOM'):
                for n in range(1000):
                    client.call(*add, f'{n}{JOB}')
            self.assertIn(self.fill(client, 'RPUSH', 'done', JOB), range(3, 8))
            client.call('DEL', 'todo', 'done')
            until(lambda: int(self.node.info()['used_memory_dataset']) < 200_000)

    def test_only_a_client_that_popped_keeps_its_step_through_a_failover(self):
        self.start(3)
        producer, worker = self.connect(Gateway(self.cluster), 2)
        producer.call('RPUSH', 'todo', 1, 2)
        worker.call('LPOP', 'todo')
        self.fill(producer, 'RPUSH', 'pages', JOB)
        worker.call('SET', 'running', JOB * 20)
        self.node.kill()
        self.assertEqual(worker.call('RPUSH', 'done', JOB), 1)
        self.assertEqual(self.fill(producer, 'RPUSH', 'todo', 3), 0)

    def test_restarts_do_not_move_the_last_step(self):
        self.start(1)
        record = 'RPUSH', 'resque:failed', JOB * 5
        self.assertIn(self.fill(self.node, *record), range(50, 70))
        for _ in range(2):
            self.node.call('SAVE')
            self.node.kill()
            self.node.start()
            until(lambda: self.node.call('DBSIZE'))
            self.assertEqual(self.fill(self.node, *record), 0)


unittest.main()
