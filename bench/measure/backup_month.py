#!/usr/bin/env python3
"""The size of a remote over a month, and the bytes that restores download from it.

    bench/measure/backup_month.py [--chart FILE]    after scripts/build; needs rclone

One node and its continuous backup run on a clock that jumps after each round. To save time, the
backup stores a state only every 4 hours, with --keep 7d. Every second day, it copies to two
remotes, one with --trim-copy.

The restores read the trimmed remote over WebDAV, through a proxy that counts the bytes. The
bytes that a restore needs follow from the names of the files: one chain up to the last state
before the moment, and the log from there on.
"""
import argparse
import collections
import contextlib
import json
import os
import random
import re
import socket
import sys
import tempfile
from pathlib import Path
from typing import Any, Optional

import chart
import common
from common import testbed
from fake_time import HOUR_S, FakeTime  # type: ignore

START_S = 1767225600  # 2026-01-01
VALUE_BYTES, SHARE_PER_ROUND, KEEP, MIB = 200, 0.04, '7d', 1 << 20
STATE_HOURS, COPY_DAYS = 4, 2
REMOTES: dict[str, common.Words] = {'--keep 7d': (), '--keep 7d --trim-copy': ('--trim-copy',)}
Sizes = dict[str, dict[int, float]]  # the MiB of each remote, by day


class CountingPort(testbed.DelayedPort):  # type: ignore
    """Counts the bytes of the server's replies, with their headers, by the request's method."""

    def __init__(self, port: int) -> None:
        self.sent: collections.Counter[bytes] = collections.Counter()
        self.methods: dict[socket.socket, bytes] = {}
        super().__init__(port, 0)

    def copy(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(MIB):
                if source in self.methods:
                    self.sent[self.methods[source]] += len(data)
                elif request := re.match(rb'([A-Z]+) /', data):
                    self.methods[sink] = request[1]
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)


def numbers(file: Path) -> list[int]:
    return [int(n) for n in re.findall(r'\d+', file.name)]


def size(files: Any) -> int:
    return sum(file.stat().st_size for file in files if file.is_file())


def needed_bytes(remote: Path, index: int) -> int:
    ends = {file: numbers(file)[file.name.startswith('delta')]
            for file in remote.glob('history-*/chain-*/*.lz4')}
    state, chain = max((end, file.parent) for file, end in ends.items() if end <= index)
    return (size(file for file, end in ends.items() if file.parent == chain and end <= state) +
            size(file for file in remote.glob('history-*/log/*/*.lz4')
                 if state < min(numbers(file)[1], index) and numbers(file)[0] <= index))


