/* Transactions in log entries. Neither decoding nor running copies the
 * commands: both walk over the encoded bytes. */
#include "node/command/transaction.h"

#include <string.h>

#include "node/command/encoding.h"
#include "node/command/elements.h"
#include "node/command/laps.h"
#include "node/command/outline.h"
#include "node/command/source.h"
#include "util/err.h"

bool transaction_may_batch(const struct command *c)
{
    return command_may_queue(c) && c->code != COMMAND_CODE_ONCE &&
           c->code != COMMAND_CODE_SCRIPT &&
           (c->flags &
            (COMMAND_NO_TRIAL | COMMAND_IMPORTS | COMMAND_REVISES)) == 0;
}

bool transaction_encloses(const struct command *c)
{
    return c->code == COMMAND_CODE_MULTI || c->code == COMMAND_CODE_EXEC;
}

/* ---- encoding ---- */

void transaction_put_watch(struct buffer *out,
                           const struct transaction_watch *watch)
{
    size_t size = 1 + (watch->present ? 16u : 0u) +
                  byte_varint_size(watch->key.size) + watch->key.size;
    uint8_t *space = buffer_reserve(out, size);
    struct byte_writer w;

    if (space == NULL) {
        out->failed = true;
        return;
    }
    w = byte_writer(space, size);
    byte_put_u8(&w, (uint8_t)(watch->present | watch->db << 1));
    if (watch->present) {
        byte_put_u64(&w, watch->hash.low);
        byte_put_u64(&w, watch->hash.high);
    }
    encoding_put_bytes(&w, watch->key);
    buffer_commit(out, size);
}

bool transaction_next_watch(struct byte_reader *r,
                            struct transaction_watch *out)
{
    uint8_t head = byte_get_u8(r);

    if (r->failed || head >= 2 * STORE_DATABASES) {
        return false;
    }
    memset(out, 0, sizeof *out);
    out->present = (head & 1) != 0;
    out->db = head >> 1;
    if (out->present) {
        out->hash.low = byte_get_u64(r);
        out->hash.high = byte_get_u64(r);
    }
    return encoding_get_bytes(r, &out->key) && out->key.size <= STORE_KEY_MAX;
}

void transaction_put_command(struct buffer *out, const struct command *command,
                             uint32_t argc, const struct bytes *argv)
{
    size_t size = (size_t)command_encoded_size(argc, argv);
    uint8_t *space = buffer_reserve(out, size);
    struct byte_writer w;

    if (space == NULL) {
        out->failed = true;
        return;
    }
    w = byte_writer(space, size);
    command_encode(command->code, argc, argv, &w);
    buffer_commit(out, size);
}

uint32_t transaction_next(struct byte_reader *r, struct bytes *argv)
{
    const struct command *command;

    return command_decode_next(r, &command, argv);
}

uint64_t transaction_size(const struct transaction *t)
{
    return byte_varint_size(t->n_watches) + t->watches.size +
           byte_varint_size(t->n_commands) + t->commands.size;
}

void transaction_encode(const struct transaction *t, struct byte_writer *w)
{
    byte_put_varint(w, t->n_watches);
    byte_put(w, t->watches.data, t->watches.size);
    byte_put_varint(w, t->n_commands);
    byte_put(w, t->commands.data, t->commands.size);
}

static int decode_watches(struct byte_reader *r, struct transaction *out)
{
    uint64_t n = byte_get_varint(r);
    struct transaction_watch watch;

    if (r->failed || n > TRANSACTION_WATCHES_MAX) {
        return ERR_CORRUPT;
    }
    out->n_watches = (uint32_t)n;
    out->watches.data = r->at;
    for (uint64_t i = 0; i < n; i++) {
        if (!transaction_next_watch(r, &watch)) {
            return ERR_CORRUPT;
        }
    }
    out->watches.size = (size_t)(r->at - out->watches.data);
    return 0;
}

static int decode_commands(struct byte_reader *r, struct transaction *out,
                           struct outline *outline)
{
    uint64_t n = byte_get_varint(r);

