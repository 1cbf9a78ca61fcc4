"""RQ: the settings of the worker. As a program: `load` or `tour`."""
import sys
import time

import journal
from journal import NODES, URL
from redis import Redis
from redis.sentinel import Sentinel
from rq import Queue, Worker
from rq.job import Job

if URL:
    REDIS_URL = f'{URL}/3'
else:
    SENTINEL = {'INSTANCES': NODES, 'MASTER_NAME': 'concordkv', 'DB': 3,
                'SENTINEL_KWARGS': {'socket_timeout': 2}}


def finish(job):
    while job.get_status() not in ('finished', 'failed'):
        time.sleep(journal.PAUSE_S)
    return Job.fetch(job.id, connection=job.connection)


def tour(queue):
    first = queue.enqueue('math.gcd', 4, 6)
    assert finish(queue.enqueue('math.gcd', 9, 6, depends_on=first)).result == 3
    failed = finish(queue.enqueue('math.sqrt', -1))
    assert 'ValueError' in failed.exc_info
    assert failed.id in queue.failed_job_registry
    assert Worker.count(queue=queue) >= 1


def main():
    if URL:
        queue = Queue(connection=Redis.from_url(REDIS_URL))
    else:
        sentinel = Sentinel(NODES, socket_timeout=10, sentinel_kwargs={'socket_timeout': 2})
        queue = Queue(connection=sentinel.master_for('concordkv', db=3))
    if sys.argv[1] == 'tour':
        tour(queue)
    else:
        journal.produce(lambda n: queue.enqueue('journal.perform', n, job_id=f'job-{n}'))


if __name__ == '__main__':
    main()
