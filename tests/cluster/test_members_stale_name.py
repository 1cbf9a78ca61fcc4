#!/usr/bin/python3
"""member replace while the address of the empty node does not lead to it yet, as with a
name that DNS has cached. Arguments: concordctl, concordkv."""
import shutil
import subprocess
import unittest

from testbed import Cluster, DelayedPort, take_programs, until

CTL, PROGRAM = take_programs()
STALE_S = 12


class StalePort(DelayedPort):
    is_stale = False

    def connect(self, near, port):
        if self.is_stale:
            near.close()
        else:
            super().connect(near, port)


class StaleName(unittest.TestCase):
    def test_replace_waits_until_its_timeout(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM))
        first, lost, third = cluster.nodes
        port = self.enterContext(StalePort(lost.peer_port, 0))
        members = f'1={first.peer},2={port.address},3={third.peer}'
        for node in cluster.nodes:
            node.options += ['--initial-cluster', members]
        cluster.start().ctl('put key kept')
        lost.stop()
        shutil.rmtree(lost.dir)
        port.is_stale = True
        lost.start('--join', members)
        until(lambda: 'waiting' in cluster.ctl('member list'), 'the empty node is listed')

        def refusal():
            return cluster.ctl.run('member replace 2 --timeout 2', code=None).stderr
        until(lambda: f'no empty node 2 at {port.address}; check that address' in refusal())

        replace = cluster.ctl.start('member replace 2 --timeout 100')
        self.addCleanup(replace.kill)
        with self.assertRaises(subprocess.TimeoutExpired):
            replace.wait(STALE_S)
        port.is_stale = False
        self.assertIn('waiting until the leader reaches', cluster.ctl.finish(replace).stderr)
        cluster.ctl('wait-healthy --nodes 3 --same-hash')


unittest.main()
