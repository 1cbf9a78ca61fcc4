#!/usr/bin/python3
"""The mirrors and elections of examples/, in Python and Go, and the fenced lock of
docs/REVISIONS.md, on a cluster whose leader is killed. examples.sh starts it.

  examples_failover.py CONCORDCTL CLUSTER_DIR ENDPOINTS GO_FOLDER
"""
import contextlib
import json
import re
import signal
import subprocess
import sys
import uuid
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / 'examples'))
sys.path.append(str(ROOT / 'tests/lib'))
from cluster import Cluster  # noqa: E402
from testbed import until  # noqa: E402

CTL, DIR, ENDPOINTS, GO_FOLDER = sys.argv[1:]
PREFIX = 'config[1]/'  # not a pattern
programs = []


class Program:
    def __init__(self, language, name, *arguments):
        self.out, self.log = (Path(DIR, f'{name}-{len(programs)}.{end}') for end in ('out', 'log'))
        command = ([sys.executable, '-B', ROOT / f'examples/{name}.py'] if language == 'python'
                   else [Path(GO_FOLDER, name)])
        with self.out.open('w') as out, self.log.open('w') as log:
            self.process = subprocess.Popen([*command, *arguments, *nodes], stdout=out, stderr=log)
        programs.append(self)

    def lines(self):
        assert self.process.poll() is None, f'{self.out.stem} has exited'
        return self.out.read_text().split('\n')[:-1]

    def await_log(self, text):
        until(lambda: text in self.log.read_text(), f'{self.out.stem} logs "{text}"')

    def fences(self):
        return [int(line.split()[-1]) for line in self.lines() if 'fence' in line]

    def await_fence(self, above):
        until(lambda: max(self.fences(), default=0) > above, f'a fence is above {above}')
        fences = self.fences()
        assert fences == sorted(set(fences))
        return fences[-1]

    @contextlib.contextmanager
    def paused(self):
        self.process.send_signal(signal.SIGSTOP)
        status = Path(f'/proc/{self.process.pid}/status')
        until(lambda: 'State:\tT' in status.read_text(), 'it is paused')
        yield
        self.process.send_signal(signal.SIGCONT)


def write(*words):
    return store.call('ONCE', uuid.uuid4().hex, *words)


def await_equal(mirrors):
    keys = [key for key in store.call('KEYS', '*') if key.startswith(PREFIX)]
    wanted = {key: store.call('GET', key) for key in keys if store.call('TYPE', key) == 'string'}
    assert wanted
    for program in mirrors:
        until(lambda: [json.loads(line) for line in program.lines()[-1:]] == [wanted],
              f'{program.out.stem} has {wanted}')


def write_some(name):
    for i in range(20):
        write('SET', f'{PREFIX}{name}{i % 7}', f'{name} {i}')
        write('DEL', f'{PREFIX}{name}{i % 5}')


def check_killed_leader(mirrors):
    """All programs are connected to the leader. Return the candidates and the last fence."""
    first = Program('python', 'election', 'chief', 'first')
    fence = first.await_fence(0)
    second = Program('go', 'election', 'chief', 'second')
    write_some('before')
    subprocess.run([CTL, 'local', 'kill', '--dir', DIR, 'leader'], check=True)
    write_some('after')
    await_equal(mirrors)
    revision = store.call('REVISION', 'chief')
    until(lambda: store.call('REVISION', 'chief') > revision, 'the lease is renewed')
    first.process.terminate()
    assert first.process.wait(60) == 0
    return second, second.await_fence(fence)


def check_paused_candidates(leading, fence):
    """A deletion stands for the expiry of the lease."""
    waiting = Program('python', 'election', 'chief', 'third')
    for _ in ('go', 'python'):
        with leading.paused():
            write('DEL', 'chief')
            fence = waiting.await_fence(fence)
        until(lambda: 'no longer leading' in leading.lines(), 'the leadership ends')
        leading, waiting = waiting, leading


def check_mirrors_start_again(mirrors):
    write('SET', f'{PREFIX}brief', 'x', 'PX', 50)
    write('RPUSH', 'list', 'x')
    write('RENAME', 'list', f'{PREFIX}after6')
    until(lambda: not store.call('EXISTS', f'{PREFIX}brief'), 'the key expires')
    await_equal(mirrors)
    with mirrors[0].paused(), mirrors[1].paused():
        write('SET', f'{PREFIX}early', 'ends a CHANGES that waits')
        for i in range(40):  # several times --changes-bytes
            write('SET', f'{i}:' + 'x' * 16000, 'x')
        write('DEL', f'{PREFIX}early')
        write('SET', f'{PREFIX}late', 'x')
    await_equal(mirrors)
    for program in mirrors:
        program.await_log('again: compacted')
    write('FLUSHDB')
    write('SET', f'{PREFIX}new', 'x')
    await_equal(mirrors)


def check_lock_of_the_manual():
    lock = {}
    exec(re.search(r'```python\n(def acquire.*?)```', (ROOT / 'docs/REVISIONS.md').read_text(),
                   re.S)[1], lock)

    def acquire():
        token = uuid.uuid4().hex  # the same in each try
        return store.run(lambda node: lock['acquire'](node, token))

    old = acquire()
    assert old and acquire() is None
    write('DEL', 'lock')
    new = acquire()
    assert new > old
    store.run(lambda node: lock['release'](node, old))
    assert store.call('EXISTS', 'lock')
    store.run(lambda node: lock['release'](node, new))
    assert not store.call('EXISTS', 'lock')


leader = subprocess.check_output([CTL, 'leader', '--address', '--endpoints', ENDPOINTS],
                                 text=True).strip()
nodes = sorted(ENDPOINTS.split(','), key=lambda node: node != leader)
store = Cluster(nodes)
try:
    write('MSET', f'{PREFIX}old', 'x', 'config1/other', 'x')
    both = [Program(language, 'mirror', PREFIX) for language in ('python', 'go')]
    await_equal(both)
    check_paused_candidates(*check_killed_leader(both))
    check_mirrors_start_again(both)
    check_lock_of_the_manual()
finally:
    for program in programs:
        program.process.kill()
        program.process.wait()
        print(program.out.stem, program.out.read_text()[-300:], program.log.read_text(), sep='\n')
