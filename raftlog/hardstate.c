/* Encoding, loading and creation of the slots. commit_queue.c writes them while
 * the log runs. */
#include "raftlog/hardstate.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "util/byte.h"
#include "util/checksum.h"
#include "util/file.h"
#include "raftlog/segment.h"

static const uint8_t hard_magic[8] = {'C', 'K', 'V', 'H', 'A', 'R', 'D', '\n'};
enum {
    CHECKSUM_AT = HARDSTATE_SIZE - 8,
    FLAG_DATA_LOSS = 1,
    FLAG_DISCARDED = 2,
    SLOT_BYTES_MAX = 1 << 20
};

void hardstate_encode(const struct hardstate *h, void *block, size_t size)
{
    struct byte_writer w = byte_writer(block, HARDSTATE_SIZE);
    assert(size >= HARDSTATE_SIZE);
    memset(block, 0, size);
    byte_put(&w, hard_magic, sizeof hard_magic);
    byte_put_u32(&w, HARDSTATE_VERSION);
    byte_put_u32(&w, (h->data_loss ? FLAG_DATA_LOSS : 0) |
                         (h->discarded ? FLAG_DISCARDED : 0));
    byte_put(&w, h->cluster_id, sizeof h->cluster_id);
    byte_put_u64(&w, h->node_id);
    byte_put_u64(&w, h->sequence);
    byte_put_u64(&w, h->term);
    byte_put_u64(&w, h->voted_for);
    byte_put_u64(&w, h->log_sequence);
    byte_put_u64(&w, h->data_loss_term);
    byte_put(&w, h->unsynced_boot_id, sizeof h->unsynced_boot_id);
    byte_put_u64(&w, checksum(block, CHECKSUM_AT, 0));
    assert(!w.failed);
}

int hardstate_decode(const void *data, size_t size, struct hardstate *out)
{
    struct byte_reader r;
    struct hardstate h = {0};
    uint32_t flags;
    int rv = checksum_open(data, size < HARDSTATE_SIZE ? size : HARDSTATE_SIZE,
                           hard_magic, HARDSTATE_VERSION, 0, &r);
    if (rv != 0 || size < HARDSTATE_SIZE) {
        return rv != 0 ? rv : ERR_CORRUPT;
    }
    flags = byte_get_u32(&r);
    memcpy(h.cluster_id, byte_get(&r, sizeof h.cluster_id),
           sizeof h.cluster_id);
    h.node_id = byte_get_u64(&r);
    h.sequence = byte_get_u64(&r);
    h.term = byte_get_u64(&r);
    h.voted_for = byte_get_u64(&r);
    h.log_sequence = byte_get_u64(&r);
    h.data_loss = (flags & FLAG_DATA_LOSS) != 0;
    h.discarded = (flags & FLAG_DISCARDED) != 0;
    h.data_loss_term = byte_get_u64(&r);
    memcpy(h.unsynced_boot_id, byte_get(&r, sizeof h.unsynced_boot_id),
           sizeof h.unsynced_boot_id);
    if (h.unsynced_boot_id[sizeof h.unsynced_boot_id - 1] != '\0') {
        return ERR_CORRUPT;
    }
    *out = h;
    return 0;
}

const char *hardstate_name(unsigned slot)
{
    return slot == 0 ? "hardstate.0" : "hardstate.1";
}

static int slot_path(char *out, const char *data_dir, unsigned slot)
{
    return file_path(out, data_dir, hardstate_name(slot));
}

static int load_slot(const char *path, struct hardstate *out)
{
    void *data = NULL;
    size_t size = 0;
    int rv = file_read_all(path, SLOT_BYTES_MAX, &data, &size);
    if (rv == ERR_TOOBIG) {
        return ERR_CORRUPT;
    }
    if (rv != 0) {
        return rv;
    }
    rv = hardstate_decode(data, size, out);
    free(data);
    return rv;
}

static int check_owner(const struct hardstate *h,
                       const struct raftlog_options *options, const char *path,
                       struct err_info *info)
{
    if (memcmp(h->cluster_id, options->cluster_id, sizeof h->cluster_id) != 0) {
        return err_set(info, ERR_CLUSTER,
                       "%s belongs to another cluster: point --data-dir at "
                       "this node's own directory",
                       path);
    }
    if (h->node_id != options->node_id) {
        return err_set(info, ERR_CLUSTER,
                       "%s belongs to node %" PRIu64 ", not to node %" PRIu64
                       ": point --data-dir at this node's own directory",
                       path, h->node_id, options->node_id);
    }
    return 0;
}

