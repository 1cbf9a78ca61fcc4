#!/bin/sh
# The installed programs without the source: a local cluster, the CLI, and the
# benchmark under failover. Runs in the container of scripts/deb-check, after
# lifecycle.sh has installed the packages.
set -eu
fail() { echo "failed: $*" >&2 && exit 1; }
[ "${container:-}" = docker ] || fail 'run scripts/deb-check'

expect() { # file, patterns
    file=$1
    shift
    for pattern; do
        grep -q "$pattern" "$file" || { cat "$file" && fail "no '$pattern' in $file"; }
    done
}

if [ "$(id -u)" = 0 ]; then
    ls /usr/share/man/man1/concordkv-bench.1.gz \
        /usr/share/man/man1/concordkv-check.1.gz >/dev/null
    ! dpkg -L concordkv concordctl concordkv-gateway | grep -E '/(redis|valkey)-[a-z-]*$' ||
        fail 'a package has a program with a name of Redis'
    useradd --create-home tester
    exec runuser -u tester -- "$0"
fi
cd

echo 'local cluster: a key survives the leader'
concordctl local up --gateway-port 7010 >/dev/null
concordctl put greeting hello >/dev/null
concordctl local kill leader >/dev/null
[ "$(concordctl get greeting)" = hello ] || fail 'the key is lost'
[ "$(redis-cli -p 7010 get greeting)" = hello ] || fail 'the gateway does not serve the key'
concordctl local up >/dev/null

echo 'benchmark of that cluster: it reports a kill by hand, and leaves no key'
concordkv-bench --endpoints 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 \
    --rate 500 --until-stopped --out running >running.log 2>&1 &
await() {
    for _ in $(seq 300); do
        ! grep -qs "$1" running.log || break
        sleep 0.1
    done
    expect running.log "$1"
}
await '^measuring'
concordctl local kill leader >/dev/null
await 'leader-lost'
kill -TERM $!
wait $! || { cat running.log && fail 'the benchmark of a running cluster'; }
expect running.log '^changes of leader: [1-9]' '^linearizable  *yes'
[ "$(concordctl scan)" = greeting ] || fail 'the benchmark left keys'
concordctl local down >/dev/null

echo 'benchmark of a new cluster under failover'
concordkv-bench --cluster local --port 7201 --rate 500 --hold 500ms --gap 500ms \
    --fault kill:2 --fault terminate --fault pause --fault slow-sync ||
    fail 'the benchmark of a new cluster'
expect bench-results/chart.svg 'leader killed' 'leader frozen'
! grep libsync_fault bench-results/node1/log || fail 'the library of faults is missing'
concordkv-check bench-results/history.jsonl >/dev/null
