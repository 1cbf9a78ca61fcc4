/*
 * Keeps a copy of the last configuration (the list of members) outside the log,
 * in the file data_dir/members.
 *
 * The repair of a damaged log needs this copy. Whether other nodes can send the
 * log again depends on who the members are, and the changes of members after
 * the damaged spot cannot be read. The copy is written in the background, so it
 * can be out of date for a moment. No vote or election depends on it.
 *
 * Layout (little-endian): "CKVmembr" | u32 version 1 | u64 index |
 * configuration as in the log | u64 XXH3-64 of everything before.
 */
#ifndef NODE_REPLICA_LAST_MEMBERS_H
#define NODE_REPLICA_LAST_MEMBERS_H

#include <raft.h>
#include <stddef.h>
#include <stdint.h>

struct replica;
struct last_members_job;

enum { LAST_MEMBERS_OVERHEAD = 8 + 4 + 8 + 8 };

struct last_members {
    uint64_t sum;      /* checksum of the configuration that was written last */
    uint64_t retry_ms; /* after a failed write, the time of the next try */
    struct last_members_job *job;
};

/* Start to write the last configuration to the file, if it has changed since
 * the previous write. */
void last_members_save(struct replica *r);
void last_members_close(struct last_members *m);

/* Read the saved configuration and its log index; blocks the thread. The caller
 * closes *conf. Errors: those of file_read_all and last_members_decode. */
int last_members_load(const char *data_dir, uint64_t *index,
                      struct raft_configuration *conf);

/* Write the content of the file to out, which must have space for size +
 * LAST_MEMBERS_OVERHEAD bytes. */
void last_members_encode(uint64_t index, const void *configuration, size_t size,
                         uint8_t *out);
/* Parse the content of the file. Errors: ERR_CORRUPT, ERR_VERSION,
 * ERR_PROTOCOL, ERR_NOMEM. */
int last_members_decode(const void *data, size_t size, uint64_t *index,
                        struct raft_configuration *conf);

#endif
