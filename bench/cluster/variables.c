/* See variables.h. */
#include "bench/cluster/variables.h"

#include <string.h>
#include <unistd.h>

#include "node/config/config.h"

/* Whether the entry "NAME=value" has no effect; info then has the message. */
static bool is_unknown(const char *cluster, const char *entry,
                       struct err_info *info)
{
    static const char *const of_compose[] = {
        "CONCORDKV_IMAGE=",      "CONCORDKV_BASE=",
        "CONCORDKV_NODE_FLAGS=", "CONCORDKV_CONTAINER_MEMORY=",
        "CONCORDKV_HOST=",       "CONCORDKV_PORT_",
        "CONCORDKV_HTTP_PORT_"};
    for (size_t i = 0; i < sizeof of_compose / sizeof *of_compose; i++) {
        if (strcmp(cluster, "local") != 0 &&
            bytes_starts(bytes_of(entry), bytes_of(of_compose[i]))) {
            return false;
        }
    }
    return config_check_variable(entry, info) != 0;
}

void variables_warn(const char *cluster)
{
    struct err_info info;
    for (char **at = environ; *at != NULL; at++) {
        if (is_unknown(cluster, *at, &info)) {
            (void)fprintf(stderr, "warning: %s\n", info.message);
        }
    }
}

static bool is_public(const char *name)
{
    static const char prefix[] = "CONCORDKV_";
    static const char *const hidden[] = {"PASS", "SECRET", "AUTH", "USER",
                                         "ENDPOINTS"};
    for (size_t i = 0; i < sizeof hidden / sizeof *hidden; i++) {
        if (strstr(name, hidden[i]) != NULL) {
            return false;
        }
    }
    return strncmp(name, prefix, sizeof prefix - 1) == 0;
}

void variables_json(const char *cluster, struct json_writer *w)
{
    struct err_info info;
    json_open(w, "environment", '{');
    for (char **at = environ; *at != NULL; at++) {
        char name[128];
        int size = (int)strcspn(*at, "=");
        (void)snprintf(name, sizeof name, "%.*s", size, *at);
        /* A value with @ may be a URL with a password. */
        if (is_public(name) && (*at)[size] == '=' && strchr(*at, '@') == NULL &&
            !is_unknown(cluster, *at, &info)) {
            json_text(w, name, *at + size + 1);
        }
    }
    json_close(w, '}');
}
