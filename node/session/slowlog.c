/* The entries of SLOWLOG, in the format of Redis. timing.h decides which
 * commands get one. */
#include "node/session/slowlog.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "node/resp/number.h"
#include "node/resp/resp.h"
#include "node/session/core.h"

enum {
    ARGUMENTS_MAX = 32, /* these three as in Redis */
    ARGUMENT_BYTES_MAX = 128,
    GET_DEFAULT = 10
};

static struct buffer *entry(struct core *s, uint64_t id)
{
    return &s->slowlog.entries[id % SERVICE_SLOWLOG_MAX];
}

void slowlog_trim(struct core *s, uint64_t n)
{
    for (; s->slowlog.n > n; s->slowlog.n--) {
        buffer_close(entry(s, s->slowlog.next_id - s->slowlog.n));
    }
}

static void put_arguments(struct buffer *b, uint32_t argc,
                          const struct bytes *argv)
{
    uint32_t n = argc > ARGUMENTS_MAX ? ARGUMENTS_MAX - 1 : argc;
    char text[2 * ARGUMENT_BYTES_MAX];

    resp_array(b, n + (n < argc));
    for (uint32_t i = 0; i < n; i++) {
        if (argv[i].size <= ARGUMENT_BYTES_MAX) {
            resp_bulk(b, argv[i].data, argv[i].size);
        } else {
            int size = snprintf(text + ARGUMENT_BYTES_MAX, ARGUMENT_BYTES_MAX,
                                "... (%zu more bytes)",
                                argv[i].size - ARGUMENT_BYTES_MAX);
            memcpy(text, argv[i].data, ARGUMENT_BYTES_MAX);
            resp_bulk(b, text, ARGUMENT_BYTES_MAX + (size_t)size);
        }
    }
    if (n < argc) {
        snprintf(text, sizeof text, "... (%" PRIu32 " more arguments)",
                 argc - n);
        resp_text(b, text);
    }
}

struct slowlog_client slowlog_client_of(const struct session *session)
{
    return session != NULL
               ? (struct slowlog_client){session->address,
                                         session->labels[SESSION_NAME]}
               : (struct slowlog_client){.address = ""};
}

void slowlog_add(struct core *s, const struct command *c, uint32_t argc,
                 const struct bytes *argv, uint64_t us,
                 struct slowlog_client client)
{
    struct buffer b;

    s->stats.n_slow++;
    if (s->options.slowlog_max == 0) {
        return;
    }
    buffer_init(&b);
    resp_array(&b, 6);
    resp_integer(&b, (int64_t)s->slowlog.next_id);
    resp_integer(&b, (int64_t)(s->io.clock_ms(s->io.ctx) / 1000));
    resp_integer(&b, (int64_t)us);
    if ((c->flags & COMMAND_SECRET) != 0) {
        resp_array(&b, 2);
        resp_text(&b, c->name);
        resp_text(&b, "(redacted)");
    } else if (argc == 0) {
        resp_array(&b, 1);
        resp_text(&b, c->name);
    } else {
        put_arguments(&b, argc, argv);
    }
    resp_text(&b, client.address);
    resp_bulk(&b, client.name.data, client.name.size);
    if (b.failed) {
        buffer_close(&b);
        return;
    }
    slowlog_trim(s, s->options.slowlog_max - 1);
    *entry(s, s->slowlog.next_id++) = b;
    s->slowlog.n++;
}

static void get(struct core *s, uint32_t argc, const struct bytes *argv,
                struct buffer *reply)
{
    int64_t wanted = GET_DEFAULT;
    uint64_t n = s->slowlog.n;

    if (argc > 2) {
        (void)number_parse(argv[2], &wanted);
    }
    if (wanted >= 0 && (uint64_t)wanted < n) {
        n = (uint64_t)wanted;
    }
    resp_array(reply, n);
    for (uint64_t i = 1; i <= n; i++) {
        const struct buffer *b = entry(s, s->slowlog.next_id - i);
        buffer_append(reply, buffer_data(b), buffer_size(b));
    }
}

void slowlog_command(struct core *s, uint32_t argc, const struct bytes *argv,
                     struct buffer *reply)
{
    static const char *const lines[] = {
        "SLOWLOG <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "GET [<count>]",
        "    Return the newest <count> entries (default: 10, -1: all): id,",
        "    time, microseconds, arguments, client address, client name.",
        "LEN",
        "    Return the number of entries.",
        "RESET",
        "    Delete all entries.",
        "HELP",
        "    Prints this help.",
    };

    if (command_is(argv[1], "GET")) {
        get(s, argc, argv, reply);
    } else if (command_is(argv[1], "LEN")) {
        resp_integer(reply, (int64_t)s->slowlog.n);
    } else if (command_is(argv[1], "RESET")) {
        slowlog_trim(s, 0);
        resp_simple(reply, "OK");
    } else {
        resp_lines(reply, lines, sizeof lines / sizeof *lines);
    }
}
