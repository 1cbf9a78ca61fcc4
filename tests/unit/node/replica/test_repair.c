/* Damaged files, one kind at a time: what is removed, what stays, and when the
 * node votes again. The simulator damages every sector of a node's files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "raftlog/internal.h"
#include "util/file.h"
#include "tests/lib/golden.h"
#include "tests/lib/harness.h"

static struct harness s;

enum { LEADER = 2, OTHER = 3 };

static struct node_io last_io;
static struct replica_events last_events;

static void stop_node(void)
{
    last_io = s.r->io;
    last_events = s.r->events;
    replica_close(s.r);
    harness_run_jobs(&s);
    harness_clear_sent(&s);
}

static void start(void)
{
    harness_restart(&s);
    harness_connect_all(&s);
    harness_settle(&s);
}

/* The test has damaged what cannot be repaired. */
static void expect_refused(const char *words)
{
    struct replica_options options = s.options;
    struct replica *r = NULL;
    struct err_info info;

    assert_int_equal(replica_open(&options, &last_io, &last_events, &r, &info),
                     ERR_CORRUPT);
    if (strstr(info.message, words) == NULL) {
        fail_msg("no '%s' in: %s", words, info.message);
    }
    harness_run_jobs(&s);
    leader_free(s.leader);
    temp_dir_remove(&s.dir);
}

struct found_name {
    const char *begin;
    char name[256];
};

static int find_name(void *ctx, const char *name)
{
    struct found_name *f = ctx;
    if (strncmp(name, f->begin, strlen(f->begin)) == 0) {
        snprintf(f->name, sizeof f->name, "%s", name);
    }
    return 0;
}

/* A file of a folder whose name begins like this; NULL: none. */
static const char *path_of(const char *folder, const char *begin)
{
    static char path[1024];
    static struct found_name f;
    const char *dir = temp_dir_path(&s.dir, folder);

    f = (struct found_name){.begin = begin};
    (void)file_list(dir, find_name, &f);
    snprintf(path, sizeof path, "%s/%s", dir, f.name);
    return f.name[0] != '\0' ? path : NULL;
}

static void flip(const char *path, uint64_t offset)
{
    struct file *f;
    uint8_t byte;
    size_t n;

    assert_non_null(path);
    assert_int_equal(file_open(path, FILE_WRITE, &f), 0);
    assert_int_equal(file_read_at(f, &byte, 1, offset, &n), 0);
    byte ^= 4;
    assert_int_equal(file_write_at(f, &byte, 1, offset), 0);
    file_close(f);
}

static void test_repair_damaged_log_suspends_voting(void **state)
{
    (void)state;
    harness_follow(&s, 9);
    stop_node();
    flip(path_of("log", "0"), 4096 + 20);
    start();
    assert_int_equal(raftlog_last_index(s.r->log), 0);
    assert_true(harness_status(&s).voting_suspended);
    assert_int_equal(replica_term(s.r), 3);
    assert_non_null(path_of("damaged", "0"));
    harness_close(&s);
}

/* A configuration can be missing, so the other voters are not known. */
static void test_repair_answers_of_all_voters_do_not_suffice(void **state)
{
    struct wire_message m = harness_message(WIRE_LOG_END_RESULT);
    (void)state;
    harness_follow(&s, 9);
    harness_snapshot(&s); /* it has the configuration */
    stop_node();
    flip(path_of("log", "0"), 4096 + 20);
    start();
    m.as.log_end.term = 3;
    m.as.log_end.last_index = 9;
    m.as.log_end.last_term = 2;
    harness_receive(&s, LEADER, &m);
    harness_receive(&s, OTHER, &m);
    assert_false(harness_gives_vote(&s, OTHER, 4, 9, 2, false));
    harness_close(&s);
}

/* Others whose voting is suspended need its answer in their term. */
static void test_repair_empty_log_is_reported_in_a_later_term(void **state)
{
    struct wire_message m = harness_message(WIRE_LOG_END_REQUEST);
    const struct wire_message *result;
    (void)state;
    harness_follow(&s, 9);
    stop_node();
    flip(path_of("log", "0"), 4096 + 20);
    start();
    m.as.log_end.term = 7;
    harness_receive(&s, OTHER, &m);
    harness_settle(&s);
    result = harness_last(&s, OTHER, WIRE_LOG_END_RESULT);
    assert_non_null(result);
    assert_int_equal(result->as.log_end.term, 7);
    assert_int_equal(result->as.log_end.last_index, 0);
    assert_false(harness_vote_result(&s, OTHER)->vote_granted);
    harness_close(&s);
}

