#!/usr/bin/python3
"""The child of node/daemon/memory_holder.h begins before the node takes a lock or a port, so it
never holds one. A start that fails there shows the order. Arguments: concordctl concordkv."""
import ctypes
import os
import socket
import tempfile
import unittest
from pathlib import Path

from testbed import HOST, WAIT_S, Node, take_programs, until

_, PROGRAM = take_programs()
PR_SET_CHILD_SUBREAPER = 36


class StartOrder(unittest.TestCase):
    def setUp(self):
        self.assertEqual(ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0), 0)
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.node = self.enterContext(Node(PROGRAM, self.root, 1))

    def expect_child(self, cause):
        process = self.node.start(start_new_session=True).process
        self.assertEqual(process.wait(WAIT_S), 1)
        self.assertIn(cause, self.node.logged())
        until(lambda: os.waitpid(-process.pid, os.WNOHANG)[0], 'the orphaned child has exited')

    def test_child_precedes_the_port(self):
        with socket.create_server((HOST, self.node.port)):
            self.expect_child('already in use')

    def test_child_precedes_the_lock(self):
        with Node(PROGRAM, self.root, 1) as owner:
            owner.start().until_logged('node_started')
            self.expect_child('another process')


if __name__ == '__main__':
    unittest.main()
