/* Collects the data of the status page, and writes them as JSON. A silence is a
 * time in which the leader was not heard, or was stuck: its messages reached no
 * majority. */
#include "node/report/overview.h"

#include <inttypes.h>
#include <stdio.h>

#include "util/number.h"

static const char *const number_names[] = {
#define SUMMARY_NAME(name) #name,
    SUMMARY_NUMBERS(SUMMARY_NAME)
#undef SUMMARY_NAME
};

static bool is_recent(const struct overview_member *m, uint64_t now_ms)
{
    return m != NULL && m->id != 0 && now_ms < m->heard_ms + OVERVIEW_SILENT_MS;
}

/* ---- samples ---- */

/* Return the growth of a counter per second, and store its value in *before. If
 * the counter has decreased, it was reset, so count from 0. */
static uint64_t take_rate(uint64_t *before, uint64_t now, uint64_t ms)
{
    uint64_t n = now >= *before ? now - *before : now;

    *before = now;
    return (n * 1000 + ms / 2) / ms;
}

/* Replace `before`, an earlier copy of the histogram `now`, by the values that
 * were recorded since that copy. */
static void subtract(struct histogram *before, const struct histogram *now)
{
    bool was_reset = false;

    for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++) {
        was_reset |= now->counts[i] < before->counts[i];
        before->counts[i] = now->counts[i] - before->counts[i];
    }
    before->n = now->n - before->n;
    before->max = now->max;
    if (was_reset) {
        *before = *now;
    }
}

static void measure_traffic(struct overview *o, const struct info_facts *f,
                            uint64_t ms)
{
    const struct service_stats *s = f->service;
    uint64_t *n = o->own.summary.numbers;

    n[SUMMARY_writes_per_s] = take_rate(&o->n_writes, s->n_writes, ms);
    n[SUMMARY_reads_per_s] = take_rate(&o->n_reads, s->n_reads, ms);
    n[SUMMARY_failures_per_s] =
        take_rate(&o->n_failures,
                  s->n_unknown + s->n_clusterdown + s->n_refusal_replies, ms);
    subtract(&o->write_us, f->write_us);
    subtract(&o->read_us, f->read_us);
    n[SUMMARY_write_us_p50] = histogram_quantile(&o->write_us, 0.5);
    n[SUMMARY_write_us_p99] = histogram_quantile(&o->write_us, 0.99);
    n[SUMMARY_read_us_p99] = histogram_quantile(&o->read_us, 0.99);
    o->write_us = *f->write_us;
    o->read_us = *f->read_us;
}

/* Add the traffic of one node to a sample of the cluster. Rates are summed.
 * Quantiles of latency cannot be summed, so the sample gets those of the
 * slowest node. */
static void add_traffic(struct overview_sample *sample, const struct summary *s)
{
    for (unsigned i = 0; i < SUMMARY_N_TRAFFIC; i++) {
        if (i <= SUMMARY_failures_per_s) {
            sample->numbers[i] += s->numbers[i];
        } else if (s->numbers[i] > sample->numbers[i]) {
            sample->numbers[i] = s->numbers[i];
        }
    }
}

static const struct overview_member *find_member(const struct overview *o,
                                                 uint64_t id)
{
    for (unsigned i = 0; i < CLUSTER_MEMBERS_MAX && id != 0; i++) {
        if (o->peers[i].id == id) {
            return &o->peers[i];
        }
    }
    return id != 0 && id == o->own.id ? &o->own : NULL;
}

static void take_sample(struct overview *o, const struct info_facts *f,
                        uint64_t now_ms)
{
    struct overview_sample sample = {.at_ms = now_ms};

    add_traffic(&sample, &o->own.summary);
    for (unsigned i = 0; i < f->status->n_servers; i++) {
        const struct overview_member *m =
            find_member(o, f->status->servers[i].id);

        if (f->process->connected[i] && is_recent(m, now_ms)) {
            add_traffic(&sample, &m->summary);
        }
    }
    o->samples[o->n_samples++ % OVERVIEW_SAMPLES] = sample;
}

