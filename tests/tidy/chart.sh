#!/bin/sh
# The schema of the chart lists exactly the options that take a value.
set -eu
schema=kubernetes/chart/values.schema.json
for program in concordkv concordkv-gateway; do
    options=$("$1/bin/$program" --help | sed -n 's/^  --\([^ ]*\) <.*/\1/p')
    listed=$(sed -n "/\"$program\": /,/]/p" $schema | sed 1d | grep -o '[a-z][^"]*')
    different=$(printf '%s\n' "$options" "$listed" | sort | uniq -u)
    [ -z "$different" ] || { echo "$schema and $program --help differ in: $different" && exit 1; }
done
