/* The logic of a gateway with two endpoints. The test plays the nodes, the
 * clients and the clock. */
#ifndef TESTS_UNIT_GATEWAY_LOGIC_GATEWAY_FIXTURE_H
#define TESTS_UNIT_GATEWAY_LOGIC_GATEWAY_FIXTURE_H

#include <stdio.h>

#include "gateway/logic/state.h"
#include "tests/lib/gateway_check.h"

enum { WAIT_MS = 10000 };

static struct gateway *gateway;
static uint64_t now_ms;
static char last_event[256];

static inline uint64_t io_now_ms(void *ctx)
{
    (void)ctx;
    return now_ms;
}

static inline uint64_t io_random(void *ctx)
{
    (void)ctx;
    return now_ms;
}

static inline void io_event(void *ctx, enum event_level level, const char *line)
{
    (void)ctx;
    (void)level;
    (void)snprintf(last_event, sizeof last_event, "%s", line);
}

static inline void io_connect(void *ctx, unsigned node, const char *address)
{
    (void)ctx;
    (void)node;
    (void)address;
}

static inline void io_ignore_node(void *ctx, unsigned node)
{
    (void)ctx;
    (void)node;
}

static inline void io_serve(void *ctx)
{
    (void)ctx;
}

/* The gateway begins to connect to the nodes 0 and 1. */
static inline void open_gateway_with(bool uses_nearest)
{
    const struct gateway_io io = {.base = {.now_ms = io_now_ms,
                                           .random = io_random,
                                           .event = io_event,
                                           .event_level_max = EVENT_INFO},
                                  .connect = io_connect,
                                  .disconnect = io_ignore_node,
                                  .send = io_ignore_node,
                                  .serve = io_serve};

    now_ms = 100000;
    gateway =
        gateway_new(&(struct gateway_options){.wait_ms = WAIT_MS,
                                              .memory_max = 1 << 30,
                                              .uses_nearest = uses_nearest},
                    &io);
    (void)gateway_add_endpoint(gateway, "n0:1");
    (void)gateway_add_endpoint(gateway, "n1:1");
    gateway->clusters.start_end_ms = 0; /* use the first node that answers */
    gateway_check_flush(gateway);
}

static inline void open_gateway(void)
{
    open_gateway_with(false);
}

/* Returns whether the closed clients have left no memory, slot or request. */
static inline bool close_gateway(void)
{
    bool is_clean;

    while (!list_is_empty(&gateway->callers.all)) {
        caller_close(
            LIST_ITEM(gateway->callers.all.first, struct caller, entry.link));
    }
    is_clean = gateway->memory.bytes == 0 && gateway->window.n_sent == 0 &&
               gateway->window.sent_bytes == 0 &&
               gateway->gather.n_waiting == 0 && gateway->callers.n_busy == 0 &&
               gateway->slots.n_free == gateway->slots.n_used;
    gateway_free(gateway);
    return is_clean;
}

static inline void tick(void)
{
    now_ms = gateway_deadline_ms(gateway);
    gateway_timer(gateway);
    gateway_check_flush(gateway);
}

static inline void wait_until(uint64_t end_ms)
{
    while (now_ms < end_ms) {
        tick();
    }
}

/* A new client that has sent these inline commands. */
static inline struct caller *open_client(const char *requests)
{
    struct caller *c = caller_open(gateway, "", "", NULL);

    caller_input(c, bytes_of(requests));
    gateway_check_flush(gateway);
    return c;
}

/* The same, but its requests are sent singly, as after a refused batch. */
static inline struct caller *open_unbatched(const char *requests)
{
    struct caller *c = open_client("");

    batch_note_refusal(c, UINT16_MAX);
    caller_input(c, bytes_of(requests));
    gateway_check_flush(gateway);
    return c;
}

/* The clients to which the frames of tests/golden/link_down-v1 belong. */
static inline void open_golden_clients(struct caller *out[3])
{
    out[0] = open_client("INCR n\nMULTI\nINFO\nINCR n\nSELECT 1\nEXEC\n");
    out[1] = open_client("SUBSCRIBE news\n");
    out[2] = open_client("XREAD BLOCK 0 STREAMS s $\n");
}

#endif
