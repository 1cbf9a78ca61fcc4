#include "tests/crash/persist_model.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "persist/compact.h"

enum { FILE_SIZE = 64 * 1024, N_LINES = 40 };

static uint64_t fast_now_ns(void)
{
    static uint64_t now;
    return now += 10 * 1000 * 1000;
}

static int api_result(int rv, struct err_info *info)
{
    return rv == 0 ? 0
                   : err_set(info, errno == EBADMSG ? ERR_CORRUPT : ERR_IO,
                             "%s", persist_errmsg());
}

int persist_model_open(wal_t *wal, const char *dir, bool sync,
                       struct err_info *info)
{
    static const struct wal_environment environment = {false, fast_now_ns,
                                                       NULL};
    (void)wal_set_option(NULL, WAL_OPTION_FILE_SIZE, FILE_SIZE);
    memset(wal, 0, sizeof *wal);
    return wal_private_open(wal, dir, sync, &environment, &wal->wal_private,
                            info);
}

bool persist_model_explains(const char *path)
{
    static const char *const ends[] = {
        "/identity",    "/LOCK",     "/reserve", "/hardstate.0",
        "/hardstate.1", "/MANIFEST", ".seg",     ".free"};
    const char *name = strrchr(path, '/') + 1;
    size_t n = strlen(path);
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        size_t m = strlen(ends[i]);
        if (n >= m && strcmp(path + n - m, ends[i]) == 0) {
            return true;
        }
    }
    return strncmp(name, "torn-", 5) == 0 ||
           (strstr(path, "/incoming/") == NULL &&
            (strncmp(name, "base-", 5) == 0 ||
             strncmp(name, "delta-", 6) == 0));
}

/* ---- operations -----------------------------------------------------------*/

static unsigned keys_of(const struct persist_model *m)
{
    return m->n_keys == 0 ? 7 : m->n_keys;
}

static bool is_delete(uint64_t i)
{
    return i % 5 == 4;
}

static void make_value(const struct persist_model *m, uint64_t i,
                       char out[MODEL_VALUE_MAX + 1])
{
    unsigned max = m->value_max == 0 ? 2600 : m->value_max;
    size_t size = (size_t)(20 + i * 641 % (max - 20));
    memset(out, (int)('a' + (i + m->writer) % 26), size);
    out[size] = '\0';
    (void)snprintf(out, 12, "%010llu", (unsigned long long)i);
    out[10] = ' ';
}

/* The operation that determines key k after n operations; 0: none does. */
static uint64_t last_of(const struct persist_model *m, unsigned k, uint64_t n)
{
    uint64_t back = (n + keys_of(m) - k) % keys_of(m);
    uint64_t i = n < back ? 0 : n - back;
    return i == 0 || is_delete(i) ? 0 : i;
}

int persist_model_append(struct persist_model *m, wal_t *wal,
                         struct err_info *info)
{
    uint64_t i = ++m->appended;
    char value[MODEL_VALUE_MAX + 1];
    char key[32];
    uint8_t op = is_delete(i)  ? WAL_OP_DEL
                 : i % 11 == 0 ? WAL_OP_MOD
                               : WAL_OP_SET;
    (void)snprintf(key, sizeof key, "w%u-%u", m->writer,
                   (unsigned)(i % keys_of(m)));
    make_value(m, i, value);
    return api_result(wal_append(wal, op, key, op == WAL_OP_DEL ? NULL : value),
                      info);
}

/* ---- recovery -------------------------------------------------------------*/

struct replay {
    const struct persist_model *writers;
    unsigned n;
    bool wrong;
    uint64_t last[MODEL_WRITERS_MAX][MODEL_KEYS_MAX]; /* 0: no such key */
};

static int on_replay(void *engine, uint8_t op, const char *key,
                     const char *value)
{
    struct replay *r = engine;
    char expected[MODEL_VALUE_MAX + 1];
    unsigned writer;
    unsigned k;
    uint64_t i = value == NULL ? 0 : strtoull(value, NULL, 10);
    r->wrong = r->wrong || sscanf(key, "w%u-%u", &writer, &k) != 2 ||
               writer >= r->n || k >= keys_of(&r->writers[writer]);
    if (r->wrong) {
        return 0;
    }
    if (op != WAL_OP_DEL) {
        make_value(&r->writers[writer], i, expected);
        r->wrong = i % keys_of(&r->writers[writer]) != k ||
                   strcmp(value, expected) != 0;
    }
    r->last[writer][k] = i;
    return 0;
}

