/* A session: a client connection without its socket. It has the output, the
 * settings that requests depend on, and the requests (request.h). It is the
 * first member of a struct client, which node/service/open.c allocates. The
 * "owner" of a session is the code that opened it and sends its output, usually
 * node/net.
 *
 * Thread: the loop. */
#ifndef NODE_SESSION_SESSION_H
#define NODE_SESSION_SESSION_H

#include <stdbool.h>
#include <stdint.h>

#include "node/resp/buffer.h"
#include "node/session/intake.h"
#include "node/session/options.h"
#include "node/session/relay.h"
#include "node/session/reply_space.h"
#include "node/session/request.h"
#include "node/session/busy.h"
#include "node/session/wake.h"
#include "util/list.h"

enum { SESSION_ADDRESS_MAX = 80 };

/* Texts that the client sets with CLIENT SETNAME and CLIENT SETINFO. */
enum session_label {
    SESSION_NAME,
    SESSION_LIB_NAME,
    SESSION_LIB_VERSION,
    SESSION_LABELS
};

struct link;

/* The reply of r is complete in the output. is_current: r has just run on the
 * present store. The callback may append messages to any output. */
typedef void (*session_tracking_cb)(const struct request *r, bool is_current);

/* A "run": consecutive writes of a client that have arrived together. */
struct session_run {
    uint64_t arrival_us, n_commands; /* of the core, at its last write */
    unsigned n, n_before;            /* its length, and that of the last run */
};

struct session {
    struct core *core;
    struct list_link link; /* in the list of all sessions, newest first */
    /* Work lists; a session is in each at most once. */
    struct list_link active_link, dirty_link, stalled_link;
    bool active, dirty, stalled, ending, failed;
    /* A request has failed because this node cannot serve, so the session
     * should end and its client try another node. */
    bool stranded;
    bool input_ended;  /* the client sends no more, and may have gone */
    bool runs_no_more; /* run no more requests, and close once the output is
                          sent */
    /* The client uses --listen-external, so it gets the addresses of
     * --advertise-external. */
    bool external;
    /* The kind of server that the client's port appears to be. */
    enum face face;
    struct relay *relay;       /* NULL unless its client is behind a gateway */
    struct link *gateway_link; /* NULL unless its client is a gateway */
    struct request_user *user; /* of its next request; NULL: not a stored one */
    session_tracking_cb tracking; /* NULL unless CLIENT TRACKING is on */
    session_output_cb output_cb;
    void *ctx;
    struct buffer output; /* any file may append to it */
    struct reply_progress reply_progress;
    struct request_queue requests;
    struct session_run run;
    struct wake wake; /* its wait for the blocked clients that it has woken */
    struct busy_session busy;     /* what it refuses after a slow script */
    struct intake_session intake; /* its wait for a turn to write */
    /* Size of the request that session_admit last refused, which the client's
     * connection still holds; or 0. */
    uint64_t next_bytes;
    int fd;     /* for CLIENT LIST; -1 if its client is behind a gateway */
    uint8_t db; /* the selected database */
    /* The database that a SELECT inside an unanswered EXEC will select;
     * otherwise equal to db. While the two differ, no requests are accepted,
     * because the EXEC may still fail. */
    uint8_t next_db;
    /* Set by HELLO and CLIENT. Never part of a log entry. */
    bool resp3;
    bool readonly; /* READONLY: reads may be stale */
    bool is_muted; /* CLIENT REPLY OFF */
    /* For CLIENT REPLY SKIP: how many commands get no reply, including the one
     * that is being submitted. */
    uint8_t n_skipped;
    /* Writes that may still exceed the memory limit, because the client has
     * popped a job (holder.h). */
    uint32_t n_oom_exempt_writes;
    uint64_t id; /* unique in this process */
    uint64_t opened_ms, used_ms;
    const struct command *last_command;  /* or NULL */
    struct bytes labels[SESSION_LABELS]; /* allocated with malloc */
    char address[SESSION_ADDRESS_MAX];   /* of the client; "": unknown */
    char local[SESSION_ADDRESS_MAX];     /* of this node; "": unknown */
};

struct session_list {
    struct list all;
    struct list active; /* may have work to do */
    struct list dirty;  /* have new output */
    /* Sessions whose reads cannot run yet: unread replies take too much memory,
     * or a long command has paused and still holds the store. The session that
     * has waited longest is first. */
    struct list stalled;
    /* A session in `stalled` waits for paused work on the store to end. */
    bool await_store;
    uint64_t last_id;
};

void session_skip_ids(struct core *s, uint64_t n);
/* Add a zeroed session to the core. ctx is retained. */
void session_init(struct session *session, struct core *s,
                  session_output_cb output, void *ctx);
/* Remove a session that has no requests, and free what it holds. */
void session_remove(struct session *session);

