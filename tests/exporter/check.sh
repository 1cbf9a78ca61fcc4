#!/bin/sh
# Build redis_exporter into a build folder, and run test_exporter.py without a network.
#
#   check.sh BUILD [-k TEST]
set -eu
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd) build=$(CDPATH='' cd -- "$1" && pwd)
shift
"$here/../lib/go.sh" "$here" \
    build -o "$build/tests/redis_exporter" github.com/oliver006/redis_exporter
PYTHONPATH=$here/../lib exec "$build/tests/isolate" --memory "$here/test_exporter.py" \
    "$build/bin/concordctl" "$build/bin/concordkv" "$build/tests/redis_exporter" "$@"
