#!/usr/bin/python3
"""Which cluster a gateway or a running concordctl uses when its endpoints lead to another one.
Arguments: concordctl concordkv."""
import itertools
import unittest

from testbed import Cluster, Connection, Ctl, Gateway, Node, Refusal, take_programs, until
from wrong_clock import ClockNode

CTL, PROGRAM = take_programs()


class Clusters(unittest.TestCase):
    """Each cluster holds its name in the key `name`."""

    def start(self, n=1, **how):
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, n, **how)).start()
        self.node, self.ctl = self.cluster.nodes[0], self.cluster.ctl
        self.backup, self.numbers = self.cluster.dir / 'backup', itertools.count()
        self.gateway = Gateway(self.cluster)
        self.client = self.enterContext(Connection(self.gateway.port))
        self.client.call('SET', 'name', 'first')
        self.ctl('backup', self.backup)

    def set_aside(self, *nodes):
        """Kill the nodes, and rename their directories. Returns the last one."""
        for node in nodes or self.cluster.nodes:
            node.kill()
            old = node.dir.rename(self.cluster.dir / f'old{next(self.numbers)}')
        return old

    def restore_offline(self, source, *options):
        Ctl(CTL)('restore', source, '--data-dir', self.node.dir, '--cluster-name', 'concordkv',
                 '--initial-cluster', f'1={self.node.peer}', *options)

    def expect_ignored(self, count=1):
        """The gateway refuses for longer than it waits before it follows a restore."""
        self.gateway.until_logged('cluster_ignored', count)
        until(lambda: self.gateway.page('/readyz')[2].startswith('other_cluster'))
        self.assertRaisesRegex(Refusal, '^CLUSTERDOWN .*other_cluster.*restart the gateway',
                               self.impatient.call, 'SET', 'order', 'paid')

    def start_impatient(self):
        self.impatient = Gateway(self.cluster, '--wait-ms', '5s')
        until(lambda: self.impatient.call('GET', 'name') == 'first')

    def expect_served(self, old_name, new_name, n_changes):
        self.assertEqual(self.client.call('SET', 'name', new_name, 'GET'), old_name)
        self.assertEqual(self.node.call('GET', 'name'), new_name)
        self.assertEqual(self.gateway.logged().count('cluster_changed'), n_changes)

    def test_gateway_ignores_a_new_cluster_until_its_own_is_back_or_it_restarts(self):
        self.start()
        self.start_impatient()
        own = self.set_aside()
        self.cluster.start().ctl('put name unrelated')
        self.expect_ignored()
        self.assertEqual(self.node.call('KEYS', '*'), ['name'])
        self.impatient.kill()
        self.impatient.start()
        until(lambda: self.impatient.call('GET', 'name') == 'unrelated')
        self.set_aside()
        own.rename(self.node.dir)
        self.cluster.start()
        self.expect_served('first', 'first', 0)

    def test_gateway_follows_an_online_restore_only_when_it_is_complete(self):
        self.start(3)
        self.start_impatient()
        self.set_aside()
        self.client.send(['GET', 'name'])
        self.cluster.start()
        self.node.call('IMPORT', 'RESTORE', 0, 1, 1, 0)  # as if it was interrupted
        self.expect_ignored()
        self.ctl('restore --online', self.backup)
        self.assertEqual(self.client.receive(), 'first')
        self.expect_served('first', 'second', 1)

    def test_gateway_follows_restores_of_restores_and_of_older_histories(self):
        self.start()
        self.gateway.freeze()  # it never sees the second cluster
        self.set_aside()
        self.cluster.start().ctl('restore --online', self.backup)
        self.node.call('SET', 'name', 'second')
        self.ctl('backup --any-cluster', self.backup)
        self.set_aside()
        self.restore_offline(self.backup)
        self.cluster.start()
        self.gateway.resume()
        self.expect_served('second', 'third', 1)
        self.set_aside()
        self.cluster.start().ctl('restore --online --history',
                                 min(self.backup.glob('history-*')).name, self.backup)
        self.expect_served('first', 'fourth', 2)

    def test_gateway_follows_a_salvage_and_the_new_members(self):
        self.start(3)
        self.ctl('wait-healthy --same-hash')
        others = self.cluster.nodes[1:]
        self.node.kill()
        self.set_aside(*others)
        Ctl(CTL)('salvage --majority-lost', self.node.dir)
        self.node.start()
        self.expect_served('first', 'salvaged', 1)
        for node in others:
            node.start('--join', self.node.peer)
            self.ctl('member add', node.peer, at=[self.node])
            self.ctl('member promote', node.number, at=[self.node])
        self.node.kill()
        self.assertEqual(self.client.call('GET', 'name'), 'salvaged')

    def test_gateway_ignores_a_copy_that_was_restored_long_ago(self):
        self.start(kind=ClockNode)
        self.start_impatient()
        self.set_aside()
        self.restore_offline(self.backup)
        self.node.shift(3600)
        self.cluster.start()
        self.expect_ignored()

    def test_gateway_leaves_a_recent_copy_when_its_own_cluster_is_back(self):
        self.start(3)
        self.ctl('wait-healthy --same-hash')
        others = self.cluster.nodes[1:]
        for node in others:
            node.kill()
        self.set_aside(self.node)
        self.node = self.cluster.enter_context(Node(  # the nodes cannot find its peer port
            PROGRAM, self.cluster.dir, label='copy',
            addresses=(self.node.address, self.gateway.peer, self.node.http)))
        self.restore_offline(self.backup)
        self.node.start('--initial-cluster', f'1={self.node.peer}')
        self.expect_served('first', 'copy', 1)
        for node in others:
            node.start()
        until(lambda: self.gateway.call('GET', 'name') == 'first')
        self.assertEqual(self.node.call('GET', 'name'), 'copy')

    def test_gateway_starts_with_the_cluster_of_most_endpoints(self):
        self.start(2)
        stranger = self.enterContext(Cluster(CTL, PROGRAM, 1)).start().nodes[0]
        tied = Gateway(self.cluster, at=[stranger, self.node])
        tied.until_logged('several_clusters')
        gateway = Gateway(self.cluster, at=[stranger, *self.cluster.nodes])
        self.assertEqual(gateway.call('GET', 'name'), 'first')
        gateway.until_logged(f'cluster_ignored address={stranger.address}')

    def test_shell_stays_with_its_cluster(self):
        self.start()
        shell = self.enterContext(Ctl(CTL, at=[self.node]).start('shell --timeout 2'))
        self.addCleanup(shell.kill)
        print('SET name shell', file=shell.stdin, flush=True)
        until(lambda: self.node.call('GET', 'name') == 'shell')
        self.set_aside()
        self.cluster.start()
        done = self.ctl.finish(shell, None, 'SET order paid\n')
        self.assertIn('another cluster answers', done.stderr)
        self.assertEqual(self.node.call('DBSIZE'), 0)


if __name__ == '__main__':
    unittest.main()
