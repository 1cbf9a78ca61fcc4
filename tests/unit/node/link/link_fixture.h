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

#endif
