/* Snapshots between two real replicas: a leader (node 1) that has released its
 * log, and an empty or lagging follower (node 3). The test plays node 2. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "util/block.h"
#include "tests/lib/harness.h"
#include "node/snapshots/private.h"

static struct harness a; /* leader */
static struct harness b; /* follower */

enum { N_KEYS = 300 };

/* Deliver what `from` has sent to `to`, except what `drop` refuses. */
static size_t deliver(struct harness *from, struct harness *to,
                      bool (*drop)(const struct wire_message *m))
{
    size_t n = 0;
    size_t n_sent = from->n_sent;
    for (size_t i = 0; i < n_sent; i++) {
        struct harness_sent *sent = &from->sent[i];
        if (sent->to == to->options.id && (drop == NULL || !drop(&sent->m))) {
            replica_receive(to->r, from->options.id, sent->block,
                            block_size(sent->block));
            n++;
        }
    }
    harness_clear_sent(from);
    return n;
}

/* Node 2 has all that the leader has. */
static void ack_by_2(void)
{
    harness_ack(&a, 2, replica_term(a.r), raftlog_last_index(a.r->log));
}

/* Time passes, and the leader has something to send. */
static void begin_turn(void)
{
    a.now_ms += 10;
    b.now_ms += 10;
    harness_settle(&a);
    ack_by_2();
}

/* The follower hears it and answers. */
static void end_turn(bool (*drop)(const struct wire_message *m))
{
    deliver(&a, &b, drop);
    harness_settle(&b);
    deliver(&b, &a, drop);
}

static void exchange(int turns, bool (*drop)(const struct wire_message *m))
{
    for (int i = 0; i < turns && !a.fatal && !b.fatal; i++) {
        begin_turn();
        end_turn(drop);
    }
}

static bool same_state(void)
{
    struct checksum128 x = store_hash(machine_store(replica_machine(a.r)));
    struct checksum128 y = store_hash(machine_store(replica_machine(b.r)));
    return x.low == y.low && x.high == y.high;
}

static void write_keys(unsigned first, unsigned n)
{
    for (unsigned i = first; i < first + n; i++) {
        char key[32];
        char value[400];
        snprintf(key, sizeof key, "key%06u", i);
        memset(value, 'a' + (int)(i % 26), sizeof value - 1);
        value[sizeof value - 1] = '\0';
        harness_propose(&a, key, value);
        if (i % 50 == 49) {
            harness_settle(&a);
            ack_by_2();
        }
    }
    harness_settle(&a);
    ack_by_2();
    harness_settle(&a);
}

/* A leader with a snapshot and no log below it, and an empty follower. */
static void setup(void)
{
    harness_open(&a, 1, 3);
    a.r->options.snapshots.trailing_entries = 1;
    a.r->options.snapshots.bounds_trailing = false;
    harness_lead(&a);
    replica_peer(a.r, 3, false); /* not there: no log is kept for it */
    write_keys(0, N_KEYS);
    harness_snapshot(&a);
    assert_int_equal(harness_status(&a).snapshot_index,
                     harness_status(&a).applied_index);
    replica_peer(a.r, 3, true);
    harness_open(&b, 3, 3);
    b.now_ms = a.now_ms;
    harness_connect_all(&b);
    harness_clear_sent(&a);
    harness_clear_sent(&b);
}

static void teardown(void)
{
    harness_close(&a);
    harness_close(&b);
}

static void test_snapshots_empty_follower_installs_and_follows(void **state)
{
    (void)state;
    setup();
    exchange(60, NULL);
    assert_int_equal(harness_status(&b).snapshot_index,
                     harness_status(&a).snapshot_index);
    assert_int_equal(b.installed_index, harness_status(&a).snapshot_index);
    assert_true(same_state());
    write_keys(N_KEYS, 20);
    exchange(30, NULL);
    assert_int_equal(harness_status(&b).applied_index,
                     harness_status(&a).applied_index);
    assert_true(same_state());
    assert_int_equal(store_count(machine_store(replica_machine(b.r))),
                     N_KEYS + 20);
    teardown();
}

static unsigned n_reads_done;

