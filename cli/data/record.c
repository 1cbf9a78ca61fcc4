/* Parsing of TSV, and what the formats have in common; see record.h. */
#include "cli/data/record.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/output/text.h"
#include "node/store/store.h"

/* In 1973. As seconds, it would be in the year 5138. */
#define EXPIRY_MIN_MS UINT64_C(100000000000)

bool record_path_ends(const char *path, const char *extension)
{
    size_t size = strlen(path), end_size = strlen(extension);
    return size > end_size &&
           strcasecmp(path + size - end_size, extension) == 0;
}

enum record_format record_format_choose(enum record_format format,
                                        const char *path)
{
    static const struct {
        const char *end;
        enum record_format format;
    } rows[] = {{".tsv", RECORD_TSV},      {".jsonl", RECORD_JSONL},
                {".ndjson", RECORD_JSONL}, {".resp", RECORD_RESP},
                {".csv", RECORD_CSV},      {".json", RECORD_JSON},
                {".aof", RECORD_AOF}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        if (format == RECORD_AUTO && record_path_ends(path, rows[i].end)) {
            format = rows[i].format;
        }
    }
    return format;
}

int record_check_limits(const struct record *r, struct err_info *info)
{
    if (r->key_size > STORE_KEY_MAX) {
        return err_set(info, ERR_TOOBIG,
                       "the key has %zu bytes; the limit is 64 KiB",
                       r->key_size);
    }
    if (r->value_size > STORE_VALUE_MAX) {
        return err_set(
            info, ERR_TOOBIG,
            "the value has %zu bytes; the limit is 64 MiB plus 64 KiB",
            r->value_size);
    }
    return 0;
}

int record_parse_expiry(struct record *r, const char *text, size_t size,
                        struct err_info *info)
{
    char number[TEXT_NUMBER_MAX] = "", shown[TEXT_NUMBER_MAX];
    uint64_t ms = 0;
    if (size < sizeof(number)) {
        memcpy(number, text, size);
    }
    if (strspn(number, "0123456789.eE+") == size &&
        text_parse_count(number, 0, INT64_MAX, &ms) != 0) {
        char *end;
        double real = strtod(number, &end);
        ms = *end == '\0' && real < (double)INT64_MAX ? (uint64_t)real : 0;
    }
    if (ms < EXPIRY_MIN_MS) {
        return err_set(info, ERR_INVALID, "expire_at_ms '%s' %s",
                       err_escape(shown, sizeof(shown), text, size),
                       ms > 0 ? "is in the past, before 1974; write "
                                "milliseconds since 1970, not seconds"
                              : "is not a positive number of milliseconds "
                                "since 1970; leave it out for no expiry");
    }
    r->expire_at_ms = ms;
    return 0;
}

int record_parse_db(struct record *r, const char *text, size_t size,
                    struct err_info *info)
{
    char number[TEXT_NUMBER_MAX] = "";
    if (size < sizeof(number)) {
        memcpy(number, text, size);
    }
    if (text_parse_count(number, 0, STORE_DATABASES - 1, &r->db) != 0) {
        return err_set(info, ERR_INVALID, "\"db\" is not a number from 0 to %d",
                       STORE_DATABASES - 1);
    }
    r->has_db = true;
    return 0;
}

int record_parse_tsv(struct record *r, char *line, size_t size,
                     struct err_info *info)
{
    char *tab = memchr(line, '\t', size);
    size_t bad = 0;
    memset(r, 0, sizeof(*r));
    if (size > 0 && line[size - 1] == '\r') {
        size--;
    }
    if (tab == NULL) {
        return err_set(info, ERR_INVALID,
                       "no tab between key and value; if a quoted cell has "
                       "several lines, use --format csv");
    }
    r->key = line;
    r->key_size = (size_t)(tab - line);
    r->value = tab + 1;
    r->value_size = size - r->key_size - 1;
    if (memchr(r->value, '\t', r->value_size) != NULL) {
        return err_set(info, ERR_INVALID,
                       "more than one tab; escape a tab in the value as \\t, "
                       "or name key and value in a header");
    }
    if (size == 3 && memcmp(line, "\\e\t", 3) == 0) {
        r->key_size = 0; /* the empty key with an empty value */
    }
    bool has_key = text_unescape(r->key, &r->key_size, &bad) == 0;
    if (!has_key || text_unescape(r->value, &r->value_size, &bad) != 0) {
        return err_set(info, ERR_INVALID,
                       "column %zu: invalid escape; use \\t \\n \\r \\\\ or "
                       "\\xNN, or --format csv for text without escapes",
                       (has_key ? (size_t)(tab + 1 - line) : 0) + bad + 1);
    }
    return 0;
}
