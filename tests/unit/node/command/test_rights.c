/* What the rules of a user allow. */
#include "tests/unit/node/command/command_fixture.h"

#include "node/command/rights.h"
#include "tests/lib/line.h"

static enum rights_result result_of(const char *rules, uint32_t argc,
                                    const struct bytes *argv)
{
    struct rights rights;
    struct bytes key;
    uint64_t n_steps = 0;
    rights_init(&rights, bytes_of(rules));
    return rights_check(&rights, command_find(argv[0]), argc, argv, &key,
                        &n_steps);
}

static void test_rights_rules_have_the_meaning_of_redis(void **state)
{
    static const struct {
        const char *rules, *line;
        enum rights_result result;
    } cases[] = {
        {"~* +@all -get", "GET a", RIGHTS_NO_COMMAND},
        {"~* -get +@read", "GET a", RIGHTS_ALLOWED},
        {"~* +@write +@read", "ACL SETUSER u", RIGHTS_NO_COMMAND},
        {"+@all -@admin", "CONFIG SET a b", RIGHTS_NO_COMMAND},
        {"+@all -@admin", "CONCORDKV COMPACT", RIGHTS_NO_COMMAND},
        {"+@all -@admin", "CLIENT KILL ID 1", RIGHTS_NO_COMMAND},
        {"+@all -@admin", "CLIENT SETNAME a", RIGHTS_ALLOWED},
        {"+config|get", "CONFIG get a", RIGHTS_ALLOWED},
        {"+config|get", "CONFIG set a b", RIGHTS_NO_COMMAND},
        {"-config|set +config", "CONFIG SET a b", RIGHTS_ALLOWED},
        {"+later +ping", "PING", RIGHTS_ALLOWED},
        {"~* +@all -debug -client|pause", "CLIENT ID", RIGHTS_ALLOWED},
        {"+select|0 +select|2", "SELECT 0", RIGHTS_ALLOWED},
        {"+select|0 +select|2", "SELECT 1", RIGHTS_NO_COMMAND},
        {"+select|0", "ECHO 0", RIGHTS_NO_COMMAND},
        {"+@all -select +select|0 -@write", "SELECT 0", RIGHTS_ALLOWED},
        {"+select|0 -select", "SELECT 0", RIGHTS_NO_COMMAND},
        {"+select|0 -@connection", "SELECT 0", RIGHTS_NO_COMMAND},
        {"+info|memory", "INFO MEMORY", RIGHTS_ALLOWED},
        {"+info|memory", "INFO", RIGHTS_NO_COMMAND},
        {"~b +get|a", "GET a", RIGHTS_NO_KEY},
        {"+select|0 +config|later", "CONFIG later", RIGHTS_NO_COMMAND},
        {"%W~a +@all", "SET a get", RIGHTS_ALLOWED},
        {"%W~a +@all", "SET a v GET", RIGHTS_NO_KEY},
        {"%W~a +@all", "SET a v IFEQ guess", RIGHTS_NO_KEY},
        {"%W~a +@all", "GETDEL a", RIGHTS_NO_KEY},
        {"%W~a ~b +@all", "RENAME a b", RIGHTS_NO_KEY},
        {"%W~a ~b +@all", "BITOP NOT b a", RIGHTS_NO_KEY},
        {"%R~a %W~b +@all", "COPY a b", RIGHTS_ALLOWED},
        {"%R~a %W~b +@all", "COPY b a", RIGHTS_NO_KEY},
        {"%R~a %W~b +@all", "SORT a BY nosort GET # STORE b", RIGHTS_ALLOWED},
        {"%R~a %W~b +@all", "SORT a STORE b STORE a", RIGHTS_NO_KEY},
        {"~a* +@all", "SORT a BY a*", RIGHTS_NO_KEY},
        {"~a* +@all", "SORT_RO a GET *", RIGHTS_NO_KEY},
        {"%R~* +@all", "SORT a GET *", RIGHTS_ALLOWED},
        {"%R~a %W~b +@all", "GEORADIUS a 0 0 1 m STORE b", RIGHTS_ALLOWED},
        {"~a +@all", "GEORADIUSBYMEMBER a m 1 m STOREDIST b", RIGHTS_NO_KEY},
        {"~a +@all", "PFMERGE a b", RIGHTS_NO_KEY},
        {"~? +@all", "CONCORDKV BACKUP LIST", RIGHTS_NO_KEY},
        {"%R~* +concordkv|backup", "CONCORDKV BACKUP LIST", RIGHTS_ALLOWED}};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct line l;
        line_parse(&l, cases[i].line);
        if (result_of(cases[i].rules, l.argc, l.argv) != cases[i].result) {
            fail_msg("%s: %s", cases[i].rules, cases[i].line);
        }
        line_clear(&l);
    }
}

