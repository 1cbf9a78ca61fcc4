#!/bin/sh
# Results, exit codes and messages of the verbs of concordctl against a local
# cluster, also during failovers. Arguments: concordctl, concordkv.
set -eu
ctl=$1 server=$2
dir=$(mktemp -d)
port=$((12000 + $$ % 8000))
cluster=$dir/cluster
export CONCORDKV_ELECTION_TIMEOUT_MS=2000 # a busy machine causes no election
# A token that expires would change the state between two checks of its hash.
export CONCORDKV_NO_ONCE=yes
. "$(dirname -- "$0")/../lib/node_logs.sh"
finish() {
    code=$?
    trap - EXIT
    "$ctl" local down --dir "$dir/state/concordkv/local" >/dev/null 2>&1 || :
    [ "$code" = 0 ] || show_logs "$cluster"/node-*/log
    "$ctl" local down --dir "$cluster" >/dev/null 2>&1 || :
    [ -z "${new:-}" ] || kill "$new" 2>/dev/null || :
    rm -rf "$dir"
    exit "$code"
}
trap finish EXIT
tries=0
until "$ctl" local up --nodes 3 --dir "$cluster" --binary "$server" \
    --port "$port" --peer-port $((port + 100)) -- --segment-bytes 1m \
    >"$dir/up.log" 2>&1; do
    tries=$((tries + 1))
    [ "$tries" -lt 5 ] || { cat "$dir/up.log" && exit 1; }
    rm -rf "$cluster"
    port=$((port + 211))
done
CONCORDKV_ENDPOINTS=127.0.0.1:$port,127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2))
export CONCORDKV_ENDPOINTS

n_checks=0
fail() {
    printf '%s\n--- stdout:\n' "$*"
    head -c 3000 "$dir/out"
    printf '\n--- stderr:\n'
    head -c 3000 "$dir/err"
    exit 1
}
# Arguments: exit code, pattern of stdout or stderr, command line.
expect() {
    wanted=$1 words=$2
    shift 2
    code=0
    "$ctl" "$@" >"$dir/out" 2>"$dir/err" </dev/null || code=$?
    [ "$code" = "$wanted" ] || fail "$*: exit code $code, not $wanted"
    [ -z "$words" ] || cat "$dir/out" "$dir/err" | grep -qE -- "$words" ||
        fail "$*: no output matches '$words'"
    n_checks=$((n_checks + 1))
}
local_ctl() { # code, words, verb of local, more
    code=$1 words=$2 verb=$3
    shift 3
    expect "$code" "$words" local "$verb" --dir "$cluster" "$@"
}

# ---- keys and exit codes
expect 0 '^concordctl [0-9]' --version
expect 2 'x\\x1b.31m is no node id' member remove "$(printf 'x\033[31m')"
expect 0 '^OK$' put a 1
expect 0 '^OK$' put tab "x	y"
expect 0 '^OK$' put short-lived 1 --ttl 30m
expect 0 '^1[78][0-9]{5}$' exec PTTL short-lived
expect 0 '^1$' get a
expect 1 'no such key' get none
expect 0 '^{"value":"1"}$' get a -o json
expect 1 '"value":null' get none --output json
expect 0 '' scan --values --match '?' --limit 1
printf 'a\t1\n' | cmp - "$dir/out"
expect 0 '' scan ta --values
printf 'tab\tx\\ty\n' | cmp - "$dir/out"
expect 0 '' scan '?'
[ ! -s "$dir/out" ] || fail 'the prefix is used as a pattern'
expect 0 '^6$' incr a 5
expect 3 'not an integer' incr tab
expect 2 "did you mean 'concordctl get'" gte a
expect 2 "has no option --nodes" get a --nodes 3
expect 2 'missing verb' # stdin is no terminal here
expect 5 "refused; see 'concordctl status'" get a --endpoints 127.0.0.1:1 \
    --timeout 300ms

