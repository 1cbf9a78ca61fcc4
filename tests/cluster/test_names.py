#!/usr/bin/python3
"""Host names: slow and failing lookups, moved names, names with several
addresses. tests/lib/fake_names.c is the name server.
Arguments: concordctl concordkv."""
import os
import socket
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from testbed import Ctl, Node, free_port, take_programs

CTL, PROGRAM = take_programs()
SERVER = Path(__file__).resolve().parents[1] / 'lib/fake_names.c'
CERTIFICATES = Path(__file__).resolve().parents[2] / 'scripts/certificates'
WAIT_S = 30
ctl = Ctl(CTL, '--timeout', WAIT_S)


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
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        os.environ['FAKE_NAMES'] = str(self.dir)
        self.nodes = {i: self.enterContext(Node(PROGRAM, self.dir, i)) for i in (1, 2, 3)}
        self.ports = {i: node.port for i, node in self.nodes.items()}
        self.peers = {i: free_port() for i in self.nodes}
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
        self.nodes[i].log.unlink(missing_ok=True)
        self.nodes[i].start('--initial-cluster', members, '--drain-timeout-ms', 0,
                            '--listen-peer', f'{host}:{self.peers[i]}', *options.split())

    def healthy(self):
        ctl('wait-healthy --nodes 3', at=self.nodes.values())

    def start_all(self):
        for i in self.ports:
            self.start(i)


class Peers(Case):
    def test_lookups_longer_than_an_attempt_succeed(self):
        self.hang('kv1', 'kv2', 'kv3')
        self.start_all()
        self.nodes[1].until_logged('name_lookup_slow host=kv2')
        time.sleep(1.2)
        self.answer('kv1', 'kv2', 'kv3')
        self.healthy()

    def test_hanging_name_delays_neither_other_names_nor_the_stop(self):
        self.start_all()
        self.healthy()
        self.nodes[3].stop()
        self.hang('kv3')
        self.nodes[2].stop()
        self.start(2)
        self.nodes[2].until_logged('peer_connected peer=1')
        self.nodes[2].stop()

    def test_last_addresses_are_dialed_while_no_server_answers(self):
        self.start_all()
        self.healthy()
        for fail in (lambda: self.name('kv2', ''), lambda: self.hang('kv2')):
            fail()
            self.nodes[2].stop()
            self.start(2)
            self.nodes[2].until_logged('peer_connected peer=1')

    def test_moved_name_is_followed(self):
        self.start_all()
        self.healthy()
        self.nodes[2].stop()
        (self.dir / 'kv2').unlink()
        self.nodes[1].until_logged('at=resolve')
        self.name('kv2', '127.0.0.9 127.0.0.2')
        self.start(2, host='127.0.0.2')
        self.nodes[2].until_logged('peer_connected peer=1')


class Listeners(Case):
    def listen(self, options=''):
        """The first address, one for documentation, is not of this machine."""
        self.name('many', '2001:db8::1 127.0.0.2 127.0.0.3 127.0.0.2')
        self.start(1, 1, f'--listen-client many:{self.ports[1]} '
                   f'--listen-http many:{self.ports[2]} {options}', host='many')
        self.nodes[1].until_logged('node_started')

    def test_all_addresses_of_a_name_are_served(self):
        self.listen()
        for host in ('127.0.0.2', '127.0.0.3'):
            ctl(f'-e {host}:{self.ports[1]} put k v')
            with socket.create_connection((host, self.ports[2]), WAIT_S) as s:
                s.sendall(b'GET /metrics HTTP/1.0\r\n\r\n')
                self.assertIn(b' 200 ', s.recv(100))
            with socket.create_connection((host, self.peers[1]), WAIT_S) as s:
                s.shutdown(socket.SHUT_WR)
                self.assertEqual(s.recv(100), b'')
        self.nodes[1].stop()

    def test_all_addresses_of_a_name_are_served_with_tls(self):
        subprocess.run([CERTIFICATES, self.dir / 'tls', '127.0.0.2', '127.0.0.3'],
                       check=True, capture_output=True)
        self.listen(f'--tls-cert-file {self.dir}/tls/node.crt '
                    f'--tls-key-file {self.dir}/tls/node.key')
        for host in ('127.0.0.2', '127.0.0.3'):
            ctl(f'-e {host}:{self.ports[1]} put k v --cacert {self.dir}/tls/ca.crt')
        self.nodes[1].stop()

    def test_one_address_in_use_is_reported(self):
        self.name('many', '127.0.0.2 127.0.0.3')
        with socket.create_server(('127.0.0.3', self.peers[1])):
            self.start(1, 1, host='many')
            self.assertEqual(self.nodes[1].process.wait(WAIT_S), 1)
        self.nodes[1].until_logged('address already in use')


class Clients(Case):
    def setUp(self):
        super().setUp()
        self.start(1, n_nodes=1)
        self.nodes[1].until_logged('node_started')
        self.port = self.ports[1]

    def test_hanging_endpoint_is_skipped(self):
        self.hang('slow')
        ctl(f'-e slow:{self.port},kv1:{self.port} put k v')

    def test_hanging_lookup_is_reported(self):
        self.hang('slow')
        self.assertIn('the lookup of slow has not ended',
                      ctl(f'-e slow:{self.port} get k --timeout 0.2', code=5))

    def test_lookup_longer_than_the_limit_for_a_node_succeeds(self):
        self.hang('kv1')
        with ctl.start(f'-e kv1:{self.port} status') as status:
            time.sleep(1.2)
            self.answer('kv1')
            self.assertIn('leader', status.stdout.read())
        self.assertEqual(status.returncode, 0)

    def test_name_with_final_dot_matches_the_certificate(self):
        subprocess.run([CERTIFICATES, self.dir / 'tls', 'kv1'], check=True, capture_output=True)
        self.nodes[1].stop()
        self.start(1, 1, f'--tls-cert-file {self.dir}/tls/node.crt '
                   f'--tls-key-file {self.dir}/tls/node.key')
        for host, code in ('kv1.', 0), ('kv2.', 3):
            self.name(host, '127.0.0.1')
            ctl(f'-e {host}:{self.port} put k v --cacert {self.dir}/tls/ca.crt', code=code)

    def test_all_addresses_of_an_endpoint_are_tried(self):
        self.name('many', '127.0.0.9 127.0.0.1')
        ctl(f'-e many:{self.port} put k v')


unittest.main()