static void test_repair_ends_with_an_entry_of_a_later_term(void **state)
{
    (void)state;
    harness_follow(&s, 9);
    harness_snapshot(&s);
    stop_node();
    flip(path_of("log", "0"), 4096 + 20);
    start();
    assert_int_equal(raftlog_last_index(s.r->log), 9); /* as in the snapshot */
    harness_append(&s, LEADER, 4, 9, 2, 9, "c", 2, 3);
    harness_settle(&s);
    assert_true(harness_status(&s).voting_suspended);
    stop_node();
    start();
    assert_true(harness_status(&s).voting_suspended);
    assert_non_null(path_of("damaged", "0"));
    harness_append(&s, LEADER, 4, 10, 2, 10, "b", 4, 3);
    harness_settle(&s);
    assert_false(harness_status(&s).voting_suspended);
    assert_null(path_of("damaged", "0"));
    harness_close(&s);
}

/* The log reaches back to the first entry: nothing is missing. */
static void test_repair_damaged_snapshot_is_replaced_by_the_log(void **state)
{
    struct checksum128 before, after;
    (void)state;
    harness_follow(&s, 9);
    harness_snapshot(&s);
    before = store_hash(machine_store(s.r->machine));
    stop_node();
    flip(path_of("snapshots", "base-"), 150);
    start();
    assert_false(harness_status(&s).voting_suspended);
    assert_int_equal(raftlog_last_index(s.r->log), 9);
    harness_append(&s, LEADER, 2, 9, 2, 9, "", 2, 3);
    harness_settle(&s);
    after = store_hash(machine_store(s.r->machine));
    assert_true(before.low == after.low && before.high == after.high);
    harness_close(&s);
}

/* The log begins after the damaged delta, but the base is valid. */
static void test_repair_damaged_delta_keeps_the_base(void **state)
{
    (void)state;
    harness_follow(&s, 5);
    harness_snapshot(&s);
    harness_append(&s, LEADER, 2, 5, 2, 9, "cccc", 2, 3);
    harness_settle(&s);
    harness_snapshot(&s);
    assert_int_equal(raftlog_reset(s.r->log, 9, 2), 0);
    stop_node();
    flip(path_of("snapshots", "delta-"), 150);
    start();
    assert_int_equal(harness_status(&s).applied_index, 5);
    assert_int_equal(raftlog_last_index(s.r->log), 5);
    assert_true(harness_status(&s).voting_suspended);
    assert_non_null(path_of("damaged", "delta-"));
    assert_non_null(path_of("snapshots", "base-"));
    harness_close(&s);
}

static void test_repair_log_without_its_snapshot_is_discarded(void **state)
{
    (void)state;
    harness_follow(&s, 9);
    /* The log behind an installed snapshot; but there is none. */
    assert_int_equal(raftlog_reset(s.r->log, 20, 2), 0);
    stop_node();
    start();
    assert_int_equal(raftlog_last_index(s.r->log), 0);
    assert_true(harness_status(&s).voting_suspended);
    harness_close(&s);
}

static void test_repair_without_a_manifest_keeps_the_snapshots(void **state)
{
    (void)state;
    harness_follow(&s, 9);
    harness_snapshot(&s);
    assert_int_equal(raftlog_reset(s.r->log, 9, 2), 0);
    stop_node();
    assert_int_equal(file_unlink(path_of("snapshots", "MANIFEST")), 0);
    start();
    assert_true(harness_status(&s).voting_suspended);
    assert_non_null(path_of("damaged", "base-"));
    harness_close(&s);
}

static void test_repair_damaged_votes_are_refused(void **state)
{
    (void)state;
    harness_follow(&s, 9);
    stop_node();
    flip(path_of("log", "0"), 4096 + 20);
    flip(temp_dir_path(&s.dir, "hardstate.0"), 50);
    flip(temp_dir_path(&s.dir, "hardstate.1"), 50);
    expect_refused("are both damaged or missing");
}

