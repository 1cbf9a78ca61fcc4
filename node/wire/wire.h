/* Encodes and decodes the messages between nodes: the six of Raft and those of
 * ConcordKV.
 *
 * A message is one frame: a small head, made per receiver, and a body (entries,
 * a manifest, a chunk, a forwarded payload), a counted block that frames to
 * several peers may share. Decoding checks everything that depends on the bytes
 * alone, because libraft checks nothing; node/replica/filter.c checks the rest.
 *
 * Layout: u8 type, then the fields of the type in order (wire.c), integers
 * little-endian. Pure: no I/O. */
#ifndef NODE_WIRE_WIRE_H
#define NODE_WIRE_WIRE_H

#include <raft.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "node/wire/member_id.h"
#include "util/byte.h"
#include "snapshot/snapshot.h"

enum {
    WIRE_VERSION = 4, /* of this format; part of the handshake */
    WIRE_HEAD_MAX = 128,
    WIRE_ENTRIES_MAX = 65536, /* entries of one AppendEntries */
    WIRE_CHUNK_MAX = 1024 * 1024,
    WIRE_NOTICE_ID = 0 /* of no read; see node/replica/notice.h */
};

enum wire_type {
    WIRE_APPEND_ENTRIES = 1,
    WIRE_APPEND_ENTRIES_RESULT = 2,
    WIRE_REQUEST_VOTE = 3,
    WIRE_REQUEST_VOTE_RESULT = 4,
    WIRE_INSTALL_SNAPSHOT = 5, /* body: the manifest */
    WIRE_TIMEOUT_NOW = 6,
    WIRE_BARRIER_PING = 7, /* from the leader: asks for the term */
    WIRE_BARRIER_PONG = 8,
    WIRE_READ_INDEX = 9, /* to the leader: index to read from */
    WIRE_READ_INDEX_RESULT = 10,
    WIRE_FORWARD = 11,        /* to the leader; body: the payload */
    WIRE_FORWARD_RESULT = 12, /* body: the reply */
    WIRE_SNAPSHOT_FETCH = 13,
    WIRE_SNAPSHOT_CHUNK = 14,  /* body: the bytes */
    WIRE_LEADER_LOST = 15,     /* the sender's connection to it closed */
    WIRE_TRANSFER = 16,        /* to the leader: transfer leadership */
    WIRE_TRANSFER_RESULT = 17, /* only if refused; body: the reason */
    WIRE_MATCH = 18,           /* to the leader: progress of the others */
    WIRE_MATCH_RESULT = 19,    /* body: u64 durable index of each */
    WIRE_LOG_END_REQUEST = 20, /* last entry of the log (voting.h) */
    WIRE_LOG_END_RESULT = 21,
    WIRE_LOG_END_LOST = 22, /* from the leader: the receiver lacks this entry */
    WIRE_MEMBER = 23,       /* to the leader: change a member; body: address */
    WIRE_MEMBER_RESULT = 24, /* body: the reason of a refusal */
    WIRE_MEMORY_MAX = 25,    /* --memory-max of the sender */
    WIRE_STATE_HASH = 26,    /* asks for the hashes at these indexes */
    WIRE_STATE_HASH_RESULT = 27,
    WIRE_HEALTH = 28,  /* node/replica/health.h */
    WIRE_SUMMARY = 29, /* node/report/summary.h */
    /* As READ_INDEX_RESULT, but its index is only persisted on the leader:
     * node/replica/early_commit.h */
    WIRE_PERSISTED = 30,
    WIRE_PULSE = 31, /* node/replica/pulse.h */
    WIRE_PULSE_RESULT = 32,
    WIRE_BUSY = 33,          /* from the leader: node/session/busy.h */
    WIRE_RECALL = 34,        /* to the leader: drop a write that still waits */
    WIRE_RECALL_RESULT = 35, /* only if it was dropped */
    WIRE_KILL = 36,          /* to the leader: SCRIPT KILL */
    WIRE_KILL_RESULT = 37,
    WIRE_NOTE = 38,    /* about clients: node/client/peers.h */
    WIRE_RECEIPT = 39, /* to the leader: node/leader/receipts.h */
    WIRE_CLOCK = 40,   /* node/replica/cluster_time.h */
    WIRE_CLOCK_RESULT = 41,
    /* FORWARD for a stored user; node/leader/users.h */
    WIRE_FORWARD_AS_USER = 42,
    WIRE_PROBE = 43, /* node/replica/probe.h; body: padding */
    WIRE_PROBE_RESULT = 44,
    WIRE_FITNESS = 45,  /* node/replica/diagnosis.h; body: the links */
    WIRE_HANDOVER = 46, /* from the leader: replica/leader_changes.h */
    /* FORWARD for a transaction whose watches the leader must check;
     * node/leader/touched.h */
    WIRE_FORWARD_WATCHED = 47,
    WIRE_TYPE_MAX = 47
};

