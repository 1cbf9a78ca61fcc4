#!/bin/sh
# Run parts of Redis' own test suite against a cluster of three. It is not part of
# this repository: `apt-get source redis` on Debian 12 gets version 7.0.15. The suite
# of 7.2 works too.
#
#   redis_suite.sh CONCORDCTL CONCORDKV SOURCE_OF_REDIS [UNIT...]
#
# Prints for each unit how many tests passed, those that need something that
# ConcordKV does not have (other types of values, scripts, DEBUG, replication, ...),
# and the others that failed; exits with 1 if there are any.
set -eu
CTL=$1 SERVER=$2 SOURCE=$3
shift 3
[ $# -gt 0 ] ||
    set -- type/string type/incr keyspace expire multi scan protocol
. "$(dirname -- "$0")/lib.sh"
command -v tclsh >/dev/null || fail 'tclsh is missing: apt-get install tcl'

mkdir "$DIR/suite" "$DIR/suite/src"
cp -r "$SOURCE/tests" "$DIR/suite"
ln -s "$(command -v redis-cli)" "$(command -v redis-benchmark)" "$DIR/suite/src"
# The suite expects FUNCTION and all options of Redis. A test that fails would leave
# its keys and MULTI to the next one.
sed -i -e 's/^ *r function flush$/catch {r function flush}/' \
    -e 's/^ *r config set \$param \$val$/catch {r config set $param $val}/' \
    "$DIR/suite/tests/support/server.tcl"
sed -i 's/set mayfail 0/set mayfail 1/' "$DIR/suite/tests/support/util.tcl"
sed -i 's/^ *lappend ::tests_failed .*/&\ncatch {r discard}\ncatch {r flushdb}/' \
    "$DIR/suite/tests/support/test.tcl"

# Errors of tests that use what does not exist here.
MISSING='unknown command|Unknown option|immutable config'

start_cluster cluster --sync interval
for port in $PORT $((PORT + 1)) $((PORT + 2)); do
    ! redis-cli -p "$port" role | grep -q master || leader=$port
done
log=$DIR/suite/log
n_failed=0
for unit; do
    # "raw protocol" tests need sets, and disturb the tests after them. "very long
    # nested loops" has a pattern above the limit of 4 KiB, which gets an error.
    (cd "$DIR/suite" && timeout 300 tclsh tests/test_helper.tcl \
        --host 127.0.0.1 --port "$leader" --durable --ignore-encoding \
        --ignore-digest --tags '-needs:repl -needs:debug' \
        --skiptest '/raw protocol.*' --skiptest '/very long nested loops' \
        --single "unit/$unit" 2>&1) |
        sed 's/\x1b\[[0-9;]*m//g' >"$log"
    grep -q '^\[1/1 done\]' "$log" ||
        { tail -n 20 "$log" && fail "$unit did not end"; }
    awk -v unit="$unit" -v missing="$MISSING" '
        function count_failure() {
            # An error outside of a test names no file, and ends the unit early.
            if (name ~ / in tests\// && match(text, "(" missing ")[^,]*")) {
                n_missing++
                needs = needs "\n    " substr(text, RSTART, RLENGTH) " (" substr(name, 8, 60) ")"
            } else if (name != "") others = others "\n    " name
            name = text = ""
        }
        /^\[/ { count_failure() }
        /^\[1\/1 done\]/ { exit }
        /^\[ok\]/ { n_ok++ }
        /^\[err\]/ { name = $0 }
        { text = text $0 "," }
        END {
            printf "%s: %d passed, %d need what does not exist%s%s\n", unit,
                n_ok, n_missing, needs, others == "" ? "" : "\n  failed:" others
            exit others != ""
        }' "$log" || n_failed=$((n_failed + 1))
done
[ "$n_failed" = 0 ]
