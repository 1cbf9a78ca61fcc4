/* Whether a store may have items of the type STORE_REPLY. Its snapshots then
 * need version 3, because release 0.4 computes another hash for such items.
 * Thread: that of the store. */
#ifndef NODE_STORE_REPLIES_H
#define NODE_STORE_REPLIES_H

#include "node/store/store.h"

bool store_omits_replies(struct store *s);
/* Make that true permanently. Errors: ERR_NOMEM. */
int store_begin_replies(struct store *s);

#endif
