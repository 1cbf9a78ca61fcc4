#!/usr/bin/python3
"""Defaults that keep other users out: sockets, users and the folder of secrets.
Arguments: concordctl concordkv."""
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import Cluster, Gateway, Node, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
CERTIFICATES = Path(__file__).resolve().parents[2] / 'scripts/certificates'
WRONGPASS = '-WRONGPASS invalid username-password pair or user is disabled.\r\n'
NOAUTH = '-NOAUTH Authentication required.\r\n'


class PlainNode(Node):
    DEFAULTS = ('--segment-bytes', '1m')


def mode(path):
    return path.stat().st_mode & 0o777


class Private(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(os.umask, os.umask(0o022))

    def cluster(self, *options):
        return self.enterContext(Cluster(CTL, PROGRAM, 1, *options, kind=PlainNode)).start()

    def test_sockets_follow_the_umask_unless_they_have_a_mode(self):
        for umask, options, expected in ((0o022, (), 0o755), (0o007, (), 0o770),
                                         (0o077, ('--unix-socket-mode', '666'), 0o666)):
            os.umask(umask)
            paths = self.dir / f'node{umask}', self.dir / f'gateway{umask}'
            Gateway(self.cluster('--unix-socket', paths[0], *options),
                    '--unix-socket', paths[1], *options)
            self.assertEqual([*map(mode, paths)], [expected] * 2)

    def test_user_without_a_password_is_locked_out_once_the_node_has_one(self):
        old = self.cluster('--users-need-password', 'no')
        old.nodes[0].inline('ACL SETUSER dev on nopass ~* +@all',
                            'ACL SETUSER shop on >pw ~* +@all', 'SET k v')
        old.ctl('backup', self.dir / 'backup')

        cluster = self.cluster()
        node = cluster.nodes[0]
        self.assertRaisesRegex(Refusal, 'needs a password', node.call, 'ACL', 'SETUSER', 'new')
        cluster.ctl('restore --online', self.dir / 'backup')
        gateway = Gateway(cluster)
        for server in node, gateway:
            self.assertEqual(server.inline('AUTH dev any', 'EXISTS k'), '+OK\r\n:1\r\n')

        node.stop()
        node.start(env={**os.environ, 'CONCORDKV_PASSWORD': 'secret'})
        for server in node, gateway:
            until(lambda: server.inline('AUTH shop pw', 'EXISTS k') == '+OK\r\n:1\r\n')
            for login in 'AUTH dev any', 'HELLO 2 AUTH dev ""':
                self.assertEqual(server.inline(login, 'EXISTS k'), WRONGPASS + NOAUTH)
        self.assertIn('reason=user_without_password', node.logged())
        self.assertEqual(node.inline('AUTH secret', 'ACL SETUSER dev >new', 'AUTH dev new'),
                         '+OK\r\n' * 3)

    def test_user_who_could_not_log_in_is_rejected_but_restored(self):
        old = self.cluster('--users-need-password', 'no')
        old.nodes[0].inline('ACL SETUSER dev on nopass', 'SET k v')
        old.ctl('backup', self.dir / 'backup')
        for words in (), ('--client', 'a'):
            subprocess.run([CERTIFICATES, self.dir, *words], check=True, capture_output=True)
        (self.dir / 'password').write_text('secret')
        login = '--password-file', self.dir / 'password'
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1, *login, kind=PlainNode))
        cluster.ctl.words += login
        cluster.start().ctl('restore --online', self.dir / 'backup')
        node = cluster.nodes[0]
        for server in node, Gateway(cluster):
            for rules in 'on nopass ~* +@all', 'NOPASS', 'reset >pw nopass on':
                self.assertIn('nopass cannot log in',
                              server.inline('AUTH secret', f'ACL SETUSER new {rules}'))
        self.assertEqual(cluster.ctl('exec ACL USERS').split(), ['default', 'dev'])
        for rules in 'dev -@all', 'new on nopass >pw', 'new nopass off', 'new reset nopass':
            self.assertEqual(node.inline('AUTH secret', f'ACL SETUSER {rules}'), '+OK\r\n' * 2)

        tls = ('--tls-cert-file', self.dir / 'node.crt', '--tls-key-file', self.dir / 'node.key',
               '--tls-client-ca-file', self.dir / 'ca.crt')
        cluster.ctl.words += ('--cacert', self.dir / 'ca.crt', '--cert', self.dir / 'client-a.crt',
                              '--key', self.dir / 'client-a.key')
        for choice, code in ('no', 3), ('yes', 0):
            node.stop()
            node.start(*tls, '--tls-client-login', choice)
            cluster.ctl('wait-healthy')
            done = cluster.ctl.finish(cluster.ctl.start('exec ACL SETUSER new on nopass'), code)
            self.assertIn('nopass' if code else 'OK', done.stdout + done.stderr)

    def test_certificates_close_an_open_folder_but_no_shared_one(self):
        secrets = self.dir / 'secrets'
        secrets.mkdir()
        for before, after in (0o755, 0o700), (0o771, 0o700), (0o750, 0o750), (0o1777, 0o777):
            secrets.chmod(before)
            done = subprocess.run([CERTIFICATES, secrets], capture_output=True, text=True)
            self.assertEqual((done.returncode, mode(secrets)), (before == 0o1777, after), done)


if __name__ == '__main__':
    unittest.main()
