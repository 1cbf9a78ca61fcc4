#!/usr/bin/env python3
"""What a continuous backup costs: redis-benchmark against the leader of three local nodes,
with and without `concordctl backup --follow`. Two clusters take turns. A ratio is the median
over the rounds, with their range.

    bench/measure/backup.py [PART]...       after scripts/build; data goes to $TMPDIR

Processor times are per write. A round with the backup ends when all its writes are stored,
but only the time until the last reply counts for the rate. On a machine without a spare
core, the rate also pays for the tool, which can run elsewhere.
"""
import contextlib
import dataclasses
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Iterator, Optional

import common

LOADS = {'single': '-t set -d 100', 'pipelined': '-t set -d 100 -P 16', 'large': '-t set -d 16384'}


@dataclasses.dataclass
class Round:
    rate: float
    nodes_us: float
    tool_us: float


def cpu_s(pid: int) -> float:
    fields = Path(f'/proc/{pid}/stat').read_text().rpartition(')')[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf('SC_CLK_TCK')


def until_stored(cluster: common.Cluster) -> None:
    now = time.time()
    while common.number(cluster.nodes[0], 'last_log_backup_time') < now:
        if time.time() > now + common.TIMEOUT_S:
            sys.exit('the backup does not catch up')
        time.sleep(0.2)


@contextlib.contextmanager
def following(cluster: common.Cluster, folder: Path, every_s: int) -> Iterator[int]:
    """Yield the process id of the tool, when its first backup is complete."""
    with subprocess.Popen(
            [common.BIN / 'concordctl', 'backup', folder, '--follow', '--quiet', '--every',
             str(every_s), '--endpoints', cluster.endpoints()],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as tool:
        try:
            until_stored(cluster)
            yield tool.pid
        finally:
            tool.terminate()


def measure(cluster: common.Cluster, load: str, n: int, tool: Optional[int] = None) -> Round:
    def times() -> tuple[float, float]:
        return sum(cpu_s(node.process.pid) for node in cluster.nodes), cpu_s(tool) if tool else 0

    with cluster.steady_leader() as leader:
        before = times()
        rate = common.redis_benchmark(leader, *f'{load} -c 50 -r 10000 -n {n}'.split())['rps']
        if tool:
            until_stored(cluster)
        nodes_s, tool_s = (b - a for a, b in zip(before, times()))
    return Round(rate, nodes_s / n * 1e6, tool_s / n * 1e6)


def replay_rate(folder: Path) -> float:
    """Entries a second with which verify reads and applies the log; it fails at a gap."""
    began = time.monotonic()
    report = json.loads(common.run(common.BIN / 'concordctl', 'verify', folder, '-o', 'json'))
    first, last = (int(report['ranges'][0][name]) for name in ('first_index', 'last_index'))
    return (last - first) / (time.monotonic() - began)


def ratio(values: list[float]) -> str:
    return f'{statistics.median(values):.3f} ({min(values):.2f} to {max(values):.2f})'


def compare(load: str, port: int, n_rounds: int, seconds: int, every_s: int) -> list[str]:
    pairs: list[tuple[Round, Round]] = []
    # Rounds without the tool need another cluster: its nodes would retain the log for it.
    with (common.cluster(port) as plain, common.cluster(port + 10) as followed,
          tempfile.TemporaryDirectory(prefix='concordkv-bench-') as name):
        n = int(min(measure(c, load, 8000).rate for c in (plain, followed)) * seconds)
        with following(followed, Path(name), every_s) as tool:
            for _ in range(n_rounds):
                pairs.append((measure(plain, load, n), measure(followed, load, n, tool)))
        replay = replay_rate(Path(name))
    return [f'{statistics.median(p.rate for p, _ in pairs):,.0f}',
            ratio([f.rate / p.rate for p, f in pairs]),
            ratio([f.nodes_us / p.nodes_us for p, f in pairs]),
            f'{statistics.median(f.tool_us for _, f in pairs):.2f}', f'{replay:,.0f}']


def main() -> None:
    args = common.parse_parts(common.parts_parser(
        __doc__, ' '.join(LOADS), ('rounds', 8, 'rounds of each kind'),
        ('seconds', 10, 'length of a round'), ('every', 5, 'seconds between two copies of the log'),
        ('port', 7701, 'first port')), LOADS)
    table = common.Table('SET, 50 connections', 'writes/s without', 'ratio of writes/s with',
                         'ratio of processor time', 'tool, µs/write', 'verify, entries/s')
    for name in args.parts or LOADS:
        table.row(name, *compare(LOADS[name], args.port, args.rounds, args.seconds, args.every))


if __name__ == '__main__':
    main()
