/* Imports a large collection in several transactions, the pieces, under a
 * temporary key that the last piece renames; see upload.h. */
#include "cli/data/upload.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cli/output/clock.h"
#include "node/resp/number.h"
#include "node/resp/resp.h"
#include "node/store/store.h"
#include "util/number.h"

#define SUFFIX ":concordctl-import"
enum { SUFFIX_MAX = 40, KEEP_MS = 10 * 60 * 1000, CLEAN_MS = 2000 };
enum { ATTEMPTS_MAX = 20, QUICK_ATTEMPTS = 3, PAUSE_MS = 16 };

/* Append a command; its arguments are of the type struct bytes. */
#define ADD(u, name, ...)                                                      \
    add(u, name, (struct bytes[]){__VA_ARGS__},                                \
        sizeof((struct bytes[]){__VA_ARGS__}) / sizeof(struct bytes))

static void add(struct upload *u, const char *name, const struct bytes *args,
                size_t n_args)
{
    resp_array(&u->text, 1 + n_args);
    resp_text(&u->text, name);
    for (size_t i = 0; i < n_args; i++) {
        resp_bulk(&u->text, args[i].data, args[i].size);
    }
    u->n_commands++;
}

static void add_time(struct upload *u, const char *name, struct bytes key,
                     int64_t ms)
{
    char time[NUMBER_TEXT_MAX];

    (void)number_format(time, ms);
    ADD(u, name, key, bytes_of(time));
}

/* Name a temporary key; tag 0: none. The name starts with the real key, so that
 * an access rule for a prefix covers both. */
static void set_name(struct buffer *name, const struct command_spool *p,
                     uint64_t tag)
{
    struct bytes key = command_spool_key(p);

    buffer_clear(name);
    buffer_append(name, key.data,
                  number_min(key.size, STORE_KEY_MAX - SUFFIX_MAX));
    buffer_printf(name, tag != 0 ? SUFFIX "-%" PRIx64 : SUFFIX, tag);
}

static int64_t deadline_in(int64_t a_ms, int64_t b_ms)
{
    return clock_now_ms() + (a_ms < b_ms ? a_ms : b_ms);
}

/* Send a command that only cleans up, so a failure is harmless. Returns its
 * reply, which the caller frees, or NULL. */
static redisReply *try_call(struct upload *u, struct request command)
{
    struct transfer *t = u->transfer;
    struct err_info ignored = {0, ""};
    redisReply *reply = NULL;

    (void)client_call(&t->client, CLIENT_READ, &command,
                      deadline_in(t->timeout_ms / 4, CLEAN_MS), &reply,
                      &ignored);
    return reply;
}

static bool try_delete(struct upload *u, const struct buffer *key)
{
    const char *args[] = {"DEL", (const char *)buffer_data(key)};
    size_t sizes[] = {strlen(args[0]), buffer_size(key)};
    redisReply *reply =
        key->failed ? NULL : try_call(u, (struct request){2, args, sizes});
    bool is_deleted = reply != NULL;

    freeReplyObject(reply);
    return is_deleted;
}

/* Store the tag in the note, and delete the key of the tag that it had. */
static void replace_earlier(struct upload *u, const struct command_spool *p,
                            uint64_t tag)
{
    char text[NUMBER_TEXT_MAX], keep[NUMBER_TEXT_MAX];
    const char *args[] = {"SET", NULL, text, "PX", keep, "GET"};
    size_t sizes[sizeof args / sizeof *args];
    int n = sizeof args / sizeof *args;
    struct buffer earlier = {0};

    /* Invert the checksum, because a stored temporary key can have the plain
     * one in its name. */
    set_name(&u->note, p, ~p->sum);
    (void)number_format(text, (int64_t)tag);
    (void)number_format(keep, u->transfer->timeout_ms + KEEP_MS);
    args[1] = (const char *)buffer_data(&u->note);
    for (int i = 0; i < n; i++) {
        sizes[i] = i == 1 ? buffer_size(&u->note) : strlen(args[i]);
    }
    redisReply *reply =
        u->note.failed ? NULL : try_call(u, (struct request){n, args, sizes});
    u->has_note = reply != NULL;
    if (reply != NULL && reply->type == REDIS_REPLY_STRING) {
        set_name(&earlier, p, strtoull(reply->str, NULL, 10));
        (void)try_delete(u, &earlier);
    }
    buffer_close(&earlier);
    freeReplyObject(reply);
}

static void begin(struct upload *u, const struct command_spool *p)
{
    uint64_t tag = transfer_random();

    set_name(&u->temporary, p, tag);
    u->guard = UPLOAD_OWN_NAME;
    u->is_active = u->is_first = true;
    u->has_note = false;
    u->n_attempts = 0;
    /* The length of a stream would not show that its key was deleted. */
    if (!u->is_staged && p->kind != RDB_STREAM) {
        replace_earlier(u, p, tag);
    }
}

