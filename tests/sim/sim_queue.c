/* The check of queues.
 *
 * When an entry is applied for the first time on any node, it moves jobs from
 * one state to the next, and so does each reply to a worker:
 *
 *     UNSEEN -push-> STORED -pop-> TAKEN -reply-> DELIVERED
 *                       ^--put back--'
 *
 * Any other step fails the run, so no job is delivered twice. At the end, the
 * keys have exactly the stored jobs. A job may stay TAKEN only if its node has
 * ended, installed a snapshot or left the cluster since it sent the pop. In a
 * stream it then stays pending, for the consumer that the entries name. */
#include "tests/sim/sim.h"

#include <stdlib.h>
#include <string.h>

#include "node/client/blocking/turn.h"
#include "node/session/core.h"

/* The numbers of the jobs, keys or workers in a reply. */
struct jobs {
    unsigned n;
    unsigned at[SIM_JOBS_MAX];
};

static const char *const keys[SIM_QUEUE_KEYS] = {"q0", "q1", "q2"};

static unsigned number_after_letter(struct bytes text)
{
    unsigned number = 0;

    for (size_t i = 1; i < text.size; i++) {
        number = 10 * number + (unsigned)(text.data[i] - '0');
    }
    return number;
}

/* 0: no entry of the stream has this id. */
static unsigned job_with_id(const struct sim_queues *q, struct bytes id)
{
    for (unsigned i = q->n_added; i > 0; i--) {
        if (bytes_is(id, q->jobs[q->stream[i - 1]].id)) {
            return q->stream[i - 1];
        }
    }
    return 0;
}

/* Collect the strings that begin with a letter. Returns their number. */
static unsigned find_names(struct bytes reply, uint8_t letter, struct jobs *out)
{
    const uint8_t *at = reply.data;
    struct sim_reply part;

    out->n = 0;
    while (out->n < SIM_JOBS_MAX &&
           sim_reply_parse(&at, reply.data + reply.size, &part)) {
        if (part.type == '$' && !part.null && part.text[0] == letter) {
            out->at[out->n++] =
                number_after_letter((struct bytes){part.text, part.size});
        }
    }
    return out->n;
}

/* Fail unless the condition about a job holds. */
static void require(struct sim *sim, bool holds, unsigned job, const char *what)
{
    static const char *const states[] = {"unseen", "stored", "taken",
                                         "delivered"};

    if (!holds) {
        sim_fail(sim, "job %u %s; it is %s (node %u)", job, what,
                 states[sim->queues.jobs[job].state],
                 sim->queues.jobs[job].node);
    }
}

static const struct forward *writes_of(const struct sim_node *n)
{
    return &service_core(n->service)->forward;
}

/* ---- entries on lists and sorted sets ---- */

static void apply_push(struct sim *sim, const struct proposal *p)
{
    unsigned key = number_after_letter(p->argv[1]);

    for (uint32_t i = 2; i < p->argc; i++) {
        unsigned number = number_after_letter(p->argv[i]);
        struct sim_queue_job *job;

        if (p->argv[i].data[0] != 'j') {
            continue;
        }
        job = &sim->queues.jobs[number];
        if (p->restores) {
            COVER(job_put_back);
            require(sim, job->state == SIM_JOB_TAKEN && job->key == key, number,
                    "is put back");
        } else {
            require(sim, job->state == SIM_JOB_UNSEEN, number, "is pushed");
        }
        job->state = SIM_JOB_STORED;
        job->key = key;
    }
}

/* Whether the process that sent an entry can still learn its result. */
static bool is_awaited(struct sim *sim, const struct proposal *p)
{
    const struct sim_node *n = &sim->nodes[p->origin];

    return n->up &&
           forward_epoch(p->request_id) ==
               forward_epoch(writes_of(n)->end_id) &&
           p->request_id >= sim->queues.hidden_below[n->id];
}

static void apply_pop(struct sim *sim, const struct proposal *p,
                      struct bytes reply)
{
    bool moves = p->code == COMMAND_CODE_BLMOVE;
    struct jobs jobs, key;

