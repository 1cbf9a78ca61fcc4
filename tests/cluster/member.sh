#!/bin/sh
# A node whose data directory was deleted is replaced by one command while a client
# writes: no write fails, and all nodes have equal data afterwards. Then the other
# ways to change the members. Arguments: concordctl, concordkv.
set -eu
ctl=$1 server=$2
dir=$(mktemp -d)
port=$((20000 + $$ % 8000))
extra=
export CONCORDKV_ELECTION_TIMEOUT_MS=2000 # a busy machine causes no election
. "$(dirname -- "$0")/../lib/node_logs.sh"
finish() {
    code=$?
    trap - EXIT
    [ "$code" = 0 ] || show_logs "$dir"/err "$dir"/cluster/node-*/log
    for pid in $extra; do kill "$pid" 2>/dev/null || :; done
    "$ctl" local down --dir "$dir/cluster" >/dev/null 2>&1 || :
    rm -rf "$dir"
    exit "$code"
}
trap finish EXIT
tries=0
until "$ctl" local up --nodes 3 --dir "$dir/cluster" --binary "$server" \
    --port "$port" --peer-port $((port + 100)) -- --segment-bytes 1m \
    --snapshot-log-bytes 1m --trailing-entries 100 >"$dir/err" 2>&1; do
    tries=$((tries + 1))
    [ "$tries" -lt 5 ] || exit 1
    rm -rf "$dir/cluster"
    port=$((port + 211))
done
CONCORDKV_ENDPOINTS=127.0.0.1:$port,127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2))
export CONCORDKV_ENDPOINTS
fail() {
    echo "$*"
    exit 1
}
expect() { # pattern, command line
    words=$1
    shift
    "$ctl" "$@" >"$dir/out" 2>"$dir/err" </dev/null || fail "$*: exit code $?"
    [ -z "$words" ] || grep -qE -- "$words" "$dir/out" || {
        cat "$dir/out"
        fail "$*: no output matches '$words'"
    }
}
refuse() { # pattern, command line
    words=$1
    shift
    ! "$ctl" "$@" >"$dir/out" 2>"$dir/err" </dev/null || fail "$*: no error"
    grep -qE -- "$words" "$dir/err" || fail "$*: no message matches '$words'"
}
await() { # command; for 30 s
    tries=0
    until "$@"; do
        tries=$((tries + 1))
        [ "$tries" -lt 300 ] || fail "never true: $*"
        sleep 0.1
    done
}

# ---- a lost data directory, under writes
awk 'BEGIN { for (i = 0; i < 20000; i++) printf "key%d\t%0100d\n", i % 5000, i }' \
    >"$dir/records"
"$ctl" import --quiet "$dir/records"
while [ ! -e "$dir/enough" ]; do
    "$ctl" import --quiet "$dir/records" || exit 1
done >"$dir/import.log" 2>&1 &
writer=$!
"$ctl" local kill 2 --dir "$dir/cluster" >/dev/null
rm -rf "$dir/cluster/node-2/data"
"$ctl" local up --no-wait --dir "$dir/cluster" >/dev/null
expect '^node 2 has replaced node 2' member replace 2 --timeout 60
: >"$dir/enough"
wait "$writer" || fail "a write failed: $(cat "$dir/import.log")"
expect '^healthy' wait-healthy --nodes 3 --same-hash --timeout 60
expect '^ *2 .* voter' member list
[ "$(awk 'NR > 1 { printf "%s", $1 }' "$dir/out")" = 132 ] || fail 'wrong order'
expect '^node 2 was replaced already' member replace 2
refuse 'no new node waits' member replace 3 --timeout 2
"$ctl" local restart 2 --dir "$dir/cluster" >/dev/null
expect '^ *2 .* follower' status

# ---- one node more, and one that has moved
start_four() { # peer port
    "$server" --id 4 --data-dir "$dir/four" --initial-cluster "$members" \
        --listen-client "127.0.0.1:$((port + 60))" \
        --listen-peer "127.0.0.1:$1" 2>>"$dir/four.log" &
    extra=$!
}
members=1=127.0.0.1:$((port + 100)),2=127.0.0.1:$((port + 101))
members=$members,3=127.0.0.1:$((port + 102))
refuse 'no node waits at a:1' member add a:1
start_four $((port + 160))
expect '' leader
added() {
    "$ctl" member add "127.0.0.1:$((port + 160))" >"$dir/out" 2>"$dir/err"
}
await added
expect '^ *4 .* learner' member list
expect '' member promote 4
kill "$extra"
wait "$extra" || fail 'node 4 failed'
start_four $((port + 161))
moved() {
    "$ctl" member list | grep -q "^ *4 *127.0.0.1:$((port + 161)) "
}
await moved

# ---- a removed node says so, and a change without a majority is refused
expect '' member demote 4
expect '' member remove 4
refuses_clients() {
    "$ctl" exec --direct --endpoints "127.0.0.1:$((port + 60))" --timeout 1 \
        GET key1 2>&1 | grep -q 'CLUSTERDOWN node 4 was removed from the cluster'
}
await refuses_clients
expect '^ *4 .* removed' status --endpoints "127.0.0.1:$((port + 60))"
expect '' leader transfer 1
"$ctl" local kill 3 --dir "$dir/cluster" >/dev/null
refuse 'only 1 of the 2 voters' member remove 2
expect '' member remove 3
expect '^healthy' wait-healthy --nodes 2 --timeout 60 --endpoints \
    "127.0.0.1:$port,127.0.0.1:$((port + 1))"
