#!/usr/bin/python3
"""What nodes with default options keep on a large disk. Arguments: concordctl concordkv."""
import os
import unittest

from testbed import Cluster, Connection, Node, take_programs, until

CTL, PROGRAM = take_programs()


class DefaultNode(Node):
    DEFAULTS = ('--segment-bytes', '8m', '--election-timeout-ms', '2s')


def write(node, keys):
    with Connection(node.port) as client:
        for key in keys:
            client.call('SET', key, os.urandom(100000))


def write_past_snapshots(node):
    goal = int(node.info()['compactions']) + 2
    until(lambda: write(node, 'k' * 10) or int(node.info()['compactions']) >= goal, 'snapshots')


class Retention(unittest.TestCase):
    def cluster(self, n):
        return self.enterContext(Cluster(CTL, PROGRAM, n, kind=DefaultNode)).start()

    def test_leader_that_was_away_needs_no_snapshot(self):
        cluster = self.cluster(3)
        away = cluster.leader()
        away.stop()
        write_past_snapshots(cluster.leader())
        cluster.start().ctl('wait-healthy --nodes 3 --same-hash')
        self.assertNotIn('snapshot_fetch_started', away.logged())

    def test_log_stays_for_a_backup_after_a_restart(self):
        cluster = self.cluster(1)
        node, = cluster.nodes
        write(node, 'k')
        node.stop()
        cluster.start()
        oldest = min(node.dir.glob('log/*.seg'))
        write_past_snapshots(node)
        self.assertEqual((node.info()['log_first_index'], oldest.exists()), ('1', True))
        with Connection(node.port) as client:  # the reply to COMPACT follows the release
            client.call('CONCORDKV', 'COMPACT')
            self.assertNotIn('log_first_index:1\r', client.call('INFO', 'persistence'))

    def test_flushall_can_be_undone_from_the_data_directory(self):
        cluster = self.cluster(1)
        node, = cluster.nodes
        write(node, range(30))
        index = node.call('CONCORDKV', 'COMPACT')
        node.call('FLUSHALL')
        later = int(node.info()['uptime_in_seconds']) + 2
        until(lambda: int(node.info()['uptime_in_seconds']) >= later, 'the node has had ticks')
        node.stop()
        old, node.dir = node.dir, cluster.dir / 'restored'
        cluster.ctl('restore', old, '--at', index, '--data-dir', node.dir,
                    '--cluster-name', 'concordkv', '--initial-cluster', f'1={node.peer}', at=())
        cluster.start()
        self.assertEqual(node.call('DBSIZE'), 30)


unittest.main()
