"""Nodes that log writes while their clocks disagree, and an online restore of the result."""
import time

import contents
import histories
import writes
from gateways import Link, gateway
from histories import HOUR_S
from nodes import Cluster, Refusal, clock_at, until

NET, RESTORED_NET = 10, 11
AHEAD_S = 8 * HOUR_S
SESSION = 1
SEGMENT = '8m'  # too large for a snapshot

BEFORE = f'''
SET Kends 1 EX {HOUR_S}; HSETEX Kfields EX {HOUR_S} FIELDS 1 ends 1
XGROUP CREATE Kjobs g 0 MKSTREAM
XADD Kjobs 1 n 1; XADD Kjobs 2 n 2; XADD Kjobs 3 n 3; XADD Kjobs 4 n 4; XADD Kjobs 5 n 5
XADD Kjobs 6 n 6; XREADGROUP GROUP g before COUNT 4 STREAMS Kjobs >
'''
# An hour has passed by the later clock, but not by the earlier one.
RELATIVE = f'''
APPEND Kends 2; HINCRBY Kfields ends 1; XADD Kjobs * n clock; XGROUP CREATECONSUMER Kjobs g new
XREADGROUP GROUP g during COUNT 2 STREAMS Kjobs >; XREADGROUP GROUP g during COUNT 1 STREAMS Kjobs 0
XCLAIM Kjobs g early {HOUR_S}000 1 5; XAUTOCLAIM Kjobs g auto-early {HOUR_S}000 0
XCLAIM Kjobs g claimed 1 2; XAUTOCLAIM Kjobs g auto 1 3 COUNT 1
XCLAIM Kjobs g idle 0 4 IDLE {HOUR_S}000
SET Klease 1 EX 60; EVAL "redis.call('set', KEYS[1], redis.call('pttl', KEYS[2]))" 2 Kleft Klease
MULTI; INCR Kttl; TTL Klease; EXEC
'''
ABSOLUTE = '''
SET Ka 1 EXAT {s}; SET Kb 1 PXAT {s}000; MSETEX 1 Kc 1 EXAT {s}; MSET Kd 1 Ke 1 Kf 1
EXPIREAT Kd {s}; PEXPIREAT Ke {s}000; GETEX Kf EXAT {s}
SET Kg 1 EX 60; EXPIREAT Kg {s} GT; SET Kh 1 EX 60; EXPIREAT Kh {s} LT
HSET Ki a 1 b 2 c 3; HEXPIREAT Ki {s} FIELDS 1 a; HPEXPIREAT Ki {s}000 FIELDS 1 b
HGETEX Ki EXAT {s} FIELDS 1 c; HSETEX Ki PXAT {s}000 FIELDS 1 d 4
XGROUP CREATE Kj g 0 MKSTREAM; XADD Kj 1 n 1; XADD Kj 2 n 2
XCLAIM Kj g first 0 1 2 TIME {s}000 FORCE; XCLAIM Kj g second 60000 2
'''
# A restore that is given up, and one that is still in progress at the snapshot.
UNFINISHED = '''
IMPORT RESTORE 0 7 1 0; MULTI; IMPORT AT 7 1 position; SET dropped 1; EXEC; IMPORT DROP 7
IMPORT RESTORE 7 8 2 0; MULTI; IMPORT AT 8 1 position; SET replaced 1; EXEC
'''
CACHED_SCRIPT = "redis.call('incr', 'cached:calls') return redis.call('get', 'cached:computed')"


def write_times(client, prefix):
    """The absolute times are before both clocks, between them, and after both."""
    writes.send(client, RELATIVE, prefix)
    for hours in -1, 4, 12:
        at_s = int(time.time()) + hours * HOUR_S
        writes.send(client, ABSOLUTE.format(s=at_s), f'{prefix}{hours}:')
        client('RESTORE', f'{prefix}{hours}:restored', at_s * 1000,
               client('DUMP', f'{prefix}ends'), 'ABSTTL')
    client('RESTORE', f'{prefix}restored', 60000, client('DUMP', f'{prefix}jobs'))


