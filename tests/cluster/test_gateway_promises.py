#!/usr/bin/python3
"""A gateway returns the elements of a worker that may only pop.
Arguments: concordctl, concordkv."""
import struct
import unittest

from test_gateway_rules import Case, exchange
from testbed import Refusal, until

# See node/wire/link_frame.h.
OPEN, REQUEST, SESSION, RESTORES = 2, 3, 10, 32
REPLY, CHANGED = 2, 7
DOWN = struct.Struct('<BBIQQ')


class Impostor:
    """A client that claims to be a gateway which pushes elements back."""

    def __init__(self, connection, session):
        self.c, self.sequence = connection, 0
        self.put(SESSION, session, '', number=1, slot=1)
        self.await_frame(CHANGED)
        self.put(OPEN, 1, '', flags=RESTORES)
        self.call('AUTH', 'worker', 'secret')

    def put(self, kind, client, *words, flags=0, number=0, slot=0):
        self.c.send([struct.pack('<4BQQHI', 0, 1, kind, flags, client, number, slot, 1), *words])

    def await_frame(self, wanted):
        kind = None
        while kind != wanted:
            kind, _, size, _, _ = DOWN.unpack(self.c.input.read(DOWN.size))
            body = self.c.input.read(size)
        return body.decode()

    def call(self, *words):
        self.sequence += 1
        self.put(REQUEST, 1, *words, number=self.sequence)
        return self.await_frame(REPLY)


class WorkerThatOnlyPops(Case):
    def setUp(self):
        self.admin = self.start()
        self.admin.call('ACL', 'SETUSER', 'worker', 'on', '>secret', '~*', '+@connection',
                        '+brpop', '+lpop', '+bzpopmin', '+spop', '+llen')

    def test_gateway_returns_its_elements(self):
        pops = ['BRPOP', 'a', 0], ['LPOP', 'b', 5000], ['BZPOPMIN', 'z', 0], ['SPOP', 's']
        reads = (['LRANGE', 'a', 0, -1], ['LRANGE', 'b', 0, -1],
                 ['ZRANGE', 'z', 0, -1, 'WITHSCORES'], ['SMEMBERS', 's'])
        direct = self.connect(self.node)
        exchange(direct, ['SELECT', 3], ['RPUSH', 'a', 1, 2], ['RPUSH', 'b', *range(6000)],
                 ['ZADD', 'z', 0.1, 'm'], ['SADD', 's', 'm'])
        before, workers = exchange(direct, *reads), [self.connect() for _ in pops]
        for worker in workers:
            exchange(worker, ['AUTH', 'worker', 'secret'], ['SELECT', 3])
            self.assertRaisesRegex(Refusal, '^NOPERM', worker.call, 'RPUSH', 'a', 1)
        self.gateway.freeze()
        for worker, pop in zip(workers, pops):
            worker.send(pop)
        self.relay.passes = False
        self.gateway.resume()
        until(lambda: all(a != b for a, b in zip(exchange(direct, *reads), before)))
        self.give_up(*workers)
        self.relay.cut()
        until(lambda: self.gateway.metric('elements_returned_total') == 5003)
        self.assertTrue(exchange(direct, *reads) == before)
        self.assertEqual(self.gateway.metric('elements_lost_total'), 0)

    def test_gateway_logs_each_of_its_pops_alone(self):
        worker = self.connect()
        worker.call('AUTH', 'worker', 'secret')
        self.admin.call('RPUSH', 'q', *'abcd')
        before = int(self.node.info()['raft_applied_index'])
        self.assertEqual(exchange(worker, *4 * [['LPOP', 'q']], ['LLEN', 'q']), [*'abcd', 0])
        self.assertGreaterEqual(int(self.node.info()['raft_applied_index']), before + 4)

    def test_impostor_can_only_return_its_own_pop_once(self):
        first, second = (Impostor(self.connect(self.node), session) for session in (1, 2))
        self.admin.call('RPUSH', 'q', 'job')
        self.assertRegex(first.call('LPUSH', 'q', 'job'), '^-NOPERM')
        self.assertIn('job', first.call('LPOP', 'q'))
        for push in 'LPUSH q other', 'LPUSH other job', 'RPUSH q job', 'LPUSH q job job':
            self.assertRegex(first.call(*push.split()), '^-NOPERM')
        self.assertRegex(second.call('LPUSH', 'q', 'job'), '^-NOPERM')
        self.assertEqual(first.call('LPUSH', 'q', 'job'), ':1\r\n')
        self.assertRegex(first.call('LPUSH', 'q', 'job'), '^-NOPERM')


if __name__ == '__main__':
    unittest.main()
