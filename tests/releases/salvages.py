"""The only voter with a damaged log: before, during and after `concordctl salvage`."""
import json
import shutil

import contents
import writes
from nodes import CC, HERE, Cluster, run

NET = 15
LOST = b'the first write that is lost'
INTERRUPTED = 99  # the exit code of odd_disk.c
N_CHANGES_MAX = 100
# By folder: the files that exist when the command is interrupted.
INTERRUPTIONS = {'moving': ['salvaging/log', 'snapshots'],
                 'writing': ['salvaging/MOVED', 'snapshots/MANIFEST']}


def salvage(programs, directory):
    """Return the report, with a path that is relative to the directory."""
    done = run(programs / 'concordctl', '--output', 'json', 'salvage', directory)
    return json.loads(done.stdout.replace(f'{directory}/', ''))


def write_damaged(programs, directory):
    """Return the contents before the damage."""
    with Cluster(programs, directory, NET, n_nodes=1) as cluster:
        cluster.start(1)
        cluster.wait_healthy()
        with cluster.client(1) as client:
            scripts = writes.write_scripts(client, 'base:')
            writes.seed(client, 'base:', writes.SIZES['tree:'])
            cluster.ctl('compact')
            writes.seed(client, 'log:', writes.SIZES['small:'])
            kept = contents.read(client, scripts)
            client('SET', 'lost', LOST)
            writes.seed(client, 'lost:', writes.SIZES['small:'])
        cluster.stop(1)
    segment, = (path for path in directory.glob('1/log/*.seg') if LOST in path.read_bytes())
    segment.write_bytes(segment.read_bytes().replace(LOST, bytes(len(LOST))))
    return kept


def interrupt(programs, damaged, directory, files, library):
    """Salvage copies, each time with one more change, until these files exist."""
    for n in range(1, N_CHANGES_MAX):
        node = shutil.copytree(damaged, directory) / '1'
        done = run(programs / 'concordctl', 'salvage', node, check=False, env={
            'LD_PRELOAD': str(library), 'ODD_DISK': str(directory), 'ODD_DISK_EXIT_AT': str(n)})
        assert done.returncode == INTERRUPTED, done
        if all((node / name).exists() for name in files):
            return
        shutil.rmtree(directory)
    raise AssertionError(f'salvage has not created {files}')


def freeze(programs, top, scratch):
    folder, library = top / 'salvage', scratch / 'odd_disk.so'
    folder.mkdir()
    kept = write_damaged(programs, folder / 'damaged')
    run(*CC, '-D_GNU_SOURCE', '-shared', '-fPIC', '-o', library, HERE.parent / 'lib/odd_disk.c')
    for name, files in INTERRUPTIONS.items():
        interrupt(programs, folder / 'damaged', folder / name, files, library)
    report = salvage(programs, shutil.copytree(folder / 'damaged', folder / 'done') / '1')
    assert report['lost_entries'] > 1, report
    with Cluster(programs, folder / 'done', NET, n_nodes=1) as cluster:
        cluster.start(1)
        cluster.wait_healthy()
        with cluster.client(1) as client:
            writes.seed(client, 'later:', writes.SIZES['small:'])
            return {'kept': kept, 'report': report,
                    'done': contents.read(client, list(kept['scripts']))}
