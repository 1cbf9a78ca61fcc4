/* The store keeps the replies to some writes, so that a retry gets the same
 * reply. An empty item in STORE_SETTINGS, the map of internal settings, records
 * that the checksum of the store's data omits the bytes of these replies. */
#include "node/store/replies.h"

static const char key[] = "omits_replies";

bool store_omits_replies(struct store *s)
{
    return store_get(s, STORE_SETTINGS, bytes_of(key)) != NULL;
}

int store_begin_replies(struct store *s)
{
    return store_set(s, STORE_SETTINGS, bytes_of(key), bytes_of(""),
                     STORE_STRING, 0);
}
