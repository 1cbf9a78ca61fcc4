/* The clients that gateways carry over their links (link.h).
 *
 * Each gateway client has an ordinary session, with its own login and limits. A
 * request waits here until that session is ready. Output waits here while the
 * client has LINK_WINDOW_BYTES unread. So no gateway client delays another.
 *
 * Thread: the loop. */
#ifndef NODE_LINK_GATEWAY_CLIENT_H
#define NODE_LINK_GATEWAY_CLIENT_H

#include "node/link/batch.h"
#include "node/link/link.h"

enum {
    LINK_CLIENTS_MAX = 64 * 1024, /* on all links */
    LINK_LOGIN_REQUESTS_MAX = 100 /* of a client, before its login */
};

/* The functions of service.h for a session. They are passed as pointers because
 * their files call this one. */
struct gateway_client_host {
    int (*open)(struct core *s, session_output_cb output, void *ctx,
                struct session **out);
    void (*set_address)(struct session *session, const char *address,
                        const char *local);
    bool (*ready)(const struct session *session);
    bool (*admit)(struct session *session, size_t size, uint32_t argc,
                  const struct bytes *argv);
    bool (*submit)(struct session *session, uint32_t argc,
                   const struct bytes *argv);
    batch_check_cb *check;
    void (*refuse)(struct session *session, const char *error);
    void (*fail)(struct session *session, const char *error);
    void (*end)(struct session *session);
    bool (*finished)(const struct session *session);
    void (*close)(struct session *session);
};

/* All gateway clients of a node; zeroed at first. */
struct gateway_clients {
    struct links links; /* first: core.links points to it */
    const struct gateway_client_host *host;
    struct list waiting; /* clients with requests that were not admitted */
    /* Clients with Pub/Sub messages from the log entry that is being
     * applied. */
    struct list messaged;
    uint64_t n_clients;
    uint64_t waiting_bytes, unread_bytes; /* of all clients */
    uint64_t check_ms;                    /* when to look for silent gateways */
};

/* Handle a frame. The first frame makes the session a carrier. host is
 * retained. */
void gateway_clients_submit(const struct gateway_client_host *host,
                            struct session *carrier, uint32_t argc,
                            const struct bytes *argv);
/* Close the gateway clients and the link of a carrier that is being closed. */
void gateway_clients_close(struct session *carrier);
/* Send the messages of the entry that was just applied. Call it before the
 * reply of that entry is delivered. */
void gateway_clients_applied(struct core *s);
/* Whether gateway_clients_work can run a waiting request. */
bool gateway_clients_have_work(const struct core *s);
/* Also ends the links of silent gateways; call it at
 * gateway_clients_deadline_ms. */
void gateway_clients_work(struct core *s);
uint64_t gateway_clients_deadline_ms(const struct core *s);
/* The memory of the incomplete frames that have arrived in pieces. */
uint64_t gateway_clients_input_bytes(const struct session *carrier);

#endif
