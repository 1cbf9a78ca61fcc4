#!/bin/sh
# Fault driver of scripts/upgrade-check: local.sh, but the nodes begin with the
# program $BENCH_OLD, and each restart changes a node to the other version. It
# catches up by a snapshot. Then each node leads once, and all must accept
# collections and scripts; while one is old, the last leader is killed.
#
# The first round caps the feature level, so that the second can go back. In the
# third, only the old nodes hold it back. At the end, an old node starts once more.
# It must be refused if the level has risen, and must serve if both have the same level.
#
# A gateway of each version runs throughout, with a load of its own. No request of
# these loads may fail, and each must take effect once.
set -eu
here=$(dirname -- "$(realpath -- "$0")")
. "$here/faults.sh"
export CONCORDKV_SEGMENT_BYTES=1m CONCORDKV_TRAILING_ENTRIES=64
GATEWAYS='old new'

clients() { cat "$BENCH_DIR/clients"; }
client() { # node or gateway
    case $1 in
    old) echo "127.0.0.1:$((${BENCH_PORT:-6376} + 4))" ;;
    new) echo "127.0.0.1:$((${BENCH_PORT:-6376} + 5))" ;;
    *) clients | cut -d, -f"$1" ;;
    esac
}
is_old() { [ -e "$BENCH_DIR/old$1" ]; }
any_is_old() { is_old 1 || is_old 2 || is_old 3; }
drive() { # node, arguments of local.sh
    program=$BENCH_BIN/concordkv
    ! is_old "$1" || program=$BENCH_OLD
    shift
    BENCH_PROGRAM=$program "$here/local.sh" "$@"
}

# Write more than a segment, so that compaction releases what node $1 lacks.
leave_behind() {
    for i in 1 2 3; do
        head -c 1000000 /dev/zero |
            redis-cli -u "redis://$(client $(($1 % 3 + 1)))" -x set filler >/dev/null
    done
    for i in 1 2 3; do
        [ "$i" = "$1" ] ||
            "$BENCH_BIN/concordctl" compact --endpoints "$(client "$i")" >/dev/null
    done
}
n_installs() { grep -c snapshot_installed "$BENCH_DIR/node$1/log" || :; }

ask() { # node, command
    address=$(client "$1")
    shift
    redis-cli -u "redis://$address" "$@" 2>&1
}
field() { ask "$1" info replication | tr -d '\r' | sed -n "s/^$2://p"; }

await() { # problem, command
    problem=$1 tries=300
    shift
    until "$@"; do
        [ $((tries -= 1)) -gt 0 ] || die "$problem"
        sleep 0.1
    done
}

# A script must see the write of a collection, and each must count once.
expect_writes() { # nodes
    for n in "$@" $GATEWAYS; do
        count=$(($(cat "$BENCH_DIR/count") + 2))
        echo "$count" >"$BENCH_DIR/count"
        reply=$(ask "$n" hincrby hash count 1)
        [ "$reply" = $((count - 1)) ] || die "node or gateway $n answers HINCRBY with $reply"
        reply=$(ask "$n" eval 'return redis.call("hincrby", KEYS[1], "count", 1)' 1 hash)
        [ "$reply" = "$count" ] || die "node or gateway $n answers EVAL with $reply"
    done
}

# The highest level of a version, as the first node with that version has reported it.
level_of() { cat "$BENCH_DIR/level-$1"; }
record_level() { # version, node
    field "$2" feature_level_supported >"$BENCH_DIR/level-$1"
    [ -s "$BENCH_DIR/level-$1" ]
}
adds_level() { [ "$(level_of new)" -gt "$(level_of old)" ]; }

has_level() { # node, level, reason
    [ "$(field "$1" feature_level) $(field "$1" feature_level_held_reason)" = "$2 $3" ]
}
expect_level() { # level, reason
    for n in 1 2 3; do
        is_old "$n" || await "node $n does not report level $1 ($2)" has_level "$n" "$@"
    done
}

expect_held_level() { # reason
    adds_level || set -- none
    expect_level "$(level_of old)" "$1"
}

# Without a new level, it serves its own data, although no cap is set.
admit_old_node() {
    ctl compact
    drive 3 begin terminate 3
    await_exit 3
    touch "$BENCH_DIR/old3"
    drive 3 end terminate 3
    ctl leader transfer 3
    expect_writes 1 2 3
}

