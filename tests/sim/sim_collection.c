/* The check of replies about collections.
 *
 * The log is the order of the writes, so no search for one is needed. When an
 * entry is applied for the first time on any node, the model (sim_model.h) runs
 * it too, and must agree with its reply. Then:
 *   - a write is applied at most once, and never if it was refused;
 *   - a client gets the reply of an entry with its commands that was applied
 *     after it sent them, and no two clients get that of the same entry;
 *   - or else its commands change nothing, and give that reply, in a state that
 *     was the latest at some time between its invocation and its reply;
 *   - a read returns a version of the key that was the latest at some time
 *     between its invocation and its reply.
 * Together, the history of all these keys is linearizable. Equal writes cannot
 * be told apart, so they are counted. */
#include "tests/sim/sim.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "node/replica/inspect.h"
#include "node/store/collection.h"
#include "tests/lib/store_check.h"

struct key_version {
    uint64_t since; /* timestamp */
    uint64_t digest;
    struct model_key key; /* a copy */
};

struct write {
    uint64_t sum;
    struct buffer commands; /* as sim_collections.drawn */
    bool is_refused;
};

struct result {
    uint64_t timestamp;
    uint64_t sum, reply_sum;
    bool is_answered;
};

/* A write without an entry is answered once the entry before it is committed.
 * The model may not have run that entry yet. `size` bytes of reply follow. */
struct early_reply {
    struct sim_op op;
    size_t size;
};

/* A buffer of which nothing is consumed, as an array. */
#define ITEMS(type, b) ((type *)(b)->base)
#define N_ITEMS(type, b) (buffer_size(b) / sizeof(type))

void sim_collections_close(struct sim *sim)
{
    struct sim_collections *s = &sim->collections;

    model_close(&s->model);
    for (unsigned key = 0; key < MODEL_KEYS; key++) {
        for (size_t i = 0; i < N_ITEMS(struct key_version, &s->versions[key]);
             i++) {
            free(ITEMS(struct key_version, &s->versions[key])[i].key.at);
        }
        buffer_close(&s->versions[key]);
    }
    for (size_t i = 0; i < N_ITEMS(struct write, &s->writes); i++) {
        buffer_close(&ITEMS(struct write, &s->writes)[i].commands);
    }
    buffer_close(&s->writes);
    buffer_close(&s->results);
    buffer_close(&s->early_replies);
    buffer_close(&s->drawn);
}

/* ---- writes ---- */

uint64_t sim_collection_sum(uint64_t sum, uint32_t argc,
                            const struct bytes *argv)
{
    for (uint32_t i = 0; i < argc; i++) {
        sum = checksum(argv[i].data, argv[i].size, sum + 1);
    }
    return sum;
}

int64_t sim_collection_sent(struct sim *sim, uint64_t sum)
{
    struct buffer *writes = &sim->collections.writes;
    const struct buffer *drawn = &sim->collections.drawn;
    struct write w = {.sum = sum};

    buffer_append(&w.commands, buffer_data(drawn), buffer_size(drawn));
    buffer_append(writes, &w, sizeof w);
    return (int64_t)N_ITEMS(struct write, writes) - 1;
}

static struct write *write_of(struct sim *sim, const struct sim_op *op)
{
    return &ITEMS(struct write, &sim->collections.writes)[op->argument];
}

static void check_once(struct sim *sim, uint64_t sum)
{
    const struct sim_collections *s = &sim->collections;
    unsigned n_sent = 0, n_applied = 0;

    for (size_t i = 0; i < N_ITEMS(struct write, &s->writes); i++) {
        const struct write *w = &ITEMS(struct write, &s->writes)[i];
        n_sent += w->sum == sum && !w->is_refused;
    }
    for (size_t i = 0; i < N_ITEMS(struct result, &s->results); i++) {
        n_applied += ITEMS(struct result, &s->results)[i].sum == sum;
    }
    if (n_applied > n_sent && !s->was_reset) {
        sim_fail(sim,
                 "a write of a collection is applied %u times; it was sent %u "
                 "times without being refused",
                 n_applied, n_sent);
    }
}

void sim_collection_failed(struct sim *sim, const struct sim_op *op)
{
    if (op->kind == SIM_OP_CHANGE) {
        write_of(sim, op)->is_refused = true;
        check_once(sim, write_of(sim, op)->sum);
    }
}

static struct model_key copy_of(const struct model_key *k)
{
    struct model_key copy = *k;

    copy.capacity = k->n;
    copy.at = k->n > 0 ? malloc(k->n * sizeof *k->at) : NULL;
    if (k->n > 0) {
        memcpy(copy.at, k->at, k->n * sizeof *k->at);
    }
    return copy;
}

