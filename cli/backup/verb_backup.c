/* The verb backup: copy the snapshot files of a node.
 *
 * A linearizable read and a compaction come first, so the backup has every
 * write that was acknowledged before. Then the node lists its files and keeps
 * them readable, and the missing ones are received as by a follower
 * (snapshot/receiver.c): an interrupted backup continues where it ended. The
 * manifest of the chain is replaced last, after all its files were read and
 * gave the state of the node. If they do not, a new chain begins.
 *
 * If a node fails, the next one is used. Deltas of one node can follow those of
 * another; a base has to be received again. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/backup/archive.h"
#include "cli/cluster/view.h"
#include "cli/cluster/conn.h"
#include "cli/output/clock.h"
#include "cli/output/progress.h"
#include "cli/output/text.h"
#include "cli/verb/verb.h"
#include "node/snapshots/restore.h"

enum {
    READ_BYTES = 512 * 1024, /* the most that a node sends at a time */
    COMPACT_MS = 3600 * 1000
};

struct backup_run {
    const struct invocation *in;
    const char *dir;
    struct conn conn;
    struct progress progress;
    uint64_t received; /* bytes, of all attempts */
    uint64_t reached;  /* most bytes that one had in the directory */
    struct snapshot_manifest chain; /* the result */
};

/* ---- calls ----------------------------------------------------------------*/

/* The reply must have this type. Errors: those of conn_call; ERR_PROTOCOL an
 * error reply; ERR_NOTFOUND the node wants to list its files again. */
static int call(struct backup_run *b, const struct request *request, int type,
                int64_t timeout_ms, redisReply **out, struct err_info *info)
{
    redisReply *reply;
    bool sent;
    int rv = conn_call(&b->conn, request, clock_now_ms() + timeout_ms, &reply,
                       &sent, info);
    if (rv != 0) {
        return rv;
    }
    if (reply->type != type) {
        bool again = reply->type == REDIS_REPLY_ERROR &&
                     strncmp(reply->str, "NOTFOUND ", 9) == 0;
        rv = conn_fail_reply(&b->conn, again ? ERR_NOTFOUND : ERR_PROTOCOL,
                             "no snapshot from", reply, info);
        freeReplyObject(reply);
        return rv;
    }
    *out = reply;
    return 0;
}

static int call_words(struct backup_run *b, int n, const char **words, int type,
                      int64_t timeout_ms, redisReply **out,
                      struct err_info *info)
{
    struct request request = {n, words, NULL};
    return call(b, &request, type, timeout_ms, out, info);
}

static int list_files(struct backup_run *b, struct snapshot_manifest *out,
                      struct err_info *info)
{
    static const char *read[] = {"EXISTS", ""};
    static const char *compact[] = {"CONCORDKV", "COMPACT"};
    static const char *list[] = {"CONCORDKV", "BACKUP", "LIST"};
    int64_t timeout_ms = verb_timeout_ms(b->in);
    redisReply *reply;
    int rv =
        call_words(b, 2, read, REDIS_REPLY_INTEGER, timeout_ms, &reply, info);
    if (rv == 0) {
        freeReplyObject(reply);
        rv = call_words(b, 2, compact, REDIS_REPLY_INTEGER, COMPACT_MS, &reply,
                        info);
    }
    if (rv == 0) {
        freeReplyObject(reply);
        rv = call_words(b, 3, list, REDIS_REPLY_STRING, timeout_ms, &reply,
                        info);
    }
    if (rv == 0) {
        rv = snapshot_manifest_decode(reply->str, reply->len, out, info);
        freeReplyObject(reply);
    }
    if (rv == 0 && out->n_files == 0) {
        rv = conn_fail(&b->conn, ERR_PROTOCOL, "no snapshot from", "no files",
                       info);
    }
    return rv;
}

static int read_range(struct backup_run *b, const struct snapshot_range *range,
                      redisReply **out, struct err_info *info)
{
    char offset[24], size[24];
    const char *words[] = {
        "CONCORDKV", "BACKUP", "READ", (const char *)range->id, offset, size};
    size_t sizes[] = {9, 6, 4, sizeof range->id, 0, 0};
    struct request request = {6, words, sizes};
    int rv;
    sizes[4] =
        (size_t)snprintf(offset, sizeof offset, "%" PRIu64, range->offset);
    sizes[5] = (size_t)snprintf(size, sizeof size, "%" PRIu32, range->size);
    rv = call(b, &request, REDIS_REPLY_STRING, verb_timeout_ms(b->in), out,
              info);
    if (rv == 0 && (*out)->len != range->size) {
        freeReplyObject(*out);
        rv = conn_fail(&b->conn, ERR_PROTOCOL, "no snapshot from",
                       "a reply of another size", info);
    }
    return rv;
}

