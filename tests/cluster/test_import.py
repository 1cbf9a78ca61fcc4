#!/usr/bin/python3
"""Import and export of users' files, from files and pipes, on one node.
Arguments: concordctl concordkv."""
import csv
import gzip
import json
import re
import struct
import tempfile
import time
import unittest
from pathlib import Path

import redis

from redis_data import payload, short_trailer
from terminal import Terminal
from testbed import WAIT_S, Ctl, encode, take_programs

CTL, PROGRAM = take_programs()
GOLDEN = Path(__file__).resolve().parents[1] / 'golden'
BOTH = {b'a': b'1', b'b': b'2'}
TOO_LARGE = b'v' * (65 << 20)
MODULE_VALUE = b'\7\3doc\x81ABCDEFGH\5\2{}\0'


def commands(*lines):
    out = b''
    for line in lines:
        words = line.split() if isinstance(line, bytes) else line.encode().split()
        out += b'*%d\r\n' % len(words)
        out += b''.join(b'$%d\r\n%s\r\n' % (len(w), w) for w in words)
    return out


def string(key, value):
    return b'\0' + b''.join(b'\x80' + struct.pack('>I', len(s)) + s
                            for s in (key, value))


def texts(*words):
    return b''.join(bytes([len(word)]) + word for word in words)


def fact(name, value):
    return b'\xfa' + texts(name, value)


def select(db):
    return bytes([0xfe, db])


def rdb(*parts, magic=b'REDIS0011'):
    """A file without a checksum."""
    return magic + select(0) + b''.join(parts) + b'\xff' + bytes(8)


