#!/usr/bin/python3
"""A stop saves expensive work, and a learner reports the loss of its cluster.

Arguments: concordctl, concordkv."""
import unittest

from testbed import Cluster, Connection, take_programs, until

CTL, PROGRAM = take_programs()


class LongLife(unittest.TestCase):
    def test_stop_after_expensive_entries_starts_a_snapshot(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1, '--request-timeout-ms', '1m')).start()
        node = cluster.nodes[0]
        node.call('ZADD', 'a', *[word for i in range(10000) for word in (i, f'member{i}')])

        def has_worked():
            for _ in range(5):
                node.call('ZUNIONSTORE', 'ranking', 2, 'a', 'a')
            info = node.info()
            self.assertGreaterEqual(int(info['restart_estimate_ms']),
                                    int(info['compaction_pending_work_ms']))
            return int(info['compaction_pending_work_ms']) >= 500
        until(has_worked, 'the entries have taken 500 ms')
        node.stop()
        # On a machine that stalls, the work can reach 2 s first.
        self.assertRegex(node.logged(), r'snapshot_started .* reason=(stop|work)')
        cluster.start()
        self.assertEqual(node.call('ZSCORE', 'ranking', 'member7'), '14')

    def test_learner_without_its_cluster_ends_its_waiters(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 2, '--request-timeout-ms', '1m')).start()
        voter, learner = cluster.nodes

        def demote():
            """A leader cannot be demoted, and a busy machine may elect it at any time."""
            if learner.info()['raft_role'] == 'leader':
                learner.call('CONCORDKV', 'LEADER', 'TRANSFER')
            return voter.call('CONCORDKV', 'MEMBER', 'DEMOTE', learner.number) == 'OK'
        until(demote, 'the node is demoted')
        until(lambda: learner.info()['raft_role'] == 'learner', 'the node is a learner')
        with Connection(learner.port) as waiter, Connection(learner.port) as subscriber:
            subscriber.call('SUBSCRIBE', 'news')
            waiter.send(['BLPOP', 'jobs', 0])
            until(lambda: learner.info()['blocked_clients'] == '1', 'the client waits')
            voter.kill()
            learner.call('CONFIG', 'SET', 'request-timeout-ms', 200)
            until(lambda: learner.info()['master_link_status'] == 'down', 'the link is down')
            until(lambda: learner.info()['pubsub_channels'] == '0', 'the subscriber is closed')
            until(lambda: learner.info()['blocked_clients'] == '0', 'the waiter is answered')
        self.assertEqual(learner.info()['raft_leader_id'], '0')
        self.assertIn('no_leader', str(learner.page('/readyz')))


if __name__ == '__main__':
    unittest.main()
