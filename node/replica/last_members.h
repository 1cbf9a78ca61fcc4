/*
 * Keeps a copy of the last configuration (the list of members) outside the log,
 * in the file data_dir/members.
 *
 * The repair of a damaged log needs this copy. Whether other nodes can send the
 * log again depends on who the members are, and the changes of members after
 * the damaged spot cannot be read. The copy is written in the background, so it
 * can be out of date for a moment. No vote or election depends on it.
 */
#ifndef NODE_REPLICA_LAST_MEMBERS_H
#define NODE_REPLICA_LAST_MEMBERS_H

#include <stdint.h>

#include "node/wire/members_file.h"

struct node_files;
struct replica;
struct last_members_job;

struct last_members {
    uint64_t sum;      /* checksum of the configuration that was written last */
    uint64_t retry_ms; /* after a failed write, the time of the next try */
    struct last_members_job *job;
};

/* Start to write the last configuration to the file, if it has changed since
 * the previous write. */
void last_members_save(struct replica *r);
/* Add the file, unless it is out of date or being written. */
void last_members_list(const struct replica *r, struct node_files *files);
void last_members_close(struct last_members *m);

#endif
