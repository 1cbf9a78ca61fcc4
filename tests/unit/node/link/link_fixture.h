/* Plays a gateway with one client, on client `a` of the service's fixture. */
#ifndef TESTS_UNIT_NODE_LINK_LINK_FIXTURE_H
#define TESTS_UNIT_NODE_LINK_LINK_FIXTURE_H

#include "node/link/link.h"
#include "tests/unit/node/service/service_fixture.h"

enum { SESSION = 77, CLIENT = 9, MIB = 1024 * 1024 };

/* All frames since open_link, in RESP. The test program closes it. */
extern struct buffer sent;
extern uint64_t last_sequence;

/* The put functions each send one frame. Only put_kind also settles the node.
 */
void put(struct client *c, struct link_head head, const char *words);
void put_request(struct node *n, const char *command);
void put_write(struct node *n, uint16_t slot, const char *command);
void put_kind(struct node *n, enum link_up_kind kind, uint64_t number,
              const char *words);
void put_ping(struct client *c, uint64_t settled);
/* slots: a word with one bit for each slot in use. */
void put_change(struct client *c, uint64_t session, uint16_t change,
                const char *slots);
/* Consume the output through the first frame of this kind, whose bytes must
 * begin with `want`. */
void expect_frame(struct client *c, enum link_down_kind kind, const char *want);
/* Confirm the reads, and run the requests that have waited for them. */
void confirm_all(struct node *n);
/* Open a session and a client. On a follower, frame 0 opens the session. */
struct node *open_link(struct node *n);
/* Store this many MiB of replies, in the slots from `slot` on. */
void fill_slots(struct node *n, uint16_t slot, unsigned n_mib);

/* ---- failures name the line of the test (caller.h) ---- */

#ifndef IN_FIXTURE
#define put(...) FROM_HERE(put(__VA_ARGS__))
#define put_request(...) FROM_HERE(put_request(__VA_ARGS__))
#define put_write(...) FROM_HERE(put_write(__VA_ARGS__))
#define put_kind(...) FROM_HERE(put_kind(__VA_ARGS__))
#define put_ping(...) FROM_HERE(put_ping(__VA_ARGS__))
#define put_change(...) FROM_HERE(put_change(__VA_ARGS__))
#define expect_frame(...) FROM_HERE(expect_frame(__VA_ARGS__))
#define confirm_all(...) FROM_HERE(confirm_all(__VA_ARGS__))
#define fill_slots(...) FROM_HERE(fill_slots(__VA_ARGS__))
#define open_link(...) FROM_HERE(open_link(__VA_ARGS__))
#endif

#endif
