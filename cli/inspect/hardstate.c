/* The verb inspect hardstate: both slots of the term and vote. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/inspect/inspect.h"
#include "cli/verb/source_kind.h"
#include "node/wire/member_id.h"
#include "raftlog/hardstate.h"
#include "util/file.h"

enum {
    HARD_BYTES_MAX = 1 << 20,
    HARD_VERSION_AT = 8,
    HARD_SIZE_1 = 96 /* of version 1 */
};

struct slot {
    char path[INSPECT_PATH_MAX];
    const char *state; /* valid, damaged, missing */
    struct hardstate hard;
};

/* Report which check failed, and where. */
static void add_damage(struct inspect_problems *problems, const char *path,
                       const void *data, size_t size, int code)
{
    static const char magic[] = "CKVHARD\n";
    const uint8_t *bytes = data;
    bool first = size > HARD_VERSION_AT && bytes[HARD_VERSION_AT] == 1;
    size_t whole = first ? (size_t)HARD_SIZE_1 : (size_t)HARDSTATE_SIZE;
    if (code == ERR_VERSION) {
        inspect_problem_add(problems, path, HARD_VERSION_AT, "%s",
                            err_text(code));
    } else if (size < whole) {
        inspect_problem_add(problems, path, size,
                            "truncated; a slot has %zu bytes", whole);
    } else if (memcmp(data, magic, strlen(magic)) != 0) {
        inspect_problem_add(problems, path, 0, "not a hard state slot");
    } else {
        inspect_problem_add(problems, path, whole - 8,
                            "wrong checksum of bytes 0..%zu", whole - 9);
    }
}

static int read_slot(struct slot *slot, struct inspect_problems *problems)
{
    void *data = NULL;
    size_t size = 0;
    int rc = file_read_all(slot->path, HARD_BYTES_MAX, &data, &size);
    slot->state = "missing";
    if (rc == ERR_NOTFOUND) {
        inspect_problem_add(problems, slot->path, 0, "the slot is missing");
        return 0;
    }
    if (rc != 0) {
        return rc;
    }
    int bad = hardstate_decode(data, size, &slot->hard);
    slot->state = bad == 0 ? "valid" : "damaged";
    if (bad != 0) {
        add_damage(problems, slot->path, data, size, bad);
    }
    free(data);
    return 0;
}

/* The valid slot with the highest sequence; NULL: none. */
static const struct slot *find_current(const struct slot *slots, size_t n)
{
    const struct slot *current = NULL;
    for (size_t i = 0; i < n; i++) {
        if (strcmp(slots[i].state, "valid") == 0 &&
            (current == NULL ||
             slots[i].hard.sequence > current->hard.sequence)) {
            current = &slots[i];
        }
    }
    return current;
}

static void list_slot(struct listing *l, const struct slot *slot, bool current)
{
    const struct hardstate *h = &slot->hard;
    const uint64_t numbers[] = {h->sequence, h->term,
                                member_number(h->voted_for), h->log_sequence,
                                member_number(h->node_id)};
    char hex[2 * RAFTLOG_CLUSTER_ID_SIZE + 1];
    bool valid = strcmp(slot->state, "valid") == 0;
    listing_text(l, inspect_name(slot->path));
    listing_text(l, slot->state);
    listing_text(l, current ? "yes" : "no");
    for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
        if (valid) {
            listing_number(l, numbers[i]);
        } else {
            listing_none(l);
        }
    }
    listing_text(l, h->data_loss ? "yes" : "no");
    listing_number(l, h->data_loss_term);
    listing_text(l, h->unsynced_boot_id);
    listing_text(l, inspect_hex(hex, h->cluster_id, sizeof(h->cluster_id)));
}

static bool slot_path(struct slot *slot, const char *dir, size_t i)
{
    char name[] = "hardstate.0";
    name[strlen(name) - 1] = (char)('0' + i);
    return inspect_path(slot->path, dir, name);
}

void inspect_check_hardstate(struct inspect_problems *p, const char *data_dir)
{
    static struct slot slot; /* large */
    for (size_t i = 0; i < HARDSTATE_SLOTS; i++) {
        int rc = slot_path(&slot, data_dir, i) ? read_slot(&slot, p) : 0;
        if (rc != 0) {
            inspect_problem_add(p, slot.path, 0, "%s", err_text(rc));
        }
    }
}

int verb_inspect_hardstate(const struct invocation *in)
{
    static const struct column columns[] = {
        {"file", "FILE", COLUMN_TEXT},
        {"state", "STATE", COLUMN_TEXT},
        {"current", "CURRENT", COLUMN_TEXT},
        {"sequence", "SEQUENCE", COLUMN_NUMBER},
        {"term", "TERM", COLUMN_NUMBER},
        {"voted_for", "VOTED FOR", COLUMN_NUMBER},
        {"log_sequence", "LOG FRAME", COLUMN_NUMBER},
        {"node_id", "NODE", COLUMN_NUMBER},
        {"data_loss", "DATA LOSS", COLUMN_TEXT},
        {"data_loss_term", NULL, COLUMN_NUMBER},
        {"unsynced_boot_id", NULL, COLUMN_TEXT},
        {"cluster_id", NULL, COLUMN_TEXT},
        {0}};
    static struct slot slots[HARDSTATE_SLOTS]; /* large */
    const char *path = in->args[0];
    struct inspect inspect;
    struct listing l;
    size_t n = inspect_is_dir(path) ? HARDSTATE_SLOTS : 1;
    size_t n_missing = 0;
    int rc = inspect_check_source(path, SOURCE_HARDSTATE);
    if (rc != EXIT_CODE_OK) {
        return rc;
    }
    memset(slots, 0, sizeof(slots));
    inspect_open(&inspect, in);
    for (size_t i = 0; rc == 0 && i < n; i++) {
        if (n == 1) {
            snprintf(slots[i].path, sizeof(slots[i].path), "%s", path);
        } else if (!slot_path(&slots[i], path, i)) {
            rc = ERR_TOOBIG;
            break;
        }
        rc = read_slot(&slots[i], &inspect.problems);
        n_missing += strcmp(slots[i].state, "missing") == 0;
    }
    if (rc != 0 || n_missing == n) {
        return inspect_fail_open(&inspect, slots[0].path,
                                 rc != 0 ? rc : ERR_NOTFOUND);
    }
    const struct slot *current = find_current(slots, n);
    inspect_begin_listing(&inspect, &l, "slots", columns);
    for (size_t i = 0; i < n; i++) {
        list_slot(&l, &slots[i], current == &slots[i]);
    }
    listing_close(&l);
    return inspect_finish(&inspect);
}
