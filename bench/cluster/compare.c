#include "bench/cluster/compare.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "bench/cluster/results.h"
#include "bench/cluster/saved.h"
#include "bench/cluster/svg.h"

enum {
    CELL_MAX = 64,
    LEFT = 24,
    PANEL_WIDTH = (SVG_WIDTH - LEFT) / 2,
    BAR_WIDTH = PANEL_WIDTH - 216, /* the rest is for its letter and number */
    BAR_STEP = 17
};

static const char style[] =
    ".r0{fill:#2f81f7}.r1{fill:#c26a00}.r2{fill:#2da44e}.r3{fill:#8957e5}"
    ".r4{fill:#e5534b}.r5{fill:#1b9aaa}";
static const char *const classes[] = {"r0", "r1", "r2", "r3", "r4", "r5"};

static struct {
    struct saved *runs;
    size_t n_runs;
    /* Each measure that any run has, borrowed from the first such run. */
    const struct saved_measure *rows[COMPARE_RUNS_MAX * SAVED_ITEMS_MAX];
    size_t n_rows;
} comparison;

static char letter_of(size_t run)
{
    return (char)('A' + run);
}

static const struct saved_measure *measure_at(size_t row, size_t run)
{
    return saved_measure(&comparison.runs[run], comparison.rows[row]->name);
}

static void find_rows(enum saved_kind kind)
{
    for (size_t run = 0; run < comparison.n_runs; run++) {
        const struct saved *s = &comparison.runs[run];
        for (size_t i = 0; i < s->n_measures; i++) {
            bool is_new = s->measures[i].kind == kind;
            for (size_t k = 0; is_new && k < run; k++) {
                is_new = saved_measure(&comparison.runs[k],
                                       s->measures[i].name) == NULL;
            }
            if (is_new) {
                comparison.rows[comparison.n_rows++] = &s->measures[i];
            }
        }
    }
}

/* The spread of a run at the scale of a lower value. Otherwise a slow run that
 * varies by its own size would not differ from any fast one. */
static double spread_at(const struct saved_measure *m, double lower)
{
    return m->value > lower ? m->spread * lower / m->value : m->spread;
}

/* Write a value and its difference from that of the first run; returns out. */
static const char *cell_at(size_t row, size_t run, char out[CELL_MAX])
{
    static const int decimals[] = {
        [SAVED_LATENCY] = 2, [SAVED_OUTAGE] = 1, [SAVED_COUNT] = 0};
    const struct saved_measure *m = measure_at(row, run);
    const struct saved_measure *first = measure_at(row, 0);
    if (m == NULL) {
        return "-";
    }
    size_t n =
        (size_t)snprintf(out, CELL_MAX, "%.*f", decimals[m->kind], m->value);
    if (run == 0 || first == NULL || m->kind == SAVED_COUNT) {
        return out;
    }
    double lower = fmin(m->value, first->value);
    if (fabs(m->value - first->value) <=
        fmax(spread_at(m, lower), spread_at(first, lower))) {
        (void)snprintf(out + n, CELL_MAX - n, " (noise)");
    } else if (first->value > 0) {
        double ratio = m->value / first->value;
        const char *doubt =
            m->is_spread_reliable || first->is_spread_reliable ? "" : "?";
        if (ratio >= 2) {
            (void)snprintf(out + n, CELL_MAX - n, " (%.1fx%s)", ratio, doubt);
        } else {
            (void)snprintf(out + n, CELL_MAX - n, " (%+ld%%%s)",
                           lround(100 * (ratio - 1)), doubt);
        }
    }
    return out;
}

/* ---- text ---- */

/* NULL: the setting does not apply to the run. */
static const char *value_in(size_t run, const struct saved_setting *like)
{
    const struct saved_setting *own =
        saved_setting(&comparison.runs[run], like->name);
    return own != NULL ? own->value : like->is_of_nodes ? NULL : "unset";
}

static bool has_value(size_t run, const struct saved_setting *like,
                      const char *value)
{
    const char *own = value_in(run, like);
    return own != NULL && strcmp(own, value) == 0;
}

static bool differs(const struct saved_setting *s)
{
    for (size_t run = 0; run < comparison.n_runs; run++) {
        if (value_in(run, s) != NULL && !has_value(run, s, s->value)) {
            return true;
        }
    }
    return false;
}

