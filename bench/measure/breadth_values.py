"""Families of `run.py breadth`: strings, bitmaps, HyperLogLogs, many small collections, and
small requests that make large values."""
from typing import Any

from breadth_case import Family, Maker, joined, many
from breadth_sides import Side, until


def strings(f: Family) -> None:
    n, k, r = f.size(10000), f.size(100), f.random
    f.fill(many('MSET', n, lambda i: f'@{f.member(i)} {f.text()}'))
    set_large = ['SET', f.expand('@large'), r.randbytes(f.size(100000))]
    f.fill([set_large, f'MSET @a {f.text(300 * f.times**0.5)} @b {f.text(300 * f.times**0.5)}'])

    def key(_: int = 0) -> str:
        return '@' + f.pick(n)
    f.add('mget', lambda i: f'MGET {joined(k, key)}', 2)
    f.add('mset', lambda i: 'MSET ' + joined(k, lambda _: f'{key()} {f.text()}'), 2)
    f.add('exists-many', lambda i: f'EXISTS {joined(k, key)}', 2)
    f.add('msetnx-and-del', f'MSETNX {joined(k, "@n{0} {0}".format)}; '
          f'DEL {joined(k, "@n{}".format)}')
    f.add('get-large', 'GET @large')
    f.add('set-large', lambda i: [set_large], 1)
    f.add('append', lambda i: f'APPEND @log {f.text()}')
    f.add('incrbyfloat', lambda i: f'INCRBYFLOAT @f{i} {r.randrange(1000) / 8}')
    f.add('expire-and-ttl', lambda i: f'EXPIRE {key()} {r.randint(9000, 99000)}; TTL {key()}',
          same='count')
    f.add('getex', lambda i: f'GETEX {key()} EX {r.randint(9000, 99000)}')
    f.add('rename', lambda i: f'RENAME @{f.member(i)} @other; RENAME @other @{f.member(i)}')
    f.add('write-without-effect', lambda i: f'SET {key()} x NX; LPOP @nothing')
    f.add('lcs', 'LCS @a @b', 1)
    f.add('randomkey', lambda i: 'RANDOMKEY', same='count')
    f.add('keys', f'KEYS @*{r.randint(10, 99)}', 1, same='sorted')
    f.scan('scan-match', 'SCAN', f'MATCH @m*{r.randint(10, 99)} COUNT 1000')
    f.scan('scan-all', 'SCAN', 'COUNT 100')
    f.scan('scan-type', 'SCAN', 'TYPE hash COUNT 1000')


def small(f: Family) -> None:
    n, n_keys, r = min(f.size(10), 120), 500, f.random

    def fields() -> str:
        return joined(n, lambda j: f'{f.member(j)} {f.text(20)}')

    def scores() -> str:
        return joined(n, lambda j: f'{r.randrange(10**6)} {f.member(j)}')

    def numbers() -> str:
        return ' '.join(map(str, r.sample(range(16 * n), 4 * n)))

    def one() -> int:
        return r.randrange(n_keys)
    f.fill([f'HSET @h{i} {fields()}; ZADD @z{i} {scores()}; SADD @s{i} {numbers()}; '
            f'RPUSH @l{i} {f.pick(n, n)}' for i in range(n_keys)])
    f.add('hgetall', lambda i: f'HGETALL @h{one()}', same='sorted')
    f.add('hmget', lambda i: f'HMGET @h{one()} {f.pick(n, 5)}')
    f.add('hset-field', lambda i: f'HSET @h{one()} {f.pick(n)} {f.text(20)}')
    f.add('hset-record', lambda i: f'DEL @n{i}; HSET @n{i} {fields()}; EXPIRE @n{i} 9000', 20)
    f.add('hincrby', lambda i: f'HINCRBY @h{one()} visits 1')
    f.add('zadd', lambda i: f'ZADD @z{one()} {r.randrange(10**6)} {f.pick(n)}', is_fresh=True)
    f.add('zrange', lambda i: f'ZREVRANGE @z{one()} 0 -1 WITHSCORES')
    f.add('zunionstore', lambda i: f'ZUNIONSTORE @to 3 @z{one()} @z{one()} @z{one()}', 20)
    f.add('smembers-numbers', lambda i: f'SMEMBERS @s{one()}', 20, same='sorted')
    f.add('sinter-numbers', lambda i: f'SINTER @s{one()} @s{one()}', 20, same='sorted')
    f.add('sadd-numbers', lambda i: f'DEL @i{i}; SADD @i{i} {numbers()}', 10)
    f.add('capped-list', lambda i: f'LPUSH @l{i % n_keys} {f.text()}; LTRIM @l{i % n_keys} 0 {n}')


def bits(f: Family) -> None:
    n, r = f.size(125000), f.random
    f.fill([['SET', f.prefix + key, r.randbytes(n)] for key in 'abc'])
    f.fill([f'SETBIT @empty {n * 8} 1'])
    f.add('setbit', lambda i: f'SETBIT @a {r.randrange(n * 8)} {i % 2}', is_fresh=True)
    f.add('bitfield', lambda i: 'BITFIELD @a ' +
          joined(8, lambda _: f'INCRBY u12 #{r.randrange(n // 2)} 1'), 20)
    f.add('bitfield-get', lambda i: 'BITFIELD_RO @a ' +
          joined(32, lambda _: f'GET u32 #{r.randrange(n // 4)}'), 20)
    f.add('setrange', lambda i: f'SETRANGE @b {r.randrange(n - 200)} {f.text()}')
    f.add('setbit-far', f'SETBIT @far {min(f.size(46 * 10**6), 2**29 - 1)} 1', 1,
          prepare='DEL @far', n_rounds=3, has_gateway=False)
    f.add('bitcount', 'BITCOUNT @a')
    f.add('bitpos', 'BITPOS @empty 1')
    f.add('bitop-and', 'BITOP AND @to @a @b @c', 1)
    f.add('bitop-not', 'BITOP NOT @to @a', 1)


