/* Commands on keys with values of any type. KEYS and RANDOMKEY are in keys.c,
 * SCAN is in scan.c, expiry in expire.c. */
#include "node/command/elements.h"
#include "node/resp/number.h"

/* ---- notifications ---- */

void command_notify_change(struct command_env *env, struct bytes key,
                           enum command_change change)
{
    const struct store_item *item;
    bool exists;

    if (!notify_is_wanted(env, NOTIFY_EXPIRED | NOTIFY_HASH | NOTIFY_GENERIC |
                                   NOTIFY_NEW)) {
        return;
    }
    item = store_get(env->store, env->db, key);
    exists = item != NULL && command_is_live(env, item);
    if (item != NULL && !exists) {
        notify_expired(env, key, store_item_expired(item, env->now_ms));
    }
    if (change == COMMAND_DELETES && exists) {
        command_notify(env, NOTIFY_GENERIC, "del", key);
    } else if (change == COMMAND_RECREATES ||
               (change == COMMAND_SETS && !exists)) {
        command_notify(env, NOTIFY_NEW, "new", key);
    }
}

bool command_set_string(struct command_env *env, struct bytes key,
                        struct bytes value, uint64_t expire_ms,
                        const char *event, struct buffer *reply)
{
    command_notify_change(env, key, COMMAND_SETS);
    command_notify(env, NOTIFY_STRING, event, key);
    return command_store(env, key, value, STORE_STRING, expire_ms, reply);
}

bool command_remove_key(struct command_env *env, struct bytes key,
                        struct buffer *reply)
{
    command_notify_change(env, key, COMMAND_DELETES);
    return command_delete(env, key, reply);
}

/* ---- commands ---- */

/* Includes expired keys that have not been deleted yet, as in Redis. */
void command_dbsize(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    struct store_keyspace keyspace;

    (void)argc;
    (void)argv;
    store_get_keyspace(env->store, env->db, env->now_ms, &keyspace);
    resp_integer(reply, (int64_t)keyspace.n_keys);
}

/* Also UNLINK. */
void command_del(struct command_env *env, uint32_t argc,
                 const struct bytes *argv, struct buffer *reply)
{
    int64_t n = 0;

    for (uint32_t i = 1; i < argc; i++) {
        store_pace(env->store, STORE_WORK_SEARCH);
        n += command_lookup(env, argv[i]) != NULL;
        if (!command_remove_key(env, argv[i], reply)) {
            return;
        }
    }
    resp_integer(reply, n);
}

void command_type(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    const struct store_item *item = command_lookup(env, argv[1]);

    (void)argc;
    resp_simple(reply,
                item == NULL ? "none" : store_type_name(store_item_type(item)));
}

/* Also TOUCH, as there is no time of last access. A key that is named twice
 * counts twice, as in Redis. */
void command_exists(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    int64_t n = 0;

    if (!command_may_look_up(env, argc - 1, reply)) {
        return;
    }
    for (uint32_t i = 1; i < argc; i++) {
        store_pace(env->store, STORE_WORK_SEARCH);
        n += command_lookup(env, argv[i]) != NULL;
    }
    resp_integer(reply, n);
}

bool command_check_flush(uint32_t argc, const struct bytes *argv,
                         struct buffer *reply)
{
    if (argc > 2 || (argc == 2 && !command_is(argv[1], "ASYNC") &&
                     !command_is(argv[1], "SYNC"))) {
        resp_error(reply, command_error_syntax);
        return false;
    }
    return true;
}

/* FLUSHALL and FLUSHDB. ASYNC and SYNC make no difference. */
void command_flush(struct command_env *env, uint32_t argc,
                   const struct bytes *argv, struct buffer *reply)
{
    (void)argc;
    if (command_is(argv[0], "FLUSHALL")) {
        store_clear_all(env->store);
    } else {
        store_clear(env->store, env->db);
    }
    resp_simple(reply, "OK");
}

static bool parse_swap(const struct bytes *argv, unsigned db[2],
                       struct buffer *reply)
{
    static const char *const errors[] = {"ERR invalid first DB index",
                                         "ERR invalid second DB index"};
    int64_t n;

    for (unsigned i = 0; i < 2; i++) {
        if (!number_parse(argv[1 + i], &n) || n < INT32_MIN || n > INT32_MAX) {
            resp_error(reply, errors[i]);
            return false;
        }
    }
    return command_parse_db(argv[1], &db[0], reply) &&
           command_parse_db(argv[2], &db[1], reply);
}

bool command_check_swapdb(uint32_t argc, const struct bytes *argv,
                          struct buffer *reply)
{
    unsigned db[2];

    (void)argc;
    return parse_swap(argv, db, reply);
}

void command_swapdb(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    unsigned db[2];

    (void)argc;
    if (parse_swap(argv, db, reply)) {
        store_swap(env->store, db[0], db[1]);
        resp_simple(reply, "OK");
    }
}

/* ---- RENAME, RENAMENX, COPY, MOVE: the expiry belongs to the value ---- */

/* Store the value of an item under another key of the selected database. from:
 * the database of the item. */
static bool copy_to(struct command_env *env, unsigned from,
                    const struct store_item *item, struct bytes key,
                    struct buffer *reply)
{
    uint8_t kind = store_item_kind(item);
    struct collection source, copy;

