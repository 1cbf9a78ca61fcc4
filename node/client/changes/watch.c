/* Watched keys: their state when WATCH was answered, and whether they have
 * changed since.
 *
 * A hash table by key holds the watches of all sessions, and each session has
 * a list of its own. The store reports every key that
 * it changes (watch_touched). A change drops all watches of the session and
 * marks it as broken, so that EXEC fails.
 *
 * As in Redis, every write to a key is a change, even of the same value, and
 * so is the removal of an existing key. The removal of a key that was absent
 * at WATCH is not: it had expired, so the client saw it as absent too. When a
 * snapshot replaces the state, all watches break, because the changes in
 * between are unknown. */
#include "node/client/changes/watch.h"

#include <stdlib.h>
#include <string.h>

#include "node/client/client.h"
#include "node/resp/resp.h"
#include "util/checksum.h"

enum {
    /* Limit for the watches of a session in a log entry. */
    WATCH_ENTRY_BYTES_MAX = 96 * 1024 * 1024,
    WATCH_ENTRY_OVERHEAD = 32,
    CHANGES_MAX = 128 * 1024,
    NAMES_BYTES = 8 * 1024 * 1024
};

struct watch_change {
    uint64_t index;
    uint64_t offset; /* of its name; see names_end */
    uint32_t size, db;
};

/* Two rings. A name that begins near the end of its ring is not split. */
struct watch_changes {
    struct watch_change ring[CHANGES_MAX];
    uint8_t names[NAMES_BYTES + STORE_KEY_MAX];
};

struct watch {
    struct table_link link; /* by key */
    struct list_link session_link;
    struct session *session;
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

static const struct list *chain_of(const struct core *s, uint64_t hash)
{
    return table_chain(&s->clients->watches.by_key, hash);
}

static bool is_unwatched(struct session *session, unsigned db, struct bytes key)
{
    uint64_t hash = hash_of(db, key);
    if (client_of(session)->watches.n == 0) {
        return true;
    }
    LIST_FOR_EACH (struct watch, w, chain_of(session->core, hash), link.chain) {
        if (w->session == session && w->link.hash == hash && w->was.db == db &&
            same_key(w->was.key, key)) {
            return false;
        }
    }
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
        table_remove(&s->clients->watches.by_key, &w->link);
        s->stats.transaction_bytes -= watch_bytes(w);
        free(w);
    }
}

static void break_session(struct session *session)
{
    client_of(session)->watches.broken = true;
    drop(session, 0);
}

/* ---- clients from another node ---- */

void watch_keep_changes(struct core *s, bool is_on, bool has_gap)
{
    struct watch_table *t = &s->clients->watches;

    if (!is_on || has_gap) {
        free(t->changes);
        t->changes = NULL;
    }
    if (is_on && t->changes == NULL) {
        t->changes = malloc(sizeof *t->changes);
        t->n_changes = t->names_end = 0;
        t->after = replica_applied(s->replica);
    }
}

static void keep_change(struct core *s, unsigned db, const struct bytes *key)
{
    struct watch_table *t = &s->clients->watches;
    struct watch_change *place = &t->changes->ring[t->n_changes % CHANGES_MAX];
    uint64_t index = replica_applied(s->replica) + 1;

    if (key == NULL) {
        t->flushed[db] = index;
        return;
    }
    t->after = t->n_changes++ >= CHANGES_MAX ? place->index : t->after;
    *place =
        (struct watch_change){index, t->names_end, (uint32_t)key->size, db};
    if (key->size > 0) {
        memcpy(t->changes->names + t->names_end % NAMES_BYTES, key->data,
               key->size);
    }
    t->names_end += key->size;
}

