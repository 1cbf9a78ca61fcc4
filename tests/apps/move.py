#!/usr/bin/python3
"""Move Sidekiq, asynq and renewed locks from Redis to a cluster, with kills on both sides.
See README.md."""
import argparse
import contextlib
import os
import shutil
import signal
import socket
import sys
import tempfile
import threading
import time
from pathlib import Path

import redis

sys.dont_write_bytecode = True
from run import Run, applications  # noqa: E402
from servers import HOST, WAIT_S, Cluster, Reference, Servers  # noqa: E402
from testbed import Ctl, until  # noqa: E402

N_LOCKS, LEASE_MS = 100, 5000
N_BALLAST = 200000  # keys that make a copy last
RENEW = """local n = 0
for _, key in ipairs(KEYS) do
    if redis.call('GET', key) == 'mine' then n = n + redis.call('PEXPIRE', key, ARGV[1]) end
end
return n"""


class Locks(threading.Thread):
    """Renews all locks at the store that accepts writes."""

    def __init__(self, servers, ports):
        super().__init__(daemon=True)
        self.clients = [servers.connect(port, 6) for port in ports]
        self.keys = [f'lock:{i}' for i in range(N_LOCKS)]
        self.n_lost, self.n_renewals = 0, [0] * len(ports)
        for key in self.keys:
            self.clients[0].set(key, 'mine', px=LEASE_MS)

    def run(self):
        while self.n_lost == 0:
            for i, client in enumerate(self.clients):
                try:
                    self.n_lost = N_LOCKS - client.eval(RENEW, N_LOCKS, *self.keys, LEASE_MS)
                    self.n_renewals[i] += 1
                    break
                except redis.RedisError:
                    continue
            time.sleep(0.2)


