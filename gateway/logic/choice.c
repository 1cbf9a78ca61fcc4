/* Chooses the active node; see choice.h. */
#include "gateway/logic/choice.h"

#include <inttypes.h>

#include "gateway/logic/recovery.h"
#include "gateway/logic/state.h"
#include "util/number.h"

void choice_init(struct gateway *g)
{
    g->choice.served_ms = g->ticker.tick_ms;
}

void choice_note_time(struct gateway *g)
{
    if (gateway_serving(g) != NULL) {
        g->choice.served_ms = gateway_now_ms(g);
        ending_note_service(g);
    }
}

/* ---- leaving a node ---- */

void choice_drop(struct gateway *g, struct node *node, const char *reason)
{
    uint64_t now_ms = gateway_now_ms(g);
    uint64_t alive_ms = now_ms - nodes_silent_ms(node, now_ms);

    choice_note_time(g);
    nodes_close(g, node, reason);
    if (node != g->choice.active) {
        return;
    }
    g->choice.active = NULL;
    g->choice.stay_ms = 0;
    pieces_link_lost(g);
    failover_begin(g);
    lease_link_lost(g);
    LIST_FOR_EACH (struct caller, c, &g->callers.all, entry.link) {
        recovery_link_lost(c, number_min(alive_ms, g->choice.served_ms));
    }
}

void choice_leave_unready(struct gateway *g)
{
    if (g->choice.active != NULL && gateway_serving(g) == NULL) {
        choice_drop(g, g->choice.active, NULL);
    }
}

/* ---- moving to another node ---- */

/* The time that the active node gets for the bytes that it has not answered. */
static uint64_t transfer_ms(const struct gateway *g)
{
    return g->window.sent_bytes / TRANSFER_BYTES_PER_MS +
           (g->pieces.sent_bytes > 0 ? PIECE_MS : 0);
}

/* The silence after which the active node is left. This limit doubles with each
 * move within MOVE_BACKOFF_MS, because one request may stall one node after
 * another. */
static uint64_t silence_limit_ms(const struct gateway *g, uint64_t now_ms)
{
    return now_ms < g->choice.silence_until_ms ? g->choice.silence_ms
                                               : SILENCE_MIN_MS;
}

static bool leads(const struct node *node, uint64_t now_ms)
{
    return (node->flags & LINK_LEADS) != 0 &&
           (node->term != node->record.avoided_term ||
            now_ms >= node->record.avoided_ms);
}

static bool is_better(const struct gateway *g, const struct node *a,
                      const struct node *b, uint64_t now_ms)
{
    if (clusters_rank(g, a) != clusters_rank(g, b)) {
        return clusters_rank(g, a) > clusters_rank(g, b);
    }
    if (a->term != b->term) {
        return a->term > b->term;
    }
    if (leads(a, now_ms) != leads(b, now_ms)) {
        return leads(a, now_ms);
    }
    return a->record.avoided_ms != b->record.avoided_ms
               ? a->record.avoided_ms < b->record.avoided_ms
               : a->heard_ms > b->heard_ms;
}

/* The best node besides the active one; NULL: none is ready. */
static struct node *best_other(struct gateway *g, uint64_t now_ms)
{
    struct node *best = NULL;

    for (struct node *node = g->nodes; node < g->nodes + GATEWAY_NODES_MAX;
         node++) {
        if (node != g->choice.active && (node->flags & LINK_READY) != 0 &&
            !nodes_is_silent(g, node) &&
            clusters_rank(g, node) != CLUSTER_IGNORED &&
            (best == NULL || is_better(g, node, best, now_ms))) {
            best = node;
        }
    }
    return best;
}

static void activate(struct gateway *g, struct node *node, const char *reason)
{
    if (g->choice.active != NULL) {
        choice_drop(g, g->choice.active, NULL);
    }
    node_io_event(&g->io.base, EVENT_INFO,
                  "node_chosen address=%s term=%" PRIu64 " leads=%s reason=%s",
                  node->address, node->term,
                  (node->flags & LINK_LEADS) != 0 ? "yes" : "no", reason);
    if (clusters_is_other(g, node)) {
        node_io_event(&g->io.base, EVENT_WARN, "cluster_changed address=%s",
                      node->address);
        LIST_FOR_EACH (struct caller, c, &g->callers.all, entry.link) {
            settings_drop_indexes(&c->settings);
            if (!list_is_empty(&c->settings.subscribed)) {
                ending_finish(c, "other_cluster");
            }
        }
    }
    if (g->options.uses_nearest && g->choice.request_max != 0) {
        route_note_move(g);
    }
    g->stats.n_failovers += g->choice.request_max != 0;
    g->choice.active = node;
    g->choice.request_max = node->request_max;
    clusters_adopt(g, node);
    choice_note_time(g);
    callers_wake_all(g);
    nodes_ping(g, node); /* its answer lists the members */
}

