/* The client and the continuous backup of sim_space.h. They take turns, and
 * each waits for its replies. The client records what each key must hold. */
#include "tests/sim/sim_space_private.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "util/number.h"

enum {
    NAME_SIZE = 16,
    DEL_KEYS_MAX = 200,
    REFUSALS_MAX = 5, /* pipelines in a row, after which a step gives up */
    FRAME_BYTES = 4096,
    WORDS_MAX = 8
};
static const uint64_t reply_us_max = 70 * SECOND, retry_us = 200 * MS;
static const uint64_t election_us_max = 15 * SECOND, flush_us_max = 10 * SECOND;

/* ---- a connection ---- */

static void on_output(void *ctx)
{
    struct space_call *c = ctx;
    struct buffer *output = session_output(c->session);
    const uint8_t *at = buffer_data(output);
    const uint8_t *end = at != NULL ? at + buffer_size(output) : NULL;
    struct sim_reply r;

    while (sim_reply_parse(&at, end, &r)) {
        assert(c->n_replies < c->n_sent);
        (void)snprintf(c->replies[c->n_replies++], SPACE_REPLY_MAX, "%c%.*s",
                       r.type, r.type == '$' ? 0 : (int)r.size,
                       (const char *)r.text);
    }
    buffer_clear(output);
}

void sim_space_node_down(struct sim_node *n)
{
    struct sim_space *s = n->sim->space;

    if (s == NULL) {
        return;
    }
    s->backup.has_seen_restart = true;
    if (s->call.node == n && s->call.session != NULL) {
        session_close(s->call.session);
        s->call.session = NULL;
    }
}

static bool call_begin(struct sim_space *s, struct sim_node *n)
{
    struct space_call *c = &s->call;
    int rv;

    if (!sim_node_enter(n)) {
        return false;
    }
    c->node = n;
    c->sent_us = s->sim->clock.now_us;
    c->n_sent = c->n_replies = 0;
    rv = session_open(n->service, on_output, c, &c->session);
    assert(rv == 0);
    return true;
}

static void call_send(struct sim_space *s, uint32_t argc,
                      const struct bytes *argv)
{
    s->call.n_sent++;
    (void)session_submit(s->call.session, argc, argv);
}

/* Wait for all replies. False: the run has failed. */
static bool call_end(struct sim_space *s)
{
    struct space_call *c = &s->call;
    uint64_t limit_us = s->sim->clock.now_us + reply_us_max;

    sim_node_leave(c->node);
    while (c->n_replies < c->n_sent && sim_step(s->sim, limit_us)) {
    }
    if (c->n_replies < c->n_sent) {
        space_fail(s, "a request gets no reply from node %u", c->node->id);
    }
    if (sim_node_enter(c->node)) {
        session_close(c->session);
        c->session = NULL;
        sim_node_leave(c->node);
    }
    return !s->sim->failed;
}

const char *space_ask(struct sim_space *s, struct sim_node *n, const char *line)
{
    struct bytes argv[WORDS_MAX];

    if (n == NULL || !call_begin(s, n)) {
        return "-down";
    }
    call_send(s, sim_worker_split(line, argv), argv);
    return call_end(s) ? s->call.replies[0] : "-down";
}

struct sim_node *space_leader(struct sim_space *s)
{
    for (uint64_t us = 0; us < election_us_max && !s->sim->failed; us += MS) {
        struct sim_node *n = sim_leader(s->sim);

        if (n != NULL && !s->nodes[n->id].is_away) {
            return n;
        }
        sim_advance(s->sim, MS);
    }
    space_fail(s, "no node leads");
    return NULL;
}

/* Like a gateway, the client avoids a node that cannot serve it. */
static struct sim_node *route(struct sim_space *s, struct sim_node *leader)
{
    const struct space_node *via = &s->nodes[s->via];

    return s->via == 0 || via->is_away || via->is_strained ||
                   via->may_need_snapshot
               ? leader
               : &s->sim->nodes[s->via];
}

/* ---- the backup ---- */

/* Ask for the entry at which the last round ended, and report the new end to
 * all nodes. A log that has that entry also has the later ones. */
static void take_round(struct sim_space *s)
{
    struct space_backup *b = &s->backup;
    struct sim_node *leader = space_leader(s);
    bool is_found = false;
    char line[64];

    if (leader == NULL || replica_applied(leader->replica) < b->index) {
        return;
    }
    (void)snprintf(line, sizeof line, "CONCORDKV BACKUP LOG %" PRIu64,
                   b->index);
    for (unsigned id = 1; id <= s->n_nodes && !is_found; id++) {
        is_found = !s->nodes[id].is_away &&
                   space_ask(s, &s->sim->nodes[id], line)[0] == '$';
    }
    if (b->index > 0) {
        space_check_backup(s, !is_found);
    }
    b->index = s->sim->check.commit;
    b->round_us = s->sim->clock.now_us;
    b->has_seen_restart = b->has_seen_strain = false;
    (void)snprintf(line, sizeof line, "CONCORDKV BACKUP STORED 1 %" PRIu64 " 0",
                   b->index);
    for (unsigned id = 1; id <= s->n_nodes; id++) {
        if (!s->nodes[id].is_away) {
            (void)space_ask(s, &s->sim->nodes[id], line);
        }
    }
}

