#!/usr/bin/python3
"""One node in an unusual environment: unread or closed descriptors, signals, a
low limit of open files, a mistyped variable. Argument: concordkv."""
import contextlib
import os
import resource
import signal
import socket
import tempfile
import time
import unittest

from testbed import Connection, Node, Refusal, take_programs, until

PROGRAM, = take_programs(1)
STOP_S = 20


@contextlib.contextmanager
def serving(**popen):
    """A cluster of one node."""
    with tempfile.TemporaryDirectory() as folder, Node(PROGRAM, folder) as node:
        node.start(**popen)
        until(lambda: node.call('SET', 'started', 1), 'the node serves')
        yield node


def info(node, field):
    return int(node.info()[field])


def small_node():
    """A node with 256 MiB, which is half of its address space."""
    return serving(preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (512 << 20,) * 2))


def full_pipe():
    """Both ends of a pipe that takes no more bytes."""
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    for size in (4096, 1):
        try:
            while True:
                os.write(writer, b'.' * size)
        except BlockingIOError:
            pass
    os.set_blocking(writer, True)
    return reader, writer


def close_standard_descriptors():
    for fd in range(3):
        os.close(fd)


class Environment(unittest.TestCase):
    def test_stderr_that_nobody_reads_is_ignored(self):
        reader, writer = full_pipe()
        with serving(stderr=writer) as node:
            dropped = info(node, 'server_log_dropped_lines')
            self.assertGreater(dropped, 0)
            node.stop(limit_s=STOP_S)
        os.close(reader)
        os.close(writer)

    def test_closed_standard_descriptors_are_replaced(self):
        with serving(preexec_fn=close_standard_descriptors) as node:
            for fd in range(3):
                self.assertEqual(
                    os.readlink(f'/proc/{node.process.pid}/fd/{fd}'),
                    '/dev/null')
            node.stop(limit_s=STOP_S)

    def test_sighup_is_ignored(self):
        with serving() as node:
            node.process.send_signal(signal.SIGHUP)
            time.sleep(0.2)
            self.assertEqual(node.call('PING'), 'PONG')
            node.stop(limit_s=STOP_S)

    def test_log_file_can_be_truncated(self):
        """As logrotate does with copytruncate."""
        with tempfile.TemporaryDirectory() as folder:
            path = folder + '/log'
            with open(path, 'ab') as log, serving(stderr=log) as node:
                os.truncate(path, 0)
                node.stop(limit_s=STOP_S)
            with open(path, 'rb') as log:
                text = log.read()
        self.assertIn(b'node_draining', text)
        self.assertNotIn(b'\0', text)

    def test_log_grows_while_idle_clients_take_all_places(self):
        def limit():
            resource.setrlimit(resource.RLIMIT_NOFILE, (100, 100))

        with serving(preexec_fn=limit) as node:
            client = Connection(node.port)
            self.assertEqual(client.call('PING'), 'PONG')
            idle = [socket.create_connection(('127.0.0.1', node.port), 10)
                    for _ in range(200)]
            for i in range(80):
                self.assertEqual(client.call('SET', f'k{i}', 'v' * 100000),
                                 'OK')
            for s in idle:
                s.close()
            node.stop(limit_s=STOP_S)

    def test_memory_of_an_emptied_store_is_returned(self):
        with serving() as node:
            client = Connection(node.port)
            empty = info(node, 'used_memory_rss')
            client.socket.sendall(b''.join(
                b'SETRANGE k%d 60000 x\r\n' % i for i in range(2000)))
            for _ in range(2000):
                self.assertEqual(client.input.readline(), b':60001\r\n')
            self.assertEqual(client.call('FLUSHALL'), 'OK')
            until(lambda: info(node, 'used_memory_rss') <= empty + (64 << 20), limit_s=STOP_S)

    def test_memory_of_small_items_is_returned(self):
        with serving() as node:
            client = Connection(node.port)
            client.socket.sendall(b''.join(
                b'SETRANGE k%d 950 x\r\n' % i for i in range(50000)))
            for _ in range(50000):
                self.assertEqual(client.input.readline(), b':951\r\n')
            full = info(node, 'used_memory_rss')
            self.assertEqual(client.call('FLUSHALL'), 'OK')
            until(lambda: info(node, 'used_memory_rss') <= full - (32 << 20), limit_s=STOP_S)

    def test_gaps_are_closed_in_a_limited_address_space(self):
        with small_node() as node:
            client = Connection(node.port)
            client.socket.sendall(b''.join(
                b'SETRANGE k%d 950 x\r\n' % i for i in range(50000)))
            for _ in range(50000):
                self.assertEqual(client.input.readline(), b':951\r\n')
            full = info(node, 'used_memory_rss')
            gaps = [f'k{i}' for i in range(50000) if i % 10 != 0]
            self.assertEqual(client.call('DEL', *gaps), len(gaps))
            until(lambda: info(node, 'used_memory_rss') <= full - (24 << 20), limit_s=STOP_S)
            self.assertGreater(info(node, 'active_defrag_hits'), 0)
            self.assertEqual(client.call('GETRANGE', 'k10', 950, 950), 'x')

    def test_unread_replies_neither_exhaust_memory_nor_stop_writes(self):
        with small_node() as node:
            client = Connection(node.port)
            for i in range(18):
                client.call('SETRANGE', f'k{i}', '8000000', 'x')
            readers = [Connection(node.port) for _ in range(40)]
            for reader in readers:
                reader.socket.sendall(b'GET k0\r\n')
                reader.socket.recv(1)
            self.assertLess(info(node, 'used_memory_peak'), 320 << 20)
            until(lambda: info(node, 'output_bytes') <= 48 << 20, limit_s=STOP_S)

    def test_zeros_and_copies_count_with_their_size_after_a_start(self):
        for command in ('COPY', 'first', '{}'), ('SETBIT', '{}', '64000000', '1'):
            with self.subTest(command[0]), small_node() as node:
                client = Connection(node.port)
                client.call('CONFIG', 'SET', 'memory-max', '256m')
                client.call('SETBIT', 'first', 64000000, 1)
                with self.assertRaisesRegex(Refusal, '^OOM'):
                    for i in range(40):
                        client.call(*(word.format(i) for word in command))
                self.assertIn(client.call('DBSIZE'), range(12, 28))  # of 8 MB each

    def test_largest_transaction_fits_a_small_node(self):
        with small_node() as node:
            client = Connection(node.port)
            client.call('MULTI')
            for _ in range(16):
                self.assertEqual(client.call('SET', 'k', 'x' * 1040000), 'QUEUED')
            self.assertEqual(client.call('EXEC'), ['OK'] * 16)

    def test_memory_limit_that_is_lowered_later_counts(self):
        with serving() as node:
            resource.prlimit(node.process.pid, resource.RLIMIT_AS, (1 << 30,) * 2)
            until(lambda: info(node, 'maxmemory') == (512 << 20) // 100 * 60, limit_s=STOP_S)

    def test_mistyped_variable_is_reported(self):
        with tempfile.TemporaryFile() as log:
            env = dict(os.environ, CONCORDKV_INITIAL_CLUSTERS='1=a:1')
            with serving(stderr=log, env=env) as node:
                node.stop(limit_s=STOP_S)
            log.seek(0)
            self.assertIn(b'did you mean CONCORDKV_INITIAL_CLUSTER?',
                          log.read())


unittest.main(warnings='ignore')
