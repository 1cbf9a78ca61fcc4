#!/usr/bin/python3
"""Run real applications against a cluster whose leaders are killed. See README.md."""
import argparse
import os
import shutil
import signal
import sys
import tempfile
import time
from pathlib import Path

sys.dont_write_bytecode = True
import checks  # noqa: E402
from servers import WAIT_S, Cluster, Reference  # noqa: E402

KILLS_EXTRA_MAX = 10  # until each application has had one within its work
# Without the other extensions, a forked process takes half the time.
LEAN_PHP = 'env PHP_INI_SCAN_DIR= php -d extension=igbinary -d extension=redis'.split()


def applications(go):
    def roles(*program):
        return {'load': [*program, 'load'], 'tour': [*program, 'tour']}

    return [
        checks.Sidekiq('sidekiq', **roles('ruby', 'sidekiq_app.rb'), worker=[
            'sidekiq', '-r', './sidekiq_app.rb', '-C', 'sidekiq.yml', '-c', '2']),
        checks.Celery('celery', **roles('python3', 'celery_app.py'), worker=[
            'python3', '-m', 'celery', '-A', 'celery_app', 'worker', '-c', '1',
            *'--without-mingle --without-gossip --without-heartbeat'.split()]),
        checks.RQ('rq', **roles('python3', 'rq_app.py'), worker=['rq', 'worker', '-c', 'rq_app']),
        checks.Laravel('laravel', **roles('php', 'laravel_app.php'), worker=[
            'php', 'laravel_app.php', 'worker']),
        checks.Asynq('asynq', [go, 'asynq'], worker=[go, 'asynq-worker'], tour=[go, 'asynq-tour']),
        checks.Lock('redis-py', ['python3', 'lock_app.py'], n_processes=3),
        checks.Lock('symfony', ['php', 'symfony_app.php'], n_processes=3),
        checks.Lock('redsync', [go, 'redsync']),
        checks.Sessions('sessions', [*LEAN_PHP, 'session_app.php'], n_processes=3),
        checks.Counter('django-redis', **roles('python3', 'django_app.py'), n_processes=3),
        checks.Limiter('limits', ['python3', 'limits_app.py'], n_processes=3),
        checks.Limiter('redis_rate', [go, 'redis_rate']),
    ]


class Run:
    def __init__(self, apps, servers):
        self.apps, self.servers, self.began = apps, servers, time.monotonic()

    def each(self, app, function):
        """Call the function, and show the logs of the application if it fails."""
        try:
            return function()
        except AssertionError as error:
            for role in app.commands:
                print(f'---- {app.name}, {role}:', *app.log(role).splitlines()[-40:], sep='\n')
            print('---- journal:', *(' '.join(e) for e in app.events[-20:]), sep='\n')
            raise AssertionError(f'{app.name}: {error}; {app.summary()}') from None

    def phase(self, condition):
        """Wait until each application has met the condition, which names a method."""
        def step():
            app.poll()
            if app in waiting and getattr(app, condition)():
                waiting.remove(app)
            if app in waiting and time.monotonic() > deadline:
                app.check()
                raise AssertionError(f'`{condition}` is not reached within {WAIT_S} s')

        waiting, deadline = list(self.apps), time.monotonic() + WAIT_S
        for app in self.apps:
            app.mark()
        while waiting:
            time.sleep(0.1)
            last = waiting[-1]
            for app in self.apps:
                self.each(app, step)
        for app in self.apps:
            self.each(app, app.check)
        print(f'{time.monotonic() - self.began:5.1f} s  {condition} (last: {last.name})')

    def set_state(self, kind):
        for app in self.apps:
            app.set_state(kind)

    def kill(self):
        self.servers.kill_leader(lambda: [app.announce_kill() for app in self.apps])
        print(f'{time.monotonic() - self.began:5.1f} s  the leader is killed')

    def run(self, n_kills):
        self.phase('has_toured')
        self.phase('works')
        self.set_state('hold')
        self.phase('holds')
        self.kill()
        self.phase('works_while_held')
        self.set_state('run')
        for i in range(1, n_kills + KILLS_EXTRA_MAX):
            self.phase('works')
            for app in self.apps:
                app.slow_down()  # nothing is polled during the repair
            self.servers.repair()
            if i >= n_kills and all(app.kills_within_work() for app in self.apps):
                break
            self.phase('works')
            self.kill()
        self.phase('has_settled')
        for app in self.apps:
            app.stop()
            assert app.kills_within_work(), f'{app.name}: no kill came within its work'
            print(f'{app.name}: {app.summary()}; {app.count("error")} errors; '
                  f'{app.kills_within_work()} of {app.count("kill")} kills within its work')
        self.servers.verify()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('concordctl', type=os.path.abspath)
    parser.add_argument('concordkv', type=os.path.abspath)
    parser.add_argument('apps_go', type=os.path.abspath, help='the result of go_build.sh')
    parser.add_argument('names', nargs='*', help='run only these applications')
    parser.add_argument('--kills', type=int, default=4, help='kill the leader this often')
    parser.add_argument('--redis', action='store_true', help='run against one Redis instead')
    options = parser.parse_intermixed_args()
    known = {app.name: app for app in applications(options.apps_go)}
    if not set(options.names) <= set(known):
        parser.error('the applications are ' + ', '.join(known))
    apps = [known[name] for name in known if name in (options.names or known)]

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    sys.stdout.reconfigure(line_buffering=True)
    folder = Path(tempfile.mkdtemp(prefix='concordkv-apps-'))
    print(f'the logs and journals are in {folder}, which is kept after a failure')
    servers = Reference(folder) if options.redis else Cluster(
        folder, options.concordctl, options.concordkv)
    try:
        servers.start()
        for app in apps:
            app.start(folder, servers)
        Run(apps, servers).run(options.kills)
    finally:
        for app in apps:
            app.stop()
        servers.stop()
    shutil.rmtree(folder)


if __name__ == '__main__':
    main()
