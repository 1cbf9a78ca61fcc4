# An image with the programs: the node by default, the gateway, concordctl and the
# benchmark. `--target dropin` builds the image that replaces that of Redis.
# Written for the classic builder; BuildKit takes it too.
#
# BASE is any Debian from 12 on. Where no registry is reachable, scripts/cluster
# names one that scripts/base-image made here.
ARG BASE=debian:trixie-slim

FROM ${BASE} AS build
# By it scripts/cluster finds what earlier builds have left.
LABEL concordkv.image=build
# On their own, so that a change of the sources does not install them again.
COPY scripts/install-deps /src/scripts/
COPY scripts/internal/lib.sh /src/scripts/internal/
RUN /src/scripts/install-deps build
COPY . /src/
RUN /src/scripts/internal/image-build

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
LABEL concordkv.image=node org.opencontainers.image.version=1.4.0-dev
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
