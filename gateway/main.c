/* concordkv-gateway. Exit codes: 0 clean stop; 1 the start has failed, or the
 * stop has left requests unanswered; 2 invalid options. */
#include <malloc.h>
#include <signal.h>

#include "gateway/daemon.h"
#include "node/net/server_log.h"
#include "node/wire/wording.h"

/* By default, glibc puts blocks of up to 32 MiB into its heap. The gaps that
 * growing requests leave there can take more memory than --memory-max. */
static void tune_malloc(void)
{
    enum { MAPPED_BYTES = 2 * 1024 * 1024, KEPT_BYTES = 32 * 1024 * 1024 };

    (void)mallopt(M_MMAP_THRESHOLD, MAPPED_BYTES);
    (void)mallopt(M_TRIM_THRESHOLD, KEPT_BYTES);
}

int main(int argc, char **argv)
{
    struct options options;
    struct err_info info;
    int rc;

    server_log_open();
    rc = options_parse(argc, argv, &options, &info);
    if (rc == FLAG_HELP) {
        options_print_help(stdout);
    } else if (rc == FLAG_VERSION) {
        puts("concordkv-gateway " CONCORDKV_VERSION);
    } else if (rc == FLAG_RUN) {
        (void)signal(SIGPIPE, SIG_IGN);
        (void)signal(SIGHUP, SIG_IGN);
        server_log_init(0, event_level_named(options.log_level));
        tune_malloc();
        rc = server_log_unknown_variables(options_check_variable, &info);
        rc = rc == 0 ? daemon_run(&options, &info) : rc;
    }
    if (rc < 0) {
        char adapted[2 * ERR_MESSAGE_MAX];

        fprintf(stderr, "concordkv-gateway: %s\n",
                wording_adapt(info.message, adapted, sizeof adapted));
    }
    return rc == ERR_INVALID ? 2 : rc < 0 || fflush(stdout) != 0;
}