static void on_read(void *ctx, int status, uint64_t clock_ms)
{
    (void)ctx;
    (void)clock_ms;
    if (status == 0) {
        assert_int_equal(b.installed_index, harness_status(&a).snapshot_index);
        n_reads_done++;
    }
}

/* The service must refuse reads that precede writes in the new state. */
static void test_snapshots_install_is_reported_before_reads_run(void **state)
{
    (void)state;
    setup();
    for (unsigned i = 0; i < 60 && b.installed_index == 0; i++) {
        assert_int_equal(replica_read(b.r, false, on_read, NULL), 0);
        exchange(1, NULL);
    }
    assert_true(n_reads_done > 0);
    teardown();
}

static void test_snapshots_installed_one_survives_restart(void **state)
{
    struct checksum128 before;
    struct checksum128 after;
    (void)state;
    setup();
    exchange(60, NULL);
    before = store_hash(machine_store(replica_machine(a.r)));
    harness_reopen(&b);
    after = store_hash(machine_store(replica_machine(b.r)));
    assert_int_equal(harness_status(&b).applied_index,
                     harness_status(&a).snapshot_index);
    assert_true(before.low == after.low && before.high == after.high);
    teardown();
}

static unsigned n_seen;

static bool drop_every_third_chunk(const struct wire_message *m)
{
    return m->type == WIRE_SNAPSHOT_CHUNK && n_seen++ % 3 == 0;
}

static void test_snapshots_lost_chunks_are_requested_again(void **state)
{
    (void)state;
    setup();
    n_seen = 0;
    exchange(800, drop_every_third_chunk);
    assert_true(n_seen > 1);
    assert_int_equal(harness_status(&b).snapshot_index,
                     harness_status(&a).snapshot_index);
    assert_true(same_state());
    teardown();
}

static void
test_snapshots_offer_to_a_fetching_peer_is_not_repeated(void **state)
{
    size_t n = 0;
    (void)state;
    setup();
    /* The follower rejects each heartbeat until it has the snapshot, and each
     * time libraft requests another offer. */
    b.jobs_deferred = true;
    for (int i = 0; i < 30; i++) {
        begin_turn();
        n += harness_count(&a, 3, WIRE_INSTALL_SNAPSHOT);
        end_turn(NULL);
    }
    assert_int_equal(n, 1);
    b.jobs_deferred = false;
    teardown();
}

static bool is_offer(const struct wire_message *m)
{
    return m->type == WIRE_INSTALL_SNAPSHOT;
}

/* The first offer to node 3 that waits to be delivered, or NULL. Given. */
static void *copy_offer(void)
{
    for (size_t i = 0; i < a.n_sent; i++) {
        if (a.sent[i].to == 3 && is_offer(&a.sent[i].m)) {
            return block_ref(a.sent[i].block);
        }
    }
    return NULL;
}

/* Until the follower fetches, or, with one of its jobs run at a time, is caught
 * in the middle of an install. Its jobs stay deferred. Returns the leader's
 * offer if it is asked for. */
static void exchange_until(bool installing, void **offer)
{
    void *first = NULL;
    b.jobs_deferred = true;
    for (int i = 0; i < 100 && (installing ? !b.r->install.active
                                           : !harness_status(&b).installing);
         i++) {
        begin_turn();
        if (first == NULL) {
            first = copy_offer();
        }
        deliver(&a, &b, NULL);
        harness_settle(&b);
        if (installing && !b.r->install.active) {
            harness_run_jobs(&b);
        }
        deliver(&b, &a, NULL);
    }
    assert_true(b.r->install.active == installing);
    assert_true(harness_status(&b).installing);
    assert_non_null(first);
    if (offer != NULL) {
        *offer = first;
    } else {
        block_unref(first);
    }
}

static void test_snapshots_offer_while_installing_is_ignored(void **state)
{
    void *offer;
    (void)state;
    setup();
    exchange_until(true, &offer);
    replica_receive(b.r, 1, offer, block_size(offer));
    assert_false(b.fatal);
    assert_true(b.r->install.active);
    block_unref(offer);
    b.jobs_deferred = false;
    exchange(20, NULL);
    assert_true(same_state());
    teardown();
}

