/* Decides which of the entries in damaged directories form one log, the line.
 * Pure; ../README.md, section "Salvage", has the safety argument.
 *
 * A position is the index and term of an entry. The line is made only from
 * facts that hold on every node, so their order and source do not matter.
 *
 * Calling sequence: begin with zeroes; salvage_line_add and _replace for each
 * fact; salvage_line_decide; salvage_line_term; salvage_line_close. */
#ifndef CLI_BACKUP_RESTORE_SALVAGE_LINE_H
#define CLI_BACKUP_RESTORE_SALVAGE_LINE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define SALVAGE_UNKNOWN UINT64_MAX

/* The entries first..last had this term. */
struct salvage_run {
    uint64_t term, first, last;
    uint64_t previous_term; /* of entry first - 1, or SALVAGE_UNKNOWN */
};

struct salvage_term {
    struct salvage_run known; /* the sum of all facts */
    uint64_t committed;       /* the end of its newest snapshot; 0: none */
    uint64_t replaced;        /* see salvage_line_replace; 0: none */
    /* Set by salvage_line_decide. */
    bool is_excluded; /* it contradicts a snapshot */
    uint64_t end;     /* its last index on the line; 0: none */
    uint64_t proven;  /* later entries may be a dead end that damage hides */
};

struct salvage_line {
    struct salvage_term *terms; /* in ascending order */
    size_t n_terms, capacity;
    uint64_t end; /* the last index of the line */
    /* An index at which the facts belong to two histories; 0: none. */
    uint64_t conflict;
};

/* is_committed: a snapshot ends at run.last. Errors: ERR_NOMEM. */
int salvage_line_add(struct salvage_line *l, struct salvage_run run,
                     bool is_committed);
/* A damaged frame has removed this entry, which was added, from a log. */
void salvage_line_replace(struct salvage_line *l, uint64_t index,
                          uint64_t term);
void salvage_line_decide(struct salvage_line *l);
/* The term must have been added. */
const struct salvage_term *salvage_line_term(const struct salvage_line *l,
                                             uint64_t term);
void salvage_line_close(struct salvage_line *l);

#endif
