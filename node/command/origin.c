/* Stores the origin of a cluster; see origin.h. */
#include "node/command/origin.h"

#include "node/store/source.h"

/* The key of a token (once_key) whose user has an empty name. */
static const uint8_t name[] = {0, 'o', 'r', 'i', 'g', 'i', 'n'};
static const struct bytes key = {name, sizeof name};
static const uint64_t never_ms = UINT64_C(253402300799000); /* year 9999 */

struct origin_record origin_record_get(struct store *store)
{
    const struct store_item *item = store_get(store, STORE_TOKENS, key);
    struct origin_record record = {0, 0};

    if (item != NULL && store_source(store) != STORE_SOURCE_RESTORING) {
        struct bytes value = store_item_value(item);
        struct byte_reader r = byte_reader(value.data, value.size);

        record.cluster = byte_get_u64(&r);
        record.restored_ms = byte_get_u64(&r);
    }
    return record;
}

int origin_record_set(struct store *store, const uint8_t *cluster_id,
                      uint64_t now_ms)
{
    uint64_t origin = origin_record_get(store).cluster;
    struct byte_reader id = byte_reader(cluster_id, sizeof origin);
    uint8_t value[2 * sizeof(uint64_t)];
    struct byte_writer w = byte_writer(value, sizeof value);

    byte_put_u64(&w, origin != 0 ? origin : byte_get_u64(&id));
    byte_put_u64(&w, now_ms);
    return store_set(store, STORE_TOKENS, key,
                     (struct bytes){value, sizeof value}, STORE_STRING,
                     never_ms);
}
