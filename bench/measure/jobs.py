#!/usr/bin/env python3
"""Send jobs through the queue library asynq while the leader fails, and count what is lost.

  concordkv     three nodes with the default settings
  sentinel      a Redis with two replicas, all with `appendfsync always`, and three Sentinels
  min-replicas  the same with `min-replicas-to-write 1` and `min-replicas-max-lag 1`

The stores run in turn, with the same client settings. Each fault has a round of 8 s with an
equal share of the jobs. After 1 s the leader is killed or, in every other round, cut off from
the other nodes but not from the clients. It returns after 5 s, once another node leads.
The next round begins when the cluster is healthy and no job is pending.

  lost       acknowledged, and never run, although asynq has recovered and run all that it has
  run twice  run more than once
  pause      the longest time that a producer needed to enqueue one job, with its retries

Run as root. Missing packages are installed, and the programs built. The defaults take about
20 minutes; `--jobs 10000 --faults 2 concordkv sentinel` takes up to 5.
Exit code: 0 if the run is complete and ConcordKV lost no job, 1 if it lost one, else 2.
"""
import argparse
import csv
import os
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

import common
from common import BIN, ROOT, Table
from jobs_chart import Round, draw, duration

FAULTS = {'kill': 'killed', 'partition': 'cut off'}
JOBS_MAX, FAULTS_MAX = 10_000_000, 100
SYNC = '--appendfsync always'


class Store(NamedTuple):
    title: str
    driver: str
    master_name: str
    sentinel_port: int
    redis_options: str


STORES = {
    'concordkv': Store('ConcordKV', 'local.sh', 'concordkv', 6379, ''),
    'sentinel': Store('Redis with Sentinel', 'peers/sentinel.sh', 'main', 26379, SYNC),
    'min-replicas': Store('Redis with Sentinel, min-replicas', 'peers/sentinel.sh', 'main', 26379,
                          f'{SYNC} --min-replicas-to-write 1 --min-replicas-max-lag 1')}


def prepare(args: argparse.Namespace) -> Path:
    """Install and build what the run needs; return the load program."""
    if os.geteuid() != 0 or subprocess.call(['unshare', '--net', '--mount', '--pid', 'true']) != 0:
        sys.exit('cannot create namespaces: run as root; a container must be privileged')
    if not args.no_build:
        print('building', file=sys.stderr)
        for command in (['scripts/install-deps', 'bench'],
                        ['scripts/build', 'release', 'concordkv', 'concordctl']):
            if subprocess.call(command, cwd=ROOT, stdout=sys.stderr) != 0:
                sys.exit(f'{" ".join(command)} failed')
    for program in ('ip', 'nft', 'redis-server', 'redis-cli'):
        if shutil.which(program) is None:
            sys.exit(f'{program} is missing: run scripts/install-deps bench')
    return common.build_load('jobs')


def run_load(name: str, load: Path, args: argparse.Namespace) -> Path:
    """Run all rounds on a new cluster; return the file with the record of each job."""
    store, folder = STORES[name], args.out / name
    driver = ROOT / 'bench/drivers' / store.driver
    record: Path = folder / 'jobs.csv'
    folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=folder) as data, open(record, 'w') as output:
        # In its own session, so that Ctrl-C reaches only this process.
        process = subprocess.Popen(
            [driver, 'enter', load, '-driver', driver, '-jobs', str(args.jobs),
             '-master-name', store.master_name, '-sentinel-port', str(store.sentinel_port),
             '-log', folder / 'clients.log'],
            env={'PATH': os.environ['PATH'], 'BENCH_BIN': str(BIN), 'BENCH_DIR': data,
                 'BENCH_FAULTS': ' '.join((list(FAULTS) * args.faults)[:args.faults]),
                 'BENCH_REDIS_OPTIONS': store.redis_options,
                 'BENCH_DOWN_AFTER_MS': str(args.down_after_ms),
                 'BENCH_FAILOVER_TIMEOUT_MS': str(3 * args.down_after_ms)},
            stdin=subprocess.PIPE, stdout=output, start_new_session=True)
        try:
            process.wait()  # the load limits each of its waits
        finally:
            process.communicate(timeout=common.TIMEOUT_S)  # closes stdin, which ends the load
            for log in Path(data).glob('node*/*log'):
                shutil.copy(log, folder / f'{log.parent.name}.{log.name}')
    if process.returncode != 0:
        sys.exit(f'the run on {store.title} is incomplete; its logs are in {folder}')
    return record


