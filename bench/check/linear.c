/* The search of linear.h.
 *
 * Invocations and returns of completed operations form a list in order of time.
 * An operation may be next if its invocation precedes the first return in the
 * list. It is then removed from the list, and reinserted when the search
 * backtracks. Operations with an unknown outcome are kept separately, are tried
 * after the completed ones, and may be left out: when no return is left, the
 * history is linearizable.
 *
 * The TTL is part of the state. An operation on a key with a TTL is tried with
 * the key present, unless it was invoked after the latest expiry, and with the
 * key expired just before, unless a remaining operation returned before the
 * earliest expiry.
 *
 * These reductions keep the search short (linear_values.h has the values):
 * - An operation that fits now and changes nothing is taken at once: it can be
 *   moved to the front of any order that succeeds.
 * - If values never come back, one is not replaced before all operations that
 *   saw it were taken.
 * - A write that could be followed at once by all operations that saw its value
 *   is tried first. In a history without other choices, no other is tried: all
 *   these operations can be moved to the front (Gibbons and Korach, 1997).
 * - Equal operations of unknown outcome are taken in order of invocation.
 * - Unknown writes of values that nobody saw are first left out, and so are,
 *   in a search of its own, CASes that changed nothing. */
#include "bench/check/linear.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench/check/linear_values.h"

struct history {
    struct linear_op *ops;
    size_t n;
    const struct linear_ttl *ttls;
    struct linear_state initial;
    uint64_t steps_max;
    struct linear_values values;
};

struct node {
    struct node *previous, *next;
    size_t op;
    uint64_t time;
    bool is_return;
    struct node *match; /* of an invocation: its return */
};

/* The candidates of a frame, in the order in which they are tried. */
enum pass {
    PASS_KEEP,    /* completed, fits and changes nothing */
    PASS_WHOLE,   /* a write; all that saw its value may follow at once */
    PASS_REST,    /* other completed ones */
    PASS_UNKNOWN, /* those of unknown outcome */
    PASS_NONE
};

struct frame {
    struct linear_state state;
    struct linear_value *value; /* of the state; NULL: nobody saw it */
    enum pass pass;
    struct node *cursor; /* next completed operation to try */
    uint64_t first_return;
    size_t next_group;
    /* The last candidate is to be tried again with the key gone. */
    bool again;
    bool is_gone; /* this is that second time */
    size_t again_op;
    struct node *again_node;
    size_t taken;            /* operation that led to the frame above */
    struct node *taken_node; /* NULL: an unknown one */
};

/* Equal operations of unknown outcome; `next` is the first not taken. */
struct group {
    size_t next, end;
};

struct key128 {
    uint64_t low, high;
};

struct search {
    const struct linear_op *ops;
    const struct linear_ttl *ttls;
    const bool *excluded;
    size_t n;
    struct linear_values values;
    struct linear_value **seen; /* by each operation; NULL: none */
    struct linear_value **made; /* the same for the value it writes */
    size_t n_absent;            /* GETs left that found no key */
    bool plain;       /* GET, SET and successful CAS only: no choice needed */
    struct node head; /* before the first */
    struct node *nodes;
    size_t n_completed_left;
    size_t *unknown; /* operations of unknown outcome, equal ones together */
    size_t n_unknown;
    struct group *groups;
    size_t n_groups;
    size_t *group_of; /* of each operation of unknown outcome */
    struct frame *frames;
    size_t depth;
    struct key128 taken_key;
    struct key128 *memory; /* open addressing; 0, 0: free */
    size_t memory_size, memory_used;
    uint64_t steps;
};

