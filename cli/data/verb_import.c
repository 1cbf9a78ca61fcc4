/* The verb import, for a file or stdin. */
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "cli/data/import.h"
#include "cli/data/input.h"
#include "cli/output/clock.h"
#include "cli/verb/effect.h"
#include "cli/verb/moment.h"

static bool has_db(const struct invocation *in)
{
    return in->options.seen.has[OPTION_DB];
}

static int take_options(const struct invocation *in, struct input_options *o)
{
    const char *delimiter = in->options.delimiter;
    *o = (struct input_options){
        .hints = {.format = (enum record_format)in->options.format,
                  .header = (enum detect_header)in->options.header},
        .encoding = in->options.encoding,
        .from_line = in->options.from_line,
        .partial = in->options.partial,
        .refuses_other_dbs = in->db_inherited && !in->options.partial,
        .last_wins = in->options.last_wins,
        .db = has_db(in) ? in->options.db : SKIPPED_ANY_DB,
        .now_ms = moment_now_ms()};
    if (delimiter == NULL) {
        return EXIT_CODE_OK;
    }
    if (strcmp(delimiter, "tab") == 0 || strcmp(delimiter, "\\t") == 0) {
        delimiter = "\t";
    }
    if (strlen(delimiter) != 1 || strchr("\"\r\n", *delimiter) != NULL) {
        return verb_fail(EXIT_CODE_USAGE, "--delimiter needs one character "
                                          "other than a quote, or tab");
    }
    if (o->hints.format != RECORD_AUTO && o->hints.format != RECORD_CSV) {
        return verb_fail(EXIT_CODE_USAGE, "--delimiter needs --format csv");
    }
    o->hints.delimiter = *delimiter;
    return EXIT_CODE_OK;
}

/* Report what a file of Redis contains besides what is imported. */
static void report_skipped(const struct skipped *s)
{
    for (size_t i = 0; i < s->n_rows; i++) {
        fprintf(stderr, "%s%s: %" PRIu64, i == 0 ? "import skipped " : ", ",
                s->rows[i].name, s->rows[i].n);
    }
    if (s->n_rows > 0) {
        putc('\n', stderr);
    }
}

/* Redis 7 splits an AOF into a base and increments, each valid by itself. */
static bool is_part_of_aof(const char *path)
{
    return record_path_ends(path, ".base.rdb") ||
           record_path_ends(path, ".base.aof") ||
           record_path_ends(path, ".incr.aof");
}

/* Fail if a file of Redis would lose more than the options accept. */
static int check_losses(const struct options *o, const struct input *input,
                        struct err_info *info)
{
    const struct skipped *s = &input->redis->skipped;
    const struct err_info *loss =
        s->unknown.code != 0 ? &s->unknown : &s->first_loss;
    if (loss->code != 0 && (o->strict || !o->partial)) {
        *info = *loss;
        err_add(info, s->unknown.code != 0 ? "" : "; " SKIPPED_REMEDY);
        err_add(info, o->strict ? ""
                      : s->unknown.code != 0
                          ? ", or import the keys before it with --partial"
                          : ", or import the rest with --partial");
        return loss->code;
    }
    if (s->is_cut_off &&
        (o->seen.has[OPTION_WHOLE_AOF] ? o->whole_aof : !o->partial)) {
        return err_set(info, ERR_CORRUPT,
                       "the end of the AOF is cut off; copy it again, or %s",
                       o->whole_aof ? "repair it with redis-check-aof --fix"
                                    : "import the rest with --partial");
    }
    if (is_part_of_aof(input->path) && !o->partial) {
        return err_set(info, ERR_INVALID,
                       "this file is only a part of an AOF; import its "
                       "directory%s",
                       o->strict ? "" : ", or only this part with --partial");
    }
    return s->n_elsewhere > 0 && input->options.refuses_other_dbs
               ? err_set(info, ERR_INVALID, RECORD_OTHER_DBS)
               : 0;
}

static void report_notes(const struct import *im)
{
    for (int i = 0; i < RECORD_NOTE_N; i++) {
        if (im->reader.notes[i] != 0) {
            fprintf(stderr, "import: line %" PRIu64 " %s\n",
                    im->reader.notes[i],
                    record_reader_note((enum record_note)i));
        }
    }
    if (im->reader.n_repeats > 0) {
        fprintf(stderr,
                "import: records that replace an earlier one of the same %s: "
                "%" PRIu64 "; the first is %s\n",
                table_has_fields(&im->reader.detected.table) ? "field" : "key",
                im->reader.n_repeats, im->reader.first_repeat);
    }
    if (im->n_elsewhere > 0) {
        fprintf(stderr, "import skipped keys of other databases: %" PRIu64 "\n",
                im->n_elsewhere);
    }
    if (im->n_unmatched > 0) {
        fprintf(stderr,
                "import skipped records that do not match: %" PRIu64 "\n",
                im->n_unmatched);
    }
    if (im->n_expired == 1) {
        fprintf(stderr,
                "import: 1 record expires in the past, so its key does not "
                "exist; it is %s %" PRIu64 "\n",
                import_unit(im), im->first_expired);
    } else if (im->n_expired > 1) {
        fprintf(stderr,
                "import: %" PRIu64 " records expire in the past, so their keys "
                "do not exist; the first is %s %" PRIu64 "\n",
                im->n_expired, import_unit(im), im->first_expired);
    }
}

