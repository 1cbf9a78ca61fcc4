#!/usr/bin/python3
"""Only mappings of their own have huge pages, so that the kernel cannot refill the gaps of a heap.
Arguments: concordctl concordkv.

The kernel shows its advice as the flags `hg` and `nh` of a mapping, under each of its settings."""
import re
import unittest
from pathlib import Path

from testbed import Cluster, Connection, Gateway, encode, take_programs, until

CTL, PROGRAM = take_programs()
MIB = 1 << 20
SETTING = Path('/sys/kernel/mm/transparent_hugepage/enabled')


def mapped(server, flag, name='', field='Size'):
    """Sum a field, in bytes, over the mappings that have this flag and name."""
    text = Path(f'/proc/{server.process.pid}/smaps').read_text()
    found = re.findall(rf'^\w+-\w+ (.*)(?s:.*?)^{field}: +(\d+) kB(?s:.*?)^VmFlags:(.*)',
                       text, re.M)
    return sum(int(kib) << 10 for head, kib, flags in found
               if name in head and {flag, 'wr'} <= set(flags.split()))


@unittest.skipUnless(SETTING.exists(), 'the kernel has no huge pages')
class HugePages(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, 1)).start()
        self.node = self.cluster.nodes[0]
        if self.node.info()['build'] in ('address', 'thread'):
            self.skipTest('a sanitizer has its own allocator')
        self.are_offered = '[never]' not in SETTING.read_text()

    def test_advice_for_large_values_ends_with_them(self):
        for i in range(16):
            self.node.call('SET', i, bytes(4 * MIB))
        until(lambda: int(self.node.info()['used_memory']) >= 64 * MIB, 'the values are counted')
        if self.are_offered:
            self.assertGreaterEqual(mapped(self.node, 'hg'), 64 * MIB)
        self.node.call('FLUSHALL')
        self.cluster.ctl('compact')
        # The buffers and the cache of the log remain.
        until(lambda: mapped(self.node, 'hg') < 48 * MIB, 'the advice has ended')

    def test_heap_of_a_node_refuses_huge_pages(self):
        self.node.call('MSET', *(word for i in range(200) for word in (i, bytes(40000))))
        if self.are_offered:
            self.assertGreaterEqual(mapped(self.node, 'nh', field='Rss'), 200 * 40000)

    def test_heap_of_a_gateway_refuses_huge_pages(self):
        gateway = Gateway(self.cluster)
        for _ in range(32):
            unfinished = encode('SET', 'k', bytes(MIB // 2))[:-1]
            self.enterContext(Connection(gateway.port)).socket.sendall(unfinished)
        until(lambda: mapped(gateway, 'nh', '[heap]') >= 8 * MIB, 'the heap has the advice')


if __name__ == '__main__':
    unittest.main()
