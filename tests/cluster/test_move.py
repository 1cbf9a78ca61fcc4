#!/usr/bin/python3
"""A move from a running Redis: import --follow, --finish and --abort.
Arguments: concordctl concordkv. tests/apps/move.py does the same with real applications."""
import contextlib
import itertools
import json
import os
import re
import signal
import socket
import subprocess
import threading
import time
import unittest
from pathlib import Path
from unittest import mock

import redis

from redis_data import Redis, connect, contents, fill, payload, short_trailer
from testbed import HOST, WAIT_S, Cluster, Refusal, free_port, take_programs, until

CTL, PROGRAM = take_programs()
SCRIPT = "redis.call('RPUSH', KEYS[1], redis.call('TIME')[2]) return redis.call('INCR', KEYS[2])"
# What Redis rewrites for its replicas, and what must not run twice.
WRITES = """INCR n | APPEND text {i} | RPUSH l {i} a b | BLPOP l 1 | BLMOVE l m LEFT RIGHT 1 |
    LMPOP 1 l RIGHT | SADD s {i} a{i} b{i} | SPOP s | SPOP s 1 | ZINCRBY z 0.1 a | ZADD z {i} {i} |
    BZPOPMIN z 1 | INCRBYFLOAT f 0.1 | HINCRBYFLOAT h f 0.1 | SETEX e 9999 {i} | GETEX e EX 8888 |
    SET g {i} GET | GETSET g 1 | GETDEL g | EXPIRE n 7777 | SET short {i} PX 5 | PUBLISH c m |
    XADD x MAXLEN ~ 5 LIMIT 200 * f {i} | XADD x * f v | XREADGROUP GROUP g c COUNT 1 STREAMS x > |
    XREADGROUP GROUP g c NOACK STREAMS x > | XAUTOCLAIM x g d 0 0 COUNT 1 |
    XTRIM x MINID ~ 0 LIMIT 10 | GEOADD geo 13.{i} 38 {i} | SORT m ALPHA LIMIT 0 3 STORE sorted |
    GEOSEARCHSTORE near geo FROMLONLAT 13 38 BYRADIUS 500 km | PFADD hll {i} | PFCOUNT hll |
    COPY text text DB 3 REPLACE | SETBIT bits {i} 1 | SWAPDB 4 5"""


class Tap(contextlib.AbstractContextManager):
    """A proxy that holds back the first request with the bytes of `word`."""

    def __init__(self, port):
        self.target, self.word, self.held = port, None, None
        self.listener = socket.create_server((HOST, 0))
        self.address = f'{HOST}:{self.listener.getsockname()[1]}'
        threading.Thread(target=self.accept, daemon=True).start()

    def __exit__(self, *_):
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, server = self.listener.accept()[0], socket.socket()
                server.connect((HOST, self.target))
                for end in client, server:
                    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                threading.Thread(target=self.relay, args=(client, server), daemon=True).start()

    def relay(self, client, server):
        def reply():
            with contextlib.suppress(OSError):
                while data := server.recv(1 << 16):
                    if self.held and self.held[0] is server:
                        self.answered.set()
                    else:
                        client.sendall(data)

        threading.Thread(target=reply, daemon=True).start()
        with client, contextlib.suppress(OSError):
            while data := client.recv(1 << 16):
                if self.word and self.word in data:
                    self.word, self.held = None, (server, data)
                    return client.recv(1)
                server.sendall(data)
            server.shutdown(socket.SHUT_RDWR)
        server.close()

    def hold(self, word):
        self.held, self.answered, self.word = None, threading.Event(), word

    def deliver(self):
        server, data = self.held
        server.sendall(data)
        assert self.answered.wait(WAIT_S)
        server.shutdown(socket.SHUT_RDWR)
        server.close()


