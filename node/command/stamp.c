/* The sessions of gateways in the store; stamp.h has the layout. */
#include "node/command/stamp.h"

#include <assert.h>

#include "node/command/user.h"
#include "node/resp/resp.h"
#include "node/store/source.h"
#include "util/err.h"

/* A "mark" is the first byte of a key, which says whether the item is a session
 * or a slot. STORE_TOKENS also holds the keys of ONCE, which begin with the
 * length of a user name. */
enum { MARK_SESSION = 0xff, MARK_SLOT = 0xfe, KEY_MAX = 11, PREFIX_SIZE = 9 };

typedef char
    marks_differ_from_once_keys[(int)USER_NAME_MAX < (int)MARK_SLOT ? 1 : -1];

static const struct bytes none = {NULL, 0};

/* ---- encoding ---- */

size_t stamp_size(const struct stamp *stamp)
{
    return 8 + byte_varint_size(stamp->epoch) +
           byte_varint_size(stamp->sequence) + byte_varint_size(stamp->slot) +
           1;
}

void stamp_encode(const struct stamp *stamp, struct byte_writer *w)
{
    byte_put_u64(w, stamp->session);
    byte_put_varint(w, stamp->epoch);
    byte_put_varint(w, stamp->sequence);
    byte_put_varint(w, stamp->slot);
    byte_put_u8(w, stamp->flags);
}

bool stamp_decode(struct byte_reader *r, struct stamp *out)
{
    uint64_t session = byte_get_u64(r);
    uint64_t epoch = byte_get_varint(r);
    uint64_t sequence = byte_get_varint(r);
    uint64_t slot = byte_get_varint(r);
    uint8_t flags = byte_get_u8(r);

    *out = (struct stamp){session, sequence, (uint32_t)epoch, (uint16_t)slot,
                          flags};
    return !r->failed && session != 0 && epoch <= UINT32_MAX &&
           slot < STAMP_SLOTS &&
           flags <= (STAMP_LAST | STAMP_BRIEF | STAMP_UNDECLARED);
}

bool stamp_change_is_valid(const struct stamp_change *change)
{
    size_t size = change->argument.size;

    return (change->kind == STAMP_OPEN && size <= USER_NAME_MAX) ||
           (change->kind == STAMP_RENEW && size <= STAMP_SLOTS / 8) ||
           (change->kind == STAMP_CLOSE && size == 0);
}

/* ---- items ---- */

static struct bytes key_of(uint8_t mark, uint64_t session, unsigned slot,
                           uint8_t space[KEY_MAX])
{
    struct byte_writer w = byte_writer(space, KEY_MAX);

    byte_put_u8(&w, mark);
    byte_put_u64(&w, session);
    byte_put_u16(&w, (uint16_t)slot);
    return (struct bytes){space, mark == MARK_SLOT ? KEY_MAX : PREFIX_SIZE};
}

/* The value of an item is a u64 and a text; see stamp.h. */
static uint64_t number_in(const struct store_item *item)
{
    struct byte_reader r =
        byte_reader(store_item_value(item).data, store_item_value(item).size);

    return byte_get_u64(&r);
}

static struct bytes text_in(const struct store_item *item)
{
    return bytes_after(store_item_value(item), sizeof(uint64_t));
}

static void put_item(struct command_env *env, struct bytes key, uint8_t type,
                     uint64_t number, struct bytes text, uint64_t expire_ms)
{
    uint8_t small[256];
    size_t size = sizeof number + text.size;
    struct buffer large = {0};
    uint8_t *value =
        size <= sizeof small ? small : buffer_reserve(&large, size);
    int rc = ERR_NOMEM;

    if (value != NULL) {
        struct byte_writer w = byte_writer(value, size);

        byte_put_u64(&w, number);
        byte_put(&w, text.data, text.size);
        rc = store_set(env->store, STORE_TOKENS, key,
                       (struct bytes){value, size}, type, expire_ms);
    }
    buffer_close(&large);
    env->error = rc != 0 ? ERR_NOMEM : env->error;
}

static void delete_item(struct command_env *env, struct bytes key)
{
    if (store_delete(env->store, STORE_TOKENS, key) == ERR_NOMEM) {
        env->error = ERR_NOMEM;
    }
}

/* NULL: the session has ended. */
static const struct store_item *find_session(const struct command_env *env,
                                             uint64_t session)
{
    uint8_t space[KEY_MAX];
    const struct store_item *item = store_get(
        env->store, STORE_TOKENS, key_of(MARK_SESSION, session, 0, space));

    return item != NULL && store_item_expire_ms(item) > env->now_ms ? item
                                                                    : NULL;
}

/* store_visit_cb */
static bool take_first(void *ctx, struct store_item *item)
{
    *(struct store_item **)ctx = item;
    return false;
}

static struct store_item *next_item(struct store *store, struct bytes prefix,
                                    struct bytes after)
{
    struct store_item *item = NULL;

