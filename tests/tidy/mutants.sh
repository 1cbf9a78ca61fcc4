#!/bin/sh
# Each mutant applies to the tree, has its three lines of head
# (tests/mutants/README.md) and names tests that exist. Argument: the build.
exec scripts/mutants --check "$1"
