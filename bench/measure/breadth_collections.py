"""Families of `run.py breadth`: large collections."""
from breadth_case import Family, joined, many


def hashes(f: Family) -> None:
    n = f.size(2000)
    build = many('HSET @h', n, lambda i: f'{f.member(i)} {f.text(20)}')
    f.fill(build)
    f.add('hget', lambda i: f'HGET @h {f.pick(n)}')
    f.add('hexists-and-lengths',
          lambda i: f'HEXISTS @h {f.pick(2 * n)}; HSTRLEN @h {f.pick(n)}; HLEN @h')
    f.add('hmget', lambda i: f'HMGET @h {f.pick(n, 100)}', 5)
    for verb in 'HGETALL', 'HKEYS', 'HVALS':
        f.add(verb.lower(), f'{verb} @h', 1, same='sorted')
    f.add('hrandfield', 'HRANDFIELD @h 100 WITHVALUES', 10, same='count')
    f.scan('hscan-match', 'HSCAN @h', 'MATCH *7 COUNT 500')
    f.add('hset', lambda i: f'HSET @h {f.pick(n)} {f.text(20)}')
    f.add('hmset', lambda i: 'HMSET @h ' + joined(100, lambda _: f'{f.pick(n)} {f.text(20)}'), 2)
    f.add('hdel-and-hsetnx', lambda i: f'HDEL @h {(m := f.pick(n))}; HSETNX @h {m} {f.text(20)}')
    f.add('hincrbyfloat', lambda i: f'HINCRBYFLOAT @h sum{i} {f.random.randrange(1000) / 8}')
    f.add('hdel-most', f'HDEL @p {joined(n * 9 // 10, f.member)}', 1, prepare=[
        'DEL @p', *(command.replace('@h', '@p', 1) for command in build)])
    f.whole('@h', build)


