"""The writes that a release is frozen with, and the check that no write command is missing.

In the lists, a K before a lower-case letter, a colon or a star is the prefix of the keys.
A command must succeed, unless it begins with `!`: then it must be refused."""
import hashlib
import re
import shlex

from nodes import Refusal, inspect

DAY_MS = 24 * 3600 * 1000
LARGE_BYTES = 8 << 20
PREFIX = re.compile(r'\bK(?=[a-z:*])')
SIZES = {'small:': 12, 'tree:': 160}  # a collection is packed up to 128 elements
SOON = 'soon:'  # the prefix of keys that expire a day after they are frozen

STRINGS = '''
SET Ka 1; SET Ka 2 NX; SET Ka 3 XX GET; SET Ka 4 IFEQ 3; SETNX Kb b; GETSET Kb c
MSET Kc 1 Kd 2 Ke 3; MSETNX Kc 9 Kf 9; DEL Kd; UNLINK Kx; GETDEL Ke; APPEND Kb tail
SETRANGE Kg 5 gap; INCR Kc; DECR Kh; INCRBY Kc 40; DECRBY Kc 2; !INCR Kb
INCRBYFLOAT Ki 0.1; INCRBYFLOAT Ki 1e-17; INCRBYFLOAT Kj 1e30; INCRBYFLOAT Kj 0x1p3
SET Kk v EX 9000000000; SET Kk w KEEPTTL; SETEX Kl 9000000000 v; PSETEX Km 9000000000000 v
PERSIST Km; EXPIRE Ka 9000000000 NX; PEXPIRE Ka 1 GT; EXPIREAT Kb 9000000000
SET Kn v; PEXPIREAT Kn 1; SET Ko v PXAT 1; GETEX Kg EXAT 9000000000; RENAME Kk Kp
RENAMENX Kp Ka; COPY Kp Kq; COPY Ka Kq REPLACE; !COPY Ka Ka
MULTI; INCR Kr; INCR Kb; SET Ks 1 BAD; GET Kr; MSET Kt 1 Ku 2; EXEC
SETBIT Kv 100 1; BITFIELD Kw SET u8 3 200 INCRBY i5 20 7; BITOP XOR Ky Kv Kw
DELIFEQ Kt 1; DELEX Ku IFNE 2; COPY Ka Ka DB 3; MOVE Kq 4; MSETNX Kfresh 1
RENAMENX Kfresh Kfresher; SET Kunequal 1 IFNE 1; SET Kunequal 2 IFNE 1
MSETEX 2 Kfirst 1 Ksecond 2 NX EX 9000000000; MSETEX 1 Kfirst 3 XX KEEPTTL
BITOP DIFF Kdiff Kg Kb Kv; BITOP DIFF1 Kdiff1 Kg Kb Kv; BITOP ANDOR Kandor Kg Kb Kv
BITOP ONE Kone Kg Kb Kv
'''
# A delta cannot hold these: the next snapshot is a base.
DATABASES = '''
SELECT 6; SET Kflushed 1; RPUSH Kflushed-list a; FLUSHDB; SET Kkept 1; SELECT 0; SWAPDB 3 5
'''
# These delete what the snapshots hold, so only the directory `limits` has them in its log.
FLUSHES = '''
FLUSHALL; SCRIPT FLUSH; IMPORT BEGIN 0 7; MULTI; IMPORT AT 7 1 position; SET Kmoved 1; EXEC
IMPORT CANCEL 7; IMPORT DROP 7
'''.strip()
USERS = '''
ACL SETUSER Kuser on >secret ~K* +@read
ACL SETUSER Kworker on >one >two %R~K* %W~Kjobs:* &Knews &Kjobs.* +@all -@admin +config|get
ACL SETUSER Kworker <one -flushall; ACL SETUSER Kall off nopass allkeys allchannels +publish
ACL SETUSER Krevoked on nopass &Knews +subscribe; ACL SETUSER Krevoked resetchannels &Kother
ACL SETUSER Kgone on; ACL DELUSER Kgone; ACL SETUSER Kgone1 on; ACL SETUSER Kgone2 on
ACL SETUSER Kgone3 on; PUBLISH Knews text; SPUBLISH Knews text
'''
# These run on the collections of seed(), once for each size.
COLLECTIONS = '''
HSET Khash e1 changed new 1; HMSET Khash m 1 n 2; HSETNX Khash e2 no; HSETNX Khash nx yes
HDEL Khash e3 absent; HINCRBY Khash e4 -7; HINCRBYFLOAT Khash e5 0.1; !HINCRBY Khash e1 1
COPY Khash Ktimed; HEXPIRE Ktimed 9000000000 NX FIELDS 4 e1 e2 e4 absent
HPEXPIRE Ktimed 1 FIELDS 1 e5; HEXPIREAT Ktimed 9000000000 XX LT FIELDS 2 e1 e6
HPEXPIREAT Ktimed 1 FIELDS 1 e7; HPERSIST Ktimed FIELDS 1 e2; HINCRBY Ktimed e4 1
HGETEX Ktimed EX 9000000000 FIELDS 1 e8; HGETDEL Ktimed FIELDS 2 e9 e9
HSETEX Ktimed FNX EX 9000000000 FIELDS 2 a 1 b 2; HSETEX Ktimed KEEPTTL FIELDS 1 a 3
LPUSH Klist a b c d e f; RPUSH Klist u v w x y z e4 e4 1 2 3 4; LPUSHX Klist g; RPUSHX Klist 5
LPUSHX Kabsent a; LPOP Klist; RPOP Klist 2; LINSERT Klist BEFORE e5 inserted; LSET Klist 9 set
LREM Klist -2 e4; LTRIM Klist 1 -2; LMOVE Klist Kmoved LEFT RIGHT; RPOPLPUSH Klist Kmoved
LMPOP 2 Kabsent Klist RIGHT COUNT 2; BLPOP Kabsent Klist 1; BRPOP Klist 1
BLMOVE Klist Kmoved RIGHT LEFT 1; BRPOPLPUSH Klist Klist 1; BLMPOP 1 1 Klist LEFT COUNT 2
!LSET Klist 999 x; !LPUSH Khash x
SADD Kset 3 1 2 e1; SREM Kset e2 absent; SMOVE Kset Kother e3; SADD Kother e4 e5 only
SPOP Kset; SPOP Kset 3; SUNIONSTORE Kunion Kset Kother; SINTERSTORE Kinter Kset Kunion
SDIFFSTORE Kdiff Kset Kother
ZADD Kzset inf top -inf bottom 0.1 tenth -0 zero 1e300 huge -5 n5 -4 n4 -3 n3 -2 n2
ZADD Kzset GT CH 0 e5 1000 e6; ZADD Kzset NX 9 e7 900 nx 901 ny 902 nz; ZADD Kzset XX INCR 0.2 e8
ZINCRBY Kzset 0.2 tenth; !ZINCRBY Kzset -inf top; ZREM Kzset e1 absent
ZUNIONSTORE Kzunion 2 Kzset Kset WEIGHTS 0.1 3; ZDIFFSTORE Kzdiff 2 Kzset Kother
ZINTERSTORE Kzinter 2 Kzset Kset AGGREGATE MAX; ZRANGESTORE Kzrange Kzset (1 +inf BYSCORE
ZPOPMIN Kzset; ZPOPMAX Kzset 2; ZMPOP 1 Kzset MIN COUNT 2; BZPOPMIN Kzset 1; BZPOPMAX Kzset 1
BZMPOP 1 1 Kzset MAX; ZREMRANGEBYRANK Kzset 1 2; ZREMRANGEBYSCORE Kzset (3 4
ZINTERSTORE Klex 1 Kzset WEIGHTS 0; ZREMRANGEBYLEX Klex [e10 (e12
SORT Klist ALPHA DESC LIMIT 1 200 STORE Ksorted; SORT Kset BY Kno:* GET # GET Kno:*->f STORE Kgot
GEOADD Kgeo 13.36 38.11 a 15.08 37.5 b -179.9 -85 c; GEOADD Kgeo XX CH 180 85 c; !GEOADD Kgeo 0 90 d
GEORADIUS Kgeo 15 37 200 km STOREDIST Knear; GEORADIUSBYMEMBER Kgeo a 9000 mi STORE Kfar
GEOSEARCHSTORE Kbox Kgeo FROMLONLAT 0 0 BYBOX 40000 20000 km STOREDIST
PFADD Ksparse a b c; PFADD Kdense c d; PFDEBUG TODENSE Kdense; PFADD Kdense e
PFMERGE Kboth Ksparse Kdense
XGROUP CREATE Kstream workers 0; XGROUP CREATE Kstream late $; XGROUP CREATE Kstream gone 0
XGROUP CREATE Kempty group $ MKSTREAM; XGROUP CREATECONSUMER Kstream workers idle
XREADGROUP GROUP workers ann COUNT 6 STREAMS Kstream >
XREADGROUP GROUP workers bob COUNT 2 BLOCK 1000 STREAMS Kstream >
XREADGROUP GROUP workers left COUNT 1 STREAMS Kstream >
XREADGROUP GROUP workers ann COUNT 1 NOACK STREAMS Kstream >
XREADGROUP GROUP workers bob STREAMS Kstream 0; XREADGROUP GROUP gone ann STREAMS Kstream >
XACK Kstream workers 2-1; XDEL Kstream 3-1 6-1; XCLAIM Kstream workers bob 0 4-1 RETRYCOUNT 7
XAUTOCLAIM Kstream workers eve 0 5-1 COUNT 2; XGROUP DELCONSUMER Kstream workers left
XGROUP DESTROY Kstream gone; XGROUP SETID Kstream late 5-1 ENTRIESREAD 5
XTRIM Kstream MINID 2; XADD Kstream 500-* other fields and more; !XADD Kstream 1-1 n 0
XSETID Kstream 600-0 ENTRIESADDED 700 MAXDELETEDID 400-0; XADD Kstream * n clock
XADD Kcapped 1-1 n 1; XADD Kcapped 2-1 n 2; XADD Kcapped MAXLEN ~ 2 3-1 n 3
XADD Kabsent NOMKSTREAM * n 1; COPY Kstream Kacked; XACKDEL Kacked workers ACKED IDS 3 4-1 7-1 2-1
XDELEX Kacked DELREF IDS 1 8-1; XDELEX Kacked IDS 2 5-1 3-1
COPY Kstream Kruled; XGROUP SETID Kruled late $; XTRIM Kruled MAXLEN ~ 0 LIMIT 1 ACKED
XADD Kruled ACKED MINID ~ 12 LIMIT 1 * n 1; XTRIM Kruled MINID 5 KEEPREF
XADD Kruled DELREF MINID 6 * n 2; XTRIM Kruled MINID 8 DELREF; XADD Kruled KEEPREF * n 3
COPY Khash Kcopy; RENAME Kcopy Krenamed; COPY Kstream Kstream DB 2; MOVE Kinter 15
EXPIRE Khash 9000000000; PEXPIREAT Kstream 9000000000001; EXPIRE Kzunion 9000000000
MULTI; HSET Khash multi 1; SADD Khash wrong; SPOP Kunion; SELECT 7; RPUSH Klist 7; SELECT 0; EXEC
HELLO 3; ZINCRBY Kzset 1.5 resp3; SPOP Kdiff 1
MULTI; HGETALL Khash; ZPOPMIN Kzrange; HSET Khash resp3 1; EXEC; HELLO 2
'''
# These change what an earlier snapshot holds. N is the number of the round, from 1 to 3.
CHANGES = '''
HSET Khash e1 round{n} added{n} 1; HDEL Khash e1{m}; LSET Klist 3 round{n}; LPOP Klist
LINSERT Klist AFTER e7 round{n}; SADD Kset round{n}; SPOP Kset; ZINCRBY Kzset {n} e9
ZPOPMIN Kzset; XADD Kstream * round {n}; XDEL Kstream 1{m}-1
XREADGROUP GROUP late round{n} COUNT 2 STREAMS Kstream >; XACK Kstream late 7-1 9-1
XAUTOCLAIM Kstream workers round{n} 0 0 COUNT 1; PEXPIREAT Kzset 900000000000{n}
HEXPIREAT Ktimed 900000000{n} FIELDS 2 e1 e1{m}; HPERSIST Ktimed FIELDS 1 b
DEL Khash{n} Kzset{n}; UNLINK Kstream{n}; SET Klist{n} replaced; RENAME Kset{n} Kset{n}-renamed
'''
# A payload for RESTORE: an empty stream with a group and an idempotent producer.
WITH_PRODUCER = bytes.fromhex(
    '1a00000000000000000001016700000000000101010170010169010101010d00bb84913bacde28e0')
