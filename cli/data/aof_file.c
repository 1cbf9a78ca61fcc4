/* AOF files; see aof_file.h. */
#include "cli/data/aof_file.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/command/command.h"
#include "node/command/transaction.h"
#include "util/array.h"

enum { DIGITS_MAX = 20 };

struct aof {
    struct store *store;
    struct command_env env;
    struct buffer reply;
    bool no_db;                /* a database above 15 is selected */
    bool in_transaction;       /* after MULTI */
    struct buffer transaction; /* its commands so far; EXEC executes them */
    /* The current command: its arguments, one after the other. */
    uint8_t *data;
    size_t data_capacity;
    struct bytes *argv;
    size_t argv_capacity;
};

struct aof *aof_new(void)
{
    struct aof *a = calloc(1, sizeof(*a));
    if (a == NULL || store_new(&a->store) != 0) {
        free(a);
        return NULL;
    }
    buffer_init(&a->reply);
    buffer_init(&a->transaction);
    /* The clock stays at 0: Redis logs when a key expires as a deletion. */
    a->env.store = a->store;
    return a;
}

void aof_free(struct aof *a)
{
    if (a != NULL) {
        store_free(a->store);
        buffer_close(&a->reply);
        buffer_close(&a->transaction);
        free(a->data);
        free(a->argv);
        free(a);
    }
}

/* ---- commands ---- */

static void count_command(struct skipped *skipped, struct bytes name)
{
    char shown[SKIPPED_NAME_SIZE - 10];
    char text[SKIPPED_NAME_SIZE];
    err_escape(shown, sizeof(shown), name.data, name.size);
    snprintf(text, sizeof(text), "%s commands", shown);
    skipped_count(skipped, text);
}

/* Execute a command of a->argv. */
static void execute(struct aof *a, const struct command *c, uint32_t argc,
                    struct skipped *skipped)
{
    if (c->code == COMMAND_CODE_SELECT) {
        a->no_db = !command_parse_db(a->argv[1], &a->env.db, NULL);
    } else if (a->no_db && c->code != COMMAND_CODE_FLUSHALL) {
        skipped_count(skipped, "commands in databases above 15");
    } else if ((c->flags & COMMAND_WRITE) != 0) {
        buffer_clear(&a->reply);
        a->env.n_processed = 0;
        command_run(c, &a->env, argc, a->argv, &a->reply);
        /* Redis logs no command that failed: a limit is lower here, or an
         * earlier command was skipped. */
        if (buffer_size(&a->reply) > 0 && *buffer_data(&a->reply) == '-') {
            count_command(skipped, a->argv[0]);
        }
    }
}

static void execute_transaction(struct aof *a, struct skipped *skipped)
{
    struct byte_reader r =
        byte_reader(buffer_data(&a->transaction), buffer_size(&a->transaction));
    uint32_t argc;
    while ((argc = transaction_next(&r, a->argv)) > 0) {
        execute(a, command_find(a->argv[0]), argc, skipped);
    }
    buffer_clear(&a->transaction);
}

/* Whether a command replaces its first key, which may be a string, by a set. */
static bool stores_a_set(struct bytes name)
{
    static const char *const names[] = {
        "SUNIONSTORE", "SINTERSTORE", "SDIFFSTORE",  "ZUNIONSTORE",
        "ZINTERSTORE", "ZDIFFSTORE",  "ZRANGESTORE", "GEOSEARCHSTORE"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (command_is(name, names[i])) {
            return true;
        }
    }
    return false;
}

/* Execute a command, or keep it until EXEC. */
static void execute_or_queue(struct aof *a, uint32_t argc,
                             struct skipped *skipped)
{
    const struct command *c;
    buffer_clear(&a->reply);
    if (argc > 2 && stores_a_set(a->argv[0])) {
        count_command(skipped, a->argv[0]);
        a->argv[0] = bytes_of("DEL");
        argc = 2;
    }
    /* The number of a database may be above ours. */
    c = argc == 2 && command_is(a->argv[0], "SELECT")
            ? command_find(a->argv[0])
            : command_check(argc, a->argv, &a->reply);
    if (c == NULL) {
        count_command(skipped, a->argv[0]);
    } else if (c->code == COMMAND_CODE_MULTI) {
        a->in_transaction = true;
    } else if (c->code == COMMAND_CODE_EXEC) {
        a->in_transaction = false;
        execute_transaction(a, skipped);
    } else if (!a->in_transaction) {
        execute(a, c, argc, skipped);
    } else if (command_may_queue(c)) {
        transaction_put_command(&a->transaction, c, argc, a->argv);
    }
}

