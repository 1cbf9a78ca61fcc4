#!/usr/bin/python3
"""Compare the interpreter with redis-server 7.0 on random input.

    compare.py SCRIPT_EVAL [SEED [N]]

Runs N cases of each library in both protocols, and prints those whose replies
differ. It starts its own redis-server.
"""
import contextlib
import io
import json
import os
import random
import struct
import subprocess
import sys
import tempfile

sys.path.append(os.path.join(os.path.dirname(__file__), '..', 'lib'))
from testbed import Connection, Redis, encode, read_item, until  # noqa: E402

# Shows any values as one text, whatever the order of their keys.
SHOW = '''
local function show(v)
  if type(v) == 'number' then
    return v ~= v and 'nan' or string.format('%.17g', v)
  elseif type(v) == 'string' then return '"' .. v .. '"'
  elseif type(v) == 'userdata' then return 'null'
  elseif type(v) ~= 'table' then return tostring(v) end
  local parts = {}
  for k, e in pairs(v) do parts[#parts + 1] = show(k) .. '=' .. show(e) end
  table.sort(parts)
  return '{' .. table.concat(parts, ',') .. '}'
end
local function all(...) return select('#', ...) .. show({...}) end
'''
EDGES = [0, 1, 15, 16, 31, 32, 127, 128, 255, 256, 2**15, 2**16, 2**31, 2**32,
         10**14, 2**50]


def try_call(function, arguments):
    return f'{SHOW} return all(pcall({function}, {arguments}))'


def number(r):
    if r.random() < 0.7:
        return r.choice([1, -1]) * r.choice(EDGES) + r.choice([-1, 0, 0, 1])
    return r.choice([0.5, -2.5, 0.1, 1e-7, r.uniform(-1e9, 1e9)])


def text(r, alphabet='ab "\\/\0\n\x7fé€😀', sizes=(0, 1, 2, 5, 31, 32, 256)):
    return ''.join(r.choices(alphabet, k=r.choice(sizes)))


def value(r, depth=0):
    n = r.choice([0, 1, 2, 3, 16 if depth == 0 else 2])
    kind = r.randrange(6 if depth < 3 else 4)
    if kind == 4:
        return [value(r, depth + 1) for _ in range(n)]
    if kind == 5:
        return {text(r): value(r, depth + 1) for _ in range(n)}
    return r.choice([number(r), number(r), text(r), True, False, None])


def quote(string):
    return '"' + ''.join(f'\\{b:03}' for b in string.encode()) + '"'


def literal(r, keys, depth=0):
    """Lua source of a value. The keys are source too."""
    if depth < 3 and r.random() < 0.5:
        items = [literal(r, keys, depth + 1)
                 for _ in range(r.choice([0, 1, 2, 16 if depth == 0 else 3]))]
        items += [f'[{k}]={literal(r, keys, depth + 1)}'
                  for k in r.sample(keys, r.choice([0, 0, 1, 2]))]
        return '{' + ','.join(items) + '}'
    return r.choice([str(number(r)), str(number(r)), quote(text(r)),
                     quote(text(r)), 'true', 'false', 'nil',
                     r.choice(['1/0', '-1/0', '2^63', '-2^63', 'cjson.null'])])


def damage(r, data, pieces):
    for _ in range(r.choice([0, 1, 1, 3])):
        at = r.randint(0, len(data))
        data = data[:at] + r.choice(pieces) + data[at + r.randrange(3):]
    return data


def json_decode(r):
    data = json.dumps(value(r), ensure_ascii=r.random() < 0.5).encode()
    pieces = (b'{ } [ ] : , " \\ \\u \\ud800 \\udc00 - + 0 0x1 1e9 . inf NaN '
              b'nul true \0 \t').split(b' ') + [b'']
    strict = r.choice(['true', 'false'])
    return [f'local c = cjson.new() c.decode_invalid_numbers({strict}) '
            f'c.decode_max_depth({r.choice([2, 9])})'
            + try_call('c.decode', 'ARGV[1]'), damage(r, data, pieces)]


def json_encode(r):
    keys = ['"a"', '"b/"', '0', '4', '11', '40', '1.5', '-1', 'true']
    invalid = r.choice(['true', 'false', '"null"'])
    return [f'local c = cjson.new() c.encode_invalid_numbers({invalid}) '
            f'c.encode_sparse_array({r.choice(["true", "false"])}) '
            f'c.encode_number_precision({r.choice([3, 14, 14])}) '
            f'c.encode_max_depth({r.choice([2, 9])})'
            + try_call('c.encode', literal(r, keys))]


def msgpack_pack(r):
    keys = ['"a"', '"b"', '0', '2', '4', '1.5', '-1', 'true']
    values = ','.join(literal(r, keys) for _ in range(r.randint(1, 2)))
    return [f'{SHOW} local p = cmsgpack.pack({values}) '
            'return {p, all(cmsgpack.unpack(p))}']


def msgpack_unpack(r):
    pieces = [b'\0', b'\0\1', b'\0\0\0\1', b'\1', b'\x81', b'\x92', b'\xa1',
              b'\xff', r.randbytes(8), struct.pack('>d', number(r))]
    data = b''.join(r.choice(pieces + [bytes([r.randint(0xc0, 0xdf)])] * 4)
                    for _ in range(r.randrange(8)))
    function, more = r.choice([
        ('unpack', ''), ('unpack', ''), ('unpack_one', f',{r.randint(-1, 4)}'),
        ('unpack_limit', f',{r.randint(-1, 3)},{r.randint(0, 3)}')])
    return [try_call(f'cmsgpack.{function}', 'ARGV[1]' + more), data]


