#!/usr/bin/python3
"""A node returns the memory of scattered keys that were deleted.

Arguments: concordctl, concordkv."""
import unittest

from testbed import Cluster, take_programs, until

CTL, PROGRAM = take_programs()
FILL = "for i = ARGV[1], ARGV[1] + 999 do redis.call('setrange', 'k' .. i, ARGV[2], i) end"
THIN_OUT = "for i = ARGV[1], ARGV[1] + 999 do if i % 4 > 0 then redis.call('del', 'k' .. i) end end"


class Defrag(unittest.TestCase):
    def test_memory_of_scattered_keys_is_returned(self):
        with Cluster(CTL, PROGRAM, 1, '--script-timeout-ms', '30s',
                     '--request-timeout-ms', '1m') as cluster:
            node = cluster.start().leader()
            if node.info()['build'] in ('address', 'thread'):
                self.skipTest('a sanitizer has its own allocator')
            sizes = {first: 900 if first < 40000 else 3000 for first in range(0, 52000, 1000)}
            for first, size in sizes.items():
                node.call('EVAL', FILL, 0, first, size)
            full = int(node.info()['used_memory_rss'])
            for first in sizes:
                node.call('EVAL', THIN_OUT, 0, first)
            # Each of the two sizes frees 26 MiB.
            until(lambda: int(node.info()['used_memory_rss']) < full - (32 << 20),
                  'the memory is returned')
            for first, size in sizes.items():
                self.assertEqual(node.call('GETRANGE', f'k{first}', size, -1), str(first))


if __name__ == '__main__':
    unittest.main()
