#!/usr/bin/env python3
"""Measure what snapshots cost: a base, and deltas after a part of the keys changed.

Three nodes run on this machine with --keys keys of --bytes random bytes. For 1%, 10%
and 50%: a follower is stopped, this share of the keys is changed, the leader takes
a snapshot and releases its log, and the follower returns. Then the leader merges
its files. The follower loses its log and its snapshots, and is killed twice while
it gets them from the others. Last, the leader is restarted.

    bench/snapshot_bench.py [--keys N] [--bytes N] [--own-core] [--out DIR]

Builds nothing.
Prints a table: size and time of each snapshot at rest and on the wire (with its
installation), and the longest loop iteration and the extra memory while it is taken.
Other traffic on the loopback interface counts as sent again: run it alone, or
under `unshare -rn sh -c 'ip link set lo up; bench/snapshot_bench.py'`.
"""
import argparse
import datetime
import json
import os
import pathlib
import random
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent
BIN = ROOT / 'build/release/bin'
PORT = 17940
TIMEOUT_S = 120
CORES = os.sched_getaffinity(0)


class Node:
    def __init__(self, directory, number):
        self.number = number
        self.dir = pathlib.Path(directory) / f'n{number}'
        self.log = self.dir.with_suffix('.log')
        self.start()

    def start(self):
        members = ','.join(f'{n}=127.0.0.1:{PORT + 10 + n}' for n in (1, 2, 3))
        with open(self.log, 'a') as log:
            self.process = subprocess.Popen(
                [BIN / 'concordkv', '--id', str(self.number), '--data-dir', self.dir,
                 '--initial-cluster', members, '--segment-bytes', '1m',
                 '--snapshot-log-bytes', '1024g', '--trailing-entries', '1',
                 '--election-timeout-ms', '3000',
                 '--listen-client', f'127.0.0.1:{PORT + self.number}',
                 '--listen-peer', f'127.0.0.1:{PORT + 10 + self.number}'],
                stderr=log)

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        self.process.wait(TIMEOUT_S)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def call(self, *commands):
        """Send commands at once; return their replies as one text."""
        with socket.create_connection(('127.0.0.1', PORT + self.number),
                                      TIMEOUT_S) as s:
            s.sendall(b''.join(
                b'*%d\r\n' % len(c) + b''.join(b'$%d\r\n%s\r\n' % (len(a), a)
                                               for a in c) for c in commands))
            s.shutdown(socket.SHUT_WR)
            replies = b''.join(iter(lambda: s.recv(1 << 16), b''))
        if b'-' in replies[:1] or b'\r\n-' in replies:
            raise SystemExit(f'node {self.number}: {replies[:200]}')
        return replies.decode()

    def answers(self):
        try:
            return 'PONG' in self.call((b'PING',))
        except ConnectionError:
            return False

    def info(self, name):
        found = re.search(rf'^{name}:(.*)\r$', self.call((b'INFO', b'everything')),
                          re.M)
        return found[1]

    def status(self, name):
        return int(re.search(rf'{name}:\s+(\d+)', pathlib.Path(
            f'/proc/{self.process.pid}/status').read_text())[1])

    def snapshots(self):
        return {f.name: f.stat().st_size
                for f in (self.dir / 'snapshots').glob('*.lz4')}


    def incoming(self):
        return sum(f.stat().st_size for f in (self.dir / 'snapshots/incoming').glob('*')
                   if f.suffix in ('.part', '.ok'))

    def installations(self):
        return self.log.read_text().count(' snapshot_installed ')


def loopback_bytes():
    return int(re.search(r'lo:\s*(\d+)', pathlib.Path('/proc/net/dev').read_text())[1])


def wait(condition, what):
    end = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > end:
            raise SystemExit(f'no {what} after {TIMEOUT_S} s')
        time.sleep(0.01)


def write(node, keys, size):
    for i in range(0, len(keys), 10000):
        node.call(*((b'MSET', *(part for k in keys[j:j + 100]
                                for part in (b'key:%08d' % k, random.randbytes(size))))
                    for j in range(i, min(i + 10000, len(keys)), 100)))


