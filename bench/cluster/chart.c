/* The chart of a run: successful requests per second, their latency, the
 * log with its snapshots, and the faults, over time. See report.h.
 *
 * A few faults have a label each. Many have a letter for their kind, which a
 * key explains, and the run is cut into rows of at most ROW_FAULTS_MAX. Each
 * point represents 1/POINTS of its row, at least 10 ms. */
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "bench/cluster/recovery.h"
#include "bench/cluster/report.h"
#include "bench/cluster/svg.h"

/* Positions in a row count from the top of its rate panel. */
enum {
    POINTS = 180,
    WIDTH = SVG_WIDTH,
    LEFT = 76,
    RIGHT = SVG_MARGIN,
    PLOT_WIDTH = WIDTH - LEFT - RIGHT,
    LEGEND_HEIGHT = SVG_LINE_HEIGHT,
    RATE_BOTTOM = 130,
    LATENCY_TOP = 176,
    LATENCY_BOTTOM = 276,
    LOG_TOP = 318,
    LOG_HEIGHT = 38, /* of the strip of one node */
    LOG_STEP = LOG_HEIGHT + 6,
    AXIS_HEIGHT = 36,
    POINTER_HEIGHT = 18, /* of the line from a label to its fault */
    LINE_HEIGHT = 17,
    LETTER_WIDTH = 9, /* more than the mean of a wide font */
    ROW_FAULTS_MAX = PLOT_WIDTH / LINE_HEIGHT,
    LABEL_LINES_MAX = 3,
    LABEL_MAX = 64
};

static const double latency_min_ms = 0.1;

struct point {
    unsigned n; /* successful requests */
    double p50_ms, p99_ms;
};

struct row {
    struct point points[POINTS];
    unsigned n_points;
    double from, seconds, point_seconds; /* from: since the begin of the run */
    unsigned first_fault, n_faults;
};

struct chart {
    const struct report *report;
    struct row *rows;
    unsigned n_rows;
    double rate_step, rate_max, latency_max_ms; /* of the axes */
    double rate_peak;   /* of the points; may exceed the axis */
    double log_max_mib; /* of its axis; 0: there is no such panel */
    int bottom;         /* of the last panel */
    bool has_recoveries;
    bool has_letters; /* instead of labels */
    int label_width, label_height;
};

static const struct {
    const char *fault, *text;
} texts[] = {{"none", "no fault"},
             {"kill", "leader killed"},
             {"terminate", "leader shut down"},
             {"stop", "leader shut down"},
             {"pause", "leader frozen"},
             {"partition", "leader cut off"},
             {"partition-in", "leader cannot receive"},
             {"partition-out", "leader cannot send"},
             {"unplug", "leader unplugged"},
             {"drop-replies", "leader's replies lost"},
             {"replace", "leader loses its data"},
             {"lag", "lag, leader killed"},
             {"damage", "leader damaged"},
             {"transfer", "transfer"},
             {"rolling-restart", "node restarted"},
             {"slow-sync", "leader's disk slow"},
             {"stall-sync", "leader's disk stalls"},
             {"fail-sync", "leader's disk fails"},
             {"full-disk", "leader's disk full"},
             {"slow-cpu", "leader starved"},
             {"drop-large", "leader's MTU wrong"},
             {"drop-some", "leader's link lossy"},
             {"far", "leader far away"},
             {"thin-link", "leader's link thin"},
             {"leader-lost", "leader lost"},
             {"leader-silent", "leader silent"},
             {"leader-changed", "leader changed"},
             {"no-leader", "no leader"}};

