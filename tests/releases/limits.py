"""Log entries that reach the limits of a release.

The result of each stays visible in the state. So a release that applies stored entries with other
limits reads other contents. An entry has only the limits on values and names; the others below are
those of the entries of release 0.3 (node/command/README.md), which these entries exceed."""
from gateways import Link
from nodes import Refusal, until
from writes import LARGE_BYTES, send

MIB = 1 << 20
VALUE_MAX = 64 * MIB + 64 * 1024
NAME_MAX = 4096
STORED_MAX = 16 * MIB  # all stored replies, on a node with little memory
OLD_REPLY_MAX = 32 * MIB
OLD_CREATED_MAX = 64 * MIB
OLD_WORK_MAX = 1 << 25
N_PENDING = 12000  # more than the default LIMIT of a trim
TRIM_STEPS_MAX = 1000  # over pending entries, since entry version 6


def transact(client, commands):
    replies = send(client, f'MULTI; {commands}; EXEC')
    assert not any(isinstance(reply, Refusal) for reply in replies), commands


def reach_stored_replies(client):
    """Above their share of the memory, long replies to a gateway are stored as an error."""
    memory = client('CONFIG', 'GET', 'memory-max')[1]
    client('CONFIG', 'SET', 'memory-max', 8 * STORED_MAX)
    with client.another() as node:
        link = Link(node, 1)
        guest = link.open()
        send(guest, f'SETRANGE kept {STORED_MAX} x; GETDEL kept; SET kept {"x" * 58}')
        until(lambda: guest('GETEX', 'kept', 'PERSIST') and
              link.resume(1)[len(link.requests) - 1].startswith(b'-UNKNOWN'))
        send(guest, f'SET kept {"x" * 57}; GETDEL kept')  # the longest reply that is stored
    client('CONFIG', 'SET', 'memory-max', memory)


def reach_values(client):
    bits = VALUE_MAX * 8
    send(client, f'''SETRANGE full {VALUE_MAX - 2} x; APPEND full y; !APPEND full z
         !SETRANGE beyond {VALUE_MAX} x; !SETBIT beyond {bits} 1
         MULTI; INCR undone; APPEND full z; !EXEC
         XGROUP CREATE names {"g" * NAME_MAX} $ MKSTREAM
         !XGROUP CREATE names {"g" * (NAME_MAX + 1)} $''')


def exceed_old_limits(client):
    """SRANDMEMBER takes 17 units of work for each member."""
    assert VALUE_MAX > max(OLD_REPLY_MAX, OLD_CREATED_MAX)
    client('SET', 'argument', bytes(2 * LARGE_BYTES + 1))
    send(client, 'SADD one a; RPUSH popped a b')
    transact(client, 'COPY full copy; HSET created a 1; GETDEL copy; LPOP popped;'
             f'SRANDMEMBER one {-(OLD_WORK_MAX // 17 + 1)}; SUNIONSTORE worked one')


def trim_behind_pending(client):
    """Each trim must pass all pending entries to reach one that is acknowledged."""
    client('EVAL', "for i = 1, ARGV[1] do redis.call('xadd', KEYS[1], i, 'n', 1) end", 1, 'behind',
           N_PENDING + 100)
    send(client, f'''XGROUP CREATE behind g 0
         XREADGROUP GROUP g c COUNT {N_PENDING} STREAMS behind >
         XGROUP SETID behind g $; XTRIM behind MAXLEN ~ 0 LIMIT 1 ACKED
         XADD behind ACKED MAXLEN ~ 0 LIMIT 10 * n 1; XTRIM behind MINID ~ {N_PENDING + 30} ACKED
         MULTI; XADD behind ACKED MINID ~ {N_PENDING + 90} LIMIT 40 * n 2; EXEC
         EVAL "redis.call('xtrim', KEYS[1], 'maxlen', '~', 0, 'limit', 5, 'acked')" 1 behind
         XTRIM behind MINID {N_PENDING} DELREF''')


def reach_trim_steps(client):
    """Each third entry is acknowledged, so the trim ends after its steps, and before its LIMIT."""
    n_entries = 4 * TRIM_STEPS_MAX
    client('EVAL', "for i = 1, ARGV[1] do redis.call('xadd', KEYS[1], i, 'n', 1) end", 1, 'runs',
           n_entries)
    send(client, 'XGROUP CREATE runs g 0; XREADGROUP GROUP g c STREAMS runs >')
    client('XACK', 'runs', 'g', *range(3, n_entries, 3))
    n_removed = send(client, f'XTRIM runs MAXLEN ~ 0 LIMIT {TRIM_STEPS_MAX} ACKED')
    assert TRIM_STEPS_MAX // 2 < n_removed < TRIM_STEPS_MAX, n_removed


def reach(client):
    trim_behind_pending(client)
    reach_trim_steps(client)
    reach_stored_replies(client)
    reach_values(client)
    exceed_old_limits(client)
