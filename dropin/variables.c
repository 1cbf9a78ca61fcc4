/* Translates the environment variables and mounted files of the Docker images
 * of Bitnami and Redis Stack into directives of Redis; see variables.h. */
#include "dropin/variables.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "dropin/directives.h"
#include "dropin/volume.h"
#include "node/net/server_log.h"
#include "util/file.h"

/* scripts/internal/image-dropin-server sets these two for this program
 * alone. */
#define IMAGE "CONCORDKV_DROPIN_IMAGE"
#define PASSWORD "CONCORDKV_DROPIN_PASSWORD"
#define ANSWER_LOADING "CONCORDKV_ANSWER_LOADING"

#define RUN_SH "/opt/bitnami/scripts/redis/run.sh"

enum { NAME_BYTES = 64, VALUE_BYTES = 1024 };
enum form { TEXT, SWITCH, POLICY, LOCAL, REPLICA, TLS_TEXT, TLS_SWITCH };

/* What it risks to ignore a setting. */
enum risk {
    HARMLESS,
    HIDES_AOF, /* RISKY at a first start next to an AOF, else HARMLESS */
    RISKY      /* data or their protection; stops the start */
};

/* Each name begins with REDIS_ or VALKEY_. `usual` is the value of the
 * directive if it is not given; NULL: the directive is refused. */
static const struct row {
    const char *name, *directive, *usual;
    enum form form;
    enum risk risk;
} rows[] = {
    {"PORT_NUMBER", "port", "6379", TEXT, HARMLESS},
    {"AOF_ENABLED", "appendonly", "no", SWITCH, HIDES_AOF},
    {"RDB_POLICY", "save", "", POLICY, HARMLESS},
    {"ALLOW_REMOTE_CONNECTIONS", "bind", "", LOCAL, RISKY},
    {"TLS_CERT_FILE", "tls-cert-file", "", TLS_TEXT, HARMLESS},
    {"TLS_KEY_FILE", "tls-key-file", "", TLS_TEXT, HARMLESS},
    {"TLS_CA_FILE", "tls-ca-cert-file", "", TLS_TEXT, HARMLESS},
    {"TLS_AUTH_CLIENTS", "tls-auth-clients", "yes", TLS_SWITCH, HARMLESS},
    {"TLS_CA_DIR", "tls-ca-cert-dir", NULL, TLS_TEXT, HARMLESS},
    {"TLS_KEY_FILE_PASS", "tls-key-file-pass", NULL, TLS_TEXT, HARMLESS},
    {"REPLICATION_MODE", "replicaof", NULL, REPLICA, RISKY},
    {"ACLFILE", "aclfile", NULL, TEXT, RISKY},
    {"DISABLE_COMMANDS", "rename-command", NULL, TEXT, RISKY}};
enum { N_ROWS = sizeof rows / sizeof *rows };

static const char *const brands[][2] = {{"REDIS", "redis"},
                                        {"VALKEY", "valkey"}};

/* The value, or NULL if it is empty. `name` gets the variable's full name. */
static const char *find(const char *end, char name[NAME_BYTES])
{
    for (size_t i = 0; i < 2; i++) {
        (void)snprintf(name, NAME_BYTES, "%s_%s", brands[i][0], end);
        const char *value = getenv(name);

        if (value != NULL && value[0] != '\0') {
            return value;
        }
    }
    return NULL;
}

static bool is_yes(const char *text)
{
    return text != NULL &&
           (strcasecmp(text, "yes") == 0 || strcasecmp(text, "true") == 0 ||
            strcmp(text, "1") == 0);
}

static bool is_no(const char *text)
{
    return text == NULL || strcasecmp(text, "no") == 0 ||
           strcasecmp(text, "false") == 0 || strcmp(text, "0") == 0;
}

/* Scripts and health checks take any answer for a server that is ready, because
 * redis-cli exits with 0. So by default only Kubernetes gets one, whose
 * liveness probes would restart a silent import. */
