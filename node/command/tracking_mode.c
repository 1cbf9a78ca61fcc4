/* The options of CLIENT TRACKING and CLIENT CACHING; see tracking_mode.h. */
#include "node/command/tracking_mode.h"

#include "node/resp/resp.h"
#include "node/command/internal.h"
#include "node/resp/number.h"

enum { OPTS = TRACKING_OPTIN | TRACKING_OPTOUT };

void tracking_put_name(struct buffer *list, struct bytes name)
{
    uint32_t size = (uint32_t)name.size;

    buffer_append(list, &size, sizeof size);
    buffer_append(list, name.data, size);
}

bool tracking_next_name(struct bytes *list, struct bytes *name)
{
    uint32_t size;

    if (list->size == 0) {
        return false;
    }
    memcpy(&size, list->data, sizeof size);
    *name = (struct bytes){list->data + sizeof size, size};
    *list = bytes_after(*list, sizeof size + size);
    return true;
}

uint32_t tracking_find_redirect(uint32_t argc, const struct bytes *argv)
{
    if (argc < 5 || !command_is(argv[0], "CLIENT") ||
        !command_is(argv[1], "TRACKING") || !command_is(argv[2], "ON")) {
        return 0;
    }
    for (uint32_t i = 3; i + 1 < argc;
         i += command_is(argv[i], "PREFIX") ? 2 : 1) {
        if (command_is(argv[i], "REDIRECT")) {
            return i + 1;
        }
    }
    return 0;
}

/* Parse the client id of REDIRECT. */
bool tracking_parse_id(struct bytes text, int64_t *id)
{
    bool is_marked = text.size > 0 && text.data[0] == TRACKING_KNOWN_MARK;

    return number_parse(is_marked ? bytes_after(text, 1) : text, id);
}

void tracking_put_redirected(struct buffer *out, bool resp3,
                             struct bytes messages)
{
    while (!resp3 && messages.size > 0) {
        struct bytes keys = bytes_after(messages, strlen(TRACKING_MESSAGE));

        keys.size = resp_skip(keys, 1);
        messages = bytes_after(messages, strlen(TRACKING_MESSAGE) + keys.size);
        resp_array(out, 3);
        resp_text(out, "message");
        resp_text(out, "__redis__:invalidate");
        if (bytes_is(keys, "_\r\n")) {
            resp_null(out);
        } else {
            buffer_append(out, keys.data, keys.size);
        }
    }
    buffer_append(out, messages.data, messages.size);
}

/* Append a prefix, unless it overlaps another. The first old_size bytes of the
 * list come from earlier commands. False after writing an error. */
static bool add_prefix(struct buffer *prefixes, size_t old_size,
                       struct bytes prefix, struct buffer *reply)
{
    struct bytes rest = buffer_bytes(prefixes), other;

    if (rest.size + sizeof(uint32_t) + prefix.size >
        TRACKING_PREFIX_BYTES_MAX) {
        resp_error(reply, "ERR the prefixes of a client may have 8 KiB; use "
                          "fewer or shorter ones" LIMIT_SUFFIX_COUNT);
        return false;
    }
    while (!prefixes->failed && tracking_next_name(&rest, &other)) {
        if (bytes_starts(prefix, other) || bytes_starts(other, prefix)) {
            bool is_old = buffer_size(prefixes) - rest.size <= old_size;
            struct resp_shown a = resp_shown(is_old ? prefix : other),
                              b = resp_shown(is_old ? other : prefix);

            resp_errorf(reply, "ERR Prefix '%.*s' overlaps with '%.*s'", a.size,
                        a.text, b.size, b.text);
            return false;
        }
    }
    tracking_put_name(prefixes, prefix);
    return true;
}

/* Add the options to m. False after writing an error reply. */
static bool parse(struct tracking_mode *m, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    size_t old_size = buffer_size(&m->prefixes);

    for (uint32_t i = 3; i < argc; i++) {
        if (command_is(argv[i], "BCAST")) {
            m->flags |= TRACKING_BCAST;
        } else if (command_is(argv[i], "OPTIN")) {
            m->flags |= TRACKING_OPTIN;
        } else if (command_is(argv[i], "OPTOUT")) {
            m->flags |= TRACKING_OPTOUT;
        } else if (command_is(argv[i], "NOLOOP")) {
            m->flags |= TRACKING_NOLOOP;
        } else if (command_is(argv[i], "REDIRECT") && i + 1 < argc) {
            if (m->redirect != 0) {
                resp_error(reply, "ERR A client can only redirect to a single "
                                  "other client");
                return false;
            }
            if (!tracking_parse_id(argv[++i], &m->redirect)) {
                resp_error(reply, command_error_integer);
                return false;
            }
        } else if (!command_is(argv[i], "PREFIX") || ++i == argc) {
            resp_error(reply, "ERR syntax error");
            return false;
        } else if (!add_prefix(&m->prefixes, old_size, argv[i], reply)) {
            return false;
        }
    }
    return true;
}

