/* A snapshot on its way from one node to another, without Raft. What Raft has
 * to do with it is in node/replica/test_snapshots.c. */
#include "tests/unit/node/snapshots/fake_node.h"

#include "tests/lib/fault_file.h"

#include "node/store/internal.h"
#include "snapshot/block.h"
#include "tests/lib/fault_file.h"

static struct fake_node a; /* has a snapshot */
static struct fake_node b; /* empty */

enum { SEGMENT = 1024 * 1024, N_KEYS = 2000 };

/* Set the keys in the order in which both nodes log them. */
static void set_range(struct fake_node *n, unsigned first, unsigned end)
{
    char value[400];
    for (unsigned i = first; i < end; i++) {
        uint32_t random = i;
        char key[16];
        snprintf(key, sizeof key, "k%u", i);
        /* Does not compress: the base has several chunks. */
        for (size_t k = 0; k < sizeof value - 1; k++) {
            random = random * 1664525 + 1013904223;
            value[k] = (char)(1 + (random >> 16) % 255);
        }
        value[sizeof value - 1] = '\0';
        fake_set(n, key, value);
        if (i % 100 == 0) {
            fake_settle(n);
        }
    }
    fake_settle(n);
}

static void set_keys(struct fake_node *n, unsigned n_keys)
{
    set_range(n, 0, n_keys);
}

static void open_both(void)
{
    fake_open(&a, 1, SEGMENT);
    fake_open(&b, 2, SEGMENT);
    b.view.is_leader = false;
    b.view.leader_id = 1;
}

static void setup(void)
{
    open_both();
    set_keys(&a, N_KEYS);
    assert_int_equal(snapshots_take(a.s), 0);
    fake_settle(&a);
    snapshots_peer(a.s, 2, true);
    snapshots_offer(a.s, 2, 1);
    assert_int_equal(a.n_sent_of[WIRE_INSTALL_SNAPSHOT], 1);
}

static void teardown(void)
{
    fake_close(&a);
    fake_close(&b);
    assert_int_equal(block_bytes_in_use(), 0);
}

/* Messages and time, until b has installed it. */
static void exchange(void)
{
    for (int i = 0; i < 200 && b.installed_index == 0; i++) {
        fake_deliver(&a, &b);
        fake_settle(&b);
        fake_deliver(&b, &a);
        fake_settle(&a);
        fake_advance(&a, FAKE_TICK_MS);
        fake_advance(&b, FAKE_TICK_MS);
    }
}

static void assert_installed(void)
{
    struct checksum128 x = store_hash(a.view.store);
    struct checksum128 y = store_hash(b.view.store);
    assert_int_equal(b.installed_index, fake_status(&a).index);
    assert_int_equal(fake_status(&b).index, fake_status(&a).index);
    assert_int_equal(fake_status(&b).bytes, fake_status(&a).bytes);
    assert_false(fake_status(&b).installing);
    assert_memory_equal(&x, &y, sizeof x);
    assert_int_equal(raftlog_first_index(b.log), b.installed_index + 1);
}

static void test_transfer_during_a_throttled_snapshot_succeeds(void **state)
{
    (void)state;
    setup();
    set_keys(&b, N_KEYS / 2);
    b.options.compact_rate_bytes = 1;
    b.step_us = 500000;
    assert_int_equal(snapshots_take(b.s), 0);
    fake_settle(&b);
    assert_true(fake_status(&b).taking);
    exchange();
    assert_installed();
    teardown();
}

static void test_transfer_installs_the_snapshot(void **state)
{
    struct raftlog_stats log;
    (void)state;
    setup();
    exchange();
    assert_installed();
    assert_int_equal(b.n_offered, 1); /* Raft is asked when all is verified */
    /* Like a snapshot of its own: the next one counts from here. */
    raftlog_get_stats(b.log, &log);
    assert_true(log.written_bytes - b.s->log_written < 64 * 1024);
    teardown();
}

static void test_transfer_with_lost_chunks_succeeds(void **state)
{
    (void)state;
    setup();
    fake_deliver(&a, &b);
    fake_settle(&b);
    for (int lost = 0; lost < 3; lost++) {
        fake_deliver(&b, &a);
        fake_settle(&a);
        assert_true(a.n_sent > 0);
        while (a.n_sent > 0) {
            block_unref(a.sent[--a.n_sent]);
        }
        fake_advance(&b, SNAPSHOT_FETCH_TIMEOUT_MS + FAKE_TICK_MS);
    }
    exchange();
    assert_installed();
    teardown();
}

