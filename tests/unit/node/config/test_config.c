/* Options: sources, checks, --help and the command CONFIG. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/config/config.h"
#include "node/config/layers.h"
#include "node/command/command.h"
#include "node/config/command.h"

enum { ARGS_MAX = 16 };
static struct config config;
static struct err_info info;
static const char *env_name, *env_value;

static const char *environment(const char *name)
{
    return env_name != NULL && strcmp(name, env_name) == 0 ? env_value : NULL;
}

/* Load with --data-dir given and then args, ended by NULL. */
static int load(const char *first, ...)
{
    char *argv[ARGS_MAX] = {"concordkv", "--data-dir", "/d"};
    int argc = 3;
    va_list args;

    va_start(args, first);
    for (const char *a = first; a != NULL; a = va_arg(args, const char *)) {
        argv[argc++] = (char *)(uintptr_t)a;
    }
    va_end(args);
    return config_load(&config, argc, argv, environment, &info);
}

static int clear_env(void **state)
{
    (void)state;
    env_name = NULL;
    return 0;
}

static void test_config_without_options_has_defaults(void **state)
{
    (void)state;
    assert_int_equal(load(NULL), FLAG_RUN);
    assert_string_equal(config.data_dir, "/d");
    assert_int_equal(config.replica.election_timeout_ms, 300);
    assert_int_equal(config.replica.segment_bytes, 64 << 20);
    assert_string_equal(config.sync, "always");
}

static void test_config_command_line_precedes_environment(void **state)
{
    (void)state;
    env_name = "CONCORDKV_ELECTION_TIMEOUT_MS";
    env_value = "500";
    assert_int_equal(load(NULL), FLAG_RUN);
    assert_int_equal(config.replica.election_timeout_ms, 500);
    assert_int_equal(load("--election-timeout-ms", "700", NULL), FLAG_RUN);
    assert_int_equal(config.replica.election_timeout_ms, 700);
    assert_int_equal(load("--election-timeout-ms=800", NULL), FLAG_RUN);
    assert_int_equal(config.replica.election_timeout_ms, 800);
}

static void test_config_bytes_with_suffix_succeeds(void **state)
{
    (void)state;
    assert_int_equal(load("--segment-bytes", "8M", NULL), FLAG_RUN);
    assert_int_equal(config.replica.segment_bytes, 8 << 20);
    assert_int_equal(load("--segment-bytes", "1g", NULL), FLAG_RUN);
    assert_int_equal(config.replica.segment_bytes, 1 << 30);
    assert_int_equal(load("--segment-bytes", "2048k", NULL), FLAG_RUN);
    assert_int_equal(config.replica.segment_bytes, 2 << 20);
    assert_int_equal(load("--segment-bytes", "1048576", NULL), FLAG_RUN);
    assert_int_equal(config.replica.segment_bytes, 1 << 20);
}

static void test_config_malformed_number_is_rejected(void **state)
{
    static const char *const bad[] = {
        "",    "-1",   "x",  "49",  "60001",
        "6 0", "60.5", "2m", "6e1", "99999999999999999999"};

    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(load("--election-timeout-ms", bad[i], NULL),
                         ERR_INVALID);
        assert_non_null(strstr(info.message, "--election-timeout-ms: "));
        assert_non_null(strstr(info.message, "is not a time from 50ms to 1m"));
    }
    env_name = "CONCORDKV_MAX_CLIENTS";
    env_value = "many\n";
    assert_int_equal(load(NULL), ERR_INVALID);
    assert_non_null(strstr(info.message, "CONCORDKV_MAX_CLIENTS: \"many\\x0a"));
}

static void test_config_bytes_out_of_range_is_rejected(void **state)
{
    static const char *const bad[] = {"1023k", "2g", "16x",
                                      "1mbb",  "m",  "18446744073709551615g"};

    (void)state;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(load("--segment-bytes", bad[i], NULL), ERR_INVALID);
        assert_non_null(strstr(info.message, "from 1m to 1g"));
    }
}

