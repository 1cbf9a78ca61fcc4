/* RDB and AOF files as input of import: tests/golden/rdb-*. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/data/redis_file.h"
#include "tests/lib/golden.h"

enum { TEXT_SIZE = 8192 };

static struct redis_file file;
static char folder[] = "/tmp/redis_file.XXXXXX";

/* Read a database of a file of Redis to the commands that it becomes, without
 * line ends. */
static const char *read_database(const char *path, uint64_t db)
{
    static char text[TEXT_SIZE];
    size_t size = 0;
    ssize_t n;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    assert_true(fd >= 0 && redis_file_is(path, fd));
    int commands = redis_file_open(&file, path, fd, db);
    assert_true(commands >= 0);
    while ((n = read(commands, text + size, TEXT_SIZE - 1 - size)) > 0) {
        for (char *at = text + size; n > 0; n--, at++) {
            if (*at != '\r') {
                text[size++] = *at == '\n' ? ' ' : *at;
            }
        }
    }
    text[size] = '\0';
    close(commands);
    redis_file_close(&file);
    close(fd);
    return text;
}

static const char *commands_of(const char *path)
{
    const char *text = read_database(path, 0);
    redis_file_free(&file);
    return text;
}

static uint64_t n_skipped(const char *name)
{
    for (size_t i = 0; i < file.skipped.n_rows; i++) {
        if (strcmp(file.skipped.rows[i].name, name) == 0) {
            return file.skipped.rows[i].n;
        }
    }
    return 0;
}

static char *path_of(const char *name)
{
    static char path[100];
    snprintf(path, sizeof(path), "%s/%s", folder, name);
    return path;
}

static void write_file(const char *name, const void *data, size_t size)
{
    FILE *f = fopen(path_of(name), "w");
    assert_non_null(f);
    assert_int_equal(fwrite(data, 1, size, f), size);
    fclose(f);
}

/* A copy of the file that a test may change. */
static size_t read_golden(const char *name, uint8_t data[GOLDEN_BYTES_MAX])
{
    size_t size;
    const uint8_t *golden = golden_read(__FILE__, name, &size);
    memcpy(data, golden, size);
    return size;
}

static const char *commands_of_golden(const char *name)
{
    char path[GOLDEN_PATH_MAX];
    golden_path(__FILE__, name, path);
    return commands_of(path);
}

static int make_folder(void **state)
{
    (void)state;
    return mkdtemp(folder) == NULL;
}

static int remove_folder(void **state)
{
    static const char *const names[] = {"cut", "a.aof", "b.aof", "c.aof",
                                        "x.manifest"};
    (void)state;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        (void)remove(path_of(names[i]));
    }
    return rmdir(folder);
}

static void test_redis_file_strings_become_commands(void **state)
{
    (void)state;
    const char *text = commands_of_golden("rdb-v10-types");
    assert_int_equal(file.error.code, 0);
    assert_non_null(strstr(text, "*3 $3 SET $5 plain $5 value "));
    assert_non_null(strstr(text, "*3 $3 SET $6 number $4 -300 "));
    assert_non_null(strstr(text, "*3 $3 SET $4 long $80 ababab"));
    assert_non_null(strstr(text, "*5 $3 SET $7 expires $1 v $4 PXAT $13 "
                                 "4102444800000 "));
    assert_null(strstr(text, "other")); /* in database 3 */
    assert_int_equal(file.databases, 1 | 1 << 3);
    assert_int_equal(n_skipped("lists"), 2);
    assert_int_equal(n_skipped("sets"), 3);
    assert_int_equal(n_skipped("sorted sets"), 2);
    assert_int_equal(n_skipped("hashes"), 2);
    assert_int_equal(n_skipped("streams"), 1);
}

/* A pipe that contains these bytes. */
static int pipe_of(const void *data, size_t size)
{
    int ends[2];
    assert_int_equal(pipe(ends), 0);
    assert_int_equal(write(ends[1], data, size), size);
    close(ends[1]);
    return ends[0];
}

