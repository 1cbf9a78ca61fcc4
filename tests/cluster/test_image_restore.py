#!/usr/bin/python3
"""concordkv-dropin --restore and --set-aside. Arguments: concordctl concordkv."""
import gzip
import itertools
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from testbed import WAIT_S, Connection, Ctl, Node, Refusal, encode, running, take_programs, until

CTL, PROGRAM = take_programs()
DROPIN = Path(PROGRAM).with_name('concordkv-dropin')
ODD_DISK = Path(__file__).resolve().parents[1] / 'lib/odd_disk.c'
ENV = {**os.environ, 'CONCORDKV_SEGMENT_BYTES': '1m'}


class Dropin(Node):
    def command(self, *options):
        return [*map(str, (self.program, '--dir', self.dir, '--bind', '127.0.0.1',
                           '--port', self.port, *options))]


class Restore(unittest.TestCase):
    def setUp(self):
        """The server runs with the value `live`; the two sources have their names as values."""
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.node = self.enterContext(Dropin(DROPIN, self.root))
        self.dir = self.node.dir
        self.dir.mkdir()
        self.folder = self.dir / 'concordkv.restore'
        self.backup, self.rdb = self.root / 'backup', self.root / 'rdb'
        self.restart()
        self.node.call('SET', 'k', 'backup')
        Ctl(CTL, '--timeout', WAIT_S, at=[self.node])('backup', self.backup)
        self.node.inline('SET k rdb', 'SAVE', 'SET k live')
        shutil.copy(self.dir / 'dump.rdb', self.rdb)

    def restart(self, *options):
        """Return the value that the server then has."""
        self.node.kill()
        self.node.start(*options, env=ENV)
        found = until(lambda: not self.node.is_running() or [self.node.call('GET', 'k')])
        self.assertTrue(self.node.is_running(), self.node.logged())
        return found[0]

    def run_(self, *words, code=0, **variables):
        done = subprocess.run([DROPIN, *words], cwd=self.dir, env={**ENV, **variables}, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=4 * WAIT_S)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def launcher_with(self, script):
        """A copy of the launcher, whose concordctl is this script."""
        (self.root / 'concordctl').write_text(f'#!/bin/sh\n{script}\n')
        (self.root / 'concordctl').chmod(0o755)
        return shutil.copy(DROPIN, self.root)

    def empty_volume(self):
        self.node.kill()
        shutil.rmtree(self.dir)
        self.dir.mkdir()

    def test_running_server_changes_at_its_restart_and_keeps_the_old_data(self):
        for source, old in (self.backup, 'concordkv.old'), (self.rdb, 'concordkv.old.3'):
            report = self.run_('--restore', source)
            self.assertIn('restart the service', report)
            self.assertNotIn('--data-dir', report)
            self.assertNotIn('disk space', report)
            self.node.call('SET', 'k', old)
            self.assertEqual(self.restart(), source.name)
            self.node.call('SET', 'k', 'later')
            self.assertEqual(self.restart(), 'later')
            self.run_('--restore', old)
            self.assertEqual(self.restart(), old)

    def test_new_volume_and_that_of_redis_are_restored(self):
        for source, has_aof in itertools.product((self.backup, self.rdb), (False, True)):
            self.empty_volume()
            if has_aof:
                (self.dir / 'appendonly.aof').write_bytes(encode('SET', 'k', 'redis'))
            self.assertIn('now has', self.run_('--restore', source, f'--dir={self.dir}'))
            self.assertEqual(self.restart('--appendonly', 'yes'), source.name)
            self.assertEqual((self.dir / 'appendonly.aof.old').exists(), has_aof)

    def test_backup_trusts_an_rdb_file_with_fewer_keys(self):
        ctl = Ctl(CTL, '--timeout', WAIT_S, at=[self.node])
        self.node.inline('MSET a 1 b 2 c 3 d 4')
        ctl('backup', self.backup)
        self.run_('--restore', self.rdb)
        self.assertEqual(self.restart(), 'rdb')
        self.node.call('SET', 'k', 'later')
        ctl('backup', self.backup, '--any-cluster')
        self.empty_volume()
        self.run_('--restore', self.backup)
        self.assertEqual((self.restart(), self.node.call('DBSIZE')), ('later', 1))

    def test_refusal_changes_nothing(self):
        cut = self.root / 'cut'
        cut.write_bytes(self.rdb.read_bytes()[:-3])
        before = set(os.listdir(self.dir))
        for cause, *words in (('takes BACKUP',), ('takes BACKUP', self.backup, '--at'),
                              ('takes BACKUP', self.backup, '--online', 'yes'),
                              ('takes BACKUP', self.rdb, '--at', '1'),
                              ('that early', self.backup, '--at', '10d ago'),
                              ('no history', self.backup, '--history', 'other'),
                              ('set --maxmemory', self.rdb, '--maxmemory', '1'),
                              ('cannot use', self.rdb, '--dir', 'missing'),
                              ('unchanged', 'missing'), ('unchanged', cut)):
            self.assertIn(cause, self.run_('--restore', *words, code=1))
            self.assertEqual(set(os.listdir(self.dir)), before)
        self.assertIn('names a cluster', self.run_('--restore', self.rdb, code=1,
                                                   CONCORDKV_ENDPOINTS=self.node.address))
        self.dir = self.root
        self.assertIn(f'has run in {self.node.dir}', self.run_('--restore', self.rdb, code=1))
        self.assertEqual(self.restart(), 'live')

    def test_file_of_a_failed_job_is_refused_but_one_without_keys_is_not(self):
        for content in b'', b'\n', b'*', gzip.compress(b''):
            self.rdb.write_bytes(content)
            self.assertIn('unchanged', self.run_('--restore', self.rdb, code=1))
        self.assertEqual(self.restart(), 'live')
        self.node.inline('FLUSHALL', 'SAVE', 'SET k live')
        self.run_('--restore', 'dump.rdb')
        self.assertIsNone(self.restart())

    def await_release(self):
        """While the log begins with its first entry, a missing MANIFEST is no damage."""
        until(lambda: not any(self.dir.glob(f'concordkv/log/{1:020}-*')), 'the log is released')

    def test_recovery_names_the_old_files_that_take_its_space(self):
        self.node.call('SET', 'large', os.urandom(3 << 20))
        ctl = Ctl(CTL, '--timeout', WAIT_S, at=[self.node])
        ctl('backup', self.backup)
        self.node.call('SAVE')
        self.await_release()
        self.node.kill()
        (self.dir / 'concordkv/snapshots/MANIFEST').unlink()
        (self.root / 'small').mkdir()
        # The old node is on a volume that has 11 MiB free.
        script = (f'mount -t tmpfs none small; cp -r {self.dir}/concordkv small; '
                  'mount -o remount,size=$(($(du -sk small | cut -f1) + 11264))k none small; "$@"')
        if subprocess.run(['unshare', '-rm', 'true']).returncode != 0:
            self.skipTest('cannot mount a tmpfs')
        for old, *words in (('damaged-1', CTL, 'salvage', 'small/concordkv'),
                            ('old', DROPIN, '--restore', self.backup, '--dir=small')):
            done = subprocess.run(['unshare', '-rm', 'sh', '-ec', script, 'sh', *words], env=ENV,
                                  cwd=self.root, capture_output=True, text=True, timeout=4 * WAIT_S)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertRegex(done.stderr, rf'lacks \d MiB of disk space.*{old}')

    def fill_small_volume(self):
        """Stop a server with 16 MiB of data, on a volume that has 24 MiB free. Returns a function
        that runs a command in the mount namespace of that volume."""
        for i in range(160):
            self.node.call('SET', i, os.urandom(100 << 10))
        Ctl(CTL, '--timeout', WAIT_S, at=[self.node])('backup', self.backup)
        self.await_release()
        self.node.stop()
        if subprocess.run(['unshare', '-rm', 'true']).returncode != 0:
            self.skipTest('cannot mount a tmpfs')
        holder = self.enterContext(running(
            'unshare', '-rm', 'sh', '-ec', 'cd "$0"; mount -t tmpfs none "$0"; cp -r . "$0"; '
            'mount -o remount,size=$(($(du -sk "$0" | cut -f1) + 24576))k none "$0"; '
            'echo; exec cat', self.dir, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.assertTrue(holder.stdout.readline())
        self.node.enter = ['nsenter', f'-t{holder.pid}', '-U', '-m', '--preserve-credentials']

        def run(*words, code=0):
            done = subprocess.run([*self.node.enter, *words], env=ENV, text=True,
                                  capture_output=True, timeout=4 * WAIT_S)
            self.assertEqual(done.returncode, code, done.stderr)
            return done.stderr
        return run

    def expect_writes_after_deleting(self, run, old):
        self.assertEqual(self.restart('--save', ''), 'live')
        self.assertRaisesRegex(Refusal, 'NOSPACE', self.node.call, 'SET', 'k', os.urandom(1 << 20))
        run('sh', '-c', f'rm -r {self.dir}/{old}')
        until(lambda: self.node.call('SET', 'k', os.urandom(1 << 20)), 'writes resume')

    def test_restore_that_would_stop_writes_is_refused_unless_allowed(self):
        run = self.fill_small_volume()
        restore = DROPIN, '--restore', self.backup, '--dir', self.dir
        self.assertRegex(run(*restore, code=1), 'will refuse writes.*unchanged.*--allow-full-disk')
        run('sh', '-c', f'! ls -d {self.dir}/concordkv.[or]*')
        self.assertIn(f'{self.dir}/*.old*', run(*restore, '--allow-full-disk'))
        self.expect_writes_after_deleting(run, '*.old*')

    def test_file_is_judged_by_its_size_as_a_snapshot(self):
        """An RDB file compresses each value on its own, so it gains nothing from equal ones."""
        value = os.urandom(8 << 10)
        large, rdb = self.root / 'random.rdb', self.root / 'alike.rdb'
        for path in large, rdb:
            with Connection(self.node.port) as c:
                for i in range(1500):
                    c.call('SET', f'key{i}', value if path == rdb else os.urandom(len(value)))
            Ctl(CTL, '--timeout', WAIT_S, at=[self.node])('export', path)
        self.assertGreater(rdb.stat().st_size * 2.5, 26 << 20)
        self.node.call('FLUSHALL')
        run = self.fill_small_volume()
        self.assertRegex(run(DROPIN, '--restore', large, '--dir', self.dir, code=1),
                         '(?s)(NOSPACE|will refuse writes).*unchanged')
        run('sh', '-c', f'! ls -d {self.dir}/concordkv.[or]*')
        self.assertNotIn('lacks', run(DROPIN, '--restore', rdb, '--dir', self.dir))
        self.assertEqual(self.restart('--save', ''), 'live')
        self.assertEqual(self.node.call('DBSIZE'), 1501)
        self.node.call('SET', 'k', os.urandom(1 << 20))

    def test_salvage_that_stops_writes_fails_unless_allowed(self):
        run = self.fill_small_volume()
        run('rm', self.dir / 'concordkv/snapshots/MANIFEST')
        salvage = CTL, 'salvage', self.dir / 'concordkv'
        for _ in range(2):
            self.assertRegex(run(*salvage, code=3), 'are salvaged.*will refuse.*/damaged-1')
        self.assertIn('warning', run(*salvage, '--allow-full-disk'))
        self.expect_writes_after_deleting(run, 'concordkv/damaged-*')

    def test_late_start_is_refused_until_the_user_decides(self):
        for choice, value in (1, 'live'), (0, 'backup'):
            self.run_('--restore', self.backup)
            os.utime(self.folder, (time.time() - 11 * 60,) * 2)
            self.node.kill()
            self.assertIn('has waited', self.run_('--to-redis', code=1))
            advice = re.findall("run '(.*?)'", self.run_(*self.node.command()[1:], code=1))
            subprocess.run(advice[choice].split(), check=True)
            self.assertEqual(self.restart(), value)
            self.assertFalse(self.folder.exists())

    def test_superseded_restore_is_ignored(self):
        self.run_('--restore', self.backup)
        self.assertIn('is canceled', self.run_('--restore', 'missing', code=1))
        self.assertEqual(self.restart(), 'live')

    def test_stopped_restore_fails_and_is_repeated(self):
        """A concordctl that never exits holds the restore just before its end."""
        held = self.launcher_with(f'"{CTL}" "$@" && exec sleep 600')
        with subprocess.Popen([held, '--restore', self.backup],
                              cwd=self.dir, stderr=subprocess.PIPE, text=True) as first:
            try:
                self.assertTrue(any('restored 1 key' in line for line in first.stderr))
                self.assertIn('a restore is running', self.run_('--restore', self.rdb, code=1))
                self.assertEqual(self.restart(), 'live')
            finally:
                first.terminate()
        self.assertEqual(first.returncode, 128 + signal.SIGTERM)
        self.node.kill()
        shutil.rmtree(self.dir / 'concordkv')
        self.assertIn('was interrupted', self.run_(*self.node.command()[1:], code=1))
        self.run_('--restore', self.rdb)
        self.assertEqual(self.restart(), 'rdb')

    def test_kill_at_each_rename_leaves_the_old_or_the_new_data(self):
        self.node.kill()
        self.run_('--to-redis')
        library = self.root / 'odd_disk.so'
        subprocess.run(['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', library, ODD_DISK],
                       check=True)
        launcher = self.launcher_with(f'LD_PRELOAD= exec "{CTL}" "$@"')
        volume, found = shutil.copytree(self.dir, self.root / 'volume'), []
        for n in range(1, 20):
            self.empty_volume()
            shutil.copytree(volume, self.dir, dirs_exist_ok=True)
            done = subprocess.run(
                [launcher, '--restore', self.backup], cwd=self.dir, capture_output=True,
                env={**ENV, 'LD_PRELOAD': str(library), 'ODD_DISK': str(self.root),
                     'ODD_DISK_EXIT_AT': str(n), 'ASAN_OPTIONS': 'verify_asan_link_order=0'},
                timeout=4 * WAIT_S)
            found.append(self.restart())
            self.assertEqual((self.dir / 'concordkv.old').exists(), found[-1] == 'backup')
            self.assertFalse(self.folder.exists())
            if done.returncode == 0:
                break
        self.assertEqual(found, 2 * ['live'] + 6 * ['backup'])

    def test_only_a_stopped_member_is_set_aside(self):
        self.assertIn('run it there', self.run_('--set-aside', code=1))
        self.dir = self.root / 'member'
        self.dir.mkdir()
        member = self.enterContext(Node(PROGRAM, self.dir, label='concordkv'))
        member.start().until_logged('node_started')
        self.assertIn('stop it first', self.run_('--set-aside', code=1))
        member.kill()
        for _ in range(2):
            self.run_('--set-aside')
            self.assertEqual([path.name for path in self.dir.iterdir() if path.is_dir()],
                             ['concordkv.old'])


unittest.main()
