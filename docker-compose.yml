# Three nodes on this machine, a gateway and the command line tool, for
# Compose 1.29 or later. `scripts/cluster up` starts it, also without a registry;
# see docs/CONTAINERS.md.
#
#   docker compose up -d
#   docker compose run --rm cli status
#
# There is no password, so the ports are open to this machine only.

x-concordkv: &concordkv
  image: &image ${CONCORDKV_IMAGE:-concordkv:1.4.0-dev}
  depends_on: [image]
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-node: &node
  <<: *concordkv
  restart: unless-stopped
  # With 0, no limit, each node lets its data take 60% of the machine.
  mem_limit: ${CONCORDKV_CONTAINER_MEMORY:-0}
  # A node that heals damaged files may have the last copy, and takes up to 10 minutes to stop.
  stop_grace_period: 630s

# Options of all nodes, such as `--sync batch`. The variables of single options are not
# passed on, so that one which was exported for another purpose cannot weaken the cluster.
x-flags: &flags ${CONCORDKV_NODE_FLAGS:-}

# Nodes know each other by name and resolve it again at each connection.
x-environment: &environment
  CONCORDKV_INITIAL_CLUSTER: 1=node1:7379,2=node2:7379,3=node3:7379
  CONCORDKV_JOIN: ${CONCORDKV_JOIN:-}
  CONCORDKV_PROTECTED_MODE: "no"
  CONCORDKV_ENDPOINTS: node1:6379,node2:6379,node3:6379
  CONCORDKV_LISTEN_HTTP: 0.0.0.0:8379
  # Containers use port 6379, and learn node1:6379 as the address of a node.
  # The host arrives at port 6380, and learns the published ports.
  CONCORDKV_LISTEN_EXTERNAL: 0.0.0.0:6380
  CONCORDKV_ADVERTISE_EXTERNAL: >-
    1=${CONCORDKV_HOST:-127.0.0.1}:${CONCORDKV_PORT_1:-7001},
    2=${CONCORDKV_HOST:-127.0.0.1}:${CONCORDKV_PORT_2:-7002},
    3=${CONCORDKV_HOST:-127.0.0.1}:${CONCORDKV_PORT_3:-7003}

services:
  # Builds the image, and has no container. Compose would build a separate image for each
  # service with `build`. Compose 1.29 builds in the order of `depends_on`.
  image:
    image: *image
    build:
      context: .
      target: node
      args:
        BASE: ${CONCORDKV_BASE:-debian:trixie-slim}
    scale: 0

  node1:
    <<: *node
    command: *flags
    environment:
      <<: *environment
      CONCORDKV_ID: 1
      CONCORDKV_ADVERTISE_CLIENT: node1:6379
      CONCORDKV_ADVERTISE_PEER: node1:7379
      CONCORDKV_ADVERTISE_HTTP: 127.0.0.1:${CONCORDKV_HTTP_PORT_1:-8001}
    volumes: ["node1:/var/lib/concordkv"]
    ports:
      - 127.0.0.1:${CONCORDKV_PORT_1:-7001}:6380
      - 127.0.0.1:${CONCORDKV_HTTP_PORT_1:-8001}:8379

  node2:
    <<: *node
    command: *flags
    environment:
      <<: *environment
      CONCORDKV_ID: 2
      CONCORDKV_ADVERTISE_CLIENT: node2:6379
      CONCORDKV_ADVERTISE_PEER: node2:7379
      CONCORDKV_ADVERTISE_HTTP: 127.0.0.1:${CONCORDKV_HTTP_PORT_2:-8002}
    volumes: ["node2:/var/lib/concordkv"]
    ports:
      - 127.0.0.1:${CONCORDKV_PORT_2:-7002}:6380
      - 127.0.0.1:${CONCORDKV_HTTP_PORT_2:-8002}:8379

  node3:
    <<: *node
    command: *flags
    environment:
      <<: *environment
      CONCORDKV_ID: 3
      CONCORDKV_ADVERTISE_CLIENT: node3:6379
      CONCORDKV_ADVERTISE_PEER: node3:7379
      CONCORDKV_ADVERTISE_HTTP: 127.0.0.1:${CONCORDKV_HTTP_PORT_3:-8003}
    volumes: ["node3:/var/lib/concordkv"]
    ports:
      - 127.0.0.1:${CONCORDKV_PORT_3:-7003}:6380
      - 127.0.0.1:${CONCORDKV_HTTP_PORT_3:-8003}:8379

  # The one address for applications: gateway:6379 in a container, and
  # 127.0.0.1:7010 on the host.
  gateway:
    <<: *node
    # It stops before the nodes, so that its last requests get their replies.
    depends_on: [node1, node2, node3]
    entrypoint: [concordkv-gateway]
    # Longer than --stop-delay-ms and the stop itself (10 s) together.
    stop_grace_period: 50s
    environment:
      # Applications that stop at the same time can finish their work.
      CONCORDKV_GATEWAY_STOP_DELAY_MS: 30000
      CONCORDKV_GATEWAY_ENDPOINTS: node1:6379,node2:6379,node3:6379
      CONCORDKV_GATEWAY_HTTP_LISTEN: 0.0.0.0:8379
    ports:
      - 127.0.0.1:${CONCORDKV_PORT_GATEWAY:-7010}:6379
      - 127.0.0.1:${CONCORDKV_HTTP_PORT_GATEWAY:-8010}:8379

  # Not started by `up`; starts no node either, so it sees the cluster as it is.
  cli:
    <<: *concordkv
    profiles: [cli]
    # It runs concordctl as the owner of /files; see scripts/internal/image-cli.
    entrypoint: [/usr/libexec/concordkv/image-cli]
    command: [status]
    user: root
    cap_add: [SETUID, SETGID, DAC_OVERRIDE]
    working_dir: /files
    # For large collections and piped files of Redis during an import.
    tmpfs: ["/tmp:mode=1777"]
    volumes:
      - ${CONCORDKV_FILES:-.}:/files
      - node1:/nodes/1
      - node2:/nodes/2
      - node3:/nodes/3
      - /var/tmp  # for the download of a backup
    environment:
      <<: *environment
      TZ:  # the zone of a time such as --at 12:41; scripts/cluster sets it
      RCLONE_CONFIG: /files/secrets/rclone.conf
      # `run --rm` deletes /tmp and /var/tmp, so refuse backups and exports there.
      CONCORDCTL_EPHEMERAL: "yes"
    healthcheck: {disable: true}

volumes:
  node1:
  node2:
  node3:
