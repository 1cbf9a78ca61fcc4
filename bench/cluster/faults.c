/* See faults.h. */
#include "bench/cluster/faults.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "bench/cluster/driver.h"
#include "bench/cluster/load.h"
#include "bench/cluster/monitor.h"
#include "cli/output/text.h"
#include "util/value.h"

static const uint64_t recovery_ns = 60 * NS_PER_S; /* limit */
static const uint64_t poll_ns = 10 * NS_PER_MS;

static struct {
    struct fault_options options;
    struct fault items[FAULTS_MAX];
    unsigned n_items, current, n_nodes;
    enum { STEP_WAIT, STEP_BEGIN, STEP_HOLD, STEP_END } step;
    uint64_t load_begin, ready_at, healthy_at;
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

/* The name is written to JSON and XML as it is. */
static bool is_plain(const char *name, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (iscntrl((uint8_t)name[i]) || strchr("<>&\"\\", name[i]) != NULL) {
            return false;
        }
    }
    return text_is_utf8(name, size);
}

void faults_add(const char *text)
{
    size_t size = strcspn(text, ":@");
    const char *when = text + strcspn(text, "@");
    struct bytes times = {(const uint8_t *)text + size,
                          (size_t)(when - text) - size};
    uint64_t count = 1, at_ms = 0;
    char shown[80];
    if (!is_plain(text, size) ||
        (times.size > 0 && value_parse(bytes_after(times, 1), VALUE_NUMBER, 1,
                                       UINT64_MAX, &count, NULL) != 0) ||
        (*when == '@' && value_parse(bytes_of(when + 1), VALUE_TIME, 0,
                                     VALUE_TIME_MAX, &at_ms, NULL) != 0) ||
        (at_ms > 0 && count > 1)) {
        die("--fault %s is invalid; use NAME, NAME:COUNT or NAME@TIME, with a "
            "name such as slow-sync",
            err_escape(shown, sizeof shown, text, strlen(text)));
    }
    while (count-- > 0) {
        add(text, size)->at = at_ms * NS_PER_MS;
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

/* Begin the next fault if it is due and the cluster is healthy. */
static void begin_next(struct fault *f, uint64_t now)
{
    uint64_t due = faults.ready_at + faults.options.gap_ns;
    if (monitor_is_healthy(now)) {
        faults.healthy_at = now;
    } else {
        if (now > faults.healthy_at + recovery_ns) {
            die("%" PRIu64 " s after %s the cluster is not healthy",
                recovery_ns / NS_PER_S,
                faults.current > 0 ? faults.items[faults.current - 1].name
                                   : "its start");
        }
        return;
    }
    if (f->at != 0) {
        due = faults.load_begin + f->at;
    }
    if (now < due) {
        return;
    }
    f->node = f->target < 0 ? (unsigned)monitor_leader() : (unsigned)f->target;
    f->begin = now;
    driver_start("begin", f->name, f->node + 1);
    monitor_set_fast(true);
    faults.step = STEP_BEGIN;
}

/* Insert the restart of the next node. */
static void continue_rolling(const struct fault *done)
{
    struct fault *next = &faults.items[faults.current + 1];
    int target = done->target + 1;
    if (strcmp(done->name, rolling) != 0 || target == (int)faults.n_nodes) {
        return;
    }
    add(rolling, sizeof rolling - 1);
    memmove(next + 1, next,
            (size_t)(&faults.items[faults.n_items - 1] - next) * sizeof *next);
    memset(next, 0, sizeof *next);
    memcpy(next->name, rolling, sizeof rolling);
    next->target = target;
}

/* The time without a leader begins when the connection to the old one broke,
 * else when the driver had caused the fault. */
static void watch_leader(struct fault *f)
{
    int leader = monitor_leader();
    uint64_t since, lost_at = monitor_lost_at(f->node);
    if (f->leader_ns != 0 || leader < 0 || (unsigned)leader == f->node) {
        return;
    }
    since = monitor_leads_since((unsigned)leader);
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
    monitor_set_fast(false);
}

uint64_t faults_step(uint64_t now)
{
    struct fault *f = &faults.items[faults.current];
    if (faults_are_done()) {
        return NEVER;
    }
    if (faults.step != STEP_WAIT) {
        watch_leader(f);
    }
    if (faults.step == STEP_WAIT) {
        begin_next(f, now);
    } else if (faults.step == STEP_BEGIN && driver_is_done()) {
        driver_wait();
        f->begun = now;
        faults.step = STEP_HOLD;
    } else if (faults.step == STEP_HOLD &&
               now >= f->begin + faults.options.hold_ns) {
        f->end = now;
        driver_start("end", f->name, f->node + 1);
        faults.step = STEP_END;
    } else if (faults.step == STEP_END && driver_is_done()) {
        driver_wait();
        f->ended = faults.ready_at = faults.healthy_at = now;
        monitor_set_fast(false);
        load_balance();
        continue_rolling(f);
        faults.current++;
        faults.step = STEP_WAIT;
    }
    return now + poll_ns;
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

void fault_print(FILE *out, const struct fault *f)
{
    (void)fprintf(out,
                  "{\"fault\":\"%s\",\"node\":%u,\"start\":%" PRIu64
                  ",\"end\":%" PRIu64 "}\n",
                  f->name, f->node + 1, f->begin, f->ended);
}