/* Print "sync: always (A, C); batch (B)". */
static void print_setting(const struct saved_setting *s, FILE *out)
{
    bool is_shown[COMPARE_RUNS_MAX] = {false};
    const char *separator = ": ";
    (void)fprintf(out, "  %s", s->name);
    for (size_t run = 0; run < comparison.n_runs; run++) {
        const char *value = value_in(run, s);
        if (value == NULL || is_shown[run]) {
            continue;
        }
        (void)fprintf(out, "%s%s (%c", separator, value, letter_of(run));
        for (size_t k = run + 1; k < comparison.n_runs; k++) {
            if (has_value(k, s, value)) {
                is_shown[k] = true;
                (void)fprintf(out, ", %c", letter_of(k));
            }
        }
        (void)fputc(')', out);
        separator = "; ";
    }
    (void)fputc('\n', out);
}

static void print_settings(FILE *out)
{
    const char *head = "Settings that differ:\n";
    for (size_t run = 0; run < comparison.n_runs; run++) {
        const struct saved *s = &comparison.runs[run];
        for (size_t i = 0; i < s->n_settings; i++) {
            bool is_due = differs(&s->settings[i]);
            for (size_t k = 0; is_due && k < run; k++) {
                is_due = saved_setting(&comparison.runs[k],
                                       s->settings[i].name) == NULL;
            }
            if (is_due) {
                (void)fputs(head, out);
                print_setting(&s->settings[i], out);
                head = "";
            }
        }
    }
    if (head[0] != '\0') {
        (void)fputs("The reports record the same settings.\n", out);
    }
}

static bool any_cell_has(const char *text)
{
    char cell[CELL_MAX];
    for (size_t row = 0; row < comparison.n_rows; row++) {
        for (size_t run = 0; run < comparison.n_runs; run++) {
            if (strstr(cell_at(row, run, cell), text) != NULL) {
                return true;
            }
        }
    }
    return false;
}

static void print_notes(FILE *out)
{
    (void)fputs("An outage is the median of its faults. Differences are from "
                "run A.\n",
                out);
    if (any_cell_has("noise")) {
        (void)fputs("noise: the seconds or the faults of one run vary by as "
                    "much as the runs differ.\n",
                    out);
    }
    if (any_cell_has("?")) {
        (void)fputs("?: the noise is unknown; repeat the fault, or measure "
                    "for longer.\n",
                    out);
    }
    print_settings(out);
}

static int wider(int width, const char *text)
{
    return (int)strlen(text) > width ? (int)strlen(text) : width;
}

static void print_table(FILE *out)
{
    int widths[COMPARE_RUNS_MAX], first = 0;
    char cell[CELL_MAX];
    for (size_t run = 0; run < comparison.n_runs; run++) {
        (void)fprintf(out, "%c: %s\n", letter_of(run),
                      comparison.runs[run].folder);
        widths[run] = wider(0, comparison.runs[run].check);
        for (size_t row = 0; row < comparison.n_rows; row++) {
            widths[run] = wider(widths[run], cell_at(row, run, cell));
            first = wider(first, comparison.rows[row]->name);
        }
    }
    (void)fprintf(out, "\n%*s", first, "");
    for (size_t run = 0; run < comparison.n_runs; run++) {
        (void)fprintf(out, "  %*c", widths[run], letter_of(run));
    }
    for (size_t row = 0; row < comparison.n_rows; row++) {
        (void)fprintf(out, "\n%-*s", first, comparison.rows[row]->name);
        for (size_t run = 0; run < comparison.n_runs; run++) {
            (void)fprintf(out, "  %*s", widths[run], cell_at(row, run, cell));
        }
    }
    (void)fprintf(out, "\n%-*s", first, "check");
    for (size_t run = 0; run < comparison.n_runs; run++) {
        (void)fprintf(out, "  %*s", widths[run], comparison.runs[run].check);
    }
    (void)fputs("\n\n", out);
    print_notes(out);
}

/* ---- chart ---- */

static const char *class_of(size_t run)
{
    return classes[run % (sizeof classes / sizeof *classes)];
}