static bool is_state_of(const struct persist_model *m, const uint64_t *last,
                        uint64_t n)
{
    for (unsigned k = 0; k < keys_of(m); k++) {
        if (last[k] != last_of(m, k, n)) {
            return false;
        }
    }
    return true;
}

static int check_writer(struct persist_model *m, const uint64_t *last,
                        bool range, struct err_info *info)
{
    uint64_t n = m->durable;
    uint64_t end = m->appended;
    while (n < end && !is_state_of(m, last, n)) {
        n++;
    }
    if (!is_state_of(m, last, n)) {
        return err_set(
            info, ERR_CORRUPT,
            "writer %u: no state after %llu (durable) to %llu "
            "(appended) operations was recovered; keys 0 to 2 were set "
            "by %llu %llu %llu",
            m->writer, (unsigned long long)m->durable,
            (unsigned long long)m->appended, (unsigned long long)last[0],
            (unsigned long long)last[1], (unsigned long long)last[2]);
    }
    while (end > n && (!range || !is_state_of(m, last, end))) {
        end--;
    }
    m->durable = n;
    m->appended = end;
    return 0;
}

int persist_model_check(struct persist_model *writers, unsigned n, wal_t *wal,
                        bool range, struct err_info *info)
{
    struct replay *r = calloc(1, sizeof *r); /* calls can be nested */
    int rv;
    if (r == NULL) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    r->writers = writers;
    r->n = n;
    rv = api_result(wal_recover(wal, r, on_replay), info);
    if (rv == 0 && r->wrong) {
        rv = err_set(info, ERR_CORRUPT,
                     "an operation was recovered that was not appended");
    }
    for (unsigned i = 0; rv == 0 && i < n; i++) {
        rv = check_writer(&writers[i], r->last[i], range, info);
    }
    free(r);
    return rv;
}

/* ---- compaction -----------------------------------------------------------*/

static int get_all_keys(void *engine, char ***keys, int *count)
{
    const struct persist_model *m = engine;
    *keys = calloc(keys_of(m), sizeof **keys);
    *count = 0;
    for (unsigned k = 0; *keys != NULL && k < keys_of(m); k++) {
        char key[32];
        if (last_of(m, k, m->appended) == 0) {
            continue;
        }
        (void)snprintf(key, sizeof key, "w%u-%u", m->writer, k);
        (*keys)[*count] = strdup(key);
        if ((*keys)[*count] == NULL) {
            while (*count > 0) {
                free((*keys)[--*count]);
            }
            free(*keys);
            return -1;
        }
        ++*count;
    }
    return *keys == NULL ? -1 : 0;
}

static int get_value(void *engine, const char *key, char **value)
{
    const struct persist_model *m = engine;
    char text[MODEL_VALUE_MAX + 1];
    make_value(m, last_of(m, (unsigned)strtoul(key + 3, NULL, 10), m->appended),
               text);
    *value = strdup(text);
    return *value == NULL ? -1 : 0;
}

int persist_model_compact(struct persist_model *m, wal_t *wal,
                          struct err_info *info)
{
    int rv =
        api_result(wal_compact_logs(wal, m, get_all_keys, get_value), info);
    if (rv == 0) {
        m->durable = m->appended;
    }
    return rv;
}

int persist_model_merge(wal_t *wal, unsigned first, struct err_info *info)
{
    struct wal_private *w = wal->wal_private;
    struct throttle throttle;
    int rv;
    pthread_mutex_lock(&w->compaction.lock);
    throttle_start(&throttle, w, false);
    rv = compact_merge(w, first, &throttle, info);
    pthread_mutex_unlock(&w->compaction.lock);
    return rv;
}

/* ---- the workload ---------------------------------------------------------*/

static int append_many(struct persist_model *m, wal_t *wal, bool sync,
                       unsigned n, struct err_info *info)
{
    int rv = 0;
    while (rv == 0 && n-- > 0) {
        rv = persist_model_append(m, wal, info);
        if (rv == 0 && sync) {
            m->durable = m->appended;
        }
    }
    return rv;
}

static int compact_log(struct persist_model *m, wal_t *wal,
                       struct err_info *info)
{
    int rv = compact_now(wal->wal_private, false, info);
    if (rv == 0) {
        m->durable = m->appended;
    }
    return rv;
}

