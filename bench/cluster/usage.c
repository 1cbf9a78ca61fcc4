#include "bench/cluster/usage.h"

#include <stdlib.h>
#include <string.h>

#include "cli/cluster/info.h"
#include "cli/output/text.h"
#include "util/number.h"

static const char *const roles[USAGE_ROLES] = {"leader", "follower", "gateway"};

static double real_in(const char *info, const char *name)
{
    char text[32];
    return strtod(info_text(info, name, text, sizeof text), NULL);
}

static uint64_t count_in(const char *info, const char *name)
{
    char text[24];
    return strtoull(info_text(info, name, text, sizeof text), NULL, 10);
}

static bool begins_with(const char *info, const char *name, const char *start)
{
    char text[32];
    return strncmp(info_text(info, name, text, sizeof text), start,
                   strlen(start)) == 0;
}

static struct usage_sample parse(const char *info, uint64_t now)
{
    struct usage_sample s = {.at = now,
                             .cpu_s = real_in(info, "used_cpu_user") +
                                      real_in(info, "used_cpu_sys") +
                                      real_in(info, "used_cpu_user_children") +
                                      real_in(info, "used_cpu_sys_children"),
                             .peak_bytes = count_in(info, "used_memory_peak"),
                             .written_bytes =
                                 count_in(info, "log_written_bytes") +
                                 count_in(info, "log_zeroed_bytes") +
                                 count_in(info, "compaction_written_bytes") +
                                 count_in(info, "snapshot_fetched_base_bytes") +
                                 count_in(info, "snapshot_fetched_delta_bytes"),
                             .n_evicted = count_in(info, "evicted_keys")};
    info_text(info, "run_id", s.run_id, sizeof s.run_id);
    return s;
}

static void add(struct usage_sum *sum, const struct usage_sample *from,
                const struct usage_sample *to, const char *info)
{
    /* A peak that has not risen may be older than the run. */
    uint64_t peak = to->peak_bytes > from->peak_bytes ? to->peak_bytes : 0;
    sum->ns += to->at - from->at;
    sum->cpu_s += to->cpu_s - from->cpu_s;
    sum->written_bytes += number_excess(to->written_bytes, from->written_bytes);
    sum->has_writes |= to->written_bytes > 0;
    sum->memory_bytes_max =
        number_max(sum->memory_bytes_max,
                   number_max(peak, count_in(info, "used_memory_rss")));
}

void usage_take(struct usage *u, unsigned position, const char *info,
                uint64_t now)
{
    struct usage_sample *last = &u->last[position], s = parse(info, now);
    bool is_same = strcmp(s.run_id, last->run_id) == 0;
    if (last->at != 0 && begins_with(info, "maxmemory_policy", "allkeys")) {
        u->n_evicted +=
            number_excess(s.n_evicted, is_same ? last->n_evicted : 0);
    }
    if (is_same && last->at >= u->from && now <= u->to && last->cpu_s > 0 &&
        s.cpu_s >= last->cpu_s) {
        add(&u->sums[position == USAGE_AT_GATEWAY ? USAGE_GATEWAY
                     : begins_with(info, "raft_role", "leader") ||
                             (count_in(info, "node_id") == 0 &&
                              begins_with(info, "role", "master"))
                         ? USAGE_LEADER
                         : USAGE_FOLLOWER],
            last, &s, info);
    }
    *last = s;
}

static double per_second(const struct usage_sum *sum, double amount)
{
    return amount * (double)NS_PER_S / (double)sum->ns;
}

static uint64_t write_rate(const struct usage_sum *sum)
{
    return (uint64_t)per_second(sum, (double)sum->written_bytes);
}

void usage_print(const struct usage *u, FILE *out)
{
    const char *head = "\nprocess    % of a core  peak memory  written per s\n";
    char memory[TEXT_NUMBER_MAX], written[TEXT_NUMBER_MAX];
    for (enum usage_role i = 0; i < USAGE_ROLES; i++) {
        const struct usage_sum *sum = &u->sums[i];
        if (sum->ns > 0) {
            (void)fprintf(out, "%s%-10s %11.1f %12s %14s\n", head, roles[i],
                          100 * per_second(sum, sum->cpu_s),
                          text_bytes(memory, sum->memory_bytes_max),
                          sum->has_writes ? text_bytes(written, write_rate(sum))
                                          : "-");
            head = "";
        }
    }
}

void usage_json(const struct usage *u, struct json_writer *w)
{
    json_open(w, "usage", '{');
    for (enum usage_role i = 0; i < USAGE_ROLES; i++) {
        const struct usage_sum *sum = &u->sums[i];
        if (sum->ns == 0) {
            continue;
        }
        json_open(w, roles[i], '{');
        json_real(w, "cpu_percent", 100 * per_second(sum, sum->cpu_s));
        json_uint(w, "peak_memory_bytes", sum->memory_bytes_max);
        if (sum->has_writes) {
            json_uint(w, "written_bytes_per_second", write_rate(sum));
        }
        json_close(w, '}');
    }
    json_close(w, '}');
}
