#!/bin/sh
# Build apps_go into the current directory. Its modules come from the module proxy.
# Arguments are passed to `go build`; -gcflags=all= turns the optimizer on.
set -eu
here=$(dirname -- "$0")
exec "$here/../lib/go.sh" "$here/programs/go" build "$@" -o "$PWD/apps_go" .