/* After a refusal, start again in the way that needs fewer rights. */
static void use_weaker_protection(struct upload *u,
                                  const struct command_spool *p)
{
    set_name(&u->temporary, p, 0);
    u->is_first = true;
    u->guard = u->guard == UPLOAD_OWN_NAME ? UPLOAD_MARK : UPLOAD_COUNT_ONLY;
}

static void add_ending(struct upload *u, const struct record *collection,
                       struct bytes key)
{
    /* is_staged: the caller wants the collection to stay under the temporary
     * key. */
    struct bytes target =
        u->is_staged ? key : command_spool_key(collection->spool);

    if (u->is_active && u->has_note) {
        ADD(u, "DEL", buffer_bytes(&u->note));
    }
    if (u->is_active) {
        ADD(u, "RENAME", key, target);
    }
    if (u->is_active && collection->spool->commands.has_expiry) {
        ADD(u, "HDEL", target, key);
    }
    if (collection->expire_at_ms != 0) {
        add_time(u, "PEXPIREAT", target, (int64_t)collection->expire_at_ms);
    } else if (u->is_active && !u->is_staged) {
        ADD(u, "PERSIST", target); /* RENAME has kept the expiry */
    }
}

static void add_count(struct upload *u, const struct command_spool *p,
                      bool is_before)
{
    static const char *const counts[] = {[RDB_HASH] = "HLEN",
                                         [RDB_LIST] = "LLEN",
                                         [RDB_SET] = "SCARD",
                                         [RDB_ZSET] = "ZCARD",
                                         [RDB_STREAM] = "XLEN"};
    struct bytes key = buffer_bytes(&u->temporary);

    if (!p->commands.has_expiry) {
        ADD(u, counts[p->kind], key);
    } else if (is_before) {
        ADD(u, "HGET", key, key);
    } else {
        ADD(u, "HINCRBY", key, key, bytes_of("1"));
    }
}

/* End a piece before the last. upload_take_reply reads its last replies. */
static void add_renewal(struct upload *u, const struct command_spool *p)
{
    struct bytes key = buffer_bytes(&u->temporary);
    int64_t keep_ms = u->transfer->timeout_ms + KEEP_MS;

    if (u->has_note) {
        add_time(u, "PEXPIRE", buffer_bytes(&u->note), keep_ms);
    }
    add_count(u, p, false);
    if (u->guard == UPLOAD_MARK) {
        add_time(u, "PEXPIRE", key,
                 keep_ms + (int64_t)(transfer_random() % KEEP_MS));
        ADD(u, "PEXPIRETIME", key);
    } else {
        add_time(u, "PEXPIRE", key, keep_ms);
    }
}

static int build(struct upload *u, const struct record *collection,
                 struct record *out)
{
    struct err_info *info = &u->transfer->info;
    struct command_spool *p = collection->spool;

    if (u->is_active && u->is_first && ++u->n_attempts > ATTEMPTS_MAX) {
        return err_set(info, ERR_AGAIN,
                       "a large collection was started %d times; the cluster "
                       "keeps failing, or another import writes the same key",
                       ATTEMPTS_MAX);
    }
    /* Imports that share a key would keep restarting each other. */
    if (u->is_active && u->is_first && u->guard != UPLOAD_OWN_NAME &&
        u->n_attempts > QUICK_ATTEMPTS) {
        uint64_t max_ms = number_min((uint64_t)PAUSE_MS << u->n_attempts,
                                     (uint64_t)u->transfer->timeout_ms);
        clock_pause((int64_t)(transfer_random() % max_ms), INT64_MAX);
    }
    struct bytes key =
        u->is_active ? buffer_bytes(&u->temporary) : command_spool_key(p);
    buffer_truncate(&u->text, 0);
    u->n_commands = 0;
    add(u, "MULTI", NULL, 0);
    if (!u->is_active || u->is_first) {
        command_spool_rewind(p);
        ADD(u, "DEL", key);
    } else {
        add_count(u, p, true);
    }
    *out = (struct record){.key_size = key.size};
    size_t key_start = buffer_size(&u->text) - 2 - key.size;
    if (u->is_active && u->guard == UPLOAD_MARK) {
        ADD(u, "PEXPIRETIME", key);
    }
    int n = command_spool_take(p, key, &u->text, info);
    if (n < 0) {
        return n;
    }
    u->is_last = !u->is_active || n == 0;
    if (u->is_last) {
        add_ending(u, collection, key);
    } else {
        add_renewal(u, p);
    }
    add(u, "EXEC", NULL, 0);
    if (u->text.failed || u->temporary.failed) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    out->n_replies = u->n_commands + (uint32_t)n;
    out->command = (const char *)buffer_data(&u->text);
    out->command_size = buffer_size(&u->text);
    out->key = (char *)u->text.base + u->text.start + key_start;
    u->is_doubtful = false;
    return 0;
}

