"""A damaged only voter, and two of three nodes: before, during and after `concordctl salvage`."""
import json
import shutil

import contents
import writes
from nodes import INTERRUPTED, Cluster, interruptions, run

NET = 15
LOST = b'the first write that is lost'
# By folder: the files that exist when the command is interrupted.
INTERRUPTIONS = {'moving': ['salvaging/log', 'snapshots'],
                 'writing': ['salvaging/MOVED', 'snapshots/MANIFEST']}
JOINED_INTERRUPTIONS = {'begun': ['salvaging/KEPT', 'log'], 'writing': INTERRUPTIONS['writing']}


def salvage(programs, directory, *words):
    """Return the report, with a path that is relative to the directory."""
    done = run(programs / 'concordctl', '--output', 'json', 'salvage', directory, *words)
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


def interrupt(programs, damaged, directory, files, scratch, *words):
    """Salvage copies, each time with one more change, until these files exist."""
    for env in interruptions(scratch):
        node = shutil.copytree(damaged, directory) / '1'
        done = run(programs / 'concordctl', 'salvage', node, *words, check=False, env=env)
        assert done.returncode == INTERRUPTED, done
        if all((node / name).exists() for name in files):
            return
        shutil.rmtree(directory)


def write_later(programs, directory, kept):
    """Write to the salvaged node, and return its contents."""
    with Cluster(programs, directory, NET, n_nodes=1) as cluster:
        cluster.start(1)
        cluster.wait_healthy()
        with cluster.client(1) as client:
            writes.seed(client, 'later:', writes.SIZES['small:'])
            return contents.read(client, list(kept['scripts']))


def freeze(programs, top, scratch):
    folder = top / 'salvage'
    folder.mkdir()
    kept = write_damaged(programs, folder / 'damaged')
    for name, files in INTERRUPTIONS.items():
        interrupt(programs, folder / 'damaged', folder / name, files, scratch)
    report = salvage(programs, shutil.copytree(folder / 'damaged', folder / 'done') / '1')
    assert report['lost_entries'] > 1, report
    return {'kept': kept, 'report': report, 'done': write_later(programs, folder / 'done', kept)}


def freeze_partial(programs, top, scratch):
    """Interrupt `salvage --partial` of a copy of `embedded`. Return a complete report."""
    damaged = scratch / 'partial'
    shutil.copytree(top / 'embedded', damaged / '1')
    segment, = (path for path in damaged.glob('1/log/*.seg') if b'textxxxx' in path.read_bytes())
    segment.write_bytes(segment.read_bytes().replace(b'textxxxx', bytes(8)))
    interrupt(programs, damaged, top / 'partial', ['salvaging/PARTIAL', 'salvaging/MOVED'], scratch,
              '--partial')
    report = salvage(programs, damaged / '1', '--partial')
    assert 'lost_ranges' in report, report
    return report


def write_survivors(programs, directory):
    """Only node 2 has the last writes, because node 3 is lost. Return its contents."""
    with Cluster(programs, directory, NET) as cluster:
        for n in cluster.numbers:
            cluster.start(n, '--election-timeout-ms', '5000')
        cluster.wait_healthy()
        cluster.ctl('leader', 'transfer', 2)
        with cluster.client(2) as client:
            scripts = writes.write_scripts(client, 'base:')
            cluster.wait_healthy()
            cluster.ctl('compact')
            cluster.stop(1)
            writes.seed(client, 'log:', writes.SIZES['small:'])
            kept = contents.read(client, scripts)
    shutil.rmtree(directory / '3')
    return kept


def freeze_joined(programs, top, scratch):
    folder, first = top / 'joined', scratch / 'survivors'
    folder.mkdir()
    kept = write_survivors(programs, first)
    words = (first / '2').rename(folder / 'other'), '--majority-lost'
    for name, files in JOINED_INTERRUPTIONS.items():
        interrupt(programs, first, folder / name, files, scratch, *words)
    report = salvage(programs, shutil.copytree(first, folder / 'done') / '1', *words)
    assert (folder / 'done/1/damaged-1/KEPT').exists()
    return {'kept': kept, 'report': report, 'done': write_later(programs, folder / 'done', kept)}
