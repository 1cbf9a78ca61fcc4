#!/usr/bin/python3
"""scripts/check on a small project: the tests of its stages, and the times that it records."""
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COPIED = ('scripts/check', 'scripts/test', 'scripts/internal/lib.sh',
          'scripts/internal/compose.sh', 'tests/timed.cmake', 'tests/tiers.cmake',
          'tests/lib/timed.c')
ODD = ['util/crash', 'util/fail', 'util/orphan', 'util/skip', 'util/skip_case']
TIERS = {'quick': sorted([*ODD, 'quick/part']), 'usual': ['cluster/test_new', 'sim/new'],
         'rest': ['cluster/test_move', 'new/folder']}
ALL = sorted(sum(TIERS.values(), []))
WRITTEN = {
    'CMakeLists.txt': '''cmake_minimum_required(VERSION 3.22)
        project(small C)
        enable_testing()
        add_subdirectory(tests)''',
    'tests/CMakeLists.txt': '''include(timed.cmake)
        include(tiers.cmake)
        add_subdirectory(unit)''',
    'tests/unit/CMakeLists.txt': 'foreach(name ' + ' '.join(ALL) + ''')
          add_test(NAME ${name} COMMAND ${CMAKE_SOURCE_DIR}/tests/case ${name})
          set_tests_properties(${name} PROPERTIES SKIP_RETURN_CODE 77)
        endforeach()
        label_tiers()''',
    'tests/unit/unit/empty': '',
    # The orphan uses 0.3 s after its parent has exited.
    'tests/case': '''#!/bin/sh
        echo "$1" >>"$RUNS"
        case ${IS_ODD:+$1} in
        util/crash) ulimit -c 0 && kill -s SEGV $$ ;;
        util/fail) exit 1 ;;
        util/skip) exit 77 ;;
        util/skip_case) printf '\\n[  SKIPPED ] a case\\n' ;;
        util/orphan)
            loop='while __import__("time").process_time() < 0.3: pass'
            pid=$(/usr/bin/python3 -c "$loop" >/dev/null & echo $!)
            for _ in $(seq 1200); do kill -0 "$pid" || exit 0; sleep 0.1; done
            exit 1
        esac''',
    'scripts/install-deps': '#!/bin/sh',
    'scripts/build': '''#!/bin/sh
        [ -d build/release/tests ] || cmake -B build/release -G Ninja -DCMAKE_C_FLAGS=-D_GNU_SOURCE
        echo "$FAST_LINK" >build/fast-link
        ninja -C build/release''',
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
            env={**os.environ, 'RUNS': str(runs), 'IN_CONTAINERS': 'no', **variables})
        self.output = done.stdout
        self.assertEqual(done.returncode == 0, self.output.endswith(' 0 failed\n'), self.output)
        return sorted(runs.read_text().split())

    def times(self):
        rows = (self.tree / 'build/test-times.txt').read_text().splitlines()[1:]
        return {name: float(used) for used, _, name in (row.split(None, 2) for row in rows)}

    def test_only_scripts_test_links_without_optimization(self):
        asked = self.tree / 'build/fast-link'
        self.check('quick', FAST_LINK='yes')
        self.assertEqual(asked.read_text(), 'no\n')
        subprocess.run(['scripts/test', '-N'], cwd=self.tree, check=True, capture_output=True,
                       env={**os.environ, 'FAST_LINK': '', 'TEST_TIMES': os.devnull})
        self.assertEqual(asked.read_text(), 'yes\n')

    def test_arguments_that_ctest_would_ignore_are_refused(self):
        for words, advice in (['a', 'b'], "'a|b'"), (['a', '-p', 'asan'], 'the first argument'):
            done = subprocess.run(['scripts/test', *words], cwd=self.tree, check=False, text=True,
                                  capture_output=True)
            self.assertEqual(done.returncode, 1)
            self.assertIn(advice, done.stderr)

    def test_check_each_test_runs_in_one_tier(self):
        for stage, names in TIERS.items():
            self.assertEqual(self.check(stage), names)
            self.assertRegex(self.output, rf'\n{len(names)} passed, 0 failed\n$')
            self.assertEqual(len(self.times()), len(names))

    def test_check_release_runs_all_but_the_parts_of_other_tests(self):
        self.assertEqual(self.check('release'), [name for name in ALL if name != 'quick/part'])

    def test_check_odd_tests_are_timed_and_do_not_count_as_passed(self):
        self.check('quick', IS_ODD='yes')
        self.assertRegex(self.output, r'util/crash .*SegFault')
        self.assertRegex(self.output, r'\n2 passed, 2 failed\n$')
        self.assertGreaterEqual(self.times()['util/orphan (core)'], 0.29)
        self.assertRegex(self.output, r'most expensive.*\n.*\n.* util/orphan \(core\)\n')


if __name__ == '__main__':
    unittest.main()
