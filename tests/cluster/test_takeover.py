#!/usr/bin/python3
"""concordkv-dropin on the directory of a real Redis: the import, and the starts after it.
Arguments: concordctl concordkv."""
import contextlib
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import (WAIT_S, Cluster, Connection, Node, Redis, Refusal, encode, take_programs,
                     until)

CTL, PROGRAM = take_programs()
DROPIN = Path(PROGRAM).with_name('concordkv-dropin')
AOF = ('--appendonly', 'yes')
PUSH = encode('SELECT', 0) + encode('RPUSH', 'jobs', 'a')


class Dropin(Node):
    def command(self, *options):
        return [*map(str, (self.program, '--dir', self.dir, '--bind', '127.0.0.1',
                           '--port', self.port, *options))]


class Takeover(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.redis = self.enterContext(Redis(self.root))
        self.node = self.enterContext(Dropin(DROPIN, self.root))
        self.dir = self.node.dir = self.redis.dir
        self.env = {**os.environ, 'CONCORDKV_SEGMENT_BYTES': '1m'}

    def in_redis(self, *commands, options=()):
        self.redis.start(*options)
        until(lambda: self.redis.call('PING'))
        for command in commands:
            self.redis.call(*(command.split() if isinstance(command, str) else command))
        self.redis.stop()

    def start(self, *options):
        self.node.log.write_text('')
        return self.node.start(*options, env=self.env)

    def jobs(self, *options):
        """Start the node, and return its first reply in a list, which must be complete."""
        self.node.kill()
        self.start(*options)
        first = until(lambda: not self.node.is_running() or
                      [self.node.call('LRANGE', 'jobs', 0, -1)])
        self.assertTrue(self.node.is_running(), self.node.logged())
        return first[0]

    def refused(self, cause, *options):
        self.node.kill()
        self.assertEqual(self.start(*options).process.wait(2 * WAIT_S), 1, self.node.logged())
        self.assertIn(cause, self.node.logged())

    def names(self):
        return sorted(path.name for path in self.dir.glob('concordkv*'))

    def test_rdb_is_imported_once_and_a_later_run_of_redis_is_reported(self):
        self.in_redis('RPUSH jobs a b', 'SET lease x EX 100000', 'COPY jobs other DB 3',
                      'XADD events * k v', 'SAVE')
        saved = (self.dir / 'dump.rdb').read_bytes()
        self.assertEqual(self.jobs(), ['a', 'b'])
        self.assertGreater(self.node.call('TTL', 'lease'), 0)
        self.assertEqual(self.node.call('XLEN', 'events'), 1)
        self.assertIn('db3:keys=1', self.node.call('INFO', 'keyspace'))
        self.assertNotIn('protection_dropped', self.node.logged())
        self.node.call('LPOP', 'jobs')
        self.assertEqual(self.jobs(), ['b'])
        self.assertEqual((self.dir / 'dump.rdb').read_bytes(), saved)

        self.node.kill()
        self.in_redis('RPUSH jobs c', 'SAVE')
        self.refused('dump.rdb has data that was not imported')
        (self.dir / 'concordkv').rename(self.dir / 'unwanted')
        self.assertEqual(self.jobs(), ['a', 'b', 'c'])

        self.node.kill()
        shutil.rmtree(self.dir / 'concordkv')
        self.refused('was imported, but')

    def test_the_file_that_redis_would_load_is_chosen(self):
        names = ('--appenddirname', 'parts', '--appendfilename', 'log')
        self.in_redis('RPUSH jobs a', 'SAVE', 'RPUSH jobs b', options=AOF + names)
        (self.dir / 'log').write_bytes(PUSH)
        with open(next(self.dir.glob('parts/*.incr.aof')), 'ab') as file:
            file.write(encode('RPUSH', 'jobs', 'cut')[:-4])
        self.refused('the end of the AOF is cut off', *AOF, *names, '--aof-load-truncated', 'no')
        self.assertEqual(self.jobs(*AOF, *names), ['a', 'b'])
        self.assertIn('dump.rdb is ignored', self.node.logged())
        # The setting has no purpose any more, so a user removes it.
        self.assertEqual(self.jobs(), ['a', 'b'])

    def test_single_aof_with_preamble_is_imported(self):
        self.in_redis('RPUSH jobs first', 'SAVE')
        (self.dir / 'appendonly.aof').write_bytes((self.dir / 'dump.rdb').read_bytes() + PUSH)
        self.assertEqual(self.jobs(*AOF), ['first', 'a'])

    def test_data_that_cannot_be_imported_stops_the_start(self):
        library = '#!lua name=l\nredis.register_function("f", function() return 1 end)'
        self.in_redis('RPUSH jobs a', ('FUNCTION', 'LOAD', library), 'SAVE', options=AOF)
        self.refused('cannot import functions')
        self.refused('cannot import FUNCTION commands', *AOF)
        for content in b'', b'key,value\n', (self.dir / 'dump.rdb').read_bytes()[:-20]:
            (self.dir / 'dump.rdb').write_bytes(content)
            self.refused('cannot import')
        self.assertEqual(self.names(), [])

    def test_interrupted_import_begins_again(self):
        """A concordctl that never exits holds the import just before its end."""
        (self.dir / 'appendonly.aof').write_bytes(PUSH)
        programs = self.root / 'bin'
        programs.mkdir()
        self.node.program = shutil.copy(DROPIN, programs)
        (programs / 'concordkv').symlink_to(PROGRAM)
        (programs / 'concordctl').write_text(
            f'#!/bin/sh\n"{CTL}" "$@" && echo "$4 is full" && exec sleep 600\n')
        (programs / 'concordctl').chmod(0o755)
        self.start(*AOF).until_logged(' is full')
        self.assertRaises(ConnectionRefusedError, self.node.call, 'PING')
        port = int(self.node.last_line().split()[0].split(':')[1])
        with Connection(port) as other, self.assertRaisesRegex(Refusal, 'NOAUTH'):
            other.call('LLEN', 'jobs')
        second = subprocess.run(self.node.command(*AOF), capture_output=True, text=True)
        self.assertIn('another process is starting', second.stderr)
        self.node.kill()

        def is_closed():
            with contextlib.suppress(ConnectionRefusedError), Connection(port):
                return False
            return True
        until(is_closed, 'the node of the import has exited')
        self.node.program = DROPIN
        self.assertEqual(self.jobs(*AOF), ['a'])

        # The state just before the rename.
        self.node.call('DEL', 'jobs')
        self.node.kill()
        (self.dir / 'concordkv').rename(self.dir / 'concordkv.importing')
        (self.dir / 'appendonly.aof.imported').rename(self.dir / 'appendonly.aof')
        self.assertEqual(self.jobs(*AOF), ['a'])
        self.assertEqual(self.names(), ['concordkv', 'concordkv.imported', 'concordkv.names'])

    def test_gateway_starts_only_after_the_data_is_in_the_cluster(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1)).start()
        self.in_redis('RPUSH jobs a', 'SAVE')
        self.env['CONCORDKV_ENDPOINTS'] = cluster.nodes[0].address
        self.refused(f"'concordctl import {self.dir}/dump.rdb'")
        self.env['CONCORDKV_ENDPOINTS'] = ''
        self.jobs()
        self.node.call('RPUSH', 'jobs', 'b')
        self.env['CONCORDKV_ENDPOINTS'] = cluster.nodes[0].address
        self.refused(f"'concordctl restore {self.dir}/concordkv --online'")
        cluster.ctl('restore --online', self.dir / 'concordkv')
        (self.dir / 'concordkv').rename(self.dir / 'moved')
        self.assertEqual(self.jobs(), ['a', 'b'])

    def test_ordinary_new_node_names_the_file(self):
        node = self.enterContext(Node(PROGRAM, self.root, label='plain'))
        node.dir.mkdir()
        (node.dir / 'dump.rdb').touch()
        node.start().until_logged('redis_file_ignored name=dump.rdb')


if __name__ == '__main__':
    unittest.main()
