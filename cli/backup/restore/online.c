/* Runs `restore --online`, and prints its result; see online.h.
 *
 * The connection is kept in a struct move, which is shared with the migration
 * from Redis (cli/move/move.h). */
#include "cli/backup/restore/online.h"

#include <inttypes.h>

#include "cli/backup/load/load.h"
#include "cli/backup/utc.h"
#include "cli/output/clock.h"
#include "cli/output/json_write.h"
#include "util/number.h"

void online_keys_add(const struct online *o, struct online_keys *keys,
                     struct bytes key)
{
    char name[80];

    if (keys->n_keys++ < ONLINE_NAMED_MAX) {
        (void)snprintf(keys->names[keys->n_keys - 1], ONLINE_NAME_SIZE,
                       "'%s' in database %u",
                       err_escape(name, sizeof name, key.data, key.size),
                       o->db);
    }
}

static void name_keys(const struct online_keys *keys, const char *what)
{
    uint64_t n_named = number_min(keys->n_keys, ONLINE_NAMED_MAX);

    for (uint64_t i = 0; i < n_named; i++) {
        verb_fail(0, "%s: %s%s", what, keys->names[i],
                  i + 1 == n_named && n_named < keys->n_keys ? ", and more"
                                                             : "");
    }
}

static void report(const struct online *o)
{
    const struct options *options = &o->move.in->options;
    uint64_t n_keys = o->n_missing + (options->replace ? o->n_existing : 0);
    char time[UTC_TEXT_MAX];

    name_keys(&o->extra, "stays, although this state lacks it");
    name_keys(&o->different, "not restored, because it differs");
    if (verb_wants_json(o->move.in)) {
        struct json_writer w = json_writer(stdout);
        json_open(&w, NULL, '{');
        json_uint(&w, "index", o->state.index);
        json_uint(&w, "term", o->state.term);
        json_uint(&w, "clock_ms", o->state.clock_ms);
        json_uint(&w, "keys", n_keys);
        json_uint(&w, "existing", o->n_existing);
        json_uint(&w, "different", o->different.n_keys);
        json_uint(&w, "expired", o->n_expired);
        json_uint(&w, "extra", o->extra.n_keys);
        json_bool(&w, "dry_run", options->dry_run);
        json_close(&w, '}');
        return;
    }
    printf("%s %" PRIu64 " keys: the state at index %" PRIu64
           ", last write %s\n",
           options->dry_run ? "would restore" : "restored", n_keys,
           o->state.index, utc_format(time, o->state.clock_ms));
    if (o->n_existing > o->different.n_keys) {
        printf("%" PRIu64 " %s\n", o->n_existing - o->different.n_keys,
               options->replace ? "of them replace existing keys"
                                : "more exist and are equal");
    }
    if (o->n_expired > 0) {
        printf("%" PRIu64 " more have expired since\n", o->n_expired);
    }
    if (o->extra.n_keys > 0) {
        printf("%" PRIu64 " matching keys that this state lacks stay in the "
               "cluster\n",
               o->extra.n_keys);
    }
}

int online_restore(const struct invocation *in)
{
    static struct online o; /* large */
    struct transfer *t = &o.move.transfer;
    bool is_all = in->options.match == NULL;

    o = (struct online){.move.in = in}; /* the shell can run several */
    transfer_init(t, "restore", in, 0);
    /* Loading takes long, so ask the cluster first. */
    int code = is_all
                   ? online_all_check(&o)
                   : client_connect(&t->client, verb_deadline_ms(in), &t->info);
    client_close(&t->client);
    if (code != EXIT_CODE_OK) {
        return verb_fail_call(in, code, &t->info);
    }
    code = load_moment_for(t->client.info.cluster_id, in->args[0], &in->options,
                           &o.limit, &o.state);
    if (code == EXIT_CODE_OK) {
        code = online_preview(&o);
        progress_init(&t->progress, stderr, "restore", "keys", clock_now_ms());
        t->progress.quiet = in->options.quiet;
        t->progress.total = store_count(o.state.store);
        if (code == EXIT_CODE_OK) {
            code = is_all ? online_all(&o) : online_match(&o);
        }
        progress_finish(&t->progress);
        if (code == EXIT_CODE_OK) {
            report(&o);
        } else {
            verb_fail(0, "%s", transfer_printable(&t->info));
        }
        if (code == EXIT_CODE_OK && !is_all && !in->options.replace &&
            o.n_missing == 0 && o.n_existing > 0) {
            verb_fail(0, "this state has no key that the cluster lacks; %s",
                      online_advise_at(&o));
        }
        if (code == EXIT_CODE_OK && o.different.n_keys > 0) {
            code = verb_fail(
                in->options.partial ? EXIT_CODE_OK : EXIT_CODE_REFUSED,
                "keys that differ from the backup stay as they are: %" PRIu64
                "; --replace overwrites them, and --partial accepts them",
                o.different.n_keys);
        }
    }
    client_close(&t->client);
    command_spool_close(&o.spool);
    state_close(&o.state);
    return verb_finish(code);
}
