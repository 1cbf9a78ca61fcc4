#!/usr/bin/python3
"""Backups, members and data directories when something goes wrong, and the memory
of a node that catches up. Arguments: concordctl, concordkv, names of tests."""
import contextlib
import json
import os
import pathlib
import random
import re
import resource
import shutil
import subprocess
import sys
import tempfile
import time
import unittest

import testbed
from testbed import WAIT_S, Cluster, Ctl, member_list, take_programs, until

CTL, SERVER = take_programs()
MIB = 1 << 20
os.environ['CONCORDKV_ELECTION_TIMEOUT_MS'] = '2000'  # a busy machine causes no election


def flip(path):
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


def fill(path):
    with contextlib.suppress(OSError), open(path, 'wb', buffering=0) as f:
        for _ in range(64):
            f.write(bytes(MIB))


class Node(testbed.Node):
    def add_data(self, n):
        """Keys of 32 KiB that do not compress well."""
        self.inline(*(f'SET data{i} {random.randbytes(16384).hex()}' for i in range(n)))

    def prevent_snapshots(self):
        shutil.rmtree(self.dir / 'snapshots/incoming')
        (self.dir / 'snapshots/incoming').touch()

    def change_memory(self, old, new):
        """As faulty memory would."""
        proc = pathlib.Path(f'/proc/{self.process.pid}')
        maps = re.findall(r'^(\w+)-(\w+) rw-p \S+ 00:00', (proc / 'maps').read_text(), re.M)
        with open(proc / 'mem', 'r+b', buffering=0) as memory:
            for start, end in ((int(a, 16), int(b, 16)) for a, b in maps):
                if end - start <= 128 * MIB:  # not the shadow memory of a sanitizer
                    for found in re.finditer(old, os.pread(memory.fileno(), end - start, start)):
                        os.pwrite(memory.fileno(), new, start + found.start())


