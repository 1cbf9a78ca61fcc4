/* Records the pops of clients that use a gateway, so that the gateway may push
 * undelivered elements back. */
#include "node/client/access/popped.h"

#include <stdlib.h>

#include "node/client/client.h"
#include "node/command/undo.h"
#include "node/session/relay.h"
#include "util/checksum.h"

static uint64_t hash_push(const struct popped *x, uint64_t session, unsigned db,
                          uint16_t code, uint32_t argc,
                          const struct bytes *argv)
{
    const uint64_t head[] = {session, db, code};
    uint64_t hash = checksum(head, sizeof head, x->seed);

    for (uint32_t i = 1; i < argc; i++) {
        hash = checksum(argv[i].data, argv[i].size, hash);
    }
    return hash | 1;
}

/* The newest record with this hash; NULL: there is none. */
static uint64_t *find(const struct popped *x, uint64_t hash)
{
    for (uint64_t age = 1; age <= POPPED_MAX && age <= x->n_added; age++) {
        uint64_t *record = &x->hashes[(x->n_added - age) % POPPED_MAX];

        if (*record == hash) {
            return record;
        }
    }
    return NULL;
}

/* False: no user can need a record, or there is no memory for the ring. */
static bool prepare(struct core *s)
{
    struct popped *x = &s->clients->popped;
    struct store_keyspace users;

    store_get_keyspace(machine_store(s->machine), STORE_USERS, 0, &users);
    if (users.n_keys > 0 && x->hashes == NULL) {
        x->hashes = calloc(POPPED_MAX, sizeof *x->hashes);
        x->seed = s->io.random(s->io.ctx);
    }
    return users.n_keys > 0 && x->hashes != NULL;
}

static void record_pop(struct core *s, const struct proposal *p,
                       struct bytes reply)
{
    const struct command *c = command_by_code(p->code);
    struct undo undo = {.code = undo_code_of(c, p->argc, p->argv)};
    struct popped *x = &s->clients->popped;
    struct undo_push push;

    if (undo.code != 0 && prepare(s) &&
        undo_parse(&undo, undo_names_key(c) ? NULL : &p->argv[1], reply)) {
        while (undo_n_elements(&undo) > 0 &&
               (push = undo_next(&undo)).argv != NULL) {
            x->hashes[x->n_added++ % POPPED_MAX] = hash_push(
                x, p->stamp.session, p->db, undo.code, push.argc, push.argv);
            free(push.argv);
            undo_drop(&undo, push.n_elements);
        }
    }
    undo_close(&undo);
}

void popped_applied(struct core *s, uint64_t index, const struct proposal *p,
                    const struct buffer *reply)
{
    const struct popped *x = &s->clients->popped;
    uint64_t *record;

    (void)index;
    if (p == NULL || p->kind != PROPOSAL_COMMAND || p->stamp.session == 0 ||
        bytes_starts(buffer_bytes(reply), bytes_of("-"))) {
        return;
    }
    if (!p->restores) {
        record_pop(s, p, buffer_bytes(reply));
    } else if ((record = find(x, hash_push(x, p->stamp.session, p->db, p->code,
                                           p->argc, p->argv))) != NULL) {
        *record = 0;
    }
}

bool popped_allows(const struct session *session, const struct rights *rights,
                   const struct command *c, uint32_t argc,
                   const struct bytes *argv)
{
    const struct popped *x = &session->core->clients->popped;
    const struct relay *relay = session->relay;
    uint64_t n_steps = 0;

    return relay != NULL && relay->restores &&
           client_of(session)->transaction.queue == NULL &&
           find(x, hash_push(x, relay->stamp.session, session->db, c->code,
                             argc, argv)) != NULL &&
           rights_allow_key(rights, argv[1], COMMAND_ACCESS_WRITE, &n_steps);
}

bool popped_needs_record(const struct rights *rights, const struct command *c,
                         uint32_t argc, const struct bytes *argv)
{
    uint16_t code = undo_code_of(c, argc, argv);

    return code != 0 && rights->commands[code] == 0;
}

void popped_close(struct core *s)
{
    free(s->clients->popped.hashes);
}
