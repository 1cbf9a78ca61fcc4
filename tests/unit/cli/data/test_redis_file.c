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

#include "cli/data/record_write.h"
#include "cli/data/redis_file.h"
#include "tests/lib/golden.h"

enum { TEXT_SIZE = 65536 };
#define NOW_MS UINT64_C(2000000000000)

static struct redis_file file;
static char folder[] = "/tmp/redis_file.XXXXXX";

static void write_spool(FILE *out, struct command_spool *p)
{
    struct buffer commands;
    buffer_init(&commands);
    command_spool_rewind(p);
    assert_true(command_spool_take(p, command_spool_key(p), &commands, NULL) >
                0);
    fwrite(buffer_data(&commands), 1, buffer_size(&commands), out);
    buffer_close(&commands);
}

/* Read a database of a file of Redis to the commands that it becomes, without
 * line ends. */
static const char *read_database(const char *path, uint64_t db)
{
    static char text[TEXT_SIZE];
    struct record record;
    uint64_t key_db;
    size_t size = 0;
    FILE *out = fmemopen(text, sizeof(text), "w");
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    assert_true(fd >= 0);
    int rc = redis_file_open(&file, path, fd, db, NOW_MS);
    while (rc == 0 && redis_file_next(&file, &record, &key_db) == 1) {
        assert_true(db == SKIPPED_ANY_DB || key_db == db);
        if (record.spool == NULL) {
            record_write(out, RECORD_RESP, &record);
        } else {
            write_spool(out, record.spool);
        }
    }
    putc('\0', out);
    fclose(out);
    for (const char *at = text; *at != '\0'; at++) {
        if (*at != '\r') {
            text[size++] = *at == '\n' ? ' ' : *at;
        }
    }
    text[size] = '\0';
    redis_file_close(&file);
    close(fd);
    return text;
}

static const char *commands_of(const char *path)
{
    return read_database(path, 0);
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

static int count(const char *text, const char *word)
{
    int n = 0;
    for (; (text = strstr(text, word)) != NULL; text++) {
        n++;
    }
    return n;
}

static void test_redis_file_keys_become_commands(void **state)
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
    assert_int_equal(file.skipped.n_elsewhere, 1);
    assert_int_equal(file.skipped.n_rows, 0);
    assert_int_equal(count(text, " RPUSH "), 2);
    assert_int_equal(count(text, " SADD "), 3);
    assert_int_equal(count(text, " ZADD "), 2);
    assert_int_equal(count(text, " HSET "), 2);
    assert_int_equal(count(text, " MAXDELETEDID "), 1);
}

static const char *commands_of_bytes(const void *data, size_t size)
{
    write_file("cut", data, size);
    return read_database(path_of("cut"), SKIPPED_ANY_DB);
}
#define COMMANDS_OF(literal) commands_of_bytes(literal, sizeof(literal) - 1)

/* An AOF of commands separated by ";", whose words have no spaces. */
static const char *commands_of_aof(const char *script)
{
    FILE *out = fopen(path_of("cut"), "w");
    char *copy = strdup(script), *rest = copy, *command, *word;
    while ((command = strsep(&rest, ";")) != NULL) {
        int n = 1;
        for (const char *at = command; *at != '\0'; at++) {
            n += *at == ' ';
        }
        fprintf(out, "*%d\r\n", n);
        while ((word = strsep(&command, " ")) != NULL) {
            fprintf(out, "$%zu\r\n%s\r\n", strlen(word), word);
        }
    }
    fclose(out);
    free(copy);
    return read_database(path_of("cut"), SKIPPED_ANY_DB);
}

#define RDB_KEY "\0\1k\1v"
#define RDB_END "\xff\0\0\0\0\0\0\0\0"
#define K_IS_V "*3 $3 SET $1 k $1 v "
#define ID "0123456789abcdef"
#define STREAM "\1s\0\0\0\0\0\0\0\0\0\1\1g\0\0\0\0\0"
#define PRODUCERS "\1\1\1\1p\1\1i\1\1\1\1"