# It must exit on its own data and be refused without them, and change neither the
# data, nor the leader, nor what the others accept.
refuse_old_node() {
    data=$BENCH_DIR/node3/disk/data
    ctl compact
    ctl leader transfer 1
    term=$(field 1 raft_term)
    drive 3 begin terminate 3
    await_exit 3
    touch "$BENCH_DIR/old3"
    drive 3 start 3
    await_exit 3
    grep -qE 'written by a newer version|start a later release|NEWER_VERSION' \
        "$BENCH_DIR/node3/log" ||
        die "the old node does not name the version of its data as the cause"
    mv "$data" "$data.saved"
    drive 3 start 3
    for n in 1 3; do
        await "node $n logs no refusal" grep -q \
            "peer_refused.*the cluster has level $(level_of new)" "$BENCH_DIR/node$n/log"
    done
    expect_writes 1 2
    expect_level "$(level_of new)" none
    drive 3 begin kill 3
    expect_writes 1 2
    [ "$(field 1 raft_term)" = "$term" ] || die "the old node has caused an election"
    await_exit 3
    rm -r "$BENCH_DIR/old3" "$data"
    mv "$data.saved" "$data"
    "$BENCH_BIN/concordctl" verify "$data" >/dev/null
    drive 3 end kill 3
}

# Start a program whose exit code a later call of the driver needs.
spawn() { # path without an extension, command
    name=$1
    shift
    (
        "$@" &
        echo $! >"$name.pid"
        wait $! && code=0 || code=$?
        rm "$name.pid"
        echo "$code" >"$name.code"
    ) >"$name.log" 2>&1 &
}
finish() { # path of spawn
    [ -e "$1.pid" ] || die "a program has exited early; see $1.log"
    kill -TERM "$(cat "$1.pid")"
    await "a program does not exit; see $1.log" test -s "$1.code"
    [ "$(cat "$1.code")" = 0 ] || die "a program exited with $(cat "$1.code"); see $1.log"
}

start_gateway() { # gateway, folder of its program
    dir=$BENCH_DIR/gateway-$1
    mkdir "$dir"
    spawn "$dir/gateway" "$2/concordkv-gateway" --listen "$(client "$1")" --endpoints "$(clients)"
    await "the $1 gateway does not start" grep -qs gateway_started "$dir/gateway.log"
    spawn "$dir/load" "$BENCH_BIN/concordkv-bench" --endpoints "$(clients)" --no-watch \
        --gateway "$(client "$1")" --until-stopped --rate 500 --pipeline 4 --timeout 15s \
        --mix get=40,set=30,cas=15,incr=15 --out "$dir"
}

clean_up() {
    for file in "$BENCH_DIR"/gateway-*/*.pid; do
        [ ! -e "$file" ] || kill -KILL "$(cat "$file")" || :
    done
    "$here/local.sh" down
}

case $1 in
up)
    touch "$BENCH_DIR/old1" "$BENCH_DIR/old2" "$BENCH_DIR/old3"
    echo 0 >"$BENCH_DIR/count"
    : >"$BENCH_DIR/restarts"
    drive 1 up >"$BENCH_DIR/clients"
    await 'the old nodes report no level' record_level old 1
    start_gateway old "${BENCH_OLD%/*}"
    start_gateway new "$BENCH_BIN"
    clients
    ;;
end)
    before=$(n_installs "$3")
    timeout 30 tail --pid "$(pid "$3")" -s 0.1 -f /dev/null
    leave_behind "$3"
    if is_old "$3"; then rm "$BENCH_DIR/old$3"; else touch "$BENCH_DIR/old$3"; fi
    echo "$3" >>"$BENCH_DIR/restarts"
    n_restarts=$(wc -l <"$BENCH_DIR/restarts")
    cap=$(level_of old)
    [ "$n_restarts" -gt 3 ] || export CONCORDKV_FEATURE_LEVEL_MAX="$cap"
    drive "$3" "$@"
    [ "$n_restarts" -gt 1 ] || await "node $3 reports no level" record_level new "$3"
    [ "$(n_installs "$3")" -gt "$before" ] || die "node $3 needed no snapshot"
    for leader in $(($3 % 3 + 1)) $((($3 + 1) % 3 + 1)) "$3"; do
        ctl leader transfer "$leader"
        expect_writes 1 2 3
    done
    ctl wait-healthy --nodes 3 --same-hash --timeout 30
    if any_is_old; then
        expect_held_level old_release
        drive "$3" begin kill "$3"
        drive "$3" end kill "$3"
    elif [ "$n_restarts" -le 3 ]; then
        expect_held_level capped
    fi
    ;;
down)
    trap clean_up EXIT
    expect_level "$(level_of new)" none
    if adds_level; then refuse_old_node; else admit_old_node; fi
    expect_writes 1 2 3
    for gateway in $GATEWAYS; do finish "$BENCH_DIR/gateway-$gateway/load"; done
    ctl wait-healthy --nodes 3 --same-hash --timeout 30
    for gateway in $GATEWAYS; do finish "$BENCH_DIR/gateway-$gateway/gateway"; done
    ;;
*) exec "$here/local.sh" "$@" ;;
esac