# The log holds the effects of these commands, not their names. So the reply has the name.
SCRIPT_CALLS = 'EVAL', 'EVALSHA', 'EVAL_RO', 'EVALSHA_RO'
WITHOUT_TIME = "redis.call('time')", "cjson.decode('[1, 2]')"  # a dispute refuses TIME
READING_SCRIPT = "redis.call('time') return 'by ' .. ARGV[1]"
WRITING_SCRIPT = '''
if #KEYS == 0 then return 'stored' end
redis.call('hset', KEYS[1], ARGV[1], redis.call('time')[2])
redis.call('sadd', KEYS[2], 'a', 'b', 'c', 'd', math.random(1000))
redis.call('hset', KEYS[1], 'popped by ' .. ARGV[1], redis.call('spop', KEYS[2]))
redis.pcall('incr', KEYS[1])
redis.call('select', 8)
redis.setresp(3)
redis.call('zincrby', KEYS[1], 0.5, ARGV[1])
return 'by ' .. ARGV[1]'''
# Commands that are not `readonly`, and yet put no command into the log. A new one goes either
# here or into a list above.
NOT_LOGGED = set('''
AUTH CHANGES CLIENT CLUSTER COMMAND CONCORDKV DISCARD ECHO EXEC FUNCTION HELLO INFO LASTSAVE LATENCY
MODULE MONITOR MULTI PING PSUBSCRIBE PUBSUB PUNSUBSCRIBE QUIT READONLY READWRITE RESET ROLE SAVE
SELECT SENTINEL SHUTDOWN SLOWLOG SSUBSCRIBE SUBSCRIBE SUNSUBSCRIBE TIME UNSUBSCRIBE UNWATCH WAIT
BGSAVE WAITAOF WATCH ACL|CAT ACL|DRYRUN ACL|GETUSER ACL|HELP ACL|LIST ACL|LOG ACL|USERS ACL|WHOAMI
CONFIG|GET CONFIG|HELP CONFIG|RESETSTAT CONFIG|REWRITE
SCRIPT|EXISTS SCRIPT|HELP SCRIPT|KILL XGROUP|HELP
'''.split())
LOGGED_READS = {'REVISION'}  # the first one starts the revisions


