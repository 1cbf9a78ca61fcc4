#!/usr/bin/env python3
"""Host names: slow and failing lookups, moved names, names with several
addresses. tests/lib/fake_names.c is the name server.
Arguments: concordctl concordkv."""
import os
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

from ports import free_port

CTL, PROGRAM = (os.path.abspath(sys.argv.pop(1)) for _ in range(2))
SERVER = Path(__file__).resolve().parents[1] / 'lib/fake_names.c'
CERTIFICATES = Path(__file__).resolve().parents[2] / 'scripts/certificates'
WAIT_S = 30


def setUpModule():
    folder = tempfile.TemporaryDirectory()
    unittest.addModuleCleanup(folder.cleanup)
    library = folder.name + '/fake_names.so'
    subprocess.run(['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', library,
                    SERVER], check=True)
    os.environ['LD_PRELOAD'] = library
    os.environ['ASAN_OPTIONS'] = (os.environ.get('ASAN_OPTIONS', '')
                                  + ':verify_asan_link_order=0')


class Case(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.dir = Path(folder.name)
        os.environ['FAKE_NAMES'] = folder.name
        self.ports = {i: free_port() for i in (1, 2, 3)}
        self.peers = {i: free_port() for i in (1, 2, 3)}
        self.nodes = {}
        for i in self.ports:
            self.name(f'kv{i}', '127.0.0.1')

    def name(self, host, addresses):
        (self.dir / 'new').write_text(addresses)
        (self.dir / 'new').replace(self.dir / host)

    def hang(self, *hosts):
        for host in hosts:
            (self.dir / f'{host}.hang').touch()

    def answer(self, *hosts):
        for host in hosts:
            (self.dir / f'{host}.hang').unlink()

    def start(self, i, n_nodes=3, options='', host='127.0.0.1'):
        members = ','.join(f'{k}=kv{k}:{self.peers[k]}'
                           for k in range(1, n_nodes + 1))
        with open(self.dir / f'log{i}', 'w') as log:
            node = self.nodes[i] = subprocess.Popen([PROGRAM, *(
                f'--data-dir {self.dir}/data{i} --id {i} --segment-bytes 1m '
                f'--initial-cluster {members} --drain-timeout-ms 0 '
                f'--listen-client 127.0.0.1:{self.ports[i]} '
                f'--listen-peer {host}:{self.peers[i]} {options}').split()],
                stderr=log)
        self.addCleanup(node.wait)
        self.addCleanup(node.kill)

    def stop(self, i):
        self.nodes[i].terminate()
        self.assertEqual(self.nodes[i].wait(WAIT_S), 0)

    def wait(self, i, text):
        end = time.monotonic() + WAIT_S
        while text not in (log := (self.dir / f'log{i}').read_text()):
            self.assertLess(time.monotonic(), end, f'no {text} in:\n{log}')
            time.sleep(0.01)

    def ctl(self, endpoints, words, code=0, timeout=WAIT_S):
        done = subprocess.run(
            [CTL, '-e', endpoints, '--timeout', str(timeout), *words.split()],
            capture_output=True, text=True, timeout=2 * WAIT_S)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout + done.stderr

    def healthy(self):
        self.ctl(','.join(f'127.0.0.1:{p}' for p in self.ports.values()),
                 'wait-healthy --nodes 3')

    def start_all(self):
        for i in self.ports:
            self.start(i)


class Peers(Case):
    def test_lookups_longer_than_an_attempt_succeed(self):
        self.hang('kv1', 'kv2', 'kv3')
        self.start_all()
        self.wait(1, 'name_lookup_slow host=kv2')
        time.sleep(1.2)
        self.answer('kv1', 'kv2', 'kv3')
        self.healthy()

    def test_hanging_name_delays_neither_other_names_nor_the_stop(self):
        self.start_all()
        self.healthy()
        self.stop(3)
        self.hang('kv3')
        self.stop(2)
        self.start(2)
        self.wait(2, 'peer_connected peer=1')
        self.stop(2)

    def test_last_addresses_are_dialed_while_no_server_answers(self):
        self.start_all()
        self.healthy()
        for fail in (lambda: self.name('kv2', ''), lambda: self.hang('kv2')):
            fail()
            self.stop(2)
            self.start(2)
            self.wait(2, 'peer_connected peer=1')

    def test_moved_name_is_followed(self):
        self.start_all()
        self.healthy()
        self.stop(2)
        (self.dir / 'kv2').unlink()
        self.wait(1, 'at=resolve')
        self.name('kv2', '127.0.0.9 127.0.0.2')
        self.start(2, host='127.0.0.2')
        self.wait(2, 'peer_connected peer=1')


class Listeners(Case):
    def listen(self, options=''):
        """The first address, one for documentation, is not of this machine."""
        self.name('many', '2001:db8::1 127.0.0.2 127.0.0.3 127.0.0.2')
        self.start(1, 1, f'--listen-client many:{self.ports[1]} '
                   f'--listen-http many:{self.ports[2]} {options}', host='many')
        self.wait(1, 'node_started')

    def test_all_addresses_of_a_name_are_served(self):
        self.listen()
        for host in ('127.0.0.2', '127.0.0.3'):
            self.ctl(f'{host}:{self.ports[1]}', 'put k v')
            with socket.create_connection((host, self.ports[2]), WAIT_S) as s:
                s.sendall(b'GET /metrics HTTP/1.0\r\n\r\n')
                self.assertIn(b' 200 ', s.recv(100))
            with socket.create_connection((host, self.peers[1]), WAIT_S) as s:
                s.shutdown(socket.SHUT_WR)
                self.assertEqual(s.recv(100), b'')
        self.stop(1)

    def test_all_addresses_of_a_name_are_served_with_tls(self):
        subprocess.run([CERTIFICATES, self.dir / 'tls', '127.0.0.2', '127.0.0.3'],
                       check=True, capture_output=True)
        self.listen(f'--tls-cert-file {self.dir}/tls/node.crt '
                    f'--tls-key-file {self.dir}/tls/node.key')
        for host in ('127.0.0.2', '127.0.0.3'):
            self.ctl(f'{host}:{self.ports[1]}', f'put k v --cacert {self.dir}/tls/ca.crt')
        self.stop(1)

    def test_one_address_in_use_is_reported(self):
        self.name('many', '127.0.0.2 127.0.0.3')
        with socket.create_server(('127.0.0.3', self.peers[1])):
            self.start(1, 1, host='many')
            self.assertEqual(self.nodes[1].wait(WAIT_S), 1)
        self.wait(1, 'address already in use')


class Clients(Case):
    def setUp(self):
        super().setUp()
        self.start(1, n_nodes=1)
        self.wait(1, 'node_started')
        self.port = self.ports[1]

    def test_hanging_endpoint_is_skipped(self):
        self.hang('slow')
        self.ctl(f'slow:{self.port},kv1:{self.port}', 'put k v')

    def test_hanging_lookup_is_reported(self):
        self.hang('slow')
        self.assertIn('the lookup of slow has not ended',
                      self.ctl(f'slow:{self.port}', 'get k', 5, timeout=0.2))

    def test_lookup_longer_than_the_limit_for_a_node_succeeds(self):
        self.hang('kv1')
        with subprocess.Popen([CTL, '-e', f'kv1:{self.port}', 'status',
                               '--timeout', str(WAIT_S)],
                              stdout=subprocess.PIPE, text=True) as ctl:
            time.sleep(1.2)
            self.answer('kv1')
            self.assertIn('leader', ctl.stdout.read())
        self.assertEqual(ctl.returncode, 0)

    def test_name_with_final_dot_matches_the_certificate(self):
        subprocess.run([CERTIFICATES, self.dir / 'tls', 'kv1'], check=True, capture_output=True)
        self.stop(1)
        self.start(1, 1, f'--tls-cert-file {self.dir}/tls/node.crt '
                   f'--tls-key-file {self.dir}/tls/node.key')
        for host, code in ('kv1.', 0), ('kv2.', 3):
            self.name(host, '127.0.0.1')
            self.ctl(f'{host}:{self.port}', f'put k v --cacert {self.dir}/tls/ca.crt', code)

    def test_all_addresses_of_an_endpoint_are_tried(self):
        self.name('many', '127.0.0.9 127.0.0.1')
        self.ctl(f'many:{self.port}', 'put k v')


unittest.main()
