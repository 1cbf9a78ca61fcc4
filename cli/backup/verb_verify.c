/* The verb verify: read every file of a backup or of a stopped node, and
 * compare the state that they give with its recorded hash. */
#include <inttypes.h>
#include <limits.h>
#include <string.h>

#include "cli/backup/archive.h"
#include "cli/backup/state.h"
#include "cli/backup/utc.h"
#include "cli/inspect/inspect.h"
#include "node/snapshots/restore.h"

static const struct column columns[] = {
    {"source", "SOURCE", COLUMN_TEXT},   {"index", "INDEX", COLUMN_NUMBER},
    {"term", "TERM", COLUMN_NUMBER},     {"time", "TIME", COLUMN_TEXT},
    {"bytes", "BYTES", COLUMN_BYTES},    {"state", "STATE", COLUMN_TEXT},
    {"state_hash", "HASH", COLUMN_TEXT}, {0}};

struct row {
    const char *source;
    uint64_t index, term, clock_ms, bytes;
    struct checksum128 hash;
    bool valid;
};

static void list_row(struct listing *l, const struct row *row)
{
    char text[UTC_TEXT_MAX];
    listing_text(l, row->source);
    listing_number(l, row->index);
    listing_number(l, row->term);
    listing_text(l, utc_format(text, row->clock_ms));
    listing_number(l, row->bytes);
    listing_text(l, row->valid ? "valid" : "damaged");
    (void)snprintf(text, sizeof text, "%016" PRIx64 "%016" PRIx64,
                   row->hash.high, row->hash.low);
    listing_text(l, text);
}

/* ---- a chain ---- */

/* Replace the message about a damaged file by one that names the place. */
static void find_damage(const char *path, struct err_info *info)
{
    struct snapshot_reader *reader = NULL;
    struct snapshot_record record;
    struct err_info found = {0, ""};
    int rv = snapshot_reader_open(path, &reader, &found);
    while (rv >= 0 && reader != NULL) {
        rv = snapshot_reader_next(reader, &record, &found);
        if (rv == 0) {
            break;
        }
    }
    snapshot_reader_close(reader);
    if (rv < 0) {
        *info = found;
    }
}

static bool verify_file(struct inspect *inspect, struct listing *l,
                        const char *dir, const char *name,
                        const struct snapshot_manifest *m,
                        const struct snapshot_file *file)
{
    struct row row = {name,       file->to,         file->to_term, 0,
                      file->size, file->state_hash, false};
    struct snapshot_reader *reader = NULL;
    struct err_info info = {0, ""};
    char path[FILE_PATH_MAX];
    int rv = file_path(path, dir, file->name);
    rv = rv == 0 ? snapshot_file_verify(path, file, m->cluster_id, &info) : rv;
    rv = rv == 0 ? snapshot_reader_open(path, &reader, &info) : rv;
    if (rv == 0) {
        row.clock_ms = snapshot_reader_meta(reader)->clock_ms;
        row.valid = true;
    } else {
        find_damage(path, &info);
        inspect_problem_report(&inspect->problems, path, &info);
    }
    snapshot_reader_close(reader);
    list_row(l, &row);
    return row.valid;
}

/* Each state can be restored, so each hash is compared. */
static int load_each(const char *dir, const struct snapshot_manifest *m,
                     struct err_info *info)
{
    struct store *store;
    int rv = store_new(&store);
    if (rv != 0) {
        return err_set(info, rv, "no memory for a store");
    }
    for (unsigned i = 0; i < m->n_files && rv == 0; i++) {
        rv = restore_files(dir, m, i, i + 1, store, NULL, info);
    }
    store_free(store);
    return rv;
}

static void verify_chain(struct inspect *inspect, struct listing *l,
                         const char *dir)
{
    struct snapshot_manifest m;
    struct err_info info = {0, ""};
    bool valid = true;
    memset(&m, 0, sizeof m);
    if (archive_read_manifest(dir, &m, &info) != 0) {
        inspect_problem_report(&inspect->problems, dir, &info);
        return;
    }
    for (unsigned i = 0; i < m.n_files; i++) {
        valid &=
            verify_file(inspect, l, dir, inspect_name(dir), &m, &m.files[i]);
    }
    if (valid && load_each(dir, &m, &info) != 0) {
        inspect_problem_report(&inspect->problems, dir, &info);
    }
    snapshot_manifest_clear(&m);
}

/* ---- sources ---- */

static int verify_backup(struct inspect *inspect, struct listing *l,
                         const char *source)
{
    unsigned number = UINT_MAX;
    char dir[FILE_PATH_MAX];
    unsigned n = 0;
    int rv;
    while ((rv = archive_find(source, number, &number)) == 0 && number > 0) {
        if (archive_path(dir, source, number) == 0 &&
            !archive_is_unfinished(dir)) {
            verify_chain(inspect, l, dir);
            n++;
        }
    }
    return rv == 0 && n == 0 ? ERR_NOTFOUND : rv;
}

static void verify_node(struct inspect *inspect, struct listing *l,
                        const char *source)
{
    struct row row = {"log", 0, 0, 0, 0, {0, 0}, true};
    struct err_info info = {0, ""};
    char dir[FILE_PATH_MAX];
    struct state s;
    if (file_path(dir, source, "snapshots/MANIFEST") == 0) {
        bool exists = false;
        (void)file_exists(dir, &exists);
        if (exists && file_path(dir, source, "snapshots") == 0) {
            verify_chain(inspect, l, dir);
        }
    }
    inspect_check_hardstate(&inspect->problems, source);
    if (state_load(source, UINT64_MAX, &s, &info) != 0) {
        inspect_problem_report(&inspect->problems, source, &info);
        return;
    }
    row.index = s.index;
    row.term = s.term;
    row.clock_ms = s.clock_ms;
    row.hash = store_hash(s.store);
    list_row(l, &row);
    state_close(&s);
}

int verb_verify(const struct invocation *in)
{
    const char *source = in->args[0];
    struct inspect inspect;
    struct listing l;
    struct err_info info;
    struct file *lock;
    int rv = 0;
    if (state_lock(source, &lock, &info) != 0) {
        return verb_fail(EXIT_CODE_REFUSED, "%s", info.message);
    }
    inspect_open(&inspect, in);
    inspect_begin_listing(&inspect, &l, "states", columns);
    if (state_is_node(source)) {
        verify_node(&inspect, &l, source);
    } else {
        inspect.advice = "use an earlier state, or another directory";
        rv = verify_backup(&inspect, &l, source);
    }
    listing_close(&l);
    file_close(lock);
    if (rv == ERR_NOTFOUND) {
        inspect_problem_add(&inspect.problems, source, 0,
                            "neither a backup nor the data directory of a "
                            "node");
    } else if (rv != 0) {
        inspect_problem_add(&inspect.problems, source, 0, "%s", err_text(rv));
    }
    return inspect_finish(&inspect);
}
