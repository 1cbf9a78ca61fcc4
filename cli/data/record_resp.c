/* Parsing of commands; see record.h. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/data/record.h"
#include "cli/output/text.h"
#include "cli/verb/words.h"
#include "node/command/command.h"
#include "util/array.h"

enum {
    RESP_ARGS_MAX = 8, /* except in a command on a collection */
    RESP_LINE_MAX = 24 /* "*" or "$", a number, CRLF */
};

struct argument {
    char *data;
    size_t size;
    const char *start; /* of its length */
};

static const struct collection_command {
    const char *name;
    enum rdb_kind kind;
    enum record_role role;
} collection_commands[] = {{"HSET", RDB_HASH, RECORD_ADDS},
                           {"HMSET", RDB_HASH, RECORD_ADDS},
                           {"HPEXPIREAT", RDB_HASH, RECORD_APPENDS},
                           {"HDEL", RDB_HASH, RECORD_OTHER},
                           {"SADD", RDB_SET, RECORD_ADDS},
                           {"SREM", RDB_SET, RECORD_OTHER},
                           {"ZADD", RDB_ZSET, RECORD_ADDS},
                           {"ZREM", RDB_ZSET, RECORD_OTHER},
                           {"RPUSH", RDB_LIST, RECORD_APPENDS},
                           {"LPUSH", RDB_LIST, RECORD_APPENDS},
                           {"XADD", RDB_STREAM, RECORD_APPENDS},
                           {"XTRIM", RDB_STREAM, RECORD_APPENDS},
                           {"XSETID", RDB_STREAM, RECORD_APPENDS},
                           {"XGROUP", RDB_STREAM, RECORD_APPENDS},
                           {"XCLAIM", RDB_STREAM, RECORD_APPENDS}};

/* Take the line "<sign><number>CRLF". Returns 1, 0 if it is incomplete, or
 * ERR_INVALID. */
static int take_count(char **at, const char *end, char sign, uint64_t *out)
{
    char digits[RESP_LINE_MAX];
    size_t left = (size_t)(end - *at);
    const char *newline =
        memchr(*at, '\n', left < RESP_LINE_MAX ? left : RESP_LINE_MAX);
    if (left > 0 && **at != sign) {
        return ERR_INVALID;
    }
    if (newline == NULL) {
        return left < RESP_LINE_MAX ? 0 : ERR_INVALID;
    }
    size_t size = (size_t)(newline - *at);
    if (size < 3 || newline[-1] != '\r') {
        return ERR_INVALID;
    }
    memcpy(digits, *at + 1, size - 2);
    digits[size - 2] = '\0';
    if (text_parse_count(digits, 0, UINT32_MAX, out) != 0) {
        return ERR_INVALID;
    }
    *at += size + 1;
    return 1;
}

bool record_is_resp(const char *line, size_t size)
{
    if (size < 2 || line[0] != '*') {
        return false;
    }
    for (size_t i = 1; i < size; i++) {
        if (line[i] < '0' || line[i] > '9') {
            return false;
        }
    }
    return true;
}

static bool is_word(const struct argument *a, const char *word)
{
    return a->size == strlen(word) && strncasecmp(a->data, word, a->size) == 0;
}

static int refuse(const struct argument *name, const char *why,
                  struct err_info *info)
{
    char shown[64];
    return err_set(
        info, ERR_INVALID,
        "command '%s' %s; import needs commands that can be repeated, so send "
        "this file with redis-cli --pipe",
        err_escape(shown, sizeof(shown), name->data, name->size), why);
}

/* Check the options of SET. */
static bool set_is_repeatable(const struct argument *args, size_t n)
{
    static const char *const with_time[] = {"EX", "PX", "EXAT", "PXAT"};
    for (size_t i = 0; i < n; i++) {
        bool timed = false;
        for (size_t j = 0; j < 4; j++) {
            timed = timed || is_word(&args[i], with_time[j]);
        }
        if (!timed && !is_word(&args[i], "KEEPTTL")) {
            return false;
        }
        i += timed ? 1 : 0;
    }
    return true;
}