static const char *text_of(const struct fault *f, char out[LABEL_MAX])
{
    static const char leader[] = "leader";
    if (fault_has_missed(f)) {
        (void)snprintf(out, LABEL_MAX, "%s, missed", f->name);
        return out;
    }
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        const char *text = texts[i].text;
        if (strcmp(texts[i].fault, fault_cause(f)) != 0) {
            continue;
        }
        if (!f->is_at_follower ||
            strncmp(text, leader, sizeof leader - 1) != 0) {
            return text;
        }
        (void)snprintf(out, LABEL_MAX, "follower%s", text + sizeof leader - 1);
        return out;
    }
    return fault_cause(f);
}

/* One for each of REPORT_FAULTS_MAX causes; lower case if the fault has missed.
 */
static const char letters[] =
    "AaBbCcDdEeFfGgHhJjKkLlMmNnPpQqRrSsTtUuVvWwXxYyZz";
_Static_assert(sizeof letters > 2 * (size_t)REPORT_FAULTS_MAX,
               "too few letters");

static char letter_of(const struct chart *c, unsigned fault)
{
    const struct fault *f = faults_at(fault);
    size_t i = 0;
    while (strcmp(c->report->causes.items[i].name, fault_cause(f)) != 0) {
        i++;
    }
    return letters[2 * i + fault_has_missed(f)];
}

/* With the digits of the report's text. */
static const char *outage_of(const struct chart *c, unsigned fault,
                             char out[LABEL_MAX])
{
    (void)snprintf(out, LABEL_MAX, "%.1f ms",
                   (double)report_outages(c->report)->outage[fault] / 1e6);
    return out;
}

/* The lines of a fault's label: its name, its outage, and the time of the
 * recovery if that is shown. */
struct label {
    char lines[LABEL_LINES_MAX][LABEL_MAX];
};

static int n_label_lines(const struct chart *c)
{
    return c->has_recoveries ? 3 : 2;
}

static struct label label_of(const struct chart *c, unsigned fault)
{
    struct label l;
    char text[LABEL_MAX];
    uint64_t ns = c->report->recovery_ns[fault];
    bool is_long = ns >= NS_PER_S;
    (void)snprintf(l.lines[0], LABEL_MAX, "%s",
                   text_of(faults_at(fault), text));
    (void)snprintf(l.lines[1], LABEL_MAX, "outage %.32s",
                   outage_of(c, fault, text));
    if (!report_shows_recovery(c->report, fault)) {
        l.lines[2][0] = '\0';
    } else if (ns == NEVER) {
        (void)snprintf(l.lines[2], LABEL_MAX, "rate below 90%%");
    } else {
        (void)snprintf(l.lines[2], LABEL_MAX, "recovery %.*f %s", is_long,
                       (double)ns / (is_long ? 1e9 : 1e6),
                       is_long ? "s" : "ms");
    }
    return l;
}

static double seconds_of(const struct chart *c, uint64_t ns)
{
    return ((double)ns - (double)c->report->begin) / (double)NS_PER_S;
}

/* Up to a multiple of the highest power of ten. */
static double round_up(double value)
{
    double unit = pow(10, floor(log10(value > 1 ? value : 1)));
    return ceil(value / unit) * unit;
}

/* Up to 1, 2 or 5 times a power of ten. */
static double round_step(double value)
{
    double unit = pow(10, floor(log10(value))), n = value / unit;
    return unit * (n <= 1 ? 1 : n <= 2 ? 2 : n <= 5 ? 5 : 10);
}

static void close_point(struct chart *c, struct point *p,
                        struct histogram *latency)
{
    p->p50_ms = (double)histogram_quantile(latency, 0.5) / 1e6;
    p->p99_ms = (double)histogram_quantile(latency, 0.99) / 1e6;
    c->latency_max_ms = fmax(p->p99_ms, c->latency_max_ms);
    histogram_reset(latency);
}

