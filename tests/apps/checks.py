"""What the users of each kind of application rely on, checked on its journal.

No check uses a time. The order of the journal is enough, because a program writes
`try` before it sends a request, and the result after it has the reply."""
import base64
import collections
import json
import re
import time

from application import PROGRESS, Application

LIMIT = 10  # of the rate limiters


class Patience:
    """When to help an application that seems stuck. Help that comes too early does no harm,
    and the intervals double, so that a slow machine makes progress too."""

    def __init__(self, seconds):
        self.seconds = seconds
        self.renew()

    def renew(self):
        self.end = time.monotonic() + self.seconds

    def has_ended(self):
        if time.monotonic() < self.end:
            return False
        self.seconds *= 2
        self.renew()
        return True


def check_increments(events):
    """Each result is new, and between the increments acknowledged before it and those
    attempted. Returns both bounds for each key."""
    highest, attempted = collections.Counter(), collections.Counter()
    floor, seen = {}, set()
    for kind, client, key, value in events:
        if kind == 'try':
            attempted[key] += 1
            floor[client] = highest[key]
        elif kind == 'no':
            attempted[key] -= 1
        elif kind == 'ok':
            assert (key, value) not in seen, f'two increments of {key} gave {value}'
            assert floor[client] < int(value) <= attempted[key], (
                f'{key} is {value} after {floor[client]}, with {attempted[key]} attempts')
            seen.add((key, value))
            highest[key] = max(highest[key], int(value))
    return {key: (highest[key], attempted[key]) for key in attempted}


class Counter(Application):
    def check(self):
        super().check()
        check_increments(self.events)

    def summary(self):
        return f'{self.count("ok")} increments'


class Limiter(Application):
    def works(self):
        return super().works() and len(self.recent('no')) >= PROGRESS

    def check(self):
        super().check()
        allowed, possible = collections.Counter(), collections.Counter()
        for kind, _, key, _ in self.events:
            if kind == 'try':
                possible[key] += 1
            elif kind == 'ok':
                allowed[key] += 1
                assert allowed[key] <= LIMIT, f'user {key} exceeds the limit'
            elif kind == 'no':
                possible[key] -= 1
                assert possible[key] >= LIMIT, f'user {key} is refused within the limit'

    def summary(self):
        return f'{self.count("ok")} hits allowed, {self.count("no")} refused'


class Lock(Application):
    """The lock has the name of the state, and does not expire during the test. A lost
    reply can leave it without a holder. A new state then takes the place of its expiry."""

    def mark(self):
        super().mark()
        self.patience = Patience(0.7)

    def replace_if_stuck(self, kind):
        if self.patience.has_ended():
            self.set_state(kind)
        return False

    def holds(self):
        return self.count('hold', self.state) > 0 or self.replace_if_stuck('hold')

    def works_while_held(self):
        return len(self.recent('no', self.state)) >= PROGRESS

    def works(self):
        # The progress of one lock proves that it is released.
        return len(self.recent('ok', self.state)) >= PROGRESS or self.replace_if_stuck('run')

    def check(self):
        super().check()
        holders = {}
        for kind, client, key, _ in self.events:
            assert kind != 'lost', f'{client} has lost the lock {key}'
            if kind == 'enter':
                assert key not in holders, f'{client} and {holders[key]} hold the lock {key}'
                holders[key] = client
            elif kind == 'leave':
                del holders[key]

    def summary(self):
        return f'locked {self.count("enter")} times, refused {self.count("no")} times'


class Sessions(Lock):
    def check(self):
        super().check()
        check_increments(self.events)

    def has_settled(self):
        # Also the sessions that no request has opened since a kill.
        before = check_increments(self.events)
        stored = {name: self.servers.call(0, 'GET', f'PHPREDIS_SESSION:{name}') for name in before}
        self.read()
        for name, (_, attempted) in check_increments(self.events).items():
            if name in before:
                visits = int(re.fullmatch(rb'(?:visits\|i:(\d+);)?', stored[name] or b'')[1] or 0)
                assert before[name][0] <= visits <= attempted, (
                    f'{name} has {visits} visits: {before[name][0]} saved, {attempted} attempted')
        return True

    def summary(self):
        return f'{self.count("ok")} updates, {self.count("no")} requests found the session locked'


