/* Finds the consumer groups whose blocked clients a write may wake. */
#include "node/client/blocking/groups.h"

#include "node/client/blocking/blocked_state.h"
#include "node/client/client.h"
#include "node/command/stream_read.h"

void groups_check(struct core *s, struct waiter_key *k)
{
    struct command_env env = blocked_env_for(s, k->db);
    struct blocking_supply now =
        blocking_supply(&env, BLOCKING_READ, k->name, (struct bytes){NULL, 0});

    core_charge_work(s, (uint64_t)4 * SERVICE_ARGUMENT_STEPS);
    waiter_mark_groups(waiters_of(s), k, &now);
}

/* Mark the group's queue in every database, because a transaction may have
 * selected any database before the command. */
static void mark_group(struct core *s, struct bytes key, struct bytes group)
{
    for (unsigned db = 0; db < STORE_DATABASES; db++) {
        waiter_mark_group(waiters_of(s), db, key, group);
    }
}

/* Mark the groups that one applied command affects (a proposal_visit_cb).
 * XGROUP can give a group entries to read although the stream is unchanged.
 * XREADGROUP may take the entries that were left to an older waiter of another
 * node (turn.h), so the local waiters need not wait for that waiter any
 * longer. */
static void note_command(void *ctx, const struct command *c, uint32_t argc,
                         const struct bytes *argv)
{
    struct buffer ignored = {0};
    struct stream_read r;

    if (c->code == COMMAND_CODE_XGROUP && argc > 3) {
        mark_group(ctx, argv[2], argv[3]);
    } else if (c->code == COMMAND_CODE_XREADGROUP && turn_is_awaited(ctx) &&
               stream_read_parse(argc, argv, &r, &ignored)) {
        for (uint32_t i = 0; i < r.n_keys && i < TURN_KEYS_MAX; i++) {
            mark_group(ctx, r.keys[i], r.group);
        }
    }
    buffer_close(&ignored);
}

void groups_applied(struct core *s, const struct proposal *p)
{
    if (p != NULL && waiters_of(s)->n_groups > 0) {
        proposal_visit(p, note_command, s);
    }
}
