#!/usr/bin/python3
"""Writes and `watch` while nodes fail. Arguments: concordctl concordkv."""
import json
import os
import signal
import subprocess
import tempfile
import unittest

import redis

from testbed import Ctl, take_programs

CTL, PROGRAM = take_programs()
WAIT_S = 120
PATIENT = f'--timeout {WAIT_S}'
ctl = Ctl(CTL, stderr=subprocess.STDOUT)


class Once(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        os.environ['XDG_STATE_HOME'] = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.port = cls.enterClassContext(ctl.local_cluster(
            PROGRAM, '--segment-bytes', '4m', '--election-timeout-ms', 2000))

    def setUp(self):
        signal.alarm(4 * WAIT_S)  # bounds the reads from pipes
        self.nodes = [redis.Redis('127.0.0.1', self.port + i) for i in range(3)]
        for node in self.nodes:
            self.addCleanup(node.connection_pool.disconnect)

    def start(self, line):
        process = self.enterContext(ctl.start(f'{line} {PATIENT}', stderr=None))
        self.addCleanup(process.kill)
        return process

    def revision(self):
        return int(ctl(f'exec {PATIENT} REVISION'))

    def n_tokens(self):
        return sum(node.info('commandstats').get('cmdstat_once', {}).get('calls', 0)
                   for node in self.nodes)

    def test_killed_leader_repeats_and_skips_nothing(self):
        n = 600
        watch = self.start(f'watch count --values --limit {n} --after {self.revision()}')
        shell = self.start('shell')
        replies = []
        for part in range(3):
            shell.stdin.write('INCR count\n' * (n // 3))
            shell.stdin.flush()
            replies.append(shell.stdout.readline())
            if part == 1:
                ctl(f'local kill leader {PATIENT}')
            while len(replies) < (part + 1) * n // 3 or 'integer' not in replies[-1]:
                line = shell.stdout.readline()
                self.assertTrue(line)
                replies = [r for r in [*replies, line] if 'integer' in r]  # not durations
        shell.stdin.close()
        self.assertEqual(replies, [f'(integer) {i + 1}\n' for i in range(n)])
        revisions = [int(line.split()[0]) for line in watch.stdout]
        self.assertEqual((shell.wait(), watch.wait(), len(revisions)), (0, 0, n))
        self.assertEqual(revisions, sorted(set(revisions)))
        ctl(f'local up {PATIENT}')

    def test_no_once_sends_no_token(self):
        for line, data in ('put a 1', None), ('import', 'a\t1\n'), ('shell', 'del a\nincr b\n'), \
                ('shell', 'put a 1\n'), ('shell', 'multi\nincr b\nexec\n'):
            before = self.n_tokens()
            ctl(f'{line} --no-once {PATIENT}', data=data)
            ctl(f'{line} {PATIENT}', data=data, env={'CONCORDKV_NO_ONCE': 'yes'})
            self.assertEqual(self.n_tokens(), before)
            ctl(f'{line} {PATIENT}', data=data)
            self.assertGreater(self.n_tokens(), before)
        self.assertIn('CONCORDKV_NO_ONCE',
                      ctl('put a 1', code=2, env={'CONCORDKV_NO_ONCE': 'maybe'}))

    def test_reply_that_no_token_holds_is_returned(self):
        ctl(f'put big --value-file - {PATIENT}', data='v' * (2 << 20))
        self.assertEqual(len(ctl(f'exec {PATIENT} GETDEL big')), (2 << 20) + 1)
        ctl(f'put big --value-file - {PATIENT}', data='v' * (2 << 20))
        self.assertRegex(ctl(f'shell {PATIENT}', data='multi\ngetdel big\nincr t\nexec\n')[-100:],
                         r'vv"\n2\) \(integer\) 1\n')

    def test_watch_escapes_bytes_and_ends_with_a_revision(self):
        after = self.revision()
        watch = f'watch w: --values --limit 1 --after {after} {PATIENT}'
        ctl(f'shell {PATIENT}', data='MSET "w:\\x1b\\t" "\\xff" other 1 w:b 2\nDEL w:b\n')
        first, second = sorted(line.split('\t') for line in ctl(watch).splitlines())
        self.assertEqual((first[1:], second),
                         (['set', r'w:\x1b\t', r'\xff'], [first[0], 'set', 'w:b']))
        self.assertIn({'revision': int(first[0]), 'event': 'set', 'key': 'w:\x1b\t',
                       'value_base64': '/w=='},
                      [json.loads(line) for line in ctl(f'{watch} -o json').splitlines()])
        self.assertRegex(ctl(watch.replace(str(after), first[0])), r'^\d+\tdel\tw:b\n$')

    def test_watch_finds_the_node_with_the_history(self):
        after = self.revision()
        self.nodes[0].config_set('changes-bytes', '64k')
        self.addCleanup(self.nodes[0].config_set, 'changes-bytes', '32m')
        ctl(f'import {PATIENT}', data=''.join(f'h{i:01000}\t\n' for i in range(500)))
        first = f'-e 127.0.0.1:{self.port} --direct {PATIENT}'
        self.assertIn('COMPACTED', ctl(f'exec {first} CHANGES h AFTER {after}', code=3))
        lines = ctl(f'watch h --limit 500 --after {after} {first}').splitlines()
        self.assertEqual(len(set(lines)), 500)
        self.assertIn('without --after', ctl(f'watch h --after 1 {first}', code=3))


unittest.main()
