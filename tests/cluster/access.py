#!/usr/bin/python3
"""Users in a real cluster, and what clients without a login can take from it.
Arguments: concordctl concordkv."""
import os
import signal
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

import redis

from testbed import Ctl, free_range, take_programs, until

CTL, PROGRAM = take_programs()
PASSWORD = os.environ['CONCORDKV_PASSWORD'] = 'password-of-operators'
USER_PASSWORD = 'password-of-a-user'
PORT = free_range(6)
MAX_CLIENTS = 40
WAIT_S = 30
ctl = Ctl(CTL)


def setUpModule():
    folder = tempfile.TemporaryDirectory()
    unittest.addModuleCleanup(folder.cleanup)
    unittest.addModuleCleanup(ctl, 'local down --dir c', code=None)
    os.chdir(folder.name)
    ctl(f'local up --dir c --binary {PROGRAM} --port {PORT} --peer-port {PORT + 3} '
        f'-- --segment-bytes 1m --trailing-entries 1 --max-clients {MAX_CLIENTS} '
        f'--request-timeout-ms {WAIT_S}000 --election-timeout-ms 2000')
    os.environ['CONCORDKV_ENDPOINTS'] = ','.join(
        f'127.0.0.1:{PORT + i}' for i in range(3))


def client(node, user=None):
    return redis.Redis('127.0.0.1', PORT + node - 1, socket_timeout=WAIT_S,
                       username=user, password=USER_PASSWORD if user else PASSWORD)


def add_user(name, rules):
    ctl(f'exec -- ACL SETUSER {name} on >{USER_PASSWORD} {rules}')


def first_stored_index(node):
    return int(client(node).execute_command('CONCORDKV LOG LIST')[0].split()[1].partition(b'=')[2])


def log(node):
    return Path(f'c/node-{node}/log').read_text()


