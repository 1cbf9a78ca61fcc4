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

from testbed import Cluster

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
        # Without a PATH, no time goes into a PNG of each comparison.
        env = {'PATH': '/nonexistent'} if words[0].startswith('--compare') else None
        done = subprocess.run([BENCH, *words], cwd=self.dir, text=True, capture_output=True,
                              timeout=120, env=env and {**os.environ, **env})
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def compare(self, *folders):
        """Return the cells of each row."""
        self.text = self.run_bench('--compare', *folders, '--out', 'out')
        self.assertIn((self.dir / 'out/compare.txt').read_text(), self.text)
        self.chart = list(tree.parse(self.dir / 'out/compare.svg').getroot().itertext())
        rows = [re.split('  +', line) for line in self.text.split('\n\n')[2].splitlines()[1:]]
        self.conclusion = self.text.splitlines()[0]
        self.assertIn(self.conclusion, ' '.join(filter(str.strip, self.chart)))
        for row in rows[:-1]:
            self.assertLessEqual(set(row[1:]), set(self.chart))
        return {row[0]: row[1:] for row in rows}

    def test_report_of_1_2_is_compared_with_a_new_run(self):
        self.run_bench('--cluster', 'local', '--rate', '100', '--mix', 'push=1,pop=1', '--warm-up',
                       '0', '--timeout', '60s', '--duration', '7s', '--out', 'new')
        rows = self.compare(OLD, 'new')
        self.assertEqual([rows[name][0] for name in ('requests per second', 'p99 latency, ms')],
                         ['299', '58.72'])
        self.assertEqual(rows['failed requests'][0], '2')
        self.assertEqual(rows['outage: kill, ms'], ['42.7', '-'])
        self.assertEqual(rows['jobs lost'], ['-', '0'])
        self.assertIn('server: ConcordKV 1.2.0 (A); ConcordKV ', self.text)
        self.assertIn('mix: get=50,set=50 (A); push=1,pop=1 (B)', self.text)
        self.assertNotIn('seed', self.text)

    def measured(self, name, sync, p50_ms, reads=0):
        self.report['all']['p50_ms'] = p50_ms
        self.report['settings']['mix']['get'] = reads
        for nodes in self.report['node_options'].values():
            for node in nodes:
                node['sync'] = sync
        return self.save(name)

    def test_single_runs_differ_only_by_a_large_factor(self):
        self.report['spread_of_seconds'] = {'per_second': 20, 'p50_ms': 2, 'p99_ms': 1}
        first = self.measured('first', 'always', 8)
        for p50_ms, cell, start in ((7, '7.00 (noise)', 'Nothing differs'),
                                    (4, '4.00 (-50%?)', 'No difference is certain'),
                                    (2, '2.00 (-75%)', 'Beyond the noise, B differs from A in '
                                     'median latency (2.00 against 8.00 ms).')):
            rows = self.compare(first, self.measured(f'{p50_ms}', 'batch', p50_ms))
            self.assertEqual(rows['median latency, ms'], ['8.00', cell])
            self.assertTrue(self.conclusion.startswith(start), self.conclusion)

    def test_slower_writes_count_but_a_few_requests_do_not(self):
        self.report['spread_of_seconds'] = {'per_second': 20, 'p50_ms': 2, 'p99_ms': 1}
        first = self.measured('first', 'interval', 8, reads=50)
        self.report['set']['p50_ms'] *= 10
        self.report['all']['p99_ms'] *= 10
        rows = self.compare(first, self.measured('second', 'always', 80, reads=50))
        self.assertIn('(10.0x?)', rows['p99 latency, ms'][1])
        self.assertRegex(self.conclusion, r'from A in median of set \([^)]*\)\.$')

    def test_slow_run_that_varies_by_its_own_size_is_no_noise(self):
        self.report['spread_of_seconds'] = {'per_second': 20, 'p50_ms': 1000, 'p99_ms': 1}
        rows = self.compare(OLD, self.measured('slow', 'batch', 889))
        self.assertRegex(rows['median latency, ms'][1], r'^889.00 \([\d.]+x\)$')

    def test_runs_with_equal_settings_are_repeats_and_set_the_noise(self):
        def repeat(sync, *values):
            return [self.measured(f'{sync}{value}', sync, value) for value in values]

        self.compare(*repeat('old', 8, 4))
        self.assertNotIn('repeats of', self.conclusion)
        self.report['usage'] = {}
        always = repeat('always', 8, 8.2, 7.8)
        self.compare(always[0], *repeat('always', 4))
        self.assertIn('repeats of the same settings', self.conclusion)
        self.compare(*always, *repeat('batch', 6, 6.1, 5.9))
        self.assertEqual(self.conclusion, 'Beyond the noise, D/E/F differs from A/B/C in '
                         'median latency (6.00 against 8.00 ms).')
        self.compare(*always, *repeat('interval', 3, 6, 9))
        self.assertEqual(self.conclusion, 'Nothing differs beyond the noise.')

    def test_far_server_with_equal_settings_is_no_repeat(self):
        self.report.update(usage={}, spread_of_seconds={'per_second': 20, 'p50_ms': 2, 'p99_ms': 1})
        rows = self.compare(self.measured('near', 'always', 2), self.measured('far', 'always', 60))
        self.assertEqual(rows['median latency, ms'], ['2.00', '60.00 (30.0x)'])

    def test_order_of_nodes_and_prefix_do_not_split_repeats(self):
        self.report['usage'] = {}
        for name in '213', '321', '132':
            for nodes in self.report['node_options'].values():
                for node, priority in zip(nodes, name, strict=True):
                    node['leader-priority'] = priority
            self.report['settings']['prefix'] = name
            self.save(name)
        self.compare('213', '321', '132')
        self.assertIn('repeats of the same settings', self.conclusion)

    def test_median_of_two_outages_is_their_middle(self):
        for fault, ms in zip(self.report['occurrences'], (10, 30), strict=True):
            fault['write_outage_ms'] = ms
        self.assertEqual(self.compare(self.save('two'), OLD)['outage: kill, ms'][0], '20.0')

    def test_rows_of_zeros_become_one_line(self):
        self.report['outcomes'].update(error=0, unknown=0)
        self.assertNotIn('failed requests', self.compare(self.save('a'), self.save('b')))
        self.assertIn('0 in all runs: failed requests, acknowledged writes lost.', self.text)
        self.assertNotIn('failed requests', self.chart)

    def test_pattern_that_matches_an_earlier_comparison_works_again(self):
        self.save('a'), self.save('b')
        for out in '.', 'inner', '.':
            text = self.run_bench('--compare', *sorted(os.listdir(self.dir)), '--out', out)
            self.assertIn('A: a\nB: b\n\n', text)
        self.assertEqual(self.compare('a/report.json', 'b'), self.compare('a', 'b'))

    def test_members_and_each_option_of_the_nodes_are_settings(self):
        def measure(name, n, *options):
            with Cluster(BENCH.with_name('concordctl'), BENCH.with_name('concordkv'), n,
                         *options) as cluster:
                return self.run_bench('-e', cluster.start().nodes[0].address, '--rate', '50',
                                      '--keys', '5', '--warm-up', '0', '--timeout', '60s',
                                      '--duration', '2s', '--out', name)

        self.assertNotIn('will replace', measure('one', 1))
        measure('other', 1)
        self.compare('one', 'other')
        self.assertIn('The reports record the same settings', self.text)
        self.assertIn('will replace the report in other',
                      measure('other', 3, '--script-timeout-ms', 999, '--cluster-name', 'sesame'))
        self.compare('one', 'other')
        self.assertIn('members: 1 (A); 3 (B)', self.text)
        self.assertIn('script-timeout-ms: 30000 (A); 999 (B)', self.text)
        self.assertNotRegex((self.dir / 'other/report.json').read_text(), r'sesame|127\.0\.')

    def test_losses_and_options_of_nodes_are_listed(self):
        verdict = self.report['verdict'].replace('lost   0', 'lost   7')
        self.report.update(valid=False, verdict=verdict)
        self.report['node_options']['end'][1]['sync'] = 'batch'
        rows = self.compare(OLD, self.save('mixed'), OLD)
        self.assertEqual(rows['acknowledged writes lost'], ['0', '7', '0'])
        self.assertEqual(rows['check'], ['passed', 'FAILED', 'passed'])
        self.assertIn('; check of B: FAILED.', self.conclusion)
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
