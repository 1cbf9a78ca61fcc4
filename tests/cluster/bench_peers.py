#!/usr/bin/env python3
"""A turn of `run.py peers` counts only requests that took effect.
Arguments: concordctl, concordkv, redis_rates."""
import sys
import unittest
from pathlib import Path

import testbed

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[2] / 'bench/measure'))
import common  # noqa: E402
import peers  # noqa: E402

CTL, PROGRAM, LOAD = testbed.take_programs(3)


class Turn(unittest.TestCase):
    def setUp(self):
        self.node, = self.enterContext(testbed.Cluster(CTL, PROGRAM, 1)).start().nodes
        server = common.Server(self.node.address)
        self.store = peers.redis_store(server, server)._replace(load=LOAD)

    def turn(self, kind, store=None):
        peers.take_turn('the node', store or self.store, (self.node.address, 'plain'), kind, 50, 50)

    def test_lost_write_is_reported(self):
        self.turn('SET')
        earlier = self.store.read()
        self.assertNotEqual(earlier[7], peers.first_values()['k7'])

        def read():
            self.node.call('SET', 'k7', earlier[7])
            return self.store.read()
        with self.assertRaisesRegex(SystemExit, 'lacks acknowledged writes of 1 keys, such as k7'):
            self.turn('SET', self.store._replace(read=read))

    def test_missing_value_is_reported(self):
        self.turn('GET')
        self.node.call('DEL', 'k7')
        with self.assertRaisesRegex(SystemExit, 'exit status 1'):
            self.turn('GET')


if __name__ == '__main__':
    unittest.main()