/* Count the requests from *next on that ended in the row. */
static void collect(struct chart *c, struct row *row, const struct history *h,
                    size_t *next)
{
    static struct histogram latency;
    unsigned current = 0;
    row->n_points = row->seconds >= POINTS / 100.0
                        ? POINTS
                        : (unsigned)(row->seconds * 100) + 1;
    row->point_seconds = row->seconds / row->n_points;
    for (; *next < h->n_ops; ++*next) {
        const struct op *op = history_at(h, *next);
        if (op->end < c->report->begin || op->outcome != OUTCOME_OK) {
            continue;
        }
        double at =
            fmax(seconds_of(c, op->end) - row->from, 0) / row->point_seconds;
        if (at >= row->n_points) {
            break;
        }
        while (current < (unsigned)at) {
            close_point(c, &row->points[current++], &latency);
        }
        row->points[current].n++;
        histogram_record(&latency, op_latency_ns(op));
    }
    close_point(c, &row->points[current], &latency);
}

/* The rows have equal numbers of faults, and end between two of them. */
static void make_rows(struct chart *c, const struct history *h)
{
    unsigned n = faults_count();
    size_t next = 0;
    double from = 0;
    c->n_rows = n == 0 ? 1 : (n - 1) / ROW_FAULTS_MAX + 1;
    c->rows = calloc(c->n_rows, sizeof *c->rows);
    if (c->rows == NULL) {
        die("no memory for the chart");
    }
    for (unsigned i = 0; i < c->n_rows; i++) {
        struct row *row = &c->rows[i];
        unsigned end = n * (i + 1) / c->n_rows;
        uint64_t to = end == n ? c->report->end
                               : faults_at(end - 1)->ended / 2 +
                                     faults_at(end)->begin / 2;
        row->first_fault = n * i / c->n_rows;
        row->n_faults = end - row->first_fault;
        row->from = from;
        row->seconds = fmax(seconds_of(c, to) - from, 0.001);
        from += row->seconds;
        collect(c, row, h, &next);
        for (unsigned p = 0; p < row->n_points; p++) {
            c->rate_peak =
                fmax(row->points[p].n / row->point_seconds, c->rate_peak);
        }
    }
    /* The requests that waited in an outage end in a burst. An axis that held
     * the burst would flatten the other bars, so draw_cuts marks it instead. */
    double mean = (double)c->report->all.latency.n / from;
    double top = fmax(1.4 * fmax(mean, c->report->healthy_rate), 4);
    c->rate_step = round_step(top / 4);
    c->rate_max = ceil(top / c->rate_step) * c->rate_step;
}

/* In letters. */
static int longest_label(const struct chart *c)
{
    size_t longest = 0;
    for (unsigned i = 0; i < faults_count(); i++) {
        struct label l = label_of(c, i);
        for (int j = 0; j < n_label_lines(c); j++) {
            size_t n = strlen(l.lines[j]);
            longest = n > longest ? n : longest;
        }
    }
    return (int)longest;
}

static void measure_labels(struct chart *c)
{
    c->label_width = longest_label(c) * LETTER_WIDTH + 4;
    c->label_height = faults_count() > 0
                          ? n_label_lines(c) * LINE_HEIGHT + POINTER_HEIGHT
                          : 0;
    if ((int)faults_count() * c->label_width > PLOT_WIDTH) {
        c->has_letters = true;
        c->label_width = LINE_HEIGHT;
        c->label_height = LINE_HEIGHT + POINTER_HEIGHT;
    }
}

/* ---- drawing -------------------------------------------------------------*/

static double x_of(const struct row *row, double seconds)
{
    return LEFT + PLOT_WIDTH * (seconds - row->from) / row->seconds;
}

static double y_of_rate(const struct chart *c, double rate)
{
    return RATE_BOTTOM * (1 - fmin(rate / c->rate_max, 1));
}

static double y_of_latency(const struct chart *c, double ms)
{
    double decades = log10(c->latency_max_ms / latency_min_ms);
    double value = log10(fmax(ms, latency_min_ms) / latency_min_ms);
    return LATENCY_BOTTOM - (LATENCY_BOTTOM - LATENCY_TOP) * value / decades;
}

