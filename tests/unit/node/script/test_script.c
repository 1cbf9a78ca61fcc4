/* The interpreter: replies of Redis, isolation, and limits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>
#include <pthread.h>

#include "node/resp/resp.h"
#include "tests/lib/line.h"
#include "tests/lib/transcript.h"
#include "tests/script/host.h"

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
#define COUNT(array) (sizeof(array) / sizeof *(array))
/* A table with 95 elements whose length is 2^29. */
#define SPARSE                                                                 \
    "local t = {} for i = 1, 65 do t[-i] = 1 end "                             \
    "for i = 29, 0, -1 do t[2^i] = 1 end assert(#t == 2^29) "

static int setup(void **state)
{
    static struct host h;

    host_init(&h);
    *state = &h;
    return 0;
}

static int teardown(void **state)
{
    host_close(*state);
    return 0;
}

static bool reply_has(const struct host *h, const char *part)
{
    return memmem(buffer_data(&h->reply), buffer_size(&h->reply), part,
                  strlen(part)) != NULL;
}

/* The script gives this result, and one reply that contains `part`. */
static void check(struct host *h, const char *source, enum script_result want,
                  const char *part)
{
    enum script_result got = host_eval(h, bytes_of(source), 0, 0, NULL, false);
    struct bytes reply = {buffer_data(&h->reply), buffer_size(&h->reply)};

    if (got != want || !reply_has(h, part)) {
        fail_msg("%.300s: result %d, %.*s", source, got, resp_shown(reply).size,
                 resp_shown(reply).text);
    }
    assert_int_equal(resp_skip(reply, 1), reply.size);
}

/* ---- replies ---- */

static void check_transcript(struct host *h, bool resp3)
{
    struct transcript t;

    transcript_open(&t, "scripts", resp3);
    while (transcript_next(&t)) {
        struct line l;

        line_parse(&l, t.command);
        host_command(h, l.argc, l.argv, resp3);
        line_clear(&l);
        transcript_check(&t, buffer_data(&h->reply), buffer_size(&h->reply));
    }
    transcript_close(&t);
}

static void test_script_resp2_replies_match_redis(void **state)
{
    check_transcript(*state, false);
}

static void test_script_resp3_replies_match_redis(void **state)
{
    check_transcript(*state, true);
}

static bool echo(void *ctx, uint32_t argc, const struct bytes *argv, bool resp3,
                 struct buffer *reply)
{
    (void)ctx;
    (void)resp3;
    buffer_append(reply, argv[0].data, argv[0].size);
    return argc == 1;
}

static void test_script_resp3_types_survive_both_conversions(void **state)
{
    struct bytes types =
        bytes_of("*8\r\n#t\r\n#f\r\n,1.5\r\n(123\r\n=5\r\ntxt:a\r\n~1\r\n:1\r\n"
                 "%1\r\n$1\r\nk\r\n+v\r\n-E e\r\n");
    struct host *h = *state;

    h->callbacks.call = echo;
    (void)host_eval(h, bytes_of("redis.setresp(3) return redis.call(ARGV[1])"),
                    0, 1, &types, true);
    assert_int_equal(buffer_size(&h->reply), types.size);
    assert_memory_equal(buffer_data(&h->reply), types.data, types.size);
    check(h, "redis.call('*2\\r\\n:1\\r\\n')", SCRIPT_DONE, "cannot convert");
    check(h, "redis.call('')", SCRIPT_DONE, "cannot convert");
}

static void test_script_error_without_text_is_reported(void **state)
{
    check(*state, "error({})", SCRIPT_DONE, "-ERR unknown error script: ");
    check(*state, "error('a\\r\\n+b')", SCRIPT_DONE, "a  +b script: ");
}

