/* The chart of a run: successful requests per second, their latency, and the
 * faults, over time. See report.h.
 *
 * Each point represents 1/POINTS of the run, at least 10 ms. Colors have
 * enough contrast on white and on black. */
#include <math.h>
#include <string.h>

#include "bench/cluster/loop.h"
#include "bench/cluster/report.h"

enum {
    POINTS = 180,
    WIDTH = 900,
    LEFT = 70,
    RIGHT = 20,
    RATE_TOP = 74,
    RATE_BOTTOM = 204,
    LATENCY_TOP = 250,
    LATENCY_BOTTOM = 350,
    HEIGHT = 392,
    LABEL_WIDTH = 128
};

static const double latency_min_ms = 0.1;

struct point {
    unsigned n; /* successful requests */
    double p50_ms, p99_ms;
};

struct chart {
    struct point points[POINTS];
    unsigned n_points;
    double seconds, point_seconds;
    double rate_max, latency_max_ms; /* of the axes */
};

static const struct {
    const char *fault, *text;
} texts[] = {{"none", "no fault"},
             {"kill", "leader killed"},
             {"terminate", "leader shut down"},
             {"pause", "leader frozen"},
             {"partition", "leader cut off"},
             {"partition-in", "leader is deaf"},
             {"partition-out", "leader is mute"},
             {"transfer", "leader changed"},
             {"rolling-restart", "node restarted"},
             {"slow-sync", "leader's disk slow"},
             {"stall-sync", "leader's disk stalls"},
             {"fail-sync", "leader's disk fails"},
             {"full-disk", "leader's disk full"}};

static const char *text_of(const struct fault *f, char out[64])
{
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        if (strcmp(texts[i].fault, f->name) == 0) {
            return texts[i].text;
        }
    }
    (void)snprintf(out, 64, "%s, node %u", f->name, f->node + 1);
    return out;
}

/* Up to a multiple of the highest power of ten. */
static double round_up(double value)
{
    double unit = pow(10, floor(log10(value > 1 ? value : 1)));
    return ceil(value / unit) * unit;
}

static void close_point(struct chart *c, unsigned i, struct histogram *latency)
{
    struct point *p = &c->points[i];
    p->p50_ms = (double)histogram_quantile(latency, 0.5) / 1e6;
    p->p99_ms = (double)histogram_quantile(latency, 0.99) / 1e6;
    c->latency_max_ms =
        p->p99_ms > c->latency_max_ms ? p->p99_ms : c->latency_max_ms;
    histogram_reset(latency);
}

static void collect(struct chart *c, const struct report *r,
                    const struct history *h)
{
    static struct histogram latency;
    unsigned current = 0;
    memset(c, 0, sizeof *c);
    c->seconds = (double)(r->end - r->begin) / (double)NS_PER_S;
    c->n_points =
        c->seconds > POINTS / 100.0 ? POINTS : (unsigned)(c->seconds * 100) + 1;
    c->point_seconds = c->seconds / c->n_points;
    for (size_t i = 0; i < h->n_ops; i++) {
        const struct op *op = history_at(h, i);
        if (op->end < r->begin || op->end >= r->end ||
            op->outcome != OUTCOME_OK) {
            continue;
        }
        unsigned at = (unsigned)((double)(op->end - r->begin) /
                                 (double)NS_PER_S / c->point_seconds);
        at = at < c->n_points ? at : c->n_points - 1;
        while (current < at) {
            close_point(c, current++, &latency);
        }
        c->points[at].n++;
        histogram_record(&latency, op_latency_ns(op));
    }
    close_point(c, current, &latency);
    /* Requests that waited for the end of an outage may exceed it. */
    c->rate_max = round_up(1.4 * (double)r->all.latency.n / c->seconds);
    c->latency_max_ms = c->latency_max_ms > 10 ? c->latency_max_ms : 10;
}

/* ---- drawing -------------------------------------------------------------*/

static double x_of(const struct chart *c, double seconds)
{
    return LEFT + (WIDTH - LEFT - RIGHT) * seconds / c->seconds;
}

static double y_of_rate(const struct chart *c, double rate)
{
    double share = rate < c->rate_max ? rate / c->rate_max : 1;
    return RATE_BOTTOM - (RATE_BOTTOM - RATE_TOP) * share;
}

static double y_of_latency(const struct chart *c, double ms)
{
    double decades = log10(c->latency_max_ms / latency_min_ms);
    double value =
        log10((ms > latency_min_ms ? ms : latency_min_ms) / latency_min_ms);
    return LATENCY_BOTTOM - (LATENCY_BOTTOM - LATENCY_TOP) * value / decades;
}

static void draw_line(FILE *out, double y, const char *label)
{
    (void)fprintf(out,
                  "<path class=\"grid\" d=\"M%d %.1fH%d\"/>"
                  "<text x=\"%d\" y=\"%.1f\" text-anchor=\"end\">%s</text>\n",
                  LEFT, y, WIDTH - RIGHT, LEFT - 8, y + 4, label);
}

