/* Large keys and values: the size of one key, and the notice before a large
 * step.
 *
 * A "large step" copies, fills or scans one block of memory, and cannot pause.
 * A request of a few bytes can cause one, as SETBIT with a high offset does. So
 * the code that is about to take the step gives its size, and the owner of the
 * store warns those who wait for this node. The notice changes no state.
 *
 * Thread: that of the store. */
#ifndef NODE_STORE_LARGE_H
#define NODE_STORE_LARGE_H

#include "node/store/store.h"

/* Fewer bytes take a few milliseconds at most. */
enum { STORE_LARGE_STEP_BYTES = 4 * 1024 * 1024 };

/* Call the store_pace_cb with the notice of a large step. Use store_expect. */
void store_announce(struct store *s, uint64_t n_bytes);

/* Call before a step of n_bytes, anywhere: it never pauses. s may be NULL. */
static inline void store_expect(struct store *s, uint64_t n_bytes)
{
    if (n_bytes >= STORE_LARGE_STEP_BYTES && s != NULL) {
        store_announce(s, n_bytes);
    }
}

/* For the store_pace_cb: the bytes of the step that this call announces, in
 * which case it must not pause. 0: the call comes from store_pace. */
uint64_t store_expected_bytes(const struct store *s);

/* For the files of this folder: store_item_write, with a notice if the value
 * moves to new memory. */
int large_write(struct store *s, struct store_item *item, size_t offset,
                struct bytes part, uint32_t refs_max);

/* As store_get_largest, for one key; zeros if it does not exist. */
struct store_largest store_get_largest_of(struct store *s, unsigned db,
                                          struct bytes key);

#endif
