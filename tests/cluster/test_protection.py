#!/usr/bin/python3
"""A node does not start with less protection than before. Arguments: concordctl concordkv."""
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import WAIT_S, Ctl, Node, take_programs

CTL, PROGRAM = take_programs()


class Protection(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.node = self.enterContext(Node(PROGRAM, self.dir))
        self.secret = self.dir / 'secret'
        self.secret.touch(0o600)
        self.secret.write_text(os.urandom(32).hex())

    def serve(self, *options, **popen):
        self.node.log.write_text('')
        self.node.start(*options, **popen).until_logged('node_started')
        self.node.kill()

    def check_refused(self, missing, *options):
        self.node.log.write_text('')
        self.assertNotEqual(self.node.start(*options).process.wait(WAIT_S), 0)
        self.assertIn(f'last served with {missing};', self.node.logged())

    def test_start_without_an_earlier_protection_is_rejected(self):
        cert, key = self.dir / 'crt', self.dir / 'key'
        subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ed25519', '-nodes', '-subj', '/CN=a',
                        '-keyout', key, '-out', cert], check=True, capture_output=True)
        password = ['--password-file', self.secret]
        tls = ['--tls-cert-file', cert, '--tls-key-file', key]
        clients, peers = ['--tls-client-ca-file', cert], ['--cluster-secret-file', self.secret]
        self.serve()
        self.serve(*password, *tls, *clients, *peers)
        self.check_refused('--password-file, --tls-client-ca-file', *tls, *peers)
        self.check_refused('--tls-cert-file, --tls-client-ca-file', *password, *peers)
        self.check_refused('--cluster-secret-file', *password, *tls, *clients)
        self.serve(*password, *tls, *clients, *peers)

    def test_remedy_is_needed_for_one_start(self):
        self.serve(env={**os.environ, 'CONCORDKV_PASSWORD': 'word'})
        self.check_refused('--password-file')
        self.serve('--allow-unprotected', 'yes')
        self.assertIn('protection_dropped kinds=password', self.node.logged())
        self.serve()

    def test_local_cluster_without_its_password_is_rejected(self):
        ctl, words = Ctl(CTL), ['--dir', self.dir / 'local']
        with Ctl(CTL, env={'CONCORDKV_PASSWORD': 'word'}).local_cluster(PROGRAM, n=1, words=words):
            ctl('local down', *words)
            done = ctl.run('local up', *words, code=None)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn('last served with --password-file', done.stderr)


unittest.main()
