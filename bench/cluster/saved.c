#include "bench/cluster/saved.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <yajl/yajl_parse.h>
#include <yajl/yajl_tree.h>

#include "bench/cluster/report.h"
#include "bench/cluster/verdict.h"
#include "cli/output/text.h"
#include "util/value.h"

enum { FILE_BYTES_MAX = 64 << 20, DEPTH_MAX = 16 };

static const double number_limit = 1e12;

/* The report that is being read. */
static struct {
    struct saved *run;
    const char *suffix; /* from its folder to the file */
    yajl_val root;
} reading;

__attribute__((noreturn)) static void fail(const char *problem,
                                           const char *detail)
{
    die("cannot compare %s%s: %s%s; give the --out folder of a "
        "finished run",
        reading.run->folder, reading.suffix, problem, detail);
}

/* ---- JSON ---- */

static int on_open(void *depth)
{
    return ++*(int *)depth <= DEPTH_MAX;
}

static int on_close(void *depth)
{
    --*(int *)depth;
    return 1;
}

/* yajl_tree has no limit for the depth, and frees a tree by recursion. */
static bool is_shallow_json(const char *text, size_t size)
{
    static const yajl_callbacks callbacks = {.yajl_start_map = on_open,
                                             .yajl_end_map = on_close,
                                             .yajl_start_array = on_open,
                                             .yajl_end_array = on_close};
    int depth = 0;
    yajl_handle yajl = yajl_alloc(&callbacks, NULL, &depth);
    bool is_valid =
        yajl != NULL &&
        yajl_parse(yajl, (const unsigned char *)text, size) == yajl_status_ok &&
        yajl_complete_parse(yajl) == yajl_status_ok;
    yajl_free(yajl);
    return is_valid;
}

static yajl_val parse_file(const char *folder)
{
    char path[PATH_MAX + 16];
    struct stat st;
    (void)snprintf(path, sizeof path, "%s%s", folder, reading.suffix);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0 || fstat(fd, &st) != 0) {
        fail(strerror(errno), "");
    }
    if (!S_ISREG(st.st_mode) || st.st_size > FILE_BYTES_MAX) {
        fail("it is not a regular file of at most 64 MiB", "");
    }
    char *text = calloc((size_t)st.st_size + 1, 1);
    ssize_t size = text != NULL ? read(fd, text, (size_t)st.st_size) : -1;
    if (size < 0) {
        fail(strerror(errno), "");
    }
    close(fd);
    size_t mark = value_bom_size(text, (size_t)size);
    yajl_val root = is_shallow_json(text + mark, (size_t)size - mark)
                        ? yajl_tree_parse(text + mark, NULL, 0)
                        : NULL;
    free(text);
    if (root == NULL) {
        fail("it is damaged, or is not JSON", "");
    }
    return root;
}

/* NULL if the object, or its member of this type, is missing. */
static yajl_val find(yajl_val object, const char *name, yajl_type type)
{
    return yajl_tree_get(object, (const char *[]){name, NULL}, type);
}

static yajl_val need(yajl_val object, const char *name, yajl_type type)
{
    yajl_val member = find(object, name, type);
    if (member == NULL) {
        fail("its form is unknown: it has no valid member ", name);
    }
    return member;
}

static double number(yajl_val object, const char *name)
{
    double n = strtod(need(object, name, yajl_t_number)->u.number.r, NULL);
    if (!(n >= 0 && n < number_limit)) {
        fail("it is damaged: a number is out of range in ", name);
    }
    return n;
}

static size_t n_items(yajl_val v)
{
    return YAJL_IS_ARRAY(v)    ? v->u.array.len
           : YAJL_IS_OBJECT(v) ? v->u.object.len
                               : 0;
}

/* NULL unless v is a string, a number, true or false. The result is valid until
 * the next call. */
static const char *text_of(yajl_val v)
{
    static char digits[TEXT_NUMBER_MAX];
    if (YAJL_IS_NUMBER(v)) {
        (void)snprintf(digits, sizeof digits, "%.15g",
                       strtod(v->u.number.r, NULL));
        return digits;
    }
    return YAJL_IS_STRING(v)  ? v->u.string
           : YAJL_IS_TRUE(v)  ? "yes"
           : YAJL_IS_FALSE(v) ? "no"
                              : NULL;
}

/* ---- settings ---- */

const struct saved_setting *saved_setting(const struct saved *s,
                                          const char *name)
{
    for (size_t i = 0; i < s->n_settings; i++) {
        if (strcmp(s->settings[i].name, name) == 0) {
            return &s->settings[i];
        }
    }
    return NULL;
}

