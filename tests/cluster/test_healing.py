#!/usr/bin/python3
"""Files that are damaged or deleted under running nodes, and logs that lose their end.
Arguments: concordctl concordkv."""
import itertools
import json
import os
import shutil
import subprocess
import unittest

from testbed import WAIT_S, Cluster, Connection, Ctl, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
BLOCK = 4096
# Scripts that put the copy $0 in the place of the directory $1.
REPLACEMENTS = ('rm -r "$1"/*; cp -a "$0"/* "$1"', 'mv "$1" "$1.$$"; cp -r "$0" "$1"')
ctl = Ctl(CTL)


def flip(path, offset=40):
    with open(path, 'r+b') as file:
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1]), offset)


def segments(node):
    return sorted(node.dir.glob('log/*.seg'))


def base(node):
    return next(node.dir.glob('snapshots/base-*'))


def check(node):
    return node.call('CONCORDKV', 'BACKUP', 'CHECK')


class Healing(unittest.TestCase):
    def begin(self, n):
        """Start nodes that have a base, and entries after it."""
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, n)).start()
        self.nodes, self.values = self.cluster.nodes, {}
        self.write(20)
        ctl('compact', at=self.nodes)
        self.write(5)
        ctl('wait-healthy', at=self.nodes)
        return self.nodes[0]

    def write(self, n, size=1000):
        with Connection(self.nodes[0].port) as c:
            for _ in range(n):
                key, value = f'k{len(self.values)}', os.urandom(size // 2).hex()
                c.call('SET', key, value)
                self.values[key] = value

    def rotate(self, node):
        newest = segments(node)[-1]
        until(lambda: self.write(1, 100000) or segments(node)[-1] != newest, 'a new segment')
        self.write(2)

    def expect_all(self):
        ctl('wait-healthy --timeout', WAIT_S, at=self.nodes)
        for node in self.nodes:
            self.assertTrue(node.call('MGET', *self.values) == [*self.values.values()])

    def restart(self):
        for node in self.nodes:
            self.assertIn('damage_found', node.logged())
            node.kill()
        for node in self.nodes:
            node.start()
        self.expect_all()
        self.assertNotIn('repair_started', ''.join(node.logged() for node in self.nodes))

    def finding(self):
        report = json.loads(ctl.run('doctor -o json', code=3, at=self.nodes).stdout)
        return next(f['problem'] for f in report['findings'] if f['check'] == 'damage')

    def test_every_file_of_every_node_is_written_again(self):
        self.begin(3)
        for node in self.nodes:
            for name in 'identity', 'members', 'hardstate.?', 'log/*.seg', 'snapshots/[Mb]*':
                for path in node.dir.glob(name):
                    flip(path)
        for node in self.nodes:
            self.assertEqual(check(node), 'OK')
            self.write(1)
        self.assertIn('had to replace', self.finding())
        self.restart()

    def test_stop_waits_for_the_files_of_a_deleted_directory(self):
        node = self.begin(1)
        node.call('CONFIG', 'SET', 'drain-timeout-ms', 1)
        node.freeze()
        shutil.rmtree(node.dir)
        node.resume()
        self.write(3)
        node.stop()
        self.restart()
        self.assertFalse((node.dir / 'foreign').exists())

    def test_stop_saves_a_deleted_log_in_a_delta(self):
        node = self.begin(1)
        for path in segments(node):
            path.unlink()
        node.stop()
        self.assertRegex(node.logged(), r'reason=damaged\n(.*\n)*.*snapshot_taken .* from=[1-9]')
        self.restart()

    def test_identity_of_another_node_is_not_written(self):
        node = self.begin(1)
        other = self.enterContext(Cluster(CTL, PROGRAM, 1)).start().nodes[0]
        shutil.copy(other.dir / 'identity', node.dir)
        self.assertRaisesRegex(Refusal, 'not healed', check, node)
        self.assertIn('belongs to another node', node.logged())

    def test_directory_of_another_node_is_not_written(self):
        node = self.begin(1)
        other = self.enterContext(Cluster(CTL, PROGRAM, 1)).start().nodes[0]
        other.stop()
        self.replace(node, other.dir, REPLACEMENTS[0])
        self.expect_exit(node, other.dir)

    def replace(self, node, copy, script):
        node.freeze()
        subprocess.run(['sh', '-ec', script, copy, node.dir], check=True)
        node.resume()

    def expect_exit(self, node, copy):
        self.assertEqual(node.process.wait(WAIT_S), 3)
        self.assertIn('reason=files_replaced', node.last_line())
        for path in filter(os.path.isfile, copy.rglob('*')):
            self.assertTrue(path.read_bytes() == (node.dir / path.relative_to(copy)).read_bytes()
                            or path.parent.name == 'pool', path)

    def cold_copy(self, node):
        node.stop()
        copy = shutil.copytree(node.dir, node.dir.with_name('copy'))
        node.start()
        self.expect_all()
        return copy

    def test_cold_copy_over_the_only_node_is_kept(self):
        node = self.begin(1)
        copy = self.cold_copy(node)
        for script, is_stopped in itertools.product(REPLACEMENTS, (False, True)):
            node.call('DEL', 'k0')
            self.replace(node, copy, script)
            if is_stopped:
                node.process.terminate()
            self.expect_exit(node, copy)
            node.start()
            self.expect_all()

    def test_copy_that_arrives_in_parts_is_kept(self):
        node = self.begin(1)
        copy = self.cold_copy(node)
        for empty, first in itertools.product(
                ('rm -r "$1"/*', 'find "$1" -type f -delete'),
                ('snapshots', 'snapshots/base-*', 'snapshots/MANIFEST', 'log', 'identity')):
            node.call('DEL', 'k0')
            self.replace(node, copy, f'{empty}; cd "$0"; cp -a --parents {first} "$1"')
            self.assertEqual(node.process.wait(WAIT_S), 3)
            shutil.copytree(copy, node.dir, dirs_exist_ok=True,
                            copy_function=lambda a, b: os.path.exists(b) or shutil.copy2(a, b))
            self.expect_exit(node, copy)
            self.assertEqual(segments(node), [node.dir / 'log' / p.name
                                              for p in sorted(copy.glob('log/*.seg'))])
            node.start()
            self.expect_all()

    def test_unfinished_file_of_rsync_is_a_copy(self):
        node = self.begin(1)
        self.replace(node, base(node).name, 'rm "$1/snapshots/$0"; echo >"$1/snapshots/.$0.Ab12Cd"')
        self.assertEqual(node.process.wait(WAIT_S), 3)
        self.assertIn('reason=files_replaced', node.last_line())

    def test_foreign_files_in_a_complete_directory_are_moved_aside(self):
        node = self.begin(1)
        copy = self.cold_copy(node)
        self.write(3)
        new = [base(node), segments(node)[-1]]
        for path in new:
            os.rename(shutil.copy(copy / path.relative_to(node.dir), node.dir / 'new'), path)
        shutil.copy(copy / 'snapshots/MANIFEST', node.dir / 'snapshots')
        contents = {path.read_bytes() for path in (*new, node.dir / 'snapshots/MANIFEST')}
        node.until_logged('damage_healed')
        flip(next(node.dir.glob('snapshots/delta-*')))
        self.assertEqual(check(node), 'OK')
        until(lambda: {path.read_bytes() for path in node.dir.glob('foreign/*')} >= contents,
              'the three files are saved')
        self.restart()

    def test_renamed_file_is_healed(self):
        node = self.begin(1)
        for i, path in enumerate([base(node), segments(node)[-1]]):
            path.rename(f'{path}.bak')
            node.until_logged('damage_healed', i + 1)
        self.assertTrue([*node.dir.glob('*/base-*.bak*')])
        self.restart()

    def test_healed_base_is_no_longer_missed(self):
        node = self.begin(1)
        base(node).unlink()
        node.until_logged('damage_healed')
        os.rename(shutil.copy(segments(node)[-1], node.dir / 'copy'), segments(node)[-1])
        self.write(3)
        node.until_logged('damage_healed', 2)
        self.restart()

    def test_segment_from_a_lower_layer_is_not_foreign(self):
        node = self.begin(1)
        node.stop()
        active = segments(node)[-1]
        layers = {name: node.dir.with_name(name) for name in ('lowerdir', 'upperdir', 'workdir')}
        node.dir.rename(layers['lowerdir'])
        for folder in node.dir, layers['upperdir'], layers['workdir']:
            folder.mkdir()
        options = ','.join(f'{name}={folder}' for name, folder in layers.items())
        if subprocess.run(['mount', '-t', 'overlay', '-o', options, 'none', node.dir]).returncode:
            self.skipTest('cannot mount an overlay')
        self.addCleanup(subprocess.run, ['umount', '-l', node.dir], check=True)
        node.start('--trailing-entries', 1)
        self.expect_all()
        self.rotate(node)
        until(lambda: self.write(1) or ctl('compact', at=[node]) and not active.exists(),
              'the segment is released')
        self.assertFalse((node.dir / 'foreign').exists())

    def test_copy_into_the_open_files_is_noticed(self):
        node = self.begin(1)
        copy = self.cold_copy(node)
        # A write of the node at the same moment can hide one copy.
        until(lambda: subprocess.run(['cp', '-aT', copy, node.dir]) and not node.is_running())
        self.assertIn('reason=files_replaced', node.last_line())

    def test_member_does_not_vote_with_an_old_copy(self):
        node = self.begin(3)
        copy = self.cold_copy(node)
        self.rotate(node)
        self.rotate(node)
        self.replace(node, copy, REPLACEMENTS[0])
        self.assertEqual(node.process.wait(WAIT_S), 3)
        node.start().until_logged('node_halted reason=other_history', 2)

    def test_member_does_not_vote_with_a_copy_that_arrives_in_parts(self):
        node = self.begin(3)
        copy = self.cold_copy(node)
        self.replace(node, copy, 'rm -r "$1"/*; cp -a "$0/snapshots" "$1"')
        self.assertEqual(node.process.wait(WAIT_S), 3)
        shutil.copytree(copy, node.dir, dirs_exist_ok=True)
        node.start().until_logged('node_halted reason=other_history', 2)

    def test_moved_directory_gets_no_twin_and_keeps_the_writes(self):
        node = self.begin(1)
        moved = node.dir.rename(node.dir.with_name('moved'))
        node.dir.mkdir()
        self.assertRaisesRegex(Refusal, 'not healed', check, node)
        self.assertIn('not yet written', self.finding())
        self.assertIn('has damaged files', ctl('wait-healthy --timeout 2', code=5, at=[node]))
        self.write(3)
        node.stop(codes=[3])
        self.assertEqual([*node.dir.iterdir()], [])
        moved.rename(node.dir)
        self.restart()

    def test_files_that_are_replaced_by_their_copies_lose_no_write(self):
        node = self.begin(1)
        for path in *segments(node), *node.dir.glob('hardstate.?'):
            os.rename(shutil.copy(path, node.dir / 'copy'), path)
        self.write(3)
        node.until_logged('damage_healed')
        self.restart()

    def test_backup_and_export_heal_the_base_that_they_need(self):
        node = self.begin(1)
        for i, (verb, spoil) in enumerate([('backup', flip), ('backup', os.unlink),
                                           ('export', flip)]):
            spoil(base(node))
            ctl(verb, node.dir.with_name(f'{i}.rdb'), at=[node])
            node.until_logged('damage_healed', i + 1)
        ctl('verify', node.dir.with_name('0.rdb'))
        self.restart()

    def test_damage_below_the_page_cache_is_found(self):
        node = self.begin(1)
        node.stop()
        image, block = node.dir.with_name('image'), base(node).read_bytes()[:BLOCK]
        for command in (['/sbin/mkfs.ext4', '-b', str(BLOCK), '-d', node.dir, image, '32M'],
                        ['mount', '-o', 'loop', image, node.dir]):
            if not shutil.which(command[0]) or subprocess.run(command).returncode != 0:
                self.skipTest('no loop device with ext4')
        self.addCleanup(subprocess.run, ['umount', '-l', node.dir], check=True)
        node.start()
        self.expect_all()
        flip(image, image.read_bytes().index(block) + 40)
        self.assertEqual(check(node), 'OK')
        self.restart()

    def test_member_without_its_newest_segment_waits_for_the_intact_one(self):
        self.begin(3)
        intact, damaged, lagging = self.nodes
        lagging.stop()
        damaged.call('SAVE')
        self.rotate(damaged)
        damaged.kill()
        intact.kill()
        segments(damaged)[-1].unlink()
        lagging.start()
        damaged.start().until_logged('voting_suspended')
        intact.start()
        self.expect_all()

    def test_only_node_without_its_newest_segment_names_salvage(self):
        node = self.begin(1)
        self.rotate(node)
        node.kill()
        segments(node)[-1].unlink()
        self.assertEqual(node.start().process.wait(WAIT_S), 1)
        self.assertIn('run: concordctl salvage', node.last_line())
        self.assertIn('lost: all later writes', ctl('salvage', node.dir))

    def start_with(self, node, old, part):
        """Start the stopped node with a part of the directory `old`. Return what it logs."""
        subprocess.run(['sh', '-c', f'cd "$0" && rm -r {part} && cp -a "$1"/{part} .', node.dir,
                        old], check=True)
        before = len(node.logged())
        node.start()
        until(lambda: not node.is_running() or 'node_started' in node.logged()[before:], 'a start')
        return node.logged()[before:]

    def test_parts_from_before_a_healing_are_repaired(self):
        self.begin(3)
        for node, part in zip(self.nodes[1:], ('log', 'snapshots')):
            node.freeze()
            old = shutil.copytree(node.dir, self.cluster.dir / f'old-{part}')
            shutil.rmtree(node.dir / 'log')
            node.resume()
            self.write(1)
            check(node)
            node.until_logged('damage_healed')
            self.write(1)
            self.expect_all()
            node.stop()
            self.assertIn('voting_suspended', self.start_with(node, old, part))
            self.expect_all()

    def test_parts_from_before_a_salvage_or_restore_are_rejected(self):
        node = self.begin(1)
        node.stop()
        old = shutil.copytree(node.dir, self.cluster.dir / 'old')
        flip(segments(node)[-1])
        ctl('salvage', node.dir)
        salvaged, restored = node.dir.rename(self.cluster.dir / 'salvaged'), old.with_name('new')
        ctl('restore --cluster-name concordkv', old, '--data-dir', restored,
            '--initial-cluster', f'1={node.peer}')
        for new, part in itertools.product((salvaged, restored),
                                           ('log', 'snapshots', 'hardstate.?')):
            shutil.copytree(new, node.dir)
            self.assertIn('another cluster', self.start_with(node, old, part))
            self.assertEqual(node.process.wait(WAIT_S), 1)
            shutil.rmtree(node.dir)

    def test_copy_after_save_starts_with_a_much_later_hard_state(self):
        node = self.begin(1)
        node.call('SAVE')
        saved = dict(self.values)
        copy = shutil.copytree(node.dir, node.dir.with_name('copy'), ignore=lambda *_: ['pool'])
        self.write(1)
        node.call('SAVE')
        node.call('CONCORDKV', 'COMPACT')
        self.rotate(node)
        node.kill()
        for slot in node.dir.glob('hardstate.?'):
            shutil.copy(slot, copy)
        shutil.rmtree(node.dir)
        copy.rename(node.dir)
        self.values = saved
        node.start()
        self.expect_all()


if __name__ == '__main__':
    unittest.main()