static void test_config_malformed_command_line_is_rejected(void **state)
{
    (void)state;
    assert_int_equal(load("--election-timeout", "1", NULL), ERR_INVALID);
    assert_non_null(strstr(info.message, "did you mean --election-timeout-ms"));
    assert_int_equal(load("--maxmemory", "1g", NULL), ERR_INVALID);
    assert_non_null(strstr(info.message, "use --memory-max"));
    assert_int_equal(load("--id=1", "--requirepass=x", NULL), ERR_INVALID);
    assert_string_equal(info.message,
                        "--requirepass is not an option; use --password-file");
    assert_int_equal(config_check_variable("CONCORDKV_SAVE=1", &info),
                     ERR_INVALID);
    assert_non_null(strstr(info.message, "always on"));
    assert_int_equal(load("serve", NULL), ERR_INVALID);
    assert_non_null(strstr(info.message, "serve is not an option"));
    assert_int_equal(load("--", NULL), ERR_INVALID);
    assert_int_equal(load("--id", NULL), ERR_INVALID);
    assert_non_null(strstr(info.message, "--id needs a value"));
    assert_int_equal(load("--log-level", "loud", NULL), ERR_INVALID);
    assert_non_null(strstr(info.message, "error|warn|info|debug"));
    assert_int_equal(load("--listen-client", "nowhere", NULL), ERR_INVALID);
    assert_non_null(strstr(info.message, "--listen-client: \"nowhere\""));
    assert_int_equal(load("--listen-peer", "", NULL), ERR_INVALID);
    assert_int_equal(load("--initial-cluster", "1=a", NULL), ERR_INVALID);
    assert_non_null(strstr(info.message, "--initial-cluster: "));
    assert_int_equal(load("--data-dir", "", NULL), ERR_INVALID);
    assert_non_null(strstr(info.message, "--data-dir: must not be empty"));
    /* Only a node that stays alone may have no port for peers. */
    assert_int_equal(load("--data-dir=d", "--listen-peer=",
                          "--advertise-peer=a:1", "--join=b:1", NULL),
                     ERR_INVALID);
    assert_non_null(strstr(info.message, "--listen-peer: must not be empty"));
    assert_int_equal(load("--data-dir=d", "--listen-client=", NULL),
                     ERR_INVALID);
    assert_non_null(strstr(info.message, "--listen-client: must not be empty"));
}

static void test_config_unknown_variable_is_reported(void **state)
{
    static const char *const others[] = {
        "PATH=/bin",
        "CONCORDKV_ID=1",
        "CONCORDKV_ENDPOINTS=a:1",
        "CONCORDKV_PORT=tcp://10.0.0.1:6379",
        "CONCORDKV_SERVICE_HOST=10.0.0.1",
        "CONCORDKV_SERVICE_PORT_CLIENT=6379",
        "CONCORDKV_PORT_6379_TCP_ADDR=10.0.0.1",
        "CONCORDKV_GATEWAY_WAIT_MS=1",
        "CONCORDKV_PEERS_PORT_7379_TCP=tcp://10.0.0.1:7379",
    };

    (void)state;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        assert_int_equal(config_check_variable(others[i], &info), 0);
    }
    assert_int_equal(
        config_check_variable("CONCORDKV_INITIAL_CLUSTERS=1=a:1", &info),
        ERR_INVALID);
    assert_string_equal(info.message,
                        "CONCORDKV_INITIAL_CLUSTERS is not an option; did you "
                        "mean CONCORDKV_INITIAL_CLUSTER?");
    assert_int_equal(config_check_variable("CONCORDKV_=", &info), ERR_INVALID);
}

static void test_config_missing_required_option_is_reported(void **state)
{
    char *argv[] = {"concordkv"};

    (void)state;
    assert_int_equal(config_load(&config, 1, argv, environment, &info),
                     ERR_INVALID);
    assert_non_null(strstr(info.message, "CONCORDKV_DATA_DIR"));
}

static void test_config_text_over_its_limit_is_rejected(void **state)
{
    char text[CONFIG_NAME_MAX + 1];

    (void)state;
    memset(text, 'n', sizeof text);
    text[CONFIG_NAME_MAX - 1] = '\0';
    assert_int_equal(load("--cluster-name", text, NULL), FLAG_RUN);
    assert_string_equal(config.cluster_name, text);
    text[CONFIG_NAME_MAX - 1] = 'n';
    text[CONFIG_NAME_MAX] = '\0';
    assert_int_equal(load("--cluster-name", text, NULL), ERR_INVALID);
}

