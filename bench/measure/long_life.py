#!/usr/bin/env python3
"""Run one node in a container of 512 MiB, under sessions, jobs and locks with peaks.

At each peak the data grow from 15% to 85% of the node's memory limit, and the sizes of the values
change. The node is never restarted. Instead, a copy of its data directory is started in a second
container at each peak and after it, as after a kill. Its files are not in the page cache. A
restart lasts from the start of the program to its first read. The time that Docker needs before it
starts the program is listed separately.

Writes long-life.svg and long-life.csv: resident memory, data, disk use, bytes written, and the
estimated and the measured time of a restart. Ends with exit code 1 at the first -OOM, wrong
reply, or restart of more than 5 s. Needs Docker and root, but no registry and no network.
"""
import argparse
import contextlib
import csv
import ctypes
import os
import re
import shutil
import signal
import sys
import tarfile
import tempfile
import time
from pathlib import Path
from typing import Iterator, NamedTuple

import common
from chart import BLUE, GRAY, GREEN, RED
from long_life_chart import Panel, Series, draw
from long_life_load import SIZES, Application, Client, Failure

MIB = 2**20
CONTAINER_MIB = 512
LOW, HIGH = 0.15, 0.85  # of the memory limit
# The share of the limit during one cycle, and when a copy is started.
SHAPE = ((0, LOW), (0.35, HIGH), (0.5, HIGH), (0.75, LOW), (1, LOW))
COPIES_AT = (0.45, 0.9)
TICK_S = 0.25
STEP_BYTES_MAX = 8 * MIB
N_SAMPLES_MAX = 1200
PORT = 6379
# Docker creates the process, and may wait for seconds before it runs the program in it.
START = 'read now idle </proc/uptime && echo $now >/started && exec /concordkv "$@"'


def make_image(program: Path, name: str, folder: Path) -> None:
    """Make an image of the program, a shell, and the libraries that they load."""
    with tarfile.open(folder / 'image.tar', 'w', dereference=True) as tar:
        tar.add(program, 'concordkv')
        tar.add('/bin/sh', 'sh')
        for library in set(re.findall(r'(/\S+) \(0x', common.run('ldd', program, '/bin/sh'))):
            tar.add(library)
    common.run('docker', 'import', folder / 'image.tar', name)


@contextlib.contextmanager
def network_of(pid: int) -> Iterator[None]:
    """Sockets that are created in this block belong to the network of that process."""
    def enter(fd: int) -> None:
        if ctypes.CDLL(None, use_errno=True).setns(fd, 0) != 0:
            sys.exit(f'cannot enter the network of a container: {os.strerror(ctypes.get_errno())}')
    with open('/proc/self/ns/net', 'rb') as own, open(f'/proc/{pid}/ns/net', 'rb') as other:
        enter(other.fileno())
        try:
            yield
        finally:
            enter(own.fileno())


def process_times(pid: int) -> tuple[float, float]:
    """Return the age of a process and its processor time, in seconds."""
    fields = Path(f'/proc/{pid}/stat').read_text().rpartition(')')[2].split()
    tick = os.sysconf('SC_CLK_TCK')
    return (time.clock_gettime(time.CLOCK_BOOTTIME) - int(fields[19]) / tick,
            (int(fields[11]) + int(fields[12])) / tick)


class Container(NamedTuple):
    pid: int
    client: Client
    docker_s: float  # from the creation of the process to the start of the program
    start_s: float  # from then to the first read
    start_processor_s: float


def connect(pid: int) -> Client:
    for _ in range(common.TIMEOUT_S * 100):
        with network_of(pid), contextlib.suppress(ConnectionRefusedError):
            return Client(PORT, limit_s=common.TIMEOUT_S)
        time.sleep(0.01)
    raise Failure('the node accepts no connection')


@contextlib.contextmanager
def container(image: str, name: str, data: Path, log: Path,
              mib: int = CONTAINER_MIB) -> Iterator[Container]:
    common.run('docker', 'create', '--name', name, '--network', 'none', '--volume', f'{data}:/data',
               '--memory', f'{mib}m', '--memory-swap', f'{mib}m', image,
               '/sh', '-c', START, 'sh',
               '--id', 1, '--data-dir', '/data', '--bootstrap-wait-ms', 0,
               '--listen-client', f'127.0.0.1:{PORT}', '--listen-peer', '127.0.0.1:7379')
    try:
        common.run('docker', 'start', name)
        pid = int(common.run('docker', 'inspect', '--format', '{{.State.Pid}}', name))
        with contextlib.closing(connect(pid)) as client:
            common.wait(lambda: client.call(('EXISTS', 'nothing')) == [0], 'first read')
            age_s, processor_s = process_times(pid)
            start_s = (time.clock_gettime(time.CLOCK_BOOTTIME) -
                       float(Path(f'/proc/{pid}', 'root', 'started').read_text()))
            yield Container(pid, client, age_s - start_s, start_s, processor_s)
    finally:
        try:
            common.run('sh', '-c', 'docker logs "$0" >"$1" 2>&1', name, log)
        finally:
            common.run('docker', 'rm', '--force', name)


