/* The table of options; internal to node/config. */
#ifndef NODE_CONFIG_PRIVATE_H
#define NODE_CONFIG_PRIVATE_H

#include "node/config/config.h"
#include "util/value.h"

#define KIB (UINT64_C(1) << 10)
#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)

enum config_kind {
    OPTION_NUMBER,
    OPTION_TEXT,
    OPTION_ADDRESS,
    OPTION_CHOICE /* one of the words of its unit, "this|that" */
};

struct config_option {
    const char *section; /* non-NULL starts a section of --help */
    const char *name;
    const char *unit;
    const char *value; /* default; NULL: required */
    const char *help;
    enum config_kind kind;
    enum value_kind number; /* the unit of OPTION_NUMBER */
    bool live;              /* CONFIG SET can change it */
    uint64_t min, max;      /* of numbers; of a text: min is its least length */
    size_t offset, size;
};

extern const struct config_option config_options[];
extern const unsigned config_n_options;

/* Find an option by name; NULL: none. compare: strncmp or strncasecmp. */
const struct config_option *
config_find(const char *name, size_t size,
            int (*compare)(const char *a, const char *b, size_t n));

/* The field of its value: a uint64_t, or a text with its NUL. */
const void *config_field(const struct config *c, const struct config_option *o);

/* Set its value from text. label: the name for messages, "--id" or
 * "CONCORDKV_ID". Errors: ERR_INVALID. */
int config_set_option(struct config *c, const struct config_option *o,
                      const char *label, const char *text,
                      struct err_info *info);

#endif
