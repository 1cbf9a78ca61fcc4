/* Predicts which writes are polls; see polls.h. */
#include "node/leader/polls.h"

enum { POLL_BYTES_MAX = 16 * 1024 };

/* Commands with these flags always get a log entry: they have effects outside
 * the keys, or cannot run in a trial. */
#define NEEDS_ENTRY                                                            \
    (COMMAND_PUBLISHES | COMMAND_USERS | COMMAND_REVISES | COMMAND_IMPORTS |   \
     COMMAND_NO_TRIAL)

/* Whether a write has neither a script nor a token. */
static bool is_plain_write(const struct proposal *p)
{
    return (p->kind == PROPOSAL_COMMAND || p->kind == PROPOSAL_TRANSACTION) &&
           !p->needs_trial;
}

static uint16_t code_of(const struct proposal *p)
{
    return p->kind == PROPOSAL_COMMAND ? p->code : COMMAND_CODE_EXEC;
}

void polls_record(struct polls *polls, const struct proposal *p,
                  bool has_changed)
{
    if (is_plain_write(p)) {
        uint16_t *history = &polls->history[code_of(p)];

        *history = (uint16_t)(*history << 1 | !has_changed);
    }
}

enum write_state polls_predict(const struct polls *polls,
                               const struct proposal *p, uint32_t size)
{
    uint16_t history = is_plain_write(p) ? polls->history[code_of(p)] : 0;

    if (history == 0 || size > POLL_BYTES_MAX ||
        proposal_calls(p, NEEDS_ENTRY)) {
        return WRITE_READY;
    }
    return history == UINT16_MAX ? WRITE_LIKELY_POLL : WRITE_MAYBE_POLL;
}
