/* Nodes as their clients see them: the service on a fake replica, with two
 * clients connected. Entries are applied, reads confirmed and frames delivered
 * when the test says so, and time passes only when it advances the clock:
 *
 *     struct node *n = open_leader(state);
 *     submit(n->a, "SET k v");
 *     expect(n->a, "");
 *     apply(n, 1);
 *     expect(n->a, OK);
 *
 * The functions carry no prefix, because the tests are dialogues. */
#ifndef TESTS_UNIT_NODE_SERVICE_SERVICE_FIXTURE_H
#define TESTS_UNIT_NODE_SERVICE_SERVICE_FIXTURE_H

#include "tests/unit/node/service/fake_replica.h"

#include <stdio.h>

#include "node/session/core.h"
#include "tests/lib/defaults.h"
#include "tests/unit/node/service/caller.h"

/* The default options with these changes: OPTIONS(with.redirect = true). */
#define OPTIONS(...) (with = defaults_service(), __VA_ARGS__, with)
extern struct service_options with;

enum { BEGIN_MS = 10000, TIMEOUT_MS = 1000 };

/* What the clocks of nodes show when they are opened. */
static const uint64_t CLOCK_MS = 1700000000000;

struct client {
    struct node *node;
    struct session *session; /* NULL: it has hung up */
    unsigned n_output;       /* how often it was notified of output */
    bool close_in_output;    /* hang up the next time */
};

struct node {
    struct node *next; /* that the test has opened */
    struct replica replica;
    struct service *service;
    struct replica_events events;
    uint64_t now_ms, random;
    uint64_t paused_ms; /* see node_io */
    uint64_t leader_ms; /* the leader's clock, as confirmed reads receive it */
    uint64_t queued_bytes; /* to each peer */
    char audit[1024];      /* the last audit line */
    unsigned n_audit;
    /* By the id of a peer: the frames that exchange_notes has seen. */
    unsigned n_exchanged[4];
    struct client *a, *b, clients[2];
};

/* ---- nodes ---- */

/* A test that opens nodes; they are closed after it, also when it fails. */
#define TEST(name) cmocka_unit_test_teardown(name, close_nodes)
int close_nodes(void **state);

/* Node 1, which leads in term 5, and node 2, which follows it. Requests have
 * TIMEOUT_MS. */
struct node *open_leader(void **state);
struct node *open_follower(void **state);
/* Node `id`, with these options; node 1 leads in term 5. */
struct node *open_node(void **state, uint64_t id,
                       struct service_options options);
/* Node `id` with a password, and two clients that have not logged in. */
struct node *open_with_password(void **state, uint64_t id,
                                const char *password);
/* Node `id` whose service has no replica before `attach`; its random sequence
 * begins at `random`. */
struct node *open_detached(void **state, uint64_t id, uint64_t random,
                           struct service_options options);
void attach(struct node *n);
/* Open a node whose store is still at LEVEL_MIN. Node 1 leads. */
struct node *open_below_level(void **state, uint64_t id);
/* What the replica reports of its term and leader; 0: it knows none. */
void changed(struct node *n, uint64_t term, uint64_t leader_id);
/* Another leads from now on, in the next term. */
void elect(struct node *n, uint64_t leader_id);
/* Let time go by, and run the timer if its time has come. */
void pass(struct node *n, uint64_t ms);
struct service_stats stats_of(const struct node *n);

/* ---- clients ---- */

void connect_client(struct node *n, struct client *c);
void hang_up(struct client *c);
/* A line as typed into an inline connection. Returns as session_submit. */
bool submit(struct client *c, const char *line);
/* Several lines, before anything else happens. */
#define pipeline(c, ...) submit_all(c, (const char *const[]){__VA_ARGS__, NULL})
void submit_all(struct client *c, const char *const *lines);
/* Lines that arrive in one read from the socket. */
#define together(c, ...)                                                       \
    (service_hold((c)->node->service), pipeline(c, __VA_ARGS__),               \
     service_release((c)->node->service))
/* The whole output is `want`. Consumes it. */
void expect(struct client *c, const char *want);
/* The output begins so; all of it is consumed. */
void expect_prefix(struct client *c, const char *want);
/* The output has this in it; nothing is consumed. */
void assert_shows(const struct client *c, const char *text);
/* Submit a line that is answered at once. */
void say(struct client *c, const char *line, const char *want);
/* Submit a line and do all that can be done (settle). */
void run(struct client *c, const char *line, const char *want);

/* MULTI and a first command, which is queued. */
void multi(struct client *c, const char *line);

