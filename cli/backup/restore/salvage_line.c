#include "cli/backup/restore/salvage_line.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "util/array.h"
#include "util/err.h"

/* The place of the first term that is at least this one. */
static size_t place_of(const struct salvage_line *l, uint64_t term)
{
    size_t low = 0, high = l->n_terms;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (l->terms[middle].known.term < term) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct salvage_term *salvage_line_term(const struct salvage_line *l,
                                             uint64_t term)
{
    size_t i = place_of(l, term);
    assert(i < l->n_terms && l->terms[i].known.term == term);
    return &l->terms[i];
}

static int add_run(struct salvage_line *l, struct salvage_run run,
                   bool is_committed)
{
    size_t i = place_of(l, run.term);
    if (array_reserve(&l->terms, &l->capacity, l->n_terms + 1,
                      sizeof *l->terms) != 0) {
        return ERR_NOMEM;
    }
    struct salvage_term *t = &l->terms[i];
    if (i == l->n_terms || t->known.term != run.term) {
        memmove(t + 1, t, (l->n_terms++ - i) * sizeof *t);
        *t = (struct salvage_term){.known = run};
    }
    if (run.first < t->known.first ||
        (run.first == t->known.first && run.previous_term != SALVAGE_UNKNOWN)) {
        t->known.first = run.first;
        t->known.previous_term = run.previous_term;
    }
    t->known.last = run.last > t->known.last ? run.last : t->known.last;
    if (is_committed && run.last > t->committed) {
        t->committed = run.last;
    }
    return 0;
}

int salvage_line_add(struct salvage_line *l, struct salvage_run run,
                     bool is_committed)
{
    struct salvage_run before = {run.previous_term, run.first - 1,
                                 run.first - 1, SALVAGE_UNKNOWN};
    int rv = before.term != SALVAGE_UNKNOWN ? add_run(l, before, false) : 0;
    return rv == 0 ? add_run(l, run, is_committed) : rv;
}

void salvage_line_replace(struct salvage_line *l, uint64_t index, uint64_t term)
{
    struct salvage_term *t = &l->terms[place_of(l, term)];
    t->replaced = t->replaced == 0 || index < t->replaced ? index : t->replaced;
}

/* Rule 1: the line passes through the end of every snapshot. */
static void exclude_terms(struct salvage_line *l)
{
    const struct salvage_term *fixed = NULL; /* the last with a snapshot */
    for (size_t i = 0; i < l->n_terms; i++) {
        struct salvage_term *t = &l->terms[i];
        uint64_t previous = t->known.previous_term;
        bool contradicts =
            fixed != NULL && (t->known.first <= fixed->committed ||
                              (previous != SALVAGE_UNKNOWN &&
                               (previous < fixed->known.term ||
                                salvage_line_term(l, previous)->is_excluded)));
        if (contradicts && (t->committed > 0 || i + 1 == l->n_terms)) {
            l->conflict = fixed->committed;
        }
        t->is_excluded = contradicts && t->committed == 0;
        fixed = t->committed > 0 ? t : fixed;
    }
}

/* Rules 2 to 4: from the highest term down, each takes the indexes below those
 * of the terms above it. */
void salvage_line_decide(struct salvage_line *l)
{
    uint64_t taken = UINT64_MAX;       /* the lowest index of those terms */
    uint64_t wanted = SALVAGE_UNKNOWN; /* the term of the entry before it */
    bool is_proven = true;
    exclude_terms(l);
    for (size_t i = l->n_terms; i-- > 0;) {
        struct salvage_term *t = &l->terms[i];
        if (t->is_excluded || t->known.term > wanted ||
            t->known.first >= taken) {
            continue;
        }
        t->end = t->known.last < taken ? t->known.last : taken - 1;
        bool is_cut = wanted == SALVAGE_UNKNOWN && t->replaced > t->committed &&
                      t->replaced <= t->end;
        if (l->end == 0) {
            l->end = is_cut ? t->replaced : t->end;
        }
        if (is_cut && t->replaced == t->known.first) {
            t->end = 0;
            continue;
        }
        t->end = is_cut ? t->replaced - 1 : t->end;
        t->proven = is_proven ? t->end : t->committed;
        taken = t->known.first;
        wanted = t->known.previous_term;
        is_proven = t->proven > 0 && wanted != SALVAGE_UNKNOWN;
    }
}

void salvage_line_close(struct salvage_line *l)
{
    free(l->terms);
}