/* Crash after the chain was adopted, before the log was reset. */
static void test_snapshots_crash_before_the_log_reset_is_repaired(void **state)
{
    struct deferred_job install;
    (void)state;
    setup();
    /* Give the follower a log of its own that the snapshot overtakes. */
    harness_append(&b, 2, 1, 1, 1, 1, "cc", 1, 3);
    harness_settle(&b);
    assert_int_equal(raftlog_last_index(b.r->log), 3);
    exchange_until(true, NULL);
    assert_int_equal(b.jobs.n, 1);
    install = job_list_take(&b.jobs, 0);
    install.work(install.arg); /* adopts ... */
    replica_abandon(b.r);      /* ... and the process dies */
    install.done(install.arg);
    b.jobs_deferred = false;
    harness_clear_sent(&b);
    b.options.data_dir = b.dir.path;
    harness_restart(&b);
    assert_int_equal(harness_status(&b).applied_index,
                     harness_status(&a).snapshot_index);
    assert_int_equal(raftlog_last_index(b.r->log),
                     harness_status(&a).snapshot_index);
    assert_true(same_state());
    teardown();
}

/* A fetch is in progress, and no thread has taken the leader's job of it yet.
 */
static void test_snapshots_close_during_a_transfer_frees_memory(void **state)
{
    (void)state;
    setup();
    exchange_until(false, NULL);
    a.jobs_deferred = true;
    for (int i = 0; i < 100 && a.jobs.n == 0; i++) {
        harness_run_jobs(&b);
        harness_settle(&b);
        deliver(&b, &a, NULL);
        begin_turn();
        deliver(&a, &b, NULL);
    }
    assert_true(harness_status(&b).installing);
    assert_true(a.jobs.n > 0);
    teardown(); /* the address sanitizer looks for other leaks */
    assert_int_equal(block_bytes_in_use(), 0);
}

static void test_snapshots_second_one_is_rejected(void **state)
{
    (void)state;
    harness_open(&a, 1, 3);
    harness_lead(&a);
    write_keys(0, 10);
    a.jobs_deferred = true;
    assert_int_equal(replica_snapshot(a.r), 0);
    assert_int_equal(replica_snapshot(a.r), ERR_BUSY);
    a.jobs_deferred = false;
    harness_settle(&a);
    assert_int_equal(replica_snapshot(a.r), ERR_AGAIN);
    harness_close(&a);
}

/* ---- how a fetch ends ---- */

static void test_snapshots_backlog_while_installing_does_not_spin(void **state)
{
    (void)state;
    setup();
    exchange_until(true, NULL);
    /* As if there had been more to apply than fits into one turn. */
    b.r->apply.more = true;
    harness_iterate(&b);
    assert_true(replica_deadline_ms(b.r) > b.now_ms);
    b.jobs_deferred = false;
    exchange(20, NULL);
    assert_true(same_state());
    teardown();
}

/* The leader's next snapshot releases the log below it. */
static void snapshot_releases_log(void)
{
    harness_snapshot(&a);
    assert_int_equal(raftlog_first_index(a.r->log),
                     harness_status(&a).snapshot_index);
}

/* With few trailing entries, a follower that has just installed a snapshot
 * would need the next one, for as long as there are writes. */
static void test_snapshots_log_for_an_installing_peer_is_retained(void **state)
{
    uint64_t first;
    (void)state;
    setup();
    first = harness_status(&a).snapshot_index;
    exchange_until(true, NULL);
    write_keys(N_KEYS, 200);
    harness_snapshot(&a);
    assert_true(harness_status(&a).snapshot_index > first + 200 - 10);
    assert_true(raftlog_first_index(a.r->log) <= first + 1);
    b.jobs_deferred = false;
    exchange(60, NULL);
    assert_int_equal(b.installed_index, first);
    assert_int_equal(harness_status(&b).applied_index,
                     harness_status(&a).applied_index);
    assert_true(same_state());
    /* It has caught up: the next snapshot releases the log. */
    write_keys(N_KEYS + 200, 50);
    exchange(10, NULL);
    snapshot_releases_log();
    teardown();
}

static void test_snapshots_log_for_a_disconnected_peer_is_released(void **state)
{
    (void)state;
    setup();
    exchange_until(true, NULL);
    replica_peer(a.r, 3, false);
    write_keys(N_KEYS, 200);
    snapshot_releases_log();
    teardown();
}

