#include "tests/sim/sim_model.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/sim.h"

/* The numbers of replies that are none. */
enum { IS_OK = -10, IS_NULL, IS_WRONGTYPE, IS_NO_KEY, IS_MALFORMED };
enum { SEQUENCE_BITS = 20 }; /* of the id of a stream entry */

static const char *const key_names[MODEL_KEYS] = {"H0", "H1", "L0", "L1", "S0",
                                                  "S1", "Z0", "Z1", "X0", "X1"};

const char *model_key_name(unsigned key)
{
    return key_names[key];
}

static bool is(struct bytes text, const char *word)
{
    return bytes_compare(text, bytes_of(word)) == 0;
}

unsigned model_key_find(struct bytes name)
{
    unsigned key = 0;

    while (key < MODEL_KEYS && !is(name, key_names[key])) {
        key++;
    }
    return key;
}

uint8_t model_key_type(unsigned key)
{
    return (uint8_t)(STORE_HASH + key / 2);
}

size_t model_padding(int64_t number)
{
    return number % 4 == 1 ? (size_t)(number * 37 % MODEL_PADDING_MAX) : 0;
}

/* ---- replies ---- */

static int64_t take_digits(struct bytes text, size_t *at)
{
    uint64_t number = 0;

    while (*at < text.size && text.data[*at] >= '0' && text.data[*at] <= '9') {
        number = 10 * number + text.data[(*at)++] - '0';
    }
    return (int64_t)number;
}

/* The number in "17", "17.xxx" or the id "17-3". */
static int64_t number_of(struct bytes text)
{
    size_t at = 0;
    int64_t number = take_digits(text, &at);

    if (at < text.size && text.data[at] == '-') {
        at++;
        number = number << SEQUENCE_BITS | take_digits(text, &at);
    } else if (at < text.size && text.data[at] == '.' &&
               text.size - at - 1 == model_padding(number)) {
        at++;
        while (at < text.size && text.data[at] == 'x') {
            at++;
        }
    }
    return at > 0 && at == text.size ? number : IS_MALFORMED;
}

struct reader {
    const uint8_t *at, *end;
    int64_t n_open; /* parts of the reply that are still to come */
    bool is_wrong;
};

/* The next number of the reply; false at its end. */
static bool next(struct reader *r, int64_t *out)
{
    struct sim_reply part;
    struct bytes text;

    do {
        if (r->n_open == 0 || !sim_reply_parse(&r->at, r->end, &part)) {
            return false;
        }
        r->n_open += (part.type == '*' && !part.null ? part.integer : 0) - 1;
    } while (part.type == '*' && !part.null);
    text = (struct bytes){part.text, part.size};
    if (part.null) {
        *out = IS_NULL;
    } else if (part.type == ':') {
        *out = part.integer;
    } else if (part.type == '$') {
        *out = number_of(text);
    } else if (text.size > 9 && memcmp(text.data, "WRONGTYPE", 9) == 0) {
        *out = IS_WRONGTYPE;
    } else if (is(text, "ERR no such key")) {
        *out = IS_NO_KEY;
    } else {
        *out = is(text, "OK") ? IS_OK : IS_MALFORMED;
    }
    return true;
}

static int64_t take(struct reader *r)
{
    int64_t number = IS_MALFORMED;

    r->is_wrong |= !next(r, &number) || number == IS_MALFORMED;
    return number;
}

static void expect(struct reader *r, int64_t number)
{
    int64_t got = take(r);

    r->is_wrong |= got != number;
}

/* ---- elements ---- */

static void insert(struct model_key *k, size_t rank, struct model_element e)
{
    if (k->n == k->capacity) {
        k->capacity = k->capacity == 0 ? 64 : 2 * k->capacity;
        void *grown = realloc(k->at, k->capacity * sizeof *k->at);
        assert(grown != NULL);
        k->at = grown;
    }
    memmove(k->at + rank + 1, k->at + rank, (k->n - rank) * sizeof *k->at);
    k->at[rank] = e;
    k->n++;
    k->holds = MODEL_COLLECTION;
}

static void erase(struct model_key *k, size_t rank, size_t n)
{
    if (n > 0) {
        k->n -= n;
        memmove(k->at + rank, k->at + rank + n, (k->n - rank) * sizeof *k->at);
    }
}

static void clear(struct model_key *k)
{
    k->holds = MODEL_ABSENT;
    k->expire_ms = 0;
    k->n = 0;
}

