/* Payloads of command entries: encoding, decoding and damage. */
#include "tests/unit/node/command/proposal_damage.h"

#include "node/command/command.h"
#include "util/block.h"
#include "tests/lib/golden.h"

static void *encode(uint16_t code, uint32_t argc, struct bytes *argv,
                    uint32_t *size)
{
    struct proposal p = {.kind = PROPOSAL_COMMAND,
                         .level = LEVEL_2,
                         .origin = 300,
                         .request_id = 0x0102030405060708u,
                         .clock_ms = 0x1112131415161718u,
                         .code = code,
                         .argc = argc,
                         .argv = argv};
    void *block = proposal_encode(&p, size);

    assert_non_null(block);
    assert_int_equal(block_size(block), *size);
    return block;
}

/* clang-format off */
static const uint8_t golden[] = {
    1, 1, 0xac, 0x02,                               /* version, kind, origin */
    8, 7, 6, 5, 4, 3, 2, 1,                         /* request id */
    0x18, 0x17, 0x16, 0x15, 0x14, 0x13, 0x12, 0x11, /* clock */
    COMMAND_CODE_SET, 0,                            /* code */
    2, 3, 'k', 'e', 'y', 2, 'v', 0};                /* argc, arguments */
/* clang-format on */

enum { AT_CLOCK = 12, AT_CODE = 20, AT_ARGC = 22, AT_KEY = 24 };

static void test_proposal_encoding_is_stable(void **state)
{
    struct bytes argv[] = {
        bytes_of("SET"), bytes_of("key"), {(const uint8_t *)"v", 2}};
    uint32_t size;
    void *block = encode(COMMAND_CODE_SET, 3, argv, &size);

    (void)state;
    assert_int_equal(size, sizeof golden);
    assert_memory_equal(block, golden, sizeof golden);
    block_unref(block);
}

static void test_proposal_encoded_command_is_decoded(void **state)
{
    struct proposal p;

    (void)state;
    assert_int_equal(proposal_decode(golden, sizeof golden, &p), 0);
    assert_int_equal(p.kind, PROPOSAL_COMMAND);
    assert_int_equal(p.origin, 300);
    assert_true(p.request_id == 0x0102030405060708u);
    assert_true(p.clock_ms == 0x1112131415161718u);
    assert_int_equal(p.code, COMMAND_CODE_SET);
    assert_int_equal(p.argc, 3);
    assert_memory_equal(p.argv[0].data, "SET", 3);
    assert_ptr_equal(p.argv[1].data, golden + AT_KEY);
    assert_int_equal(p.argv[1].size, 3);
    assert_int_equal(p.argv[2].size, 2);
    assert_ptr_equal(p.argv, p.inline_argv);
    proposal_clear(&p);
    assert_null(p.argv);
}

static void test_proposal_many_arguments_are_decoded(void **state)
{
    enum { N = 1001 };
    struct bytes *argv = calloc(N, sizeof *argv);
    uint8_t *data = calloc(1, N);
    struct proposal p;
    uint32_t size;
    void *block;

    (void)state;
    assert_non_null(argv);
    assert_non_null(data);
    for (unsigned i = 0; i < N; i++) {
        argv[i].data = data;
        argv[i].size = i;
        data[i] = (uint8_t)i;
    }
    block = encode(COMMAND_CODE_MSET, N, argv, &size);
    assert_int_equal(proposal_decode(block, size, &p), 0);
    assert_int_equal(p.argc, N);
    for (unsigned i = 1; i < N; i++) {
        assert_int_equal(p.argv[i].size, i);
        assert_memory_equal(p.argv[i].data, data, i);
    }
    proposal_clear(&p);
    block_unref(block);
    free(argv);
    free(data);
}

