#!/usr/bin/env python3
"""Backups, members and data directories when something goes wrong, and the memory
of a node that catches up. Arguments: concordctl, concordkv, names of tests."""
import json
import pathlib
import random
import re
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest

CTL, SERVER = sys.argv.pop(1), sys.argv.pop(1)
WAIT_S = 60
MIB = 1 << 20


def free_ports(n):
    """Below those of outgoing connections, so that they stay free."""
    ports = []
    for port in random.sample(range(10000, 17000), 1000):
        with socket.socket() as s:
            if s.connect_ex(('127.0.0.1', port)) != 0:
                ports.append(port)
        if len(ports) == n:
            break
    return ports


def wait(condition):
    end = time.monotonic() + WAIT_S
    while not condition():
        assert time.monotonic() < end, 'timed out'
        time.sleep(0.02)


def flip(path):
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


class Node:
    def __init__(self, root, number, port, peer_port):
        self.number, self.port = number, port
        self.peer = f'127.0.0.1:{peer_port}'
        self.dir = root / f'n{number}'
        self.log = root / f'n{number}.log'
        self.options, self.process = [], None

    def start(self):
        with open(self.log, 'a') as log:
            self.process = subprocess.Popen(
                [SERVER, '--id', str(self.number), '--data-dir', self.dir,
                 '--listen-client', f'127.0.0.1:{self.port}', '--listen-peer', self.peer,
                 '--segment-bytes', '1m', '--trailing-entries', '1',
                 '--request-timeout-ms', '60000', *self.options], stderr=log)

    def kill(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def call(self, *commands):
        """Send inline commands at once; return all replies."""
        with socket.create_connection(('127.0.0.1', self.port), WAIT_S) as s:
            s.sendall(''.join(c + '\r\n' for c in commands).encode())
            s.shutdown(socket.SHUT_WR)
            return b''.join(iter(lambda: s.recv(MIB), b'')).decode()

    def info(self, name):
        return re.search(rf'^{name}:(.*)\r$', self.call('INFO everything'), re.M)[1]

    def has_logged(self, text):
        return text in self.log.read_text()


class Recovery(unittest.TestCase):
    def cluster(self, n, *options, n_initial=None):
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.backup = self.root / 'backup'
        ports = free_ports(2 * n)
        self.nodes = [Node(self.root, i + 1, ports[i], ports[n + i]) for i in range(n)]
        initial = self.nodes[:n_initial]
        for node in self.nodes:
            node.options = [*options, '--initial-cluster',
                            ','.join(f'{m.number}={m.peer}' for m in initial)]
            self.addCleanup(node.kill)
            node.start()
        self.agree(*initial)
        return self.nodes

    def ctl(self, *words, at=(), code=0):
        if at:
            words += ('--endpoints', ','.join(f'127.0.0.1:{n.port}' for n in at))
        done = subprocess.run([CTL, *map(str, words)], text=True, capture_output=True,
                              timeout=2 * WAIT_S)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def agree(self, *nodes):
        self.ctl('wait-healthy', '--nodes', len(nodes), '--same-hash', '--timeout', WAIT_S,
                 at=nodes)

    def back_up(self, node):
        self.ctl('backup', self.backup, '--quiet', at=[node])

    def restore(self, code=0):
        shutil.rmtree(self.root / 'new', ignore_errors=True)
        return self.ctl('restore', self.backup, '--data-dir', self.root / 'new', '-o', 'json',
                        '--cluster-name', 'new', '--initial-cluster', '1=a:1', code=code)

    def restored_keys(self):
        return json.loads(self.restore())['keys']

    def test_backup_continued_from_another_node_has_its_deletions(self):
        for node in self.cluster(3):
            node.call('SET k 1', 'CONCORDKV COMPACT')
        node.call('SET lock 1')
        self.back_up(node)
        other, _, used = sorted(self.nodes, key=lambda n: int(n.info('snapshot_index')))
        used.kill()
        other.call('DEL lock')
        self.back_up(other)
        self.assertEqual(self.restored_keys(), 1)
        self.assertFalse((self.backup / 'chain-0002').exists())

    def test_backup_of_a_cluster_that_began_again_has_its_data(self):
        node, = self.cluster(1)
        node.call('SET a 1', 'SET b 1', 'SET c 1')
        self.back_up(node)
        node.kill()
        shutil.rmtree(node.dir)
        node.start()
        self.agree(node)
        node.call('SET d 1')
        self.back_up(node)
        self.assertEqual(self.restored_keys(), 1)

    def test_backup_after_damage_begins_a_new_chain(self):
        node, = self.cluster(1)
        self.back_up(node)
        for i, damage in enumerate((flip, pathlib.Path.unlink), 1):
            damage(next(self.backup.glob(f'chain-000{i}/base-*')))
            node.call(f'SET k{i} 1')
            self.back_up(node)
            self.assertEqual(self.restored_keys(), i)

    def test_restore_with_a_missing_file_takes_no_older_state(self):
        node, = self.cluster(1)
        for _ in range(2):
            node.call('FLUSHALL', 'SET k 1')
            self.back_up(node)
        for name in ('base-*', 'MANIFEST'):
            path = next(self.backup.glob(f'chain-0002/{name}'))
            path.rename(self.root / 'away')
            self.assertIn(path.name, self.restore(code=3))
            (self.root / 'away').rename(path)

    def test_interrupted_backup_is_no_damage(self):
        node, = self.cluster(1)
        self.back_up(node)
        (self.backup / 'chain-0002/incoming').mkdir(parents=True)
        self.ctl('verify', self.backup)
        self.assertEqual(self.restored_keys(), 0)

    def test_backup_of_a_damaged_file_ends(self):
        node, = self.cluster(1)
        node.call('SET k 1', 'CONCORDKV COMPACT')
        flip(next(node.dir.glob('snapshots/base-*')))
        self.ctl('backup', self.backup, '--timeout', '300ms', at=[node], code=5)

    def test_interrupted_replace_continues(self):
        a, b, c = self.cluster(3)
        a.call('SET k 1')
        b.kill()
        shutil.rmtree(b.dir)
        b.start()
        wait(lambda: 'waiting' in self.ctl('member', 'list', at=[a, c]))
        self.ctl('member', 'remove', 2, at=[a, c])
        self.ctl('member', 'add', at=[a, c])
        wait(lambda: 'waiting' not in self.ctl('member', 'list', at=[a, c]))
        self.assertIn('102 has replaced', self.ctl('member', 'replace', 2, at=[a, c]))

    def test_cluster_that_began_with_one_node_repairs_it(self):
        a, b, c = self.cluster(3, n_initial=1)
        for node in (b, c):
            wait(lambda: node.peer in self.ctl('member', 'list', at=[a]))
            self.ctl('member', 'add', node.peer, at=[a])
            self.ctl('member', 'promote', node.number, at=[a])
        a.call('SET k 1', 'CONCORDKV COMPACT')
        a.kill()
        flip(next(a.dir.glob('snapshots/base-*')))
        a.start()
        self.agree(a, b, c)

    def copy_at_different_times(self):
        """The directory of the last node is newer than those of the others."""
        a, b, c = self.cluster(3)
        for node in self.nodes:
            node.call(*['INCR n'] * 20, 'CONCORDKV COMPACT')
            node.process.send_signal(signal.SIGSTOP)
            subprocess.run(['cp', '-r', node.dir, node.dir.with_suffix('.copy')])
            node.process.send_signal(signal.SIGCONT)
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
        self.assertNotEqual(node.process.wait(WAIT_S), 0)
        self.assertTrue(node.has_logged('contradicts'))
        node.start()
        self.agree(*self.nodes)

    def test_copies_of_different_times_heal(self):
        a, _, c = self.copy_at_different_times()
        a.call('SET later 1')
        self.expect_rebuild(c)

    def test_copies_of_different_times_heal_after_a_compaction(self):
        a, b, c = self.copy_at_different_times()
        for node in (a, b):
            node.call('SET later 1', 'SET later 2', 'CONCORDKV COMPACT')
        self.expect_rebuild(c)

    def test_short_commands_cannot_exceed_the_memory_limit(self):
        for node in self.cluster(2, '--memory-max', '20m'):
            wait(lambda: 'OK' in node.call('SET k 1'))
            replies = node.call(*(f'SETRANGE k{i} {8 * MIB - 1} x' for i in range(30)))
            self.assertEqual(replies.count('-OOM'), 27)
            node.call(*(f'DEL k{i}' for i in range(30)))

    def test_memory_limit_of_a_follower_counts(self):
        leader, follower = sorted(self.cluster(2), key=lambda n: n.info('role'))
        leader.call(f'SETRANGE large {MIB} x')
        for limit, reply in (('1m', '-OOM'), ('1g', '+OK')):
            follower.call(f'CONFIG SET memory-max {limit}')
            wait(lambda: reply in leader.call('SET k 1'))
        wait(lambda: leader.has_logged(f'memory_full limited_by={follower.number} '))

    def test_follower_with_less_memory_than_its_option_survives(self):
        leader, follower = sorted(self.cluster(2), key=lambda n: n.info('role'))
        pid = follower.process.pid
        pages = int(pathlib.Path(f'/proc/{pid}/statm').read_text().split()[0])
        space = pages * resource.getpagesize() + 512 * MIB
        resource.prlimit(pid, resource.RLIMIT_AS, (space, space))
        follower.call('CONFIG SET memory-max 100g')
        wait(lambda: int(leader.info('maxmemory')) < space)
        self.assertIn('-OOM', leader.call(*(f'SETRANGE k{i} {8 * MIB - 1} x' for i in range(200))))
        self.agree(leader, follower)

    def test_follower_installs_without_a_second_copy_of_the_data(self):
        a, b, c = self.cluster(3)
        for i in range(8):
            a.call(f'SETRANGE k{i} {8 * MIB - 1} x')
        for node in self.nodes:
            node.call('GET none', 'CONCORDKV COMPACT')
        c.kill()
        for node in (a, b, a):
            node.call(*['INCR n'] * 10, 'CONCORDKV COMPACT')
        c.start()
        self.agree(a, b, c)
        self.assertTrue(c.has_logged('snapshot_installed'))
        if c.info('build') == 'release':  # sanitizers retain freed memory
            self.assertLess(int(c.info('used_memory_peak')) // MIB, 128)


unittest.main()
