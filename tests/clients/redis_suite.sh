#!/bin/sh
# Run units of Redis' own test suite, unmodified, against the leader of a cluster of
# three. The suite is not part of this repository: `apt-get source redis` on
# Debian 12 gets redis_7.0.15.orig.tar.gz, and a patched copy with further tests.
#
#   redis_suite.sh CONCORDCTL CONCORDKV SOURCE_OF_REDIS [UNIT...]
#
# A unit is a name such as type/hash or expire. Prints the tests that failed and a
# table by unit; exits with 1 if any failed. Variables:
#
#   SUITE_TARGET=redis   test a redis-server instead, for comparison
#   SUITE_OPTIONS        more options of the suite, such as "--only /LPOS"
#   SUITE_STALL_S        disconnect a test that takes longer; default 60
set -eu
CTL=$1 SERVER=$2 SOURCE=$3
shift 3
[ $# -gt 0 ] ||
    set -- type/string type/incr type/hash type/list type/list-2 type/list-3 \
        type/set type/zset type/stream type/stream-cgroups keyspace expire multi \
        scan protocol scripting pubsub sort hyperloglog geo bitops bitfield dump other
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
. "$here/lib.sh"
command -v tclsh >/dev/null || fail 'tclsh is missing: apt-get install tcl'
for unit; do
    [ -f "$SOURCE/tests/unit/$unit.tcl" ] || fail "$SOURCE has no unit $unit"
done

mkdir "$DIR/suite" "$DIR/suite/src"
cp -r "$SOURCE/tests" "$DIR/suite"
ln -s "$(command -v redis-cli)" "$(command -v redis-benchmark)" "$DIR/suite/src"
log=$DIR/suite/log

if [ "${SUITE_TARGET:-}" = redis ]; then
    start_redis
else
    # A long timeout, so that a busy machine does not cause an election.
    # The suite creates users on a server that has no password.
    start_cluster cluster --sync interval --election-timeout-ms 2000 --users-need-password no
fi

# run_unit UNIT PORT. A test that waits for a reply fails when its connections are
# closed. If that does not end it either, the rest of the unit is lost.
run_unit() {
    # shellcheck disable=SC2086 # several options
    (cd "$DIR/suite" && exec tclsh "$here/redis_suite.tcl" "$1" \
        --host 127.0.0.1 --port "$2" --durable --singledb --ignore-encoding \
        --skipfile "$here/redis_suite_skipped.txt" \
        --ignore-digest ${SUITE_OPTIONS:-} --tags \
        '-needs:debug -needs:repl -needs:save -needs:config-maxmemory -slow') \
        >"$log" 2>&1 &
    LOAD_PID=$!
    size=0 ticks=0 stall=$((${SUITE_STALL_S:-60} * 4))
    while sleep 0.25 && kill -0 "$LOAD_PID" 2>/dev/null; do
        before=$size size=$(wc -c <"$log") ticks=$((ticks + 1))
        [ "$size" = "$before" ] || ticks=0
        if [ "$ticks" = "$stall" ]; then
            for type in normal pubsub; do
                timeout 5 redis-cli -p "$2" client kill type "$type" >/dev/null || :
            done
        elif [ "$ticks" = $((2 * stall)) ]; then
            kill "$LOAD_PID"
        fi
    done
    wait "$LOAD_PID" || :
    LOAD_PID=''
    grep -aq '^@done' "$log" ||
        echo "@err the unit ended early: $(tail -n 3 "$log" | tr '\n' ' ')" >"$log.end"
}

for unit; do
    address=${REDIS_PORT:-$("$CTL" leader --address --endpoints "$ENDPOINTS")}
    : >"$log.end"
    port=${address##*:}
    memory=$(redis-cli -p "$port" config get maxmemory | tail -n 1)
    run_unit "$unit" "$port"
    # A test that fails can leave a limit of 1 byte.
    redis-cli -p "$port" config set maxmemory "$memory" >/dev/null
    awk -v unit="$unit" -v table="$DIR/table" '
        { n[$1]++ }
        $1 == "@err" || $1 == "@setup" { print unit ": " substr($0, length($1) + 2) }
        END {
            print unit, n["@ok"] + 0, n["@err"] + 0, n["@skip"] + n["@ignore"],
                n["@setup"] + 0 >>table
        }
    ' "$log" "$log.end"
done

# A block of tests that its tags exclude counts as one skipped test.
awk 'function row(a, b, c, d, e) { printf "%-20s %7s %7s %7s %13s\n", a, b, c, d, e }
    BEGIN { print ""; row("unit", "passed", "failed", "skipped", "setup errors") }
    { row($1, $2, $3, $4, $5); passed += $2; failed += $3; skipped += $4; setup += $5 }
    END {
        row("all", passed, failed, skipped, setup)
        exit failed + setup > 0 || passed == 0
    }
' "$DIR/table" || {
    rm -f "$DIR"/*/node-*/log # the logs of the nodes would hide the table
    exit 1
}
