/* Tracks the latest changes of ACL users; see users.h. */
#include "node/leader/private.h"

#include <string.h>

uint64_t users_changed_by(const struct proposal *p)
{
    uint64_t groups = 0;

    if (p->kind == PROPOSAL_COMMAND && p->code == COMMAND_CODE_ACL) {
        bool has_one_name = command_is(p->argv[1], "SETUSER");

        for (uint32_t i = 2; i < p->argc && (i == 2 || !has_one_name); i++) {
            groups |= UINT64_C(1) << user_group(p->argv[i]);
        }
    }
    return groups;
}

void users_queued(struct leader *l, uint64_t groups)
{
    for (; groups != 0; groups &= groups - 1) {
        l->users.n_queued[__builtin_ctzll(groups)]++;
    }
}

static void set_all(uint64_t *indexes, uint64_t groups, uint64_t index)
{
    for (; groups != 0; groups &= groups - 1) {
        indexes[__builtin_ctzll(groups)] = index;
    }
}

void users_taken(struct leader *l, uint64_t groups, uint64_t index)
{
    set_all(l->users.submitted, index != 0 ? groups : 0, index);
    for (; groups != 0; groups &= groups - 1) {
        l->users.n_queued[__builtin_ctzll(groups)]--;
    }
}

void users_applying(struct leader *l, uint64_t index)
{
    if (index > l->users.index + 1) {
        l->users.snapshot_index = index - 1;
    }
    l->users.index = index;
}

void users_applied(struct leader *l, const struct proposal *p)
{
    set_all(l->users.applied, users_changed_by(p), l->users.index);
}

/* The next leader may replace the entries that were submitted. */
void users_reset(struct leader *l)
{
    memset(l->users.submitted, 0, sizeof l->users.submitted);
}

/* The changes of earlier terms are known only when they are applied. */
bool leader_has_same_user(const struct leader *l, unsigned group,
                          uint64_t index)
{
    const struct users *u = &l->users;

    return group < USER_GROUPS &&
           replica_applied_term(l->replica) == replica_term(l->replica) &&
           u->n_queued[group] == 0 && index >= u->submitted[group] &&
           index >= u->applied[group] && index >= u->snapshot_index;
}
