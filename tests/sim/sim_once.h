/* Repeated tokens (sim_once.c) and the mirror (sim_mirror.c). Part of sim.h. */
#ifndef TESTS_SIM_SIM_ONCE_H
#define TESTS_SIM_SIM_ONCE_H

#include "node/store/store.h"

struct session;
struct sim;
struct sim_client;
struct sim_node;

enum { SIM_REPEATS = 8, SIM_REPEAT_ARGS = 12 };

struct sim_repeat {
    uint32_t argc;
    struct bytes *argv; /* with its bytes; NULL: none */
    unsigned n_left;    /* tries */
};

struct sim_once {
    struct sim_repeat repeats[SIM_REPEATS];
    uint64_t n_tokens;
    struct store *mirror; /* NULL: it must read all keys */
    uint64_t revision;    /* of the mirror */
};

/* The sessions at one node; NULL: not open. */
struct sim_once_sessions {
    struct session *repeater, *watcher;
    bool is_asking;
    uint64_t after; /* in that request */
};

/* Whether a run has tokens and a mirror. No acknowledged write may get lost. */
bool sim_once_is_used(const struct sim *sim);
/* Perhaps send the last pending write of a client with a token. False: it was
 * not sent. */
bool sim_once_submit(struct sim_client *c, uint32_t argc,
                     const struct bytes *argv);
/* The node has applied an entry: it may get a request. */
void sim_once_act(struct sim_node *n);
void sim_mirror_act(struct sim_node *n);
void sim_once_node_down(struct sim_node *n);
void sim_once_close(struct sim *sim);
/* A leader uses a time this far behind the good clocks. Tokens survive a
 * correction by at most a day; after a larger lag they are not repeated. */
void sim_once_note_lag(struct sim *sim, int64_t lag_ms);

#endif
