/* Writes the value of one key as RESP, JSON or TSV; see value_write.h. */
#include "cli/data/value_write.h"

#include <inttypes.h>
#include <math.h>
#include <stdlib.h>

#include "cli/output/text.h"
#include "node/command/score.h"
#include "node/store/store.h"

enum {
    /* A line of JSON ends after about this many bytes of data. */
    LINE_BYTES = 64 * 1024,
    /* Each part counts this many bytes in addition to its data, so that a line
     * of tiny parts ends too. */
    PART_BYTES = 16
};

/* Format a score with 15 digits if that is exact: 0.1 instead of
 * 0.10000000000000001. */
static const char *short_score(double score, char text[SCORE_TEXT_MAX])
{
    if (part_score_format(score, text)) {
        return text;
    }
    (void)snprintf(text, SCORE_TEXT_MAX, "%.15g", score);
    if (strtod(text, NULL) != score) {
        (void)snprintf(text, SCORE_TEXT_MAX, "%.17g", score);
    }
    return text;
}

/* ---- RESP ---- */

static void write_command(void *ctx, const struct keyless_command *command)
{
    const struct value_writer *w = ctx;

    (void)fwrite(command->before.data, 1, command->before.size, w->out);
    record_write_bulk(w->out, (const char *)w->key.data, w->key.size);
    (void)fwrite(command->after.data, 1, command->after.size, w->out);
}

static void write_on_key(struct value_writer *w, const char *before,
                         const char *after)
{
    write_command(w, &(struct keyless_command){.before = bytes_of(before),
                                               .after = bytes_of(after)});
}

/* ---- JSON ---- */

static void put_bytes(struct value_writer *w, const char *name,
                      struct bytes text)
{
    json_bytes(&w->json, name, text.size > 0 ? text.data : (const void *)"",
               text.size);
    w->line_bytes += text.size;
}

static void put_id(struct value_writer *w, const char *name, struct rdb_id id)
{
    char text[PART_ID_TEXT_MAX];

    put_bytes(w, name, part_id_format(id, text));
}

static void open_line(struct value_writer *w)
{
    if (w->format == RECORD_JSON) {
        (void)putc(w->n_written + w->n_lines > 0 ? ',' : ' ', w->out);
    }
    w->json = json_writer(w->out);
    json_open(&w->json, NULL, '{');
    if (w->has_db) {
        json_uint(&w->json, "db", w->db);
    }
    put_bytes(w, "key", w->key);
    json_text(&w->json, "type", store_type_name((uint8_t)w->kind));
    if (++w->n_lines > 1) {
        json_uint(&w->json, "part", w->n_lines);
    }
    json_open(&w->json, "value", '[');
    w->line_bytes = 0;
}

static void close_line(struct value_writer *w, bool more)
{
    json_close(&w->json, ']');
    if (more) {
        json_bool(&w->json, "more", true);
    } else if (w->expire_at_ms != 0) {
        json_uint(&w->json, "expire_at_ms", w->expire_at_ms);
    }
    json_close(&w->json, '}');
}

static void put_element(struct value_writer *w, const struct rdb_part *part)
{
    char score[SCORE_TEXT_MAX];

    if (w->kind == RDB_LIST || w->kind == RDB_SET) {
        put_bytes(w, NULL, part->name);
        return;
    }
    json_open(&w->json, NULL, '[');
    put_bytes(w, NULL, part->name);
    if (w->kind == RDB_HASH) {
        put_bytes(w, NULL, part->value);
    } else if (isinf(part->score)) {
        json_text(&w->json, NULL, short_score(part->score, score));
    } else {
        json_number(&w->json, NULL, short_score(part->score, score));
    }
    if (part->time_ms != 0) {
        json_uint(&w->json, NULL, part->time_ms);
    }
    json_close(&w->json, ']');
}

static void put_of_stream(struct value_writer *w, const struct rdb_part *part)
{
    json_open(&w->json, NULL, '{');
    if (part->kind == RDB_PART_ENTRY) {
        put_id(w, "id", part->id);
        json_open(&w->json, "fields", '[');
        for (size_t i = 0; i < 2 * part->n_pairs; i++) {
            put_bytes(w, NULL, part->pairs[i]);
        }
        json_close(&w->json, ']');
    } else if (part->kind == RDB_PART_STATE) {
        put_id(w, "last_id", part->id);
        json_int(&w->json, "entries_added", part->count);
        put_id(w, "max_deleted_id", part->max_deleted_id);
    } else if (part->kind == RDB_PART_GROUP) {
        put_bytes(w, "group", part->group);
        put_id(w, "last_id", part->id);
        if (part->count >= 0) {
            json_int(&w->json, "entries_read", part->count);
        }
    } else {
        put_bytes(w, "group", part->group);
        put_bytes(w, "consumer", part->name);
    }
    if (part->kind == RDB_PART_PENDING) {
        put_id(w, "pending", part->id);
        json_uint(&w->json, "delivered_ms", part->time_ms);
        json_int(&w->json, "deliveries", part->count);
    }
    json_close(&w->json, '}');
}

