#!/usr/bin/python3
"""redis_exporter gives the series of Redis for a gateway and a follower, and logs no error.

Arguments: concordctl, concordkv, redis_exporter."""
import contextlib
import re
import unittest

from testbed import Cluster, Connection, Gateway, Node, Redis, Refusal, take_programs, until

CTL, PROGRAM, EXPORTER = take_programs(3)
# The series of the exporter's own dashboards and alerts, then other common ones.
SERIES = {f'redis_{name}' for name in '''
blocked_clients commands_duration_seconds_total commands_total connected_clients connected_slaves
db_keys db_keys_expiring evicted_keys_total expired_keys_total keyspace_hits_total
keyspace_misses_total memory_max_bytes memory_used_bytes memory_used_rss_bytes
net_input_bytes_total net_output_bytes_total total_system_memory_bytes up uptime_in_seconds

aof_current_size_bytes aof_last_bgrewrite_status aof_last_write_status commands_failed_calls_total
commands_latencies_usec_bucket commands_processed_total connected_client_info
connections_received_total cpu_sys_seconds_total cpu_user_seconds_total errors_total instance_info
key_size latency_percentiles_usec max_clients mem_fragmentation_ratio memory_used_lua_bytes
rdb_changes_since_last_save rdb_last_bgsave_status rdb_last_save_timestamp_seconds
rejected_connections_total slowlog_length stream_length'''.split()}


class Exporter(Node):
    def command(self, *options):
        return [self.program, '-web.listen-address', self.http, '-export-client-list',
                '-include-system-metrics', '-check-keys', 'k*', '-check-streams', 's*',
                *self.options]


class Series(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster(CTL, PROGRAM)
        cls.addClassCleanup(cls.cluster.close)
        cls.cluster.start()

    def scrape(self, server):
        """Run some commands, check the exporter's series for them, and return all series."""
        with Connection(server.port) as c:
            c.call('CONFIG', 'RESETSTAT')
            for _ in range(20):
                c.call('SET', 'key', 'value', 'EX', 1000)
                c.call('GET', 'key')
            c.call('XADD', 'stream', '*', 'a', 1)
            with contextlib.suppress(Refusal):
                c.call('INCR', 'key')
        with Exporter(EXPORTER, self.cluster.dir, 1, '-redis.addr', server.address,
                      label=f'exporter-{server.label}') as exporter:
            exporter.start()
            until(lambda: self.answers(exporter, lambda: exporter.page('/health')))
            lines = exporter.page('/metrics')[2].splitlines()
            self.assertNotRegex(exporter.logged(), 'level=(warn|error)')
        series = dict(line.rsplit(' ', 1) for line in lines if line.startswith('redis_'))
        self.assertEqual(SERIES - {re.match(r'\w+', name)[0] for name in series}, set())
        self.assertEqual(series['redis_up'], '1')
        for name in 'get', 'set':
            self.assertIn(f'redis_latency_percentiles_usec{{cmd="{name}",quantile="99"}}', series)
            self.assertEqual(series[f'redis_commands_latencies_usec_count{{cmd="{name}"}}'], '20')
        return series

    @staticmethod
    def answers(server, ask):
        assert server.is_running(), server.logged()
        with contextlib.suppress(ConnectionError):
            return ask()

    def test_redis(self):
        with Redis(self.cluster.dir, '--appendonly', 'yes').start() as redis:
            until(lambda: self.answers(redis, lambda: redis.call('PING')))
            self.scrape(redis)

    def test_gateway(self):
        series = self.scrape(Gateway(self.cluster))
        self.assertEqual(series['redis_rdb_last_bgsave_status'], '1')

    def test_follower(self):
        leader = self.cluster.leader()
        series = self.scrape(next(node for node in self.cluster.nodes if node is not leader))
        names = {name.partition('{')[0] for name in series}
        self.assertLess({'redis_master_link_up', 'redis_master_last_io_seconds_ago'}, names)


if __name__ == '__main__':
    unittest.main()
