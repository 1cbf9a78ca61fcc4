/* See salvage_loss.h. */
#include "cli/backup/restore/salvage_loss.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/restore/salvage_library.h"
#include "cli/output/text.h"
#include "snapshot/rescue.h"
#include "util/array.h"
#include "util/number.h"

enum { VIEW_ITEMS = 256, VIEW_BYTES = 1024 * 1024 };

/* The keys between two others, which are owned; data NULL: no limit. */
struct gap {
    struct bytes after, before;
};

struct rescue {
    struct store *store;
    struct err_info *info;
    struct gap *gaps; /* ascending */
    size_t n_gaps, capacity;
    size_t n_passed; /* by the search for doubtful keys */
    bool is_in_gap, has_key;
    size_t key_size;
    uint8_t key[SNAPSHOT_KEY_MAX]; /* of the last record */
};

/* ---- the keys of the state ---- */

static int each_key(struct store *store, unsigned wanted_db,
                    int (*visit)(void *ctx, struct bytes key), void *ctx)
{
    struct store_item *items[VIEW_ITEMS];
    struct store_view *view = NULL;

    (void)store_reclaim(store, SIZE_MAX);
    int rv = store_view_open(store, false, &view);
    for (bool more = true; rv == 0 && more;) {
        unsigned db = 0;
        size_t n = 0;

        more = store_view_next(view, &db, items, VIEW_ITEMS, VIEW_BYTES, &n);
        for (size_t i = 0; i < n; i++) {
            if (rv == 0 && db == wanted_db) {
                rv = visit(ctx, store_item_key(items[i]));
            }
            store_item_unref(items[i]);
        }
    }
    store_view_close(view, false);
    return rv;
}

static int doubt(void *store, struct bytes key)
{
    return store_set(store, SALVAGE_DOUBTFUL, key, bytes_of(""), STORE_STRING,
                     0);
}

/* The keys arrive in ascending order. */
static int doubt_if_in_gap(void *rescue, struct bytes key)
{
    struct rescue *r = rescue;

    for (; r->n_passed < r->n_gaps; r->n_passed++) {
        const struct gap *g = &r->gaps[r->n_passed];

        if (g->before.data == NULL || bytes_compare(key, g->before) < 0) {
            return g->after.data == NULL || bytes_compare(key, g->after) > 0
                       ? doubt(r->store, key)
                       : 0;
        }
    }
    return 0;
}

/* ---- gaps ---- */

static int copy_key(struct bytes key, struct bytes *out)
{
    uint8_t *data = malloc(key.size + 1);

    if (data == NULL) {
        return ERR_NOMEM;
    }
    *out = (struct bytes){memcpy(data, key.data, key.size), key.size};
    return 0;
}

static int begin_gap(struct rescue *r)
{
    if (array_reserve(&r->gaps, &r->capacity, r->n_gaps + 1, sizeof *r->gaps) !=
        0) {
        return ERR_NOMEM;
    }
    struct gap *g = &r->gaps[r->n_gaps++];

    *g = (struct gap){{NULL, 0}, {NULL, 0}};
    r->is_in_gap = true;
    return r->has_key ? copy_key((struct bytes){r->key, r->key_size}, &g->after)
                      : 0;
}

static int on_record(void *rescue, const struct snapshot_record *record)
{
    struct rescue *r = rescue;

    if (record == NULL || record->key.size > sizeof r->key) {
        return r->is_in_gap ? 0 : begin_gap(r);
    }
    if (r->is_in_gap &&
        copy_key(record->key, &r->gaps[r->n_gaps - 1].before) != 0) {
        return ERR_NOMEM;
    }
    r->is_in_gap = false;
    r->has_key = true;
    r->key_size = record->key.size;
    memcpy(r->key, record->key.data, r->key_size);
    return salvage_library_apply_record(r->store, record, r->info);
}

/* Count a gap, and return its empty description; NULL: it is not shown. */
static struct salvage_gap *count_gap(struct salvage_loss *loss)
{
    return loss->n_gaps++ < SALVAGE_LOSS_SHOWN
               ? memset(&loss->shown[loss->n_gaps - 1], 0, sizeof *loss->shown)
               : NULL;
}

static void describe_limit(struct bytes key, struct salvage_limit *out)
{
    if (key.data != NULL) {
        out->exists = true;
        out->size = key.size;
        memcpy(out->start, key.data, number_min(key.size, sizeof out->start));
    }
}

