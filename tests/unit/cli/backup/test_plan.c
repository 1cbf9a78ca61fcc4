/* The choices of the planner, for catalogs that are written as text.
 *
 * A history is its cluster (a letter), the second at which it began, and words:
 *   +         it began after a rollback, and succeeds the history before it
 *   30^ D     its rank is second 30; it is doubtful
 *   5@20      a state at index 5, whose last write is of second 20
 *   5@20!     a damaged one; with ? one of another line of writes than the log
 *   /         the following states are of an older chain
 *   X         this chain has no manifest; 7X: its names go up to index 7
 *   6-9@30    a round with these entries, stored at second 30
 *   9=40      a mark: the log ends at index 9, and is complete until then */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/load/plan.h"

enum { MAX = 8, NOW_S = 1000 };

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define NEWEST {UINT64_MAX, UINT64_MAX, 0}
#define INDEX(i) {i, UINT64_MAX, 0}
#define TIME(s) {UINT64_MAX, UINT64_C(1000) * (s), 0}

static struct {
    struct catalog_chain chains[MAX];
    struct catalog_state states[MAX];
    struct log_dir_file files[MAX];
    struct log_position marks[MAX];
} parts[3];
static struct catalog_history histories[COUNT(parts)];
static struct catalog catalog = {.histories = histories};

static void add_state(struct catalog_history *h, uint64_t index, uint64_t ms,
                      char sign)
{
    struct catalog_chain *chain = &h->chains[h->n_chains - 1];
    size_t at = h->n_states++;
    for (; at > 0 && h->states[at - 1].index >= index; at--) {
        h->states[at] = h->states[at - 1];
    }
    h->states[at] = (struct catalog_state){
        index,
        h->n_chains - 1,
        chain->manifest.n_files,
        true,
        ms,
        .is_damaged = sign == '!',
        .lineage = sign == '?' ? LINEAGE_OTHER : LINEAGE_SAME};
    chain->manifest.files[chain->manifest.n_files++].to = index;
    chain->damage.code |= sign == '!' ? ERR_CORRUPT : 0;
    h->damage.code |= chain->damage.code;
}

static void add_word(struct catalog_history *h, const char *word)
{
    struct log_dir *log = &h->log;
    char *rest;
    uint64_t index = strtoull(word, &rest, 10);
    char kind = *rest;
    uint64_t second = strtoull(rest + (kind != 0), &rest, 10);
    if (kind == '+') {
        for (struct catalog_history *member = h - 1; member <= h; member++) {
            memset(member->name + 1, 'f', sizeof member->name - 2);
        }
    } else if (kind == '^') {
        h->rank_ms = index * 1000;
    } else if (kind == 'D') {
        h->is_doubtful = true;
    } else if (kind == '/') {
        h->n_chains++;
    } else if (kind == 'X') {
        h->damage.code = h->chains[h->n_chains - 1].damage.code = ERR_CORRUPT;
        h->chains[h->n_chains - 1].max_index_in_names = index;
    } else if (kind == '@') {
        add_state(h, index, second * 1000, *rest);
    } else if (kind == '=') {
        log->end.index = index;
        log->end.complete_ms = second * 1000;
        log->marks[log->n_marks++] = log->end;
    } else {
        uint64_t ms = strtoull(rest + 1, NULL, 10) * 1000;
        log->files[log->n_files++] = (struct log_dir_file){
            index, second, log->end.complete_ms, .until_ms = ms};
        log->end = (struct log_position){
            .index = second, .clock_ms = ms, .complete_ms = ms};
    }
}