def hyperloglog(f: Family) -> None:
    n, n_keys = f.size(5000), max(3, f.size(3))
    for k in range(n_keys):
        f.fill(many(f'PFADD @d{k}', 5000, f.member, k * 2000) +
               many(f'PFADD @s{k}', 200, f.member, k * 100))
    dense, sparse = joined(n_keys, '@d{}'.format), joined(n_keys, '@s{}'.format)
    f.add('pfadd', lambda i: f'PFADD @d0 {f.pick(10**9)}', is_fresh=True)
    f.add('pfadd-batch', lambda i: f'PFADD @d1 {f.pick(10**9, n // 100)}', 5, is_fresh=True)
    f.add('pfadd-sparse',
          lambda i: ['DEL @new', *(f'PFADD @new {f.pick(10**6)}' for _ in range(n // 50))], 1)
    f.add('pfcount', lambda i: 'PFCOUNT @d0')
    f.add('pfcount-sparse', lambda i: 'PFCOUNT @s0')
    f.add('pfadd-and-pfcount', lambda i: f'PFADD @d2 {f.pick(10**9)}; PFCOUNT @d2', 20,
          is_fresh=True)
    f.add('pfcount-union', f'PFCOUNT {dense}')
    f.add('pfcount-union-sparse', f'PFCOUNT {sparse}')
    f.add('pfmerge', f'PFMERGE @to {dense}')


def expiry(f: Family) -> None:
    n = f.size(5000)
    parts = [f.encode([f'SET @{f.member(j)} {f.text(30)} PX {f.random.randint(100, 200)}'
                       for j in range(i, min(n, i + 1000))]) for i in range(0, n, 1000)]

    def set_and_expire(side: Side, _: int) -> None:
        for part in parts:
            side.main.pipeline(part)
        until(lambda: int(side.main.call('DBSIZE')) == 0, 'end of the expiry', 0.1)
    f.custom('set-and-expire', set_and_expire, n, n_rounds=3, warms_up=False, has_gateway=False)
    f.add('flushdb', 'FLUSHDB', 1, has_gateway=False, n_rounds=3,
          prepare=many('MSET', n, lambda i: f'@{f.member(i)} {f.text(30)}'))


def makes(f: Family) -> None:
    """Small requests that make, copy or scan a large value. None may cause an election."""
    n, n_members, n_logs = min(f.size(6 * 10**6), 60 * 10**6), f.size(20000), f.size(20)
    f.fill([f'SETRANGE @a {n} x', f'SADD @one {f.text()}',
            f'MSET @x {f.text(3000 * f.times**0.5)} @y {f.text(3000 * f.times**0.5)}',
            *many('SADD @set', n_members, f.member),
            *(f'SADD @few {f.member(i)}' for i in range(0, n_members, n_members // 10))])
    f.fill([*many('PFADD @log', 5000, f.member), *(f'COPY @log @log{i}' for i in range(n_logs))])

    def add(name: str, make: Maker, **fields: Any) -> None:
        f.add(name, make, 1, n_rounds=2, has_gateway=False, **fields)
    far = f'SETRANGE @far {n} x'
    add('setrange', far, prepare='DEL @far')
    add('bitfield', f'BITFIELD @far SET u8 {n * 8} 1', prepare='DEL @far')
    add('bitop', 'BITOP NOT @far @a')
    add('append-to-copy', 'APPEND @far x', prepare='COPY @a @far REPLACE')
    add('get', 'GET @a')
    add('srandmember', f'SRANDMEMBER @one -{n // 250}')
    dumps: list[bytes] = []  # both sides restore the first, which is that of Redis
    f.custom('restore-lzf', lambda side, _: side.main.call(
        'RESTORE', f.expand('@far'), 0, dumps[0], 'REPLACE'), sends='RESTORE', n_rounds=2,
        setup=lambda side: dumps.append(side.main.call('DUMP', f.expand('@a'))), has_gateway=False)
    add('multi', f'MULTI; {far}; EXEC', prepare='DEL @far')
    add('script', f'EVAL redis.call([[setrange]],KEYS[1],{n},1) 1 @far', prepare='DEL @far')
    add('once', lambda i: f'ONCE token{i} {far}', prepare='DEL @far', is_fresh=True,
        instead=lambda i: f'SET @token{i} 1 NX EX 60; {far}')
    add('lcs', 'LCS @x @y')
    add('pfmerge', f'PFMERGE @merged {joined(n_logs, "@log{}".format)}', prepare='DEL @merged')
    add('sort-store', 'SORT @set ALPHA STORE @to')
    add('sunionstore', 'SUNIONSTORE @to @set @few')
    add('zunionstore', 'ZUNIONSTORE @to 2 @set @few')


FAMILIES = strings, small, bits, hyperloglog, expiry, makes
