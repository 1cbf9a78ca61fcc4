"""A real Redis, keys of all types for it, and the contents of a server for comparisons."""
import contextlib
import struct

import redis

from testbed import ConfiguredRedis, until

LATER = 4102444800000
BIG = [b'%d' % i + b'x' * 200 for i in range(5000)]  # four pieces of an import
ODD = [b'', b'\xff\0\r\n', b'-5', b'300', b'-70000', b'%d' % 2**40, b'007', b'y' * 70,
       b'z' * 5000, 'é"{['.encode(), b'w' * 16378]


def connect(port, db=0):
    client = redis.Redis('127.0.0.1', port, db)
    client.response_callbacks.clear()
    return client.execute_command


def fill_stream(call, key, values):
    for i, value in enumerate(values):
        call('XADD', key, f'{i + 1}-{9 - i % 9}', 'f', value, *(('g', i) if i % 5 == 0 else ()))
    call('XGROUP', 'CREATE', key, b'g\xff', 0)
    call('XGROUP', 'CREATE', key, 'idle', '$')
    call('XGROUP', 'CREATECONSUMER', key, 'idle', 'nobody')
    for consumer in 'bab':
        call('XREADGROUP', 'GROUP', b'g\xff', consumer, 'COUNT', len(values) // 4,
             'STREAMS', key, '>')
    call('XCLAIM', key, b'g\xff', 'c', 0, '2-8', 'RETRYCOUNT', 7, 'TIME', 1234)
    call('XDEL', key, '3-7')  # these stay pending
    call('XTRIM', key, 'MINID', 2)


def fill(call):
    call('SET', 'string', 'v', 'PXAT', LATER)
    for name, items in (('small', ODD[:7]), ('numbers', ODD[2:6]), ('odd', ODD), ('big', BIG)):
        call('RPUSH', f'list:{name}', *items, items[0])
        call('SADD', f'set:{name}', *items)
        call('HSET', f'hash:{name}', *(x for item in items for x in (item, item[::-1])))
        scores = ['-inf', 0.1, 1e300, 'inf'] + list(range(len(items)))
        call('ZADD', f'zset:{name}', *(x for pair in zip(scores, items) for x in pair))
        call('PEXPIREAT', f'list:{name}', LATER)
    fill_stream(call, 'stream:odd', ODD)
    fill_stream(call, 'stream:big', BIG[:1600])
    call('XGROUP', 'CREATE', 'stream:new', 'g', '$', 'MKSTREAM')
    call('XADD', b'stream:empty\xff', 'MAXLEN', 0, f'{2**64 - 1}-{2**64 - 1}', 'f', 'v')


def short_trailer(size):
    """A list in the form of Redis 8.8, without its type: `size` times w, and a."""
    item = b'\xf0' + struct.pack('<I', size) + b'w' * size
    items = item + b'\x7f' + b'\xff' * (len(item).bit_length() // 7 - 1) + b'\x81a\2\xff'
    listpack = struct.pack('<IH', len(items) + 6, 2) + items
    return b'\1\2\x80' + struct.pack('>I', len(listpack)) + listpack


def payload(value, version):
    """The reply to DUMP for a type and its value."""
    data, crc = value + struct.pack('<H', version), 0
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x95ac9329ac4bc9b5 if crc & 1 else 0)
    return data + struct.pack('<Q', crc)


def pairs(flat):
    return dict(zip(flat[::2], flat[1::2]))


def stream_of(call, key, times, counts):
    info = pairs(call('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0))
    groups = [pairs(group) for group in info[b'groups']]
    return ([info[name] for name in (b'entries', b'last-generated-id', b'entries-added',
                                     b'max-deleted-entry-id')],
            [(g[b'name'], g[b'last-delivered-id'], counts and (g[b'entries-read'], g[b'lag']),
              [row if times else (row[:2], row[3]) for row in g[b'pending']],
              [pairs(c)[b'name'] for c in g[b'consumers']]) for g in groups])


def zset_of(call, key):
    """Versions of Redis differ in the digits that they print for a score."""
    reply = call('ZRANGE', key, 0, -1, 'WITHSCORES')
    return list(zip(reply[::2], map(float, reply[1::2])))


def contents(call, times=True, counts=True):
    """times: with those at which pending entries were delivered. counts: with the entries that
    each group has read."""
    readers = {
        b'string': lambda key: call('GET', key),
        b'list': lambda key: call('LRANGE', key, 0, -1),
        b'set': lambda key: set(call('SMEMBERS', key)),
        b'hash': lambda key: pairs(call('HGETALL', key)),
        b'zset': lambda key: zset_of(call, key),
        b'stream': lambda key: stream_of(call, key, times, counts)}
    return {key: (readers[call('TYPE', key)](key), call('PEXPIRETIME', key))
            for key in call('KEYS', '*')}


class Redis(ConfiguredRedis):
    """A running Redis whose `call` is that of `connect`."""

    def __init__(self, root, *lines):
        super().__init__(root, 'repl-diskless-sync-delay 0', 'hz 100', *lines)
        self.url = f'redis://{self.address}'
        self.call = connect(self.port)
        self.start()

    def start(self):
        def answers():
            with contextlib.suppress(redis.RedisError):
                return self.call('DBSIZE') is not None

        super().start()
        until(answers, 'Redis answers')

    def info(self):
        return dict(line.split(':', 1) for line in self.call('INFO').decode().splitlines()
                    if ':' in line)
