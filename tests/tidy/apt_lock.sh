#!/bin/sh
# The set-up waits while apt is locked, but not forever, and not after other errors.
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
ln -s /bin/true "$dir/sleep"
cat >"$dir/mock" <<'END'
echo >>"$0.calls"
[ "$(wc -l <"$0.calls")" -gt "$1" ] || { echo "E: $2" >&2 && exit 100; }
END

expect() { # failures of the mock, its message, wanted exit code, wanted calls
    : >"$dir/mock.calls"
    code=0
    PATH=$dir:$PATH sh -ec '. scripts/internal/lib.sh; await_apt "$@"' scripts/install-deps \
        sh "$dir/mock" "$1" "$2" || code=$?
    [ "$code $(wc -l <"$dir/mock.calls")" = "$3 $4" ]
}
expect 2 'Could not get lock /var/lib/apt/lists/lock' 0 3
expect 2 'Unable to locate package' 1 1
expect 999 'Could not get lock /var/lib/dpkg/lock-frontend' 1 60