static void
test_script_replaced_functions_behave_like_those_of_lua(void **state)
{
    check(*state,
          "local s = '@AZ[`az{\\200\\0' "
          "return {ok = table.concat({table.concat({1, 'b', 2.5}, ', ', 2), "
          "table.concat({}, 'x'), table.concat({[0] = 'a', 'b'}, 7, 0, 1), "
          "tostring(s:upper() == '@AZ[`AZ{\\200\\0'), "
          "tostring(s:lower() == '@az[`az{\\200\\0')}, '|')}",
          SCRIPT_DONE, "+b, 2.5||a7b|true|true\r\n");
    check(*state, "table.concat({1, {}})", SCRIPT_DONE,
          "user_script:1: invalid value (table) at index 2 in table for "
          "'concat'");
}

static void test_script_log_and_rights_reach_the_host(void **state)
{
    struct host *h = *state;

    check(h, "redis.log(redis.LOG_NOTICE, 'a', {}, 1)", SCRIPT_DONE, "$-1");
    assert_int_equal(buffer_size(&h->logged), 6);
    assert_memory_equal(buffer_data(&h->logged), "2 a 1\n", 6);
    check(h, "redis.log(0, ('a'):rep(5000), 'b')", SCRIPT_DONE, "$-1");
    assert_int_equal(buffer_size(&h->logged), 1024 + 3);
    check(h, "return redis.acl_check_cmd('del', 'k')", SCRIPT_DONE, "$-1");
}

static void test_script_flags_are_parsed(void **state)
{
    struct host *h = *state;
    unsigned flags;

    assert_true(script_flags(bytes_of("return 1"), &flags, &h->reply));
    assert_int_equal(flags, 0);
    assert_true(script_flags(
        bytes_of("#!lua  flags=allow-cross-slot-keys,no-writes\r\n"), &flags,
        &h->reply));
    assert_int_equal(flags, SCRIPT_SHEBANG | SCRIPT_NO_WRITES |
                                SCRIPT_ALLOW_CROSS_SLOT_KEYS);
}

/* ---- isolation ---- */

static void test_script_globals_are_only_the_listed_ones(void **state)
{
    check(*state,
          "local t = {} for k in pairs(_G) do t[#t + 1] = k end table.sort(t) "
          "return {ok = table.concat(t, ' ') .. ' ' .. type(string.dump)}",
          SCRIPT_DONE,
          "+ARGV KEYS _G _VERSION assert bit cjson cmsgpack collectgarbage "
          "coroutine error gcinfo getmetatable ipairs math next os pairs pcall "
          "rawequal rawget rawset redis select server setmetatable string "
          "struct "
          "table tonumber tostring type unpack xpcall nil\r\n");
    check(*state, "\033LuaQ", SCRIPT_INVALID, "bytecode is not allowed");
}

static void test_script_os_has_only_the_clock_of_the_host(void **state)
{
    check(*state, "return {ok = next(os) .. type(next(os, 'clock'))}",
          SCRIPT_DONE, "+clocknil\r\n");
    check(*state, "return os.clock() * 10", SCRIPT_DONE, ":15\r\n");
}

static void test_script_changes_do_not_reach_the_next_call(void **state)
{
    /* `pairs` returns the table behind a guard. */
    static const char source[] =
        "local _, real = pairs(math) real.pi = real.pi + 1 "
        "return {math.pi, cjson.encode_max_depth(cjson.encode_max_depth() + "
        "1)}";

    for (int i = 0; i < 3; i++) {
        check(*state, source, SCRIPT_DONE, "*2\r\n:4\r\n:1001\r\n");
    }
}

static void test_script_random_depends_on_seed_and_call(void **state)
{
    static const char source[] = "math.randomseed(1)";
    char seen[4][32] = {{0}};

    (void)state;
    for (int i = 0; i < 4; i++) {
        struct host h;

        host_init(&h);
        h.callbacks.random = i == 2;
        for (int n = i == 3 ? 3 : 1; n > 0; n--) {
            check(&h, source, SCRIPT_DONE, "$-1");
        }
        check(&h, "return math.random(1e9)", SCRIPT_DONE, ":");
        memcpy(seen[i], buffer_data(&h.reply), buffer_size(&h.reply));
        host_close(&h);
    }
    assert_string_equal(seen[0], seen[1]);
    assert_string_not_equal(seen[0], seen[2]);
    assert_string_not_equal(seen[0], seen[3]);
}

/* ---- limits ---- */

static void test_script_endless_work_is_stopped(void **state)
{
    static const char *const sources[] = {
        "while true do end",
        "while true do pcall(function() while true do end end) end",
        "xpcall(error, function() while true do end end)",
        "coroutine.wrap(function() while true do end end)()",
        "local function f(n) for i = 1, n > 0 and 2 or 0 do "
        "coroutine.wrap(f)(n - 1) end end f(60)",
        "('a'):rep(99):find(('a*'):rep(20) .. 'b')",
        "('('):rep(1e5):gsub('%b()', '')",
        "('a'):rep(1e5):gsub('', ('%0'):rep(1e5))",
        "table.insert({}, -2^31 + 1, 1)",
        SPARSE "table.remove(t, 1)",
        SPARSE "table.foreachi(t, math.randomseed)",
        SPARSE "table.sort(t, rawequal)",
        "local t = {} for i = 1, 60 do t = {t, t} end cjson.encode(t)",
        "local t = {} for i = 1, 16 do t[i] = t end cmsgpack.pack(t)",
        "local t = {} for i = 1, 60 do t = {t, t} end return t"};
    struct host *h = *state;

    h->callbacks.instructions_max = 500000;
    for (size_t i = 0; i < COUNT(sources); i++) {
        check(h, sources[i], SCRIPT_LIMIT_TIME, "time limit and had no effect");
    }
    check(h, "return #(''):rep(2^31 - 1)", SCRIPT_DONE, ":0");
}

static int n_paces_left;

static bool count_down(void *ctx)
{
    (void)ctx;
    return n_paces_left-- > 0;
}

static void test_script_stop_at_any_point_leaves_engine_usable(void **state)
{
    static const char source[] =
        "local t = {} for i = 1, 200 do t[i] = i .. 'x' end "
        "return #cjson.decode(cjson.encode(t))";
    struct host *h = *state;
    int n = 0;

    h->callbacks.pace = count_down;
    do {
        script_engine_clear(h->engine);
        n_paces_left = n++;
    } while (host_eval(h, bytes_of(source), 0, 0, NULL, false) ==
             SCRIPT_LIMIT_TIME);
    assert_true(reply_has(h, ":200\r\n"));
    assert_true(n > 50);
}

static void test_script_source_is_paced_and_bounded(void **state)
{
    struct host *h = *state;
    char *source = calloc(1, SCRIPT_SOURCE_MAX + 2);

    memset(source, ' ', SCRIPT_SOURCE_MAX + 1);
    check(h, source, SCRIPT_INVALID, "the limit is 4194304");
    h->callbacks.instructions_max = 100000;
    check(h, source + 1, SCRIPT_LIMIT_TIME, "time limit");
    h->callbacks.instructions_max = 0;
    check(h, source + 1, SCRIPT_DONE, "$-1");
    free(source);
}

static void test_script_full_heap_is_reported_and_returned(void **state)
{
    struct host *h = *state;

    check(h, "pcall(string.rep, 'a', 2^40)", SCRIPT_LIMIT_HEAP,
          "134217728 bytes");
    check(h, "pcall(function() local s = 'a' while true do s = s .. s end end)",
          SCRIPT_LIMIT_HEAP, "134217728 bytes");
    check(h,
          "local t = {} for i = 1, 200 do t[i] = t[1] or ('1'):rep(1e6) end "
          "math.max(unpack(t))",
          SCRIPT_LIMIT_HEAP, "134217728 bytes");
    assert_true(script_engine_memory(h->engine) < 9 << 20);
}

static void test_script_garbage_is_collected(void **state)
{
    check(*state,
          "local s, piece = '', ('x'):rep(4000) "
          "for i = 1, 400 do s = s .. piece end return #s",
          SCRIPT_DONE, ":1600000");
}

static void test_script_long_reply_is_replaced(void **state)
{
    struct host *h = *state;

    h->callbacks.reply_max = 100;
    check(h, "return ('a'):rep(93)", SCRIPT_DONE, "$93");
    check(h, "return ('a'):rep(94)", SCRIPT_LIMIT_REPLY, "100 bytes");
    check(h, "local t = {} t[1] = t return t", SCRIPT_LIMIT_REPLY, "100 bytes");
}

static void test_script_stop_by_host_cannot_be_caught(void **state)
{
    struct host *h = *state;

    h->callbacks.call = echo;
    check(h, "pcall(redis.pcall, '-MY limit\\r\\n', 1)", SCRIPT_STOPPED,
          "-MY limit\r\n");
    check(h, "redis.pcall(':1\\r\\n', 1)", SCRIPT_STOPPED, "had no effect");
}

static void test_script_images_are_bounded_and_evicted_by_use(void **state)
{
    struct host *h = *state;
    char used[SCRIPT_SHA_SIZE + 1], unused[SCRIPT_SHA_SIZE + 1];
    struct bytes invalid = bytes_of("?"); /* fails unless there is an image */

    assert_int_equal(script_engine_memory(h->engine), 0);
    script_sha(bytes_of("return 0"), used);
    script_sha(bytes_of("return 1"), unused);
    for (int i = 0; i < 1500; i++) {
        char source[32];

        (void)snprintf(source, sizeof source, "return %d", i);
        check(h, source, SCRIPT_DONE, source + 7);
        assert_int_equal(
            script_compile(h->engine, used, invalid, &h->callbacks, &h->reply),
            SCRIPT_DONE);
    }
    assert_in_range(script_engine_memory(h->engine), SCRIPT_IMAGES_MAX / 2,
                    SCRIPT_IMAGES_MAX + (1 << 20));
    assert_int_equal(
        script_compile(h->engine, unused, invalid, &h->callbacks, &h->reply),
        SCRIPT_INVALID);
}

static void test_script_that_has_not_run_has_no_image(void **state)
{
    struct host *h = *state;
    struct bytes source = bytes_of("return 0"), invalid = bytes_of("?");
    char sha[SCRIPT_SHA_SIZE + 1];

    script_sha(source, sha);
    assert_int_equal(
        script_compile(h->engine, sha, source, &h->callbacks, &h->reply),
        SCRIPT_DONE);
    assert_int_equal(
        script_compile(h->engine, sha, invalid, &h->callbacks, &h->reply),
        SCRIPT_INVALID);
}

static void test_script_image_has_lines_but_no_garbage(void **state)
{
    enum { N_FUNCTIONS = 100 };
    struct host *h = *state;
    struct buffer source = {0};
    size_t before;

    check(h, "return 0", SCRIPT_DONE, ":0");
    before = script_engine_memory(h->engine) - script_engine_heap(h->engine);
    for (int i = 0; i < N_FUNCTIONS; i++) {
        buffer_printf(&source,
                      "local function f(a) return a.b, a.c, a.d end\n");
    }
    buffer_printf(&source, "local job\nreturn job.id%c", '\0');
    for (int run = 0; run < 2; run++) {
        check(h, (const char *)buffer_data(&source), SCRIPT_DONE,
              "user_script:102: attempt to index local 'job'");
    }
    /* `before` has two images with the libraries, and this is a third. */
    assert_in_range(script_engine_memory(h->engine) -
                        script_engine_heap(h->engine) - before - before / 2,
                    N_FUNCTIONS * 100, N_FUNCTIONS * 400);
    buffer_close(&source);
}

/* The bytecode of each nested function repeats the name of an upvalue. */
static void test_script_with_huge_bytecode_runs_as_compiled(void **state)
{
    enum { DEPTH = 60, NAME_BYTES = SCRIPT_SOURCE_MAX / 8 };
    static char name[NAME_BYTES + 1];
    struct host *h = *state;
    struct buffer source = {0};

    memset(name, 'n', NAME_BYTES);
    buffer_printf(&source, "local %s local f = ", name);
    for (int i = 0; i < DEPTH; i++) {
        buffer_printf(&source, "function() return ");
    }
    buffer_printf(&source, "%s", name);
    for (int i = 0; i < DEPTH; i++) {
        buffer_printf(&source, " end");
    }
    buffer_printf(&source, " return 7%c", '\0');
    /* Reading a byte of source or bytecode counts as an instruction. */
    h->callbacks.instructions_max = SCRIPT_SOURCE_MAX;
    check(h, (const char *)buffer_data(&source), SCRIPT_DONE, ":7");
    buffer_close(&source);
}

