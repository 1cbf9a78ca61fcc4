/* A configuration of Redis, as a file and as arguments, one in each line. It is
 * refused with a message, or its password reaches the plan. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "dropin/launch.h"
#include "dropin/reader.h"
#include "node/net/server_log.h"

#include "tests/fuzz/fuzz.h"

enum { ARGUMENTS_MAX = 300 };

static void check(struct settings *s, int rc, struct err_info *info)
{
    struct launch launch;

    for (int is_gateway = 0; rc == 0 && is_gateway < 2; is_gateway++) {
        const char *password = settings_text(s, "requirepass", "");

        rc = launch_plan(s, is_gateway ? "a:1" : NULL, "data", &launch, info);
        assert(rc != 0 || password[0] == '\0' ||
               (!launch.is_open && strcmp(launch.password, password) == 0));
        settings_log_ignored(s, is_gateway);
    }
    assert(rc == 0 || (info->message[0] && !strchr(info->message, '\n')));
    settings_close(s);
    memset(s, 0, sizeof *s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct settings s;
    static char name[] = "redis-server", first[] = "--save";
    struct reader reader = {settings_add, &s, 0};
    struct err_info info = {0, ""};
    char *copy = strndup((const char *)data, size), *rest = copy;
    char *argv[ARGUMENTS_MAX] = {name, first};
    int argc = 2;

    server_log_init(0, EVENT_ERROR);
    /* The input must not name files of this machine, or stdin. */
    if (strcasestr(copy, "clude") == NULL) {
        check(&s,
              reader_read_text(&reader, "f", (struct bytes){data, size}, &info),
              &info);
        while (rest != NULL && argc < ARGUMENTS_MAX) {
            argv[argc++] = strsep(&rest, "\n");
        }
        argc -= strcmp(argv[argc - 1], "-") == 0;
        if (strcmp(argv[argc - 1], "-") != 0) {
            check(&s, reader_read_arguments(&reader, argc, argv, &info), &info);
        }
    }
    free(copy);
    return 0;
}
