#!/usr/bin/python3
"""Cursors fit the numbers in which applications keep them, and stop no job.
Arguments: concordctl concordkv."""
import unittest

from testbed import Cluster, Connection, Refusal, take_programs

CTL, PROGRAM = take_programs()
NAMES = sorted(f'name{i}' for i in range(5000))


class Cursors(unittest.TestCase):
    def setUp(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1)).start()
        self.node = cluster.nodes[0]
        self.c = self.enterContext(Connection(self.node.port))
        self.c.call('SADD', NAMES[0], *NAMES)
        self.c.call('MSET', *(word for name in NAMES[1:] for word in (name, 1)))

    def pages(self, *command):
        """Scan everything; return the names by the cursor that has led to them."""
        pages, cursor = {}, 0
        while cursor not in pages:
            following, pages[cursor] = self.c.call(*command, cursor, 'COUNT', 1)
            cursor = int(following)
        self.assertTrue(sorted(name for page in pages.values() for name in page) == NAMES)
        return pages

    def test_cursors_are_short(self):
        for command, bits in (('SCAN',), 46), (('SSCAN', NAMES[0]), 31):
            self.assertLessEqual(max(self.pages(*command)).bit_length(), bits)

    def test_cursor_that_is_lost_again_is_refused_again(self):
        cursor, page = self.c.call('SCAN', 0)
        for _ in range(2):
            self.c.call('FLUSHALL')
            self.assertRaisesRegex(Refusal, 'unknown cursor', self.c.call, 'SCAN', cursor)
            self.c.call('SET', page[-1], 1)

    def test_unknown_cursor_starts_over(self):
        first = self.c.call('SCAN', 0)
        self.assertEqual(self.c.call('SCAN', 7), first)  # a cursor of Redis
        for name in 'EVAL', 'EVAL_RO':
            self.assertEqual(self.c.call(name, 'return redis.call("SCAN", 2^40)', 0), first)
        for cursor in 2 ** 40, 2 ** 64 - 1:
            self.assertRaisesRegex(Refusal, 'unknown cursor', self.c.call, 'SCAN', cursor)
        for cursor in 2 ** 40, 2 ** 64 - 1:
            self.assertEqual(self.c.call('SCAN', cursor), first)

    def test_client_that_continues_with_after_leaves_the_error_for_the_next(self):
        self.c.call('SELECT', 1)
        self.c.call('MSET', *(word for name in NAMES for word in ('other' + name, 1)))
        cursor, page = self.c.call('SCAN', 0)
        self.c.call('SELECT', 0)  # which lacks the key of that cursor
        for _ in range(2):
            self.assertRaisesRegex(Refusal, 'unknown cursor', self.c.call, 'SCAN', cursor)
            self.c.call('SCAN', 0, 'AFTER', page[-1])


if __name__ == '__main__':
    unittest.main()