/* Order is kept within a lane. Each has its own connection: no other message
 * waits for a chunk of a snapshot, and nothing urgent for a large entry. */
enum wire_lane {
    WIRE_LANE_MAIN = 0,
    WIRE_LANE_BULK = 1,   /* WIRE_SNAPSHOT_CHUNK, and probes */
    WIRE_LANE_URGENT = 2, /* heartbeats; votes and reads if main is busy */
    WIRE_N_LANES = 3
};

struct wire_frame {
    enum wire_lane lane;
    uint32_t head_size;
    uint8_t head[WIRE_HEAD_MAX];
    void *body;          /* block, NULL: none */
    const void *body_at; /* inside body */
    uint32_t body_size;
};

/* The state after an entry; index 0: none. */
enum { WIRE_STATE_HASHES = 2 }; /* of one message */
struct wire_state_hash {
    uint64_t index, term;
    struct checksum128 hash;
};

/* TRANSFER, MEMBER, KILL and their results: node/admin/question.h. */
struct wire_question {
    uint64_t request_id;
    uint64_t term;     /* of the leader that it is for */
    uint64_t node_id;  /* MEMBER; TRANSFER, where 0 means any node */
    uint8_t operation; /* MEMBER: enum member_operation */
    int status;        /* RESULT: 0 or ERR_ code */
    struct bytes text; /* the body, if the type has one */
};

/* What a voter reports of itself. */
struct wire_fitness {
    /* As in struct sickness_voter. */
    bool can_help;
    uint32_t work_us, stall_us, disk_us;
    /* See node/replica/successor.h. */
    uint32_t priority;
    bool is_settled; /* it has been fit so long that its priority counts */
    uint32_t tolerated_us; /* see handover_tolerated_us */
    /* These follow the links in the body (node/replica/diagnosis.c). */
    bool has_backlog, is_stalled, applies_easily, is_loading;
};