class Case(unittest.TestCase):
    def begin(self, n_nodes, *lines, options=()):
        self.cluster = self.enterContext(
            Cluster(CTL, PROGRAM, n_nodes, '--election-timeout-ms', '2s', *options)).start()
        self.ctl, self.node = self.cluster.ctl, self.cluster.nodes[0]
        self.redis = self.enterContext(Redis(self.cluster.dir, 'repl-backlog-size 64mb', *lines))
        self.source = [self.redis.url]

    def start(self, verb, *words, **how):
        process = self.ctl.start(f'import --quiet {verb}', *self.source, *words, **how)
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    def move(self, verb, *words, code=0, **how):
        """Return both outputs."""
        done = self.ctl.finish(self.start(verb, *words, **how), code)
        return done.stdout + done.stderr

    def state(self):
        flat = self.node.call('IMPORT')
        return dict(zip(flat[::2], flat[1::2]))

    def catch_up(self, follow):
        def has_caught_up():
            self.assertIsNone(follow.poll(), follow.returncode is not None and follow.communicate())
            wanted, state = self.redis.info(), self.state()
            position = [] if state['failure'] else state['position'].split()
            return position[:1] == [wanted['master_replid']] and int(position[1]) >= offset

        offset = int(self.redis.info()['master_repl_offset'])
        until(has_caught_up, 'the cluster has caught up')
        return follow

    def writable(self):
        """Whether the source and the cluster accept writes; this changes nothing."""
        try:
            self.redis.call('DEL', 'absent')
            source = True
        except redis.ResponseError as error:
            source = 'NOREPLICAS' not in str(error)
        return source, self.state()['phase'] in ('none', 'open', 'done')


class Failures(Case):
    def write(self, stop):
        for i in itertools.count():
            with contextlib.suppress(redis.ConnectionError, redis.ResponseError):
                pipe = redis.Redis(HOST, self.redis.port).pipeline(transaction=False)
                pipe.response_callbacks = {}
                for line in WRITES.format(i=i).split('|'):
                    pipe.execute_command(*line.split())
                pipe.execute_command('EVAL', SCRIPT, 2, 'times', 'scripts').execute()
                self.n_rounds += 1
            if stop.wait(0.01):
                return

    def go_on(self, follow):
        goal = self.n_rounds + 3
        until(lambda: self.n_rounds >= goal, 'Redis gets writes')
        return self.catch_up(follow)

    def test_each_write_takes_effect_once(self):
        self.begin(3)
        first, second = self.redis, self.enterContext(Redis(
            self.cluster.dir, f'replicaof {HOST} {self.redis.port}', 'repl-backlog-size 64mb'))
        until(lambda: second.info()['master_link_status'] == 'up', 'the replica is connected')
        self.source = [f'{second.url},{first.url}']
        fill(first.call)
        first.call('XGROUP', 'CREATE', 'x', 'g', 0, 'MKSTREAM')
        connect(first.port, 4)('SET', 'swapped', 1)
        stop, self.n_rounds = threading.Event(), 0
        writer = threading.Thread(target=self.write, args=(stop,))
        writer.start()
        self.addCleanup(stop.set)

        follow = self.go_on(self.start('--follow'))
        with self.assertRaisesRegex(Refusal, '^READONLY'):
            self.node.call('EVAL', "return redis.call('SET', 'k', 'v')", 0)
        self.assertIn('READONLY', self.ctl('FLUSHALL', code=3))
        self.assertIn('READONLY', self.ctl('BLPOP list:small 0', code=3))
        self.ctl('compact')
        n_copies = int(first.info()['sync_full'])

        # The cluster gets this lease after its first expiry.
        follow.send_signal(signal.SIGSTOP)
        first.call('EVAL', "redis.call('SET', 'lease', 1, 'PX', 50) redis.call('INCR', 'lease') "
                   "redis.call('PEXPIRE', 'lease', 9999999)", 0)
        time.sleep(0.1)
        follow.kill()
        follow = self.go_on(self.start('--follow'))
        self.cluster.leader().kill()
        self.cluster.start()
        self.go_on(follow)
        for line in first.call('CLIENT', 'LIST', 'TYPE', 'replica').decode().splitlines():
            first.call('CLIENT', 'KILL', 'ID', line.split()[0][3:])
        self.go_on(follow)
        self.assertEqual(int(first.info()['sync_full']), n_copies)

        until(lambda: second.info()['master_link_status'] == 'up', 'the replica is connected')
        first.call('FAILOVER', 'TO', HOST, second.port)
        until(lambda: first.info()['master_failover_state'] == 'no-failover'
              and first.info().get('master_link_status') == 'up', 'the roles are exchanged')
        self.redis = second
        self.go_on(follow)
        self.assertEqual(second.info()['sync_full'], '0')

        self.source = [second.url]
        self.assertIn('name all of them', self.move('--finish', code=3))
        self.source = [f'{second.url},{first.url}']
        self.assertIn('writes paused', self.move('--finish'))
        self.assertIn('finished', self.ctl.finish(follow).stdout)
        stop.set()
        writer.join()
        self.assertEqual(self.writable(), (False, True))
        self.assertEqual(first.call('CONFIG', 'GET', 'min-replicas-to-write')[1], b'1000')
        until(lambda: not second.call('EXISTS', 'short') and not self.node.call('EXISTS', 'short'))
        self.assertEqual(self.node.call('GET', 'lease'), '2')
        self.assertEqual(self.node.call('PFCOUNT', 'hll'), second.call('PFCOUNT', 'hll'))
        for db in 0, 3, 4, 5:
            found, wanted = ({**contents(connect(port, db), False, False), b'hll': None}
                             for port in (self.node.port, second.port))
            self.assertEqual(found.keys(), wanted.keys())
            self.assertEqual([key for key in wanted if found[key] != wanted[key]], [])
        self.ctl('wait-healthy --nodes 3 --same-hash')

        self.node.call('SET', 'new', 1)
        self.assertIn('clients have written', self.move('--abort', code=3))
        self.assertIn('finished already', self.move('--follow', code=3))
        second.kill()
        second.start()
        self.assertEqual(self.writable(), (False, True))


