/* Joins the consecutive commands of an import that build one collection, such
 * as DEL and then RPUSH of the same key; see gather.h. They are buffered in a
 * spool (command_spool.h). */
#include "cli/data/gather.h"

static struct bytes key_of(const struct record *r)
{
    return (struct bytes){(const uint8_t *)r->key, r->key_size};
}

int gather_end(struct gather *g, struct record *record, struct err_info *info)
{
    struct bytes key = command_spool_key(&g->spool);
    int rc = command_spool_end(&g->spool, info);

    if (g->n_parts > 0) {
        return err_set(info, ERR_INVALID,
                       "part %llu of a collection is missing after \"more\"",
                       (unsigned long long)g->n_parts + 1);
    }
    if (rc != 0 || g->deletion.failed) {
        return rc != 0 ? rc : err_set(info, ERR_NOMEM, "out of memory");
    }
    g->is_open = false;
    *record =
        (struct record){.key_size = key.size, .has_db = g->has_db, .db = g->db};
    if (g->spool.kind == RDB_NONE) {
        record->command = (const char *)buffer_data(&g->deletion);
        record->command_size = buffer_size(&g->deletion);
        record->key = (char *)(uintptr_t)record->command + g->key_offset;
    } else {
        record->key = (char *)(uintptr_t)key.data;
        record->kind = g->spool.kind;
        record->spool = &g->spool;
        record->expire_at_ms = g->expire_at_ms;
    }
    return GATHER_DONE;
}

static void add_command(struct gather *g, const struct record *r)
{
    const uint8_t *start = (const uint8_t *)r->command;
    size_t key_end = (size_t)(r->key - r->command) + r->key_size + 2;
    struct keyless_command command = {
        .before = {start, r->head_size},
        .after = {start + key_end, r->command_size - key_end}};

    g->spool.kind = r->kind;
    g->spool.commands.has_expiry |=
        r->kind == RDB_HASH && r->role == RECORD_APPENDS; /* HPEXPIREAT */
    command_spool_add_command(&g->spool, &command);
}

static int continue_open(struct gather *g, struct record *r, uint64_t line,
                         struct err_info *info)
{
    enum rdb_kind kind = g->spool.kind;
    bool is_same = g->n_parts == 0 && r->db == g->db &&
                   bytes_compare(key_of(r), command_spool_key(&g->spool)) == 0;
    int rc;

    if (is_same && r->role >= RECORD_ADDS &&
        (kind == RDB_NONE || kind == r->kind)) {
        add_command(g, r);
        g->last_line = line;
        return GATHER_MORE;
    }
    if (is_same && r->role == RECORD_EXPIRES && kind != RDB_NONE) {
        g->expire_at_ms = r->expire_at_ms;
        g->last_line = line;
        return gather_end(g, r, info);
    }
    rc = gather_end(g, r, info);
    return rc < 0 ? rc : GATHER_BEFORE;
}

int gather_record(struct gather *g, struct record *record, uint64_t line,
                  struct err_info *info)
{
    if (g->is_open) {
        return continue_open(g, record, line, info);
    }
    if (record->role == RECORD_APPENDS) {
        return err_set(
            info, ERR_INVALID,
            "the command cannot be repeated safely, so DEL of its key must "
            "precede it; or send the file with redis-cli --pipe");
    }
    if (record->role != RECORD_DELETES) {
        return GATHER_PASS;
    }
    g->is_open = true;
    g->first_line = g->last_line = line;
    g->expire_at_ms = 0;
    g->has_db = record->has_db;
    g->db = record->db;
    command_spool_begin(&g->spool, key_of(record), RDB_NONE);
    buffer_clear(&g->deletion);
    buffer_append(&g->deletion, record->command, record->command_size);
    g->key_offset = (size_t)(record->key - record->command);
    return GATHER_MORE;
}

void gather_close(struct gather *g)
{
    command_spool_close(&g->spool);
    buffer_close(&g->deletion);
}
