#!/usr/bin/python3
"""Runs the example of each --help, as a shell would, in the order of STORY. Only addresses and
absolute paths are replaced. Arguments: concordctl concordkv."""
import contextlib
import http.client
import json
import os
import re
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import free_range, inline, take_programs, until

CTL, PROGRAM = take_programs()
WAIT_S = 120
PORT = free_range(14)
IN_THE_IMAGE = ['grow']  # test_growth.py runs it
NO_RESULT = ['lock', 'completion']  # the output is that of a program, or a script
# Verbs, with a pattern of their output. A function prepares the next one. Verbs that are missing
# here run at the place of `...`.
STORY = [
    ('local up', f'^status page: http://127.0.0.1:{PORT + 6}/$'), ('wait-healthy', ''),
    ('exec', '^OK$'), ('get', '^hello$'),
    ('put', '^OK$'), ('incr', '^-5$'), ('scan', '^session:17\talice$'),
    ('watch', 'following revision'), ('subscribe', 'listening'), ('psubscribe', 'listening'),
    ('lock', r'^\d+$'),
    ('del', '^2$'), ('import', 'imported 1 '), ('export', 'exported 2 '), ('status', 'leader'),
    ('usage', r'^\(total\) '), ('top', '^3 of 3 nodes'),
    ('stats', 'WRITES/S'), ('leader', r'^127.0.0.1:\d+$'), ('leader transfer', '^ *2 '),
    ('compact', 'SNAPSHOT'), ('backup', ''), ('verify', ''), ('doctor', 'share a host'),
    'start_gateway', ('gateway list', 'connected'), ('gateway end', ''), ...,
    'start_fourth', ('member add', ''), ('member promote', ''), ('member demote', ''),
    ('member remove', ''), ('local pause', ''), ('local resume', ''), ('local restart', ''),
    'read_pages',
    'lose_second', ('member replace', ''), 'lead_first', ('local kill', 'killed node 1'),
    ('local down', 'stopped'), 'restore_offline', 'start_restored', ('inspect log', ''),
    ('inspect snapshot', ''), ('inspect hardstate', ''), ('salvage', ''),
    ('local delete', 'deleted'), ('local up', ''), ('restore', ''), 'read_restored']


def help_of(*words):
    return subprocess.run([*words, '--help'], check=True, capture_output=True, text=True).stdout