/* A delta leaves the files that are being fetched. */
static void test_transfer_while_the_sender_takes_deltas_succeeds(void **state)
{
    uint64_t index;
    (void)state;
    setup();
    index = fake_status(&a).index;
    for (int i = 0; i < 200 && b.installed_index == 0; i++) {
        fake_deliver(&a, &b);
        fake_settle(&b);
        fake_set(&a, "new", "value");
        fake_settle(&a);
        assert_int_equal(snapshots_take(a.s), 0);
        fake_deliver(&b, &a);
        fake_settle(&a);
        fake_advance(&b, FAKE_TICK_MS);
    }
    assert_int_equal(b.installed_index, index);
    teardown();
}

/* The sender has taken another base, and the old files are deleted. */
static void test_transfer_of_a_replaced_snapshot_starts_again(void **state)
{
    (void)state;
    setup();
    fake_deliver(&a, &b);
    fake_settle(&b);
    store_clear(a.view.store, 0);
    fake_set(&a, "new", "value");
    fake_settle(&a);
    assert_int_equal(snapshots_take(a.s), 0);
    fake_settle(&a);
    exchange();
    assert_int_equal(b.installed_index, 0);
    assert_false(fake_status(&b).installing);
    snapshots_offer(a.s, 2, 1);
    exchange();
    assert_installed();
    teardown();
}

static void test_transfer_rejected_by_raft_installs_nothing(void **state)
{
    (void)state;
    setup();
    b.rejects = true;
    for (int i = 0; i < 20 && b.n_offered == 0; i++) {
        fake_deliver(&a, &b);
        fake_settle(&b);
        fake_deliver(&b, &a);
        fake_settle(&a);
    }
    assert_int_equal(b.n_offered, 1);
    assert_false(fake_status(&b).installing);
    assert_int_equal(fake_status(&b).index, 0);
    assert_int_equal(b.installed_index, 0);
    teardown();
}

static void test_offer_during_a_transfer_is_not_repeated(void **state)
{
    (void)state;
    setup();
    snapshots_offer(a.s, 2, 1);
    assert_int_equal(a.n_sent_of[WIRE_INSTALL_SNAPSHOT], 1);
    fake_deliver(&a, &b);
    fake_settle(&b);
    for (int i = 0; i < 20; i++) {
        fake_advance(&a, FAKE_TICK_MS);
        if (i % 5 == 0) {
            fake_deliver(&b, &a); /* requests */
            fake_settle(&a);
            while (a.n_sent > 0) {
                block_unref(a.sent[--a.n_sent]);
            }
            fake_advance(&b, SNAPSHOT_FETCH_TIMEOUT_MS + FAKE_TICK_MS);
        }
        snapshots_offer(a.s, 2, 1);
    }
    assert_int_equal(a.n_sent_of[WIRE_INSTALL_SNAPSHOT], 1);
    fake_advance(&a, SNAPSHOT_FETCH_TIMEOUT_MS);
    snapshots_offer(a.s, 2, 1);
    assert_int_equal(a.n_sent_of[WIRE_INSTALL_SNAPSHOT], 2);
    teardown();
}

/* ---- the follower has a chain of its own ---- */

/* The follower has taken a base later than the leader, and stopped after it.
 * key: of the last entry that it has; k2, as on the leader, or another. */
static void setup_lagging(const char *key)
{
    open_both();
    set_keys(&a, N_KEYS);
    set_keys(&b, N_KEYS);
    assert_int_equal(snapshots_take(a.s), 0);
    fake_settle(&a);
    fake_set(&a, "k2", "first");
    fake_set(&b, key, "first");
    fake_settle(&b);
    assert_int_equal(snapshots_take(b.s), 0);
    fake_settle(&b);
    fake_set(&a, "k2", "new");
    fake_set(&a, "k3", NULL);
    fake_settle(&a);
    assert_int_equal(snapshots_take(a.s), 0);
    fake_settle(&a);
    snapshots_peer(a.s, 2, true);
    snapshots_offer(a.s, 2, 1);
}