static void test_config_layers_get_options_and_shares_of_memory(void **state)
{
    enum { MEMORY = 200 << 20 };
    struct service_options service;
    struct replica_options replica;

    (void)state;
    assert_int_equal(load("--script-memory-max", "1m", NULL), FLAG_RUN);
    assert_int_equal(
        config_set(&config, bytes_of("sync-interval-ms"), bytes_of("7"), &info),
        0);
    service = config_service_options(&config, MEMORY);
    replica = config_replica_options(&config, MEMORY);
    assert_true(service.protected_mode);
    assert_int_equal(service.writes.script_memory_max, 1 << 20);
    assert_false(service.writes.lua_may_grow);
    assert_int_equal(service.writes.memory_max, 120 << 20);
    assert_int_equal(service.reply_bytes_max, 32 << 20);
    assert_true(service.writes.entry_may_grow);
    assert_int_equal(replica.cache_bytes, MEMORY / 16);
    assert_int_equal(replica.sync.interval_ms, 7);
}

/* The digits tell whether the log, links and backups are compressed. */
static void expect_compression(const char *value, const char *digits)
{
    struct replica_options o;

    assert_int_equal(
        config_set(&config, bytes_of("compression"), bytes_of(value), &info),
        0);
    o = config_replica_options(&config, 1 << 30);
    assert_int_equal(o.compresses_log, digits[0] == '1');
    assert_int_equal(o.compresses_links, digits[1] == '1');
    assert_int_equal(o.compresses_backups, digits[2] == '1');
}

static void test_config_compression_under_tls_needs_yes(void **state)
{
    (void)state;
    assert_int_equal(load(NULL), FLAG_RUN);
    assert_string_equal(config.compression, "auto");
    expect_compression("auto", "111");
    expect_compression("no", "000");
    assert_int_equal(load("--cluster-secret-file", "/s", NULL), FLAG_RUN);
    expect_compression("auto", "101");
    expect_compression("yes", "111");
    assert_int_equal(
        load("--tls-cert-file", "/c", "--tls-key-file", "/k", NULL), FLAG_RUN);
    expect_compression("auto", "110");
    expect_compression("yes", "111");
}

static void test_config_help_with_unknown_option_succeeds(void **state)
{
    (void)state;
    assert_int_equal(load("--nonsense", "--help", NULL), FLAG_HELP);
    assert_int_equal(load("--version", NULL), FLAG_VERSION);
}

static void test_config_help_lists_each_option_in_80_columns(void **state)
{
    size_t size = config_help(NULL, 0);
    char *text = malloc(size + 1);
    char value[CONFIG_VALUE_MAX];
    const char *name;
    char flag[CONFIG_NAME_MAX + 8];

    (void)state;
    assert_non_null(text);
    assert_int_equal(config_help(text, size + 1), size);
    assert_int_equal(strlen(text), size);
    assert_int_equal(load(NULL), FLAG_RUN);
    for (unsigned i = 0; config_show(&config, i, &name, value); i++) {
        snprintf(flag, sizeof flag, "\n  --%s <", name);
        assert_non_null(strstr(text, flag));
    }
    assert_non_null(
        strstr(text, "--trailing-entries <entries>  (default auto;"));
    assert_non_null(strstr(text, "--request-timeout-ms <ms>  (default auto;"));
    for (const char *line = text; *line != '\0';) {
        size_t length = strcspn(line, "\n");
        assert_true(length <= 100 && (line[2] == '-' || length <= 80));
        line += length + 1;
    }
    free(text);
}

static void test_config_complete_takes_own_address_from_members(void **state)
{
    (void)state;
    assert_int_equal(load("--id", "2", "--initial-cluster", "1=a:1,2=b:2",
                          "--listen-peer", "0.0.0.0:2", NULL),
                     FLAG_RUN);
    assert_int_equal(config_complete(&config, 0, "", &info), 0);
    assert_string_equal(config.advertise_peer, "b:2");
    assert_string_equal(config.advertise_client, "127.0.0.1:6379");
}

