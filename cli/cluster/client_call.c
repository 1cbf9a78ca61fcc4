/* Sends one command for a client, and retries it where that is safe; see
 * client.h. */
#include "cli/cluster/client.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/cluster/once.h"
#include "cli/cluster/traits.h"
#include "cli/output/clock.h"

enum {
    /* Results of a try that are not exit codes: repeat the request, or repeat
     * it without its token. */
    TRY_AGAIN = -1,
    TRY_WITHOUT_TOKEN = -2,
    /* A blocking write without a timeout is sent again after this time. Its
     * token can then have a finite lifetime. */
    ENDLESS_TRY_MS = 30000,
    BYTES_PER_MS = 256 /* a try lasts long enough for a link of this speed */
};

struct call {
    struct client *client;
    enum client_kind kind;
    const struct request *command;
    /* The commands of the transaction if command is EXEC; else empty. */
    struct bytes queued;
    size_t n_queued;
    struct traits traits;
    struct once once;
    /* The command with its token; NULL: it has no token. */
    struct request *wrapped;
    bool is_doubtful; /* an earlier try of the write may have been executed */
    bool has_failed;
    int64_t timeout_ms;
    int64_t deadline_ms;
};

static void choose_token(struct call *k)
{
    int64_t wait_ms = k->traits.wait_ms;

    if (wait_ms == TRAITS_FOREVER_MS) {
        /* Keep the token long enough for two tries, because the node that gets
         * the second try can hang too. */
        wait_ms = (int64_t)2 * ENDLESS_TRY_MS;
    }
    if (k->kind == CLIENT_WRITE && k->client->uses_once &&
        (k->traits.takes_token || k->n_queued > 0) &&
        wait_ms < ONCE_RETRY_MS_MAX / 2 &&
        once_init(&k->once, k->timeout_ms + wait_ms)) {
        k->wrapped = once_wrap(&k->once, k->command);
    }
    if (k->wrapped != NULL && k->timeout_ms > ONCE_RETRY_MS_MAX - wait_ms) {
        k->timeout_ms = ONCE_RETRY_MS_MAX - wait_ms;
        k->deadline_ms = clock_now_ms() + k->timeout_ms;
    }
}

static void drop_token(struct call *k)
{
    free(k->wrapped);
    k->wrapped = NULL;
}

static bool may_repeat(const struct call *k)
{
    return k->kind == CLIENT_READ || k->wrapped != NULL;
}

static int64_t upload_ms(struct bytes commands)
{
    return (int64_t)(commands.size / BYTES_PER_MS);
}

/* Return the time at which to give up a try that begins now. */
static int64_t try_deadline_ms(const struct call *k)
{
    int64_t now = clock_now_ms();
    int64_t limit = now + CLIENT_READ_TRY_MS + upload_ms(k->queued);

    if (k->traits.wait_ms == TRAITS_FOREVER_MS && k->wrapped != NULL) {
        return now + ENDLESS_TRY_MS;
    }
    if (!may_repeat(k) || limit > k->deadline_ms) {
        limit = k->deadline_ms;
    }
    return limit + k->traits.wait_ms;
}

static int take_failure(struct call *k, int rc, bool sent)
{
    k->is_doubtful |= sent && k->kind == CLIENT_WRITE;
    if (rc == ERR_STOPPED) {
        return EXIT_CODE_INTERRUPTED;
    }
    return may_repeat(k) || !sent ? TRY_AGAIN : EXIT_CODE_UNKNOWN;
}

static int take_error(struct call *k, const redisReply *reply,
                      struct err_info *why)
{
    enum reply_class class = client_classify(reply);
    enum once_reply once = k->wrapped != NULL
                               ? once_classify(reply, k->traits.is_script)
                               : ONCE_RESULT;

    /* A node never stores the error of a transaction under its token, so this
     * error is not the result of an earlier try. */
    if (k->n_queued > 0 && k->wrapped != NULL) {
        once = ONCE_REFUSED_TOKEN;
    }
    err_escape(why->message, sizeof(why->message), reply->str, reply->len);
    why->code = ERR_INVALID;
    if (conn_access_remedy(reply) != NULL) {
        err_add(why, conn_access_remedy(reply));
    }
    if (class == REPLY_UNKNOWN) {
        k->is_doubtful = k->kind == CLIENT_WRITE;
        return may_repeat(k) ? TRY_AGAIN : EXIT_CODE_UNKNOWN;
    }
    if (class == REPLY_NOT_NOW || (k->is_doubtful && once != ONCE_RESULT)) {
        return TRY_AGAIN;
    }
    k->is_doubtful = false;
    return once == ONCE_REFUSED_TOKEN ? TRY_WITHOUT_TOKEN : EXIT_CODE_REFUSED;
}

/* After a failed try of a blocking command, restart the timeout, because
 * waiting for elements does not count towards it. Do not restart it after
 * further short tries: a node without a leader holds each try for some seconds,
 * and that time must count. */
static void note_wait(struct call *k, int64_t begin_ms)
{
    int64_t now = clock_now_ms();

    if (k->traits.wait_ms > 0 &&
        (!k->has_failed || now - begin_ms > (int64_t)2 * CLIENT_READ_TRY_MS)) {
        k->deadline_ms = now + k->timeout_ms;
    }
    k->has_failed = true;
}

/* Send MULTI, the token, the queued commands and EXEC. Like conn_call, but
 * *sent says whether EXEC was sent, and *reply is the first error or else the
 * reply to EXEC. */
