# shellcheck shell=sh
# Sourced by faults.sh: the faults lag and damage. They read the server log of a node
# from nodeN/log, and its files from the folder that the driver's `data NODE` prints.
# Each prints its result, as "Fault drivers" in bench/cluster/README.md describes.

ctl_at() { # node, arguments
    endpoint=$(clients | cut -d, -f"$1")
    shift
    "$BENCH_BIN/concordctl" --endpoints "$endpoint" --timeout 60 "$@"
}
field() { ctl_at "$1" exec --direct INFO | tr -d '\r' | sed -n "s/^$2://p"; } # node, name

# `events` prints the server log from the last `mark_log` on.
mark_log() { log=$BENCH_DIR/node$1/log && mark=$(($(wc -c <"$log") + 1)); } # node
events() { tail -c "+$mark" "$log"; }

await_event() { # node, pattern; fails if the node exits, or after 60 s
    tries=1200
    until events | grep -qE "$2"; do
        is_running "$1" && [ $((tries -= 1)) -gt 0 ] || return 1
        sleep 0.05
    done
}

# Under a heavy load, the nodes are seldom at the same entry. But then they soon
# compare their hashes themselves.
has_same_data() { # node
    applied=$(field "$1" raft_applied_index)
    for _ in $(seq 60); do
        ! ctl wait-healthy --same-hash --timeout 500ms 2>/dev/null || return 0
        if [ "$(field "$1" state_verified_index)" -ge "$applied" ]; then return 0; fi
    done
    return 1
}

conclude() { # node, what was done, result
    if is_running "$1" && ctl wait-healthy --nodes "${BENCH_NODES:-3}" --timeout 60 &&
        has_same_data "$1"; then
        echo "$3"
    else
        events | tail -n 3 >&2
        echo "failed: $2; the node did not return with the data of the others"
    fi
}

# Deltas help the follower only if its own snapshot is no older than the others' base.
begin_lag() { # follower
    for n in $(echo "$NODES" | grep -vx "$1") "$1"; do ctl_at "$n" compact >/dev/null; done
    kill -KILL "$(pid "$1")"
}

release_logs() { # follower
    for n in $(echo "$NODES" | grep -vx "$1"); do
        ctl_at "$n" config set trailing-entries 1 >/dev/null
        ctl_at "$n" compact >/dev/null
    done
}

# A small delta arrives within milliseconds, so no program starts between event and kill.
kill_at_fetch() { # process
    # shellcheck disable=SC2016 # for the inner shell
    timeout 20 sh -c 'echo $$ && exec tail -s 0.01 -f -c "+$1" "$2"' sh "$mark" "$log" 2>/dev/null | {
        read -r reader
        while read -r line; do
            case $line in *snapshot_fetch_started*) kill -KILL "$1" && kill "$reader" && exit ;; esac
        done
        exit 1
    }
}

end_lag() { # follower
    await_exit "$1"
    release_logs "$1"
    leader=$(field $(($1 % ${BENCH_NODES:-3} + 1)) raft_leader_id)
    mark_log "$1"
    (process=$(pid "$leader") && kill_at_fetch "$process") 2>/dev/null &
    killer=$!
    start "$1"
    if wait "$killer"; then
        await_event "$1" 'snapshot_installed|the log has caught up' || :
        restart "$leader"
        conclude "$1" "leader $leader killed" "$(judge_lag "$1")"
    else
        conclude "$1" 'no snapshot fetched' 'missed: the follower fetched no snapshot'
    fi
    # If this fails, the report warns of the changed option.
    ctl config set trailing-entries "${CONCORDKV_TRAILING_ENTRIES:-auto}" 2>/dev/null || :
}

judge_lag() { # follower
    fetched=$(events | sed -n 's/.*snapshot_loaded.* skipped=[1-9].* fetched_bytes=\([0-9]*\).*/\1/p' | head -n 1)
    base=$(cat "$(data "$1")"/snapshots/base-* | wc -c)
    if [ "${fetched:-$base}" -ge "$base" ]; then
        echo 'missed: the follower did not catch up by deltas'
    elif events | sed /snapshot_installed/q | grep -q "peer_disconnected peer=$leader "; then
        echo "reached: leader $leader killed before the deltas were installed"
    else
        echo "missed: the deltas were installed before leader $leader was killed"
    fi
}

# Set `action` and `files` for this fault of the run. The newest of the files is hit.
choose_damage() {
    set -- 'corrupted log/*.seg' 'deleted snapshots/base-*' 'deleted log/*.seg' \
        'corrupted snapshots/delta-*' 'deleted snapshots/MANIFEST' 'truncated log/*.seg' \
        'corrupted snapshots/base-*' 'deleted snapshots/delta-*' 'corrupted snapshots/MANIFEST' \
        'truncated snapshots/base-*'
    shift $((($(wc -l <"$BENCH_DIR/node1/damages") - 1) % $#))
    action=${1% *} files=${1#* }
}

find_file() { # node
    for file in "$(data "$1")"/$files; do :; done
    [ -f "$file" ]
}

begin_damage() { # node
    echo "$1" >>"$BENCH_DIR/node1/damages"
    choose_damage
    for _ in base delta; do find_file "$1" || ctl_at "$1" compact >/dev/null; done
    kill -KILL "$(pid "$1")"
}

# The end of a segment may be unused, so there the first frame is hit.
damage_file() {
    case $file in
    *.seg) offset=$(($(od -An -tu4 -j 12 -N 4 "$file") + 120)) ;;
    *) offset=$(($(wc -c <"$file") / 2)) ;;
    esac
    case $action in
    deleted) rm -- "$file" ;;
    truncated) truncate -s "$offset" -- "$file" ;;
    corrupted) printf 'DAMAGED!' | dd of="$file" bs=1 seek="$offset" conv=notrunc status=none ;;
    esac
}

end_damage() { # node
    await_exit "$1"
    choose_damage
    mark_log "$1"
    if ! find_file "$1"; then
        start "$1"
        conclude "$1" 'nothing damaged' "missed: the node has no file $files"
        return
    fi
    damage_file
    start "$1"
    await_event "$1" peer_connected || :
    result=$(conclude "$1" "$action $files" '')
    if [ -n "$result" ]; then
        echo "$result"
    elif events | grep -qE 'repair_started|damage_found'; then
        echo "reached: $action $files; the node repaired it"
    else
        echo "missed: $action $files; the node reported no damage"
    fi
}
