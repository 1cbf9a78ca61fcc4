# Used by compose.sh together with docker-compose.yml, if a run has faults of the
# disk: a small disk for each node, and libsync_fault.so.
x-environment: &environment
  LD_PRELOAD: /usr/lib/libsync_fault.so

services:
  node1:
    environment: {<<: *environment, SYNC_FAULT: /run/bench/sync}
    volumes:
      - ${BENCH_SYNC_FAULT}:/usr/lib/libsync_fault.so:ro
      - ${BENCH_DIR}/node1:/run/bench:ro
  node2:
    environment: {<<: *environment, SYNC_FAULT: /run/bench/sync}
    volumes:
      - ${BENCH_SYNC_FAULT}:/usr/lib/libsync_fault.so:ro
      - ${BENCH_DIR}/node2:/run/bench:ro
  node3:
    environment: {<<: *environment, SYNC_FAULT: /run/bench/sync}
    volumes:
      - ${BENCH_SYNC_FAULT}:/usr/lib/libsync_fault.so:ro
      - ${BENCH_DIR}/node3:/run/bench:ro

volumes:
  node1: {driver_opts: {type: ext4, device: "${BENCH_DISK_1}"}}
  node2: {driver_opts: {type: ext4, device: "${BENCH_DISK_2}"}}
  node3: {driver_opts: {type: ext4, device: "${BENCH_DISK_3}"}}
