#!/usr/bin/python3
"""concordkv-bench causes lag and damage, and reports what the server logs of the nodes say.
Argument: the program."""
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from testbed import last_values

BENCH = Path(sys.argv.pop(1)).resolve()
ROOT = Path(__file__).resolve().parents[2]


class Storage(unittest.TestCase):
    def setUp(self):
        self.out = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def run_bench(self, *options, codes=(0,), cluster='local', **variables):
        done = subprocess.run(
            [BENCH, *last_values(
                ['--cluster', cluster, '--rate', '200', '--keys', '50', '--warm-up', '0',
                 '--hold', '0', '--gap', '300ms', '--timeout', '60s', '--out', self.out,
                 *options])],
            env={**os.environ, 'CONCORDKV_BOOTSTRAP_WAIT_MS': '0', 'CONCORDKV_PASSWORD': 'sesame',
                 **variables},
            text=True, capture_output=True, timeout=280)
        self.assertIn(done.returncode, codes, done.stdout + done.stderr)
        text = (self.out / 'report.json').read_text()
        self.assertNotIn('sesame', text)
        report = json.loads(text)
        self.assertTrue(report['valid'], report['verdict'])
        return report, done.stdout + done.stderr

    def logged(self, node, pattern):
        return re.findall(pattern, (self.out / f'node{node}/log').read_text())

    def share_of_base(self, report):
        sizes = [int(size) for node in (1, 2, 3) for size in
                 self.logged(node, r'snapshot_taken .* from=0 records=2\d\d\d bytes=(\d+)')]
        settings = report['settings']
        return max(sizes) / (settings['keys'] + settings['idle_keys']) / settings['value_bytes']

    def test_lag_returns_by_deltas(self):
        # On a busy machine, the kill can be too late in each try.
        report, text = self.run_bench('--fault', 'lag', '--value-bytes', '1000', '--hold', '1s',
                                      codes=(0, 2))
        fault, storage = report['occurrences'][-1], report['storage']
        self.assertRegex(fault['result'], '^reached|installed before leader')
        self.assertIsNotNone(fault['new_leader'])
        back = [r for r in storage['returns'] if r['node'] == fault['node']][-1]
        self.assertEqual(back['by'], 'deltas')
        self.assertGreaterEqual(back['snapshot_bytes'],
                                int(self.logged(fault['node'], r'fetched_bytes=(\d+)')[-1]))
        self.assertTrue(0.2 < self.share_of_base(report) < 0.45)
        self.assertLessEqual({'base', 'delta'}, {s['kind'] for s in storage['snapshots']})
        self.assertGreater(storage['during_snapshots']['ok'], 0)
        self.assertIn(f"Snapshots: {len(storage['snapshots'])}", text)
        self.assertIn('A node writes a snapshot', (self.out / 'chart.svg').read_text())
        self.assertNotRegex(text, 'mixes values|was left out')

    def test_time_of_0_is_not_taken_for_no_time(self):
        for option in '--duration=0', '--timeout=0', '--think-time=500us', '--fault=none:2@0':
            done = subprocess.run([BENCH, option], text=True, capture_output=True, timeout=60)
            self.assertRegex(done.stderr, option.split('=')[0] + '.* is (not a time|invalid)')

    def test_summary_names_the_options_of_the_nodes(self):
        self.out = Path(self.enterContext(tempfile.TemporaryDirectory(dir='/dev/shm')))
        report, text = self.run_bench(
            '--summary', '--fault', 'none:12', '--gap', '50ms', CONCORDKV_SYNC='interval',
            CONCORDKV_SEGMENT_BYTES='1m', CONCORDKV_SYNC_MODE='batch')
        for words in ('nodes: sync interval', ', segment-bytes 1048576', 'power failure',
                      'in memory', 'CONCORDKV_SYNC_MODE is not an option', '(no known fault'):
            self.assertIn(words, text)
        self.assertNotRegex(text, 'trailing-entries|mixes values|p99 ms')
        self.assertIn('p99 ms', (self.out / 'report.txt').read_text())
        self.assertNotIn('SYNC_MODE', json.dumps(report))
        for nodes in report['node_options']['start'], report['node_options']['end']:
            self.assertEqual({(n['sync'], n['data_directory']) for n in nodes},
                             {('interval', 'in memory')})
        chart = (self.out / 'chart.svg').read_text()
        self.assertEqual((chart.count('>A<'), chart.count('>A: no fault<')), (12, 1))

    def test_damage_is_repaired(self):
        report, _ = self.run_bench('--fault', 'damage:2', '--values', 'random')
        reached = [f for f in report['occurrences'] if f['result'].startswith('reached')]
        self.assertEqual(len(reached), 2)
        for fault in reached:
            self.assertTrue(self.logged(fault['node'], 'repair_started'))
        self.assertGreater(self.share_of_base(report), 0.9)
        settings = report['settings']
        self.assertEqual([settings[name] for name in ('rate', 'values', 'faults')],
                         [200, 'random', ['damage:2']])
        self.assertEqual(settings['environment']['CONCORDKV_BOOTSTRAP_WAIT_MS'], '0')
        self.assertEqual({n['release'] for n in report['storage']['nodes']}, {report['release']})

    def test_fault_that_misses_or_fails_ends_the_run(self):
        driver = self.out / 'driver'
        for result, n_tries in ('missed: too late', 5), ('failed: no start', 1):
            driver.write_text(f'#!/bin/sh\n[ "$1" != end ] || exec echo {result}\n'
                              f'exec "{ROOT}/bench/drivers/local.sh" "$@"\n')
            driver.chmod(0o755)
            report, text = self.run_bench('--fault', 'none:2', '--gap', '10ms', cluster=driver,
                                          codes=(2,))
            self.assertEqual([f['result'] for f in report['occurrences']], [result] * n_tries)
            self.assertIn(result, text)

    def test_abbreviations_and_large_packets_of_release_0_8_still_work(self):
        driver = self.out / 'driver'
        driver.write_text('#!/bin/sh\ncase $1 in begin | end) exit ;; esac\n'
                          f'BENCH_FAULTS=none exec "{ROOT}/bench/drivers/local.sh" "$@"\n')
        driver.chmod(0o755)
        report, _ = self.run_bench('--fault', 'drop-large', '--value-bytes', '2KiB', '--seed=7',
                                   cluster=driver)
        self.assertEqual([report['settings'][name] for name in ('values', 'value_bytes')],
                         ['random', 2048])

    def refusal(self):
        done = subprocess.run([BENCH, '--cluster', 'local', '--fault', 'damage', '--out', self.out],
                              text=True, capture_output=True, timeout=60)
        self.assertEqual(done.returncode, 2)
        return done.stderr

    def test_data_directory_in_the_results_is_not_deleted(self):
        for names in ['log/1.seg'], ['log', 'data/identity']:
            files = [self.out / 'node2' / name for name in names]
            for file in files:
                file.parent.mkdir(parents=True)
                file.touch()
            self.assertIn('not made by a benchmark', self.refusal())
            self.assertTrue(all(file.exists() for file in files))
            shutil.rmtree(self.out / 'node2')

    def test_second_run_in_the_same_folder_is_refused(self):
        driver = self.out / 'driver'
        driver.write_text(f'#!/bin/sh\n[ "$1" != begin ] || "{BENCH}" --cluster local '
                          f'--out "{self.out}" 2>"{self.out}/second"\n'
                          f'exec "{ROOT}/bench/drivers/local.sh" "$@"\n')
        driver.chmod(0o755)
        self.run_bench('--fault', 'none', cluster=driver)
        self.assertIn('a running benchmark', (self.out / 'second').read_text())

    def test_failover_script_refuses_options_without_effect(self):
        for options in ['--out'], ['--no-watch'], ['--hold'], ['--duration', '5s']:
            done = subprocess.run([ROOT / 'scripts/failover', *options], text=True, timeout=60,
                                  capture_output=True)
            self.assertEqual(done.returncode, 2)
            self.assertIn(options[0].split('=')[0], done.stderr)


unittest.main()