    store_visit_prefix(store, STORE_TOKENS, prefix, after, take_first, &item);
    return item;
}

bool stamp_any(struct store *store)
{
    const uint8_t mark = MARK_SESSION;

    return next_item(store, (struct bytes){&mark, 1}, none) != NULL;
}

/* store_visit_cb */
static bool add_memory(void *ctx, struct store_item *item)
{
    enum { ITEM_BYTES = 80 }; /* its key, and its places in two indexes */

    *(uint64_t *)ctx += ITEM_BYTES + store_item_value(item).size;
    return true;
}

uint64_t stamp_memory(struct store *store)
{
    const uint8_t mark = MARK_SLOT;
    uint64_t bytes = 0;

    store_visit(store, STORE_TOKENS, (struct bytes){&mark, 1}, add_memory,
                &bytes);
    return bytes;
}

uint64_t stamp_session_memory(struct store *store, uint64_t session)
{
    uint8_t prefix[KEY_MAX];
    uint64_t bytes = 0;

    (void)key_of(MARK_SLOT, session, 0, prefix);
    store_visit_prefix(store, STORE_TOKENS, (struct bytes){prefix, PREFIX_SIZE},
                       none, add_memory, &bytes);
    return bytes;
}

/* store_visit_cb */
static bool add_one(void *ctx, struct store_item *item)
{
    (void)item;
    ++*(uint64_t *)ctx;
    return true;
}

uint64_t stamp_n_sessions(struct store *store)
{
    const uint8_t mark = MARK_SESSION;
    uint64_t n = 0;

    store_visit_prefix(store, STORE_TOKENS, (struct bytes){&mark, 1}, none,
                       add_one, &n);
    return n;
}

uint32_t stamp_epoch(struct store *store, uint64_t session)
{
    uint8_t space[KEY_MAX];
    const struct store_item *item =
        store_get(store, STORE_TOKENS, key_of(MARK_SESSION, session, 0, space));

    return item != NULL ? (uint32_t)number_in(item) : 0;
}

bool stamp_find(struct store *store, uint64_t session, unsigned slot,
                uint64_t *sequence, struct bytes *reply)
{
    uint8_t space[KEY_MAX];
    const struct store_item *item =
        store_get(store, STORE_TOKENS, key_of(MARK_SLOT, session, slot, space));

    if (item != NULL) {
        *sequence = number_in(item);
        *reply = text_in(item);
    }
    return item != NULL;
}

/* Whether that write was a script that may have read keys which it did not
 * declare. */
bool stamp_has_undeclared(struct store *store, uint64_t session, unsigned slot,
                          uint64_t sequence)
{
    uint64_t marked;
    struct bytes empty;

    return stamp_find(store, session, STAMP_SLOTS + slot, &marked, &empty) &&
           marked == sequence;
}

/* ---- writes ---- */

static void reply_ended(const struct stamp *stamp, struct buffer *reply)
{
    resp_errorf(reply, STAMP_ERROR_ENDED, (unsigned long long)stamp->session);
}

bool stamp_admits(const struct stamp *stamp, const struct command_env *env,
                  struct buffer *reply)
{
    const struct store_item *session = find_session(env, stamp->session);

    if (session == NULL || number_in(session) != stamp->epoch) {
        reply_ended(stamp, reply);
        return false;
    }
    return true;
}

void stamp_keep(const struct stamp *stamp, struct command_env *env,
                struct bytes reply)
{
    const struct store_item *session = find_session(env, stamp->session);
    /* STAMP_BRIEF: memory is short, so only a small reply is stored. */
    size_t size_max = (stamp->flags & STAMP_BRIEF) != 0
                          ? STAMP_BRIEF_BYTES
                          : STORE_VALUE_MAX - sizeof(uint64_t);
    uint8_t space[KEY_MAX];
    uint64_t expire_ms;

    assert(stamp->session != 0 && stamp->slot < STAMP_SLOTS);
    if (reply.size > size_max) {
        reply = bytes_of("-UNKNOWN the write was applied, but its reply was "
                         "too large to keep\r\n");
    }
    if (session == NULL) {
        return;
    }
    expire_ms = store_item_expire_ms(session);
    put_item(env, key_of(MARK_SLOT, stamp->session, stamp->slot, space),
             command_reply_type(env), stamp->sequence, reply, expire_ms);
    if ((stamp->flags & STAMP_UNDECLARED) != 0) {
        put_item(
            env,
            key_of(MARK_SLOT, stamp->session, STAMP_SLOTS + stamp->slot, space),
            command_reply_type(env), stamp->sequence, none, expire_ms);
    }
}

/* ---- sessions ---- */

struct session_count {
    struct bytes user;
    uint64_t now_ms, n;
};

