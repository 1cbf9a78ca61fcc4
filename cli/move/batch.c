/* Sends the commands of a move in batches; see batch.h. */
#include "cli/move/batch.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cli/output/clock.h"
#include "node/resp/number.h"
#include "node/resp/resp.h"
#include "util/array.h"

enum {
    FULL_BYTES = 512 * 1024,
    FULL_COMMANDS = 4096,
    /* A try gets 1 ms more for each 8 KiB of its request. */
    BYTES_PER_MS = 8 * 1024,
    RETRY_MS = 100,
    /* Results of a try that are not exit codes: repeat the batch, or split
     * it. */
    TRY_AGAIN = -1,
    TRY_SMALLER = -2
};

void batch_put_number(struct buffer *out, uint64_t n)
{
    char text[NUMBER_TEXT_MAX];

    resp_bulk(out, text, number_format(text, (int64_t)n));
}

/* Append SELECT. A database that nodes do not have is replaced by database 0.
 * Only FLUSHALL and SWAPDB are accepted from such a database, and they ignore
 * the selected one. */
static void put_select(struct buffer *out, uint64_t db)
{
    resp_array(out, 2);
    resp_text(out, "SELECT");
    batch_put_number(out, db < STORE_DATABASES ? db : 0);
}

void batch_begin(struct batch *b, uint64_t db)
{
    b->has_select = b->n_parts > 0 && b->parts[b->n_parts - 1].db != db;
    if (b->has_select) {
        put_select(&b->text, db);
    }
}

void batch_end(struct batch *b, size_t n_commands, const struct position *after)
{
    if (array_reserve(&b->parts, &b->capacity, b->n_parts + 1,
                      sizeof(*b->parts)) != 0) {
        b->text.failed = true;
        return;
    }
    n_commands += b->has_select;
    b->parts[b->n_parts++] = (struct batch_part){
        buffer_size(&b->text), n_commands, after->offset, after->db};
    b->n_commands += n_commands;
}

void batch_add(struct batch *b, uint32_t argc, const struct bytes *argv,
               const struct position *after)
{
    batch_begin(b, after->db);
    resp_array(&b->text, argc);
    for (uint32_t i = 0; i < argc; i++) {
        resp_bulk(&b->text, argv[i].data, argv[i].size);
    }
    batch_end(b, 1, after);
}

bool batch_is_full(const struct batch *b, unsigned factor)
{
    return buffer_size(&b->text) >= (size_t)factor * FULL_BYTES ||
           b->n_commands >= (size_t)factor * FULL_COMMANDS || b->text.failed;
}

void batch_close(struct batch *b)
{
    buffer_close(&b->text);
    buffer_close(&b->request);
    free(b->parts);
    b->parts = NULL;
    b->n_parts = b->capacity = b->n_commands = 0;
}

void batch_set_command_error(struct move *m, uint32_t argc,
                             const struct bytes *argv, uint64_t db,
                             const char *why)
{
    const struct command *c = command_find(argv[0]);
    struct bytes key = argc > 1 ? argv[1] : bytes_of("");
    char name[40], shown[120];

    if (c != NULL && command_arity_fits(c->arity, argc)) {
        struct command_keys keys = command_effects(c, argc, argv).keys;
        key = keys.n > 0 ? argv[keys.first] : key;
    }
    move_fail(m, 0, "cannot %s %s on key '%s' of database %" PRIu64 ": %.200s",
              m->in->options.online ? "run" : "move",
              err_escape(name, sizeof(name), argv[0].data, argv[0].size),
              err_escape(shown, sizeof(shown), key.data, key.size), db, why);
}

/* ---- sending ---- */

static struct bytes text_of(const struct batch *b, size_t first, size_t n)
{
    size_t begin = first > 0 ? b->parts[first - 1].end : 0;

    return n == 0 ? bytes_of("")
                  : (struct bytes){buffer_data(&b->text) + begin,
                                   b->parts[first + n - 1].end - begin};
}

