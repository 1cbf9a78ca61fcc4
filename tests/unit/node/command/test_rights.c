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
        {"%W~a +@all", "SET a get", RIGHTS_ALLOWED},
        {"%W~a +@all", "SET a v GET", RIGHTS_NO_KEY},
        {"%W~a +@all", "SET a v IFEQ guess", RIGHTS_NO_KEY},
        {"%W~a +@all", "GETDEL a", RIGHTS_NO_KEY},
        {"%W~a ~b +@all", "RENAME a b", RIGHTS_NO_KEY},
        {"%W~a ~b +@all", "BITOP NOT b a", RIGHTS_NO_KEY},
        {"%R~a %W~b +@all", "COPY a b", RIGHTS_ALLOWED},
        {"%R~a %W~b +@all", "COPY b a", RIGHTS_NO_KEY},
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
        struct bytes argv[] = {bytes_of(c->name), a, a, a, a, a, a};
        uint32_t argc = c->arity > 0 ? (uint32_t)c->arity : 7;
        assert_int_equal(result_of("~a +@all", argc, argv), RIGHTS_ALLOWED);
        assert_int_equal(result_of("%R~* +@all", argc, argv) == RIGHTS_NO_KEY,
                         c->first_key > 0 && (c->flags & COMMAND_WRITE) != 0);
        for (int i = 0; i < (int)command_n_keys(c, argc); i++) {
            argv[c->first_key + i * c->key_step] = bytes_of("b");
            assert_int_equal(result_of("~a +@all", argc, argv), RIGHTS_NO_KEY);
            argv[c->first_key + i * c->key_step] = a;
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rights_rules_have_the_meaning_of_redis),
        cmocka_unit_test(test_rights_other_key_in_any_command_is_rejected),
        cmocka_unit_test(test_rights_slow_match_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