# ---- the cluster
expect 0 '' status --endpoints "127.0.0.1:$port" --output json
[ "$(grep -oE '"log_used_bytes":[0-9]{1,6}[,}]' "$dir/out" | wc -l)" = 3 ] ||
    fail 'the size of the log includes unused space'
expect 0 '' status --endpoints "127.0.0.1:$port"
[ "$(grep -c ' MiB  *+0.0 s  ' "$dir/out")" = 3 ] || fail 'DISK omits unused space'
[ "$(grep -c " 127.0.0.1:" "$dir/out")" = 3 ] ||
    fail 'one endpoint does not show all nodes'
export XDG_STATE_HOME="$dir/state"
expect 0 '1 nodes are running' local up --nodes 1 --port $((port + 50)) \
    --peer-port $((port + 150)) --binary "$server"
expect 3 'belong to different clusters' status \
    --endpoints "127.0.0.1:$port,127.0.0.1:$((port + 50))"
endpoints=$CONCORDKV_ENDPOINTS
unset CONCORDKV_ENDPOINTS
expect 0 " 127.0.0.1:$((port + 50)) +leader" status
export CONCORDKV_ENDPOINTS="$endpoints"
expect 0 'all nodes are stopped' local down
expect 0 'SNAPSHOT' compact
expect 0 '^NODE +LOOP P99 +MAX +COMPACTIONS' stats --interval 50ms
[ "$(awk '{ if (length > n) n = length } END { print n }' "$dir/out")" -le 80 ] ||
    fail 'stats: wider than 80 columns'
expect 0 '"loop_us_max":[1-9].*"compaction_us_p99":[1-9]' stats \
    --interval 50ms -o json
expect 5 'refused' stats --endpoints 127.0.0.1:1
expect 0 '^GROUP +DB +KEYS +MEMORY' usage
expect 0 ' reads/s, ' top --interval 50ms
expect 0 '^NODE +FILE +FIRST +LAST +USED +STATE' log list
expect 0 '"used":[0-9]+,"state":"active","bytes":[1-9]' log list -o json
expect 0 '^all +request-timeout-ms +5000' config get 'request-t*'
expect 1 'no option matches' config get nothing
expect 0 ' OK$' config set request-timeout-ms 4000
expect 0 '"name":"request-timeout-ms","value":"4000"' config get 'request-t*' \
    -o json
expect 0 ' OK$' config set sync-batch-entries 100
expect 3 'nope' config set nope 1
expect 2 'must be a number' leader transfer x
expect 2 'wrong node' exec shutdown
expect 2 'RESP2 only' exec hello 3
expect 0 'proto' exec hello 2
expect 3 'not a member' leader transfer 99
expect 0 '^ID +ADDRESS +TERM' leader transfer
expect 0 '"node_id":2' leader transfer 2 --output json
printf 'set p "a\\x00b"\nget p\nnope\nget p\n' >"$dir/lines"
code=0
"$ctl" shell <"$dir/lines" >"$dir/out" 2>"$dir/err" || code=$?
[ "$code" = 3 ] && [ "$(grep -c '^"a.x00b"$' "$dir/out")" = 2 ] ||
    fail "shell from a pipe: exit code $code"

# ---- export and import in every format, while the leader is killed
expect 0 '' exec FLUSHALL
expect 0 '' exec SET '' 'of the empty key'
for form in jsonl tsv resp; do
    expect 0 'exported 1 ' export --format "$form" "$dir/empty.$form"
    expect 0 '' exec FLUSHALL
    expect 0 'imported 1 ' import --format "$form" "$dir/empty.$form"
    expect 0 'of the empty key' exec GET ''
done
expect 0 '' exec FLUSHALL
awk 'BEGIN { for (i = 0; i < 40000; i++)
    printf "key:%d\\x00\\xff\tvalue \\t \\n \\\\ \\xfe %d\n", i, i * 7919 }' \
    >"$dir/in.tsv"