static void draw_axes(const struct chart *c, FILE *out)
{
    char label[32];
    double step = round_up(c->seconds / 10);
    for (int i = 0; i <= 2; i++) {
        double rate = c->rate_max * i / 2;
        (void)snprintf(label, sizeof label, "%.0f/s", rate);
        draw_line(out, y_of_rate(c, rate), label);
    }
    for (double ms = latency_min_ms; ms <= c->latency_max_ms * 1.01; ms *= 10) {
        (void)snprintf(label, sizeof label, "%g ms", ms);
        draw_line(out, y_of_latency(c, ms), label);
    }
    for (double at = 0; at <= c->seconds; at += step) {
        (void)fprintf(out,
                      "<text x=\"%.1f\" y=\"%d\" text-anchor=\"middle\">%g "
                      "s</text>\n",
                      x_of(c, at), LATENCY_BOTTOM + 18, at);
    }
}

/* A band for each fault, and labels as far as they fit. */
static void draw_faults(const struct chart *c, const struct report *r,
                        FILE *out)
{
    double free_from = 0;
    char text[64];
    for (unsigned i = 0; i < faults_count(); i++) {
        const struct fault *f = faults_at(i);
        double from = x_of(c, (double)(f->begin - r->begin) / 1e9);
        double to = x_of(c, (double)(f->ended - r->begin) / 1e9);
        (void)fprintf(
            out,
            "<rect class=\"fault\" x=\"%.1f\" y=\"%d\" width=\"%.1f\" "
            "height=\"%d\"/>\n",
            from, RATE_TOP, to - from + 1, LATENCY_BOTTOM - RATE_TOP);
        if (from < free_from || from > WIDTH - LABEL_WIDTH) {
            continue;
        }
        (void)fprintf(out,
                      "<text class=\"name\" x=\"%.1f\" y=\"%d\">%s</text>"
                      "<text x=\"%.1f\" y=\"%d\">no write for %.0f ms</text>\n",
                      from, RATE_TOP - 22, text_of(f, text), from, RATE_TOP - 7,
                      (double)r->writes.outage[i] / 1e6);
        free_from = from + LABEL_WIDTH;
    }
}

static void draw_rate(const struct chart *c, FILE *out)
{
    (void)fprintf(out, "<path class=\"rate\" d=\"M%d %d", LEFT, RATE_BOTTOM);
    for (unsigned i = 0; i < c->n_points; i++) {
        (void)fprintf(out, "V%.1fH%.1f",
                      y_of_rate(c, c->points[i].n / c->point_seconds),
                      x_of(c, (i + 1) * c->point_seconds));
    }
    (void)fprintf(out, "V%dz\"/>\n", RATE_BOTTOM);
}

static void draw_latency(const struct chart *c, bool is_p99, FILE *out)
{
    bool is_down = false; /* the pen */
    (void)fprintf(out, "<path class=\"%s\" d=\"", is_p99 ? "p99" : "p50");
    for (unsigned i = 0; i < c->n_points; i++) {
        const struct point *p = &c->points[i];
        if (p->n > 0) { /* a gap if nothing was answered */
            (void)fprintf(out, "%c%.1f %.1f", is_down ? 'L' : 'M',
                          x_of(c, (i + 0.5) * c->point_seconds),
                          y_of_latency(c, is_p99 ? p->p99_ms : p->p50_ms));
        }
        is_down = p->n > 0;
    }
    (void)fputs("\"/>\n", out);
}

void report_draw(const struct report *r, const struct history *h, FILE *out)
{
    static struct chart c; /* large */
    collect(&c, r, h);
    (void)fprintf(
        out,
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 %d %d\" "
        "font-family=\"sans-serif\" font-size=\"12\" fill=\"#7a7f87\">\n"
        "<title>Throughput and latency while nodes fail</title>\n"
        "<style>path{fill:none;stroke-width:1.5}.grid{stroke:#7a7f87;"
        "stroke-width:.4}.fault{fill:#e5534b;fill-opacity:.18}"
        ".name{fill:#e5534b;font-weight:bold}.rate{fill:#2f81f7;fill-opacity:"
        ".7}.p99{stroke:#2f81f7}.p50{stroke:#7a7f87}</style>\n",
        WIDTH, HEIGHT);
    (void)fprintf(
        out,
        "<text x=\"%d\" y=\"16\">Requests answered per second. Red: from a "
        "fault until the node is back.</text>\n"
        "<text x=\"%d\" y=\"%d\">Latency: <tspan font-weight=\"bold\">half"
        "</tspan> and <tspan fill=\"#2f81f7\" "
        "font-weight=\"bold\">99%%</tspan> "
        "of the requests took no longer</text>\n",
        LEFT, LEFT, LATENCY_TOP - 12);
    draw_faults(&c, r, out);
    draw_axes(&c, out);
    draw_rate(&c, out);
    draw_latency(&c, false, out);
    draw_latency(&c, true, out);
    (void)fputs("</svg>\n", out);
}
