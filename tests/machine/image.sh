#!/bin/sh
# Make the machine of vm.py in a folder: root.img, kernel and initrd. It has the Debian of
# this machine with its kernel, and what the given packages depend on. Does nothing if the
# folder is up to date. Needs root.
#
#   image.sh FOLDER PACKAGE.deb...
set -eu
HERE=$(dirname -- "$(realpath "$0")") OUT=$1
shift

libraries=$(for file in "$@"; do dpkg-deb -f "$file" Depends; done | tr , '\n' |
    awk '$1 !~ /concord/ { print $1 }' | sort -u | xargs)
stamp=$(echo "$libraries" | cat - "$0" "$HERE/agent.sh" | sha256sum)
[ "$(cat "$OUT/stamp" 2>/dev/null)" != "$stamp" ] || exit 0

echo 'making the machine, in a few minutes'
mkdir -p "$OUT" && cd "$OUT"
rm -rf --one-file-system stamp root root.img
apt-config dump | grep -E '^Acquire::(Check-|https?::Proxy )' >apt.conf || :
cat >prepare <<'END'
mkdir -p "$1/etc/initramfs-tools/conf.d"
printf 'MODULES=list\nRESUME=none\nCOMPRESSLEVEL=1\n' >"$1/etc/initramfs-tools/conf.d/small"
printf 'virtio_pci\nvirtio_blk\next4\n' >"$1/etc/initramfs-tools/modules"
END
# shellcheck disable=SC2016,SC2046 # the argument of a hook; a list of files
mmdebstrap --mode=root --variant=apt --aptopt=apt.conf --setup-hook='sh prepare "$1"' \
    --include="linux-image-cloud-amd64 systemd-sysv udev dbus dmsetup iproute2 procps
        openssl redis-tools prometheus $libraries" \
    --dpkgopt='path-exclude=/usr/share/locale/*' \
    '' root $(find /etc/apt -name '*.list' -o -name '*.sources') >image.log 2>&1 ||
    { tail -n 20 image.log && exit 1; }
mv root/boot/vmlinuz-* kernel
mv root/boot/initrd.img-* initrd

cd root
install "$HERE/agent.sh" usr/local/sbin/agent
cat >etc/systemd/system/agent.service <<END
[Service]
ExecStart=/usr/local/sbin/agent
Environment=DEBIAN_FRONTEND=noninteractive
Restart=always
RestartSec=1
[Unit]
StartLimitIntervalSec=0
[Install]
WantedBy=multi-user.target
END
chroot . sh -ec 'systemctl -q enable agent; systemctl -q disable prometheus
    systemctl -q mask getty.target apt-daily.timer apt-daily-upgrade.timer e2scrub_reap.service'
rm -rf etc/apt/sources.list etc/apt/sources.list.d/* etc/apt/apt.conf.d/99mmdebstrap etc/resolv.conf
echo kv3 >etc/hostname
echo '127.0.0.1 localhost' >etc/hosts
echo '/dev/vda / ext4 defaults 0 0' >etc/fstab
cd ..
mke2fs -q -t ext4 -E lazy_itable_init=0 -d root root.img 4G >/dev/null
rm -rf --one-file-system root prepare apt.conf
echo "$stamp" >stamp
