#!/usr/bin/python3
"""A node without other voters: odd volumes, a sleeping disk, damage, and copies of its directory.
Arguments: concordctl concordkv."""
import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from testbed import WAIT_S, Cluster, Connection, Ctl, Node, take_programs, until

CTL, PROGRAM = take_programs()
BLOCK = 4096
INTERRUPTED = 99  # of odd_disk.c
LIBRARY = Path(tempfile.mkdtemp(), 'odd_disk.so')


def setUpModule():
    unittest.addModuleCleanup(shutil.rmtree, LIBRARY.parent)
    subprocess.run(['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', LIBRARY,
                    Path(__file__).parents[1] / 'lib/odd_disk.c'], check=True)


def contents(folder):
    return {str(path.relative_to(folder)): path.read_bytes()
            for path in folder.rglob('*') if path.is_file()}


def zero(path, offset):
    with open(path, 'r+b') as file:
        file.seek(offset)
        file.write(bytes(min(BLOCK, path.stat().st_size - offset)))


class Lone(unittest.TestCase):
    """The node has a list of the numbers from 1, so its length tells which state it has."""

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.node = self.enterContext(Node(
            PROGRAM, self.root, 1, '--bootstrap-wait-ms', 0, '--trailing-entries', 1,
            label="it's data"))
        self.dir = self.node.dir
        self.env = {
            **os.environ, 'LD_PRELOAD': str(LIBRARY), 'ODD_DISK': str(self.root),
            'PATH': f'{os.path.dirname(CTL)}:{os.environ["PATH"]}',
            'ASAN_OPTIONS': os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'}
        self.ctl = Ctl(CTL, env=self.env)

    def start(self, *options):
        """Start the node, and return the number of its writes."""
        self.node.start(*options, env=self.env)
        until(lambda: not self.node.is_running() or self.node.call('SET', 'up', 1))
        self.assertTrue(self.node.is_running(), self.node.last_line())
        numbers = [int(text.split('-')[1]) for text in self.node.call('LRANGE', 'l', 0, -1)]
        self.assertEqual(numbers, [*range(1, len(numbers) + 1)])
        return len(numbers)

    def write(self, last, padding=0):
        with Connection(self.node.port) as c:
            for i in range(c.call('LLEN', 'l') + 1, last + 1):
                c.call('RPUSH', 'l', f'mark-{i}-{os.urandom(padding // 2).hex()}')

    def refusal(self, *options):
        """Return the message of a start that fails, and changes nothing."""
        before = contents(self.dir)
        self.assertEqual(self.node.start(*options, env=self.env).process.wait(WAIT_S), 1)
        self.assertTrue(contents(self.dir) == before, self.node.last_line())
        return self.node.last_line()

    def follow(self, message, code=0, **variables):
        """Run the command at the end of a message, as it is printed."""
        done = subprocess.run(message.split(' run: ')[1], shell=True, capture_output=True,
                              text=True, timeout=WAIT_S, env={**self.env, **variables})
        if code is not None:
            self.assertEqual(done.returncode, code, done.stderr)
        return done

    def segments(self):
        return sorted(self.dir.glob('log/*.seg'))

    def block_of(self, number):
        text = b'mark-%d-' % number
        path = next(p for p in self.segments() if text in p.read_bytes())
        return path, path.read_bytes().index(text) // BLOCK * BLOCK

    def copy(self, name):
        self.node.freeze()
        shutil.copytree(self.dir, self.root / name)
        self.node.resume()
        return self.root / name

    def replace(self, source):
        shutil.rmtree(self.dir)
        shutil.copytree(source, self.dir)


class Volumes(Lone):
    def expect_weakness(self, reason):
        self.start()
        self.write(20)
        self.node.call('SAVE')
        self.write(30)
        self.assertIn(f'file_system_weak reason={reason} ', self.node.logged())
        findings = json.loads(self.ctl.run('doctor -o json', code=3, at=[self.node]).stdout)
        self.assertIn(reason, next(f['problem'] for f in findings['findings']
                                   if f['check'] == 'volume'))
        self.node.kill()
        self.assertEqual(self.start(), 30)

    def mount(self, *command):
        self.dir.mkdir()
        done = subprocess.run([*command, self.dir], capture_output=True, text=True)
        if done.returncode != 0:
            self.skipTest(f'no right to mount: {done.stderr}')
        self.addCleanup(subprocess.run, ['umount', self.dir], check=True)
        self.addCleanup(self.node.kill)

    def test_share_without_directory_sync_works_and_is_reported(self):
        (self.root / 'no-dir-sync').touch()
        self.expect_weakness('no_directory_sync')

    def test_mergerfs_works_and_is_reported(self):
        (self.root / 'branch').mkdir()
        self.mount('mergerfs', '-o', 'cache.files=off,minfreespace=1M', self.root / 'branch')
        self.expect_weakness('fuse')

    def test_read_only_volume_is_refused_with_the_remedy(self):
        self.mount('mount', '-t', 'tmpfs', '-o', 'ro', 'none')
        self.assertIn('give it a writable volume', self.refusal())
        self.assertIn('give it a writable volume', self.refusal('--data-dir', self.dir / 'new'))


class SleepingDisk(Lone):
    @contextlib.contextmanager
    def asleep(self):
        (self.root / 'asleep').touch()
        yield
        (self.root / 'asleep').unlink()

    def test_requests_wait_beyond_the_default_timeout(self):
        self.start()
        with Connection(self.node.port) as writer, Connection(self.node.port) as worker:
            worker.send(['BLPOP', 'jobs', 0])
            until(lambda: self.node.info()['blocked_clients'] == '1')
            with self.asleep():
                writer.send(['RPUSH', 'jobs', 'a'], ['INCR', 'n'], ['GET', 'n'])
                time.sleep(6.5)
                self.assertIsNone(self.node.call('GET', 'n'))
            self.assertEqual([writer.receive() for _ in range(3)], [1, 1, '1'])
            self.assertEqual(worker.receive(), ['jobs', 'a'])

    def test_given_timeout_stays_the_limit(self):
        for options in ('--request-timeout-ms', 200), ():
            self.start(*options)
            if not options:
                self.node.call('CONFIG', 'SET', 'request-timeout-ms', 200)
            with Connection(self.node.port, limit_s=30) as writer, self.asleep():
                writer.send(['INCR', 'n'])
                self.assertIn('UNKNOWN', str(writer.receive()))
            self.node.kill()


class Damage(Lone):
    def build(self, *options):
        """Write 60 numbers: a base has 20 of them, a delta 20 more, and the log has all."""
        self.start('--trailing-entries', 1000, '--log-retention-s', 1000, *options)
        self.write(20, padding=1000)
        self.node.call('SAVE')
        self.write(40)
        self.node.call('SAVE')
        self.write(60)
        self.node.kill()

    def salvage(self, n_kept, report, *options):
        old = contents(self.dir)
        message = self.refusal(*options)
        self.assertIn(report, self.follow(message).stdout)
        kept = contents(self.dir / 'damaged-1')
        self.assertTrue(all(kept[name] == old[name] for name in old if '/' in name))
        self.assertIn('nothing was changed', self.follow(message).stdout)
        self.assertEqual(self.start(*options), n_kept)
        self.write(n_kept + 1)
        self.assertIn('stop its node first', self.follow(message, code=3).stderr)
        self.node.kill()
        self.assertEqual(self.start(*options), n_kept + 1)
        self.node.kill()

    def test_each_damaged_file_costs_only_the_writes_after_it(self):
        options = '--cluster-name', 'my shop', '--initial-cluster', f'1={self.node.peer}'
        self.build(*options)
        intact = shutil.copytree(self.dir, self.root / 'intact')
        for n_kept, report, places in (
                (49, 'lost: all later writes, at least the entries', lambda: [self.block_of(50)]),
                (60, 'lost: nothing', lambda: [self.block_of(30)]),
                (60, 'lost: nothing', lambda: [(self.block_of(50)[0], 0)]),
                *((60, 'lost: nothing', lambda name=name: [(p, 0) for p in self.dir.glob(name)])
                  for name in ('hardstate.?', 'identity', '*/MANIFEST', '*/base-*', '*/delta-*')),
                (29, 'lost: all', lambda: [self.block_of(30), (*self.dir.glob('*/delta-*'), 0)])):
            self.replace(intact)
            with self.subTest(places()):
                for place in places():
                    zero(*place)
                self.salvage(n_kept, report, *options)

    def test_unreadable_block_costs_only_the_writes_after_it(self):
        self.build()
        path, offset = self.block_of(50)
        (self.root / 'bad-block').symlink_to(f'{path.stat().st_ino} {offset}')
        self.salvage(49, 'lost: all')

    def test_interrupted_salvage_keeps_the_node_stopped_until_it_is_repeated(self):
        self.build()
        zero(*self.block_of(50))
        damaged, message = shutil.copytree(self.dir, self.root / 'damaged'), self.refusal()
        for n in range(1, 100):
            self.replace(damaged)
            if self.follow(message, None, ODD_DISK_EXIT_AT=str(n)).returncode != INTERRUPTED:
                break
            again = self.refusal()
            self.assertEqual('was interrupted' in again, n > 1, again)
            self.assertIn('lost: all', self.follow(again).stdout)
            self.assertTrue(contents(self.dir / 'damaged-1/log') == contents(damaged / 'log'))
            self.assertEqual(self.start(), 49)
            self.node.kill()
        self.assertIn(n, range(15, 99))

    def test_salvage_without_any_state_changes_nothing(self):
        self.build()
        zero(self.segments()[0], BLOCK)
        zero(*self.dir.glob('*/base-*'), 0)
        old = contents(self.dir)
        self.assertIn('restore a backup', self.follow(self.refusal(), code=3).stderr)
        self.assertTrue(contents(self.dir) == old)

    def test_one_of_two_voters_is_not_salvaged(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 2)).start()
        self.node, self.dir = cluster.nodes[0], cluster.nodes[0].dir
        self.write(5)
        self.node.stop()
        zero(*self.block_of(2))
        self.assertNotIn('salvage', self.refusal())
        self.assertIn('only voter', self.ctl('salvage', self.dir, code=3))


