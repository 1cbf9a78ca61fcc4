"""Runs the rounds of programs.py on a server, and returns all that clients and operators see."""
import contextlib
import re
import select
import socket
import time

from programs import ENDLESS, N_WORKERS, TEAMS
from testbed import WAIT_S, Connection, Failure, Refusal, expect, info_fields, until

# The commands with which this file controls a round.
OWN = 'info', 'config', 'client', 'script', 'spublish'
CONTENTS = ['GET s1', 'GET s2', 'LRANGE urgent 0 -1', 'LRANGE bulk 0 -1', 'LRANGE done 0 -1',
            'ZRANGE z 0 -1', 'XRANGE x - +', 'XPENDING x g', 'HGETALL h', 'LRANGE chain 0 -1']
# The named user.
ALL_RIGHTS = 'ACL', 'SETUSER', 'app', 'on', '>secret', 'allkeys', 'allchannels', '+@all'
LOGIN = 'AUTH', 'app', 'secret'


def find_leader(cluster):
    return until(lambda: next((n for n in cluster.nodes if n.call('ROLE')[0] == 'master'), None),
                 'a node leads')


def soon(condition, what):
    """Like testbed.until, for waits that take microseconds."""
    end = time.monotonic() + WAIT_S
    while not condition():
        if time.monotonic() > end:
            raise Failure(f'waited {WAIT_S} s until {what}')
        time.sleep(0.0003)


class Client(Connection):
    """Also reads RESP3, and collects its pushes. An error is a text that begins with '-'."""

    def __init__(self, port, *first):
        super().__init__(port)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.pushes = []
        if first:
            self.call(*first)

    def receive(self):
        kind = self.input.peek(1)[:1]
        if kind not in (b'>', b'%', b'_', b','):
            reply = super().receive()
            if isinstance(reply, str) and re.fullmatch(r'\d{13}-\d+', reply):
                return 'an id from the clock'
            if isinstance(reply, list) and re.fullmatch(r"\['\d{10}', '\d{1,6}']", str(reply)):
                return 'the time'
            return f'-{reply}' if isinstance(reply, Refusal) else reply
        text = self.input.readline()[1:-2].decode()
        if kind == b'%':
            return {self.receive(): self.receive() for _ in range(int(text))}
        if kind == b'>':
            self.pushes.append([self.receive() for _ in range(int(text))])
            return self.receive()
        return float(text) if text else None

    def many(self, commands):
        self.send(*commands)
        return [self.receive() for _ in commands]


def team_of(text):
    return next((team for team in TEAMS if f'{team}:' in text), '')