/* Histories are separated by |. */
static struct catalog_history *describe(const char *text)
{
    char copy[200] = "", *rest;
    struct catalog_history *h = NULL;
    memset(parts, 0, sizeof parts);
    catalog.n_histories = 0;
    (void)snprintf(copy, sizeof copy - 1, "%s", text);
    for (char *word = strtok_r(copy, " ", &rest); word != NULL;
         word = strtok_r(NULL, " ", &rest)) {
        size_t n = catalog.n_histories;
        if (*word == '|') {
            h = NULL;
        } else if (h != NULL) {
            add_word(h, word);
        } else {
            h = &histories[catalog.n_histories++];
            *h = (struct catalog_history){
                .name = {(char)('0' + n)},
                .began_ms = strtoull(word + 1, NULL, 10) * 1000,
                .cluster_id = {(uint8_t)*word},
                .chains = parts[n].chains,
                .n_chains = 1,
                .states = parts[n].states,
                .log = {.files = parts[n].files, .marks = parts[n].marks},
                .has_time = true,
                .time.after = UINT64_MAX};
            for (unsigned i = 0; i < MAX; i++) {
                h->chains[i].number = MAX - i;
            }
        }
    }
    return histories;
}

static void test_plan_history_follows_cluster_and_last_write(void **state)
{
    static const struct {
        const char *why, *backup;
        struct state_limit limit;
        size_t chosen;
        bool warns;
    } rows[] = {
        {"a manual backup hides no later round", "a1 5@2 6-9@30 | a10 5@2",
         NEWEST, 0, false},
        {"nor a later state", "a1 5@2 9@30 | a10 5@2", NEWEST, 0, false},
        {"it counts if it has the last write", "a1 5@2 6-7@8 | a10 9@9", NEWEST,
         1, false},
        {"the same write: the one that is complete for longer",
         "a1 5@2 5=50 | a10 5@2", NEWEST, 0, false},
        {"the same write: not the damaged one", "a1 5@2 | a10 5@2!", NEWEST, 0,
         true},
        {"damage does not make an older write the last",
         "a1 5@2 9@30! | a10 5@2", NEWEST, 0, false},
        {"a start from older disks", "a1 9@5 | a10 6@12", NEWEST, 1, true},
        {"the same without a write", "a1 9@5 | a10 6@2", NEWEST, 1, true},
        {"damage brings no discarded write back", "a1 9@5 | a10 6@2 / 4@1!",
         NEWEST, 1, true},
        {"an index of the discarded writes", "a1 5@2 6-9@5 | a10 6@2", INDEX(8),
         0, true},
        {"a time of the discarded writes", "a1 9@5 | a10 6@2 6=12", TIME(7), 0,
         false},
        {"the same within their round",
         "a1 5@2 5=4 6-6@8 8-9@12 | a20 5@2 5=22", TIME(7), 0, false},
        {"a time between a rollback and its backup", "a1 4@2 7@5 | a20 4@2 6@9",
         TIME(15), 1, false},
        {"a time between the states of discarded writes",
         "a1 4@2 9@9 | a20 + 5@2 5=22", TIME(7), 1, true},
        {"the same if their state is damaged", "a1 4@2 9@2! | a20 + 5@2 5=22",
         TIME(7), 1, true},
        {"a time after the rollback of a cluster that stays idle",
         "a1 4@2 9@9 | a20 + 5@2", TIME(25), 1, false},
        {"a time of writes that a restore has undone",
         "a1 4@2 | a3 9@9 | b20 6@5", TIME(7), 2, true},
        {"a clock that is ahead", "a1 9@30 | a10 5@9000", NEWEST, 0, false},
        {"a name in the future", "a10 7@9 | a9000 4@8999", NEWEST, 0, true},
        {"the same with a log", "a10 7@9 | a9000 4@8999 5-6@9001", NEWEST, 0,
         true},
        {"the same before a restore", "b10 7@9 | a9000 6@8999", NEWEST, 0,
         true},
        {"rounds in the future", "a1 4@2 5-6@5 7-8@9000 | b10 7@9", NEWEST, 1,
         false},
        {"they hide no earlier round", "a1 4@2 5-6@30 7-8@9000 | b10 7@9",
         NEWEST, 0, true},
        {"our clock is behind: a higher index", "a1 4@2 | a9000 7@8999", NEWEST,
         1, false},
        {"our clock is behind all", "a1 9@8000 | b9000 5@7000", NEWEST, 1,
         false},
        {"a rollback with the clock", "a1 4@2 6@500 | a10 + 6@9", NEWEST, 1,
         false},
        {"the same with a lower index", "a1 4@2 9@500 | a10 + 6@9", NEWEST, 1,
         true},
        {"an index that only the left history has",
         "a1 4@2 5-9@500 | a10 + 6@9", INDEX(8), 0, false},
        {"a restored cluster without a write", "a1 9@5 | b10 5@2", NEWEST, 1,
         false},
        {"an idle old cluster", "a1 9@5 9=90 | b10 5@2", NEWEST, 1, false},
        {"a last backup of the old cluster", "a1 9@5 | b10 5@12 | a20 9@5",
         NEWEST, 1, true},
        {"a stray backup of another cluster", "a1 5@2 6-9@30 | b10 70@9",
         NEWEST, 0, true},
        {"an old cut upload", "a1 5@2 5=50 | a10 X", NEWEST, 0, true},
        {"a new cut upload", "a1 5@2 | a10 X", NEWEST, 1, false},
        {"a time before the new cluster", "a1 5@2 6-9@8 | b10 5@12", TIME(7), 0,
         false},
        {"a time that only the log has", "a1 5@2 6-9@30 9=31 | a10 5@2 12@40",
         TIME(20), 0, false},
        {"a time in a gap of the log", "a1 5@2 20@50 5=5 21-22@60 | a10 8@9",
         TIME(20), 1, false},
        {"a later backup with the state of that time", "a1 5@2 | a30 9@10",
         TIME(20), 1, false},
        {"a new cluster wrote before its first backup", "a1 5@2 5=4 | b30 9@10",
         TIME(20), 1, false},
        {"a restored cluster has an old clock", "a1 5@2 9@4 | b30 5@2 5=40",
         TIME(20), 0, false},
        {"also after a cut upload", "a1 5@2 9@4 | c10 X | b30 5@2", TIME(20), 1,
         false},
        {"a cut upload of an idle cluster", "a1 5@2 | a10 X | a30 5@2",
         TIME(20), 2, false},
        {"an index that only the older has", "a1 5@2 6-9@8 | a10 12@9",
         INDEX(7), 0, true},
        {"an index is of the newest cluster", "a1 7@2 | b10 5@12", INDEX(7), 1,
         false}};
    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct plan_request r = {NULL, rows[i].limit,
                                 .now_ms = UINT64_C(1000) * NOW_S};
        struct plan_need need = {.fact = NEED_NOTHING};
        struct plan p;
        describe(rows[i].backup);
        plan_history(&catalog, &r, &p, &need);
        if (need.fact != NEED_NOTHING || p.verdict != PLAN_LOAD ||
            p.history != rows[i].chosen || (p.rival != NULL) != rows[i].warns) {
            fail_msg("%s: history %zu, warns %d", rows[i].why, p.history,
                     p.rival != NULL);
        }
    }
}

