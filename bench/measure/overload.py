"""The setting `overload` of run.py: more slow writes or reads than a store can do.

A slow write moves a job within a queue of a million: RPUSH, and LREM from the head. A slow read
searches a million keys with KEYS. The capacity of a store is the rate of eight clients. Requests
then arrive at a multiple of that rate, whether or not earlier ones were answered. A client gives up
after 1 s and closes its connection.

After each load, requests arrive at half the capacity. Service is normal from the first request on
after which none fails for 3 s."""
import argparse
import collections
import contextlib
import itertools
import selectors
import socket
import time
from typing import Callable, Iterator, NamedTuple

import common
import overload_chart
from results import BEFORE, NOW, REDIS, Results, Row, arrow, table

FACTORS = (1, 2, 10)
WAYS = {'direct': 'ConcordKV, direct', 'gateway': 'ConcordKV, through a gateway', REDIS: REDIS}
N_CLIENTS, FILL_STEP = 8, 10000
PATIENCE_S, CAPACITY_S, LOAD_S, NORMAL_S, RECOVERY_MAX_S = 1, 3, 8, 3, 20


class Load(NamedTuple):
    fill: Callable[[range], common.Words]  # the command that adds these items
    request: str  # {} is unique
    reply_end: bytes


LOADS = {
    'writes': Load(lambda items: ('RPUSH', 'queue', *(f'old-{i:020}' for i in items)),
                   'RPUSH queue job-{0:020}\r\nLREM queue 1 job-{0:020}\r\n', b'\r\n:1\r\n'),
    'reads': Load(lambda items: ('MSET', *(word for i in items for word in (f'user:{i:020}', 1))),
                  'KEYS *:guest-{0}\r\n', b'*0\r\n')}


class Request(NamedTuple):
    began: float
    reply: bytearray


class Clients:
    """A pool of connections that grows as needed. It records when each request began."""

    def __init__(self, server: common.Server, load: Load, patience_s: float = PATIENCE_S) -> None:
        self.address, self.load, self.patience_s = (server.host, int(server.port)), load, patience_s
        self.selector = selectors.DefaultSelector()
        self.idle: list[socket.socket] = []
        self.busy: collections.OrderedDict[socket.socket, Request] = collections.OrderedDict()
        self.served: list[float] = []
        self.failed: list[float] = []

    def begin(self) -> None:
        if self.idle:
            connection = self.idle.pop()
            self.selector.modify(connection, selectors.EVENT_WRITE)
        else:
            connection = socket.socket()
            connection.setblocking(False)
            connection.connect_ex(self.address)
            self.selector.register(connection, selectors.EVENT_WRITE)
        self.busy[connection] = Request(time.monotonic(), bytearray())

    def drop(self, connection: socket.socket) -> None:
        if connection in self.busy:
            self.failed.append(self.busy.pop(connection).began)
        else:
            self.idle.remove(connection)
        self.selector.unregister(connection)
        connection.close()

    def handle(self, connection: socket.socket, events: int) -> None:
        if events & selectors.EVENT_WRITE:
            connection.sendall(self.load.request.format(time.monotonic_ns()).encode())
            self.selector.modify(connection, selectors.EVENT_READ)
            return
        if not (data := connection.recv(1024)) or b'-' in data:
            raise ConnectionError
        began, reply = self.busy[connection]
        reply += data
        if reply.endswith(self.load.reply_end):
            del self.busy[connection]
            self.idle.append(connection)
            is_in_time = time.monotonic() - began <= self.patience_s
            (self.served if is_in_time else self.failed).append(began)

    def step(self) -> None:
        for key, events in self.selector.select(0.002):
            assert isinstance(key.fileobj, socket.socket)
            try:
                self.handle(key.fileobj, events)
            except OSError:
                self.drop(key.fileobj)
        overdue = time.monotonic() - self.patience_s
        while self.busy and next(iter(self.busy.values())).began < overdue:
            self.drop(next(iter(self.busy)))

    def offer(self, rate: float, seconds: float) -> Iterator[float]:
        """Begin requests at this rate. Yields the time, often."""
        start, n_begun = time.monotonic(), 0
        while (now := time.monotonic()) < start + seconds:
            while n_begun < (now - start) * rate:
                self.begin()
                n_begun += 1
            self.step()
            yield now

    def close(self) -> None:
        for connection in *self.busy, *self.idle:
            self.drop(connection)
        self.selector.close()


