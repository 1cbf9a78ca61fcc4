# Adds a continuous backup to docker-compose.yml; see docs/BACKUP.md. It writes
# to backups/ in the directory of the cli service. docs/CONTAINERS.md shows how to start it.

services:
  backup:
    image: ${CONCORDKV_IMAGE:-concordkv:1.4.0-dev}
    depends_on: [node1, node2, node3]
    restart: unless-stopped
    stop_grace_period: 90s  # for the last round
    # docker-compose.secure.yml cannot configure a service that may not exist, so the login
    # is chosen here. image-cli runs concordctl as the owner of /files.
    entrypoint:
      - sh
      - -c
      - |
        case $$COMPOSE_FILE in *docker-compose.secure.yml*)
            [ -n "$$CONCORDKV_CACERT" ] || export CONCORDKV_CACERT=/project/secrets/nodes/ca.crt \
                CONCORDKV_PASSWORD_FILE=/project/secrets/nodes/password
        esac
        exec /usr/libexec/concordkv/image-cli "$$@"
      - backup
    command: >-
      backup backups --follow --any-cluster --keep "${CONCORDKV_KEEP:-7d}"
      ${CONCORDKV_FOLLOW_OPTIONS:-}
    user: root
    read_only: true
    cap_drop: [ALL]
    cap_add: [SETUID, SETGID, DAC_OVERRIDE]
    security_opt: ["no-new-privileges:true"]
    working_dir: /files
    # Docker would create a missing secrets/nodes, and give it to root.
    volumes: ["${CONCORDKV_FILES:-.}:/files", ".:/project:ro"]
    environment:
      COMPOSE_FILE: ${COMPOSE_FILE:-}
      CONCORDKV_ENDPOINTS: node1:6379,node2:6379,node3:6379
      RCLONE_CONFIG: /files/secrets/rclone.conf
    # The check of the image is for nodes, and `up --wait` of Compose 2 fails on a disabled one.
    healthcheck: {test: [CMD, "true"]}
