# An image with the programs: the node by default, the gateway, concordctl and the
# benchmark. `--target dropin` builds the image that replaces that of Redis.
# Written for the classic builder; BuildKit takes it too.
#
# BASE is any Debian from 12 on. Where no registry is reachable, scripts/cluster
# names one that scripts/base-image made here.
ARG BASE=debian:trixie-slim

FROM ${BASE} AS build
WORKDIR /src
# On their own, so that a change of the sources does not install them again.
COPY scripts/install-deps scripts/
COPY scripts/internal/lib.sh scripts/internal/
RUN scripts/install-deps build
COPY . .
# The optimization of a release, without the debug information that --strip would remove.
RUN CFLAGS=-O2 cmake --preset release -B /build -DCMAKE_BUILD_TYPE=None \
        -DBUILD_TESTING=OFF >/dev/null && \
    cmake --build /build --target concordkv concordkv-gateway concordctl \
        concordkv-bench concordkv-dropin && \
    DESTDIR=/out cmake --install /build --prefix /usr --strip \
        --component programs >/dev/null
# COPY would keep the modes of the tree, which depend on the umask of its owner.
RUN install -D -t /out/usr/libexec/concordkv scripts/internal/image-cli \
        scripts/internal/image-health && \
    install -D -m 644 -t /out/usr/share/doc/concordkv LICENSE
# The packages of the libraries that the programs load: their names differ from
# one Debian to the next.
RUN ldd /out/usr/bin/* | awk '$2 == "=>" { print $3 }' | sort -u | \
    xargs readlink -f | xargs dpkg-query -S | cut -d: -f1 | sort -u \
    >/out/packages && cat /out/packages
# By it scripts/cluster finds what earlier builds have left.
LABEL concordkv.image=build

FROM ${BASE} AS programs
COPY --from=build /out/packages /tmp/packages
COPY scripts/internal/image-user /tmp/
RUN apt-get -q update && \
    DEBIAN_FRONTEND=noninteractive xargs apt-get -y -q install \
        --no-install-recommends ca-certificates rclone tzdata </tmp/packages && \
    apt-get clean && /tmp/image-user && rm -rf /var/lib/apt/lists/* /tmp/*
COPY --from=build /out/usr/ /usr/

# scripts/build-release takes the settings of an image from its LABEL to the next
# empty line, and gives them to an empty image. WORKDIR comes before USER, because
# BuildKit would look for the user in that image.
FROM programs AS node
LABEL concordkv.image=node org.opencontainers.image.version=1.3.0-dev
ENV CONCORDKV_DATA_DIR=/var/lib/concordkv \
    CONCORDCTL_EPHEMERAL=yes \
    CONCORDKV_LISTEN_CLIENT=0.0.0.0:6379 \
    CONCORDKV_LISTEN_PEER=0.0.0.0:7379 \
    CONCORDKV_GATEWAY_LISTEN=0.0.0.0:6379
WORKDIR /var/lib/concordkv
USER concordkv
EXPOSE 6379 7379
# Whether this process answers, not whether the cluster has a leader: a node
# that is cut off does not get better by being restarted.
HEALTHCHECK --interval=5s --timeout=4s --start-period=30s --retries=3 \
    CMD ["/usr/libexec/concordkv/image-health"]
# The node is PID 1, so SIGTERM reaches it: it hands leadership over and ends.
STOPSIGNAL SIGTERM
ENTRYPOINT ["concordkv"]

FROM programs AS dropin
COPY scripts/internal/image-dropin-* /tmp/
# Debian 12 has no valkey-tools. The users come first, or these would add their own.
RUN /tmp/image-dropin-setup && apt-get -q update && \
    DEBIAN_FRONTEND=noninteractive apt-get -y -q install --no-install-recommends \
        redis-tools '?exact-name(valkey-tools)' && \
    { [ -e /usr/bin/valkey-cli ] || ln -s redis-cli /usr/bin/valkey-cli; } && \
    apt-get clean && rm -rf /var/lib/apt/lists/* /tmp/*
LABEL concordkv.image=dropin
ENV CONCORDCTL_VOLUME=/data
VOLUME /data
WORKDIR /data
EXPOSE 6379
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["redis-server"]

# The last stage is the default target.
FROM node