/* store_visit_cb */
static bool count_session(void *ctx, struct store_item *item)
{
    struct session_count *c = ctx;

    c->n += store_item_expire_ms(item) > c->now_ms &&
            bytes_compare(text_in(item), c->user) == 0;
    return true;
}

/* False after writing an error reply. */
static bool may_open(const struct stamp *stamp, struct bytes user,
                     const struct command_env *env, struct buffer *reply)
{
    const uint8_t mark = MARK_SESSION;
    struct session_count session_count = {user, env->now_ms, 0};
    /* Log entries below level 6 have a lower limit. */
    unsigned n_max = command_since(env, LEVEL_6) ? STAMP_USER_SESSIONS_MAX
                                                 : STAMP_OLD_SESSIONS_MAX;

    store_visit_prefix(env->store, STORE_TOKENS, (struct bytes){&mark, 1}, none,
                       count_session, &session_count);
    if (session_count.n >= n_max) {
        resp_errorf(reply,
                    "BUSY this user has %u gateway sessions; those of dead "
                    "gateways expire within 10 minutes" LIMIT_SUFFIX_CLIENTS,
                    n_max);
        return false;
    }
    if (find_session(env, stamp->session) != NULL) {
        resp_error(reply, "BUSY this gateway session exists; retry");
        return false;
    }
    return true;
}

/* Delete the slots that a change does not keep, and give the others this
 * expiry. */
static void renew_slots(const struct stamp *stamp,
                        const struct stamp_change *change,
                        struct command_env *env, uint64_t expire_ms)
{
    uint8_t prefix[KEY_MAX], space[KEY_MAX];
    struct bytes key = none;
    const struct store_item *item;

    (void)key_of(MARK_SLOT, stamp->session, 0, prefix);
    while (env->error == 0 &&
           (item = next_item(env->store, (struct bytes){prefix, PREFIX_SIZE},
                             key)) != NULL) {
        struct byte_reader r =
            byte_reader(store_item_key(item).data + PREFIX_SIZE, 2);
        unsigned slot = byte_get_u16(&r);

        key = key_of(MARK_SLOT, stamp->session, slot, space);
        if (change->kind == STAMP_RENEW &&
            (number_in(item) >= stamp->sequence ||
             stamp_bit_is_set(change->argument, slot % STAMP_SLOTS))) {
            put_item(env, key, store_item_type(item), number_in(item),
                     text_in(item), expire_ms);
        } else {
            delete_item(env, key);
        }
    }
}

void stamp_change(const struct stamp *stamp, const struct stamp_change *change,
                  struct command_env *env, struct buffer *reply)
{
    /* If the clocks of the voters disagree, count from the latest, so that no
     * session expires early. */
    uint64_t expire_ms = command_grant_ms(env) + STAMP_KEEP_MS;
    uint8_t space[KEY_MAX];
    struct bytes key = key_of(MARK_SESSION, stamp->session, 0, space);
    const struct store_item *session = find_session(env, stamp->session);

    if (change->kind == STAMP_OPEN) {
        if (!may_open(stamp, change->argument, env, reply)) {
            return;
        }
        /* The first format of snapshots cannot hold a session. */
        if (store_leave_old_format(env->store) != 0) {
            env->error = ERR_NOMEM;
            return;
        }
        put_item(env, key, STORE_STRING, stamp->epoch, change->argument,
                 expire_ms);
    } else if (session == NULL || number_in(session) > stamp->epoch) {
        reply_ended(stamp, reply);
        return;
    } else if (change->kind == STAMP_RENEW) {
        /* A write of an old epoch stays refused. */
        assert(stamp->epoch >= number_in(session));
        put_item(env, key, STORE_STRING, stamp->epoch, text_in(session),
                 expire_ms);
    } else {
        delete_item(env, key);
    }
    renew_slots(stamp, change, env, expire_ms);
    resp_simple(reply, "OK");
}

/* store_visit_cb */
static bool count_reply(void *ctx, struct store_item *item)
{
    struct stamp_session *session = ctx;

    session->n_replies += text_in(item).size > 0;
    return add_memory(&session->bytes, item);
}

bool stamp_next_session(struct store *store, struct stamp_session *at)
{
    uint8_t space[KEY_MAX];
    struct bytes after = key_of(MARK_SESSION, at->id, 0, space);
    const struct store_item *item =
        next_item(store, (struct bytes){space, 1}, after);
    struct byte_reader r;

    if (item == NULL) {
        return false;
    }
    r = byte_reader(store_item_key(item).data + 1, sizeof at->id);
    *at = (struct stamp_session){.id = byte_get_u64(&r),
                                 .expire_ms = store_item_expire_ms(item),
                                 .epoch = (uint32_t)number_in(item),
                                 .user = text_in(item)};
    (void)key_of(MARK_SLOT, at->id, 0, space);
    store_visit_prefix(store, STORE_TOKENS, (struct bytes){space, PREFIX_SIZE},
                       none, count_reply, at);
    return true;
}
