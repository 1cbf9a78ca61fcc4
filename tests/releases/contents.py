"""Reads the complete contents of a node of release 0.5 or later, through its commands."""
import hashlib
import re

from writes import SOON

# Fields of XINFO STREAM that describe the implementation.
INTERNAL = b'radix-tree-keys', b'radix-tree-nodes'
TEXT_MAX = 100
FIELDS_MAX = 1000  # in one request


def pairs(words):
    return list(zip(words[::2], words[1::2], strict=True))


def read_hash(client, key):
    """A field that expires has its time as a third element."""
    fields = sorted(pairs(client('HGETALL', key)))
    times = []
    for first in range(0, len(fields), FIELDS_MAX):
        names = [name for name, _ in fields[first:first + FIELDS_MAX]]
        times += client('HPEXPIRETIME', key, 'FIELDS', len(names), *names)
    return [field if at == -1 else (*field, at) for field, at in zip(fields, times, strict=True)]


def read_value(client, kind, key):
    if kind == 'stream':  # with its groups, consumers and pending entries
        fields = pairs(client('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0))
        return [field for field in fields if field[0] not in INTERNAL]
    return {'string': lambda: client('GET', key),
            'hash': lambda: read_hash(client, key),
            'list': lambda: client('LRANGE', key, 0, -1),
            'set': lambda: sorted(client('SMEMBERS', key)),
            'zset': lambda: client('ZRANGE', key, 0, -1, 'WITHSCORES')}[kind]()


def ask_each(client, command, keys):
    """The replies of a command for each key, in one round trip."""
    client.send(*([command, key] for key in keys))
    replies = [client.receive() for _ in keys]
    for reply in replies:
        if isinstance(reply, Exception):
            raise reply
    return replies


def describe_value(kind, value, is_exported):
    """Of a long value, its size and hash."""
    data = value if kind == 'string' else repr(value).encode()
    if kind == 'stream':  # release 0.3 did not show this field
        data = re.sub(rb"b'active-time', -?\d+, ", b'', data)
    if is_exported and kind == 'stream':  # an export lacks the idle times of consumers
        data = re.sub(rb"b'seen-time', \d+", b'', data)
    return (repr(value) if len(data) <= TEXT_MAX else
            f'{len(data)} {hashlib.sha256(data).hexdigest()[:32]}')


def describe(client, keys, prefix='', is_exported=False):
    """Type, expiry and value of each key, by its name after the prefix."""
    return {f'{prefix}{key!r}':
            f'{kind} {expiry} {describe_value(kind, read_value(client, kind, key), is_exported)}'
            for key, kind, expiry in zip(keys, ask_each(client, 'TYPE', keys),
                                         ask_each(client, 'PEXPIRETIME', keys))}


def read_exported(client, pattern):
    return describe(client, client('KEYS', pattern), is_exported=True)


def read_soon(client):
    return describe(client, client('KEYS', f'{SOON}*'))


def read_move(client):
    return {name.decode(): repr(value) for name, value in pairs(client('IMPORT'))}


def read(client, scripts):
    """What does not depend on the date. No command lists the scripts, so these are given."""
    keys, revisions = {}, {}
    for db in [int(name[2:]) for name in client.info() if name[:2] == 'db']:
        client('SELECT', db)
        lasting = [key for key in client('KEYS', '*') if not key.startswith(SOON.encode())]
        found = describe(client, lasting, f'{db} ')
        keys |= found
        revisions.update(zip(found, ask_each(client, 'REVISION', lasting), strict=True))
    client('SELECT', 0)
    return {
        'keys': keys, 'revisions': revisions,
        'users': sorted(line.decode() for line in client('ACL', 'LIST')
                        if not line.startswith(b'user default ')),
        'events': client('CONFIG', 'GET', 'notify-keyspace-events')[1].decode(),
        'scripts': {sha: client('EVALSHA', sha, 0).decode() if exists else None
                    for sha, exists in zip(scripts, client('SCRIPT', 'EXISTS', *scripts))}}
