/* Bulk import; see import.h. */
#include "cli/data/import.h"

#include <inttypes.h>
#include <poll.h>
#include <string.h>

#include "cli/output/clock.h"
#include "cli/cluster/once.h"
#include "cli/cluster/view.h"
#include "cli/output/text.h"
#include "cli/verb/match.h"

/* Stop reading and sending; wait for outstanding replies. */
static void import_end(struct import *im, int code)
{
    if (!im->ending) {
        im->ending = true;
        im->draining = true;
        im->transfer.code = code;
        im->end_ms = clock_now_ms() + IMPORT_DRAIN_MS;
    }
}

/* The input cannot be read further: import what precedes that place. */
static void import_end_input(struct import *im, int code)
{
    im->input_code = code;
    im->input_info = im->transfer.info;
}

static void import_forget_queued(struct import *im)
{
    freeReplyObject(im->queue_error);
    im->queue_error = NULL;
    im->n_queued = 0;
}

/* The last cause of an outage decides the message and the exit code. */
static void import_note_outage(struct import *im, int rc, const char *why)
{
    if (!im->ending) {
        err_set(&im->transfer.info, rc, "%s", why);
    }
    transfer_begin_outage(&im->transfer, im->acknowledged_ms, why);
}

static void import_end_by_timeout(struct import *im)
{
    import_end(im, im->transfer.info.code == ERR_NOSPACE
                       ? EXIT_CODE_REFUSED
                       : EXIT_CODE_UNREACHABLE);
    if (im->transfer.client.is_strict) {
        im->end_ms = 0; /* do not wait for the outstanding replies */
    }
}

/* Commands that were sent may have run. Without a token, a second copy could
 * overwrite a newer value. */
static void import_doubt(struct import *im)
{
    im->upload.is_doubtful = true;
    if (im->transfer.client.uses_once && !im->window.is_staging &&
        !im->ending) {
        err_add(&im->transfer.info, "; the last records had no token of ONCE, "
                                    "and may have been written");
        import_end(im, EXIT_CODE_UNKNOWN);
    }
}

/* Drop the connection; all commands in the window will be sent again. */
static void import_lose_connection(struct import *im, const char *why)
{
    import_note_outage(im, ERR_AGAIN, why);
    client_disconnect(&im->transfer.client);
    if (im->window.sent.n_items > 0) {
        import_doubt(im);
    }
    import_forget_queued(im);
    window_rewind(&im->window);
    im->draining = im->ending;
}

static void import_connect(struct import *im)
{
    int64_t deadline = im->acknowledged_ms + im->transfer.timeout_ms;
    struct err_info info = im->transfer.info;
    int code = client_connect(&im->transfer.client, deadline, &info);
    im->heard_ms = clock_now_ms();
    im->connected_ms = im->heard_ms;
    if (code == EXIT_CODE_OK && im->window.n_items == 0) {
        transfer_end_outage(&im->transfer);
    }
    if (code != EXIT_CODE_OK) {
        im->transfer.info = info;
        if (code == EXIT_CODE_UNREACHABLE) {
            import_end_by_timeout(im);
        } else {
            import_end(im, code);
        }
        im->end_ms = 0; /* there are no outstanding replies */
    }
}

const char *import_unit(const struct import *im)
{
    return im->redis != NULL ? "record" : record_reader_unit(&im->reader);
}

/* The number at which the last record that was read begins. */
static uint64_t import_line(const struct import *im)
{
    return im->redis != NULL ? im->redis->number : im->reader.first_line;
}

uint64_t import_resume_line(const struct import *im)
{
    uint64_t line = window_first_line(&im->window);
    if (line == 0 && im->has_record) {
        line = import_line(im);
    } else if (line == 0 && im->reader.gather.is_open) {
        line = im->reader.gather.first_line;
    } else if (line == 0) {
        /* The last line that was read may be invalid, or not in the window yet.
         * A line of JSON may have further objects. */
        bool unused = im->reader.has_held || im->input_code != EXIT_CODE_OK ||
                      im->reader.format == RECORD_JSONL;
        line = im->redis != NULL ? im->redis->number : im->reader.line;
        line += unused && line > 0 ? 0 : 1;
    }
    return line > im->from_line ? line : im->from_line;
}

/* Add im->record to the window, unless its key is there already. The record
 * stays valid, because nothing is read in between. */
