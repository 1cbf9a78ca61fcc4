#!/bin/sh
# Fault driver for one Redis that syncs every write.
set -eu
here=$(dirname -- "$(realpath -- "$0")")
. "$here/peer.sh"
NODES=1

clients() { echo "$(address 1):6379"; }
healthy() { [ "$(redis-cli -h "$(address 1)" ping 2>/dev/null)" = PONG ]; }

start() {
    launch "$1" redis-server --bind "$(address "$1")" --protected-mode no \
        --dir "$(disk "$1")/data" --save '' --appendonly yes \
        --appendfsync always
}

drive "$@"