def events(node, name):
    """The numbers and the time of each such line in the server log."""
    return [{'at': datetime.datetime.fromisoformat(line.split()[0]).timestamp(),
             **{k: int(v) for k, v in re.findall(r'(\w+)=(\d+)', line)}}
            for line in node.log.read_text().splitlines() if f' {name} ' in line]


def pin(nodes, leader):
    """Give a core to the loop of `leader` alone; None: all cores to all threads."""
    own = {max(CORES)} if leader else set()
    for pid in [os.getpid(), *(n.process.pid for n in nodes if n.process.poll() is None)]:
        for thread in os.listdir(f'/proc/{pid}/task'):
            os.sched_setaffinity(int(thread), CORES - own)
    if leader:
        os.sched_setaffinity(leader.process.pid, own)


def snapshot(node, event='snapshot_taken'):
    """Take one and wait for the event; return what it has cost."""
    n_events = len(events(node, event))
    data = int(node.info('used_memory_dataset'))
    node.call((b'CONFIG', b'RESETSTAT'))
    pathlib.Path(f'/proc/{node.process.pid}/clear_refs').write_text('5')  # VmHWM
    resident = node.status('VmHWM')
    node.call((b'CONCORDKV', b'COMPACT'))
    wait(lambda: len(events(node, event)) > n_events, event)
    last = events(node, event)[-1]
    return {'bytes': last['bytes'], 'seconds': last['ms'] / 1000,
            'loop_ms': int(node.info('loop_stall_us_max')) / 1000,
            'memory_share': (node.status('VmHWM') - resident) * 1024 / data}


def catch_up(follower):
    installations = follower.installations()
    follower.start()
    wait(lambda: follower.installations() > installations, 'installation')
    loaded = events(follower, 'snapshot_loaded')[-1]
    return {'wire_bytes': loaded['fetched_bytes'], 'wire_seconds':
            loaded['at'] - events(follower, 'snapshot_fetch_started')[-1]['at']}


def print_table(result):
    base = result['snapshots']['base']['bytes']
    print('changed      MiB  of base       s  loop ms   memory   wire MiB  wire s')
    for name, r in result['snapshots'].items():
        wire = (f'{r["wire_bytes"] / 2**20:11.2f}{r["wire_seconds"]:8.2f}'
                if 'wire_bytes' in r else '')
        print(f'{name:7}{r["bytes"] / 2**20:9.2f}{r["bytes"] / base:9.1%}'
              f'{r["seconds"]:8.2f}{r["loop_ms"]:9.2f}{r["memory_share"]:+9.1%}{wire}')
    cut, best = result['cut_transfer'], result['restart_seconds']
    print(f'killed twice in a transfer of {cut["bytes"] / 2**20:.0f} MiB, a follower '
          f'received {cut["bytes_again"] / 2**20:.1f} MiB more')
    print(f'a restart takes {best["node"]:.2f} s, lz4 -d {best["lz4"]:.2f} s: '
          f'{best["node"] / best["lz4"]:.1f} times (best of 3)')


def chart(snapshots):
    """SVG with two bars for each snapshot that was sent."""
    sent = {name: r for name, r in snapshots.items() if 'wire_bytes' in r}
    parts = ['<svg xmlns="http://www.w3.org/2000/svg" width="720" height="250" '
             'font-family="sans-serif" font-size="13" fill="#777">',
             '<text x="8" y="20">Size of a snapshot by the share of changed keys</text>']
    for i, (name, r) in enumerate(sent.items()):
        parts.append(f'<text x="8" y="{60 + 52 * i}">{name}</text>')
        for y, prefix, color, label in ((36 + 52 * i, '', '#3b82c4', 'at rest'),
                                        (56 + 52 * i, 'wire_', '#d9822b', 'on the wire')):
            size, seconds = r[prefix + 'bytes'], r[prefix + 'seconds']
            width = 430 * size / sent['base']['bytes']
            parts.append(f'<rect x="55" y="{y}" width="{width:.1f}" height="18" '
                         f'fill="{color}"/><text x="{61 + width:.1f}" y="{y + 14}">'
                         f'{size / 2**20:.1f} MiB, {seconds:.2f} s {label}</text>')
    return '\n'.join(parts) + '\n</svg>\n'