static void test_proposal_command_without_arguments_succeeds(void **state)
{
    struct bytes argv[] = {bytes_of("FLUSHALL")};
    struct proposal p;
    uint32_t size;
    void *block = encode(COMMAND_CODE_FLUSHALL, 1, argv, &size);

    (void)state;
    assert_int_equal(proposal_decode(block, size, &p), 0);
    assert_int_equal(p.argc, 1);
    assert_memory_equal(p.argv[0].data, "FLUSHALL", 8);
    proposal_clear(&p);
    block_unref(block);
}

static void test_proposal_first_key_is_found_in_a_complete_head(void **state)
{
    struct bytes argv[] = {bytes_of("FLUSHDB"), bytes_of("ASYNC")};
    struct proposal p;
    struct bytes key;
    unsigned db;
    uint32_t size;
    void *block = encode(COMMAND_CODE_FLUSHDB, 2, argv, &size);

    (void)state;
    assert_false(proposal_first_key(block, size, &db, &key));
    block_unref(block);
    assert_int_equal(proposal_decode(golden, sizeof golden, &p), 0);
    for (size_t n = 0; n < AT_KEY + p.argv[1].size; n++) {
        assert_false(proposal_first_key(golden, n, &db, &key));
    }
    p.db = 5;
    for (; p.stamp.session < 2; p.stamp.session++) {
        block = proposal_encode(&p, &size);
        assert_true(proposal_first_key(block, size, &db, &key));
        assert_int_equal(db, 5);
        assert_int_equal(bytes_compare(key, p.argv[1]), 0);
        block_unref(block);
        p.level = LEVEL_4;
    }
    proposal_clear(&p);
}

static void test_proposal_clock_is_set_in_place(void **state)
{
    uint8_t bytes[sizeof golden];
    uint8_t want[sizeof golden];
    struct proposal p;

    (void)state;
    memcpy(bytes, golden, sizeof golden);
    memcpy(want, golden, sizeof golden);
    proposal_set_clock(bytes, sizeof bytes, 77);
    memset(want + AT_CLOCK, 0, 8);
    want[AT_CLOCK] = 77;
    assert_memory_equal(bytes, want, sizeof want);
    assert_int_equal(proposal_decode(bytes, sizeof bytes, &p), 0);
    assert_int_equal(p.clock_ms, 77);
    proposal_clear(&p);
    /* Too short for a clock, so nothing changes. */
    for (uint32_t n = 0; n < AT_CODE; n++) {
        memcpy(bytes, golden, sizeof golden);
        proposal_set_clock(bytes, n, 77);
        assert_memory_equal(bytes, golden, sizeof golden);
    }
}

static void test_proposal_truncated_bytes_are_rejected(void **state)
{
    (void)state;
    assert_only_complete(golden, sizeof golden);
}

static void assert_changed(size_t at, uint8_t to, int want)
{
    assert_int_equal(decode_changed(golden, sizeof golden, at, to), want);
}

static void test_proposal_invalid_fields_are_rejected(void **state)
{
    (void)state;
    assert_changed(0, 0, ERR_CORRUPT);
    assert_changed(0, version_of_level(LEVEL_MAX)->number + 1, ERR_VERSION);
    assert_changed(0, version_of_level(LEVEL_5)->number,
                   ERR_VERSION); /* with unknown flags */
    assert_changed(1, 0, ERR_CORRUPT);
    assert_changed(1, PROPOSAL_SWEEP, ERR_CORRUPT);
    assert_changed(1, PROPOSAL_EFFECTS, ERR_CORRUPT); /* in version 1 */
    assert_changed(1, PROPOSAL_LEVEL, ERR_CORRUPT);
    assert_changed(1, PROPOSAL_SESSION, ERR_CORRUPT); /* without a stamp */
    assert_changed(1, PROPOSAL_SESSION + 1, ERR_VERSION);
    assert_changed(AT_CODE + 1, 255, ERR_VERSION); /* unknown command */
    assert_changed(AT_CODE, COMMAND_CODE_GET, ERR_CORRUPT);  /* not a write */
    assert_changed(AT_CODE, COMMAND_CODE_INCR, ERR_CORRUPT); /* one too many */
    assert_changed(AT_ARGC, 1, ERR_CORRUPT);
    assert_changed(AT_ARGC, 3, ERR_CORRUPT);
    assert_changed(AT_ARGC, 127, ERR_CORRUPT);
    assert_changed(AT_KEY - 1, 200, ERR_CORRUPT);
}

