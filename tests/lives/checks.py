"""The clients, and the checks of what they are told.

Every write is one transaction: it appends a unique token to the key `ledger`, and sets or
deletes one of a few other keys. The reply to APPEND is the position of the write in the one
order of all writes. So a second cluster shows in its first reply, and the ledger determines the
value of every other key."""
import collections
import itertools
import math
import random
import re
import threading
import time

from testbed import Connection, Failure, Refusal, expect

TOKEN = re.compile(rb'<[wb]\d{7}>')
TOKEN_SIZE = 10
KEYS = [f'key{i}' for i in range(61)]
BULK_BYTES = 150_000
PAUSE_S = 0.1  # between the requests of one client
CLOCK_ERROR_S = 0.003  # the replicated clock counts whole milliseconds

serials = itertools.count(1)

# A state that a restore may begin with: the first `n_writes` writes of `history`, and perhaps
# later ones, whose serial numbers are below `serial_end`.
Origin = collections.namedtuple('Origin', 'history n_writes serial_end')


def serial_of(token):
    return int(token[2:-1])


def effect_of(token):
    """Return the key that a write changes and its value, which is None for a deletion."""
    serial = serial_of(token)
    key = KEYS[serial % len(KEYS)]
    if token[1] == 'b':
        return key, random.Random(serial).randbytes(BULK_BYTES // 2).hex()
    return key, None if serial % 5 == 0 else token


class History:
    """The writes of one cluster, from its founding or restore. Any thread may call it."""

    def __init__(self, origin=None):
        self.origin = origin
        self.lock = threading.Lock()
        self.sent, self.refused = set(), {}
        self.known = {}  # position, from 1: the token that was acknowledged or read there
        self.n_writes = 0  # the highest of these positions
        self.n_acknowledged = 0
        self.times = {}  # position of an acknowledged write: when it was sent and acknowledged
        self.has_ended = False  # its majority is lost, so that nothing may be served
        if origin is not None:
            self.n_writes = origin.n_writes
            self.known = {p: t for p, t in origin.history.known.items() if p <= origin.n_writes}

    def write(self, connection, who, bulk=False):
        """Make one write and check the reply. Errors: Refusal, OSError, Failure."""
        with self.lock:
            token = f'<{"b" if bulk else "w"}{next(serials):07}>'
            self.sent.add(token)
            before, had_ended = self.n_writes, self.has_ended
        key, value = effect_of(token)
        sent = time.time()
        connection.send(['MULTI'], ['APPEND', 'ledger', token],
                        ['DEL', key] if value is None else ['SET', key, value], ['EXEC'])
        replies = [connection.receive() for _ in range(4)]
        refusals = [r for r in replies if isinstance(r, Refusal)]
        with self.lock:
            if refusals:
                if not any(str(r).startswith('UNKNOWN') for r in refusals):
                    self.refused[token] = f'{who}: {refusals[0]}'
                raise refusals[0]
            position = replies[-1][0] // TOKEN_SIZE
            expect(not had_ended, f'split: {who} acknowledged {token} as write {position}, '
                                  'although the majority of its cluster is lost')
            expect(position > before, f'split or loss: {who} acknowledged {token} as write '
                                      f'{position}, after write {before} was acknowledged')
            self.record(position, token, who)
            self.n_acknowledged += 1
            self.times[position] = sent, time.time()

    def record(self, position, token, who):
        first = self.known.setdefault(position, token)
        expect(first == token, f'split or loss: write {position} was {first}, '
                               f'but {who} has {token} there')
        self.n_writes = max(self.n_writes, position)

    def read(self, connection, who):
        """Check that a read sees all acknowledged writes. Errors as for write."""
        before, had_ended = self.n_writes, self.has_ended
        n = connection.call('STRLEN', 'ledger') // TOKEN_SIZE
        expect(not had_ended, f'split: {who} answered a read, '
                              'although the majority of its cluster is lost')
        expect(n >= before, f'split or loss: {who} has {n} of {before} acknowledged writes')

    def writes_at(self, moment):
        """Return the least and the most writes that the state of a past moment can have."""
        with self.lock:
            times = self.times.items()
            return (max((p for p, (_, end) in times if end < moment - CLOCK_ERROR_S), default=0),
                    min((p - 1 for p, (sent, _) in times if sent > moment + CLOCK_ERROR_S),
                        default=math.inf))

    def audit(self, connection, who, moment=None):
        """Read all data at once, and check it against all replies, or as the state of a past
        moment. Errors as for write."""
        before, most = (self.n_writes, math.inf) if moment is None else self.writes_at(moment)
        ledger, *values = connection.call('MGET', 'ledger', *KEYS)
        ledger = ledger or ''
        tokens = [ledger[i:i + TOKEN_SIZE] for i in range(0, len(ledger), TOKEN_SIZE)]
        expect(len(tokens) >= before,
               f'loss: {who} has {len(tokens)} of {before} acknowledged writes')
        expect(len(tokens) <= most, f'{who} has {len(tokens)} writes, but only {most} were sent')
        expect(len(set(tokens)) == len(tokens), f'{who} has applied a write twice')
        with self.lock:
            for position, token in enumerate(tokens, 1):
                expect(token not in self.refused,
                       f'{who} has {token}, which was refused by {self.refused.get(token)}')
                if position not in self.known:
                    expect(self.may_have(token), f'{who} has {token} of another history')
                self.record(position, token, who)
        last = {KEYS[serial_of(token) % len(KEYS)]: token for token in tokens}
        for key, value in zip(KEYS, values):
            expect(value == (effect_of(last[key])[1] if key in last else None),
                   f'{who} has a wrong value of {key}: the last write was {last.get(key)}')

    def may_have(self, token):
        origin = self.origin
        return token in self.sent or (origin is not None and serial_of(token) < origin.serial_end
                                      and origin.history.may_have(token))

    def as_origin(self, n_writes):
        """Describe a copy that has ended now, and has at least this number of writes."""
        return Origin(self, n_writes, next(serials))


class Client(threading.Thread):
    """Writes to one machine and reads from it, whether or not the machine should serve."""

    def __init__(self, machine, failures):
        super().__init__(daemon=True)
        self.machine, self.history, self.failures = machine, machine.history, failures
        self.stopping = threading.Event()
        self.start()

    def run(self):
        requests = itertools.cycle([self.history.write] * 3 + [self.history.read])
        while not self.stopping.wait(PAUSE_S / 5):
            try:
                with Connection(self.machine.port) as connection:
                    while not self.stopping.is_set():
                        try:
                            next(requests)(connection, self.machine)
                        except Refusal:
                            pass
                        self.stopping.wait(PAUSE_S)
            except OSError:
                pass
            except Exception as error:  # also a reply that cannot be parsed
                self.failures.append(error if isinstance(error, Failure) else
                                     Failure(f'client of {self.machine}: {error!r}'))
                return

    def stop(self):
        self.stopping.set()
        self.join()
