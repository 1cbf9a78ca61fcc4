#!/bin/sh
# Tests `scripts/cluster salvage`, `restore` and `roll` with the image CONCORDKV_IMAGE, in a copy
# of the scripts. scripts/compose-check runs it. Arguments: names of cases; by default all.
set -eu
root=$(cd "$(dirname -- "$0")/../../.." && pwd)
. "$root/scripts/internal/compose.sh"
: "${CONCORDKV_IMAGE:?}"
dir=$(mktemp -d)
cd "$dir"
cp -r "$root/scripts" "$root"/docker-compose.*.yml .
# No script reads the result of a health check, and each one starts a process in a container.
sed '/^    ports:/d; /^      - 127.0.0.1:/d
    s/^x-node.*/&\n  healthcheck: {disable: true}/
    s/^x-environment.*/&\n  CONCORDKV_ELECTION_TIMEOUT_MS: 1000/' \
    "$root/docker-compose.yml" >docker-compose.yml
unset COMPOSE_FILE CONCORDKV_FILES CONCORDKV_NODE_FLAGS
export COMPOSE_PROJECT_NAME="concordkv-recovery-$$"
exec </dev/null

as_root() { docker run --rm -u 0 -v "$PWD:/w" -w /w --entrypoint env "$CONCORDKV_IMAGE" "$@"; }
finish() {
    compose down -v -t 0 --remove-orphans || :
    # Compose 5 keeps the volumes that no service uses.
    for n in 1 2 3; do docker volume rm "${COMPOSE_PROJECT_NAME}_node$n" || :; done
} >/dev/null 2>&1
trap 'finish; as_root rm -rf data; rm -rf "$dir"' EXIT
trap 'exit 1' INT TERM

fail() { cat out && echo "FAILED: $*" && exit 1; }
ok() { "$@" >out 2>&1 || fail "$*"; }
said() { grep -q "$1" out || fail "the output lacks '$1'"; }
refused() { ! "$@" >out 2>&1 || fail "$* has succeeded"; }
containers() { docker ps -q -f "label=com.docker.compose.project=$COMPOSE_PROJECT_NAME" "$@"; }
node() { containers -a -f "label=com.docker.compose.service=node$1"; }
ctl() { docker exec "$(node "${at:-1}")" concordctl --timeout 60 "$@"; }
starts() { containers | sort | xargs docker inspect -f '{{.State.StartedAt}}'; }

lose() {
    for n; do
        ok docker rm -f "$(node "$n")"
        ok docker volume rm "${COMPOSE_PROJECT_NAME}_node$n"
    done
}

n_writes=0
write() {
    n_writes=$((n_writes + 1))
    ok ctl put "key$n_writes" value
}

# Expect three healthy voters with all writes, and the gateway. Then write again.
expect_all() {
    [ "$(ctl exec DBSIZE)" = "$n_writes" ] || fail "a write is lost"
    [ "$(ctl member list | grep -cE 'leader|voter')" = 3 ] || fail "a node is no voter"
    [ "$(containers | wc -l)" = 4 ] || fail "a service is stopped"
    write
    ok ctl wait-healthy --nodes 3 --same-hash
}

# interrupt_at WORDS [VERB SIGNAL]: signal a command, by default kill a salvage, when it is about
# to call Compose with these words.
interrupt_at() {
    cat >>scripts/internal/compose.sh <<END
compose() { case "\$*" in *'$1'*) echo 'test: killed' && kill -${3:-KILL} \$\$ ;; esac; \$COMPOSE "\$@"; }
END
    refused scripts/cluster "${2:-salvage}"
    said 'test: killed'
    cp "$root/scripts/internal/compose.sh" scripts/internal
}

test_survivor_1() {
    ok compose run --rm -T cli backup backups
    ok ctl wait-healthy --nodes 3 --same-hash
    lose 2 3
    ok docker kill "$(node 1)"
    ok scripts/cluster salvage
    said 'the backup has no later write'
    said 'into node1'
    docker exec "$(node 1)" test ! -e damaged-1 || fail "the old files still take space"
    ok tar -tf "$(grep -om 1 'backups-[^ ]*' out)/nodes.tar.gz" ./1/hardstate.0
    expect_all
    before=$(starts)
    ok scripts/cluster salvage
    [ "$(starts)" = "$before" ] || fail "the repetition has restarted a service"
}

# Node 3 cannot start, but only it has the last write.
test_survivor_2_interrupted() {
    ok docker stop "$(node 2)"
    write
    ok docker kill "$(node 3)"
    lose 1
    ok compose run --rm -T --entrypoint rm cli /nodes/3/identity
    interrupt_at -delete
    said 'into node2'
    rm -rf backups # of the cluster before the last salvage
    interrupt_at 'member promote'
    # As after an interruption between two commands of that call.
    at=2
    ok ctl member add node1:7379
    write
    at=1
    ok scripts/cluster salvage
}

test_survivor_3() {
    lose 1 2
    ok compose up -d --no-build
    refused docker exec "$(node "${at:-1}")" concordctl wait-healthy --timeout 5
    said "'scripts/cluster salvage'"
    refused scripts/cluster salvage 1
    said 'node1 has no data'
    # As after the first step of `concordctl salvage`.
    ok docker exec "$(node 3)" mkdir salvaging
    ok scripts/cluster salvage
    said 'with data: 3$'
    said 'into node3'
}

