#!/usr/bin/python3
"""The data and headers of the status page, and the fields of INFO for dashboards; browser.py tests
what it draws. Arguments: concordctl concordkv."""
import base64
import hashlib
import re
import unittest
import urllib.error

from page_cluster import NODES, Cluster
from testbed import take_programs, until

_, PROGRAM = take_programs()
NAME = '</script>"\\é'


class Page(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(
            Cluster(PROGRAM, '--cluster-name', NAME, '--election-timeout-ms', '2000'))

    def setUp(self):
        self.leader, self.follower, self.other = self.cluster.heal()

    def info(self, node):
        return dict(re.findall(r'^(\w+):(.*)\r$', self.cluster.call(node, 'INFO'), re.M))

    def test_policy_allows_only_the_page_and_the_members(self):
        # A node that has just started learns the addresses from the next summaries.
        until(lambda: self.cluster.get(1, '/')[0]['Content-Security-Policy'].count('http://') == 2)
        headers, page = self.cluster.get(1, '/')
        policy = dict(rule.split(' ', 1) for rule in headers['Content-Security-Policy'].split('; '))
        self.assertEqual(headers.get_content_type(), 'text/html')
        self.assertEqual(policy['default-src'], "'none'")
        for tag in 'style', 'script':
            text, = re.findall(f'<{tag}>(.*?)</{tag}>', page, re.S)
            digest = base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()
            self.assertEqual(policy[f'{tag}-src'], f"'sha256-{digest}'")
        self.assertCountEqual(policy['connect-src'].split(), [
            "'self'", *(f'http://{self.cluster.node(n).http}' for n in (2, 3))])

    def test_other_origins_need_the_path_of_the_cluster(self):
        share, = {self.cluster.status(node)['share'] for node in NODES}
        self.assertEqual(self.cluster.get(2, share)[0]['Access-Control-Allow-Origin'], '*')
        for path in '/', '/status.json', '/metrics':
            self.assertNotIn('Access-Control-Allow-Origin', self.cluster.get(2, path)[0])
        with self.assertRaisesRegex(urllib.error.HTTPError, '404'):
            self.cluster.get(2, re.sub(r'-.', '-x', share))

    def test_follower_reports_the_leader_without_its_data(self):
        self.cluster.call(self.leader, 'ACL SETUSER hidden', 'SET hidden hidden', 'SAVE')
        info = self.info(self.leader)

        def is_reported():  # the summary may be from before SAVE
            member = self.cluster.member(self.leader, self.follower)
            return member['verified_index'] >= int(info['raft_applied_index']) and (
                member['role'], member['keys'], member['base_bytes'] + member['delta_bytes']
            ) == ('leader', int(info['keys']), int(self.info(self.leader)['snapshot_bytes']))
        until(is_reported)
        self.assertEqual(self.cluster.status(self.follower)['cluster'], NAME)
        for path in '/', '/status.json':
            for text in 'hidden"', 'hidden-', '/hidden', info['cluster_id'], NAME:
                self.assertNotIn(text, self.cluster.get(self.follower, path)[1])

    def test_history_has_the_requests_of_other_members(self):
        until(lambda: self.cluster.call(self.leader, *['SET a 1'] * 20) and
              any(self.cluster.status(self.follower)['history']['write_us_p99'][-1:]))

    def test_frozen_follower_is_silent_and_lags(self):
        self.cluster.node(self.other).freeze()
        for _ in range(50):  # a pipeline would be one entry
            self.cluster.call(self.leader, 'SET a 1')
        until(lambda: self.cluster.member(self.other, self.follower)['state'] != 'ready')
        until(lambda: self.cluster.member(self.other, self.follower)['lag'] >= 50)

    def test_killed_leader_is_a_change_and_gets_another_run_id(self):
        run_id = self.info(self.leader)['run_id']
        self.assertRegex(run_id, '^[0-9a-f]{40}$')
        self.assertEqual(self.info(self.leader)['run_id'], run_id)
        self.cluster.node(self.leader).kill()
        until(lambda: self.cluster.status(self.other)['changes'][-1]['leader'] != str(self.leader))
        self.assertEqual(self.cluster.member(self.leader, self.other)['state'], 'unreachable')
        self.cluster.node(self.leader).start('--advertise-http', 'localhost:1')
        until(lambda: self.cluster.member(self.leader, self.other)['page'] == 'localhost:1')
        self.assertNotEqual(self.info(self.leader)['run_id'], run_id)
        self.cluster.node(self.leader).kill()
        self.cluster.node(self.leader).start('--advertise-http', 'localhost:0')
        until(lambda: 'page' not in self.cluster.member(self.leader, self.other))
        self.cluster.node(self.leader).kill()

    def test_info_counts_each_error_reply(self):
        self.cluster.call(self.follower, 'CONFIG RESETSTAT')
        replies = self.cluster.call(self.follower, 'NONE', 'SET text a', 'INCR text', 'GET',
                                    'GETRANGE text a b', 'SELECT 99', 'ECHO -a', 'DECRBY n 5')
        self.assertEqual(replies.count('-ERR'), 5)
        self.assertEqual(self.info(self.follower)['total_error_replies'], '5')

    def test_info_fragmentation_follows_the_allocator(self):
        info = self.info(self.leader)
        if info['build'] in ('address', 'thread'):  # without jemalloc
            self.assertNotIn('mem_fragmentation_ratio', info)
            return
        self.cluster.call(self.leader, 'SETRANGE large 8000000 x')
        until(lambda: int(self.info(self.leader)['allocator_allocated']) >
              int(info['allocator_allocated']) + 3000000)
        ratio = int(info['used_memory_rss']) / int(info['allocator_allocated'])
        self.assertAlmostEqual(float(info['mem_fragmentation_ratio']), ratio, delta=0.006)
        self.cluster.call(self.leader, 'DEL large')


unittest.main()