static void describe_state(struct summary *s, const struct info_facts *f)
{
    const struct replica_status *st = f->status;
    const struct condition_voter *own =
        condition_find(&f->process->condition, st->id);
    uint64_t *n = s->numbers;

    n[SUMMARY_term] = st->term;
    n[SUMMARY_commit_index] = st->commit_index;
    n[SUMMARY_applied_index] = st->applied_index;
    n[SUMMARY_verified_index] = st->verified_index;
    n[SUMMARY_divergence] =
        f->process->has_diverged ? REPLICA_DIVERGED : st->divergence;
    n[SUMMARY_log_used_bytes] = f->compaction->frame_bytes;
    n[SUMMARY_log_no_space] = f->log->no_space;
    n[SUMMARY_base_bytes] = st->snapshot_bytes - f->compaction->delta_bytes;
    n[SUMMARY_deltas] = f->compaction->n_deltas;
    n[SUMMARY_delta_bytes] = f->compaction->delta_bytes;
    n[SUMMARY_keys] = 0;
    for (unsigned i = 0; i < STORE_DATABASES; i++) {
        n[SUMMARY_keys] += f->keyspace[i].n_keys;
    }
    n[SUMMARY_data_bytes] = f->store_bytes;
    n[SUMMARY_data_bytes_max] = f->memory_max;
    n[SUMMARY_memory_excess_bytes] = f->oom.excess_bytes;
    n[SUMMARY_memory_stage] = f->oom.stage;
    n[SUMMARY_resident_bytes] = f->process->rss_bytes;
    n[SUMMARY_clients] = f->service->n_sessions;
    n[SUMMARY_uptime_s] = f->process->uptime_ms / 1000;
    n[SUMMARY_clock_ahead_ms] =
        st->clock_offset_ms > 0 ? (uint64_t)st->clock_offset_ms : 0;
    n[SUMMARY_clock_behind_ms] =
        st->clock_offset_ms < 0 ? (uint64_t)-st->clock_offset_ms : 0;
    n[SUMMARY_sickness_code] = own != NULL ? own->cause : SICKNESS_NONE;
    summary_set_lags(s, st);
}

static void describe_refusals(struct overview *o, const struct info_facts *f,
                              uint64_t now_ms)
{
    const char *label = NULL;
    uint64_t total = 0;

    for (unsigned i = 0; i < N_LIMITS; i++) {
        uint64_t n = f->service->n_limited[i];

        /* Any change to a value above 0 means a new refusal. If the counter has
         * decreased, it was reset and has counted a refusal since. */
        if (n != o->n_limited[i] && n > 0) {
            label = limit_label((enum limit)i);
            o->limited_ms = now_ms;
        }
        o->n_limited[i] = n;
        total += n;
    }
    summary_set_refusals(&o->own.summary, total, label,
                         (now_ms - o->limited_ms) / 1000);
}

/* Set the time of the last backup to the latest that this node or any peer
 * reports. Only the node that was backed up records that time, and only until
 * it stops, so the nodes pass it on to each other. A time in the future is
 * ignored: it comes from a wrong clock, and would hide missing backups. */
static void describe_backup(struct overview *o, const struct info_facts *f,
                            enum summary_number kind, uint64_t own_ms)
{
    uint64_t now_s = (f->process->started_ms + f->process->uptime_ms) / 1000;
    uint64_t latest_s = own_ms / 1000;

    for (unsigned i = 0; i <= CLUSTER_MEMBERS_MAX; i++) {
        const struct overview_member *m =
            i < CLUSTER_MEMBERS_MAX ? &o->peers[i] : &o->own;
        uint64_t time_s = m->summary.numbers[kind];

        if (time_s > latest_s && time_s <= now_s) {
            latest_s = time_s;
        }
    }
    summary_set_backup_time(&o->own.summary, kind, latest_s);
}

void overview_update(struct overview *o, const struct overview_self *self,
                     const struct info_facts *f)
{
    struct summary *s = &o->own.summary;
    const char *state = self->unready != NULL ? self->unready : "ready";
    uint64_t now_ms = self->now_ms;

    o->own.id = f->status->id;
    o->own.heard_ms = now_ms;
    o->silence_ms_min = f->status->election_timeout_ms / 2;
    describe_state(s, f);
    describe_refusals(o, f, now_ms);
    describe_backup(o, f, SUMMARY_backup_time, f->service->backup_ms);
    describe_backup(o, f, SUMMARY_log_backup_time, f->process->log_backup_ms);
    snprintf(s->state, sizeof s->state, "%.*s", (int)strcspn(state, ":"),
             state);
    snprintf(s->version, sizeof s->version, "%s", f->process->version);
    snprintf(s->page, sizeof s->page, "%s", self->page);
    if (o->sampled_ms == 0) {
        o->sampled_ms = now_ms;
    } else if (now_ms >= o->sampled_ms + OVERVIEW_SAMPLE_MS) {
        measure_traffic(o, f, now_ms - o->sampled_ms);
        take_sample(o, f, now_ms);
        o->sampled_ms = now_ms;
    }
}