static bool import_push(struct import *im)
{
    struct client *client = &im->transfer.client;
    if (im->db != client->db && !im->transfer.is_dry) {
        /* A connection works on one database. */
        if (im->window.n_items == 0) {
            client_disconnect(client);
            client->db = im->db;
        }
        return false;
    }
    struct record record = im->record;
    bool has_pieces = record.spool != NULL && upload_has_pieces(&record);
    int rc = 0;
    if (has_pieces ? im->window.n_items > 0
                   : window_has_key(&im->window, record.key, record.key_size)) {
        return false;
    }
    if (record.expire_at_ms != 0 && record.expire_at_ms <= im->now_ms &&
        !im->upload.is_active && im->n_expired++ == 0) {
        im->first_expired = import_line(im);
    }
    if (im->transfer.is_dry) {
        rc = UPLOAD_DONE;
    } else if (record.spool != NULL) {
        rc = upload_next(&im->upload, &im->record, &record);
    }
    if (rc == UPLOAD_DONE) {
        im->has_record = false;
        im->transfer.progress.n_items = ++im->transfer.n_records;
        return !im->transfer.is_dry; /* no full window ends its loop */
    }
    if (rc == 0 && window_push(&im->window, &record, import_line(im),
                               im->redis != NULL ? import_line(im)
                                                 : im->reader.offset) != 0) {
        rc = err_set(&im->transfer.info, ERR_NOMEM, "out of memory");
    }
    if (rc != 0) {
        import_end(im, EXIT_CODE_REFUSED);
        return false;
    }
    im->has_record = has_pieces;
    return !has_pieces;
}

static int import_next(struct import *im)
{
    if (im->redis == NULL) {
        int rc =
            record_reader_next(&im->reader, &im->record, &im->transfer.info);
        im->db = rc > 0 && im->record.has_db ? im->record.db : im->default_db;
        return rc;
    }
    int rc = redis_file_next(im->redis, &im->record, &im->db);
    if (rc < 0) {
        im->transfer.info = im->redis->error;
    }
    return rc;
}

/* Fill the window. Returns whether the reader needs more data. */
static bool import_take_records(struct import *im)
{
    while (!im->draining && !im->read_all && im->input_code == EXIT_CODE_OK &&
           window_has_space(&im->window)) {
        if (!im->has_record) {
            int rc = import_next(im);
            if (rc < 0) {
                import_end_input(im, rc == ERR_IO || rc == ERR_NOMEM
                                         ? EXIT_CODE_REFUSED
                                         : EXIT_CODE_USAGE);
                return false;
            }
            if (rc == 0) {
                im->read_all = im->redis != NULL || im->reader.at_end;
                return !im->read_all;
            }
            if ((im->redis != NULL ? import_line(im) : im->reader.last_line) <
                im->from_line) {
                continue;
            }
            if (im->has_one_db && im->db != im->default_db) {
                im->n_elsewhere++;
                continue;
            }
            struct bytes key = {(const uint8_t *)im->record.key,
                                im->record.key_size};
            if (im->patterns != NULL && !match_key(im->patterns, key, NULL)) {
                im->n_unmatched++;
                continue;
            }
            im->has_record = true;
        }
        if (!import_push(im)) {
            return false;
        }
    }
    return false;
}

static void import_read(struct import *im)
{
    int rc = record_reader_fill(&im->reader, &im->transfer.info);
    if (rc != 0) {
        import_end_input(im, rc == ERR_TOOBIG || rc == ERR_INVALID
                                 ? EXIT_CODE_USAGE
                                 : EXIT_CODE_REFUSED);
    }
}

/* Join staged records into transactions, each with its own token. */
static void import_seal(struct import *im)
{
    while (window_may_seal(&im->window)) {
        struct once once;
        struct request first = {ONCE_WORDS, once.words, NULL};
        char *data = NULL;
        size_t size;
        if (!client_may_send_once(&im->transfer.client) ||
            !once_init(&once, im->transfer.timeout_ms) ||
            conn_encode(&first, &data, &size) != 0 ||
            window_seal(&im->window, data, size) != 0) {
            window_end_staging(&im->window);
        }
        redisFreeCommand(data);
    }
}