/* Encode n parts as one transaction in b->request. Returns the number of
 * replies to expect. */
static size_t encode(struct batch *b, size_t first, size_t n,
                     const struct position *end)
{
    struct bytes commands = text_of(b, first, n);
    struct buffer *out = &b->request;
    char text[POSITION_TEXT_MAX];
    size_t n_replies = 4;

    buffer_truncate(out, 0);
    resp_array(out, 1);
    resp_text(out, "MULTI");
    resp_array(out, 5);
    resp_text(out, "IMPORT");
    resp_text(out, "AT");
    batch_put_number(out, b->run);
    batch_put_number(out, b->step + 1);
    resp_text(out, position_format(end, text));
    put_select(out, n > 0 ? b->parts[first].db : 0);
    buffer_append(out, commands.data, commands.size);
    resp_array(out, 1);
    resp_text(out, "EXEC");
    for (size_t i = first; i < first + n; i++) {
        n_replies += b->parts[i].n_commands;
    }
    return n_replies;
}

/* Decide what to do after an error reply. The batch has changed nothing, unless
 * one of its commands failed while it ran; the cluster has then recorded that
 * failure. */
static int take_error(struct batch *b, const redisReply *reply)
{
    struct err_info *info = &b->move->transfer.info;
    enum reply_class class = client_classify(reply);
    bool is_full = strncmp(reply->str, "OOM ", 4) == 0 ||
                   (strncmp(reply->str, "EXECABORT ", 10) == 0 &&
                    strstr(reply->str, ": OOM ") != NULL);
    char shown[320];

    err_set(info, is_full || class == REPLY_NO_SPACE ? ERR_NOSPACE : ERR_AGAIN,
            "%s%s", err_escape(shown, sizeof(shown), reply->str, reply->len),
            is_full ? " Raise --memory-max of the nodes" : "");
    if (is_full || class != REPLY_REFUSED ||
        strncmp(reply->str, "BUSY ", 5) == 0) {
        return TRY_AGAIN;
    }
    return strstr(reply->str, " (limit ") != NULL ? TRY_SMALLER
                                                  : EXIT_CODE_REFUSED;
}

/* deadline_ms ends the search for a node, and end_ms also a try. */
static int try_request(struct batch *b, size_t n_replies, int64_t try_ms,
                       int64_t deadline_ms, int64_t end_ms)
{
    struct transfer *t = &b->move->transfer;
    struct err_info why = {0, ""};
    redisReply *reply = NULL;
    int code = client_connect(&t->client, deadline_ms, &t->info);

    if (code != EXIT_CODE_OK) {
        /* The deadline has passed; send_parts reports the last cause. */
        return code == EXIT_CODE_UNREACHABLE && t->info.code == ERR_NOSPACE
                   ? TRY_AGAIN
                   : code;
    }
    int64_t limit_ms = clock_now_ms() + try_ms;
    if (conn_call_all(&t->client.conn, buffer_bytes(&b->request), n_replies,
                      limit_ms < end_ms ? limit_ms : end_ms, &reply,
                      &why) != 0) {
        client_note_cause(&t->info, &why,
                          t->info.code == ERR_NOSPACE ? end_ms : INT64_MAX);
        code = clock_interrupted() ? EXIT_CODE_INTERRUPTED : TRY_AGAIN;
    } else if (reply->type == REDIS_REPLY_ERROR) {
        code = take_error(b, reply);
    }
    freeReplyObject(reply);
    if (code != EXIT_CODE_OK) {
        client_disconnect(&t->client);
    }
    return code;
}

/* Fail instead of splitting a batch whose earlier try may still run. A smaller
 * batch would reuse its step number, so the cluster could apply either one.
 * Only a new run makes the cluster refuse the old try. */