/* Whether another node has answered after the active one was silent for too
 * long. A leader's silence counts only while its followers hear from it.
 * Otherwise they replace it, or wait for the long work that it has announced.
 */
static bool is_unreachable(const struct gateway *g, const struct node *other,
                           uint64_t limit_ms)
{
    const struct node *active = g->choice.active;
    uint64_t end_ms = other->status_ms;

    limit_ms += transfer_ms(g);
    return end_ms > active->heard_ms && end_ms > active->asked_ms &&
           nodes_silent_ms(active, end_ms) >= limit_ms &&
           end_ms >= active->record.excused_ms + limit_ms;
}

/* Whether a move waits for the replies to calls that cannot be repeated.
 * stay_ms: its earlier time limit, or 0. */
static bool delays_move(struct gateway *g, uint64_t stay_ms, uint64_t now_ms)
{
    stay_ms = stay_ms != 0 ? stay_ms : now_ms + STAY_MS;
    if (g->window.n_unrepeatable == 0 || now_ms >= stay_ms ||
        nodes_silent_ms(g->choice.active, now_ms) >= PROBE_MS) {
        return false;
    }
    g->choice.stay_ms = stay_ms;
    return true;
}

static void choose(struct gateway *g)
{
    uint64_t now_ms = gateway_now_ms(g);
    struct node *active = g->choice.active, *best = best_other(g, now_ms);
    uint64_t limit_ms = silence_limit_ms(g, now_ms),
             stay_ms = g->choice.stay_ms;
    bool keeps = route_keeps_follower(g), lags = route_leaves_follower(g, best);

    choice_note_time(g);
    g->choice.stay_ms = 0;
    if (best == NULL) {
        return;
    }
    if (clusters_is_other(g, best)) {
        activate(g, best, "cluster");
    } else if (lags) {
        if (!delays_move(g, stay_ms, now_ms)) {
            activate(g, best, "lag");
        }
    } else if (!keeps && leads(best, now_ms) &&
               (active == NULL || best->term > active->term ||
                (best->term == active->term &&
                 (active->flags & LINK_LEADS) == 0))) {
        if (!delays_move(g, stay_ms, now_ms)) {
            activate(g, best, "leader");
            nodes_delay_retries(g);
        }
    } else if (!keeps && now_ms - g->choice.served_ms >= FOLLOWER_MS) {
        activate(g, best, "ready");
    } else if (active != NULL && is_unreachable(g, best, limit_ms)) {
        active->record.avoided_term = active->term;
        active->record.avoided_ms = g->choice.silence_until_ms =
            now_ms + MOVE_BACKOFF_MS;
        g->choice.silence_ms =
            limit_ms < SILENCE_MAX_MS ? 2 * limit_ms : limit_ms;
        activate(g, best, "silence");
    } else if (active != NULL && leads(keeps ? best : active, now_ms) &&
               (best = route_nearer(g, keeps ? best : active)) != NULL) {
        activate(g, best, "distance");
    }
}

void choice_note_status(struct gateway *g, struct node *node)
{
    struct node *active = g->choice.active;

    clusters_note_status(g, node);
    if (clusters_is_other(g, node)) {
        active = NULL; /* its terms are unrelated */
    } else if (node == active) {
        g->choice.request_max = node->request_max;
    }
    /* The silence of a leader is excused while a follower reports it too. */
    if ((node->flags & LINK_LEADER_SILENT) != 0 && active != NULL &&
        (active->flags & LINK_LEADS) != 0 && active->term == node->term) {
        active->record.excused_ms = node->heard_ms;
    }
    /* A leader that is cut off from its followers still answers. */
    if (active != NULL && node->term > active->term &&
        (node->flags & LINK_LEADS) == 0 &&
        node->term != g->choice.sought_term) {
        g->choice.sought_term = node->term;
        nodes_retry_now(g);
    }
    choose(g);
}

void choice_note_replies(struct gateway *g)
{
    if (g->choice.stay_ms != 0 && g->window.n_unrepeatable == 0) {
        choose(g);
    }
}

void gateway_node_failed(struct gateway *g, unsigned node, const char *reason)
{
    choice_drop(g, &g->nodes[node], reason);
    choose(g);
}

/* ---- watching the links ---- */

static bool has_no_answer(const struct gateway *g, const struct node *node,
                          uint64_t now_ms)
{
    uint64_t extra_ms = node == g->choice.active ? transfer_ms(g) : 0;

    return nodes_silent_ms(node, now_ms) >= SILENCE_MAX_MS + extra_ms ||
           (node->is_asked &&
            now_ms - node->asked_ms >= STATUS_MAX_MS + extra_ms);
}

