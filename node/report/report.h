/* Writes a number as a field of INFO or as a metric in Prometheus' text format
 * 0.0.4, so that one call in info.c describes it for both.
 *
 * field    its name in INFO; NULL: INFO does not have it.
 * metric   its name after "concordkv_", with labels if any: `a_total{b="c"}`.
 *          A name that ends in _total is a counter, another a gauge. Those
 *          that differ only in labels must follow each other.
 * help     one sentence; only the first of a name is used.
 *
 * Metrics are public: no label may contain text that a client has sent.
 * All pointers are borrowed. Errors: text->failed. */
#ifndef NODE_REPORT_REPORT_H
#define NODE_REPORT_REPORT_H

#include "node/resp/buffer.h"
#include "util/histogram.h"

enum { REPORT_METRIC_MAX = 160 };

struct report {
    struct buffer *text;
    bool metrics;                 /* else INFO */
    char last[REPORT_METRIC_MAX]; /* name whose help was written last */
};

/* Append to INFO only. */
void report_printf(struct report *r, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* The same for a field. A NULL value is omitted. */
void report_text(struct report *r, const char *name, const char *value);
void report_field(struct report *r, const char *name, uint64_t value);
void report_hex(struct report *r, const char *name, const uint8_t *bytes,
                size_t n);

void report_number(struct report *r, const char *field, uint64_t value,
                   const char *metric, const char *help);
/* The metric is in seconds. The field is in ms, or in seconds too. */
void report_ms(struct report *r, const char *field, uint64_t ms,
               const char *metric, const char *help);
void report_signed_ms(struct report *r, const char *field, int64_t ms,
                      const char *metric, const char *help);
void report_seconds(struct report *r, const char *field, uint64_t us,
                    const char *metric, const char *help);
/* Write quantiles to INFO, unless h is empty. The metric (NULL: none) has
 * buckets in seconds, so h must count microseconds. h may be NULL. */
void report_histogram(struct report *r, const char *field,
                      const struct histogram *h, const char *metric,
                      const char *help);

#endif
