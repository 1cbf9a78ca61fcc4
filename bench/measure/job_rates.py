"""Measure how many queued jobs the workers of a library run in a second. The producers and workers
are the programs of tests/apps, and its README.md describes their journal."""
import contextlib
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, NamedTuple, NoReturn

import common
from common import Server, Words

APPS, GO = common.ROOT / 'tests/apps', common.LOADS / 'apps_go'
N_JOBS = 10000
FIRST, LAST = 0.2, 0.95  # the timed share of the jobs; before it, the workers are starting
POLL_S = 0.02


class Library(NamedTuple):
    title: str
    fill: Words  # the number of jobs follows
    worker: Words
    n_workers: int
    db: int
    error: str  # the pattern of an error in the log of a worker


# The jobs of asynq are queued at once: its servers look for scheduled ones only every 5 s.
QUEUES = (Library('Sidekiq', ('ruby', 'sidekiq_app.rb', 'fill'),
                  ('sidekiq', '-r', './sidekiq_app.rb', '-c', 32), 2, 1, 'ERROR'),
          Library('asynq', (GO, 'asynq-queue'), (GO, 'asynq-drain', 64), 1, 8, 'ERROR|WARN'))


def build_asynq() -> None:
    GO.parent.mkdir(parents=True, exist_ok=True)
    if subprocess.call([APPS / 'go_build.sh', '-gcflags=all='], cwd=GO.parent) != 0:
        sys.exit('cannot build the program of asynq: run scripts/install-deps check')


class Application(contextlib.ExitStack):
    """The processes of a library, and the jobs that their journal shows. The exit kills them."""

    def __init__(self, library: Library, server: Server, folder: Path) -> None:
        super().__init__()
        self.library, self.log = library, folder / 'application.log'
        self.env = {'PATH': '/usr/bin:/bin', 'LANG': 'C.UTF-8', 'APP_DIR': str(folder),
                    'APP_URL': f'redis://{server.address}'}
        (folder / 'state').symlink_to('run')
        self.journal = self.enter_context((folder / 'journal').open('w+b'))
        self.unread = b''  # an incomplete line
        self.done: set[bytes] = set()

    def spawn(self, *words: object) -> Any:
        with self.log.open('a') as log:
            return self.enter_context(common.testbed.running(
                *words, cwd=APPS / 'programs', env=self.env, stdin=subprocess.DEVNULL, stdout=log,
                stderr=log))

    def fail(self, problem: str) -> NoReturn:
        sys.exit(f'{self.log.read_text(errors="replace")[-2000:]}{self.library.title}: {problem}')

    def reach(self, share: float, workers: list[Any]) -> tuple[int, float]:
        """Wait until this share of the jobs has run; return their number, and the time."""
        end = time.monotonic() + common.TIMEOUT_S
        while len(self.done) < share * N_JOBS:
            if time.monotonic() > end or any(worker.poll() is not None for worker in workers):
                self.fail(f'the workers have stopped after {len(self.done):,} jobs')
            time.sleep(POLL_S)
            *lines, self.unread = (self.unread + self.journal.read()).split(b'\n')
            for event, _, job, text in (line.split(b' ', 3) for line in lines):
                if event == b'error':
                    self.fail(f'a worker has reported {text!r}, so the result is invalid')
                if event == b'ran':
                    self.done.add(job)
        return len(self.done), time.monotonic()


def measure(library: Library, server: Server) -> float:
    """Return the jobs per second. Deletes all keys in the database of the library."""
    with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as folder, \
            Application(library, server, Path(folder)) as app:
        if app.spawn(*library.fill, N_JOBS).wait(common.TIMEOUT_S) != 0:
            app.fail('the producer has failed')
        workers = [app.spawn(*library.worker) for _ in range(library.n_workers)]
        n_first, begin = app.reach(FIRST, workers)
        n_last, end = app.reach(LAST, workers)
        if re.search(library.error, app.log.read_text(errors='replace')):
            app.fail('the workers have reported errors, so the result is invalid')
    server.call((b'SELECT', b'%d' % library.db), (b'FLUSHDB',))
    return (n_last - n_first) / (end - begin)