static void test_repair_of_the_only_voter_is_refused(void **state)
{
    (void)state;
    harness_open(&s, 1, 1);
    harness_advance(&s, 1000);
    harness_propose(&s, "a", "b");
    harness_settle(&s);
    stop_node();
    flip(path_of("log", "0"), 4096 + 20);
    expect_refused("was durable");
}

/* A majority was restored from older copies: the leader's log is shorter, and
 * continues otherwise. */
static void test_repair_contradicted_node_takes_the_leaders_data(void **state)
{
    (void)state;
    harness_follow(&s, 9);
    harness_snapshot(&s);
    harness_append(&s, LEADER, 5, 4, 2, 5, "b", 5, 3);
    harness_settle(&s);
    assert_true(s.fatal);
    assert_non_null(strstr(s.fatal_message, "contradicts"));
    replica_abandon(s.r);
    harness_run_jobs(&s);
    harness_clear_sent(&s);
    s.fatal = false;
    start();
    assert_int_equal(harness_status(&s).applied_index, 0);
    assert_true(harness_status(&s).voting_suspended);
    assert_non_null(path_of("contradicted", "base-"));
    assert_non_null(path_of("contradicted", "0"));
    harness_append(&s, LEADER, 6, 0, 0, 2, "C", 1, 3);
    harness_append(&s, LEADER, 6, 1, 1, 2, "b", 6, 3);
    harness_settle(&s);
    assert_false(harness_status(&s).voting_suspended);
    assert_non_null(path_of("contradicted", "base-"));
    harness_reopen(&s); /* once */
    assert_int_equal(raftlog_last_index(s.r->log), 2);
    harness_close(&s);
}

static void test_repair_contradiction_without_entries_is_found(void **state)
{
    (void)state;
    harness_follow(&s, 9);
    harness_append(&s, OTHER, 3, 5, 3, 5, "", 3, 3);
    assert_non_null(strstr(s.fatal_message, "contradicts"));
    harness_close(&s);
}

/* ---- parts from before a repair ---- */

static void shell(const char *command)
{
    char line[2048];
    snprintf(line, sizeof line, "cd '%s' && %s", s.dir.path, command);
    assert_int_equal(system(line), 0);
}

static void save_parts(void)
{
    shell("mkdir old && cp -a log snapshots hardstate.? old");
}

static void lose_log(void)
{
    stop_node();
    save_parts();
    shell("rm -r log");
}

static void lose_snapshot(void)
{
    assert_int_equal(raftlog_reset(s.r->log, 9, 2), 0);
    stop_node();
    save_parts();
    shell("rm snapshots/base-*");
}

static void be_contradicted(void)
{
    harness_append(&s, LEADER, 5, 4, 2, 5, "b", 5, 3);
    harness_settle(&s);
    assert_true(s.fatal);
    replica_abandon(s.r);
    harness_run_jobs(&s);
    harness_clear_sent(&s);
    s.fatal = false;
    save_parts();
}

/* The node repairs itself, acknowledges an entry of term 6, and votes again. */
static void repair_and_acknowledge(void (*accident)(void))
{
    harness_follow(&s, 9);
    harness_snapshot(&s);
    accident();
    start();
    assert_true(harness_status(&s).voting_suspended);
    if (raftlog_last_index(s.r->log) == 0) {
        harness_append(&s, LEADER, 6, 0, 0, 2, "C", 1, 3);
        harness_append(&s, LEADER, 6, 1, 1, 2, "b", 6, 3);
    } else {
        harness_append(&s, LEADER, 6, 9, 2, 10, "b", 6, 3);
    }
    harness_settle(&s);
    assert_false(harness_status(&s).voting_suspended);
    stop_node();
}

