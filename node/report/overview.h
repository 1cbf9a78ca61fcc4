/* The data of the status page: the last summary of each member, the traffic of
 * the cluster in the last minutes, and the last changes of its leader.
 *
 * Every node keeps all these data, so that the page can switch to any other
 * node when its own node dies. struct overview has a fixed size, and a zeroed
 * one is empty. Times are those of a monotonic clock. All pointers are
 * borrowed. Thread: the loop. */
#ifndef NODE_REPORT_OVERVIEW_H
#define NODE_REPORT_OVERVIEW_H

#include "node/command/stamp.h"
#include "node/report/info.h"
#include "node/report/summary.h"

enum {
    OVERVIEW_SAMPLE_MS = 1000,
    OVERVIEW_SAMPLES = 300,
    OVERVIEW_CHANGES = 12,
    OVERVIEW_SILENT_MS = 2500 /* a summary of this age is out of date */
};

struct overview_member {
    uint64_t id; /* 0: this slot is free */
    uint64_t heard_ms;
    struct summary summary;
};

struct overview_change {
    uint64_t at_ms, term;
    /* The new and the previous leader; `before` is 0 for the first leader that
     * this node has seen. */
    uint64_t leader, before;
    /* How long this node had no leader before the change, or a silent one. */
    uint64_t gap_ms;
    enum handover_reason reason;
    /* Why the previous leader was slow or cut off, if that was the reason. */
    enum sickness_cause cause;
};

struct overview {
    struct overview_member own;
    struct overview_member peers[CLUSTER_MEMBERS_MAX];
    /* The counters at the last sample. */
    uint64_t sampled_ms, n_writes, n_reads, n_failures;
    struct histogram write_us, read_us;
    /* The number of refused requests for each limit at the last update, and
     * when one of these numbers last rose. */
    uint64_t n_limited[N_LIMITS], limited_ms;
    /* Two ring buffers, of traffic samples and of leader changes. n_samples and
     * n_changes count all items that were ever added. */
    struct overview_sample {
        uint64_t at_ms;
        uint64_t numbers[SUMMARY_N_TRAFFIC];
    } samples[OVERVIEW_SAMPLES];
    uint64_t n_samples;
    struct overview_change changes[OVERVIEW_CHANGES];
    uint64_t n_changes;
    /* Since when this node has no leader, with the silence before its loss; 0:
     * it knows a leader. */
    uint64_t lost_ms;
    /* The leader and when it was last heard, and its last silence of at least
     * silence_ms_min. Shorter ones are the pauses between its heartbeats. */
    uint64_t leader, heard_ms;
    uint64_t silence_begin_ms, silence_end_ms, silence_ms_min;
};

struct overview_gateway {
    struct stamp_session session; /* id 0: the gateway has only read */
    uint64_t expires_in_s;
    /* The session is from a backup, and no gateway has used it since. */
    bool is_restored;
    /* The state and address of its connection to a node; without one, address
     * is "" and node is 0. */
    const char *state, *address;
    uint64_t node;
};

/* Facts about this node that struct info_process does not have. */
struct overview_self {
    const char *cluster_name;
    const char *page; /* host:port of this node's status page; "": none */
    /* Why the node is not ready, as "token: text"; NULL: it is ready. */
    const char *unready;
    /* The secret path at which the pages of other members may read the data. */
    const char *share;
    /* The address of each member, in the order of replica_status.servers. */
    const char *addresses[CLUSTER_MEMBERS_MAX];
    uint64_t now_ms;
    /* Filled by overview_put_gateway; NULL: unknown at this moment. */
    const struct buffer *gateways;
};

/* Update this node's own summary, and take a sample of the traffic if one is
 * due. */
void overview_update(struct overview *o, const struct overview_self *self,
                     const struct info_facts *facts);
/* Keep the summary of a peer. Errors: ERR_PROTOCOL. */
int overview_receive(struct overview *o, uint64_t id, struct bytes body,
                     uint64_t now_ms);
/* Record a message of a node. A leader hears itself whenever it runs. */
void overview_hear(struct overview *o, uint64_t id, uint64_t now_ms);
/* Record the leader (0: none), if it or its term has changed. */
void overview_set_leader(struct overview *o, uint64_t leader, uint64_t term,
                         uint64_t now_ms);
/* Record that the leader's entries have reached no majority for stuck_ms. To
 * clients, that is the same as a silence. */
void overview_record_stuck(struct overview *o, uint64_t stuck_ms,
                           uint64_t now_ms);
/* Record why the leader has changed, which may become known after the change.
 */
void overview_explain_change(struct overview *o,
                             const struct leader_changes *h);
/* The input for assessing the health of a voter (condition.h), with only its id
 * and what its summary shows. */
struct condition_evidence overview_evidence(const struct overview *o,
                                            uint64_t id, uint64_t now_ms);
/* The time since the last change of the leader; 0: there was none. */
uint64_t overview_led_ms(const struct overview *o, uint64_t now_ms);
/* Append all data of the status page to `text`, as JSON. Sets text->failed if
 * there is no memory. */
void overview_json(const struct overview *o, const struct overview_self *self,
                   const struct info_facts *facts, struct buffer *text);
/* Append a gateway as JSON. The page is public, so this omits the user, and
 * most of the id: the complete id gives access to the session. */
void overview_put_gateway(struct buffer *b, const struct overview_gateway *g);
/* Whether an address consists only of a host name or an IP address, and a port.
 * Only such an address is safe to put into a URL or an HTTP header. */
bool overview_is_page(const char *address);

#endif