static void import_write(struct import *im)
{
    struct iovec parts[WINDOW_PARTS_MAX];
    struct err_info info;
    size_t written;
    int n = window_parts(&im->window, parts, WINDOW_PARTS_MAX);
    /* While draining, complete a partly sent command only. */
    if (im->draining) {
        n = im->window.part_sent > 0 ? 1 : 0;
    }
    if (n == 0) {
        return;
    }
    if (im->window.sent.n_items == 0) {
        im->heard_ms = clock_now_ms();
    }
    if (conn_write(&im->transfer.client.conn, parts, n, &written, &info) != 0) {
        import_lose_connection(im, info.message);
        return;
    }
    window_advance(&im->window, written);
}

static void import_take_refusal(struct import *im, const redisReply *reply)
{
    const struct window_item *item = window_oldest_sent(&im->window);
    char key[80];
    char words[240];
    err_escape(key, sizeof(key), item->bytes + item->key_offset,
               item->key_size);
    snprintf(words, sizeof(words), "unexpected reply");
    if (reply->type == REDIS_REPLY_ERROR) {
        err_escape(words, sizeof(words), reply->str, reply->len);
    }
    if (!im->ending) {
        err_set(&im->transfer.info, ERR_INVALID, "%s %" PRIu64 ", key '%s': %s",
                import_unit(im), item->line, key, words);
    }
    window_fail(&im->window);
    import_end(im, EXIT_CODE_REFUSED);
}

/* Take a reply that is no error. Returns the part of it that refuses the
 * record; NULL if there is none. */
static const redisReply *import_take_success(struct import *im,
                                             const redisReply *reply)
{
    bool is_transaction = window_oldest_sent(&im->window)->n_replies > 1;
    bool is_piece = im->upload.is_active;
    /* DEL and EXPIRE reply with a number. */
    if (is_transaction ? reply->type != REDIS_REPLY_ARRAY
                       : reply->type != REDIS_REPLY_STATUS &&
                             reply->type != REDIS_REPLY_INTEGER) {
        return reply;
    }
    if (is_transaction &&
        (!is_piece || upload_take_reply(&im->upload, reply))) {
        for (size_t i = 0; i < reply->elements; i++) {
            if (reply->element[i]->type == REDIS_REPLY_ERROR) {
                im->upload.is_active = is_piece;
                return reply->element[i];
            }
        }
    }
    uint64_t offset = window_acknowledge(&im->window);
    if (!im->upload.is_active) {
        im->has_record &= !is_piece;
        im->transfer.n_records++;
        if (offset > im->transfer.progress.done) {
            im->transfer.progress.done = offset;
        }
    }
    return NULL;
}

static void import_take_one(struct import *im, const redisReply *reply)
{
    char words[200];
    const redisReply *refusal;
    switch (client_classify(reply)) {
    case REPLY_FINE:
        refusal = import_take_success(im, reply);
        if (refusal != NULL) {
            import_take_refusal(im, refusal);
            return;
        }
        im->transfer.progress.n_items = im->transfer.n_records;
        im->acknowledged_ms = im->heard_ms;
        if (!im->draining) {
            im->transfer.info.code = 0;
            im->transfer.info.message[0] = '\0';
            transfer_end_outage(&im->transfer);
        }
        return;
    case REPLY_NOT_NOW:
    case REPLY_NO_SPACE:
    case REPLY_UNKNOWN:
        err_escape(words, sizeof(words), reply->str, reply->len);
        import_note_outage(
            im,
            client_classify(reply) == REPLY_NO_SPACE ? ERR_NOSPACE : ERR_AGAIN,
            words);
        if (client_classify(reply) == REPLY_UNKNOWN) {
            import_doubt(im);
        }
        window_fail(&im->window);
        im->draining = true;
        return;
    case REPLY_REFUSED:
        if (upload_take_refusal(&im->upload, &im->record, reply)) {
            (void)window_acknowledge(&im->window);
        } else {
            import_take_refusal(im, reply);
        }
        return;
    }
}

/* Take the array of a batch as the replies of its members. */
static void import_take_members(struct import *im, const redisReply *reply)
{
    redisReply **next = reply->element + 1; /* after that of ONCE */
    bool is_mset = window_oldest_sent(&im->window)->is_mset;
    /* With its token, a piece has run once. */
    im->upload.is_doubtful &= im->transfer.timeout_ms > ONCE_RETRY_MS_MAX;
    for (size_t n = window_unpack(&im->window); n > 0; n--) {
        const struct window_item *item = window_oldest_sent(&im->window);
        redisReply part = {.type = REDIS_REPLY_ARRAY,
                           .elements = window_item_commands(item),
                           .element = next};
        import_take_one(im, item->n_replies > 1 ? &part : *next);
        next += is_mset ? 0 : part.elements;
    }
}

