# Adds the HTTP port to the nodes of docker-compose.yml, open to this machine only.
x-http: &http
  environment:
    CONCORDKV_LISTEN_HTTP: 0.0.0.0:8379

services:
  node1: {<<: *http, ports: ["127.0.0.1:8001:8379"]}
  node2: {<<: *http, ports: ["127.0.0.1:8002:8379"]}
  node3: {<<: *http, ports: ["127.0.0.1:8003:8379"]}
