/* Reports the options of a valid command line that have no effect. These are
 * warnings on stderr, because scripts and aliases pass such options. */
#ifndef CLI_VERB_EFFECT_H
#define CLI_VERB_EFFECT_H

#include "cli/verb/verb.h"

/* Warn of options that the other options disable. */
void effect_check(const struct invocation *in);

/* Warn of each given option of the set. The reason follows "has no effect". */
void effect_warn(const struct invocation *in, const struct option_set *ignored,
                 const char *reason);

/* Warn if a key or prefix among the arguments looks like a pattern, or like the
 * cursor of SCAN. */
void effect_warn_literal(const struct invocation *in);

#endif
