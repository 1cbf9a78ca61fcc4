#!/usr/bin/python3
"""concordctl restore --online, into an empty cluster and with --match."""
import contextlib
import json
import os
import re
import select
import socket
import subprocess
import threading
import unittest

from redis_data import BIG, LATER, connect, contents, fill
from testbed import (HOST, WAIT_S, Cluster, Connection, Gateway, Refusal, take_programs, until)

CTL, PROGRAM = take_programs()
N_PLAIN = 5000


class Tap(contextlib.ExitStack):
    """A proxy to a node. It holds the first request with the marker until `go` is set."""

    def __init__(self, node, marker):
        super().__init__()
        self.node, self.marker = node, marker
        self.held, self.go = threading.Event(), threading.Event()
        self.server = self.enter_context(socket.create_server((HOST, 0)))
        self.address = f'{HOST}:{self.server.getsockname()[1]}'
        self.callback(self.go.set)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.relay, args=self.server.accept(), daemon=True).start()

    def wait(self):
        self.held.set()
        self.go.wait()

    def relay(self, client, _):
        with client, contextlib.suppress(OSError), \
                socket.create_connection((HOST, self.node.port)) as node:
            for end in client, node:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            seen = b''
            while data := (ready := select.select([client, node], [], [])[0][0]).recv(1 << 16):
                if ready is client and self.marker in (
                        seen := seen[1 - len(self.marker):] + data):
                    self.wait()
                (node if ready is client else client).sendall(data)


class Turns(Tap):
    """A proxy that holds each request with the marker until it gets a turn."""

    def __init__(self, node, marker):
        self.turns, self.n_held = threading.Semaphore(0), 0
        super().__init__(node, marker)

    def wait(self):
        self.n_held += 1
        self.turns.acquire(timeout=WAIT_S)

    def step(self):
        wanted = self.n_held + 1
        self.turns.release()
        until(lambda: self.n_held == wanted)


def state_of(node):
    return dict(zip(*[iter(node.call('IMPORT'))] * 2))