bool variables_take_answer_loading(void)
{
    const char *value = getenv(ANSWER_LOADING);
    bool answers = value != NULL && value[0] != '\0'
                       ? is_yes(value)
                       : getenv("KUBERNETES_SERVICE_HOST") != NULL;

    (void)unsetenv(ANSWER_LOADING);
    return answers;
}

static bool wants_tls(char name[NAME_BYTES])
{
    return !is_no(find("TLS_ENABLED", name));
}

/* The value of the row's directive, or NULL if the variable asks for none. */
static const char *translate(const struct row *row, char name[NAME_BYTES])
{
    static char policy[VALUE_BYTES];
    bool is_off = row->form >= TLS_TEXT && !wants_tls(name);
    const char *value = find(row->name, name);

    if (value == NULL || is_off || (row->usual == NULL && is_no(value))) {
        return NULL;
    }
    switch (row->form) {
    case SWITCH:
    case TLS_SWITCH:
        return is_yes(value) ? "yes" : is_no(value) ? "no" : value;
    case POLICY: /* such as 900#1 300#10 */
        (void)snprintf(policy, sizeof policy, "%s", value);
        for (char *at = policy; (at = strchr(at, '#')) != NULL;) {
            *at = ' ';
        }
        return policy;
    case LOCAL:
        return is_yes(value) ? NULL : "127.0.0.1";
    case REPLICA:
        return strcmp(value, "master") == 0 || strcmp(value, "primary") == 0
                   ? NULL
                   : value;
    default:
        return value;
    }
}

/* A file in Bitnami's folder of Redis or Valkey, or NULL; end NULL is the main
 * file. The result is valid until the next call. */
static const char *find_file(const char *folder, const char *end)
{
    static char path[FILE_PATH_MAX];

    for (size_t i = 0; i < 2; i++) {
        (void)snprintf(path, sizeof path, "/opt/bitnami/%s/%s/%s.conf",
                       brands[i][1], folder, end != NULL ? end : brands[i][1]);
        if (access(path, F_OK) == 0) {
            return path;
        }
    }
    return NULL;
}

static const char *find_overrides(void)
{
    char name[NAME_BYTES];
    const char *path = find("OVERRIDES_FILE", name);

    return path == NULL              ? find_file("mounted-etc", "overrides")
           : access(path, F_OK) == 0 ? path
                                     : NULL;
}

/* ---- reading ---- */

/* Pass on a directive, unless its value is NULL. */
static int put(struct reader *r, const char *variable, const char *directive,
               const char *value, struct err_info *info)
{
    int rc = value != NULL ? reader_put(r, directive, value, info) : 0;

    if (rc != 0 && variable != NULL) {
        struct err_info cause = *info;

        err_set(info, rc, "%s: %s", variable, cause.message);
    }
    return rc;
}

/* With both ports at their default, Bitnami opens only the one with TLS. */
static int read_tls_port(struct reader *r, const struct settings *s,
                         struct err_info *info)
{
    char name[NAME_BYTES];
    const char *port = find("TLS_PORT_NUMBER", name);

    port = port != NULL ? port : find("TLS_PORT", name);
    if (put(r, name, "tls-port", port != NULL ? port : "6379", info) != 0) {
        return ERR_INVALID;
    }
    return settings_is(s, "tls-port", settings_text(s, "port", "6379"))
               ? put(r, NULL, "port", "0", info)
               : 0;
}

/* As in Bitnami's image, a file in mounted-etc replaces all variables. */
static int read_bitnami(struct reader *r, const struct settings *s,
                        struct err_info *info)
{
    const char *path = find_file("mounted-etc", NULL);
    char name[NAME_BYTES];

    if (path != NULL) {
        return put(r, NULL, "include", path, info);
    }
    path = find_file("etc", NULL);
    int rc = path != NULL ? put(r, NULL, "include", path, info)
                          : put(r, NULL, "save", "", info);

