#!/usr/bin/python3
"""Run rueidis with its cache through a gateway, while leaders fail. After each failover,
every cache must reach the last written values. See README.md."""
import argparse
import itertools
import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
from gateway import NETWORK_FAULTS, Cluster, enter_driver, rounds  # noqa: E402
from servers import WAIT_S  # noqa: E402


def check_caches(program: 'subprocess.Popen[bytes]') -> str:
    assert program.stdin and program.stdout
    program.stdin.write(b'\n')
    assert select.select([program.stdout], [], [], 2 * WAIT_S)[0], 'the program hangs'
    counts = program.stdout.readline()
    assert counts, 'the program has failed'
    return counts.decode().strip()


def run(cluster: Cluster, program: 'subprocess.Popen[bytes]', n_faults: int) -> None:
    kinds = ['kill', 'pause', 'terminate'] + ([] if 'BENCH_PORT' in os.environ else NETWORK_FAULTS)
    for fault in itertools.islice(rounds(kinds), n_faults):
        check_caches(program)
        node = cluster.leader()
        cluster.drive('begin', fault, node)
        print(f'{fault} of node {node}: {check_caches(program)}', flush=True)
        cluster.drive('end', fault, node)
    totals = cluster.totals()
    print('gateway:', totals)
    assert totals['requests_repeated'] > 0, 'invalid run: no fault has hit a request'
    assert totals['connections_closed'] == 0, 'the gateway has closed a connection'


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('bench', type=Path, help='concordkv-bench, next to the other programs')
    parser.add_argument('apps_go', type=os.path.abspath, help='the result of go_build.sh')
    parser.add_argument('--faults', type=int, default=2, help='how many')
    options = parser.parse_args()
    enter_driver(options.bench)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    folder = Path(tempfile.mkdtemp(prefix='concordkv-apps-'))
    print(f'the logs are in {folder}, which is kept after a failure')
    (folder / 'journal').touch()
    cluster = Cluster(folder)
    try:
        cluster.start()
        with subprocess.Popen([options.apps_go, 'rueidis'], bufsize=0,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              env={'APP_DIR': str(folder), **cluster.variables()}) as program:
            try:
                run(cluster, program, options.faults)
            finally:
                program.kill()
    finally:
        cluster.drive('down')
    shutil.rmtree(folder)


if __name__ == '__main__':
    main()
