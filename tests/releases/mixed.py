#!/usr/bin/python3
"""A node for another processor keeps the state hash of two nodes for this one.

Requests carry the stamp of a gateway, so every node computes their replies, and the hash covers
those too. Arguments: the folders of the programs for this processor, and for the other."""
import itertools
import random
import struct
import sys
import tempfile
from pathlib import Path

import stamped
import writes
from gateways import Link, gateway
from nodes import HERE, Cluster, state_hash

NATIVE, FOREIGN = (Path(word).resolve() for word in sys.argv[1:])
PROGRAMS = {1: NATIVE, 2: NATIVE, 3: FOREIGN}
SESSIONS = itertools.count(1)
EDGES = '''0 -0 0.1 inf -inf nan 1e308 -1e308 5e-324 1e4932 1e-4940 0x1.8p3 2147483648 4294967296
9007199254740993 9223372036854775807 -9223372036854775808 1e19'''.split()
# F is any number, R a positive one, I an integer, B some bytes, and P a place.
TEMPLATES = '''
SET f F; INCRBYFLOAT f F; INCRBYFLOAT sum R; HSET h f F; HINCRBYFLOAT h f F; HSET h B B
HRANDFIELD h -3; HSCAN h 0 MATCH "*[\\x70-\\x90]*"; ZADD a F x F y R B; ZADD b F x F y
ZUNIONSTORE c 2 a b WEIGHTS F F; ZRANGE c 0 3 WITHSCORES; ZINTER 2 a b WEIGHTS R R WITHSCORES
ZCOUNT a F F; DUMP b; ZRANDMEMBER a 2; ZADD lex 0 B; ZRANGE lex 0 3; GEOADD g P x P y P B
GEODIST g x y mi; GEOPOS g x; GEOHASH g y; GEOSEARCH g FROMLONLAT P BYBOX R R km COUNT 3 WITHDIST
GEOSEARCHSTORE near g FROMMEMBER x BYRADIUS R km STOREDIST; ZRANGE near 0 3 WITHSCORES
GEOPOS b x y; GEODIST b x y; GEOHASH b x; GEOSEARCH b FROMMEMBER x BYRADIUS F m WITHHASH
PFADD p B B B B B B B B B B B B B B B B B B B B; PFCOUNT p; SADD s B B I; SPOP s; SORT s ALPHA
DEL l; RPUSH l F F R; SORT l; BLPOP l F; MSET u B v B; LCS u v IDX; BITOP XOR w u v; BITCOUNT w
BITPOS w 0; GETRANGE u I I; BITFIELD u GET i8 0 OVERFLOW SAT INCRBY i64 3 I
BITFIELD v INCRBY i13 1 I; INCRBY n I; XADD x * B B; DUMP u; MEMORY USAGE a; RANDOMKEY
ZINCRBY a F x
EVAL "return {redis.call('set', 'lua', ARGV[1] % ARGV[2] .. math.sin(ARGV[1]))}" 0 F F
'''
# Only the leader runs a script. These must not depend on which node that is.
EXPRESSIONS = '''x * y + y == x * y; x; bit.tobit(x); bit.lshift(1, x); tostring(x); cjson.encode(x)
cmsgpack.pack(x); struct.pack('>i8I4bfd', x, x, x, x, x); ('abc'):find('c', x)
{unpack({1, 2}, x, 2)}; math.randomseed(x) or math.random(1000000); s:upper(); s < 'z'
cjson.encode(s); {s:byte(1, -1)}; struct.unpack('b', s); s:gsub('[%w\\128-\\200]', '')'''


def number(rng):
    return rng.choice([rng.choice(EDGES), repr(rng.uniform(-1000, 1000)),
                       repr(struct.unpack('d', rng.randbytes(8))[0])])


def items(text):
    return [item.strip() for item in text.strip().replace('\n', ';').split(';')]


