"""The loads of `run.py cost`: single commands, and the steps that real programs send for a job."""
import hashlib
import json
from typing import Callable, Iterator, NamedTuple, Sequence

from common import Words

N_KEYS, N_HASHES, N_FIELDS, EPOCH_S = 2000, 200, 10, 1_800_000_000
LOGIN = 'app', 'secret'  # of the named user
Step = Sequence[Words]  # commands that a client sends together


class Shape(NamedTuple):
    title: str
    n_clients: int
    depth: int  # the requests that each client has in flight
    n_requests: int  # of a round


PIPELINE, CROWD, SINGLE = (Shape('pipeline', 1, 32, 1920), Shape('16 clients', 16, 1, 480),
                           Shape('one client', 1, 1, 800))


class Load(NamedTuple):
    """`steps` makes a request from its number. `supply` makes commands that are not counted.
    `is_named`: the clients have logged in as a named user."""
    name: str
    shape: Shape
    steps: Callable[[int], Sequence[Step]]
    supply: Callable[[int], Step] = lambda n: ()
    is_named: bool = False

    @property
    def title(self) -> str:
        return f'{self.name}, {self.shape.title}'


# The commands that asynq's scripts run for one job.
ENQUEUE = '''local task, pending = KEYS[1], KEYS[2]
if redis.call('EXISTS', task) == 1 then return 0 end
redis.call('HSET', task, 'msg', ARGV[1], 'state', 'pending', 'since', ARGV[3])
redis.call('LPUSH', pending, ARGV[2])
return 1'''
DEQUEUE = '''local id = redis.call('EXISTS', KEYS[2]) == 0
    and redis.call('RPOPLPUSH', KEYS[1], KEYS[3])
if not id then return false end
local task = ARGV[2] .. id
redis.call('HSET', task, 'state', 'active')
redis.call('HDEL', task, 'since')
redis.call('ZADD', KEYS[4], ARGV[1], id)
return redis.call('HGET', task, 'msg')'''
FINISH = '''local id = ARGV[1]
if redis.call('LREM', KEYS[1], 0, id) == 0 or redis.call('ZREM', KEYS[2], id) == 0
    or redis.call('DEL', KEYS[3]) == 0 then return false end
if redis.call('INCR', KEYS[4]) == 1 then redis.call('EXPIRE', KEYS[4], 86400) end
redis.call('GET', KEYS[5])
return redis.call('INCR', KEYS[5])'''
RELEASE = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1])"
# As in BullMQ, a call defines many functions, and uses few of them.
HELPER = '''local function promoteN(prefix, id, count)
  local state = redis.call('HMGET', prefix .. ':N', 'dueN', 'partN')
  if state[1] and tonumber(state[1]) > count then
    redis.call('ZADD', prefix .. ':delayedN', count, id)
    redis.call('XADD', prefix .. ':trace', '*', 'event', 'promotedN', 'job', id)
  elseif state[2] then
    for n = 1, count do redis.call('HSET', prefix .. id, 'childN' .. n, state[2]) end
  end
  return state[1] or N
end
'''
LARGE = ''.join(HELPER.replace('N', str(n)) for n in range(50)) + '''
local call, prefix, now, opts = redis.call, KEYS[1], ARGV[2], cjson.decode(ARGV[3])
local id = call('INCR', prefix .. 'id')
local job = prefix .. id
promote7(prefix, id, 5)
call('HMSET', job, 'name', opts.name, 'data', ARGV[1], 'opts', cjson.encode(opts),
     'timestamp', now, 'delay', 0, 'priority', 0)
call('LPUSH', prefix .. 'wait', id)
call('ZADD', prefix .. 'marker', 0, '0')
call('XADD', prefix .. 'events', 'MAXLEN', '~', 1000, '*', 'event', 'waiting', 'jobId', id)
call('RPOPLPUSH', prefix .. 'wait', prefix .. 'active')
call('SET', job .. ':lock', now, 'PX', 30000)
call('HSET', job, 'processedOn', now)
call('HINCRBY', job, 'ats', 1)
local fields = call('HGETALL', job)
call('LREM', prefix .. 'active', -1, id)
call('DEL', job, job .. ':lock')
return fields'''
DIGESTS = {text: hashlib.sha1(text.encode()).hexdigest()
           for text in (ENQUEUE, DEQUEUE, FINISH, RELEASE, LARGE)}


def token(n: int) -> str:
    return hashlib.blake2b(str(n).encode(), digest_size=16).hexdigest()


def user(n: int) -> str:
    """Consecutive numbers give scattered keys."""
    return f'user:{n * 1237 % N_KEYS}'


