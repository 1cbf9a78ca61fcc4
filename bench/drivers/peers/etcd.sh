#!/bin/sh
# Fault driver for three nodes of etcd with its default settings. BENCH_PEERS has
# the programs etcd and etcd-load; BENCH_ETCD names another etcd.
set -eu
here=$(dirname -- "$(realpath -- "$0")")
. "$here/peer.sh"
NODES='1 2 3'

client() { echo "http://$(address "$1"):2379"; }
peer() { echo "http://$(address "$1"):2380"; }
clients() { echo "$(client 1),$(client 2),$(client 3)"; }
healthy() { "$BENCH_PEERS/etcd-load" healthy "$(client 1)" "$(client 2)" "$(client 3)"; }

start() {
    launch "$1" "${BENCH_ETCD:-$BENCH_PEERS/etcd}" --name "$1" --log-level error \
        --data-dir "$(disk "$1")/data/etcd" \
        --listen-client-urls "$(client "$1")" \
        --advertise-client-urls "$(client "$1")" \
        --listen-peer-urls "$(peer "$1")" \
        --initial-advertise-peer-urls "$(peer "$1")" \
        --initial-cluster "1=$(peer 1),2=$(peer 2),3=$(peer 3)"
}

drive "$@"
