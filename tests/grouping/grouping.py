#!/usr/bin/python3
"""Grouping changes only speed: random programs give the same results in three ways.

Each runs in pipelines through a gateway, request by request at a node, and on Redis. The test
compares replies, jobs of waiting workers, messages, invalidations, data, INFO and MONITOR.
With --direct, the pipelines go to the nodes instead.

Each seed also has a dialog, in which clients take turns to change and use rights, settings of
connections and subscriptions. It must have the same replies in the three ways.
In the bursts of a seed, pushes and scripts may pass the pops of workers (bursts.py)."""
import argparse
import collections
import contextlib
import functools
import itertools
import os
import random
import select
import sys
import time
from pathlib import Path

import across
import bursts
import dialogs
from programs import CALL, LARGE, TEAMS, generate
from redis_data import Redis
from testbed import ZONE_S, Cluster, Gateway, Refusal, expect, until
from ways import ALL_RIGHTS, LOGIN, AtFollower, Client, Grouped, Singly, find_leader

# What bursts.py, needed_invalidations, beside_redis and with_all_receivers allow.
# The manual has the same sentences.
ALLOWED = [
    'A push or script need not wait for [the pops that earlier pushes cause]'
    '(../DIFFERENCES.md#blocking-commands).',
    'The error after `SCRIPT KILL` has another text.',
    'For a waiting `XREAD` or `XREADGROUP`, `keyspace_hits` counts only the stream that '
    'returns entries.',
    'A cache can get more invalidations, but gets none for an `LTRIM` that removes nothing.',
    'After a failover, `PUBLISH` can return 0, and the counters are those of another node.']
MANUAL = Path(__file__).resolve().parents[2] / 'docs/reference/DIFFERENCES.md'
RUNS_MIN = 6  # fewer seeds only repeat a failure, so they need not reach every path
MODES = {'failovers': 'kill leaders during pipelines',
         'direct': 'use no gateway: the seeds take turns at the leader and a follower, as the '
                   'default and a named user',
         'across': 'delay the links between the nodes, and use a gateway on each node',
         'nearest': 'kill leaders in three zones, each with a gateway that has --route nearest'}
# The modes with delayed links, and the fields of INFO for the code that only they reach.
FAR_MODES = 'across', 'nearest'
FAR_PATHS = 'raft_early_commits', 'raft_replayed_trials'


def needed_invalidations(seen, real):
    """Return `seen` with only the invalidations that Redis has sent too."""
    trimmed = {command[-3] for command, _ in real['replies'] if 'LTRIM' in command}
    return seen | {'invalidated': [[key for key in keys if key in got or key in trimmed]
                                   for got, keys in zip(seen['invalidated'], real['invalidated'])]}


def beside_redis(round_, alone, real, version):
    """Return both results without the differences that are allowed between them."""
    alone, real = dict(alone), dict(real)
    waits = [wait[0].lower() for part in round_.parts.values() for wait in part.waits]
    # Redis 7.2 and later run a woken command again, and count it only then. Redis 7.0 does neither.
    woken = collections.Counter(name for name, job in zip(waits, real['jobs'])
                                if job is not None and version.startswith('7.0.'))
    hits, misses = real['hits and misses']
    if waits.count('xreadgroup') > 1 and not version.startswith('7.0.'):
        hits = min(hits, alone['hits and misses'][0])  # a worker may have woken in vain
    real['hits and misses'] = [hits + 2 * (woken['xread'] + woken['xreadgroup']), misses]
    calls = dict.fromkeys(woken, (0, 0, 0)) | dict(real['calls'])
    real['calls'] = sorted((name, (n + woken[name], *rest)) for name, (n, *rest) in calls.items())
    for seen in alone, real:
        seen['replies'] = [(command, 'killed' if 'SCRIPT KILL' in str(reply) else reply)
                           for command, reply in seen['replies']]
    return {'alone': alone, 'Redis': real}


def with_all_receivers(seen, wanted):
    """Return `seen` without the differences that a failover may cause."""
    def counted(command, got, right):
        return right if 'PUBLISH' in command and got == 0 else got

    replies, queued = [], []
    for (command, got), (_, right) in zip(seen['replies'], wanted['replies']):
        is_run = command == ['EXEC'] and isinstance(got, list) and len(got) == len(right or [])
        replies.append((command, [*map(counted, queued, got, right)] if is_run
                        else counted(command, got, right)))
        queued = [*queued, command] if got == 'QUEUED' else []
    return seen | {'replies': replies}


