#!/bin/sh
# Types the manual's commands for the containers, with the Compose that it finds. It works
# as a user without root, in a copy of the scripts that was made under umask 027. The Dockerfile
# of that copy only takes the image CONCORDKV_IMAGE. scripts/compose-check runs it.
set -eu
root=$(cd "$(dirname -- "$0")/../../.." && pwd)
exec </dev/null
if [ "${1:-}" != --in-copy ]; then
    dir=$(mktemp -d)
    trap 'rm -rf "$dir"' EXIT
    trap 'exit 1' INT TERM
    tree=$dir/printed-$$
    (umask 027 && mkdir "$tree" && cd "$root" &&
        cp -r --parents scripts docs/*.md README.md docker-compose*.yml Dockerfile .dockerignore \
            .gitattributes tests/install/compose "$tree")
    set -- "$tree/tests/install/compose/printed.sh" --in-copy
    if [ "$(id -u)" = 0 ]; then
        plugins=${DOCKER_CONFIG:-$HOME/.docker}/cli-plugins
        mkdir "$dir/.docker"
        [ ! -d "$plugins" ] || cp -rL "$plugins" "$dir/.docker"
        chown -R 1234:1234 "$dir"
        set -- setpriv --reuid 1234 --regid 1234 --groups "$(stat -Lc %g /var/run/docker.sock)" \
            env -u DOCKER_CONFIG HOME="$dir" "$@"
    fi
    "$@"
    exit
fi

cd "$root"
umask 027
. scripts/internal/compose.sh
project=${PWD##*/} port=$((9100 + $$ % 200 * 4))
# Compose tries to pull a missing image. Nothing listens at this port yet.
export CONCORDKV_BASE="${CONCORDKV_IMAGE:?}" CONCORDKV_IMAGE="127.0.0.1:$port/$project"
export COMPOSE_PROJECT_NAME="$project" BUILDKIT_PROGRESS=plain
unset DOCKER_BUILDKIT COMPOSE_FILE CONCORDKV_FILES CONCORDKV_NODE_FLAGS CONCORDKV_JOIN
for name in GATEWAY 1 2 3; do
    export "CONCORDKV_PORT_$name=$port" "CONCORDKV_HTTP_PORT_$name=0"
    port=$((port + 1))
done

own() { docker "$@" -q -f "label=com.docker.compose.project=$project"; }
finish() {
    own ps -a | xargs docker rm -fv "$project"
    cd "$root" && compose down -v
    docker rmi "$CONCORDKV_IMAGE"
} >/dev/null 2>&1
trap 'finish || :' EXIT
trap 'exit 1' INT TERM

fail() { cat out && echo "FAILED: $*" && exit 1; }
ok() { "$@" >out 2>&1 || fail "$*"; }
refused() { ! "$@" >out 2>&1 || fail "$* has succeeded"; }
said() { grep -q "$1" out || fail "the output lacks '$1'"; }
said_only() { [ "$(cat out)" = "$1" ] || fail "the output is not just '$1'"; }
starts() { own ps | sort | xargs docker inspect -f '{{.State.StartedAt}}'; }

# Run lines in a shell on a terminal. An end of its input would be echoed.
at_terminal() {
    printf '%s\n' "$@" >lines
    [ -p keyboard ] || mkfifo keyboard
    ok script -qec 'bash -e -O expand_aliases lines' /dev/null <>keyboard
    sed -i 's/\r//g; s/\x1b\[[0-9;?]*[A-Za-z]//g' out
}

test_clone_with_crlf_keeps_the_scripts() {
    ok git init clone
    cp .gitattributes scripts/cluster clone
    ok git -C clone add .
    ok git -C clone -c core.autocrlf=true checkout-index --prefix=crlf/ cluster
    ok cmp scripts/cluster clone/crlf/cluster
}

# COPY keeps the modes of the tree, which other users may be unable to read.
test_image_takes_no_modes_from_the_tree() {
    sed '1,/ AS programs$/d' Dockerfile | grep ^COPY >out
    ! grep -qvE ' --from=build | /tmp/$' out || fail "a file is not installed by the stage build"
}

# With two files, Compose 1 orders independent services at random.
test_plain_up_builds_one_image() {
    printf 'ARG BASE\nFROM $%s AS node\nLABEL project=%s\n' BASE "$project" >Dockerfile
    # A busy machine must not cause an election.
    printf 'services:\n' >docker-compose.override.yml
    printf '  node%s: {environment: {CONCORDKV_ELECTION_TIMEOUT_MS: 2000}}\n' 1 2 3 \
        >>docker-compose.override.yml
    ok compose up -d
    [ "$(grep -cE 'Successfully tagged|naming to .* done' out)" = 1 ] || fail "not one image"
    before=$(starts)
    printf 'scripts/cluster up\necho next line\n' | ok bash
    said '^next line$'
    [ "$(starts)" = "$before" ] || fail "scripts/cluster up has restarted a service"
    ok docker inspect -f '{{.Config.StopTimeout}}' "$(compose ps -q node1)"
    said_only 630
}

