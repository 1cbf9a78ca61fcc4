#!/usr/bin/python3
"""A request meets the same limits on every route, whichever requests share its entry.

A route is a gateway or a node, on the leader or a follower, with the default or a named user.
Each class sends pipelines over all routes, just below and above one limit. Every request must have
the reply and the effect that it has alone, and the writes of a client must keep their order."""
import collections
import contextlib
import itertools
import os
import subprocess
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import across
import ways
from testbed import (WAIT_S, Cluster, Gateway, Refusal, encode, expect, info_fields, take_programs,
                     until)
from ways import ALL_RIGHTS, LOGIN, find_leader

CTL, PROGRAM = take_programs()
MIB = 1024 * 1024
# The tests freeze nodes. Neither that nor a busy machine may cause an election or a timeout.
PATIENT = ('--request-timeout-ms', '1m', '--election-timeout-ms', '1m',
           '--election-timeout-min-ms', '1m', '--replace-sick-leader', 'no')
RECORD = 'celery-task-meta-'  # workers record their jobs in such keys, and have a reserve for them


class Client(ways.Client):
    """As that of ways.py, but `call` raises an error reply. So no preparation fails unnoticed."""

    def call(self, *words):
        reply = super().call(*words)
        if code(reply) != reply:
            raise Refusal(reply)
        return reply


def code(reply):
    """Return a reply, or only the code of an error."""
    return reply.split()[0] if isinstance(reply, str) and reply.startswith('-') else reply


def has_reply(client):
    client.socket.settimeout(0)
    try:
        return client.input.peek(1) != b''
    finally:
        client.socket.settimeout(WAIT_S)


def count(node, field):
    return int(node.info()[field])


@contextlib.contextmanager
def frozen(*nodes):
    try:
        for node in nodes:
            node.freeze()
        yield
    finally:
        for node in nodes:
            node.resume()


@contextlib.contextmanager
def arriving(node, n_bytes):
    """After the block, wait until the node has read n_bytes from its other clients."""
    def received():
        return int(info_fields(probe.call(*ask))['total_net_input_bytes']) - next(own)

    ask = 'INFO', 'stats'
    own = itertools.count(step=len(encode(*ask)))
    with Client(node.port) as probe:
        before = received()
        yield
        until(lambda: received() >= before + n_bytes, 'the requests have arrived')


def give_small_disk(node, n_bytes):
    """The node will start on a tmpfs, in a namespace of its own."""
    node.dir.mkdir()
    node.enter = ('unshare', '-rm', 'sh', '-c',
                  f'mount -t tmpfs -o size={n_bytes} small "$0" && exec "$@"', str(node.dir))
    if subprocess.call([*node.enter, 'true']) != 0:
        raise unittest.SkipTest('cannot mount a tmpfs')


class Route(collections.namedtuple('Route', 'name entrance node is_named')):
    """Clients connect to `entrance`, which is `node` or a gateway that uses it."""

    def connect(self):
        return Client(self.entrance.port, *LOGIN * self.is_named)