static void import_take_batch(struct import *im, const redisReply *reply)
{
    enum reply_class class = client_classify(reply);
    const struct window_item *batch = window_oldest_sent(&im->window);
    if (reply->type == REDIS_REPLY_ARRAY &&
        reply->elements == window_item_commands(batch) &&
        !(batch->is_mset && reply->element[1]->type == REDIS_REPLY_ERROR)) {
        import_take_members(im, reply);
    } else if (batch->is_mset && conn_is_error(reply, "NOPERM ") &&
               window_avoid_mset(&im->window) == 0) {
        im->draining = true; /* the user may still have the right to SET */
    } else if (class != REPLY_FINE && class != REPLY_REFUSED) {
        import_take_one(im, reply);
    } else {
        /* The cluster cannot take the token, or refuses a record, which its own
         * reply will identify. A piece stays doubtful if it was. */
        for (size_t n = window_unpack(&im->window); n > 0; n--) {
            window_fail(&im->window);
        }
        window_end_staging(&im->window);
        im->draining = true;
    }
}

/* Whether the next reply precedes that of EXEC. It can arrive before all of its
 * transaction is sent. */
static bool import_is_queuing(const struct import *im)
{
    const struct window_item *item = window_oldest_sent(&im->window);
    if (item == NULL && im->window.part_sent > 0) {
        item = im->window.unsent.first;
    }
    return item != NULL && im->n_queued + 1 < item->n_replies;
}

/* Takes ownership of the reply. */
static void import_take_reply(struct import *im, redisReply *reply)
{
    bool is_queuing = import_is_queuing(im);
    im->n_queued++;
    if (!is_queuing) {
        const redisReply *result =
            im->queue_error != NULL ? im->queue_error : reply;
        if (window_oldest_sent(&im->window)->members.n_items > 0) {
            import_take_batch(im, result);
        } else {
            import_take_one(im, result);
        }
        import_forget_queued(im);
    } else if (reply->type == REDIS_REPLY_ERROR && im->queue_error == NULL) {
        im->queue_error = reply;
        return;
    }
    freeReplyObject(reply);
}

static void import_take_replies(struct import *im)
{
    struct err_info info;
    redisReply *reply = NULL;
    int rc = conn_fill(&im->transfer.client.conn, &info);
    /* Replies that arrived before a close are valid. */
    for (;;) {
        int bad = conn_take_reply(&im->transfer.client.conn, &reply, &info);
        if (bad == 0 && reply != NULL && im->window.sent.n_items == 0 &&
            !import_is_queuing(im)) {
            bad = err_set(&info, ERR_PROTOCOL, "unexpected reply");
            freeReplyObject(reply);
        }
        if (bad != 0 || reply == NULL) {
            rc = bad != 0 ? bad : rc;
            break;
        }
        im->heard_ms = clock_now_ms();
        import_take_reply(im, reply);
    }
    if (rc != 0) {
        import_lose_connection(im, info.message);
    }
}

/* After the last outstanding reply, send the failed commands again, to the
 * leader of that time. */
static void import_retry_failed(struct import *im)
{
    if (im->ending || !im->draining || im->window.sent.n_items > 0 ||
        im->window.part_sent > 0) {
        return;
    }
    window_rewind(&im->window);
    im->draining = false;
    client_disconnect(&im->transfer.client);
    clock_back_off(im->acknowledged_ms, IMPORT_RETRY_MS,
                   im->acknowledged_ms + im->transfer.timeout_ms);
}

/* Without replies, check whether another node leads. A slow leader is kept:
 * sending everything again would make it slower. */
