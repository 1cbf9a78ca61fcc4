/* Records the state that answered calls have given a connection, and restores
 * it on another node.
 *
 * That state is called its settings.
 *
 * Invariant: `memory` counts all calls and subscriptions that the settings
 * own. */
#ifndef GATEWAY_LOGIC_SETTINGS_H
#define GATEWAY_LOGIC_SETTINGS_H

#include "gateway/logic/call.h"
#include "util/table.h"

enum setting {
    SETTING_LOGIN,
    SETTING_NAME, /* before the protocol, because HELLO 2 may restore it */
    SETTING_PROTOCOL,
    SETTING_DATABASE,
    SETTING_LIB_NAME,
    SETTING_LIB_VERSION,
    SETTING_READONLY,
    SETTING_CACHING, /* for the next command, so it is restored last */
    N_SETTINGS
};

/* A new connection has zeroed settings. */
struct settings {
    struct call *calls[N_SETTINGS]; /* restores each; NULL: the default */
    struct table subscriptions;
    struct list subscribed;  /* oldest first */
    struct list transaction; /* MULTI, and the calls that it has queued */
    bool is_aborted;         /* on the next node; see settings_trim */
    struct list watches;     /* the calls of WATCH, and their SELECTs */
    uint64_t watch_index;    /* the log index of the first; 0: they are lost */
    struct list tracking;    /* the calls of CLIENT TRACKING ON */
    bool is_bcast, is_optin; /* options of the last of them */
    int64_t redirect;        /* likewise; 0: none */
    /* With BCAST, the client has all invalidations through this log index. */
    uint64_t invalidated_index;
    bool is_watching, is_monitor, resp3, has_written;
    uint8_t db;
    uint64_t memory;
    uint64_t subscription_bytes; /* a part of it */
};

struct node;

/* Record the effect of an answered call on the connection. Takes ownership of
 * the call. index: of the log at its reply; 0: unknown. False: out of memory.
 */
bool settings_note(struct settings *s, struct call *call, struct bytes reply,
                   uint64_t index);
/* At most how much memory a SUBSCRIBE or variant adds to the settings. With
 * NULL for these, all its names count as new. */
uint64_t settings_subscribe_bytes(const struct settings *s,
                                  const struct call *call);
/* Record a LINK_MESSAGES with this log index. */
void settings_note_messages(struct caller *c, uint64_t index, bool is_empty);
/* Give new settings the login of `from`, and a database. False: out of memory.
 */
bool settings_inherit(struct settings *s, const struct settings *from,
                      unsigned db);
/* Send all settings except the login to a node. Returns the number of frames.
 * An error in reply to one of the last *n_optional does not close the client.
 */
uint64_t settings_restore(struct caller *c, struct node *node,
                          uint64_t *n_optional);
/* Free the arguments of an open transaction, so that a failover aborts it.
 * False: nothing was freed. */
bool settings_trim(struct settings *s);
/* Drop the log indexes, because the cluster has another log. The next EXEC
 * after a WATCH then returns null. */
void settings_drop_indexes(struct settings *s);
void settings_clear(struct settings *s);

#endif