/* A candidate with the log from before the repair lacks that entry. */
static void test_repair_earlier_parts_give_no_vote(void **state)
{
    static void (*const accidents[])(void) = {lose_log, lose_snapshot,
                                              be_contradicted};
    static const char *const returns[] = {
        "rm -r log && mv old/log .",
        "cp -a old/log .",
        "rm -r snapshots && mv old/snapshots .",
        "cp -a old/snapshots .",
        "rm -r log snapshots && mv old/log old/snapshots .",
        "mv old/hardstate.0 .",
        "mv old/hardstate.1 ."};
    (void)state;
    for (size_t i = 0; i < sizeof accidents / sizeof *accidents; i++) {
        for (size_t k = 0; k < sizeof returns / sizeof *returns; k++) {
            repair_and_acknowledge(accidents[i]);
            shell(returns[k]);
            start();
            harness_request_vote(&s, OTHER, 9, 9, 2, false);
            harness_settle(&s); /* with an empty log, it does not answer */
            if (harness_count(&s, OTHER, WIRE_REQUEST_VOTE_RESULT) > 0 &&
                harness_vote_result(&s, OTHER)->vote_granted) {
                fail_msg("accident %zu, then '%s'", i, returns[k]);
            }
            harness_close(&s);
        }
        repair_and_acknowledge(accidents[i]);
        start(); /* the control: nothing returns, and the candidate has all */
        assert_true(harness_gives_vote(&s, OTHER, 9, 10, 6, false));
        stop_node();
        shell("mv old/hardstate.? .");
        expect_refused("older than the log");
    }
}

/* The only voter, with a snapshot from before it promoted nodes 2 and 3. */
static void grow_and_damage(void)
{
    struct err_info info;
    harness_open(&s, 1, 1);
    harness_settle(&s);
    harness_propose(&s, "k", "v");
    harness_settle(&s);
    harness_snapshot(&s);
    for (unsigned step = 0; step < 4; step++) {
        uint64_t id = 2 + step / 2;
        replica_peer(s.r, id, true);
        assert_int_equal(step % 2 != 0 ? replica_member_promote(s.r, id, &info)
                         : id == 2 ? replica_member_add(s.r, 2, "b:1", &info)
                                   : replica_member_add(s.r, 3, "c:1", &info),
                         0);
        harness_settle(&s);
        for (uint64_t from = 2; from <= id; from++) {
            harness_ack(&s, from, replica_term(s.r),
                        raftlog_last_index(s.r->log));
        }
        harness_settle(&s);
    }
    stop_node();
    flip(path_of("log", "0"), 4096 + 20);
}

static void test_repair_after_growth_does_not_lead(void **state)
{
    (void)state;
    grow_and_damage();
    for (int i = 0; i < 2; i++) {
        start();
        assert_int_equal(replica_n_voters(s.r), 1);
        harness_advance(&s, 1000);
        assert_true(harness_status(&s).voting_suspended);
        assert_int_equal(harness_status(&s).n_elections_started, 0);
        assert_false(replica_is_leader(s.r));
        stop_node();
    }
    start();
    harness_close(&s);
}

static void test_repair_after_shrinking_is_refused(void **state)
{
    (void)state;
    harness_follow(&s, 9);
    harness_snapshot(&s);
    harness_append(&s, LEADER, 2, 9, 2, 10, "C", 2, 2);
    harness_settle(&s);
    stop_node();
    flip(path_of("log", "0"), 4096 + 20);
    expect_refused("Damaged files");
}

/* ---- with a deferred load ---- */

/* Opening the base does not read its first block. */
static void damage_records(void)
{
    const char *path = path_of("snapshots", "base-");
    void *data;
    size_t size;

    assert_int_equal(file_read_all(path, 4096, &data, &size), 0);
    free(data);
    flip(path, size / 2);
}

static void start_deferred(void)
{
    s.options.defers_load = s.jobs_deferred = true;
    start();
}

static void end_load(enum replica_start_stage expected)
{
    assert_int_equal(replica_start_stage(s.r), REPLICA_STARTING);
    s.jobs_deferred = false;
    harness_run_jobs(&s);
    assert_int_equal(replica_start_stage(s.r), expected);
}