static void test_snapshots_log_above_the_limit_is_released(void **state)
{
    (void)state;
    setup();
    exchange_until(true, NULL);
    a.r->options.snapshots.snapshot_log_bytes = 10000;
    write_keys(N_KEYS, 200);
    snapshot_releases_log();
    teardown();
}

static void test_snapshots_fetch_ends_when_the_log_has_caught_up(void **state)
{
    char kinds[401];
    uint64_t wanted;
    (void)state;
    setup();
    wanted = harness_status(&a).snapshot_index;
    exchange_until(false, NULL);
    b.jobs_deferred = false;
    /* The sender dies; the next leader has the whole log. */
    memset(kinds, 'c', sizeof kinds - 1);
    kinds[sizeof kinds - 1] = '\0';
    harness_append(&b, 2, 9, 1, 1, wanted + 10, kinds, 9, 3);
    harness_settle(&b);
    assert_true(b.r->apply.commit > wanted);
    harness_advance(&b, 200);
    assert_false(harness_status(&b).installing);
    harness_snapshot(&b);
    teardown();
}

/* libraft decides by the message, so it must describe the files. */
static void test_snapshots_offer_unlike_its_manifest_is_rejected(void **state)
{
    /* After the type: term, last index, last term, index of configuration. */
    static const size_t at[] = {9, 17, 25};
    static const uint8_t flip[] = {1, 3, 2}; /* still possible values */
    uint64_t refused = 0;
    (void)state;
    setup();
    write_keys(N_KEYS, 10);
    harness_snapshot(&a);
    for (int i = 0; i < 100 && refused == 0; i++) {
        begin_turn();
        for (size_t j = 0; j < a.n_sent && refused == 0; j++) {
            uint8_t *offer = a.sent[j].block;
            if (a.sent[j].to != 3 || !is_offer(&a.sent[j].m)) {
                continue;
            }
            for (size_t k = 0; k < sizeof at / sizeof at[0]; k++) {
                offer[at[k]] ^= flip[k];
                replica_receive(b.r, 1, offer, block_size(offer));
                assert_false(harness_status(&b).installing);
                offer[at[k]] ^= flip[k];
            }
            refused = harness_status(&b).n_dropped_frames;
        }
        end_turn(refused > 0 ? is_offer : NULL);
    }
    assert_int_equal(refused, sizeof at / sizeof at[0]);
    teardown();
}

/* Node 3 rejects what it has not got yet; how many offers that brings. */
static size_t reject_heartbeat(void)
{
    size_t n;
    harness_reject(&a, 3, replica_term(a.r), harness_status(&a).snapshot_index,
                   0);
    ack_by_2();
    harness_advance(&a, 100);
    n = harness_count(&a, 3, WIRE_INSTALL_SNAPSHOT);
    harness_clear_sent(&a);
    return n;
}

/* libraft requests an offer with every rejected heartbeat, for as long as the
 * transfer lasts. */
static void
test_snapshots_offers_during_a_long_transfer_are_ignored(void **state)
{
    struct wire_message fetch = harness_message(WIRE_SNAPSHOT_FETCH);
    size_t n = 0;
    (void)state;
    setup();
    memcpy(fetch.as.snapshot.range.id,
           replica_snapshots(a.r)->chain.files[0].id, SNAPSHOT_ID_SIZE);
    fetch.as.snapshot.range.size = 1;
    for (int i = 0; i < 30; i++) {
        harness_receive(&a, 3, &fetch); /* it goes on */
        n += reject_heartbeat();
    }
    assert_true(n <= 1);
    /* It fetches no more: offered again. */
    for (int i = 0; i < 60 && n <= 1; i++) {
        n += reject_heartbeat();
    }
    assert_true(n > 1);
    teardown();
}

/* The commit index of libraft is ahead of the state. */
static void test_snapshots_commit_waits_for_the_installation(void **state)
{
    uint64_t to;
    (void)state;
    setup();
    to = harness_status(&a).snapshot_index;
    exchange_until(true, NULL);
    harness_append(&b, 1, replica_term(a.r), to, replica_term(a.r), to, "", 1,
                   3);
    assert_int_equal(raft_commit_index(&b.r->raft), to);
    assert_true(b.r->apply.commit < to);
    assert_true(harness_status(&b).applied_index < to);
    b.jobs_deferred = false;
    exchange(20, NULL);
    assert_true(b.r->apply.commit >= to);
    assert_true(same_state());
    teardown();
}

