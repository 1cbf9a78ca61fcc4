#!/usr/bin/python3
"""Hits, misses and refusals are counted as in Redis. Arguments: concordctl concordkv."""
import unittest

from redis_data import Redis
from testbed import Cluster, Connection, Gateway, take_programs

CTL, PROGRAM = take_programs()
WRITES = [line.split() for line in """
    GETDEL a; GETEX a EX 900; GETSET a 1; GETSET a 2; SET a 3 GET; SET b 1 NX GET; SET b 2 NX GET;
    SET b 1 NX; SET b GET; GETEX a EX 900; GETEX a; INCR a; APPEND a 1; COPY a c; COPY no c;
    BITOP OR c a no; RENAME c d; EXPIRE d 900; DEL d; GETDEL a; SETBIT b 1 1; MSETNX b 1 e 1;
    PFADD p 1; PFMERGE q p no; SADD s 1 2; SUNIONSTORE t s no; SINTERSTORE t s s;
    SDIFFSTORE t s no; SMOVE s t 1; SORT s STORE l; LMOVE l l LEFT LEFT; LPOP l; LPOP l;
    ZADD z 1 m; ZUNIONSTORE y 2 z no; ZINTERSTORE y 2 z s; ZDIFFSTORE y 1 z; ZRANGESTORE y z 0 1;
    ZPOPMIN y; GEOADD g 1 1 m; GEORADIUS g 1 1 9 km STORE y; GEORADIUSBYMEMBER g m 9 km STORE y;
    GEOSEARCHSTORE y g FROMMEMBER m BYRADIUS 9 km; HINCRBY h f 1; XADD x 1 f v;
    XGROUP CREATE x g 0; XACK x g 1; XACK no g 1; XCLAIM x g c 0 1; XAUTOCLAIM x g c 0 0;
    XDEL x 1; MOVE x 1; PUBLISH b m""".split(';')]
FORMS = {'alone': lambda write: [write],
         'pipeline': lambda write: [['GET', 'b'], write, ['INCR', 'n']],
         'transaction': lambda write: [['MULTI'], write, ['EXEC']],
         'script': lambda write: [['EVAL', 'return redis.call(unpack(ARGV))', 0, *write]]}


def counts(port, form):
    found = []
    with Connection(port) as c:
        c.call('FLUSHALL')
        for write in WRITES:
            c.call('CONFIG', 'RESETSTAT')
            c.send(*form(write))
            for _ in form(write):
                c.receive()
            found.append(' '.join(write + [line for line in c.call('INFO', 'stats').split()
                                           if line.startswith('keyspace_')]))
    return found


class Hits(unittest.TestCase):
    def test_writes_count_as_in_redis(self):
        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1)).start()
        gateway, redis = Gateway(cluster), self.enterContext(Redis(cluster.dir))
        for name, form in FORMS.items():
            with self.subTest(name):
                ours, theirs = counts(gateway.port, form), counts(redis.port, form)
                self.assertIn('keyspace_misses:', theirs[0])
                self.assertFalse([pair for pair in zip(ours, theirs) if pair[0] != pair[1]])

    def test_refusals_in_scripts_are_logged_as_in_redis(self):
        def refusals(server):
            with Connection(server.port) as admin, Connection(server.port) as c:
                admin.call(*'ACL SETUSER u on >p ~a +eval +get +publish'.split())
                c.call('AUTH', 'u', 'p')
                calls = 'get b', 'get a', 'del a', 'publish c x', 'get b'
                c.send(*(['EVAL', 'redis.pcall(unpack(ARGV))', 0, *x.split()] for x in calls))
                self.assertEqual([c.receive() for _ in calls], [None] * len(calls))
                entries = admin.call('ACL', 'LOG')
                self.assertIn(f':{c.socket.getsockname()[1]} ', entries[2][13])
                return [entry[:10] for entry in entries]

        cluster = self.enterContext(Cluster(CTL, PROGRAM, 1)).start()
        self.assertEqual(refusals(Gateway(cluster)),
                         refusals(self.enterContext(Redis(cluster.dir))))


if __name__ == '__main__':
    unittest.main()