class OneNode(Case):
    def test_killed_finish_can_be_given_up_or_repeated(self):
        self.begin(1, 'min-replicas-max-lag 0', 'repl-diskless-sync no')
        self.redis.call('SET', 'k', 'v')
        settings = self.redis.call('CONFIG', 'GET', 'min-replicas-*')
        node, source = (self.enterContext(Tap(end.port)) for end in (self.node, self.redis))
        self.source = [f'redis://{source.address}']

        # After Ctrl-C, the source accepts writes, and the late OPEN is refused.
        follow = self.catch_up(self.start('--follow'))
        node.hold(b'OPEN')
        finish = self.start('--finish', at=[node.address])
        until(lambda: node.held, '--finish sends OPEN')
        self.assertEqual(self.writable(), (False, False))
        finish.send_signal(signal.SIGINT)
        self.assertIn('the source accepts writes', self.ctl.finish(finish, 130).stderr)
        node.deliver()
        self.assertEqual(self.writable(), (True, False))
        follow.kill()
        until(lambda: int(self.redis.info()['connected_slaves']) == 0, '--follow has left')

        for tap, word, is_late, verb in (
                (node, b'STOP', False, '--abort'), (source, b'\n1000\r', False, '--abort'),
                (node, b'OPEN', True, '--abort'), (node, b'OPEN', False, '--abort'),
                (source, b'REWRITE', False, '--abort'), (node, b'keyspace', False, '--finish')):
            follow = self.catch_up(self.start('--follow'))
            # The copy can be complete before --follow has connected. --finish would then
            # follow the source itself, and compete with it.
            until(lambda: int(self.redis.info()['connected_slaves']) > 0, '--follow is connected')
            tap.hold(word)
            finish = self.start('--finish', at=[node.address])
            until(lambda: tap.held or finish.poll() is not None, f'--finish sends {word}')
            self.assertTrue(tap.held, tap.held or finish.communicate())
            finish.kill()
            follow.kill()
            if not is_late:
                tap.deliver()
            self.assertNotEqual(self.writable(), (True, True))
            self.move(verb)
            if is_late:
                tap.deliver()
            if verb == '--abort':
                self.assertEqual(self.redis.call('CONFIG', 'GET', 'min-replicas-*'), settings)
                self.assertNotIn('1000', (self.redis.dir / 'redis.conf').read_text().split())
                self.assertEqual((self.state()['phase'], self.node.call('DBSIZE')), ('none', 0))
        self.assertEqual((self.writable(), self.node.call('GET', 'k')), ((False, True), 'v'))
        self.assertEqual(json.loads(self.ctl('import --finish -o json', *self.source))['keys'], 1)

    def test_what_a_node_cannot_take_is_named(self):
        self.begin(1, 'databases 20', 'enable-debug-command yes', 'repl-backlog-size 16kb')
        high = connect(self.redis.port, 17)
        high('SET', 'far', 1)
        self.assertIn("key 'far' of database 17", self.move('--follow', code=3))
        self.assertEqual(self.state()['phase'], 'none')
        high('FLUSHDB')
        follow = self.catch_up(self.start('--follow'))
        high('SET', 'later', 1)
        self.assertIn("SET on key 'later' of database 17", self.ctl.finish(follow, 3).stderr)
        self.assertIn("'later'", self.move('--finish', code=3))
        high('FLUSHDB')

        # The backlog is overrun while no program follows.
        self.catch_up(self.start('--follow')).kill()
        for i in range(50):
            self.redis.call('SET', 'k', str(i) * 2000)
        follow = self.catch_up(self.start('--follow'))
        self.assertEqual(self.node.call('GET', 'k'), '49' * 2000)

        # DEBUG POPULATE sends nothing to replicas.
        self.redis.call('DEBUG', 'POPULATE', 1, 'hidden')
        self.assertIn('database 0 has 1 keys', self.move('--finish', code=3))
        self.assertEqual(self.writable(), (True, False))
        self.ctl.finish(follow, 3)
        self.redis.call('SET', 'k', 'v')
        follow = self.catch_up(self.start('--follow'))
        self.redis.call('EVAL', "redis.set_repl(redis.REPL_NONE) redis.call('MSET', 'k', 'w', "
                        "'hidden:0', 'w')", 0)
        self.assertIn('differs from the source', self.move('--finish', code=3))
        self.ctl.finish(follow, 3)

        follow = self.catch_up(self.start('--follow'))
        self.redis.call('EVAL', "redis.call('SET', 'a', 1) redis.call('XGROUP', 'CREATE', 'queue', "
                        "ARGV[1], 0, 'MKSTREAM') redis.call('SET', 'b', 1)", 0, 'g' * 5000)
        self.assertIn("XGROUP on key 'queue'", self.ctl.finish(follow, 3).stderr)
        self.move('--abort')
        self.node.call('SET', 'own', 1)
        self.assertIn('needs an empty cluster', self.move('--follow', code=3))

    def test_restore_that_a_node_would_misread_is_named(self):
        self.begin(1)
        follow = self.catch_up(self.start('--follow'))
        self.redis.call('RPUSH', 'list', 'w' * 16378, 'a')
        self.redis.call('RESTORE', 'copy', 0, self.redis.call('DUMP', 'list'))
        self.catch_up(follow)
        self.redis.call('RESTORE', 'short', 0, payload(b'\x12' + short_trailer(16378), 10))
        until(lambda: follow.poll() is not None, '--follow stops')
        self.assertRegex(self.ctl.finish(follow, 3).stderr, "key 'short'.*form of Redis 8.8")

    def test_mark_of_bless_is_skipped(self):
        self.begin(1, 'rename-command APPEND BLESS')  # the name of Redis 8.12
        follow = self.catch_up(self.start('--follow'))
        self.redis.call('BLESS', 'SET', 'k')
        self.redis.call('SET', 'later', 1)
        self.catch_up(follow)
        self.assertIsNone(follow.poll())

    def test_early_abort_ends_the_move(self):
        self.begin(1)
        self.redis.call('SET', 'k', 'v')
        self.redis.process.send_signal(signal.SIGSTOP)
        follow = self.start('--follow')
        until(lambda: self.state()['phase'] == 'copying', '--follow waits for the keys')
        self.assertIn('is given up', self.move('--abort'))
        self.redis.process.send_signal(signal.SIGCONT)
        self.ctl.finish(follow, 3)
        self.assertEqual((self.state()['phase'], self.node.call('DBSIZE')), ('none', 0))

    def test_move_is_no_replica_and_happens_once(self):
        self.begin(1)
        follow = self.catch_up(self.start('--follow'))
        self.redis.call('RPUSH', 'jobs', 'job')
        self.catch_up(follow)
        self.assertEqual(self.redis.call('WAIT', 1, 300), 0)
        take = 'ONCE', 'token', 'LPOP', 'jobs'
        with self.assertRaisesRegex(Refusal, '^READONLY'):
            self.node.call(*take)
        self.move('--finish')
        self.assertEqual(self.node.call(*take), 'job')
        self.assertIn('finished already', self.move('--follow', code=3))
        self.assertEqual(self.node.call('DBSIZE'), 0)

    def test_full_memory_and_empty_source_lose_no_write(self):
        self.begin(1)
        follow = self.catch_up(self.start('--follow'))
        self.ctl('config set memory-max 1m')
        for _ in range(3):
            self.redis.call('APPEND', 'k', 'x' * 1500000)
            self.redis.call('INCR', 'n')
        self.assertIn('OOM', next(line for line in follow.stderr if 'for the cluster' in line))
        self.ctl('config set memory-max 100m')
        self.catch_up(follow)

        # Redis restarts without its keys.
        self.redis.kill()
        self.redis.start()
        self.assertIn('IMPORT RELEASE', self.ctl.finish(follow, 3).stderr)
        self.ctl('exec IMPORT RELEASE')
        self.assertEqual((self.node.call('STRLEN', 'k'), self.node.call('INCR', 'n')), (4500000, 4))

    def test_login_and_tls_succeed(self):
        self.begin(1)
        folder, port = self.cluster.dir, free_port()
        key, cert, password = (folder / name for name in ('key', 'cert', 'password'))
        subprocess.run([*'openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes '
                        f'-subj /CN=old -addext subjectAltName=IP:{HOST}'.split(),
                        '-keyout', key, '-out', cert], check=True, capture_output=True)
        password.write_text('secret\n')
        self.redis = self.enterContext(Redis(
            folder, f'tls-port {port}', f'tls-cert-file {cert}', f'tls-key-file {key}',
            f'tls-ca-cert-file {cert}', 'user reader on >secret ~* +@read +@connection +info',
            'user mover on >secret ~* +@read +@connection +info +psync +replconf +config'))
        self.redis.call('SET', 'k', 'v' * 100000)

        self.source = [f'redis://reader:secret@{HOST}:{self.redis.port}']
        self.assertIn('concordctl export', self.move('--follow', code=3))
        self.ctl('import', data=self.ctl('export --all-dbs', at=self.source))
        self.assertEqual(self.node.call('DEL', 'k'), 1)

        self.source = [f'rediss://{HOST}:{port}', '--source-user', 'mover',
                       '--source-password-file', password, '--source-cert', cert,
                       '--source-key', key]
        self.assertIn('--source-cacert', self.move('--follow', code=3))
        self.source += ['--source-cacert', cert]
        self.catch_up(self.start('--follow')).kill()
        self.redis.call('APPEND', 'k', 'w' * 100000)
        self.move('--finish')
        self.assertEqual(self.node.call('GET', 'k'), 'v' * 100000 + 'w' * 100000)


