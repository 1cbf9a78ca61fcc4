#!/usr/bin/python3
"""Real nodes with wrong wall clocks. Arguments: concordctl concordkv."""
import json
import time
import unittest

from testbed import Cluster, Ctl, Gateway, take_programs, until
from wrong_clock import ClockNode

CTL, PROGRAM = take_programs()
HOUR_S = 3600


def hours_ahead(node):
    """Return the error of the time that a write gets."""
    script = "redis.call('incr', 'writes') return redis.call('time')[1]"
    return round((int(until(lambda: node.call('EVAL', script, 0))) - time.time()) / HOUR_S)


def own_hours_ahead(node):
    return round((int(node.info()['server_time_usec']) / 1e6 - time.time()) / HOUR_S)


def add_entry(node):
    return [*map(int, node.call('XADD', 'stream', '*', 'f', 'v').split('-'))]


class Clock(unittest.TestCase):
    def test_clock_of_the_leader_is_outvoted_and_reported(self):
        with Cluster(CTL, PROGRAM, 3, '--election-timeout-ms', '2s', kind=ClockNode) as c:
            leader = c.start().leader()
            leader.call('SET', 'lock', 'mine', 'EX', HOUR_S)
            gateway = Gateway(c)
            for hours in 8, -8:
                leader.shift(hours * HOUR_S)
                self.assertEqual(hours_ahead(leader), 0)
                until(lambda: abs(int(leader.call('TIME')[0]) - time.time()) < HOUR_S)
                self.assertEqual(leader.call('GET', 'lock'), 'mine')
                offsets = {row['node_id']: round(row['clock_offset_ms'] / 1000 / HOUR_S)
                           for row in json.loads(c.ctl('status -o json'))}
                self.assertEqual(offsets, {1: 0, 2: 0, 3: 0, leader.number: hours})
                self.assertEqual({node.number: own_hours_ahead(node) for node in c.nodes}, offsets)
                self.assertEqual(own_hours_ahead(gateway), hours)
            self.assertIn('\nconcordkv_clock_offset_seconds -28', leader.page('/metrics')[2])
            leader.until_logged('clock_wrong')
            leader.shift(0)
            leader.until_logged('clock_corrected')

    def test_clock_in_dispute_ends_no_token_when_it_is_corrected(self):
        with Cluster(CTL, PROGRAM, 3, kind=ClockNode) as c:
            slow, good, late = c.start().nodes
            for node in c.nodes:
                node.kill()
            for node in good, late:  # the power was off for 8 hours
                node.shift(8 * HOUR_S)
            slow.start()
            good.start()
            good.until_logged('clock_disputed')
            self.assertEqual(until(lambda: good.call('ONCE', 'token', 'INCR', 'n')), 1)
            late.start()
            until(lambda: hours_ahead(good) == 8)
            self.assertEqual(until(lambda: good.call('ONCE', 'token', 'INCR', 'n')), 1)

    def test_clock_of_a_single_node_returns(self):
        with Cluster(CTL, PROGRAM, 1, kind=ClockNode) as c:
            node, = c.start().nodes
            node.call('SET', 'expired', 1, 'EX', HOUR_S)
            node.call('SET', 'kept', 1, 'EX', 10 * HOUR_S)
            node.shift(8 * HOUR_S)
            gateway = Gateway(c)
            self.assertEqual(hours_ahead(gateway), 8)
            entry, revision = add_entry(gateway), node.call('REVISION')
            self.assertEqual(node.call('ONCE', 'token', 'INCR', 'n'), 1)
            node.shift(0)
            node.until_logged('clock_rewound')
            self.assertEqual(hours_ahead(gateway), 0)
            self.assertIsNone(node.call('GET', 'expired'))
            self.assertEqual(round(node.call('TTL', 'kept') / HOUR_S), 10)
            self.assertGreater(add_entry(gateway), entry)
            self.assertGreater(node.call('REVISION'), revision)
            self.assertEqual(node.call('ONCE', 'token', 'INCR', 'n'), 1)
            gateway.kill()
            node.stop()
            self.assertIn('rewind the clock', Ctl(CTL)(
                'inspect log', node.dir, '--entries', '--until', f'@{int(time.time()) + 60}'))
            self.assertEqual(hours_ahead(node.start()), 0)

    def test_clock_that_was_ahead_refuses_a_restore_by_time(self):
        # The wrong time is still to come; or it has passed, and only the rewind shows the error.
        for wrong_h, final_h in (8, 8), (-1, -8):
            with self.subTest(wrong_h), Cluster(CTL, PROGRAM, 1, kind=ClockNode) as c:
                node, = c.nodes
                node.shift(-8 * HOUR_S)
                c.start()
                for hours in -8, wrong_h, final_h:
                    node.shift(hours * HOUR_S)
                    until(lambda: hours_ahead(node) == hours)
                node.stop()
                self.assertIn('give --at an index', Ctl(CTL)(
                    'restore', node.dir, '--at', f'@{int(time.time()) - 7 * HOUR_S}', '--data-dir',
                    c.dir / 'new', '--cluster-name', 'new', '--initial-cluster', f'1={node.peer}',
                    code=None))


unittest.main()
