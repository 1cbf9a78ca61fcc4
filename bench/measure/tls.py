#!/usr/bin/env python3
"""What TLS costs: redis-benchmark against the leader of three local nodes, without
encryption, with the cluster secret, and with TLS for clients too. The clusters
take turns; each result is the median of three runs. About 40 s.

    bench/measure/tls.py [FIRST_PORT]       after scripts/build; data goes to $TMPDIR
"""
import argparse
import contextlib
import statistics
import tempfile

import common

parser = argparse.ArgumentParser(description=__doc__,
                                 formatter_class=argparse.RawDescriptionHelpFormatter)
parser.add_argument('FIRST_PORT', nargs='?', type=common.positive, default=7601)
PORT = parser.parse_args().FIRST_PORT
RUN_S = 0.75
LOADS = {'SET': '-t set -d 100', 'GET': '-t get',
         'SET, pipelines of 16': '-t set -d 100 -P 16',
         'SET of 16 KiB': '-t set -d 16384'}


def start(stack, port, node='', client=''):
    """Return a function that measures the rate of a load at the leader."""
    cluster = stack.enter_context(common.cluster(port, node.split(), client.split()))
    leader = cluster.leader()
    return lambda load, n: common.redis_benchmark(
        leader, *f'{client} {load} -c 50 -r 1000 -n {n}'.split())['rps']


def main(stack):
    folder = stack.enter_context(tempfile.TemporaryDirectory())
    common.run(common.ROOT / 'scripts/certificates', folder)
    secret = f'--cluster-secret-file {folder}/cluster-secret'
    targets = [start(stack, PORT),
               start(stack, PORT + 10, secret),
               start(stack, PORT + 20,
                     f'{secret} --tls-cert-file {folder}/node.crt '
                     f'--tls-key-file {folder}/node.key',
                     f'--tls --cacert {folder}/ca.crt')]
    table = common.Table('requests/s, 50 connections', 'plain', 'cluster secret',
                         'and TLS too')
    for name, load in LOADS.items():
        n = int(targets[0](load, 4000) * RUN_S)
        rounds = [[rate(load, n) for rate in targets] for _ in range(3)]
        plain, *others = map(statistics.median, zip(*rounds))
        table.row(name, f'{plain:,.0f}',
                  *(f'{r:,.0f} ({r / plain:.0%})' for r in others))


with contextlib.ExitStack() as cleanup:
    main(cleanup)