/* ---- files ----------------------------------------------------------------*/

/* Receive the missing files of `wanted`, in order. */
static int receive(struct backup_run *b, struct snapshot_receiver *r,
                   struct err_info *info)
{
    struct snapshot_range range;
    uint64_t done, total;
    int rv = 0;
    snapshot_receiver_progress(r, &done, &total);
    b->progress.total = total;
    while (rv == 0 && snapshot_receiver_next(r, READ_BYTES, &range)) {
        redisReply *reply = NULL;
        rv = read_range(b, &range, &reply, info);
        if (rv == 0) {
            rv = snapshot_receiver_put(r, &range, reply->str, info);
            freeReplyObject(reply);
            b->received += range.size;
            done += range.size;
            b->reached = done > b->reached ? done : b->reached;
            b->progress.done = b->progress.n_items = done;
            progress_update(&b->progress, clock_now_ms());
        }
    }
    return rv == 0 ? snapshot_receiver_verify(r, info) : rv;
}

static int give_up_chain(struct backup_run *b, const struct err_info *info)
{
    progress_note(&b->progress, "beginning a new chain: %s", info->message);
    return ERR_GAP;
}

/* Bring the chain in dir to the state of `wanted`, and keep it in b->chain.
 * Errors: ERR_GAP its files cannot be continued. */
static int update_chain(struct backup_run *b, const char *dir,
                        const struct snapshot_manifest *present,
                        struct snapshot_manifest *wanted, struct err_info *info)
{
    struct snapshot_receiver *r;
    int rv = snapshot_receiver_open(dir, present, wanted, &r, info);
    if (rv == 0) {
        rv = receive(b, r, info);
        snapshot_receiver_close(r);
    }
    if (rv == 0) {
        rv = restore_check(dir, wanted, info);
        if (rv == ERR_CORRUPT && present->n_files > 0) {
            return give_up_chain(b, info);
        }
    }
    if (rv == 0) {
        rv = snapshot_chain_adopt(dir, present, wanted, info);
    }
    if (rv == 0) {
        b->chain = *wanted;
        memset(wanted, 0, sizeof *wanted);
    }
    return rv;
}

/* A cluster that began again with the same options has the same id, and lower
 * indexes. */
static bool ends_alike(const struct snapshot_manifest *a,
                       const struct snapshot_manifest *b)
{
    const struct snapshot_file *x = &a->files[a->n_files - 1];
    const struct snapshot_file *y = &b->files[b->n_files - 1];
    return x->to == y->to &&
           memcmp(&x->state_hash, &y->state_hash, sizeof x->state_hash) == 0;
}

/* Open chain `number`, and find out what it becomes with the files of the node.
 * Errors: ERR_GAP it cannot be continued. */
static int plan(struct backup_run *b, unsigned number,
                const struct snapshot_manifest *offered, char *dir,
                struct snapshot_manifest *present,
                struct snapshot_manifest *wanted, struct err_info *info)
{
    int rv = archive_path(dir, b->dir, number);
    rv = rv == 0 ? snapshot_chain_open(dir, offered->cluster_id, present, info)
                 : rv;
    if (rv == ERR_CORRUPT) {
        return give_up_chain(b, info);
    }
    if (rv == ERR_CLUSTER) {
        return err_set(info, rv,
                       "%s has backups of another cluster: use another "
                       "directory",
                       b->dir);
    }
    if (rv == 0) {
        rv = present->n_files == 0
                 ? snapshot_manifest_copy(wanted, offered)
                 : snapshot_manifest_append(present, offered, wanted);
    }
    return rv == 0 && !ends_alike(wanted, offered) ? ERR_GAP : rv;
}

static int back_up_to(struct backup_run *b, unsigned number,
                      const struct snapshot_manifest *offered,
                      struct err_info *info)
{
    struct snapshot_manifest present = {.n_files = 0}, wanted = {.n_files = 0};
    char dir[FILE_PATH_MAX];
    int rv = plan(b, number, offered, dir, &present, &wanted, info);
    rv = rv == 0 ? update_chain(b, dir, &present, &wanted, info) : rv;
    snapshot_manifest_clear(&present);
    snapshot_manifest_clear(&wanted);
    return rv;
}

/* Back up from the node at b->conn. */
static int back_up(struct backup_run *b, struct err_info *info)
{
    struct snapshot_manifest offered = {.n_files = 0};
    unsigned number = 0;
    int rv = list_files(b, &offered, info);
    rv = rv == 0 ? archive_find(b->dir, UINT32_MAX, &number) : rv;
    number += number == 0;
    rv = rv == 0 ? back_up_to(b, number, &offered, info) : rv;
    if (rv == ERR_GAP) {
        rv = back_up_to(b, number + 1, &offered, info);
    }
    snapshot_manifest_clear(&offered);
    return rv;
}

