/* See faults.h. */
#include "bench/cluster/faults.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "bench/cluster/driver.h"
#include "bench/cluster/live.h"
#include "bench/cluster/load.h"
#include "bench/cluster/monitor.h"
#include "util/value.h"

enum { TRIES_MAX = 5 }; /* of a fault that misses its path */

static const uint64_t patience_ns = 60 * NS_PER_S; /* for health */

static struct {
    struct fault_options options;
    struct fault items[FAULTS_MAX];
    unsigned n_items, current, n_nodes;
    enum { STEP_WAIT, STEP_BEGIN, STEP_HOLD, STEP_END } step;
    uint64_t load_begin, ready_at, healthy_at;
    struct fault observed[FAULTS_MAX];
    unsigned n_observed;
    const char *failure;
} faults;

/* Restarts each node in turn: each is a fault of its own. */
static const char rolling[] = "rolling-restart";

static struct fault *add(const char *name, size_t size)
{
    struct fault *f = &faults.items[faults.n_items];
    if (faults.n_items == FAULTS_MAX || size == 0 || size >= FAULT_NAME_MAX) {
        die("too many faults, or the name of one is invalid");
    }
    faults.n_items++;
    memset(f, 0, sizeof *f);
    memcpy(f->name, name, size);
    f->target = strcmp(f->name, rolling) == 0 ? 0 : -1;
    return f;
}

void faults_add(const char *text)
{
    size_t size = strcspn(text, ":@");
    const char *when = text + strcspn(text, "@");
    struct bytes times = {(const uint8_t *)text + size,
                          (size_t)(when - text) - size};
    uint64_t count = 1, at_ms = 0;
    char shown[80];
    if (!name_is_plain(text, size) ||
        (times.size > 0 && value_parse(bytes_after(times, 1), VALUE_NUMBER, 1,
                                       UINT64_MAX, &count, NULL) != 0) ||
        (*when == '@' && value_parse(bytes_of(when + 1), VALUE_TIME, 0,
                                     VALUE_TIME_MAX, &at_ms, NULL) != 0) ||
        (*when == '@' && count > 1)) {
        die("--fault %s is invalid; use NAME, NAME:COUNT or NAME@TIME, with a "
            "name such as slow-sync",
            err_escape(shown, sizeof shown, text, strlen(text)));
    }
    while (count-- > 0) {
        /* 0 would mean that the fault has no time. */
        add(text, size)->at = at_ms * NS_PER_MS + (*when == '@' && at_ms == 0);
    }
}

static int compare(const void *a, const void *b)
{
    const struct fault *x = a, *y = b;
    return x->at < y->at ? -1 : x->at > y->at;
}

void faults_begin(const struct fault_options *options, unsigned n_nodes)
{
    uint64_t state = options->seed;
    faults.options = *options;
    for (unsigned i = faults.n_items; i > 1; i--) {
        struct fault f = faults.items[i - 1];
        state = state * UINT64_C(6364136223846793005) + 1442695040888963407;
        unsigned other = (unsigned)((state >> 33) % i);
        faults.items[i - 1] = faults.items[other];
        faults.items[other] = f;
    }
    qsort(faults.items, faults.n_items, sizeof *faults.items, compare);
    faults.n_nodes = n_nodes;
    faults.load_begin = faults.ready_at = faults.healthy_at = now_ns();
}

static bool is_own_transfer(const struct fault *f)
{
    return !faults.options.has_driver && strcmp(f->name, "transfer") == 0;
}

/* It hits a follower at its begin, and the leader at its end. */
static bool is_lag(const struct fault *f)
{
    return strcmp(f->name, "lag") == 0;
}

/* Begin the next fault if it is due and the cluster is healthy. Without a
 * driver a leader is enough, because nothing restarts a node. */
