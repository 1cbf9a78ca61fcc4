#include "node/command/notify.h"

#include <string.h>

/* Letter i is the flag 1 << i. */
static const char letters[] = "KEg$lshzxetdmn";

enum { ALL = (NOTIFY_MISS - 1) & ~(NOTIFY_KEYSPACE | NOTIFY_KEYEVENT) };

static unsigned flag_of(char letter)
{
    const char *at = letter != '\0' ? strchr(letters, letter) : NULL;

    return letter == 'A' ? ALL : at != NULL ? 1U << (at - letters) : 0;
}

bool notify_parse(struct bytes text, unsigned *flags)
{
    *flags = 0;
    for (size_t i = 0; i < text.size; i++) {
        unsigned flag = flag_of((char)text.data[i]);
        if (flag == 0) {
            return false;
        }
        *flags |= flag;
    }
    return true;
}

const char *notify_format(unsigned flags, char out[NOTIFY_TEXT_MAX])
{
    size_t n = 0;

    for (const char *at = "Ag$lshzxetdnKEm"; *at != '\0'; at++) {
        if ((flags & flag_of(*at)) == flag_of(*at)) {
            flags &= ~flag_of(*at);
            out[n++] = *at;
        }
    }
    out[n] = '\0';
    return out;
}
