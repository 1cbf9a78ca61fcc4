# Sourced by the fault drivers: faults that need only the process of a node. A
# driver defines
#
#   start NODE    start its process
#   clients       print the client addresses of all nodes
#
# and keeps in $BENCH_DIR/nodeN the file pid, the directory disk on the node's
# disk, and the file sync, which libsync_fault.so of the node reads. A partition
# drops the packets between a node and the others in its network namespace. Clients
# still reach it. `unplug` drops their packets too, and `drop-replies` only the
# packets to clients, so that requests are executed but not answered.
drivers=${drivers:-$here} # this folder
. "$drivers/sickness.sh"
. "$drivers/storage.sh"
PATH=$PATH:/usr/sbin:/sbin # nft, tc and mkfs.ext4, also for an ordinary user
NODES=$(seq "${BENCH_NODES:-3}")

pid() { cat "$BENCH_DIR/node$1/pid"; }
ctl() { "$BENCH_BIN/concordctl" "$@" --endpoints "$(clients)" >/dev/null; }
die() { echo "${0##*/}: $*" >&2 && exit 2; }

need() { # program, package, purpose
    command -v "$1" >/dev/null || die "$3 needs $1; install the package $2"
}

# A run deletes the folders of the last one. A data directory has a `log` too, as a folder.
is_own_folder() { # folder of a node
    { [ -f "$1/log" ] || [ -f "$1/container" ]; } &&
        [ -z "$(find "$1/" -mindepth 1 -maxdepth 1 -type d ! -name disk)" ]
}

# Refuse at the start what would fail in the middle of a run.
check_faults() {
    for fault in $BENCH_FAULTS; do
        if is_link_fault "$fault"; then
            check_link_fault "$fault"
            continue
        fi
        case $fault in
        partition | partition-in | partition-out | unplug | drop-replies)
            need nft nftables "$fault"
            ;;
        full-disk) need mkfs.ext4 e2fsprogs "$fault" ;;
        none | kill | stop | terminate | rolling-restart | pause | transfer | replace) ;;
        lag | damage | slow-cpu | slow-sync | stall-sync | fail-sync) ;;
        *) # A driver that calls this one can have faults of its own.
            [ "${BENCH_CLUSTER:-}.sh" != "${0##*/}" ] ||
                die "there is no fault $fault; see concordkv-bench --help"
            ;;
        esac
    done
    for n in $NODES; do
        [ ! -e "$BENCH_DIR/node$n" ] || is_own_folder "$BENCH_DIR/node$n" ||
            die "$BENCH_DIR/node$n was not made by a benchmark; choose another --out"
    done
}

# A new cluster has no certificates and no users, whatever the shell has set for
# another cluster.
unset_credentials() {
    unset CONCORDKV_USER CONCORDKV_CACERT CONCORDKV_CERT CONCORDKV_KEY CONCORDKV_TLS_NAME
}

# A compiled file is with the programs in a build, and with the drivers when installed.
own_file() { # name
    if [ -e "$drivers/$1" ]; then echo "$drivers/$1"; else echo "$BENCH_BIN/$1"; fi
}

drop() { # node, chains, ports
    for chain in $2; do
        echo "add chain inet cut $chain { type filter hook $chain priority 0; }"
        echo "add rule inet cut $chain tcp dport {$3} drop"
        echo "add rule inet cut $chain tcp sport {$3} drop"
    done | { echo 'add table inet cut' && cat; } |
        nsenter -t "$(pid "$1")" -n nft -f -
}

begin_fault() { # fault, node
    case $1 in
    none) ;;
    kill | replace) kill -KILL "$(pid "$2")" ;;
    stop | terminate | rolling-restart) kill -TERM "$(pid "$2")" ;;
    pause) kill -STOP "$(pid "$2")" ;;
    partition) drop "$2" 'input output' 7379 ;;
    partition-in) drop "$2" input 7379 ;;
    partition-out) drop "$2" output 7379 ;;
    unplug) drop "$2" 'input output' 6379,7379 ;;
    drop-replies) drop "$2" output 6379 ;;
    transfer) ctl leader transfer ;;
    slow-sync) echo slow 50 >"$BENCH_DIR/node$2/sync" ;;
    stall-sync) echo stall >"$BENCH_DIR/node$2/sync" ;;
    fail-sync) echo fail >"$BENCH_DIR/node$2/sync" ;;
    full-disk) fill "$BENCH_DIR/node$2/disk" ;;
    slow-cpu) starve "$2" ;;
    lag | damage) "begin_$1" "$2" ;;
    *)
        is_link_fault "$1" || die "there is no fault $1"
        sicken_link "$1" "$2"
        ;;
    esac
}

# After a cut, each connection resumes only at its next retransmission, whose delay has
# doubled several times. The cluster is healthy as soon as those of the leader work, but
# the next election needs those between the followers. So wait, for about 10 s at most,
# until no established connection (state 01) counts retransmissions.
await_connections() {
    tables=$(for n in $NODES; do echo "/proc/$(pid "$n")/net/tcp"; done) tries=200
    # shellcheck disable=SC2086 # words
    until awk '$4 == "01" && $7 != "00000000" { exit 1 }' $tables; do
        [ $((tries -= 1)) -gt 0 ] || break
        sleep 0.05
    done
}

# Return when the node is healthy again.
end_fault() { # fault, node
    case $1 in
    kill | stop | terminate | rolling-restart) restart "$2" ;;
    pause) kill -CONT "$(pid "$2")" ;;
    partition* | unplug | drop-replies)
        nsenter -t "$(pid "$2")" -n nft delete table inet cut
        await_connections
        ;;
    replace) # the node has lost its data
        await_exit "$2"
        find "$BENCH_DIR/node$2/disk/" -mindepth 1 -delete
        start "$2"
        ctl member replace "$2" --timeout 60
        ;;
    none | transfer) ;;
    lag | damage)
        "end_$1" "$2"
        return
        ;;
    fail-sync) # a node stops when a sync fails
        rm "$BENCH_DIR/node$2/sync"
        restart "$2"
        ;;
    *-sync) rm "$BENCH_DIR/node$2/sync" ;;
    full-disk) rm "$BENCH_DIR/node$2"/disk/ballast* ;;
    slow-cpu) cure "$2" ;;
    *) ! is_link_fault "$1" || cure_link "$2" ;;
    esac
    ctl wait-healthy --nodes "${BENCH_NODES:-3}" --timeout 60
}

# In a container, nothing may reap a process that has exited. The last of its
# threads closes its files.
process_runs() { grep -qsE '^State:.[^Z]|^Threads:.([2-9]|1.)' "/proc/$1/status"; }
is_running() { process_runs "$(pid "$1")"; }

await_process() { # number, name
    tries=3000
    while process_runs "$1"; do
        [ $((tries -= 1)) -gt 0 ] || die "$2 does not exit"
        sleep 0.01
    done
}
await_exit() { await_process "$(pid "$1")" "node $1"; }

restart() { await_exit "$1" && start "$1"; }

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
