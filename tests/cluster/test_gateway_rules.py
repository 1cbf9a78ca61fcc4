#!/usr/bin/python3
"""The gateway with mixed pipelines, impatient clients, a bad network and sessions that end.

Arguments: concordctl, concordkv. The gateway is in the folder of concordkv."""
import contextlib
import random
import re
import socket
import threading
import time
import unittest

from testbed import HOST, WAIT_S, Cluster, Connection, Gateway, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
MIB = 1 << 20
HEAD_BYTES, LINK_STATUS = 22, 1  # see node/wire/link_frame.h
SCRIPT = 'redis.call("INCR", KEYS[1]) return redis.call("INCR", KEYS[1])'


class Relay(contextlib.AbstractContextManager):
    """The network between a gateway and its node. Without `passes`, replies are lost. While
    `is_down`, connections fail."""

    def __init__(self, port):
        self.port, self.passes, self.is_down, self.sockets = port, True, False, []
        self.delay_s, self.n_bytes = 0, 0
        self.cutting = threading.Lock()  # the link after a cut must not lose replies
        self.listener = socket.create_server((HOST, 0))
        self.address = f'{HOST}:{self.listener.getsockname()[1]}'
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError), self.listener:
            while near := self.listener.accept()[0]:
                far = socket.socket()
                if self.is_down or far.connect_ex((HOST, self.port)) != 0:
                    near.close()
                    far.close()
                    continue
                with self.cutting:
                    self.sockets += near, far
                for ends in (near, far, False), (far, near, True):
                    ends[0].setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                    threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source, sink, has_replies):
        is_lossy = False
        with contextlib.suppress(OSError), source, source.makefile('rb') as reader:
            while data := reader.read(HEAD_BYTES) if has_replies else reader.read1(1 << 15):
                if has_replies:
                    data += reader.read(int.from_bytes(data[2:6], 'little'))
                    is_lossy |= not self.passes
                self.n_bytes += len(data)
                time.sleep(self.delay_s if len(data) > 1000 else 0)
                if not is_lossy or data[0] == LINK_STATUS:
                    sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def cut(self, is_down=False):
        with self.cutting:
            sockets, self.sockets, self.is_down = self.sockets, [], is_down
            for end in sockets:
                with contextlib.suppress(OSError):
                    end.shutdown(socket.SHUT_RDWR)
            self.passes = True

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.cut()


def exchange(c, *commands):
    c.send(*commands)
    return [c.receive() for _ in commands]


def mixed(seed, n):
    chance, commands = random.Random(seed), []
    for _ in range(n):
        k = f'k{chance.randrange(4)}'
        commands += chance.choice([
            [['GET', k]], [['MGET', k, 'none']], [['INCR', k]], [['LPUSH', 'l', k]],
            [['RPOP', 'l']], [['EVAL', SCRIPT, 1, k]], [['PING']], [['INCR', 'text']],
            [['PUBLISH', 'news', k]], [['MULTI'], ['GET', k], ['INCR', k], ['EXEC']],
            [['MULTI'], ['EXEC']], [['SET', k, 1, 'EX', 'x']], [['SET', 'text', k]]])
    return commands


class Case(unittest.TestCase):
    def start(self, *options):
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, 1))
        self.node = self.cluster.nodes[0]
        self.relay = self.enterContext(Relay(self.node.port))
        self.node.options += '--advertise-client', self.relay.address
        self.cluster.start()
        until(lambda: int(self.node.info()['feature_level']) >= 5)
        self.gateway = Gateway(self.cluster, *options, at=[self.relay])
        c = self.connect()
        until(lambda: c.call('DEL', 'none') == 0)
        return c

    def connect(self, to=None):
        return self.enterContext(Connection((to or self.gateway).port))

    def until_blocked(self, n):
        until(lambda: self.node.info()['blocked_clients'] == str(n), f'{n} clients wait')

    def give_up(self, *clients):
        for _ in range(8):  # each page takes an iteration of the gateway's loop
            self.gateway.metric('clients')
            time.sleep(0.03)
        for c in clients:
            c.__exit__()
        self.gateway.metric('clients')


