/* A call: one request of a client, with a copy of its arguments and its class.
 *
 * The class is fixed when the request arrives, except that holds_writes and
 * drops_reply can be set later. Each function that returns a call returns NULL
 * without memory; the caller frees the call, or gives it to a queue. */
#ifndef GATEWAY_LOGIC_CALL_H
#define GATEWAY_LOGIC_CALL_H

#include "gateway/logic/queue.h"
#include "gateway/logic/slots.h"
#include "node/command/undo.h"

enum call_role {
    CALL_PLAIN,
    CALL_MULTI,
    CALL_QUEUED,
    CALL_EXEC,
    CALL_DISCARD,
    CALL_WATCH,
    CALL_UNWATCH,
    CALL_BATCH,   /* stands for the calls in queue.batched */
    CALL_RETURN,  /* pushes elements back for a push-back client */
    CALL_REFUSED, /* the node must answer with the argument as an error */
    CALL_LOCAL,   /* the gateway answers with the argument */
    CALL_FINAL    /* likewise, and the connection then ends */
};

struct call {
    struct list_link link;
    const struct command *command; /* NULL: unknown */
    enum call_role role;
    bool is_write; /* the call needs a stamp */
    /* Later writes wait until this call is answered. The cluster may store no
     * reply for it, and a repetition after a later write would be wrong. */
    bool holds_writes;
    /* A read that does not hold writes if it is sent with a stamp; see
     * LINK_PASSED. */
    bool may_be_passed;
    bool sets_caching; /* CLIENT CACHING, whose reply is known */
    bool is_blocking;
    bool is_setting;            /* it changes the state of the connection */
    bool changes_subscriptions; /* SUBSCRIBE, UNSUBSCRIBE or a variant */
    bool is_unrepeatable;       /* it has no stamp, and must not be repeated */
    bool administers; /* it changes users, options, members or clients */
    bool kills_script;
    bool drops_reply;
    uint16_t undo_code;  /* of a pop (node/command/undo.h); else 0 */
    uint16_t n_folded;   /* of an EXEC: the earlier calls in it (fold.h) */
    uint32_t n_elements; /* that CALL_RETURN pushes; of an EXEC: its pops */
    uint32_t argc;
    struct queue_entry queued;
    struct slots_claim stamp;
    size_t size;
    uint8_t args[]; /* as bulk strings of RESP */
};

/* The state of a connection after all its requests, also unanswered ones. */
struct call_context {
    bool is_in_multi;
    /* The client has sent a command that can pop an element from a queue. */
    bool may_hold_job;
    bool multi_writes, multi_holds; /* for is_write and holds_writes of EXEC */
    uint32_t n_multi_pops;
    bool is_muted, skips_reply; /* by CLIENT REPLY */
};

/* One request of a call that has several. */
struct call_part {
    uint32_t argc;
    struct bytes args; /* borrowed */
};

/* The call for the next request of a client. Updates the context. args: the
 * result of call_args_in for that request, or empty. */
struct call *call_classify(struct call_context *context, uint32_t argc,
                           const struct bytes *argv, struct bytes args);
/* Set only the class of *out, as call_classify would. False: the request cannot
 * be folded (fold.h), and the context is no longer valid. */
bool call_classify_part(struct call_context *context, uint32_t argc,
                        const struct bytes *argv, struct call *out);
/* The same for a request that the gateway refuses unread. */
struct call *call_refuse_next(struct call_context *context, const char *error);
/* The context assumes that MULTI and RESET succeed. Correct it when all calls
 * are answered. */
void call_correct_context(struct call_context *context, bool is_in_multi);

/* A plain call with a copy of argv. */
struct call *call_new(uint32_t argc, const struct bytes *argv);
/* A call with a role and one argument. */
struct call *call_new_text(enum call_role role, struct bytes text);
struct call *call_new_refusal(const char *error, bool drops_reply);
struct call *call_new_return(const struct undo_push *push);
/* The CALL_BATCH for n calls from `first` on. */
struct call *call_new_batch(const struct call *first, unsigned n);
/* The folded call for the n parts of a transaction, with the class of EXEC. */
struct call *call_new_folded(const struct call *exec,
                             const struct call_part *parts, unsigned n);
/* Append a waiting call for each part of a folded call to an empty list. False:
 * out of memory; the list is empty. */
bool call_unfold(const struct call *folded, struct list *out);
/* A queued command without its arguments; see settings_trim. */
struct call *call_new_trimmed(const struct call *queued);
/* A waiting copy with no stamp and no stored reply. */
struct call *call_copy(const struct call *call);
/* The same for a queued command that is to run outside its transaction. */
struct call *call_copy_unqueued(const struct call *queued);
/* Copy a call that has no stamp. The copy has the same state, and the same
 * number of arguments, taken from argv. */
struct call *call_copy_with(const struct call *call, const struct bytes *argv);
/* NULL is allowed. */
void call_free(struct call *call);

void call_hold_writes(struct call *call);
void call_drop_reply(struct call *call);
/* Whether a command is SUBSCRIBE, UNSUBSCRIBE or one of their variants. NULL is
 * allowed. */
bool call_is_about_subscriptions(const struct command *command);
/* Whether it is a SELECT of a valid database, outside a transaction. */
bool call_selects(const struct call *call);
/* Whether a transaction runs the call from the state of its node, like INFO. */
bool call_runs_after_exec(const struct call *call);
/* Take the next argument from `rest`, which begins as call_args. False: no
 * argument is left. */
bool call_next_arg(struct bytes *rest, struct bytes *arg);

/* The bulk strings of a request that resp_parse has accepted. Empty if the
 * request is inline. */
struct bytes call_args_in(struct bytes request);

static inline struct bytes call_args(const struct call *call)
{
    return (struct bytes){call->args, call->size};
}

static inline bool call_is_local(const struct call *call)
{
    return call->role == CALL_LOCAL || call->role == CALL_FINAL;
}

static inline bool call_is_passed(const struct call *call)
{
    return call->stamp.sequence != 0 && !call->is_write;
}

static inline size_t call_memory(const struct call *call)
{
    return sizeof *call + call->size;
}

static inline struct call *call_after(const struct call *call)
{
    return LIST_ITEM(call->link.next, struct call, link);
}

static inline bool reply_is_null(struct bytes reply)
{
    return bytes_is(reply, "*-1\r\n") || bytes_is(reply, "$-1\r\n") ||
           bytes_is(reply, "_\r\n");
}

#endif