def live_month(node: Any, ctl: Any, clock: Any, folder: Path, n_days: int,
               n_keys: int) -> Sizes:
    rng, local = random.Random(1), folder / 'backup'
    sizes: Sizes = {name: {0: 0} for name in REMOTES}

    def write(keys: Any) -> None:
        node.call('MSET', *(w for k in keys for w in (f'key:{k}', rng.randbytes(VALUE_BYTES))))

    def has_stored() -> bool:
        return any(local.glob(f'history-*/log/*/*-{index:016}-*.lz4'))

    for first in range(0, n_keys, 1000):
        write(range(first, min(first + 1000, n_keys)))
    with ctl.start('backup --follow --every 20ms', local) as tool:
        try:
            common.wait(lambda: any(local.glob('history-*/chain-*')), 'first state')
            for hour in range(STATE_HOURS, 24 * n_days + 1, STATE_HOURS):
                ctl('backup --keep', KEEP, local)
                for seconds in 600, STATE_HOURS * HOUR_S - 600:  # two rounds make a pack
                    write(rng.sample(range(n_keys), int(n_keys * SHARE_PER_ROUND) or 1))
                    index = int(node.info()['raft_applied_index'])
                    common.wait(has_stored, 'round')
                    clock.advance(seconds)
                for i, (name, words) in enumerate(REMOTES.items()):
                    if hour % (24 * COPY_DAYS) == 0 or hour == 24 * n_days:
                        ctl('backup --keep', KEEP, local, '--copy-to', folder / f'remote{i}',
                            *words)
                        sizes[name][hour // 24] = size(folder.glob(f'remote{i}/**/*')) / MIB
        finally:
            tool.terminate()
    return sizes


def measure_restores(ctl: Any, now_s: float, remote: Path, n_days: int, n_keys: int) -> None:
    port = testbed.free_port()
    table = common.Table('moment of the restore', 'needs, MiB', 'downloads, MiB', 'ratio',
                         'listings, KiB')
    moments: dict[str, Optional[float]] = {'newest': None}
    moments.update({f'{h} h ago': now_s - h * HOUR_S
                    for h in (6, 46, 86, 126, 166) if h < 24 * n_days})
    with (common.running('rclone', 'serve', 'webdav', '-q', remote, f'--addr=127.0.0.1:{port}'),
          CountingPort(port) as counter):
        testbed.until(lambda: socket.create_connection(('127.0.0.1', port))).close()
        for name, at in moments.items():
            counter.sent.clear()
            with tempfile.TemporaryDirectory() as target:
                result = json.loads(ctl(
                    'restore far: -o json --cluster-name c --initial-cluster 1=127.0.0.1:1',
                    '--data-dir', f'{target}/n', *(('--at', f'@{at:.0f}') if at else ()), at=(),
                    env={**ctl.how['env'], 'RCLONE_CONFIG_FAR_TYPE': 'webdav',
                         'RCLONE_CONFIG_FAR_URL': f'http://{counter.address}'}))
            if result['keys'] != n_keys:
                sys.exit(f'the restore has {result["keys"]} of {n_keys} keys')
            needed, files = needed_bytes(remote, result['index']), counter.sent[b'GET']
            table.row(name, f'{needed / MIB:.2f}', f'{files / MIB:.2f}', f'{files / needed:.2f}',
                      (counter.sent.total() - files) // 1024)


def draw(sizes: Sizes) -> str:
    levels = chart.ticks(max(mib for line in sizes.values() for mib in line.values()), 5)
    n_days = max(day for line in sizes.values() for day in line)
    plot = chart.Plot(420, 150, n_days, levels[-1])
    parts = [*plot.axes(range(0, n_days + 1, 6), levels, 'day {}')]
    for color, (name, line) in zip((chart.RED, chart.BLUE), sizes.items()):
        parts += (plot.line(line.items(), f'stroke="{color}"'),
                  chart.text(plot.width + 8, plot.y(line[n_days]) + 4, name, f'fill="{color}"'))
    return chart.frame('Size of the remote, in MiB', 640, 210, chart.group(44, 184, *parts))


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--days', type=common.positive, default=30, help='default 30')
    parser.add_argument('--keys', type=common.positive, default=10000, help='default 10000')
    parser.add_argument('--chart', type=Path, help='write the sizes to this SVG file')
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as name:
        folder, clock = Path(name), FakeTime(name, START_S)
        env = {**os.environ, **clock.env, 'RCLONE_CONFIG': os.devnull}
        with testbed.Node(common.BIN / 'concordkv', folder, 1, '--bootstrap-wait-ms', 0) as node:
            node.start('--initial-cluster', f'1={node.peer}', env=env)
            ctl = testbed.Ctl(str(common.BIN / 'concordctl'), at=[node], env=env)
            ctl('wait-healthy')
            sizes = live_month(node, ctl, clock, folder, args.days, args.keys)
        days = sorted({*range(6, args.days, 6), args.days})
        table = common.Table('MiB in the remote with', *(f'day {day}' for day in days))
        for options, line in sizes.items():
            table.row(options, *(f'{line[day]:.0f}' for day in days))
        print()
        measure_restores(ctl, clock.now(), folder / 'remote1', args.days, args.keys)
    if args.chart:
        args.chart.write_text(draw(sizes))


if __name__ == '__main__':
    main()
