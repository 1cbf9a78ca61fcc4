#!/usr/bin/python3
"""Compares hash fields that expire with a server that has them: Redis 8 or Valkey 9.

  REDIS_PROGRAM=SERVER PYTHONPATH=tests/lib expiring_fields.py CONCORDCTL CONCORDKV [ROUNDS [SEED]]

First, a cluster follows the server in a live move while that gets random commands. Then both get
the same commands, the cluster through a gateway. Snapshots and kills of the leader interrupt both
parts. Last, the data cross in each direction by DUMP, export and import."""
import random
import sys
import time

from redis_data import LATER, Redis, connect, pairs
from testbed import Cluster, Connection, Gateway, Refusal, expect, take_programs, until

CTL, PROGRAM = take_programs()
N_ROUNDS = int(sys.argv[1]) if len(sys.argv) > 1 else 12
SEED = int(sys.argv[2]) if len(sys.argv) > 2 else random.randrange(1 << 32)
ROUND_COMMANDS, ROUND_MS = 500, 2000
FORMS = """
    HSET k f v f v | HSET k f v f v f v | HSETNX k f v | HDEL k f | HINCRBY k f 3 | HGET k f |
    HPEXPIREAT k t c FIELDS 2 f f | HPEXPIREAT k t c FIELDS 1 f | HPERSIST k FIELDS 2 f f | HLEN k |
    HSETEX k x PXAT t FIELDS 2 f v f v | HSETEX k x KEEPTTL FIELDS 1 f v | HSETEX k FIELDS 1 f v |
    HGETEX k PXAT t FIELDS 2 f f | HGETEX k PERSIST FIELDS 1 f | HGETDEL k FIELDS 1 f | EXISTS k |
    HPEXPIRETIME k FIELDS 3 f f f | HEXISTS k f | HSTRLEN k f | HMGET k f f""".split('|') * 8 + [
    'RENAME k k', 'COPY k k REPLACE', 'DEL k', 'PEXPIREAT k t', 'PERSIST k']
# Their results depend on the clock, so only a move can reproduce them.
RELATIVE = ['HPEXPIRE k r c FIELDS 2 f f', 'HSETEX k x PX r FIELDS 1 f v',
            'HGETEX k PX r FIELDS 1 f', 'HEXPIRE k 99999 FIELDS 1 f'] * 8


def now_ms():
    return int(time.time() * 1000)


def draw(forms, soon_ms):
    choices = {'k': [f'k{i}' for i in range(12)], 'v': [1, 22, 'text', 'y' * 90],
               't': [1000, soon_ms, soon_ms, LATER, LATER + 1, LATER + 7000], 'r': [1, 30, 900],
               'c': ['', '', 'NX', 'XX', 'GT', 'LT'], 'x': ['', '', 'FNX', 'FXX']}
    commands = []
    for form in random.choices(forms, k=ROUND_COMMANDS):
        # Redis and Valkey differ from each other if a command repeats a field.
        fields = random.sample(range(8), 3)
        words = [f'f{fields.pop()}' if word == 'f' else random.choice(choices.get(word, [word]))
                 for word in form.split()]
        commands.append([word for word in words if word != ''])
    return commands


def send(port, commands):
    with Connection(port) as connection:
        connection.send(*commands)
        replies = [connection.receive() for _ in commands]
    return [str(reply).split()[0] if isinstance(reply, Refusal) else reply for reply in replies]


def hashes(port):
    call, found = connect(port), {}
    for key in call('KEYS', '*'):
        values = pairs(call('HGETALL', key))
        times = values and call('HPEXPIRETIME', key, 'FIELDS', len(values), *sorted(values))
        found[key] = values, times, call('HLEN', key), call('PEXPIRETIME', key)
    return found


def expect_same(server, cluster, what):
    """The server counts expired fields until it has deleted them, so wait for that."""
    until(lambda: all(hashes(node.port) == hashes(server.port) != {} for node in cluster.nodes),
          f'the data are equal after {what}')


def disturb(cluster, number):
    if number % 2 == 0:
        cluster.ctl('compact')
    if number % 3 == 2:
        cluster.leader().kill()
        cluster.start()


