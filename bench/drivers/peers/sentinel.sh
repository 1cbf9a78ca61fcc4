#!/bin/sh
# Fault driver for a Redis with two replicas and three Sentinels, with their default timeouts
# and no AOF. A Redis that was killed returns as a replica. Its Sentinel is not killed with it.
# SENTINEL_DOWN_MS replaces the default of down-after-milliseconds, and scales failover-timeout.
set -eu
here=$(dirname -- "$(realpath -- "$0")")
. "$here/peer.sh"
NODES='1 2 3' DOWN_MS=${SENTINEL_DOWN_MS:-30000}

clients() { echo "$(address 1):6379,$(address 2):6379,$(address 3):6379"; }
sentinel() { # node, arguments
    node=$1
    shift
    redis-cli -h "$(address "$node")" -p 26379 sentinel "$@" 2>/dev/null
}
master() { sentinel "$1" get-master-addr-by-name main | sed 1q; }

start_sentinel() {
    [ ! -e "$(disk "$1")/sentinel.conf" ] || return 0
    mkdir -p "$(disk "$1")"
    cat >"$(disk "$1")/sentinel.conf" <<END
bind $(address "$1")
port 26379
protected-mode no
sentinel monitor main $(address 1) 6379 2
sentinel down-after-milliseconds main $DOWN_MS
sentinel failover-timeout main $((6 * DOWN_MS))
sentinel parallel-syncs main 1
END
    # Otherwise it takes 10 s to find them.
    printf 'sentinel known-replica main %s 6379\n' "$(address 2)" "$(address 3)" \
        >>"$(disk "$1")/sentinel.conf"
    ip netns exec "node$1" redis-server "$(disk "$1")/sentinel.conf" \
        --sentinel >>"$(disk "$1")/sentinel.log" 2>&1 &
}

start() {
    leader=$(master "$1") || :
    [ -n "$leader" ] || leader=$(address 1)
    set -- "$1" --replicaof "$leader" 6379
    [ "$leader" != "$(address "$1")" ] || set -- "$1"
    node=$1
    shift
    launch "$node" redis-server --bind "$(address "$node")" \
        --protected-mode no --dir "$(disk "$node")/data" --save '' \
        --repl-diskless-sync-delay 0 "$@"
    start_sentinel "$node"
}

# All Sentinels name one master, which has two replicas, and see each other.
healthy() {
    leader=$(master 1)
    for n in $NODES; do
        [ "$(master "$n")" = "$leader" ] || return 1
        sentinel "$n" ckquorum main | grep -q '^OK 3' || return 1
        # A Sentinel cannot fail over before it has seen the replicas in sync.
        [ "$(sentinel "$n" replicas main | grep -cx ok)" = 2 ] || return 1
        redis-cli -h "$(address "$n")" info replication 2>/dev/null |
            grep -qE 'master_link_status:up|connected_slaves:2' || return 1
    done
}

drive "$@"
