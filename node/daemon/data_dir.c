#include "node/daemon/data_dir.h"

#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "node/net/server_log.h"
#include "node/wire/cluster.h"
#include "raftlog/hardstate.h"
#include "util/mounts.h"

_Static_assert((int)IDENTITY_FOUNDERS_MAX == (int)CLUSTER_MEMBERS_MAX,
               "the identity holds all founders");

/* Found in a directory without data whose plain id was to be replaced. */
static const char next_identity[] = "identity.next";

static bool is_empty(const struct identity *id)
{
    static const uint8_t zeros[IDENTITY_CLUSTER_ID_SIZE];

    return memcmp(id->cluster_id, zeros, sizeof zeros) == 0;
}

static int find(const struct config *c, const char *name, bool *exists,
                struct err_info *info)
{
    char path[FILE_PATH_MAX];
    int rc = file_path(path, c->data_dir, name);

    rc = rc == 0 ? file_exists(path, exists) : rc;
    return rc == 0 ? 0
                   : err_set(info, rc, "cannot read %s: %s", c->data_dir,
                             err_text(rc));
}

/* ---- an empty directory ---- */

/* Without --initial-cluster, the config lists this node at its present address.
 * That is saved only for a founder. */
static void save_list(const struct config *c, struct identity *id)
{
    if (c->initial_cluster[0] != '\0' || id->history.n_founders > 0) {
        address_print_cluster(c->initial, c->n_initial, id->membership,
                              sizeof id->membership);
    }
}

/* Make the identity from the config, which is complete. */
static int make_identity(const struct config *c, struct identity *id,
                         struct err_info *info)
{
    uint32_t flags = id->history.flags, tag;

    memset(id->cluster_id, 0, sizeof id->cluster_id);
    memset(&id->history, 0, sizeof id->history);
    if (getrandom(id->instance_id, sizeof id->instance_id, 0) !=
            (ssize_t)sizeof id->instance_id ||
        getrandom(&tag, sizeof tag, 0) != (ssize_t)sizeof tag) {
        return err_set(info, ERR_IO,
                       "cannot get random numbers from the kernel");
    }
    id->node_id = c->id != 0 ? member_id_new(c->id, tag) : 0;
    id->history.name = cluster_name_hash(c->cluster_name);
    id->history.flags = flags;
    save_list(c, id);
    return 0;
}

static int erase(const struct config *c, struct err_info *info)
{
    static const char *const names[] = {"peers", "members", next_identity};
    char path[FILE_PATH_MAX];

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        int rc = file_path(path, c->data_dir, names[i]);

        rc = rc == 0 ? file_unlink(path) : rc;
        if (rc != 0 && rc != ERR_NOTFOUND) {
            return err_set(info, rc, "cannot delete %s/%s: %s", c->data_dir,
                           names[i], err_text(rc));
        }
    }
    return raftlog_erase(c->data_dir, info);
}

/* Delete the log of an empty node, in which a crash may have left marks, or an
 * unfinished one. A log that has been used means that the identity is an older
 * copy; it stays. */
static int erase_unused(const struct config *c, const struct identity *id,
                        struct err_info *info)
{
    enum { FIRST_LEADER_TERM = 2 };
    struct raftlog_options options = {.node_id = id->node_id};
    bool is_unfinished = (id->history.flags & IDENTITY_NEW_LOG) != 0;
    struct hardstate_loaded hard;
    int rc;

    memcpy(options.cluster_id, id->cluster_id, sizeof options.cluster_id);
    rc = hardstate_load(c->data_dir, &options, &hard, info);
    if (rc == 0 && !hard.missing && hard.state.term > FIRST_LEADER_TERM) {
        return 0;
    }
    return rc == 0 || rc == ERR_CORRUPT || (rc == ERR_CLUSTER && is_unfinished)
               ? erase(c, info)
               : rc;
}

int data_dir_format(struct data_dir *dir, struct config *config,
                    struct err_info *info)
{
    int rc = make_identity(config, &dir->identity, info);

    dir->identity.history.flags |= IDENTITY_NEW_LOG;
    rc = rc == 0 ? identity_write(config->data_dir, &dir->identity, info) : rc;
    return rc == 0 ? erase(config, info) : rc;
}

int data_dir_enter(struct data_dir *dir, const struct config *config,
                   const struct founding_cluster *cluster,
                   struct err_info *info)
{
    struct identity *id = &dir->identity;

