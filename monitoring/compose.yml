# Adds nothing, because docker-compose.yml publishes the HTTP ports. It remains so
# that commands which name it keep working.
services:
  node1: {}