/* Choose the newest valid slot. */
static int choose(const char *data_dir, const struct hardstate h[2],
                  const int rv[2], struct hardstate_loaded *out,
                  struct err_info *info)
{
    bool valid[2] = {rv[0] == 0, rv[1] == 0};
    if (!valid[0] && !valid[1]) {
        return err_set(info, ERR_CORRUPT,
                       "%s/hardstate.0 and hardstate.1 are both damaged or "
                       "missing",
                       data_dir);
    }
    if (valid[0] && valid[1] && h[0].sequence == h[1].sequence &&
        (h[0].term != h[1].term || h[0].voted_for != h[1].voted_for)) {
        return err_set(info, ERR_CORRUPT,
                       "%s/hardstate.0 and hardstate.1 contradict each other "
                       "at sequence %" PRIu64,
                       data_dir, h[0].sequence);
    }
    out->missing = false;
    out->slot = !valid[0] || (valid[1] && h[1].sequence > h[0].sequence);
    out->state = h[out->slot];
    out->both = valid[0] && valid[1];
    out->log_sequence = out->state.log_sequence;
    if (valid[!out->slot] && h[!out->slot].log_sequence > out->log_sequence) {
        out->log_sequence = h[!out->slot].log_sequence;
    }
    return 0;
}

int hardstate_load(const char *data_dir, const struct raftlog_options *options,
                   struct hardstate_loaded *out, struct err_info *info)
{
    struct hardstate h[HARDSTATE_SLOTS];
    int rv[HARDSTATE_SLOTS];
    char path[FILE_PATH_MAX];
    memset(h, 0, sizeof h);
    for (unsigned i = 0; i < HARDSTATE_SLOTS; i++) {
        int owner;
        (void)slot_path(path, data_dir, i);
        rv[i] = load_slot(path, &h[i]);
        if (rv[i] == ERR_VERSION) {
            return err_set(info, ERR_VERSION,
                           "%s has a newer format than this program (%d): "
                           "start the newer program",
                           path, HARDSTATE_VERSION);
        }
        if (rv[i] != 0 && rv[i] != ERR_CORRUPT && rv[i] != ERR_NOTFOUND) {
            return err_set(info, rv[i], "cannot read %s: %s", path,
                           err_text(rv[i]));
        }
        owner = rv[i] == 0 ? check_owner(&h[i], options, path, info) : 0;
        if (owner != 0) {
            return owner;
        }
    }
    if (rv[0] == ERR_NOTFOUND && rv[1] == ERR_NOTFOUND) {
        memset(out, 0, sizeof *out);
        out->missing = true;
        return 0;
    }
    return choose(data_dir, h, rv, out, info);
}

/* The log may be unreadable or missing. It can be ahead of the watermark, but
 * only by the frames of minutes, so a distance of 2^32 suffices. */
void hardstate_skip_frames(struct hardstate_loaded *hard)
{
    hard->log_sequence = hard->state.log_sequence =
        (hard->log_sequence / HARDSTATE_SKIP_FRAMES + 2) *
        HARDSTATE_SKIP_FRAMES;
}

bool hardstate_precedes(const struct hardstate_loaded *hard,
                        const struct segment_header *segment)
{
    return segment->previous_id == 0 &&
           segment->first_sequence > hard->log_sequence + 1;
}

int hardstate_replace(const char *data_dir, const struct hardstate *h,
                      unsigned slot, size_t block_bytes, bool *may_be_new,
                      struct err_info *info)
{
    char path[FILE_PATH_MAX];
    void *block = calloc(1, block_bytes);
    int rv;

    *may_be_new = false;
    if (block == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    hardstate_encode(h, block, block_bytes);
    (void)slot_path(path, data_dir, slot);
    rv = file_replace_with(path, FILE_IN_PLACE, block, block_bytes, may_be_new);
    if (rv != 0) {
        (void)err_set(info, rv, "cannot write %s: %s", path, err_text(rv));
    }
    free(block);
    return rv;
}

int hardstate_create(const char *data_dir, const struct hardstate *h,
                     unsigned only, size_t block_bytes, struct err_info *info)
{
    bool may_be_new;
    int rv = 0;

    for (unsigned i = 0; rv == 0 && i < HARDSTATE_SLOTS; i++) {
        if (only == HARDSTATE_SLOTS || only == i) {
            rv = hardstate_replace(data_dir, h, i, block_bytes, &may_be_new,
                                   info);
        }
    }
    return rv;
}
