"""Random bursts for grouping.py: pipelines whose pushes and scripts may pass the pops of workers.

The result of a burst depends on when each pop runs, so no single run of Redis can judge it.
Instead, a model of lists searches for moments at which the workers could have asked."""
import contextlib
import dataclasses
import functools
import random
import select

from programs import CALL, LARGE
from ways import Client, soon

N_BURSTS = 3
LISTS = 'urgent', 'bulk', 'chain', 'done'  # only workers fill the last two
# L is one of the first two lists, and V a new value.
PUSHES = ['LPUSH L V', 'RPUSH L V', 'RPUSH L V', 'LPUSH L V V V']
USES = ['LLEN L', 'LPOP L', 'DEL L']
OTHERS = ['INCR count', 'GET count']
WAITS = ['BRPOP L 0', 'BLPOP L 0', 'BRPOP urgent bulk 0', 'BLPOP bulk urgent 0',
         'BLMPOP 0 1 L LEFT COUNT 2', 'BLMOVE L done LEFT RIGHT 0', 'BLMOVE L chain RIGHT LEFT 0',
         'BLPOP chain 0']


@dataclasses.dataclass
class Burst:
    waits: list
    steps: list  # each is a command, and how it is sent: plain, script or transaction
    is_tracked: bool  # the sender has a cache

    def requests(self):
        for command, how in self.steps:
            yield from {'plain': [command], 'script': [['EVAL', CALL, 0, *command]],
                        'transaction': [['MULTI'], command, ['EXEC']]}[how]


def generate(seed):
    def word(name):
        if name == 'V':
            return f'v{next(numbers)}' + LARGE * (dice.random() < 0.1)
        return dice.choice(LISTS[:2]) if name == 'L' else name

    def commands(forms, n):
        return [[*map(word, dice.choice(forms).split())] for _ in range(n)]

    dice, numbers = random.Random(f'bursts {seed}'), iter(range(1000))
    for _ in range(N_BURSTS):
        waits = commands(dice.choice([WAITS, WAITS[:2], WAITS[:4]]), dice.randint(1, 4))
        forms = dice.choice([PUSHES, PUSHES + OTHERS, 2 * PUSHES + USES + OTHERS])
        ways = dice.choice([['plain'], 3 * ['plain'] + ['script', 'transaction']])
        steps = [(command, dice.choice(ways)) for command in commands(forms, dice.randint(2, 10))]
        yield Burst(waits, steps, is_tracked=dice.random() < 0.25)


# ---- the model: the data are a dict, whose values are tuples ----

def keys_of(wait):
    return {'BLMPOP': wait[3:4], 'BLMOVE': wait[1:2]}.get(wait[0], wait[1:-1])


def execute(data, command):
    """Return the reply and the new data. The counter is the length of its tuple."""
    name, key, *values = command
    old = data[key]
    new = {'LPUSH': (*values[::-1], *old), 'RPUSH': (*old, *values), 'LPOP': old[1:], 'DEL': (),
           'INCR': (*old, 1)}.get(name, old)
    replies = {'LPOP': old[0] if old else None, 'DEL': int(bool(old)),
               'GET': str(len(old)) if old else None}
    return replies.get(name, len(new)), data | {key: new}


def pop(data, wait, key):
    """Return the job that a worker takes from this key, and the new data."""
    old = data[key]
    if wait[0] == 'BLMPOP':
        return [key, [*old[:2]]], data | {key: old[2:]}
    is_left = wait[0] == 'BLPOP' or wait[3:4] == ['LEFT']
    value, data = old[0 if is_left else -1], data | {key: old[1:] if is_left else old[:-1]}
    if wait[0] == 'BLMOVE':
        return value, execute(data, [wait[4][0] + 'PUSH', wait[2], value])[1]
    return [key, value], data


