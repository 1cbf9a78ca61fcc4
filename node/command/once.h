/* The arguments of ONCE: token [PX milliseconds] [command [argument ...]].
 *
 * ONCE runs a command at most once. Its reply is stored for keep_ms under a
 * token that the client chooses, and a retry with that token returns the stored
 * reply. */
#ifndef NODE_COMMAND_ONCE_H
#define NODE_COMMAND_ONCE_H

#include "node/command/command.h"
#include "node/command/user.h"

enum {
    ONCE_TOKEN_MAX = 128, /* bytes */
    ONCE_KEY_MAX = 1 + USER_NAME_MAX + ONCE_TOKEN_MAX,
    ONCE_KEEP_MS = 60 * 1000,
    ONCE_KEEP_MS_MAX = 24 * 3600 * 1000
};

struct once_call {
    struct bytes token; /* borrowed */
    uint64_t keep_ms;
    /* The index in argv of the wrapped command; equals argc if there is no
     * command. */
    uint32_t command_at;
};

/* False after writing an error reply. */
bool once_parse(uint32_t argc, const struct bytes *argv, struct once_call *out,
                struct buffer *reply);
/* Build the key under which a user's token is stored in STORE_TOKENS. The
 * result points into `space`. */
struct bytes once_key(struct bytes user, struct bytes token,
                      uint8_t space[ONCE_KEY_MAX]);
/* Delete the tokens of a user. May pause for heartbeats. Errors: ERR_NOMEM. */
int once_delete_all(struct store *store, struct bytes user);

#endif
