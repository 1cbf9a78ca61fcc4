/* Completes the move of a container from its single node to a cluster; see
 * growth.h. */
#include "dropin/growth.h"

#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "dropin/child.h"
#include "dropin/volume.h"
#include "node/net/server_log.h"
#include "raftlog/identity.h"
#include "util/file.h"
#include "util/growth_record.h"
#include "util/value.h"

#define LENGTH(array) (sizeof(array) / sizeof *(array))

enum { OLD_FOLDERS_MAX = 1000 };

struct move {
    const char *folder;
    char dir[FILE_PATH_MAX], record[FILE_PATH_MAX], moved[FILE_PATH_MAX];
    char text[GROWTH_RECORD_BYTES_MAX + 1]; /* of the record; "": none */
};

static bool is_set(const char *variable)
{
    const char *value = getenv(variable);

    return value != NULL && value[0] != '\0';
}

/* Set a variable, unless it has a value or `value` is NULL. */
static int set_default(const char *variable, const char *value,
                       struct err_info *info)
{
    return value == NULL || is_set(variable) || setenv(variable, value, 1) == 0
               ? 0
               : err_set(info, ERR_NOMEM, "out of memory");
}

/* ---- the record ---- */

static int open_move(struct move *m, const char *data_dir,
                     struct err_info *info)
{
    char copy[FILE_PATH_MAX];
    void *text = NULL;
    size_t size = 0;
    int rc;

    m->folder = data_dir;
    if (snprintf(m->record, FILE_PATH_MAX, "%s" GROWTH_RECORD_SUFFIX,
                 data_dir) >= FILE_PATH_MAX) {
        return err_set(info, ERR_IO, "the path %.200s... is too long",
                       data_dir);
    }
    (void)snprintf(m->moved, FILE_PATH_MAX, "%s.moved", data_dir);
    (void)snprintf(copy, FILE_PATH_MAX, "%s", data_dir);
    (void)snprintf(m->dir, FILE_PATH_MAX, "%s", dirname(copy));
    rc = file_read_all(m->record, GROWTH_RECORD_BYTES_MAX, &text, &size);
    if (rc != 0 && rc != ERR_NOTFOUND) {
        return err_set(info, ERR_IO, "cannot read %s: %s", m->record,
                       err_text(rc));
    }
    (void)snprintf(m->text, sizeof m->text, "%s", rc == 0 ? (char *)text : "");
    free(text);
    return 0;
}

/* The value of a name, valid until the next call; NULL: there is none. */
static const char *recorded(const struct move *m, const char *name)
{
    static char value[sizeof m->text];
    struct bytes rest = bytes_of(m->text), line;
    size_t size = strlen(name);

    while (value_next(&rest, '\n', &line)) {
        if (line.size > size + 1 && bytes_starts(line, bytes_of(name)) &&
            line.data[size] == '=') {
            line = bytes_after(line, size + 1);
            (void)snprintf(value, sizeof value, "%.*s", (int)line.size,
                           (const char *)line.data);
            return value;
        }
    }
    return NULL;
}

static bool has_moved(const struct move *m)
{
    return volume_has(m->record) || volume_has(m->moved);
}

int growth_check_variables(const char *data_dir, struct err_info *info)
{
    struct move m;
    int rc = open_move(&m, data_dir, info);
    const char *endpoints = rc == 0 ? recorded(&m, GROWTH_ENDPOINTS) : NULL;

    if (endpoints == NULL || is_set(GROWTH_ENDPOINTS) ||
        is_set("CONCORDKV_JOIN")) {
        return rc;
    }
    return err_set(info, ERR_INVALID,
                   "this service would begin an empty database after the loss "
                   "of its volume; start it with " GROWTH_ENDPOINTS "=%.380s",
                   endpoints);
}

int growth_load(const char *data_dir, struct err_info *info)
{
    static const char *const names[] = {GROWTH_ENDPOINTS, GROWTH_TLS,
                                        GROWTH_CACERT,    GROWTH_CERT,
                                        GROWTH_KEY,       GROWTH_TLS_NAME};
    struct move m;
    int rc = open_move(&m, data_dir, info);

    for (size_t i = 0; rc == 0 && i < LENGTH(names); i++) {
        rc = set_default(names[i], recorded(&m, names[i]), info);
    }
    return rc;
}