void space_wait(struct sim_space *s, uint64_t us)
{
    const struct space_backup *b = &s->backup;

    do {
        uint64_t part = number_min(us, 100 * MS);

        sim_advance(s->sim, part);
        us -= part;
        if (b->period_us > 0 &&
            (b->index == 0 ||
             s->sim->clock.now_us >= b->round_us + b->period_us)) {
            take_round(s);
        }
    } while (us > 0 && !s->sim->failed);
}

/* ---- keys ---- */

static struct bytes name_of(unsigned key, char name[NAME_SIZE])
{
    (void)snprintf(name, NAME_SIZE, "d%05u", key);
    return bytes_of(name);
}

static uint64_t bytes_of_key(const struct space_key *k)
{
    return k->size > 0 ? k->size + SPACE_KEY_BYTES : 0;
}

/* Record the reply to a write that would change a key to `to`. */
static void record(struct sim_space *s, unsigned key, struct space_key to,
                   const char *reply)
{
    struct space_key *k = &s->keys[key];

    s->data_bytes -= bytes_of_key(k);
    if (reply[0] != '-') {
        *k = to;
    } else if (strncmp(reply, "-UNKNOWN", 8) == 0) {
        k->size = number_max(k->size, to.size);
        k->is_unknown = true;
    }
    s->data_bytes += bytes_of_key(k);
    s->n_keys = (unsigned)number_max(s->n_keys, key + 1);
}

void space_check_keys(struct sim_space *s, struct sim_node *n)
{
    struct store *store = machine_store(replica_machine(n->replica));

    for (unsigned key = 0; key < s->n_keys; key++) {
        const struct space_key *k = &s->keys[key];
        char name[NAME_SIZE];
        const struct store_item *item = store_get(store, 0, name_of(key, name));
        struct bytes value =
            item != NULL ? store_item_value(item) : bytes_of("");

        if (!k->is_unknown &&
            (value.size != k->size ||
             (item != NULL &&
              memcmp(value.data, &k->version, sizeof k->version) != 0))) {
            space_fail(s, "node %u lacks the acknowledged state of %s", n->id,
                       name);
        }
    }
}

/* ---- writes ---- */

static struct space_key send_set(struct sim_space *s, unsigned key,
                                 uint64_t size)
{
    /* No value begins with 'v', like those of sim_client.c. */
    struct space_key k = {.size = size, .version = ++s->n_versions << 8};
    uint64_t *words = calloc(size / sizeof *words + 1, sizeof *words);
    uint64_t n_random = size / sizeof *words * (100 - s->zero_percent) / 100;
    const struct sim_disk_stats *disk = &s->call.node->disk.stats;
    uint64_t n_measured = disk->n_measured;
    char name[NAME_SIZE];
    struct bytes argv[] = {
        bytes_of("SET"), name_of(key, name), {(const uint8_t *)words, size}};

    assert(words != NULL);
    words[0] = k.version;
    for (uint64_t i = 1; i <= n_random; i++) {
        words[i] = sim_random_next(&s->random);
    }
    call_send(s, 3, argv);
    free(words);
    s->n_measuring += disk->n_measured > n_measured;
    s->logged_bytes += size + FRAME_BYTES;
    return k;
}

/* One pipeline. False: a write was refused. */
static bool set_keys(struct sim_space *s, const unsigned *keys, unsigned n,
                     uint64_t size)
{
    struct space_key sent[SPACE_PIPELINE_MAX];
    struct sim_node *leader = space_leader(s);
    bool is_done = true;

    space_note_strain(s, n * (size + SPACE_KEY_BYTES));
    if (leader == NULL || !call_begin(s, route(s, leader))) {
        return false;
    }
    for (unsigned i = 0; i < n; i++) {
        sent[i] = send_set(s, keys[i], size);
    }
    if (!call_end(s)) {
        return false;
    }
    for (unsigned i = 0; i < n; i++) {
        space_check_reply(s, SPACE_SET, leader->id, s->call.replies[i]);
        record(s, keys[i], sent[i], s->call.replies[i]);
        is_done &= s->call.replies[i][0] != '-';
    }
    space_wait(s, is_done ? s->pace_us : retry_us);
    return is_done;
}

/* Key 0 is for single writes, the others are for the load. */
bool space_probe(struct sim_space *s)
{
    return set_keys(s, &(unsigned){0}, 1, 16);
}

void space_large(struct sim_space *s, uint64_t bytes)
{
    (void)set_keys(s, &(unsigned){0}, 1, number_max(bytes, 16));
}

