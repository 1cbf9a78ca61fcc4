/* Bulk export; see export.h. */
#include "cli/data/export.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "cli/output/clock.h"
#include "cli/output/text.h"
#include "cli/verb/moment.h"
#include "node/resp/number.h"
#include "util/array.h"

static void page_clear(struct export_page *page)
{
    if (page->value != NULL) {
        freeReplyObject(page->value);
    }
    if (page->reply != NULL) {
        freeReplyObject(page->reply);
    }
    free(page->dumps);
    memset(page, 0, sizeof(*page));
}

void export_close(struct export *ex)
{
    page_clear(&ex->pages[0]);
    page_clear(&ex->pages[1]);
    free(ex->request);
    scan_close(&ex->scan);
    value_write_close(&ex->writer);
    client_close(&ex->second);
    client_close(&ex->transfer.client);
}

static void export_end(struct export *ex, int code)
{
    if (ex->transfer.code == EXIT_CODE_OK) {
        ex->transfer.code = code;
    }
}

/* ---- requests -------------------------------------------------------------*/

static void export_fail_memory(struct export *ex)
{
    err_set(&ex->transfer.info, ERR_NOMEM, "out of memory");
    export_end(ex, EXIT_CODE_REFUSED);
}

/* Append a line such as "$3". */
static char *put_count(char *at, char kind, size_t n)
{
    *at++ = kind;
    at += number_format(at, (int64_t)n);
    return mempcpy(at, "\r\n", 2);
}

/* Append a command to the request. conn_encode would allocate for each. */
static void export_add(struct export *ex, const struct request *command)
{
    enum { FRAME_BYTES = NUMBER_TEXT_MAX + 5 };
    size_t size = ex->request_size + FRAME_BYTES;
    if (ex->transfer.code != EXIT_CODE_OK) {
        return;
    }
    for (int i = 0; i < command->n_args; i++) {
        size += FRAME_BYTES + command->sizes[i];
    }
    if (array_reserve(&ex->request, &ex->request_size_max, size, 1) != 0) {
        export_fail_memory(ex);
        return;
    }
    char *at =
        put_count(ex->request + ex->request_size, '*', (size_t)command->n_args);
    for (int i = 0; i < command->n_args; i++) {
        at = put_count(at, '$', command->sizes[i]);
        at = mempcpy(at, command->args[i], command->sizes[i]);
        at = mempcpy(at, "\r\n", 2);
    }
    ex->request_size = (size_t)(at - ex->request);
}

static void export_add_due(struct export *ex, enum export_due due)
{
    assert(ex->n_due < EXPORT_DUE_MAX);
    ex->due[ex->n_due++] = due;
}

static void export_ask_scan(struct export *ex)
{
    struct request command;
    scan_command(&ex->scan, &command);
    export_add(ex, &command);
    export_add_due(ex, EXPORT_DUE_SCAN);
}

static bool page_dumps(const struct export_page *page, size_t i)
{
    return page->dumps != NULL && page->dumps[i];
}

static void export_ask_page(struct export *ex, struct export_page *page)
{
    for (size_t i = page->at; i < page->keys->elements; i++) {
        const redisReply *key = page->keys->element[i];
        const char *args[] = {page_dumps(page, i) ? "DUMP" : "GET", key->str};
        size_t sizes[] = {strlen(args[0]), key->len};
        struct request command = {2, args, sizes};
        export_add(ex, &command);
        args[0] = ex->uses_pttl ? "PTTL" : "PEXPIRETIME";
        sizes[0] = strlen(args[0]);
        export_add(ex, &command);
    }
    export_add_due(ex, EXPORT_DUE_PAGE);
}

/* The next SCAN precedes the values of the newest page, which may be NULL. */
static void export_continue(struct export *ex, struct export_page *page)
{
    bool is_newest = page != &ex->pages[0] || ex->pages[1].reply == NULL;
    if (ex->transfer.code == EXIT_CODE_OK && !ex->scan.done && is_newest) {
        export_ask_scan(ex);
    }
    if (page != NULL) {
        export_ask_page(ex, page);
    }
}

