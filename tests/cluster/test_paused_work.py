#!/usr/bin/python3
"""What a node shows, and how it stops, while long work has paused.

Arguments: concordctl, concordkv."""
import re
import select
import time
import unittest

from testbed import WAIT_S, Cluster, Connection, take_programs

CTL, PROGRAM = take_programs()
N_ENTRIES = 50000


def metric(node, name):
    return re.search(rf'^concordkv_{name} (\S+)$', node.page('/metrics')[2], re.M)[1]


def has_reply(connection):
    return bool(select.select([connection.socket], [], [], 0)[0])


class PausedWork(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(
            CTL, PROGRAM, 1, '--script-timeout-ms', '1s', '--request-timeout-ms', '1m')).start()
        self.node = self.cluster.nodes[0]

    def test_metrics_never_count_keys_that_are_undone(self):
        self.node.call('SET', 'committed', 1)
        seen, end = [], time.monotonic() + WAIT_S
        with Connection(self.node.port) as c:
            c.send(['EVAL', "for i = 1, 1000 do redis.call('set', i, i) end while true do end", 0])
            while not has_reply(c) and time.monotonic() < end:
                seen.append(metric(self.node, 'keys'))
            self.assertIn('had no effect', str(c.receive()))
        self.assertEqual(set(seen), {'1'})

    def test_node_stops_cleanly_in_a_read_of_two_streams(self):
        with Connection(self.node.port) as c:
            for _ in range(N_ENTRIES // 1000):
                c.send(*[['XADD', 'a', '*', 'f', 'v']] * 1000)
                for _ in range(1000):
                    c.receive()
            c.call('XGROUP', 'CREATE', 'a', 'g', 0)
            c.call('XGROUP', 'CREATE', 'b', 'g', 0, 'MKSTREAM')
        for _ in range(3):
            with Connection(self.node.port) as c:
                c.send(*['XGROUP SETID a g 0'.split(),
                         'XREADGROUP GROUP g w NOACK STREAMS a b > >'.split()] * 4)
                c.receive()
            self.node.stop()
            self.cluster.start()
            self.assertEqual(self.node.call('XLEN', 'a'), N_ENTRIES)


unittest.main()
