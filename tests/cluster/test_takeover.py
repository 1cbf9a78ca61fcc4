#!/usr/bin/python3
"""concordkv-dropin on the directory of a real Redis: the import, later starts, and the way back.
Arguments: concordctl concordkv."""
import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import (WAIT_S, Cluster, Connection, Ctl, Gateway, Node, Redis, Refusal, encode,
                     take_programs, until)

CTL, PROGRAM = take_programs()
DROPIN = Path(PROGRAM).with_name('concordkv-dropin')
AOF = ('--appendonly', 'yes')
PUSH = encode('SELECT', 0) + encode('RPUSH', 'jobs', 'a')
LARGE = PUSH + encode('RPUSH', 'jobs', 'x' * (1 << 20))
LOADING = '-LOADING Redis is loading the dataset in memory\r\n'
PUT_BACK = 'dump.rdb was put into a volume that has other data'
ODD_DISK = Path(__file__).resolve().parents[1] / 'lib/odd_disk.c'
CERTIFICATES = Path(__file__).resolve().parents[2] / 'scripts/certificates'


def redis_cli(*words):
    return subprocess.run(['redis-cli', *map(str, words)], capture_output=True, text=True,
                          timeout=WAIT_S).stdout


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
        self.env = {**os.environ, 'CONCORDKV_SEGMENT_BYTES': '1m',
                    'KUBERNETES_SERVICE_HOST': '127.0.0.1'}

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

    def hold_import(self, aof, *options):
        """Start an import whose concordctl exits only when the returned file is deleted."""
        (self.dir / 'appendonly.aof').write_bytes(aof)
        programs = self.root / 'bin'
        programs.mkdir()
        hold = programs / 'hold'
        hold.touch()
        self.node.program = shutil.copy(DROPIN, programs)
        (programs / 'concordkv').symlink_to(PROGRAM)
        (programs / 'concordctl').write_text(
            f'#!/bin/sh\n"{CTL}" "$@" && echo "$4 is full" &&\n'
            f'while [ -e "{hold}" ]; do sleep 0.05; done\n')
        (programs / 'concordctl').chmod(0o755)
        self.start(*AOF, *options).until_logged(' is full')
        return hold

    def test_long_import_answers_loading(self):
        path = self.root / 'socket'
        self.addCleanup(os.umask, os.umask(0o027))
        hold = self.hold_import(LARGE, '--unixsocket', path, '--requirepass', 'secret')
        self.assertEqual(self.node.inline('AUTH secret', '', 'PING', 'LLEN jobs'), LOADING * 3)
        self.assertEqual(self.node.inline('*x', 'PING'), '')
        self.assertEqual(path.stat().st_mode & 0o777, 0o750)
        self.assertIn('LOADING', redis_cli('-s', path, '-a', 'secret', 'PING'))
        clients = [self.enterContext(Connection(self.node.port)) for _ in range(257)]
        clients[-1].send(('SET', 'k', 'x' * 100_000), ('PING',))
        self.assertEqual([f'-{clients[-1].receive()}\r\n' for _ in range(2)], [LOADING] * 2)
        self.assertRaises(ConnectionResetError, clients[0].receive)

        hold.unlink()
        self.assertRaises(ConnectionResetError, clients[-1].receive)
        until(lambda: redis_cli('-s', path, '-a', 'secret', 'LLEN', 'jobs') == '2\n')
        self.assertEqual(self.node.inline('AUTH secret', 'EXISTS k'), '+OK\r\n:0\r\n')

    def test_long_import_answers_loading_with_tls(self):
        del self.env['KUBERNETES_SERVICE_HOST']
        self.env['CONCORDKV_ANSWER_LOADING'] = 'yes'
        tls = self.root / 'tls'
        subprocess.run([CERTIFICATES, tls], check=True, capture_output=True)
        hold = self.hold_import(LARGE, '--port', 0, '--tls-port', self.node.port,
                                '--tls-cert-file', tls / 'node.crt', '--tls-key-file',
                                tls / 'node.key', '--tls-auth-clients', 'no')
        words = '--tls', '--cacert', tls / 'ca.crt', '-p', self.node.port, 'LLEN', 'jobs'
        self.assertIn('LOADING', redis_cli(*words))
        hold.unlink()
        until(lambda: redis_cli(*words) == '2\n')
        self.assertNotIn('ANSWER_LOADING', self.node.logged())

    def check_closed_port(self):
        hold = self.hold_import(LARGE)
        self.assertRaises(ConnectionRefusedError, self.node.call, 'PING')
        hold.unlink()
        until(lambda: redis_cli('-p', self.node.port, 'PING'))
        self.assertEqual(self.node.call('LLEN', 'jobs'), 2)

    def test_long_import_outside_kubernetes_keeps_port_closed(self):
        del self.env['KUBERNETES_SERVICE_HOST']
        self.check_closed_port()

    def test_long_import_keeps_port_closed_on_request(self):
        self.env['CONCORDKV_ANSWER_LOADING'] = 'no'
        self.check_closed_port()

    def test_long_import_without_its_port_succeeds(self):
        with socket.create_server(('127.0.0.1', self.node.port)):
            hold = self.hold_import(LARGE)
        self.assertIn('import_port_closed', self.node.logged())
        hold.unlink()
        until(lambda: self.node.call('LLEN', 'jobs') == 2)

    def test_interrupted_import_begins_again(self):
        self.hold_import(PUSH)
        self.assertRaises(ConnectionRefusedError, self.node.call, 'PING')
        port = int(re.search(r':(\d+) is full', self.node.logged())[1])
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
        del self.env['CONCORDKV_ENDPOINTS']
        self.jobs()
        self.node.call('RPUSH', 'jobs', 'b')
        self.env['CONCORDKV_ENDPOINTS'] = cluster.nodes[0].address
        self.refused(f"'concordctl restore {self.dir}/concordkv --online'")
        cluster.ctl('restore --online', self.dir / 'concordkv')
        (self.dir / 'concordkv').rename(self.dir / 'moved')
        self.assertEqual(self.jobs(), ['a', 'b'])

    def to_redis(self, *options, code=0):
        done = subprocess.run([DROPIN, '--to-redis', self.dir, *options], env=self.env,
                              capture_output=True, text=True, timeout=2 * WAIT_S)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr

    def jobs_in_redis(self, *options, push):
        """Return the jobs with which Redis starts. It then gets another, and saves."""
        self.redis.start('--save', '3600 1', *options)
        jobs = until(lambda: [self.redis.call('LRANGE', 'jobs', 0, -1)])[0]
        self.redis.call('RPUSH', 'jobs', push)
        self.redis.stop()
        return jobs

    def test_rdb_follows_the_node_and_the_imported_one_is_kept_once(self):
        name = ('--dbfilename', 'jobs.rdb')
        file = self.dir / 'jobs.rdb'
        self.in_redis('RPUSH jobs a', 'SAVE', options=name)
        imported = file.read_bytes()
        self.jobs(*name, '--save', '900 1', '--save', '300 10')
        self.assertEqual(self.node.call('CONFIG', 'GET', 'save'), ['save', '900 1 300 10'])
        self.node.inline('RPUSH jobs b', 'SAVE', 'RPUSH jobs c')
        self.node.stop()
        self.assertEqual({path.name: path.read_bytes() for path in self.dir.glob('jobs.rdb.*')},
                         {'jobs.rdb.imported': imported})
        self.refused('save must be pairs', *name, '--save', 'never')
        self.assertEqual(self.jobs(*name), ['a', 'b', 'c'])
        self.node.stop()
        self.assertEqual(self.jobs_in_redis(*name, push='d'), ['a', 'b', 'c'])

    def put_back(self, content):
        """Stop the server, and write dump.rdb later than every other file of the volume."""
        self.node.kill()
        last = max(path.stat().st_ctime_ns for path in self.dir.rglob('*'))
        file = self.dir / 'dump.rdb'
        until(lambda: file.write_bytes(content) and file.stat().st_mtime_ns > last)
        return file

    def follow_advice(self):
        words = re.search("run 'redis-server (.*?)'", self.node.logged())[1].split()
        subprocess.run([DROPIN, *words], env=self.env, check=True, capture_output=True)

    def test_rdb_that_was_put_back_stops_the_start_until_the_user_decides(self):
        file = self.dir / 'dump.rdb'
        self.in_redis('RPUSH jobs a', 'SAVE')
        imported = file.read_bytes()
        self.jobs()
        self.node.inline('RPUSH jobs b', 'SAVE')
        older = file.read_bytes()
        self.node.inline('RPUSH jobs c', 'SAVE', 'RPUSH jobs d')
        for content in file.read_bytes(), imported, older:  # the first equals the last save
            self.put_back(content)
            for options in (), AOF:
                self.refused(PUT_BACK, *options)
            self.assertEqual(file.read_bytes(), content)
            file.rename(self.dir / 'unwanted')
            self.assertEqual(self.jobs(), ['a', 'b', 'c', 'd'])
        self.node.kill()
        self.to_redis()
        self.put_back(older)
        self.refused(PUT_BACK)
        self.follow_advice()
        self.assertEqual(self.jobs(), ['a', 'b'])

    def test_export_stops_the_start_of_a_node_that_has_never_saved(self):
        self.jobs()
        self.node.call('RPUSH', 'jobs', 'a')
        Ctl(CTL, at=[self.node])('export', self.root / 'export.rdb')
        self.node.call('FLUSHALL')
        self.put_back((self.root / 'export.rdb').read_bytes())
        self.refused(PUT_BACK)
        (self.dir / 'concordkv').rename(self.dir / 'unwanted')
        self.assertEqual(self.jobs(*AOF), ['a'])

    def test_copy_of_the_volume_starts_also_if_a_save_has_overtaken_it(self):
        self.jobs()
        copies = self.root / 'first', self.root / 'second'
        for copy in copies:
            self.node.inline(f'RPUSH jobs {copy.name}', 'SAVE')
            self.node.freeze()
            shutil.copytree(self.dir, copy)
            self.node.resume()
        jobs = [copy.name for copy in copies]
        for n, (node, rdb, tool) in enumerate(((0, 1, shutil.copy2), (1, 0, shutil.copy2),
                                               (1, 1, shutil.copy2), (1, 1, shutil.copy))):
            self.node.kill()
            self.node.dir = shutil.copytree(copies[node], self.root / f'copy{n}',
                                            ignore=lambda *_: ['dump.rdb'], copy_function=tool)
            tool(copies[rdb] / 'dump.rdb', self.node.dir)
            for _ in range(2):
                self.assertEqual(self.jobs(), jobs[:node + 1])
            self.assertEqual((self.node.dir / 'dump.rdb.old').exists(), node != rdb)

    def test_crash_at_each_step_of_a_save_stops_no_start(self):
        library = self.root / 'odd_disk.so'
        subprocess.run(['cc', '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', library, ODD_DISK],
                       check=True)
        file, record, states = self.dir / 'dump.rdb', self.dir / 'concordkv/rdb', set()
        self.jobs()
        self.node.call('SAVE')
        for n in range(1, 30):
            self.node.call('RPUSH', 'jobs', n)
            self.node.kill()
            before, replies = file.read_bytes(), []
            self.node.start(env={
                **self.env, 'LD_PRELOAD': str(library), 'ODD_DISK': str(self.dir),
                'ODD_DISK_EXIT_AT': str(n), 'ASAN_OPTIONS': 'verify_asan_link_order=0'})
            until(lambda: not self.node.is_running() or self.node.call('LLEN', 'jobs'))
            with contextlib.suppress(OSError, Refusal):
                replies.append(self.node.call('SAVE'))
            states.add((file.read_bytes() != before, record.read_text().count('\n')))
            self.assertEqual(len(self.jobs()), n)
            if replies:
                break
        self.assertLessEqual({(False, 2), (True, 2), (True, 1)}, states)

    def test_salvaged_node_starts_and_keeps_the_rdb_file(self):
        self.jobs()
        self.node.inline('RPUSH jobs a', 'SAVE')
        self.node.stop()
        for name in 'hardstate.0', 'hardstate.1':
            (self.dir / 'concordkv' / name).write_bytes(b'damaged')
        Ctl(CTL)('salvage', self.dir / 'concordkv')
        self.assertEqual(self.jobs(), ['a'])
        self.assertTrue((self.dir / 'dump.rdb.old').exists())

    def test_restored_rdb_replaces_the_aof_of_a_return(self):
        self.jobs(*AOF)
        self.node.inline('RPUSH jobs a', 'SAVE', 'RPUSH jobs b')
        backup = (self.dir / 'dump.rdb').read_bytes()
        self.node.kill()
        self.to_redis()
        (self.dir / 'concordkv').rename(self.dir / 'unwanted')
        (self.dir / 'dump.rdb').write_bytes(backup)
        self.assertEqual(self.jobs(*AOF), ['a'])

    def test_rdb_is_restored_with_the_variables_of_the_growth(self):
        self.jobs()
        self.node.inline('RPUSH jobs a', 'SAVE')
        self.node.kill()
        self.env.update(CONCORDKV_JOIN=self.node.peer, CONCORDKV_CLUSTER_SECRET='s' * 32,
                        CONCORDKV_LISTEN_PEER=self.node.peer,
                        CONCORDKV_ADVERTISE_PEER=self.node.peer)
        (self.dir / 'concordkv').rename(self.dir / 'unwanted')
        (self.dir / 'dump.rdb').rename(self.root / 'backup.rdb')
        self.refused('without CONCORDKV_JOIN')
        (self.root / 'backup.rdb').rename(self.dir / 'dump.rdb')
        self.assertEqual(self.jobs(), ['a'])

    def test_one_node_goes_back_and_comes_forward(self):
        for options in (), AOF:
            with self.subTest(options=options):
                self.node.kill()
                self.dir = self.node.dir = self.redis.dir = self.root / f'volume{len(options)}'
                self.dir.mkdir()
                self.in_redis('RPUSH jobs a', 'SAVE', options=options)
                self.jobs(*options)
                self.node.call('RPUSH', 'jobs', 'b')
                self.assertIn('stop it first', self.to_redis(code=1))
                self.node.kill()
                self.to_redis()
                for name in 'dump.rdb', *(['appendonly.aof'] if options else []):
                    self.assertEqual((self.dir / name).stat().st_mode & 0o077, 0)
                self.assertEqual(self.jobs(*options), ['a', 'b'])  # Redis has not run
                self.assertNotIn('importing', self.node.logged())
                self.node.call('RPUSH', 'jobs', 'c')
                self.node.kill()
                self.to_redis()
                self.assertEqual(self.jobs_in_redis(*options, push='d'), ['a', 'b', 'c'])
                self.assertIn('only Redis has served', self.to_redis(code=1))
                self.assertEqual(self.jobs(*options), ['a', 'b', 'c', 'd'])
                self.assertTrue((self.dir / 'concordkv.old').is_dir())

    def test_redis_does_not_start_on_the_imported_aof(self):
        self.in_redis('RPUSH jobs a', options=AOF)
        self.jobs(*AOF)
        self.assertFalse((self.dir / 'appendonlydir').exists())
        self.assertTrue((self.dir / 'appendonlydir.imported').is_dir())
        self.node.kill()
        self.assertEqual(self.redis.start(*AOF).process.wait(WAIT_S), 1)
        self.assertIn('redis-server --to-redis', self.redis.logged())
        self.assertEqual(self.jobs(*AOF), ['a'])
        self.node.call('RPUSH', 'jobs', 'b')
        self.assertEqual(self.jobs(), ['a', 'b'])  # the setting is gone, but the old line has it
        self.node.kill()
        self.to_redis()
        self.assertEqual(self.jobs_in_redis(*AOF, '--save', '', push='c'), ['a', 'b'])
        self.refused('set appendonly yes to import it')
        self.assertEqual(self.jobs(*AOF), ['a', 'b', 'c'])

    def test_gateway_has_no_rdb_and_its_cluster_goes_back(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1)).start()
        self.jobs(*AOF)
        self.node.inline('RPUSH jobs a', 'SAVE')
        self.node.stop()
        cluster.ctl('restore --online', self.dir / 'concordkv')
        (self.dir / 'concordkv').rename(self.dir / 'concordkv.moved')
        (self.dir / 'concordkv.cluster').write_text(
            f'CONCORDKV_ENDPOINTS={cluster.nodes[0].address}\n')
        self.env['CONCORDKV_JOIN'] = cluster.nodes[0].peer
        self.assertEqual(self.jobs(*AOF), ['a'])
        self.assertRaisesRegex(Refusal, 'writes no RDB file', self.node.call, 'SAVE')
        self.assertFalse((self.dir / 'dump.rdb').exists())
        (self.dir / 'dump.rdb.old').rename(self.dir / 'dump.rdb')
        self.refused(PUT_BACK, *AOF)
        (self.dir / 'dump.rdb').unlink()
        self.jobs(*AOF)
        self.node.call('RPUSH', 'jobs', 'b')
        self.assertIn('stop it first', self.to_redis(code=1))
        self.node.stop()
        self.assertIn('cannot export', self.to_redis('--raw', code=1))
        self.to_redis()
        # The cluster is used again, so that the export is outdated.
        cluster.ctl('exec CLIENT UNPAUSE')
        cluster.ctl('exec LSET jobs 1 later')
        self.assertIn('is from an earlier run', self.to_redis(code=1))
        self.env['CONCORDKV_ENDPOINTS'] = cluster.nodes[0].address
        self.to_redis()
        self.assertEqual(self.jobs_in_redis(*AOF, push='c'), ['a', 'later'])
        self.refused('a gateway would hide', *AOF)
        self.refused('a gateway would hide')
        del self.env['CONCORDKV_ENDPOINTS'], self.env['CONCORDKV_JOIN']
        self.assertEqual(self.jobs(*AOF), ['a', 'later', 'c'])

    def test_cluster_that_goes_back_acknowledges_no_later_write(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 3)).start()
        *others, lost = cluster.nodes
        self.env['CONCORDKV_ENDPOINTS'] = ','.join(node.address for node in cluster.nodes)
        self.jobs()
        self.node.stop()
        lost.stop()
        self.assertRegex(self.to_redis(code=1), f'cannot ask {lost.address}.*member remove')
        self.env['CONCORDKV_ENDPOINTS'] = ','.join(node.address for node in others)
        # The node may only be stalled, and would then miss the pause.
        errors = self.to_redis(code=1)
        self.assertNotIn('pausing', errors)
        Ctl(CTL, at=others)(re.search(r"'concordctl (member remove 3)'", errors)[1])
        clients = [self.enterContext(Connection(node.port)) for node in others]
        for option in ('--no-such-option', '--format=json', '--db=3', '--help', '--version', '-a',
                       'word'):
            self.assertNotIn('pausing', self.to_redis(option, code=1))
        for source in (('-e', lost.address), ('-p', str(lost.port)), ('--from-backup=old',),
                       ('-u', f'redis://{lost.address}')):
            self.assertIn('exports the cluster of', self.to_redis(*source, code=1))
        for client in clients:
            client.call('RPUSH', 'jobs', 'a')

        advice = re.search(r"'concordctl (.*)'", self.to_redis())[1]
        for client, node in zip(clients, others):
            self.assertRaises(OSError, client.call, 'PING')
            self.enterContext(Connection(node.port)).send(['RPUSH', 'jobs', 'late'])
            until(lambda: int(node.info()['blocked_clients']) == 1, 'the write is held')
        self.assertEqual(others[0].call('LRANGE', 'jobs', 0, -1), ['a', 'a'])
        self.assertEqual(self.jobs_in_redis(push='b'), ['a', 'a'])
        Ctl(CTL, env={'CONCORDCTL_VOLUME': str(self.dir)})(advice)
        until(lambda: others[0].call('LLEN', 'jobs') == 4, 'the advice ends the pause')

    def test_cluster_with_another_application_is_not_paused(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 3)).start()
        self.env['CONCORDKV_ENDPOINTS'] = cluster.endpoints()
        Gateway(cluster)  # it never has a client
        for request in ('GET', 'order'), ('SET', 'order', 'paid'):
            self.jobs()
            self.node.call('RPUSH', 'jobs', 'a')
            other = Gateway(cluster)
            other.call(*request)
            self.node.kill()
            self.assertIn('stop that gateway', self.to_redis(code=1))
            self.assertEqual({node.info()['paused_actions'] for node in cluster.nodes}, {'none'})
            self.assertFalse((self.dir / 'dump.rdb').exists())
            other.stop()
        self.to_redis()
        self.assertEqual(self.jobs_in_redis(push='b'), ['a', 'a'])

    def begin_held_export(self):
        """Start --to-redis with a concordctl whose export waits for a line on stdin."""
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        wrapper = folder / 'concordctl'
        wrapper.write_text(f'#!/bin/sh\ncase "$*" in *--help) ;; export*) echo held && read -r _'
                           f'\nesac\nexec {Path(CTL).resolve()} "$@"\n')
        wrapper.chmod(0o755)
        process = self.enterContext(subprocess.Popen(
            [shutil.copy(DROPIN, folder), '--to-redis', self.dir], env=self.env, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.assertEqual(process.stdout.readline(), 'held\n')
        return process

    def test_export_whose_pause_is_lost_or_interrupted_is_not_installed(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 3)).start()
        restarted = cluster.nodes[2]
        self.env['CONCORDKV_ENDPOINTS'] = cluster.endpoints()
        self.jobs()
        self.node.stop()

        def pauses():
            return {node.info()['paused_actions'] for node in cluster.nodes}

        def check_failure(process, code, text):
            errors = process.communicate('\n', timeout=2 * WAIT_S)[1]
            self.assertEqual(process.returncode, code, errors)
            self.assertIn(text, errors)
            self.assertFalse((self.dir / 'dump.rdb').exists())
            self.assertEqual(pauses(), {'none'})

        process = self.begin_held_export()
        restarted.kill()
        cluster.start()
        restarted.call('RPUSH', 'jobs', 'a')
        check_failure(process, 1, f'{restarted.address} may have accepted writes')
        for number in signal.SIGINT, signal.SIGTERM:
            process = self.begin_held_export()
            process.send_signal(number)
            check_failure(process, 128 + number, 'the cluster accepts writes again')
        process = self.begin_held_export()
        restarted.kill()
        errors = process.communicate('\n', timeout=2 * WAIT_S)[1]
        self.assertIn(f"paused; when it answers, run 'concordctl -e {restarted.address} ", errors)
        self.assertNotIn('accepts writes again', errors)
        cluster.start()

        self.to_redis()
        restarted.kill()
        cluster.start()
        obstacle = self.dir / 'concordkv.new-rdb'
        obstacle.mkdir()
        advice = re.search(r"stays paused.*'concordctl (.*)'", self.to_redis(code=1))[1]
        self.assertEqual(pauses(), {'write'})
        Ctl(CTL)(advice)
        until(lambda: pauses() == {'none'})
        self.assertIn('accepts writes again', self.to_redis(code=1))
        self.assertEqual(pauses(), {'none'})
        obstacle.rmdir()
        self.assertEqual(self.jobs_in_redis(push='b'), ['a'])

    def test_endpoints_of_two_clusters_are_not_paused(self):
        nodes = [self.enterContext(Cluster(CTL, PROGRAM, 1)).start().nodes[0] for _ in range(2)]
        self.env['CONCORDKV_ENDPOINTS'] = nodes[0].address
        self.jobs()
        self.node.stop()
        self.env['CONCORDKV_ENDPOINTS'] += f',{nodes[1].address}'
        self.assertIn('another cluster', self.to_redis(code=1))
        self.assertEqual({node.info()['paused_actions'] for node in nodes}, {'none'})

    def start_cut_off(self, node):
        """With another secret, a node learns nothing from its two peers."""
        (self.root / 'secret').write_text('x' * 32)
        node.start('--cluster-secret-file', self.root / 'secret')
        until(lambda: node.info()['raft_servers'] == '3')

    def test_endpoint_without_the_newest_members_hides_none(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 3)).start()
        first, second, behind = cluster.nodes
        self.env['CONCORDKV_ENDPOINTS'] = cluster.endpoints()
        self.jobs()
        self.node.stop()
        behind.stop()
        new = cluster.add(Node(PROGRAM, cluster.dir, 4, '--join', first.peer)).start()
        until(new.info)
        self.env['CONCORDKV_ENDPOINTS'] = new.address
        self.assertIn(f'{new.address} is no member', self.to_redis(code=1))

        Ctl(CTL, '--timeout', WAIT_S, at=[first, second])('member add', new.peer)
        self.start_cut_off(behind)
        self.env['CONCORDKV_ENDPOINTS'] = f'{first.address},{second.address},{behind.address}'
        self.assertIn('node 4 could accept writes', self.to_redis(code=1))
        self.assertEqual(behind.info()['raft_servers'], '3')
        self.assertEqual({node.info()['paused_actions'] for node in cluster.nodes}, {'none'})

    def test_removed_node_does_not_stand_for_its_successor(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 3)).start()
        *others, removed = cluster.nodes
        ctl = Ctl(CTL, '--timeout', WAIT_S, at=others)
        self.env['CONCORDKV_ENDPOINTS'] = cluster.endpoints()
        self.jobs()
        self.node.stop()
        removed.stop()
        ctl('member remove 3')
        new = cluster.add(Node(PROGRAM, cluster.dir, 3, '--join', others[0].peer, label='new'))
        until(new.start().info)
        ctl('member add', new.peer)
        self.start_cut_off(removed)
        self.assertIn('node 3 could accept writes', self.to_redis(code=1))
        removed.stop()
        removed.start('--allow-unprotected', 'yes')
        until(lambda: removed.info()['raft_role'] == 'removed')
        self.assertIn(f'{removed.address} is no member', self.to_redis(code=1))

    def test_login_of_the_first_endpoint_pauses_all(self):
        password = self.root / 'password'
        password.write_text('open,sesame%\n')
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 2, '--password-file', password))
        cluster.ctl.words += '--password-file', password
        cluster.start().ctl('exec RPUSH jobs a')
        self.env['CONCORDKV_ENDPOINTS'] = cluster.endpoints()
        self.start()
        until((self.dir / 'concordkv.names').exists)
        self.node.kill()
        self.env['CONCORDKV_ENDPOINTS'] = f'redis://:open%2Csesame%25@{cluster.endpoints()}'
        self.assertNotIn('sesame', self.to_redis())
        self.env['CONCORDKV_ENDPOINTS'] = cluster.endpoints()
        self.assertNotIn('paus', self.to_redis(code=1))
        self.to_redis('--quiet', '--password-file', password)
        self.to_redis('-a', 'open,sesame%', '--field-expiry=drop')
        self.assertEqual(self.jobs_in_redis(push='b'), ['a'])

    def test_cluster_with_tls_goes_back_with_the_record_of_its_move(self):
        tls = self.root / 'tls'
        subprocess.run([CERTIFICATES, tls], check=True, stdout=subprocess.DEVNULL)
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 2, '--tls-cert-file', tls / 'node.crt',
                                            '--tls-key-file', tls / 'node.key'))
        cluster.ctl.words += '--cacert', tls / 'ca.crt'
        cluster.start().ctl('exec RPUSH jobs a')
        self.jobs()
        self.node.stop()
        (self.dir / 'concordkv').rename(self.dir / 'concordkv.moved')
        record = f'CONCORDKV_ENDPOINTS={cluster.endpoints()}\nCONCORDKV_GATEWAY_TLS=on\n'
        (self.dir / 'concordkv.cluster').write_text(record)
        self.env['SSL_CERT_FILE'] = str(tls / 'ca.crt')
        Ctl(CTL, '--cacert', tls / 'ca.crt')(re.search(r"'concordctl (.*)'", self.to_redis())[1])

        cluster.ctl('exec RPUSH jobs b')
        del self.env['SSL_CERT_FILE']
        (self.dir / 'concordkv.cluster').write_text(f'{record}CONCORDKV_CACERT={tls}/ca.crt\n')
        self.to_redis()
        self.env['CONCORDKV_ENDPOINTS'] = cluster.endpoints()
        self.to_redis('--cacert', tls / 'ca.crt')
        self.assertEqual(self.jobs_in_redis(push='c'), ['a', 'b'])

    def test_first_start_is_never_empty_next_to_data(self):
        self.in_redis('RPUSH jobs a', options=AOF)
        self.refused('set appendonly yes to import it')
        self.refused('appendonlydir has data that would not be served', *AOF,
                     '--appenddirname', 'other')
        shutil.rmtree(self.dir / 'appendonlydir')
        self.in_redis('RPUSH jobs a', 'SAVE')
        self.refused('set appendonly no to import it', *AOF)
        self.refused('dump.rdb has data that would not be served', '--dbfilename', 'other')
        self.assertEqual(self.names(), [])

        # Release 0.7 has started empty here.
        (self.dir / 'dump.rdb').rename(self.root / 'dump.rdb')
        self.jobs(*AOF)
        (self.root / 'dump.rdb').rename(self.dir / 'dump.rdb')
        self.refused(PUT_BACK, *AOF)

    def test_advice_for_a_file_in_the_volume_of_a_gateway_works(self):
        self.jobs()
        self.node.call('RPUSH', 'jobs', 'a')
        self.node.call('SAVE')
        self.node.stop()
        shutil.rmtree(self.dir / 'concordkv')
        rdb = (self.dir / 'dump.rdb').rename(self.root / 'dump.rdb')
        self.env['CONCORDKV_ENDPOINTS'] = self.enterContext(
            Cluster(CTL, PROGRAM, 1)).start().endpoints()
        self.assertEqual(self.jobs(), [])
        rdb.rename(self.dir / 'dump.rdb')
        words = '--restore', str(self.dir / 'dump.rdb'), '--dir', str(self.dir)
        self.refused(f"remove any CONCORDKV_ENDPOINTS and run 'redis-server {' '.join(words)}'")
        del self.env['CONCORDKV_ENDPOINTS']
        subprocess.run([DROPIN, *words], env=self.env, check=True, capture_output=True)
        self.assertEqual(self.jobs(), ['a'])

    def test_second_server_does_not_get_the_data_of_the_first(self):
        queue, cache = ('--dbfilename', 'queue.rdb'), ('--dbfilename', 'cache.rdb')
        self.jobs(*queue, *AOF)
        self.node.call('RPUSH', 'jobs', 'a')
        self.refused('with dbfilename queue.rdb: give each server its own dir', *cache)
        self.refused('with appendfilename', *queue, *AOF, '--appendfilename', 'cache.aof')
        (self.dir / 'concordkv.names').unlink()
        self.assertEqual(self.jobs(*cache), ['a'])
        self.refused('with dbfilename cache.rdb', *queue)

    def test_data_above_maxmemory_stop_the_first_start_with_the_size(self):
        self.in_redis('RPUSH jobs a', *(('SET', i, bytes(1000000)) for i in range(3)), 'SAVE')
        self.refused('writes get -OOM above 2 MiB', '--maxmemory', '2mb')
        self.assertEqual(self.names(), [])
        advised = re.search(r'set maxmemory (\w+)', self.node.logged())[1]
        self.jobs('--maxmemory', advised)
        self.assertEqual(self.node.call('SET', 'k', 'v'), 'OK')
        self.assertEqual(self.jobs('--maxmemory', '2mb'), ['a'])

    def test_failed_import_advises_no_option_of_concordctl(self):
        self.in_redis(('SET', 'k' * 70000, 'v'), 'SAVE')
        self.refused('keys above 64 KiB')
        self.assertNotIn(' --', self.node.logged())

    def test_ordinary_new_node_refuses_the_files_of_redis(self):
        node = self.enterContext(Node(PROGRAM, self.root, label='plain'))
        node.dir.mkdir()
        saved = ('--rdb-file', node.dir.with_name('saved.rdb'))
        for file in node.dir / 'dump.rdb', node.dir / 'appendonlydir', saved[1]:
            file.write_text('keys')
            self.assertEqual(node.start(*saved).process.wait(WAIT_S), 1)
            self.assertIn(f'would not load {file}', node.last_line())
            self.assertEqual(file.read_text(), 'keys')
            file.unlink()
        node.start(*saved).until_logged('node_started')


if __name__ == '__main__':
    unittest.main()