static int play_synced(struct persist_model *m, wal_t *wal,
                       struct err_info *info)
{
    int rv = append_many(m, wal, true, 14, info);
    rv = rv == 0 ? compact_log(m, wal, info) : rv;
    rv = rv == 0 ? append_many(m, wal, true, 8, info) : rv;
    rv = rv == 0 ? persist_model_compact(m, wal, info) : rv;
    rv = rv == 0 ? append_many(m, wal, true, 1, info) : rv;
    wal_cleanup_old_logs(wal, wal_last_seq(wal));
    return rv;
}

static int play_batched(struct persist_model *m, wal_t *wal,
                        struct err_info *info)
{
    int rv = append_many(m, wal, false, 5, info);
    rv = rv == 0 ? api_result(wal_force_sync(wal), info) : rv;
    m->durable = rv == 0 ? m->appended : m->durable;
    rv = rv == 0 ? append_many(m, wal, false, 12, info) : rv;
    rv = rv == 0 ? compact_log(m, wal, info) : rv;
    rv = rv == 0 ? persist_model_merge(wal, 0, info) : rv;
    rv = rv == 0 ? append_many(m, wal, false, 2, info) : rv;
    return rv == 0 ? persist_model_check(m, 1, wal, false, info) : rv;
}

int persist_model_play(struct persist_model *m, const char *dir,
                       struct err_info *info)
{
    int rv = 0;
    for (int sync = 1; rv == 0 && sync >= 0; sync--) {
        wal_t wal;
        rv = persist_model_open(&wal, dir, sync == 1, info);
        if (rv == 0) {
            rv = sync == 1 ? play_synced(m, &wal, info)
                           : play_batched(m, &wal, info);
            if (wal_destroy(&wal) == 0 && rv == 0) {
                m->durable = m->appended;
            }
        }
    }
    return rv;
}

/* ---- log and snapshot together --------------------------------------------*/

int together_open(persist_state_t *p, const char *dir, struct err_info *info)
{
    char path[FILE_PATH_MAX];
    int rv;
    memset(p, 0, sizeof *p);
    (void)file_path(path, dir, WAL_STREAMS);
    rv = persist_model_open(&p->wal, dir, false, info);
    rv = rv == 0 ? api_result(snapshot_init(&p->snap, path), info) : rv;
    if (rv == 0) {
        snapshots_attach(&p->snap, p->wal.wal_private);
    }
    return rv;
}

static int load_state(void *last, FILE *f)
{
    return fread(last, sizeof(uint64_t), MODEL_KEYS_MAX, f) != MODEL_KEYS_MAX;
}

int together_check(struct persist_model *m, persist_state_t *p, bool range,
                   struct err_info *info)
{
    static uint64_t saved[MODEL_KEYS_MAX];
    int rv = persist_model_check(m, 1, &p->wal, range, info);
    if (rv != 0) {
        return rv;
    }
    if (snapshot_load(&p->snap, saved, load_state) != 0) {
        return api_result(errno == ENOENT ? 0 : -1, info);
    }
    return api_result(snapshot_apply_incremental(&p->snap, saved, load_state),
                      info);
}

static int save_state(void *engine, FILE *f)
{
    const struct persist_model *m = engine;
    uint64_t last[MODEL_KEYS_MAX] = {0};
    for (unsigned k = 0; k < keys_of(m); k++) {
        last[k] = last_of(m, k, m->appended);
    }
    return fwrite(last, sizeof last, 1, f) == 1 ? 0 : -1;
}

static int save_state_range(void *engine, FILE *f, uint64_t from, uint64_t to)
{
    (void)from;
    (void)to;
    return save_state(engine, f);
}

static int play_snapshots(struct persist_model *m, persist_state_t *p,
                          struct err_info *info)
{
    int rv = append_many(m, &p->wal, false, 3, info);
    rv = rv == 0 ? api_result(snapshot_create(&p->snap, m, save_state), info)
                 : rv;
    rv = rv == 0 ? append_many(m, &p->wal, false, 5, info) : rv;
    rv = rv == 0 ? api_result(snapshot_create_incremental(&p->snap, m, 3, 8,
                                                          save_state_range),
                              info)
                 : rv;
    rv = rv == 0 ? append_many(m, &p->wal, false, 6, info) : rv;
    rv = rv == 0 ? compact_log(m, &p->wal, info) : rv;
    rv = rv == 0 ? persist_model_merge(&p->wal, 0, info) : rv;
    rv = rv == 0 ? api_result(snapshot_create(&p->snap, m, save_state), info)
                 : rv;
    rv = rv == 0 ? append_many(m, &p->wal, false, 5, info) : rv;
    rv = rv == 0 ? persist_model_compact(m, &p->wal, info) : rv;
    return rv == 0 ? append_many(m, &p->wal, false, 2, info) : rv;
}

