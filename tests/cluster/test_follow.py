#!/usr/bin/python3
"""Continuous backups, restores to a moment, and a learner as a standby.
Arguments: concordctl, concordkv, names of tests."""
import datetime
import fcntl
import itertools
import json
import os
import random
import shutil
import signal
import subprocess
import time
import unittest

from testbed import WAIT_S, Cluster, Ctl, Node, member_list, take_programs, until

CTL, SERVER = take_programs()
os.environ['CONCORDKV_ELECTION_TIMEOUT_MS'] = '2000'  # a busy machine causes no election
MIB = 1 << 20


def flip(path):
    data = bytearray(path.read_bytes())
    data[30] ^= 1
    path.write_bytes(data)


def moment():
    """Return a time after all earlier writes, and before all later ones."""
    time.sleep(0.01)
    now = datetime.datetime.now(datetime.timezone.utc)
    time.sleep(0.01)
    return now


class Follow(unittest.TestCase):
    ctl = Ctl(CTL)
    numbers = itertools.count()

    def cluster(self, n, *options):
        self.c = self.enterContext(Cluster(CTL, SERVER, n, '--trailing-entries', 1,
                                           '--request-timeout-ms', 60000, *options)).start()
        self.dir, self.log = self.c.dir / 'backup', self.c.dir / 'follow.log'
        return self.c.nodes

    @property
    def history(self):
        return max(self.dir.glob('history-*'))

    def age_log(self):
        for hour in sorted(self.history.glob('log/2*')):
            hour.rename(hour.with_name(f'{1000 + next(self.numbers)}-01-01T00'))

    def follow(self, *words, at=None):
        with open(self.log, 'a') as log:
            self.tool = self.ctl.start('backup --follow --every 50ms', self.dir, '--timeout',
                                       WAIT_S, *words, at=at or self.c.nodes, stdout=log,
                                       stderr=log, stdin=subprocess.DEVNULL)
        self.addCleanup(self.tool.wait)
        self.addCleanup(self.tool.kill)

    def stop(self):
        self.tool.terminate()
        self.assertEqual(self.tool.wait(WAIT_S), 130, self.log.read_text())

    def until_stored(self):
        """Wait until the backup can restore the present moment."""
        now = moment().timestamp()

        def is_stored():
            self.assertIsNone(self.tool.poll(), self.log.read_text())
            done = self.ctl.run('verify -o json', self.dir, code=None)
            ranges = json.loads(done.stdout or '{}').get('ranges')
            if ranges and ranges[-1]['last_time'] != 'unknown':
                return datetime.datetime.fromisoformat(ranges[-1]['last_time']).timestamp() > now
            time.sleep(0.2)  # the first backup needs the lock
        until(is_stored, 'the backup is up to date')

    def restore(self, *words, source=None, code=0, **how):
        self.restored_dir = self.c.dir / f'restored{next(self.numbers)}'
        return self.ctl.run('restore', source or self.dir, '--data-dir', self.restored_dir,
                            '--cluster-name', 'new', '--initial-cluster', '1=127.0.0.1:1', *words,
                            code=code, **how)

    def restored(self, *words, **how):
        return json.loads(self.restore('-o', 'json', *words, **how).stdout)

    def restored_hash(self, *words):
        self.restore(*words)
        return self.verify(self.restored_dir)['states'][-1]['state_hash']

    def verify(self, source=None, code=0):
        return json.loads(self.ctl.run('verify -o json', source or self.dir, code=code).stdout)

    def entries(self, *words, source=None):
        return json.loads(self.ctl('inspect log -o json', source or self.dir, *words))['entries']

    def files(self):
        return sorted(self.history.glob('log/*/*.lz4'), key=lambda path: path.name)

    def age_chains(self):
        for path in self.history.glob('chain-*/base-*'):
            os.utime(path, (time.time() - 4000,) * 2)

    def write_rounds(self, node, n):
        """Write a key in each of n rounds, and return the moment after each."""
        moments = []
        for _ in range(n):
            node.call('SET', f'key{next(self.numbers)}', 'value')
            moments.append(moment().isoformat())
            self.until_stored()
        return moments

    def test_mistake_after_a_failover_is_undone(self):
        nodes = self.cluster(3)
        self.follow(at=nodes[:1])
        until(lambda: all(node.info()['last_log_backup_time'] != '0' for node in nodes))
        nodes[0].inline(*(f'SET user:{i} {i}' for i in range(100)), 'HSET h f v')
        nodes[0].kill()  # its only endpoint
        self.c.ctl('exec', 'EVAL', 'return redis.call("DEL", KEYS[1])', 1, 'user:7')
        before, state = moment(), self.c.leader().info()
        self.c.ctl('exec FLUSHALL')
        self.c.ctl('put later 1')
        self.until_stored()
        self.assertIn("--follow' uses it", self.c.ctl('backup --follow', self.dir, code=3))
        for node in nodes[1:]:
            until(lambda: int(node.info()['last_log_backup_time']) >= int(before.timestamp()))
        self.assertIn('concordkv_log_backup_timestamp_seconds 1', nodes[1].page('/metrics')[2])
        self.assertNotRegex(''.join(node.logged() for node in nodes), 'BACKUP (LOG [1-9]|STORED)')
        self.stop()

        mistake, = self.entries('--command', 'flushall,flushdb')
        self.assertEqual(len(self.entries('--match', 'user:7')), 3)  # SET, the script, FLUSHALL
        self.assertEqual(len(self.entries('--match', 'user:7', '--command', 'del')), 1)
        self.assertEqual(self.entries('--since', before.isoformat(), '--limit', 1), [mistake])
        self.assertEqual(self.entries('--until', before.isoformat(), '--match', 'later'), [])
        self.assertEqual(self.entries('--command', 'FLUSHALL', source=nodes[1].dir)[0]['index'],
                         mistake['index'])
        self.assertRegex(self.ctl('inspect log --command flushall', self.history / 'log'),
                         rf'{mistake["index"]}  {mistake["time"]}  .*FLUSHALL')
        self.assertIn('not a command', self.ctl('inspect log --command flush', self.dir, code=2))

        self.assertEqual(self.restored('--at', mistake['index'] - 1)['keys'], 100)
        self.assertEqual(self.restored('--at', mistake['index'])['keys'], 0)
        self.assertEqual(self.restored('--at', before.isoformat())['index'],
                         int(state['raft_applied_index']))
        self.assertEqual(self.restored()['keys'], 1)
        local = (before + datetime.timedelta(hours=5)).strftime('%Y-%m-%d %H:%M:%S.%f')
        self.assertIn(f'means {before.isoformat()[:23]}Z\nrestored 100 keys',
                      self.restore('--at', local, env={'TZ': 'EAST-5'}).stdout)
        self.assertIn('in the future', self.restore('--at', '2099-01-01', code=1).stderr)
        self.assertIn('ends earlier', self.restore('--at', moment().isoformat(), code=1).stderr)
        self.assertRegex(self.restore('--at', '2001-02-03T04:05:06Z', code=1).stderr,
                         'means 2001-02-03T04:05:06.*\n.*no state that early')
        self.assertIn('begins with @', self.restore('--at', int(time.time()), code=1).stderr)
        self.assertIn('no entry matches; the log has the writes until 2',
                      self.ctl.run('inspect log --command swapdb', self.dir).stderr)
        self.assertIn('is not a time', self.restore('--at', 'noonish', code=2).stderr)
        nodes[1].stop()
        from_node = self.restored('--at', before.isoformat(), source=nodes[1].dir)
        self.assertEqual(from_node['keys'], 100)

    def test_large_entry_passes_in_pieces(self):
        node, = self.cluster(1)
        self.follow()
        self.until_stored()
        node.call('SET', 'large', random.randbytes(3 * MIB))
        node.call('SET', 'small', 1)
        self.until_stored()
        self.stop()
        self.assertEqual(self.restored_hash(), node.info()['state_hash'])

    def test_node_retains_entries_until_a_gap_is_unavoidable(self):
        node, = self.cluster(1)

        def write_and_compact():
            for _ in range(3):
                node.inline(*(f'SET key{i} {os.urandom(15000).hex()}' for i in range(30)))
                self.c.ctl('compact')

        self.follow()
        self.until_stored()
        self.stop()
        write_and_compact()
        self.follow()
        self.until_stored()
        idle = moment().isoformat()
        self.until_stored()
        self.stop()
        self.assertEqual(len(self.verify()['ranges']), 1)

        node.call('CONFIG', 'SET', 'log-retention-bytes', '1m')
        stored = int(node.info()['raft_applied_index'])
        node.call('SET', 'lost', 1)
        in_gap = moment().isoformat()
        write_and_compact()
        until(lambda: node.inline(f'CONCORDKV BACKUP LOG {stored}').startswith('-NOTFOUND'))
        self.follow()
        self.until_stored()
        after, = self.write_rounds(node, 1)
        self.stop()
        self.assertIn('a gap', self.log.read_text())
        report = self.verify(code=3)
        self.assertIn(f'a gap: the entries {stored + 1} to', report['problems'][0]['problem'])
        first, second = report['ranges']
        self.assertEqual(first['last_index'], stored)
        self.assertEqual(self.restored('--at', idle)['index'], stored)
        following = min(state['index'] for state in report['states'] if state['index'] > stored)
        self.assertLessEqual(following, second['first_index'])
        for at in (in_gap, stored + 1):
            self.assertRegex(self.restore('--at', at, code=1).stderr,
                             f'--at {stored},.*--at {following},')
        self.assertEqual(self.restored_hash('--at', after), node.info()['state_hash'])

        self.age_log()
        self.follow()
        self.write_rounds(node, 1)
        self.stop()
        node.call('FLUSHALL')
        self.c.ctl('backup', self.dir)
        self.age_chains()
        self.c.ctl('backup --keep 1', self.dir)
        self.assertEqual(list(self.history.glob(f'log/END-{stored:016}*')), [])
        self.verify()

    def test_damaged_and_missing_files_are_named(self):
        node, = self.cluster(1)
        node.call('SET', 'base', random.randbytes(20000))  # so that no delta is merged into it
        self.follow()
        self.until_stored()
        moments = self.write_rounds(node, 3)
        self.stop()
        middle, last = self.files()[-2:]
        original = middle.read_bytes()
        flip(middle)
        self.assertIn(middle.name, self.verify(code=3)['problems'][0]['file'])
        self.assertIn(middle.name, self.restore(code=3).stderr)
        self.assertIn(middle.name, self.ctl('inspect log', self.dir, code=3))
        middle.unlink()
        self.assertIn('lacks entries', self.restore(code=3).stderr)
        self.restore('--at', moments[2], code=1)
        self.assertEqual(self.restored('--at', int(middle.name[:16]) - 1)['keys'], 2)
        middle.write_bytes(original)
        aside = last.rename(self.c.dir / 'aside')
        self.assertIn(f'--at {int(last.name[:16]) - 1},', self.restore(code=3).stderr)
        aside.rename(last)
        for mark in self.history.glob('log/END-*'):
            mark.unlink()
        (self.history / 'log/END').rename(aside)
        self.assertIn('may be incomplete', self.restore(code=3).stderr)
        aside.rename(self.history / 'log/END')

        self.c.ctl('backup', self.dir)
        delta, = self.history.glob('chain-0001/delta-*')
        flip(delta)
        self.assertIn(delta.name, self.restore().stderr)  # the log replaces it
        self.assertEqual(self.restored()['keys'], 4)

    def test_missing_first_files_are_a_gap(self):
        node, = self.cluster(1)
        node.call('SET', 'early', random.randbytes(20000))
        self.c.ctl('backup', self.dir)
        early = self.restored('--at', 1 << 40)['index']  # without a log, any index will do
        node.inline('SET a 1', 'SET b 1')
        self.follow()
        self.until_stored()
        self.write_rounds(node, 2)
        self.stop()
        self.assertIn('no log for that index', self.restore('--at', early + 1).stderr)
        missing = int(self.files()[-2].name[17:33])
        for gone in (self.files()[:-1], self.files()[-1:]):
            for path in gone:
                path.unlink()
            self.assertIn('lacks entries', self.restore('--at', missing, code=1).stderr)
            self.c.ctl('backup', self.dir)  # a later state does not hide it
            self.assertIn('a gap', self.verify(code=3)['problems'][0]['problem'])

    def test_damage_before_a_restart_causes_a_backup(self):
        node, = self.cluster(1)
        self.follow()
        self.until_stored()
        for damage in (lambda: os.truncate(self.files()[-1], 50), lambda: flip(self.files()[-1]),
                       lambda: os.truncate(max(self.history.glob('chain-*/base-*')), 50)):
            self.write_rounds(node, 1)
            self.stop()
            damage()
            self.follow()
            self.write_rounds(node, 1)
            self.assertEqual(self.restored_hash(), node.info()['state_hash'])
        self.assertEqual(self.log.read_text().count('the log continues with a new backup'), 2)

    def test_state_of_another_history_gets_no_entries(self):
        node, = self.cluster(1)
        node.call('SET', 'base', 1)
        node.stop()
        shutil.copytree(node.dir, self.c.dir / 'old')
        self.c.start()
        self.follow()
        self.until_stored()
        self.stop()
        node.inline(*(f'APPEND lost{i} 1' for i in range(20)))  # an entry for each
        lost = node.info()
        index = int(lost['raft_applied_index'])
        node.call('SET', 'last', 1)
        self.follow()  # one file, with a hash only at its end
        self.until_stored()
        self.stop()
        node.stop()
        shutil.rmtree(node.dir)
        (self.c.dir / 'old').rename(node.dir)
        self.c.start()
        node.inline('FLUSHALL', *['APPEND other 1'] * 5)
        self.c.ctl('backup', self.dir)
        self.age_chains()
        report = json.loads(self.ctl.run('backup --keep 1 -o json', self.dir, at=[node]).stdout)
        self.assertEqual((report['history_went_back'], report['deleted_chains']), (True, 0))

        self.assertEqual(self.restored_hash('--at', index), lost['state_hash'])
        self.assertRegex(self.restore().stderr, 'has another history than the log.*chain-0002')
        self.assertEqual(self.restored()['keys'], 22)
        self.assertEqual(self.restored('--at', report['index'])['keys'],
                         21 - (index - report['index']))
        shutil.rmtree(self.history / 'chain-0001')
        self.assertIn('chain-0002 as the source', self.restore('--at', index, code=3).stderr)
        self.assertEqual(self.restored(source=self.history / 'chain-0002')['keys'], 1)

    def test_restored_cluster_cannot_give_up_a_finished_move(self):
        node, = self.cluster(1)
        node.inline('IMPORT BEGIN 0 7', 'MULTI', 'IMPORT AT 7 1 position', 'SET a 1', 'EXEC')
        self.c.ctl('backup', self.dir)
        self.assertIn('middle of a move', self.restore().stderr)
        node.call('IMPORT', 'RELEASE')
        self.assertEqual(node.call('IMPORT')[1], 'open')
        self.c.ctl('backup', self.dir)
        new = self.enterContext(Node(SERVER, self.c.dir, 1, '--cluster-name', 'new', label='new'))
        new.options += ['--initial-cluster', member_list([new])]
        self.ctl('restore', self.dir, '--data-dir', new.dir, *new.options)
        new.start()
        self.assertEqual(until(lambda: new.call('IMPORT'))[1], 'done')
        self.assertTrue(new.inline('IMPORT CANCEL 7').startswith('-'))
        self.assertEqual(new.call('GET', 'a'), '1')

    def test_later_backup_in_the_old_layout_is_not_passed_over(self):
        node, = self.cluster(1)
        other = self.c.dir / 'other'
        node.call('SET', 'a', 1)
        self.c.ctl('backup --quiet', self.dir)
        self.assertEqual(self.restored(source=f'{self.dir}/chain-0001/')['keys'], 1)
        moment()
        node.call('SET', 'b', 1)
        self.c.ctl('backup --quiet', other)
        next(other.glob('*/chain-0001')).rename(self.dir / 'chain-0001')
        self.assertIn('give --history top', self.restore(code=3).stderr)
        self.ctl.run('verify', self.dir, code=3)
        self.assertEqual(self.restored('--history', 'top')['keys'], 2)
        node.call('SET', 'c', 1)
        self.c.ctl('backup --quiet', self.dir)
        self.assertEqual(self.restored()['keys'], 3)

    def test_another_history_or_cluster_is_refused(self):
        node, = self.cluster(1)
        self.follow()
        self.until_stored()
        node.stop()
        shutil.copytree(node.dir, self.c.dir / 'old')
        self.c.start()
        self.write_rounds(node, 1)
        self.stop()
        files = self.files()
        node.stop()
        shutil.rmtree(node.dir)
        (self.c.dir / 'old').rename(node.dir)
        self.c.start()
        node.inline(*['INCR other'] * 5)  # the same term and index as the stored entry
        self.assertIn('another history', self.c.ctl('backup --follow', self.dir, code=3))
        node.stop()
        shutil.rmtree(node.dir)
        self.c.start()
        self.assertIn('another cluster', self.c.ctl('backup --follow', self.dir, code=3))
        self.assertEqual(self.files(), files)

    def test_failing_exec_holds_back_only_the_metric(self):
        node, = self.cluster(1)
        works, copy = self.c.dir / 'works', self.c.dir / 'copy'
        self.assertIn('concordkv_log_backups 0', node.page('/metrics')[2])
        self.follow('--exec', f'test -e {works} && cp $BACKUP_NEW {copy}')
        self.until_stored()
        self.write_rounds(node, 1)
        until(lambda: '--exec failed with exit code 1' in self.log.read_text())
        self.assertEqual(node.info()['last_log_backup_time'], '0')
        self.assertEqual(node.info()['last_backup_time'], '0')
        self.assertIn('concordkv_log_backups 1', node.page('/metrics')[2])
        works.touch()
        until(lambda: node.info()['last_log_backup_time'] != '0' != node.info()['last_backup_time'])
        self.assertTrue(copy.exists())
        self.assertIn('need --follow', self.c.ctl('backup --every 1s', self.dir, code=2))

    def test_stop_before_the_first_round_stores_the_last_writes(self):
        node, = self.cluster(1)
        self.follow()
        self.until_stored()
        self.stop()
        node.call('SET', 'last', 'write')
        node.stop()
        self.log.write_text('')
        self.follow()
        until(lambda: 'retrying' in self.log.read_text())
        self.tool.send_signal(signal.SIGSTOP)
        self.c.start()
        self.tool.terminate()
        self.tool.send_signal(signal.SIGCONT)
        self.assertEqual(self.tool.wait(WAIT_S), 130, self.log.read_text())
        self.assertEqual(len(self.entries('--match', 'last')), 1)

    def test_hanging_exec_is_killed_and_fails_the_stop(self):
        self.cluster(1)
        self.follow('--exec', 'sleep 600', '--exec-timeout', '100ms')
        until(lambda: '--exec failed with signal 9' in self.log.read_text())
        self.assertIn('time limit', self.log.read_text())
        until(lambda: self.tool.terminate() or time.sleep(0.5) or self.tool.poll() is not None)
        self.assertNotEqual(self.tool.returncode, 130)

    def test_copy_that_only_adds_files_has_each_history(self):
        node, = self.cluster(1)
        copy, names, moments = self.c.dir / 'copy', [], []
        copy.mkdir()
        add = f'tar -cC $BACKUP_DIR -T $BACKUP_NEW | tar -xC {copy} --skip-old-files'
        (self.dir / 'log').mkdir(parents=True)  # format 1
        for n_keys in 3, 2, 1:
            node.stop()
            shutil.rmtree(node.dir)
            self.c.start()
            node.call('SET', 'key0', random.randbytes(20000))
            self.follow('--exec', add)
            until(lambda: node.info()['last_backup_time'] != '0', 'the first backup frees its lock')
            node.call('APPEND', 'key0', 'x')
            index = json.loads(self.c.ctl('backup --quiet -o json', self.dir))['index']
            node.inline(*(f'SET key{i} 1' for i in range(n_keys)))
            moments.append(moment().isoformat())
            self.stop()
            names.append(self.history.name if names else 'top')
            shutil.rmtree(self.dir)
            self.assertEqual(self.restored(source=copy)['keys'], n_keys)
            self.assertIn(index, [state['index'] for state in self.verify(copy)['states']])
        for name, at, n_keys in zip(names, moments, (3, 2, 1)):
            self.assertIn(name, self.restore('--history', 'none', source=copy, code=1).stderr)
            self.assertEqual(self.restored('--history', name, source=copy)['keys'], n_keys)
            self.assertEqual(self.restored('--at', at, source=copy)['keys'], n_keys)

        copy.rename(self.dir)
        self.c.ctl('backup', self.dir)
        self.assertIn(index, [state['index'] for state in self.verify()['states']])
        self.follow()
        self.write_rounds(node, 1)
        self.dir.rename(copy)
        self.assertEqual(self.tool.wait(WAIT_S), 3)
        self.assertEqual(self.restored(source=copy)['keys'], node.call('DBSIZE'))

    def test_past_hours_are_packed_and_idle_rounds_copy_nothing(self):
        node, = self.cluster(1)
        self.follow()
        self.until_stored()
        moments = self.write_rounds(node, 3)
        self.stop()
        (old := self.history / 'log/2001-01-01T00').mkdir()
        rounds = [path.rename(old / path.name) for path in self.files()]
        spare = shutil.copytree(old, self.c.dir / 'spare')
        new, packed = self.c.dir / 'new', self.c.dir / 'packed'
        self.follow('--exec', f'cat $BACKUP_PACKED >>{packed}; (cat $BACKUP_NEW; echo) >>{new}')
        self.write_rounds(node, 1)
        until(new.exists)
        self.c.ctl('backup', self.dir)
        self.until_stored()
        self.until_stored()
        self.stop()
        self.assertEqual([self.dir / name for name in packed.read_text().split()], rounds)
        self.assertNotIn('\n\n\n', new.read_text())  # a run without a new file
        self.assertEqual(len(set(new.read_text().split())), len(new.read_text().split()))
        self.assertEqual([self.restored('--at', at)['keys'] for at in moments], [1, 2, 3])
        self.verify()
        pack, = old.iterdir()
        flip(pack)
        self.assertIn(pack.name, self.restore('--at', moments[1], code=3).stderr)
        shutil.copytree(spare, old, dirs_exist_ok=True)
        self.assertIn(pack.name, self.verify(code=3)['problems'][0]['file'])
        self.assertEqual(self.restored('--at', moments[1])['keys'], 2)

    def test_pack_and_rounds_replace_each_other(self):
        node, = self.cluster(1)
        self.follow()
        self.until_stored()
        self.write_rounds(node, 3)
        self.c.ctl('backup', self.dir)  # so the replay begins within the pack
        moments = self.write_rounds(node, 3)
        self.stop()
        index = self.restored('--at', moments[1])['index']
        (old := self.history / 'log/2001-01-01T00').mkdir()
        rounds = {old / path.name: path.rename(old / path.name).read_bytes()
                  for path in self.files()}
        self.follow()
        self.write_rounds(node, 1)  # the newest hour is never packed
        self.stop()
        self.c.ctl('backup', self.dir)
        pack, = old.iterdir()
        for path, data in rounds.items():
            path.write_bytes(b'?' + data[1:])  # in the first block, so the file opens
        self.assertEqual(self.restored('--at', moments[1])['keys'], 5)
        pack.write_bytes(b'damaged')
        self.restore('--at', moments[1], code=3)
        for path, data in rounds.items():
            path.write_bytes(data)
        self.assertEqual(self.restored('--at', moments[1])['keys'], 5)
        self.verify(code=3)
        next(old.glob(f'*-{index:016}-*-*[0-9].lz4')).unlink()
        self.assertIn(pack.name, self.restore('--at', moments[1], code=3).stderr)

    def test_time_follows_the_backup_if_the_clocks_differ(self):
        node, = self.cluster(1)
        self.follow()
        self.until_stored()
        for _ in range(3):
            self.write_rounds(node, 1)
            self.until_stored()
        self.stop()
        paths = self.files()
        fields = [path.stem.split('-') for path in paths]
        now_ms = int(time.time() * 1000)

        def record_rounds(*times):  # as if the backup's clock had shown these times
            for i, ms in zip((-3, -2, -1), times):
                paths[i] = paths[i].rename(paths[i].with_stem(
                    f'{fields[i][0]}-{fields[i][1]}-{ms}-{ms + 5000}'))

        past_ms = now_ms - 8 * 3600 * 1000  # the cluster is ahead
        record_rounds(past_ms, past_ms + 20000, past_ms + 40000)
        done = self.restore('--at', f'@{past_ms // 1000 + 30}')
        self.assertIn('restored 2 keys', done.stdout)
        self.assertIn('clock of the cluster differed', done.stderr)
        self.assertIn(f'to {int(fields[-2][1])}',
                      self.restore('--at', f'@{past_ms // 1000 + 23}', code=1).stderr)
        record_rounds(past_ms, now_ms + 120000, now_ms + 140000)  # it falls behind
        self.assertEqual(self.restored('--at', f'@{now_ms / 1000}')['keys'], 1)
        record_rounds(past_ms, now_ms + 120000, past_ms + 40000)
        self.assertIn('twice', self.restore('--at', f'@{now_ms / 1000}', code=1).stderr)

    def test_changed_password_is_read_again(self):
        node, = self.cluster(1)
        password = self.c.dir / 'password'
        password.write_text('old' * 10)
        node.inline(f'ACL SETUSER backup on ~* +@all >{"old" * 10}')
        self.follow('--user', 'backup', '--password-file', password)
        self.until_stored()
        node.inline(f'ACL SETUSER backup resetpass >{"new" * 10}')
        password.write_text('new' * 10)
        node.stop()
        self.c.start()
        self.write_rounds(node, 1)
        self.stop()

    def test_changed_certificate_is_read_again(self):
        node, = self.cluster(1)
        pem = self.c.dir / 'pem'  # a key, and a certificate that is its own CA

        def renew_and_write(name):
            node.stop()
            subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj',
                            f'/CN={name}', '-addext', 'subjectAltName=IP:127.0.0.1',
                            '-keyout', pem, '-out', pem], check=True, capture_output=True)
            node.start('--tls-cert-file', pem, '--tls-key-file', pem)
            self.c.ctl('wait-healthy --cacert', pem)
            self.c.ctl('put --cacert', pem, name, 1)

        renew_and_write('old')
        self.follow('--cacert', pem)
        self.until_stored()
        renew_and_write('new')
        self.until_stored()
        self.assertEqual(self.restored()['keys'], 2)

    def test_reader_waits_for_a_running_backup(self):
        self.cluster(1)
        self.c.ctl('backup', self.dir)
        with open(self.history / 'LOCK', 'w') as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            reader = self.enterContext(self.ctl.start('verify', self.dir, stderr=subprocess.PIPE))
            self.assertIn('waiting', str(reader.stderr.readline()))
        self.assertEqual(reader.wait(WAIT_S), 0)

    def test_keep_deletes_the_log_before_the_oldest_state(self):
        node, = self.cluster(1)
        self.follow()
        self.until_stored()
        self.write_rounds(node, 2)
        self.stop()
        self.age_log()
        node.call('FLUSHALL')  # the next backup begins a chain
        self.c.ctl('backup --keep 2', self.dir)
        self.follow()
        last, = self.write_rounds(node, 1)
        self.stop()
        self.assertEqual(len(self.entries('--command', 'set')), 3)
        self.c.ctl('backup --keep 1', self.dir)  # the mistake is too recent
        flush, = self.entries('--command', 'flushall')
        self.assertEqual(self.restored('--at', flush['index'] - 1)['keys'], 2)
        self.age_chains()
        self.c.ctl('backup --keep 1', self.dir)
        self.assertEqual(list(self.history.glob('log/1*')), [])
        self.assertEqual(len(self.verify()['ranges']), 1)
        self.assertEqual(self.restored('--at', last)['keys'], 1)

    def test_hidden_learner_continues_a_lost_cluster(self):
        voter, = self.cluster(1)
        secret = self.c.dir / 'secret'
        secret.write_text(os.urandom(32).hex())
        voter.stop()
        voter.options += ['--cluster-secret-file', secret, '--join', voter.peer]
        self.c.start()
        standby = self.enterContext(Node(SERVER, self.c.dir, 2, '--join', voter.peer,
                                         '--cluster-secret-file', secret)).start()
        until(standby.info)
        self.c.ctl('member add', standby.peer)
        self.c.ctl('wait-healthy --nodes 2')

        def offers():
            name = voter.call('SENTINEL', 'MASTERS')[0][1]
            return [str(standby.port) in voter.inline(command) for command in (
                'ROLE', 'CLUSTER NODES', 'CLUSTER SLOTS', 'CLUSTER SHARDS',
                f'SENTINEL REPLICAS {name}', f'SENTINEL SENTINELS {name}')] + [
                    voter.info()['connected_slaves'] != '0']
        until(lambda: all(offers()), 'the learner is offered')
        voter.call('CONFIG', 'SET', 'hide-learners', 'yes')
        self.assertEqual(offers(), [False] * 7)
        self.c.ctl('wait-healthy --nodes 2')  # operators still see it

        voter.inline(*['INCR n'] * 50)
        self.assertEqual(standby.call('GET', 'n'), '50')
        voter.kill()
        standby.stop()
        new = self.enterContext(Node(SERVER, self.c.dir, 1, '--cluster-name', 'new', label='new'))
        new.options += ['--initial-cluster', member_list([new])]
        self.ctl('restore', standby.dir, '--data-dir', new.dir, *new.options)
        self.assertNotEqual(new.start().process.wait(WAIT_S), 0)
        self.assertIn('last served with --cluster-secret-file', new.logged())
        new.start('--cluster-secret-file', secret)
        self.assertEqual(until(lambda: new.call('GET', 'n')), '50')


unittest.main()
