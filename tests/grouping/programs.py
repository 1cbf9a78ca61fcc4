"""Random programs for grouping.py.

A program is a list of rounds. In a round, each of two teams lets its workers wait, fills its cache,
and sends one pipeline. The teams use different keys, so the result is the same in any order.

A worker's pop may come late, unless a command for its key follows the push. So each push for which
a worker may wait is followed by such a command, and the result is certain. bursts.py has the other
pipelines."""
import dataclasses
import random

TEAMS = 'red', 'blue'
N_ROUNDS, N_WORKERS = 6, 4
LARGE = 'x' * 20000  # too large for an early pop
ENDLESS = ['EVAL', 'redis.log(redis.LOG_WARNING, "endless begins") while true do end', 0]
CALL = 'return redis.call(unpack(ARGV))'
SCRIPTS = [CALL, CALL, 'return type(redis.pcall(unpack(ARGV)))',
           'redis.call(unpack(ARGV)) return redis.error_reply("OWN failure")',
           'redis.call(unpack(ARGV)) error("raised")']

# L is a list, S a string, K either; Z, X and H are a sorted set, a stream and a hash. N is a new
# number, and V a new value. No worker waits for the list D, and only workers fill the list C.
PUSHES = ['LPUSH L V', 'RPUSH L V', 'RPUSH L V', 'LPUSH L V V V', 'ZADD Z N V', 'XADD X N f V',
          'LMOVE D L LEFT RIGHT', 'RENAME D L', 'XADD X * f V']
WRITES = ['SET S N', 'SET S V NX', 'INCR S', 'APPEND S V', 'DEL K', 'EXPIRE K 100000', 'LPOP L',
          'LTRIM L 0 0', 'RPUSH D V V', 'ZPOPMAX Z', 'HSET H f V', 'HDEL H f', 'PUBLISH S V',
          'MSET S N S N', 'SET S V EX never', 'HINCRBY H f 1', 'LPOP C',
          'SET S N GET', 'GETDEL S', 'SORT D BY nosort GET * STORE D',
          'XREADGROUP GROUP g c STREAMS X 0']
READS = ['GET S', 'GET K', 'MGET S S', 'EXISTS K K', 'LLEN L', 'LRANGE L 0 -1', 'ZCARD Z', 'XLEN X',
         'HGETALL H', 'TYPE K', 'STRLEN S', 'LLEN D', 'LLEN C', 'XREAD STREAMS X X 0 $']
ODD = ['PING', 'GET', 'ECHO V', 'TIME', 'UNWATCH', 'OBJECT REFCOUNT L', 'XGROUP DELCONSUMER X g no',
       'EVALSHA ' + 40 * '0' + ' 0']
WAITS = ['BRPOP L 0', 'BLPOP L L 0', 'BRPOP L L 0', 'BRPOP L L 0', 'BLMOVE L D LEFT RIGHT 0',
         'BLMPOP 0 2 L L LEFT COUNT 2', 'BZPOPMIN Z 0', 'XREAD BLOCK 0 STREAMS X $',
         'XREADGROUP GROUP g c COUNT 1 BLOCK 0 STREAMS X >']
CHAIN = ['BLMOVE L C LEFT RIGHT 0', 'BRPOPLPUSH L C 0', 'BLMOVE C D LEFT RIGHT 0', 'BLPOP C 0']
# For each kind of key, commands that must wait for the pops. They wake nobody.
FOLLOWERS = {'L': ['LLEN', 'LPOP', 'DEL', 'LRANGE 0 -1', 'LTRIM 0 0', 'EXPIRE 100000', 'LREM 0 no'],
             'Z': ['ZCARD', 'ZPOPMAX', 'DEL', 'TYPE'], 'X': ['XLEN', 'XDEL 0-1', 'PERSIST']}
KEYS = {'L': ['urgent', 'bulk'], 'S': ['s1', 's2'], 'K': ['urgent', 'bulk', 's1', 's2'],
        'C': ['chain'], 'D': ['done'], 'Z': ['z'], 'X': ['x'], 'H': ['h']}


@dataclasses.dataclass
class Part:
    """What one team does in a round."""
    before: list
    waits: list
    cached: list
    sender: str  # resp2, resp3 or cache
    pipeline: list


