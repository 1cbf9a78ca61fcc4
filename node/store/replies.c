/* An empty item of STORE_SETTINGS marks a store whose hash omits replies. */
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
