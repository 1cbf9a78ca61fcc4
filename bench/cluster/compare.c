#include "bench/cluster/compare.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "bench/cluster/noise.h"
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
    /* The measures that are 0 in all runs; they have no row. */
    const char *zeros[SAVED_ITEMS_MAX];
    size_t n_zeros;
    size_t groups[COMPARE_RUNS_MAX]; /* the run that it repeats, or itself */
    size_t n_groups;
} comparison;

static char letter_of(size_t run)
{
    return (char)('A' + run);
}

static const struct saved_measure *measure_at(size_t row, size_t run)
{
    return saved_measure(&comparison.runs[run], comparison.rows[row]->name);
}

static bool is_zero_in_all(const char *name)
{
    for (size_t run = 0; run < comparison.n_runs; run++) {
        const struct saved_measure *m =
            saved_measure(&comparison.runs[run], name);
        if (m == NULL || m->value > 0) {
            return false;
        }
    }
    return true;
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
            if (is_new && is_zero_in_all(s->measures[i].name)) {
                comparison.zeros[comparison.n_zeros++] = s->measures[i].name;
            } else if (is_new) {
                comparison.rows[comparison.n_rows++] = &s->measures[i];
            }
        }
    }
}

static bool has_same_settings(const struct saved *a, const struct saved *b)
{
    for (size_t i = 0; i < a->n_settings; i++) {
        const struct saved_setting *own = saved_setting(b, a->settings[i].name);
        if (own == NULL || strcmp(own->value, a->settings[i].value) != 0) {
            return false;
        }
    }
    return a->n_settings == b->n_settings;
}

/* No report shows the machine, disk or network. So equal settings do not make a
 * repeat if the speed differs by more than that of single runs can. */
static bool is_repeat(const struct saved *a, const struct saved *b)
{
    for (size_t i = 0; i < a->n_measures; i++) {
        const struct saved_measure *m = &a->measures[i];
        struct noise_group x = {{m}, 1}, y = {{saved_measure(b, m->name)}, 1};
        if ((m->kind == SAVED_RATE || m->kind == SAVED_LATENCY) &&
            y.items[0] != NULL && noise_judge(&x, &y) == NOISE_BEYOND) {
            return false;
        }
    }
    return a->has_all_settings && b->has_all_settings &&
           has_same_settings(a, b);
}

/* Returns the number of groups. */
static size_t find_groups(void)
{
    const struct saved *runs = comparison.runs;
    size_t n_groups = 0;
    for (size_t run = 0; run < comparison.n_runs; run++) {
        size_t first = 0;
        while (first < run && (comparison.groups[first] != first ||
                               !is_repeat(&runs[first], &runs[run]))) {
            first++;
        }
        comparison.groups[run] = first;
        n_groups += first == run;
    }
    return n_groups;
}

static struct noise_group group_at(size_t row, size_t group)
{
    struct noise_group g = {0};
    for (size_t run = 0; run < comparison.n_runs; run++) {
        if (comparison.groups[run] == group && measure_at(row, run) != NULL) {
            g.items[g.n++] = measure_at(row, run);
        }
    }
    return g;
}

/* Judge a group against the first. */
static enum noise_verdict judge(size_t row, size_t group)
{
    struct noise_group first = group_at(row, 0), own = group_at(row, group);
    return group == 0 || first.n == 0 || own.n == 0 ? NOISE_WITHIN
                                                    : noise_judge(&first, &own);
}

static int decimals_of(size_t row)
{
    static const int decimals[] = {[SAVED_LATENCY] = 2,
                                   [SAVED_TAIL] = 2,
                                   [SAVED_OUTAGE] = 1,
                                   [SAVED_USAGE] = 1,
                                   [SAVED_COUNT] = 0};
    return decimals[comparison.rows[row]->kind];
}

/* Write a value and its difference from the first group; returns out. */
static const char *cell_at(size_t row, size_t run, char out[CELL_MAX])
{
    const struct saved_measure *m = measure_at(row, run);
    struct noise_group first = group_at(row, 0);
    if (m == NULL) {
        return "-";
    }
    size_t n =
        (size_t)snprintf(out, CELL_MAX, "%.*f", decimals_of(row), m->value);
    if (comparison.groups[run] == 0 || first.n == 0 || m->kind == SAVED_COUNT) {
        return out;
    }
    enum noise_verdict verdict = judge(row, comparison.groups[run]);
    if (verdict == NOISE_WITHIN) {
        (void)snprintf(out + n, CELL_MAX - n, " (noise)");
    } else if (noise_mean(&first) > 0) {
        double ratio = m->value / noise_mean(&first);
        const char *doubt = verdict == NOISE_UNKNOWN ? "?" : "";
        if (ratio >= 2) {
            (void)snprintf(out + n, CELL_MAX - n, " (%.1fx%s)", ratio, doubt);
        } else {
            (void)snprintf(out + n, CELL_MAX - n, " (%+ld%%%s)",
                           lround(100 * (ratio - 1)), doubt);
        }
    }
    return out;
}