static void test_proposal_sweep_encoding_is_stable(void **state)
{
    static const uint8_t want[] = {1,    2,    0,    0,    0,    0,    0,
                                   0,    0,    0,    0,    0x18, 0x17, 0x16,
                                   0x15, 0x14, 0x13, 0x12, 0x11, 0xe8, 0x07};
    uint32_t size;
    uint8_t *block =
        proposal_encode(&(struct proposal){.kind = PROPOSAL_SWEEP,
                                           .level = LEVEL_2,
                                           .clock_ms = 0x1112131415161718u,
                                           .sweep_max = 1000},
                        &size);
    struct proposal p;

    (void)state;
    assert_non_null(block);
    assert_int_equal(size, sizeof want);
    assert_memory_equal(block, want, sizeof want);
    proposal_set_clock(block, size, 77);
    assert_int_equal(proposal_clock(block, size, 0), 77);
    assert_int_equal(proposal_decode(block, size, &p), 0);
    assert_int_equal(p.kind, PROPOSAL_SWEEP);
    assert_int_equal(p.origin, 0);
    assert_int_equal(p.clock_ms, 77);
    assert_int_equal(p.sweep_max, 1000);
    for (uint32_t n = 0; n < size; n++) {
        assert_int_equal(proposal_decode(block, n, &p), ERR_CORRUPT);
    }
    assert_int_equal(proposal_clock(block, 18, 0), 0); /* too short */
    block_unref(block);
}

/* ---- golden files ---------------------------------------------------------*/

static const uint64_t golden_clock = 1700000000000u;
static const uint64_t golden_sweep_clock = 0x18bcfe568u;

/* Encode as this version does, compare with the golden file, and decode. */
static void check_golden(const char *name, void *block, uint32_t size,
                         struct proposal *out)
{
    assert_non_null(block);
    golden_check(__FILE__, name, block, size);
    assert_int_equal(proposal_decode(block, size, out), 0);
}

static void check_golden_command(const char *name, uint8_t level, uint16_t code,
                                 uint32_t argc, struct bytes *argv)
{
    struct proposal p = {.kind = PROPOSAL_COMMAND,
                         .level = level,
                         .origin = 3,
                         .request_id = 7,
                         .resp3 = true,
                         .clock_ms = golden_clock,
                         .code = code,
                         .argc = argc,
                         .argv = argv};
    struct proposal back;
    uint32_t size;
    void *block = proposal_encode(&p, &size);

    check_golden(name, block, size, &back);
    assert_int_equal(back.request_id, 7);
    assert_int_equal(back.resp3, back.version > 1);
    assert_true(back.clock_ms == golden_clock);
    assert_int_equal(back.argc, argc);
    for (uint32_t i = 1; i < argc; i++) {
        assert_int_equal(back.argv[i].size, argv[i].size);
        assert_memory_equal(back.argv[i].data, argv[i].data, argv[i].size);
    }
    proposal_clear(&back);
    block_unref(block);
}

