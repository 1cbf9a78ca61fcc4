/* Predicts the work of writes on large keys; see scan_work.h. */
#include "node/session/scan_work.h"

#include "node/command/category.h"
#include "node/session/core.h"
#include "util/number.h"

enum {
    LARGE_ELEMENTS = 4096,
    RATE_ELEMENTS = 1024,
    /* Assumed for a command that has not run on a large key. */
    RATE_MAX = 4 * STORE_WORK_SEARCH * RATE_ELEMENTS,
    /* A rate rises at once, and falls by at most this part for each write. */
    DECAY = 32,
    /* A search that has found its elements early may next miss them. So a
     * window holds only 256 quick writes on keys of this size or more. */
    HUGE_ELEMENTS = 512 * 1024,
    HUGE_WORK_MIN = INTAKE_WORK_MAX / 256
};

static const uint64_t SCANNING_FLAGS =
    COMMAND_COLLECTIONS | COMMAND_LONG | COMMAND_READ;

/* Whether a write visits only the elements that it removes. Each is removed
 * once, so a burst of these takes about as long as adding them did. */
static bool only_removes(const struct command *c, uint32_t argc,
                         const struct bytes *argv)
{
    switch (c->code) {
    case COMMAND_CODE_LTRIM:
    case COMMAND_CODE_ZREMRANGEBYLEX:
    case COMMAND_CODE_ZREMRANGEBYRANK:
    case COMMAND_CODE_ZREMRANGEBYSCORE:
        return true;
    case COMMAND_CODE_XADD:
    case COMMAND_CODE_XTRIM:
        for (uint32_t i = 2; i < argc; i++) {
            if (command_is(argv[i], "ACKED")) {
                return false; /* it skips the pending entries each time */
            }
        }
        return true;
    default:
        return false;
    }
}

/* How many elements a command may visit; 0 if they are few. */
static uint64_t n_scanned(struct core *s, const struct command *c,
                          uint32_t argc, const struct bytes *argv, unsigned db)
{
    struct command_effects e;
    uint64_t n = 0;

    if ((c->flags & SCANNING_FLAGS) == 0 || s->replica == NULL) {
        return 0;
    }
    e = command_effects(c, argc, argv);
    if ((c->flags & COMMAND_READ) != 0
            ? (c->categories & CATEGORY_FAST) != 0
            : !e.is_long || only_removes(c, argc, argv)) {
        return 0;
    }
    for (uint32_t i = 0; i < e.keys.n; i++) {
        struct machine_estimate key =
            machine_estimate(s->machine, db, argv[command_key_at(&e.keys, i)]);

        n += key.is_collection ? key.n_elements : key.bytes / STORE_WORK_BYTES;
    }
    return n >= LARGE_ELEMENTS ? n : 0;
}

uint64_t scan_work_predict(struct core *s, const struct command *c,
                           uint32_t argc, const struct bytes *argv, unsigned db)
{
    uint64_t n = n_scanned(s, c, argc, argv, db), rate;

    if (n == 0) {
        return (c->flags & COMMAND_TRIAL) != 0;
    }
    rate = s->scan_work.rates[c->code];
    return 1 + number_max(n * (rate != 0 ? rate - 1 : RATE_MAX) / RATE_ELEMENTS,
                          number_min(n, HUGE_ELEMENTS) * HUGE_WORK_MIN /
                              HUGE_ELEMENTS);
}

/* The commands of an entry share its work. */
struct lesson {
    struct core *core;
    unsigned db;
    uint64_t n_elements;
    uint32_t rate; /* 0 while the elements are counted */
};

/* proposal_visit_cb */
static void learn(void *ctx, const struct command *c, uint32_t argc,
                  const struct bytes *argv)
{
    struct lesson *l = ctx;
    struct core *s = l->core;
    uint64_t n = n_scanned(s, c, argc, argv, l->db);
    uint32_t old = s->scan_work.rates[c->code];

    l->n_elements += n;
    if (n > 0 && l->rate != 0) {
        s->scan_work.rates[c->code] =
            (uint32_t)number_max(l->rate, old - (old + DECAY - 1) / DECAY);
    }
    if (c->code == COMMAND_CODE_SELECT) {
        (void)command_parse_db(argv[1], &l->db, NULL);
    }
}

void scan_work_applied(struct core *s, const struct proposal *p)
{
    uint64_t work = machine_applied_env(s->machine)->n_work;
    struct lesson l = {.core = s, .db = p->db};

    if (p->kind != PROPOSAL_EFFECTS &&
        ((p->outline.traits & OUTLINE_SCANS) != 0 ||
         proposal_calls(p, COMMAND_READ))) {
        proposal_visit(p, learn, &l);
    }
    if (l.n_elements > 0) {
        l.rate = 1 + (uint32_t)number_min(work * RATE_ELEMENTS / l.n_elements,
                                          RATE_MAX);
        l.db = p->db;
        proposal_visit(p, learn, &l);
    }
}
