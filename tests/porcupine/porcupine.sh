#!/bin/sh
# Build main.go and let it compare concordkv-check with Porcupine.
#
#   porcupine.sh CONCORDKV-CHECK [HISTORIES [SEED] | FILE.jsonl]
#
# The Go program is built into the current directory. Its module comes from the
# module proxy.
set -eu
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd) folder=$PWD
"$here/../lib/go.sh" "$here" build -o "$folder/porcupine" . ||
    { echo 'the program could not be built' && exit 1; }
"$folder/porcupine" "$@"
