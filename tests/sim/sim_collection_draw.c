/* The requests of clients on collections: reads of a whole key, single writes,
 * and transactions. Each type has two keys. Names come from a small range, so
 * that they meet; values and scores are written once each. */
#include "tests/sim/sim.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

enum {
    NAMES = 200,
    MANY_MIN = 33, /* elements that pause a long command */
    MANY_MAX = (SIM_COLLECTION_ARGS_MAX - 2) / 2,
    ARGS_MAX = SIM_COLLECTION_ARGS_MAX,
    SCORE_STEP = 7919,
    SCORES = 1000003 /* a prime: no score is repeated */
};

bool sim_is_collection(const struct sim_op *op)
{
    return op->kind == SIM_OP_CONTENTS || op->kind == SIM_OP_CHANGE;
}

bool sim_collection_is_used(const struct sim *sim, unsigned key)
{
    return (sim->options.collection_types >> key / 2 & 1) != 0;
}

static unsigned draw_key(struct sim *sim)
{
    unsigned key;

    do {
        key = (unsigned)sim_random_below(&sim->client_random, MODEL_KEYS);
    } while (!sim_collection_is_used(sim, key));
    return key;
}

static uint64_t draw_count(struct sim_random *random)
{
    return sim_random_chance(random, 300)
               ? sim_random_range(random, MANY_MIN, MANY_MAX)
               : sim_random_range(random, 1, 4);
}

void sim_collection_put_element(struct buffer *out, int64_t number)
{
    char padding[MODEL_PADDING_MAX];

    memset(padding, 'x', model_padding(number));
    buffer_printf(out, "%" PRId64 ".", number);
    buffer_append(out, padding, model_padding(number));
}

/* Write what a letter of a form stands for. */
static void put_part(struct sim *sim, unsigned key, char letter)
{
    struct sim_collections *s = &sim->collections;
    struct sim_random *random = &sim->client_random;
    const struct model_key *k = &s->model.keys[key];

    switch (letter) {
    case 'k': /* the key */
    case 'o': /* the other key of its type */
        buffer_printf(&s->drawn, "%s", model_key_name(key ^ (letter == 'o')));
        break;
    case 'n': /* a name */
        sim_collection_put_element(&s->drawn,
                                   (int64_t)sim_random_below(random, NAMES));
        break;
    case 'v': /* a new value */
        sim_collection_put_element(&s->drawn, ++s->n_values);
        break;
    case 'p': /* a value that is probably present */
        sim_collection_put_element(
            &s->drawn,
            k->n > 0 ? k->at[sim_random_below(random, k->n)].value : 0);
        break;
    case 's': /* a new score */
        buffer_printf(&s->drawn, "%" PRId64,
                      ++s->n_values * SCORE_STEP % SCORES);
        break;
    case 'c': /* a count */
        buffer_printf(&s->drawn, "%" PRIu64, draw_count(random));
        break;
    case 't': /* a time to live */
        buffer_printf(&s->drawn, "%" PRIu64, sim_random_delay(random, 5, 500));
        break;
    default:
        buffer_append(&s->drawn, &letter, 1);
        break;
    }
}

/* What follows a '|' is repeated # times; a whole command becomes a
 * transaction. */
static const char *draw_form(struct sim_random *random, unsigned key)
{
    static const char *const expiring[] = {
        "HSETEX k PX t FIELDS 3 n v n v n v", "|HSETEX k PX t FIELDS 1 n v\n",
        "HPEXPIRE k t FIELDS #| n", "HPERSIST k FIELDS #| n"};
    static const char *const any[] = {"DEL k", "RENAME k o", "PEXPIRE k t",
                                      "COPY k o REPLACE", "SET k 0 PX t"};
    static const char *const typed[MODEL_TYPES][8] = {
        {"HSET k| n v", "HSET k| n v", "HDEL k| n", "|HSET k n v\n"},
        {"RPUSH k| v", "RPUSH k| v", "RPUSH k| v", "LPOP k c", "LTRIM k c -1",
         "LMOVE k o LEFT RIGHT", "LINSERT k BEFORE p v",
         "|LINSERT k BEFORE p v\n"},
        {"SADD k| n", "SADD k| n", "SADD k| n", "SREM k| n", "SPOP k c",
         "SUNIONSTORE k k o"},
        {"ZADD k| s n", "ZADD k| s n", "ZREM k| n", "ZPOPMIN k c"},
        {"XADD k * 0 v", "XADD k * 0 v", "|XADD k * 0 v\n",
         "XTRIM k MAXLEN c"}};
    /* The model has only database 0, see run_move. */
    static const char *const moves[] = {
        "MOVE k 2\nSELECT 2\nMOVE k 0\nSELECT 0",
        "MOVE k 2\nSELECT 2\nMOVE k 0\nSELECT 0",
        "SELECT 1\nFLUSHDB SYNC\nSELECT 0\nMOVE k 1"};
    const char *form;

    if (sim_random_chance(random, 40)) {
        return moves[sim_random_below(random, sizeof moves / sizeof moves[0])];
    }
    if (sim_random_chance(random, 180)) {
        return any[sim_random_below(random, sizeof any / sizeof any[0])];
    }
    if (model_key_type(key) == STORE_HASH && sim_random_chance(random, 500)) {
        return expiring[sim_random_below(random, 4)];
    }
    do {
        form = typed[key / 2][sim_random_below(random, 8)];
    } while (form == NULL);
    return form;
}

