#!/usr/bin/python3
"""A restarted node votes and stores entries while it loads its snapshots, and counts for
nothing else.
Arguments: concordctl, concordkv."""
import json
import os
import signal
import socket
import ssl
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import HOST, WAIT_S, Cluster, Gateway, free_port, take_programs, until

CTL, PROGRAM = take_programs()
TREE = Path(__file__).resolve().parents[2]
TOOLS = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
VALUE = os.urandom(20_000).hex()
LOGIN = b'AUTH app secret\r\n'


def setUpModule():
    subprocess.run(['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', TOOLS / 'disk.so',
                    TREE / 'tests/lib/odd_disk.c'], check=True)
    subprocess.run([TREE / 'scripts/certificates', TOOLS / 'tls'], check=True, capture_output=True)


def damage_base(node):
    """Change a block of records, which only the load reads."""
    base, = node.dir.glob('snapshots/base-*')
    data = bytearray(base.read_bytes())
    data[len(data) // 2] ^= 1
    base.write_bytes(data)


class Loading(unittest.TestCase):
    def prepare(self, n=3):
        """Kill a follower, self.node, whose base has a key and a user."""
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, n)).start()
        self.leader = self.cluster.leader()
        self.node, *self.others = (node for node in self.cluster.nodes if node is not self.leader)
        self.node.call('SET', 'old', VALUE)
        self.node.call('ACL', 'SETUSER', 'app', 'on', '>secret', '+@all', '~*')
        self.node.call('CONCORDKV', 'COMPACT')
        self.node.kill()
        self.node.log.write_text('')
        self.hold = self.cluster.dir / 'load-asleep'

    def start_held(self, *options):
        """Start self.node; its load waits until self.hold is deleted."""
        self.hold.touch()
        self.node.start(*options, env=dict(os.environ, LD_PRELOAD=TOOLS / 'disk.so',
                                           ODD_DISK=self.cluster.dir))
        self.node.until_logged('log_opened')

    def write_with_node(self, value):
        """Commit a write that needs self.node."""
        for node in self.others:
            node.kill()
        until(lambda: self.leader.call('SET', 'new', value), 'the loading node acknowledges')
        self.assertNotIn('node_started', self.node.logged())

    def test_loading_node_votes_and_stores_entries_but_is_not_ready(self):
        self.prepare()
        self.others[0].kill()
        until(lambda: self.leader.info()['raft_role'] != 'leader', 'the leader steps down')
        term = int(self.leader.info()['raft_term'])
        self.start_held()
        self.write_with_node(1)
        self.assertGreater(int(self.leader.info()['raft_term']), term)
        self.assertIn("'loading'", str(self.leader.call('CLUSTER', 'SHARDS')))
        self.assertNotIn(str(self.node.port), str(self.leader.call('CLUSTER', 'SLOTS')))

        self.hold.unlink()
        self.assertEqual(until(lambda: self.node.call('MGET', 'old', 'new')), [VALUE, '1'])
        until(lambda: self.node.page('/readyz')[0] == 200, 'the node is ready')
        self.assertNotRegex(self.node.logged(), 'snapshot_installed|feature_level_reached')

    def test_loading_node_counts_for_nothing_else(self):
        def health():
            info = self.leader.info()
            return info['raft_voters_healthy'], info['raft_failures_tolerated']

        self.prepare()
        ctl, number = self.cluster.ctl, self.node.number
        loading = f'node {number} is loading its data'
        until(lambda: health() == ('2', '0'), 'the leader misses the node')
        self.start_held()
        until(lambda: self.assertEqual(health(), ('2', '0')) or
              f'id={number},state=loading' in self.leader.call('INFO', 'replication'),
              'the leader reports the load')
        page = json.loads(self.leader.page('/status.json')[2])
        self.assertEqual(page['members'][number - 1]['condition'], 'loading')
        calls = [ctl.start(line) for line in ('status', 'doctor', 'wait-healthy --timeout 1s')]
        alone = ctl.start('status', at=[self.node])
        self.assertRegex(self.leader.inline(f'CONCORDKV MEMBER REMOVE {self.others[0].number}'),
                         f'^-ERR .*{loading}')
        for call in calls:
            said = ctl.finish(call, code=None)
            self.assertEqual(said.returncode == 0, call is calls[0])
            self.assertIn(loading, said.stdout + said.stderr)
        self.assertIn('still loading its data', ctl.finish(alone, code=None).stderr)

        self.hold.unlink()
        until(lambda: health() == ('3', '1'), 'the node counts again')
        ctl('member remove', self.others[0].number)

    def test_node_with_the_only_newest_log_leads_after_its_load(self):
        self.prepare()
        self.start_held()
        self.write_with_node(1)
        self.leader.kill()
        other = self.others[0].start()
        until(lambda: int(other.info()['raft_elections_started']) > 0, 'the other node campaigns')
        self.assertRegex(other.inline('CONFIG SET request-timeout-ms 1500', 'GET new'),
                         'OK\r\n-CLUSTERDOWN')
        self.assertNotIn('role=candidate', self.node.logged())
        self.hold.unlink()
        self.assertEqual(until(lambda: other.call('GET', 'new')), '1')
        self.assertIn('leader_elected', self.node.logged())

    def connect(self, address, family=socket.AF_INET):
        s = self.enterContext(socket.socket(family))
        s.settimeout(WAIT_S)
        s.connect(address)
        return s

    def expect_held(self, sockets, request=b'PING\r\n' + LOGIN, reply=b'+PONG\r\n+OK\r\n'):
        """Each socket gets its reply only after the load. A login would wait on its own, but
        a node that admits the client answers PING at once."""
        for s in sockets:
            s.sendall(request)
        for value in range(3):
            self.write_with_node(value)
        for s in sockets:
            s.setblocking(False)
            self.assertRaises((BlockingIOError, ssl.SSLWantReadError), s.recv, 100)
            s.settimeout(WAIT_S)
        self.hold.unlink()
        for s in sockets:
            with s.makefile('rb') as replies:
                self.assertEqual(replies.read(len(reply)), reply)

    def test_plain_ports_answer_when_the_users_are_known(self):
        self.prepare()
        path, ports = str(self.cluster.dir / 'socket'), [self.node.port, free_port(), free_port()]
        self.start_held('--unix-socket', path, '--listen-sentinel', f'{HOST}:{ports[1]}',
                        '--listen-external', f'{HOST}:{ports[2]}',
                        '--advertise-external', f'{self.node.number}={HOST}:{ports[2]}')
        self.expect_held([self.connect((HOST, port)) for port in ports * 2] +
                         [self.connect(path, socket.AF_UNIX) for _ in range(2)])

    def test_tls_port_ends_handshakes_and_answers_when_the_users_are_known(self):
        self.prepare()
        self.start_held('--tls-cert-file', TOOLS / 'tls/node.crt',
                        '--tls-key-file', TOOLS / 'tls/node.key')
        context = ssl.create_default_context(cafile=TOOLS / 'tls/ca.crt')
        self.expect_held([self.enterContext(context.wrap_socket(
            self.connect((HOST, self.node.port)), server_hostname=HOST)) for _ in range(2)])

    def test_gateway_gets_nothing_before_the_users_are_known(self):
        self.prepare()
        self.start_held()
        self.expect_held([self.connect((HOST, Gateway(self.cluster, at=[self.node]).port))],
                         LOGIN, b'+OK\r\n')

    def test_pages_wait_for_the_load(self):
        self.prepare()
        self.start_held()
        self.expect_held([self.connect((HOST, self.node.http_port))],
                         b'GET /livez HTTP/1.1\r\nHost: node\r\n\r\n', b'HTTP/1.1 200')

    def test_damage_is_repaired_in_the_same_start(self):
        self.prepare()
        damage_base(self.node)
        self.start_held()
        client = self.connect((HOST, self.node.port))
        client.sendall(b'PING\r\n')
        self.write_with_node(1)
        self.assertNotIn('repair_started', self.node.logged())
        self.others[0].start()
        self.hold.unlink()
        self.assertEqual(client.recv(100), b'+PONG\r\n')
        self.assertIn('repair_started part=snapshots', self.node.logged())
        self.assertEqual(until(lambda: self.node.call('MGET', 'old', 'new')), [VALUE, '1'])
        self.cluster.ctl('wait-healthy --nodes', 3)
        self.node.stop()

    def test_damage_that_the_others_cannot_repair_ends_the_start(self):
        self.prepare(2)
        damage_base(self.node)
        files = sorted(self.node.dir.glob('snapshots/*'))
        self.start_held()
        self.write_with_node(1)
        self.hold.unlink()
        self.assertEqual(self.node.process.wait(WAIT_S), 1)
        self.assertIn("see 'Damaged files'", self.node.logged())
        self.assertEqual(sorted(self.node.dir.glob('snapshots/*')), files)

    def test_stop_during_the_load_keeps_the_entries(self):
        self.prepare()
        self.start_held()
        self.write_with_node(1)
        self.node.process.send_signal(signal.SIGTERM)
        self.node.until_logged('node_stopping')
        self.hold.unlink()
        self.assertEqual(self.node.process.wait(WAIT_S), 0)
        self.assertNotIn('node_started', self.node.logged())
        self.leader.kill()
        self.others[0].start()
        self.node.start()
        self.assertEqual(until(lambda: self.node.call('MGET', 'old', 'new')), [VALUE, '1'])


if __name__ == '__main__':
    unittest.main()