def on_follower(seen):
    """The commands of scripts appear only in MONITOR of the leader."""
    return seen | {'monitor': [line for line in seen.get('monitor', ()) if not line[0]]}


def in_any_version(command, reply):
    """Return the part of a reply in a dialog that does not depend on the version of Redis."""
    if command[0] in ('READONLY', 'READWRITE') or command[1:2] in (['NO-TOUCH'], ['SETINFO']):
        return 'OK'  # Redis 7.0 refuses them
    if isinstance(reply, list):
        items = [in_any_version(command, item) for item in reply]
        return '-EXECABORT' if items == ['-NOPERM'] else items  # a right was lost after MULTI
    return reply.split()[0] if isinstance(reply, str) and reply.startswith('-') else reply


def as_allowed(command, got, right, has_lost_reasons):
    """Return a reply in a dialog without the differences that a gateway may cause."""
    if command == ['invalidated']:
        return right if 'all' in got or set(got) >= set(right) else got
    # After MULTI, only EXEC tells that a command was refused.
    lacks_reason = str(got).startswith(('-CLUSTERDOWN', 'QUEUED')) and str(right).startswith('-')
    return right if has_lost_reasons and lacks_reason else got


def differences(ways):
    """Yield the first difference in each aspect that both ways have."""
    (name, seen), (other, wanted) = ways.items()
    for aspect in sorted(seen.keys() & wanted.keys()):
        pairs = itertools.zip_longest(seen[aspect], wanted[aspect], fillvalue='nothing')
        for got, right in itertools.islice((p for p in pairs if p[0] != p[1]), 1):
            yield f'{aspect}: {name} {got}, but {other} {right}'


def count_far_paths(nodes):
    return {name: sum(int(node.info()[name]) for node in nodes) for name in FAR_PATHS}


