/* Counts the coverage points of stored reads and of direct batches. The linker
 * passes the functions of these paths through this file. */
#include "gateway/logic/state.h"
#include "node/link/stored_read.h"
#include "tests/sim/sim.h"

struct request *__real_stored_read_submit(struct session *session,
                                          const struct command *c,
                                          uint32_t argc,
                                          const struct bytes *argv);
struct request *__wrap_stored_read_submit(struct session *session,
                                          const struct command *c,
                                          uint32_t argc,
                                          const struct bytes *argv);
struct request *__wrap_stored_read_submit(struct session *session,
                                          const struct command *c,
                                          uint32_t argc,
                                          const struct bytes *argv)
{
    struct request *r = __real_stored_read_submit(session, c, argc, argv);

    sim_cover_counts[SIM_COVER_gateway_read_stored] += r != NULL;
    return r;
}

void __real_request_read_instead(struct request *r);
void __wrap_request_read_instead(struct request *r);
void __wrap_request_read_instead(struct request *r)
{
    COVER(gateway_read_refused);
    __real_request_read_instead(r);
}

/* A read gets its stored reply if a later write has one too. */
void __real_recovery_resolve(struct caller *c);
void __wrap_recovery_resolve(struct caller *c);
void __wrap_recovery_resolve(struct caller *c)
{
    unsigned n_reads = 0;

    LIST_FOR_EACH (struct call, call, &c->queue.calls, link) {
        if (buffer_size(&call->stamp.stored) > 0 && call->is_write) {
            sim_cover_counts[SIM_COVER_gateway_read_recovered] += n_reads;
            n_reads = 0;
        } else {
            n_reads += buffer_size(&call->stamp.stored) > 0;
        }
    }
    __real_recovery_resolve(c);
}

void __real_attachment_confirm(struct caller *c);
void __wrap_attachment_confirm(struct caller *c);
void __wrap_attachment_confirm(struct caller *c)
{
    COVER(gateway_read_confirmed);
    __real_attachment_confirm(c);
}

bool __real_forward_split(struct core *s);
bool __wrap_forward_split(struct core *s);
bool __wrap_forward_split(struct core *s)
{
    COVER(gateway_direct_batch_split);
    return __real_forward_split(s);
}
