#!/usr/bin/python3
"""Requests for a leader, and readiness while nothing commits. Arguments: concordctl concordkv."""
import contextlib
import os
import socket
import threading
import time
import unittest

from testbed import WAIT_S, Cluster, Connection, DelayedPort, Gateway, take_programs, until

CTL, PROGRAM = take_programs()
STEADY = '--election-timeout-ms', 2000
REPORT_S = 0.25  # between two reports of readiness
MARK = os.urandom(20000)


class HoldingPort(DelayedPort):
    """A connection that carries MARK stands still until `released` is set."""
    released = threading.Event()

    def copy(self, source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                if MARK[:16] in data or MARK[-16:] in data:
                    self.released.wait(4 * WAIT_S)
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


def set_priority(node, priority):
    node.call('CONFIG', 'SET', 'leader-priority', priority)


class Leadership(unittest.TestCase):
    def test_requests_follow_the_ranking_and_place_the_node(self):
        with Cluster(CTL, PROGRAM, 3, *STEADY) as c:
            first = c.start().leader()
            low, high = (node for node in c.nodes if node is not first)
            self.assertIn(first.address, c.ctl('leader transfer', first.number))
            set_priority(low, 0)
            set_priority(high, 200)
            # Without the request, the priority would count after 10 s.
            until(lambda: int(high.info()['uptime_in_seconds']) >= 14, 'the priority counts')
            self.assertIs(c.leader(), first)

            self.assertIn(high.address, c.ctl('leader transfer'))
            # A report from during the election says "not ready", which outranks the priority.
            until(lambda: first.page('/readyz')[0] == 200, f'{first} is ready')
            time.sleep(REPORT_S)
            until(lambda: str(high.call('CLUSTER', 'SHARDS')).count('online') == 3, 'all are ready')
            self.assertIn(first.address, c.ctl('leader transfer'))

    def test_equal_requests_at_the_same_moment_all_succeed(self):
        with Cluster(CTL, PROGRAM, 3, *STEADY) as c:
            c.start()
            for names_node in 5 * (True, False):
                c.ctl('wait-healthy')
                first = c.leader()
                other = next(node for node in c.nodes if node is not first)
                words = [other.number] if names_node else []
                for call in [c.ctl.start('leader transfer', *words) for _ in range(6)]:
                    self.assertIn(other.address if names_node else '', c.ctl.finish(call).stdout)

    def test_a_request_goes_on_after_another_transfer_has_failed(self):
        with Cluster(CTL, PROGRAM, 3, *STEADY) as c:
            first = c.start().leader()
            c.ctl('wait-healthy')
            frozen, other = (node for node in c.nodes if node is not first)
            frozen.freeze()
            with socket.create_connection(('127.0.0.1', first.port), WAIT_S) as failing:
                failing.sendall(f'CONCORDKV LEADER TRANSFER {frozen.number}\r\n'.encode())
                self.assertIn(other.address, c.ctl('leader transfer', other.number))
                self.assertRegex(failing.recv(200), b'timed out|UNKNOWN')
            frozen.resume()

    def test_no_node_is_ready_while_nothing_commits(self):
        with Cluster(CTL, PROGRAM, 3, *STEADY) as c:
            members = ','.join(
                f'{node.number}={c.enter_context(HoldingPort(node.peer_port)).address}'
                for node in c.nodes)
            for node in c.nodes:
                node.options += ['--initial-cluster', members, '--request-timeout-ms', '10m']
            c.callback(HoldingPort.released.set)
            servers = [*c.start().nodes, Gateway(c)]
            writer = c.enter_context(Connection(c.leader().port))
            writer.send(('SET', 'page', MARK))
            for node in servers:
                until(lambda: node.page('/readyz')[2].startswith('stalled:'), f'{node} is stalled')
            self.assertIn('no write succeeds', c.ctl('status', code=5))
            self.assertIn('no write succeeds', c.ctl('wait-healthy --timeout 1', code=5))
            self.assertIn('no write succeeds', c.ctl.run('doctor --timeout 1', code=3).stdout)

            HoldingPort.released.set()
            self.assertEqual(writer.receive(), 'OK')
            for node in servers:
                until(lambda: node.page('/readyz')[0] == 200, f'{node} is ready')
            c.ctl('status')


unittest.main()
