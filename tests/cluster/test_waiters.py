#!/usr/bin/python3
"""Clients that one write wakes get their replies in turn, within --client-memory-bytes.

Arguments: concordctl, concordkv."""
import contextlib
import select
import unittest

from testbed import WAIT_S, Cluster, Connection, take_programs, until

CTL, PROGRAM = take_programs()
N_CLIENTS, VALUE = 12, 'v' * 5000000  # more than a socket takes


class Waiters(unittest.TestCase):
    def test_no_group_of_a_follower_loses_its_entry(self):
        with Cluster(CTL, PROGRAM, 3, '--client-memory-bytes', '24m', '--request-timeout-ms', '1m',
                     '--election-timeout-ms', '3s') as cluster, contextlib.ExitStack() as stack:
            leader = cluster.start().leader()
            follower = next(node for node in cluster.nodes if node is not leader)
            clients = {}
            for group in range(N_CLIENTS):
                c = stack.enter_context(Connection(follower.port))
                clients[c.socket] = c
                c.call('XGROUP', 'CREATE', 's', group, '$', 'MKSTREAM')
                c.send(['XREADGROUP', 'GROUP', group, 'c', 'BLOCK', 0, 'STREAMS', 's', '>'])
            until(lambda: follower.info()['blocked_clients'] == str(N_CLIENTS))
            leader.call('XADD', 's', 1, 'f', VALUE)
            while clients:
                ready = select.select(list(clients), [], [], WAIT_S)[0]
                self.assertTrue(ready)
                self.assertTrue(clients.pop(ready[0]).receive() == [['s', [['1-0', ['f', VALUE]]]]])


if __name__ == '__main__':
    unittest.main()