bool watch_visit_changes(struct session *session, uint64_t index,
                         watch_change_cb *cb)
{
    const struct watch_table *t = &session->core->clients->watches;

    if (t->changes == NULL) {
        return false;
    }
    for (uint64_t i = 1; i <= t->n_changes && i <= CHANGES_MAX; i++) {
        const struct watch_change *c =
            &t->changes->ring[(t->n_changes - i) % CHANGES_MAX];
        struct bytes key = {t->changes->names + c->offset % NAMES_BYTES,
                            c->size};

        if (c->index <= index) {
            break;
        }
        core_charge_work(session->core,
                         COMMAND_VISIT_STEPS + key.size / COMMAND_STEP_BYTES);
        if (t->names_end - c->offset > NAMES_BYTES ||
            !cb(session, c->db, key)) {
            return false;
        }
    }
    return index >= t->after;
}

static bool has_changed_since(struct session *session, uint64_t index)
{
    struct core *s = session->core;
    const struct watch_table *t = &s->clients->watches;

    if (!watch_visit_changes(session, index, is_unwatched)) {
        return true;
    }
    /* A key or field that has expired may not be deleted yet. */
    LIST_FOR_EACH (struct watch, w, &client_of(session)->watches.list,
                   session_link) {
        const struct store_item *item =
            store_get(machine_store(s->machine), w->was.db, w->was.key);

        if (t->flushed[w->was.db] > index ||
            (item != NULL &&
             (!w->was.present ||
              !checksum128_equal(store_item_hash(item), w->was.hash)))) {
            return true;
        }
    }
    return false;
}

void watch_backdate(struct session *session, uint64_t index)
{
    if (index == 0 || has_changed_since(session, index)) {
        break_session(session);
    }
}

/* ---- changes ---- */

static bool breaks(const struct watch *w, uint64_t hash, unsigned db,
                   struct bytes key, bool present)
{
    return w->link.hash == hash && w->was.db == db &&
           (present || w->was.present) && same_key(w->was.key, key);
}

static void key_touched(struct core *s, unsigned db, struct bytes key,
                        bool present)
{
    uint64_t hash = hash_of(db, key);
    struct list broken = {NULL, NULL};
    /* Collect the sessions first: dropping watches changes this chain. */
    LIST_FOR_EACH (struct watch, w, chain_of(s, hash), link.chain) {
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

void watch_touched(struct core *s, unsigned db, const struct bytes *key,
                   bool present)
{
    if (s->clients->watches.changes != NULL && db < STORE_DATABASES) {
        keep_change(s, db, key);
    }
    if (s->clients->watches.by_key.n == 0) {
        return;
    }
    if (key == NULL) {
        all_touched(s, db, present);
    } else {
        key_touched(s, db, *key, present);
    }
}

void watch_snapshot_installed(struct core *s)
{
    for (struct session *at = session_newest(s);
         at != NULL && s->clients->watches.by_key.n > 0;
         at = session_older(at)) {
        if (client_of(at)->watches.n > 0) {
            break_session(at);
        }
    }
}

/* ---- watches of a session ---- */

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
        return "ERR too many watched keys for one client" LIMIT_SUFFIX_COUNT;
    }
    if (!core_may_hold(client_of(session)->watches.bytes, sizeof *w + key.size,
                       core_unevictable_bytes(s),
                       s->options.total_input_bytes)) {
        return WATCH_ERROR_BUSY;
    }
    w = malloc(sizeof *w + key.size);
    if (w == NULL || !table_add(&s->clients->watches.by_key, &w->link,
                                hash_of(env->db, key))) {
        free(w);
        return "ERR out of memory";
    }
    if (key.size > 0) {
        memcpy(w->key, key.data, key.size);
    }
    transaction_look(env, (struct bytes){w->key, key.size}, &w->was);
    w->session = session;
    list_prepend(&client_of(session)->watches.list, &w->session_link);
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
        if (is_unwatched(session, env->db, argv[i])) {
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
    /* No state has a key both absent and present. */
    for (int i = 0; i < 2 && client_of(session)->watches.broken; i++) {
        transaction_put_watch(out, &(struct transaction_watch){
                                       .key = bytes_of(""), .present = i == 1});
        t->n_watches++;
    }
    t->watches.data = buffer_data(out);
    t->watches.size = buffer_size(out);
}