class Recovery(unittest.TestCase):
    ctl = Ctl(CTL)

    def cluster(self, n, *options, n_initial=None):
        cluster = self.enterContext(Cluster(CTL, SERVER, n, '--trailing-entries', 1,
                                            '--request-timeout-ms', 60000, *options, kind=Node))
        self.root, self.nodes = cluster.dir, cluster.nodes
        self.backup = self.root / 'backup'
        (self.backup / 'log').mkdir(parents=True)  # makes it a history, with known paths
        initial = self.nodes[:n_initial]
        for node in self.nodes:
            node.options += ['--initial-cluster', member_list(initial)]
            node.start()
        self.agree(*initial)
        return self.nodes

    def agree(self, *nodes):
        self.ctl('wait-healthy', '--nodes', len(nodes), '--same-hash', '--timeout', WAIT_S,
                 at=nodes)

    def back_up(self, node, *words):
        """Returns the result, with the lines of stderr as 'notes'."""
        done = self.ctl.run('backup', self.backup, '--quiet', '-o', 'json', *words, at=[node])
        return {**json.loads(done.stdout), 'notes': done.stderr}

    def restore(self, *words, source='', code=0):
        shutil.rmtree(self.root / 'new', ignore_errors=True)
        return self.ctl.run('restore', self.backup / source, '--data-dir', self.root / 'new',
                            '-o', 'json', '--cluster-name', 'new', '--initial-cluster', '1=a:1',
                            *words, code=code)

    def restored(self, *words, source=''):
        return json.loads(self.restore(*words, source=source).stdout)

    def restored_keys(self):
        return self.restored()['keys']

    def states(self, code=0):
        output = self.ctl.run('verify', self.backup, '-o', 'json', code=code).stdout
        return json.loads(output)['states']

    def expect_backup_of(self, node):
        last = max(self.states(), key=lambda s: (s['source'], s['index']))
        self.assertEqual(last['state_hash'], node.info()['state_hash'])
        self.assertEqual(self.restored_keys(), int(node.info()['keys']))

    def small_disk(self, size):
        """A tmpfs in a namespace of its own, which ends with the test."""
        path = self.enterContext(tempfile.TemporaryDirectory())
        holder = self.enterContext(subprocess.Popen(
            ['unshare', '-rm', 'sh', '-c', f'mount -t tmpfs -o size={size} none {path} && '
             'echo mounted && exec cat'], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        if not holder.stdout.readline():
            self.skipTest('cannot mount a tmpfs')
        return pathlib.Path(f'/proc/{holder.pid}/root{path}')

    def interrupt_backup(self, node):
        """While it receives a base, which must have several MiB."""
        node.inline('CONFIG SET snapshot-rate-bytes 512k')
        with self.ctl.start('backup', self.backup, '--quiet', at=[node]) as first:
            try:
                until(lambda: any(p.stat().st_size for p in self.backup.glob('unf*/*/*.part')))
                node.inline('CONFIG SET snapshot-rate-bytes 64k')
                self.assertIn('another concordctl', self.ctl('backup', self.backup, at=[node],
                                                             code=3))
            finally:
                first.kill()
        node.inline('CONFIG SET snapshot-rate-bytes 1g')

    def test_backup_continued_from_another_node_has_its_deletions(self):
        for node in self.cluster(3):
            node.inline('SET k 1', 'CONCORDKV COMPACT')
        node.inline('SET lock 1')
        self.back_up(node)
        other, _, used = sorted(self.nodes, key=lambda n: int(n.info()['snapshot_index']))
        used.kill()
        other.inline('DEL lock')
        self.back_up(other)
        self.assertEqual(self.restored_keys(), 1)
        self.assertFalse((self.backup / 'chain-0002').exists())

    def test_backup_warns_when_the_history_has_gone_back(self):
        node, = self.cluster(1)
        node.add_data(4)
        self.back_up(node)
        node.kill()
        shutil.copytree(node.dir, self.root / 'copy')
        indexes = []
        for n_writes in (3, 3, 9, 1):  # then the same index, a higher and a lower one
            node.kill()
            shutil.rmtree(node.dir)
            shutil.copytree(self.root / 'copy', node.dir)
            node.start()
            self.agree(node)
            node.inline(*(f'SET try{len(indexes)}-{i} 1' for i in range(n_writes)))
            result = self.back_up(node, '--keep', 1)
            self.assertEqual(result['history_went_back'], indexes != [])
            self.assertEqual(result['deleted_chains'], 0)
            self.assertEqual('has gone back' in result['notes'], indexes != [])
            self.expect_backup_of(node)
            self.assertEqual(self.back_up(node)['notes'], '')
            indexes.append(result['index'])
        self.assertIn('more than one history', self.restore('--at', indexes[0]).stderr)
        for state in self.states():
            restored = self.restored('--at', state['index'], source=state['source'])
            self.assertEqual(restored['index'], state['index'])

    def test_restore_at_finds_each_valid_state_despite_damage(self):
        node, = self.cluster(1)
        node.add_data(4)
        for i in range(3):
            node.inline(f'SET k{i} 1', f'SET k{i} 2')
            last = self.back_up(node)['index']
        first = self.backup / 'chain-0001'
        shutil.copytree(first, self.backup / 'chain-0002')
        base = min(s['index'] for s in self.states())
        flip(next(self.backup.glob(f'chain-0002/delta-{base}-*')))
        states = self.states(code=3)
        self.assertEqual([s['state'] for s in states],
                         ['valid', 'damaged', 'unusable'] + ['valid'] * 3)
        for at in range(base, last + 2):
            self.assertEqual(self.restored('--at', at)['index'],
                             max(s['index'] for s in states if s['index'] <= at))
        flip(self.backup / 'chain-0002/MANIFEST')
        self.assertEqual(self.restored('--at', last)['index'], last)
        self.assertIn('may have the state', self.restore('--at', last + 1, code=3).stderr)

    def test_restore_at_passes_over_a_later_chain_with_an_older_base(self):
        node, = self.cluster(1)
        node.inline('SET a 1')
        self.back_up(node)
        shutil.copytree(self.backup / 'chain-0001', self.root / 'old')
        node.inline('SET b 1')
        index = self.back_up(node)['index']
        (self.root / 'old').rename(self.backup / 'chain-0002')
        self.assertEqual(self.restored('--at', index)['keys'], 2)

    def test_interrupted_backup_refuses_another_cluster_and_continues(self):
        other, = self.cluster(1)
        node, = self.cluster(1)
        for n_chains in (1, 2):
            node.inline('FLUSHALL')
            node.add_data(200)
            node.inline('SWAPDB 0 1', 'CONCORDKV COMPACT')  # one base, so that none is merged
            self.interrupt_backup(node)
            self.assertIn('another cluster', self.ctl('backup', self.backup, at=[other], code=3))
            self.assertLess(self.back_up(node)['received_bytes'],
                            int(node.info()['snapshot_bytes']))
            self.assertEqual(len({s['source'] for s in self.states()}), n_chains)
        for path in self.backup.glob('*/MANIFEST'):
            flip(path)
        self.assertIn('another cluster', self.ctl('backup', self.backup, at=[other], code=3))
        self.assertIn('different clusters', self.ctl('backup', self.root / 'both',
                                                     at=[node, other], code=3))

    def test_backup_that_ended_before_its_last_step_is_no_damage(self):
        node, = self.cluster(1)
        for _ in range(2):
            node.inline('SET k 1', 'FLUSHALL', 'SET k 2')
            self.back_up(node)
        (self.backup / 'chain-0002').rename(self.backup / 'unfinished')
        self.assertEqual(len(self.states()), 1)
        node.inline('FLUSHALL')
        self.back_up(node)
        self.expect_backup_of(node)

    def test_backup_keeps_the_files_of_a_chain_without_manifest(self):
        node, = self.cluster(1)
        self.back_up(node)
        (self.backup / 'chain-0001/MANIFEST').unlink()
        self.assertIn('MANIFEST is missing', self.back_up(node)['notes'])
        self.assertEqual(len(list(self.backup.glob('chain-*/base-*'))), 2)
        self.assertIn('data directory', self.ctl('backup', node.dir, at=[node], code=3))

    def test_backup_without_a_new_snapshot_has_all_writes(self):
        node, = self.cluster(1)
        node.prevent_snapshots()
        for commands, n_chains in (
                (['SET a 1', 'SET gone 1', 'SET brief 1 PX 1', 'ACL SETUSER u on'], 1),
                (['GET brief'], 1),
                (['DEL gone', 'MULTI', 'INCR a', 'SELECT 3', 'SET b 1', 'EXEC'], 1),
                (['FLUSHALL', *['INCR n'] * 3000], 2),
                (['SET c 1'], 2)):
            node.inline(*commands)
            until(lambda: 'expires=1' not in node.inline('INFO keyspace'))
            result = self.back_up(node)
            self.assertEqual((result['from_log'], result['complete'], result['notes']),
                             (True, True, ''))
            self.expect_backup_of(node)
            self.assertEqual(len(list(self.backup.glob('chain-*'))), n_chains)

    def test_backup_with_a_full_disk_has_all_writes(self):
        node, = self.cluster(1)
        node.kill()
        disk = self.small_disk('16m')
        node.dir = shutil.copytree(node.dir, disk / 'data')
        node.start()
        self.agree(node)
        node.add_data(8)
        node.inline(*(f'SET spare{i} 1' for i in range(10)))
        self.back_up(node)
        for i in range(10):  # the node frees files of its own, after which a snapshot may fit
            fill(disk / f'filler{i}')
            node.inline(f'DEL spare{i}')  # the full disk may refuse all other writes
            until(lambda: node.add_data(20) or '-NOSPACE' in node.inline(f'SET b {"x" * 30000}'))
            from_log = self.back_up(node)['from_log']
            self.expect_backup_of(node)
            if from_log:
                break
        self.assertTrue(from_log)
        for filler in disk.glob('filler*'):
            filler.unlink()
        until(lambda: '+OK' in node.inline('DEL data1', 'SET later 1'))
        result = self.back_up(node)
        self.assertEqual((result['from_log'], result['notes']), (False, ''))
        self.expect_backup_of(node)

    def test_backup_to_a_full_disk_keeps_the_earlier_states(self):
        node, = self.cluster(1)
        disk = self.small_disk('4m')
        self.backup = disk / 'backup'
        self.back_up(node)
        for command in ('SET a 1', 'FLUSHALL'):
            before = self.states()
            node.inline(command)
            fill(disk / 'filler')
            self.assertIn('free', self.ctl('backup', self.backup, at=[node], code=3))
            self.assertEqual(self.states(), before)
            (disk / 'filler').unlink()
            self.back_up(node)
            self.expect_backup_of(node)

    def test_follow_on_a_full_disk_applies_keep(self):
        node, = self.cluster(1)
        disk = self.small_disk('4m')
        self.backup = disk / 'backup'
        for n_keys in 20, 1:
            node.inline('FLUSHALL')
            node.add_data(n_keys)
            self.back_up(node)
        for path in self.backup.glob('*/chain-*/base-*'):
            os.utime(path, (time.time() - 7200,) * 2)
        fill(disk / 'filler')
        node.add_data(2)
        newest = next(self.backup.glob('*/chain-0002/base-*'))
        whole = newest.read_bytes()
        flip(newest)
        self.ctl('backup --keep 1h', self.backup, at=[node], code=3)
        self.assertEqual(len(list(self.backup.glob('*/chain-*'))), 2)
        newest.write_bytes(whole)
        os.utime(newest, (time.time() - 7200,) * 2)
        with self.ctl.start('backup --follow --every 50ms --keep 1h', self.backup, at=[node]) as p:
            try:
                until(lambda: node.info()['last_log_backup_time'] != '0')
            finally:
                p.terminate()
        self.assertEqual(list(self.backup.glob('*/chain-0001')), [])
        self.assertEqual(self.restored_keys(), 2)

    def test_backup_after_damage_begins_a_new_chain(self):
        node, = self.cluster(1)
        self.back_up(node)
        for i, damage in enumerate((flip, pathlib.Path.unlink), 1):
            damage(next(self.backup.glob(f'chain-000{i}/base-*')))
            node.inline(f'SET k{i} 1')
            self.back_up(node)
            self.assertEqual(self.restored_keys(), i)

    def test_backup_keep_deletes_only_chains_that_are_not_needed(self):
        def left(keep):
            self.back_up(node, '--keep', keep)
            return sorted(int(p.name[6:]) for p in self.backup.glob('chain-*'))

        node, = self.cluster(1)
        node.inline('SET k 1')
        self.back_up(node)
        for number, days in (2, 20), (3, 10), (4, 8), (5, 3), (6, 1), (1, 30):
            chain = self.backup / f'chain-000{number}'
            if number > 1:
                shutil.copytree(self.backup / 'chain-0001', chain)
            os.utime(next(chain.glob('base-*')), (time.time() - days * 86400,) * 2)
        next(self.backup.glob('chain-0004/base-*')).unlink()
        (self.backup / 'expired/incoming').mkdir(parents=True)  # of an interruption
        (self.backup / 'chain-0001/link').symlink_to(node.dir)
        (self.backup / 'notes').touch()
        for keep in '0', '0d', '', 'all', '1.5', '-1', '3m':
            self.assertIn('--keep', self.ctl('backup', self.backup, '--keep', keep, code=2))
        self.assertEqual(left('40d'), [1, 2, 3, 4, 5, 6])
        self.assertEqual(left('7d'), [3, 4, 5, 6])
        self.assertEqual(left('3'), [3, 4, 5, 6])
        self.assertEqual(left('2'), [5, 6])
        node.kill()
        self.ctl('backup', self.backup, '--keep', 1, '--timeout', '100ms', at=[node], code=5)
        self.assertTrue((self.backup / 'chain-0005').exists())
        node.start()
        self.assertEqual(left('1h'), [6])
        self.assertEqual(sorted(os.listdir(self.backup)), ['LOCK', 'chain-0006', 'log', 'notes'])
        self.expect_backup_of(node)

    def test_backup_is_reported_to_each_node(self):
        self.cluster(3)
        self.assertEqual({n.info()['last_backup_time'] for n in self.nodes}, {'0'})
        begin = int(time.time())
        self.back_up(self.nodes[0])
        for node in self.nodes:
            node.inline('CONFIG RESETSTAT')
            self.assertTrue(begin <= int(node.info()['last_backup_time']) <= time.time())

    def test_restore_with_a_missing_file_takes_no_older_state(self):
        node, = self.cluster(1)
        for _ in range(2):
            node.inline('FLUSHALL', 'SET k 1')
            self.back_up(node)
        for name in ('base-*', 'MANIFEST'):
            path = next(self.backup.glob(f'chain-0002/{name}'))
            path.rename(self.root / 'away')
            self.assertIn(path.name, self.restore(code=3).stderr)
            (self.root / 'away').rename(path)

    def test_interrupted_backup_is_no_damage(self):
        node, = self.cluster(1)
        self.back_up(node)
        (self.backup / 'chain-0002/incoming').mkdir(parents=True)
        self.ctl('verify', self.backup)
        self.assertEqual(self.restored_keys(), 0)
        node.inline('SET k 1', 'FLUSHALL')
        self.back_up(node)
        self.assertEqual([s['source'] for s in self.states()], ['chain-0002', 'chain-0001'])

    def test_backup_of_a_damaged_file_ends(self):
        node, = self.cluster(1)
        node.inline('SET k 1', 'CONCORDKV COMPACT')
        flip(next(node.dir.glob('snapshots/base-*')))
        (node.dir / 'snapshots/incoming').rmdir()
        (node.dir / 'snapshots/incoming').touch()  # so the node cannot write a new base
        self.ctl('backup', self.backup, '--timeout', '300ms', at=[node], code=5)

    def test_diverged_leader_stops_serving_when_a_majority_decides(self):
        bad, good, away = sorted(self.cluster(3), key=lambda n: n.info()['role'])
        bad.inline('SET k first-half', 'APPEND k -second-half')  # not in the log as one text
        index = int(bad.info()['raft_applied_index'])
        for node in self.nodes:
            until(lambda: int(node.info()['state_verified_index']) >= index)
        away.kill()
        bad.change_memory(b'first-half-second-half', b'FIRST')
        bad.inline('COPY k other')
        until(lambda: bad.info()['state_divergence'] ==
              good.info()['state_divergence'] == 'undecided')
        self.assertIn('no majority decides',
                      self.ctl('wait-healthy', '--timeout', '100ms', at=[bad], code=5))
        self.assertIn('no majority decides', self.back_up(good)['notes'])
        away.start()
        until(lambda: bad.info()['state_divergence'] == 'diverged')
        until(lambda: '"divergence":2' in away.page('/status.json')[2])
        until(lambda: 'first-half' in away.inline('GET other'))
        bad.kill()
        self.backup, backup = bad.dir, self.backup
        self.assertIn('other data than a majority', self.restore(code=3).stderr)
        self.backup = backup
        bad.start()
        until(lambda: 'than a majority' in
              self.ctl('wait-healthy --timeout 1s', at=[bad], code=None))
        self.ctl('wait-healthy', at=self.nodes, code=3)
        self.assertTrue(bad.page('/readyz')[2].startswith('halted'))
        self.assertIn('concordkv_state_diverged 1', bad.page('/metrics')[2])
        for command in ('GET k', 'SET k 1', 'CONCORDKV BACKUP LIST', 'CONCORDKV BACKUP LOG 1'):
            self.assertRegex(bad.inline(command), '^-.*other data')
        self.ctl('backup', self.backup, at=self.nodes)
        self.expect_backup_of(good)
        self.assertEqual(good.info()['state_divergence'], 'none')

    def test_interrupted_replace_continues(self):
        a, b, c = self.cluster(3)
        a.inline('SET k 1')
        b.kill()
        shutil.rmtree(b.dir)
        b.start()
        until(lambda: 'waiting' in self.ctl('member', 'list', at=[a, c]))
        self.ctl('member', 'remove', 2, at=[a, c])
        self.ctl('member', 'add', at=[a, c])
        until(lambda: 'waiting' not in self.ctl('member', 'list', at=[a, c]))
        self.assertIn('node 2 has replaced', self.ctl('member', 'replace', 2, at=[a, c]))

    def test_cluster_that_began_with_one_node_repairs_it(self):
        a, b, c = self.cluster(3, n_initial=1)
        a.stop()
        a.options += ['--join', b.peer]
        self.agree(a.start())
        for node in (b, c):
            until(lambda: node.peer in self.ctl('member', 'list', at=[a]))
            self.ctl('member', 'add', node.peer, at=[a])
            self.ctl('member', 'promote', node.number, at=[a])
        a.inline('SET k 1', 'CONCORDKV COMPACT')
        a.kill()
        flip(next(a.dir.glob('snapshots/base-*')))
        a.start()
        self.agree(a, b, c)

    def copy_at_different_times(self):
        """The directory of the last node is newer than those of the others."""
        a, b, c = self.cluster(3)
        for node in self.nodes:
            # A follower answers writes before it applies them, but not reads.
            # Each APPEND has its own entry.
            node.inline(*['APPEND n 1'] * 20, 'GET n', 'CONCORDKV COMPACT')
            node.freeze()
            subprocess.run(['cp', '-r', node.dir, node.dir.with_suffix('.copy')])
            node.resume()
        for node in self.nodes:
            node.kill()
            shutil.rmtree(node.dir)
            node.dir.with_suffix('.copy').rename(node.dir)
        a.start()
        b.start()
        self.ctl('put', 'later', 0, '--timeout', WAIT_S, at=[a, b])
        return a, b, c

    def expect_rebuild(self, node):
        """It ends once, and systemd or Docker would start it again."""
        node.start()
        self.assertEqual(node.process.wait(WAIT_S), 4)
        self.assertIn('contradicts', node.logged())
        node.start()
        self.agree(*self.nodes)

    def test_copies_of_different_times_heal(self):
        a, _, c = self.copy_at_different_times()
        a.inline('SET later 1')
        self.expect_rebuild(c)

    def test_copies_of_different_times_heal_after_a_compaction(self):
        a, b, c = self.copy_at_different_times()
        for node in (a, b):
            node.inline('SET later 1', 'SET later 2', 'CONCORDKV COMPACT')
        self.expect_rebuild(c)

    def test_short_commands_cannot_exceed_the_memory_limit(self):
        for node in self.cluster(2, '--memory-max', '20m'):
            until(lambda: 'OK' in node.inline('SET k 1'))
            replies = node.inline(*(f'SETRANGE k{i} {8 * MIB - 1} x' for i in range(30)))
            self.assertEqual(replies.count('-OOM'), 28)  # a third value would pass the first step
            node.inline(*(f'DEL k{i}' for i in range(30)))

    def test_memory_limit_of_a_follower_counts(self):
        leader, follower = sorted(self.cluster(2), key=lambda n: n.info()['role'])
        leader.inline(f'SETRANGE large {MIB} x')
        for limit, reply in (('1m', '-OOM'), ('1g', '+OK')):
            follower.inline(f'CONFIG SET memory-max {limit}')
            until(lambda: reply in leader.inline('SET k 1'))
        leader.until_logged(f'memory_full limited_by={follower.number} ')

    def test_follower_with_less_memory_than_its_option_survives(self):
        leader, follower = sorted(self.cluster(2), key=lambda n: n.info()['role'])
        pid = follower.process.pid
        pages = int(pathlib.Path(f'/proc/{pid}/statm').read_text().split()[0])
        space = pages * resource.getpagesize() + 512 * MIB
        resource.prlimit(pid, resource.RLIMIT_AS, (space, space))
        follower.inline('CONFIG SET memory-max 100g')
        until(lambda: int(leader.info()['maxmemory']) < space)
        self.assertIn('-OOM',
                      leader.inline(*(f'SETRANGE k{i} {8 * MIB - 1} x' for i in range(200))))
        self.agree(leader, follower)

    def test_follower_installs_without_a_second_copy_of_the_data(self):
        a, b, c = self.cluster(3)
        for i in range(8):
            a.inline(f'SETRANGE k{i} {8 * MIB - 1} x')
        for node in self.nodes:
            node.inline('GET none', 'CONCORDKV COMPACT')
        c.kill()
        for node in (a, b, a):
            node.inline(*['INCR n'] * 10, 'CONCORDKV COMPACT')
        c.start()
        self.agree(a, b, c)
        self.assertIn('snapshot_installed', c.logged())
        if c.info()['build'] == 'release':  # sanitizers retain freed memory
            self.assertLess(int(c.info()['used_memory_peak']) // MIB, 128)


# A test that lacks a privilege has not passed: exit with 77.
result = unittest.main(exit=False).result
sys.exit(1 if not result.wasSuccessful() else 77 if result.skipped else 0)
