#!/usr/bin/env python3
"""Let real job queues drain a large backlog while the leader is killed, and count each job.

  laravel  delayed jobs that are all due when the 16 workers start; see --due
  sidekiq  queued jobs; 2 workers with 32 threads each
  celery   queued jobs; 8 workers
  asynq    scheduled jobs that are all due, and are kept after they have run; 64 servers

Each library gets a new cluster of three nodes with the default options, and the settings of
examples/DIRECT.md. The leader is killed when 50% of the jobs have run, and restarted at 60%.
A worker that exits is restarted. A run ends when no job is queued or reserved.

  lost       jobs that never ran; in brackets, how many the library may lose
  repeated   jobs that ran more than once
  elections  new terms, apart from those that replace the killed leader
  refusals   requests that reached a limit of docs/LIMITS.md
  errors     errors that the workers have reported, as they do for a broken connection

The libraries come with `scripts/install-deps check`, and the nodes with `scripts/build`.
Exit code: 0 if each backlog has drained within the guarantee of its library, without a
refusal, and the nodes have the same data; else 1.
"""
import argparse
import contextlib
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any, NamedTuple, Optional

import common
from common import BIN, ROOT, Cluster, Node, Table, Words

APPS = ROOT / 'tests/apps'
GO = ROOT / 'build/loads/apps_go'
KILL_AT, RESTART_AT = 0.5, 0.6  # shares of the jobs
JOBS_MIN = 1000
POLL_S, REPORT_S = 0.1, 20
STALL_S = 300  # without progress; asynq recovers a job after up to 2 min and a retry delay


class Library(NamedTuple):
    title: str
    fill: Words  # the number of jobs follows
    worker: Words
    n_workers: int
    db: int
    sizes: tuple[str, ...]  # commands that together count the unfinished jobs
    error: str  # the pattern of an error in the log of a worker
    n_fetchers: int = 0  # each can lose a job with its connection
    may_repeat: bool = True
    reservations: str = ''  # a sorted set of their times, if they last too long to wait


LIBRARIES = {
    'laravel': Library(
        'Laravel', ('php', 'laravel_app.php', 'fill'), ('php', 'laravel_app.php', 'worker'), 16, 9,
        ('ZCARD queues:default:delayed', 'LLEN queues:default', 'ZCARD queues:default:reserved'),
        'Fatal error'),
    'sidekiq': Library(
        'Sidekiq', ('ruby', 'sidekiq_app.rb', 'fill'),
        ('sidekiq', '-r', './sidekiq_app.rb', '-c', 32), 2, 1,
        ('LLEN queue:default', 'ZCARD retry'), 'ERROR', n_fetchers=64, may_repeat=False),
    'celery': Library(
        'Celery', ('python3', 'celery_app.py', 'fill'),
        ('python3', '-m', 'celery', '-A', 'celery_app', 'worker', '--pool', 'solo',
         '--without-mingle', '--without-gossip', '--without-heartbeat'), 8, 2,
        ('LLEN celery', 'HLEN unacked'), 'ERROR|CRITICAL|Connection to broker lost',
        n_fetchers=8, reservations='unacked_index'),
    'asynq': Library(
        'asynq', (GO, 'asynq-fill'), (GO, 'asynq-drain', 64), 1, 8,
        ('ZCARD asynq:{default}:scheduled', 'LLEN asynq:{default}:pending',
         'LLEN asynq:{default}:active', 'ZCARD asynq:{default}:retry'), 'ERROR|WARN')}


