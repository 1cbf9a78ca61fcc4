/* Encodes RDB files; see rdb_save.h. */
#include "node/command/rdb_save.h"

#include <stdio.h>

#include "util/err.h"

struct writer {
    const struct rdb_save *s;
    struct buffer value;
    struct bytes key; /* of that value */
    bool has_key;     /* the key is already written */
    bool is_in_pieces;
    uint64_t crc, n_keys[STORE_DATABASES];
    unsigned db, version;
    int status;
};

static void put(struct writer *w, const void *data, size_t size)
{
    if (w->status == 0) {
        w->crc = rdb_checksum(w->crc, data, size);
        w->status = w->s->put(w->s->ctx, data, size);
    }
}

static void put_string(struct writer *w, struct bytes text)
{
    uint8_t length[RDB_LENGTH_MAX];

    put(w, length, rdb_put_length(length, text.size));
    put(w, text.data, text.size);
}

/* Return whether the key is saved, and open it. Of a string, *c has only the
 * type and the key. */
static bool open_key(struct writer *w, const struct store_item *item,
                     bool is_counting, struct collection *c)
{
    const struct rdb_save *s = w->s;
    uint64_t end_ms = store_item_end_ms(item);
    bool is_wanted = end_ms == 0 || end_ms > s->clock_ms;

    c->type = store_item_kind(item);
    c->key = store_item_key(item);
    if (is_wanted && s->choose != NULL) {
        w->status = s->choose(s->ctx, w->db, c->key, is_counting, &is_wanted);
    }
    if (is_wanted && c->type != STORE_STRING) {
        collection_open(c, s->store, w->db, c->key, c->type, item);
        collection_hide_expired(c, s->clock_ms);
    }
    return is_wanted;
}

static bool count_key(void *ctx, struct store_item *item)
{
    struct writer *w = ctx;
    struct collection c;

    if (open_key(w, item, true, &c)) {
        unsigned version = dumped_export(&c, w->s->fields, NULL);

        w->version = version > w->version ? version : w->version;
        w->n_keys[w->db]++;
    }
    return w->status == 0;
}

/* Write the part of a collection that is encoded so far. */
static void put_piece(struct writer *w)
{
    struct bytes piece = buffer_bytes(&w->value);

    if (w->value.failed && w->status == 0) {
        w->status = ERR_NOMEM;
    }
    if (piece.size > 0 && !w->has_key) {
        /* In a file, the key is between the type and the value. */
        put(w, piece.data, 1);
        put_string(w, w->key);
        piece = bytes_after(piece, 1);
        w->has_key = true;
    }
    put(w, piece.data, piece.size);
    buffer_truncate(&w->value, 0);
}

/* The store calls this regularly during long work (store_pace_cb). Flush the
 * bytes encoded so far, or else pass an empty write, so that the caller sees
 * progress. */
static void pace(void *ctx)
{
    struct writer *w = ctx;

    if (w->is_in_pieces) {
        put_piece(w);
    } else {
        put(w, "", 0);
    }
}

static void put_collection(struct writer *w, const struct collection *c)
{
    w->key = c->key;
    w->has_key = false;
    /* A stream begins with a count that is filled in last. */
    w->is_in_pieces = c->type != STORE_STREAM;
    (void)dumped_export(c, w->s->fields, &w->value);
    w->is_in_pieces = false;
    w->value.failed |= store_take_failure(w->s->store);
    put_piece(w);
}

static bool put_key(void *ctx, struct store_item *item)
{
    struct writer *w = ctx;
    uint64_t expiry = htole64(store_item_expire_ms(item));
    struct collection c;

    if (!open_key(w, item, false, &c)) {
        return w->status == 0;
    }
    if (expiry != 0) {
        put(w, &(uint8_t){RDB_OP_EXPIRE_MS}, 1);
        put(w, &expiry, sizeof expiry);
    }
    if (c.type == STORE_STRING) {
        put(w, &(uint8_t){RDB_STRING}, 1);
        put_string(w, c.key);
        put_string(w, store_item_value(item));
    } else {
        put_collection(w, &c);
    }
    return w->status == 0;
}

int rdb_save(const struct rdb_save *s)
{
    struct writer w = {s, .version = RDB_VERSION_MIN};
    char head[2 * RDB_FILE_HEAD_BYTES];

    store_on_pace(s->store, pace, &w);
    for (w.db = 0; w.db < STORE_DATABASES && w.status == 0; w.db++) {
        store_visit(s->store, w.db, (struct bytes){NULL, 0}, count_key, &w);
    }
    (void)snprintf(head, sizeof head, "%s%03u",
                   w.version < RDB_VALKEY_VERSION ? "REDIS0" : "VALKEY",
                   w.version);
    put(&w, head, RDB_FILE_HEAD_BYTES);
    for (w.db = 0; w.db < STORE_DATABASES && w.status == 0; w.db++) {
        /* A Redis with fewer databases refuses even an empty one. */
        if (w.n_keys[w.db] > 0) {
            /* RDB encodes a number below 64 as that byte. */
            put(&w, (uint8_t[]){RDB_OP_SELECT, (uint8_t)w.db}, 2);
            store_visit(s->store, w.db, (struct bytes){NULL, 0}, put_key, &w);
        }
    }
    put(&w, &(uint8_t){RDB_OP_END}, 1);
    put(&w, &(uint64_t){htole64(w.crc)}, sizeof w.crc);
    store_on_pace(s->store, NULL, NULL);
    buffer_close(&w.value);
    return w.status != 0 ? w.status : (int)w.version;
}