    (void)find_names(reply, 'q', &key);
    (void)find_names(reply, 'j', &jobs);
    for (unsigned i = 0; i < jobs.n; i++) {
        struct sim_queue_job *job = &sim->queues.jobs[jobs.at[i]];

        require(sim,
                job->state == SIM_JOB_STORED &&
                    job->key == (moves ? 0 : key.at[0]),
                jobs.at[i], "is popped");
        if (moves) {
            job->key = 1;
            job->was_moved = true;
        } else {
            job->state = SIM_JOB_TAKEN;
            job->node = (unsigned)p->origin;
            job->may_lose = !is_awaited(sim, p);
        }
    }
}

/* ---- entries on the stream ---- */

static void apply_add(struct sim *sim, uint64_t index, const struct proposal *p,
                      const struct sim_reply *id)
{
    struct sim_queues *q = &sim->queues;
    unsigned number = number_after_letter(p->argv[p->argc - 1]);
    struct sim_queue_job *job = &q->jobs[number];

    require(sim, job->state == SIM_JOB_UNSEEN && id->type == '$', number,
            "is added");
    if (!sim->failed) {
        job->state = SIM_JOB_STORED;
        job->added_index = index;
        (void)snprintf(job->id, sizeof job->id, "%.*s", (int)id->size,
                       (const char *)id->text);
        q->stream[q->n_added++] = number;
    }
}

/* XREADGROUP GROUP g CONSUMER COUNT n ... ID: the next n entries, or the first
 * n that are pending for the consumer. */
static void apply_group_read(struct sim *sim, uint64_t index,
                             const struct proposal *p, struct bytes reply)
{
    struct sim_queues *q = &sim->queues;
    bool is_new = bytes_is(p->argv[p->argc - 1], ">");
    unsigned worker = number_after_letter(p->argv[3]), n = 0;
    unsigned count = (unsigned)(p->argv[5].data[0] - '0');
    struct jobs jobs;

    (void)find_names(reply, 'j', &jobs);
    for (unsigned i = is_new ? q->n_read : 0; i < q->n_added && n < count;
         i++) {
        struct sim_queue_job *job = &q->jobs[q->stream[i]];

        if (!is_new && job->owner != worker) {
            continue;
        }
        require(sim, n < jobs.n && jobs.at[n] == q->stream[i], q->stream[i],
                "is missing in the reply of XREADGROUP");
        n++;
        if (is_new) {
            job->state = SIM_JOB_TAKEN;
            job->read_index = index;
            job->reader = job->owner = worker;
            q->n_read++;
        } else {
            COVER(job_read_again);
        }
    }
    if (n < jobs.n) {
        require(sim, false, jobs.at[n], "is in the reply of XREADGROUP");
    }
}

/* XACK qs g ID, or XCLAIM qs g CONSUMER 0 ID. The head of both replies is the
 * number of pending entries. */
static void apply_ownership(struct sim *sim, const struct proposal *p,
                            const struct sim_reply *head)
{
    bool claims = p->code == COMMAND_CODE_XCLAIM;
    unsigned number = job_with_id(&sim->queues, p->argv[p->argc - 1]);
    struct sim_queue_job *job = &sim->queues.jobs[number];

    require(sim, head->type != '-' && head->integer == (job->owner != 0),
            number, "gets a wrong reply from XACK or XCLAIM");
    if (job->owner != 0) {
        sim_cover_counts[claims ? SIM_COVER_job_claimed
                                : SIM_COVER_job_acknowledged]++;
        job->owner = claims ? number_after_letter(p->argv[3]) : 0;
    }
}

void sim_queue_applied(struct sim_node *n, uint64_t index,
                       const struct proposal *p, const struct buffer *reply)
{
    struct sim *sim = n->sim;
    struct bytes text = {buffer_data(reply), buffer_size(reply)};
    const uint8_t *at = text.data;
    struct sim_reply head;

    if (sim->options.queues == SIM_QUEUES_NONE || p->kind != PROPOSAL_COMMAND ||
        !sim_reply_parse(&at, text.data + text.size, &head)) {
        return;
    }
    switch (p->code) {
    case COMMAND_CODE_LPUSH:
    case COMMAND_CODE_RPUSH:
    case COMMAND_CODE_ZADD:
        apply_push(sim, p);
        sim_workers_disturb(sim, 0);
        return;
    case COMMAND_CODE_XADD:
        apply_add(sim, index, p, &head);
        sim_workers_disturb(sim, 0);
        return;
    case COMMAND_CODE_XGROUP:
        sim->queues.has_group = true;
        return;
    case COMMAND_CODE_XACK:
    case COMMAND_CODE_XCLAIM:
        apply_ownership(sim, p, &head);
        return;
    case COMMAND_CODE_XREADGROUP:
        apply_group_read(sim, index, p, text);
        break;
    case COMMAND_CODE_BLMOVE:
    case COMMAND_CODE_BLMPOP:
    case COMMAND_CODE_BLPOP:
    case COMMAND_CODE_BRPOP:
    case COMMAND_CODE_BZMPOP:
    case COMMAND_CODE_BZPOPMIN:
        apply_pop(sim, p, text);
        break;
    default:
        return;
    }
    if (head.null) {
        COVER(attempt_empty);
    } else {
        sim_workers_disturb(sim, (unsigned)p->origin);
        sim_fault_after_pop(n, (unsigned)p->origin);
    }
}

