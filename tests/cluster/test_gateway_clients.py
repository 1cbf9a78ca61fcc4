#!/usr/bin/python3
"""Options, commands and reports about a connection apply to each client of a gateway.

Arguments: concordctl, concordkv. The gateway is in the folder of concordkv."""
import contextlib
import itertools
import re
import select
import socket
import ssl
import subprocess
import time
import unittest
from pathlib import Path

from test_gateway_rules import CTL, MIB, PROGRAM, Case, exchange
from testbed import HOST, WAIT_S, Cluster, Gateway, until

CERTIFICATES = Path(__file__).resolve().parents[2] / 'scripts/certificates'


def named_keys(cache):
    """Return the keys that the unread invalidations name."""
    cache.send(['ECHO', 'end'])
    keys = set()
    for line in cache.input:
        if line == b'end\r\n':
            return keys
        if b':' in line[1:]:
            keys.add(line.decode().strip())
    raise ConnectionResetError('closed by the gateway')


class Caches(Case):
    def track(self, *login):
        cache = self.connect()
        cache.send(['HELLO', 3, *login], 'CLIENT TRACKING ON BCAST PREFIX file:'.split())
        self.assertEqual(named_keys(cache), set())
        return cache

    def miss(self, keys):
        """Write the keys while no invalidation reaches the gateway, and replace the link."""
        self.relay.cut(is_down=True)
        until(lambda: self.node.info()['tracking_clients'] == '0')
        for i in range(0, len(keys), 100):
            self.direct.call('MSET', *(word for key in keys[i:i + 100] for word in (key, 1)))
        self.relay.cut()

    def setUp(self):
        self.writer, self.direct = self.start(), self.connect(self.node)

    def test_failover_names_missed_keys_that_the_user_may_read(self):
        self.writer.call('ACL', 'SETUSER', 'u', 'on', '>secret', '+@all', '~file:a*')
        self.writer.call('SET', 'file:a-before', 1)
        cache, limited = self.track(), self.track('AUTH', 'u', 'secret')
        self.relay.passes = False
        self.direct.call('SET', 'file:a-lost', 1)
        self.miss(['file:a', 'file:b', 'other:a'])
        self.assertEqual(named_keys(cache), {'file:a-lost', 'file:a', 'file:b'})
        self.assertEqual(named_keys(limited), {'file:a-lost', 'file:a'})

    def test_recovered_script_is_followed_by_an_invalidation_of_all_keys(self):
        script = ['EVAL', 'redis.call("INCR", "n") return redis.call("GET", ARGV[1])', 0, 'k']
        until(lambda: int(self.node.info()['feature_level']) >= 7)
        for requests in [script], [['MULTI'], script, ['EXEC']], [['INCR', 'n']] * 4 + [script]:
            cache = self.connect()
            cache.send(['HELLO', 3], ['CLIENT', 'TRACKING', 'ON'], ['MSET', 'k', 'old', 'n', 0])
            named_keys(cache)
            self.relay.passes = len(requests) > 3  # the node declines a batch that it must track
            cache.send(*requests)
            until(lambda: self.direct.call('GET', 'n') != '0')
            self.relay.cut()
            next(line for line in cache.input if line == b'old\r\n')
            self.direct.call('SET', 'k', 'new')
            next(line for line in cache.input if line in (b'_\r\n', b'k\r\n'))
        self.assertGreaterEqual(int(self.gateway.metric('replies_recovered_total')), 2)

    def test_only_undeclared_keys_make_a_recovered_script_invalidate_all_keys(self):
        text = 'redis.call("INCR", "n") return redis.call("GET", "k")'
        declared, undeclared = ['EVAL', text, 1, 'k'], ['EVAL', text, 0]
        cache = self.connect()
        cache.send(['HELLO', 3], ['CLIENT', 'TRACKING', 'ON'], ['SET', 'k', 'old'])
        until(lambda: int(self.node.info()['feature_level']) >= 7)
        named_keys(cache)
        for n, (requests, drops_all) in enumerate((
                ([declared], False), ([undeclared], True), ([declared], False),
                ([['MULTI'], undeclared, ['EXEC']], True),
                ([['MULTI'], declared, ['EXEC']], False)), 1):
            self.relay.passes = False
            cache.send(*requests)
            until(lambda: self.direct.call('GET', 'n') == str(n))
            self.relay.cut()
            next(line for line in cache.input if line == b'old\r\n')
            cache.send(['ECHO', 'end'])
            lines = list(itertools.takewhile(b'end\r\n'.__ne__, cache.input))
            self.assertEqual((b'_\r\n' in lines, b'k\r\n' in lines), (drops_all, not drops_all))
            self.assertEqual(int(self.gateway.metric('replies_recovered_total')), n)

    def test_only_a_repeated_script_is_followed_by_an_invalidation_of_all_keys(self):
        def drops_all(cache, *requests):
            cache.send(*requests, ['ECHO', 'end'])
            return b'_\r\n' in list(itertools.takewhile(b'end\r\n'.__ne__, cache.input))

        script = ['EVAL', 'return redis.call("EXISTS", ARGV[1])', 0, 'k']
        until(lambda: int(self.node.info()['feature_level']) >= 6)
        for name, cache in ('a', self.writer), ('b', self.direct):
            drops_all(cache, ['HELLO', 3], ['CLIENT', 'TRACKING', 'ON'])
            for requests, is_unknown in (
                    ([['ONCE', name + '1', *script]], True),
                    ([['MULTI'], ['ONCE', name + '2'], script, ['EXEC']], True),
                    ([['ONCE', name + '3', 'INCR', 'n']], False)):
                self.assertFalse(drops_all(cache, *requests))
                self.assertEqual(drops_all(cache, *requests), is_unknown)

    def test_full_history_names_the_newest_keys_and_breaks_watches(self):
        cache, keys = self.track(), [f'file:{i:09995}' for i in range(1000)]
        self.writer.call('WATCH', keys[0])
        self.miss(keys)
        self.assertTrue(named_keys(cache) == set(keys[-(8 * MIB // 10000):]))
        self.assertIsNone(exchange(self.writer, ['MULTI'], ['INCR', 'n'], ['EXEC'])[2])


class StalledWorkers(Case):
    def check_jobs(self, context, *options):
        """A worker pipelines more pops than its socket holds, and reads when it is closed."""
        n, self.gateway = 8000, Gateway(self.cluster, '--client-stall-timeout-ms', 500, *options)
        self.node.call('DEL', 'jobs')
        self.node.call('RPUSH', 'jobs', *['j' * 1000] * n)
        with socket.create_connection((HOST, self.gateway.port), WAIT_S) as plain:
            with context.wrap_socket(plain, server_hostname='localhost') if context else plain as s:
                s.sendall(b'LPOP jobs\r\n' * n)
                self.gateway.until_logged('reason=stalled')
                data = bytearray()
                with contextlib.suppress(ssl.SSLError):  # the last record is incomplete
                    while part := s.recv(MIB):
                        data += part
        delivered = data.count(b'j\r\n')
        until(lambda: self.gateway.metric('elements_returned_total') > 0)
        until(lambda: delivered + self.node.call('LLEN', 'jobs')
              + self.gateway.metric('elements_lost_total') == n, 'each job is accounted for')
        self.assertLessEqual(self.gateway.metric('elements_lost_total'), 18 if context else 2)

    def test_each_job_is_delivered_returned_or_counted(self):
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, 1))
        self.cluster.start()
        self.node, files = self.cluster.nodes[0], self.cluster.dir / 'tls'
        subprocess.run([CERTIFICATES, files], check=True, capture_output=True)
        self.check_jobs(None)
        self.check_jobs(ssl.create_default_context(cafile=files / 'ca.crt'),
                        '--tls-cert-file', files / 'node.crt', '--tls-key-file', files / 'node.key')


class Connections(Case):
    def listed(self, c):
        address = '%s:%d' % c.socket.getsockname()
        line = re.search(f'.* addr={address} .*', self.node.call('CLIENT', 'LIST'))
        return line and dict(field.split('=') for field in line[0].split())

    def test_idle_timeout_frees_a_full_gateway(self):
        idle = self.start('--max-clients', 4)
        waiter, subscriber, partial = self.connect(), self.connect(), self.connect()
        waiter.send(['BLPOP', 'jobs', 0])
        subscriber.call('SUBSCRIBE', 'news')
        partial.socket.sendall(b'*2\r\n')
        self.until_blocked(1)
        self.assertIn('max number of clients', str(self.connect().receive()))
        self.gateway.until_logged('clients_refused max_clients=4')
        self.assertEqual(self.gateway.metric('clients_max'), 4)
        self.node.call('CONFIG', 'SET', 'client-idle-timeout-ms', 300)
        self.assertEqual((idle.input.read(), partial.input.read()), (b'', b''))
        until(lambda: self.gateway.call('RPUSH', 'jobs', 'a'))
        until(lambda: self.gateway.call('PUBLISH', 'news', 'b'))
        self.assertEqual((waiter.receive()[1], subscriber.receive()[2]), ('a', 'b'))

    def test_clients_that_have_left_are_closed_during_a_crowd(self):
        self.start('--max-clients', 800)
        self.gateway.freeze()
        for _ in range(900):
            socket.create_connection((HOST, self.gateway.port), WAIT_S).close()
        last = self.connect()
        self.gateway.resume()
        self.assertEqual(last.call('PING'), 'PONG')

    def test_backlog_is_short_while_many_clients_time_out(self):
        def connect_while_frozen(stack):
            """Return the connections that the kernel has completed, of 100."""
            self.gateway.freeze()
            stack.callback(self.gateway.resume)
            clients = [stack.enter_context(socket.socket()) for _ in range(100)]
            for client in clients:
                client.setblocking(False)
                client.connect_ex((HOST, self.gateway.port))
            time.sleep(0.1)
            return select.select([], clients, [], 0)[1]

        def n_waiting(after_timeouts):
            with contextlib.ExitStack() as stack:
                for client in connect_while_frozen(stack) if after_timeouts else ():
                    client.sendall(b'SET k v\r\n')
                time.sleep(0.7)
            time.sleep(0.2)
            with contextlib.ExitStack() as stack:
                return len(connect_while_frozen(stack))
        self.start()
        until(lambda: n_waiting(True) < 50)
        until(lambda: n_waiting(False) == 100)

    def test_stall_timeout_closes_only_stalled_clients(self):
        idle = self.start('--client-stall-timeout-ms', 300)
        idle.call('SETRANGE', 'large', MIB, 'x')
        self.connect().send(*[['GET', 'large']] * 32)
        self.connect().socket.sendall(b'*2\r\n')
        self.gateway.until_logged('reason=stalled', 2)
        until(lambda: self.gateway.metric('clients') == 1)
        self.assertEqual(idle.call('PING'), 'PONG')

    def assert_unsent_jobs_return(self):
        """A worker pops more than its socket holds, and reads only after it was closed."""
        self.node.call(*'ACL SETUSER worker on >secret ~* +lpop +blpop'.split())
        n_jobs, worker = 800, self.connect()
        worker.send(['AUTH', 'worker', 'secret'], ['BLPOP', 'go', 0], *[['LPOP', 'jobs']] * n_jobs)
        for first in range(0, n_jobs, 20):
            self.node.call('RPUSH', 'jobs', *(f'{first + n:<20000}' for n in range(20)))
        self.node.call('RPUSH', 'go', 1)
        self.gateway.until_logged('reason=stalled')
        got = re.findall(rb'\n(\d+) +\r\n', worker.input.read())
        # The socket may have taken only a part of the last reply.
        until(lambda: len(got) + self.node.call('LLEN', 'jobs') >= n_jobs - 1, 'the jobs are back')
        jobs = [int(job) for job in got + self.node.call('LRANGE', 'jobs', 0, -1)]
        self.assertEqual(len(jobs), len(set(jobs)))
        self.assertNotIn('reason=memory', self.gateway.logged())

    def test_stall_timeout_returns_unsent_jobs(self):
        self.start('--client-stall-timeout-ms', 1000)
        self.assert_unsent_jobs_return()

    def test_idle_timeout_returns_unsent_jobs(self):
        self.start()
        self.node.call('CONFIG', 'SET', 'client-idle-timeout-ms', 3000)
        self.assert_unsent_jobs_return()

    def test_addresses_and_times_survive_a_failover(self):
        c = self.start()
        c.call('CLIENT', 'SETNAME', 'shop')
        until(lambda: int(self.listed(c)['idle']) >= 2)
        old_id = self.listed(c)['id']
        self.relay.cut()
        moved = until(lambda: (now := self.listed(c)) and now['id'] != old_id and now)
        self.assertGreaterEqual(int(moved['age']), 2)
        self.assertEqual(moved['laddr'], self.gateway.address)
        for age_s, n_killed in (3600, 0), (2, 1):
            self.assertEqual(self.gateway.call('CLIENT', 'KILL', 'LADDR', self.gateway.address,
                                               'MAXAGE', age_s), n_killed)
        self.assertEqual(c.input.read(), b'')

    def test_redirecting_nodes_look_like_one_redis(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1, '--redirect', 'moved')).start()
        self.gateway = Gateway(cluster)
        self.assertEqual(exchange(self.connect(), ['SELECT', 1], ['MULTI'], ['SELECT', 2],
                                  ['EXEC']), ['OK', 'OK', 'QUEUED', ['OK']])
        self.assertEqual(self.gateway.info()['redis_mode'], 'standalone')


if __name__ == '__main__':
    unittest.main()