    if (r->failed || n > TRANSACTION_COMMANDS_MAX) {
        return ERR_CORRUPT;
    }
    out->n_commands = (uint32_t)n;
    out->commands.data = r->at;
    for (uint64_t i = 0; i < n; i++) {
        const struct command *command;
        uint32_t argc;
        int rc = command_decode(r, &command, &argc);
        if (rc != 0) {
            return rc;
        }
        if (transaction_encloses(command) ? !out->is_batch
                                          : !command_may_queue(command)) {
            return ERR_CORRUPT;
        }
        rc = outline_read(outline, command, argc, r);
        if (rc != 0) {
            return rc;
        }
        out->argc_max = argc > out->argc_max ? argc : out->argc_max;
        out->flags |= command->flags;
    }
    out->commands.size = (size_t)(r->at - out->commands.data);
    return byte_left(r) > 0 ? ERR_CORRUPT : 0;
}

int transaction_decode(struct byte_reader *r, bool is_batch,
                       struct transaction *out, struct outline *outline)
{
    int rc;

    memset(out, 0, sizeof *out);
    out->is_batch = is_batch;
    rc = decode_watches(r, out);
    return rc != 0 ? rc : decode_commands(r, out, outline);
}

/* ---- running ---- */

/* A field changes its key when it expires, not only when a sweep deletes it. */
static struct checksum128 watched_hash(struct command_env *env,
                                       const struct store_item *item)
{
    struct checksum128 hash = store_item_hash(item);
    struct collection c;

    if (store_item_type(item) == (STORE_HASH | STORE_TREE)) {
        collection_open(&c, env->store, env->db, store_item_key(item),
                        STORE_HASH, item);
        command_hide_expired(env, &c);
        hash.low += c.n_hidden;
    }
    return hash;
}

void transaction_look(struct command_env *env, struct bytes key,
                      struct transaction_watch *out)
{
    const struct store_item *item = command_lookup(env, key);

    memset(out, 0, sizeof *out);
    out->key = key;
    out->db = (uint8_t)env->db;
    out->present = item != NULL;
    if (item != NULL) {
        out->hash = watched_hash(env, item);
    }
}

/* A watch in an old entry may have the old hash of a large value
 * (store_item_old_hash), which reads all of it. No entry from level 4 on has
 * such a watch. */
static bool watch_holds(const struct transaction_watch *was,
                        struct command_env *env)
{
    const struct store_item *item = command_lookup(env, was->key);
    struct checksum128 old;

    if (item == NULL || !was->present) {
        return item == NULL && !was->present;
    }
    if (checksum128_equal(watched_hash(env, item), was->hash)) {
        return true;
    }
    if (!store_item_is_large(item) || command_since(env, LEVEL_4)) {
        return false;
    }
    if (store_item_old_hash(item, &old) != 0) {
        env->error = ERR_NOMEM;
        return false;
    }
    return checksum128_equal(old, was->hash);
}

/* Are all watched keys in the state that the client saw? */
static bool watches_hold(const struct transaction *t, struct command_env *env)
{
    struct byte_reader r = byte_reader(t->watches.data, t->watches.size);
    struct transaction_watch was;
    unsigned selected = env->db;
    bool hold = true;

    for (uint32_t i = 0; i < t->n_watches && hold; i++) {
        (void)transaction_next_watch(&r, &was);
        env->db = was.db;
        hold = watch_holds(&was, env);
        store_pace(env->store, STORE_WORK_SEARCH);
    }
    env->db = selected;
    return hold;
}

/* If the reply at `from` reports a limit, it replaces all from `start` on. */
static bool end_at_limit(struct buffer *reply, size_t start, size_t from)
{
    struct bytes error = bytes_after(buffer_bytes(reply), from);

    if (limit_of_reply(error) == LIMIT_NONE) {
        return false;
    }
    memmove(reply->base + reply->start + start, error.data, error.size);
    buffer_truncate(reply, start + error.size);
    return true;
}