class Queue(Application):
    """Jobs are numbered in the order of their one producer."""
    N_THREADS = 1  # of the worker
    BACKLOG = PROGRESS  # jobs above which the producer slows down

    def exited(self, role, code):
        # An election can end a worker while it starts.
        if role == 'worker' and self.count('ran') == 0:
            self.spawn(role)
        else:
            super().exited(role, code)

    def poll(self):
        """Slow the producer down while the worker is far behind."""
        super().poll()
        last = max((int(e.key) for e in self.events if e.kind == 'ran'), default=-1)
        n_waiting = sum(e.kind == 'ok' and int(e.key) > last for e in self.events)
        if n_waiting > self.BACKLOG and (self.state.startswith('run') or self.works_while_held()):
            self.slow_down()
        else:
            (self.dir / 'backlog').unlink(missing_ok=True)

    def may_miss(self):
        """The number of acknowledged jobs that the library may have dropped or set aside."""
        return 0

    def missing(self):
        """Jobs that were acknowledged before this phase, and have not run."""
        return ({e.key for e in self.events[:self.begin] if e.kind == 'ok'} -
                {e.key for e in self.events if e.kind == 'ran'})

    def n_repeated(self):
        return self.count('ran') - len({e.key for e in self.events if e.kind == 'ran'})

    def holds(self):
        return self.count('hold', self.state) >= self.N_THREADS and super().works()

    def works_while_held(self):
        return super().works()

    def works(self):
        new = {e.key for e in self.recent('try')} & {e.key for e in self.recent('ran')}
        return len(new) >= PROGRESS // 2 and len(self.missing()) <= self.may_miss()

    def check(self):
        super().check()
        attempted = set()
        for kind, _, key, _ in self.events:
            if kind == 'try':
                attempted.add(key)
            assert kind != 'ran' or key in attempted, f'job {key} was never enqueued'

    def summary(self):
        n = sum(e.kind == 'ok' for e in self.events[:self.begin])
        return (f'{n} jobs, {len(self.missing())} of them not run (at most {self.may_miss()}), '
                f'{self.n_repeated()} repeated')


class Sidekiq(Queue):
    """A kill can drop the reply to the BRPOP of each thread that has no job. The client
    repeats an LPUSH whose reply is lost."""
    N_THREADS = 2
    n_open_kills = 0

    def announce_kill(self):
        super().announce_kill()
        self.n_open_kills += not self.state.startswith('hold')

    def may_miss(self):
        return self.N_THREADS * self.n_open_kills

    def check(self):
        super().check()
        assert self.n_repeated() <= self.count('kill'), f'{self.n_repeated()} jobs ran again'


class Supervised(Queue):
    """A worker that fetches one job at a time, and can drop it with each error that it logs.
    It is restarted if it exits, as by systemd, or if it hangs, as by a liveness probe."""
    ERROR = None
    n_ran, patience = 0, None

    def poll(self):
        super().poll()
        self.patience = self.patience or Patience(8)
        if self.n_ran != self.count('ran') or self.count('hold', self.state):
            self.n_ran = self.count('ran')
            self.patience.renew()
        elif self.patience.has_ended():
            self.kill('worker')
            self.spawn('worker')

    def exited(self, role, code):
        if role == 'worker':
            self.spawn(role)
        else:
            super().exited(role, code)

    def may_miss(self):
        return len(re.findall(self.ERROR, self.log('worker'))) + self.starts['worker'] - 1

    def summary(self):
        return f'{super().summary()}, {self.starts["worker"] - 1} restarts of the worker'


class Celery(Supervised):
    """A job that a worker has reserved is not lost: it returns after an hour."""
    ERROR = 'Connection to broker lost'

    def may_miss(self):
        bodies = (json.loads(base64.b64decode(json.loads(value)[0]['body']))
                  for value in self.servers.call(2, 'HVALS', 'unacked'))
        return super().may_miss() + len(self.missing() & {str(body[0][0]) for body in bodies})


class RQ(Supervised):
    """No job runs twice, and one that does not run keeps its record."""
    BACKLOG = PROGRESS // 2  # it starts a process for each job
    ERROR = (r'Could not connect to Redis|Moving job to FailedJobRegistry|'
             r'exception raised while executing \((?!math)')

    def check(self):
        super().check()
        assert self.n_repeated() == 0, f'{self.n_repeated()} jobs ran again'

    def has_settled(self):
        if not self.works():
            return False
        for job in self.missing():
            assert self.servers.call(3, 'EXISTS', f'rq:job:job-{job}'), f'job {job} has no record'
        return True


class Laravel(Queue):
    """Every job runs. If the reply to a fetch is lost, its job stays reserved for `retry_after`.
    The test ends the reservations."""
    RESERVED = 'queues:default:reserved'

    def exited(self, role, code):
        # The worker exits with 0 after an error that it takes for a lost connection.
        if role == 'worker' and code == 0:
            self.spawn(role)
        else:
            super().exited(role, code)

    def mark(self):
        super().mark()
        self.patience = Patience(2)

    def works(self):
        if super().works():
            return True
        if self.patience.has_ended():
            for job in self.servers.call(9, 'ZRANGE', self.RESERVED, 0, -1):
                self.servers.call(9, 'ZADD', self.RESERVED, 'XX', 0, job)
        return False


class Asynq(Queue):
    """Every job runs, also those that a worker held when it was killed. They wait for the end
    of their leases and a recovery. The test ends the leases; a new worker recovers at once."""
    N_THREADS = 2
    BACKLOG = 3 * PROGRESS  # the worker pauses for 1 s at an empty queue
    LEASES = 'asynq:{default}:lease'

    def recover(self):
        for task in self.servers.call(8, 'ZRANGE', self.LEASES, 0, -1):
            self.servers.call(8, 'ZADD', self.LEASES, 'XX', 0, task)
        self.spawn('worker')

    def set_state(self, kind):
        if self.n_states > 0 and self.state.startswith('hold'):
            self.kill('worker')
            super().set_state(kind)
            self.recover()
        else:
            super().set_state(kind)

    def mark(self):
        super().mark()
        self.patience = Patience(5)

    def works(self):
        if super().works():
            return True
        if self.patience.has_ended():
            self.kill('worker')
            self.recover()
        return False