class NoHarm(Case):
    def notes(self):
        """Return what --follow prints until it has caught up."""
        follow = self.catch_up(self.ctl.start('import --follow', *self.source))
        follow.kill()
        return follow.communicate()[1]

    def restart(self):
        self.redis.kill()
        self.redis.start()

    def test_backlog_above_maxmemory_is_rejected(self):
        self.begin(1, 'maxmemory 20mb', 'maxmemory-policy allkeys-lru')
        self.assertIn('lower repl-backlog-size', self.move('--follow', code=3))
        self.assertEqual(self.redis.info()['repl_backlog_active'], '0')
        self.assertEqual(self.writable(), (True, True))
        self.redis.call('CONFIG', 'SET', 'repl-backlog-size', '1mb', 'min-replicas-to-write', 1)
        self.assertRegex(self.notes(), '(?s)maxmemory.*fork.*evicts.*cluster does not evict.*'
                         'clocks.*its rights.*by one')

    def test_missing_commands_are_named_at_the_start(self):
        self.begin(1)
        self.assertNotRegex(self.notes(), 'lacks|does not evict')
        self.redis.call('FUNCTION', 'LOAD',
                        "#!lua name=l\nredis.register_function('f', function() return 1 end)")
        self.redis.call('FCALL', 'f', 0)
        self.assertCountEqual(re.findall('lacks the command (.*?),', self.notes()),
                              ['fcall', 'function|load'])

    def test_functions_stop_the_switch_unless_partial(self):
        self.begin(1)
        self.catch_up(self.start('--follow'))
        self.redis.call('FUNCTION', 'LOAD',
                        "#!lua name=l\nredis.register_function('f', function() return 1 end)")
        self.assertIn('has 1 functions', self.move('--finish', code=3))
        self.assertEqual(self.writable(), (True, False))
        self.move('--finish --partial')
        self.assertEqual(self.writable(), (False, True))

    def test_rdb_export_during_a_move_needs_partial(self):
        self.begin(1)
        self.catch_up(self.start('--follow'))
        file = self.cluster.dir / 'early.rdb'
        self.assertIn('a move was in progress', self.ctl('export', file, code=3))
        self.ctl('export --partial', file)

    def test_trim_whose_result_redis_hides_stops_the_move(self):
        self.begin(1, 'enable-debug-command yes')
        for line in 'XTRIM x MINID = 1-0 LIMIT 9 ACKED', 'XADD x DELREF MINID = 1-0 9-0 f v':
            follow = self.catch_up(self.start('--follow'))
            for exact in 'XADD y MINID = 1 1 ACKED v', 'XTRIM y MINID 1 ACKED':
                self.redis.call('DEBUG', 'REPLICATE', *exact.split())
            self.redis.call('DEBUG', 'REPLICATE', *line.split())
            self.assertRegex(self.ctl.finish(follow, 3).stderr, "key 'x'.*without ~")
            self.move('--abort')

    def test_advised_backlog_fits_into_maxmemory(self):
        self.begin(1, 'maxmemory 4mb', 'repl-backlog-size 16kb')
        follow = self.catch_up(self.start('--follow'))
        timer = threading.Timer(WAIT_S, follow.kill)
        timer.start()
        self.addCleanup(timer.cancel)
        next(line for line in follow.stderr if 'caught up' in line)
        for _ in range(100):
            self.redis.call('SET', 'k', 'x' * 30000)
        self.assertIn('lacks the memory', next(line for line in follow.stderr if 'minute' in line))

    def test_wrong_clock_is_reported(self):
        self.begin(1)
        library = self.cluster.dir / 'clock.so'
        subprocess.run(['cc', '-shared', '-fPIC', '-o', library,
                        Path(__file__).parents[1] / 'releases/clock.c'], check=True)
        self.node.kill()
        asan = os.environ.get('ASAN_OPTIONS', '') + ':verify_asan_link_order=0'
        with mock.patch.dict(os.environ, LD_PRELOAD=str(library), CLOCK_SHIFT_S='100',
                             ASAN_OPTIONS=asan):
            self.cluster.start()
        self.assertIn('too early', self.notes())

    def test_missing_rights_are_reported(self):
        self.begin(1)
        self.source = [f'redis://mover:secret@{HOST}:{self.redis.port}']
        for right in 'config|set', 'hmget':
            self.redis.call('ACL', 'SETUSER', 'mover', 'on', '>secret', '~*', '+@all', f'-{right}')
            self.assertIn(right, self.notes().split('--finish would fail')[1])
            self.move('--abort')

    def test_shutdown_is_not_delayed(self):
        self.begin(1, 'save 3600 1', 'shutdown-timeout 3600', 'repl-ping-replica-period 3600')
        follow = self.catch_up(self.start('--follow'))
        self.redis.call('RPUSH', 'jobs', *range(100))
        self.redis.process.terminate()
        self.assertEqual(self.redis.process.wait(WAIT_S), 0)
        self.redis.start()
        self.assertEqual(self.redis.call('RPUSH', 'jobs', 'new'), 101)
        self.catch_up(follow)
        self.assertEqual(self.node.call('LLEN', 'jobs'), 101)

        # Nor while the link waits for the RDB file.
        self.move('--abort')
        self.ctl.finish(follow, 3)
        self.redis.call('CONFIG', 'SET', 'repl-diskless-sync-delay', 3600)
        self.start('--follow')
        until(lambda: 'wait_bgsave' in self.redis.info().get('slave0', ''), 'the link waits')
        self.redis.process.terminate()
        self.assertEqual(self.redis.process.wait(WAIT_S), 0)

    def test_source_with_older_data_is_rejected(self):
        self.begin(1)
        self.redis.call('RPUSH', 'jobs', 'saved')
        for words in (), ('--discard-copy',):
            follow = self.catch_up(self.start('--follow', *words))
            until(lambda: self.redis.info()['rdb_bgsave_in_progress'] == '0', 'the fork exits')
            self.redis.call('SAVE')
            self.redis.call('RPUSH', 'jobs', 'lost')
            self.catch_up(follow)
            self.restart()
            self.redis.call('SET', 'more', 'x' * 1000)
            self.assertIn('only copy', self.ctl.finish(follow, 3).stderr)
            for verb in '--follow', '--finish', '--abort':
                self.move(verb, code=3)
            self.assertEqual(self.redis.info()['sync_full'], '0')
            self.assertEqual(self.node.call('LRANGE', 'jobs', 0, -1), ['saved', 'lost'])

    def test_partial_copy_is_replaced_only_from_its_history(self):
        self.begin(1)
        self.redis.call('RPUSH', 'jobs', 'a', 'b')
        self.notes()
        self.move('--abort')
        node = self.enterContext(Tap(self.node.port))
        for _ in range(2):
            node.hold(self.redis.info()['master_replid'].encode())
            follow = self.start('--follow', at=[node.address])
            until(lambda: node.held, '--follow sends the end of the copy')
            follow.kill()
        self.restart()
        self.redis.call('RPUSH', 'jobs', 'new')
        for verb in '--follow', '--abort', '--keep-copy':
            self.assertIn('concordctl export', self.move(verb, code=3))
        saved = self.ctl('export --all-dbs')
        self.move('--abort --discard-copy')
        self.ctl('import', data=saved)
        self.assertEqual(self.node.call('LRANGE', 'jobs', 0, -1), ['a', 'b'])

    def test_abort_without_source_keeps_the_copy(self):
        self.begin(1)
        self.redis.call('SET', 'k', 'v')
        self.catch_up(self.start('--follow'))
        self.move('--finish')
        self.redis.kill()
        self.assertIn('only copy', self.move('--abort', code=5))
        self.redis.start()
        self.assertIn('only copy', self.move('--abort', code=3))
        self.assertEqual((self.writable(), self.node.call('GET', 'k')), ((False, True), 'v'))
        self.redis.kill()
        self.assertIn('if that server returns', self.move('--abort --discard-copy'))
        self.assertEqual((self.state()['phase'], self.node.call('DBSIZE')), ('none', 0))

    def test_keep_copy_opens_the_cluster_only_without_the_source(self):
        self.begin(1)
        replica = self.enterContext(Redis(self.cluster.dir, f'replicaof {HOST} {self.redis.port}'))
        self.source = [f'{self.redis.url},{replica.url}']
        self.assertIn('no copy', self.move('--keep-copy', code=3))
        self.redis.call('SET', 'n', 1)
        follow = self.catch_up(self.start('--follow'))
        self.assertIn('run --finish', self.move('--keep-copy', code=3))
        self.move('--keep-copy --discard-copy', code=2)
        self.redis.call('CONFIG', 'SET', 'repl-ping-replica-period', 1)
        mistyped = self.ctl.run(f'import redis://{HOST}:{free_port()} --keep-copy', code=3)
        self.assertIn('still copying', mistyped.stderr)

        self.restart()
        self.assertIn('--keep-copy', self.ctl.finish(follow, 3).stderr)
        self.assertIn(f'{self.redis.port} still accepts', self.move('--keep-copy', code=3))
        self.redis.kill()
        replica.process.send_signal(signal.SIGSTOP)
        self.assertIn(f'{replica.port} still accepts', self.move('--keep-copy', code=3))
        self.assertEqual(self.state()['phase'], 'following')

        replica.kill()
        self.assertIn('use --keep-copy', self.move('--finish', code=5))
        self.assertIn('kept 1 keys', self.move('--keep-copy'))
        self.assertEqual(self.node.call('INCR', 'n'), 2)
        self.assertIn('already', self.move('--keep-copy'))

    def test_foreign_or_repeated_replica_is_rejected(self):
        self.begin(1)
        other = self.enterContext(Redis(self.cluster.dir))
        first, second, foreign = replicas = [
            self.enterContext(Redis(self.cluster.dir, f'replicaof {HOST} {master.port}'))
            for master in (self.redis, self.redis, other)]
        until(lambda: all(r.info()['master_link_status'] == 'up' for r in replicas))
        self.assertIn('lacks replicas', self.notes())
        alias = self.enterContext(Tap(first.port)).address
        for url, code, text in ((foreign.url, 3, 'replication id'),
                                (f'redis://{alias}', 3, 'lacks replicas'),
                                (second.url, 0, 'moved')):
            self.source = [f'{self.redis.url},{first.url},{url}']
            self.assertIn(text, self.move('--finish', code=code))

    def test_finish_with_large_elements_succeeds(self):
        self.begin(1, options=('--request-bytes-max', '32m'))
        for i in range(8):
            self.redis.call('RPUSH', 'uploads', str(i) * 4300000)
        self.catch_up(self.start('--follow'))
        self.move('--finish')


unittest.main()