/* ---- conclusion ---- */

/* Print "B", or "B/D/F" for repeats. */
static void print_group(size_t group, FILE *out)
{
    for (size_t run = group; run < comparison.n_runs; run++) {
        if (comparison.groups[run] == group) {
            (void)fprintf(out, "%s%c", run > group ? "/" : "", letter_of(run));
        }
    }
}

/* Print "p99 latency (3.10 against 9.00 ms)" for the row "p99 latency, ms". */
static void print_difference(size_t row, size_t group, FILE *out)
{
    struct noise_group first = group_at(row, 0), own = group_at(row, group);
    const char *name = comparison.rows[row]->name, *comma = strrchr(name, ',');
    (void)fprintf(out, "%.*s (%.*f against %.*f%s)",
                  (int)(comma != NULL ? (size_t)(comma - name) : strlen(name)),
                  name, decimals_of(row), noise_mean(&own), decimals_of(row),
                  noise_mean(&first), comma != NULL ? comma + 1 : "");
}

/* Returns whether a group differs from the first. */
static bool print_differences(FILE *out)
{
    bool has_any = false;
    for (size_t group = 1; group < comparison.n_runs; group++) {
        bool has_own = false;
        for (size_t row = 0; row < comparison.n_rows; row++) {
            if (judge(row, group) != NOISE_BEYOND) {
                continue;
            }
            (void)fputs(has_own   ? ", "
                        : has_any ? "; "
                                  : "Beyond the noise, ",
                        out);
            if (!has_own) {
                print_group(group, out);
                (void)fputs(" differs from ", out);
                print_group(0, out);
                (void)fputs(" in ", out);
            }
            print_difference(row, group, out);
            has_own = has_any = true;
        }
    }
    return has_any;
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

/* Print one sentence. A check that has not passed is never noise. */
static void print_conclusion(FILE *out)
{
    if (comparison.n_groups == 1) {
        (void)fputs("The runs are repeats of the same settings, so their "
                    "differences count as noise",
                    out);
    } else if (!print_differences(out)) {
        (void)fputs(any_cell_has("?")
                        ? "No difference is certain; repeat each run to decide "
                          "those with a question mark"
                        : "Nothing differs beyond the noise",
                    out);
    }
    for (size_t run = 0; run < comparison.n_runs; run++) {
        if (strcmp(comparison.runs[run].check, "passed") != 0) {
            (void)fprintf(out, "; check of %c: %s", letter_of(run),
                          comparison.runs[run].check);
        }
    }
    (void)fputs(".\n", out);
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
        bool is_same = true;
        for (size_t run = 1; run < comparison.n_runs; run++) {
            is_same &=
                has_same_settings(comparison.runs, &comparison.runs[run]);
        }
        (void)fputs(
            comparison.n_groups == 1 ? "The reports record the same settings.\n"
            : is_same ? "The recorded settings are equal, but others, or the "
                        "machines, may differ.\n"
                      : "Some reports lack settings that others record, so "
                        "these may differ.\n",
            out);
    }
}

static void print_notes(FILE *out)
{
    for (size_t i = 0; i < comparison.n_zeros; i++) {
        (void)fprintf(out, "%s%s%s", i == 0 ? "0 in all runs: " : ", ",
                      comparison.zeros[i],
                      i + 1 == comparison.n_zeros ? ".\n" : "");
    }
    (void)fputs("An outage is the median of its faults.", out);
    if (comparison.n_groups > 1) {
        (void)fputs(" Differences are from ", out);
        print_group(0, out);
        (void)fputs(".", out);
    }
    (void)fputc('\n', out);
    if (any_cell_has("noise")) {
        (void)fputs("noise: repeats, or the seconds or faults of one run, can "
                    "vary by as much.\n",
                    out);
    }
    if (any_cell_has("?")) {
        (void)fputs("?: the noise is unknown; measure each setting three "
                    "times, and compare all runs.\n",
                    out);
    }
}

static int wider(int width, const char *text)
{
    return (int)strlen(text) > width ? (int)strlen(text) : width;
}

static void print_table(FILE *out)
{
    int widths[COMPARE_RUNS_MAX], first = 0;
    char cell[CELL_MAX];
    print_conclusion(out);
    (void)fputc('\n', out);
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
    print_settings(out);
}

/* ---- chart ---- */

static const char *class_of(size_t run)
{
    size_t color = 0; /* repeats share one */
    for (size_t i = 0; i < comparison.groups[run]; i++) {
        color += comparison.groups[i] == i;
    }
    return classes[color % (sizeof classes / sizeof *classes)];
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
    print_conclusion(svg_begin_lines());
    svg_end_lines(LEFT, &s.y, SVG_TITLE, s.out);
    s.y += 6;
    draw_runs(&s);
    print_settings(svg_begin_lines());
    svg_end_lines(LEFT, &s.y, SVG_PLAIN, s.out);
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
    comparison.n_groups = find_groups();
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