/* ---- the C stack ---- */

static const char *const deep[][2] = {
    {"local function f() return pcall(f) end return {f()}", "stack overflow"},
    {"local function f() string.gsub('a', '.', f) end f()", "stack overflow"},
    {"local function f() table.sort({1, 2}, f) end f()", "stack overflow"},
    {"local function f() coroutine.wrap(f)() end f()", "stack overflow"},
    {"local function f() string.format('%d') end return {xpcall(f, f)}",
     "error in error handling"},
    {"return ('a'):rep(1e5):find(('a?'):rep(1e5))", "pattern too complex"},
    {"cmsgpack.unpack(('\\145'):rep(1e5))", "stack overflow"},
    {"cjson.decode_max_depth(1e9) cjson.decode(('['):rep(1e5))", "too many"},
    {"cjson.encode_max_depth(1e9) local t = {} t.t = t cjson.encode(t)",
     "excessive nesting"},
    {"local t = {} t[1] = t return t", "reached lua stack limit"},
    /* The checked recursion, and on top of it the unchecked one. */
    {"local t = {} for i = 1, 2000 do t[i] = i end "
     "local function g() return pcall(g) end "
     "local function f() g() table.sort(t, f) end f()",
     "stack overflow"}};

static void *run_deep(void *ctx)
{
    struct host *h = ctx;

    for (size_t i = 0; i < COUNT(deep); i++) {
        if (host_eval(h, bytes_of(deep[i][0]), 0, 0, NULL, false) !=
                SCRIPT_DONE ||
            !reply_has(h, deep[i][1])) {
            return (void *)deep[i][0];
        }
    }
    return NULL;
}

static void test_script_deep_recursion_fits_the_stack(void **state)
{
    pthread_attr_t attributes;
    pthread_t thread;
    void *failed;

    assert_int_equal(pthread_attr_init(&attributes), 0);
    /* Without the share of the host. */
    assert_int_equal(
        pthread_attr_setstacksize(&attributes, SCRIPT_STACK_BYTES / 4 * 3), 0);
    assert_int_equal(pthread_create(&thread, &attributes, run_deep, *state), 0);
    assert_int_equal(pthread_join(thread, &failed), 0);
    assert_int_equal(pthread_attr_destroy(&attributes), 0);
    assert_string_equal(failed != NULL ? failed : "", "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_script_resp2_replies_match_redis),
        TEST(test_script_resp3_replies_match_redis),
        TEST(test_script_resp3_types_survive_both_conversions),
        TEST(test_script_error_without_text_is_reported),
        TEST(test_script_replaced_functions_behave_like_those_of_lua),
        TEST(test_script_log_and_rights_reach_the_host),
        TEST(test_script_flags_are_parsed),
        TEST(test_script_globals_are_only_the_listed_ones),
        TEST(test_script_os_has_only_the_clock_of_the_host),
        TEST(test_script_changes_do_not_reach_the_next_call),
        TEST(test_script_random_depends_on_seed_and_call),
        TEST(test_script_endless_work_is_stopped),
        TEST(test_script_stop_at_any_point_leaves_engine_usable),
        TEST(test_script_source_is_paced_and_bounded),
        TEST(test_script_full_heap_is_reported_and_returned),
        TEST(test_script_garbage_is_collected),
        TEST(test_script_long_reply_is_replaced),
        TEST(test_script_stop_by_host_cannot_be_caught),
        TEST(test_script_images_are_bounded_and_evicted_by_use),
        TEST(test_script_that_has_not_run_has_no_image),
        TEST(test_script_image_has_lines_but_no_garbage),
        TEST(test_script_with_huge_bytecode_runs_as_compiled),
        TEST(test_script_deep_recursion_fits_the_stack),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
