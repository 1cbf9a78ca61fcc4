"""Families of `run.py breadth`: the verbs of concordctl beside the tools of Redis, and
concordkv-bench beside redis-benchmark. A row counts the tool and its server."""
import gzip
import json
import os
import re
import shutil
import signal
import time
from typing import Any, Callable, Optional

from breadth_case import Family, Step, joined, many, nothing
from breadth_sides import Side, until
from common import Words, testbed

Files = dict[str, Callable[[], bytes]]  # the content of data.FORMAT, by format
CHECK_RDB = 'redis-check-rdb data.rdb'


def command_line(side: Side, ours: str, theirs: str) -> Words:
    """`ours` are arguments of concordctl. `theirs` are those of redis-cli, or a line for another
    program of Redis. A line with a pipe runs in a shell, with the port in place of PORT."""
    if not side.is_redis:
        is_offline = ours.startswith(('inspect', 'verify')) or '--data-dir' in ours
        return [side.servers.programs / 'concordctl', *(() if is_offline else ('-p', side.port)),
                *ours.split()]
    if ' | ' in theirs:
        return ['sh', '-c', theirs.replace('PORT', str(side.port))]
    return [*(() if theirs.startswith('redis-') else ('redis-cli', '-p', side.port)),
            *theirs.split()]


def add_verb(f: Family, name: str, ours: str, theirs: str, n_ops: int = 1, *,
             result: Callable[[Side, bytes], object] = lambda side, output: None,
             our_input: Optional[str] = None, their_input: Optional[str] = None,
             **fields: Any) -> None:
    def turn(side: Side, _: int) -> object:
        words = command_line(side, f.expand(ours), f.expand(theirs))
        return result(side, side.run(words, their_input if side.is_redis else our_input))
    fields = {'n_rounds': 3 if f.times == 1 else 1, 'warms_up': False, 'prepare': nothing, **fields}
    f.custom(name, turn, n_ops, has_gateway=False, **fields)


def add_bulk_verbs(f: Family, n: int, commands: list[str], tables: Files) -> Step:
    """Add the verbs that move all data. The commands make n records, which are strings if there
    are tables. Returns a step that sends them again."""
    samples = [command.split()[1] for command in f.random.sample(commands, 20)]
    probe = f.encode(['DBSIZE', *(f'{"GET" if tables else "TYPE"} {key}' for key in samples)])
    parts = [f.encode(commands[i:i + 1000]) for i in range(0, len(commands), 1000)]
    f.fills += parts

    def write_files(side: Side) -> None:
        folder = side.servers.folder
        if side.is_redis and not (folder / 'data.rdb').exists():
            side.run(command_line(side, '', '--rdb data.rdb'))
        if not side.is_redis and not (folder / 'kept').exists():
            for verb in 'backup kept', 'export data.jsonl':
                side.run(command_line(side, f'{verb} --quiet', ''))
            (folder / 'data.resp').write_bytes(b''.join(parts))
            for kind, content in tables.items():
                (folder / f'data.{kind}').write_bytes(content())

    def removal(name: str) -> Step:
        return lambda side: shutil.rmtree(side.servers.folder / name, ignore_errors=True)

    def add_load(name: str, ours: str) -> None:
        add_verb(f, name, f'{ours} --quiet', '--pipe', n, their_input='data.resp', sends='IMPORT',
                 setup=write_files, prepare=f.sender('FLUSHALL'),
                 result=lambda side, _: side.main.pipeline(probe))
    add_verb(f, 'inspect-log', 'inspect log n1',
             'redis-check-aof redis/appendonlydir/appendonly.aof.manifest', n)
    for kind in 'jsonl', 'resp', 'rdb', *(('tsv', 'csv', 'json') if tables else ()):
        add_verb(f, f'export-{kind}', f'export out.{kind} --format {kind} --quiet',
                 '--rdb out.dump', n)
    add_verb(f, 'backup', 'backup new --quiet', '--rdb out.dump', n, prepare=removal('new'))
    add_verb(f, 'verify', 'verify kept', CHECK_RDB, n, setup=write_files)
    add_verb(f, 'inspect-snapshot', 'inspect snapshot n1', CHECK_RDB, n, setup=write_files)
    add_verb(f, 'restore-to-folder', 'restore kept --quiet --data-dir restored --cluster-name new '
             f'--initial-cluster 1={testbed.HOST}:7001', CHECK_RDB, n, setup=write_files,
             prepare=removal('restored'))
    add_load('restore-online', 'restore kept --online')
    add_load('import-resp', 'import data.resp' + ('' if tables else ' --format aof'))
    for kind in 'rdb', 'jsonl', *tables:
        add_load(f'import-{kind}', f'import data.{kind}')
    return lambda side: [side.main.pipeline(part) for part in parts]