static void test_redis_file_in_a_pipe_is_copied(void **state)
{
    static uint8_t data[GOLDEN_BYTES_MAX];
    struct err_info info = {0};
    char path[32];
    (void)state;
    int fd = pipe_of(data, read_golden("rdb-v10-types", data));
    assert_false(redis_file_is("-", fd));
    assert_int_equal(redis_file_copy_pipe(fd, &info), 0);
    snprintf(path, sizeof(path), "/dev/fd/%d", fd);
    assert_non_null(strstr(commands_of(path), "*3 $3 SET $5 plain $5 value "));
    assert_int_equal(file.error.code, 0);
    close(fd);
}

static void test_redis_file_other_pipe_is_unchanged(void **state)
{
    static const char text[] = "RED\tv\n";
    struct err_info info = {0};
    char got[sizeof(text)] = "";
    (void)state;
    int fd = pipe_of(text, sizeof(text) - 1);
    assert_int_equal(redis_file_copy_pipe(fd, &info), 0);
    assert_int_equal(read(fd, got, sizeof(text)), sizeof(text) - 1);
    assert_string_equal(got, text);
    close(fd);
}

static void test_redis_file_old_types_are_skipped(void **state)
{
    (void)state;
    assert_string_equal(commands_of_golden("rdb-v9-old-types"),
                        "*5 $3 SET $1 k $1 v $4 PXAT $13 4102444800000 ");
    assert_int_equal(file.error.code, 0);
    assert_int_equal(n_skipped("module values"), 1);
}

static void test_redis_file_damage_is_reported(void **state)
{
    static uint8_t data[GOLDEN_BYTES_MAX];
    size_t size = read_golden("rdb-v10-types", data);
    (void)state;
    for (size_t cut = 9; cut < size; cut += 7) {
        write_file("cut", data, cut);
        (void)commands_of(path_of("cut"));
        assert_int_equal(file.error.code, ERR_CORRUPT);
        assert_non_null(strstr(file.error.message, "offset"));
    }
    data[size - 20] ^= 1; /* in the last value */
    write_file("cut", data, size);
    (void)commands_of(path_of("cut"));
    assert_int_equal(file.error.code, ERR_CORRUPT);
}

#define COUNTER "*3 $3 SET $1 n $1 2 "

/* The order of the keys is that of the store. */
static void test_redis_file_aof_is_executed(void **state)
{
    static uint8_t data[GOLDEN_BYTES_MAX];
    size_t size = read_golden("rdb-aof", data);
    (void)state;
    write_file("a.aof", data, size);
    assert_string_equal(
        commands_of(path_of("a.aof")),
        "*5 $3 SET $1 k $2 vw $4 PXAT $13 4102444800000 " COUNTER);
    assert_int_equal(file.error.code, 0);
    assert_int_equal(n_skipped("LPUSH commands"), 1);
    assert_int_equal(n_skipped("incomplete commands at the end"), 1);
}

#define SELECT(db) "*2\r\n$6\r\nSELECT\r\n$" db "\r\n"
#define SET(key) "*3\r\n$3\r\nSET\r\n$1\r\n" key "\r\n$1\r\nv\r\n"
#define MULTI "*1\r\n$5\r\nMULTI\r\n"
#define EXEC "*1\r\n$4\r\nEXEC\r\n"

static void test_redis_file_aof_applies_only_complete_transactions(void **state)
{
    static const char aof[] = MULTI SELECT("1\r\n0") SET("a") SET("b")
        EXEC MULTI SET("c") "*2\r\n$3\r\nDEL\r\n$1\r\na\r\n";
    (void)state;
    write_file("c.aof", aof, sizeof(aof) - 1);
    assert_string_equal(commands_of(path_of("c.aof")),
                        "*3 $3 SET $1 a $1 v *3 $3 SET $1 b $1 v ");
    assert_int_equal(file.error.code, 0);
    assert_int_equal(n_skipped("transactions without EXEC"), 1);
}

static void test_redis_file_aof_is_executed_once(void **state)
{
    static const char aof[] = SET("a") SELECT("1\r\n3") SET("b");
    (void)state;
    write_file("c.aof", aof, sizeof(aof) - 1);
    assert_string_equal(read_database(path_of("c.aof"), 0),
                        "*3 $3 SET $1 a $1 v ");
    write_file("c.aof", "changed", 7);
    assert_string_equal(read_database(path_of("c.aof"), 3),
                        "*3 $3 SET $1 b $1 v ");
    assert_int_equal(file.error.code, 0);
    redis_file_free(&file);
}

