#!/usr/bin/python3
"""Workers of RQ, Celery and Sidekiq, and home-made ones, start above --memory-max and finish every
job, while producers are refused, and another application takes all memory that it can get.

Arguments: concordctl, concordkv."""
import contextlib
import json
import multiprocessing
import os
import pickle
import subprocess
import unittest
import uuid
from pathlib import Path

import celery
import redis
import rq
from testbed import Cluster, Connection, Refusal, take_programs, until

CTL, PROGRAM = take_programs()
N_JOBS = 20
N_FLOODED_MAX = 10000
PROGRAMS = Path(__file__).parent / 'programs'
TAKE = 'local job = redis.call("zrange", KEYS[1], 0, 0)[1] redis.call("zrem", KEYS[1], job) ' \
       'return job'
TAKE_ALL = 'local jobs = redis.call("zrange", KEYS[1], 0, -1) ' \
           'redis.call("zremrangebyscore", KEYS[1], 0, 1) return jobs'
os.environ['C_FORCE_ROOT'] = '1'


class Worker(rq.SimpleWorker):
    def execute_job(self, job, queue):
        self.after_pop()
        super().execute_job(job, queue)


class Case(unittest.TestCase):
    def start(self, n_nodes):
        self.cluster = self.enterContext(Cluster(CTL, PROGRAM, n_nodes)).start()
        self.node = self.cluster.leader()
        self.url = f'redis://127.0.0.1:{self.node.port}'

    def limit_memory(self, size):
        for node in self.cluster.nodes:
            node.call('CONFIG', 'SET', 'memory-max', size)

    def fill_memory(self):
        self.node.call('SETRANGE', 'ballast', 4 << 20, 'x')
        # Each node counts the reserve of the workers from its own data at that moment.
        self.cluster.ctl('wait-healthy --same-hash')
        self.limit_memory('1m')
        self.flood()

    def flood(self):
        """Write hashes, alone and beside a removal, until both forms are refused."""
        client = redis.Redis.from_url(self.url)
        for removes in False, True:
            with self.assertRaisesRegex(redis.ResponseError, 'maxmemory'):
                for _ in range(N_FLOODED_MAX):
                    writes = client.pipeline().hset(os.urandom(8).hex(), 'text', 'x' * 4000)
                    (writes.hdel('none', 'none') if removes else writes).execute()