static void test_config_complete_wildcard_address_is_replaced(void **state)
{
    (void)state;
    assert_int_equal(load("--id", "2", "--initial-cluster", "1=a:1,2=[::1]:2",
                          "--listen-client", "0.0.0.0:6000", NULL),
                     FLAG_RUN);
    assert_int_equal(config_complete(&config, 0, "", &info), 0);
    assert_string_equal(config.advertise_client, "[::1]:6000");
    assert_int_equal(load("--id", "2", "--listen-client", "0.0.0.0:6000",
                          "--advertise-client", "b:1", NULL),
                     FLAG_RUN);
    assert_int_equal(config_complete(&config, 0, "", &info), 0);
    assert_string_equal(config.advertise_client, "b:1");
}

static void test_config_complete_with_saved_identity_succeeds(void **state)
{
    (void)state;
    assert_int_equal(load(NULL), FLAG_RUN);
    assert_int_equal(config_complete(&config, 3, "1=a:1,3=c:3", &info), 0);
    assert_int_equal(config.id, 3);
    assert_int_equal(config.n_initial, 2);
    assert_string_equal(config.advertise_peer, "c:3");
}

static void test_config_complete_without_members_has_one_node(void **state)
{
    (void)state;
    assert_int_equal(load("--id", "7", NULL), FLAG_RUN);
    assert_int_equal(config_complete(&config, 0, "", &info), 0);
    assert_int_equal(config.n_initial, 1);
    assert_int_equal(config.initial[0].id, 7);
    assert_string_equal(config.initial[0].address, "127.0.0.1:7379");
}

/* ---- CONFIG ---- */

static unsigned n_changed, n_reset;

static void changed(void *ctx)
{
    (void)ctx;
    n_changed++;
}

static void reset(void *ctx)
{
    (void)ctx;
    n_reset++;
}

/* Execute CONFIG with these words, separated by spaces; _ is an empty one. */
static void expect_config(const char *words, const char *reply)
{
    const struct config_hooks hooks = {NULL, changed, reset, 0};
    struct bytes argv[16] = {{(const uint8_t *)"CONFIG", 6}};
    char copy[512];
    char *save = NULL;
    uint32_t argc = 1;
    struct buffer b;

    assert_true(strlen(words) < sizeof copy);
    strcpy(copy, words);
    for (char *w = strtok_r(copy, " ", &save); w != NULL;
         w = strtok_r(NULL, " ", &save)) {
        argv[argc].data = (const uint8_t *)w;
        argv[argc++].size = strcmp(w, "_") == 0 ? 0 : strlen(w);
    }
    buffer_init(&b);
    if (command_check(argc, argv, &b) != NULL) {
        config_command(&config, &hooks, argc, argv, &b);
    }
    buffer_append(&b, "", 1);
    assert_string_equal((const char *)buffer_data(&b), reply);
    buffer_close(&b);
}

static void expect_config_get(const char *pattern, const char *reply)
{
    char words[128];

    snprintf(words, sizeof words, "GET %s", pattern);
    expect_config(words, reply);
}

static void test_config_get_with_pattern_succeeds(void **state)
{
    (void)state;
    load("--election-timeout-ms", "400", NULL);
    expect_config_get("ELECTION-*",
                      "*4\r\n$19\r\nelection-timeout-ms\r\n$3\r\n400\r\n"
                      "$23\r\nelection-timeout-min-ms\r\n$1\r\n0\r\n");
    expect_config_get("save", "*2\r\n$4\r\nsave\r\n$0\r\n\r\n");
    expect_config_get("nothing", "*0\r\n");
    expect_config_get("append*", "*4\r\n$10\r\nappendonly\r\n$3\r\nyes\r\n"
                                 "$11\r\nappendfsync\r\n$6\r\nalways\r\n");
}

static void test_config_get_keeps_case_of_the_request(void **state)
{
    (void)state;
    load(NULL);
    expect_config_get("MaxClients",
                      "*2\r\n$10\r\nMaxClients\r\n$5\r\n10000\r\n");
    expect_config("GET timeout max-clients",
                  "*4\r\n$11\r\nmax-clients\r\n$5\r\n10000\r\n"
                  "$7\r\ntimeout\r\n$1\r\n0\r\n");
    expect_config_get("_", "*0\r\n");
    expect_config_get("nothing*", "*0\r\n");
}

