#!/bin/sh
# docs/COMMANDS.md is up to date with node/command/list.h, tests/conformance and
# tests/clients/differences.txt.
set -eu
page=$(tests/clients/conformance.py list)
printf '%s\n' "$page" | diff docs/COMMANDS.md - ||
    {
        echo 'docs/COMMANDS.md is out of date: run' \
            'tests/clients/conformance.py list >docs/COMMANDS.md'
        exit 1
    }
echo 'docs/COMMANDS.md is up to date'