static void assert_same_state(void)
{
    struct checksum128 x = store_hash(a.view.store);
    struct checksum128 y = store_hash(b.view.store);
    assert_int_equal(b.installed_index, fake_status(&a).index);
    assert_memory_equal(&x, &y, sizeof x);
    fake_stop(&b);
    fake_start(&b);
    y = store_hash(b.view.store);
    assert_memory_equal(&x, &y, sizeof x);
}

static void test_transfer_to_a_lagging_follower_sends_the_delta(void **state)
{
    (void)state;
    setup_lagging("k2");
    exchange();
    assert_int_equal(a.n_sent_of[WIRE_SNAPSHOT_CHUNK], 1);
    assert_same_state();
    teardown();
}

static void test_transfer_of_a_delta_reads_no_base(void **state)
{
    (void)state;
    setup_lagging("k2");
    fault_file_arm(FAULT_READ, 0, 0, FAULT_ONCE);
    exchange();
    assert_in_range(fault_file_bytes_read(), 1, fake_status(&b).bytes / 20);
    assert_false(fault_file_disarm());
    assert_same_state();
    teardown();
}

/* As without a transfer, the next check finds the damage. */
static void test_transfer_leaves_unnoticed_damage_to_the_healing(void **state)
{
    (void)state;
    setup_lagging("k2");
    fake_damage(&b, &b.s->chain.files[0]);
    exchange();
    assert_int_equal(a.n_sent_of[WIRE_SNAPSHOT_CHUNK], 1);
    snapshots_check(b.s);
    fake_advance(&b, 5000);
    assert_int_equal(fake_stats(&b).heal.n_found, 1);
    assert_false(fake_stats(&b).heal.is_damaged);
    assert_same_state();
    teardown();
}

static void test_transfer_after_a_lost_base_sends_everything(void **state)
{
    char path[FILE_PATH_MAX];
    (void)state;
    setup_lagging("k2");
    assert_int_equal(file_path(path, b.s->dir, b.s->chain.files[0].name), 0);
    assert_int_equal(file_unlink(path), 0);
    exchange();
    assert_true(a.n_sent_of[WIRE_SNAPSHOT_CHUNK] > 1);
    assert_same_state();
    teardown();
}

/* The follower has found that its base is damaged: it gets the one of the
 * leader. */
static void test_transfer_to_a_damaged_follower_sends_everything(void **state)
{
    (void)state;
    setup_lagging("k2");
    fake_damage(&b, &b.s->chain.files[0]);
    b.s->damaged = true;
    exchange();
    assert_true(a.n_sent_of[WIRE_SNAPSHOT_CHUNK] > 1);
    assert_same_state();
    teardown();
}

/* A power failure took writes that the follower had in its snapshot. */
static void test_transfer_after_another_history_sends_everything(void **state)
{
    (void)state;
    setup_lagging("lost");
    exchange();
    assert_true(a.n_sent_of[WIRE_SNAPSHOT_CHUNK] > 1);
    assert_same_state();
    teardown();
}

/* ---- interrupted transfers ---- */

static struct fake_node c; /* the next leader */

/* b receives the first chunk of the base, and no more. */
static void fetch_one_chunk(void)
{
    uint64_t done, total;
    a.options.snapshot_rate_bytes = SNAPSHOT_CHUNK_BYTES;
    for (int i = 0; i < 3; i++) {
        fake_deliver(&a, &b);
        fake_settle(&b);
        fake_deliver(&b, &a);
        fake_settle(&a);
    }
    fetch_progress(b.s, &done, &total);
    assert_int_equal(done, SNAPSHOT_CHUNK_BYTES);
    assert_true(total > 2 * SNAPSHOT_CHUNK_BYTES);
    snapshots_peer(a.s, 2, false);
    a.options.snapshot_rate_bytes = 1 << 30;
    fake_stop(&b);
}

static void take_delta(struct fake_node *n)
{
    fake_set(n, "later", "value");
    fake_settle(n);
    assert_int_equal(snapshots_take(n->s), 0);
    fake_settle(n);
}

/* At the second start, the sender has a newer delta too. */
static void test_transfer_continues_after_the_receiver_restarts(void **state)
{
    unsigned n_chunks;
    (void)state;
    setup();
    exchange();
    n_chunks = (unsigned)a.n_sent_of[WIRE_SNAPSHOT_CHUNK];
    teardown();
    setup();
    fetch_one_chunk();
    take_delta(&a);
    fake_start(&b);
    snapshots_peer(a.s, 2, true);
    fake_advance(&a, 2 * SNAPSHOT_FETCH_TIMEOUT_MS);
    snapshots_offer(a.s, 2, 1);
    exchange();
    assert_installed();
    assert_int_equal(a.n_sent_of[WIRE_SNAPSHOT_CHUNK],
                     n_chunks + 1); /* the delta */
    teardown();
}

