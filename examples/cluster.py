"""A client that repeats a request on the next node until one answers. See README.md."""
# mypy: disable-error-code=import, allow-untyped-calls
import logging
import os
import re
import time
from collections import deque
from operator import methodcaller
from typing import Any, Callable, Sequence, TypeVar

import redis
from redis.backoff import NoBackoff
from redis.exceptions import ClusterDownError
from redis.retry import Retry

BLOCK_MS = 1000  # the longest wait that a request may ask for
TIMEOUT_S = 2  # short, to leave a frozen node soon
REPEAT_S = 30  # well below the 60 s for which a token of ONCE is kept

T = TypeVar('T')


class Unavailable(Exception):
    """No node has answered in time. A write may have taken effect."""


class Compacted(Exception):
    """The node does not have the changes after this revision."""


def connect(address: str) -> Any:
    host, _, port = address.rpartition(':')
    ca = os.environ.get('CONCORDKV_CACERT')
    return redis.Redis(
        host, int(port), password=os.environ.get('CONCORDKV_PASSWORD'),
        ssl=bool(ca), ssl_ca_certs=ca, ssl_check_hostname=True,
        socket_timeout=TIMEOUT_S, socket_connect_timeout=TIMEOUT_S, retry=Retry(NoBackoff(), 0),
        decode_responses=True, encoding_errors='surrogateescape')


def is_transient(error: Exception) -> bool:
    if isinstance(error, redis.AuthenticationError):
        return False
    # In a pipeline, redis-py puts the failed command before the error.
    return (isinstance(error, (redis.ConnectionError, redis.TimeoutError, ClusterDownError))
            or re.search('(^|caused error: )(UNKNOWN|CLUSTERDOWN)', str(error)) is not None)


class Cluster:
    """For one thread."""

    def __init__(self, addresses: Sequence[str]) -> None:
        self.nodes = deque(connect(address) for address in addresses)

    def run(self, request: Callable[[Any], T]) -> T:
        """Call `request` with the client of a node. It must be safe to repeat: a read, or a
        write with ONCE and a token that was chosen before."""
        end = time.monotonic() + REPEAT_S
        while time.monotonic() < end:
            try:
                return request(self.nodes[0])
            except redis.RedisError as error:
                if str(error).startswith('COMPACTED'):
                    raise Compacted from error
                if not is_transient(error):
                    raise
                logging.warning('trying the next node: %s', error)
            self.nodes.rotate(-1)
            time.sleep(0.1)
        raise Unavailable

    def call(self, *words: object) -> Any:
        """Run one command."""
        return self.run(methodcaller('execute_command', *words))
