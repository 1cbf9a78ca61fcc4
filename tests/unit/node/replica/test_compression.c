/* Which followers get compressed entries, and how often LZ4 runs for them and
 * for the logs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "node/command/version.h"
#include "node/replica/spare.h"
#include "tests/lib/harness.h"
#include "util/block.h"

enum { VALUE_BYTES = 4000 };

static struct harness s;
static unsigned n_lz4_calls;

size_t __real_lz4_block_compress(const void *raw, size_t raw_size,
                                 size_t saving, void *out);
size_t __wrap_lz4_block_compress(const void *raw, size_t raw_size,
                                 size_t saving, void *out);
size_t __wrap_lz4_block_compress(const void *raw, size_t raw_size,
                                 size_t saving, void *out)
{
    n_lz4_calls++;
    return __real_lz4_block_compress(raw, raw_size, saving, out);
}

static uint64_t last_index(void)
{
    return raftlog_last_index(s.r->log);
}

static void acknowledge(uint64_t from)
{
    harness_ack(&s, from, replica_term(s.r), last_index());
}

/* Leader; all three logs are equal, and no follower is spare. */
static void lead(void)
{
    harness_open(&s, 1, 3);
    s.options.segment_bytes = 16 << 20;
    harness_reopen(&s);
    harness_lead(&s);
    acknowledge(3);
    replication_reset(replica_find_peer(s.r, 3));
    harness_advance(&s, SPARE_DELAY_MS);
    harness_clear_sent(&s);
}

static void propose(size_t size)
{
    static char value[COMPRESSED_RAW_MAX + 1];
    memset(value, 'v', size);
    value[size] = '\0';
    harness_propose(&s, "k", value);
    harness_settle(&s);
}

/* The peer must have got the log from `first` on. Returns the number of entries
 * that were compressed. */
static unsigned n_compressed_to(uint64_t to, uint64_t first)
{
    unsigned n = 0;
    for (size_t i = 0; i < s.n_sent; i++) {
        const struct raft_append_entries *ae =
            &s.sent[i].m.as.raft.append_entries;
        if (s.sent[i].to != to || s.sent[i].m.type != WIRE_APPEND_ENTRIES) {
            continue;
        }
        for (unsigned k = 0; k < ae->n_entries; k++) {
            struct raftlog_entry e;
            assert_int_equal(ae->prev_log_index + 1 + k, first);
            assert_int_equal(ae->prev_log_term,
                             raftlog_term(s.r->log, ae->prev_log_index));
            assert_int_equal(raftlog_get(s.r->log, first++, &e), 0);
            assert_int_equal(ae->entries[k].buf.len, e.size);
            assert_memory_equal(ae->entries[k].buf.base, e.data, e.size);
            n += s.sent[i].is_compressed;
        }
    }
    assert_int_equal(first, last_index() + 1);
    return n;
}

static void expect_lz4_of_values(unsigned n)
{
    assert_int_equal(s.r->compression.n_bytes / VALUE_BYTES, n);
}

static void test_compression_runs_once_for_all_followers(void **state)
{
    (void)state;
    lead();
    propose(VALUE_BYTES);
    assert_int_equal(n_compressed_to(2, last_index()), 1);
    assert_int_equal(n_compressed_to(3, last_index()), 1);
    expect_lz4_of_values(1);
    acknowledge(2);
    harness_settle(&s);
    assert_int_equal(s.r->compression.n_pieces, 1);
    acknowledge(3);
    harness_settle(&s);
    assert_int_equal(s.r->compression.n_pieces, 0);
    harness_close(&s);
}

/* Node 3 is spare while n values are committed. */
static void expect_spare_gets(unsigned n)
{
    lead();
    propose(1);
    acknowledge(2);
    acknowledge(3);
    harness_clear_sent(&s);
    for (unsigned i = 0; i < n; i++) {
        propose(VALUE_BYTES);
        acknowledge(2);
    }
    assert_int_equal(harness_count(&s, 3, WIRE_APPEND_ENTRIES), 0);
    harness_advance(&s, SPARE_DELAY_MS);
    assert_int_equal(n_compressed_to(3, last_index() - n + 1), n);
}

static void test_compression_spare_follower_gets_the_same_pieces(void **state)
{
    (void)state;
    expect_spare_gets(COMPRESSION_PIECES_MAX);
    expect_lz4_of_values(COMPRESSION_PIECES_MAX);
    harness_close(&s);
}

static void test_compression_late_follower_gets_its_own_piece(void **state)
{
    (void)state;
    expect_spare_gets(COMPRESSION_PIECES_MAX + 1);
    expect_lz4_of_values(2 * (COMPRESSION_PIECES_MAX + 1));
    harness_close(&s);
    assert_int_equal(block_bytes_in_use(), 0);
}

