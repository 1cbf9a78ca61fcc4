#!/usr/bin/env python3
"""What TLS costs: redis-benchmark against the leader of three local nodes, without
encryption, with the cluster secret, and with TLS for clients too. The clusters
take turns; each result is the median of three runs. About 40 s.

    bench/tls.py [FIRST_PORT]       after scripts/build; data goes to $TMPDIR
"""
import contextlib
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
CTL = ROOT / 'build/release/bin/concordctl'
PORT = int(sys.argv[1]) if len(sys.argv) > 1 else 7601
RUN_S = 0.75
LOADS = {'SET': '-t set -d 100', 'GET': '-t get',
         'SET, pipelines of 16': '-t set -d 100 -P 16',
         'SET of 16 KiB': '-t set -d 16384'}


def run(program, words):
    return subprocess.check_output([program, *words.split()], text=True,
                                   timeout=120)


def start(stack, folder, port, node='', client=''):
    """Returns the options with which redis-benchmark reaches the leader."""
    stack.callback(run, CTL, f'local down --dir {folder}/{port}')
    run(CTL, f'local up --dir {folder}/{port} --port {port} '
        f'--peer-port {port + 3} {client} -- {node}')
    leader = run(CTL, f'leader --address -e 127.0.0.1:{port} {client}')
    return f'-p {leader.split(":")[1]} {client}'


def rate(target, load, n):
    csv = run('redis-benchmark', f'{target} {load} -c 50 -r 1000 -n {n} --csv')
    return float(csv.splitlines()[-1].split('"')[3])


def main(stack):
    folder = stack.enter_context(tempfile.TemporaryDirectory())
    run(ROOT / 'scripts/certificates', folder)
    secret = f'--cluster-secret-file {folder}/cluster-secret'
    targets = [start(stack, folder, PORT),
               start(stack, folder, PORT + 10, secret),
               start(stack, folder, PORT + 20,
                     f'{secret} --tls-cert-file {folder}/node.crt '
                     f'--tls-key-file {folder}/node.key',
                     f'--tls --cacert {folder}/ca.crt')]
    print('| requests/s, 50 connections | plain | cluster secret | and TLS |\n'
          '|---|--:|--:|--:|')
    for name, load in LOADS.items():
        n = int(rate(targets[0], load, 4000) * RUN_S)
        rounds = [[rate(t, load, n) for t in targets] for _ in range(3)]
        plain, *others = map(statistics.median, zip(*rounds))
        print(f'| {name} | {plain:,.0f} |',
              *(f'{r:,.0f} ({r / plain:.0%}) |' for r in others), flush=True)


with contextlib.ExitStack() as cleanup:
    main(cleanup)
