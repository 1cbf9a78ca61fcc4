#!/usr/bin/python3
"""Clients whose requests or replies together exceed --client-memory-bytes lose nothing.

Arguments: concordctl, concordkv."""
import concurrent.futures
import resource
import select
import socket
import time
import unittest

from testbed import WAIT_S, Cluster, Connection, Gateway, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
N_CLIENTS, VALUE = 12, 'v' * 5000000  # more than a socket takes
DRAIN = "local all = redis.call('lrange', KEYS[1], 0, -1) redis.call('del', KEYS[1]) return all"


class Crowds(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(
            CTL, PROGRAM, 1, '--client-memory-bytes', '24m', '--request-timeout-ms', '1m',
            '--request-bytes-max', '32m', '--log-retention-bytes', '1m')).start()
        self.node = self.cluster.leader()

    def connect(self, gateway=None):
        c = self.enterContext(Connection((gateway or self.node).port))
        c.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 17)
        return c

    def restart_with_1_gib(self, *options):
        self.node.stop()
        self.node.start('--client-memory-bytes', '2g', *options, preexec_fn=lambda: (
            resource.setrlimit(resource.RLIMIT_AS, (2 << 30, 2 << 30))))
        self.cluster.start()

    def open_transaction(self, gateway=None):
        c = self.connect(gateway)
        c.call('MULTI')
        for _ in range(5):
            c.call('SET', 'k', VALUE)
        return c

    def n_refusals(self):
        return int(self.node.info()['limit_refusals_clients'])

    def send_all(self, *commands):
        """Let client i send the commands with the key i, and read all replies but the last."""
        clients = [self.connect() for _ in range(N_CLIENTS)]
        for i, c in enumerate(clients):
            self.node.call('RPUSH', i, VALUE)
            for command in commands[:-1]:
                c.call(*command.format(i).split())
        self.node.freeze()
        for i, c in enumerate(clients):
            c.send(commands[-1].format(i).split())
        self.node.resume()
        return clients

    def expect_in_turns(self, clients, reply):
        """Each client reads in its own thread: one that waits 2 s for another has stalled."""
        waiting, reads = {c.socket: c for c in clients}, []
        with concurrent.futures.ThreadPoolExecutor(N_CLIENTS) as pool:
            while waiting:
                ready = select.select(list(waiting), [], [], WAIT_S)[0]
                self.assertIn(len(ready), range(1, N_CLIENTS))
                self.assertEqual(self.node.call('SCAN', 0, 'MATCH', 'none')[1], [])
                reads += [pool.submit(waiting.pop(s).receive) for s in ready]
        self.assertTrue(all(read.result() == reply for read in reads))
        self.assertEqual(self.n_refusals(), 0)

    def test_reads_get_their_replies(self):
        self.expect_in_turns(self.send_all('LINDEX {} 0'), VALUE)

    def test_pops_get_their_replies(self):
        self.expect_in_turns(self.send_all('LPOP {}'), VALUE)

    def test_watched_transactions_get_their_replies(self):
        clients = self.send_all('WATCH {}', 'MULTI', 'LRANGE {} 0 -1', 'DEL {}', 'EXEC')
        self.expect_in_turns(clients, [[VALUE], 1])

    def pause_workers(self, gateway=None):
        """Start a worker for each job, and read nothing. Returns the workers."""
        for _ in range(N_CLIENTS):
            self.node.call('RPUSH', 'q', VALUE)
        workers = [self.connect(gateway) for _ in range(N_CLIENTS)]
        self.node.freeze()
        for c in workers:
            c.send(['LPOP', 'q'])
        self.node.resume()
        return workers

    def expect_jobs_to_stay_queued(self, workers):
        time.sleep(2.5)  # after 2 s, nobody waits for the reply to a read
        self.assertGreaterEqual(self.node.call('LLEN', 'q'), N_CLIENTS - 4)
        self.node.call('RPUSH', 'small', 'job')
        self.assertEqual(self.node.call('LPOP', 'small'), 'job')
        self.expect_in_turns(workers, VALUE)

    def test_paused_workers_leave_jobs_in_the_queue(self):
        self.expect_jobs_to_stay_queued(self.pause_workers())

    def test_paused_workers_of_a_gateway_leave_jobs_in_the_queue(self):
        gateway = Gateway(self.cluster, '--memory-max', '16m')
        self.expect_jobs_to_stay_queued(self.pause_workers(gateway))

    def test_hung_workers_of_a_gateway_delay_others_only_until_the_timeout(self):
        workers = self.pause_workers(Gateway(self.cluster))
        self.node.call('CONFIG', 'SET', 'client-stall-timeout-ms', 200)
        until(lambda: self.node.call('LLEN', 'q') == 0, 'all jobs are taken')
        self.assertTrue(all(c.receive() == VALUE for c in workers))

    def give_up_turn(self, worker):
        self.node.call('EVAL', "redis.call('rpush', 'q', ARGV[1]:rep(4), ARGV[1])", 0, VALUE)
        slow = self.connect()
        slow.send(['LPOP', 'q'])
        slow.input.read(1)
        worker.send(['LPOP', 'q'])
        for _ in range(100):
            slow.input.read(100000)
            self.assertEqual(self.node.call('LLEN', 'q'), 1)
            time.sleep(0.005)
        worker.socket.shutdown(socket.SHUT_WR)
        self.assertRaises(ConnectionError, worker.receive)
        slow.input.read(10000000)
        self.assertTrue(self.node.call('LPOP', 'q') == VALUE)

    def test_worker_that_gives_up_its_turn_pops_no_job(self):
        self.give_up_turn(self.connect())

    def test_worker_that_gives_up_its_turn_at_a_gateway_pops_no_job(self):
        self.give_up_turn(self.connect(Gateway(self.cluster)))

    def test_stalled_readers_are_closed_and_counted(self):
        self.send_all('LINDEX {} 0')
        until(self.n_refusals, 'a client is closed')
        self.node.until_logged('request_refused limit=clients')

    def test_pipeline_of_scripts_gets_all_deleted_lists(self):
        jobs, c = [VALUE[:10000]] * 500, self.connect()
        for i in range(N_CLIENTS):
            c.call('RPUSH', i, *jobs)
        c.send(*[['EVAL', DRAIN, 1, 'none']] * 20)  # the node then expects small replies
        self.assertEqual([c.receive() for _ in range(20)], [[]] * 20)
        c.send(*(['EVAL', DRAIN, 1, i] for i in range(N_CLIENTS)))
        until(lambda: self.node.call('DBSIZE') <= N_CLIENTS - 6, 'the replies exceed the limit')
        for _ in range(N_CLIENTS):
            self.assertTrue(c.receive() == jobs)

    def test_script_that_waits_for_its_turn_is_refused_with_its_pipeline(self):
        self.node.call('SET', 'large', VALUE)
        self.node.call('CONFIG', 'SET', 'request-timeout-ms', 200)
        self.connect().send(['EVAL', 'while true do end', 0])
        until(lambda: self.node.inline('SET probe 1').startswith('-BUSY'), 'the script runs')
        clients = [self.connect() for _ in range(100)]
        for c in clients:
            c.send(['INCR', 'n'], ['EVAL', "return redis.call('incr', 'n')", 0], ['INCR', 'n'])
        replies = [c.receive() for c in clients]
        self.node.call('CONFIG', 'SET', 'request-timeout-ms', '1m')
        self.node.call('SCRIPT', 'KILL')
        replies += [c.receive() for c in clients * 2]
        self.assertEqual({str(reply)[:4] for reply in replies}, {'BUSY'})
        self.assertIsNone(self.node.call('GET', 'n'))

    def test_simultaneous_large_transactions_succeed(self):
        def store(c):
            c.call('MULTI')
            c.socket.sendall(b'*3\r\n$5\r\nRPUSH\r\n$1\r\nq\r\n$2000000\r\n')
            for _ in range(20):
                c.socket.sendall(bytes(100000))
                time.sleep(0.005)  # a slow network
            c.socket.sendall(b'\r\nEXEC\r\n')
            return c.receive(), c.receive()
        with concurrent.futures.ThreadPoolExecutor(N_CLIENTS) as pool:
            self.assertCountEqual(pool.map(store, [self.connect() for _ in range(N_CLIENTS)]),
                                  [('QUEUED', [n + 1]) for n in range(N_CLIENTS)])

    def test_simultaneous_transactions_of_small_commands_succeed(self):
        def store(c):
            c.call('MULTI')
            for _ in range(30):
                c.call('SET', 'k', VALUE[:100000])
            return c.call('EXEC')
        self.node.call('CONFIG', 'SET', 'client-memory-bytes', '128m')
        with concurrent.futures.ThreadPoolExecutor(26) as pool:
            self.assertEqual(list(pool.map(store, [self.connect() for _ in range(26)])),
                             [['OK'] * 30] * 26)

    def test_slow_senders_use_the_free_memory(self):
        self.restart_with_1_gib()
        clients = [self.connect() for _ in range(8)]
        for c in clients:
            c.socket.sendall(b'*2\r\n$4\r\nECHO\r\n$20000000\r\n' + bytes(20000000))
        until(lambda: int(self.node.info()['query_bytes']) > 160000000, 'the parts have arrived')
        for c in clients:
            c.socket.sendall(b'\r\n')
            self.assertEqual(len(c.receive()), 20000000)

    def test_stalled_sender_stops_no_other(self):
        self.connect().socket.sendall(b'*2\r\n$4\r\nECHO\r\n$5000000\r\n' + bytes(4000000))
        until(lambda: int(self.node.info()['query_bytes']) > 4000000, 'the part has arrived')
        self.assertEqual(self.node.call('APPEND', 'k', VALUE), len(VALUE))
        self.assertEqual(self.node.info()['partial_clients_closed'], '0')

    def test_higher_option_admits_more_on_a_small_machine(self):
        self.restart_with_1_gib('--memory-max', '32m')
        with self.assertRaisesRegex(Refusal, 'limit clients: --client-memory-bytes'):
            for _ in range(6):
                self.open_transaction()
        self.node.call('CONFIG', 'SET', 'client-memory-bytes', '3g')
        for _ in range(2):
            self.open_transaction()

    def test_open_transactions_use_the_free_memory(self):
        self.restart_with_1_gib()
        gateway = Gateway(self.cluster)
        clients = [self.open_transaction(gateway) for _ in range(6)]
        self.assertEqual(self.node.call('WATCH', *range(10000)), 'OK')
        self.assertEqual([c.call('EXEC') for c in clients], [['OK'] * 5] * 6)


if __name__ == '__main__':
    unittest.main()
