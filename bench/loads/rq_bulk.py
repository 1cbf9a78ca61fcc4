"""A load of run.py: a bulk enqueue of RQ, and its workers.

  rq_bulk.py HOST:PORT work N       run N workers, which do not fork for a job
  rq_bulk.py HOST:PORT enqueue N    enqueue N jobs, and print the times as JSON

The producer gives `enqueue_many` a pipeline without MULTI, so each push is a separate request.
After the timed part, it removes the jobs that are still queued. Each other job must run once."""
import json
import multiprocessing
import os
import sys
import threading
import time

from redis import Redis
from rq import Queue, SimpleWorker, get_current_job  # type: ignore

RAN = 'rq_bulk:ran'  # a list of job ids
TIMEOUT_S = 60


def perform() -> None:
    job = get_current_job()
    job.connection.rpush(RAN, job.id)


def exit_with_parent() -> None:
    if parent := multiprocessing.parent_process():
        parent.join()
        os._exit(0)


def work(url: str) -> None:
    threading.Thread(target=exit_with_parent, daemon=True).start()
    SimpleWorker(['default'], connection=Redis.from_url(url)).work(logging_level='WARNING')


def check_arrival(queue: Queue, ids: list[str]) -> None:
    redis = queue.connection
    queued, _ = redis.pipeline().lrange(queue.key, 0, -1).delete(queue.key).execute()
    end = time.monotonic() + TIMEOUT_S
    while len(queued) + redis.llen(RAN) < len(ids) and time.monotonic() < end:
        time.sleep(0.02)
    ran, _ = redis.pipeline().lrange(RAN, 0, -1).delete(RAN).execute()
    if not ran or sorted(name.decode() for name in ran + queued) != sorted(ids):
        sys.exit(f'RQ: of {len(ids)} jobs, {len(ran)} have run and {len(queued)} were queued')
    redis.delete(*map(queue.job_class.key_for, ids))


def enqueue(url: str, n_jobs: int) -> None:
    queue = Queue(connection=Redis.from_url(url))
    queue.get_redis_server_version()  # connects; RQ asks only once
    data = [Queue.prepare_data('rq_bulk.perform', result_ttl=0) for _ in range(n_jobs)]
    pipeline = queue.connection.pipeline(transaction=False)
    began = time.monotonic()
    jobs = queue.enqueue_many(data, pipeline=pipeline)
    built = time.monotonic()
    pipeline.execute()
    ended = time.monotonic()
    check_arrival(queue, [job.id for job in jobs])
    print(json.dumps({'ms': (ended - began) * 1000, 'execute_ms': (ended - built) * 1000}))


def main() -> None:
    if len(sys.argv) != 4 or sys.argv[2] not in ('work', 'enqueue'):
        sys.exit(__doc__)
    url, number = f'redis://{sys.argv[1]}', int(sys.argv[3])
    if sys.argv[2] == 'enqueue':
        return enqueue(url, number)
    for _ in range(number):
        multiprocessing.Process(target=work, args=(url,)).start()


if __name__ == '__main__':
    main()
