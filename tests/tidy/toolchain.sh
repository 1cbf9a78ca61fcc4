#!/bin/sh
# The preset suits other systems: a new warning stops no build unless that is asked
# for, and libraft may be a shared library.
set -eu
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
ln -s "$(pkg-config --variable=libdir raft)/libraft.so" "$dir"
sed "s|^libdir=.*|libdir=$dir|" "$(pkg-config --variable=pcfiledir raft)/raft.pc" >"$dir/raft.pc"

configure() { # the value of CONCORDKV_WERROR
    CFLAGS='' CONCORDKV_WERROR=$1 PKG_CONFIG_PATH=$dir:${PKG_CONFIG_PATH:-} \
        cmake --preset release -B "$dir/build" -DBUILD_TESTING=OFF >/dev/null
}

configure yes
grep -qF "$dir/libraft.so" "$dir/build/build.ninja" || { echo 'libraft.so is not used' && exit 1; }
grep -q -- -Werror "$dir/build/build.ninja" || { echo 'CONCORDKV_WERROR has no effect' && exit 1; }
configure ''
! grep -m 1 -- -Werror "$dir/build/build.ninja"