static int fail_doubtful(struct batch *b)
{
    return move_fail(b->move, EXIT_CODE_REFUSED,
                     "a batch was refused after a try with an unknown outcome: "
                     "%.300s; run the command again",
                     b->move->transfer.info.message);
}

/* Send n parts as the next step. Returns an exit code or TRY_SMALLER. */
static int send_parts(struct batch *b, size_t first, size_t n,
                      const struct position *end)
{
    struct transfer *t = &b->move->transfer;
    size_t n_replies = encode(b, first, n, end);
    int64_t begin_ms = clock_now_ms(), deadline_ms = begin_ms + t->timeout_ms;
    int64_t try_ms =
        CLIENT_READ_TRY_MS + (int64_t)(buffer_size(&b->request) / BYTES_PER_MS);
    int64_t end_ms =
        t->client.is_strict ? verb_deadline_ms(b->move->in) : INT64_MAX;
    bool is_doubtful = false;

    if (b->request.failed) {
        return move_fail(b->move, EXIT_CODE_REFUSED, "out of memory");
    }
    for (;;) {
        int64_t tried_ms = clock_now_ms();
        int code = try_request(b, n_replies, try_ms, deadline_ms, end_ms);

        if (code == EXIT_CODE_OK) {
            b->step++;
            transfer_end_outage(t);
        }
        if (code != TRY_AGAIN) {
            return code == TRY_SMALLER && is_doubtful ? fail_doubtful(b) : code;
        }
        is_doubtful |= t->info.code != ERR_NOSPACE;
        transfer_begin_outage(t, begin_ms, t->info.message);
        if (clock_now_ms() >= deadline_ms || clock_now_ms() >= end_ms) {
            return t->info.code == ERR_NOSPACE ? EXIT_CODE_REFUSED
                                               : EXIT_CODE_UNREACHABLE;
        }
        try_ms *= clock_now_ms() - tried_ms >= try_ms ? 2 : 1;
        clock_back_off(begin_ms, RETRY_MS, deadline_ms);
    }
}

static int fail_part(struct batch *b, size_t at)
{
    struct err_info why = b->move->transfer.info;
    struct bytes text = text_of(b, at, 1);
    const struct bytes *argv;
    struct resp_parser parser;
    uint32_t argc;
    size_t used;

    resp_parser_init(&parser, &(struct resp_limits){UINT32_MAX, 0, UINT32_MAX,
                                                    UINT64_MAX, false});
    while (resp_parse(&parser, text.data, text.size, &used, &argc, &argv) ==
           RESP_REQUEST) {
        batch_set_command_error(b->move, argc, argv, b->parts[at].db,
                                why.message);
        if (!command_is(argv[0], "SELECT")) {
            break;
        }
        text = bytes_after(text, used);
    }
    resp_parser_close(&parser);
    /* `online`: the batches are those of `concordctl restore --online`. */
    return b->move->in->options.online ? EXIT_CODE_REFUSED
                                       : move_diverge(b->move, b->run);
}

int batch_send(struct batch *b, const struct position *end)
{
    size_t first = 0, n_max = b->n_parts;
    int code;

    if (b->text.failed) {
        return move_fail(b->move, EXIT_CODE_REFUSED, "out of memory");
    }
    do {
        size_t n = b->n_parts - first < n_max ? b->n_parts - first : n_max;
        struct position after = *end;

        if (first + n < b->n_parts) {
            after.offset = b->parts[first + n - 1].offset;
            after.db = b->parts[first + n - 1].db;
        }
        code = send_parts(b, first, n, &after);
        if (code == TRY_SMALLER && n > 1) {
            n_max = n / 2;
        } else if (code == TRY_SMALLER) {
            code = n == 1 ? fail_part(b, first) : EXIT_CODE_REFUSED;
        } else {
            first += n;
        }
    } while (code == TRY_SMALLER ||
             (code == EXIT_CODE_OK && first < b->n_parts));
    buffer_truncate(&b->text, 0);
    b->n_parts = b->n_commands = 0;
    return code;
}
