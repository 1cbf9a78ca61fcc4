/* Asks all peers to run a command on their clients, and collects the answers.
 *
 * A survey is an operation. It calls survey_ask, gets each answer by its
 * callback, and is polled when survey_is_over. It may then ask again. A peer
 * queues the questions, and answers them within its step budget.
 *
 * Failure cases:
 * - A peer disconnects: it is no longer awaited.
 * - A peer does not answer within peers_patience_ms: the survey ends without
 *   it. Later ones still ask it, but do not wait until it has answered again.
 * - The answers exceed the memory for clients: survey_finish replies -BUSY.
 *
 * Thread: the loop. */
#ifndef NODE_CLIENT_SURVEY_H
#define NODE_CLIENT_SURVEY_H

#include "node/client/peers.h"
#include "node/session/operation.h"

enum {
    SURVEY_QUESTION_BYTES_MAX = 2 * 1024 * 1024,
    SURVEY_QUEUE_BYTES_MAX = 32 * 1024 * 1024 /* further ones are dropped */
};

struct survey;

/* Take the answer of one peer, which is borrowed. */
typedef void survey_take_cb(struct survey *v, struct bytes answer);
/* Answer a checked command for a peer. */
typedef void survey_answer_cb(struct core *s, const struct command *command,
                              uint32_t argc, const struct bytes *argv,
                              struct buffer *answer);

/* The first member of a struct from operation_new. */
struct survey {
    struct operation operation;
    struct list_link link; /* while `awaited` is not empty */
    survey_take_cb *take;
    uint64_t id, until_ms;
    uint32_t awaited;
    bool lacks_memory;
};

/* Of the node. */
struct survey_list {
    struct list open;      /* surveys, oldest first */
    struct list questions; /* of peers, oldest first */
    uint64_t last_id, queue_bytes;
    uint64_t due_ms; /* of the questions */
    uint32_t silent; /* peers that are not awaited */
};

/* Send the command of the request with these arguments, which are borrowed and
 * have at most SURVEY_QUESTION_BYTES_MAX when encoded. */
void survey_ask(struct survey *v, uint32_t argc, const struct bytes *argv,
                survey_take_cb *take);
/* For the poll. False: it is polled again. */
bool survey_is_over(struct survey *v);
/* As operation_done, but an error may replace the reply. */
void survey_finish(struct survey *v);
/* The cleanup of its operation must call this. */
void survey_cleanup(struct operation *o);

void survey_init(struct core *s);
void survey_close(struct core *s);
/* A PEERS_QUESTION or PEERS_ANSWER. */
void survey_note(struct core *s, unsigned slot, const struct wire_message *m);
/* The connection of this slot was opened or has closed. */
void survey_peer(struct core *s, unsigned slot);
/* Answer the questions of peers, at survey_deadline_ms. */
void survey_timer(struct core *s, survey_answer_cb *answer);
uint64_t survey_deadline_ms(const struct core *s);

#endif
