/* The text of --help, generated from the table of options. */
#include "node/config/private.h"

#include <stdio.h>
#include <string.h>

static const char introduction[] =
    "concordkv: run one node of a ConcordKV cluster\n"
    "\n"
    "Usage: concordkv --data-dir <path> [--<option> <value>]...\n"
    "\n"
    "Example, the first of three nodes:\n"
    "  concordkv --data-dir /var/lib/concordkv --id 1 \\\n"
    "    --initial-cluster 1=a:7379,2=b:7379,3=c:7379 \\\n"
    "    --cluster-secret-file /etc/concordkv/cluster-secret \\\n"
    "    --listen-client 0.0.0.0:6379 --listen-peer 0.0.0.0:7379\n"
    "\n"
    "An option can also be set by an environment variable: --data-dir is\n"
    "CONCORDKV_DATA_DIR. The command line takes precedence. Sizes and times "
    "take\n"
    "units: 64m or 1GiB (powers of 1024), 300ms, 5s, 10m, 1h, 7d. CONFIG SET "
    "changes\n"
    "the options marked \"live\" until the node stops.\n";

struct text {
    char *out;
    size_t size;
    size_t used; /* may exceed size: then the text is truncated */
};

static void text_add(struct text *t, const char *s, size_t n)
{
    for (size_t i = 0; i < n; i++, t->used++) {
        if (t->used + 1 < t->size) {
            t->out[t->used] = s[i];
        }
    }
}

static void text_puts(struct text *t, const char *s)
{
    text_add(t, s, strlen(s));
}

/* Wrap s at 78 columns, with an indent of 6. */
static void text_wrap(struct text *t, const char *s)
{
    size_t column = 0;

    while (*s != '\0') {
        size_t word = strcspn(s, " ");

        if (column == 0 || column + 1 + word > 78) {
            text_puts(t, column == 0 ? "      " : "\n      ");
            column = 6;
        } else {
            text_puts(t, " ");
            column++;
        }
        text_add(t, s, word);
        column += word;
        s += word;
        s += strspn(s, " ");
    }
    text_puts(t, "\n");
}

static void help_option(struct text *t, const struct flag *o)
{
    enum { SHORT_DEFAULT_MAX = 30 }; /* a longer one gets its own lines */
    bool is_long = o->value != NULL && strlen(o->value) > SHORT_DEFAULT_MAX;
    /* The row of these has the number that CONFIG GET shows for "auto". */
    bool is_auto =
        o->set == config_set_trailing || o->set == config_set_request_timeout;
    char line[256];
    char low[VALUE_TEXT_MAX], high[VALUE_TEXT_MAX];

    snprintf(line, sizeof line, "  --%s <%s>", o->name, o->unit);
    text_puts(t, line);
    if (o->value == NULL) {
        text_puts(t, "  (required");
    } else {
        snprintf(line, sizeof line, "  (default %s",
                 is_long               ? "below"
                 : is_auto             ? "auto"
                 : o->value[0] != '\0' ? o->value
                                       : "empty");
        text_puts(t, line);
    }
    if (o->kind == FLAG_NUMBER) {
        snprintf(line, sizeof line, "; %s to %s",
                 value_print(low, o->number, o->min),
                 value_print(high, o->number, o->max));
        text_puts(t, line);
    }
    text_puts(t, o->live ? "; live)\n" : ")\n");
    text_wrap(t, o->help);
    if (is_long) {
        text_puts(t, "      Default:\n");
        text_wrap(t, o->value);
    }
}

size_t config_help(char *out, size_t out_size)
{
    struct text t = {out, out_size, 0};

    text_puts(&t, introduction);
    for (unsigned i = 0; config_options[i].name != NULL; i++) {
        if (config_options[i].section != NULL) {
            text_puts(&t, "\n");
            text_puts(&t, config_options[i].section);
            text_puts(&t, ":\n");
        }
        help_option(&t, &config_options[i]);
    }
    text_puts(&t, "\nOther:\n  --help\n      Print this text.\n"
                  "  --version\n      Print the version.\n");
    if (out_size > 0) {
        out[t.used < out_size ? t.used : out_size - 1] = '\0';
    }
    return t.used;
}