static void test_config_set_with_one_bad_pair_changes_nothing(void **state)
{
    (void)state;
    load(NULL);
    n_changed = 0;
    expect_config("SET max-clients 7 Client-Memory-Bytes 2m", "+OK\r\n");
    assert_int_equal(config.max_clients, 7);
    assert_int_equal(config.client_memory_bytes, 2 << 20);
    assert_int_equal(n_changed, 1);
    expect_config("SET max-clients 8 data-dir /elsewhere",
                  "-ERR CONFIG SET failed (possibly related to argument "
                  "'data-dir') - can't set immutable config\r\n");
    expect_config("SET max-clients 8 foo 1",
                  "-ERR Unknown option or number of arguments for CONFIG SET "
                  "- 'foo'\r\n");
    expect_config("SET max-clients 8 MAX-CLIENTS 9",
                  "-ERR CONFIG SET failed (possibly related to argument "
                  "'MAX-CLIENTS') - duplicate parameter\r\n");
    expect_config(
        "SET max-clients 8 sync-interval-ms soon",
        "-ERR CONFIG SET failed (possibly related to argument "
        "'sync-interval-ms') - sync-interval-ms: \"soon\" is "
        "not a time from 1ms to 1h in whole ms; units: ms, s, m, h, d\r\n");
    expect_config("SET max-clients _",
                  "-ERR CONFIG SET failed (possibly related to argument "
                  "'max-clients') - max-clients: \"\" is not a number "
                  "from 1 to 1000000\r\n");
    assert_int_equal(config.max_clients, 7);
    assert_int_equal(n_changed, 1);
}

static void test_config_set_with_name_of_redis_succeeds(void **state)
{
    (void)state;
    load(NULL);
    expect_config("SET maxclients 5 timeout 3", "+OK\r\n");
    assert_int_equal(config.max_clients, 5);
    assert_int_equal(config.service.idle_timeout_ms, 3000);
    expect_config("SET timeout -1",
                  "-ERR CONFIG SET failed (possibly related to argument "
                  "'timeout') - argument couldn't be parsed into an "
                  "integer\r\n");
    expect_config("SET appendonly no",
                  "-ERR CONFIG SET failed (possibly related to argument "
                  "'appendonly') - can't set immutable config\r\n");
    expect_config("SET log-level debug", "+OK\r\n");
    assert_int_equal(strcmp(config.log_level, "debug"), 0);
}

static void test_config_set_of_encoding_has_no_effect(void **state)
{
    (void)state;
    load(NULL);
    expect_config("SET list-max-ziplist-size -2 stream-node-max-bytes 4kb",
                  "+OK\r\n");
    expect_config("GET list-max-ziplist-size",
                  "*2\r\n$21\r\nlist-max-ziplist-size\r\n$3\r\n128\r\n");
    expect_config("GET list-*", "*0\r\n");
    expect_config("SET list-compress-depth x",
                  "-ERR CONFIG SET failed (possibly related to argument "
                  "'list-compress-depth') - argument couldn't be parsed into "
                  "an integer\r\n");
    expect_config("SET save _ appendonly yes", "+OK\r\n");
}

static void test_config_get_with_too_many_patterns_is_rejected(void **state)
{
    static uint8_t long_pattern[4097];
    static struct bytes argv[2 + 129];
    const struct config_hooks hooks = {NULL, changed, reset, 0};
    struct buffer b;

    (void)state;
    load(NULL);
    buffer_init(&b);
    memset(long_pattern, '*', sizeof long_pattern);
    argv[0] = (struct bytes){(const uint8_t *)"CONFIG", 6};
    argv[1] = (struct bytes){(const uint8_t *)"GET", 3};
    for (size_t i = 2; i < 2 + 129; i++) {
        argv[i] = (struct bytes){(const uint8_t *)"id", 2};
    }
    config_command(&config, &hooks, 2 + 128, argv, &b);
    assert_int_equal(buffer_data(&b)[0], '*');
    buffer_clear(&b);
    config_command(&config, &hooks, 2 + 129, argv, &b);
    argv[2] = (struct bytes){long_pattern, sizeof long_pattern};
    config_command(&config, &hooks, 3, argv, &b);
    memcpy(long_pattern, "*[", 2);
    for (size_t i = 2; i < 2 + 128; i++) {
        argv[i] = (struct bytes){long_pattern, sizeof long_pattern - 1};
    }
    config_command(&config, &hooks, 2 + 128, argv, &b);
    buffer_append(&b, "", 1);
    assert_string_equal((const char *)buffer_data(&b),
                        "-ERR more than 128 patterns" LIMIT_SUFFIX_COUNT "\r\n"
                        "-ERR pattern is too long" LIMIT_SUFFIX_PATTERN "\r\n"
                        "-ERR the patterns take too long to match; simplify "
                        "them" LIMIT_SUFFIX_PATTERN "\r\n");
    buffer_close(&b);
}

