/* Options of concordctl; see option.h. */
#include "cli/verb/option.h"

#include <ctype.h>
#include <stddef.h>
#include <string.h>

#include "cli/verb/suggest.h"
#include "util/value.h"

enum option_type { FLAG, TEXT, COUNT, TIME, CHOICE };

static const struct option_spec {
    const char *name;
    enum option_type type;
    size_t offset;
    const char *value;
    uint64_t min;
    uint64_t max;
    const char *help;
} specs[OPTION_N] = {
#define OPTION_ROW(id, name, type, field, value, min, max, help)               \
    {name, type, offsetof(struct options, field), value, min, max, help},
    OPTION_LIST(OPTION_ROW)
#undef OPTION_ROW
};

static const char *const names[OPTION_N] = {
#define OPTION_NAME(id, name, type, field, value, min, max, help) name,
    OPTION_LIST(OPTION_NAME)
#undef OPTION_NAME
};

/* One-letter forms of the first options of the list. */
static const char letters[] = "heo";

const char *option_name(enum option_id id)
{
    return names[id];
}

const char *option_value(enum option_id id)
{
    return specs[id].value;
}

bool option_is_choice(enum option_id id)
{
    return specs[id].type == CHOICE;
}

/* The size of the hyphen, typographic dash or minus sign that begins the text;
 * 0 if there is none. */
static size_t dash_size(const char *text)
{
    enum { UTF8_SIZE = 3 };
    static const char dashes[] =
        "\u2010\u2011\u2012\u2013\u2014\u2015\u2212\ufe63\uff0d";
    for (const char *at = dashes; *at != '\0'; at += UTF8_SIZE) {
        if (strncmp(text, at, UTF8_SIZE) == 0) {
            return UTF8_SIZE;
        }
    }
    return text[0] == '-';
}

bool option_has_form(const char *word)
{
    const char *name = word;
    while (dash_size(name) > 0) {
        name += dash_size(name);
    }
    size_t size = strcspn(name, "=");
    return name > word && isalpha((unsigned char)name[0]) &&
           strcspn(name, " \t\r\n") >= size && (size == 1 || name > word + 1);
}

int option_find(const char *word)
{
    const char *name = word + strspn(word, "-");
    size_t size = strcspn(name, "=");
    size_t dashes = (size_t)(name - word);
    /* One dash precedes one letter, two precede a name. */
    if (dashes == 0 || dashes > 2 || size == 0 ||
        (dashes == 1) != (size == 1)) {
        return -1;
    }
    if (size == 1) {
        const char *at = strchr(letters, name[0]);
        return at == NULL ? -1 : (int)(at - letters);
    }
    for (int i = 0; i < OPTION_N; i++) {
        if (strlen(names[i]) == size && memcmp(names[i], name, size) == 0) {
            return i;
        }
    }
    return -1;
}

static int option_set_value(struct options *o, const struct option_spec *spec,
                            const char *value, struct err_info *info)
{
    void *field = (char *)o + spec->offset;
    struct bytes text = bytes_of(value);
    struct err_info why;
    int rc = 0;
    switch (spec->type) {
    case FLAG:
        rc = value_choose(text, "no|yes", NULL, &why);
        *(bool *)field = rc == 1;
        break;
    case TEXT:
        if (value[0] == '\0' && !option_credentials.has[spec - specs]) {
            rc = err_set(&why, ERR_INVALID,
                         "the value is empty; give one, or omit the option");
        }
        *(const char **)field = value;
        break;
    case COUNT:
        rc = value_parse(text, VALUE_NUMBER, spec->min, spec->max, field, &why);
        break;
    case TIME:
        rc = value_parse(text, VALUE_TIME, 1, VALUE_TIME_MAX, field, &why);
        break;
    case CHOICE:
        rc = value_choose(text, spec->value, NULL, &why);
        *(int *)field = rc;
        break;
    }
    return rc < 0 ? err_set(info, rc, "--%s: %.300s", spec->name, why.message)
                  : 0;
}

static int option_fail_unknown(const char *arg, size_t size,
                               struct err_info *info)
{
    char shown[80];
    char word[64] = "";
    const char *guess = NULL;
    /* Later lines may be those of a private key. */
    err_escape(shown, sizeof(shown), arg, strcspn(arg, "=\n"));
    size_t skip = strspn(arg, "-");
    if (skip < size && size - skip < sizeof(word)) {
        memcpy(word, arg + skip, size - skip);
        guess = suggest_nearest(word, names, OPTION_N);
    }
    if (guess != NULL) {
        return err_set(info, ERR_INVALID,
                       "unknown option '%s'; did you mean '--%s'?", shown,
                       guess);
    }
    return err_set(info, ERR_INVALID, "unknown option '%s'", shown);
}

