/* Watched keys: their state when WATCH was answered, and whether they have
 * changed since.
 *
 * A hash table by key holds the watches of all sessions, and each session has
 * a list of its own. While there are watches, the store reports every key that
 * it changes (store_on_touch). A change drops all watches of the session and
 * marks it as broken, so that EXEC fails.
 *
 * As in Redis, every write to a key is a change, even of the same value, and
 * so is the removal of an existing key. The removal of a key that was absent
 * at WATCH is not: it had expired, so the client saw it as absent too. When a
 * snapshot replaces the state, all watches break, because the changes in
 * between are unknown. */
#include "node/client/watch.h"

#include <stdlib.h>
#include <string.h>

#include "node/client/client.h"
#include "node/resp/resp.h"
#include "util/checksum.h"

enum {
    WATCH_BUCKETS_MIN = 64,
    /* Limit for the watches of a session in a log entry. */
    WATCH_ENTRY_BYTES_MAX = 4 * 1024 * 1024,
    WATCH_ENTRY_OVERHEAD = 32
};

struct watch {
    struct list_link bucket_link, session_link;
    struct session *session;
    uint64_t hash; /* of the key */
    struct transaction_watch was;
    uint8_t key[]; /* was.key points here */
};

static uint64_t hash_of(unsigned db, struct bytes key)
{
    return checksum(key.data, key.size, db);
}

