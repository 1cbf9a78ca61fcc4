#!/usr/bin/python3
"""The S3 example of docs/BACKUP.md, with its rights and its rclone.conf, against main.go.
Arguments: concordctl, concordkv, s3_server, names of tests. Needs rclone."""
import os
import re
import socket
import subprocess
import unittest
from pathlib import Path

from testbed import Cluster, free_port, take_programs, until

CTL, SERVER, S3 = take_programs(3)
MANUAL = (Path(__file__).parents[2] / 'docs/BACKUP.md').read_text()
REMOTE = 'offsite:concordkv'


def example(language):
    block, = re.findall(f'^```{language}\n(.*?)^```', MANUAL, re.M | re.S)
    return block


def rclone(*words, data=None, **variables):
    return subprocess.run(['rclone', *words], input=data, check=True, stdout=subprocess.PIPE,
                          env=os.environ | variables).stdout


class Bucket(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(CTL, SERVER, 1)).start()
        self.node, self.dir = self.c.nodes[0], self.c.dir / 'backup'
        policy, config, self.refused = (self.c.dir / name for name in ('policy', 'conf', 'refused'))
        port = free_port()
        policy.write_text(example('json'))
        config.write_text(example('ini').replace(
            'provider = AWS', f'provider = Other\nendpoint = http://127.0.0.1:{port}').replace(
            'OBSCURED_PASSWORD', rclone('obscure', '-', data=b'secret').decode()))
        for name in [n for n in os.environ if n.startswith(('AWS_', 'RCLONE_'))]:
            del os.environ[name]
        os.environ.update(RCLONE_CONFIG=str(config), AWS_EC2_METADATA_DISABLED='true')
        with open(self.refused, 'w') as out:
            server = self.enterContext(
                subprocess.Popen([S3, f'127.0.0.1:{port}', policy], stdout=out))
        self.addCleanup(server.kill)

        def listens():
            with socket.socket() as s:
                return s.connect_ex(('127.0.0.1', port)) == 0
        until(listens, 'the server listens')
        self.secret = os.urandom(20000)
        self.node.call('SET', 'k', self.secret)

    def back_up(self, *words, **how):
        return self.c.ctl.run('backup', self.dir, '--copy-to', REMOTE, *words, **how).stderr

    def test_bucket_is_created_only_by_a_key_that_may(self):
        self.assertIn('AccessDenied', self.back_up(code=3))
        self.assertEqual(set(self.refused.read_text().split()), {'s3:CreateBucket'})
        self.assertEqual(self.back_up(env={'RCLONE_S3_ACCESS_KEY_ID': 'admin'}), '')

    def test_rights_of_the_manual_suffice_and_the_copy_is_encrypted(self):
        rclone('mkdir', 's3:my-backups', RCLONE_S3_ACCESS_KEY_ID='admin')
        self.back_up('--quiet', env={'RCLONE_S3_UPLOAD_CUTOFF': '10k'})  # a base in parts
        stored = rclone('cat', 's3:my-backups')
        base, = self.dir.glob('history-*/chain-*/base-*')
        self.assertTrue(self.secret[999:1099] in base.read_bytes())
        self.assertGreater(len(stored), len(self.secret))
        self.assertFalse(self.secret[999:1099] in stored)

        # Damage the encrypted object, and keep its size.
        name = rclone('lsf', '-R', '--files-only', '--min-size=10k', 's3:my-backups').decode()
        name = f's3:my-backups/{name.strip()}'
        damaged = rclone('cat', name)[:-9] + bytes(9)
        rclone('deletefile', name)  # else gofakes3 keeps the old checksum
        rclone('rcat', '--s3-no-check-bucket', name, data=damaged)
        self.c.ctl('verify', REMOTE, code=3)
        self.assertIn('replaced 1 file of', self.back_up('--repair'))

        # A damaged manifest begins a second chain, and the first expires.
        (base.parent / 'MANIFEST').write_text('damaged')
        self.back_up('--keep', 1, '--trim-copy')
        self.assertNotIn(b'chain-0001', rclone('lsf', '-R', REMOTE))
        self.node.call('FLUSHALL')
        self.c.ctl('restore --online', REMOTE)
        self.assertEqual(self.node.call('STRLEN', 'k'), len(self.secret))
        self.assertEqual(self.refused.read_text(), '')


unittest.main()