static void
test_plan_history_of_the_connected_cluster_is_preferred(void **state)
{
    static const struct {
        const char *backup;
        struct state_limit limit;
        size_t chosen;
    } rows[] = {
        {"a1 5@2 | b10 9@20", NEWEST, 0},   {"a1 5@2 | b10 9@20", TIME(30), 0},
        {"a1 5@2 | b30 9@10", TIME(20), 0}, {"b1 5@2 | a10 9@20", TIME(5), 0},
        {"b1 5@2 | c10 9@20", NEWEST, 1},   {"a1 5@2 | b10 X", NEWEST, 1}};
    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct plan_request r = {
            NULL, rows[i].limit, UINT64_C(1000) * NOW_S, {'a'}};
        struct plan_need need = {.fact = NEED_NOTHING};
        struct plan p;
        describe(rows[i].backup);
        plan_history(&catalog, &r, &p, &need);
        if (p.history != rows[i].chosen) {
            fail_msg("row %zu", i);
        }
    }
}

static void test_plan_history_with_a_rank_wins_or_is_rejected(void **state)
{
    static const struct {
        const char *why, *backup;
        struct state_limit limit;
        int chosen; /* -1: the user must choose */
    } rows[] = {
        {"the new clock is ahead", "a1 5@2 | b1900 3^ 5@1899", NEWEST, 1},
        {"a time of the old cluster", "a1 5@2 9@8 | b1900 9^ 5@1899", TIME(5),
         0},
        {"a time that can be of either", "a1 5@2 | b1900 3^ 5@1899", TIME(50),
         -1},
        {"the old clock was ahead", "a1 5@900 | b10 901^ 5@9", NEWEST, 1},
        {"a time that both have", "a1 5@2 9@900 | b10 901^ 5@9", TIME(50), -1},
        {"an accident whose clock is behind", "b1 D 21^ 5@1 | a10 5@20", NEWEST,
         -1},
        {"the real cluster returns", "a1 5@2 | b10 D 3^ 5@9 | a20 11^ 5@2",
         NEWEST, 2},
        {"a time of the accident", "a1 5@2 | b10 D 3^ 5@9 | a20 11^ 5@2",
         TIME(15), -1},
        {"it writes during the accident", "a1 5@2 9@30 | b10 D 3^ 5@9", NEWEST,
         0},
        {"a replaced cluster writes", "a1 5@2 9@30 | b10 3^ 5@9", NEWEST, -1},
        {"it is confirmed", "a1 40^ 5@2 9@30 | b10 3^ 5@9", NEWEST, 0},
        {"a later cluster without a rank", "a1 5@2 | b10 3^ 5@9 | c20 5@19",
         NEWEST, 2},
        {"a doubt without a rank", "a1 5@2 | b10 D 5@9 | b20 6@19", NEWEST, -1},
        {"a rank ends it", "a1 5@2 | b10 D 5@9 | b20 30^ 6@19", NEWEST, 2}};
    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct plan_request r = {NULL, rows[i].limit,
                                 .now_ms = UINT64_C(1000) * NOW_S};
        struct plan_need need = {.fact = NEED_NOTHING};
        struct plan p;
        describe(rows[i].backup);
        plan_history(&catalog, &r, &p, &need);
        if ((p.is_doubtful ? -1 : (int)p.history) != rows[i].chosen) {
            fail_msg("%s: history %zu, doubtful %d", rows[i].why, p.history,
                     p.is_doubtful);
        }
    }
}

