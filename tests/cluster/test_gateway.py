#!/usr/bin/python3
"""Clients of concordkv-gateway, while the nodes behind it fail.

Arguments: concordctl, concordkv. The gateway is in the folder of concordkv."""
import contextlib
import signal
import socket
import ssl
import subprocess
import threading
import time
import unittest
from pathlib import Path
from typing import Callable, Iterator

from testbed import Cluster, Connection, Ctl, Gateway, Node, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
GATEWAY = str(Path(PROGRAM).with_name('concordkv-gateway'))
CERTIFICATES = Path(__file__).resolve().parents[2] / 'scripts/certificates'
MIB = 1 << 20


class Load(contextlib.AbstractContextManager['Load']):
    """Clients whose replies are known exactly, if each request runs once and in order."""

    def __init__(self, port: int, *login: str) -> None:
        self.port, self.login, self.ends = port, login, False
        self.errors: list[BaseException] = []
        self.subscriber = self.connect()
        self.subscriber.call('SUBSCRIBE', 'news')
        steps = [self.count, self.pipeline, self.transact, self.script, self.watch, self.produce,
                 self.consume, self.listen, self.once]
        self.done = {step.__name__: 0 for step in steps}
        self.threads = [threading.Thread(target=self.run, args=(s,), daemon=True) for s in steps]
        for thread in self.threads:
            thread.start()

    def connect(self) -> Connection:
        c = Connection(self.port)
        if self.login:
            c.call('AUTH', *self.login)
        c.call('SELECT', 3)
        c.call('CLIENT', 'SETNAME', 'load')
        return c

    def run(self, step: Callable[[Connection, int], tuple[object, object]]) -> None:
        name = step.__name__
        follows = name in ('consume', 'listen')
        try:
            with self.connect() as c:
                while self.done['produce'] > self.done[name] or not self.ends if follows else (
                        not self.ends):
                    got, expected = step(c, self.done[name] + 1)
                    assert got == expected, f'{name}: {got} instead of {expected}'
                    self.done[name] += 1
                assert c.call('CLIENT', 'GETNAME') == 'load'
        except (AssertionError, Refusal, OSError) as error:
            self.errors.append(error)

    def count(self, c: Connection, n: int) -> tuple[object, object]:
        return c.call('INCR', 'count'), n

    def pipeline(self, c: Connection, n: int) -> tuple[object, object]:
        c.send(['LPOP', 'own'], ['RPUSH', 'own', n], ['INCR', 'p'], ['GET', 'p'], ['INCR', 'p'],
               ['LPOP', 'own'])
        return [c.receive() for _ in range(6)], [None, 1, 2 * n - 1, str(2 * n - 1), 2 * n, str(n)]

    def transact(self, c: Connection, n: int) -> tuple[object, object]:
        c.call('MULTI')
        c.call('INCR', 't')
        c.send(['GET', 't'], ['EXEC'])
        return [c.receive(), c.receive()], ['QUEUED', [n, str(n)]]

    def script(self, c: Connection, n: int) -> tuple[object, object]:
        return c.call('EVAL', 'return redis.call("INCR", KEYS[1])', 1, 's'), n

    def once(self, c: Connection, n: int) -> tuple[object, object]:
        first, second = (['ONCE', f'{name}{n}', 'PX', 3600000, 'INCR', 'o'] for name in 'ab')
        c.send(first, ['INCR', 'o'], first, ['SCRIPT', 'EXISTS', 'x'], second)
        return [c.receive() for _ in range(5)], [3 * n - 2, 3 * n - 1, 3 * n - 2, [0], 3 * n]

    def watch(self, c: Connection, n: int) -> tuple[object, object]:
        for _ in range(100):
            c.call('WATCH', 'w')
            c.send(['MULTI'], ['INCR', 'w'], ['EXEC'])
            if (reply := [c.receive() for _ in range(3)][2]) is not None:
                break
        return reply, [n]

    def produce(self, c: Connection, n: int) -> tuple[object, object]:
        c.call('RPUSH', 'jobs', n)
        return c.call('PUBLISH', 'news', n) >= 0, True

    def consume(self, c: Connection, n: int) -> tuple[object, object]:
        return c.call('BLPOP', 'jobs', 0), ['jobs', str(n)]

    def listen(self, _: Connection, n: int) -> tuple[object, object]:
        return self.subscriber.receive(), ['message', 'news', str(n)]

    def progress(self) -> None:
        before = dict(self.done)
        until(lambda: self.errors or all(self.done[k] >= n + 5 for k, n in before.items()),
              'each client has made progress')
        assert not self.errors, self.errors

    def __exit__(self, kind: object, *_: object) -> None:
        self.ends = True
        if kind is None:
            self.threads[5].join()
            with self.connect() as c:  # for the two that may wait for one more
                self.produce(c, self.done['produce'] + 1)
            for thread in self.threads:
                thread.join()
            assert not self.errors, self.errors
        self.subscriber.__exit__()