/* Request the rest of the page by DUMP, after its sizes if they are allowed. */
static void export_ask_dumps(struct export *ex, struct export_page *page)
{
    page->dumps = calloc(page->keys->elements, sizeof(*page->dumps));
    if (page->dumps == NULL) {
        export_fail_memory(ex);
        return;
    }
    if (fetch_is_denied(&ex->fetch, "MEMORY")) {
        for (size_t i = page->at; i < page->keys->elements; i++) {
            page->dumps[i] = true;
        }
        export_continue(ex, page);
        return;
    }
    page->n_sizes = page->at;
    for (size_t i = page->at; i < page->keys->elements; i++) {
        const redisReply *key = page->keys->element[i];
        const char *args[] = {"MEMORY", "USAGE", key->str};
        size_t sizes[] = {strlen(args[0]), strlen(args[1]), key->len};
        export_add(ex, &(struct request){3, args, sizes});
    }
    export_add_due(ex, EXPORT_DUE_SIZES);
}

static bool export_can_dump(const struct export *ex)
{
    return ex->scan.is_ordered && ex->fetch.may_dump;
}

/* Request a new page, which may be NULL, and the next SCAN. */
static void export_ask(struct export *ex, struct export_page *page)
{
    if (page != NULL && export_can_dump(ex) &&
        ex->n_collections * EXPORT_KEYS_PER_COLLECTION >
            ex->transfer.progress.done) {
        export_ask_dumps(ex, page);
    } else {
        export_continue(ex, page);
    }
}

/* Drop all outstanding replies, and request the rest of the older page by DUMP.
 * The newer page is requested when the older one is written. */
static void export_ask_again(struct export *ex)
{
    struct export_page *page = &ex->pages[0], *newer = &ex->pages[1];
    ex->n_dropped = 2 * (page->keys->elements - page->at);
    for (size_t i = 1; i < ex->n_due; i++) {
        ex->n_dropped += ex->due[i] == EXPORT_DUE_SCAN ? 1
                         : ex->due[i] == EXPORT_DUE_SIZES
                             ? newer->keys->elements
                             : 2 * newer->keys->elements;
    }
    ex->n_due = 0;
    free(newer->dumps);
    newer->dumps = NULL;
    export_ask_dumps(ex, page);
}

/* ---- connections ----------------------------------------------------------*/

static void export_disconnect(struct export *ex, const char *cause)
{
    if (ex->transfer.code == EXIT_CODE_OK) { /* reported if the outage lasts */
        err_set(&ex->transfer.info, ERR_AGAIN, "%s", cause);
    }
    transfer_begin_outage(&ex->transfer, ex->heard_ms, cause);
    client_disconnect(&ex->transfer.client);
}

/* Connect and repeat the outstanding reads: first the values of the pages,
 * because the scan continues after them. */
static void export_connect(struct export *ex)
{
    struct err_info info = ex->transfer.info;
    int code = client_connect(&ex->transfer.client,
                              ex->heard_ms + ex->transfer.timeout_ms, &info);
    if (code != EXIT_CODE_OK) {
        ex->transfer.info = info;
        export_end(ex, code);
        return;
    }
    ex->connected_ms = clock_now_ms();
    ex->request_size = 0;
    ex->request_sent = 0;
    ex->n_due = 0;
    ex->n_dropped = 0;
    for (int i = 0; i < 2; i++) {
        struct export_page *page = &ex->pages[i];
        if (page->value != NULL) {
            freeReplyObject(page->value);
            page->value = NULL;
        }
        free(page->dumps); /* its sizes can be incomplete or outdated */
        page->dumps = NULL;
        if (page->reply != NULL) {
            export_ask_page(ex, page);
        }
    }
    if (!ex->scan.done) {
        export_ask_scan(ex);
    }
}

