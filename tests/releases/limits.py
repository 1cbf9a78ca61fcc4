"""Log entries that reach the limits of a release.

The result of each stays visible in the keys. So a release that raises or lowers a limit for
stored entries reads other contents. The numbers are those of node/command/README.md."""
from nodes import Refused
from writes import MIB, send

VALUE_MAX = 8 * MIB
REPLY_MAX = 32 * MIB
CREATED_MAX = 64 * MIB
ELEMENT_BYTES = 96
WORK_MAX = 1 << 25
NAME_MAX = 4096


def transact(client, commands):
    """Run a transaction, in which exactly the commands with `!` must be refused."""
    commands = [command.strip() for command in commands.split(';')]
    replies = send(client, ';'.join(['MULTI', *[c.lstrip('!') for c in commands], 'EXEC']))
    for command, reply in zip(commands, replies, strict=True):
        assert isinstance(reply, Refused) == command.startswith('!'), \
            f'{command[:80]}: {str(reply)[:200]}'


def shrink(client, *keys):
    """Keep whether each key exists, and its end, but not its size."""
    for key in keys:
        if size := client('STRLEN', key):
            send(client, f'SET {key} existed-with-{size} XX')


def reach_values(client):
    bits = VALUE_MAX * 8
    send(client, f'SETRANGE full {VALUE_MAX - 1} x; !APPEND full y; SETBIT bits {bits - 1} 1')
    transact(client, f'INCR values; !APPEND full y; !SETRANGE beyond {VALUE_MAX} x;'
             f'!SETBIT beyond-bit {bits} 1; !BITFIELD beyond-field SET u8 {bits} 1;'
             f'BITFIELD bits SET u8 {bits - 16} 7; XGROUP CREATE names {"g" * NAME_MAX} $ MKSTREAM;'
             f'!XGROUP CREATE names {"g" * (NAME_MAX + 1)} $; INCR values')
    send(client, '''EVAL "redis.pcall('append', 'full', 'y') return redis.call('incr', 'values')" 0
         MULTI; ONCE token; APPEND full y; INCR values; EXEC''')
    client('MULTI')
    client('XADD', 'beyond-entry', '1-1', 'a', bytes(VALUE_MAX // 2), 'b', bytes(VALUE_MAX // 2))
    client('INCR', 'values')
    assert isinstance(client('EXEC')[0], Refused)


def reach_replies(client):
    text = 'x' * 300
    send(client, f'SETRANGE fits {VALUE_MAX - 200} x; MSET got {text} set {text}\n'
         f'RPUSH popped {text}; SADD drawn {text}; XADD read 1-1 n {text}; XGROUP CREATE read g 0')
    transact(client, 'GET full;' * (REPLY_MAX // VALUE_MAX - 1) +
             'GETDEL fits; !GETDEL got; !SET set new GET; !LPOP popped; !SPOP drawn;'
             '!XREADGROUP GROUP g c STREAMS read >; INCR replies')


def reach_creation(client):
    n = CREATED_MAX // VALUE_MAX
    copies = ''.join(f'COPY full copy{i};' for i in range(1, n))
    transact(client, f'{copies} COPY full last; !COPY full beyond-copy; !SETRANGE beyond-gap 9 x;'
             '!HSET beyond-hash a 1; INCR created')
    shrink(client, 'last')
    send(client, 'DEL ' + ' '.join(f'copy{i}' for i in range(1, n)))
    # The rest suffices for two elements of one byte.
    transact(client, f'{copies} SETRANGE rest {VALUE_MAX - 2 * (ELEMENT_BYTES + 1) - 1} x;'
             'SADD elements a; SADD elements b; !SADD elements c; !COPY elements beyond-set')
    shrink(client, 'rest', *[f'copy{i}' for i in range(1, n)])
    transact(client, '!BITOP OR beyond-bitop' + ' full' * (n + 1) + '; INCR created')


def reach_work(client):
    """SRANDMEMBER takes 17 units for each member, and leaves too few for all that follow."""
    send(client, 'SADD one a; RPUSH trimmed ' + ' '.join(map(str, range(100))))
    client('MULTI')
    client('SRANDMEMBER', 'one', -(WORK_MAX // 17 - 10))
    for i in range(20):
        client('SUNIONSTORE', f'worked{i}', 'one')
    *_, first_removal, after_limit, string = replies = send(
        client, 'LTRIM trimmed 50 -1; HSET beyond-work a 1; INCR work; EXEC')
    assert replies[1] == 1 and isinstance(replies[20], Refused), replies[1:]
    assert first_removal == 'OK' and isinstance(after_limit, Refused) and string == 1, replies[1:]


def reach(client):
    reach_values(client)
    reach_replies(client)
    reach_creation(client)
    reach_work(client)
