#!/bin/sh
# Fault driver for nodes on this machine; see "Fault drivers" in
# bench/cluster/README.md. Each node has a network namespace, so that its packets can be
# dropped. All ends with the benchmark. With --port, or without the right to
# create namespaces, the nodes use the loopback interface and cannot be
# disconnected. BENCH_PROGRAM names another concordkv, with its gateway in the same folder.
set -eu
here=$(dirname -- "$(realpath -- "$0")")
. "$here/faults.sh"
. "$here/network.sh"
program=${BENCH_PROGRAM:-$BENCH_BIN/concordkv} n_nodes=${BENCH_NODES:-3}
# await_start needs the events of the level info.
[ "${CONCORDKV_LOG_LEVEL:-}" = debug ] || export CONCORDKV_LOG_LEVEL=info

client() { [ -n "${BENCH_PORT:-}" ] && echo "127.0.0.1:$((BENCH_PORT + $1 - 1))" || echo "10.99.0.$1:6379"; }
peer() { [ -n "${BENCH_PORT:-}" ] && echo "127.0.0.1:$((${BENCH_PEER_PORT:-BENCH_PORT + 100} + $1 - 1))" || echo "10.99.0.$1:7379"; }
clients() { for n in $NODES; do client "$n"; done | paste -s -d ,; }
data() { echo "$BENCH_DIR/node$1/disk/data"; }
members() { for n in $NODES; do echo "$n=$(peer "$n")"; done | paste -s -d ,; }

start() {
    dir=$BENCH_DIR/node$1 preload='' enter=''
    case $BENCH_FAULTS in
    *-sync*) preload="LD_PRELOAD=$(own_file libsync_fault.so) SYNC_FAULT=$dir/sync" ;;
    esac
    [ -n "${BENCH_PORT:-}" ] || enter="ip netns exec node$1"
    # shellcheck disable=SC2086 # words
    env CONCORDKV_PROTECTED_MODE=no $preload $enter \
        "$program" --id "$1" \
        --data-dir "$(data "$1")" --listen-client "$(client "$1")" \
        --listen-peer "$(peer "$1")" --initial-cluster "$(members)" \
        >>"$dir/log" 2>&1 &
    echo $! >"$dir/pid"
}

# A small disk for each node, if it is to be filled.
make_disk() {
    dir=$BENCH_DIR/node$1
    rm -rf "$dir"
    mkdir -p "$dir/disk"
    : >"$dir/log"
    case $BENCH_FAULTS in
    *full-disk*)
        make_image "$dir/image" 0
        mount -o loop "$dir/image" "$dir/disk"
        ;;
    esac
}

# Another cluster may answer on the ports, so each node must say that it listens.
await_start() {
    tries=1500
    until grep -q node_started "$BENCH_DIR/node$1/log"; do
        is_running "$1" && [ $((tries -= 1)) -gt 0 ] ||
            die "node $1 did not start: $(tail -n 1 "$BENCH_DIR/node$1/log")"
        sleep 0.02
    done
}

# The gateway runs beside the load, and its port follows those of the nodes.
start_gateway() {
    address=127.0.0.1:$((${BENCH_PORT:-6376} + n_nodes)) log=$BENCH_DIR/gateway.log tries=1500
    gateway=${program%/*}/concordkv-gateway
    [ -x "$gateway" ] || die "$gateway is missing; install the package concordkv-gateway"
    : >"$log"
    "$gateway" --listen "$address" --endpoints "$(clients)" >>"$log" 2>&1 &
    echo $! >"$BENCH_DIR/gateway.pid"
    until grep -q gateway_started "$log"; do
        process_runs $! && [ $((tries -= 1)) -gt 0 ] ||
            die "the gateway did not start: $(tail -n 1 "$log")"
        sleep 0.02
    done
    grep 'is not an option' "$log" >&2 || :
    echo "$address"
}

case $1 in
enter)
    shift
    [ -x "$program" ] || die "$program is missing; install the package concordkv"
    check_faults
    [ -n "${CONCORDKV_TLS_CERT_FILE:-}" ] || unset_credentials
    namespaces='--net --mount --pid --fork --kill-child --mount-proc'
    [ "$(id -u)" = 0 ] || namespaces="--user --map-root-user $namespaces"
    # shellcheck disable=SC2086 # words
    if [ -z "${BENCH_CLIENT_PORT:-}" ] && unshare $namespaces ip link >/dev/null 2>&1; then
        # The first process adopts the nodes and must reap them.
        exec unshare $namespaces sh -c '"$@"; exit $?' sh "$@"
    fi
    case $BENCH_FAULTS in
    *partition* | *unplug* | *drop-* | *far* | *thin-link* | *full-disk*)
        die 'partitions, other faults of the network, and full-disk need the right to create' \
            'namespaces, the package iproute2, and no --port'
        ;;
    esac
    BENCH_PORT=${BENCH_CLIENT_PORT:-$((20000 + $$ % 10000))} exec "$@"
    ;;
up)
    rm -f "$BENCH_DIR"/node[1-9]/pid "$BENCH_DIR/gateway.pid" # of a run that was killed
    [ -n "${BENCH_PORT:-}" ] || make_network
    for n in $NODES; do make_disk "$n" && start "$n"; done
    for n in $NODES; do await_start "$n"; done
    ctl wait-healthy --nodes "$n_nodes" --timeout 30
    clients
    ;;
gateway) start_gateway ;;
start) start "$2" ;; # for upgrade.sh
begin) begin_fault "$2" "$3" ;;
end) end_fault "$2" "$3" ;;
down)
    [ ! -e "$BENCH_DIR/gateway.pid" ] || kill -KILL "$(cat "$BENCH_DIR/gateway.pid")" || :
    rm -f "$BENCH_DIR/gateway.pid"
    for n in $NODES; do
        [ -e "$BENCH_DIR/node$n/pid" ] && is_running "$n" || continue
        kill -KILL "$(pid "$n")" && await_exit "$n"
    done
    for n in $NODES; do
        umount "$BENCH_DIR/node$n/disk" 2>/dev/null || :
        rm -rf "$BENCH_DIR/node$n/disk" "$BENCH_DIR/node$n/image" "$BENCH_DIR/node$n/pid" \
            "$BENCH_DIR/node$n/sickness" "$BENCH_DIR/node$n/damages"
    done
    ;;
esac
