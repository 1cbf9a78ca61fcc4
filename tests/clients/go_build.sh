#!/bin/sh
# Build client_go and example_go into the current directory. Their modules come
# from the module proxy.
set -eu
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
"$here/../lib/go.sh" "$here/go" build -o "$PWD/client_go" .
"$here/../lib/go.sh" "$here/../../examples/go" build -o "$PWD/example_go" .
