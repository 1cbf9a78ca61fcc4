/* The options of the gateway. The command line takes precedence over the
 * variables CONCORDKV_GATEWAY_*, and those over the defaults. */
#ifndef GATEWAY_OPTIONS_H
#define GATEWAY_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "util/flag.h"

/* Texts borrow from the arguments or the environment; "": not set. */
struct options {
    const char *listen, *unix_socket, *unix_socket_mode;
    const char *endpoints, *http_listen, *keyspace_events;
    const char *tls_cert_file, *tls_key_file, *tls_client_ca_file;
    const char *cacert, *cert, *key, *tls_name;
    const char *password_file, *cluster_user, *cluster_password_file;
    bool other_users;
    const char *password, *cluster_password; /* only from variables */
    char log_level[8], route[8];
    bool io_uring, refuses_save;
    bool tls; /* set by each of the options for TLS to nodes */
    uint64_t wait_ms, stop_delay_ms, stall_timeout_ms, max_clients, memory_max;
};

extern const struct flag gateway_options[];

/* Returns an enum flag_request. Errors: ERR_INVALID. */
int options_parse(int argc, char **argv, struct options *out,
                  struct err_info *info);
/* Whether clients must send a password of the gateway. */
bool options_has_password(const struct options *o);
/* Check an entry "NAME=value" of the environment. Errors: ERR_INVALID. */
int options_check_variable(const char *entry, struct err_info *info);
void options_print_help(FILE *out);

#endif
