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
enum { ATTEMPTS_MAX = 20, SHARED_ATTEMPTS_MAX = 2 };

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

/* Name the temporary key; tag 0: none. The name starts with the real key, so
 * that an access rule for a prefix covers both. */
static void set_name(struct upload *u, const struct parcel *p, uint64_t tag)
{
    struct bytes key = parcel_key(p);

    buffer_clear(&u->temporary);
    buffer_append(&u->temporary, key.data,
                  number_min(key.size, STORE_KEY_MAX - SUFFIX_MAX));
    buffer_printf(&u->temporary, tag != 0 ? SUFFIX "-%" PRIx64 : SUFFIX, tag);
    u->is_shared = tag == p->sum;
}

/* Rename the temporary key to a name that no other import uses. */
static void make_private(struct upload *u, const struct parcel *p)
{
    struct buffer shared = u->temporary;

    u->temporary = (struct buffer){0};
    set_name(u, p, transfer_random());
    ADD(u, "RENAME", buffer_bytes(&shared), buffer_bytes(&u->temporary));
    if (p->commands.has_expiry) {
        ADD(u, "HDEL", buffer_bytes(&u->temporary), buffer_bytes(&shared));
    }
    buffer_close(&shared);
}

static void add_ending(struct upload *u, const struct record *collection,
                       struct bytes key)
{
    struct bytes target = u->is_staged ? key : parcel_key(collection->parcel);

    if (u->is_active) {
        ADD(u, "RENAME", key, target);
    }
    if (u->is_active && collection->parcel->commands.has_expiry) {
        ADD(u, "HDEL", target, key);
    }
    if (collection->expire_at_ms != 0) {
        add_time(u, "PEXPIREAT", target, (int64_t)collection->expire_at_ms);
    } else if (u->is_active && !u->is_staged) {
        ADD(u, "PERSIST", target); /* RENAME has kept the expiry */
    }
}

int upload_next(struct upload *u, const struct record *collection,
                struct record *out)
{
    static const char *const counts[] = {[RDB_HASH] = "HLEN",
                                         [RDB_LIST] = "LLEN",
                                         [RDB_SET] = "SCARD",
                                         [RDB_ZSET] = "ZCARD",
                                         [RDB_STREAM] = "XLEN"};
    struct err_info *info = &u->transfer->info;
    struct parcel *p = collection->parcel;

    if ((upload_has_pieces(collection) || u->is_staged) && !u->is_active) {
        /* The length of a stream does not show which pieces it has. */
        bool is_private = u->is_staged || p->kind == RDB_STREAM;
        set_name(u, p, is_private ? transfer_random() : p->sum);
        u->is_active = u->is_first = true;
        u->n_attempts = 0;
    }
    if (u->is_active && u->is_first && ++u->n_attempts > ATTEMPTS_MAX) {
        return err_set(info, ERR_AGAIN,
                       "a large collection was started %d times; the cluster "
                       "keeps failing, or another import writes the same key",
                       ATTEMPTS_MAX);
    }
    struct bytes key =
        u->is_active ? buffer_bytes(&u->temporary) : parcel_key(p);
    bool counts_pieces = u->is_active && p->commands.has_expiry;
    buffer_truncate(&u->text, 0);
    u->n_commands = 0;
    add(u, "MULTI", NULL, 0);
    if (!u->is_active || u->is_first) {
        parcel_rewind(p);
        ADD(u, "DEL", key);
    } else if (counts_pieces) {
        ADD(u, "HGET", key, key);
    } else {
        ADD(u, counts[p->kind], key);
    }
    *out = (struct record){.key_size = key.size};
    size_t key_start = buffer_size(&u->text) - 2 - key.size;
    int n = parcel_take(p, key, &u->text, info);
    if (n < 0) {
        return n;
    }
    u->is_last = !u->is_active || (n == 0 && !u->is_shared);
    /* Two imports of the same data would keep restarting each other. */
    if (u->is_shared && (n == 0 || u->n_attempts > SHARED_ATTEMPTS_MAX)) {
        make_private(u, p);
        key = buffer_bytes(&u->temporary);
    }
    if (!u->is_last) {
        if (counts_pieces) {
            ADD(u, "HINCRBY", key, key, bytes_of("1"));
        } else {
            ADD(u, counts[p->kind], key);
        }
        add_time(u, "PEXPIRE", key, u->transfer->timeout_ms + KEEP_MS);
    } else {
        add_ending(u, collection, key);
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

/* The number in a reply; -1 if it has none. */
static long long count_of(const redisReply *reply)
{
    return reply->type == REDIS_REPLY_INTEGER  ? reply->integer
           : reply->type == REDIS_REPLY_STRING ? strtoll(reply->str, NULL, 10)
                                               : -1;
}

bool upload_take_reply(struct upload *u, const redisReply *reply)
{
    bool is_disturbed =
        u->is_doubtful || reply->elements < 2 ||
        (!u->is_first && count_of(reply->element[0]) != u->n_elements);

    u->is_first = is_disturbed;
    if (!is_disturbed) {
        u->n_elements = reply->element[reply->elements - 2]->integer;
        u->is_active = !u->is_last;
    }
    return !is_disturbed;
}

/* The rights of a user may name exactly the temporary key without a tag. */
bool upload_take_refusal(struct upload *u, const struct record *collection,
                         const redisReply *reply)
{
    if (!u->is_active || !u->is_first || u->n_attempts > 1 ||
        strstr(reply->str, "NOPERM ") == NULL) {
        return false;
    }
    set_name(u, collection->parcel, 0);
    return true;
}

static void abandon(struct upload *u)
{
    struct transfer *t = u->transfer;
    const char *args[] = {"DEL", (const char *)buffer_data(&u->temporary)};
    size_t sizes[] = {strlen(args[0]), buffer_size(&u->temporary)};
    struct err_info ignored = {0, ""};
    redisReply *reply = NULL;
    char shown[120];

    client_disconnect(&t->client);
    (void)clock_take_interrupt();
    if (client_call(&t->client, CLIENT_READ, &(struct request){2, args, sizes},
                    clock_now_ms() + CLEAN_MS, &reply,
                    &ignored) != EXIT_CODE_OK) {
        progress_note(&t->progress,
                      "%s: the temporary key '%s' may exist until it expires",
                      t->name,
                      err_escape(shown, sizeof(shown), args[1], sizes[1]));
    }
    freeReplyObject(reply);
}

void upload_close(struct upload *u)
{
    if (u->is_active) {
        abandon(u);
    }
    buffer_close(&u->text);
    buffer_close(&u->temporary);
}
