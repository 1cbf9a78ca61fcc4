#!/usr/bin/python3
"""concordkv-bench finds the jobs that a server drops, repeats or invents, and blames no
Redis for a wrong address or an eviction. By the recipe of
docs/MEASURING.md, it counts what a primary of Redis loses when it is cut off.
REDIS_PROGRAM=valkey-check-rdb runs that recipe on Valkey. Argument: the program."""
import collections
import contextlib
import json
import os
import re
import select
import signal
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import xml.etree.ElementTree as tree
from pathlib import Path

from testbed import HOST, WAIT_S, ConfiguredRedis, Redis, free_port, until

BENCH = Path(sys.argv.pop(1)).resolve()
MANUAL = Path(__file__).resolve().parents[2] / 'docs/MEASURING.md'
NO_JOB = b'$-1'


def bulk(text):
    return b'$%d\r\n%s' % (len(text), text)


class Server(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, handler):
        super().__init__((HOST, 0), handler)
        self.port = self.server_address[1]
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class Queues(Server):
    """Lists for one client. `flaws` maps a command and its number to a function, which gets the
    list and the correct reply, and returns the reply; None closes the connection."""

    def __init__(self, flaws):
        self.flaws, self.counts = flaws, collections.Counter()
        self.lists = collections.defaultdict(list)
        super().__init__(self.Handler)

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            while head := self.rfile.readline():
                words = [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2]
                         for _ in range(int(head[1:]))]
                if (reply := self.server.answer(words[0].decode(), *words[1:])) is None:
                    return
                self.wfile.write(reply + b'\r\n')

    def answer(self, command, *words):
        if command == 'INFO':
            return bulk(b'redis_version:7.2.4\r\nvalkey_version:8<b>&\x1b\r\naof_enabled:0\r\n')
        if command == 'DEL':
            return b':%d' % len([self.lists.pop(key) for key in words if key in self.lists])
        if command not in ('RPUSH', 'LPOP'):
            return b'+OK'
        jobs = self.lists[words[0]]
        jobs += words[1:]
        if command == 'LPOP' and not jobs:
            return self.flaws.get('empty', NO_JOB)
        reply = bulk(jobs.pop(0)) if command == 'LPOP' else b':%d' % len(jobs)
        self.counts[command] += 1
        flaw = self.flaws.get((command, self.counts[command])) or self.flaws.get(command)
        return flaw(jobs, reply) if flaw else reply


def drop(jobs, reply):
    jobs.pop()
    return reply


def repeat(jobs, reply):
    jobs.append(jobs[-1])
    return reply


def invent(jobs, reply):
    jobs.append(b'999999999:'.ljust(100, b'x'))
    return reply


def hang_up(*_):
    return None


def refuse(*_):
    return b'-ERR refused'


class Cable(Server):
    """Forwards connections to a port until `is_cut` is set, and then discards their data."""

    def __init__(self, target):
        self.target, self.is_cut = target, False
        super().__init__(self.Handler)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), \
                    socket.create_connection((HOST, self.server.target)) as far:
                other = {far: self.request, self.request: far}
                while data := (ready := select.select(other, [], [])[0][0]).recv(65536):
                    if not self.server.is_cut:
                        other[ready].sendall(data)