static void test_proposal_golden_files_are_decoded(void **state)
{
    struct bytes set[] = {bytes_of("SET"), bytes_of("key"), bytes_of("value")};
    struct bytes incr[] = {bytes_of("INCR"), bytes_of("counter")};
    struct bytes mset[] = {bytes_of("MSET"), bytes_of("a"), bytes_of("1"),
                           bytes_of("b"), bytes_of("2")};
    struct proposal p;
    uint32_t size;
    void *block;

    (void)state;
    check_golden_command("proposal-v1-set", LEVEL_2, COMMAND_CODE_SET, 3, set);
    check_golden_command("proposal-v1-incr", LEVEL_2, COMMAND_CODE_INCR, 2,
                         incr);
    check_golden_command("proposal-v1-mset", LEVEL_2, COMMAND_CODE_MSET, 5,
                         mset);
    check_golden_command("proposal-v2-hset", LEVEL_3, COMMAND_CODE_HSET, 4,
                         mset);
    check_golden_command("proposal-v2-rpush", LEVEL_3, COMMAND_CODE_RPUSH, 5,
                         mset);
    block = proposal_encode(&(struct proposal){.kind = PROPOSAL_SWEEP,
                                               .level = LEVEL_2,
                                               .clock_ms = golden_sweep_clock,
                                               .sweep_max = 1000},
                            &size);
    check_golden("proposal-v1-sweep", block, size, &p);
    assert_true(p.clock_ms == golden_sweep_clock);
    assert_int_equal(p.sweep_max, 1000);
    block_unref(block);
}

static void test_proposal_golden_script_is_decoded(void **state)
{
    struct bytes argv[] = {bytes_of("EVAL"), bytes_of("return 1"),
                           bytes_of("0")};
    struct bytes sha = bytes_of("e0e1f9fabfc9d4800c877a703b823ac0578ff8db");
    const struct effect list[] = {{.kind = EFFECT_COMMAND,
                                   .db = 2,
                                   .resp3 = true,
                                   .command = command_by_code(COMMAND_CODE_SET),
                                   .argc = 3,
                                   .argv = argv},
                                  {.kind = EFFECT_KEEP_SCRIPT,
                                   .key = sha,
                                   .value = bytes_of("ereturn 1")},
                                  {.kind = EFFECT_DROP_SCRIPT, .key = sha},
                                  {.kind = EFFECT_KEEP_TOKEN,
                                   .key = sha,
                                   .expire_ms = 5,
                                   .fingerprint = 9}};
    struct proposal p = {
        .kind = PROPOSAL_COMMAND,
        .level = LEVEL_3,
        .origin = 3,
        .request_id = 7,
        .clock_ms = golden_clock,
        .needs_trial = true,
        .trial = {bytes_of("app"), bytes_of("token"), 60000, 9},
        .code = COMMAND_CODE_EVAL,
        .argc = 3,
        .argv = argv};
    struct buffer encoded = {0};
    struct proposal back;
    struct byte_reader r;
    struct effect e;
    uint32_t size;
    void *block = proposal_encode(&p, &size);

    (void)state;
    check_golden("proposal-v2-eval", block, size, &back);
    assert_true(back.needs_trial && bytes_is(back.trial.user, "app"));
    proposal_clear(&back);
    block_unref(block);

    for (unsigned i = 0; i < 4; i++) {
        effect_put(&encoded, &list[i]);
    }
    p.kind = PROPOSAL_EFFECTS;
    p.needs_trial = false;
    p.effects.reply = bytes_of(":1\r\n");
    p.effects.list =
        (struct bytes){buffer_data(&encoded), buffer_size(&encoded)};
    block = proposal_encode(&p, &size);
    check_golden("proposal-v2-effects", block, size, &back);
    assert_true(bytes_is(back.effects.reply, ":1\r\n"));
    r = byte_reader(back.effects.list.data, back.effects.list.size);
    for (unsigned i = 0; i < 4; i++) {
        assert_true(effects_next(&r, back.argv, &e));
        assert_true(e.kind == list[i].kind && e.db == list[i].db &&
                    e.resp3 == list[i].resp3 && e.command == list[i].command);
        assert_int_equal(e.value.size, list[i].value.size);
    }
    assert_false(effects_next(&r, back.argv, &e));
    proposal_clear(&back);
    block_unref(block);
    buffer_close(&encoded);
}

