/* All time limits of the gateway, each with its reason. Those that a node
 * relies on are defined with the link, in node/wire/link_frame.h. */
#ifndef GATEWAY_LOGIC_TIMING_H
#define GATEWAY_LOGIC_TIMING_H

#include "node/command/stamp.h"
#include "node/wire/link_frame.h"

enum {
    /* ---- the timer (ticker.h) ---- */
    /* The resolution of all limits; small next to a failover. */
    TICK_MS = 25,
    /* An idle gateway only pings, often enough to keep its blocked clients. */
    IDLE_TICK_MS = LINK_BLOCKED_SILENCE_MS / 2,
    /* Checking the limits of the clients visits each one, so it is rarer. */
    SCAN_MS = 4 * TICK_MS,
    /* A timer that is later than this shows a pause of the gateway. */
    LATE_MS = 4 * TICK_MS,

    /* ---- the choice of a node (choice.h) ---- */
    /* A node is silent after this time without an answer. By then, the
     * followers of a stalled leader have reported the stall. */
    SILENCE_MIN_MS = 200,
    /* Between pings while clients wait, so that silence is noticed soon. */
    PING_BUSY_MS = SILENCE_MIN_MS / 4,
    /* After this silence, ask the other nodes, to know where to move. */
    PROBE_MS = SILENCE_MIN_MS / 2,
    /* Close a silent link even if no other node answers; it may be broken. */
    SILENCE_MAX_MS = 3000,
    /* Large requests delay the answer to a ping. Each this many unanswered
     * bytes add 1 ms to the limits of silence. */
    TRANSFER_BYTES_PER_MS = 16 * 1024,
    /* An unconfirmed piece of a large request adds this, which allows a link of
     * 32 KiB/s. */
    PIECE_MS = 1000,
    /* Close a link that sends bytes but no status, as a node does with a silent
     * one. */
    STATUS_MAX_MS = LINK_SILENCE_MAX_MS,
    /* Wait this long for a leader before using a follower, to save a move. */
    FOLLOWER_MS = 200,
    /* A replaced leader gets this long to answer what cannot be repeated. It
     * needs one message of its successor for a transfer of leadership. */
    STAY_MS = SILENCE_MIN_MS,
    /* Avoid a leader that was silent, so that a bad link causes few moves. */
    MOVE_BACKOFF_MS = 10000,
    /* Between tries to connect. The first is quick, for a link that a node has
     * ended. The delay then doubles, for a node that is down. */
    CONNECT_MIN_MS = 10,
    CONNECT_MAX_MS = 500,
    /* A node of another cluster may only have an outdated address, so its name
     * is looked up again like that of a node that is down. */
    OTHER_CLUSTER_MS = CONNECT_MAX_MS,

    /* ---- the own cluster (clusters.h) ---- */
    /* At the start, wait this long for the endpoints that could outnumber those
     * that have answered. */
    START_MS = 1000,
    /* A restore may be prepared while the old cluster serves: the image allows
     * 10 minutes (dropin/restore.h). The rest is for clocks that differ. */
    RESTORE_EARLY_MS = 15 * 60 * 1000,

    /* ---- the nearest node (route.h) ---- */
    /* Less than the round trip between two zones; more than its noise in one.
     */
    NEARER_US = 250,
    /* Load lengthens most round trips, so the shortest of this time counts. */
    TRIP_PERIOD_MS = 30000,
    /* Healthy disks differ by less. */
    SLOWER_US = 5000,
    /* Leave a follower that is slow for this long, and not for one late sync.
     */
    UNFIT_MS = 400,
    /* The time between moves for distance doubles up to this limit. */
    MOVE_BACKOFF_MAX_MS = 160000,

    /* ---- clients that wait (recovery.h, ending.h, timeouts.h) ---- */
    /* Without --wait-ms. It outlasts the restart of all nodes. */
    WAIT_DEFAULT_MS = 30000,
    /* Replaces LINK_PATIENCE_MS where mistaking a timeout would double a write
     * or lose a popped element. */
    SHORT_PATIENCE_MS = 2 * TICK_MS,
    /* After this wait, read all input of a client, to see whether it closes. */
    READ_AHEAD_MS = SCAN_MS,
    /* A write is not sent this long before its client's timeout, which leaves
     * time for a commit. A quarter of the timeout counts if that is less. */
    TIMEOUT_BEFORE_MS = 1000,
    /* Nor this long after it, because a busy client closes late. */
    TIMEOUT_AFTER_MS = 500,
    /* Two timeouts that differ by less are the same setting of a library. */
    TIMEOUT_JITTER_MS = 100,

    /* ---- the session (lease.h, failover.h, returns.h) ---- */
    /* The session survives one renewal that fails for a whole period. */
    RENEW_MS = STAMP_KEEP_MS / 3,
    /* Each renewal is a log entry, so those that only free large replies are
     * spaced. */
    RELEASE_MS = 1000,
    /* Repeat a refused renewal, or push of popped elements, at the next check
     * of the clients. */
    RETRY_MS = SCAN_MS,
    /* After a failover, one slow client delays the writes of all only this
     * long. */
    RESUME_MS = 100,
    /* A push that returns undelivered popped elements is repeated for this long
     * if it is refused, so that an operator can free space. */
    RETURN_MAX_MS = 60 * 60 * 1000,

    /* ---- load (gather.h, memory.h) ---- */
    /* Requests wait for others about as long as one sync takes. */
    GATHER_MAX_US = 1000,
    /* After such a gap, clients that were answered together have all sent. */
    GATHER_QUIET_US = GATHER_MAX_US / 5,
    /* The sleep while requests wait for others. The kernel adds up to as much
     * again. */
    GATHER_NAP_US = GATHER_QUIET_US / 4,
    /* A client that reads nothing for this long has hung; it is not slow. */
    STALL_MS = 60000,
    /* Between two lines about refusals, so that they cannot flood the log. */
    REFUSAL_LOG_MS = 10000,

    /* ---- the process (gateway/daemon.h) ---- */
    /* Closing with unread input would reset the connection, and could lose the
     * last reply. So the client gets this long to close its side. */
    LINGER_MS = 1000,
    /* Finds peers whose machine has vanished, and keeps a NAT open. */
    KEEPALIVE_S = 60,
    /* A stop without --wait-ms outlasts a failover, but not a supervisor's
     * patience. */
    STOP_WAIT_MS = 10000,
    /* After that, the errors of overdue requests still have to be sent. */
    STOP_EXTRA_MS = 1000,
    /* The clients have left if none was connected for this long. Some
     * applications connect for each request. */
    UNUSED_MS = 1000,
    /* Between two reads of the certificates, so that a renewal needs no signal.
     */
    RELOAD_MS = IDLE_TICK_MS - LATE_MS,
    /* For a page; Prometheus gives up after this time by default. */
    HTTP_TIMEOUT_MS = 10000
};

#endif