static bool is_same(const struct model_key *a, const struct model_key *b)
{
    return a->holds == b->holds && a->expire_ms == b->expire_ms &&
           a->n == b->n &&
           (a->n == 0 || memcmp(a->at, b->at, a->n * sizeof *a->at) == 0);
}

/* The last version of a key from before a time. */
static const struct key_version *version_before(const struct sim *sim,
                                                unsigned key, uint64_t time)
{
    static const struct key_version absent;
    const struct buffer *b = &sim->collections.versions[key];
    size_t n = N_ITEMS(struct key_version, b);

    while (n > 0 && ITEMS(struct key_version, b)[n - 1].since >= time) {
        n--;
    }
    return n > 0 ? &ITEMS(struct key_version, b)[n - 1] : &absent;
}

/* Whether a write gives this reply in the state before *time, and leaves that
 * state as it is. Sets *time to the beginning of the state. */
static bool is_idle_before(struct sim *sim, const struct sim_op *op,
                           struct bytes reply, uint64_t *time)
{
    const struct buffer *commands = &write_of(sim, op)->commands;
    const uint8_t *at = reply.data, *end = at + reply.size;
    const struct key_version *versions[MODEL_KEYS];
    struct bytes argv[SIM_COLLECTION_ARGS_MAX];
    struct sim_reply head;
    struct model model = {.extra_ms = 0};
    uint64_t since = 0;
    size_t offset = 0;
    bool is_idle = op->n_commands == 1 || sim_reply_parse(&at, end, &head);
    uint32_t argc;

    for (unsigned key = 0; key < MODEL_KEYS; key++) {
        versions[key] = version_before(sim, key, *time);
        model.keys[key] = copy_of(&versions[key]->key);
        since = versions[key]->since > since ? versions[key]->since : since;
    }
    while (is_idle &&
           (argc = sim_collection_next(commands, &offset, argv)) > 0) {
        is_idle =
            model_write(&model, sim_clock_bound_ms(sim), argc, argv, &at, end);
    }
    for (unsigned key = 0; key < MODEL_KEYS; key++) {
        is_idle = is_idle && is_same(&model.keys[key], &versions[key]->key);
    }
    model_close(&model);
    *time = since;
    return is_idle;
}

static bool was_idle(struct sim *sim, const struct sim_op *op,
                     struct bytes reply)
{
    for (uint64_t time = UINT64_MAX; time > op->invoked;) {
        if (is_idle_before(sim, op, reply, &time)) {
            return true;
        }
    }
    return false;
}

static void check_write(struct sim_client *c, const struct sim_op *op,
                        struct bytes reply)
{
    struct buffer *results = &c->sim->collections.results;
    uint64_t sum = write_of(c->sim, op)->sum;
    uint64_t reply_sum = checksum(reply.data, reply.size, 0);
    bool is_idle = was_idle(c->sim, op, reply);
    const struct replica *replica = c->sim->nodes[c->node].replica;

    for (size_t i = 0; i < N_ITEMS(struct result, results); i++) {
        struct result *r = &ITEMS(struct result, results)[i];
        if (r->sum == sum && r->reply_sum == reply_sum && !r->is_answered &&
            r->timestamp > op->invoked) {
            r->is_answered = !is_idle; /* it may be that of another client */
            return;
        }
    }
    if (is_idle) {
        COVER(collection_poll_checked);
        sim_collection_failed(c->sim, op); /* it must never be applied */
        return;
    }
    if (replica != NULL &&
        replica_applied(replica) < replica_inspect(replica).commit &&
        !sim_check_entry(&c->sim->check, replica_applied(replica) + 1)
             ->has_payload) {
        struct early_reply early = {*op, reply.size};

        buffer_append(&c->sim->collections.early_replies, &early, sizeof early);
        buffer_append(&c->sim->collections.early_replies, reply.data,
                      reply.size);
        return;
    }
    sim_fail(c->sim,
             "client %u got a reply to a write of a collection that no applied "
             "entry gave",
             c->id);
}

static void check_early_replies(struct sim *sim)
{
    struct buffer *replies = &sim->collections.early_replies;
    struct early_reply early;

    while (buffer_size(replies) > 0) {
        memcpy(&early, buffer_data(replies), sizeof early);
        if (!was_idle(sim, &early.op,
                      (struct bytes){buffer_data(replies) + sizeof early,
                                     early.size})) {
            sim_fail(sim, "a write of a collection got a reply that no "
                          "committed entry explains");
        }
        sim_collection_failed(sim, &early.op); /* it must never be applied */
        buffer_consume(replies, sizeof early + early.size);
    }
}

