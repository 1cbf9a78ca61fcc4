/* The verb export. The summary is printed on stdout, or on stderr if the
 * records are. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/data/export.h"
#include "cli/data/survey.h"
#include "cli/output/atomic_file.h"
#include "node/store/store.h"
#include "util/file.h"

#define OTHER_FORMAT "use --format jsonl or resp"

void export_omit(const struct invocation *in, struct export *ex,
                 const char *remedy, const char *what, ...)
{
    struct transfer *t = &ex->transfer;
    char text[ERR_MESSAGE_MAX];
    va_list args;
    va_start(args, what);
    (void)vsnprintf(text, sizeof(text), what, args);
    va_end(args);
    if (t->code == EXIT_CODE_OK && in->options.partial) {
        progress_note(&t->progress, "export: %s", text);
    } else if (t->code == EXIT_CODE_OK) {
        err_set(&t->info, ERR_INVALID, "%s; %s, or accept that with --partial",
                text, remedy);
        t->code = EXIT_CODE_REFUSED;
    }
}

/* Other verbs take "/0" for no database at all, so db_inherited omits it. */
static bool url_has_db(const struct invocation *in)
{
    const char *text = in->options.endpoints != NULL
                           ? in->options.endpoints
                           : getenv("CONCORDKV_ENDPOINTS");
    struct endpoint_list list;
    struct endpoint_login login;
    return in->endpoints.n_items > 0 && text != NULL &&
           endpoint_list_parse_urls(&list, &login, text, NULL) == 0 &&
           login.has_db;
}

void export_check_choice(const struct invocation *in, struct export *ex,
                         uint32_t filled)
{
    const struct options *o = &in->options;
    uint32_t others = filled & ~(UINT32_C(1) << o->db);
    if (ex->transfer.code == EXIT_CODE_OK && others != 0 && !o->all_dbs &&
        (in->db_inherited || url_has_db(in)) && !transfer_has_db(in)) {
        err_set(&ex->transfer.info, ERR_INVALID,
                "the URL or shell selects database %" PRIu64
                ", but database %d has keys too; give --db %" PRIu64
                " to export and import, or export with --all-dbs",
                o->db, __builtin_ctz(others), o->db);
        ex->transfer.code = EXIT_CODE_REFUSED;
    }
}

static void check_omissions(const struct invocation *in, struct export *ex)
{
    const struct fetch *f = &ex->fetch;
    if (ex->n_other_types > 0) {
        export_omit(in, ex, OTHER_FORMAT,
                    "%" PRIu64
                    " keys are not strings, which CSV and TSV cannot hold",
                    ex->n_other_types);
    }
    if (ex->n_expiring > 0 && !record_format_has_expiry(ex->format)) {
        export_omit(in, ex, "use --format csv",
                    "%" PRIu64 " keys have expiry times, which TSV cannot hold",
                    ex->n_expiring);
    }
    if (f->n_module_keys > 0) {
        export_omit(in, ex, "delete them in Redis",
                    "%" PRIu64 " keys, such as '%s', have types that ConcordKV "
                    "lacks, and are left out",
                    f->n_module_keys, f->module_key);
    }
    if (f->n_expiring_members > 0) {
        export_omit(in, ex, "remove those times with SPERSIST",
                    "%" PRIu64 " members of sets, such as '%s', lose their "
                    "expiry times, which ConcordKV lacks",
                    f->n_expiring_members, f->expiring_set);
    }
    if (f->unread_expiry != NULL) {
        char remedy[ERR_MESSAGE_MAX];
        (void)snprintf(remedy, sizeof(remedy),
                       "allow this user %s with ACL SETUSER", f->unread_expiry);
        export_omit(in, ex, remedy,
                    "the expiry times of elements cannot be read");
    }
    if (f->n_changed > 0) {
        export_omit(
            in, ex, "stop the writes, or use an RDB file",
            "%" PRIu64 " collections changed between their pages, or "
            "could not be watched, so elements may be missing or repeated",
            f->n_changed);
    }
}

