/* Detects the freezes of this process; see freeze.h. */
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

/* Record that the loop runs at now_ms, and a freeze if the gap was long. */
static void note(struct freeze *f, uint64_t now_ms)
{
    uint64_t paused_ms = node_io_paused_ms(f->io);
    uint64_t gap_ms = now_ms - f->running_ms + paused_ms - f->paused_ms;

    if (f->running_ms != 0 && gap_ms >= LENGTH_MS_MIN) {
        if (gap_ms > f->length_ms || now_ms - f->end_ms > MEMORY_MS) {
            f->length_ms = gap_ms;
        }
        f->end_ms = now_ms;
    }
    f->running_ms = now_ms;
    f->paused_ms = paused_ms;
}

void freeze_note_running(struct freeze *f, const struct node_io *io)
{
    f->io = io;
    note(f, io->now_ms(io->ctx));
}

uint64_t freeze_delay_ms(const struct freeze *f, uint64_t opened_ms,
                         uint64_t now_ms)
{
    /* A freeze may have ended in this loop iteration without being recorded
     * yet, so record it in a copy. */
    struct freeze current = *f;

    if (f->io != NULL) {
        note(&current, now_ms);
    }
    return opened_ms <= current.end_ms + BACKLOG_MS ? current.length_ms : 0;
}
