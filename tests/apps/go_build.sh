#!/bin/sh
# Build apps_go into the current directory. Its modules come from the module proxy.
# The settings are those of ../clients/go_build.sh, so that both share the cache.
set -eu
program=$PWD/apps_go
[ -n "${HOME:-}" ] || export GOCACHE="$PWD/go-cache" GOPATH="$PWD/go"
cd "$(dirname -- "$0")/programs/go"
GOTOOLCHAIN=local GOFLAGS=-mod=readonly CGO_ENABLED=0 go build -o "$program" .