class FullMemory(Case):
    def setUp(self):
        self.start(1)

    def start_celery(self, app):
        worker = multiprocessing.get_context('fork').Process(target=app.worker_main, args=[
            '--quiet worker --pool solo --without-mingle --loglevel error'.split()])
        worker.start()
        self.addCleanup(worker.kill)
        return worker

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
        self.start_celery(app)
        until(lambda: self.node.call('EXISTS', *keys) == N_JOBS, 'all results are stored')
        self.assertEqual([json.loads(text)['result'] for text in self.node.call('MGET', *keys)],
                         [2 * n for n in range(N_JOBS)])
        until(lambda: not self.node.call('EXISTS', 'celery', 'unacked'), 'all are acknowledged')

    def test_celery_waits_while_its_results_fill_their_reserve(self):
        app = celery.Celery(broker=self.url, backend=self.url)
        app.conf.result_expires = None

        @app.task(name='report')
        def report():
            return 'x' * 200_000
        keys = [f'celery-task-meta-{report.delay().id}' for _ in range(N_JOBS)]
        self.fill_memory()
        worker = self.start_celery(app)
        refusals = int(self.node.info()['limit_refusals_memory'])
        until(lambda: int(self.node.info()['limit_refusals_memory']) > refusals + 1,
              'two pops have waited for memory')
        self.assertGreater(self.node.call('LLEN', 'celery'), 0)
        collected = []

        def collect():
            collected.extend(key for key in keys if self.node.call('DEL', key))
            return len(collected) >= N_JOBS
        until(collect, 'all results are stored')
        self.assertEqual(sorted(collected), sorted(keys))
        self.assertTrue(worker.is_alive())

    def test_celery_retries_and_continues_its_chains(self):
        app = celery.Celery(broker=self.url, backend=self.url)

        @app.task(name='add_one', bind=True)
        def add_one(task, n):
            self.flood()
            if task.request.retries < 2:
                raise task.retry(countdown=0)
            return n + 1
        chains = [(add_one.s(n) | add_one.s()).delay() for n in range(N_JOBS)]
        keys = [f'celery-task-meta-{chain.id}' for chain in chains]
        self.fill_memory()
        self.start_celery(app)

        def results():
            texts = self.node.call('MGET', *keys)
            return [json.loads(text or '{}').get('result') for text in texts]
        until(lambda: results() == [n + 2 for n in range(N_JOBS)], 'all chains have ended')
        with self.assertRaisesRegex(Exception, 'maxmemory'):
            for _ in range(2000):
                add_one.apply_async([0], retry=False, countdown=3600)

    def drain_next_to_a_cache(self, finish_some):
        """Another worker stores pages with all memory that it can get."""
        self.node.call('RPUSH', 'todo', *range(1000))
        self.fill_memory()
        n_finished = 0
        with Connection(self.node.port) as other:
            for _ in range(200):
                other.send(['SET', 'page:' + other.call('LPOP', 'todo'), 'x' * 50_000])
                other.receive()
                n_finished += finish_some()
        self.assertEqual(n_finished, 40_000)

    def test_consumer_gets_back_the_memory_of_acknowledged_messages(self):
        def finish_some():
            read = self.node.call(*'XREADGROUP GROUP g c COUNT 200 STREAMS s >'.split())
            return self.node.call('XACK', 's', 'g', *(entry[0] for entry in read[0][1]))
        self.node.call('EVAL', "for i = 1, 40000 do redis.call('xadd', 's', i, 'f', 'v') end", 0)
        self.node.call('XGROUP', 'CREATE', 's', 'g', 0)
        self.drain_next_to_a_cache(finish_some)

    def test_script_gets_back_the_memory_of_finished_jobs(self):
        take = """local jobs = redis.call('lpop', 'q', 200)
                  for _, job in ipairs(jobs) do redis.call('zadd', 'taken', 1, job) end
                  return jobs"""
        self.node.call('RPUSH', 'q', *(f'job {i}' for i in range(40_000)))
        self.drain_next_to_a_cache(
            lambda: self.node.call('ZREM', 'taken', *self.node.call('EVAL', take, 0)))

    def test_chain_continues_while_results_use_the_freed_memory(self):
        def job():
            return f'{uuid.uuid4()} "parent_id": "1", "timelimit": 0 {"x" * 100_000}'
        self.node.call('RPUSH', 'todo', job())
        self.fill_memory()
        for _ in range(50):
            taken = self.node.call('BRPOP', 'todo', 0)[1]
            self.node.call('SET', f'celery-task-meta-{taken[:36]}', 'x' * 15_000)
            self.node.call('LPUSH', 'todo', f'{job()} after {taken[:36]}')
        self.assertEqual(self.node.call('LLEN', 'todo'), 1)

    def test_jobs_that_multiply_and_retry_never_stop_the_pops(self):
        def job(parent, retries=0):
            return json.dumps({'id': str(uuid.uuid4()), 'parent_id': parent, 'retries': retries,
                               'timelimit': 0, 'body': 'x' * 20_000})
        self.node.call('RPUSH', 'todo', job(''))
        self.fill_memory()
        client = redis.Redis.from_url(self.url)
        for _ in range(200):
            text = self.node.call('BRPOP', 'todo', 1)[1]
            tag = json.loads(text)['id']
            client.pipeline().zadd('unacked_index', {tag: 1}).hset('unacked', tag, text).execute()
            client.pipeline().zrem('unacked_index', tag).hdel('unacked', tag).execute()
            with contextlib.suppress(Refusal):
                self.node.call('LPUSH', 'todo', job(tag))
            if json.loads(text)['retries'] == 0:
                self.node.call('LPUSH', 'todo', job(tag, 1))
        self.assertGreater(self.node.call('LLEN', 'todo'), 10)

    def test_growth_of_due_jobs_is_bounded(self):
        self.node.call('ZADD', 'schedule', *(w for _ in range(1000) for w in (1, uuid.uuid4().hex)))
        self.fill_memory()
        scheduler = self.enterContext(Connection(self.node.port))
        with self.assertRaisesRegex(Refusal, 'had no effect'):
            for _ in range(1000):
                job = scheduler.call('EVAL', TAKE, 1, 'schedule')
                scheduler.call('LPUSH', 'todo', job + 'x' * 4000)
        self.assertLess(self.node.call('LLEN', 'todo'), 450)
        self.assertEqual(self.node.call('LLEN', 'todo') + self.node.call('ZCARD', 'schedule'), 1000)
        self.node.call('RPOP', 'todo', 2)
        self.assertTrue(self.node.call('EVAL', TAKE, 1, 'schedule'))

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

    def test_holders_are_bounded_and_still_drain_their_queue(self):
        self.node.call('RPUSH', 'todo', *range(1000))
        self.fill_memory()
        before = int(self.node.info()['used_memory_dataset'])
        worker = self.enterContext(Connection(self.node.port))
        with self.assertRaisesRegex(Refusal, 'maxmemory'):
            for _ in range(1000):
                worker.call('SET', f'result:{worker.call("LPOP", "todo")}', 'x' * 100_000)
        self.assertLess(int(self.node.info()['used_memory_dataset']) - before, 2_300_000)
        self.assertTrue(worker.call('LPOP', 'todo', 1000))

    def test_batch_pop_admits_a_pipeline_of_records(self):
        self.node.call('RPUSH', 'todo', *range(2000))
        for key in 'deleted', 'unlinked':
            self.node.call('RPUSH', key, *range(1000))
        self.fill_memory()
        for pop in (['LRANGE todo 0 999', 'LTRIM todo 1000 -1'], ['LMPOP 1 todo LEFT COUNT 1000'],
                    ['LRANGE deleted 0 -1', 'DEL deleted'],
                    ['LRANGE unlinked 0 -1', 'UNLINK unlinked']):
            client = redis.Redis.from_url(self.url)
            popping, records = client.pipeline(), client.pipeline(transaction=False)
            for line in pop:
                popping.execute_command(*line.split())
            popping.execute()
            for number in range(2000):
                records.rpush('done', number)
            records.eval('#!lua\nreturn redis.call("set", "last", 1)', 0)
            self.assertEqual(len(records.execute()), 2001)

    def test_only_a_pop_admits_writes_and_not_many(self):
        self.node.call('RPUSH', 'todo', 1)
        self.node.call('ZADD', 'window', 1, 'a', 2, 'b')
        self.fill_memory()
        client = self.enterContext(Connection(self.node.port))
        for words in (['LPOP', 'none'], ['LPOP', 'none', 5], ['ZREM', 'window', 'a'],
                      ['EVAL', 'redis.call("zrem", "window", "b") redis.call("incr", "n") '
                       'return {1}', 0]):
            client.call(*words)
            with self.assertRaisesRegex(Refusal, 'maxmemory'):
                client.call('SET', 'text', 'x')
        client.call('LPOP', 'todo')
        with self.assertRaisesRegex(Refusal, 'maxmemory'):
            for n_admitted in range(100):
                client.call('APPEND', 'text', 'x')
        self.assertEqual(n_admitted, 34)


