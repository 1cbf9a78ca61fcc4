#!/usr/bin/env python3
"""An earlier concordctl restores all writes of a backup, or refuses it.

    old_tools.py NEW_BIN OLD_BIN...

The last release comes first, and must not refuse.
Each earlier release begins a backup, and the new one continues it. After each step, all releases
restore the directory and its copies. Needs rsync and rclone, which copy only local files."""
import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / 'lib'))
from testbed import WAIT_S, Cluster, Ctl, expect, until  # noqa: E402

RCLONE = 'rclone --config /dev/null -q copy backup'
# By the name of the copy. `listed` has all lines of $BACKUP_NEW.
COPIES = {
    'list': 'cd backup && xargs -r cp --parents -t ../list <../listed',
    'add': f'{RCLONE} add --no-traverse --ignore-existing --files-from listed',
    'cp': 'cp -a backup/. cp',
    'rsync': 'rsync -aI backup/ rsync',
    'rclone': f'{RCLONE} rclone',
    'followed': f'{RCLONE} followed --copy-links',
}


class Trial:
    """One backup directory and its copies."""

    def __init__(self, cluster, new, olds):
        self.root, self.node, self.new, self.olds = cluster.dir, cluster.nodes[0], new, olds
        self.dir, self.listed = self.root / 'backup', self.root / 'listed'

    def write(self):
        self.node.call('SET', f'key{self.node.call("DBSIZE")}', 1)

    def follow(self, folder):
        """Store two writes that are only in the log, each in a separate round."""
        ctl, log = Ctl(f'{folder}/concordctl'), self.root / 'follow.log'
        self.listed.write_text('')
        with open(log, 'w') as output, ctl.start(
                'backup backup --follow --every 50ms --exec',
                'cat ${BACKUP_NEW:-/dev/null} >>listed', '--timeout', WAIT_S,
                at=[self.node], cwd=self.root, stdout=output, stderr=output) as tool:
            try:
                until(lambda: 'following' in log.read_text() and any(self.dir.rglob('chain-*')))
                for _ in range(2):
                    self.write()
                    until(lambda: self.restore(folder, 'backup') == self.node.call('DBSIZE'))
            finally:
                tool.terminate()
        expect(tool.returncode == 130, f'{folder}: {log.read_text()}')

    def restore(self, folder, source):
        """Return the number of keys, or None after a refusal."""
        with tempfile.TemporaryDirectory(dir=self.root) as target:
            done = Ctl(f'{folder}/concordctl').run(
                'restore -o json --cluster-name new --initial-cluster 1=127.0.0.1:1',
                self.root / source, '--data-dir', target, code=None)
        expect(done.returncode in (0, 1, 3), f'{folder}: {done}')
        return None if done.returncode else json.loads(done.stdout)['keys']

    def check(self, step):
        """Update the copies, and restore them."""
        for name, command in COPIES.items():
            done = subprocess.run(command, shell=True, cwd=self.root, capture_output=True,
                                  timeout=WAIT_S, check=False)
            expect(done.returncode == 0, f'{step}: {done}')
        n_keys = self.node.call('DBSIZE')
        for folder in self.new, *self.olds:
            found = {name: self.restore(folder, name) for name in ('backup', *COPIES)}
            # The format is still that of the last release.
            allowed = {n_keys} if folder in (self.new, self.olds[0]) else {n_keys, None}
            expect(set(found.values()) <= allowed, f'{step}: {folder} has {found} of {n_keys} keys')
            print(f'  {step}: {folder} refuses {[*found.values()].count(None)} of {len(found)}')

    def run(self, first, is_continued):
        self.write()
        self.follow(first)
        for name in COPIES:
            shutil.copytree(self.dir, self.root / name)
        if is_continued:
            self.follow(self.new)
            self.check('new rounds')
            for i, hour in enumerate(sorted({p.resolve() for p in self.dir.rglob('log/2*')})):
                hour.rename(hour.with_name(f'2001-01-01T0{i}'))
            self.follow(self.new)
            Ctl(f'{self.new}/concordctl')('backup', self.dir, at=[self.node])
            expect(any(self.dir.rglob('*.pack.lz4')), 'the backup has no pack')
            self.follow(self.new)
            self.check('a pack and a state')
        shutil.rmtree(self.dir)
        self.follow(self.new)
        self.check('a second history')


def main():
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    for tool in 'rsync', 'rclone':
        expect(shutil.which(tool), f'{tool} is missing: install its package')
    new, *olds = (Path(folder).absolute() for folder in sys.argv[1:])
    for first in olds:
        for is_continued in True, False:
            print(f'a backup of {first}, {"continued" if is_continued else "lost"}')
            # At a higher level, release 0.4 would refuse the entries anyway.
            with Cluster(f'{new}/concordctl', new / 'concordkv', 1,
                         '--feature-level-max', 4) as cluster:
                Trial(cluster.start(), new, olds).run(first, is_continued)


if __name__ == '__main__':
    main()
