#!/usr/bin/python3
"""Repeated requests with a token, and fences after restores. Arguments: concordctl, concordkv."""
import time
import unittest

from testbed import Cluster, Connection, Ctl, Node, member_list, take_programs, until

CTL, PROGRAM = take_programs()


class Repeated(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(
            CTL, PROGRAM, 2, '--election-timeout-ms', '3s', '--request-timeout-ms', '1m')).start()
        cls.nodes = cls.cluster.nodes

    def n_blocked(self):
        return sum(int(node.info()['blocked_clients']) for node in self.nodes)

    def test_pop_whose_first_try_still_waits_gets_the_same_element(self):
        for other in self.nodes:
            request = ['ONCE', f'token{other.number}', 'BRPOP', 'none', 'jobs', 0]
            with Connection(self.nodes[0].port) as first, Connection(other.port) as second:
                for n, connection in enumerate((first, second), 1):
                    connection.send(request)
                    until(lambda: self.n_blocked() == n, 'the try waits')
                other.call('LPUSH', 'jobs', 'job')
                self.assertEqual([first.receive(), second.receive()], [['jobs', 'job']] * 2)
                self.assertEqual(self.n_blocked(), 0)

    def test_transaction_whose_watch_has_failed_gets_its_first_reply(self):
        def transaction(token, changes):
            c.call('WATCH', key)
            if changes:
                c.call('SET', key, c.call('GET', key))
            c.send(['MULTI'], ['ONCE', token], ['INCR', key], ['EXEC'])
            return [c.receive() for _ in range(4)][-1]

        for node in self.nodes:
            key = f'balance{node.number}'
            with Connection(node.port) as c:
                self.assertEqual(transaction(key, False), ['OK', 1])
                self.assertEqual(transaction(key, True), ['OK', 1])
                self.assertIsNone(transaction('unused', True))
                self.assertEqual(c.call('GET', key), '1')

    def test_try_that_has_waited_in_a_frozen_node_is_refused(self):
        node = next(n for n in self.nodes if n is not self.cluster.leader())
        request = ['ONCE', 'late', 'PX', 1000, 'INCR', 'paid']
        with Connection(node.port) as single, Connection(node.port) as multi:
            single.call('PING')
            node.freeze()
            single.send(request)
            multi.send(['MULTI'], request[:4], request[4:], ['EXEC'])
            time.sleep(1)
            node.resume()
            for reply in single.receive(), [multi.receive() for _ in range(4)][-1]:
                self.assertRegex(str(reply), '^CLUSTERDOWN this node was frozen')
        self.assertIsNone(node.call('GET', 'paid'))
        self.assertEqual(until(lambda: node.call(*request), 'a new connection is served'), 1)


class Restored(unittest.TestCase):
    def test_fence_rises_when_an_older_backup_is_restored_again(self):
        def fence(node):
            node.call('SET', 'lock', 'held')
            return node.call('REVISION', 'lock')

        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1)).start()
        fences, backup = [fence(cluster.leader())], cluster.dir / 'backup'
        cluster.ctl('backup', backup, '--quiet')
        for name, source in ('b', backup), ('c', cluster.dir / 'b'), ('d', backup):
            with Node(PROGRAM, cluster.dir, label=name) as node:
                Ctl(CTL)('restore', source, '--data-dir', node.dir, '--cluster-name', 'concordkv',
                         '--initial-cluster', member_list([node]))
                Ctl(CTL)('wait-healthy --nodes 1 --timeout 60', at=[node.start()])
                fences.append(fence(node))
                node.stop()
        self.assertEqual(fences, sorted(set(fences)))


unittest.main()
