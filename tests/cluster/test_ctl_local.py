#!/usr/bin/python3
"""A local cluster keeps its password, finds its program, runs a gateway, and can be deleted.
Arguments: concordctl concordkv."""
import json
import os
import shutil
import tempfile
import unittest
from pathlib import Path

from testbed import Connection, Ctl, Refusal, free_range, take_programs

CTL, PROGRAM = take_programs()
USAGE, REFUSED = 2, 3


class Local(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.local = self.dir / 'concordkv/local'
        os.environ['XDG_STATE_HOME'] = str(self.dir)
        self.ctl = Ctl(CTL, cwd=self.dir)
        (self.dir / 'password').write_text('word\n')

    def test_password_survives_restart(self):
        self.enterContext(self.ctl.local_cluster(PROGRAM, n=1))
        self.assertIn('no password', self.ctl('local up --password-file password', code=REFUSED))
        self.ctl('local restart --password-file password')
        for line in 'local down', 'local up', 'local restart leader':
            self.ctl(line)
        self.assertIn('NOAUTH', self.ctl('get k', code=REFUSED))
        self.ctl('put k v --password-file password')
        (self.dir / 'password').unlink()
        self.ctl('local down')
        self.assertIn('has a password', self.ctl('local up', code=REFUSED))

    def test_delete_removes_only_the_cluster(self):
        ctl = Ctl(CTL, env={'CONCORDKV_PASSWORD_FILE': str(self.dir / 'password')})
        self.enterContext(ctl.local_cluster(PROGRAM, n=1))
        (self.local / 'node-1/link').symlink_to(self.dir)
        (self.local / 'notes').touch()
        self.ctl('local delete')
        self.assertEqual(os.listdir(self.local), ['notes'])
        self.assertTrue((self.dir / 'password').exists())
        self.ctl('local delete', code=1)

    def test_gateway_survives_restart(self):
        first = self.enterContext(self.ctl.local_cluster(
            PROGRAM, n=1, words=['--password-file', 'password']))
        port = free_range(2)
        self.assertIn('that of a node', self.ctl('local up --gateway-port', first, code=USAGE))
        self.assertIn(f'redis://127.0.0.1:{port}', self.ctl('local up --gateway-port', port))
        self.assertIn('is running', self.ctl('local up --gateway-port', port + 1, code=REFUSED))
        with Connection(port) as client:
            self.assertRaisesRegex(Refusal, 'NOAUTH', client.call, 'INCR', 'n')
            client.call('AUTH', 'word')
            self.assertEqual(client.call('INCR', 'n'), 1)
            self.ctl('local restart')
            self.assertEqual(client.call('INCR', 'n'), 2)
        self.ctl('local down')
        entries = self.ctl('inspect log --entries', self.local / 'node-1/data')
        self.assertRegex(entries, 'open the gateway session [0-9a-f]{16}')
        self.assertEqual(self.ctl('inspect log --command incr', self.local / 'node-1/data').count(
            'INCR "n"'), 2)
        for verb, state in ('status', 'stopped'), ('up', 'running'):
            self.ctl('local', verb)
            _, gateway = json.loads(self.ctl('local status --output json'))
            self.assertEqual((gateway['node_id'], gateway['state']), (None, state))
        self.assertRegex(self.ctl('local status'), rf'gateway +running +\d+ +127.0.0.1:{port}')
        self.ctl('local delete')
        self.assertFalse(self.local.exists())
        self.assertRaises(ConnectionRefusedError, Connection, port)

    def test_program_is_found_in_path(self):
        ctl = Ctl(shutil.copy(CTL, self.dir), env={'PATH': f'/none:{os.path.dirname(PROGRAM)}'})
        port = free_range(2)
        self.addCleanup(ctl, 'local delete')
        ctl('local up --nodes 1 --port', port, '--peer-port', port + 1)


unittest.main()