/* ---- reads ---- */

static void note_versions(struct sim *sim)
{
    struct sim_collections *s = &sim->collections;
    uint64_t now = sim_timestamp_next(sim);

    for (unsigned key = 0; key < MODEL_KEYS; key++) {
        const struct model_key *k = &s->model.keys[key];
        if (!is_same(k, &version_before(sim, key, now)->key)) {
            struct key_version v = {now, model_digest(k), copy_of(k)};
            buffer_append(&s->versions[key], &v, sizeof v);
        }
    }
}

/* A committed entry advances the clock before it runs. The reads that precede
 * its write in a pipeline see the state in between. */
static void advance_clock(struct sim_node *n)
{
    model_expire(&n->sim->collections.model,
                 machine_clock(replica_machine(n->replica)));
    note_versions(n->sim);
}

/* The digest of an empty key is 0. */
static bool was_current(struct sim *sim, unsigned key, uint64_t digest,
                        uint64_t invoked)
{
    const struct buffer *b = &sim->collections.versions[key];

    for (size_t i = N_ITEMS(struct key_version, b); i > 0; i--) {
        const struct key_version *v = &ITEMS(struct key_version, b)[i - 1];
        if (v->digest == digest ||
            (digest == 0 && v->key.expire_ms != 0 &&
             v->key.expire_ms <= sim_clock_bound_ms(sim))) {
            return true;
        }
        if (v->since < invoked) {
            return false;
        }
    }
    return digest == 0;
}

static void check_read(struct sim_client *c, const struct sim_op *op,
                       struct bytes reply)
{
    unsigned key = (unsigned)op->argument;
    struct sim_node *n = &c->sim->nodes[c->node];
    struct model_key got = {0};

    COVER(collection_read);
    if (n->replica != NULL &&
        !sim_check_entry(&c->sim->check, replica_applied(n->replica) + 1)
             ->has_payload) {
        advance_clock(n);
    }
    if (!model_load(&got, key, reply) ||
        !was_current(c->sim, key, model_digest(&got), op->invoked)) {
        sim_fail(c->sim,
                 "client %u read %zu elements of %s, which it never had during "
                 "the read; it has %zu now",
                 c->id, got.n, model_key_name(key),
                 c->sim->collections.model.keys[key].n);
    }
    free(got.at);
}

static bool begins(struct bytes reply, const char *text)
{
    return reply.size >= strlen(text) &&
           memcmp(reply.data, text, strlen(text)) == 0;
}

bool sim_collection_answer(struct sim_client *c, const struct sim_op *op,
                           struct bytes reply)
{
    if (begins(reply, "-") && !begins(reply, "-WRONGTYPE") &&
        !begins(reply, "-ERR no such key")) {
        return false;
    }
    if (op->kind == SIM_OP_CONTENTS) {
        check_read(c, op, reply);
    } else {
        check_write(c, op, reply);
    }
    c->sim->collections.n_checked++;
    return true;
}

/* ---- entries ---- */

/* Count the forms of the keys, and the large ones that have gone. */
static void cover_forms(struct sim *sim, struct store *store, bool is_sweep)
{
    static const enum sim_cover_point trees[MODEL_TYPES] = {
        SIM_COVER_tree_of_hash, SIM_COVER_tree_of_list, SIM_COVER_tree_of_set,
        SIM_COVER_tree_of_zset, SIM_COVER_tree_of_stream};

    for (unsigned key = 0; key < MODEL_KEYS; key++) {
        const struct store_item *item =
            store_get(store, 0, bytes_of(model_key_name(key)));
        uint8_t type = item != NULL ? store_item_type(item) : STORE_STRING;
        bool is_tree = (type & STORE_TREE) != 0;
        bool *was_tree = &sim->collections.is_tree[key];
        if (is_tree && !*was_tree) {
            sim_cover_counts[trees[key / 2]]++;
        } else if (!is_tree && *was_tree && is_sweep) {
            COVER(tree_expired);
        } else if (!is_tree && *was_tree && item != NULL) {
            COVER(tree_overwritten);
        } else if (!is_tree && *was_tree) {
            COVER(tree_removed);
        }
        *was_tree = is_tree;
    }
}

