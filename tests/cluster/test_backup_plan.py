#!/usr/bin/python3
"""What a restore, a drill and a listing read of a remote, and what they report.
Arguments: concordctl, concordkv, names of tests. Needs rclone."""
import json
import os
import re
import subprocess
import tempfile
import unittest

from terminal import Terminal
from testbed import WAIT_S, Cluster, Ctl, take_programs, until

CTL, SERVER = take_programs()


class BackupPlan(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(CTL, SERVER, 1)).start()
        self.node, self.dir = self.c.nodes[0], self.c.dir / 'backup'
        self.remote, self.transfers = f':local:{self.dir}', self.c.dir / 'transfers'
        os.environ.update(RCLONE_CONFIG=os.devnull, TMPDIR=str(self.c.dir))

    def add_chain(self):
        self.node.call('FLUSHALL')
        self.node.call('SET', 'large', os.urandom(100000))
        self.c.ctl('backup', self.dir)

    def follow(self, n_rounds):
        with self.c.ctl.start('backup --follow --every 50ms', self.dir, stdout=subprocess.DEVNULL,
                              stderr=subprocess.DEVNULL, stdin=subprocess.DEVNULL) as tool:
            self.addCleanup(tool.kill)
            until(lambda: self.node.info()['last_log_backup_time'] != '0', 'the backup runs')
            last = f'-{int(self.node.info()["raft_last_index"]):016}-'
            until(lambda: not self.rounds() or last in self.rounds()[-1].name, 'it has caught up')
            for _ in range(n_rounds):
                n = len(self.rounds())
                self.node.call('INCR', 'n')
                until(lambda n=n: len(self.rounds()) > n, 'a round is stored')
            tool.terminate()
            self.assertEqual(tool.wait(WAIT_S), 130)

    def rounds(self):
        return sorted(self.dir.glob('history-*/log/*/*.lz4'))

    def run_on_remote(self, verb, *words, code=0):
        """Return the result, and the files that were downloaded."""
        self.transfers.write_text('')
        done = Ctl(CTL).run(verb, self.remote, '-o', 'json', *words, code=code,
                            env={'RCLONE_LOG_FILE': self.transfers, 'RCLONE_LOG_LEVEL': 'INFO'})
        names = re.findall(r'INFO +: (\S+): Copied', self.transfers.read_text())
        return done, [self.dir / name for name in names]

    def restore(self, *words):
        return self.run_on_remote('restore --cluster-name new --initial-cluster 1=a:1',
                                  '--data-dir', tempfile.mkdtemp(dir=self.c.dir), *words)

    def test_restore_fetches_its_plan_and_more_only_after_damage(self):
        self.add_chain()
        self.follow(2)
        self.add_chain()
        self.follow(2)
        old, new = (max(chain.glob('base-*')) for chain in sorted(self.dir.glob('h*/chain-*'))[-2:])
        done, files = self.restore()
        self.assertEqual(json.loads(done.stdout)['keys'], 2)
        self.assertIn(new, files)
        self.assertLess(sum(path.stat().st_size for path in files), 1.2 * new.stat().st_size,
                        files)

        new.write_bytes(new.read_bytes()[:5000] + bytes(new.stat().st_size - 5000))
        again, files = self.restore()
        self.assertEqual(again.stdout, done.stdout)
        self.assertIn(old, files)
        self.assertIn(f'{self.remote}/{new.relative_to(self.dir)}', again.stderr)

    def test_old_gap_fails_only_a_drill_that_includes_it(self):
        self.add_chain()
        self.follow(3)
        self.c.ctl('backup', self.dir)
        self.rounds()[-2].unlink()
        done, files = self.run_on_remote('inspect backup')
        self.assertEqual([period['kind'] for period in json.loads(done.stdout)['periods']][-3:],
                         ['log', 'gap', 'log'])
        self.assertEqual([path for path in files if path.suffix == '.lz4'], [])
        terminal = self.enterContext(Terminal())
        subprocess.run([CTL, 'inspect', 'backup', self.dir], stdout=terminal, check=True)
        self.assertRegex(terminal.shown().decode(), r' 1 \|[ o=]*-[-= ]*\|')

        at_node = '--endpoints', self.node.address
        done, _ = self.run_on_remote('verify', *at_node, code=3)
        report = json.loads(done.stdout)
        self.assertEqual((report['restorable'], report['age_ms']), (True, 0))
        self.assertTrue(report['problems'][0]['file'].startswith(self.remote))
        self.assertIn('give --since', done.stderr)
        self.c.ctl('verify --since now', self.dir)
        self.c.ctl('verify --since', '1h ago', self.dir, code=3)
        self.c.ctl('verify --since noonish', self.dir, code=2)


unittest.main()
