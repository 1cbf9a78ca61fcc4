/* Builds the data for the trial of a script or a write with ONCE; see once.h.
 * The "fingerprint" is a checksum of the request, which detects a reused
 * token. */
#include "node/client/commands/once.h"

#include <ctype.h>
#include <stdlib.h>

#include "node/client/client.h"
#include "node/script/script.h"

struct proposal_trial *once_trial_new(struct session *session,
                                      const struct once_call *once)
{
    const struct bytes none = {NULL, 0};
    struct bytes texts[] = {
        access_rights(session) != NULL ? access_user_name(session) : none,
        once != NULL ? once->token : none};
    struct proposal_trial *t = malloc(sizeof *t + request_args_size(2, texts));
    struct bytes *copies;

    if (t == NULL) {
        session_kill(session);
        return NULL;
    }
    copies = (struct bytes *)(t + 1);
    request_copy_args(copies, 2, texts);
    /* The fingerprint starts from the database and the protocol version,
     * because a stored reply is valid only for the same two. */
    *t = (struct proposal_trial){
        copies[0], copies[1], once != NULL ? once->keep_ms : 0,
        2U * session->db + session->resp3, client_tracks_next(session)};
    return t;
}

static void add(struct proposal_trial *t, const void *data, size_t size)
{
    t->fingerprint = checksum(data, size, t->fingerprint);
}

/* EVAL is fingerprinted as the equivalent EVALSHA, because a client may send
 * the script's source in one try and its SHA-1 in another. */
void once_add_command(struct proposal_trial *t, const struct command *c,
                      uint32_t argc, const struct bytes *argv)
{
    bool has_source = c->code == COMMAND_CODE_EVAL;
    uint16_t code = has_source ? COMMAND_CODE_EVALSHA : c->code;
    const uint8_t head[] = {(uint8_t)code,         (uint8_t)(code >> 8),
                            (uint8_t)argc,         (uint8_t)(argc >> 8),
                            (uint8_t)(argc >> 16), (uint8_t)(argc >> 24)};
    char sha[SCRIPT_SHA_SIZE + 1];
    uint32_t first = 1;

    if (t->token.size == 0) {
        return;
    }
    add(t, head, sizeof head);
    if (has_source) {
        script_sha(argv[first++], sha);
    } else if (code == COMMAND_CODE_EVALSHA &&
               argv[1].size == SCRIPT_SHA_SIZE) {
        for (size_t i = 0; i < SCRIPT_SHA_SIZE; i++) {
            sha[i] = (char)tolower(argv[1].data[i]);
        }
        first++;
    }
    if (first > 1) {
        add(t, sha, SCRIPT_SHA_SIZE);
    }
    for (uint32_t i = first; i < argc; i++) {
        add(t, argv[i].data, argv[i].size);
    }
}
