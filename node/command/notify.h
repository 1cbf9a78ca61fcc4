/* The messages of PUBLISH and the keyspace notifications that a write sends to
 * subscribers. Each node derives them while it applies the log entry, so they
 * are not stored in the log. */
#ifndef NODE_COMMAND_NOTIFY_H
#define NODE_COMMAND_NOTIFY_H

#include "node/command/command.h"
#include "util/err.h"

/* One flag for each letter of notify-keyspace-events. The flags are stored on
 * disk, so their values must never change. */
enum notify_flag {
    NOTIFY_KEYSPACE = 1 << 0, /* K */
    NOTIFY_KEYEVENT = 1 << 1, /* E */
    NOTIFY_GENERIC = 1 << 2,  /* g */
    NOTIFY_STRING = 1 << 3,   /* $ */
    NOTIFY_LIST = 1 << 4,     /* l */
    NOTIFY_SET = 1 << 5,      /* s */
    NOTIFY_HASH = 1 << 6,     /* h */
    NOTIFY_ZSET = 1 << 7,     /* z */
    NOTIFY_EXPIRED = 1 << 8,  /* x */
    NOTIFY_EVICTED = 1 << 9,  /* e; never sent */
    NOTIFY_STREAM = 1 << 10,  /* t */
    NOTIFY_MODULE = 1 << 11,  /* d; never sent */
    NOTIFY_MISS = 1 << 12,    /* m; never sent */
    NOTIFY_NEW = 1 << 13      /* n */
};

enum { NOTIFY_TEXT_MAX = 16 }; /* with NUL */

/* The callbacks that receive keyspace notifications and published messages. The
 * arguments are borrowed. A callback may pause to let the node send heartbeats,
 * but must not change the store. */
struct command_events {
    void *ctx;
    unsigned flags; /* enum notify_flag: the events that are wanted */
    void (*notify)(void *ctx, unsigned db, const char *event, struct bytes key);
    /* Returns the number of receivers on this node. */
    uint64_t (*publish)(void *ctx, struct bytes channel, struct bytes message,
                        bool is_sharded);
};

static inline bool notify_is_wanted(const struct command_env *env,
                                    unsigned flags)
{
    return env->events != NULL && (env->events->flags & flags) != 0;
}

/* Report a change of a key in the selected database. */
static inline void command_notify(const struct command_env *env,
                                  enum notify_flag flag, const char *event,
                                  struct bytes key)
{
    if (notify_is_wanted(env, flag)) {
        env->events->notify(env->events->ctx, env->db, event, key);
    }
}

/* Report that a key or some of its fields are deleted after their expiry. */
void notify_expired(const struct command_env *env, struct bytes key,
                    enum store_expired what);

/* Finds out in a trial whether a write sends a notification. Such a write needs
 * a log entry even if it changes nothing: any node may have a subscriber. */
struct notify_probe {
    struct command_events events;
    bool has_notified;
};

/* Return the command_env.events for commands without COMMAND_PUBLISHES; NULL if
 * notifications are off. The result points into the probe. */
const struct command_events *notify_probe_init(struct notify_probe *probe,
                                               struct store *store);

#define NOTIFY_SETTING "notify-keyspace-events"

/* The flags that CONFIG SET has stored for all nodes. */
unsigned notify_setting(struct store *store);
/* Whether the call is exactly "CONFIG SET notify-keyspace-events value". */
bool notify_is_set_by(uint32_t argc, const struct bytes *argv);
/* Validate the letters of a value of the setting. Returns false after writing
 * the error reply of CONFIG SET. */
bool notify_check(struct bytes text, struct buffer *reply);
/* Convert letters such as "KEA" into flags. Returns false if a letter is
 * unknown. */
bool notify_parse(struct bytes text, unsigned *flags);
/* Validate the option --keyspace-events. Errors: ERR_INVALID. */
int notify_check_option(const char *text, struct err_info *info);
/* Write the flags as letters, as CONFIG GET of Redis shows them. Returns
 * out. */
const char *notify_format(unsigned flags, char out[NOTIFY_TEXT_MAX]);

#endif
