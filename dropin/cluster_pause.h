/* Stops the cluster of CONCORDKV_ENDPOINTS from acknowledging writes, so that
 * an export has all of them. The pause of a node ends when it restarts, so
 * call cluster_pause_check after the export.
 *
 * The functions run concordctl once for each endpoint. They block, fork, and
 * report on stderr. */
#ifndef DROPIN_CLUSTER_PAUSE_H
#define DROPIN_CLUSTER_PAUSE_H

#include "cli/verb/endpoint.h"
#include "util/err.h"

enum { CLUSTER_PAUSE_OPTIONS_MAX = 64 };

struct cluster_pause {
    struct endpoint_list endpoints;
    struct endpoint_login login;
    /* The caller may add options of concordctl for login and TLS; borrowed. */
    const char *options[CLUSTER_PAUSE_OPTIONS_MAX];
    size_t n_options;
    bool has_begun, was_paused;
};

/* Read the endpoints into p, which is zeroed. Errors: ERR_INVALID,
 * ERR_TOOBIG. */
int cluster_pause_init(struct cluster_pause *p, struct err_info *info);
/* Pause the writes of every endpoint, and disconnect its clients.
 * Errors: ERR_INVALID the endpoints are not all members of one cluster, or a
 * gateway that has served a client is connected; ERR_IO an endpoint has not
 * confirmed the pause. */
int cluster_pause_begin(struct cluster_pause *p, struct err_info *info);
/* Check that every member is still paused. Errors: as above. */
int cluster_pause_check(const struct cluster_pause *p, struct err_info *info);
/* End the pause, unless a node had one before. A failure is only reported. */
void cluster_pause_undo(const struct cluster_pause *p);

#endif