class Test:
    def __init__(self, cluster, single, mode):
        self.cluster, self.node, self.leader = cluster, single.nodes[0], find_leader(cluster)
        self.failovers = mode in ('failovers', 'nearest')
        self.may_move = mode == 'nearest'  # a gateway can change its node at any time
        self.is_direct = mode == 'direct'
        self.pipeline_s = 0.002 + 6 * ZONE_S * self.may_move  # roughly
        self.done = collections.Counter()
        until(lambda: all(int(n.info()['feature_level']) >= 6 for n in (self.leader, self.node)))
        self.gateways = [Gateway(cluster, '--route', 'nearest' if self.may_move else 'leader',
                                 at=[node]) for node in cluster.nodes if mode in FAR_MODES]
        self.gateway = Gateway(cluster)
        for gateway in self.gateway, *self.gateways:
            until(lambda: gateway.call('SET', 'session', 'open'))
        for gateway, node in zip(self.gateways, cluster.nodes):
            until(lambda: across.uses(gateway, node), f'a gateway uses {node}')
        self.redis = cluster.enter_context(Redis(cluster.dir, 'busy-reply-threshold 1'))
        self.version = self.redis.info()['redis_version']

    def check_follower(self):
        """Programs use the leader, but a script's keys are also tracked for other nodes."""
        follower = next(node for node in self.cluster.nodes if node is not self.leader)
        until(lambda: int(follower.info()['feature_level']) >= 6)
        with Client(follower.port, 'HELLO', 3) as cache:
            cache.many([['CLIENT', 'TRACKING', 'ON'], ['EVAL_RO', CALL, 0, 'GET', 'computed']])
            self.leader.call('SET', 'computed', 1)
            cache.call('DBSIZE')
            expect(cache.pushes == [['invalidate', ['computed']]], f'pushes: {cache.pushes}')

    def count_syncs(self):
        page = self.leader.page('/metrics')[2]
        return int(page.split('log_write_duration_seconds_count ')[1].split()[0])

    def check_idle_waiter(self):
        """Scripts that wake nobody share a sync. MOVE wakes a client of another database."""
        with Client(self.gateway.port, 'SELECT', 1) as worker, Client(self.gateway.port) as client:
            worker.send(['BLPOP', 'jobs', 0])
            until(lambda: int(self.leader.info()['blocked_clients']) == 1)
            client.call('SELECT', 1)
            before = self.count_syncs()
            client.many(50 * [['EVAL', CALL, 1, 'jobs', 'INCR', 'n'], ['MOVE', 'n', 2]])
            n_syncs = until(lambda: self.count_syncs() - before, 'the leader has synced too')
            expect(n_syncs < 25, f'100 requests took {n_syncs} syncs')
            before = self.count_syncs()
            client.many(50 * [['MULTI'], ['EVAL', CALL, 1, 'jobs', 'INCR', 'n'], ['EXEC']])
            n_syncs = until(lambda: self.count_syncs() - before, 'the leader has synced too')
            expect(n_syncs < 25, f'50 transactions took {n_syncs} syncs')
            client.call('SELECT', 0)
            replies = client.many(2 * [['RPUSH', 'jobs', 'job'], ['MOVE', 'jobs', 1]])
            expect(replies == 4 * [1], f'a MOVE has passed the pop: {replies}')

    def check_failover(self):
        """A gateway invalidates a script's keys by name when it loses its node."""
        with Client(self.gateway.port, 'HELLO', 3) as cache:
            cache.many([['CLIENT', 'TRACKING', 'ON'], ['EVAL_RO', CALL, 0, 'GET', 'computed']])
            self.fail_over(0)
            cache.call('DBSIZE')
            expect(cache.pushes == [['invalidate', ['computed']]], f'pushes: {cache.pushes}')

    def check_watch(self, role):
        """An EXEC leaves the leader or a follower while no barrier can end. It runs once,
        although the leader then dies."""
        def connect(node):
            """A gateway that has left a stalled node can stay away for minutes."""
            if self.may_move:
                return Gateway(self.cluster, '--route', 'nearest', at=[node])
            return contextlib.nullcontext(self.gateway if node is self.leader else node)

        def is_sent_at_once(server, node, client):
            """A follower needs up to a second to learn the release of its leader."""
            frozen = [n for n in self.cluster.nodes if n is not node and self.leader in (n, node)]
            field = 'raft_last_index' if node is self.leader else 'forwarded_writes'
            client.many([['SET', 'watched', 0], ['WAIT', 2, 0]])
            client.many([['WATCH', 'watched'], ['MULTI'], ['INCR', 'watched']])
            if not across.uses(server, node):
                client.call('DISCARD')
                return False
            for other in frozen:
                other.freeze()
            before = node.info()
            client.send(['EXEC'])
            # A gateway that has just moved to the frozen leader gets a reply from the next one.
            until(lambda: node.info()['total_writes'] != before['total_writes'] or
                  select.select([client.socket], [], [], 0)[0], 'EXEC has arrived')
            is_sent = node.info()[field] != before[field]
            if is_sent:
                self.leader.kill()
            for other in frozen:
                other.resume()
            if not is_sent:
                client.receive()
            return is_sent

        def attempt():
            # If the gateway of the last try has moved to the frozen leader, another one leads.
            self.leader = find_leader(self.cluster)
            node = next(n for n in self.cluster.nodes if (n is self.leader) == (role == 'leader'))
            with connect(node) as entrance, Client(entrance.port) as client:
                if not is_sent_at_once(entrance, node, client):
                    return None
                try:
                    self.fail_over(0)
                    return [client.receive(), client.call('GET', 'watched')]
                except (Refusal, OSError) as error:  # `until` would try again
                    return [error]

        replies = until(attempt, f'EXEC leaves a {role} without a barrier')
        expect(replies == [[1], '1'], f'EXEC through a failover: {replies}')

    def plan_failover(self, delay_s):
        """Return the fault. The restart of the leader will reset its counters, so add them now."""
        self.done.update(count_far_paths([self.leader]), failovers=1)
        return lambda: self.fail_over(delay_s)

    def fail_over(self, delay_s):
        time.sleep(delay_s)
        old = self.leader
        old.kill()
        others = [node for node in self.cluster.nodes if node is not old]
        until(lambda: others[0].call('SPUBLISH', 'nobody', '') == 0, 'another node leads')
        self.leader = find_leader(self.cluster.start())
        return self.leader

    def is_at_follower(self, seed):
        return self.is_direct and seed % 2 == 1

    def direct_node(self, seed):
        return next(node for node in self.cluster.nodes
                    if (node is not self.leader) == self.is_at_follower(seed))

    @contextlib.contextmanager
    def named_user(self):
        self.leader.call(*ALL_RIGHTS)
        yield
        self.leader.call('ACL', 'DELUSER', LOGIN[1])  # a dialog lists the users

    @contextlib.contextmanager
    def direct_way(self, seed):
        node, login = self.direct_node(seed), LOGIN * (seed // 2 % 2)
        with self.named_user(), (AtFollower(node.port, node, self.leader, login=login)
                                 if self.is_at_follower(seed)
                                 else Grouped(node.port, node, login=login)) as way:
            yield way

    def check_program(self, seed):
        """Return whether the program of this seed has shown no difference."""
        dice = random.Random(seed)
        ports = {role: dice.choice(self.gateways).port if self.gateways else self.gateway.port
                 for role in ('port', 'subscriber', 'operator', *TEAMS)}
        with (self.direct_way(seed) if self.is_direct else
              Grouped(server=self.leader, nodes=self.gateways, **ports) as gateway,
              Singly(self.node.port, self.node) as node,
              Singly(self.redis.port, self.redis) as redis):
            for round_ in generate(seed):
                if self.may_move and not round_.allows_failover():
                    continue
                fails = self.failovers and round_.allows_failover() and dice.random() < 0.2
                gateway.fault = fails and self.plan_failover(dice.random() ** 2 * self.pipeline_s)
                grouped, alone, real = (way.run(round_) for way in (gateway, node, redis))
                grouped, alone = (needed_invalidations(seen, real) for seen in (grouped, alone))
                if fails or self.may_move:
                    grouped = with_all_receivers(grouped, alone)
                wanted = on_follower(alone) if self.is_at_follower(seed) else alone
                found = [*differences({'grouped': grouped, 'alone': wanted}),
                         *differences(beside_redis(round_, alone, real, self.version))]
                self.done.update(requests=len(real['replies']), kills=round_.count_endless(),
                                 jobs=sum(job is not None for job in real['jobs']))
                if found:
                    print('\n  '.join([f'seed {seed}: {round_}', *found]).replace(LARGE, '...'))
                    return False
        return True

    def check_bursts(self, seed):
        """Return whether each burst of this seed has a history that the manual allows."""
        def count_moves():
            return sum(gateway.metric('failovers_total') for gateway in self.gateways)

        dice, login = random.Random(seed), LOGIN * (seed // 2 % 2)
        entrances = [self.direct_node(seed)] if self.is_direct else self.gateways or [self.gateway]
        for burst in bursts.generate(seed):
            real = bursts.run(burst, lambda: self.redis.port, [self.redis])
            expect(bursts.is_possible(burst, real, may_ask_later=False),
                   f'the model is wrong: {burst}, {real}')
            n_moves = count_moves()
            with self.named_user():
                seen = bursts.run(burst, lambda: dice.choice(entrances).port, self.cluster.nodes,
                                  login)
            if self.may_move and count_moves() != n_moves:
                continue  # a move can reorder waiters
            is_possible = functools.partial(bursts.is_possible, burst, seen,
                                            has_one_node=not self.gateways)
            if not is_possible() or bursts.lacks_invalidation(burst, seen):
                print(f'seed {seed}: {burst}\n  is impossible: {seen}'.replace(LARGE, '...'))
                return False
            self.done.update(bursts=1, late_pops=int(not is_possible(may_ask_later=False)))
        return True

    def check_dialog(self, seed):
        """Return whether the dialog of this seed has shown no difference."""
        def port_of(name):
            if self.is_direct:
                return self.direct_node(seed).port
            if self.may_move and name == 'operator':
                return self.leader.port  # a move would lose the reply to a change of users
            gateway = dice.choice(self.gateways or [self.gateway])
            lines.append(f'{name} connects to {gateway.label}')
            return gateway.port

        dice, lines = random.Random(seed), []
        steps = dialogs.generate(seed, self.may_move)
        if self.is_at_follower(seed):
            steps = dialogs.without_stale_reads(steps)
        failing = self.may_move and dice.choice([s for s in steps if s[0] in dialogs.APPS])
        for server in self.node, self.redis, *self.cluster.nodes, self.gateway, *self.gateways:
            until(lambda: server.call('PUBSUB', 'NUMPAT') == 0, 'the last subscriber has left')
        with (dialogs.Stage(lambda _: self.node.port) as node,
              dialogs.Stage(lambda _: self.redis.port) as redis):
            wanted = [(node.run(*step), redis.run(*step)) for step in steps]
        with dialogs.Stage(port_of, is_grouped=True) as gateways:
            for step, (alone, real) in zip(steps, wanted):
                fault = step is failing and self.plan_failover(dice.random() * self.pipeline_s)
                grouped = gateways.run(*step, fault)
                lines.append(f'{step[0]}: ' + '; '.join(map(' '.join, step[1])))
                if fault:
                    lines.append('the leader is killed')
                    gateways.clients.pop('operator')
                if len(grouped) == len(alone):
                    lost = self.may_move and any(str(got).startswith('-CLUSTERDOWN')
                                                 for _, got in grouped)
                    grouped = [(command, as_allowed(command, got, right, lost))
                               for (command, got), (_, right) in zip(grouped, alone)]
                old, real = ([(c, in_any_version(c, r)) for c, r in seen] for seen in (alone, real))
                if self.is_at_follower(seed):
                    alone = [(c, dialogs.on_follower(c, r)) for c, r in alone]
                found = [*differences({'grouped': {'step': grouped}, 'alone': {'step': alone}}),
                         *differences({'alone': {'step': old}, 'Redis': {'step': real}})]
                self.done.update(steps=1)
                if found:
                    print('\n  '.join([f'seed {seed}, dialog:', *lines, *found]))
                    return False
        return True


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('programs', nargs=2, type=Path, help='concordctl and concordkv')
    parser.add_argument('--seed', type=int, default=1, help='the first seed')
    parser.add_argument('--runs', type=int, default=30, help='the least number of seeds')
    parser.add_argument('--seconds', type=int, default=0, help='the least duration')
    modes = parser.add_mutually_exclusive_group()
    for mode, text in MODES.items():
        modes.add_argument(f'--{mode}', dest='mode', action='store_const', const=mode, help=text)
    args = parser.parse_args()
    expect(''.join(f'- {line}\n' for line in ALLOWED) in MANUAL.read_text(),
           f'{MANUAL} has another list of differences')
    programs = [str(path.resolve()) for path in args.programs]
    # On a busy machine too, only the test changes the leader.
    options = ['--script-timeout-ms', '1m', '--request-timeout-ms', '1m',
               '--election-timeout-min-ms', '1m', '--election-timeout-ms', '2s']
    os.environ['CONCORDKV_REPLACE_SICK_LEADER'] = 'no'  # a variable, which older nodes ignore
    with (Cluster(*programs, 3, *options, delay_s=ZONE_S * (args.mode in FAR_MODES)) as cluster,
          Cluster(*programs, 1, *options) as single):
        if args.mode == 'across':
            across.hide_members(cluster)
        elif args.mode == 'nearest':
            across.make_zones(cluster)
        test = Test(cluster.start(), single.start(), args.mode)
        if args.mode in FAR_MODES:
            across.check_counting(test.gateways, lambda: test.failovers and test.plan_failover(0)())
        end, done = time.monotonic() + args.seconds, test.done
        while done['seeds'] < args.runs or (time.monotonic() < end and not done['failed']):
            seed = args.seed + done['seeds']
            results = test.check_program(seed), test.check_bursts(seed), test.check_dialog(seed)
            done.update(failed=int(not all(results)), seeds=1)
            if done['seeds'] % 200 == 0:
                print(dict(done), flush=True)
        done['batches'] = sum(g.metric('batches_total') for g in (test.gateway, *test.gateways))
        done.update(count_far_paths(cluster.nodes))
        print(dict(done))
        if args.mode == 'across':
            across.check(cluster.nodes, test.leader, test.gateways)
        elif args.mode not in ('nearest', 'direct'):
            test.check_idle_waiter()
            test.check_follower()
            test.check_failover()
            test.check_watch('leader')
        if args.mode not in ('across', 'direct'):
            test.check_watch('follower')
    needed = [*FAR_PATHS] * (args.mode in FAR_MODES) + ['failovers'] * test.failovers
    needed += ['late_pops'] + ['batches'] * (not test.is_direct)
    if done['seeds'] >= parser.get_default('runs') and not test.may_move:
        needed += 'jobs', 'kills'
    missing = [name for name in needed if not done[name]]
    expect(done['seeds'] < RUNS_MIN or not missing, f'the run is invalid without {missing}')
    return done['failed'] > 0


if __name__ == '__main__':
    sys.exit(main())