/* c leads, with a base of its own and a delta that continues any later one. b
 * has half of the base of a. */
static void change_leader(bool a_is_up)
{
    setup();
    fake_open(&c, 3, SEGMENT);
    set_keys(&c, N_KEYS - 10);
    assert_int_equal(snapshots_take(c.s), 0);
    fake_settle(&c);
    set_range(&c, N_KEYS - 10, N_KEYS);
    take_delta(&c);
    fetch_one_chunk();
    fake_start(&b);
    b.view.leader_id = 3;
    snapshots_peer(b.s, 1, a_is_up);
    snapshots_peer(b.s, 3, true);
    snapshots_peer(c.s, 2, true);
    snapshots_offer(c.s, 2, 1);
}

static void exchange_three(void)
{
    for (int i = 0; i < 300 && b.installed_index == 0; i++) {
        fake_deliver(&a, &b);
        fake_deliver(&c, &b);
        fake_settle(&b);
        fake_deliver(&b, &a);
        fake_deliver(&b, &c);
        fake_settle(&a);
        fake_settle(&c);
        fake_advance(&b, FAKE_TICK_MS);
        fake_advance(&a, FAKE_TICK_MS);
        fake_advance(&c, FAKE_TICK_MS);
    }
}

static void assert_has_base_of(const struct fake_node *n)
{
    struct checksum128 x = store_hash(b.view.store);
    struct checksum128 y = store_hash(c.view.store);
    assert_int_equal(b.installed_index, fake_status(&c).index);
    assert_memory_equal(&x, &y, sizeof x);
    assert_memory_equal(b.s->chain.files[0].id, n->s->chain.files[0].id,
                        SNAPSHOT_ID_SIZE);
    fake_close(&c);
    teardown();
}

static void test_transfer_continues_after_a_change_of_leader(void **state)
{
    (void)state;
    change_leader(true);
    exchange_three();
    assert_has_base_of(&a);
}

static void test_transfer_of_files_that_no_node_has_starts_again(void **state)
{
    (void)state;
    change_leader(false);
    exchange_three();
    assert_has_base_of(&c);
}

/* The next leader needs this node for each commit. */
static void test_transfer_from_a_dead_leader_waits_for_nothing(void **state)
{
    uint64_t began_ms;
    (void)state;
    change_leader(false);
    b.options.snapshot_rate_bytes = SNAPSHOT_CHUNK_BYTES / 10;
    began_ms = b.now_ms;
    exchange_three();
    assert_in_range(b.now_ms - began_ms, 0, 2000);
    assert_has_base_of(&c);
}

static void test_transfer_from_a_frozen_leader_starts_again(void **state)
{
    (void)state;
    change_leader(true);
    for (int i = 0; i < 100 && b.installed_index == 0; i++) {
        fake_deliver(&c, &b);
        fake_settle(&b);
        fake_deliver(&b, &c);
        fake_settle(&c);
        fake_advance(&b, FAKE_TICK_MS);
        fake_advance(&c, FAKE_TICK_MS);
    }
    assert_has_base_of(&c);
}

/* Each offer makes the leader the source, which must then be asked. */
static void test_transfer_from_a_frozen_leader_ends_despite_offers(void **state)
{
    (void)state;
    change_leader(true);
    snapshots_peer(b.s, 4, true); /* frozen too */
    for (int i = 0; i < 100 && b.installed_index == 0; i++) {
        snapshots_offer(c.s, 2, 1);
        fake_deliver(&c, &b);
        fake_settle(&b);
        fake_deliver(&b, &c);
        fake_settle(&c);
        fake_advance(&b, FAKE_TICK_MS);
        fake_advance(&c, FAKE_TICK_MS);
    }
    assert_has_base_of(&c);
}