/* ---- entries and reads ---- */

/* Apply the next entries that were proposed here. */
void apply(struct node *n, unsigned n_entries);
/* Another node applies entry i that `leader` has proposed. */
void apply_of(struct node *n, const struct node *leader, unsigned i);
/* The entry that frame i forwards to the leader is applied here. */
void apply_forwarded(struct node *n, unsigned i, uint64_t term);
/* An entry without a command: the barrier at the start of a term. */
void apply_barrier(struct node *n, uint64_t term);
/* The proposal that entry i is; to be cleared. */
void decode_entry(const struct node *n, unsigned i, struct proposal *out);
/* Answer the next read. */
void confirm(struct node *n, int status);
/* Apply and confirm until there is nothing left. */
void settle(struct node *n);

/* ---- frames ---- */

/* Frame i, or the newest, which went to `to`. */
const struct wire_message *frame(const struct node *n, unsigned i, uint64_t to,
                                 enum wire_type type);
const struct wire_message *last_frame(const struct node *n, uint64_t to,
                                      enum wire_type type);
/* The request id of frame i, a write that was forwarded to node 1. */
uint64_t frame_id(const struct node *n, unsigned i);
/* How many frames of this type the node has sent. */
unsigned count_frames(const struct node *n, enum wire_type type);
/* Deliver frame i of one node to another. */
void deliver(const struct node *from, unsigned i, struct node *to);
/* Connect two nodes, and exchange their notes. */
void meet(struct node *one, struct node *other);
/* Run the timers that are due and deliver notes, until there are no more. */
void exchange_notes(struct node *one, struct node *other);
/* A message that the test has made. */
void receive(struct node *n, const struct wire_message *m);
/* The leader's answer to a forwarded write. */
void answer(struct node *n, uint64_t id, uint64_t term, int status,
            const char *reply);

/* ---- replies ---- */

#define OK "+OK\r\n"
#define PONG "+PONG\r\n"
#define QUEUED "+QUEUED\r\n"
#define NONE "$-1\r\n"
#define EXECUTED "*1\r\n+OK\r\n" /* EXEC of one write */
#define BROKEN "*-1\r\n"         /* EXEC of a watch that has noticed */
#define ABORTED                                                                \
    "-EXECABORT Transaction discarded because of previous errors.\r\n"

/* ---- failures name the line of the test (caller.h) ---- */

#ifndef IN_FIXTURE
#define open_leader(...) FROM_HERE(open_leader(__VA_ARGS__))
#define open_follower(...) FROM_HERE(open_follower(__VA_ARGS__))
#define open_node(...) FROM_HERE(open_node(__VA_ARGS__))
#define open_with_password(...) FROM_HERE(open_with_password(__VA_ARGS__))
#define open_detached(...) FROM_HERE(open_detached(__VA_ARGS__))
#define attach(...) FROM_HERE(attach(__VA_ARGS__))
#define open_below_level(...) FROM_HERE(open_below_level(__VA_ARGS__))
#define connect_client(...) FROM_HERE(connect_client(__VA_ARGS__))
#define expect(...) FROM_HERE(expect(__VA_ARGS__))
#define expect_prefix(...) FROM_HERE(expect_prefix(__VA_ARGS__))
#define assert_shows(...) FROM_HERE(assert_shows(__VA_ARGS__))
#define say(...) FROM_HERE(say(__VA_ARGS__))
#define run(...) FROM_HERE(run(__VA_ARGS__))
#define multi(...) FROM_HERE(multi(__VA_ARGS__))
#define apply(...) FROM_HERE(apply(__VA_ARGS__))
#define apply_of(...) FROM_HERE(apply_of(__VA_ARGS__))
#define apply_forwarded(...) FROM_HERE(apply_forwarded(__VA_ARGS__))
#define decode_entry(...) FROM_HERE(decode_entry(__VA_ARGS__))
#define confirm(...) FROM_HERE(confirm(__VA_ARGS__))
#define settle(...) FROM_HERE(settle(__VA_ARGS__))
#define frame(...) FROM_HERE(frame(__VA_ARGS__))
#define last_frame(...) FROM_HERE(last_frame(__VA_ARGS__))
#define frame_id(...) FROM_HERE(frame_id(__VA_ARGS__))
#define deliver(...) FROM_HERE(deliver(__VA_ARGS__))
#define meet(...) FROM_HERE(meet(__VA_ARGS__))
#define exchange_notes(...) FROM_HERE(exchange_notes(__VA_ARGS__))
#endif

#endif