static void test_redis_file_current_versions_succeed(void **state)
{
    (void)state;
    assert_string_equal(
        COMMANDS_OF("VALKEY080\x16\1h\1\1f\1w12345678" RDB_KEY RDB_END),
        "*4 $4 HSET $1 h $1 f $1 w "
        "*6 $10 HPEXPIREAT $1 h $14 70368744177663 $6 FIELDS $1 1 $1 "
        "f " K_IS_V);
    assert_int_equal(file.skipped.n_losses, 0);
    assert_string_equal(COMMANDS_OF("REDIS0012\x16\1h\2\0\1f\1w\5\1g\1x"
                                    "\x6b\7" RDB_KEY RDB_END),
                        "*4 $4 HSET $1 h $1 f $1 w " K_IS_V);
    assert_int_equal(n_skipped("expired fields"), 1);
    assert_non_null(
        strstr(COMMANDS_OF("REDIS0013\xfe\0\x1a" STREAM PRODUCERS RDB_END),
               "CREATE $1 s $1 g "));
    assert_int_equal(n_skipped("idempotent producers"), 1);
    assert_string_equal(COMMANDS_OF("REDIS0014\xfe\0\x1b" STREAM
                                    "\1" ID PRODUCERS
                                    "\xf3\1name\2\7\0" RDB_KEY RDB_END),
                        K_IS_V);
    assert_int_equal(n_skipped("streams with features of Redis 8"), 1);
    assert_string_equal(COMMANDS_OF("REDIS0017\xfe\0\xf1" RDB_KEY RDB_END),
                        K_IS_V);
    assert_string_equal(COMMANDS_OF("REDIS0099" RDB_KEY RDB_END), K_IS_V);
    assert_string_equal(COMMANDS_OF("VALKEY099" RDB_KEY RDB_END), K_IS_V);
    assert_string_equal(
        COMMANDS_OF("REDIS0010\xf6\1n\1l\1\1t\1x" RDB_KEY RDB_END ID ID
                    "01234567"),
        K_IS_V);
}

static void test_redis_file_unknown_content_is_rejected(void **state)
{
    (void)state;
    /* An operation that only Redis has, and one that no server has. */
    assert_string_equal(COMMANDS_OF("VALKEY082" RDB_KEY "\xf1\0\1x\1y" RDB_END),
                        K_IS_V);
    assert_non_null(strstr(file.skipped.unknown.message, "operation 241"));
    (void)COMMANDS_OF("REDIS0018\xfe\0\xf0" RDB_KEY RDB_END);
    assert_non_null(strstr(file.skipped.unknown.message, "operation 240"));
    /* A template precedes the hash that uses it. */
    (void)COMMANDS_OF("REDIS0017\xf2\7\1\1f\x20\1h\7\1v" RDB_END);
    assert_non_null(strstr(file.skipped.unknown.message, "key 'h'"));
    assert_string_equal(COMMANDS_OF("VALKEY081" RDB_KEY "\x17\1h\0" RDB_END),
                        K_IS_V);
    assert_non_null(strstr(file.skipped.unknown.message, "type 23"));
    assert_string_equal(COMMANDS_OF("REDIS0011" RDB_KEY RDB_END "more"), "");
    assert_non_null(strstr(file.error.message, "not a command"));
}

static void test_redis_file_expired_keys_keep_their_number(void **state)
{
    (void)state;
    assert_string_equal(COMMANDS_OF("REDIS0011\xfc\0\0\0\0\0\0\0\0\0\1x\1v"
                                    "\xfd\1\0\0\0\0\1y\1v" RDB_KEY RDB_END),
                        K_IS_V);
    assert_int_equal(file.number, 3);
    assert_int_equal(n_skipped("expired keys"), 2);
}

static void test_redis_file_replaced_string_is_not_imported(void **state)
{
    static const char *const commands[] = {"RENAME l s",
                                           "COPY l s REPLACE",
                                           "SELECT 1;COPY l s DB 0 REPLACE",
                                           "RESTORE s 0 \7module REPLACE",
                                           "ZRANGESTORE s z 0 1",
                                           "MULTI;RENAME s t;RENAME l t;EXEC"};
    (void)state;
    for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
        char script[100];
        snprintf(script, sizeof(script), "MSET s old k v;COPY l k;%s",
                 commands[i]);
        assert_string_equal(commands_of_aof(script), K_IS_V);
        assert_int_equal(file.skipped.n_losses,
                         strstr(script, "module") != NULL);
    }
}

static void test_redis_file_relative_expiry_counts_from_now(void **state)
{
    static const char *const scripts[] = {
        "SETEX k 9 v",
        "SET k v PX 9000",
        "SET k v;GETEX k EX 9",
        "SET k v PXAT 5;EXPIRE k 9",
        "SET k v EX 8;PEXPIRE k 9000 GT",
        "SET k v PXAT 5;SET k v XX PXAT 2000000009000"};
    (void)state;
    for (size_t i = 0; i < sizeof(scripts) / sizeof(scripts[0]); i++) {
        assert_string_equal(commands_of_aof(scripts[i]),
                            "*5 $3 SET $1 k $1 v $4 PXAT $13 2000000009000 ");
    }
}