static void draw_line(FILE *out, double y, const char *label)
{
    (void)fprintf(out,
                  "<path class=\"grid\" d=\"M%d %.1fH%d\"/>"
                  "<text x=\"%d\" y=\"%.1f\" text-anchor=\"end\">%s</text>\n",
                  LEFT, y, WIDTH - RIGHT, LEFT - 8, y + 4, label);
}

static void draw_axes(const struct chart *c, const struct row *row, FILE *out)
{
    char label[32];
    double step = round_step(row->seconds / 10);
    for (int i = 0; i * c->rate_step <= c->rate_max; i++) {
        double rate = c->rate_step * i;
        (void)snprintf(label, sizeof label, "%.0f/s", rate);
        draw_line(out, y_of_rate(c, rate), label);
    }
    for (int i = 0; i <= log10(c->latency_max_ms / latency_min_ms) + 0.01;
         i++) {
        double ms = latency_min_ms * pow(10, i);
        (void)snprintf(label, sizeof label, "%g %s", ms < 500 ? ms : ms / 1000,
                       ms < 500 ? "ms" : "s");
        draw_line(out, y_of_latency(c, ms), label);
    }
    for (long i = (long)ceil(row->from / step);
         (double)i * step <= row->from + row->seconds; i++) {
        (void)fprintf(out,
                      "<text x=\"%.1f\" y=\"%d\" text-anchor=\"middle\">%g "
                      "s</text>\n",
                      x_of(row, (double)i * step), c->bottom + 20,
                      (double)i * step);
    }
    (void)fprintf(
        out,
        "<text x=\"%d\" y=\"%d\">Latency: <tspan font-weight=\"bold\">"
        "median</tspan> and <tspan fill=\"#2f81f7\" "
        "font-weight=\"bold\">p99</tspan></text>\n",
        LEFT, LATENCY_TOP - 14);
}

static void draw_label(const struct chart *c, unsigned fault, double x,
                       FILE *out)
{
    struct label l = label_of(c, fault);
    int y = -POINTER_HEIGHT - 4, n = l.lines[2][0] != '\0' ? 3 : 2;
    if (c->has_letters) {
        (void)snprintf(l.lines[0], LABEL_MAX, "%c", letter_of(c, fault));
        n = 1;
    }
    for (int i = 0; i < n; i++) {
        (void)fprintf(out,
                      "<text%s text-anchor=\"middle\" x=\"%.1f\" "
                      "y=\"%d\">%s</text>\n",
                      i == 0 ? " class=\"name\"" : "", x,
                      y - (n - 1 - i) * LINE_HEIGHT, l.lines[i]);
    }
}

/* A label is above its fault, unless its neighbors push it aside. */
static void draw_faults(const struct chart *c, const struct row *row, FILE *out)
{
    double centers[ROW_FAULTS_MAX], width = c->label_width;
    double limit = LEFT + (c->has_letters ? 0 : width / 2 - 40);
    for (unsigned i = 0; i < row->n_faults; i++) {
        uint64_t begin = faults_at(row->first_fault + i)->begin;
        centers[i] = fmax(x_of(row, seconds_of(c, begin)), limit);
        limit = centers[i] + width;
    }
    limit = WIDTH - RIGHT / 2.0 - width / 2;
    for (unsigned i = row->n_faults; i-- > 0;) {
        const struct fault *f = faults_at(row->first_fault + i);
        double from = x_of(row, seconds_of(c, f->begin));
        double size = fmax(x_of(row, seconds_of(c, f->ended)) - from, 1);
        double center = fmin(centers[i], limit);
        (void)fprintf(out,
                      "<path class=\"fault\" d=\"M%.1f 0h%.1fV%dH%.1fzM%.1f "
                      "%dh%.1fV%dH%.1fz\"/><path class=\"pointer\" "
                      "d=\"M%.1f %dL%.1f -2V%d\"/>\n",
                      from, size, RATE_BOTTOM, from, from, LATENCY_TOP, size,
                      LATENCY_BOTTOM, from, center, -POINTER_HEIGHT, from,
                      RATE_BOTTOM);
        draw_label(c, row->first_fault + i, center, out);
        limit = center - width;
    }
}