static void test_compression_saved_bytes_are_counted(void **state)
{
    struct replica_status status;
    (void)state;
    lead();
    propose(VALUE_BYTES);
    assert_int_equal(n_compressed_to(2, last_index()), 1);
    status = harness_status(&s);
    assert_true(status.link_raw_bytes[1] > VALUE_BYTES);
    assert_in_range(status.link_raw_bytes[1] - status.link_sent_bytes[1],
                    VALUE_BYTES - 100, VALUE_BYTES);
    harness_close(&s);
}

static void test_compression_skips_small_and_large_entries(void **state)
{
    (void)state;
    lead();
    propose(COMPRESSED_RAW_MIN / 2);
    propose(COMPRESSED_RAW_MAX);
    assert_int_equal(n_compressed_to(2, last_index() - 1), 0);
    expect_lz4_of_values(0);
    harness_close(&s);
}

static void test_compression_option_applies_at_once(void **state)
{
    static const uint8_t zeros[VALUE_BYTES];
    struct bytes reply = {zeros, sizeof zeros};
    struct wire_frame f;
    (void)state;
    lead();
    assert_true(compression_for_backup(s.r, reply, &f));
    wire_frame_clear(&f);
    s.options.compresses_links = s.options.compresses_backups = false;
    replica_configure(s.r, &s.options, EVENT_INFO);
    propose(VALUE_BYTES);
    assert_int_equal(n_compressed_to(2, last_index()), 0);
    assert_false(compression_for_backup(s.r, reply, &f));
    harness_close(&s);
}

/* Another leader may have replaced the entries in between. */
static void test_compression_piece_is_only_for_its_term_and_range(void **state)
{
    uint64_t index;
    (void)state;
    lead();
    propose(VALUE_BYTES);
    index = last_index();
    assert_non_null(compression_find(s.r, index, index));
    assert_null(compression_find(s.r, index, index - 1));
    harness_append(&s, 3, replica_term(s.r) + 1, 0, 0, 0, "", 0, 0);
    assert_int_equal(s.r->compression.n_pieces, 1);
    assert_null(compression_find(s.r, index, index));
    harness_close(&s);
}

static void test_compression_damaged_message_is_dropped(void **state)
{
    static const uint8_t message[] = {COMPRESSED_MAGIC, 9, 0, 0, 0, 0, 0xf0};
    void *block = memcpy(block_new(sizeof message), message, sizeof message);
    (void)state;
    harness_follow(&s, 3);
    replica_receive(s.r, 2, block, sizeof message);
    block_unref(block);
    assert_int_equal(harness_status(&s).n_dropped_frames, 1);
    assert_false(s.fatal);
    harness_close(&s);
}

/* ---- the log ---- */

enum { LARGE_BYTES = 10000 }; /* 3 blocks of the log, or 1 compressed */

static uint64_t stored_bytes(void)
{
    struct raftlog_stats stats;
    raftlog_get_stats(s.r->log, &stats);
    return stats.stored_bytes;
}

/* Receive the entries first..last from the leader of `term` in a compressed
 * message, whose body lacks their first n_in_head bytes. Each is a barrier that
 * is filled with its index and term. */
static void receive(uint64_t term, uint64_t first, uint64_t last,
                    size_t n_in_head)
{
    static uint8_t raw[3 * LARGE_BYTES], value[LARGE_BYTES];
    struct byte_writer w = byte_writer(raw, sizeof raw);
    struct wire_message m = harness_message(WIRE_APPEND_ENTRIES);
    struct lz4_policy policy = {0};
    struct compressed_body body;
    struct wire_frame f;
    uint8_t *block;

    for (uint64_t i = first; i <= last; i++) {
        memset(value, (int)(16 * term + i), sizeof value);
        wire_entry_put(&w, RAFT_BARRIER, term, value, sizeof value);
    }
    m.as.raft.append_entries = (struct raft_append_entries){
        .term = term,
        .prev_log_index = first - 1,
        .prev_log_term = raftlog_term(s.r->log, first - 1),
        .n_entries = (unsigned)(last - first + 1)};
    wire_encode(&m, &f);
    memcpy(f.head + f.head_size, raw, n_in_head);
    f.head_size += (uint32_t)n_in_head;
    assert_true(compressed_make(
        &policy,
        (struct bytes){raw + n_in_head, (size_t)(w.at - raw) - n_in_head},
        &body));
    compressed_attach(&f, &body);
    block = memcpy(block_new(f.head_size + body.size), f.head, f.head_size);
    memcpy(block + f.head_size, body.block, body.size);
    n_lz4_calls = 0;
    replica_receive(s.r, term, block, block_size(block));
    block_unref(block);
    block_unref(body.block);
    wire_frame_clear(&f);
}