/* The error as the first clause of a message: without the period that some
 * replies of Redis have. */
static const char *cause_of(struct transfer *t)
{
    const char *text = transfer_printable(&t->info);
    size_t size = strlen(text);
    if (size > 1 && text[size - 1] == '.' && text[size - 2] != '.') {
        t->info.message[size - 1] = '\0';
    }
    return text;
}

/* End before anything is written. */
static int refuse(const struct invocation *in, struct transfer *t)
{
    int rc = t->info.code;
    t->code = clock_interrupted()               ? EXIT_CODE_INTERRUPTED
              : rc == ERR_IO || rc == ERR_NOMEM ? EXIT_CODE_REFUSED
                                                : EXIT_CODE_USAGE;
    if (verb_wants_json(in)) {
        transfer_print(t, stdout, true, 0);
    }
    verb_fail(0, "%s; nothing was imported", cause_of(t));
    return t->code;
}

static void report_unused(const struct invocation *in, const struct import *im)
{
    static const struct option_set header = {OPTION(HEADER)};
    static const struct option_set text = {OPTION(HEADER), OPTION(DELIMITER),
                                           OPTION(ENCODING)};
    enum record_format format = im->reader.detected.format;
    if (im->redis != NULL) {
        effect_warn(in, &text, "on an RDB file or AOF");
    } else if (format == RECORD_JSONL || format == RECORD_RESP) {
        effect_warn(in, &header, "on JSON or commands");
    }
}

static int report(const struct invocation *in, struct import *im)
{
    char db[32] = "";
    int code = im->transfer.code;
    bool is_dry = im->transfer.is_dry;
    uint64_t line = code == EXIT_CODE_OK || is_dry ? 0 : import_resume_line(im);
    report_unused(in, im);
    report_notes(im);
    transfer_print(&im->transfer, stdout, verb_wants_json(in), line);
    if (code == EXIT_CODE_OK) {
        return verb_finish(code);
    }
    if (is_dry || (code == EXIT_CODE_USAGE && im->transfer.n_records == 0)) {
        return verb_fail(code, "%s; nothing was imported",
                         cause_of(&im->transfer));
    }
    if (im->redis != NULL && line > 1) {
        fputs("import: --from-line fits only these bytes; import a newer copy, "
              "or a file that Redis still writes, from its start\n",
              stderr);
    }
    if (has_db(in)) {
        (void)snprintf(db, sizeof(db), "--db %" PRIu64 " ", in->options.db);
    }
    return verb_fail(
        code, "import stopped: %s; to resume, use %s--from-line %" PRIu64,
        cause_of(&im->transfer), db, line);
}

static int import_input(const struct invocation *in, struct import *im,
                        const struct input *input)
{
    struct transfer *t = &im->transfer;
    if (input->redis != NULL) {
        const struct skipped *s = &input->redis->skipped;
        if (check_losses(&in->options, input, &t->info) != 0) {
            return refuse(in, t);
        }
        report_skipped(s);
        if (s->unknown.code != 0) {
            fprintf(stderr, "import: %s\n", s->unknown.message);
        }
        im->n_elsewhere = s->n_elsewhere;
    }
    if (window_init(&im->window, IMPORT_WINDOW_RECORDS, IMPORT_WINDOW_BYTES) !=
        0) {
        err_set(&t->info, ERR_NOMEM, "out of memory");
        return refuse(in, t);
    }
    im->redis = input->redis;
    im->patterns = &in->options.matches;
    im->has_one_db = has_db(in);
    im->from_line = in->options.from_line;
    im->now_ms = input->options.now_ms;
    t->progress.total = input->size;
    import_run(im);
    progress_finish(&t->progress);
    /* A file that names its databases cannot be moved to another with --db. */
    if (t->code == EXIT_CODE_OK && im->n_elsewhere > 0 &&
        t->n_records + im->n_unmatched == 0 && im->from_line <= 1 &&
        !in->options.partial) {
        err_set(&t->info, ERR_NOTFOUND,
                "the input has keys only in other databases than %" PRIu64
                "; import it without --db, or export one database with --db",
                in->options.db);
        return refuse(in, t);
    }
    return report(in, im);
}

int import_file(const struct invocation *in)
{
    const char *path = in->n_args > 0 ? in->args[0] : "-";
    static struct import im; /* large */
    struct input_options options;
    struct input input;
    int code = take_options(in, &options);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (strcmp(path, "-") == 0 && isatty(STDIN_FILENO)) {
        fputs("import: reading from the terminal; press Ctrl-D to end\n",
              stderr);
    }
    memset(&im, 0, sizeof(im));
    transfer_init(&im.transfer, "import", in, 0);
    im.transfer.is_dry = in->options.dry_run;
    code =
        input_open(&input, path, &options, &im.reader, &im.transfer.info) == 0
            ? import_input(in, &im, &input)
            : refuse(in, &im.transfer);
    window_close(&im.window);
    input_close(&input);
    client_close(&im.transfer.client);
    return code;
}