def is_possible(burst, seen, may_ask_later=True, has_one_node=True):
    """Whether some moments for the pops give these replies, jobs and lists.

    A worker is woken by the first of its keys that has more elements than older workers want.
    It then takes from that key, after the older workers that take from it. Workers of several
    nodes may take their elements in any order, if enough remain for the older ones.
    With may_ask_later, only a command that uses such a key and is no push or script waits."""
    waits, jobs = burst.waits, seen['jobs']
    sources = [job and (wait[1] if wait[0] == 'BLMOVE' else job[0])
               for wait, job in zip(waits, jobs)]

    def n_wanted(workers, key):
        return sum(1 + (waits[i][0] == 'BLMPOP') for i in workers if key in keys_of(waits[i]))

    def may_wake(i, waiting, data):
        keys, older = keys_of(waits[i]), [j for j in waiting if j < i]
        return sources[i] in keys and data[sources[i]] and all(
            len(data[key]) <= n_wanted(older, key) for key in keys[:keys.index(sources[i])])

    def has_turn(i, waiting, woken, data):
        key = sources[i]
        older = [j for j in waiting if j < i and (sources[j] == key or j not in woken)]
        n = n_wanted(older, key)
        return len(data[key]) > n and not (has_one_node and n > 0)

    @functools.cache
    def search(n_done, waiting, woken, items):
        data = dict(items)
        woken |= {i for i in waiting if may_wake(i, waiting, data)}
        for i in waiting & woken:
            if has_turn(i, waiting, woken, data):
                job, after = pop(data, waits[i], sources[i])
                if job == jobs[i] and search(n_done, waiting - {i}, woken, (*after.items(),)):
                    return True
        due = {key for i in waiting for key in keys_of(waits[i]) if data[key]}
        if n_done == len(burst.steps):
            return (not due and all(jobs[i] is None for i in waiting) and
                    seen['lists'] == [[*data[key]] for key in LISTS])
        command, how = burst.steps[n_done]
        passes = how == 'script' or 'PUSH' in command[0] or command[1] not in due
        reply, after = execute(data, command)
        return ((not due or (may_ask_later and passes)) and reply == seen['replies'][n_done] and
                search(n_done + 1, waiting, woken, (*after.items(),)))

    return search(0, frozenset(range(len(waits))), frozenset(),
                  tuple((key, ()) for key in (*LISTS, 'count')))


def lacks_invalidation(burst, seen):
    """The cache has read each list before the burst, and must learn of each that got elements."""
    filled = {command[1] for command, _ in burst.steps if 'PUSH' in command[0]}
    filled |= {wait[2] for wait, job in zip(burst.waits, seen['jobs'])
               if job and wait[0] == 'BLMOVE'}
    return not filled <= seen['invalidated']


# ---- the servers ----

def run(burst, port_of, servers, login=()):
    """Return what the clients see. port_of() gives the port of each new client. `servers` are all
    nodes, or Redis."""
    def connect():
        client = stack.enter_context(Client(port_of(), *login))
        client.id = client.call('CLIENT', 'ID')
        return client

    def is_settled():
        answered = select.select([worker.socket for worker in workers], [], [], 0)[0]
        blocked = sum(int(admin.call('INFO', 'clients').split('blocked_clients:')[1].split()[0])
                      for admin in admins)
        return len(answered) + blocked == len(workers)

    with contextlib.ExitStack() as stack:
        admins, workers = [stack.enter_context(Client(server.port)) for server in servers], []
        sender = connect()
        cache = sender if burst.is_tracked else connect()
        sender.call('DEL', 'count', *LISTS)
        cache.many([['HELLO', 3], ['CLIENT', 'TRACKING', 'ON'], *(['LLEN', key] for key in LISTS)])
        for wait in burst.waits:
            workers.append(connect())
            workers[-1].send(wait)
            soon(is_settled, 'the worker waits')
            for admin in admins:  # these follow its read barrier, and then the notes about it
                admin.send(['EXISTS', 'barrier'])
            for admin in admins:
                admin.receive()
        for admin in admins:
            admin.call('PUBSUB', 'NUMPAT')
        replies = iter(sender.many([*burst.requests(), ['EXISTS', *LISTS]]))
        seen = {'replies': [[next(replies) for _ in range(3)][2][0] if how == 'transaction'
                            else next(replies) for _, how in burst.steps]}
        seen['lists'] = sender.many([['LRANGE', key, 0, -1] for key in LISTS])
        sender.many([['CLIENT', 'UNBLOCK', worker.id] for worker in workers])
        seen['jobs'] = [worker.receive() for worker in workers]
        cache.call('DBSIZE')
        return seen | {'invalidated': {key for _, keys in cache.pushes for key in keys or LISTS}}
