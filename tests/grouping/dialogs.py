"""Random dialogs for grouping.py: each client sends when the client before it has its replies.

A dialog is a list of steps, and a step is a client's name with a pipeline. Nothing waits for the
nodes between two steps. So each step must see all that the steps before it have done, whichever
nodes their clients use: changes of rights, subscriptions, scripts and data."""
import collections
import contextlib
import hashlib
import random
import re

from programs import CALL
from ways import Client

N_SCENES = 14
APPS, LISTENERS = ('app1', 'app2'), ('listener1', 'listener2', 'listener3')
ALL_RIGHTS = 'ACL SETUSER shop on resetpass >one allkeys allchannels +@all'

# In the forms below, K is a string, L a list, C a channel, P a password and V a new value.
WORDS = {'K': ['a', 'b'], 'L': ['a-list', 'b-list'], 'C': ['news', 'sport'], 'P': ['one', 'two']}
# Scripts whose writes depend on the replies of their commands.
SCRIPTS = {
    'call': CALL,
    'move': "local v = redis.call('LPOP', ARGV[1]) return v and redis.call('RPUSH', ARGV[2], v)",
    'lock': "if redis.call('SET', KEYS[1], 1, 'NX') then return 0 end "
            "return redis.call('DEL', KEYS[1])",
    'catch': "if type(redis.pcall('INCR', ARGV[1])) == 'number' then return 'done' end "
             "return redis.call('RPUSH', ARGV[2], 'refused')",
    'ask': "return redis.acl_check_cmd('INCR', ARGV[1]) and redis.call('INCR', ARGV[1])",
    'resp3': "redis.setresp(3) return redis.call('GET', ARGV[1]) == nil "
             "and redis.call('SET', ARGV[1], 7)",
    'offer': "local n = redis.call(ARGV[1], ARGV[2], ARGV[3]) "
             "if n == 0 then redis.call('RPUSH', ARGV[4], ARGV[3]) end return n",
    'repeat': "for i = 1, redis.call('PUBLISH', ARGV[1], 0) do "
              "redis.call('PUBLISH', ARGV[1], i) end",
    'stored': "return redis.call('INCR', 'a')"}
DIGEST = hashlib.sha1(SCRIPTS['stored'].encode()).hexdigest()

# A form can have several commands, which semicolons separate.
WRITES = ['INCR K', 'INCR K', 'DEL K', 'RPUSH L V', 'LPOP L', 'SET K 5 NX', 'MSET a 1 b 2',
          'BLMOVE L L LEFT RIGHT 0.001', 'EVAL call 0 INCR K', 'EVAL move 0 L L', 'EVAL lock 1 K',
          'EVAL catch 0 K L', 'EVAL ask 0 K', 'EVAL resp3 0 K', 'MULTI; INCR K; GET K; EXEC',
          'MULTI; EVAL move 0 L L; RPUSH L V; EXEC']
READS = ['GET K', 'GET K', 'MGET a b', 'LRANGE L 0 -1', 'EXISTS K L', 'DBSIZE',
         'EVAL_RO call 0 GET K', 'MULTI; GET K; LLEN L; EXEC', 'ECHO V']
COUNTS = ['PUBLISH C V', 'SPUBLISH C V', 'EVAL offer 0 PUBLISH C V L', 'EVAL offer 0 PUBLISH C V L',
          'EVAL offer 0 SPUBLISH C V L', 'EVAL repeat 0 C', 'MULTI; PUBLISH C V; INCR K; EXEC',
          'MULTI; EVAL offer 0 PUBLISH C V L; SPUBLISH C V; EXEC', 'PUBSUB NUMSUB news sport',
          'PUBSUB SHARDNUMSUB C', 'PUBSUB NUMPAT', 'MULTI; PUBSUB NUMSUB C; EXEC',
          'PUBSUB CHANNELS n*']
SETTINGS = ['HELLO 2', 'HELLO 3', 'SELECT 0', 'SELECT 1', 'READONLY', 'READONLY', 'READWRITE',
            'CLIENT SETNAME V', 'CLIENT GETNAME', 'CLIENT NO-TOUCH ON', 'CLIENT NO-EVICT ON',
            'CLIENT SETINFO LIB-NAME V', 'CLIENT TRACKING ON', 'CLIENT TRACKING OFF',
            'CLIENT TRACKINGINFO', 'CLIENT INFO', 'ACL WHOAMI', 'ROLE', 'RESET',
            'CLIENT REPLY SKIP; INCR K; GET K', 'CLIENT REPLY OFF; INCR K; GET K; CLIENT REPLY ON',
            'CLIENT REPLY OFF; RPUSH L V; RESET', 'MULTI; INCR K; RESET',
            'MULTI; SELECT 1; INCR K; EXEC']
LOGINS = ['AUTH shop one', 'AUTH shop one', 'AUTH shop P', 'HELLO 3 AUTH shop P']
RULES = ['-@write', '-@write', '-@read', '-incr', '-@scripting', '-publish', '-echo',
         'resetkeys ~a*', 'resetkeys %R~*', 'resetchannels &news', '+@all', '+@all allkeys',
         'allchannels']
