/* A salvage against a model. Three nodes with real files go through random
 * elections, replication and snapshots; then any of their files is damaged. The
 * model knows the tree of all entries, and which copies are intact.
 *
 * Entry N sets the key N, so the keys of a state name its path in the tree.
 * SALVAGE_SEED and SALVAGE_SEEDS set the first seed and their number. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "cli/backup/restore/salvage.h"
#include "node/command/command.h"
#include "node/command/proposal.h"
#include "raftlog/identity.h"
#include "raftlog/record.h"
#include "tests/lib/log_owner.h"
#include "tests/lib/noise.h"
#include "util/block.h"

enum { NODES = 3, STEPS = 50, ENTRIES_MAX = 3 * STEPS + 1, BLOCK = 4096 };

/* A frame or snapshot with the entries after `from`, up to the entry `to`. */
struct copy {
    char path[400];
    uint64_t offset, size;
    unsigned from, to;
    bool is_snapshot, is_intact;
};

/* Entries are named by their place in `entries`; 0 is the empty log. */
static struct model {
    unsigned seed, n_draws;
    struct {
        unsigned index, term, parent;
    } entries[ENTRIES_MAX];
    struct node {
        struct log_owner owner;
        struct snapshot_manifest chain;
        unsigned last, snapshot;
    } nodes[NODES], *leader;
    struct copy copies[STEPS];
    unsigned n_copies, term, committed;
    unsigned newest; /* the last entry of the last leader */
    const char *value;
} m;

static struct {
    unsigned whole, forked, shortened, unproven, resurrected, empty;
} seen;

