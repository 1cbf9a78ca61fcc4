/* Drives libraft: one event in, one update out, and the timers. How and why:
 * LIBRAFT.md. */
#ifndef NODE_REPLICA_DRIVER_H
#define NODE_REPLICA_DRIVER_H

#include <raft.h>
#include <stdbool.h>
#include <stdint.h>

struct replica;

struct driver {
    bool stepping;
    /* Before the step that is being handled. */
    enum raft_state state_before;
    uint64_t term_before;
    /* As leader: first entry of its own term (0: none yet), and last entry that
     * it has appended. */
    uint64_t own_term_index;
    uint64_t last_submitted;
    bool announced; /* all followers know that own_term_index is committed */
    /* The last entry that may stall the loop, unless a far larger one is not
     * applied yet. */
    uint64_t large_index, large_bytes;
    uint64_t appended_bytes; /* memory of all entries since the start */
    /* When events.changed was last called. */
    enum raft_state reported_state;
    uint64_t reported_term, reported_leader;
    bool reported_accepts;
    /* Monotonic time: the latest seen, the last RAFT_TIMEOUT, the last tick. */
    uint64_t now_ms, timeout_ms, tick_ms;
    uint64_t excused_ms; /* start of libraft's timer that it set itself */
    uint64_t n_elections_started, n_elections_won;
};

void driver_init(struct replica *r);
/* Step an event and carry out its update. Returns the error of raft_step if
 * SUBMIT or TRANSFER was refused; any other error is fatal. */
int driver_step(struct replica *r, struct raft_event *event);
void driver_receive(struct replica *r, struct raft_message *message);
/* As follower: the log of the leader of `term` is committed through `commit`.
 * Ignored unless that is the current term, and this log has the entry. */
void driver_learn_commit(struct replica *r, uint64_t term, uint64_t commit);
/* As leader that accepts proposals: append an entry without effect. */
void driver_submit_barrier(struct replica *r);
/* raftlog_io.progress: pass on what the log has completed. */
void driver_log_progress(void *replica);
uint64_t driver_deadline_ms(const struct replica *r);
void driver_timer(struct replica *r);
/* Call events.changed if role, term, leader or accepts has changed. */
void driver_report_change(struct replica *r);
void driver_reset_stats(struct replica *r);

/* Report an error that ends the process. */
void driver_fatal(struct replica *r, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The leader has another entry than the one that is committed here. */
void driver_fatal_conflict(struct replica *r);

/* As leader: an entry of its own term is committed. */
bool replica_own_term_committed(const struct replica *r);
/* Index and term of the last entry of the log. */
void replica_log_end(const struct replica *r, uint64_t *index, uint64_t *term);

#endif
