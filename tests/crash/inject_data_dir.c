/* Fault injection into identity and lock of the data directory. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/daemon/data_dir.h"
#include "tests/crash/inject.h"

enum { PATH_BYTES = 300 };

static const char *no_environment(const char *name)
{
    (void)name;
    return NULL;
}

/* Allocated once, without faults. */
static struct config *configure(const char *root, bool first)
{
    static struct config *c;
    char dir[PATH_BYTES];
    char *argv[] = {"concordkv", "--data-dir",        dir,          "--id",
                    "2",         "--initial-cluster", "1=a:1,2=b:2"};
    struct err_info info = {0};
    snprintf(dir, sizeof dir, "%s/data", root);
    if (c == NULL) {
        c = malloc(sizeof *c);
    }
    inject_check(c != NULL, NULL);
    inject_check(config_load(c, first ? 7 : 3, argv, no_environment, &info) ==
                     0,
                 info.message);
    return c;
}

static struct config *wanted;

static void prepare(const char *root)
{
    wanted = configure(root, true);
}

static struct data_dir dir;

static int work(const char *root, struct inject_result *result)
{
    const struct founding_cluster cluster = {.id = {7}};
    int rv;
    (void)root;
    rv = data_dir_open(&dir, wanted, &result->info);
    if (rv != 0) {
        return rv;
    }
    result->durable = 1;
    rv = data_dir_enter(&dir, wanted, &cluster, &result->info);
    result->durable = rv == 0 ? 2 : result->durable;
    data_dir_close(&dir);
    rv = rv == 0 ? data_dir_open(&dir, wanted, &result->info) : rv;
    data_dir_close(&dir);
    result->completed = rv == 0;
    return rv;
}

static void check(const char *root, const struct inject_result *result)
{
    struct config *c = configure(root, result->durable == 0);
    struct err_info info = {0};
    /* A node with an identity needs no flags. */
    inject_check(data_dir_open(&dir, c, &info) == 0, info.message);
    inject_check(c->id == 2 && c->n_initial == 2, "the identity is lost");
    inject_check(dir.identity.cluster_id[0] == 7 || result->durable < 2,
                 "the cluster is lost");
    data_dir_close(&dir);
}

const struct inject_case inject_data_dir = {"data_dir", prepare, work, check};
