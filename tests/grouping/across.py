"""What clients see of each other when their gateways use different nodes."""
import collections
import contextlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

from programs import CALL
from testbed import DelayedPort, expect, until
from ways import Client


def hide_members(cluster):
    """A gateway cannot leave its endpoint if the nodes advertise addresses that do not serve it.
    The addresses are those of the status pages, which the nodes then do not open."""
    for node in cluster.nodes:
        node.options += ['--advertise-client', node.http, '--listen-http', '']


def make_zones(cluster):
    """The nodes advertise delayed addresses, so only its endpoint is near a gateway."""
    for node in cluster.nodes:
        far = cluster.enter_context(DelayedPort(node.port))
        node.options += ['--advertise-client', far.address]


def uses(gateway, node):
    return gateway.info()['process_id'] == str(node.process.pid)


class Clients(contextlib.ExitStack):
    def __init__(self, gateways):
        super().__init__()
        self.gateways = gateways
        self.all = [self.connect(gateway) for gateway in gateways]
        self.all[0].call('FLUSHALL')

    def connect(self, gateway, *first):
        return self.enter_context(Client(gateway.port, *first))

    def block(self, gateway, line):
        """Return a client that waits, once all nodes know that."""
        worker = self.connect(gateway)
        worker.id = worker.call('CLIENT', 'ID')
        worker.send(line.split())
        until(lambda: all('flags=b' in c.call('CLIENT', 'LIST', 'ID', worker.id) for c in self.all),
              'each gateway lists the blocked client')
        # It is listed before its read barrier has ended. A later read of its node ends after that.
        self.all[self.gateways.index(gateway)].call('EXISTS', 'barrier')
        return worker


def check_order(clients):
    workers = [clients.block(gateway, 'BLPOP jobs 0') for gateway in 2 * clients.gateways]
    clients.all[0].many([c for i in range(6) for c in (['RPUSH', 'jobs', i], ['DEL', 'jobs'])])
    jobs = [int(worker.receive()[1]) for worker in workers]
    expect(jobs == [*range(6)], f'the workers have got {jobs}')


def check_chain(clients):
    for i, gateway in enumerate(2 * clients.gateways):
        clients.block(gateway, f'BLMOVE list{i} list{i + 1} LEFT LEFT 0')
    replies = clients.all[1].many([['RPUSH', 'list0', 'job'], ['LLEN', 'list0'], ['LPOP', 'list6']])
    expect(replies == [1, 0, 'job'], f'a pipeline has passed the moves: {replies}')


def check_subscribers(clients):
    client = clients.all[0]
    for n, gateway in enumerate(clients.gateways, 1):
        clients.connect(gateway, 'SUBSCRIBE', 'news')
        replies = client.many([['GET', 'k'], ['PUBLISH', 'news', ''], ['EVAL', 'return 0', 0]])
        expect(replies == [None, n, 0], f'of {n} subscribers, before a script: {replies}')
    replies = client.many([['PUBSUB', 'NUMSUB', 'news'], ['PUBSUB', 'CHANNELS'],
                           ['PUBLISH', 'news', ''], ['CLIENT', 'KILL', 'TYPE', 'pubsub']])
    expect(replies == [['news', 3], ['news'], 3, 3], f'of three subscribers: {replies}')


def check_cache(clients):
    cache = clients.connect(clients.gateways[0], 'HELLO', 3)
    cache.many([['CLIENT', 'TRACKING', 'ON'], ['GET', 'cached']])
    clients.all[1].call('SET', 'cached', 1)
    cache.call('DBSIZE')
    expect(cache.pushes == [['invalidate', ['cached']]], f'pushes: {cache.pushes}')


def check_idle_waiters(clients, leader):
    """Scripts need no entry if they change nothing, also while clients wait for their key.
    check_idle_waiter of grouping.py counts the syncs of the others."""
    workers = [clients.block(gateway, 'BLPOP idle 0') for gateway in clients.gateways]
    client, before = clients.all[0], int(leader.info()['raft_commit_index'])
    for _ in range(25):
        client.call('EVAL', CALL, 1, 'idle', 'LPOP', 'idle')
    n_entries = int(leader.info()['raft_commit_index']) - before
    expect(n_entries < 25, f'25 scripts took {n_entries} entries')
    for worker in workers:
        expect(client.call('CLIENT', 'UNBLOCK', worker.id) == 1, 'the worker was not found')
        expect(worker.receive() is None, 'the worker has got a job')


def check_frozen_waiter(clients, follower):
    """The node of the last gateway freezes, and does not stop the client that wakes its waiter."""
    clients.block(clients.gateways[-1], 'BLPOP jobs 0')
    follower.freeze()
    replies = clients.all[0].many(100 * [['RPUSH', 'jobs', 'job'], ['LPOP', 'jobs']])
    expect(replies == 100 * [1, 'job'], f'beside a frozen node: {replies}')


def check_counting(gateways, fault):
    """Two clients of each gateway count at once, with INCR and with a script, before and after a
    fault. So followers commit early, and scripts run behind entries that are not committed."""
    def count(gateway, command, numbers):
        with Client(gateway.port) as client:
            while not ends.is_set():
                numbers.append(client.call(*command))

    def await_counts():
        goals = [len(numbers) + 20 for numbers in counts]
        until(lambda: any(client.done() for client in clients) or
              all(len(numbers) >= goal for numbers, goal in zip(counts, goals)), 'all have counted')

    commands = ['INCR', 'count'], ['EVAL', CALL, 0, 'INCR', 'count']
    ends, counts = threading.Event(), [[] for _ in commands for _ in gateways]
    with ThreadPoolExecutor(len(counts)) as pool:
        clients = [pool.submit(count, *how, numbers)
                   for how, numbers in zip(itertools.product(gateways, commands), counts)]
        try:
            await_counts()
            fault()
            await_counts()
        finally:
            ends.set()
    for client in clients:
        client.result()
    total = int(gateways[0].call('GET', 'count'))
    expect(collections.Counter(itertools.chain(*counts)) == dict.fromkeys(range(1, total + 1), 1),
           f'the replies are not the numbers up to {total}: {counts}')
    expect(all(numbers == sorted(numbers) for numbers in counts), f'a count has fallen: {counts}')


def check(nodes, leader, gateways):
    for node, gateway in zip(nodes, gateways):
        expect(uses(gateway, node), f'{node} has no gateway')
    for order in itertools.permutations(gateways):
        with Clients(order) as clients:
            check_order(clients)
            check_chain(clients)
            check_subscribers(clients)
            check_cache(clients)
            check_idle_waiters(clients, leader)
    follower = next(node for node in nodes if node is not leader)
    with Clients([gateways[nodes.index(node)] for node in (leader, follower)]) as clients:
        check_frozen_waiter(clients, follower)