static bool erase_name(struct model_key *k, int64_t name)
{
    for (size_t i = 0; i < k->n; i++) {
        if (k->at[i].name == name) {
            erase(k, i, 1);
            return true;
        }
    }
    return false;
}

/* No two scores are equal. True if the name is new. */
static bool put(struct model_key *k, struct model_element e, bool by_value)
{
    bool is_new = !erase_name(k, e.name);
    size_t rank = k->n;

    while (rank > 0 && (by_value ? k->at[rank - 1].value > e.value
                                 : k->at[rank - 1].name > e.name)) {
        rank--;
    }
    insert(k, rank, e);
    return is_new;
}

void model_close(struct model *m)
{
    for (unsigned i = 0; i < MODEL_KEYS; i++) {
        free(m->keys[i].at);
    }
}

void model_expire(struct model *m, uint64_t now_ms)
{
    for (unsigned i = 0; i < MODEL_KEYS; i++) {
        struct model_key *k = &m->keys[i];
        size_t n = k->n;

        for (size_t at = n; at-- > 0 && model_key_type(i) == STORE_HASH;) {
            if (k->at[at].expire_ms != 0 && k->at[at].expire_ms <= now_ms) {
                COVER(field_expired);
                erase(k, at, 1);
            }
        }
        if ((k->expire_ms != 0 && k->expire_ms <= now_ms) ||
            (n > 0 && k->n == 0)) {
            clear(k);
        }
    }
}

/* ---- writes ---- */

struct call {
    struct model_key *key, *other; /* argv[1], and the other key of its type */
    uint8_t type;
    uint64_t now_ms, grant_ms;
    uint32_t argc;
    const struct bytes *argv;
    struct reader reply;
};

static int64_t argument(const struct call *c, uint32_t i)
{
    return number_of(c->argv[i]);
}

/* An argument that is a count, at most that of the key. */
static size_t count_at(const struct call *c, uint32_t i)
{
    size_t n = (size_t)argument(c, i);

    return n < c->key->n ? n : c->key->n;
}

static void run_add(struct call *c)
{
    uint32_t step = c->type == STORE_SET ? 1 : 2;
    bool scored = c->type == STORE_ZSET;
    int64_t n_new = 0;

    for (uint32_t i = 2; i < c->argc; i += step) {
        struct model_element e = {argument(c, i + scored),
                                  step == 1 ? 0 : argument(c, i + !scored), 0};
        n_new += put(c->key, e, scored);
    }
    expect(&c->reply, n_new);
}

static void run_remove(struct call *c)
{
    int64_t n = 0;

    for (uint32_t i = 2; i < c->argc; i++) {
        n += erase_name(c->key, argument(c, i));
    }
    expect(&c->reply, n);
}

/* HSETEX key PX time FIELDS n name value ... */
static void run_hsetex(struct call *c)
{
    uint64_t at_ms = c->grant_ms + (uint64_t)argument(c, 3);

    for (uint32_t i = 6; i < c->argc; i += 2) {
        (void)put(
            c->key,
            (struct model_element){argument(c, i), argument(c, i + 1), at_ms},
            false);
    }
    expect(&c->reply, 1);
}

/* HPEXPIRE and HPERSIST. */
static void run_hpexpire(struct call *c)
{
    bool persists = is(c->argv[0], "HPERSIST");

    for (uint32_t i = persists ? 4 : 5; i < c->argc; i++) {
        int64_t name = argument(c, i), reply = -2;

        for (size_t at = 0; at < c->key->n; at++) {
            struct model_element *e = &c->key->at[at];

            if (e->name == name) {
                reply = persists && e->expire_ms == 0 ? -1 : 1;
                e->expire_ms =
                    persists ? 0 : c->grant_ms + (uint64_t)argument(c, 2);
            }
        }
        expect(&c->reply, reply);
    }
}

static void run_spop(struct call *c)
{
    for (size_t n = count_at(c, 2); n > 0; n--) {
        int64_t member = take(&c->reply);
        c->reply.is_wrong |= !erase_name(c->key, member);
    }
}

static void run_sunionstore(struct call *c)
{
    for (size_t i = 0; i < c->other->n; i++) {
        (void)put(c->key, c->other->at[i], false);
    }
    c->key->expire_ms = 0;
    expect(&c->reply, (int64_t)c->key->n);
}

