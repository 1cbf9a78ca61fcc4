#!/bin/sh
# Build client_go and example_go into the current directory. Their modules come
# from the module proxy.
set -eu
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
command -v go >/dev/null ||
    { echo 'go is missing: scripts/install-deps check' && exit 1; }
. "$here/../lib/go.sh"
export GOTOOLCHAIN=local
folder=$PWD
cd "$here/go"
go_unoptimized build -o "$folder/client_go" .
cd "$here/../../examples/go"
go_unoptimized build -o "$folder/example_go" .