static const char *begin_next(struct fault *f, uint64_t now)
{
    static char failure[FAULT_NAME_MAX + 64];
    bool has_driver = faults.options.has_driver;
    if (!(has_driver ? monitor_is_healthy(now) : monitor_has_leader(now))) {
        if (now <= faults.healthy_at + patience_ns) {
            return NULL;
        }
        (void)snprintf(failure, sizeof failure,
                       "%" PRIu64 " s after %s the cluster is not healthy",
                       patience_ns / NS_PER_S,
                       faults.current > 0 ? f[-1].name : "its start");
        return failure;
    }
    faults.healthy_at = now;
    if (now < (f->at != 0 ? faults.load_begin + f->at
                          : faults.ready_at + faults.options.gap_ns)) {
        return NULL;
    }
    f->node = !has_driver     ? monitor_reign()->leader - 1
              : f->target < 0 ? (unsigned)monitor_leader()
                              : (unsigned)f->target;
    if ((faults.options.at_follower || is_lag(f)) && f->target < 0 &&
        strcmp(f->name, "transfer") != 0) {
        f->is_at_follower = true;
        f->node = (f->node + 1) % faults.n_nodes;
    }
    f->leader = is_lag(f) ? (unsigned)monitor_leader() : f->node;
    f->begin = now;
    if (has_driver) {
        driver_start("begin", f->name, f->node + 1);
        /* Fast questions would be a load on a sick node. */
        monitor_set_fast(!fault_is_sickness(f) && !is_lag(f));
        monitor_spare(fault_is_sickness(f) ? (int)f->node : -1);
    } else if (is_own_transfer(f)) {
        monitor_transfer_begin();
    }
    faults.step = STEP_BEGIN;
    return NULL;
}

static bool begins_with(const char *text, const char *word)
{
    return strncmp(text, word, strlen(word)) == 0;
}

static void take_result(struct fault *f, const char *line)
{
    if (begins_with(line, "reached: ") || begins_with(line, "missed: ") ||
        begins_with(line, "failed: ")) {
        err_escape(f->result, sizeof f->result, line, strlen(line));
    }
}

/* Whether the command that causes or repairs the fault has ended. */
static bool command_is_done(struct fault *f)
{
    if (is_own_transfer(f)) {
        if (monitor_transfer_state() == TRANSFER_FAILED) {
            faults.failure = "a transfer failed";
        }
        return monitor_transfer_state() != TRANSFER_PENDING;
    }
    if (faults.options.has_driver && driver_is_done()) {
        take_result(f, driver_wait());
    }
    return driver_is_done();
}

/* The monitor sees the result of a transfer a moment after its reply. */
static bool awaits_change(const struct fault *f)
{
    return is_own_transfer(f) && f->leader_at == 0 &&
           monitor_transfer_state() != TRANSFER_FAILED;
}

/* Insert a fault of the same name after the current one. */
static struct fault *repeat(const struct fault *done, int target)
{
    struct fault *next = &faults.items[faults.current + 1];
    add(done->name, strlen(done->name));
    memmove(next + 1, next,
            (size_t)(&faults.items[faults.n_items - 1] - next) * sizeof *next);
    memset(next, 0, sizeof *next);
    memcpy(next->name, done->name, sizeof next->name);
    next->target = target;
    return next;
}

/* Plan the restart of the next node, or another try. Returns NULL, or why the
 * run cannot continue. */
static const char *follow_up(const struct fault *done)
{
    static char text[FAULT_NAME_MAX + FAULT_RESULT_MAX + 32];
    (void)snprintf(text, sizeof text, "%s at node %u %s", done->name,
                   done->node + 1, done->result);
    if (fault_has_missed(done) && done->n_misses + 1 < TRIES_MAX) {
        live_note("%s; trying again", text);
        repeat(done, done->target)->n_misses = done->n_misses + 1;
    } else if (fault_has_missed(done) || begins_with(done->result, "failed")) {
        return text;
    } else if (strcmp(done->name, rolling) == 0 &&
               done->target + 1 < (int)faults.n_nodes) {
        repeat(done, done->target + 1);
    }
    return NULL;
}

/* The time without a leader begins when the connection to the old one broke,
 * else when the driver had caused the fault. */
static void watch_leader(struct fault *f)
{
    int leader = monitor_leader();
    uint64_t since, lost_at = monitor_at(f->leader)->lost_at;
    if (is_lag(f) && f->leader_ns == 0 && lost_at > f->begin) {
        monitor_set_fast(true);
    }
    if (f->leader_ns != 0 || leader < 0 || (unsigned)leader == f->leader) {
        return;
    }
    since = monitor_at((unsigned)leader)->leads_since;
    if (since <= f->begin) {
        return;
    }
    f->leader_at = since;
    if (lost_at > f->begin && lost_at < since) {
        f->leader_ns = since - lost_at;
    } else {
        f->leader_ns =
            since - (f->begun != 0 && f->begun < since ? f->begun : f->begin);
    }
    f->leader_from = since - f->leader_ns;
    f->successor = (unsigned)leader + 1;
    monitor_set_fast(false);
}

