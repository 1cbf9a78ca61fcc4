/* What concordkv-dropin does with each configuration directive of Redis and
 * Valkey, also with those of later releases. */
#ifndef DROPIN_DIRECTIVES_H
#define DROPIN_DIRECTIVES_H

#include <stdbool.h>
#include <stdint.h>

#define DIRECTIVE_ON_NODES "set the option on the nodes of the cluster"

enum directive_effect {
    DIRECTIVE_APPLIED,
    DIRECTIVE_OF_NODE, /* applied by a node, ignored by a gateway */
    DIRECTIVE_IGNORED,
    DIRECTIVE_UNKNOWN, /* ignored with a warning */
    DIRECTIVE_REFUSED,
    DIRECTIVE_REFUSED_WITH_TLS,
    DIRECTIVE_OTHER_OPTION /* of a node or gateway, but no directive; refused */
};

enum directive_form {
    DIRECTIVE_WORDS, /* one or more values */
    DIRECTIVE_TEXT,
    DIRECTIVE_CHOICE,
    DIRECTIVE_NUMBER, /* with an optional unit of size; up to `max` */
    DIRECTIVE_OCTAL
};

struct directive {
    const char *names; /* separated by spaces */
    enum directive_effect effect;
    enum directive_form form;
    /* Separated by '|': the values of a choice, or the values with which a
     * refused directive is accepted. */
    const char *values;
    uint64_t max;
    bool can_be_off;  /* a number may also be negative, and is then "-1" */
    const char *text; /* why it is ignored, or the remedy of a refusal */
    bool is_option;   /* not of Redis: an option of the node or gateway */
};

/* Ends with a row without names. */
extern const struct directive directives[];

/* NULL: the name is unknown, and concerns access or is one slip from a known
 * one. */
const struct directive *directives_find(const char *name);

#endif
