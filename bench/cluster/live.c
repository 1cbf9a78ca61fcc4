/* See live.h. */
#include "bench/cluster/live.h"

#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include "bench/cluster/faults.h"
#include "bench/cluster/loop.h"
#include "bench/cluster/monitor.h"
#include "util/histogram.h"

enum { COLUMNS = 60 };

static const uint64_t interval_ns = 200 * NS_PER_MS;

static struct {
    uint64_t begin, next;
    size_t n_seen;           /* requests of the history */
    uint64_t rates[COLUMNS]; /* the last ones, per second */
    uint64_t outcomes[OUTCOMES];
    bool is_drawn;
} live;

/* The last rates as bars. */
static void draw_bars(void)
{
    static const char *const bars[] = {" ", "▁", "▂", "▃", "▄",
                                       "▅", "▆", "▇", "█"};
    uint64_t highest = 1;
    for (int i = 0; i < COLUMNS; i++) {
        highest = live.rates[i] > highest ? live.rates[i] : highest;
    }
    for (int i = 0; i < COLUMNS; i++) {
        (void)fputs(bars[(live.rates[i] * 8 + highest - 1) / highest], stderr);
    }
}

void live_step(const struct history *h, uint64_t now)
{
    static struct histogram latency;
    uint64_t elapsed = now - live.next + interval_ns;
    if (now < live.next || !isatty(STDERR_FILENO)) {
        return;
    }
    live.begin = live.begin == 0 ? now : live.begin;
    elapsed = live.next == 0 ? interval_ns : elapsed;
    live.next = now + interval_ns;
    histogram_reset(&latency);
    for (; live.n_seen < h->n_ops; live.n_seen++) {
        const struct op *op = history_at(h, live.n_seen);
        live.outcomes[op->outcome]++;
        if (op->outcome == OUTCOME_OK) {
            histogram_record(&latency, op_latency_ns(op));
        }
    }
    memmove(live.rates, live.rates + 1, sizeof live.rates - sizeof *live.rates);
    live.rates[COLUMNS - 1] = latency.n * NS_PER_S / elapsed;
    (void)fprintf(
        stderr,
        "%s\033[K%5.1f s  %6llu requests/s  p50 %.1f ms  p99 %.1f ms  "
        "max %.1f ms  errors %llu  unknown %llu\n\033[K",
        live.is_drawn ? "\033[3A" : "",
        (double)(now - live.begin) / (double)NS_PER_S,
        (unsigned long long)live.rates[COLUMNS - 1],
        (double)histogram_quantile(&latency, 0.5) / 1e6,
        (double)histogram_quantile(&latency, 0.99) / 1e6,
        (double)latency.max / 1e6,
        (unsigned long long)live.outcomes[OUTCOME_ERROR],
        (unsigned long long)live.outcomes[OUTCOME_UNKNOWN]);
    draw_bars();
    (void)fputs("\n\033[K", stderr);
    if (monitor_reign()->term != 0) {
        (void)fprintf(stderr, "leader: node %u", monitor_reign()->leader);
    }
    if (!faults_are_done()) {
        (void)fprintf(stderr, "; fault: %s", faults_now());
    }
    (void)fputc('\n', stderr);
    live.is_drawn = true;
}

void live_note(const char *format, ...)
{
    va_list args;
    (void)fputs(live.is_drawn ? "\033[3A\033[J" : "", stderr);
    live.is_drawn = false;
    va_start(args, format);
    (void)vfprintf(stderr, format, args);
    va_end(args);
    (void)fputc('\n', stderr);
}

void live_end(void)
{
    if (live.is_drawn) {
        (void)fputc('\n', stderr);
    }
    live.is_drawn = false;
}
