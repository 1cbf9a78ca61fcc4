/* Random programs of the embedded library, compared with a map in memory.
 *
 *   programs [-s FIRST_SEED] [-n SEEDS] [-f] [-v] CONCORDCTL
 *
 * -f also fills or shrinks the disk, which needs the right to mount; -v prints
 * each step.
 * A seed fixes the kind of program and its steps, but not the timing of the
 * library's threads. Only kv_persist.h is used.
 *
 * A program has several lives. Each is a process that takes random
 * steps, also such as the header advises against. It closes, crashes or leaves
 * a copy of its directory, on which the next life starts. The checks:
 *
 *   - a start gives the state after wal_last_seq appends, which include all
 *     that were durable; an append can be a batch, and have zero bytes
 *   - a wrong store, start, increment or directory is refused or does no harm
 *   - the snapshot is the last one that was created
 *   - the directory is bounded by the live data (is_bounded)
 *   - a program with little data continues on a full disk or a small volume
 *   - data of 40% of a volume can be overwritten, and deleting always leads out
 *   - a worker empties its queue in the little space that other programs leave
 *   - no signal fails a call
 *   - the compaction keeps up with a load, and the statistics show what waits
 *   - on a slower disk, appends are slowed but never wait for a compaction
 *   - no append waits longer than the manual allows (wait_ms_max)
 *   - an append needs only a small stack, and a full disk only refuses it
 */
#include <inttypes.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "tests/crash/program.h"

/* The other steps need more space than such a volume has. */
static void use_small_volume(bool is_last)
{
    if (!is_last && draw(4) == 0) {
        trace("crash soon");
        host_crash_at(1 + draw(ONE_OF(30, 300)));
    }
    step_small_volume();
    step_recover();
    is_last || draw(3) != 0 ? close_handles() : end_with_crash();
}

static void live(bool is_last)
{
    static void (*const usual[])(void) = {step_write,
                                          step_write,
                                          step_write,
                                          step_write,
                                          step_snapshot,
                                          step_snapshot,
                                          step_check_snapshot,
                                          step_other_handle,
                                          step_directories,
                                          step_sync,
                                          step_idle,
                                          step_idle,
                                          step_compact,
                                          step_recover,
                                          step_options,
                                          step_housekeeping,
                                          step_failed_snapshot,
                                          step_outdate_snapshot,
                                          step_outdate_snapshot,
                                          step_writers,
                                          step_writers};
    static void (*const costly[])(void) = {step_queue,        step_short_lives,
                                           step_full_disk,    step_load,
                                           step_large_values, step_shared_disk};
    static void (*const ends[])(void) = {close_handles, close_handles,
                                         end_with_crash, end_with_copy,
                                         end_with_backup};
    alarm(LIFE_S);
    map_repeat_values(p->n_copies);
    if (p->has_signals) {
        host_send_signals(&world->seen.signals);
    }
    is_joint = p->is_joint && (draw(6) != 0 || p->is_copy || is_last);
    if (p->has_sustained_load) {
        p->has_sustained_load = false;
        step_sustained_load();
    }
    if (!is_last && draw(8) == 0) {
        host_crash_at(1 + draw(20));
    }
    host_hide_limit(p->is_quota);
    open_handles();
    if (draw(4) != 0 || is_last) {
        step_recover();
    }
    if (memcmp(p->saved.stamps, p->saving.stamps, sizeof store.stamps) != 0 ||
        p->saved.position != p->saving.position || is_last) {
        step_check_snapshot();
    }
    if (p->volume_mib != 0) {
        use_small_volume(is_last);
        return;
    }
    if (is_last) {
        step_idle();
        close_handles();
        return;
    }
    for (unsigned n = draw(STEPS_MAX + 1); n > 0; n--) {
        if (draw(14) == 0) {
            trace("crash soon");
            host_crash_at(1 + draw(ONE_OF(12, 30, 300)));
        }
        draw(11) ? usual[draw(N_OF(usual))]() : costly[draw(N_OF(costly))]();
        EXPECT(wal_last_seq(wal) == p->last);
    }
    ends[draw(N_OF(ends))]();
}