static void write_json(struct value_writer *w, const struct rdb_part *part)
{
    if (w->has_begun && w->line_bytes >= LINE_BYTES && !w->is_alone) {
        close_line(w, true);
        open_line(w);
    } else if (!w->has_begun) {
        open_line(w);
    }
    w->line_bytes += PART_BYTES;
    if (part->kind == RDB_PART_ELEMENT) {
        put_element(w, part);
    } else {
        put_of_stream(w, part);
    }
}

/* ---- TSV: elements and entries ---- */

static void put_cell(const struct value_writer *w, struct bytes text, bool last)
{
    if (text.size > 0) {
        text_print_escaped(w->out, text.data, text.size);
    }
    (void)putc(last ? '\n' : '\t', w->out);
}

static void write_cells(struct value_writer *w, const struct rdb_part *part)
{
    char text[PART_ID_TEXT_MAX];

    if (part->kind != RDB_PART_ELEMENT && part->kind != RDB_PART_ENTRY) {
        return;
    }
    if (!w->is_alone) {
        put_cell(w, w->key, false);
    }
    put_cell(
        w, w->kind == RDB_STREAM ? part_id_format(part->id, text) : part->name,
        w->kind == RDB_LIST || w->kind == RDB_SET);
    if (w->kind == RDB_HASH) {
        put_cell(w, part->value, true);
    } else if (w->kind == RDB_ZSET) {
        put_cell(w, bytes_of(short_score(part->score, text)), true);
    }
    for (size_t i = 0; i < 2 * part->n_pairs; i++) {
        put_cell(w, part->pairs[i], i + 1 == 2 * part->n_pairs);
    }
}

/* ---- all formats ---- */

static bool has_commands(const struct value_writer *w)
{
    return w->format == RECORD_RESP || w->format == RECORD_AOF;
}

void value_write_select(struct value_writer *w, uint64_t db)
{
    char number[TEXT_NUMBER_MAX];

    w->has_db = true;
    w->db = db;
    if (has_commands(w)) {
        (void)snprintf(number, sizeof number, "%" PRIu64, db);
        (void)fputs("*2\r\n$6\r\nSELECT\r\n", w->out);
        record_write_bulk(w->out, number, strlen(number));
    }
}

void value_write_begin(struct value_writer *w, struct bytes key,
                       uint64_t expire_at_ms)
{
    w->key = key;
    w->expire_at_ms = expire_at_ms;
    w->kind = RDB_NONE;
    w->has_begun = false;
    w->n_lines = 0;
}

void value_write_string(struct value_writer *w, struct bytes value)
{
    struct record record = {.key = (char *)(uintptr_t)w->key.data,
                            .key_size = w->key.size,
                            .value = (char *)(uintptr_t)value.data,
                            .value_size = value.size,
                            .expire_at_ms = w->expire_at_ms,
                            .has_db = w->has_db,
                            .db = w->db};

    if (w->is_alone && w->format == RECORD_TSV) {
        put_cell(w, value, true);
    } else {
        record_write_next(w->out, w->format, &record, w->n_written);
    }
    w->n_written++;
}

void value_write_part(struct value_writer *w, const struct rdb_part *part)
{
    if (has_commands(w)) {
        if (!w->has_begun) {
            write_on_key(w, "*2\r\n$3\r\nDEL\r\n", "");
            part_commands_begin(&w->commands, w->kind, write_command, w);
        }
        part_commands_add(&w->commands, part);
    } else if (w->format == RECORD_TSV) {
        write_cells(w, part);
    } else {
        write_json(w, part);
    }
    w->has_begun = true;
}

int value_write_end(struct value_writer *w)
{
    char time[TEXT_NUMBER_MAX];
    int rc = 0;

    if (!w->has_begun) {
        return 0;
    }
    if (has_commands(w)) {
        rc = part_commands_end(&w->commands);
        if (w->expire_at_ms != 0) {
            write_on_key(w, "*3\r\n$9\r\nPEXPIREAT\r\n", "");
            (void)snprintf(time, sizeof time, "%" PRIu64, w->expire_at_ms);
            record_write_bulk(w->out, time, strlen(time));
        }
    } else if (w->format != RECORD_TSV) {
        close_line(w, false);
    }
    w->n_written++;
    return rc;
}

void value_write_close(struct value_writer *w)
{
    part_commands_close(&w->commands);
}