/* ---- workers and nodes ---- */

static void deliver(struct sim_worker *w, unsigned number)
{
    struct sim_queues *q = &w->sim->queues;
    struct sim_queue_job *job = &q->jobs[number];

    if (w->asks == SIM_WORKER_READ) {
        require(w->sim,
                w->n_read < q->n_added && q->stream[w->n_read] == number,
                number, "is not the next one for XREAD");
        w->n_read++;
    } else if (w->asks == SIM_WORKER_MOVE) {
        require(w->sim, job->was_moved, number, "is the reply of a move");
        job->was_moved = false;
    } else {
        require(w->sim,
                job->state == SIM_JOB_TAKEN &&
                    (w->asks == SIM_WORKER_GROUP
                         ? job->reader == w->number
                         : job->node == w->node && (w->keys >> job->key & 1)),
                number, "is delivered");
        job->state = SIM_JOB_DELIVERED;
        w->last_job = number;
    }
    q->n_delivered++;
}

void sim_queue_answer(struct sim_worker *w, struct bytes reply)
{
    struct sim *sim = w->sim;
    uint64_t waited_ms = (sim->clock.now_us - w->sent_us) / 1000;
    struct jobs jobs;

    if (w->asks == SIM_WORKER_OTHER) {
        return;
    }
    if (find_names(reply, 'j', &jobs) == 0) {
        COVER(waiter_timed_out);
        /* The clock of the node may be fast by 0.1 %. */
        if (w->timeout_ms == 0 ||
            waited_ms + 1 + waited_ms / 1000 < w->timeout_ms) {
            sim_fail(sim, "worker %u gets no job before its timeout",
                     w->number);
        }
        return;
    }
    if (w->has_ended) {
        sim_fail(sim, "worker %u gets a job after it has gone", w->number);
    }
    if (replica_term(sim->nodes[w->node].replica) > w->sent_term) {
        COVER(waiter_served_in_new_term);
    }
    for (unsigned i = 0; i < jobs.n; i++) {
        deliver(w, jobs.at[i]);
    }
}

void sim_queue_node_jumps(struct sim_node *n)
{
    struct sim_queues *q = &n->sim->queues;

    if (n->sim->options.queues == SIM_QUEUES_NONE) {
        return;
    }
    q->hidden_below[n->id] = writes_of(n)->end_id;
    for (unsigned i = 0; i < q->n_workers; i++) {
        if (q->workers[i].node == n->id &&
            session_is_blocked(q->workers[i].session)) {
            COVER(waiter_at_install);
        }
    }
    for (unsigned i = 1; i <= q->n_jobs; i++) {
        q->jobs[i].may_lose |= q->jobs[i].node == n->id;
    }
}

/* Whether the state of its node has something for a waiting worker. */
static bool has_work(const struct sim_node *n, const struct sim_worker *w)
{
    const struct sim_queues *q = &n->sim->queues;
    uint64_t applied = replica_applied(n->replica), read_index;
    unsigned n_added = q->n_added;

    for (unsigned key = 0; key < SIM_QUEUE_KEYS; key++) {
        if ((w->keys >> key & 1) &&
            store_get(machine_store(replica_machine(n->replica)), 0,
                      bytes_of(keys[key]))) {
            return true;
        }
    }
    while (n_added > 0 &&
           q->jobs[q->stream[n_added - 1]].added_index > applied) {
        n_added--;
    }
    if (n_added == 0 || w->asks == SIM_WORKER_READ) {
        return n_added > w->n_read;
    }
    read_index = q->jobs[q->stream[n_added - 1]].read_index;
    return read_index == 0 || read_index > applied;
}

