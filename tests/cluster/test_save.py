#!/usr/bin/python3
"""SAVE, BGSAVE and the save points of a node with --rdb-file. A real Redis loads the files.
Arguments: concordctl concordkv."""
import contextlib
import os
import signal
import subprocess
import unittest
from pathlib import Path

from redis_data import Redis, connect, contents, fill
from testbed import WAIT_S, Cluster, Connection, Gateway, Refusal, take_programs, until

CTL, PROGRAM = take_programs()


class Save(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, 1))
        self.node = self.cluster.nodes[0]
        self.redis = self.enterContext(Redis(self.cluster.dir, 'sanitize-dump-payload yes'))
        self.file = self.redis.dir / 'dump.rdb'
        self.part = self.redis.dir / 'dump.rdb.part'
        self.node.options += ['--rdb-file', self.file]
        self.cluster.start()

    def loaded(self):
        self.redis.kill()
        self.redis.start()
        return self.redis.call

    def field(self, name):
        return self.node.info('persistence')['rdb_' + name]

    def until_idle(self):
        until(lambda: self.field('bgsave_in_progress') == '0', 'the save ends')

    def hold_save(self):
        """Begin a BGSAVE that cannot end: it reads the old file, which is a pipe, just before
        its rename. Returns the pid of its process."""
        self.file.unlink(missing_ok=True)
        os.mkfifo(self.file)
        self.assertEqual(self.node.call('BGSAVE', 'SCHEDULE'), 'Background saving started')
        until(self.part.exists, 'the save begins')

        def find():
            for stat in Path('/proc').glob('[0-9]*/stat'):
                with contextlib.suppress(OSError):
                    pid, name, _, parent = stat.read_text().split()[:4]
                    if (name, parent) == ('(concordkv-save)', str(self.node.process.pid)):
                        return int(pid)
        return until(find)

    def release_save(self):
        os.close(os.open(self.file, os.O_WRONLY))

    def test_save_writes_all_types_and_is_reported(self):
        call = connect(self.node.port)
        fill(call)
        call('RPUSH', 'long', *range(20000))  # is written in pieces
        self.assertGreater(int(self.field('changes_since_last_save')), 0)
        self.assertEqual(self.node.call('SAVE'), 'OK')
        self.assertEqual(contents(self.loaded(), times=False), contents(call, times=False))
        self.assertEqual([self.field(name) for name in ('changes_since_last_save', 'saves')],
                         ['0', '1'])
        self.assertIn('snapshot_taken', self.node.logged())
        self.assertEqual(self.node.call('CONFIG', 'GET', 'dir', 'dbfilename'),
                         ['dir', str(self.redis.dir), 'dbfilename', 'dump.rdb'])

        self.node.kill()
        os.utime(self.file, (1000, 1000))
        self.cluster.start()
        self.assertEqual(self.field('changes_since_last_save'), '0')
        self.node.call('CONCORDKV', 'COMPACT')
        self.assertEqual(self.node.call('LASTSAVE'), 1000)
        self.node.call('BGSAVE')
        until(lambda: self.node.call('LASTSAVE') >= int(self.file.stat().st_mtime) > 1000)

    def test_file_has_one_moment_while_clients_write_and_save(self):
        self.node.call('SET', 'k', 'before')
        self.hold_save()
        self.node.call('SET', 'k', 'during')
        self.assertEqual(self.field('bgsave_in_progress'), '1')
        self.assertRaisesRegex(Refusal, 'already in progress', self.node.call, 'BGSAVE')
        self.release_save()
        self.until_idle()
        self.assertEqual(self.loaded()('GET', 'k'), b'before')
        self.assertEqual(self.field('changes_since_last_save'), '1')

        self.hold_save()
        with Connection(self.node.port) as one, Connection(self.node.port) as other:
            for client in one, other:
                client.send(['INCR', 'n'], ['SAVE'])
                client.receive()
            self.release_save()
            self.assertEqual([one.receive(), other.receive()], ['OK', 'OK'])
        self.assertEqual(self.loaded()('GET', 'n'), b'2')

    def test_killed_save_is_reported_and_leaves_nothing(self):
        before = self.node.call('LASTSAVE')
        os.kill(self.hold_save(), signal.SIGKILL)
        self.until_idle()
        self.assertEqual(self.field('last_bgsave_status'), 'err')
        self.assertEqual((self.node.call('LASTSAVE'), self.part.exists()), (before, False))

        stat = Path(f'/proc/{self.hold_save()}/stat')
        self.node.kill()

        def has_ended():
            with contextlib.suppress(OSError):
                return stat.read_text().split()[2] == 'Z'
            return True
        until(has_ended, 'the save ends with its node')
        self.file.unlink()
        self.cluster.start()
        self.assertFalse(self.part.exists())

    def test_failed_save_keeps_the_last_file(self):
        self.node.call('SAVE')
        saved = self.file.read_bytes()
        self.node.call('SET', 'k', 'v')
        self.part.mkdir()
        self.assertRaisesRegex(Refusal, 'cannot write .*dump.rdb', self.node.call, 'SAVE')
        self.assertEqual((self.file.read_bytes(), self.field('last_bgsave_status')), (saved, 'err'))
        self.part.rmdir()
        self.node.call('SAVE')
        self.assertEqual(self.field('last_bgsave_status'), 'ok')

    def test_save_leaves_the_node_space_on_a_small_disk(self):
        small = ['unshare', '--map-root-user', '--mount', 'sh', '-c',
                 'mount -t tmpfs -o size=4m small "$0" && exec "$@"', str(self.redis.dir)]
        if subprocess.run([*small, 'true'], capture_output=True).returncode != 0:
            self.skipTest('cannot mount a tmpfs')
        self.node.kill()
        self.node.enter = small
        self.cluster.start()
        disk = Path(f'/proc/{self.node.process.pid}/root{self.redis.dir}')
        self.node.call('SAVE')
        saved = (disk / 'dump.rdb').read_bytes()
        self.node.call('SET', 'k', bytes((4 << 20) - 100000))  # fits, but not with the reserve
        self.assertRaisesRegex(Refusal, 'NOSPACE .*enlarge the volume', self.node.call, 'SAVE')
        self.assertEqual({path.name: path.read_bytes() for path in disk.iterdir()},
                         {'dump.rdb': saved})

    def test_save_points_keep_only_a_file_of_the_node_current(self):
        def stop_after(value, *shutdown):
            self.cluster.start()
            self.node.call('SET', 'k', value)
            self.node.inline(' '.join(['SHUTDOWN', *shutdown]))
            self.assertEqual(self.node.process.wait(WAIT_S), 0)

        self.assertRaisesRegex(Refusal, 'pairs', self.node.call, 'CONFIG', 'SET', 'save', '60')
        self.node.call('CONFIG', 'SET', 'save', '3600 1')
        self.node.options += ['--rdb-save', '3600 1']
        stop_after('no file')
        self.assertFalse(self.file.exists())
        stop_after('asked', 'SAVE')
        old = self.file.read_bytes()
        stop_after('unwanted', 'NOSAVE')
        self.assertEqual(self.loaded()('GET', 'k'), b'asked')
        stop_after('at the stop')
        self.assertEqual(self.loaded()('GET', 'k'), b'at the stop')

        self.cluster.start()
        self.node.call('CONFIG', 'SET', 'save', '3600 1 0 1')
        self.node.call('SET', 'k', 'at a point')
        self.node.until_logged('rdb_saved', 3)
        self.assertEqual(self.loaded()('GET', 'k'), b'at a point')
        self.file.write_bytes(old)
        self.node.call('SET', 'k', 'later')
        self.node.until_logged('is not kept current')
        self.assertEqual(self.field('last_bgsave_status'), 'err')
        self.node.stop()
        self.assertEqual(self.file.read_bytes(), old)

    def test_commands_fail_where_no_file_is_written(self):
        gateway = Gateway(self.cluster, '--refuse-save', 'yes')
        for command in 'save', 'BGSAVE':
            self.assertRaisesRegex(Refusal, 'writes no RDB file', gateway.call, command)
        self.assertRaisesRegex(Refusal, 'syntax', self.node.call, 'BGSAVE', 'NOW')
        self.node.kill()
        self.node.options += ['--rdb-file', '']
        self.cluster.start()
        self.assertEqual(self.node.call('SAVE'), 'OK')
        self.assertRaisesRegex(Refusal, 'has no RDB file', self.node.call, 'BGSAVE')
        self.assertFalse(self.file.exists())
        self.expect_refusals(Gateway(self.cluster))

    def expect_refusals(self, gateway):
        for command in 'SAVE', 'BGSAVE', 'LASTSAVE':
            self.assertRaisesRegex(Refusal, 'writes no RDB file', gateway.call, command)

    def test_gateway_saves_only_if_one_node_can_be_meant(self):
        gateway = Gateway(self.cluster)
        gateway.call('SET', 'k', 'v')
        self.assertEqual(gateway.call('SAVE'), 'OK')
        self.assertEqual(self.loaded()('GET', 'k'), b'v')
        self.assertEqual(gateway.call('LASTSAVE'), self.node.call('LASTSAVE'))
        two = self.enterContext(Cluster(CTL, PROGRAM, 2))
        for node in two.nodes:
            node.options += ['--rdb-file', node.dir.with_suffix('.rdb')]
        self.expect_refusals(Gateway(two.start()))
        self.assertEqual(two.nodes[0].call('SAVE'), 'OK')


if __name__ == '__main__':
    unittest.main()
