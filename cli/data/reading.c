/* Sends the requests about one key, and watches it; see reading.h. */
#include "cli/data/reading.h"

#include <sys/stat.h>

#include "cli/output/clock.h"
#include "node/resp/number.h"

enum { WORDS_MAX = 8 };

void fetch_fail(struct fetch *f, int rc, const char *problem)
{
    if (f->code == EXIT_CODE_OK) {
        err_set(&f->info, rc, "%s", problem);
        f->code = EXIT_CODE_REFUSED;
    }
}

/* ---- rights ---- */

bool fetch_is_denied(const struct fetch *f, const char *name)
{
    for (const char *at = f->denied; (at = strstr(at, name)) != NULL; at++) {
        if (at[-1] == ' ' && at[strlen(name)] == ' ') {
            return true;
        }
    }
    return false;
}

void fetch_note_denial(struct fetch *f, const char *name, const char *error)
{
    size_t size = strlen(f->denied);

    if (strstr(error, "NOPERM") != NULL && strstr(error, " to run ") != NULL &&
        !fetch_is_denied(f, name)) {
        (void)snprintf(f->denied + size, sizeof f->denied - size, " %s ", name);
    }
}

/* ---- requests ---- */

static int send_pattern(struct reading *r, const char *pattern,
                        redisReply **reply)
{
    struct fetch *f = r->fetch;
    char numbers[WORDS_MAX][NUMBER_TEXT_MAX];
    const char *args[WORDS_MAX];
    size_t sizes[WORDS_MAX];
    struct request command = {0, args, sizes};

    for (int i = 0; *pattern != '\0'; command.n_args = ++i) {
        struct bytes word = {(const uint8_t *)pattern, strcspn(pattern, " ")};
        char c = *pattern;
        pattern += word.size + (pattern[word.size] == ' ');
        if (c == 'n' || c == 's' || c == 'e') {
            (void)number_format(numbers[i], c == 'n'   ? r->page
                                            : c == 's' ? r->start
                                                       : r->start + r->page);
            word = bytes_of(numbers[i]);
        }
        word = c == 'k'   ? r->writer->key
               : c == 'g' ? r->group
               : c == 'c' ? bytes_of(r->cursor)
                          : word;
        args[i] = (const char *)word.data;
        sizes[i] = word.size;
    }
    /* Copy the command's name, because client_call needs it to end with NUL. */
    (void)snprintf(numbers[0], sizeof numbers[0], "%.*s", (int)sizes[0],
                   args[0]);
    args[0] = numbers[0];
    if (fetch_is_denied(f, args[0])) {
        err_set(&f->info, ERR_ACCESS, "NOPERM this user may not run %s",
                args[0]);
        return EXIT_CODE_REFUSED;
    }
    int code = client_call(f->client, CLIENT_READ, &command,
                           clock_now_ms() + f->timeout_ms, reply, &f->info);
    if (code == EXIT_CODE_REFUSED) {
        fetch_note_denial(f, args[0], f->info.message);
    }
    return code;
}

redisReply *reading_call(struct reading *r, const char *pattern)
{
    struct fetch *f = r->fetch;
    redisReply *reply = NULL;

    if (r->is_draft && r->is_inexact) {
        return NULL;
    }
    while (f->code == EXIT_CODE_OK && reply == NULL) {
        int code = clock_interrupted() ? EXIT_CODE_INTERRUPTED
                                       : send_pattern(r, pattern, &reply);
        bool refused = code == EXIT_CODE_REFUSED;
        if (refused &&
            (fetch_says(f, "WRONGTYPE") || fetch_says(f, "NOGROUP") ||
             fetch_says(f, "no such key"))) {
            r->is_inexact = true;
            return NULL;
        }
        if (refused && r->page > 1 && strncmp(f->info.message, "ERR", 3) == 0) {
            r->page /= 2;
            continue;
        }
        if (code == EXIT_CODE_INTERRUPTED) {
            err_set(&f->info, ERR_STOPPED, "interrupted");
        }
        f->code = code;
    }
    if (ferror(r->writer->out)) {
        fetch_fail(f, ERR_IO, "cannot write the output");
    }
    return reply;
}

redisReply *reading_try(struct reading *r, const char *pattern)
{
    struct fetch *f = r->fetch;
    redisReply *reply = NULL;

    if (f->code == EXIT_CODE_OK) {
        int code = send_pattern(r, pattern, &reply);
        f->code = code == EXIT_CODE_REFUSED ? EXIT_CODE_OK : code;
    }
    return reply;
}

/* ---- WATCH ---- */

/* Identify the connection by the inode of its socket, because a descriptor is
 * reused at once. 0: there is none. */
static ino_t connection_id(const struct conn *conn)
{
    struct stat status;

    return conn_is_open(conn) && fstat(conn->redis->fd, &status) == 0
               ? status.st_ino
               : 0;
}

ino_t reading_begin_watch(struct reading *r)
{
    redisReply *reply = reading_try(r, "WATCH k");
    ino_t id = reply != NULL ? connection_id(&r->fetch->client->conn) : 0;

    freeReplyObject(reply);
    return id;
}

/* Send a command without a retry. Returns whether its reply has this type. */
static bool answers_with(struct fetch *f, const char *name, int type)
{
    struct err_info ignored = {0, ""};
    redisReply *reply = NULL;
    bool sent;

    if (conn_call(&f->client->conn, &(struct request){1, &name, NULL},
                  clock_now_ms() + CLIENT_READ_TRY_MS, &reply, &sent,
                  &ignored) != 0) {
        return false;
    }
    bool is_wanted = reply->type == type;
    if (reply->type == REDIS_REPLY_ERROR) {
        fetch_note_denial(f, "WATCH", reply->str); /* it is useless alone */
    }
    freeReplyObject(reply);
    return is_wanted;
}

/* A watch ends with its connection, which client_call can have replaced. */
bool reading_end_watch(struct fetch *f, ino_t id)
{
    struct conn *conn = &f->client->conn;

    if (id == 0 || connection_id(conn) != id) {
        return false;
    }
    if (f->code == EXIT_CODE_OK &&
        answers_with(f, "MULTI", REDIS_REPLY_STATUS) &&
        answers_with(f, "EXEC", REDIS_REPLY_ARRAY)) {
        return true;
    }
    conn_close(conn); /* it can still have the watch, or be in MULTI */
    return false;
}