static bool has_same_value(const struct options *a, const struct options *b,
                           const struct option_spec *spec)
{
    static const size_t sizes[] = {[FLAG] = sizeof(OPTION_TYPE_FLAG),
                                   [COUNT] = sizeof(OPTION_TYPE_COUNT),
                                   [TIME] = sizeof(OPTION_TYPE_TIME),
                                   [CHOICE] = sizeof(OPTION_TYPE_CHOICE)};
    const void *x = (const char *)a + spec->offset;
    const void *y = (const char *)b + spec->offset;
    return spec->type == TEXT
               ? strcmp(*(const char *const *)x, *(const char *const *)y) == 0
               : memcmp(x, y, sizes[spec->type]) == 0;
}

int option_give(struct options *o, enum option_id id, const char *value,
                struct err_info *info)
{
    const struct options before = *o;
    struct option_list *list = id == OPTION_MATCH     ? &o->matches
                               : id == OPTION_COMMAND ? &o->commands
                                                      : NULL;
    int rc = option_set_value(o, &specs[id], value, info);
    o->seen.has[id] = true;
    if (rc != 0) {
        return rc;
    }
    if (list == NULL) {
        /* The values are not printed, because a URL can have a password. */
        return !before.seen.has[id] || has_same_value(&before, o, &specs[id])
                   ? 0
                   : err_set(info, ERR_INVALID,
                             "--%s is given twice with different values; %s",
                             names[id],
                             id == OPTION_ENDPOINTS
                                 ? "give it once, with commas between the nodes"
                                 : "give only one");
    }
    if (list->n_items == OPTION_VALUES_MAX) {
        return err_set(info, ERR_INVALID, "--%s is given more than %d times",
                       names[id], OPTION_VALUES_MAX);
    }
    list->items[list->n_items++] = value;
    return 0;
}

int option_take(struct options *o, char **args, int n_args, int at,
                struct err_info *info)
{
    const char *arg = args[at];
    const char *value = strchr(arg, '=');
    size_t size = value == NULL ? strlen(arg) : (size_t)(value - arg);
    int used = 1;
    int id = option_find(arg);
    if (id < 0) {
        return option_fail_unknown(arg, size, info);
    }
    const struct option_spec *spec = &specs[id];
    if (value != NULL) {
        value++;
    } else if (spec->type == FLAG) {
        value = "yes";
    } else if (at + 1 == n_args) {
        return err_set(info, ERR_INVALID, "--%s needs a value: %s", spec->name,
                       spec->value);
    } else if (option_has_form(args[at + 1])) {
        /* If $DIR is unset, "--data-dir $DIR --dry-run" must not write. */
        return err_set(info, ERR_INVALID,
                       "--%s needs a value: %s; if the next word is that "
                       "value, write --%s=VALUE",
                       spec->name, spec->value, spec->name);
    } else {
        value = args[at + 1];
        used = 2;
    }
    int rc = option_give(o, (enum option_id)id, value, info);
    return rc != 0 ? rc : used;
}

const struct option_set option_credentials = {
    OPTION(USER), OPTION(PASSWORD_FILE), OPTION(TLS),     OPTION(CACERT),
    OPTION(CERT), OPTION(KEY),           OPTION(TLS_NAME)};

void option_set_add(struct option_set *s, const struct option_set *added)
{
    for (int i = 0; i < OPTION_N; i++) {
        s->has[i] = s->has[i] || added->has[i];
    }
}

void option_set_remove(struct option_set *s, const struct option_set *removed)
{
    for (int i = 0; i < OPTION_N; i++) {
        s->has[i] = s->has[i] && !removed->has[i];
    }
}

bool option_set_overlaps(const struct option_set *a, const struct option_set *b)
{
    for (int i = 0; i < OPTION_N; i++) {
        if (a->has[i] && b->has[i]) {
            return true;
        }
    }
    return false;
}

/* Print text from a column on, wrapped before column 80. */
static void print_wrapped(FILE *out, const char *text, int indent)
{
    int column = indent;
    while (*text != '\0') {
        int size = (int)strcspn(text, " ");
        if (column > indent && column + 1 + size > 79) {
            fprintf(out, "\n%*s", indent, "");
            column = indent;
        } else if (column > indent) {
            putc(' ', out);
            column++;
        }
        fprintf(out, "%.*s", size, text);
        column += size;
        text += size;
        text += *text == ' ' ? 1 : 0;
    }
    putc('\n', out);
}

void option_print_help(FILE *out, const struct option_set *set)
{
    enum { INDENT = 30 };
    for (int i = 0; i < OPTION_N; i++) {
        if (!set->has[i]) {
            continue;
        }
        int n = i < (int)sizeof(letters) - 1
                    ? fprintf(out, "  -%c, ", letters[i])
                    : fprintf(out, "  ");
        n += fprintf(out, "--%s%s%s", specs[i].name,
                     specs[i].value == NULL ? "" : " ",
                     specs[i].value == NULL ? "" : specs[i].value);
        if (n >= INDENT - 1) {
            fprintf(out, "\n%*s", INDENT, "");
        } else {
            fprintf(out, "%*s", INDENT - n, "");
        }
        print_wrapped(out, specs[i].help, INDENT);
    }
}