def disk_bytes(folder: Path) -> int:
    total = 0
    for path in folder.rglob('*'):
        with contextlib.suppress(FileNotFoundError):
            total += path.stat().st_blocks * 512
    return total


def drop_from_cache(folder: Path) -> None:
    """A node writes past the page cache, so its next start reads from the disk."""
    for path in filter(Path.is_file, folder.rglob('*')):
        with open(path, 'rb') as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class Sample(NamedTuple):
    minute: float
    resident_mib: float
    data_mib: float
    limit_mib: float
    disk_mib: float
    log_written_mib: float
    snapshots_written_mib: float
    restart_estimate_s: float


class Restart(NamedTuple):
    minute: float
    measured_s: float
    estimate_s: float


def wanted_share(phase: float) -> float:
    (x0, y0), (x1, y1) = next(pair for pair in zip(SHAPE, SHAPE[1:]) if phase <= pair[1][0])
    return y0 + (y1 - y0) * (phase - x0) / (x1 - x0)


class Run:
    def __init__(self, args: argparse.Namespace, image: str, folder: Path, node: Container) -> None:
        self.args, self.image, self.folder, self.node = args, image, folder, node
        self.application = Application()
        self.samples: list[Sample] = []
        self.restarts: list[Restart] = []
        self.limit = int(node.client.info()['maxmemory'])
        self.started = time.monotonic()
        self.waited_s = 0.0  # for the copies; it does not count as time of the run
        if not 0 < self.limit < CONTAINER_MIB * MIB:
            sys.exit('the container has no memory limit: Docker needs the memory controller')
        self.table = common.Table('minute', 'data MiB', 'resident MiB', 'disk MiB', 'written MiB',
                                  'estimate s', 'restart s', 'processor s', 'Docker s')

    def minute(self) -> float:
        return (time.monotonic() - self.started - self.waited_s) / 60

    def sample(self) -> Sample:
        info = self.node.client.info()

        def mib(field: str) -> float:
            return int(info[field]) / MIB
        sample = Sample(self.minute(), mib('used_memory_rss'), mib('used_memory_dataset'),
                        mib('maxmemory'), disk_bytes(self.folder / 'data') / MIB,
                        mib('log_written_bytes'), mib('compaction_written_bytes'),
                        int(info['restart_estimate_ms']) / 1000)
        self.samples.append(sample)
        return sample

    def check_data(self, client: Client, n_sessions: int) -> None:
        client.expect(list(self.application.read(n_sessions)))
        end = time.monotonic() + 30  # ended sessions may not have expired yet
        while client.call(('DBSIZE',)) != [self.application.n_keys()] and time.monotonic() < end:
            time.sleep(0.1)
        client.expect([(('DBSIZE',), self.application.n_keys())])

    def restart_copy(self) -> None:
        s, began, copy = self.sample(), time.monotonic(), self.folder / 'copy'
        os.kill(self.node.pid, signal.SIGSTOP)
        try:
            shutil.copytree(self.folder / 'data', copy)
        finally:
            os.kill(self.node.pid, signal.SIGCONT)
        os.sync()  # or the start would wait for the writes of the copy
        drop_from_cache(copy)
        with container(self.image, f'{self.image}-copy', copy,
                       self.args.output / 'long-life-copy.log') as other:
            self.restarts.append(Restart(s.minute, other.start_s, s.restart_estimate_s))
            self.check_data(other.client, 2000)
        shutil.rmtree(copy)
        self.waited_s += time.monotonic() - began
        self.table.row(f'{s.minute:.1f}', *(f'{mib:,.0f}' for mib in (
            s.data_mib, s.resident_mib, s.disk_mib, s.log_written_mib + s.snapshots_written_mib)),
            f'{s.restart_estimate_s:.2f}', f'{other.start_s:.2f}',
            f'{other.start_processor_s:.2f}', f'{other.docker_s:.2f}')
        self.write_results()
        if other.start_s > self.args.restart_s_max:
            raise Failure(f'a restart took {other.start_s:.1f} s')

    def tick(self, cycles: float, n_ticks: int) -> None:
        """Move the size of the data towards that of this point in the cycle."""
        app, client = self.application, self.node.client
        app.sizes = SIZES[int(cycles) % len(SIZES)]
        data = int(client.info()['used_memory_dataset'])
        missing = min(wanted_share(cycles % 1) * self.limit - data, STEP_BYTES_MAX)
        client.expect(app.grow(missing / 2) if missing > 0 else
                      app.shrink(min(-missing, STEP_BYTES_MAX) / 2 / data))
        client.expect(app.churn() + (app.rank() if n_ticks % 4 == 0 else []))

    def run(self) -> None:
        minutes, n_peaks = self.args.minutes, self.args.peaks
        copies = [peak + at for peak in range(n_peaks) for at in COPIES_AT]
        self.node.client.expect(self.application.start())
        n_ticks = 0
        while (minute := self.minute()) < minutes:
            cycles = minute / minutes * n_peaks
            self.tick(cycles, n_ticks)
            n_ticks += 1
            if minute >= len(self.samples) * max(minutes / N_SAMPLES_MAX, 1 / 60):
                self.sample()
            if copies and cycles >= copies[0]:
                del copies[0]
                self.restart_copy()
            time.sleep(max(0, TICK_S - (self.minute() - minute) * 60))
        self.check_data(self.node.client, len(self.application.sessions))
        if max(s.data_mib for s in self.samples) < (HIGH - 0.1) * self.limit / MIB or copies:
            raise Failure('the load was too slow to reach its peaks; give it more --minutes')

    def write_results(self) -> None:
        if not self.samples:
            return
        end = self.samples[-1].minute

        def line(name: str, color: str, field: str, style: str = 'line') -> Series:
            return Series(name, color, [(s.minute, getattr(s, field)) for s in self.samples], style)

        def bound(name: str, level: float) -> Series:
            return Series(name, GRAY, [(0, level), (end, level)], 'dashes')
        panels = [
            Panel('Memory, MiB', [line('resident', RED, 'resident_mib'),
                                  line('data', BLUE, 'data_mib'),
                                  line('limit of the data', GREEN, 'limit_mib', 'dashes'),
                                  bound('container', CONTAINER_MIB)]),
            Panel('Disk use, MiB', [line('log and snapshots', BLUE, 'disk_mib')]),
            Panel('Written, MiB', [line('log', BLUE, 'log_written_mib'),
                                   line('snapshots', RED, 'snapshots_written_mib')]),
            Panel('Restart, s', [line('estimate', BLUE, 'restart_estimate_s'),
                                 Series('measured', RED, [r[:2] for r in self.restarts], 'dots'),
                                 bound('bound', self.args.restart_s_max)])]
        (self.args.output / 'long-life.svg').write_text(
            draw('One node under sessions, jobs and locks', panels, end))
        with open(self.args.output / 'long-life.csv', 'w', newline='') as file:
            csv.writer(file).writerows(
                [Sample._fields, *([f'{x:.3f}' for x in s] for s in self.samples)])

    def summary(self) -> str:
        last = self.samples[-1]
        cores = (process_times(self.node.pid)[1] + time.process_time()) / (last.minute * 60)
        return (f'ok: no -OOM and no wrong reply. At most: '
                f'{max(s.data_mib for s in self.samples):.0f} MiB of data, '
                f'{max(s.resident_mib for s in self.samples):.0f} MiB resident, '
                f'{max(s.disk_mib for s in self.samples):.0f} MiB on disk, '
                f'{max(r.measured_s for r in self.restarts):.2f} s for a restart '
                f'(estimate {max(s.restart_estimate_s for s in self.samples):.2f} s). '
                f'Node and load used {cores:.2f} cores.')


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--minutes', type=common.positive, default=60, metavar='N',
                        help='length of the load, without the starts of copies (default 60)')
    parser.add_argument('--peaks', type=common.positive, metavar='N',
                        help='number of peaks (default: one for every 6 minutes)')
    parser.add_argument('--restart-s-max', type=common.positive, default=5, metavar='N',
                        help='seconds that a restart may take (default 5)')
    parser.add_argument('--programs', type=Path, default=common.BIN, metavar='DIR',
                        help='folder with concordkv (default build/release/bin)')
    parser.add_argument('--output', type=Path, default=common.ROOT / 'build', metavar='DIR',
                        help='folder for the chart, its data and the server logs (default build)')
    args = parser.parse_args()
    args.peaks = args.peaks or max(1, args.minutes // 6)
    if not (args.programs / 'concordkv').exists():
        sys.exit(f'{args.programs}/concordkv is missing: run scripts/build')
    if os.geteuid() != 0:
        sys.exit('entering the network of a container needs root')
    return args


def main() -> None:
    args = parse_arguments()
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda *_: sys.exit('interrupted'))
    args.output.mkdir(parents=True, exist_ok=True)
    image = f'concordkv-long-life-{os.getpid()}'
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix='concordkv-bench-')))
        make_image(args.programs / 'concordkv', image, folder)
        stack.callback(common.run, 'docker', 'rmi', image)
        (folder / 'data').mkdir()
        log = args.output / 'long-life.log'
        try:
            run = Run(args, image, folder,
                      stack.enter_context(container(image, image, folder / 'data', log)))
        except (Failure, OSError) as error:
            sys.exit(f'the node did not start: {error}; see {log}')
        try:
            run.run()
            print(run.summary())
        except (Failure, OSError) as error:
            with contextlib.suppress(Failure, OSError):
                s = run.sample()
                print(f'data {s.data_mib:.0f} MiB, resident {s.resident_mib:.0f} MiB, limit '
                      f'{s.limit_mib:.0f} of at first {run.limit / MIB:.0f} MiB', file=sys.stderr)
            sys.exit(f'FAIL at minute {run.minute():.1f}: {error}; see {log}')
        finally:
            run.write_results()
            print(f'chart: {args.output}/long-life.svg')


if __name__ == '__main__':
    main()
