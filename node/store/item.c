/* Items of the store. */
#include "node/store/item.h"

#include <assert.h>
#include <string.h>

#include "node/store/head.h"
#include "node/store/place.h"
#include "util/err.h"
#include "util/slab.h"

enum {
    ITEM_HEAD = 8, /* the two size words */
    ITEM_EXPIRY = 8,
    ITEM_REVISION = 8
};
#define ITEM_HAS_EXPIRY 0x80000000u
#define ITEM_HAS_REVISION 0x40000000u
#define ITEM_KEY_MASK 0x00ffffffu
#define ITEM_KEY_HIGH 0x38000000u /* of the value word: key size bits 24-26 */
#define ITEM_SIZE_MAX 0x07ffffffu /* of a key or a value */

static void item_put_u32(uint8_t *p, uint32_t v)
{
    p[0] = (uint8_t)v;
    p[1] = (uint8_t)(v >> 8);
    p[2] = (uint8_t)(v >> 16);
    p[3] = (uint8_t)(v >> 24);
}

static uint32_t item_get_u32(const uint8_t *p)
{
    return (uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 |
           (uint32_t)p[3] << 24;
}

static uint32_t item_key_word(const struct store_item *item)
{
    return item_get_u32(item->body);
}

static uint32_t item_value_word(const struct store_item *item)
{
    return item_get_u32(item->body + 4);
}

static size_t item_key_offset(const struct store_item *item)
{
    return (item_value_word(item) & ITEM_HAS_EXPIRY) != 0
               ? ITEM_HEAD + ITEM_EXPIRY
               : ITEM_HEAD;
}

static inline size_t item_key_size(const struct store_item *item)
{
    return (item_key_word(item) & ITEM_KEY_MASK) |
           (item_value_word(item) & ITEM_KEY_HIGH) >> 3;
}

static inline size_t item_key_end(const struct store_item *item)
{
    return item_key_offset(item) + item_key_size(item);
}

static size_t item_value_size(const struct store_item *item)
{
    return item_value_word(item) & ITEM_SIZE_MAX;
}

/* Bytes of a value in the body. */
static size_t item_tail_size(size_t value_size)
{
    return value_size > STORE_ITEM_INLINE_MAX ? sizeof(struct value *)
                                              : value_size;
}

static inline size_t item_value_end(const struct store_item *item)
{
    return item_key_end(item) + item_tail_size(item_value_size(item));
}

static size_t item_revision_size(const struct store_item *item)
{
    return (item_value_word(item) & ITEM_HAS_REVISION) != 0 ? ITEM_REVISION : 0;
}

static size_t item_body_size(const struct store_item *item)
{
    return item_value_end(item) + item_revision_size(item);
}

uint64_t store_item_revision(const struct store_item *item)
{
    const uint8_t *at;

    if (item_revision_size(item) == 0) {
        return 0;
    }
    at = item->body + item_value_end(item);
    return item_get_u32(at) | (uint64_t)item_get_u32(at + 4) << 32;
}

bool store_item_is_large(const struct store_item *item)
{
    return item_value_size(item) > STORE_ITEM_INLINE_MAX;
}

struct value *item_get_large(const struct store_item *item)
{
    struct value *v;

    memcpy(&v, item->body + item_key_end(item), sizeof v);
    return v;
}

static void item_set_large(struct store_item *item, struct value *v)
{
    memcpy(item->body + item_key_end(item), &v, sizeof v);
}

/* Allocating complete steps of the allocator costs nothing, and allows small
 * changes of the value's size in place without storing the capacity. */
static size_t item_space(size_t body_size)
{
    return slab_space(sizeof(struct store_item) + body_size);
}

static void item_free(struct store_item *item)
{
    slab_free(item, item_space(item_body_size(item)));
}

static void item_fill_head(struct store_item *item, size_t key_size,
                           size_t value_size, uint8_t type, uint64_t expire_ms,
                           uint64_t revision)
{
    uint32_t flag = (expire_ms != 0 ? ITEM_HAS_EXPIRY : 0) |
                    (revision != 0 ? ITEM_HAS_REVISION : 0) |
                    ((uint32_t)key_size << 3 & ITEM_KEY_HIGH);

    item_put_u32(item->body,
                 ((uint32_t)key_size & ITEM_KEY_MASK) | (uint32_t)type << 24);
    item_put_u32(item->body + 4, (uint32_t)value_size | flag);
    if (expire_ms != 0) {
        item_put_u32(item->body + 8, (uint32_t)expire_ms);
        item_put_u32(item->body + 12, (uint32_t)(expire_ms >> 32));
    }
    if (revision != 0) {
        uint8_t *at = item->body + item_value_end(item);
        item_put_u32(at, (uint32_t)revision);
        item_put_u32(at + 4, (uint32_t)(revision >> 32));
    }
}

/* With a key, but no value yet. */
static struct store_item *item_alloc(struct bytes key, size_t value_size,
                                     uint8_t type, uint64_t expire_ms,
                                     uint32_t epoch, uint64_t revision)
{
    size_t at = expire_ms != 0 ? ITEM_HEAD + ITEM_EXPIRY : ITEM_HEAD;
    size_t size = at + key.size + item_tail_size(value_size) +
                  (revision != 0 ? ITEM_REVISION : 0);
    struct store_item *item =
        key.size <= ITEM_SIZE_MAX && value_size <= ITEM_SIZE_MAX
            ? slab_alloc(item_space(size))
            : NULL;

    if (item == NULL) {
        return NULL;
    }
    item->refs = 1;
    item->epoch = epoch;
    item_fill_head(item, key.size, value_size, type, expire_ms, revision);
    if (key.size > 0) {
        memcpy(item->body + at, key.data, key.size);
    }
    return item;
}

struct store_item *store_item_new(struct bytes key, struct bytes value,
                                  uint8_t type, uint64_t expire_ms,
                                  uint32_t epoch)
{
    return store_item_revised(key, value, type, expire_ms, epoch, 0);
}

struct store_item *store_item_blank(struct bytes key, size_t value_size,
                                    uint8_t type, uint32_t epoch)
{
    assert(value_size <= STORE_ITEM_INLINE_MAX);
    return item_alloc(key, value_size, type, 0, epoch, 0);
}

struct store_item *store_item_revised(struct bytes key, struct bytes value,
                                      uint8_t type, uint64_t expire_ms,
                                      uint32_t epoch, uint64_t revision)
{
    struct store_item *item =
        item_alloc(key, value.size, type, expire_ms, epoch, revision);

    if (item != NULL && store_item_is_large(item)) {
        struct value *large = value_new(value);
        if (large == NULL) {
            item_free(item);
            return NULL;
        }
        item_set_large(item, large);
    } else if (item != NULL && value.size > 0) {
        memcpy(item->body + item_key_end(item), value.data, value.size);
    }
    return item;
}

struct store_item *store_item_copy(struct bytes key,
                                   const struct store_item *from, uint8_t type,
                                   uint64_t expire_ms, uint32_t epoch,
                                   uint64_t revision)
{
    struct bytes value = store_item_value(from);
    struct store_item *item;

    if (!store_item_is_large(from)) {
        return store_item_revised(key, value, type, expire_ms, epoch, revision);
    }
    item = item_alloc(key, value.size, type, expire_ms, epoch, revision);
    if (item != NULL) {
        item_set_large(item, value_ref(item_get_large(from)));
    }
    return item;
}

struct store_item *store_item_extended(struct bytes old, size_t offset,
                                       struct bytes part)
{
    struct value *v = value_new(old.size > 0 ? old : bytes_of(""));
    struct store_item *item = NULL;

    assert(offset + part.size > STORE_ITEM_INLINE_MAX);
    if (v != NULL && value_write(&v, &old.size, offset, part, 1) == 0) {
        item = item_alloc(bytes_of(""), old.size, STORE_STRING, 0, 0, 0);
    }
    if (item != NULL) {
        item_set_large(item, v);
    } else if (v != NULL) {
        value_unref(v);
    }
    return item;
}

bool store_item_overwrite(struct store_item *item, struct bytes value,
                          uint8_t type, uint64_t expire_ms, uint64_t revision)
{
    size_t key_end = item_key_end(item);
    size_t key_size = item_key_size(item);
    bool has_expiry = item_key_offset(item) != ITEM_HEAD;
    bool large = store_item_is_large(item);

    if (has_expiry != (expire_ms != 0) ||
        large != (value.size > STORE_ITEM_INLINE_MAX) ||
        item_space(key_end + item_tail_size(value.size) +
                   (revision != 0 ? ITEM_REVISION : 0)) !=
            item_space(item_body_size(item))) {
        return false;
    }
    if (large) {
        if (!value_overwrite(item_get_large(item), item_value_size(item),
                             value)) {
            return false;
        }
    } else if (value.size > 0) {
        memmove(item->body + key_end, value.data, value.size);
    }
    item_fill_head(item, key_size, value.size, type, expire_ms, revision);
    return true;
}

int store_item_write(struct store_item *item, size_t offset, struct bytes part,
                     uint64_t revision, uint32_t refs_max)
{
    struct value *v = item_get_large(item);
    size_t size = item_value_size(item);
    int rc = value_write(&v, &size, offset, part, refs_max);

    if (rc == 0) {
        item_fill_head(item, item_key_size(item), size, store_item_type(item),
                       store_item_expire_ms(item), revision);
        item_set_large(item, v);
    }
    return rc;
}

void store_item_set_id(struct store_item *item, uint64_t id, uint32_t epoch)
{
    place_put_number(item->body + item_key_offset(item), id);
    item->epoch = epoch;
}

uint32_t store_item_refs(const struct store_item *item)
{
    /* Acquire: the accesses of another thread come before its release. */
    return __atomic_load_n(&item->refs, __ATOMIC_ACQUIRE);
}

bool store_item_shared(const struct store_item *item)
{
    return store_item_refs(item) != 1;
}

struct checksum128 item_hash_element(const uint8_t *body, size_t size)
{
    enum { ID_END = ITEM_HEAD + PLACE_NUMBER_SIZE };
    uint64_t id = place_get_number(body + ITEM_HEAD), sizes;
    struct checksum128 hash;

    if (!head_id_is_movable(id)) {
        return checksum128(body, size, 0);
    }
    memcpy(&sizes, body, sizeof sizes);
    hash = checksum128(body + ID_END, size - ID_END, le64toh(sizes));
    hash.high += id;
    return hash;
}

/* A record of a damaged file can have the type of an element without an id. */
static inline bool is_element(const struct store_item *item)
{
    uint8_t type = store_item_type(item);

    return type >= STORE_ELEMENT && type <= STORE_OWNED &&
           item_key_size(item) >= PLACE_NUMBER_SIZE &&
           (item_value_word(item) & (ITEM_HAS_EXPIRY | ITEM_HAS_REVISION)) == 0;
}

/* Of the first `size` bytes of the body. */
static inline struct checksum128 hash_body(const struct store_item *item,
                                           size_t size)
{
    return is_element(item)
               ? item_hash_element(item->body, size)
               : checksum128(item->body, size, store_item_revision(item));
}

/* A record of a damaged file can lack the number, which is then 0. */
static struct checksum128 hash_without_reply(const struct store_item *item,
                                             struct bytes value)
{
    struct byte_reader r = byte_reader(value.data, value.size);
    struct checksum128 hash =
        checksum128(item->body + ITEM_HEAD, item_key_end(item) - ITEM_HEAD,
                    byte_get_u64(&r));

    hash.high += item_key_word(item);
    return hash;
}

struct checksum128 store_item_hash(const struct store_item *item)
{
    struct checksum128 hash;

    if (store_item_type(item) == STORE_REPLY) {
        return hash_without_reply(item, store_item_value(item));
    }
    if (!store_item_is_large(item)) {
        return hash_body(item, item_value_end(item));
    }
    hash = hash_body(item, item_key_end(item));
    hash_add(&hash, item_get_large(item)->hash);
    return hash;
}

static int old_hash(const struct store_item *item, struct bytes value,
                    struct checksum128 *out)
{
    struct checksum_stream *stream = checksum_stream_new(0);

    if (stream == NULL) {
        return ERR_NOMEM;
    }
    checksum_stream_add(stream, item->body, item_key_end(item));
    checksum_stream_add(stream, value.data, value.size);
    *out = checksum_stream_128(stream);
    checksum_stream_free(stream);
    return 0;
}

int store_item_old_hash(const struct store_item *item, struct checksum128 *out)
{
    return old_hash(item, store_item_value(item), out);
}

int item_hash_record(struct bytes key, struct bytes value, uint8_t type,
                     uint64_t expire_ms, uint64_t revision,
                     struct checksum128 *hash, struct checksum128 *old)
{
    bool is_large = value.size > STORE_ITEM_INLINE_MAX;
    struct store_item *item =
        is_large ? item_alloc(key, value.size, type, expire_ms, 0, revision)
                 : store_item_revised(key, value, type, expire_ms, 0, revision);
    int rc = 0;

    if (item == NULL) {
        return ERR_NOMEM;
    }
    if (!is_large) {
        *hash = store_item_hash(item);
    } else if (type == STORE_REPLY) {
        *hash = hash_without_reply(item, value);
    } else {
        *hash = hash_body(item, item_key_end(item));
        hash_add(hash, value_hash(value));
    }
    if (old != NULL) {
        *old = *hash;
        rc = is_large ? old_hash(item, value, old) : 0;
    }
    item_free(item);
    return rc;
}

size_t store_item_bytes(const struct store_item *item)
{
    size_t size = item_value_size(item);

    return item_space(item_body_size(item)) +
           (store_item_is_large(item) ? value_space(size) : 0);
}

struct bytes store_item_key(const struct store_item *item)
{
    struct bytes key = {item->body + item_key_offset(item),
                        item_key_size(item)};
    return key;
}

struct bytes store_item_value(const struct store_item *item)
{
    struct bytes value = {item->body + item_key_end(item),
                          item_value_size(item)};

    if (store_item_is_large(item)) {
        value.data = item_get_large(item)->data;
    }
    return value;
}

uint8_t store_item_type(const struct store_item *item)
{
    return (uint8_t)(item_key_word(item) >> 24);
}

uint8_t store_item_kind(const struct store_item *item)
{
    return store_item_type(item) & (uint8_t)~STORE_TREE;
}

uint64_t store_item_expire_ms(const struct store_item *item)
{
    if (item_key_offset(item) == ITEM_HEAD) {
        return 0;
    }
    return item_get_u32(item->body + 8) |
           (uint64_t)item_get_u32(item->body + 12) << 32;
}

struct store_item *store_item_ref(struct store_item *item)
{
    uint32_t before = __atomic_fetch_add(&item->refs, 1, __ATOMIC_RELAXED);
    assert(before > 0 && before < UINT32_MAX);
    (void)before;
    return item;
}

void store_item_unref(struct store_item *item)
{
    uint32_t before = __atomic_fetch_sub(&item->refs, 1, __ATOMIC_ACQ_REL);
    assert(before > 0);
    if (before == 1) {
        if (store_item_is_large(item)) {
            value_unref(item_get_large(item));
        }
        item_free(item);
    }
}
