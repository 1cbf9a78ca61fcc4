/* `concordctl import`: imports a file, or if the source is a URL, performs a
 * move from a running Redis. */
#include <signal.h>

#include "cli/data/import.h"
#include "cli/move/move.h"

static const struct option_set move_options = {
    OPTION(FOLLOW),        OPTION(FINISH),      OPTION(ABORT),
    OPTION(DISCARD_COPY),  OPTION(SOURCE_USER), OPTION(SOURCE_PASSWORD_FILE),
    OPTION(SOURCE_CACERT), OPTION(SOURCE_CERT), OPTION(SOURCE_KEY),
    OPTION(KEEP_COPY)};
static const struct option_set file_options = {
    OPTION(DB),        OPTION(FORMAT),   OPTION(FROM_LINE), OPTION(HEADER),
    OPTION(DELIMITER), OPTION(ENCODING), OPTION(LAST_WINS), OPTION(STRICT),
    OPTION(WHOLE_AOF), OPTION(MATCH),    OPTION(DRY_RUN)};

static bool is_url(const char *text)
{
    return strncmp(text, "redis://", strlen("redis://")) == 0 ||
           strncmp(text, "rediss://", strlen("rediss://")) == 0;
}

static int check_options(const struct invocation *in, const char *source)
{
    const struct options *o = &in->options;

    if (!is_url(source) ||
        o->follow + o->finish + o->abort + o->keep_copy != 1) {
        return verb_fail(
            EXIT_CODE_USAGE,
            "a move needs redis://HOST:PORT or rediss://HOST:PORT, "
            "and one of --follow, --finish, --abort and --keep-copy");
    }
    if ((o->finish || o->keep_copy) && o->discard_copy) {
        return verb_fail(EXIT_CODE_USAGE,
                         "--discard-copy is for --follow and --abort");
    }
    for (int id = 0; id < OPTION_N; id++) {
        if (o->seen.has[id] && file_options.has[id]) {
            return verb_fail(EXIT_CODE_USAGE,
                             "--%s is for files; a move takes all keys",
                             option_name((enum option_id)id));
        }
    }
    return EXIT_CODE_OK;
}

int verb_import(const struct invocation *in)
{
    const char *source = in->n_args > 0 ? in->args[0] : "";
    static struct move m; /* too large for the stack */
    struct transfer *t = &m.transfer;

    if (!is_url(source) &&
        !option_set_overlaps(&in->options.seen, &move_options)) {
        return import_file(in);
    }
    int code = check_options(in, source);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    m.in = in;
    m.may_discard = in->options.discard_copy;
    transfer_init(t, "import", in, 0);
    if (origin_init(&m.origin, source, &in->options, &t->info) != 0) {
        return verb_fail(EXIT_CODE_USAGE, "%s", t->info.message);
    }
    /* Ignore SIGPIPE, so that a closed output cannot kill --finish halfway
     * through the switch. */
    (void)signal(SIGPIPE, SIG_IGN);
    code = move_read(&m);
    if (code == EXIT_CODE_OK) {
        code = in->options.follow   ? move_follow(&m)
               : in->options.finish ? move_finish(&m)
               : in->options.abort  ? move_abort(&m)
                                    : move_keep(&m);
    }
    if (code == EXIT_CODE_UNREACHABLE &&
        m.state.phase == STORE_SOURCE_FOLLOWING &&
        (in->options.follow || in->options.finish)) {
        err_add(&t->info, "; if the source is lost, use --keep-copy");
    }
    progress_finish(&t->progress);
    client_close(&t->client);
    return code == EXIT_CODE_OK
               ? verb_finish(code)
               : verb_fail(code, "%s", transfer_printable(&t->info));
}