def forward(listener, port):
    def copy(source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                sink.sendall(data)
            sink.shutdown(socket.SHUT_WR)

    while True:
        ends = listener.accept()[0], socket.create_connection((HOST, port))
        for pair in ends, ends[::-1]:
            threading.Thread(target=copy, args=pair, daemon=True).start()


class Move(Servers):
    """The applications know one Sentinel. After the move, its address leads to a node."""

    def __init__(self, folder, ctl, program):
        self.source, self.cluster = Reference(folder), Cluster(folder, ctl, program)
        self.ports = self.source.ports
        self.ctl = Ctl(ctl, '--timeout', WAIT_S, at=[f'{HOST}:{p}' for p in self.cluster.ports])
        self.url = f'redis://{HOST}:{self.source.port}'
        self.log, self.process = folder / 'follow.log', None

    def start(self):
        self.source.start()
        self.cluster.start()
        pipe = self.connect(self.source.port, 15).pipeline()
        for first in range(0, N_BALLAST, 1000):
            pipe.mset({f'ballast:{i}': i for i in range(first, first + 1000)})
        pipe.execute()
        self.prepare_source()

    def prepare_source(self):
        self.source.call(0, 'CONFIG', 'SET', 'repl-backlog-size', '64mb')

    def stop(self):
        self.kill_tool()
        self.source.stop()
        self.cluster.stop()

    def replace_source(self):
        self.source.stop()
        threading.Thread(target=forward, daemon=True, args=(
            socket.create_server((HOST, self.ports[0])), self.cluster.ports[0])).start()

    def kill_tool(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def follow(self, *words):
        self.kill_tool()
        with open(self.log, 'a') as log:
            self.process = self.ctl.start('import --follow', self.url, *words,
                                          stdout=log, stderr=log)

    def state(self):
        assert self.process.poll() is None, self.log.read_text()
        flat = [x.decode() if isinstance(x, bytes) else x for x in self.cluster.call(0, 'IMPORT')]
        return dict(zip(flat[::2], flat[1::2]))

    def catch_up(self):
        def has_caught_up():
            position = self.state()['position'].split()
            return (position[:1] == [info['master_replid']] and
                    int(position[1]) >= info['master_repl_offset'])

        until(lambda: self.state() and self.source.call(0, 'INFO')['connected_slaves'],
              'the link is up', WAIT_S)
        info = self.source.call(0, 'INFO')
        until(has_caught_up, 'the cluster has caught up', WAIT_S)

    def begin_copy(self, *words):
        """Start the tool again, and wait until it has begun a new copy."""
        before = self.cluster.call(0, 'IMPORT')[3]
        self.follow(*words)
        until(lambda: self.state()['run'] != before, 'a copy begins', WAIT_S)


def move(run, servers, n_kills):
    def step(what):
        print(f'{time.monotonic() - run.began:5.1f} s  {what}')
        run.phase('works')

    run.phase('has_toured')
    servers.follow()
    servers.catch_up()

    # While each worker has a job, no reply to a pop can be lost with Redis.
    run.set_state('hold')
    run.phase('holds')
    servers.kill_tool()
    servers.source.kill_leader(lambda: [app.announce_kill() for app in run.apps])
    servers.source.verify()
    servers.prepare_source()
    run.phase('works_while_held')
    run.set_state('run')
    locks = Locks(servers, [servers.source.port, *servers.cluster.ports])
    locks.start()

    servers.begin_copy('--discard-copy')  # Redis has a new history after loading its AOF
    servers.begin_copy()
    servers.process.send_signal(signal.SIGSTOP)
    assert servers.state()['phase'] == 'copying', 'the copy was too short; raise N_BALLAST'
    servers.cluster.kill_leader(lambda: None)
    time.sleep(1.5 * LEASE_MS / 1000)
    servers.process.send_signal(signal.SIGCONT)
    servers.catch_up()
    step('Redis, the tool and the leader were killed; the copy outlasted a lease')

    for _ in range(n_kills):
        servers.cluster.repair()
        servers.follow()
        step('the tool is killed')
        servers.source.call(0, 'CLIENT', 'KILL', 'TYPE', 'replica')
        servers.cluster.kill_leader(lambda: None)
        step('its link is broken, and the leader is killed')
    servers.cluster.repair()
    print(servers.ctl('import --finish', servers.url), end='')
    assert servers.process.wait(WAIT_S) == 0, servers.log.read_text()
    servers.replace_source()
    step('Redis and its Sentinel are killed')
    run.phase('has_settled')
    until(lambda: locks.n_lost or sum(locks.n_renewals[1:]) > 2 * LEASE_MS / 200, limit_s=WAIT_S)

    print(f'locks: {locks.n_lost} of {N_LOCKS} lost; renewed {locks.n_renewals[0]} times on Redis '
          f'and {sum(locks.n_renewals[1:])} times on the cluster')
    for app in run.apps:
        print(f'{app.name}: {app.summary()}; {app.count("error")} errors')
    assert locks.n_lost == 0 and not any(app.missing() for app in run.apps)
    servers.cluster.verify()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('concordctl', type=os.path.abspath)
    parser.add_argument('concordkv', type=os.path.abspath)
    parser.add_argument('apps_go', type=os.path.abspath, help='the result of go_build.sh')
    parser.add_argument('--kills', type=int, default=3, help='of the tool, and of the leader')
    options = parser.parse_args()
    apps = [app for app in applications(options.apps_go) if app.name in ('sidekiq', 'asynq')]

    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    sys.stdout.reconfigure(line_buffering=True)
    folder = Path(tempfile.mkdtemp(prefix='concordkv-apps-'))
    print(f'the logs and journals are in {folder}, which is kept after a failure')
    servers = Move(folder, options.concordctl, options.concordkv)
    try:
        servers.start()
        for app in apps:
            app.start(folder, servers)
        move(Run(apps, servers), servers, options.kills)
    finally:
        for app in apps:
            app.stop()
        servers.stop()
    shutil.rmtree(folder)


main()