/* ---- events ---- */

int overview_receive(struct overview *o, uint64_t id, struct bytes body,
                     uint64_t now_ms)
{
    /* Use the peer's slot if it has one. Otherwise use the slot that was
     * updated longest ago, which is free or belongs to a former member. */
    struct overview_member *place = &o->peers[0];

    for (unsigned i = 1; i < CLUSTER_MEMBERS_MAX && place->id != id; i++) {
        if (o->peers[i].id == id || o->peers[i].heard_ms < place->heard_ms) {
            place = &o->peers[i];
        }
    }
    if (summary_decode(body, &place->summary) != 0) {
        return ERR_PROTOCOL;
    }
    place->id = id;
    place->heard_ms = now_ms;
    return 0;
}

/* A silence that overlaps or closely follows another one continues it. */
static void record_silence(struct overview *o, uint64_t begin_ms,
                           uint64_t now_ms)
{
    if (begin_ms >= o->silence_end_ms + o->silence_ms_min ||
        begin_ms < o->silence_begin_ms) {
        o->silence_begin_ms = begin_ms;
    }
    o->silence_end_ms = now_ms;
}

void overview_record_stuck(struct overview *o, uint64_t stuck_ms,
                           uint64_t now_ms)
{
    if (stuck_ms > 0) {
        /* The time before its election belongs to the previous change. */
        record_silence(
            o, now_ms - number_min(stuck_ms, overview_led_ms(o, now_ms)),
            now_ms);
    }
}

void overview_hear(struct overview *o, uint64_t id, uint64_t now_ms)
{
    if (id != o->leader) {
        return;
    }
    if (now_ms >= o->heard_ms + o->silence_ms_min) {
        record_silence(o, o->heard_ms, now_ms);
    }
    o->heard_ms = now_ms;
}

/* When the leader that is lost now has stopped serving. A silence counts also
 * if it has just ended: a frozen leader runs for a moment before it learns of
 * its successor. */
static uint64_t outage_begin_ms(struct overview *o, uint64_t now_ms)
{
    overview_hear(o, o->leader, now_ms);
    return now_ms < o->silence_end_ms + o->silence_ms_min ? o->silence_begin_ms
                                                          : now_ms;
}

void overview_set_leader(struct overview *o, uint64_t leader, uint64_t term,
                         uint64_t now_ms)
{
    const struct overview_change none = {0};
    const struct overview_change *last =
        o->n_changes > 0 ? &o->changes[(o->n_changes - 1) % OVERVIEW_CHANGES]
                         : &none;
    bool is_change =
        leader == 0 || leader != last->leader || term != last->term;

    if (is_change && o->lost_ms == 0) {
        o->lost_ms = o->leader != 0 ? outage_begin_ms(o, now_ms) : now_ms;
    }
    o->leader = leader;
    if (leader == 0 || o->lost_ms == 0) {
        return;
    }
    if (is_change) {
        const struct overview_change change = {.at_ms = now_ms,
                                               .term = term,
                                               .leader = leader,
                                               .before = last->leader,
                                               .gap_ms = now_ms - o->lost_ms};

        o->changes[o->n_changes++ % OVERVIEW_CHANGES] = change;
    }
    o->lost_ms = o->silence_end_ms = 0;
    o->heard_ms = now_ms;
}

void overview_explain_change(struct overview *o, const struct leader_changes *h)
{
    struct overview_change *last =
        &o->changes[(o->n_changes + OVERVIEW_CHANGES - 1) % OVERVIEW_CHANGES];

    if (last->term == h->term) {
        last->reason = h->last.reason;
        last->cause = h->last.cause;
    }
}

/* ---- for the condition of the voters ---- */

uint64_t overview_led_ms(const struct overview *o, uint64_t now_ms)
{
    return o->n_changes > 0
               ? now_ms -
                     o->changes[(o->n_changes - 1) % OVERVIEW_CHANGES].at_ms
               : 0;
}

struct condition_evidence overview_evidence(const struct overview *o,
                                            uint64_t id, uint64_t now_ms)
{
    const struct overview_member *m = find_member(o, id);

    return (struct condition_evidence){
        .id = id,
        .is_self = m == &o->own,
        .is_silent = m != NULL && m != &o->own && !is_recent(m, now_ms),
        .summary = m != NULL ? &m->summary : NULL};
}

