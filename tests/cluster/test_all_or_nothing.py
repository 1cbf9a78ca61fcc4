#!/usr/bin/python3
"""Large requests take effect completely, or are refused without any effect.

Arguments: concordctl, concordkv."""
import unittest

from testbed import Cluster, Connection, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
MB = 1000 * 1000
DRAIN = ['LRANGE', 'q', 0, -1], ['DEL', 'q']


class Case(unittest.TestCase):
    options = ()

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(
            CTL, PROGRAM, 2, '--election-timeout-ms', '5s', '--request-timeout-ms', '1m',
            '--script-timeout-ms', '1m', *cls.options)).start()
        cls.leader = cls.cluster.leader()
        cls.follower = next(n for n in cls.cluster.nodes if n is not cls.leader)

    def setUp(self):
        self.c = self.enterContext(Connection(self.follower.port))
        self.c.call('FLUSHALL')

    def tearDown(self):
        self.cluster.ctl('wait-healthy --same-hash --nodes 2')

    def pipeline(self, *commands):
        self.c.send(*commands)
        return [self.c.receive() for _ in commands]

    def transaction(self, *commands):
        return self.pipeline(['MULTI'], *commands, ['EXEC'])[-1]

    def fill_queue(self):
        self.pipeline(*[['RPUSH', 'q', *['j' * 10000] * 100]] * 34)

    def assert_refused(self, limit, request):
        """Also check that the state is unchanged, and that the refusal is reported."""
        def n_refused():
            return int(self.follower.info()[f'limit_refusals_{limit}'])

        def state():
            self.c.call('DBSIZE')
            return self.follower.info()['state_hash']
        before = state(), n_refused()
        reply = request()
        self.assertIsInstance(reply, Refusal)
        self.assertRegex(str(reply), rf'had no effect.* \(limit {limit}\b[^()]*\)$')
        self.assertEqual((state(), n_refused() - 1), before)
        self.follower.until_logged(f'request_refused limit={limit} ')
        self.assertIn(f'concordkv_limit_refusals_total{{limit="{limit}"}} {n_refused()}\n',
                      self.follower.page('/metrics')[2])


class WithinLimits(Case):
    options = '--request-bytes-max', '64m'

    def test_list_is_returned_and_deleted(self):
        self.fill_queue()
        jobs, n_deleted = self.transaction(*DRAIN)
        self.assertEqual((len(jobs), n_deleted), (3400, 1))

    def test_values_are_returned_and_deleted(self):
        self.pipeline(*[['SET', i, 'v' * MB] for i in range(40)])
        values = self.transaction(*[['GETDEL', i] for i in range(40)])
        self.assertEqual([len(value) for value in values], [MB] * 40)

    def test_large_set_is_merged(self):
        for first in range(0, 600000, 20000):
            self.c.call('SADD', 'all', *[f'user:{n:012}' for n in range(first, first + 20000)])
        self.c.call('SADD', 'today', 'new')
        self.assertEqual(self.transaction(['SUNIONSTORE', 'all', 'all', 'today'], ['DEL', 'today']),
                         [600001, 1])

    def test_large_transaction_replaces_a_database(self):
        self.fill_queue()
        replies = self.transaction(DRAIN[0], ['FLUSHDB'], ['SET', 'k', 1], ['DBSIZE'], DRAIN[0])
        self.assertEqual((len(replies[0]), *replies[1:]), (3400, 'OK', 'OK', 1, []))

    def test_bloom_filter_has_a_hundred_million_bits(self):
        self.assertEqual(self.c.call('SETBIT', 'filter', 100 * MB, 1), 0)
        self.assertEqual(self.c.call('BITFIELD', 'filter', 'GET', 'u1', 100 * MB), [1])
        self.assertEqual(self.c.call('BITCOUNT', 'filter'), 1)

    def test_errors_of_redis_leave_the_other_commands(self):
        self.fill_queue()
        replies = self.transaction(['INCR', 'q'], ['LREM', 'q', 0, 'x'],
                                   ['SSCAN', 's', 0, 'COUNT', 1], ['LCS', 'q', 'k'], *DRAIN)
        self.assertIsInstance(replies, list)
        self.assertRegex(str(replies[0]), '^WRONGTYPE')
        self.assertRegex(str(replies[3]), '^ERR The specified keys must contain string values$')
        self.assertEqual(replies[-1], 1)


