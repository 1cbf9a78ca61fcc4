/* Raises the feature level of the cluster (node/command/level.h), and refuses
 * the writes that need a higher level. The level says which release's log
 * entries all members can apply.
 *
 * The daemon reports the highest level that all members allow. If that exceeds
 * the cluster's level, the leader proposes an entry with the new level, once in
 * its term and before any further write. The new level takes effect when that
 * entry is applied.
 *
 * No member holds the level below LEVEL_SERVED, because no peer without that
 * level is accepted. So a new or old cluster rises to it also while members are
 * down. Every write waits until the leader has applied that entry.
 *
 * Failure cases:
 * - The entry is lost with its leader: the next leader decides again.
 * - The entry is logged twice: the second one changes nothing.
 * - The log has no space: the next report or write tries again.
 * - A member restarts with an older release before the entry is applied: that
 *   member exits when it reaches the entry, or the other members disconnect it
 *   once they have applied the entry.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_UPGRADE_H
#define NODE_SESSION_UPGRADE_H

#include <stdint.h>

#include "node/command/level.h"
#include "util/err.h"

struct core;

/* Why a member allows no higher level. If several members hold the level back
 * equally, messages name the member whose reason is last in this list. */
enum upgrade_reason {
    UPGRADE_NONE,
    UPGRADE_NOT_CONNECTED,
    UPGRADE_CAPPED, /* a member has set --feature-level-max */
    UPGRADE_OLD_RELEASE
};

/* The highest level that all members allow. */
struct upgrade_limit {
    unsigned level; /* at least LEVEL_SERVED */
    /* The member that sets this limit; 0 if the limit is LEVEL_MAX. */
    uint64_t node;
    enum upgrade_reason reason;
};

struct upgrade {
    unsigned level; /* the feature level of the applied entries */
    struct upgrade_limit limit;
    /* The level and term of the last level entry that this node proposed. */
    unsigned proposed_level;
    uint64_t proposed_term;
};

/* Lower `limit`, which starts as {LEVEL_MAX}, to account for one member.
 * `supported` is the level of the member's release, and `allowed` the level
 * that its options permit. Both are 0 if the member is not connected. */
void upgrade_limit_add(struct upgrade_limit *limit, uint64_t node,
                       unsigned supported, unsigned allowed);

/* Record the level of a state that was loaded, or of an applied entry. */
void upgrade_reached(struct core *s, unsigned level);
void upgrade_set_limit(struct core *s, const struct upgrade_limit *limit);
/* As leader, propose a higher level if the members allow one. */
void upgrade_poll(struct core *s);
/* As leader, check that the cluster has the level that a write needs, before
 * proposing the write. Errors: ERR_VERSION a member holds the level back;
 * ERR_BUSY the level is about to rise or is not known yet, so retry; those of
 * leader_propose. */
int upgrade_admit(struct core *s, unsigned level);
/* The level at which this node encodes a write. */
uint8_t upgrade_write_level(const struct core *s);
/* As leader: the level that will be in effect when the next log entry is
 * applied. It includes a raise that is proposed but not applied yet. */
unsigned upgrade_logged_level(const struct core *s);
/* Describe which member holds the level back. Returns out->message. */
const char *upgrade_explain(const struct core *s, struct err_info *out);

#endif