/* ---- replies --------------------------------------------------------------*/

static void export_take_error(struct export *ex, const redisReply *reply)
{
    char words[200];
    err_escape(words, sizeof(words), reply->str, reply->len);
    if (client_classify(reply) == REPLY_NOT_NOW) {
        export_disconnect(ex, words);
        clock_pause(EXPORT_RETRY_MS, ex->heard_ms + ex->transfer.timeout_ms);
        return;
    }
    err_set(&ex->transfer.info, ERR_INVALID, "%s", words);
    export_end(ex, EXIT_CODE_REFUSED);
}

static void export_take_scan(struct export *ex, redisReply *reply)
{
    const redisReply *keys = NULL;
    struct export_page *page = &ex->pages[ex->pages[0].reply == NULL ? 0 : 1];
    if (reply->type == REDIS_REPLY_ERROR &&
        client_classify(reply) == REPLY_NOT_NOW) {
        export_take_error(ex, reply);
        freeReplyObject(reply);
        return;
    }
    ex->scan.is_ordered = ex->transfer.client.info.node_id != 0;
    int rc = scan_take(&ex->scan, reply, &keys, &ex->transfer.info);
    if (rc < 0) {
        export_end(ex, EXIT_CODE_REFUSED);
    }
    bool has_keys = rc > 0 && keys->elements > 0;
    if (has_keys) {
        assert(page->reply == NULL);
        page->reply = reply;
        page->keys = keys;
    } else {
        freeReplyObject(reply);
    }
    export_ask(ex, has_keys ? page : NULL);
}

/* All earlier pages are written by now. Takes ownership of the reply. */
static void export_take_size(struct export *ex, redisReply *reply)
{
    struct export_page *page = &ex->pages[0];
    if (reply->type == REDIS_REPLY_ERROR &&
        client_classify(reply) == REPLY_NOT_NOW) {
        export_take_error(ex, reply);
    } else {
        page->dumps[page->n_sizes++] = !fetch_is_huge(reply);
    }
    freeReplyObject(reply);
    if (page->n_sizes == page->keys->elements) {
        ex->n_due = 0;
        export_continue(ex, page);
    }
}

/* Write the next key of the page. */
static void export_write_one(struct export *ex, struct export_page *page,
                             const redisReply *value, int64_t expire_at_ms)
{
    const redisReply *key = page->keys->element[page->at];
    struct bytes name = {(const uint8_t *)key->str, key->len};
    uint64_t at_ms = expire_at_ms > 0 ? (uint64_t)expire_at_ms : 0;
    bool is_dump = page_dumps(page, page->at);
    bool is_string = value->type == REDIS_REPLY_STRING && !is_dump;
    page->at++;
    ex->transfer.progress.done++;
    /* -2: deleted after GET. */
    if (value->type == REDIS_REPLY_NIL || expire_at_ms == -2) {
        return;
    }
    if (is_string) {
        value_write_begin(&ex->writer, name, at_ms);
        value_write_string(
            &ex->writer,
            (struct bytes){(const uint8_t *)value->str, value->len});
    } else if (!record_format_has_collections(ex->format)) {
        ex->n_other_types++;
        return;
    } else if (fetch_value(&ex->fetch, name, at_ms, is_dump ? value : NULL) !=
               EXIT_CODE_OK) {
        ex->transfer.info = ex->fetch.info;
        export_end(ex, ex->fetch.code);
    } else {
        ex->n_collections += ex->writer.kind != RDB_NONE || !is_dump;
        page->n_fetches += !is_dump;
        transfer_end_outage(&ex->transfer);
    }
    ex->n_expiring += at_ms > 0 ? 1 : 0;
    ex->transfer.n_records = ex->writer.n_written;
    ex->transfer.progress.n_items = ex->transfer.n_records;
}