/* False if the command is not for the model. */
static bool run_command(struct sim_node *n, uint32_t argc,
                        const struct bytes *argv, const uint8_t **at,
                        const uint8_t *end, uint64_t *sum)
{
    const uint8_t *reply = *at;
    unsigned key = argc > 1 ? model_key_find(argv[1]) : MODEL_KEYS;

    if (key == MODEL_KEYS && (argc < 2 || !model_ignores(argv[0]))) {
        return false;
    }
    *sum = sim_collection_sum(*sum, argc, argv);
    if (key < MODEL_KEYS && !n->sim->collections.is_tree[key]) {
        COVER(packed_written);
    }
    if (!model_write(&n->sim->collections.model,
                     machine_clock(replica_machine(n->replica)), argc, argv, at,
                     end)) {
        sim_fail(n->sim, "node %u gives a wrong reply to %.*s %.*s: %.*s",
                 n->id, (int)argv[0].size, (const char *)argv[0].data,
                 (int)argv[1].size, (const char *)argv[1].data,
                 (int)(end - reply < 100 ? end - reply : 100),
                 (const char *)reply);
    }
    return true;
}

static bool run_proposal(struct sim_node *n, const struct proposal *p,
                         const struct buffer *reply, uint64_t *sum)
{
    const uint8_t *at = buffer_data(reply), *end = at + buffer_size(reply);
    struct byte_reader commands =
        byte_reader(p->transaction.commands.data, p->transaction.commands.size);
    struct sim_reply head;
    bool is_ours = p->transaction.n_commands > 0 && !p->transaction.is_batch;
    uint64_t clock_ms = machine_clock(replica_machine(n->replica));
    uint32_t argc;

    n->sim->collections.model.extra_ms =
        sim_time_granted(p, clock_ms) - clock_ms;
    if (p->kind == PROPOSAL_COMMAND) {
        return run_command(n, p->argc, p->argv, &at, end, sum);
    }
    (void)sim_reply_parse(&at, end, &head);
    while (is_ours && (argc = transaction_next(&commands, p->argv)) > 0) {
        is_ours = run_command(n, argc, p->argv, &at, end, sum);
    }
    return is_ours;
}

void sim_collection_applied(struct sim_node *n, const struct proposal *p,
                            const struct buffer *reply)
{
    struct sim *sim = n->sim;
    struct result r = {0};

    if (sim->options.collection_types == 0) {
        return;
    }
    advance_clock(n);
    if (p != NULL && run_proposal(n, p, reply, &r.sum)) {
        r.timestamp = sim_timestamp_next(sim);
        r.reply_sum = checksum(buffer_data(reply), buffer_size(reply), 0);
        buffer_append(&sim->collections.results, &r, sizeof r);
        check_once(sim, r.sum);
    }
    note_versions(sim);
    check_early_replies(sim);
    cover_forms(sim, machine_store(replica_machine(n->replica)), p == NULL);
}

void sim_collection_check_store(struct sim_node *n)
{
    if (n->sim->options.collection_types != 0 && !sim_node_is_in_entry(n) &&
        !sim_node_is_starting(n)) {
        COVER(store_checked);
        store_check(machine_store(replica_machine(n->replica)));
    }
}

static void load_expiries(struct model_key *k, struct store *store,
                          const struct store_item *item)
{
    struct collection hash;
    struct buffer name = {0};

    collection_open(&hash, store, 0, store_item_key(item), STORE_HASH, item);
    for (size_t i = 0; i < k->n; i++) {
        buffer_clear(&name);
        sim_collection_put_element(&name, k->at[i].name);
        k->at[i].expire_ms =
            collection_field_expiry(&hash, buffer_bytes(&name));
    }
    buffer_close(&name);
}

void sim_collections_restart(struct sim *sim, struct store *store)
{
    struct buffer reply = {0};

    for (unsigned key = 0; key < MODEL_KEYS; key++) {
        const struct store_item *item =
            store_get(store, 0, bytes_of(model_key_name(key)));
        struct model_key *k = &sim->collections.model.keys[key];
        struct command_env env = command_env_for(store, LEVEL_MAX, 0);
        struct bytes argv[5];
        uint32_t argc = model_read_command(key, argv);
        buffer_truncate(&reply, 0);
        command_run(command_find(argv[0]), &env, argc, argv, &reply);
        if (!model_load(
                k, key,
                (struct bytes){buffer_data(&reply), buffer_size(&reply)})) {
            sim_fail(sim, "%s is left malformed", model_key_name(key));
        }
        k->expire_ms = item != NULL ? store_item_expire_ms(item) : 0;
        if (item != NULL && store_item_kind(item) == STORE_HASH) {
            load_expiries(k, store, item);
        }
    }
    buffer_close(&reply);
    sim->collections.was_reset = true;
    buffer_clear(&sim->collections.early_replies);
    note_versions(sim);
}
