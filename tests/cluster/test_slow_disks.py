#!/usr/bin/env python3
"""Three nodes on one disk whose writes take longer than an election timeout.
Arguments: concordctl, concordkv."""
import os
import subprocess
import unittest
from pathlib import Path

from testbed import Cluster, Gateway, take_programs, until

CTL, PROGRAM = take_programs()
WRITE_MS = 400


class SlowDisks(unittest.TestCase):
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


unittest.main()
