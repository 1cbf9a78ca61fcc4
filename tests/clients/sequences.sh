#!/bin/sh
# Run sequences.py against plain masters with Sentinel ports, as docs/CLIENTS.md advises.
#
#   sequences.sh CONCORDCTL CONCORDKV
set -eu
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
CTL=$1 SERVER=$2
. "$here/lib.sh"

SENTINEL_DISTANCE=200
# On a busy machine, an election must end before the nodes close their subscribers.
start_cluster plain --present-as standalone --request-timeout-ms 10000
# Debian's Python, which has the library, may not be the first on PATH.
/usr/bin/python3 "$here/sequences.py" "$CTL" "$DIR/plain" "$PORT" $((PORT + SENTINEL_DISTANCE))
"$CTL" wait-healthy --nodes 3 --same-hash --timeout 60 --endpoints "$ENDPOINTS"