/* The error for a change of the mode; NULL: it is allowed. */
static const char *conflict(unsigned old, const struct tracking_mode *m)
{
    bool is_bcast = (m->flags & TRACKING_BCAST) != 0;

    if (old != 0 && ((old ^ m->flags) & TRACKING_BCAST) != 0) {
        return "ERR cannot switch BCAST mode on or off; turn tracking off "
               "first";
    }
    if (!is_bcast && buffer_size(&m->prefixes) > 0) {
        return "ERR PREFIX requires BCAST";
    }
    if (is_bcast && (m->flags & OPTS) != 0) {
        return "ERR OPTIN and OPTOUT cannot be combined with BCAST";
    }
    if (((old | m->flags) & OPTS) == OPTS) {
        return "ERR cannot use both OPTIN and OPTOUT; to switch, turn tracking "
               "off first";
    }
    return m->prefixes.failed ? "ERR out of memory" : NULL;
}

bool tracking_mode_set(struct tracking_mode *m, uint32_t argc,
                       const struct bytes *argv, struct buffer *reply)
{
    struct tracking_mode next = {.flags = TRACKING_ON};
    struct bytes old = buffer_bytes(&m->prefixes);

    buffer_append(&next.prefixes, old.data, old.size);
    if (parse(&next, argc, argv, reply)) {
        if ((next.flags & TRACKING_BCAST) != 0 && !next.prefixes.failed &&
            buffer_size(&next.prefixes) == old.size) {
            buffer_clear(&next.prefixes); /* no PREFIX means all keys */
            tracking_put_name(&next.prefixes, bytes_of(""));
        }
        if (conflict(m->flags, &next) == NULL) {
            if ((next.flags & TRACKING_OPTIN) != 0) {
                next.flags |= m->flags & TRACKING_YES;
            }
            tracking_mode_clear(m);
            *m = next;
            resp_simple(reply, "OK");
            return true;
        }
        resp_error(reply, conflict(m->flags, &next));
    }
    tracking_mode_clear(&next);
    return false;
}

void tracking_mode_set_caching(struct tracking_mode *m, struct bytes choice,
                               struct buffer *reply)
{
    bool is_yes = command_is(choice, "YES");

    if (m->flags != 0 && !is_yes && !command_is(choice, "NO")) {
        resp_error(reply, "ERR syntax error");
    } else if ((m->flags & (is_yes ? TRACKING_OPTIN : TRACKING_OPTOUT)) == 0) {
        resp_error(reply, "ERR CLIENT CACHING YES needs tracking with OPTIN, "
                          "and NO needs tracking with OPTOUT");
    } else {
        m->flags |= is_yes ? TRACKING_YES : TRACKING_NO;
        resp_simple(reply, "OK");
    }
}

void tracking_mode_describe(const struct tracking_mode *m, bool resp3,
                            struct buffer *reply)
{
    static const char *const names[] = {
        "bcast",      "optin",  "optout",         "caching-yes",
        "caching-no", "noloop", "broken_redirect"};
    struct bytes rest = buffer_bytes(&m->prefixes), prefix;
    size_t n = 0;

    resp_pairs(reply, resp3, 3);
    resp_text(reply, "flags");
    buffer_printf(reply, "%c%d\r\n", resp3 ? '~' : '*',
                  __builtin_popcount(m->flags | TRACKING_ON));
    resp_text(reply, m->flags != 0 ? "on" : "off");
    for (unsigned i = 0; i < sizeof names / sizeof *names; i++) {
        if ((m->flags >> i & TRACKING_BCAST) != 0) {
            resp_text(reply, names[i]);
        }
    }
    resp_text(reply, "redirect");
    resp_integer(reply, m->flags != 0 ? m->redirect : -1);
    resp_text(reply, "prefixes");
    for (struct bytes at = rest; tracking_next_name(&at, &prefix);) {
        n++;
    }
    resp_array(reply, n);
    while (tracking_next_name(&rest, &prefix)) {
        resp_bulk(reply, prefix.data, prefix.size);
    }
}

/* Whether the current command is tracked. Ends the effect of CLIENT CACHING. */
bool tracking_mode_take(struct tracking_mode *m)
{
    unsigned flags = m->flags;

    m->flags &= ~(unsigned)(TRACKING_YES | TRACKING_NO);
    return (flags & TRACKING_YES) != 0 ||
           (flags & (TRACKING_OPTIN | TRACKING_NO)) == 0;
}

bool tracking_mode_covers(const struct tracking_mode *m, struct bytes key)
{
    struct bytes rest = buffer_bytes(&m->prefixes), prefix;

    while (tracking_next_name(&rest, &prefix)) {
        if (bytes_starts(key, prefix)) {
            return true;
        }
    }
    return (m->flags & TRACKING_BCAST) == 0;
}

void tracking_mode_clear(struct tracking_mode *m)
{
    buffer_close(&m->prefixes);
    m->flags = 0;
    m->redirect = 0;
}
