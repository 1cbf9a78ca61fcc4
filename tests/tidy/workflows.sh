#!/bin/sh
# The jobs of .github/workflows have what their scripts need. A developer's machine
# has more programs, a newer Go and the whole history, so no other test shows that.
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

# The Go of Debian 12 skips a newer module, and that is no pass. This mock vets all others.
cat >"$dir/go" <<'END'
#!/bin/sh
case $* in
'env GOVERSION') echo "$VERSION" ;;
'env GOMOD') realpath "$(ls go.mod ../go.mod 2>/dev/null)" ;;
*) [ "$VERSION" != go1.19.8 ] || [ "${PWD##*/}" != paced ] ;;
esac
END
chmod +x "$dir/go"
lints() { # version of Go, number of linters that pass
    CI=true VERSION=$1 PATH=$dir:$PATH scripts/lint bench/drivers/peers/paced/main.go \
        tests/porcupine/main.go >"$dir/out" 2>&1 || fail "the lint fails with $1: $(cat "$dir/out")"
    grep -qx "$2 passed, 0 failed" "$dir/out" || fail "not $2 passed with $1: $(cat "$dir/out")"
}
lints go1.24.4 1
lints go1.19.8 0
grep -q 'skipped bench/drivers/peers' "$dir/out" || fail 'the lint does not name what it skips'

# So what that Go skips must run on Debian 13.
for stage in lint exporter; do
    cat "$dir"/*.yml:* | grep -A 1 'suite: trixie' | grep -qE "scripts/check.* $stage\b" ||
        fail "no job on Debian 13 runs the stage $stage"
done
