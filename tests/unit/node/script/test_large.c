/* Scripts with many or long strings, and the limit of their heap. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <sys/resource.h>
#include <unistd.h>

#include "node/resp/resp.h"
#include "node/script/internals.h"
#include "node/script/vm.h"
#include "tests/script/host.h"

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
#define MIB ((uint64_t)1 << 20)

enum { DIGITS = 8, N_SIMILAR = 20000, SIMILAR_BYTES = 1000 };

static unsigned n_generated;
static size_t longest_chain;

/* Strings that differ only where Lua's own hash skips them, if they have
 * SIMILAR_BYTES. */
static void write_similar(uint8_t *to, size_t size)
{
    char number[16];

    (void)snprintf(number, sizeof number, "%08u", n_generated++);
    memset(to, 'x', size);
    memcpy(to + size / 2 - DIGITS / 2, number, DIGITS);
}

/* redis.call(n, size) gives n new strings. */
static bool generate(void *ctx, uint32_t argc, const struct bytes *argv,
                     bool resp3, struct buffer *reply)
{
    size_t n = strtoul((const char *)argv[0].data, NULL, 10);
    size_t size = strtoul((const char *)argv[argc - 1].data, NULL, 10);

    (void)ctx;
    (void)resp3;
    resp_array(reply, n);
    for (size_t i = 0; i < n; i++) {
        buffer_printf(reply, "$%zu\r\n", size);
        write_similar(buffer_reserve(reply, size), size);
        buffer_commit(reply, size);
        buffer_append(reply, "\r\n", 2);
    }
    return true;
}

/* redis.log measures the buckets of all strings. Tables use the same hash. */
static void measure_chains(void *ctx, enum script_log_level level,
                           struct bytes text)
{
    const struct vm *v = (const void *)((struct host *)ctx)->engine;
    const struct internal_shared *shared = internal_shared_of(v->main);

    (void)level;
    (void)text;
    longest_chain = 0;
    for (int i = 0; i < shared->n_buckets; i++) {
        size_t n = 0;

        for (const struct internal_string *s = shared->buckets[i]; s != NULL;
             s = s->next) {
            n++;
        }
        longest_chain = n > longest_chain ? n : longest_chain;
    }
}

static int setup(void **state)
{
    static struct host h;

    host_init(&h);
    h.callbacks.call = generate;
    h.callbacks.log = measure_chains;
    h.callbacks.reply_max = 0;
    n_generated = 0;
    *state = &h;
    return 0;
}

static int teardown(void **state)
{
    host_close(*state);
    return 0;
}

static void check_with(struct host *h, const char *source, uint32_t argc,
                       const struct bytes *argv, enum script_result want,
                       const char *start)
{
    enum script_result got =
        host_eval(h, bytes_of(source), 0, argc, argv, false);
    struct bytes reply = buffer_bytes(&h->reply);

    if (got != want || reply.size < strlen(start) ||
        memcmp(reply.data, start, strlen(start)) != 0) {
        fail_msg("%s: result %d, %.*s", source, got, resp_shown(reply).size,
                 resp_shown(reply).text);
    }
    assert_true(script_engine_memory(h->engine) < 9 * MIB);
}

static void check(struct host *h, const char *source, enum script_result want,
                  const char *start)
{
    check_with(h, source, 0, NULL, want, start);
}

/* One allocation, which the caller frees. */
static struct bytes *similar_arguments(size_t n, size_t size)
{
    struct bytes *argv = malloc(n * (sizeof *argv + size));
    uint8_t *text = (uint8_t *)(argv + n);

    for (size_t i = 0; i < n; i++, text += size) {
        write_similar(text, size);
        argv[i] = (struct bytes){text, size};
    }
    return argv;
}

/* ---- similar strings ---- */

static void test_script_similar_strings_do_not_collide(void **state)
{
    static const char *const ways[] = {
        "ARGV[i]",
        "redis.call(1, 1000)[1]",
        "a .. n .. a",
        "table.concat({a, n, a})",
        "string.format('%s%d%s', a, n, a)",
        "(a .. n .. a):upper():reverse():sub(2)",
        "(a .. '-' .. a):gsub('-', n)",
        "cjson.decode('\"' .. a .. n .. a .. '\"')",
        "cmsgpack.unpack(cmsgpack.pack(a .. n .. a))",
        "struct.pack('c0I4c0', a, n, a)"};
    struct bytes *argv = similar_arguments(N_SIMILAR, SIMILAR_BYTES);

    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
        char source[512];

        (void)snprintf(source, sizeof source,
                       "local a, t, count = ('x'):rep(496), {}, 0 "
                       "for i = 1, %d do local n = 1e7 + i t[%s] = i end "
                       "for _ in pairs(t) do count = count + 1 end "
                       "redis.log(0, '') return count",
                       N_SIMILAR, ways[i]);
        longest_chain = 0;
        check_with(*state, source, i == 0 ? N_SIMILAR : 0, argv, SCRIPT_DONE,
                   ":20000\r\n");
        assert_in_range(longest_chain, 1, 16);
    }
    free(argv);
}

