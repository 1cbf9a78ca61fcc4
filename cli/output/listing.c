/* Tables and arrays of JSON objects; see listing.h. */
#include "cli/output/listing.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#include "cli/output/text.h"
#include "util/array.h"

/* Columns on the screen: one for each code point. */
static size_t text_width(const char *text)
{
    size_t width = 0;
    for (; *text != '\0'; text++) {
        width += ((unsigned char)*text & 0xc0) != 0x80;
    }
    return width;
}

/* Returns the cell, which the listing owns. */
static char *add_escaped(struct listing *l, struct bytes value)
{
    char *cell = text_escape(value.data, value.size);
    if (cell == NULL || array_reserve(&l->cells, &l->n_cells_max,
                                      l->n_cells + 1, sizeof(*l->cells)) != 0) {
        fputs("concordctl: out of memory\n", stderr);
        abort();
    }
    l->cells[l->n_cells++] = cell;
    return cell;
}

static void add_cell(struct listing *l, const char *text)
{
    (void)add_escaped(l, bytes_of(text));
}

void listing_open(struct listing *l, struct json_writer *writer,
                  const char *name, bool json, const struct column *columns)
{
    memset(l, 0, sizeof(*l));
    l->writer = writer;
    l->json = json;
    l->columns = columns;
    for (; columns[l->n_columns].name != NULL; l->n_columns++) {
        if (!json && columns[l->n_columns].header != NULL) {
            add_cell(l, columns[l->n_columns].header);
            l->n_shown++;
        }
    }
    if (json) {
        json_open(writer, name, '[');
    }
}

/* Move to the next column; returns the one whose value is due. */
static const struct column *take_column(struct listing *l)
{
    const struct column *column = &l->columns[l->column];
    if (l->json && l->column == 0) {
        json_open(l->writer, NULL, '{');
    }
    l->column = (l->column + 1) % l->n_columns;
    return column;
}

static void end_value(struct listing *l)
{
    if (l->json && l->column == 0) {
        json_close(l->writer, '}');
    }
}

void listing_text(struct listing *l, const char *text)
{
    const struct column *column = take_column(l);
    if (l->json) {
        json_text(l->writer, column->name, text);
    } else if (column->header != NULL) {
        add_cell(l, text);
    }
    end_value(l);
}

/* Omit the middle, since keys of one group differ at their ends. No escape or
 * code point is split. */
static void shorten(char *cell, size_t width)
{
    enum { DOTS = 3 };
    size_t all = text_width(cell), used = 0;
    char *dots = cell, *at = cell;
    assert(width >= DOTS);
    if (all <= width) {
        return;
    }
    size_t tail = (width - DOTS) / 3, head = width - DOTS - tail;
    while (all - used > tail) {
        size_t escape = *at != '\\' ? 0 : at[1] == 'x' ? 4 : 2;
        used += escape > 0 ? escape : 1;
        at += escape > 0 ? escape : 1;
        while (((unsigned char)*at & 0xc0) == 0x80) {
            at++;
        }
        dots = used <= head ? at : dots;
    }
    memset(dots, '.', DOTS);
    memmove(dots + DOTS, at, strlen(at) + 1);
}

void listing_bytes(struct listing *l, struct bytes value, size_t width)
{
    const struct column *column = take_column(l);
    if (l->json) {
        json_bytes(l->writer, column->name, value.data, value.size);
    } else if (column->header != NULL) {
        shorten(add_escaped(l, value), width);
    }
    end_value(l);
}

static void format_micros(char out[TEXT_NUMBER_MAX], uint64_t us)
{
    if (us == 0) {
        snprintf(out, TEXT_NUMBER_MAX, "-");
    } else if (us < 1000) {
        snprintf(out, TEXT_NUMBER_MAX, "%" PRIu64 " us", us);
    } else if (us < 999950) {
        snprintf(out, TEXT_NUMBER_MAX, "%.1f ms", (double)us / 1e3);
    } else {
        snprintf(out, TEXT_NUMBER_MAX, "%.1f s", (double)us / 1e6);
    }
}

void listing_number(struct listing *l, uint64_t v)
{
    const struct column *column = take_column(l);
    char text[TEXT_NUMBER_MAX];
    if (l->json) {
        json_uint(l->writer, column->name, v);
    } else if (column->header != NULL) {
        snprintf(text, sizeof(text), "%" PRIu64, v);
        if (column->unit == COLUMN_BYTES) {
            text_bytes(text, v);
        } else if (column->unit == COLUMN_MICROS) {
            format_micros(text, v);
        }
        add_cell(l, text);
    }
    end_value(l);
}

