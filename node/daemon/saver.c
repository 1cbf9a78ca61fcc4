/* Decides when the node writes its RDB file; see saver.h. */
#include "node/daemon/saver.h"

#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "node/daemon/private.h"
#include "node/net/memory_limit.h"
#include "node/net/server_log.h"
#include "node/store/source.h"
#include "util/file.h"
#include "util/number.h"

enum { RETRY_MS = 60 * 1000, SPACE_WAIT_MS = 10 * 1000 };

static bool is_enabled(const struct daemon *d)
{
    return d->config->rdb_file[0] != '\0';
}

/* The hash of the data, and the number of changes so far. */
static struct saver_data_version current_data_version(const struct daemon *d)
{
    struct store_stats stats;
    struct saver_data_version m;

    machine_get_stats(replica_machine(d->replica), &stats);
    (void)snprintf(m.hash, sizeof m.hash, "%016" PRIx64 "%016" PRIx64,
                   stats.hash.high, stats.hash.low);
    m.n_changes = stats.size.counts.n_changes;
    return m;
}

/* The store counts its changes from its load on, so only the hash can show that
 * a file of an earlier run is current. */
static uint64_t count_changes(struct daemon *d)
{
    struct saver_data_version now = current_data_version(d),
                              *file = &d->saver.file;

    if (strcmp(now.hash, file->hash) == 0) {
        *file = now;
        return 0;
    }
    return now.n_changes > file->n_changes ? now.n_changes - file->n_changes
                                           : 1;
}

static void report_failure(struct saver *s)
{
    char text[2 * ERR_MESSAGE_MAX];

    s->retry_ms = daemon_now_ms() + RETRY_MS;
    server_log_event(EVENT_WARN, "rdb_save_failed error=%s",
                     server_log_quote(text, sizeof text, s->failure.message));
}

/* Whether the file is on the volume of the node. dir gets its directory. */
static bool shares_volume(const struct config *c, char dir[FILE_PATH_MAX])
{
    char path[FILE_PATH_MAX];
    struct stat data, folder;

    (void)snprintf(path, sizeof path, "%s", c->rdb_file);
    (void)snprintf(dir, FILE_PATH_MAX, "%s", dirname(path));
    return stat(c->data_dir, &data) == 0 && stat(dir, &folder) == 0 &&
           data.st_dev == folder.st_dev;
}

static bool waits_for_space(struct daemon *d)
{
    struct saver *s = &d->saver;
    char dir[FILE_PATH_MAX];

    if (s->waiting_since_ms == 0) {
        s->waiting_since_ms = daemon_now_ms();
    }
    return daemon_now_ms() - s->waiting_since_ms < SPACE_WAIT_MS &&
           shares_volume(d->config, dir) &&
           snapshots_frees_space_for_rdb(replica_snapshots(d->replica));
}

/* Limit the file by the plan of its volume. Returns what it may take from the
 * volume of the node. */
static uint64_t plan_space(struct daemon *d, struct save_order *order)
{
    struct snapshots *snapshots = replica_snapshots(d->replica);
    struct disk_facts other = {.volume_bytes = BUDGET_UNKNOWN_BYTES};
    char dir[FILE_PATH_MAX];
    bool is_shared = shares_volume(d->config, dir);
    struct disk_plan p;
    struct stat old;

    if (is_shared) {
        snapshots_claim_rdb(snapshots, 0);
        p = snapshots_plan(snapshots);
    } else {
        (void)file_free_bytes(dir, &other.volume_bytes);
        p = disk_plan_decide(&other);
    }
    order->bytes_max =
        number_min(p.loan_bytes, p.surplus_bytes + (stat(order->path, &old) == 0
                                                        ? (uint64_t)old.st_size
                                                        : 0));
    /* Each later save needs the space of one more file. */
    order->keeping_bytes_max = p.unneeded_bytes / 2;
    return is_shared ? order->bytes_max : 0;
}