static void test_redis_file_aof_databases_above_15_are_skipped(void **state)
{
    static const char aof[] =
        SET("a") SELECT("2\r\n16") SET("b") SELECT("1\r\n0") SET("c");
    (void)state;
    write_file("c.aof", aof, sizeof(aof) - 1);
    assert_string_equal(commands_of(path_of("c.aof")),
                        "*3 $3 SET $1 a $1 v *3 $3 SET $1 c $1 v ");
    assert_int_equal(n_skipped("commands in databases above 15"), 1);
}

/* A single transaction could not create 72 MiB in this way. */
static void test_redis_file_aof_may_create_any_number_of_bytes(void **state)
{
    static const char grow[] = "*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n"
                               "*4\r\n$8\r\nSETRANGE\r\n$1\r\nk\r\n"
                               "$7\r\n8388607\r\n$1\r\nx\r\n";
    static const char end[] = "*3\r\n$6\r\nAPPEND\r\n$1\r\nk\r\n$1\r\ny\r\n"
                              "*4\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"
                              "$2\r\nXX\r\n";
    static char aof[9 * sizeof(grow) + sizeof(end)];
    size_t size = 0;
    (void)state;
    for (unsigned i = 0; i < 9; i++) {
        size += (size_t)sprintf(aof + size, "%s", grow);
    }
    size += (size_t)sprintf(aof + size, "%s", end);
    write_file("c.aof", aof, size);
    assert_string_equal(commands_of(path_of("c.aof")), "*3 $3 SET $1 k $1 v ");
    assert_int_equal(n_skipped("SETRANGE commands"), 0);
    assert_int_equal(n_skipped("APPEND commands"), 1); /* above 8 MiB */
}

static void test_redis_file_manifest_lists_the_files(void **state)
{
    static const char manifest[] = "file b.aof seq 1 type b\n"
                                   "file old.aof seq 1 type h\n"
                                   "file a.aof seq 2 type i\n";
    static uint8_t data[GOLDEN_BYTES_MAX];
    size_t size = read_golden("rdb-v9-old-types", data);
    (void)state;
    write_file("b.aof", data, size);
    write_file("x.manifest", manifest, sizeof(manifest) - 1);
    assert_string_equal(
        commands_of(folder),
        "*5 $3 SET $1 k $2 vw $4 PXAT $13 4102444800000 " COUNTER);
    assert_int_equal(file.error.code, 0);
    assert_int_equal(n_skipped("module values"), 1);
    /* Only the last file may be incomplete. */
    write_file("b.aof", data, size - 9);
    (void)commands_of(folder);
    assert_int_equal(file.error.code, ERR_CORRUPT);
}

static void test_redis_file_string_replaced_by_a_set_is_ignored(void **state)
{
    static const char aof[] =
        "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"
        "*3\r\n$3\r\nSET\r\n$0\r\n\r\n$1\r\nw\r\n"
        "*3\r\n$11\r\nsunionstore\r\n$1\r\nk\r\n$1\r\ns\r\n";
    (void)state;
    write_file("a.aof", aof, sizeof aof - 1);
    assert_string_equal(commands_of(path_of("a.aof")), "*3 $3 SET $0  $1 w ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_redis_file_strings_become_commands),
        cmocka_unit_test(test_redis_file_in_a_pipe_is_copied),
        cmocka_unit_test(test_redis_file_other_pipe_is_unchanged),
        cmocka_unit_test(test_redis_file_old_types_are_skipped),
        cmocka_unit_test(test_redis_file_damage_is_reported),
        cmocka_unit_test(test_redis_file_aof_is_executed),
        cmocka_unit_test(
            test_redis_file_aof_applies_only_complete_transactions),
        cmocka_unit_test(test_redis_file_aof_is_executed_once),
        cmocka_unit_test(test_redis_file_aof_databases_above_15_are_skipped),
        cmocka_unit_test(test_redis_file_aof_may_create_any_number_of_bytes),
        cmocka_unit_test(test_redis_file_manifest_lists_the_files),
        cmocka_unit_test(test_redis_file_string_replaced_by_a_set_is_ignored),
    };
    return cmocka_run_group_tests_name("redis_file", tests, make_folder,
                                       remove_folder);
}
