# Sourced by the fault drivers: faults that need only the process of a node. A
# driver defines
#
#   start NODE    start its process
#   clients       print the client addresses of all nodes
#
# and keeps in $BENCH_DIR/nodeN the file pid, the directory disk on the node's
# disk, and the file sync, which libsync_fault.so of the node reads. A partition
# drops the packets between a node and the others in its network namespace. Clients
# still reach it.

pid() { cat "$BENCH_DIR/node$1/pid"; }
ctl() { "$BENCH_BIN/concordctl" "$@" --endpoints "$(clients)" >/dev/null; }
die() { echo "${0##*/}: $*" >&2 && exit 1; }

drop() { # node, chains
    for chain in $2; do
        echo "add chain inet cut $chain { type filter hook $chain priority 0; }"
        echo "add rule inet cut $chain tcp dport 7379 drop"
        echo "add rule inet cut $chain tcp sport 7379 drop"
    done | { echo 'add table inet cut' && cat; } |
        nsenter -t "$(pid "$1")" -n nft -f -
}

begin_fault() { # fault, node
    case $1 in
    none) ;;
    kill) kill -KILL "$(pid "$2")" ;;
    terminate | rolling-restart) kill -TERM "$(pid "$2")" ;;
    pause) kill -STOP "$(pid "$2")" ;;
    partition) drop "$2" 'input output' ;;
    partition-in) drop "$2" input ;;
    partition-out) drop "$2" output ;;
    transfer) ctl leader transfer ;;
    slow-sync) echo slow 50 >"$BENCH_DIR/node$2/sync" ;;
    stall-sync) echo stall >"$BENCH_DIR/node$2/sync" ;;
    fail-sync) echo fail >"$BENCH_DIR/node$2/sync" ;;
    full-disk) fill "$BENCH_DIR/node$2/disk" ;;
    *) die "there is no fault $1" ;;
    esac
}

# Return when the node is healthy again.
end_fault() { # fault, node
    case $1 in
    kill | terminate | rolling-restart) restart "$2" ;;
    pause) kill -CONT "$(pid "$2")" ;;
    partition*) nsenter -t "$(pid "$2")" -n nft delete table inet cut ;;
    none | transfer) ;;
    fail-sync) # a node stops when a sync fails
        rm "$BENCH_DIR/node$2/sync"
        restart "$2"
        ;;
    *-sync) rm "$BENCH_DIR/node$2/sync" ;;
    full-disk) rm "$BENCH_DIR/node$2"/disk/ballast* ;;
    esac
    ctl wait-healthy --nodes 3 --timeout 60
}

# Start a node when its old process has ended.
restart() {
    while kill -0 "$(pid "$1")" 2>/dev/null; do sleep 0.01; done
    start "$1"
}

# Make a file system of 400 MiB, owned by a user.
make_image() { # file, user
    truncate -s 400M "$1"
    mkfs.ext4 -q -m 0 -E "root_owner=$2:$2" "$1"
}

# Take all free blocks of a file system.
fill() {
    size=1073741824
    while [ "$size" -ge 4096 ]; do
        fallocate -l "$size" "$1/ballast$size" 2>/dev/null || rm -f "$1/ballast$size"
        size=$((size / 2))
    done
}
