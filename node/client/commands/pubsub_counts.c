/* The answers that nodes send each other:
 * - NUMSUB: a u64 count for each channel.
 * - CHANNELS, NUMPAT: u64 number of names | u64 1 if the names follow, 0 if
 *   there are too many to list | for each name: u64 size, name. */
#include "node/client/commands/pubsub_counts.h"

#include <stdlib.h>
#include <string.h>

#include "node/client/client.h"
#include "node/client/commands/local.h"
#include "node/command/glob.h"
#include "node/resp/resp.h"
#include "node/session/queue.h"

enum {
    /* Limit of the total size of the channel names in one question to the
     * peers. */
    ROUND_BYTES = PEER_QUERY_QUESTION_BYTES_MAX / 2,
    NAME_STEPS = 4 * SERVICE_ARGUMENT_STEPS, /* to find or merge a name */
    /* A list may take LIST_STEPS more for each of the first LIST_CHANNELS_MAX
     * channels. The loop does not pause, so peer_query_expect_stall first asks
     * the followers to extend their election timeout. */
    LIST_STEPS = 256,
    LIST_CHANNELS_MAX = 1 << 20
};

static bool counts_subscribers(const struct bytes *argv)
{
    return command_is(argv[1], "NUMSUB") || command_is(argv[1], "SHARDNUMSUB");
}

static enum channel_kind kind_of(const struct bytes *argv)
{
    if (command_is(argv[1], "NUMPAT")) {
        return CHANNEL_PATTERN;
    }
    return command_is(argv[1], "NUMSUB") || command_is(argv[1], "CHANNELS")
               ? CHANNEL_PLAIN
               : CHANNEL_SHARD;
}

/* ---- the part of one node ---- */

static void put_names(struct core *s, uint32_t argc, const struct bytes *argv,
                      bool only_shared, struct buffer *answer)
{
    const struct channel_index *x = &s->clients->channels;
    enum channel_kind kind = kind_of(argv);
    uint64_t n = 0, n_steps = 0;
    uint64_t n_steps_max =
        PUBSUB_LIST_STEPS_MAX +
        LIST_STEPS *
            (x->n[kind] < LIST_CHANNELS_MAX ? x->n[kind] : LIST_CHANNELS_MAX);
    struct buffer names;
    bool is_complete;

    buffer_init(&names);
    LIST_FOR_EACH (struct channel, c, &x->by_kind[kind], kind_link) {
        if ((only_shared ? c->n_shared : c->n) > 0 &&
            (argc < 3 || glob_match(argv[2], c->name, false, &n_steps))) {
            peers_put(&names, c->name.size);
            buffer_append(&names, c->name.data, c->name.size);
            n_steps += c->name.size;
            n++;
        }
        n_steps += COMMAND_VISIT_STEPS;
        if (n_steps > n_steps_max) {
            break;
        }
    }
    is_complete = n_steps <= n_steps_max;
    core_charge_work(s, is_complete ? n_steps : n_steps_max);
    peers_put(answer, is_complete ? n : x->n[kind]);
    peers_put(answer, is_complete);
    if (is_complete) {
        buffer_move(answer, &names);
    }
    buffer_close(&names);
}

void pubsub_counts_answer(struct core *s, uint32_t argc,
                          const struct bytes *argv, struct buffer *answer)
{
    enum channel_kind kind = kind_of(argv);

    if (!counts_subscribers(argv)) {
        put_names(s, argc, argv, true, answer);
        return;
    }
    for (uint32_t i = 2; i < argc; i++) {
        const struct channel *c =
            channel_find(&s->clients->channels, kind, argv[i]);
        peers_put(answer, c != NULL ? c->n_shared : 0);
    }
    core_charge_work(s, (uint64_t)argc * NAME_STEPS);
}

/* ---- NUMSUB ---- */

struct pubsub_counts {
    struct peer_query peer_query;
    /* The present round of questions covers n channels, from argv[first] on. */
    uint32_t first, n;
    uint64_t sums[];
};

static void add_counts(struct peer_query *v, struct bytes answer)
{
    struct pubsub_counts *c = (struct pubsub_counts *)v;
    struct byte_reader r = byte_reader(answer.data, answer.size);

    for (uint32_t i = 0; i < c->n; i++) {
        c->sums[i] += byte_get_u64(&r);
    }
}