int salvage_loss_apply_file(struct salvage_loss *loss, struct store *store,
                            const char *folder, const char *name,
                            struct err_info *info)
{
    struct rescue r = {.store = store, .info = info};
    char path[FILE_PATH_MAX];

    (void)file_path(path, folder, name);
    int rv = snapshot_rescue(path, on_record, &r);
    if (rv == 0 && r.n_gaps > 0) {
        rv = each_key(store, SALVAGE_HEADS, doubt_if_in_gap, &r);
    }
    for (size_t i = 0; i < r.n_gaps; i++) {
        struct salvage_gap *shown = count_gap(loss);

        if (shown != NULL) {
            (void)snprintf(shown->text, sizeof shown->text, "the keys of %.96s",
                           name);
            describe_limit(r.gaps[i].after, &shown->after);
            describe_limit(r.gaps[i].before, &shown->before);
        }
        free((void *)(uintptr_t)r.gaps[i].after.data);
        free((void *)(uintptr_t)r.gaps[i].before.data);
    }
    free(r.gaps);
    return rv == 0
               ? 0
               : err_set(info, rv, "cannot read %s: %s", path, err_text(rv));
}

int salvage_loss_skip(struct salvage_loss *loss, const struct state *s,
                      uint64_t to, struct err_info *info)
{
    int rv = each_key(s->store, SALVAGE_HEADS, doubt, s->store);
    struct salvage_gap *shown = count_gap(loss);

    if (shown != NULL) {
        (void)snprintf(shown->text, sizeof shown->text,
                       "the entries %" PRIu64 " to %" PRIu64
                       ", whose file is missing",
                       s->index + 1, to);
    }
    return rv == 0 ? 0
                   : err_set(info, rv, "cannot load a key: %s", err_text(rv));
}

/* ---- the report ---- */

uint64_t salvage_loss_count_doubtful(const struct state *s)
{
    struct store_keyspace keys;

    store_get_keyspace(s->store, SALVAGE_DOUBTFUL, 0, &keys);
    return keys.n_keys;
}

static int print_key(void *file, struct bytes key)
{
    text_print_escaped(file, key.data, key.size);
    return fputc('\n', file) == EOF ? ERR_NOMEM : 0;
}

int salvage_loss_write(const struct state *s, const char *folder)
{
    char path[FILE_PATH_MAX], *text = NULL;
    size_t size = 0;

    if (salvage_loss_count_doubtful(s) == 0) {
        return 0;
    }
    FILE *list = open_memstream(&text, &size);
    if (list == NULL) {
        return ERR_NOMEM;
    }
    int rv = each_key(s->store, SALVAGE_DOUBTFUL, print_key, list);
    rv = fclose(list) == 0 ? rv : ERR_NOMEM;
    rv = rv == 0 ? file_path(path, folder, SALVAGE_LOSS_FILE) : rv;
    rv = rv == 0 ? file_replace(path, text, size) : rv;
    free(text);
    return rv;
}

/* A key ends its line, as in `concordctl scan`, so it needs no quotes. */
static void print_limit(const char *word, const struct salvage_limit *limit)
{
    size_t size = number_min(limit->size, sizeof limit->start);

    if (limit->exists) {
        printf("  %s%s: ", word,
               size < limit->size ? " a key that begins with" : "");
        (void)print_key(stdout, (struct bytes){limit->start, size});
    }
}

void salvage_loss_print(const struct salvage_loss *loss, const struct state *s)
{
    uint64_t n_doubtful = salvage_loss_count_doubtful(s);

    for (uint64_t i = 0; i < loss->n_gaps && i < SALVAGE_LOSS_SHOWN; i++) {
        printf("lost: %s\n", loss->shown[i].text);
        print_limit("after", &loss->shown[i].after);
        print_limit("before", &loss->shown[i].before);
    }
    if (loss->n_gaps > SALVAGE_LOSS_SHOWN) {
        printf("lost: %" PRIu64 " more ranges of keys\n",
               loss->n_gaps - SALVAGE_LOSS_SHOWN);
    }
    if (n_doubtful > 0) {
        printf("doubtful: %" PRIu64
               " kept keys may have an old value, or may have been deleted\n",
               n_doubtful);
    }
}