static bool is_about_key(const redisReply *reply)
{
    return strncmp(reply->str, "WRONGTYPE", strlen("WRONGTYPE")) == 0;
}

/* Take a reply for the older page. Returns whether it is retained. */
static bool export_take_value(struct export *ex, redisReply *reply)
{
    struct export_page *page = &ex->pages[0];
    bool is_expiry = page->value != NULL;
    if (is_expiry && !ex->uses_pttl &&
        conn_is_error(reply, "ERR unknown command")) {
        ex->uses_pttl = true;
        client_disconnect(&ex->transfer.client);
        return false;
    }
    if (reply->type == REDIS_REPLY_ERROR && !is_about_key(reply) &&
        !(page_dumps(page, page->at) && !is_expiry &&
          client_classify(reply) == REPLY_REFUSED)) {
        export_take_error(ex, reply);
        return false;
    }
    if (!is_expiry) {
        page->value = reply;
        return true;
    }
    int64_t ms = reply->type == REDIS_REPLY_INTEGER ? reply->integer : -1;
    ms += ex->uses_pttl && ms >= 0 ? (int64_t)moment_now_ms() : 0;
    export_write_one(ex, page, page->value, ms);
    freeReplyObject(page->value);
    page->value = NULL;
    return false;
}

static void export_end_page(struct export *ex)
{
    page_clear(&ex->pages[0]);
    ex->pages[0] = ex->pages[1];
    memset(&ex->pages[1], 0, sizeof(ex->pages[1]));
}

/* Takes ownership of the reply. */
static void export_take(struct export *ex, redisReply *reply)
{
    struct export_page *page = &ex->pages[0];
    bool is_scan = ex->due[0] == EXPORT_DUE_SCAN;
    if (ex->n_dropped > 0) {
        ex->n_dropped--;
        freeReplyObject(reply);
        return;
    }
    if (ex->due[0] == EXPORT_DUE_SIZES) {
        export_take_size(ex, reply);
        return;
    }
    if (!is_scan) {
        if (!export_take_value(ex, reply)) {
            freeReplyObject(reply);
        }
        if (!conn_is_open(&ex->transfer.client.conn) || page->value != NULL) {
            return;
        }
        if (page->at < page->keys->elements) {
            if (page->dumps == NULL && page->n_fetches >= EXPORT_FETCHES_MAX &&
                export_can_dump(ex)) {
                export_ask_again(ex);
            }
            return;
        }
        export_end_page(ex);
    }
    ex->n_due--;
    memmove(ex->due, ex->due + 1, ex->n_due * sizeof(ex->due[0]));
    if (is_scan) {
        export_take_scan(ex, reply);
    } else if (ex->n_due == 0 && page->reply != NULL) {
        export_ask(ex, page);
    }
}

static void export_read(struct export *ex)
{
    struct err_info info = {0, ""};
    redisReply *reply = NULL;
    int rc = conn_fill(&ex->transfer.client.conn, &info);
    if (ex->transfer.outage_since == 0) {
        ex->heard_ms = clock_now_ms(); /* a large value arrives in many parts */
    }
    /* Replies that arrived before a close are valid. */
    while (ex->transfer.code == EXIT_CODE_OK &&
           conn_is_open(&ex->transfer.client.conn)) {
        int bad = conn_take_reply(&ex->transfer.client.conn, &reply, &info);
        if (bad == 0 && reply != NULL && ex->n_due == 0) {
            bad = err_set(&info, ERR_PROTOCOL, "unexpected reply");
            freeReplyObject(reply);
        }
        if (bad != 0 || reply == NULL) {
            rc = bad != 0 ? bad : rc;
            break;
        }
        bool failed = reply->type == REDIS_REPLY_ERROR;
        if (!failed) {
            transfer_end_outage(&ex->transfer);
        }
        export_take(ex, reply);
    }
    if (ex->transfer.outage_since == 0) {
        ex->heard_ms = clock_now_ms(); /* writing can take long */
    }
    if (rc != 0 && conn_is_open(&ex->transfer.client.conn)) {
        export_disconnect(ex, info.message);
    }
}

