# Debian's Redis and Sidekiq, for both services of docker-compose.yml.
ARG BASE
FROM ${BASE}
RUN apt-get -q update && DEBIAN_FRONTEND=noninteractive apt-get -y -q install --no-install-recommends redis-server ruby-sidekiq && rm -rf /var/lib/apt/lists/*
WORKDIR /data
