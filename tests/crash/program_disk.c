/* Steps of a program that lacks disk space. */
#include "tests/crash/program.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/mount.h>
#include <sys/statvfs.h>

/* Returns false if the files take more. */
static bool try_resize(uint64_t bytes)
{
    char options[32];
    snprintf(options, sizeof options, "size=%" PRIu64, bytes);
    bool is_done = mount(NULL, disk.dir.path, NULL, MS_REMOUNT, options) == 0;
    EXPECT(is_done || errno == EINVAL);
    return is_done;
}

void reset_disk(void)
{
    EXPECT(
        try_resize((uint64_t)(p->volume_mib ? p->volume_mib : DISK_MIB) * MIB));
}

/* Take the space in one call. A file that grows would also take the reserve,
 * when a compaction frees it. */
static void leave_free(uint64_t bytes)
{
    struct statvfs now;
    unsigned n_tries = 0;
    do {
        EXPECT(n_tries++ < WAITS_MAX && statvfs(".", &now) == 0);
    } while (!try_resize((now.f_blocks - now.f_bfree) * now.f_frsize + bytes));
}

static void op_with_retries(struct op op)
{
    for (unsigned n_waits = 0; !try_op(op); n_waits++) {
        EXPECT(n_waits < WAITS_MAX);
        host_run_ms(200);
    }
}

static void append_with_retries(unsigned key, uint64_t stamp)
{
    op_with_retries((struct op){.key = key, .stamp = stamp});
}

static void await_space(void)
{
    for (unsigned n_waits = 0; get_stats().no_space; n_waits++) {
        EXPECT(n_waits < WAITS_MAX);
        host_run_ms(200);
    }
}

/* Another program fills the disk. With much data, any call may then fail. */
void step_full_disk(void)
{
    if (!fills_disk) {
        return;
    }
    step_compact();
    step_idle();
    bool is_small = host_bytes("data/snapshots") < 100 * KIB;
    /* The data stay below a quarter of the reserve. */
    unsigned n_keys = p->file_bytes < MIB ? 10 : 200;
    trace(is_small ? "full disk, little data" : "full disk");
    for (unsigned i = ONE_OF(0, 30, 300); i > 0; i--) {
        EXPECT(try_append(i % n_keys, new_value(8 * KIB)));
    }
    host_skip_ms(1000); /* a compaction may begin */
    leave_free(ONE_OF(0, 0, 64 * KIB, MIB));
    if (draw(3) == 0 && has_snapshots() && !p->has_threads) {
        (void)try_snapshot();
    }
    if (draw(2) == 0) {
        close_handles();
        open_handles();
        start_compaction();
    }
    for (unsigned i = 0; i < 1000; i++) {
        if (is_small) {
            append_with_retries(i % n_keys, new_value(8 * KIB));
        } else if (p->has_batches
                       ? !try_batch(i % p->n_keys, 2 * KIB)
                       : !try_append(i % p->n_keys, new_value(8 * KIB))) {
            break;
        }
    }
    bool has_large = draw(2) == 0;
    for (unsigned i = 0; has_large && i < 4 && try_large(0); i++) {
    }
    step_sync();
    step_recover();
    trace("free the disk");
    reset_disk();
    EXPECT(!has_large || try_large(0));
    for (unsigned key = 0; key < BATCH_KEYS_MAX; key++) {
        EXPECT(try_append(key, 0));
    }
    await_space();
    world->seen.full_disks++;
}

/* Other programs leave less space than a queue has data. Its worker deletes
 * jobs and sets a small value in one batch. */
void step_shared_disk(void)
{
    enum { FIRST = 2000, N_JOBS = 840 };
    if (!fills_disk) {
        return;
    }
    unsigned n_deleted = ONE_OF(1, 6);
    trace("share the disk");
    start_compaction();
    for (unsigned i = 0; i < N_JOBS; i++) {
        EXPECT(try_append(FIRST + i, new_value(16 * KIB)));
    }
    step_compact();
    leave_free(ONE_OF(3, 5, 8) * MIB);
    for (unsigned i = 0; i < N_JOBS; i += n_deleted + 1) {
        op_with_retries((struct op){.key = FIRST + i,
                                    .n_more = n_deleted,
                                    .deletions = (1U << n_deleted) - 1,
                                    .stamp = new_value(8)});
    }
    reset_disk();
    for (unsigned i = n_deleted; i < N_JOBS; i += n_deleted + 1) {
        EXPECT(try_append(FIRST + i, 0));
    }
    await_space();
    world->seen.shared_disks++;
}

/* ---- a small volume ---- */