/* Random damage is either rejected or results in a valid proposal. */
static void test_proposal_random_damage_is_handled(void **state)
{
    uint8_t bytes[sizeof golden];
    struct proposal p;

    (void)state;
    srand(3);
    for (unsigned i = 0; i < 100000; i++) {
        if (!decode_damaged(golden, sizeof golden, 3, bytes, &p)) {
            continue;
        }
        for (uint32_t j = 1; j < p.argc; j++) {
            assert_true(p.argv[j].data >= bytes &&
                        p.argv[j].data + p.argv[j].size <=
                            bytes + sizeof bytes);
        }
        proposal_clear(&p);
    }
}

static void test_proposal_level_4_selects_version_3(void **state)
{
    struct bytes argv[] = {bytes_of("SET"), bytes_of("key"), bytes_of("value")};
    struct proposal p = {.kind = PROPOSAL_COMMAND,
                         .level = LEVEL_4,
                         .origin = 3,
                         .request_id = 7,
                         .resp3 = true,
                         .clock_ms = golden_clock,
                         .code = COMMAND_CODE_SET,
                         .argc = 3,
                         .argv = argv};
    struct proposal back;
    uint32_t size;
    void *block = proposal_encode(&p, &size);

    (void)state;
    check_golden("proposal-v3-set", block, size, &back);
    assert_int_equal(proposal_level(block, size), LEVEL_4);
    assert_true(back.version == 3 && back.level == LEVEL_4 && back.resp3);
    assert_true(bytes_is(back.argv[2], "value"));
    proposal_clear(&back);
    block_unref(block);
    p.needs_trial = true;
    block = proposal_encode(&p, &size);
    assert_true(proposal_needs_trial(block, size));
    block_unref(block);
}

static void test_proposal_golden_level_is_decoded(void **state)
{
    const struct proposal p = {
        .kind = PROPOSAL_LEVEL, .level = LEVEL_4, .clock_ms = golden_clock};
    struct proposal back;
    uint32_t size;
    void *block = proposal_encode(&p, &size);

    (void)state;
    check_golden("proposal-v3-level", block, size, &back);
    assert_true(back.kind == PROPOSAL_LEVEL && back.level == LEVEL_4);
    assert_false(proposal_calls(&back, COMMAND_DENYOOM));
    assert_only_complete(block, size);
    assert_int_equal(decode_changed(block, size, size - 1, LEVEL_MAX + 1),
                     ERR_VERSION);
    assert_int_equal(decode_changed(block, size, size - 1, LEVEL_MIN),
                     ERR_CORRUPT);
    assert_int_equal(
        decode_changed(block, size, 0, version_of_level(LEVEL_3)->number),
        ERR_CORRUPT);
    block_unref(block);
}

static void test_proposal_golden_batch_is_decoded(void **state)
{
    const struct bytes multi = bytes_of("MULTI"), exec = bytes_of("EXEC"),
                       incr[] = {bytes_of("INCR"), bytes_of("n")};
    struct proposal p = {.kind = PROPOSAL_TRANSACTION,
                         .level = LEVEL_5,
                         .clock_ms = golden_clock},
                    back;
    struct effect e = {.kind = EFFECT_COMMAND,
                       .begins_request = true,
                       .command = command_find(incr[0]),
                       .argc = 2,
                       .argv = incr};
    struct buffer list = {0};
    struct byte_reader r;
    uint32_t size;
    void *block;

    (void)state;
    transaction_put_command(&list, command_find(multi), 1, &multi);
    transaction_put_command(&list, e.command, 2, incr);
    transaction_put_command(&list, command_find(exec), 1, &exec);
    p.transaction = (struct transaction){
        .n_commands = 3, .commands = buffer_bytes(&list), .is_batch = true};
    block = proposal_encode(&p, &size);
    check_golden("proposal-v4-batch", block, size, &back);
    assert_true(back.version == 4 && back.transaction.is_batch);
    assert_int_equal(decode_changed(block, size, 0, 3), ERR_VERSION);
    assert_int_equal(decode_changed(block, size, 2, 0), ERR_CORRUPT);
    block_unref(block);

    buffer_clear(&list);
    effect_put(&list, &e);
    p = (struct proposal){.kind = PROPOSAL_EFFECTS,
                          .level = LEVEL_5,
                          .clock_ms = golden_clock,
                          .effects = {.reply = bytes_of("*1\r\n:1\r\n"),
                                      .list = buffer_bytes(&list)}};
    block = proposal_encode(&p, &size);
    check_golden("proposal-v4-effects", block, size, &back);
    r = byte_reader(back.effects.list.data, back.effects.list.size);
    assert_true(effects_next(&r, back.argv, &e));
    assert_true(e.kind == EFFECT_COMMAND && e.begins_request);
    block_unref(block);
    buffer_close(&list);
}

