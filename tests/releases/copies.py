"""Copies of backups at a remote: a trimmed one, and one with a family of histories."""
import json
import shutil
import time

import contents
import writes
from nodes import Cluster, clock_at, run, until

NET = 14


def freeze(programs, top, scratch):
    """--trim-copy deletes the first chain. Return the contents of the last state."""
    def back_up(*options):
        cluster.ctl('backup', scratch / 'copied', '--copy-to', top / 'copy', *options)

    with Cluster(programs, scratch / 'copying', NET, n_nodes=1) as cluster:
        cluster.start(1)
        cluster.wait_healthy()
        with cluster.client(1) as client:
            scripts = writes.write_scripts(client, 'first:')
            back_up()
            first = set(top.glob('copy/history-*/chain-*/MANIFEST*'))
            writes.send(client, 'SET Kold 1; FLUSHALL')  # a new chain begins
            writes.send(client, writes.DATABASES, 'second:')
            back_up()
            writes.seed(client, 'third:', writes.SIZES['tree:'])
            # The longest pause between two runs does not count toward --keep.
            until(lambda: back_up('--keep', 1, '--trim-copy') or
                  not any(path.exists() for path in first), 'the copy is trimmed')
            expected = contents.read(client, scripts)
    assert first, 'the copy had no chain'
    assert any(top.glob('copy/MANIFEST/format-*')), 'the copy has no format'
    return expected


def freeze_family(programs, top, scratch):
    """A machine returns to an earlier time, with its node, its backup directory and its clock.

    Return the contents afterwards. Only the names of the histories show that these are the last."""
    def live(directory, hours_ago, n_writes):
        env = clock_at(int(time.time()) - hours_ago * 3600, scratch)
        with Cluster(programs, directory, NET, n_nodes=1) as cluster:
            cluster.start(1, env=env)
            cluster.wait_healthy()
            with cluster.client(1) as client:
                for i in range(n_writes):
                    client('SET', f'{hours_ago}:{i}', 1)
                expected = contents.read(client, writes.write_scripts(client, f'{hours_ago}:'))
            run(ctl, 'backup', directory / 'backup', '--copy-to', top / 'family',
                '--endpoints', cluster.endpoints(), env=env)
        return expected

    def restored_index(source):
        return json.loads(run(
            ctl, '--output', 'json', 'restore', source, '--data-dir', scratch / f'of-{source.name}',
            '--cluster-name', 'new', '--initial-cluster', '1=127.0.0.1:1').stdout)['index']

    ctl = programs / 'concordctl'
    live(scratch / 'machine', 3, 1)
    shutil.copytree(scratch / 'machine', scratch / 'rolled-back', symlinks=True)
    live(scratch / 'machine', 1, 50)
    expected = live(scratch / 'rolled-back', 2, 1)
    _, later = sorted(shutil.copytree(top / 'family', scratch / 'unrelated').glob('history-*'))
    later.rename(later.with_name(later.name[:-16] + '0' * 16))
    assert restored_index(top / 'family') < restored_index(scratch / 'unrelated')
    return expected