int together_play(struct together_model *m, const char *root,
                  struct err_info *info)
{
    char dir[FILE_PATH_MAX];
    persist_state_t p;
    int rv;
    m->log.value_max = 40;
    (void)file_path(dir, root, "wal");
    rv = together_open(&p, dir, info);
    rv = rv == 0 ? play_snapshots(&m->log, &p, info) : rv;
    m->copy = m->log;
    m->copy.durable = m->copy.appended;
    (void)file_path(dir, root, "copy");
    rv = rv == 0 ? api_result(wal_backup(&p.wal, dir), info) : rv;
    m->has_copy = rv == 0;
    rv = rv == 0 ? together_check(&m->log, &p, false, info) : rv;
    persist_destroy(&p);
    return rv;
}

int together_check_copy(const struct together_model *m, const char *root,
                        struct err_info *info)
{
    struct persist_model copy = m->copy;
    char dir[FILE_PATH_MAX];
    persist_state_t p;
    int rv;
    (void)file_path(dir, root, "copy");
    if (!m->has_copy && file_is_missing(dir, "log")) {
        return 0;
    }
    rv = together_open(&p, dir, info);
    if (rv == 0) {
        rv = together_check(&copy, &p, false, info);
    } else if (!m->has_copy && strstr(info->message, "identity is missing")) {
        rv = 0;
    }
    persist_destroy(&p);
    return rv;
}

/* ---- streams --------------------------------------------------------------*/

static int write_stream(FILE *f, uint64_t to)
{
    for (unsigned i = 0; i < N_LINES; i++) {
        if (fprintf(f, "line %u of %llu\n", i, (unsigned long long)to) < 0) {
            return -1;
        }
    }
    return 0;
}

static int save(void *engine, FILE *f)
{
    return write_stream(f, *(const uint64_t *)engine);
}

static int save_range(void *engine, FILE *f, uint64_t from, uint64_t to)
{
    (void)engine;
    (void)from;
    return write_stream(f, to);
}

/* Fails for a stream that was not written. */
static int take(void *engine, FILE *f)
{
    char line[64];
    char expected[64];
    unsigned n = 0;
    unsigned long long to = 0;
    while (fgets(line, sizeof line, f) != NULL) {
        if (n == 0) {
            (void)sscanf(line, "line 0 of %llu", &to);
        }
        (void)snprintf(expected, sizeof expected, "line %u of %llu\n", n, to);
        if (strcmp(line, expected) != 0) {
            return -1;
        }
        n++;
    }
    *(uint64_t *)engine = to;
    return ferror(f) == 0 && n != N_LINES ? -1 : 0;
}

int stream_model_base(struct stream_model *m, snapshot_t *snap, uint64_t to,
                      struct err_info *info)
{
    int rv;
    m->created = to;
    rv = api_result(snapshot_create_at(snap, &to, to, save), info);
    m->durable = rv == 0 ? to : m->durable;
    return rv;
}

int stream_model_increment(struct stream_model *m, snapshot_t *snap,
                           uint64_t to, struct err_info *info)
{
    int rv;
    m->created = to;
    rv = api_result(
        snapshot_create_incremental(snap, NULL, m->durable, to, save_range),
        info);
    m->durable = rv == 0 ? to : m->durable;
    return rv;
}

static int load_result(int rv, struct err_info *info)
{
    return rv != 0 && errno == ECANCELED
               ? err_set(info, ERR_CORRUPT, "a recovered stream differs")
               : api_result(rv, info);
}

int stream_model_load(snapshot_t *snap, uint64_t *at, struct err_info *info)
{
    int rv;
    *at = 0;
    rv = snapshot_load(snap, at, take);
    if (rv != 0 && errno == ENOENT) {
        return 0;
    }
    rv = load_result(rv, info);
    return rv == 0
               ? load_result(snapshot_apply_incremental(snap, at, take), info)
               : rv;
}