/* ---- the folder of the node ---- */

/* If the folder exists, rename it to the first free one of NAME.moved.N. */
static int set_aside(const struct move *m, const char *folder)
{
    char path[FILE_PATH_MAX + 16];

    for (int n = 1; volume_has(folder); n++) {
        (void)snprintf(path, sizeof path, "%s.%d", m->moved, n);
        if (!volume_has(path)) {
            return file_rename(folder, path);
        }
        if (n == OLD_FOLDERS_MAX) {
            return ERR_EXISTS;
        }
    }
    return 0;
}

static bool is_of_recorded_cluster(const struct move *m)
{
    static struct identity identity; /* large */
    const char *wanted = recorded(m, GROWTH_CLUSTER_ID);
    char id[2 * IDENTITY_CLUSTER_ID_SIZE + 1];
    bool is_read = identity_read(m->folder, &identity, NULL) == 0;

    for (size_t i = 0; i < IDENTITY_CLUSTER_ID_SIZE; i++) {
        (void)snprintf(id + 2 * i, 3, "%02x", identity.cluster_id[i]);
    }
    return is_read && wanted != NULL && strcmp(id, wanted) == 0;
}

static int set_login(void *password)
{
    return unsetenv("CONCORDKV_USER") != 0
               ? -1
               : setenv("CONCORDKV_PASSWORD", *(const char **)password, 1);
}

/* The node has no vote, so the cluster also works if this fails. The recorded
 * endpoints are used, because those of the variable may have another node 1. */
static void remove_member(const struct move *m, const char *password)
{
    const char *tls = recorded(m, GROWTH_TLS) != NULL ? "--tls" : NULL;
    const char *words[] = {"concordctl",
                           "member",
                           "remove",
                           "1",
                           "--timeout=30",
                           "--endpoints",
                           recorded(m, GROWTH_ENDPOINTS),
                           tls,
                           NULL};

    if (child_run(words, set_login, &password) != 0) {
        server_log_event(EVENT_WARN, "member_not_removed error=\"run "
                                     "'concordctl member remove 1'\"");
    }
}

static int retire_node(const struct move *m, const char *password,
                       struct err_info *info)
{
    struct file *lock;
    int rc;

    if (!is_of_recorded_cluster(m)) {
        return err_set(info, ERR_EXISTS,
                       "%s is not of the cluster in %s: rename that folder "
                       "to serve the cluster, or delete that file to serve the "
                       "folder",
                       m->folder, m->record);
    }
    rc = identity_lock(m->folder, &lock, info);
    if (rc != 0) {
        return rc != ERR_LOCKED ? rc
                                : err_set(info, rc,
                                          "the node in %s still runs: restart "
                                          "its service instead",
                                          m->folder);
    }
    remove_member(m, password);
    rc = set_aside(m, m->moved);
    rc = rc != 0 ? rc : file_rename(m->folder, m->moved);
    rc = rc != 0 ? rc : file_sync_dir(m->dir);
    file_close(lock);
    if (rc != 0) {
        return err_set(info, ERR_IO, "cannot rename %s: %s", m->folder,
                       err_text(rc));
    }
    server_log_event(EVENT_INFO, "node_moved old_data=%s", m->moved);
    return 0;
}

int growth_forget(const char *data_dir, struct err_info *info)
{
    struct move m;
    int rc = open_move(&m, data_dir, info);

    if (rc != 0 || !has_moved(&m)) {
        return rc;
    }
    /* Delete the record last, so that no start serves an old folder. */
    rc = set_aside(&m, m.moved);
    if (rc == 0 && is_of_recorded_cluster(&m)) {
        rc = set_aside(&m, m.folder);
    }
    rc = rc != 0 ? rc : file_sync_dir(m.dir);
    rc = rc != 0 || !volume_has(m.record) ? rc : file_unlink(m.record);
    rc = rc != 0 ? rc : file_sync_dir(m.dir);
    return rc == 0 ? 0
                   : err_set(info, ERR_IO, "cannot write in %s: %s", m.dir,
                             err_text(rc));
}

