#!/usr/bin/env python3
"""Release 0.6 opens a log of level 6, and refuses a compressed log without changing it.

    old_log.py NEW_BIN OLD_BIN"""
import json
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / 'lib'))
from testbed import WAIT_S, Cluster, Ctl, expect, until  # noqa: E402

VALUE = 'a job record ' * 10000


def contents(node):
    return {path: path.read_bytes() for path in node.dir.rglob('*')
            if path.is_file() and path.name != 'LOCK'}


def write(node, name):
    for i in range(30):
        node.call('SET', f'{name}{i}', VALUE)


def saves_bytes(node):
    info = node.info()
    return int(info['log_stored_bytes']) < int(info['log_raw_bytes'])


def main(new, old):
    with Cluster(f'{new}/concordctl', f'{new}/concordkv', 1, '--feature-level-max', 6,
                 '--segment-bytes', '1m') as c:
        node, = c.start().nodes
        write(node, 'capped')
        node.kill()
        node.program = f'{old}/concordkv'
        expect(c.start().nodes[0].call('DBSIZE') == 30, 'the old release lacks keys')
        node.stop()

        node.program = f'{new}/concordkv'
        c.start().ctl('config set feature-level-max 0')
        until(lambda: node.info()['feature_level'] != '6', 'the level rises')
        until(lambda: write(node, 'risen') or saves_bytes(node), 'a compressed segment begins')
        node.stop(signal.SIGKILL, (-signal.SIGKILL,))
        found = json.loads(Ctl(f'{new}/concordctl')('inspect log -o json', node.dir))
        expect(any(s['compressed_frames'] for s in found['segments']), 'nothing is compressed')

        before = contents(node)
        node.program = f'{old}/concordkv'
        expect(node.start().process.wait(WAIT_S) != 0, 'the old release has started')
        expect('[NEWER_VERSION]' in node.last_line(), node.last_line())
        Ctl(f'{old}/concordctl').run('inspect log', node.dir, code=3)
        done = Ctl(f'{old}/concordctl').run(
            'restore --cluster-name new --initial-cluster 1=127.0.0.1:1', node.dir,
            '--data-dir', c.dir / 'restored', code=None)
        expect(done.returncode != 0, f'the old release restores a part: {done.stdout}')
        expect(contents(node) == before, 'the old release has changed the directory')

        node.program = f'{new}/concordkv'
        expect(c.start().nodes[0].call('DBSIZE') == 60, 'keys are lost')
    print(f'  {old} opens a capped log, and refuses a compressed one')


if __name__ == '__main__':
    main(*(Path(folder).resolve() for folder in sys.argv[1:3]))
