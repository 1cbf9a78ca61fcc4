"""Measure how many queued jobs the workers of a library run in a second. The libraries and their
workers are those of backlog.py; here they connect to one address, and no node fails."""
import argparse
import sys
import tempfile
import time
from pathlib import Path

import common
from backlog import GO, LIBRARIES, Application, Library
from common import Server

# The jobs of asynq are queued at once: its servers look for scheduled ones only every 5 s.
QUEUES = (LIBRARIES['sidekiq'], LIBRARIES['asynq']._replace(fill=(GO, 'asynq-queue')))
N_JOBS = 10000
FIRST, LAST = 0.2, 0.95  # the timed share of the jobs; before it, the workers are starting
POLL_S = 0.02


def reach(app: Application, share: float) -> tuple[int, float]:
    """Wait until this share of the jobs has run; return their number, and the time."""
    end = time.monotonic() + common.TIMEOUT_S
    while app.n_done < share * N_JOBS:
        if time.monotonic() > end or any(worker.poll() is not None for worker in app.processes):
            fail(app, f'the workers have stopped after {app.n_done:,} jobs')
        time.sleep(POLL_S)
        app.read()
    return app.n_done, time.monotonic()


def fail(app: Application, problem: str) -> None:
    log = (app.dir / 'application.log').read_text(errors='replace')
    sys.exit(f'{log[-2000:]}{app.library.title}: {problem}')


def measure(library: Library, server: Server) -> float:
    """Return the jobs per second. Deletes all keys in the database of the library."""
    with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as folder:
        app = Application(library, argparse.Namespace(jobs=N_JOBS, due=None), Path(folder), [])
        app.env['APP_URL'] = f'redis://{server.address}'
        try:
            if app.spawn(*library.fill, N_JOBS).wait(common.TIMEOUT_S) != 0:
                fail(app, 'the producer has failed')
            app.supervise()
            n_first, begin = reach(app, FIRST)
            n_last, end = reach(app, LAST)
        finally:
            app.stop()
        if app.n_errors() > 0:
            fail(app, 'the workers have reported errors, so the result is invalid')
    server.call((b'SELECT', b'%d' % library.db), (b'FLUSHDB',))
    return (n_last - n_first) / (end - begin)