static void draw_runs(struct svg *s)
{
    for (size_t i = 0; i < comparison.n_runs; i++) {
        const struct saved *run = &comparison.runs[i];
        const struct saved_setting *server = saved_setting(run, "server");
        svg_square(class_of(i), LEFT, s->y + SVG_LINE_HEIGHT, s->out);
        (void)fprintf(svg_begin_lines(), "%c: %s (%s; check: %s)", letter_of(i),
                      run->folder, server != NULL ? server->value : "unknown",
                      run->check);
        svg_end_lines(LEFT + 20, &s->y,
                      strcmp(run->check, "passed") == 0 ? SVG_PLAIN
                                                        : SVG_WARNING,
                      s->out);
    }
}

/* Draw the bars of a row on their own scale, from 0. Returns their bottom. */
static int draw_panel(size_t row, int x, int y, FILE *out)
{
    char cell[CELL_MAX];
    double highest = 0;
    for (size_t run = 0; run < comparison.n_runs; run++) {
        const struct saved_measure *m = measure_at(row, run);
        highest = fmax(highest, m != NULL ? m->value : 0);
    }
    /* The paragraph is shifted, so that it wraps at the edge of the panel. */
    (void)fprintf(out, "<g font-weight=\"bold\" transform=\"translate(%d)\">",
                  x - (SVG_WIDTH - PANEL_WIDTH + 2 * LEFT));
    svg_paragraph(SVG_WIDTH - PANEL_WIDTH + 2 * LEFT, &y, SVG_PLAIN,
                  comparison.rows[row]->name, out);
    (void)fprintf(out, "</g><path class=\"grid\" d=\"M%d %dv%d\"/>\n", x + 18,
                  y + 4, (int)comparison.n_runs * BAR_STEP);
    for (size_t run = 0; run < comparison.n_runs; run++) {
        const struct saved_measure *m = measure_at(row, run);
        double size = m != NULL && m->value > 0
                          ? fmax(BAR_WIDTH * m->value / highest, 1)
                          : 0;
        y += BAR_STEP;
        (void)fprintf(out,
                      "<text x=\"%d\" y=\"%d\">%c</text><path class=\"%s\" "
                      "d=\"M%d %dh%.1fv-12H%dz\"/><text x=\"%.1f\" "
                      "y=\"%d\">%s</text>\n",
                      x, y, letter_of(run), class_of(run), x + 18, y + 1, size,
                      x + 18, x + 24 + size, y, cell_at(row, run, cell));
    }
    return y;
}

static void draw_chart(FILE *file)
{
    struct svg s;
    svg_open(&s);
    svg_paragraph(LEFT, &s.y, SVG_TITLE, "Comparison of runs", s.out);
    draw_runs(&s);
    for (size_t row = 0; row < comparison.n_rows; row += 2) {
        int top = s.y + 10;
        s.y = draw_panel(row, LEFT, top, s.out);
        if (row + 1 < comparison.n_rows) {
            int y = draw_panel(row + 1, LEFT + PANEL_WIDTH, top, s.out);
            s.y = y > s.y ? y : s.y;
        }
    }
    s.y += 12;
    print_notes(svg_begin_lines());
    svg_end_lines(LEFT, &s.y, SVG_PLAIN, s.out);
    s.y += 10;
    svg_close(&s, "Comparison of runs", style, file);
}

void compare_runs(char *const *folders, size_t n, const char *out)
{
    assert(n >= 2 && n <= COMPARE_RUNS_MAX);
    comparison.runs = calloc(n, sizeof *comparison.runs);
    comparison.n_runs = n;
    if (comparison.runs == NULL) {
        die("no memory for the reports");
    }
    for (size_t i = 0; i < n; i++) {
        saved_read(&comparison.runs[i], folders[i]);
    }
    for (enum saved_kind kind = SAVED_RATE; kind <= SAVED_COUNT; kind++) {
        find_rows(kind);
    }
    print_table(stdout);
    if (fflush(stdout) != 0) {
        die("cannot write the comparison to the standard output");
    }
    results_open(out);
    const char *chart = results_write_comparison(print_table, draw_chart);
    printf("\nchart: %s/%s\n", results_folder(), chart);
}