/* ---- JSON ---- */

bool overview_is_page(const char *address)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyz0123456789"
                                  "ABCDEFGHIJKLMNOPQRSTUVWXYZ.-_:[]";
    struct address parsed;

    return address[strspn(address, allowed)] == '\0' &&
           address_parse(address, &parsed, NULL) == 0;
}

/* Each put_ function writes a comma after its value. put_end removes the last
 * comma before it closes the object or array. */
static void put_text(struct buffer *b, const char *name, const char *text)
{
    buffer_printf(b, "\"%s\":\"", name);
    for (; *text != '\0'; text++) {
        if ((unsigned char)*text < ' ' || strchr("\"\\<>&", *text) != NULL) {
            buffer_printf(b, "\\u%04x", (unsigned)*text);
        } else {
            buffer_append(b, text, 1);
        }
    }
    buffer_printf(b, "\",");
}

static void put_number(struct buffer *b, const char *name, uint64_t value)
{
    buffer_printf(b, "\"%s\":%" PRIu64 ",", name, value);
}

/* Write a node's number as a string, because JavaScript would round a large
 * number. */
static void put_id(struct buffer *b, const char *name, uint64_t id)
{
    if (id != 0) {
        buffer_printf(b, "\"%s\":\"%llu\",", name, member_number(id));
    }
}

static void put_end(struct buffer *b, const char *end)
{
    if (!b->failed && buffer_data(b)[buffer_size(b) - 1] == ',') {
        buffer_truncate(b, buffer_size(b) - 1);
    }
    buffer_printf(b, "%s", end);
}

/* Write how many committed entries a member has not applied. For a member that
 * is present, use the commit index in its own summary, because summaries of
 * different nodes are taken at different moments. Only for a member that is
 * gone, use the commit index of this node. */
static void put_lag(struct buffer *b, const struct overview *o,
                    const struct replica_status *st, uint64_t id, bool present)
{
    const struct overview_member *leader = find_member(o, st->leader_id);
    const struct overview_member *m = find_member(o, id);
    uint64_t lag = 0;
    bool known = m != NULL;

    if (m != NULL) {
        lag = number_excess(present ? m->summary.numbers[SUMMARY_commit_index]
                                    : st->commit_index,
                            m->summary.numbers[SUMMARY_applied_index]);
    }
    for (unsigned i = 0; leader != NULL && i < leader->summary.n_lags; i++) {
        uint64_t entries = leader->summary.lags[i].entries;

        if (leader->summary.lags[i].id == id) {
            lag = present && lag > entries ? lag : entries;
            known = true;
        }
    }
    if (known) {
        put_number(b, "lag", lag);
    }
}

/* Write the condition of a voter. */
static void put_voter(struct buffer *b, const struct condition_voter *v)
{
    if (v == NULL) {
        return;
    }
    put_text(b, "condition", condition_state_name(v->state));
    if (v->cause != SICKNESS_NONE) {
        put_text(b, "sickness", sickness_cause_name(v->cause));
    }
    if (v->commit_us != SICKNESS_UNKNOWN) {
        put_number(b, "commit_us", v->commit_us);
    }
    if (v->has_priority) {
        put_number(b, "priority", v->priority);
    }
}

static void put_member(struct buffer *b, const struct overview *o,
                       const struct overview_self *self,
                       const struct info_facts *f, unsigned i)
{
    const struct replica_status *st = f->status;
    uint64_t id = st->servers[i].id;
    const struct overview_member *m = find_member(o, id);
    bool connected = id == st->id || f->process->connected[i];
    bool present = connected && is_recent(m, self->now_ms);

    buffer_printf(b, "{");
    put_id(b, "id", id);
    put_text(b, "address", self->addresses[i]);
    put_text(b, "role",
             id == st->leader_id                 ? "leader"
             : st->servers[i].role == RAFT_VOTER ? "follower"
                                                 : "learner");
    put_text(b, "state",
             present      ? m->summary.state
             : !connected ? "unreachable"
             : m != NULL  ? "silent"
                          : "connected");
    put_lag(b, o, st, id, present);
    put_voter(b, condition_find(&f->process->condition, id));
    if (m != NULL) {
        put_number(b, "age_ms", self->now_ms - m->heard_ms);
        put_text(b, "version", m->summary.version);
        put_text(b, "limit", m->summary.limit);
        if (overview_is_page(m->summary.page)) {
            put_text(b, "page", m->summary.page);
        }
        for (unsigned k = 0; k < SUMMARY_N; k++) {
            put_number(b, number_names[k], m->summary.numbers[k]);
        }
    }
    put_end(b, "},");
}

