/* SLOWLOG: the last slow requests of this node, in the format of Redis.
 *
 * It uses the times that the statistics measure, so a fast request costs one
 * comparison. Unlike in Redis, they include the wait for disk and majority.
 * A stall therefore makes thousands of requests slow at once; recording all
 * would prolong it and evict its cause. */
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
    GET_DEFAULT = 10,
    BURST_MAX = 16 /* entries with about the same end and duration */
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

static bool exceeds_burst(struct core *s, uint64_t us)
{
    uint64_t now_ms = core_now_ms(s);

    if (now_ms != s->slowlog.burst_ms ||
        us >= s->slowlog.burst_us + s->options.slowlog_us) {
        s->slowlog.burst_ms = now_ms;
        s->slowlog.burst_us = us;
        s->slowlog.n_burst = 0;
    }
    return ++s->slowlog.n_burst > BURST_MAX && s->options.slowlog_us > 0;
}

/* Count a slow request, and begin its entry in b. False: it gets none. */
static bool begin_entry(struct core *s, uint64_t us, struct buffer *b)
{
    s->stats.n_slow++;
    if (s->options.slowlog_max == 0 || exceeds_burst(s, us)) {
        return false;
    }
    buffer_init(b);
    resp_array(b, 6);
    resp_integer(b, (int64_t)s->slowlog.next_id);
    resp_integer(b, (int64_t)(s->io.clock_ms(s->io.ctx) / 1000));
    resp_integer(b, (int64_t)us);
    return true;
}

/* Takes ownership of b. */
static void end_entry(struct core *s, struct buffer *b)
{
    if (b->failed) {
        buffer_close(b);
        return;
    }
    slowlog_trim(s, s->options.slowlog_max - 1);
    *entry(s, s->slowlog.next_id++) = *b;
    s->slowlog.n++;
}

struct slow {
    const struct request *request;
    uint64_t us;
};

/* proposal_visit_cb */
static void add_command(void *ctx, const struct command *c, uint32_t argc,
                        const struct bytes *argv)
{
    const struct slow *slow = ctx;
    const struct request *r = slow->request;
    struct buffer b;

    if (!begin_entry(r->core, slow->us, &b)) {
        return;
    }
    if ((c->flags & COMMAND_SECRET) != 0) {
        resp_array(&b, 2);
        resp_text(&b, c->name);
        resp_text(&b, "(redacted)");
    } else {
        put_arguments(&b, argc, argv);
    }
    if (r->session != NULL) {
        struct bytes name = r->session->labels[SESSION_NAME];
        resp_text(&b, r->session->address);
        resp_bulk(&b, name.data, name.size);
    } else {
        resp_text(&b, "");
        resp_text(&b, "");
    }
    end_entry(r->core, &b);
}

void slowlog_add(const struct request *r, uint64_t us)
{
    struct bytes name = bytes_of(r->command->name);
    struct slow slow = {r, us};
    struct proposal p;

    if (r->argv != NULL) {
        add_command(&slow, r->command, r->argc, r->argv);
    } else if (r->payload != NULL &&
               (r->command->code != COMMAND_CODE_EXEC ||
                r->handler->has_parts) &&
               proposal_decode(r->payload, r->payload_size, &p) == 0) {
        proposal_visit(&p, add_command, &slow);
        proposal_clear(&p);
    } else {
        add_command(&slow, r->command, 1, &name);
    }
}

/* proposal_visit_cb: write the first script into an empty buffer. */
static void put_script(void *script, const struct command *c, uint32_t argc,
                       const struct bytes *argv)
{
    if ((c->flags & COMMAND_TRIAL) != 0 && buffer_size(script) == 0) {
        put_arguments(script, argc, argv);
    }
}

void slowlog_add_script(struct core *s, const struct proposal *p, uint64_t us)
{
    char origin[NUMBER_TEXT_MAX + sizeof "node:"];
    struct buffer script, b;

    if (us < s->options.slowlog_us || p->origin == s->self_id) {
        return;
    }
    buffer_init(&script);
    proposal_visit(p, put_script, &script);
    if (buffer_size(&script) > 0 && begin_entry(s, us, &b)) {
        (void)snprintf(origin, sizeof origin, "node:%llu",
                       member_number(p->origin));
        buffer_move(&b, &script);
        resp_text(&b, origin);
        resp_text(&b, "");
        end_entry(s, &b);
    }
    buffer_close(&script);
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
