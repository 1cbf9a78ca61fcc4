"""Ports for the nodes of a test, below those that the kernel assigns. None is returned twice."""
import contextlib
import random
import socket

RANGE_MAX = 20
UNUSED = iter(random.sample(range(20000, 32000, RANGE_MAX), 12000 // RANGE_MAX))


def free_range(n):
    """The first of n consecutive ports that are free now."""
    assert n <= RANGE_MAX
    for first in UNUSED:
        with contextlib.suppress(OSError):
            for port in range(first, first + n):
                socket.create_server(('127.0.0.1', port)).close()
            return first
    raise OSError(f'no {n} free ports')


def free_port():
    return free_range(1)