    memcpy(id->cluster_id, cluster->id, sizeof id->cluster_id);
    id->history.restored_ms = cluster->restored_ms;
    id->history.n_founders = cluster->founders.n;
    memcpy(id->history.founders, cluster->founders.ids,
           sizeof id->history.founders);
    save_list(config, id);
    return data_dir_change_flags(dir, config, IDENTITY_NEW_LOG, 0, info);
}

int data_dir_change_flags(struct data_dir *dir, const struct config *config,
                          uint32_t set, uint32_t clear, struct err_info *info)
{
    struct identity_history *history = &dir->identity.history;

    history->flags = (history->flags | set) & ~clear;
    return identity_write(config->data_dir, &dir->identity, info);
}

/* ---- options and identity ---- */

/* Other machines cannot connect to a wildcard. */
static int complete(struct config *c, const struct identity *id,
                    struct err_info *info)
{
    char host[ADDRESS_TEXT_MAX] = "localhost";
    uint64_t number = member_number(id->node_id);
    int rc;

    (void)gethostname(host, sizeof host - 1);
    number = number != 0 ? number : config_number_of_host(c, host);
    rc = config_complete(c, number, id->membership, info);
    if (rc == 0 && config_advertise_host(c, host)) {
        server_log_event(EVENT_WARN,
                         "address_guessed address=%s error=\"set "
                         "--advertise-peer if other nodes cannot reach it\"",
                         c->advertise_peer);
    }
    return rc;
}

static int check_id(const struct config *c, const struct identity *id,
                    struct err_info *info)
{
    unsigned long long given = c->id;

    if (given == 0 || member_has_number(id->node_id, given) ||
        member_succeeds(id->node_id, given)) {
        return 0;
    }
    return err_set(info, ERR_CLUSTER,
                   "%s/identity belongs to node %llu, but --id says %llu: give "
                   "--data-dir the directory of node %llu or an empty one",
                   c->data_dir, member_number(id->node_id), given, given);
}

/* An identity without a history has the name only in its cluster id. */
static bool has_name(const struct config *c, const struct identity *id)
{
    uint8_t cluster_id[RAFTLOG_CLUSTER_ID_SIZE];

    if (id->history.name != 0) {
        return id->history.name == cluster_name_hash(c->cluster_name);
    }
    cluster_id_compute(c->cluster_name, c->initial, c->n_initial, cluster_id);
    return memcmp(cluster_id, id->cluster_id, sizeof cluster_id) == 0;
}

/* A list that differs from that of the first start may name the new addresses
 * of nodes that have moved: it is kept in c->moved. */
static int use_saved_members(struct config *c, const struct identity *id,
                             struct err_info *info)
{
    char given[ADDRESS_CLUSTER_MAX];

    address_print_cluster(c->initial, c->n_initial, given, sizeof given);
    if (c->n_initial == 0 || strcmp(given, id->membership) == 0) {
        return 0;
    }
    memcpy(c->moved, c->initial, sizeof c->moved);
    c->n_moved = c->n_initial;
    config_advertise_peer(c);
    server_log_event(EVENT_INFO, "initial_cluster_changed first=%s",
                     id->membership);
    return address_parse_cluster(id->membership, c->initial,
                                 CLUSTER_MEMBERS_MAX, &c->n_initial, info);
}

static int open_member(struct config *c, const struct identity *id,
                       struct err_info *info)
{
    bool names_cluster = c->n_initial > 0 || c->n_contacts > 0;
    int rc = check_id(c, id, info);

    c->id = c->id != 0 ? c->id : member_number(id->node_id);
    rc = rc == 0 ? use_saved_members(c, id, info) : rc;
    rc = rc == 0 ? complete(c, id, info) : rc;
    if (rc == 0 && names_cluster && !has_name(c, id)) {
        return err_set(info, ERR_CLUSTER,
                       "%s belongs to a cluster whose --cluster-name is not "
                       "%s: give that name, or the data directory of this "
                       "cluster",
                       c->data_dir, c->cluster_name);
    }
    if (rc == 0 && (id->history.flags & IDENTITY_NEW_LOG) != 0) {
        rc = erase_unused(c, id, info);
    }
    return rc;
}

