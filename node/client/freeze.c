#include "node/client/freeze.h"

enum {
    LENGTH_MS_MIN = 500,
    /* A connection accepted within this time after a freeze may have waited in
     * the listen backlog during the freeze. */
    BACKLOG_MS = 500,
    /* The longest freeze is kept, until no freeze has occurred for this
     * long. */
    MEMORY_MS = 10 * 60 * 1000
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
    /* A freeze may have ended in this loop iteration without being recorded
     * yet, so record it in a copy. */
    struct freeze current = *f;

    freeze_note_running(&current, now_ms);
    return opened_ms <= current.end_ms + BACKLOG_MS ? current.length_ms : 0;
}
