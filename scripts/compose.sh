# Sourced by the scripts that use docker-compose.yml. COMPOSE is `docker compose`
# if docker has this command, else docker-compose.
COMPOSE=docker-compose
! docker compose version >/dev/null 2>&1 || COMPOSE='docker compose'

compose() { $COMPOSE "$@"; }

# Print why no container can be started; nothing if one can.
engine_missing() {
    if ! have docker; then
        printf 'docker is not installed\n'
    elif ! timeout 30 docker info >/dev/null 2>&1; then
        printf 'the docker daemon does not answer\n'
    fi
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

# End unless containers of docker-compose.yml can run; Compose is installed if it
# is missing.
compose_require() {
    why=$(engine_missing)
    [ -z "$why" ] || die "$why"
    if ! compose version >/dev/null 2>&1; then
        scripts/install-deps compose
        COMPOSE=docker-compose
    fi
}

# Reduce the output of `compose build`, classic or BuildKit, to a line for each
# slow step and for each tenth of the compilation.
build_progress() {
    begin=$(date +%s) shown=''
    while IFS= read -r line; do
        case $line in
        *'RUN scripts/install-deps'*) now='installing the compiler' ;;
        *'RUN cmake'*) now='compiling' ;;
        *'RUN apt-get'*) now='installing the libraries' ;;
        *'['[0-9]*/[0-9]*'] Building '*)
            count=${line%%] Building *}
            count=${count##*[}
            now="compiling, $((${count%/*} * 10 / ${count#*/} * 10))%"
            [ "$now" != 'compiling, 0%' ] || continue
            ;;
        *) continue ;;
        esac
        [ "$now" = "$shown" ] || say "$(($(date +%s) - begin)) s: $now"
        shown=$now
    done
}