LOCKOUTS = ['ACL DELUSER shop', 'ACL SETUSER shop off', 'ACL SETUSER shop resetpass >two',
            'CLIENT KILL USER shop']
SUBSCRIPTIONS = ['SUBSCRIBE C', 'SUBSCRIBE C', 'PSUBSCRIBE n*', 'SSUBSCRIBE C', 'UNSUBSCRIBE C',
                 'PUNSUBSCRIBE n*', 'SUNSUBSCRIBE C', 'RESET', 'RESET; HELLO 3; SUBSCRIBE C',
                 'RESET; AUTH shop one; SUBSCRIBE C']
TRACKING = ['CLIENT TRACKING ON', 'CLIENT TRACKING ON NOLOOP', 'CLIENT TRACKING ON OPTOUT',
            'CLIENT TRACKING ON OPTIN; CLIENT CACHING YES', 'CLIENT TRACKING ON BCAST PREFIX a',
            'READONLY; CLIENT TRACKING ON']
EVENTS = ['message'], ['pmessage'], ['smessage'], ['invalidate']
CONTENTS = 'MGET a b; LRANGE a-list 0 -1; LRANGE b-list 0 -1'


class Author:
    """Each scene yields a few steps. With may_move, the scenes omit what a failover may change:
    the counts of subscribers, watches, and logins that have become invalid."""

    def __init__(self, seed, may_move):
        self.dice, self.may_move, self.number = random.Random(f'dialog {seed}'), may_move, 0

    def word(self, word):
        self.number += 1
        if word in WORDS:
            return self.dice.choice(WORDS[word])
        return f'v{self.number}' if word == 'V' else word

    def step(self, name, *choices):
        """Return a step with one form of each list. A text is a list of one form."""
        forms = [c if isinstance(c, str) else self.dice.choice(c) for c in choices]
        return name, [[*map(self.word, line.split())] for f in forms for line in f.split(';')]

    def uses(self):
        forms = 2 * WRITES + READS + COUNTS * (not self.may_move)
        return self.dice.randint(1, 4) * [forms]

    def change_rights(self):
        app, logins = self.dice.choice(APPS), LOGINS[:1] if self.may_move else LOGINS
        yield self.step('operator', ALL_RIGHTS)
        yield self.step(app, logins, *self.uses())
        for _ in range(self.dice.randint(1, 3)):
            yield self.step('operator', [f'ACL SETUSER shop {rule}' for rule in RULES])
            yield self.step(app, *self.uses())

    def change_own_rights(self):
        yield self.step(self.dice.choice(APPS), LOGINS, *self.uses(),
                        [f'ACL SETUSER shop {rule}' for rule in RULES], *self.uses())

    def lock_out(self):
        app, other = self.dice.sample(APPS, 2)
        yield self.step('operator', ALL_RIGHTS)
        yield self.step(app, 'AUTH shop one')
        yield self.step('operator', LOCKOUTS)
        yield from self.dice.sample([self.step(app, *self.uses()),
                                     self.step(other, LOGINS, 'ACL WHOAMI', 'ACL USERS')], 2)

    def interrupt_transaction(self):
        app = self.dice.choice(APPS)
        yield self.step('operator', ALL_RIGHTS)
        yield self.step(app, 'AUTH shop one', 'MULTI', 'INCR K')
        yield self.step('operator', ['ACL SETUSER shop -incr', 'ACL SETUSER shop resetkeys'])
        yield self.step(app, 'EXEC')

    def watch(self):
        app, other = self.dice.sample(APPS, 2)
        yield self.step('operator', ALL_RIGHTS)
        yield self.step(other, 'INCR K')
        yield self.step(app, 'WATCH K', READS[:3])
        yield self.step(other, ['INCR K', 'INCRBY K 0', 'INCRBY K 0', 'EVAL call 0 INCR K',
                                'GET K'])
        yield self.step(app, 'MULTI', ['INCR K', 'GET K'], 'EXEC')

    def change_settings(self):
        app, other = self.dice.sample(APPS, 2)
        yield self.step(app, *self.dice.randint(1, 4) * [SETTINGS, SETTINGS + WRITES + READS])
        yield self.step(other, WRITES)
        yield self.step(app, READS, SETTINGS, *self.uses())

    def subscribe(self):
        for _ in range(self.dice.randint(1, 3)):
            yield self.step(self.dice.choice(LISTENERS), SUBSCRIPTIONS)
            yield self.step(self.dice.choice(APPS), *self.dice.randint(1, 3) * [COUNTS])

    def restrict_channels(self):
        listener = self.dice.choice(LISTENERS)
        yield self.step('operator', ALL_RIGHTS)
        yield self.step(listener, 'RESET', 'AUTH shop one', SUBSCRIPTIONS[:5])
        yield self.step('operator', ['ACL SETUSER shop resetchannels &news', 'ACL DELUSER shop',
                                     'ACL SETUSER shop -subscribe', 'CLIENT KILL TYPE pubsub'])
        yield from self.dice.sample([self.step(listener, 'SUBSCRIBE C'),
                                     self.step('operator', COUNTS)], 2)

    def store_script(self):
        yield self.step('operator', ['SCRIPT LOAD stored', 'EVAL stored 0', 'SCRIPT FLUSH'])
        yield self.step(self.dice.choice(APPS), [f'EVALSHA {DIGEST} 0', f'SCRIPT EXISTS {DIGEST}'])

    def cache(self):
        yield self.step('cache', 'HELLO 3', TRACKING,
                        ['GET K', 'MGET a b', 'EVAL_RO call 1 a GET a'])
        yield self.step('operator', ['INCR K', 'MSET a 1 b 2', 'EVAL call 0 INCR K'])
        yield self.step('cache', 'DBSIZE', 'QUIT')

    def dialog(self):
        scenes = [self.change_rights, self.change_settings] * 2 + [
            self.interrupt_transaction, self.cache]
        if not self.may_move:
            scenes += [self.subscribe] * 3 + [
                self.change_own_rights, self.lock_out, self.restrict_channels, self.watch,
                self.store_script]
        yield self.step('operator', 'FLUSHALL', 'SCRIPT FLUSH', ALL_RIGHTS)
        for _ in range(N_SCENES):
            yield from self.dice.choice(scenes)()
        for listener in () if self.may_move else LISTENERS:
            yield self.step(listener, 'RESET')
        yield self.step('operator', CONTENTS, 'SELECT 1', CONTENTS)


