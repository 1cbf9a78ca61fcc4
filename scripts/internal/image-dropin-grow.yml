# Three nodes for the service `redis` of your compose file; docs/IMAGE.md has the steps.
# If your service has another name or its own networks, change this file to match.

x-node: &node
  image: ${CONCORDKV_DROPIN_IMAGE:-concordkv-dropin}
  command: [concordkv]
  user: "999:999"
  restart: unless-stopped
  # A node that heals damaged files may have the last copy, and takes up to 10 minutes to stop.
  stop_grace_period: 630s

x-environment: &environment
  CONCORDKV_CLUSTER_SECRET: ${CONCORDKV_CLUSTER_SECRET:?create it with openssl rand -hex 32}
  CONCORDKV_PASSWORD: ${CONCORDKV_PASSWORD?set it to the requirepass of redis, or empty}
  # An empty node waits to be added, and never begins a cluster of its own.
  CONCORDKV_JOIN: redis:7379,kv1:7379,kv2:7379,kv3:7379
  CONCORDKV_ENDPOINTS: kv1:6379,kv2:6379,kv3:6379
  CONCORDKV_DATA_DIR: /data/concordkv
  CONCORDKV_LISTEN_CLIENT: 0.0.0.0:6379
  CONCORDKV_LISTEN_PEER: 0.0.0.0:7379
  # These treat clients as the node of `redis` does.
  CONCORDKV_PRESENT_AS: standalone
  CONCORDKV_PROTECTED_MODE: "no"
  CONCORDKV_TLS_CLIENT_LOGIN: "no"
  CONCORDKV_USERS_NEED_PASSWORD: "yes"

services:
  redis:
    depends_on: [kv1, kv2, kv3]
    environment:
      CONCORDKV_CLUSTER_SECRET: ${CONCORDKV_CLUSTER_SECRET}
      CONCORDKV_ADVERTISE_PEER: redis:7379
      # If its volume is lost, it begins no empty node, and its users can log in at its gateway.
      CONCORDKV_JOIN: kv1:7379,kv2:7379,kv3:7379
      CONCORDKV_GATEWAY_OTHER_USERS: "yes"

  # The node of `redis` has the id 1.
  kv1:
    <<: *node
    environment: {<<: *environment, CONCORDKV_ID: 11, CONCORDKV_ADVERTISE_PEER: "kv1:7379"}
    volumes: ["kv1:/data"]

  kv2:
    <<: *node
    environment: {<<: *environment, CONCORDKV_ID: 12, CONCORDKV_ADVERTISE_PEER: "kv2:7379"}
    volumes: ["kv2:/data"]

  kv3:
    <<: *node
    environment: {<<: *environment, CONCORDKV_ID: 13, CONCORDKV_ADVERTISE_PEER: "kv3:7379"}
    volumes: ["kv3:/data"]

volumes:
  kv1:
  kv2:
  kv3:
