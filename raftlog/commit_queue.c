/* Group commit: writes the changes that are in memory.
 *
 * commit_pump runs after each change and each completion. It starts:
 *   1. the write of a hard state that is not durable, to the older slot;
 *   2. else, if no frame is in flight, a frame with the pending truncation or
 *      reset and the entries that fit;
 *   3. if the active segment has no space for it, or its version prevents
 *      compression, space_rotate.
 * No frame starts before the hard state is durable, so term and vote are
 * durable before the entries that follow them. Under a relaxed sync policy,
 * frames with only entries are written without a sync (sync.c); any other
 * frame, and a rotation, waits until all earlier frames are durable.
 *
 * A failed write is fatal: nothing more is written, because a later sync could
 * succeed without the lost pages. If memory is missing before a write,
 * raftlog_tick retries it. */
#include "raftlog/internal.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "raftlog/body.h"
#include "util/number.h"

/* With their overhead, the smallest entries take several times their payload.
 */
enum { BUFFER_BATCHES = 8 };
enum {
    COMPRESS_PAYLOAD_MAX = 1024 * 1024, /* bounds the pause of the loop */
    COMPRESS_GOOD_PART = 8              /* a good result saves an eighth */
};

/* ---- hard state -----------------------------------------------------------*/

static bool hard_due(const struct raftlog *log)
{
    return log->hard.wanted.sequence != log->hard.durable_sequence;
}

/* Write to the slot without the newest durable hard state, which so survives a
 * torn write. */
static void hard_submit(struct raftlog *log, bool mirror)
{
    struct hard_write *h = &log->hard;
    struct hardstate next = h->wanted;
    next.log_sequence = watermark_next(log);
    hardstate_encode(&next, h->block, log->align);
    file_queue_write(log->queue, h->files[!h->slot], h->block, log->align, 0,
                     true, h);
    h->in_flight = true;
    h->n_writes++;
    h->in_flight_mirror = mirror;
    h->in_flight_sequence = h->wanted.sequence;
    h->in_flight_watermark = next.log_sequence;
}

static void hard_complete(struct raftlog *log)
{
    struct hard_write *h = &log->hard;
    h->in_flight = false;
    h->slot = !h->slot;
    watermark_written(log, h->in_flight_watermark);
    if (h->in_flight_mirror) {
        h->mirrored = true;
        return;
    }
    h->durable_sequence = h->in_flight_sequence;
    h->mirrored = false;
    log->changed = true;
}

void commit_mirror(struct raftlog *log)
{
    if (!log->stopped && !log->hard.in_flight && !hard_due(log)) {
        hard_submit(log, true);
    }
}

/* ---- building a frame -----------------------------------------------------*/

struct plan {
    uint32_t n;
    size_t body_bytes;
    uint64_t payload;
    bool durable; /* an entry requires a durable write */
};

/* Choose the pending entries for a frame of at most `space` bytes before
 * compression. So no promise of space depends on how well entries compress. */
static struct plan plan_entries(const struct raftlog *log, uint64_t space)
{
    struct plan p = {0, 0, 0, false};
    size_t block = log->align;
    uint64_t limit = space < FRAME_BYTES_MAX ? space : FRAME_BYTES_MAX;
    uint32_t cut =
        log->options.compresses ? log->options.compressed_bytes_max : 0;
    for (uint64_t i = log->commit.unframed_first; i <= log->index.last; i++) {
        const struct raftlog_entry *e = cache_get(&log->cache, i);
        size_t size = record_size(e);
        if ((p.n > 0 && p.payload + e->size > log->options.batch_bytes_max) ||
            (p.n > 0 && cut > 0 && p.body_bytes + size > cut) ||
            frame_size(p.body_bytes + size, block) > limit) {
            break;
        }
        p.durable = p.durable ||
                    (e->kind < 64 && log->options.sync_kinds >> e->kind & 1);
        p.n++;
        p.body_bytes += size;
        p.payload += e->size;
    }
    return p;
}

static int buffer_reserve(struct raftlog *log, size_t bytes)
{
    uint8_t *grown;
    if (bytes <= log->commit.buffer_bytes) {
        return 0;
    }
    bytes = frame_size(bytes + bytes / 2, log->align);
    grown = file_buffer_new(bytes);
    if (grown == NULL) {
        return ERR_NOMEM;
    }
    file_buffer_free(log->commit.buffer, log->commit.buffer_bytes);
    log->commit.buffer = grown;
    log->commit.buffer_bytes = bytes;
    return 0;
}

