"""Backups in which a second cluster follows the first, and their copies at a remote."""
import shutil

import contents
import writes
from nodes import PEER_PORT, Cluster, run

NET = 18
MARK = 'history-*/DOUBTFUL'
N_KEYS = 100  # of the first cluster, beyond those of its scripts
# By folder: the number of such keys in the second cluster.
KINDS = {'doubtful': 1, 'confirmed': 1, 'refilled': N_KEYS, 'restored': 1, 'online': N_KEYS}
PLACES = 'backup', 'copy'


def back_up(cluster, folder, prefix, n_keys):
    """Replace the keys. Return the contents by the name of the new history."""
    earlier = {*folder.glob('backup/history-*')}
    with cluster.client(1) as client:
        client('FLUSHALL')
        scripts = writes.write_scripts(client, prefix)
        client('MSET', *(word for i in range(n_keys) for word in (f'{prefix}{i}', i)))
        found = contents.read(client, scripts)
    cluster.ctl('backup', folder / 'backup', '--any-cluster', '--copy-to', folder / 'copy')
    history, = {*folder.glob('backup/history-*')} - earlier
    return {history.name: found}


def freeze_kind(programs, folder, scratch):
    kind = folder.name
    folder.mkdir(parents=True)
    with Cluster(programs, scratch / f'before-{kind}', NET, n_nodes=1) as cluster:
        cluster.start(1)
        cluster.wait_healthy()
        histories = back_up(cluster, folder, 'first:', N_KEYS)
        cluster.stop(1)
        shutil.rmtree(cluster.dir / '1')
        if kind == 'restored':
            run(programs / 'concordctl', 'restore', folder / 'backup', '--data-dir',
                cluster.dir / '1', '--cluster-name', 'concordkv',
                '--initial-cluster', f'1={cluster.host(1)}:{PEER_PORT}')
        cluster.start(1)
        cluster.wait_healthy()
        if kind == 'online':
            cluster.ctl('restore', '--online', folder / 'backup')
        histories |= back_up(cluster, folder, 'second:', KINDS[kind])
        if kind == 'refilled':
            cluster.ctl('backup', folder / 'backup', '--confirm', '--copy-to', folder / 'copy')
    for place in PLACES:
        if kind == 'confirmed':
            next((folder / place).glob(MARK)).unlink()
        assert any((folder / place).glob(MARK)) == (kind in ('doubtful', 'refilled')), place
    return histories


def freeze(programs, top, scratch):
    """Return the contents of the two histories of each folder, the earlier one first."""
    return {kind: freeze_kind(programs, top / 'successors' / kind, scratch) for kind in KINDS}
