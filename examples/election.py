#!/usr/bin/python3
"""Elect one leader among the processes that use the same key. See README.md."""
import contextlib
import signal
import sys
import time
import uuid
from typing import Any

from cluster import BLOCK_MS, Cluster, Compacted, Unavailable

LEASE_S = 10


class Election:
    def __init__(self, cluster: Cluster, key: str, name: str) -> None:
        self.cluster, self.key, self.name = cluster, key, name
        self.revision = 0  # of this candidate's last write of the key

    def campaign(self) -> int:
        """Wait until this candidate leads. Return its fence, which exceeds all earlier ones."""
        while True:
            with contextlib.suppress(Compacted, Unavailable):
                # The revision comes first, so that no deletion is missed.
                revision = self.cluster.call('REVISION')
                if self.cluster.call('EXISTS', self.key):
                    self.cluster.call('CHANGES', self.key, 'AFTER', revision, 'BLOCK', BLOCK_MS)
                elif self._write('NX'):
                    return self.revision

    def renew(self) -> bool:
        """Extend the lease. Return whether this candidate still leads."""
        return self._write('IFREV', self.revision)

    def resign(self) -> None:
        """Let the next candidate lead before the lease expires."""
        if self.revision:
            with contextlib.suppress(Unavailable):
                self.cluster.call('DELEX', self.key, 'IFREV', self.revision)

    def _write(self, *condition: object) -> bool:
        # Without the token, a second try would fail because the first has succeeded.
        token, start = uuid.uuid4().hex, time.monotonic()

        def transaction(node: Any) -> Any:
            pipe = node.pipeline()
            pipe.execute_command('ONCE', token)
            pipe.execute_command('SET', self.key, self.name, 'EX', LEASE_S, *condition)
            pipe.execute_command('REVISION', self.key)
            return pipe.execute()
        try:
            _, is_written, revision = self.cluster.run(transaction)
        except Unavailable:
            return False
        if is_written:
            self.revision = revision
        # A late reply can be that of a lease that has expired.
        return bool(is_written) and time.monotonic() < start + LEASE_S


def main() -> None:
    if len(sys.argv) < 4:
        sys.exit('usage: election.py KEY NAME HOST:PORT...')
    election = Election(Cluster(sys.argv[3:]), sys.argv[1], sys.argv[2])
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit())
    try:
        while True:
            fence = election.campaign()
            print('leading with fence', fence, flush=True)
            while election.renew():
                time.sleep(1)  # Do a step of the work here, and send the fence with its writes.
            print('no longer leading', flush=True)
    finally:
        election.resign()


if __name__ == '__main__':
    main()