def job(n: int) -> str:
    """Return about 250 bytes of JSON."""
    return json.dumps({
        'class': 'Billing::InvoiceJob', 'args': [n * 8191, f'shop{n}@example.com'], 'retry': True,
        'queue': 'default', 'jid': token(n)[:24], 'created_at': round(EPOCH_S + n / 73, 6),
        'enqueued_at': round(EPOCH_S + n / 71, 6), 'trace': token(~n)}, separators=(',', ':'))


def value(n: int) -> str:
    return job(n)[-100:]


def transaction(*commands: Words) -> Step:
    return ('MULTI',), *commands, ('EXEC',)


def script(text: str, keys: Words, *arguments: object) -> Step:
    return [('EVALSHA', DIGESTS[text], len(keys), *keys, *arguments)]


def command(*words: object) -> Sequence[Step]:
    return [[words]]


def celery(n: int) -> Sequence[Step]:
    tag, message = token(n), 4 * job(n)
    return ([('LPUSH', 'celery', message)],
            [('BRPOP', 'celery', 'celery3', 'celery6', 'celery9', 1)],
            transaction(('ZADD', 'unacked_index', EPOCH_S + n + 0.5, tag),
                        ('HSET', 'unacked', tag, message)),
            transaction(('SETEX', f'meta-{tag}', 86400, job(n)),
                        ('PUBLISH', f'meta-{tag}', job(n))),
            transaction(('ZREM', 'unacked_index', tag), ('HDEL', 'unacked', tag)))


def asynq(n: int) -> Sequence[Step]:
    task = f'q:t:{token(n)}'
    return (script(ENQUEUE, (task, 'q:pending'), job(n)[:120], token(n), EPOCH_S * 10**9 + n),
            script(DEQUEUE, ('q:pending', 'q:paused', 'q:active', 'q:lease'), EPOCH_S + n, 'q:t:'),
            script(FINISH, ('q:active', 'q:lease', task, 'q:today', 'q:total'), token(n)))


def lock(n: int) -> Sequence[Step]:
    name = f'lock:{user(n)}'
    return [('SET', name, token(n), 'NX', 'PX', 30000)], script(RELEASE, (name,), token(n))


LOADS = (
    Load('`SET`', PIPELINE, lambda n: command('SET', user(n), value(n))),
    Load('`SET` of a named user', PIPELINE, lambda n: command('SET', user(n), value(n)),
         is_named=True),
    Load('`GET`', PIPELINE, lambda n: command('GET', user(n))),
    Load('`LPUSH`', PIPELINE, lambda n: command('LPUSH', 'list', job(n))),
    Load('`HSET`', PIPELINE, lambda n: command(
        'HSET', f'hash:{n % N_HASHES}', f'field{n // N_HASHES % N_FIELDS}', token(n))),
    Load('`ZADD`', PIPELINE, lambda n: command('ZADD', 'ranks', n * 4751 % 100003, user(n))),
    Load("Sidekiq's push", CROWD, lambda n: [transaction(
        ('SADD', 'queues', 'default'), ('LPUSH', 'queue:default', job(n)))]),
    Load("Sidekiq's fetch", CROWD, lambda n: command('BRPOP', 'queue:urgent', 'queue:jobs', 2),
         lambda n: [('LPUSH', 'queue:jobs', job(n))]),
    Load('a job of Celery', CROWD, celery),
    Load('a job of asynq', CROWD, asynq),
    Load('a script of 20 KB', CROWD, lambda n: [script(
        LARGE, ('bull:q:',), job(n), EPOCH_S * 1000 + n, '{"name":"mail","attempts":3}')]),
    Load('a lock and its release', CROWD, lock),
    Load('a rate limiter', CROWD, lambda n: [transaction(
        ('INCR', f'rate:{user(n)}'), ('EXPIRE', f'rate:{user(n)}', 600))]),
    Load('`SET`', SINGLE, lambda n: command('SET', user(n), value(n))),
    Load('`GET`', SINGLE, lambda n: command('GET', user(n))))


def fill() -> Iterator[Step]:
    """The user, the scripts and the data with which each server begins."""
    yield [('ACL', 'SETUSER', LOGIN[0], 'on', f'>{LOGIN[1]}', '~*', '&*', '+@all', '-@dangerous')]
    yield [('SCRIPT', 'LOAD', text) for text in DIGESTS]
    for first in range(0, N_KEYS, 200):
        numbers = range(first, first + 200)
        yield [('MSET', *(word for n in numbers for word in (user(n), value(n)))),
               ('ZADD', 'ranks', *(word for n in numbers for word in (n, user(n)))),
               *(('LPUSH', name, *map(job, numbers)) for name in ('list', 'queue:jobs'))]
    fields = [word for n in range(N_FIELDS) for word in (f'field{n}', token(~n))]
    yield [('HSET', f'hash:{n}', *fields) for n in range(N_HASHES)]