class Access(unittest.TestCase):
    def send(self, data):
        with socket.create_connection(('127.0.0.1', PORT), WAIT_S) as s:
            s.sendall(data)
            return self.enterContext(s.makefile('rb'))

    def assert_users(self, node):
        self.assertTrue(client(node, 'shop').set('shop:1', 'x' * 100000))
        with self.assertRaises(redis.exceptions.NoPermissionError):
            client(node, 'shop').set('other', 1)
        with self.assertRaisesRegex(redis.RedisError, 'invalid username'):
            client(node, 'former').ping()

    def test_redis_py_parses_the_log_of_refusals(self):
        add_user('logged', '~own +@all')
        leader = int(ctl('leader --address').rpartition(':')[2]) - PORT + 1
        near, far = client(leader, 'logged'), client(leader % 3 + 1, 'logged')
        fields = near.client_info().keys()
        script = 'EVAL', 'return redis.call("SET", ARGV[1], 1)', 0
        for caller, words, context, client_id in ((near, ['GET'], 'toplevel', near.client_id()),
                                                  (near, script, 'lua', near.client_id()),
                                                  (far, script, 'lua', 0)):
            with self.assertRaises(redis.ResponseError):
                caller.execute_command(*words, 'other')
            entry, = client(leader).acl_log(1)
            self.assertEqual((entry['username'], entry['object'], entry['context']),
                             ('logged', 'other', context))
            self.assertEqual(entry['client-info']['id'], client_id)
            self.assertEqual(entry['client-info'].keys(), fields)
        client(leader).acl_deluser('logged')

    def test_users_survive_snapshot_restart_and_restore(self):
        add_user('former', '+@all')
        ctl('local kill 3 --dir c')
        killed_at = client(1).execute_command('CONCORDKV COMPACT')
        add_user('shop', '~shop:* +@all -@dangerous')
        client(2).acl_deluser('former')
        for _ in range(8):
            client(1).set('filler', os.urandom(500000))
        for node in 1, 2:
            client(node).execute_command('CONCORDKV COMPACT')
            # Segments are deleted in the background, and a restart would keep them.
            until(lambda: first_stored_index(node) > killed_at + 1, 'the log is released')
        ctl('local down --dir c')
        ctl('local up --dir c')
        for node in 1, 2, 3:
            self.assert_users(node)
        self.assertIn('snapshot_installed', log(3))

        add_user('backup', '+@connection +info +cluster %R~* +exists +concordkv|backup '
                 '+concordkv|compact')
        ctl('backup b --user backup', env={'CONCORDKV_PASSWORD': USER_PASSWORD})
        ctl('restore b --data-dir new --cluster-name new '
            '--initial-cluster 1=127.0.0.1:1')
        stored = subprocess.check_output(['lz4', '-dcm', *Path('new').rglob('*.lz4')])
        self.assertIn(b' ~shop:* +@all -@dangerous', stored)
        self.assertNotIn(b'password-of', stored)

    def test_files_have_no_password_and_are_private(self):
        add_user('any', '+ping')
        ctl('exec CONFIG SET requirepass password-of-redis', code=None)
        ctl('local down --dir c')
        self.addCleanup(ctl, 'local up --dir c')
        for path in Path('c').rglob('*'):
            if path.is_file():
                self.assertNotIn(b'password-of', path.read_bytes(), path)
            if 'data' in path.parts:
                self.assertEqual(path.stat().st_mode & 0o007, 0, path)

    def test_audit_lines_ignore_the_log_level(self):
        client(1).config_set('log-level', 'error')
        self.assertRegex(self.send(b'AUTH wrong\r\n').readline(), b'^-WRONGPASS')
        self.assertRegex(log(1), 'audit node=1 admin_command user=default '
                         'address=127.0.0.1:.* command="CONFIG SET log-level error"')
        self.assertIn('reason=wrong_password', log(1))

    def test_requests_before_a_login_are_limited(self):
        large = b'*2\r\n$4\r\nECHO\r\n$20000\r\n'
        self.assertRegex(self.send(large).read(), b'^-ERR Protocol error')
        self.assertRegex(self.send(b'*' + b'1' * 20000).readline(), b'too big')
        self.assertRegex(self.send((b' ' * 7000 + b'\n') * 10).readline(), b'^-NOAUTH')
        self.assertEqual(len(self.send(b'AUTH x\r\n' * 500).readlines()), 101)
        replies = self.send(f'AUTH {PASSWORD}\r\n'.encode() + large +
                            b'x' * 20000 + b'\r\nQUIT\r\n')
        self.assertRegex(replies.read(), b'^.OK\r\n.20000\r\nx+\r\n.OK')

    def test_clients_without_a_login_keep_nobody_out(self):
        known = client(1)
        number = known.client_id()
        silent = [self.send(b'') for _ in range(2 * MAX_CLIENTS)]
        self.assertTrue(client(1).ping())
        self.assertEqual(silent[0].read(), b'')
        self.assertEqual(known.client_id(), number)

    def test_clients_after_reset_keep_nobody_out(self):
        for _ in range(2 * MAX_CLIENTS):
            replies = self.send(f'AUTH {PASSWORD}\r\nRESET\r\n'.encode())
            self.assertEqual(replies.read(13), b'+OK\r\n+RESET\r\n')

    def test_concurrent_logins_are_all_read(self):
        pid = client(1).info()['process_id']
        os.kill(pid, signal.SIGSTOP)
        try:
            logins = [self.send(b' ' * 15000 + f'AUTH {PASSWORD}\r\n'.encode())
                      for _ in range(30)]
        finally:
            os.kill(pid, signal.SIGCONT)
        self.assertEqual({login.readline() for login in logins}, {b'+OK\r\n'})

    def test_input_without_a_login_is_dropped_first(self):
        known = client(1)
        known.config_set('client-memory-bytes', '1m')
        self.addCleanup(known.config_set, 'client-memory-bytes', '2g')
        for _ in range(25):
            self.send(b'PING\r\n' + b'x' * 16000).readline()
        self.assertTrue(known.set('large', 'x' * 400000))

    def test_invalid_password_file_is_rejected(self):
        texts = {'empty': '\n', 'three': 'a\nb\nc', 'zero': 'a\0b', 'long': 'a' * 4097}
        for name, text in texts.items():
            Path(name).write_text(text)
        for name in *texts, 'missing':
            for program, line in (PROGRAM, '--id 1 --data-dir x'), (CTL, 'get k'):
                done = subprocess.run([program, *line.split(), '--password-file', name],
                                      capture_output=True, text=True, timeout=2 * WAIT_S)
                self.assertGreater(done.returncode, 0)
                self.assertIn(f'--password-file {name}', done.stderr)


unittest.main()
