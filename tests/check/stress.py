#!/usr/bin/python3
"""scripts/stress with stubs for its tests."""
import unittest

from small_tree import SmallTree

# It fails in its first run, and ends the script's time in its third.
FAILS_ONCE = '''echo "$*" >>runs
case $(wc -l <runs) in 1) echo "$MESSAGE" && exit 1 ;; 3) echo 99999 >clock ;; esac'''


class Stress(SmallTree):
    def setUp(self):
        super().setUp()
        self.stub('scripts/build')
        self.stub('scripts/install-deps')
        self.write('clock', '1\n')
        self.stub('bin/date', 'cat clock')

    def stress(self, part, message=''):
        return self.call('scripts/stress', '--only', part, '--seed', '5000', env={
            'PATH': f'{self.tree}/bin:/usr/bin:/bin', 'MESSAGE': message})

    def test_stress_continues_after_a_failure_and_prints_its_command(self):
        self.stub('build/release/tests/sim/sim_run', FAILS_ONCE)
        self.assertEqual(self.stress('sim'), 1)
        runs = (self.tree / 'runs').read_text().splitlines()
        self.assertEqual([run.split()[1] for run in runs], ['5000', '6000', '7000'])
        self.assertEqual(len({run.split(None, 2)[2] for run in runs}), 3)
        self.assertTrue(self.output.endswith(
            f'failures:\n   build/release/tests/sim/sim_run {runs[0]}\n2 passed, 1 failed\n'),
            self.output)

    def test_stress_failed_fuzz_target_is_repeated_by_its_input(self):
        self.write('tests/fuzz/fuzz_one.c', '')
        self.stub('build/fuzz/tests/fuzz_one', FAILS_ONCE)
        self.assertEqual(self.stress('fuzz', "prefix='x'; Test unit written to saved"), 1)
        self.assertIn(' -error_exitcode=1 ', (self.tree / 'runs').read_text())
        self.assertIn('failures:\n   build/fuzz/tests/fuzz_one saved\n', self.output)

    def test_stress_that_can_run_nothing_ends_as_skipped(self):
        self.stub('build/release/tests/crash/crash_test_power', 'exit 77')
        self.assertEqual(self.stress('log'), 77)
        self.assertRegex(self.output, r'Not counted.*: log\n0 passed, 0 failed\n$')

    def test_stress_unknown_part_is_rejected(self):
        for parts, message in (('sim,smi', "no part 'smi'"), ('sim smi', "no part 'smi'"),
                               ('s.m', "no part 's.m'"), (',', 'needs a part')):
            self.assertEqual(self.stress(parts), 1)
            self.assertIn(message, self.output)

    def test_stress_parts_may_be_separated_by_spaces(self):
        self.stub('build/release/tests/crash/crash_test_power', FAILS_ONCE)
        self.stub('build/release/tests/isolate', FAILS_ONCE)
        self.stress('log, volumes')
        self.assertRegex((self.tree / 'runs').read_text(), '(?s)30 kill.*volumes')

    def test_stress_that_is_interrupted_prints_its_failures(self):
        self.stub('build/release/tests/sim/sim_run',
                  '[ -e failed ] || { : >failed; exit 1; }\n'
                  'kill -s HUP "$(ls build/stress | sed -n s/^output-//p)"; exec sleep 100')
        self.assertEqual(self.stress('sim'), 130)
        self.assertRegex(self.output, r'failures:\n.*sim_run.*\n0 passed, 1 failed\n$')


if __name__ == '__main__':
    unittest.main()
