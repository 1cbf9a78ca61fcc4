#!/usr/bin/python3
"""What an operator does with concordkv-gateway: renew certificates, stop it, and monitor it.

Arguments: concordctl, concordkv. The gateway is in the folder of concordkv."""
import json
import re
import signal
import subprocess
import time
import unittest
from pathlib import Path
from typing import Any

from testbed import WAIT_S, Cluster, Connection, Gateway, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
ALERTS = Path(__file__).resolve().parents[2] / 'monitoring/alerts.yml'


class Case(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, 1))
        self.node = self.cluster.nodes[0]

    def connect(self, gateway: Gateway) -> Connection:
        return self.enterContext(Connection(gateway.port))


class Certificates(Case):
    def issue(self, name: str, days: int, hosts: str = 'IP:127.0.0.1') -> Path:
        """Replace a file with a new key and its certificate, which is its own CA."""
        new = self.cluster.dir / 'new'
        subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ed25519', '-nodes', '-days',
                        str(days), '-subj', f'/CN={name}/O={days}', '-keyout', new, '-out', new,
                        '-addext', f'subjectAltName={hosts}'], check=True, capture_output=True)
        return new.replace(self.cluster.dir / name)

    def days_left(self, gateway: Gateway) -> int:
        expiry_s: int = gateway.metric('tls_certificate_expiry_timestamp_seconds')
        return round((expiry_s - time.time()) / 86400)

    def test_gateway_renewed_files_are_used(self) -> None:
        ca, own = self.issue('node', 5), self.issue('own', 20)
        password = self.cluster.dir / 'password'
        password.write_text('secret')
        self.node.options += ['--tls-cert-file', ca, '--tls-key-file', ca,
                              '--tls-client-ca-file', own, '--password-file', password]
        self.node.start()
        gateway = Gateway(self.cluster, '--cacert', ca, '--cert', own, '--key', own)
        client = self.connect(gateway)
        client.call('AUTH', 'secret')
        self.assertEqual(client.call('INCR', 'n'), 1)
        gateway.until_logged('tls_certificate_expiring')
        self.assertEqual(self.days_left(gateway), 5)
        self.issue('node', 40)
        self.issue('own', 30)
        until(lambda: self.days_left(gateway) == 30)
        self.node.stop()
        self.node.start()
        self.assertEqual(client.call('INCR', 'n'), 2)
        gateway.stop()

    def test_gateway_damaged_file_is_ignored(self) -> None:
        new, ca = self.issue('node', 40), self.issue('ca', 2)
        ca.write_text(ca.read_text() + new.read_text())
        gateway = Gateway(self.cluster, '--cacert', ca)
        self.assertEqual(gateway.metric('secret_files_unusable'), 0)
        ca.write_text('damaged')
        until(lambda: gateway.metric('secret_files_unusable') == 1)
        gateway.until_logged('tls_reload_failed port=node error="--cacert')
        self.node.start('--tls-cert-file', new, '--tls-key-file', new)
        self.assertEqual(self.connect(gateway).call('INCR', 'n'), 1)
        self.assertEqual(self.days_left(gateway), 40)

    def test_gateway_names_are_checked_as_in_concordctl(self) -> None:
        ca = self.issue('kv.test', 30)
        self.node.start('--tls-cert-file', ca, '--tls-key-file', ca)
        self.cluster.ctl('wait-healthy --cacert', ca)
        gateways = [Gateway(self.cluster, '--cacert', ca, '--tls-name', name)
                    for name in ('kv.test', 'kv.test.')]
        gateways[0].until_logged('hostname mismatch')  # a common name is not a host
        self.cluster.ctl('get n --tls-name kv.test --cacert', ca, code=3)
        self.issue('kv.test', 31, 'DNS:kv.test')
        self.assertEqual([self.connect(g).call('INCR', 'n') for g in gateways], [1, 2])


class Stop(Case):
    def signaled(self, delay: str) -> tuple[Gateway, Connection]:
        gateway = Gateway(self.cluster.start(), '--stop-delay-ms', delay)
        client = self.connect(gateway)
        client.call('INCR', 'n')
        gateway.process.send_signal(signal.SIGTERM)
        gateway.until_logged('gateway_stopping')
        return gateway, client

    def test_gateway_with_delay_serves_until_clients_leave(self) -> None:
        gateway, client = self.signaled('600s')
        self.assertEqual((gateway.page('/readyz')[0], gateway.metric('ready')), (503, 1))
        with client:
            self.assertEqual((client.call('INCR', 'n'), gateway.call('INCR', 'n')), (2, 3))
        self.assertEqual(gateway.process.wait(WAIT_S), 0)

    def test_gateway_after_delay_stops(self) -> None:
        self.assertEqual(self.signaled('100')[0].process.wait(WAIT_S), 0)

    def test_gateway_after_second_signal_stops(self) -> None:
        self.signaled('600s')[0].stop()