expect 0 'imported 40,000' import "$dir/in.tsv"
expect 0 'OK' exec SET ends soon PXAT 4102444800000
expect 0 'exported 40,001' export "$dir/all.jsonl"
grep -q '"expire_at_ms":4102444800000' "$dir/all.jsonl" || fail 'no expiry'
mkfifo "$dir/pipe"
for form in resp tsv; do
    "$ctl" export --format "$form" --partial >"$dir/pipe" 2>"$dir/export" &
    export=$!
    # The pipe is full, so the export stops in the middle.
    exec 3<"$dir/pipe"
    IFS= read -r line <&3
    local_ctl 0 'killed node' kill leader
    { printf '%s\n' "$line" && cat <&3; } >"$dir/all.$form"
    exec 3<&-
    wait "$export" || fail "export: exit code $?, $(cat "$dir/export")"
    grep -q 'resumed after' "$dir/export" || fail "the export had no failover"
    local_ctl 0 'nodes are running' up
    expect 0 '' wait-healthy --same-hash
done
expect 0 'OK' exec FLUSHALL
expect 0 'imported 40,001' import "$dir/all.resp"
expect 0 '' export "$dir/again.jsonl"
cmp "$dir/all.jsonl" "$dir/again.jsonl" || fail 'RESP does not come back'
expect 0 'OK' exec FLUSHALL
expect 0 'imported 40,001' import "$dir/all.tsv"
expect 0 'keys|exported' export "$dir/again.jsonl"
sed 's/,"expire_at_ms":[0-9]*//' "$dir/all.jsonl" |
    cmp - "$dir/again.jsonl" || fail 'TSV does not come back'
expect 0 'OK' exec FLUSHALL
expect 0 'imported 40,001' import "$dir/all.jsonl"
expect 0 '' export "$dir/again.jsonl" --quiet
cmp "$dir/all.jsonl" "$dir/again.jsonl" || fail 'JSON lines do not come back'
expect 3 'cannot create' export "$dir/no/such/file"
[ -z "$(find "$dir" -name '*.part')" ] || fail 'a part of an export stayed'
printf '*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n' >"$dir/incr.resp"
expect 2 "command 1, command 'INCR'" import "$dir/incr.resp"

# ---- backups
expect 0 'the state at index' backup "$dir/backup" --quiet
expect 0 'OK' put after-the-first 1
expect 0 'received [0-9]+ B$' backup "$dir/backup"
expect 0 '"received_bytes":0' backup "$dir/backup" --output json
expect 5 'run it again to continue' backup "$dir/backup" --timeout 300ms \
    --endpoints 127.0.0.1:1
last_hash() {
    grep -o '"state_hash":"[0-9a-f]*"' "$dir/out" | tail -n 1 | cut -d'"' -f4
}
expect 0 '' status --hash --output json
backup_hash=$(last_hash)
expect 0 "$backup_hash" verify "$dir/backup"
first=$(awk 'NR == 2 { print $2 }' "$dir/out")

# ---- the local cluster
local_ctl 0 'killed node 1' kill 1
local_ctl 0 'restarted node 3' restart
[ "$(head -n 1 "$dir/out" | cut -d' ' -f1-3)" = 'restarted node 1' ] ||
    fail 'what did not run was not started first'
local_ctl 2 'missing argument' pause
local_ctl 1 'no node is paused' resume
local_ctl 0 'paused node 1' pause 1
local_ctl 0 '1 +paused' status
local_ctl 0 'resumed node 1' resume
local_ctl 2 'from 1 to 3' restart 9
local_ctl 0 '"node_id":2,"state":"running"' status -o json
expect 0 '' wait-healthy
expect 0 'SNAPSHOT' compact
local_ctl 0 'stopped' down

