#!/usr/bin/python3
"""`concordctl usage` and `top` find what is planted. Arguments: concordctl concordkv."""
import contextlib
import json
import re
import shlex
import signal
import socket
import threading
import unittest

from testbed import Cluster, Connection, Gateway, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
ODD = b'odd\x00\x1b[2J\xff"\\\n'
ODD_TEXT, ODD_BASE64 = r'odd\x00\x1b[2J\xff"\\\n', 'b2RkABtbMkr/IlwK'
SECRET = 'hush-hush'
SLOW = 'local n = 0 for i = 1, 5e6 do n = n + i end'


def pipeline(connection, commands):
    for i in range(0, len(commands), 1000):
        connection.send(*commands[i:i + 1000])
        for _ in commands[i:i + 1000]:
            if isinstance(reply := connection.receive(), Refusal):
                raise reply


def parse(text):
    """Omit what differs between the nodes, and between a cluster and its backup."""
    return {name: value for name, value in json.loads(text).items()
            if name not in ('node_memory_bytes', 'last_write')}


def by(name, rows):
    return {row.get(name): row for row in rows}


class CuttingPort(contextlib.AbstractContextManager):
    """Passes connections on to a port, and closes each after it has returned n bytes."""

    def __init__(self, port, n):
        self.listener = socket.create_server(('127.0.0.1', 0))
        self.address = '%s:%d' % self.listener.getsockname()
        threading.Thread(target=self.accept, args=(port, n), daemon=True).start()

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)

    def accept(self, port, n):
        with contextlib.suppress(OSError), self.listener:
            while near := self.listener.accept()[0]:
                with near, socket.create_connection(('127.0.0.1', port)) as far:
                    sender = threading.Thread(target=self.copy, args=(near, far, 1 << 40))
                    sender.start()
                    self.copy(far, near, n)
                    sender.join()

    @staticmethod
    def copy(source, sink, n):
        with contextlib.suppress(OSError):
            while n > 0 and (data := source.recv(min(n, 1 << 16))):
                sink.sendall(data)
                n -= len(data)
        for end in source, sink:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class Diagnose(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(
            Cluster(CTL, PROGRAM, 3, '--slowlog-log-slower-than', 2000)).start()
        cls.ctl, cls.leader = cls.cluster.ctl, cls.cluster.leader()
        cls.follower = next(node for node in cls.cluster.nodes if node is not cls.leader)
        with Connection(cls.leader.port) as c:
            pipeline(c, [
                *(['SET', f'cache:page:{i}', 'x' * 200, 'EX', 9000] for i in range(3000)),
                *(['HSET', f'cache:user:{i}', 'name', 'x' * 40] for i in range(1000)),
                *(['SET', f'plain{i}', i] for i in range(5000)),
                *(['RPUSH', 'queue', *['x' * 100] * 100] for _ in range(40)),
                ['SET', ODD, 'x' * 20000], ['SET', 'c*:1', 'x'],
                ['SELECT', 3], *(['ZADD', 'board:all', i, f'player{i}'] for i in range(2000))])

    def json(self, *words, **how):
        return parse(self.ctl.run(*words, '-o', 'json', **how).stdout)

    def assert_text(self, text):
        self.assertLessEqual(max(map(len, text.splitlines())), 100, text)
        self.assertRegex(text, r'\A[ -~\n]*\Z')
        self.assertNotIn(SECRET, text)

    def test_usage_finds_large_group_and_key(self):
        found = self.json('usage')
        first, groups = found['groups'][0], by('prefix', found['groups'])
        self.assertEqual((first['prefix'], first['keys']), ('cache:', 4000))
        self.assertEqual(groups['board:']['db'], 3)
        self.assertEqual(groups[None]['prefix_base64'], ODD_BASE64)
        self.assertEqual([found['keys'][0][part] for part in ('key', 'type', 'length')],
                         ['queue', 'list', 4000])
        self.assertGreaterEqual(found['others']['groups'], 5000)
        for part in 'keys', 'memory_bytes', 'expiring_bytes':
            self.assertEqual(sum(row[part] for row in [*found['groups'], found['others']]),
                             found['total'][part])
        info = self.leader.info()
        self.assertEqual(found['total']['keys'], int(info['keys']))
        self.assertAlmostEqual(found['total']['memory_bytes'] / int(info['used_memory_dataset']),
                               1, delta=0.1)
        text = self.ctl('usage')
        self.assert_text(text)
        self.assertRegex(text, r'\ncache: +0 +4000 +[\d.]+ .iB +\d+% +#+ +\d+%\n')
        self.assertIn(ODD_TEXT, text)
        self.assertRegex(text, r'counts [\d.]+ MiB against --memory-max')

    def test_usage_with_prefix_or_db_is_narrowed(self):
        pages, users = self.json('usage cache:')['groups']
        self.assertEqual((pages['prefix'], pages['keys'], pages['expiring_bytes']),
                         ('cache:page:', 3000, pages['memory_bytes']))
        self.assertEqual((users['keys'], users['expiring_bytes']), (1000, 0))
        self.assertEqual(self.json('usage c*')['total']['keys'], 1)
        self.assertEqual(self.json('usage --db 3')['total']['keys'], 1)
        self.assertEqual(self.json('usage nothing')['total']['keys'], 0)
        self.assertIn('need --from-backup', self.ctl('usage --at 12:00', code=2))

    def test_usage_counts_pending_entries(self):
        with Cluster(CTL, PROGRAM, 1) as c, Connection(c.start().nodes[0].port) as client:
            pipeline(client, [*[['XADD', 'jobs', '*', 'a', 'x' * 50]] * 3000,
                              ['XGROUP', 'CREATE', 'jobs', 'g', 0]])
            unread = client.call('MEMORY', 'USAGE', 'jobs')
            pipeline(client, ['XREADGROUP GROUP g c COUNT 100 STREAMS jobs >'.split()] * 30)
            self.assertGreater(client.call('MEMORY', 'USAGE', 'jobs'), 3 * unread)
            found = json.loads(c.ctl('usage -o json'))
            self.assertAlmostEqual(found['total']['memory_bytes'] / found['node_memory_bytes'],
                                   1, delta=0.1)

    def test_usage_of_backup_equals_that_of_cluster(self):
        self.ctl('backup', self.cluster.dir / 'saved')
        saved = self.json('usage --from-backup', self.cluster.dir / 'saved', at=())
        self.assertEqual(saved, self.json('usage'))

    def test_usage_with_lost_connections_is_exact(self):
        port = self.enterContext(CuttingPort(self.follower.port, 60000))
        done = self.ctl.run('usage --direct -o json', at=[port])
        self.assertIn('resumed after', done.stderr)
        self.assertEqual(parse(done.stdout), self.json('usage'))

    def watch(self, load, *words):
        """Return the JSON of a `top` during which the load ran completely."""
        def monitors():
            return sum(node.call('CLIENT', 'LIST').count(' flags=O') for node in self.cluster.nodes)
        for seconds in 1, 4, 16, 64:
            until(lambda: monitors() == 0)
            top = self.ctl.start('top -o json --interval', seconds, *words, at=[self.follower])
            until(lambda: monitors() == 3 or top.poll() is not None)
            load()
            is_in_time = monitors() == 3
            found = json.loads(self.ctl.finish(top).stdout)
            if is_in_time and not found['sampled']:
                return found
        self.fail('the load has never fitted into an interval')

    def test_top_counts_each_request_once(self):
        gateway = Gateway(self.cluster)
        self.addCleanup(gateway.stop)
        reader = self.enterContext(Connection(gateway.port))
        writer = self.enterContext(Connection(self.follower.port))
        reader.call('CLIENT', 'SETNAME', 'shop')
        self.addCleanup(self.leader.call, 'DEL', 'hot:count', 'big:value')

        def load():
            pipeline(reader, [['GET', 'hot:read']] * 60 + [['GET', ODD]] * 5)
            for _ in range(30):  # in a pipeline, the leader might have to run a script again
                writer.call('EVAL', 'redis.call("INCR", KEYS[1])', 1, 'hot:count', SECRET)
            pipeline(writer, [['SET', 'big:value', SECRET * 10000]] * 2)
        found = self.watch(load)
        self.assertNotIn(SECRET, json.dumps(found))

        def counts(table, name):
            return {key: tuple(round(row[f'{part}_per_s'] * found['interval_ms'] / 1000)
                               for part in ('calls', 'reads', 'writes'))
                    for key, row in by(name, found[table]).items()}
        self.assertEqual(counts('keys', 'key'), {'hot:read': (60, 60, 0), 'hot:count': (30, 0, 30),
                                                 None: (5, 5, 0), 'big:value': (2, 0, 2)})
        self.assertEqual(found['keys'][2]['key_base64'], ODD_BASE64)
        self.assertEqual(counts('prefixes', 'prefix'), {'hot:': (90, 60, 30), 'big:': (2, 0, 2)})
        self.assertEqual(counts('commands', 'command'), {
            'get': (65, 65, 0), 'eval': (30, 0, 0), 'incr': (30, 0, 30), 'set': (2, 0, 2)})
        reads, writes = ('%s:%d' % c.socket.getsockname() for c in (reader, writer))
        self.assertEqual(counts('clients', 'address'),
                         {reads: (65, 65, 0), writes: (32, 0, 2), 'lua': (30, 0, 30)})
        self.assertEqual(found['clients'][0]['name'], 'shop')
        self.leader.call('EVAL', SLOW, 1, 'slow:key', SECRET)
        slowest = self.json('top --interval 10ms --limit 1000')['slowest']
        self.assertIn(('eval', ['slow:key']), [(row['command'], row['keys']) for row in slowest])
        text = self.ctl('top --interval 10ms --limit 1000')
        self.assert_text(text)
        self.assertRegex(text, r'\neval +slow:key ')

    def test_top_of_busy_node_is_sampled(self):
        top = self.ctl.start('top hot: --watch --interval 300ms -o json')
        stop = threading.Event()

        def load():
            with Connection(self.leader.port) as c:
                while not stop.is_set():
                    pipeline(c, [['MGET', 'hot:a:1', 'cold', 'x' * 60000]] * 20)
        thread = threading.Thread(target=load)
        thread.start()
        try:
            found = until(lambda: (r := json.loads(top.stdout.readline()))['sampled'] and r)
        finally:
            stop.set()
            thread.join()
            top.send_signal(signal.SIGINT)
            self.ctl.finish(top)
        self.assertEqual([row['key'] for row in found['keys']], ['hot:a:1'])
        self.assertEqual([row['prefix'] for row in found['prefixes']], ['hot:a:'])

    def test_missing_right_is_named_with_rules_that_work(self):
        for name, verb, right in ('u', 'usage', 'dbsize'), ('t', 'top --interval 10ms', 'monitor'):
            self.leader.call('ACL', 'SETUSER', name, 'on', '>' + SECRET, '+info')
            self.ctl('wait-healthy')
            how = {'env': {'CONCORDKV_USER': name, 'CONCORDKV_PASSWORD': SECRET}}
            message = self.ctl(verb, code=3, **how)
            self.assertIn(right, message)
            rules = shlex.split(re.search('ACL SETUSER NAME (.*)', message)[1])
            self.leader.call('ACL', 'SETUSER', name, *rules)
            self.ctl('wait-healthy')
            self.ctl(verb, **how)

    def test_frozen_member_is_named_by_usage(self):
        with Cluster(CTL, PROGRAM, 3) as c:
            leader = c.start().leader()
            frozen = next(node for node in c.nodes if node is not leader)
            frozen.freeze()
            # If the leader stalls too, one run does not learn the members.
            self.assertTrue(any(frozen.address in c.ctl.run('usage', at=[leader]).stderr
                                for _ in range(5)))

    def test_dead_node_is_named(self):
        whole = self.json('usage')
        self.follower.kill()
        self.addCleanup(self.cluster.start)
        done = self.ctl.run('usage -o json')
        self.assertIn(self.follower.address, done.stderr)
        self.assertEqual(parse(done.stdout), whole)
        done = self.ctl.run('top --interval 10ms', code=5)
        self.assertIn(self.follower.address, done.stderr)
        self.assertIn('2 of 3 nodes', done.stdout)


if __name__ == '__main__':
    unittest.main()
