#!/bin/sh
# The programs of examples/ log in, skip a node that is down, and report a wrong
# password or certificate. examples_failover.py runs the mirrors and elections.
#
#   examples.sh CONCORDCTL CONCORDKV EXAMPLE_C
#
# go_build.sh has built the Go counter into the folder of EXAMPLE_C, and has
# fetched the modules.
set -eu
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
CTL=$1 SERVER=$2 FOLDER=$(dirname -- "$3") root=$here/../..
. "$here/lib.sh"
c=$3 python=$root/examples/visits.py go=$FOLDER/example_go

visit() { "$1" 127.0.0.1:$PORT 127.0.0.1:$((PORT + 1)) 2>"$DIR/errors"; }
# Each program counts once, and fails with the wrong setting.
check() { # wrong setting, part of its error, programs
    wrong=$1 error=$2 n=0
    shift 2
    for program in "$@"; do
        n=$((n + 1))
        [ "$(visit "$program")" = "visit $n" ] || fail "$program: $(cat "$DIR/errors")"
        ! (export "${wrong?}" && visit "$program") && grep -q "$error" "$DIR/errors" ||
            fail "$program with $wrong: $(cat "$DIR/errors")"
    done
}

export CONCORDKV_PASSWORD='an example'
start_cluster plain
"$CTL" local kill --dir "$DIR/plain" 1
check CONCORDKV_PASSWORD=wrong 'invalid username-password' "$c" "$python" "$go"
"$CTL" local down --dir "$DIR/plain"

"$root/tests/lib/go.sh" "$root/examples/go" \
    build -buildvcs=false -o "$FOLDER/examples/" ./mirror ./election
start_cluster failover --changes-bytes 64k
"$here/examples_failover.py" "$CTL" "$DIR/failover" "$ENDPOINTS" "$FOLDER/examples"
"$CTL" local down --dir "$DIR/failover"

"$root/scripts/certificates" "$DIR/ca"
"$root/scripts/certificates" "$DIR/other"
export CONCORDKV_CACERT="$DIR/ca/ca.crt"
start_cluster tls --tls-cert-file "$DIR/ca/node.crt" --tls-key-file "$DIR/ca/node.key"
check "CONCORDKV_CACERT=$DIR/other/ca.crt" certificate "$python" "$go"
