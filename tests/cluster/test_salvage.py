#!/usr/bin/python3
"""`concordctl salvage` on the directories of a cluster. Arguments: concordctl concordkv."""
import json
import os
import shutil
import subprocess
import unittest
from pathlib import Path

from testbed import WAIT_S, Cluster, Ctl, take_programs, until

CTL, PROGRAM = take_programs()
INTERRUPTED = 99  # of odd_disk.c
MARKS = [f'mark-{i}-' for i in range(30)]


def contents(*folders):
    return [{str(path.relative_to(folder)): path.read_bytes()
             for path in folder.rglob('*') if path.is_file()} for folder in folders]


def spoil(node, number):
    """Damage the frame that has this write."""
    text = MARKS[number].encode()
    path, = (p for p in node.dir.glob('log/*.seg') if text in p.read_bytes())
    path.write_bytes(path.read_bytes().replace(text, text.upper()))


def salvage(*words, **how):
    return Ctl(CTL)('salvage', *words, **how)


class Salvage(unittest.TestCase):
    def setUp(self):
        """Three stopped nodes. Each has a snapshot of 11 writes, and a frame for each write."""
        self.cluster = self.enterContext(Cluster(
            CTL, PROGRAM, 3, '--cluster-name', 'shop', '--election-timeout-ms', '2s')).start()
        self.nodes = self.cluster.nodes
        self.dirs = [node.dir for node in self.nodes]
        for i, mark in enumerate(MARKS):
            self.nodes[0].call('RPUSH', 'l', mark)
            until(lambda mark=mark: all(
                any(mark.encode() in p.read_bytes() for p in d.glob('log/*.seg'))
                for d in self.dirs))
            if i == 10:
                self.cluster.ctl('compact')
        self.kill()

    def kill(self):
        for node in self.nodes:
            node.kill()

    def spoil_all(self):
        for node, number in zip(self.nodes, (15, 20, 25)):
            spoil(node, number)

    def expect_writes(self, node, marks):
        node.start()
        until(lambda: node.call('SET', 'up', 1))
        self.assertEqual(node.call('LRANGE', 'l', 0, -1), marks)

    def refusal(self, *words, code=3):
        before = contents(*self.dirs)
        message = salvage(*words, code=code)
        self.assertTrue(contents(*self.dirs) == before, message)
        return message

    def test_nodes_under_repair_are_joined_and_the_cluster_grows_again(self):
        self.spoil_all()
        first, *others = self.nodes
        for node in self.nodes:
            (node.dir / 'snapshots/MANIFEST').unlink()
            spoil(node, 3)  # so the snapshots are needed
            node.start().until_logged('voting_suspended')
        for verb in 'status', 'doctor':
            until(lambda verb=verb: 'salvage them' in Ctl(CTL, at=self.nodes)(
                verb, '--timeout', '200ms', code=None), f'{verb} names the recovery')
        first.kill()
        self.assertIn('stop its node first', salvage(*self.dirs, code=3))
        self.kill()
        self.assertIn('lost: nothing', self.refusal(*self.dirs, '--dry-run', code=0))
        old = contents(first.dir / 'damaged', *self.dirs[1:])
        result = json.loads(salvage(*self.dirs, '-o', 'json'))
        self.assertEqual((result['lost_entries'], result['majority_missing']), (0, False))
        self.expect_writes(first, MARKS)
        first.call('RPUSH', 'l', 'new')
        first.kill()
        self.assertTrue(contents(first.dir / 'damaged-1/damaged', *self.dirs[1:]) == old)
        self.assertIn('already salvaged', self.refusal(*self.dirs, code=0))
        self.assertIn('different clusters', self.refusal(*reversed(self.dirs)))
        self.expect_writes(first, [*MARKS, 'new'])
        for node in others:
            shutil.rmtree(node.dir)
            node.start('--join', first.peer)
            self.cluster.ctl('member add', node.peer)
            self.cluster.ctl('member promote', node.number)
        self.cluster.ctl('wait-healthy --same-hash --nodes 3')

    def test_cluster_that_may_still_work_needs_the_confirmation(self):
        one, two, three = self.dirs
        self.assertIn('may still elect', self.refusal(*self.dirs))
        self.assertIn('--majority-lost', self.refusal(two, code=0))
        self.assertIn('named twice', self.refusal(one, f'{one}/.', code=2))
        self.assertIn('not the data directory', self.refusal(one, self.cluster.dir, code=1))
        spoil(self.nodes[0], 20)
        for dirs in [one], [one, two], self.dirs:
            self.assertIn('--majority-lost', self.refusal(*dirs))
        (three / 'halted').write_text('diverged: at index 7\n')
        self.assertIn("'halted'", self.refusal(*self.dirs, '--majority-lost'))
        for folder in one, three:
            shutil.rmtree(folder)
            folder.mkdir()
        until(self.nodes[0].start('--join', self.nodes[1].peer).info)
        self.kill()
        self.assertIn('has no data', self.refusal(*self.dirs, '--majority-lost'))
        self.assertIn('--majority-lost', self.refusal(two, one, three))
        self.assertIn('lost: any later', salvage(two, one, three, '--majority-lost'))
        self.assertIn('not damaged', self.refusal(two, one, three, '--majority-lost', code=0))
        self.expect_writes(self.nodes[1], MARKS)

    def test_directory_that_is_found_later_adds_its_writes(self):
        one, two, three = self.dirs
        self.spoil_all()
        spoil(self.nodes[0], 20)
        for name in 'identity', 'hardstate.0', 'hardstate.1':
            (one / name).unlink()
        self.assertIn('lost: all later writes, at least', salvage(one, two))
        self.expect_writes(self.nodes[0], MARKS[:20])
        self.kill()
        self.assertIn(f'{one}/damaged-1 among the others', self.refusal(*self.dirs))
        self.assertIn('lost: nothing', salvage(three, two, one / 'damaged-1'))
        self.expect_writes(self.nodes[2], MARKS)

    def test_interrupted_salvage_needs_the_same_directories(self):
        first, root = self.nodes[0], self.cluster.dir
        subprocess.run(['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', root / 'odd_disk.so',
                        Path(__file__).parents[1] / 'lib/odd_disk.c'], check=True)
        env = {'LD_PRELOAD': str(root / 'odd_disk.so'), 'ODD_DISK': str(root),
               'ASAN_OPTIONS': os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'}
        self.spoil_all()
        spoil(self.nodes[2], 20)  # only the folder `damaged` of the first will have this write
        first.start().until_logged('voting_suspended')
        first.kill()
        damaged = shutil.copytree(first.dir, root / 'saved')
        for n in range(2, 100):
            shutil.rmtree(first.dir)
            shutil.copytree(damaged, first.dir)
            if Ctl(CTL).run('salvage', *self.dirs, code=None,
                            env={**env, 'ODD_DISK_EXIT_AT': str(n)}).returncode != INTERRUPTED:
                break
            self.assertEqual(first.start().process.wait(WAIT_S), 1)
            self.assertIn('directories', salvage(first.dir, code=3))
            self.assertIn('lost: nothing', salvage(*self.dirs))
            self.expect_writes(first, MARKS)
            first.kill()
        self.assertIn(n, range(15, 99))


if __name__ == '__main__':
    unittest.main()
