"""The clients of peer_faults.py, which are the same for all stores.

Each client has a write due every PERIOD_S. Each write has a new key, so that every loss shows.
After an error or a timeout, the client connects again and repeats the write, which then counts as
failed once. So does a write that the client drops, because it is more than LATE_S late.
A wait lasts from the first try of a write until the client's next acknowledgement."""
import contextlib
import http.client
import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Callable, ContextManager, Iterator, Optional, TypeVar

import common

N_CLIENTS, PERIOD_S, RETRY_S, LATE_S = 10, 0.02, 0.005, 1
POLL_S, STUCK_S = 0.1, 60
ERRORS = (OSError, http.client.HTTPException, json.JSONDecodeError, common.testbed.Refusal)

T = TypeVar('T')
Write = Callable[[str], object]  # takes the key
Connect = Callable[[int], ContextManager[Write]]  # the next number chooses the next node


class Stuck(Exception):
    """A store has not recovered in STUCK_S."""


def poll(condition: Callable[[], Optional[T]], what: str) -> T:
    """Wait for a true result. Frequent questions would delay the clients."""
    end = time.monotonic() + STUCK_S
    while time.monotonic() < end:
        with contextlib.suppress(*ERRORS):
            if result := condition():
                return result
        time.sleep(POLL_S)
    raise Stuck(f'no {what} after {STUCK_S} s')


class Client:
    def __init__(self, number: int, connect: Connect) -> None:
        self.number, self.connect, self.prefix = number, connect, f'{time.time_ns()}:{number}'
        self.began = time.monotonic() + PERIOD_S * number / N_CLIENTS
        self.acknowledged: list[str] = []
        self.failed: set[int] = set()
        self.next = 0
        self.waits_since = self.longest_s = 0.0
        self.served_at = 0.0  # when the last acknowledged try was sent

    def send(self, write: Write) -> None:
        time.sleep(max(0, self.began + self.next * PERIOD_S - time.monotonic()))
        sent = time.monotonic()
        while sent > self.began + self.next * PERIOD_S + LATE_S:
            self.failed.add(self.next)
            self.next += 1
        self.waits_since = self.waits_since or sent
        write(key := f'{self.prefix}:{self.next}')
        self.longest_s = max(self.longest_s, time.monotonic() - self.waits_since)
        self.acknowledged.append(key)
        self.next, self.waits_since, self.served_at = self.next + 1, 0, sent

    def run(self, stop: threading.Event) -> None:
        node = self.number
        while not stop.is_set():
            try:
                with self.connect(node) as write:
                    while not stop.is_set():
                        self.send(write)
            except ERRORS:
                self.failed.add(self.next)
                node += 1
                time.sleep(RETRY_S)


def await_writes(clients: list[Client]) -> None:
    now = time.monotonic()
    poll(lambda: all(c.served_at > now for c in clients), 'write of each client')


@contextlib.contextmanager
def running(connect: Connect) -> Iterator[list[Client]]:
    """Each client completes a write before the block, and one after it."""
    clients, stop = [Client(n, connect) for n in range(N_CLIENTS)], threading.Event()
    with ThreadPoolExecutor(N_CLIENTS) as pool:
        runs = [pool.submit(client.run, stop) for client in clients]
        try:
            await_writes(clients)
            yield clients
            await_writes(clients)
        finally:
            stop.set()
            for run in runs:
                run.result()
