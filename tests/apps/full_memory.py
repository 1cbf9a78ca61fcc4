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
        self.limit_memory('1m')
        self.flood()

    def count_admitted(self, *words):
        with self.assertRaisesRegex(Refusal, 'maxmemory'):
            for n_admitted in range(2000):
                self.node.call(*words)
        return n_admitted

    def use_up_short_ids(self):
        """Let no later write be admitted because it has the text of a taken job."""
        self.node.call('ZREM', 'claims', 'large')
        self.assertGreater(self.count_admitted('APPEND', 'large', 'x' * 50_000), 0)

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

    def test_id_of_a_taken_job_admits_few_writes(self):
        shared, first, second = (str(uuid.uuid4()) for _ in range(3))
        self.node.call('RPUSH', 'todo', *(f'{own} of {shared}' for own in (first, second) * 2))
        self.fill_memory()
        script = 'EVAL', 'redis.call("sadd", KEYS[1], redis.call("scard", KEYS[1]) .. ARGV[1])', 1
        self.node.call('LPOP', 'todo')
        self.assertEqual(self.count_admitted('SET', second, 'not taken yet'), 0)
        self.assertEqual(self.count_admitted(*script, 'no id', 'x' * 100, first), 0)
        for n_admitted in 1024, 0, 32:  # only the third pop returns no new id
            self.assertEqual(self.count_admitted(*script, shared, 'x' * 300), n_admitted)
            self.node.call('LPOP', 'todo')

    def test_short_id_admits_few_writes_and_only_as_a_word_or_value(self):
        self.node.call('RPUSH', 'todo', 42, 7, '{"userId": 9, "count": 5}')
        self.fill_memory()
        self.node.call('BLPOP', 'todo', 0)
        self.node.call('RPOP', 'todo')
        for line in ('SET result:7 x', 'SET result:421 x', 'SET a42 x', 'SET k x EX 42', 'SET k 5',
                     'ZADD z 42 x', 'HINCRBY h f 42', 'INCRBY n 42', 'RPUSH todo x'):
            self.assertEqual(self.count_admitted(*line.split()), 0, line)
        self.assertEqual(self.count_admitted('EVAL', 'redis.call("set", "k", 1)', 0, 42), 0)
        self.assertEqual(self.count_admitted('RPUSH', 'job:42:log', 'x' * 1000), 32)
        self.assertEqual(self.count_admitted('APPEND', 'user-9', 'x' * 100_000), 5)

    def test_cache_with_the_numbers_of_jobs_takes_no_memory_from_workers(self):
        self.node.call('RPUSH', 'todo', *range(300))
        self.fill_memory()
        with self.assertRaisesRegex(Refusal, 'maxmemory'):
            self.node.call('SET', f'result:{int(self.node.call("LPOP", "todo")) + 1000}', 'ok')
        for _ in range(299):
            job = int(self.node.call('LPOP', 'todo'))
            for number in (job + 1000, job) if job > 20 else ():
                with contextlib.suppress(Refusal):
                    self.node.call('SET', f'page:{number}', 'x' * 10_000)
            self.node.call('MSET', f'result:{job}', 'ok', 'last', 'x')
        self.assertTrue(self.node.call('GET', 'page:21'))
        self.assertFalse(self.node.call('EXISTS', 'page:299'))

    def test_short_ids_leave_the_other_reserves_alone(self):
        self.node.call('RPUSH', 'doing', 'a job')
        self.node.call('SETRANGE', 'ballast', 4 << 20, 'x')
        self.limit_memory('1m')
        self.use_up_short_ids()
        finish = redis.Redis.from_url(self.url).pipeline().lrem('doing', 1, 'a job').incr('done')
        self.assertEqual(finish.execute(), [1, 1])

    def test_short_id_by_chance_changes_nothing_for_a_script(self):
        self.node.call('RPUSH', 'todo', 1)
        self.node.call('SET', 'old', 'x')
        self.node.call('SETRANGE', 'ballast', 4 << 20, 'x')
        self.limit_memory('4m')
        self.node.call('LPOP', 'todo')
        self.node.call('EVAL', 'redis.call("del", "old") redis.call("setrange", "new", 999, "x")',
                       0, 1)
        self.node.call('EVAL', '#!lua flags=allow-oom\nredis.call("set", "more", "x")', 0, 1)
        self.assertEqual(self.node.call('EXISTS', 'new', 'more'), 2)

    def test_producer_with_the_id_of_a_job_leaves_room_for_its_result(self):
        job_id = str(uuid.uuid4())
        self.node.call('RPUSH', 'todo', job_id)
        self.fill_memory()
        self.node.call('LPOP', 'todo')
        self.assertEqual(self.count_admitted('RPUSH', 'todo', job_id + 'x' * 100_000), 6)
        self.assertEqual(self.count_admitted('RPUSH', 'todo', job_id), 0)
        for key in f'job-{job_id}', f'{job_id}-data', f'job{job_id}':
            self.node.call('SET', key, 'done')
        self.assertLess(self.count_admitted('APPEND', job_id, 'x' * 100_000), 4)

    def test_chain_continues_while_results_use_the_freed_memory(self):
        def job():
            return f'{uuid.uuid4()} {"x" * 100_000}'
        self.node.call('RPUSH', 'todo', job())
        self.fill_memory()
        for _ in range(50):
            taken = self.node.call('BRPOP', 'todo', 0)[1]
            self.node.call('SET', f'celery-task-meta-{taken[:36]}', 'x' * 15_000)
            self.node.call('LPUSH', 'todo', f'{job()} after {taken[:36]}')
        self.assertEqual(self.node.call('LLEN', 'todo'), 1)

    def test_jobs_that_multiply_and_retry_never_stop_the_pops(self):
        def job(parent, retries=0):
            return json.dumps({'id': str(uuid.uuid4()), 'parent': parent, 'retries': retries,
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

    def test_due_jobs_with_a_shared_id_or_pushed_by_a_script_are_admitted(self):
        tenant = str(uuid.uuid4())
        jobs = [f'{n} of {tenant} {"x" * 1000}' for n in range(1500)]
        large = [f'{uuid.uuid4()} {"x" * 100_000}' for _ in range(20)]
        self.node.call('ZADD', 'schedule', *(w for job in large for w in (1, job)))
        self.node.call('ZADD', 'retry', *(w for job in jobs for w in (1, job)))
        self.fill_memory()
        for _ in large:
            self.node.call('EVAL', 'redis.call("lpush", "todo", ARGV[1]) redis.call("incr", "n")',
                           0, self.node.call('EVAL', TAKE, 1, 'schedule'))
        self.node.call('EVAL', TAKE_ALL, 1, 'retry')
        pushes = redis.Redis.from_url(self.url).pipeline(transaction=False)
        for job in jobs:
            pushes.lpush('todo', job)
        self.assertEqual(pushes.execute()[-1], len(jobs + large))

    def test_growth_of_due_jobs_is_bounded(self):
        self.node.call('ZADD', 'schedule', *(w for _ in range(1000) for w in (1, uuid.uuid4().hex)))
        self.fill_memory()
        with self.assertRaisesRegex(Refusal, 'had no effect'):
            for _ in range(1000):
                job = self.node.call('EVAL', TAKE, 1, 'schedule')
                self.node.call('LPUSH', 'todo', job + 'x' * 4000)
        self.assertLess(self.node.call('LLEN', 'todo'), 300)
        self.assertEqual(self.node.call('LLEN', 'todo') + self.node.call('ZCARD', 'schedule'), 1000)
        self.node.call('RPOP', 'todo', 2)
        self.assertTrue(self.node.call('EVAL', TAKE, 1, 'schedule'))

    def test_due_jobs_are_admitted_in_a_batch(self):
        self.node.call('ZADD', 'schedule', *(w for n in range(6) for w in (n, f'job {n}')))
        self.fill_memory()
        self.use_up_short_ids()
        jobs = [self.node.call('EVAL', TAKE, 1, 'schedule') for _ in range(6)]
        self.assertEqual(self.count_admitted('RPUSH', 'todo', *jobs[:3]), 1)
        pushes = redis.Redis.from_url(self.url).pipeline()
        for job in jobs[3:]:
            pushes.sadd('names', 'todo').rpush('todo', job)
        pushes.execute()
        self.assertEqual(self.node.call('LRANGE', 'todo', 0, -1), jobs)

    def test_edited_due_jobs_without_id_wait_for_their_workers(self):
        self.node.call('ZADD', 'schedule', *(w for n in range(300) for w in (n, f'{n:x>9000}')))
        self.fill_memory()
        scheduler, n_pushed = self.enterContext(Connection(self.node.port)), 0
        with self.assertRaisesRegex(Refusal, 'had no effect'):
            for n_pushed in range(300):
                scheduler.call('LPUSH', 'todo', scheduler.call('EVAL', TAKE, 1, 'schedule') + '!')
        self.assertEqual(self.node.call('LLEN', 'todo'), n_pushed)
        for _ in range(300 - n_pushed):
            self.node.call('RPOP', 'todo', 2)
            scheduler.call('LPUSH', 'todo', scheduler.call('EVAL', TAKE, 1, 'schedule') + '!')
        self.assertFalse(self.node.call('EXISTS', 'schedule'))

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
        self.assertLess(int(self.node.info()['used_memory_dataset']) - before, 1_900_000)
        self.assertTrue(worker.call('LPOP', 'todo', 1000))

    def test_batch_pop_admits_a_pipeline_of_records(self):
        self.node.call('RPUSH', 'todo', *range(2000))
        self.fill_memory()
        for pop in ('LRANGE todo 0 999', 'LTRIM todo 1000 -1'), ('LMPOP 1 todo LEFT COUNT 1000',):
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

    def test_due_job_is_admitted_once_on_another_connection_and_leader(self):
        job = json.dumps({'jid': os.urandom(12).hex(), 'args': 'x' * 300_000})
        edited = job.replace('{', '{"enqueued_at": 1, ')
        other_id = uuid.uuid4().hex
        self.node.call('ZADD', 'schedule', 1, job, 2, 'no id')
        self.node.call('RPUSH', 'todo', other_id)
        self.fill_memory()
        self.use_up_short_ids()
        self.node.call('LPOP', 'todo')
        self.count_admitted('APPEND', other_id, 'x' * 50_000)  # uses the reserve of ids
        self.assertEqual(self.node.call('EVAL', TAKE, 1, 'schedule'), job)
        self.node.kill()
        for other in job.replace('", "args', '0", "args'), job + 'x' * 5000:
            with self.assertRaisesRegex(Refusal, 'maxmemory'):
                self.follower.call('LPUSH', 'queue:a', other)
        with self.assertRaisesRegex(redis.ResponseError, 'maxmemory'):
            redis.Redis(port=self.follower.port).pipeline().lpush('queue:a', edited).set(
                'other', 'x').execute()
        self.assertEqual(self.follower.call('SADD', 'queues', 'a'), 1)
        self.assertEqual(self.follower.call('LPUSH', 'queue:a', edited), 1)
        self.assertEqual(self.follower.call('EVAL', TAKE, 1, 'schedule'), 'no id')
        self.assertEqual(self.follower.call('LPUSH', 'queue:a', 'no id'), 2)
        for pushed in edited, 'no id':
            with self.assertRaisesRegex(Refusal, 'maxmemory'):
                self.follower.call('LPUSH', 'queue:a', pushed)

    def test_unlisted_worker_finishes_jobs_with_ids_on_other_connections(self):
        ids = [str(uuid.uuid4()) for _ in range(7)]
        jobs = [json.dumps({'to': 'ann', 'id': job_id}) for job_id in ids]
        self.node.call('RPUSH', 'todo', *jobs[:3], jobs[5])
        self.node.call('ZADD', 'due', 1, jobs[3], 2, jobs[6])
        self.node.call('XADD', 'events', '*', 'job', jobs[4])
        self.node.call('XGROUP', 'CREATE', 'events', 'all', 0)
        self.fill_memory()
        for pop in (['BLPOP', 'todo', 0], ['LPOP', 'todo', 1], ['RPOPLPUSH', 'todo', 'doing'],
                    ['EVAL', TAKE, 1, 'due'], 'XREADGROUP GROUP all me STREAMS events >'.split()):
            self.follower.call(*pop)
        self.follower.call('ZREM', 'due', jobs[6])
        redis.Redis(port=self.follower.port).pipeline().lrange('todo', 0, 0).ltrim(
            'todo', 1, -1).execute()
        self.node.kill()
        self.url = f'redis://127.0.0.1:{self.follower.port}'
        client = redis.Redis.from_url(self.url)
        for job_id, job in zip(ids, jobs):
            self.flood()
            client.set(f'running:{job_id}', 'x' * 4000)
            client.eval('#!lua\nredis.call("incr", "n") redis.call("set", KEYS[1], "done")', 1,
                        f'result:{job_id}')
            client.pipeline().rpush('done', job).set('last', 'x').execute()
        self.assertEqual(self.follower.call('LRANGE', 'done', 0, -1), jobs)

    def test_unlisted_worker_finishes_jobs_with_short_ids_on_other_connections(self):
        jobs = {'17': '17', '/img/a.png': '/img/a.png', 'order:5': 'order:5',
                '18': '{"to": "ann", "id" : 18}', 'A-7': '{"jobId":"A-7"}', '1-0': None}
        self.node.call('RPUSH', 'todo', *filter(None, jobs.values()))
        self.node.call('XADD', 'events', '1-0', 'to', 'ann')
        self.node.call('XGROUP', 'CREATE', 'events', 'all', 0)
        self.fill_memory()
        for pop in ('BLPOP todo 0', 'RPOPLPUSH todo doing', 'LPOP todo 3',
                    'XREADGROUP GROUP all me STREAMS events >'):
            self.follower.call(*pop.split())
        self.node.kill()
        self.url = f'redis://127.0.0.1:{self.follower.port}'
        client = redis.Redis.from_url(self.url)
        for job_id in jobs:
            self.flood()
            client.hset('running', job_id, 'started')
            client.setex(f'job:{job_id}:log', 100, 'x' * 4000)
            client.eval('redis.call("incr", "n") redis.call("set", "result:" .. ARGV[1], "ok")', 0,
                        job_id)
            client.pipeline().zadd('ended', {job_id: 1}).incr('n').execute()
            client.rpush('done', json.dumps({'job_id': job_id}))
        self.assertEqual((client.llen('done'), client.get('n')), (len(jobs), b'12'))

    def test_all_due_jobs_of_one_script_are_admitted(self):
        shared = str(uuid.uuid4())
        jobs = [pickle.dumps((shared, 'x' * (n % 30), str(uuid.uuid4()))) for n in range(40_000)]
        self.node.call('ZADD', 'huey.schedule.a', *(word for job in jobs for word in (1, job)))
        self.fill_memory()
        client = redis.Redis.from_url(self.url)
        self.assertEqual(len(client.eval(TAKE_ALL, 1, 'huey.schedule.a')), len(jobs))
        self.flood()
        pushes = redis.Redis(port=self.follower.port).pipeline(transaction=False)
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
