/* Encodes, decodes and applies effects; see effects.h. */
#include "node/command/effects.h"

#include <string.h>

#include "node/command/encoding.h"
#include "node/command/transaction.h"
#include "util/err.h"

enum { KIND_MASK = 7, FLAG_RESP3 = 8, DB_SHIFT = 4, SHA_SIZE = 40 };

/* ---- encoding ---- */

static size_t bytes_size(struct bytes b)
{
    return byte_varint_size(b.size) + b.size;
}

static void put_bytes(struct buffer *out, struct bytes b)
{
    size_t size = bytes_size(b);
    uint8_t *space = buffer_reserve(out, size);
    struct byte_writer w;

    if (space == NULL) {
        out->failed = true;
        return;
    }
    w = byte_writer(space, size);
    encoding_put_bytes(&w, b);
    buffer_commit(out, size);
}

static void put_number(struct buffer *out, uint64_t number)
{
    uint8_t bytes[sizeof number];
    struct byte_writer w = byte_writer(bytes, sizeof bytes);

    byte_put_u64(&w, number);
    buffer_append(out, bytes, sizeof bytes);
}

void effect_put(struct buffer *out, const struct effect *e)
{
    uint8_t head =
        (uint8_t)((e->begins_request ? EFFECT_NEXT_COMMAND : e->kind) |
                  (e->resp3 ? FLAG_RESP3 : 0) | (unsigned)e->db << DB_SHIFT);

    buffer_append(out, &head, 1);
    if (e->kind == EFFECT_COMMAND) {
        transaction_put_command(out, e->command, e->argc, e->argv);
        return;
    }
    if (e->kind == EFFECT_KEEP_REPLY) {
        uint8_t bytes[STAMP_BYTES_MAX];
        struct byte_writer w = byte_writer(bytes, sizeof bytes);

        stamp_encode(&e->stamp, &w);
        buffer_append(out, bytes, stamp_size(&e->stamp));
        return;
    }
    put_bytes(out, e->key);
    if (e->kind == EFFECT_KEEP_SCRIPT) {
        put_bytes(out, e->value);
    } else if (e->kind == EFFECT_KEEP_TOKEN) {
        put_number(out, e->expire_ms);
        put_number(out, e->fingerprint);
    }
}

uint64_t effects_size(const struct effects *e)
{
    return bytes_size(e->reply) + e->list.size;
}

void effects_encode(const struct effects *e, struct byte_writer *w)
{
    encoding_put_bytes(w, e->reply);
    byte_put(w, e->list.data, e->list.size);
}

static int get_command(struct byte_reader *r, struct bytes *argv,
                       struct outline *outline, struct effect *out)
{
    int rc = command_decode(r, &out->command, &out->argc);

    out->argv = argv;
    if (rc != 0) {
        return rc;
    }
    /* An effect is a write, or a read that turns on the revision numbers of
     * keys (COMMAND_REVISES). It is never a script or ONCE itself
     * (COMMAND_TRIAL). */
    if ((out->command->flags & (COMMAND_WRITE | COMMAND_REVISES)) == 0 ||
        (out->command->flags & COMMAND_TRIAL) != 0) {
        return ERR_CORRUPT;
    }
    if (outline != NULL) {
        return outline_read(outline, out->command, out->argc, r);
    }
    return command_decode_args(r, out->command, out->argc, argv) ? 0
                                                                 : ERR_CORRUPT;
}

/* Decode and validate one effect. The arguments of a command go to argv, or the
 * command is added to the outline; either or both are NULL. */
static int get_effect(struct byte_reader *r, struct bytes *argv,
                      struct outline *outline, struct effect *out)
{
    uint8_t head = byte_get_u8(r);

    *out = (struct effect){.kind = (enum effect_kind)(head & KIND_MASK),
                           .db = head >> DB_SHIFT,
                           .resp3 = (head & FLAG_RESP3) != 0};
    if (r->failed || (head & KIND_MASK) == 0) {
        return ERR_CORRUPT;
    }
    if (out->kind == EFFECT_NEXT_COMMAND) {
        out->kind = EFFECT_COMMAND;
        out->begins_request = true;
    }
    if (out->kind == EFFECT_READ) {
        return encoding_get_bytes(r, &out->key) ? 0 : ERR_CORRUPT;
    }
    if (out->kind == EFFECT_KEEP_REPLY) {
        return stamp_decode(r, &out->stamp) ? 0 : ERR_CORRUPT;
    }
    if (out->kind == EFFECT_COMMAND) {
        return get_command(r, argv, outline, out);
    }
    if (out->kind == EFFECT_KEEP_TOKEN) {
        bool has_key = encoding_get_bytes(r, &out->key);
        out->expire_ms = byte_get_u64(r);
        out->fingerprint = byte_get_u64(r);
        return has_key && !r->failed && out->key.size <= STORE_KEY_MAX &&
                       out->expire_ms != 0
                   ? 0
                   : ERR_CORRUPT;
    }
    return encoding_get_bytes(r, &out->key) && out->key.size == SHA_SIZE &&
                   (out->kind == EFFECT_DROP_SCRIPT ||
                    (encoding_get_bytes(r, &out->value) &&
                     out->value.size > 0 && out->value.size <= STORE_VALUE_MAX))
               ? 0
               : ERR_CORRUPT;
}

