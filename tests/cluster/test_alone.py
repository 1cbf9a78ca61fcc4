#!/usr/bin/python3
"""No member of a larger cluster runs with settings that would begin a cluster of one.
Arguments: concordctl concordkv."""
import os
import re
import shutil
import unittest

from testbed import WAIT_S, Cluster, Node, Refusal, member_list, take_programs, until

CTL, PROGRAM = take_programs()
LONG_WAIT = '--bootstrap-wait-ms', '10m'


class Unnumbered(Node):
    def command(self, *options):
        return super().command(*options, '--id', 0)


class Alone(unittest.TestCase):
    def cluster(self, n):
        self.c = self.enterContext(Cluster(CTL, PROGRAM, n)).start()
        self.c.nodes[0].call('SET', 'order', 'paid')
        return self.c.nodes

    def advice(self, text):
        """Return the addresses that a refusal gives, as an option and as a variable."""
        found = re.search(r'restart it with --join=(\S+) or CONCORDKV_JOIN=\1\b', text)
        self.assertTrue(found, text)
        return found[1]

    def refusal(self, node, *options):
        node.log.write_text('')
        node.start(*options)
        until(lambda: not node.is_running(), f'{node} exits')
        self.assertNotEqual(node.process.wait(WAIT_S), 0)
        return self.advice(node.logged())

    def expect_waiting(self, node):
        until(lambda: node.info()['raft_role'] == 'waiting')
        self.assertRaisesRegex(Refusal, 'has no data', node.call, 'SET', 'order', 'lost')

    def test_member_is_rejected_until_it_follows_the_advice(self):
        first, *rest = self.cluster(3)
        first.stop()
        first.options = ['--bootstrap-wait-ms', 0]
        files = {path: path.read_bytes() for path in first.dir.rglob('*') if path.is_file()}
        for options in (), ('--initial-cluster', member_list([first])):
            join = self.refusal(first, *options)
            self.assertEqual(join, ','.join(node.peer for node in rest))
        self.assertTrue(files == {path: path.read_bytes() for path in files})
        (first.dir / 'members').unlink()
        self.assertEqual(self.refusal(first), join)
        first.start(env={**os.environ, 'CONCORDKV_JOIN': join})
        self.c.ctl('wait-healthy --nodes 3')

        for node in self.c.nodes:
            node.kill()
        shutil.rmtree(first.dir)
        self.expect_waiting(first.start(f'--join={join}'))
        for node in rest:
            node.start()
        self.c.ctl('member replace 1')
        self.assertEqual(first.call('GET', 'order'), 'paid')

    def test_member_without_an_id_starts_only_with_its_data(self):
        first, *_ = self.cluster(3)
        first.stop()
        bare = self.c.add(Unnumbered(PROGRAM, self.c.dir, 1, label=first.label,
                                     addresses=(first.address, first.peer, first.http)))
        self.c.start()
        bare.kill()
        shutil.rmtree(bare.dir)
        self.assertNotEqual(bare.start().process.wait(WAIT_S), 0)
        self.assertIn('its first start needs --id', bare.logged())

    def test_only_node_gains_a_member_only_with_join(self):
        first, = self.cluster(1)
        new = self.enterContext(Node(PROGRAM, self.c.dir, 2, '--join', first.peer)).start()
        until(new.info)
        for words in ('add', new.peer), ('replace', 1, new.peer):
            join = self.advice(self.c.ctl('member', *words, code=3))
        self.assertNotIn('learner', self.c.ctl('member list'))
        new.kill()
        first.stop()
        first.start(f'--join={join}')
        until(lambda: first.call('CONCORDKV', 'MEMBER', 'ADD', 2, new.peer))
        first.stop()
        self.assertEqual(self.refusal(first), new.peer)  # a seat counts
        first.start(f'--join={join}')
        self.c.ctl('member remove 2')
        first.stop()
        self.c.start()
        self.assertEqual(first.call('GET', 'order'), 'paid')

    def test_empty_node_that_meets_its_cluster_is_rejected(self):
        first, *rest = self.cluster(3)
        first.kill()
        shutil.rmtree(first.dir)
        first.options = ['--initial-cluster', member_list([first])]
        join = self.refusal(first, *LONG_WAIT)
        for node in rest:
            node.freeze()
        self.refusal(first, '--bootstrap-wait-ms', 0)
        for node in rest:
            node.resume()
        first.start(f'--join={join}')
        self.c.ctl('member replace 1')
        self.assertEqual(first.call('GET', 'order'), 'paid')


if __name__ == '__main__':
    unittest.main()
