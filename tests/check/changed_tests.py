#!/usr/bin/python3
"""Which tests of a release scripts/behavior-check runs."""
import unittest

from small_tree import SmallTree

FILES = {'cluster/a.py': 'import testbed\nfrom b import X', 'cluster/b.py': 'import helper',
         'cluster/c.c': '#include "tests/lib/load.h"', 'cluster/d.py': 'import testbed',
         'lib/helper.py': 'import b', 'lib/load.h': '', 'lib/load.c': '', 'lib/testbed.py': ''}


class ChangedTests(SmallTree):
    def test_changed_file_selects_the_tests_that_use_it(self):
        for changed, wanted in ((None, ''), ('cluster/a.py', 'a'), ('cluster/b.py', 'ab'),
                                ('lib/helper.py', 'ab'), ('lib/load.c', 'c'),
                                ('lib/testbed.py', '')):
            for name, text in FILES.items():
                self.write(f'old/tests/{name}', text)
                self.write(f'tests/{name}', text + '\n' * (name == changed))
            self.assertEqual(self.call('scripts/internal/changed-tests', 'old',
                                       *(f'cluster/{name}' for name in 'abcdz')), 0, self.output)
            self.assertEqual(self.output.split(), [f'cluster/{name}' for name in wanted + 'z'])

    def omit(self, entries):
        self.write('tests/releases/differences.txt', f'A reason.\n{entries}')
        for name in 'abc':
            self.write(f'old/tests/cluster/{name}.py', 'def test_x(): def test_xy():')
        return self.call('scripts/internal/omit-differences', 'old',
                         *(f'cluster/{name}' for name in 'abc'))

    def test_only_listed_differences_are_omitted(self):
        self.assertEqual(self.omit('    a\n    b test_x\n'), 0, self.output)
        self.assertEqual(self.output.split(), ['cluster/b', 'cluster/c'])
        self.assertEqual([(self.tree / f'old/tests/cluster/{name}.py').read_text().count('def test')
                          for name in 'bc'], [1, 2])

    def test_difference_without_a_case_is_rejected(self):
        for entry in '    d\n', '    a test_y\n':
            self.assertEqual(self.omit(entry), 1, entry)


if __name__ == '__main__':
    unittest.main()
