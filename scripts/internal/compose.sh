# Sourced by the scripts that use docker-compose.yml. COMPOSE is `docker compose`
# if docker has this command, else docker-compose.
find_compose() {
    COMPOSE=docker-compose
    ! docker compose version >/dev/null 2>&1 || COMPOSE='docker compose'
}
find_compose

compose() { $COMPOSE "$@"; }

# `compose run --rm` without the progress messages of Compose. Version 1 has no setting for
# that, and also prints the exit code of a failure, so its stderr is filtered.
compose_run() {
    if [ "$COMPOSE" != docker-compose ]; then
        COMPOSE_PROGRESS=quiet $COMPOSE run --rm "$@"
        return
    fi
    { (
        trap : INT
        code=0
        docker-compose run --rm "$@" 2>&1 >&3 3>&- || code=$?
        echo "compose_exit=$code"
    ) | drop_compose_messages >&2; } 3>&1
}

# Copy lines up to compose_exit=CODE, and exit with that code.
drop_compose_messages() (
    trap '' INT
    held='' # a number, which may be the exit code
    while IFS= read -r line; do
        [ -z "$held" ] || [ "$line" = "compose_exit=$held" ] || echo "$held"
        held=''
        case $line in
        *compose_exit=*) printf %s "${line%compose_exit=*}" && exit "${line##*=}" ;;
        'Creating '*_run*' ... '*) ;;
        '' | *[!0-9]*) printf '%s\n' "$line" ;;
        *) held=$line ;;
        esac
    done
    exit 1
)

# within SECONDS COMMAND...: run a command silently, with a time limit. macOS has no
# `timeout`.
within() (
    seconds=$1
    shift
    "$@" &
    job=$!
    (
        while [ $((seconds -= 1)) -ge 0 ]; do sleep 1; done
        kill -s KILL "$job"
    ) &
    trap 'kill $! || :' EXIT
    trap 'kill "$job"' INT TERM
    wait "$job" || exit 1
) >/dev/null 2>&1

# Print why no container can be started; nothing if one can.
engine_missing() {
    if ! have docker; then
        printf 'docker is not installed\n'
    elif ! within 30 docker info; then
        printf 'the docker daemon does not answer; start it, or use sudo or the group docker\n'
    fi
}

# Succeed if a script should build in a container: Docker is installed, and the packages of
# the build cannot be. It tries to install them. IN_CONTAINERS=yes or no overrides that.
# Arguments: the groups of scripts/install-deps that the script needs.
needs_containers() {
    case ${IN_CONTAINERS:-} in
    yes) return 0 ;;
    no) return 1 ;;
    '') ;;
    *) die "IN_CONTAINERS is '$IN_CONTAINERS'; give yes or no" ;;
    esac
    have docker || return 1
    have apt-get || return 0
    grep -qsx ID=debian /etc/os-release || pkg-config --atleast-version=0.22 raft 2>/dev/null ||
        return 0
    # Debian 12 and 13 have the other groups, which can be installed during the build.
    if [ "$SUDO" != none ] && grep -qsxE 'VERSION_CODENAME=(bookworm|trixie)' /etc/os-release; then
        set -- build
    fi
    ! scripts/install-deps "$@" && say "using Docker instead"
}

# As root, start an engine that is installed but not running.
engine_start() {
    if have dockerd && [ "$(id -u)" = 0 ] && [ -n "$(engine_missing)" ]; then
        service docker start >/dev/null 2>&1 || :
        tries=30
        while [ -n "$(engine_missing)" ] && [ "$tries" -gt 0 ]; do
            tries=$((tries - 1))
            sleep 1
        done
    fi
}

# End unless containers of docker-compose.yml can run; with apt, Compose is installed
# if it is missing.
compose_require() {
    why=$(engine_missing)
    [ -z "$why" ] || die "$why"
    # find_compose has tried the plugin.
    if [ "$COMPOSE" = docker-compose ] && ! compose version >/dev/null 2>&1; then
        have apt-get || die "Docker Compose is missing; install the compose plugin of Docker"
        scripts/install-deps compose
        find_compose
        compose version >/dev/null || die "$COMPOSE does not work; install the compose plugin of Docker"
    fi
}

# Give the metrics of the gateway any free port if they would need 8010, and another
# project has that. A range in docker-compose.yml would move the port at each restart.
compose_avoid_taken_port() {
    owner=$(docker ps --no-trunc --format '{{.ID}} {{.Ports}}' | grep ':8010->') || return 0
    if [ "${owner%% *}" != "$(compose ps -q gateway)" ] && compose config | grep -qw 8010; then
        say "another project has port 8010, so the metrics of the gateway get a free port"
        export CONCORDKV_HTTP_PORT_GATEWAY=0
    fi
}

# Give the cli service the user's time zone; Docker may run on another machine. A container
# cannot read a file of this one, so TZ gets the name of that file, or else the rule in its
# last line (RFC 8536, 3.3). Without a zone, concordctl refuses a local time.
compose_export_zone() {
    [ -n "${TZ+set}" ] || ! grep -qsE '^ *(export +)?TZ *=' .env || return 0
    zone=${TZ-/etc/localtime}
    zone=${zone#:}
    case $zone in /*) [ -f "$zone" ] || return 0 ;; *) return 0 ;; esac
    zone=$(readlink -f "$zone" 2>/dev/null || echo "$zone")
    case $zone in
    */zoneinfo/*) zone=${zone##*/zoneinfo/} && zone=${zone#posix/} ;;
    *) zone=$(tail -n 1 "$zone" | LC_ALL=C grep -ax '[A-Za-z<][A-Za-z0-9<>+:,./-]*') || return 0 ;;
    esac
    export TZ="$zone"
}

# Print the name of an image of the Debian $1: the official one or, without a registry,
# that of scripts/base-image.
debian_image() {
    if within 30 docker image inspect "debian:$1-slim" ||
        within 120 docker pull -q "debian:$1-slim"; then
        echo "debian:$1-slim"
    else
        say "cannot pull debian:$1-slim; using an image made on this machine" >&2
        scripts/base-image "$1-slim" >&2 && echo "concordkv-base:$1-slim"
    fi
}

# Reduce the output of `compose build`, classic or BuildKit, to a line for each
# slow step and for each tenth of the compilation.
build_progress() {
    begin=$(date +%s) shown=''
    while IFS= read -r line; do
        case $line in
        *'RUN '*/install-deps*) now='installing the compiler' ;;
        *'RUN '*/image-build*) now='compiling' ;;
        *'RUN apt-get'*) now='installing the libraries' ;;
        *'['[0-9]*/[0-9]*'] Building '*)
            count=${line%%] Building *}
            count=${count##*\[}
            now="compiling, $((${count%/*} * 10 / ${count#*/} * 10))%"
            [ "$now" != 'compiling, 0%' ] || continue
            ;;
        *) continue ;;
        esac
        [ "$now" = "$shown" ] || say "$(($(date +%s) - begin)) s: $now"
        shown=$now
    done
}
