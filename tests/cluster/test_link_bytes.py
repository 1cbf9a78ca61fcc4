#!/usr/bin/python3
"""The bytes between nodes and to a backup, as relays count them.
Arguments: concordctl, concordkv, names of tests."""
import contextlib
import json
import os
import socket
import subprocess
import unittest

from testbed import WAIT_S, Cluster, Connection, DelayedPort, take_programs, until

CTL, SERVER = take_programs()
os.environ['CONCORDKV_ELECTION_TIMEOUT_MS'] = '2000'  # a busy machine causes no election
N_VALUES, VALUE_BYTES = 200, 4000
RAW_BYTES = N_VALUES * VALUE_BYTES


def text(i):
    return (f'{{"class":"Mailer","queue":"default","job":{i}}}' * 100)[:VALUE_BYTES]


class Relay(DelayedPort):
    """Counts the bytes of both directions."""

    def __init__(self, port):
        self.sizes = []
        super().__init__(port, 0)

    def copy(self, source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                self.sizes.append(len(data))
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


def write(node):
    with Connection(node.port) as c:
        c.send(*[('SET', f'key{i}', text(i)) for i in range(N_VALUES)])
        assert [c.receive() for _ in range(N_VALUES)] == ['OK'] * N_VALUES


class Links(unittest.TestCase):
    def start(self, has_secret):
        self.c = self.enterContext(Cluster(CTL, SERVER, 2))
        self.relays = [self.enterContext(Relay(node.peer_port)) for node in self.c.nodes]
        (secret := self.c.dir / 'secret').write_text(os.urandom(32).hex())
        for node in self.c.nodes:
            node.options += ['--cluster-secret-file', secret if has_secret else '',
                             '--initial-cluster',
                             f'1={self.relays[0].address},2={self.relays[1].address}']
        self.c.start()

    def share(self):
        """Return the bytes on the network for each byte of the values."""
        leader = self.c.leader()
        leader.call('FLUSHALL')
        for relay in self.relays:
            relay.sizes.clear()
        write(leader)
        n_bytes = sum(sum(relay.sizes) for relay in self.relays)
        for node in self.c.nodes:
            self.assertEqual(node.call('MGET', *(f'key{i}' for i in range(N_VALUES))),
                             [text(i) for i in range(N_VALUES)])
        return n_bytes / RAW_BYTES

    def test_links_are_compressed_by_default(self):
        self.start(has_secret=False)
        self.assertLess(self.share(), 0.5)
        self.c.ctl('config set compression no')
        self.assertGreater(self.share(), 1)

    def test_links_with_tls_are_compressed_only_on_request(self):
        self.start(has_secret=True)
        self.assertGreater(self.share(), 1)
        self.c.ctl('config set compression yes')
        self.assertLess(self.share(), 0.5)


class Backup(unittest.TestCase):
    def share(self):
        """Follow the writes; return the bytes on the network for each byte of the values."""
        c = self.enterContext(Cluster(CTL, SERVER, 1))
        node, folder = c.nodes[0], c.dir / 'backup'
        relay = self.enterContext(Relay(node.port))
        node.options += ['--advertise-client', relay.address]
        c.start()
        tool = c.ctl.start('backup --follow --every 200ms', folder, at=[relay.address],
                           stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                           stdin=subprocess.DEVNULL)
        self.addCleanup(tool.wait, WAIT_S)
        self.addCleanup(tool.kill)

        def is_stored(index):
            done = c.ctl.run('verify -o json', folder, code=None)
            ranges = json.loads(done.stdout or '{}').get('ranges')
            return ranges and ranges[-1]['last_index'] >= index

        until(lambda: int(node.info()['last_log_backup_time']) > 0, 'the backup follows')
        before = node.info()
        relay.sizes.clear()
        write(node)
        index = int(node.info()['raft_applied_index'])
        until(lambda: is_stored(index), 'the backup has the writes')
        n_bytes = sum(relay.sizes)
        stats = json.loads(c.ctl('stats --interval 10ms -o json', at=[node]))['backup_bytes'][0]
        raw, sent = (stats[name] - int(before[name])
                     for name in ('backup_raw_bytes', 'backup_sent_bytes'))
        self.assertGreater(raw, RAW_BYTES)
        self.assertEqual(sent < raw / 2, n_bytes < RAW_BYTES / 2)
        self.assertTrue(0 < sent <= raw)
        c.ctl('restore', folder, '--data-dir', c.dir / 'restored', '--cluster-name', 'new',
              '--initial-cluster', '1=127.0.0.1:1', at=())
        states = json.loads(c.ctl('verify -o json', c.dir / 'restored', at=()))['states']
        self.assertEqual(states[-1]['state_hash'], node.info()['state_hash'])
        return n_bytes / RAW_BYTES

    def test_backup_gets_compressed_entries(self):
        self.assertLess(self.share(), 0.5)


unittest.main()
