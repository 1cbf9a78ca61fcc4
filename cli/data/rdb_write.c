/* Writes RDB files; see rdb_write.h. */
#include "cli/data/rdb_write.h"

#include <errno.h>
#include <string.h>

#include "cli/data/rdb_file.h"
#include "cli/output/clock.h"
#include "node/command/dumped.h"
#include "cli/verb/match.h"

struct writer {
    FILE *out;
    struct store *store;
    uint64_t clock_ms;
    const struct options *options;
    struct transfer *transfer;
    struct buffer value;
    uint64_t crc, n_keys[STORE_DATABASES];
    unsigned db, version;
    int status;
};

static void put(struct writer *w, const void *data, size_t size)
{
    w->crc = rdb_checksum(w->crc, data, size);
    if (size > 0 && fwrite(data, size, 1, w->out) != 1) {
        w->status = err_set(&w->transfer->info, ERR_IO, "cannot write: %s",
                            strerror(errno));
    }
}

static void put_string(struct writer *w, struct bytes text)
{
    uint8_t length[RDB_LENGTH_MAX];
    put(w, length, rdb_put_length(length, text.size));
    put(w, text.data, text.size);
}

/* Return whether the key is exported, and open it. Of a string, *c has only the
 * type and the key. */
static bool open_key(struct writer *w, const struct store_item *item,
                     struct collection *c)
{
    uint64_t end_ms = store_item_end_ms(item), steps = 0;
    c->type = store_item_kind(item);
    c->key = store_item_key(item);
    bool wanted = (end_ms == 0 || end_ms > w->clock_ms) &&
                  match_key(&w->options->matches, c->key, &steps);
    if (steps >= GLOB_GAVE_UP) {
        w->status = err_set(&w->transfer->info, ERR_INVALID,
                            "the pattern of --match is too complex");
    } else if (clock_interrupted()) {
        w->status = err_set(&w->transfer->info, ERR_STOPPED, "interrupted");
    }
    if (wanted && c->type != STORE_STRING) {
        collection_open(c, w->store, w->db, c->key, c->type, item);
        collection_hide_expired(c, w->clock_ms);
    }
    return wanted;
}

static bool count_key(void *ctx, struct store_item *item)
{
    struct writer *w = ctx;
    struct collection c;
    if (open_key(w, item, &c)) {
        unsigned version = dumped_export(
            &c, (enum dumped_fields)w->options->field_expiry, NULL);
        w->version = version > w->version ? version : w->version;
        w->n_keys[w->db]++;
        w->transfer->progress.total++;
    }
    return w->status == 0;
}

static void put_collection(struct writer *w, const struct collection *c)
{
    buffer_clear(&w->value);
    (void)dumped_export(c, (enum dumped_fields)w->options->field_expiry,
                        &w->value);
    if (w->value.failed || store_take_failure(w->store)) {
        w->status = err_set(&w->transfer->info, ERR_NOMEM, "out of memory");
        return;
    }
    /* In a file, the key is between the type and the value. */
    put(w, buffer_data(&w->value), 1);
    put_string(w, c->key);
    put(w, buffer_data(&w->value) + 1, buffer_size(&w->value) - 1);
}

static bool put_key(void *ctx, struct store_item *item)
{
    struct writer *w = ctx;
    struct transfer *t = w->transfer;
    uint64_t expiry = htole64(store_item_expire_ms(item));
    struct collection c;
    if (!open_key(w, item, &c)) {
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
    t->progress.done = t->progress.n_items = ++t->n_records;
    progress_update(&t->progress, clock_now_ms());
    return w->status == 0;
}

int rdb_write(FILE *out, struct store *store, uint64_t clock_ms,
              const struct options *o, struct transfer *t)
{
    struct writer w = {out, store, clock_ms, o, t, .version = RDB_VERSION_MIN};
    char head[2 * RDB_FILE_HEAD_BYTES];
    for (w.db = 0; w.db < STORE_DATABASES; w.db++) {
        if (o->all_dbs || w.db == o->db) {
            store_visit(store, w.db, (struct bytes){NULL, 0}, count_key, &w);
        }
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
            store_visit(store, w.db, (struct bytes){NULL, 0}, put_key, &w);
        }
    }
    if (w.status == 0) { /* so that no server loads an incomplete output */
        put(&w, &(uint8_t){RDB_OP_END}, 1);
        put(&w, &(uint64_t){htole64(w.crc)}, sizeof w.crc);
    }
    buffer_close(&w.value);
    return w.status != 0 ? w.status : (int)w.version;
}