# ---- inspect: valid and damaged files
node=$cluster/node-1/data
expect 0 'valid' inspect hardstate "$node"
expect 0 '"voted_for"' inspect hardstate "$node/hardstate.0" -o json
expect 0 'open' inspect log "$node"
expect 0 'SET "key:' inspect log "$node" --entries --limit 100000
expect 0 '"command":\["SET"' inspect log "$node" --entries -o json
expect 0 'valid' inspect snapshot "$node"
expect 0 '"kind":"key"' inspect snapshot "$node" --entries -o json
expect 1 'no segment files' inspect log "$node/snapshots"
expect 1 'cannot open' inspect log "$dir/none.seg"
expect 1 'MANIFEST' inspect snapshot "$node/log"
find "$node" -type f -exec cksum {} + | sort >"$dir/after"
cp -r "$node" "$dir/copy"
expect 0 '' inspect log "$node"
expect 0 '' inspect snapshot "$node"
find "$node" -type f -exec cksum {} + | sort | cmp "$dir/after" - ||
    fail 'inspecting has changed a file'
flip() { # file, offset
    byte=X
    [ "$(dd if="$1" bs=1 skip="$2" count=1 2>/dev/null | tr -d '\0')" != X ] ||
        byte=Y
    printf '%s' "$byte" | dd of="$1" bs=1 seek="$2" conv=notrunc 2>/dev/null
}
segment=$(find "$dir/copy/log" -name '*.seg' | sort | head -n 1)
flip "$segment" 4300
expect 3 "$segment: offset 4096: durable frame .* has a damaged body" \
    inspect log "$dir/copy"
expect 3 '"offset":4096' inspect log "$dir/copy" --output json
base=$(find "$dir/copy/snapshots" -name '*.lz4' | head -n 1)
flip "$base" 5000
expect 3 "$base: offset [1-9]" inspect snapshot "$dir/copy"
expect 3 'damaged' inspect snapshot "$base"
flip "$dir/copy/hardstate.1" 20
expect 3 'hardstate.1: offset 120: wrong checksum' inspect hardstate "$dir/copy"
rm "$dir/copy/hardstate.0"
expect 3 'the slot is missing' inspect hardstate "$dir/copy"
for file in "$segment" "$base" "$dir/copy/hardstate.1"; do
    : >"$file"
done
expect 3 'damaged segment header' inspect log "$dir/copy"
expect 3 'damaged' inspect snapshot "$dir/copy"
expect 3 'truncated' inspect hardstate "$dir/copy"

# ---- a new cluster from a backup, and from one node
restore() { # source, more
    rm -rf "$dir/new"
    expect 0 '^restored [0-9]+ keys' restore "$@" --data-dir "$dir/new" \
        --cluster-name new --initial-cluster "1=127.0.0.1:$((port + 160))"
}
compare() { # hash
    "$server" --data-dir "$dir/new" --listen-client "127.0.0.1:$((port + 60))" \
        --listen-peer "127.0.0.1:$((port + 160))" 2>"$dir/new.log" &
    new=$!
    expect 0 '' wait-healthy --endpoints "127.0.0.1:$((port + 60))"
    expect 0 "$1" status --hash --endpoints "127.0.0.1:$((port + 60))"
    kill "$new"
    wait "$new" || fail 'the new node failed'
    new=
}
restore "$dir/backup"
expect 3 'it is not empty' restore "$dir/backup" --data-dir "$dir/new" \
    --cluster-name new --initial-cluster 1=a:1
compare "$backup_hash"
restore "$dir/backup" --at "$first"
restore "$node"
expect 0 '' verify "$node" --output json
compare "$(last_hash)"
expect 1 'no state at or before index 1;' restore "$dir/backup" --at 1 \
    --data-dir "$dir/newer" --cluster-name new --initial-cluster 1=a:1
expect 2 'needs --data-dir' restore "$dir/backup"
base=$(find "$dir/backup" -name 'base-*.lz4' | head -n 1)
flip "$base" 5000
expect 3 "$base: offset [1-9]" verify "$dir/backup"
[ "$n_checks" -ge 90 ] || fail "only $n_checks checks"
echo "$n_checks calls of concordctl succeeded"
