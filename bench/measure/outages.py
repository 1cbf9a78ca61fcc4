#!/usr/bin/python3
"""Count what libraries with default settings lose or repeat in outages of 2, 7 and 15 s.

The baseline is a Redis with appendfsync always, which is killed and starts again after that
time. At the same time, clusters behind a gateway lose their majority; a part says which
nodes are killed:

  leader      the leader and a follower
  followers   both followers, so that the leader still appends the next writes

A job or write is lost if it was acknowledged, and has neither run nor is still stored. It is
doubled for each further time that it has run. A call has failed if the library reported that.
A worker that has exited or stalled is restarted, and the table says so.
The exit code is 1 if a gateway has lost or doubled more than Redis in any row. That can happen
if a library times out and repeats a write, as go-redis does after 3 s (docs/GATEWAY.md, An outage).
"""
import collections
import contextlib
import json
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Callable, NamedTuple, Sequence

sys.dont_write_bytecode = True
import common  # noqa: E402

APPS = common.ROOT / 'tests/apps'
sys.path.append(str(APPS))
from application import Application  # type: ignore  # noqa: E402

PORT = 17800
OUTAGES_S = (2, 7, 15)
PARTS = ('leader', 'followers')
PROGRESS = 20  # calls of each client, before and after the outage
STALL_S = 30  # then a worker that has not emptied its queue is restarted
QUIET_S = 3  # without a job, until the missing ones count as lost


class Library(NamedTuple):
    name: str
    db: int
    queue: str
    n_clients: int
    load: Sequence[str]
    worker: Sequence[str]


class Result(NamedTuple):
    lost: int
    doubled: int
    failed: int
    remark: str

    def __str__(self) -> str:
        return f'{self.lost} / {self.doubled} / {self.failed}{self.remark}'


GO = str(common.ROOT / 'build/loads/apps_go')
LIBRARIES = (
    Library('go-redis', 15, 'jobs', 3, (GO, 'plain'), (GO, 'plain-worker')),
    Library('redis-py', 13, 'jobs', 3, 'python3 plain_app.py load'.split(),
            'python3 plain_app.py worker'.split()),
    Library('redis-rb', 14, 'jobs', 3, 'ruby plain_app.rb load'.split(),
            'ruby plain_app.rb worker'.split()),
    Library('Sidekiq', 1, 'queue:default', 1, 'ruby sidekiq_app.rb load'.split(),
            'sidekiq -r ./sidekiq_app.rb'.split()),
    Library('Celery', 2, 'celery', 1, 'python3 celery_app.py load'.split(),
            'python3 -m celery -A celery_app worker'.split()))


class Trial:
    """The clients and the worker of one library, on one server."""

    def __init__(self, library: Library, side: str, server: common.Server) -> None:
        self.library, self.side, self.server = library, side, server
        self.remark = ''
        self.app = Application(f'{library.name} on {side}', library.load, library.n_clients,
                               library.worker)

    def variables(self) -> dict[str, str]:
        return {'APP_URL': f'redis://{self.server.address}'}

    def call(self, *words: str) -> Any:
        return json.loads(common.run('redis-cli', '-p', self.server.port, '-n', self.library.db,
                                     '--json', '-e', *words))

    def restart_worker(self, reason: str) -> None:
        self.remark += f', {reason}'
        self.app.kill('worker')
        self.app.spawn('worker')

    def wait(self, condition: Callable[[], object], what: str) -> None:
        def holds() -> object:
            time.sleep(0.2)
            self.app.read()
            for role, process in self.app.processes.items():
                if process.poll() is not None and (role != 'worker' or not self.app.count('ran')):
                    sys.exit(f'{self.app.name}: {role} has exited: {self.app.log(role)[-2000:]}')
            if self.app.processes['worker'].poll() is not None:
                self.restart_worker('exited')
            return condition()

        common.wait(holds, f'{what} of {self.app.name}')

    def await_clients(self) -> None:
        def have_progressed() -> bool:
            calls = collections.Counter(event.client for event in self.app.recent('ok'))
            return sum(n >= PROGRESS for n in calls.values()) == self.library.n_clients

        self.app.mark()
        self.wait(have_progressed, 'progress of the clients')

    def warm_up(self) -> None:
        self.wait(lambda: self.app.count('ran') >= PROGRESS, 'progress of the worker')
        self.await_clients()

    def drain(self) -> None:
        def is_empty() -> bool:
            return bool(self.call('LLEN', self.library.queue) == 0)

        def is_quiet() -> bool:
            self.app.mark()
            time.sleep(QUIET_S)
            self.app.read()
            return is_empty() and not self.app.recent('ran')

        end = time.monotonic() + STALL_S
        self.wait(lambda: is_empty() or time.monotonic() > end, 'empty queue')
        if not is_empty():
            self.restart_worker('stalled')
        self.wait(is_quiet, 'empty queue')

    def finish(self) -> Result:
        self.await_clients()
        for role in set(self.app.processes) - {'worker'}:
            self.app.kill(role)
        self.drain()
        runs = collections.Counter(e.key for e in self.app.events if e.kind == 'ran')
        runs.update({key: int(n) for key, n in self.call('HGETALL', 'writes').items()})
        # Celery delivers these again after an hour.
        stored = {json.loads(message)[0]['headers']['argsrepr'].strip('(,)')
                  for message in self.call('HVALS', 'unacked')}
        acknowledged = {e.key for e in self.app.events if e.kind == 'ok'}
        return Result(len(acknowledged - set(runs) - stored), sum(runs.values()) - len(runs),
                      self.app.count('error'), self.remark)


