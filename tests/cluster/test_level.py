#!/usr/bin/python3
"""The feature level of new clusters, and what it brings. tests/releases/test_data.py starts
clusters of each lower level, and scripts/upgrade-check has the cases with the last release.
Arguments: concordctl concordkv."""
import unittest

from testbed import Cluster, Connection, Ctl, Gateway, Node, take_programs, until

CTL, PROGRAM = take_programs()
CAP = '--feature-level-max', 3  # which means 7
RISEN = '7', '0', 'none'


def level(node):
    info = node.info('replication')
    return tuple(info['feature_level' + end] for end in ('', '_held_by', '_held_reason'))


def first_write(node):
    """Return the level of a node that has applied the write."""
    until(lambda: node.call('SET', 'first', '1'), 'a write is accepted')
    node.call('GET', 'first')
    return level(node)


class Level(unittest.TestCase):
    def test_level_of_a_new_cluster_precedes_its_first_write(self):
        for n in 1, 3:
            with self.subTest(nodes=n), Cluster(CTL, PROGRAM, n, *CAP) as c:
                for node in c.nodes:
                    node.start()
                self.assertEqual(first_write(c.nodes[0]), RISEN)
                c.nodes[0].stop()
                log = Ctl(CTL)('inspect log', c.nodes[0].dir, '--entries')
                self.assertLess(log.index('raise the feature level to 7'), log.index('"first"'))

    def test_node_reports_redis_7_4_and_has_its_options(self):
        def versions():
            return {c.call('HELLO')[3], node.info()['redis_version'],
                    *(c.call(name, 'return redis.REDIS_VERSION', 0)
                      for name in ('EVAL', 'EVAL_RO'))}

        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1)).start()
        node = cluster.nodes[0]
        c = self.enterContext(Connection(Gateway(cluster).port))
        c.call('HSET', 'h', 'novalues', 1)
        for i in 1, 2, 3:
            c.call('XADD', 's', i, 'f', i)
        c.call('XDEL', 's', 3)
        replies = {'HSCAN h 0 NOVALUES COUNT 5': ['0', ['novalues']],
                   'XREAD COUNT 5 BLOCK 0 STREAMS s none + +': [['s', [['2-0', ['f', '2']]]]]}
        self.assertEqual(versions(), {'7.4.0'})
        for line, reply in replies.items():
            self.assertEqual(c.call(*line.split()), reply)
            c.send(['MULTI'], line.split(), ['INCR', 'n'], ['EXEC'])
            self.assertEqual([c.receive() for _ in range(4)][3][0], reply)
        self.assertEqual(c.call('HSCAN', 'h', 0, 'MATCH', 'novalues')[1], ['novalues', '1'])
        c.send('XREAD BLOCK 0 STREAMS none +'.split())
        until(lambda: node.info()['blocked_clients'] == '1')
        node.call('XADD', 'none', 1, 'f', 1)
        self.assertEqual(c.receive(), [['none', [['1-0', ['f', '1']]]]])

    def test_replies_of_a_gateway_give_one_hash(self):
        def transact(n):
            client.send(['MULTI'], ['INCR', 'n'], ['MEMORY', 'STATS'], ['MEMORY', 'USAGE', 'list'],
                        ['RANDOMKEY'], ['TIME'], ['PUBLISH', 'news', n], ['EXEC'])
            count, stats, *_ = [client.receive() for _ in range(8)][-1]
            self.assertEqual((count, stats[stats.index('keys.count') + 1]), (n, 1502))

        def agree():
            infos = [node.info() for node in c.nodes]
            return len({(i['raft_applied_index'], i['state_hash']) for i in infos}) == 1

        def reload_follower():
            """Return the versions of its snapshots. Its memory then has another layout."""
            node = next(node for node in c.nodes if node is not c.leader())
            until(agree, 'all nodes have one hash')
            c.ctl('compact', at=[node])
            node.kill()
            versions = {file.read_bytes()[16] for file in node.dir.glob('snapshots/*.lz4')}
            c.start()
            return versions

        with Cluster(CTL, PROGRAM) as c:
            with Connection(Gateway(c.start()).port) as client:
                client.call('MSET', *range(6000))
                client.call('DEL', *range(0, 6000, 4))
                client.call('RPUSH', 'list', *range(1000))
                transact(1)
                self.assertIn(3, reload_follower())
                transact(2)
                until(agree, 'all nodes have one hash')

    def test_collections_survive_moves_kills_and_a_restore(self):
        elements = [str(n) for n in range(1000)]

        def assert_moved(node):
            until(lambda: node.call('GET', 'first'), 'the node serves')
            with Connection(node.port) as client:
                for db, key in (1, 'old'), (2, 'new'), (3, 'late'):
                    client.call('SELECT', db)
                    self.assertEqual(client.call('KEYS', '*'), [key])
                    self.assertEqual(client.call('LRANGE', key, 0, -1), elements)

        with Cluster(CTL, PROGRAM, 1) as c:
            node, = c.start().nodes
            first_write(node)
            node.call('RPUSH', 'old', *elements)
            c.ctl('compact')
            node.call('COPY', 'old', 'new')
            node.call('COPY', 'new', 'late')
            c.ctl('compact')
            node.call('MOVE', 'old', 1)
            node.call('MOVE', 'new', 2)
            c.ctl('compact')
            node.call('COPY', 'late', 'flushed')
            node.call('MOVE', 'late', 3)
            node.call('FLUSHDB')
            first_write(node)
            node.kill()
            assert_moved(node.start())
            c.ctl('backup', c.dir / 'backup')
            with Node(PROGRAM, c.dir, 1, label='restored') as restored:
                Ctl(CTL)('restore', c.dir / 'backup', '--data-dir', restored.dir, '--cluster-name',
                         'concordkv', '--initial-cluster', f'1={restored.peer}')
                assert_moved(restored.start())


if __name__ == '__main__':
    unittest.main()
