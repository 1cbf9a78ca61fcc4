# Gives the service of docker-compose.backup.yml the password and the CA of
# docker-compose.secure.yml; see docs/BACKUP.md.

services:
  backup:
    volumes: ["./secrets/nodes:/etc/concordkv:ro"]
    environment:
      CONCORDKV_PASSWORD_FILE: /etc/concordkv/password
      CONCORDKV_CACERT: /etc/concordkv/ca.crt
