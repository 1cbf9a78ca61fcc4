#include "node/replica/libraft.h"

#include <assert.h>

_Static_assert(RAFT_VERSION_NUMBER == 2201,
               "private fields and memory ownership were checked for libraft "
               "0.22.1 only: see node/replica/LIBRAFT.md");

/* Start a server that is the only voter, and so leads at once. */
static int start_alone(struct raft *raft)
{
    struct raft_snapshot_metadata metadata = {
        .index = 1, .term = 1, .configuration_index = 1};
    struct raft_event event = {.type = RAFT_START};
    struct raft_update update;
    int rv;

    raft_configuration_init(&metadata.configuration);
    rv = raft_configuration_add(&metadata.configuration, raft->id, "-",
                                RAFT_VOTER);
    if (rv != 0) {
        return rv;
    }
    event.start.term = 1;
    event.start.metadata = &metadata;
    event.start.start_index = 2;
    return raft_step(raft, &event, &update);
}

/* Submit one entry to a temporary server, and look at the array of entries that
 * comes back. Release 0.22.1 returns the submitted array itself. Newer versions
 * of libraft return a copy that the caller must free, and copy configurations
 * too. The replica would leak those copies, so this check fails for such a
 * version. */
int libraft_check(struct err_info *info)
{
    uint64_t payload = 0;
    struct raft_entry entry = {.term = 1,
                               .type = RAFT_COMMAND,
                               .buf = {&payload, sizeof payload},
                               .batch = &payload};
    struct raft_event event = {.type = RAFT_SUBMIT};
    struct raft_update update;
    struct raft raft = {0};
    int rv = raft_init(&raft, NULL, NULL, 1, "-");

    event.submit.entries = &entry;
    event.submit.n = 1;
    if (rv == 0) {
        libraft_disable_tracer(&raft);
        rv = start_alone(&raft);
        if (rv == 0) {
            rv = raft_step(&raft, &event, &update);
        }
        raft_close(&raft, NULL);
    }
    if (rv == RAFT_NOMEM) {
        return err_set(info, ERR_NOMEM, "no memory for libraft");
    }
    if (rv != 0 || (update.flags & (RAFT_UPDATE_ENTRIES)) == 0 ||
        update.entries.batch != &entry) {
        return err_set(info, ERR_VERSION,
                       "this program was built with a libraft that differs "
                       "from release 0.22.1 and would leak memory; build it "
                       "with that release");
    }
    return 0;
}

void libraft_disable_tracer(struct raft *raft)
{
    raft->tracer = NULL;
}

void libraft_set_timer_start(struct raft *raft, raft_time start_ms)
{
    raft->election_timer_start = start_ms;
}

/* libraft keeps the fields of follower, candidate and leader in a union. So the
 * following functions assert the state before they write a field. */

void libraft_expire_timer(struct raft *raft)
{
    assert(raft->state == RAFT_FOLLOWER);
    raft->follower_state.randomized_election_timeout = 0;
}

void libraft_clear_leader(struct raft *raft)
{
    assert(raft->state == RAFT_FOLLOWER);
    raft->follower_state.current_leader.id = 0;
}

void libraft_return_to_pre_vote(struct raft *raft)
{
    assert(raft->state == RAFT_CANDIDATE);
    raft->candidate_state.in_pre_vote = true;
    raft->candidate_state.disrupt_leader = false;
}

void libraft_cancel_transfer(struct raft *raft)
{
    assert(raft->state == RAFT_LEADER);
    raft->leader_state.transferee = 0;
    raft->leader_state.transferring = false;
}

void libraft_set_id(struct raft *raft, raft_id id)
{
    raft->id = id;
}

bool libraft_change_own_role(struct raft *raft, int from, int to)
{
    for (unsigned i = 0; i < raft->configuration.n; i++) {
        struct raft_server *s = &raft->configuration.servers[i];

        if (s->id == raft->id && s->role == from) {
            s->role = to;
            return true;
        }
    }
    return false;
}
