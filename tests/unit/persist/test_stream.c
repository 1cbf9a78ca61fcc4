/* Operations of stdio in the callbacks of a snapshot. The callbacks ignore
 * their failures. */
#define FIXTURE_IN_MEMORY 1
#include "tests/unit/persist/wal_fixture.h"

enum { SIZE = 5 * 65536 + 7 };

static int byte_at(long position)
{
    return (int)(position % 251);
}

static int save(void *size, FILE *f)
{
    for (long i = 0; i < *(long *)size; i++) {
        (void)fputc(byte_at(i), f);
    }
    return 0;
}

static int load(void *size, FILE *f)
{
    for (long i = 0; i < *(long *)size; i++) {
        assert_int_equal(fgetc(f), byte_at(i));
    }
    assert_int_equal(fgetc(f), EOF);
    return 0;
}

static snapshot_t create(void **state, long size, int (*cb)(void *, FILE *))
{
    struct fixture *x = *state;
    snapshot_t snap;
    assert_int_equal(snapshot_init(&snap, x->path), 0);
    assert_int_equal(snapshot_create(&snap, &size, cb), 0);
    return snap;
}

static void check_and_close(snapshot_t snap, long size)
{
    assert_int_equal(snapshot_load(&snap, &size, load), 0);
    snapshot_destroy(&snap);
}

static void canceled(int rv, const char *cause)
{
    assert_int_equal(rv, -1);
    assert_int_equal(errno, ECANCELED);
    assert_non_null(strstr(persist_errmsg(), cause));
}

static int save_and_rewind(void *size, FILE *f)
{
    (void)save(size, f);
    rewind(f); /* NOLINT: it hides its failure, which is the case to test */
    return 0;
}

static int leave_gap(void *size, FILE *f, uint64_t from, uint64_t to)
{
    (void)fseek(f, (long)(to - from), SEEK_CUR);
    return save(size, f);
}

static void test_stream_seek_while_writing_fails(void **state)
{
    snapshot_t snap = create(state, 9, save);
    for (long size = 1; size <= SIZE; size += SIZE - 1) {
        canceled(snapshot_create(&snap, &size, save_and_rewind), "seek");
        canceled(snapshot_create_incremental(&snap, &size, 0, 4, leave_gap),
                 "seek");
    }
    check_and_close(snap, 9);
}

static int save_and_tell(void *size, FILE *f)
{
    assert_int_equal(fseek(f, 0, SEEK_SET), 0);
    (void)save(size, f);
    assert_int_equal(ftell(f), SIZE);
    assert_int_equal(fseek(f, 0, SEEK_END), 0);
    assert_int_equal(fseek(f, SIZE, SEEK_SET), 0);
    assert_int_equal(ftell(f), SIZE);
    return 0;
}

static void test_stream_position_is_reported(void **state)
{
    check_and_close(create(state, SIZE, save_and_tell), SIZE);
}

static int read_one(void *unused, FILE *f)
{
    (void)unused;
    (void)fgetc(f);
    return 0;
}

static void test_stream_wrong_direction_fails(void **state)
{
    long size = 9;
    snapshot_t snap = create(state, size, save);
    canceled(snapshot_create(&snap, NULL, read_one), "only write");
    canceled(snapshot_load(&snap, &size, save), "only read");
    check_and_close(snap, size);
}

static int save_and_close(void *size, FILE *f)
{
    (void)save(size, f);
    return fclose(f);
}

static void test_stream_closed_by_the_callback_succeeds(void **state)
{
    check_and_close(create(state, SIZE, save_and_close), SIZE);
}

static int jump(void *size, FILE *f)
{
    static const long places[] = {3, 1, 65536, 65535, SIZE, 200000, SIZE + 9};
    static const int origins[] = {SEEK_SET, SEEK_CUR, SEEK_END};
    long end = *(long *)size;
    for (unsigned i = 0; i < 7 * 3; i++) {
        long to = places[i % 7], from[] = {0, ftell(f), end};
        assert_int_equal(fseek(f, to - from[i % 3], origins[i % 3]), 0);
        assert_int_equal(ftell(f), to);
        assert_int_equal(fgetc(f), to < end ? byte_at(to) : EOF);
    }
    assert_int_equal(fseek(f, 0, SEEK_SET), 0);
    return load(size, f);
}

static void test_stream_seek_while_reading_succeeds(void **state)
{
    long sizes[] = {0, 9, 65536, SIZE};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        snapshot_t snap = create(state, sizes[i], save);
        assert_int_equal(snapshot_load(&snap, &sizes[i], jump), 0);
        snapshot_destroy(&snap);
    }
}

static int seek_back(void *unused, FILE *f)
{
    (void)unused;
    (void)fseek(f, -10, SEEK_END);
    return 0;
}

static void test_stream_seek_before_the_start_fails(void **state)
{
    snapshot_t snap = create(state, 9, save);
    canceled(snapshot_load(&snap, NULL, seek_back), "seek");
    check_and_close(snap, 9);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(test_stream_seek_while_writing_fails),
        fixture_test(test_stream_position_is_reported),
        fixture_test(test_stream_wrong_direction_fails),
        fixture_test(test_stream_seek_while_reading_succeeds),
        fixture_test(test_stream_seek_before_the_start_fails),
        fixture_test(test_stream_closed_by_the_callback_succeeds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
