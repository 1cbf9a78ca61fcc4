"""A family of `run.py breadth`: Lua scripts."""
import hashlib
import json
from typing import Callable

from breadth_case import Family, many
from breadth_sides import Side


def sha1(source: str) -> str:
    return hashlib.sha1(source.encode()).hexdigest()


def add_script(f: Family, name: str, source: str, rest: str | Callable[[int], str] = '0',
               depth: int = 2, verb: str = 'EVALSHA') -> None:
    """`rest` gives the number of keys, the keys and the arguments."""
    f.add(name, lambda i: f'{verb} {sha1(source)} {rest if isinstance(rest, str) else rest(i)}',
          depth, first=[['SCRIPT', 'LOAD', source]])


def add_calls(f: Family, n: int) -> None:
    add_script(f, 'return', 'return ARGV[1]', lambda i: f'0 {f.text(n / 10)}', 50)
    add_script(f, 'counter', "local n = redis.call('incr', KEYS[1]) if n == 1 then "
               "redis.call('expire', KEYS[1], 9000) end return n", lambda i: f'1 @c{i % n}', 50)
    add_script(f, 'many-reads', f'local s = 0 for i = 0, {n - 1} do '
               "s = s + #redis.call('hget', KEYS[1], i) end return s", '1 @h')
    add_script(f, 'many-writes', f"for i = 1, {n} do redis.call('hincrby', KEYS[1], i, 1) end "
               "return redis.call('hlen', KEYS[1])", '1 @w')
    add_script(f, 'many-keys',
               f"for i = 1, {n} do redis.call('set', KEYS[1] .. i, ARGV[1], 'ex', 9000) end",
               lambda i: f'1 @k {f.text()}')
    add_script(f, 'move-jobs', f"for i = 1, {n} do redis.call('zadd', KEYS[1], i, i) end "
               "for _, id in ipairs(redis.call('zrangebyscore', KEYS[1], 0, '+inf')) do "
               "redis.call('zrem', KEYS[1], id) redis.call('lpush', KEYS[2], id) end "
               "return redis.call('del', KEYS[2])", '2 @due @ready')
    add_script(f, 'large-call', "return #redis.call('lrange', KEYS[1], 0, -1)", '1 @l')
    add_script(f, 'large-reply', f'local t = {{}} for i = 1, {10 * n} do t[i] = i end return t')
    add_script(f, 'many-arguments', 'return #ARGV', lambda i: f'0 {f.pick(10**6, n)}')
    add_script(f, 'pcall-errors', f'local k = 0 for i = 1, {n // 10} do '
               "if redis.pcall('incr', KEYS[1]).err then k = k + 1 end end return k", '1 @h', 10)
    read = "return redis.call('hget', KEYS[1], ARGV[1])"
    add_script(f, 'evalsha-ro', read, lambda i: f'1 @h {i % n}', 50, 'EVALSHA_RO')
    f.add('eval-ro', lambda i: [['EVAL_RO', read, 1, f.expand('@h'), i % n]])


def add_libraries(f: Family, n: int) -> None:
    records = (f'local t = {{}} for i = 1, {n} do '
               "t[i] = {id = i, name = ARGV[1], price = i / 4, tags = {'a', 'b'}} end ")
    add_script(f, 'cjson-decode', "return #cjson.decode(redis.call('get', KEYS[1]))", '1 @json')
    add_script(f, 'cjson-encode', records + 'return #cjson.encode(t)', lambda i: f'0 {f.text(30)}')
    add_script(f, 'cmsgpack', records + 'return #cmsgpack.unpack(cmsgpack.pack(t))',
               lambda i: f'0 {f.text(30)}')
    add_script(f, 'arithmetic',
               f'local s = 0 for i = 1, {100 * n} do s = (s + i * i) % 1000003 end return s')
    add_script(f, 'strings',
               f"local t = {{}} for i = 1, {n} do t[i] = string.format('%s:%d', ARGV[1], i) end "
               "local s, k = table.concat(t, ','), 0 "
               "for w in s:gmatch('[^,]+') do k = k + #w:upper() end return k + #s:gsub(':', '--')",
               lambda i: f'0 {f.text(20)}')
    add_script(f, 'table-sort', f'local t = {{}} for i = 1, {5 * n} do t[i] = i * 7919 % 10007 end '
               'table.sort(t) return t[7]')
    add_script(f, 'bit-and-struct', f'local s = 0 for i = 1, {n} do s = bit.bxor(s, '
               "(struct.unpack('>I4', struct.pack('>I4', bit.lshift(i, 3))))) end return s")
    add_script(f, 'sha1hex', "return redis.sha1hex(redis.call('get', KEYS[1]))", '1 @json')


def add_sources(f: Family, n: int) -> None:
    functions = ''.join(f'function lib.f{i}(key, id) if redis.call("hexists", key, id) == 1 then '
                        f'return "{f.text(20)}" end end\n' for i in range(n // 5))
    add_script(f, 'long-source', f'local lib = {{}} {functions} return lib.f0(KEYS[1], 1)',
               '1 @h', 20)
    sources = [f"return redis.call('hget', KEYS[1], {i})" for i in range(n // 2)]
    loads = [['SCRIPT', 'LOAD', source] for source in sources]
    f.add('many-scripts', lambda i: f'EVALSHA {sha1(f.random.choice(sources))} 1 @h', first=loads)
    body = ''.join(f'if ARGV[1] == "{f.text(20)}" then return {i} end\n' for i in range(n // 5))
    f.add('eval-with-source', lambda i: [['EVAL', body + 'return 0', 0, 'x']], 20)

    def eval_new(side: Side, number: int) -> bytes:
        return side.main.pipeline(f.encode([
            ['EVAL', f'{body} return {number * 5 + i} + {side.run_id}', 0, 'x'] for i in range(5)]))
    f.custom('eval-new-source', eval_new, 5)
    f.add('script-cache', lambda i: [*loads, f'SCRIPT EXISTS {sha1(sources[0])}; SCRIPT FLUSH'], 1)


def lua(f: Family) -> None:
    n = f.size(100)
    document = [{'id': i, 'name': f.text(16), 'price': f.random.randrange(10**5) / 4,
                 'tags': [f.text(6), f.text(6)], 'ok': True} for i in range(n)]
    f.fill([['SET', f.expand('@json'), json.dumps(document)], *many('RPUSH @l', 10 * n, f.member),
            *many('HSET @h', n, lambda i: f'{i} {f.text(20)}')])
    add_calls(f, n)
    add_libraries(f, n)
    add_sources(f, n)


FAMILIES = (lua,)
