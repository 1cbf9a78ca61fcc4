#!/bin/sh
# Runs in a container of scripts/release-check: the archive and the image for another
# processor each serve a write, with no other files than their own.
# Arguments: the beginning of their paths, the processor.
set -eu
mkdir /tmp/archive /tmp/image
tar -C /tmp/archive --strip-components 1 -xzf "$1-linux-$2.tar.gz"
tar -Oxzf "$1-image-$2.tar.gz" layer.tar | tar -C /tmp/image -x
QEMU=/usr/bin/qemu-$(dpkg-architecture -a"$2" -qDEB_HOST_GNU_CPU 2>/dev/null)

run() ( # program, arguments
    program=$1
    shift
    [ "$kind" = archive ] || exec chroot /tmp/image /qemu "/usr/bin/$program" "$@"
    exec chroot /tmp/archive /qemu "/bin/.$program" --library-path /lib "/lib/programs/$program" "$@"
)

port=7000
for kind in archive image; do
    port=$((port + 1))
    cp "$QEMU" "/tmp/$kind/qemu"
    run concordkv --id 1 --data-dir /data --segment-bytes 1m --log-level error \
        --listen-client "127.0.0.1:$port" --listen-peer "127.0.0.1:1$port" &
    run concordctl wait-healthy --endpoints "127.0.0.1:$port" --timeout 60
    run concordctl put greeting hello --endpoints "127.0.0.1:$port"
    run concordkv-gateway --version
    run concordkv-bench --help >/dev/null
done
