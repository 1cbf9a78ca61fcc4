#!/usr/bin/python3
"""A backup is where its user looks for it. Arguments: concordctl, concordkv, names of tests.
Needs rclone."""
import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import Cluster, Ctl, take_programs

CTL, SERVER = take_programs()
ROOT = Path(__file__).parents[2]


class Places(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(CTL, SERVER, 1)).start()
        self.c.nodes[0].call('SET', 'order', 'paid')
        self.home, self.bucket = self.c.dir / 'home', self.c.dir / 'bucket'
        self.home.mkdir()
        os.environ.update(RCLONE_CONFIG=os.devnull, RCLONE_CONFIG_FAR_TYPE='alias',
                          RCLONE_CONFIG_FAR_REMOTE=str(self.bucket), TMPDIR=str(self.c.dir))

    def ctl(self, *words, **how):
        return self.c.ctl(*words, cwd=self.home, **how)

    def test_remote_never_becomes_a_local_path(self):
        for line in ('backup far:kv', 'backup s3://bucket/kv', 'backup far:kv --copy-to far:copy',
                     'export far:keys.jsonl', 'export far:keys.rdb', 'backup dir --copy-to far',
                     'backup dir --copy-to ./far:kv'):
            self.assertIn('remote', self.ctl(line, code=2))
        self.assertIn('no subcommands', self.ctl('backup verify', code=2))
        self.assertEqual(list(self.home.iterdir()), [])

    def test_folder_with_the_name_of_a_remote_is_copied_there(self):
        self.ctl('backup ./far:kv')
        self.ctl('verify ./far:kv')
        self.assertIn('write ./far:kv', self.ctl('verify far:kv', code=3))
        self.ctl('backup ./far:kv --copy-to far:kv')
        self.assertTrue(any(self.bucket.glob('kv/history-*/chain-0001/base-*')))
        self.ctl('verify far:kv --max-age 10m')

    def test_backup_and_copy_are_private(self):
        self.ctl('backup dir --copy-to', self.bucket, umask=0o022)
        for top in self.home / 'dir', self.bucket:
            self.assertEqual([p for p in (top, *top.rglob('*')) if p.stat().st_mode & 0o007], [])

    def test_image_refuses_a_place_that_ends_with_the_container(self):
        if not re.search(r' / /dev/shm .* - tmpfs ', Path('/proc/self/mountinfo').read_text()):
            self.skipTest('/dev/shm is no tmpfs')
        lost = Path(self.enterContext(tempfile.TemporaryDirectory(dir='/dev/shm')))
        env = {'CONCORDCTL_VOLUME': str(self.home)}
        for verb in 'backup', 'export':
            self.assertIn('would be deleted', self.ctl(verb, lost / verb, env=env, code=2))
        self.assertEqual(list(lost.iterdir()), [])
        self.assertIn('paid', self.ctl('export', env=env))
        self.ctl('backup', lost, '--copy-to', 'far:kv', env=env)
        self.ctl('export', lost / 'keys.rdb', env=env | {'CONCORDCTL_EPHEMERAL': ''})

    def test_node_under_repair_is_a_source_only_with_partial(self):
        node, = self.c.nodes
        node.stop()
        (node.dir / 'damaged/log').mkdir(parents=True)
        restore = 'restore --cluster-name new --initial-cluster 1=a:1 --data-dir new'
        offline = Ctl(CTL, cwd=self.home)
        for line in restore, 'export keys.rdb --from-backup':
            self.assertIn('under repair', offline(line, node.dir, code=3))
            offline(line, node.dir, '--partial')
        offline('verify', node.dir, code=3)

    def test_recipe_of_the_chart_does_not_guess_among_backups(self):
        recipe = re.search(r"from=\$\(kubectl exec \S+ -- sh -c '(.*)'\)",
                           (ROOT / 'docs/KUBERNETES.md').read_text())[1]
        for name, result in ('concordkv', (0, f'{self.home}/concordkv\n')), ('0abc', (1, '')):
            self.ctl('backup --any-cluster', name)
            done = subprocess.run(['sh', '-c', recipe.replace('/backups', str(self.home))],
                                  capture_output=True, text=True, check=False)
            self.assertEqual((done.returncode, done.stdout), result)


unittest.main()
