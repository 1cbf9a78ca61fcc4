/* A job queue. A job has a key in the table READY or RUNNING, and TOTAL adds up
 * the results of finished jobs. Each step changes two keys in one batch,
 * so no crash loses a job, leaves it in two states, or counts it twice.
 * Ids and values are binary. */
#include <kv_persist.h>

enum { JOBS_MAX = 100 };
enum table { READY, RUNNING, TOTAL };

struct key {
    uint32_t table;
    uint32_t id;
};

/* The program's store; 0 means that there is no such key. */
struct queue {
    persist_state_t persist;
    uint64_t values[TOTAL + 1][JOBS_MAX];
};

static int apply(void *engine, const wal_op_t *op)
{
    struct queue *q = engine;
    const struct key *key = op->key;

    if (op->key_size != sizeof *key || key->table > TOTAL ||
        key->id >= JOBS_MAX ||
        (op->op != WAL_OP_DEL && op->value_size != sizeof(uint64_t))) {
        return -1; /* the data of another program */
    }
    q->values[key->table][key->id] =
        op->op == WAL_OP_DEL ? 0 : *(const uint64_t *)op->value;
    return 0;
}

/* The store changes only after the append has succeeded. */
static int commit(struct queue *q, const wal_op_t *ops, size_t n)
{
    int rv = wal_append_batch(&q->persist.wal, ops, n);

    for (size_t i = 0; rv == 0 && i < n; i++) {
        rv = apply(q, &ops[i]);
    }
    return rv;
}

/* Delete one key and set another, both or neither. */
static int replace(struct queue *q, struct key from, struct key to,
                   uint64_t value)
{
    const wal_op_t ops[] = {{WAL_OP_DEL, &from, sizeof from, NULL, 0},
                            {WAL_OP_SET, &to, sizeof to, &value, sizeof value}};

    return commit(q, ops, 2);
}

/* Add all jobs with one sync. The input of a job is a number. */
static int submit(struct queue *q)
{
    struct key keys[JOBS_MAX];
    uint64_t inputs[JOBS_MAX];
    wal_op_t ops[JOBS_MAX];

    for (uint32_t id = 0; id < JOBS_MAX; id++) {
        keys[id] = (struct key){READY, id};
        inputs[id] = id + 1;
        ops[id] = (wal_op_t){WAL_OP_SET, &keys[id], sizeof *keys, &inputs[id],
                             sizeof *inputs};
    }
    return commit(q, ops, JOBS_MAX);
}

/* A job that was running when the program ended runs again. */
static int run(struct queue *q, uint32_t id)
{
    const struct key ready = {READY, id}, running = {RUNNING, id};
    const struct key total = {TOTAL, 0};
    uint64_t input = q->values[READY][id];

    if (input != 0 && replace(q, ready, running, input) != 0) {
        return -1;
    }
    input = q->values[RUNNING][id];
    return input == 0 ? 0
                      : replace(q, running, total,
                                q->values[TOTAL][0] + input * input);
}

static int fail(const char *what)
{
    fprintf(stderr, "%s: %s\n", what, persist_errmsg());
    return 1;
}

int main(void)
{
    static struct queue q;

    if (persist_init(&q.persist, "queue", 1) != 0 ||
        wal_recover_bytes(&q.persist.wal, &q, apply) != 0) {
        return fail("open");
    }
    if (wal_last_seq(&q.persist.wal) == 0 && submit(&q) != 0) {
        return fail("submit");
    }
    for (uint32_t id = 0; id < JOBS_MAX; id++) {
        if (run(&q, id) != 0) {
            return fail("run");
        }
    }
    if (persist_destroy(&q.persist) != 0) {
        return fail("close");
    }

    /* The same result, however often the program was killed before. */
    printf("the sum of the squares of 1 to %d is %llu\n", JOBS_MAX,
           (unsigned long long)q.values[TOTAL][0]);
    return q.values[TOTAL][0] == 338350 ? 0 : 1;
}