class Online(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        source = cls.enterClassContext(Cluster(CTL, PROGRAM, 1)).start()
        node, cls.backup = source.nodes[0], source.dir / 'backup'
        node.call('SET', 'first', 1)
        cls.early = json.loads(source.ctl('backup --output json', cls.backup))['index']
        call = connect(node.port)
        fill(call)
        for key in 'hash:big', 'hash:small':
            call('HSETEX', key, 'PXAT', LATER, 'FIELDS', 1, 'timed', 'v')
        connect(node.port, 5)('MSET', *(x for i in range(N_PLAIN) for x in (f'k{i}', i)))
        node.call('ONCE', 'paid', 'PX', 3600000, 'INCR', 'counter')
        cls.sha = node.call('SCRIPT', 'LOAD', 'return 7')
        node.call('ACL', 'SETUSER', 'shop', 'on', '>secret', '~shop:*', '&news', '+@read')
        node.call('ACL', 'SETUSER', 'admin', 'off')
        node.call('CONFIG', 'SET', 'notify-keyspace-events', 'Ex')
        node.call('REVISION')
        source.ctl('backup', cls.backup)
        cls.keys, cls.users = contents(call), node.call('ACL', 'LIST')
        node.call('SET', 'after the backup', 1)
        cls.fence = node.call('REVISION')
        node.kill()

    def start(self, n=1, *options):
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, n, *options)).start()
        return self.cluster.leader()

    def restore(self, *words, **how):
        return self.cluster.ctl('restore --online', self.backup, *words, **how)

    def counts(self, *words, **how):
        result = json.loads(self.restore('--output', 'json', *words, **how))
        return result['keys'], result['existing']

    def output_of(self, *words):
        result = self.cluster.ctl.finish(self.cluster.ctl.start(*words), 3)
        return result.stdout + result.stderr

    def hold(self, node, marker, *words, verb='restore --online'):
        tap = self.enterContext(Tap(node, marker))
        tool = self.cluster.ctl.start(verb, self.backup, *words,
                                      at=[tap, *(n for n in self.cluster.nodes if n != node)])
        self.enterContext(tool)
        self.addCleanup(tool.kill)
        self.assertTrue(tap.held.wait(WAIT_S))
        return tap, tool

    def check_keys(self, node):
        self.assertTrue(contents(connect(node.port)) == self.keys)
        self.assertEqual(connect(node.port, 5)('MGET', *(f'k{i}' for i in range(N_PLAIN))),
                         [b'%d' % i for i in range(N_PLAIN)])
        for key in 'hash:big', 'hash:small':
            self.assertEqual(node.call('HPEXPIRETIME', key, 'FIELDS', 1, 'timed'), [LATER])

    def test_everything_arrives_through_a_gateway(self):
        node = self.start()
        gateway = Gateway(self.cluster)
        self.assertEqual(self.counts('--dry-run'), (len(self.keys) + N_PLAIN, 0))
        self.assertEqual(gateway.call('DBSIZE'), 0)
        self.restore(at=[gateway])
        self.assertEqual(gateway.call('ONCE', 'paid', 'PX', 3600000, 'INCR', 'counter'), 1)
        self.check_keys(node)
        self.assertEqual(gateway.call('EVALSHA', self.sha, 0), 7)
        self.assertEqual(node.call('ACL', 'LIST'), self.users)
        self.assertEqual(node.call('CONFIG', 'GET', 'notify-keyspace-events')[1], 'xE')
        self.assertGreater(node.call('REVISION', 'counter'), self.fence)
        self.assertIn('use an empty cluster', self.restore(code=3))
        self.assertEqual(gateway.call('INCR', 'counter'), 2)

    def test_clients_see_nothing_and_a_failover_only_delays(self):
        leader = self.start(3)
        gateway = Gateway(self.cluster)
        second = self.cluster.dir / 'second'
        follower = self.enterContext(self.cluster.ctl.start('backup --follow', second))
        self.addCleanup(follower.kill)
        until(lambda: list(second.glob('history-*/log/END')))
        waiters = [self.enterContext(Connection(leader.port)) for _ in range(3)]
        waiters[0].send(['BLPOP', 'list:big', 0])
        waiters[1].send(['XREAD', 'BLOCK', 0, 'STREAMS', 'stream:big', 0])
        until(lambda: leader.info()['blocked_clients'] == '2')
        waiters[2].send(['CHANGES', '', 'AFTER', leader.call('REVISION'), 'BLOCK', 0])
        tap, tool = self.hold(leader, b'k999\r')
        for waiter in waiters:
            self.assertIn('LOADING', str(waiter.receive()))
        for server in gateway, *self.cluster.nodes:
            for line in 'GET counter', 'SET a b', 'SCAN 0', 'KEYS *', 'FLUSHALL', 'ONCE t DEL a':
                self.assertRegex(server.inline(line), '^-LOADING')
        leader.kill()
        tap.go.set()
        self.cluster.ctl.finish(tool)
        self.check_keys(gateway)
        self.cluster.start().ctl('wait-healthy --same-hash')
        follower.terminate()
        self.cluster.ctl.finish(follower, 130)
        self.backup = second
        node = self.start()
        self.restore()
        self.check_keys(node)

    def test_another_restore_replaces_an_incomplete_one(self):
        node = self.start()
        tap, tool = self.hold(node, b'\r\nOPEN\r\n')
        half = self.cluster.dir / 'half'
        self.cluster.ctl('backup', half)
        self.assertIn('middle of a restore', self.cluster.ctl('restore --online', half, code=3))
        self.assertIn('middle of a restore', self.output_of('verify', half))
        self.restore('--at', self.early)
        self.cluster.ctl('backup', half)
        self.cluster.ctl('verify', half)
        tap.go.set()
        self.assertIn('another program', self.cluster.ctl.finish(tool, 3).stderr)
        self.assertEqual(node.call('KEYS', '*'), ['first'])
        node.call('ONCE', 'paid', 'PX', 3600000, 'INCR', 'counter')
        self.assertEqual(node.call('GET', 'counter'), '1')

    def test_killed_restore_stays_closed_until_it_is_dropped(self):
        node = self.start()
        self.hold(node, b'k999\r')[1].kill()
        node.kill()
        self.cluster.start()
        run = state_of(node)['run']
        for words in (['DBSIZE'], ['IMPORT', 'RELEASE'], ['IMPORT', 'CANCEL', run],
                      ['IMPORT', 'OPEN', run, state_of(node)['finisher']],
                      ['IMPORT', 'KEEP', 'SCRIPT', 0, 'a' * 40, 'lreturn 1']):
            self.assertRaises(Refusal, node.call, *words)
        self.assertIn('closed until a restore', self.output_of('doctor'))
        file = self.cluster.dir / 'half.rdb'
        self.assertIn('middle of a restore', self.output_of('export', file))
        self.assertFalse(file.exists())
        for step in '--follow', '--finish', '--abort':
            self.assertIn(f'IMPORT DROP {run}',
                          self.output_of('import', f'redis://{HOST}:{node.port}', step))
        node.call('IMPORT', 'DROP', run)
        self.assertNotIn('closed until a restore', self.output_of('doctor'))
        self.assertRaises(Refusal, node.call, 'IMPORT', 'RESTORE', 0, run, 1, 0)
        self.assertEqual(node.call('DBSIZE'), 0)

    def test_verify_fails_if_the_log_ends_within_a_restore(self):
        node = self.start()
        half = self.cluster.dir / 'half'
        follower = self.enterContext(self.cluster.ctl.start('backup --follow', half))
        self.addCleanup(follower.kill)
        until(lambda: list(half.glob('history-*/chain-*/MANIFEST')))
        node.call('IMPORT', 'RESTORE', 0, 1, 1, 0)
        follower.terminate()
        self.cluster.ctl.finish(follower, 130)
        self.assertIn('middle of a restore', self.output_of('verify', half))

    def test_revisions_exceed_those_of_a_clock_that_was_ahead(self):
        node = self.start()
        node.call('IMPORT', 'RESTORE', 0, 1, 0, LATER)
        node.call('IMPORT', 'OPEN', 1, 0)
        node.call('SET', 'lock', 1)
        self.backup = self.cluster.dir / 'ahead'
        self.cluster.ctl('backup', self.backup)
        node.call('SET', 'lock', 2)
        target = self.start()
        self.restore()
        self.assertGreater(target.call('REVISION', 'lock'), node.call('REVISION'))
        self.assertGreater(node.call('REVISION'), LATER * 1000)

    def test_own_user_is_not_locked_out_of_a_cluster_with_tls(self):
        c = self.cluster = self.enterContext(Cluster(CTL, PROGRAM, 1))
        subprocess.run('openssl req -x509 -newkey ed25519 -nodes -keyout key -out cert -subj /CN=n '
                       f'-addext subjectAltName=IP:{HOST}'.split(),
                       cwd=c.dir, check=True, capture_output=True)
        login = {'CONCORDKV_PASSWORD': 'long enough', 'CONCORDKV_CACERT': str(c.dir / 'cert')}
        c.ctl.how['env'] = login
        c.nodes[0].start('--tls-cert-file', c.dir / 'cert', '--tls-key-file', c.dir / 'key',
                         env={**os.environ, 'CONCORDKV_PASSWORD': 'long enough'})
        c.ctl('exec ACL SETUSER admin on ~* +@all', '>long enough')
        self.restore('--user', 'admin')
        self.assertEqual(c.ctl('get counter --user admin'), '1\n')
        c.ctl('get shop:none --user shop', env={**login, 'CONCORDKV_PASSWORD': 'secret'}, code=1)

    def test_refusals_change_nothing(self):
        node = self.start(1, '--memory-max', '2m')
        self.assertIn('raise --memory-max', self.restore(code=3))
        self.assertIn('need --match', self.restore('--replace', code=2))
        self.assertIn('needs --online', self.cluster.ctl('restore --dry-run', self.backup, code=2))
        self.assertIn('no key matches', self.restore('--match', 'none', code=1))
        self.backup = self.cluster.dir / 'empty'
        self.cluster.ctl('backup', self.backup)
        self.assertIn('has no keys', self.restore(code=1))
        self.assertEqual(node.call('DBSIZE'), 0)

    def test_value_above_the_request_limit_is_named(self):
        self.start(1, '--request-bytes-max', '64m').call('SET', 'huge', bytes(33 << 20))
        self.backup = self.cluster.dir / 'huge'
        self.cluster.ctl('backup', self.backup)
        self.start(1, '--request-bytes-max', '32m')
        for words in ['--match', '*'], []:
            self.assertRegex(self.restore(*words, code=3), "key 'huge'.*--request-bytes-max")

    def test_full_cluster_is_a_refusal_and_a_repeat_succeeds(self):
        node = self.start()
        tap, tool = self.hold(node, b'\r\nRESTORE\r\n', '--timeout', 3)
        node.call('CONFIG', 'SET', 'memory-max', '1m')
        tap.go.set()
        self.assertIn('OOM', self.cluster.ctl.finish(tool, 3).stderr)
        node.call('CONFIG', 'SET', 'memory-max', '100m')
        self.restore()
        self.check_keys(node)

    def test_match_keeps_or_replaces_existing_keys(self):
        node = self.start()
        gateway = Gateway(self.cluster)
        mine = ['list:big', 'list:odd', 'string']
        for key in mine:
            node.call('SET', key, 'mine')
        self.assertEqual(self.counts('--match', 'list:*', '--dry-run', '--replace'), (4, 2))
        self.assertIn('selects a database', self.cluster.ctl(
            'restore --online --match * unread', at=[f'redis://{node.address}/1'], code=2))
        self.assertEqual(node.call('DBSIZE'), 3)
        words = 'restore --online -o json --match * --db 0', self.backup
        done = self.cluster.ctl.run(*words, code=3)
        result = json.loads(done.stdout)
        self.assertEqual((result['keys'], result['existing']), (len(self.keys) - 3, 3))
        self.assertCountEqual(re.findall(r"it differs: '(.*)' in database 0\n", done.stderr), mine)
        self.assertEqual(node.call('MGET', *mine), ['mine'] * 3)
        self.assertEqual(self.counts('--match', '*', '--replace', at=[gateway]),
                         (len(self.keys) + N_PLAIN, len(self.keys)))
        self.check_keys(node)
        connect(node.port, 5)('MSET', *(x for i in range(30) for x in (f'k{i}', 'mine')))
        said = self.restore('--match', '*', '--dry-run', code=3)
        self.assertEqual((said.count('it differs'), said.count(', and more')), (20, 1))

    def test_match_counts_and_names_the_keys_that_were_created_later(self):
        node = self.start()
        later = [f'list:new{i}' for i in range(2500)]  # several pages of SCAN
        node.call('MSET', 'unmatched', 1, 'list:odd', 1, *(x for key in later for x in (key, 1)))
        connect(node.port, 7)('SET', 'hash:new', 1)
        line = 'restore --online --replace --match list:* --match hash:new', self.backup
        done = self.cluster.ctl.run(*line)
        self.assertIn('2501 matching keys that this state lacks stay', done.stdout)
        self.assertEqual(re.findall("lacks it: '(.*)' in database 0", done.stderr),
                         sorted(later)[:20])
        self.assertEqual(node.call('EXISTS', *later), len(later))
        result = json.loads(self.cluster.ctl(*line, '--db=0', '--dry-run', '--output=json'))
        self.assertEqual(result['extra'], len(later))

    def test_match_does_not_name_a_key_whose_life_was_extended(self):
        node = self.start()
        backup = self.cluster.dir / 'sessions'
        node.call('MSET', 's:gone', 1, 's:live', 1)
        node.call('PEXPIRE', 's:live', 10000)
        self.cluster.ctl('backup', backup)
        node.call('SET', 's:live', 1)
        line = 'restore --online --match s:* --partial --output json', backup
        until(lambda: json.loads(self.cluster.ctl(*line))['expired'] == 1)
        self.assertEqual(json.loads(self.cluster.ctl(*line))['extra'], 0)

    def undo(self, *words, **how):
        done = self.cluster.ctl.run('restore --online -o json --match *', self.backup,
                                    *words, **how)
        self.assertTrue(done.stdout, done.stderr)
        result = json.loads(done.stdout)
        names = re.findall(r"it differs: '(.*)' in database 0\n", done.stderr)
        self.assertEqual(result['different'], len(names))
        return result['keys'], sorted(names)

    def test_repeated_match_succeeds(self):
        node = self.start()
        node.call(*'ACL SETUSER undo on >secret ~* +@read +@write +@transaction +@connection '
                   '+info -flushall -flushdb'.split())
        self.assertEqual(self.undo(), (len(self.keys) + N_PLAIN, []))
        for server in node, Gateway(self.cluster):
            self.assertEqual(self.undo('--user', 'undo', at=[server],
                                       env={'CONCORDKV_PASSWORD': 'secret'}), (0, []))

    def test_match_fails_for_each_kind_of_difference(self):
        node = self.start(1, '--request-bytes-max', '32m')
        stream = 'XADD @ 1-1 f v; XADD @ 2-1 f v; XGROUP CREATE @ g 0; ' \
                 'XREADGROUP GROUP g one COUNT 1 STREAMS @ >; XGROUP CREATECONSUMER @ g two'
        many = ' '.join(map(str, range(3000)))
        changes = {  # all but the first three keep the size
            'longer': ('RPUSH @ a', 'RPUSH @ b'),
            'type': ('SADD @ a', 'DEL @; RPUSH @ a'),
            'expiry': ('SET @ a', 'EXPIRE @ 9999'),
            'string': ('SETRANGE @ 600000 a', 'SETRANGE @ 600000 b'),
            'list': (f'RPUSH @ {many}', 'LSET @ -1 x'),
            'set': ('SADD @ a b', 'SREM @ a; SADD @ c'),
            'score': ('ZADD @ 1 a', 'ZADD @ 1.0000000000001 a'),
            'field': ('HSET @ f a', 'HSET @ f b'),
            'field-expiry': ('HSET @ f a', 'HEXPIRE @ 9999 FIELDS 1 f'),
            'entry': ('XADD @ 1-1 f a', 'DEL @; XADD @ 1-1 f b'),
            'group': (stream, 'XGROUP SETID @ g $'),
            'owner': (stream, 'XCLAIM @ g two 0 1-1 JUSTID'),
            'huge': ('RPUSH @ a b c', 'LSET @ 0 x')}
        equal = {'order': ('HSET @ a 1 b 2', 'HDEL @ a; HSET @ a 1'),
                 'encoding': ('SADD @ a b', f'SADD @ {many}; SREM @ {many}'),
                 'idle': (stream, 'XCLAIM @ g one 0 1-1 IDLE 99999 JUSTID'),
                 'missing': ('SET @ a', 'DEL @')}
        self.backup = self.cluster.dir / 'undo'
        for step in 0, 1:
            for key, steps in (changes | equal).items():
                for line in steps[step].split(';'):
                    node.call(*line.replace('@', key).split())
            if step == 0:
                self.cluster.ctl('backup', self.backup)
        for i in range(3):  # together, they exceed the limit of a reply
            node.call('LSET', 'huge', i, bytes(12 << 20))
        names = sorted(changes)
        self.assertEqual(self.undo('--dry-run', code=3), (1, names))
        self.assertEqual(self.undo(code=3), (1, names))
        self.assertEqual(self.undo('--partial'), (0, names))
        self.assertEqual(node.call('LRANGE', 'longer', 0, -1), ['a', 'b'])
        self.assertEqual(self.undo('--replace'), (len(changes) + len(equal), []))
        self.assertEqual(self.undo(), (0, []))

    def test_match_keeps_a_key_that_appears_during_its_upload(self):
        node = self.start()
        tap, tool = self.hold(node, BIG[4000][:20], '--match', 'list:big')
        self.assertEqual(node.call('RPUSH', 'list:big', 'mine'), 1)
        tap.go.set()
        self.assertIn('restored 0 keys', self.cluster.ctl.finish(tool, 3).stdout)
        self.assertEqual(contents(connect(node.port)), {b'list:big': ([b'mine'], -1)})

    def test_match_does_not_mix_two_moments_that_are_restored_at_once(self):
        node = self.start()
        self.backup = self.cluster.dir / 'two'
        lists, runs = {x: [f'{x}{i:04}' * 20 for i in range(9000)] for x in 'ab'}, []
        for elements in lists.values():
            node.call('RPUSH', 'list', *elements)
            self.cluster.ctl('backup', self.backup)
            node.call('DEL', 'list')
            runs.append(self.hold(node, elements[4000].encode(), '--match', 'list'))
        for (tap, tool), code in zip(runs, (0, 3)):
            tap.go.set()
            self.cluster.ctl.finish(tool, code)
            self.assertTrue(node.call('LRANGE', 'list', 0, -1) == lists['a'])
        self.assertEqual(node.call('DBSIZE'), 1)

    def write_list(self, letter):
        """The first three pieces have the same length."""
        elements = [f'{letter}{i:04}' * 20 for i in range(10000)]
        self.backup = self.cluster.dir / f'{letter}.jsonl'
        self.backup.write_text(json.dumps({'key': 'q', 'type': 'list', 'value': elements}))
        return elements

    def test_simultaneous_imports_show_only_complete_collections(self):
        node = self.start()
        for letters, marker in ('ab', b'a4000'), ('aa', b'RENAME'):
            node.call('DEL', 'q')
            first = self.write_list(letters[0])
            runs = [(first, *self.hold(node, marker, verb='import'))]
            second = self.write_list(letters[1])
            runs += [(second, *self.hold(node, second[4000].encode(), verb='import'))]
            node.call('CONFIG', 'SET', 'notify-keyspace-events', 'Kg')
            with Connection(node.port) as events:
                events.call('SUBSCRIBE', '__keyspace@0__:q')
                for elements, tap, tool in runs:
                    tap.go.set()
                    self.cluster.ctl.finish(tool)
                    self.assertTrue(node.call('LRANGE', 'q', 0, -1) == elements)
                self.assertEqual(node.call('KEYS', '*'), ['q'])
                node.call('DEL', 'q')
                self.assertEqual([*iter(lambda: events.receive()[2], 'del')].count('rename_to'), 2)

    def start_import(self, node, marker, *words):
        """Return a proxy that holds the import at its first marker, and the process."""
        tap = self.enterContext(Turns(node, marker))
        tool = self.enterContext(self.cluster.ctl.start(
            'import --direct', self.backup, *words, at=[tap], env={'CONCORDKV_PASSWORD': 'secret'}))
        self.addCleanup(tool.kill)
        until(lambda: tap.n_held)
        return tap, tool

    def finish_import(self, node, tap, tool, elements):
        tap.turns.release(1000)
        self.cluster.ctl.finish(tool)
        self.assertTrue(node.call('LRANGE', 'q', 0, -1) == elements)

    def test_three_imports_of_a_list_do_not_mix_their_pieces(self):
        """In this order, a shared key has the expected length, but the wrong pieces."""
        node = self.start()
        elements = self.write_list('a')
        for keys in '~*', '~q ~q:concordctl-import':
            node.call('DEL', 'q')
            node.call(*f'ACL SETUSER u reset on >secret {keys} +@all -@scripting'.split())
            a, b, c = (self.start_import(node, b'\nMULTI\r', '--user', 'u') for _ in range(3))
            for tap, _ in (a, b, c) if keys != '~*' else ():
                while not node.call('EXISTS', 'q:concordctl-import'):  # past the refusals
                    tap.step()
                node.call('DEL', 'q:concordctl-import')
                tap.step()  # its next piece starts again
                node.call('DEL', 'q:concordctl-import')
            for tap, _ in b, b, a, a, c, b:
                tap.step()
            for run in a, b, c:
                self.finish_import(node, *run, elements)
            self.assertEqual(node.call('KEYS', '*'), ['q'])

    def test_import_never_renames_the_shared_key_of_another(self):
        node = self.start()
        node.call(*'ACL SETUSER u on >secret ~q ~q:concordctl-import +@all'.split())
        for marker in b'\nWATCH\r', b'\nRENAME\r':
            node.call('DEL', 'q')
            elements = self.write_list('a')
            tap, tool = self.start_import(node, marker, '--user', 'u')
            node.call('LSET', 'q:concordctl-import', 0, 'of another import')
            node.call('PEXPIRE', 'q:concordctl-import', 60000)
            tap.step()
            self.assertEqual(node.call('EXISTS', 'q'), 0)
            self.finish_import(node, tap, tool, elements)

    def test_repeated_import_deletes_the_key_of_a_killed_one(self):
        node = self.start()
        self.write_list('a')
        self.hold(node, b'a4000', verb='import')[1].kill()
        self.cluster.ctl('import', self.backup)
        self.assertEqual(node.call('KEYS', '*'), ['q'])

    def test_import_with_rights_to_two_keys_succeeds(self):
        node = self.start()
        elements = self.write_list('a')
        for commands in '+@all', '+@all -watch', '+@all -pexpiretime', '+@all -set allkeys':
            node.call('DEL', 'q')
            node.call(*'ACL SETUSER two reset on >secret ~q ~q:concordctl-import'.split(),
                      *commands.split())
            self.cluster.ctl('import --user two', self.backup, env={'CONCORDKV_PASSWORD': 'secret'})
            self.assertTrue(node.call('LRANGE', 'q', 0, -1) == elements)
            self.assertEqual((node.call('KEYS', '*'), node.call('TTL', 'q')), (['q'], -1))

    def test_match_survives_a_killed_tool_and_leader(self):
        leader = self.start(3)
        self.hold(leader, BIG[4000][:20], '--match', 'list:big')[1].kill()
        self.assertEqual(leader.call('EXISTS', 'list:big'), 0)
        for key in leader.call('KEYS', '*'):
            self.assertGreater(leader.call('TTL', key), 0)
            leader.call('DEL', key)
        tap, tool = self.hold(leader, b'RENAMENX', '--match', '*')
        leader.kill()
        tap.go.set()
        self.cluster.ctl.finish(tool)
        self.check_keys(self.cluster.leader())


if __name__ == '__main__':
    unittest.main()
