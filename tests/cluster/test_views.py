#!/usr/bin/python3
"""INFO, the metrics, the page's data, status and doctor report what a client experiences.
Arguments: concordctl concordkv."""
import json
import os
import re
import signal
import socket
import subprocess
import unittest

from testbed import Cluster, Ctl, DelayedPort, Gateway, Refusal, take_programs, until

CTL, PROGRAM = take_programs()


def page(node):
    return json.loads(node.page('/status.json')[2])


def metric(node, name):
    return float(re.search(f'^concordkv_{re.escape(name)} (.*)', node.page('/metrics')[2], re.M)[1])


def findings(cluster, check):
    report = json.loads(cluster.ctl.run('doctor -o json', code=3).stdout)
    return [f'{f["problem"]}; {f["advice"]}' for f in report['findings'] if f['check'] == check]


class Views(unittest.TestCase):
    def start(self, n, *options):
        return self.enterContext(Cluster(CTL, PROGRAM, n, *options)).start()

    def assert_closed(self, c, cause, error):
        node = c.nodes[0]
        node.call('CONFIG', 'RESETSTAT')
        for _ in range(3):
            self.assertRaisesRegex(Refusal, f'^{error}', node.call, 'SET', 'k', 'v')
        self.assertEqual(metric(node, 'request_errors_total{reason="refused"}'), 3)
        self.assertEqual((page(node)['closed_by'], metric(node, 'closed')), (cause, 1))
        status = c.ctl.run('status -o json')
        self.assertEqual(json.loads(status.stdout)[0]['closed_by'], cause)
        self.assertRegex(status.stderr, f'are refused .*{cause}')
        self.assertEqual(len(findings(c, cause)), 1)
        self.assertEqual(node.page('/readyz')[0], 200)  # the tool must still reach the node

    def test_unfinished_restore_and_move_are_reported(self):
        c = self.start(1)
        node = c.nodes[0]
        node.call('IMPORT', 'RESTORE', 0, 7, 1, 0)
        self.assert_closed(c, 'restore', 'LOADING')
        node.call('IMPORT', 'DROP', 7)
        self.assertNotIn('closed_by', page(node))
        self.assertEqual((c.ctl.run('status').stderr, metric(node, 'closed')), ('', 0))
        node.call('IMPORT', 'BEGIN', 7, 8)
        self.assert_closed(c, 'move', 'READONLY')
        until(lambda: any(page(node)['history']['failures_per_s']) or
              self.assertRaises(Refusal, node.call, 'DEL', 'k'), 'the chart has failures')

    def test_refusal_counts_once_on_the_node_of_its_client(self):
        c = self.start(2, '--election-timeout-ms', '1s')
        leader = c.leader()
        follower, = (node for node in c.nodes if node is not leader)
        leader.call('SETRANGE', 'ballast', 4000000, 'x')
        c.ctl('config set memory-max 1m')
        for words in ['SET', 'k', 'v'], ['EVAL', 'return redis.call("SET", "k", "v")', 0]:
            self.assertRaisesRegex(Refusal, '^OOM', follower.call, *words)
        self.assertRaisesRegex(Refusal, '^WRONGTYPE', follower.call, 'LLEN', 'ballast')
        self.assertEqual([metric(node, 'request_errors_total{reason="refused"}')
                          for node in (leader, follower)], [0, 2])

    def test_compact_reports_its_files_and_the_freed_log(self):
        c = self.start(1, '--segment-bytes', '8m')
        node = c.nodes[0]
        for key in range(20):
            node.call('SET', key, os.urandom(100000))

        def compact(kind):
            row, = json.loads(c.ctl('compact -o json'))
            size = sum(f.stat().st_size for f in node.dir.glob(f'snapshots/{kind}-*'))
            self.assertEqual((row['kind'], row['written_bytes']), (kind, size))
            return row['freed_bytes']
        c.ctl('config set trailing-entries 10')
        self.assertAlmostEqual(compact('base'), 1000000, delta=99000)
        node.call('SET', 0, 'new')
        self.assertAlmostEqual(compact('delta'), 100000, delta=20000)
        self.assertEqual(compact('none'), 0)
        node.call('ACL', 'SETUSER', 'blind', 'on', '>secret', '+@all', '-info')
        self.assertRegex(c.ctl('compact --user blind', env={'CONCORDKV_PASSWORD': 'secret'}),
                         r' \d+( +-){4}\n')

    def test_interrupted_handshake_is_not_reported_as_a_timeout(self):
        with socket.create_server(('127.0.0.1', 0)) as silent, subprocess.Popen(
                [CTL, 'compact', '--tls', '-e', f'127.0.0.1:{silent.getsockname()[1]}'],
                stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as ctl:
            silent.settimeout(60)
            with silent.accept()[0]:
                ctl.send_signal(signal.SIGINT)
                self.assertRegex(ctl.communicate(timeout=60)[1], '[Ii]nterrupted')

    def is_ready_and_not_sick(self, node):
        status, _, reason = node.page('/readyz')
        self.assertNotIn('sick', reason)
        return status == 200

    def test_slow_leader_is_named_with_its_cause_and_stays_ready(self):
        c = self.enterContext(Cluster(CTL, PROGRAM, 3, '--election-timeout-ms', '1s'))
        near, other, far = c.nodes
        link = c.enter_context(DelayedPort(far.peer_port, 0))
        for node in c.nodes:
            node.options += ['--initial-cluster', f'1={near.peer},2={other.peer},3={link.address}']
        far.options += ['--replace-sick-leader', 'no']
        c.start().ctl('leader transfer', far.number)
        link.delay_s = 0.1
        until(lambda: metric(far, 'voter_sick{voter="3",cause="link"}'))
        self.assertRegex(findings(c, 'sick')[-1], '^node 3 .* still leads; .*leader transfer')
        far.call('CONFIG', 'SET', 'replace-sick-leader', 'yes')
        until(lambda: page(near)['changes'][-1].get('reason') == 'slow')
        until(lambda: 'node 3 is sick: its link is slow' in c.ctl.run('status', code=None).stderr)
        self.assertRegex(c.ctl.run('status').stderr, 'one more failure would stop or slow .*\n'
                                                     '.*node 3 lost the leadership .* was faster')
        self.assertEqual(page(near)['members'][2]['sickness'], 'link')
        self.assertEqual([metric(near, name) for name in (
            'voter_sick{voter="3",cause="link"}', 'failures_tolerated')], [1, 0])
        # A follower counts a failure if the new leader's messages precede the old one's reason.
        self.assertEqual(metric(c.leader(), 'leader_changes_total{reason="slow"}'), 1)
        until(lambda: self.is_ready_and_not_sick(far), 'the former leader follows')
        doctor = c.ctl('doctor', code=3)
        self.assertRegex(doctor, 'note: node 3 is sick.* --leader-priority 0')
        self.assertNotIn('sick (', doctor)  # a follower may be far away by design
        far.call('CONFIG', 'SET', 'leader-priority', 0)
        until(lambda: metric(near, 'failures_tolerated') == 1, 'the advice works')
        self.assertEqual(findings(c, 'options'), [])
        far.kill()
        until(lambda: 'would stop the cluster: node 3 is absent' in c.ctl.run('status').stderr)

    def test_restored_session_is_no_finding_and_a_reader_is_listed(self):
        old = self.start(1)
        Gateway(old).call('SET', 'k', 'v')
        old.ctl('backup', old.dir / 'backup')
        c = self.enterContext(Cluster(CTL, PROGRAM, 1))
        node = c.nodes[0]
        Ctl(CTL)('restore --cluster-name concordkv', old.dir / 'backup', '--data-dir', node.dir,
                 '--initial-cluster', f'1={node.peer}')
        gateway = Gateway(c.start())

        def listed():
            return sorted((g['state'], g['restored'], int(g['id'], 16) != 0)
                          for g in json.loads(c.ctl('gateway list -o json')))
        self.assertEqual(gateway.call('GET', 'k'), 'v')
        self.assertEqual(listed(), [('connected', 0, False), ('disconnected', 1, True)])
        self.assertEqual([g['restored'] for g in page(node)['gateways']], [1, 0])
        self.assertEqual(findings(c, 'gateways'), [])
        gateway.call('SET', 'k', 'w')
        self.assertEqual(listed(), [('connected', 0, True), ('disconnected', 1, True)])
        gateway.kill()
        until(lambda: findings(c, 'gateways'), 'a gateway of this cluster has died')


unittest.main()