/* The same, and return how often the log has compressed them. */
static unsigned store(uint64_t term, uint64_t first, uint64_t last,
                      size_t n_in_head)
{
    uint64_t before = stored_bytes();
    receive(term, first, last, n_in_head);
    harness_settle(&s);
    assert_int_equal(raftlog_durable_index(s.r->log), last);
    assert_in_range(stored_bytes() - before, 1, LARGE_BYTES / 10);
    return n_lz4_calls;
}

/* A follower of node 2 with the entries 1..4, in a segment for compressed
 * frames. Its clock stands still, so the feature level plays no part. */
static void follow(void)
{
    harness_follow(&s, 3);
    raftlog_set_compression(s.r->log, true);
    receive(2, 4, 4, 0);
    harness_settle(&s);
}

static void expect_entry(void *ctx, int status, uint64_t first,
                         const struct raftlog_entry *entries, size_t n)
{
    uint64_t *next = ctx;
    assert_int_equal(status, 0);
    assert_int_equal(first, *next);
    for (const struct raftlog_entry *e = entries; e < entries + n; e++) {
        uint8_t value[LARGE_BYTES];
        memset(value, (int)(16 * e->term + (*next)++), sizeof value);
        assert_int_equal(e->size, sizeof value);
        assert_memory_equal(e->data, value, sizeof value);
    }
}

/* After a restart, the log must have the entries of `receive` from 4 on. */
static void expect_log(uint64_t last, uint64_t last_term)
{
    uint64_t next = 4;
    harness_reopen(&s);
    assert_int_equal(last_index(), last);
    assert_int_equal(raftlog_term(s.r->log, last), last_term);
    for (uint64_t i = next; i <= last; i++) {
        assert_int_equal(raftlog_read(s.r->log, i, i, 1, expect_entry, &next),
                         0);
        harness_settle(&s);
    }
    assert_int_equal(next, last + 1);
    harness_close(&s);
    assert_int_equal(block_bytes_in_use(), 0);
}

static void test_compression_follower_stores_the_piece_as_it_is(void **state)
{
    (void)state;
    follow();
    assert_int_equal(store(2, 5, 6, 0), 0);
    assert_int_equal(store(3, 6, 7, 0), 0); /* a new leader replaces entry 6 */
    expect_log(7, 3);
}

static void test_compression_piece_of_other_bytes_is_not_stored(void **state)
{
    (void)state;
    follow();
    assert_int_equal(store(2, 4, 5, 0), 1); /* entry 4 is repeated */
    assert_int_equal(store(2, 6, 6, 1), 1);
    receive(2, 6, 6, 0); /* nothing is appended */
    assert_int_equal(store(3, 6, 6, 1), 1);
    expect_log(6, 3);
}

static void test_compression_waiting_pieces_share_a_frame(void **state)
{
    (void)state;
    follow();
    assert_int_equal(store(2, 5, 5, 0), 0);
    for (uint64_t i = 6; i <= 8; i++) {
        receive(2, i, i, 0);
    }
    harness_settle(&s);
    assert_int_equal(n_lz4_calls, 1); /* for 7 and 8 */
    expect_log(8, 2);
}

static void test_compression_runs_once_for_log_and_links(void **state)
{
    (void)state;
    lead();
    raftlog_set_compression(s.r->log, true);
    propose(LARGE_BYTES); /* ends the plain segment */
    for (unsigned compresses_links = 0; compresses_links < 2;
         compresses_links++) {
        uint64_t before = stored_bytes();
        acknowledge(2);
        s.r->options.compresses_links = compresses_links;
        harness_clear_sent(&s);
        n_lz4_calls = 0;
        propose(LARGE_BYTES);
        assert_int_equal(n_compressed_to(2, last_index()), compresses_links);
        assert_in_range(stored_bytes() - before, 1, LARGE_BYTES / 10);
        assert_int_equal(n_lz4_calls, 1);
    }
    harness_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_compression_runs_once_for_all_followers),
        cmocka_unit_test(test_compression_spare_follower_gets_the_same_pieces),
        cmocka_unit_test(test_compression_late_follower_gets_its_own_piece),
        cmocka_unit_test(test_compression_saved_bytes_are_counted),
        cmocka_unit_test(test_compression_skips_small_and_large_entries),
        cmocka_unit_test(test_compression_option_applies_at_once),
        cmocka_unit_test(test_compression_piece_is_only_for_its_term_and_range),
        cmocka_unit_test(test_compression_damaged_message_is_dropped),
        cmocka_unit_test(test_compression_follower_stores_the_piece_as_it_is),
        cmocka_unit_test(test_compression_piece_of_other_bytes_is_not_stored),
        cmocka_unit_test(test_compression_waiting_pieces_share_a_frame),
        cmocka_unit_test(test_compression_runs_once_for_log_and_links),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
