"""Files whose marks decide a result: the histories of backups, and salvages."""
import shutil
import time

import contents
import writes
from nodes import PEER_PORT, Cluster, clock_at, run

NET = 19
HOUR_S = 3600
# By folder: the marks of its last history.
KINDS = {'filled': ['DOUBTFUL', 'FILLED-*'], 'ranked': ['CONFIRMED', 'RANK-*'],
         'returned': ['DOUBTFUL', 'REPLACED']}


def start(cluster, env=None):
    cluster.start(1, env=env)
    cluster.wait_healthy()


def write(cluster, prefix):
    """Return the contents."""
    with cluster.client(1) as client:
        client('FLUSHALL')
        client('INCR', f'{prefix}n')
        return contents.read(client, writes.write_scripts(client, prefix))


def back_up(cluster, backup, prefix, *options, env=None):
    """Return the contents by the name of the newest history."""
    found = write(cluster, prefix)
    cluster.ctl('backup', backup, '--any-cluster', *options, env=env or {})
    return {max(backup.glob('history-*')).name: found}


def lose_volume(cluster):
    cluster.stop(1)
    shutil.rmtree(cluster.dir / '1')


def freeze_filled(cluster, backup):
    """An online restore fills a doubtful cluster."""
    start(cluster)
    first = back_up(cluster, backup, 'first:')
    lose_volume(cluster)
    start(cluster)
    back_up(cluster, backup, 'accident:')
    with cluster.client(1) as client:
        client('FLUSHALL')
    cluster.ctl('restore', '--online', backup, '--history', *first)
    return first | back_up(cluster, backup, 'second:')


def freeze_ranked(cluster, backup):
    """By the clocks, the second cluster has ended before the last write of the first."""
    def back_up_at(hours_ago, prefix, *options):
        env = clock_at(int(time.time()) - hours_ago * HOUR_S, cluster.dir)
        start(cluster, env)
        return back_up(cluster, backup, prefix, *options, env=env)

    back_up_at(3, 'early:')
    cluster.stop(1)
    first = back_up_at(1, 'first:')
    lose_volume(cluster)
    return first | back_up_at(2, 'second:', '--confirm')


def freeze_returned(cluster, backup):
    """A cluster returns after a restored one has taken its place."""
    start(cluster)
    back_up(cluster, backup, 'first:')
    cluster.stop(1)
    (cluster.dir / '1').rename(cluster.dir / 'away')
    run(cluster.programs / 'concordctl', 'restore', backup, '--data-dir', cluster.dir / '1',
        '--cluster-name', 'concordkv', '--initial-cluster', f'1={cluster.host(1)}:{PEER_PORT}')
    start(cluster)
    restored = back_up(cluster, backup, 'restored:')
    lose_volume(cluster)
    (cluster.dir / 'away').rename(cluster.dir / '1')
    start(cluster)
    return restored | back_up(cluster, backup, 'returned:')


def freeze_salvaged(cluster):
    """Two salvages follow the backup, so only the setting `salvaged` leads back to it."""
    start(cluster)
    back_up(cluster, cluster.dir / 'backup', 'first:')
    for prefix in 'once:', 'twice:':
        cluster.stop(1, kill=True)
        for file in cluster.dir.glob('1/hardstate.*'):
            file.unlink()
        run(cluster.programs / 'concordctl', 'salvage', cluster.dir / '1')
        start(cluster)
        found = write(cluster, prefix)
    cluster.stop(1)
    return found


def freeze(programs, top, scratch):
    """Return the contents of the last two histories of each kind, and of the salvaged node."""
    folder, expected = top / 'marks', {}
    folder.mkdir()
    for kind, fill in zip(KINDS, (freeze_filled, freeze_ranked, freeze_returned), strict=True):
        with Cluster(programs, scratch / f'marks-{kind}', NET, n_nodes=1) as cluster:
            expected[kind] = fill(cluster, folder / kind)
        _, last = expected[kind]
        for mark in KINDS[kind]:
            assert any((folder / kind / last).glob(mark)), f'{kind} lacks {mark}'
    with Cluster(programs, folder / 'salvaged', NET, n_nodes=1) as cluster:
        return expected | {'salvaged': freeze_salvaged(cluster)}