/* ---- the loop -------------------------------------------------------------*/

static void export_write(struct export *ex)
{
    struct err_info info;
    struct iovec part = {ex->request + ex->request_sent,
                         ex->request_size - ex->request_sent};
    size_t written;
    if (part.iov_len == 0) {
        return;
    }
    if (conn_write(&ex->transfer.client.conn, &part, 1, &written, &info) != 0) {
        export_disconnect(ex, info.message);
        return;
    }
    ex->request_sent += written;
    if (ex->request_sent == ex->request_size) {
        ex->request_sent = 0;
        ex->request_size = 0;
    }
}

static void export_wait(struct export *ex)
{
    struct pollfd ready = {.fd = ex->transfer.client.conn.redis->fd,
                           .events = POLLIN};
    if (ex->request_sent < ex->request_size) {
        ready.events |= POLLOUT;
    }
    if (poll(&ready, 1, CLOCK_WAIT_MAX_MS) > 0) {
        if ((ready.revents & ~POLLOUT) != 0) {
            export_read(ex);
        }
    } else if (clock_now_ms() - ex->heard_ms >= EXPORT_STALL_MS &&
               clock_now_ms() - ex->connected_ms >= EXPORT_STALL_MS) {
        export_disconnect(ex, "no reply for 3 s");
    }
}

static void export_check_limits(struct export *ex)
{
    if (ex->transfer.code != EXIT_CODE_OK) {
        return;
    }
    if (clock_interrupted()) {
        err_set(&ex->transfer.info, ERR_STOPPED, "interrupted");
        export_end(ex, EXIT_CODE_INTERRUPTED);
    } else if (ferror(ex->out)) {
        err_set(&ex->transfer.info, ERR_IO, "cannot write: %s",
                strerror(errno));
        export_end(ex, EXIT_CODE_REFUSED);
    } else if (clock_now_ms() - ex->heard_ms >= ex->transfer.timeout_ms) {
        if (ex->transfer.outage_since == 0) {
            err_set(&ex->transfer.info, ERR_AGAIN, "no reply in time");
        }
        export_end(ex, EXIT_CODE_UNREACHABLE);
    }
}

void export_select(struct export *ex, uint64_t db)
{
    const struct option_list *patterns = ex->scan.patterns;
    scan_close(&ex->scan);
    scan_init(&ex->scan, patterns);
    client_close(&ex->second);
    client_close(&ex->transfer.client);
    ex->transfer.client.db = db;
}

int export_run(struct export *ex)
{
    const struct client *first = &ex->transfer.client;
    client_init(&ex->second, &first->endpoints, first->direct);
    ex->second.db = first->db;
    ex->writer.out = ex->out;
    ex->writer.format = ex->format;
    if (ex->names_db) {
        value_write_select(&ex->writer, first->db);
    }
    ex->fetch.client = &ex->second;
    ex->fetch.writer = &ex->writer;
    ex->fetch.timeout_ms = ex->transfer.timeout_ms;
    ex->heard_ms = clock_now_ms();
    if (ex->transfer.code == EXIT_CODE_OK) {
        export_connect(ex); /* also if the client is connected already */
    }
    while (ex->transfer.code == EXIT_CODE_OK &&
           (!ex->scan.done || ex->pages[0].reply != NULL)) {
        if (!conn_is_open(&ex->transfer.client.conn)) {
            export_connect(ex);
            continue;
        }
        export_write(ex);
        if (conn_is_open(&ex->transfer.client.conn)) {
            export_wait(ex);
        }
        export_check_limits(ex);
        progress_update(&ex->transfer.progress, clock_now_ms());
    }
    return ex->transfer.code;
}
