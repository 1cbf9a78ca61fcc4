/* The verb inspect snapshot: check one file, or every file that a MANIFEST
 * names, and list their records. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/inspect/inspect.h"
#include "cli/verb/match.h"
#include "cli/verb/source_kind.h"
#include "node/store/head.h"
#include "node/store/place.h"
#include "snapshot/snapshot.h"
#include "util/file.h"

enum { SHOW_VALUE_BYTES = 60, HASH_TEXT_MAX = 33, ID_SIZE = 8 };

static const struct column columns[] = {{"file", "FILE", COLUMN_TEXT},
                                        {"from", "FROM", COLUMN_NUMBER},
                                        {"to", "TO", COLUMN_NUMBER},
                                        {"term", "TERM", COLUMN_NUMBER},
                                        {"records", "RECORDS", COLUMN_NUMBER},
                                        {"bytes", "BYTES", COLUMN_NUMBER},
                                        {"state", "STATE", COLUMN_TEXT},
                                        {"state_hash", NULL, COLUMN_TEXT},
                                        {0}};

/* ---- records --------------------------------------------------------------*/

/* What a record is of a collection. */
struct role {
    const char *type; /* of a key that has one; else NULL */
    bool is_element;  /* or the tombstone of all elements of an id */
    uint64_t id;      /* 0: a string, or packed */
    uint64_t count;   /* of the elements of a key */
    struct bytes place;
};

static struct role role_of(const struct snapshot_record *r)
{
    uint8_t kind = r->type & (uint8_t)~STORE_TREE;
    struct role role = {.type = NULL};
    struct head head;
    if (r->kind != SNAPSHOT_META && r->db >= STORE_ELEMENTS &&
        r->key.size >= ID_SIZE) {
        role.is_element = true;
        role.id = place_get_number(r->key.data);
        role.place = bytes_after(r->key, ID_SIZE);
    } else if (r->kind == SNAPSHOT_KEY && r->db < STORE_DATABASES &&
               kind >= STORE_HASH && kind <= STORE_STREAM) {
        role.type = store_type_name(kind);
        if (kind == r->type) {
            role.count = r->value.size > 0 ? r->value.data[0] : 0;
        } else if (head_decode(r->type, r->value, &head)) {
            role.id = head.id;
            role.count = head.count;
        }
    }
    return role;
}

/* An element has only the id of its collection, so no pattern selects it. */
static bool is_selected(const struct option_list *patterns,
                        const struct snapshot_record *r)
{
    return patterns->n_items == 0 ||
           (r->kind != SNAPSHOT_META && !role_of(r).is_element &&
            match_key(patterns, r->key, NULL));
}

static void json_role(struct json_writer *w, const struct snapshot_record *r)
{
    struct role role = role_of(r);
    if (role.type != NULL) {
        json_text(w, "collection", role.type);
        json_uint(w, "elements", role.count);
    }
    if (role.id != 0) {
        json_uint(w, "id", role.id);
    }
    if (role.is_element && r->db == STORE_MOVABLE) {
        json_null(w, "element_of_db"); /* only the head has a database */
    } else if (role.is_element) {
        json_uint(w, "element_of_db", (uint64_t)r->db - STORE_ELEMENTS);
    }
    if (role.is_element) {
        json_bytes(w, "place", role.place.data, role.place.size);
    }
}

static void print_key(const struct snapshot_record *r)
{
    struct role role = role_of(r);
    unsigned db = role.is_element ? (unsigned)r->db - STORE_ELEMENTS : r->db;
    if (db > 0 && r->db != STORE_MOVABLE) {
        printf("db %u  ", db);
    }
    if (!role.is_element) {
        inspect_print_bytes(stdout, r->key.data, r->key.size, SHOW_VALUE_BYTES);
    } else if (role.place.size == 0) {
        printf("id %" PRIu64 "  all elements", role.id);
    } else {
        printf("id %" PRIu64 "  place ", role.id);
        inspect_print_bytes(stdout, role.place.data, role.place.size,
                            SHOW_VALUE_BYTES);
    }
    if (role.type != NULL) {
        printf("  %s of %" PRIu64, role.type, role.count);
        if (role.id != 0) {
            printf("  id %" PRIu64, role.id);
        }
    }
}

static void print_record(struct inspect *inspect, const char *path,
                         struct snapshot_record *r)
{
    static const char *const kinds[] = {[SNAPSHOT_META] = "meta",
                                        [SNAPSHOT_KEY] = "key",
                                        [SNAPSHOT_TOMBSTONE] = "tombstone"};
    struct json_writer *w = &inspect->writer;
    bool has_value = r->kind != SNAPSHOT_TOMBSTONE;
    uint64_t revision =
        r->kind == SNAPSHOT_KEY ? store_split_revision(&r->value, &r->type) : 0;
    if (verb_wants_json(inspect->in)) {
        json_open(w, NULL, '{');
        json_text(w, "file", path);
        json_text(w, "kind", kinds[r->kind]);
        if (r->kind != SNAPSHOT_META) {
            json_uint(w, "db", r->db);
        }
        json_bytes(w, "key", r->key.data, r->key.size);
        if (has_value) {
            json_uint(w, "type", r->type);
            json_uint(w, "expire_at_ms", r->expire_ms);
            json_bytes(w, "value", r->value.data, r->value.size);
        }
        if (revision != 0) {
            json_uint(w, "revision", revision);
        }
        json_role(w, r);
        json_close(w, '}');
        return;
    }
    printf("%-9s  ", kinds[r->kind]);
    print_key(r);
    if (has_value) {
        printf("  type %u", r->type);
        if (r->expire_ms != 0) {
            printf("  expires %" PRIu64, r->expire_ms);
        }
        if (revision != 0) {
            printf("  revision %" PRIu64, revision);
        }
        printf("  %zu B  ", r->value.size);
        inspect_print_bytes(stdout, r->value.data, r->value.size,
                            SHOW_VALUE_BYTES);
    }
    putchar('\n');
}

