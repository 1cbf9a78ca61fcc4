#!/usr/bin/python3
"""The paths, links and format number of a backup directory, and uploads with --exec.
Arguments: concordctl, concordkv, names of tests. Needs cc."""
import json
import os
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from testbed import WAIT_S, Cluster, Connection, Ctl, Gateway, take_programs, until

CTL, SERVER = take_programs()
ADD_FILES = 'mkdir -p copy && tar -cC backup -T $BACKUP_NEW | tar -xC copy --skip-old-files'


class BackupPromises(unittest.TestCase):
    ctl = Ctl(CTL)

    def setUp(self):
        self.cluster = self.enterContext(Cluster(CTL, SERVER, 1)).start()
        self.root, self.node = self.cluster.dir, self.cluster.nodes[0]
        self.dir, self.copy, self.log = (self.root / name for name in ('backup', 'copy', 'output'))
        self.node.call('SET', 'first', 1)

    def follow(self, *words, **how):
        with open(self.log, 'w') as log:
            self.tool = self.cluster.ctl.start('backup backup --follow --every 50ms', *words,
                                               cwd=self.root, stdin=subprocess.DEVNULL,
                                               stdout=log, stderr=log, **how)
        self.addCleanup(self.tool.wait)
        self.addCleanup(self.tool.kill)
        until(lambda: 'following' in self.log.read_text(), 'the backup runs')

    def stop(self):
        self.tool.terminate()
        self.assertEqual(self.tool.wait(WAIT_S), 130, self.log.read_text())

    def until_reported(self):
        until(lambda: self.node.info()['last_backup_time'] != '0', 'the first state is reported')

    def skipping_clock(self):
        """Return the variables for a program whose clock `skip` advances."""
        library = self.root / 'clock.so'
        subprocess.run(['cc', '-shared', '-fPIC', '-o', library,
                        Path(__file__).parents[1] / 'lib/skipping_clock.c'], check=True)
        return {'LD_PRELOAD': str(library), 'SKIPPED_SECONDS': str(self.root / 'skipped'),
                'ASAN_OPTIONS': os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'}

    def skip(self, seconds):
        with open(self.root / 'skipped', 'ab') as file:
            file.write(bytes(seconds))

    def restore(self, source, *words, code=0):
        return self.ctl.run('restore -o json --cluster-name new --initial-cluster 1=127.0.0.1:1',
                            source, '--data-dir', tempfile.mkdtemp(dir=self.root), *words,
                            code=code)

    def restored_keys(self, source, *words):
        return json.loads(self.restore(source, *words).stdout)['keys']

    def add_links(self):
        """Give the directory the links that stored backups have."""
        history, = self.dir.glob('history-*')
        (history / 'log/LINKED').touch()
        for name in 'log', 'chain-0001':
            (self.dir / name).symlink_to(f'{history.name}/{name}')

    def test_paths_without_a_history_lead_to_the_newest(self):
        self.follow()
        self.stop()
        for has_links in False, True:
            if has_links:
                self.add_links()
            self.assertEqual(self.restored_keys(self.dir / 'chain-0001'), 1)
            self.ctl('inspect log', self.dir / 'log')
            self.assertEqual(self.restore(self.dir).stderr, '')  # no second history

    def test_backup_with_links_is_continued_without_them(self):
        self.follow()
        self.stop()
        names = sorted(os.listdir(self.dir))
        for n_keys, back_up in enumerate((lambda: self.cluster.ctl('backup', self.dir),
                                          lambda: (self.follow(), self.stop())), 2):
            self.add_links()
            self.node.call('SET', n_keys, 1)
            back_up()
            self.assertEqual(sorted(os.listdir(self.dir)), names)
            self.assertEqual(self.restored_keys(self.dir), n_keys)

    def test_copy_through_the_links_is_no_later_history(self):
        self.follow()
        self.stop()
        self.add_links()
        shutil.copytree(self.dir, self.copy)
        self.node.call('SET', 'second', 1)
        self.follow()
        self.stop()
        self.add_links()
        shutil.copytree(self.dir / 'log', self.copy / 'log', dirs_exist_ok=True)
        self.assertEqual(self.restored_keys(self.copy), 1)

    def test_link_of_the_user_is_part_of_the_backup(self):
        self.copy.mkdir()
        self.dir.mkdir()
        (self.dir / 'log').symlink_to(self.copy)
        self.follow()
        self.stop()
        self.assertTrue((self.copy / 'END').exists())
        self.assertEqual(self.restored_keys(self.dir), 1)

    def test_exec_without_writes_copies_later_moments(self):
        self.follow('--exec', f'{ADD_FILES} && cd copy && xargs -r rm <$BACKUP_PACKED',
                    env=self.skipping_clock())
        self.until_reported()
        n_files = len(list(self.dir.glob('history-*/log/END-*')))
        for _ in range(4):
            at = f'@{time.time():.3f}'
            until(lambda at=at: self.skip(10) or
                  self.restore(self.copy, '--at', at, code=None).returncode == 0,
                  'the copy has an idle moment')
        self.stop()
        for source in self.dir, self.copy:  # one file for all idle runs, and one for the stop
            self.assertLessEqual(len(list(source.glob('history-*/log/END-*'))), n_files + 2)

    def start_upload_twice(self, *words):
        """Let two runs of --exec take 16 minutes each. A run ends once the file `done` exists."""
        self.cluster.ctl('backup', self.dir)
        self.follow('--exec', 'echo >>runs; until [ -e done ]; do sleep 0.05; done', *words,
                    env=self.skipping_clock())
        for n in 1, 2:
            until(lambda n=n: (self.root / 'runs').stat().st_size == n, f'run {n} begins')
            self.until_next_round()  # the start of the run is recorded
            self.skip(16 * 60)

    def until_next_round(self):
        end, = self.dir.glob('history-*/log/END')
        before = end.read_bytes()
        until(lambda: end.read_bytes() != before, 'a round ends')

    def test_long_upload_succeeds(self):
        self.start_upload_twice()
        (self.root / 'done').touch()
        until(lambda: self.node.info()['last_log_backup_time'] != '0')
        self.assertEqual(self.log.read_text().count('time limit'), 1)

    def test_given_exec_timeout_does_not_grow(self):
        self.start_upload_twice('--exec-timeout', '15m')
        until(lambda: self.log.read_text().count('time limit of 900 s') == 2)

    def test_future_time_without_a_log_gives_the_last_state(self):
        self.cluster.ctl('backup', self.dir)
        self.node.stop()
        for source in self.dir, self.dir / 'chain-0001', self.node.dir:
            self.assertEqual(self.restored_keys(source, '--at', '2099-01-01 23:59'), 1)

    def test_index_before_a_pipeline_is_reported(self):
        until(lambda: int(self.node.info()['feature_level']) >= 5)
        client = self.enterContext(Connection(Gateway(self.cluster).port))
        self.follow()
        self.until_reported()
        until(lambda: client.call('INCR', 'first'))
        client.send(['SET', 'a', 1], ['SET', 'b', 1], ['GET', 'a'], ['DEL', 'first'])
        self.assertEqual([client.receive() for _ in range(4)], ['OK', 'OK', '1', 1])
        self.stop()
        self.node.kill()
        for source in self.dir, self.node.dir:
            listing = self.ctl('inspect log -o json --command incr,del', source)
            single, mistake = json.loads(listing)['entries']
            index, request = map(int, mistake['position'].split('/'))
            self.assertRegex(self.restore(source, '--at', index - 1).stderr,
                             f'warning: .* pipeline.*--at {index}/N')
            self.assertEqual(self.restored_keys(source, '--at', f'{index}/{request - 1}'), 3)
            for at in single['index'] - 1, f'{index}/0', f'{index}/1', index:
                self.assertEqual(self.restore(source, '--at', at).stderr, '')

    def test_format_reaches_the_copy_of_an_old_directory(self):
        (self.dir / 'log').mkdir(parents=True)
        self.follow('--exec', ADD_FILES)
        self.stop()
        self.assertEqual(os.listdir(self.copy / 'MANIFEST'), ['format-3'])
        self.assertEqual(self.restored_keys(self.copy), 1)

    def test_later_format_is_rejected(self):
        self.cluster.ctl('backup', self.dir)
        (self.dir / 'MANIFEST/format-10').touch()
        self.node.call('SET', 'second', 1)
        files = sorted(self.dir.rglob('*'))
        history, = self.dir.glob('history-*')
        for source in self.dir, self.dir / 'chain-0001', history:
            self.assertIn('format 10', self.restore(source, code=3).stderr)
        for verb in 'verify', 'inspect log':
            self.assertIn('format 10', self.ctl(verb, self.dir, code=3))
        for verb in 'backup', 'backup --follow':
            self.assertIn('format 10', self.cluster.ctl(verb, self.dir, code=3))
        self.assertEqual(sorted(self.dir.rglob('*')), files)


if __name__ == '__main__':
    unittest.main()
