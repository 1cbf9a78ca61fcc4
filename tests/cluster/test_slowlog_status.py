#!/usr/bin/python3
"""SLOWLOG names the commands that have executed slowly; status and compact explain the disk.
Arguments: concordctl concordkv."""
import json
import os
import re
import subprocess
import unittest

from testbed import Cluster, Connection, Gateway, take_programs, until

CTL, PROGRAM = take_programs()
LOOP = 'local n = 0 for i = 1, 2e6 do n = n + i end return redis.call("INCR", KEYS[1])'


def slow(server):
    return server.call('SLOWLOG', 'GET', -1)[::-1]


def number(node, field, part=''):
    return int(re.search(rf'{part}(\d+)', node.info()[field])[1])


class Diagnosis(unittest.TestCase):
    def start(self, n, *options):
        return self.enterContext(Cluster(CTL, PROGRAM, n, *options)).start()

    def test_each_command_is_recorded_once_with_its_client(self):
        c = self.start(3, '--slowlog-log-slower-than', 0, '--slowlog-max-len', 1024)
        leader = c.leader()
        follower = next(node for node in c.nodes if node is not leader)
        gateway = Gateway(c)
        for name, server in ('leader', leader), ('follower', follower), ('gateway', gateway):
            key = f'{name}:key'
            single = [['SET', key, '1'], ['GET', key], ['EVAL', LOOP, '1', key],
                      ['SET', key, '2', 'NX'], ['RPUSH', key + 's', 'a'], ['BLPOP', key + 's', '0']]
            blocks = [[['INCRBY', key, '3'], ['STRLEN', key]], [['TTL', key], ['TYPE', key]],
                      [['EVAL', 'return 1', '1', key], ['DECR', key]]]
            pipeline = [['APPEND', key, '0'], ['EXISTS', key], ['EVAL', 'return 2', '1', key]]
            with Connection(server.port) as client:
                client.call('CLIENT', 'SETNAME', name)
                address = client.call('CLIENT', 'INFO').split('addr=')[1].split()[0]
                for commands in (*([words] for words in single), pipeline,
                                 *([['MULTI'], *block, ['EXEC']] for block in blocks)):
                    client.send(*commands)
                    for _ in commands:
                        client.receive()
                client.call('DBSIZE')  # its node has applied all writes
            wanted = [[words, address, name] for words in sum(blocks, single + pipeline)]
            for servers in c.nodes, [server]:
                self.assertCountEqual([entry[3:] for node in servers for entry in slow(node)
                                       if any(key in word for word in entry[3])], wanted)
            self.assertGreater(max(e[2] for e in slow(server) if e[3] == single[2]), 1000)
        self.assertGreater(number(follower, 'cmdstat_eval', 'usec='), 1000)

    def test_waits_count_in_the_latency_but_do_not_replace_the_cause(self):
        c = self.start(3, '--slowlog-log-slower-than', 0, '--slowlog-max-len', 1024,
                       '--election-timeout-ms', 5000, '--request-timeout-ms', 60000)
        leader = c.leader()
        others = [node for node in c.nodes if node is not leader]
        leader.call('CONFIG', 'RESETSTAT')
        with Connection(leader.port) as writer, Connection(leader.port) as worker:
            for node in others:
                node.freeze()
            worker.send(['BLPOP', 'jobs', 0])
            writer.send(*[['SET', 'k', 'v']] * 200, ['RPUSH', 'jobs', 'a'])
            until(lambda: number(leader, 'total_writes') >= 200)
            start_us = number(leader, 'server_time_usec')
            until(lambda: number(leader, 'server_time_usec') > start_us + 1000000)
            for node in others:
                node.resume()
            self.assertEqual([writer.receive() for _ in range(201)][-1], 1)
            self.assertEqual(worker.receive(), ['jobs', 'a'])
        self.assertGreaterEqual(number(leader, 'latency_percentiles_usec_write', 'p99='), 1000000)
        times = [entry[2] for entry in slow(leader) if entry[3][0] in ('SET', 'BLPOP')]
        self.assertGreater(len(times), 200)
        self.assertLessEqual(sum(us >= 1000000 for us in times), 1)  # the machine may stall
        self.assertLess(number(leader, 'cmdstat_set', 'usec='), 20 * 1000000)

    def test_status_agrees_with_du_and_compact_names_what_holds_the_log(self):
        c = self.start(1, '--segment-bytes', '4m', '--trailing-entries', 1000,
                       '--log-retention-s', 3600)
        node = c.nodes[0]
        for key in range(100):
            node.call('SET', key, os.urandom(100000))

        def agrees():
            row, = json.loads(c.ctl('status -o json'))
            du = subprocess.run(['du', '-sk', node.dir], capture_output=True, text=True).stdout
            return abs(row['disk_used_bytes'] - 1024 * int(du.split()[0])) < 200000
        until(agrees)
        head, row = c.ctl('status').splitlines()
        self.assertEqual(head.split()[-4:], ['MEMORY', 'DISK', 'CLOCK', 'RELEASE'])
        self.assertEqual(row.split()[-1], node.info()['version'])
        self.assertLessEqual(len(row), 100)

        self.assertRegex(c.ctl.run('compact').stderr, 'log-retention-s.*\n.*trailing-entries')
        until(agrees)
        c.ctl('config set trailing-entries 1')
        self.assertEqual(json.loads(c.ctl('compact -o json'))[0]['log_retained_by'], 'age')
        c.ctl('config set log-retention-s 0')
        self.assertNotIn('of log', c.ctl.run('compact').stderr)
        self.assertLess(number(node, 'log_used_bytes'), 300000)
        until(agrees)


unittest.main()
