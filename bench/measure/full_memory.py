#!/usr/bin/env python3
"""Keep nodes with default options full, in containers of 256 MiB and 1 GiB.

The parts share the time. Each fills an empty node until -OOM and keeps writing. The node is killed
and started again at half time and at the end.

  results   Celery's results, which may use the last step; a few are deleted
  backlog   a producer outruns an unlisted worker, which pushes on a second connection
  cache     values of many sizes, which are overwritten and expire
  large     four clients write and read values of 1/32 of the container, beside results
  restarts  results whose expiry is renewed during snapshots; the node is killed 9 times

Ends with exit code 1 if a node exits, if a worker loses a job, or if a part gets no -OOM.
Needs Docker and root, but no registry and no network.
"""
import contextlib
import os
import random
import re
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import common
from long_life import MIB, Container, connect, container, make_image
from long_life_load import Client, Command, Failure

SIZES_MIB = 256, 1024
PARTS = 'results', 'backlog', 'cache', 'large', 'restarts'
VALUE_BYTES = 16_000
# A tick writes 1/TICKS of the container. Ticks are slower once the node is full.
TICKS, FILLING_TICK_S, FULL_TICK_S = 256, 0.1, 1
NOISE = random.randbytes(max(SIZES_MIB) * MIB // 32)


def value(size: int = VALUE_BYTES) -> bytes:
    start = random.randint(0, len(NOISE) - size)
    return NOISE[start:start + size]


class Load:
    """Each part is a method that runs one tick."""

    def __init__(self, mib: int) -> None:
        self.mib, self.n_writes = mib, mib * MIB // TICKS // VALUE_BYTES
        self.clients: list[Client] = []
        self.n_ticks = self.n_done = self.n_refused = self.data_mib = self.peak_mib = 0

    def send(self, *commands: Command, client: int = 0) -> list[object]:
        replies = self.clients[client].call(*commands)
        for reply in replies:
            if isinstance(reply, str) and not reply.startswith('OOM'):
                raise Failure(reply)
            self.n_refused += isinstance(reply, str)
            self.n_done += not isinstance(reply, str)
        return replies

    def results(self) -> None:
        old = random.randrange(self.n_ticks)
        self.send(*(('SETEX', f'celery-task-meta-{self.n_ticks}-{i}', 86400, value())
                    for i in range(self.n_writes)),
                  ('DEL', *(f'celery-task-meta-{old}-{i}' for i in range(0, self.n_writes, 8))))

    def backlog(self) -> None:
        jobs = self.send(*[('LPOP', 'todo')] * (self.n_writes // 8), client=1)
        self.send(*(('RPUSH', 'todo', value()) for _ in range(self.n_writes)))
        replies = self.send(*(('RPUSH', 'done', job) for job in jobs if job), client=2)
        if any(isinstance(reply, str) for reply in replies):
            raise Failure('the worker has lost a job')
        self.send(('LTRIM', 'done', -100, -1))

    def cache(self) -> None:
        self.send(*(('SETEX', f'page:{random.randrange(4 * TICKS * self.n_writes)}',
                     random.randint(20, 300), value(random.randrange(2 * VALUE_BYTES)))
                    for _ in range(self.n_writes)))

    def large(self) -> None:
        def replace(client: int) -> None:
            key = f'celery-task-meta-large-{client}'
            self.send(('SET', key, value(self.mib * MIB // 32)), ('GET', key), client=client)
        self.results()
        if self.n_ticks % (10 if self.n_refused else 100) == 0:
            with ThreadPoolExecutor() as pool:
                list(pool.map(replace, range(len(self.clients))))

    def restarts(self) -> None:
        self.results()
        if self.n_refused and self.n_ticks % 20 == 0:
            for words in ('PERSIST',), ('EXPIRE', 86400):
                for tick in range(self.n_ticks, 0, -1):
                    self.send(*((words[0], f'celery-task-meta-{tick}-{i}', *words[1:])
                                for i in range(self.n_writes)))
                self.clients[0].call(('BGSAVE',))  # fails if a snapshot is in progress

    def run(self, node: Container, part: str, seconds: float) -> None:
        end = time.monotonic() + seconds
        with contextlib.ExitStack() as stack:
            self.clients = [stack.enter_context(contextlib.closing(connect(node.pid)))
                            for _ in range(4)]
            while (start := time.monotonic()) < end:
                self.n_ticks += 1
                getattr(self, part)()
                self.data_mib = max(self.data_mib,
                                    int(node.client.info()['used_memory_dataset']) // MIB)
                tick_s = FULL_TICK_S if self.n_refused else FILLING_TICK_S
                time.sleep(max(0, start + tick_s - time.monotonic()))
        status = Path(f'/proc/{node.pid}/status').read_text()
        self.peak_mib = max(self.peak_mib, int(re.findall(r'VmHWM:\s*(\d+)', status)[0]) // 1024)


def run_part(image: str, mib: int, part: str, seconds: float) -> bool:
    load, result = Load(mib), 'ok'
    log = common.ROOT / f'build/full-memory-{mib}-{part}.log'
    with tempfile.TemporaryDirectory() as data:
        try:
            for share in [0.1] * 10 if part == 'restarts' else [0.5, 0.45, 0.05]:
                with container(image, f'{image}-{mib}', Path(data), log, mib) as node:
                    load.run(node, part, share * seconds)
            if load.n_refused == 0:
                raise Failure('the node was never full; raise --minutes')
        except (Failure, OSError) as error:
            result = f'{error}; see {log}'
    print(f'| {mib} | {part} | {load.data_mib} | {load.peak_mib} | {load.n_done} | '
          f'{load.n_refused} | {result} |', flush=True)
    return result == 'ok'


def main() -> None:
    parser = common.parts_parser(__doc__, 'all', ('minutes', 10, 'for all parts together'))
    args = common.parse_parts(parser, PARTS)
    parts, image = args.parts or PARTS, f'concordkv-full-memory-{os.getpid()}'

    def run_parts(mib: int) -> list[bool]:
        return [run_part(image, mib, part, args.minutes * 60 / len(parts)) for part in parts]
    with tempfile.TemporaryDirectory() as folder:
        make_image(common.BIN / 'concordkv', image, Path(folder))
    print('| container MiB | part | data MiB | peak resident MiB | done | refusals | result |')
    print('|--:|---|--:|--:|--:|--:|---|', flush=True)
    try:
        with ThreadPoolExecutor() as pool:
            results = list(pool.map(run_parts, SIZES_MIB))
    finally:
        common.run('docker', 'rmi', image)
    sys.exit(not all(map(all, results)))


if __name__ == '__main__':
    main()