static void ask_for_round(struct pubsub_counts *c)
{
    const struct request *r = c->peer_query.operation.request;
    struct bytes *argv = malloc((2 + c->n) * sizeof *argv);

    if (argv == NULL) {
        session_kill(r->session);
        return;
    }
    memcpy(argv, r->argv, 2 * sizeof *argv);
    memcpy(argv + 2, r->argv + c->first, c->n * sizeof *argv);
    peer_query_ask(&c->peer_query, 2 + c->n, argv, add_counts);
    free(argv);
}

static void begin_round(struct pubsub_counts *c)
{
    const struct request *r = c->peer_query.operation.request;
    enum channel_kind kind = kind_of(r->argv);
    bool omits_shared = scope_omits_shared(r->session);
    size_t bytes = 0;

    if (c->first > 2) {
        /* The reply buffer is large by now, and growing it may block the
         * loop. */
        replica_expect_stall(r->core->replica);
    }
    while (c->first + c->n < r->argc && c->n < CHANNEL_STEP &&
           bytes < ROUND_BYTES) {
        struct bytes name = r->argv[c->first + c->n];
        const struct channel *found =
            channel_find(&r->core->clients->channels, kind, name);

        c->sums[c->n++] =
            found != NULL ? found->n - (omits_shared ? found->n_shared : 0) : 0;
        bytes += name.size;
    }
    core_charge_work(r->core, (uint64_t)c->n * NAME_STEPS + bytes);
    if (scope_covers_peers(r->session)) {
        ask_for_round(c);
    }
}

static void count_poll(struct operation *o)
{
    struct pubsub_counts *c = (struct pubsub_counts *)o;
    struct request *r = o->request;

    while (peer_query_is_over(&c->peer_query)) {
        for (uint32_t i = 0; i < c->n; i++) {
            struct bytes name = r->argv[c->first + i];
            resp_bulk(&r->reply, name.data, name.size);
            resp_integer(&r->reply, (int64_t)c->sums[i]);
        }
        c->first += c->n;
        c->n = 0;
        if (c->first == r->argc || c->peer_query.lacks_memory) {
            peer_query_finish(&c->peer_query);
            return;
        }
        if (core_budget_spent(r->core)) {
            operation_due(o, core_now_ms(r->core));
            return;
        }
        begin_round(c);
    }
}

static void count_begin(struct request *r)
{
    size_t n = r->argc < CHANNEL_STEP ? r->argc : CHANNEL_STEP;
    struct pubsub_counts *c = operation_new(r, sizeof *c + n * sizeof *c->sums,
                                            count_poll, peer_query_cleanup);

    if (c != NULL) {
        c->first = 2;
        resp_array(&r->reply, (size_t)2 * (r->argc - 2));
        count_poll(&c->peer_query.operation);
    }
}

/* ---- CHANNELS and NUMPAT ---- */

struct merge {
    struct peer_query peer_query;
    /* The channel names from all nodes, encoded as in their answers. */
    struct buffer names;
    uint64_t n_names;
    bool is_incomplete;
    uint64_t own_ms; /* when to list the names of this node; 0: that is done */
    size_t n_merged; /* bytes of `names` merged so far */
    /* The names without duplicates. `set` is a hash set whose values are 1 +
     * the offset of a name in `names`; `distinct` has them encoded for the
     * reply. */
    uint32_t *set;
    uint64_t set_size, n_distinct;
    struct buffer distinct;
};

static void add_names(struct peer_query *v, struct bytes answer)
{
    struct merge *m = (struct merge *)v;
    struct byte_reader r = byte_reader(answer.data, answer.size);
    uint64_t n = byte_get_u64(&r);
    bool is_complete = byte_get_u64(&r) == 1;

    if (!r.failed) {
        m->n_names += n;
        m->is_incomplete |= !is_complete || n > byte_left(&r);
        buffer_append(&m->names, r.at, byte_left(&r));
    }
}

static struct bytes name_at(const struct merge *m, size_t offset)
{
    struct byte_reader r = byte_reader(buffer_data(&m->names) + offset,
                                       buffer_size(&m->names) - offset);
    uint64_t size = byte_get_u64(&r);

    return (struct bytes){r.at, size < byte_left(&r) ? size : byte_left(&r)};
}

