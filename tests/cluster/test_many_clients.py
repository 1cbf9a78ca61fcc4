#!/usr/bin/python3
"""Many clients whose requests arrive in one iteration of the loop, with and without io_uring.
Arguments: concordctl concordkv."""
import contextlib
import ctypes
import errno
import os
import socket
import struct
import unittest
from pathlib import Path

from testbed import Cluster, Connection, Gateway, take_programs, until

CTL, PROGRAM = take_programs()
N_CLIENTS = 80  # more than two batches of node/net/ring_batch.h


def open_files(pid):
    files = []
    for fd in Path(f'/proc/{pid}/fd').iterdir():
        with contextlib.suppress(FileNotFoundError):  # closed since the listing
            files.append(os.readlink(fd))
    return files


def count_rings(server):
    """Newer versions of libuv open a ring for each loop, so compare with an empty loop."""
    ctypes.CDLL('libuv.so.1').uv_default_loop()
    files, ring = open_files(server.process.pid), 'anon_inode:[io_uring]'
    assert 'anon_inode:[eventpoll]' in files
    return files.count(ring) - open_files('self').count(ring)


def forbid_io_uring():
    """Let io_uring_setup fail in this process, with a filter of system calls as in Docker."""
    load_number, jump_if_equal, give, io_uring_setup = 0x20, 0x15, 0x06, 425
    fail, allow, no_new_privileges, seccomp, by_filter = 0x50000, 0x7fff0000, 38, 22, 2
    steps = ((load_number, 0, 0, 0), (jump_if_equal, 0, 1, io_uring_setup),
             (give, 0, 0, fail | errno.EPERM), (give, 0, 0, allow))
    code = ctypes.create_string_buffer(b''.join(struct.pack('HBBI', *step) for step in steps))
    prctl = ctypes.CDLL(None).prctl
    assert prctl(no_new_privileges, *map(ctypes.c_ulong, (1, 0, 0, 0))) == 0
    assert prctl(seccomp, by_filter, struct.pack('HP', len(steps), ctypes.addressof(code))) == 0


class Report(unittest.TestCase):
    def test_state_of_io_uring_is_reported(self):
        with Cluster(CTL, PROGRAM, 1) as cluster:
            node = cluster.start().leader()
            self.assertEqual(node.info()['io_uring'], 'on' if count_rings(node) else 'unavailable')
            gateway = Gateway(cluster)
            gateway.until_logged(f'io_uring={"on" if count_rings(gateway) else "unavailable"}')
            for option, state in ('no', 'off'), ('yes', 'unavailable'):
                node.stop()
                node.start('--io-uring', option, preexec_fn=forbid_io_uring)
                self.assertEqual(until(node.info)['io_uring'], state)


class WithRing(unittest.TestCase):
    """Where the kernel forbids io_uring, this tests that the node works without it."""
    IO_URING, HAS_GATEWAY = 'yes', False

    @classmethod
    def setUpClass(cls):
        cluster = cls.enterClassContext(Cluster(CTL, PROGRAM, 1, '--io-uring', cls.IO_URING))
        cls.server = cls.node = cluster.start().leader()
        if cls.HAS_GATEWAY:
            cls.server = Gateway(cluster, '--io-uring', cls.IO_URING)

    def n_clients(self):
        return (self.server.metric('clients') if self.HAS_GATEWAY else
                int(self.node.info('clients')['connected_clients']) - 1)  # the one that asks

    def setUp(self):
        self.node.call('FLUSHALL')
        self.clients = [self.enterContext(Connection(self.server.port)) for _ in range(N_CLIENTS)]
        # After a small request, a connection is read in batches.
        self.ids = [client.call('CLIENT', 'ID') for client in self.clients]
        self.server.freeze()
        self.addCleanup(self.server.resume)

    def test_requests_of_any_size_get_their_own_replies(self):
        values = [f'{i:03}' * (1 + 200 * i) for i in range(N_CLIENTS)]  # up to 46 KiB
        for i, client in enumerate(self.clients):
            client.send(('SET', i, values[i]), ('GET', i), ('INCR', 'n'))
        self.server.resume()
        counts = []
        for value, client in zip(values, self.clients):
            self.assertEqual([client.receive(), client.receive()], ['OK', value])
            counts.append(client.receive())
        self.assertCountEqual(counts, range(1, N_CLIENTS + 1))

    def test_ended_and_reset_connections_disturb_no_other(self):
        for i, client in enumerate(self.clients):
            client.send(('INCRBY', i, i))
            if i % 3 == 1:
                client.socket.shutdown(socket.SHUT_WR)
            elif i % 3 == 2:
                client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER,
                                         struct.pack('ii', 1, 0))
                client.__exit__()
        self.server.resume()
        for i, client in enumerate(self.clients):
            if i % 3 != 2:
                self.assertEqual(client.receive(), i)
        until(lambda: self.n_clients() == len(self.clients[::3]))

    def test_clients_that_are_killed_with_unread_requests_are_closed(self):
        self.clients[0].send(*(('CLIENT', 'KILL', 'ID', i) for i in self.ids[1::2]))
        for i, client in enumerate(self.clients[1:], 1):
            client.send(('INCRBY', i, i))
        self.server.resume()
        for i in range(2, N_CLIENTS, 2):
            self.assertEqual(self.clients[i].receive(), i)
        until(lambda: self.n_clients() == N_CLIENTS // 2)


class WithoutRing(WithRing):
    IO_URING = 'no'

    def test_server_has_no_ring(self):
        self.assertEqual(count_rings(self.server), 0)


class GatewayWithRing(WithRing):
    HAS_GATEWAY = True


class GatewayWithoutRing(WithoutRing):
    HAS_GATEWAY = True


if __name__ == '__main__':
    unittest.main()
