#!/usr/bin/python3
"""A gateway with --route nearest, whose links to two of three nodes are delayed.

Arguments: concordctl, concordkv. The gateway is in the folder of concordkv."""
import unittest

from testbed import Cluster, Connection, DelayedPort, Gateway, take_programs, until

CTL, PROGRAM = take_programs()
FAR_S = 0.03


class Nearest(unittest.TestCase):
    def test_gateway_uses_the_near_follower_until_it_freezes(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM))
        *others, near = cluster.nodes
        ports = [self.enterContext(DelayedPort(node.port, FAR_S)) for node in others]
        for node, port in zip(others, ports):
            node.start('--advertise-client', port.address)
        cluster.start().ctl('leader transfer 1')
        gateway = Gateway(cluster, '--route', 'nearest', at=[*ports, near])
        c, worker = (self.enterContext(Connection(gateway.port)) for _ in range(2))
        worker.send(['BRPOP', 'jobs', 0])
        until(lambda: f'tcp_port:{near.port}' in c.call('INFO', 'server'), 'the near node is used')
        self.assertEqual([others[0].call('INCR', 'n'), c.call('GET', 'n'), c.call('INCR', 'n')],
                         [1, '1', 2])
        near.freeze()
        self.assertEqual([c.call('INCR', 'n'), c.call('LPUSH', 'jobs', 'a')], [3, 1])
        self.assertEqual(worker.receive(), ['jobs', 'a'])
        near.resume()
        until(lambda: near.call('GET', 'n') == '3', 'the near node has each write once')


if __name__ == '__main__':
    unittest.main()