static void import_check_stall(struct import *im)
{
    static struct cluster_view view; /* large */
    int64_t now = clock_now_ms();
    int64_t since = im->acknowledged_ms > im->connected_ms ? im->acknowledged_ms
                                                           : im->connected_ms;
    const struct node_info *peer = &im->transfer.client.info;
    uint64_t leader_id =
        peer->role == INFO_ROLE_LEADER ? peer->node_id : peer->leader_id;
    if (im->window.sent.n_items == 0 || now - im->heard_ms < IMPORT_STALL_MS) {
        return;
    }
    if (now - since >= IMPORT_STALL_MAX_MS) {
        import_lose_connection(im, "no reply for 8 s");
        return;
    }
    cluster_view_ask(&view, &im->transfer.client.endpoints,
                     CLIENT_PROBE_MS / 2);
    im->heard_ms = clock_now_ms();
    if (view.leader >= 0 && view.nodes[view.leader].info.node_id != leader_id) {
        import_lose_connection(im, "no reply, and another node leads");
    }
}

static void import_check_limits(struct import *im)
{
    int64_t now = clock_now_ms();
    if (im->window.n_items == 0) {
        /* A slow input is not an outage. */
        im->acknowledged_ms = now;
    } else if (now - im->acknowledged_ms >= im->transfer.timeout_ms &&
               !im->ending) {
        if (im->transfer.info.message[0] == '\0') {
            err_set(&im->transfer.info, ERR_AGAIN, "no acknowledgement");
        }
        import_end_by_timeout(im);
    }
    if (clock_interrupted() && !im->ending) {
        err_set(&im->transfer.info, ERR_STOPPED, "interrupted");
        import_end(im, EXIT_CODE_INTERRUPTED);
    }
}

/* Wait for replies, input, or until more can be written. */
static void import_wait(struct import *im, bool wants_data)
{
    struct pollfd fds[2];
    nfds_t n = 1;
    bool ready = wants_data && im->reader.source.pending;
    bool unsent =
        im->draining ? im->window.part_sent > 0 : im->window.unsent.n_items > 0;
    fds[0].fd = im->transfer.is_dry ? -1 : im->transfer.client.conn.redis->fd;
    fds[0].events = (short)(POLLIN | (unsent ? POLLOUT : 0));
    fds[0].revents = 0;
    if (wants_data) {
        fds[1].fd = im->reader.source.fd;
        fds[1].events = POLLIN;
        fds[1].revents = 0;
        n = 2;
    }
    if (poll(fds, n, ready ? 0 : CLOCK_WAIT_MAX_MS) < 0) {
        return;
    }
    if (ready || (n == 2 && fds[1].revents != 0)) {
        import_read(im);
    }
    if ((fds[0].revents & ~POLLOUT) != 0) {
        import_take_replies(im);
    }
}

static bool import_is_done(const struct import *im)
{
    if (im->ending) {
        return im->window.sent.n_items == 0 || clock_now_ms() >= im->end_ms ||
               !conn_is_open(&im->transfer.client.conn);
    }
    return (im->read_all || im->input_code != EXIT_CODE_OK) &&
           im->window.n_items == 0;
}

int import_run(struct import *im)
{
    im->acknowledged_ms = clock_now_ms();
    im->heard_ms = im->acknowledged_ms;
    im->default_db = im->transfer.client.db;
    im->upload.transfer = &im->transfer;
    im->window.is_staging = im->transfer.client.uses_once;
    while (im->transfer.is_dry && !import_is_done(im)) {
        if (import_take_records(im)) {
            import_wait(im, true);
        }
        import_check_limits(im);
    }
    while (!import_is_done(im)) {
        if (!conn_is_open(&im->transfer.client.conn)) {
            import_connect(im);
            continue;
        }
        int64_t before_ms = clock_now_ms();
        bool wants_data = import_take_records(im);
        /* Skipping most of an RDB file takes long, and is no outage. */
        im->acknowledged_ms += clock_now_ms() - before_ms;
        if (conn_is_open(&im->transfer.client.conn)) {
            import_seal(im);
            import_write(im);
        }
        if (conn_is_open(&im->transfer.client.conn) && !import_is_done(im)) {
            import_wait(im, wants_data);
        }
        if (conn_is_open(&im->transfer.client.conn)) {
            import_retry_failed(im);
        }
        if (conn_is_open(&im->transfer.client.conn)) {
            import_check_stall(im);
        }
        import_check_limits(im);
        progress_update(&im->transfer.progress, clock_now_ms());
    }
    upload_close(&im->upload);
    import_forget_queued(im);
    if (im->transfer.code == EXIT_CODE_OK && im->input_code != EXIT_CODE_OK) {
        im->transfer.code = im->input_code;
        im->transfer.info = im->input_info;
    }
    return im->transfer.code;
}
