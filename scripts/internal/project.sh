# Sourced by scripts/cluster. Compose finds containers and volumes by the name of their
# project, which is that of the folder unless COMPOSE_PROJECT_NAME is set.
# shellcheck shell=sh

PROJECT_LABEL=com.docker.compose.project

# Compose 1 prints no name.
project_name() { compose config 2>/dev/null | sed -n 's/^name: "\{0,1\}\([^"]*\).*/\1/p'; }

# Exit if this project has no volumes but another one has, unless the user has named the project.
# After a move to a new folder, the old ports would otherwise serve an empty database.
project_check_volumes() {
    [ -z "${COMPOSE_PROJECT_NAME:-}" ] || return 0
    ! grep -qsE '^ *(export +)?COMPOSE_PROJECT_NAME *= *["'\'']?[[:alnum:]$]' .env || return 0
    projects=$(docker volume ls --filter "label=$PROJECT_LABEL" --format \
        "{{.Label \"com.docker.compose.volume\"}} {{.Label \"$PROJECT_LABEL\"}}") || exit 1
    projects=$(echo "$projects" | sed -n 's/^node[123] //p' | sort -u)
    [ -n "$projects" ] || return 0
    own=$(project_name)
    [ -n "$own" ] ||
        own=$(basename "$(pwd -P)" | LC_ALL=C tr '[:upper:]' '[:lower:]' | LC_ALL=C tr -cd 'a-z0-9_-')
    ! echo "$projects" | grep -qxF -- "$own" || return 0
    choices=$(for project in $projects; do
        say "to use the volumes ${project}_node*: echo COMPOSE_PROJECT_NAME=$project >>.env"
    done)
    die "this folder has no volumes, but another one has left some; choose, and retry:
$choices
$(say "to begin an empty cluster: echo COMPOSE_PROJECT_NAME=$own >>.env")"
}

# `compose down` as in Compose 1. Later versions leave the containers of `compose run`,
# and succeed although a volume is in use and stays.
project_down() {
    own=$(project_name)
    if [ -n "$own" ]; then
        for id in $(docker ps -aq --filter "label=$PROJECT_LABEL=$own" \
            --filter label=com.docker.compose.oneoff=True); do
            docker stop "$id" >/dev/null 2>&1 || :
            # After --rm, the engine may be removing it already.
            docker rm -fv "$id" >/dev/null 2>&1 || :
        done
    fi
    compose down "$@"
    case " $* " in *' -v '* | *' --volumes '*) ;; *) return 0 ;; esac
    for id in ${own:+$(docker volume ls -q --filter "label=$PROJECT_LABEL=$own")}; do
        [ -z "$(docker ps -aq --filter "volume=$id")" ] ||
            die "cannot delete the volume $id; remove the containers that use it, and retry:" \
                "$(docker ps -a --filter "volume=$id" --format '{{.Names}}' | xargs)"
    done
}

# Print the folder of the host that the container $1 has as /files.
project_files() {
    docker inspect -f '{{range .Mounts}}{{if eq .Destination "/files"}}{{.Source}}{{end}}{{end}}' "$1"
}

# Exit if the backups of this project are in another folder. A recreated service would begin
# again, so that no restore reaches an earlier time.
project_check_backups() {
    backup=$(compose ps -a -q backup 2>/dev/null </dev/null | sed 1q)
    [ -n "$backup" ] || return 0
    old=$(project_files "$backup")
    [ -d "$old/backups" ] || return 0
    # Only Compose knows the value of CONCORDKV_FILES.
    probe=$(compose run -d --no-deps --entrypoint true cli 2>/dev/null </dev/null) ||
        die "cannot run the cli service; to see why, run: $COMPOSE run --rm cli"
    new=$(project_files "$probe")
    docker rm -fv "$probe" >/dev/null
    [ "$(cd "$old" && pwd -P)" != "$(cd "$new" && pwd -P)" ] || return 0
    [ ! -e "$new/backups" ] || say "first rename $new/backups, which is not the running backup" >&2
    die "the backups are in another folder; nothing has changed; move them, and retry:
$(say "$COMPOSE stop backup && mv '$old/backups' '$new'")"
}
