#!/usr/bin/python3
"""A majority serves, although all disks are slow or another node is frozen.
Arguments: concordctl, concordkv."""
import os
import subprocess
import unittest
from pathlib import Path

from testbed import Cluster, Gateway, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
WRITE_MS = 400


class Majority(unittest.TestCase):
    def test_leader_is_replaced_and_the_disks_are_named(self):
        c = self.enterContext(Cluster(CTL, PROGRAM, 3, '--election-timeout-ms', 300))
        subprocess.run(['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', c.dir / 'disk.so',
                        Path(__file__).parents[1] / 'lib/odd_disk.c'], check=True)
        for node in c.nodes:
            node.start(env=dict(os.environ, LD_PRELOAD=c.dir / 'disk.so', ODD_DISK=c.dir))
        gateway = Gateway(c.start())
        until(lambda: gateway.call('SET', 'n', 0))
        old = c.leader()
        others = [node for node in c.nodes if node is not old]

        (c.dir / 'slow').write_bytes(bytes(WRITE_MS))
        self.assertEqual(gateway.call('INCR', 'n'), 1)
        old.kill()
        self.assertEqual(gateway.call('INCR', 'n'), 2)
        for node in others:
            until(lambda: int(node.info()['log_recent_write_ms']) >= WRITE_MS)

        def says(verb):
            done = c.ctl.run(verb, '--timeout', 1, code=None)
            return [f'node {node.number} has a slow disk' in done.stdout + done.stderr
                    for node in others]

        until(lambda: all(says('status') + says('doctor')), 'both verbs name both disks')
        (c.dir / 'slow').unlink()
        until(lambda: gateway.call('INCR', 'n') and not any(says('status')), 'the disks are fast')

    def test_reports_of_a_frozen_voter_expire(self):
        c = self.enterContext(Cluster(CTL, PROGRAM, 3)).start()
        leader = c.leader()
        small = next(node for node in c.nodes if node is not leader)

        def is_refused():
            try:
                return leader.call('SET', 'k', 'v') != 'OK'
            except Refusal as refusal:
                return str(refusal).startswith('OOM')

        leader.call('SET', 'large', 'x' * 3_000_000)
        small.call('CONFIG', 'SET', 'memory-max', '1m')
        until(is_refused, 'the limit of the follower counts')
        small.freeze()
        until(lambda: leader.call('SET', 'k', 'v'), 'writes succeed')
        until(lambda: 'fail' in leader.call('CLUSTER', 'NODES'), 'clients avoid the frozen node')
        small.resume()
        until(is_refused, 'the limit counts again')


unittest.main()
