/* A peer query asks all other nodes to run a command, such as CLIENT LIST, on
 * their own clients, and collects the answers.
 *
 * A query is an operation (node/session/operation.h). Its command calls
 * peer_query_ask and gets each answer through a callback. The operation's poll
 * checks peer_query_is_over, and may then ask again. The asked node queues the
 * questions, and answers as many in each loop iteration as its work budget
 * allows.
 *
 * Failure cases:
 * - A peer disconnects: the query stops waiting for it.
 * - A peer does not answer within peers_timeout_ms: the query ends without
 *   it. Later queries still ask that peer, but do not wait for it until it has
 *   answered a question again.
 * - A peer has outdated subscribers (node/link/moves.h): PUBSUB omits its
 * answer.
 * - The answers exceed the memory for clients: peer_query_finish replies -BUSY.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_PEER_QUERY_H
#define NODE_CLIENT_PEER_QUERY_H

#include "node/client/peers.h"
#include "node/session/operation.h"

enum {
    PEER_QUERY_QUESTION_BYTES_MAX = 2 * 1024 * 1024,
    /* Questions of peers are dropped while this much is queued. */
    PEER_QUERY_QUEUE_BYTES_MAX = 32 * 1024 * 1024
};

struct peer_query;

/* Called with the answer of one peer; `answer` is borrowed. */
typedef void peer_query_take_cb(struct peer_query *v, struct bytes answer);
/* Write this node's answer to a command that a peer has sent. The arguments
 * have been checked. */
typedef void peer_query_answer_cb(struct core *s, const struct command *command,
                                  uint32_t argc, const struct bytes *argv,
                                  struct buffer *answer);

/* A command embeds this as the first member of the struct that it allocates
 * with operation_new. */
struct peer_query {
    struct operation operation;
    struct list_link
        link; /* in peer_query_list.open while answers are awaited */
    peer_query_take_cb *take;
    uint64_t id, until_ms;
    uint32_t awaited;
    bool lacks_memory;
};

/* The queries of this node, and the questions from its peers. */
struct peer_query_list {
    struct list open; /* queries, oldest first */
    /* Received from peers and not answered yet, oldest first. */
    struct list questions;
    uint64_t last_id, queue_bytes;
    uint64_t due_ms; /* when to answer the queued questions */
    /* Peers that have failed to answer in time; queries do not wait for
     * them. */
    uint32_t silent;
};

/* Send the request's command with these arguments to all peers. argv is
 * borrowed, and its encoded size must not exceed PEER_QUERY_QUESTION_BYTES_MAX.
 */
void peer_query_ask(struct peer_query *v, uint32_t argc,
                    const struct bytes *argv, peer_query_take_cb *take);
/* Whether all awaited peers have answered, or the time is up. Call it from the
 * operation's poll; if it returns false, another poll is scheduled. */
bool peer_query_is_over(struct peer_query *v);
/* Complete the request, like operation_done. If memory ran out for the answers,
 * the reply is replaced by -BUSY. */
void peer_query_finish(struct peer_query *v);
/* Stop waiting for answers. The operation's `cleanup` must call this. */
void peer_query_cleanup(struct operation *o);

void peer_query_init(struct core *s);

/* If listing the channels or clients of this node would block the loop, ask the
 * followers to extend their election timeout (replica_expect_stall) and return
 * true. */
bool peer_query_expect_stall(struct core *s);
void peer_query_close(struct core *s);
/* Handle a note with the topic PEERS_QUESTION or PEERS_ANSWER. */
void peer_query_note(struct core *s, unsigned slot,
                     const struct wire_message *m);
/* Drop all that is pending with the peer in this slot, because its connection
 * was opened or has closed. */
void peer_query_peer(struct core *s, unsigned slot);
/* Answer the queued questions of peers. Call it at peer_query_deadline_ms. */
void peer_query_timer(struct core *s, peer_query_answer_cb *answer);
uint64_t peer_query_deadline_ms(const struct core *s);

#endif
