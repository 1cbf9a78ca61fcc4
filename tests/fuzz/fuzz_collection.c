/* Fuzzes the decoders of packed collections and of heads, whose bytes come from
 * snapshots. The first byte is the type, and the rest is the value. Whatever
 * they hold, nothing outside it is read. */
#include <assert.h>

#include "node/store/collection.h"
#include "tests/fuzz/fuzz.h"

static void assert_inside(struct bytes part, struct bytes value)
{
    assert(part.size == 0 ||
           (part.data >= value.data &&
            part.data + part.size <= value.data + value.size));
}

static void check_head(uint8_t type, struct bytes value)
{
    uint8_t space[HEAD_SIZE_MAX];
    struct head head;

    if (head_decode(type, value, &head)) {
        assert(bytes_compare(head_encode(type, &head, space), value) == 0);
    }
}

static void check_packed(uint8_t type, struct bytes value)
{
    struct packed p = {type, value, NULL};
    struct element added = {{value.data, type != STORE_LIST},
                            {value.data, type == STORE_SET ? 0 : 8}};
    struct packed_iter it;
    struct packed_at at;
    struct element e;

    for (unsigned reverse = 0; reverse < 2 && packed_count(&p) > 0; reverse++) {
        packed_seek(&it, &p, reverse != 0 ? packed_count(&p) - 1 : 0);
        for (unsigned i = 0; i < packed_count(&p); i++) {
            packed_next(&it, &p, reverse != 0, &e);
            assert_inside(e.name, value);
            assert_inside(e.value, value);
        }
    }
    if (value.size >= 8 && packed_fits(&p, NULL, &added)) {
        if (type == STORE_ZSET) {
            packed_find_sorted(&p, &added, &at);
        } else {
            (void)packed_find(&p, added.name, &at);
        }
        assert(packed_splice(&p, &at, 0, &added) == 0);
        assert(packed_find(&p, added.name, &at));
        assert(packed_splice(&p, &at, 1, NULL) == 0);
    }
    packed_clear(&p);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0) {
        struct bytes value = {data + 1, size - 1};
        check_head(data[0], value);
        check_packed((uint8_t)(STORE_HASH + (data[0] + 3U) % 4), value);
    }
    return 0;
}