class Singly(contextlib.ExitStack):
    """Sends each request when the one before it and the pops that it causes are complete.
    Clients use `port`, or the port of their role in `ports`. The operator uses `server`, which has
    a port and a log. `nodes` has a gateway for each node if clients use several nodes.
    Clients first send the command `login`, if any."""

    def __init__(self, port, server, nodes=(), login=(), **ports):
        super().__init__()

        def connect(*first, role=None):
            client = self.enter_context(Client(ports.get(role, port)))
            expect(not login or client.call(*login) == 'OK', 'the login has failed')
            if first:
                client.call(*first)
            return client

        self.nodes = [self.enter_context(Client(node.port)) for node in nodes]
        self.operator = nodes and connect(role='operator')
        self.connect = connect
        self.senders = {team: {'resp2': connect(), 'resp3': connect('HELLO', 3)} for team in TEAMS}
        self.workers = {team: [connect(role=team) for _ in range(N_WORKERS)] for team in TEAMS}
        self.subscriber = connect('PSUBSCRIBE', '*', role='subscriber')
        self.waiting = {}  # the id of each worker that has sent its command
        self.use(server)
        self.admin.call('FLUSHALL')

    def use(self, server):
        self.server, self.admin = server, self.enter_context(Client(server.port))
        self.log = self.enter_context(server.log.open())
        self.log.seek(0, 2)

    def info(self, *sections):
        return info_fields(self.admin.call('INFO', *sections))

    def await_pops(self):
        """One write follows the pops in the log, and another the pops that those cause."""
        for _ in range(2 if self.waiting else 0):
            self.admin.call('SPUBLISH', 'nobody', '')

    def kill_script(self):
        soon(lambda: 'endless begins' in self.log.read(), 'the endless script runs')
        self.admin.call('SCRIPT', 'KILL')

    def send(self, pipelines):
        replies = {client: [] for client in pipelines}
        for client, commands in pipelines.items():
            for command in commands:
                client.send(command)
                if command == ENDLESS:
                    self.kill_script()
                replies[client].append(client.receive())
                self.await_pops()
        return [*replies.values()]

    def is_settled(self):
        """Whether each worker is blocked or has its reply."""
        answered = select.select([worker.socket for worker in self.waiting], [], [], 0)[0]
        blocked = (re.search(r'blocked_clients:(\d+)', node.call('INFO', 'clients'))[1]
                   for node in self.nodes or [self.admin])
        return len(answered) + sum(map(int, blocked)) == len(self.waiting)

    def prepare(self, team, part):
        self.admin.many(part.before)
        for worker, command in zip(self.workers[team], part.waits):
            self.waiting[worker] = worker.call('CLIENT', 'ID')
            worker.send(command)
            soon(self.is_settled, 'the worker waits')
        for node in self.nodes:
            node.call('PUBSUB', 'NUMPAT')  # the answers follow the notes about waiters
        cache = self.senders[team]['cache'] = self.connect('HELLO', 3)
        return cache.many([['CLIENT', 'TRACKING', 'ON'], *part.cached])

    def end_waits(self):
        waiting, self.waiting = self.waiting, {}
        (self.operator or self.admin).many([['CLIENT', 'UNBLOCK', n] for n in waiting.values()])
        return [worker.receive() for worker in waiting]

    def reset_statistics(self):
        self.admin.call('CONFIG', 'RESETSTAT')

    def statistics(self):
        info = self.info('stats', 'commandstats', 'errorstats')
        return {
            'hits and misses': [int(info['keyspace_hits']), int(info['keyspace_misses'])],
            'errors': sorted(item for item in info.items() if item[0].startswith('errorstat_')),
            'calls': sorted((name[8:].split('|')[0],  # only Redis names the subcommand
                             tuple(map(int, re.findall(r'calls=(\d+)', counts))))
                            for name, counts in info.items() if name.startswith('cmdstat_')
                            and not name[8:].startswith(OWN))}

    def timed_requests(self):
        """The numbers of reads and writes, and of their latencies, which Redis does not have."""
        return re.findall(r'(?:requests_total|request_duration_seconds_count)\{kind=.*',
                          self.server.page('/metrics')[2])

    def monitored(self, monitor):
        self.admin.call('ECHO', 'the end')
        lines = []
        while '"the end"' not in (line := monitor.receive()):
            db, source, name, rest = re.match(r'\S+ \[(\d) (\S+)] "(\w+)"(.*)', line).groups()
            if name.lower() not in OWN:  # the database is only compared for the keys of a team
                lines.append((source == 'lua', team_of(rest) or name + rest, name + rest,
                              team_of(rest) and db))
        return sorted(lines, key=lambda line: line[:2])

    def messages(self):
        self.admin.call('PUBLISH', 'end', '')
        messages = iter(lambda: ' '.join(self.subscriber.receive()[2:]), 'end ')
        return sorted(messages, key=team_of)

    def invalidated(self, team):
        cache = self.senders[team]['cache']
        cache.many([['DBSIZE'], ['CLIENT', 'TRACKING', 'OFF']])
        return sorted({key for _, keys in cache.pushes for key in keys or ['all']})

    def run(self, round_):
        parts, server = round_.parts.items(), self.server
        self.admin.call('CONFIG', 'SET', 'notify-keyspace-events', 'KA' * round_.notifies)
        seen = {'cached': [self.prepare(team, part) for team, part in parts]}
        with Client(server.port, 'MONITOR' if round_.is_monitored else 'PING') as monitor:
            self.reset_statistics()
            replies = self.send({self.senders[team][p.sender]: p.pipeline for team, p in parts})
            seen['replies'] = [*zip((c for _, p in parts for c in p.pipeline),
                                    (reply for team in replies for reply in team))]
            if self.server is server and not self.nodes:  # a failover loses what a node has counted
                seen |= self.statistics()
                if server.http and not self.waiting:
                    seen['timed requests'] = self.timed_requests()
                if round_.is_monitored:
                    seen['monitor'] = self.monitored(monitor)
        contents = [line.replace(' ', f' {team}:', 1).split()
                    for team in TEAMS for line in CONTENTS]
        return seen | {
            'jobs': self.end_waits(), 'messages': self.messages(),
            'invalidated': [self.invalidated(team) for team in TEAMS],
            'data': self.admin.many([['SELECT', 1], *contents, ['SELECT', 0], *contents])}


class Grouped(Singly):
    """Sends all pipelines at once. `fault` is then called, and returns the new leader."""
    fault = None

    def send(self, pipelines):
        for client, commands in pipelines.items():
            client.send(*commands)
        for _ in range(sum(commands.count(ENDLESS) for commands in pipelines.values())):
            self.kill_script()
        if self.fault:
            self.use(self.fault())
            until(lambda: (self.operator or self.admin).call('PUBSUB', 'NUMPAT') == 1,
                  'the subscriber has moved')
        replies = [[client.receive() for _ in commands] for client, commands in pipelines.items()]
        for client in pipelines if self.nodes else ():
            client.call('DBSIZE')  # it follows the pops on all nodes
        self.await_pops()
        return replies


class AtFollower(Grouped):
    """The leader runs scripts and some other writes for its followers, and counts what they do.
    So the statistics are the sums of both nodes."""

    def __init__(self, port, server, leader, **how):
        super().__init__(port, server, **how)
        self.leader = self.enter_context(Client(leader.port))
        self.log = self.enter_context(leader.log.open())
        self.log.seek(0, 2)

    def reset_statistics(self):
        super().reset_statistics()
        self.leader.call('CONFIG', 'RESETSTAT')

    def info(self, *sections):
        info = super().info(*sections)
        for name, text in info_fields(self.leader.call('INFO', *sections)).items():
            if name.startswith(('keyspace_', 'errorstat_', 'cmdstat_')):
                own = iter(re.findall(r'\d+', info.get(name, '')))
                info[name] = re.sub(r'\d+', lambda n: str(int(n[0]) + int(next(own, 0))), text)
        return info
