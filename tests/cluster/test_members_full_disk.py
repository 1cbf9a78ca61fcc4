#!/usr/bin/python3
"""Changes of members and large requests on a small disk. Arguments: concordctl, concordkv.

The full disk is a tmpfs in a mount namespace of one node. Exit code 77: that is not permitted."""
import contextlib
import pathlib
import subprocess
import sys
import tempfile

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / 'lives'))

import directed  # noqa: E402
from testbed import Connection, expect  # noqa: E402


def on_small_disk(directory):
    return ['unshare', '--map-root-user', '--mount', 'sh', '-c',
            'mount -t tmpfs -o size=8m small "$0" && exec "$@"', str(directory)]


def cluster_with_a_full_follower(c):
    leader, other, full = c.plan(3)
    full.dir.mkdir()
    full.wrapper = on_small_disk(full.dir)
    c.start(*c.members)
    c.settle()
    c.lead(leader)
    with contextlib.suppress(OSError):
        pathlib.Path(f'/proc/{full.process.pid}/root{full.dir}/filler').write_bytes(bytes(8 << 20))

    def is_behind():
        c.write(leader, 3, bulk=True)
        fields = full.info()
        return (fields['log_no_space'] == '1' and
                int(fields['raft_durable_index']) + 6 < int(leader.info()['raft_commit_index']))
    c.until(is_behind, 'the disk is full')
    return leader, other, full


def test_replace_of_the_full_node_succeeds(c):
    leader, other, _ = cluster_with_a_full_follower(c)
    new = c.new_machine(4, **c.joining())
    c.start(new)
    c.ctl('member', 'replace', 3, new.peer)
    c.members = [leader, other, new]
    c.settle()


def test_remove_that_needs_the_full_node_is_rejected(c):
    leader, other, full = cluster_with_a_full_follower(c)
    expect(c.try_ctl('member', 'remove', 2, timeout=1).returncode != 0, 'node 2 was removed')
    c.write(other)
    c.ctl('member', 'remove', 3)
    c.members = [leader, other]
    c.settle()


def test_request_above_the_free_space_is_rejected_alone(c):
    node, = c.plan(1)
    node.dir.mkdir()
    node.wrapper = on_small_disk(node.dir)
    c.start(node)
    c.settle()
    with Connection(node.port) as client:
        for request in (['SET', 'large', bytes(8 << 20)],
                        ['EVAL', "redis.call('set', 'large', string.rep('x', 2^23))", 0]):
            client.send(request)
            expect(str(client.receive()).endswith('(limit disk)'), 'the request was not refused')
            expect(client.call('DEL', 'large') == 0, 'the request had an effect')
    c.write(node)
    node.until_logged('request_refused limit=disk')


with tempfile.TemporaryDirectory() as empty:
    probe = subprocess.run([*on_small_disk(empty), 'true'], capture_output=True, text=True)
if probe.returncode != 0:
    print('skipped: cannot mount a tmpfs:', probe.stderr.strip())
    sys.exit(77)
sys.exit(directed.main(globals()))
