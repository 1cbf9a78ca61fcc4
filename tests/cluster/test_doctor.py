#!/usr/bin/python3
"""concordctl doctor finds planted mistakes, and nothing once its advice is followed.
Arguments: concordctl concordkv."""
import codecs
import contextlib
import json
import os
import re
import subprocess
import time
import unittest
from pathlib import Path

from testbed import (WAIT_S, Cluster, Connection, Ctl, Gateway, Node, member_list, take_programs,
                     until)
from wrong_clock import ClockNode

CTL, PROGRAM = take_programs()
CERTIFICATES = Path(__file__).resolve().parents[2] / 'scripts/certificates'
SMALL_LOG = '--snapshot-log-bytes', '1m'
SECRETS = {'password': '--password-file', 'cluster-secret': '--cluster-secret-file',
           'node.crt': '--tls-cert-file', 'node.key': '--tls-key-file'}


class Doctor(unittest.TestCase):
    def findings(self, *words, **how):
        done = self.c.ctl.run('doctor -o json', *words, code=None, at=self.c.nodes[:1], **how)
        result = json.loads(done.stdout)
        self.assertEqual((done.returncode, result['ready']),
                         (3, False) if result['findings'] else (0, True))
        return result['findings']

    def expect(self, **advice):
        """Wait until exactly these checks have findings, with these words in their advice."""
        def is_found():
            self.last = self.findings()
            return {f['check'] for f in self.last} == set(advice)
        try:
            until(is_found)
        except AssertionError as error:
            self.fail(f'{error}: wanted {advice}, found {self.last}')
        for finding in self.last:
            self.assertIn(advice[finding['check']], finding['advice'])

    def certify(self, days):
        return subprocess.run([CERTIFICATES, self.c.dir], check=True, capture_output=True,
                              text=True, env={**os.environ, 'DAYS': str(days)}).stderr

    @contextlib.contextmanager
    def replaced(self, node, name, text):
        """Give one node another content of a secret's file."""
        path = node.secrets / name
        path.unlink()
        path.write_bytes(text)
        yield
        path.unlink()
        path.symlink_to(self.c.dir / name)

    def start_secured(self):
        c = self.c = self.enterContext(Cluster(CTL, PROGRAM, 3, *SMALL_LOG, kind=ClockNode))
        (c.dir / 'cluster-secret').write_text(32 * 's' + '\n')  # random ids could be equal
        self.certify(365)
        for node in c.nodes:
            node.peer = f'127.0.0.{node.number}:{node.peer_port}'
        for node in c.nodes:
            node.secrets = c.dir / f'secrets-{node.number}'
            node.secrets.mkdir()
            for name in SECRETS:
                (node.secrets / name).symlink_to(c.dir / name)
            node.options += [
                '--initial-cluster', member_list(c.nodes), '--election-timeout-ms', '1s',
                *(word for name in SECRETS for word in (SECRETS[name], node.secrets / name))]
        c.ctl = Ctl(CTL, '--timeout', WAIT_S, '--cacert', c.dir / 'ca.crt',
                    '--password-file', c.dir / 'password', at=c.nodes)
        return c.start()

    def test_each_mistake_is_found_and_its_advice_works(self):
        c = self.start_secured()
        password = (c.dir / 'password').read_text().strip()
        self.expect(logins='ACL SETUSER', backup='--follow', join='restart with it')
        for node in c.nodes:
            node.stop()
            node.options += ['--join', ','.join(other.peer for other in c.nodes)]
        c.start()
        c.ctl('exec -- ACL SETUSER shop on nopass ~* +@all -@dangerous +info')
        backup = self.enterContext(c.ctl.start('backup --follow --every 1s', c.dir / 'backup'))
        self.addCleanup(backup.kill)
        c.ctl('exec ACL SETUSER shop', f'>{password}')
        gateway = Gateway(c, '--cacert', c.dir / 'ca.crt')
        client = self.enterContext(Connection(gateway.port))
        client.call('AUTH', 'shop', password)
        client.call('SET', 'large', 'x' * 1000000)
        self.expect()

        for option, wrong, right, nodes, advice in (
                ('sync', 'batch', 'always', c.nodes[2:], {'sync': 'config set sync always'}),
                ('redirect', 'moved', 'forward', c.nodes[2:], {'options': 'same value'}),
                ('memory-max', '1100k', 0, c.nodes, {'memory': 'raise --memory-max'})):
            c.ctl('config set', option, wrong, at=nodes)
            self.expect(**advice)
            c.ctl('config set', option, right, at=nodes)
        self.expect()  # the nodes exchange their limits with a delay
        # No option can ask for more than 1 TiB of memory.
        info = dict(line.split(':', 1) for line in c.ctl('exec INFO').split() if ':' in line)
        with self.subTest('memory'):
            if int(info['total_system_memory']) > 1 << 40:
                self.skipTest('the machine is too large for this mistake')
            c.ctl('config set memory-max 1024g')
            self.expect(memory='lower --memory-max')
            c.ctl('config set memory-max 0')

        for name in 'password', 'cluster-secret', 'node.key':
            with self.replaced(c.nodes[2], name, b''):
                self.expect(files='reload_failed')
            self.expect()
        secret = (c.dir / 'cluster-secret').read_bytes()
        with self.replaced(c.nodes[2], 'cluster-secret', b'other-' + secret + secret):
            self.expect(secret='same file')
            with self.replaced(c.nodes[2], 'cluster-secret', codecs.BOM_UTF8 + secret):
                self.expect()

        self.certify(3)
        c.nodes[2].shift(30)
        gateway.kill()
        self.expect(tls='renew', clock='NTP', gateways='gateway end')
        self.certify(365)
        c.nodes[2].shift(0)
        for session in json.loads(c.ctl('gateway list -o json')):
            c.ctl('gateway end', session['id'])
        leader = c.leader()
        follower = next(node for node in c.nodes[1:] if node is not leader)
        c.ctl('member demote', follower.number)
        self.expect(voters='member promote')
        c.ctl('member promote', follower.number)
        self.expect()

        follower.stop()
        follower.start('--advertise-peer', f'127.0.0.9:{follower.peer_port}')
        self.expect(address=f'--advertise-peer {follower.peer}')
        follower.stop()
        follower.start('--advertise-peer', follower.peer)
        self.expect()

        self.assertEqual([f['problem'][:11] for f in self.findings('--user', 'shop')],
                         ['not checked'] * 3)
        follower.kill()
        self.assertIn(('health', follower.address),
                      [(f['check'], f['node']) for f in self.findings('--timeout', 1)])

    def test_leader_with_another_certificate_is_named(self):
        c = self.start_secured()
        subprocess.run([CERTIFICATES, c.dir / 'other'], check=True, capture_output=True)
        leader = c.leader()
        for name in 'node.crt', 'node.key':
            self.enterContext(self.replaced(leader, name, (c.dir / 'other' / name).read_bytes()))
        leader.until_logged('tls_reloaded')
        self.assertRegex(c.ctl.run('leader --timeout 1', code=5).stderr,
                         f'the nodes follow node {leader.number}: .*certificate')

    def test_ca_that_expires_first_is_found(self):
        c = self.start_secured()
        ca = c.dir / 'ca.crt'
        subprocess.run(['openssl', 'x509', '-in', ca, '-key', c.dir / 'ca.key', '-days', '5',
                        '-out', ca], check=True, capture_output=True)
        self.assertRegex(c.ctl('doctor', code=3),
                         r'tls \(.*,.*,.*\): a CA .* in 5.0 days\n +replace the CA')
        self.assertIn('ca.crt is valid only until', self.certify(365))
        until(lambda: int(c.ctl('exec INFO').split('tls_certificate_expiry_time:')[1][:10]) <
              time.time() + 7 * 86400, 'the metric has the shorter life')
        self.assertEqual(self.certify(3), '')

    def test_what_a_restart_undoes_is_named(self):
        c = self.enterContext(Cluster(CTL, PROGRAM, 3, *SMALL_LOG, '--memory-max', '1m',
                                      '--election-timeout-ms', '2s')).start()
        leader = c.leader()
        follower = next(node for node in c.nodes if node is not leader)

        def changes():
            notes = json.loads(c.ctl.run('doctor -o json', code=3, at=[leader]).stdout)['notes']
            return dict(re.findall(r'node (\d) has changed (\S+); a restart', '\n'.join(notes)))

        self.assertEqual(changes(), {})
        c.ctl('config set maxmemory 16m')
        follower.call('CONFIG', 'SET', 'sync', 'batch')
        raised = {str(node.number): 'memory-max' for node in c.nodes}
        self.assertEqual(changes(), {**raised, str(follower.number): 'sync,memory-max'})
        follower.call('CONFIG', 'SET', 'sync', 'always')
        self.assertEqual(changes(), raised)

        until(lambda: all(int(node.info()['maxmemory']) > 1 << 20 for node in c.nodes))
        leader.call('SET', 'large', 'x' * (2 << 20))
        self.assertNotIn('memory', c.ctl.run('wait-healthy').stderr)
        follower.stop()
        follower.start()
        for _ in 'at once', 'when all nodes have the low limit':
            self.assertEqual(re.findall(r'warning: the memory is full on node (\d)',
                                        c.ctl.run('wait-healthy').stderr), [str(follower.number)])
            until(lambda: leader.info()['maxmemory_stage'] != '0')
        self.assertNotIn(str(follower.number), changes())

    def test_pause_is_reported_until_the_advice_ends_it(self):
        c = self.enterContext(Cluster(CTL, PROGRAM, 1, *SMALL_LOG)).start()
        c.ctl('exec CLIENT PAUSE 3600000 WRITE')
        self.assertIn('writes are paused on node 1', c.ctl('doctor', code=3))
        c.ctl(re.search(r"warning: writes are paused .* 'concordctl (.*)'",
                        c.ctl.run('wait-healthy').stderr)[1])
        self.assertNotIn('paused', c.ctl.run('wait-healthy').stderr)

    def test_no_node_joins_until_the_advice_ends_a_pause(self):
        c = self.enterContext(Cluster(CTL, PROGRAM, 3)).start()
        leader = c.leader()
        lost = next(node for node in c.nodes if node is not leader)
        lost.kill()
        new = c.add(Node(PROGRAM, c.dir, 4, '--join', leader.peer)).start()
        until(new.info)
        leader.call('CLIENT', 'PAUSE', 3600000, 'WRITE')
        for verb in 'member add', f'member replace {lost.number}':
            advice = re.search(r"PAUSE.* 'concordctl (.*)'", c.ctl(verb, new.peer, code=3))[1]
            self.assertEqual(leader.info()['raft_servers'], '3')
        c.ctl(advice)
        c.ctl('member replace', lost.number, new.peer)

    def test_pilot_is_not_ready(self):
        c = self.enterContext(Cluster(CTL, PROGRAM, 2, *SMALL_LOG, '--listen-http', '',
                                      '--allow-unprotected', 'yes'))
        c.ctl('doctor --timeout 100ms', code=5)
        text = c.start().ctl('doctor', code=3)
        for problem in ('share a host', 'user default needs no password', '--tls-cert-file',
                        '--cluster-secret-file', '--listen-http', '--allow-unprotected'):
            self.assertEqual(text.count(problem), 1, text)
        addresses = [node.address for node in c.nodes]
        self.assertIn(f'metrics ({", ".join(addresses)}): --listen-http', text)
        self.assertCountEqual([f['node'] for f in json.loads(c.ctl('doctor -o json', code=3))
                               ['findings'] if f['check'] == 'metrics'], addresses)
        memory = os.sysconf('SC_PHYS_PAGES') * os.sysconf('SC_PAGESIZE')
        for percent, advice in (45, ', so limit their containers'), (20, '\n'):
            c.ctl('config set memory-max', memory * percent // 100)
            self.assertRegex(c.ctl('doctor', code=3),
                             f'2 nodes share a machine.* {2 * percent}% of its memory{advice}')


unittest.main()