static void test_plan_history_in_doubt_is_rejected(void **state)
{
    struct plan_request r = {NULL, NEWEST, .now_ms = UINT64_C(1000) * NOW_S};
    struct plan_need need = {.fact = NEED_NOTHING};
    struct plan p;
    (void)state;
    describe("a0 9@30 | a10 5@2");
    plan_history(&catalog, &r, &p, &need);
    assert_int_equal(p.verdict, PLAN_TOP_IS_LATER);
    histories[0].is_duplicate = true;
    plan_history(&catalog, &r, &p, &need);
    assert_true(p.verdict == PLAN_LOAD && p.history == 1);
    r.history = "0";
    plan_history(&catalog, &r, &p, &need);
    assert_true(p.verdict == PLAN_LOAD && p.history == 0);
    r.history = "2";
    plan_history(&catalog, &r, &p, &need);
    assert_int_equal(p.verdict, PLAN_NO_SUCH_HISTORY);
}

static void test_plan_state_is_the_newest_usable(void **state)
{
    static const struct {
        const char *backup;
        struct state_limit limit;
        enum plan_verdict verdict;
        uint64_t index;
        size_t chain;
    } rows[] = {{"a1 5@2 9@4", NEWEST, PLAN_LOAD, 9, 0},
                {"a1 5@6 / 9@4", NEWEST, PLAN_LOAD, 5, 0},
                {"a1 5@2 9@4!", NEWEST, PLAN_DAMAGED, 0, 0},
                {"a1 X / 5@2", NEWEST, PLAN_DAMAGED, 0, 0},
                {"a1 5@2 / X", NEWEST, PLAN_LOAD, 5, 0},
                {"a1 5@2 9@4", INDEX(8), PLAN_LOAD, 5, 0},
                {"a1 5@2 9@4", INDEX(4), PLAN_NO_STATE, 0, 0},
                {"a1 3@1 9@4 / 5@2", INDEX(8), PLAN_LOAD, 5, 1},
                {"a1 5@2! / 5@2", INDEX(8), PLAN_LOAD, 5, 1},
                {"a1 X / 5@2", INDEX(5), PLAN_LOAD, 5, 1},
                {"a1 X / 5@2", INDEX(6), PLAN_MAY_BE_NEWER, 0, 0},
                {"a1 5@2 / 4X", INDEX(6), PLAN_LOAD, 5, 0},
                {"a1 5@2 / 6X", INDEX(6), PLAN_MAY_BE_NEWER, 0, 0},
                {"a1 4X / 5@2", INDEX(6), PLAN_MAY_BE_NEWER, 0, 0},
                {"a1 5@2 9@4", TIME(3), PLAN_LOAD, 5, 0},
                {"a1 5@2 9@4", TIME(1), PLAN_NO_STATE, 0, 0},
                {"a1 5@2 9@4", TIME(NOW_S + 1), PLAN_LOAD, 9, 0},
                {"a1 5@2 6-9@4", TIME(NOW_S + 1), PLAN_IN_FUTURE, 0, 0},
                {"a1 5@2 9@4! 6-12@5", NEWEST, PLAN_LOAD, 5, 0},
                {"a1 9@9? / 5@2 6-12@5", NEWEST, PLAN_LOAD, 5, 1},
                {"a1 9@9? 6-12@5", NEWEST, PLAN_OTHER_LINE, 0, 0},
                {"a1 5@2! 6-12@5", NEWEST, PLAN_DAMAGED, 0, 0},
                {"a1 6-12@5", NEWEST, PLAN_NO_STATE, 0, 0}};
    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct plan_request r = {NULL, rows[i].limit,
                                 .now_ms = UINT64_C(1000) * NOW_S};
        struct plan_need need = {.fact = NEED_NOTHING};
        const struct catalog_history *h = describe(rows[i].backup);
        struct plan p = {.state = 0};
        plan_state(h, &r, &p, &need);
        const struct catalog_state *s = &h->states[p.state];
        if (need.fact != NEED_NOTHING || p.verdict != rows[i].verdict ||
            (p.verdict == PLAN_LOAD &&
             (s->index != rows[i].index || s->chain != rows[i].chain))) {
            fail_msg("row %zu: verdict %d, index %" PRIu64, i, p.verdict,
                     s->index);
        }
    }
}