def restart(node):
    """Time until a node answers again, and lz4's for the same files."""
    node.stop()
    files = sorted((node.dir / 'snapshots').glob('*.lz4'))
    best = {}
    for _ in range(3):
        start = time.monotonic()
        for f in files:
            subprocess.run(['lz4', '-dcq', f], stdout=subprocess.DEVNULL, check=True)
        middle = time.monotonic()
        node.start()
        wait(node.answers, 'answer')
        end = time.monotonic()
        node.stop()
        for name, seconds in (('lz4', middle - start), ('node', end - middle)):
            best[name] = min(seconds, best.get(name, seconds))
    return best


def measure(nodes, n_keys, size, own_core):
    wait(lambda: any('leader_elected' in n.log.read_text() for n in nodes), 'leader')
    time.sleep(0.5)
    leader = next(n for n in nodes if n.info('role') == 'master')
    follower = next(n for n in nodes if n is not leader)
    follower.stop()
    write(leader, range(n_keys), size)
    leader.call((b'CONCORDKV', b'COMPACT'))
    pin(nodes, leader if own_core else None)
    # After this the next snapshot is a base.
    leader.call((b'SWAPDB', b'0', b'1'), (b'SWAPDB', b'1', b'0'))
    rows = {'base': snapshot(leader) | catch_up(follower)}
    for percent in (1, 10, 50):
        follower.stop()
        write(leader, random.sample(range(n_keys), n_keys * percent // 100), size)
        rows[f'{percent}%'] = snapshot(leader) | catch_up(follower)
    write(leader, random.sample(range(n_keys), n_keys // 2), size)
    rows['merge'] = snapshot(leader, 'snapshots_merged')
    pin(nodes, None)
    return {'keys': n_keys, 'value_bytes': size, 'own_core': own_core, 'snapshots': rows,
            'cut_transfer': cut_transfer(nodes, follower),
            'restart_seconds': restart(leader)}


def cut_transfer(nodes, follower):
    for n in nodes:
        n.call((b'CONFIG', b'SET', b'snapshot-rate-bytes', b'16m'))
        if n is not follower:
            n.call((b'CONCORDKV', b'COMPACT'))  # entries would count as sent again
    size = min(sum(n.snapshots().values()) for n in nodes)
    follower.stop()
    for folder in ('log', 'snapshots'):
        shutil.rmtree(follower.dir / folder)
    installations = follower.installations()
    before = loopback_bytes()
    follower.start()
    for third in (1, 2):
        wait(lambda: follower.incoming() > third * size / 3, 'transfer')
        follower.kill()
        follower.start()
    wait(lambda: follower.installations() > installations, 'installation')
    received = loopback_bytes() - before
    size = sum(follower.snapshots().values())
    return {'bytes': size, 'bytes_again': received - size}


def main():
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('--keys', type=int, default=1000000)
    parser.add_argument('--bytes', type=int, default=100)
    parser.add_argument('--own-core', action='store_true',
                        help="keep all other threads off the core of the leader's loop")
    parser.add_argument('--out', type=pathlib.Path,
                        help='write snapshots.json and snapshots.svg there')
    args = parser.parse_args()
    random.seed(1)
    with tempfile.TemporaryDirectory(prefix='concordkv-bench-') as directory:
        nodes = [Node(directory, n) for n in (1, 2, 3)]
        try:
            result = measure(nodes, args.keys, args.bytes, args.own_core)
        finally:
            for n in nodes:
                n.process.kill()
                n.process.wait()
    print_table(result)
    if args.out:
        args.out.mkdir(parents=True, exist_ok=True)
        (args.out / 'snapshots.json').write_text(json.dumps(result, indent=2) + '\n')
        (args.out / 'snapshots.svg').write_text(chart(result['snapshots']))


if __name__ == '__main__':
    main()
