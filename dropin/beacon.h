/* Writes the beacon (util/beacon.h) of the server that is about to start. */
#ifndef DROPIN_BEACON_H
#define DROPIN_BEACON_H

#include "dropin/launch.h"

/* Call it in `dir`, the working directory. It leaves descriptors open for the
 * server. A failure is only logged, because the server does not need a beacon.
 */
void beacon_publish(const struct settings *s, const struct launch *l,
                    const char *dir);

#endif
