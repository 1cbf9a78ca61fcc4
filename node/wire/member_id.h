/*
 * The id of a member in Raft: the operator's number (--id) and a random tag of
 * the member's data directory.
 *
 * A node that has lost its disk has lost its votes and the entries that it
 * acknowledged. With a new directory it has another id, so no configuration
 * counts it as the old member, while operators keep using the same number.
 * Kafka's voter set does the same with directory ids (KIP-853).
 *
 * Layout: bit 63 set | 31 bits tag | 32 bits number. A directory from before
 * tags keeps its plain id, which is the number alone. */
#ifndef NODE_WIRE_MEMBER_ID_H
#define NODE_WIRE_MEMBER_ID_H

#include <stdbool.h>
#include <stdint.h>

/* An id with a tag below MEMBER_TAG_MIN is a seat: a placeholder for a member
 * whose address is known, but whose data directory is not known yet. */
enum { MEMBER_TAG_MIN = 32, MEMBER_TAG_MAX = INT32_MAX };

static inline bool member_id_is_plain(uint64_t id)
{
    return id >> 63 == 0;
}

/* Build an id from a number and a tag. A number that needs more than 32 bits is
 * wrapped into the range 1 to UINT32_MAX. */
static inline uint64_t member_id_make(uint64_t number, uint32_t tag)
{
    uint64_t folded = number == 0 ? 0 : (number - 1) % UINT32_MAX + 1;
    return UINT64_C(1) << 63 | (uint64_t)tag << 32 | folded;
}

/* The id for a new data directory. */
static inline uint64_t member_id_new(uint64_t number, uint32_t random)
{
    return member_id_make(
        number, MEMBER_TAG_MIN + random % (MEMBER_TAG_MAX - MEMBER_TAG_MIN));
}

static inline uint32_t member_tag(uint64_t id)
{
    return member_id_is_plain(id) ? 0 : (uint32_t)(id >> 32) & MEMBER_TAG_MAX;
}

/* The member's number (--id), which operators see. The return type fits the
 * format %llu. */
static inline unsigned long long member_number(uint64_t id)
{
    return member_id_is_plain(id) ? id : id & UINT32_MAX;
}

static inline uint64_t member_seat(uint64_t number)
{
    return member_id_make(number, 0);
}

static inline bool member_is_seat(uint64_t id)
{
    return !member_id_is_plain(id) && member_tag(id) < MEMBER_TAG_MIN;
}

static inline bool member_has_number(uint64_t id, uint64_t number)
{
    return id == (member_id_is_plain(id)
                      ? number
                      : member_id_make(number, member_tag(id)));
}

/* Whether this plain id may be that of a replacement of the node with that
 * number. Each replacement added 100: node 2 became 102, then 202. */
static inline bool member_succeeds(uint64_t id, uint64_t number)
{
    return member_id_is_plain(id) && id > number && (id - number) % 100 == 0;
}

#endif
