#!/usr/bin/python3
"""What a restore says before it writes, and the advice of backup, restore and verify.

Each case takes the advice from the message and follows it. These tests follow the rest:

    advice                                          test
    run the restore again; IMPORT DROP              test_restore_online.py
    --at N/M keeps a part of a pipeline             test_backup_promises.py
    --history top; name a chain as the source       test_follow.py
    --at an index that verify lists                 test_backup_copy.py, recovery.py
    run the backup again to continue                recovery.py
    backup --repair                                 ../backups/life.py

No test follows the advice to install rclone or a newer concordctl, to retry later, to free space,
to correct --endpoints, to simplify --match, or to give an index when clocks have differed.
"""
import contextlib
import json
import os
import re
import shlex
import shutil
import subprocess
import time
import unittest
from pathlib import Path

from redis_data import Redis, connect, contents, fill
from terminal import Terminal
from testbed import WAIT_S, Cluster, Ctl, take_programs, until

CTL, PROGRAM = take_programs()
ACCESS = Path(__file__).resolve().parents[2] / 'docs/ACCESS.md'


class Case(unittest.TestCase):
    def setUp(self):
        self.c = self.start()
        self.node, self.dir = self.c.nodes[0], self.c.dir / 'backup'
        self.node.call('MSET', 'user:1', 'a', 'user:2', 'b')

    def start(self, *options):
        return self.enterContext(Cluster(CTL, PROGRAM, 1, *options)).start()

    def restore(self, *words, into=None, code=0):
        """Return the messages."""
        return (into or self.c).ctl.run('restore --online', self.dir, *words, code=code).stderr

    def advice(self, pattern, message):
        """Return the words of the pattern's group."""
        self.assertRegex(message, pattern)
        return shlex.split(re.search(pattern, message)[1])

    @contextlib.contextmanager
    def following(self):
        """Store the writes of the block in one file of the log."""
        log = self.c.dir / 'follow.log'
        with open(log, 'w') as out:
            tool = self.enterContext(self.c.ctl.start('backup --follow --every 5m', self.dir,
                                                      stdout=out, stderr=out))
        self.addCleanup(tool.kill)
        until(lambda: 'following: ' in log.read_text() and
              list(self.dir.glob('history-*/chain-*/MANIFEST')))
        yield
        tool.terminate()
        self.assertEqual(tool.wait(WAIT_S), 130, log.read_text())


