"""Stamped calls of every command that a gateway can log, with their errors, in RESP2 and RESP3."""
import codecs
import re

import writes

# These change the connection, or decide about a transaction.
NOT_WRAPPED = {b'MULTI', b'EXEC', b'DISCARD', b'WATCH', b'RESET', b'HELLO'}
NOT_LOGGED = {'KEYS', 'SCAN'}  # a transaction cannot have them
# What the cases of tests/conformance lack. MEMORY STATS is omitted: in release 0.4, its reply
# differs between nodes.
MORE = '''
SET k v; RPUSH l a; HSET h a 1; SADD s a; ZADD z 1 a; XADD x 1-1 a 1; XGROUP CREATE x g 0
XREADGROUP GROUP g c STREAMS x >; XINFO STREAM x; XINFO STREAM x FULL; XINFO CONSUMERS x g
XPENDING x g - + 9; TIME; RANDOMKEY; HSCAN h 0; SSCAN s 0; ZSCAN z 0; INFO
HEXPIRE h 9000000000 FIELDS 1 a; HTTL h FIELDS 2 a b; HPTTL h FIELDS 1 a; HEXPIRETIME h FIELDS 1 a
HPEXPIRETIME h FIELDS 1 a
REVISION; REVISION k; REVISION k l; SET k w IFREV 1; SET k w IFREV x; SET l w IFEQ a; DELEX k IFEQ w
DELEX l IFEQ a; DELEX k IFREV x; DELEX k x y; DELIFEQ k w; DELIFEQ l a; PUBLISH c m; SPUBLISH c m
RESTORE k 0 x; RESTORE n 0 x; RESTORE n -1 x; RESTORE-ASKING n 0 x; PFSELFTEST; LOLWUT
OBJECT HELP; MEMORY HELP; MEMORY DOCTOR; XINFO HELP; XGROUP HELP; ACL SETUSER u bad
ACL SETUSER u <absent; ACL DELUSER absent; ACL DELUSER default; CONFIG SET notify-keyspace-events ?
LCS l h; GEOSEARCH z FROMLONLAT 0 0 BYBOX x 1 m; HSCAN h 12345678901; PING; PING a; ECHO a
IMPORT; IMPORT BEGIN 0 8; IMPORT RELEASE; FLUSHALL; IMPORT BEGIN 0 8; SET k v; IMPORT CLAIM 1 2
IMPORT RELEASE; MULTI; IMPORT AT 8 1 p; SET k v; EXEC; IMPORT CLAIM 8 9; IMPORT AT 9 5 p
IMPORT STOP 0 3 undo; IMPORT OPEN 9 3; IMPORT FAIL 9 why; IMPORT; IMPORT DROP 9; IMPORT CANCEL 9
IMPORT DROP 9; IMPORT BEGIN 0 8; MULTI; IMPORT AT 8 1 p; SET k v; INCR k; EXEC; IMPORT
IMPORT CANCEL 8; IMPORT DROP 8
'''
DESCRIBING = ('DUMP', 'MEMORY USAGE', 'OBJECT ENCODING', 'OBJECT FREQ', 'OBJECT IDLETIME',
              'OBJECT REFCOUNT')
PIPELINE = 200  # each write to the log takes a block, so single requests would inflate it
WORD = re.compile(rb'''"((?:\\.|[^"\\])*)"|'([^']*)'|(\S+)''')


def words_of(line):
    """Split a command that is quoted as in redis-cli."""
    return [codecs.escape_decode(double)[0] + single + plain
            for double, single, plain in WORD.findall(line)]


def transcripts(source, prefix):
    """Yield lists of commands. The second client sends those that begin with `b: `."""
    yield [f'{command} {prefix}{size}{kind}'.encode() for command in DESCRIBING
           for size in writes.SIZES for kind in ('hash', 'list', 'set', 'zset', 'stream', 'dense')]
    for path in sorted(source.glob('tests/conformance/*.txt')):
        yield [case.partition(b' -> ')[0] for line in path.read_bytes().splitlines()
               if line and not line.startswith(b'#') for case in line.split(b' | ')]
    yield re.split(rb'[;\n]', b'FLUSHALL' + MORE.rstrip().encode())


def replay(guest, lines, protocol, wraps):
    """Only a transaction with a write logs a read, or a command with invalid arguments."""
    with guest.another() as first, guest.another() as second:
        for client in first, second:
            client('HELLO', protocol)
        for line in lines:
            client, other = (second, first) if line.startswith(b'b: ') else (first, second)
            other.wait()
            words = words_of(line.removeprefix(b'b: '))
            if words[0].upper() == b'QUIT':
                continue
            is_wrapped = wraps and not client.queued and words[0].upper() not in NOT_WRAPPED
            for command in [['MULTI'], ['DEL', '-'], words, ['EXEC']] if is_wrapped else [words]:
                client.post(command)
            if client.n_posted >= PIPELINE:
                client.wait()
        first.wait()
        second.wait()


def write(guest, source, protocol, wraps):
    prefix = f'stamped{guest.carrier.session}:'
    guest('HELLO', protocol)
    writes.write(guest, prefix, 'KEA')
    for lines in transcripts(source, prefix):
        replay(guest, lines, protocol, wraps)
    writes.send(guest, writes.DATABASES + writes.FLUSHES, prefix)


def of_table(client):
    """The commands that can be in an entry with a stamp."""
    return writes.of_table(client) | {row[0].decode().upper() for row in client('COMMAND')
                                      if 'readonly' in row[2]} - NOT_LOGGED


def of_entries(entries):
    """The commands of the entries with a stamp."""
    return writes.of_entries(entry for entry in entries if 'gateway_session' in entry or
                             any('keep_reply' in effect for effect in entry.get('effects', [])))