static void test_plan_state_asks_only_for_what_it_needs(void **state)
{
    struct catalog_history *h = describe("a1 1@1 2@2 3@3 4@4 5@5 6@6 7@7 8@8");
    struct plan_request r = {NULL, TIME(2), .now_ms = UINT64_C(1000) * NOW_S};
    struct plan_need need;
    struct plan p;
    unsigned n_plans = 0;
    (void)state;
    for (size_t i = 0; i < h->n_states; i++) {
        h->states[i].has_clock = false;
    }
    do {
        need = (struct plan_need){.fact = NEED_NOTHING};
        plan_state(h, &r, &p, &need);
        h->states[need.state].has_clock |= need.fact == NEED_CLOCK;
        assert_in_range(++n_plans, 1, 4);
    } while (need.fact != NEED_NOTHING);
    assert_int_equal(h->states[p.state].index, 2);

    h = describe("a1 5@2 6-9@4");
    h->states[0].lineage = LINEAGE_UNCHECKED;
    plan_state(h, &r, &p, &need);
    assert_int_equal(need.fact, NEED_LINEAGE);
}

static void test_plan_judge_reports_a_short_result(void **state)
{
    static const struct {
        const char *backup;
        struct state_limit limit;
        uint64_t reached, complete_s;
        enum plan_outcome outcome;
    } rows[] = {{"a1 5@2 6-9@4", NEWEST, 9, 4, PLAN_EXACT},
                {"a1 5@2 7-9@4", NEWEST, 5, 0, PLAN_SHORT},
                {"a1 5@2 6-9@4 12=8", NEWEST, 9, 4, PLAN_SHORT},
                {"a1 5@2 12@6! 6-9@4", NEWEST, 9, 4, PLAN_SHORT},
                {"a1 5@2 6-9@4 9=8", TIME(8), 9, 8, PLAN_EXACT},
                {"a1 5@2 6-9@4 9=8", TIME(9), 9, 8, PLAN_SHORT},
                {"a1 5@2", TIME(9), 5, 0, PLAN_EARLIER},
                {"a1 5@2 9@4!", TIME(9), 5, 0, PLAN_SHORT},
                {"a1 5@2 / 3@1!", TIME(9), 5, 0, PLAN_EARLIER},
                {"a1 5@2 / 4X", TIME(9), 5, 0, PLAN_EARLIER},
                {"a1 5@2 / 6X", TIME(9), 5, 0, PLAN_SHORT},
                {"a1 5@2 7@10 9@12!", TIME(9), 5, 0, PLAN_EARLIER},
                {"a1 5@2 20@9 6-9@4", INDEX(12), 9, 4, PLAN_EARLIER},
                {"a1 5@2 6-9@4", INDEX(12), 9, 4, PLAN_SHORT}};
    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        if (plan_judge(describe(rows[i].backup), rows[i].limit, rows[i].reached,
                       rows[i].complete_s * 1000, false) != rows[i].outcome) {
            fail_msg("row %zu", i);
        }
    }
}