static void put_form(struct sim *sim, unsigned key)
{
    const char *form = draw_form(&sim->client_random, key);
    const char *repeated = strchr(form, '|');
    uint64_t n = repeated != NULL ? draw_count(&sim->client_random) : 0;

    for (const char *at = form; *at != '\0' && at != repeated; at++) {
        if (*at == '#') {
            buffer_printf(&sim->collections.drawn, "%" PRIu64, n);
        } else {
            put_part(sim, key, *at);
        }
    }
    for (; n > 0; n--) {
        for (const char *at = repeated + 1; *at != '\0'; at++) {
            put_part(sim, key, *at);
        }
    }
    if (repeated != form) {
        put_part(sim, key, '\n');
    }
}

uint32_t sim_collection_next(const struct buffer *text, size_t *offset,
                             struct bytes argv[ARGS_MAX])
{
    const uint8_t *data = buffer_data(text);
    size_t start = *offset;
    uint32_t argc = 0;

    while (*offset < buffer_size(text)) {
        uint8_t byte = data[(*offset)++];
        if (byte == ' ' || byte == '\n') {
            assert(argc < ARGS_MAX);
            argv[argc++] = (struct bytes){data + start, *offset - 1 - start};
            start = *offset;
        }
        if (byte == '\n') {
            break;
        }
    }
    return argc;
}

struct sim_op sim_collection_draw(struct sim *sim)
{
    struct sim_random *random = &sim->client_random;
    struct buffer *drawn = &sim->collections.drawn;
    struct sim_op op = {.kind = SIM_OP_CHANGE};
    struct bytes argv[ARGS_MAX];
    uint64_t n_forms, sum = 0;
    size_t offset = 0;
    uint32_t argc;

    if (sim_random_chance(random, 250)) {
        op.kind = SIM_OP_CONTENTS;
        op.argument = draw_key(sim);
        return op;
    }
    buffer_truncate(drawn, 0);
    n_forms =
        sim_random_chance(random, 200) ? sim_random_range(random, 2, 4) : 1;
    for (; n_forms > 0; n_forms--) {
        put_form(sim, draw_key(sim));
    }
    while ((argc = sim_collection_next(drawn, &offset, argv)) > 0) {
        sum = sim_collection_sum(sum, argc, argv);
        op.n_commands++;
    }
    op.argument = sim_collection_sent(sim, sum);
    return op;
}

static void submit(struct sim_client *c, uint32_t argc, struct bytes *argv)
{
    struct bytes key = argc > 1 ? argv[1] : bytes_of("");

    sim_trace(c->sim, "c%u n%u %.*s %.*s, %u arguments", c->id, c->node,
              (int)argv[0].size, (const char *)argv[0].data, (int)key.size,
              (const char *)key.data, argc);
    if (c->session != NULL) {
        (void)session_submit(c->session, argc, argv);
    }
}

void sim_collection_submit(struct sim_client *c, const struct sim_op *op)
{
    struct bytes argv[ARGS_MAX];
    size_t offset = 0;
    uint32_t argc;

    if (op->kind == SIM_OP_CONTENTS) {
        submit(c, model_read_command((unsigned)op->argument, argv), argv);
        return;
    }
    if (op->n_commands > 1) {
        argv[0] = bytes_of("MULTI");
        submit(c, 1, argv);
    }
    while ((argc = sim_collection_next(&c->sim->collections.drawn, &offset,
                                       argv)) > 0) {
        submit(c, argc, argv);
    }
    if (op->n_commands > 1) {
        argv[0] = bytes_of("EXEC");
        submit(c, 1, argv);
    }
}