/* Draw each outage to scale, but wide enough to be seen. */
static void draw_outages(const struct chart *c, const struct row *row,
                         FILE *out)
{
    const struct report_gaps *g = report_outages(c->report);
    for (unsigned i = row->first_fault; i < row->first_fault + row->n_faults;
         i++) {
        uint64_t end = g->outage_end[i];
        double from = fmax(x_of(row, seconds_of(c, end - g->outage[i])), LEFT);
        double to = fmin(x_of(row, seconds_of(c, end)), WIDTH - RIGHT);
        if (g->outage[i] > 0) {
            (void)fprintf(
                out, "<path class=\"outage\" d=\"M%.1f 0h%.1fV%dH%.1fz\"/>\n",
                from, fmax(to - from, 1.5), RATE_BOTTOM, from);
        }
    }
}

static void draw_rate(const struct chart *c, const struct row *row, FILE *out)
{
    (void)fprintf(out, "<path class=\"rate\" d=\"M%d %d", LEFT, RATE_BOTTOM);
    for (unsigned i = 0; i < row->n_points; i++) {
        (void)fprintf(out, "V%.1fH%.1f",
                      y_of_rate(c, row->points[i].n / row->point_seconds),
                      x_of(row, row->from + (i + 1) * row->point_seconds));
    }
    (void)fprintf(out, "V%dz\"/>\n", RATE_BOTTOM);
}

/* Draw the rate that counts as recovered, and a dot where each fault reaches
 * it.
 */
static void draw_recoveries(const struct chart *c, const struct row *row,
                            FILE *out)
{
    double y = y_of_rate(c, RECOVERY_SHARE * c->report->healthy_rate);
    (void)fprintf(out, "<path class=\"level\" d=\"M%d %.1fH%d\"/>\n", LEFT, y,
                  WIDTH - RIGHT);
    for (unsigned i = row->first_fault; i < row->first_fault + row->n_faults;
         i++) {
        uint64_t ns = c->report->recovery_ns[i];
        if (ns != NEVER && report_shows_recovery(c->report, i)) {
            double x = x_of(
                row, seconds_of(c, report_recovery_begin(c->report, i) + ns));
            (void)fprintf(out, "<circle cx=\"%.1f\" cy=\"%.1f\" r=\"4\"/>\n",
                          fmin(x, WIDTH - RIGHT), y);
        }
    }
}

/* A triangle whose base has its middle at x and y. */
static void draw_cut(double x, int y, FILE *out)
{
    (void)fprintf(out, "<path class=\"cut\" d=\"M%.1f %dh12l-6 -10z\"/>\n",
                  x - 6, y);
}

/* Mark the bars that are higher than the axis. */
static void draw_cuts(const struct chart *c, const struct row *row, FILE *out)
{
    for (unsigned i = 0; i < row->n_points; i++) {
        if (row->points[i].n / row->point_seconds > c->rate_max) {
            draw_cut(x_of(row, row->from + (i + 0.5) * row->point_seconds), 0,
                     out);
        }
    }
}

static void draw_latency(const struct chart *c, const struct row *row,
                         bool is_p99, FILE *out)
{
    bool is_down = false; /* the pen */
    (void)fprintf(out, "<path class=\"%s\" d=\"", is_p99 ? "p99" : "p50");
    for (unsigned i = 0; i < row->n_points; i++) {
        const struct point *p = &row->points[i];
        if (p->n > 0) { /* a gap if nothing was answered */
            (void)fprintf(out, "%c%.1f %.1f", is_down ? 'L' : 'M',
                          x_of(row, row->from + (i + 0.5) * row->point_seconds),
                          y_of_latency(c, is_p99 ? p->p99_ms : p->p50_ms));
        }
        is_down = p->n > 0;
    }
    (void)fputs("\"/>\n", out);
}

