#!/bin/sh
# The jobs of .github/workflows have what their scripts need. A developer's machine
# has more programs and the whole history, so no other test shows that.
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
fail() { echo "$*" && exit 1; }

# One file for each job, without comments.
awk -v dir="$dir" 'FNR == 1 { job = ""; in_jobs = 0; file = FILENAME; sub(/.*\//, "", file) }
    in_jobs && /^  [a-z-]+:$/ { job = dir "/" file ":" substr($1, 1, length($1) - 1) }
    /^jobs:/ { in_jobs = 1 }
    job != "" { sub(/(^| )#.*/, ""); print >job }' .github/workflows/*.yml

# The programs without which a script exits.
demands() { sed -nE 's/^have ([a-z-]+) \|\| die.*/\1/p; s/^for program in (.*); do$/\1/p' "$1"; }

n_demands=0
for job in "$dir"/*.yml:*; do
    scripts=$(grep -v 'sed -n' "$job" | grep -oE 'scripts/[a-z-]+' | sort -u)
    for program in $(for script in $scripts; do [ -d "$script" ] || demands "$script"; done); do
        case $program in
        go) step=actions/setup-go ;;
        helm) step='go install .*/helm@' ;;
        promtool) step='install .*prometheus' ;;
        redis-cli) step='install .*redis-tools' ;;
        *) step="install .*$program" ;;
        esac
        grep -q "$step" "$job" || fail "${job##*/} does not install $program"
        n_demands=$((n_demands + 1))
    done
    ! grep -qE 'scripts/check (long|.*(upgrade|deployment))' "$job" || grep -q 'fetch-depth: 0' "$job" ||
        fail "${job##*/} builds the last release, so it needs 'fetch-depth: 0'"
done
[ "$n_demands" -ge 4 ] || fail "found only $n_demands programs that the scripts demand"

# scripts/build-release gives these lines to an empty image, which has no user and no shell.
awk '/^LABEL concordkv.image=(node|dropin)/ { n++; is_in = 1 } /^$/ { is_in = has_user = 0 }
    is_in && (/^(RUN|COPY|ADD) / || has_user && /^WORKDIR /) { print; n = -9 }
    is_in && /^USER / { has_user = 1 }
    END { exit n != 2 }' Dockerfile || fail 'BuildKit cannot give the settings to an empty image'
