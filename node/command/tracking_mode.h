/* The options that CLIENT TRACKING and CLIENT CACHING give a connection. A
 * zeroed mode is off. All pointers are borrowed. The functions use no other
 * state. The "target" is the client that REDIRECT names. */
#ifndef NODE_COMMAND_TRACKING_MODE_H
#define NODE_COMMAND_TRACKING_MODE_H

#include "node/command/command.h"

/* An invalidation without its array of keys; the invalidation of all keys. */
#define TRACKING_MESSAGE ">2\r\n$10\r\ninvalidate\r\n"
#define TRACKING_DROP_ALL TRACKING_MESSAGE "_\r\n"
/* A format for the id of a target that has closed. */
#define TRACKING_BROKEN_MESSAGE                                                \
    ">2\r\n$21\r\ntracking-redir-broken\r\n:%" PRId64 "\r\n"
/* The exact text of Redis, because the web framework Frappe matches on it. */
#define TRACKING_NO_TARGET                                                     \
    "ERR The client ID you want redirect to does not exist"
/* A gateway puts this character before the id of REDIRECT if that client is
 * connected to it. */
#define TRACKING_KNOWN_MARK '@'
/* The flags of the commands whose keys are tracked: reads, and scripts
 * (COMMAND_TRIAL). Only the leader runs a script, so its declared keys stand
 * for its reads. */
#define TRACKING_COMMANDS (COMMAND_READ | COMMAND_TRIAL)

enum { TRACKING_PREFIX_BYTES_MAX = 8192 }; /* with 4 more for each prefix */

enum tracking_flag {
    TRACKING_ON = 1,
    TRACKING_BCAST = 2,
    TRACKING_OPTIN = 4,
    TRACKING_OPTOUT = 8,
    TRACKING_YES = 16, /* these two: CLIENT CACHING, for the next command */
    TRACKING_NO = 32,
    TRACKING_NOLOOP = 64,
    TRACKING_BROKEN = 128 /* an invalidation has found its target closed */
};

struct tracking_mode {
    unsigned flags;
    int64_t redirect;       /* the id of the target; 0: none */
    struct buffer prefixes; /* see tracking_put_name */
};

/* Append to a list of names; take its first name. False: the list is empty. */
void tracking_put_name(struct buffer *list, struct bytes name);
bool tracking_next_name(struct bytes *list, struct bytes *name);

/* The index of the id, if the request is CLIENT TRACKING ON with REDIRECT; else
 * 0. */
uint32_t tracking_find_redirect(uint32_t argc, const struct bytes *argv);
/* Parse that id, with or without TRACKING_KNOWN_MARK. */
bool tracking_parse_id(struct bytes text, int64_t *id);
/* Append invalidations, which are in RESP3, in the protocol of their target. */
void tracking_put_redirected(struct buffer *out, bool resp3,
                             struct bytes messages);

/* Run CLIENT TRACKING ON. False: the reply is an error, and m is unchanged. */
bool tracking_mode_set(struct tracking_mode *m, uint32_t argc,
                       const struct bytes *argv, struct buffer *reply);
void tracking_mode_set_caching(struct tracking_mode *m, struct bytes choice,
                               struct buffer *reply);
/* Reply to CLIENT TRACKINGINFO. */
void tracking_mode_describe(const struct tracking_mode *m, bool resp3,
                            struct buffer *reply);
/* Whether the present command is tracked. Ends the effect of CLIENT CACHING. */
bool tracking_mode_take(struct tracking_mode *m);
/* Whether the key has one of the prefixes. Without BCAST, every key has. */
bool tracking_mode_covers(const struct tracking_mode *m, struct bytes key);
void tracking_mode_clear(struct tracking_mode *m);

#endif