/* B14: libraft would leak memory. */
static void test_snapshots_old_offer_while_installing_is_ignored(void **state)
{
    void *offer;
    uint8_t *bytes;
    (void)state;
    setup();
    exchange_until(true, &offer);
    /* An offer of what it has: entry 1 of term 1. */
    bytes = offer;
    memset(bytes + 9, 0, 24);
    bytes[9] = bytes[17] = bytes[25] = 1;
    replica_receive(b.r, 1, offer, block_size(offer));
    assert_int_equal(harness_count(&b, 1, WIRE_APPEND_ENTRIES_RESULT), 0);
    block_unref(offer);
    b.jobs_deferred = false;
    exchange(20, NULL);
    assert_true(same_state());
    teardown(); /* the address sanitizer looks for leaks */
    assert_int_equal(block_bytes_in_use(), 0);
}

/* B25: the sender may lead the later term too, and would count the answer. */
static void test_snapshots_offer_of_an_earlier_term_gets_no_answer(void **state)
{
    void *offer;
    (void)state;
    setup();
    exchange_until(false, &offer);
    b.jobs_deferred = false;
    exchange(20, NULL);
    assert_true(same_state());
    replica_receive(b.r, 1, offer, block_size(offer));
    assert_int_equal(harness_count(&b, 1, WIRE_APPEND_ENTRIES_RESULT), 1);
    voting_enter_term(b.r, replica_term(b.r) + 1, 2);
    harness_settle(&b);
    harness_clear_sent(&b);
    replica_receive(b.r, 1, offer, block_size(offer));
    harness_settle(&b);
    assert_int_equal(harness_count(&b, 1, WIRE_APPEND_ENTRIES_RESULT), 0);
    block_unref(offer);
    teardown();
}

/* ---- when to take one ---- */

static void test_snapshots_log_before_a_restart_counts(void **state)
{
    (void)state;
    harness_open(&a, 1, 3);
    a.options.snapshots.snapshot_log_bytes = 200 * 1000;
    harness_reopen(&a);
    harness_lead(&a);
    write_keys(0, 300); /* of 400 bytes */
    harness_advance(&a, 200);
    assert_int_equal(harness_status(&a).snapshot_index, 0);
    harness_reopen(&a);
    harness_lead(&a);
    write_keys(0, 250);
    harness_advance(&a, 200);
    assert_true(harness_status(&a).snapshot_index > 0);
    harness_close(&a);
}

/* Otherwise the log could fill the disk, and no snapshot could release it. */
static void test_snapshots_space_for_the_next_one_is_reserved(void **state)
{
    (void)state;
    harness_open(&a, 1, 3);
    assert_true(harness_compaction(&a).reserve_bytes > 0);
    harness_close(&a);
}

/* ---- the log below a snapshot ---- */

/* A log can hold more entries than libraft is given at a start. */
static void test_snapshots_start_loads_only_the_newest_entries(void **state)
{
    struct replica_status st;
    (void)state;
    harness_open(&a, 1, 1);
    harness_advance(&a, 10);
    write_keys(0, 100);
    harness_snapshot(&a);
    a.options.loaded_entries_max = 20;
    harness_reopen(&a);
    harness_advance(&a, 10);
    st = harness_status(&a);
    assert_int_equal(a.r->raft.trail.offset, st.snapshot_index - 20);
    assert_int_equal(raftlog_first_index(a.r->log), 1);
    write_keys(0, 1);
    st = harness_status(&a);
    assert_int_equal(st.applied_index, st.last_index);
    harness_close(&a);
}

/* Write enough for several segments, and take a snapshot. */
static uint64_t snapshot_large_log(void)
{
    static char value[10001];
    memset(value, 'v', sizeof value - 1);
    for (unsigned i = 0; i < 900; i++) {
        harness_propose(&a, "k", value);
        if (i % 32 == 31) {
            harness_settle(&a);
            ack_by_2();
        }
        harness_clear_sent(&a);
    }
    harness_settle(&a);
    ack_by_2();
    harness_settle(&a);
    harness_snapshot(&a);
    return harness_status(&a).snapshot_index;
}