/* ---- nodes ----------------------------------------------------------------*/

/* Whether another node, or another attempt, can help. */
static bool may_retry(int rv)
{
    return rv == ERR_IO || rv == ERR_AGAIN || rv == ERR_PROTOCOL ||
           rv == ERR_NOTFOUND || rv == ERR_CORRUPT;
}

static int try_node(struct backup_run *b, const struct endpoint *endpoint,
                    struct err_info *info)
{
    int rv =
        conn_open(&b->conn, endpoint, clock_now_ms() + CLUSTER_NODE_MS, info);
    if (rv == 0) {
        rv = back_up(b, info);
        conn_close(&b->conn);
    }
    return rv;
}

/* Followers first: the leader has more to do. */
static int try_nodes(struct backup_run *b, struct err_info *info)
{
    static struct cluster_view view; /* large */
    int rv = err_set(info, ERR_IO, "no node is reachable");
    cluster_view_ask(&view, &b->in->endpoints, CLUSTER_NODE_MS);
    if (cluster_view_refused(&view, info)) {
        return ERR_ACCESS;
    }
    for (int leader = 0; leader < 2; leader++) {
        for (size_t i = 0; i < view.n_nodes && may_retry(rv); i++) {
            const struct cluster_node *n = &view.nodes[i];
            if (n->reachable &&
                (n->info.role == INFO_ROLE_LEADER) == (leader == 1)) {
                rv = try_node(b, &n->endpoint, info);
            }
        }
    }
    return rv;
}

/* Try all nodes until one succeeds, or none has come further for the timeout.
 */
static int run(struct backup_run *b, struct err_info *info)
{
    int64_t deadline = verb_deadline_ms(b->in);
    char shown[sizeof info->message] = "";
    uint64_t reached = 0;
    int rv;
    while (may_retry(rv = try_nodes(b, info)) && !clock_interrupted()) {
        if (b->reached > reached) {
            reached = b->reached;
            deadline = verb_deadline_ms(b->in);
        } else if (clock_now_ms() >= deadline) {
            break;
        }
        if (strcmp(shown, info->message) != 0) {
            memcpy(shown, info->message, sizeof shown);
            progress_note(&b->progress, "%s", info->message);
        }
        clock_pause(1000, deadline);
    }
    return rv;
}

static void report(const struct backup_run *b)
{
    const struct snapshot_file *last = &b->chain.files[b->chain.n_files - 1];
    char text[TEXT_NUMBER_MAX];
    if (verb_wants_json(b->in)) {
        struct json_writer w = json_writer(stdout);
        json_open(&w, NULL, '{');
        json_uint(&w, "index", last->to);
        json_uint(&w, "term", last->to_term);
        json_uint(&w, "received_bytes", b->received);
        json_uint(&w, "files", b->chain.n_files);
        json_close(&w, '}');
    } else {
        printf("the backup has the state at index %" PRIu64 "; received %s\n",
               last->to, text_bytes(text, b->received));
    }
}

int verb_backup(const struct invocation *in)
{
    static struct backup_run b; /* large */
    struct err_info info = {0, ""};
    struct file *lock = NULL;
    char path[FILE_PATH_MAX];
    int rv = file_make_dir_durable(in->args[0]);
    memset(&b, 0, sizeof b);
    b.in = in;
    b.dir = in->args[0];
    rv = rv == 0 ? file_path(path, b.dir, "LOCK") : rv;
    rv = rv == 0 ? file_lock(path, &lock) : rv;
    if (rv != 0) {
        return verb_fail(EXIT_CODE_REFUSED, "cannot use %s: %s", b.dir,
                         rv == ERR_LOCKED ? "another backup is writing to it"
                                          : err_text(rv));
    }
    progress_init(&b.progress, stderr, "backup", "bytes", clock_now_ms());
    b.progress.quiet = in->options.quiet;
    clock_catch_signals();
    rv = run(&b, &info);
    progress_finish(&b.progress);
    file_close(lock);
    if (rv == 0) {
        report(&b);
        snapshot_manifest_clear(&b.chain);
        return verb_finish(EXIT_CODE_OK);
    }
    return verb_fail(clock_interrupted() ? EXIT_CODE_INTERRUPTED
                     : may_retry(rv)     ? EXIT_CODE_UNREACHABLE
                                         : EXIT_CODE_REFUSED,
                     "backup stopped: %s; run it again to continue",
                     info.message);
}
