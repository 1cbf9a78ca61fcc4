#!/usr/bin/env python3
"""While the feature level is capped, an earlier release opens a data directory of this tree.

    old_log.py NEW_BIN OLD_BIN..."""
import random
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / 'lib'))
from testbed import Cluster, Ctl, expect, until  # noqa: E402

VALUE = 'a job record ' * 10000
N_WRITES_MAX = 1000  # until a log has enough segments


def level_of(folder):
    with Cluster(f'{folder}/concordctl', f'{folder}/concordkv', 1) as c:
        return int(c.start().nodes[0].info()['feature_level_supported'])


def value_of(i):
    """Every second value does not compress."""
    return random.Random(i).randbytes(len(VALUE)).hex() if i % 2 else f'{i}{VALUE}'


def fill_segments(node, n_segments):
    """Add keys until the log has this many segments, whatever their sizes."""
    def count():
        return int(node.info()['log_segments'])

    first = node.call('DBSIZE')
    for i in range(first, first + N_WRITES_MAX):
        node.call('SET', f'key{i}', value_of(i))
        if count() >= n_segments:
            return
    expect(False, f'the log has {count()} segments after {N_WRITES_MAX} writes')


def expect_keys(c, folder, n_keys):
    """Start the node with another program."""
    c.nodes[0].program = f'{folder}/concordkv'
    node, = c.start().nodes
    expect(node.call('DBSIZE') == n_keys, f'{folder} has other keys than the {n_keys}')
    for i in range(n_keys):
        expect(node.call('GET', f'key{i}') == value_of(i), f'{folder} has another key{i}')


def check_capped(new, old, level, how):
    """Go back right after a compaction, and then with several segments after that snapshot."""
    with Cluster(f'{new}/concordctl', f'{new}/concordkv', 1, '--feature-level-max', level,
                 '--segment-bytes', '8m') as c:
        node, = c.start().nodes
        for n_segments in 0, 3:
            fill_segments(node, 3)
            c.ctl('compact')
            if n_segments:
                fill_segments(node, n_segments)
            n_keys = node.call('DBSIZE')
            node.stop(how, (0,) if how == signal.SIGTERM else (-how,))
            expect(any(node.dir.glob('snapshots/base-*')), 'the node has no snapshot')
            expect(len([*node.dir.glob('log/*.seg')]) >= n_segments, 'segments were released')
            Ctl(f'{old}/concordctl')('verify', node.dir)
            expect_keys(c, old, n_keys)
            node.call('SET', f'key{n_keys}', value_of(n_keys))
            node.stop()
            expect_keys(c, new, n_keys + 1)


def size_of(folder):
    return sum(path.stat().st_size for path in folder.rglob('*'))


def check_shrinks(new, old):
    """Release 0.7 gives each segment the full size of 64 MiB."""
    with Cluster(f'{old}/concordctl', f'{old}/concordkv', 1, '--segment-bytes', '64m') as c:
        node, = c.start().nodes
        for i in range(10):
            node.call('SET', f'key{i}', value_of(i))
        node.stop()
        expect_keys(c, new, 10)
        c.ctl('compact')
        # INFO omits a file while it is being released or shortened.
        until(lambda: max(int(node.info()['log_size_bytes']), size_of(node.dir / 'log')) <= 8 << 20,
              'the log has shrunk')
        node.stop()
        expect(size_of(node.dir) < 12 << 20, 'files remain')
        expect_keys(c, new, 10)


def main():
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    new, *olds = (Path(folder).resolve() for folder in sys.argv[1:])
    for old in olds:
        level = level_of(old)
        for how in signal.SIGTERM, signal.SIGKILL:
            check_capped(new, old, level, how)
        print(f'  {old} opens a directory of level {level}, after a stop and after a kill')
        check_shrinks(new, old)
        print('  its own directory shrinks')


if __name__ == '__main__':
    main()