bool faults_claim(unsigned successor, uint64_t at)
{
    struct fault *f = &faults.items[faults.current];
    if (faults.step == STEP_WAIT || !awaits_change(f) || at < f->begin) {
        return false;
    }
    f->leader_from = f->begin;
    f->leader_at = at;
    f->successor = successor;
    return true;
}

const char *faults_step(uint64_t now)
{
    struct fault *f = &faults.items[faults.current];
    if (faults_are_done()) {
        return NULL;
    }
    if (faults.step == STEP_WAIT) {
        return begin_next(f, now);
    }
    if (faults.options.has_driver) {
        watch_leader(f);
    }
    if (faults.step == STEP_BEGIN && command_is_done(f)) {
        f->begun = now;
        faults.step = STEP_HOLD;
    } else if (faults.step == STEP_HOLD &&
               now >= f->begin + faults.options.hold_ns &&
               (!awaits_change(f) || now > f->begun + NS_PER_S)) {
        f->end = now;
        if (faults.options.has_driver) {
            driver_start("end", f->name, f->node + 1);
        }
        faults.step = STEP_END;
    } else if (faults.step == STEP_END && command_is_done(f)) {
        f->ended = faults.ready_at = faults.healthy_at = now;
        monitor_set_fast(false);
        load_balance();
        monitor_spare(-1);
        const char *failure = follow_up(f);
        faults.current++;
        faults.step = STEP_WAIT;
        return failure;
    }
    return NULL;
}

void faults_add_observed(const struct fault *f)
{
    if (faults.n_items + faults.n_observed < FAULTS_MAX) {
        faults.observed[faults.n_observed++] = *f;
    } else {
        faults.failure = "the leader changed too often to list all changes";
    }
}

static int compare_begins(const void *a, const void *b)
{
    const struct fault *x = a, *y = b;
    return x->begin < y->begin ? -1 : x->begin > y->begin;
}

const char *faults_end(uint64_t now)
{
    if (faults.step != STEP_WAIT) {
        faults.items[faults.current++].ended = now;
        faults.step = STEP_WAIT;
    }
    memcpy(&faults.items[faults.current], faults.observed,
           faults.n_observed * sizeof *faults.observed);
    faults.n_items = faults.current += faults.n_observed;
    qsort(faults.items, faults.n_items, sizeof *faults.items, compare_begins);
    for (unsigned i = 1; i < faults.n_items; i++) {
        if (faults.items[i - 1].ended > faults.items[i].begin) {
            faults.items[i - 1].ended = faults.items[i].begin;
        }
    }
    return faults.failure;
}

bool faults_are_done(void)
{
    return faults.current == faults.n_items;
}

const char *faults_now(void)
{
    static char text[FAULT_NAME_MAX + 32];
    const struct fault *f = &faults.items[faults.current];
    if (faults_are_done() || faults.step == STEP_WAIT) {
        return "none";
    }
    (void)snprintf(text, sizeof text, "%s, node %u", f->name, f->node + 1);
    return text;
}

unsigned faults_count(void)
{
    return faults.n_items;
}

const struct fault *faults_at(unsigned i)
{
    return &faults.items[i];
}

const char *fault_cause(const struct fault *f)
{
    return f->cause[0] != '\0' ? f->cause : f->name;
}

bool fault_is_sickness(const struct fault *f)
{
    static const char *const kinds[] = {"drop-large", "drop-some", "far",
                                        "thin-link", "slow-cpu"};
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        if (strncmp(f->name, kinds[i], strlen(kinds[i])) == 0) {
            return true;
        }
    }
    return false;
}

bool fault_is_of_storage(const struct fault *f)
{
    return is_lag(f) || strcmp(f->name, "damage") == 0;
}

bool fault_has_missed(const struct fault *f)
{
    return begins_with(f->result, "missed");
}

void fault_print(FILE *out, const struct fault *f)
{
    (void)fprintf(out,
                  "{\"fault\":\"%s\",\"node\":%u,\"start\":%" PRIu64
                  ",\"end\":%" PRIu64 "}\n",
                  f->name, f->node + 1, f->begin, f->ended);
}
