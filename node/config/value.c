#include "node/config/private.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

static void *field_of(struct config *c, const struct config_option *o)
{
    return (char *)c + o->offset;
}

const void *config_field(const struct config *c, const struct config_option *o)
{
    return (const char *)c + o->offset;
}

const struct config_option *config_find(const char *name, size_t size,
                                        int (*compare)(const char *a,
                                                       const char *b, size_t n))
{
    for (unsigned i = 0; i < config_n_options; i++) {
        const struct config_option *o = &config_options[i];
        if (strlen(o->name) == size && compare(o->name, name, size) == 0) {
            return o;
        }
    }
    return NULL;
}

static int set_text(struct config *c, const struct config_option *o,
                    struct bytes text, struct err_info *info)
{
    if (text.size < o->min) {
        return err_set(info, ERR_INVALID, "must not be empty");
    }
    if (text.size >= o->size) {
        return err_set(info, ERR_INVALID, "longer than %zu bytes", o->size - 1);
    }
    memset(field_of(c, o), 0, o->size);
    memcpy(field_of(c, o), text.data, text.size);
    return 0;
}

static int set_value(struct config *c, const struct config_option *o,
                     struct bytes text, struct err_info *info)
{
    struct address address;
    const char *field = field_of(c, o);
    int rc;

    switch (o->kind) {
    case OPTION_NUMBER:
        return value_parse(text, o->number, o->min, o->max, field_of(c, o),
                           info);
    case OPTION_ADDRESS:
        rc = set_text(c, o, value_trim(text), info);
        /* Port 0: the container engine chooses one, so it is unknown. */
        if (field == c->advertise_http && strrchr(field, ':') != NULL &&
            strcmp(strrchr(field, ':'), ":0") == 0) {
            return rc;
        }
        return rc == 0 && text.size > 0 ? address_parse(field, &address, info)
                                        : rc;
    case OPTION_CHOICE:
        rc = value_choose(text, o->unit, &text, info);
        return rc < 0 ? rc : set_text(c, o, text, info);
    default:
        return set_text(c, o, text, info);
    }
}

int config_set_option(struct config *c, const struct config_option *o,
                      const char *label, const char *text,
                      struct err_info *info)
{
    struct err_info detail;

    return set_value(c, o, bytes_of(text), &detail) == 0
               ? 0
               : err_set(info, ERR_INVALID, "%s: %.300s", label,
                         detail.message);
}

int config_set(struct config *c, struct bytes name, struct bytes value,
               struct err_info *info)
{
    char text[CONFIG_VALUE_MAX];
    const struct config_option *o =
        config_find((const char *)name.data, name.size, strncasecmp);

    if (o == NULL) {
        return err_set(info, ERR_NOTFOUND, "no such option");
    }
    if (!o->live) {
        return err_set(info, ERR_ACCESS, "can't set immutable config");
    }
    if (value.size >= sizeof text ||
        (value.size > 0 && memchr(value.data, 0, value.size) != NULL)) {
        return err_set(info, ERR_INVALID, "%s: malformed value", o->name);
    }
    if (value.size > 0) {
        memcpy(text, value.data, value.size);
    }
    text[value.size] = '\0';
    return config_set_option(c, o, o->name, text, info);
}

bool config_show(const struct config *c, unsigned i, const char **name,
                 char value[CONFIG_VALUE_MAX])
{
    const struct config_option *o = &config_options[i];
    uint64_t v;

    if (i >= config_n_options) {
        return false;
    }
    *name = o->name;
    if (o->kind == OPTION_NUMBER) {
        memcpy(&v, config_field(c, o), sizeof v);
        snprintf(value, CONFIG_VALUE_MAX, "%llu", (unsigned long long)v);
    } else {
        snprintf(value, CONFIG_VALUE_MAX, "%s",
                 (const char *)config_field(c, o));
    }
    return true;
}