    rc = rc != 0 ? rc : put(r, NULL, "appendonly", "yes", info);
    for (const struct row *row = rows; rc == 0 && row < rows + N_ROWS; row++) {
        rc = put(r, name, row->directive, translate(row, name), info);
    }
    rc = rc == 0 && wants_tls(name) ? read_tls_port(r, s, info) : rc;
    return rc != 0 ? rc : put(r, NULL, "include", find_overrides(), info);
}

static bool is_argument(const char *path, int argc, char *const *argv)
{
    while (argc > 0 && strcmp(argv[argc - 1], path) != 0) {
        argc--;
    }
    return argc > 0;
}

/* A file that another image would read without an argument, or NULL. */
static const char *find_unnamed(int argc, char *const *argv)
{
    const char *path = find_file("mounted-etc", NULL);

    path = path != NULL ? path : find_overrides();
    path = path != NULL ? path : find_file("etc", NULL);
    path = path != NULL ? path : "/redis-stack.conf";
    return access(path, F_OK) == 0 && !is_argument(path, argc, argv) ? path
                                                                     : NULL;
}

int variables_read(struct variables *v, struct reader *r,
                   const struct settings *s, int argc, char *const *argv,
                   struct err_info *info)
{
    const char *image = getenv(IMAGE), *password = getenv(PASSWORD);

    *v = (struct variables){.is_in_image = image != NULL};
    if (image == NULL) {
        return reader_read_arguments(r, argc, argv, info);
    }
    v->is_bitnami = strcmp(image, "bitnami") == 0;
    password = password != NULL && password[0] != '\0' ? password : NULL;
    v->unnamed = v->is_bitnami ? NULL : find_unnamed(argc, argv);

    int rc = v->is_bitnami ? read_bitnami(r, s, info) : 0;
    rc = rc != 0 ? rc : reader_read_files(r, argc, argv, info);
    v->replaces_other = password != NULL &&
                        *settings_text(s, "requirepass", "") != '\0' &&
                        !settings_is(s, "requirepass", password);
    rc = rc != 0 ? rc : put(r, NULL, "requirepass", password, info);
    size_t n_passwords = s->n_passwords;
    rc = rc != 0 ? rc : reader_read_options(r, argc, argv, info);
    /* A --requirepass option overrides both passwords, so there is no
     * conflict. */
    v->replaces_other &= s->n_passwords == n_passwords;
    (void)unsetenv(IMAGE);
    (void)unsetenv(PASSWORD);
    return rc;
}

/* ---- checking ---- */

struct check {
    const struct settings *s;
    bool is_strict;
    struct err_info *info;
};

static bool has_aof(const struct check *c)
{
    return volume_has(settings_text(c->s, "appendfilename", VOLUME_AOF)) ||
           volume_has(settings_text(c->s, "appenddirname", VOLUME_AOF_DIR));
}

/* Refuse the start, or only warn. */
__attribute__((format(printf, 3, 4))) static int
complain(const struct check *c, enum risk risk, const char *format, ...)
{
    char text[ERR_MESSAGE_MAX], quoted[2 * ERR_MESSAGE_MAX];
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (risk == RISKY || (risk == HIDES_AOF && c->is_strict && has_aof(c))) {
        return err_set(c->info, ERR_INVALID, "%s", text);
    }
    server_log_event(EVENT_WARN, "setting_unclear error=%s",
                     server_log_quote(quoted, sizeof quoted, text));
    return 0;
}

static int complain_of_bitnami_variable(const struct check *c, enum risk risk,
                                        const char *name, const char *directive)
{
    return complain(c, risk,
                    "%s applies only with Bitnami's volume or command: give "
                    "--%s instead, or use the command " RUN_SH,
                    name, directive);
}

/* As in Bitnami's image, a directive replaces its variable. */
static int check_rows(const struct check *c)
{
    char name[NAME_BYTES];
    int rc = wants_tls(name) && settings_text(c->s, "tls-port", NULL) == NULL
                 ? complain_of_bitnami_variable(c, RISKY, name, "tls-port")
                 : 0;

    for (const struct row *row = rows; rc == 0 && row < rows + N_ROWS; row++) {
        const char *value = translate(row, name);

        if (value != NULL && row->usual == NULL) {
            rc = complain(c, row->risk, "%s is not supported: %s", name,
                          directives_find(row->directive)->text);
        } else if (value != NULL && strcmp(value, row->usual) != 0 &&
                   settings_text(c->s, row->directive, NULL) == NULL) {
            rc = complain_of_bitnami_variable(c, row->risk, name,
                                              row->directive);
        }
    }
    return rc;
}

