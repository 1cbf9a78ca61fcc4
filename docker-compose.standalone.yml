# Makes each node of docker-compose.yml look like a plain Redis master with a
# Sentinel next to it; see docs/CLIENTS.md.
#
#   docker compose -f docker-compose.yml -f docker-compose.standalone.yml up -d
#
# A Sentinel port is 20,000 above the port with the data: node1:26379 in a
# container, and 27001 on the host. So CONCORDKV_PORT_1 to 3 need four digits.

x-faces: &faces
  CONCORDKV_PRESENT_AS: standalone
  CONCORDKV_LISTEN_SENTINEL: 0.0.0.0:26379
  CONCORDKV_LISTEN_EXTERNAL_SENTINEL: 0.0.0.0:26380

services:
  node1:
    environment: *faces
    ports: ["127.0.0.1:2${CONCORDKV_PORT_1:-7001}:26380"]
  node2:
    environment: *faces
    ports: ["127.0.0.1:2${CONCORDKV_PORT_2:-7002}:26380"]
  node3:
    environment: *faces
    ports: ["127.0.0.1:2${CONCORDKV_PORT_3:-7003}:26380"]
