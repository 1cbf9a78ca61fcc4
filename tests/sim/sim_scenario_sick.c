/* Scenario commands that make nodes sick or overload them, and that observe the
 * result. */
#include <string.h>

#include "tests/sim/sim.h"
#include "tests/sim/sim_overload.h"
#include "tests/sim/sim_scenario.h"

static void set_sickness(struct scenario *s, const char *word,
                         const struct sim_sickness *sickness)
{
    bool all = strcmp(word, "all") == 0;
    unsigned first = all ? 1 : scenario_node(s, word)->id;
    unsigned last = all ? s->options.n_nodes : first;

    for (unsigned id = first; id <= last && !s->failed; id++) {
        sim_sick_set(&s->sim->nodes[id], sickness);
    }
}

/* sick NODE|all KIND AMOUNT [in|out] [on T off T] */
void scenario_sick(struct scenario *s, unsigned n, char **w)
{
    struct sim_sickness sickness = {.amount = scenario_number(s, w[3])};

    while (strcmp(sim_sick_name(sickness.kind), w[2]) != 0) {
        if (++sickness.kind == SIM_SICK_N) {
            scenario_fail(s, "unknown sickness \"%s\"", w[2]);
            return;
        }
    }
    for (unsigned i = 4; i < n; i++) {
        if (strcmp(w[i], "in") == 0) {
            sickness.way = SIM_SICK_IN;
        } else if (strcmp(w[i], "out") == 0) {
            sickness.way = SIM_SICK_OUT;
        } else if (strcmp(w[i], "on") == 0 && i + 3 < n &&
                   strcmp(w[i + 2], "off") == 0) {
            sickness.on_us = scenario_duration_us(s, w[i + 1]);
            sickness.off_us = scenario_duration_us(s, w[i + 3]);
            i += 3;
        } else {
            scenario_fail(s, "sick: \"%s\"", w[i]);
        }
    }
    set_sickness(s, w[1], &sickness);
}

/* cure NODE|all */
void scenario_cure(struct scenario *s, unsigned n, char **w)
{
    (void)n;
    set_sickness(s, w[1], &(struct sim_sickness){.kind = SIM_SICK_NONE});
}

/* priority NODE N */
void scenario_priority(struct scenario *s, unsigned n, char **w)
{
    (void)n;
    sim_node_set_priority(scenario_node(s, w[1]),
                          (unsigned)scenario_number(s, w[2]));
}

/* overload T WORKERS COST TIMEOUT [via NODE] [unforeseen] */
void scenario_overload(struct scenario *s, unsigned n, char **w)
{
    struct sim_overload o = {.duration_us = scenario_duration_us(s, w[1]),
                             .n_workers = (unsigned)scenario_number(s, w[2]),
                             .cost_us = scenario_duration_us(s, w[3]),
                             .timeout_us = scenario_duration_us(s, w[4])};

    o.is_unforeseen = strcmp(w[n - 1], "unforeseen") == 0;
    n -= o.is_unforeseen;
    if (n == 7 && strcmp(w[5], "via") == 0) {
        o.node = scenario_node(s, w[6])->id;
    } else if (n != 5) {
        scenario_fail(s, "overload: \"%s\"", w[5]);
    }
    if (o.n_workers == 0 || o.cost_us == 0) {
        scenario_fail(s, "an overload needs workers and a cost");
    }
    if (!s->failed) {
        sim_overload_run(s->sim, &o, NULL, NULL);
    }
}

/* observe T [slow] [page] [bytes N] [extra N] */
void scenario_observe(struct scenario *s, unsigned n, char **w)
{
    struct sim_witness_options o;

    sim_witness_options_init(&o, scenario_duration_us(s, w[1]));
    for (unsigned i = 2; i < n; i++) {
        if (strcmp(w[i], "slow") == 0) {
            o.may_be_slow = true;
        } else if (strcmp(w[i], "page") == 0) {
            o.reads_page = true;
        } else if (strcmp(w[i], "bytes") == 0 && i + 1 < n) {
            o.large_bytes = scenario_number(s, w[++i]);
        } else if (strcmp(w[i], "extra") == 0 && i + 1 < n) {
            o.n_extra = (unsigned)scenario_number(s, w[++i]);
        } else {
            scenario_fail(s, "observe: \"%s\"", w[i]);
        }
    }
    if (!s->failed) {
        sim_witness_run(s->sim, &o);
    }
}
