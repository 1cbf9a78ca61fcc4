#!/usr/bin/env python3
"""A node on a full btrfs, which by default needs free space to overwrite a file.
Needs root and a loop device. Arguments: concordctl concordkv."""
import contextlib
import errno
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from ports import free_port

CTL, PROGRAM = (os.path.abspath(sys.argv.pop(1)) for _ in range(2))
WAIT_S = 60
WARNING = 'file_system_unsuitable type=btrfs'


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
    ports = free_port(), free_port()

    def ctl(self, *words):
        done = subprocess.run([CTL, '-e', f'127.0.0.1:{self.ports[0]}', '--timeout',
                               str(WAIT_S), *words], capture_output=True, text=True)
        return done.stdout + done.stderr

    @contextlib.contextmanager
    def node(self, folder):
        with open('log', 'w') as log, subprocess.Popen([PROGRAM, *(
                f'--data-dir disk/{folder} --id 1 --segment-bytes 1m '
                f'--listen-client 127.0.0.1:{self.ports[0]} '
                f'--listen-peer 127.0.0.1:{self.ports[1]}').split()], stderr=log) as node:
            try:
                self.assertIn('healthy', self.ctl('wait-healthy'), Path('log').read_text())
                yield
            finally:
                node.terminate()
        self.assertEqual(node.returncode, 0, Path('log').read_text())

    def test_full_disk_rejects_writes_and_survives_restart(self):
        with self.node('full'):
            self.assertEqual(self.ctl('put', 'k', 'v'), 'OK\n')
            fill()
            self.assertEqual(self.ctl('put', 'k', 'w'), 'OK\n')
            self.assertTrue(any('NOSPACE' in self.ctl('put', f'k{i}', os.urandom(60000).hex())
                                for i in range(200)))
            self.assertEqual(self.ctl('get', 'k'), 'w\n')
        with self.node('full'):
            self.assertEqual(self.ctl('get', 'k'), 'w\n')
        self.assertNotIn(WARNING, Path('log').read_text())
        shell('rm disk/filler && sync -f disk')

    def test_copied_files_are_reported(self):
        with self.node('first'):
            self.ctl('put', 'k', 'v')
        shell('cd disk && mkdir cow in-place && chattr +C in-place')
        for old, new in ('first', 'cow'), ('cow', 'in-place'):
            shell(f'cp -r --preserve=mode,ownership --reflink=never disk/{old}/. disk/{new}')
            with self.node(new):
                self.assertEqual(self.ctl('get', 'k'), 'v\n')
            self.assertEqual(WARNING in Path('log').read_text(), new == 'cow')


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
