/* The verb import: a move from a running Redis, or else a file. */
#include <signal.h>

#include "cli/data/import.h"
#include "cli/move/move.h"

#define VERB_OPTIONS                                                           \
    (OPTION_BIT(FOLLOW) | OPTION_BIT(FINISH) | OPTION_BIT(ABORT))
#define SOURCE_OPTIONS                                                         \
    (OPTION_BIT(SOURCE_USER) | OPTION_BIT(SOURCE_PASSWORD_FILE) |              \
     OPTION_BIT(SOURCE_CACERT) | OPTION_BIT(SOURCE_CERT) |                     \
     OPTION_BIT(SOURCE_KEY))
#define FILE_OPTIONS                                                           \
    (OPTION_BIT(DB) | OPTION_BIT(FORMAT) | OPTION_BIT(FROM_LINE) |             \
     OPTION_BIT(HEADER) | OPTION_BIT(DELIMITER) | OPTION_BIT(ENCODING) |       \
     OPTION_BIT(PARTIAL) | OPTION_BIT(LAST_WINS))

static bool is_url(const char *text)
{
    return strncmp(text, "redis://", strlen("redis://")) == 0 ||
           strncmp(text, "rediss://", strlen("rediss://")) == 0;
}

static int check_options(const struct invocation *in, const char *source)
{
    const struct options *o = &in->options;

    if (!is_url(source) || o->follow + o->finish + o->abort != 1) {
        return verb_fail(
            EXIT_CODE_USAGE,
            "a move needs redis://HOST:PORT or rediss://HOST:PORT, "
            "and one of --follow, --finish and --abort");
    }
    for (int id = 0; id < OPTION_N; id++) {
        if ((o->seen & FILE_OPTIONS & OPTION_BIT_OF(id)) != 0) {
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
        (in->options.seen & (VERB_OPTIONS | SOURCE_OPTIONS)) == 0) {
        return import_file(in);
    }
    int code = check_options(in, source);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    m.in = in;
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
                                    : move_abort(&m);
    }
    progress_finish(&t->progress);
    client_close(&t->client);
    return code == EXIT_CODE_OK
               ? verb_finish(code)
               : verb_fail(code, "%s", transfer_printable(&t->info));
}