class Preview(Case):
    def test_source_target_moment_and_scope_are_printed(self):
        index = json.loads(self.c.ctl('backup -o json', self.dir))['index']
        own = self.node.info()['cluster_id']
        said = self.restore('--match', 'user:*', '--at', '2099-01-01T00:00Z', '--dry-run')
        for part in (f'source: {self.dir}, cluster {own}', f'{self.node.address}, cluster {own}',
                     '--at means 2099-01-01T00:00:00', f'moment: index {index},', 'no users',
                     "'user:*' in all databases; existing keys stay"):
            self.assertIn(part, said)
        self.assertNotIn('another cluster', said)
        words = '--match', '*', '--db', 0, '--replace'
        self.assertIn('database 0; existing keys are replaced', self.restore(*words))
        self.assertEqual(self.restore(*words, '--quiet'), '')

    def test_each_of_several_patterns_is_restored(self):
        self.c.ctl('backup', self.dir)
        self.node.call('FLUSHALL')
        self.assertRegex(self.restore('--match', '*1', '--match', '*2'), r"(?s)'\*1'.*'\*2'")
        self.assertEqual(self.node.call('DBSIZE'), 2)

    def on_terminal(self, into, answer, code, *words, redirect=''):
        """Return the screen."""
        terminal = self.enterContext(Terminal(answer))
        tool = subprocess.run(
            ['setsid', '--ctty', 'sh', '-c', f'"$@" {redirect}', 'sh', CTL, 'restore', self.dir,
             '-e', into.nodes[0].address, '--online', '--match', 'user:*', '--replace', *words],
            stdin=terminal, stdout=terminal, stderr=terminal, timeout=WAIT_S)
        screen = terminal.shown()
        self.assertEqual(tool.returncode, code, screen)
        return screen.decode()

    def test_only_a_terminal_is_asked_about_another_cluster(self):
        self.c.ctl('backup', self.dir)
        other = self.start('--cluster-name', 'production')
        node = other.nodes[0]
        node.call('SET', 'user:1', 'real')
        self.assertNotIn('[y/N]', self.on_terminal(self.c, b'', 0))
        self.assertIn('another cluster', self.on_terminal(other, b'', 0, '--dry-run'))
        for answer in b'n\n', b'\n', b'\x04', b'yet\n':
            redirect, = self.advice(r'or add (\S+) to', self.on_terminal(other, answer, 3))
            self.assertEqual(node.call('MGET', 'user:1', 'user:2'), ['real', None])
        for answer, redirect in (b'y\n', ''), (b'', redirect), (b'', '| cat'):
            node.call('SET', 'user:1', 'real')
            self.assertIn('another cluster',
                          self.on_terminal(other, answer, 0, '--quiet', redirect=redirect))
            self.assertEqual(node.call('GET', 'user:1'), 'a')

    def test_rights_of_the_manual_suffice(self):
        call = connect(self.node.port)
        fill(call)
        self.c.ctl('backup', self.dir)
        keys = contents(call)

        def run(cluster, verb, *words):
            row = self.advice(rf'\| `concordctl {verb}`[^|]*\| `(.*?)`', ACCESS.read_text())
            cluster.nodes[0].call('ACL', 'SETUSER', 'u', 'reset', 'on', '>secret', *row)
            cluster.ctl(*words, '--user', 'u', env={'CONCORDKV_PASSWORD': 'secret'})
            self.assertEqual(cluster.nodes[0].call('ACL', 'LOG'), [])

        for _ in range(40):  # too large for one reply, so it is read in pages under WATCH
            self.node.call('RPUSH', 'large', *(os.urandom(50_000).hex() for _ in range(10)))
        run(self.c, 'export', 'export', self.c.dir / 'dump.resp')
        self.node.call('DEL', 'large')
        run(self.c, 'export FILE.rdb', 'export', self.c.dir / 'dump.rdb')
        self.assertIn(b'user:1', (self.c.dir / 'dump.rdb').read_bytes())
        self.node.call('FLUSHALL')
        for words in [], ['--replace']:
            run(self.c, 'restore --online --match', 'restore --online --match *', self.dir, *words)
            self.assertTrue(contents(call) == keys)
        new = self.start()
        run(new, 'restore --online', 'restore --online', self.dir)
        self.assertTrue(contents(connect(new.nodes[0].port)) == keys)


