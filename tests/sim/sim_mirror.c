/* One mirror of all keys, which follows CHANGES on whichever node answers
 * first. Whenever it has the revision of that node, it must have its keys and
 * strings. */
#include "tests/sim/sim.h"

#include <assert.h>
#include <inttypes.h>

static const struct bytes none = {NULL, 0};

static struct bytes string_of(const struct store_item *item)
{
    return store_item_type(item) == STORE_STRING ? store_item_value(item)
                                                 : none;
}

static bool copy_key(void *mirror, struct store_item *item)
{
    return store_set(mirror, 0, store_item_key(item), string_of(item),
                     STORE_STRING, 0) == 0;
}

/* In place of REVISION and SCAN. */
static void read_all(struct sim_node *n)
{
    struct sim_once *once = &n->sim->once;
    int rv = store_new(&once->mirror);

    assert(rv == 0);
    (void)rv;
    store_visit(machine_store(replica_machine(n->replica)), 0, none, copy_key,
                once->mirror);
    once->revision = store_revision(machine_store(replica_machine(n->replica)));
}

static bool compare_key(void *ctx, struct store_item *item)
{
    struct sim_node *n = ctx;
    struct bytes key = store_item_key(item);
    const struct store_item *copy = store_get(n->sim->once.mirror, 0, key);

    if (copy == NULL || bytes_compare(string_of(copy), string_of(item)) != 0) {
        sim_fail(n->sim, "the mirror differs from node %u in %.*s", n->id,
                 (int)key.size, (const char *)key.data);
    }
    return true;
}

static void compare(struct sim_node *n)
{
    struct machine *m = replica_machine(n->replica);
    struct store *store = machine_is_committed(m) ? machine_store(m) : NULL;
    struct store_keyspace keys;

    if (store == NULL || store_revision(store) != n->sim->once.revision) {
        return;
    }
    COVER(mirror_compared);
    store_visit(store, 0, none, compare_key, n);
    store_get_keyspace(store, 0, 0, &keys);
    if (keys.n_keys != store_count(n->sim->once.mirror)) {
        sim_fail(n->sim, "the mirror has keys that node %u lacks", n->id);
    }
}

static struct sim_reply next(const uint8_t **at, const uint8_t *end)
{
    struct sim_reply part = {0};

    (void)sim_reply_parse(at, end, &part);
    return part;
}

static void apply_page(struct sim_once *once, const uint8_t *at,
                       const uint8_t *end)
{
    once->revision = (uint64_t)next(&at, end).integer;
    for (int64_t n = next(&at, end).integer; n > 0; n--) {
        struct sim_reply parts[5]; /* head, revision, event, key, value */
        struct bytes key;
        for (unsigned i = 0; i < 5; i++) {
            parts[i] = next(&at, end);
        }
        key = (struct bytes){parts[3].text, parts[3].size};
        if (parts[2].text[0] != 's') {
            (void)store_delete(once->mirror, 0, key);
        } else {
            (void)store_set(once->mirror, 0, key,
                            parts[4].null
                                ? none
                                : (struct bytes){parts[4].text, parts[4].size},
                            STORE_STRING, 0);
        }
    }
}

static void take_reply(void *ctx)
{
    struct sim_node *n = ctx;
    struct sim_once *once = &n->sim->once;
    struct buffer *out = session_output(n->once.watcher);
    const uint8_t *at = buffer_data(out);
    struct sim_reply head;

    if (at == NULL || buffer_size(out) == 0) {
        return;
    }
    head = next(&at, buffer_data(out) + buffer_size(out));
    n->once.is_asking = false;
    if (once->mirror == NULL || n->once.after != once->revision) {
        /* another node was first */
    } else if (head.type == '*') {
        apply_page(once, at, buffer_data(out) + buffer_size(out));
        compare(n);
    } else if (bytes_starts((struct bytes){head.text, head.size},
                            bytes_of("COMPACTED"))) {
        COVER(mirror_compacted);
        store_free(once->mirror);
        once->mirror = NULL;
    }
    buffer_clear(out);
}

void sim_mirror_act(struct sim_node *n)
{
    struct sim_once *once = &n->sim->once;
    struct bytes argv[] = {bytes_of("CHANGES"),   bytes_of(""),
                           bytes_of("AFTER"),     none,
                           bytes_of("COUNT"),     bytes_of("3"),
                           bytes_of("BLOCK"),     bytes_of("100"),
                           bytes_of("WITHVALUES")};
    char after[24];

    if (n->once.is_asking ||
        !machine_is_committed(replica_machine(n->replica)) ||
        (n->once.watcher == NULL &&
         session_open(n->service, take_reply, n, &n->once.watcher) != 0)) {
        return;
    }
    n->once.is_asking = true;
    if (store_revision(machine_store(replica_machine(n->replica))) == 0) {
        n->once.after = UINT64_MAX;
        (void)session_submit(n->once.watcher, 1,
                             (struct bytes[]){bytes_of("REVISION")});
        return;
    }
    if (once->mirror == NULL) {
        read_all(n);
    }
    n->once.after = once->revision;
    (void)snprintf(after, sizeof after, "%" PRIu64, once->revision);
    argv[3] = bytes_of(after);
    (void)session_submit(n->once.watcher, sizeof argv / sizeof *argv, argv);
}
