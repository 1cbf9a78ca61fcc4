/* Describes a restore before it writes, and asks before it mixes the keys of
 * two clusters; see online.h. A backup records the id of its cluster but not
 * the name, so ids are compared. They differ whenever the names do. */
#include "cli/backup/restore/online.h"

#include <inttypes.h>
#include <poll.h>
#include <strings.h>
#include <unistd.h>

#include "cli/inspect/inspect.h"
#include "cli/output/clock.h"
#include "cli/verb/moment.h"

enum { ANSWER_WAIT_MS = 10 * 60 * 1000, ANSWER_BYTES_MAX = 4096 };

static void print_scope(const struct options *o)
{
    char db[32] = "all databases";

    if (o->match == NULL) {
        verb_fail(0, "scope:  all keys, users and scripts");
        return;
    }
    if (o->seen.has[OPTION_DB]) {
        (void)snprintf(db, sizeof db, "database %" PRIu64, o->db);
    }
    for (unsigned i = 0; i < o->matches.n_items; i++) {
        verb_fail(0, "scope:  keys that match '%s' in %s; existing keys %s",
                  o->matches.items[i], db,
                  o->replace ? "are replaced" : "stay");
    }
    verb_fail(0, "        --match restores no users, scripts or ONCE tokens");
}

/* Whether a person can answer a question. A script is recognized because it
 * redirects a stream, wants JSON, or runs in the background. */
static bool is_attended(const struct invocation *in)
{
    return !verb_wants_json(in) && isatty(STDOUT_FILENO) &&
           isatty(STDERR_FILENO) && tcgetpgrp(STDIN_FILENO) == getpgrp();
}

static bool user_agrees(void)
{
    struct pollfd input = {STDIN_FILENO, POLLIN, 0};
    int64_t end_ms = clock_now_ms() + ANSWER_WAIT_MS;
    char line[ANSWER_BYTES_MAX + 1] = "";

    fputs("Write its keys into the target? [y/N] ", stderr);
    while (poll(&input, 1, clock_left_ms(end_ms)) <= 0) {
        if (clock_interrupted() || clock_now_ms() >= end_ms) {
            fputc('\n', stderr);
            return false;
        }
    }
    return read(STDIN_FILENO, line, ANSWER_BYTES_MAX) > 0 &&
           (strcasecmp(line, "y\n") == 0 || strcasecmp(line, "yes\n") == 0);
}

int online_preview(struct online *o)
{
    const struct invocation *in = o->move.in;
    const struct client *c = &o->move.transfer.client;
    const char *target = c->info.cluster_id;
    char source[2 * sizeof o->state.cluster_id + 1];
    char address[ENDPOINT_TEXT_MAX], time[MOMENT_TEXT_MAX];

    inspect_hex(source, o->state.cluster_id, sizeof o->state.cluster_id);
    if (!in->options.quiet) {
        verb_fail(0, "source: %s, cluster %s%s%s", in->args[0], source,
                  o->state.history[0] != '\0' ? ", --history " : "",
                  o->state.history);
        verb_fail(0, "target: %s, cluster %s",
                  endpoint_format(address, &c->conn.peer),
                  target[0] != '\0' ? target : "unknown");
        if (o->limit.clock_ms != UINT64_MAX) {
            verb_fail(0, "--at means %s",
                      moment_format(time, o->limit.clock_ms));
        }
        verb_fail(0, "moment: index %" PRIu64 ", last write %s", o->state.index,
                  moment_format(time, o->state.clock_ms));
        print_scope(&in->options);
    }
    /* Without --match, the target is empty, and usually a new cluster. */
    if (in->options.match == NULL || target[0] == '\0' ||
        strcmp(source, target) == 0) {
        return EXIT_CODE_OK;
    }
    verb_fail(0, "warning: the backup is of another cluster than the target");
    if (in->options.dry_run || !is_attended(in) || user_agrees()) {
        return EXIT_CODE_OK;
    }
    return move_fail(
        &o->move,
        clock_interrupted() ? EXIT_CODE_INTERRUPTED : EXIT_CODE_REFUSED,
        "nothing was written; check --endpoints, or add </dev/null to restore "
        "without this question");
}
