#!/usr/bin/python3
"""What a backup and its drill check of their clock, their directory and their remote.
Arguments: concordctl, concordkv, names of tests. Needs rclone and cc."""
import json
import os
import shutil
import tempfile
import time
import unittest

from fake_time import DAY_S, FakeTime
from testbed import WAIT_S, Cluster, Ctl, take_programs, until
from wrong_clock import ClockNode

CTL, SERVER = take_programs()


class Distrust(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(CTL, SERVER, 1)).start()
        self.node, self.ctl = self.c.nodes[0], self.c.ctl
        self.dir, self.copy, self.log = (self.c.dir / name for name in ('backup', 'copy', 'output'))
        self.remote = f':local:{self.copy}'
        os.environ.update(RCLONE_CONFIG=os.devnull, RCLONE_DISABLE='Move', TMPDIR=str(self.c.dir))

    def add_chain(self, *words, **how):
        self.node.inline('FLUSHALL', 'SET k 1')
        return self.ctl.run('backup -o json', self.dir, *words, **how)

    def restore(self, *words, **how):
        return Ctl(CTL).run('restore -o json --cluster-name new --initial-cluster 1=a:1',
                            self.remote, '--data-dir', tempfile.mkdtemp(dir=self.c.dir), *words,
                            **how)

    def follow(self, *words, **how):
        with open(self.log, 'w') as log:
            tool = self.enterContext(self.ctl.start('backup --follow --every 50ms', self.dir,
                                                    *words, stdout=log, stderr=log, **how))
        self.addCleanup(tool.kill)
        until(lambda: self.node.info()['last_log_backup_time'] != '0', 'the backup runs')
        return tool

    def stop(self, tool):
        tool.terminate()
        self.assertEqual(tool.wait(WAIT_S), 130, self.log.read_text())

    def restart_with_fake_time(self):
        clock = FakeTime(self.c.dir, time.time())
        self.node.stop()
        self.node.start(env=os.environ | clock.env)
        self.c.start()
        return clock

    def test_user_of_the_manual_notices_a_wrong_clock(self):
        self.node.inline('ACL SETUSER saver on >secret +@connection +info +cluster %R~* +exists '
                         '+concordkv|backup +concordkv|compact')
        self.add_chain()
        env = FakeTime(self.c.dir, time.time() + DAY_S).env
        done = self.add_chain('--keep', '1h', '--user', 'saver',
                              env=env | {'CONCORDKV_PASSWORD': 'secret'})
        report = json.loads(done.stdout)
        self.assertEqual((report['clocks_differ'], report['deleted_chains']), (True, 0))
        self.assertIn('warning: the clocks differ', done.stderr)
        self.assertEqual(json.loads(self.add_chain('--keep', 1).stdout)['deleted_chains'], 2)
        self.assertNotIn('BACKUP TIME', self.node.logged())

    def test_disputed_time_is_reported(self):
        c = self.enterContext(Cluster(CTL, SERVER, 3, kind=ClockNode)).start()
        for node in c.nodes:
            node.kill()
        c.nodes[1].shift(DAY_S)
        for node in c.nodes[:2]:
            node.start()
        for node in c.nodes[:2]:
            node.until_logged('clock_disputed')
        self.node, self.ctl = c.nodes[0], c.ctl
        self.add_chain()
        self.assertIn('a disputed time', self.add_chain('--keep', '1h').stderr)
        self.assertTrue(any(self.dir.glob('history-*/chain-0001')))

    def test_machine_that_resumes_from_a_snapshot_reads_the_remote_again(self):
        clock = self.restart_with_fake_time()
        tool = self.follow('--copy-to', self.remote, env=clock.env)
        until(lambda: self.node.info()['last_backup_time'] != '0', 'the first state is copied')
        history, = self.copy.glob('history-*')
        (history / 'log/END-0000000000000099-1').write_text('of the discarded time')
        clock.advance(600)
        until(lambda: any(max(self.copy.glob('history-*')).glob('log/END-*')) and
              not max(self.copy.glob('history-*')).samefile(history), 'a new history is copied')
        self.node.call('SET', 'k', 1)
        self.stop(tool)
        self.assertEqual(json.loads(self.restore(env=clock.env).stdout)['keys'], 1)

    def follow_beside_discarded_round(self):
        """The copy gets a round from a later hour, and no clock jumps."""
        tool = self.follow('--copy-to', self.remote)
        until(lambda: self.node.info()['last_backup_time'] != '0', 'the first state is copied')
        history, = self.copy.glob('history-*')
        (hour := history / 'log/2999-01-01T00').mkdir()
        (hour / '0000000000000004-0000000000999999-1-2.lz4').write_text('discarded')
        return tool

    def test_running_backup_finds_a_discarded_round(self):
        tool = self.follow_beside_discarded_round()
        until(lambda: self.node.call('SET', 'k', 1) and
              len(list(self.copy.glob('history-*'))) == 2, 'a new history is copied')
        self.stop(tool)
        self.assertEqual(json.loads(self.restore().stdout)['keys'], 1)

    def test_stopping_backup_finds_a_discarded_round(self):
        tool = self.follow_beside_discarded_round()
        tool.terminate()
        code = tool.wait(WAIT_S)
        self.assertIn('has returned to an earlier time', self.log.read_text())
        if len(list(self.copy.glob('history-*'))) == 1:  # else an earlier upload has found it
            self.assertEqual(code, 3)

    def test_last_rollback_wins_whatever_the_clocks_say(self):
        """Three lives begin at one snapshot, each an hour earlier. Then the first continues."""
        def back_up(directory, n_keys):
            self.node.inline(*(f'SET {i} 1' for i in range(n_keys)))
            self.ctl('backup', directory, '--copy-to', self.remote, env=clock.env)

        clock = self.restart_with_fake_time()
        back_up(self.dir, 1)
        self.node.stop()
        saved = shutil.copytree(self.node.dir, self.c.dir / 'saved')
        for life, n_keys in enumerate([4, 3, 2]):
            self.node.stop()
            shutil.rmtree(self.node.dir)
            shutil.copytree(saved, self.node.dir)
            clock.advance(-3600 if life else 3 * 3600)
            self.node.start(env=os.environ | clock.env)
            self.c.start()
            back_up(shutil.copytree(self.dir, self.c.dir / f'life{life}'), n_keys)
        later = FakeTime(tempfile.mkdtemp(dir=self.c.dir), time.time() + DAY_S).env
        self.assertEqual(json.loads(self.restore(env=later).stdout)['keys'], 2)
        back_up(self.c.dir / 'life0', 5)
        self.assertEqual(json.loads(self.restore(env=later).stdout)['keys'], 5)

    def test_chain_of_a_clock_that_is_behind_keeps_its_old_predecessor(self):
        self.add_chain()
        first, = self.dir.glob('history-*/chain-*/base-*')
        os.utime(first, (time.time() - 10 * DAY_S,) * 2)
        self.add_chain(env=FakeTime(self.c.dir, time.time() - 8 * DAY_S).env)
        self.assertEqual(json.loads(self.add_chain('--keep', '7d').stdout)['deleted_chains'], 0)

    def test_chain_is_not_older_than_its_predecessor(self):
        for _ in range(3):
            self.add_chain()
        first, second, third = sorted(self.dir.glob('history-*/chain-*/base-*'))
        os.utime(third, (1, 1))
        self.add_chain('--keep', '7d')
        self.assertTrue(first.exists())
        os.utime(first, (1, 1))
        os.utime(second, (time.time() + DAY_S,) * 2)
        self.assertEqual(json.loads(self.add_chain('--keep', '7d').stdout)['deleted_chains'], 2)

    def test_history_in_the_future_hides_no_restored_cluster(self):
        ahead = self.enterContext(Cluster(CTL, SERVER, 1))
        ahead.nodes[0].start(env=os.environ | FakeTime(ahead.dir, time.time() + DAY_S).env)
        ahead.start().nodes[0].inline('SET a 1', 'SET b 1')
        ahead.ctl('backup', ahead.dir / 'backup', '--copy-to', self.remote)
        warnings = self.add_chain('--copy-to', self.remote).stderr
        self.assertNotIn('another cluster', warnings)
        self.assertIn('is dated in the future', warnings)
        self.ctl('backup --confirm', self.dir, '--copy-to', self.remote)
        done = self.restore()
        self.assertEqual(json.loads(done.stdout)['keys'], 1)
        self.assertIn('may have writes', done.stderr)

    def test_clock_that_jumps_during_a_continuous_backup_names_nothing(self):
        clock = FakeTime(self.c.dir, time.time())
        tool = self.follow(env=clock.env)
        clock.advance(DAY_S)
        until(lambda: 'the clocks differ' in self.log.read_text(), 'the backup warns')
        self.node.call('SET', 'k', 1)
        self.stop(tool)
        ends = [int(path.stem.split('-')[-1]) for pattern in ('*/*.lz4', 'END-*')
                for path in self.dir.glob(f'history-*/log/{pattern}')]
        self.assertLessEqual(max(ends), time.time() * 1000)
        self.assertEqual(self.log.read_text().count('the clocks differ'), 1)

    def test_end_in_the_future_proves_no_freshness(self):
        """The node's clock jumps together with that of the backup, and returns."""
        clock = self.restart_with_fake_time()
        self.node.call('SET', 'k', 1)
        tool = self.follow(env=clock.env)
        clock.advance(DAY_S)
        until(lambda: int(self.node.call('TIME')[0]) > time.time() + DAY_S / 2)
        self.stop(tool)
        self.node.stop()
        self.c.start()
        self.node.call('SET', 'k', 2)
        self.assertIn('ends in the future', self.ctl('verify --max-age 1ms', self.dir, code=3))

    def test_drill_with_a_wrong_clock_counts_by_the_cluster(self):
        self.add_chain()
        self.node.call('SET', 'k', 2)
        env = FakeTime(self.c.dir, time.time() - DAY_S).env
        self.assertIn('the clocks differ',
                      self.ctl('verify --max-age 1ms', self.dir, env=env, code=3))
        self.ctl('verify --max-age 1h', self.dir, env=env)

    def test_drill_reports_a_period_that_the_backup_lacks(self):
        self.add_chain()
        self.assertEqual(self.ctl.run('verify --strict --since now', self.dir).stderr, '')
        for words, code in ('verify --since', 3), ('verify --partial --since', 0):
            self.assertIn('the history does not reach back',
                          self.ctl.run(words, '7d ago', self.dir, code=code).stderr)
        self.ctl('verify --strict --since', '7d ago', self.dir, code=3)
        self.ctl('verify --strict', self.dir, code=2)

    def test_rolled_back_directory_reports_once_and_keeps_both_histories(self):
        self.add_chain('--copy-to', self.remote)
        saved = shutil.copytree(self.dir, self.c.dir / 'saved')
        self.add_chain('--copy-to', self.remote)
        old = {path: path.read_bytes() for path in self.copy.glob('history-*/*/*')}
        shutil.rmtree(self.dir)
        saved.rename(self.dir)
        done = self.add_chain('--copy-to', self.remote)
        self.assertIn('has returned to an earlier time', done.stderr)
        self.assertEqual(json.loads(self.restore().stdout)['index'],
                         json.loads(done.stdout)['index'])
        self.assertEqual(old, {path: path.read_bytes()
                               for path in min(self.copy.glob('history-*')).glob('*/*')})
        self.assertEqual(self.add_chain('--quiet', '--copy-to', self.remote).stderr, '')

    def test_drill_fails_if_a_later_history_has_lost_its_last_state(self):
        self.node.call('SET', 'k', os.urandom(10000))
        self.ctl('backup', self.copy)
        self.node.call('SET', 'later', 1)
        self.ctl('backup', self.dir)
        later, = self.dir.glob('history-*')
        later = later.rename(self.copy / later.name)
        delta = next(later.glob('chain-*/delta-*'))
        delta.write_bytes(b'?' + delta.read_bytes()[1:])
        self.assertIn('delta-', Ctl(CTL)('verify', self.copy, code=3))
        delta.unlink()
        self.assertIn('delta-', Ctl(CTL)('verify', self.copy, code=3))

    def test_connected_cluster_is_preferred_unless_its_history_is_empty(self):
        other = self.enterContext(Cluster(CTL, SERVER, 1)).start()
        until(lambda: other.nodes[0].info()['feature_level'] == self.node.info()['feature_level']
              == self.node.info()['feature_level_supported'], 'no entry is to come')
        self.ctl('backup', self.dir, '--copy-to', self.copy)
        other.nodes[0].call('SET', 'k', 'other')
        other.ctl('backup', other.dir / 'backup')
        other.ctl('backup --confirm', other.dir / 'backup', '--copy-to', self.copy)
        self.ctl('restore --online', self.copy)
        self.assertEqual(self.node.call('GET', 'k'), 'other')

        self.node.call('FLUSHALL')
        self.ctl('backup', self.dir, '--copy-to', self.copy)
        other.nodes[0].call('SET', 'k', 'later')
        other.ctl('backup', other.dir / 'backup', '--copy-to', self.copy)
        self.assertIn('has no keys', self.ctl('restore --online', self.copy, code=1))
        self.assertEqual(json.loads(self.ctl('verify -o json', self.remote))['cluster'], 'this')

    def rclone_with(self, line):
        """Return the variables for an rclone that first runs a line of the shell."""
        (wrapper := self.c.dir / 'bin/rclone').parent.mkdir(exist_ok=True)
        wrapper.write_text(f'#!/bin/sh\n{line}\nexec {shutil.which("rclone")} "$@"\n')
        wrapper.chmod(0o755)
        return {'PATH': f'{wrapper.parent}:{os.environ["PATH"]}'}

    def test_remote_that_is_down_is_no_damage(self):
        self.add_chain()
        index = json.loads(self.add_chain('--copy-to', self.remote).stdout)['index']
        down = self.c.dir / 'down'
        asks_for_base = '[ "$1" = copy ] && grep -q base- "$3"'
        done = self.restore(code=3, env=self.rclone_with(
            f'{asks_for_base} && touch {down}; [ -e {down} ] && exit 1'))
        self.assertIn('cannot download', done.stderr)
        self.assertNotIn('damaged', done.stderr)
        down.unlink()
        done = self.restore(env=self.rclone_with(f'{asks_for_base} && mkdir {down} 2>&- && exit 1'))
        self.assertEqual((json.loads(done.stdout)['index'], done.stderr, down.is_dir()),
                         (index, '', True))

    def test_filters_of_rclone_reach_only_exec(self):
        (rules := self.c.dir / 'rules').write_text('- *\n')
        env = {f'RCLONE_{name}': value for name, value in {
            'EXCLUDE': '*.lz4', 'INCLUDE': 'none', 'FILTER': '- *', 'FILTER_FROM': str(rules),
            'EXCLUDE_FROM': str(rules), 'INCLUDE_FROM': str(rules), 'FILES_FROM': str(rules),
            'FILES_FROM_RAW': str(rules), 'EXCLUDE_IF_PRESENT': 'MANIFEST', 'MIN_AGE': '1d',
            'MAX_AGE': '2d', 'MIN_SIZE': '1G', 'MAX_SIZE': '2G', 'MAX_DEPTH': '1',
            'DELETE_EXCLUDED': 'true', 'PROGRESS': 'true'}.items()}
        self.add_chain()
        self.stop(self.follow('--copy-to', self.remote, '--exec', 'test -n "$RCLONE_EXCLUDE"',
                              env=env))
        done = self.restore(env=env)
        self.assertEqual((json.loads(done.stdout)['keys'], done.stderr), (1, ''))


unittest.main()
