#!/bin/sh
# Build the S3 server into a build folder, and run test_s3.py without a network.
#
#   check.sh BUILD [-k TEST]
#
# The server's modules come from the module proxy.
set -eu
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd) build=$(CDPATH='' cd -- "$1" && pwd)
shift
"$here/../lib/go.sh" "$here" build -o "$build/tests/s3_server" .
PYTHONPATH=$here/../lib exec "$build/tests/isolate" --memory "$here/test_s3.py" \
    "$build/bin/concordctl" "$build/bin/concordkv" "$build/tests/s3_server" "$@"
