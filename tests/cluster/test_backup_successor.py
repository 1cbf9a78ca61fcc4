#!/usr/bin/python3
"""A backup directory continues with a new cluster (--any-cluster).
Arguments: concordctl, concordkv, names of tests. Needs rclone."""
import collections
import contextlib
import json
import os
import random
import re
import shutil
import sys
import tempfile
import unittest
from pathlib import Path

from fake_time import HOUR_S
from testbed import WAIT_S, Connection, Ctl, take_programs, until

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / 'backups'))

from backups import START_S  # noqa: E402
from life import Clocks, Life  # noqa: E402

PROGRAMS = take_programs()
REAL = {f'real{i}': 'x' for i in range(4)}


class Successor(unittest.TestCase):
    def setUp(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.life = self.enterContext(Life(PROGRAMS, folder, Clocks(folder, START_S),
                                           random.Random(1), collections.Counter()))
        self.life.env['RCLONE_DISABLE'] = 'Move'  # an upload starts rclone half as often
        self.node, self.dir, self.copy = self.life.node, self.life.dir, self.life.copy
        self.set_keys(REAL)

    def set_keys(self, keys):
        self.node.call('FLUSHALL')
        self.node.call('MSET', *(word for pair in keys.items() for word in pair))

    def lose_volume(self):
        self.node.kill()
        shutil.rmtree(self.node.dir)
        self.life.start(self.node)

    def back_up(self, *words, code=0):
        return self.life.ctl('backup --any-cluster', self.dir, *words, at=[self.node],
                             code=code).stderr

    def restored(self, *words):
        return self.life.restore(*words)[0]

    def doctor_asks(self):
        return '--confirm' in self.life.ctl('doctor', at=[self.node], code=None).stdout

    def choices(self, source):
        """Return the keys of the two histories that the refusal names."""
        keys, said = self.life.restore(source)
        self.assertIsNone(keys)
        names = re.search(r'earlier data, give --history (\S+);.* --history (\S+),', said).groups()
        for name in names:
            self.assertRegex(said, rf'{name}: [1-9].*B, writes from 2026\S+ to 2026')
        return [self.restored(str(source).removeprefix(':local:'), '--history', name)
                for name in reversed(names)]

    @contextlib.contextmanager
    def following(self, every, *words):
        output = self.life.folder / 'output'
        with open(output, 'w') as log, Ctl(
                PROGRAMS[0], env=self.life.all_variables(), at=[self.node]).start(
                'backup --follow --any-cluster --every', every, self.dir, *words,
                stdout=log, stderr=log) as tool:
            try:
                until(lambda: 'has the state' in output.read_text(), 'the backup runs')
                yield output.read_text
                tool.terminate()
                self.assertEqual(tool.wait(WAIT_S), 130, output.read_text())
            finally:
                tool.kill()

    def age_copy(self, keys):
        self.life.clock.advance(2 * HOUR_S)
        self.set_keys(keys)
        self.back_up()
        self.life.clock.advance(2 * HOUR_S)
        self.back_up('--keep', '1h', '--copy-to', self.copy, '--trim-copy')

    def test_running_backup_continues_after_each_restore(self):
        with self.following('20ms') as said:
            for n in 1, 2:
                self.lose_volume()
                until(lambda n=n: said().count('no data yet') == n, 'the backup waits')
                self.life.ctl('restore --online', self.dir, at=[self.node])
                until(lambda n=n: said().count('has the state') > n, 'the backup continues')
            self.node.call('SET', 'last', 'x')
        self.assertEqual(self.restored(self.dir), REAL | {'last': 'x'})
        self.assertEqual(len(list(self.dir.glob('history-*'))), 3)

    def test_stop_stores_a_cluster_that_no_round_has_seen(self):
        with self.following('5m'):
            self.lose_volume()
            self.set_keys(keys := {'a': '1', 'b': '2'})
        self.assertEqual(self.choices(self.dir), [keys, REAL])

    def test_empty_cluster_is_never_restored_unasked(self):
        self.back_up()
        for name in 'first', 'second':
            self.lose_volume()
            files = sorted(self.dir.rglob('*'))
            self.assertIn('no data yet', self.back_up(code=3))
            self.set_keys({name: 'x'})
            self.assertIn('--any-cluster',
                          self.life.ctl('backup', self.dir, at=[self.node], code=3).stderr)
            self.assertEqual(sorted(self.dir.rglob('*')), files)
            self.assertIn('by accident', self.back_up('--keep', 1))
            self.assertEqual(self.choices(self.dir), [{name: 'x'}, REAL])
        between, = re.findall(r'real one, give --history (\S+)', self.life.restore(self.dir)[1])
        self.assertEqual(self.restored(self.dir, '--history', between), {'first': 'x'})
        refusal = self.life.ctl('verify', self.dir, code=3).stderr
        self.assertNotIn('damaged', refusal)
        last, = re.findall(r'else give --history (\S+),', refusal)
        report = json.loads(self.life.ctl('verify -o json', self.dir, '--history', last).stdout)
        refusal = self.life.restore(self.dir, '--at', report['restorable_index'])[1]
        earlier, = re.findall(r'--history (\S+) without --at', refusal)
        self.assertEqual(self.restored(self.dir, '--history', earlier), REAL)
        self.assertIn('is doubtful', self.life.ctl('inspect backup', self.dir).stderr)
        (self.life.newest() / 'DOUBTFUL').unlink()
        self.assertEqual(self.restored(self.dir), {'second': 'x'})

    def test_empty_machine_leaves_the_copy_restorable(self):
        self.back_up()
        self.life.upload(self.dir)
        self.lose_volume()
        shutil.rmtree(self.dir)
        self.set_keys({'a': '1'})
        self.assertIn('by accident', self.back_up('--copy-to', self.copy))
        self.age_copy(keys := dict.fromkeys('abcde', '2'))
        self.assertEqual(self.choices(f':local:{self.copy}'), [keys, REAL])

    def test_trim_keeps_the_earlier_cluster(self):
        for _ in range(2):
            self.set_keys(REAL)
            self.back_up()
        self.life.upload(self.dir)
        old, = self.copy.glob('history-*')
        self.lose_volume()
        self.life.ctl('restore --online', self.dir, at=[self.node])
        self.age_copy(keys := dict.fromkeys('abcde', '2'))
        self.assertEqual(len(list(old.glob('*/base-*'))), 2)
        self.assertEqual([self.restored(self.copy), self.restored(old)], [keys, REAL])

    def test_restored_files_raise_no_doubt(self):
        self.set_keys({'a': '1'})
        self.back_up()
        index = self.node.info()['raft_applied_index']
        self.set_keys(REAL)
        self.back_up()
        self.node = self.life.new_node()
        self.life.ctl('restore --cluster-name concordkv', self.dir, '--at', index,
                      '--data-dir', self.node.dir, *self.node.options[-2:])
        self.life.start(self.node)
        self.back_up()
        self.assertEqual(self.restored(self.dir), {'a': '1'})
        self.assertIn('has that index too', self.life.restore(self.dir, '--at', index)[1])

    def test_copy_that_comes_later_is_compared(self):
        self.back_up()
        self.life.upload(self.dir)
        self.lose_volume()
        shutil.rmtree(self.dir)
        self.set_keys(keys := dict.fromkeys('abcde', '2'))
        self.back_up()
        self.life.ctl('backup', self.dir, '--copy-to', self.copy, at=[self.node])
        self.assertEqual(self.choices(self.copy), [keys, REAL])
        self.assertTrue(self.doctor_asks())
        self.back_up('--confirm', '--copy-to', self.copy)
        self.assertEqual(self.restored(f':local:{self.copy}'), keys)
        self.assertFalse(self.doctor_asks())

    def upload_while_rclone_fails(self, condition, code):
        """Return whether the history is doubtful after that upload."""
        (wrapper := self.life.folder / 'bin/rclone').parent.mkdir(exist_ok=True)
        failed = wrapper.with_name('failed')
        failed.unlink(missing_ok=True)
        wrapper.write_text(f'#!/bin/sh\nfailed={failed}\n{condition} && touch $failed && exit 1\n'
                           f'exec {shutil.which("rclone")} "$@"\n')
        wrapper.chmod(0o755)
        self.life.extra_env = {'PATH': f'{wrapper.parent}:{os.environ["PATH"]}'}
        self.life.ctl('backup', self.dir, '--copy-to', f':local:{self.copy}', at=[self.node],
                      code=code)
        self.life.extra_env = {}
        self.assertTrue(failed.exists())
        return (self.life.newest() / 'DOUBTFUL').exists()

    def test_outage_during_the_first_upload_raises_no_doubt(self):
        outage = '[ "$2" = --dirs-only -o -e $failed ]'
        self.assertFalse(self.upload_while_rclone_fails(outage, code=3))
        self.back_up('--copy-to', self.copy)
        self.assertEqual(self.restored(self.copy), REAL)
        # The same cluster begins a second history, and one listing of the whole copy fails.
        shutil.rmtree(self.dir)
        moment = f'[ "${{7-}}" = :local:{self.copy} -a "$2" = -R -a ! -e $failed ]'
        self.assertFalse(self.upload_while_rclone_fails(moment, code=0))

    def test_second_cluster_is_doubtful_after_an_outage_and_without_downloads(self):
        self.back_up()
        self.life.upload(self.dir)
        self.lose_volume()
        shutil.rmtree(self.dir)
        self.set_keys(keys := {'a': '1'})
        self.upload_while_rclone_fails('[ "$2" = --dirs-only -o -e $failed ]', code=3)
        self.assertTrue(self.upload_while_rclone_fails(
            '[ "$2" = --files-from-raw -o "$1" = cat ]', code=0))
        self.assertEqual(self.choices(self.copy), [keys, REAL])

    def test_history_without_a_manifest_raises_doubt(self):
        self.back_up()
        next(self.dir.glob('history-*/chain-*/MANIFEST')).unlink()
        self.lose_volume()
        self.back_up(code=3)
        self.set_keys(REAL)
        self.assertIn('by accident', self.back_up())
        self.assertIsNone(self.restored(self.dir))

    def test_running_backup_copies_the_confirmation(self):
        self.back_up()
        self.lose_volume()
        self.set_keys(keys := {'a': '1'})
        with self.following('50ms', '--copy-to', self.copy):
            until(lambda: int(self.node.info()['last_backup_time']), 'the state is copied')
            self.assertIsNone(self.restored(self.copy))
            self.node.kill()
            self.life.start(self.node)
            until(self.doctor_asks, 'the restarted node has the report')
            self.back_up('--confirm', '--follow', code=2)
            self.life.ctl('backup --confirm', self.life.new_dir(), at=[self.node], code=2)
            other = self.life.ctl('backup --confirm', self.dir, at=[self.life.reader], code=3)
            self.assertNotIn('by accident', other.stderr)
            self.assertIsNone(self.restored(self.dir))
            self.life.ctl('backup --confirm', self.dir, at=[self.node])
            until(lambda: not self.doctor_asks(), 'doctor is content')
        self.assertEqual([self.restored(self.dir), self.restored(self.copy)], [keys, keys])

    def test_restore_into_the_doubtful_cluster_ends_the_doubt(self):
        self.back_up()
        earlier = self.life.newest()
        self.lose_volume()
        self.set_keys({'a': '1'})
        self.assertIn('by accident', self.back_up())
        self.node.call('FLUSHALL')
        self.life.ctl('restore --online', earlier, at=[self.node])
        self.back_up()
        self.assertEqual(self.restored(self.dir), REAL)

    def fill_accident(self, is_backed_up):
        """DEL begins no new chain, so the node's snapshots keep the accident."""
        self.back_up()
        earlier = self.life.newest()
        self.lose_volume()
        self.set_keys({'a': '1'})
        self.node.call('CONCORDKV', 'COMPACT')
        index = self.node.info()['raft_applied_index']
        if is_backed_up:
            self.back_up()
        self.life.clock.advance(20)
        limits = [index, f'@{self.life.clock.now() - 10:.0f}']
        self.node.call('DEL', 'a')
        self.life.ctl('restore --online', earlier, at=[self.node])
        return limits

    def test_moment_before_the_restore_needs_its_history(self):
        for is_backed_up, words in (True, []), (True, ['--confirm']), (False, []):
            limits = self.fill_accident(is_backed_up)
            self.back_up(*words)
            self.life.upload(self.dir)
            self.assertEqual(self.restored(self.copy), REAL)
            for source, limit in zip((f':local:{self.copy}', self.dir), limits):
                keys, said = self.life.restore(source, '--at', limit)
                self.assertIsNone(keys)
                name, = re.findall(r'another --at, or give --history (\S+)', said)
                self.assertEqual(self.restored(source, '--at', limit, '--history', name),
                                 {'a': '1'})

    def test_running_backup_notices_the_restore_without_a_state(self):
        self.back_up()
        earlier = self.life.newest()
        self.lose_volume()
        self.set_keys({'a': '1'})
        with self.following('5m'):
            self.node.call('FLUSHALL')
            self.life.ctl('restore --online', earlier, at=[self.node])
        self.assertEqual(self.restored(self.dir), REAL)
        self.assertFalse(self.doctor_asks())

    def test_wrong_clocks_do_not_change_the_order_of_clusters(self):
        self.back_up()
        for skew_s in 900, 0, -HOUR_S:
            self.node.kill()
            self.node = self.life.start(self.life.new_node(skew_s))
            self.life.ctl('restore --online', self.dir, at=[self.node])
            self.set_keys(keys := {'skew': str(skew_s)})
            self.back_up()
            self.assertEqual(self.restored(self.dir), keys)
        self.life.clock.advance(HOUR_S)
        self.assertEqual(self.restored(self.dir), keys)

    def interrupt_real_cluster(self, directory):
        """Back up another cluster, and let the real one return."""
        self.back_up('--copy-to', self.copy)
        self.life.clock.advance(10)
        other = self.life.start(self.life.new_node())
        other.call('SET', 'a', '1')
        self.life.ctl('backup --any-cluster', directory, '--copy-to', self.copy, at=[other])
        self.life.clock.advance(10)
        return other

    def test_real_cluster_that_returns_needs_no_write(self):
        self.interrupt_real_cluster(self.dir)
        self.back_up()
        self.assertEqual(self.restored(self.dir), REAL)

    def test_confirmation_of_an_idle_cluster_ends_the_refusal(self):
        self.interrupt_real_cluster(self.life.new_dir())
        self.assertIn('--confirm', self.life.restore(self.copy)[1])
        self.back_up('--confirm')
        self.life.upload(self.dir)
        self.assertEqual(self.restored(self.copy), REAL)

    def test_replaced_cluster_that_still_writes_needs_a_choice(self):
        other = self.interrupt_real_cluster(directory := self.life.new_dir())
        self.life.ctl('backup --confirm', directory, '--copy-to', self.copy, at=[other])
        self.life.clock.advance(10)
        self.set_keys(keys := {'late': '1'})
        self.back_up('--copy-to', self.copy)
        found, said = self.life.restore(self.copy)
        self.assertIsNone(found)
        self.assertEqual([self.restored(self.copy, '--history', name)
                          for name in re.findall(r'give --history (\S+)[;,]', said)],
                         [keys, {'a': '1'}])
        self.back_up('--confirm', '--copy-to', self.copy)
        self.assertEqual(self.restored(self.copy), keys)

    def test_replaced_cluster_that_returns_is_doubtful(self):
        self.back_up()
        nodes = [self.life.start(self.life.new_node()) for _ in range(2)]
        for i, self.node in enumerate(nodes):
            self.life.ctl('restore --online', self.dir, at=[self.node])
            self.set_keys({'a': i})
            self.back_up()
        self.node = nodes[0]  # its old restore must not count again
        for _ in range(2):
            self.assertIn('by accident', self.back_up())
        self.assertEqual(self.choices(self.dir), [{'a': '0'}, {'a': '1'}])
        self.assertTrue(self.doctor_asks())
        self.back_up('--confirm')
        self.assertEqual(self.restored(self.dir), {'a': '0'})

    def salvage_often(self):
        for i in range(3):
            self.node.kill()
            self.life.salvage(self.node)
            self.set_keys({'a': i})
        self.back_up()

    def test_salvages_between_two_backups_raise_no_doubt(self):
        self.back_up()
        for _ in range(2):
            self.salvage_often()
            self.assertEqual(self.restored(self.dir), {'a': '2'})

    def test_later_salvages_do_not_excuse_a_short_one(self):
        short = self.life.new_node()
        shutil.copytree(self.node.dir, short.dir, dirs_exist_ok=True)
        self.set_keys(REAL)
        self.back_up()
        self.node = self.life.salvage(short)
        self.salvage_often()
        self.assertEqual(self.choices(self.dir), [{'a': '2'}, REAL])

    def test_only_a_completed_move_or_restore_counts(self):
        self.back_up()
        move = 'IMPORT BEGIN 0 7', 'MULTI', 'IMPORT AT 7 1 end', 'EXEC', 'IMPORT OPEN 7 0'
        for commands, keys in ((['IMPORT RESTORE 0 7 1 0', 'IMPORT DROP 7'], None),
                               ([*move, 'IMPORT CANCEL 7', 'IMPORT DROP 7'], None),
                               (move, {'a': '1'})):
            self.lose_volume()
            with Connection(self.node.port) as c:
                for command in commands:
                    c.call(*command.split())
            self.set_keys({'a': '1'})
            self.back_up()
            self.assertEqual(self.restored(self.dir), keys)

    def test_salvage_of_a_doubtful_cluster_stays_doubtful(self):
        self.back_up()
        self.lose_volume()
        for i in range(10):  # beyond the index of the backup
            self.set_keys({'a': i})
        self.back_up()
        self.node.kill()
        self.life.salvage(self.node)
        self.back_up()
        self.assertEqual(self.choices(self.dir), [{'a': '9'}, REAL])

    def test_salvage_of_a_longer_log_of_an_older_term_is_doubtful(self):
        self.back_up()
        self.lose_volume()
        self.life.ctl('restore --online', self.dir, at=[self.node])  # must not excuse the salvage
        other = self.life.new_node()
        shutil.copytree(self.node.dir, other.dir, dirs_exist_ok=True)
        for i in range(10):
            self.set_keys({'a': i})
        old = self.node.info()
        self.node.kill()
        new = self.life.start(other).info()
        self.assertGreater(int(new['raft_term']), int(old['raft_term']))
        self.assertLess(int(new['raft_last_index']), int(old['raft_last_index']))
        self.life.ctl('backup --any-cluster', self.dir, at=[other])
        self.life.salvage(self.node)
        self.back_up()
        self.assertEqual(self.choices(self.dir), [{'a': '9'}, REAL])


unittest.main()