def ctl(f: Family) -> None:
    n = f.size(10000)
    records = [(f.expand(f'@{"b" if i % 10 else "a"}:{f.member(i)}'), f.text()) for i in range(n)]

    def table(separator: str) -> bytes:
        return ''.join(f'{key}{separator}{value}\n' for key, value in records).encode()

    def lines(side: Side, output: bytes) -> list[bytes]:
        return sorted(output.split())

    def for_each(pattern: str, command: str) -> str:
        return (f'redis-cli -p PORT --scan --pattern "{pattern}" | '
                f'xargs -n 1000 redis-cli -p PORT {command}')
    add_verb(f, 'scan', 'scan', '--scan', n, result=lines)
    add_verb(f, 'scan-prefix', 'scan @a:', '--scan --pattern @a:*', n, result=lines)
    add_verb(f, 'scan-values', 'scan --values', for_each('@*', 'mget'), n)
    add_verb(f, 'usage', 'usage --quiet', '--memkeys', n)
    add_verb(f, 'keys', 'keys *', 'keys *', n)
    refill = add_bulk_verbs(f, n, [f'SET {key} {value}' for key, value in records], {
        'tsv': lambda: table('\t'), 'csv': lambda: table(','),
        'tsv.gz': lambda: gzip.compress(table('\t'), 1),
        'json': lambda: json.dumps([{'key': k, 'value': v} for k, v in records]).encode()})
    add_verb(f, 'del-prefix', 'del --prefix @b:', for_each('@b:*', 'del'), n, prepare=refill,
             result=lambda side, _: side.main.call('DBSIZE'))


def ctl_collections(f: Family) -> None:
    n, r = f.size(2000), f.random
    add_bulk_verbs(f, n, [command for i in range(n // 4) for command in (
        f'HSET @h{i} ' + joined(10, lambda j: f'{f.member(j)} {f.text(20)}'),
        f'SADD @s{i} {f.pick(10**6, 10)}',
        f'ZADD @z{i} ' + joined(10, lambda j: f'{r.uniform(0, 999):.3f} {f.member(j)}'),
        f'RPUSH @l{i} {f.pick(10**6, 10)}',
        f'XADD @x {i + 1}-0 body {f.text()}',
        f'ZADD @board {r.randrange(10**6)} {f.member(i)}')], {})


def add_listener(f: Family, name: str, ours: str, theirs: str, n: int,
                 event: Callable[[object], str], setup: Step = nothing) -> None:
    """Add a verb that prints n events."""
    first, last = f.encode(event('first')), f.encode(event('last'))
    parts = [f.encode([event(j) for j in range(i, min(i + 100, n))]) for i in range(0, n, 100)]

    def turn(side: Side, _: int) -> int:
        def has_printed(word: bytes) -> bool:
            with side.file('out').open('rb') as out:
                out.seek(max(0, os.fstat(out.fileno()).st_size - 300))
                return word in out.read()

        def listens() -> bool:
            side.main.pipeline(first)
            time.sleep(0.03)
            return has_printed(b'first')
        tool = side.start(command_line(side, f.expand(ours), f.expand(theirs)))
        until(listens, 'first event')
        for part in *parts, last:
            side.main.pipeline(part)
        until(lambda: has_printed(b'last'), 'last event')
        side.note_peak(tool)
        os.kill(tool.pid, signal.SIGTERM)  # terminate() could reap it, and lose its cost
        return len(re.findall(rb'event\d+', side.finish(tool, (0, 130, -signal.SIGTERM))))
    f.custom(name, turn, n, setup=setup, has_gateway=False, n_rounds=3, warms_up=False)


