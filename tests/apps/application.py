"""An application under test: its processes, its journal and its state (README.md)."""
import collections
import contextlib
import os
import re
import signal
import subprocess
import time
from pathlib import Path

PROGRAMS = Path(__file__).resolve().parent / 'programs'
TOUR_S, TOURS_MAX = 15, 4  # the time of the first attempt, which then doubles
PROGRESS = 10  # operations that show that an application works
# Replies that no failover explains, as the libraries print them.
BAD_REPLY = re.compile(r'\bERR |WRONGTYPE|NOPERM|ResponseError[:(]')
# Predis words the last one itself, if a Sentinel knows no leader.
FAILOVER_REPLY = re.compile(r'CLUSTERDOWN|UNKNOWN|No such master')

Event = collections.namedtuple('Event', 'kind client key value')


class Application:
    """A subclass extends `check` and defines `summary` for one kind of application."""

    def __init__(self, name, load, n_processes=1, worker=None, tour=None):
        self.name = name
        self.commands = {f'load-{i}': load for i in range(n_processes)}
        if worker:
            self.commands['worker'] = worker
        if tour:
            self.commands['tour'] = tour
        self.processes, self.starts, self.started = {}, collections.Counter(), {}
        self.events, self.n_states = [], 0

    def start(self, folder, servers):
        self.dir, self.servers = folder / self.name, servers
        self.dir.mkdir()
        (self.dir / 'journal').touch()
        self.offset = 0
        self.set_state('run')
        for role in self.commands:
            self.spawn(role)

    def spawn(self, role):
        env = {'PATH': '/usr/bin:/bin', 'LANG': 'C.UTF-8', 'APP_DIR': self.dir,
               'PYTHONDONTWRITEBYTECODE': '1', 'PYTHONUNBUFFERED': '1', **self.servers.variables()}
        with open(self.dir / f'{role}.log', 'a') as log:
            self.processes[role] = subprocess.Popen(
                self.commands[role], cwd=PROGRAMS, env=env, stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, start_new_session=True)
        self.starts[role] += 1
        self.started[role] = time.monotonic()

    def kill(self, role):
        process = self.processes.pop(role)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def stop(self):
        if self.processes:
            for role in list(self.processes):
                self.kill(role)
            (self.dir / 'state').unlink()  # ends a job of RQ, which has its own process group

    def log(self, role):
        path = self.dir / f'{role}.log'
        return path.read_text(errors='replace') if path.exists() else ''

    def set_state(self, kind):
        """Begin a state with a new name. `kind` is run or hold."""
        self.n_states += 1
        self.state = f'{kind}-{self.n_states}'
        (self.dir / 'new').symlink_to(self.state)
        (self.dir / 'new').rename(self.dir / 'state')

    def slow_down(self):
        """Slow a producer of jobs down until the next poll."""
        (self.dir / 'backlog').touch()

    def read(self):
        with open(self.dir / 'journal', 'rb') as journal:
            journal.seek(self.offset)
            for line in journal.read().split(b'\n')[:-1]:
                self.offset += len(line) + 1
                self.events.append(Event(*line.decode(errors='replace').split(' ', 3)))

    def mark(self):
        """Begin a phase: `recent` omits what has happened so far."""
        self.read()
        self.begin = len(self.events)

    def recent(self, kind, key=None):
        return [e for e in self.events[self.begin:] if e.kind == kind and key in (None, e.key)]

    def count(self, kind, key=None):
        return sum(e.kind == kind and key in (None, e.key) for e in self.events)

    def announce_kill(self):
        with open(self.dir / 'journal', 'a') as journal:
            journal.write('kill - - \n')

    def kills_within_work(self):
        """How many kills came while an operation had no result, or a job or a lock was held."""
        busy, n = set(), 0
        for event in self.events:
            if event.kind in ('try', 'enter', 'hold'):
                busy.add(event.client)
            elif event.kind == 'kill':
                n += bool(busy)
            else:
                busy.discard(event.client)
        return n

    def poll(self):
        self.read()
        for role, process in list(self.processes.items()):
            if process.poll() is not None:
                self.kill(role)
                self.exited(role, process.returncode)

    def exited(self, role, code):
        # A busy machine can cause an election, after which a tour may fail or hang.
        assert role == 'tour' and (code == 0 or self.starts[role] < TOURS_MAX), (
            f'{role} exits with {code}')
        if code != 0:
            self.spawn(role)

    def check(self):
        lines = [e.value for e in self.events if e.kind == 'error']
        for role in self.commands:
            lines += self.log(role).splitlines()
        for line in lines:
            assert not BAD_REPLY.search(line) or FAILOVER_REPLY.search(line), line

    # The conditions that end a phase.

    def has_toured(self):
        if 'tour' not in self.processes:
            return True
        if time.monotonic() > self.started['tour'] + TOUR_S * 2 ** (self.starts['tour'] - 1):
            self.processes['tour'].kill()
        return False

    def holds(self):
        return True

    def works_while_held(self):
        return self.works()

    def works(self):
        return len(self.recent('ok')) >= PROGRESS

    def has_settled(self):
        return self.works()
