#!/usr/bin/python3
"""The life of keys, and TIME, on real nodes. Arguments: concordctl concordkv."""
import contextlib
import os
import subprocess
import time
import unittest
from pathlib import Path

from testbed import Cluster, Connection, Ctl, Gateway, Refusal, take_programs, until
from wrong_clock import ClockGateway, ClockNode

CTL, PROGRAM = take_programs()
HOUR_S = 3600
TIME = 'EVAL', "return redis.call('time')", 0


def microseconds(reply):
    return int(reply[0]) * 1000000 + int(reply[1])


def pipeline(node, *commands):
    with Connection(node.port) as connection:
        connection.send(*commands)
        return [connection.receive() for _ in commands]


def start(cluster):
    cluster.start()
    until(lambda: all(node.info()['feature_level'] == node.info()['feature_level_supported']
                      for node in cluster.nodes))
    return cluster


class SmallDiskNode(ClockNode):
    def command(self, *options):
        self.dir.mkdir()
        return ['unshare', '-rm', 'sh', '-c', 'mount -t tmpfs -o size=8m small "$0" && exec "$@"',
                self.dir, *super().command(*options)]


class Locks(unittest.TestCase):
    def test_time_rises_in_a_batch_and_through_a_failover(self):
        with Cluster(CTL, PROGRAM, 3) as c:
            gateway, leader = Gateway(start(c)), c.leader()
            replies = pipeline(leader, *[TIME] * 200) + pipeline(gateway, *[TIME] * 200)
            # The next leader knows of a time only from the log.
            self.assertGreaterEqual(int(c.leader().info()['raft_clock_ms']) + 3,
                                    microseconds(replies[-1]) // 1000)
            leader.kill()
            replies += pipeline(gateway, ['MULTI'], *[TIME] * 200, ['EXEC'])[-1]
            times = [*map(microseconds, replies)]
            self.assertEqual(times, sorted(set(times)))
            self.assertTrue(any(microseconds(gateway.call('TIME')) % 1000 for _ in range(20)))

    def test_lock_behind_a_slow_script_gets_its_whole_time(self):
        with Cluster(CTL, PROGRAM, 1, '--script-timeout-ms', '50s',
                     '--request-timeout-ms', '50s') as c:
            for server in Gateway(start(c)), c.nodes[0]:
                server.call('SET', 'n', 0)
                for i in range(20):  # until the script is slow on this machine
                    slow = f"for i = 1, {2 ** (22 + i)} do end return redis.call('incr', 'n')"
                    began = time.time()
                    replies = pipeline(server, TIME, ('EVAL', slow, 0), ('SETEX', 'k', HOUR_S, 1),
                                       *[('PEXPIRETIME', 'k')] * 10)
                    self.assertEqual(replies[1:3], [i + 1, 'OK'])
                    if replies[-1] - microseconds(replies[0]) // 1000 > HOUR_S * 1000 + 100:
                        break
                    self.assertLess(time.time() - began, 10, 'the key has aged during the script')

    def test_lock_after_a_sleep_of_the_machine_is_kept(self):
        # A paused virtual machine does not count its sleep in CLOCK_BOOTTIME.
        for asleep in True, False:
            with self.subTest(asleep), Cluster(CTL, PROGRAM, 3, '--election-timeout-ms', '2s',
                                               kind=ClockNode) as c:
                client = c.enter_context(Connection(Gateway(start(c)).port))
                client.call('SET', 'old', 1, 'EX', HOUR_S)
                for node in c.nodes:
                    node.freeze()
                for node in c.nodes:
                    node.shift(8 * HOUR_S, asleep)
                    node.resume()
                self.assertEqual(client.call('SET', 'lock', 1, 'NX', 'EX', HOUR_S), 'OK')
                self.assertIsNone(client.call('GET', 'old'))
                left_s = client.call('EXPIRETIME', 'lock') - time.time()
                self.assertEqual(round(left_s / HOUR_S), 9)

    def test_sleep_on_the_monotonic_clock_fails_no_request(self):
        with Cluster(CTL, PROGRAM, 3, '--election-timeout-ms', '5s', '--request-timeout-ms', '50s',
                     '--client-idle-timeout-ms', '50s', kind=ClockNode) as c:
            gateway, leader = ClockGateway(start(c)), c.leader()
            servers, followers = (gateway, leader), [n for n in c.nodes if n is not leader]
            writers, idlers, listeners, workers = (
                [c.enter_context(Connection(s.port)) for s in servers] for _ in range(4))
            for listener, worker in zip(listeners, workers):
                listener.call('SUBSCRIBE', 'news')
                worker.send(['BLPOP', 'jobs', HOUR_S])
            gateway.call('SET', 'old', 1, 'EX', HOUR_S)
            until(lambda: leader.info()['blocked_clients'] == '2')
            for node in followers:
                node.freeze()
            for writer in writers:
                before = leader.info()['raft_last_index']
                writer.send(['INCR', 'n'])
                until(lambda: leader.info()['raft_last_index'] != before)
            for server in servers:
                server.freeze()
            for server in *servers, *followers:
                server.shift(8 * HOUR_S, stopped=True)
            leader.resume()
            self.assertIsNone(workers[1].receive())  # so its timers have run
            for server in gateway, *followers:
                server.resume()
            self.assertEqual([writer.receive() for writer in writers], [1, 2])
            self.assertIsNone(workers[0].receive())
            self.assertEqual([idler.call('GET', 'old') for idler in idlers], [None, None])
            gateway.call('PUBLISH', 'news', 'awake')
            self.assertEqual([listener.receive()[-1] for listener in listeners], ['awake'] * 2)

    def test_read_of_an_expired_lock_names_the_full_disk(self):
        if subprocess.run(['unshare', '-rm', 'true']).returncode != 0:
            self.skipTest('cannot mount a tmpfs')
        with Cluster(CTL, PROGRAM, 1, kind=SmallDiskNode) as c:
            gateway, node = Gateway(start(c)), c.nodes[0]
            gateway.call('SET', 'lock', 1, 'EX', HOUR_S)
            node.call('SET', 'early', 1, 'EX', HOUR_S // 2)
            node.call('SET', 'other', 1)
            filler = Path(f'/proc/{node.process.pid}/root{node.dir}/filler')

            def is_full(size):
                with contextlib.suppress(OSError), filler.open('ab', 0) as file:
                    file.write(bytes(8 << 20))
                # These add no data, so they can use up the log.
                writes = [('EXPIRE', 'other', 100 * HOUR_S + i) if i % 2 else
                          ('DEL', os.urandom(size)) for i in range(100)]
                return all('NOSPACE' in str(reply) for reply in pipeline(node, *writes))
            for size in 1000, 1:
                until(lambda: is_full(size))
            node.call('CONFIG', 'SET', 'request-timeout-ms', 500)
            node.shift(HOUR_S - 600)
            node.inline('GET early')  # its sweep takes the last bytes, if it fits
            self.assertEqual(gateway.call('GET', 'lock'), '1')
            node.shift(2 * HOUR_S)
            self.assertRaisesRegex(Refusal, '^NOSPACE a key', gateway.call, 'GET', 'lock')
            filler.unlink()
            until(lambda: gateway.call('GET', 'lock') is None)

    def test_keys_of_a_dispute_survive_its_end(self):
        writes = ['SET a 1 EX 600', 'SETEX b 600 1', 'MSETEX 1 c 1 EX 600', 'EXPIRE d 600',
                  'GETEX e EX 600', 'HSETEX f EX 600 FIELDS 1 x 1', 'HEXPIRE g 600 FIELDS 1 x',
                  "EVAL redis.call('setex','h',600,1) 0",
                  "EVAL redis.call('restore','i',600000,redis.call('dump','a')) 0",
                  'EXPIRE y 0', 'HEXPIRE z 0 FIELDS 1 x']
        with Cluster(CTL, PROGRAM, 3, kind=ClockNode) as c:
            slow, good, late = start(c).nodes
            good.inline('MSET d 1 e 1 y 1', 'HSET g x 1', 'HSET z x 1')
            for node in c.nodes:
                node.kill()
            for node in good, late:
                node.shift(48 * HOUR_S)
            for node in slow.start(), good.start():
                node.until_logged('clock_disputed')
                until(lambda: round(int(node.info()['clock_dispute_ms']) / 1000 / HOUR_S) == 48)
                self.assertEqual(node.info()['clock_offset_ms'], '0')
            gateway = Gateway(c)
            replies = pipeline(gateway, *map(str.split, writes))
            self.assertEqual([r for r in replies if isinstance(r, Refusal)], [])
            self.assertEqual(gateway.call('EXISTS', 'y', 'z'), 0)
            # No node can foresee that this script calls TIME, so it does not wait.
            script = 'EVAL', "redis.call('incr', 'x') return redis.pcall(ARGV[1])", 0, 'time'
            for request in script, ('ONCE', 'token', *script):
                self.assertRaisesRegex(Refusal, '^TRYAGAIN', gateway.call, *request)
            ctl = Ctl(CTL, '--timeout', 1, at=[good])  # it waits that long for the third node
            until(lambda: 'no majority agrees' in ctl.run('doctor', code=None).stdout)
            for node in slow, good:
                node.call('CONFIG', 'SET', 'request-timeout-ms', '50s')
            waiting = c.enter_context(Connection(gateway.port))
            waiting.send(['DEL', 'x'], TIME, ['TIME'])
            until(lambda: '1' in [node.info()['blocked_clients'] for node in (slow, good)])
            late.start()
            self.assertEqual(waiting.receive(), 0)
            for reply in waiting.receive(), waiting.receive():
                self.assertGreater(int(reply[0]), time.time() + 47 * HOUR_S)
            self.assertEqual(sorted(gateway.call('KEYS', '*')), [*'abcdefghi'])
            self.assertLess(gateway.call('TTL', 'a'), 610)
            slow.until_logged('clock_wrong')
            good.until_logged('clock_agreed')


unittest.main()
