/* One command to every endpoint, for what concerns a node and not the cluster.
 *
 *     static struct fanout f;  (large)
 *     fanout_call(&f, in, kind, type, args, n_args);
 *     for each i < f.n_answers: f.answers[i].reply, NULL on failure
 *     return fanout_finish(&f); */
#ifndef CLI_CLUSTER_FANOUT_H
#define CLI_CLUSTER_FANOUT_H

#include "cli/cluster/client.h"
#include "cli/verb/verb.h"

struct answer {
    struct endpoint endpoint;
    redisReply *reply;
    int64_t at_us; /* when it arrived */
    int code;
    struct err_info error;
};

struct fanout {
    struct answer answers[ENDPOINT_LIST_MAX];
    size_t n_answers;
};

/* Send the command to each endpoint of the invocation, one after another. A
 * reply of another type is a failure. Returns how many succeeded. */
size_t fanout_call(struct fanout *f, const struct invocation *in,
                   enum client_kind kind, int type, const char **args,
                   int n_args);
/* The same for a->endpoint alone; the rest of *a must be zero. */
void fanout_call_one(struct answer *a, const struct request *command,
                     enum client_kind kind, int type, int64_t deadline_ms);
void fanout_free(struct fanout *f);
/* Warn of each member of the cluster that is none of the endpoints, unless the
 * command line has chosen them. Only the endpoints that have replied are asked
 * for the members. */
void fanout_name_left_out(const struct fanout *f, const struct invocation *in);
/* Report failures, free the replies and flush stdout. Returns the highest exit
 * code. */
int fanout_finish(struct fanout *f);

#endif
