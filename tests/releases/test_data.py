#!/usr/bin/python3
"""The files of every release open with their contents.

Arguments: the build directory, and the program of embedded.c."""
import json
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from nodes import PEER_PORT, RELEASES, Client, Cluster, Refused, run

BUILD, EMBEDDED = (Path(sys.argv.pop(1)).resolve() for _ in range(2))
PROGRAMS = BUILD / 'bin'
CTL = PROGRAMS / 'concordctl'
LOCAL_PORT = 16001


class Release:
    """Each test uses other files of the release."""
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.dir = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        shutil.unpack_archive(cls.release / 'data.tar.xz', cls.dir)
        cls.expected = json.loads((cls.dir / 'expected.json').read_text())

    def assert_holds(self, cluster, n, expected):
        cluster.wait_healthy()
        with cluster.client(n) as client:
            self.assertEqual(client.contents(), expected)

    def assert_restores(self, source, expected):
        directory = Path(tempfile.mkdtemp(dir=self.dir))
        with Cluster(PROGRAMS, directory, 4, n_nodes=1) as cluster:
            run(CTL, 'restore', source, '--data-dir', directory / '1', '--cluster-name', 'new',
                '--initial-cluster', f'1={cluster.host(1)}:{PEER_PORT}')
            cluster.start(1, '--cluster-name=new', '--bootstrap-wait-ms=0')
            self.assert_holds(cluster, 1, expected)

    def test_three_nodes_send_snapshot_and_log_and_are_backed_up(self):
        with Cluster(PROGRAMS, self.dir / 'three', 1) as cluster:
            for n in cluster.numbers:
                cluster.start(n, '--election-timeout-ms=1000')
            self.assert_holds(cluster, 3, self.expected['three'])
            self.assertIn('snapshot_installed', cluster.log(3))
            cluster.ctl('backup', self.dir / 'new-backup')
        self.assert_restores(self.dir / 'new-backup', self.expected['three'])

    def test_local_cluster_is_restored_and_started(self):
        self.assert_restores(self.dir / 'local/node-1/data', self.expected['local'])

        def local(*words):
            return run(CTL, 'local', *words, '--dir', self.dir / 'local').stdout
        with Cluster(PROGRAMS, self.dir / 'unused', 0):  # as a lock of its ports
            try:
                conf = self.dir / 'local/cluster.conf'
                conf.write_text(conf.read_text().replace('/usr/bin/', '/moved/'))
                moved = subprocess.run([CTL, 'local', 'up', '--dir', conf.parent],
                                       capture_output=True, text=True)
                self.assertRegex(moved.stderr, '/moved/.*--binary')
                local('up', '--server', PROGRAMS / 'concordkv')
                with Client('127.0.0.1', LOCAL_PORT) as client:
                    self.assertEqual(client.contents(), self.expected['local'])
                    with self.assertRaisesRegex(Refused, 'exceeds'):
                        client('SETRANGE', 'new', 8 * 1024 * 1024, 'x')
                    client('CONCORDKV', 'COMPACT')
                local('restart', '--node', 1)
                with Client('127.0.0.1', LOCAL_PORT) as client:
                    self.assertEqual(client.contents(), self.expected['local'])
                self.assertEqual(local('logs', 1, '--lines', 3).count('\n'), 3)
                log = local('logs', '--lines', 1000)
                self.assertEqual(log.count('node_started'), 2)
                # The last APPEND to the largest value of 0.2 and later was refused.
                self.assertEqual('stored_write_refused' in log, self.release.name != '0.1')
            finally:
                local('down')

    def test_export_is_imported(self):
        with Cluster(PROGRAMS, self.dir / 'imported', 4, n_nodes=1) as cluster:
            cluster.start(1, '--bootstrap-wait-ms=0')
            cluster.wait_healthy()
            cluster.ctl('import', self.dir / 'export.jsonl')
            self.assert_holds(cluster, 1, {k: v for k, v in self.expected['local'].items()
                                           if re.fullmatch("0 b'log:.'", k)})
            self.assertEqual(cluster.ctl('mget', 'log:a', 'log:c').stdout, 'log:a\t4\nlog:c\t40\n')

    def test_embedded_log_and_snapshots_are_read(self):
        done = run(EMBEDDED, 'read', self.dir / 'embedded')
        self.assertEqual(done.stdout.splitlines(), self.expected['embedded'])


class ReleaseWithRecovery(Release):
    def test_backup_is_restored(self):
        run(CTL, 'verify', self.dir / 'backup')
        self.assert_restores(self.dir / 'backup', self.expected['three'])

    def test_replaced_node_keeps_its_id(self):
        with Cluster(PROGRAMS, self.dir / 'replaced', 2) as cluster:
            for n in cluster.numbers:
                cluster.start(n)
            self.assert_holds(cluster, 2, self.expected['replaced']['contents'])
            with cluster.client(2) as client:
                self.assertEqual(client.info()['node_id'], self.expected['replaced']['id'])
            cluster.stop(1)
            cluster.ctl('put', 'needs', 'the vote of node 2', '--timeout', 60)


def load_tests(loader, *_):
    assert RELEASES
    return unittest.TestSuite(loader.loadTestsFromTestCase(type(
        f'Release {release.name}',
        (Release if release.name == '0.1' else ReleaseWithRecovery, unittest.TestCase),
        {'release': release})) for release in RELEASES)


unittest.main()
