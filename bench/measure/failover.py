"""The setting `failover` of run.py: concordkv-bench sends 2,000 requests a second, causes each
fault of the leader for 1 s, and checks the history. Direct clients use all three nodes.
The column of compose needs root and Docker. It builds the image unless CONCORDKV_IMAGE is set."""
import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import common
from results import NOW, Results, Row, Sample, arrow, table

DIRECT, COMPOSE = 'direct', 'compose'
FAULTS = {'kill': 'is killed', 'terminate': 'is shut down', 'pause': 'is frozen',
          'partition': 'is cut off from the other nodes', 'unplug': 'is cut off from everything',
          'drop-replies': 'still leads, but its replies are lost',
          'none': "has no fault: the machine's own stalls"}


def has_containers() -> bool:
    return os.getuid() == 0 and shutil.which('docker') is not None and subprocess.run(
        ['docker', 'info'], capture_output=True).returncode == 0


def prepare(args: argparse.Namespace) -> None:
    for programs in args.builds.values():
        if not (programs / 'concordkv-bench').exists():
            sys.exit(f'{programs}/concordkv-bench is missing: run scripts/build')
    prepare_containers()


def prepare_containers() -> bool:
    """Return whether compose can run."""
    if not has_containers():
        common.progress('   no results for compose: it needs root and Docker')
        return False
    if 'CONCORDKV_IMAGE' not in os.environ:
        subprocess.run([common.ROOT / 'scripts/cluster', 'build'], check=True, stdout=sys.stderr)
    return True


def longest_wait_ms(fault: dict[str, dict[str, float]]) -> float:
    """Of a fault in report.json."""
    return max(fault['during']['max_ms'], fault['after']['max_ms'], fault['write_outage_ms']['max'])


def run_bench(programs: Path, folder: str, *options: str) -> list[tuple[str, Sample]]:
    """Return each fault with its sample. Exit unless the history is linearizable."""
    done = subprocess.run([programs / 'concordkv-bench', '--json', '--hold', '1s', '--seed', '1',
                           '--out', folder, *options], stdout=subprocess.PIPE)
    if done.returncode != 0:
        sys.exit(f'concordkv-bench {" ".join(options)} exited with {done.returncode}: '
                 f'{done.stdout.decode()[-1000:]}')
    return [(f['fault'], {'max': round(longest_wait_ms(f)),
                          'failed': f['outcomes']['error'] + f['outcomes']['unknown']})
            for f in json.loads(done.stdout)['faults']]


def measure(args: argparse.Namespace, results: Results) -> None:
    others = (DIRECT, COMPOSE) if has_containers() else (DIRECT,)
    for name, programs in {**args.builds, **dict.fromkeys(others, args.builds[NOW])}.items():
        with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as folder:
            for fault, sample in run_bench(
                    programs, folder, '--cluster', COMPOSE if name == COMPOSE else 'local',
                    '--rate', '2000', '--mix', 'get=50,set=30,cas=10,incr=10', '--gap', '300ms',
                    '--warm-up', '300ms', *(() if name == DIRECT else ('--gateway', 'new')),
                    *(f'--fault={fault}:{args.times}' for fault in FAULTS)):
                results.add(fault, name, sample)


def tables(r: Results) -> str:
    columns = {title: servers for title, servers in (
        ('gateway', r.builds), ('gateway in compose', [COMPOSE]), ('direct', [DIRECT]))
        if r.values('kill', 'max', *servers)}
    return table(('the leader', *(text for title in columns
                                  for text in (f'{title}: longest wait, ms', 'failed'))),
                 [(title, *(arrow(r.values(fault, field, *servers))
                            for servers in columns.values() for field in ('max', 'failed')))
                  for fault, title in FAULTS.items()])


def summary(r: Results) -> list[Row]:
    return [('longest wait when the leader is killed; frozen, ms',
             '; '.join(arrow(r.values(fault, 'max')) for fault in ('kill', 'pause')))]