/* Send the last piece so that it runs only while the key has this upload's
 * mark. The caller of upload_next cannot do that: it repeats a piece on a new
 * connection, which watches nothing. False: the upload must start again. */
static bool send_watched(struct upload *u, const struct record *collection)
{
    struct transfer *t = u->transfer;
    int64_t deadline_ms = deadline_in(t->timeout_ms, CLIENT_READ_TRY_MS);
    struct upload check = {.n_commands = 0};
    struct err_info ignored = {0, ""};
    redisReply *reply = NULL;

    ADD(&check, "WATCH", buffer_bytes(&u->temporary));
    ADD(&check, "PEXPIRETIME", buffer_bytes(&u->temporary));
    if (!check.text.failed && conn_is_open(&t->client.conn) &&
        conn_call_all(&t->client.conn, buffer_bytes(&check.text),
                      check.n_commands, deadline_ms, &reply, &ignored) == 0 &&
        reply->type == REDIS_REPLY_INTEGER && reply->integer == u->mark) {
        freeReplyObject(reply);
        (void)conn_call_all(&t->client.conn, buffer_bytes(&u->text),
                            u->n_commands, deadline_ms, &reply, &ignored);
    }
    bool is_done = reply != NULL && reply->type == REDIS_REPLY_ARRAY &&
                   upload_take_reply(u, reply);
    if (reply != NULL && client_classify(reply) == REPLY_REFUSED) {
        use_weaker_protection(u, collection->spool);
    }
    if (!is_done) {
        u->is_first = true;
        conn_close(&t->client.conn);
    }
    freeReplyObject(reply);
    buffer_close(&check.text);
    return is_done;
}

int upload_next(struct upload *u, const struct record *collection,
                struct record *out)
{
    if ((upload_has_pieces(collection) || u->is_staged) && !u->is_active) {
        begin(u, collection->spool);
    }
    int rc = build(u, collection, out);
    if (rc == 0 && u->is_active && u->is_last && u->guard == UPLOAD_MARK) {
        return send_watched(u, collection) ? UPLOAD_DONE
                                           : build(u, collection, out);
    }
    return rc;
}

/* The number in a reply; -1 if it has none. */
static long long count_of(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_INTEGER  ? reply->integer
           : reply->type == REDIS_REPLY_STRING ? strtoll(reply->str, NULL, 10)
                                               : -1;
}

bool upload_take_reply(struct upload *u, const redisReply *reply)
{
    bool has_mark = u->guard == UPLOAD_MARK;
    size_t n = reply->elements, n_ending = has_mark ? 3 : 2;
    bool is_disturbed =
        u->is_doubtful || n < n_ending ||
        (!u->is_first &&
         (count_of(reply->element[0]) != u->n_elements ||
          (has_mark && count_of(reply->element[1]) != u->mark)));

    u->is_first = is_disturbed;
    if (!is_disturbed) {
        u->n_elements = reply->element[n - n_ending]->integer;
        u->mark = reply->element[n - 1]->integer;
        u->is_active = !u->is_last;
    }
    return !is_disturbed;
}

bool upload_take_refusal(struct upload *u, const struct record *collection,
                         const redisReply *reply)
{
    /* A Redis before 7.0 does not know PEXPIRETIME. */
    if (!u->is_active || !u->is_first || u->guard == UPLOAD_COUNT_ONLY ||
        (strstr(reply->str, "NOPERM ") == NULL &&
         strstr(reply->str, "unknown command") == NULL)) {
        return false;
    }
    use_weaker_protection(u, collection->spool);
    return true;
}

static void abandon(struct upload *u)
{
    struct transfer *t = u->transfer;
    char shown[120];

    client_disconnect(&t->client);
    (void)clock_take_interrupt();
    if (!try_delete(u, &u->temporary)) {
        progress_note(
            &t->progress,
            "%s: the temporary key '%s' may exist until it expires", t->name,
            err_escape(shown, sizeof(shown), buffer_data(&u->temporary),
                       buffer_size(&u->temporary)));
    } else if (u->has_note) {
        (void)try_delete(u, &u->note);
    }
}

void upload_close(struct upload *u)
{
    if (u->is_active) {
        abandon(u);
    }
    buffer_close(&u->text);
    buffer_close(&u->temporary);
    buffer_close(&u->note);
}