/* Nothing depends on its options yet, so they may be corrected. --join alone
 * replaces the saved list, which may give this node a wrong address. */
static int open_empty(struct data_dir *dir, struct config *c,
                      struct err_info *info)
{
    struct identity *id = &dir->identity;
    int rc = erase_unused(c, id, info);

    if (c->n_contacts > 0) {
        id->membership[0] = '\0';
    }
    rc = rc == 0 ? complete(c, id, info) : rc;
    if (rc == 0 &&
        !(member_has_number(id->node_id, c->id) && has_name(c, id))) {
        rc = data_dir_format(dir, c, info);
    }
    return rc;
}

/* The node may have got the files of the Redis that it replaces. It would serve
 * an empty database, and a save would overwrite them. */
static int check_no_redis_file(const struct config *c, struct err_info *info)
{
    static const char *const names[] = {"dump.rdb", "appendonly.aof",
                                        "appendonlydir"};
    char path[FILE_PATH_MAX];
    bool exists = false;

    if (c->rdb_file[0] != '\0') {
        (void)snprintf(path, sizeof path, "%s", c->rdb_file);
        (void)file_exists(path, &exists);
    }
    for (size_t i = 0; !exists && i < sizeof names / sizeof *names; i++) {
        if (file_path(path, c->data_dir, names[i]) == 0) {
            (void)file_exists(path, &exists);
        }
    }
    return exists ? err_set(info, ERR_INVALID,
                            "a new cluster would not load %.300s; move it "
                            "away, start the node, and run 'concordctl import' "
                            "on it",
                            path)
                  : 0;
}

static int identify(struct data_dir *dir, struct config *c,
                    struct err_info *info)
{
    struct identity *id = &dir->identity;
    bool exists, has_next, created;
    int rc = find(c, "identity", &exists, info);

    rc = rc == 0 ? find(c, next_identity, &has_next, info) : rc;
    if (rc == 0 && !exists) {
        rc = c->n_contacts == 0 ? check_no_redis_file(c, info) : 0;
        rc = rc == 0 ? complete(c, id, info) : rc;
        rc = rc == 0 ? make_identity(c, id, info) : rc;
    }
    rc = rc == 0 ? identity_open(c->data_dir, id, id, &created, info) : rc;
    if (rc != 0 || created) {
        return rc;
    }
    if (is_empty(id)) {
        return open_empty(dir, c, info);
    }
    rc = open_member(c, id, info);
    return rc == 0 && has_next && id->history.name == 0
               ? data_dir_format(dir, c, info)
               : rc;
}

/* In the middle of a salvage, the directory can even look new. */
static int check_not_salvaging(const struct config *c, struct err_info *info)
{
    bool exists = false;
    int rc = find(c, IDENTITY_SALVAGE_FOLDER, &exists, info);

    return rc != 0 || !exists
               ? rc
               : err_set(info, ERR_BUSY, "the salvage of %s was interrupted",
                         c->data_dir);
}

static void set_handle(struct data_dir *dir, DIR *handle)
{
    if (dir->handle != NULL) {
        (void)closedir(dir->handle);
    }
    dir->handle = handle;
}

/* The user of a container has no name on the host, so give its number. */
static int advise_owner(int rc, struct err_info *info)
{
    char text[96];

    (void)snprintf(text, sizeof text,
                   "; the node runs with uid %u, so give it the data directory "
                   "with chown -R",
                   (unsigned)geteuid());
    err_add(info, rc == ERR_ACCESS ? text : "");
    return rc;
}

int data_dir_open(struct data_dir *dir, struct config *config,
                  struct err_info *info)
{
    int rc = file_make_dir_durable(config->data_dir);

    memset(dir, 0, sizeof *dir);
    if (rc != 0) {
        err_set(info, rc, "--data-dir: cannot create %s: %s%s",
                config->data_dir, err_text(rc),
                rc == ERR_READONLY || rc == ERR_ACCESS
                    ? ""
                    : "; its parent must exist");
        return advise_owner(rc, info);
    }
    set_handle(dir, opendir(config->data_dir));
    rc = identity_lock(config->data_dir, &dir->lock, info);
    rc = rc == 0 ? mounts_check(config->data_dir, info) : rc;
    rc = rc == 0 ? check_not_salvaging(config, info) : rc;
    rc = rc == 0 ? identify(dir, config, info) : rc;
    if (rc != 0) {
        data_dir_close(dir);
    }
    return advise_owner(rc, info);
}

