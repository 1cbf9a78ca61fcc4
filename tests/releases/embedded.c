/* A program with the embedded library, for release 1.2 and later.
 *
 *   embedded write DIR      fill a log and a snapshot chain
 *   embedded compress DIR   the same, with a compressed log
 *   embedded batch DIR      append batches of any bytes
 *   embedded bytes DIR      print them
 *   embedded read DIR       print what they hold
 *   embedded compact DIR    compact the log of `embedded-marked`
 *   embedded resume DIR     print the snapshots, and try a replay over them */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "kv_persist.h"

enum { N_KEYS = 300, TEXT_BYTES = 20000, LARGE_BYTES = 9 * 1024 * 1024 };

static void must(int rc)
{
    if (rc != 0) {
        fprintf(stderr, "embedded: %s\n", persist_errmsg());
        exit(1);
    }
}

static int get_keys(void *engine, char ***keys, int *count)
{
    (void)engine;
    *keys = malloc(sizeof **keys);
    if (*keys == NULL) {
        return -1;
    }
    **keys = strdup("compacted");
    *count = 1;
    return **keys == NULL ? -1 : 0;
}

static int get_value(void *engine, const char *key, char **value)
{
    (void)engine;
    *value = strdup(key);
    return *value == NULL ? -1 : 0;
}

static int save(void *engine, FILE *stream)
{
    (void)engine;
    return fputs("base\n", stream) < 0;
}

static int save_changes(void *engine, FILE *stream, uint64_t from, uint64_t to)
{
    (void)engine;
    return fprintf(stream, "changes %d to %d\n", (int)from, (int)to) < 0;
}

static void write_all(persist_state_t *s)
{
    static char large[LARGE_BYTES + 1];
    char key[32];

    must(wal_append(&s->wal, WAL_OP_SET, "compacted", "compacted"));
    must(wal_compact_logs(&s->wal, NULL, get_keys, get_value));
    for (int i = 0; i < N_KEYS; i++) {
        snprintf(key, sizeof key, "key%d", i % 100);
        must(wal_append(&s->wal, (uint8_t)(WAL_OP_SET + i % 3), key, key));
    }
    memset(large, 'x', LARGE_BYTES);
    must(wal_append(&s->wal, WAL_OP_SET, "text",
                    large + LARGE_BYTES - TEXT_BYTES));
    must(wal_force_sync(&s->wal));
    must(wal_append(&s->wal, WAL_OP_SET, "large", large));
    must(wal_force_sync(&s->wal));
    must(snapshot_create_at(&s->snap, NULL, 1, save));
    must(snapshot_create_incremental(&s->snap, NULL, 1, 5, save_changes));
}

/* One batch goes into the base, and one stays in the log. */
static void write_batches(persist_state_t *s)
{
    const wal_op_t first[] = {{WAL_OP_SET, "a\0b", 3, "\0\xff", 2},
                              {WAL_OP_SET, "a", 1, "", 0}};
    const wal_op_t second[] = {{WAL_OP_DEL, "a", 1, NULL, 0},
                               {WAL_OP_SET, "", 0, "\0", 1},
                               {WAL_OP_MOD, "", 0, "z\0z", 3}};

    must(wal_append_batch(&s->wal, first, 2));
    must(wal_compact_logs(&s->wal, NULL, get_keys, get_value));
    must(wal_append_batch(&s->wal, second, 3));
}

static void print_hex(const unsigned char *data, size_t size)
{
    putchar(':');
    for (size_t i = 0; i < size; i++) {
        printf("%02x", data[i]);
    }
}

static int print_bytes(void *engine, const wal_op_t *op)
{
    (void)engine;
    printf("%d", op->op);
    print_hex(op->key, op->key_size);
    print_hex(op->value, op->value_size);
    return putchar('\n') < 0;
}

static int print_operation(void *engine, uint8_t op, const char *key,
                           const char *value)
{
    (void)engine;
    value = value != NULL ? value : "";
    return printf("%d %s %zu %.20s\n", op, key, strlen(value), value) < 0;
}

static int print_stream(void *engine, FILE *stream)
{
    (void)engine;
    for (int c; (c = getc(stream)) != EOF;) {
        putchar(c);
    }
    return ferror(stream);
}

int main(int argc, char **argv)
{
    persist_state_t s;

    if (argc != 3) {
        return 2;
    }
    must(wal_set_option(NULL, WAL_OPTION_FILE_SIZE, 65536));
    if (strcmp(argv[1], "compress") == 0) {
        must(wal_set_option(NULL, WAL_OPTION_COMPRESSION, 1));
    }
    must(persist_init(&s, argv[2], 0));
    if (strcmp(argv[1], "compact") == 0) {
        must(wal_append(&s.wal, WAL_OP_DEL, "later", NULL));
        must(wal_compact_logs(&s.wal, NULL, get_keys, get_value));
    } else if (strcmp(argv[1], "batch") == 0) {
        write_batches(&s);
    } else if (strcmp(argv[1], "bytes") == 0) {
        must(wal_recover_bytes(&s.wal, NULL, print_bytes));
    } else if (strcmp(argv[1], "resume") == 0) {
        must(snapshot_load(&s.snap, NULL, print_stream));
        must(snapshot_apply_incremental(&s.snap, NULL, print_stream));
        must(wal_recover(&s.wal, NULL, print_operation));
    } else if (strcmp(argv[1], "read") != 0) {
        write_all(&s);
    } else {
        must(wal_recover(&s.wal, NULL, print_operation));
        printf("last %d\n", (int)wal_last_seq(&s.wal));
        must(snapshot_load(&s.snap, NULL, print_stream));
        must(snapshot_apply_incremental(&s.snap, NULL, print_stream));
    }
    must(persist_destroy(&s));
    return 0;
}