class Import(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.dir = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.port = cls.enterClassContext(
            Ctl(CTL).local_cluster(PROGRAM, n=1, words=['--dir', cls.dir / 'local']))
        cls.ctl = Ctl(CTL, at=[f'127.0.0.1:{cls.port}'], cwd=cls.dir, text=False)

    def setUp(self):
        self.node = self.client(0)
        self.node.flushall()

    def client(self, db):
        client = redis.Redis('127.0.0.1', self.port, db)
        self.addCleanup(client.connection_pool.disconnect)
        return client

    def keys(self, db=0):
        client = self.client(db)
        keys = list(client.scan_iter(count=1000))
        return dict(zip(keys, client.mget(keys))) if keys else {}

    def outcome(self, *words, data=b''):
        """The exit code and stderr."""
        done = self.ctl.run(*words, data=data, code=None)
        return done.returncode, done.stderr.decode()

    def load(self, data, *options, name='input'):
        (self.dir / name).write_bytes(data)
        return self.outcome('import', name, *options)

    def check(self, data, wanted, *options, name='input', note=''):
        """The same keys from a file, a pipe, and both with gzip."""
        packed = gzip.compress(data[:5]) + gzip.compress(data[5:])
        for content in (data, packed):
            for piped in (False, True):
                self.node.flushall()
                code, text = (self.outcome('import', *options, data=content) if piped
                              else self.load(content, *options, name=name))
                self.assertEqual((code, self.keys()), (0, wanted), text)
                self.assertIn(note, text)

    def check_refused(self, data, cause, *options, name='input', piped=True):
        results = [self.load(data, *options, name=name)]
        if piped:
            results.append(self.outcome('import', *options, data=data))
        for code, text in results:
            self.assertEqual((code, self.keys()), (2, {}), text)
            self.assertRegex(text, cause)
            self.assertNotIn('resume', text)

    def test_text_formats_give_the_same_keys(self):
        self.check(b'key\tvalue\na\t1\nb\t2\n', BOTH, note='line 1 is the header')
        self.check('a\t1\r\nb\t2\r\n'.encode('utf-16'), BOTH, name='text.tsv')
        self.check(b'a,1\nb,"2"\n', BOTH, name='data.csv', note='--header yes')
        self.check(b'[{"key": "a", "value": "1"}, {"key": "b", "value": 2}]', BOTH)
        self.check(b'SET a 1\nSET b "2"\n', BOTH)
        self.check(commands('SET a 1', 'SET b 2') + b'\n', BOTH, name='a.resp')
        self.check(b'a;\xfc\n', {b'a': 'ü'.encode()}, '--encoding', 'windows-1252')

    def test_key_named_like_a_file_of_redis_is_text(self):
        for key in (b'REDIS_URL', b'REDIS0011', b'VALKEY080x'):
            self.check(key + b'\tv\n', {key: b'v'})

    def test_quotes_in_tsv_are_reported(self):
        self.check(b'a\t"1"\n', {b'a': b'"1"'}, note='--format csv')

    def test_doubtful_tsv_is_reported(self):
        self.check(b'ID\tName\n', {b'ID': b'Name'}, note='line 1 may be a header')
        self.check(b'a\t1\nb\t\xfc\n', {b'a': b'1', b'b': b'\xfc'}, note='--encoding')
        self.check(b'a\t1\0\0', {b'a': b'1\0\0'}, note='line 1 has bytes')

    def test_joined_files_give_the_keys_of_each(self):
        for form in ('key,value\n%s,%s\n', '%s\t%s\n', '{"key":"%s","value":%s}\n',
                     'SET %s %s\n'):
            for encoding in ('utf-8-sig', 'utf-16'):
                self.check((form % ('a', 1)).encode(encoding) +
                           (form % ('b', 2)).encode(encoding), BOTH)
        marked = '\ufeffb'.encode()
        self.check(b'a\t1\n' + marked + b'\t2\n', {b'a': b'1', marked: b'2'},
                   note='line 2 has a byte order mark')
        self.node.flushall()
        self.check_refused(b'key,value\nvalue,key\n2,b\n', 'line 2, a header with other')

    def test_resuming_at_line_1_decides_no_header(self):
        self.check_refused(b'id,value\na,1\n', 'may be a header', '--from-line', '1')

    def test_long_compressed_text_is_complete(self):
        wanted = {b'%d' % i: ('😀' * 300).encode() for i in range(500)}
        text = b''.join(k + b'\t' + v + b'\n' for k, v in wanted.items())
        self.check(text.decode().encode('utf-16'), wanted)

    def test_expiry_as_other_programs_write_it_succeeds(self):
        line = b'{"key":"a","value":"1","expire_at_ms":%s}\n'
        at = 4102444800000
        for text, wanted in ((b'null', -1), (b'4.1024448e12', at), (b'"%d"' % at, at),
                             (b'%d.0' % at, at)):
            self.assertEqual(self.load(line % text), (0, ''))
            self.assertEqual(self.node.execute_command('PEXPIRETIME', 'a'), wanted)
        self.check(line % b'1000000000000', {}, note='in the past')
        self.check(b'SET a 1 PXAT 4102444800\n', {}, note='in the past')
        self.check_refused(line % b'4102444800', 'line 1, .*in the past', piped=False)

    def test_invalid_file_writes_nothing(self):
        for data, cause in ((b'a\t1\nk\t' + TOO_LARGE, 'line 2, .*64 MiB'),
                            (b'a,1\n' + b'k' * 65537 + b',1', 'line 2, .*64 KiB'),
                            (b'a\t1\nb\n', 'line 2, no tab'),
                            (gzip.compress(b'a\t1\n')[:-1], 'gzip data is cut off'),
                            (gzip.compress(b'a\t1\n')[:-8] + bytes(8), 'damaged')):
            self.check_refused(data, cause, piped=False)

    def test_invalid_pipe_says_where_to_resume(self):
        data = b'a\t1\nk\t' + TOO_LARGE + b'\nb\t2\n'
        code, text = self.outcome('import', data=data)
        self.assertEqual((code, self.keys()), (2, {b'a': b'1'}))
        self.assertRegex(text, 'line 2, .*64 MiB.*--from-line 2\n')
        self.ctl('import', '--from-line', '3', data=data)
        self.assertEqual(self.keys(), BOTH)

    def test_files_of_redis_are_known_by_their_content(self):
        self.check(rdb(string(b'a', b'1'), string(b'b', b'2'), magic=b'VALKEY080'), BOTH)
        self.check(rdb(string(b'a', b'old')) + commands('SET a 1', 'SET b 2'), BOTH,
                   name='appendonly.aof.bak')
        self.check(commands('SELECT 0', 'INCR a', 'MSET b 2 c old', 'RPUSH l 1',
                            'COPY l c REPLACE', 'DEL l c', 'JSON.SET j . 1'), BOTH,
                   '--partial', note='JSON.SET commands: 1')
        self.check(commands('INCR a', 'SET b 2'), BOTH, '--format', 'aof')

    def test_aof_with_hyperloglog_geo_and_sort_succeeds(self):
        data = commands('SELECT 0', 'PFADD h a b', 'GEOADD g 1 2 m', 'RPUSH l 2 1',
                        'SORT l STORE s')
        self.assertEqual(self.load(data), (0, ''))
        self.assertEqual((self.node.pfcount('h'), self.node.zcard('g')), (2, 1))
        self.assertEqual(self.node.lrange('s', 0, -1), [b'1', b'2'])

    def test_relative_expiry_of_an_aof_counts_from_now(self):
        self.check(commands('SETEX a 1000 1', 'SET b 2', 'EXPIRE b 1000'), BOTH,
                   name='a.aof')
        self.assertEqual(self.load(commands('SET a 1 EX 1000'), name='a.aof')[0], 0)
        self.assertTrue(500 < self.node.ttl('a') <= 1000)

    def test_aof_that_prolongs_an_expiry_keeps_the_key(self):
        self.check(commands('SELECT 0', 'SET a 1 PXAT 1700000000000', 'SET b 2',
                            'PEXPIREAT b 1700000000000', 'PEXPIREAT a 4102444800000',
                            'PERSIST b'), BOTH)
        self.check(commands('SELECT 0', 'SET a 1 PXAT 1700000000000', 'SET a 2 KEEPTTL'), {})

    def test_commands_that_set_each_expiry_once_are_sent(self):
        self.node.set('old', 1)
        data = commands('SELECT 0', 'SET a 1', 'EXPIREAT a 4102444800', 'SET b 2',
                        'EXPIREAT b 4102444800', 'DEL old')
        self.assertEqual((self.load(data), self.keys()), ((0, ''), BOTH))

    def test_part_of_an_aof_needs_partial(self):
        for data, name in ((rdb(string(b'a', b'1')), 'a.aof.1.base.rdb'),
                           (commands('SELECT 0', 'SET a 1'), 'a.aof.1.incr.aof')):
            self.node.flushall()
            self.check_refused(data, 'only a part', name=name, piped=False)
            self.assertEqual(self.load(data, '--partial', name=name)[0], 0)
            self.assertEqual(self.keys(), {b'a': b'1'})

    def test_manifest_with_quoted_names_succeeds(self):
        (self.dir / 'aof').mkdir()
        (self.dir / 'aof/my app.1.rdb').write_bytes(rdb(string(b'a', b'1')))
        (self.dir / 'aof/my app.1.aof').write_bytes(commands('SET b 2'))
        (self.dir / 'aof/my app.manifest').write_text(
            'file "my app.1.rdb" seq 1 type b\nfile "my app.1.aof" seq 1 type i\n')
        self.assertEqual((self.outcome('import', 'aof'), self.keys()), ((0, ''), BOTH))

    def test_damaged_file_of_redis_writes_nothing(self):
        data = (GOLDEN / 'rdb-v10-types').read_bytes()
        self.check_refused(data.replace(b'value', b'Value', 1), 'wrong checksum')
        self.check_refused(data[:-30], 'cut off', name='a.aof')
        self.check_refused(b'', 'cut off', name='a.rdb', piped=False)

    def test_data_that_cannot_be_imported_fails_unless_partial(self):
        for data, cause in (
                (rdb(string(b'a', b'1'), string(b'big', TOO_LARGE)), "64 MiB.*'big'"),
                (rdb(string(b'a', b'1'), select(20), string(b'k', b'')), 'above 15'),
                (commands('SELECT 0', 'MSET a 1 k old', b'SET k ' + TOO_LARGE), '64 MiB'),
                (rdb(string(b'a', b'1'), MODULE_VALUE), "values of modules.*'doc'"),
                (rdb(MODULE_VALUE) + commands('SET a 1'), "values of modules.*'doc'"),
                (rdb(b'\xf5\4code', string(b'a', b'1')), 'functions'),
                (commands('SELECT 0', 'SET a 1', 'FUNCTION LOAD code'), 'FUNCTION'),
                (commands('SELECT 0', 'SET a 1', 'JSON.SET j . 1'), 'JSON.SET'),
                (commands('SELECT 0', 'SET a 1', 'SET b 2')[:-3], 'cut off'),
                (commands('SELECT 0', 'SET a 1', 'MULTI', 'SET b 2'), 'cut off'),
                (b'key,value,ttl\na,1,60\n', "column 3, 'ttl', which is not"),
                (b'\tkey\tvalue\n0\ta\t1\n', "column 1, ''"),
                (commands('SELECT 0', 'SET a 1', 'EVAL x 0'), 'EVAL')):
            self.node.flushall()
            self.check_refused(data, cause + '.*--partial')
            self.assertEqual(self.load(data, '--partial')[0], 0)
            self.assertEqual(self.keys(), {b'a': b'1'})

    def test_options_choose_the_accepted_losses(self):
        cut = commands('SELECT 0', 'SET a 1', 'SET b 2')[:-3]
        self.check_refused(cut, 'cut off', '--partial', '--whole-aof')
        self.check_refused(rdb(MODULE_VALUE), 'modules', '--partial', '--strict')
        self.check_refused(rdb(MODULE_VALUE), 'modules', '--whole-aof=no')
        self.check(cut, {b'a': b'1'}, '--strict', '--whole-aof=no')
        self.check(rdb(string(b'a', b'1'), select(1), MODULE_VALUE), {b'a': b'1'}, '--db', '0')

    def test_database_that_would_hide_keys_is_refused(self):
        url = f'redis://127.0.0.1:{self.port}/3'
        for data in rdb(select(1), string(b'a', b'1')), b'{"db":1,"key":"a","value":"1"}\n':
            self.check_refused(data, 'only in other databases than 3', '--db', '3')
            self.assertIn('--db', self.ctl('import', data=data, at=[url], code=2))
            self.assertEqual((self.keys(1), self.keys(3)), ({}, {}))

    def test_db_0_selects_only_that_database(self):
        data = rdb(string(b'a', b'0'), select(3), string(b'a', b'3'), select(20),
                   string(b'a', b'20'))
        self.check(data, {b'a': b'0'}, '--db', '0', note='other databases: 2')
        self.assertEqual(self.keys(3), {})

    def test_resuming_as_advised_completes_the_import(self):
        at = time.time() + 1.5
        expiry = b'\xfc' + struct.pack('<Q', int(at * 1000))
        data = rdb(string(b'first', b''), select(1),
                   *(expiry + string(b's%d' % i, b'') + string(b'%d' % i, bytes(100))
                     for i in range(5000)),
                   select(2), string(b'last', b''))
        limit = self.node.config_get('memory-max')['memory-max']
        self.node.config_set('memory-max', '300k')
        code, text = self.load(data)
        self.node.config_set('memory-max', limit)
        self.assertEqual(code, 3, text)
        self.assertIn('a newer copy', text)
        time.sleep(max(0, at - time.time()))
        advice = re.search('to resume, use (.*)', text)[1].split()
        self.assertEqual(self.load(data, *advice)[0], 0)
        self.assertEqual([len(self.keys(db)) for db in range(3)], [1, 5000, 1])

    def test_export_writes_the_format_of_the_name(self):
        texts = [b'', b'key', b'=1+1', b' @x', b'-1+1', b'+a', b'\t=a', b'a;=b', b'a\n=b',
                 b"'=a", b'"q", r',
                 b'"=a"', b'a,=b', b'\\x3d', b'\\=',
                 b'\\x41', b'\xff\0\r\n', 'ü'.encode(), b' ', 'a\x9b'.encode()]
        wanted = {**{t: t for t in texts}, b'key': b'value', b'plain': b'C:\\a,"b"\nc'}
        self.node.mset(wanted)
        for name in ('o.csv', 'o.json', 'o.JSONL', 'o.tsv', 'o.resp', 'o.aof'):
            self.node.pexpireat('plain', 4102444800000)
            self.ctl('export', name, *['--partial'] * (name == 'o.tsv'))
            self.node.flushall()
            self.assertEqual((self.outcome('import', name)[0], self.keys()), (0, wanted))
            self.assertEqual(self.node.ttl('plain') > 0, name != 'o.tsv')
        self.assertEqual(len(json.loads((self.dir / 'o.json').read_bytes())), len(wanted))
        with open(self.dir / 'o.csv', newline='', encoding='utf-8') as file:
            rows = {row['key']: row['value'] for row in csv.DictReader(file)}
        self.assertEqual(rows['plain'].encode(), wanted[b'plain'])
        for cell in [*rows, *rows.values()]:
            self.assertNotRegex(cell, r'(^|[;\n]) *[-=+@\t\r]')
        self.assertNotRegex((self.dir / 'o.tsv').read_text(), r'(^|[\t\n,;])[ "]*[-=+@]')
        self.node.flushall()
        self.check(b"=a\t-1\n'=b\t\\\\x3d\n", {b'=a': b'-1', b"'=b": b'\\x3d'})

    def test_export_of_another_database_imports_back(self):
        self.client(3).mset(BOTH)
        for name in ('3.aof', '3.resp', '3.csv'):
            self.ctl('export', '--db', '3', name)
            self.node.flushall()
            self.ctl('import', '--db', '3', name)
            self.assertEqual((self.keys(), self.keys(3)), ({}, BOTH))

    def test_rows_that_may_be_a_collection_are_rejected(self):
        self.node.rpush('jobs', 'a', 'b', 'c')
        done = self.ctl.run('scan --values')
        self.assertIn(b"use 'export'", done.stderr)
        self.node.flushall()
        for data in done.stdout, b'key,index,value\njobs,0,a\nother,0,b\njobs,1,c\n':
            self.check_refused(data, "'jobs' is repeated.*--last-wins", '--partial', piped=False)
            self.assertEqual(self.load(data, '--partial', '--last-wins')[0], 0)
            self.assertEqual(self.node.get('jobs'), b'c')
            self.node.flushall()

    def test_repeated_keys_are_reported(self):
        many = b''.join(b'%d\tv\n' % i for i in range(2000))
        self.assertIn("key: 1; the first is line 2001, key '7'", self.load(many + b'7\tw\n')[1])
        for data in b'a,0\na,1\n', b'{"key":"a","value":0}\n{"key":"a","value":1}':
            self.check(data, {b'a': b'1'}, note="the first is line 2, key 'a'")

    def test_table_with_fields_gives_hashes(self):
        code, text = self.load(b'Field,Key,Value\nname,u,Ada\nname,v,Bo\ncity,u,"a,b"\nname,v,Cy\n')
        self.assertEqual((code, self.node.hgetall('u'), self.node.hgetall('v')),
                         (0, {b'name': b'Ada', b'city': b'a,b'}, {b'name': b'Cy'}))
        self.assertIn('same field: 1;', text)
        self.node.flushall()
        self.check_refused(b'key,field,value\nk,,v\n', 'field is empty')
        self.check_refused(b'key,type,field,value\nk,zset,m,1\n', 'only the columns')
        self.check_refused(b'key,field,value,expire_at_ms\nk,f,v,4102444800000\n', 'cannot expire')

    def test_lines_that_end_with_cr_may_have_cells_of_two_lines(self):
        for head, end in (b'key,value,escaped\r', b',\r'), (b'key,value\r', b'\r'), (b'', b'\r'):
            self.check(head + b'a,"1\n2"' + end + b'b,3' + end, {b'a': b'1\n2', b'b': b'3'})
        self.node.flushall()
        self.check_refused(b'key,value,note\ra,1,\rb,2,\n', 'one kind of line end')

    def test_gzip_with_padding_and_the_type_string_succeed(self):
        data = b'{"key":"a","type":"string","value":"1"}\n'
        self.assertEqual(self.load(gzip.compress(data) + bytes(100000)), (0, ''))
        self.assertEqual(self.keys(), {b'a': b'1'})
        self.node.flushall()
        self.check_refused(data.replace(b'string', b'list'), 'must be "string"')

    def test_stream_with_a_lowered_id_imports_back(self):
        for line in 'XADD s 5-0 a 1', 'XADD s 99-0 a 2', 'XDEL s 99-0', 'XSETID s 5-0':
            self.node.execute_command(*line.split())
        wanted = self.ctl('export')
        for form in 'jsonl', 'resp':
            data = self.ctl('export --format', form)
            self.node.flushall()
            self.ctl('import', data=data)
            self.assertEqual(self.ctl('export'), wanted)

    def test_large_collection_needs_no_tmp_and_its_temporary_key_expires(self):
        data = json.dumps({'key': 'q', 'type': 'list', 'value': ['x' * 1000] * 600}).encode()
        with self.node.pubsub() as events:
            self.node.config_set('notify-keyspace-events', 'Kg')
            self.addCleanup(self.node.config_set, 'notify-keyspace-events', '')
            events.psubscribe('__keyspace@0__:q:concordctl-import*')
            events.get_message(timeout=WAIT_S)
            self.ctl('import', data=data, env={'TMPDIR': '/proc'})
            self.assertEqual(events.get_message(timeout=WAIT_S)['data'], b'expire')
        self.assertEqual((self.node.keys(), self.node.llen('q'), self.node.ttl('q')),
                         ([b'q'], 600, -1))

    def test_export_of_all_databases_imports_back(self):
        def contents():
            return [self.ctl('export --db', db) for db in (0, 3, 15)]
        self.client(3).mset(BOTH)
        self.client(15).rpush('a', *['x' * 1000] * 100)
        self.node.set('a', 0, pxat=4102444800000)
        wanted = contents()
        for name in 'all.jsonl', 'all.json', 'all.resp':
            self.assertEqual(self.outcome('export', name), (0, ''))
            self.node.flushall()
            self.assertIn('other databases: 2', self.outcome('import --db 3', name)[1])
            self.assertEqual(contents(), [b'', wanted[1], b''])
            self.assertEqual((self.outcome('import', name), contents()), ((0, ''), wanted))
        self.ctl('export --all-dbs all.csv', code=2)

    def test_commands_of_an_export_are_not_kept_in_memory_as_an_aof(self):
        # Only commands that are sent as they are can delete a key of the cluster.
        data = commands('SELECT 0', 'DEL old', 'DEL l', 'RPUSH l a', 'SELECT 2', 'DEL l',
                        'RPUSH l b', 'DEL s', 'SELECT 3', 'SET s 1')
        for options in (), ('--format', 'resp'):
            self.node.flushall()
            self.node.set('old', 1)
            self.assertEqual(self.load(data, *options), (0, ''))
            self.assertEqual((self.node.keys(), self.node.lrange('l', 0, -1),
                              self.client(2).lrange('l', 0, -1), self.keys(3)),
                             ([b'l'], [b'a'], [b'b'], {b's': b'1'}))
        self.assertEqual(self.load(commands('SELECT 1', 'DEL h', 'SELECT 2', 'HSET h f 1'),
                                   '--format', 'resp'), (0, ''))
        self.assertEqual([self.client(db).exists('h') for db in (1, 2)], [0, 1])

    def test_export_to_a_terminal_has_no_control_characters(self):
        self.node.set('k', '\x1b[2J\x9b2J')
        terminal = self.enterContext(Terminal())
        for form, code in ('jsonl', 0), ('csv', 0), ('tsv', 0), ('resp', 2):
            done = self.ctl.run('export --format', form, stdout=terminal, code=None)
            self.assertEqual(done.returncode, code)
        done = self.ctl.run('export', stdout=terminal, code=2, env={'CONCORDCTL_CONTAINER': 'yes'})
        self.assertIn(b'run -T', done.stderr)
        shown = terminal.shown()
        self.assertEqual(shown.count(b'2J'), 6)
        self.assertNotRegex(shown, b'[\x1b\x9b]')

    def test_export_to_dev_stdout_has_only_records(self):
        self.node.set('a', 1)
        out = self.ctl('export /dev/stdout')
        self.assertEqual(json.loads(out), {'db': 0, 'key': 'a', 'value': '1'})

    def test_export_to_a_foreign_format_is_refused(self):
        for name in ('o.xlsx', 'o.csv.gz'):
            self.ctl('export', name, code=2)
            self.assertFalse((self.dir / name).exists())

    def test_unknown_type_is_named_and_partial_takes_the_keys_before_it(self):
        data = rdb(string(b'a', b'1'), b'\x3c\3new' + bytes(200000), string(b'b', b'2'))
        self.check_refused(data, "key 'new'")
        self.check_refused(data[:-1] + b'x', 'wrong checksum', '--partial')
        self.check_refused(data + commands('DEL a'), "key 'new'", '--partial')
        self.check(data, {b'a': b'1'}, '--partial', note='nor any key after it')

    def test_newer_version_is_imported(self):
        for magic in b'REDIS0017', b'REDIS0018', b'VALKEY082':
            self.check(rdb(string(b'a', b'1'), string(b'b', b'2'), magic=magic), BOTH)
            self.check(rdb(string(b'a', b'1'), magic=magic) + commands('SET b 2'), BOTH)

    def test_fields_of_dragonfly_keep_their_expiry(self):
        end_s = 4000000000
        since_2023 = end_s - 1675209600
        # Each layout of a field's expiry, with its type: none, then end_s.
        for kind, never, end in (
                (22, struct.pack('<q', -1), struct.pack('<q', end_s * 1000)),
                (31, b'\xc0\xff', texts(b'%d' % since_2023))):
            value = (bytes([kind]) + texts(b'h') + b'\2' + texts(b'a', b'1') + never +
                     texts(b'b', b'2') + end)
            sticky, with_flags = b'\xdc\1\0\0\0', b'\xdc\2\0\0\0\7\0\0\0'
            members = b'\x20' + texts(b's') + b'\1' + texts(b'm') + b'\xc0\xff'
            for name in fact(b'df-ver', b'v1.40.0'), b'':
                self.node.flushall()
                code, text = self.load(rdb(name, sticky, value, members, with_flags,
                                           string(b'k', b'v'), magic=b'REDIS0009'))
                self.assertEqual((code, text), (0, 'import skipped flags of Memcached: 1\n'))
                self.assertEqual(self.node.execute_command('HEXPIRETIME h FIELDS 2 a b'),
                                 [-1, end_s])
                self.assertEqual((self.node.smembers('s'), self.node.get('k')), ({b'm'}, b'v'))

    def test_losses_of_keydb_and_dragonfly_are_named(self):
        expiry = fact(b'keydb-subexpire-key', b'm') + fact(b'keydb-subexpire-when', b'4' * 13)
        for value, cause in (
                (b'\4' + texts(b'k') + b'\1' + texts(b'm', b'1') + expiry, 'EXPIREMEMBER'),
                (b'\2' + texts(b'k') + b'\1' + texts(b'm') + expiry, 'EXPIREMEMBER'),
                (b'\x20' + texts(b'k') + b'\1' + texts(b'm', b'2000000000'), 'members expire'),
                (b'\x1e' + texts(b'k', b'{}'), 'JSON')):
            data = rdb(fact(b'mvcc-tstamp', b'1'), string(b'a', b'1'), value, string(b'b', b'2'),
                       magic=b'REDIS0009')
            for content in data, data + commands('SET b 2'):
                self.node.flushall()
                self.check_refused(content, f"{cause}.*key 'k'.*--partial", piped=False)
                self.assertEqual((self.load(content, '--partial')[0], self.keys()), (0, BOTH))
        self.node.flushall()
        for part, cause in ((fact(b'shard-count', b'2'), 'SAVE RDB'), (b'\xca', 'of Dragonfly')):
            self.check_refused(rdb(fact(b'df-ver', b'v1.40.0'), part, magic=b'REDIS0009'), cause)

    def test_unknown_command_names_its_key(self):
        self.check_refused(commands('SELECT 0', 'ARSET row 0 x'), "key 'row'")
        data = commands('SELECT 0', 'SET a 1', 'SADD s m', 'SPEXPIREAT s 7258118400000 MEMBERS 1 m')
        self.check_refused(data, "SPEXPIREAT.*key 's'.*BGREWRITEAOF")
        self.check(data, {b'a': b'1'}, '--partial', note='SPEXPIREAT')
        data = commands('SELECT 0', 'SET a 1', 'RPUSH from x y', 'RPUSH to z',
                        'LMOVEM from to LEFT RIGHT COUNT 2 OBO')
        self.check(data, {b'a': b'1'}, '--partial', note='LMOVEM')

    def test_compressed_file_of_valkey_is_named(self):
        self.check_refused(b'VCS\1\1\0\1\4"M\x18' + bytes(30), 'rdbcompression', name='dump.rdb')

    def test_short_trailer_of_a_listpack_is_never_misread(self):
        for size in 16378, 2097146:
            self.ctl('import', data=rdb(b'\x12\1l' + short_trailer(size), magic=b'REDIS0014'))
            self.assertEqual(self.node.lrange('l', 0, -1), [b'w' * size, b'a'])
        self.node.flushall()
        dump = payload(b'\x12' + short_trailer(16378), 14)
        for send in (lambda: self.node.restore('l', 0, dump),
                     lambda: self.node.pipeline().set('a', 1).restore('l', 0, dump).execute(),
                     lambda: self.node.eval('redis.call("RESTORE", "l", 0, ARGV[1])', 0, dump)):
            self.assertRaisesRegex(redis.ResponseError, 'form of Redis 8.8', send)
            self.assertEqual(self.node.dbsize(), 0)
        self.check_refused(commands('SELECT 0') + encode('RESTORE', 'l', 0, dump), "RESTORE.*'l'")

    def test_advice_for_lines_of_commands_works(self):
        for data in b'SET a 1\nINCR n\n', b'SET a 1\nRPUSH jobs a\n':
            code, text = self.outcome('import', data=data)
            self.assertEqual((code, re.findall(r'--[a-z]+', text.partition('; to resume')[0])),
                             (2, ['--pipe']))

    def test_plain_number_is_no_formula(self):
        numbers = '-40', '-1.5', '-.5', '-2e-3', '-1E10'
        formulas = ('-', '-.', '-1+1', '-1e', '-1e+', '-e5', '-1.5.', '-inf', '-1,2', '=1', '-1 ',
                    '+4915112345')
        wanted = {text.encode(): text.encode() for text in numbers + formulas} | {b'\xff': b'-7'}
        self.node.mset(wanted)
        for name, delimiter in ('o.csv', ','), ('o.tsv', '\t'):
            self.ctl('export', name)
            with open(self.dir / name, newline='', encoding='latin-1') as file:
                rows = [row[:2] for row in csv.reader(file, delimiter=delimiter)]
            self.assertCountEqual([key for key, _ in rows if key[0] in '-+='], numbers)
            self.assertCountEqual([cell for _, cell in rows if cell[0] in '-+='], [*numbers, '-7'])
            self.node.flushall()
            self.ctl('import', name)
            self.assertEqual(self.keys(), wanted)

    def test_forms_that_redis_8_logs_are_imported(self):
        far = 7258118400000
        code, text = self.load(commands(
            f'HSETEX h FIELDS 1 fields 5 FNX PXAT {far}', 'HSET h nx 1',
            f'HPEXPIREAT h {far} FIELDS 1 nx NX', 'SET s IFDEQ IFDNE 0000000000000000',
            'SET s new IFEQ IFDEQ KEEPTTL', 'XADD x 1 a 1', 'XADD x ACKED MAXLEN = 1 LIMIT 9 2 a 1',
            'XADD x IDMP p * 3 a 1', 'XADD x IDMP p * * a 1', 'XADD x IDMPAUTO p 4 a 1',
            'XCFGSET x IDMP-MAXSIZE 5', 'XIDMPRECORD x p i 4', 'XTRIM x MAXLEN 2 DELREF'),
            name='new.aof')
        self.assertEqual(code, 0, text)
        self.assertEqual(self.node.execute_command('HPEXPIRETIME h FIELDS 2 fields nx'), [far] * 2)
        self.assertEqual(self.node.get('s'), b'new')
        self.assertEqual([id for id, _ in self.node.xrange('x')], [b'3-0', b'4-0'])

    def test_file_names_are_escaped(self):
        for verb in ('import', 'export'):
            self.assertIn('x\\x1b[31m', self.outcome(verb, 'x\x1b[31m/y')[1])


unittest.main()