class Examples(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.env = {'PATH': f'{os.path.dirname(CTL)}:{os.path.dirname(PROGRAM)}:/usr/bin:/bin',
                    'HOME': str(self.dir), 'CONCORDKV_BOOTSTRAP_WAIT_MS': '0',
                    'CONCORDKV_SEGMENT_BYTES': '1m', 'CONCORDKV_ELECTION_TIMEOUT_MS': '2000'}
        self.added, self.session = [], ''
        for folder in '.config/fish/completions', 'var/lib', 'var/backups', 'etc/concordkv':
            (self.dir / folder).mkdir(parents=True)

    def local(self, line):
        """The line with the addresses and directories of this test."""
        for old, new in (
                (r'(?<= )/(var|etc)/', rf'{self.dir}/\1/'),
                (r'--http-port 8001',
                 f'--port {PORT} --peer-port {PORT + 10} --http-port {PORT + 6}'),
                (r'127.0.0.1:700(\d)', lambda m: f'127.0.0.1:{PORT + int(m[1]) - 1}'),
                (r'(10.0.0.1|0.0.0.0):6379', f'127.0.0.1:{PORT}'),
                (r'(10.0.0.1|0.0.0.0|\ba):7379', f'127.0.0.1:{PORT + 10}'),
                (r'\bb:7379', f'127.0.0.1:{PORT + 11}'), (r'\bc:7379', f'127.0.0.1:{PORT + 12}'),
                (r'(?<=gateway end )\w+', self.session),
                (r'kv4:7379', f'127.0.0.1:{PORT + 13}')):
            line = re.sub(old, new, line)
        for address in re.findall(r'[\w.]+:\d{4,}', line):
            self.assertRegex(address, r'^127\.0\.0\.1:\d{5}$', 'add it to the replacements')
        return line

    def start(self, line, stdout=None):
        log = self.enterContext(tempfile.NamedTemporaryFile('a'))
        process = subprocess.Popen(['sh', '-c', 'exec ' + line], env=self.env, cwd=self.dir,
                                   stdin=subprocess.DEVNULL, stdout=stdout or log, stderr=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process, Path(log.name)

    def wait_text(self, log, pattern):
        with contextlib.suppress(AssertionError):
            until(lambda: re.search(pattern, log.read_text(), re.M), limit_s=WAIT_S)
        self.assertRegex(log.read_text(), re.compile(pattern, re.M))

    def run_line(self, line, pattern=''):
        process, log = self.start(line)
        codes = [3 if line.startswith('concordctl doctor') else 0]  # a local cluster has findings
        if re.search('[- ]watch|--follow|subscribe', line):
            self.wait_text(log, pattern or '.')
            process.send_signal(signal.SIGINT)
            codes.append(128 + signal.SIGINT)
        self.assertIn(process.wait(WAIT_S), codes, f'{line}\n{log.read_text()}')
        self.assertRegex(log.read_text(), re.compile(pattern or '^', re.M), line)

    def run_for_json(self, verb, line, pattern):
        """Each line of the output must be JSON, and there must be one."""
        if verb in NO_RESULT:
            self.run_line(line, pattern)
            return
        out = self.enterContext(tempfile.NamedTemporaryFile('a'))
        line = line.replace('concordctl', 'concordctl --output json', 1).replace(' --address', '')
        process, log = self.start(line + (' <<END\nPING\nEND' if verb == 'shell' else ''), out)
        if re.search('[- ]watch|subscribe', line):
            def has_output():
                inline(PORT, 'SET config:a b', 'PUBLISH news a', 'PUBLISH news:a b')
                return Path(out.name).read_text()
            until(has_output, line, WAIT_S)
            process.send_signal(signal.SIGINT)
        self.assertIn(process.wait(WAIT_S), [3] if verb == 'doctor' else [0, 128 + signal.SIGINT],
                      f'{line}\n{log.read_text()}')
        with self.subTest(line):
            self.assertTrue([json.loads(row) for row in Path(out.name).read_text().splitlines()])

    def start_node(self, options):
        process, log = self.start(f'concordkv {options}')
        self.wait_text(log, 'node_started')
        return process

    def start_gateway(self):
        port = free_range(1)
        process, log = self.start(f'concordkv-gateway --listen 127.0.0.1:{port} '
                                  f'--endpoints 127.0.0.1:{PORT}')
        until(lambda: inline(port, 'DEL none') == ':0\r\n')
        process.kill()
        self.session = re.search(r'session=(\w+)', log.read_text())[1]

    def start_empty(self, node):
        self.added.append(self.start_node(
            f'--data-dir new-{node} --id {node} --join 127.0.0.1:{PORT + 10} '
            f'--listen-client 127.0.0.1:{PORT + node - 1} '
            f'--listen-peer 127.0.0.1:{PORT + node + 9}'))

    def read_pages(self):
        for port in range(PORT + 6, PORT + 9):
            with contextlib.closing(http.client.HTTPConnection('127.0.0.1', port)) as page:
                page.request('GET', '/')
                self.assertEqual(page.getresponse().status, 200)

    def start_fourth(self):
        self.start_empty(4)

    def lose_second(self):
        self.lead_first()
        self.run_line('concordctl local kill 2')
        self.start_empty(2)

    def lead_first(self):
        self.run_line('concordctl wait-healthy')
        self.run_line('concordctl leader transfer 1')

    def restore_offline(self):
        example = re.search(r'^  (concordctl .* --data-dir .*)', help_of(CTL, 'restore'), re.M)[1]
        self.run_line(self.local(example))

    def read_restored(self):
        self.run_line('concordctl get visits', '^-5$')

    def start_restored(self):
        for old in self.added:  # the restored node would halt if one of them called
            old.kill()
            old.wait()
        node = self.start_node(f'--data-dir var/lib/concordkv --listen-client 127.0.0.1:{PORT + 5} '
                               f'--listen-peer 127.0.0.1:{PORT + 10}')
        self.run_line(f'concordctl -e 127.0.0.1:{PORT + 5} get visits', '^-5$')
        node.terminate()
        self.assertEqual(node.wait(WAIT_S), 0)

    def run_story(self, run):
        listing = help_of(CTL).split('\n\ncommon options:')[0]
        verbs = re.findall(r'^  ([a-z-]+(?: [a-z]+)?)  ', listing, re.M)
        named = [step[0] for step in STORY if isinstance(step, tuple)]
        self.assertLessEqual(set(named), set(verbs))
        at = STORY.index(...)
        others = [(verb, '') for verb in verbs if verb not in named + IN_THE_IMAGE]
        (self.dir / 'packages.tsv').write_text('curl\t7.88\n')
        self.addCleanup(subprocess.run, [CTL, 'local', 'down'], env=self.env, capture_output=True)
        for step in STORY[:at] + others + STORY[at + 1:]:
            if isinstance(step, str):
                getattr(self, step)()
                continue
            example = re.search(r'^example:\n  (.*)', help_of(CTL, *step[0].split()), re.M)[1]
            self.assertTrue(example.startswith(f'concordctl {step[0]}'), example)
            run(step[0], self.local(example), step[1])

    def test_examples_of_concordctl_succeed(self):
        self.run_story(lambda verb, line, pattern: self.run_line(line, pattern))

    def test_every_verb_prints_json(self):
        self.run_story(self.run_for_json)

    def test_example_of_concordkv_starts(self):
        example = re.search(r'^  concordkv ((?:.*\\\n)*.*)', help_of(PROGRAM), re.M)[1]
        (self.dir / 'etc/concordkv/cluster-secret').touch(0o600)
        (self.dir / 'etc/concordkv/cluster-secret').write_text(os.urandom(32).hex())
        self.start_node(self.local(example))


unittest.main()