static bool is_in_row(const struct row *row, double seconds)
{
    return seconds >= row->from && seconds <= row->from + row->seconds;
}

/* A stripe crosses the latency too, so that a reader sees what it has cost. */
static void draw_snapshots(const struct chart *c, const struct row *row,
                           FILE *out)
{
    const struct storage *s = c->report->storage;
    (void)fputs("<path class=\"snapshot\" d=\"M0 0", out);
    for (unsigned i = 0; i < s->n_snapshots; i++) {
        double to = seconds_of(c, s->snapshots[i].to);
        double x = fmax(x_of(row, seconds_of(c, s->snapshots[i].from)), LEFT);
        double size = fmax(x_of(row, to) - x, 1);
        if (is_in_row(row, to)) {
            (void)fprintf(out, "M%.1f %dh%.1fV%dH%.1fzM%.1f %dh%.1fV%dH%.1fz",
                          x, LATENCY_TOP, size, LATENCY_BOTTOM, x, x, LOG_TOP,
                          size, c->bottom, x);
        }
    }
    (void)fputs("\"/>\n", out);
}

/* Draw an area for each life of a node. */
static void draw_log(const struct chart *c, const struct row *row,
                     const struct storage_node *n, int bottom,
                     bool with_covered, FILE *out)
{
    (void)fprintf(out, "<path class=\"%s\" d=\"M%d %d",
                  with_covered ? "covered" : "log", LEFT, bottom);
    bool is_down = false; /* the pen */
    for (unsigned i = 0; i < n->n_sizes; i++) {
        const struct storage_size *p = &n->sizes[i];
        uint64_t bytes = p->used_bytes - (with_covered ? 0 : p->covered_bytes);
        double share = (double)bytes / (1 << 20) / c->log_max_mib;
        double x = x_of(row, seconds_of(c, p->at));
        if (!is_in_row(row, seconds_of(c, p->at))) {
            continue;
        }
        if (!is_down || p->follows_gap) {
            (void)fprintf(out, "V%dM%.1f %d", bottom, x, bottom);
        }
        (void)fprintf(out, "L%.1f %.1f", x, bottom - LOG_HEIGHT * share);
        is_down = true;
    }
    (void)fprintf(out, "V%d\"/>\n", bottom);
}

static void draw_logs(const struct chart *c, const struct row *row, FILE *out)
{
    const struct storage *s = c->report->storage;
    char label[32];
    (void)fprintf(
        out, "<text x=\"%d\" y=\"%d\">Log of each node, 0 to %.0f MiB</text>\n",
        LEFT, LOG_TOP - 12, c->log_max_mib);
    for (unsigned i = 0; i < s->n_nodes; i++) {
        const struct storage_node *n = &s->nodes[i];
        int bottom = LOG_TOP + (int)(i + 1) * LOG_STEP;
        if (n->n_sizes > 0) {
            (void)snprintf(label, sizeof label, "node %" PRIu64, n->now.id);
            draw_line(out, bottom, label);
            draw_log(c, row, n, bottom, true, out);
            draw_log(c, row, n, bottom, false, out);
        }
    }
}

static const char style[] =
    ".fault{fill:#d4a72c;fill-opacity:.12}.outage{fill:#e5534b}"
    ".pointer{stroke:#7a7f87;stroke-width:.6}"
    ".name,.key{fill:#e5534b;font-weight:bold}"
    ".rate{fill:#2f81f7;fill-opacity:.7}.cut{fill:#2f81f7}"
    ".p99{stroke:#2f81f7}.p50{stroke:#7a7f87}.log{fill:#8957e5}"
    ".covered{fill:#7a7f87;fill-opacity:.3}"
    ".snapshot{fill:#2da44e;fill-opacity:.3}"
    ".level{stroke:#c26a00;stroke-dasharray:4 3}circle{fill:#c26a00}";

