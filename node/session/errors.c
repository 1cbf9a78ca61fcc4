#include "node/session/errors.h"

#include <stdbool.h>
#include <string.h>

#include "node/command/command.h"

/* Copy the first word of an error reply to `out`, or "ERR" if no space follows
 * within ERROR_PREFIX_MAX bytes. Bytes that would break a line of INFO become
 * '_', because a script can return any error text. */
static void get_prefix(struct bytes error, char out[ERROR_PREFIX_MAX + 1])
{
    for (size_t i = 0; i <= ERROR_PREFIX_MAX && i + 1 < error.size; i++) {
        uint8_t c = error.data[i + 1];
        if (c == '\r' || (c == ' ' && i == 0)) {
            break;
        }
        if (c == ' ') {
            out[i] = '\0';
            return;
        }
        out[i] = (char)(c < ' ' || c > '~' || c == ':' || c == '#' ? '_' : c);
    }
    memcpy(out, "ERR", sizeof "ERR");
}

/* Whether the state of the cluster has caused an error, and not the request.
 * Timeouts have counters of their own. */
static bool is_refusal(struct bytes error)
{
    static const char *const starts[] = {
        "-BUSY ",
        "-LOADING ",
        "-NOSPACE ",
        "-OOM ",
        "-READONLY ",
        "-TRYAGAIN ",
        ("-" COMMAND_ERROR_ABORTED "OOM "),
        "-CLUSTERDOWN the leader has not taken ",
        "-ERR the write needs a feature level ",
        "-ERR the write was refused"};

    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++) {
        if (bytes_starts(error, bytes_of(starts[i]))) {
            return true;
        }
    }
    return false;
}

void errors_count(struct service_stats *stats, struct bytes error)
{
    char prefix[ERROR_PREFIX_MAX + 1] = "";
    unsigned i = 0;

    stats->n_error_replies++;
    stats->n_refusal_replies += is_refusal(error);
    get_prefix(error, prefix);
    while (i < stats->n_error_kinds &&
           strcmp(stats->error_kinds[i].prefix, prefix) != 0) {
        i++;
    }
    if (i == ERROR_KINDS_MAX) {
        return;
    }
    if (i == stats->n_error_kinds) {
        memcpy(stats->error_kinds[i].prefix, prefix, sizeof prefix);
        stats->n_error_kinds++;
    }
    stats->error_kinds[i].n++;
}

void errors_count_call(struct service_calls *calls, struct bytes error)
{
    static const char *const refusals[] = {"BUSY",     "CLUSTERDOWN", "LOADING",
                                           "MOVED",    "NOSPACE",     "OOM",
                                           "READONLY", "STALE"};
    char prefix[ERROR_PREFIX_MAX + 1];

    get_prefix(error, prefix);
    for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++) {
        if (strcmp(prefix, refusals[i]) == 0) {
            calls->n_refused++;
            return;
        }
    }
    calls->n_failed++;
}