/* Keep the buffer for the next frame, unless a large entry needed it. */
static void buffer_trim(struct raftlog *log)
{
    if (log->commit.buffer_bytes / BUFFER_BATCHES >
        log->options.batch_bytes_max) {
        file_buffer_free(log->commit.buffer, log->commit.buffer_bytes);
        log->commit.buffer = NULL;
        log->commit.buffer_bytes = 0;
    }
}

static void describe(const struct raftlog *log, struct frame_header *h,
                     uint16_t flags, uint32_t n, size_t body_bytes)
{
    memset(h, 0, sizeof *h);
    h->flags = flags;
    h->segment_id = log->active->id;
    h->sequence = log->commit.next_sequence;
    h->durable_sequence = log->sync.durable.sequence;
    h->durable_index = log->sync.durable.last;
    h->oldest_segment_id = log->oldest_wanted;
    h->hard_sequence = log->hard.durable_sequence;
    h->previous_checksum = log->commit.chain;
    h->first_index = log->commit.unframed_first;
    h->previous_term =
        log_index_term(&log->index, log->commit.unframed_first - 1);
    h->n_entries = n;
    h->body_bytes = (uint32_t)body_bytes;
    h->raw_bytes = h->body_bytes;
    h->frame_bytes = (uint32_t)frame_size(body_bytes, log->align);
}

/* Whether to try to compress the frame of this plan. */
static bool tries_compression(struct raftlog *log, const struct plan *p)
{
    bool fits = log->options.compressed_bytes_max > 0
                    ? p->body_bytes <= log->options.compressed_bytes_max
                    : p->payload <= COMPRESS_PAYLOAD_MAX &&
                          p->body_bytes <= FRAME_RAW_BYTES_PORTABLE;

    return log->options.compresses && !log->active->prevents_compression &&
           frame_size(p->body_bytes, log->align) > log->align && fits &&
           lz4_policy_tries(&log->commit.compression);
}

/* Compress the frame in the buffer, which has twice its size. In a plain
 * segment, only find out whether that would pay. */
static void compress(struct raftlog *log, struct frame_header *h)
{
    uint8_t *frame = log->commit.buffer;
    uint8_t *scratch = frame + h->frame_bytes;
    uint32_t good = h->raw_bytes / COMPRESS_GOOD_PART;
    bool is_good;
    if (log->active->may_compress) {
        struct bytes body = {frame + FRAME_HEADER_SIZE, h->raw_bytes};
        body_compress(h, frame, log->align, precompressed_find(log, body),
                      scratch);
        is_good = h->raw_bytes - h->body_bytes >= good;
    } else {
        is_good = lz4_block_compress(frame + FRAME_HEADER_SIZE, h->raw_bytes,
                                     good, scratch) > 0;
        log->active->prevents_compression = is_good;
    }
    lz4_policy_record(&log->commit.compression, is_good);
}

/* Write the frame in the buffer. If not relaxed, it is durable when the write
 * completes, and all earlier frames must be durable. */
static void frame_submit(struct raftlog *log, struct frame_header *h,
                         uint64_t payload, bool relaxed)
{
    struct segment *s = log->active;
    struct frame_write *w = &log->commit.frame;
    frame_seal(h, log->options.cluster_id, log->commit.buffer);
    assert(relaxed || !sync_is_pending(log));
    file_queue_write(log->queue, s->file, log->commit.buffer, h->frame_bytes,
                     s->end, !relaxed, w);
    w->active = true;
    w->relaxed = relaxed;
    w->header = *h;
    w->segment = s;
    w->offset = s->end;
    w->last = h->first_index + h->n_entries - 1;
    w->payload = payload;
    w->started_ms = log->io.now_ms(log->io.ctx);
    s->end += h->frame_bytes;
    if (w->last > s->max_index && h->n_entries > 0) {
        s->max_index = w->last;
    }
    log->commit.chain = h->checksum;
    log->commit.next_sequence++;
    log->commit.clean = false;
    log->stats.n_frames++;
    log->stats.written_bytes += h->frame_bytes;
    log->stats.plain_bytes += frame_size(h->raw_bytes, log->align);
    log->stats.raw_bytes += FRAME_HEADER_SIZE + h->raw_bytes;
    log->stats.stored_bytes += FRAME_HEADER_SIZE + h->body_bytes;
    sizing_count_frame(log, h->frame_bytes,
                       frame_size(h->raw_bytes, log->align));
}

/* Whether the next frame may be written without a sync. */
static bool may_be_relaxed(const struct raftlog *log, const struct plan *p)
{
    return sync_is_relaxed(log) && !log->closing && p->n > 0 && !p->durable &&
           !watermark_lacks_segment(log) && !log->commit.truncate_pending &&
           !log->commit.reset_pending;
}

/* Record how long the first entry of the new frame has waited. more: others now
 * wait for the next frame. */
static void time_waiting(struct raftlog *log, bool more)
{
    uint64_t since = log->commit.waiting_since_us;
    uint64_t now = raftlog_internal_now_us(log);
    histogram_record(&log->latency.wait_us, since > 0 ? now - since : 0);
    log->commit.waiting_since_us = more ? now : 0;
}

/* A clean mark is the end of the log as long as the hard state is as old
 * (recover.c). Before the first frame after it, write a newer one. False: that
 * is not durable yet. */
static bool leave_clean(struct raftlog *log)
{
    struct hard_write *h = &log->hard;
    if (!log->commit.clean || h->durable_sequence > log->commit.clean_hard) {
        return true;
    }
    if (!h->in_flight) {
        struct hardstate *next = &h->wanted;
        next->sequence++;
        hard_submit(log, false);
    }
    return false;
}

/* Write the next frame of entries, with a pending truncation or reset. */
static void entries_submit(struct raftlog *log, const struct plan *p)
{
    struct frame_ref ref;
    struct frame_header h;
    struct byte_writer w;
    uint16_t flags =
        (uint16_t)((log->commit.truncate_pending ? FRAME_TRUNCATE : 0) |
                   (log->commit.reset_pending ? FRAME_RESET : 0));
    bool relaxed = may_be_relaxed(log, p);
    bool compresses;
    if (!leave_clean(log)) {
        return;
    }
    if (!relaxed && sync_is_pending(log)) {
        sync_start(log);
        return;
    }
    if (log_index_reserve(&log->index, 0, 1) != 0) {
        return;
    }
    describe(log, &h, flags, p->n, p->body_bytes);
    compresses = tries_compression(log, p);
    if (buffer_reserve(log, (size_t)h.frame_bytes * (compresses ? 2 : 1)) !=
        0) {
        return;
    }
    w = byte_writer(log->commit.buffer + FRAME_HEADER_SIZE, p->body_bytes);
    for (uint32_t i = 0; i < p->n; i++) {
        record_encode(&w,
                      cache_get(&log->cache, log->commit.unframed_first + i));
    }
    assert(!w.failed && w.at == w.end);
    ref.plain_bytes = h.frame_bytes;
    if (compresses) {
        compress(log, &h);
    }
    precompressed_clear(log);
    ref.first = log->commit.unframed_first;
    ref.last = log->commit.unframed_first + p->n - 1;
    ref.segment = log->active;
    ref.offset = log->active->end;
    ref.frame_bytes = h.frame_bytes;
    frame_submit(log, &h, p->payload, relaxed);
    if (p->n > 0) {
        log_index_push_frame(&log->index, &ref);
        time_waiting(log, ref.last < log->index.last);
    }
    log->commit.unframed_first += p->n;
    log->commit.unframed_bytes -= p->body_bytes;
    log->commit.truncate_pending = false;
    log->commit.reset_pending = false;
    log->stats.payload_bytes += p->payload;
}

/* Write a frame without entries: watermark and release, or the clean mark. */
static void idle_submit(struct raftlog *log, uint16_t flags)
{
    struct frame_header h;
    char boot[FILE_BOOT_ID_SIZE] = "";
    size_t body = 0;
    if (!leave_clean(log)) {
        return;
    }
    if (flags & FRAME_CLEAN) {
        (void)file_boot_id(boot);
        body = sizeof boot;
    }
    describe(log, &h, flags, 0, body);
    if (buffer_reserve(log, h.frame_bytes) != 0) {
        return;
    }
    memcpy(log->commit.buffer + FRAME_HEADER_SIZE, boot, body);
    frame_submit(log, &h, 0, false);
    log->commit.clean = (flags & FRAME_CLEAN) != 0;
    log->commit.clean_hard = h.hard_sequence;
}

/* Whether to begin a segment for compressed frames before the active one is
 * full. No entry may wait for a file or lose its promised space because of
 * that. */
static bool rotates_early(const struct raftlog *log)
{
    return log->options.compresses && log->active->prevents_compression &&
           !log->closing && space_has_spare(log);
}