def generate(seed, may_move):
    return [*Author(seed, may_move).dialog()]


def without_stale_reads(steps):
    """After READONLY, a follower may return old data."""
    return [(name, [['READWRITE'] if command == ['READONLY'] else command for command in commands])
            for name, commands in steps]


def on_follower(command, reply):
    """Return what a follower replies instead of this comparable reply of a leader."""
    return 'slave' if (command, reply) == (['ROLE'], 'master') else reply


def answered(commands):
    """Yield for each command whether it gets a reply."""
    mode = 'ON'
    for command in commands:
        if command[:2] == ['CLIENT', 'REPLY'] or command == ['RESET']:
            mode = command[-1] if command[0] == 'CLIENT' else 'ON'
        yield mode == 'ON'
        if mode == 'SKIP' and command[0] != 'CLIENT':
            mode = 'ON'


def comparable(command, reply):
    """Return the part of a reply that does not describe the server or its version."""
    if isinstance(reply, str) and reply.startswith('-'):
        return reply
    if command[0] == 'HELLO':
        fields = reply if isinstance(reply, dict) else dict(zip(reply[::2], reply[1::2]))
        return [type(reply).__name__, *(fields[name] for name in ('proto', 'mode', 'role'))]
    if command == ['CLIENT', 'INFO']:
        return re.findall(r' (?:name|db|sub|psub|multi|user|resp)=\S*', reply)
    return reply[0] if command == ['ROLE'] else reply


class Speaker(Client):
    """Adds messages and invalidations to `events`, in RESP2 and RESP3. All else is a reply."""

    def __init__(self, port, events):
        super().__init__(port)
        self.events = events

    def receive(self):
        if self.input.peek(1)[:1] != b'>':
            return super().receive()
        return [self.receive() for _ in range(int(self.input.readline()[1:]))]

    def reply(self):
        while isinstance(reply := self.receive(), list) and reply[:1] in EVENTS:
            self.events.append(reply)
        return reply


class Stage(contextlib.ExitStack):
    """Runs a dialog. port_of(name) returns the port for a new connection of that client.
    Without is_grouped, each request waits for the reply to the request before it."""

    def __init__(self, port_of, is_grouped=False):
        super().__init__()
        self.port_of, self.is_grouped, self.clients = port_of, is_grouped, {}
        self.events = collections.defaultdict(list)

    def exchange(self, client, commands, fault):
        requests = [[SCRIPTS.get(word, word) for word in command] for command in commands]
        if self.is_grouped:
            client.send(*requests)
        if fault:
            fault()
        for command, request, has_reply in zip(commands, requests, answered(commands)):
            if not self.is_grouped:
                client.send(request)
            if has_reply:
                yield command, comparable(command, client.reply())

    def run(self, name, commands, fault=None):
        """Return each command with its reply. A client whose connection has closed gets a new one
        for its next step. `fault` is called while the requests are in progress."""
        if name not in self.clients:
            self.clients[name] = self.enter_context(Speaker(self.port_of(name), self.events[name]))
        replies = []
        try:
            for reply in self.exchange(self.clients[name], commands, fault):
                replies.append(reply)
        except ConnectionError:
            replies.append((['connection'], 'closed'))
        except TimeoutError:
            replies.append((['connection'], 'silent'))
        if replies[-1][0] in (['connection'], ['QUIT']):
            del self.clients[name]
        if name == 'cache':
            keys = {key for _, keys in self.events[name] for key in keys or ['all']}
            replies.append((['invalidated'], sorted(keys)))
            self.events[name].clear()
        elif name in LISTENERS and commands[-1] == ['RESET']:
            replies.append((['messages'], self.events[name][:]))
            self.events[name].clear()
        return replies