/* A decoded message. Pointers borrow from the received block. */
struct wire_message {
    enum wire_type type;
    uint64_t from;
    union {
        /* WIRE_APPEND_ENTRIES .. WIRE_TIMEOUT_NOW. For AppendEntries,
         * append_entries.entries is malloc'd (freed by wire_message_clear) and
         * entries' data borrow from the block, their batch is unset. For
         * InstallSnapshot, conf and data are unset and `manifest` is set. */
        struct raft_message raft;
        struct {
            uint64_t term;
            uint64_t sequence;
        } barrier; /* PING, PONG */
        struct {
            uint64_t id;
            uint64_t term;
            bool settle;       /* READ_INDEX: advance the state's clock */
            uint64_t index;    /* RESULT, as the next two */
            uint64_t clock_ms; /* of the leader, see read_barrier.h */
            int status;        /* 0 or ERR_ code */
        } read_index;          /* also PERSISTED */
        struct {
            uint64_t request_id;
            uint64_t term; /* of the leader that it is for */
            int status;    /* RESULT: 0 or ERR_ code */
            /* RESULT of status 0: of the entry; 0: none. AS_USER: through
             * which the sender has checked the rights. */
            uint64_t index;
            uint8_t user_group; /* AS_USER */
            /* WATCHED: whether the two fields of AS_USER are set, and through
             * which index the sender has checked the watches. */
            bool names_user;
            uint64_t watch_index;
            struct bytes body;
        } forward; /* FORWARD and its variants, FORWARD_RESULT */
        struct {
            struct snapshot_range range;
            int status; /* CHUNK: 0 or ERR_ code */
            struct bytes body;
        } snapshot; /* FETCH, CHUNK */
        struct {
            uint64_t term;
            uint64_t leader_id;
            uint64_t last_index;
            uint64_t last_term;
        } leader_lost;
        struct {
            uint64_t term; /* current one of the sender */
            uint64_t last_index;
            uint64_t last_term;
        } log_end; /* LOG_END_REQUEST, LOG_END_RESULT, LOG_END_LOST */
        struct wire_question question;
        struct {
            uint64_t request_id;
            uint64_t term;   /* of the leader that it is for */
            uint64_t commit; /* RESULT: see replica_match */
            struct bytes body;
        } match; /* MATCH, MATCH_RESULT */
        uint64_t memory_max;
        struct {
            uint64_t configuration_index, applied_index; /* of the sender */
            struct wire_state_hash hashes[WIRE_STATE_HASHES];
        } state; /* STATE_HASH, STATE_HASH_RESULT */
        struct {
            bool ready;
            uint64_t space_bytes; /* as raftlog_space */
        } health;
        struct bytes summary;
        struct {
            uint64_t term;
            uint64_t sent_us;    /* by the leader's clock; 0: needs no result */
            uint64_t timeout_ms; /* of silence, at least */
        } pulse;                 /* PULSE, PULSE_RESULT */
        struct {
            uint64_t term;
            uint64_t work_ms; /* for which the present work has run */
        } busy;
        struct {
            uint64_t request_id;
            uint64_t term; /* of the leader that it is for */
            int status;    /* RECEIPT: 0 or ERR_ code */
        } stop;            /* RECALL, RECALL_RESULT, RECEIPT */
        struct {
            uint8_t topic;
            uint64_t number;
            struct bytes body;
        } note;
        struct {
            uint64_t asked_ms;  /* by the monotonic clock of the asking node */
            uint64_t wall_ms;   /* RESULT: of the sender */
            uint64_t agreed_ms; /* RESULT: the cluster's time; 0: unknown */
        } clock;                /* CLOCK, CLOCK_RESULT */
        struct {
            uint64_t sequence;
            uint32_t trip_us; /* as measured by the sender of the probes */
            struct bytes padding;
        } probe; /* PROBE, PROBE_RESULT */
        struct {
            struct wire_fitness head;
            struct bytes links;
        } fitness;
        struct {
            uint64_t term;
            uint8_t reason, cause; /* as in struct leader_change */
            bool has_resigned;
        } handover;
    } as;
    struct bytes manifest;
};

/* The term that a Raft message claims. */
uint64_t wire_raft_term(const struct raft_message *m);

/* Decode one received frame. Errors: ERR_PROTOCOL, ERR_NOMEM. */
int wire_decode(uint64_t from, const void *data, size_t size,
                struct wire_message *out, struct err_info *info);
void wire_message_clear(struct wire_message *m);

/* Make the head of a frame. The caller sets frame->body and its size
 * afterwards, if the message has one. */
void wire_encode(const struct wire_message *m, struct wire_frame *out);
/* Drop the reference to the body. */
void wire_frame_clear(struct wire_frame *f);

/* Entries in the body of an AppendEntries: size of one, and append one. */
size_t wire_entry_size(uint64_t term, uint32_t size);
void wire_entry_put(struct byte_writer *w, uint8_t kind, uint64_t term,
                    const void *data, uint32_t size);
/* Add the only entry of a message without copying its data, which are in block.
 */
void wire_entry_share(struct wire_frame *f, uint8_t kind, uint64_t term,
                      void *block, const void *data, uint32_t size);

/* Check an encoded configuration completely, and decode it into memory of
 * raft_malloc (caller frees). It has at most CLUSTER_MEMBERS_MAX servers.
 * Errors: ERR_PROTOCOL, ERR_NOMEM. */
int wire_configuration_check(const void *data, size_t size);
int wire_configuration_decode(const void *data, size_t size,
                              struct raft_configuration *out);

#endif