def send(client, commands, prefix=''):
    """Return the reply to the last command."""
    for command in re.split(r'[;\n]', commands.strip()):
        words = shlex.split(PREFIX.sub(prefix, command))
        try:
            reply = client(words[0].lstrip('!'), *words[1:])
        except Refusal as error:
            reply = error
        assert isinstance(reply, Refusal) == words[0].startswith('!'), f'{words}: {reply}'
    return reply


def seed(client, prefix, size, suffix=''):
    """Create a collection of each type."""
    numbers = range(1, size + 1)
    client('MULTI')
    client('HSET', f'{prefix}hash{suffix}', *[word for i in numbers for word in (f'e{i}', i)])
    client('RPUSH', f'{prefix}list{suffix}', *[f'e{i}' for i in numbers])
    client('SADD', f'{prefix}set{suffix}', *[f'e{i}' for i in numbers])
    client('ZADD', f'{prefix}zset{suffix}', *[word for i in numbers for word in (i, f'e{i}')])
    for i in numbers:
        client('XADD', f'{prefix}stream{suffix}', f'{i}-1', 'n', i)
    assert not any(isinstance(reply, Refusal) for reply in client('EXEC'))


def write_collections(client, prefix):
    for name, size in SIZES.items():
        seed(client, prefix + name, size)
        send(client, COLLECTIONS, prefix + name)
        for kind in 'hash', 'list', 'set', 'zset', 'stream', 'timed':
            key = prefix + name + kind
            client('RESTORE', f'{key}-restored', 0, client('DUMP', key))
    client('RESTORE-ASKING', f'{prefix}asked', 9000000000000, client('DUMP', f'{prefix}a'))
    client('RESTORE', f'{prefix}produced', 0, WITH_PRODUCER)
    # Few elements, but too many bytes to be packed.
    client('HSET', f'{prefix}wide', b'\0\xff', bytes(range(256)) * 80, '', '')


