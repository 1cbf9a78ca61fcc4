#!/usr/bin/python3
"""RDB files of export, loaded by a real Redis. Arguments: concordctl concordkv."""
import json
import os
import unittest

from redis_data import LATER, Redis, connect, contents, fill
from testbed import Cluster, Ctl, Gateway, take_programs

CTL, PROGRAM = take_programs()


class Export(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(CTL, PROGRAM, 1)).start()
        cls.ctl, cls.node = cls.cluster.ctl, cls.cluster.nodes[0]
        cls.redis = cls.enterClassContext(
            Redis(cls.cluster.dir, 'enable-debug-command yes', 'sanitize-dump-payload yes'))
        cls.file = cls.redis.dir / 'dump.rdb'

    def setUp(self):
        self.call = connect(self.node.port)
        self.call('FLUSHALL')
        self.redis.call('FLUSHALL')

    def export(self, *options):
        """Return the first bytes of the file, which name its version."""
        self.ctl('export', self.file, *options)
        return self.file.read_bytes()[:9]

    def loaded(self):
        self.redis.kill()
        self.redis.start()
        return contents(self.redis.call)

    def test_all_types_return_to_redis_through_a_gateway(self):
        fill(self.redis.call)
        connect(self.redis.port, 15)('SET', '', os.urandom(2 << 20))
        before = contents(self.redis.call), self.redis.call('DEBUG', 'DIGEST')
        self.redis.call('SAVE')
        self.ctl('import', self.file)
        self.file.unlink()
        Ctl(CTL)('export', self.file, '--endpoints', Gateway(self.cluster).address)
        self.assertEqual((self.loaded(), self.redis.call('DEBUG', 'DIGEST')), before)

    def test_version_rises_only_with_the_data(self):
        for write, version in (('PING', 6), ('HSET h a 1', 6), ('ZADD z 1 a', 8),
                               ('XADD x 1 a 1', 10)):
            self.call(*write.split())
            self.assertEqual(self.export(), b'REDIS%04d' % version)
            self.assertEqual(self.loaded(), contents(self.call))
        connect(self.node.port, 1)('SET', 'h', 1)
        self.assertEqual(self.export('--match', 'h*', '--db', 0), b'REDIS0006')
        self.assertEqual(list(self.loaded()), [b'h'])
        self.assertNotIn('db1', self.redis.info())

    def test_database_of_a_url_needs_a_choice(self):
        at = [f'redis://{self.node.address}/1']
        connect(self.node.port, 1)('SET', 'k', 1)
        self.ctl('export', self.file, at=at)
        connect(self.node.port, 0)('SET', 'k', 0)
        self.assertIn('--all-dbs', self.ctl('export', self.file, at=at, code=3))
        self.ctl('export --all-dbs', self.file, at=at)
        self.loaded()
        self.assertLessEqual({'db0', 'db1'}, self.redis.info().keys())

    def test_field_expiry_is_written_for_each_server(self):
        self.call('HSET', 'h', 'a', 1, 'b', 2)
        self.call('HPEXPIREAT', 'h', LATER, 'FIELDS', 1, 'a')
        for options, head in (((), b'REDIS0012'), (('--field-expiry', 'valkey'), b'VALKEY080')):
            self.assertEqual(self.export(*options), head)
            self.call('FLUSHALL')
            self.ctl('import --format rdb', self.file)
            self.assertEqual(self.call('HPEXPIRETIME', 'h', 'FIELDS', 2, 'a', 'b'), [LATER, -1])
        self.assertEqual(self.export('--field-expiry', 'drop'), b'REDIS0006')
        self.assertEqual(self.loaded(), {b'h': ({b'a': b'1', b'b': b'2'}, -1)})

    def test_moment_of_a_backup_is_exported(self):
        backup, indexes = self.cluster.dir / 'backup', {}
        for value in b'old', b'new':
            self.call('SET', 'k', value)
            indexes[value] = json.loads(self.ctl('backup --output json', backup))['index']
        self.call('DEL', 'k')
        for value, index in indexes.items():
            self.export('--from-backup', backup, '--at', index)
            self.assertEqual(self.loaded(), {b'k': (value, -1)})

    def test_failure_keeps_the_old_file(self):
        self.file.write_bytes(b'old')
        self.assertIn('--from-backup', self.ctl('export --at 5', self.file, code=2))
        self.assertIn('FILE.rdb', self.ctl('export --from-backup b', code=2))
        self.assertIn('no file was written',
                      self.ctl('export --from-backup', self.redis.dir, self.file, code=1))
        self.assertIn('redis-cli --rdb',
                      Ctl(CTL)('export', self.file, '--endpoints', self.redis.url, code=3))
        self.assertIn('No space', self.ctl('export --format rdb /dev/full', code=3))
        self.assertEqual(self.file.read_bytes(), b'old')


unittest.main()
