/* Fuzzes the formats of the embedding library: operations in log entries,
 * samples and stream headers. Input that begins with the magic of a
 * stream header is a header; else the first byte selects the format. Stream
 * headers are put into the files of an otherwise valid chain; the library must
 * read them or report an error. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "persist/entry.h"
#include "persist/kv_persist.h"
#include "persist/live.h"
#include "persist/stream_header.h"
#include "util/file.h"
#include "snapshot/snapshot.h"
#include "tests/fuzz/fuzz.h"
#include "tests/sim/sim_clock.h"
#include "tests/sim/sim_disk.h"

#define CHECK(condition)                                                       \
    do {                                                                       \
        if (!(condition)) {                                                    \
            fprintf(stderr, "%s:%d: %s\n", __FILE__, __LINE__, #condition);    \
            abort();                                                           \
        }                                                                      \
    } while (0)

/* The operations must make up all of a batch, and encode to as many. */
static void fuzz_batch(const struct entry *batch)
{
    uint8_t *out = malloc(batch->value.size);
    struct entry rest = *batch, op, again;
    CHECK(out != NULL);
    struct byte_writer w = byte_writer(out, batch->value.size);
    size_t size = 0;
    while (entry_next(&rest, &op)) {
        entry_put_in_batch(&w, &op);
        size += entry_size_in_batch(&op);
    }
    CHECK(rest.value.size == 0 && !w.failed && w.at == out + size);
    CHECK(entry_decode(ENTRY_BATCH, out, size, &again) == 0);
    CHECK(entry_data_bytes(&again) == entry_data_bytes(batch));
    free(out);
}

static void fuzz_entry(uint8_t kind, const uint8_t *data, size_t size)
{
    struct entry e;
    struct entry again;
    uint8_t *out;
    if (entry_decode(kind, data, size, &e) != 0) {
        return;
    }
    CHECK(e.key.size + e.value.size <= size);
    if (e.kind == ENTRY_BATCH) {
        fuzz_batch(&e);
    }
    out = malloc(entry_size(&e) + 1);
    CHECK(out != NULL);
    entry_encode(&e, out);
    CHECK(entry_decode(kind, out, entry_size(&e), &again) == 0);
    CHECK(again.key.size == e.key.size && again.value.size == e.value.size);
    CHECK(e.key.size == 0 ||
          memcmp(again.key.data, e.key.data, e.key.size) == 0);
    free(out);
}

static int take(void *engine, FILE *f)
{
    char buf[256];
    (void)engine;
    while (fread(buf, 1, sizeof buf, f) > 0) {
    }
    return 0;
}

static int save_range(void *engine, FILE *f, uint64_t from, uint64_t to)
{
    (void)engine;
    (void)from;
    (void)to;
    return fputs("x", f) < 0 ? -1 : 0;
}

/* A base or increment whose configuration bytes are the input, with one piece
 * of a stream. */
static void add_file(const char *dir, struct snapshot_manifest *chain,
                     struct bytes note, struct bytes key)
{
    struct snapshot_meta meta = {.from = chain->n_files,
                                 .to = chain->n_files + 1,
                                 .to_term = 1,
                                 .configuration = note.data,
                                 .configuration_size = note.size};
    struct snapshot_writer *w = NULL;
    struct snapshot_manifest next = *chain;
    struct snapshot_record r = {.kind = SNAPSHOT_KEY, .key = key, .value = key};
    struct err_info info;
    memcpy(meta.cluster_id, chain->cluster_id, sizeof meta.cluster_id);
    CHECK(snapshot_writer_new(dir, &meta, &w, &info) == 0);
    CHECK(snapshot_writer_add(w, &r) == 0);
    CHECK(snapshot_writer_finish(w, &next.files[next.n_files++], &info) == 0);
    CHECK(snapshot_chain_adopt(dir, chain, &next, &info) == 0);
    *chain = next;
}

static void use_streams(void)
{
    snapshot_t snap;
    CHECK(snapshot_init(&snap, "/n1/streams") == 0);
    if (snapshot_load(&snap, NULL, take) != 0) {
        CHECK(persist_errmsg()[0] != '\0');
    }
    if (snapshot_apply_incremental(&snap, NULL, take) != 0) {
        CHECK(persist_errmsg()[0] != '\0');
    }
    (void)snapshot_create_incremental(&snap, NULL, 7, 9, save_range);
    (void)snapshot_apply_incremental(&snap, NULL, take);
    snapshot_destroy(&snap);
}

