#!/bin/sh
# Build apps_go into the current directory. Its modules come from the module proxy.
# Arguments are passed to `go build`; -gcflags=all= turns the optimizer on.
set -eu
program=$PWD/apps_go
. "$(dirname -- "$0")/../lib/go.sh"
cd "$(dirname -- "$0")/programs/go"
GOTOOLCHAIN=local go_unoptimized build "$@" -o "$program" .
