/* Stores the origin of a cluster; see origin.h. */
#include "node/command/origin.h"

enum { ID_AT = 4, ID_BYTES = 2 * sizeof(uint32_t) };

/* The key of a token (once_key) whose user has an empty name. */
static const uint8_t name[] = {0, 'o', 'r', 'i', 'g', 'i', 'n'};
static const struct bytes key = {name, sizeof name};
static const uint64_t never_ms = UINT64_C(253402300799000); /* year 9999 */

void origin_record_to_id(struct origin_record record, uint8_t *cluster_id)
{
    struct byte_writer w = byte_writer(cluster_id + ID_AT, ID_BYTES);

    byte_put_u32(&w, record.origin);
    byte_put_u32(&w, (uint32_t)(record.restored_ms / 1000));
}

struct origin_record origin_record_from_id(const uint8_t *cluster_id)
{
    struct byte_reader r = byte_reader(cluster_id + ID_AT, ID_BYTES);
    uint32_t origin = byte_get_u32(&r);

    return (struct origin_record){origin, byte_get_u32(&r) * UINT64_C(1000)};
}

struct origin_record origin_record_get(struct store *store,
                                       const uint8_t *cluster_id)
{
    const struct store_item *item = store_get(store, STORE_TOKENS, key);
    struct origin_record record = {origin_record_from_id(cluster_id).origin, 0};

    if (item != NULL) {
        struct bytes value = store_item_value(item);
        struct byte_reader r = byte_reader(value.data, value.size);

        record.origin = (uint32_t)byte_get_u64(&r);
        record.restored_ms = byte_get_u64(&r);
    }
    return record;
}

int origin_record_set(struct store *store, const uint8_t *cluster_id,
                      uint64_t now_ms)
{
    uint8_t value[2 * sizeof(uint64_t)];
    struct byte_writer w = byte_writer(value, sizeof value);

    byte_put_u64(&w, origin_record_get(store, cluster_id).origin);
    byte_put_u64(&w, now_ms);
    return store_set(store, STORE_TOKENS, key,
                     (struct bytes){value, sizeof value}, STORE_STRING,
                     never_ms);
}