static void test_plan_window_has_all_later_moments(void **state)
{
    static const char gap[] = "a1 20@50 / 5@2 6-9@8 9=9 20=51 21-22@60";
    static const struct {
        const char *backup;
        uint64_t since_s;
        struct plan_window window;
    } rows[] = {{gap, 55, {MAX, 20}},
                {gap, 30, {MAX - 1, 5}},
                {gap, 1, {0, 0}},
                {"a1 3@1 20@50 / 5@2 9@8", 10, {MAX - 1, 9}},
                {"a1 20@50! / 5@2", 55, {MAX - 1, 5}},
                /* The cluster's clock is behind that of the backup. */
                {"a1 9@3 / 5@2 5=40 6-9@50", 30, {MAX - 1, 5}}};
    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct plan_need need = {.fact = NEED_NOTHING};
        struct plan_window w = plan_window(describe(rows[i].backup),
                                           rows[i].since_s * 1000, &need);
        if (w.first_chain != rows[i].window.first_chain ||
            w.index != rows[i].window.index) {
            fail_msg("row %zu: chain %u, index %" PRIu64, i, w.first_chain,
                     w.index);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_plan_history_follows_cluster_and_last_write),
        cmocka_unit_test(
            test_plan_history_of_the_connected_cluster_is_preferred),
        cmocka_unit_test(test_plan_history_with_a_rank_wins_or_is_rejected),
        cmocka_unit_test(test_plan_history_in_doubt_is_rejected),
        cmocka_unit_test(test_plan_state_is_the_newest_usable),
        cmocka_unit_test(test_plan_state_asks_only_for_what_it_needs),
        cmocka_unit_test(test_plan_judge_reports_a_short_result),
        cmocka_unit_test(test_plan_window_has_all_later_moments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
