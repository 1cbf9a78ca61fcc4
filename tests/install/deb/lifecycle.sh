#!/bin/sh
# The packages from installation to purge. Runs in the container of
# scripts/deb-check.
set -eu
fail() { echo "failed: $*" >&2 && exit 1; }
[ "${container:-}" = docker ] && cd /packages || fail 'run scripts/deb-check'
export CONCORDKV_ENDPOINTS=127.0.0.1:6379

apt() {
    apt-get -qy --no-install-recommends "$@" >/tmp/apt.log 2>&1 ||
        { cat /tmp/apt.log && fail "apt-get $1"; }
}
show() { systemctl show concordkv -P "$1"; }
expect() { [ "$(show "$1")" = "$2" ] || fail "$1 is $(show "$1"), not $2"; }
await() {
    for _ in $(seq 150); do [ "$(show "$1")" != "$2" ] && sleep 0.2 || break; done
    expect "$@"
}
has_key() {
    concordctl wait-healthy --timeout 30 >/dev/null
    [ "$(concordctl get key)" = value ] || fail 'the key is lost'
}
# Install the node's package again, with a higher version.
upgrade() {
    dpkg-deb -R concordkv_*.deb "/tmp/next$1"
    sed -i "/^Version:/s/\$/.$1/" "/tmp/next$1/DEBIAN/control"
    dpkg-deb -Znone -b "/tmp/next$1" >/dev/null
    apt install "/tmp/next$1.deb"
}

echo 'install: nothing starts'
apt update
apt install ./*.deb gcc libc6-dev pkgconf redis-tools
expect ActiveState inactive
expect UnitFileState disabled
[ "$(stat -c %U:%G:%a /etc/concordkv)" = root:concordkv:750 ] || fail /etc/concordkv
(cd /usr/share && ls man/man8/concordkv.8.gz man/man1/concordctl.1.gz \
    bash-completion/completions/concordctl zsh/vendor-completions/_concordctl \
    fish/vendor_completions.d/concordctl.fish >/dev/null)
systemd-analyze verify --man=no concordkv.service concordkv-backup.timer concordkv-follow.service
[ "$(systemctl is-enabled concordkv-backup.timer)" = disabled ] || fail 'the timer is on'
systemd-analyze security --threshold=20 concordkv >/tmp/security
tail -n 1 /tmp/security

echo 'library: a program links, and has the version of the package'
printf '#include <stdio.h>\n#include <kv_persist.h>\n%s\n' \
    'int main(void) { puts(persist_version()); }' >/tmp/version.c
# shellcheck disable=SC2046 # words
gcc -o /tmp/version /tmp/version.c $(pkgconf --cflags --libs concordkv-persist)
ls "concordkv_$(/tmp/version | tr - '~')"+deb*.deb

echo 'bad option: no restart'
echo CONCORDKV_ID=one >>/etc/default/concordkv
systemctl start concordkv || :
await ActiveState failed
expect ExecMainStatus 2

echo 'start: log, snapshots and the memory holder work in the sandbox'
sed -i s/=one/=1/ /etc/default/concordkv
systemctl -q enable --now concordkv
concordctl wait-healthy --timeout 30 >/dev/null
concordctl exec SET key value >/dev/null
concordctl compact >/dev/null
pid=$(show MainPID)
grep -q "^Uid:.$(id -u concordkv)" "/proc/$pid/status" || fail 'wrong user'
grep -q ' / ro,' "/proc/$pid/mountinfo" || fail 'the node can write to /'
grep -qs '(concordkv-mem) S' /proc/[0-9]*/stat || fail 'no memory holder'

echo 'backup: the service of the timer works in its sandbox'
systemctl -q enable --now concordkv-backup.timer
systemctl start concordkv-backup.service || fail "$(journalctl -u concordkv-backup)"
concordctl verify /var/backups/concordkv >/dev/null
concordctl exec INFO persistence | grep -q 'last_backup_time:[1-9]' || fail 'no time of backup'

echo 'follow: the continuous backup works in its sandbox'
[ "$(systemctl is-enabled concordkv-follow)" = disabled ] || fail 'the continuous backup is on'
systemctl start concordkv-follow
timeout 60 sh -c 'until concordctl exec INFO persistence | grep -q "last_log_backup_time:[1-9]"; do sleep 0.2; done' ||
    fail "$(journalctl -u concordkv-follow)"
systemctl stop concordkv-follow
! systemctl -q is-failed concordkv-follow || fail 'a stop counts as a failure'

echo 'gateway: it works in its sandbox, also on a Unix socket'
[ "$(systemctl is-enabled concordkv-gateway)" = disabled ] || fail 'the gateway is on'
ls /usr/share/man/man8/concordkv-gateway.8.gz >/dev/null
systemd-analyze verify --man=no concordkv-gateway.service
systemd-analyze security --threshold=20 concordkv-gateway >/dev/null
sed -i '/_SOCKET=/s/^#//' /etc/default/concordkv-gateway
printf 'CONCORDKV_GATEWAY_%s\n' ENDPOINTS=127.0.0.1:6379 LISTEN=127.0.0.1:7010 \
    >>/etc/default/concordkv-gateway
systemctl start concordkv-gateway
[ "$(concordctl get --direct --endpoints 127.0.0.1:7010 key)" = value ] ||
    fail "$(journalctl -u concordkv-gateway)"
[ "$(runuser -u nobody -- redis-cli -s /run/concordkv-gateway/socket get key)" = value ] ||
    fail 'another user cannot use the Unix socket'
for file in /etc/default/concordkv-gateway /etc/default/concordkv-backup; do
    [ "$(stat -c %a $file)" = 640 ] || fail "other users can read $file"
done

echo 'kill: the node restarts'
kill -KILL "$pid"
await NRestarts 1
has_key

echo 'upgrade: a running node restarts, with its options and data'
pid=$(show MainPID)
upgrade 1
has_key
[ "$(show MainPID)" != "$pid" ] || fail 'the old process still runs'
grep -q ^CONCORDKV_ID=1 /etc/default/concordkv || fail 'the options are lost'
expect UnitFileState enabled
systemctl -q is-active concordkv-backup.timer || fail 'the timer has stopped'

echo 'upgrade: a stopped node stays stopped'
systemctl stop concordkv
expect Result success
upgrade 2
expect ActiveState inactive
systemctl start concordkv

echo 'remove: the node stops; options and data stay'
has_key
apt remove concordkv
expect ActiveState inactive
! systemctl -q is-active concordkv-backup.timer || fail 'the timer still runs'
ls /etc/default/concordkv >/dev/null

echo 'purge: only the data stays, and a new installation reads it'
apt purge concordkv concordkv-gateway concordctl 'libconcordkv-*'
! systemctl -q is-active concordkv-gateway || fail 'the gateway still runs'
grep 'is kept' /tmp/apt.log
ls /var/backups/concordkv/history-*/chain-0001/MANIFEST >/dev/null
left=$(find /etc /usr -name '*concord*')
[ -z "$left" ] || fail "left after the purge: $left"
apt install ./concord*.deb
systemctl start concordkv
has_key