static bool has_part(const char *text, const char *part, const char *separator)
{
    size_t n = strlen(part), gap = strlen(separator);
    while (strncmp(text, part, n) != 0 ||
           (text[n] != '\0' && strncmp(text + n, separator, gap) != 0)) {
        if ((text = strstr(text, separator)) == NULL) {
            return false;
        }
        text += gap;
    }
    return true;
}

/* Insert a part into a sorted list of the form "a or b". */
static void insert_sorted(char list[SAVED_VALUE_MAX], const char *part)
{
    static const char separator[] = " or ";
    char old[SAVED_VALUE_MAX];
    const char *rest = memcpy(old, list, sizeof old);
    while (rest != NULL && strcmp(rest, part) < 0) {
        rest = strstr(rest, separator);
        rest = rest != NULL ? rest + strlen(separator) : NULL;
    }
    size_t n = rest != NULL ? (size_t)(rest - old) : strlen(old);
    (void)!snprintf(list + n, SAVED_VALUE_MAX - n, "%s%s%s%s",
                    rest == NULL && n > 0 ? separator : "", part,
                    rest != NULL ? separator : "", rest != NULL ? rest : "");
}

/* Add a value to a setting. The order of the nodes has no meaning, so one of
 * theirs gets each value only once. */
static void add_setting(const char *raw_name, const char *raw, bool is_of_nodes)
{
    struct saved *s = reading.run;
    char name[SAVED_NAME_MAX], value[SAVED_VALUE_MAX];
    if (raw == NULL || raw[0] == '\0') {
        return;
    }
    err_escape(name, sizeof name, raw_name, strlen(raw_name));
    err_escape(value, sizeof value, raw, strlen(raw));
    const struct saved_setting *known = saved_setting(s, name);
    if (known == NULL && s->n_settings == SAVED_ITEMS_MAX) {
        fail("it has too many settings", "");
    }
    struct saved_setting *to =
        &s->settings[known != NULL ? (size_t)(known - s->settings)
                                   : s->n_settings++];
    size_t used = strlen(to->value);
    memcpy(to->name, name, sizeof name);
    to->is_of_nodes = is_of_nodes;
    if (!is_of_nodes) {
        (void)snprintf(to->value + used, sizeof to->value - used, "%s%s",
                       used > 0 ? "," : "", value);
    } else if (!has_part(to->value, value, " or ")) {
        insert_sorted(to->value, value);
    }
}

/* The members that are left out only tell runs or nodes apart. */
static void take_members(yajl_val object, bool is_of_nodes)
{
    for (size_t i = 0; YAJL_IS_OBJECT(object) && i < n_items(object); i++) {
        const char *name = object->u.object.keys[i];
        yajl_val v = object->u.object.values[i];
        if (has_part("seed prefix node port", name, " ")) {
            continue;
        }
        add_setting(name, text_of(v), is_of_nodes);
        for (size_t k = 0; YAJL_IS_ARRAY(v) && k < n_items(v); k++) {
            add_setting(name, text_of(v->u.array.values[k]), is_of_nodes);
        }
    }
}

/* A report of 1.2 has the release only with the storage of each node. */
static void take_server(void)
{
    const char *server = text_of(find(reading.root, "server", yajl_t_string));
    yajl_val nodes = find(find(reading.root, "storage", yajl_t_object), "nodes",
                          yajl_t_array);
    char text[SAVED_VALUE_MAX];
    for (size_t i = 0; server == NULL && i < n_items(nodes); i++) {
        (void)snprintf(
            text, sizeof text, "ConcordKV %s",
            need(nodes->u.array.values[i], "release", yajl_t_string)->u.string);
        add_setting("server", text, true);
    }
    add_setting("server", n_items(nodes) == 0 && !server ? "unknown" : server,
                true);
}

/* Returns whether the mix has writes. */
static bool take_settings(void)
{
    yajl_val settings = need(reading.root, "settings", yajl_t_object);
    yajl_val mix = need(settings, "mix", yajl_t_object);
    yajl_val options = find(reading.root, "node_options", yajl_t_object);
    char share[SAVED_VALUE_MAX];
    bool has_writes = false;
    reading.run->has_all_settings =

        find(reading.root, "usage", yajl_t_any) != NULL;
    take_server();
    add_setting("members",
                text_of(find(reading.root, "members", yajl_t_number)), true);
    add_setting("voters", text_of(find(reading.root, "voters", yajl_t_number)),
                true);
    for (int time = 0; time < SETUP_TIMES; time++) {
        yajl_val nodes =
            find(options, time == SETUP_START ? "start" : "end", yajl_t_array);
        for (size_t i = 0; i < n_items(nodes); i++) {
            take_members(nodes->u.array.values[i], true);
        }
    }
    for (int i = 0; i < OP_KINDS; i++) {
        if (find(mix, op_names[i], yajl_t_any) != NULL &&
            number(mix, op_names[i]) > 0) {
            (void)snprintf(share, sizeof share, "%s=%.0f", op_names[i],
                           number(mix, op_names[i]));
            add_setting("mix", share, false);
            has_writes |= i != OP_GET;
        }
    }
    take_members(settings, false);
    take_members(find(settings, "environment", yajl_t_object), false);
    add_setting("benchmark",
                need(reading.root, "release", yajl_t_string)->u.string, false);
    return has_writes;
}

