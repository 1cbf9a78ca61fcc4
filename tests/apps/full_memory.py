#!/usr/bin/python3
"""Workers of RQ and Celery start above --memory-max and finish every job, while producers
are refused.

Arguments: concordctl, concordkv."""
import json
import multiprocessing
import os
import unittest

import celery
import redis
import rq
from testbed import Cluster, take_programs, until

CTL, PROGRAM = take_programs()
N_JOBS = 20
os.environ['C_FORCE_ROOT'] = '1'


class FullMemory(unittest.TestCase):
    def setUp(self):
        self.node = self.enterContext(Cluster(CTL, PROGRAM, 1)).start().leader()
        self.url = f'redis://127.0.0.1:{self.node.port}'

    def fill_memory(self):
        self.node.call('SETRANGE', 'ballast', 4 << 20, 'x')
        self.node.call('CONFIG', 'SET', 'memory-max', '1m')

    def test_rq_finishes_its_jobs(self):
        queue = rq.Queue(connection=redis.Redis.from_url(self.url))
        jobs = [queue.enqueue('math.factorial', n) for n in range(N_JOBS)]
        self.fill_memory()
        with self.assertRaisesRegex(redis.ResponseError, 'maxmemory'):
            queue.enqueue('math.factorial', 0)
        worker = rq.SimpleWorker([queue], connection=queue.connection)
        worker.work(burst=True, logging_level='ERROR')
        self.assertEqual([job.get_status() for job in jobs], ['finished'] * N_JOBS)

    def test_celery_finishes_its_jobs(self):
        app = celery.Celery(broker=self.url, backend=self.url)
        app.conf.task_acks_late = True

        @app.task(name='double')
        def double(n):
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


unittest.main()
