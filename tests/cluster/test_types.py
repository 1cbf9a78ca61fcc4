#!/usr/bin/python3
"""The five types of collections in DUMP, RESTORE and the verbs of concordctl,
on one node beside a real Redis. Arguments: concordctl concordkv."""
import contextlib
import itertools
import json
import re
import shutil
import socket
import subprocess
import tempfile
import threading
import time
import unittest
from pathlib import Path

import redis

from redis_data import LATER, Redis, connect, contents, fill
from testbed import Ctl, Node, take_programs, until

CTL, PROGRAM = take_programs()


class Cutter:
    """A proxy that closes the connection instead of passing on the replies to
    those transactions whose numbers are in `cuts`."""

    def __init__(self, port, cuts):
        self.target, self.cuts, self.count = port, cuts, 0
        self.listener = socket.create_server(('127.0.0.1', 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            client, _ = self.listener.accept()
            node = socket.create_connection(('127.0.0.1', self.target))
            for ends in ((client, node, False), (node, client, True)):
                threading.Thread(target=self.copy, args=ends, daemon=True).start()

    def copy(self, source, sink, replies):
        with source:
            try:
                while data := source.recv(1 << 20):
                    if replies and data.endswith(b'\r\n') and b'\r\n:' in data:
                        self.count += 1
                        if self.count in self.cuts:
                            break
                    sink.sendall(data)
                sink.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass


class Interrupter(Cutter):
    """A proxy that calls `action` once, before it passes on the third request that contains
    `word`. With `cut`, it then closes the connection instead."""

    def __init__(self, port, word, action, cut=False):
        self.word, self.action, self.cut = word, action, cut
        super().__init__(port, ())

    def copy(self, source, sink, replies):
        with source, contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                if not replies and self.word in data:
                    self.count += 1
                    if self.count == 3:
                        self.action()
                        if self.cut:
                            break
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)


class Types(unittest.TestCase):
    @classmethod
    def serving(cls, port):
        def answers():
            with contextlib.suppress(redis.RedisError):
                return connect(port)('DBSIZE') is not None
        until(answers, f'the server of port {port} answers')
        return port

    @classmethod
    def start_node(cls, folder):
        node = cls.enterClassContext(Node(PROGRAM, cls.dir, label=folder))
        return cls.serving(node.start('--segment-bytes', '4m').port)

    @classmethod
    def start_redis(cls, folder):
        return cls.enterClassContext(
            Redis(cls.dir, f'dir "{folder}"', 'appendonly yes', 'appendfsync no')).port

    @classmethod
    def setUpClass(cls):
        cls.dir = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.port = cls.start_node('node')
        cls.ctl = Ctl(CTL, cwd=cls.dir, text=False,
                      env={'CONCORDKV_ENDPOINTS': f'127.0.0.1:{cls.port}'})
        cls.redis_port = cls.start_redis(cls.dir)
        cls.at_redis = [f'127.0.0.1:{cls.redis_port}']
        cls.node, cls.redis = connect(cls.port), connect(cls.redis_port)
        fill(cls.redis)
        cls.redis('SAVE')
        cls.wanted = contents(cls.redis)

    def setUp(self):
        self.node('FLUSHALL')

    def assert_equal(self, found, wanted):
        self.assertEqual(found.keys(), wanted.keys())
        self.assertEqual([key for key in wanted if found[key] != wanted[key]], [])

    def test_dumps_restore_in_both_directions(self):
        back = connect(self.redis_port, 1)
        self.addCleanup(back, 'FLUSHDB')
        self.redis('CONFIG', 'SET', 'sanitize-dump-payload', 'yes')
        for source, target in ((self.redis, self.node), (self.node, back)):
            for key, (_, expiry) in self.wanted.items():
                target('RESTORE', key, max(expiry, 0), source('DUMP', key), 'ABSTTL')
            self.assert_equal(contents(target), self.wanted)
        self.assertEqual(back('XREVRANGE', 'stream:odd', '+', '-'),
                         self.redis('XREVRANGE', 'stream:odd', '+', '-'))

    def test_files_of_redis_import_to_its_contents(self):
        self.node('SET', 'list:big', 'replaced')
        for _ in range(2):
            self.ctl('import', 'dump.rdb')
            self.assert_equal(contents(self.node), self.wanted)
        # The log lacks the counts of entries read, so Redis must load it too.
        shutil.copytree(self.dir / 'appendonlydir', self.dir / 'copy' / 'appendonlydir')
        port = self.start_redis(self.dir / 'copy')
        self.ctl('import', 'copy/appendonlydir', '--db', 0)
        self.assert_equal(contents(self.node), contents(connect(port)))
        self.node('FLUSHALL')
        self.ctl('import', data=(self.dir / 'dump.rdb').read_bytes() +
                 b'*2\r\n$3\r\nDEL\r\n$4\r\nnone\r\n')
        self.assert_equal(contents(self.node), self.wanted)

    def test_export_imports_back(self):
        self.ctl('import', 'dump.rdb')
        for name in ('all.jsonl', 'all.json', 'all.resp', 'all.aof'):
            self.ctl('export --db 0', name)
            self.ctl('import', name, '--db', 1)
            self.assert_equal(contents(connect(self.port, 1)), self.wanted)
            connect(self.port, 1)('FLUSHDB')
        json.loads((self.dir / 'all.json').read_text())
        back = connect(self.redis_port, 1)
        self.addCleanup(back, 'FLUSHDB')
        subprocess.run(['redis-cli', '-p', str(self.redis_port), '-n', '1', '--pipe'], check=True,
                       input=(self.dir / 'all.resp').read_bytes(), capture_output=True)
        self.assert_equal(contents(back), self.wanted)

    def test_export_in_pages_imports_back_from_a_pipe(self):
        for form in ('jsonl', 'resp'):
            self.ctl('import', data=self.ctl('export', '--format', form, at=self.at_redis))
            self.assert_equal(contents(self.node, False), contents(self.redis, False))

    def test_collection_too_large_for_dump_is_exported(self):
        self.node('SADD', 'first', 1)
        for i in range(5):
            self.node('RPUSH', 'list', bytes([65 + i]) * (7 << 20))
        self.node('CONFIG', 'SET', 'request-bytes-max', '32m')
        self.addCleanup(self.node, 'CONFIG', 'SET', 'request-bytes-max', 0)
        with self.assertRaisesRegex(redis.ResponseError, 'reply is longer'):
            self.node('DUMP', 'list')
        lines = [json.loads(line) for line in self.ctl('export').splitlines()]
        self.assertEqual([(v[0], len(v)) for line in lines[1:] for v in line['value']],
                         [(c, 7 << 20) for c in 'ABCDE'])

    def test_huge_collection_is_read_in_pages_if_the_user_may(self):
        """`a` is in the first page of keys; `y` and `z` follow when the pipeline uses DUMP."""
        def export(*denied):
            self.node('ACL', 'SETUSER', 'some', 'on', '>secret', '~*', '+@all', *denied)
            self.node('CONFIG', 'RESETSTAT')
            data = self.ctl('export --format resp --user some --password-file password')
            return data, self.dump_calls()

        self.addCleanup(self.node, 'ACL', 'DELUSER', 'some')
        (self.dir / 'password').write_text('secret')
        for i in range(5):
            self.node('RPUSH', 'a', bytes([65 + i]) * (7 << 20))
        self.node('COPY', 'a', 'y')
        self.node('SETRANGE', 'z', 33 << 20, 'x')
        self.node('EVAL', "for i = 1, 3000 do redis.call('sadd', 'small' .. i, i) end", 0)
        in_pages, calls = export()
        self.assertEqual(calls, 3000)
        for denied, n_huge in ('-lrange', 2), ('-memory', 3), ('-watch', 2), ('-multi', 2), (
                '-exec', 2):
            data, calls = export(denied)
            self.assertEqual(calls, 3000 + n_huge)
            self.assertTrue(data == in_pages)

    def dump_calls(self):
        calls = re.search(rb'cmdstat_dump:calls=(\d+)', self.node('INFO', 'commandstats'))
        return int(calls[1]) if calls else 0

    def fill_huge_hashes(self):
        """Give `h` the same fields in the databases 0 and 1, with other values."""
        for db, tag in enumerate((b'o', b'n')):
            for first in range(0, 3000, 500):
                connect(self.port, db)('HSET', 'h', *(
                    word for i in range(first, first + 500) for word in (i, tag * 12000)))
        self.assertGreater(self.node('MEMORY', 'USAGE', 'h'), 32 << 20)

    def export_during(self, word, action, *words, cut=False):
        """Return the elements and the warnings of an export in which `action` follows a page."""
        proxy = Interrupter(self.port, word, action, cut)
        done = self.ctl.run('export --db 0 --direct --quiet', *words, code=None,
                            at=[f'127.0.0.1:{proxy.port}'])
        self.assertEqual(done.returncode, 3 if b'changed' in done.stderr else 0, done.stderr)
        self.assertGreaterEqual(proxy.count, 3)
        rows = [row for line in done.stdout.splitlines() for row in json.loads(line)['value']]
        return rows, done.stderr

    def test_huge_queue_that_moves_is_exported_exactly(self):
        jobs = [f'{i:012000}' for i in range(3001)]
        for first in range(0, 3000, 500):
            self.node('RPUSH', 'q', *jobs[first:first + 500])
        rows, warnings = self.export_during(
            b'LRANGE', lambda: (self.node('LPOP', 'q'), self.node('RPUSH', 'q', jobs[-1])))
        self.assertTrue(rows == jobs[1:])
        self.assertNotIn(b'changed', warnings)

    def test_huge_hash_that_is_swapped_is_exported_exactly(self):
        self.fill_huge_hashes()
        for tag, cut in ('n', False), ('o', True):
            rows, warnings = self.export_during(
                b'HSCAN', lambda: self.node('SWAPDB', 0, 1), cut=cut)
            self.assertEqual((len(rows), {value[0] for _, value in rows}), (3000, {tag}))
            self.assertNotIn(b'changed', warnings)

    def test_change_without_dump_is_reported(self):
        self.node('HSET', 'h', *range(6000))
        self.addCleanup(self.node, 'ACL', 'DELUSER', 'some')
        (self.dir / 'password').write_text('secret')
        user = '--user', 'some', '--password-file', 'password'
        for right, action, is_reported in (('+watch', lambda: None, False),
                                           ('+watch', lambda: self.node('HSET', 'h', 0, 2), True),
                                           ('-watch', lambda: None, True)):
            self.node('ACL', 'SETUSER', 'some', 'on', '>secret', '~*', '+@all', '-dump', right)
            rows, warnings = self.export_during(b'HSCAN', action, *user)
            self.assertEqual((len(rows), b'changed' in warnings), (3000, is_reported))
        for line in 'get h', 'scan --values':
            self.assertIn('could not be watched', self.ctl(line, *user, code=3))

    def test_huge_collection_without_temporary_file_is_dumped(self):
        self.fill_huge_hashes()
        self.node('CONFIG', 'RESETSTAT')
        connect(self.port, 1)('FLUSHDB')
        in_pages = self.ctl('export')
        self.assertEqual(self.dump_calls(), 0)
        env = {'TMPDIR': str(self.dir / 'absent')}
        self.assertTrue(self.ctl('export', env=env, at=[f'127.0.0.1:{self.port}']) == in_pages)
        self.assertEqual(self.dump_calls(), 1)
        limited = ['prlimit', '--fsize=4096', CTL, 'export', '-e', f'127.0.0.1:{self.port}']
        self.assertTrue(subprocess.run(limited, capture_output=True).stdout == in_pages)
        self.assertEqual(self.dump_calls(), 2)

    def test_huge_stream_keeps_its_times_of_delivery(self):
        for i in range(1, 6):
            self.node('XADD', 's', i, 'f', b'v' * (7 << 20))
        self.node('XGROUP', 'CREATE', 's', 'g', 0)
        self.node('XCLAIM', 's', 'g', 'c', 0, 1, 'TIME', 1234, 'FORCE', 'JUSTID')
        self.node('CONFIG', 'RESETSTAT')
        self.assertTrue(b'"delivered_ms":1234,' in self.ctl('export'))
        self.assertEqual(self.dump_calls(), 1)

    def test_rare_collections_cost_no_command_for_other_keys(self):
        self.node('SADD', 'a', 1)
        self.node('MSET', *(word for i in range(5000) for word in (f'k{i}', i)))
        self.node('CONFIG', 'RESETSTAT')
        self.assertEqual(len(self.ctl('export').splitlines()), 5001)
        self.assertRegex(self.node('INFO', 'commandstats'), rb'cmdstat_memory[^:]*:calls=1,')

    def test_refused_page_is_not_reported_as_a_change(self):
        self.node('RPUSH', 'list', 'a')
        self.node('ACL', 'SETUSER', 'reader', 'on', '>secret', '~*', '+@all', '-dump', '-lrange')
        self.addCleanup(self.node, 'ACL', 'DELUSER', 'reader')
        (self.dir / 'password').write_text('secret')
        text = self.ctl('export', '--user', 'reader', '--password-file', 'password', code=3)
        self.assertIn("'lrange'", text)
        self.assertNotIn('changed', text)

    def test_fields_keep_their_expiry(self):
        now_ms = int(time.time() * 1000)
        lasting = [[f'f{i}', 'v' * 200, *([LATER + i] if i % 3 else [])] for i in range(3000)]
        # These expire between the pieces of the import.
        brief = [[f'b{i}', 'v', now_ms + i] for i in range(1000)]
        data = json.dumps({'key': 'h', 'type': 'hash', 'value': brief + lasting}).encode()
        self.ctl('import', '--direct', data=data, at=[f'127.0.0.1:{Cutter(self.port, {2}).port}'])
        until(lambda: self.node('HLEN', 'h') == len(lasting), 'the brief fields have expired')
        self.node('ACL', 'SETUSER', 'pages', 'on', '>secret', '~*', '+@all', '-dump')
        self.addCleanup(self.node, 'ACL', 'DELUSER', 'pages')
        (self.dir / 'password').write_text('secret')
        for form, user in ('aof', ''), ('resp', ' --user pages --password-file password'):
            data = self.ctl(f'export --format {form}{user}')
            self.node('FLUSHALL')
            self.ctl('import', '--format', form, data=data)
        lines = self.ctl('export').splitlines()
        rows = [row for line in lines for row in json.loads(line)['value']]
        self.assertEqual(sorted(rows), sorted(lasting))

    def test_export_needs_hpexpiretime_only_if_a_field_expires(self):
        self.node(*'ACL SETUSER fixed on >secret ~* +@all -dump -hpexpiretime'.split())
        self.addCleanup(self.node, 'ACL', 'DELUSER', 'fixed')
        (self.dir / 'password').write_text('secret')
        export = 'export --user fixed --password-file password'
        self.node('HSET', 'h', *range(5000))
        self.assertEqual(self.ctl(export), self.ctl('export'))
        self.node('HPEXPIREAT', 'h', LATER, 'FIELDS', 1, 0)
        self.assertIn('allow this user HPEXPIRETIME', self.ctl(export, code=3))

    def test_lost_replies_double_nothing(self):
        data = self.ctl('export', '--match', 'list:[bs]*', at=self.at_redis)
        wanted = {key: self.wanted[key] for key in (b'list:big', b'list:small')}
        for cut, mode in itertools.product(range(1, 7), ('--no-once=no', '--no-once')):
            proxy = Cutter(self.port, {cut, cut + 3})
            self.ctl('import', '--direct', mode, data=data, at=[f'127.0.0.1:{proxy.port}'])
            self.assertGreater(proxy.count, cut)
            self.assert_equal(contents(self.node), wanted)

    def test_incomplete_collection_is_resumed_at_its_start(self):
        lines = self.ctl('export', '--match', 'list:big', at=self.at_redis).splitlines(True)
        lines.insert(0, b'{"key":"a","value":"1"}\n')
        self.assertIn('--from-line 2', self.ctl('import', data=b''.join(lines[:-1]), code=2))
        self.assertEqual(self.node('KEYS', '*'), [b'a'])
        self.assertIn('"part"', self.ctl('import', '--from-line', 3, data=b''.join(lines), code=2))
        self.ctl('import', '--from-line', 2, data=b''.join(lines))
        self.assertEqual(contents(self.node)[b'list:big'], self.wanted[b'list:big'])
        self.assertIn('--from-line 2', self.ctl(
            'import', data=b'SET a 1\nDEL l\nRPUSH l 1\nINCR a\n', code=2))

    def test_import_reports_in_sentences(self):
        self.assertIn(b'imported 1 record in', self.ctl('import', data=b'SET a 1\n'))
        self.node('CONFIG', 'SET', 'memory-max', 1)
        self.addCleanup(self.node, 'CONFIG', 'SET', 'memory-max', 0)
        self.assertIn("'maxmemory'; to resume", self.ctl('import', data=b'SET b 1\n', code=3))

    def test_written_by_hand_is_checked(self):
        self.ctl('import', data=b'{"value":{"f":1},"type":"hash","key":"h"}')
        self.ctl('import', data=b'HSET h g 2\nDEL l\nRPUSH l a\nLPUSH l b\nSET k v\nDEL k\n')
        wanted = {b'h': ({b'f': b'1', b'g': b'2'}, -1), b'l': ([b'b', b'a'], -1)}
        for data, cause in (
                (b'RPUSH l c\n', 'DEL of its key'),
                (b'ZADD z INCR 1 m\n', 'DEL of its key'),
                (b'DEL h\nHSET h f 1 g\n', 'wrong number'),
                (b'{"key":"l","value":["a"]}', '"type"'),
                (b'{"key":"l","type":"list","value":[["a"]]}', 'not a string'),
                (b'{"key":"l","type":"list","value":["a"],"ttl":1}', 'unknown'),
                (b'{"key":"l","type":"zset","value":[["a","nan"]]}', 'score'),
                (b'{"key":"l","type":"hash","value":[["a"]]}', 'two elements'),
                (b'{"key":"l","type":"stream","value":[{"id":"0-0","fields":[1,2]}]}', 'larger')):
            self.assertIn(cause, self.ctl('import', data=data, code=2))
        self.assert_equal(contents(self.node), wanted)

    def test_tables_refuse_collections_unless_partial(self):
        self.node('SET', 'k', 'v')
        self.node('SADD', 's', 'm')
        for name in ('some.csv', 'some.tsv'):
            self.assertIn('1 keys are not strings', self.ctl('export', name, code=3))
            self.assertFalse((self.dir / name).exists())
        self.assertEqual(self.ctl('export', '--partial', '--format', 'tsv'), b'k\tv\n')

    def test_get_and_scan_print_elements(self):
        self.node('HSET', 'h', 'f', 'a\tb')
        self.node('XADD', 's', '1-1', 'f', 'v')
        self.node('ZADD', 'z', 0.1, 'm')
        self.assertEqual(self.ctl('get', 'h'), b'f\ta\\tb\n')
        self.assertEqual(json.loads(self.ctl('get', 'z', '-o', 'json')),
                         {'key': 'z', 'type': 'zset', 'value': [['m', 0.1]]})
        self.assertEqual(self.ctl('scan', '--values'),
                         b'h\tf\ta\\tb\ns\t1-1\tf\tv\nz\tm\t0.1\n')
        self.assertIn('needs a string', self.ctl('get', 'h', '--raw', code=3))

    def test_backups_restore_each_state(self):
        states = []

        def back_up():
            index = json.loads(self.ctl('backup', 'backup', '-o', 'json'))['index']
            self.ctl('verify', 'backup')
            states.append((index, contents(self.node)))

        self.ctl('import', 'dump.rdb')
        back_up()
        self.node('DEL', 'hash:big')
        self.node('RENAME', 'zset:big', 'set:big')
        self.node('LPOP', 'list:big', 10)
        self.node('SPOP', 'set:odd', 3)
        self.node('XACK', 'stream:big', b'g\xff', '4-6')
        self.node('COPY', 'stream:big', 'copy')
        back_up()
        self.node('RESTORE', 'hash:big', 0, self.redis('DUMP', 'hash:big'))
        self.node('RENAME', 'list:big', 'copy')
        self.node('XREADGROUP', 'GROUP', b'g\xff', 'd', 'COUNT', 5, 'STREAMS', 'stream:big', '>')
        back_up()
        for index, wanted in states:
            self.ctl('restore', 'backup', '--at', index, '--data-dir', f'at{index}',
                     '--cluster-name', 'new', '--initial-cluster', '1=127.0.0.1:1')
            port = self.start_node(f'at{index}')
            self.assert_equal(contents(connect(port)), wanted)
        text = self.ctl('inspect', 'snapshot', f'at{states[0][0]}', '--entries').decode()
        self.assertRegex(text, r'"hash:big"  hash of 5000  id \d+ ')
        self.assertRegex(text, r'key +id \d+  place "')
        self.assertIn(b'v6 XREADGROUP', self.ctl('inspect', 'log', 'node', '--entries'))


if __name__ == '__main__':
    unittest.main()
