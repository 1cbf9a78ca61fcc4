#include "node/machine/short_ids.h"

#include <ctype.h>
#include <string.h>

#include "node/command/category.h"
#include "util/checksum.h"

enum { KEY_BYTES_MAX = 256 }; /* a longer key is not searched */

/* ---- jobs ---- */

static unsigned add_id(struct bytes text, unsigned n, uint64_t *out)
{
    uint64_t long_ids[JOB_IDS_MAX];

    if (text.size > 0 && job_ids_scan(text, long_ids) == 0) {
        out[n++] = checksum(text.data, text.size, 0);
    }
    return n;
}

static struct bytes skip_spaces(struct bytes text)
{
    while (text.size > 0 && isspace(text.data[0])) {
        text = bytes_after(text, 1);
    }
    return text;
}

/* The string or whole number after the colon of a JSON member; empty for
 * another value. */
static struct bytes member_value(struct bytes rest)
{
    size_t n = 0;

    rest = skip_spaces(rest);
    if (bytes_starts(rest, bytes_of("\""))) {
        rest = bytes_after(rest, 1);
        while (n < rest.size && rest.data[n] != '"') {
            n++;
        }
    } else {
        while (n < rest.size && isdigit(rest.data[n])) {
            n++;
        }
    }
    return (struct bytes){rest.data, n};
}

unsigned short_ids_of_job(struct bytes job, uint64_t out[JOB_IDS_MAX])
{
    unsigned n = add_id(job, 0, out);

    for (size_t at = 2; at < job.size && n < JOB_IDS_MAX; at++) {
        const uint8_t *quote = memchr(job.data + at, '"', job.size - at);
        struct bytes rest;

        if (quote == NULL) {
            break;
        }
        at = (size_t)(quote - job.data);
        rest = skip_spaces(bytes_after(job, at + 1));
        if (bytes_starts(rest, bytes_of(":")) &&
            command_is((struct bytes){quote - 2, 2}, "ID")) {
            n = add_id(member_value(bytes_after(rest, 1)), n, out);
        }
    }
    return n;
}

/* ---- writes ---- */

static bool is_separator(struct bytes key, size_t at)
{
    return at == key.size || !isalnum(key.data[at]);
}

/* Hash the parts of a key that begin with one of its first words, and end with
 * one of the next words or with the key. */
static unsigned scan_key(struct bytes key, bool with_whole, uint64_t *out)
{
    unsigned n = 0, n_starts = 0;

    for (size_t start = 0; start < key.size && key.size <= KEY_BYTES_MAX &&
                           n_starts < SHORT_IDS_KEY_WORDS;
         start++) {
        unsigned n_ends = 0;

        if (start > 0 && !is_separator(key, start - 1)) {
            continue;
        }
        n_starts++;
        for (size_t end = start + 1; end < key.size; end++) {
            if (is_separator(key, end) && n_ends++ < SHORT_IDS_KEY_WORDS) {
                out[n++] = checksum(key.data + start, end - start, 0);
            }
        }
        if (start > 0 || with_whole) {
            out[n++] = checksum(key.data + start, key.size - start, 0);
        }
    }
    return n;
}

static bool is_stored(const struct command *c, uint32_t argc, uint32_t i)
{
    if ((c->flags & COMMAND_ADDS_ELEMENTS) == 0) {
        switch (c->code) {
        case COMMAND_CODE_SET:
        case COMMAND_CODE_SETNX:
        case COMMAND_CODE_GETSET:
            return i == 2;
        case COMMAND_CODE_SETEX:
        case COMMAND_CODE_PSETEX:
            return i == 3;
        default:
            return c->key_step == 2; /* MSET and MSETNX */
        }
    }
    if (c->code == COMMAND_CODE_HINCRBY ||
        c->code == COMMAND_CODE_HINCRBYFLOAT) {
        return i == 2;
    }
    /* In other types, a score or a field precedes each element. */
    return (c->categories & (CATEGORY_LIST | CATEGORY_SET | CATEGORY_HASH)) !=
               0 ||
           (argc - i) % 2 == 1;
}

unsigned short_ids_of_argument(const struct command *c, uint32_t argc,
                               uint32_t i, struct bytes text,
                               uint64_t out[SHORT_IDS_MAX])
{
    /* A script may use any of its keys and arguments in either way. */
    if ((c->categories & CATEGORY_SCRIPTING) != 0) {
        unsigned n = i > 2 ? scan_key(text, false, out) : 0;

        return i > 2 ? n + short_ids_of_job(text, out + n) : 0;
    }
    if ((c->flags & COMMAND_DENYOOM) == 0) {
        return 0;
    }
    if (i == 1 || (c->key_step == 2 && i % 2 == 1)) {
        /* Pops also return the name of their queue. That name must not admit
         * the producers. */
        return scan_key(text,
                        (c->categories & (CATEGORY_LIST | CATEGORY_STREAM |
                                          CATEGORY_SORTEDSET)) == 0,
                        out);
    }
    return is_stored(c, argc, i) ? short_ids_of_job(text, out) : 0;
}

bool short_ids_key_form(const struct command *c, uint32_t argc,
                        const struct bytes *argv, uint64_t *form)
{
    bool is_script = (c->categories & CATEGORY_SCRIPTING) != 0;
    uint32_t i = is_script ? 3 : 1;
    bool has_digit = false;
    struct bytes key;

    if (i >= argc || (!is_script && (c->flags & COMMAND_DENYOOM) == 0)) {
        return false;
    }
    key = argv[i];
    key.size = key.size < KEY_BYTES_MAX ? key.size : KEY_BYTES_MAX;
    *form = 0;
    for (size_t start = 0, end = 0; end <= key.size; end++) {
        if (!is_separator(key, end)) {
            has_digit |= isdigit(key.data[end]) != 0;
            continue;
        }
        if (!has_digit) {
            *form = checksum(key.data + start, end - start, *form);
        }
        has_digit = false;
        start = end + 1;
    }
    return true;
}