/* ---- starts ---- */

/* A gateway keeps no RDB file, so the user has put it there for an import. */
static bool has_rdb_to_restore(const struct move *m)
{
    struct volume_names names;
    char path[FILE_PATH_MAX];

    return volume_load_names(m->dir, &names) &&
           file_path(path, m->dir, names.rdb) == 0 && access(path, F_OK) == 0;
}

static int admit_node(const struct move *m, const struct launch *l,
                      struct err_info *info)
{
    const char *sign = volume_has(m->record) ? m->record : m->moved;
    bool has_both = volume_has(m->record) && volume_has(m->moved);

    /* This variable still shows the move when the volume is lost. */
    if (!has_moved(m) && !volume_has(m->folder) && is_set("CONCORDKV_JOIN") &&
        !has_rdb_to_restore(m)) {
        return err_set(
            info, ERR_EXISTS,
            "the data may have moved to the nodes of CONCORDKV_JOIN: "
            "set CONCORDKV_ENDPOINTS; to begin a new node instead, "
            "start once without CONCORDKV_JOIN");
    }
    if (is_set("CONCORDKV_JOIN") &&
        launch_option(l, "--listen-peer", NULL)[0] == '\0') {
        return err_set(info, ERR_INVALID,
                       "CONCORDKV_JOIN needs the CONCORDKV_CLUSTER_SECRET of "
                       "those nodes");
    }
    if (!has_moved(m)) {
        return 0;
    }
    if (volume_has(m->folder)) {
        server_log_event(EVENT_WARN,
                         "node_after_move path=%s error=\"if the data is in a "
                         "cluster, set CONCORDKV_ENDPOINTS; else rename this "
                         "path\"",
                         sign);
        return 0;
    }
    return err_set(info, ERR_EXISTS,
                   "the data has moved to a cluster: set CONCORDKV_ENDPOINTS; "
                   "to begin a new node instead, rename %s%s%s",
                   sign, has_both ? " and " : "", has_both ? m->moved : "");
}

/* Give the gateway the variables CONCORDKV_NAME as CONCORDKV_GATEWAY_NAME. */
static int pass_on(const char *names, struct err_info *info)
{
    struct bytes rest = bytes_of(names), name;
    int rc = 0;

    while (rc == 0 && value_next(&rest, ' ', &name)) {
        char from[64], to[64];

        (void)snprintf(from, sizeof from, "CONCORDKV_%.*s", (int)name.size,
                       (const char *)name.data);
        (void)snprintf(to, sizeof to, "CONCORDKV_GATEWAY_%.*s", (int)name.size,
                       (const char *)name.data);
        rc = set_default(to, is_set(from) ? getenv(from) : NULL, info);
    }
    return rc;
}

static int admit_gateway(const struct move *m, const char *password,
                         struct err_info *info)
{
    int rc = pass_on("CACERT CERT KEY TLS_NAME", info);

    if (rc != 0 || !has_moved(m)) {
        return rc;
    }
    if (recorded(m, GROWTH_ENDPOINTS) != NULL) {
        rc = pass_on("TLS_CERT_FILE TLS_KEY_FILE TLS_CLIENT_CA_FILE", info);
        if (rc == 0 && volume_has(m->folder)) {
            rc = retire_node(m, password, info);
        }
    } else if (!volume_has(m->record) && !volume_has(m->folder)) {
        /* A gateway also starts on a volume that is read-only. */
        (void)file_replace(m->record, "", 0);
    }
    /* The cluster has the node's users. But a gateway that logs its clients in
     * as one certain user is meant to restrict them. */
    return rc != 0 || is_set("CONCORDKV_GATEWAY_CLUSTER_USER")
               ? rc
               : set_default("CONCORDKV_GATEWAY_OTHER_USERS", "yes", info);
}

int growth_admit(const char *data_dir, const struct launch *l,
                 struct err_info *info)
{
    struct move m;
    int rc = open_move(&m, data_dir, info);

    if (rc != 0) {
        return rc;
    }
    return l->is_gateway ? admit_gateway(&m, l->password, info)
                         : admit_node(&m, l, info);
}