def write_recorded_times(cluster):
    """Since entry version 6, these use the later clock. A stamp keeps the replies."""
    with cluster.client(1) as node:
        guest = Link(node, SESSION).open()
        added = guest('XADD', 'recorded', '*', 'n', 1)
        assert int(added.split(b'-')[0]) / 1000 > time.time() + AHEAD_S - HOUR_S, added
        _, left_s = writes.send(guest, 'MULTI; SET lease 1 EX 60; TTL lease; EXEC')
        assert 0 < left_s <= 60, f'TTL counts from the earlier clock: {left_s}'
        cluster.ctl('config', 'set', 'request-timeout-ms', 3000)  # TIME waits that long
        _, refusal = writes.send(guest, 'MULTI; INCR timed; TIME; EXEC')
        assert isinstance(refusal, Refusal), f'TIME is not refused: {refusal}'
        cluster.ctl('config', 'set', 'request-timeout-ms', 60000)


def read_replies(cluster, epoch):
    """Those that write_recorded_times has stored."""
    with cluster.client(1) as node:
        return [reply.decode() for reply in Link(node, SESSION).resume(epoch).values()]


def write_disputed(cluster, scratch):
    """All nodes are killed. Two start again, of which one has a clock that is ahead."""
    for n in cluster.numbers:
        cluster.start(n, '--election-timeout-ms', '5000')
    cluster.wait_healthy()
    with cluster.client(1) as client:
        for prefix in 'direct:', 'stamped:':
            writes.send(client, BEFORE, prefix)
    cluster.wait_healthy()
    for n in cluster.numbers:
        cluster.stop(n, kill=True)
    cluster.start(1, '--election-timeout-ms', '5000')
    cluster.start(2, '--election-timeout-ms', '5000',
                  env=clock_at(int(time.time()) + AHEAD_S, scratch))
    with cluster.client(1) as client, gateway(cluster.programs, client) as caller:
        until(lambda: client('SET', 'disputed', 1))
        write_times(client, 'direct:')
        write_times(caller, 'stamped:')
        write_recorded_times(cluster)
        scripts, _ = writes.write(client, 'all:', 'KEA', reads_time=False)
        histories.send_pipelines(caller, writes.STRINGS, 'batch:')
        for n in cluster.running:
            with cluster.client(n) as caching:
                writes.send(caching, f'HELLO 3; CLIENT TRACKING ON; EVAL "{CACHED_SCRIPT}" 0')
        return contents.read(client, scripts)


def write_restored(cluster, source, scripts):
    cluster.start(1)
    cluster.wait_healthy()
    with cluster.client(1) as client:
        writes.send(client, UNFINISHED)
        cluster.ctl('compact')
        cluster.ctl('restore', '--online', source)
        return contents.read(client, scripts)


def freeze(programs, top, scratch):
    ctl, began_s = programs / 'concordctl', int(time.time())
    with Cluster(programs, top / 'disputed', NET, segment=SEGMENT) as cluster:
        disputed = write_disputed(cluster, scratch)
        replies = read_replies(cluster, epoch=2)
    assert len(replies) == 3, replies
    assert not any(top.glob('disputed/*/snapshots/base-*'))
    entries = [entry for entry in writes.entries_after_snapshot(ctl, top / 'disputed/1')
               if entry.get('latest_ms', 0) > (began_s + AHEAD_S) * 1000]
    assert {'XREADGROUP', 'XCLAIM', 'XAUTOCLAIM', 'EXPIREAT', 'ONCE'} <= writes.of_entries(entries)
    assert any('gateway_session' in entry for entry in entries)
    assert any('read' in effect for entry in entries for effect in entry.get('effects', []))

    with Cluster(programs, top / 'restored', RESTORED_NET, n_nodes=1, segment=SEGMENT) as cluster:
        restored = write_restored(cluster, top / 'disputed/1', list(disputed['scripts']))
    logged = writes.of_entries(writes.entries_after_snapshot(ctl, top / 'restored/1'))
    assert {'IMPORT|RESTORE', 'IMPORT|KEEP', 'IMPORT|OPEN'} <= logged
    return {'disputed': disputed, 'restored': restored, 'replies': replies,
            'time': int(time.time())}
