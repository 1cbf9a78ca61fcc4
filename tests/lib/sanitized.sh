#!/bin/sh
# Run a test, and fail if a sanitizer reports an error in any process that it starts.
# The test alone could miss that, because it kills most of its nodes and gateways.
#
#   sanitized.sh COMMAND...
set -u
reports=$(mktemp -d) || exit 1
trap 'rm -rf "$reports"' EXIT
chmod 1777 "$reports" # some tests change the user
path=log_path=$reports/report
# Next to the address sanitizer, gcc's sanitizer of undefined behavior writes only to
# stderr. So it aborts, and the address sanitizer reports that.
ASAN_OPTIONS=${ASAN_OPTIONS:-}:$path:handle_abort=1 \
    UBSAN_OPTIONS=${UBSAN_OPTIONS:-}:$path:abort_on_error=1 \
    TSAN_OPTIONS=${TSAN_OPTIONS:-}:$path "$@"
code=$?
if grep -rqE '(ERROR|WARNING): [A-Za-z]+Sanitizer:|runtime error:' "$reports"; then
    head -n 80 "$reports"/*
    exit 1
fi
exit $code
