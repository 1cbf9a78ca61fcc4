#!/usr/bin/python3
"""scripts/check on a small project: the times that it records, and the results that it reuses."""
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COPIED = ('scripts/check', 'scripts/test', 'scripts/internal/lib.sh',
          'scripts/internal/compose.sh', 'scripts/internal/test-inputs', 'tests/timed.cmake',
          'tests/lib/timed.c')
ODD = ['unit/crash', 'unit/fail', 'unit/orphan', 'unit/skip', 'unit/skip_case']
ALL = sorted([*ODD, 'tidy/tree', 'unit/one', 'unit/one_more'])
WRITTEN = {
    'CMakeLists.txt': '''cmake_minimum_required(VERSION 3.22)
        project(small C)
        enable_testing()
        add_subdirectory(tests)''',
    'tests/CMakeLists.txt': '''include(timed.cmake)
        add_subdirectory(unit)''',
    'tests/unit/CMakeLists.txt': 'foreach(name quick/part ' + ' '.join(ALL) + ''')
          add_test(NAME ${name} COMMAND ${CMAKE_SOURCE_DIR}/tests/case ${name})
          set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77)
        endforeach()''',
    'tests/unit/unit/empty': '',
    'tests/quick.txt': f'^({"|".join(ODD)}|unit/one)$\n^(tidy|quick)/\n',
    # The orphan uses 0.3 s after its parent has exited.
    'tests/case': '''#!/bin/sh
        echo "$1" >>"$RUNS"
        case ${IS_ODD:+$1} in
        unit/crash) ulimit -c 0 && kill -s SEGV $$ ;;
        unit/fail) exit 1 ;;
        unit/skip) exit 77 ;;
        unit/skip_case) printf '\\n[  SKIPPED ] a case\\n' ;;
        unit/orphan)
            loop='while __import__("time").process_time() < 0.3: pass'
            pid=$(/usr/bin/python3 -c "$loop" >/dev/null & echo $!)
            for _ in $(seq 1200); do kill -0 "$pid" || exit 0; sleep 0.1; done
            exit 1
        esac''',
    'scripts/install-deps': '#!/bin/sh',
    'scripts/build': '''#!/bin/sh
        [ -d build/release/tests ] || cmake -B build/release -G Ninja -DCMAKE_C_FLAGS=-D_GNU_SOURCE
        echo "$CONCORDKV_FAST_LINK" >build/fast-link
        ninja -C build/release''',
    'build/path/dpkg-query': '#!/bin/sh\necho 1.0 the package libc6\n',
    'build/release/program': 'first',
}


class Summary(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.tree = Path(tempfile.mkdtemp())
        cls.addClassCleanup(shutil.rmtree, cls.tree)
        for name, text in {**WRITTEN, **{n: (ROOT / n).read_text() for n in COPIED}}.items():
            cls.write(name, text)
        subprocess.run(['scripts/build'], cwd=cls.tree, check=True, capture_output=True)

    @classmethod
    def write(cls, name, text):
        path = cls.tree / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def check(self, stage, **variables):
        """Run a stage, and return the tests that ran. With IS_ODD, those of ODD misbehave."""
        runs = self.tree / 'build/runs'
        runs.write_text('')
        done = subprocess.run(
            ['scripts/check', stage], cwd=self.tree, text=True, check=False,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            env={**os.environ, 'RUNS': str(runs), 'CHECK_RESULTS': 'build/results',
                 'IN_CONTAINERS': 'no', 'PATH': f'{self.tree}/build/path:{os.environ["PATH"]}',
                 **variables})
        self.output = done.stdout
        self.assertEqual(done.returncode == 0, self.output.endswith(' 0 failed\n'), self.output)
        return sorted(runs.read_text().split())

    def times(self):
        rows = (self.tree / 'build/test-times.txt').read_text().splitlines()[1:]
        return {name: float(used) for used, _, name in (row.split(None, 2) for row in rows)}

    def test_only_scripts_test_links_without_optimization(self):
        asked = self.tree / 'build/fast-link'
        self.check('quick', CONCORDKV_FAST_LINK='yes')
        self.assertEqual(asked.read_text(), 'no\n')
        subprocess.run(['scripts/test', '-N'], cwd=self.tree, check=True, capture_output=True,
                       env={**os.environ, 'CONCORDKV_FAST_LINK': '', 'TEST_TIMES': os.devnull})
        self.assertEqual(asked.read_text(), 'yes\n')

    def test_check_same_inputs_are_reused_and_reported(self):
        self.assertEqual(self.check('quick'), sorted([*ODD, 'quick/part', 'tidy/tree', 'unit/one']))
        self.write('build/release/only_in_the_full_check', '')
        self.assertEqual(self.check('release'), ['tidy/tree', 'unit/one_more'])
        self.assertRegex(self.output, r'not run again: 6 tests .*\n\n8 passed, 0 failed\n$')
        self.assertEqual(len(self.times()), len(ALL))
        self.assertLessEqual({'unit/one (reused)', 'unit/one_more (release)'}, set(self.times()))
        self.assertEqual(self.check('release', CHECK_RESULTS=''), ALL)
        self.assertNotIn('reuse', self.output)

    def test_check_changed_input_repeats_every_test(self):
        self.check('quick')
        for name, text, reason in (
                ('tests/quick.txt', 'unit', './tests/quick.txt'),
                ('tests/new', '', 'the list of files'),
                ('build/release/program', 'second', 'build/release/program'),
                ('build/path/dpkg-query', '#!/bin/sh\necho 1.1 the package libc6\n',
                 'the package libc6')):
            self.write(name, text)
            self.assertEqual(self.check('release'), ALL)
            self.assertIn(f'{reason} has changed, so every test runs', self.output)
            if name in WRITTEN:
                self.write(name, WRITTEN[name])
            else:
                (self.tree / name).unlink()

    def test_check_odd_tests_are_timed_and_repeated_unless_they_pass(self):
        self.check('quick', IS_ODD='yes')
        self.assertRegex(self.output, r'unit/crash .*SegFault')
        self.assertRegex(self.output, r'\n4 passed, 2 failed\n$')
        self.assertGreaterEqual(self.times()['unit/orphan (core)'], 0.29)
        self.assertRegex(self.output, r'most expensive.*\n.*\n.* unit/orphan \(core\)\n')
        self.assertEqual(self.check('release'),
                         [name for name in ALL if name not in ('unit/one', 'unit/orphan')])


if __name__ == '__main__':
    unittest.main()