class Batches(Case):
    def test_gateway_mixed_pipeline_has_the_replies_of_a_node(self):
        c = self.start()
        direct = self.connect(self.node)
        direct.call('SELECT', 1)
        direct.call('ACL', 'SETUSER', 'app', 'on', '>p', '~k[012]', '~[lnt]*', '&*', '+@all')
        for odd in ([], [['SET', 'k1', 'v' * 300000]], [['AUTH', 'app', 'p']],
                    [['MULTI'], ['NOSUCH'], ['EXEC'], ['EXEC'], ['GET'], ['KEYS', 'k0']]):
            commands = mixed(len(str(odd)), 100) + odd + mixed(1, 100)
            self.assertTrue(repr(exchange(c, *commands)) == repr(exchange(direct, *commands)))
        self.assertGreater(self.gateway.metric('batches_total'), 3)

    def test_gateway_mixed_pipeline_is_one_entry_and_survives_a_failover(self):
        c = self.start()
        # A request that fails a check would end the batch.
        valid = [words for words in mixed(2, 100) if 'EX' not in words]
        commands = [['GET', 'k0'], *valid, ['INCR', 'last']]
        direct = self.connect(self.node)
        direct.call('SELECT', 1)
        expected = repr(exchange(direct, *commands))
        before = int(self.node.info()['raft_applied_index'])
        c.send(*commands)
        self.assertEqual(repr([c.receive() for _ in commands]), expected)
        self.assertLess(int(self.node.info()['raft_applied_index']), before + 4)
        expected = repr(exchange(direct, *commands))
        self.gateway.freeze()
        c.send(*commands)
        self.relay.passes = False
        self.gateway.resume()
        until(lambda: self.node.call('GET', 'last') == '2')
        self.relay.cut()
        self.assertEqual(repr([c.receive() for _ in commands]), expected)
        self.assertEqual(self.gateway.metric('replies_recovered_total'), 1)

    def test_gateway_pipeline_of_writes_is_one_entry_and_runs_once(self):
        c = self.start()
        self.gateway.freeze()
        c.send(*50 * [['INCR', 'n']])
        self.relay.passes = False
        self.gateway.resume()
        until(lambda: self.node.call('GET', 'n') == '50')
        self.relay.cut()
        self.assertEqual([c.receive() for _ in range(50)], list(range(1, 51)))
        self.assertEqual(c.call('GET', 'n'), '50')
        self.assertEqual(self.gateway.metric('replies_recovered_total'), 1)

    def test_gateway_few_or_long_writes_are_sent_singly(self):
        c = self.start()
        for commands in 3 * [['INCR', 'n']], 9 * [['EVAL', SCRIPT, 1, 'n']]:
            exchange(c, *commands)
        self.assertEqual((c.call('GET', 'n'), self.gateway.metric('batches_total')), ('21', 0))

    def test_gateway_batches_that_hardly_run_become_rare(self):
        c = self.start()
        c.call('RPUSH', 'l', *range(300), 'x' * 1000000)  # each pop might fill a batch
        self.assertEqual(exchange(c, *300 * [['LPOP', 'l']]), [str(i) for i in range(300)])
        self.assertLess(self.gateway.metric('batches_total'), 40)

    def test_gateway_batch_counts_what_its_own_writes_add_to_its_reply(self):
        c, value = self.start(), 'x' * 20000
        c.call('RPUSH', 'from', *200 * [value])
        for first, then in ((['RENAME', 'from', 'l'], ['LPOP', 'l']),
                            (['SET', 'k', value], ['GETEX', 'k', 'PERSIST'])):
            before = self.gateway.metric('batches_total')
            index = int(self.node.info()['raft_applied_index'])
            self.assertTrue(exchange(c, first, *200 * [then]) == ['OK', *200 * [value]])
            self.assertGreater(self.gateway.metric('batches_total'), before)
            # No entry stores more than 1 MiB of replies.
            self.assertGreaterEqual(int(self.node.info()['raft_applied_index']), index + 4)

    def test_gateway_requests_of_a_batch_are_counted_singly(self):
        c = self.start()
        commands = [['SET', 'k', 'text'], ['INCR', 'k'], ['INCR', 'n'], ['GET', 'n'], ['DEL', 'n']]
        self.node.call('CONFIG', 'SET', 'slowlog-log-slower-than', 0)
        self.node.call('CONFIG', 'RESETSTAT')
        exchange(c, *commands)
        self.assertEqual(self.gateway.metric('batches_total'), 1)
        self.assertEqual([e[3] for e in self.node.call('SLOWLOG', 'GET', 5)][::-1], commands)
        info = self.node.call('INFO', 'everything')
        for line in (r'cmdstat_incr:calls=2,usec=\d+,.*failed_calls=1\b', r'total_writes:4\b',
                     r'total_reads:1\b', r'errorstat_ERR:count=1\b'):
            self.assertRegex(info, line)
        self.assertNotIn('cmdstat_exec', info)

    def test_gateway_requests_of_a_batch_have_their_own_revisions(self):
        c = self.start()
        self.node.call('CONFIG', 'SET', 'memory-max', 32 * MIB)  # a small node takes batches too
        for middle in ['INCR', 'b'], ['EVAL', SCRIPT, 1, 'b']:
            first = c.call('REVISION')
            exchange(c, ['GET', 'a'], ['INCR', 'a'], middle, ['MULTI'], ['INCR', 'c'],
                     ['INCR', 'd'], ['EXEC'])
            self.assertEqual([c.call('REVISION', k) - first for k in 'abcd'], [1, 2, 3, 3])
        self.assertEqual(self.gateway.metric('batches_total'), 2)

    def test_gateway_refusal_in_a_mixed_pipeline_fails_one_request(self):
        c = self.start()
        self.node.call('CONFIG', 'SET', 'request-timeout-ms', '5m', 'script-timeout-ms', '2m')
        c.send(['GET', 'n'], ['EVAL', 'while true do end', 0], ['INCR', 'n'])
        other = Gateway(self.cluster)  # without a session
        until(lambda: other.call('SCRIPT', 'KILL'))
        self.assertRegex(repr([c.receive() for _ in range(3)]), r'^\[None, .*SCRIPT KILL.*, 1]$')
        self.node.call('SET', 'large', 'v' * 20 * MIB)
        self.node.call('CONFIG', 'SET', 'memory-max', 16 * MIB)
        self.assertRegex(repr(exchange(c, ['GET', 'n'], ['SET', 'k', 'v'], ['DEL', 'n'])),
                         r"^\['1', .*OOM.*, 1]$")