static int report(const struct invocation *in, struct export *ex,
                  struct atomic_file *file)
{
    struct transfer *t = &ex->transfer;
    FILE *out = atomic_file_is_stdout(file) ? stderr : stdout;
    if (t->code != EXIT_CODE_OK) {
        atomic_file_abandon(file);
    } else if (atomic_file_commit(file, &t->info) != 0) {
        t->code = EXIT_CODE_REFUSED;
    }
    if (verb_wants_json(in) ||
        (t->code == EXIT_CODE_OK && (out == stdout || !in->options.quiet))) {
        transfer_print(t, out, verb_wants_json(in), 0);
    }
    return t->code == EXIT_CODE_OK
               ? verb_finish(t->code)
               : verb_fail(t->code, "export stopped: %s; %s",
                           transfer_printable(&t->info),
                           out == stderr ? "the output is incomplete"
                                         : "no file was written");
}

/* The extension of the path, if it names a format that export cannot write. */
static const char *foreign_extension(const char *path)
{
    static const char *const names[] = {
        ".gz",     ".tgz",  ".zst",  ".xz",   ".bz2", ".lz4",     ".zip",
        ".tar",    ".xlsx", ".xls",  ".ods",  ".xml", ".parquet", ".sql",
        ".sqlite", ".yml",  ".yaml", ".toml", ".ini", ".html"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (record_path_ends(path, names[i])) {
            return names[i];
        }
    }
    return NULL;
}

/* Why this format must not be written to stdout; NULL if it may. */
static const char *terminal_refusal(enum record_format format)
{
    if (!isatty(STDOUT_FILENO)) {
        return NULL;
    }
    /* `docker compose run cli export >FILE` gives the container a terminal,
     * which adds CR and the messages to the records. */
    if (getenv("CONCORDCTL_CONTAINER") != NULL) {
        return "the terminal of a container would alter the export; name a "
               "FILE, or use 'docker compose run -T'";
    }
    return format == RECORD_RESP || format == RECORD_AOF || format == RECORD_RDB
               ? "RESP and RDB can contain bytes that control the terminal; "
                 "name a "
                 "FILE, or use a pipe"
               : NULL;
}

/* Whether concordkv-dropin would take this file for data of Redis at its next
 * start. It records the names of those files next to them (dropin/volume.h). */
static bool is_loaded_by_service(const char *path)
{
    const char *slash = strrchr(path, '/');
    const char *name = slash != NULL ? slash + 1 : path;
    char record[FILE_PATH_MAX], line[FILE_PATH_MAX];
    void *text = NULL;
    size_t size;
    (void)snprintf(record, sizeof(record), "%.*sconcordkv.names",
                   (int)(name - path), path);
    (void)snprintf(line, sizeof(line), "filename %s\n", name);
    bool found = file_read_all(record, FILE_PATH_MAX, &text, &size) == 0 &&
                 memmem(text, size, line, strlen(line)) != NULL;
    free(text);
    return found;
}

static int check_options(const struct invocation *in, const char *path,
                         enum record_format format)
{
    const struct options *o = &in->options;
    if (o->format == RECORD_AUTO && foreign_extension(path) != NULL) {
        return verb_fail(
            EXIT_CODE_USAGE,
            "cannot write %s files: use .jsonl, .json, .csv, .tsv, "
            ".resp or .rdb; to compress, pipe `export -`",
            foreign_extension(path));
    }
    if (is_loaded_by_service(path)) {
        return verb_fail(EXIT_CODE_USAGE,
                         "that file belongs to the service in its folder, and "
                         "an export there would stop its next start; choose "
                         "another name, such as export.rdb");
    }
    if (format != RECORD_RDB &&
        (o->from_backup != NULL || o->seen.has[OPTION_FIELD_EXPIRY])) {
        return verb_fail(
            EXIT_CODE_USAGE,
            "--from-backup and --field-expiry need FILE.rdb or --format rdb");
    }
    if (o->from_backup == NULL && (o->at != NULL || o->history != NULL)) {
        return verb_fail(EXIT_CODE_USAGE,
                         "--at and --history need --from-backup");
    }
    if (o->all_dbs && o->db != 0 && !in->db_inherited) {
        return verb_fail(EXIT_CODE_USAGE,
                         "use either --all-dbs or one database");
    }
    if (o->all_dbs && !record_format_has_collections(format)) {
        return verb_fail(EXIT_CODE_USAGE,
                         "CSV and TSV hold one database; use "
                         "--all-dbs with --format jsonl or resp");
    }
    if (in->db_inherited && !record_format_has_collections(format)) {
        return verb_fail(EXIT_CODE_USAGE,
                         "CSV and TSV cannot name the database of the URL or "
                         "shell; give --db %" PRIu64
                         " to export and import, or " OTHER_FORMAT,
                         o->db);
    }
    return EXIT_CODE_OK;
}

