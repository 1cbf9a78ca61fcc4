/* A question is a command that any node accepts but only the leader executes.
 *
 * The command calls question_new and question_start, then question_ask from its
 * `poll`. The leader of each term is asked once, unless the kind repeats the
 * question or the leader has answered. A leader executes only questions for its
 * current term. If this node leads, the same steps run without messages.
 *
 * A question or its answer can be lost. The command decides what to reply when
 * question_is_late.
 *
 * Thread: the loop. */
#ifndef NODE_ADMIN_QUESTION_H
#define NODE_ADMIN_QUESTION_H

#include "node/session/core.h"

/* A command embeds this as the first member of its own state, if it has any. */
struct question {
    struct operation operation;
    const struct question_kind *kind;
    struct wire_question sent;
    uint64_t asked; /* the leader whose answer is awaited; 0: none */
    uint64_t asked_ms, deadline_ms;
};

struct question_kind {
    enum wire_type type, answer_type;
    operation_poll_cb poll;
    /* As leader, execute the question of node `from`. The result and the
     * message of info are the answer. */
    int (*execute)(struct core *s, uint64_t from, const struct wire_question *q,
                   struct err_info *info);
    /* Take an answer other than ERR_NOTLEADER; text is escaped and borrowed.
     * Unless this ends the operation, the next poll asks again. */
    void (*answered)(struct question *q, int status, const char *text);
    /* Ask the same leader again after this time without an answer; 0: never. */
    unsigned repeat_ms;
    bool omits_success; /* send no answer for the status 0 */
};

struct question_ids {
    uint64_t last;
};

void question_init(struct core *s);
/* As operation_new, for a struct that begins with a struct question. */
void *question_new(struct request *r, size_t size,
                   const struct question_kind *kind, unsigned timeout_ms);
/* Poll q for the first time. The text of the arguments is retained. */
void question_start(struct question *q, struct wire_question arguments);
/* Whether the time limit has passed, or this node stops. */
bool question_is_late(const struct question *q);
/* Ask the leader if that is due, and schedule the next poll. If this node
 * leads, the answer can end the operation before the call returns. */
void question_ask(struct question *q);
/* Handle a peer's question or answer of this kind. */
void question_receive(struct core *s, const struct question_kind *kind,
                      const struct wire_message *m);
/* Give an answer to node `to`, which may be this one. */
void question_answer(struct core *s, const struct question_kind *kind,
                     uint64_t to, const struct wire_question *answer);

#endif
