/* The environment variables and mounted files by which the Docker images of
 * Bitnami and Redis Stack are configured. scripts/internal/image-dropin-server
 * says which image is imitated; without that script, these functions do
 * nothing.
 *
 * Bitnami's settings become directives if the command or the volume is
 * Bitnami's. Otherwise a setting without effect stops the start if it risks
 * data or access. */
#ifndef DROPIN_VARIABLES_H
#define DROPIN_VARIABLES_H

#include "dropin/launch.h"
#include "dropin/reader.h"

struct variables {
    bool is_in_image, is_bitnami;
    bool replaces_other; /* REDIS_PASSWORD has replaced a file's password */
    const char *unnamed; /* a mounted file that the arguments do not name */
};

/* Pass the arguments to the reader, together with the directives that the
 * variables stand for. s: the settings that the reader fills.
 * Errors: those of reader_read_arguments. */
int variables_read(struct variables *v, struct reader *r,
                   const struct settings *s, int argc, char *const *argv,
                   struct err_info *info);

/* Check that each variable and file has had its effect. Call it in `dir`.
 * Errors: ERR_INVALID. */
int variables_check(const struct variables *v, const struct settings *s,
                    const struct launch *l, bool is_first_start,
                    struct err_info *info);

/* Whether a long import answers -LOADING; also without that script. Removes its
 * variable, which the node would report as unknown. */
bool variables_take_answer_loading(void);

#endif
