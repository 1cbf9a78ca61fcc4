#!/usr/bin/python3
"""A turn of `run.py peers` counts only requests that took effect, and one of `peer-faults`
counts each failed and lost write.
Arguments: concordctl, concordkv, redis_rates."""
import contextlib
import sys
import unittest
from pathlib import Path
from unittest import mock

import testbed

sys.dont_write_bytecode = True
sys.path.append(str(Path(__file__).resolve().parents[2] / 'bench/measure'))
import common  # noqa: E402
import fault_clients  # noqa: E402
import fault_stores  # noqa: E402
import peer_faults  # noqa: E402
import peers  # noqa: E402
import results  # noqa: E402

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


class BadStore(fault_stores.Store):
    """One node. The first write of each client is refused twice, and then lost."""
    SETUPS = (fault_stores.Setup('patient', client_s=testbed.WAIT_S),)

    def start(self, args, stack):
        node, = stack.enter_context(testbed.Cluster(CTL, PROGRAM, 1)).start().nodes
        self.nodes, self.refused = [common.Server(node.address)], []

    def is_complete(self, leader):
        return True

    @contextlib.contextmanager
    def connect(self, turn):
        def write(key):
            if not key.endswith(':0'):
                store(key)
            elif self.refused.count(key) < 2:
                self.refused.append(key)
                raise testbed.Refusal('not now')
        with super().connect(turn) as store:
            yield write


class FaultTurn(unittest.TestCase):
    def test_failed_and_lost_writes_are_counted_once(self):
        self.enterContext(mock.patch.object(fault_clients, 'LATE_S', testbed.PROGRAM_S))
        store = BadStore(None, self.enterContext(contextlib.ExitStack()))
        found, n = peer_faults.take_turn(store, 'none'), fault_clients.N_CLIENTS
        self.assertEqual((len(store.refused), found['failed'], found['lost']), (2 * n, n, n))
        self.assertEqual(store.nodes[0].call(('DBSIZE',)), [found['writes'] - n])

    def test_wait_spans_all_tries_and_late_writes_fail(self):
        clock = self.enterContext(mock.patch.object(fault_clients, 'time'))
        clock.monotonic.return_value = 100
        client = fault_clients.Client(0, None)
        self.assertRaises(OSError, client.send, mock.Mock(side_effect=OSError))
        clock.monotonic.return_value = 102.99
        client.send(mock.Mock())
        self.assertAlmostEqual(client.longest_s, 2.99)
        self.assertEqual(client.failed, set(range(100)))

    def test_headline_counts_only_the_losses_of_its_faults(self):
        r = results.Results(mock.Mock(exists=lambda: False))
        for setup in fault_stores.Etcd.SETUPS:
            r.rows[f'etcd, {setup.title}'] = {
                fault: [{'ms': 7, 'lost': 99 if fault == 'terminate' else 1}]
                for fault in peer_faults.FAULTS}
        self.assertEqual([[cell.strip() for cell in line.split('|')[1:-1]]
                          for line in peer_faults.headline(r).strip().splitlines()[2:]],
                         [[f'etcd, {title}', '7', '7', '7', '1']
                          for title in ('1 s (default)', '10 ms')])


if __name__ == '__main__':
    unittest.main()
