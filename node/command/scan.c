/* SCAN: the keys in byte order.
 *
 * A page ends at a mark (node/store/mark.c), and its cursor is the number of
 * that mark. So any node can continue a scan, and it returns every key that
 * exists all the time exactly once. A page has at least COUNT keys, and about
 * 64 more.
 *
 * From feature level 6 on, cursors are short. The level is that of the store,
 * because any node may get the next call. Earlier cursors stay valid.
 *
 * Only keys with the literal prefix of the pattern are visited.
 *
 * The option AFTER key, an extension, starts after any key.
 *
 * HSCAN, SSCAN and ZSCAN share the options; see collection_scan. */
#include <string.h>
#include <strings.h>

#include "node/command/elements.h"
#include "node/command/glob.h"
#include "node/command/level.h"
#include "node/resp/number.h"
#include "util/ascii.h"

enum {
    SCAN_COUNT_DEFAULT = 10,
    /* COUNT is a hint, and the event loop must not be blocked. */
    SCAN_COUNT_MAX = 10000,
    SCAN_STEPS_MAX = 4 * 1000 * 1000 /* about 10 ms */
};

/* The cursors of Redis are at most this. No page ends at a mark with such a
 * cursor. */
#define FOREIGN_CURSOR_MAX UINT32_MAX

struct scan {
    struct command_env *env;
    uint64_t cursor;
    unsigned shift; /* from the number of a mark to its cursor */
    uint64_t count;
    struct bytes pattern; /* data NULL: all */
    struct bytes after;   /* start after this key; data NULL: with the first */
    struct bytes type;    /* data NULL: all */
    const struct element_form *form; /* NULL: a scan of keys */
    bool allows_novalues;
    /* Progress */
    uint64_t n_visited;
    uint64_t bytes_max;
    struct bytes last; /* visited, borrowed from the store */
    size_t n_keys;
    struct buffer keys; /* the reply's inner array */
    bool more, failed;
    /* The last mark visited, and the counts after it. */
    uint64_t mark; /* 0: none */
    uint64_t mark_visited;
    size_t mark_keys, mark_bytes;
};

static bool scan_parse_cursor(struct bytes text, uint64_t *out)
{
    /* An empty cursor is 0, as in Redis. */
    return ascii_parse_digits(text.size > 0 ? text : bytes_of("0"), out);
}

/* Parse an option. Returns NULL or an error. */
static const char *scan_option(struct scan *s, struct bytes name,
                               struct bytes value)
{
    int64_t n;

    if (command_is(name, "COUNT")) {
        if (!number_parse(value, &n)) {
            return command_error_integer;
        }
        if (n < 1) {
            return command_error_syntax;
        }
        s->count = n < SCAN_COUNT_MAX ? (uint64_t)n : SCAN_COUNT_MAX;
    } else if (command_is(name, "MATCH")) {
        if (value.size > COMMAND_PATTERN_MAX) {
            return command_error_pattern;
        }
        s->pattern = value;
    } else if (command_is(name, "AFTER") && s->form == NULL) {
        s->after = value;
        if (s->cursor != 0) {
            return "ERR AFTER requires cursor 0";
        }
    } else if (command_is(name, "TYPE") && s->form == NULL) {
        s->type = value.size > 0 ? value : bytes_of("");
    } else {
        return command_error_syntax;
    }
    return NULL;
}

/* Returns NULL or an error. */
static const char *scan_parse(uint32_t argc, const struct bytes *argv,
                              struct scan *s)
{
    const char *error = NULL;

    s->count = SCAN_COUNT_DEFAULT;
    if (!scan_parse_cursor(argv[1], &s->cursor)) {
        return "ERR invalid cursor";
    }
    for (uint32_t i = 2; i < argc && error == NULL; i++) {
        if (s->allows_novalues && command_is(argv[i], "NOVALUES")) {
            s->form = &element_form_name;
        } else if (++i < argc) {
            error = scan_option(s, argv[i - 1], argv[i]);
        } else {
            error = command_error_syntax;
        }
    }
    return error;
}