/* Each newer offer replaces the fetch before it has asked every node. */
static void test_transfer_from_a_frozen_leader_ends_despite_deltas(void **state)
{
    (void)state;
    change_leader(true);
    snapshots_peer(b.s, 4, true); /* frozen too */
    for (int i = 0; i < 100 && b.installed_index == 0; i++) {
        if (i % 15 == 14) {
            take_delta(&c);
        }
        snapshots_offer(c.s, 2, 1);
        fake_deliver(&c, &b);
        fake_settle(&b);
        fake_deliver(&b, &c);
        fake_settle(&c);
        fake_advance(&b, FAKE_TICK_MS);
        fake_advance(&c, FAKE_TICK_MS);
    }
    assert_int_not_equal(b.installed_index, 0);
    assert_memory_equal(b.s->chain.files[0].id, c.s->chain.files[0].id,
                        SNAPSHOT_ID_SIZE);
    fake_close(&c);
    teardown();
}

/* Both chains begin with the same file, which the follower's base deletes. */
static void test_transfer_during_a_new_base_starts_again(void **state)
{
    (void)state;
    setup();
    exchange();
    b.installed_index = 0;
    set_keys(&a, N_KEYS / 2);
    take_delta(&a);
    store_clear(b.view.store, 0);
    set_keys(&b, N_KEYS / 4);
    b.options.compact_rate_bytes = 1;
    b.step_us = 500000;
    assert_int_equal(snapshots_take(b.s), 0);
    fake_settle(&b);
    fake_advance(&a, SNAPSHOT_FETCH_TIMEOUT_MS);
    snapshots_offer(a.s, 2, 1);
    for (int i = 0; i < 10; i++) {
        fake_deliver(&a, &b);
        fake_settle(&b);
        fake_deliver(&b, &a);
        fake_settle(&a);
    }
    assert_true(fake_status(&b).taking && fake_status(&b).installing);
    exchange();
    assert_int_equal(b.n_offered, 1);
    snapshots_offer(a.s, 2, 1);
    exchange();
    assert_same_state();
    teardown();
}

static void test_transfer_ends_if_the_first_node_to_refuse_is_gone(void **state)
{
    static struct fake_node empty;
    (void)state;
    change_leader(false);
    fake_open(&empty, 4, SEGMENT);
    snapshots_peer(empty.s, 2, true);
    snapshots_peer(b.s, 4, true);
    fake_deliver(&c, &b);
    fake_settle(&b);
    fake_deliver(&b, &c);
    fake_settle(&c);
    fake_deliver(&c, &b);
    snapshots_peer(b.s, 3, false);
    assert_true(fake_status(&b).installing);
    for (int i = 0; i < 100; i++) {
        fake_deliver(&b, &empty);
        fake_settle(&empty);
        fake_deliver(&empty, &b);
        fake_advance(&b, FAKE_TICK_MS);
    }
    assert_false(fake_status(&b).installing);
    fake_close(&empty);
    fake_close(&c);
    teardown();
}

/* The sender does not know that its base is damaged. It writes a new one. */
static void test_transfer_from_a_damaged_sender_repairs_it(void **state)
{
    (void)state;
    setup();
    fake_damage(&a, &a.s->chain.files[0]);
    exchange();
    assert_int_equal(b.installed_index, 0);
    snapshots_offer(a.s, 2, 1);
    exchange();
    assert_installed();
    teardown();
}

/* The content id, the check of the chain, and the load each read the file. */
static void test_transfer_reads_the_received_file_three_times(void **state)
{
    uint64_t size;
    (void)state;
    setup();
    size = fake_status(&a).bytes;
    fault_file_arm(FAULT_READ, 0, 0, FAULT_ONCE);
    exchange();
    assert_installed();
    /* The sender reads it too. */
    assert_in_range(fault_file_bytes_read(), size * 39 / 10, size * 42 / 10);
    assert_false(fault_file_disarm());
    teardown();
}

static unsigned n_blocks_until_damage;

/* Change LZ4's checksum before the checksums of the file cover it. */
int __real_snapshot_block_compress(const uint8_t *raw, size_t raw_size,
                                   struct snapshot_buffer *out);
int __wrap_snapshot_block_compress(const uint8_t *raw, size_t raw_size,
                                   struct snapshot_buffer *out);
int __wrap_snapshot_block_compress(const uint8_t *raw, size_t raw_size,
                                   struct snapshot_buffer *out)
{
    int rv = __real_snapshot_block_compress(raw, raw_size, out);
    if (rv == 0 && n_blocks_until_damage > 0 && --n_blocks_until_damage == 0) {
        out->data[out->size - 1] ^= 1;
    }
    return rv;
}

