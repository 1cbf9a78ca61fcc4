/* What `concordctl doctor` and its checks share. */
#ifndef CLI_CLUSTER_DOCTOR_PRIVATE_H
#define CLI_CLUSTER_DOCTOR_PRIVATE_H

#include "cli/cluster/conn.h"
#include "cli/cluster/explain.h"
#include "cli/cluster/judge.h"
#include "cli/output/json_write.h"
#include "cli/verb/verb.h"

/* The same threshold as in monitoring/alerts.yml. */
enum { DOCTOR_MEMORY_PERCENT_MAX = 80 };

/* Containers have addresses of their own, but the boot id of their machine. */
struct doctor_machine {
    char boot_id[INFO_TEXT_MAX];
    unsigned n_nodes;
    double memory_bytes, data_bytes_max;
};

/* A finding of the text, which is printed once for all of its nodes. */
struct doctor_line {
    const char *check;
    char problem[3 * ERR_MESSAGE_MAX], advice[3 * ERR_MESSAGE_MAX];
    bool is_of_node[2 * ENDPOINT_LIST_MAX]; /* by index in the view */
};

struct doctor {
    const struct invocation *in;
    struct cluster_view view;
    struct verdict verdict;
    struct json_writer writer;
    unsigned n_findings;
    struct doctor_line *lines; /* owned */
    size_t n_lines, lines_capacity;
    const char *check;               /* its name */
    const struct cluster_node *node; /* being checked; NULL: the cluster */
    redisReply *info, *config;       /* of that node */
    uint64_t ca_expiry_s; /* of its connection; see conn_ca_expiry_s */
    bool is_dropin_node;  /* concordkv-dropin started that node */
    /* The node with which the others are compared; the leader, if possible. */
    const struct cluster_node *first;
    redisReply *first_config;
    double first_secret_id;              /* 0: unknown */
    double backup_time, log_backup_time; /* the latest of all nodes */
    /* A continuous backup has contacted a node in the last 10 minutes. */
    bool has_log_backup;
    bool is_backup_doubtful;
    /* Facts that may be intended, and so are no findings; NULL: none. */
    const char *backup_note, *gateway_note;
    /* The field changed_options of INFO, by index in the view. */
    char changed_options[2 * ENDPOINT_LIST_MAX][4 * INFO_TEXT_MAX];
    struct doctor_machine machines[ENDPOINT_LIST_MAX];
};

/* ---- doctor.c ---- */

/* Report a finding of d->check about d->node. */
void doctor_report(struct doctor *d, const char *advice, const char *format,
                   ...) __attribute__((format(printf, 3, 4)));
/* Ask the node for a string or an array of strings; the caller frees the reply.
 * Returns NULL after a finding. */
redisReply *doctor_ask(struct doctor *d, int type, int n_args,
                       const char **args);

/* ---- doctor_checks.c ---- */

/* Check d->node, whose `info` and `config` are set. */
void doctor_check_node(struct doctor *d);
/* Judge the times of backups that doctor_check_node has collected. */
void doctor_check_backup(struct doctor *d);

#endif
