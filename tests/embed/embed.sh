#!/bin/sh
# Install the library into an empty prefix, then compile the programs of
# examples/persist outside the tree with the flags of docs/EMBEDDING.md, against
# the shared and the static library, and run them. Arguments: the build
# directory, then more compiler flags.
set -eu
build=$1
shift
source=$(cd "$(dirname "$0")/../.." && pwd)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cmake --install "$build" --prefix "$dir/prefix" >"$dir/log" || {
    cat "$dir/log"
    exit 1
}
! find "$dir/prefix" -name 'redis-*' -o -name 'valkey-*' | grep . ||
    { echo 'a file is installed under a name of Redis' && exit 1; }
lib=$(dirname "$(find "$dir/prefix" -name libconcordkv-persist.a)")
export PKG_CONFIG_PATH="$lib/pkgconfig"

# The libraries export the names of the API only, and the header declares them.
sort "$source/persist/symbols.txt" >"$dir/symbols"
nm -D --defined-only "$lib/libconcordkv-persist.so" | awk '{ print $3 }' |
    sort | diff "$dir/symbols" -
nm -g --defined-only "$lib/libconcordkv-persist.a" |
    awk 'NF == 3 { print $3 }' | sort | diff "$dir/symbols" -
grep -oE '\b(wal|snapshot|persist)_[a-z_]+\(' "$dir/prefix/include/kv_persist.h" |
    tr -d '(' | sort -u | diff "$dir/symbols" -
readelf -d "$lib/libconcordkv-persist.so" | grep -q 'soname.*persist\.so\.0'

cp -r "$source/examples/persist" "$dir/src"
n=0
cd "$dir/src"
for program in *.c; do
    for kind in shared static; do
        name=${program%.c}-$kind
        libs=$(pkg-config --libs concordkv-persist)
        [ $kind = shared ] || libs="$lib/libconcordkv-persist.a
            $(pkg-config --static --libs concordkv-persist |
            sed 's/-lconcordkv-persist//')"
        # shellcheck disable=SC2046,SC2086 # words
        gcc -Wall -Wextra -std=c99 -g -O2 -pthread -Werror "$@" "$program" \
            $(pkg-config --cflags concordkv-persist) $libs -o "$name"
        mkdir "$dir/run-$name"
        # A user runs the program next to its file, under the source's name.
        cp "$name" "$dir/run-$name/${program%.c}"
        (cd "$dir/run-$name" && LD_LIBRARY_PATH="$lib" "./${program%.c}") || {
            echo "$name failed"
            exit 1
        }
        # concordctl reads the library's files.
        if [ -d "$dir/run-$name/data" ]; then
            "$dir/prefix/bin/concordctl" inspect log "$dir/run-$name/data" \
                >"$dir/log"
            grep -q '\.seg .* open$' "$dir/log"
        fi
        case $name in
        first-*)
            "$dir/prefix/bin/concordctl" inspect log "$dir/run-$name/data" \
                --entries >"$dir/log"
            grep -q ' MOD "user:1" "Ada Lovelace"$' "$dir/log"
            grep -q ' DEL "user:2"$' "$dir/log"
            "$dir/prefix/bin/concordctl" inspect log "$dir/run-$name/data" \
                --entries --output json |
                grep -q '"operation":"SET","key":"user:2","value":"Grace"'
            ;;
        jobs-*)
            (cd "$dir/run-$name" && LD_LIBRARY_PATH="$lib" "$dir/src/$name") # replays
            "$dir/prefix/bin/concordctl" inspect log "$dir/run-$name/queue" \
                --entries >"$dir/log"
            grep -q ' BATCH SET .*; \.\.\. (100 operations)$' "$dir/log"
            grep -q ' BATCH DEL "[^"]*"; SET "[^"]*" "[^"]*"$' "$dir/log"
            "$dir/prefix/bin/concordctl" inspect log "$dir/run-$name/queue" \
                --entries --output json |
                grep -q '"operation":"BATCH","operations":\[{"operation":"DEL",'
            ;;
        compaction-*) "$dir/prefix/bin/concordctl" inspect snapshot \
            "$dir/run-$name/data" | grep -q '^base-.* 100 .* valid$' ;;
        snapshots-*) "$dir/prefix/bin/concordctl" inspect snapshot \
            "$dir/run-$name/counter" | grep -q '^delta-.* valid$' ;;
        esac
        n=$((n + 1))
    done
done
for std in c99 c11 gnu17; do # the header without a program
    echo '#include <kv_persist.h>' | gcc -x c -std=$std -Wall -Wextra -Wpedantic \
        -Werror -I"$dir/prefix/include" -fsyntax-only -
done
echo "$n programs compiled and run"
[ "$n" -ge 12 ]