/* The content id and the state hash of this file are right. */
static void test_transfer_of_a_block_written_wrongly_is_rejected(void **state)
{
    (void)state;
    n_blocks_until_damage = 2; /* the first one is checked by any reader */
    setup();
    assert_int_equal(n_blocks_until_damage, 0);
    exchange();
    assert_int_equal(b.n_offered, 0);
    assert_int_equal(fake_stats(&a).heal.n_found, 1);
    snapshots_offer(a.s, 2, 1);
    exchange();
    assert_installed();
    teardown();
}

/* Let c, which has another base than a, make an offer as the next leader.
 * Returns whether b asks it for a chunk. */
static bool is_fetched_from_new_leader(void)
{
    bool is_asked;
    fake_open(&c, 3, SEGMENT);
    set_keys(&c, N_KEYS / 2);
    assert_int_equal(snapshots_take(c.s), 0);
    fake_settle(&c);
    b.view.leader_id = 3;
    snapshots_offer(c.s, 2, ++b.view.term);
    fake_deliver(&c, &b);
    fake_settle(&b);
    is_asked = b.n_sent > 0 && b.sent_to[b.n_sent - 1] == 3;
    fake_close(&c);
    return is_asked;
}

static void test_offer_of_a_new_leader_replaces_a_stalled_fetch(void **state)
{
    (void)state;
    setup();
    fake_deliver(&a, &b);
    fake_settle(&b);
    fake_advance(&b, 3 * FAKE_TICK_MS); /* the first chunk takes this time */
    fake_deliver(&b, &a);
    fake_settle(&a);
    fake_deliver(&a, &b);
    fake_settle(&b);
    fake_advance(&b, 2 * FAKE_TICK_MS);
    assert_false(is_fetched_from_new_leader());
    fake_advance(&b, FAKE_TICK_MS);
    assert_true(is_fetched_from_new_leader());
    teardown();
}

static void test_offer_after_a_refused_request_is_not_delayed(void **state)
{
    struct wire_message m = {.type = WIRE_SNAPSHOT_FETCH, .from = 3};
    (void)state;
    setup();
    m.as.snapshot.range = (struct snapshot_range){.id = {1}, .size = 1};
    assert_true(snapshots_receive(a.s, &m, NULL));
    fake_settle(&a);
    assert_int_equal(a.n_sent_of[WIRE_SNAPSHOT_CHUNK], 1);
    snapshots_offer(a.s, 3, 1);
    assert_int_equal(a.n_sent_of[WIRE_INSTALL_SNAPSHOT], 2);
    teardown();
}

static void test_offer_after_another_chain_is_repeated_once(void **state)
{
    (void)state;
    setup();
    a.match_index = 2;
    for (int i = 0; i < 2; i++) {
        snapshots_offer(a.s, 2, 1);
        assert_int_equal(a.n_sent_of[WIRE_INSTALL_SNAPSHOT], 2);
    }
    teardown();
}

/* The peer answers heartbeats, but its disk hangs. */
static void offer_in_vain(unsigned ms)
{
    for (unsigned i = 0; i < ms / FAKE_TICK_MS; i++) {
        snapshots_offer(a.s, 2, 1);
        fake_advance(&a, FAKE_TICK_MS);
    }
}

static void test_offer_that_is_ignored_delays_a_base_for_a_time(void **state)
{
    (void)state;
    for (int is_requested = 0; is_requested < 2; is_requested++) {
        setup();
        store_clear(a.view.store, 0);
        set_keys(&a, 1);
        disk_measure(a.s);
        assert_int_equal(snapshotter_start(a.s, "test", false), 0);
        offer_in_vain(10000);
        assert_true(fake_status(&a).taking);
        if (is_requested) {
            assert_int_equal(snapshots_compact(a.s), ERR_BUSY);
        }
        offer_in_vain(is_requested ? 500 : 21000);
        assert_false(fake_status(&a).taking);
        teardown();
    }
}

static void take(struct fake_node *n)
{
    fake_settle(n);
    assert_int_equal(snapshots_take(n->s), 0);
    fake_settle(n);
}

static void offer_and_exchange(void)
{
    b.installed_index = 0;
    fake_advance(&a, 2 * SNAPSHOT_FETCH_TIMEOUT_MS);
    snapshots_offer(a.s, 2, 1);
    exchange();
}