/* Each of the following functions draws below *y, and moves it down. */

static void draw_titles(const struct chart *c, int *y, FILE *out)
{
    char name[LABEL_MAX], outage[LABEL_MAX];
    const struct report *r = c->report;
    const struct report_gaps *g = report_outages(r);
    unsigned worst = faults_count() > 0 ? report_worst_fault(r) : 0;
    svg_paragraph(LEFT, y, SVG_TITLE, report_verdict(r), out);
    if (faults_count() > 0) {
        (void)fprintf(svg_begin_lines(), "Longest outage: %s (%s)",
                      outage_of(c, worst, outage),
                      text_of(faults_at(worst), name));
        svg_end_lines(LEFT, y, SVG_TITLE, out);
    }
    if (g->stop_ns > g->outage[worst]) {
        (void)fprintf(out,
                      "<text x=\"%d\" y=\"%d\">Longest stop of the run: %.1f "
                      "ms, at %.2f s</text>\n",
                      LEFT, *y += SVG_TITLE_HEIGHT, (double)g->stop_ns / 1e6,
                      (double)(g->stop_from - r->begin) / 1e9);
    }
}

/* Explain a letter, if a fault has it. */
static void draw_key(const struct chart *c, char letter, int *y, FILE *out)
{
    const uint64_t *outages = report_outages(c->report)->outage;
    char name[LABEL_MAX], outage[LABEL_MAX];
    unsigned n = 0, worst = 0;
    for (unsigned i = 0; i < faults_count(); i++) {
        if (letter_of(c, i) == letter &&
            (n++ == 0 || outages[i] > outages[worst])) {
            worst = i;
        }
    }
    if (n > 0) {
        (void)fprintf(out,
                      "<text x=\"%d\" y=\"%d\"><tspan class=\"key\">%c: "
                      "%s</tspan>, %u %s %s</text>\n",
                      LEFT, *y += LEGEND_HEIGHT, letter,
                      text_of(faults_at(worst), name), n,
                      n > 1 ? "times, longest outage" : "time, outage",
                      outage_of(c, worst, outage));
    }
}

static void draw_results(const struct report *r, int *y, FILE *out)
{
    uint64_t n_failed =
        r->outcomes[OUTCOME_ERROR] + r->outcomes[OUTCOME_UNKNOWN];
    (void)fprintf(out,
                  "<text%s x=\"%d\" y=\"%d\">Failed requests: %" PRIu64
                  " of %" PRIu64 "</text>\n",
                  n_failed > 0 ? " class=\"warning\" font-weight=\"bold\"" : "",
                  LEFT, *y += SVG_TITLE_HEIGHT, n_failed,
                  n_failed + r->outcomes[OUTCOME_OK]);
    report_print_losses(r, svg_begin_lines());
    svg_end_lines(LEFT, y, r->is_valid ? SVG_PLAIN : SVG_WARNING, out);
    report_print_backlog(r, svg_begin_lines());
    svg_end_lines(LEFT, y, SVG_WARNING, out);
    *y += 6;
    report_print_heading(r, svg_begin_lines());
    svg_end_lines(LEFT, y, SVG_PLAIN, out);
    *y += 6;
}

/* Draw a square of this class, and begin the text to its right. */
static void begin_legend(const char *class_name, int y, FILE *out)
{
    svg_square(class_name, LEFT, y, out);
    (void)fprintf(out, "<text x=\"%d\" y=\"%d\">", LEFT + 20, y);
}