class Advice(Case):
    AT = r'give (--at \d\S*)'

    def check_users(self, cluster=None):
        self.assertEqual((cluster or self.c).nodes[0].call('MGET', 'user:1', 'user:2'), ['a', 'b'])

    def test_unix_time_is_not_taken_for_an_index(self):
        self.c.ctl('backup', self.dir)
        self.node.call('SET', 'user:1', 'new')
        for number in int(time.time()), int(time.time() * 1000):
            self.assertIn(f'write @{number}', self.restore(
                '--match', 'user:*', '--replace', '--at', number, code=2))
        self.assertEqual(self.node.call('GET', 'user:1'), 'new')

    def test_flush_is_undone_also_if_it_was_repeated(self):
        with self.following():
            self.node.inline('FLUSHALL', 'SET heartbeat 1', 'FLUSHDB', 'SET heartbeat 2')
        self.c.ctl('backup', self.dir)  # the newest state is later than the flushes
        match = self.advice(r"no users, with (--match '\*')", self.restore(code=3))
        said = self.restore(*match)
        self.assertIn(self.advice(self.AT, said)[1], self.restore('--match', 'user:*', code=1))
        said = self.restore(*match, *self.advice(self.AT, said), code=3)  # heartbeat differs
        self.assertNotIn('give --at', self.restore(*match, *self.advice(self.AT, said)))
        self.check_users()
        self.assertEqual(self.node.call('GET', 'heartbeat'), '2')

    def test_flush_is_undone_from_a_remote(self):
        with self.following():
            self.node.call('FLUSHALL')
        self.dir = f':local:{self.dir}'
        self.restore(*self.advice(self.AT, self.restore(code=1)))
        self.check_users()

    def test_deleted_and_changed_keys_return(self):
        with self.following():
            time.sleep(0.01)
            before = f'@{time.time():.3f}'
            time.sleep(0.01)
            self.node.inline('DEL user:1', 'SET user:2 changed')
        for pattern, code in ('user:1', 1), ('user:*', 0):
            self.assertIn('give --at a time before', self.restore('--match', pattern, code=code))
        line = 'restore --online --match user:*', self.dir, '--at', before
        self.c.ctl(*line, *self.advice(r'(\S+) overwrites them', self.c.ctl(*line, code=3)))
        self.check_users()

    def test_empty_newest_history_is_passed_over(self):
        self.c.ctl('backup', self.dir)
        old, = self.dir.glob('history-*')
        new = self.start()
        new.ctl('backup', new.dir / 'backup')
        shutil.move(next(new.dir.glob('backup/history-*')), self.dir)
        said = self.restore(into=new, code=1)
        self.assertIn(old.name, said)
        self.restore(*self.advice(r'choose another (--history)', said), old.name, into=new)
        self.check_users(new)

    def add_history(self, folder):
        history, = self.c.dir.glob(f'{folder}/history-*')
        history.rename(self.dir / history.name)

    def test_other_history_replaces_a_damaged_log(self):
        with contextlib.ExitStack() as backups:
            for self.dir in self.c.dir / 'other', self.dir:
                backups.enter_context(self.following())
            self.node.call('SET', 'user:1', 'followed')
            index, moment = self.node.info()['raft_applied_index'], int(time.time()) + 1
            until(lambda: time.time() > moment, 'that second has begun')
        self.add_history('other')
        for words in [], ['--at', index], ['--at', f'@{moment}']:
            with self.subTest(words):
                self.node.call('FLUSHALL')
                chosen = self.advice(r'using (--history \S+)', self.restore('--dry-run', *words))
                file = max(self.dir.glob(f'{chosen[1]}/log/*/*.lz4'))
                intact = file.read_bytes()
                file.write_bytes(bytes(20) + intact[20:])
                self.assertIn(file.name, self.restore(*chosen, *words, code=3))
                self.assertIn(file.name, self.restore(*words))
                self.assertEqual(self.node.call('GET', 'user:1'), 'followed')
                file.write_bytes(intact)

    def test_saved_version_replaces_a_lost_manifest(self):
        with self.following():
            self.node.call('SET', 'user:1', 'old')
        self.dir.rename(self.c.dir / 'old')
        with self.following():
            self.node.call('SET', 'user:1', 'new')
            moment = int(time.time()) + 1
            until(lambda: time.time() > moment, 'that second has begun')
        manifest, = self.dir.glob('history-*/chain-*/MANIFEST')
        self.add_history('old')
        for lose in manifest.unlink, lambda: manifest.write_text('damaged'):
            for words, code in ([], 3), (['--at', f'@{moment}'], 1):
                lose()
                self.node.call('FLUSHALL')
                said = self.restore(*words, code=code)
                saved, = self.advice(re.escape(str(manifest)) + r' is .* a copy of (\S+)', said)
                shutil.copy(manifest.with_name(saved), manifest)
                self.restore(*words)
                self.assertEqual(self.node.call('GET', 'user:1'), 'new')

    def test_older_version_of_a_lost_manifest_is_advised_with_its_loss(self):
        self.node.call('SET', 'large', os.urandom(100000))
        for value in 'old', 'new':
            self.node.call('SET', 'user:1', value)
            self.c.ctl('backup', self.dir)
        manifest, = self.dir.glob('history-*/chain-*/MANIFEST')
        older, newest = sorted(manifest.parent.glob('MANIFEST-*'))
        index = int(older.name.split('-')[1])
        newest.write_text('damaged')
        for rest in ' and delete later MANIFEST-*', '':
            manifest.unlink()
            self.node.call('FLUSHALL')
            for source in self.dir, f':local:{self.dir}':
                self.assertIn(f'to give up its states after index {index}, replace it by a copy '
                              f'of {older.name}{rest}\n',
                              self.c.ctl.run('restore --online', source, code=3).stderr)
            shutil.copy(older, manifest)
            newest.unlink(missing_ok=True)
            self.assertIn(f'writes after index {index} are missing',
                          self.c.ctl.run('restore --online', self.dir).stderr)
            self.assertEqual(self.node.call('GET', 'user:1'), 'old')
            self.assertIn('are missing', self.c.ctl.run('verify', self.dir).stderr)

    def test_interrupted_first_upload_is_passed_over(self):
        index = json.loads(self.c.ctl('backup -o json', self.dir))['index']
        old, = self.dir.glob('history-*')
        self.node.call('SET', 'later', 1)
        self.c.ctl('backup', self.c.dir / 'manual')
        cut, = self.c.dir.glob('manual/history-*')
        shutil.copytree(cut, self.dir / cut.name, ignore=shutil.ignore_patterns('MANIFEST*'))
        self.node.call('FLUSHALL')
        for words in [], ['--at', index]:
            option = self.advice(r'give (--history) another', self.restore(*words, code=3))
        self.assertIn(old.name, Ctl(CTL).run('inspect backup', self.dir, code=None).stdout)
        self.restore(*option, old.name)
        self.check_users()

    def test_unfit_cluster_is_made_fit(self):
        self.node.call('SET', 'large', bytes(3 << 20))
        self.c.ctl('backup', self.dir)
        new = self.start()
        node = new.nodes[0]
        node.call('CONFIG', 'SET', 'memory-max', '2m')
        size, = self.advice(r'about (\d+) MiB.*raise --memory-max', self.restore(into=new, code=3))
        node.call('CONFIG', 'SET', 'memory-max', f'{size}m')
        self.restore(into=new)
        self.check_users(new)

    def test_move_from_redis_is_ended_or_its_keys_are_taken(self):
        self.c.ctl('backup', self.dir)
        new = self.start()
        redis = self.enterContext(Redis(new.dir))
        redis.call('SET', 'moved', 1)
        with new.ctl.start('import --follow', redis.url) as tool:
            self.addCleanup(tool.kill)
            until(lambda: new.nodes[0].call('IMPORT')[1] == 'following')
            tool.terminate()
        new.ctl('backup', new.dir / 'half')
        command = self.advice(r"with 'concordctl (.*)'", self.restore(into=new, code=3))
        new.ctl(*(word.replace('REDIS-URL', redis.url) for word in command))
        said = new.ctl('restore --online', new.dir / 'half', code=3)
        self.c.ctl('restore --online', new.dir / 'half', *self.advice('its keys with (.*)', said))
        self.assertEqual(self.node.call('GET', 'moved'), '1')
        self.restore(into=new)
        self.check_users(new)

    def test_each_position_that_an_error_names_can_be_restored(self):
        for key in 'abc':
            with self.following():
                self.node.call('SET', key, 1)
        match = '--match', '*', '--replace'
        self.assertIn('leave out --at', self.restore(*match, '--at', '2099-01-01', code=1))
        self.restore(*match)

        def follow(message):
            self.advice(r'(--at \d+)', message)
            for index in re.findall(r'--at (\d+)', message):
                self.assertIn(f'index {index},', self.restore(*match, '--at', index))
            return message

        self.assertIn('begins with @',
                      follow(self.restore(*match, '--at', int(time.time()), code=1)))
        files = sorted(self.dir.glob('history-*/log/*/*.lz4'), key=lambda path: path.name)
        at = '--at', int(files[-2].name[17:33])
        data = bytearray(files[-2].read_bytes())
        data[30] ^= 1
        files[-2].write_bytes(data)
        follow(self.restore(*match, *at, code=3))
        files[-2].unlink()
        follow(self.restore(*match, *at, code=1))
        self.c.ctl('backup', self.dir)
        done = self.c.ctl.run('verify', self.dir, code=3)
        self.c.ctl('verify', self.dir, *self.advice('give (--since)', done.stdout + done.stderr),
                   'now')

    def test_cluster_that_went_back_gets_a_new_directory(self):
        self.node.stop()
        shutil.copytree(self.node.dir, self.c.dir / 'old')
        self.c.start()
        with self.following():
            self.node.inline(*['INCR lost'] * 9)
        self.node.stop()
        shutil.rmtree(self.node.dir)
        (self.c.dir / 'old').rename(self.node.dir)
        self.c.start()
        self.assertIn('keep that directory for the lost writes, and follow into a new one',
                      self.c.ctl('backup --follow', self.dir, code=3))
        self.restore('--match', 'lost')
        self.assertEqual(self.node.call('GET', 'lost'), '9')
        self.dir = self.c.dir / 'new'
        with self.following():
            pass
        self.c.ctl('verify', self.dir)

    def test_wrong_options_are_corrected(self):
        self.c.ctl('backup', self.dir)
        self.assertIn("need --match; '*'", self.restore('--replace', code=2))
        self.restore('--replace', '--match', '*')
        line, url = ('restore --online --match *', self.dir), f'redis://{self.node.address}'
        self.assertIn('end the URL with /0', self.c.ctl(*line, at=[f'{url}/1'], code=2))
        self.c.ctl(*line, at=[f'{url}/0'])
        self.c.ctl(*line, '--db', 0, at=[f'{url}/1'])
        line, ctl = ('restore', self.dir), Ctl(CTL)
        self.assertIn('--data-dir, --cluster-name and --initial-cluster', ctl(*line, code=2))
        line += '--data-dir', self.c.dir / 'new', '--cluster-name', 'new', '--initial-cluster'
        ctl(*line, *self.advice(r'as in (\S+);', ctl(*line, '1=a:1,2=b:1', code=2)))

    def test_backup_of_another_cluster_gets_its_own_directory(self):
        self.c.ctl('backup', self.dir)
        new = self.start()
        self.assertIn('into a new directory', new.ctl('verify', self.dir, code=3))
        self.assertIn('or move this one away', new.ctl('backup', self.dir, code=3))
        self.dir.rename(self.c.dir / 'away')
        new.ctl('backup', self.dir)
        new.ctl('verify', self.dir)
        line = 'backup', self.dir, '--copy-to'
        self.assertIn('absolute path', new.ctl(*line, 'copy', code=2))
        self.assertIn('run it again', new.ctl(*line, 'offsite:kv', code=3))
        remote = {'RCLONE_CONFIG_OFFSITE_TYPE': 'alias',
                  'RCLONE_CONFIG_OFFSITE_REMOTE': str(new.dir)}
        new.ctl(*line, 'offsite:kv', env=remote)
        new.ctl('verify offsite:kv', env=remote)

    def test_halted_node_is_used_anyway(self):
        self.node.stop()
        (self.node.dir / 'halted').write_text('diverged\n')
        self.dir, new = self.node.dir, self.start()
        name, = self.advice('delete its file (.*)', self.restore(into=new, code=3))
        (self.dir / name).unlink()
        self.restore(into=new)
        self.check_users(new)


unittest.main()