/* Bitnami reads a variable X from the file that X_FILE names. */
static int check_indirect(const struct check *c, const char *variable,
                          enum risk risk)
{
    char end[NAME_BYTES], name[NAME_BYTES];

    (void)snprintf(end, sizeof end, "%s_FILE", variable);
    return find(end, name) == NULL
               ? 0
               : complain(c, risk, "%s is not read: set %.*s to the value",
                          name, (int)(strlen(name) - strlen("_FILE")), name);
}

/* A shared file of variables may name the folder of the host, which does not
 * exist here. */
static int check_data_dir(const struct check *c)
{
    char name[NAME_BYTES];
    const char *path = find("DATA_DIR", name);
    struct stat named, used;

    return path == NULL || path[0] != '/' || stat(path, &named) != 0 ||
                   stat(".", &used) != 0 ||
                   (named.st_dev == used.st_dev && named.st_ino == used.st_ino)
               ? 0
               : complain(
                     c, RISKY,
                     "%s is not the folder of the data: give --dir with the "
                     "right one, and remove the variable",
                     name);
}

static int check_unsupported(const struct check *c)
{
    static const char *const indirect[] = {"TLS_ENABLED", "EXTRA_FLAGS",
                                           "DATA_DIR"};
    static const char *const modules[] = {"REDISEARCH_ARGS", "REDISJSON_ARGS",
                                          "REDISGRAPH_ARGS", "REDISBLOOM_ARGS",
                                          "REDISTIMESERIES_ARGS"};
    int rc = check_data_dir(c);

    rc = rc != 0 ? rc : check_indirect(c, "TLS_PORT_NUMBER", HARMLESS);
    for (size_t i = 0; rc == 0 && i < N_ROWS; i++) {
        rc = check_indirect(c, rows[i].name, rows[i].risk);
    }
    for (size_t i = 0; rc == 0 && i < sizeof indirect / sizeof *indirect; i++) {
        rc = check_indirect(c, indirect[i], RISKY);
    }
    for (size_t i = 0; rc == 0 && i < sizeof modules / sizeof *modules; i++) {
        const char *value = getenv(modules[i]);

        if (value != NULL && value[0] != '\0') {
            rc = complain(c, HARMLESS, "%s is not supported: %s", modules[i],
                          directives_find("loadmodule")->text);
        }
    }
    return rc;
}

int variables_check(const struct variables *v, const struct settings *s,
                    const struct launch *l, bool is_first_start,
                    struct err_info *info)
{
    const struct check c = {s, is_first_start || v->is_bitnami, info};
    int rc = 0;

    if (!v->is_in_image) {
        return 0;
    }
    if (v->is_bitnami && l->is_open &&
        !is_yes(getenv("ALLOW_EMPTY_PASSWORD"))) {
        return complain(&c, RISKY,
                        "there is no password: set REDIS_PASSWORD, or "
                        "ALLOW_EMPTY_PASSWORD=yes");
    }
    if (v->replaces_other) {
        rc = complain(
            &c, RISKY,
            "REDIS_PASSWORD or VALKEY_PASSWORD would replace the other "
            "requirepass of the file: remove the one that clients do "
            "not use");
    }
    if (rc == 0 && v->unnamed != NULL) {
        rc = complain(&c, RISKY, "%.200s is not read: use the command '%s'",
                      v->unnamed,
                      strcmp(v->unnamed, "/redis-stack.conf") == 0
                          ? "redis-server /redis-stack.conf --dir /data"
                          : RUN_SH);
    }
    rc = rc == 0 && !v->is_bitnami ? check_rows(&c) : rc;
    return rc != 0 ? rc : check_unsupported(&c);
}
