/* concordkv-dropin: takes the arguments of redis-server, and becomes a node or
 * a gateway. As in Redis, a refused configuration has the exit code 1. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "dropin/beacon.h"
#include "dropin/growth.h"
#include "dropin/hand_back.h"
#include "dropin/launch.h"
#include "dropin/reader.h"
#include "dropin/restore.h"
#include "dropin/takeover.h"
#include "dropin/variables.h"
#include "node/net/server_log.h"
#include "node/wire/wording.h"
#include "node/report/info.h"
#include "util/file.h"

static const char help[] =
    "Usage: concordkv-dropin [redis.conf] [--directive value...]... [-]\n"
    "       concordkv-dropin --restore BACKUP [--at MOMENT] [--history NAME] "
    "[--dir DIR]\n"
    "       concordkv-dropin --restore RDB_FILE [--maxmemory SIZE] [--dir "
    "DIR]\n"
    "       concordkv-dropin --set-aside\n"
    "       concordkv-dropin --to-redis [DIR] [option of export]...\n\n"
    "Start ConcordKV with the arguments of redis-server; - reads directives "
    "from stdin.\nIt runs one durable node in the folder concordkv of `dir`. "
    "If CONCORDKV_ENDPOINTS\nnames a cluster, it runs a gateway instead. "
    "docs/reference/REDIS-SERVER.md lists\nthe directives.\n\n"
    "--restore replaces all data and keeps the old; a running server needs a "
    "restart.\n"
    "If the old data leave no space for writes, it needs --allow-full-disk.\n"
    "--set-aside empties a stopped node of docker-compose.grow.yml, and keeps "
    "its data.\n"
    "After the server has stopped, --to-redis writes the files from which "
    "Redis starts.\n";

static const struct verb {
    const char *option;
    int (*run)(char **args, struct err_info *info);
} commands[] = {{"--restore", restore_run},
                {"--set-aside", restore_empty_member},
                {"--to-redis", hand_back_run},
                {NULL, NULL}};

/* A stopped server has succeeded, but a stopped command has not. */
static volatile sig_atomic_t is_command;

/* Process 1 ignores a signal for which it has no handler. */
static void stop(int number)
{
    _exit(is_command ? 128 + number : 0);
}

/* As in Redis, `dir` applies at once, and so to a later `include`. */
static int take(void *settings, size_t n_words, char **words,
                struct err_info *info)
{
    int rc = settings_add(settings, n_words, words, info);
    char name[200];

    if (rc == 0 && strcmp(words[0], "dir") == 0 && chdir(words[1]) != 0) {
        const char *cause = strerror(errno);

        return err_set(
            info, ERR_INVALID, "cannot use dir %s: %s; name the data volume",
            err_escape(name, sizeof name, words[1], strlen(words[1])), cause);
    }
    return rc;
}

static int run(int argc, char **argv, struct err_info *info)
{
    static struct settings s;
    static char dir[FILE_PATH_MAX], data[FILE_PATH_MAX];
    const char *endpoints;
    struct reader reader = {take, &s, 0};
    struct launch launch;
    struct variables variables;
    int rc = variables_read(&variables, &reader, &s, argc, argv, info);

    /* Every user can read the arguments, and an import may take long. */
    for (int i = 1; i < argc; i++) {
        explicit_bzero(argv[i], strlen(argv[i]));
    }
    if (rc != 0) {
        return rc;
    }
    if (getcwd(dir, sizeof dir) == NULL ||
        file_path(data, dir, "concordkv") != 0) {
        return err_set(info, ERR_IO, "cannot use dir: %s", strerror(errno));
    }
    rc = restore_resume(dir, info);
    rc = rc != 0 ? rc : growth_check_variables(data, info);
    /* If `concordctl grow` has moved the data to a cluster, use its
     * endpoints. */
    rc = rc != 0 ? rc : growth_load(data, info);
    endpoints = getenv("CONCORDKV_ENDPOINTS");
    if (rc == 0 && endpoints != NULL && endpoints[0] == '\0') {
        return err_set(info, ERR_INVALID,
                       "CONCORDKV_ENDPOINTS is empty: list the nodes of a "
                       "cluster, or unset it to run one node");
    }
    rc = rc != 0 ? rc : settings_export(&s, endpoints != NULL, info);
    rc = rc != 0 ? rc : launch_plan(&s, endpoints, data, &launch, info);
    /* A gateway creates no data directory, so it never counts as starting for
     * the first time. */
    rc = rc != 0
             ? rc
             : variables_check(&variables, &s, &launch,
                               !launch.is_gateway && access(data, F_OK) != 0,
                               info);
    rc = rc != 0 ? rc : growth_admit(data, &launch, info);
    if (rc != 0) {
        return rc;
    }
    (void)setenv(WORDING_VARIABLE, launch.is_gateway ? "gateway" : "node", 1);
    settings_log_ignored(&s, launch.is_gateway);
    /* Write the beacon before the import, so that concordctl waits for the
     * server. */
    beacon_publish(&s, &launch, dir);
    /* Import the RDB file or AOF that Redis has left, if necessary. */
    rc = takeover_run(
        &(struct takeover){
            .dir = dir,
            .dbfilename = settings_text(&s, "dbfilename", NULL),
            .appendfilename = settings_text(&s, "appendfilename", NULL),
            .appenddirname = settings_text(&s, "appenddirname", NULL),
            .save = settings_text(&s, "save", NULL),
            .maxmemory = settings_text(&s, "maxmemory", NULL),
            .appendonly = settings_is(&s, "appendonly", "yes"),
            .aof_load_truncated = !settings_is(&s, "aof-load-truncated", "no"),
            .is_gateway = launch.is_gateway,
            .answers_loading = variables_take_answer_loading(),
            .launch = &launch},
        info);
    return rc != 0 ? rc : launch_run(&launch, info);
}

int main(int argc, char **argv)
{
    const char *first = argc > 1 ? argv[1] : "";
    const struct verb *command = commands;
    struct err_info info;

    if (strcmp(first, "-v") == 0 || strcmp(first, "--version") == 0) {
        printf("Redis server v=%s concordkv=" CONCORDKV_VERSION "\n",
               INFO_REDIS_VERSION);
        return fflush(stdout) != 0;
    }
    if (strcmp(first, "-h") == 0 || strcmp(first, "--help") == 0) {
        fputs(help, stdout);
        return fflush(stdout) != 0;
    }
    while (command->option != NULL && strcmp(first, command->option) != 0) {
        command++;
    }
    is_command = command->run != NULL;
    (void)signal(SIGTERM, stop);
    (void)signal(SIGINT, stop);
    (void)signal(SIGHUP, SIG_IGN);
    (void)signal(SIGPIPE, SIG_IGN);
    server_log_open();
    server_log_init(0, EVENT_INFO);
    if (command->run == NULL) {
        (void)run(argc, argv, &info);
    } else if (command->run(argv + 2, &info) == 0) {
        return 0;
    }
    fprintf(stderr, "concordkv-dropin: %s\n", info.message);
    return 1;
}