class ThreeNodes(Case):
    def setUp(self):
        self.start(3)
        self.follower = next(node for node in self.cluster.nodes if node is not self.node)

    def test_unlisted_worker_finishes_its_jobs_on_the_connection_that_popped(self):
        pops = [lambda call: call('BLPOP', 'todo', 0)[1], lambda call: call('RPOP', 'todo'),
                lambda call: call('EVAL', TAKE, 1, 'due'),
                lambda call: [call(*line.split()) for line in ('MULTI', 'LPOP todo', 'EXEC')][2][0]]
        self.node.call('RPUSH', 'todo', *range(7))
        self.node.call('ZADD', 'due', 1, 'a', 2, 'b')
        self.fill_memory()

        def finish(worker, job):
            self.flood()
            worker.call('SET', f'running:{job}', 'x' * 4000)
            worker.call('EVAL', 'redis.call("set", KEYS[1], "done")', 1, f'result:{job}')
            worker.call('MULTI')
            worker.call('RPUSH', 'done', job)
            worker.call('EXEC')
        for node in self.node, self.follower:
            for pop in pops:
                with Connection(node.port) as worker:
                    finish(worker, pop(worker.call))
        with Connection(self.follower.port) as worker:
            job = worker.call('LPOP', 'todo')
            self.node.kill()
            self.url = f'redis://127.0.0.1:{self.follower.port}'
            finish(worker, job)
        self.assertEqual(sorted(self.follower.call('LRANGE', 'done', 0, -1)), [*'0123456ab'])

    def test_all_due_jobs_of_one_script_are_admitted(self):
        shared = str(uuid.uuid4())
        jobs = [pickle.dumps((shared, 'x' * (n % 30), str(uuid.uuid4()))) for n in range(4000)]
        self.node.call('ZADD', 'huey.schedule.a', *(word for job in jobs for word in (1, job)))
        self.fill_memory()
        client = redis.Redis.from_url(self.url)
        self.assertEqual(len(client.eval(TAKE_ALL, 1, 'huey.schedule.a')), len(jobs))
        self.flood()
        pushes = client.pipeline(transaction=False)
        for job in jobs:
            pushes.zadd('huey.redis.a', {job: 0})
        self.assertEqual(pushes.execute(), [1] * len(jobs))

    def test_sidekiq_runs_scheduled_jobs_that_fill_the_memory(self):
        self.limit_memory('2m')
        how = {'cwd': PROGRAMS, 'env': {**os.environ, 'APP_DIR': str(self.cluster.dir),
                                        'APP_URL': f'redis://127.0.0.1:{self.follower.port}'}}

        def jobs(event):
            lines = (self.cluster.dir / 'journal').read_text().splitlines()
            return sorted(line.split()[2] for line in lines if line.startswith(event))
        subprocess.run(['ruby', 'sidekiq_app.rb', 'schedule'], check=True, timeout=120, **how)
        self.assertGreater(len(jobs('ok')), 100)
        self.limit_memory('1m')
        self.flood()
        worker = self.enterContext(subprocess.Popen(
            'sidekiq -r ./sidekiq_app.rb -C sidekiq.yml -c 2'.split(), **how))
        self.addCleanup(worker.kill)
        until(lambda: jobs('ran') == jobs('ok'), 'each scheduled job has run once', 120)


unittest.main()
