#!/usr/bin/env python3
"""Scans return each name once during an upgrade, and exports do so when their cursor is lost.

    scans.py NEW_BIN OLD_BIN..."""
import contextlib
import itertools
import re
import socket
import sys
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / 'lib'))
from testbed import HOST, WAIT_S, Cluster, Connection, Ctl, Refusal, expect, until  # noqa: E402

NAMES = [f'name{i:04}' for i in range(5000)]
SCANS = ('SCAN',), ('SSCAN', NAMES[0])


def scan(nodes, command):
    """Ask the nodes in turn; return the names by the cursor that has led to them."""
    pages, cursor = {}, '0'
    with contextlib.ExitStack() as stack:
        turns = itertools.cycle([stack.enter_context(Connection(node.port)) for node in nodes])
        while cursor not in pages:
            following, pages[cursor] = next(turns).call(*command, cursor, 'COUNT', 1)
            cursor = following
    expect(sorted(itertools.chain(*pages.values())) == NAMES, f'{command} has other names')
    return pages


def fill(node):
    node.call('MSET', *(word for name in NAMES for word in (name, 1)))


def check_upgrade(new, old):
    with Cluster(f'{new}/concordctl', old / 'concordkv') as cluster:
        nodes = cluster.start().nodes
        fill(nodes[0])
        nodes[0].call('DEL', NAMES[0])
        nodes[0].call('SADD', NAMES[0], *NAMES)
        stored = {command: scan(nodes, command) for command in SCANS}
        for node in nodes:
            node.stop()
            node.program = new / 'concordkv'
            cluster.start()
            for command in SCANS:
                scan(nodes, command)
        until(lambda: (i := nodes[0].info())['feature_level'] == i['feature_level_supported'])
        with Connection(nodes[0].port) as c:
            for command, pages in stored.items():
                for cursor, page in pages.items():
                    expect(c.call(*command, cursor)[1][0] == page[0], f'{cursor} has moved')


def relay(listener, node, lost):
    """Pass connections to the node, and replace the first cursors by those in `lost`."""
    def copy_replies(far, near):
        with contextlib.suppress(OSError):
            while data := far.socket.recv(1 << 16):
                near.sendall(data)

    def copy_requests(near):
        with contextlib.suppress(OSError), near, Connection(node.port) as far:
            threading.Thread(target=copy_replies, args=(far, near), daemon=True).start()
            far.input = near.makefile('rb')
            while words := far.receive():
                if words[0] == 'SCAN' and words[1] != '0' and lost:
                    words[1] = lost.pop()
                far.send(words)

    with contextlib.suppress(OSError):
        while near := listener.accept()[0]:
            threading.Thread(target=copy_requests, args=(near,), daemon=True).start()


def check_export(new, tool):
    with socket.create_server((HOST, 0)) as listener:
        address, lost = f'{HOST}:{listener.getsockname()[1]}', []
        with Cluster(f'{new}/concordctl', new / 'concordkv', 1,
                     '--advertise-client', address) as cluster:
            node = cluster.nodes[0]
            threading.Thread(target=relay, args=(listener, node, lost), daemon=True).start()
            fill(cluster.start().nodes[0])
            for cursor, verb in enumerate(('export', 'scan'), 2 ** 40):
                if tool == new:  # it also notices a scan that starts over
                    with contextlib.suppress(Refusal):
                        node.call('SCAN', cursor)
                lost.append(cursor)
                text = Ctl(f'{tool}/concordctl', '--timeout', WAIT_S)(verb, at=[address])
                expect(not lost, f'{tool}: {verb} has sent no cursor')
                expect(re.findall(r'name\d+', text) == NAMES, f'{tool}: {verb} has other keys')


def main():
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    new, *olds = (Path(folder).absolute() for folder in sys.argv[1:])
    check_export(new, new)
    for old in olds:
        check_export(new, old)
        check_upgrade(new, old)
        print(f'the scans and exports of {old} have each name once')


if __name__ == '__main__':
    main()
