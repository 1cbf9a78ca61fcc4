/* The verb verify: read every file of a backup or of a stopped node, and
 * compare the state that they give with its recorded hash. */
#include <inttypes.h>
#include <string.h>

#include "cli/backup/archive.h"
#include "cli/backup/verify/drill.h"
#include "cli/backup/load/explain.h"
#include "cli/backup/load/load.h"
#include "cli/backup/restore/salvage.h"
#include "cli/backup/restore/salvage_library.h"
#include "cli/backup/utc.h"
#include "cli/backup/verify/verify_log.h"
#include "cli/inspect/inspect.h"
#include "cli/verb/moment.h"
#include "cli/verb/source_kind.h"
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
    const char *state;
};

static void list_row(struct listing *l, const struct row *row)
{
    char text[UTC_TEXT_MAX];
    listing_text(l, row->source);
    listing_number(l, row->index);
    listing_number(l, row->term);
    listing_text(l, utc_format(text, row->clock_ms));
    listing_number(l, row->bytes);
    listing_text(l, row->state);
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

/* Check file i, and add it to *store, which has the state of the file before.
 * After damage *store is NULL: the later states cannot be restored. */
static void verify_file(struct inspect *inspect, struct listing *l,
                        const char *dir, const struct snapshot_manifest *m,
                        unsigned i, struct store **store)
{
    const struct snapshot_file *file = &m->files[i];
    struct row row = {inspect_name(dir), file->to,         file->to_term, 0,
                      file->size,        file->state_hash, "unusable"};
    struct snapshot_reader *reader = NULL;
    struct err_info info = {0, ""};
    char path[FILE_PATH_MAX];
    int rv = file_path(path, dir, file->name);
    rv = rv == 0 ? snapshot_file_verify(path, file, m->cluster_id, &info) : rv;
    rv = rv == 0 ? snapshot_reader_open(path, &reader, &info) : rv;
    if (rv == 0) {
        row.clock_ms = snapshot_reader_meta(reader)->clock_ms;
    } else {
        find_damage(path, &info);
    }
    snapshot_reader_close(reader);
    if (rv == 0 && *store != NULL) {
        store_on_touch(*store, state_count_write, NULL);
        rv = restore_files(dir, m, i, i + 1, *store, NULL, &info);
        row.state =
            rv == 0 ? verify_record_state(inspect, file->to, *store) : "";
    }
    if (rv != 0) {
        row.state = "damaged";
        inspect_problem_report(&inspect->problems, path, &info);
        store_free(*store);
        *store = NULL;
    }
    list_row(l, &row);
}

/* If the chain is valid, its last state goes to *last, unless that is NULL. */
static void verify_chain(struct inspect *inspect, struct listing *l,
                         const char *dir, struct state *last)
{
    struct snapshot_manifest m = {.n_files = 0};
    struct err_info info = {ERR_NOMEM, "no memory for a store"};
    struct store *store = NULL;
    if (store_new(&store) != 0 || archive_read_manifest(dir, &m, &info) != 0) {
        inspect_problem_report(&inspect->problems, dir, &info);
    }
    for (unsigned i = 0; i < m.n_files; i++) {
        verify_file(inspect, l, dir, &m, i, &store);
    }
    if (last == NULL || store == NULL || m.n_files == 0 ||
        state_of_chain(dir, &m, store, last, &info) != 0) {
        store_free(store);
    }
    snapshot_manifest_clear(&m);
}

/* ---- a node ---- */

static void verify_node_files(struct inspect *inspect, struct listing *l,
                              const char *source)
{
    struct row row = {"log", 0, 0, 0, 0, {0, 0}, "valid"};
    struct err_info info = {0, ""};
    char dir[FILE_PATH_MAX];
    struct state s;
    bool is_alone;
    if (file_path(dir, source, "snapshots") == 0 && archive_is_chain(dir)) {
        verify_chain(inspect, l, dir, NULL);
    }
    inspect_check_hardstate(&inspect->problems, source);
    if (state_load(source, UINT64_MAX, &s, &info) != 0) {
        inspect_problem_report(&inspect->problems, source, &info);
        return;
    }
    if (s.is_under_repair) {
        err_set(&info, ERR_CORRUPT, STATE_UNDER_REPAIR, source);
        inspect_problem_report(&inspect->problems, source, &info);
    }
    /* Each file can be valid although a start refuses their combination. */
    if (inspect->problems.n_all == 0 &&
        salvage_check(source, &is_alone, &info) != 0) {
        inspect_problem_report(&inspect->problems, source, &info);
    }
    row.state = verify_record_state(inspect, s.index, s.store);
    row.index = s.index;
    row.term = s.term;
    row.clock_ms = s.clock_ms;
    row.hash = store_hash(s.store);
    list_row(l, &row);
    state_close(&s);
}

static void check_newest_is_complete(struct inspect *inspect, const char *dir)
{
    if (inspect->incomplete_index > inspect->complete_index) {
        inspect_problem_add(&inspect->problems, dir, 0,
                            "the newest state " STATE_INCOMPLETE);
    }
}

/* A directory of the embedded library records no state hash, and its entries
 * are no commands. So only its files are checked. Takes ownership of the lock.
 */
static int verify_library(const struct invocation *in,
                          const struct identity *id, struct file *lock)
{
    const char *dir = in->args[0];
    struct inspect inspect;
    struct err_info info;
    struct listing l;
    if (drill_is_wanted(in)) {
        file_close(lock);
        return verb_fail(
            EXIT_CODE_REFUSED,
            "--endpoints and --max-age need the data of a cluster, "
            "but %s is a directory of the embedded library",
            dir);
    }
    inspect_open(&inspect, in);
    inspect.advice = "restore a backup, or run 'concordctl salvage'";
    if (salvage_library_check(dir, id, &info) != 0) {
        inspect_problem_report(&inspect.problems, dir, &info);
    } else if (!verb_wants_json(in)) {
        printf("%s is an intact directory of the embedded library\n", dir);
    }
    file_close(lock);
    if (verb_wants_json(in)) {
        inspect_begin_listing(&inspect, &l, "states", columns);
        listing_close(&l);
    }
    return inspect_finish(&inspect);
}

static int verify_node(const struct invocation *in)
{
    static struct identity id; /* large */
    const char *dir = in->args[0];
    struct inspect inspect;
    struct err_info info;
    struct listing l;
    struct file *lock;
    int code = EXIT_CODE_OK;
    if (in->options.history != NULL || in->options.since != NULL) {
        return verb_fail(in->options.since != NULL ? EXIT_CODE_USAGE
                                                   : EXIT_CODE_REFUSED,
                         "--history and --since need a backup, but %s is the "
                         "data directory of a node",
                         dir);
    }
    if (state_lock(dir, &lock, &info) != 0) {
        return verb_fail(EXIT_CODE_REFUSED, "%s", info.message);
    }
    if (identity_read(dir, &id, NULL) == 0 && salvage_library_owns(&id)) {
        return verify_library(in, &id, lock);
    }
    inspect_open(&inspect, in);
    inspect_begin_listing(&inspect, &l, "states", columns);
    verify_node_files(&inspect, &l, dir);
    listing_close(&l);
    file_close(lock);
    check_newest_is_complete(&inspect, dir);
    if (inspect.problems.n_all == 0 && drill_is_wanted(in)) {
        code = drill_run(&inspect, (struct log_position){.index = 0}, NULL, 0);
    }
    int found = inspect_finish(&inspect);
    return found != EXIT_CODE_OK ? found : code;
}

/* ---- a backup ---- */

/* Choose the history as a restore does, and fetch the files of the window. */
static int open_window(struct load *l, const char *source, uint64_t since_ms,
                       struct plan_window *w, struct err_info *info)
{
    struct catalog *c = &l->catalog;
    int rv = load_open(l, source, info);
    if (rv != 0) {
        return rv;
    }
    struct catalog_history *h = l->history;
    *w = since_ms != 0 ? load_window(c, h, since_ms)
                       : (struct plan_window){0, 0};
    for (size_t i = 0; i < h->n_states; i++) {
        if (h->chains[h->states[i].chain].number >= w->first_chain) {
            catalog_want_state(c, h, i);
        }
    }
    catalog_want_range(c, h, w->index + 1, UINT64_MAX);
    (void)catalog_fetch(c, h);
    return load_check(c, 0, info);
}

/* Run the restore of the newest moment, and return whether it succeeds. The
 * caller closes *s in any case. */
static bool try_restore(struct inspect *inspect, struct load *l,
                        struct state *s)
{
    struct json_writer *w = &inspect->writer;
    char time[UTC_TEXT_MAX];
    struct err_info info;
    bool works = load_state(l, s, &info) == 0;
    if (works) {
        explain_unlisted(&l->catalog, l->history, s->index);
    }
    if (!works && inspect->problems.n_all == 0) {
        inspect_problem_report(&inspect->problems, l->history->path, &info);
        inspect->is_refusal = info.code == ERR_EXISTS;
    } else if (!works) {
        verb_fail(0, "the newest moment cannot be restored: %s", info.message);
    } else if (inspect->problems.n_all > 0) {
        verb_fail(0,
                  "the newest moment can be restored: index %" PRIu64
                  ", last write %s",
                  s->index, utc_format(time, s->clock_ms));
    }
    if (verb_wants_json(inspect->in)) {
        json_text(w, "history", l->history->name);
        json_bool(w, "restorable", works);
        json_uint(w, "restorable_index", works ? s->index : 0);
    }
    return works;
}

/* The planner passes over a later history if it cannot read the clock of its
 * last state. Its manifest still proves that the chosen history lacks writes.
 */
static void check_later_histories(struct inspect *inspect, const struct load *l)
{
    const struct catalog *c = &l->catalog;
    for (size_t i = l->plan.history + 1;
         i < c->n_histories && l->request.history == NULL; i++) {
        const struct catalog_history *h = &c->histories[i];
        if (h->n_states > 0 && plan_is_same_cluster(h, l->history) &&
            h->states[h->n_states - 1].is_damaged &&
            h->states[h->n_states - 1].index > plan_newest_index(l->history)) {
            inspect_problem_report(&inspect->problems, h->path, &h->damage);
        }
    }
}

/* Check that the history has the start of --since. Returns an exit code. */
static int check_since(const struct invocation *in, struct load *l,
                       struct plan_window w, uint64_t since_ms)
{
    char time[MOMENT_TEXT_MAX];
    if (since_ms == 0 || since_ms >= l->request.now_ms ||
        plan_reaches_back(l->history, w, since_ms)) {
        return EXIT_CODE_OK;
    }
    return verb_fail(
        in->options.partial ? EXIT_CODE_OK : EXIT_CODE_REFUSED,
        "the history does not reach back to %s; 'concordctl inspect backup' "
        "lists what can be restored, and --partial accepts that",
        moment_format(time, since_ms));
}

/* A repair takes the files from the newest history of the backup directory. An
 * old gap is in that directory too. */
static void advise(char out[ERR_MESSAGE_MAX], const struct inspect *inspect,
                   const struct load *l, bool is_restorable)
{
    const struct inspect_problems *p = &inspect->problems;
    const char *source = l->catalog.source.name;
    bool has_damage = false;
    for (size_t i = 0; i < p->n_items; i++) {
        has_damage |= strncmp(p->items[i].what, "a gap", strlen("a gap")) != 0;
    }
    const char *other =
        is_restorable ? "to check only recent moments, give --since"
                      : "'concordctl inspect backup' lists what else can be "
                        "restored";
    bool is_continued = true;
    for (size_t i = l->plan.history + 1; i < l->catalog.n_histories; i++) {
        const struct catalog_history *later = &l->catalog.histories[i];
        is_continued &= l->request.history == NULL ||
                        !plan_is_same_cluster(later, l->history);
    }
    if (l->catalog.source.is_remote && is_continued &&
        (has_damage || !is_restorable)) {
        const char *quote = strchr(source, ' ') != NULL ? "\"" : "";
        (void)snprintf(
            out, ERR_MESSAGE_MAX,
            "if DIR still has these files, repair the copy with "
            "'concordctl backup DIR --copy-to %s%.200s%s --repair'; %s",
            quote, source, quote, other);
    } else {
        (void)snprintf(out, ERR_MESSAGE_MAX, "%s", other);
    }
}

static int verify_history(const struct invocation *in, struct load *l,
                          struct plan_window w, uint64_t since_ms)
{
    struct catalog_history *h = l->history;
    char advice[ERR_MESSAGE_MAX];
    struct inspect inspect;
    struct listing listing;
    struct state newest;
    int code = EXIT_CODE_OK;
    inspect_open(&inspect, in);
    inspect_begin_listing(&inspect, &listing, "states", columns);
    for (size_t i = 0; i < h->n_chains; i++) {
        if (h->chains[i].number >= w.first_chain) {
            state_close(&l->catalog.loaded);
            verify_chain(&inspect, &listing, h->chains[i].path,
                         &l->catalog.loaded);
        }
    }
    listing_close(&listing);
    verify_log(&inspect, &l->catalog, h, w.index);
    if (h->unreadable.code != 0) {
        inspect_problem_report(&inspect.problems, h->path, &h->unreadable);
    } else if (h->n_chains == 0) {
        inspect_problem_add(
            &inspect.problems, h->path, 0,
            "neither a complete backup nor the data directory of a node");
    }
    check_newest_is_complete(&inspect, h->path);
    check_later_histories(&inspect, l);
    bool is_restorable = try_restore(&inspect, l, &newest);
    if (is_restorable && drill_is_wanted(in)) {
        code = drill_run(&inspect,
                         h->is_chain ? (struct log_position){.index = 0}
                                     : load_last_position(&l->catalog, h),
                         &newest, l->request.now_ms);
    }
    state_close(&newest);
    if (is_restorable && check_since(in, l, w, since_ms) != EXIT_CODE_OK) {
        code = EXIT_CODE_REFUSED;
    }
    advise(advice, &inspect, l, is_restorable);
    inspect.advice = h->n_chains > 0 ? advice : "check the path";
    verify_name_source(&inspect.problems, &l->catalog.source);
    int found = inspect_finish(&inspect);
    return found != EXIT_CODE_OK ? found : code;
}

/* Report a source of the wrong kind like any other problem. */
static int fail_source(const struct invocation *in, const struct err_info *info)
{
    struct inspect inspect;
    struct listing l;
    inspect_open(&inspect, in);
    inspect.advice = "nothing was checked";
    inspect_begin_listing(&inspect, &l, "states", columns);
    listing_close(&l);
    inspect_problem_report(&inspect.problems, in->args[0], info);
    return inspect_finish(&inspect);
}

int verb_verify(const struct invocation *in)
{
    const struct options *o = &in->options;
    struct load l = {{o->history, STATE_NO_LIMIT, .now_ms = moment_now_ms()},
                     .locks = true};
    struct plan_window w = {0, 0};
    struct err_info info;
    uint64_t since_ms = 0;
    if ((o->strict || o->partial) && o->since == NULL) {
        return verb_fail(EXIT_CODE_USAGE, "--%s needs --since",
                         o->strict ? "strict" : "partial");
    }
    if (drill_is_wanted(in)) {
        drill_prepare(in, &l);
    }
    if (o->since != NULL &&
        moment_parse(o->since, l.request.now_ms, &since_ms, &info) != 0) {
        return verb_fail(EXIT_CODE_USAGE, "--since: %s", info.message);
    }
    if (source_kind_check(in->args[0], SOURCE_RESTORABLE, &info) != 0) {
        return fail_source(in, &info);
    }
    state_show_progress(o->quiet);
    if (state_is_node(in->args[0])) {
        return verify_node(in);
    }
    int rv = ERR_AGAIN;
    for (int i = 0; i < LOAD_LISTINGS_MAX && rv == ERR_AGAIN; i++) {
        rv = open_window(&l, in->args[0], since_ms, &w, &info);
    }
    int code = rv == 0 ? verify_history(in, &l, w, since_ms)
                       : verb_fail(rv == ERR_STOPPED ? EXIT_CODE_INTERRUPTED
                                                     : EXIT_CODE_REFUSED,
                                   "%s", info.message);
    load_close(&l);
    return code;
}
