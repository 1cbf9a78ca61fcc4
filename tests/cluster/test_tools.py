#!/usr/bin/python3
"""The replies that status pages, exporters and libraries parse, at a node and through a gateway.

Arguments: concordctl, concordkv. tests/exporter runs the real redis_exporter."""
import os
import re
import unittest

from testbed import Cluster, Connection, Gateway, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
IN_ORDER = ('id addr laddr fd name age idle flags db sub psub ssub multi watch qbuf qbuf-free '
            'argv-mem multi-mem obl oll omem tot-mem cmd user lib-name lib-ver resp').split()


def fields(line):
    return dict(word.split('=', 1) for word in line.split())


def pairs(items):
    return dict(zip(items[::2], items[1::2]))


class Tools(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = Cluster(CTL, PROGRAM, 1)
        cls.addClassCleanup(cluster.close)
        cls.node = cluster.start().nodes[0]
        cls.gateway = Gateway(cluster)
        cls.both = cls.node, cls.gateway

    def test_info_has_the_fields_of_status_pages(self):
        self.gateway.call('EVAL', 'return 1', 0)
        system = os.uname()
        for server in self.both:
            info = server.info()
            self.assertEqual(info['os'], f'{system.sysname} {system.release} {system.machine}')
            self.assertGreater(int(info['used_memory_lua']), 0)
            self.assertLess({'used_cpu_sys_children', 'used_cpu_user_children'}, set(info))
            for name in 'total_system_memory', 'maxmemory', 'used_memory_rss', 'used_memory_lua':
                number, unit = info[f'{name}_human'][:-1], 1024 ** 'BKMGT'.index(
                    info[f'{name}_human'][-1])
                self.assertAlmostEqual(float(number), int(info[name]) / unit, delta=0.01)
            for name in 'rdb_last_bgsave', 'aof_last_write', 'aof_last_bgrewrite':
                self.assertEqual(info[f'{name}_status'], 'ok')

    def test_traffic_is_measured_in_each_direction(self):
        def exceeds(more, less, *command):
            self.gateway.call(*command)
            info = self.gateway.info('stats')
            return (float(info[f'instantaneous_{more}_kbps']) >
                    2 * float(info[f'instantaneous_{less}_kbps']) > 0)

        until(lambda: exceeds('input', 'output', 'SET', 'large', 'x' * 50000))
        until(lambda: exceeds('output', 'input', 'GET', 'large'))

    def test_each_command_has_latencies_until_a_reset(self):
        for server in self.both:
            self.node.call('CONFIG', 'RESETSTAT')
            self.assertEqual(server.call('LATENCY', 'HISTOGRAM', 'set', 'get'), [])
            with Connection(server.port) as c:
                c.send(*[['SET', 'k', 'v'], ['GET', 'k'], ['GET', 'k']] * 10)  # a gateway's batch
                for _ in range(30):
                    c.receive()
            info = server.info()
            times = pairs(server.call('LATENCY', 'HISTOGRAM', 'SET', 'get', 'get', 'no', 'lpop'))
            self.assertEqual(set(times), {'get', 'set'})
            self.assertLess({'get', 'set'}, set(pairs(server.call('LATENCY', 'HISTOGRAM'))))
            for name, n in ('set', 10), ('get', 20):
                line = info[f'latency_percentiles_usec_{name}']
                slowest = int(re.fullmatch(r'p50=\d+,p99=\d+,p99\.9=(\d+)', line)[1])
                self.assertEqual(times[name][:3], ['calls', n, 'histogram_usec'])
                bound, count = times[name][3][-2:]
                self.assertEqual(count, n)
                self.assertTrue(bound // 2 <= slowest < bound, (line, times))

    def test_histogram_is_never_answered_without_the_times(self):
        with self.assertRaises(Refusal):
            self.node.call('EVAL', "return redis.call('LATENCY', 'HISTOGRAM')", 0)
        with Connection(self.node.port) as c, self.assertRaises(Refusal):
            c.call('MULTI')
            c.call('LATENCY', 'HISTOGRAM')

    def test_client_fields_have_the_positions_of_redis(self):
        for server in self.both:
            own = fields(server.call('CLIENT', 'INFO'))
            self.assertEqual(list(own)[:len(IN_ORDER)], IN_ORDER)
            self.assertEqual(own['events'], 'r')
            for line in server.call('CLIENT', 'LIST').splitlines():
                self.assertLess({'fd', 'events'}, set(fields(line)))
        self.assertEqual(own['fd'], '-1')
        with Connection(self.node.port) as c:
            fd = fields(c.call('CLIENT', 'INFO'))['fd']
            self.assertIn('socket:', os.readlink(f'/proc/{self.node.process.pid}/fd/{fd}'))

    def test_no_module_is_listed_or_loaded(self):
        for server in self.both:
            self.assertEqual(server.call('MODULE', 'LIST'), [])
            with self.assertRaisesRegex(Refusal, 'modules are not supported'):
                server.call('MODULE', 'LOAD', 'x')


if __name__ == '__main__':
    unittest.main()