static int send_transaction(struct call *k, redisReply **reply, bool *sent,
                            struct err_info *why)
{
    const char *multi[] = {"MULTI"};
    const struct request head[] = {{1, multi, NULL},
                                   {ONCE_WORDS, k->once.words, NULL}};
    size_t n_head = k->wrapped != NULL ? 2 : 1;
    struct conn *conn = &k->client->conn;
    bool ignored;

    for (size_t i = 0; i <= n_head; i++) {
        int64_t limit = try_deadline_ms(k);
        int rc = i < n_head
                     ? conn_call(conn, &head[i], limit, reply, &ignored, why)
                     : conn_call_all(conn, k->queued, k->n_queued, limit, reply,
                                     why);
        if (rc != 0 || (*reply)->type == REDIS_REPLY_ERROR) {
            conn_close(conn);
            return rc;
        }
        freeReplyObject(*reply);
    }
    int rc = conn_call(conn, k->command, try_deadline_ms(k), reply, sent, why);
    if (rc == 0 && k->wrapped != NULL && (*reply)->type == REDIS_REPLY_ARRAY &&
        (*reply)->elements > 0) {
        redisReply **results = (*reply)->element;
        /* The caller does not expect the reply to ONCE. */
        freeReplyObject(results[0]);
        memmove(results, results + 1,
                --(*reply)->elements * sizeof(redisReply *));
    }
    return rc;
}

/* Send the command on the open connection. Returns an exit code or TRY_*. */
static int try_call(struct call *k, redisReply **reply, struct err_info *info)
{
    struct err_info why = {0, ""};
    int64_t begin_ms = clock_now_ms();
    bool sent = false;
    int code;

    if (!k->is_doubtful && !client_may_send_once(k->client)) {
        drop_token(k);
    }
    int rc = k->n_queued > 0
                 ? send_transaction(k, reply, &sent, &why)
                 : conn_call(&k->client->conn,
                             k->wrapped != NULL ? k->wrapped : k->command,
                             try_deadline_ms(k), reply, &sent, &why);
    if (rc != 0) {
        code = take_failure(k, rc, sent);
    } else if (client_classify(*reply) == REPLY_FINE) {
        k->is_doubtful = false;
        return EXIT_CODE_OK;
    } else {
        code = take_error(k, *reply, &why);
        freeReplyObject(*reply);
        *reply = NULL;
    }
    if (code == TRY_WITHOUT_TOKEN) {
        return code;
    }
    if (code == TRY_AGAIN && sent && k->traits.reads_from_now) {
        err_add(&why, "; not repeated, because '$' would skip entries");
        code = EXIT_CODE_UNREACHABLE;
    }
    note_wait(k, begin_ms);
    client_note_cause(info, &why,
                      rc == 0 || code >= 0 ? INT64_MAX : k->deadline_ms);
    /* If the node has refused the command, the connection remains usable. */
    if (code != EXIT_CODE_REFUSED) {
        client_disconnect(k->client);
    }
    return code;
}

static int try_until_deadline(struct call *k, redisReply **reply,
                              struct err_info *info)
{
    int64_t begin_ms = clock_now_ms();

    for (;;) {
        int code = client_connect(k->client, k->deadline_ms, info);
        if (code == EXIT_CODE_OK) {
            code = try_call(k, reply, info);
        }
        if (code == TRY_WITHOUT_TOKEN) {
            drop_token(k);
            continue;
        }
        if (code != TRY_AGAIN) {
            return code;
        }
        /* Start no try right before the deadline: a write that has no time for
         * its reply would end with an unknown outcome. */
        clock_back_off(begin_ms, CLIENT_PAUSE_MS, k->deadline_ms);
        if (clock_now_ms() + CLIENT_PAUSE_MS >= k->deadline_ms) {
            return EXIT_CODE_UNREACHABLE;
        }
    }
}

static int run_call(struct call *k, redisReply **reply, struct err_info *info)
{
    k->traits = traits_of(k->command);
    k->timeout_ms = k->deadline_ms - clock_now_ms();
    choose_token(k);
    int code = try_until_deadline(k, reply, info);
    drop_token(k);
    if (k->is_doubtful) {
        const struct err_info why = *info;
        err_set(info, why.code,
                "the write was sent, but its outcome is unknown: %.300s",
                why.message);
        return EXIT_CODE_UNKNOWN;
    }
    return code;
}

int client_call(struct client *c, enum client_kind kind,
                const struct request *command, int64_t deadline_ms,
                redisReply **reply, struct err_info *info)
{
    struct call k = {.client = c,
                     .kind = kind,
                     .command = command,
                     .deadline_ms = deadline_ms};
    int code = run_call(&k, reply, info);

    if (code == EXIT_CODE_OK && strcasecmp(command->args[0], "SELECT") == 0 &&
        strcmp((*reply)->str, "OK") == 0) {
        c->db = strtoull(command->args[1], NULL, 10);
    }
    return code;
}

int client_call_transaction(struct client *c, struct bytes commands,
                            size_t n_commands, int64_t deadline_ms,
                            redisReply **reply, struct err_info *info)
{
    const char *args[] = {"EXEC"};
    const struct request exec = {1, args, NULL};
    struct call k = {.client = c,
                     .kind = CLIENT_WRITE,
                     .command = &exec,
                     .queued = commands,
                     .n_queued = n_commands,
                     .deadline_ms = deadline_ms};

    k.deadline_ms += c->is_strict ? 0 : upload_ms(commands);
    return run_call(&k, reply, info);
}
