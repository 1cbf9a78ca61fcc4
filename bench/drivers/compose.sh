#!/bin/sh
# Fault driver for the three containers of docker-compose.yml; see "Fault
# drivers" in bench/cluster/README.md. They are a project of their own, apart from
# `scripts/cluster up`, which builds the image. Needs root, to reach their processes.
set -eu
here=$(dirname -- "$(realpath -- "$0")")
. "$here/faults.sh"
[ -z "${BENCH_DIR:-}" ] || BENCH_DIR=$(realpath -- "$BENCH_DIR")
caller=$PWD
# An installation has a copy of docker-compose.yml.
cd "$here"
[ -e docker-compose.yml ] || cd ../..
port=${BENCH_CLIENT_PORT:-17201}
export COMPOSE_PROJECT_NAME=concordkv-bench${BENCH_CLIENT_PORT:+-$port}
for n in 1 2 3; do
    export "CONCORDKV_PORT_$n=$((port + n - 1))" "CONCORDKV_HTTP_PORT_$n=0"
done
export CONCORDKV_PORT_GATEWAY=0 CONCORDKV_HTTP_PORT_GATEWAY=0
export CONCORDKV_NODE_FLAGS="${CONCORDKV_NODE_FLAGS:-}" # not those of a .env

compose() { $COMPOSE -f "$BENCH_DIR/compose-options.yml" "$@"; }

# Give the nodes and the gateway the options of the environment, as local.sh does, except
# paths, addresses, logins and those that docker-compose.yml has.
# storage.sh needs the server logs as plain files.
write_options() {
    [ "${CONCORDKV_LOG_LEVEL:-}" = debug ] || unset CONCORDKV_LOG_LEVEL
    names=$(env | grep -oE '^CONCORDKV_[A-Z0-9_]+' |
        grep -vE '_(FILE|DIR|USER|CACERT|CERT|KEY)$|_(LISTEN|SOCKET|PASSWORD|SECRET|TLS)' |
        while read -r name; do grep -qw "$name" docker-compose.yml || echo "$name"; done | paste -s -d ,)
    echo services:
    for service in node1 node2 node3 gateway; do
        echo "  $service: {environment: [$names], logging: {driver: json-file}}"
    done
}

find_compose() {
    COMPOSE='docker compose'
    $COMPOSE version >/dev/null 2>&1 || COMPOSE=docker-compose
    COMPOSE="$COMPOSE -f docker-compose.yml"
    case $BENCH_FAULTS in
    *-sync* | *full-disk*)
        COMPOSE="$COMPOSE -f $(realpath --relative-to . -- "$here/compose.yml")"
        BENCH_SYNC_FAULT=$(own_file libsync_fault.so)
        export BENCH_SYNC_FAULT
        for n in 1 2 3; do export "BENCH_DISK_$n=$(loop_device "$n")"; done
        ;;
    esac
}

loop_device() { losetup -j "$BENCH_DIR/node$1/image" | cut -d: -f1; }

remove() {
    compose down -v -t 0 >/dev/null 2>&1
    for n in 1 2 3; do
        device=$(loop_device "$n")
        [ -z "$device" ] || losetup -d "$device"
        rm -rf "$BENCH_DIR/node$n"
    done
}

# Not the published ports: their proxy would be measured too.
clients() { cat "$BENCH_DIR"/node?/address | paste -s -d ,; }
data() { echo "$BENCH_DIR/node$1/disk"; }
container() { cat "$BENCH_DIR/node$1/container"; }
address_of() {
    docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}:6379' "$1"
}

find_process() {
    docker inspect -f '{{.State.Pid}}' "$(container "$1")" \
        >"$BENCH_DIR/node$1/pid"
}

start() {
    docker wait "$(container "$1")" >/dev/null
    docker start "$(container "$1")" >/dev/null
    find_process "$1"
}

case $1 in
enter)
    shift
    [ "$(id -u)" = 0 ] || die 'the faults of containers need root'
    [ "${BENCH_NODES:-3}" = 3 ] || die 'docker-compose.yml has three nodes; omit --voters'
    command -v docker >/dev/null || die 'docker is not installed'
    docker compose version >/dev/null 2>&1 ||
        need docker-compose docker-compose '--cluster compose'
    check_faults
    unset_credentials
    cd "$caller"
    exec "$@"
    ;;
up)
    write_options >"$BENCH_DIR/compose-options.yml"
    find_compose
    remove
    for n in 1 2 3; do
        mkdir -p "$BENCH_DIR/node$n"
        : >"$BENCH_DIR/node$n/container"
        case $BENCH_FAULTS in
        *-sync* | *full-disk*)
            make_image "$BENCH_DIR/node$n/image" 999
            losetup -f "$BENCH_DIR/node$n/image"
            ;;
        esac
    done
    find_compose
    compose up -d --no-build node1 node2 node3 >"$BENCH_DIR/containers.log" 2>&1 ||
        die "the containers did not start; see $BENCH_DIR/containers.log," \
            "and build their image with scripts/cluster build"
    for n in 1 2 3; do
        compose ps -q "node$n" >"$BENCH_DIR/node$n/container"
        # The benchmark decides when a node starts again.
        docker update --restart=no "$(container "$n")" >/dev/null
        find_process "$n"
        address_of "$(container "$n")" >"$BENCH_DIR/node$n/address"
        ln -s "$(docker inspect -f '{{.LogPath}}' "$(container "$n")")" "$BENCH_DIR/node$n/log"
        ln -s "$(docker volume inspect -f '{{.Mountpoint}}' \
            "${COMPOSE_PROJECT_NAME}_node$n")" "$BENCH_DIR/node$n/disk"
    done
    ctl wait-healthy --nodes 3 --timeout 30
    clients
    ;;
gateway)
    find_compose
    compose up -d --no-build --no-deps gateway >>"$BENCH_DIR/containers.log" 2>&1 ||
        die "the gateway did not start; see $BENCH_DIR/containers.log"
    address=$(address_of "$(compose ps -q gateway)")
    "$BENCH_BIN/concordctl" exec --direct --endpoints "$address" --timeout 30 PING >/dev/null
    echo "$address"
    ;;
begin) begin_fault "$2" "$3" ;;
end) end_fault "$2" "$3" ;;
down)
    find_compose
    compose logs --no-color >>"$BENCH_DIR/containers.log" 2>&1
    remove
    rm "$BENCH_DIR/compose-options.yml"
    ;;
esac