def arithmetic(rng):
    """Yield commands that depend on rounding, conversions, and the sign of `char`."""
    make = {'F': lambda: number(rng), 'R': lambda: repr(rng.uniform(0, 9000)),
            'I': lambda: str(rng.randrange(-2**63, 2**63) >> rng.randrange(64)),
            'B': lambda: '"%s"' % ''.join(f'\\x{b:02x}' for b in rng.randbytes(rng.randint(1, 9))),
            'P': lambda: f'{rng.uniform(-180, 180)} {rng.uniform(-85, 85)}'}
    for template in items(TEMPLATES) * 100:
        yield ' '.join(make[word]() if word in make else word for word in template.split()).encode()


def script_replies(cluster, leader):
    rng, replies = random.Random(1), {}
    with cluster.client(leader) as client:
        for text, x in itertools.product(items(EXPRESSIONS), EDGES):
            client.send(['EVAL', f'local x, y, s = ARGV[1] + 0, ARGV[2] + 0, ARGV[3] return {text}',
                         0, x, number(rng), rng.randbytes(8)])
            replies[text, x] = repr(client.receive())
    return replies


def start(cluster, n):
    cluster.programs = PROGRAMS[n]
    cluster.start(n, '--election-timeout-ms=5000', '--election-timeout-min-ms=1m')
    cluster.programs = NATIVE


def agree(cluster, what):
    cluster.wait_healthy()
    print(f'same state hash: {what}', flush=True)


def keep_log(cluster):
    """A slow follower must run each command, and not fetch the result."""
    cluster.ctl('config', 'set', 'trailing-entries', 1000000)


def calculate(cluster, leader):
    session = next(SESSIONS)
    with cluster.client(leader) as node:
        stamped.replay(Link(node, session).open(), arithmetic(random.Random(session)),
                       2 + session % 2, wraps=True)


def send_all_commands(cluster, leader):
    for protocol, wraps in (2, False), (3, True):
        with cluster.client(leader) as node:
            stamped.write(Link(node, next(SESSIONS)).open(), HERE.parents[1], protocol, wraps)
            cluster.wait_healthy()
    calculate(cluster, leader)


def transfer_snapshot(cluster, leader, follower):
    cluster.stop(follower, kill=True)
    assert 'snapshot_installed' not in cluster.log(follower), 'the node has skipped commands'
    with cluster.client(leader) as node, gateway(PROGRAMS[follower], node) as client:
        writes.write(client, f'missed{follower}:', 'KEA')
        node('CONFIG', 'SET', 'trailing-entries', 1)
        node('SAVE')
    start(cluster, follower)
    cluster.wait_healthy()
    assert 'snapshot_installed' in cluster.log(follower), 'the log was sent'
    keep_log(cluster)
    calculate(cluster, leader)


def main():
    with tempfile.TemporaryDirectory() as top, Cluster(NATIVE, Path(top), 10) as cluster:
        for n in PROGRAMS:
            start(cluster, n)
        cluster.wait_healthy()
        keep_log(cluster)
        replies = {}
        for leader, follower in (1, 3), (3, 1):
            cluster.ctl('leader', 'transfer', leader, '--timeout', 60)
            replies[leader] = script_replies(cluster, leader)
            send_all_commands(cluster, leader)
            agree(cluster, f'all commands, while node {leader} leads')
            transfer_snapshot(cluster, leader, follower)
            agree(cluster, f'node {follower} continues from a snapshot of node {leader}')
            with cluster.client(leader) as client:
                assert client('ROLE')[0] == b'master', 'the leader has changed'
        for n in PROGRAMS:
            cluster.stop(n, kill=True)
        for directory in cluster.dir / '1', cluster.dir / '3':
            assert (state_hash(NATIVE / 'concordctl', directory) ==
                    state_hash(FOREIGN / 'concordctl', directory))
        print('same state hash: each processor reads the files of the other')
    differing = {case: (reply, replies[3][case]) for case, reply in replies[1].items()
                 if reply != replies[3][case]}
    assert not differing, f'these scripts depend on the processor: {differing}'


main()
