/* Parses and prints network addresses: host:port, [v6]:port. Host names are not
 * resolved here. Pure: no I/O. */
#ifndef NODE_WIRE_ADDRESS_H
#define NODE_WIRE_ADDRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/resp/buffer.h"
#include "node/wire/member_id.h"
#include "util/err.h"

enum { ADDRESS_TEXT_MAX = 255, CLUSTER_MEMBERS_MAX = 16 };

struct address {
    char host[ADDRESS_TEXT_MAX + 1]; /* without brackets */
    char port[6];                    /* decimal, 1..65535 */
};

/* One server of the Raft configuration. */
struct cluster_member {
    uint64_t id;
    char address[ADDRESS_TEXT_MAX + 1]; /* peer address, host:port */
    int role;                           /* RAFT_VOTER, ... */
};

/* Errors: ERR_INVALID. */
int address_parse(const char *text, struct address *out, struct err_info *info);

/* Check that an address or a list has no URL and no login. The message does not
 * repeat the text, which may have a password. Errors: ERR_INVALID. */
int address_refuse_url(const char *text, struct err_info *info);

/* Whether it represents all addresses of a machine, so that no other machine
 * can connect to it. */
bool address_is_wildcard(const struct address *a);

/* Parse "1=host:port,2=host:port" into at most n_max voters, sorted by id and
 * without spaces. An empty text has none. Errors: ERR_INVALID syntax, a
 * duplicate id or address, too many. */
int address_parse_cluster(const char *text, struct cluster_member *out,
                          unsigned n_max, unsigned *n, struct err_info *info);

/* Print servers in the same form, in the given order. ADDRESS_CLUSTER_MAX bytes
 * always suffice. */
enum { ADDRESS_CLUSTER_MAX = CLUSTER_MEMBERS_MAX * (ADDRESS_TEXT_MAX + 24) };
void address_print_cluster(const struct cluster_member *servers, unsigned n,
                           char *out, size_t out_size);
/* text: the numeric address of a socket, never a name. */
bool address_is_loopback(const char *text);

#endif