@dataclasses.dataclass
class Round:
    parts: dict
    is_monitored: bool
    notifies: bool

    def count_endless(self):
        return sum(part.pipeline.count(ENDLESS) for part in self.parts.values())

    def allows_failover(self):
        """A failover can reorder waiters, restart a script, and lose its undeclared keys."""
        return not self.count_endless() and not any(
            part.waits or (part.sender == 'cache' and any(c[0] == 'EVAL' for c in part.pipeline))
            for part in self.parts.values())


class Team:
    def __init__(self, name, dice):
        self.name, self.dice, self.number = name, dice, 0

    def word(self, word):
        self.number += 1
        if word in KEYS:
            return f'{self.name}:{self.dice.choice(KEYS[word])}'
        if word == 'V':
            return f'v{self.number}' + LARGE * (self.dice.random() < 0.04)
        return str(self.number) if word == 'N' else word

    def command(self, forms):
        return [self.word(word) for word in self.dice.choice(forms).split()]

    def call(self, forms, share):
        """Return a command, or with the probability `share` a script that runs it."""
        form = self.dice.choice(forms)
        words = self.command([form])
        if form in ODD or self.dice.random() >= share:
            return words
        declares = self.dice.random() < 0.5
        keys = [word for word in words if declares and word.startswith(self.name)]
        return ['EVAL', self.dice.choice(SCRIPTS), len(keys), *keys, *words]

    def pipeline(self):
        dice, commands = self.dice, []
        forms = dice.choice([PUSHES, PUSHES + WRITES, PUSHES + READS, WRITES + READS,
                             WRITES + ODD, 2 * PUSHES + WRITES + READS + ODD])
        share = dice.choice([0, 0, 0.2, 0.6, 1])
        for _ in range(dice.randint(2, 14)):
            if dice.random() < 0.12:
                queued = [self.call(forms, share) for _ in range(dice.randint(0, 4))]
                commands += [self.command(['WATCH K'])] * (dice.random() < 0.15)
                commands += ['MULTI'], *queued, [dice.choice(9 * ['EXEC'] + ['DISCARD'])]
            elif dice.random() < 0.03 * share:
                commands.append(ENDLESS)
            elif dice.random() < 0.08:
                calls = [self.call(forms, share) for _ in range(dice.randint(0, 3))]
                commands += ['SELECT', dice.choice([1, 1, 1, 99])], *calls, ['SELECT', 0]
            else:
                commands.append(self.call(forms, share))
        return commands

    def follow(self, keys):
        """Return requests that wait for the pops from these keys."""
        kind = next(kind for kind in FOLLOWERS if keys[0].split(':')[1] in KEYS[kind])
        name, *rest = self.dice.choice(FOLLOWERS[kind]).split()
        command = [name, *keys, *rest] if len(keys) == 1 else ['EXISTS', *keys]
        return [['MULTI'], command, ['EXEC']] if self.dice.random() < 0.15 else [command]

    def with_followers(self, commands, waits):
        awaited = {word for wait in waits for word in wait if word.startswith(self.name)}
        awaited -= {f'{self.name}:done'}
        names, filled, is_in_multi = {form.split()[0] for form in PUSHES}, set(), False
        for command in commands:
            yield command
            is_in_multi = command == ['MULTI'] or (
                is_in_multi and command not in (['EXEC'], ['DISCARD']))
            if names.intersection(command):
                filled |= awaited.intersection(command)
            if filled and not is_in_multi:
                yield from self.follow(sorted(filled))
                filled.clear()

    def part(self, has_waits):
        forms = self.dice.choice([WAITS, WAITS, CHAIN])
        waits = [self.command(forms) for _ in range(has_waits * self.dice.randint(1, N_WORKERS))]
        before = [['DEL', *(f'{self.name}:{key}' for key in ('urgent', 'bulk', 'chain', 'z', 'x'))],
                  self.command(['XGROUP CREATE X g $ MKSTREAM']), self.command(['RPUSH D V']),
                  self.command(['XGROUP CREATECONSUMER X g c'])]
        cached = [self.call(READS, 0.3) for _ in range(self.dice.randint(0, 3))]
        sender = self.dice.choice(3 * ['resp2', 'resp3'] + ['cache'])
        return Part(before * has_waits, waits, cached, sender,
                    [*self.with_followers(self.pipeline(), waits)])


def generate(seed):
    dice = random.Random(seed)
    teams = [Team(name, dice) for name in TEAMS]
    for _ in range(N_ROUNDS):
        has_waits = dice.random() < 0.5
        yield Round({team.name: team.part(has_waits) for team in teams},
                    is_monitored=dice.random() < 0.3, notifies=dice.random() < 0.7)