/* CONFIG SET accepts each live option and rejects the others. */
static void expect_changed_by_own_value(const char *expected)
{
    static struct config before;
    char value[CONFIG_VALUE_MAX], names[4096] = "";
    const char *name;
    unsigned n_live = 0, n_fixed = 0;

    for (unsigned i = 0; config_show(&config, i, &name, value); i++) {
        size_t at = strlen(names);
        int rc;

        memcpy(&before, &config, sizeof before);
        rc = config_set(&config, bytes_of(name), bytes_of(value), &info);
        assert_true(rc == 0 || rc == ERR_ACCESS);
        n_live += rc == 0;
        n_fixed += rc != 0;
        if (memcmp((const char *)&before, (const char *)&config,
                   sizeof before) != 0) {
            snprintf(names + at, sizeof names - at, "%s ", name);
        }
    }
    assert_true(n_live >= 15 && n_fixed >= 10);
    assert_string_equal(names, expected);
}

static void test_config_set_to_the_present_value_changes_nothing(void **state)
{
    (void)state;
    load(NULL);
    /* Unset, these two show a number that means something else when set. */
    expect_changed_by_own_value("trailing-entries request-timeout-ms ");
    expect_changed_by_own_value("");
    assert_false(config.replica.snapshots.bounds_trailing);
    assert_false(config.service.waits_for_disk);
    expect_config("SET trailing-entries 1 request-timeout-ms 1s", "+OK\r\n");
    expect_config("SET trailing-entries auto request-timeout-ms AUTO "
                  "compact-ratio-percent 0",
                  "+OK\r\n");
    expect_changed_by_own_value("");
    assert_true(config.replica.snapshots.bounds_trailing);
    assert_int_equal(config.replica.snapshots.trailing_entries, 16384);
    assert_true(config.service.waits_for_disk);
    assert_int_equal(config.service.request_timeout_ms, 5000);
}

static void test_config_other_subcommands_succeed(void **state)
{
    (void)state;
    load(NULL);
    n_reset = 0;
    expect_config("RESETSTAT", "+OK\r\n");
    assert_int_equal(n_reset, 1);
    expect_config("RESETSTAT x", "-ERR wrong number of arguments for "
                                 "'config|resetstat' command\r\n");
    expect_config("REWRITE", "-ERR The server is running without a config "
                             "file\r\n");
    expect_config("SET a", "-ERR wrong number of arguments for 'config|set' "
                           "command\r\n");
    expect_config("SET a 1 b", "-ERR syntax error\r\n");
    expect_config("FOO", "-ERR unknown subcommand 'FOO'. Try CONFIG "
                         "HELP.\r\n");
}

static void test_config_values_as_people_type_them_succeed(void **state)
{
    (void)state;
    env_name = "CONCORDKV_LOG_RETENTION_S";
    env_value = "7d\r";
    assert_int_equal(
        load("--memory-max=1GiB", "--protected-mode=False", "--sync=BATCH",
             "--election-timeout-ms=1.5s", "--snapshot-rate-bytes=1MiB/s",
             "--initial-cluster=1=a:1, 2=b:1,", "--join= a:1 , 2 = b:1,",
             "--listen-http= a:2 ", NULL),
        FLAG_RUN);
    assert_int_equal(config.log_retention_s, 604800);
    assert_int_equal(config.service.writes.memory_max, 1 << 30);
    assert_false(config.service.protected_mode);
    assert_string_equal(config.sync, "batch");
    assert_int_equal(config.replica.election_timeout_ms, 1500);
    assert_int_equal(config.replica.snapshots.snapshot_rate_bytes, 1 << 20);
    assert_int_equal(config.n_initial, 2);
    assert_int_equal(config.n_contacts, 2);
    assert_string_equal(config.contacts[1].address, "b:1");
    assert_string_equal(config.listen_http, "a:2");
    expect_config("SET slowlog-log-slower-than 5ms timeout 2m maxmemory 2MiB",
                  "+OK\r\n");
    assert_int_equal(config.service.slowlog_us, 5000);
    assert_int_equal(config.service.idle_timeout_ms, 120000);
    assert_int_equal(config.service.writes.memory_max, 2 << 20);
    assert_int_equal(load("--protected-mode", "true", NULL), FLAG_RUN);
    assert_true(config.service.protected_mode);
    assert_int_equal(load("--log-retention-s", "1500ms", NULL), ERR_INVALID);
}

