#!/bin/sh
# The manual pages are valid mdoc, and completion works in bash, zsh and fish.
# Argument: the build.
set -eu
pages=$1/cli/pages
PATH=$1/bin:$PATH
export PATH
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
for tool in mandoc bash zsh fish; do
    command -v "$tool" >/dev/null || { echo "$tool is missing" && exit 1; }
done

mandoc -T lint -W warning "$pages/concordctl.1" "$pages/concordkv.8" \
    "$pages/concordkv-bench.1" "$pages/concordkv-check.1" "$pages/concordkv-gateway.8"
grep -q '^\.Ss local restart$' "$pages/concordctl.1"
[ "$(grep -c 'client addresses or redis' "$pages/concordctl.1")" = 1 ]
grep -q '^\.It .*data\\-dir' "$pages/concordkv.8"
grep -q '^\.It .*unix\\-socket' "$pages/concordkv-gateway.8"
for page in concordkv.8 concordkv-gateway.8 concordkv-bench.1 concordkv-check.1; do
    grep -q '^\.Sh EXIT STATUS$' "$pages/$page"
done

# Each script prints the candidates for the last argument.
cat >"$dir/bash" <<'END'
source "$PAGES/concordctl"
COMP_WORDS=(concordctl "$@") COMP_CWORD=$#
compopt() { echo FILES; }
_concordctl
[ ${#COMPREPLY[@]} = 0 ] || printf '%s\n' "${COMPREPLY[@]}"
END
cat >"$dir/zsh" <<'END'
compdef() { :; }
_describe() { local -a all; all=(${(P)2}); print -l -- ${all%%:*}; }
_files() { echo FILES; }
source "$PAGES/_concordctl"
words=(concordctl "$@") CURRENT=$(($# + 1))
_concordctl
END
cat >"$dir/fish" <<'END'
source "$PAGES/concordctl.fish"
function __fish_complete_path; echo FILES; end
complete -C "concordctl $argv" | string replace -r '\t.*' ''
END

n=0
check() { # candidates, then words
    wanted=$1
    shift
    for shell in bash zsh fish; do
        got=$(HOME=$dir PAGES=$pages $shell "$dir/$shell" "$@" | tr '\n' ' ')
        [ "${got% }" = "$wanted" ] || {
            echo "$shell: $*: '$got' instead of '$wanted'"
            exit 1
        }
        n=$((n + 1))
    done
}
check 'leader local lock log' l
check 'restart resume' local re
check '--hash --help' status --h
check 'json table' status --output ''
check FILES import ''
check '' get ''
echo "$n completions succeeded"
