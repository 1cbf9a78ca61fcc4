/* Model of a log for crash enumeration, without pointers. Index and term
 * identify an entry, as in Raft, so each truncation and reset starts a new
 * term. */
#ifndef TESTS_CRASH_LOG_MODEL_H
#define TESTS_CRASH_LOG_MODEL_H

#include <stdbool.h>
#include <stdint.h>

#include "tests/lib/log_owner.h"
#include "tests/sim/sim_clock.h"

enum {
    LOG_MODEL_INDEX_MAX = 256,
    LOG_MODEL_TERMS_MAX = 24,
    LOG_MODEL_SEGMENT = 16 * 4096
};

struct log_view {
    uint64_t base; /* entries through it are released or covered */
    uint64_t last;
    uint64_t durable;
    uint8_t terms[LOG_MODEL_INDEX_MAX]; /* of base..last */
};

struct log_model {
    uint64_t segment_bytes_max; /* 0: all have LOG_MODEL_SEGMENT */
    struct log_view now;
    /* The log before a reset that is not durable. */
    struct log_view before_reset;
    bool reset_open;
    uint64_t reset_index;
    uint64_t hard_given, hard_durable; /* hard states are numbered by term */
    bool repaired; /* recovered and not written since: has no torn tail */
    /* Term of the entry before (index, term), plus 1; 0: never appended. */
    uint8_t before[LOG_MODEL_INDEX_MAX][LOG_MODEL_TERMS_MAX];
};

/* A log on a simulated disk; the model records its reports. */
struct modeled_log {
    struct log_owner owner;
    struct log_model *model;
    struct sim_clock *clock;
};

/* Open the log in dir. Errors: those of raftlog_open. */
int modeled_log_try_open(struct modeled_log *o, struct log_model *m,
                         struct sim_clock *clock, const char *dir,
                         struct raftlog_report *report, struct err_info *info);
/* The same; ends the program on an error. */
void modeled_log_open(struct modeled_log *o, struct log_model *m,
                      struct sim_clock *clock, const char *dir,
                      struct raftlog_report *report);
/* Fail unless a frame was compressed since the log was opened. The frames of
 * the first segment never are. */
void modeled_log_check_compressed(const struct modeled_log *o);
/* Abandon the log as a killed process does. */
void modeled_log_kill(struct modeled_log *o);
void modeled_log_close(struct modeled_log *o);
/* Run jobs and writes until the log is idle, then update the model. Fails if
 * that takes too long. */
void modeled_log_settle(struct modeled_log *o);
void modeled_log_tick(struct modeled_log *o); /* 100 ms later, and settle */

/* Append n entries from `first` on, of this term, without waiting. */
void modeled_log_append(struct modeled_log *o, uint64_t first, unsigned n,
                        uint64_t term);
void modeled_log_hard_state(struct modeled_log *o); /* the next term and vote */
void modeled_log_release(struct modeled_log *o, uint64_t through);
void modeled_log_reset(struct modeled_log *o, uint64_t index, uint64_t term);

/* Open the log in dir and compare it with `m`; *after is the model of the
 * recovered log. The log stays open in o. */
void log_model_recover(const struct log_model *m, const char *dir,
                       struct sim_clock *clock, struct log_model *after,
                       struct modeled_log *o);

#endif