# The node waits for its password, as it could for a long log.
test_stop_during_the_start_is_not_lost() {
    mkfifo -m 644 password
    ok docker run -d --name "$project" --network none -v "$PWD/password:/password" \
        "$CONCORDKV_BASE" --id 1 --listen-peer 127.0.0.1:7379 --password-file /password
    ok timeout 60 sh -c "{ docker kill -s TERM $project >&2 && echo sesame-sesame; } >password"
    ok timeout 60 docker wait "$project"
    said_only 0
    ok docker rm "$project"
}

# The tutorial's test runs scripts/failover.
test_readme_works_without_noise() {
    block=$(sed -n '/^## Run a cluster/,/^\$ scripts.failover/s/^\$ //p' README.md | sed '$d')
    at_terminal "$block"
    said '^OK$'
    said 'hello$'
    alias=$(echo "$block" | grep '^alias ')
    at_terminal "$alias" 'printf piped | concordctl put greeting --value-file -' \
        'concordctl get greeting' 'concordctl get greeting | cat'
    said_only "$(printf 'OK\npiped\npiped')"
    code=0
    scripts/cluster cli get >reply 2>out || code=$?
    [ "$code" = 2 ] || fail "the exit code of a wrong usage is $code"
    [ ! -s reply ] || fail "an error is on stdout"
    said '^concordctl'
    ! grep -qE '^(ERROR: )?2$|cli.run' out || fail "Compose has added lines"
}

test_results_belong_to_the_user() {
    ok sh -c "$(grep -m 1 '^    .*cli .*--out results' docs/MEASURING.md) --duration 1 --keys 10"
    ok stat -c %u results results/report.json
    said_only "$(id -u && id -u)"
}

test_new_folder_finds_the_data() (
    unset COMPOSE_PROJECT_NAME
    ok scripts/cluster cli get greeting
    mkdir "../$project-next" && cp -r scripts docker-compose.yml "../$project-next"
    cd "../$project-next"
    for verb in up cli salvage; do
        refused scripts/cluster "$verb"
        said "empty cluster: echo COMPOSE_PROJECT_NAME=$project-next >>.env"
    done
    [ -z "$(docker volume ls -q -f "name=$project-next")" ] || fail "it has created volumes"
    ok sh -c "$(sed -n "s/.* ${project}_node\*: //p" out)"
    ok scripts/cluster cli get greeting
    said_only piped
)

# As UTC, the present time of Panama is five hours before the first write.
test_local_time_has_the_users_zone() {
    set -- inspect log /nodes/1 --until "$(TZ=EST5 date '+%F %T')"
    ok env TZ=America/Panama scripts/cluster cli "$@"
    said greeting
    printf 'TZif2\nEST5\n' >zone
    ok env "TZ=:$PWD/zone" scripts/cluster cli "$@"
    said greeting
    rm zone
    refused env -u TZ sh -c '. scripts/internal/compose.sh && compose run --rm -T cli "$@"' sh "$@"
    said 'add an offset'
    refused docker run --rm --entrypoint concordctl "$CONCORDKV_BASE" "$@"
    said 'add an offset'
}

test_up_waits_for_the_backup() (
    [ "$COMPOSE" != docker-compose ] || exit 0 # it has no --wait
    export COMPOSE_FILE=docker-compose.yml:docker-compose.override.yml:docker-compose.backup.yml
    ok compose up -d --wait
    ok compose rm -sf backup
)

test_down_deletes_the_volumes_or_fails() {
    ok compose run -d --rm cli stats --watch
    ok docker create --name "$project" -v "${project}_node3:/held" "$CONCORDKV_BASE"
    refused scripts/cluster down -v
    said "${project}_node3"
    ok docker rm "$project"
    [ -z "$(own ps -a)" ] || fail "a container is left"
    ok scripts/cluster down -v
    [ -z "$(own volume ls)" ] || fail "a volume is left"
}

for name in clone_with_crlf_keeps_the_scripts image_takes_no_modes_from_the_tree \
    stop_during_the_start_is_not_lost plain_up_builds_one_image readme_works_without_noise \
    results_belong_to_the_user new_folder_finds_the_data local_time_has_the_users_zone \
    up_waits_for_the_backup down_deletes_the_volumes_or_fails; do
    "test_$name"
    echo "   ok: $name"
done
