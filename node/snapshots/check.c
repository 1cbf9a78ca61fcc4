/* Finds damage to snapshot files while the node runs. The chain is read and its
 * state hash compared every SNAPSHOTS_CHECK_MS, one step in each tick, and at
 * once when a peer could not use it. The node has the state in memory, so it
 * repairs damage by a new base. */
#include "node/snapshots/private.h"

#include <stdlib.h>
#include <string.h>

struct check {
    struct snapshots *owner; /* NULL: aborted, the job's done frees */
    bool working;            /* a pool thread has the fields from chain on */
    bool urgent;             /* a peer waits */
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
    node_io_event(&s->io, EVENT_WARN, "snapshot_damaged error=\"%s\"",
                  info->message);
    s->damaged = true;
}

/* Pool thread. */
static void work(void *arg)
{
    struct check *c = arg;
    c->status = restore_check_step(&c->progress, c->dir, &c->chain, &c->info);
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

static void begin(struct snapshots *s)
{
    struct check *c;

    if (s->check != NULL || s->damaged || s->chain.n_files == 0 ||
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
    c->status = 1;
    s->check = c;
}

void check_start(struct snapshots *s, const uint8_t id[SNAPSHOT_ID_SIZE])
{
    if (snapshot_manifest_find(&s->chain, id) != NULL) {
        begin(s);
        if (s->check != NULL) {
            s->check->urgent = true;
        }
    }
}

static bool is_in_chain(const struct snapshots *s,
                        const struct snapshot_file *file)
{
    return snapshot_manifest_find(&s->chain, file->id) != NULL;
}

/* An error counts only if no file was replaced, or is about to be. */
static void finish(struct snapshots *s, const struct check *c)
{
    bool damaged = c->status == ERR_CORRUPT || c->status == ERR_VERSION ||
                   c->status == ERR_NOTFOUND || c->status == ERR_IO;

    if (s->snapshotter != NULL || merger_is_adopting(s) ||
        s->installer != NULL) {
        return;
    }
    for (unsigned i = 0; i < c->chain.n_files; i++) {
        damaged &= is_in_chain(s, &c->chain.files[i]);
    }
    if (damaged) {
        check_failed(s, &c->info);
    }
    check_abort(s);
}

void check_tick(struct snapshots *s)
{
    struct check *c = s->check;

    if (snapshots_now_ms(s) - s->checked_ms >= SNAPSHOTS_CHECK_MS) {
        s->checked_ms = snapshots_now_ms(s);
        begin(s);
    }
    if (c == NULL || c->working) {
        return;
    }
    if (!is_in_chain(s, &c->chain.files[0])) {
        check_abort(s); /* open files would keep their space */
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
