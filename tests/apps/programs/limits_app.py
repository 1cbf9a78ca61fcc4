"""limits: one of the clients that use up one limit after another, with both kinds of window."""
import random

import journal
from journal import NODES, URL
from limits import parse
from limits.storage import storage_from_string
from limits.strategies import FixedWindowRateLimiter, MovingWindowRateLimiter

if URL:
    storage = storage_from_string(f'{URL}/5')
else:
    hosts = ','.join(f'{host}:{port}' for host, port in NODES)
    storage = storage_from_string(f'redis+sentinel://{hosts}/concordkv', db=5,
                                  socket_timeout=10, sentinel_kwargs={'socket_timeout': 2})
LIMITERS = [FixedWindowRateLimiter(storage), MovingWindowRateLimiter(storage)]
LIMIT = parse(f'{journal.LIMIT}/day')
newest = 0


def step(i):
    """Every other hit is for a user whose limit is used up."""
    global newest
    user = random.randint(0, newest) if i % 2 else newest
    if journal.attempt(user, lambda: LIMITERS[user % 2].hit(LIMIT, str(user))) is False:
        newest = max(newest, user + 1)


journal.repeat(step)
