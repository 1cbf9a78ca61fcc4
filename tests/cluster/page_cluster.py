"""Three nodes with a status page, a password and a cluster secret, for test_page.py and
browser.py."""
import json
import os
import urllib.request

import testbed
from testbed import WAIT_S, until

PASSWORD = 'hidden-password'
NODES = 1, 2, 3


class Cluster(testbed.Cluster):
    """Its methods take the numbers of nodes."""

    def __init__(self, program, *options):
        super().__init__(None, program, len(NODES))
        hidden = self.dir / 'hidden'
        hidden.mkdir()
        for name, text in ('password', PASSWORD), ('secret', 'hidden' + os.urandom(32).hex()):
            (hidden / name).touch(0o600)
            (hidden / name).write_text(text)
        for node in self.nodes:
            node.dir = hidden / node.label
            node.options += ['--password-file', hidden / 'password', '--log-level', 'error',
                             '--cluster-secret-file', hidden / 'secret', *options]

    def node(self, number):
        return self.nodes[number - 1]

    def heal(self):
        """Start or resume all nodes. Returns the leader, then the others."""
        for node in self.nodes:
            if not node.is_running():
                node.start()
            node.resume()
        until(lambda: all([m['state'] for m in self.status(n)['members']] == ['ready'] * 3
                          for n in NODES))
        leader = int(until(lambda: self.status(1).get('leader')))
        return [leader, *(n for n in NODES if n != leader)]

    def get(self, node, path):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f'http://{self.node(node).http}{path}', timeout=WAIT_S) as reply:
            return reply.headers, reply.read().decode()

    def status(self, node):
        return json.loads(self.get(node, '/status.json')[1])

    def member(self, node, seen_by):
        return self.status(seen_by)['members'][node - 1]

    def call(self, node, *lines):
        """Send inline commands at once; return all replies."""
        return self.node(node).inline(f'AUTH {PASSWORD}', *lines)
