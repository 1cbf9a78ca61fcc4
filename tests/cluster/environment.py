#!/usr/bin/env python3
"""One node in an unusual environment: unread or closed descriptors, signals, a
low limit of open files, a mistyped variable. Argument: concordkv."""
import os
import random
import resource
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest

PROGRAM = sys.argv.pop(1)
START_S = 20
STOP_S = 20


class Node:
    """A cluster of one node."""

    def __init__(self, **popen):
        self.dir = tempfile.TemporaryDirectory()
        for _ in range(10):
            self.port = random.randrange(20000, 32000, 2)
            self.process = subprocess.Popen(
                [PROGRAM, '--data-dir', self.dir.name + '/data', '--id', '1',
                 '--listen-client', f'127.0.0.1:{self.port}',
                 '--listen-peer', f'127.0.0.1:{self.port + 1}',
                 '--segment-bytes', '1m'], **popen)
            if self.is_serving():
                return
            if self.process.poll() is None:
                self.process.kill()
                break
            # The port is in use.
        self.process.wait()
        raise RuntimeError('the node does not start')

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.dir.cleanup()

    def is_serving(self):
        end = time.monotonic() + START_S
        while self.process.poll() is None and time.monotonic() < end:
            try:
                if self.connect().ask('SET', 'started', '1') == '+OK':
                    return True
            except OSError:
                pass
            time.sleep(0.02)
        return False

    def connect(self):
        return Client(self.port)

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        return self.process.wait(STOP_S)


class Client:
    def __init__(self, port):
        self.socket = socket.create_connection(('127.0.0.1', port), 10)
        self.file = self.socket.makefile('rb')

    def ask(self, *words):
        """The first line of the reply."""
        request = f'*{len(words)}\r\n' + ''.join(
            f'${len(w)}\r\n{w}\r\n' for w in words)
        self.socket.sendall(request.encode())
        return self.file.readline().decode().rstrip()

    def info(self, field):
        self.ask('INFO', 'all')
        for line in self.file:
            name, _, value = line.decode().rstrip().partition(':')
            if name == field:
                return int(value)
        return None


def small_node():
    """A node with 256 MiB, which is half of its address space."""
    return Node(stderr=subprocess.DEVNULL,
                preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, (512 << 20,) * 2))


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
        with Node(stderr=writer) as node:
            dropped = node.connect().info('server_log_dropped_lines')
            self.assertGreater(dropped, 0)
            self.assertEqual(node.stop(), 0)
        os.close(reader)
        os.close(writer)

    def test_closed_standard_descriptors_are_replaced(self):
        with Node(preexec_fn=close_standard_descriptors) as node:
            for fd in range(3):
                self.assertEqual(
                    os.readlink(f'/proc/{node.process.pid}/fd/{fd}'),
                    '/dev/null')
            self.assertEqual(node.stop(), 0)

    def test_sighup_is_ignored(self):
        with Node(stderr=subprocess.DEVNULL) as node:
            node.process.send_signal(signal.SIGHUP)
            time.sleep(0.2)
            self.assertEqual(node.connect().ask('PING'), '+PONG')
            self.assertEqual(node.stop(), 0)

    def test_log_file_can_be_truncated(self):
        """As logrotate does with copytruncate."""
        with tempfile.TemporaryDirectory() as folder:
            path = folder + '/log'
            with open(path, 'ab') as log, Node(stderr=log) as node:
                os.truncate(path, 0)
                self.assertEqual(node.stop(), 0)
            with open(path, 'rb') as log:
                text = log.read()
        self.assertIn(b'node_draining', text)
        self.assertNotIn(b'\0', text)

    def test_log_grows_while_idle_clients_take_all_places(self):
        def limit():
            resource.setrlimit(resource.RLIMIT_NOFILE, (100, 100))

        with Node(stderr=subprocess.DEVNULL, preexec_fn=limit) as node:
            client = node.connect()
            self.assertEqual(client.ask('PING'), '+PONG')
            idle = [socket.create_connection(('127.0.0.1', node.port), 10)
                    for _ in range(200)]
            for i in range(80):
                self.assertEqual(client.ask('SET', f'k{i}', 'v' * 100000),
                                 '+OK')
            for s in idle:
                s.close()
            self.assertEqual(node.stop(), 0)

    def test_memory_of_an_emptied_store_is_returned(self):
        with Node(stderr=subprocess.DEVNULL) as node:
            client = node.connect()
            empty = node.connect().info('used_memory_rss')
            client.socket.sendall(b''.join(
                b'SETRANGE k%d 60000 x\r\n' % i for i in range(2000)))
            for _ in range(2000):
                self.assertEqual(client.file.readline(), b':60001\r\n')
            self.assertEqual(client.ask('FLUSHALL'), '+OK')
            end = time.monotonic() + STOP_S
            while node.connect().info('used_memory_rss') > empty + (64 << 20):
                self.assertLess(time.monotonic(), end)
                time.sleep(0.05)

    def test_memory_of_small_items_is_returned(self):
        with Node(stderr=subprocess.DEVNULL) as node:
            client = node.connect()
            client.socket.sendall(b''.join(
                b'SETRANGE k%d 950 x\r\n' % i for i in range(50000)))
            for _ in range(50000):
                self.assertEqual(client.file.readline(), b':951\r\n')
            full = node.connect().info('used_memory_rss')
            self.assertEqual(client.ask('FLUSHALL'), '+OK')
            end = time.monotonic() + STOP_S
            while node.connect().info('used_memory_rss') > full - (32 << 20):
                self.assertLess(time.monotonic(), end)
                time.sleep(0.05)

    def test_unread_replies_neither_exhaust_memory_nor_stop_writes(self):
        with small_node() as node:
            client = node.connect()
            for i in range(18):
                client.ask('SETRANGE', f'k{i}', '8000000', 'x')
            readers = [node.connect() for _ in range(40)]
            for reader in readers:
                reader.socket.sendall(b'GET k0\r\n')
                reader.socket.recv(1)
            self.assertLess(node.connect().info('used_memory_peak'), 320 << 20)
            end = time.monotonic() + STOP_S
            while node.connect().info('output_bytes') > 48 << 20:
                self.assertLess(time.monotonic(), end)
                time.sleep(0.05)

    def test_largest_transaction_fits_a_small_node(self):
        with small_node() as node:
            client = node.connect()
            client.ask('MULTI')
            for _ in range(16):
                self.assertEqual(client.ask('SET', 'k', 'x' * 1040000), '+QUEUED')
            self.assertEqual(client.ask('EXEC'), '*16')

    def test_memory_limit_that_is_lowered_later_counts(self):
        with Node(stderr=subprocess.DEVNULL) as node:
            resource.prlimit(node.process.pid, resource.RLIMIT_AS, (1 << 30,) * 2)
            end = time.monotonic() + STOP_S
            while node.connect().info('maxmemory') != (512 << 20) // 100 * 60:
                self.assertLess(time.monotonic(), end)
                time.sleep(0.05)

    def test_mistyped_variable_is_reported(self):
        with tempfile.TemporaryFile() as log:
            env = dict(os.environ, CONCORDKV_INITIAL_CLUSTERS='1=a:1')
            with Node(stderr=log, env=env) as node:
                self.assertEqual(node.stop(), 0)
            log.seek(0)
            self.assertIn(b'did you mean CONCORDKV_INITIAL_CLUSTER?',
                          log.read())


unittest.main(warnings='ignore')