/* libraft does not know that retention released entries, and would request them
 * from the log forever. */
static void test_snapshots_offer_replaces_released_entries(void **st)
{
    const struct wire_message *offer;
    const struct wire_message *heartbeat;
    uint64_t snapshot;
    (void)st;
    harness_open(&a, 1, 3);
    a.r->options.snapshots.trailing_entries = 1;
    a.r->options.snapshots.bounds_trailing = false;
    a.r->options.snapshots.log_retention_ms = 3600 * 1000;
    harness_lead(&a);
    replica_peer(a.r, 3, false);
    snapshot = snapshot_large_log();
    assert_true(snapshot > 800);
    assert_true(a.r->raft.trail.offset < 100);
    a.r->options.snapshots.log_retention_ms = 0;
    for (unsigned i = 0; i < 10; i++) {
        harness_advance(&a, 20);
        ack_by_2();
    }
    assert_true(raftlog_first_index(a.r->log) > 800);
    assert_true(a.r->raft.trail.offset < 100);
    /* Node 3 has only the first configuration. */
    harness_clear_sent(&a);
    replica_peer(a.r, 3, true);
    for (unsigned i = 0; i < 20; i++) {
        harness_reject(&a, 3, replica_term(a.r), snapshot, 1);
        ack_by_2();
        harness_advance(&a, 50);
    }
    offer = harness_last(&a, 3, WIRE_INSTALL_SNAPSHOT);
    assert_non_null(offer);
    assert_int_equal(offer->as.raft.install_snapshot.last_index, snapshot);
    assert_null(harness_last(&a, 2, WIRE_INSTALL_SNAPSHOT));
    /* It still gets heartbeats, and its answers cause no further messages. */
    assert_true(harness_count(&a, 3, WIRE_APPEND_ENTRIES) >= 20);
    harness_clear_sent(&a);
    for (unsigned i = 0; i < 100; i++) {
        harness_ack(&a, 3, replica_term(a.r), 1);
    }
    harness_settle(&a);
    assert_true(harness_count(&a, 3, WIRE_APPEND_ENTRIES) < 3);
    harness_reject(&a, 3, replica_term(a.r), snapshot, 1);
    harness_settle(&a);
    heartbeat = harness_last(&a, 3, WIRE_APPEND_ENTRIES);
    assert_non_null(heartbeat);
    assert_int_equal(heartbeat->as.raft.append_entries.n_entries, 0);
    assert_int_equal(heartbeat->as.raft.append_entries.prev_log_index, 1);
    harness_close(&a);
}

static void exchange_until_loading(void)
{
    exchange_until(true, NULL);
    job_list_run(&b.jobs, 0);
    assert_true(replica_is_loading(b.r));
}

static void test_snapshots_users_stay_while_one_is_loaded(void **state)
{
    struct bytes name = bytes_of("default");
    (void)state;
    setup();
    assert_int_equal(store_set(machine_store(b.r->machine), STORE_USERS, name,
                               bytes_of("off"), 0, 0),
                     0);
    exchange_until_loading();
    assert_non_null(machine_find_user(b.r->machine, name));
    assert_false(machine_is_committed(replica_machine(b.r))); /* reads wait */
    teardown();
}

/* Node 3 reports whether it loads its data. Returns the offers that follow. */
static size_t offers_after_report(bool is_loading)
{
    struct wire_message m = harness_message(WIRE_FITNESS);
    uint8_t flags = is_loading ? 8 : 0;

    m.from = 3;
    m.as.fitness.links = (struct bytes){&flags, 1};
    harness_clear_sent(&a);
    diagnosis_received(a.r, &m);
    return harness_count(&a, 3, WIRE_INSTALL_SNAPSHOT);
}

static void test_snapshots_offer_is_repeated_after_a_start(void **state)
{
    (void)state;
    setup();
    assert_int_equal(offers_after_report(true), 0);
    assert_int_equal(offers_after_report(false), 0); /* none was ignored */
    snapshots_offer(a.r->snapshots, 3, replica_term(a.r));
    assert_int_equal(offers_after_report(true), 0);
    assert_int_equal(offers_after_report(false), 1);
    assert_int_equal(offers_after_report(false), 0);
    teardown();
}

