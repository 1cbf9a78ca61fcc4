#!/usr/bin/python3
"""status, doctor and wait-healthy give the same advice, and it works.
Arguments: concordctl concordkv.

Other states: a cut link in test_ctl_links.py, a sick node in test_views.py, suspended voters in
test_salvage.py, damage in test_healing.py, an unfinished restore in test_restore_online.py."""
import contextlib
import json
import os
import re
import shutil
import subprocess
import unittest
from pathlib import Path

from testbed import Cluster, Ctl, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
VERBS = 'status', 'doctor', 'wait-healthy'


class Advice(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(CTL, PROGRAM, 3, '--election-timeout-ms', '1s'))

    def start(self):
        self.c.start().ctl('put k kept')
        self.c.ctl('wait-healthy --same-hash')
        return self.c.nodes

    def expect_recovered(self):
        self.c.ctl('wait-healthy --nodes 3 --same-hash')
        self.assertEqual(self.c.ctl('get k'), 'kept\n')
        self.c.ctl('put k new')

    def advice(self, pattern, never='salvage'):
        """Wait until each verb prints the pattern, and not `never`. Return its last group."""
        def ask(verb):
            done = self.c.ctl.run(verb, '--timeout', '200ms', code=None)
            self.said = (done.stdout + done.stderr).replace('\n    ', '; ')
            return never not in self.said and re.search(pattern, self.said)
        try:
            found = [until(lambda verb=verb: ask(verb), f'{verb} says {pattern}') for verb in VERBS]
        except AssertionError as error:
            self.fail(f'{error}:\n{self.said}')
        same, = {match[match.lastindex or 0] for match in found}
        return same

    def empty(self, *nodes, options=()):
        for node in nodes:
            node.kill()
            shutil.rmtree(node.dir)
        for node in nodes:
            node.start(*options)

    def join(self, node):
        said = self.c.ctl(self.advice(f"{node.address}: .* run 'concordctl (member .*?)'"))
        for command in re.findall("'concordctl (.*?)'", said):
            self.c.ctl(command)

    def test_stopped_node_is_started(self):
        node = self.start()[0]
        node.kill()
        self.advice(f'{node.address}.*; (start the node.*)')
        node.start()
        self.expect_recovered()

    def test_compact_passes_over_a_frozen_endpoint(self):
        frozen, *others = self.start()
        frozen.freeze()
        self.addCleanup(frozen.resume)
        done = Ctl(CTL).run('compact -o json', at=self.c.nodes, code=5)
        self.assertIn(frozen.address, done.stderr)
        self.assertEqual([row['address'] for row in json.loads(done.stdout)
                          if row['snapshot_index']], [node.address for node in others])

    def test_file_that_a_running_node_lacks_is_not_called_damage(self):
        node = self.start()[0]
        self.c.ctl('compact', at=[node])
        node.freeze()  # as between the deletion by a compaction and the next read
        self.addCleanup(node.resume)
        for file in node.dir.glob('snapshots/*'):
            if file.is_file() and file.name != 'MANIFEST':
                file.unlink()
        (node.dir / f'log/{99:020}-{99:010}.seg').symlink_to('deleted')
        for verb, path in (('inspect snapshot', ''), ('inspect snapshot', 'snapshots'),
                           ('inspect log', ''), ('inspect log', 'log')):
            said = Ctl(CTL)(verb, node.dir / path, code=3)
            self.assertIn('is in use', said)
            self.assertNotIn('Lost node', said)
        node.kill()
        self.assertIn('Lost node', Ctl(CTL)('inspect snapshot', node.dir, code=3))

    def test_empty_log_takes_a_new_or_restored_node(self):
        for node in self.c.nodes:
            (node.dir / 'log').mkdir(parents=True)
        node = self.start()[0]
        self.c.ctl('backup', self.c.dir / 'backup')
        (self.c.dir / 'new/log').mkdir(parents=True)
        Ctl(CTL)('restore --cluster-name concordkv', self.c.dir / 'backup', '--data-dir',
                 self.c.dir / 'new', '--initial-cluster', f'1={node.peer}')
        Ctl(CTL)('verify', self.c.dir / 'new')

    def mounted(self, folder, disk, *program):
        """Return a program that runs while the disk is mounted at the folder."""
        if subprocess.call(['unshare', '-rm', 'true']) != 0:
            self.skipTest('needs a mount namespace')
        return Ctl('unshare', '-rm', 'sh', '-c', 'mount --bind "$0" "$1" && shift && exec "$@"',
                   disk, folder, *program)

    def test_folder_on_another_disk_is_moved_back(self):
        for node, name in zip(self.start(), ('log', 'snapshots', 'log')):
            self.c.ctl('compact', at=[node])
            node.kill()
            folder, disk = node.dir / name, self.c.dir / f'disk-{node.dir.name}'
            folder.rename(disk)
            at = folder
            if node is self.c.nodes[2]:  # a link leads to the disk
                folder.symlink_to(at := self.c.dir / 'mnt')
            at.mkdir()
            before = sorted(node.dir.rglob('*'))
            said = self.mounted(at, disk, PROGRAM)('--data-dir', node.dir, code=1)
            step, = re.findall('`(.*)`', said)
            self.assertIn(step, self.mounted(at, disk, CTL)('salvage --majority-lost', node.dir,
                                                            code=3))
            self.assertEqual(sorted(node.dir.rglob('*')), before)
            for leftover in 'part', 'new':
                (node.dir / f'{name}.{leftover}').mkdir()
                (node.dir / f'{name}.{leftover}/stale').touch()
            self.mounted(at, disk, 'sh', '-c', f'cd "$0" && {step} && ! ({step})')('', node.dir)
            self.assertEqual(sorted(os.listdir(folder)), sorted(os.listdir(disk)))
            node.start()
            self.expect_recovered()
            self.assertNotIn('repair_started', node.logged())
            self.c.ctl('put k kept')

    def step_for(self, node, disk):
        """Stop the node, and move its log to the disk. Return the printed commands."""
        node.kill()
        (node.dir / 'log').rename(disk)
        (node.dir / 'log').mkdir()
        said = self.mounted(node.dir / 'log', disk, PROGRAM)('--data-dir', node.dir, code=1)
        return re.search('`(.*)`', said)[1]

    def test_move_replaces_no_hidden_log(self):
        node, disk = self.start()[0], self.c.dir / 'disk'
        step = self.step_for(node, disk)
        (node.dir / 'log/newer').touch()
        self.mounted(node.dir / 'log', disk, 'sh', '-c', f'cd "$0" && ! ({step})')('', node.dir)
        self.assertEqual(os.listdir(node.dir / 'log'), ['newer'])
        self.assertIn('replace the node', Ctl(PROGRAM)('--data-dir', node.dir, code=1))

    def test_interrupted_move_is_finished(self):
        node, disk = self.start()[0], self.c.dir / 'disk'
        step = self.step_for(node, disk)
        begun = re.match(r'.*umount \S+', step)[0]
        self.mounted(node.dir / 'log', disk, 'sh', '-c',
                     f'cd "$0" && {begun} && ! ({step})')('', node.dir)
        rest, = re.findall('`(.*)`', Ctl(PROGRAM)('--data-dir', node.dir, code=1))
        subprocess.run(rest, shell=True, cwd=node.dir, check=True)
        node.start()
        self.expect_recovered()
        self.assertNotIn('repair_started', node.logged())

    def test_verify_rejects_hard_states_that_are_older_than_the_log(self):
        node = self.start()[0]
        node.kill()
        old = {file: file.read_bytes() for file in node.dir.glob('hardstate.*')}
        for other in self.c.nodes[1:]:  # for a new term
            other.kill()
        for each in self.c.nodes:
            each.start()
        self.expect_recovered()
        self.c.ctl('wait-healthy --nodes 3 --same-hash')
        node.kill()
        Ctl(CTL)('verify', node.dir)
        for file, data in old.items():
            file.write_bytes(data)
        self.assertIn('hard state', Ctl(CTL)('verify', node.dir, code=3))

    def test_empty_mount_is_rejected_in_a_new_directory(self):
        new, disk = self.c.dir / 'new', self.c.dir / 'disk'
        (new / 'log').mkdir(parents=True)
        (disk / 'lost+found').mkdir(parents=True)
        node = self.start()[0]
        node.kill()
        self.assertIn('remove that mount', self.mounted(new / 'log', disk, PROGRAM)(
            '--id 1 --data-dir', new, code=1))
        (new / 'LOCK').unlink()
        self.assertIn('remove that mount', self.mounted(new / 'log', disk, CTL)(
            'restore --cluster-name new', node.dir, '--data-dir', new,
            '--initial-cluster', f'1={node.peer}', code=2))

    def test_nodes_that_refuse_the_login_are_not_missing(self):
        first, *others = self.start()
        secret = self.c.dir / 'secret'
        secret.write_text(32 * 's')
        for node in others:
            node.stop()
            node.start('--password-file', secret, '--cluster-secret-file', secret)
        Ctl(CTL, '--password-file', secret)('put k new --timeout 60', at=others)
        first.stop()
        first.start()  # it no longer knows the addresses of the others
        until(lambda: first.info()['raft_voter2'].count('absent'), 'the first node is alone')
        self.advice(f'{others[1].address}: NOAUTH.*; (the node runs.*)', 'start the')
        said = self.c.ctl.run('status', code=5)
        self.assertEqual(said.stdout.count(' unreachable '), 2)
        self.assertNotRegex(said.stderr, 'salvage|majority')
        said = self.c.ctl.run('status', code=5, at=[first, others[0]])
        self.assertNotIn('salvage', said.stderr)

    def test_members_that_are_no_endpoints_are_named_and_added(self):
        first, second, third = self.start()
        some = f'localhost:{first.port},{second.address}'
        for verb in 'config set sync always', 'config get sync':
            done = Ctl(CTL).run(verb, '-o', 'json', env={'CONCORDKV_ENDPOINTS': some})
            json.loads(done.stdout)
            self.assertEqual(re.findall(r'node (\d) was left out.* add (\S+) to', done.stderr),
                             [('3', third.address)], verb)
            self.assertEqual(self.c.ctl.run(verb, at=[second]).stderr, '')
            self.assertEqual(self.c.ctl.run('shell', at=[second], data=verb).stderr, '')
        every = Ctl(CTL, env={'CONCORDKV_ENDPOINTS': f'{some},{third.address}'})
        self.assertEqual(every.run('config set sync always').stderr, '')
        third.kill()
        self.assertNotIn('left out', every.run('config set sync always', code=5).stderr)

    def test_empty_node_is_replaced_once_a_majority_runs(self):
        lost, stopped, _ = self.start()
        stopped.kill()
        self.empty(lost)
        self.advice('(?s)2 of 3 voters are missing.*; (start them).* cannot join', 'member replace')
        stopped.start()
        self.join(lost)
        self.expect_recovered()

    def test_lost_majority_is_salvaged_and_the_others_are_added(self):
        *lost, survivor = self.start()
        self.empty(*lost)
        for node in lost:
            node.until_logged('member replace')
        command = self.advice("2 of 3 voters have no data; .*'concordctl (.*?) DIR...'",
                              'member replace')
        for node in self.c.nodes:
            node.kill()
        Ctl(CTL)(command, survivor.dir)
        for node in self.c.nodes:
            node.start()
        for node in lost:
            self.join(node)
        self.expect_recovered()

    def restore(self):
        command = self.advice("no node that answers has data; .*'concordctl (restore .*?)'",
                              'concordctl member')
        self.empty(*self.c.nodes)
        self.c.ctl(command.replace('BACKUP', str(self.c.dir / 'backup')))
        self.expect_recovered()

    def test_nodes_with_join_that_lose_all_disks_are_restored(self):
        nodes = self.start()
        self.c.ctl('backup', self.c.dir / 'backup')
        self.empty(*nodes, options=['--join', ','.join(node.peer for node in nodes)])
        self.restore()

    def test_nodes_that_lose_their_disks_in_turn_are_restored(self):
        *lost, last = self.start()
        self.c.ctl('backup', self.c.dir / 'backup')
        self.empty(*lost)
        for node in lost:
            node.until_logged('member replace')
        self.empty(last)
        self.restore()

    def test_stopped_nodes_are_started_before_a_restore_is_considered(self):
        *stopped, lost = self.start()
        for node in stopped:
            node.kill()
        self.empty(lost, options=['--join', ','.join(node.peer for node in stopped)])
        self.advice('no node that answers has data; start the other nodes')
        for node in stopped:
            node.start()
        self.join(lost)
        self.expect_recovered()

    def test_status_without_a_leader_advises_no_upgrade(self):
        survivor, *_ = self.start()
        for node in self.c.nodes:
            node.kill()
        survivor.start()
        until(lambda: survivor.info()['feature_level'] == '3', 'its log is not applied yet')
        self.assertNotIn('feature level', self.c.ctl.run('status', code=5).stderr)

    def test_halted_node_is_emptied_and_replaced(self):
        node = self.start()[0]
        node.kill()
        (node.dir / 'halted').write_text("other_history: a test; see 'A node has halted'\n")
        node.start()
        self.advice(f"{node.address}: other_history.*; see 'A node has halted'")
        self.empty(node)
        self.join(node)
        self.expect_recovered()

    def test_full_disks_are_a_warning_until_space_is_freed(self):
        for node in self.c.nodes:
            node.dir.mkdir()
            node.enter = ['unshare', '--map-root-user', '--mount', 'sh', '-c',
                          'mount -t tmpfs -o size=16m small "$0" && exec "$@"', node.dir]
        if subprocess.run([*node.enter, 'true'], check=False).returncode != 0:
            self.skipTest('cannot mount a tmpfs')
        fillers = [Path(f'/proc/{node.process.pid}/root{node.dir}/filler') for node in self.start()]

        def is_reported():
            for filler in fillers:
                with contextlib.suppress(OSError), filler.open('ab') as file:
                    file.write(bytes(16 << 20))
            with contextlib.suppress(Refusal):
                node.call('SET', os.urandom(8), os.urandom(60000))
                return False
            return 'the disk is full' in self.c.ctl.run('status', code=None).stderr
        until(is_reported, 'the disks are full')
        self.advice(r'the disk is full on node \d; (.*free or add disk space)')
        self.assertIn('warning: the disk is full', self.c.ctl.run('wait-healthy').stderr)
        for filler in fillers:
            filler.unlink()
        until(lambda: node.call('SET', 'large', os.urandom(60000)), 'writes resume')
        until(lambda: 'full' not in self.c.ctl.run('wait-healthy').stderr, 'the warning ends')
        self.expect_recovered()


unittest.main()
