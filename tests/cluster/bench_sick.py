#!/usr/bin/python3
"""The faults of a sick node do what the manual says, in the chosen direction, and end with their
repair. Datagrams to and from node 1 show that. Only lower bounds of times are checked.
Argument: concordkv-bench."""
import contextlib
import ctypes
import os
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

import testbed

DRIVER = Path(__file__).resolve().parents[2] / 'bench/drivers/local.sh'
CLIENT, SICK, PEER = 254, 1, 2
SMALL, LARGE = 1400 - 28, 1400 - 27  # the headers of IP and UDP have 28 bytes


def drive(*words):
    subprocess.run([DRIVER, *words], check=True, timeout=120, stdout=subprocess.DEVNULL)


def enter(path):
    with open(path) as space:
        assert ctypes.CDLL(None).setns(space.fileno(), 0) == 0


def open_socket(node):
    with open('/proc/self/ns/net') as home:
        if node != CLIENT:
            enter(f'/run/netns/node{node}')
        made = socket.socket(type=socket.SOCK_DGRAM)
        enter(f'/proc/self/fd/{home.fileno()}')
    made.bind((f'10.99.0.{node}', 0))
    return made


def send(source, target, sizes):
    """Return the sizes of the datagrams that arrive, and the seconds that they take."""
    with open_socket(source) as sender, open_socket(target) as receiver:
        receiver.settimeout(0.05)
        arrived, began = [], time.monotonic()
        for size in (*sizes, 0):  # an empty datagram marks the end
            sender.sendto(bytes(size), receiver.getsockname())
        while time.monotonic() < began + 60:
            try:
                if not (size := len(receiver.recv(2000))):
                    return arrived, time.monotonic() - began
                arrived.append(size)
            except socket.timeout:
                sender.sendto(b'', receiver.getsockname())
    raise AssertionError('nothing arrives')


@contextlib.contextmanager
def fault(name):
    drive('begin', name, str(SICK))
    yield
    drive('end', name, str(SICK))


class Sickness(unittest.TestCase):
    def test_large_packets_are_lost_between_nodes(self):
        for name, n_in, n_out in (('drop-large-in', 1, 2), ('drop-large-out', 2, 1),
                                  ('drop-large', 1, 1)):
            with fault(name):
                for source, target, n in ((PEER, SICK, n_in), (SICK, PEER, n_out),
                                          (CLIENT, SICK, 2), (SICK, CLIENT, 2)):
                    self.assertEqual(send(source, target, [SMALL, LARGE])[0], [SMALL, LARGE][:n])
        self.assertEqual(send(PEER, SICK, [LARGE])[0], [LARGE])

    def test_some_packets_are_lost(self):
        with fault('drop-some-out'):
            n_out, n_in = (sum(len(send(*ends, 100 * [1])[0]) for _ in range(10))
                           for ends in ((SICK, CLIENT), (CLIENT, SICK)))
        self.assertTrue(830 < n_out < 970, n_out)  # seven standard deviations
        self.assertEqual(n_in, 1000)

    def test_far_node_and_thin_link_delay_packets(self):
        with fault('far'):
            for ends in (CLIENT, SICK), (SICK, PEER):
                self.assertGreater(send(*ends, [1])[1], 0.015)
        with fault('thin-link-in'):
            arrived, seconds = send(CLIENT, SICK, 10 * [1250])
            self.assertGreater(seconds, 0.01 * max(len(arrived), 1))

    def test_starved_node_stops_and_continues(self):
        pid = Path(os.environ['BENCH_DIR'], f'node{SICK}/pid').read_text().strip()

        def is_stopped():
            return 'State:\tT' in Path(f'/proc/{pid}/status').read_text()
        with fault('slow-cpu'):
            testbed.until(is_stopped, 'the node is stopped')
        self.assertFalse(is_stopped())


if 'BENCH_BIN' not in os.environ:  # the driver starts this script again, in namespaces
    os.environ.update(BENCH_BIN=str(Path(sys.argv[1]).resolve().parent), BENCH_DIR='/nonexistent',
                      BENCH_FAULTS='far')
    refusal = subprocess.run([DRIVER, 'enter', 'true'], text=True, stderr=subprocess.PIPE).stderr
    if ' need' in refusal:
        print(refusal)
        sys.exit(77)
    os.execv(DRIVER, [str(DRIVER), 'enter', sys.executable, *sys.argv])
with tempfile.TemporaryDirectory() as folder:
    os.environ['BENCH_DIR'] = folder
    try:
        drive('up')
        for ends in (CLIENT, SICK), (SICK, PEER):  # so that no datagram waits for ARP
            send(*ends, [1])
        unittest.main(argv=sys.argv[:1])
    finally:
        drive('down')
