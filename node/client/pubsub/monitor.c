#include "node/client/pubsub/monitor.h"

#include <inttypes.h>
#include <string.h>

#include "node/client/client.h"
#include "node/resp/resp.h"
#include "node/session/queue.h"

/* Append a space and the text as Redis's MONITOR shows it: in double quotes,
 * with special bytes escaped. */
static void put_quoted(struct buffer *line, struct bytes text)
{
    static const char special[] = "\\\"\n\r\t\a\b", escapes[] = "\\\"nrtab";
    static const char digits[] = "0123456789abcdef";
    uint8_t *start = buffer_reserve(line, 4 * text.size + 3), *at = start;

    if (start == NULL) {
        return;
    }
    *at++ = ' ';
    *at++ = '"';
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        const char *found;

        if (c >= ' ' && c <= '~' && c != '\\' && c != '"') {
            *at++ = c;
            continue;
        }
        found = c <= '\\' ? memchr(special, c, sizeof special - 1) : NULL;
        *at++ = '\\';
        if (found != NULL) {
            *at++ = (uint8_t)escapes[found - special];
        } else {
            *at++ = 'x';
            *at++ = (uint8_t)digits[c >> 4];
            *at++ = (uint8_t)digits[c & 15];
        }
    }
    *at++ = '"';
    buffer_commit(line, (size_t)(at - start));
}

static void put_arguments(struct buffer *line, uint32_t argc,
                          const struct bytes *argv)
{
    size_t left = MONITOR_LINE_BYTES;

    for (uint32_t i = 0; i < argc; i++) {
        if (argv[i].size >= left) {
            put_quoted(line, (struct bytes){argv[i].data, left});
            put_quoted(line, bytes_of("(truncated)"));
            return;
        }
        put_quoted(line, argv[i]);
        left -= argv[i].size + 1;
    }
}

static bool is_allowed(const struct client *client)
{
    const struct rights *rights = access_rights(&client->session);
    const struct command *command = client->monitor.command;
    struct bytes name = bytes_of(command->name), key;
    uint64_t n_steps = 0;

    return rights == NULL ? access_is_authenticated(&client->session)
                          : rights_check(rights, command, 1, &name, &key,
                                         &n_steps) == RIGHTS_ALLOWED;
}

/* An empty line means that there was no memory to build it. */
static void send_line(struct client *to, uint64_t now_ms, struct bytes line)
{
    struct session *session = &to->session;
    bool is_slow = publish_is_slow(session);

    if (session->failed || session->ending) {
        return;
    }
    if (is_slow || line.size == 0 || !is_allowed(to)) {
        node_io_event(&session->core->io, EVENT_WARN,
                      "monitor_closed address=%s reason=%s", session->address,
                      is_slow || line.size == 0 ? "slow" : "rights");
        session_kill(session);
        return;
    }
    buffer_printf(&session->output, "+%" PRIu64 ".%03u000 ", now_ms / 1000,
                  (unsigned)(now_ms % 1000));
    buffer_append(&session->output, line.data, line.size);
    session_output_added(session);
}

/* Send the line to all monitoring clients except `spared`, which may be
 * NULL. */
static void send_to_all(struct core *s, const struct session *spared,
                        struct bytes line)
{
    uint64_t now_ms = s->io.clock_ms(s->io.ctx);

    LIST_FOR_EACH (struct client, to, &s->clients->monitors.all, monitor.link) {
        if (&to->session != spared) {
            send_line(to, now_ms, line);
        }
    }
}

void monitor_send(struct core *s, struct bytes lines)
{
    for (size_t start = 0, i = 0; i < lines.size; i++) {
        if (lines.data[i] == '\n') {
            send_to_all(s, NULL,
                        (struct bytes){lines.data + start, i + 1 - start});
            start = i + 1;
        }
    }
}

/* core_monitor_cb */
static void show(struct core *s, const struct session *from, unsigned db,
                 const struct command *command, uint32_t argc,
                 const struct bytes *argv)
{
    uint64_t flags = command_called_flags(command, argc, argv);
    const struct command_queue *q =
        from != NULL ? client_of(from)->transaction.queue : NULL;
    struct buffer line;

    if ((flags & COMMAND_ADMIN) != 0) {
        return;
    }
    buffer_init(&line);
    buffer_printf(&line, "[%u %s]", db, from != NULL ? from->address : "lua");
    if ((flags & COMMAND_SECRET) != 0 && argc > 1) {
        put_quoted(&line, argv[0]);
        put_quoted(&line, bytes_of("(redacted)"));
    } else {
        put_arguments(&line, argc, argv);
    }
    buffer_append(&line, "\r\n", 2);
    if (line.failed || q == NULL ||
        !q->hold(from, command, buffer_bytes(&line))) {
        send_to_all(s, command->code == COMMAND_CODE_RESET ? from : NULL,
                    line.failed ? bytes_of("") : buffer_bytes(&line));
    }
    buffer_close(&line);
}

void monitor_end(struct session *session)
{
    struct monitor *m = &client_of(session)->monitor;

    if (m->command != NULL) {
        list_remove(&session->core->clients->monitors.all, &m->link);
        m->command = NULL;
    }
    if (list_is_empty(&session->core->clients->monitors.all)) {
        core_set_monitor(session->core, NULL);
    }
}

static void run(const struct request *r)
{
    struct monitor *m = &client_of(r->session)->monitor;

    if (m->command == NULL) {
        m->command = r->command;
        list_append(&r->core->clients->monitors.all, &m->link);
        core_set_monitor(r->core, show);
        access_audit(r->session, r->argc, r->argv);
    }
    resp_simple(&r->session->output, "OK");
}

/* Accept no further command until MONITOR has run. Otherwise a pipelined RESET,
 * which runs on arrival, would come first and not end the monitoring. */
static void submit(struct session *session, const struct command *command,
                   uint32_t argc, const struct bytes *argv)
{
    session_submit_exclusive(session, command, REQUEST_LOCAL, &monitor_handler,
                             argc, argv);
}

const struct handler monitor_handler = {
    .submit = submit,
    .run = run,
    .runs_while_loading = true,
    .runs_during_long_work = true,
};
