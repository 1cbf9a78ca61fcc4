#!/usr/bin/python3
"""Nodes with default options on small volumes. Arguments: concordctl, concordkv, [--seed N] ...

Each seed draws the sizes of the volume, the data and the values, and a load. No write may fail
while the data take less than SHARE of the volume. The run then fills the volume, empties it, and
compares the keys with a model. The volumes are tmpfs; exit code 77: mounts are not permitted."""
import argparse
import contextlib
import os
import random
import re
import subprocess
import sys
import time
from pathlib import Path

from testbed import Cluster, Connection, Gateway, Node, Redis, Refusal, expect, until

MIB = 1 << 20
SHARE = 0.3  # docs/reference/DISKS.md states it
RETRY_S = 5  # of a snapshot that had no space; docs/reference/DISKS.md states it
KEY_BYTES = 64 + 8  # what a key counts in addition to its value
UNSHARE = ['unshare', '--map-root-user', '--mount']


class DefaultNode(Node):
    DEFAULTS = ('--segment-bytes', '64m', '--request-timeout-ms', '50s',
                '--election-timeout-ms', '2s')


class Dropin(Node):
    def command(self, *options):
        return [*map(str, (Path(self.program).with_name('concordkv-dropin'), '--dir', self.dir,
                           '--bind', '127.0.0.1', '--port', self.port, *options))]


class Bytes(Connection):
    string = staticmethod(bytes)


def mount(cluster, folder, size):
    folder.mkdir()
    subprocess.run(['mount', '-t', 'tmpfs', '-o', f'size={size}', 'small', folder], check=True)
    cluster.callback(subprocess.run, ['umount', '--lazy', folder], check=True)


def free_needed_space(nodes):
    """Follow the advice of docs/reference/DISKS.md. False: no node has asked for space."""
    needs = {node: int(found[-1]) for node in nodes
             if (found := re.findall(r'snapshot_delayed .*need_bytes=(\d+)', node.logged()))}
    for node, size in needs.items():
        filler = node.dir / 'filler'
        os.truncate(filler, max(0, filler.stat().st_size - size - MIB))
    time.sleep(RETRY_S * bool(needs))
    return bool(needs)


