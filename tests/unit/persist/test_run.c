/* A run keeps the last operation of each key, and sorts keys of any shape. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdlib.h>
#include <string.h>

#include "persist/run.h"

enum { N_OPS = 6000, KEY_MAX = 200, VALUE_MAX = 40 };

struct op {
    struct entry entry;
    uint8_t key[KEY_MAX], value[VALUE_MAX];
};

/* The operations by key, and those of one key by age. */
struct model {
    const struct op *sorted[N_OPS];
    size_t next, n_records, bytes;
};

static int by_key_and_age(const void *a, const void *b)
{
    const struct op *x = *(const struct op *const *)a;
    const struct op *y = *(const struct op *const *)b;
    int order = bytes_compare(x->entry.key, y->entry.key);

    return order != 0 ? order : (x > y) - (x < y);
}

static int check_record(void *model, const struct snapshot_record *record)
{
    struct model *m = model;
    const struct entry *e;

    assert_true(m->next < N_OPS);
    do {
        e = &m->sorted[m->next++]->entry;
    } while (m->next < N_OPS &&
             bytes_compare(m->sorted[m->next]->entry.key, e->key) == 0);
    assert_int_equal(bytes_compare(record->key, e->key), 0);
    assert_int_equal(bytes_compare(record->value, e->value), 0);
    assert_int_equal(record->kind,
                     e->kind == ENTRY_DEL ? SNAPSHOT_TOMBSTONE : SNAPSHOT_KEY);
    m->n_records++;
    m->bytes += e->key.size + e->value.size;
    return 0;
}

/* A key is `prefix` zeroes and up to `tail` bytes, of which most are zero. */
static void check_keys(size_t prefix, unsigned tail)
{
    static const uint8_t alphabet[] = {0, 0, 0, 0, 1, 255};
    static struct op ops[N_OPS];
    static struct model m;
    unsigned seed = tail;
    struct run run;

    memset(ops, 0, sizeof ops);
    memset(&m, 0, sizeof m);
    run_init(&run, prefix);
    for (size_t i = 0; i < N_OPS; i++) {
        struct op *op = &ops[i];
        size_t size = prefix + (unsigned)rand_r(&seed) % (tail + 1);
        bool deletes = rand_r(&seed) % 4 == 0;

        for (size_t at = prefix; at < size; at++) {
            op->key[at] = alphabet[(size_t)rand_r(&seed) % sizeof alphabet];
        }
        memset(op->value, (int)i, VALUE_MAX);
        op->entry = (struct entry){
            deletes ? ENTRY_DEL : ENTRY_SET,
            {op->key, size},
            {op->value, deletes ? 0 : (size_t)rand_r(&seed) % VALUE_MAX}};
        assert_int_equal(run_add(&run, &op->entry), 0);
        m.sorted[i] = op;
    }
    qsort((void *)m.sorted, N_OPS, sizeof *m.sorted, by_key_and_age);
    assert_int_equal(run_write(&run, false, check_record, &m), 0);
    assert_int_equal(m.next, N_OPS);
    assert_int_equal(m.n_records, run.n);
    assert_in_range(run.n, 2, N_OPS - 1);
    assert_in_range(run.kept_bytes, m.bytes, run.bytes);
    assert_true(run_file_bytes_max(&run) > m.bytes);
    run_close(&run);
}

static void test_run_keys_of_any_shape_are_sorted(void **state)
{
    static const size_t prefixes[] = {0, 7, 8, 120, 150};

    (void)state;
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
        check_keys(prefixes[i], 3);
        check_keys(prefixes[i], 9);
        check_keys(prefixes[i], 40);
    }
}

static void test_run_overwrites_take_no_memory(void **state)
{
    struct entry e = {ENTRY_SET, bytes_of("key"), bytes_of("value")};
    struct run run;
    size_t bytes;

    (void)state;
    run_init(&run, 0);
    assert_int_equal(run_add(&run, &e), 0);
    bytes = run.bytes;
    for (int i = 1; i < 1000; i++) {
        assert_int_equal(run_add(&run, &e), 0);
    }
    assert_int_equal(run.bytes, bytes);
    assert_int_equal(run.kept_bytes, bytes);
    assert_int_equal(run.added_bytes, 1000 * bytes);
    run_close(&run);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_run_keys_of_any_shape_are_sorted),
        cmocka_unit_test(test_run_overwrites_take_no_memory),
    };
    return cmocka_run_group_tests_name("run", tests, NULL, NULL);
}
