#include "node/client/freeze.h"

enum {
    LENGTH_MS_MIN = 500,
    BACKLOG_MS = 500,          /* to accept the connections that have waited */
    MEMORY_MS = 10 * 60 * 1000 /* then a shorter freeze replaces a longer one */
};

void freeze_note_running(struct freeze *f, uint64_t now_ms)
{
    uint64_t gap_ms = f->running_ms != 0 ? now_ms - f->running_ms : 0;

    if (gap_ms >= LENGTH_MS_MIN) {
        if (gap_ms > f->length_ms || now_ms - f->end_ms > MEMORY_MS) {
            f->length_ms = gap_ms;
        }
        f->end_ms = now_ms;
    }
    f->running_ms = now_ms;
}

uint64_t freeze_delay_ms(const struct freeze *f, uint64_t opened_ms,
                         uint64_t now_ms)
{
    struct freeze current = *f; /* one may have ended in this iteration */

    freeze_note_running(&current, now_ms);
    return opened_ms <= current.end_ms + BACKLOG_MS ? current.length_ms : 0;
}
