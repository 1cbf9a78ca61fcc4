"""One node whose log begins on a small volume, and continues with larger segments."""
import shutil
from pathlib import Path

import contents
import writes
from nodes import Cluster

NET = 16
SMALLEST = 256 << 10
MOUNT = 'mkdir "$0" && mount -t tmpfs -o size=7m small "$0" && exec "$@"'


def write(client, n_writes, n_bytes):
    """The counter shows an entry that is skipped or repeated."""
    for _ in range(n_writes):
        client('SET', 'filler', str(client('INCR', 'n')).ljust(n_bytes))


def write_on_small_volume(cluster, scratch):
    """The writes exceed the volume, so files are reused."""
    node = cluster.dir / '1'
    cluster.start(1, '--compression=no', enter=('unshare', '-rm', 'sh', '-c', MOUNT, node))
    cluster.wait_healthy()
    with cluster.client(1) as client:
        scripts = writes.write_scripts(client, 'small:')
        for _ in range(12):
            cluster.ctl('compact')
            write(client, 20, 30000)
    cluster.running[1].freeze()
    shutil.copytree(f'/proc/{cluster.running[1].process.pid}/root{node}', scratch / 'small')
    cluster.stop(1, kill=True)
    shutil.copytree(scratch / 'small', node, dirs_exist_ok=True)
    return scripts


def freeze(programs, top, scratch):
    ctl, node = programs / 'concordctl', top / 'segments/1'
    with Cluster(programs, node.parent, NET, n_nodes=1, segment='64m') as cluster:
        scripts = write_on_small_volume(cluster, scratch)
        cluster.start(1, '--compression=no', '--log-retention-s=3600')
        cluster.wait_healthy()
        with cluster.client(1) as client:
            write(client, 1, 4 * SMALLEST)
            write(client, 100, 150000)
            expected = contents.read(client, scripts)
    # Without the later snapshots, a start reads segments of both volumes.
    shutil.rmtree(node / 'snapshots')
    (scratch / 'small/snapshots').rename(node / 'snapshots')
    files = {entry['file'] for entry in writes.entries_after_snapshot(ctl, node)}
    sizes = {Path(file).stat().st_size for file in files}
    assert min(sizes) == SMALLEST and len(sizes) >= 3, f'a start reads segments of {sizes} bytes'
    return expected
