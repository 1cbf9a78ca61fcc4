#!/usr/bin/env python3
"""Many clients whose requests arrive in one iteration of the loop, with and without io_uring.
Arguments: concordctl concordkv."""
import ctypes
import os
import socket
import struct
import unittest
from pathlib import Path

from testbed import Cluster, Connection, Gateway, take_programs, until

CTL, PROGRAM = take_programs()
N_CLIENTS = 80  # more than two batches of node/net/conn_batch.c


def open_files(pid):
    return [os.readlink(fd) for fd in [*Path(f'/proc/{pid}/fd').iterdir()] if fd.is_symlink()]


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
        """Newer versions of libuv open a ring for each loop, so compare with an empty loop."""
        ctypes.CDLL('libuv.so.1').uv_default_loop()
        files, ring = open_files(self.server.process.pid), 'anon_inode:[io_uring]'
        self.assertIn('anon_inode:[eventpoll]', files)
        self.assertEqual(files.count(ring), open_files('self').count(ring))


class GatewayWithRing(WithRing):
    HAS_GATEWAY = True


class GatewayWithoutRing(WithoutRing):
    HAS_GATEWAY = True


if __name__ == '__main__':
    unittest.main()
