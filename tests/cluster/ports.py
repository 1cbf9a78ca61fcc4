"""Ports for the nodes of a test."""
import contextlib
import random
import socket


def free_range(n):
    """The first of n consecutive ports that are free now, below those that the kernel assigns."""
    for first in random.sample(range(20000, 32000), 1000):
        with contextlib.suppress(OSError):
            for port in range(first, first + n):
                socket.create_server(('127.0.0.1', port)).close()
            return first
    raise OSError(f'no {n} free ports')
