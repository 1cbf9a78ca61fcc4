#!/usr/bin/python3
"""Damage in the copy of a backup, on a plain and on an encrypted remote. The second does not
deliver a damaged file. Arguments: concordctl, concordkv, names of tests. Needs rclone."""
import json
import os
import shutil
import subprocess
import tempfile
import time
import unittest

from crypt_remote import crypt_variables
from testbed import WAIT_S, Cluster, Ctl, take_programs, until

CTL, SERVER = take_programs()


def flip(path):
    data = bytearray(path.read_bytes())
    data[-20] ^= 1
    path.write_bytes(data)


class Damage:
    """A subclass gives name_remote, and the suffix of the files there."""

    def setUp(self):
        self.c = self.enterContext(Cluster(CTL, SERVER, 1)).start()
        self.node, self.dir, self.copy = self.c.nodes[0], self.c.dir / 'backup', self.c.dir / 'copy'
        # Without Move, like a bucket, an upload starts rclone half as often.
        os.environ.update(RCLONE_CONFIG=os.devnull, RCLONE_DISABLE='Move', TMPDIR=str(self.c.dir))
        self.remote = self.name_remote()

    def back_up(self, *words, code=0):
        return self.c.ctl.run('backup -o json', self.dir, '--copy-to', self.remote, *words,
                              code=code)

    def add_chain(self, *words):
        self.node.call('FLUSHALL')
        self.node.call('SET', 'large', os.urandom(100000))
        return json.loads(self.c.ctl('backup -o json', self.dir, *words))['index']

    def follow(self):
        with self.c.ctl.start('backup --follow --every 50ms', self.dir, stdout=subprocess.DEVNULL,
                              stderr=subprocess.PIPE) as tool:
            self.addCleanup(tool.kill)
            self.assertIn('following', tool.stderr.readline())
            self.node.call('INCR', 'n')
            tool.terminate()
            self.assertEqual(tool.wait(WAIT_S), 130)

    def copied(self, pattern):
        return max(self.copy.glob(f'history-*/{pattern}{self.suffix}'))

    def restore(self, *words, code=0):
        return Ctl(CTL).run('restore -o json --cluster-name new --initial-cluster 1=a:1',
                            self.remote, '--data-dir', tempfile.mkdtemp(dir=self.c.dir), *words,
                            code=code)

    def restored_index(self, *words):
        return json.loads(self.restore(*words).stdout)['index']

    def test_expired_damage_blocks_only_its_moments_and_fails_the_repair(self):
        old = self.add_chain('--copy-to', self.remote)
        new = self.add_chain('--copy-to', self.remote, '--keep', 1)
        flip(self.copied('chain-0001/MANIFEST'))
        flip(self.copied('chain-0001/base-*'))
        for words in [], ['--at', new + 1], ['--at', f'@{time.time() + 1:.0f}']:
            self.assertEqual(self.restored_index(*words), new)
        self.restore('--at', old, code=3)
        said = self.back_up('--repair', code=3).stderr
        self.assertIn('MANIFEST by its saved version', said)
        self.assertRegex(said, 'chain-0001/base-.* is damaged')
        self.back_up('--keep', 1, '--trim-copy')
        self.back_up('--repair')
        self.c.ctl('verify', self.remote)


class Plain(Damage, unittest.TestCase):
    """test_backup_copy.py and test_backup_plan.py have the other cases."""
    suffix = ''

    def name_remote(self):
        return f':local:{self.copy}'

    def test_earlier_history_is_not_advised_a_repair(self):
        self.add_chain('--copy-to', self.remote)
        flip(base := self.copied('chain-*/base-*'))
        shutil.rmtree(self.dir)
        self.assertIn('cannot be repaired', self.back_up('--repair').stderr)
        self.assertNotIn('--repair', self.c.ctl('verify', self.remote, '--history',
                                                base.parents[1].name, code=3))

    def test_later_history_replaces_the_damaged_state_of_a_time(self):
        self.add_chain()
        wanted, moment = self.add_chain(), int(time.time()) + 1
        until(lambda: time.time() > moment, 'that second has begun')
        self.follow()
        self.back_up()
        flip(self.copied('chain-0002/base-*'))
        self.restore('--at', f'@{moment}', code=1)
        shutil.rmtree(self.dir)
        self.back_up()
        self.assertEqual(self.restored_index('--at', f'@{moment}'), wanted)


class Crypt(Damage, unittest.TestCase):
    suffix = '.bin'

    def name_remote(self):
        os.environ.update(crypt_variables(self.copy))
        return 'crypt:'

    def test_damaged_newest_state_never_gives_an_older_one(self):
        old = self.add_chain()
        new = self.add_chain('--copy-to', self.remote)
        for name in 'base-*', 'MANIFEST':
            flip(self.copied(f'chain-0002/{name}'))
            self.restore(code=3)
        self.restore('--at', f'@{time.time() + 1:.0f}', code=1)
        self.assertEqual(self.restored_index('--at', old), old)
        self.assertIn('replaced 2 files', self.back_up('--repair').stderr)
        self.assertEqual(self.restored_index(), new)

    def test_log_replaces_a_damaged_state_but_nothing_replaces_the_log(self):
        first = self.add_chain()
        self.follow()
        last = self.add_chain()
        self.follow()
        self.back_up()
        flip(base := self.copied('chain-0002/base-*'))
        done = self.restore()
        self.assertGreaterEqual(json.loads(done.stdout)['index'], last)
        self.assertIn(base.name.removesuffix(self.suffix), done.stderr)
        flip(self.copied('log/*/*.lz4'))
        self.restore(code=3)
        self.assertEqual(self.restored_index('--at', first), first)

    def test_cut_and_changed_files_are_named_and_repaired(self):
        self.add_chain()
        self.follow()
        self.back_up()
        os.truncate(base := self.copied('chain-*/base-*'), 100)
        flip(last_round := self.copied('log/*/*.lz4'))
        flip(self.copied('log/END-*'))
        done = self.c.ctl.run('verify', self.remote, code=3)
        for path in base, last_round:
            self.assertIn(path.name.removesuffix(self.suffix), done.stderr)
        self.assertIn('--repair', done.stderr)
        self.back_up('--repair')
        self.assertEqual(self.c.ctl.run('verify', self.remote).stderr, '')


unittest.main()
