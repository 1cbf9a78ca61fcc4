/* The state of a program in programs.c, and the steps that it can take.
 *
 * A step makes its choices with draw, so that a seed repeats them, and ends the
 * process if a check fails. */
#ifndef TESTS_CRASH_PROGRAM_H
#define TESTS_CRASH_PROGRAM_H

#include "tests/crash/program_host.h"
#include "tests/crash/program_map.h"
#include "tests/lib/small_disk.h"
#include "tests/sim/sim_random.h"

#define N_OF(array) (sizeof(array) / sizeof *(array))
#define ONE_OF(...)                                                            \
    ((const unsigned[]){                                                       \
        __VA_ARGS__}[draw(N_OF(((const unsigned[]){__VA_ARGS__})))])

enum { KIB = 1024, MIB = KIB * KIB, BLOCK = 4 * KIB, DISK_MIB = 512 };
enum { LIVES = 6, STEPS_MAX = 10, OPS_MAX = 1 << 19, BATCH_KEYS_MAX = 8 };
enum { WAITS_MAX = 300, LIFE_S = 240 }; /* calls of host_run_ms; for a hang */

/* clang-format off */
#define EVENTS(X)                                                              \
    X(crashes) X(batches) X(lost_batches)                                      \
    X(refused_strings) X(lost_tails) X(refused_starts)                         \
    X(wrong_stores) X(wrong_increments) X(lost_manifests)                      \
    X(increments) X(queues) X(short_lives)                                     \
    X(bounds) X(copies) X(salvages)                                            \
    X(backups) X(shared_syncs) X(waiting_appends)                              \
    X(loads) X(sustained_loads) X(small_stacks)                                \
    X(large_values) X(delayed_appends) X(signals)
/* These need -f. */
#define DISK_EVENTS(X)                                                         \
    X(full_disks) X(small_volumes) X(filled_volumes)                           \
    X(churns) X(shared_disks) X(uneven_queues)
/* clang-format on */

/* What outlasts a life. */
struct world {
    struct {
#define FIELD(name) unsigned name;
        EVENTS(FIELD)
        DISK_EVENTS(FIELD)
    } seen;
    struct program {
        bool is_joint; /* it uses persist_init */
        bool is_strict;
        bool has_batches, is_binary; /* program_batches.c */
        bool has_threads;            /* they work during callbacks */
        bool has_small_stack;        /* for some appends */
        bool has_sustained_load;     /* at its start */
        bool has_signals;
        unsigned n_copies; /* of each value, under keys that are far apart */
        unsigned file_bytes, threshold, value_bytes, n_keys;
        unsigned volume_mib; /* 0: the volume is large */
        bool is_quota;       /* df does not show that limit */
        uint32_t serial;
        uint64_t durable, last;   /* the log ends in this range */
        struct map saved, saving; /* the snapshot is one of these */
        /* The directory is a copy of files; its snapshot may be of any time. */
        bool is_copy, needs_snapshot;
        bool was_copied; /* or backed up, since the last start */
    } p;
    struct op {
        unsigned key;
        /* A batch also has the next keys. Bit i deletes key + i. */
        unsigned n_more, deletions;
        bool has_returned; /* in a round */
        uint64_t stamp;
        uint64_t round_first, round_last; /* program_writers.c; 0: no round */
    } ops[OPS_MAX];                       /* by sequence */
};

extern struct world *world;
extern struct program *p;
extern struct small_disk disk;
extern bool fills_disk, is_verbose;
extern char *concordctl;
extern struct sim_random steps, values;
extern persist_state_t state;
extern wal_t *const wal;
extern struct map store;
extern bool is_joint;   /* in this life */
extern bool has_loaded; /* a snapshot, since the handles were opened */

/* ---- program.c ---- */
unsigned draw(size_t n);
void trace(const char *step);
void set_option(wal_t *w, enum wal_option option, uint64_t value);
persist_stats_t get_stats(void);
void in_other_thread(void (*step)(void));

/* ---- program_log.c ---- */
bool try_op(struct op op);
bool try_append(unsigned key, uint64_t stamp);
uint64_t new_value(unsigned bytes);
void change_keys(unsigned n, unsigned deleted_permille);
void step_write(void);
void step_sync(void);
void start_compaction(void);
void step_idle(void);
void step_compact(void);
void step_options(void);
void step_housekeeping(void);
void step_queue(void);
/* Returns false if the disk is full. */
bool try_large(unsigned key);
void step_large_values(void);
void step_short_lives(void);

/* ---- program_batches.c ---- */
/* These three are the library's calls, in the form of this program. */
int append_one(uint8_t op, const char *key, const char *value);
int append_batch(const struct op *op);
int recover(struct map *m);
void op_apply(const struct op *op, struct map *m);
uint64_t op_bytes(const struct op *op); /* at most */
bool try_batch(unsigned first_key, unsigned value_bytes);

/* ---- program_snapshots.c ---- */
bool try_snapshot(void);
/* seq is the sequence of the log; the callback begins with before_save. */
bool try_snapshot_at(uint64_t seq, void (*before_save)(void));
bool has_snapshots(void);
void step_snapshot(void);
void step_failed_snapshot(void);
/* Returns the store that was loaded; NULL: there is no snapshot. */
struct map *load_snapshot(bool with_increments);
void step_other_handle(void);
void step_directories(void);
void step_check_snapshot(void);
void step_outdate_snapshot(void);

/* ---- program_handles.c ---- */
void step_recover(void);
void open_handles(void);
void close_handles(void);
void end_with_copy(void);
void end_with_backup(void);
void end_with_crash(void);

/* ---- program_disk.c ---- */
void reset_disk(void); /* to the program's size */
void step_full_disk(void);
void step_shared_disk(void);
void step_small_volume(void);

/* ---- program_load.c ---- */
void step_load(void);
void step_sustained_load(void);

/* ---- program_writers.c ---- */
void step_writers(void);
/* The log ends at `last`. If that cuts a round, put its surviving operations
 * first. keeps_returned: those whose append returned must be among them. */
void order_last_round(uint64_t last, bool keeps_returned);

#endif
