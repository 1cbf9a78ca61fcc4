/* Finds damage to the chain while the node runs, for heal.c: reads its files
 * from the device as a start would, and compares their state hash. */
#include "node/snapshots/private.h"

#include <stdlib.h>
#include <string.h>

struct check {
    struct snapshots *owner; /* NULL: aborted, the job's done frees */
    bool working;            /* a pool thread has the fields from chain on */
    bool urgent;
    struct node_io io;
    struct snapshot_manifest chain;
    char *dir;
    struct restore_progress progress;
    int status; /* 1: not complete */
    struct err_info info;
};

static void check_free(void *arg)
{
    struct check *c = arg;
    snapshot_merge_close(c->progress.source);
    snapshot_manifest_clear(&c->chain);
    free(c->dir);
    free(c);
}

void check_failed(struct snapshots *s, const struct err_info *info)
{
    if (s->damaged) {
        return;
    }
    node_io_event(&s->io, EVENT_WARN, "snapshot_damaged error=\"%s\"",
                  info->message);
    s->damaged = true;
    heal_found(s, "snapshots", info);
}

/* Pool thread. A newer manifest may name further files. */
static int check_manifest(struct check *c)
{
    struct snapshot_manifest m = {.n_files = 0};
    int rv;

    file_evict(c->dir, "MANIFEST");
    rv = snapshot_manifest_read(c->dir, c->chain.cluster_id, &m, &c->info);
    for (unsigned i = 0; rv == 0 && i < c->chain.n_files; i++) {
        const struct snapshot_file *file = &c->chain.files[i];

        file_evict(c->dir, file->name);
        if (snapshot_manifest_find(&m, file->id) == NULL) {
            rv = err_set(&c->info, ERR_CORRUPT,
                         "%s/MANIFEST is missing or outdated", c->dir);
        }
    }
    snapshot_manifest_clear(&m);
    return rv == 0 ? snapshot_chain_check_sizes(c->dir, &c->chain, &c->info)
                   : rv;
}

/* Pool thread. */
static void work(void *arg)
{
    struct check *c = arg;
    int rv = c->progress.source == NULL ? check_manifest(c) : 0;
    c->status =
        rv != 0 ? rv
                : restore_check_step(&c->progress, c->dir, &c->chain, &c->info);
}

static void done(void *arg)
{
    struct check *c = arg;
    c->working = false;
    if (c->owner == NULL) {
        snapshots_dispose(&c->io, check_free, c);
    } else if (c->urgent) {
        check_tick(c->owner);
    }
}

void check_begin(struct snapshots *s, bool is_urgent)
{
    struct check *c;

    check_abort(s);
    if (s->damaged || s->chain.n_files == 0 ||
        (c = calloc(1, sizeof *c)) == NULL) {
        return;
    }
    c->dir = strdup(s->dir);
    if (c->dir == NULL || snapshot_manifest_copy(&c->chain, &s->chain) != 0) {
        check_free(c);
        return;
    }
    c->owner = s;
    c->io = s->io;
    c->urgent = is_urgent;
    c->working = true;
    s->check = c;
    s->io.work(s->io.ctx, work, done, c);
}

void check_start(struct snapshots *s, const uint8_t id[SNAPSHOT_ID_SIZE])
{
    if (snapshot_manifest_find(&s->chain, id) != NULL) {
        heal_suspect(s);
    }
}

static bool is_in_chain(const struct snapshots *s,
                        const struct snapshot_file *file)
{
    return snapshot_manifest_find(&s->chain, file->id) != NULL;
}

/* Whether a job may have changed the files, but not yet s->chain. */
static bool is_changing(const struct snapshots *s)
{
    return s->snapshotter != NULL || merger_is_adopting(s) ||
           s->installer != NULL;
}

bool check_lacks_file(const struct snapshots *s)
{
    bool lacks = false;

    for (unsigned i = 0; i < s->chain.n_files && !is_changing(s); i++) {
        lacks |= file_is_missing(s->dir, s->chain.files[i].name) ||
                 (i == 0 && file_is_missing(s->dir, "MANIFEST"));
    }
    return lacks;
}

/* An error counts only if no file was replaced, or is about to be. */
static void finish(struct snapshots *s, const struct check *c)
{
    bool is_current = true;

    for (unsigned i = 0; i < c->chain.n_files; i++) {
        is_current &= is_in_chain(s, &c->chain.files[i]);
    }
    if (!err_is_damage(c->status)) {
        check_abort(s);
    } else if (!is_current) {
        check_begin(s, c->urgent);
    } else if (!is_changing(s)) {
        check_failed(s, &c->info);
        check_abort(s);
    }
}

void check_tick(struct snapshots *s)
{
    struct check *c = s->check;

    if (c == NULL || c->working) {
        return;
    }
    if (!is_in_chain(s, &c->chain.files[0])) {
        /* Open files would keep their space. The new base needs no check, but
         * a merge has not read the newest deltas. */
        if (c->chain.n_files > 1 &&
            is_in_chain(s, &c->chain.files[c->chain.n_files - 1])) {
            check_begin(s, c->urgent);
        } else {
            check_abort(s);
        }
    } else if (c->status == 1) {
        c->working = true;
        s->io.work(s->io.ctx, work, done, c);
    } else {
        finish(s, c);
    }
}

void check_abort(struct snapshots *s)
{
    struct check *c = s->check;

    if (c == NULL) {
        return;
    }
    s->check = NULL;
    c->owner = NULL;
    if (!c->working) {
        snapshots_dispose(&c->io, check_free, c);
    }
}
