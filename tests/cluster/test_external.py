#!/usr/bin/env python3
"""Nodes behind published ports: the addresses that clients of --listen-external
learn, and `concordctl status` with addresses that differ from the advertised.
Arguments: concordctl concordkv."""
import json
import os
import socket
import subprocess
import sys
import tempfile
import unittest

from ports import free_port

CTL, PROGRAM = (os.path.abspath(sys.argv.pop(1)) for _ in range(2))
WAIT_S = 30
IDS = 1, 2, 3


def ctl(endpoints, words):
    return subprocess.run(
        [CTL, '-e', ','.join(endpoints), '--timeout', str(WAIT_S), *words.split()],
        capture_output=True, text=True, timeout=2 * WAIT_S)


def ask(address, line):
    host, port = address.split(':')
    with socket.create_connection((host, int(port)), WAIT_S) as s:
        s.sendall(f'{line}\r\nQUIT\r\n'.encode())
        return s.makefile().read()


def listed(addresses):
    return ','.join(f'{i}={address}' for i, address in addresses.items())


class Case(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.dir = folder.name
        # Nothing listens at the advertised addresses, as seen from a host.
        self.inner, self.outer, self.peers, self.advertised = (
            {i: f'127.0.0.1:{free_port()}' for i in IDS} for _ in range(4))
        self.nodes = {}

    def command(self, i, *options):
        return [PROGRAM, *(
            f'--data-dir {self.dir}/{i} --id {i} --segment-bytes 1m --redirect moved '
            f'--initial-cluster {listed(self.peers)} --listen-peer {self.peers[i]} '
            f'--listen-client {self.inner[i]} --advertise-client {self.advertised[i]} '
            '--bootstrap-wait-ms 0 --election-timeout-ms 2000').split(), *options]

    def start(self, external):
        for i in IDS:
            self.nodes[i] = subprocess.Popen(
                self.command(i, '--listen-external', self.outer[i],
                             '--advertise-external', listed(external)),
                stderr=subprocess.DEVNULL)
            self.addCleanup(self.nodes[i].wait)
            self.addCleanup(self.nodes[i].kill)
        done = ctl(self.outer.values(), 'wait-healthy --nodes 3')
        self.assertEqual(done.returncode, 0, done.stderr)
        done = ctl(self.outer.values(), 'leader -o json')
        return json.loads(done.stdout)[0]['node_id']

    def roles(self, endpoints):
        """The rows of status; 'up' stands for any role of a node that answers."""
        rows = json.loads(ctl(endpoints, 'status -o json').stdout)
        return sorted((row['node_id'] or 0, 'up' if row['raft_term'] else row['raft_role'])
                      for row in rows)

    def test_each_port_gives_its_own_addresses(self):
        leader = self.start(self.outer)
        follower = leader % 3 + 1
        for line in ('SENTINEL GET-MASTER-ADDR-BY-NAME concordkv', 'SENTINEL MASTERS',
                     'CLUSTER SLOTS', 'CLUSTER SHARDS', 'CLUSTER NODES', 'ROLE',
                     'INFO replication', 'SET k v', 'MULTI\r\nROLE\r\nEXEC'):
            for ports, right, wrong in ((self.outer, self.outer, self.advertised),
                                        (self.inner, self.advertised, self.outer)):
                reply = ask(ports[follower], line)
                self.assertRegex(reply, rf'\b{right[leader].split(":")[1]}\b', line)
                self.assertNotRegex(reply, rf'\b{wrong[leader].split(":")[1]}\b', line)
        self.assertEqual(self.roles([self.outer[1]]), [(i, 'up') for i in IDS])

    def test_status_has_one_row_for_each_node(self):
        self.start({i: '127.0.0.1:0' for i in IDS})
        self.assertIn(self.advertised[2], ask(self.outer[1], 'CLUSTER NODES'))
        self.assertEqual(self.roles([self.inner[1]]),
                         [(1, 'up'), (2, 'unreachable'), (3, 'unreachable')])
        for i, rows in (3, [(1, 'up'), (2, 'up'), (3, 'down')]), \
                       (2, [(0, 'down'), (0, 'down'), (1, 'up')]):
            self.nodes[i].terminate()
            self.nodes[i].wait()
            self.assertEqual(self.roles(self.inner.values()), rows)
        self.assertEqual(self.roles([self.inner[1], self.inner[2]]),
                         [(1, 'up'), (2, 'down'), (3, 'down')])

    def test_bad_options_are_rejected(self):
        listen, advertise = '--listen-external', '--advertise-external'
        for options, text in (
                ([listen, self.outer[1]], 'need both'),
                ([advertise, '1=h:1'], 'need both'),
                ([listen, self.outer[1], advertise, 'h:1'], advertise + ':'),
                ([listen, self.inner[1], advertise, '1=h:1'], 'another port')):
            done = subprocess.run(self.command(1, *options), capture_output=True,
                                  text=True, timeout=WAIT_S)
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn(text, done.stderr)


unittest.main()