static void test_config_url_is_rejected_without_its_password(void **state)
{
    static const char *const options[] = {
        "--join", "--initial-cluster", "--listen-client", "--id",
        "--sync", "redis://:sesame@a"};

    (void)state;
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        assert_int_equal(load(options[i], "1=redis://u:1,sesame,x@a:1", NULL),
                         ERR_INVALID);
        assert_null(strstr(info.message, "sesame"));
    }
}

static void test_config_options_of_the_log_reach_the_replica(void **state)
{
    struct replica_options o;

    (void)state;
    assert_int_equal(load("--compact-threshold", "7", NULL), FLAG_RUN);
    o = config_replica_options(&config, 1 << 30);
    assert_true(o.snapshots.has_threshold && !o.snapshots.has_ratio);
    assert_int_equal(o.snapshots.compact_threshold, 7);
    assert_int_equal(o.snapshots.compact_ratio_percent, 30);
    assert_int_equal(o.sync.batch_entries, 100);
    expect_config("SET compact-threshold auto compact-ratio-percent 0 "
                  "sync-batch-entries 10",
                  "+OK\r\n");
    o = config_replica_options(&config, 1 << 30);
    assert_true(!o.snapshots.has_threshold && o.snapshots.has_ratio);
    assert_int_equal(o.snapshots.compact_threshold, 1000);
    assert_int_equal(o.snapshots.compact_ratio_percent, 0);
    assert_int_equal(o.sync.batch_entries, 10);
}

static void test_config_invalid_option_of_the_log_is_rejected(void **state)
{
    static const char *const flags[] = {"--compact-threshold",
                                        "--compact-ratio-percent",
                                        "--sync-batch-entries"};

    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        assert_int_equal(load(flags[i], "many", NULL), ERR_INVALID);
        assert_int_equal(config_set(&config, bytes_of(flags[i] + 2),
                                    bytes_of("many"), &info),
                         ERR_INVALID);
        assert_false(config.replica.snapshots.has_threshold ||
                     config.replica.snapshots.has_ratio);
    }
}

int main(void)
{
#define T(name) cmocka_unit_test_setup(name, clear_env)
    const struct CMUnitTest tests[] = {
        T(test_config_without_options_has_defaults),
        T(test_config_command_line_precedes_environment),
        T(test_config_bytes_with_suffix_succeeds),
        T(test_config_malformed_number_is_rejected),
        T(test_config_bytes_out_of_range_is_rejected),
        T(test_config_malformed_command_line_is_rejected),
        T(test_config_unknown_variable_is_reported),
        T(test_config_missing_required_option_is_reported),
        T(test_config_text_over_its_limit_is_rejected),
        T(test_config_layers_get_options_and_shares_of_memory),
        T(test_config_compression_under_tls_needs_yes),
        T(test_config_help_with_unknown_option_succeeds),
        T(test_config_help_lists_each_option_in_80_columns),
        T(test_config_complete_takes_own_address_from_members),
        T(test_config_complete_wildcard_address_is_replaced),
        T(test_config_complete_with_saved_identity_succeeds),
        T(test_config_complete_without_members_has_one_node),
        T(test_config_get_with_pattern_succeeds),
        T(test_config_get_keeps_case_of_the_request),
        T(test_config_set_with_one_bad_pair_changes_nothing),
        T(test_config_set_with_name_of_redis_succeeds),
        T(test_config_set_of_encoding_has_no_effect),
        T(test_config_get_with_too_many_patterns_is_rejected),
        T(test_config_set_to_the_present_value_changes_nothing),
        T(test_config_other_subcommands_succeed),
        T(test_config_values_as_people_type_them_succeed),
        T(test_config_url_is_rejected_without_its_password),
        T(test_config_options_of_the_log_reach_the_replica),
        T(test_config_invalid_option_of_the_log_is_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
