#!/bin/sh
# No check loses a test unnoticed: each test has one tier, each expression of
# tests/tiers.cmake selects a test, and the quick tier has each folder of unit tests.
# Argument: the build.
set -eu
build=$1
tests() { ctest --test-dir "$build" -N -FA . "$@" | sed -n 's/.*Test *#[0-9]*: //p'; }
all=$(tests | sort) quick=$(tests -L '^tier-quick$')
odd=$({ echo "$all" && for tier in quick usual rest; do tests -L "^tier-$tier\$"; done; } |
    sort | uniq -c | awk '$1 != 2 { print $2 }')
[ -z "$odd" ] || { echo "not in exactly one tier: $odd" && exit 1; }
while read -r pattern; do
    echo "$all" | grep -E -- "$pattern" >/dev/null ||
        { echo "tests/tiers.cmake: no test matches $pattern" && exit 1; }
done <"$build/tiers.txt"
for folder in tests/unit/*/; do
    echo "$quick" | grep "^${folder#tests/unit/}" >/dev/null ||
        { echo "the quick tier lacks the tests of $folder" && exit 1; }
done
