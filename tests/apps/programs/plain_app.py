"""redis-py without a framework, for bench/measure/outages.py: `load` or `worker`."""
import os
import sys
import time

import journal
import redis

client = redis.Redis.from_url(f'{journal.URL}/13', decode_responses=True)


def step(i):
    key = f'{os.getpid()}-{i}'
    if i % 2:
        journal.attempt(key, lambda: client.lpush('jobs', key))
    else:
        journal.attempt(key, lambda: client.hincrby('writes', key))


if sys.argv[1] == 'load':
    journal.repeat(step)
while True:
    try:
        if job := client.brpop('jobs', 2):
            journal.note('ran', job[1])
    except redis.RedisError:
        time.sleep(journal.PAUSE_S)