class Outages(Case):
    def test_gateway_abandoned_tries_are_dropped_and_pipes_run_in_order(self):
        c = self.start()

        def is_in_order():
            """The gateway keeps the order of two clients only if it restores them quickly."""
            c.call('DEL', 'k')
            self.relay.cut(is_down=True)
            until(lambda: self.gateway.metric('ready') == 0)
            tries, pipe = [self.connect(), self.connect()], self.connect()
            for one in tries:
                one.send(['APPEND', 'k', 'try'])
            self.gateway.freeze()
            pipe.send(['APPEND', 'k', 'pipe'])
            pipe.socket.shutdown(socket.SHUT_WR)
            self.gateway.resume()
            self.give_up(*tries)
            c.send(['APPEND', 'k', 'last'])
            self.relay.cut()
            seen = pipe.receive(), c.receive(), c.call('GET', 'k')
            self.assertIn(seen, [(4, 8, 'pipelast'), (8, 4, 'lastpipe')])
            return seen[2] == 'pipelast'

        self.assertTrue(any(is_in_order() for _ in range(5)))

    def test_gateway_elements_for_clients_that_left_are_pushed_back(self):
        self.start()
        admin = self.connect(self.node)
        admin.call('SELECT', 2)
        pops = [['RPOP', 'l0', 2], ['BLMPOP', 0, 1, 'l1', 'LEFT', 'COUNT', 3], ['BRPOP', 'l2', 0],
                ['ZPOPMAX', 'z0', 2], ['BZPOPMIN', 'z1', 0], ['SPOP', 's0']]
        reads = [*(['LRANGE', f'l{i}', 0, -1] for i in range(3)), ['SCARD', 's0'],
                 *(['ZRANGE', f'z{i}', 0, -1, 'WITHSCORES'] for i in range(2))]
        exchange(admin, *(['RPUSH', f'l{i}', *'abcd'] for i in range(3)), ['SADD', 's0', *'ab'],
                 *(['ZADD', f'z{i}', 1.5, 'a', 'inf', 'b'] for i in range(2)))
        before, workers = exchange(admin, *reads), [self.connect() for _ in pops]
        for worker in workers:
            worker.call('SELECT', 2)
        self.gateway.freeze()
        workers[0].send(['GET', 'k'], pops[0])  # a batch
        for worker, pop in zip(workers[1:], pops[1:]):
            worker.send(pop)
        self.relay.passes = False
        self.gateway.resume()
        until(lambda: all(a != b for a, b in zip(exchange(admin, *reads), before)))
        self.give_up(*workers)
        self.relay.cut()
        until(lambda: self.gateway.metric('elements_returned_total') == 10)
        self.assertEqual(exchange(admin, *reads), before)
        self.assertEqual(self.gateway.metric('elements_lost_total'), 0)

    def lose_reply_of_pop(self, worker):
        worker.send(['BRPOP', 'q', 0])
        self.until_blocked(1)
        self.relay.passes = False
        self.node.call('LPUSH', 'q', 'job')
        until(lambda: self.node.call('LLEN', 'q') == 0)

    def test_gateway_element_is_pushed_back_on_a_full_node(self):
        worker = self.start()
        self.lose_reply_of_pop(worker)
        self.node.call('SETRANGE', 'ballast', 4 * MIB, 'x')
        self.node.call('CONFIG', 'SET', 'memory-max', '1m')
        self.node.call('SETRANGE', 'celery-task-1', 3 * MIB, 'x')  # beyond the step of holders
        self.assertRaisesRegex(Refusal, '^OOM', self.node.call, 'RPUSH', 'q', 'new')
        self.give_up(worker)
        self.relay.cut()
        until(lambda: self.node.call('LRANGE', 'q', 0, -1) == ['job'])

    def test_gateway_element_of_an_overdue_pop_is_pushed_back_or_counted(self):
        worker = self.start('--wait-ms', 1000)
        for metric in 'returned', 'lost':
            self.node.call('DEL', 'q')
            self.lose_reply_of_pop(worker)
            self.relay.cut(is_down=True)
            self.assertRegex(str(worker.receive()), '^UNKNOWN')
            if metric == 'lost':
                self.node.call('SET', 'q', 'no list')
            self.relay.cut()
            until(lambda: self.gateway.metric(f'elements_{metric}_total') == 1)
        self.gateway.until_logged('elements_lost count=1 reason=refused')

    def test_gateway_stop_during_a_failover_delivers_the_element(self):
        worker = self.start()
        self.lose_reply_of_pop(worker)
        self.gateway.process.terminate()
        self.gateway.until_logged('gateway_stopping')
        self.relay.cut()
        self.assertEqual(worker.receive(), ['q', 'job'])
        worker.__exit__()
        self.assertEqual(self.gateway.process.wait(WAIT_S), 0)

    def test_gateway_frozen_beyond_its_session_gets_no_element_and_fails_no_waiter(self):
        worker = self.start()
        worker.send(['BRPOP', 'q', 0])
        self.until_blocked(1)
        self.gateway.freeze()
        self.node.until_logged('gateway_silent')
        self.node.call('LPUSH', 'q', 'job')
        self.end_session()
        self.assertEqual(self.node.call('LLEN', 'q'), 1)
        self.gateway.resume()
        self.assertEqual(worker.receive(), ['q', 'job'])

    def end_session(self):
        session = re.findall(r'session_opened session=(\w+)', self.gateway.logged())[-1]
        self.node.call('CONCORDKV', 'GATEWAY', 'END', session)

    def test_gateway_end_of_its_session_repeats_no_write(self):
        c, slow = self.start(), self.connect()
        c.call('SETRANGE', 'large', 16 * MIB, 'v')
        slow.send(['GET', 'large'])
        slow.input.peek()
        self.end_session()
        slow.send(['RPUSH', 'l', 'a'], ['RPUSH', 'l', 'b'])
        c.call('INCR', 'n')
        slow.send(['RPUSH', 'l', 'c'])
        c.call('INCR', 'n')
        self.assertEqual([slow.receive() for _ in range(4)][1:], [1, 2, 3])
        self.assertEqual(c.call('LRANGE', 'l', 0, -1), [*'abc'])

    def test_gateway_failover_while_its_session_opens_leaves_no_other(self):
        self.start()
        c = self.connect(Gateway(self.cluster, at=[self.relay]))
        self.assertIsNone(c.call('GET', 'n'))
        self.relay.passes = False
        c.send(['INCR', 'n'])
        until(lambda: sum(not line.startswith('id= ')
                          for line in self.node.call('CONCORDKV', 'GATEWAY', 'LIST')) == 2)
        self.relay.cut()
        self.assertEqual(c.receive(), 1)
        self.assertEqual(len(self.node.call('CONCORDKV', 'GATEWAY', 'LIST')), 2)

    def test_gateway_small_requests_pass_large_frames(self):
        c, large = self.start(), self.connect()
        value = ''.join(f'{i:1024}' for i in range(32 * 1024))
        for command, reply in (['SET', 'k', value], 'OK'), (['GET', 'k'], value):
            self.relay.delay_s, self.relay.n_bytes = 0.02, 0
            large.send(command)
            until(lambda: self.relay.n_bytes > MIB // 4)
            c.call('INCR', 'n')
            self.assertLess(self.relay.n_bytes, len(value))
            self.relay.delay_s = 0
            self.assertTrue(large.receive() == reply)

    def test_gateway_watch_breaks_in_a_failover_only_by_a_change(self):
        c = self.start()
        watchers = {key: self.connect() for key in ('kept', 'touched', 'early', 'expired')}
        for key, watcher in watchers.items():
            exchange(watcher, ['SET', key, 1], ['WATCH', key], ['MULTI'], ['DEL', key])
        c.call('SET', 'early', 1)
        self.relay.cut(is_down=True)
        self.node.call('SET', 'touched', 1)
        self.node.call('PEXPIRE', 'expired', 1)
        self.relay.cut()
        self.assertEqual([w.call('EXEC') for w in watchers.values()], [[1], None, None, None])

    def test_gateway_watch_before_a_select_survives_a_failover(self):
        c = self.start()
        watchers = {key: self.connect() for key in ('kept', 'first', 'second')}
        for key, watcher in watchers.items():
            exchange(watcher, ['WATCH', key], ['SELECT', 1], ['WATCH', key], ['SELECT', 2],
                     ['SET', key, 1], ['MULTI'], ['DEL', key])
        exchange(c, ['SET', 'first', 1], ['SELECT', 1], ['SET', 'second', 1])
        self.relay.cut()
        self.assertEqual([w.call('EXEC') for w in watchers.values()], [[1], None, None])

    def test_gateway_subscriber_with_a_pipelined_login_survives_a_failover(self):
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, 1))
        node = self.cluster.nodes[0]
        relay = self.enterContext(Relay(node.port))
        (self.cluster.dir / 'password').write_text('secret\n')
        node.start('--password-file', self.cluster.dir / 'password',
                   '--advertise-client', relay.address)
        self.gateway = Gateway(self.cluster, at=[relay])
        c = self.connect()
        self.assertNotIsInstance(exchange(c, ['AUTH', 'secret'], ['SUBSCRIBE', 'news'])[1], Refusal)
        relay.cut(is_down=True)
        exchange(self.connect(node), ['AUTH', 'secret'], ['PUBLISH', 'news', 'hello'])
        relay.cut()
        self.assertEqual(c.receive(), ['message', 'news', 'hello'])


if __name__ == '__main__':
    unittest.main()