def victims_of(cluster: common.Cluster, part: str) -> list[common.Node]:
    leader = cluster.leader()
    followers = [node for node in cluster.nodes if node is not leader]
    return followers if part == 'followers' else [followers[0], leader]


def measure(outage_s: int, parts: Sequence[str], programs: Path) -> dict[tuple[str, str], Result]:
    """Run one outage on new servers. Returns the results by library and side."""
    with contextlib.ExitStack() as stack:
        enter = stack.enter_context
        pool = enter(ThreadPoolExecutor(len(LIBRARIES) * (1 + len(parts))))
        folder = Path(enter(tempfile.TemporaryDirectory(prefix='concordkv-bench-')))
        redis = enter(common.redis(PORT))
        servers: dict[str, common.Server] = {'Redis': redis}
        clusters = {}
        for i, part in enumerate(parts, 1):
            port = PORT + 10 * i
            clusters[part] = enter(common.cluster(port, ('--bootstrap-wait-ms', 0),
                                                  programs=programs))
            servers[part] = enter(common.Gateway(clusters[part], port + 9))
        trials = [Trial(library, *side) for library in LIBRARIES for side in servers.items()]
        for trial in trials:
            stack.callback(trial.app.stop)
            trial.app.start(folder, trial)
        list(pool.map(Trial.warm_up, trials))
        victims: list[common.Node] = [
            *(node for part in parts for node in victims_of(clusters[part], part)), redis]
        for victim in victims:
            victim.process.kill()
        time.sleep(outage_s)
        for victim in victims:
            victim.process.wait()
            victim.start()
        results = list(pool.map(Trial.finish, trials))
    return {(trial.library.name, trial.side): result for trial, result in zip(trials, results)}


def main() -> None:
    parser = common.parts_parser(__doc__, 'both')
    parser.add_argument('--programs', type=Path, default=common.BIN, metavar='DIR',
                        help='the folder of the programs (default build/release/bin)')
    parser.add_argument('--seconds', type=common.positive, action='append', metavar='N',
                        help='the length of an outage; may be repeated')
    args = common.parse_parts(parser, PARTS)
    parts, worse = args.parts or PARTS, []
    Path(GO).parent.mkdir(parents=True, exist_ok=True)
    subprocess.run([APPS / 'go_build.sh', '-gcflags=all='], cwd=Path(GO).parent, check=True)
    table = common.Table('lost / doubled / failed', 'Redis that restarts',
                         *(f'gateway, {part} killed' for part in parts))
    for outage_s in args.seconds or OUTAGES_S:
        results = measure(outage_s, parts, args.programs)
        for library in LIBRARIES:
            name = f'{library.name}, {outage_s} s'
            row = [results[library.name, side] for side in ('Redis', *parts)]
            table.row(name, *row)
            if any(r.lost > row[0].lost or r.doubled > row[0].doubled for r in row):
                worse.append(name)
    if worse:
        sys.exit(f'the gateway is worse than Redis: {"; ".join(worse)}')
    print('the gateway is never worse than Redis')


if __name__ == '__main__':
    main()
