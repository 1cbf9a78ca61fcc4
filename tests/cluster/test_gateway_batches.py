#!/usr/bin/python3
"""The requests of a pipeline stay distinct, although a gateway logs them as one entry.

Arguments: concordctl, concordkv. The gateway is in the folder of concordkv."""
import json
import signal
import unittest

from testbed import Cluster, Connection, Ctl, Gateway, Node, member_list, take_programs, until

CTL, PROGRAM = take_programs()
TRANSACTION = [['MULTI'], ['SET', 'b', 1], ['SET', 'c', 1], ['EXEC']]
SCRIPT = [['EVAL', 'redis.call("SET", "b", 1) redis.call("SET", "c", 1)', 0]]


class Batches(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, 1)).start()
        self.ctl, self.node = Ctl(CTL), self.cluster.nodes[0]
        until(lambda: int(self.node.info()['feature_level']) >= 5)
        self.gateway = Gateway(self.cluster)
        self.client = self.connect()
        until(lambda: self.client.call('SET', 'old', 1))

    def connect(self):
        return self.enterContext(Connection(self.gateway.port))

    def send_batch(self, middle):
        first = ['GET' if middle == SCRIPT else 'PERSIST', 'a']  # scripts are batched with reads
        commands = [first, ['SET', 'a', 1], *middle, ['DEL', 'a'], ['SET', 'd', 1]]
        before = self.gateway.metric('batches_total')
        self.client.send(*commands)
        self.assertEqual([self.client.receive() for _ in commands][-2:], [1, 'OK'])
        self.assertEqual(self.gateway.metric('batches_total'), before + 1)

    def positions(self, source, *options):
        listing = json.loads(self.ctl('--output json inspect log', source, *options))
        return [row['position'] for row in listing['entries']]

    def restore(self, source, at, code=0):
        """Return the keys of the restored node, or the error."""
        with Node(PROGRAM, self.cluster.dir, label=f'{source.name}-{at}'.replace('/', '-')) as node:
            names = '--cluster-name', 'rescue', '--initial-cluster', member_list([node])
            output = self.ctl('restore', source, '--at', at, '--data-dir', node.dir, *names,
                              code=code)
            if code != 0:
                return output
            node.start(*names)
            return ' '.join(sorted(until(lambda: node.call('KEYS', '*'))))

    def back_up_batch(self, middle):
        """Return a continuous backup with the batch, and a plain one from before it."""
        backup, plain = self.cluster.dir / 'backup', self.cluster.dir / 'plain'
        self.cluster.ctl('backup', plain)
        tool = self.cluster.ctl.start('backup --follow --every 50ms', backup)
        self.addCleanup(tool.kill)
        until(lambda: int(self.node.info()['last_log_backup_time']) > 0)
        self.client.call('INCR', 'old')
        self.send_batch(middle)
        tool.send_signal(signal.SIGTERM)
        self.ctl.finish(tool, code=130)
        self.node.kill()
        return backup, plain

    def check_restore(self, middle, n):
        """The mistaken DEL is request n of its batch."""
        backup, plain = self.back_up_batch(middle)
        # A slow script ends its batch, and on a busy machine any script can be slow.
        for _ in range(3):
            if middle != SCRIPT or '/' in self.positions(backup, '--command', 'del')[0]:
                break
            self.setUp()
            backup, plain = self.back_up_batch(middle)
        for source in backup, self.node.dir:
            position, = self.positions(source, '--command', 'del')
            index = int(position.split('/')[0])
            self.assertEqual(position, f'{index}/{n}')
            self.assertRegex(self.ctl('inspect log --command del', source),
                             f'ENTRY\n +{position} [^\n;]*: DEL "a"\n')
            self.assertEqual(self.positions(source, '--match', '[bcd]', '--limit', 1),
                             [f'{index}/{n - 1}', f'{index}/{n + 1}'])
            for part, keys in (('/0', 'old'), (f'/{n - 2}', 'a old'), (f'/{n - 1}', 'a b c old'),
                               (f'/{n + 1}', 'b c d old'), ('.0', 'b c d old')):
                self.assertEqual(self.restore(source, f'{index}{part}'), keys)
            self.assertIn('no position', self.restore(source, f'{index}/{n + 2}', code=2))
            self.assertIn('--at ', self.restore(source, f'{index + 100}/1', code=1))
        single, = self.positions(self.node.dir, '--command', 'incr')
        self.assertIn('no position', self.restore(self.node.dir, f'{single}/1', code=2))
        self.assertIn('no log', self.restore(plain, position, code=1))

    def test_batch_with_a_transaction_is_restored_in_part(self):
        self.check_restore(TRANSACTION, 4)

    def test_batch_with_a_script_is_restored_in_part(self):
        self.check_restore(SCRIPT, 3)  # its entry omits the read

    def test_batch_with_select_is_listed_with_its_databases(self):
        self.send_batch([['SELECT', 2], ['DEL', 'b'], ['MULTI'], ['SELECT', 3], ['EXEC'],
                         ['DEL', 'c'], ['SELECT', 0]])
        self.node.stop()
        rows = json.loads(self.ctl('--output json inspect log --command del', self.node.dir))
        self.assertEqual([row.get('db', 0) for row in rows['entries']], [2, 3, 0])

    def test_batch_has_a_revision_and_a_change_for_each_write(self):
        for middle in TRANSACTION, SCRIPT:
            first = self.client.call('REVISION')
            self.send_batch(middle)
            changes = self.client.call('CHANGES', '', 'AFTER', first)[1]
            self.assertEqual([f'{at - first} {event} {key}' for at, event, key in changes],
                             ['1 set a', '2 set b', '2 set c', '3 del a', '4 set d'])
            self.assertEqual(self.client.call('CHANGES', '', 'AFTER', first + 2)[1], changes[3:])
            self.assertEqual([self.client.call('REVISION', k) - first for k in 'bcd'], [2, 2, 4])

    def test_batch_that_undoes_its_write_breaks_a_watch(self):
        for middle in TRANSACTION, SCRIPT:
            watchers = {key: self.connect() for key in ('a', 'old')}
            for key, watcher in watchers.items():
                for command in ['WATCH', key], ['MULTI'], ['SET', 'x', 1]:
                    watcher.call(*command)
            self.send_batch(middle)
            self.assertEqual([w.call('EXEC') for w in watchers.values()], [None, ['OK']])

    def test_script_at_its_time_limit_runs_once_and_fails_alone(self):
        self.node.call('CONFIG', 'SET', 'script-timeout-ms', 50)
        endless = 'redis.call("DEL", "a") while 1 do end'
        self.client.send(['INCR', 'a'], ['GET', 'a'], ['EVAL', endless, 0], ['INCR', 'a'])
        self.assertRegex(repr([self.client.receive() for _ in range(4)]),
                         r"^\[1, '1', Refusal.*time limit.*, 2]$")
        self.assertEqual(self.gateway.metric('batches_total'), 1)
        self.node.stop()
        self.assertEqual(self.node.logged().count('script_log'), 1)

    def test_transaction_with_an_endless_script_runs_once_and_fails_alone(self):
        endless = 'redis.log(redis.LOG_WARNING, "endless begins") while 1 do end'
        commands = [['INCR', 'a'], ['GET', 'a'], ['MULTI'], ['SELECT', 1], ['EVAL', endless, 0],
                    ['EXEC'], ['EVAL', 'return redis.call("INCR", "a")', 0]]
        for n, (timeout_ms, cause) in enumerate(((60000, 'SCRIPT KILL'), (50, 'time limit')), 1):
            self.node.call('CONFIG', 'SET', 'script-timeout-ms', timeout_ms)
            self.client.call('DEL', 'a')
            self.client.send(*commands)
            if n == 1:
                until(lambda: 'endless begins' in self.node.logged())
                self.node.call('SCRIPT', 'KILL')
            self.assertRegex(
                repr([self.client.receive() for _ in commands]),
                rf"^\[1, '1', 'OK', 'QUEUED', 'QUEUED', Refusal\(.EXECABORT .*{cause}.*, 2]$")
            self.assertEqual(self.gateway.metric('batches_total'), n)
            self.assertRegex(self.node.call('INFO', 'commandstats'),
                             f'cmdstat_exec:calls={n},.*failed_calls={n}')
        self.node.stop()
        self.assertEqual(self.node.logged().count('endless begins'), 2)

    def test_requests_between_writes_share_their_entry(self):
        def count_entries(commands):
            self.client.call('DEL', 'n')
            before = int(self.node.info()['raft_commit_index'])
            self.client.send(*commands)
            self.assertEqual([self.client.receive() for _ in commands][-1], 50)
            return int(self.node.info()['raft_commit_index']) - before

        self.client.call('XADD', 'x', '1-1', 'f', 'v')
        for between in ([['SELECT', 1], ['SELECT', 0]], [['TIME']], [['ECHO', 'e']], [['UNWATCH']],
                        [['OBJECT', 'ENCODING', 'n']], [['MEMORY', 'USAGE', 'n']],
                        [['XINFO', 'GROUPS', 'x']], [['GET', 'n'], ['MULTI'], *SCRIPT, ['EXEC']]):
            with self.subTest(between):
                # On a busy machine, a batch of scripts can exceed its time, and is sent in parts.
                until(lambda: count_entries(50 * [*between, ['INCR', 'n']]) < 25,
                      'the requests share their entries')

    def test_time_rises_within_a_batch(self):
        self.client.send(*20 * [['TIME'], ['INCR', 'n']])
        times = [(*map(int, reply),) for reply in [self.client.receive() for _ in range(40)][::2]]
        self.assertEqual(times, sorted(set(times)))
        self.assertGreater(self.gateway.metric('batches_total'), 0)

    def test_scripts_share_no_limit_of_size(self):
        self.node.stop()
        self.node.start('--request-bytes-max', '1m')
        until(lambda: self.client.call('SET', 'old', 2))
        append = 'return redis.call("APPEND", ARGV[1], string.rep("x", 400000))'
        self.client.send(['GET', 'a'], *(['EVAL', append, 0, key] for key in 'abcde'))
        self.assertEqual([self.client.receive() for _ in range(6)], [None] + 5 * [400000])
        self.assertGreater(self.gateway.metric('batches_total'), 0)

    def test_pipelined_pushes_share_a_log_write_with_their_pops(self):
        workers = [self.connect() for _ in range(8)]
        for i, worker in enumerate(workers):
            worker.send(['BRPOP', 'urgent', 'jobs', 0])
            until(lambda n=i + 1: int(self.node.info()['blocked_clients']) == n)
        before = int(self.node.info()['log_frames'])
        self.client.send(*(['LPUSH', 'jobs', i] for i in range(8)))
        for n_pushed in range(1, 9):  # a reply may count jobs that workers are about to take
            self.assertIn(self.client.receive(), range(1, n_pushed + 1))
        self.assertEqual([int(worker.receive()[1]) for worker in workers], [*range(8)])
        self.assertLess(int(self.node.info()['log_frames']) - before, 8)

    def test_waiter_takes_from_the_key_that_gets_a_job_first(self):
        push = ['EVAL', 'return redis.call("LPUSH", "urgent", 1)', 0]
        for port in self.gateway.port, self.node.port:
            for first in ['LPUSH', 'urgent', 20000 * 'x'], push, ['RPOPLPUSH', 'bulk2', 'urgent']:
                with Connection(port) as producer, Connection(port) as worker:
                    producer.call('DEL', 'urgent', 'bulk')
                    producer.call('LPUSH', 'bulk2', 1)
                    worker.send(['BRPOP', 'urgent', 'bulk', 0])
                    until(lambda: self.node.info()['blocked_clients'] == '1')
                    producer.send(first, ['LPUSH', 'bulk', 1])
                    self.assertEqual(worker.receive()[0], 'urgent')
                    self.assertEqual([int(producer.receive()) for _ in range(2)], [1, 1])


if __name__ == '__main__':
    unittest.main()