/* Take the line "<sign><number>CRLF". */
static uint64_t take_count(struct redis_input *in, char sign)
{
    uint64_t n = 0;
    const uint8_t *first = redis_input_take(in, 1);
    if (first == NULL || *first != (uint8_t)sign) {
        redis_input_fail(in, "not a command: the file is damaged");
        return 0;
    }
    for (int i = 0; i < DIGITS_MAX; i++) {
        const uint8_t *digit = redis_input_take(in, 1);
        if (digit == NULL) {
            return 0;
        }
        if (*digit == '\r' && i > 0) {
            redis_input_skip(in, 1);
            return n;
        }
        if (*digit < '0' || *digit > '9') {
            break;
        }
        n = n * 10 + (uint64_t)(*digit - '0');
    }
    redis_input_fail(in, "invalid number: the file is damaged");
    return 0;
}

/* Take the next argument, and store it unless the command exceeds the limits.
 * used: the bytes of all arguments so far. */
static void take_argument(struct aof *a, struct redis_input *in, uint64_t i,
                          uint64_t *used)
{
    uint64_t size = take_count(in, '$');
    uint64_t at = *used;
    *used = size > COMMAND_BYTES_MAX ? UINT32_MAX : at + size;
    if (i >= COMMAND_ARGS_MAX || *used > COMMAND_BYTES_MAX) {
        redis_input_skip(in, size);
        redis_input_skip(in, 2);
        return;
    }
    const uint8_t *data = redis_input_take(in, (size_t)size + 2);
    if (data == NULL) {
        return;
    }
    if (array_reserve(&a->data, &a->data_capacity, (size_t)*used + 1, 1) != 0 ||
        array_reserve(&a->argv, &a->argv_capacity, (size_t)i + 1,
                      sizeof(*a->argv)) != 0) {
        redis_input_fail(in, "out of memory");
        return;
    }
    memcpy(a->data + at, data, (size_t)size);
    a->argv[i].size = (size_t)size;
}

static void take_command(struct aof *a, struct redis_input *in,
                         struct skipped *skipped)
{
    uint64_t n = take_count(in, '*');
    uint64_t used = 0;
    for (uint64_t i = 0; i < n && !in->failed; i++) {
        take_argument(a, in, i, &used);
    }
    if (in->failed || n == 0) {
        return;
    }
    if (n > COMMAND_ARGS_MAX || used > COMMAND_BYTES_MAX) {
        skipped_count(skipped, "commands above 16 MiB");
        return;
    }
    used = 0; /* the data no longer moves */
    for (uint64_t i = 0; i < n; i++) {
        a->argv[i].data = a->data + used;
        used += a->argv[i].size;
    }
    execute_or_queue(a, (uint32_t)n, skipped);
    if (a->transaction.failed) {
        redis_input_fail(in, "out of memory");
    }
}

/* ---- files ---- */

static bool store_key(void *ctx, const struct rdb_key *key)
{
    struct aof *a = ctx;
    return key->db >= STORE_DATABASES ||
           store_set(a->store, key->db, key->key, key->value, STORE_STRING,
                     key->expire_at_ms) == 0;
}

/* Skip "#TS:<time>CRLF", which Redis writes between commands. */
static void skip_annotation(struct redis_input *in)
{
    const uint8_t *byte;
    do {
        byte = redis_input_take(in, 1);
    } while (byte != NULL && *byte != '\n');
}

void aof_execute(struct aof *a, struct redis_input *in, bool last,
                 struct skipped *skipped)
{
    const uint8_t *head = redis_input_peek(in, 5);
    if (head != NULL && memcmp(head, "REDIS", 5) == 0) {
        rdb_file_read(in, skipped, store_key, a);
    }
    while (!in->failed && (head = redis_input_peek(in, 1)) != NULL) {
        if (*head == '#') {
            skip_annotation(in);
        } else {
            take_command(a, in, skipped);
        }
    }
    if (in->truncated && last) {
        in->failed = false;
        in->error->code = 0;
        in->error->message[0] = '\0';
        skipped_count(skipped, "incomplete commands at the end");
    }
    if (a->in_transaction && last) {
        skipped_count(skipped, "transactions without EXEC");
    } else if (a->in_transaction) {
        redis_input_fail(in, "the file ends inside a transaction");
    }
}

struct visit {
    rdb_key_cb key_cb;
    void *ctx;
    unsigned db;
};

static bool visit_key(void *ctx, struct store_item *item)
{
    const struct visit *v = ctx;
    struct rdb_key key = {v->db, store_item_key(item), store_item_value(item),
                          store_item_expire_ms(item)};
    return v->key_cb(v->ctx, &key);
}

void aof_visit(struct aof *a, rdb_key_cb key_cb, void *ctx)
{
    struct visit v = {key_cb, ctx, 0};
    for (; v.db < STORE_DATABASES; v.db++) {
        store_visit(a->store, v.db, (struct bytes){NULL, 0}, visit_key, &v);
    }
}