/* Fail before the first record if a database cannot be exported. Returns the
 * set of those to write. */
static uint32_t choose_databases(const struct invocation *in, struct export *ex)
{
    const struct options *o = &in->options;
    uint32_t own = UINT32_C(1) << o->db;
    bool has_one = transfer_has_db(in) && !o->all_dbs;
    struct survey s;
    survey_run(&s, &ex->transfer, &o->matches, has_one ? own : SURVEY_ALL);
    if (s.is_shard) {
        export_omit(in, ex, "import the RDB file of each master instead",
                    "this server has only one shard of a Redis Cluster");
    }
    if (s.is_incomplete) {
        export_omit(in, ex, "choose one with --db, or allow this user SELECT",
                    "this user cannot read the other databases");
    }
    if (s.n_beyond > 0) {
        export_omit(in, ex, "move them to the databases 0 to 15",
                    "%" PRIu64
                    " keys are in databases above 15, and are left out",
                    s.n_beyond);
    }
    if ((s.filled & ~own) != 0 && !record_format_has_collections(ex->format)) {
        export_omit(
            in, ex, "choose one with --db, or " OTHER_FORMAT,
            "database %d has keys, but CSV and TSV hold only database %" PRIu64,
            __builtin_ctz(s.filled & ~own), o->db);
        return s.filled & own;
    }
    export_check_choice(in, ex, s.filled);
    /* A file without names can be imported into any database. */
    ex->names_db = !has_one && record_format_has_collections(ex->format);
    return s.filled;
}

static void write_records(const struct invocation *in, struct export *ex)
{
    struct transfer *t = &ex->transfer;
    uint32_t databases = choose_databases(in, ex);
    if (t->code == EXIT_CODE_OK) {
        record_write_begin(ex->out, ex->format);
    }
    for (unsigned db = 0; db < STORE_DATABASES && t->code == EXIT_CODE_OK;
         db++) {
        if ((databases >> db & 1) != 0) {
            export_select(ex, db);
            (void)export_run(ex);
        }
    }
    check_omissions(in, ex);
    if (t->code == EXIT_CODE_OK) {
        record_write_end(ex->out, ex->format);
    }
}

int export_file(const struct invocation *in, export_write_cb *write_rdb)
{
    const char *path = in->n_args > 0 ? in->args[0] : "-";
    static struct export ex; /* large */
    struct atomic_file file;
    struct err_info info;
    memset(&ex, 0, sizeof(ex));
    ex.format =
        record_format_choose((enum record_format)in->options.format, path);
    if (ex.format == RECORD_AUTO) {
        ex.format = record_path_ends(path, ".rdb") ? RECORD_RDB : RECORD_JSONL;
    }
    if (check_options(in, path, ex.format) != EXIT_CODE_OK) {
        return EXIT_CODE_USAGE;
    }
    if (atomic_file_open(&file, path, &info) != 0) {
        return verb_fail(EXIT_CODE_REFUSED, "%s", transfer_printable(&info));
    }
    if (atomic_file_is_stdout(&file) && terminal_refusal(ex.format) != NULL) {
        return verb_fail(EXIT_CODE_USAGE, "%s", terminal_refusal(ex.format));
    }
    transfer_init(&ex.transfer, "export", in, 0);
    scan_init(&ex.scan, &in->options.matches);
    ex.out = file.out;
    /* On one terminal the progress bar would overwrite the records. */
    ex.transfer.progress.quiet |=
        atomic_file_is_stdout(&file) && isatty(STDOUT_FILENO);
    (ex.format == RECORD_RDB ? write_rdb : write_records)(in, &ex);
    progress_finish(&ex.transfer.progress);
    int code = report(in, &ex, &file);
    export_close(&ex);
    return code;
}
