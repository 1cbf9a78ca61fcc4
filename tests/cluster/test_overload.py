#!/usr/bin/python3
"""Slow requests take turns. Only an overloaded node drops those of clients that have given up.

Arguments: concordctl, concordkv."""
import concurrent.futures
import contextlib
import os
import socket
import struct
import subprocess
import time
import unittest
from pathlib import Path

from testbed import Cluster, Connection, Gateway, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
N_JOBS, N_REMOVED, N_CLIENTS = 40000, 1000, 70
COUNT = ('EVAL', "return redis.call('INCR', KEYS[1])", 1, 'n')
PATIENCE_S = 0.3


class Overload(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(
            Cluster(CTL, PROGRAM, 3, '--request-timeout-ms', '1m')).start()
        self.leader = self.cluster.leader()
        self.others = [node for node in self.cluster.nodes if node is not self.leader]

    def send(self, node, *commands):
        c = self.enterContext(Connection(node.port))
        c.send(*commands)
        return c

    def expect_turns(self, node):
        """Another client's slow write runs long before the end of a pipeline of them."""
        node.call('DEL', 'queue')
        node.call('RPUSH', 'queue', *range(N_JOBS))
        job = self.send(node, *(('LREM', 'queue', 0, i) for i in range(N_REMOVED)))
        if not isinstance(node, Gateway):
            job.socket.shutdown(socket.SHUT_WR)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            replies = pool.submit(lambda: [job.receive() for _ in range(N_REMOVED)])
            other = self.send(node, ('LINSERT', 'queue', 'AFTER', N_JOBS - 1, 'x'))
            length = other.receive()
        self.assertEqual(replies.result(), [1] * N_REMOVED)
        return length > N_JOBS - N_REMOVED + 1

    def test_clients_take_turns(self):
        for node in self.leader, self.others[0], Gateway(self.cluster):
            # A stall of this process may let the pipeline end first.
            self.assertTrue(any(self.expect_turns(node) for _ in range(5)), node)

    def without_leader(self):
        """Return a node whose writes can only wait."""
        self.leader.kill()
        self.others[1].kill()
        until(lambda: self.others[0].info()['raft_leader_id'] == '0')
        return self.others[0]

    def test_clients_that_close_in_one_outage_get_their_replies(self):
        node = self.without_leader()
        clients = [self.send(node, ('INCR', 'n'), ('PING',)) for _ in range(N_CLIENTS)]
        time.sleep(PATIENCE_S)
        for c in clients:
            c.socket.shutdown(socket.SHUT_WR)
        self.cluster.start()
        self.assertEqual(sorted(c.receive() for c in clients), [*range(1, N_CLIENTS + 1)])
        self.assertEqual({c.receive() for c in clients}, {'PONG'})

    def test_senders_that_close_at_once_lose_no_writes(self):
        """The first reply resets each connection, while most scripts wait for their turn."""
        slow = ('EVAL', 'for i = 1, 100000 do end ' + COUNT[1], *COUNT[2:])
        first = self.send(self.leader, *[slow] * 500)  # the node measures its speed
        self.assertEqual([first.receive() for _ in range(500)][-1], 500)
        self.leader.freeze()
        for _ in range(40):
            with Connection(self.leader.port) as c:
                c.socket.setsockopt(socket.SOL_TCP, socket.TCP_CORK, 1)  # no pause before the end
                c.send(*[slow] * 100)
        self.leader.resume()
        until(lambda: self.leader.call('GET', 'n') == '4500')

    def write_and_reset(self, node, key):
        with Connection(node.port) as c:
            c.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
            c.send(('PING',), ('INCR', key))
            self.assertEqual(c.receive(), 'PONG')

    def test_reset_is_an_end_of_input(self):
        node = self.without_leader()
        self.write_and_reset(node, 'n')
        self.cluster.start()
        until(lambda: node.call('GET', 'n') == '1')
        until(lambda: node.info()['connected_clients'] == '1')

    def test_new_clients_replace_the_oldest_reset_ones_at_the_limit(self):
        self.others[0].call('CONFIG', 'SET', 'max-clients', 20)
        node = self.without_leader()
        for i in range(40):
            self.write_and_reset(node, i)
        self.cluster.start()
        until(lambda: node.call('GET', 39) == '1')
        self.assertIsNone(node.call('GET', 0))

    def test_abandoned_slow_reads_are_dropped_but_pipes_are_not(self):
        for first in range(0, 10 * N_JOBS, N_JOBS):
            self.leader.call('RPUSH', 'queue', *range(first, first + N_JOBS))
        search = ('LPOS', 'queue', 'absent')
        for node in self.leader, Gateway(self.cluster):
            # Each client sends far more than can run before the end of this test.
            clients = [self.send(node, *[search] * 1000) for _ in range(N_CLIENTS)]
            pipe = self.enterContext(Connection(self.leader.port))
            pipe.socket.setsockopt(socket.SOL_TCP, socket.TCP_CORK, 1)  # one packet has both
            pipe.send(search, search)
            pipe.socket.shutdown(socket.SHUT_WR)
            time.sleep(2 * PATIENCE_S)
            for c in clients:
                c.socket.shutdown(socket.SHUT_WR)
            self.assertEqual([pipe.receive(), pipe.receive()], [None, None])
            replies = (clients[-1].receive() for _ in range(1000))
            self.assertIn('overloaded', str(next(r for r in replies if isinstance(r, Refusal))))


class SlowDisks(unittest.TestCase):
    def test_clients_that_leave_before_their_commit_lose_no_writes(self):
        c = self.enterContext(Cluster(CTL, PROGRAM, 3, '--election-timeout-ms', 3000,
                                      '--request-timeout-ms', '1m'))
        subprocess.run(['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', c.dir / 'disk.so',
                        Path(__file__).parents[1] / 'lib/odd_disk.c'], check=True)
        for node in c.nodes:
            node.start(env=dict(os.environ, LD_PRELOAD=c.dir / 'disk.so', ODD_DISK=c.dir))
        leader = c.start().leader()
        (c.dir / 'slow').write_bytes(bytes(150))
        for _ in range(40):
            with contextlib.ExitStack() as pages:
                for _ in range(15):
                    pages.enter_context(Connection(leader.port)).send(COUNT)
                time.sleep(0.1)
        until(lambda: leader.call('GET', 'n') == '600')


if __name__ == '__main__':
    unittest.main()