class BeyondLimits(Case):
    options = '--request-bytes-max', '32m', '--memory-max', '200m'

    def test_long_reply_is_refused(self):
        self.fill_queue()
        for first in ['SET', 'k', 1], ['ONCE', 'token']:
            self.assert_refused('reply', lambda: self.transaction(first, *DRAIN))

    def test_reply_that_a_pipeline_makes_long_is_refused(self):
        self.fill_queue()
        self.c.call('RENAME', 'q', 'other')
        replies = self.pipeline(['RENAME', 'other', 'q'], ['MULTI'], *DRAIN, ['EXEC'])
        self.assertRegex(str(replies[-1]), '^EXECABORT.*had no effect')
        self.assertEqual(self.c.call('LLEN', 'q'), 3400)

    def test_script_cannot_catch_a_limit(self):
        self.fill_queue()
        for limit, call in ('reply', "'lrange', 'q', 0, -1"), ('key', "'set', ('k'):rep(1e5), 1"):
            script = f"redis.call('incr', 'n') redis.pcall({call}) redis.call('del', 'q')"
            self.assert_refused(limit, lambda: self.pipeline(['EVAL', script, 0])[0])

    def test_long_source_of_a_script_is_refused(self) -> None:
        source = 'return 1 --' + 'x' * 5 * MB
        for command in ['EVAL', source, 0], ['SCRIPT', 'LOAD', source]:
            self.assert_refused('value', lambda: self.transaction(['INCR', 'n'], command))

    def test_copies_beyond_the_memory_are_refused(self):
        self.fill_queue()
        copies = [['COPY', 'q', i] for i in range(20)]
        self.assert_refused('memory', lambda: self.transaction(*copies, ['DEL', 'q']))

    def test_sort_that_multiplies_a_value_is_refused(self):
        self.pipeline(['SET', 'k1', 'v' * MB], ['RPUSH', 'ids', *[1] * 400])
        sort = 'SORT', 'ids', 'GET', 'k*'
        self.assert_refused('reply', lambda: self.transaction(['INCR', 'n'], sort))
        self.assert_refused('memory', lambda: self.pipeline([*sort, 'STORE', 'ids'])[0])

    def test_small_limits_refuse_the_transaction(self):
        self.pipeline(['SET', 'k', 1], ['SADD', 'set', 1])
        for limit, *command in (('value', 'SETRANGE', 's', 100 * MB, 'x'),
                                ('value', 'SETBIT', 's', 1000 * MB, 1),
                                ('key', 'XGROUP', 'CREATE', 's', 'g' * 5000, 0, 'MKSTREAM'),
                                ('key', 'PUBLISH', 'c' * 70000, 'message'),
                                ('pattern', 'SSCAN', 'set', 0, 'MATCH', 'p' * 5000)):
            with self.subTest(command[0]):
                self.assert_refused(limit, lambda: self.transaction(['DEL', 'k'], command))

    def test_flush_and_swap_are_undone_with_their_transaction(self):
        self.fill_queue()
        self.pipeline(['SET', 'k', 1, 'EX', 1000], ['COPY', 'k', 'k', 'DB', 1], ['REVISION'])
        for command in ['FLUSHDB'], ['FLUSHALL'], ['SWAPDB', 0, 1]:
            self.assert_refused('reply', lambda: self.transaction(DRAIN[0], command))
            self.assert_refused('pattern', lambda: self.transaction(
                ['SWAPDB', 0, 2], ['SWAPDB', 2, 1], command, ['SADD', 'set', 1],
                ['SSCAN', 'set', 0, 'MATCH', 'p' * 5000]))
        self.assertEqual(self.transaction(['FLUSHDB'], DRAIN[0]), ['OK', []])

    def test_leader_refuses_a_request_that_a_larger_follower_accepts(self):
        self.follower.call('CONFIG', 'SET', 'request-bytes-max', '64m')
        self.addCleanup(self.follower.call, 'CONFIG', 'SET', 'request-bytes-max', '32m')
        self.assert_refused('request', lambda: self.transaction(
            *[['SET', i, 'v' * MB] for i in range(35)]))


class SmallVoter(Case):
    options = '--request-bytes-max', '64m', '--memory-max', '400m'

    def test_smallest_voter_lowers_the_limit_of_replies(self):
        self.fill_queue()
        self.follower.call('CONFIG', 'SET', 'memory-max', '200m')
        until(lambda: self.leader.info()['maxmemory'] == str(200 << 20), 'the leader knows it')
        self.assert_refused('reply', lambda: self.transaction(*DRAIN))


unittest.main()
