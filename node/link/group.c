/* Decides whether requests may be grouped; see group.h. */
#include "node/link/group.h"

#include "node/client/blocking/blocked_early.h"
#include "node/client/client.h"
#include "node/command/encoding.h"
#include "node/command/outline.h"
#include "node/link/direct_batch.h"
#include "node/link/link.h"

/* The round of the barrier must confirm the read, so it must not have started.
 */
static bool shares_barrier(const struct request *last)
{
    return last->state == REQUEST_ASKED && last->handler == NULL &&
           last->asked_round == replica_read_round(last->core->replica);
}

static bool is_same_pop(const struct request *last, const struct command *c,
                        uint32_t argc, const struct bytes *argv)
{
    bool is_equal = last->command == c && last->argc == argc;

    for (uint32_t i = 1; is_equal && i < argc; i++) {
        is_equal = bytes_compare(last->argv[i], argv[i]) == 0;
    }
    return is_equal;
}

/* Whether a write is short, reaches no limit but those of memory and disk, and
 * waits for no pop. Alone, a write that adds no data may need no entry. */
static bool is_plain_write(struct session *session, const struct command *c,
                           uint32_t argc, const struct bytes *argv)
{
    size_t size = command_encoded_size(argc, argv);
    struct outline outline = {0};

    if ((c->flags & COMMAND_DENYOOM) == 0 || size > DIRECT_COMMAND_BYTES_MAX) {
        return false;
    }
    outline_add(&outline, c, argc, argv, size);
    return outline_is_plain(&outline) &&
           !blocked_meets_waiters(session, session->db, c, argc, argv);
}

/* In a batch, PUBLISH does not wait for the reports of other nodes. It counts
 * on the leader if the batch has a script, or else on this node. */
static bool counts_all_receivers(struct core *s)
{
    return !publish_count_has_peers(s) && !links_await_subscribers(s) &&
           (replica_is_leader(s->replica) ||
            s->clients->channels.n_listeners == 0);
}

/* Every node would run LCS, whose cost is not estimated. */
bool group_may_log(const struct command *c, uint32_t argc,
                   const struct bytes *argv)
{
    return transaction_may_batch(c) && c->code != COMMAND_CODE_LCS &&
           (command_called_flags(c, argc, argv) & COMMAND_AFTER_EXEC) == 0;
}

/* Whether the command needs only the log entry of its batch. */
static bool runs_in_entry(struct session *session, bool is_in_multi,
                          const struct command *c, uint32_t argc,
                          const struct bytes *argv)
{
    const struct rights *rights = access_rights(session);

    if (c->code == (is_in_multi ? COMMAND_CODE_EXEC : COMMAND_CODE_MULTI)) {
        return true;
    }
    return group_may_log(c, argc, argv) &&
           ((c->flags & COMMAND_PUBLISHES) == 0 ||
            counts_all_receivers(session->core)) &&
           (rights == NULL || is_in_multi ||
            !popped_needs_record(rights, c, argc, argv));
}

/* A batch has no watches, and cannot hold back only some of its commands, as a
 * pause or a dispute about the time does (node/client/commands/dispute.h). */
static bool may_relay(const struct session *session)
{
    const struct client *c = client_of(session);

    return session_first(session) == NULL && c->transaction.queue == NULL &&
           c->watches.n == 0 && !c->watches.broken &&
           session->core->holds == NULL && !dispute_is_open(session->core);
}

/* The leader decides. Asking here only saves the trip of a batch that it would
 * decline. */
static bool leader_may_accept(const struct core *s)
{
    return leader_has_ample_memory(s->leader, 0);
}

static bool batch_has_space(const struct core *s, uint32_t n)
{
    return n == 0 ? leader_may_accept(s) : n < intake_share(s);
}

bool group_admits(struct session *session, const struct group *g,
                  const struct command *c, uint32_t argc,
                  const struct bytes *argv)
{
    const struct core *s = session->core;
    const struct request *last = g->last;

    /* A group has one time limit, delivers all replies, and tracks no keys. Any
     * command that changes a setting of the session has a request of its own,
     * so `last` has the present settings. */
    if (!core_can_serve(s) || session_drops_reply(session) ||
        client_tracks_next(session) ||
        (last != NULL &&
         (last->drops_reply ||
          (g->kind != GROUP_POPS && last->arrived_ms != session->used_ms)))) {
        return false;
    }
    switch (g->kind) {
    case GROUP_READS:
        return shares_barrier(last);
    case GROUP_POPS:
        return is_same_pop(last, c, argc, argv) && leader_may_accept(s);
    case GROUP_WRITES:
        return is_plain_write(session, c, argc, argv) &&
               batch_has_space(s, g->n);
    case GROUP_RELAYED:
        return (g->n > 0 || may_relay(session)) &&
               (g->is_in_multi || batch_has_space(s, g->n)) &&
               runs_in_entry(session, g->is_in_multi, c, argc, argv) &&
               !(g->has_woken &&
                 blocked_meets_waiters(session, g->db, c, argc, argv));
    }
    return false;
}