def sets(f: Family) -> None:
    n = f.size(2000)
    build = many('SADD @a', n, f.member)
    f.fill(build + many('SADD @b', n, f.member, n // 2) + many('SADD @c', n, f.member, n // 4))
    f.fill([f'SADD @t{i} {f.pick(n, 10)}' for i in range(n // 20)])
    tags = joined(n // 20, '@t{}'.format)
    f.add('smismember', lambda i: f'SMISMEMBER @a {f.pick(2 * n, 100)}', 10)
    f.add('smembers', 'SMEMBERS @a', 1, same='sorted')
    for verb in 'SINTER', 'SUNION', 'SDIFF':
        f.add(verb.lower(), f'{verb} @a @b @c', 1, same='sorted')
        f.add(verb.lower() + 'store', f'{verb}STORE @to @a @b @c', 1)
    f.add('sunion-many-keys', f'SUNION {tags}', 1, same='sorted')
    f.add('sdiff-many-keys', f'SDIFF @a {tags}', 1, same='sorted')
    f.add('sintercard', 'SINTERCARD 2 @a @b', 1)
    f.add('sintercard-limit', 'SINTERCARD 2 @a @b LIMIT 10', 20)
    f.add('srandmember', 'SRANDMEMBER @a 100', 10, same='count')
    f.add('srandmember-half', f'SRANDMEMBER @a {n // 2}', 1, same='count')
    f.add('spop-most', f'SPOP @p {n * 9 // 10}', 1, same='count', prepare='COPY @a @p REPLACE')
    f.add('spop', 'SPOP @p 20', n // 40, same='count',
          prepare=['DEL @p', *many('SADD @p', n, f.member)])
    f.add('smove', lambda i: f'SMOVE @a @m {f.member(i)}; SMOVE @m @a {f.member(i)}')
    f.scan('sscan-match', 'SSCAN @a', 'MATCH *7 COUNT 500')
    f.whole('@a', build)


def zsets(f: Family) -> None:
    n, r = f.size(2000), f.random

    def scored(i: int) -> str:
        return f'{r.uniform(0, 1000):.6f} {f.member(i)}'
    build = many('ZADD @a', n, scored)
    f.fill(build + many('ZADD @b', n, scored, n // 2) +
           many('ZADD @lex', n, lambda i: f'0 {f.member(i)}'))
    f.fill([f'ZADD @t{i} {joined(10, lambda _: scored(r.randrange(n)))}' for i in range(n // 20)])
    tags = joined(n // 20, '@t{}'.format)
    f.add('zincrby', lambda i: f'ZINCRBY @a {r.uniform(-1, 1):.3f} {f.pick(n)}')
    f.add('zrank', lambda i: f'ZREVRANK @a {f.pick(n)}')
    f.add('zmscore', lambda i: f'ZMSCORE @a {f.pick(n, 100)}', 5)
    f.add('zcount', lambda i: f'ZCOUNT @a {r.randrange(500)} {r.randrange(500, 1000)}')
    f.add('zrange-all', 'ZRANGE @a 0 -1', 1)
    f.add('zrange-withscores', 'ZRANGE @a 0 -1 WITHSCORES', 1)
    f.add('zrange-page', lambda i: f'ZRANGE @a {r.randrange(500, 1000)} -inf BYSCORE REV '
          f'LIMIT {r.randrange(100)} 50', 20)
    f.add('zrange-bylex', lambda i: f'ZRANGE @lex [{f.pick(n)} + BYLEX LIMIT 0 20', 20)
    f.add('zinter-small-with-large', 'ZINTER 2 @a @t0 WITHSCORES', 20)
    f.add('zrangestore', 'ZRANGESTORE @to @a 0 -1', 1)
    f.add('zunionstore', 'ZUNIONSTORE @to 2 @a @b WEIGHTS 1 2', 1)
    f.add('zinterstore', 'ZINTERSTORE @to 2 @a @b AGGREGATE MAX', 1)
    f.add('zdiffstore', 'ZDIFFSTORE @to 2 @a @b', 1)
    f.add('zunion', 'ZUNION 2 @a @b', 1)
    f.add('zunionstore-many-keys', f'ZUNIONSTORE @to {n // 20} {tags} AGGREGATE MIN', 1)
    f.add('zdiff-many-keys', f'ZDIFF {n // 20 + 1} @a {tags}', 1)
    f.add('zrandmember', 'ZRANDMEMBER @a 100', 10, same='count')
    f.add('zpopmin', 'ZPOPMIN @p 20', n // 40, prepare='COPY @a @p REPLACE')
    f.add('zremrangebyscore', 'ZREMRANGEBYSCORE @p 100 900', 1,
          prepare=['DEL @p', *many('ZADD @p', n, scored)])
    f.scan('zscan-match', 'ZSCAN @lex', 'MATCH *7 COUNT 500')
    f.whole('@a', build)


def geo(f: Family) -> None:
    """The places cover about 70 by 110 km, so a search finds a few percent of them."""
    n, r = f.size(2000), f.random

    def position() -> str:
        return f'{r.uniform(13, 14):.6f} {r.uniform(52, 53):.6f}'
    f.fill(many('GEOADD @g', n, lambda i: f'{position()} {f.member(i)}'))
    f.add('geodist', lambda i: f'GEODIST @g {f.pick(n, 2)} km')
    f.add('geopos', lambda i: f'GEOPOS @g {f.pick(n, 10)}', 20)
    f.add('geohash', lambda i: f'GEOHASH @g {f.pick(n, 10)}', 20)
    f.add('geosearch-nearest', lambda i: f'GEOSEARCH @g FROMLONLAT {position()} BYRADIUS 10 km '
          'ASC COUNT 10 WITHDIST', 5)
    f.add('geosearch-box', lambda i: f'GEOSEARCH @g FROMMEMBER {f.pick(n)} BYBOX 15 15 km '
          'WITHCOORD', 5, same='sorted')
    f.add('geosearchstore',
          lambda i: f'GEOSEARCHSTORE @to @g FROMLONLAT {position()} BYRADIUS 10 km', 5)
    f.add('georadius', lambda i: [f'{verb} @g {position()} 5 km'
                                  for verb in ('GEORADIUS', 'GEORADIUS_RO')], 5, same='sorted')
    f.add('georadiusbymember', lambda i: [f'GEORADIUSBYMEMBER{kind} @g {f.pick(n)} 5 km'
                                          for kind in ('', '_RO')], 5, same='sorted')
    f.add('geoadd', lambda i: f'GEOADD @g {position()} {f.pick(n)}', is_fresh=True)


def beside_a_backlog(f: Family) -> None:
    """The requests stay the same, and only a queue that they do not use grows."""
    n, r = round(2000 * f.stretch), f.random
    f.fill([['EVAL', "for i = 1, ARGV[1] do redis.call('rpush', KEYS[1], ARGV[2]) end", 1,
             f.expand('@backlog'), f.size(5000), f.text(1000)]])
    f.fill(many('SADD @a', n, f.member) + many('SADD @b', n, f.member, n // 2))
    for key in '@y', '@z':
        f.fill(many(f'ZADD {key}', n, lambda i: f'{r.randrange(10**6)} {f.member(i)}'))
    f.add('sunionstore', 'SUNIONSTORE @to @a @b', 1)
    f.add('zunionstore', 'ZUNIONSTORE @to 2 @y @z', 1)
    f.add('zrangestore', 'ZRANGESTORE @to @z 0 -1', 1)
    f.add('copy', 'COPY @z @to REPLACE', 1)
    f.add('zpopmin', 'ZPOPMIN @p 20', n // 40, prepare='COPY @z @p REPLACE')


def lists(f: Family) -> None:
    n, r, tail = f.size(2000), f.random, f.text(40)

    def item(i: int) -> str:
        return f.member(i) + tail
    build = many('RPUSH @l', n, item)
    f.fill(build + many('RPUSH @ids', n, lambda i: str(i * 7919 % n)))
    f.fill(many('MSET', n, lambda i: f'@w{i} {i * 104729 % 1000003} @o{i} {f.text(30)}'))
    f.add('lrange-all', 'LRANGE @l 0 -1', 1)
    f.add('lrange-page', lambda i: f'LRANGE @l {(at := r.randrange(n))} {at + 50}', 20)
    f.add('lindex', lambda i: f'LINDEX @l {r.randrange(n)}')
    f.add('lset', lambda i: f'LSET @l {(at := r.randrange(n))} {item(at)}')
    f.add('lpos', lambda i: f'LPOS @l {item(r.randrange(n))}', 10)
    f.add('linsert-and-lrem',
          lambda i: f'LINSERT @l BEFORE {item(r.randrange(n))} x; LREM @l 1 x', 5)
    f.add('lrem-many', 'LREM @p 0 x', 1,
          prepare=['DEL @p', *many('RPUSH @p', n, lambda i: item(i) + ' x')])
    f.add('ltrim-most', f'LTRIM @p {n * 4 // 9} {n * 5 // 9}', 1,
          prepare=['DEL @p', *many('RPUSH @p', n, item)])
    f.add('lmove', lambda i: 'LMOVE @l @m LEFT RIGHT; LMOVE @m @l RIGHT LEFT')
    f.add('push-and-pop-batch', lambda i: f'RPUSH @q {f.pick(n, n // 100)}; LPOP @q {n // 100}', 10)
    f.add('sort', 'SORT @ids', 1)
    f.add('sort-alpha-limit', 'SORT @ids ALPHA DESC LIMIT 0 20', 1)
    f.add('sort-by-get', 'SORT @ids BY @w* GET @o*', 1)
    f.add('sort-store', 'SORT @ids BY @w* STORE @to', 1)
    f.whole('@l', build)


def streams(f: Family) -> None:
    """All entries of @held are pending, and @wide has many groups."""
    n, r = f.size(2000), f.random

    def entry() -> str:
        return f'kind {r.randrange(9)} user {f.pick(n)} body {f.text(60)}'

    def some_ids(end: int) -> str:
        return ' '.join(f'{i + 1}-0' for i in r.sample(range(end), 20))

    def read_and_acknowledge(first: int) -> str:
        ids = joined(50, lambda i: f'{first + i + 1}-0')
        return f'XREADGROUP GROUP g c COUNT 50 STREAMS @p >; XACK @p g {ids}'
    build = [f'XADD @x {i + 1}-0 {entry()}' for i in range(n)]
    f.fill([*build, 'COPY @x @capped; COPY @x @held; COPY @x @wide; XGROUP CREATE @held g 0'])
    f.fill([f'XREADGROUP GROUP g c{i} COUNT 20 STREAMS @held >; XGROUP CREATE @wide g{i} 0'
            for i in range(n // 20)])
    copy = 'DEL @p; COPY @x @p; XGROUP CREATE @p g 0'
    rebuild = ['DEL @p', *(c.replace('@x', '@p', 1) for c in build), 'XGROUP CREATE @p g 0']
    f.add('xadd-maxlen', lambda i: f'XADD @capped MAXLEN ~ {n} * {entry()}', same='count')
    f.add('xadd-many-groups', lambda i: f'XADD @wide MAXLEN {n} * {entry()}', same='count')
    f.add('xrange-all', 'XRANGE @x - +', 1)
    f.add('xrevrange-page', lambda i: f'XREVRANGE @x {r.randint(1, n)} - COUNT 20', 20)
    f.add('xread', lambda i: f'XREAD COUNT 20 STREAMS @x {r.randrange(n)}', 20)
    f.add('xreadgroup-and-xack', lambda i: [*map(read_and_acknowledge, range(0, n // 2, 50))], 1,
          prepare=copy)
    f.add('xreadgroup-singly', 'XREADGROUP GROUP g c COUNT 1 STREAMS @p >', 500, prepare=copy)
    f.add('xreadgroup-history',
          lambda i: f'XREADGROUP GROUP g c{r.randrange(n // 20)} STREAMS @held 0', 20)
    f.add('xpending-summary', 'XPENDING @held g', 10)
    f.add('xpending-consumer', lambda i: f'XPENDING @held g - + 20 c{r.randrange(n // 20)}', 20,
          same='count')
    f.add('xpending-idle', 'XPENDING @held g IDLE 9000000 - + 10')
    f.add('xinfo-stream-full', 'XINFO STREAM @held FULL', same=None)
    f.add('xinfo-groups', 'XINFO GROUPS @wide', same='count')
    f.add('xinfo-consumers', 'XINFO CONSUMERS @held g', same=None)
    f.add('xautoclaim', lambda i: f'XAUTOCLAIM @held g c{i % 7} 0 {r.randrange(n)} COUNT 50', 5)
    f.add('xautoclaim-none-idle',
          lambda i: f'XAUTOCLAIM @held g c0 9000000 {r.randrange(n)} COUNT 50', 10)
    f.add('xclaim', lambda i: f'XCLAIM @held g c{i % 7} 0 {some_ids(n - 20)}', 5)
    f.add('xtrim', f'XTRIM @p MINID {n * 9 // 10}', 1, prepare=rebuild, n_rounds=3)
    f.add('xdel', lambda i: f'XDEL @p {some_ids(n)}', 25, prepare=copy)
    f.whole('@held')


FAMILIES = hashes, sets, zsets, geo, beside_a_backlog, lists, streams