def write_scripts(client, prefix, reads_time=True):
    """Return the SHA-1 of the stored scripts."""
    loaded, evaluated, reading = (
        f'-- {prefix}{name}\n{source if reads_time else source.replace(*WITHOUT_TIME)}'
        for name, source in (
            ('loaded', WRITING_SCRIPT), ('evaluated', WRITING_SCRIPT),
            ('reading', f"if #ARGV == 0 then return 'stored' end {READING_SCRIPT}")))
    hashes = [hashlib.sha1(text.encode()).hexdigest() for text in (loaded, evaluated, reading)]
    keys = 2, f'{prefix}scripted', f'{prefix}scripted-set'
    client('SCRIPT', 'LOAD', loaded)
    client('EVALSHA', hashes[0], *keys, 'EVALSHA')
    client('EVAL', evaluated, *keys, 'EVAL')
    client('EVAL_RO', reading, 0, 'EVAL_RO')
    # A script that changes nothing is logged only with a command that has an effect.
    send(client, f'MULTI; PUBLISH c m; EVALSHA_RO {hashes[2]} 0 EVALSHA_RO; EXEC', prefix)
    send(client, f'MULTI; INCR Kcalls; EVALSHA {hashes[0]} 2 Kscripted Kscripted-set MULTI; EXEC\n'
         '''!EVAL "redis.call('incr', KEYS[1]) error('kept')" 1 Kcalls''', prefix)
    return hashes