/* The oldest request; or NULL. */
static inline struct request *session_first(const struct session *session)
{
    return LIST_ITEM(session->requests.list.first, struct request, link);
}

/* The newest request; or NULL. */
static inline struct request *session_last(const struct session *session)
{
    return LIST_ITEM(session->requests.list.last, struct request, link);
}

/* ---- lists ---- */

/* Iterate over all sessions, from newest to oldest. Both return NULL at the
 * end. */
struct session *session_newest(const struct core *s);
struct session *session_older(const struct session *session);
/* Remove and return the next session of the list `active` or `dirty`; NULL if
 * the list is empty. takes_newest: the last one instead of the first. */
struct session *session_pop_active(struct core *s, bool takes_newest);
struct session *session_pop_dirty(struct core *s);
/* Set whether reads of the session wait for output space. */
void session_set_stalled(struct session *session, bool stalled);
void session_activate(struct session *session);
void session_activate_all(struct core *s);
void session_activate_stalled(struct core *s);
/* Record that a read waits because work on the store is paused halfway.
 * session_store_returned then activates the stalled sessions. */
void session_await_store(struct core *s);
/* Call this when a log entry has been applied completely. It activates the
 * sessions whose reads waited for that. In a series of long entries, this is
 * the only moment at which those reads can run. */
void session_store_returned(struct core *s);
void session_mark_dirty(struct session *session);
/* Let the output that was just added wait for the next reply. */
void session_delay_output(struct session *session);
/* Report that bytes were added to the output. */
void session_output_added(struct session *session);

/* Report that a complete reply has been appended to the output. */
static inline void session_reply_added(struct session *session)
{
    if (session->relay != NULL) {
        session->relay->replied(session);
    }
    session_output_added(session);
}

/* Count the write that is being submitted in its run. Returns the length of
 * that run, or of the last one if that was longer. */
unsigned session_extend_run(struct session *session);
void session_forget_runs(struct session *session);

/* ---- the end ---- */

/* Accept no more requests, and close after the last reply. */
void session_set_ending(struct session *session);
/* Like session_set_ending, and record that the client has closed its side of
 * the connection. */
void session_end_input(struct session *session);
/* Whether the client has closed its side, here or at its gateway. */
enum link_input session_input(const struct session *session);
/* Run and answer no more requests, and close once the existing output is
 * sent. */
void session_stop_requests(struct session *session);
/* Record that a request has failed because this node cannot serve requests,
 * although another node may. The owner should then end the session, so that the
 * client connects to another node. */
void session_advise_reconnect(struct session *session);
/* Call session_advise_reconnect if its client is behind a gateway and `reply`
 * is -CLUSTERDOWN or -UNKNOWN. */
void session_check_cluster_error(struct session *session, struct bytes reply);
/* Let the owner close the session at once. */
void session_kill(struct session *session);

/* ---- settings ---- */

void session_store_fd(struct session *session, int fd);
void session_set_addresses(struct session *session, const char *address,
                           const char *local);
/* Both pointers are retained. */
void session_set_relay(struct session *session, struct relay *relay);
void session_set_gateway_link(struct session *session, struct link *link);
void session_set_user(struct session *session, struct request_user *user);
void session_set_tracking(struct session *session, session_tracking_cb cb);
void session_set_oom_exempt_writes(struct session *session, uint32_t n);
void session_mark_external(struct session *session);
void session_mark_sentinel(struct session *session);
/* Store a copy of the text; an empty one unsets it. False: out of memory, the
 * old text is unchanged. */
bool session_set_label(struct session *session, enum session_label label,
                       struct bytes to);
void session_set_resp3(struct session *session, bool resp3);
void session_set_readonly(struct session *session, bool readonly);
void session_set_muted(struct session *session, bool is_muted,
                       uint8_t n_skipped);
void session_select(struct session *session, unsigned db, unsigned next_db);

/* Describe the client for a reply about the node. resp3 is the protocol when
 * the request arrived; a later HELLO may have changed the session's. */
static inline struct audience session_audience(const struct session *session,
                                               bool resp3)
{
    return (struct audience){session->face, resp3, session->external};
}

static inline void session_set_next_bytes(struct session *session, size_t size)
{
    session->next_bytes = size;
}

/* Whether the reply to the command that is being submitted is dropped. */
static inline bool session_drops_reply(const struct session *session)
{
    return session->is_muted || session->n_skipped > 0;
}

/* Count down CLIENT REPLY SKIP, after a command has been submitted. */
static inline void session_count_reply(struct session *session)
{
    session->n_skipped =
        (uint8_t)(session->n_skipped - (session->n_skipped > 0));
}

/* Record the arrival of a command. `command` is NULL if it was refused. */
static inline void session_used(struct session *session,
                                const struct command *command, uint64_t now_ms)
{
    session->used_ms = now_ms;
    if (command != NULL) {
        session->last_command = command;
    }
}

#endif
