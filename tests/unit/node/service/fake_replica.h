/* A replica made of plain fields, for tests of the layers above it: proposals,
 * reads and frames are kept for the test to check and to answer. Commands
 * run on a real machine when the test applies an entry. */
#ifndef TESTS_UNIT_NODE_SERVICE_FAKE_REPLICA_H
#define TESTS_UNIT_NODE_SERVICE_FAKE_REPLICA_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/command/command.h"
#include "node/command/proposal.h"
#include "node/machine/private.h"
#include "node/leader/private.h"
#include "node/replica/replica.h"
#include "node/service/service.h"
#include "util/block.h"

struct fake_entry {
    uint64_t term;
    void *block;
    uint32_t size;
};

struct fake_read {
    bool settle;
    replica_read_cb cb;
    void *ctx;
};

struct fake_frame {
    uint64_t to;
    void *block; /* the whole message */
    size_t size;
    struct wire_message m;
    void *body; /* the sender's block, a reference */
};

struct replica {
    uint64_t id, term, leader_id;
    uint64_t leader_clock_ms; /* for proposals */
    uint64_t latest_ms;       /* of a disputed time */
    uint64_t grace_ms, memory_max;
    bool leading, over_memory, behind, listening;
    bool declines_batches; /* as near a limit */
    unsigned n_declined;
    unsigned n_stalls; /* calls of replica_expect_stall */
    int propose_rv, read_rv;
    unsigned n_accepted_max; /* proposals taken before propose_rv is given */
    uint64_t cut;            /* bit of each peer to whom no frame can be sent */
    /* Its tasks pause at once, until fake_finish_task. */
    struct machine *machine;
    struct store *unloaded; /* see fake_set_loading */
    struct fake_entry *entries;
    unsigned n_entries, n_applied;
    unsigned n_postponed; /* how often a read has delayed an entry */
    unsigned n_queued;    /* the newest entries, which leader_recall can drop */
    bool runs_script;     /* until leader_kill_script */
    struct fake_read *reads;
    unsigned n_reads, n_called;
    /* Each read starts a round, unless the test advances `round` itself. */
    uint64_t round;
    bool delays_rounds;
    uint64_t alone_clock_ms; /* not 0: it is the only voter */
    struct fake_frame *frames;
    unsigned n_frames;
    uint64_t index, durable_index;
    uint64_t users_index; /* as leader: of the last change of any user */
    uint64_t keys_index;  /* likewise, of a key that is watched */
    uint64_t transfer_to; /* of the last replica_transfer taken */
    unsigned n_transfers;
    uint64_t compacted; /* index of the snapshot */
    int compact_rv;
    struct snapshots *snapshots; /* NULL */
    uint64_t n_compact_failed;
    int transfer_rv;
    struct member_change change; /* the last one */
    char change_address[ADDRESS_TEXT_MAX + 1];
    unsigned n_changes;
    int change_rv;
    size_t n_log_files, n_released_files;
    uint64_t match[4]; /* of the others, as leader */
    unsigned n_match;
    uint64_t members[4]; /* ids */
    unsigned n_members;
};

enum { FAKE_MAX = 4096 };

void fake_open(struct replica *r, uint64_t id);
void fake_close(struct replica *r);
void fake_frame_clear(struct fake_frame *f);
/* Begin a trial that changes nothing, and has paused after this time. */
void fake_pause_trial(struct replica *r, uint64_t ms);
void fake_finish_task(struct replica *r, const struct replica_events *events);
/* Begin or end the installation of a snapshot that has the same state. */
void fake_set_loading(struct replica *r, bool loading);
/* Install a store at once. Takes ownership; the caller frees the old one. */
struct store *fake_exchange_store(struct replica *r, struct store *store);
/* Run an entry on the node's store and notify the service. */
void fake_apply(struct replica *r, const struct replica_events *events,
                uint64_t term, const void *payload, size_t size);

#endif