class Run:
    def __init__(self, seed, mibs):
        self.dice = dice = random.Random(seed)
        self.volume = dice.choice(mibs) * MIB
        self.n_nodes = dice.choice((1, 3))
        self.n_large = int(self.n_nodes > 1 and dice.random() < 0.4)  # disks without a limit
        self.value_bytes = dice.choice((100, 1000, 20000, 300000))
        self.noise = dice.choice((0.05, 0.5, 1, 1))
        self.share = dice.choice((0.02, 0.15, SHARE, SHARE))
        self.pipeline = dice.choice((1, 16, 200) if self.value_bytes > 1000 else (50, 500))
        self.has_gateway, self.restarts, self.has_filler, self.flushes = (
            dice.random() < 0.4 for _ in range(4))
        self.model = {}

    def __str__(self):
        return ' '.join(f'{name}={value}' for name, value in vars(self).items()
                        if isinstance(value, (int, float)))

    def value(self, size, noise):
        return self.dice.randbytes(int(size * noise)).ljust(size, b'.')

    def set_all(self, pairs):
        """Return the refusals."""
        self.client.send(*(('SET', *pair) for pair in pairs))
        replies = [self.client.receive() for _ in pairs]
        self.model.update(pair for pair, reply in zip(pairs, replies) if reply == b'OK')
        return [reply for reply in replies if reply != b'OK']

    def overwrite(self, n_bytes):
        """Write each key once, and then random ones."""
        size = self.value_bytes + KEY_BYTES
        n_keys = max(1, int(self.volume * self.share) // size - 1)
        for first in range(0, n_keys + n_bytes // size, self.pipeline):
            refusals = self.set_all([
                (f'k{i if i < n_keys else self.dice.randrange(n_keys)}',
                 self.value(self.value_bytes, self.noise))
                for i in range(first, first + self.pipeline)])
            expect(not refusals, f'write {first} to {n_keys} keys gets {refusals[:1]}')

    def fill(self):
        size = max(self.value_bytes, 2000)
        n = max(1, min(self.pipeline, self.volume // 50 // size))
        for first in range(0, self.volume // size, n):
            refusals = self.set_all([(f'f{i}', self.value(size, 1))
                                     for i in range(first, first + n)])
            if refusals:
                expect(all(str(r).startswith('NOSPACE') for r in refusals), refusals)
                data = sum(len(value) + KEY_BYTES for value in self.model.values())
                return expect(data + n * size > SHARE * self.volume, f'full at {data} bytes')
        return expect(False, 'the volume holds more than its size')

    def delete_all(self, keys):
        """Return the refused keys."""
        self.client.send(*(('DEL', key) for key in keys))
        replies = [self.client.receive() for _ in keys]
        expect(all(r == 1 or str(r).startswith('NOSPACE') for r in replies), replies)
        return [key for key, reply in zip(keys, replies) if reply != 1]

    def delete(self, keys, filled=()):
        """`filled` has the nodes whose volume another program has filled."""
        self.dice.shuffle(keys)
        n = max(self.pipeline, len(keys) // 500)
        for first in range(0, len(keys), n):
            refused = self.delete_all(keys[first:first + n])
            if refused and free_needed_space(filled):
                refused, filled = self.delete_all(refused), []
            expect(not refused, f'deletion {first} of {len(keys)} gets NOSPACE')

    def compare(self):
        expect(self.client.call('DBSIZE') == len(self.model), 'the number of keys differs')
        for key in self.dice.sample(list(self.model), min(50, len(self.model))):
            expect(self.client.call('GET', key) == self.model[key], f'{key} differs')

    def connect(self, cluster):
        cluster.start()
        if self.n_nodes > 1:
            # A full leader may be handing over already.
            until(lambda: cluster.ctl.run('leader transfer 1', code=None).returncode == 0,
                  'node 1 gets the leadership')
        entrance = Gateway(cluster) if self.has_gateway else cluster.nodes[0]
        self.client = cluster.enter_context(Bytes(entrance.port))

    def restart(self, cluster):
        for node in cluster.nodes:
            node.kill()
        self.connect(cluster)
        self.compare()

    def mount(self, cluster):
        small = cluster.nodes[self.n_large:]
        for node in small:
            mount(cluster, node.dir, self.volume)
        return small

    def play(self, cluster):
        small = self.mount(cluster)
        self.connect(cluster)
        for _ in range(60):
            self.overwrite(self.volume // 2)
            if int(small[0].info()['compactions']) >= 2:
                break
        else:
            expect(False, 'the load has caused too few snapshots')
        self.fill()
        if self.restarts:
            self.restart(cluster)
        fillers = [node.dir / 'filler' for node in small if self.has_filler]
        for filler in fillers:  # another program takes the rest
            with contextlib.suppress(OSError):
                filler.write_bytes(bytes(self.volume))
        if self.flushes:
            self.client.call('FLUSHALL')
        for filler in fillers:
            os.truncate(filler, max(0, filler.stat().st_size - MIB))
        self.delete(list(self.model) * (not self.flushes), small * self.has_filler)
        self.model = {}
        for filler in fillers:
            os.truncate(filler, min(filler.stat().st_size, self.volume // 2))
        until(lambda: not self.set_all([('again', b'1')]), 'writes resume')
        for filler in fillers:
            filler.unlink()
        until(lambda: all(node.info()['log_no_space'] == '0' for node in cluster.nodes),
              'each node has space')
        until(lambda: not self.set_all([('again', b'2')]), 'the leader has learned of it')
        self.overwrite(0)
        self.restart(cluster)


def test_worker_and_script_on_a_full_volume(cluster):
    """A job can be moved and recorded, and a script is judged by what it does."""
    run = Run(0, [10])
    run.n_nodes, run.n_large, run.has_gateway, run.value_bytes = 1, 0, False, 20000
    node, = run.mount(cluster)
    run.connect(cluster)
    call = run.client.call
    call('RPUSH', 'queue', 'a', 'b')
    call('ONCE', 'token', 'INCR', 'n')
    run.fill()
    until(lambda: node.info()['log_no_space'] == '1', 'the node reports it')
    expect('the disk is full' in cluster.ctl.run('doctor', code=3).stdout, 'doctor finds nothing')
    expect(call('LMOVE', 'queue', 'taken', 'LEFT', 'LEFT') == b'a', 'the job was not moved')
    expect(call('ZADD', 'retry', 1, 'a') == 1, 'the job was not recorded')
    expect(call('ONCE', 'token', 'INCR', 'n') == 1, 'the reply was not repeated')
    expect(call('EVAL', "return redis.call('DEL', 'taken')", 0) == 1, 'the script deletes nothing')
    run.client.send(('EVAL', "return redis.call('SET', 'new', 1)", 0), ('EXISTS', 'new'))
    refusal, exists = run.client.receive(), run.client.receive()
    expect(isinstance(refusal, Refusal) and 'NOSPACE' in str(refusal) and not exists, refusal)
    call('FLUSHALL')
    expect(not run.set_all([('new', b'1')]), 'the write after FLUSHALL is refused')


def test_pipeline_of_trials_fills_the_volume(cluster):
    """Together the requests exceed the space, so none may wait for those behind it."""
    run = Run(0, [10])
    run.n_nodes, run.n_large, run.has_gateway = 1, 0, False
    run.mount(cluster)
    run.connect(cluster)
    run.client.send(*(('ONCE', f't{i}', 'SET', i, run.value(200000, 1)) for i in range(30)))
    replies = [run.client.receive() for _ in range(30)]
    refusals = [reply for reply in replies if reply != b'OK']
    expect(0 < len(refusals) < 30 and all('NOSPACE' in str(r) for r in refusals), replies)
    expect(run.client.call('DBSIZE') == 30 - len(refusals), 'the number of keys differs')


def test_copies_that_exceed_the_volume_can_be_deleted(cluster):
    """The request is short, so it is accepted. No snapshot fits before half of the deletions."""
    run = Run(0, [10])
    run.n_nodes, run.n_large, run.has_gateway = 1, 0, False
    node, = run.mount(cluster)
    run.connect(cluster)
    keys = [f'k{i}' for i in range(400)]
    run.client.call('SET', 'source', run.value(50000, 1))
    run.client.send(('MULTI',), *(('COPY', 'source', key) for key in keys), ('EXEC',))
    expect([run.client.receive() for _ in range(len(keys) + 2)][-1] == [1] * len(keys), 'no copies')
    until(lambda: node.info()['log_no_space'] == '1', 'the node is full')
    run.pipeline = 1
    run.delete(keys)
    until(lambda: not run.set_all([('again', b'1')]), 'writes resume')


def test_small_follower_returns_after_deletions(cluster):
    run = Run(0, [10])
    run.n_nodes, run.n_large, run.has_gateway = 3, 2, False
    small, = run.mount(cluster)
    run.connect(cluster)
    for i in range(200):
        expect(not run.set_all([(f'k{i}', run.value(100000, 1))]), 'the majority refuses a write')
    until(lambda: small.info()['log_no_space'] == '1', 'the follower is full')
    run.delete([f'k{i}' for i in range(195)])
    until(lambda: small.info()['db0'].startswith('keys=5,'), 'the follower has caught up')


def steady_run(share):
    """Three nodes with 16 MiB each, of which data that do not compress take this share."""
    run = Run(0, [16])
    run.n_nodes, run.n_large, run.has_gateway = 3, 0, False
    run.share, run.value_bytes, run.noise, run.pipeline = share, 20000, 1, 10
    return run


def test_follower_has_space_for_the_chain_of_the_leader(cluster):
    """Both have taken deltas that are together as large as the data."""
    run = steady_run(0.28)
    away = run.mount(cluster)[2]
    run.connect(cluster)
    run.overwrite(0)
    for nodes in cluster.nodes, cluster.nodes[:2], cluster.nodes[:2]:
        for _ in range(5):
            keys = run.dice.sample(list(run.model), len(run.model) // 6)
            expect(not run.set_all([(key, run.value(20000, 1)) for key in keys]), 'a write fails')
            for node in nodes:
                node.call('CONCORDKV', 'COMPACT')
        away.kill()
    away.start().until_logged('snapshot_installed')
    cluster.ctl('wait-healthy --nodes 3 --same-hash')


def test_nodes_on_one_volume_refuse_no_write(cluster):
    run = steady_run(0.24)
    mount(cluster, cluster.dir / 'shared', 3 * run.volume)
    for node in cluster.nodes:
        node.dir = cluster.dir / 'shared' / node.label
    run.connect(cluster)
    run.overwrite(2 * run.volume)
    run.compare()


def test_rdb_files_leave_the_space_of_writes(cluster):
    node, = cluster.nodes
    run = steady_run(0.22)
    mount(cluster, node.dir, run.volume)
    with Redis(cluster.dir, '--dir', node.dir).start() as redis:
        run.client = cluster.enter_context(until(lambda: Bytes(redis.port)))
        run.overwrite(0)
        redis.call('SAVE')
    node.start()
    until(lambda: node.call('DBSIZE'), 'the file is imported')
    run.client = cluster.enter_context(Bytes(node.port))
    node.call('SAVE')
    node.until_logged('rdb_import_replaced')
    expect([path.name for path in node.dir.glob('dump*')] == ['dump.rdb'], 'a second file stays')
    run.overwrite(0)
    (node.dir / 'dump.rdb').unlink()
    run.share = SHARE
    node.call('CONCORDKV', 'COMPACT')  # the node measures the freed space
    run.overwrite(0)
    run.client.send(('SAVE',))
    reply = run.client.receive()
    expect(re.match(r'NOSPACE .* its 4\.8 MiB', str(reply)), reply)
    run.overwrite(0)


def test_volume_that_is_too_small_is_rejected(cluster):
    run = Run(0, [2])
    run.n_large = 0
    node, = run.mount(cluster)
    expect(node.start().process.wait(60) != 0 and 'use a larger volume' in node.last_line(),
           node.last_line())


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument('programs', nargs=2, type=os.path.abspath)
    parser.add_argument('--seed', type=int, default=1)
    parser.add_argument('--runs', type=int, default=4)
    parser.add_argument('--seconds', type=int, help='run for this long, also on larger volumes')
    args = parser.parse_args()
    if 'IN_MOUNT_NAMESPACE' not in os.environ:
        if subprocess.run([*UNSHARE, 'mount', '-t', 'tmpfs', 'small', '/mnt']).returncode != 0:
            sys.exit(77)
        os.execvpe('unshare', [*UNSHARE, sys.executable, *sys.argv],
                   {**os.environ, 'IN_MOUNT_NAMESPACE': '1'})
    for test in (test_worker_and_script_on_a_full_volume,
                 test_pipeline_of_trials_fills_the_volume,
                 test_copies_that_exceed_the_volume_can_be_deleted,
                 test_volume_that_is_too_small_is_rejected):
        with Cluster(*args.programs, 1, kind=DefaultNode) as cluster:
            test(cluster)
    for test in (test_small_follower_returns_after_deletions,
                 test_follower_has_space_for_the_chain_of_the_leader,
                 test_nodes_on_one_volume_refuse_no_write):
        with Cluster(*args.programs, 3, kind=DefaultNode) as cluster:
            test(cluster)
    with Cluster(*args.programs, 1, kind=Dropin) as cluster:
        test_rdb_files_leave_the_space_of_writes(cluster)
    end = time.monotonic() + (args.seconds or float('inf'))
    for seed in range(args.seed, args.seed + (10 ** 6 if args.seconds else args.runs)):
        run = Run(seed, (10, 13, 32, 100) if args.seconds else (10, 13))
        print(f'seed {seed}: {run}', flush=True)
        with Cluster(*args.programs, run.n_nodes, kind=DefaultNode) as cluster:
            try:
                run.play(cluster)
            except Exception:
                for node in cluster.nodes:
                    print(node, *node.logged().splitlines()[-25:], sep='\n    ')
                raise
        if time.monotonic() > end:
            break


main()
