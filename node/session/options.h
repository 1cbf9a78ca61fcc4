/* The options of the service, and the callbacks that its owner (the daemon or a
 * test) provides. */
#ifndef NODE_SESSION_OPTIONS_H
#define NODE_SESSION_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "node/command/command.h"
#include "node/leader/leader.h"
#include "node/resp/buffer.h"

/* A session runs no further reads while its output has at least this size. */
enum { SESSION_OUTPUT_BYTES = 1024 * 1024 };
enum { SERVICE_SLOWLOG_MAX = 1024 }; /* entries of at most 8 KiB */

/* A "face" is the kind of Redis server that a port presents to its clients. */
enum face {
    FACE_DEFAULT,    /* a master or replica, a cluster and a Sentinel at once */
    FACE_STANDALONE, /* a master of Redis without replicas, on every node */
    FACE_SENTINEL    /* a Sentinel, which has no data */
};

/* The properties of a client that decide how a reply about the node, such as
 * INFO or SENTINEL, is written for it. */
struct audience {
    enum face face;
    bool resp3;
    bool external; /* the client gets the addresses of --advertise-external */
};

/* A port that acts as a Sentinel. `distance` is its number minus that of the
 * data port. All nodes are assumed to use the same distance, so the Sentinel
 * ports of other nodes can be computed. */
struct sentinel_port {
    int number; /* 0: none */
    int distance;
};

/* Writes the RDB file of --rdb-file. Each function gets local_ctx. */
struct service_saver {
    bool (*is_busy)(void *local_ctx);
    /* Ask for a file with all applied entries. Returns a number for `result`.
     */
    uint64_t (*request)(void *local_ctx);
    /* 0: that file or a later one is on disk. Errors: ERR_BUSY not yet; any
     * other with info. */
    int (*result)(void *local_ctx, uint64_t number, struct err_info *info);
};

/* node/config/options.c has the defaults. */
struct service_options {
    /* [0] is --listen-sentinel, and [1] is --listen-external-sentinel. */
    struct sentinel_port sentinel[2];
    enum face face; /* the kind of server that the client ports appear to be */
    bool protected_mode; /* without a password, accept only loopback clients */
    bool users_need_password;   /* see node/client/access/access.h */
    bool has_certificate_login; /* a client certificate can log a user in */
    /* With an empty directory, the node's settings would found a cluster of
     * one. Such a node must stay the only member (node/daemon/alone.h). */
    bool founds_alone;
    /* How long a request may wait for a leader and a majority. */
    unsigned request_timeout_ms;
    /* request_timeout_ms has its default, so in a cluster with one voter a
     * request may wait longer for a slow disk. */
    bool waits_for_disk;
    uint64_t session_pending_max; /* requests per session */
    /* While the unsent replies of a session exceed this size, its reads get
     * errors instead of values. */
    uint64_t session_bytes_max;
    /* The most bytes of the waiting requests of all sessions. */
    uint64_t total_pending_bytes;
    /* The most bytes of all unsent replies; 0: no limit. */
    uint64_t total_output_bytes;
    uint64_t idle_timeout_ms;  /* of clients; 0: none */
    uint64_t stall_timeout_ms; /* of a client that does not read */
    /* The largest reply of a read. */
    uint64_t reply_bytes_max;
    /* Its limits of size and time also bound requests and reads. */
    struct leader_options writes;
    /* Answer commands with keys with -MOVED unless this node leads. */
    bool redirect;
    /* Maximum age of the state that READONLY sessions read on a node that does
     * not lead; 0: no stale reads. */
    uint64_t stale_read_max_ms;
    /* Return the address at which clients reach node `id`, or its external
     * address if `external` is set; "" if unknown. The result is borrowed until
     * the next call. If the callback is NULL, no address is known. */
    const char *(*client_address)(void *local_ctx, uint64_t id, bool external);
    const char *cluster_name;          /* retained */
    const struct service_saver *saver; /* retained; NULL: no RDB file */
    /* Limits of the commands queued in one MULTI. */
    uint64_t queued_bytes_max;
    uint64_t queued_keys_max; /* a command without keys counts as one */
    uint64_t watched_max;     /* keys per session */
    /* Incomplete and queued commands, watched keys and subscriptions of all
     * sessions. */
    uint64_t total_input_bytes;
    bool input_uses_free_memory; /* see core_input_max */
    /* The bytes of recent changes that are kept for the command CHANGES. */
    uint64_t changes_bytes;
    uint64_t slowlog_us;  /* SLOWLOG records requests this slow */
    uint64_t slowlog_max; /* entries that SLOWLOG keeps; 0: none */
    /* The ids of clients follow this number; only service_new reads it. It
     * differs after a restart, so that an old id names no other client. */
    uint64_t id_base;
};

/* Executes the COMMAND_LOCAL commands that need the process, such as CONFIG and
 * INFO. The arguments have been checked. */
typedef void (*service_local_cb)(void *ctx, const struct command *command,
                                 struct audience to, uint32_t argc,
                                 const struct bytes *argv,
                                 struct buffer *reply);

/* Called when bytes were added to session_output, which the owner consumes. It
 * may be called during session_submit, session_fail and session_resume, but
 * never during session_open and session_close. */
typedef void (*session_output_cb)(void *ctx);

#endif
