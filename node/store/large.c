/* The notice before a large step; see large.h. */
#include "node/store/large.h"

#include "node/store/internal.h"
#include "util/number.h"

/* Work on more bytes than a value and its copy pauses in between. */
enum { STEP_BYTES_MAX = 2 * STORE_VALUE_MAX };

void store_announce(struct store *s, uint64_t n_bytes)
{
    if (s->pace != NULL) {
        s->expected_bytes = number_min(n_bytes, STEP_BYTES_MAX);
        s->pace(s->pace_ctx);
        s->expected_bytes = 0;
    }
}

uint64_t store_expected_bytes(const struct store *s)
{
    return s->expected_bytes;
}

int large_write(struct store *s, struct store_item *item, size_t offset,
                struct bytes part, uint32_t refs_max)
{
    size_t size = store_item_value(item).size;

    if (!value_stays(item_get_large(item), size,
                     number_max(size, offset + part.size), refs_max)) {
        store_expect(s, size);
    }
    return store_item_write(item, offset, part, s->change.revision, refs_max);
}