/* The time of a command that ends with an absolute one; 0 otherwise. */
static uint64_t absolute_expiry(const struct argument *args, size_t n)
{
    const struct argument *unit = &args[n > 4 ? n - 2 : 0],
                          *time = &args[n - 1];
    bool seconds = is_word(unit, "EXAT") || is_word(unit, "EXPIREAT");
    char digits[RESP_LINE_MAX] = "";
    uint64_t at = 0;
    if ((seconds || is_word(unit, "PXAT") || is_word(unit, "PEXPIREAT")) &&
        time->size < sizeof(digits)) {
        memcpy(digits, time->data, time->size);
        (void)text_parse_count(digits, 0, INT64_MAX / 1000, &at);
    }
    return seconds ? at * 1000 : at;
}

/* Check the command and find its key. */
static int check(struct record *r, const struct argument *args, size_t n,
                 struct err_info *info)
{
    static const struct {
        const char *name;
        size_t n_args;
    } rows[] = {{"SETEX", 4},    {"PSETEX", 4},    {"DEL", 2},
                {"UNLINK", 2},   {"EXPIRE", 3},    {"PEXPIRE", 3},
                {"EXPIREAT", 3}, {"PEXPIREAT", 3}, {"PERSIST", 2}};
    bool known = false;
    bool fits = false;
    if (is_word(&args[0], "SELECT")) {
        return n == 2 &&
                       record_parse_db(r, args[1].data, args[1].size, info) == 0
                   ? 0
                   : refuse(&args[0], "needs a database from 0 to 15", info);
    }
    if (is_word(&args[0], "SET")) {
        known = true;
        fits = n >= 3 && set_is_repeatable(args + 3, n - 3);
    }
    for (size_t i = 0; !known && i < sizeof(rows) / sizeof(rows[0]); i++) {
        known = is_word(&args[0], rows[i].name);
        fits = known && n == rows[i].n_args;
    }
    if (!known || !fits) {
        return refuse(&args[0],
                      known ? "has unsupported arguments" : "is not supported",
                      info);
    }
    r->key = args[1].data;
    r->key_size = args[1].size;
    r->expire_at_ms = absolute_expiry(args, n);
    r->amends = is_word(&args[0], "SET")
                    ? n > 3 && is_word(&args[n - 1], "KEEPTTL")
                    : n == 3 || is_word(&args[0], "PERSIST");
    if (is_word(&args[0], "DEL") || is_word(&args[0], "UNLINK")) {
        r->role = RECORD_DELETES;
    } else if (n == 3 && r->expire_at_ms != 0) {
        r->role = RECORD_EXPIRES;
    }
    return 0;
}

static const struct collection_command *
find_collection_command(const struct argument *name)
{
    size_t n = sizeof(collection_commands) / sizeof(collection_commands[0]);
    for (size_t i = 0; i < n; i++) {
        if (is_word(name, collection_commands[i].name)) {
            return &collection_commands[i];
        }
    }
    return NULL;
}

