/* Stores the feature level as one byte among the replicated settings. The
 * feature level is the newest release whose log entries all members can apply;
 * level n is release 0.n (level.h). */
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
    /* The store keeps the replies to some writes, to answer their retries. From
     * level 5 on, it leaves them out of the hash by which nodes compare their
     * data; store_begin_replies records that. */
    if (rc == 0 && !version_of_level(level)->hashes_replies) {
        rc = store_begin_replies(store);
    }
    /* From level 4 on, new large collections are "movable": the command MOVE
     * need not copy their elements. */
    return rc == 0 ? store_begin_movable(store) : rc;
}
