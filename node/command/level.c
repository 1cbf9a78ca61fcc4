/* Stores the feature level as one byte among the replicated settings. */
#include "node/command/level.h"

#include "node/store/replies.h"

static const char key[] = "feature_level";

unsigned level_get(struct store *store)
{
    const struct store_item *item =
        store_get(store, STORE_SETTINGS, bytes_of(key));

    return item != NULL && store_item_value(item).size > 0
               ? store_item_value(item).data[0]
               : LEVEL_MIN;
}

int level_raise(struct store *store, uint8_t level)
{
    int rc;

    if (level <= level_get(store)) {
        return 0;
    }
    rc = store_set(store, STORE_SETTINGS, bytes_of(key),
                   (struct bytes){&level, 1}, STORE_STRING, 0);
    /* From level 5 on, the replies that are stored for retries are left out of
     * the hash by which nodes compare their data. */
    if (rc == 0 && !version_of_level(level)->hashes_replies) {
        rc = store_begin_replies(store);
    }
    /* From level 4 on, new collections use a layout in which MOVE need not copy
     * the elements. */
    return rc == 0 ? store_begin_movable(store) : rc;
}