class Routes(unittest.TestCase):
    """Each class has its own cluster."""
    OPTIONS = ()
    DISK_BYTES = 0  # of the leader; 0: no small disk

    @classmethod
    def setUpClass(cls):
        cluster = cls.enterClassContext(Cluster(CTL, PROGRAM, 3, *PATIENT, *cls.OPTIONS))
        across.hide_members(cluster)
        cls.nodes = first, cls.leader, follower = cluster.nodes
        if cls.DISK_BYTES:
            give_small_disk(cls.leader, cls.DISK_BYTES)
        # Only the first election needs a timeout.
        first.start('--election-timeout-ms', 300, '--election-timeout-min-ms', 0)
        cluster.start().ctl('leader transfer', cls.leader.number)
        first.stop()
        expect(find_leader(cluster.start()) is cls.leader, 'another node leads')
        until(lambda: all((info := node.info())['feature_level'] == info['feature_level_supported']
                          for node in cls.nodes), 'the feature level has risen')
        if cls.DISK_BYTES:  # after 2 s, a full leader would hand over to a voter with space
            for node in first, follower:
                cluster.ctl('member demote', node.number)
        cls.admin = cls.enterClassContext(Client(cls.leader.port, *ALL_RIGHTS))
        cls.routes = []
        for role, node in ('the leader', cls.leader), ('a follower', follower):
            gateway = Gateway(cluster, at=[node])
            until(lambda: gateway.call('DEL', 'session') == 0 and across.uses(gateway, node))
            cls.routes += [Route(f'{way}{role}, {user} user', entrance, node, user == 'named')
                           for way, entrance in (('', node), ('a gateway on ', gateway))
                           for user in ('default', 'named')]

    def on_each_route(self, check):
        for route in self.routes:
            with self.subTest(route.name), contextlib.ExitStack() as self.stack:
                check(route)
                self.assertTrue(across.uses(route.entrance, route.node), 'the gateway has moved')

    def connect(self, route):
        return self.stack.enter_context(route.connect())

    def assert_same(self, got, wanted, what):
        """Like assertEqual for long lists, whose difference unittest needs minutes to find."""
        wrong = [(i, a, b) for i, (a, b) in enumerate(zip(got, wanted, strict=True)) if a != b]
        if wrong:
            self.fail('{}: {} of {} differ; number {} is {!r:.100}, not {!r:.100}'.format(
                what, len(wrong), len(got), *wrong[0]))

    def assert_as_alone(self, route, dialog):
        """Send the commands of (command, reply) pairs singly, and then in a pipeline.
        They must leave the data as they were."""
        client, (commands, wanted) = self.connect(route), zip(*dialog)
        self.assert_same([code(client.many([c])[0]) for c in commands], wanted, 'alone')
        self.assert_same([*map(code, client.many(commands))], wanted, 'in a pipeline')

    def mixed(self, value, refusal=None, takes_records=True):
        """Return a dialog of ordinary writes and those of workers, in runs of several lengths.
        Its last commands read and delete what it has written."""
        dialog, keys, n_records = [], [], 0
        for n_ordinary, n_own in (20, 1), (0, 8), (1, 1), (1, 1), (6, 2), (5, 0):
            for _ in range(n_ordinary):
                keys.append(f'mixed:{len(keys)}')
                dialog.append((['SET', keys[-1], value], refusal or 'OK'))
            for _ in range(n_own):
                n_records += takes_records
                dialog.append((['APPEND', RECORD, value],
                               n_records * len(value) if takes_records else refusal))
        n_keys = 0 if refusal else len(keys)
        return [*dialog, (['EXISTS', *keys], n_keys), (['STRLEN', RECORD], n_records * len(value)),
                (['DEL', RECORD, *keys], n_keys + takes_records)]

    def fill(self, prefix, values, refusal):
        """Write values singly, until one is refused. Return the number of the others."""
        for n, value in enumerate(values):
            if (reply := code(self.admin.many([['SET', f'{prefix}{n}', value]])[0])) != 'OK':
                self.assertEqual(reply, refusal)
                return n
        return self.fail(f'no write has got {refusal}')

    def flood(self, route, pipelines):
        """Send each pipeline on its own connection, and return their replies. They begin while the
        leader is frozen, so no other process can know how much of a limit is left for them."""
        clients = [self.connect(route) for _ in pipelines]
        with ThreadPoolExecutor(len(clients)) as pool:
            with frozen(self.leader), (contextlib.nullcontext() if route.node is self.leader else
                                       arriving(route.node, 100_000)):
                sent = [pool.submit(client.send, *p) for client, p in zip(clients, pipelines)]
            replies = [[code(client.receive()) for _ in p] for client, p in zip(clients, pipelines)]
        for sending in sent:
            sending.result()
        return replies

    def check_flood(self, route, values, refusal):
        """Four clients store the values, and every 20th write is the record of a worker. No record
        may be refused. Return the number of values that were stored."""
        pipelines = [[] for _ in range(4)]
        for n, value in enumerate(values):
            pipeline = pipelines[n % 4]
            if len(pipeline) % 20 == 19:
                pipeline.append(['INCR', f'{RECORD}count{n % 4}'])
            pipeline.append(['SET', f'flood:{n}', value])
        stored, refused, records = [], [], []
        for pipeline, replies in zip(pipelines, self.flood(route, pipelines)):
            records.append(replies[19::20])
            for command, reply in zip(pipeline, replies):
                if command[0] == 'SET':
                    self.assertIn(reply, ('OK', refusal))
                    (stored if reply == 'OK' else refused).append(command[1])
        self.assertTrue(refused, 'the pipelines have not reached the limit')
        self.assertEqual(self.admin.call('EXISTS', 'none', *stored), len(stored), 'writes are lost')
        self.assertEqual(self.admin.call('EXISTS', *refused), 0, 'refused writes have run')
        for replies in records:
            self.assert_same(replies, range(1, len(replies) + 1), 'the records of a worker')
        return len(stored)


