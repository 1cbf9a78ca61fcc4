/* `concordctl export`. An RDB file is written from a data set in memory: one
 * moment of a backup, or a new snapshot of the cluster. Other formats are read
 * key by key (cli/data/export.h). */
#include "cli/backup/load/load.h"
#include "cli/backup/source.h"
#include "cli/backup/utc.h"
#include "cli/data/export.h"
#include "cli/data/rdb_write.h"
#include "cli/output/clock.h"
#include "cli/output/scratch.h"
#include "node/snapshots/restore.h"
#include "node/store/source.h"

enum { RETRY_MS = 500, READ_BYTES = 512 * 1024 };

/* Load a snapshot that has every acknowledged write, by way of dir. Unlike a
 * backup, this is not announced to the nodes: their alerts must not count it.
 */
static int load_snapshot(struct source *source, const char *dir,
                         struct transfer *t, struct state *s)
{
    struct snapshot_manifest none = {.n_files = 0}, chain = {.n_files = 0};
    struct snapshot_receiver *r = NULL;
    struct snapshot_meta meta = {.to = 0};
    struct snapshot_range range;
    struct err_info *info = &t->info;
    int rv = source_catch_up(source, info);
    rv = rv == 0 ? source_compact(source, info) : rv;
    rv = rv == 0 ? source_list(source, &chain, info) : rv;
    rv = rv == 0 ? snapshot_chain_open(dir, chain.cluster_id, &none, info) : rv;
    rv = rv == 0 ? snapshot_receiver_open(dir, &none, &chain, &r, info) : rv;
    while (rv == 0 && snapshot_receiver_next(r, READ_BYTES, &range)) {
        redisReply *reply = NULL;
        rv = source_read(source, &range, &reply, info);
        rv = rv == 0 ? snapshot_receiver_put(r, &range, reply->str, info) : rv;
        freeReplyObject(reply);
        snapshot_receiver_progress(r, &t->progress.done, &t->progress.total);
        t->progress.n_items = t->progress.done;
        progress_update(&t->progress, clock_now_ms());
    }
    rv = rv == 0 ? snapshot_receiver_verify_ids(r, info) : rv;
    snapshot_receiver_close(r);
    rv = rv == 0 ? restore_chain(dir, &chain, &s->store, &meta, info) : rv;
    if (rv == 0 && store_source(s->store) == STORE_SOURCE_RESTORING) {
        rv = err_set(info, ERR_BUSY, "the cluster " STATE_INCOMPLETE);
    }
    s->clock_ms = meta.clock_ms;
    snapshot_manifest_clear(&none);
    snapshot_manifest_clear(&chain);
    return rv;
}

/* Retry for --timeout after the first failure. Returns an exit code. */
static int load_cluster(struct transfer *t, struct state *s)
{
    const char *dir = scratch_dir("/var/tmp", &t->info);
    int64_t end_ms = clock_now_ms() + t->timeout_ms;
    int code = EXIT_CODE_REFUSED;
    while (dir != NULL && (code = client_connect(&t->client, end_ms,
                                                 &t->info)) == EXIT_CODE_OK) {
        struct source source = {t->client.conn, .timeout_ms = t->timeout_ms};
        int rv = t->client.info.node_id != 0
                     ? load_snapshot(&source, dir, t, s)
                     : err_set(&t->info, ERR_INVALID,
                               "the server is no node of ConcordKV; for a "
                               "Redis, use 'redis-cli --rdb'");
        if (rv == ERR_CORRUPT) {
            source_heal(&source);
        }
        t->client.conn = source.conn;
        if (rv == 0) {
            transfer_end_outage(t);
            break;
        }
        if (source.cannot_compact) {
            err_add(&t->info, "; make a backup, and use --from-backup");
            return EXIT_CODE_REFUSED;
        }
        if (rv != ERR_IO && rv != ERR_AGAIN && rv != ERR_PROTOCOL &&
            rv != ERR_NOTFOUND && rv != ERR_CORRUPT) {
            return EXIT_CODE_REFUSED;
        }
        transfer_begin_outage(t, clock_now_ms(), t->info.message);
        end_ms = t->outage_since + t->timeout_ms;
        client_disconnect(&t->client);
        clock_pause(RETRY_MS, end_ms);
        if (clock_now_ms() >= end_ms) {
            return EXIT_CODE_UNREACHABLE;
        }
    }
    return code;
}

static const char *readers_of(int version)
{
    return version >= RDB_VALKEY_VERSION ? "Valkey 9.0 or later"
           : version > 10 ? "Redis 7.4 or later, because hash fields expire; "
                            "for other servers, use --field-expiry"
           : version > 8  ? "Redis 7.0 or later, or Valkey"
                          : "Redis 4.0 or later, or Valkey";
}

/* export_write_cb */
static void write_rdb(const struct invocation *in, struct export *ex)
{
    const struct options *o = &in->options;
    struct transfer *t = &ex->transfer;
    struct state s = {.store = NULL};
    struct state_limit limit;
    char time[UTC_TEXT_MAX];
    if (o->from_backup == NULL) {
        t->progress.unit = "bytes";
        t->code = load_cluster(t, &s);
        progress_finish(&t->progress);
    } else {
        err_set(&t->info, ERR_IO, "cannot load the backup");
        t->code = load_moment(o->from_backup, o, &limit, &s);
    }
    progress_init(&t->progress, stderr, "export", "records", clock_now_ms());
    t->progress.quiet = o->quiet;
    if (t->code == EXIT_CODE_OK && store_is_copy(s.store)) {
        export_omit(in, ex, "export a moment after its end",
                    "a move was in progress, so keys may be missing");
    }
    for (unsigned db = 0; t->code == EXIT_CODE_OK && db < STORE_DATABASES;
         db++) {
        if (store_at(s.store, db, 0) != NULL) {
            export_check_choice(in, ex, UINT32_C(1) << db);
        }
    }
    struct options wanted = *o;
    wanted.all_dbs |= !transfer_has_db(in);
    int version =
        t->code == 0 ? rdb_write(ex->out, s.store, s.clock_ms, &wanted, t) : 0;
    if (version <= 0) {
        t->code = clock_interrupted() ? EXIT_CODE_INTERRUPTED
                  : version < 0       ? EXIT_CODE_REFUSED
                                      : t->code;
    } else if (!o->quiet) {
        progress_note(
            &t->progress,
            "export: the last write is of %s; RDB version %d needs %s",
            utc_format(time, s.clock_ms), version, readers_of(version));
    }
    state_close(&s);
}

int verb_export(const struct invocation *in)
{
    return export_file(in, write_rdb);
}
