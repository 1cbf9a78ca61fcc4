/* Lets a node without data found a new cluster with the other initial members
 * (the founders), or join an existing one.
 *
 * The plan is a checksum of the cluster's name and its initial members. */
#include "node/wire/founding.h"

#include <stdio.h>
#include <string.h>

#include "node/wire/admission.h"
#include "util/byte.h"
#include "util/checksum.h"

uint64_t founding_plan(uint64_t name, const struct cluster_member *members,
                       unsigned n)
{
    char text[ADDRESS_CLUSTER_MAX];

    address_print_cluster(members, n, text, sizeof text);
    return checksum(text, strlen(text), name);
}

/* The position in the list of the founder that has the same number as id;
 * list->n if there is no such founder. */
static unsigned place_of(const struct founders *list, uint64_t id)
{
    unsigned i = 0;

    while (i < list->n && !member_has_number(list->ids[i], member_number(id))) {
        i++;
    }
    return i;
}

static bool is_founder(const struct founders *list, uint64_t id)
{
    unsigned i = place_of(list, id);

    return i < list->n && list->ids[i] == id;
}

void founding_init(struct founding *f, const struct handshake_node *self,
                   const struct cluster_member *members, unsigned n,
                   bool may_found)
{
    unsigned own;

    memset(f, 0, sizeof *f);
    f->seen.plan = founding_plan(self->name, members, n);
    f->seen.n = n;
    for (unsigned i = 0; i < n; i++) {
        f->seen.ids[i] = member_seat(members[i].id);
    }
    own = place_of(&f->seen, self->id);
    if (own < n) {
        f->seen.ids[own] = self->id;
    }
    f->state = may_found && own < n ? FOUNDING_POSSIBLE : FOUNDING_EXCLUDED;
}

struct founders founding_announce(const struct founding *f)
{
    struct founders list = f->seen;

    for (unsigned i = 0; i < f->seen.n; i++) {
        if (f->state == FOUNDING_EXCLUDED || member_is_seat(list.ids[i])) {
            list.n = 0;
        }
    }
    return list;
}

static void exclude(struct founding *f)
{
    f->met_cluster = true;
    f->state = FOUNDING_EXCLUDED;
}

static void met_empty(struct founding *f, const struct handshake_node *self,
                      const struct handshake_node *other)
{
    const struct founders *theirs = &other->founders;
    unsigned i = place_of(&f->seen, other->id);

    if (i == f->seen.n || f->seen.ids[i] == self->id) {
        return;
    }
    if (f->seen.ids[i] != other->id) {
        f->seen.ids[i] = other->id;
        memset(f->confirmed, 0, sizeof f->confirmed);
    }
    f->levels[i] = other->levels;
    f->confirmed[i] =
        theirs->plan == f->seen.plan && theirs->n == f->seen.n &&
        memcmp(theirs->ids, f->seen.ids, theirs->n * sizeof *theirs->ids) == 0;
}

/* Join the cluster of a member whose configuration has this node's id. A
 * founder joins at once: it can write the first log entry itself, and so vote
 * in the first election. Any other node joins only when the change that added
 * it cannot be rolled back. */
static void admitted(struct founding *f, const struct handshake_node *self,
                     const struct handshake_node *member)
{
    bool founds = member->founders.plan == f->seen.plan &&
                  member->founders.n == f->seen.n &&
                  is_founder(&member->founders, self->id);

    /* settled is 0 while the member's configuration is not committed. */
    if (!founds && member->settled == 0) {
        return;
    }
    f->state = FOUNDING_DECIDED;
    memcpy(f->cluster.id, member->cluster_id, sizeof f->cluster.id);
    f->cluster.restored_ms = member->restored_ms;
    f->cluster.configuration = member->configuration;
    if (founds) {
        f->cluster.founders = member->founders;
    }
}

void founding_met(struct founding *f, const struct handshake_node *self,
                  const struct handshake_node *other, uint64_t to)
{
    if (f->state == FOUNDING_DECIDED) {
        return;
    }
    if (handshake_is_empty(other)) {
        met_empty(f, self, other);
    } else if (to == self->id) {
        admitted(f, self, other);
    } else if (member_is_seat(to)) {
        exclude(f);
    } else if (admission_is_own_number(self, to)) {
        f->is_replacement = true;
        exclude(f);
    }
}

void founding_refused(struct founding *f, enum handshake_reason reason)
{
    if (f->state != FOUNDING_DECIDED &&
        (reason == HANDSHAKE_UNKNOWN || reason == HANDSHAKE_INSTANCE)) {
        f->is_replacement |= reason == HANDSHAKE_INSTANCE;
        exclude(f);
    }
}

struct handshake_levels founding_levels(const struct founding *f, uint64_t id)
{
    return is_founder(&f->seen, id) ? f->levels[place_of(&f->seen, id)]
                                    : (struct handshake_levels){0};
}

uint64_t founding_missing(const struct founding *f,
                          const struct handshake_node *self)
{
    uint64_t missing = 0;

    /* Prefer to report a member that was never met, because the other members
     * cannot confirm without that member either. */
    for (unsigned i = 0; i < f->seen.n; i++) {
        if (member_is_seat(f->seen.ids[i])) {
            return member_number(f->seen.ids[i]);
        }
        if (f->seen.ids[i] != self->id && !f->confirmed[i]) {
            missing = member_number(f->seen.ids[i]);
        }
    }
    return missing;
}

/* The cluster id is a hash of the ids of the founders, so that all founders
 * compute the same cluster id. The id of a single founder has too few random
 * bits, so its instance id is hashed too. */
void founding_try(struct founding *f, const struct handshake_node *self)
{
    uint8_t data[8 * CLUSTER_MEMBERS_MAX + HANDSHAKE_INSTANCE_SIZE];
    struct byte_writer w = byte_writer(data, sizeof data);
    struct checksum128 sum;

    if (f->state != FOUNDING_POSSIBLE || founding_missing(f, self) != 0) {
        return;
    }
    for (unsigned i = 0; i < f->seen.n; i++) {
        byte_put_u64(&w, f->seen.ids[i]);
    }
    if (f->seen.n == 1) {
        byte_put(&w, self->instance, sizeof self->instance);
    }
    sum = checksum128(data, (size_t)(w.at - data), f->seen.plan);
    w = byte_writer(f->cluster.id, sizeof f->cluster.id);
    byte_put_u64(&w, sum.low);
    byte_put_u64(&w, sum.high);
    f->cluster.founders = f->seen;
    f->state = FOUNDING_DECIDED;
}

int founding_refuse_alone(uint64_t id, const struct cluster_member *members,
                          unsigned n, struct err_info *info)
{
    enum { LIST_BYTES = 160 }; /* so that the message is not cut off */
    char list[ADDRESS_TEXT_MAX + 1] = "";
    size_t used = 0;

    for (unsigned i = 0; i < n; i++) {
        if (i == 0 || used + strlen(members[i].address) < LIST_BYTES) {
            used += (size_t)snprintf(list + used, sizeof list - used, "%s%s",
                                     i > 0 ? "," : "", members[i].address);
        }
    }
    return err_set(info, ERR_INVALID,
                   "node %llu would begin a second cluster after the loss of "
                   "its disk; restart it with --join=%s or CONCORDKV_JOIN=%s",
                   member_number(id), list, list);
}
