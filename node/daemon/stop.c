/* Stops a node in order: it gives up the leadership, answers what its clients
 * have sent, and completes the snapshot that its next start needs. Each of
 * these waits has a limit, and a second signal ends them all. */
#include "node/daemon/private.h"
#include "node/daemon/supervisor.h"
#include "node/net/run_clock.h"
#include "node/net/server_log.h"
#include "util/number.h"

enum {
    STOP_TICK_MS = 5,
    /* Healing may take longer than the drain, because the memory may be the
     * last copy of the data. */
    HEALING_MS_MAX = 10 * 60 * 1000
};

void daemon_close_handles(struct daemon *d)
{
    d->phase = DAEMON_STOPPED;
    uv_close((uv_handle_t *)&d->deadline, NULL);
    uv_close((uv_handle_t *)&d->tick, NULL);
    uv_close((uv_handle_t *)&d->prepare, NULL);
    uv_close((uv_handle_t *)&d->signals[0], NULL);
    uv_close((uv_handle_t *)&d->signals[1], NULL);
    if (d->n_log_polls > 0 &&
        !uv_is_closing((uv_handle_t *)&d->log_polls[d->n_log_polls - 1])) {
        uv_close((uv_handle_t *)&d->log_polls[d->n_log_polls - 1], NULL);
    }
    if (d->http != NULL) {
        http_close(d->http);
        d->http = NULL;
    }
    daemon_events_close(d);
    if (d->server != NULL) {
        server_close(d->server);
        d->server = NULL;
    }
    if (d->transport != NULL) {
        transport_close(d->transport);
        d->transport = NULL;
    }
}

bool daemon_is_damaged(struct daemon *d)
{
    struct compaction_stats stats;

    replica_compaction(d->replica, &stats);
    return stats.heal.is_damaged;
}

/* The data of a halted node stay as they are. */
static bool waits_for_snapshot(struct daemon *d)
{
    return d->halt[0] == '\0' &&
           snapshots_prepare_stop(replica_snapshots(d->replica));
}

static bool is_out_of_time(struct daemon *d, uint64_t now)
{
    return now >= d->end_ms &&
           (d->end_ms == 0 || now >= d->end_ms + HEALING_MS_MAX ||
            !waits_for_snapshot(d) || !daemon_is_damaged(d));
}

/* Keep systemd from killing a node that heals, until is_out_of_time. */
static void extend_stop(struct daemon *d, uint64_t now)
{
    enum { REPEAT_MS = 1000, CLOSING_MS = 20 * 1000 };

    if (now >= d->extend_ms && daemon_is_damaged(d)) {
        d->extend_ms = now + REPEAT_MS;
        supervisor_extend_timeout(
            number_excess(d->end_ms + HEALING_MS_MAX, now) + CLOSING_MS);
    }
}

void daemon_stop_continue(struct daemon *d)
{
    uint64_t now = run_clock_loop_ms(&d->loop);

    extend_stop(d, now);
    if (d->is_cut_off != replica_is_cut_off(d->replica)) {
        d->is_cut_off = !d->is_cut_off;
        daemon_configure(d);
    }
    if (d->phase == DAEMON_DRAINING &&
        (service_drained(d->service) || now >= d->end_ms)) {
        d->phase = DAEMON_ENDING;
    }
    if (d->phase == DAEMON_ENDING &&
        ((server_finish(d->server) && service_pending(d->service) == 0 &&
          !waits_for_snapshot(d)) ||
         is_out_of_time(d, now))) {
        server_log_event(EVENT_INFO, "node_stopping unanswered=%llu",
                         (unsigned long long)service_pending(d->service));
        daemon_close_handles(d);
        /* Jobs in the thread pool would keep the loop running, and each may
         * start the next one. */
        uv_stop(&d->loop);
    }
}

void daemon_stop_begin(struct daemon *d, int signal_number)
{
    server_log_event(EVENT_INFO, "node_draining signal=%d", signal_number);
    saver_plan_stop(d);
    d->phase = DAEMON_DRAINING;
    d->end_ms = run_clock_loop_ms(&d->loop) + d->config->drain_timeout_ms;
    server_stop_accepting(d->server);
    daemon_peers_send_health(d);
    replica_drain(d->replica, 0);
    uv_timer_set_repeat(&d->tick, STOP_TICK_MS);
    uv_timer_again(&d->tick);
}

void daemon_stop_signalled(uv_signal_t *handle, int number)
{
    struct daemon *d = handle->data;

    if (d->phase == DAEMON_STOPPED) {
        return;
    }
    if (d->phase == DAEMON_RUNNING) {
        daemon_stop_begin(d, number);
    } else if (d->was_signalled) {
        d->end_ms = 0;
        daemon_stop_continue(d);
    }
    d->was_signalled = true;
}