static void merge_next(struct merge *m)
{
    struct bytes name = name_at(m, m->n_merged);
    uint64_t at = checksum(name.data, name.size, 0) % m->set_size;

    while (m->set[at] != 0 &&
           bytes_compare(name_at(m, m->set[at] - 1), name) != 0) {
        at = (at + 1) % m->set_size;
    }
    if (m->set[at] == 0 && m->n_distinct < m->n_names) {
        m->set[at] = (uint32_t)m->n_merged + 1;
        m->n_distinct++;
        resp_bulk(&m->distinct, name.data, name.size);
    }
    m->n_merged += sizeof(uint64_t) + name.size;
    core_charge_work(m->peer_query.operation.request->core,
                     NAME_STEPS + name.size);
}

/* Remove duplicates from the collected names. Returns false if the work budget
 * of this loop iteration ran out first; call it again later. */
static bool merge_some(struct merge *m)
{
    struct request *r = m->peer_query.operation.request;

    if (m->set == NULL) {
        m->set_size = 2 * m->n_names + 1;
        m->set = calloc(m->set_size, sizeof *m->set);
    }
    if (m->set == NULL || m->names.failed) {
        session_kill(r->session);
        return true;
    }
    while (m->n_merged < buffer_size(&m->names)) {
        if (core_budget_spent(r->core)) {
            return false;
        }
        merge_next(m);
    }
    return true;
}

static void add_own_names(struct merge *m)
{
    struct request *r = m->peer_query.operation.request;
    struct buffer own;

    buffer_init(&own);
    put_names(r->core, r->argc, r->argv, false, &own);
    if (own.failed) {
        session_kill(r->session);
    }
    request_count(r, buffer_size(&own));
    add_names(&m->peer_query, buffer_bytes(&own));
    buffer_close(&own);
    m->own_ms = 0;
}

static void merge_poll(struct operation *o)
{
    struct merge *m = (struct merge *)o;
    struct request *r = o->request;

    if (m->own_ms > core_now_ms(r->core)) {
        operation_due(o, m->own_ms);
        return;
    }
    if (m->own_ms != 0) {
        add_own_names(m);
    }
    if (!peer_query_is_over(&m->peer_query)) {
        return;
    }
    if (!m->is_incomplete && !merge_some(m)) {
        operation_due(o, core_now_ms(r->core));
        return;
    }
    if (kind_of(r->argv) == CHANNEL_PATTERN) {
        resp_integer(&r->reply,
                     (int64_t)(m->is_incomplete ? m->n_names : m->n_distinct));
    } else if (m->is_incomplete) {
        resp_error(&r->reply, PUBSUB_ERROR_TOO_MANY);
    } else {
        resp_array(&r->reply, m->n_distinct);
        buffer_move(&r->reply, &m->distinct);
    }
    peer_query_finish(&m->peer_query);
}

static void merge_cleanup(struct operation *o)
{
    struct merge *m = (struct merge *)o;

    peer_query_cleanup(o);
    buffer_close(&m->names);
    buffer_close(&m->distinct);
    free(m->set);
}

static bool asks_peers(const struct session *session)
{
    return scope_covers_peers(session) && peers_all(session->core) != 0;
}

static void merge_begin(struct request *r)
{
    struct merge *m = operation_new(r, sizeof *m, merge_poll, merge_cleanup);

    if (m == NULL) {
        return;
    }
    if (asks_peers(r->session)) {
        peer_query_ask(&m->peer_query, r->argc, r->argv, add_names);
    }
    if (peer_query_expect_stall(r->core)) {
        /* List the names after the message to the followers has been sent. */
        m->own_ms = core_now_ms(r->core) + 1;
    } else {
        add_own_names(m);
    }
    merge_poll(&m->peer_query.operation);
}

/* ---- requests ---- */

static void submit(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv)
{
    bool asks = asks_peers(session);
    bool has_many = session->core->clients->channels.channels.n > CHANNEL_STEP;

    if (counts_subscribers(argv)
            ? asks || argc > CHANNEL_STEP || scope_omits_shared(session)
            : (asks || has_many) && !command_is(argv[1], "HELP")) {
        session_submit_in_line(session, command, REQUEST_LATER,
                               &pubsub_counts_handler, argc, argv);
    } else {
        local_handler.submit(session, command, argc, argv);
    }
}

static void begin(struct request *r)
{
    (counts_subscribers(r->argv) ? count_begin : merge_begin)(r);
}

const struct handler pubsub_counts_handler = {
    .submit = submit,
    .begin = begin,
    .runs_while_loading = true,
    .runs_during_long_work = true,
};