/* The leader adds and deletes a key within one delta; the follower has it. */
static void test_transfer_applies_only_the_deltas_to_the_store(void **state)
{
    struct bytes key = {(const uint8_t *)"k7", 2};
    struct store_item *item;
    (void)state;
    setup();
    exchange();
    fake_set(&a, "lock", "1");
    fake_set(&b, "lock", "1");
    take(&b);
    fake_set(&a, "lock", NULL);
    take(&a);
    item = store_item_ref(store_get(b.view.store, 0, key));
    offer_and_exchange();
    assert_ptr_equal(store_get(b.view.store, 0, key), item);
    store_item_unref(item);
    assert_same_state();
    teardown();
}

static void set_large(struct fake_node *n, char prefix, const char *value)
{
    for (unsigned i = 0; i < 60; i++) {
        char key[16];
        snprintf(key, sizeof key, "%c%u", prefix, i);
        fake_set(n, key, value);
        fake_settle(n);
    }
}

/* The delta has the new keys before the deletions of the old ones. */
static void test_transfer_of_replaced_data_frees_the_store_first(void **state)
{
    static char value[400 * 1024];
    struct store_item *item;
    (void)state;
    memset(value, 'x', sizeof value - 1);
    setup();
    exchange();
    set_large(&a, 'z', value);
    set_large(&b, 'z', value);
    take(&b);
    set_large(&a, 'z', NULL);
    set_large(&a, 'a', value);
    take(&a);
    assert_int_equal(a.s->chain.n_files, 2);
    item = store_item_ref(store_get(b.view.store, 0, bytes_of("k7")));
    offer_and_exchange();
    assert_ptr_not_equal(store_get(b.view.store, 0, bytes_of("k7")), item);
    store_item_unref(item);
    assert_same_state();
    teardown();
}

/* The store must not be freed for a base that cannot be loaded. */
static void test_transfer_of_a_large_delta_checks_the_base(void **state)
{
    static char value[400 * 1024];
    (void)state;
    memset(value, 'x', sizeof value - 1);
    setup();
    exchange();
    fake_damage(&b, &b.s->chain.files[0]);
    set_large(&a, 'a', value);
    take(&a);
    assert_int_equal(a.s->chain.n_files, 2);
    offer_and_exchange();
    assert_false(b.failed);
    assert_same_state();
    teardown();
}

static void test_transfer_to_a_store_of_another_history_loads_all(void **state)
{
    (void)state;
    setup_lagging("k2");
    fake_set(&b, "lost", "1");
    exchange();
    assert_same_state();
    teardown();
}

static void test_transfer_replaces_a_damaged_copy_of_the_same_base(void **state)
{
    (void)state;
    setup();
    exchange();
    fake_damage(&b, &b.s->chain.files[0]);
    b.s->damaged = true;
    take_delta(&a);
    offer_and_exchange();
    assert_same_state();
    teardown();
}

static void test_transfer_of_a_missing_file_repairs_the_sender(void **state)
{
    char path[FILE_PATH_MAX];
    (void)state;
    setup();
    assert_int_equal(file_path(path, a.s->dir, a.s->chain.files[0].name), 0);
    assert_int_equal(file_unlink(path), 0);
    exchange();
    offer_and_exchange();
    assert_installed();
    teardown();
}

static void
test_transfer_of_a_delta_that_lacks_a_key_ends_with_a_base(void **state)
{
    struct bytes key = {(const uint8_t *)"k7", 2};
    (void)state;
    setup();
    exchange();
    fake_set(&a, "k7", "new");
    store_get(a.view.store, 0, key)->epoch = 0;
    take(&a);
    offer_and_exchange();
    assert_int_equal(b.installed_index, 0);
    offer_and_exchange();
    assert_installed();
    teardown();
}

static void test_transfer_close_while_loading_cancels_it(void **state)
{
    (void)state;
    setup();
    b.jobs_deferred = true;
    for (int i = 0; i < 200 && fake_status(&b).index == 0; i++) {
        fake_deliver(&a, &b);
        if (b.jobs.n > 0) {
            job_list_run(&b.jobs, 0);
        }
        fake_deliver(&b, &a);
        fake_advance(&a, FAKE_TICK_MS);
    }
    assert_non_null(b.s->installer);
    fault_file_arm(FAULT_READ, 0, ERR_IO, FAULT_ONCE);
    fake_stop(&b);
    assert_in_range(fault_file_bytes_read(), 1, fake_status(&a).bytes / 2);
    assert_false(fault_file_disarm());
    fake_start(&b);
    assert_int_equal(store_count(b.view.store), N_KEYS);
    teardown();
}

