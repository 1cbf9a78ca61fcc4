#!/usr/bin/python3
"""concordkv-bench --compare, on a report that release 1.2 wrote and on changed copies of it.
Argument: the program."""
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
import xml.etree.ElementTree as tree
from pathlib import Path

BENCH = Path(sys.argv.pop(1)).resolve()
OLD = Path(__file__).resolve().with_name('bench_1_2')
TEXT = (OLD / 'report.json').read_text()


class Compare(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.report = json.loads(TEXT)

    def save(self, name, text=None):
        (self.dir / name).mkdir()
        text = json.dumps(self.report) if text is None else text
        (self.dir / name / 'report.json').write_bytes(text.encode())
        return name

    def run_bench(self, *words, code=0):
        done = subprocess.run([BENCH, *words], cwd=self.dir, text=True, capture_output=True,
                              timeout=120)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def compare(self, *folders):
        """Return the cells of each row."""
        self.text = self.run_bench('--compare', *folders, '--out', 'out')
        self.assertIn((self.dir / 'out/compare.txt').read_text(), self.text)
        self.chart = list(tree.parse(self.dir / 'out/compare.svg').getroot().itertext())
        rows = [re.split('  +', line) for line in self.text.split('\n\n')[1].splitlines()[1:]]
        for row in rows[:-1]:
            self.assertLessEqual(set(row[1:]), set(self.chart))
        return {row[0]: row[1:] for row in rows}

    def test_report_of_1_2_is_compared_with_a_new_run(self):
        self.run_bench('--cluster', 'local', '--rate', '100', '--mix', 'push=1,pop=1', '--warm-up',
                       '0', '--timeout', '60s', '--duration', '7s', '--out', 'new')
        rows = self.compare(OLD, 'new')
        self.assertEqual([rows[name][0] for name in ('requests per second', 'p99 latency, ms')],
                         ['299', '58.72'])
        self.assertNotIn('?', rows['median latency, ms'][1])  # the new run has its spread
        self.assertEqual(rows['failed requests'][0], '2')
        self.assertEqual(rows['outage: kill, ms'], ['26.5', '-'])
        self.assertEqual(rows['jobs lost'], ['-', '0'])
        self.assertIn('server: ConcordKV 1.2.0 (A); ConcordKV ', self.text)
        self.assertIn('mix: get=50,set=50 (A); push=1,pop=1 (B)', self.text)
        self.assertNotIn('seed', self.text)

    def test_only_differences_within_the_spread_are_noise(self):
        self.report['spread_of_seconds'] = {'per_second': 20, 'p50_ms': 0.1, 'p99_ms': 1}
        self.report['all'].update(per_second=310, p50_ms=3.801)
        for fault in self.report['occurrences']:
            fault['write_outage_ms'] += 20
        near = self.save('near')
        del self.report['spread_of_seconds']
        for fault in self.report['occurrences']:
            fault['write_outage_ms'] += 1000
        far = self.save('far')
        self.report['occurrences'] *= 2
        rows = self.compare(OLD, near, far, self.save('repeated'))
        self.assertEqual(rows['requests per second'][:3], ['299', '310 (noise)', '310 (+4%?)'])
        self.assertEqual(rows['median latency, ms'][1], '3.80 (-50%)')
        self.assertEqual(rows['outage: kill, ms'],
                         ['26.5', '46.5 (noise)', '1046.5 (39.5x?)', '1046.5 (39.5x)'])
        self.assertIn('The reports record the same settings', self.text)

    def test_slow_run_that_varies_by_its_own_size_is_no_noise(self):
        self.report['spread_of_seconds'] = {'per_second': 20, 'p50_ms': 1000, 'p99_ms': 1}
        self.report['all'].update(p50_ms=889)
        self.assertRegex(self.compare(OLD, self.save('slow'))['median latency, ms'][1],
                         r'^889.00 \([\d.]+x\)$')

    def test_losses_and_options_of_nodes_are_listed(self):
        verdict = self.report['verdict'].replace('lost   0', 'lost   7')
        self.report.update(valid=False, verdict=verdict)
        self.report['node_options']['end'][1]['sync'] = 'batch'
        rows = self.compare(OLD, self.save('mixed'), OLD)
        self.assertEqual(rows['acknowledged writes lost'], ['0', '7', '0'])
        self.assertEqual(rows['check'], ['passed', 'FAILED', 'passed'])
        self.assertIn('differ:\n  sync: always (A, C); always or batch (B)\n\n', self.text)

    def test_report_that_an_editor_has_saved_is_read(self):
        text = '\ufeff' + json.dumps(self.report, indent=2).replace('\n', '\r\n')
        self.assertEqual(self.compare(OLD, self.save('edited', text)), self.compare(OLD, OLD))

    def test_foreign_text_stays_text(self):
        markup = '<script>&\x1b[2J\uffff'
        self.report['server'] = self.report['occurrences'][0]['cause'] = markup
        self.report['settings'][markup] = markup
        self.compare(OLD, self.save(markup + 'W' * 200))
        self.assertNotIn('\x1b', self.text)
        self.assertGreaterEqual(''.join(self.chart).count('<script>&'), 5)
        self.assertNotIn('\x1b', self.run_bench(f'--compare={OLD}', OLD, '--out', markup))

    def test_bad_reports_are_named(self):
        (self.dir / 'pipe').mkdir()
        os.mkfifo(self.dir / 'pipe/report.json')
        problems = {'missing': 'No such file', 'pipe': 'not a regular file'}
        for i, (text, problem) in enumerate((
                ('', 'damaged'), (TEXT[:-50], 'damaged'), (TEXT + '\0x', 'damaged'),
                ('[' * 100_000 + ']' * 100_000, 'damaged'), ('[]', 'form is unknown'),
                (TEXT.replace('"p99_ms":58.720', '"p99_ms":1e999'), 'out of range in p99_ms'),
                (TEXT.replace('"cause":"kill"', '"cause":1'), 'no valid member cause'),
                (TEXT.replace('writes lost', 'lost'), 'no valid member verdict'))):
            problems[self.save(f'bad{i}', text)] = problem
        for folder, problem in problems.items():
            self.assertRegex(self.run_bench('--compare', OLD, folder, '--out', 'out', code=2),
                             f'{folder}/report.json: .*{problem}')
        self.assertFalse((self.dir / 'out').exists())

    def test_wrong_usage_is_rejected(self):
        for folders in [], [OLD], [OLD] * 13:
            self.assertIn('2 to 12 runs', self.run_bench('--compare', *folders, code=2))
        self.assertIn('with --compare, --rate is not an option',
                      self.run_bench('--rate', '5', '--compare', OLD, OLD, code=2))


unittest.main()
