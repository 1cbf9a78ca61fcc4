/* Counts of the coverage points. */
#include "tests/sim/sim_cover.h"

#include <inttypes.h>

uint64_t sim_cover_counts[SIM_COVER_N];

const char *sim_cover_name(enum sim_cover_point point)
{
    static const char *const names[] = {
#define SIM_COVER_TEXT(name) #name,
        SIM_COVER_LIST(SIM_COVER_TEXT)
#undef SIM_COVER_TEXT
    };

    return names[point];
}

/* The first point of each mode. */
static const unsigned firsts[] = {0,
                                  SIM_COVER_life_grown,
                                  SIM_COVER_gateway_reply,
                                  SIM_COVER_volumes_sized_own,
                                  SIM_COVER_sick_latency_checked,
                                  SIM_COVER_leaders_successor_checked,
                                  SIM_COVER_damage_newest_deleted,
                                  SIM_COVER_N};

bool sim_cover_is_complete(enum sim_mode mode)
{
    for (unsigned i = firsts[mode]; i < firsts[mode + 1]; i++) {
        if (sim_cover_counts[i] == 0) {
            return false;
        }
    }
    return true;
}

void sim_cover_report(enum sim_mode mode, FILE *out, FILE *err)
{
    unsigned first = firsts[mode], end = firsts[mode + 1];

    for (unsigned i = first; i < end; i++) {
        fprintf(out, "%s%s=%" PRIu64, (i - first) % 4 == 0 ? "\n  " : " ",
                sim_cover_name(i), sim_cover_counts[i]);
    }
    fprintf(out, "\n");
    for (unsigned i = first; i < end; i++) {
        if (sim_cover_counts[i] == 0) {
            fprintf(err, "coverage point missed: %s\n", sim_cover_name(i));
        }
    }
}