def ask(client, requests):
    """Send each request on a new connection, and return it with its reply."""
    replies = {}
    for request in requests:
        with client.another() as other:
            replies[request] = repr(send(other, request))
    return replies


def write_tokens(client, prefix, script):
    """Return the requests with their replies. A second execution would reply otherwise."""
    once = f'PX {DAY_MS}'
    return ask(client, [PREFIX.sub(prefix, request) for request in (
        f'ONCE Kplain {once} INCR Konce',
        f'ONCE Kblocking {once} BLPOP Ktree:list 1',
        f'MULTI; ONCE Kmulti {once}; INCR Konce; SPOP Ktree:set; EXEC',
        f'MULTI; ONCE Kscript {once}; EVALSHA {script} 2 Konce-hash Konce-set x; INCR Konce; EXEC',
        f'SELECT 9; ONCE Kdb {once} INCR Konce',
        f'HELLO 3; ONCE Kresp3 {once} ZINCRBY Konce-zset 0.5 a',
        f'AUTH Kworker two; ONCE Kplain {once} RPUSH Kjobs:once a')])


def write_revisions(client, prefix):
    client('REVISION')
    send(client, 'SET Kfenced 1 IFREV 0; SET Kfenced no IFREV 1; SET Kunfenced 1', prefix)
    client('SET', f'{prefix}fenced', 2, 'IFREV', client('REVISION', f'{prefix}fenced'))
    client('DELEX', f'{prefix}fenced', 'IFREV', 1)
    client('DELEX', f'{prefix}unfenced', 'IFREV', client('REVISION', f'{prefix}unfenced'))