void data_dir_close(struct data_dir *dir)
{
    file_close(dir->lock);
    dir->lock = NULL;
    set_handle(dir, NULL);
}

void data_dir_list(const struct data_dir *dir, struct node_files *files)
{
    static uint8_t data[IDENTITY_SIZE_MAX]; /* large */
    size_t size;

    if (!is_empty(&dir->identity)) {
        identity_encode(&dir->identity, data, &size);
        node_files_add(files, "identity", data, size);
    }
}

/* Whether the directory still exists, but not at its path. New files there
 * would make it an old copy, on which the node could start later. */
static bool has_moved(const struct data_dir *dir, const char *path)
{
    struct stat own, found;

    return dir->handle == NULL || fstat(dirfd(dir->handle), &own) != 0 ||
           (own.st_nlink > 0 &&
            (stat(path, &found) != 0 || found.st_dev != own.st_dev ||
             found.st_ino != own.st_ino));
}

int data_dir_claim(struct data_dir *dir, const struct config *config,
                   struct err_info *info)
{
    static struct identity found; /* large */
    const struct identity *own = &dir->identity;
    struct file *lock;
    int rc = 0;

    if (identity_read(config->data_dir, &found, NULL) == 0 &&
        (found.node_id != own->node_id ||
         memcmp(found.cluster_id, own->cluster_id, sizeof own->cluster_id) !=
             0)) {
        return err_set(info, ERR_CLUSTER, "%s now belongs to another node",
                       config->data_dir);
    }
    if (has_moved(dir, config->data_dir)) {
        return err_set(info, ERR_CLUSTER,
                       "%s was moved or unmounted: put it back",
                       config->data_dir);
    }
    (void)file_make_dir_durable(config->data_dir); /* the lock reports errors */
    if (file_is_missing(config->data_dir, "LOCK") &&
        (rc = identity_lock(config->data_dir, &lock, info)) == 0) {
        file_close(dir->lock);
        dir->lock = lock;
        set_handle(dir, opendir(config->data_dir));
    }
    return rc;
}

bool data_dir_was_touched(struct data_dir *dir, const struct config *config)
{
    const char *names[] = {hardstate_name(0), hardstate_name(1), "identity"};
    char path[FILE_PATH_MAX];
    uint64_t stamp = 0, before = dir->stamps[1];
    struct stat st;

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (file_path(path, config->data_dir, names[i]) == 0 &&
            stat(path, &st) == 0) {
            /* The node's own writes change the times of the slots. */
            stamp = stamp * 31 + st.st_ino +
                    (i < HARDSTATE_SLOTS
                         ? 0
                         : (uint64_t)(st.st_ctime + st.st_ctim.tv_nsec));
        }
    }
    dir->stamps[1] = dir->stamps[0];
    dir->stamps[0] = stamp;
    return stamp != before;
}

void data_dir_describe(const struct data_dir *dir, const struct config *config,
                       struct handshake_node *self)
{
    const struct identity *id = &dir->identity;

    self->id = id->node_id;
    memcpy(self->cluster_id, id->cluster_id, sizeof self->cluster_id);
    memcpy(self->instance, id->instance_id, sizeof self->instance);
    memcpy(self->client_address, config->advertise_client,
           sizeof self->client_address);
    memcpy(self->peer_address, config->advertise_peer,
           sizeof self->peer_address);
    self->name = id->history.name != 0
                     ? id->history.name
                     : cluster_name_hash(config->cluster_name);
    self->restored_ms = id->history.restored_ms;
    self->founders.plan =
        founding_plan(self->name, config->initial, config->n_initial);
    self->founders.n = id->history.n_founders;
    memcpy(self->founders.ids, id->history.founders, sizeof self->founders.ids);
}

unsigned data_dir_founders(const struct data_dir *dir,
                           const struct config *config,
                           struct cluster_member out[CLUSTER_MEMBERS_MAX])
{
    const struct identity *id = &dir->identity;
    bool is_founder = false;

    for (unsigned i = 0; i < config->n_initial; i++) {
        out[i] = config->initial[i];
        if (id->history.name != 0) {
            out[i].id = id->history.founders[i];
        }
        is_founder |= out[i].id == id->node_id;
    }
    return is_founder ? config->n_initial : 0;
}