@contextlib.contextmanager
def running(n: int = 3, *options: object) -> Iterator[Cluster]:
    with Cluster(CTL, PROGRAM, n, *options) as cluster:
        yield cluster.start()


def number(node: Node, field: str) -> int:
    return int(node.info()[field])


def log_grows(node: Node, action: Callable[[], object]) -> int:
    """Return the number of entries that an action adds."""
    before = number(node, 'raft_applied_index')
    action()
    return number(node, 'raft_applied_index') - before


class Failovers(unittest.TestCase):
    def assert_error(self, reply: object, start: str) -> None:
        self.assertIsInstance(reply, Refusal)
        self.assertTrue(str(reply).startswith(start), reply)

    def test_gateway_faults_of_nodes_are_invisible(self) -> None:
        with running() as cluster:
            cluster.leader().call('ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '&*', '+@all')
            gateway = Gateway(cluster, at=cluster.nodes[:1])
            with Load(gateway.port, 'app', 'secret') as load:
                for fault in 'kill', 'freeze', 'stop', 'kill', 'replace':
                    load.progress()
                    leader = cluster.leader()
                    if fault == 'replace':
                        leader.kill()
                        leader.dir.rename(cluster.dir / 'lost')
                        leader.start()
                        cluster.ctl('member replace', leader.number)
                    else:
                        getattr(leader, fault)()
                    load.progress()
                    if fault == 'freeze':
                        leader.resume()
                    cluster.start()
                load.progress()
            self.assertGreaterEqual(gateway.metric('failovers_total'), 5)
            self.assertEqual(gateway.metric('connections_closed_total'), 0)
            gateway.stop()
            until(lambda: number(cluster.leader(), 'once_tokens') == 2 * load.done['once'],
                  'the session has ended')

    def test_gateway_state_of_connections_survives_a_failover(self) -> None:
        with running() as cluster, contextlib.ExitStack() as stack:
            gateway = Gateway(cluster)
            reader, watcher, aborted, selects = (
                stack.enter_context(Connection(gateway.port)) for _ in range(4))
            resp3 = stack.enter_context(socket.create_connection(('127.0.0.1', gateway.port), 60))
            lines = stack.enter_context(resp3.makefile('rb'))
            selects.call('ACL', 'SETUSER', 'app', 'on', '>p', '~*', '+get', '+echo',
                         '+client|getname')
            resp3.sendall(b'HELLO 3 AUTH app p SETNAME three\r\nECHO end\r\n')
            while lines.readline() != b'end\r\n':
                pass
            watcher.call('WATCH', 'k')
            aborted.send(['MULTI'], ['NOSUCH'])
            self.assert_error([aborted.receive(), aborted.receive()][1], 'ERR unknown')
            selects.send(['MULTI'], ['SELECT', 2], ['SET', 'k', 'two'], ['EXEC'])
            self.assertEqual([selects.receive() for _ in range(4)][3], ['OK', 'OK'])
            reader.send(['XREAD', 'BLOCK', 0, 'STREAMS', 's', '$'])
            leader = cluster.leader()
            until(lambda: number(leader, 'blocked_clients') == 1, 'XREAD waits')
            selects.call('PING')  # the gateway has got all that the node has sent before
            gateway.freeze()
            leader.kill()
            other = next(node for node in cluster.nodes if node is not leader)
            until(lambda: other.call('XADD', 's', '1-1', 'f', 'v'))
            gateway.resume()
            self.assertEqual(reader.receive(), [['s', [['1-1', ['f', 'v']]]]])
            watcher.send(['MULTI'], ['DEL', 'k'], ['EXEC'])
            self.assertEqual([watcher.receive() for _ in range(3)], ['OK', 'QUEUED', [0]])
            aborted.send(['SET', 'k', 1], ['EXEC'])
            self.assert_error([aborted.receive(), aborted.receive()][1], 'EXECABORT')
            self.assertEqual(selects.call('GET', 'k'), 'two')
            resp3.sendall(b'GET k\r\nCLIENT GETNAME\r\n')
            self.assertEqual([lines.readline() for _ in range(3)],
                             [b'_\r\n', b'$5\r\n', b'three\r\n'])

    def test_gateway_stays_with_a_leader_that_the_cluster_keeps(self) -> None:
        with running(3, '--election-timeout-ms', '2s') as cluster:
            leader, gateway = cluster.leader(), Gateway(cluster)
            with Connection(gateway.port) as watcher, Connection(gateway.port) as c:
                until(lambda: c.call('ROLE') and gateway.metric('nodes_connected') == 3)
                watcher.call('WATCH', 'k')
                before = gateway.metric('failovers_total')
                c.send(['EVAL', 'while true do end', 0])
                time.sleep(0.5)
                leader.freeze()  # as a step of a script that cannot pause
                time.sleep(0.5)
                leader.resume()
                until(lambda: watcher.call('SCRIPT', 'KILL'))
                self.assert_error(c.receive(), 'ERR script was ended')
                self.assertEqual(gateway.metric('failovers_total'), before, gateway.logged())
                watcher.send(['MULTI'], ['INCR', 'k'], ['EXEC'])
                self.assertEqual([watcher.receive() for _ in range(3)][2], [1])

    def test_gateway_finds_a_member_at_a_new_address(self) -> None:
        with running() as cluster:
            first, lost, third = cluster.nodes
            gateway = Gateway(cluster, at=[first])
            with Load(gateway.port) as load:
                load.progress()
                lost.kill()
                new = cluster.enter_context(Node(PROGRAM, cluster.dir, lost.number, '--join',
                                                 first.peer, label='new')).start()
                cluster.ctl('member replace', lost.number, new.peer)
                until(lambda: gateway.metric('nodes_connected') == gateway.metric('nodes') == 3,
                      'the new address has replaced the old one')
                first.kill()
                cluster.ctl('leader transfer', new.number, at=[new, third])
                gateway.until_logged(f'node_chosen address={new.address}')
                load.progress()

    def test_gateway_without_a_majority_fails_requests_and_continues(self) -> None:
        with running() as cluster:
            gateway = Gateway(cluster, '--wait-ms', 500)
            with Connection(gateway.port) as c:
                until(lambda: c.call('SET', 'k', 1))
                for node in cluster.nodes:
                    node.kill()
                until(lambda: gateway.page('/readyz')[0] == 503, 'the gateway is not ready')
                self.assertEqual(gateway.page('/livez')[0], 200)
                c.send(['MULTI'], ['INCR', 'k'], ['EXEC'], ['INCR', 'k'])
                self.assertEqual(c.receive(), 'OK')
                for _ in range(3):
                    self.assert_error(c.receive(), 'CLUSTERDOWN')
                cluster.start()
                self.assertEqual(until(lambda: c.call('GET', 'k')), '1')

    def test_gateway_restores_many_subscriptions_with_few_commands(self) -> None:
        with running() as cluster:
            gateway = Gateway(cluster)
            with Connection(gateway.port) as c:
                for verb, n in ('SUBSCRIBE', 20000), ('PSUBSCRIBE', 3), ('SUBSCRIBE', 20002):
                    c.send([verb, *range(n)])
                    self.assertEqual([c.receive() for _ in range(n)][-1][1], str(n - 1))
                old = next(n for n in cluster.nodes if number(n, 'pubsub_channels') > 0)
                old.kill()
                gateway.call('PUBLISH', 20001, 'm')
                self.assertEqual(c.receive(), ['message', '20001', 'm'])
                new = until(lambda: [n for n in cluster.nodes if n is not old and
                                     number(n, 'pubsub_channels') == 20002])[0]
                self.assertEqual(number(new, 'pubsub_patterns'), 3)
                self.assertRegex(new.info()['cmdstat_subscribe'], r'^calls=\d{2,3},')

    def test_gateway_confirms_each_of_many_channels_once(self) -> None:
        # More confirmations than the sockets and the gateway hold for a client that pauses.
        names = [f'{i:0400}' for i in range(20000)]
        with running(3, '--election-timeout-ms', '3s') as cluster:
            gateway = Gateway(cluster)
            with Connection(gateway.port) as c:
                c.send(['SUBSCRIBE', *names])
                self.assertEqual(c.receive(), ['subscribe', names[0], 1])
                next(n for n in cluster.nodes if number(n, 'pubsub_channels') > 0).kill()
                gateway.call('PUBLISH', names[0], 'm')
                for count, name in enumerate(names[1:], 2):
                    self.assertEqual(c.receive(), ['subscribe', name, count])
                self.assertEqual(c.receive(), ['message', names[0], 'm'])
                c.send(['RESET'], ['ECHO', 'next'])
                self.assertEqual([c.receive(), c.receive()], ['RESET', 'next'])

    def test_gateway_with_little_memory_ends_many_subscriptions(self) -> None:
        with running(1) as cluster, Connection(Gateway(cluster, '--memory-max', '8m').port) as c:
            for first in range(0, 5000, 100):
                c.send(['SUBSCRIBE', *(f'{first + i:01300}' for i in range(100))])
                self.assertEqual([c.receive() for _ in range(100)][-1][2], first + 100)
            c.send(['UNSUBSCRIBE'])
            for n_left in reversed(range(5000)):
                self.assertEqual(c.receive()[2], n_left)

    def test_gateway_with_full_memory_refuses_only_new_subscriptions(self) -> None:
        names = [f'{i:01300}' for i in range(1200)]
        with running(1) as cluster:
            gateway = Gateway(cluster, '--memory-max', '2m')
            with Connection(gateway.port) as old, Connection(gateway.port) as new:
                for first in range(0, len(names), 100):
                    old.send(['SUBSCRIBE', *names[first:first + 100]])
                    self.assertEqual([old.receive() for _ in range(100)][-1][2], first + 100)
                self.assertRaisesRegex(Refusal, 'memory-max', new.call, 'SUBSCRIBE', *range(2000))
                new.send(['MULTI'], ['SUBSCRIBE', *range(2000)], ['EXEC'])
                self.assertRegex(str([new.receive() for _ in range(3)]), 'not allowed.*EXECABORT')
                self.assertEqual(new.call('PUBLISH', 0, 'm'), 0)
                old.send(['UNSUBSCRIBE', *names])
                self.assertEqual([old.receive()[1] for _ in names], names)
                self.assertEqual(old.call('PING'), 'PONG')
                self.assertEqual(new.call('SUBSCRIBE', *range(2000)), ['subscribe', '0', 1])

    def test_gateway_keeps_its_link_for_a_request_above_the_memory_of_clients(self) -> None:
        with running(1, '--client-memory-bytes', '4m') as cluster:
            self.assertEqual(Gateway(cluster).call('APPEND', 'k', 'v' * 8 * MIB), 8 * MIB)

    def test_gateway_continues_on_a_restored_cluster(self) -> None:
        with running(1) as cluster:
            node = cluster.nodes[0]
            gateway = Gateway(cluster)
            with Connection(gateway.port) as c, Connection(gateway.port) as subscriber:
                subscriber.call('SUBSCRIBE', 'news')
                c.call('INCR', 'k')
                cluster.ctl('backup', cluster.dir / 'backup')
                c.call('INCR', 'k')
                node.kill()
                node.dir.rename(cluster.dir / 'lost')
                Ctl(CTL)('restore', cluster.dir / 'backup', '--data-dir', node.dir,
                         '--cluster-name', 'concordkv', '--initial-cluster', f'1={node.peer}')
                node.start()
                self.assertEqual(c.call('INCR', 'k'), 2)
                self.assertRaises(ConnectionError, subscriber.receive)

    def test_gateway_leaves_a_halted_node_for_the_restored_cluster(self) -> None:
        with running(2) as cluster:
            new, old = cluster.nodes
            with Connection(Gateway(cluster).port) as c:
                c.call('INCR', 'k')
                cluster.ctl('backup', cluster.dir / 'backup')
                new.kill()
                old.kill()
                new.dir.rename(cluster.dir / 'lost')
                Ctl(CTL)('restore', cluster.dir / 'backup', '--data-dir', new.dir,
                         '--cluster-name', 'concordkv', '--initial-cluster', f'1={new.peer}')
                new.start()
                old.start()
                until(lambda: old.info()['raft_role'] == 'halted')
                self.assertEqual(c.call('INCR', 'k'), 2)


class OneNode(unittest.TestCase):
    def setUp(self) -> None:
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)

    def start(self, *options: object) -> Connection:
        self.cluster = self.stack.enter_context(running(1))
        self.node, self.gateway = self.cluster.nodes[0], Gateway(self.cluster, *options)
        return self.connect()

    def connect(self) -> Connection:
        return self.stack.enter_context(Connection(self.gateway.port))

    def test_gateway_looks_like_one_master(self) -> None:
        c = self.start()
        self.assertEqual(c.call('ROLE')[0], 'master')
        replies = self.gateway.inline(
            'CLUSTER INFO', 'SHUTDOWN', 'CLIENT REPLY OFF', 'INCR n', 'CLIENT REPLY ON',
            'CLIENT REPLY SKIP', 'INCR n', 'ONCE t INCR n', 'ONCE t INCR n', 'QUIT', 'INCR n')
        self.assertRegex(replies, r'^-ERR [^\n]*disabled\r\n-ERR SHUTDOWN[^\n]*\n'
                                  r'\+OK\r\n:3\r\n:3\r\n\+OK\r\n$')
        self.assertRegex(self.gateway.inline('INCR n', '*x'), r'^:4\r\n-ERR Protocol error')

    def test_gateway_polls_write_no_entry(self) -> None:
        c = self.start()
        c.call('SET', 'lock', 1)
        polls = (['LPOP', 'q'], ['SET', 'lock', 2, 'NX'],
                 ['EVAL', 'return redis.call("LPOP", "q")', 0], ['BLPOP', 'q', 0.001])
        for poll in polls:
            c.call(*poll)  # the leader learns that it changes nothing
            self.assertEqual(log_grows(self.node, lambda: [c.call(*poll) for _ in range(20)]), 0)

    def test_gateway_above_the_memory_limit_drains_queues(self) -> None:
        c = self.start()
        self.node.call('RPUSH', 'q', *['x' * MIB] * 24)
        self.node.call('CONFIG', 'SET', 'memory-max', 16 * MIB)
        self.assertRaisesRegex(Refusal, '^OOM', c.call, 'SET', 'k', 'v')
        for _ in range(24):
            self.assertEqual(len(c.call('BLPOP', 'q', 0)[1]), MIB)
        until(lambda: c.call('ONCE', 't', 'SET', 'k', 'v'), 'the memory is free')

    def test_gateway_large_values_pass_and_leave_no_reply_behind(self) -> None:
        c = self.start()
        value = 'v' * (64 * MIB)
        c.call('SET', 'k', value)
        self.assertTrue(c.call('GETDEL', 'k') == value)
        until(lambda: number(self.node, 'used_memory_tokens') < MIB, 'the reply is deleted')
        self.assertLess(self.gateway.metric('buffered_bytes'), MIB)

    def test_gateway_slow_and_blocked_clients_delay_no_other(self) -> None:
        c = self.start('--memory-max', '16MiB')
        c.call('SET', 'k', 'v' * MIB)
        slow, blocked, greedy = self.connect(), self.connect(), self.connect()
        slow.send(*[['GET', 'k']] * 100)
        blocked.send(['BLPOP', 'q', 0], *[['INCR', 'n']] * 3000)
        with self.assertRaisesRegex(Refusal, 'limit gateway: --memory-max'):
            greedy.call('ECHO', 'x' * 20 * MIB)
        self.assertEqual(greedy.call('PING'), 'PONG')
        self.assertEqual(self.gateway.metric('memory_refusals_total'), 1)
        self.gateway.until_logged('request_refused limit=gateway')
        greedy.send(['CLIENT', 'REPLY', 'SKIP'], ['ECHO', 'x' * 20 * MIB])
        self.assertEqual(greedy.call('PING'), 'PONG')
        self.assertEqual([c.call('INCR', 'n'), c.call('RPUSH', 'q', 'job')], [1, 1])
        self.assertEqual([blocked.receive() for _ in range(3001)][-1], 3001)
        self.assertEqual({len(slow.receive()) for _ in range(100)}, {MIB})

    def test_gateway_transaction_above_its_memory_runs_whole_or_not(self) -> None:
        def fill() -> None:
            c.call('MULTI')
            for _ in range(20):
                c.call('RPUSH', 'q', 'v' * 100000)
        c = self.start('--memory-max', '1MiB')
        fill()
        self.assertEqual(c.call('EXEC')[-1], 20)
        fill()
        self.node.kill()
        self.node.start()
        self.assertRaisesRegex(Refusal, 'EXECABORT', c.call, 'EXEC')
        self.assertEqual(c.call('LLEN', 'q'), 20)

    def test_gateway_stop_finishes_what_has_begun(self) -> None:
        c = self.start()
        blocked = self.connect()
        blocked.send(['BLPOP', 'q', 0])
        until(lambda: number(self.node, 'blocked_clients') == 1, 'BLPOP waits')
        c.call('MULTI')
        self.gateway.process.send_signal(signal.SIGHUP)  # is ignored
        self.gateway.process.send_signal(signal.SIGTERM)
        self.assertRaises(ConnectionError, blocked.receive)
        c.call('RPUSH', 'q', 'job')
        self.assertEqual(c.call('EXEC'), [1])
        self.assertRaises(ConnectionError, c.receive)
        self.assertEqual(self.gateway.process.wait(60), 0)
        self.assertEqual(self.node.call('LLEN', 'q'), 1)

    def test_gateway_pipeline_of_a_closed_client_runs(self) -> None:
        c = self.start()
        with Connection(self.gateway.port) as closing:
            closing.send(*[['INCR', 'n'], ['GET', 'n']] * 20)
        until(lambda: c.call('GET', 'n') == '20' and self.gateway.metric('clients') == 1)

    def test_gateway_waiting_script_of_a_closed_client_is_dropped(self) -> None:
        c = self.start()
        self.node.call('CONFIG', 'SET', 'request-timeout-ms', '5m', 'script-timeout-ms', '2m')
        c.send(['EVAL', 'while true do end', 0], ['EVAL', "redis.call('incr', 'n')", 0])
        c.socket.shutdown(socket.SHUT_WR)
        until(lambda: number(self.node, 'refused_requests') == 1, 'a script is dropped')
        self.node.call('SCRIPT', 'KILL')
        self.assertRegex(f'{c.receive()}, {c.receive()}', 'SCRIPT KILL.*, BUSY')
        self.assertIsNone(self.node.call('GET', 'n'))

    def test_gateway_batched_script_of_a_closed_client_is_dropped(self) -> None:
        c, other = self.start(), self.connect()
        self.node.call('CONFIG', 'SET', 'request-timeout-ms', '5m', 'script-timeout-ms', '2m')
        script = ['EVAL', "redis.call('incr', 'n')", 0]
        c.send(['GET', 'n'], ['EVAL', "redis.log(3, 'it runs') while true do end", 0], script,
               ['INCR', 'n'])
        c.socket.shutdown(socket.SHUT_WR)
        self.node.until_logged('it runs')
        other.send(script)
        other.socket.shutdown(socket.SHUT_WR)
        self.assertRegex(str(other.receive()), '^BUSY')
        self.assertEqual(self.gateway.metric('batches_total'), 1)
        self.node.call('SCRIPT', 'KILL')
        self.assertRegex(str([c.receive() for _ in range(4)]), 'None.*SCRIPT KILL.*BUSY.*BUSY')
        self.assertIsNone(self.node.call('GET', 'n'))

    def test_gateway_client_kill_closes_the_clients_and_not_the_link(self) -> None:
        c, victim = self.start(), self.connect()
        victim.call('PING')
        self.assertEqual(c.call('CLIENT', 'KILL', 'TYPE', 'normal', 'LADDR', self.node.address), 1)
        self.assertRaises(ConnectionError, victim.receive)

    def test_gateway_above_max_clients_refuses(self) -> None:
        self.start('--max-clients', 1).call('PING')
        self.assertIn('max number of clients', str(self.connect().receive()))

    def test_gateway_with_tls_and_a_password_holds_no_rights(self) -> None:
        cluster = self.stack.enter_context(Cluster(CTL, PROGRAM, 1))
        files = cluster.dir / 'tls'
        subprocess.run([CERTIFICATES, files], check=True, capture_output=True)
        (cluster.dir / 'password').write_text('secret\n')
        tls = '--tls-cert-file', files / 'node.crt', '--tls-key-file', files / 'node.key'
        cluster.nodes[0].start(*tls, '--password-file', cluster.dir / 'password')
        path = cluster.dir / 'socket'
        self.gateway = Gateway(cluster, *tls, '--cacert', files / 'ca.crt', '--unix-socket', path)
        secure, local = self.connect(), self.connect()
        secure.input.close()
        secure.socket = ssl.create_default_context(cafile=files / 'ca.crt').wrap_socket(
            secure.socket, server_hostname='localhost')
        local.__exit__()
        local.socket = socket.socket(socket.AF_UNIX)
        local.socket.connect(str(path))
        for c in secure, local:
            c.input = c.socket.makefile('rb')
            for _ in range(45):  # together more than a node allows a link without a login
                self.assertRaisesRegex(Refusal, '^NOAUTH', c.call, 'SET', 'k', 'v' * 1000)
            self.assertRaisesRegex(Refusal, '^NOAUTH', c.call, 'SET', 'k', 'v' * MIB)
            self.assertRaisesRegex(Refusal, '^WRONGPASS', c.call, 'AUTH', 'wrong')
        secure.send(['AUTH', 'secret'], ['SET', 'k', 'v' * MIB])
        self.assertEqual([secure.receive(), secure.receive()], ['OK', 'OK'])
        self.assertRaisesRegex(Refusal, '^NOAUTH', local.call, 'GET', 'k')
        cluster.nodes[0].kill()
        cluster.nodes[0].start(*tls, '--password-file', cluster.dir / 'password')
        self.assertEqual(len(secure.call('GETDEL', 'k')), MIB)
        Gateway(cluster, '--cacert', files / 'ca.crt', '--tls-name', 'other').until_logged(
            'hostname mismatch')

    def test_gateway_invalid_options_are_rejected(self) -> None:
        for words in ([], ['--endpoints', 'a:b'], ['--endpoints', 'a:1', '--wait-ms', '0'],
                      ['--endpoints', 'a:1', '--key', 'k'], ['--endpoints'], ['--nothing']):
            done = subprocess.run([GATEWAY, *words], capture_output=True, timeout=60, check=False)
            self.assertEqual((done.returncode, done.stderr.count(b'\n')), (2, 1), words)


if __name__ == '__main__':
    unittest.main()
