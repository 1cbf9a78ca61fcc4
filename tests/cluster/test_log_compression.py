#!/usr/bin/python3
"""Compressed logs with real nodes.
Arguments: concordctl concordkv."""
import json
import unittest

from testbed import Cluster, Ctl, take_programs, until

CTL, PROGRAM = take_programs()


def value(i):
    return f'job {i} is waiting; ' * 6000


def write(node, numbers):
    """Each value takes about a tenth of a segment."""
    for i in numbers:
        node.call('SET', i, value(i))


def versions(node):
    return {file.read_bytes()[8] for file in node.dir.glob('log/*.seg')}


def until_compressed(node):
    """Overwrite key 0 until a segment may hold compressed frames."""
    until(lambda: write(node, [0]) or 3 in versions(node), 'a segment has version 3')


class LogCompression(unittest.TestCase):
    def test_log_is_plain_without_compression(self):
        with Cluster(CTL, PROGRAM, 1, '--compression', 'no') as c:
            node, = c.start().nodes
            write(node, range(30))
            self.assertGreater(len([*node.dir.glob('log/*.seg')]), 2)
            self.assertEqual(versions(node), {2})
            node.call('CONFIG', 'SET', 'compression', 'auto')
            until_compressed(node)

    def test_compressed_log_serves_restarts_followers_and_tools(self):
        with Cluster(CTL, PROGRAM) as c:
            leader = c.start().leader()
            late, other = (node for node in c.nodes if node is not leader)
            until_compressed(leader)
            late.kill()
            write(leader, range(40))
            for node in leader, other:
                node.kill()  # so that the entries are only on disk

            found = json.loads(Ctl(CTL)('inspect log -o json', leader.dir))['segments']
            self.assertEqual(found[0]['raw_bytes'], found[0]['stored_bytes'])
            self.assertEqual(sum(s['compressed_frames'] > 0 for s in found), len(found) - 1)
            self.assertGreater(found[-1]['raw_bytes'], 10 * found[-1]['stored_bytes'])
            restored = Ctl(CTL)('restore -o json --cluster-name new --initial-cluster',
                                '1=127.0.0.1:1', leader.dir, '--data-dir', c.dir / 'restored')
            self.assertEqual(json.loads(restored)['keys'], 40)

            c.start()
            self.assertEqual([late.call('GET', i) for i in range(40)], [*map(value, range(40))])


if __name__ == '__main__':
    unittest.main()
