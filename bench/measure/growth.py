#!/usr/bin/python3
"""The longest wait of a client while concordkv-dropin replaces Redis, grows, and goes back.

The steps are those of docs/IMAGE.md, with processes instead of containers. One client increments a
counter without a pause, and connects again when it must. Its wait is the time between two
acknowledged writes. The values have 100 bytes. Exits with 1 if a key or a write is lost."""
import argparse
import contextlib
import os
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Callable, Iterator

import common

sys.path.insert(0, str(common.ROOT / 'tests/lib'))
from testbed import (  # type: ignore  # noqa: E402
    Connection, Ctl, Node, Redis, Refusal, expect, until)

CTL, LAUNCHER = str(common.BIN / 'concordctl'), common.BIN / 'concordkv-dropin'
PROGRAM = common.BIN / 'concordkv'
LIMIT_S = 1800
SECRET = {'CONCORDKV_CLUSTER_SECRET': os.urandom(32).hex()}


class Client(threading.Thread):
    def __init__(self, port: int) -> None:
        super().__init__(daemon=True)
        self.port, self.is_done = port, False
        self.count, self.n_lost, self.longest_s = 0, 0, 0.0

    def run(self) -> None:
        last = time.monotonic()
        while not self.is_done:
            with contextlib.suppress(OSError, Refusal), Connection(self.port) as connection:
                while not self.is_done:
                    count, now = connection.call('INCR', 'count'), time.monotonic()
                    self.longest_s, last = max(self.longest_s, now - last), now
                    self.n_lost += count <= self.count
                    self.count = count
            time.sleep(0.001)

    def settle(self) -> None:
        """Wait until writes are acknowledged, and then for a second."""
        for pause_s in 1, 0:
            count = self.count
            until(lambda: self.count > count + 1, 'the client writes', LIMIT_S)
            time.sleep(pause_s)

    def wait_during(self, step: Callable[[], object]) -> float:
        self.longest_s = 0
        step()
        self.settle()
        return float(self.longest_s)


class Service(Redis):  # type: ignore
    """Redis or the launcher, with one port and one folder."""

    def restart(self, program: Path, **variables: str) -> None:
        if self.is_running():
            self.stop(limit_s=LIMIT_S)
        self.program = program
        self.start(env={**os.environ, **variables})


def measure(root: Path, n_keys: int) -> Iterator[tuple[str, float]]:
    with contextlib.ExitStack() as stack:
        service = stack.enter_context(Service(root, '--save', '3600 1'))
        redis, client = service.program, Client(service.port)
        service.start('--enable-debug-command', 'yes').until_logged('Ready to accept')
        service.call('DEBUG', 'POPULATE', n_keys, 'key', 100)
        nodes = [stack.enter_context(Node(PROGRAM, root, n, '--join', service.peer))
                 for n in (11, 12, 13)]
        for node in nodes:
            node.DEFAULTS = ()
            node.start(env={**os.environ, **SECRET})
        grown = {**SECRET, 'CONCORDKV_JOIN': ','.join(node.peer for node in nodes)}

        def grow() -> None:
            Ctl(CTL, at=[service])('grow', ','.join(n.address for n in nodes))

        def go_back() -> None:
            service.stop(limit_s=LIMIT_S)
            Ctl(str(LAUNCHER))('--to-redis', service.dir)
            service.restart(redis)

        steps: dict[str, Callable[[], object]] = {
            'a restart of Redis, for comparison': lambda: service.restart(redis),
            'replace Redis': lambda: service.restart(LAUNCHER),
            'SAVE': lambda: service.call('SAVE'),
            'grow: the first restart':
                lambda: service.restart(LAUNCHER, CONCORDKV_LISTEN_PEER=service.peer, **grown),
            'grow: concordctl grow': grow,
            'grow: the second restart': lambda: service.restart(LAUNCHER, **grown),
            'go back': go_back}
        client.start()
        client.settle()
        for name, step in steps.items():
            common.progress(f'{n_keys:,} keys: {name}')
            yield name, client.wait_during(step)
            expect(service.call('DBSIZE') == n_keys + 1 and client.n_lost == 0, f'{name} lost data')
        client.is_done = True
        client.join()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('--keys', type=common.positive, nargs='+', default=[200000, 2000000],
                        metavar='N', help='default 200000 2000000')
    sizes, waits = parser.parse_args().keys, []
    for n_keys in sizes:
        with tempfile.TemporaryDirectory() as root:
            waits.append(dict(measure(Path(root), n_keys)))
    table = common.Table('longest wait of a client'.ljust(36), *(f'{n:,} keys' for n in sizes))
    for name in waits[0]:
        table.row(name, *(f'{wait[name]:.2f} s' for wait in waits))


if __name__ == '__main__':
    main()