/* ---- files ----------------------------------------------------------------*/

/* Read all records of a file. `file` is what its MANIFEST says, or zero; a
 * readable file overrides it. Returns the state of the file. */
static const char *read_file(struct inspect *inspect, const char *path,
                             struct snapshot_file *file)
{
    struct snapshot_reader *reader = NULL;
    struct snapshot_record record;
    struct err_info info = {0, ""};
    if (inspect_wants_entries(inspect) && !verb_wants_json(inspect->in)) {
        printf("%s\n", path);
    }
    int rc = snapshot_reader_open(path, &reader, &info);
    if (rc == 0) {
        const struct snapshot_meta *meta = snapshot_reader_meta(reader);
        file->from = meta->from;
        file->to = meta->to;
        file->to_term = meta->to_term;
        file->state_hash = meta->state_hash;
        file->n_records = snapshot_reader_n_records(reader);
        while ((rc = snapshot_reader_next(reader, &record, &info)) == 1) {
            if (is_selected(&inspect->in->options.matches, &record) &&
                inspect_take_entry(inspect)) {
                print_record(inspect, path, &record);
            }
        }
    }
    snapshot_reader_close(reader);
    if (rc != 0) {
        inspect_problem_report(&inspect->problems, path, &info);
    }
    return rc == 0 ? "valid" : rc == ERR_NOTFOUND ? "missing" : "damaged";
}

static void list_file(struct listing *l, const char *path, const char *state,
                      const struct snapshot_file *file)
{
    const uint64_t numbers[] = {file->from, file->to, file->to_term,
                                file->n_records, file->size};
    char hash[HASH_TEXT_MAX];
    listing_text(l, l->json ? path : inspect_name(path));
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        if (file->to != 0) {
            listing_number(l, numbers[i]);
        } else {
            listing_none(l);
        }
    }
    listing_text(l, state);
    snprintf(hash, sizeof(hash), "%016" PRIx64 "%016" PRIx64,
             file->state_hash.high, file->state_hash.low);
    listing_text(l, hash);
}

static int inspect_one(struct inspect *inspect, const char *path)
{
    struct snapshot_file found;
    struct listing l;
    struct file *file = NULL;
    memset(&found, 0, sizeof(found));
    int rc = file_open(path, FILE_READ, &file);
    if (rc == 0) {
        rc = file_size(file, &found.size);
    }
    file_close(file);
    if (rc != 0) {
        return inspect_fail_open(inspect, path, rc);
    }
    inspect_begin_entries(inspect);
    const char *state = read_file(inspect, path, &found);
    inspect_begin_listing(inspect, &l, "files", columns);
    list_file(&l, path, state, &found);
    listing_close(&l);
    return inspect_finish(inspect);
}

/* ---- the chain ------------------------------------------------------------*/

/* Read every file of the manifest and compare it with the manifest. */
static void read_chain(struct inspect *inspect, const char *dir,
                       struct snapshot_manifest *m)
{
    const char *states[SNAPSHOT_FILES_MAX];
    char path[INSPECT_PATH_MAX];
    struct listing l;
    inspect_begin_entries(inspect);
    for (unsigned i = 0; i < m->n_files; i++) {
        struct snapshot_file wanted = m->files[i];
        struct err_info info = {0, ""};
        (void)inspect_path(path, dir, wanted.name);
        states[i] = read_file(inspect, path, &m->files[i]);
        if (strcmp(states[i], "valid") == 0 &&
            snapshot_file_verify(path, &wanted, m->cluster_id, &info) != 0) {
            states[i] = "damaged";
            inspect_problem_report(&inspect->problems, path, &info);
        }
    }
    inspect_begin_listing(inspect, &l, "files", columns);
    for (unsigned i = 0; i < m->n_files; i++) {
        (void)inspect_path(path, dir, m->files[i].name);
        list_file(&l, path, states[i], &m->files[i]);
    }
    listing_close(&l);
}

static int inspect_chain(struct inspect *inspect, const char *dir)
{
    struct snapshot_manifest m;
    struct err_info info = {0, ""};
    char path[INSPECT_PATH_MAX];
    void *data = NULL;
    size_t size = 0;
    memset(&m, 0, sizeof(m));
    int rc = inspect_path(path, dir, "MANIFEST")
                 ? file_read_all(path, SNAPSHOT_MANIFEST_MAX, &data, &size)
                 : ERR_TOOBIG;
    if (rc != 0) {
        return inspect_fail_open(inspect, path, rc);
    }
    if (snapshot_manifest_decode(data, size, &m, &info) != 0) {
        inspect_problem_report(&inspect->problems, path, &info);
    }
    free(data);
    read_chain(inspect, dir, &m);
    snapshot_manifest_clear(&m);
    return inspect_finish(inspect);
}

int verb_inspect_snapshot(const struct invocation *in)
{
    const char *path = in->args[0];
    char dir[INSPECT_PATH_MAX];
    struct inspect inspect;
    int code = inspect_check_source(path, SOURCE_CHAIN | SOURCE_SNAPSHOT);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    inspect_open(&inspect, in);
    if (!inspect_is_dir(path)) {
        return inspect_one(&inspect, path);
    }
    bool data_dir = inspect_path(dir, path, "snapshots") && inspect_is_dir(dir);
    return inspect_chain(&inspect, data_dir ? dir : path);
}
