#!/usr/bin/python3
"""--trim-copy, with a clock that the test moves. Arguments: concordctl, concordkv, names of
tests. Needs rclone."""
import os
import shutil
import time
import unittest

from fake_time import DAY_S, FakeTime
from testbed import WAIT_S, Cluster, take_programs, until

CTL, SERVER = take_programs()


class Trim(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(CTL, SERVER, 1))
        self.clock = FakeTime(self.c.dir, time.time() - 100 * DAY_S)
        self.node = self.c.nodes[0].start(env=os.environ | self.clock.env)
        self.c.start()
        self.dir, self.copy = self.c.dir / 'backup', self.c.dir / 'copy'
        self.remote = f':local:{self.copy}'
        self.trim = '--copy-to', self.remote, '--keep', '2d', '--trim-copy'
        os.environ.update(RCLONE_CONFIG=os.devnull, RCLONE_DISABLE='Move')  # like a bucket

    def ctl(self, *words, env=None, **how):
        return self.c.ctl(*words, env=self.clock.env | (env or {}), **how)

    def pass_days(self, days):
        """With a nightly backup, --keep 2d keeps three days."""
        for _ in range(days):
            self.clock.advance(DAY_S)
            if self.dir.exists():
                self.ctl('backup', self.dir)

    def add_chain(self, after_days=0, folder=None):
        """FLUSHALL begins a chain. Returns a time at which its state is the newest."""
        self.pass_days(after_days)
        self.node.call('FLUSHALL')
        self.node.call('SET', 'k', self.clock.now())
        self.ctl('backup', folder or self.dir)
        # This takes less processor time than rclone.
        shutil.copytree(folder or self.dir, self.copy, dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns('LOCK', 'incoming'))
        return f'@{int(self.clock.now()) + 60}'

    def trim_leaves(self, chains, *words):
        self.ctl('backup', self.dir, *(words or self.trim))
        self.assertEqual(self.chains(), chains)

    def chains(self):
        """The numbers of the chains in the copy, for each history."""
        return [sorted(int(chain.name[-4:]) for chain in history.glob('chain-*'))
                for history in sorted(self.copy.glob('history-*'))]

    def rclone_fails_unless(self, condition):
        (wrapper := self.c.dir / 'bin/rclone').parent.mkdir()
        wrapper.write_text(f'#!/bin/sh\n{condition} || exit 1\n'
                           f'exec {shutil.which("rclone")} "$@"\n')
        wrapper.chmod(0o755)
        return {'PATH': f'{wrapper.parent}:{os.environ["PATH"]}'}

    def expect_chains(self, chains):
        self.trim_leaves([chains])
        self.assertEqual(sorted(int(c.name[-4:]) for c in self.dir.glob('history-*/chain-*')),
                         chains)

    def test_all_clocks_ahead_delete_nothing_early(self):
        self.add_chain()
        self.add_chain()
        for days in 30, 60:
            self.clock.advance(days * DAY_S)
            self.assertGreater(int(self.node.call('TIME')[0]), self.clock.now() - DAY_S)
            self.expect_chains([1, 2])
            self.expect_chains([1, 2])
            self.node.stop()
            self.clock.advance(-days * DAY_S)
            self.node.start(env=os.environ | self.clock.env)
            self.c.start()
            self.expect_chains([1, 2])
        self.add_chain()
        self.pass_days(4)
        self.expect_chains([3])

    def test_weekly_job_and_idle_cluster_still_expire(self):
        self.add_chain()
        self.add_chain()
        for chains in [1, 2], [2]:
            self.clock.advance(7 * DAY_S)
            self.expect_chains(chains)

    def test_time_after_a_long_pause_counts(self):
        self.add_chain()
        self.add_chain()
        self.clock.advance(30 * DAY_S)
        self.expect_chains([1, 2])
        self.pass_days(1)
        self.expect_chains([1, 2])
        self.pass_days(2)
        self.expect_chains([2])

    def test_full_remote_is_trimmed_before_the_upload(self):
        for days in 0, 1, 4:
            self.add_chain(days)
        self.node.call('FLUSHALL')
        old, = self.copy.glob('history-*/chain-0001')
        env = self.rclone_fails_unless(f'[ "$1$2" != copy--files-from ] || [ ! -e {old} ]')
        self.ctl('backup', self.dir, *self.trim, env=env)
        self.assertEqual(self.chains(), [[2, 3, 4]])

    def test_lost_files_delete_nothing_and_old_histories_expire(self):
        for days in 0, 4, 2:
            self.add_chain(days)
        shutil.rmtree(next(self.dir.glob('history-*/chain-0001')))
        self.trim_leaves([[1, 2, 3]])
        shutil.rmtree(self.dir)
        self.add_chain(10)
        self.trim_leaves([[1, 2, 3], [1]], '--copy-to', self.remote, '--keep', 1, '--trim-copy')
        self.add_chain(2)
        self.trim_leaves([[1, 2, 3], [1, 2]])
        (note := min(self.copy.glob('history-*')) / 'notes.txt').write_text('not ours')
        self.pass_days(2)
        self.trim_leaves([[], [1, 2]])
        self.assertTrue(note.exists())

    def test_history_that_began_early_but_ended_late_stays(self):
        other = self.c.dir / 'other'
        for days, folder in (0, other), (1, self.dir), (3, other), (1, self.dir):
            self.add_chain(days, folder)
        self.trim_leaves([[1, 2], [1, 2, 3]])  # a nightly run has followed the other's FLUSHALL

    def test_idle_history_that_is_continued_stays(self):
        idle = self.enterContext(Cluster(CTL, SERVER, 1))
        idle.nodes[0].start(env=os.environ | self.clock.env)
        idle.start().nodes[0].call('SET', 'k', 1)
        words = 'backup', idle.dir / 'backup', '--copy-to', self.remote
        idle.ctl(*words, env=self.clock.env)
        self.add_chain()
        self.add_chain(1)
        self.pass_days(4)
        idle.ctl(*words, env=self.clock.env)
        self.assertIn('another cluster',
                      self.c.ctl.run('backup', self.dir, *self.trim, env=self.clock.env).stderr)
        self.assertEqual(self.chains(), [[1], [2]])

    def test_chain_stays_while_its_successor_is_damaged_in_the_copy(self):
        for days in 0, 1, 4:
            self.add_chain(days)
        # No ordinary upload replaces a file that is too long.
        with open(next(self.copy.glob('history-*/chain-0002/base-*')), 'ab') as base:
            base.write(b'x')
        self.trim_leaves([[1, 2, 3]])

    def test_each_interruption_leaves_a_valid_copy(self):
        _, _, kept, _ = [self.add_chain(days) for days in (0, 1, 1, 4)]
        # This rclone fails at each second deletion.
        ran = self.c.dir / 'ran'
        env = self.rclone_fails_unless(f'[ "$1" != delete ] || mkdir {ran}')
        for code in 3, 3, 0:
            self.ctl('backup', self.dir, *self.trim, env=env, code=code)
            ran.rmdir()
            self.ctl('verify --since', kept, self.copy)
        self.ctl('verify', self.copy)
        self.assertEqual(self.chains(), [[3, 4]])
        self.ctl('export', self.c.dir / 'kept.rdb', '--from-backup', self.copy, '--at', kept)

    def test_continuous_backup_trims_chains_and_log(self):
        def follow(is_done):
            self.node.call('SET', 'k', 1)
            tool = self.enterContext(self.c.ctl.start(
                'backup --follow --every 50ms', self.dir, *self.trim, env=self.clock.env,
                stdout=None, stderr=None))
            self.addCleanup(tool.kill)
            until(is_done, 'the copy has the expected chains')
            self.node.call('FLUSHALL')
            tool.terminate()
            self.assertEqual(tool.wait(WAIT_S), 130)

        follow(lambda: self.chains() == [[1]])
        first = {*self.copy.glob('history-*/log/*/*')}
        for chains in [1, 2], [1, 2, 3], [2, 3, 4]:  # the first pause may be a wrong clock
            self.clock.advance(4 * DAY_S)
            follow(lambda chains=chains: self.chains() == [chains])
        self.assertTrue(first and not any(path.exists() for path in first))
        self.ctl('verify', self.copy)


unittest.main()