/* LPOP and ZPOPMIN. */
static void run_pop(struct call *c)
{
    size_t n = count_at(c, 2);

    if (n == 0 && c->type == STORE_LIST) {
        expect(&c->reply, IS_NULL);
    }
    for (size_t i = 0; i < n; i++) {
        if (c->type == STORE_ZSET) {
            expect(&c->reply, c->key->at[i].name);
        }
        expect(&c->reply, c->key->at[i].value);
    }
    erase(c->key, 0, n);
}

static void run_rpush(struct call *c)
{
    for (uint32_t i = 2; i < c->argc; i++) {
        insert(c->key, c->key->n, (struct model_element){0, argument(c, i), 0});
    }
    expect(&c->reply, (int64_t)c->key->n);
}

static void run_linsert(struct call *c)
{
    for (size_t i = 0; i < c->key->n; i++) {
        if (c->key->at[i].value == argument(c, 3)) {
            insert(c->key, i, (struct model_element){0, argument(c, 4), 0});
            expect(&c->reply, (int64_t)c->key->n);
            return;
        }
    }
    expect(&c->reply, c->key->n == 0 ? 0 : -1);
}

static void run_lmove(struct call *c)
{
    if (c->key->n == 0) {
        expect(&c->reply, IS_NULL);
    } else if (c->other->holds == MODEL_STRING) {
        expect(&c->reply, IS_WRONGTYPE);
    } else {
        expect(&c->reply, c->key->at[0].value);
        insert(c->other, c->other->n, c->key->at[0]);
        erase(c->key, 0, 1);
    }
}

static void run_ltrim(struct call *c)
{
    erase(c->key, 0, count_at(c, 2));
    expect(&c->reply, IS_OK);
}

static void run_xadd(struct call *c)
{
    struct model_key *k = c->key;
    int64_t id = take(&c->reply);

    c->reply.is_wrong |= id < (int64_t)c->now_ms << SEQUENCE_BITS ||
                         (k->n > 0 && id <= k->at[k->n - 1].name);
    insert(k, k->n, (struct model_element){id, argument(c, 4), 0});
}

static void run_xtrim(struct call *c)
{
    size_t n = c->key->n - count_at(c, 3);

    erase(c->key, 0, n);
    expect(&c->reply, (int64_t)n);
}

static void run_del(struct call *c)
{
    expect(&c->reply, c->key->holds != MODEL_ABSENT);
    clear(c->key);
}

static void run_set(struct call *c)
{
    clear(c->key);
    c->key->holds = MODEL_STRING;
    c->key->expire_ms = c->grant_ms + (uint64_t)argument(c, 4);
    expect(&c->reply, IS_OK);
}

static void run_pexpire(struct call *c)
{
    expect(&c->reply, c->key->holds != MODEL_ABSENT);
    if (c->key->holds != MODEL_ABSENT) {
        c->key->expire_ms = c->grant_ms + (uint64_t)argument(c, 2);
    }
}

/* False if the key is absent. */
static bool copy_to_other(struct call *c)
{
    if (c->key->holds == MODEL_ABSENT) {
        return false;
    }
    clear(c->other);
    for (size_t i = 0; i < c->key->n; i++) {
        insert(c->other, i, c->key->at[i]);
    }
    c->other->holds = c->key->holds;
    c->other->expire_ms = c->key->expire_ms;
    return true;
}

static void run_copy(struct call *c)
{
    expect(&c->reply, copy_to_other(c));
}

static void run_rename(struct call *c)
{
    expect(&c->reply, copy_to_other(c) ? IS_OK : IS_NO_KEY);
    clear(c->key);
}

/* A key that moves to database 1 stays there. One that moves to database 2
 * returns in the same transaction, and must then be unchanged. */
static void run_move(struct call *c)
{
    expect(&c->reply, c->key->holds != MODEL_ABSENT);
    if (argument(c, 2) == 1) {
        clear(c->key);
    }
}