/* ---- measures ---- */

const struct saved_measure *saved_measure(const struct saved *s,
                                          const char *name)
{
    for (size_t i = 0; i < s->n_measures; i++) {
        if (strcmp(s->measures[i].name, name) == 0) {
            return &s->measures[i];
        }
    }
    return NULL;
}

static struct saved_measure *add_measure(const char *name, enum saved_kind kind,
                                         double value, double spread)
{
    struct saved *s = reading.run;
    if (s->n_measures == SAVED_ITEMS_MAX) {
        fail("it has too many kinds of faults", "");
    }
    struct saved_measure *m = &s->measures[s->n_measures++];
    *m = (struct saved_measure){.kind = kind,
                                .value = value,
                                .spread = spread,
                                .is_spread_reliable = spread >= 0};
    (void)snprintf(m->name, sizeof m->name, "%s", name);
    return m;
}

static void take_load(const char *name, enum saved_kind kind,
                      const char *member)
{
    yajl_val all = need(reading.root, "all", yajl_t_object);
    yajl_val spread = find(reading.root, "spread_of_seconds", yajl_t_object);
    if (kind == SAVED_RATE || number(all, "ok") > 0) {
        add_measure(name, kind, number(all, member),
                    spread != NULL ? number(spread, member) : -1);
    }
}

static void take_median_of(int kind)
{
    char name[SAVED_NAME_MAX];
    yajl_val part = need(reading.root, op_names[kind], yajl_t_object);
    bool is_long =
        find(reading.root, "spread_of_seconds", yajl_t_object) != NULL;
    (void)snprintf(name, sizeof name, "median of %s, ms", op_names[kind]);
    if (number(part, "ok") > 0) {
        add_measure(name, SAVED_LATENCY, number(part, "p50_ms"),
                    is_long ? 0 : -1);
    }
}

/* With about as many reads as writes, the median of all requests jumps between
 * those of the two. So the reads and the most frequent write get their own. */
static void take_medians(void)
{
    yajl_val mix = need(need(reading.root, "settings", yajl_t_object), "mix",
                        yajl_t_object);
    int write = OP_GET;
    double most = 0;
    for (int i = 0; i < OP_KINDS; i++) {
        if (i != OP_GET && find(mix, op_names[i], yajl_t_any) != NULL &&
            number(mix, op_names[i]) > most) {
            most = number(mix, op_names[i]);
            write = i;
        }
    }
    bool is_mixed = most > 0 && number(mix, op_names[OP_GET]) > 0;
    if (is_mixed) {
        take_median_of(OP_GET);
        take_median_of(write);
    }
    take_load("median latency, ms", is_mixed ? SAVED_TAIL : SAVED_LATENCY,
              "p50_ms");
}

static void name_outage(yajl_val fault, char name[SAVED_NAME_MAX])
{
    const char *cause = need(fault, "cause", yajl_t_string)->u.string;
    char shown[FAULT_NAME_MAX];
    (void)snprintf(name, SAVED_NAME_MAX, "outage: %s%s, ms",
                   err_escape(shown, sizeof shown, cause, strlen(cause)),
                   find(fault, "at_follower", yajl_t_true) != NULL
                       ? " of a follower"
                       : "");
}

static void take_outages(const char *member)
{
    static uint64_t ns[FAULTS_MAX];
    yajl_val list = need(reading.root, "occurrences", yajl_t_array);
    yajl_val *faults = list->u.array.values;
    char name[SAVED_NAME_MAX], other[SAVED_NAME_MAX];
    if (n_items(list) > FAULTS_MAX) {
        fail("it has too many faults", "");
    }
    for (size_t i = 0; i < n_items(list); i++) {
        struct report_times times = {ns, 0};
        name_outage(faults[i], name);
        if (saved_measure(reading.run, name) != NULL) {
            continue;
        }
        for (size_t k = i; k < n_items(list); k++) {
            name_outage(faults[k], other);
            if (strcmp(name, other) == 0) {
                ns[times.n++] =
                    (uint64_t)llround(number(faults[k], member) * 1e6);
            }
        }
        struct saved_measure *m =
            add_measure(name, SAVED_OUTAGE, (double)report_median(&times) / 1e6,
                        times.n > 1 ? (double)report_spread(&times) / 1e6 : -1);
        m->is_spread_reliable = times.n > 2;
    }
}

