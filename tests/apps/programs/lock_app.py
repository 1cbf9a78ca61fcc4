"""The lock of redis-py: one of the clients that compete for it."""
import time

import journal
from journal import NODES, URL
from redis import Redis, RedisError
from redis.exceptions import LockNotOwnedError
from redis.sentinel import Sentinel

LEASE_S = 3600
if URL:
    client = Redis.from_url(f'{URL}/6')
else:
    sentinel = Sentinel(NODES, socket_timeout=10, sentinel_kwargs={'socket_timeout': 2})
    client = sentinel.master_for('concordkv', db=6)


def is_owned(name, operation):
    """Whether the operation found the lock; None after an error."""
    try:
        operation()
        return True
    except LockNotOwnedError:
        journal.note('lost', name)
        return False
    except RedisError as error:
        journal.note('error', name, f'{type(error).__name__}: {error}')
        return None


def step(_):
    name = journal.state()
    lock = client.lock(name, timeout=LEASE_S)
    if not journal.attempt(name, lambda: lock.acquire(blocking=False)):
        return
    journal.note('enter', name)
    journal.hold(name)
    while is_owned(name, lock.reacquire) is None:
        time.sleep(journal.PAUSE_S)
    journal.note('leave', name)
    is_owned(name, lock.release)


journal.repeat(step)
