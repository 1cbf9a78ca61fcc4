/* Scripts and messages (sim_script.c). Part of sim.h. */
#ifndef TESTS_SIM_SIM_SCRIPT_H
#define TESTS_SIM_SIM_SCRIPT_H

#include "node/command/proposal.h"

struct session;
struct sim_client;
struct sim_node;
struct sim_op;

/* The subscriber at one node. */
struct sim_subscriber {
    struct session *session; /* NULL: none */
    bool is_confirmed;       /* it has got the reply to SUBSCRIBE */
    uint64_t commit;         /* known to any node when it sent that */
};

/* Perhaps send a plain command as a script. False: it was not sent. */
bool sim_script_submit(struct sim_client *c, const struct sim_op *op,
                       uint32_t argc, const struct bytes *argv);
/* An entry is applied for the first time on any node. */
void sim_script_applied(struct sim_node *n, const struct proposal *p,
                        uint64_t index);
/* A script is answered without an entry. */
void sim_script_unlogged(struct sim_node *n, const struct proposal *p,
                         bool is_applying);
/* The service has seen an entry applied; p may be NULL. */
void sim_subscriber_applied(struct sim_node *n, const struct proposal *p,
                            uint64_t index);
/* The service has seen a snapshot installed. */
void sim_subscriber_installed(struct sim_node *n);
void sim_subscriber_close(struct sim_node *n);

#endif