static void test_redis_file_keepttl_over_a_list_keeps_the_expiry(void **state)
{
    (void)state;
    assert_string_equal(
        commands_of_aof("RPUSH k a;PEXPIREAT k 2000000009000;SET k v KEEPTTL"),
        "*5 $3 SET $1 k $1 v $4 PXAT $13 2000000009000 ");
}

/* The expiry has passed, which must not make the stream start again. */
static void test_redis_file_aof_keeps_the_times_of_a_stream(void **state)
{
    const char *text = commands_of_aof(
        "XADD s 1-1 f v;XGROUP CREATE s g 0;PEXPIREAT s 5;XCLAIM s g c 0 1-1 "
        "TIME 1234 RETRYCOUNT 7 FORCE JUSTID LASTID 1-1;PERSIST s;"
        "XADD gone 1-1 f v;PEXPIREAT gone 5;XADD gone 1-2 f v");
    (void)state;
    assert_non_null(strstr(text, "CREATE $1 s $1 g $3 1-1 "));
    assert_non_null(strstr(text, "TIME $4 1234 $10 RETRYCOUNT $1 7 "));
    assert_null(strstr(text, "gone"));
    assert_int_equal(file.skipped.n_losses, 0);
}

static void test_redis_file_missing_key_is_a_loss(void **state)
{
    static const char *const scripts[] = {
        "SET k v;EVAL script 0",
        "SET k v;SET h HYLL;PFADD h x",
        "SET k v;SET s old;SET s new UNKNOWN",
        "SET k v;SELECT 16;SET s v",
        "SET k v;SWAPDB 1 16",
        "MSET k v s old;SORT k ALPHA STORE s",
        "MSET k v s old;GEORADIUS k 0 0 1 km STOREDIST s",
        "SET k v;HSET h f v;HUNKNOWN h f;HSET h g w"};
    (void)state;
    for (size_t i = 0; i < sizeof(scripts) / sizeof(scripts[0]); i++) {
        assert_string_equal(commands_of_aof(scripts[i]), K_IS_V);
        assert_int_equal(file.skipped.n_losses, 1);
    }
}

static void test_redis_file_forms_for_replicas_succeed(void **state)
{
    (void)state;
    assert_string_equal(
        commands_of_aof(
            "HSETEX h PXAT 9 FIELDS 2 ex v f v;HPERSIST h FIELDS 1 f;"
            "HSETEX h KEEPTTL FIELDS 1 ex w"),
        "*4 $4 HSET $1 h $1 f $1 v ");
    assert_string_equal(
        commands_of_aof("HSETEX h KEEPTTL FIELDS 1 f v;"
                        "XADD s KEEPREF MAXLEN = 1 LIMIT 5 1-1 LIMIT v;"
                        "XTRIM s MINID = 1-0 LIMIT 5;DEL s"),
        "*4 $4 HSET $1 h $1 f $1 v ");
    assert_int_equal(file.skipped.n_losses, 0);
}

#define OLD_HASH "*4 $4 HSET $1 h $1 f $1 v "
#define OLD_ZSET "*6 $4 ZADD $1 z $3 1.5 $1 a $3 inf $1 b "

static void test_redis_file_old_types_are_read(void **state)
{
    (void)state;
    assert_string_equal(commands_of_golden("rdb-v9-old-types"), OLD_HASH
                        "*5 $3 SET $1 k $1 v $4 PXAT $13 4102444800000 *4 $5 "
                        "RPUSH $1 l $1 a $1 b " OLD_ZSET);
    assert_int_equal(file.error.code, 0);
    assert_int_equal(n_skipped("values of modules"), 1);
}

