"""A copy of a backup at a remote, from which --trim-copy has deleted the first chain."""
import contents
import writes
from nodes import Cluster

NET = 14


def freeze(programs, top, scratch):
    """Return the contents of the last state."""
    def back_up(*options):
        cluster.ctl('backup', scratch / 'copied', '--copy-to', top / 'copy', *options)

    with Cluster(programs, scratch / 'copying', NET, n_nodes=1) as cluster:
        cluster.start(1)
        cluster.wait_healthy()
        with cluster.client(1) as client:
            scripts = writes.write_scripts(client, 'first:')
            back_up()
            first = set(top.glob('copy/history-*/chain-*/MANIFEST*'))
            writes.send(client, writes.DATABASES, 'second:')  # a new chain begins
            back_up()
            writes.seed(client, 'third:', writes.SIZES['tree:'])
            back_up('--keep', 1, '--trim-copy')
            expected = contents.read(client, scripts)
    assert first and not any(path.exists() for path in first), 'the copy is not trimmed'
    assert any(top.glob('copy/MANIFEST/format-*')), 'the copy has no format'
    return expected