static bool run_program(uint64_t seed)
{
    struct sim_random root;
    int status = 0;
    sim_random_init(&root, seed);
    sim_random_fork(&root, "program", 0, &steps);
    memset(p, 0, sizeof *p);
    p->is_joint = draw(4) != 0;
    p->has_threads = draw(3) == 0;
    p->file_bytes = ONE_OF(64 * KIB, 256 * KIB, WAL_MAX_FILE_SIZE);
    p->threshold = ONE_OF(1, 20, 100, WAL_COMPACT_THRESHOLD);
    p->value_bytes = ONE_OF(0, 100, 3000);
    p->n_keys = ONE_OF(5, 100, 1000);
    p->is_strict = draw(2);
    if (fills_disk && draw(4) == 0 && seed % 7 != 0) {
        p->volume_mib = 4 + draw(ONE_OF(5, 13, 67));
        p->is_quota = draw(3) == 0;
    }
    p->has_batches = draw(3) != 0;
    p->is_binary = p->has_batches && draw(2) == 0;
    p->has_small_stack = draw(2) == 0;
    p->has_signals = draw(3) == 0;
    p->n_copies = ONE_OF(1, 40, 200);
    p->has_sustained_load = seed % 7 == 0; /* costly */
    for (unsigned life = 1; status == 0 && life <= LIVES; life++) {
        sim_random_fork(&root, "steps", life, &steps);
        sim_random_fork(&root, "values", life, &values);
        if (fills_disk) {
            reset_disk();
        }
        pid_t child = fork();
        if (child == 0) {
            live(life == LIVES);
            _exit(0);
        }
        EXPECT(child > 0 && waitpid(child, &status, 0) == child);
        if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL) {
            world->seen.crashes++;
            status = 0;
        }
        temp_dir_remove_path("copy");
    }
    if (status != 0) {
        printf("FAILED with status %#x: programs -s %" PRIu64 "%s -v %s\n",
               status, seed, fills_disk ? " -f" : "", concordctl);
    }
    temp_dir_remove_path("data");
    temp_dir_remove_path("separate");
    return status == 0;
}

int main(int argc, char **argv)
{
    enum { COVERING_SEEDS = 20 };
    uint64_t first = 1, n = 1, n_failed = 0;
    bool has_seen_all = true;
    int c;
    while ((c = getopt(argc, argv, "s:n:fv")) != -1 && c != '?') {
        first = c == 's' ? strtoull(optarg, NULL, 10) : first;
        n = c == 'n' ? strtoull(optarg, NULL, 10) : n;
        fills_disk |= c == 'f';
        is_verbose |= c == 'v';
    }
    if (c == '?' || n == 0 || optind + 1 != argc ||
        (concordctl = realpath(argv[optind], NULL)) == NULL) {
        puts("usage: programs [-s FIRST_SEED] [-n SEEDS] [-f] [-v] CONCORDCTL");
        return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (fills_disk) {
        small_disk_open(&disk, DISK_MIB);
    } else {
        temp_dir_make_in(&disk.dir, temp_dir_memory(256));
    }
    world = mmap(NULL, sizeof *world, PROT_READ | PROT_WRITE,
                 MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    EXPECT(world != MAP_FAILED && chdir(disk.dir.path) == 0);
    p = &world->p;
    (void)map_value(0); /* prepares its text once for all lives */
    for (uint64_t i = 0; i < n; i++) {
        n_failed += !run_program(first + i);
    }
    small_disk_close(&disk);
    printf("library %s: %" PRIu64 " of %" PRIu64 " programs failed;",
           persist_version(), n_failed, n);
#define REPORT(name)                                                           \
    printf(" " #name "=%u", world->seen.name);                                 \
    has_seen_all &= world->seen.name > 0 || n < COVERING_SEEDS;
    EVENTS(REPORT)
    if (fills_disk) {
        DISK_EVENTS(REPORT)
    }
    puts(has_seen_all ? "" : "; FAILED: one of these never occurred");
    return n_failed > 0 || !has_seen_all;
}