static void start(struct daemon *d)
{
    struct saver *s = &d->saver;
    struct machine *m = replica_machine(d->replica);
    struct save_order order = {.path = d->config->rdb_file,
                               .data_dir = d->config->data_dir,
                               .note = s->next.hash,
                               .store = machine_store(m),
                               .clock_ms = machine_clock(m),
                               .memory_limit = memory_limit()};
    uint64_t claim = plan_space(d, &order);

    s->n_started++;
    s->waiting_since_ms = 0;
    s->job_is_requested = s->is_requested;
    s->is_requested = false;
    s->next = current_data_version(d);
    s->started_ms = daemon_now_ms();
    if (store_source(order.store) == STORE_SOURCE_RESTORING) {
        err_set(&s->failure, ERR_AGAIN,
                "cannot write %s: a restore is in progress; finish it first",
                order.path);
        report_failure(s);
    } else if (save_job_start(&s->job, &order, &s->failure) != 0) {
        report_failure(s);
    } else {
        snapshots_claim_rdb(replica_snapshots(d->replica), claim);
    }
}

static void reap(struct daemon *d, bool waits)
{
    struct saver *s = &d->saver;

    if (s->job.pid == 0 || !save_job_has_ended(&s->job, waits, &s->failure)) {
        return;
    }
    snapshots_claim_rdb(replica_snapshots(d->replica), 0);
    if (s->failure.code != 0) {
        report_failure(s);
        return;
    }
    if (s->job.has_replaced_import) {
        server_log_event(EVENT_WARN, "rdb_import_replaced reason=no_space");
    }
    s->last_good = s->n_started;
    s->n_done++;
    s->file = s->next;
    s->saved_s = (uint64_t)time(NULL);
    s->retry_ms = 0;
    server_log_event(EVENT_INFO, "rdb_saved ms=%" PRIu64,
                     daemon_now_ms() - s->started_ms);
}

/* No job may be running, and the store must hold only committed changes. */
static bool can_start(const struct daemon *d)
{
    return d->saver.job.pid == 0 &&
           machine_is_committed(replica_machine(d->replica));
}

static void advance(struct daemon *d)
{
    reap(d, false);
    if (d->saver.is_requested && can_start(d) && !waits_for_space(d)) {
        start(d);
    }
}

/* ---- SAVE and BGSAVE ---- */

static bool is_busy(void *ctx)
{
    struct daemon *d = ctx;

    advance(d);
    return d->saver.is_requested || d->saver.job.pid != 0;
}

static uint64_t request(void *ctx)
{
    struct daemon *d = ctx;
    uint64_t number = d->saver.n_started + 1;

    d->saver.is_requested = true;
    advance(d);
    return number;
}

static int result(void *ctx, uint64_t number, struct err_info *info)
{
    struct daemon *d = ctx;
    const struct saver *s = &d->saver;

    advance(d);
    if (s->last_good >= number) {
        return 0;
    }
    if (s->n_started - (s->job.pid != 0) < number) {
        return ERR_BUSY;
    }
    *info = s->failure;
    return info->code;
}

const struct service_saver saver_calls = {is_busy, request, result};

/* ---- without a request ---- */

static bool is_at_save_point(struct daemon *d)
{
    uint64_t age_s = number_excess((uint64_t)time(NULL), d->saver.saved_s);
    uint64_t n_changes = count_changes(d);
    const char *at = d->config->rdb_save;

    for (char *end; n_changes > 0; at = end) {
        uint64_t seconds = strtoull(at, &end, 10);

        if (end == at) {
            break;
        }
        if (n_changes >= strtoull(end, &end, 10) && age_s >= seconds) {
            return true;
        }
    }
    return false;
}

/* Whether this node may create the RDB file, or has written or imported it. For
 * any other file, rdb_known_read leaves the field `note` empty. */