class Case(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def begin(self, *options):
        with open(self.dir / 'printed', 'w') as file:
            self.bench = self.enterContext(subprocess.Popen(
                [BENCH, *options, '--timeout', f'{WAIT_S}s', '--warm-up', '0'], cwd=self.dir,
                stdout=file, stderr=file))
        self.addCleanup(self.bench.kill)
        self.await_text('measuring')

    def await_text(self, text):
        until(lambda: text in (self.dir / 'printed').read_text(), f'the benchmark prints {text}')

    def finish(self, code, folder='out'):
        self.bench.send_signal(signal.SIGINT)
        self.assertEqual(self.bench.wait(2 * WAIT_S), code, (self.dir / 'printed').read_text())
        self.text = (self.dir / folder / 'report.txt').read_text()
        self.chart = list(tree.parse(self.dir / folder / 'chart.svg').getroot().itertext())
        return json.loads((self.dir / folder / 'report.json').read_text())


class Controls(Case):
    def connect(self, flaws, *options):
        self.server = self.enterContext(Queues(flaws))
        self.begin('-e', f'{HOST}:{self.server.port}', '--no-watch', '--connections', '1',
                   '--out', 'out', *options)

    def start(self, flaws, *options, mix='push=60,pop=40'):
        self.connect(flaws, '--rate', '1000', '--mix', mix, '--until-stopped', *options)
        first = self.server.counts['RPUSH']
        until(lambda: self.server.counts['RPUSH'] > first + 40, 'jobs are pushed')

    def check(self, flaws, code, *options, **counts):
        self.start(flaws, *options)
        jobs = self.finish(code)['jobs']
        self.assertGreater(jobs.pop('pushed'), 30)
        self.assertEqual({name: n for name, n in jobs.items() if n}, counts)
        self.assertFalse(self.server.lists)

    def test_correct_server_passes_and_is_named(self):
        self.check({}, 0)
        heading = [r'Valkey 8<b>&\x1b on 1 node: sync off (no AOF).',
                   'Load: 1000 requests/s on 1 connection to all endpoints; push=60,pop=40.',
                   'Values: 100 bytes (records), in 4 lists.']
        self.assertEqual(self.text.splitlines()[:3], heading)
        self.assertIn(' '.join(heading), ' '.join(self.chart))
        self.assertNotIn('stale reads', self.text)

    def test_dropped_job_fails(self):
        self.check({('RPUSH', 5): drop}, 1, lost=1)
        self.assertRegex(self.text, r'FAILED.*\nJobs: \d+ pushed, 1 lost, 0 delivered twice')

    def test_repeated_job_fails(self):
        self.check({('RPUSH', 5): repeat}, 1, delivered_twice=1)

    def test_invented_job_fails(self):
        self.check({('RPUSH', 5): invent}, 1, never_pushed=1)

    def test_refused_push_that_appears_fails(self):
        self.check({('RPUSH', 5): refuse}, 1, never_pushed=1)

    def test_unknown_push_and_pop_are_reported(self):
        self.check({('RPUSH', 30): hang_up, ('LPOP', 1): hang_up}, 0, '--seed', '1',
                   unknown_pops=1, of_unknown_pops=1)
        self.assertIn('Passed, but pops with an unknown outcome may have taken jobs', self.text)

    def test_plain_retries_lose_and_repeat_jobs(self):
        self.check({('RPUSH', 30): hang_up, ('LPOP', 1): hang_up}, 1, '--seed', '1',
                   '--retry', 'plain', lost=1, delivered_twice=1)

    def test_lists_without_end_fail(self):
        self.start({'empty': bulk(b'junk')})
        self.assertIn('could not be drained', self.finish(1)['failure'])

    def test_drain_that_does_not_finish_fails(self):
        self.start({'LPOP': refuse, 'empty': refuse()}, '--setup-rate', '5', mix='push=1')
        self.bench.send_signal(signal.SIGINT)
        self.await_text('first error')
        self.assertGreater(self.finish(2)['jobs']['not_drained'], 0)
        self.assertIn('Undecided: the lists were not drained', self.text)
        self.assertFalse(self.server.lists)

    def test_interrupted_drain_waits_for_its_pops(self):
        def interrupt(_, reply):
            self.bench.send_signal(signal.SIGINT)
            time.sleep(0.2)
            return reply

        self.start({('LPOP', 1): interrupt}, '--retry', 'plain', mix='push=1')
        jobs = self.finish(2)['jobs']
        self.assertEqual(jobs['unknown_pops'], 0)
        self.assertGreater(jobs['not_drained'], 0)
        self.assertRegex(subprocess.check_output([BENCH, '--compare', 'out', 'out', '--out', 'out'],
                                                 cwd=self.dir, text=True), '\ncheck +undecided ')

    def test_run_without_pushes_claims_no_delivery(self):
        self.connect({}, '--mix', 'pop=1', '--until-stopped')
        until(lambda: len(self.server.lists) == 4, 'each list is popped')
        self.finish(0)
        self.assertIn('Passed, but no job was pushed', self.text)

    def test_duration_that_is_too_long_at_full_speed_is_reported(self):
        self.connect({}, '--mix', 'push=1,pop=1', '--think-time', '2ms', '--duration', '8000h')
        self.await_text('this one will fail after about')

    def test_report_survives_a_history_that_does_not_fit(self):
        (self.dir / 'out').mkdir()
        (self.dir / 'out/history.jsonl').symlink_to('/dev/full')
        self.start({})
        self.assertNotIn('valid', self.finish(2))
        self.await_text('history.jsonl: No space left')
        self.await_text('Not checked: the history was not saved')
        self.assertFalse((self.dir / 'out/history.jsonl').exists())


class Sentinel(ConfiguredRedis):
    def command(self, *options):
        return super().command('--sentinel', *options)


class Servers(Case):
    LOAD = '--rate', '500', '--keys', '20', '--mix', 'get=1,incr=1,push=2,pop=1', '--out', 'out'

    def start(self, server):
        self.enterContext(server).start()
        until(server.info, 'Redis answers')
        return server

    def start_pair(self, *options):
        primary = self.start(Redis(self.dir, '--repl-diskless-sync-delay', 0, *options))
        replica = self.start(Redis(self.dir, '--replicaof', HOST, primary.port, *options,
                                   label='replica'))
        until(lambda: replica.info()['master_link_status'] == 'up', 'the replica follows')
        return primary, replica

    def measure(self, *servers):
        self.begin('-e', ','.join(s.address for s in servers), *self.LOAD, '--until-stopped')

    def await_load(self, server):
        def count():
            return int(server.info()['total_commands_processed']), server.call('DBSIZE')

        first = count()[0]
        until(lambda: count()[0] > first + 500 and count()[1] > 0, 'the load arrives')

    def test_servers_that_cannot_take_the_load_are_refused(self):
        primary, replica = self.start_pair()
        sentinel = self.start(Sentinel(self.dir, f'sentinel monitor m {HOST} {primary.port} 1'))
        shard = self.start(Redis(self.dir, '--cluster-enabled', 'yes', '--cluster-port',
                                 free_port(), label='shard'))
        other = self.start(Redis(self.dir, label='other'))
        for servers, cause in (([sentinel], 'is a Sentinel'), ([shard], 'Redis Cluster'),
                               ([replica], f'also give the primary, {primary.address}'),
                               ([primary, other], '2 endpoints are primaries'),
                               ([primary, replica, other], '2 endpoints are primaries')):
            done = subprocess.run([BENCH, '-e', ','.join(s.address for s in servers), *self.LOAD],
                                  cwd=self.dir, text=True, capture_output=True, timeout=120)
            self.assertEqual(done.returncode, 2)
            self.assertIn(cause, done.stderr)
        for server in primary, shard, other:
            self.assertNotIn('cmdstat_set', server.info('commandstats'))

    def test_primary_with_a_replica_and_without_config_is_measured(self):
        primary, replica = self.start_pair('--rename-command', 'CONFIG', '')
        self.measure(replica, primary)
        self.await_load(primary)
        self.assertGreater(self.finish(0)['usage']['follower']['peak_memory_bytes'], 0)

    def test_restarted_primary_is_not_followed(self):
        primary, replica = self.start_pair()
        self.measure(primary, replica)
        primary.kill()
        replica.call('REPLICAOF', 'NO', 'ONE')
        self.await_text('node 2 leads after node 1')
        primary.start()
        until(lambda: 'cmdstat_role' in primary.info('commandstats'), 'the benchmark asks it')
        self.await_load(replica)
        self.assertNotIn('cmdstat_incr', primary.info('commandstats'))
        self.assertNotIn('node 1 leads', (self.dir / 'printed').read_text())

    def test_evicted_keys_are_not_lost_writes(self):
        cache = self.start(Redis(self.dir, '--maxmemory-policy', 'allkeys-random',
                                 '--masterauth', 'sesame'))
        self.measure(cache)
        self.await_load(cache)
        cache.call('CONFIG', 'SET', 'maxmemory', 1)
        until(lambda: int(cache.info()['evicted_keys']) > 20, 'Redis evicts')
        cache.call('CONFIG', 'SET', 'maxmemory', 0)
        report = self.finish(2)
        self.assertGreater(report['evicted_keys'], 20)
        self.assertIsNone(report['writes_lost'])
        self.assertIn('Undecided: the server has evicted keys', self.text)
        self.assertNotIn('writes lost', self.text)
        self.assertEqual(report['node_options']['end'][0]['maxmemory-policy'], 'allkeys-random')
        self.assertNotIn('sesame', json.dumps(report))


class Recipe(Case):
    def test_primary_that_is_cut_off_loses_writes_and_jobs(self):
        def offset(server):
            return int(server.info('replication')['master_repl_offset'])

        def start(server):
            self.enterContext(server).start()
            until(server.info, 'Redis answers')
            return server

        primary = start(Redis(self.dir, '--repl-diskless-sync-delay', 0, label='primary'))
        cable = self.enterContext(Cable(primary.port))
        replica = start(Redis(self.dir, '--replicaof', HOST, cable.port, label='replica'))
        until(lambda: replica.info()['master_link_status'] == 'up', 'the replica follows')
        sentinel = start(Sentinel(self.dir, f'sentinel monitor main {HOST} {cable.port} 1',
                                  'sentinel down-after-milliseconds main 600000',
                                  'sentinel failover-timeout main 5000'))
        until(lambda: 'ok' in sum(sentinel.call('SENTINEL', 'REPLICAS', 'main'), []),
              'Sentinel knows the replica')

        recipe = re.search(r'^    concordkv-bench (-e redis1:6379,redis2:6379 (.*\\\n)*.*)',
                           MANUAL.read_text(), re.M)[1]
        words = (recipe.replace('\\\n', '').replace('redis1:6379', primary.address)
                 .replace('redis2:6379', replica.address).split())
        self.begin(*words)
        cable.is_cut = True
        cut_at = offset(primary)
        until(lambda: offset(primary) > cut_at + 100_000, 'the primary accepts more writes')
        sentinel.call('SENTINEL', 'SET', 'main', 'down-after-milliseconds', 1000)
        self.await_text('node 2 leads after node 1')
        until(lambda: 'cmdstat_lpop' in replica.info() and offset(replica) > cut_at + 20_000,
              'the load has moved')
        report = self.finish(1, words[-1])

        info = primary.info()
        name = 'Valkey' if 'valkey' in os.environ.get('REDIS_PROGRAM', '') else 'Redis'
        self.assertEqual(self.text.splitlines()[0],
                         f'{name} {info[name.lower() + "_version"]} on 2 nodes: sync off (no AOF).')
        self.assertGreater(report['jobs']['lost'], 0)
        self.assertRegex(self.text, 'Acknowledged writes lost: at least [1-9]')
        self.assertNotIn('failure', report)
        self.assertEqual(replica.call('DBSIZE'), 0)


unittest.main()
