#!/bin/sh
# Build or vet a Go program of the tests, without the optimizer: compiling takes longer than
# these programs run. All callers share the settings, so each package is compiled only once.
#
#   go.sh FOLDER build|vet ARGUMENT...      runs go in FOLDER
set -eu
root=$(CDPATH='' cd -- "$(dirname -- "$0")/../.." && pwd)
command -v go >/dev/null || { echo 'go is missing: scripts/install-deps check' && exit 1; }
# Go keeps its caches in HOME, which may not exist.
[ -n "${HOME:-}" ] || export GOCACHE="$root/build/go-cache" GOPATH="$root/build/go"
# Several compilers with one thread each need the least processor time.
export GOGC=400 GOMAXPROCS=1 CGO_ENABLED=0

CDPATH='' cd -- "$1"
verb=$2
shift 2
exec go "$verb" -p "$(nproc)" -mod=readonly -modcacherw -gcflags='all=-N -l -dwarf=false' "$@"
