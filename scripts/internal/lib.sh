# Sourced by scripts/* and scripts/internal/*. Changes to the root of the tree, ROOT, and
# defines colored messages and numbered steps.
ROOT=$(CDPATH='' cd -- "$(dirname -- "$0")" && cd "${PWD%/internal}/.." && pwd)
cd "$ROOT" || exit 1

if [ -t 1 ] && [ -z "${NO_COLOR:-}" ]; then
    BOLD=$(printf '\033[1m') GREEN=$(printf '\033[32m')
    RED=$(printf '\033[31m') PLAIN=$(printf '\033[0m')
else
    BOLD='' GREEN='' RED='' PLAIN=''
fi

N_STEP=0
step() {
    N_STEP=$((N_STEP + 1))
    printf '\n%s%d. %s%s\n' "$BOLD" "$N_STEP" "$*" "$PLAIN"
}

say() { printf '   %s\n' "$*"; }

good() { printf '   %s%s%s\n' "$GREEN" "$*" "$PLAIN"; }

die() {
    printf '%s%s: %s%s\n' "$RED" "$(basename -- "$0")" "$*" "$PLAIN" >&2
    exit 1
}

# Print the comment at the head of the script, and exit.
show_help() {
    sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "scripts/${0##*/}"
    exit
}

# require_seed NAME VALUE: the shell must be able to calculate with the value.
require_seed() {
    printf '%s\n' "$2" | grep -qxE '0|[1-9][0-9]{0,17}' ||
        die "$1 is '$2'; give a number of at most 18 digits, without leading zeros"
}

have() { command -v "$1" >/dev/null 2>&1; }

# await_apt COMMAND...: run a command that calls apt-get, and show its output only if
# it fails. Retry for 10 minutes while apt is locked, as it is by the updates of a new
# machine. The option DPkg::Lock::Timeout would not cover `apt-get update`.
await_apt() (
    export LC_ALL=C
    for try in $(seq 60); do
        output=$("$@" 2>&1) && return
        case $output in *'Could not get lock'*) ;; *) break ;; esac
        [ "$try" != 1 ] || say "another program uses apt; waiting up to 10 minutes"
        sleep 10
    done
    printf '%s\n' "$output" >&2
    return 1
)

# release_commit: print the commit of the last release.
release_commit() {
    commit=$(cat "$(printf '%s\n' tests/releases/*/commit | sort -V | tail -n 1)")
    git rev-parse -q --verify "$commit^{commit}" ||
        die "cannot find the release $commit in git; run 'git fetch --unshallow'"
}

# build_commit COMMIT DIRECTORY [option of `cmake --build`]...: put the sources of
# a commit into DIRECTORY, and build them without tests in DIRECTORY/build.
build_commit() (
    tree=$2
    mkdir -p "$tree"
    git archive "$1" | tar -x -C "$tree"
    shift 2
    cmake -S "$tree" -B "$tree/build" -G Ninja --no-warn-unused-cli \
        -DBUILD_TESTING=OFF -DCONCORDKV_TESTS=OFF >/dev/null
    cmake --build "$tree/build" -j "${JOBS:-$(nproc)}" "$@" -- --quiet
)

# Let malloc keep its memory, in large pages, in the programs that this script starts.
# Page faults can otherwise take half of the time of a linker or linter.
use_large_pages() {
    export GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864
}

# Options of programs that are built with sanitizers.
export ASAN_OPTIONS='detect_stack_use_after_return=1'
export UBSAN_OPTIONS='print_stacktrace=1:halt_on_error=1'
export TSAN_OPTIONS='halt_on_error=1:second_deadlock_stack=1'

# The prefix of commands that need root: empty, sudo, or `none`.
if [ "$(id -u)" = 0 ]; then
    SUDO=''
elif have sudo; then
    SUDO=sudo
else
    SUDO=none
fi
