#!/bin/sh
# Test one client library: the same program runs against a real redis-server and
# against a cluster of three. See README.md.
#
#   library.sh CONCORDCTL CONCORDKV CLIENT_HIREDIS hiredis|python|go|node|php
#
# go_build.sh has built the Go program into the folder of CLIENT_HIREDIS.
set -eu
here=$(CDPATH='' cd -- "$(dirname -- "$0")" && pwd)
CTL=$1 SERVER=$2 FOLDER=$(dirname -- "$3") LIBRARY=$4
. "$here/lib.sh"

client() { "$PROGRAM" "$@"; }
case $LIBRARY in
hiredis) PROGRAM=$FOLDER/client_hiredis ;;
python)
    # Debian's Python, which has the library, may not be the first on PATH.
    PYTHON=''
    for python in python3 /usr/bin/python3; do
        if "$python" -c 'import redis' 2>/dev/null; then
            PYTHON=$python
            break
        fi
    done
    [ -n "$PYTHON" ] || fail 'python3-redis is missing: scripts/install-deps check'
    client() { "$PYTHON" "$here/client.py" "$@"; }
    ;;
go) PROGRAM=$FOLDER/client_go ;;
node) client() { NODE_PATH=/usr/share/nodejs node "$here/client.js" "$@"; } ;;
php) client() { php "$here/client.php" "$@"; } ;;
*) fail "no library '$LIBRARY'" ;;
esac

# Start the load on addresses $@ in the background.
load_begin() {
    rm -f "$DIR/stop" "$DIR/load.log"
    client load --resp "$RESP" --stop "$DIR/stop" "$@" >"$DIR/load.log" 2>&1 &
    LOAD_PID=$!
    load_wait 100
}

# Wait for $1 more rounds of the load.
load_wait() {
    goal=$(($(load_rounds) + $1))
    tries=0
    until [ "$(load_rounds)" -ge "$goal" ]; do
        tries=$((tries + 1))
        if [ "$tries" -gt 1200 ] || ! kill -0 "$LOAD_PID" 2>/dev/null; then
            cat "$DIR/load.log"
            fail 'the load does not go on'
        fi
        sleep 0.05
    done
}

load_rounds() {
    sed -n 's/^rounds //p' "$DIR/load.log" 2>/dev/null |
        awk '{ n = $1 } END { print n + 0 }'
}

load_end() {
    : >"$DIR/stop"
    wait "$LOAD_PID" || { cat "$DIR/load.log" && fail 'the load failed'; }
    LOAD_PID=''
    sed -n 's/^load:/  &/p' "$DIR/load.log"
}

# Run the load on addresses $@, and kill the leader of $1 KILLS times.
load_with_kills() {
    cluster=$DIR/$1
    shift
    load_begin "$@"
    for kill in $KILLS; do
        "$CTL" local kill --dir "$cluster" leader >"$DIR/kill.log" ||
            { cat "$DIR/kill.log" && fail "kill $kill failed"; }
        load_wait 200
        "$CTL" local up --dir "$cluster" >"$DIR/up.log" 2>&1 ||
            { cat "$DIR/up.log" && fail 'the node does not come back'; }
        load_wait 100
    done
    load_end
}