static void test_redis_file_damage_is_reported(void **state)
{
    static uint8_t data[GOLDEN_BYTES_MAX];
    size_t size = read_golden("rdb-v10-types", data);
    (void)state;
    for (size_t cut = 9; cut < size; cut += 7) {
        write_file("cut", data, cut);
        assert_string_equal(commands_of(path_of("cut")), "");
        assert_int_equal(file.error.code, ERR_CORRUPT);
        write_file("a.aof", data, cut);
        assert_string_equal(commands_of(path_of("a.aof")), "");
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
    assert_string_equal(commands_of(path_of("a.aof")),
                        "*5 $3 SET $1 k $2 vw $4 PXAT $13 4102444800000 "
                        "*3 $5 RPUSH $1 l $1 1 " COUNTER);
    assert_int_equal(file.error.code, 0);
    assert_int_equal(n_skipped("incomplete commands at the end"), 1);
    assert_memory_equal(data + size - n_skipped("bytes at the end") - 1, "\n*",
                        2);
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

/* A single transaction could not create 72 MiB in this way. */
static void test_redis_file_aof_may_create_any_number_of_bytes(void **state)
{
    static const char grow[] = "*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n"
                               "*4\r\n$8\r\nSETRANGE\r\n$1\r\nk\r\n"
                               "$7\r\n8388607\r\n$1\r\nx\r\n";
    static const char end[] =
        "*4\r\n$8\r\nSETRANGE\r\n$1\r\nk\r\n$8\r\n67174399\r\n$1\r\nx\r\n"
        "*3\r\n$6\r\nAPPEND\r\n$1\r\nk\r\n$1\r\ny\r\n" SET("k");
    static char aof[9 * sizeof(grow) + sizeof(end)];
    size_t size = 0;
    (void)state;
    for (unsigned i = 0; i < 9; i++) {
        size += (size_t)sprintf(aof + size, "%s", grow);
    }
    size += (size_t)sprintf(aof + size, "%s", end);
    write_file("c.aof", aof, size);
    assert_string_equal(commands_of(path_of("c.aof")), K_IS_V);
    assert_int_equal(file.skipped.n_losses, 1);
    assert_int_equal(n_skipped("failing APPEND commands"), 1); /* too large */
}

static void test_redis_file_manifest_lists_the_files(void **state)
{
    static const char manifest[] =
        "# comment\r\nfile \"\\x61.aof\" seq 2 type i\r\n"
        "file old.aof seq 1 type h\n"
        "type b seq 1 file b.aof\n";
    static uint8_t data[GOLDEN_BYTES_MAX];
    size_t size = read_golden("rdb-v9-old-types", data);
    (void)state;
    write_file("b.aof", data, size);
    write_file("x.manifest", manifest, sizeof(manifest) - 1);
    assert_string_equal(commands_of(folder), OLD_HASH
                        "*5 $3 SET $1 k $2 vw $4 PXAT $13 4102444800000 "
                        "*5 $5 RPUSH $1 l $1 1 $1 a $1 b " COUNTER OLD_ZSET);
    assert_int_equal(file.error.code, 0);
    assert_int_equal(n_skipped("values of modules"), 1);
    /* Only the last file may be incomplete. */
    write_file("b.aof", data, size - 9);
    (void)commands_of(folder);
    assert_int_equal(file.error.code, ERR_CORRUPT);
    write_file("x.manifest", "file a.aof seq 1\n", 17);
    (void)commands_of(folder);
    assert_non_null(strstr(file.error.message, "line 1: expected"));
    write_file("x.manifest", "", 0);
    (void)commands_of(folder);
    assert_non_null(strstr(file.error.message, "lists no file"));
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
        cmocka_unit_test(test_redis_file_keys_become_commands),
        cmocka_unit_test(test_redis_file_current_versions_succeed),
        cmocka_unit_test(test_redis_file_unknown_content_is_rejected),
        cmocka_unit_test(test_redis_file_expired_keys_keep_their_number),
        cmocka_unit_test(test_redis_file_replaced_string_is_not_imported),
        cmocka_unit_test(test_redis_file_relative_expiry_counts_from_now),
        cmocka_unit_test(test_redis_file_keepttl_over_a_list_keeps_the_expiry),
        cmocka_unit_test(test_redis_file_aof_keeps_the_times_of_a_stream),
        cmocka_unit_test(test_redis_file_missing_key_is_a_loss),
        cmocka_unit_test(test_redis_file_forms_for_replicas_succeed),
        cmocka_unit_test(test_redis_file_old_types_are_read),
        cmocka_unit_test(test_redis_file_damage_is_reported),
        cmocka_unit_test(test_redis_file_aof_is_executed),
        cmocka_unit_test(
            test_redis_file_aof_applies_only_complete_transactions),
        cmocka_unit_test(test_redis_file_aof_may_create_any_number_of_bytes),
        cmocka_unit_test(test_redis_file_manifest_lists_the_files),
        cmocka_unit_test(test_redis_file_string_replaced_by_a_set_is_ignored),
    };
    return cmocka_run_group_tests_name("redis_file", tests, make_folder,
                                       remove_folder);
}