/* Each string becomes garbage and is used again, in all phases of the
 * collector. Equal strings must remain one object. */
static void test_script_long_strings_survive_the_collector(void **state)
{
    check(*state,
          "local a, kept = ('x'):rep(200), {} "
          "for i = 1, 300000 do "
          "  local n, slot = i % 5000, i % 1000 "
          "  assert(i <= 1000 or kept[slot] == a .. (i - 1000) % 5000) "
          "  kept[slot] = a .. n "
          "  local garbage = a .. -i "
          "end return collectgarbage('count') < 16000",
          SCRIPT_DONE, ":1");
}

/* ---- the heap ---- */

static void test_script_heap_follows_the_host(void **state)
{
    static const char source[] = "return #('x'):rep(2^21)";
    struct host *h = *state;

    for (int i = 0; i < 2; i++) {
        h->callbacks.heap_max = 3000000;
        check(h, source, SCRIPT_LIMIT_HEAP,
              "-ERR script exceeded its memory limit of 3000000 bytes");
        h->callbacks.heap_max = 16384 * MIB;
        check(h, source, SCRIPT_DONE, ":2097152");
    }
    check(h, "pcall(string.rep, 'x', 2^30 + 1)", SCRIPT_LIMIT_STRING,
          "-ERR script exceeded the limit of 1073741824 bytes for a string");
    h->callbacks.heap_max = 1;
    check(h, "return 1", SCRIPT_LIMIT_HEAP, "-ERR");
}

static void test_script_long_garbage_does_not_fill_the_heap(void **state)
{
    struct host *h = *state;

    h->callbacks.heap_max = 6 * MIB;
    check(h, "for i = 1, 50 do redis.call(1, 2^20) end", SCRIPT_DONE, "$-1");
    check(h, "local s = ('x'):rep(2^20) for i = 1, 50 do local t = s .. i end",
          SCRIPT_DONE, "$-1");
}

static void test_script_large_values_fit_a_large_heap(void **state)
{
    struct host *h = *state;
    struct bytes *argv = similar_arguments(1000000, 32);

    h->callbacks.heap_max = 512 * MIB;
    check_with(h, "return ARGV", 1000000, argv, SCRIPT_DONE, "*1000000\r\n");
    check(h, "return #table.concat(redis.call(1e6, 32))", SCRIPT_DONE,
          ":32000000");
    check(h, "local t = redis.call(4, 2^26) return t[4]:upper()", SCRIPT_DONE,
          "$67108864\r\nXXX");
    free(argv);
}

static uint64_t mapped_bytes(void)
{
    FILE *file = fopen("/proc/self/statm", "r");
    char line[128];

    assert_non_null(file);
    assert_non_null(fgets(line, sizeof line, file));
    assert_int_equal(fclose(file), 0);
    return strtoull(line, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE);
}

static void test_script_scarce_addresses_stop_only_large_scripts(void **state)
{
    static const char large[] = "return #('x'):rep(2^25)";
    struct host *h = *state;
    struct rlimit before, scarce;

    if (getenv("EMULATOR") != NULL) {
        skip(); /* qemu-user ignores the limit */
    }
    h->callbacks.heap_max = 1024 * MIB;
    assert_int_equal(getrlimit(RLIMIT_AS, &before), 0);
    scarce = (struct rlimit){mapped_bytes() + 60 * MIB, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_AS, &scarce), 0);
    check(h, "return #('x'):rep(2^23)", SCRIPT_DONE, ":8388608");
    check(h, large, SCRIPT_NO_MEMORY, "-ERR script got no memory");
    assert_int_equal(setrlimit(RLIMIT_AS, &before), 0);
    check(h, large, SCRIPT_DONE, ":33554432");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_script_similar_strings_do_not_collide),
        TEST(test_script_long_strings_survive_the_collector),
        TEST(test_script_heap_follows_the_host),
        TEST(test_script_long_garbage_does_not_fill_the_heap),
        TEST(test_script_large_values_fit_a_large_heap),
        TEST(test_script_scarce_addresses_stop_only_large_scripts),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
