/* What usage and top share; see report.h. */
#include "cli/diagnose/report.h"

#include <stdlib.h>

#include "cli/output/text.h"

struct bytes report_group(struct bytes key, size_t prefix_size)
{
    struct bytes rest = bytes_after(key, prefix_size);
    const uint8_t *colon =
        rest.size > 0 ? memchr(rest.data, ':', rest.size) : NULL;

    key.size = colon != NULL ? (size_t)(colon + 1 - key.data) : key.size;
    return key;
}

void report_name(struct listing *l, struct bytes name, size_t width)
{
    enum { WIDTH_MAX = 100, DOTS = 3 };
    char cut[WIDTH_MAX];

    if (l->json) {
        if (l->column == 0) {
            json_open(l->writer, NULL, '{');
        }
        json_bytes(l->writer, l->columns[l->column].name, name.data, name.size);
        if (++l->column == l->n_columns) {
            l->column = 0;
            json_close(l->writer, '}');
        }
        return;
    }
    if (name.size > width && width > DOTS && width <= WIDTH_MAX) {
        /* Keys of one group differ at their ends, so omit the middle. */
        size_t tail = (width - DOTS) / 3, head = width - DOTS - tail;

        memcpy(cut, name.data, head);
        memset(cut + head, '.', DOTS);
        memcpy(cut + head + DOTS, name.data + name.size - tail, tail);
        name = (struct bytes){(const uint8_t *)cut, width};
    }
    /* listing_text would end the name at a NUL. */
    char *cell = text_escape(name.data, name.size);
    listing_text(l, "?");
    if (cell != NULL) {
        free(l->cells[l->n_cells - 1]);
        l->cells[l->n_cells - 1] = cell;
    }
}

void report_rights(const struct err_info *error, const char *rules)
{
    if (strstr(error->message, "NOPERM ") != NULL) {
        verb_fail(0,
                  "an administrator can grant all that this verb needs:\n"
                  "  concordctl exec -- ACL SETUSER NAME %s",
                  rules);
    }
}