static bool has_calls(const struct gateway *g, const struct node *node)
{
    return node == g->choice.active && g->window.n_sent > 0;
}

static bool has_overdue_calls(const struct gateway *g, const struct node *node,
                              uint64_t now_ms)
{
    return has_calls(g, node) &&
           (now_ms - g->choice.served_ms >= g->options.wait_ms ||
            nodes_silent_ms(node, now_ms) >=
                g->options.wait_ms + transfer_ms(g));
}

/* A new connection has a new budget, and looks up the node's name again. */
static bool needs_new_connection(const struct gateway *g,
                                 const struct node *node, uint64_t now_ms)
{
    return (!frames_has_budget(node) && !has_calls(g, node)) ||
           (node->state == NODE_UP && clusters_is_other(g, node) &&
            now_ms - node->opened_ms >= OTHER_CLUSTER_MS);
}

static bool awaits_answer(const struct gateway *g)
{
    return g->callers.n_busy > 0 || g->attachments.n_restoring > 0 ||
           g->lease.change != 0;
}

static uint64_t next_ping_ms(const struct gateway *g, const struct node *node,
                             uint64_t now_ms)
{
    const struct node *active = g->choice.active;
    bool is_trusted = node == active && (node->flags & LINK_TRUSTED) != 0;
    /* Before a login, each ping uses a part of the budget. */
    bool is_used = is_trusted || has_calls(g, node);
    uint64_t idle_ms = ticker_next_ms(
        g, node->ping_ms, is_used ? IDLE_TICK_MS : LINK_PING_IDLE_MS);

    if (node->is_asked) {
        return is_trusted ? node->ping_ms + LINK_PING_AGAIN_MS : UINT64_MAX;
    }
    if (route_is_measuring(node)) {
        return node->status_ms + TICK_MS;
    }
    if (active == NULL || g->route.unfit_ms != 0) {
        return node->status_ms + SILENCE_MIN_MS;
    }
    if (is_used ? awaits_answer(g)
                : nodes_silent_ms(active, now_ms) >= PROBE_MS) {
        return number_min(idle_ms,
                          number_max(node->status_ms, g->ticker.woke_ms) +
                              PING_BUSY_MS);
    }
    return idle_ms;
}

bool choice_is_idle(const struct gateway *g)
{
    return !awaits_answer(g) && gateway_serving(g) != NULL &&
           !g->choice.active->is_asked;
}

uint64_t choice_deadline_ms(const struct gateway *g)
{
    uint64_t until_ms = ticker_next_ms(g, g->ticker.tick_ms, IDLE_TICK_MS);
    const struct node *active = g->choice.active;
    uint64_t now_ms = gateway_now_ms(g);

    if (gateway_serving(g) == NULL &&
        now_ms < g->choice.served_ms + FOLLOWER_MS) {
        until_ms = number_min(until_ms, g->choice.served_ms + FOLLOWER_MS);
    }
    if (g->choice.stay_ms != 0) {
        until_ms = number_min(until_ms, g->choice.stay_ms);
    }
    if (active != NULL && active->is_asked) {
        uint64_t ms = nodes_silent_ms(active, now_ms);

        until_ms = number_min(until_ms,
                              now_ms - ms +
                                  (ms < PROBE_MS ? PROBE_MS : SILENCE_MAX_MS));
    }
    for (const struct node *n = g->nodes; n < g->nodes + g->nodes_total.n_used;
         n++) {
        if (n->address[0] != '\0') {
            until_ms = number_min(until_ms, n->state == NODE_DOWN
                                                ? n->retry_ms
                                                : next_ping_ms(g, n, now_ms));
        }
    }
    return until_ms;
}

static void check_node(struct gateway *g, struct node *node, uint64_t now_ms)
{
    if (has_no_answer(g, node, now_ms)) {
        choice_drop(g, node, "no answer");
    } else if (has_overdue_calls(g, node, now_ms) ||
               needs_new_connection(g, node, now_ms)) {
        choice_drop(g, node, NULL);
    } else if (now_ms >= next_ping_ms(g, node, now_ms)) {
        nodes_ping(g, node);
    }
}

void choice_timer(struct gateway *g)
{
    uint64_t now_ms = gateway_now_ms(g);

    choose(g);
    for (unsigned i = 0; i < GATEWAY_NODES_MAX; i++) {
        if (g->nodes[i].state != NODE_DOWN) {
            check_node(g, &g->nodes[i], now_ms);
        }
    }
}
