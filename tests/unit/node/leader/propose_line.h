/* Proposes a command, as it is typed, to a replica. */
#ifndef TESTS_UNIT_NODE_LEADER_PROPOSE_LINE_H
#define TESTS_UNIT_NODE_LEADER_PROPOSE_LINE_H

#include "node/leader/private.h"
#include "tests/lib/line.h"
#include "util/block.h"

/* EVAL needs a trial. Returns as leader_propose. */
static inline int propose_line_of(struct leader *leader, uint64_t origin,
                                  uint64_t id, const char *text,
                                  uint64_t clock_ms)
{
    struct proposal p = {.kind = PROPOSAL_COMMAND,
                         .origin = origin,
                         .request_id = id,
                         .clock_ms = clock_ms};
    struct line l;
    uint32_t size;
    void *block;
    int rv;
    line_parse(&l, text);
    p.code = command_find(l.argv[0])->code;
    p.needs_trial = p.code == COMMAND_CODE_EVAL;
    p.argc = l.argc;
    p.argv = (struct bytes *)(uintptr_t)l.argv;
    block = proposal_encode(&p, &size);
    rv = leader_propose(leader, replica_term(leader->replica), block, size);
    block_unref(block);
    line_clear(&l);
    return rv;
}

/* The same for a client of node 1. */
static inline int propose_line(struct leader *leader, const char *text,
                               uint64_t clock_ms)
{
    static uint64_t id;
    return propose_line_of(leader, 1, ++id, text, clock_ms);
}

#endif
