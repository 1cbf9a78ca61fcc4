/* Collections: the requests of clients (sim_collection_draw.c) and the check of
 * their replies (sim_collection.c). Part of sim.h. */
#ifndef TESTS_SIM_SIM_COLLECTION_H
#define TESTS_SIM_SIM_COLLECTION_H

#include "node/command/proposal.h"
#include "tests/sim/sim_model.h"

struct sim;
struct sim_client;
struct sim_node;
struct sim_op;

struct sim_collections {
    struct model model;
    struct buffer versions[MODEL_KEYS]; /* of each key, oldest first */
    struct buffer writes;               /* that were sent */
    struct buffer results;              /* of applied writes, in order */
    struct buffer early_replies;        /* that depend on the next entry */
    /* The commands that were drawn last: a line each, words after spaces. */
    struct buffer drawn;
    bool is_tree[MODEL_KEYS]; /* for coverage */
    bool was_reset;           /* lost writes may be applied again */
    int64_t n_values;
    uint64_t n_checked; /* replies to clients */
};

bool sim_is_collection(const struct sim_op *op);
/* Whether the clients of this run use a key of the model. */
bool sim_collection_is_used(const struct sim *sim, unsigned key);
/* A write must be submitted before the next one is drawn. */
struct sim_op sim_collection_draw(struct sim *sim);
void sim_collection_submit(struct sim_client *c, const struct sim_op *op);
enum { SIM_COLLECTION_ARGS_MAX = 142 };
/* Split the line of drawn commands at *offset, which moves on. Returns argc; 0
 * at the end. */
uint32_t sim_collection_next(const struct buffer *text, size_t *offset,
                             struct bytes argv[SIM_COLLECTION_ARGS_MAX]);
/* Add a command to the checksum that identifies a write. */
uint64_t sim_collection_sum(uint64_t sum, uint32_t argc,
                            const struct bytes *argv);

/* The drawn write, which has this checksum, is sent; returns its number. */
int64_t sim_collection_sent(struct sim *sim, uint64_t sum);
/* The last reply of an operation. False: it is an error of the cluster, not a
 * result of the command. */
bool sim_collection_answer(struct sim_client *c, const struct sim_op *op,
                           struct bytes reply);
/* The operation was refused, so it must never be applied. */
void sim_collection_failed(struct sim *sim, const struct sim_op *op);
/* An entry is applied for the first time on any node. p may be NULL. */
void sim_collection_applied(struct sim_node *n, const struct proposal *p,
                            const struct buffer *reply);
/* Check the structure of the store of a node, unless an entry is paused. */
void sim_collection_check_store(struct sim_node *n);
/* Continue with the state that is left after a loss or a restore. */
void sim_collections_restart(struct sim *sim, struct store *store);
void sim_collections_close(struct sim *sim);
/* Write the text of a name or value. */
void sim_collection_put_element(struct buffer *out, int64_t number);

#endif
