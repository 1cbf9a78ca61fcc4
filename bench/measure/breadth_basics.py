"""Families of `run.py breadth`: commands on one key or element, in pipelines. The larger size has
more keys or elements, and the same requests. Most writes are paired with one that undoes them."""
from breadth_case import Family, joined, many
from breadth_sides import Side

FAR_S = 4 * 10**9  # a Unix time at which no run is in progress


def keys(f: Family) -> None:
    n, r = f.size(10000), f.random
    f.fill(many('MSET', n, lambda i: f'@{f.member(i)} {f.text()}'))
    f.fill([f'SET @e{i} {i} EXAT {FAR_S + i}' for i in range(n // 10)])

    def key() -> str:
        return '@' + f.pick(n)

    def expiring() -> str:
        return f'@e{r.randrange(n // 10)}'
    f.add('get', lambda i: f'GET {key()}')
    f.add('strlen', lambda i: f'STRLEN {key()}')
    f.add('type', lambda i: f'TYPE {key()}')
    f.add('touch', lambda i: f'TOUCH {key()}')
    f.add('getrange', lambda i: f'GETRANGE {key()} 10 40; SUBSTR {key()} 0 9')
    f.add('getbit', lambda i: f'GETBIT {key()} {r.randrange(600)}')
    f.add('dbsize', lambda i: 'DBSIZE')
    f.add('countkeysinslot', lambda i: f'CLUSTER COUNTKEYSINSLOT {i}', 1, instead='DBSIZE',
          has_gateway=False)
    f.add('memory-usage', lambda i: f'MEMORY USAGE {key()}', same='count')
    f.add('object', lambda i: f'OBJECT ENCODING {key()}; OBJECT REFCOUNT {key()}', same='count')
    f.add('expiretime', lambda i: f'EXPIRETIME {expiring()}; PEXPIRETIME {expiring()}')
    f.add('pttl', lambda i: f'PTTL {expiring()}', same='count')
    f.add('set', lambda i: f'SET {key()} {f.text()}')
    f.add('getset', lambda i: f'GETSET {key()} {f.text()}')
    f.add('setex', lambda i: f'SETEX {key()} 9000 {f.text()}; PSETEX {key()} 9000000 {f.text()}')
    f.add('incr', lambda i: f'INCR @c{i}; INCRBY @c{i} 7')
    f.add('decr', lambda i: f'DECR @c{i}; DECRBY @c{i} 7')
    f.add('expireat', lambda i: f'EXPIREAT {key()} {FAR_S + i}; PEXPIREAT {key()} {FAR_S + i}000')
    f.add('pexpire-and-persist', lambda i: f'PEXPIRE {(k := key())} 9000000; PERSIST {k}')
    f.add('setnx-and-getdel', lambda i: f'SETNX @n{i} {f.text()}; GETDEL @n{i}')
    f.add('set-and-unlink', lambda i: f'SET @n{i} {f.text()}; UNLINK @n{i}')
    f.add('renamenx', lambda i: f'RENAMENX {(k := key())} @other; RENAMENX @other {k}')
    f.add('move', lambda i: f'MOVE {(k := key())} 1; SELECT 1; MOVE {k} 0; SELECT 0')
    f.add('swapdb', 'SWAPDB 0 1; SWAPDB 1 0')
    for name, release in ('delex', 'DELEX @lock IFEQ me'), ('delifeq', 'DELIFEQ @lock me'):
        f.add(name, f'SET @lock me NX PX 9000; {release}', 50,
              instead='SET @lock me NX PX 9000; GET @lock; DEL @lock')
    f.add('msetex', lambda i: f'MSETEX 10 {joined(10, lambda _: f"{key()} {f.text()}")} EX 9000',
          10, instead=lambda i: [f'SET {key()} {f.text()} EX 9000' for _ in range(10)])
    dumps: list[bytes] = []
    f.add('restore-asking', lambda i: [['RESTORE-ASKING', f.expand(key()), 0, b''.join(dumps[:1]),
                                        'REPLACE']],
          setup=lambda side: dumps.append(side.main.call('DUMP', f.expand(key()))))
    f.add('flushall', 'FLUSHALL', 1, has_gateway=False, n_rounds=3,
          prepare=many('MSET', n, lambda i: f'@{f.member(i)} {f.text(30)}'))


def elements(f: Family) -> None:
    n, r = f.size(2000), f.random
    f.fill(many('SADD @s', n, f.member) + many('RPUSH @l', n, f.member) +
           many('ZADD @z', n, lambda i: f'{i} {f.member(i)}') +
           many('ZADD @lex', n, lambda i: f'0 {f.member(i)}') +
           many('ZADD @half', n, lambda i: f'{i} {f.member(i)}', n // 2) +
           many('PFADD @hll', 5000, f.member))
    f.add('lengths', lambda i: 'SCARD @s; LLEN @l; ZCARD @z')
    f.add('sismember', lambda i: f'SISMEMBER @s {f.pick(2 * n)}')
    f.add('srem-and-sadd', lambda i: f'SREM @s {(m := f.pick(n))}; SADD @s {m}')
    f.add('pushx-and-rpop', lambda i: f'LPUSHX @l {f.pick(n)}; RPUSHX @l {f.pick(n)}; RPOP @l 2')
    f.add('rpoplpush', 'RPOPLPUSH @l @l', 50)
    f.add('brpoplpush', 'BRPOPLPUSH @l @l 1', 50)
    for pop in 'LMPOP 2 @none @l LEFT', 'BRPOP @none @l 1', 'BLMPOP 1 2 @none @l LEFT':
        f.add(pop.split()[0].lower(), f'RPUSH @l {f.pick(n)}; {pop}', 50)
    f.add('sort-ro', 'SORT_RO @s ALPHA LIMIT 0 20', 1)
    f.add('zscore', lambda i: f'ZSCORE @z {f.pick(n)}')
    f.add('zrank', lambda i: f'ZRANK @z {f.pick(n)}')
    f.add('zrangebyscore', lambda i: f'ZRANGEBYSCORE @z {r.randrange(n)} +inf LIMIT 0 10; '
          f'ZREVRANGEBYSCORE @z {r.randrange(n)} -inf LIMIT 0 10', 20)
    f.add('zrangebylex', lambda i: f'ZRANGEBYLEX @lex [{f.pick(n)} + LIMIT 0 10; '
          f'ZREVRANGEBYLEX @lex [{f.pick(n)} - LIMIT 0 10', 20)
    f.add('zlexcount', lambda i: f'ZLEXCOUNT @lex [{f.pick(n // 2)} [{f.pick(n)}')
    f.add('zintercard', 'ZINTERCARD 2 @z @half', 1)
    f.add('zrem-and-zadd', lambda i: f'ZREM @z {f.member(i)}; ZADD @z {i} {f.member(i)}')
    for pop in ('ZPOPMAX @z', 'BZPOPMAX @none @z 1', 'ZMPOP 2 @none @z MAX',
                'BZMPOP 1 2 @none @z MAX', 'ZREMRANGEBYRANK @z -1 -1'):
        f.add(pop.split()[0].lower(), f'ZADD @z {n} top; {pop}', 50)
    f.add('zremrangebylex', lambda i: f'ZREMRANGEBYLEX @lex [{(m := f.pick(n))} [{m}; '
          f'ZADD @lex 0 {m}')
    f.add('pfdebug', 'PFDEBUG GETREG @hll', 1)


def entries(f: Family) -> None:
    n = f.size(2000)
    f.fill([f'XADD @x {i + 1}-0 body {f.text(60)}' for i in range(n)] +
           ['XGROUP CREATE @x g 0; XREADGROUP GROUP g c STREAMS @x >'])
    f.add('xlen', lambda i: 'XLEN @x')
    f.add('xinfo-stream', lambda i: 'XINFO STREAM @x', 10, same=None)
    f.add('xgroup', lambda i: f'XGROUP CREATE @x new $; XGROUP SETID @x new {i}; '
          'XGROUP DESTROY @x new', 20)
    f.add('xgroup-consumer', lambda i: f'XGROUP CREATECONSUMER @x g c{i}; '
          f'XGROUP DELCONSUMER @x g c{i}')
    f.add('xsetid', lambda i: f'XSETID @x {n + i}-0')
    copy = 'COPY @x @p REPLACE'
    f.add('xdelex', lambda i: f'XDELEX @p IDS 1 {i + 1}-0', prepare=copy,
          instead=lambda i: f'XDEL @p {i + 1}-0')
    f.add('xackdel', lambda i: f'XACKDEL @p g IDS 1 {i + 1}-0', prepare=copy,
          instead=lambda i: f'XACK @p g {i + 1}-0; XDEL @p {i + 1}-0')


def field_expiry(f: Family) -> None:
    """With Redis 7.0, a program keeps the deadlines of fields in a sorted set."""
    n = f.size(2000)
    f.fill(many('HSET @h', n, lambda i: f'{f.member(i)} {f.text(20)}'))
    ours = f.encode([f'HEXPIRE @h {9000 + i} FIELDS 1 {f.member(i)}' for i in range(n)])
    theirs = f.encode(many('ZADD @due', n, lambda i: f'{9000 + i} {f.member(i)}'))

    def let_expire(side: Side) -> None:
        side.main.pipeline(theirs if side.is_redis else ours)

    def add(name: str, command: str, instead: str) -> None:
        """In the commands, # is a field, ? a value, and % the number of the operation."""
        def filled(text: str, i: int) -> str:
            text = text.replace('#', f.pick(n)).replace('?', f.text(20))
            return text.replace('%', f'{i % 10**6:06}')
        f.add(name, lambda i: filled(command, i), instead=lambda i: filled(instead, i),
              is_fresh=True, setup=let_expire)
    one, due = 'FIELDS 1 #', 'ZADD @due 9% #'
    add('httl', f'HTTL @h {one}; HPTTL @h {one}', 'ZSCORE @due #; ZSCORE @due #')
    add('hexpiretime', f'HEXPIRETIME @h {one}; HPEXPIRETIME @h {one}',
        'ZSCORE @due #; ZSCORE @due #')
    add('hexpire', f'HEXPIRE @h 9% {one}; HPEXPIRE @h 8% {one}', f'{due}; ZADD @due 8% #')
    add('hexpireat', f'HEXPIREAT @h 4000% {one}; HPEXPIREAT @h 4100000% {one}',
        f'{due}; ZADD @due 8% #')
    add('hpersist', f'HPERSIST @h {one}; HEXPIRE @h 9% {one}', f'ZREM @due #; {due}')
    add('hgetex', f'HGETEX @h EX 9% {one}', f'HGET @h #; {due}')
    add('hsetex', f'HSETEX @h EX 9% {one} ?', f'HSET @h # ?; {due}')
    add('hgetdel', f'HGETDEL @h {one}; HSET @h # ?', 'HGET @h #; HDEL @h #; HSET @h # ?')


def transactions(f: Family) -> None:
    n = f.size(20)
    f.fill(many('MSET', 100 * n, lambda i: f'@{f.member(i)} {f.text()}'))

    def key() -> str:
        return '@' + f.pick(100 * n)
    f.add('counter', lambda i: f'MULTI; INCR @c{i}; EXPIRE @c{i} 9000; EXEC', 20)
    f.add('many-writes', lambda i: ['MULTI', *(f'SET {key()} {f.text()}' for _ in range(n)),
                                    'EXEC'], 2)
    f.add('many-reads', lambda i: ['MULTI', *(f'GET {key()}' for _ in range(n)), 'EXEC'], 2)
    f.add('job', lambda i: f'MULTI; HSET @job{i} body {f.text()}; LPUSH @q {i}; SADD @queues q; '
          f'EXEC; MULTI; RPOP @q; DEL @job{i}; EXEC', 10)
    f.add('check-and-set', lambda i: f'WATCH {(k := key())}; GET {k}; MULTI; SET {k} {f.text()}; '
          'EXEC', 1)
    f.add('conflict', lambda i: f'WATCH {(k := key())}; SET {k} {f.text()}; MULTI; DEL {k}; EXEC',
          1)
    f.add('watch-many', lambda i: f'WATCH {joined(n, lambda _: key())}; UNWATCH', 2)
    f.add('discard', lambda i: f'MULTI; SET {key()} {f.text()}; DISCARD', 20)


def revisions(f: Family) -> None:
    """With Redis, a program keeps tokens and revisions in keys, and changes in a stream."""
    n = f.size(2000)
    writes = [f'SET @{f.member(i)} {f.text()}' for i in range(n)]
    feed = f.encode([f'{write}; XADD @feed * {write[4:]}' for write in writes])
    after = [0]

    def write_history(side: Side) -> None:
        if not side.is_redis:
            after[0] = side.main.call('REVISION')
        side.main.pipeline(feed if side.is_redis else f.encode(writes))
    f.add('revision', lambda i: f'REVISION @{f.pick(n)}', setup=write_history,
          instead=lambda i: f'STRLEN @{f.pick(n)}')
    f.add('changes', lambda i: f'CHANGES @ AFTER {after[0]} COUNT 20 WITHVALUES', 10,
          setup=write_history, instead='XREAD COUNT 20 STREAMS @feed 0')
    f.add('once', lambda i: f'ONCE token{i} INCR @count', is_fresh=True,
          instead=lambda i: f'SET @token{i} 1 NX EX 60; INCR @count')


FAMILIES = keys, elements, entries, field_expiry, transactions, revisions
