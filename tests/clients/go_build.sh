#!/bin/sh
# Build client_go and example_go into the current directory. Their modules come
# from the module proxy.
set -eu
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
command -v go >/dev/null ||
    { echo 'go is missing: scripts/install-deps check' && exit 1; }
# Keep both caches for the next build. HOME may not exist.
[ -n "${HOME:-}" ] || export GOCACHE="$PWD/go-cache" GOPATH="$PWD/go"
export GOTOOLCHAIN=local GOFLAGS=-mod=readonly CGO_ENABLED=0
folder=$PWD
cd "$here/go"
go build -o "$folder/client_go" .
cd "$here/../../examples/go"
go build -o "$folder/example_go" .
