# Sourced after scripts/internal/lib.sh: containers that stand for machines with a bare
# Debian and systemd. The packages are in /packages, their working directory.

machine_require_packages() { # suite
    ls "build/deb/$1"/concordkv_*.deb >/dev/null 2>&1 ||
        die "there are no packages for $1: run scripts/build-deb $1"
}

machine_image() { # suite
    scripts/base-image "$1-slim"
    docker build -q -t "concordkv-machine:$1" - >/dev/null <<END
FROM concordkv-base:$1-slim
ENV container=docker DEBIAN_FRONTEND=noninteractive
RUN rm /etc/dpkg/dpkg.cfg.d/slim && apt-get update && \
    apt-get -y install --no-install-recommends systemd dbus
END
}

# systemd needs SYS_ADMIN for its sandboxes, and a writable cgroup of its own.
# MACHINE_IMAGE can name an image that extends that of machine_image.
machine_start() { # suite, name, options of `docker run`
    suite=$1 name=$2
    shift 2
    docker run -d --name "$name" --cap-add SYS_ADMIN --cgroupns private \
        --security-opt apparmor=unconfined --tmpfs /run \
        -v "$ROOT/build/deb/$suite:/packages:ro" -w /packages "$@" \
        "${MACHINE_IMAGE:-concordkv-machine:$suite}" sh -c 'umount -R /sys/fs/cgroup &&
            mount -t cgroup2 none /sys/fs/cgroup && exec /lib/systemd/systemd' >/dev/null
    docker exec "$name" timeout 300 sh -c \
        'until systemctl -q is-active multi-user.target 2>/dev/null; do sleep 1; done' ||
        die "systemd does not start in the container $name"
}