int effects_decode(struct byte_reader *r, struct effects *out,
                   struct outline *outline)
{
    memset(out, 0, sizeof *out);
    if (!encoding_get_bytes(r, &out->reply) || out->reply.size == 0) {
        return ERR_CORRUPT;
    }
    out->list = (struct bytes){r->at, byte_left(r)};
    for (; byte_left(r) > 0; out->n++) {
        struct effect e;
        int rc = get_effect(r, NULL, outline, &e);
        if (rc != 0) {
            return rc;
        }
        out->n_requests += e.begins_request;
        out->has_reads |= e.kind == EFFECT_READ;
        out->argc_max = e.argc > out->argc_max ? e.argc : out->argc_max;
    }
    return 0;
}

bool effects_next(struct byte_reader *r, struct bytes *argv, struct effect *out)
{
    return byte_left(r) > 0 && get_effect(r, argv, NULL, out) == 0;
}

/* ---- running ---- */

static int keep_token(const struct command_env *env, const struct effect *e)
{
    struct buffer value = {0};
    int rc;

    put_number(&value, e->fingerprint);
    buffer_append(&value, e->value.data, e->value.size);
    rc = value.failed
             ? ERR_NOMEM
             : store_set(env->store, STORE_TOKENS, e->key, buffer_bytes(&value),
                         command_reply_type(env), e->expire_ms);
    buffer_close(&value);
    return rc;
}

static int change_item(const struct command_env *env, const struct effect *e)
{
    struct store *store = env->store;
    int rc;

    if (e->kind == EFFECT_DROP_SCRIPT) {
        rc = store_delete(store, STORE_SCRIPTS, e->key);
        return rc == ERR_NOTFOUND ? 0 : rc;
    }
    /* The first format of snapshots cannot hold this item. */
    rc = store_leave_old_format(store);
    return rc != 0 ? rc
           : e->kind == EFFECT_KEEP_TOKEN
               ? keep_token(env, e)
               : store_set(store, STORE_SCRIPTS, e->key, e->value, STORE_STRING,
                           0);
}

void effect_run(const struct effect *e, uint64_t seed, uint64_t position,
                struct command_env *env, struct buffer *reply)
{
    if (e->kind == EFFECT_KEEP_REPLY) {
        stamp_keep(&e->stamp, env, e->value);
        return;
    }
    if (e->kind == EFFECT_READ) {
        return;
    }
    if (e->kind != EFFECT_COMMAND) {
        env->error = change_item(env, e) != 0 ? ERR_NOMEM : env->error;
        return;
    }
    if (e->begins_request) {
        store_next_change(env->store);
    }
    env->db = e->db;
    env->resp3 = e->resp3;
    env->random = (seed + position) * COMMAND_SEED_FACTOR;
    env->reply_max = env->limits->reply_max;
    env->n_work = env->n_steps = env->n_processed = 0;
    command_run(e->command, env, e->argc, e->argv, reply);
}

void effects_run(const struct effects *e, struct command_env *env,
                 struct bytes *argv, struct buffer *reply)
{
    struct byte_reader r = byte_reader(e->list.data, e->list.size);
    size_t start = buffer_size(reply);
    uint64_t seed = env->random;
    struct effect effect;

    for (uint32_t i = 0; env->error == 0 && effects_next(&r, argv, &effect);
         i++) {
        if (i > 0) {
            store_pace(env->store, STORE_WORK_PACE);
        }
        if (effect.kind >= EFFECT_KEEP_TOKEN) {
            effect.value = e->reply;
        }
        effect_run(&effect, seed, i, env, reply);
        buffer_truncate(reply, start);
    }
    buffer_append(reply, e->reply.data, e->reply.size);
}