def structs(r):
    fields = r.choices('< > ! !2 !4 !3 x b B h H l L T i I i1 I3 i5 i8 I8 I12 '
                       'f d s c c3 Bc0 z'.split() + [' '], k=r.randrange(6))
    values = [quote(text(r, 'ab\0', (0, 3, 5))) if letter in 'sc'
              else str(number(r)) for letter in ''.join(fields)
              if letter.isalpha() and letter != 'x']
    data = bytes(r.choices(b'\0\1\2a\x80\xff', k=r.randrange(40)))
    script = r.choice([
        try_call('struct.pack', ','.join(['ARGV[1]'] + values)),
        try_call('struct.unpack', f'ARGV[1], ARGV[2], {r.randrange(5)}'),
        try_call('struct.size', 'ARGV[1]')])
    return [script, ''.join(fields), data]


def bits(r):
    name = r.choice('tobit tohex bnot band bor bxor lshift rshift arshift rol '
                    'ror bswap'.split())
    values = [str(r.choice([number(r), r.randint(-40, 40)]))
              for _ in range(r.randint(1, 3))]
    if name == 'tohex':  # some releases of Redis crash for -2^31 digits
        values[1:2] = [str(r.randint(-9, 9))] * r.randrange(2)
    return [try_call(f'bit.{name}', ','.join(values))]


def patterns(r):
    pieces = ('a a b . . %a %d %S %W %z %. % [ab] [^a] [a-c] []] [%d-] [ ] * '
              '* + - ? ( ) () (.) (a*) (.-) ^ $ %1 %2 %b() %f[%w] %f').split()
    pattern = ''.join(r.choices(pieces, k=r.randrange(5)))
    script = r.choice([
        try_call('string.find', f'ARGV[1], ARGV[2], {r.randint(-4, 4)}'),
        try_call('string.find', 'ARGV[1], ARGV[2], 1, true'),
        try_call('string.match', f'ARGV[1], ARGV[2], {r.randint(-4, 4)}'),
        try_call('string.gsub', 'ARGV[1], ARGV[2], ' + r.choice([
            '"<%0>"', '"%1%%"', '"%2"', '"x%", 2', '{a=1, b=true}', 'all',
            'function() end', '7, 0'])),
        try_call('function() local t = {} for a, b in ARGV[1]:gmatch(ARGV[2]) '
                 'do t[#t + 1] = {a, b} end return t end', '1')])
    return [script, text(r, 'aaab1 ().]\0', range(10)), pattern]


def tables(r):
    at, end = r.randint(-2, 8), r.randint(-2, 8)
    call = r.choice([f'table.insert, t, {at}, 9', 'table.insert, t, 9',
                     f'table.remove, t, {at}', 'table.remove, t',
                     f'unpack, t, {at}, {end}', 'table.sort, t',
                     'table.sort, t, function(a, b) return a % 3 < b % 3 end',
                     'table.foreachi, t, function(i, v) return t[v] end',
                     f'string.rep, "abc", {at}', f'math.random, {at}, {end}'])
    items = ','.join(str(r.randrange(9)) for _ in range(r.randrange(7)))
    return [f'{SHOW} math.randomseed({r.randint(-99, 99)}) local t={{{items}}}'
            f' return all(pcall({call})) .. show(t)']


def replies(r):
    keys = ['"ok"', '"err"', '"double"', '"big_number"', '"map"', '"set"']
    result = r.choice([literal(r, keys)] * 9 + [
        f'{{verbatim_string={{format={quote(text(r, "tx", range(5)))},'
        f'string={quote(text(r))}}}}}',
        f'redis.error_reply({quote(text(r, "a -" + chr(10), range(6)))})'])
    return [f'redis.setresp({r.choice([2, 3])}) return {result}']


def read_reply(stream):
    """Returns a text that has the type and the bytes of each item."""
    kind, value = read_item(stream)
    n_items = value if isinstance(value, int) else 0
    return ' '.join([f'{kind}{value!r}', *(read_reply(stream) for _ in range(n_items))])


@contextlib.contextmanager
def redis_server(protocol):
    """Yields a function that runs a command and returns its reply."""
    with tempfile.TemporaryDirectory() as folder, Redis(folder).start() as server, \
            until(lambda: Connection(server.port)) as connection:
        def ask(words):
            connection.send(words)
            return read_reply(connection.input)
        ask(['HELLO', protocol])
        yield ask


def count_differences(program, protocol, commands):
    ours = io.BytesIO(subprocess.run(
        [program, protocol], input=b''.join(encode(*words) for words in commands),
        stdout=subprocess.PIPE, check=True).stdout)
    n = 0
    with redis_server(protocol) as ask:
        for command in commands:
            want, got = ask(command), read_reply(ours)
            n += want != got
            if want != got and n <= 3:
                shown = [command[1].replace(SHOW, ' '), *command[3:]]
                at = max(len(os.path.commonprefix([want, got])) - 60, 0)
                print(f'{shown!r:.400}\n redis {want[at:]!r:.300}\n here  '
                      f'{got[at:]!r:.300}')
    return n


def main(program, seed='1', n='1000'):
    r = random.Random(int(seed))
    total = 0
    for kind in (json_decode, json_encode, msgpack_pack, msgpack_unpack,
                 structs, bits, patterns, tables, replies):
        for protocol in '23':
            cases = [kind(r) for _ in range(int(n))]
            wrong = count_differences(program, protocol, [
                ['EVAL', case[0], '0', *case[1:]] for case in cases])
            print(f'{kind.__name__}, RESP{protocol}: {wrong} of {n} differ')
            total += wrong
    return 1 if total else 0


if __name__ == '__main__':
    if not 2 <= len(sys.argv) <= 4:
        sys.exit(__doc__)
    sys.exit(main(*sys.argv[1:]))