static void test_rights_other_key_in_any_command_is_rejected(void **state)
{
    const struct bytes a = bytes_of("a");
    unsigned n;
    (void)state;
    for (const struct command *c = command_table(&n); n > 0; c++, n--) {
        struct bytes argv[] = {bytes_of(c->name), a, a, a, a, a, a, a};
        uint32_t argc = c->arity > 0 ? (uint32_t)c->arity : 8;
        struct command_keys keys = command_effects(c, argc, argv).keys;
        assert_int_equal(result_of("~a &a +@all", argc, argv),
                         (c->flags & COMMAND_READS_ALL) != 0 ? RIGHTS_NO_KEY
                                                             : RIGHTS_ALLOWED);
        assert_int_equal(result_of("%R~* +@all", argc, argv) == RIGHTS_NO_KEY,
                         c->first_key > 0 && (c->flags & COMMAND_WRITE) != 0 &&
                             (c->flags & COMMAND_MAY_STORE) == 0);
        for (uint32_t i = 0; i < keys.n; i++) {
            argv[command_key_at(&keys, i)] = bytes_of("b");
            assert_int_equal(result_of("~a +@all", argc, argv), RIGHTS_NO_KEY);
            argv[command_key_at(&keys, i)] = a;
        }
    }
}

static void test_rights_slow_match_is_rejected(void **state)
{
    static char key[STORE_KEY_MAX];
    struct bytes argv[64] = {bytes_of("MGET")};
    (void)state;
    memset(key, 'a', sizeof key - 1);
    for (unsigned i = 1; i < 64; i++) {
        argv[i] = bytes_of(key);
    }
    assert_int_equal(result_of("~*aaaab* ~a* +@all", 2, argv), RIGHTS_ALLOWED);
    assert_int_equal(result_of("~*aaaab* ~a* +@all", 64, argv),
                     RIGHTS_TOO_SLOW);
}

static void test_rights_rules_of_redis_are_valid(void **state)
{
    static const char *const valid[] = {
        "-debug",         "-EVAL",     "-monitor",      "-bgsave",
        "+publish",       "+select|0", "-client|pause", "+debug|sleep",
        "-script|load",   "-@geo",     "-get",          "+config|get",
        "-restore-asking"};
    static const char *const invalid[] = {
        "+",         "-flushal",      "-debu",          "+@nothing",  "+|",
        "-select|0", "+select|",      "+select|0|1",    "+config|no", "+no|0",
        "-debug|a",  "+debug|a +get", "+select|0 +get", "-debug decr"};
    (void)state;
    for (size_t i = 0; i < sizeof valid / sizeof *valid; i++) {
        assert_true(rights_is_rule(bytes_of(valid[i])));
    }
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        assert_false(rights_is_rule(bytes_of(invalid[i])));
    }
}

static bool includes(const char *rules, const char *other_rules)
{
    struct rights r, other;
    rights_init(&r, bytes_of(rules));
    rights_init(&other, bytes_of(other_rules));
    return rights_include(&r, &other);
}

static void test_rights_loss_of_an_argument_is_reported(void **state)
{
    (void)state;
    assert_false(includes("+select|1", "+select|0 +select|1"));
    assert_false(includes("+select|0 -select", "+select|0"));
    assert_true(includes("+select|0 +select|1", "+select|1"));
    assert_true(includes("+@connection", "+select|1"));
    assert_true(includes("+get", "+select|1 -select"));
}

/* destination count key... [option...] */
static void counted_keys(uint32_t argc, const struct bytes *argv,
                         struct command_effects *effects)
{
    (void)argc;
    effects->keys.n = 1u + argv[2].data[0] - '0';
    effects->keys.second = 3;
    effects->keys.other_access = COMMAND_ACCESS_READ;
}

static void test_rights_counted_keys_are_checked(void **state)
{
    struct command c = *command_by_code(COMMAND_CODE_APPEND);
    struct rights rights;
    struct bytes key;
    uint64_t n_steps = 0;
    struct line l;
    (void)state;
    c.effects = counted_keys;
    line_parse(&l, "UNION to 2 a b option");
    rights_init(&rights, bytes_of("%W~to %R~[ab] +@all"));
    assert_int_equal(rights_check(&rights, &c, l.argc, l.argv, &key, &n_steps),
                     RIGHTS_ALLOWED);
    rights_init(&rights, bytes_of("%W~to %R~a +@all"));
    assert_int_equal(rights_check(&rights, &c, l.argc, l.argv, &key, &n_steps),
                     RIGHTS_NO_KEY);
    assert_true(bytes_is(key, "b"));
    line_clear(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rights_rules_have_the_meaning_of_redis),
        cmocka_unit_test(test_rights_other_key_in_any_command_is_rejected),
        cmocka_unit_test(test_rights_rules_of_redis_are_valid),
        cmocka_unit_test(test_rights_loss_of_an_argument_is_reported),
        cmocka_unit_test(test_rights_counted_keys_are_checked),
        cmocka_unit_test(test_rights_slow_match_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
