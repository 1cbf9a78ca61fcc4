/* Whether a store may have items of the type STORE_REPLY: replies that are
 * stored for retries of a write, and whose bytes the checksum of the data
 * omits. The store's snapshots then need format version 3, because version 2
 * hashes all bytes. Thread: that of the store. */
#ifndef NODE_STORE_REPLIES_H
#define NODE_STORE_REPLIES_H

#include "node/store/store.h"

bool store_omits_replies(struct store *s);
/* Make store_omits_replies true permanently. Errors: ERR_NOMEM. */
int store_begin_replies(struct store *s);

#endif
