#!/usr/bin/python3
"""Nodes behind published ports: the addresses that clients of --listen-external
learn, and `concordctl status` with addresses that differ from the advertised.
Arguments: concordctl concordkv."""
import json
import subprocess
import unittest

from testbed import WAIT_S, Cluster, free_port, inline, take_programs

CTL, PROGRAM = take_programs()
IDS = 1, 2, 3


def ask(address, line):
    return inline(int(address.split(':')[1]), line)


def listed(addresses):
    return ','.join(f'{i}={address}' for i, address in addresses.items())


class Case(unittest.TestCase):
    def setUp(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, len(IDS), '--redirect', 'moved',
                                            '--election-timeout-ms', 2000))
        self.ctl, self.nodes = cluster.ctl, dict(zip(IDS, cluster.nodes))
        self.inner = {i: node.address for i, node in self.nodes.items()}
        # Nothing listens at the advertised addresses, as seen from a host.
        self.outer, self.advertised = ({i: f'127.0.0.1:{free_port()}' for i in IDS}
                                       for _ in range(2))
        for i, node in self.nodes.items():
            node.options += ['--advertise-client', self.advertised[i]]

    def start(self, external):
        for i, node in self.nodes.items():
            node.start('--listen-external', self.outer[i], '--advertise-external', listed(external))
        self.ctl('wait-healthy --nodes 3', at=self.outer.values())
        return json.loads(self.ctl('leader -o json', at=self.outer.values()))[0]['node_id']

    def roles(self, endpoints):
        """The rows of status; 'up' stands for any role of a node that answers."""
        rows = json.loads(self.ctl.run('status -o json', at=endpoints, code=None).stdout)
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
            self.nodes[i].stop()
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
            done = subprocess.run(self.nodes[1].command(*options), capture_output=True,
                                  text=True, timeout=WAIT_S)
            self.assertEqual(done.returncode, 2, done.stderr)
            self.assertIn(text, done.stderr)


unittest.main()