bool command_check_scan(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    struct scan s = {0};
    const char *error = scan_parse(argc, argv, &s);

    if (error != NULL) {
        resp_error(reply, error);
        return false;
    }
    return true;
}

/* Note that a key was visited. Two marks can have the same number; then only
 * one of them can end a page. */
static void scan_passed(struct scan *s, struct bytes key)
{
    uint64_t number = store_mark_number(key) >> s->shift;
    struct bytes found;

    s->last = key;
    if (number > FOREIGN_CURSOR_MAX &&
        store_find_mark(s->env->store, s->env->db, number, &found) == 0 &&
        bytes_compare(found, key) == 0) {
        s->mark = number;
        s->mark_visited = s->n_visited;
        s->mark_keys = s->n_keys;
        s->mark_bytes = buffer_size(&s->keys);
    }
}

static bool has_type(const struct store_item *item, struct bytes type)
{
    const char *name = store_type_name(store_item_type(item));

    return type.size == strlen(name) &&
           strncasecmp((const char *)type.data, name, type.size) == 0;
}

static bool scan_visit(void *ctx, struct store_item *item)
{
    struct scan *s = ctx;
    struct bytes key = store_item_key(item);
    bool at_mark = s->mark != 0 && s->mark_visited == s->n_visited;

    if (s->n_visited > 0 && ((s->n_visited >= s->count && at_mark) ||
                             s->env->n_steps > SCAN_STEPS_MAX ||
                             buffer_size(&s->keys) + key.size > s->bytes_max)) {
        s->more = true;
        return false;
    }
    s->n_visited++;
    s->env->n_steps += COMMAND_VISIT_STEPS;
    if ((s->type.data == NULL || has_type(item, s->type)) &&
        (s->pattern.data == NULL ||
         glob_match(s->pattern, key, false, &s->env->n_steps)) &&
        command_is_live(s->env, item)) {
        s->n_keys++;
        resp_bulk(&s->keys, key.data, key.size);
    }
    scan_passed(s, key);
    return s->env->n_steps < GLOB_GAVE_UP;
}

/* The cursor of the next page; 0 if out of memory. A page that a limit ended is
 * cut at its last mark. If it has none, the cursor is valid on this node only.
 */
static uint64_t scan_next(struct scan *s)
{
    if (s->mark == 0) {
        return store_keep_mark(s->env->store, s->last) >> s->shift;
    }
    s->n_keys = s->mark_keys;
    buffer_truncate(&s->keys, s->mark_bytes);
    return s->mark;
}

static void scan_reply(struct scan *s, uint64_t next, struct buffer *reply)
{
    char text[NUMBER_TEXT_MAX];

    if (s->keys.failed || (s->more && next == 0)) {
        resp_error(reply, "ERR out of memory");
        return;
    }
    resp_array(reply, 2);
    resp_bulk(reply, text, number_format(text, (int64_t)next));
    resp_array(reply, s->n_keys);
    buffer_append(reply, buffer_data(&s->keys), buffer_size(&s->keys));
}

/* Find the key after which the page begins. False: refuse the cursor.
 *
 * An unknown cursor starts the scan over, so that a job which stores its cursor
 * goes on. Outside a script, one of this cluster is first refused once: a
 * client that must get no key twice, such as an export, then continues with
 * AFTER. */
static bool scan_find_start(struct scan *s)
{
    struct store *store = s->env->store;

    if (s->after.data != NULL) {
        store_clear_refusal(store, s->after); /* for the next such client */
    }
    return s->cursor == 0 ||
           store_find_mark(store, s->env->db, s->cursor, &s->after) == 0 ||
           s->cursor <= FOREIGN_CURSOR_MAX || s->env->runner != NULL ||
           !store_refuse_cursor(store, s->cursor);
}

