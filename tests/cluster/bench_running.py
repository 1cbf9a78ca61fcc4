#!/usr/bin/python3
"""concordkv-bench measures a running cluster with TLS and a password: it reports
each change of leader, leaves no key, and fails if requests are refused.
Argument: the program."""
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
import unittest
import xml.etree.ElementTree as tree
from pathlib import Path

from testbed import WAIT_S, Cluster, Ctl, Gateway, last_values, until

BENCH = Path(sys.argv.pop(1)).resolve()
CTL = BENCH.with_name('concordctl')
ROOT = Path(__file__).resolve().parents[2]
LOAD = ['--rate', '300', '--keys', '20', '--warm-up', '0', '--connections', '6',
        '--timeout', '20s']


class Running(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.dir = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        subprocess.run([ROOT / 'scripts/certificates', cls.dir], check=True,
                       capture_output=True)
        cls.cluster = cls.enterClassContext(Cluster(
            CTL, BENCH.with_name('concordkv'), 3, '--segment-bytes', '4m',
            '--tls-cert-file', cls.dir / 'node.crt', '--tls-key-file', cls.dir / 'node.key',
            '--password-file', cls.dir / 'password', '--election-timeout-ms', '1000'))
        cls.first = cls.cluster.nodes[0].address
        cls.plain = {k: v for k, v in os.environ.items() if not k.startswith('CONCORDKV_')}
        cls.env = dict(cls.plain, CONCORDKV_CACERT=cls.dir / 'ca.crt',
                       CONCORDKV_PASSWORD_FILE=cls.dir / 'password',
                       CONCORDKV_ENDPOINTS=','.join(node.address for node in cls.cluster.nodes))
        cls.ctl = cls.cluster.ctl = Ctl(CTL, '--timeout', WAIT_S, env=cls.env)
        for node in cls.cluster.nodes:
            node.start(env=cls.plain)

    def setUp(self):
        self.ctl('wait-healthy', '--nodes', '3')
        self.ctl('exec', 'FLUSHALL')
        self.ctl('put', 'bench:k0', 'mine')
        self.out = self.dir / self.id()

    def begin(self, *options, env=None):
        bench = self.enterContext(subprocess.Popen(
            [BENCH, *last_values([*LOAD, *options])], env=env or self.env, text=True,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(bench.kill)
        return bench

    def await_line(self, bench, text):
        self.assertTrue(any(text in line for line in bench.stderr), f'no {text}')

    def finish(self, bench, code, text=''):
        out, errors = bench.communicate(timeout=120)
        self.assertEqual(bench.returncode, code, out + errors)
        self.assertIn(text, out + errors)
        self.assertEqual(self.ctl('scan'), 'bench:k0\n')
        self.assertEqual(self.ctl('get', 'bench:k0'), 'mine\n')
        return out

    def changes(self):
        report = json.loads((self.out / 'report.json').read_text())
        self.assertTrue(report['valid'], report['verdict'])
        changes = [o for o in report['occurrences'] if o['new_leader']]
        self.assertEqual(report['leader_changes'], len(changes))
        labels = tree.parse(self.out / 'chart.svg').findall('.//*[@class="name"]')
        self.assertEqual(len(labels), len(report['occurrences']))
        return changes

    def test_own_backlog_is_reported(self):
        bench = self.begin('--duration', '3s', '--out', self.out)
        self.await_line(bench, 'measuring')
        bench.send_signal(signal.SIGSTOP)
        time.sleep(1.5)
        bench.send_signal(signal.SIGCONT)
        self.finish(bench, 0, 'the latencies include a backlog')
        self.assertIn('the latencies include a backlog', (self.out / 'report.txt').read_text())
        stop = json.loads((self.out / 'report.json').read_text())['longest_stop']
        self.assertGreater(stop['ms'], 1000)
        texts = tree.parse(self.out / 'chart.svg').findall('.//*[@class="warning"]/*')
        self.assertIn('the latencies include a backlog', ' '.join(text.text for text in texts))

    def test_leader_killed_and_frozen_by_hand_is_reported(self):
        cause = self.dir / 'cause'
        bench = self.begin('--until-stopped', '--out', self.out, '--mix', 'get=1,set=1,incr=1',
                           '--cause-file', cause)
        self.await_line(bench, 'measuring')
        killed = self.cluster.leader()
        cause.write_text('kill\n')  # it stays, but names only the first change
        killed.kill()
        self.await_line(bench, 's: kill: node')
        killed.start(env=self.plain)
        self.ctl('wait-healthy', '--nodes', '3')
        frozen = self.cluster.leader()
        frozen.freeze()
        self.addCleanup(frozen.resume)
        self.await_line(bench, 'leader-silent')
        frozen.resume()
        bench.send_signal(signal.SIGINT)
        table = self.finish(bench, 0, 'changes of leader: ')
        self.assertIn('no read succeeded | other stalls\n', table)
        outages = {(c['fault'], c['node']): c['write_outage_ms'] for c in self.changes()}
        self.assertEqual([c['fault'] for c in self.changes() if c['cause'] == 'kill'],
                         ['leader-lost'])
        self.assertIn('leader killed', (self.out / 'chart.svg').read_text())
        self.assertGreater(outages['leader-lost', killed.number], 0)
        self.assertGreater(outages['leader-silent', frozen.number], 100)

    def test_period_and_requests_that_a_run_lacks_are_left_out(self):
        bench = self.begin('--until-stopped', '--mix', 'set=1')
        self.await_line(bench, 'measuring')
        killed = self.cluster.leader()
        killed.kill()
        self.addCleanup(killed.start, env=self.plain)
        self.await_line(bench, 'leader-lost')
        bench.send_signal(signal.SIGINT)
        table = self.finish(bench, 0)
        self.assertRegex(table, r'\nleader-lost +\| +\S+ +\S+ +- \|')
        self.assertNotIn('no read', table)

    def test_transfers_through_one_node_are_reported(self):
        password = (self.dir / 'password').read_text().strip()
        url = f'rediss://:{password.replace("/", "%2F")}@{self.first}/3'
        self.finish(self.begin('-e', url, '--cacert', self.dir / 'ca.crt', '--out', self.out,
                               '--fault', 'transfer:4', '--hold', '50ms', '--gap', '100ms',
                               '--value-bytes', '40k', '--rate', '100', env=self.plain), 0)
        transfers = [c for c in self.changes() if c['fault'] == 'transfer']
        self.assertEqual(len(transfers), 4)
        self.assertFalse(any(c['observed'] or c['node'] == c['new_leader'] for c in transfers))
        self.assertEqual(self.ctl('scan', '--db', '3'), '')

    def test_plain_gateway_of_nodes_with_tls_is_measured(self):
        gateway = Gateway(self.cluster, '--cacert', self.dir / 'ca.crt')
        self.addCleanup(gateway.stop)
        self.finish(self.begin('--gateway', f'redis://:secret@{gateway.address}'), 2, 'the login')
        self.finish(self.begin('--gateway', f'redis://{gateway.address}', '--duration', '500ms'), 0)

    def test_first_writes_and_last_reads_are_announced_or_limited(self):
        options = ('--rate', '15', '--duration', '1s', '--out', self.out)
        self.finish(self.begin(*options), 0, 'warning: 20 keys are written first and read last')
        self.finish(self.begin(*options, '--setup-rate', '100'), 0)
        lines = map(json.loads, (self.out / 'history.jsonl').read_text().splitlines())
        starts = sorted(line['start'] for line in lines if 'op' in line)
        for phase in starts[:20], starts[-20:]:
            self.assertGreater(phase[-1] - phase[0], 18 * 10_000_000)

    def test_option_that_changes_during_the_run_is_reported(self):
        bench = self.begin('--until-stopped')
        self.await_line(bench, 'measuring')
        self.addCleanup(self.ctl, 'config', 'set', 'sync', 'always')
        self.ctl('config', 'set', 'sync', 'batch', '--endpoints', self.first)
        bench.send_signal(signal.SIGINT)
        text = bench.communicate(timeout=120)[0]
        self.assertIn('sync always or batch', text)
        self.assertIn('node 1 changed from always to batch; node 2 had always', text)

    def test_interrupted_run_deletes_its_keys(self):
        bench = self.begin('--duration', '1h')
        self.await_line(bench, 'measuring')
        self.assertEqual(self.ctl('exec', 'DBSIZE'), '21\n')
        bench.terminate()
        self.finish(bench, 2, 'interrupted')

    def test_hangup_deletes_the_keys(self):
        self.addCleanup(signal.signal, signal.SIGHUP, signal.signal(signal.SIGHUP, signal.SIG_DFL))
        bench = self.begin('--duration', '1h')
        self.await_line(bench, 'measuring')
        for _ in range(200):  # a repeated signal must not stop the deletion
            bench.send_signal(signal.SIGHUP)
            time.sleep(0.001)
        self.finish(bench, 2, 'interrupted')

    def test_hangup_under_nohup_is_ignored(self):
        self.addCleanup(signal.signal, signal.SIGHUP, signal.signal(signal.SIGHUP, signal.SIG_IGN))
        bench = self.begin('--duration', '1s')
        self.await_line(bench, 'measuring')
        bench.send_signal(signal.SIGHUP)
        self.finish(bench, 0)

    def test_full_memory_ends_the_first_writes(self):
        def count_refusals():
            return sum(map(int, re.findall(r'errorstat_OOM:count=(\d+)', ''.join(
                self.ctl('--direct exec INFO errorstats', at=[node])
                for node in self.cluster.nodes))))

        self.addCleanup(until, lambda: all(
            'maxmemory_human:1.00M' not in self.ctl('--direct exec INFO memory', at=[node])
            for node in self.cluster.nodes))
        self.addCleanup(self.ctl, 'config set memory-max 0')
        self.ctl('config set memory-max 1m')
        before = count_refusals()
        self.finish(self.begin('--keys', '5000', '--value-bytes', '10k'), 3, 'do not fit')
        self.assertIn(count_refusals() - before, range(1, 13))  # those that were in flight

    def test_node_that_is_frozen_at_the_end_fails_the_run(self):
        bench = self.begin('--until-stopped', '--mix', 'set=1', '--timeout', '2s')
        self.await_line(bench, 'measuring')
        frozen = self.cluster.leader()
        frozen.freeze()
        self.addCleanup(frozen.resume)
        self.await_line(bench, 'leader-silent')
        bench.send_signal(signal.SIGINT)
        errors = bench.communicate(timeout=120)[1]
        self.assertEqual(bench.returncode, 2, errors)
        self.assertIn('may still write keys', errors)

    def test_host_after_h_is_rejected(self):
        self.finish(self.begin('-h', '127.0.0.1'), 2, 'is not an option')

    def test_option_with_two_values_is_rejected(self):
        self.finish(self.begin('--duration=1ms', '--seed=1', '--seed=2'), 2, 'given twice')

    def test_examples_of_the_help_succeed(self):
        examples = re.findall(r'^  concordkv-bench -e 127.0.0.1:7001 (.*)',
                              subprocess.check_output([BENCH, '--help'], text=True), re.M)
        self.assertTrue(examples)
        for example in examples:
            words = [self.out if word == 'results' else word for word in example.split()]
            has_end = '--fault' in words or '--until-stopped' in words
            shorter = ['--hold', '50ms', '--gap', '100ms'] if has_end else ['--duration', '300ms']
            bench = self.begin('-e', self.first, *words, *shorter)
            if '--until-stopped' in words:
                self.await_line(bench, 'measuring')
                self.ctl('leader', 'transfer')
                bench.send_signal(signal.SIGINT)
            self.finish(bench, 0, 'changes of leader: ')

    def test_rate_that_is_not_reached_is_named(self):
        self.finish(self.begin('--rate', '1000000', '--connections', '1', '--mix', 'set=1',
                               '--duration', '1200ms'), 0, 'of 1000000 requests per second')

    def test_refused_requests_fail_the_run(self):
        self.ctl('exec', 'ACL', 'SETUSER', 'app', 'on', '>sesame', '~app:*', '+get', '+set',
                 '+del')
        self.ctl('wait-healthy', '--nodes', '3', '--same-hash')
        (self.dir / 'app').write_text('sesame')
        app = ['--user', 'app', '--password-file', self.dir / 'app', '--duration', '300ms']
        self.finish(self.begin(*app), 3, 'every write was refused: NOPERM')
        self.finish(self.begin(*app, '--mix', 'push=1,pop=1', '--warm-up', '3s'), 3,
                    'every write was refused: NOPERM')
        self.finish(self.begin(*app, '--prefix', 'app:', '--mix', 'get=1,incr=1'), 3,
                    'requests were refused')
        self.finish(self.begin(*app, '--prefix', 'app:'), 0, 'refuse INFO and ROLE')
        self.ctl('exec', 'ACL', 'SETUSER', 'app', '+info')
        self.ctl('wait-healthy', '--nodes', '3', '--same-hash')
        self.finish(self.begin(*app, '--prefix', 'app:'), 0, 'sync always; the others are unknown')

    def test_wrong_credentials_are_named(self):
        for change, cause in (({'CONCORDKV_PASSWORD_FILE': ''}, 'NOAUTH'),
                              ({'CONCORDKV_PASSWORD_FILE': self.dir / 'cluster-secret'},
                               'WRONGPASS'),
                              ({'CONCORDKV_CACERT': ''}, 'cannot trust')):
            self.finish(self.begin('--tls', env={**self.env, **change}), 2, cause)


unittest.main()
