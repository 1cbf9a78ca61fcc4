# Sourced by the tests in shell.
# shellcheck shell=sh

# show_logs FILE...: after a failure, print the last lines of server logs, and keep copies.
show_logs() {
    tail -n 20 "$@" 2>/dev/null || :
    kept=$(mktemp -d -t concordkv-logs-XXXXXX) || return 0
    cp --parents "$@" "$kept" 2>/dev/null || :
    echo "the logs remain in $kept"
}