static void test_snapshots_restarted_follower_gets_heartbeats(void **state)
{
    (void)state;
    setup();
    exchange(60, NULL);
    replica_peer(a.r, 3, false);
    write_keys(N_KEYS, N_KEYS);
    harness_snapshot(&a); /* releases the last entry that it has confirmed */
    harness_reopen(&b);
    harness_connect_all(&b);
    harness_clear_sent(&a);
    replica_peer(a.r, 3, true);
    replication_heartbeat(a.r);
    end_turn(NULL);
    assert_int_equal(replica_leader(b.r), 1);
    exchange(60, NULL);
    assert_true(same_state());
    teardown();
}

static void test_snapshots_proposal_while_loading_is_rejected(void **state)
{
    struct raftlog_entry set;
    (void)state;
    setup();
    assert_int_equal(raftlog_get(a.r->log, raftlog_last_index(a.r->log), &set),
                     0);
    b.leader->options.memory_max =
        store_memory(machine_store(a.r->machine)) / 2;
    exchange_until_loading();
    harness_campaign(&b);
    harness_vote(&b, 2, replica_term(b.r) + 1, true);
    harness_settle(&b);
    harness_vote(&b, 2, replica_term(b.r), false);
    assert_int_equal(
        leader_propose(b.leader, replica_term(b.r), set.block, set.size),
        ERR_BUSY);
    harness_run_jobs(&b);
    harness_settle(&b);
    harness_ack(&b, 2, replica_term(b.r), raftlog_last_index(b.r->log));
    harness_settle(&b);
    assert_int_equal(
        leader_propose(b.leader, replica_term(b.r), set.block, set.size),
        ERR_MEMORY);
    teardown();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_snapshots_empty_follower_installs_and_follows),
        cmocka_unit_test(test_snapshots_install_is_reported_before_reads_run),
        cmocka_unit_test(test_snapshots_installed_one_survives_restart),
        cmocka_unit_test(test_snapshots_lost_chunks_are_requested_again),
        cmocka_unit_test(
            test_snapshots_offer_to_a_fetching_peer_is_not_repeated),
        cmocka_unit_test(test_snapshots_offer_while_installing_is_ignored),
        cmocka_unit_test(test_snapshots_crash_before_the_log_reset_is_repaired),
        cmocka_unit_test(test_snapshots_close_during_a_transfer_frees_memory),
        cmocka_unit_test(test_snapshots_second_one_is_rejected),
        cmocka_unit_test(
            test_snapshots_offer_of_an_earlier_term_gets_no_answer),
        cmocka_unit_test(test_snapshots_backlog_while_installing_does_not_spin),
        cmocka_unit_test(test_snapshots_log_for_an_installing_peer_is_retained),
        cmocka_unit_test(
            test_snapshots_log_for_a_disconnected_peer_is_released),
        cmocka_unit_test(test_snapshots_log_above_the_limit_is_released),
        cmocka_unit_test(test_snapshots_fetch_ends_when_the_log_has_caught_up),
        cmocka_unit_test(test_snapshots_offer_unlike_its_manifest_is_rejected),
        cmocka_unit_test(
            test_snapshots_offers_during_a_long_transfer_are_ignored),
        cmocka_unit_test(test_snapshots_commit_waits_for_the_installation),
        cmocka_unit_test(test_snapshots_old_offer_while_installing_is_ignored),
        cmocka_unit_test(test_snapshots_log_before_a_restart_counts),
        cmocka_unit_test(test_snapshots_space_for_the_next_one_is_reserved),
        cmocka_unit_test(test_snapshots_start_loads_only_the_newest_entries),
        cmocka_unit_test(test_snapshots_offer_replaces_released_entries),
        cmocka_unit_test(test_snapshots_users_stay_while_one_is_loaded),
        cmocka_unit_test(test_snapshots_offer_is_repeated_after_a_start),
        cmocka_unit_test(test_snapshots_restarted_follower_gets_heartbeats),
        cmocka_unit_test(test_snapshots_proposal_while_loading_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
