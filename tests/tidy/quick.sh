#!/bin/sh
# The quick check loses no test unnoticed: each line of tests/quick.txt selects a test, and
# one selects each folder of unit tests. Argument: the build.
set -eu
tests=$(ctest --test-dir "$1" -N | sed -n 's/.*Test *#[0-9]*: //p')
patterns=$(grep '^[^#]' tests/quick.txt)
while read -r pattern; do
    echo "$tests" | grep -E -- "$pattern" >/dev/null ||
        { echo "tests/quick.txt: no test matches $pattern" && exit 1; }
done <<END
$patterns
END
for folder in tests/unit/*/; do
    echo "${folder#tests/unit/}" | grep -qE -- "$patterns" ||
        { echo "tests/quick.txt lacks the tests of $folder" && exit 1; }
done
