#!/usr/bin/python3
"""The counters of written and sent bytes agree with the files and the connections, in INFO, the
metrics and `concordctl stats`. Arguments: concordctl concordkv."""
import json
import random
import types
import unittest
from unittest import mock

import testbed
from testbed import ZONE_S, Cluster, take_programs, until

CTL, PROGRAM = take_programs()
BLOCK, SEGMENT = 4096, 1 << 20
N_VALUES, VALUE = 24, 200_000


class CountingPort(testbed.DelayedPort):
    sizes = []  # of all that these ports have passed on

    def copy(self, source, sink):
        def recv(size):
            data = source.recv(size)
            self.sizes.append(len(data))
            return data
        super().copy(types.SimpleNamespace(recv=recv), sink)


def numbers(node):
    return {name: int(value) for name, value in node.info().items() if value.isdigit()}


def link(node):
    return {name: int(value) for name, value in
            (pair.split('=') for pair in node.info()['raft_link0'].split(',')) if name != 'disk'}


def sizes(node, pattern):
    return sum(path.stat().st_size for path in node.dir.glob(pattern))


class ByteCounts(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        with mock.patch('testbed.DelayedPort', CountingPort):
            cls.cluster = cls.enterClassContext(Cluster(
                CTL, PROGRAM, 2, '--election-timeout-ms', '5s', '--log-retention-s', 3600,
                delay_s=ZONE_S))
        cls.leader = cls.cluster.start().leader()
        for node in cls.cluster.nodes:
            until(lambda n=node: numbers(n)['feature_level'] >= 7)
        # A third of each value does not compress.
        for i in range(N_VALUES):
            cls.leader.call('SET', i, random.Random(i).randbytes(VALUE // 3).ljust(VALUE))
        cls.cluster.ctl('compact')

    def test_log_agrees_with_its_files(self):
        def agrees():
            n = numbers(self.leader)
            # The frames of a segment follow its header, and are followed by zeroes.
            used = sum((len(path.read_bytes().rstrip(b'\0')) - 1) // BLOCK * BLOCK
                       for path in self.leader.dir.glob('log/*.seg'))
            files = sizes(self.leader, 'log/*.seg') + sizes(self.leader, 'log/pool/*.free')
            # Founding the cluster writes a few frames and up to two files that are not counted.
            return (0 <= used - n['log_stored_bytes'] - n['log_padding_bytes'] <= 4 * BLOCK and
                    files - n['log_zeroed_bytes'] in (SEGMENT, 2 * SEGMENT) and n)
        n = until(agrees, 'the counters agree with the files')
        self.assertAlmostEqual(n['log_raw_bytes'] / (N_VALUES * VALUE), 1, delta=0.02)
        self.assertLess(n['log_stored_bytes'], 0.6 * n['log_raw_bytes'])
        self.assertGreater(n['log_zeroed_bytes'], 0)

    def test_links_agree_with_the_connections(self):
        # Handshakes and the reports for the status page are not counted.
        until(lambda: 0.9 < sum(link(node)['sent_bytes'] for node in self.cluster.nodes) /
              sum(CountingPort.sizes) <= 1, 'the counters agree with the connections')
        sent = link(self.leader)
        self.assertGreater(sent['raw_bytes'], N_VALUES * VALUE)
        self.assertGreater(sent['raw_bytes'] - sent['sent_bytes'], N_VALUES * VALUE / 2)

    def test_stats_and_metrics_agree_with_info(self):
        def read_info():
            return {**numbers(self.leader), **link(self.leader)}
        before = read_info()
        text = self.cluster.ctl('stats --interval 10ms --bytes', at=[self.leader])
        self.assertEqual(text.count('\nBytes '), 4, text)
        stats = json.loads(self.cluster.ctl('stats --interval 10ms -o json', at=[self.leader]))
        metrics = dict(line.split(' ') for line in self.leader.page('/metrics')[2].splitlines()
                       if line[0] != '#')
        after = read_info()
        self.assertGreater(before['snapshot_base_raw_bytes'], before['snapshot_base_stored_bytes'])
        self.assertEqual([row['peer_id'] for row in stats['links']], [after['id']])
        series = {f'log_{form}_bytes': ('log_bytes', f'log_{form}_bytes_total')
                  for form in ('raw', 'stored', 'padding', 'zeroed')}
        series |= {f'snapshot_{kind}_{form}_bytes':
                   ('snapshot_bytes', f'snapshot_{form}_bytes_total{{kind="{kind}"}}')
                   for kind in ('base', 'delta', 'merge') for form in ('raw', 'stored')}
        series |= {f'{form}_bytes': ('links', f'peer_{form}_bytes_total{{peer="{after["id"]}"}}')
                   for form in ('raw', 'sent')}
        for field, (table, metric) in series.items():
            for value in stats[table][0][field], int(metrics['concordkv_' + metric]):
                self.assertTrue(before[field] <= value <= after[field], field)


class FetchedBytes(unittest.TestCase):
    def test_base_and_delta_agree_with_their_files(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 3, '--trailing-entries', 1))
        leader = cluster.start().leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        follower.kill()
        others = [node for node in cluster.nodes if node is not follower]
        for n_values in 8, 1:  # more than a segment; then a delta
            for i in range(n_values):
                leader.call('SET', i, random.randbytes(VALUE))
            cluster.ctl('compact', at=others)
        follower.start().until_logged('snapshot_loaded')
        n = numbers(follower)
        for kind in 'base', 'delta':
            self.assertGreater(size := sizes(follower, f'snapshots/*{kind}*'), VALUE)
            # A late chunk is requested again, and then counts twice.
            self.assertGreaterEqual(n[f'snapshot_fetched_{kind}_bytes'], size)
            self.assertEqual(numbers(leader)[f'snapshot_fetched_{kind}_bytes'], 0)


if __name__ == '__main__':
    unittest.main()