test_stopped_majority_is_kept() {
    lose 1
    ok docker kill "$(node 2)" "$(node 3)"
    ok scripts/cluster salvage
    said 'its data stay'
}

test_roll() {
    before=$(starts)
    echo CONCORDKV_NODE_FLAGS=--sync sometimes >.env
    for _ in first repeated; do
        refused scripts/cluster roll
        said 'node1.*sometimes'
        said 'node1 has not become healthy'
        [ "$(starts | grep -cxF "$before")" = 3 ] || fail "not exactly one service has stopped"
    done
    at=2 && write && at=1
    echo CONCORDKV_NODE_FLAGS=--slowlog-max-len 77 >.env
    interrupt_at '--no-build node2' roll TERM
    said 'the roll is incomplete'
    ok scripts/cluster roll
    for n in 1 2 3; do
        ok ctl exec --direct --endpoints "node$n:6379" CONFIG GET slowlog-max-len
        said 77
    done
    [ "$(starts | grep -cxF "$before")" = 1 ] || fail "not exactly the gateway has kept running"
}

# recipe PAGE PATTERN: run these lines of the manual.
recipe() { ok sh -ec "$(grep -E "$2" "$root/docs/$1.md")"; }

await_backup() {
    for _ in $(seq 15); do
        compose run --rm -T cli export keys.rdb --from-backup backups >out 2>&1 || :
        ! grep -q "exported $n_writes " out || return 0
        sleep 1
    done
    fail "the backup lacks the last write"
}

# Run a salvage at a terminal, and type Ctrl-C at its question.
interrupt_question() {
    for _ in $(seq 300); do
        ! grep -qE 'Type yes|cluster-salvage:|Salvage the data' out || { printf '\003' && break; }
        sleep 1
    done | env --default-signal=INT script -qec 'exec scripts/cluster salvage' /dev/null
}

# Follow the advice for the running backup. The other tests continue in the new folder.
move_to_new_folder() {
    chain=$(ls -d backups/history-*/chain-*)
    mkdir new
    cp -r .env scripts docker-compose*.yml new
    cd new
    before=$(starts)
    for verb in salvage roll; do
        refused scripts/cluster "$verb"
        said 'the backups are in another folder'
    done
    [ "$(starts)" = "$before" ] || fail "a refusal has restarted a service"
    ok sh -c "$(tail -n 1 out)"
    ok scripts/cluster roll
    write
    await_backup
    ok test -d "$chain"
}

# The backup outlives a new folder and the recipe of TLS, and then gets a write that the
# survivor lacks.
test_backup_is_later() {
    echo CONCORDKV_FOLLOW_OPTIONS=--every=1s >>.env
    recipe CONTAINERS '^echo .*backup.yml'
    ok compose up -d --no-build
    await_backup
    move_to_new_folder
    recipe TLS '^(scripts/certificates|\(cd secrets|echo) '
    ok compose up -d --no-build
    ok ctl wait-healthy --nodes 3 --same-hash
    ok docker stop "$(node 3)"
    write
    await_backup
    ok compose stop backup
    lose 1 2
    refused scripts/cluster salvage
    said "later writes.* has $n_writes keys.* keep $((n_writes - 1));"
    restore=$(grep -o 'scripts/cluster restore .*' out)
    refused interrupt_question
    said 'Type yes'
    said 'the data are unchanged'
    docker exec "$(node 3)" test ! -e damaged-1 || fail "the refusal has changed the survivor"
    ok scripts/cluster salvage --ignore-backup
    refused ctl get "key$n_writes"
    ok sh -c "$restore"
    ok compose rm -sf backup
    sed -i /backup.yml/d .env
    rm -r backups
}

test_folders_of_the_host() {
    ok compose run --rm -T cli backup backups
    ok compose down -v -t 0
    sed -i 's|\["\(node[123]:/var/lib\)|["./data/\1|' docker-compose.yml
    refused compose run --rm -T node1
    said 'uid 999'
    refused scripts/cluster restore backups
    said 'uid 999; nothing has changed'
    ok as_root install -d -o 999 data/node1 data/node2 data/node3
    ok compose up -d --no-build
    before=$(starts)
    refused scripts/cluster restore backups
    said 'as /nodes/1; nothing has changed'
    refused scripts/cluster salvage
    said 'as /nodes/1; nothing has changed'
    [ "$(starts)" = "$before" ] || fail "a refusal has stopped a service"
    sed -i 's|- \(node[123]:/nodes\)|- ./data/\1|' docker-compose.yml
    ok scripts/cluster restore backups
}

test_restore_is_undone() {
    ok compose run --rm -T cli backup earlier
    expect_all
    ok scripts/cluster restore earlier
    old=$(grep -om 1 'backups-[^ ]*' out)
    refused ctl get "key$n_writes"
    ok tar -xzf "$old/nodes.tar.gz" -C "$old"
    ok scripts/cluster restore "$old/1"
}

[ $# -gt 0 ] || set -- survivor_1 survivor_2_interrupted survivor_3 stopped_majority_is_kept \
    restore_is_undone roll backup_is_later folders_of_the_host
ok compose up -d --no-build
ok ctl wait-healthy --nodes 3
expect_all
for name; do
    "test_$name"
    expect_all
    echo "   ok: $name"
done
