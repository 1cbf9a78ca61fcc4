#!/usr/bin/python3
"""status, doctor and wait-healthy report a cut link. Arguments: concordctl concordkv."""
import contextlib
import socket
import unittest

from testbed import Cluster, DelayedPort, take_programs, until

CTL, PROGRAM = take_programs()
UNREACHABLE = 5


class Firewall(DelayedPort):
    """The peer port of a node. It stalls the connections of the node `blocked` at their first
    chunk of at least `size` bytes."""
    blocked, size = None, 0

    def copy(self, source, sink):
        hello = b''  # it has the address of its sender
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                hello = hello or data
                until(lambda hello=hello, data=data: self.passes(hello, data))
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def passes(self, hello, data):
        node = self.blocked
        return node is None or node.address.encode() not in hello or len(data) < self.size


class Links(unittest.TestCase):
    def setUp(self):
        c = self.enterContext(Cluster(CTL, PROGRAM, 3, '--election-timeout-ms', '1s',
                                      '--replace-sick-leader', 'no'))
        self.ctl, self.nodes = c.ctl, c.nodes
        self.walls = [c.enter_context(Firewall(node.peer_port)) for node in c.nodes]
        members = ','.join(f'{i + 1}={wall.address}' for i, wall in enumerate(self.walls))
        for node, wall in zip(c.nodes, self.walls, strict=True):
            node.options += ['--initial-cluster', members, '--advertise-peer', wall.address]
        c.start().ctl('leader transfer 1')

    def cut(self, a, b, size=0):
        for near, far in (a, b), (b, a):
            self.walls[near - 1].size = size
            self.walls[near - 1].blocked = self.nodes[far - 1]

    def until_reported(self, text, verb='status'):
        def is_reported():
            done = self.ctl.run(verb, '--timeout', '300ms', code=None)
            return text in done.stdout + done.stderr
        until(is_reported, f'{verb} says "{text}"')

    def expect_unhealthy_until_repaired(self, problem):
        self.until_reported(f'{problem}; check their link')
        self.until_reported(f'health (cluster): {problem}', 'doctor')
        self.ctl('put k v')
        self.ctl('wait-healthy --timeout 300ms', code=UNREACHABLE)
        self.until_reported(problem, 'wait-healthy')
        for wall in self.walls:
            wall.blocked = None
        self.ctl('wait-healthy --same-hash')

    def test_cut_link_of_the_leader_gets_advice_that_works(self):
        self.cut(1, 3)
        self.ctl('put k v')
        self.until_reported("1 and 3 do not reach each other; run 'concordctl leader transfer 2'")
        self.ctl('leader transfer 2')
        until(lambda: self.nodes[2].info()['keys'] == '1', 'node 3 has the write')
        self.expect_unhealthy_until_repaired('nodes 1 and 3 do not reach each other')

    def test_link_of_followers_that_loses_large_packets_is_reported(self):
        self.cut(2, 3, 1400)
        self.expect_unhealthy_until_repaired('nodes 2 and 3 do not reach each other')


unittest.main()
