#!/usr/bin/python3
"""An export has all data or fails, and stays private. Arguments: concordctl concordkv."""
import collections
import itertools
import json
import os
import socket
import socketserver
import threading
import unittest

from testbed import (Cluster, Connection, Ctl, Redis, encode, free_port, read_item, take_programs,
                     until)

CTL, PROGRAM = take_programs()


class Export(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        os.umask(0o022)
        cls.cluster = cls.enterClassContext(Cluster(CTL, PROGRAM, 1))
        cls.dir = cls.cluster.dir
        cls.node = cls.cluster.nodes[0]
        cls.node.start('--rdb-file', cls.dir / 'saved.rdb')
        cls.cluster.start()
        cls.ctl = Ctl(CTL, at=[cls.node.address], cwd=cls.dir)

    def setUp(self):
        self.ctl('flushall')
        self.ctl('put a 0')

    def keys(self, *options, **how):
        rows = map(json.loads, self.ctl('export', *options, **how).splitlines())
        return [(row.get('db'), row['key']) for row in rows]

    def check_needs_partial(self, line, cause, **how):
        """Return what --partial exports."""
        file = self.dir / line.split()[0]
        file.write_text('earlier')
        self.assertRegex(self.ctl('export', *line.split(), code=3, **how), cause + '.*--partial')
        self.assertEqual(file.read_text(), 'earlier')
        self.assertRegex(self.ctl.run('export --partial', *line.split(), **how).stderr, cause)
        return file.read_text()

    def test_databases_are_named_unless_one_is_given(self):
        self.assertEqual(self.keys(), [(0, 'a')])
        self.assertEqual(self.keys('--all-dbs'), [(0, 'a')])
        self.ctl('put b 1 --db 15')
        for at in self.node.address, f'redis://{self.node.address}/':
            self.assertEqual(self.keys(at=[at]), [(0, 'a'), (15, 'b')])
        self.assertEqual(self.keys('--db', 0), [(None, 'a')])
        self.assertEqual(self.keys('--match', 'a*'), [(0, 'a')])
        self.assertEqual(self.keys('--match', 'b*'), [(15, 'b')])

    def test_database_of_a_url_needs_a_choice_if_others_have_keys(self):
        url = f'redis://{self.node.address}/'
        self.assertEqual(self.keys(at=[url + '0']), [(0, 'a')])
        self.ctl('put b 1 --db 3')
        for db, key in (0, 'a'), (3, 'b'):
            at = [url + str(db)]
            for line in 'export', 'export --partial', 'export --format resp':
                done = self.ctl.run(line, at=at, code=3)
                self.assertRegex(done.stderr, f'give --db {db} .* --all-dbs')
                self.assertEqual(done.stdout, '')
            self.assertEqual(self.keys('--db', db, at=at), [(None, key)])
            self.assertEqual(self.keys('--all-dbs', at=at), [(0, 'a'), (3, 'b')])
            self.assertEqual(self.keys('--match', key, at=at), [(db, key)])

    def test_keys_from_the_database_of_a_url_return_to_it(self):
        redis = self.start_redis('url')
        redis.call('RENAME', 'k', 'a')
        redis.call('MOVE', 'a', 3)
        at = [f'redis://{redis.address}/3']
        for form in 'jsonl', 'json', 'resp', 'aof':
            self.ctl('export', f'url.{form}', at=at)
            self.ctl('import', f'url.{form}')
            self.assertEqual((self.ctl('get a').strip(), self.ctl('del a --db 3').strip()),
                             ('0', '1'))
        self.assertIn('give --db 3', self.ctl('export url.csv', at=at, code=2))
        self.ctl('export url.csv --db 3', at=at)
        self.ctl('import url.csv --db 3')
        self.assertEqual(self.keys(), [(0, 'a'), (3, 'a')])

    def test_keys_of_database_0_move_only_if_both_verbs_get_db(self):
        for name in 'zero.jsonl', 'zero.resp':
            self.ctl('export', name)
            self.assertIn('with --db', self.ctl('import --db 3', name, code=2))
            self.ctl('import', name, at=[f'redis://{self.node.address}/3'], code=2)
            self.assertEqual(self.keys(), [(0, 'a')])
            self.ctl('export --db 0', name)
            self.ctl('import --db 3', name)
            self.assertEqual(self.ctl('del a --db 3').strip(), '1')

    def test_files_that_the_image_loads_are_refused(self):
        volume = self.dir / 'volume'
        volume.mkdir()
        (volume / 'concordkv.names').write_text(
            'dbfilename data.rdb\nappendfilename appendonly.aof\nappenddirname appendonlydir\n'
            'appendonly 0\nadopted 0\nretired 0\n')
        for name in 'data.rdb', 'appendonly.aof':
            self.assertIn('export.rdb', self.ctl('export', volume / name, code=2))
            self.ctl('export', name, cwd=volume, code=2)
            self.assertFalse((volume / name).exists())
        for name in 'volume/export.rdb', 'volume/a.rdb', 'data.rdb':
            self.ctl('export', name)

    def test_table_without_other_databases_needs_partial(self):
        self.ctl('put b 1 --db 2')
        self.assertEqual(self.check_needs_partial('all.tsv', 'database 2 has keys'), 'a\t0\n')
        self.assertEqual(self.ctl.run('export --format csv', code=3).stdout, '')
        self.assertEqual(self.ctl('export --format tsv --match a'), 'a\t0\n')
        self.assertEqual(self.ctl('export --format tsv --db 2'), 'b\t1\n')

    def test_tsv_without_expiry_times_needs_partial(self):
        self.node.call('EXPIRE', 'a', 1000)
        self.assertEqual(self.check_needs_partial('all.tsv', '1 keys have expiry'), 'a\t0\n')

    def test_denied_databases_must_be_empty(self):
        self.node.call(*'ACL SETUSER few reset on >secret ~* +@all -select'.split())
        self.addCleanup(self.node.call, 'ACL', 'DELUSER', 'few')
        login = {'env': {'CONCORDKV_PASSWORD': 'secret'}}
        self.assertEqual(self.keys('--user', 'few', **login), [(0, 'a')])
        self.ctl('put b 1 --db 2')
        for right in '+info', '-info':
            self.node.call('ACL', 'SETUSER', 'few', right)
            self.check_needs_partial('all.jsonl --user few', 'cannot read the other', **login)
            self.assertEqual(self.keys('--user', 'few', '--db', 0, **login), [(None, 'a')])

    def fill_with_collections(self):
        """Several pages of hashes, between pages of strings. Returns all keys in order."""
        keys = [f'{group}{i:04}' for group in 'bcd' for i in range(1500)]
        self.node.inline(*(f'HSET {key} f {key}' if key[0] == 'c' else f'SET {key} {key}'
                           for key in keys))
        return keys

    def check_export(self, keys, *options, **how):
        rows = map(json.loads, self.ctl('export', *options, **how).splitlines())
        self.assertEqual([(row['key'], row['value']) for row in rows],
                         [('a', '0'), *((k, [['f', k]] if k[0] == 'c' else k) for k in keys)])

    def test_small_collections_share_round_trips(self):
        keys = self.fill_with_collections()
        with Connection(self.node.port) as monitor:
            monitor.call('MONITOR')
            self.check_export(keys)
            self.node.call('GET', 'end')
            lines = itertools.takewhile(lambda line: '"end"' not in line, iter(monitor.receive, 0))
            clients = collections.Counter(line.split()[2] for line in lines if '"DUMP"' in line)
        self.assertEqual(min(clients.values()), 16)  # on the second connection

    def test_denied_command_is_sent_once(self):
        keys = self.fill_with_collections()
        self.addCleanup(self.node.call, 'ACL', 'DELUSER', 'few')
        for rule in '-memory', '-dump':
            self.node.call(*'ACL SETUSER few reset on >secret ~* +@all'.split(), rule)
            before = int(self.node.info()['acl_access_denied_cmd'])
            self.check_export(keys, '--user', 'few', env={'CONCORDKV_PASSWORD': 'secret'})
            self.assertEqual(int(self.node.info()['acl_access_denied_cmd']), before + 1)

    def test_scores_have_the_digits_of_printf(self):
        scores = [1, -1, 100, 0.1, -0.5, 0.0001, 0.00001, 12.000001, 1 / 3, 0.1 + 0.2, 0,
                  999999999.999999, 1e9, 1e15, 10.01]
        self.node.call('ZADD', 'z', *(word for s in scores for word in (repr(s), repr(s))))
        row = json.loads(self.ctl('export --match z'), parse_float=str, parse_int=str)
        self.assertEqual(dict(row['value']), {
            repr(s): '%.*g' % (15 if float('%.15g' % s) == s else 17, s) for s in scores})
        commands = self.ctl('export --match z --format resp')
        self.assertEqual(commands.split().count('0.1'), 2)  # the score and the member
        self.ctl('flushall')
        self.ctl('import', data=json.dumps(
            {'key': 'z', 'type': 'zset', 'value': [[repr(s), s] for s in scores]}))
        self.assertEqual([float(self.node.call('ZSCORE', 'z', repr(s))) for s in scores], scores)

    def start_redis(self, label, *options):
        redis = self.enterContext(Redis(self.dir, *options, label=label)).start()
        until(lambda: redis.call('SET', 'k', 'v', 'EX', 1000))
        return redis

    def test_redis_with_few_databases_succeeds(self):
        redis = self.start_redis('few', '--databases', 2)
        redis.call('MOVE', 'k', 1)
        self.assertEqual(self.keys(at=[redis.address]), [(1, 'k')])

    def test_redis_with_databases_above_15_needs_partial(self):
        redis = self.start_redis('many', '--databases', 20)
        redis.call('MOVE', 'k', 16)
        self.check_needs_partial('all.jsonl', 'above 15', at=[redis.address])

    def test_shard_of_a_redis_cluster_needs_partial(self):
        redis = self.enterContext(Redis(
            self.dir, '--cluster-enabled', 'yes', '--cluster-port', free_port(),
            '--cluster-require-full-coverage', 'no', label='shard')).start()
        at = [redis.address]
        until(lambda: redis.call('CLUSTER', 'ADDSLOTSRANGE', 0, 8000))
        until(lambda: redis.call('SET', 'k', 'v'))
        for line in 'all.jsonl', 'all.csv --db 0':
            self.assertIn('k', self.check_needs_partial(line, 'one shard', at=at))
        redis.call(*'ACL SETUSER few on >secret ~* +@read'.split())
        self.check_needs_partial('all.jsonl --db 0 --user few', 'one shard', at=at,
                                 env={'CONCORDKV_PASSWORD': 'secret'})
        redis.call('CLUSTER', 'ADDSLOTSRANGE', 8001, 16383)
        self.assertEqual(self.keys(at=at), [(0, 'k')])

    def start_proxy(self, redis, answers):
        """Answer as a newer Redis than Debian's. `answers` maps requests to replies in Lua."""
        class Proxy(socketserver.StreamRequestHandler):
            def handle(self):
                with socket.create_connection(('127.0.0.1', redis.port)) as server:
                    replies = server.makefile('rb')
                    while self.rfile.peek():
                        words = [read_item(self.rfile)[1] for _ in range(read_item(self.rfile)[1])]
                        if answer := answers.get(b' '.join(words)):
                            words = 'EVAL', f'return {answer}', 0
                        server.sendall(encode(*words) + encode('ECHO', 'the end'))
                        reply = b''.join(iter(replies.readline, b'the end\r\n'))
                        self.wfile.write(reply.removesuffix(b'$7\r\n'))

        proxy = self.enterContext(socketserver.ThreadingTCPServer(('127.0.0.1', 0), Proxy))
        threading.Thread(target=proxy.serve_forever).start()
        self.addCleanup(proxy.shutdown)
        return ['127.0.0.1:%d' % proxy.server_address[1]]

    def test_set_members_that_expire_need_partial(self):
        redis = self.start_redis('members')
        redis.call('SADD', 'seen', 1, 2, 3)
        request, answers = b'SPEXPIRETIME seen MEMBERS 3 1 2 3', {}
        at = self.start_proxy(redis, answers)
        for answers[request] in None, '{-1, -1, -1}':
            self.assertEqual(len(self.keys(at=at)), 2)
        answers[request] = '{-1, 7258118400000, -1}'
        self.assertIn('["1","2","3"]', self.check_needs_partial(
            'all.jsonl', "1 members of sets, such as 'seen'", at=at))

    def test_members_that_a_scan_repeats_are_written_once(self):
        redis = self.start_redis('repeats')
        redis.call('ZADD', 'z', 0, 'a', 0, 'b', 0, 'c')
        at = self.start_proxy(redis, {b'ZSCAN z 0 COUNT 1000': '{"7", {"a", "1", "b", "2"}}',
                                      b'ZSCAN z 7 COUNT 1000': '{"0", {"c", "3", "a", "1"}}'})
        self.assertEqual(json.loads(self.ctl('export --match z', at=at))['value'],
                         [['a', 1], ['b', 2], ['c', 3]])

    def test_redis_without_pexpiretime_keeps_its_expiry_times(self):
        redis = self.start_redis('old', '--rename-command', 'PEXPIRETIME', '')
        self.ctl('import', data=self.ctl('export', at=[redis.address]))
        self.assertAlmostEqual(self.node.call('TTL', 'k'), 1000, delta=500)

    def test_files_are_private(self):
        self.node.call('SAVE')
        self.assertEqual((self.dir / 'saved.rdb').stat().st_mode & 0o777, 0o640)
        for name in 'new.jsonl', 'new.rdb':
            self.ctl('export', name)
            self.assertEqual((self.dir / name).stat().st_mode & 0o777, 0o600)


unittest.main()
