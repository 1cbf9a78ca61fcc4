/* The versions of log entries (proposal.h), and the feature level that each
 * needs (level.h).
 *
 * An entry keeps its meaning forever, so a released row never changes. A new
 * row adds a version and a level. Code that differs between versions reads a
 * column, or compares with the fixed level that began the difference. */
#ifndef NODE_COMMAND_VERSION_H
#define NODE_COMMAND_VERSION_H

#include <stdbool.h>
#include <stdint.h>

/* The flags in the head of an entry; see proposal.h. */
enum version_flag {
    VERSION_FLAG_RESP3 = 1, /* the reply uses RESP3 */
    /* A script or ONCE; the leader logs only its changes. */
    VERSION_FLAG_TRIAL = 2,
    VERSION_FLAG_RESTORES = 4, /* puts popped elements back */
    /* Has the stamp of a gateway. */
    VERSION_FLAG_STAMP = 8,
    /* Its client has just popped; may exceed the memory limit. */
    VERSION_FLAG_HOLDS_JOB = 16,
    VERSION_FLAG_BATCH = 32,   /* has several requests of one client */
    VERSION_FLAG_REWINDS = 64, /* sets the replicated clock back */
    /* Written while the clocks of the voters disagreed. */
    VERSION_FLAG_DISPUTED = 128
};

struct version {
    uint8_t number; /* the first byte of an entry */
    uint8_t level;  /* the lowest at which a leader may write it */
    uint8_t flags;  /* those it may have; 0: it has no byte for flags */
    const struct command_limits *limits; /* with which it is applied */
    /* Replies that it stores for retries count in the hash of the data. */
    bool hashes_replies;
};

/* The columns are the fields of struct version. */
#define VERSION_TABLE(X)                                                       \
    X(1, 2, 0x00, &command_limits_old, true)                                   \
    X(2, 3, 0x07, &command_limits_old, true)                                   \
    X(3, 4, 0x1f, &command_limits_none, true)                                  \
    X(4, 5, 0x7f, &command_limits_none, false)                                 \
    X(5, 6, 0xff, &command_limits_none, false)                                 \
    X(6, 7, 0xff, &command_limits_none, false)

/* LEVEL_2, LEVEL_3 and so on. */
#define VERSION_LEVEL(number, level, ...) LEVEL_##level = (level),
enum {
    VERSION_TABLE(VERSION_LEVEL) LEVEL_UNKNOWN,
    LEVEL_MAX = LEVEL_UNKNOWN - 1,
    LEVEL_MIN = LEVEL_3, /* of a cluster that has not recorded a level */
    /* The lowest level at which a node runs a client's write, serves a gateway
     * or accepts a peer. A leader raises a lower level to it first. */
    LEVEL_SERVED = LEVEL_7
};
#undef VERSION_LEVEL

/* NULL if this release does not know the number. */
const struct version *version_find(unsigned number);
/* The newest version that a level allows, from LEVEL_2 on. */
const struct version *version_of_level(unsigned level);

#endif
