/* Turns a key of a backup into commands; see online.h. */
#include "cli/backup/restore/online.h"

#include "cli/move/batch.h"
#include "node/command/dumped.h"
#include "node/resp/resp.h"

void online_put(struct buffer *out, unsigned argc, const char *name,
                struct bytes key)
{
    resp_array(out, argc);
    resp_text(out, name);
    resp_bulk(out, key.data, key.size);
}

void online_put_expiry(struct buffer *out, struct bytes key,
                       const struct store_item *item)
{
    if (store_item_expire_ms(item) == 0) {
        online_put(out, 2, "PERSIST", key);
    } else {
        online_put(out, 3, "PEXPIREAT", key);
        batch_put_number(out, store_item_expire_ms(item));
    }
}

bool online_put_key(struct online *o, const struct store_item *item,
                    struct buffer *out)
{
    struct bytes key = store_item_key(item), value = store_item_value(item);
    uint64_t expire_ms = store_item_expire_ms(item);
    bool replaces = o->move.in->options.replace;
    struct collection c;

    if (store_item_kind(item) == STORE_STRING) {
        online_put(out, (expire_ms != 0 ? 5U : 3U) + !replaces, "SET", key);
        resp_bulk(out, value.data, value.size);
        if (expire_ms != 0) {
            resp_text(out, "PXAT");
            batch_put_number(out, expire_ms);
        }
        if (!replaces) {
            resp_text(out, "NX");
        }
        return true;
    }
    collection_open(&c, o->state.store, o->db, key, store_item_kind(item),
                    item);
    /* RESTORE refuses the latest times that PEXPIREAT takes. */
    if (collection_bytes(&c) + c.count > COMMAND_SPOOL_PIECE_BYTES ||
        expire_ms > INT64_MAX / 2) {
        return false;
    }
    /* At time 0 nothing has expired; the cluster decides that. */
    struct command_env env = command_env_for(o->state.store, LEVEL_MAX, 0);
    env.db = o->db;
    online_put(out, 5U + replaces, "RESTORE", key);
    batch_put_number(out, expire_ms);
    command_run(command_by_code(COMMAND_CODE_DUMP), &env, 2,
                (struct bytes[]){bytes_of("DUMP"), key}, out);
    out->failed |= env.error != 0;
    resp_text(out, "ABSTTL");
    if (replaces) {
        resp_text(out, "REPLACE");
    }
    return true;
}

int online_spool_collection(struct online *o, const struct store_item *item)
{
    struct buffer dump = {0};
    struct collection c;

    collection_open(&c, o->state.store, o->db, store_item_key(item),
                    store_item_kind(item), item);
    (void)dumped_write(NULL, &c, &dump, 0);
    struct byte_reader from =
        byte_reader(buffer_data(&dump), buffer_size(&dump));
    struct rdb_reader reader = rdb_reader_of(&from);
    struct rdb_value value = {&reader,           UINT32_MAX, UINT32_MAX,
                              command_spool_add, &o->spool,  NULL};
    command_spool_begin(&o->spool, store_item_key(item), (enum rdb_kind)c.type);
    int rv =
        dump.failed ? ERR_NOMEM : rdb_value_read(&value, byte_get_u8(&from));
    buffer_close(&dump);
    if (rv != 0 || value.excess != NULL) {
        return move_fail(&o->move, EXIT_CODE_REFUSED,
                         "cannot encode a collection: %s",
                         rv != 0 ? err_text(rv) : value.excess);
    }
    rv = command_spool_end(&o->spool, &o->move.transfer.info);
    command_spool_rewind(&o->spool);
    return rv == 0 ? EXIT_CODE_OK : EXIT_CODE_REFUSED;
}
