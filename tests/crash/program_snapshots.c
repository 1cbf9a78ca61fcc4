/* Steps of a program that create and load its snapshot. */
#include "tests/crash/program.h"

#include <errno.h>
#include <fcntl.h>

static void write_and_compact(void)
{
    step_write();
    draw(2) ? step_compact() : step_idle();
}

/* Copy the store, as a callback does under the program's lock. */
static struct map *freeze(void (*before_save)(void))
{
    before_save ? before_save() : in_other_thread(write_and_compact);
    for (unsigned k = 0; k < MAP_KEYS; k++) {
        store.changed[k] = store.stamps[k] != p->saved.stamps[k];
    }
    p->saving = store;
    if (before_save == NULL) {
        in_other_thread(write_and_compact);
    }
    return &p->saving;
}

static int save(void *hook, FILE *f)
{
    return map_save(freeze(*(void (**)(void))hook), f);
}

static int save_changes(void *hook, FILE *f, uint64_t from, uint64_t to)
{
    return map_save_changes(freeze(*(void (**)(void))hook), f, from, to);
}

/* The sequences are those of the log, or the program's own. Returns false if
 * the disk is full. */
bool try_snapshot_at(uint64_t seq, void (*before_save)(void))
{
    void *hook = &before_save;
    snapshot_t *s = &state.snap;
    unsigned kind = draw(p->saved.position == 0 || p->needs_snapshot ? 2 : 4);
    uint64_t from = p->saved.position;
    uint64_t to = draw(4) != 0 && seq > from ? seq : from + 1;
    trace(kind < 2 ? "snapshot" : "increment");
    store.position = to;
    int rv = kind == 0 ? snapshot_create(s, hook, save)
             : kind == 1
                 ? snapshot_create_at(s, hook, to, save)
                 : snapshot_create_incremental(s, hook, from, to, save_changes);
    if (rv != 0 && kind >= 2 && errno == ERANGE) {
        EXPECT(strstr(persist_errmsg(), "has no sequence") != NULL);
        rv = snapshot_create_at(s, hook, to, save);
        kind = 1;
    }
    if (rv != 0) {
        EXPECT(errno == ENOSPC);
        p->saving = p->saved;
        return false;
    }
    p->saved = p->saving;
    p->needs_snapshot = false;
    world->seen.increments += kind >= 2;
    return true;
}

bool try_snapshot(void)
{
    return try_snapshot_at(p->last, NULL);
}

/* A tool that opens only the log of a program leaves its snapshot alone. */
bool has_snapshots(void)
{
    return is_joint == p->is_joint;
}

void step_snapshot(void)
{
    EXPECT(!has_snapshots() || try_snapshot());
}

void step_failed_snapshot(void)
{
    trace("failed snapshot");
    store.manner = draw(2) ? MAP_FAILS : MAP_SEEKS;
    EXPECT(!has_snapshots() ||
           (snapshot_create(&state.snap, &store, map_save) != 0 &&
            errno == ECANCELED));
    store.manner = MAP_WORKS;
}

struct map *load_snapshot(bool with_increments)
{
    static struct map found;
    trace(with_increments ? "load with increments" : "load");
    memset(&found, 0, sizeof found);
    if (snapshot_load(&state.snap, &found, map_load) != 0) {
        EXPECT(errno == ENOENT);
        return NULL;
    }
    has_loaded = true;
    EXPECT(!with_increments ||
           snapshot_apply_incremental(&state.snap, &found, map_load) == 0);
    return &found;
}

void step_check_snapshot(void)
{
    static const struct map none;
    if (has_snapshots() && !p->needs_snapshot) {
        const struct map *found = load_snapshot(true);
        found = found != NULL ? found : &none;
        if (found->position == p->saving.position &&
            memcmp(found->stamps, p->saving.stamps, sizeof none.stamps) == 0) {
            p->saved = p->saving;
        }
        EXPECT(found->position == p->saved.position);
        EXPECT(map_equals(found, &p->saved));
        p->saving = p->saved;
    }
}

static const char *snapshot_dir(void)
{
    return is_joint ? "data/streams" : "separate";
}

/* A second handle adds an increment after a gap, and follows the snapshot
 * before and after loading it. */
void step_other_handle(void)
{
    static struct map found;
    snapshot_t other;
    if (!has_snapshots()) {
        return;
    }
    step_snapshot();
    trace("other handle");
    uint64_t from = p->saved.position + 1;
    EXPECT(snapshot_init(&other, snapshot_dir()) == 0);
    EXPECT(snapshot_create_incremental(&other, &store, from, from + 1,
                                       map_save_changes) != 0 &&
           errno == ERANGE);
    memset(&found, 0, sizeof found);
    EXPECT(snapshot_apply_incremental(&other, &found, map_load) != 0 &&
           errno == ERANGE);
    world->seen.wrong_increments++;
    EXPECT(snapshot_load(&other, &found, map_load) == 0);
    for (unsigned n = draw(3); n > 0; n--) {
        step_write();
        step_snapshot();
    }
    if (snapshot_apply_incremental(&other, &found, map_load) == 0) {
        EXPECT(map_equals(&found, &p->saved));
    } else {
        EXPECT(errno == ERANGE);
    }
    snapshot_destroy(&other);
}

/* Choose the log's folder for snapshots, keep a file among the snapshots, and
 * lose their manifest for a while. */
void step_directories(void)
{
    static struct map found;
    char mine[64], manifest[64];
    snapshot_t inside;
    trace("directories");
    EXPECT(snapshot_init(&inside, "data/snapshots") != 0 && errno == EINVAL);
    if (!has_snapshots()) {
        return;
    }
    snprintf(mine, sizeof mine, "%s/base-config.json", snapshot_dir());
    snprintf(manifest, sizeof manifest, "%s/MANIFEST", snapshot_dir());
    EXPECT(close(creat(mine, 0600)) == 0);
    step_snapshot();
    host_crash_at(0);
    EXPECT(unlink(mine) == 0 && rename(manifest, "lost") == 0);
    EXPECT(snapshot_load(&state.snap, &found, map_load) != 0 &&
           errno == EBADMSG);
    EXPECT(rename("lost", manifest) == 0);
    step_check_snapshot();
    world->seen.lost_manifests++;
}

/* The steps that can bring deleted keys back, in their order. */
void step_outdate_snapshot(void)
{
    step_write();
    step_snapshot();
    trace("delete");
    change_keys(100, 700);
    if (draw(2) == 0) {
        step_snapshot();
        step_write();
    }
    draw(2) ? step_compact() : step_idle();
}