void commit_pump(struct raftlog *log)
{
    struct plan p;
    bool entries = log->commit.unframed_first <= log->index.last;
    if (log->stopped) {
        return;
    }
    if (hard_due(log) && !log->hard.in_flight) {
        hard_submit(log, false);
    }
    if (log->commit.frame.awaits_watermark) {
        commit_mirror(log);
    }
    if (sync_is_due(log)) {
        sync_start(log);
    }
    if (log->commit.frame.active || log->rotating || hard_due(log) ||
        log->stopped || (!entries && !log->commit.reset_pending) ||
        sync_holds(log) || (entries && sync_defers(log))) {
        return;
    }
    p = plan_entries(log, space_left(log));
    if (entries ? p.n > 0 && !rotates_early(log) && !damage_ends_segment(log)
                : space_left(log) >= log->align) {
        entries_submit(log, &p);
        return;
    }
    if (sync_is_pending(log)) {
        sync_start(log);
        return;
    }
    space_rotate(
        log, entries ? frame_size(record_size(cache_get(
                                      &log->cache, log->commit.unframed_first)),
                                  log->align)
                     : log->align);
}

/* ---- changes --------------------------------------------------------------*/

void commit_adopt(struct raftlog *log, uint64_t next_sequence, uint64_t chain,
                  bool clean, uint64_t hard_sequence)
{
    log->commit.unframed_first = log->index.last + 1;
    log->commit.next_sequence = next_sequence;
    log->commit.chain = chain;
    log->commit.clean = clean;
    log->commit.clean_hard = hard_sequence;
}

void commit_appended(struct raftlog *log, uint64_t first)
{
    struct commit_queue *c = &log->commit;
    if (c->unframed_first == first) {
        c->waiting_since_us = 0;
    }
    for (uint64_t i = first; i <= log->index.last; i++) {
        c->unframed_bytes += record_size(cache_get(&log->cache, i));
    }
    commit_pump(log);
    if (c->waiting_since_us == 0 && c->unframed_first <= log->index.last) {
        c->waiting_since_us = raftlog_internal_now_us(log);
    }
}

void commit_truncate(struct raftlog *log, uint64_t from)
{
    uint64_t first = log->commit.unframed_first;
    for (uint64_t i = from > first ? from : first; i <= log->index.last; i++) {
        log->commit.unframed_bytes -= record_size(cache_get(&log->cache, i));
    }
    if (from < first) {
        log->commit.unframed_first = from;
        /* A pending reset deletes the entries of all earlier frames. */
        log->commit.truncate_pending = !log->commit.reset_pending;
    }
    if (log->commit.frame.active && log->commit.frame.last >= from) {
        log->commit.frame.last = from - 1;
    }
    sync_clamp(log, from);
}

void commit_reset(struct raftlog *log, uint64_t index)
{
    /* The write in flight has no entry of the log. */
    log->commit.frame.last = 0;
    log->commit.unframed_first = index + 1;
    log->commit.unframed_bytes = 0;
    log->commit.truncate_pending = false;
    log->commit.reset_pending = true;
    sync_reset(log, index);
}

/* ---- completions ----------------------------------------------------------*/

static void time_complete(struct raftlog *log, const struct frame_write *w,
                          uint64_t us)
{
    histogram_record(&log->latency.write_us, us);
    if (w->header.n_entries > 0) {
        histogram_record(&log->latency.batch_entries, w->header.n_entries);
        histogram_record(&log->latency.batch_bytes, w->payload);
    }
    log->stats.write_us_total += us;
    if (us > log->stats.write_us_max) {
        log->stats.write_us_max = us;
    }
}

static void frame_complete(struct raftlog *log)
{
    struct frame_write *w = &log->commit.frame;
    w->active = false;
    w->awaits_watermark = false;
    buffer_trim(log);
    if (w->relaxed) {
        sync_written(log, w);
        return;
    }
    segment_cut(log->segments, w->segment, &w->header);
    sync_durable(log, w);
    space_update_oldest(log);
    space_release(log);
}

static void frame_written(struct raftlog *log, uint64_t duration_us)
{
    struct frame_write *w = &log->commit.frame;
    time_complete(log, w, duration_us);
    w->awaits_watermark =
        w->header.n_entries > 0 && !w->relaxed && watermark_lacks_segment(log);
    if (!w->awaits_watermark) {
        frame_complete(log);
    }
}

static void time_durable(struct raftlog *log, uint64_t us)
{
    uint64_t *last_us = log->commit.durable_us;
    log->stats.recent_write_us =
        number_min(us, number_min(last_us[0], last_us[1]));
    last_us[1] = last_us[0];
    last_us[0] = us;
}