static void put_changes(struct buffer *b, const struct overview *o,
                        uint64_t now_ms)
{
    buffer_printf(b, "\"changes\":[");
    for (uint64_t i = number_excess(o->n_changes, OVERVIEW_CHANGES);
         i < o->n_changes; i++) {
        const struct overview_change *c = &o->changes[i % OVERVIEW_CHANGES];

        buffer_printf(b, "{");
        put_number(b, "age_ms", now_ms - c->at_ms);
        put_number(b, "term", c->term);
        put_id(b, "leader", c->leader);
        put_id(b, "before", c->before);
        put_number(b, "gap_ms", c->gap_ms);
        if (c->reason != HANDOVER_NONE) {
            put_text(b, "reason", handover_reason_name(c->reason));
        }
        if (c->cause != SICKNESS_NONE) {
            put_text(b, "sickness", sickness_cause_name(c->cause));
        }
        put_end(b, "},");
    }
    put_end(b, "],");
}

static void put_history(struct buffer *b, const struct overview *o,
                        uint64_t now_ms)
{
    buffer_printf(b, "\"history\":{");
    /* Write one array for each number of the traffic, and then one more array
     * with the age of each sample. */
    for (unsigned k = 0; k <= SUMMARY_N_TRAFFIC; k++) {
        bool is_age = k == SUMMARY_N_TRAFFIC;

        buffer_printf(b, "\"%s\":[", is_age ? "age_ms" : number_names[k]);
        for (uint64_t i = number_excess(o->n_samples, OVERVIEW_SAMPLES);
             i < o->n_samples; i++) {
            const struct overview_sample *s = &o->samples[i % OVERVIEW_SAMPLES];

            buffer_printf(b, "%" PRIu64 ",",
                          is_age ? now_ms - s->at_ms : s->numbers[k]);
        }
        put_end(b, "],");
    }
    put_end(b, "},");
}

void overview_put_gateway(struct buffer *b, const struct overview_gateway *g)
{
    char prefix[8] = "";

    if (g->session.id != 0) {
        snprintf(prefix, sizeof prefix, "%04" PRIx64, g->session.id >> 48);
    }
    buffer_printf(b, "{");
    put_text(b, "id_prefix", prefix);
    put_number(b, "restored", g->is_restored);
    put_text(b, "state", g->state);
    put_text(b, "address", g->address);
    put_id(b, "node", g->node);
    put_number(b, "replies", g->session.n_replies);
    put_number(b, "bytes", g->session.bytes);
    put_number(b, "expires_in_s", g->expires_in_s);
    put_end(b, "},");
}

void overview_json(const struct overview *o, const struct overview_self *self,
                   const struct info_facts *f, struct buffer *text)
{
    const struct replica_status *st = f->status;

    buffer_printf(text, "{");
    put_text(text, "cluster", self->cluster_name);
    /* The secret path at which the pages of other members may read these
     * data. */
    put_text(text, "share", self->share);
    put_id(text, "node", st->id);
    put_text(text, "state", self->unready != NULL ? self->unready : "ready");
    /* `source` is the phase of a migration or restore, which refuses
     * clients. */
    if (f->process->source >= STORE_SOURCE_COPYING) {
        put_text(text, "closed_by", info_closed_by(f->process->source));
    }
    put_id(text, "leader", st->leader_id);
    put_number(text, "term", st->term);
    if (o->lost_ms != 0) {
        put_number(text, "leaderless_ms", self->now_ms - o->lost_ms);
    }
    put_number(text, "failures_tolerated",
               condition_failures_tolerated(&f->process->condition));
    buffer_printf(text, "\"members\":[");
    for (unsigned i = 0; i < st->n_servers; i++) {
        put_member(text, o, self, f, i);
    }
    put_end(text, "],");
    if (self->gateways != NULL && !self->gateways->failed) {
        buffer_printf(text, "\"gateways\":[");
        buffer_append(text, buffer_data(self->gateways),
                      buffer_size(self->gateways));
        put_end(text, "],");
    }
    put_changes(text, o, self->now_ms);
    put_history(text, o, self->now_ms);
    put_end(text, "}\n");
}
