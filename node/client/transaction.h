/* MULTI, EXEC, DISCARD, WATCH and UNWATCH.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_TRANSACTION_H
#define NODE_CLIENT_TRANSACTION_H

#include "node/session/request.h"
#include "util/list.h"

/* The commands queued by MULTI; from EXEC on, the ctx of its request. */
struct command_queue {
    struct core *core;
    struct buffer commands;       /* see transaction_put_command */
    struct list locals;           /* see local.h */
    uint64_t flags;               /* of all commands */
    struct proposal_trial *trial; /* owned; NULL: it needs no trial */
    uint32_t n, argc_max;
    uint32_t n_keys;      /* with one for each command without keys */
    uint64_t cost;        /* sum of session_command_cost */
    unsigned actions;     /* enum worker_action, for OOM_QUEUE */
    bool is_new;          /* see command_is_new */
    uint8_t db;           /* selected after the last command */
    bool returns_value;   /* see session_returns_value */
    bool aborted;         /* a command was refused: EXEC fails */
    uint64_t counted;     /* bytes included in stats.transaction_bytes */
    bool selects;         /* EXEC selects another database */
    bool changes_watches; /* EXEC does, when it is answered */
};

/* Of a session. */
struct transaction_state {
    struct command_queue *queue; /* NULL: not in MULTI */
    uint64_t n_watch_changes; /* unanswered requests that change the watches */
};

extern const struct handler transaction_handler; /* the five commands */

/* Whether MULTI queues the command instead of executing it. */
bool session_takes_for_queue(const struct session *session,
                             const struct command *command);
void session_queue(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv);
/* Make the EXEC of an open MULTI fail, and free the queued commands. */
void session_abort_queue(struct session *session);
/* Deliver the error in scratch for a refused command; abort an open MULTI. */
void session_refused(struct session *session, struct bytes name);
/* Drop the queue of MULTI now, and the watches when the newest request, whose
 * reply is in scratch, is answered. */
void session_discard_queue(struct session *session);
void session_transaction_close(struct session *session);

#endif
