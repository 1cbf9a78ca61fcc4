#!/usr/bin/python3
"""A password reaches neither a port that requires TLS, nor the process list, nor the history.
Arguments: concordctl concordkv."""
import contextlib
import os
import socket
import subprocess
import unittest
from pathlib import Path

from terminal import Terminal
from testbed import (WAIT_S, Cluster, Connection, Ctl, DelayedPort, Gateway, Node, Redis, running,
                     take_programs, until)

CTL, PROGRAM = take_programs()
BENCH = Path(PROGRAM).with_name('concordkv-bench')
CERTIFICATES = Path(__file__).resolve().parents[2] / 'scripts/certificates'
SECRET = 'open-sesame'
LOGIN = {'CONCORDKV_PASSWORD': SECRET}


class Recorder(DelayedPort):
    """Keeps the bytes of both directions. Connections go to `port`, which can change."""

    def __init__(self, port):
        self.port, self.parts = port, []
        super().__init__(port)

    def connect(self, near, _):
        super().connect(near, self.port)

    def copy(self, source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                self.parts.append(data)
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_WR)

    def has(self, text):
        return text.encode() in b''.join(self.parts)


class Secrets(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(CTL, PROGRAM, 1))
        cls.dir, cls.node = cls.cluster.dir, cls.cluster.nodes[0]
        (cls.dir / 'password').write_text(SECRET)
        subprocess.run([CERTIFICATES, cls.dir / 'tls'], check=True, capture_output=True)
        password = '--password-file', cls.dir / 'password'
        tls = ('--tls-cert-file', cls.dir / 'tls/node.crt',
               '--tls-key-file', cls.dir / 'tls/node.key')
        cls.ctl = Ctl(CTL, '--timeout', WAIT_S, cwd=cls.dir, at=[cls.node], env=LOGIN)
        cls.node.start(*password)
        cls.ctl('wait-healthy')
        cls.tls_node = cls.enterClassContext(Node(PROGRAM, cls.dir, label='tls-node'))
        cls.tls_node.start(*password, *tls).until_logged('node_started')
        cls.tls_gateway = Gateway(cls.cluster, *password, *tls)

    def assert_refused_without_password(self, wire):
        until(lambda: wire.has('requires TLS'), 'the client has reached the port')
        self.assertFalse(wire.has(SECRET))

    def test_concordctl_sends_no_password_to_a_node_with_tls(self):
        self.ctl('flushall')  # for the import
        for line, how in (('get k -e {}', {}), ('status -e {}', {}), ('backup b -e {}', {}),
                          ('exec -e {} AUTH ' + SECRET, {'env': {}}),
                          ('shell -e {}', {'env': {}, 'data': f'AUTH {SECRET}\n'}),
                          (f'import redis://:{SECRET}@{{}} --follow', {'at': [self.node]})):
            with self.subTest(line), Recorder(self.tls_node.port) as wire:
                done = self.ctl.run(line.format(wire.address), code=3, **{'at': [], **how})
                self.assertIn('requires TLS', done.stdout + done.stderr)
                self.assert_refused_without_password(wire)

    def test_concordctl_sends_no_password_to_a_gateway_with_tls(self):
        with Recorder(self.tls_gateway.port) as wire, running(
                CTL, '-a', SECRET, '-e', wire.address, '--timeout', WAIT_S, 'get', 'k'):
            self.assert_refused_without_password(wire)

    def test_bench_sends_no_password_to_a_node_that_has_turned_to_tls(self):
        with Recorder(self.node.port) as wire, running(
                BENCH, '-e', f'redis://:{SECRET}@{wire.address}', '--rate', 20, '--keys', 1,
                '--connections', 1, '--until-stopped', stderr=subprocess.PIPE, text=True) as bench:
            self.assertIn('measuring', bench.stderr.readline())
            self.assertNotIn(SECRET, Path(f'/proc/{bench.pid}/cmdline').read_text())
            self.assertTrue(wire.has(SECRET))
            wire.port, wire.parts = self.tls_node.port, []
            self.ctl('client kill type normal')
            self.assert_refused_without_password(wire)

    def test_gateway_sends_no_password_to_a_node_with_tls(self):
        with Recorder(self.tls_node.port) as wire:
            gateway = Gateway(self.cluster, '--wait-ms', 200, at=[wire])
            self.addCleanup(gateway.kill)
            with Connection(gateway.port) as client:
                client.send(['AUTH', SECRET])
                self.assertIn('CLUSTERDOWN', str(client.receive()))
            self.assert_refused_without_password(wire)

    def test_login_without_tls_counts_no_error(self):
        redis = self.enterContext(Redis(self.dir, '--requirepass', SECRET)).start()
        redis.until_logged('Ready to accept')
        self.ctl('config resetstat')
        for server in self.node, redis, Gateway(self.cluster):
            self.assertNotIn('NOAUTH', self.ctl('info errorstats', at=[server]))

    def test_login_works_where_the_probe_is_unknown(self):
        redis = Redis(self.dir, '--requirepass', SECRET, '--rename-command', 'RESET', '',
                      label='old')
        self.enterContext(redis).start().until_logged('Ready to accept')
        self.assertEqual(self.ctl('echo in', at=[redis]), 'in\n')

    def test_process_list_has_no_password(self):
        url = f'redis://:{SECRET}@{self.node.address}'
        for login in (f'-a {SECRET}', f'--pass {SECRET}', f'--password={SECRET}', f'-u {url}',
                      f'--endpoints={url}'):
            process = self.ctl.start(f'{login} lock l -- sh -c', 'echo $0; cat', url, env={},
                                     at=[] if url in login else [self.node])
            passed_on = process.stdout.readline()
            shown = Path(f'/proc/{process.pid}/cmdline').read_text()
            self.ctl.finish(process)
            self.assertEqual(passed_on, url + '\n')
            self.assertIn('\0lock\0l\0', shown)
            self.assertNotIn(SECRET, shown)

    def test_history_has_no_password(self):
        lines = (f'"AUTH" {SECRET}', f'CONFIG SET requirepass {SECRET}', f'status -a {SECRET}',
                 f'acl setuser u ">{SECRET}', f'status -e redis://:{SECRET}@h', 'echo "kept',
                 'exit')
        with Terminal('\n'.join([*lines, '']).encode()) as terminal:
            subprocess.run([CTL, '-e', self.node.address], stdin=terminal, stdout=terminal,
                           stderr=terminal, timeout=WAIT_S,
                           env={**os.environ, **LOGIN, 'XDG_STATE_HOME': str(self.dir)})
        saved = (self.dir / 'concordkv/history').read_text()
        self.assertIn('kept', saved)
        self.assertNotIn(SECRET, saved)


if __name__ == '__main__':
    unittest.main()