    if (!store_type_is_tree(store_item_type(item))) {
        command_notify_change(env, key, COMMAND_RECREATES);
        return command_copy_item(env, key, item, store_item_expire_ms(item),
                                 reply);
    }
    collection_open(&source, env->store, from, store_item_key(item), kind,
                    item);
    if (!command_may_add(env, source.count, collection_bytes(&source), reply)) {
        return false;
    }
    collection_create(&copy, env->store, env->db, key, kind);
    collection_copy(&copy, &source);
    copy.expire_ms = source.expire_ms;
    command_notify_change(env, key, COMMAND_RECREATES);
    return command_stored(env, collection_save(&copy), reply);
}

/* Move a key from another database to the selected one. The elements of a
 * movable collection stay where they are, and others are copied. */
static bool move_to(struct command_env *env, unsigned from,
                    const struct store_item *item, struct bytes key,
                    struct buffer *reply)
{
    struct collection c;

    if (!store_item_is_movable(item)) {
        return copy_to(env, from, item, key, reply) &&
               command_stored(env, store_delete(env->store, from, key), reply);
    }
    /* Entries of version 1 and 2 keep the limit that they had for the copy. */
    if (!command_since(env, LEVEL_4) &&
        store_type_is_tree(store_item_type(item))) {
        collection_open(&c, env->store, from, key, store_item_kind(item), item);
        if (!command_may_add(env, c.count, collection_bytes(&c), reply)) {
            return false;
        }
    }
    command_notify_change(env, key, COMMAND_RECREATES);
    return command_stored(env, store_move(env->store, from, env->db, key),
                          reply);
}

/* Returns 1 if the key was renamed; 0 if it was not, because the new name
 * exists; -1 after writing an error reply. */
static int rename_key(struct command_env *env, const struct bytes *argv,
                      bool replace, struct buffer *reply)
{
    const struct store_item *item = command_lookup(env, argv[1]);

    if (item == NULL) {
        resp_error(reply, "ERR no such key");
        return -1;
    }
    if (bytes_compare(argv[1], argv[2]) == 0) {
        return replace;
    }
    if (!replace && command_lookup(env, argv[2]) != NULL) {
        return 0;
    }
    command_notify_change(env, argv[2], COMMAND_RECREATES);
    command_notify(env, NOTIFY_GENERIC, "rename_from", argv[1]);
    command_notify(env, NOTIFY_GENERIC, "rename_to", argv[2]);
    return command_stored(
               env, store_rename(env->store, env->db, argv[1], argv[2]), reply)
               ? 1
               : -1;
}

void command_rename(struct command_env *env, uint32_t argc,
                    const struct bytes *argv, struct buffer *reply)
{
    (void)argc;
    if (rename_key(env, argv, true, reply) >= 0) {
        resp_simple(reply, "OK");
    }
}

void command_renamenx(struct command_env *env, uint32_t argc,
                      const struct bytes *argv, struct buffer *reply)
{
    int renamed = rename_key(env, argv, false, reply);

    (void)argc;
    if (renamed >= 0) {
        resp_integer(reply, renamed);
    }
}

static bool copy_parse(uint32_t argc, const struct bytes *argv, bool *replace,
                       unsigned *db, struct buffer *reply)
{
    *replace = false;
    for (uint32_t i = 3; i < argc; i++) {
        if (command_is(argv[i], "REPLACE")) {
            *replace = true;
        } else if (command_is(argv[i], "DB") && i + 1 < argc) {
            if (!command_parse_db(argv[++i], db, reply)) {
                return false;
            }
        } else {
            resp_error(reply, command_error_syntax);
            return false;
        }
    }
    return true;
}

bool command_check_copy(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    bool replace;
    unsigned db;

    return copy_parse(argc, argv, &replace, &db, reply);
}

/* Store the value of a key of the selected database as `to` in another one, or
 * in the same. Returns whether it was stored; if not, replies 0 or an error. */
static bool copy_to_db(struct command_env *env, struct bytes from, unsigned db,
                       struct bytes to, bool replace, bool moves,
                       struct buffer *reply)
{
    const struct store_item *item = command_lookup(env, from);
    unsigned selected = env->db;
    bool copied = false;

    if (db == selected && bytes_compare(from, to) == 0) {
        resp_error(reply, "ERR source and destination objects are the same");
        return false;
    }
    env->db = db;
    if (item == NULL || (!replace && command_lookup(env, to) != NULL)) {
        resp_integer(reply, 0);
    } else if (moves) {
        copied = move_to(env, selected, item, from, reply);
    } else {
        copied = command_may_process(env, store_item_value(item).size, reply) &&
                 copy_to(env, selected, item, to, reply);
    }
    if (copied && moves) {
        env->db = selected;
        command_notify(env, NOTIFY_GENERIC, "move_from", from);
        env->db = db;
    }
    if (copied) {
        command_notify(env, NOTIFY_GENERIC, moves ? "move_to" : "copy_to", to);
    }
    env->db = selected;
    return copied;
}

void command_copy(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    unsigned db = env->db;
    bool replace;

    if (copy_parse(argc, argv, &replace, &db, reply) &&
        copy_to_db(env, argv[1], db, argv[2], replace, false, reply)) {
        resp_integer(reply, 1);
    }
}

bool command_check_move(uint32_t argc, const struct bytes *argv,
                        struct buffer *reply)
{
    unsigned db;

    (void)argc;
    return command_parse_db(argv[2], &db, reply);
}

void command_move(struct command_env *env, uint32_t argc,
                  const struct bytes *argv, struct buffer *reply)
{
    unsigned db;

    (void)argc;
    if (command_parse_db(argv[2], &db, reply) &&
        copy_to_db(env, argv[1], db, argv[1], false, true, reply)) {
        resp_integer(reply, 1);
    }
}
