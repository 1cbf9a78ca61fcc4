#!/usr/bin/python3
"""A failed cluster test prints and keeps its server logs, and one that passes leaves nothing.

Arguments: concordctl, concordkv, and the program of failing.c."""
import re
import sys
import tempfile
import unittest
from pathlib import Path

from testbed import Ctl, take_programs

CTL, PROGRAM, FAILING = take_programs(3)
SCRIPT = f'''
import os, tempfile, unittest
from testbed import Cluster, Ctl

def block():
    with Cluster({CTL!r}, {PROGRAM!r}, 1) as cluster:
        cluster.start()
        assert 'FAILS' not in os.environ

class Case(unittest.TestCase):
    def cleanup(self):
        self.enterContext(Cluster({CTL!r}, {PROGRAM!r}, 1)).start()
        assert 'FAILS' not in os.environ

    def part(self):
        with self.subTest():
            block()

    def local(self):
        words = '--dir', self.enterContext(tempfile.TemporaryDirectory()) + '/local'
        with Ctl({CTL!r}).local_cluster({PROGRAM!r}, n=1, words=words):
            int(os.environ.get('FAILS', 0))
'''


class Logs(unittest.TestCase):
    def check(self, *words):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        done = Ctl(*words).run('', env={'TMPDIR': folder})
        self.assertNotIn('---- end of', done.stderr)
        self.assertEqual([*Path(folder).iterdir()], [])
        done = Ctl(*words).run('', env={'TMPDIR': folder, 'FAILS': 'yes'}, code=1)
        kept, = re.findall(r'logs remain in (\S+)', done.stderr)
        log, = (path.read_text() for path in Path(kept).glob('*.log'))
        self.assertIn('node_started', log)
        self.assertIn(log.splitlines()[-1], done.stderr)

    def test_assertion_of_cmocka_shows_the_logs(self):
        self.check(FAILING)

    def test_failure_of_unittest_shows_the_logs(self):
        for case in 'cleanup', 'part', 'local':
            self.check(sys.executable, '-c', SCRIPT + 'unittest.main()', f'Case.{case}')

    def test_uncaught_exception_shows_the_logs(self):
        self.check(sys.executable, '-c', SCRIPT + 'block()')


unittest.main()