/* Check a complete command of n words as a node does. */
static int check_words(const struct record *r, char *first, size_t n,
                       struct err_info *info)
{
    struct bytes *argv = malloc(n * sizeof(*argv));
    struct buffer reply;
    char shown[160];
    int rc = 0;
    if (argv == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    for (size_t i = 0; i < n; i++) {
        uint64_t size = 0;
        (void)take_count(&first, r->command + r->command_size, '$', &size);
        argv[i] = (struct bytes){(const uint8_t *)first, (size_t)size};
        first += size + 2;
    }
    buffer_init(&reply);
    if (command_check((uint32_t)n, argv, &reply) == NULL) {
        size_t size = buffer_size(&reply);
        rc = err_set(info, ERR_INVALID, "%s",
                     size > 3 ? err_escape(shown, sizeof(shown),
                                           buffer_data(&reply) + 1, size - 3)
                              : "out of memory");
    }
    buffer_close(&reply);
    free(argv);
    return rc;
}

/* args: the first of the n words. */
static int check_on_collection(struct record *r,
                               const struct collection_command *c,
                               const struct argument *args, size_t n,
                               struct err_info *info)
{
    size_t at = is_word(&args[0], "XGROUP") ? 2 : 1;
    int rc = check_words(r, (char *)(uintptr_t)args[0].start, n, info);
    if (rc != 0 || n <= at + 1) {
        return rc != 0 ? rc
                       : refuse(&args[0], "has unsupported arguments", info);
    }
    r->key = args[at].data;
    r->key_size = args[at].size;
    r->head_size = (size_t)(args[at].start - r->command);
    r->kind = c->kind;
    r->role = c->role;
    r->amends = true;
    /* The options of ZADD precede the first score. */
    for (size_t i = 2;
         c->kind == RDB_ZSET && c->role == RECORD_ADDS && i < n &&
         i < RESP_ARGS_MAX && isalpha((unsigned char)*args[i].data);
         i++) {
        r->role = is_word(&args[i], "INCR") ? RECORD_APPENDS : r->role;
    }
    return 0;
}

static int fail_form(struct err_info *info)
{
    return err_set(info, ERR_INVALID,
                   "not an array of bulk strings with CR LF "
                   "(\"*3\\r\\n$3\\r\\nSET\\r\\n...\")");
}

static int fail_words(uint64_t n, int n_max, struct err_info *info)
{
    return err_set(info, ERR_INVALID,
                   "a command has %u words instead of 1 to %d", (unsigned)n,
                   n_max);
}

int record_parse_resp(struct record *r, char *data, size_t size, size_t *used,
                      struct err_info *info)
{
    struct argument args[RESP_ARGS_MAX];
    const struct collection_command *c = NULL;
    char *at = data;
    const char *end = data + size;
    uint64_t n = 0;
    uint64_t length = 0;
    int rc = take_count(&at, end, '*', &n);
    if (rc <= 0) {
        return rc == 0 ? 0 : fail_form(info);
    }
    if (n == 0 || n > COMMAND_ARGS_MAX) {
        return fail_words(n, COMMAND_ARGS_MAX, info);
    }
    for (uint64_t i = 0; i < n; i++) {
        const char *start = at;
        rc = take_count(&at, end, '$', &length);
        if (rc <= 0) {
            return rc == 0 ? 0 : fail_form(info);
        }
        if (length > STORE_VALUE_MAX) {
            return err_set(info, ERR_TOOBIG,
                           "an argument has %" PRIu64
                           " bytes; the limit is 64 MiB plus 64 KiB",
                           length);
        }
        if ((size_t)(end - at) < length + 2) {
            return 0;
        }
        if (memcmp(at + length, "\r\n", 2) != 0) {
            return fail_form(info);
        }
        if (i < RESP_ARGS_MAX) {
            args[i] = (struct argument){at, (size_t)length, start};
        }
        c = i == 0 ? find_collection_command(&args[0]) : c;
        if (c == NULL && n > RESP_ARGS_MAX) {
            return fail_words(n, RESP_ARGS_MAX, info);
        }
        at += length + 2;
    }
    memset(r, 0, sizeof(*r));
    r->command = data;
    r->command_size = (size_t)(at - data);
    *used = r->command_size;
    rc = c != NULL ? check_on_collection(r, c, args, (size_t)n, info)
                   : check(r, args, (size_t)n, info);
    return rc != 0 ? rc : 1;
}

int record_encode_inline(const char *line, size_t *size, char **out,
                         size_t *capacity, struct err_info *info)
{
    struct words w;
    if (memchr(line, '\0', *size) != NULL) {
        return err_set(info, ERR_INVALID, "a zero byte; write it as \"\\x00\"");
    }
    char *text = strndup(line, *size);
    if (text == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    int rc = words_split(&w, text, info);
    free(text);
    if (rc != 0) {
        return rc;
    }
    size_t size_max = *size + ((size_t)w.n_words + 1) * RESP_LINE_MAX;
    *size = 0;
    if (array_reserve(out, capacity, size_max, 1) != 0) {
        rc = err_set(info, ERR_NOMEM, "out of memory");
    } else if (w.n_words > 0) {
        char *at = *out + snprintf(*out, RESP_LINE_MAX, "*%d\r\n", w.n_words);
        for (int i = 0; i < w.n_words; i++) {
            at += snprintf(at, RESP_LINE_MAX, "$%zu\r\n", w.sizes[i]);
            at = mempcpy(mempcpy(at, w.words[i], w.sizes[i]), "\r\n", 2);
        }
        *size = (size_t)(at - *out);
    }
    words_close(&w);
    return rc;
}