/* A queue has the keys after those of step_small_volume. */
enum { SMALL_KEYS = 60, QUEUE_KEYS = MAP_KEYS - SMALL_KEYS };

static unsigned queue_key(unsigned i)
{
    enum { STRIDE = 1201 }; /* has no divisor in common with QUEUE_KEYS */
    return SMALL_KEYS + i * (p->n_copies > 1 ? STRIDE : 1) % QUEUE_KEYS;
}

static uint64_t data_bytes(void)
{
    uint64_t bytes = 0;
    for (unsigned key = 0; key < MAP_KEYS; key++) {
        bytes += map_stamp_bytes(store.stamps[key]);
    }
    return bytes;
}

/* Returns false if the job is refused, which the manual must allow. */
static bool try_job(unsigned i, unsigned value_bytes)
{
    uint64_t stamp = map_stamp(++p->serial, value_bytes);
    if (try_append(queue_key(i), stamp)) {
        return true;
    }
    if (data_bytes() + value_bytes + MIB > p->volume_mib * MIB / 5 * 2) {
        return false;
    }
    append_with_retries(queue_key(i), stamp);
    return true;
}

/* Batches delete a missing key and set a new one, across several opens. */
static void grow_with_batches(unsigned value_bytes)
{
    enum { BATCHES_MAX = 200, REFUSALS_MAX = 5, PER_OPEN = 20 };
    unsigned n = 0, n_refused = 0;
    trace("grow with batches");
    for (unsigned key = SMALL_KEYS;
         key + 1 < MAP_KEYS && n < BATCHES_MAX && n_refused < REFUSALS_MAX;
         key++) {
        if (store.stamps[key] != 0 || store.stamps[key + 1] != 0) {
            continue;
        }
        n_refused +=
            !try_op((struct op){.key = key,
                                .n_more = 1,
                                .deletions = 1,
                                .stamp = map_stamp(++p->serial, value_bytes)});
        if (++n % PER_OPEN == 0) {
            close_handles();
            open_handles();
            start_compaction();
        }
    }
}

/* A queue takes up to half of the volume, and keeps its length while as much as
 * the volume passes through it. Then it may grow until it is refused. */
static void fill_with_queue(void)
{
    unsigned n_fitting = ONE_OF(300, 3000), next = 0;
    unsigned value_bytes = p->volume_mib * MIB / n_fitting;
    unsigned length = n_fitting * ONE_OF(20, 30, 38, 50) / 100;
    bool grows = draw(2);
    trace("fill a small volume");
    for (; next < length + n_fitting && try_job(next, value_bytes); next++) {
        if (next >= length) {
            append_with_retries(queue_key(next - length), 0);
        }
    }
    world->seen.churns += next == length + n_fitting;
    for (unsigned i = 0; grows && try_job(next + i, value_bytes); i++) {
        EXPECT(i < n_fitting);
    }
    if (grows && draw(3) != 0) {
        grow_with_batches(value_bytes / ONE_OF(2, 10));
    }
    world->seen.filled_volumes += grows;
    world->seen.uneven_queues += p->n_copies > 1;
}

static void delete_queue(void)
{
    trace("delete the queue");
    for (unsigned key = SMALL_KEYS; key < MAP_KEYS; key++) {
        if (store.stamps[key] != 0) {
            append_with_retries(key, 0);
        }
    }
}

/* Overwrite at most 0.5 MB of data, with a third of the volume's size. So the
 * lives of a program together write twice that size. */
void step_small_volume(void)
{
    unsigned value_bytes = ONE_OF(KIB, 8 * KIB, 8 * KIB);
    unsigned n_keys = ONE_OF(10, SMALL_KEYS),
             pause_every = ONE_OF(200, OPS_MAX);
    unsigned total = p->volume_mib * MIB / 3;
    start_compaction();
    delete_queue();
    trace("write to a small volume");
    value_bytes = p->volume_mib > 16 ? 8 * KIB : value_bytes; /* OPS_MAX */
    for (unsigned i = 1, bytes = 0; bytes < total; i++) {
        uint64_t stamp = new_value(value_bytes);
        append_with_retries(i % n_keys, stamp);
        bytes += (unsigned)map_stamp_bytes(stamp);
        if (i % pause_every == 0) {
            host_skip_ms(200);
        }
    }
    world->seen.small_volumes++;
    unsigned n_lives = p->n_copies > 1 ? 2 : p->volume_mib > 16 ? 6 : 3;
    if (!p->is_quota && draw(n_lives) == 0) {
        fill_with_queue();
        if (draw(2) == 0) { /* else the next life does */
            delete_queue();
            append_with_retries(0, new_value(value_bytes));
        }
    }
}
