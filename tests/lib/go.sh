# shellcheck shell=sh
# Sourced by the scripts that build or vet the Go programs of the tests.

# Go keeps its caches in HOME, which may not exist. Then they go into the current directory.
[ -n "${HOME:-}" ] || export GOCACHE="$PWD/go-cache" GOPATH="$PWD/go"

# go_unoptimized build|vet ARGUMENT...: compiling takes longer than these programs run.
# All callers use the same settings, so that each package is compiled only once.
go_unoptimized() {
    go_command=$1
    shift
    GOGC=400 CGO_ENABLED=0 go "$go_command" -mod=readonly -gcflags='all=-N -l -dwarf=false' "$@"
}
