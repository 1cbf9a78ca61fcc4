#!/bin/sh
# Build the project in project/ with examples/persist/first.c in each way
# that docs/EMBEDDING.md names, with make and Ninja, gcc and clang, and run it.
# pkg-config knows only the library's own dependencies.
set -eu
source=$(cd "$(dirname "$0")/../.." && pwd)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
unset CFLAGS CMAKE_BUILD_TYPE

quiet() { "$@" >log 2>&1 || { cat log && echo "failed: $*" && exit 1; }; }

mkdir pkgconfig
for name in liblz4 libxxhash; do
    cp "$(pkg-config --variable=pcfiledir $name)/$name.pc" pkgconfig
done
export PKG_CONFIG_LIBDIR="$dir/pkgconfig" PKG_CONFIG_PATH=''

cp -r "$source/tests/embed/project" .
mkdir project/util
echo '#error a header of the parent hides that of the library' >project/util/err.h
cp "$source/examples/persist/first.c" project/program.c

use() { # way, generator, compiler, more options
    way=$1 generator=$2 compiler=$3
    shift 3
    quiet cmake -S project -B "$way" -G "$generator" -DCMAKE_C_COMPILER="$compiler" \
        -DWAY="$way" -DCMAKE_EXPORT_COMPILE_COMMANDS=ON "$@"
    # The static library first: no other target may have to build its objects.
    for kind in static shared; do
        quiet cmake --build "$way" -j 2 --target $kind
        mkdir "$way/run-$kind"
        (cd "$way/run-$kind" && "../$kind") | grep '^4 operations'
    done
    if readelf -d "$way/static" | grep concordkv ||
        grep '"command".*/\(shared\|static\)\.dir/' "$way/compile_commands.json" |
        grep -E -- ' -(W[^e]|O|std|D_GNU|UNDEBUG)'; then
        echo "$way: the program gets too much from the library" && exit 1
    fi
}

use subdirectory Ninja gcc -DSOURCE="$source"
quiet cmake --install subdirectory --prefix nothing
[ ! -e nothing ] || { echo 'the library is installed with its parent' && exit 1; }

mkdir repository
(cd "$source" && cp -r CMakeLists.txt util raftlog snapshot persist "$dir/repository")
quiet git -C repository init -b main
quiet git -C repository add .
quiet git -C repository -c user.name=test -c user.email=test@example.org \
    -c commit.gpgsign=false commit -m library
use fetch 'Unix Makefiles' clang -DSOURCE="$dir/repository"

quiet cmake -B fetch -S project -DCONCORDKV_INSTALL_LIBRARY=ON
quiet cmake --build fetch -j 2
quiet cmake --install fetch --prefix "$dir/installed"
# Programs that were linked with any release ask for this name.
readelf -d "$(find installed -name libconcordkv-persist.so)" | grep 'SONAME.*persist\.so\.0]'
mv installed moved
use package Ninja gcc -DCMAKE_PREFIX_PATH="$dir/moved"

quiet cmake -S "$source" -B library -DCONCORDKV_PROGRAMS=OFF
