#include "node/session/holder.h"

#include "node/session/core.h"

/* The number of elements in a reply. A string counts as one; a null, a number
 * and an error count as none. */
static uint32_t count_elements(struct bytes reply)
{
    enum { DIGITS_MAX = 9 };
    uint32_t n = 0;

    if (reply.size < 2 || reply.data[1] == '-') {
        return 0;
    }
    if (reply.data[0] != '*' && reply.data[0] != '~' && reply.data[0] != '%') {
        return reply.data[0] == '$';
    }
    for (size_t i = 1;
         i < reply.size && i <= DIGITS_MAX && reply.data[i] != '\r'; i++) {
        n = 10 * n + (uint32_t)(reply.data[i] - '0');
    }
    return n;
}

/* Far below the memory limit, no write needs the reserve, so the reply does not
 * wait. */
bool holder_needs_entry(const struct request *r, struct bytes reply)
{
    struct oom_memory memory;

    if (r->session == NULL || count_elements(reply) == 0 ||
        (r->trial == NULL && r->command->code != COMMAND_CODE_EXEC)) {
        return false;
    }
    memory = replica_memory(r->core->replica);
    return oom_worker_keys(&memory) != NULL;
}

/* A request that also adds data has moved its job to another key, or is no pop
 * at all, like that of a rate limiter. */
void holder_applied(struct request *r, const struct proposal *p,
                    struct bytes reply)
{
    r->has_popped = p->kind != PROPOSAL_COMMAND && count_elements(reply) > 0 &&
                    proposal_calls(p, COMMAND_TAKES) &&
                    !proposal_calls(p, COMMAND_DENYOOM);
}

void holder_delivered(const struct request *r, struct bytes reply)
{
    if (r->has_popped ||
        (r->command != NULL && (r->command->flags & COMMAND_TAKES) != 0)) {
        uint32_t n = count_elements(reply);

        if (n > 0) {
            holder_grant(r->session, n);
        }
    }
}

void holder_grant(struct session *session, uint32_t n_elements)
{
    uint32_t n = session->n_holder_writes;

    n = n > HOLDER_WRITES ? n : HOLDER_WRITES;
    n = n < HOLDER_KEPT_WRITES ? n : HOLDER_KEPT_WRITES;
    session->n_holder_writes = n + HOLDER_ELEMENT_WRITES * n_elements;
}

bool holder_spend(struct session *session)
{
    if (session == NULL || session->n_holder_writes == 0) {
        return false;
    }
    session->n_holder_writes--;
    return true;
}