static void draw_legend(const struct chart *c, int *y, FILE *out)
{
    char line[REPORT_LINE_MAX];
    begin_legend("rate", *y += LEGEND_HEIGHT, out);
    (void)fputs("Successful requests per second</text>\n", out);
    if (c->rate_peak > c->rate_max) {
        draw_cut(LEFT + 6, *y += LEGEND_HEIGHT, out);
        (void)fprintf(
            out,
            "<text x=\"%d\" y=\"%d\">The bar is higher than the axis; the "
            "highest is %.0f/s</text>\n",
            LEFT + 20, *y, c->rate_peak);
    }
    if (faults_count() > 0) {
        begin_legend("fault", *y += LEGEND_HEIGHT, out);
        (void)fputs("One node is away or impaired</text>\n", out);
        begin_legend("outage", *y += LEGEND_HEIGHT, out);
        (void)fprintf(out, "Outage: no client completes a %s</text>\n",
                      c->report->has_writes ? "write" : "read");
    }
    if (c->report->storage->n_snapshots > 0) {
        begin_legend("snapshot", *y += LEGEND_HEIGHT, out);
        (void)fputs("A node writes a snapshot</text>\n", out);
    }
    if (c->log_max_mib > 0) {
        begin_legend("log", *y += LEGEND_HEIGHT, out);
        (void)fputs("Log since the last snapshot</text>\n", out);
        begin_legend("covered", *y += LEGEND_HEIGHT, out);
        (void)fputs("Log that a snapshot covers, retained for a while for "
                    "lagging followers</text>\n",
                    out);
    }
    if (c->has_recoveries) {
        *y += LEGEND_HEIGHT;
        (void)fprintf(out,
                      "<circle cx=\"%d\" cy=\"%d\" r=\"4\"/><text x=\"%d\" "
                      "y=\"%d\">Recovery: 90%% of the rate before the faults "
                      "is back</text>\n",
                      LEFT + 6, *y - 5, LEFT + 20, *y);
    }
    if (report_recovery(c->report, line)) {
        (void)fprintf(out, "<text x=\"%d\" y=\"%d\">%s</text>\n", LEFT,
                      *y += LEGEND_HEIGHT, line);
    }
    *y += 8;
}

static void draw_row(const struct chart *c, const struct row *row, int *y,
                     FILE *out)
{
    *y += c->label_height + 8;
    (void)fprintf(out, "<g transform=\"translate(0 %d)\">\n", *y);
    draw_faults(c, row, out);
    draw_axes(c, row, out);
    draw_rate(c, row, out);
    draw_outages(c, row, out);
    draw_cuts(c, row, out);
    if (c->log_max_mib > 0) {
        draw_snapshots(c, row, out);
        draw_logs(c, row, out);
    }
    if (c->has_recoveries) {
        draw_recoveries(c, row, out);
    }
    draw_latency(c, row, false, out);
    draw_latency(c, row, true, out);
    (void)fputs("</g>\n", out);
    *y += c->bottom + AXIS_HEIGHT;
}

void report_draw(const struct report *r, const struct history *h, FILE *out)
{
    struct chart c = {.report = r, .latency_max_ms = 10};
    char line[REPORT_LINE_MAX];
    c.has_recoveries = report_recovery(r, line);
    c.log_max_mib = round_up((double)storage_log_peak(r->storage) / (1 << 20));
    c.bottom = c.log_max_mib > 0 ? LOG_TOP + (int)r->storage->n_nodes * LOG_STEP
                                 : LATENCY_BOTTOM;
    make_rows(&c, h);
    measure_labels(&c);
    struct svg s;
    svg_open(&s);
    draw_titles(&c, &s.y, s.out);
    draw_results(r, &s.y, s.out);
    for (const char *at = letters; c.has_letters && *at != '\0'; at++) {
        draw_key(&c, *at, &s.y, s.out);
    }
    for (unsigned i = 0; i < c.n_rows; i++) {
        draw_row(&c, &c.rows[i], &s.y, s.out);
    }
    draw_legend(&c, &s.y, s.out);
    svg_close(&s, "Throughput and latency while nodes fail", style, out);
    free(c.rows);
}