static void test_transfer_without_space_waits_for_it(void **state)
{
    (void)state;
    setup();
    fault_file_limit_free(0);
    fake_advance(&b, FAKE_TICK_MS);
    fake_deliver(&a, &b);
    fake_advance(&b, FAKE_TICK_MS);
    assert_int_equal(b.n_sent_of[WIRE_SNAPSHOT_FETCH], 0);
    assert_false(snapshots_plan(b.s).fetch_fits);
    fault_file_limit_free(UINT64_MAX);
    fake_advance(&a, 1000);
    fake_advance(&b, 1000);
    snapshots_offer(a.s, 2, 1);
    exchange();
    assert_installed();
    teardown();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_offer_that_is_ignored_delays_a_base_for_a_time),
        cmocka_unit_test(test_transfer_without_space_waits_for_it),
        cmocka_unit_test(test_transfer_during_a_throttled_snapshot_succeeds),
        cmocka_unit_test(test_transfer_installs_the_snapshot),
        cmocka_unit_test(test_transfer_of_a_delta_reads_no_base),
        cmocka_unit_test(test_transfer_of_a_large_delta_checks_the_base),
        cmocka_unit_test(test_transfer_of_replaced_data_frees_the_store_first),
        cmocka_unit_test(test_transfer_leaves_unnoticed_damage_to_the_healing),
        cmocka_unit_test(test_transfer_after_a_lost_base_sends_everything),
        cmocka_unit_test(test_transfer_from_a_dead_leader_waits_for_nothing),
        cmocka_unit_test(test_transfer_from_a_frozen_leader_starts_again),
        cmocka_unit_test(
            test_transfer_from_a_frozen_leader_ends_despite_offers),
        cmocka_unit_test(
            test_transfer_from_a_frozen_leader_ends_despite_deltas),
        cmocka_unit_test(test_transfer_during_a_new_base_starts_again),
        cmocka_unit_test(test_transfer_with_lost_chunks_succeeds),
        cmocka_unit_test(test_transfer_while_the_sender_takes_deltas_succeeds),
        cmocka_unit_test(test_transfer_of_a_replaced_snapshot_starts_again),
        cmocka_unit_test(test_transfer_rejected_by_raft_installs_nothing),
        cmocka_unit_test(test_transfer_to_a_lagging_follower_sends_the_delta),
        cmocka_unit_test(test_transfer_to_a_damaged_follower_sends_everything),
        cmocka_unit_test(test_transfer_after_another_history_sends_everything),
        cmocka_unit_test(test_offer_during_a_transfer_is_not_repeated),
        cmocka_unit_test(test_offer_of_a_new_leader_replaces_a_stalled_fetch),
        cmocka_unit_test(test_offer_after_another_chain_is_repeated_once),
        cmocka_unit_test(test_offer_after_a_refused_request_is_not_delayed),
        cmocka_unit_test(test_transfer_continues_after_the_receiver_restarts),
        cmocka_unit_test(test_transfer_continues_after_a_change_of_leader),
        cmocka_unit_test(test_transfer_of_files_that_no_node_has_starts_again),
        cmocka_unit_test(
            test_transfer_ends_if_the_first_node_to_refuse_is_gone),
        cmocka_unit_test(test_transfer_from_a_damaged_sender_repairs_it),
        cmocka_unit_test(test_transfer_reads_the_received_file_three_times),
        cmocka_unit_test(test_transfer_of_a_block_written_wrongly_is_rejected),
        cmocka_unit_test(test_transfer_applies_only_the_deltas_to_the_store),
        cmocka_unit_test(test_transfer_to_a_store_of_another_history_loads_all),
        cmocka_unit_test(
            test_transfer_replaces_a_damaged_copy_of_the_same_base),
        cmocka_unit_test(test_transfer_of_a_missing_file_repairs_the_sender),
        cmocka_unit_test(
            test_transfer_of_a_delta_that_lacks_a_key_ends_with_a_base),
        cmocka_unit_test(test_transfer_close_while_loading_cancels_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
