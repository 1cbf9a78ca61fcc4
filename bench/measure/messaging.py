#!/usr/bin/env python3
"""Measure blocking commands and publish/subscribe on three local nodes, and on one Redis
with `appendfsync always`. They take turns; each result of `delivery` is a median.

  delivery  1 or 50 clients send a command to the leader at the same time, each on its own key or
            channel. The time until the reply to SET, until a client that waits in BRPOP has the
            element of LPUSH, and until a subscriber has the message of PUBLISH.
  waiting   the processor time of an idle server, without clients and with --waiters in BRPOP.

Run scripts/build first; the load needs Go. Data goes to $TMPDIR. All parts take about 70 s.
"""
import argparse
import contextlib
import itertools
import json
import resource
import socket
import statistics
import sys
import time
from typing import NamedTuple

import common
from common import Server, Table, a_follower, number, redis, wait

N_CLIENTS = 50
IDLE_S = 3


class Servers(NamedTuple):
    redis: Server
    leader: Server
    follower: Server


def run_load(args: argparse.Namespace, load: str, to: Server, at: Server, n_clients: int,
             seconds: float) -> dict[str, float]:
    return dict(json.loads(common.run(args.load, '-to', to.address, '-at', at.address, '-clients',
                                      n_clients, '-duration', f'{seconds}s', load)))


def delivery(args: argparse.Namespace, servers: Servers) -> None:
    """Both nodes are compared with a SET at the leader, where the senders are."""
    turns: dict[tuple[int, str, Server], list[float]] = {}
    for _, n, load, at in itertools.product(
            range(args.rounds), (1, N_CLIENTS), ('set', 'push', 'publish'), servers):
        if load != 'set' or at is not servers.follower:
            to = servers.leader if at is servers.follower else at
            turns.setdefault((n, load, at), []).append(
                run_load(args, load, to, at, n, 0.4)['p50_ms'])
    ms = {key: statistics.median(times) for key, times in turns.items()}
    table = Table('clients, time in ms     ', 'Redis', 'to SET', 'at the leader', 'to SET',
                  'at a follower', 'to SET')
    for n in (1, N_CLIENTS):
        theirs, ours = (ms[n, 'set', server] for server in servers[:2])
        table.row(f'{n}, SET', f'{theirs:.2f}', '', f'{ours:.2f}', '', '', '')
        for title, load in (('LPUSH to wake-up', 'push'), ('PUBLISH to delivery', 'publish')):
            table.row(f'{n}, {title}', *(
                cell for at, set_ms in zip(servers, (theirs, ours, ours))
                for cell in (f'{ms[n, load, at]:.2f}', f'{ms[n, load, at] / set_ms:.1f}')))


def idle_share(server: Server, n_blocked: int) -> str:
    """The share of one core that the server uses while this many clients wait."""
    def processor_s() -> float:
        info = server.info()
        if int(info['blocked_clients']) != n_blocked:
            sys.exit(f'{server.address}: {info["blocked_clients"]} clients wait, not {n_blocked}')
        return float(info['used_cpu_user']) + float(info['used_cpu_sys'])
    wait(lambda: number(server, 'blocked_clients') == n_blocked, f'{n_blocked} blocked clients')
    time.sleep(0.5)  # for the work that the connections have caused
    before, start = processor_s(), time.monotonic()
    time.sleep(IDLE_S)
    return f'{(processor_s() - before) / (time.monotonic() - start):.2%}'


def waiting(args: argparse.Namespace, servers: Servers) -> None:
    without, busy = [], []
    for server in servers:
        without.append(idle_share(server, 0))
        with contextlib.ExitStack() as stack:
            for i in range(args.waiters):
                stack.enter_context(socket.create_connection(
                    (server.host, int(server.port)), common.TIMEOUT_S)
                ).sendall(b'BRPOP waiting:%d 0\r\n' % i)
                if i % 250 == 0:  # a full listen queue would delay a connection by 1 s
                    server.call((b'PING',))
            busy.append(idle_share(server, args.waiters))
    table = Table('share of one core     ', 'Redis', 'leader', 'follower')
    table.row('no client', *without)
    table.row(f'{args.waiters:,} waiting clients', *busy)


def main() -> None:
    parts = {part.__name__: part for part in (delivery, waiting)}
    parser = common.parts_parser(
        __doc__, 'all', ('rounds', 5, 'turns of each server'),
        ('waiters', 10000, 'clients in waiting'), ('port', 17971, 'first of seven ports'))
    args = common.parse_parts(parser, parts)
    max_clients = args.waiters + 4 * N_CLIENTS
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if files_max < max_clients + 1000:
        parser.error(f'the limit of open files is {files_max}: raise it, or lower --waiters')
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    args.load = common.build_load('messaging')
    with common.cluster(args.port, ('--max-clients', max_clients)) as cluster, \
            redis(args.port + 6) as other:
        other.call((b'CONFIG', b'SET', b'maxclients', b'%d' % max_clients))
        for name in args.parts or parts:
            print(f'\n## {name}\n', flush=True)
            with cluster.steady_leader() as leader:
                parts[name](args, Servers(other, leader, a_follower(cluster, leader)))


if __name__ == '__main__':
    main()