static void take_usage(const char *name, const char *member, double unit,
                       double spread)
{
    yajl_val leader = find(find(reading.root, "usage", yajl_t_object), "leader",
                           yajl_t_object);
    if (find(leader, member, yajl_t_number) != NULL) {
        add_measure(name, SAVED_USAGE, number(leader, member) / unit,
                    spread / unit);
    }
}

static void take_count(const char *name, yajl_val object, const char *member)
{
    if (find(object, member, yajl_t_number) != NULL) {
        add_measure(name, SAVED_COUNT, number(object, member), 0);
    }
}

/* Before 1.4, a report has this count only in the text of the checker. */
static void take_lost_writes(bool has_jobs)
{
    static const char name[] = "acknowledged writes lost";
    const char *text = need(reading.root, "verdict", yajl_t_string)->u.string;
    const char *at = strstr(text, name);
    if (find(reading.root, "writes_lost", yajl_t_any) != NULL) {
        take_count(name, reading.root, "writes_lost");
    } else if (at != NULL) {
        add_measure(name, SAVED_COUNT,
                    (double)strtoull(at + strlen(name), NULL, 10), 0);
    } else if (!has_jobs) {
        fail("its form is unknown: it has no valid member ", "verdict");
    }
}

static void take_check(void)
{
    static const char *const names[] = {
        [VERDICT_JOBS_LOST] = "jobs lost",
        [VERDICT_JOBS_TWICE] = "jobs delivered twice",
        [VERDICT_JOBS_INVENTED] = "jobs never pushed",
        [VERDICT_JOBS_TAKEN] = "jobs of unknown pops"};
    yajl_val outcomes = need(reading.root, "outcomes", yajl_t_object);
    yajl_val jobs = find(reading.root, "jobs", yajl_t_object);
    add_measure("failed requests", SAVED_COUNT,
                number(outcomes, "error") + number(outcomes, "unknown"), 0);
    take_count("evicted keys", reading.root, "evicted_keys");
    if (find(reading.root, "valid", yajl_t_any) == NULL) {
        reading.run->check = "not checked";
        return;
    }
    take_lost_writes(jobs != NULL);
    for (enum verdict_count i = VERDICT_JOBS_LOST; i <= VERDICT_JOBS_TAKEN;
         i++) {
        take_count(names[i], jobs, verdict_members[i]);
    }
    reading.run->check =
        find(reading.root, "undecided", yajl_t_true) != NULL   ? "undecided"
        : find(reading.root, "valid", yajl_t_true) == NULL     ? "FAILED"
        : find(reading.root, "failure", yajl_t_string) != NULL ? "incomplete"
                                                               : "passed";
}

static bool has_file(const char *folder, const char *name)
{
    char path[PATH_MAX + 32];
    (void)snprintf(path, sizeof path, "%s/%s", folder, name);
    return access(path, F_OK) == 0;
}

static bool is_file(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISREG(st.st_mode);
}

bool saved_is_byproduct(const char *path)
{
    static const char files[] =
        "compare.txt compare.svg compare.png report.txt chart.svg chart.png "
        "history.jsonl gateway.log gateway.pid";
    const char *name = strrchr(path, '/');
    name = name != NULL ? name + 1 : path;
    if (is_file(path)) {
        return has_part(files, name, " ");
    }
    bool is_node = strncmp(name, "node", 4) == 0 && has_file(path, "log");
    return !has_file(path, "report.json") &&
           (is_node || has_file(path, "compare.txt"));
}

void saved_read(struct saved *s, const char *folder)
{
    reading.suffix = is_file(folder) ? "" : "/report.json";
    reading.run = s;
    s->folder = text_escape(folder, strlen(folder));
    if (s->folder == NULL) {
        die("no memory for a report");
    }
    reading.root = parse_file(folder);
    bool has_writes = take_settings();
    take_load("requests per second", SAVED_RATE, "per_second");
    take_medians();
    take_load("p99 latency, ms", SAVED_TAIL, "p99_ms");
    take_outages(has_writes ? "write_outage_ms" : "read_outage_ms");
    take_usage("leader's processor, %", "cpu_percent", 1, 0);
    take_usage("leader's memory, MiB", "peak_memory_bytes", 1 << 20, 0);
    /* A node zeroes its log ahead, some MiB at a time. */
    take_usage("leader's writes, KiB/s", "written_bytes_per_second", 1 << 10,
               (4 << 20) / fmax(number(reading.root, "seconds"), 1));
    take_check();
    if (find(reading.root, "backlog_ms", yajl_t_any) != NULL) {
        add_measure("backlog in the latency, ms", SAVED_TAIL,
                    number(reading.root, "backlog_ms"), -1);
    }
    yajl_tree_free(reading.root);
}