void space_grow(struct sim_space *s, uint64_t bytes)
{
    uint64_t each = s->value_bytes + SPACE_KEY_BYTES;
    unsigned keys[SPACE_PIPELINE_MAX], key = 1, n_refused = 0;

    while (s->data_bytes + each <= bytes && n_refused < REFUSALS_MAX) {
        uint64_t n_max =
            number_min(s->pipeline, (bytes - s->data_bytes) / each);
        unsigned n = 0;

        for (; n < n_max && key < SPACE_KEYS_MAX; key++) {
            if (s->keys[key].size == 0) {
                keys[n++] = key;
            }
        }
        if (n == 0) {
            space_fail(s, "invalid run: too many keys");
            return;
        }
        n_refused = set_keys(s, keys, n, s->value_bytes) ? 0 : n_refused + 1;
        key = keys[0];
    }
}

void space_churn(struct sim_space *s, uint64_t bytes)
{
    unsigned keys[SPACE_PIPELINE_MAX], n_present = 1, n_refused = 0;
    unsigned n = (unsigned)s->pipeline;

    while (n_present + 1 < s->n_keys && s->keys[n_present + 1].size > 0) {
        n_present++;
    }
    while (bytes > 0 && n_refused < REFUSALS_MAX) {
        for (unsigned i = 0; i < n; i++) {
            keys[i] = (unsigned)sim_random_range(&s->random, 1, n_present);
        }
        n_refused = set_keys(s, keys, n, s->value_bytes) ? 0 : n_refused + 1;
        bytes = number_excess(bytes, n * s->value_bytes);
    }
}

/* Send a command that deletes the keys from `first` on. False: refused. */
static bool delete_keys(struct sim_space *s, unsigned first, uint32_t argc,
                        const struct bytes *argv)
{
    struct sim_node *leader = space_leader(s);
    const char *reply = s->call.replies[0];

    if (leader == NULL || !call_begin(s, route(s, leader))) {
        return false;
    }
    call_send(s, argc, argv);
    if (!call_end(s)) {
        return false;
    }
    space_check_reply(s, argc == 1 ? SPACE_FLUSH : SPACE_DEL, leader->id,
                      reply);
    for (unsigned key = first; key < s->n_keys; key++) {
        record(s, key, (struct space_key){0}, reply);
    }
    return reply[0] != '-';
}

void space_shrink(struct sim_space *s, uint64_t bytes)
{
    char names[DEL_KEYS_MAX][NAME_SIZE];
    struct bytes argv[1 + DEL_KEYS_MAX] = {bytes_of("DEL")};
    unsigned n_refused = 0;

    s->undo_index = s->sim->check.commit;
    while (s->data_bytes > bytes && n_refused < REFUSALS_MAX) {
        uint64_t left = s->data_bytes;
        unsigned key = s->n_keys, n = 0;

        while (left > bytes && n < DEL_KEYS_MAX) {
            if (s->keys[--key].size > 0) {
                left -= bytes_of_key(&s->keys[key]);
                argv[1 + n] = name_of(key, names[n]);
                n++;
            }
        }
        n_refused = delete_keys(s, key, 1 + n, argv) ? 0 : n_refused + 1;
        space_wait(s, n_refused > 0 ? retry_us : 0);
    }
}

void space_approach(struct sim_space *s, uint64_t bytes)
{
    enum { FILES_MAX = 64, PROBES_MAX = 4096 };
    struct raftlog_file files[FILES_MAX];

    for (unsigned i = 0; i < PROBES_MAX && space_probe(s); i++) {
        size_t n = replica_log_files(s->call.node->replica, files, FILES_MAX);

        if (n > 1 && n <= FILES_MAX &&
            files[n - 1].file_bytes - files[n - 1].used_bytes <= bytes) {
            return;
        }
    }
    space_fail(s, "invalid run: the end of a segment is not reached");
}

void space_delete_each(struct sim_space *s, uint64_t unused)
{
    (void)unused;
    for (unsigned n = s->n_keys; n > 0 && !s->sim->failed; n--) {
        uint64_t limit_us = s->sim->clock.now_us + flush_us_max;
        char name[NAME_SIZE];
        struct bytes argv[] = {bytes_of("DEL"), name_of(n - 1, name)};

        while (!s->sim->failed && !delete_keys(s, n - 1, 2, argv)) {
            if (s->sim->clock.now_us >= limit_us) {
                space_fail(s, "deletions stop with %u keys left: %s", n,
                           s->call.replies[0]);
            }
            space_wait(s, retry_us);
        }
    }
}

void space_flush(struct sim_space *s, uint64_t unused)
{
    uint64_t limit_us = s->sim->clock.now_us + flush_us_max;
    struct bytes command = bytes_of("FLUSHALL");

    (void)unused;
    s->undo_index = s->sim->check.commit;
    while (!s->sim->failed && !delete_keys(s, 0, 1, &command) &&
           !s->may_lack_reserve) {
        if (s->sim->clock.now_us >= limit_us) {
            space_fail(s, "FLUSHALL is refused for 10 s: %s",
                       s->call.replies[0]);
        }
        space_wait(s, retry_us);
    }
}