def read_rounds(record: Path) -> list[Round]:
    rounds: dict[str, Round] = {}
    with open(record) as lines:
        for job in csv.DictReader(lines):
            found = rounds.setdefault(job['round'], Round(FAULTS[job['fault']]))
            found.n_jobs += 1
            found.n_lost += int(job['runs']) == 0
            found.n_twice += int(job['runs']) > 1
            found.pause_ms = max(found.pause_ms, float(job['wait_ms']))
    return list(rounds.values())


def print_table(results: dict[str, list[Round]]) -> None:
    table = Table('store'.ljust(max(map(len, results))), 'leader', 'times', 'acknowledged',
                  'lost', 'run twice', 'pause, median', 'longest')
    for title, rounds in results.items():
        for fault in FAULTS.values():
            if some := [r for r in rounds if r.fault == fault]:
                pauses = [r.pause_ms for r in some]
                table.row(title, fault, len(some), f'{sum(r.n_jobs for r in some):,}',
                          f'{sum(r.n_lost for r in some):,}', f'{sum(r.n_twice for r in some):,}',
                          duration(statistics.median(pauses)), duration(max(pauses)))


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('stores', nargs='*', metavar='STORE', help='default: all')
    parser.add_argument('--jobs', type=int, default=100000, metavar='N',
                        help='jobs for each store (default 100000)')
    parser.add_argument('--faults', type=int, default=20, metavar='N',
                        help='failures of the leader (default 20)')
    parser.add_argument('--down-after-ms', type=int, default=1000, metavar='N',
                        help='the setting of the Sentinels; their failover-timeout is three '
                        'times as long (default 1000)')
    parser.add_argument('--out', type=Path, default=ROOT / 'build/jobs', metavar='DIR',
                        help='folder for the chart, the record of each job and the logs, and for '
                        'the data during the run (default build/jobs)')
    parser.add_argument('--no-build', action='store_true',
                        help='install nothing, and use the programs of build/release as they are')
    args = parser.parse_args()
    if unknown := set(args.stores) - set(STORES):
        parser.error(f'no store {min(unknown)}; choose from {", ".join(STORES)}')
    if not 1 <= args.faults <= FAULTS_MAX:
        parser.error(f'--faults must be from 1 to {FAULTS_MAX}')
    if not 100 * args.faults <= args.jobs <= JOBS_MAX:
        parser.error(f'--jobs must be at least 100 for each fault, and at most {JOBS_MAX}')
    if not 100 <= args.down_after_ms <= 30000:
        parser.error('--down-after-ms must be from 100 to 30000')
    args.out = args.out.resolve()
    return args


def main(args: argparse.Namespace) -> int:
    args.out.mkdir(parents=True, exist_ok=True)
    chart = args.out / 'jobs.svg'
    load = prepare(args)
    chart.unlink(missing_ok=True)
    results = {}
    for name in dict.fromkeys(args.stores or STORES):
        print(f'{STORES[name].title}; load average {os.getloadavg()[0]:.1f}', file=sys.stderr)
        rounds = results[STORES[name].title] = read_rounds(run_load(name, load, args))
        print(f'  {sum(r.n_lost for r in rounds)} lost, {sum(r.n_twice for r in rounds)} run twice',
              file=sys.stderr)
    print()
    print_table(results)
    chart.write_text(draw(results))
    print(f'\nThe chart is {chart}; STORE/jobs.csv in its folder has a line for each job.')
    return int(any(r.n_lost for r in results.get(STORES['concordkv'].title, [])))


if __name__ == '__main__':
    arguments = parse_arguments()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit('interrupted'))
    try:
        code = main(arguments)
    except (SystemExit, OSError, subprocess.SubprocessError) as error:
        print(f'jobs.py: {error}', file=sys.stderr)
        code = 2
    sys.exit(code)