void listing_offset_ms(struct listing *l, int64_t ms)
{
    const struct column *column = take_column(l);
    int64_t tenths = ms / 100;
    char text[64];
    if (l->json) {
        json_int(l->writer, column->name, ms);
    } else if (column->header != NULL) {
        snprintf(text, sizeof(text), "%+.1f s", (double)tenths / 10);
        add_cell(l, text);
    }
    end_value(l);
}

void listing_real(struct listing *l, double v)
{
    const struct column *column = take_column(l);
    char text[64];
    if (l->json) {
        json_real(l->writer, column->name, v);
    } else if (column->header != NULL) {
        snprintf(text, sizeof(text), "%.1f", v);
        add_cell(l, text);
    }
    end_value(l);
}

void listing_none(struct listing *l)
{
    const struct column *column = take_column(l);
    if (l->json) {
        json_null(l->writer, column->name);
    } else if (column->header != NULL) {
        add_cell(l, "-");
    }
    end_value(l);
}

/* How many columns fit into the width if gap spaces separate them. */
static size_t count_fitting(const size_t *widths, size_t n, size_t gap,
                            size_t width)
{
    size_t used = 0;
    size_t fitting = 0;
    while (fitting < n && used + widths[fitting] <= width) {
        used += widths[fitting++] + gap;
    }
    return fitting > 0 ? fitting : 1;
}

static void print_table(const struct listing *l, size_t width)
{
    size_t widths[32] = {0};
    bool right[32];
    size_t n = l->n_shown;
    size_t gap = 2;
    FILE *out = l->writer->out;
    assert(n <= sizeof(widths) / sizeof(widths[0]));
    for (size_t i = 0, at = 0; i < l->n_columns; i++) {
        if (l->columns[i].header != NULL) {
            right[at++] = l->columns[i].unit != COLUMN_TEXT;
        }
    }
    for (size_t i = 0; i < l->n_cells; i++) {
        size_t cell = text_width(l->cells[i]);
        widths[i % n] = cell > widths[i % n] ? cell : widths[i % n];
    }
    if (width > 0 && count_fitting(widths, n, gap, width) < n) {
        gap = 1;
        n = count_fitting(widths, n, gap, width);
    }
    for (size_t i = 0; i < l->n_cells; i++) {
        size_t column = i % l->n_shown;
        if (column >= n) {
            continue;
        }
        int pad = (int)(widths[column] - text_width(l->cells[i]));
        bool last = column == n - 1;
        fprintf(out, "%*s%s%*s%s", right[column] ? pad : 0, "", l->cells[i],
                last ? 0 : (right[column] ? 0 : pad) + (int)gap, "",
                last ? "\n" : "");
    }
}

void listing_close_width(struct listing *l, size_t width)
{
    assert(l->column == 0);
    if (l->json) {
        json_close(l->writer, ']');
    } else {
        print_table(l, width);
    }
    for (size_t i = 0; i < l->n_cells; i++) {
        free(l->cells[i]);
    }
    free(l->cells);
}

void listing_close(struct listing *l)
{
    struct winsize size;
    int fd = fileno(l->writer->out);
    bool terminal = fd >= 0 && ioctl(fd, TIOCGWINSZ, &size) == 0;
    listing_close_width(l, terminal ? size.ws_col : 0);
}

/* Copy the value after "name=" in a line. */
static void read_field(const char *line, const char *name, char *out,
                       size_t out_size)
{
    size_t size = strlen(name);
    out[0] = '\0';
    for (const char *p = line; p != NULL; p = strchr(p, ' ')) {
        p += *p == ' ';
        if (strncmp(p, name, size) == 0 && p[size] == '=') {
            snprintf(out, out_size, "%.*s", (int)strcspn(p + size + 1, " "),
                     p + size + 1);
            return;
        }
    }
}

bool listing_field(struct listing *l, const char *line)
{
    const struct column *column = &l->columns[l->column];
    char text[256];
    read_field(line, column->name, text, sizeof(text));
    if (text[0] == '\0') {
        return false;
    }
    if (column->unit == COLUMN_TEXT) {
        listing_text(l, text);
    } else {
        listing_number(l, strtoull(text, NULL, 10));
    }
    return true;
}

void listing_fields(struct listing *l, const char *line)
{
    for (size_t i = l->column; i < l->n_columns; i++) {
        if (!listing_field(l, line)) {
            listing_none(l);
        }
    }
}
