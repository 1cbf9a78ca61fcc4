#!/bin/sh
# Runs in a container of scripts/release-check, which DNS knows as kv1 to kv3. The
# archive is /archive.tar.gz. Three nodes and a gateway must hide a killed leader.
set -eu
fail() { echo "$*" >&2 && exit 1; }
await() {
    for _ in $(seq 600); do
        "$@" && return
        sleep 0.1
    done
    fail "gave up waiting for: $*"
}

mkdir -p '/tmp/any place' /tmp/bin && cd /tmp
tar -C 'any place' -xzf /archive.tar.gz
ln -s /tmp/any\ place/*/bin/* bin
export PATH="/tmp/bin:$PATH" CONCORDKV_ENDPOINTS=kv1:7001,kv2:7002,kv3:7003
trap '[ $? = 0 ] || tail -n 40 ./*.log' EXIT

start() {
    concordkv --id "$1" --data-dir "data$1" --protected-mode no --segment-bytes 4m \
        --listen-client "0.0.0.0:700$1" --advertise-client "kv$1:700$1" \
        --listen-peer "0.0.0.0:710$1" --advertise-peer "kv$1:710$1" \
        --initial-cluster 1=kv1:7101,2=kv2:7102,3=kv3:7103 2>>"node$1.log" &
    echo $! >"kv$1.pid"
}
for n in 1 2 3; do start $n; done
concordctl wait-healthy --nodes 3 --timeout 60
concordkv-gateway --endpoints "$CONCORDKV_ENDPOINTS" --listen 127.0.0.1:6379 2>gateway.log &
await grep -qs gateway_started gateway.log
! grep -h '\.so' "/proc/$!/maps" "/proc/$(cat kv1.pid)/maps" | grep -v 'any place' ||
    fail 'these libraries are not from the archive'

printf 'price\t5 \200\n' >prices.tsv
concordctl import --encoding windows-1252 prices.tsv
concordctl lock job -- env >variables
! grep -E '^(LD_|GCONV_PATH|LOCPATH)' variables || fail 'a command inherits these variables'

concordkv-bench --endpoints "$CONCORDKV_ENDPOINTS" --gateway localhost:6379 --rate 200 \
    --mix get=50,set=40,cas=5,incr=5 --timeout 60s --until-stopped --out results >bench.log 2>&1 &
bench=$!
await grep -qs ^measuring bench.log
sleep 2
leader=$(concordctl leader --address)
leader=${leader%:*}
kill -s KILL "$(cat "$leader.pid")"
concordctl put after failover --timeout 60
sleep 2
start "${leader#kv}"
concordctl wait-healthy --nodes 3 --timeout 60
kill "$bench"
wait "$bench" || fail 'the benchmark failed'
grep '^Linearizable' bench.log
grep '^Requests: [1-9].* 0 errors .* 0 unknown' bench.log
concordctl wait-healthy --nodes 3 --same-hash --timeout 60
[ "$(concordctl get price)" = '5 €' ] || fail 'the imported value is wrong'

# concordctl finds the node in the archive.
unset CONCORDKV_ENDPOINTS
concordctl local up --dir local --nodes 1 --port 9001 --peer-port 9101
concordctl local down --dir local
