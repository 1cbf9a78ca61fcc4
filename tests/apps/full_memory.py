#!/usr/bin/python3
"""Workers of RQ and Celery, and a home-made one, start above --memory-max and finish every job,
while producers are refused, and another application takes all memory that it can get.

Arguments: concordctl, concordkv."""
import json
import multiprocessing
import os
import unittest

import celery
import redis
import rq
from testbed import Cluster, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
N_JOBS = 20
N_FLOODED_MAX = 10000
os.environ['C_FORCE_ROOT'] = '1'


class Worker(rq.SimpleWorker):
    def execute_job(self, job, queue):
        self.after_pop()
        super().execute_job(job, queue)


class FullMemory(unittest.TestCase):
    def setUp(self):
        self.node = self.enterContext(Cluster(CTL, PROGRAM, 1)).start().leader()
        self.url = f'redis://127.0.0.1:{self.node.port}'

    def fill_memory(self):
        self.node.call('SETRANGE', 'ballast', 4 << 20, 'x')
        self.node.call('CONFIG', 'SET', 'memory-max', '1m')
        self.flood()

    def flood(self):
        """Write hashes, alone and beside a removal, until both forms are refused."""
        client = redis.Redis.from_url(self.url)
        for removes in False, True:
            with self.assertRaisesRegex(redis.ResponseError, 'maxmemory'):
                for _ in range(N_FLOODED_MAX):
                    writes = client.pipeline().hset(os.urandom(8).hex(), 'text', 'x' * 4000)
                    (writes.hdel('none', 'none') if removes else writes).execute()

    def test_rq_finishes_its_jobs(self):
        queue = rq.Queue(connection=redis.Redis.from_url(self.url))
        jobs = [queue.enqueue('math.factorial', n) for n in range(N_JOBS)]
        self.fill_memory()
        with self.assertRaisesRegex(redis.ResponseError, 'maxmemory'):
            queue.enqueue('math.factorial', 0)
        worker = Worker([queue], connection=queue.connection)
        worker.after_pop = self.flood
        worker.work(burst=True, logging_level='ERROR')
        self.assertEqual([job.get_status() for job in jobs], ['finished'] * N_JOBS)

    def test_celery_finishes_its_jobs(self):
        app = celery.Celery(broker=self.url, backend=self.url)
        app.conf.task_acks_late = True

        @app.task(name='double')
        def double(n):
            self.flood()
            return 2 * n
        keys = [f'celery-task-meta-{double.delay(n).id}' for n in range(N_JOBS)]
        self.fill_memory()
        with self.assertRaisesRegex(Exception, 'maxmemory'):
            double.apply_async([0], retry=False)
        worker = multiprocessing.get_context('fork').Process(target=app.worker_main, args=[
            '--quiet worker --pool solo --without-mingle --loglevel error'.split()])
        worker.start()
        self.addCleanup(worker.kill)
        until(lambda: self.node.call('EXISTS', *keys) == N_JOBS, 'all results are stored')
        self.assertEqual([json.loads(text)['result'] for text in self.node.call('MGET', *keys)],
                         [2 * n for n in range(N_JOBS)])
        until(lambda: not self.node.call('EXISTS', 'celery', 'unacked'), 'all are acknowledged')

    def test_home_made_worker_finishes_its_jobs(self) -> None:
        self.node.call('RPUSH', 'mail:todo', *range(N_JOBS))
        self.fill_memory()
        with self.assertRaisesRegex(Refusal, 'maxmemory'):
            self.node.call('HSET', 'mail:running', 0, 'started')
        self.node.call('CONFIG', 'SET', 'worker-record-keys', 'mail:running, mail:done',
                       'worker-queue-keys', 'mail:todo')
        with self.assertRaisesRegex(Refusal, 'maxmemory'):
            self.node.call('RPUSH', 'mail:todo', 0)
        for _ in range(N_JOBS):  # each call has its own connection
            _, job = self.node.call('BLPOP', 'mail:todo', 0)
            self.flood()
            self.node.call('HSET', 'mail:running', job, 'started')
            self.flood()
            self.node.call('EVAL', 'redis.call("rpush", KEYS[1], ARGV[1]) '
                           'redis.call("hdel", KEYS[2], ARGV[1])',
                           2, 'mail:done', 'mail:running', job)
        self.assertEqual(self.node.call('LRANGE', 'mail:done', 0, -1), [*map(str, range(N_JOBS))])

    def test_transaction_records_a_job_without_any_list(self) -> None:
        self.fill_memory()
        self.node.call('CONFIG', 'SET', 'worker-record-keys', 'result:*')
        client = redis.Redis.from_url(self.url)
        self.assertEqual(client.pipeline().set('result:1', 'x').incr('done').execute(), [True, 1])


unittest.main()
