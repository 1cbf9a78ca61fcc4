/* A cluster of processes on this machine, and its directory:
 *
 *   <dir>/cluster.conf    its configuration, for later starts
 *   <dir>/lock            excludes concurrent `concordctl local`
 *   <dir>/password-file   a link to its password (password.h)
 *   <dir>/node-<n>/data   --data-dir of the node
 *   <dir>/node-<n>/log    its stderr and stdout, appended
 *   <dir>/node-<n>/pid    its process (process.h)
 *   <dir>/gateway/        see gateway.h
 *
 * All nodes listen on LOCAL_HOST only. Node n has client port client_port +
 * n - 1; its other ports are counted likewise. */
#ifndef CLI_LOCAL_LOCAL_H
#define CLI_LOCAL_LOCAL_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "cli/verb/endpoint.h"
#include "cli/local/process.h"

#define LOCAL_HOST "127.0.0.1"

enum {
    LOCAL_GATEWAY = 0, /* in place of the number of a node */
    LOCAL_PATH_MAX = 1024,
    LOCAL_NODES_MAX = 64,
    LOCAL_EXTRA_MAX = 64,
    LOCAL_EXTRA_BYTES_MAX = 512,
    LOCAL_FORMAT_VERSION = 1
};

struct local_config {
    uint64_t n_nodes;
    uint64_t client_port; /* of node 1 */
    uint64_t peer_port;
    uint64_t http_port, sentinel_port, gateway_port; /* 0: none */
    char binary[LOCAL_PATH_MAX];                     /* the concordkv program */
    char extra[LOCAL_EXTRA_MAX]
              [LOCAL_EXTRA_BYTES_MAX]; /* options of all nodes */
    size_t n_extra;
};

struct local {
    char dir[LOCAL_PATH_MAX]; /* absolute */
    struct local_config config;
    struct file *lock; /* NULL: not locked */
};

/* The text of cluster.conf: lines "name value". Errors: ERR_VERSION,
 * ERR_CORRUPT (also for an unknown name). Pure. */
void local_config_print(const struct local_config *c, FILE *out);
int local_config_parse(struct local_config *c, const char *text,
                       struct err_info *info);

/* Set l->dir to dir, or to the default if NULL. Errors: ERR_INVALID,
 * ERR_TOOBIG.
 */
int local_init(struct local *l, const char *dir, struct err_info *info);
/* Read cluster.conf. Errors: ERR_NOTFOUND if there is no cluster, ERR_CORRUPT,
 * ERR_VERSION, ERR_IO. */
int local_load(struct local *l, struct err_info *info);
/* Create the directories and cluster.conf. Errors: ERR_IO. */
int local_create(struct local *l, struct err_info *info);
/* Errors: ERR_LOCKED, ERR_IO. */
int local_lock(struct local *l, struct err_info *info);
void local_unlock(struct local *l);

struct endpoint local_endpoint(const struct local *l, uint64_t node);
void local_endpoints(const struct local *l, struct endpoint_list *out);
/* "node <n>" or "the gateway"; valid until the next call. */
const char *local_name(uint64_t node);
/* <dir>/<name>; out has LOCAL_PATH_MAX + 64 bytes; returns out. */
char *local_file(const struct local *l, const char *name, char *out);
/* <dir>/node-<n>/<name>; out has LOCAL_PATH_MAX + 64 bytes; returns out. */
char *local_path(const struct local *l, uint64_t node, const char *name,
                 char *out);

/* Find the running process of a node. Errors: ERR_NOTFOUND, ERR_CORRUPT,
 * ERR_IO.
 */
int local_find(const struct local *l, uint64_t node, struct process *p,
               struct err_info *info);
bool local_port_is_free(uint64_t port);
/* Check that the ports of a node are free. Errors: ERR_BUSY. */
int local_check_ports(const struct local *l, uint64_t node,
                      struct err_info *info);
/* Start the process of a node. Errors: ERR_IO. */
int local_start(const struct local *l, uint64_t node, struct err_info *info);

/* Find the concordkv program: wanted, else CONCORDKV_BINARY, else the one next
 * to this program, else the one in PATH. out has LOCAL_PATH_MAX bytes. Errors:
 * ERR_NOTFOUND. */
int local_find_binary(const char *wanted, char *out, struct err_info *info);

/* Print the last lines of the log of a node. */
void local_print_log_end(const struct local *l, uint64_t node, FILE *out);

#endif
