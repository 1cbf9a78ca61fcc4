#!/usr/bin/python3
"""Leases while the wall clock of one node jumps. Arguments: concordctl concordkv."""
import time
import unittest

from testbed import Cluster, Connection, Gateway, expect, take_programs, until
from wrong_clock import ClockNode

CTL, PROGRAM = take_programs()
LEASE_MS, ABANDONED_MS = 4000, 50
TOLERANCE_S = 0.5  # of docs/GUARANTEES.md
# A corrected clock counts as wrong for 1 s and the election timeout (docs/reference/CLOCKS.md).
CORRECTION_S = 3.1
JUMPS_S = 5, -8 * 3600, 365 * 86400  # the first is just longer than a lease


def survives_jump(client: Connection, node: ClockNode, offset_s: int) -> bool:
    """Move the clock during a lease, and let a rival ask for it until the node has measured the
    jump and an abandoned lease has ended. False: the machine was too slow for a verdict."""
    safe_until = time.monotonic() + LEASE_MS / 1000 - TOLERANCE_S
    client.call('SET', 'lease', 'holder', 'PX', LEASE_MS)
    client.call('SET', 'abandoned', 'holder', 'PX', ABANDONED_MS)
    node.shift(offset_s)

    def is_over() -> bool:
        is_measured = round(int(node.info()['clock_offset_ms']) / 1000) == offset_s
        has_ended = not client.call('EXISTS', 'abandoned')
        expect(not client.call('SET', 'lease', 'rival', 'NX') or time.monotonic() > safe_until,
               f'a lease has two holders after the clock of {node} was set to {offset_s} s')
        return is_measured and has_ended

    until(is_over, 'the node has measured its clock, and the abandoned lease has ended')
    return time.monotonic() < safe_until


class ClockJumps(unittest.TestCase):
    def check(self, n_nodes: int) -> None:
        with Cluster(CTL, PROGRAM, n_nodes, kind=ClockNode) as c:
            client = c.enter_context(Connection(Gateway(c.start()).port))
            for node in c.nodes:
                time.sleep(0 if node is c.nodes[0] else CORRECTION_S)
                for jump_s in JUMPS_S:
                    until(lambda: all([survives_jump(client, node, s) for s in (jump_s, 0)]),
                          'a jump and its correction fit into a lease')

    def test_lease_survives_a_jump_of_each_of_three_clocks(self) -> None:
        self.check(3)

    def test_lease_survives_a_jump_of_each_of_five_clocks(self) -> None:
        self.check(5)


unittest.main()