#define EXPECT(condition)                                                      \
    do {                                                                       \
        if (!(condition)) {                                                    \
            fail_msg("SALVAGE_SEED=%u: %s", m.seed, #condition);               \
        }                                                                      \
    } while (0)

static unsigned draw(unsigned n)
{
    unsigned high = noise_byte(m.seed, m.n_draws++);
    return (high << 8 | noise_byte(m.seed, m.n_draws++)) % n;
}

/* ---- the tree ---- */

static unsigned ancestor(unsigned e, unsigned index)
{
    while (m.entries[e].index > index) {
        e = m.entries[e].parent;
    }
    return e;
}

static bool contains(unsigned log, unsigned e)
{
    return ancestor(log, m.entries[e].index) == e;
}

static unsigned common(unsigned a, unsigned b)
{
    while (!contains(b, a)) {
        a = m.entries[a].parent;
    }
    return a;
}

static struct bytes key_of(unsigned e)
{
    static char key[16];
    snprintf(key, sizeof key, "%04u", e);
    return bytes_of(key);
}

/* ---- the nodes ---- */

static void open_nodes(unsigned seed)
{
    static struct identity id = {.membership = "1=a:1,2=b:1,3=c:1"};
    memset(&m, 0, sizeof m);
    m.seed = seed;
    m.value = "v";
    for (unsigned i = 0; i < NODES; i++) {
        struct log_owner *o = &m.nodes[i].owner;
        log_owner_init(o, NULL);
        temp_dir_make_in(&o->dir, temp_dir_memory(4));
        o->options.segment_bytes = 16 * BLOCK;
        id.node_id = o->options.node_id = i + 1;
        memcpy(id.cluster_id, o->options.cluster_id, sizeof id.cluster_id);
        EXPECT(identity_write(o->dir.path, &id, &o->info) == 0);
        EXPECT(log_owner_open(o) == 0);
        EXPECT(snapshot_chain_open(temp_dir_path(&o->dir, "snapshots"),
                                   id.cluster_id, &m.nodes[i].chain,
                                   &o->info) == 0);
    }
}

static void stop_nodes(void)
{
    for (unsigned i = 0; i < NODES; i++) {
        log_owner_close(&m.nodes[i].owner);
    }
}

static int remove_nodes(void **state)
{
    (void)state;
    for (unsigned i = 0; i < NODES; i++) {
        temp_dir_remove(&m.nodes[i].owner.dir);
    }
    return 0;
}

static struct raftlog_entry encode(unsigned e)
{
    struct raftlog_entry out = {.term = m.entries[e].term, .kind = 1};
    struct bytes argv[] = {bytes_of("SET"), key_of(e), bytes_of(m.value)};
    struct proposal p = {.kind = PROPOSAL_COMMAND, .argv = argv, .argc = 3};
    p.code = command_find(argv[0])->code;
    out.data = out.block = proposal_encode(&p, &out.size);
    return out;
}

/* Write one frame, after which the log ends with the entry `to`. */
static struct copy *send_to(struct node *n, unsigned to)
{
    struct log_owner *o = &n->owner;
    struct raftlog_entry entries[ENTRIES_MAX];
    struct raftlog_file files[STEPS];
    struct copy *c = &m.copies[m.n_copies++];
    *c =
        (struct copy){.from = common(n->last, to), .to = to, .is_intact = true};
    unsigned first = m.entries[c->from].index + 1, last = m.entries[to].index;
    for (unsigned i = first; i <= last; i++) {
        entries[i] = encode(ancestor(to, i));
    }
    EXPECT(raftlog_append(o->log, first, entries + first, last + 1 - first) ==
           0);
    for (unsigned i = first; i <= last; i++) {
        block_unref(entries[i].block);
    }
    for (unsigned i = 0; raftlog_durable_index(o->log) != last; i++) {
        EXPECT(i < 60000);
        job_list_run_all(&o->jobs);
        (void)raftlog_wait(o->log, 1);
        raftlog_poll(o->log);
    }
    struct raftlog_file *f = &files[raftlog_files(o->log, files, STEPS) - 1];
    snprintf(c->path, sizeof c->path, "%s/log/%s", o->dir.path, f->name);
    c->offset = f->used_bytes - BLOCK;
    c->size = 2 * FRAME_HEADER_SIZE;
    n->last = to;
    return c;
}

static struct copy *propose(struct node *n, unsigned n_entries)
{
    for (unsigned e = n->last; n_entries-- > 0; e = m.newest) {
        m.entries[++m.newest].parent = e;
        m.entries[m.newest].index = m.entries[e].index + 1;
        m.entries[m.newest].term = m.term;
    }
    return send_to(n, m.newest);
}

static struct copy *lead(struct node *n, unsigned n_entries)
{
    m.leader = n;
    m.term++;
    return propose(n, n_entries);
}

static struct copy *take_snapshot(struct node *n, unsigned to)
{
    struct snapshot_meta meta = {.from = m.entries[n->snapshot].index,
                                 .to = m.entries[to].index,
                                 .to_term = m.entries[to].term};
    struct snapshot_record r = {.kind = SNAPSHOT_KEY, .value = bytes_of("v")};
    struct snapshot_file *f = &n->chain.files[n->chain.n_files++];
    const char *dir = temp_dir_path(&n->owner.dir, "snapshots");
    struct copy *c = &m.copies[m.n_copies++];
    struct snapshot_writer *w;
    struct store *store;
    EXPECT(store_new(&store) == 0);
    for (unsigned e = to; e > 0; e = m.entries[e].parent) {
        EXPECT(store_set(store, 0, key_of(e), r.value, 0, 0) == 0);
    }
    meta.state_hash = store_hash(store);
    store_free(store);
    memcpy(meta.cluster_id, n->chain.cluster_id, sizeof meta.cluster_id);
    EXPECT(snapshot_writer_new(dir, &meta, &w, NULL) == 0);
    for (unsigned i = (unsigned)meta.from + 1; i <= meta.to; i++) {
        r.key = key_of(ancestor(to, i));
        EXPECT(snapshot_writer_add(w, &r) == 0);
    }
    EXPECT(snapshot_writer_finish(w, f, NULL) == 0);
    EXPECT(snapshot_chain_adopt(dir, &n->chain, &n->chain, NULL) == 0);
    *c = (struct copy){"", 0, f->size, n->snapshot, to, true, true};
    snprintf(c->path, sizeof c->path, "%s/%s", dir, f->name);
    n->snapshot = to;
    return c;
}

/* A later entry has a higher term or index, so it wins a vote. */
static void step(void)
{
    unsigned i = draw(NODES), choice = draw(10);
    struct node *n = &m.nodes[i], *voter = &m.nodes[(i + 1 + draw(2)) % NODES];
    if (m.leader == NULL || choice < 2) {
        lead(n->last >= voter->last ? n : voter, 1 + draw(3));
    } else if (choice == 2) {
        unsigned to = common(n->last, m.committed);
        if (to > n->snapshot) {
            take_snapshot(n, to);
        }
    } else if (n == m.leader) {
        propose(n, 1 + draw(3));
    } else {
        unsigned shared = m.entries[common(n->last, m.newest)].index;
        unsigned to = ancestor(m.newest, shared + 1 + draw(12));
        if (!contains(n->last, to)) {
            send_to(n, to);
        }
        if (m.entries[to].term == m.term && to > m.committed) {
            m.committed = to;
        }
    }
}

/* ---- damage ---- */

/* A file that is gone stays so. */
static void flip(const char *path, uint64_t offset)
{
    struct file *f;
    uint8_t byte;
    size_t n;
    if (file_open(path, FILE_WRITE, &f) == 0) {
        EXPECT(file_read_at(f, &byte, 1, offset, &n) == 0 && n == 1);
        byte ^= (uint8_t)(1 << draw(8));
        EXPECT(file_write_at(f, &byte, 1, offset) == 0);
        file_close(f);
    }
}

static void damage_copies(unsigned percent)
{
    for (struct copy *c = m.copies; c < m.copies + m.n_copies; c++) {
        if (draw(100) >= (c->is_snapshot ? 2 * percent : percent)) {
            continue;
        }
        unsigned kind = draw(12);
        if (kind == 0) {
            (void)file_unlink(c->path);
            for (unsigned i = 0; i < m.n_copies; i++) {
                m.copies[i].is_intact &= strcmp(m.copies[i].path, c->path) != 0;
            }
        } else if (kind == 1 && !c->is_snapshot) {
            flip(c->path, 12 + draw(SEGMENT_HEADER_SIZE - 12));
        } else {
            flip(c->path, c->offset + draw((unsigned)c->size));
            c->is_intact = false;
        }
    }
}

/* As a start does. The new log has the same file names as the first. */
static void repair(struct log_owner *o)
{
    char to[FILE_PATH_MAX];
    EXPECT(file_path(to, o->dir.path, "damaged") == 0);
    EXPECT(snapshot_chain_cut(temp_dir_path(&o->dir, "snapshots"),
                              o->options.cluster_id, draw(3), to, NULL) == 0);
    EXPECT(raftlog_discard(o->dir.path, &o->options, to, &o->info) == 0);
    temp_dir_remove_path(temp_dir_path(&o->dir, "log"));
    EXPECT(log_owner_open(o) == 0);
    log_owner_close(o);
}

static void damage_nodes(void)
{
    static const char *const names[] = {"hardstate.0", "hardstate.1",
                                        "snapshots/MANIFEST"};
    for (unsigned i = 0; i < NODES; i++) {
        struct log_owner *o = &m.nodes[i].owner;
        for (unsigned n = draw(3); n > 0; n--) {
            repair(o);
        }
        for (unsigned n = draw(4); n > 0; n--) {
            (void)file_unlink(temp_dir_path(&o->dir, names[draw(3)]));
        }
    }
}

/* ---- the verdict ---- */

/* The last entry of a log that its intact copies lead to. */
static unsigned reachable(unsigned log)
{
    unsigned at = 0;
    for (unsigned i = 0; i < m.n_copies * m.n_copies; i++) {
        const struct copy *c = &m.copies[i % m.n_copies];
        if (c->is_intact && contains(at, c->from) && common(c->to, log) > at) {
            at = common(c->to, log);
        }
    }
    return at;
}

/* Whether an entry of the last leader has outlived a rival with a higher term
 * (Raft paper, figure 8). */
static bool has_resurrection(void)
{
    for (unsigned e = 1; e < m.newest; e++) {
        if (!contains(m.newest, e) &&
            ancestor(m.newest, m.entries[e].index) < e) {
            return true;
        }
    }
    return false;
}

/* Salvage n directories, and return the last entry of the state. */
static unsigned salvage(unsigned first, unsigned n, int code,
                        struct salvage *out)
{
    struct salvage_request r = {.is_confirmed = true, .is_quiet = true};
    struct err_info info = {0, ""};
    unsigned last = 0;
    for (; r.n_dirs < n; r.n_dirs++) {
        r.dirs[r.n_dirs] = m.nodes[(first + r.n_dirs) % NODES].owner.dir.path;
    }
    int rv = salvage_load(&r, out, &info);
    if (rv != code && (code != 0 || !strstr(info.message, "no state"))) {
        fail_msg("SALVAGE_SEED=%u: %d: %s", m.seed, rv, info.message);
    }
    for (unsigned e = 1; rv == 0 && e <= m.newest; e++) {
        if (store_get(out->state.store, 0, key_of(e)) != NULL) {
            EXPECT(m.entries[e].parent == last);
            last = e;
        }
    }
    EXPECT(rv != 0 || (out->state.index == m.entries[last].index &&
                       out->state.term == m.entries[last].term));
    state_close(&out->state);
    return last;
}

static void judge(void)
{
    struct salvage s;
    unsigned best = reachable(m.newest), newest_intact = 0;
    unsigned kept = salvage(0, NODES, 0, &s);
    EXPECT(salvage(1 + draw(2), NODES, 0, &s) == kept);
    for (const struct copy *c = m.copies; c < m.copies + m.n_copies; c++) {
        newest_intact =
            c->is_intact && c->to > newest_intact ? c->to : newest_intact;
    }
    if (best == m.newest) {
        EXPECT(kept == best && !s.is_unproven);
        seen.whole++;
        seen.forked += m.entries[best].index < best;
        seen.resurrected += has_resurrection();
    } else if (!has_resurrection()) {
        EXPECT(contains(kept, common(best, m.committed)));
        seen.shortened++;
    }
    if (kept > 0 && newest_intact == m.newest) {
        EXPECT(s.last_index == m.entries[m.newest].index);
        EXPECT(contains(m.newest, kept) || s.is_unproven);
        seen.unproven += !contains(m.newest, kept);
    }
    seen.empty += kept == 0;
}

static unsigned setting(const char *name, unsigned otherwise)
{
    const char *text = getenv(name);
    return text != NULL ? (unsigned)strtoul(text, NULL, 10) : otherwise;
}

static void test_salvage_random_damage_keeps_what_has_a_copy(void **state)
{
    unsigned first = setting("SALVAGE_SEED", 1);
    unsigned n = setting("SALVAGE_SEEDS", 300);
    for (unsigned seed = first; seed < first + n; seed++) {
        open_nodes(seed);
        for (unsigned i = 10 + draw(STEPS - 10); i > 0; i--) {
            step();
        }
        stop_nodes();
        damage_copies(5 + draw(35));
        damage_nodes();
        judge();
        remove_nodes(state);
    }
    print_message("whole %u, forked %u, resurrected %u, shortened %u, unproven "
                  "%u, empty %u\n",
                  seen.whole, seen.forked, seen.resurrected, seen.shortened,
                  seen.unproven, seen.empty);
    assert_true(n < 300 || (seen.forked > 0 && seen.resurrected > 0 &&
                            seen.shortened > 0 && seen.unproven > 0));
}

/* ---- single cases ---- */

/* Node 0 has the entries 1 and 2, and a dead end of n_dead more. The returned
 * frame has replaced the dead end by three entries, and one more follows. */
static struct copy *truncate_dead_end(unsigned n_dead)
{
    open_nodes(0);
    lead(&m.nodes[0], 2);
    send_to(&m.nodes[1], 2);
    propose(&m.nodes[0], n_dead);
    lead(&m.nodes[1], 4);
    struct copy *frame = send_to(&m.nodes[0], m.newest - 1);
    send_to(&m.nodes[0], m.newest);
    stop_nodes();
    return frame;
}

static void test_salvage_hidden_truncation_is_reported(void **state)
{
    struct copy *frame = truncate_dead_end(9);
    struct salvage s;
    (void)state;
    flip(frame->path, frame->offset);
    assert_int_equal(salvage(0, 1, 0, &s), 4); /* index 5 has a higher term */
    assert_true(s.is_unproven && s.lacks_majority);
    assert_int_equal(salvage(0, 2, 0, &s), m.newest);
    assert_false(s.is_unproven || s.lacks_majority);
}

static void test_salvage_header_of_a_truncation_ends_the_dead_end(void **state)
{
    struct copy *frame = truncate_dead_end(1);
    struct salvage s;
    (void)state;
    flip(frame->path, frame->offset + FRAME_HEADER_SIZE);
    assert_int_equal(salvage(0, 1, 0, &s), 2);
}

static void test_salvage_delta_is_taken_before_a_dead_end(void **state)
{
    struct salvage s;
    (void)state;
    open_nodes(0);
    lead(&m.nodes[0], 3);
    send_to(&m.nodes[1], 2);
    flip(take_snapshot(&m.nodes[1], 1)->path, 0);
    struct copy *frame = lead(&m.nodes[1], 3);
    take_snapshot(&m.nodes[1], m.newest);
    stop_nodes();
    flip(frame->path, frame->offset);
    assert_int_equal(salvage(0, 2, 0, &s), m.newest);
}

static void test_salvage_missing_end_is_reported_after_repairs(void **state)
{
    struct salvage s;
    (void)state;
    open_nodes(0);
    lead(&m.nodes[0], 2);
    send_to(&m.nodes[1], 2);
    struct copy *frame = propose(&m.nodes[0], 1);
    stop_nodes();
    assert_int_equal(truncate(frame->path, (off_t)frame->offset), 0);
    for (unsigned i = 0; i < 6; i++) {
        assert_int_equal(salvage(i % 2, 1, 0, &s), 2);
        assert_int_equal(s.lacks_end, i % 2 == 0);
        repair(&m.nodes[i % 2].owner);
    }
}

static void
test_salvage_leader_without_a_committed_entry_is_rejected(void **state)
{
    struct salvage s;
    (void)state;
    open_nodes(0);
    lead(&m.nodes[0], 3);
    take_snapshot(&m.nodes[0], 3);
    send_to(&m.nodes[1], 2);
    lead(&m.nodes[1], 5);
    stop_nodes();
    salvage(0, 2, ERR_CLUSTER, &s);
}

static void test_salvage_two_entries_at_a_position_are_rejected(void **state)
{
    struct salvage s;
    (void)state;
    open_nodes(0);
    lead(&m.nodes[0], 3);
    send_to(&m.nodes[1], 1);
    m.value = "other";
    send_to(&m.nodes[1], 3);
    stop_nodes();
    salvage(0, 2, ERR_CLUSTER, &s);
}

#define CASE(name) cmocka_unit_test_teardown(name, remove_nodes)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_salvage_random_damage_keeps_what_has_a_copy),
        CASE(test_salvage_hidden_truncation_is_reported),
        CASE(test_salvage_header_of_a_truncation_ends_the_dead_end),
        CASE(test_salvage_delta_is_taken_before_a_dead_end),
        CASE(test_salvage_missing_end_is_reported_after_repairs),
        CASE(test_salvage_leader_without_a_committed_entry_is_rejected),
        CASE(test_salvage_two_entries_at_a_position_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
