/* Decides which commands a port offers. */
#include "node/client/commands/face.h"

#include <string.h>

#include "node/resp/resp.h"

/* Whether a Sentinel port offers the command. Redis Sentinel also has ACL and
 * SHUTDOWN. They are left out because here they would act on the node that
 * holds the data, which a client of a Sentinel does not expect. */
static bool is_of_sentinel(const struct command *c)
{
    switch (c->code) {
    case COMMAND_CODE_AUTH:
    case COMMAND_CODE_CLIENT:
    case COMMAND_CODE_COMMAND:
    case COMMAND_CODE_HELLO:
    case COMMAND_CODE_INFO:
    case COMMAND_CODE_PING:
    case COMMAND_CODE_PSUBSCRIBE:
    case COMMAND_CODE_PUBLISH:
    case COMMAND_CODE_PUNSUBSCRIBE:
    case COMMAND_CODE_QUIT:
    case COMMAND_CODE_ROLE:
    case COMMAND_CODE_SENTINEL:
    case COMMAND_CODE_SUBSCRIBE:
    case COMMAND_CODE_UNSUBSCRIBE:
        return true;
    default:
        return false;
    }
}

/* Whether the command is unknown on a port with this face. CLUSTER is known on
 * a standalone port, because a standalone Redis lists it too, although it
 * refuses each call. */
static bool lacks(enum face face, const struct command *c)
{
    return c != NULL &&
           (face == FACE_SENTINEL
                ? !is_of_sentinel(c)
                : face == FACE_STANDALONE && c->code == COMMAND_CODE_SENTINEL);
}

bool face_refuses(enum face face, uint32_t argc, const struct bytes *argv,
                  struct buffer *reply)
{
    const struct command *c = command_find(argv[0]);

    if (lacks(face, c)) {
        command_reply_unknown(argc, argv, reply);
    } else if (c == NULL || argc < 2) {
        return false;
    } else if (face == FACE_STANDALONE && c->code == COMMAND_CODE_CLUSTER) {
        resp_error(reply, "ERR This instance has cluster support disabled");
    } else if (face == FACE_SENTINEL && c->code == COMMAND_CODE_PUBLISH) {
        resp_error(reply, "ERR Only HELLO messages are accepted by Sentinel "
                          "instances.");
    } else if (face == FACE_DEFAULT && c->code == COMMAND_CODE_SENTINEL &&
               command_is(argv[1], "FAILOVER")) {
        /* Applications use SENTINEL on this port to find the leader, so that
         * right must not let them force a failover. */
        resp_error(reply,
                   "ERR SENTINEL FAILOVER needs the port of "
                   "--listen-sentinel; or use CONCORDKV LEADER TRANSFER");
    } else {
        return false;
    }
    return true;
}

/* ---- COMMAND ---- */

static struct bytes after_line(struct bytes text)
{
    const uint8_t *end = memchr(text.data, '\n', text.size);

    return bytes_after(text,
                       end != NULL ? (size_t)(end + 1 - text.data) : text.size);
}

/* The command that an item of COMMAND's reply describes; NULL if unknown. The
 * item is the command's name, or an array that begins with the name. */
static const struct command *command_of_item(struct bytes item)
{
    struct bytes name =
        after_line(item.data[0] == '*' ? after_line(item) : item);
    size_t size = name.size - after_line(name).size;

    return size > 2 ? command_find((struct bytes){name.data, size - 2}) : NULL;
}

static int64_t count_commands(enum face face)
{
    unsigned n;
    const struct command *table = command_table(&n);
    int64_t n_shown = 0;

    for (unsigned i = 0; i < n; i++) {
        n_shown += !lacks(face, &table[i]);
    }
    return n_shown;
}

void face_filter_commands(struct audience to, uint32_t argc,
                          const struct bytes *argv, struct buffer *output,
                          size_t from)
{
    struct bytes form = argc > 1 ? argv[1] : bytes_of("INFO"), rest;
    bool is_map = command_is(form, "DOCS"), is_info = command_is(form, "INFO");
    struct buffer kept;
    size_t n = 0;

    if (to.face == FACE_DEFAULT || output->failed ||
        buffer_data(output)[from] == '-') {
        return;
    }
    if (command_is(form, "COUNT")) {
        buffer_truncate(output, from);
        resp_integer(output, count_commands(to.face));
    }
    if (!is_map && !is_info && !command_is(form, "LIST")) {
        return;
    }
    buffer_init(&kept);
    rest = after_line(bytes_after(buffer_bytes(output), from));
    while (rest.size > 0) {
        struct bytes item = {rest.data, resp_skip(rest, is_map ? 2 : 1)};
        if (!lacks(to.face, command_of_item(item))) {
            buffer_append(&kept, item.data, item.size);
            n++;
        } else if (is_info && argc > 2) {
            resp_null(&kept); /* as for any unknown name */
            n++;
        }
        rest = bytes_after(rest, item.size);
    }
    buffer_truncate(output, from);
    if (is_map) {
        resp_pairs(output, to.resp3, n);
    } else {
        resp_array(output, n);
    }
    output->failed |= kept.failed;
    buffer_move(output, &kept);
    buffer_close(&kept);
}