def move(server, cluster):
    send(server.port, draw(FORMS + RELATIVE, now_ms() + ROUND_MS))
    follow = cluster.ctl.start('import --quiet --follow', server.url)
    cluster.callback(follow.kill)
    for number in range(N_ROUNDS):
        send(server.port, draw(FORMS + RELATIVE, now_ms() + ROUND_MS))
        server.call('HSETEX', 'dumped', 'PXAT', LATER, 'FIELDS', 1, number, 'v')
        server.call('RESTORE', 'restored', 0, server.call('DUMP', 'dumped'), 'REPLACE')
        disturb(cluster, number)
        time.sleep(0.2)
    # These fields expire during the switch.
    send(server.port, [['HSETEX', f'k{ms % 12}', 'PX', ms, 'FIELDS', 1, ms, 'v']
                       for ms in range(1, ROUND_MS)])
    cluster.ctl('import --quiet --finish', server.url)
    cluster.ctl.finish(follow)
    time.sleep(ROUND_MS / 1000)
    expect_same(server, cluster, 'the move')
    server.call('CONFIG', 'SET', 'min-replicas-to-write', 0)


def compare_replies(server, cluster):
    """Return the number of equal replies. A round that outlasts its first expiry is invalid."""
    ports, n_valid = (server.port, Gateway(cluster).port), 0
    for number in range(N_ROUNDS):
        soon_ms = now_ms() + ROUND_MS
        commands = draw(FORMS, soon_ms)
        replies = [send(port, commands) for port in ports]
        if now_ms() >= soon_ms:
            for port in ports:
                send(port, [['FLUSHALL']])
            continue
        n_valid += 1
        for command, theirs, ours in zip(commands, *replies):
            expect(theirs == ours, f'{command}: {ours} instead of {theirs}')
        disturb(cluster, number)
        time.sleep(max(0, soon_ms + 1 - now_ms()) / 1000)
        expect_same(server, cluster, f'round {number}')
    expect(2 * n_valid > N_ROUNDS, 'the machine is too slow for a valid run')
    return n_valid * ROUND_COMMANDS


def exchange(server, cluster):
    node, address = connect(cluster.nodes[0].port), server.url
    send(server.port, [['HSETEX', 'large', 'PXAT', LATER + i, 'FIELDS', 1, i, 'v' * 200]
                       for i in range(3000)])
    server.call('SAVE')
    node('FLUSHALL')
    cluster.ctl('import', server.dir / 'dump.rdb')
    expect_same(server, cluster, 'the import of an RDB file')
    for key in server.call('KEYS', '*'):
        at_ms = max(0, server.call('PEXPIRETIME', key))
        node('RESTORE', key, at_ms, server.call('DUMP', key), 'REPLACE', 'ABSTTL')
    expect_same(server, cluster, 'RESTORE in the cluster')
    if 'valkey_version' not in server.info():  # DUMP has the encoding of Redis
        server.call('RESTORE', 'large', 0, node('DUMP', 'large'), 'REPLACE')
        expect_same(server, cluster, 'RESTORE in the server')
    for form in 'jsonl', 'resp':
        node('FLUSHALL')
        cluster.ctl('export', cluster.dir / f'theirs.{form}', at=[address])
        cluster.ctl('import', cluster.dir / f'theirs.{form}')
        expect_same(server, cluster, f'an import of {form}')
        server.call('FLUSHALL')
        cluster.ctl('export', cluster.dir / f'ours.{form}')
        cluster.ctl('import', cluster.dir / f'ours.{form}', at=[address])
        expect_same(server, cluster, f'an export of {form}')


def main():
    print(f'seed {SEED}', flush=True)
    random.seed(SEED)
    with (Cluster(CTL, PROGRAM, 3) as cluster,
          Redis(cluster.dir, 'repl-backlog-size 64mb') as server):
        cluster.start()
        move(server, cluster)
        n_replies = compare_replies(server, cluster)
        exchange(server, cluster)
    print(f'{N_ROUNDS * ROUND_COMMANDS} commands moved, {n_replies} replies equal')


if __name__ == '__main__':
    main()
