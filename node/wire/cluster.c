#include "node/wire/cluster.h"

#include <assert.h>
#include <raft.h>
#include <stdlib.h>
#include <string.h>

#include "util/byte.h"
#include "util/checksum.h"

uint64_t cluster_name_hash(const char *name)
{
    return checksum(name, strlen(name), 0) | 1;
}

static const uint8_t restored_mark[] = {'r', 's', 't', 'd'};
enum { MARK_OFFSET = RAFTLOG_CLUSTER_ID_SIZE - sizeof restored_mark };

void cluster_id_mark_restored(uint8_t id[RAFTLOG_CLUSTER_ID_SIZE])
{
    memcpy(id + MARK_OFFSET, restored_mark, sizeof restored_mark);
}

bool cluster_id_is_restored(const uint8_t id[RAFTLOG_CLUSTER_ID_SIZE])
{
    return memcmp(id + MARK_OFFSET, restored_mark, sizeof restored_mark) == 0;
}

void cluster_id_compute(const char *name, const struct cluster_member *members,
                        unsigned n, uint8_t out[RAFTLOG_CLUSTER_ID_SIZE])
{
    struct byte_writer w = byte_writer(out, RAFTLOG_CLUSTER_ID_SIZE);
    char text[CLUSTER_NAME_MAX + ADDRESS_CLUSTER_MAX];
    size_t size = strlen(name) + 1;
    struct checksum128 sum;

    assert(size <= CLUSTER_NAME_MAX);
    memcpy(text, name, size);
    address_print_cluster(members, n, text + size, sizeof text - size);
    size += strlen(text + size);
    sum = checksum128(text, size, 0);
    byte_put_u64(&w, sum.low);
    byte_put_u64(&w, sum.high);
}

int cluster_configuration_encode(const struct cluster_member *members,
                                 unsigned n, void **out, size_t *size)
{
    struct raft_configuration conf;
    struct raft_buffer buf = {NULL, 0};
    int rv = 0;

    raft_configuration_init(&conf);
    for (unsigned i = 0; i < n && rv == 0; i++) {
        rv = raft_configuration_add(&conf, members[i].id, members[i].address,
                                    members[i].role) == 0
                 ? 0
                 : ERR_INVALID;
    }
    if (rv == 0 && raft_configuration_encode(&conf, &buf) != 0) {
        rv = ERR_NOMEM;
    }
    raft_configuration_close(&conf);
    *out = rv == 0 ? malloc(buf.len) : NULL;
    if (*out != NULL) {
        memcpy(*out, buf.base, buf.len);
        *size = buf.len;
    }
    raft_free(buf.base);
    return rv == 0 && *out == NULL ? ERR_NOMEM : rv;
}
