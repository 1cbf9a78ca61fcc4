"""Sidekiq, Celery and RQ of tests/apps, as the application's user of an installation."""
from typing import Any

from application import PROGRESS
from gateway import Queue, undisturbed
from run import Run, applications

PRODUCER, WORKER = 'load-0', 'worker'
TIMEOUT_S = 35  # of Sidekiq, as docs/APPLICATIONS.md advises; a busy machine exceeds its default


class PausedQueue(Queue):
    """A queue whose producer and worker stop and start separately."""

    def is_drained(self) -> bool:
        return not self.missing()

    def has_backlog(self) -> bool:
        return len(self.recent('ok')) >= PROGRESS


class Jobs(Run):
    """No request may fail, and each acknowledged job must run exactly once."""

    def __init__(self, site: Any) -> None:
        super().__init__([], self)
        self.site, self.first_job = site, 0
        self.password = site.admin('cat secrets/shop')
        for usual in applications('-'):
            if usual.name in ('sidekiq', 'celery', 'rq'):
                app, prefix = PausedQueue(usual.name, None), site.app_prefix(usual.name)
                app.commands = {role: prefix + words
                                for role, words in undisturbed(usual).commands.items()}
                self.apps.append(app)
                site.callback(app.stop)
                app.start(site.folder, self)
        self.phase('has_toured')
        for app in self.apps:
            app.begin_load()
        self.work()

    def variables(self) -> dict[str, str]:
        return {'APP_URL': self.site.url.replace('PASSWORD', self.password),
                'APP_FIRST_JOB': str(self.first_job), 'APP_TIMEOUT_S': str(TIMEOUT_S),
                **self.site.app_variables}

    def spawn(self, role: str) -> None:
        self.first_job += 1_000_000
        for app in self.apps:
            app.spawn(role)

    def kill(self, role: str) -> None:
        for app in self.apps:
            app.kill(role)

    def work(self) -> None:
        """Wait until all earlier jobs and some new ones have run."""
        self.phase('works')
        for app in self.apps:
            app.slow_down()  # nothing is polled until the next phase

    def stop(self) -> None:
        self.kill(PRODUCER)
        self.phase('is_drained')
        self.kill(WORKER)

    def start(self) -> None:
        self.spawn(WORKER)
        self.spawn(PRODUCER)
        self.work()

    def leave_backlog(self) -> None:
        """While the workers are stopped, enqueue jobs that then exist only in the cluster."""
        self.spawn(PRODUCER)
        self.phase('has_backlog')
        self.kill(PRODUCER)