bool linear_apply(const struct linear_op *op, struct linear_state *s)
{
    bool known = op->returned != LINEAR_NEVER;
    struct linear_state old = *s;

    switch (op->kind) {
    case LINEAR_GET:
        return !known || (op->absent ? !s->present
                                     : s->present && s->value == op->result);
    case LINEAR_EXISTS:
        return !known || op->result == (int64_t)s->present;
    case LINEAR_SET:
        s->present = true;
        s->value = op->argument;
        s->ttl = op->ttl;
        return true;
    case LINEAR_DEL:
        *s = (struct linear_state){false, 0, 0};
        return !known || op->result == LINEAR_ANY ||
               op->result == (int64_t)old.present;
    case LINEAR_ADD:
        s->value = (old.present ? old.value : 0) + op->argument;
        s->present = true;
        return !known || op->result == s->value;
    case LINEAR_SETNX:
        if (!old.present) {
            s->present = true;
            s->value = op->argument;
        }
        return !known || op->result == (int64_t)!old.present;
    case LINEAR_CAS:
        if (old.present && old.value == op->expected) {
            s->value = op->argument;
            s->ttl = op->ttl;
        }
        return !known || op->result == (int64_t)(old.present &&
                                                 old.value == op->expected);
    case LINEAR_EXPIRE:
        s->ttl = old.present ? op->ttl : 0;
        return !known || op->result == (int64_t)old.present;
    case LINEAR_PERSIST:
        s->ttl = 0;
        return !known || op->result == (int64_t)(old.ttl != 0);
    case LINEAR_TTL:
        return !known || op->result == (!s->present   ? -2
                                        : s->ttl == 0 ? -1
                                                      : 1);
    }
    return false;
}

bool linear_observed(const struct linear_op *op, int64_t *value)
{
    if (op->returned == LINEAR_NEVER) {
        return false;
    }
    if (op->kind == LINEAR_GET && !op->absent) {
        *value = op->result;
        return true;
    }
    if (op->kind == LINEAR_CAS && op->result == 1) {
        *value = op->expected;
        return true;
    }
    return false;
}

void linear_print(const struct linear_op *op, char *out, size_t size)
{
    static const char *const names[] = {"GET",     "SET", "DEL",    "ADD",
                                        "SETNX",   "CAS", "EXISTS", "EXPIRE",
                                        "PERSIST", "TTL"};
    char result[32] = "unknown";

    if (op->returned != LINEAR_NEVER && op->absent) {
        snprintf(result, sizeof result, "absent");
    } else if (op->returned != LINEAR_NEVER) {
        snprintf(result, sizeof result, "%" PRId64, op->result);
    }
    snprintf(out, size,
             "[%" PRIu64 ", %" PRIu64 "] %s %" PRId64 " ttl %zu -> %s",
             op->invoked, op->returned, names[op->kind], op->argument, op->ttl,
             result);
}