static bool same_key(struct bytes a, struct bytes b)
{
    return a.size == b.size &&
           (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

static struct list *bucket_of(const struct core *s, uint64_t hash)
{
    return &s->clients->watches
                .buckets[hash & (s->clients->watches.n_buckets - 1)];
}

/* ---- the table ---- */

static void table_link(struct core *s, struct watch *w)
{
    list_prepend(bucket_of(s, w->hash), &w->bucket_link);
}

/* Add buckets when there are as many watches as buckets. If memory is short,
 * chains grow instead. False: there is no table. */
static bool table_grow(struct core *s)
{
    struct watch_table *t = &s->clients->watches;
    struct list *old = t->buckets;
    uint64_t n_old = t->n_buckets;
    uint64_t n = n_old == 0 ? WATCH_BUCKETS_MIN : 2 * n_old;
    struct list *buckets;
    if (t->n_watches < n_old) {
        return true;
    }
    buckets = calloc(n, sizeof *buckets);
    if (buckets == NULL) {
        return n_old > 0;
    }
    t->buckets = buckets;
    t->n_buckets = n;
    for (uint64_t i = 0; i < n_old; i++) {
        while (!list_is_empty(&old[i])) {
            table_link(s,
                       LIST_ITEM(list_pop(&old[i]), struct watch, bucket_link));
        }
    }
    free(old);
    return true;
}

static uint64_t watch_bytes(const struct watch *w)
{
    return sizeof *w + w->was.key.size;
}

/* Drop all watches of a session except the n_kept oldest. */
static void drop(struct session *session, uint32_t n_kept)
{
    struct core *s = session->core;
    struct watch_set *set = &client_of(session)->watches;
    if (set->n > 0 && n_kept == 0) {
        s->clients->watches.n_sessions--;
    }
    while (set->n > n_kept) {
        struct watch *w =
            LIST_ITEM(list_pop(&set->list), struct watch, session_link);
        set->n--;
        set->bytes -= WATCH_ENTRY_OVERHEAD + w->was.key.size;
        list_remove(bucket_of(s, w->hash), &w->bucket_link);
        s->clients->watches.n_watches--;
        s->stats.transaction_bytes -= watch_bytes(w);
        free(w);
    }
    if (s->clients->watches.n_watches == 0 &&
        s->clients->watches.buckets != NULL) {
        free(s->clients->watches.buckets);
        s->clients->watches.buckets = NULL;
        s->clients->watches.n_buckets = 0;
        store_on_touch(replica_store(s->replica), NULL, NULL);
    }
}

static void break_session(struct session *session)
{
    client_of(session)->watches.broken = true;
    drop(session, 0);
}

/* ---- changes ---- */

static bool breaks(const struct watch *w, uint64_t hash, unsigned db,
                   struct bytes key, bool present)
{
    return w->hash == hash && w->was.db == db && (present || w->was.present) &&
           same_key(w->was.key, key);
}

static void key_touched(struct core *s, unsigned db, struct bytes key,
                        bool present)
{
    uint64_t hash = hash_of(db, key);
    struct list broken = {NULL, NULL};
    /* Collect the sessions first: dropping watches changes this chain. */
    LIST_FOR_EACH (struct watch, w, bucket_of(s, hash), bucket_link) {
        struct watch_set *set = &client_of(w->session)->watches;
        if (breaks(w, hash, db, key, present) && !set->broken) {
            set->broken = true;
            list_prepend(&broken, &set->broken_link);
        }
    }
    while (!list_is_empty(&broken)) {
        struct client *client =
            LIST_ITEM(list_pop(&broken), struct client, watches.broken_link);
        break_session(&client->session);
    }
}

/* All keys of a database were removed, or replaced (present). Watches of absent
 * keys remain valid if they were removed. */
static void all_touched(struct core *s, unsigned db, bool present)
{
    LIST_FOR_EACH (struct session, at, &s->sessions.all, link) {
        LIST_FOR_EACH (struct watch, w, &client_of(at)->watches.list,
                       session_link) {
            if (w->was.db == db && (present || w->was.present)) {
                break_session(at);
                break;
            }
        }
    }
}

static void on_touch(void *ctx, unsigned db, const struct bytes *key,
                     bool present)
{
    struct core *s = ctx;
    if (key == NULL) {
        all_touched(s, db, present);
    } else {
        key_touched(s, db, *key, present);
    }
}

void watch_snapshot_installed(struct core *s)
{
    for (struct session *at = session_newest(s);
         at != NULL && s->clients->watches.n_watches > 0;
         at = session_older(at)) {
        if (client_of(at)->watches.n > 0) {
            break_session(at);
        }
    }
}

/* ---- watches of a session ---- */

static bool is_watched(const struct session *session, unsigned db,
                       struct bytes key)
{
    uint64_t hash = hash_of(db, key);
    if (client_of(session)->watches.n == 0) {
        return false;
    }
    LIST_FOR_EACH (struct watch, w, bucket_of(session->core, hash),
                   bucket_link) {
        if (w->session == session && w->hash == hash && w->was.db == db &&
            same_key(w->was.key, key)) {
            return true;
        }
    }
    return false;
}

/* Watch a key. Returns NULL, or the error to reply. */
static const char *add(struct session *session, struct command_env *env,
                       struct bytes key)
{
    struct core *s = session->core;
    uint64_t entry_bytes = WATCH_ENTRY_OVERHEAD + key.size;
    struct watch *w;
    if (client_of(session)->watches.n >= s->options.watched_max ||
        client_of(session)->watches.bytes + entry_bytes >
            WATCH_ENTRY_BYTES_MAX) {
        return "ERR too many watched keys for one client";
    }
    if (!core_may_hold(client_of(session)->watches.bytes, sizeof *w + key.size,
                       s->stats.transaction_bytes,
                       s->options.total_transaction_bytes)) {
        return "BUSY too many watched keys and queued commands in this node "
               "(--client-memory-bytes); retry";
    }
    w = table_grow(s) ? malloc(sizeof *w + key.size) : NULL;
    if (w == NULL) {
        return "ERR out of memory";
    }
    if (key.size > 0) {
        memcpy(w->key, key.data, key.size);
    }
    transaction_look(env, (struct bytes){w->key, key.size}, &w->was);
    w->hash = hash_of(env->db, key);
    w->session = session;
    list_prepend(&client_of(session)->watches.list, &w->session_link);
    table_link(s, w);
    if (s->clients->watches.n_watches++ == 0) {
        store_on_touch(env->store, on_touch, s);
    }
    if (client_of(session)->watches.n++ == 0) {
        s->clients->watches.n_sessions++;
    }
    client_of(session)->watches.bytes += entry_bytes;
    s->stats.transaction_bytes += watch_bytes(w);
    return NULL;
}

void watch_keys(struct session *session, struct command_env *env, uint32_t argc,
                const struct bytes *argv, struct buffer *reply)
{
    uint32_t n_before = client_of(session)->watches.n;
    const char *error = NULL;
    for (uint32_t i = 1;
         i < argc && error == NULL && !client_of(session)->watches.broken;
         i++) {
        if (!is_watched(session, env->db, argv[i])) {
            error = add(session, env, argv[i]);
        }
    }
    if (error != NULL || env->due) {
        drop(session, n_before);
    }
    if (error != NULL) {
        resp_error(reply, error);
    } else {
        resp_simple(reply, "OK");
    }
}

void watch_clear(struct session *session)
{
    if (client_of(session)->watches.n > 0) {
        drop(session, 0);
    }
    client_of(session)->watches.broken = false;
}

void watch_put(const struct session *session, struct transaction *t,
               struct buffer *out)
{
    LIST_FOR_EACH (struct watch, w, &client_of(session)->watches.list,
                   session_link) {
        transaction_put_watch(out, &w->was);
    }
    t->n_watches = client_of(session)->watches.n;
    t->watches.data = buffer_data(out);
    t->watches.size = buffer_size(out);
}
