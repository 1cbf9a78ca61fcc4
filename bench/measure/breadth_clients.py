"""Families of `run.py breadth`: subscribers, waiting clients, and connections."""
import time
from typing import Any, Callable, Optional

from breadth_case import N_PIPELINES, Commands, Family, Step, Turn, joined, nothing
from breadth_sides import Side


def crowd(f: Family, n: int, command: Callable[[int], str] = lambda i: 'PING', n_replies: int = 1,
          first: Commands = ()) -> Step:
    """A setup that connects n further clients, each with a command."""
    def setup(side: Side) -> None:
        if first:
            side.main.pipeline(f.encode(first))
        side.crowd = [side.connect() for _ in range(n)]
        for i, client in enumerate(side.crowd):
            client.write(f.encode(command(i)))
        for client in side.crowd:
            for _ in range(n_replies):
                client.reply()
    return setup


def delivery(f: Family, commands: Commands, end: str = 'last') -> Turn:
    """A turn whose commands cause messages to the crowd; the last message ends with `end`."""
    requests, mark = f.encode(commands), f.expand(end).encode() + b'\r\n'
    return lambda side, _: (side.main.pipeline(requests) +
                            b''.join(client.read_to(mark) for client in side.crowd))


def add_channels(f: Family, n: int) -> None:
    burst = [*(f'PUBLISH @news {f.text()}' for _ in range(19)), 'PUBLISH @news last']
    long_burst = burst[:-1] * (n // 10) + burst[-1:]
    patterns = f'PSUBSCRIBE @ne* {joined(5 * n, "@room{}.*".format)}'

    def add(name: str, commands: list[str], n_clients: int, subscribe: str = 'SUBSCRIBE @news',
            n_replies: int = 1) -> None:
        f.custom(name, delivery(f, commands), len(commands), commands,
                 setup=crowd(f, n_clients, lambda i: subscribe, n_replies))
    add('fan-out', burst, n)
    add('fan-out-large', [f'PUBLISH @news {f.text(30000)}last'], n)
    add('one-subscriber', long_burst, 1)
    add('many-patterns', burst, 1, patterns, 5 * n + 1)
    add('shard-fan-out', ['S' + command for command in burst], n, 'SSUBSCRIBE @news')

    def add_subscriptions(kind: str) -> None:
        names = joined(5 * n, lambda i: '@' + f.member(i))
        commands = f'{kind}SUBSCRIBE {names}; {kind}UNSUBSCRIBE {names}'
        requests = f.encode(commands)

        def turn(side: Side, _: int) -> bytes:
            side.main.write(requests)
            return side.main.read_to(b':0\r\n')
        f.custom(f'{kind.lower()}subscribe-many', turn, sends=commands)
    for kind in '', 'P', 'S':
        add_subscriptions(kind)


def add_tracking(f: Family, writes: list[str], n: int) -> None:
    f.custom('tracking-broadcast', delivery(f, writes[-20:], '@last'), 20, same=None,
             setup=crowd(f, n, lambda i: 'HELLO 3; CLIENT TRACKING ON BCAST PREFIX @', 2))
    reads = f.encode([f'GET {write.split()[1]}' for write in writes])
    invalidate = delivery(f, writes, '@last')

    def read_and_invalidate(side: Side, number: int) -> object:
        for client in side.crowd:
            client.pipeline(reads)
        return invalidate(side, number)
    f.custom('tracking', read_and_invalidate, n + 1, same=None,
             setup=crowd(f, 5, lambda i: 'HELLO 3; CLIENT TRACKING ON', 2))


def add_waiters(f: Family, n: int) -> None:
    def wake(side: Side, waits: list[bytes], wakes: bytes) -> list[Any]:
        for client, request in zip(side.crowd, waits):
            client.write(request)
        time.sleep(0.005 + n / 10000)  # until they all wait
        side.main.pipeline(wakes)
        return [client.reply() for client in side.crowd]

    def add(name: str, wait: Callable[[int], str], writes: list[str], first: Commands = ()) -> None:
        waits, wakes = [f.encode(wait(i)) for i in range(n)], f.encode(writes)
        f.custom(name, lambda side, _: len(wake(side, waits, wakes)), n, wait(0),
                 setup=crowd(f, n, first=first), prepare=nothing)
    add('blpop', lambda i: 'BLPOP @q 0', [f'RPUSH @q {f.text()}'] * n)
    add('blmove-own-keys', lambda i: f'BLMOVE @q{i} @done LEFT RIGHT 0',
        [f'RPUSH @q{i} {f.text()}' for i in range(n)])
    add('bzpopmin', lambda i: 'BZPOPMIN @z 0', [f'ZADD @z {i} {i}' for i in range(n)])
    add('xreadgroup-block', lambda i: f'XREADGROUP GROUP g c{i} COUNT 1 BLOCK 0 NOACK STREAMS @x >',
        [f'XADD @x * body {f.text()}'] * n, 'XGROUP CREATE @x g $ MKSTREAM')

    def follow(side: Side, number: int) -> list[Any]:
        key = f'@feed{side.run_id}'
        return wake(side, [f.encode(f'XREAD BLOCK 0 STREAMS {key} {number}-0')] * n,
                    f.encode(f'XADD {key} {number + 1}-0 body {"@" * 10}'))
    f.custom('xread-block', follow, n, setup=crowd(f, n), prepare=nothing)


def messages(f: Family) -> None:
    n = f.size(20)
    writes = [*(f'SET @k{i} {i}' for i in range(n)), 'SET @last 1']
    add_channels(f, n)
    add_tracking(f, writes, n)
    add_waiters(f, n)
    f.custom('keyspace-events', delivery(f, [*writes[:-1], 'DEL @k0'], 'del'), n + 1,
             setup=crowd(f, 1, lambda i: 'PSUBSCRIBE __keyspace*',
                         first='CONFIG SET notify-keyspace-events KA'))


def bystanders(f: Family) -> None:
    """Plain requests, while many other clients wait for something else."""
    n = f.size(100)
    work = [f.encode(f'SET @k{i} {f.text()}; RPUSH @q {i}; LPOP @q; PUBLISH @nobody {i}') * 5
            for i in range(N_PIPELINES)]

    def waiting(command: Callable[[int], str]) -> Step:
        def setup(side: Side) -> None:
            crowd(f, n)(side)
            for i, client in enumerate(side.crowd):
                client.write(f.encode(command(i)))
            time.sleep(0.1)
        return setup

    def add(name: str, command: Callable[[int], str]) -> None:
        f.custom(name, lambda side, number: side.main.pipeline(work[number % N_PIPELINES]), 20,
                 setup=waiting(command))
    add('blocked', lambda i: f'BLPOP @q{i} @other{i} 900')
    add('blocked-on-streams', lambda i: f'XREAD BLOCK 0 STREAMS @x{i} $')
    add('watching', lambda i: f'WATCH @w{i} @v{i}')
    add('subscribed', lambda i: f'SUBSCRIBE @c{i} @d{i}')
    add('tracking', lambda i: 'HELLO 3; CLIENT TRACKING ON; MGET ' +
        joined(20, lambda j: f'@t{i}.{j}'))
    add('tracking-prefixes', lambda i: f'HELLO 3; CLIENT TRACKING ON BCAST PREFIX @tenant{i}:')
    subscribers = waiting(lambda i: f'SUBSCRIBE @c{i}')
    f.add('pubsub-numsub', 'PUBSUB NUMSUB @c1 @c2', 10, setup=subscribers)
    f.add('pubsub-channels', 'PUBSUB CHANNELS', 1, setup=subscribers, same='sorted')

    def poll(side: Side, _: int) -> list[Any]:
        for i, client in enumerate(side.crowd):
            client.write(f.encode(f'BRPOP @idle{i % 5} 0.05'))
        return [client.reply() for client in side.crowd]
    f.custom('timeouts', poll, n // 2, setup=crowd(f, n // 2), prepare=nothing, n_rounds=3)


def add_visit(f: Family, name: str, commands: str) -> None:
    requests = f.encode(commands)

    def turn(side: Side, _: int) -> Optional[bytes]:
        with side.visit() as client:
            client.write(requests)
            replies: list[Optional[bytes]] = [client.reply() for _ in commands.split(';')]
        return replies[-1]
    f.custom(name, turn)


def add_page(f: Family) -> None:
    f.fill([f'SET @page {f.text(f.size(500))}; SET @large {f.text(f.size(50000))}'])
    add_visit(f, 'connect-for-each-request', 'GET @page')


def plain(f: Family) -> None:
    n = f.size(20)
    add_page(f)
    add_visit(f, 'connect-with-hello', 'HELLO 3; CLIENT SETNAME web; SELECT 0; GET @page')
    f.add('info', 'INFO', 1, same=None, setup=crowd(f, n))
    f.add('client-list', 'CLIENT LIST', 1, same=None, setup=crowd(f, n))
    f.add('ping', 'PING', n)
    f.add('command', 'COMMAND', 1, same=None)


def password(f: Family) -> None:
    f.password = f.text(24)
    add_page(f)
    rules, secret = joined(f.size(5), '~@area{}:*'.format), f.text(24)
    f.add('acl-patterns', 'GET @page', 50, has_gateway=False,
          first=f'ACL SETUSER app reset on >{secret} {rules} ~@page +get +echo; AUTH app {secret}')


def tls(f: Family) -> None:
    f.has_tls, f.password = True, f.text(24)
    add_page(f)
    f.add('get', 'GET @page', 20)
    f.add('get-large', 'GET @large')
    f.add('set-large', f'SET @large {f.text(f.size(50000))}', 1)


FAMILIES = messages, bystanders, plain, password, tls
