# Adds a password, TLS and a cluster secret to docker-compose.yml. docs/TLS.md
# shows how to create the files in secrets/nodes and to start it.

x-secrets: &secrets
  # A directory, so that the nodes see files that are replaced.
  volumes: ["./secrets/nodes:/etc/concordkv:ro"]

# For concordctl, also inside the container of a node.
x-client: &client
  CONCORDKV_PASSWORD_FILE: /etc/concordkv/password
  CONCORDKV_CACERT: /etc/concordkv/ca.crt

x-secure-node: &node
  <<: *secrets
  environment:
    <<: *client
    CONCORDKV_PROTECTED_MODE: "yes"
    CONCORDKV_CLUSTER_SECRET_FILE: /etc/concordkv/cluster-secret
    CONCORDKV_TLS_CERT_FILE: /etc/concordkv/node.crt
    CONCORDKV_TLS_KEY_FILE: /etc/concordkv/node.key

services:
  node1: *node
  node2: *node
  node3: *node
  # It has no password: applications log in through it.
  gateway:
    <<: *secrets
    environment:
      CONCORDKV_GATEWAY_CACERT: /etc/concordkv/ca.crt
      CONCORDKV_GATEWAY_TLS_CERT_FILE: /etc/concordkv/node.crt
      CONCORDKV_GATEWAY_TLS_KEY_FILE: /etc/concordkv/node.key
  cli:
    <<: *secrets
    environment: *client
