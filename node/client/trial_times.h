/* Sends the times of a trial's commands from the leader to the node of their
 * client, which records them (node/session/timing.h).
 *
 * A note leaves at the end of the trial, so it precedes the entries and replies
 * of its requests. For each request, its body has:
 *   u64 request id | u32 number of laps | each lap: u16 command, u32 time in us
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_TRIAL_TIMES_H
#define NODE_CLIENT_TRIAL_TIMES_H

#include "node/command/proposal.h"
#include "node/wire/wire.h"

struct core;

/* The note that is being collected. */
struct trial_times {
    uint64_t origin;
    struct buffer body;
};

/* As leader_events.tried. */
void trial_times_add(struct core *s, const struct proposal *request);
/* Handle a note with the topic PEERS_TRIAL_TIMES. */
void trial_times_note(struct core *s, unsigned slot,
                      const struct wire_message *m);
void trial_times_close(struct core *s);

#endif