class Memory(Routes):
    # Above the limit, the workers have four steps (node/machine/oom.h).
    MAX = 2 * MIB
    STEP = MAX // 16 + MIB
    OPTIONS = '--memory-max', MAX
    VALUE = 'v' * 1900  # short enough for every kind of batch

    def empty(self):
        self.admin.call('FLUSHALL')
        self.admin.call('LPUSH', 'celery', 'job')

    def fill_singly(self, prefix):
        n_large = self.fill(f'{prefix}large:', 100 * [50 * self.VALUE], '-OOM')
        return 50 * n_large + self.fill(prefix, 1000 * [self.VALUE], '-OOM')

    def test_limits_far_below_memory_requests_share_entries(self):
        def check(route):
            self.empty()
            client, before = self.connect(route), count(self.leader, 'raft_last_index')
            self.assert_same(client.many(200 * [['INCR', 'n']]), range(1, 201), 'replies')
            self.assertLess(count(self.leader, 'raft_last_index') - before, 50, 'entries')
            self.assert_as_alone(route, self.mixed(self.VALUE))

        self.on_each_route(check)

    def test_limits_just_below_memory_every_write_succeeds(self):
        self.empty()
        self.admin.call('SET', 'ballast', 'v' * (self.MAX - self.STEP // 2))
        self.on_each_route(lambda route: self.assert_as_alone(route, self.mixed(self.VALUE)))

    def test_limits_above_memory_only_ordinary_writes_are_rejected(self):
        self.empty()
        self.fill_singly('cache:')
        self.on_each_route(
            lambda route: self.assert_as_alone(route, self.mixed(self.VALUE, '-OOM')))

    def test_limits_above_the_reserve_of_memory_records_are_rejected(self):
        self.empty()
        self.assertGreater(self.fill_singly(RECORD) * len(self.VALUE), self.MAX + 3 * self.STEP)
        dialog = self.mixed(self.VALUE + 'longer', '-OOM', takes_records=False)
        self.on_each_route(lambda route: self.assert_as_alone(route, dialog))

    def test_limits_pipelines_that_reach_memory_leave_the_reserve(self):
        def check(route):
            self.empty()
            n_stored = self.check_flood(route, n_values * [self.VALUE], '-OOM')
            self.assertAlmostEqual(n_stored, n_alone, delta=n_alone // 20)
            self.assertEqual(self.connect(route).call('BRPOP', 'celery', 10), ['celery', 'job'])

        self.empty()
        n_values = (self.MAX + 5 * self.STEP) // len(self.VALUE)
        n_alone = self.fill('flood:', n_values * [self.VALUE], '-OOM')
        self.on_each_route(check)


class Disk(Routes):
    DISK_BYTES = 16 * MIB

    @staticmethod
    def noise(n, size=1900):
        return [os.urandom(size) for _ in range(n)]

    def fill_nearly(self):
        """Writes go on while the data take less than 30% of the disk (docs/reference/DISKS.md)."""
        self.admin.call('FLUSHALL')
        for n, value in enumerate(self.noise(self.DISK_BYTES * 29 // 100 // 50_000, 50_000)):
            until(lambda: self.admin.call('SET', f'ballast:{n}', value), 'FLUSHALL has made space')

    def test_limits_just_below_a_full_disk_every_write_succeeds(self):
        self.fill_nearly()
        self.on_each_route(lambda route: self.assert_as_alone(route, self.mixed(os.urandom(100))))

    def test_limits_on_a_full_disk_only_ordinary_writes_are_rejected(self):
        self.fill_nearly()
        self.fill('cache:', self.noise(100, 50_000), '-NOSPACE')
        # Use a part of the reserve, so that no compaction makes space for an ordinary write.
        for n, value in enumerate(self.noise(8, 50_000)):
            self.admin.call('SET', f'{RECORD}{n}', value)
        self.on_each_route(
            lambda route: self.assert_as_alone(route, self.mixed(os.urandom(100), '-NOSPACE')))

    def test_limits_pipelines_that_fill_the_disk_leave_the_reserve(self):
        def check(route):
            self.admin.call('DEL', 'probe', *(f'{RECORD}count{n}' for n in range(4)),
                            *(f'flood:{n}' for n in range(len(values))))
            until(lambda: self.admin.call('SET', 'probe', os.urandom(200_000)), 'space is free')
            self.check_flood(route, values, '-NOSPACE')

        values = self.noise(1500)
        self.fill_nearly()
        self.on_each_route(check)


class Window(Routes):
    """A node begins only the writes that it can apply in 150 ms (node/session/intake.h)."""
    OPTIONS = '--keyspace-events', 'KA'
    N_CLIENTS, N_WRITES = 32, 128
    N_FIRST = 256  # enough for three samples of node/machine/window.c
    # A write takes over 1 ms to compare its key with the patterns. So the window has about 100
    # writes, and the bound below also holds on a machine that is several times as fast.
    WRITE = 'INCR', 'n' * 160
    PATTERNS = [f'*[{"z" * 200}]{n}' for n in range(20)]

    def test_limits_above_the_window_a_single_write_passes_pipelines(self):
        def check(route):
            self.admin.call('FLUSHALL')
            clients = [self.connect(route) for _ in range(self.N_CLIENTS)]
            single = self.connect(route)
            with Client(route.node.port, 'PING') as subscriber:
                subscriber.many([['PSUBSCRIBE', pattern] for pattern in self.PATTERNS])
                # Below the window. From these writes, the node learns how long one takes.
                for first in range(1, self.N_FIRST, 8):
                    self.assertEqual(single.many(8 * [self.WRITE]), [*range(first, first + 8)])
                single.call('DBSIZE')  # a follower can reply to a write before it has applied it
                with frozen(route.entrance):
                    for client in clients:
                        client.send(*self.N_WRITES * [self.WRITE])
                    # A gateway sends the write after that reply, and so after the writes of
                    # batches that the node has declined.
                    single.send(['ROLE'], self.WRITE)
                single.receive()
                place = single.receive()
            replies = [[client.receive() for _ in range(self.N_WRITES)] for client in clients]
            n_all = self.N_CLIENTS * self.N_WRITES
            for numbers in replies:
                self.assert_same(numbers, sorted(numbers), "the order of a client's writes")
            first = self.N_FIRST + 1
            self.assert_same(sorted(sum(replies, [place])), range(first, first + n_all + 1), 'all')
            self.assertGreater(place - first, 0, 'the single write has arrived first')
            self.assertLess(place - first, n_all // 2, 'the writes before the single one')

        self.on_each_route(check)


class Waiter(Client):
    """A client whose pipeline waits behind a BLPOP."""

    def __init__(self, route, commands):
        super().__init__(route.entrance.port, *LOGIN * route.is_named)
        self.route, self.id = route, self.call('CLIENT', 'ID')
        before = count(route.node, 'blocked_clients')
        self.send(['BLPOP', 'empty', 0], *commands)
        until(lambda: count(route.node, 'blocked_clients') > before, 'the client waits')

    def unblock(self):
        """End the BLPOP with a command that no pause holds back, and return its reply."""
        until(lambda: self.route.entrance.call('CLIENT', 'UNBLOCK', self.id), 'the wait ends')
        return self.receive()


class Pause(Routes):
    TIMEOUT_S = 2

    def set_timeout(self, ms):
        for node in self.nodes:
            node.call('CONFIG', 'SET', 'request-timeout-ms', ms)

    def test_limits_requests_behind_a_blocked_one_wait_for_the_end_of_a_pause(self):
        def wait(route, name, *dialog):
            waiter = self.enterContext(Waiter(route, [command for command, _ in dialog]))
            waiter.name, waiter.wanted = f'{route.name}: {name}', [reply for _, reply in dialog]
            return waiter

        def data():
            return self.admin.many([['DBSIZE'], ['LLEN', 'jobs']])

        self.admin.call('RPUSH', 'jobs', *len(self.routes) * ['job'])
        self.set_timeout(1000 * self.TIMEOUT_S)
        writers, passing, readers = [], [], []
        for n, route in enumerate(self.routes):
            writers += [
                wait(route, 'a write', (['INCR', f'one{n}'], 1)),
                wait(route, 'writes', *((['INCR', f'many{n}'], i) for i in range(1, 9))),
                wait(route, 'a second BLPOP', (['BLPOP', 'jobs', 0], ['jobs', 'job'])),
                wait(route, 'EXEC', (['MULTI'], 'OK'), (['INCR', f'queued{n}'], 'QUEUED'),
                     (['EXEC'], [1]))]
            passing.append(wait(route, 'reads under WRITE', *8 * [(['GET', 'none'], None)]))
            readers.append(wait(route, 'reads under ALL', *8 * [(['GET', 'none'], None)]))
        before = data()

        self.admin.call('CLIENT', 'PAUSE', 3_600_000, 'WRITE')
        for waiter in *writers, *passing:
            self.assertIsNone(waiter.unblock())
        for waiter in passing:
            self.assertEqual([waiter.receive() for _ in waiter.wanted], waiter.wanted, waiter.name)
        with self.subTest('the data during the pause'):
            self.assertEqual(data(), before)
        self.admin.call('CLIENT', 'PAUSE', 3_600_000, 'ALL')
        for waiter in readers:
            self.assertIsNone(waiter.unblock())
        time.sleep(1.25 * self.TIMEOUT_S)
        for waiter in *writers, *readers:
            while waiter.wanted[0] in ('OK', 'QUEUED') and has_reply(waiter):
                self.assertEqual(waiter.receive(), waiter.wanted.pop(0), waiter.name)
            with self.subTest(waiter.name):
                self.assertFalse(has_reply(waiter), 'it has a reply during the pause')

        self.admin.call('CLIENT', 'UNPAUSE')
        for waiter in *writers, *readers:
            self.assertEqual([waiter.receive() for _ in waiter.wanted], waiter.wanted, waiter.name)
        self.assertEqual(data(), [3 * len(self.routes), 0])


class Rights(Routes):
    """The named user loses the key `secret` while a pipeline waits. The default user keeps it."""
    REVOKE = 'ACL', 'SETUSER', LOGIN[1], 'resetkeys', '~open', '~empty'
    COMMANDS = [['INCR', key] for key in [*8 * ['open'], 'secret', *8 * ['open'], *8 * ['secret'],
                                          *4 * ['open', 'secret']]]

    def check_replies(self, client, is_denied):
        counts, wanted = {'open': 0, 'secret': 0}, []
        for _, key in self.COMMANDS:
            counts[key] += (is_allowed := key == 'open' or not is_denied)
            wanted.append(counts[key] if is_allowed else '-NOPERM')
        self.assert_same([code(client.receive()) for _ in wanted], wanted, 'replies')
        self.assertEqual([int(n or 0) for n in self.admin.call('MGET', *counts)],
                         [*counts.values()])

    def reset(self):
        self.admin.call(*ALL_RIGHTS)
        self.admin.call('FLUSHALL')

    def behind_blpop(self, route, change, is_denied):
        self.reset()
        waiter = self.stack.enter_context(Waiter(route, self.COMMANDS))
        self.admin.call(*change)
        self.assertIsNone(waiter.unblock())
        self.check_replies(waiter, is_denied)

    def behind_the_change(self, route, change, is_denied):
        """The node accepts the pipeline with the old rights, because the change before it cannot
        be committed while the other nodes are frozen."""
        self.reset()
        client, node = self.connect(route), route.node
        operator = self.stack.enter_context(Client(node.port, 'DBSIZE'))
        field = 'raft_last_index' if node is self.leader else 'forwarded_writes'
        with frozen(*(other for other in self.nodes if other is not node)):
            before = count(node, field)
            operator.send(change)
            until(lambda: count(node, field) > before, 'the change is on its way')
            with arriving(node, len(self.COMMANDS) * len('INCR open')):
                client.send(*self.COMMANDS)
        self.assertEqual(operator.receive(), 'OK')
        self.check_replies(client, is_denied)

    def test_limits_rights_that_end_behind_a_blocked_request_judge_each_command(self):
        self.on_each_route(lambda route: self.behind_blpop(route, self.REVOKE, route.is_named))

    def test_limits_rights_that_end_before_the_commit_judge_each_command(self):
        self.on_each_route(lambda route: self.behind_the_change(route, self.REVOKE, route.is_named))

    def test_limits_loss_of_other_rights_is_ignored(self):
        for wait in self.behind_blpop, self.behind_the_change:
            self.on_each_route(lambda route: wait(route, (*self.REVOKE, '~secret'), False))


if __name__ == '__main__':
    result = unittest.main(exit=False).result
    # A test that lacks a privilege has not passed: exit with 77.
    sys.exit(1 if not result.wasSuccessful() else 77 if result.skipped else 0)