class Sessions(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, 3, '--election-timeout-ms', '2s'))
        self.leader = self.cluster.start().leader()
        self.follower = next(node for node in self.cluster.nodes if node is not self.leader)
        self.gateway = Gateway(self.cluster)
        self.assertEqual(self.listed(), {})
        self.gateway.call('INCR', 'n')

    def listed(self) -> dict[str, Any]:
        return {g['state']: g for g in json.loads(self.cluster.ctl('gateway list -o json'))}

    def shown(self) -> dict[str, Any]:
        page = json.loads(self.follower.page('/status.json')[2])
        return {g['state']: g for g in page.get('gateways', [])}

    def test_sessions_of_live_frozen_and_dead_gateways_are_reported(self) -> None:
        other = Gateway(self.cluster)
        other.call('SET', 'k', 'x' * 1000)
        other.call('GETDEL', 'k')
        other.freeze()
        until(lambda: set(self.shown()) == {'connected', 'silent'})
        other.kill()
        until(lambda: set(self.listed()) == set(self.shown()) == {'connected', 'disconnected'})
        live, dead = self.listed()['connected'], self.listed()['disconnected']
        self.assertIn(f' addr={live["address"]} ',
                      self.cluster.nodes[live['node_id'] - 1].call('CLIENT', 'LIST'))
        self.assertEqual([dead[name] for name in ('address', 'node_id', 'user', 'replies')],
                         [None, None, 'default', 1])
        self.assertTrue(live['bytes'] < 1000 < dead['bytes'] and 0 < dead['expires_in_s'] <= 600)
        self.assertEqual(self.shown()['disconnected']['id_prefix'], dead['id'][:4])
        self.assertNotRegex(str(self.shown()), f'{dead["id"]}|default')
        self.cluster.ctl('gateway end', dead['id'])
        self.assertEqual([g['id'] for g in self.listed().values()], [live['id']])
        self.assertIn('no such gateway', self.cluster.ctl('gateway end', dead['id'], code=3))

    def test_sessions_idle_gateway_without_a_login_stays_connected(self) -> None:
        password = self.cluster.dir / 'password'
        password.write_text('secret')
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, 3, '--password-file', password))
        self.cluster.ctl.words += '--password-file', password
        gateway = Gateway(self.cluster.start())
        with Connection(gateway.port) as client:
            client.call('AUTH', 'secret')
            client.call('INCR', 'n')
        session = until(lambda: self.listed().get('connected'))
        self.cluster.nodes[session['node_id'] - 1].stop()
        moved = until(lambda: [g for g in self.listed().values() if g['state'] == 'connected' and
                               g['node_id'] != session['node_id']])
        self.assertEqual([g['id'] for g in moved], [session['id']])
        gateway.kill()
        until(lambda: set(self.listed()) == {'disconnected'})

    def test_sessions_end_of_each_listed_id_succeeds_also_for_a_reader(self) -> None:
        Gateway(self.cluster).call('GET', 'n')

        def both() -> list[dict[str, Any]] | None:
            items = json.loads(self.cluster.ctl('gateway list -o json'))
            return items if len(items) == 2 else None
        writer, reader = until(both)
        self.assertEqual((writer['user'], reader['user'], reader['id']), ('default', '', '0' * 16))
        self.assertRegex(self.cluster.ctl('gateway list'), r'\n0{16} +connected +\S+ +\d +- ')
        self.assertIn('no session', self.cluster.ctl('gateway end', reader['id']))
        self.assertIn('has ended', self.cluster.ctl('gateway end', writer['id']))

    def test_sessions_list_during_long_scripts_succeeds(self) -> None:
        with Connection(self.leader.port) as busy, Connection(self.leader.port) as admin:
            for _ in range(5):
                admin.send(*[['CONCORDKV', 'GATEWAY', 'LIST']] * 10)
                busy.send(['EVAL', 'redis.call("INCR", "n") for i = 1, 5e6 do end', 0])
                self.assertEqual(self.leader.page('/status.json')[0], 200)
                self.assertEqual([len(admin.receive()) for _ in range(10)], [1] * 10)
                busy.receive()

    def test_sessions_end_needs_an_admin_and_the_gateway_continues(self) -> None:
        end = 'CONCORDKV', 'GATEWAY', 'END', until(lambda: self.listed().get('connected'))['id']
        self.assertIn(end[3], self.gateway.call(*end[:2], 'LIST')[0])
        self.assertRaisesRegex(Refusal, 'through a gateway', self.gateway.call, *end)
        self.assertRaisesRegex(Refusal, 'wrong number', self.leader.call, *end[:3])
        self.leader.call('ACL', 'SETUSER', 'app', 'on', '>word', '+@all', '-@admin')
        replies = self.leader.inline('AUTH app word', 'CONCORDKV GATEWAY LIST', ' '.join(end))
        self.assertEqual(replies.count('-NOPERM'), 2)
        self.assertEqual(self.follower.call(*end), 'OK')
        self.assertEqual(self.gateway.call('INCR', 'n'), 2)
        self.assertNotIn(end[3], str(self.listed()))
        self.cluster.ctl('wait-healthy --same-hash')


class Metrics(Case):
    def test_gateway_metrics_of_alerts_exist(self) -> None:
        gateway = Gateway(self.cluster)
        names = re.findall(r'concordkv_gateway_(\w+)', ALERTS.read_text())
        self.assertEqual({gateway.metric(name) for name in names}, {0})


if __name__ == '__main__':
    unittest.main()
