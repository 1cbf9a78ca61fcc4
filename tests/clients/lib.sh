# Sourced by the scripts of this folder: starts a cluster of three nodes and a
# real redis-server on loopback, and stops them when the script exits.
#
# Needs CTL and SERVER, the programs, and `here`, this folder. Sets DIR, a temporary directory;
# start_cluster sets ENDPOINTS and PORT (the nodes use PORT to PORT + 2), and
# start_redis sets REDIS_PORT.
. "$here/../lib/node_logs.sh"
DIR=$(mktemp -d)
REDIS_PID='' LOAD_PID=''
# So that a busy machine causes no election. A killed leader is replaced at once.
export CONCORDKV_ELECTION_TIMEOUT_MS=2000

finish() {
    code=$?
    trap - EXIT INT TERM
    [ -z "$LOAD_PID" ] || kill "$LOAD_PID" 2>/dev/null || :
    [ "$code" = 0 ] || show_logs "$DIR"/*/node-*/log
    for cluster in "$DIR"/*/; do
        [ ! -e "$cluster/cluster.conf" ] ||
            "$CTL" local down --dir "$cluster" >/dev/null 2>&1 || :
    done
    [ -z "$REDIS_PID" ] || kill "$REDIS_PID" 2>/dev/null || :
    [ -z "$REDIS_PID" ] || wait "$REDIS_PID" 2>/dev/null || :
    rm -rf "$DIR"
    exit "$code"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM

fail() {
    printf '%s\n' "$*"
    exit 1
}

# start_cluster NAME [OPTION...]: in $DIR/NAME, with these options of concordkv.
# Tries other ports if one is in use. If SENTINEL_DISTANCE is set, each node has a
# Sentinel port that much above its client port.
start_cluster() {
    name=$1
    shift
    PORT=$((12000 + $$ % 8000))
    tries=0
    until "$CTL" local up --nodes 3 --dir "$DIR/$name" --binary "$SERVER" \
        --port "$PORT" --peer-port $((PORT + 100)) \
        ${SENTINEL_DISTANCE:+--sentinel-port $((PORT + SENTINEL_DISTANCE))} -- "$@" \
        >"$DIR/up.log" 2>&1; do
        tries=$((tries + 1))
        [ "$tries" -lt 5 ] || { cat "$DIR/up.log" && exit 1; }
        "$CTL" local down --dir "$DIR/$name" >/dev/null 2>&1 || :
        rm -rf "${DIR:?}/$name"
        PORT=$((PORT + 211))
    done
    ENDPOINTS=127.0.0.1:$PORT,127.0.0.1:$((PORT + 1)),127.0.0.1:$((PORT + 2))
}

# redis-check-rdb of redis-tools is the same program as redis-server, whose package
# would start a service.
start_redis() {
    program=$(command -v redis-server) || program=$(command -v redis-check-rdb) ||
        fail 'redis-tools is missing: scripts/install-deps check'
    ln -sf "$program" "$DIR/redis-server"
    REDIS_PORT=$((9000 + $$ % 2500)) # not a port of tests/lib/cluster.c
    tries=0
    until [ -n "$REDIS_PID" ]; do
        "$DIR/redis-server" --port "$REDIS_PORT" --bind 127.0.0.1 --dir "$DIR" \
            --save '' --daemonize no >"$DIR/redis.log" 2>&1 &
        REDIS_PID=$!
        until redis-cli -p "$REDIS_PORT" ping >/dev/null 2>&1; do
            # It exits if the port is in use.
            kill -0 "$REDIS_PID" 2>/dev/null || { REDIS_PID='' && break; }
            tries=$((tries + 1))
            [ "$tries" -lt 300 ] || { cat "$DIR/redis.log" && exit 1; }
            sleep 0.1
        done
        [ -n "$REDIS_PID" ] || REDIS_PORT=$((REDIS_PORT + 11))
    done
}
