#!/bin/sh
# Fault driver of scripts/upgrade-check: local.sh, but the nodes begin with the
# program $BENCH_OLD, and each restart changes a node to the other version. It
# catches up by a snapshot. Then each node leads once; while one is old, all must
# refuse a new command, and the last leader is killed.
set -eu
here=$(dirname -- "$(realpath -- "$0")")
. "$here/faults.sh"
export CONCORDKV_SEGMENT_BYTES=1m CONCORDKV_TRAILING_ENTRIES=64

clients() { cat "$BENCH_DIR/clients"; }
client() { clients | cut -d, -f"$1"; }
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

# Send a node a logged command that the last release lacks.
new_command() {
    redis-cli -u "redis://$(client "$1")" hmset hash field value 2>&1
}

expect_refusals() {
    for n in 1 2 3; do
        is_old "$n" || new_command "$n" | grep -q 'upgrade all nodes first' ||
            die "node $n does not refuse a new command"
    done
}

case $1 in
up)
    touch "$BENCH_DIR/old1" "$BENCH_DIR/old2" "$BENCH_DIR/old3"
    drive 1 up >"$BENCH_DIR/clients"
    clients
    ;;
end)
    before=$(n_installs "$3")
    timeout 30 tail --pid "$(pid "$3")" -s 0.1 -f /dev/null
    leave_behind "$3"
    if is_old "$3"; then rm "$BENCH_DIR/old$3"; else touch "$BENCH_DIR/old$3"; fi
    drive "$3" "$@"
    [ "$(n_installs "$3")" -gt "$before" ] || die "node $3 needed no snapshot"
    for leader in $(($3 % 3 + 1)) $((($3 + 1) % 3 + 1)) "$3"; do
        ctl leader transfer "$leader"
        ! any_is_old || expect_refusals
    done
    if any_is_old; then
        drive "$3" begin kill "$3"
        drive "$3" end kill "$3"
    fi
    ;;
down)
    trap '"$here/local.sh" down' EXIT
    [ "$(new_command 1)" = OK ] || die "new commands are still refused"
    ctl wait-healthy --nodes 3 --same-hash --timeout 30
    ;;
*) exec "$here/local.sh" "$@" ;;
esac
