#!/usr/bin/python3
"""A node on a full btrfs, which by default needs free space to overwrite a file.
Needs root and a loop device. Arguments: concordctl concordkv."""
import contextlib
import errno
import os
import subprocess
import sys
import tempfile
import unittest

from testbed import WAIT_S, Connection, Ctl, Node, Refusal, free_port, take_programs, until

CTL, PROGRAM = take_programs()
WARNING = 'file_system_unsuitable type=btrfs'
ADDRESS, PEER = (f'127.0.0.1:{free_port()}' for _ in range(2))
ctl = Ctl(CTL, '--timeout', WAIT_S, at=[ADDRESS])


def shell(line):
    subprocess.run(line, shell=True, check=True, capture_output=True)


def fill():
    """Each sync can free reserved space, so repeat until nothing fits."""
    with open('disk/filler', 'ab', buffering=0) as filler:
        for size in (1 << 20, 1 << 16, 4096, 4096):
            try:
                while True:
                    filler.write(bytes(size))
            except OSError as e:
                assert e.errno == errno.ENOSPC, e
            shell('sync -f disk')


class Btrfs(unittest.TestCase):
    @contextlib.contextmanager
    def node(self, folder):
        with Node(PROGRAM, '.') as node:
            self.log = node.log
            self.log.unlink(missing_ok=True)
            node.start('--data-dir', f'disk/{folder}', '--listen-client', ADDRESS,
                       '--listen-peer', PEER)
            self.assertIn('healthy', ctl('wait-healthy', code=None), node.logged())
            yield
            node.stop()

    def test_full_disk_rejects_writes_and_survives_restart(self):
        with self.node('full'):
            self.assertEqual(ctl('put', 'k', 'v'), 'OK\n')
            self.assertEqual(ctl('put', 'k', 'w'), 'OK\n')
            self.assertEqual(ctl('put', 'old', 'v'), 'OK\n')
            fill()
            self.assertEqual(ctl('del', 'old'), '1\n')
            self.assertTrue(any('NOSPACE' in ctl('put', f'k{i}', os.urandom(60000).hex(), code=None)
                                for i in range(200)))
            self.assertEqual(ctl('get', 'k'), 'w\n')
        with self.node('full'):
            self.assertEqual(ctl('get', 'k'), 'w\n')
        self.assertNotIn(WARNING, self.log.read_text())
        shell('rm disk/filler && sync -f disk')

    def test_quota_rejects_writes_until_the_data_are_deleted(self):
        shell('mkdir large && truncate -s 1G sparse && mkfs.btrfs -q sparse && '
              'mount -o loop sparse large')
        self.addCleanup(shell, 'umount large')
        shell('btrfs subvolume create large/v && btrfs quota enable large && '
              'btrfs quota rescan -w large && btrfs qgroup limit 30M large/v')
        with self.node('../large/v/data'), Connection(int(ADDRESS.split(':')[1])) as client:
            with self.assertRaisesRegex(Refusal, 'NOSPACE'):
                for i in range(300):
                    client.call('SET', i, os.urandom(100000))
            self.assertGreater(client.call('DBSIZE'), 75)  # a quarter of the quota
            client.call('FLUSHALL')
            until(lambda: client.call('SET', 'k', 'v'), 'writes resume')

    def test_copied_files_are_reported(self):
        with self.node('first'):
            ctl('put', 'k', 'v')
        shell('cd disk && mkdir cow in-place && chattr +C in-place')
        for old, new in ('first', 'cow'), ('cow', 'in-place'):
            shell(f'cp -r --preserve=mode,ownership --reflink=never disk/{old}/. disk/{new}')
            with self.node(new):
                self.assertEqual(ctl('get', 'k'), 'v\n')
            self.assertEqual(WARNING in self.log.read_text(), new == 'cow')


def main():
    os.environ['PATH'] += ':/usr/sbin'
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        try:
            shell('mkdir disk && truncate -s 128M image && mkfs.btrfs -q image && '
                  'mount -o loop image disk')
        except subprocess.CalledProcessError as e:
            print('skipped: cannot mount btrfs:', e.stderr.decode())
            return 77
        try:
            return 0 if unittest.main(exit=False).result.wasSuccessful() else 1
        finally:
            shell('umount disk')


sys.exit(main())