static const struct write {
    const char *name;
    void (*run)(struct call *c);
    unsigned n_typed; /* a string is an error in: 1 the key, 2 both keys */
} writes[] = {{"HSET", run_add, 1},
              {"HDEL", run_remove, 1},
              {"HSETEX", run_hsetex, 1},
              {"HPEXPIRE", run_hpexpire, 1},
              {"HPERSIST", run_hpexpire, 1},
              {"SADD", run_add, 1},
              {"SREM", run_remove, 1},
              {"SPOP", run_spop, 1},
              {"SUNIONSTORE", run_sunionstore, 2},
              {"ZADD", run_add, 1},
              {"ZREM", run_remove, 1},
              {"ZPOPMIN", run_pop, 1},
              {"RPUSH", run_rpush, 1},
              {"LPOP", run_pop, 1},
              {"LINSERT", run_linsert, 1},
              {"LMOVE", run_lmove, 1},
              {"LTRIM", run_ltrim, 1},
              {"XADD", run_xadd, 1},
              {"XTRIM", run_xtrim, 1},
              {"DEL", run_del, 0},
              {"SET", run_set, 0},
              {"PEXPIRE", run_pexpire, 0},
              {"COPY", run_copy, 0},
              {"RENAME", run_rename, 0},
              {"MOVE", run_move, 0},
              {NULL, NULL, 0}};

bool model_ignores(struct bytes command)
{
    return is(command, "SELECT") || is(command, "FLUSHDB");
}

bool model_write(struct model *m, uint64_t now_ms, uint32_t argc,
                 const struct bytes *argv, const uint8_t **reply,
                 const uint8_t *end)
{
    unsigned key = model_ignores(argv[0]) ? 0 : model_key_find(argv[1]);
    struct call c = {.key = &m->keys[key],
                     .other = &m->keys[key ^ 1],
                     .type = model_key_type(key),
                     .now_ms = now_ms,
                     .grant_ms = now_ms + m->extra_ms,
                     .argc = argc,
                     .argv = argv,
                     .reply = {*reply, end, 1, false}};
    const struct write *w = writes;
    int64_t more;

    if (model_ignores(argv[0])) {
        expect(&c.reply, IS_OK);
        *reply = c.reply.at;
        return !c.reply.is_wrong;
    }
    while (w->name != NULL && !is(argv[0], w->name)) {
        w++;
    }
    assert(w->run != NULL && key < MODEL_KEYS);
    if ((w->n_typed >= 1 && c.key->holds == MODEL_STRING) ||
        (w->n_typed == 2 && c.other->holds == MODEL_STRING)) {
        expect(&c.reply, IS_WRONGTYPE);
    } else {
        w->run(&c);
    }
    if (c.key->holds == MODEL_COLLECTION && c.key->n == 0 &&
        c.type != STORE_STREAM) {
        clear(c.key);
    }
    c.reply.is_wrong |= next(&c.reply, &more);
    *reply = c.reply.at;
    return !c.reply.is_wrong;
}

/* ---- reads ---- */

uint32_t model_read_command(unsigned key, struct bytes argv[5])
{
    static const char *const words[MODEL_TYPES][4] = {
        {"HGETALL"},
        {"LRANGE", "0", "-1"},
        {"SMEMBERS"},
        {"ZRANGE", "0", "-1", "WITHSCORES"},
        {"XRANGE", "-", "+"}};
    uint32_t argc = 2;

    argv[0] = bytes_of(words[key / 2][0]);
    argv[1] = bytes_of(key_names[key]);
    for (; argc < 5 && words[key / 2][argc - 1] != NULL; argc++) {
        argv[argc] = bytes_of(words[key / 2][argc - 1]);
    }
    return argc;
}

bool model_load(struct model_key *k, unsigned key, struct bytes reply)
{
    struct reader r = {reply.data, reply.data + reply.size, 1, false};
    uint8_t type = model_key_type(key);
    struct model_element e = {0};

    clear(k);
    while (!r.is_wrong && next(&r, &e.name)) {
        if (e.name == IS_WRONGTYPE) {
            k->holds = MODEL_STRING;
            break;
        }
        r.is_wrong = e.name < 0;
        if (type == STORE_STREAM) {
            expect(&r, 0); /* the field */
        }
        if (type == STORE_LIST) {
            e = (struct model_element){0, e.name, 0};
        } else {
            e.value = type == STORE_SET ? 0 : take(&r);
        }
        if (type == STORE_HASH || type == STORE_SET) {
            r.is_wrong |= !put(k, e, false);
        } else {
            insert(k, k->n, e);
        }
    }
    return !r.is_wrong;
}

uint64_t model_digest(const struct model_key *k)
{
    uint64_t sum = k->holds == MODEL_STRING;

    for (size_t i = 0; i < k->n; i++) {
        sum =
            checksum(&k->at[i], offsetof(struct model_element, expire_ms), sum);
    }
    return sum;
}
