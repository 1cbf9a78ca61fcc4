#!/bin/sh
# Compare the replies of a real redis-server with those of a cluster of three:
# first of the leader, then of a follower (conformance.py compare).
#
#   conformance.sh CONCORDCTL CONCORDKV
set -eu
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
CTL=$1 SERVER=$2
. "$here/lib.sh"
start_redis
# A long timeout, so that a busy machine does not cause an election.
start_cluster cluster --election-timeout-ms 2000 --users-need-password no
n=0 code=1
while [ "$code" != 0 ]; do
    before=$("$CTL" leader --endpoints "$ENDPOINTS")
    port=$("$CTL" leader --address --endpoints "$ENDPOINTS")
    port=${port##*:}
    code=0
    "$here/conformance.py" compare "$REDIS_PORT" "$port" \
        $((PORT + (port - PORT + 1) % 3)) >"$DIR/out" || code=$?
    # If the leader has changed in the meantime, the result is invalid.
    n=$((n + 1))
    [ "$code" != 0 ] && [ "$n" -lt 5 ] &&
        [ "$("$CTL" leader --endpoints "$ENDPOINTS")" != "$before" ] || break
    echo 'the leader has changed: trying again'
done
cat "$DIR/out"
exit "$code"