# The settings in section $1 of the manual must be those of the program.
check_settings() {
    sed -n "/^## $1/,/^## /p" "$here/../../examples/DIRECT.md" |
        sed -n "/^\`\`\`$LIBRARY/,/^\`\`\`\$/p" | grep -v '^`\|^$\|^login' >"$DIR/settings"
    while read -r line; do
        grep -qF -- "$line" "$here/client.py" "$here"/go/*.go ||
            fail "examples/DIRECT.md has a line that is not tested: $line"
    done <"$DIR/settings"
}

# The manual's client of Redis Cluster must take at most 1 s. Other processes can only
# add time, so one of several attempts suffices.
leave_killed_leader() {
    check_settings 'Clients of Redis Cluster'
    for _ in $(seq 20); do
        ms=$(client killed "$A" "$B" "$C" 2>"$DIR/out") || fail "$ms$(cat "$DIR/out")"
        echo "the client for clusters has left a killed leader after $ms ms"
        "$CTL" local up --dir "$DIR/forward" >/dev/null
        [ "$ms" -gt 1000 ] || return 0
    done
    fail 'the client for clusters stays with a killed leader'
}

# The same for its Sentinel clients, in 2 s with the default election timeout.
leave_frozen_leader() {
    check_settings 'A frozen leader'
    "$CTL" local down --dir "$DIR/secure" >/dev/null
    (unset CONCORDKV_ELECTION_TIMEOUT_MS && "$CTL" local up --dir "$DIR/secure" >/dev/null)
    for _ in $(seq 20); do
        "$CTL" wait-healthy --nodes 3 --timeout 60 --endpoints "$ENDPOINTS" >/dev/null
        ms=$(client frozen "$A" "$B" "$C" 2>"$DIR/out") || fail "$ms$(cat "$DIR/out")"
        echo "all clients have left a frozen leader after $ms ms"
        [ "$ms" -gt 2000 ] || return 0
    done
    fail 'the clients stay with a frozen leader'
}

# Set A, B and C to the addresses of the started cluster.
addresses() {
    A=127.0.0.1:$PORT B=127.0.0.1:$((PORT + 1)) C=127.0.0.1:$((PORT + 2))
}

# From here on, nodes and clients use a password, a cluster secret and TLS.
secure() {
    "$here/../../scripts/certificates" "$DIR/secrets" >/dev/null
    CONCORDKV_PASSWORD=$(cat "$DIR/secrets/password")
    export CONCORDKV_PASSWORD
    export CONCORDKV_CLUSTER_SECRET_FILE="$DIR/secrets/cluster-secret"
    case $(client version) in
    'hiredis 0.'*) echo 'with a password; this hiredis has no TLS' && return ;;
    esac
    export CONCORDKV_TLS_CERT_FILE="$DIR/secrets/node.crt"
    export CONCORDKV_TLS_KEY_FILE="$DIR/secrets/node.key"
    export CONCORDKV_CACERT="$DIR/secrets/ca.crt"
    echo 'with a password and TLS'
}

client version
start_redis
start_cluster forward
addresses
REDIS=127.0.0.1:$REDIS_PORT
case $LIBRARY in
node | php) # these programs have only a load
    RESP=2 KILLS=1
    echo 'load on a redis-server:'
    load_begin "$REDIS"
    load_end
    echo 'load on the leader, found by SENTINEL, which is killed:'
    load_with_kills forward --sentinel "$A" "$B" "$C"
    "$CTL" wait-healthy --nodes 3 --same-hash --timeout 60 --endpoints "$ENDPOINTS"
    exit
    ;;
esac
VERSIONS=''
for RESP in 2 3; do
    code=0
    client tour --resp "$RESP" "$REDIS" "$REDIS" >"$DIR/out" 2>&1 || code=$?
    cat "$DIR/out"
    # Only RESP3 may be reported as not supported by the library.
    [ "$code" != 3 ] || [ "$RESP" != 3 ] || continue
    [ "$code" = 0 ] || fail "the tour of a redis-server failed (RESP$RESP)"
    VERSIONS="$VERSIONS $RESP"
    echo "RESP$RESP, nodes 1 and 3:"
    client tour --resp "$RESP" "$A" "$C"
    echo "RESP$RESP, nodes 2 and 1:"
    client tour --resp "$RESP" "$B" "$A"
done
# A client reconnects in the same way with either protocol: one of them is enough.
RESP=${VERSIONS##* }
echo "RESP$RESP, load on a redis-server:"
load_begin "$REDIS"
load_end
echo "RESP$RESP, load on the cluster, two kills of the leader:"
KILLS='1 2'
load_with_kills forward "$A" "$B" "$C"
"$CTL" wait-healthy --nodes 3 --same-hash --timeout 60 --endpoints "$ENDPOINTS"
[ "$LIBRARY" = hiredis ] || leave_killed_leader
"$CTL" local down --dir "$DIR/forward" >/dev/null

secure
start_cluster secure
addresses
client tour --resp "$RESP" "$A" "$C"
echo "RESP$RESP, load on the cluster, a kill of the leader:"
KILLS=1
load_with_kills secure "$A" "$B" "$C"
"$CTL" wait-healthy --nodes 3 --same-hash --timeout 60 --endpoints "$ENDPOINTS"

# The same with the library's client for Sentinel, which must follow the leader.
case $LIBRARY in
python | go)
    echo "RESP$RESP, the client for Sentinel, a kill of the leader:"
    load_with_kills secure --sentinel "$A" "$B" "$C"
    leave_frozen_leader
    ;;
esac

# The same with the library's Redis Cluster client.
PARTS=session,strings,pipeline,scan,expiry,transaction
case $LIBRARY in
hiredis) exit 0 ;; # it has none
# This client of redis-py cannot send commands without a key, and in Debian 12 it
# has no transactions.
python) PARTS=strings,pipeline,scan,expiry ;;
esac
"$CTL" local down --dir "$DIR/secure" >/dev/null
start_cluster moved --redirect moved
addresses
for RESP in $VERSIONS; do
    echo "RESP$RESP, the client for clusters:"
    client tour --cluster --resp "$RESP" --parts "$PARTS" "$A" "$B" "$C"
done
echo "RESP$RESP, its load, three kills of the leader:"
KILLS='1 2 3'
load_with_kills moved --cluster --parts "$PARTS" "$A" "$B" "$C"
"$CTL" wait-healthy --nodes 3 --same-hash --timeout 60 --endpoints "$ENDPOINTS"
