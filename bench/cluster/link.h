/* A connection to a node that never blocks: TCP, then TLS, the login of
 * cli/cluster/credentials.h and the choice of the database. */
#ifndef BENCH_CLUSTER_LINK_H
#define BENCH_CLUSTER_LINK_H

#include <sys/types.h>

#include <openssl/types.h>

#include "bench/cluster/loop.h"
#include "bench/cluster/reply.h"

enum link_state {
    LINK_CLOSED,
    LINK_CONNECTING,
    LINK_HANDSHAKE,
    LINK_LOGIN,
    LINK_OPEN
};

enum {
    LINK_RECEIVE_MIN = 16384,        /* a record of TLS */
    LINK_GATEWAY = ENDPOINT_LIST_MAX /* in place of the position of a node */
};

/* Zero bytes are a closed link. */
struct link {
    enum link_state state;
    int fd;
    SSL *ssl; /* NULL: no TLS */
    struct watch *watch;
    unsigned node, address;
    unsigned n_awaited; /* replies of the login */
    bool is_verbatim;   /* the form of the password that was sent */
    struct reply reply;
};

/* Call it once, before all others. nodes and gateway are retained. */
void link_setup(const struct endpoint_list *nodes,
                const struct endpoint *gateway, uint64_t db);

/* Begin to connect; the link stays closed if that fails at once. watch is
 * retained, and must call link_advance until the link is open. */
void link_open(struct link *l, unsigned node, struct watch *watch);
/* Returns false if the link cannot be opened; the caller closes it. */
bool link_advance(struct link *l);
void link_close(struct link *l);

/* Whether the watch is also called when more can be sent. */
void link_want_send(struct link *l, bool is_wanted);
/* Both return the number of bytes, which may be 0, or -1 if the connection is
 * lost. The next send must begin with the bytes that were not taken. A buffer
 * has at least LINK_RECEIVE_MIN bytes, so that none stay inside OpenSSL. */
ssize_t link_send(struct link *l, const char *data, size_t size);
ssize_t link_receive(struct link *l, char *buffer, size_t size);

#endif
