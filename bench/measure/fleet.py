"""The setting `fleet` of run.py: many gateways with default options, each with a waiting worker.

The nodes have one core, and the gateways and clients have the others. After the idle time, a client
of each gateway increments a counter twice a second, while a leader is killed and the next one is
frozen. An earlier build gets no larger fleet after one that has delayed a request by over 1 s."""
import argparse
import contextlib
import os
import time
from typing import Iterator, Sequence

import common
from common import Cluster, Node
from results import BEFORE, Results, Row, Sample, arrow, table

IDLE_S, WAIT_MS_MAX = 3, 1000
FAULTS = ('killed', 'frozen')
CORES = sorted(os.sched_getaffinity(0))


def prepare(args: argparse.Namespace) -> None:
    common.build_load('messaging')


@contextlib.contextmanager
def core_of_nodes() -> Iterator[None]:
    os.sched_setaffinity(0, CORES[:1])
    yield
    os.sched_setaffinity(0, CORES[1:] or CORES)


def shares(servers: Sequence[Node]) -> list[float]:
    """The percentage of a core that each server uses."""
    before, began = [server.processor_s() for server in servers], time.monotonic()
    time.sleep(IDLE_S)
    seconds = time.monotonic() - began
    return [100 * (server.processor_s() - used) / seconds for server, used in zip(servers, before)]


def fail_over(cluster: Cluster, gateways: Sequence[Node], fault: str) -> Sample:
    leader = cluster.leader()
    term = common.number(leader, 'raft_term')
    with common.running(common.LOADS / 'messaging', '-to', ','.join(g.address for g in gateways),
                        '-clients', len(gateways), '-pause', '500ms', '-duration', '5s',
                        'paced', 'INCR') as load:
        time.sleep(2)
        leader.kill() if fault == 'killed' else leader.freeze()
        report = common.report_of(load)
    with core_of_nodes():
        leader.start() if fault == 'killed' else leader.resume()
    time.sleep(2)
    cluster.ctl('wait-healthy', '--nodes', len(cluster.nodes))
    return {**report, fault: report['max'],
            'terms': common.number(cluster.leader(), 'raft_term') - term}


def measure_fleet(args: argparse.Namespace, results: Results, name: str, size: int) -> None:
    row = f'{size:,}'
    with contextlib.ExitStack() as stack:
        enter = stack.enter_context
        with core_of_nodes():
            cluster = enter(common.cluster(args.port, programs=args.builds[name]))
        time.sleep(1)
        alone = max(shares(cluster.nodes))
        gateways = [enter(common.Gateway(cluster, args.port + 10 + i)) for i in range(size)]
        workers = [enter(gateway.connect()) for gateway in gateways]
        for worker in workers:
            worker.send(('SET', 'k', 1), ('BRPOP', 'empty', 0))
        common.testbed.expect(all(w.receive() == 'OK' for w in workers), 'a first write has failed')
        time.sleep(IDLE_S + 1)
        used = shares([*gateways, *cluster.nodes])
        results.add(row, name, {'leader': (max(used[size:]) - alone) / size,
                                'itself': sum(used[:size]) / size})
        for fault in FAULTS:
            results.add(row, name, fail_over(cluster, gateways, fault))
            if name == BEFORE and max(results.rounds(row, 'max', name)) > WAIT_MS_MAX:
                return
        common.check_count(cluster.leader(),
                           *(sum(results.rounds(row, field, name)) for field in ('done', 'failed')))


def is_smooth(r: Results, row: str, name: str) -> bool:
    return (r.rounds(row, 'failed', name) == [0] * len(FAULTS) and
            max(r.rounds(row, 'max', name)) <= WAIT_MS_MAX)


def measure(args: argparse.Namespace, results: Results) -> None:
    for name in reversed(args.builds):
        for size in sorted(set(args.gateways)):
            try:
                measure_fleet(args, results, name, size)
            except (SystemExit, OSError, common.testbed.Failure) as error:
                if name != BEFORE:
                    raise
                results.add(f'{size:,}', name, {})
                common.progress(f'the earlier build breaks down with {size} gateways: {error}')
            if name == BEFORE and not is_smooth(results, f'{size:,}', name):
                break


def tables(r: Results) -> str:
    return table(('gateways', "leader's % CPU per idle gateway", "an idle gateway's % CPU",
                  'longest wait, ms: leader killed', 'frozen', 'failed requests', 'elections'),
                 [(row + ', before' * (name == BEFORE),
                   *(arrow(r.values(row, field, name, pick=sum))
                     for field in ('leader', 'itself', *FAULTS, 'failed', 'terms')))
                  for name in r.builds for row in r.rows if name in r.rows[row]])


def summary(r: Results) -> list[Row]:
    first = next(iter(r.rows))
    return [(f'an idle gateway of {first}, % of a core: for the leader; for itself',
             '; '.join(arrow(r.values(first, field)) for field in ('leader', 'itself'))),
            ('gateways that go through a failover with no wait above 1 s', ' → '.join(
                '; '.join(row if is_smooth(r, row, name) else f'not {row}'
                          for row in r.rows if name in r.rows[row])
                for name in r.builds if name in r.rows[first]))]