static void fuzz_stream_header(const uint8_t *data, size_t size)
{
    uint8_t again[STREAM_HEADER_SIZE];
    struct stream_header n;
    if (stream_header_decode(data, size, &n) == 0) {
        CHECK(size == STREAM_HEADER_SIZE);
        stream_header_encode(&n, again);
        CHECK(memcmp(again, data, STREAM_HEADER_SIZE) == 0);
    }
}

static struct bytes take_bytes(struct bytes *from, size_t size)
{
    struct bytes b = {from->data, from->size < size ? from->size : size};
    from->data += b.size;
    from->size -= b.size;
    return b;
}

/* Two headers, then the key of the piece that both files have. good: the second
 * header names the base there is, else hardly any increment would be read. */
static void fuzz_stream_files(const uint8_t *data, size_t size, bool good)
{
    static const char first_piece[] = "0000000000000000";
    static struct snapshot_manifest chain;
    struct sim_disk_hooks hooks = {0};
    struct sim_clock clock;
    struct sim_random random;
    struct sim_disk *disk = calloc(1, sizeof *disk);
    struct err_info info;
    struct bytes rest = {data, size};
    struct bytes base = take_bytes(&rest, STREAM_HEADER_SIZE);
    struct bytes increment = take_bytes(&rest, STREAM_HEADER_SIZE);
    struct bytes key = {(const uint8_t *)first_piece, 16};
    uint8_t changed[STREAM_HEADER_SIZE];
    key = rest.size > 0 ? take_bytes(&rest, 16) : key;
    CHECK(disk != NULL);
    sim_clock_init(&clock);
    sim_random_init(&random, 1);
    sim_disk_init(disk, 1, &random, &clock, &hooks);
    sim_disk_select(disk);
    CHECK(snapshot_chain_open("/n1/streams",
                              (const uint8_t *)"concordkv-stream", &chain,
                              &info) == 0);
    add_file("/n1/streams", &chain, base, key);
    if (good && increment.size == STREAM_HEADER_SIZE) {
        memcpy(changed, increment.data, STREAM_HEADER_SIZE);
        memcpy(changed + STREAM_HEADER_SIZE - SNAPSHOT_ID_SIZE,
               chain.files[0].id, SNAPSHOT_ID_SIZE);
        increment.data = changed;
    }
    if (increment.size > 0) {
        add_file("/n1/streams", &chain, increment, key);
    }
    use_streams();
    sim_disk_close(disk);
    sim_clock_close(&clock);
    free(disk);
}

static void fuzz_streams(const uint8_t *data, size_t size)
{
    fuzz_stream_header(data, size);
    fuzz_stream_files(data, size, false);
    fuzz_stream_files(data, size, true);
}

/* The configuration bytes of a manifest in which all ids are zeroes. */
static void fuzz_configuration(const uint8_t *data, size_t size)
{
    static struct snapshot_manifest chain;
    uint8_t again[LIVE_ENCODED_MAX];
    struct live live;
    chain.n_files = 1;
    chain.configuration = (void *)(uintptr_t)data;
    chain.configuration_size = size;
    live_decode(&chain, &live);
    live_update(&live, 1, true, size);
    CHECK(live_encode(&live, chain.files, again) == 32 + 12 * live.n_keys);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint8_t kinds[] = {ENTRY_SET,  ENTRY_DEL,   ENTRY_MOD,
                                    ENTRY_NOOP, ENTRY_BATCH, 0};
    if (size == 0) {
        return 0;
    }
    fuzz_configuration(data, size);
    if (data[0] == 'n') {
        fuzz_streams(data + 1, size - 1);
    } else if (size >= 8 && memcmp(data, "CKVSTRM1", 8) == 0) {
        fuzz_streams(data, size);
    } else {
        fuzz_entry(data[0], data + 1, size - 1);
        fuzz_entry(kinds[data[0] % sizeof kinds], data + 1, size - 1);
    }
    return 0;
}
