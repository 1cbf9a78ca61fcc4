/* Raises the feature level of the cluster (node/command/level.h), and refuses
 * the writes that need a higher one.
 *
 * The owner of the service reports the highest level that all members allow.
 * If that exceeds the cluster's, the leader proposes it, once in its term and
 * before any further write. The level counts when that entry is applied.
 *
 * Failure cases:
 * - The entry is lost with its leader: the next leader decides again.
 * - The entry is logged twice: the second one changes nothing.
 * - The log has no space: the next report or write tries again.
 * - A member returns with an older release before the entry is applied: it
 *   exits at that entry, or the others disconnect it when they have applied it.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_UPGRADE_H
#define NODE_SESSION_UPGRADE_H

#include <stdint.h>

#include "node/command/level.h"
#include "util/err.h"

struct core;

/* Why a member allows no higher level. Of several members, the one with the
 * last of these reasons is named. */
enum upgrade_reason {
    UPGRADE_NONE,
    UPGRADE_NOT_CONNECTED,
    UPGRADE_CAPPED, /* by --feature-level-max */
    UPGRADE_OLD_RELEASE
};

/* The highest level that all members allow. */
struct upgrade_limit {
    unsigned level; /* 0: the members are not known */
    uint64_t node;  /* a member that allows no more; 0: it is LEVEL_MAX */
    enum upgrade_reason reason;
};

struct upgrade {
    unsigned level; /* of the applied state */
    struct upgrade_limit limit;
    /* Of the last entry that this node has proposed. */
    unsigned proposed_level;
    uint64_t proposed_term;
};

/* Lower a limit, which begins as {LEVEL_MAX}, to the levels that a member
 * supports and allows. Both are 0 if the member is not connected. */
void upgrade_limit_add(struct upgrade_limit *limit, uint64_t node,
                       unsigned supported, unsigned allowed);

/* Record the level of a state that was loaded, or of an applied entry. */
void upgrade_reached(struct core *s, unsigned level);
void upgrade_set_limit(struct core *s, const struct upgrade_limit *limit);
/* As leader, propose a higher level if the members allow one. */
void upgrade_poll(struct core *s);
/* As leader, call this before proposing a write that needs this level. Errors:
 * ERR_VERSION a member holds the level back; ERR_BUSY it is about to rise, or
 * not known yet; those of replica_propose. */
int upgrade_admit(struct core *s, unsigned level);
/* As leader: the level that holds for the next entry of the log. */
unsigned upgrade_logged_level(const struct core *s);
/* Describe which member holds the level back. Returns out->message. */
const char *upgrade_explain(const struct core *s, struct err_info *out);

#endif
