#!/usr/bin/python3
"""The node of concordkv-dropin grows to three nodes, and its service becomes their gateway.
Arguments: concordctl concordkv."""
import os
import shutil
import socket
import ssl
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

from testbed import HOST, WAIT_S, Connection, Ctl, Node, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
LAUNCHER = Path(PROGRAM).with_name('concordkv-dropin')
ROOT = Path(__file__).resolve().parents[2]
SECRET, PASSWORD = 's' * 32, 'sesame'
STEPS = 'adding', 'copying', 'promoting', 'handing over', 'recording'


class Service(Node):
    def command(self, *options):
        return [*map(str, (self.program, '--dir', self.dir, '--bind', HOST, *self.options))]


class Client(Connection):
    def __init__(self, port, login, tls=None):
        self.socket = socket.create_connection((HOST, port), WAIT_S)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname='localhost')
        self.input = self.socket.makefile('rb')
        self.send(['AUTH', *login])
        self.login = self.receive()


class Growth(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.service = self.enterContext(Service(LAUNCHER, self.dir, label='data'))
        self.service.dir.mkdir()
        self.service.options = ['--port', self.service.port, '--requirepass', PASSWORD]
        self.folder, self.moved, self.record = (
            self.service.dir / f'concordkv{end}' for end in ('', '.moved', '.cluster'))
        self.nodes = [self.enterContext(Node(PROGRAM, self.dir, n, '--join', self.service.peer))
                      for n in (11, 12, 13)]
        self.named = ','.join(node.address for node in self.nodes)
        self.ctl = Ctl(CTL, '--timeout', WAIT_S, at=[self.service],
                       env={'CONCORDKV_PASSWORD': PASSWORD})
        self.tls = None
        self.join = ','.join(node.peer for node in self.nodes)

    def launch(self, **variables):
        """Start or restart the service, and return whether it serves."""
        if self.service.is_running():
            self.service.stop()
        self.service.log.write_text('')
        variables = {'SEGMENT_BYTES': '1m', 'LISTEN_PEER': self.service.peer, **variables}
        self.service.start(env={**os.environ,
                                **{f'CONCORDKV_{k}': str(v) for k, v in variables.items()}})
        until(lambda: '_started ' in self.service.logged() or not self.service.is_running())
        return self.service.is_running()

    def serves(self, **variables):
        self.assertTrue(self.launch(**variables), self.service.logged())

    def is_refused(self, cause, **variables):
        self.assertFalse(self.launch(**variables))
        self.assertIn(cause, self.service.logged())

    def start_node(self, node, *options, secret=SECRET, password=PASSWORD):
        node.kill()
        node.log.write_text('')
        node.start(*options, env={**os.environ, 'CONCORDKV_CLUSTER_SECRET': secret,
                                  'CONCORDKV_PASSWORD': password}).until_logged('node_started')

    def call(self, *words, login=(PASSWORD,)):
        with Client(self.service.port, login, self.tls) as client:
            self.assertEqual(client.login, 'OK')
            return client.call(*words)

    def fill(self):
        self.call('ACL', 'SETUSER', 'shop', 'on', '>pw', '~*', '+@all', '-@dangerous')
        self.call('SET', 'order', 'paid')

    def check_logins(self):
        self.assertEqual(self.call('GET', 'order'), 'paid')
        self.assertEqual(self.call('GET', 'order', login=('shop', 'pw')), 'paid')
        self.assertRaisesRegex(Refusal, '^NOPERM', self.call, 'FLUSHALL', login=('shop', 'pw'))
        for login in ('pw',), ('shop', PASSWORD):
            with Client(self.service.port, login, self.tls) as client:
                self.assertRegex(str(client.login), '^WRONGPASS invalid')

    def members(self, **how):
        rows = [line.split() for line in self.ctl('member list', **how).splitlines()[1:]]
        return {int(row[0]): row[2].replace('leader', 'voter') for row in rows
                if row[2] != 'waiting'}

    def kill_at(self, step):
        with self.ctl.start('grow', self.named) as grow:
            reached = any(line.startswith(step) for line in grow.stderr)
            grow.kill()
        self.assertTrue(reached, step)

    def test_growth_that_is_killed_at_each_step_keeps_clients_and_users(self):
        self.serves()
        self.fill()
        self.assertRaises(ConnectionRefusedError, socket.create_connection,
                          (HOST, self.service.peer_port))
        self.assertIn('CONCORDKV_CLUSTER_SECRET', self.ctl('grow', self.named, code=3))
        advice = self.ctl.run('doctor', code=3).stdout
        self.assertIn("'concordctl grow'", advice)
        self.assertNotRegex(advice, 'member add|join|allow-unprotected|secret')
        self.serves(CLUSTER_SECRET=SECRET)
        for node in self.nodes:
            self.start_node(node)
        self.assertIn(f'CONCORDKV_JOIN={self.nodes[0].peer}', self.ctl('grow', self.named, code=3))
        self.assertEqual(self.members(), {1: 'voter'})
        self.serves(CLUSTER_SECRET=SECRET, JOIN=self.join)
        replies, done = [], threading.Event()

        def count():
            with Client(self.service.port, ('shop', 'pw')) as client:
                while not done.wait(0.005):
                    client.send(['INCR', 'n'])
                    replies.append(client.receive())
                replies.append(client.call('INCR', 'n'))

        writer = threading.Thread(target=count)
        writer.start()
        try:
            for step in STEPS:
                self.kill_at(step)
            self.assertIn('restart this service', self.ctl('grow', self.named))
        finally:
            n_before = len(replies)
            done.set()
            writer.join()
        self.assertGreater(len(replies), n_before)
        self.assertEqual(replies, [*range(1, len(replies) + 1)])
        self.assertEqual(self.members(), {1: 'learner', 11: 'voter', 12: 'voter', 13: 'voter'})

        second = subprocess.run(self.service.command(), capture_output=True, text=True,
                                timeout=WAIT_S, env={**os.environ, 'CONCORDKV_JOIN': self.join})
        self.assertIn('still runs', second.stderr)
        self.is_refused(f'CONCORDKV_ENDPOINTS={self.named}\n')
        self.serves(ENDPOINTS=self.named)
        self.assertIn('gateway_started', self.service.logged())
        self.assertEqual(self.members(at=self.nodes), dict.fromkeys((11, 12, 13), 'voter'))
        self.assertIn('already', self.ctl('grow', self.named, at=self.nodes))
        # The state of a start that was killed after it had removed the member.
        self.service.kill()
        self.moved.rename(self.folder)
        self.serves(JOIN=self.join)
        self.assertFalse(self.folder.exists())
        shutil.rmtree(self.moved)
        self.serves(JOIN=self.join)
        leader = self.ctl('leader --address', at=self.nodes).strip()
        next(node for node in self.nodes if node.address == leader).kill()
        self.check_logins()
        self.assertEqual(self.call('GET', 'n'), str(len(replies)))
        self.folder.mkdir()
        self.is_refused('is not of the cluster', JOIN=self.join)

    def test_service_restarts_after_each_change_and_never_begins_again(self):
        variables = {'CLUSTER_SECRET': SECRET, 'JOIN': self.join}
        self.serves()
        self.fill()
        self.serves(**variables)
        for node in self.nodes:
            self.start_node(node)
        for words in (*(('add', node.peer) for node in self.nodes),
                      *(('promote', node.number) for node in self.nodes)):
            self.ctl('member', *words)
            self.serves(**variables)
            self.ctl('wait-healthy')
            self.check_logins()
        self.is_refused(f'CONCORDKV_JOIN={self.join}\n', CLUSTER_SECRET=SECRET)
        self.is_refused('needs the CONCORDKV_CLUSTER_SECRET', JOIN=self.join)
        for node in self.nodes:
            node.kill()
        shutil.rmtree(self.folder)
        (self.service.dir / 'dump.rdb').unlink(missing_ok=True)
        self.is_refused('set CONCORDKV_ENDPOINTS', **variables)
        self.folder.mkdir()
        self.serves(**variables)
        self.assertRaisesRegex(Refusal, 'has no data', self.call, 'SET', 'order', 'lost')

    def test_node_that_does_not_fit_is_rejected_before_any_change(self):
        self.is_refused('without CONCORDKV_JOIN', CLUSTER_SECRET=SECRET, JOIN=self.nodes[0].peer)
        self.is_refused('openssl rand', CLUSTER_SECRET='short')
        self.serves(CLUSTER_SECRET=SECRET)
        self.call('SET', 'large', 'x' * 100000)
        for node in self.nodes[:2]:
            self.start_node(node)
        odd = self.nodes[2]
        for cause, options, how in (
                ('has no password', (), {'password': ''}),
                ('has another password', (), {'password': 'other'}),
                ('another cluster secret', (), {'secret': 'x' * 32}),
                ('CONCORDKV_MEMORY_MAX', ('--memory-max', '64k'), {}),
                ('CONCORDKV_ADVERTISE_CLIENT', ('--advertise-client', self.nodes[0].address), {}),
                ('the same id', ('--id', 12), {}),
                ('has the id 1', ('--id', 1), {}),
                ('another cluster;', ('--join', ''), {})):
            shutil.rmtree(odd.dir, ignore_errors=True)
            self.start_node(odd, *options, **how)
            self.assertIn(cause, self.ctl('grow', self.named, code=3))
            odd.kill()
        variables = {'CONCORDKV_PASSWORD': PASSWORD, 'CONCORDKV_GATEWAY_CLUSTER_USER': 'shop'}
        self.assertIn('CLUSTER_USER', self.ctl('grow', self.named, code=3, env=variables))
        self.assertIn('name 3 to', self.ctl('grow', odd.address, code=2))
        self.assertEqual(self.members(), {1: 'voter'})
        self.assertFalse(self.record.exists())
        self.service.options += '--requirepass', ''
        self.serves(CLUSTER_SECRET=SECRET, JOIN=odd.peer)
        first = self.nodes[0]
        self.start_node(first, '--listen-client', f'0.0.0.0:{first.port}', '--allow-unprotected',
                        'yes', password='')
        self.assertIn('serves other machines', self.ctl('grow', self.named, code=3))

    def certificates(self, name):
        """Make a CA, and return its folder and the options of a node."""
        folder = self.dir / name
        for words in (), ('--client', 'shop'):
            subprocess.run([ROOT / 'scripts/certificates', folder, *words], check=True,
                           stdout=subprocess.DEVNULL)
        return folder, ['--tls-cert-file', folder / 'node.crt',
                        '--tls-key-file', folder / 'node.key']

    def test_gateway_uses_the_certificates_that_were_checked(self):
        folder, options = self.certificates('tls')
        ca, cert, key = (folder / name for name in ('ca.crt', 'client-shop.crt', 'client-shop.key'))
        self.service.options += ['--port', 0, '--tls-port', self.service.port, *options,
                                 '--tls-ca-cert-file', ca]
        self.tls = ssl.create_default_context(cafile=ca)
        self.tls.load_cert_chain(cert, key)
        self.ctl.words += '--cacert', 'tls/ca.crt', '--cert', cert, '--key', key
        self.ctl.how['cwd'] = self.dir
        self.serves()
        self.fill()
        self.serves(CLUSTER_SECRET=SECRET, JOIN=self.join)
        verifies = ['--tls-client-ca-file', ca]
        fits = [*options, *verifies, '--tls-client-login', 'no']
        for node in self.nodes[1:]:
            self.start_node(node, *fits)
        for cause, odd in (('certificate', self.certificates('foreign')[1]),
                           ('CONCORDKV_TLS_CLIENT_CA_FILE', options)):
            self.start_node(self.nodes[0], *odd)
            self.assertIn(cause, self.ctl('grow', self.named, code=3))
        self.start_node(self.nodes[0], *options, *verifies)
        until(lambda: 'TLS_CLIENT_LOGIN' in self.ctl('grow --timeout 1', self.named, code=3))
        self.start_node(self.nodes[0], *fits)
        self.ctl('grow', self.named)
        self.serves(JOIN=self.join)
        self.check_logins()
        self.assertEqual([*self.members(at=self.nodes)], [11, 12, 13])

    def test_move_by_hand_keeps_users_and_the_ca_and_is_recorded(self):
        self.serves()
        self.fill()
        self.service.stop()
        folder, options = self.certificates('tls')
        node = self.nodes[0]
        self.start_node(node, '--join', '', *options)
        self.ctl('restore --online', self.folder, '--cacert', folder / 'ca.crt', at=[node])
        self.folder.rename(self.moved)
        self.is_refused('set CONCORDKV_ENDPOINTS')
        self.serves(ENDPOINTS=node.address, CACERT=folder / 'ca.crt')
        self.check_logins()
        self.moved.rename(self.dir / 'deleted')
        self.is_refused('set CONCORDKV_ENDPOINTS')
        self.assertFalse(self.folder.exists())
        (self.dir / 'deleted').rename(self.folder)
        self.serves()
        self.assertIn('node_after_move', self.service.logged())


if __name__ == '__main__':
    unittest.main()