void sim_queue_check_node(struct sim_node *n)
{
    const struct sim_queues *q = &n->sim->queues;

    if (q->n_workers == 0 ||
        !machine_is_committed(replica_machine(n->replica)) ||
        service_deadline_ms(n->service) == 0) {
        return;
    }
    for (unsigned i = 0; i < q->n_workers; i++) {
        const struct sim_worker *w = &q->workers[i];

        if (w->node == n->id && session_is_blocked(w->session) &&
            session_first(w->session)->state == REQUEST_BLOCKED &&
            (w->asks == SIM_WORKER_READ ||
             writes_of(n)->first_id == writes_of(n)->end_id) &&
            has_work(n, w)) {
            if (turn_is_awaited(service_core(n->service))) {
                COVER(waiter_defers);
                continue;
            }
            sim_fail(n->sim, "node %u has a job for worker %u, and sleeps",
                     n->id, w->number);
        }
    }
}

/* ---- the end ---- */

/* Run a read on the store of the leader. The result borrows from reply. */
static struct bytes ask(struct sim *sim, const char *line, struct buffer *reply)
{
    struct command_env env = command_env_for(
        machine_store(replica_machine(sim_leader(sim)->replica)), LEVEL_MAX, 0);
    struct bytes argv[8];
    uint32_t argc = sim_worker_split(line, argv);

    buffer_clear(reply);
    command_run(command_find(argv[0]), &env, argc, argv, reply);
    return (struct bytes){buffer_data(reply), buffer_size(reply)};
}

static void check_keys(struct sim *sim, struct buffer *reply)
{
    static const char *const reads[SIM_QUEUE_KEYS] = {
        "LRANGE q0 0 -1", "LRANGE q1 0 -1", "ZRANGE q2 0 -1"};
    struct sim_queues *q = &sim->queues;
    bool is_found[SIM_JOBS_MAX + 1] = {false};
    struct jobs jobs;

    for (unsigned key = 0; key < SIM_QUEUE_KEYS; key++) {
        (void)find_names(ask(sim, reads[key], reply), 'j', &jobs);
        for (unsigned i = 0; i < jobs.n; i++) {
            require(sim,
                    q->jobs[jobs.at[i]].key == key && !is_found[jobs.at[i]],
                    jobs.at[i], "is found twice or in a wrong key");
            is_found[jobs.at[i]] = true;
        }
    }
    for (unsigned i = 1; i <= q->n_jobs; i++) {
        const struct sim_queue_job *job = &q->jobs[i];

        require(sim, is_found[i] == (job->state == SIM_JOB_STORED), i,
                is_found[i] ? "is in a key" : "is in no key");
        if (job->state == SIM_JOB_TAKEN) {
            COVER(job_lost_with_node);
            require(sim,
                    job->may_lose || !sim_check_is_member(sim, job->node) ||
                        service_drained(sim->nodes[job->node].service),
                    i, "is lost");
        }
    }
}

static void check_pending(struct sim *sim, struct buffer *reply)
{
    struct sim_queues *q = &sim->queues;
    struct jobs owners;
    unsigned n = 0;

    (void)find_names(ask(sim, "XPENDING qs g - + 9999", reply), 'w', &owners);
    for (unsigned i = 0; i < q->n_added; i++) {
        const struct sim_queue_job *job = &q->jobs[q->stream[i]];

        if (job->owner != 0) {
            require(sim, n < owners.n && owners.at[n] == job->owner,
                    q->stream[i], "is not pending for its consumer");
            n++;
        }
    }
    if (n < owners.n) {
        sim_fail(sim, "%u jobs are pending instead of %u", owners.n, n);
    }
}

void sim_queue_check_final(struct sim *sim)
{
    struct buffer reply = {0};

    if (sim->options.queues == SIM_QUEUES_NONE || sim->failed) {
        return;
    }
    if (sim_leader(sim) == NULL) {
        sim_fail(sim, "no node leads at the end");
    } else if (sim->options.queues == SIM_QUEUES_POPS) {
        check_keys(sim, &reply);
    } else {
        check_pending(sim, &reply);
    }
    buffer_close(&reply);
}