static bool may_refresh(struct daemon *d)
{
    const struct config *c = d->config;
    struct rdb_known file;
    int rc = rdb_known_read(c->data_dir, c->rdb_file, &file);

    if (rc == ERR_NOTFOUND && c->rdb_create) {
        return true;
    }
    if (rc == ERR_NOTFOUND) {
        d->saver.retry_ms = daemon_now_ms() + RETRY_MS;
    } else if (file.note[0] == '\0') {
        err_set(&d->saver.failure, ERR_EXISTS,
                "%s is not kept current, because this node has not written "
                "it; SAVE replaces it",
                c->rdb_file);
        report_failure(&d->saver);
    }
    return file.note[0] != '\0';
}

void saver_tick(struct daemon *d)
{
    if (!is_enabled(d)) {
        return;
    }
    advance(d);
    /* A node that is not ready may have an older state than its file. */
    if (can_start(d) && daemon_now_ms() >= d->saver.retry_ms &&
        is_at_save_point(d) && daemon_unready(d) == NULL && may_refresh(d) &&
        !waits_for_space(d)) {
        start(d);
    }
}

void saver_open(struct daemon *d)
{
    const struct config *c = d->config;
    struct rdb_known file;
    struct stat st;

    if (!is_enabled(d)) {
        return;
    }
    save_job_clean(c->rdb_file);
    (void)rdb_known_read(c->data_dir, c->rdb_file, &file);
    memcpy(d->saver.file.hash, file.note, sizeof file.note);
    d->saver.saved_s = (uint64_t)time(NULL);
    if (stat(c->rdb_file, &st) == 0) {
        d->saver.saved_s = number_min(d->saver.saved_s, (uint64_t)st.st_mtime);
    }
}

void saver_take_shutdown(struct daemon *d, uint32_t argc,
                         const struct bytes *argv)
{
    for (uint32_t i = 1; i < argc && d->phase == DAEMON_RUNNING; i++) {
        d->saver.stop = command_is(argv[i], "SAVE")     ? SAVER_STOP_SAVE
                        : command_is(argv[i], "NOSAVE") ? SAVER_STOP_NOSAVE
                                                        : d->saver.stop;
    }
}

/* By default, a member of a larger cluster does not save when it stops: the
 * other members continue to write, so its file could not be current. */
void saver_plan_stop(struct daemon *d)
{
    struct saver *s = &d->saver;
    struct replica_status status;

    if (!is_enabled(d)) {
        return;
    }
    replica_status(d->replica, &status);
    if (daemon_unready(d) != NULL ||
        (s->stop == SAVER_STOP_DEFAULT && status.n_servers > 1)) {
        s->stop = SAVER_STOP_NOSAVE;
    }
}

void saver_close(struct daemon *d)
{
    struct saver *s = &d->saver;
    struct err_info ignored;

    if (!is_enabled(d)) {
        return;
    }
    reap(d, false);
    if (s->job.pid != 0) { /* it lacks the last writes */
        s->is_requested |= s->job_is_requested;
        save_job_kill(&s->job);
        (void)save_job_has_ended(&s->job, true, &ignored);
    }
    if (s->stop != SAVER_STOP_NOSAVE && can_start(d) &&
        (s->stop == SAVER_STOP_SAVE || s->is_requested ||
         (strpbrk(d->config->rdb_save, "0123456789") != NULL &&
          count_changes(d) > 0 && may_refresh(d)))) {
        start(d);
        reap(d, true);
    }
}

void saver_describe(struct daemon *d, struct info_rdb *out)
{
    const struct saver *s = &d->saver;

    if (is_enabled(d)) {
        *out =
            (struct info_rdb){.is_enabled = true,
                              .is_saving = s->is_requested || s->job.pid != 0,
                              .has_failed = s->failure.code != 0,
                              .saved_s = s->saved_s,
                              .n_saves = s->n_done,
                              .n_changes = count_changes(d)};
    }
}
