#!/usr/bin/env python3
"""Measure CHANGES and ONCE on three local nodes. The candidates take turns, and each result
is a median of the turns.

  watch  One client writes a key at the leader. The time from sending the write until a watcher
         of its prefix has the value, and until the last one has it. The baseline is three nodes
         of etcd: with a connection for each watcher as in ConcordKV, and with one for all.
         The ratio compares with the faster of the two.
  once   SET of 100 bytes from 50 clients at the leader, with a new token each and without.

Run scripts/build first; etcd and the watchers are built with Go 1.27. Data goes to
$TMPDIR. Both parts take about 90 s.
"""
import argparse
import itertools
import json
import resource
from statistics import median

import common
import etcd
from common import Table

N_CLIENTS = 50
N_WATCHERS = (1, 1000)
PLACES = ('the leader', 'a follower')
STORES = ('etcd', 'etcd-shared', 'concordkv')


def watch(args: argparse.Namespace, cluster: common.Cluster) -> None:
    etcd.build('watch')
    leader = cluster.leader()
    ours = [node.address for node in sorted(cluster.nodes, key=lambda node: node is not leader)]
    turns: dict[tuple[int, str, str], list[dict[str, float]]] = {}
    with etcd.cluster(args.port + 6) as theirs:
        for _, n, place, store in itertools.product(range(args.rounds), N_WATCHERS, PLACES, STORES):
            nodes = ours if store == 'concordkv' else theirs
            turns.setdefault((n, place, store), []).append(json.loads(common.run(
                etcd.PEERS / 'watch', '-to', nodes[0], '-at', nodes[PLACES.index(place)],
                '-watchers', n, '-duration', '0.4s' if n == 1 else '1s', store)))
    table = Table('watchers, delay in ms         ', 'etcd', 'etcd, one connection', 'ConcordKV',
                  'ratio', 'highest ratio')
    for n, place, result in itertools.product(N_WATCHERS, PLACES, ('median_ms', 'last_ms')):
        if n > 1 or result == 'median_ms':
            times = [[turn[result] for turn in turns[n, place, store]] for store in STORES]
            ratios = [own / min(others) for *others, own in zip(*times)]
            table.row(f'{n:,} at {place}' + (', the last' if result == 'last_ms' else ''),
                      *(f'{median(column):.2f}' for column in (*times, ratios)),
                      f'{max(ratios):.2f}')


def once(args: argparse.Namespace, cluster: common.Cluster) -> None:
    leader = cluster.leader()

    def rate(*options: str) -> float:
        return float(json.loads(common.run(
            common.BIN / 'concordkv-bench', '--endpoints', leader.address, '--no-watch', '--json',
            '--connections', N_CLIENTS, '--mix', 'set=1', '--warm-up', '200ms', '--duration', '2s',
            *options))['set']['per_second'])
    turns = [(rate(), rate('--retry', 'once')) for _ in range(2 * args.rounds - 1)]
    ratios = [with_token / plain for plain, with_token in turns]
    table = Table(f'per second, {N_CLIENTS} clients', 'plain', 'with ONCE', 'ratio',
                  'lowest ratio', 'highest ratio')
    table.row('SET', *(f'{median(rates):,.0f}' for rates in zip(*turns)),
              *(f'{r:.2f}' for r in (median(ratios), min(ratios), max(ratios))))


def main() -> None:
    parts = {part.__name__: part for part in (watch, once)}
    args = common.parse_parts(common.parts_parser(
        __doc__, 'all', ('rounds', 3, 'turns in watch; once has 2 N - 1'),
        ('port', 17951, 'first of twelve ports')), parts)
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with common.cluster(args.port, ('--election-timeout-ms', 1000)) as cluster:  # as etcd
        for name in args.parts or parts:
            print(f'\n## {name}\n', flush=True)
            with cluster.steady_leader():
                parts[name](args, cluster)


if __name__ == '__main__':
    main()