void command_scan(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    struct scan s = {.env = env};
    const char *error = scan_parse(argc, argv, &s);

    if (error == NULL && !scan_find_start(&s)) {
        error = "ERR unknown cursor: its key was deleted long ago; start again "
                "from 0";
    }
    if (error != NULL) {
        resp_error(reply, error);
        return;
    }
    buffer_init(&s.keys);
    s.shift = level_get(env->store) >= LEVEL_6 ? STORE_MARK_SHIFT : 0;
    s.bytes_max = env->reply_max > 0 ? env->reply_max : UINT64_MAX;
    store_visit_prefix(env->store, env->db, glob_prefix(s.pattern), s.after,
                       scan_visit, &s);
    if (env->n_steps >= GLOB_GAVE_UP) {
        resp_error(reply, command_error_slow);
    } else if (!env->due) {
        scan_reply(&s, s.more ? scan_next(&s) : 0, reply);
    }
    buffer_close(&s.keys);
}

/* ---- elements ---- */

/* After a failure, `keys` has only the error. */
static bool visit_element(void *ctx, const struct element *e)
{
    struct scan *s = ctx;
    uint64_t steps = 0;

    if (s->pattern.data == NULL ||
        glob_match(s->pattern, e->name, false, &steps)) {
        s->n_keys += s->form->n_parts;
        s->form->write(s->env, e, &s->keys);
    }
    store_pace(s->env->store, steps / COMMAND_VISIT_STEPS);
    s->failed = steps >= GLOB_GAVE_UP ||
                !command_reply_fits(s->env,
                                    command_shown_work(s->form, e) +
                                        steps / COMMAND_VISIT_STEPS,
                                    &s->keys, 0);
    if (steps >= GLOB_GAVE_UP) {
        command_did_work(s->env, GLOB_STEPS_MAX / COMMAND_VISIT_STEPS);
        buffer_clear(&s->keys);
        resp_error(&s->keys, command_error_slow);
    }
    return !s->failed;
}

/* A page of large elements has fewer, so that it fits in a reply. */
static uint64_t page_count(const struct scan *s, const struct collection *c)
{
    enum { PAGE_BYTES = 16 * 1024 * 1024 };
    uint64_t fitting = PAGE_BYTES / (collection_element_max(c) + 1);

    return s->count < fitting ? s->count : fitting;
}

/* An entry that was logged below level 6 must keep its reply. */
static enum collection_cursors cursors_for(const struct command_env *env)
{
    return level_get(env->store) >= LEVEL_6 ? CURSORS_31_BIT
           : env->is_unlogged               ? CURSORS_UNTAGGED
                                            : CURSORS_32_BIT;
}

/* As in Redis, the options of an absent key are not checked. */
void command_scan_elements(struct command_env *env, uint8_t type,
                           const struct element_form *form, uint32_t argc,
                           const struct bytes *argv, struct buffer *reply)
{
    struct scan s = {.env = env, .form = form};
    const char *error = scan_parse(2, argv + 1, &s);
    bool resp3 = env->resp3;
    struct collection c;
    uint64_t next;

    if (error == NULL && !command_open(env, argv[1], type, &c, reply)) {
        return;
    }
    if (error == NULL && c.count > 0) {
        s.allows_novalues =
            type == STORE_HASH &&
            (env->is_unlogged || level_get(env->store) >= LEVEL_6);
        error = scan_parse(argc - 1, argv + 1, &s);
    }
    if (error != NULL) {
        resp_error(reply, error);
        return;
    }
    if (c.n_hidden > 0 &&
        !command_may_work(env, s.count < c.n_hidden ? s.count : c.n_hidden,
                          reply)) {
        return;
    }
    buffer_init(&s.keys);
    env->resp3 = false; /* scores are strings here */
    next = collection_scan(&c, cursors_for(env), s.cursor, page_count(&s, &c),
                           visit_element, &s);
    env->resp3 = resp3;
    if (s.failed) {
        buffer_move(reply, &s.keys);
    } else {
        scan_reply(&s, next, reply);
    }
    buffer_close(&s.keys);
}