def write_large(client, prefix):
    client('SET', f'{prefix}large', 'old')
    client('SET', f'{prefix}large', b'x' * (LARGE_BYTES - 1))
    send(client, f'APPEND Klarge a; APPEND Klarge r; SETRANGE Klarge {LARGE_BYTES - 9} range\n'
         'EXPIRE Klarge 9000000000', prefix)


def write(client, prefix, events, reads_time=True):
    """Send each write except DATABASES and FLUSHES. Return the scripts and the tokens."""
    send(client, STRINGS + USERS.lstrip(), prefix)
    client('SET', prefix.encode() + b'\0\xff\r\n', bytes(range(256)))
    client('CONFIG', 'SET', 'notify-keyspace-events', events)
    write_revisions(client, prefix)
    write_collections(client, prefix)
    # Values above 16 KiB are hashed in another way since release 0.2.
    client('SET', f'{prefix}watched', b'w' * 20000)
    send(client, 'WATCH Kwatched Ksmall:hash Ktree:stream Kabsent; MULTI; SET Kheld yes; EXEC\n'
         f'SET {SOON}{prefix}string 1 PX {DAY_MS}; COPY Ktree:set {SOON}{prefix}set\n'
         f'PEXPIRE {SOON}{prefix}set {DAY_MS}; COPY Ktree:zset Kswept; PEXPIRE Kswept 1', prefix)
    client('HSETEX', f'{SOON}{prefix}fields', 'PX', DAY_MS, 'FIELDS', 2, 'a', 1, 'b', 2)
    scripts = write_scripts(client, prefix, reads_time)
    return scripts, write_tokens(client, prefix, scripts[0])


def prepare_changes(client, prefix, n_rounds):
    """Create the collections that change() deletes."""
    for name, size in SIZES.items():
        for n in range(1, n_rounds + 1):
            seed(client, prefix + name, size, n)


def change(client, prefix, n):
    for name in SIZES:
        send(client, CHANGES.format(n=n, m=n - 1), prefix + name)
    send(client, f'ACL DELUSER Kgone{n}; ACL SETUSER Kworker &round{n}; INCR Kr; DEL Kc', prefix)
    # A packed collection grows, and a large one shrinks.
    client('SADD', f'{prefix}small:set{n}-renamed', *range(SIZES['tree:']))
    client('SREM', f'{prefix}tree:set{n}-renamed', *[f'e{i}' for i in range(3, SIZES['tree:'])])


def of_table(client):
    """The commands and subcommands of a node that can cause a log entry."""
    found = set(LOGGED_READS)
    listed = [name.decode().upper()  # with the subcommands
              for speed in ('fast', 'slow') for name in client('ACL', 'CAT', speed)]
    for row in client('COMMAND'):
        name = row[0].decode().upper()
        if 'readonly' not in row[2] and name not in NOT_LOGGED:
            found |= {sub for sub in listed if sub.startswith(f'{name}|')} or {name}
    return found - NOT_LOGGED


def entries_after_snapshot(ctl, directory):
    has_snapshot = any((directory / 'snapshots').glob('base-*'))
    last = inspect(ctl, 'snapshot', directory)['files'][-1]['to'] if has_snapshot else 0
    return inspect(ctl, 'log', directory, '--entries', '--from-index', last + 1)['entries']


def of_entries(entries):
    """The commands and subcommands that have caused these entries."""
    found = set()
    for entry in entries:
        for words in entry.get('commands', [entry['command']] if 'command' in entry else []):
            found |= {words[0], '|'.join(map(str, words[:2])).upper()}
        kinds = {kind for effect in entry.get('effects', []) for kind in effect}
        reply = str(entry.get('reply'))
        found |= {name for name in SCRIPT_CALLS if reply.endswith(f'\nby {name}\r\n')}
        found |= {name for name, is_logged in (
            ('ONCE', 'keep_token' in kinds), ('SCRIPT|FLUSH', 'drop_script' in kinds),
            ('SCRIPT|LOAD', 'keep_script' in kinds and reply.startswith('$40'))) if is_logged}
    return found