static void test_proposal_rewind_sets_the_clock_back(void **state)
{
    struct proposal back, p = {.kind = PROPOSAL_SWEEP,
                               .rewinds = true,
                               .level = LEVEL_5,
                               .clock_ms = 7,
                               .sweep_max = UINT64_MAX};
    uint32_t size;
    uint8_t *block = proposal_encode(&p, &size);

    (void)state;
    golden_check(__FILE__, "proposal-v4-rewind", block, size);
    assert_int_equal(proposal_decode(block, size, &back), 0);
    assert_true(back.rewinds);
    assert_int_equal(proposal_clock(block, size, 9), 7);
    block[size - 2]--; /* the maximum could leave expired keys */
    assert_int_equal(proposal_decode(block, size, &back), ERR_CORRUPT);
    block[2] = 0;
    assert_int_equal(proposal_clock(block, size, 9), 9);
    block_unref(block);
}

static void test_proposal_latest_time_follows_the_clock(void **state)
{
    static const uint8_t entry[] = {5,   PROPOSAL_SWEEP,
                                    128, 0,
                                    0,   0,
                                    0,   0,
                                    0,   0,
                                    0,   0,
                                    7,   0,
                                    0,   0,
                                    0,   0,
                                    0,   0,
                                    9,   0,
                                    0,   0,
                                    0,   0,
                                    0,   0,
                                    3};
    struct proposal p;
    uint32_t size;
    void *block;

    (void)state;
    assert_int_equal(proposal_decode(entry, sizeof entry, &p), 0);
    assert_true(p.clock_ms == 7 && p.latest_ms == 9 && p.sweep_max == 3);
    block = proposal_encode(&p, &size);
    assert_int_equal(size, sizeof entry);
    assert_memory_equal(block, entry, size);
    block_unref(block);
    assert_only_complete(entry, sizeof entry);
    assert_int_equal(decode_changed(entry, size, 0, 4), ERR_VERSION);
    assert_int_equal(decode_changed(entry, size, 20, 0), ERR_CORRUPT);
    assert_int_equal(decode_changed(entry, size, 27, 128), ERR_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_proposal_rewind_sets_the_clock_back),
        cmocka_unit_test(test_proposal_encoding_is_stable),
        cmocka_unit_test(test_proposal_encoded_command_is_decoded),
        cmocka_unit_test(test_proposal_many_arguments_are_decoded),
        cmocka_unit_test(test_proposal_command_without_arguments_succeeds),
        cmocka_unit_test(test_proposal_first_key_is_found_in_a_complete_head),
        cmocka_unit_test(test_proposal_clock_is_set_in_place),
        cmocka_unit_test(test_proposal_latest_time_follows_the_clock),
        cmocka_unit_test(test_proposal_truncated_bytes_are_rejected),
        cmocka_unit_test(test_proposal_invalid_fields_are_rejected),
        cmocka_unit_test(test_proposal_sweep_encoding_is_stable),
        cmocka_unit_test(test_proposal_golden_files_are_decoded),
        cmocka_unit_test(test_proposal_golden_script_is_decoded),
        cmocka_unit_test(test_proposal_level_4_selects_version_3),
        cmocka_unit_test(test_proposal_golden_batch_is_decoded),
        cmocka_unit_test(test_proposal_golden_level_is_decoded),
        cmocka_unit_test(test_proposal_random_damage_is_handled),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
