/* Times and rates vary by factors, so all distances are those of logarithms. */
#include "bench/cluster/noise.h"

#include <math.h>

/* The factor by which two single runs can differ on a busy machine. */
static const double single_factors[] = {
    [SAVED_RATE] = 2,   [SAVED_LATENCY] = 3, [SAVED_TAIL] = 20,
    [SAVED_OUTAGE] = 3, [SAVED_USAGE] = 2,   [SAVED_COUNT] = 3};
/* Repeats can agree by accident, so a smaller factor is always noise. */
static const double factor_min = 1.1;
/* Student's t for 99%, two-sided, by the degrees of freedom. */
static const double student[] = {0,    63.66, 9.92, 5.84, 4.60, 4.03,
                                 3.71, 3.50,  3.36, 3.25, 3.17};
_Static_assert(sizeof student / sizeof *student == COMPARE_RUNS_MAX - 1,
               "one value for each number of runs");

/* The addend admits 0, and keeps a few failed requests from being a factor. */
static double log_of(const struct saved_measure *m)
{
    return log(m->value + (m->kind == SAVED_COUNT ? 3 : 0.001));
}

struct moments {
    double mean, squares, range;
};

static struct moments moments_of(const struct noise_group *g)
{
    struct moments m = {0};
    for (size_t i = 0; i < g->n; i++) {
        m.mean += log_of(g->items[i]) / (double)g->n;
    }
    for (size_t i = 0; i < g->n; i++) {
        m.squares += pow(log_of(g->items[i]) - m.mean, 2);
        for (size_t k = 0; k < g->n; k++) {
            m.range = fmax(m.range, log_of(g->items[i]) - log_of(g->items[k]));
        }
    }
    return m;
}

/* The spread of a run at the scale of a lower value. Otherwise a slow run that
 * varies by its own size would not differ from any fast one. */
static double spread_at(const struct saved_measure *m, double lower)
{
    return m->value > lower ? m->spread * lower / m->value : m->spread;
}

static enum noise_verdict judge_singles(const struct saved_measure *a,
                                        const struct saved_measure *b)
{
    double lower = fmin(a->value, b->value);
    if (fabs(a->value - b->value) <=
        fmax(spread_at(a, lower), spread_at(b, lower))) {
        return NOISE_WITHIN;
    }
    return (a->is_spread_reliable || b->is_spread_reliable) &&
                   fabs(log_of(a) - log_of(b)) > log(single_factors[a->kind])
               ? NOISE_BEYOND
               : NOISE_UNKNOWN;
}

enum noise_verdict noise_judge(const struct noise_group *a,
                               const struct noise_group *b)
{
    struct moments x = moments_of(a), y = moments_of(b);
    size_t freedom = a->n + b->n - 2;
    double distance = fabs(x.mean - y.mean);
    if (distance < log(factor_min)) {
        return NOISE_WITHIN;
    }
    if (freedom == 0) {
        return judge_singles(a->items[0], b->items[0]);
    }
    double error = sqrt((x.squares + y.squares) / (double)freedom *
                        (1 / (double)a->n + 1 / (double)b->n));
    /* With few repeats, the t-test would miss what single runs show. */
    double obvious = fmax(log(single_factors[a->items[0]->kind]),
                          2 * fmax(x.range, y.range));
    return distance > fmin(student[freedom] * error, obvious) ? NOISE_BEYOND
                                                              : NOISE_WITHIN;
}

double noise_mean(const struct noise_group *g)
{
    double sum = 0;
    for (size_t i = 0; i < g->n; i++) {
        sum += g->items[i]->value;
    }
    return sum / (double)g->n;
}