static void test_deferred_load_votes_but_campaigns_afterwards(void **state)
{
    struct wire_message m = harness_message(WIRE_TIMEOUT_NOW);
    (void)state;
    harness_follow(&s, 9);
    harness_snapshot(&s);
    stop_node();
    start_deferred();
    assert_false(harness_gives_vote(&s, OTHER, 3, 8, 2, false));
    assert_true(harness_gives_vote(&s, LEADER, 4, 9, 2, false));
    harness_append(&s, LEADER, 4, 9, 2, 10, "c", 4, 3);
    harness_settle(&s);
    assert_int_equal(harness_append_result(&s, LEADER)->last_log_index, 10);
    m.as.raft.timeout_now = (struct raft_timeout_now){
        .term = 4, .last_log_index = 10, .last_log_term = 4};
    harness_receive(&s, LEADER, &m);
    harness_advance(&s, 2000);
    assert_int_equal(harness_count(&s, 0, WIRE_REQUEST_VOTE), 0);
    assert_int_equal(replica_applied(s.r), 0);
    harness_advance(&s, 500);
    assert_true(replica_diagnosis(s.r, s.options.id)->report.is_loading);
    assert_false(replica_diagnosis(s.r, s.options.id)->report.can_help);
    harness_clear_sent(&s);
    end_load(REPLICA_STARTED);
    assert_int_equal(harness_count(&s, LEADER, WIRE_FITNESS), 1);
    harness_advance(&s, s.options.election_timeout_ms / 4 + 10);
    assert_int_equal(replica_applied(s.r), 10);
    assert_int_not_equal(harness_count(&s, 0, WIRE_REQUEST_VOTE), 0);
    harness_close(&s);
}

/* It has voted and acknowledged entry 10 when it finds the damage. */
static void reopen_after_damage(bool has_whole_log)
{
    harness_follow(&s, 9);
    harness_snapshot(&s);
    assert_int_equal(has_whole_log ? 0 : raftlog_reset(s.r->log, 9, 2), 0);
    stop_node();
    damage_records();
    start_deferred();
    assert_true(harness_gives_vote(&s, LEADER, 4, 9, 2, false));
    harness_append(&s, LEADER, 4, 9, 2, 10, "c", 4, 3);
    harness_settle(&s);
    end_load(REPLICA_MUST_REOPEN);
    stop_node();
    s.options.defers_load = false;
    start();
}

static void test_deferred_damage_keeps_vote_and_entries(void **state)
{
    (void)state;
    reopen_after_damage(true);
    assert_int_equal(raftlog_last_index(s.r->log), 10);
    assert_false(harness_gives_vote(&s, OTHER, 4, 10, 4, false));
    assert_false(harness_gives_vote(&s, OTHER, 5, 9, 2, false));
    assert_true(harness_gives_vote(&s, OTHER, 6, 10, 4, false));
    harness_close(&s);
}

static void test_deferred_damage_without_the_log_suspends_voting(void **state)
{
    (void)state;
    reopen_after_damage(false);
    assert_int_equal(replica_term(s.r), 5);
    assert_true(harness_status(&s).voting_suspended);
    assert_non_null(path_of("damaged", "0"));
    harness_close(&s);
}

/* The log ends before the snapshot, and is the only valid copy. */
static void test_deferred_load_of_a_damaged_chain_resets_no_log(void **state)
{
    (void)state;
    harness_follow(&s, 9);
    harness_snapshot(&s);
    assert_int_equal(raftlog_reset(s.r->log, 0, 0), 0);
    stop_node();
    damage_records();
    start_deferred();
    assert_int_equal(replica_start_stage(s.r), REPLICA_STARTED);
    assert_int_equal(raftlog_last_index(s.r->log), 0);
    harness_close(&s);
}

static void test_deferred_load_waits_for_a_repair_of_the_log(void **state)
{
    (void)state;
    harness_follow(&s, 9);
    harness_snapshot(&s);
    stop_node();
    flip(path_of("log", "0"), 4096 + 20);
    for (int i = 0; i < 2; i++) {
        start_deferred();
        assert_int_equal(replica_applied(s.r), 9);
        assert_true(harness_status(&s).voting_suspended);
        stop_node();
    }
    start();
    harness_close(&s);
}

static void add_file(const char *name)
{
    assert_int_equal(file_replace(temp_dir_path(&s.dir, name), "x", 1), 0);
}

/* A crash has left a file of the previous chain, which a salvage could use. */
static void test_deferred_damage_saves_unnamed_snapshots(void **state)
{
    (void)state;
    harness_follow(&s, 9);
    harness_snapshot(&s);
    stop_node();
    damage_records();
    add_file("snapshots/delta-1-2-00000000.lz4");
    start_deferred();
    assert_non_null(path_of("damaged", "delta-1-2-00000000.lz4"));
    harness_close(&s);
}

