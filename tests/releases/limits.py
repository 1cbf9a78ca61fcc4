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


def reach(client):
    reach_stored_replies(client)
    reach_values(client)
    exceed_old_limits(client)