static void complete(struct raftlog *log, const struct file_completion *c)
{
    struct err_info info;
    if (log->stopped) {
        return;
    }
    if (c->tag != &log->commit.frame || !log->commit.frame.relaxed) {
        time_durable(log, c->duration_us);
    }
    if (c->tag == &log->hard) {
        if (c->status == 0) {
            hard_complete(log);
            if (log->commit.frame.awaits_watermark &&
                !watermark_lacks_segment(log)) {
                frame_complete(log);
            }
            return;
        }
        (void)err_set(&info, c->status,
                      "durable write to %s/hardstate.%u failed: %s (%s)",
                      log->data_dir, !log->hard.slot, err_text(c->status),
                      strerror(c->os_error));
        log->hard.in_flight = false; /* sync_note_failure uses its slot */
        raftlog_internal_fail(log, &info);
    } else if (c->tag == &log->sync.running && c->status != 0) {
        (void)err_set(&info, c->status, "sync of %s/%s failed: %s (%s)",
                      log->log_dir, log->active->name, err_text(c->status),
                      strerror(c->os_error));
        raftlog_internal_fail(log, &info);
    } else if (c->tag == &log->sync.running) {
        sync_complete(log, c->duration_us);
    } else if (c->status == 0) {
        frame_written(log, c->duration_us);
    } else {
        (void)err_set(&info, c->status,
                      "durable write to %s/%s at offset %" PRIu64
                      " failed: %s (%s)",
                      log->log_dir, log->commit.frame.segment->name,
                      log->commit.frame.offset, err_text(c->status),
                      strerror(c->os_error));
        raftlog_internal_fail(log, &info);
    }
}

void commit_reap(struct raftlog *log)
{
    struct file_completion c;
    while (file_queue_reap(log->queue, &c)) {
        complete(log, &c);
    }
}

/* ---- idle -----------------------------------------------------------------*/

/* Nothing is in flight. */
static bool quiet(const struct raftlog *log)
{
    return !log->stopped && !log->commit.frame.active && !log->rotating &&
           !log->sync.running.active && !log->hard.in_flight && !hard_due(log);
}

/* Nothing is in flight or pending. */
static bool idle(const struct raftlog *log)
{
    return quiet(log) && !log->commit.reset_pending &&
           log->commit.unframed_first > log->index.last;
}

bool commit_busy(const struct raftlog *log)
{
    return !log->stopped && (log->commit.frame.active ||
                             log->sync.running.active || log->hard.in_flight);
}

/* Blocks free for frames without entries. */
static uint64_t blocks_left(const struct raftlog *log)
{
    return (log->active->bytes - log->active->end) / log->align;
}

/* Changes are pending because there is no segment for them. On a full disk only
 * a release helps: write it to the block that is reserved for it, together with
 * a pending truncation or reset. */
static void tick_stuck(struct raftlog *log)
{
    static const struct plan no_entries = {0, 0, 0, false};
    if (log->commit.reset_pending) { /* it releases the earlier entries */
        space_update_oldest(log);
    }
    if (log->oldest_wanted > log->sync.durable.oldest &&
        blocks_left(log) >= SPACE_BLOCKS_RELEASE) {
        entries_submit(log, &no_entries);
    }
}

void commit_tick(struct raftlog *log)
{
    bool watermark = log->sync.durable.control > log->sync.durable.recorded;
    bool release = log->oldest_wanted > log->sync.durable.oldest;
    bool unchanged = log->commit.n_frames_at_tick == log->stats.n_frames;
    log->commit.n_frames_at_tick = log->stats.n_frames;
    if (!quiet(log)) {
        return;
    }
    if (!idle(log)) {
        tick_stuck(log);
    } else if (sync_is_pending(log)) {
        if (log->damage.n_segments > 0) { /* else the policy decides */
            sync_start(log);
        }
    } else if (damage_ends_segment(log)) {
        space_rotate(log, log->align);
    } else if ((release && blocks_left(log) >= SPACE_BLOCKS_RELEASE) ||
               (watermark && unchanged &&
                blocks_left(log) >= SPACE_BLOCKS_WATERMARK)) {
        idle_submit(log, 0);
    } else if (release || shrink_ends_segment(log)) {
        space_rotate(log, log->align);
    }
}

void commit_mark_clean(struct raftlog *log)
{
    bool marked = log->commit.clean &&
                  log->hard.durable_sequence <= log->commit.clean_hard;
    if (idle(log) && !sync_is_pending(log) && !marked &&
        blocks_left(log) >= SPACE_BLOCKS_CLEAN) {
        idle_submit(log, FRAME_CLEAN);
    }
}
