/* The ways in which a life of a program starts and ends. */
#include "tests/crash/program.h"

#include <errno.h>
#include <signal.h>
#include <sys/wait.h>

/* ---- starts ---- */

static void replay(void)
{
    static struct map found; /* no snapshot is loaded at this address */
    memset(&found, 0, sizeof found);
    if (recover(&found) != 0) {
        EXPECT(errno == EINVAL && is_joint && has_loaded);
        close_handles();
        open_handles();
        EXPECT(recover(&found) == 0);
    }
    EXPECT(map_equals(&found, &store));
}

void step_recover(void)
{
    unsigned way = draw(4);
    struct map *loaded =
        way > 1 && has_snapshots() ? load_snapshot(way > 2) : NULL;
    trace("recover");
    if (loaded != NULL && recover(loaded) == 0) {
        EXPECT(map_equals(loaded, &store));
    } else if (loaded != NULL) {
        EXPECT(errno == EINVAL);
        world->seen.refused_starts++;
    }
    replay();
}

static int open_log(int sync)
{
    has_loaded = false;
    return is_joint ? persist_init(&state, "data", sync)
                    : wal_init(wal, "data", sync);
}

/* Returns false if the files have no state at all. */
static bool salvage(void)
{
    char said[4096] = "";
    int status, ends[2];
    EXPECT(errno == EBADMSG && strstr(persist_errmsg(), "concordctl salvage"));
    trace(persist_errmsg());
    persist_destroy(&state);
    p->needs_snapshot = p->is_joint;
    EXPECT(pipe(ends) == 0);
    if (fork() == 0) {
        dup2(ends[1], STDOUT_FILENO);
        dup2(ends[1], STDERR_FILENO);
        _exit(execl(concordctl, concordctl, "salvage", "data", (char *)NULL));
    }
    close(ends[1]);
    EXPECT(wait(&status) > 0 && read(ends[0], said, sizeof said - 1) > 0);
    close(ends[0]);
    trace(said);
    bool is_done = status == 0;
    EXPECT(is_done || strstr(said, "no state"));
    world->seen.salvages += is_done;
    return is_done;
}

void open_handles(void)
{
    int sync = draw(4) == 0;
    trace(is_joint ? "persist_init" : "wal_init");
    set_option(NULL, WAL_OPTION_FILE_SIZE, p->file_bytes);
    set_option(NULL, WAL_OPTION_COMPACT_THRESHOLD, p->threshold);
    set_option(NULL, WAL_OPTION_COMPRESSION, draw(4) == 0);
    set_option(NULL, WAL_OPTION_SYNC_POLICY,
               ONE_OF(WAL_SYNC_BATCH, WAL_SYNC_INTERVAL));
    if (!p->is_strict) {
        set_option(NULL, WAL_OPTION_STRICT_END, 0);
    }
    if (open_log(sync) != 0) {
        EXPECT(p->is_copy);
        if (!salvage()) {
            temp_dir_remove_path("data");
        }
        EXPECT(open_log(sync) == 0);
    }
    p->is_copy = false;
    EXPECT(p->is_joint || snapshot_init(&state.snap, "separate") == 0);
    uint64_t last = wal_last_seq(wal);
    EXPECT(p->durable <= last && last <= p->last);
    order_last_round(last, !p->was_copied);
    p->was_copied = false;
    world->seen.lost_tails += last < p->last;
    world->seen.lost_batches +=
        last < p->last && world->ops[last + 1].n_more > 0;
    p->last = last;
    memset(&store, 0, sizeof store);
    for (uint64_t seq = 1; seq <= last; seq++) {
        op_apply(&world->ops[seq], &store);
    }
}

void close_handles(void)
{
    trace("close");
    if (is_joint) {
        EXPECT(persist_destroy(&state) == 0);
    } else {
        snapshot_destroy(&state.snap);
        EXPECT(wal_destroy(wal) == 0);
    }
    p->durable = p->last;
}

/* ---- ends ---- */

static void continue_on_copy(uint64_t durable)
{
    host_crash_at(0);
    close_handles();
    temp_dir_remove_path("data");
    EXPECT(rename("copy", "data") == 0);
    p->durable = durable;
    p->was_copied = true;
}

/* Copy the files in any order, while the program continues. Only a compaction
 * can cost the copy what was durable before. */
void end_with_copy(void)
{
    const char *names[] = {"identity", "hardstate.0", "hardstate.1",
                           "log",      "snapshots",   "streams"};
    static void (*const between[])(void) = {step_write,   step_write,
                                            step_sync,    step_idle,
                                            step_compact, step_snapshot};
    bool is_calm = draw(2);
    if (is_calm) {
        replay(); /* may open the handles again */
        wal->compact_running = 0;
        replay(); /* waits for a compaction in progress */
        step_sync();
    }
    uint64_t durable = is_calm ? p->durable : 0;
    EXPECT(mkdir("copy", 0700) == 0);
    for (size_t n = N_OF(names); n > 0; n--) {
        unsigned i = draw(n);
        trace(names[i]);
        host_copy("data", "copy", names[i]);
        names[i] = names[n - 1];
        between[draw(is_calm ? 3 : N_OF(between))]();
        host_skip_ms(1000);
    }
    EXPECT(draw(2) == 0 || unlink("copy/identity") == 0);
    continue_on_copy(durable);
    p->is_copy = true;
    p->needs_snapshot |= p->is_joint && !is_calm;
    world->seen.copies++;
}

static void *back_up(void *unused)
{
    EXPECT(wal_backup(wal, "copy") == 0);
    return unused;
}

void end_with_backup(void)
{
    uint64_t before = p->last;
    pthread_t thread;
    trace("backup");
    EXPECT(pthread_create(&thread, NULL, back_up, NULL) == 0);
    step_write();
    if (draw(2) == 0) {
        step_compact();
    }
    pthread_join(thread, NULL);
    continue_on_copy(before);
    world->seen.backups++;
}

void end_with_crash(void)
{
    trace("crash");
    raise(SIGKILL);
}