/* Prefetch the first keys of the next commands. Overwrites argv. */
static void prefetch(struct byte_reader commands, const struct command_env *env,
                     struct bytes *argv)
{
    struct bytes keys[STORE_PREFETCH_MAX];
    const struct command *c;
    unsigned n = 0;

    for (unsigned i = 0;
         i < STORE_PREFETCH_MAX && command_decode_next(&commands, &c, argv) > 0;
         i++) {
        if (c->first_key == 1) {
            keys[n++] = argv[1];
        }
    }
    store_prefetch(env->store, env->db, keys, n);
}

void transaction_shorten(struct buffer *reply, size_t start, uint32_t n)
{
    struct bytes elements =
        resp_elements(bytes_after(buffer_bytes(reply), start));
    struct buffer copy = {0};

    buffer_append(&copy, elements.data, elements.size);
    buffer_truncate(reply, start);
    resp_array(reply, n);
    buffer_append(reply, buffer_data(&copy), buffer_size(&copy));
    reply->failed |= copy.failed;
    buffer_close(&copy);
}

static void run_commands(const struct transaction *t, struct command_env *env,
                         struct bytes *argv, struct buffer *reply)
{
    struct byte_reader commands =
        byte_reader(t->commands.data, t->commands.size);
    command_runner_cb *run = env->runner != NULL ? env->runner : command_run;
    uint64_t reply_max = env->reply_max;
    size_t start = buffer_size(reply);
    const struct command *command;
    bool is_enclosed = false;
    uint32_t argc;

    resp_array(reply, t->n_commands);
    for (uint32_t i = 0; i < t->n_commands && env->error == 0; i++) {
        size_t from = buffer_size(reply);
        uint64_t used = from - start - env->n_local_bytes;
        if (env->ends_batch && t->is_batch && !is_enclosed && !reply->failed) {
            transaction_shorten(reply, start, i);
            break;
        }
        if (i % STORE_PREFETCH_MAX == 0) {
            prefetch(commands, env, argv);
        }
        argc = command_decode_next(&commands, &command, argv);
        if (argc == 0) {
            break;
        }
        if (env->is_unlogged && !env->may_pause &&
            used > COMMAND_OLD_REPLY_MAX / 2) {
            env->is_too_long = true; /* it runs again, with pauses */
            buffer_truncate(reply, start);
            command_reply_too_long(env, reply);
            break;
        }
        if (reply_max > 0) {
            env->reply_max = used < reply_max ? reply_max - used : 1;
        }
        if (t->is_batch && !is_enclosed && !env->is_unlogged) {
            store_next_change(env->store);
            env->begins_request = true;
            env->n_done = i;
            env->done_bytes = from;
        }
        if (transaction_encloses(command)) {
            is_enclosed = command->code == COMMAND_CODE_MULTI;
            resp_simple(reply, "OK");
        } else {
            run(command, env, argc, argv, reply);
        }
        laps_end(env->laps, command->code);
        if (env->is_unlogged && end_at_limit(reply, start, from)) {
            break;
        }
        if (i + 1 < t->n_commands) {
            store_pace(env->store, STORE_WORK_PACE);
        }
    }
    env->reply_max = reply_max;
    env->begins_request = false;
}

void transaction_run(const struct transaction *t, struct command_env *env,
                     struct bytes *argv, struct buffer *reply)
{
    struct laps *laps = t->is_batch ? NULL : env->laps;
    bool holds = watches_hold(t, env);
    uint64_t watch_us =
        laps != NULL && t->n_watches > 0 ? laps_take_us(laps) : 0;

    if (!holds) {
        resp_null_array(reply);
    } else if ((t->flags & COMMAND_IMPORTS) != 0) {
        source_run_batch(t, env, argv, reply);
    } else {
        run_commands(t, env, argv, reply);
    }
    if (laps != NULL) {
        laps_put(laps, COMMAND_CODE_EXEC, watch_us + laps_take_us(laps));
    }
}
