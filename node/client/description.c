#include "node/client/description.h"

#include <inttypes.h>
#include <string.h>

#include "node/client/client.h"
#include "node/session/queue.h"

const char description_unknown[] =
    "id=0 addr= laddr= fd=-1 name= age=0 idle=0 flags=N db=0 sub=0 psub=0 "
    "ssub=0 multi=-1 watch=0 qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 obl=0 "
    "oll=0 omem=0 tot-mem=0 cmd=NULL user= lib-name= lib-ver= resp=2 events= "
    "redir=0";

static void put_name(struct buffer *b, const char *label, struct bytes name)
{
    buffer_append(b, label, strlen(label));
    if (name.size > 0) {
        buffer_append(b, name.data, name.size);
    }
}

/* Client libraries require all of these fields. qbuf and obl, bytes that are
 * not parsed or not sent yet, are not known here. */
static void put_memory(struct buffer *b, const struct session *of)
{
    const struct command_queue *q = client_of(of)->transaction.queue;
    uint64_t multi = q != NULL ? q->counted : 0;
    size_t output = buffer_size(&of->output);
    buffer_printf(b,
                  " qbuf=0 qbuf-free=0 argv-mem=%" PRIu64 " multi-mem=%" PRIu64
                  " obl=0 oll=0 omem=%zu tot-mem=%" PRIu64,
                  of->requests.bytes, multi, output,
                  of->requests.bytes + multi + client_of(of)->watches.bytes +
                      client_of(of)->subscriber.bytes + output);
}

/* The field flags=, with the letters of Redis. "b" also covers a client that
 * CLIENT PAUSE holds back, and one that waits in a command such as WAIT. */
static const char *flags_of(const struct session *of)
{
    const struct request *r = session_first(of);
    if (client_of(of)->monitor.command != NULL) {
        return "O";
    }
    if (client_of(of)->hold.is_held ||
        (r != NULL && r->command != NULL &&
         r->command->code != COMMAND_CODE_CLIENT &&
         (r->state == REQUEST_BLOCKED || r->state == REQUEST_OPERATING))) {
        return "b";
    }
    return client_of(of)->transaction.queue != NULL ? "x"
           : client_is_subscriber(of)               ? "P"
           : of->tracking != NULL                   ? "t"
                                                    : "N";
}

void description_put(struct buffer *b, const struct session *of)
{
    uint64_t now = core_now_ms(of->core);
    const struct command_queue *q = client_of(of)->transaction.queue;
    const uint64_t *n = client_of(of)->subscriber.n;
    char command[COMMAND_NAME_MAX] = "NULL";
    if (of->last_command != NULL) {
        (void)command_name_lower(of->last_command->name, command);
    }
    buffer_printf(b, "id=%" PRIu64, client_id(of));
    if (of->address[0] != '\0') {
        put_name(b, " addr=", bytes_of(of->address));
    }
    if (of->local[0] != '\0') {
        put_name(b, " laddr=", bytes_of(of->local));
    }
    buffer_printf(b, " fd=%d", of->fd);
    put_name(b, " name=", of->labels[SESSION_NAME]);
    buffer_printf(b, " age=%" PRIu64 " idle=%" PRIu64 " flags=%s db=%u",
                  client_age_s(of), (now - of->used_ms) / 1000, flags_of(of),
                  of->db);
    buffer_printf(b,
                  " sub=%" PRIu64 " psub=%" PRIu64 " ssub=%" PRIu64
                  " multi=%" PRId64 " watch=%" PRIu32,
                  n[CHANNEL_PLAIN], n[CHANNEL_PATTERN], n[CHANNEL_SHARD],
                  q != NULL ? (int64_t)q->n : -1, client_of(of)->watches.n);
    put_memory(b, of);
    put_name(b, " cmd=", bytes_of(command));
    put_name(b, " user=", access_login_name(&client_of(of)->login));
    put_name(b, " lib-name=", of->labels[SESSION_LIB_NAME]);
    put_name(b, " lib-ver=", of->labels[SESSION_LIB_VERSION]);
    buffer_printf(b, " resp=%d", of->resp3 ? 3 : 2);
    /* Programs read the line by position, so new fields go to its end. */
    buffer_printf(b, " events=%s%s", of->ending || of->input_ended ? "" : "r",
                  buffer_size(&of->output) > 0 ? "w" : "");
    buffer_printf(b, " redir=%" PRId64,
                  of->tracking != NULL ? client_of(of)->tracker.mode.redirect
                                       : -1);
}
