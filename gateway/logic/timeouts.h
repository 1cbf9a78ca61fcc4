/* Learns the timeouts of the clients during an outage, and delays the writes
 * that are about to reach one.
 *
 * A write that is sent just before its client times out runs, and so does the
 * client's retry. A Redis that is down has no such writes, because none waits.
 * So a write that has waited about as long as one whose client timed out waits
 * a little longer. By then its client has left, or has a longer timeout. */
#ifndef GATEWAY_LOGIC_TIMEOUTS_H
#define GATEWAY_LOGIC_TIMEOUTS_H

#include "gateway/logic/call.h"

enum { N_TIMEOUTS = 8 };

struct timeout {
    uint64_t ms, until_ms; /* its length; when it no longer counts */
};

/* A client has closed its connection after waiting this long in an outage. */
void timeouts_note(struct gateway *g, uint64_t waited_ms);
/* For how long after the last tick a write must not be sent; usually 0. */
uint64_t timeouts_delay_ms(const struct gateway *g, const struct call *call);

#endif
