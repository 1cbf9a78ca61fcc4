/* See history.h. */
#include "bench/cluster/history.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "bench/cluster/loop.h"
#include "cli/output/text.h"

enum { CHUNK_OPS = 1 << 15 };

const char *const op_names[OP_KINDS] = {"get", "set",  "cas", "incr",
                                        "del", "push", "pop"};
const char *const outcome_names[OUTCOMES] = {"ok", "error", "unknown"};

static char key_prefix[KEY_PREFIX_MAX + 16];

void history_add(struct history *h, const struct op *op)
{
    size_t chunk = h->n_ops / CHUNK_OPS;
    if (h->n_ops == HISTORY_OPS_MAX) {
        die("more than %d requests; give fewer --keys", HISTORY_OPS_MAX);
    }
    if (h->chunks == NULL) {
        h->chunks = calloc(HISTORY_OPS_MAX / CHUNK_OPS + 1, sizeof *h->chunks);
    }
    if (h->chunks != NULL && h->chunks[chunk] == NULL) {
        h->chunks[chunk] = malloc(CHUNK_OPS * sizeof **h->chunks);
    }
    if (h->chunks == NULL || h->chunks[chunk] == NULL) {
        die("no memory for the history");
    }
    h->chunks[chunk][h->n_ops++ % CHUNK_OPS] = *op;
}

const struct op *history_at(const struct history *h, size_t i)
{
    return &h->chunks[i / CHUNK_OPS][i % CHUNK_OPS];
}

void key_set_prefix(const char *prefix)
{
    (void)snprintf(key_prefix, sizeof key_prefix, "%s", prefix);
}

const char *key_get_prefix(void)
{
    return key_prefix;
}

bool name_is_plain(const char *name, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (iscntrl((uint8_t)name[i]) || strchr("<>&\"\\", name[i]) != NULL) {
            return false;
        }
    }
    return text_is_utf8(name, size);
}

size_t key_name(char *out, uint32_t key)
{
    return (size_t)snprintf(out, KEY_NAME_MAX, "%s%c%" PRIu32, key_prefix,
                            (key & KEY_COUNTER) != 0 ? 'c'
                            : (key & KEY_LIST) != 0  ? 'q'
                                                     : 'k',
                            key & ~(KEY_COUNTER | KEY_LIST));
}

static void print_value(FILE *out, const char *name, uint64_t value)
{
    if (value == VALUE_MISSING) {
        (void)fprintf(out, ",\"%s\":null", name);
    } else if (value == VALUE_INVALID) {
        (void)fprintf(out, ",\"%s\":\"invalid\"", name);
    } else {
        (void)fprintf(out, ",\"%s\":\"%" PRIu64 "\"", name, value);
    }
}

void history_print(FILE *out, const struct op *op)
{
    char key[KEY_NAME_MAX];
    key_name(key, op->key);
    (void)fprintf(out, "{\"client\":%u,\"op\":\"%s\",\"key\":\"%s\"",
                  (unsigned)op->client, op_names[op->kind], key);
    if (op_has_value(op)) {
        print_value(out, "value", op->value);
    }
    if (op->kind == OP_CAS) {
        print_value(out, "expected", op->expected);
    }
    (void)fprintf(
        out, ",\"start\":%" PRIu64 ",\"end\":%" PRIu64 ",\"outcome\":\"%s\"",
        op->start, op->end, outcome_names[op->outcome]);
    if (op->outcome == OUTCOME_OK &&
        (op->kind == OP_GET || op->kind == OP_POP)) {
        print_value(out, "result", op->result);
    } else if (op->outcome == OUTCOME_OK && op->kind == OP_CAS) {
        (void)fprintf(out, ",\"result\":%s", op->result ? "true" : "false");
    } else if (op->outcome == OUTCOME_OK && op->kind == OP_INCR) {
        (void)fprintf(out, ",\"result\":%" PRIu64, op->result);
    }
    (void)fputs("}\n", out);
}