/* Returns whether the file of an earlier repair is still there. */
static bool keeps_saved_file(bool is_damaged)
{
    bool is_kept;

    harness_follow(&s, 9);
    harness_snapshot(&s);
    stop_node();
    if (is_damaged) {
        damage_records();
    }
    assert_int_equal(file_make_dir_durable(temp_dir_path(&s.dir, "damaged")),
                     0);
    add_file("damaged/earlier");
    start_deferred();
    end_load(is_damaged ? REPLICA_MUST_REOPEN : REPLICA_STARTED);
    harness_run_jobs(&s);
    is_kept = path_of("damaged", "earlier") != NULL;
    harness_close(&s);
    return is_kept;
}

static void test_deferred_load_deletes_saved_files_if_it_succeeds(void **state)
{
    (void)state;
    assert_true(keeps_saved_file(true));
    assert_false(keeps_saved_file(false));
}

/* The copy of the members still has three voters. */
static void test_deferred_load_of_the_only_voter_comes_first(void **state)
{
    void *members;
    size_t size;
    (void)state;
    harness_follow(&s, 9);
    harness_snapshot(&s);
    assert_int_equal(
        file_read_all(path_of(".", "members"), 512, &members, &size), 0);
    harness_append(&s, LEADER, 2, 9, 2, 10, "C", 2, 1);
    harness_settle(&s);
    stop_node();
    assert_int_equal(file_replace(path_of(".", "members"), members, size), 0);
    free(members);
    start_deferred();
    assert_int_equal(replica_start_stage(s.r), REPLICA_STARTED);
    assert_true(replica_is_leader(s.r));
    harness_close(&s);
}

static void test_last_members_golden_file_is_version_1(void **state)
{
    uint8_t data[512];
    struct raft_configuration conf;
    uint64_t index;
    size_t size;
    const uint8_t *members = golden_read(__FILE__, "configuration-v1", &size);
    (void)state;
    assert_in_range(size, 1, sizeof data - LAST_MEMBERS_OVERHEAD);
    last_members_encode(7, members, size, data);
    size += LAST_MEMBERS_OVERHEAD;
    golden_check(__FILE__, "members-v1", data, size);
    assert_int_equal(last_members_decode(data, size, &index, &conf), 0);
    assert_int_equal(index, 7);
    raft_configuration_close(&conf);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_repair_damaged_log_suspends_voting),
        cmocka_unit_test(test_repair_answers_of_all_voters_do_not_suffice),
        cmocka_unit_test(test_repair_empty_log_is_reported_in_a_later_term),
        cmocka_unit_test(test_repair_ends_with_an_entry_of_a_later_term),
        cmocka_unit_test(test_repair_damaged_snapshot_is_replaced_by_the_log),
        cmocka_unit_test(test_repair_damaged_delta_keeps_the_base),
        cmocka_unit_test(test_repair_log_without_its_snapshot_is_discarded),
        cmocka_unit_test(test_repair_without_a_manifest_keeps_the_snapshots),
        cmocka_unit_test(test_repair_damaged_votes_are_refused),
        cmocka_unit_test(test_repair_earlier_parts_give_no_vote),
        cmocka_unit_test(test_repair_of_the_only_voter_is_refused),
        cmocka_unit_test(test_repair_after_growth_does_not_lead),
        cmocka_unit_test(test_repair_after_shrinking_is_refused),
        cmocka_unit_test(test_deferred_load_votes_but_campaigns_afterwards),
        cmocka_unit_test(test_deferred_damage_keeps_vote_and_entries),
        cmocka_unit_test(test_deferred_damage_without_the_log_suspends_voting),
        cmocka_unit_test(test_deferred_load_of_a_damaged_chain_resets_no_log),
        cmocka_unit_test(test_deferred_load_waits_for_a_repair_of_the_log),
        cmocka_unit_test(test_deferred_damage_saves_unnamed_snapshots),
        cmocka_unit_test(test_deferred_load_deletes_saved_files_if_it_succeeds),
        cmocka_unit_test(test_deferred_load_of_the_only_voter_comes_first),
        cmocka_unit_test(test_last_members_golden_file_is_version_1),
        cmocka_unit_test(test_repair_contradicted_node_takes_the_leaders_data),
        cmocka_unit_test(test_repair_contradiction_without_entries_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