class Application:
    """The processes of a library, and the runs of each job that their journal shows
    (tests/apps/README.md)."""

    def __init__(self, library: Library, args: argparse.Namespace, folder: Path,
                 nodes: list[Node]) -> None:
        self.library, self.dir = library, folder
        self.env = {'PATH': '/usr/bin:/bin', 'LANG': 'C.UTF-8', 'PYTHONDONTWRITEBYTECODE': '1',
                    'APP_DIR': str(folder), 'APP_NODES': ','.join(n.address for n in nodes),
                    'APP_DUE': str(args.due or args.jobs)}
        self.processes: list[subprocess.Popen[bytes]] = []
        self.runs = [0] * args.jobs
        self.n_done = self.n_noted_errors = self.n_restarts = self.offset = 0
        (folder / 'journal').touch()
        (folder / 'state').symlink_to('run')

    def spawn(self, *words: object) -> 'subprocess.Popen[bytes]':
        with open(self.dir / 'application.log', 'a') as log:
            self.processes.append(subprocess.Popen(
                [str(word) for word in words], cwd=APPS / 'programs', env=self.env,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        return self.processes[-1]

    def supervise(self) -> None:
        """Start the workers that are missing."""
        running = [process for process in self.processes if process.poll() is None]
        self.n_restarts += len(self.processes) - len(running)
        self.processes = running
        while len(self.processes) < self.library.n_workers:
            self.spawn(*self.library.worker)

    def stop(self) -> None:
        while self.processes:
            self.processes[-1].kill()
            self.processes.pop().wait()

    def read(self) -> None:
        with open(self.dir / 'journal', 'rb') as journal:
            journal.seek(self.offset)
            for line in journal.read().split(b'\n')[:-1]:
                self.offset += len(line) + 1
                event, _, job, _ = line.split(b' ', 3)
                if event == b'ran':
                    self.n_done += self.runs[int(job)] == 0
                    self.runs[int(job)] += 1
                self.n_noted_errors += event == b'error'

    def n_errors(self) -> int:
        log = (self.dir / 'application.log').read_text(errors='replace')
        return self.n_noted_errors + len(re.findall(self.library.error, log))


class Drain:
    """One library on one cluster."""

    def __init__(self, app: Application, cluster: Cluster) -> None:
        self.app, self.library, self.cluster = app, app.library, cluster
        self.n_jobs = len(app.runs)
        self.down: Optional[Node] = None
        self.was_killed = False
        self.n_earlier_refusals = 0  # of the killed process
        self.expected_term = self.term()
        self.began = self.reported = time.monotonic()

    def say(self, text: str) -> None:
        self.reported = time.monotonic()
        print(f'{self.library.title}, {self.reported - self.began:.0f} s: {text}', file=sys.stderr)

    def report(self, text: str) -> None:
        if time.monotonic() > self.reported + REPORT_S:
            self.say(f'{text}; {self.n_elections()} elections, {self.n_refusals()} refusals')

    def nodes(self) -> list[Node]:
        for node in self.cluster.nodes:
            if node is not self.down and node.process.poll() is not None:
                sys.exit(f'node {node.address} has exited with {node.process.returncode}')
        return [node for node in self.cluster.nodes if node is not self.down]

    def term(self) -> int:
        return max(common.number(node, 'raft_term') for node in self.nodes())

    def n_elections(self) -> int:
        return self.term() - self.expected_term

    def n_refusals(self) -> int:
        return self.n_earlier_refusals + sum(map(refusals, self.nodes()))

    def call(self, *commands: str) -> Any:
        """The last reply in the database of the library, or None after an error."""
        node, select = self.nodes()[0], f'SELECT {self.library.db}'
        with contextlib.suppress(SystemExit):
            return node.call(*(command.encode().split() for command in (select, *commands)))[-1]
        return None

    def n_unfinished(self) -> Optional[int]:
        replies = self.call('MULTI', *self.library.sizes, 'EXEC')
        return None if replies is None else sum(replies)

    def fill(self) -> None:
        producer = self.app.spawn(*self.library.fill, self.n_jobs)
        n_queued, changed = 0, time.monotonic()
        while producer.poll() is None and time.monotonic() < changed + STALL_S:
            time.sleep(1)
            if (n := self.n_unfinished() or 0) > n_queued:
                n_queued, changed = n, time.monotonic()
            self.report(f'{n_queued:,} jobs enqueued')
        self.app.stop()
        if producer.returncode != 0:
            sys.exit(f'the producer has exited with {producer.returncode}')
        common.wait(lambda: self.n_unfinished() == self.n_jobs, 'backlog of the right size')
        self.say(f'the backlog has {self.n_jobs:,} jobs')

    def kill_leader(self) -> None:
        leader, term = self.cluster.leader(), self.term()
        self.n_earlier_refusals = refusals(leader)
        leader.kill()
        self.down, self.was_killed = leader, True
        self.app.read()
        if self.app.n_done == self.n_jobs:
            sys.exit('all jobs ran before the kill; use more jobs')
        self.say(f'the leader is killed after {self.app.n_done:,} jobs')
        common.wait(lambda: self.n_unfinished() is not None, 'new leader')
        self.expected_term += self.term() - term

    def restart(self, node: Node) -> None:
        node.start()
        common.wait(lambda: listens(node), 'restart')
        self.down = None
        self.say(f'the killed node is restarted after {self.app.n_done:,} jobs')

    def end_reservations(self) -> None:
        """Let the reservations of the jobs that no worker has finished expire now."""
        key = self.library.reservations
        for tag in self.call(f'ZRANGE {key} 0 999') or ():
            self.call(f'ZADD {key} XX 0 {tag}')

    def drain(self) -> None:
        app, changed = self.app, time.monotonic()
        while time.monotonic() < changed + STALL_S:
            app.supervise()
            time.sleep(POLL_S)
            n_before = app.n_done
            app.read()
            self.report(f'{app.n_done:,} jobs have run')
            if not self.was_killed and app.n_done >= KILL_AT * self.n_jobs:
                self.kill_leader()
            elif self.down and app.n_done >= RESTART_AT * self.n_jobs:
                self.restart(self.down)
            elif app.n_done > n_before:
                changed = time.monotonic()
            elif time.monotonic() > changed + 2:  # the last jobs have left their workers
                if self.n_unfinished() == 0:
                    return
                if self.library.reservations and time.monotonic() > changed + REPORT_S:
                    self.end_reservations()
                time.sleep(1)
        self.say(f'no job has run for {STALL_S} s')

    def result(self) -> tuple[Words, list[str]]:
        """The row of the table, and what is wrong with it."""
        app, library = self.app, self.library
        app.stop()
        app.read()
        if self.down:
            self.restart(self.down)
        self.cluster.ctl('wait-healthy', '--nodes', len(common.NODES), '--same-hash')
        n_left, n_refusals = self.n_unfinished(), self.n_refusals()
        n_lost = max(self.n_jobs - app.n_done - (n_left or 0), 0)
        n_lost_max = library.n_fetchers * (1 + self.n_elections())
        n_repeated = sum(n > 1 for n in app.runs)
        problems = {f'{n_left} jobs are left in the queue': n_left != 0,
                    'the leader was not killed': not self.was_killed,
                    f'{n_lost} jobs are lost': n_lost > n_lost_max,
                    f'{n_repeated} jobs ran again': n_repeated and not library.may_repeat,
                    f'{n_refusals} requests were refused': n_refusals}
        return ((library.title, f'{self.n_jobs:,}', f'{app.n_done:,}', f'{n_lost:,} ({n_lost_max})',
                 f'{n_repeated:,}', self.n_elections(), n_refusals, app.n_errors(), app.n_restarts),
                [problem for problem, applies in problems.items() if applies])


def refusals(node: Node) -> int:
    return sum(int(n) for name, n in node.info().items() if name.startswith('limit_refusals_'))


def listens(node: Node) -> bool:
    with contextlib.suppress(SystemExit):  # an error reply, while it loads its data
        return common.answers(node)
    return False


def build_asynq() -> None:
    GO.parent.mkdir(parents=True, exist_ok=True)
    if subprocess.call([APPS / 'go_build.sh', '-gcflags=all='], cwd=GO.parent) != 0:
        sys.exit('cannot build the program of asynq: run scripts/install-deps check')


def measure(name: str, args: argparse.Namespace) -> tuple[Words, list[str]]:
    folder = args.out.resolve() / name
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    with common.cluster(args.port, client_options=('--timeout', common.TIMEOUT_S - 10),
                        parent=folder, programs=args.bin.resolve()) as cluster:
        app = Application(LIBRARIES[name], args, folder, cluster.nodes)
        try:
            drain = Drain(app, cluster)
            drain.fill()
            drain.drain()
            return drain.result()
        finally:
            app.stop()
            for node in cluster.nodes:
                shutil.copy(node.log, folder)


def main() -> int:
    parser = common.parts_parser(__doc__, 'all', ('jobs', 1_000_000, 'jobs of each library'),
                                 ('port', 7600, 'the first of six ports'))
    parser.add_argument('--due', type=common.positive, metavar='N',
                        help='delay only N jobs of Laravel, and queue the others (default: all)')
    parser.add_argument('--bin', type=Path, default=BIN, metavar='DIR',
                        help='folder of concordkv and concordctl (default build/release/bin)')
    parser.add_argument('--out', type=Path, default=ROOT / 'build/backlog', metavar='DIR',
                        help='folder for the logs and journals, and for the data during the run '
                        '(default build/backlog)')
    args = common.parse_parts(parser, LIBRARIES)
    if args.jobs < JOBS_MIN:
        parser.error(f'--jobs must be at least {JOBS_MIN}')
    names = list(dict.fromkeys(args.parts or LIBRARIES))
    if 'asynq' in names:
        build_asynq()
    lines: list[str] = []
    table = Table('library', 'jobs'.rjust(9), 'have run'.rjust(9), 'lost', 'repeated', 'elections',
                  'refusals', 'errors', 'worker restarts', write=lines.append)
    failures = []
    for name in names:
        row, problems = measure(name, args)
        table.row(*row)
        print(lines[-1], file=sys.stderr)
        failures += [f'{name}: {problem}; see {args.out / name}' for problem in problems]
    print(*lines, *failures, sep='\n')
    return int(bool(failures))


if __name__ == '__main__':
    sys.exit(main())