def capacity(server: common.Server, load: Load) -> float:
    """The rate until the last reply, because a few slow requests can fill the whole time."""
    with contextlib.closing(Clients(server, load, RECOVERY_MAX_S)) as clients:
        start = time.monotonic()
        while (is_running := time.monotonic() < start + CAPACITY_S) or clients.busy:
            while is_running and len(clients.busy) < N_CLIENTS:
                clients.begin()
            clients.step()
        return len(clients.served) / (time.monotonic() - start)


def overload(server: common.Server, load: Load, rate: float, factor: int) -> dict[str, float]:
    with contextlib.closing(Clients(server, load)) as clients:
        *_, ended = clients.offer(factor * rate, LOAD_S)
        n_served, back = len(clients.served), float('inf')
        for now in clients.offer(rate / 2, RECOVERY_MAX_S + NORMAL_S):
            since = max([ended, *clients.failed[-1:]])
            if now > since + NORMAL_S + PATIENCE_S:
                back = since - ended
                break
        return {'percent': round(100 * n_served / LOAD_S / rate), 'back': back, 'capacity': rate}


@contextlib.contextmanager
def start(args: argparse.Namespace, way: str, build: str, load: Load) -> Iterator[common.Server]:
    with contextlib.ExitStack() as stack:
        server: common.Server
        if way == REDIS:
            server = stack.enter_context(common.redis(args.port))
        else:
            cluster = stack.enter_context(common.cluster(args.port, programs=args.builds[build]))
            server = (cluster.leader() if way == 'direct' else
                      stack.enter_context(common.Gateway(cluster, args.port + 10)))
        for first in range(0, args.keys, FILL_STEP):
            server.call(load.fill(range(first, min(first + FILL_STEP, args.keys))))
        yield server


def prepare(args: argparse.Namespace) -> None:
    """It needs nothing more."""


def measure(args: argparse.Namespace, results: Results) -> None:
    for (kind, load), way in itertools.product(LOADS.items(), WAYS):
        for build in [NOW] if way == REDIS else args.builds:
            with start(args, way, build, load) as server:
                rate = capacity(server, load)
                for factor in FACTORS:
                    results.add(f'{kind} {way} {factor}', build,
                                overload(server, load, rate, factor))


def back(seconds: float) -> str:
    return f'over {RECOVERY_MAX_S}' if seconds == float('inf') else f'{seconds:.1f}'


def tables(r: Results) -> str:
    return table(('load', 'capacity, per s', 'in time, % of it', 'normal after, s'),
                 [(f'{kind}: {title}, {factor} ×', arrow(r.values(row, 'capacity')),
                   arrow(r.values(row, 'percent')), ' → '.join(map(back, r.values(row, 'back'))))
                  for kind in LOADS for way, title in WAYS.items() for factor in FACTORS
                  if r.values(row := f'{kind} {way} {factor}', 'percent')])


def chart(r: Results) -> str:
    def store(kind: str, way: str) -> overload_chart.Store:
        def bars(field: str) -> dict[int, float]:
            return {n: r.values(f'{kind} {way} {n}', field, NOW)[0] for n in FACTORS}
        return overload_chart.Store(WAYS[way], bars('capacity')[1], bars('percent'), bars('back'))
    return overload_chart.draw({kind: [store(kind, way) for way in WAYS] for kind in LOADS},
                               RECOVERY_MAX_S)


def summary(r: Results) -> list[Row]:
    return [(f'slow {kind}: % of the capacity in time, at {FACTORS[-1]} times the load',
             arrow(r.values(f'{kind} gateway {FACTORS[-1]}', 'percent', BEFORE, NOW)))
            for kind in LOADS]
