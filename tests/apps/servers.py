"""The servers that the applications run against: a cluster, or one Redis as the reference."""
import os
import signal
import sys
import time
from pathlib import Path

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

sys.path.append(str(Path(__file__).resolve().parents[1] / 'lib'))
from testbed import HOST, ConfiguredRedis, Ctl, free_range  # noqa: E402

WAIT_S = 120


class Servers:
    """`ports` are those of the Sentinels."""
    ports = []

    def variables(self):
        """What a program gets as its addresses."""
        return {'APP_NODES': ','.join(f'{HOST}:{port}' for port in self.ports)}

    def connect(self, port, db=0):
        return redis.Redis(HOST, port, db, socket_timeout=WAIT_S, retry=Retry(NoBackoff(), 0))

    def call(self, db, *command):
        """Send a command that can be repeated to the leader, which need not exist yet."""
        deadline = time.monotonic() + WAIT_S
        while time.monotonic() < deadline:
            for port in self.ports:
                try:
                    leader = self.connect(port).sentinel_get_master_addr_by_name('concordkv')
                    if leader:
                        return self.connect(leader[1], db).execute_command(*command)
                except redis.ConnectionError:
                    continue
            time.sleep(0.05)
        raise AssertionError('there is no leader')

    def kill_leader(self, announce):
        """The leader is first stopped, so that `announce` runs while requests wait for it."""
        pid = self.call(0, 'INFO')['process_id']
        os.kill(pid, signal.SIGSTOP)
        try:
            time.sleep(0.1)
            announce()
        finally:
            os.kill(pid, signal.SIGKILL)


class Cluster(Servers):
    # A machine that stalls must not cause error replies: django-redis would answer
    # them with GET and SET (docs/APPLICATIONS.md). A killed leader is replaced at once.
    OPTIONS = ['--bootstrap-wait-ms', '0', '--request-timeout-ms', '10m',
               '--script-timeout-ms', '1m', '--election-timeout-ms', '2s']

    def __init__(self, folder, ctl, program):
        self.dir, self.program = folder / 'cluster', program
        self.ctl = Ctl(ctl, '--timeout', WAIT_S)
        first = free_range(6)
        self.ports = [first, first + 1, first + 2]

    def start(self):
        self.ctl('local', 'up', '--dir', self.dir, '--binary', self.program, '--port',
                 self.ports[0], '--peer-port', self.ports[0] + 3, '--', *self.OPTIONS)

    def repair(self):
        self.ctl('local', 'up', '--dir', self.dir)

    def verify(self):
        self.ctl('wait-healthy', '--nodes', 3, '--same-hash', '--endpoints',
                 ','.join(f'{HOST}:{port}' for port in self.ports))

    def stop(self):
        self.ctl('local', 'down', '--dir', self.dir, code=None)


class Reference(Servers):
    """One Redis that syncs each write, and its Sentinel. It restarts at once after a kill."""

    def __init__(self, folder):
        self.dir = folder
        self.port = free_range(2)
        self.ports = [self.port + 1]
        self.server = ConfiguredRedis(folder, 'appendonly yes', 'appendfsync always',
                                      port=self.port)
        self.sentinel = ConfiguredRedis(folder, f'sentinel monitor concordkv {HOST} {self.port} 1',
                                        port=self.ports[0])

    def start(self):
        self.sentinel.start('--sentinel')
        self.server.start()
        self.verify()

    def kill_leader(self, announce):
        super().kill_leader(announce)
        self.server.kill()
        self.server.start()

    def repair(self):
        pass

    def verify(self):
        self.call(0, 'DBSIZE')

    def stop(self):
        self.sentinel.kill()
        self.server.kill()
