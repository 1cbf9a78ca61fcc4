#!/usr/bin/python3
"""The off-site copy of a backup, its drill, and dead backups in doctor.
Arguments: concordctl, concordkv, names of tests. Needs rclone."""
import json
import os
import re
import shutil
import signal
import subprocess
import unittest
from pathlib import Path

from testbed import WAIT_S, Cluster, Ctl, Gateway, free_port, take_programs, until

CTL, SERVER = take_programs()


class BackupCopy(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(CTL, SERVER, 1)).start()
        self.node, self.ctl = self.c.nodes[0], self.c.ctl
        self.dir, self.copy, self.tmp, self.log = (
            self.c.dir / name for name in ('backup', 'copy', 'tmp', 'output'))
        self.tmp.mkdir()
        self.copy.mkdir()
        self.remote = f':local:{self.copy}'
        os.environ.update(RCLONE_CONFIG=os.devnull, TMPDIR=str(self.tmp))
        self.node.call('SET', 'first', os.urandom(300000))

    def keep(self, process):
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def start(self, *words, **how):
        with open(self.log, 'w') as log:
            return self.keep(self.ctl.start(*words, stdout=log, stderr=log, **how))

    def follow(self, *words, **how):
        return self.start('backup --follow --every 50ms', self.dir, *words, **how)

    def stop(self, tool):
        tool.terminate()
        self.assertEqual(tool.wait(WAIT_S), 130, self.log.read_text())

    def is_reported(self):
        return self.node.info()['last_backup_time'] != '0'

    def assert_copied(self):
        def contents(top):
            return {path.relative_to(top): path.read_bytes()
                    for path in top.glob('history-*/**/*.lz4')}
        self.assertTrue(contents(self.dir))
        self.assertTrue(contents(self.dir) == contents(self.copy), 'the files differ')
        self.assertTrue((self.copy / 'MANIFEST/format-3').exists())

    def drill(self, *words, **how):
        return json.loads(self.ctl.run('verify -o json', *words, **how).stdout)

    def doctor(self, check):
        result = json.loads(self.ctl('doctor -o json', code=3))
        return ([f['problem'] for f in result['findings'] if f['check'] == check],
                ' '.join(result['notes']))

    def test_cut_file_is_hidden_and_repaired_but_never_spread(self):
        words = 'backup', self.dir, '--copy-to', self.copy
        tool = self.start(*words, env={'RCLONE_BWLIMIT': '1k'})
        until(lambda: list(self.copy.glob('**/base-*')), 'the upload begins')
        self.stop(tool)
        self.assertFalse(self.is_reported() or list(self.copy.glob('history-*/chain-*')))
        self.ctl(*words)
        self.assertTrue(self.is_reported())
        self.assert_copied()
        base, = self.copy.glob('**/base-*.lz4')
        whole = base.read_bytes()
        os.truncate(base, 100)
        self.assertIn(base.name, self.drill(self.remote, code=3)['problems'][0]['file'])
        self.ctl(*words)
        os.truncate(self.dir / base.relative_to(self.copy), 100)
        self.ctl(*words)
        self.assertTrue(base.read_bytes() == whole)

    def test_repair_replaces_changed_bytes_but_never_spreads_damage(self):
        def flip(path):
            data = bytearray(path.read_bytes())
            data[len(data) // 2] ^= 1
            path.write_bytes(data)

        tool = self.follow()
        until(self.is_reported, 'the backup runs')
        self.node.call('SET', 'second', os.urandom(1000))
        self.stop(tool)
        words = 'backup', self.dir, '--copy-to', self.remote
        self.ctl(*words)
        copies = [next(self.copy.glob(f'history-*/{kind}')) for kind in
                  ('chain-*/base-*', 'chain-*/MANIFEST-*', 'log/*/*.lz4', 'log/END-*')]
        good = [path.read_bytes() for path in copies]
        for path in copies:
            flip(path)
        self.assertIn('--repair', self.ctl('verify', self.remote, code=3))
        self.assertIn('replaced 4 files', self.ctl.run(*words, '--repair').stderr)
        self.assertTrue([path.read_bytes() for path in copies] == good)
        originals = [self.dir / path.relative_to(self.copy) for path in copies]
        for path in originals:
            flip(path)
        with open(originals[0], 'ab') as base:
            base.write(b'a longer file looks as if its copy were cut')
        self.assertEqual(self.ctl(*words, '--repair', code=3).count('cannot repair its copy'), 4)
        self.assertTrue([path.read_bytes() for path in copies] == good)

    def test_missing_configuration_is_named_only_after_a_failure(self):
        env = {'RCLONE_CONFIG': self.tmp / 'absent'}
        self.assertEqual(self.ctl.run('backup --quiet', self.dir, '--copy-to', self.remote,
                                      env=env).stderr, '')
        self.assertIn('absent" not found',
                      self.ctl('backup --copy-to missing:', self.dir, env=env, code=3))

    def test_read_only_configuration_causes_no_errors(self):
        port, config = free_port(), self.c.dir / 'etc/rclone.conf'
        config.parent.mkdir()
        config.write_text(f'[far]\ntype = sftp\nhost = 127.0.0.1\nport = {port}\n'
                          'user = u\npass = '
                          + subprocess.check_output(['rclone', 'obscure', 'p'], text=True))
        key = self.tmp / 'key'
        subprocess.run(['openssl', 'genpkey', '-algorithm', 'ed25519', '-out', key], check=True)
        with open(self.log, 'w') as log:
            self.keep(subprocess.Popen(['rclone', 'serve', 'sftp', self.copy, '--key', key,
                                        f'--addr=127.0.0.1:{port}', '--user=u', '--pass=p'],
                                       stderr=log))
        until(lambda: 'listening' in self.log.read_text(), 'the server listens')
        # Without one capability, root too obeys the mode of a folder.
        config.parent.chmod(0o500)
        self.addCleanup(config.parent.chmod, 0o700)
        self.ctl('backup', self.copy)
        user = (Ctl('setpriv', '--bounding-set=-dac_override', CTL) if os.geteuid() == 0
                else Ctl(CTL))
        errors = user.run('verify far: --endpoints', self.node.address,
                          env={'RCLONE_CONFIG': config}).stderr
        self.assertNotIn('ERROR', errors)

    def test_continuous_copy_reaches_a_server_that_starts_late(self):
        port = free_port()
        env = {'RCLONE_CONFIG_FAR_TYPE': 'webdav', 'RCLONE_LOW_LEVEL_RETRIES': '1',
               'RCLONE_CONFIG_FAR_URL': f'http://127.0.0.1:{port}'}
        tool = self.follow('--copy-to', 'far:', env=env)
        until(lambda: '--copy-to failed' in self.log.read_text(), 'the copy fails')
        self.assertEqual(self.node.info()['last_log_backup_time'], '0')
        self.assertIn('not completed a copy', self.doctor('backup')[0][0])
        self.keep(subprocess.Popen(['rclone', 'serve', 'webdav', '-q', self.copy,
                                    f'--addr=127.0.0.1:{port}']))
        until(self.is_reported, 'the copy is complete')
        self.assertEqual(self.doctor('backup'), ([], ''))
        self.node.call('SET', 'last', 1)
        self.stop(tool)
        self.assert_copied()
        result = self.drill('far:', '--max-age', '1h', env=env)
        self.assertEqual((result['cluster'], result['ranges'][-1]['last_index']),
                         ('this', int(self.node.info()['raft_last_index'])))
        self.assertEqual(os.listdir(self.tmp), [])

    def test_bucket_loses_only_packed_files(self):
        tool = self.follow()
        for n in range(3):
            until(self.is_reported, 'the backup runs')
            self.node.call('SET', n, 1)
            until(lambda n=n: len(list(self.dir.glob('*/log/*/*.lz4'))) > n, 'a round is stored')
        self.stop(tool)
        history, = self.dir.glob('history-*')
        (old := history / 'log/2001-01-01T00').mkdir()
        for path in sorted(history.glob('log/*/*.lz4'))[:-1]:
            path.rename(old / path.name)
        shutil.copytree(history, self.copy / history.name)
        bucket = {'RCLONE_DISABLE': 'Move'}
        self.ctl('backup', self.dir, '--copy-to', self.remote, env=bucket)
        self.assertEqual(len(os.listdir(old)), 1)
        self.assert_copied()
        shutil.rmtree(self.dir)
        self.ctl('backup', self.dir, '--copy-to', self.remote, env=bucket)
        self.assertFalse((self.copy / 'incoming').exists())
        self.drill(self.remote, '--history', history.name)

    def test_drill_counts_only_entries_that_change_data(self):
        def info(name):
            return self.node.info()[name]

        def expect_age(is_old):
            result = self.drill(self.dir, '--max-age', '1ms', code=3 if is_old else 0)
            self.assertLess(result['restorable_index'], int(info('raft_last_index')))
            self.assertEqual(result['age_ms'] > 0, is_old)

        def elect():
            self.node.stop()
            self.c.start()

        self.node.call('ONCE', 'token', 'PX', 2000, 'SET', 'brief', 1, 'PX', 2000)
        self.ctl('backup', self.dir)
        until(lambda: info('expired_keys') == '1', 'the token and the key have expired')
        elect()
        expect_age(is_old=False)
        self.ctl('del missing', code=None)
        Gateway(self.c).call('DEL', 'missing')
        expect_age(is_old=False)
        # The backup still has the expired key, so the first write leaves the count equal.
        for needs_log, *write in ((True, 'SET', 'second', 1), (False, 'SET', 'third', 1),
                                  (True, 'SET', 'second', os.urandom(5 << 20)), (True, 'FLUSHALL')):
            self.node.call(*write)
            elect()
            expect_age(is_old=True)
            self.assertEqual(int(info('backup_raw_bytes')) > 0, needs_log)
            self.ctl('backup', self.dir)

    def test_drill_fails_for_an_old_backup_and_for_another_cluster(self):
        self.ctl('backup', self.copy)
        self.assertEqual(self.drill(self.copy, '--max-age', '1ms')['age_ms'], 0)
        self.node.call('SET', 'second', 1)
        self.assertGreater(self.drill(self.remote, '--max-age', '1ms', code=3)['age_ms'], 0)
        other = self.enterContext(Cluster(CTL, SERVER, 1)).start()
        self.assertEqual(self.drill(self.remote, at=other.nodes, code=3)['cluster'], 'another')
        self.node.stop()
        self.assertEqual(self.drill(self.remote, code=5)['cluster'], 'unknown')
        subprocess.run([CTL, 'verify', self.copy], check=True, capture_output=True,
                       env={**os.environ, 'CONCORDKV_PASSWORD_FILE': '/missing',
                            'CONCORDKV_ENDPOINTS': other.nodes[0].address})

    def test_download_is_deleted_after_a_signal(self):
        self.ctl('backup', self.copy)
        for how, code in (signal.SIGINT, 130), (signal.SIGKILL, -9):
            tool = self.start('verify', self.remote, env={'RCLONE_BWLIMIT': '1k'})
            until(lambda: list(self.tmp.glob('**/base-*')), 'the download begins')
            tool.send_signal(how)
            self.assertEqual(tool.wait(WAIT_S), code)
            until(lambda: not os.listdir(self.tmp), 'the download is deleted')

    def test_advice_for_a_half_uploaded_chain_works(self):
        self.ctl('backup', self.copy)
        chain, = self.copy.glob('history-*/chain-0001')
        shutil.copytree(chain, chain.with_name('chain-0002'),
                        ignore=shutil.ignore_patterns('MANIFEST*'))
        self.node.call('FLUSHALL')
        self.assertIn('give --at an index', self.ctl('restore --online', self.remote, code=3))
        index = self.drill(self.remote, code=3)['states'][-1]['index']
        self.ctl('restore --online', self.remote, '--at', index)
        self.assertEqual(self.node.call('STRLEN', 'first'), 300000)

    def test_unusable_remote_is_reported(self):
        for remote in '', 's3/bucket', self.dir:
            self.ctl('backup', self.dir, '--copy-to', remote, code=2)
        for words in ('--repair', f'--repair --follow --copy-to {self.remote}',
                      '--trim-copy --keep 1', f'--trim-copy --copy-to {self.remote}'):
            self.ctl(f'backup {words}', self.dir, code=2)
        self.assertFalse(self.dir.exists())
        self.ctl('backup', self.dir, '--copy-to', f'{self.dir}/', code=2)
        self.ctl('backup --copy-to missing:', self.dir, code=3)
        self.assertFalse(self.is_reported())
        self.assertIn('install the package rclone',
                      self.ctl.run('verify', self.remote, env={'PATH': '/missing'}, code=3).stderr)

    def test_list_of_exec_is_a_real_file_if_one_can_be_written(self):
        self.stop_after_copy('test -s "$(realpath "$BACKUP_NEW")"')
        self.stop_after_copy('grep -q . "$BACKUP_NEW"', env={'TMPDIR': '/missing'})

    def test_configuration_of_the_services_hides_no_other(self):
        units = [(Path(__file__).parents[2] / f'debian/concordkv.concordkv-{name}.service')
                 .read_text().replace('/etc/concordkv', str(self.tmp))
                 for name in ('follow', 'backup')]
        service, timer = (dict(re.findall(r'^Environment=(\w+)=(.*)', unit, re.M))
                          for unit in units)
        self.assertEqual(service, timer)
        service.update(HOME='/missing', XDG_CONFIG_HOME='')
        packaged, seen = self.tmp / 'rclone.conf', self.tmp / 'seen'

        def write(path):
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(f'[named]\ntype = alias\nremote = {self.copy}\n')
            return path

        def file_of_exec(**variables):
            self.stop_after_copy(f'rclone config file >{seen}', env=service | variables)
            return Path(seen.read_text().splitlines()[-1])

        xdg, home = write(self.tmp / 'x/rclone/rclone.conf'), write(self.tmp / 'h/.rclone.conf')
        self.assertEqual(file_of_exec(XDG_CONFIG_HOME=xdg.parents[1]), xdg)
        write(packaged)
        self.assertEqual(file_of_exec(HOME=home.parent), home)
        self.assertEqual(file_of_exec(HOME=self.tmp), packaged)
        self.assertEqual(file_of_exec(HOME=home.parent, RCLONE_CONFIG=packaged), packaged)
        home.write_text('')
        self.ctl('backup --copy-to named:', self.dir, env=service | {'HOME': home.parent})
        self.assert_copied()

    def stop_after_copy(self, command, **how):
        tool = self.follow('--exec', command, **how)
        until(lambda: 'following' in self.log.read_text(), 'the backup runs')
        self.stop(tool)

    @unittest.skipUnless('4294967295' in Path('/proc/self/uid_map').read_text()
                         and os.geteuid() == 0, 'needs root')
    def test_root_keeps_the_owner_of_the_directory(self):
        self.dir.mkdir()
        os.chown(self.dir, 1234, 5678)
        self.c.dir.chmod(0o700)
        self.ctl('backup', self.dir)
        self.node.call('SET', 'second', 1)
        self.stop_after_copy('test "$(id -u)" = 0')
        self.assertEqual({(p.lstat().st_uid, p.lstat().st_gid) for p in self.dir.glob('**/*')},
                         {(1234, 5678)})
        self.c.dir.chmod(0o711)
        os.chown(self.copy, 1234, 5678)
        self.ctl('backup', self.dir, '--copy-to', self.copy, umask=0o022)
        self.assert_copied()
        self.assertEqual({(p.stat().st_uid, p.stat().st_mode & 7) for p in self.copy.glob('**/*')},
                         {(1234, 0)})

    def test_doctor_notes_a_missing_service_and_restored_sessions(self):
        Gateway(self.c).call('SET', 'second', 1)
        self.ctl('backup', self.dir)
        self.assertIn('no continuous backup', self.doctor('backup')[1])
        until(lambda: json.loads(self.ctl('gateway list -o json'))[0]['expires_in_s'] < 597,
              'the session is clearly older than the next start')
        restored = self.enterContext(Cluster(CTL, SERVER, 1))
        node, self.ctl = restored.nodes[0], restored.ctl
        Ctl(CTL)('restore --cluster-name concordkv', self.dir, '--data-dir', node.dir,
                 '--initial-cluster', f'1={node.peer}')
        restored.start()
        findings, notes = self.doctor('gateways')
        self.assertEqual(findings, [])
        self.assertIn('before the restore', notes)


unittest.main()