def add_top(f: Family, n: int) -> None:
    """Add top beside MONITOR, while n requests arrive. Both tools then stop."""
    parts = [f.encode([f'GET @k{j % 50}' for j in range(i, i + 100)]) for i in range(0, n, 100)]

    def turn(side: Side, _: int) -> None:
        tool = side.start(command_line(side, 'top --watch --interval 200ms', 'monitor'))
        until(lambda: b'flags=O' in side.main.pipeline(f.encode('CLIENT LIST')), 'monitor')
        for part in parts:
            side.main.pipeline(part)
        size = side.file('out').stat().st_size
        side.main.pipeline(parts[0])
        until(lambda: side.file('out').stat().st_size > size, 'report')
        side.note_peak(tool)
        os.kill(tool.pid, signal.SIGTERM)
        side.finish(tool, (0, 130, -signal.SIGTERM))
    f.custom('top', turn, n, has_gateway=False, n_rounds=3, warms_up=False)


def ctl_calls(f: Family) -> None:
    n, value = f.size(2000), f.text(f.size(100))
    f.fill([*many('RPUSH @l', 5 * n, f.member), f'SET @k {value}'])
    add_verb(f, 'put', f'put @k {value}', f'set @k {value}', n_rounds=9, warms_up=True)
    add_verb(f, 'get', 'get @k', 'get @k', n_rounds=9, warms_up=True,
             result=lambda side, output: output.strip())
    read = 'lrange @l 0 -1'
    add_verb(f, 'large-reply', read, read, 5 * n, n_rounds=3)
    add_verb(f, 'large-reply-json', f'{read} -o json', f'--json {read}', 5 * n, n_rounds=3)
    script = ''.join(f'hset @h {f.pick(n)} {i}\nhget @h {f.pick(n)}\n' for i in range(n // 40))
    add_verb(f, 'shell', 'shell', '', n // 20, our_input='script', their_input='script',
             setup=lambda side: (side.servers.folder / 'script').write_text(f.expand(script)))
    add_top(f, 5 * n)
    add_listener(f, 'subscribe', 'subscribe @c', 'subscribe @c', n,
                 lambda i: f'PUBLISH @c event{i}')
    add_listener(f, 'watch', 'watch @w', 'psubscribe __keyspace*:@w*', n,
                 lambda i: f'SET @w:event{i} {value[:50]}', lambda side: side.is_redis and
                 side.main.call('CONFIG', 'SET', 'notify-keyspace-events', 'K$'))


def bench(f: Family) -> None:
    """concordkv-bench runs for a time, so its cost is scaled to the requests of Redis."""
    n = f.size(10000)

    def add(name: str, *options: str) -> None:
        def turn(side: Side, _: int) -> None:
            if side.is_redis:
                side.run(f'redis-benchmark -p {side.port} -n {n // 2} -c 16 -P 8 -r 100 -d 100 '
                         '-t set,get -q'.split())
                return
            summary = side.finish(side.start([
                side.servers.programs / 'concordkv-bench', '-e', f'{testbed.HOST}:{side.port}',
                *f'--pipeline 8 --keys 100 --warm-up 0s --duration {n // 50}ms'.split(),
                '--seed', f.seed, '--summary', *options]), (0, 3))
            side.work = max([1, *map(int, re.findall(rb'Requests: (\d+) ok', summary))]) / n
        f.custom(name, turn, n, has_gateway=False, n_rounds=1, warms_up=False)
    add('load')
    add('load-with-report', '--out', 'results')


FAMILIES = ctl, ctl_collections, ctl_calls, bench