class Copies(Lone):
    def release(self, last):
        """Write more than a segment, and wait until the present ones are released."""
        old = self.segments()
        self.write(last)
        with Connection(self.node.port) as c:
            until(lambda: c.call('SET', 'filler', os.urandom(200000)) and
                  self.segments()[-1] not in old)
            until(lambda: c.call('SET', 'filler', '') and c.call('CONCORDKV', 'COMPACT') and
                  not any(path.exists() for path in old))

    def test_no_file_is_deleted_after_save_until_compact(self):
        self.start()
        self.write(10)
        self.node.call('SAVE')
        for _ in range(20):
            self.node.call('SET', 'filler', os.urandom(200000))
        self.node.call('SAVE')
        files = [*self.segments(), *self.dir.glob('*/*.lz4')]
        self.assertTrue(files[0].name.startswith(f'{1:020}-') and len(self.segments()) > 2, files)
        manifest = (self.dir / 'snapshots/MANIFEST').read_bytes()
        for _ in range(20):
            self.node.call('SET', 'filler', os.urandom(200000))
            time.sleep(0.02)
        self.assertEqual([path for path in files if not path.exists()], [])
        self.assertEqual((self.dir / 'snapshots/MANIFEST').read_bytes(), manifest)
        self.node.call('CONCORDKV', 'COMPACT')
        until(lambda: not files[0].exists(), 'the first segment is released')

    def test_retained_log_has_the_moments_before_and_between_snapshots(self):
        self.start('--log-retention-s', 3600)
        moments = {}
        for last in range(2, 26, 2):
            self.write(last - 1)
            moments[last - 1] = self.node.info()['raft_applied_index']
            self.write(last)
            self.node.call('CONCORDKV', 'COMPACT')
        until(lambda: 'snapshots_merged' in self.node.logged(), 'the node merges')
        self.node.stop()
        source = self.dir.rename(self.root / 'source')
        for last in 1, 3, 13:
            self.ctl('restore --cluster-name concordkv', source, '--at', moments[last],
                     '--data-dir', self.dir, '--initial-cluster', f'1={self.node.peer}')
            self.assertEqual(self.start(), last)
            self.node.kill()
            shutil.rmtree(self.dir)

    def test_copy_whose_snapshot_is_too_old_is_salvaged(self):
        self.start()
        self.release(10)
        early = self.copy('early')
        self.write(15)
        self.release(20)
        self.node.kill()
        shutil.rmtree(self.dir / 'snapshots')
        shutil.copytree(early / 'snapshots', self.dir / 'snapshots')
        self.node.start().process.wait(WAIT_S)
        self.assertIn('lost: all', self.follow(self.node.last_line()).stdout)
        self.assertEqual(self.start(), 10)

    def test_archive_over_newer_files_is_refused(self):
        self.start()
        self.write(5)
        archives = {5: self.copy('without snapshot')}
        self.node.call('SAVE')
        self.write(10)
        archives[10] = self.copy('with snapshot')
        self.write(15)
        self.node.call('SAVE')
        saved = self.copy('saved')
        self.release(20)
        self.release(25)
        self.node.stop()
        released = shutil.copytree(self.dir, self.root / 'released')
        for newer, n in (released, 5), (released, 10), (saved, 5):
            self.replace(newer)
            shutil.copytree(archives[n], self.dir, dirs_exist_ok=True)
            self.assertRegex(self.refusal(), r'\[MIXED\].* unpack it into an empty directory')
            self.replace(archives[n])
            self.assertEqual(self.start(), n)
            self.node.kill()

    def test_archive_over_another_node_is_refused(self):
        self.start()
        self.release(5)
        self.node.stop()
        archive = self.dir.rename(self.root / 'archive')
        self.start()
        self.node.stop()
        shutil.copytree(archive, self.dir, dirs_exist_ok=True)
        self.assertIn('unpack it into an empty directory', self.refusal())


if __name__ == '__main__':
    unittest.main()