static uint64_t mix(uint64_t z)
{
    z += 0x9e3779b97f4a7c15u;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

/* Sets are named by the sum of their members' random 128-bit numbers. */
static void toggle(struct search *s, size_t op)
{
    s->taken_key.low ^= mix(2 * op + 1);
    s->taken_key.high ^= mix(~(2 * op));
}

static void memory_put(struct key128 *memory, size_t size, struct key128 k)
{
    size_t i = k.low & (size - 1);

    while (memory[i].low != 0 || memory[i].high != 0) {
        i = (i + 1) & (size - 1);
    }
    memory[i] = k;
}

/* False when this set and state were visited before. */
static bool keep(struct search *s, const struct linear_state *state)
{
    struct key128 k = s->taken_key;
    size_t i;

    k.low ^= mix((uint64_t)state->value ^ 0x5bd1e995u) + state->present +
             mix(state->ttl);
    k.high ^= mix(~(uint64_t)state->value) + 2 * (uint64_t)state->present;
    if (k.low == 0 && k.high == 0) {
        k.high = 1;
    }
    if (2 * s->memory_used >= s->memory_size) {
        size_t size = s->memory_size == 0 ? 1024 : 2 * s->memory_size;
        struct key128 *memory = calloc(size, sizeof *memory);
        assert(memory != NULL);
        for (i = 0; i < s->memory_size; i++) {
            if (s->memory[i].low != 0 || s->memory[i].high != 0) {
                memory_put(memory, size, s->memory[i]);
            }
        }
        free(s->memory);
        s->memory = memory;
        s->memory_size = size;
    }
    for (i = k.low & (s->memory_size - 1);
         s->memory[i].low != 0 || s->memory[i].high != 0;
         i = (i + 1) & (s->memory_size - 1)) {
        if (s->memory[i].low == k.low && s->memory[i].high == k.high) {
            return false;
        }
    }
    s->memory[i] = k;
    s->memory_used++;
    return true;
}

static void unlink_node(struct node *x)
{
    x->previous->next = x->next;
    if (x->next != NULL) {
        x->next->previous = x->previous;
    }
}

static void relink_node(struct node *x)
{
    x->previous->next = x;
    if (x->next != NULL) {
        x->next->previous = x;
    }
}

/* Count op among those that are left, or no longer. */
static void count_left(struct search *s, size_t op, int by)
{
    if (s->seen[op] != NULL) {
        s->seen[op]->n_observers += (size_t)by;
    }
    if (s->made[op] != NULL && s->ops[op].kind == LINEAR_ADD &&
        s->ops[op].returned != LINEAR_NEVER) {
        s->made[op]->n_makers += (size_t)by;
    }
    if (s->ops[op].kind == LINEAR_GET && s->ops[op].absent) {
        s->n_absent += (size_t)by;
    }
}

static void take(struct search *s, size_t op, struct node *x)
{
    toggle(s, op);
    count_left(s, op, -1);
    if (x == NULL) {
        s->groups[s->group_of[op]].next++;
        return;
    }
    unlink_node(x);
    unlink_node(x->match);
    s->n_completed_left--;
}

static void put_back(struct search *s, size_t op, struct node *x)
{
    toggle(s, op);
    count_left(s, op, 1);
    if (x == NULL) {
        s->groups[s->group_of[op]].next--;
        return;
    }
    relink_node(x->match);
    relink_node(x);
    s->n_completed_left++;
}

static bool same_state(const struct linear_state *a,
                       const struct linear_state *b)
{
    return a->present == b->present && a->ttl == b->ttl &&
           (!a->present || a->value == b->value);
}

static bool is_read(const struct linear_op *op)
{
    return op->kind == LINEAR_GET || op->kind == LINEAR_EXISTS ||
           op->kind == LINEAR_TTL;
}

/* Whether op, by its result, changed nothing. */
static bool keeps_state(const struct linear_op *op)
{
    return is_read(op) ||
           (op->result == 0 &&
            (op->kind == LINEAR_DEL || op->kind == LINEAR_SETNX ||
             op->kind == LINEAR_CAS || op->kind == LINEAR_EXPIRE ||
             op->kind == LINEAR_PERSIST));
}

/* The pass in which frame f tries a completed operation. */
static enum pass pass_of(const struct search *s, const struct frame *f,
                         size_t op)
{
    struct linear_state state = f->state;

    if (keeps_state(&s->ops[op]) && linear_apply(&s->ops[op], &state)) {
        return PASS_KEEP;
    }
    if (s->values.once && s->ops[op].kind == LINEAR_SET &&
        (s->made[op] == NULL || s->made[op]->last_invoked < f->first_return)) {
        return PASS_WHOLE;
    }
    return PASS_REST;
}

/* The next operation that may go now; false: none is left. */
static bool candidate(struct search *s, struct frame *f, size_t *op,
                      struct node **x)
{
    if (f->again) {
        *op = f->again_op;
        *x = f->again_node;
        return true;
    }
    while (f->pass < PASS_UNKNOWN) {
        while (f->cursor != NULL && !f->cursor->is_return) {
            *x = f->cursor;
            *op = f->cursor->op;
            f->cursor = f->cursor->next;
            if (pass_of(s, f, *op) == f->pass) {
                return true;
            }
        }
        f->first_return = f->cursor != NULL ? f->cursor->time : UINT64_MAX;
        f->cursor = s->head.next;
        f->pass++;
    }
    while (f->pass == PASS_UNKNOWN && f->next_group < s->n_groups) {
        const struct group *g = &s->groups[f->next_group++];
        if (g->next < g->end &&
            s->ops[s->unknown[g->next]].invoked < f->first_return) {
            *x = NULL;
            *op = s->unknown[g->next];
            return true;
        }
    }
    return false;
}

/* When the first of the completed operations that are left has returned. */
static uint64_t first_return_left(const struct search *s)
{
    const struct node *x = s->head.next;

    while (x != NULL && !x->is_return) {
        x = x->next;
    }
    return x != NULL ? x->time : UINT64_MAX;
}

/* The state before an operation, with the key gone or still there: false, it
 * can not be so. */
static bool ttl_allows(const struct search *s, const struct linear_op *op,
                       bool gone, struct linear_state *state)
{
    const struct linear_ttl *ttl;

    if (state->ttl == 0) {
        return !gone;
    }
    ttl = &s->ttls[state->ttl - 1];
    if (!gone) {
        return ttl->must == LINEAR_NEVER || op->invoked < ttl->must;
    }
    *state = (struct linear_state){false, 0, 0};
    return ttl->may != LINEAR_NEVER && ttl->may < first_return_left(s);
}

/* Whether operations that are left, op no longer among them, need the value
 * that the state had before op, or must make the value that it has now. */
static bool comes_too_early(const struct search *s, const struct frame *f,
                            const struct linear_state *state,
                            const struct linear_value *now)
{
    if (!s->values.once ||
        (state->present == f->state.present &&
         (!state->present || state->value == f->state.value))) {
        return false;
    }
    return (f->value != NULL && f->value->n_observers > 0) ||
           (now != NULL && now->n_makers > 0) ||
           (s->plain && !f->state.present && s->n_absent > 0);
}

static void enter(struct search *s, struct linear_state state,
                  struct linear_value *value)
{
    s->frames[s->depth++] = (struct frame){
        .state = state,
        .value = value,
        .cursor = s->head.next,
    };
}

static struct linear_value *value_of(const struct search *s,
                                     const struct linear_state *state)
{
    return state->present ? linear_values_find(&s->values, state->value) : NULL;
}

/* Take op, which leads from frame f to this state, unless that cannot
 * succeed. */
static void advance(struct search *s, struct frame *f, size_t op,
                    struct node *x, struct linear_state state)
{
    struct linear_value *now =
        same_state(&state, &f->state) ? f->value : value_of(s, &state);

    take(s, op, x);
    if (comes_too_early(s, f, &state, now)) {
        put_back(s, op, x);
        return;
    }
    if (!f->is_gone &&
        (f->pass == PASS_KEEP || (f->pass == PASS_WHOLE && s->plain))) {
        f->pass = PASS_NONE; /* no other choice can do better */
        f->again = false;
    }
    if (!keep(s, &state)) {
        put_back(s, op, x);
        return;
    }
    f->taken = op;
    f->taken_node = x;
    enter(s, state, now);
}

static enum linear_result run(struct search *s, struct linear_state initial,
                              uint64_t steps_max)
{
    enter(s, initial, value_of(s, &initial));
    while (s->n_completed_left > 0) {
        struct frame *f = &s->frames[s->depth - 1];
        struct linear_state state = f->state;
        struct node *x;
        size_t op;
        bool gone = f->again;
        if (!candidate(s, f, &op, &x)) {
            if (--s->depth == 0) {
                return LINEAR_NO;
            }
            f = &s->frames[s->depth - 1];
            put_back(s, f->taken, f->taken_node);
            continue;
        }
        if (++s->steps > steps_max) {
            return LINEAR_UNDECIDED;
        }
        f->is_gone = gone;
        f->again = !gone && state.ttl != 0;
        f->again_op = op;
        f->again_node = x;
        if (!ttl_allows(s, &s->ops[op], gone, &state) ||
            !linear_apply(&s->ops[op], &state)) {
            continue;
        }
        advance(s, f, op, x, state);
    }
    return LINEAR_YES;
}

static int by_time(const void *x, const void *y)
{
    const struct node *a = x, *b = y;

    return a->time < b->time ? -1 : a->time > b->time;
}

/* Sorted nodes, then links, then the pairs. */
static void build_list(struct search *s)
{
    struct node **invocation = calloc(s->n + 1, sizeof(struct node *));
    struct node *last = &s->head;
    size_t n = 0;

    assert(invocation != NULL);
    for (size_t i = 0; i < s->n; i++) {
        if (s->ops[i].returned != LINEAR_NEVER && !s->excluded[i]) {
            s->nodes[n++] = (struct node){.op = i, .time = s->ops[i].invoked};
            s->nodes[n++] = (struct node){
                .op = i, .time = s->ops[i].returned, .is_return = true};
            s->n_completed_left++;
        }
    }
    qsort(s->nodes, n, sizeof *s->nodes, by_time);
    for (size_t i = 0; i < n; i++) {
        struct node *x = &s->nodes[i];
        x->previous = last;
        last->next = x;
        last = x;
        if (x->is_return) {
            assert(invocation[x->op] != NULL);
            invocation[x->op]->match = x;
        } else {
            invocation[x->op] = x;
        }
    }
    free(invocation);
}

static int by_effect(const struct linear_op *a, const struct linear_op *b)
{
    if (a->kind != b->kind) {
        return a->kind < b->kind ? -1 : 1;
    }
    if (a->argument != b->argument) {
        return a->argument < b->argument ? -1 : 1;
    }
    if (a->kind == LINEAR_CAS && a->expected != b->expected) {
        return a->expected < b->expected ? -1 : 1;
    }
    return a->ttl < b->ttl ? -1 : a->ttl > b->ttl;
}

static int by_effect_and_time(const void *x, const void *y, void *context)
{
    const struct linear_op *ops = context;
    const struct linear_op *a = &ops[*(const size_t *)x];
    const struct linear_op *b = &ops[*(const size_t *)y];
    int order = by_effect(a, b);

    return order != 0 ? order : a->invoked < b->invoked ? -1 : 1;
}

static void build_unknown(struct search *s)
{
    for (size_t i = 0; i < s->n; i++) {
        /* A read without a result changes nothing. */
        if (s->ops[i].returned == LINEAR_NEVER && !s->excluded[i] &&
            !is_read(&s->ops[i])) {
            s->unknown[s->n_unknown++] = i;
        }
    }
    qsort_r(s->unknown, s->n_unknown, sizeof *s->unknown, by_effect_and_time,
            (void *)(uintptr_t)s->ops);
    for (size_t i = 0; i < s->n_unknown; i++) {
        if (i == 0 || by_effect(&s->ops[s->unknown[i - 1]],
                                &s->ops[s->unknown[i]]) != 0) {
            s->groups[s->n_groups++] = (struct group){i, i};
        }
        s->groups[s->n_groups - 1].end++;
        s->group_of[s->unknown[i]] = s->n_groups - 1;
    }
}

/* Without a choice: values occur once, and each operation is a GET, a SET or a
 * CAS that succeeded. */
static bool is_plain(const struct search *s)
{
    bool plain = s->values.once && s->n_unknown == 0;

    for (size_t i = 0; i < s->n && plain; i++) {
        const struct linear_op *op = &s->ops[i];
        plain =
            op->ttl == 0 && (s->excluded[i] || op->returned == LINEAR_NEVER ||
                             op->kind == LINEAR_GET || op->kind == LINEAR_SET ||
                             (op->kind == LINEAR_CAS && op->result == 1));
    }
    return plain;
}

static void build_values(struct search *s)
{
    for (size_t i = 0; i < s->n; i++) {
        const struct linear_op *op = &s->ops[i];
        int64_t value;
        if (linear_observed(op, &value)) {
            s->seen[i] = linear_values_find(&s->values, value);
        }
        s->made[i] = linear_values_find(
            &s->values, op->kind == LINEAR_ADD ? op->result : op->argument);
        s->n_absent += !s->excluded[i] && op->returned != LINEAR_NEVER &&
                       op->kind == LINEAR_GET && op->absent;
    }
}

static void *array(size_t n, size_t size)
{
    void *p = calloc(n, size);

    assert(p != NULL);
    return p;
}

/* Check the operations that are not excluded. *plain: see is_plain(). */
static enum linear_result check(const struct history *h, const bool *excluded,
                                bool *plain)
{
    size_t n = h->n;
    struct search s = {
        .ops = h->ops,
        .ttls = h->ttls,
        .excluded = excluded,
        .n = n,
        .values = h->values,
        .seen = array(n + 1, sizeof *s.seen),
        .made = array(n + 1, sizeof *s.made),
        .nodes = array(2 * n + 1, sizeof *s.nodes),
        .unknown = array(n + 1, sizeof *s.unknown),
        .groups = array(n + 1, sizeof *s.groups),
        .group_of = array(n + 1, sizeof *s.group_of),
        .frames = array(n + 2, sizeof *s.frames),
    };
    enum linear_result result;

    build_list(&s);
    build_unknown(&s);
    build_values(&s);
    s.plain = is_plain(&s);
    *plain = s.plain;
    result = run(&s, h->initial, h->steps_max);
    while (s.depth > 1) { /* the counts of h->values */
        const struct frame *f = &s.frames[--s.depth - 1];
        put_back(&s, f->taken, f->taken_node);
    }
    free(s.seen);
    free(s.made);
    free(s.nodes);
    free(s.unknown);
    free(s.groups);
    free(s.group_of);
    free(s.frames);
    free(s.memory);
    return result;
}

/* Exclude the unknown writes whose value nobody saw, and CASes that changed
 * nothing. */
static void exclude(const struct history *h, bool *unseen, bool *no_change,
                    bool *any_unseen, bool *any_no_change)
{
    for (size_t i = 0; i < h->n; i++) {
        const struct linear_op *op = &h->ops[i];
        unseen[i] = op->returned == LINEAR_NEVER && op->argument == INT64_MIN &&
                    (op->kind == LINEAR_SET || op->kind == LINEAR_SETNX ||
                     op->kind == LINEAR_CAS);
        no_change[i] = unseen[i] || (op->returned != LINEAR_NEVER &&
                                     op->kind == LINEAR_CAS && op->result == 0);
        *any_unseen = *any_unseen || unseen[i];
        *any_no_change = *any_no_change || no_change[i] != unseen[i];
    }
}

static enum linear_result check_in_steps(const struct history *h)
{
    bool *unseen = array(h->n + 1, sizeof *unseen);
    bool *no_change = array(h->n + 1, sizeof *no_change);
    bool any_unseen = false, any_no_change = false, plain = false;
    enum linear_result result = LINEAR_UNDECIDED;

    exclude(h, unseen, no_change, &any_unseen, &any_no_change);
    if (any_no_change) {
        result = check(h, no_change, &plain);
    }
    /* A plain history without them fails: so does the whole. */
    if (!plain || result != LINEAR_NO) {
        result = check(h, unseen, &plain);
        if (any_unseen && result != LINEAR_YES && !plain) {
            memset(unseen, 0, h->n * sizeof *unseen);
            result = check(h, unseen, &plain);
        }
    }
    free(unseen);
    free(no_change);
    return result;
}

enum linear_result linear_check_ttls(const struct linear_op *ops, size_t n,
                                     const struct linear_ttl *ttls,
                                     struct linear_state initial,
                                     uint64_t steps_max)
{
    struct history h = {
        .ops = array(n + 1, sizeof *ops),
        .n = n,
        .ttls = ttls,
        .initial = initial,
        .steps_max = steps_max,
    };
    enum linear_result result = LINEAR_NO;

    if (n > 0) {
        memcpy(h.ops, ops, n * sizeof *ops);
    }
    linear_values_init(&h.values, h.ops, n, initial);
    if (!h.values.impossible) {
        result = check_in_steps(&h);
    }
    linear_values_free(&h.values);
    free(h.ops);
    return result;
}

enum linear_result linear_check(const struct linear_op *ops, size_t n,
                                struct linear_state initial, uint64_t steps_max)
{
    return linear_check_ttls(ops, n, NULL, initial, steps_max);
}
