#!/usr/bin/python3
"""The password of a node: its files, URLs and changes. Arguments: concordctl concordkv."""
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import WAIT_S, Ctl, Node, take_programs, until

CTL, PROGRAM = take_programs()
ctl = Ctl(CTL)


class Password(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.file = self.dir / 'password'
        self.seen = 0

    def start(self, path, stdin=None):
        self.node = self.enterContext(Node(PROGRAM, self.dir))
        self.port = self.node.port
        self.node.start('--initial-cluster', f'1={self.node.peer}', '--password-file', path,
                        stdin=stdin)
        self.wait('node_started')

    def wait(self, event):
        until(lambda: event in self.node.logged()[self.seen:], f'{event} is logged')
        self.seen = self.node.logged().index(event, self.seen) + len(event)

    def write(self, text):
        (self.dir / 'new').write_text(text)
        (self.dir / 'new').replace(self.file)

    def connect(self):
        link = self.enterContext(socket.create_connection(('127.0.0.1', self.port), WAIT_S))
        replies = self.enterContext(link.makefile('r'))

        def ask(line):
            link.sendall(line.encode() + b'\r\n')
            return replies.readline().split()[0]
        return ask

    def assert_accepts(self, *passwords):
        self.assertEqual(self.connect()('GET a'), '-NOAUTH')
        for password in 'old', 'new', '""':
            self.assertEqual(self.connect()(f'AUTH {password}'),
                             '+OK' if password in passwords else '-WRONGPASS', password)

    def test_change_in_steps_refuses_no_client(self):
        self.write('old\n')
        self.start(self.file)
        early = self.connect()
        self.assertEqual(early('AUTH old'), '+OK')
        self.assert_accepts('old')
        for text in 'old\nnew\n', 'new\r\nold\r\n', 'new':
            self.write(text)
            ctl('put a 1 --password-file', self.file, at=[self.node])
            self.wait(f'password_reloaded passwords={len(text.split())}')
            self.assert_accepts(*text.split())
        self.assertEqual(early('SET a 2'), '+OK')

    def test_invalid_file_changes_nothing(self):
        self.write('old\n')
        self.start(self.file)
        for damage in lambda: self.write(''), self.file.unlink:
            damage()
            self.wait('password_reload_failed')
            self.assert_accepts('old')
            self.write('old\n')
            self.wait('password_reloaded')

    def test_pipe_has_two_passwords(self):
        with subprocess.Popen(['printf', r'new\nold\n'], stdout=subprocess.PIPE) as source:
            self.start('/dev/stdin', source.stdout)
        self.assert_accepts('old', 'new')

    def keeps_secret(self, line, code=0, **variables):
        done = ctl.run(line, code=None, env=variables)
        self.assertEqual(done.returncode == 0, code == 0, done.stderr)
        self.assertNotIn('sesame', done.stdout + done.stderr)
        return done.stdout

    def test_byte_order_mark_and_empty_lines_are_ignored(self):
        self.file.write_bytes('\ufeffsesame\r\n\r\n'.encode())
        self.start(self.file)
        ping = f'-e 127.0.0.1:{self.port} exec ping'
        self.keeps_secret(f'--password-file {self.file} {ping}')
        self.keeps_secret(ping, CONCORDKV_PASSWORD='sesame\n')
        self.assertEqual(self.connect()('AUTH \ufeffsesame'), '-WRONGPASS')

    def test_comment_does_not_log_in(self):
        self.file.write_bytes('\ufeff# password\r\nold\r\n'.encode())
        self.start(self.file)
        self.assertIn('password_comment_ignored', self.node.logged())
        self.assert_accepts('old')
        for mark in '', '\ufeff':
            self.assertEqual(self.connect()(f'AUTH "{mark}# password"'), '-WRONGPASS')
        ctl('put a 1 --password-file', self.file, at=[self.node])

    def test_url_logs_in_and_is_not_printed(self):
        self.write('sesame,@\n')
        self.start(self.file)
        url = f'redis://default:sesame%2C@@127.0.0.1:{self.port}'
        for ttl, seconds in ('1h', 3600), ('604800', 604800), ('7D', 604800):
            self.keeps_secret(f'-e {url}/2 put k v --ttl {ttl}', CONCORDKV_PASSWORD='other')
            left = int(self.keeps_secret(f'-e {url} --db 2 exec ttl k').split()[-1])
            self.assertTrue(seconds - 2 * WAIT_S <= left <= seconds, left)
        self.keeps_secret(f'-e {url}/2 --db 0 get k', 1)
        for words in 'status', 'status -o json', 'stats --interval 1ms', '--help':
            self.keeps_secret(words, CONCORDKV_ENDPOINTS=url)
        for words in (f'-e {url.replace("%2C", "")} get k', f'-e {url}/x get k', f'{url} get k',
                      f'status {url}', f'-u {url} get k', f'-e {url} import {url}'):
            self.keeps_secret(words, 1)
        for words in '--password sesame', f'--join {url}':
            self.keeps_secret(f'local up --dir {self.dir}/local -- {words}', 1)
            self.assertFalse((self.dir / 'local').exists())
        self.assertNotIn('sesame', self.node.logged())


if __name__ == '__main__':
    unittest.main()
