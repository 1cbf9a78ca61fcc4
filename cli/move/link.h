/* The link: the connection over which the source treats this program as its
 * replica.
 *
 * A thread receives the RDB file and the stream of writes into files in
 * $TMPDIR. So the source keeps nothing for this program while the cluster is
 * slow or has no leader, and memory is constant. The thread connects again
 * after a failure, also to a new master, and continues the stream.
 *
 *   link_start; link_wait until is_streaming; link_rdb if has_rdb;
 *   link_wait, link_read and link_release in a loop; link_stop
 *
 * A master delays its shutdown, and the save of its data, until each replica
 * has acknowledged all writes or has left. The link acknowledges nothing, so it
 * polls INFO on a second connection, and leaves a master that is stopping.
 *
 * A link copies the keys at most once. If the source cannot continue the stream
 * after that, the link ends with ERR_GAP. The protocol follows replication.c of
 * Redis. */
#ifndef CLI_MOVE_LINK_H
#define CLI_MOVE_LINK_H

#include "cli/move/origin.h"

struct link_status {
    /* An RDB file precedes the stream; it may still be arriving. */
    bool has_rdb;
    bool is_streaming; /* the stream has begun, and `first` is valid */
    bool is_down;      /* not connected; `info` says why */
    bool has_ended;    /* the link has given up; `info` says why */
    /* Bytes of the RDB file received so far, and its size, which is 0 if
     * unknown. */
    uint64_t rdb_bytes, rdb_bytes_max;
    uint64_t first; /* the offset where the stream begins */
    /* The position after the last byte received; db is not set. */
    struct position end;
    struct origin_facts facts;     /* the master's latest INFO */
    struct origin_facts rdb_facts; /* of the master that sent the RDB file */
    struct endpoint peer;
    struct err_info info;
};

struct link;

/* Start the thread. It continues the stream at `from`; if the source cannot do
 * that and may_copy is set, it fetches all keys. o is retained. The link ends
 * after timeout_ms without a connection. Errors: ERR_IO, ERR_NOMEM. */
int link_start(const struct origin *o, const struct position *from,
               bool may_copy, int64_t timeout_ms, struct link **out,
               struct err_info *info);
/* NULL is allowed. */
void link_stop(struct link *l);

/* Get the status. If the stream has no bytes after this offset, first wait up
 * to 50 ms for a change. */
void link_wait(struct link *l, uint64_t offset, struct link_status *out);
/* The descriptor of the RDB file; borrowed. */
int link_rdb(const struct link *l);
/* Read bytes that were received. Errors: ERR_IO. */
int link_read(struct link *l, uint64_t offset, void *out, size_t size,
              struct err_info *info);
/* Free the disk space of the stream before this offset, which the cluster has
 * stored. */
void link_release(struct link *l, uint64_t offset);

#endif
