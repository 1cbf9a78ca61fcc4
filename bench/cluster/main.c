/* concordkv-bench: load on a cluster, faults while it runs, and a report. See
 * docs/MEASURING.md. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "bench/cluster/changes.h"
#include "bench/cluster/compare.h"
#include "bench/cluster/driver.h"
#include "bench/cluster/link.h"
#include "bench/cluster/live.h"
#include "bench/cluster/paths.h"
#include "bench/cluster/results.h"
#include "bench/cluster/target.h"
#include "bench/cluster/variables.h"
#include "cli/output/clock.h"
#include "util/number.h"
#include "util/password.h"

enum { EXIT_WRONG = 1, EXIT_FAILED, EXIT_REFUSED };

static struct run_options options;
static struct history history;
static struct report report; /* large */
static struct storage storage;
static bool has_storage;    /* the nodes report it */
static const char *failure; /* of a run that still has a report */
static bool has_keys;       /* in a cluster that stays */

/* One iteration of the event loop. Returns false after a signal. */
static bool step(void)
{
    uint64_t now = now_ns(), next = load_step(now), at = monitor_step(now);
    if (monitor_leader() >= 0) {
        load_set_leader((unsigned)monitor_leader());
    }
    live_step(&history, now);
    if (clock_interrupted()) {
        return false;
    }
    loop_wait(at < next ? at : next);
    return true;
}

/* Returns false if no request succeeds for a long time, or after a signal. */
static bool run_phase(enum load_phase phase)
{
    uint64_t begin = now_ns();
    load_begin(phase);
    while (!load_is_done()) {
        uint64_t last = load_succeeded_at();
        if (!step() || now_ns() > (last > begin ? last : begin) +
                                      options.load.timeout_ns + 15 * NS_PER_S) {
            return false;
        }
    }
    return true;
}

/* Writes that are in flight must end before their keys are deleted. */
static void abandon(const char *why)
{
    (void)clock_take_interrupt();
    run_phase(LOAD_STOP);
    die("%s", why);
}

/* A user who limits the load expects no burst in a cluster that is in use. */
static void announce_setup(void)
{
    const struct load_options *o = &options.load;
    double rate = o->pause_ns > 0 ? 1e9 * o->n_connections / (double)o->pause_ns
                                  : o->rate;
    if (o->setup_rate > 0 && o->n_keys + o->n_idle_keys > 0) {
        live_note("writing %" PRIu32 " keys first, in about %" PRIu32 " s",
                  o->n_keys + o->n_idle_keys,
                  (o->n_keys + o->n_idle_keys) / o->setup_rate + 1);
    } else if (options.cluster == NULL && rate > 0 && o->n_keys > rate) {
        live_note("warning: %" PRIu32 " keys are written first%s, as fast as "
                  "the cluster answers; --setup-rate limits that",
                  o->n_keys, options.out != NULL ? " and read last" : "");
    }
}

static void exit_if_refused(void)
{
    if (load_succeeded_at() == 0 && load_first_error() != NULL &&
        load_has_writes(&options.load)) {
        live_note("concordkv-bench: every write was refused: %s",
                  load_first_error());
        exit(EXIT_REFUSED);
    }
}

static void fill_and_warm_up(void)
{
    bool is_filled = run_phase(LOAD_FILL);
    uint64_t end = now_ns() + options.warm_up_ns;
    exit_if_refused();
    if (load_is_full()) {
        live_note("concordkv-bench: the keys do not fit into the memory of the "
                  "cluster; lower --keys or --value-bytes");
        exit(EXIT_REFUSED);
    }
    if (is_filled) {
        load_begin(LOAD_MIX);
        while (now_ns() < end && step()) {
        }
        exit_if_refused(); /* a load of only jobs has filled nothing */
    }
    if (!is_filled || clock_interrupted()) {
        abandon(clock_interrupted() ? "interrupted"
                                    : "the nodes do not accept the writes");
    }
}

/* Without --rate, only the run shows that its --duration is too long. */
static void warn_of_early_end(uint64_t n_measured)
{
    static bool has_warned;
    if (has_warned || options.rate > 0 || n_measured == 0) {
        return;
    }
    double ns = (double)(now_ns() - report.begin);
    double full_ns = ns * HISTORY_MEASURED_MAX / (double)n_measured;
    if (ns > (double)NS_PER_S && full_ns < (double)options.duration_ns) {
        has_warned = true;
        live_note("warning: a run holds at most 20 million requests, so this "
                  "one will fail after about %.0f s; lower --duration, or give "
                  "--rate",
                  full_ns / (double)NS_PER_S);
    }
}

static void measure(void)
{
    bool is_observing = options.cluster == NULL;
    bool has_end = options.duration_ns > 0 || options.until_stopped;
    uint64_t n_before = history.n_ops;
    /* Space for the requests in flight, the last reads and the empty pops. */
    uint64_t n_reserved =
        2 * (uint64_t)LOAD_CLIENTS_MAX + load_count_keys(&options.load);
    report.begin = report.usage.from = now_ns();
    report.usage.to = NEVER;
    uint64_t end =
        options.duration_ns > 0 ? report.begin + options.duration_ns : NEVER;
    if (is_observing && (!options.is_json || options.until_stopped)) {
        live_note("measuring%s, with keys under %s",
                  options.until_stopped ? " until stopped" : "",
                  key_get_prefix());
    }
    monitor_set_storage(has_storage ? &storage : NULL);
    faults_begin(&options.faults, (unsigned)options.nodes.n_items);
    changes_begin(report.begin, options.cause_file);
    while (now_ns() < end && failure == NULL && step()) {
        if (is_observing) {
            changes_step(now_ns());
        }
        failure = faults_step(now_ns());
        warn_of_early_end(history.n_ops - n_before);
        if (!has_end && faults_are_done()) {
            has_end = true;
            end = now_ns() + options.faults.gap_ns;
        }
        if (failure == NULL &&
            (history.n_ops - n_before > HISTORY_MEASURED_MAX ||
             history.n_ops + load_count_queued() + n_reserved >
                 HISTORY_OPS_MAX)) {
            failure =
                "the run ended early, because its history is full (at most 20 "
                "million requests); a lower --rate makes it last longer";
            live_note("the history is full, so the run ends");
        }
    }
    report.end = report.usage.to = now_ns();
    monitor_set_storage(NULL);
    if (clock_take_interrupt() != 0 && !options.until_stopped) {
        failure = "interrupted";
        if (!is_observing) {
            die("%s", failure); /* the signal may have reached the nodes too */
        }
    }
    if (failure == NULL && !faults_are_done()) {
        failure = "the run ended before the last fault; give more --duration";
    }
    if (is_observing) {
        changes_end(report.end);
    }
    const char *why = faults_end(report.end);
    failure = failure != NULL ? failure : why;
}

/* ---- start and end -------------------------------------------------------*/

static void set_number(const char *variable, unsigned value)
{
    char text[16] = "";
    if (value != 0) {
        (void)snprintf(text, sizeof text, "%u", value);
    }
    setenv(variable, text, 1);
}

static void start_cluster(char **argv)
{
    struct err_info info;
    setenv("BENCH_BIN", paths_programs(), 1);
    setenv("BENCH_CLUSTER", options.cluster, 1);
    setenv("BENCH_DIR", options.out, 1);
    setenv("BENCH_FAULTS", options.fault_names, 1);
    set_number("BENCH_NODES", options.n_nodes);
    set_number("BENCH_CLIENT_PORT", options.port);
    set_number("BENCH_PEER_PORT", options.peer_port);
    driver_open(options.cluster);
    driver_enter(argv);
    variables_warn(options.cluster);
    options_load_credentials(&options);
    results_open(options.out);
    results_lock();
    if (endpoint_list_parse(&options.nodes, driver_up(), &info) != 0) {
        die("the driver printed invalid endpoints: %s", info.message);
    }
    if (options.load.has_gateway) {
        driver_start("gateway", NULL, 0);
        if (endpoint_list_parse(&options.gateway, driver_wait(), &info) != 0) {
            die("the driver printed no address of a gateway: %s", info.message);
        }
    }
}

/* The random part separates a run from other runs and from the user's keys. */
static void choose_prefix(void)
{
    char prefix[KEY_PREFIX_MAX + 16];
    uint32_t random;
    if (getrandom(&random, sizeof random, 0) != sizeof random) {
        die("cannot get a random number: %s", strerror(errno));
    }
    (void)snprintf(prefix, sizeof prefix, "%s%08" PRIx32 ":", options.prefix,
                   random);
    key_set_prefix(prefix);
}

static void start_monitor(struct monitor_servers servers)
{
    enum monitor_question question = servers.question;
    uint64_t limit = now_ns() + 30 * NS_PER_S;
    bool needs_leader = faults_count() > 0 || options.load.leader_only;
    bool is_observing = options.cluster == NULL;
    if (!needs_leader && !has_storage && (!is_observing || options.no_watch)) {
        return;
    }
    if (question == MONITOR_NOTHING && !needs_leader) {
        live_note("warning: changes of leader are not reported, because the "
                  "nodes refuse INFO and ROLE");
        return;
    }
    if (question == MONITOR_NOTHING) {
        die("cannot find the leader: the nodes refuse INFO and ROLE");
    }
    report.is_watched = is_observing;
    monitor_open((unsigned)options.nodes.n_items, servers,
                 is_observing ? question : MONITOR_ROLE, &report.usage);
    if (options.load.has_gateway && has_storage) {
        monitor_add_gateway();
    }
    while (needs_leader &&
           (options.load.leader_only ? monitor_leader() < 0
                                     : !monitor_has_leader(now_ns()))) {
        if (now_ns() > limit || clock_interrupted()) {
            die("none of the endpoints leads");
        }
        loop_wait(monitor_step(now_ns()));
    }
    load_set_leader(monitor_leader() >= 0 ? (unsigned)monitor_leader() : 0);
}

static void ask_setup(enum setup_time time, enum monitor_question question)
{
    report.setup.n_nodes = options.nodes.n_items;
    if (question != MONITOR_NOTHING) {
        target_ask_setup(&options, &report.setup, time, &report.usage);
    }
}

/* Returns whether each list was found empty. */
static bool drain(void)
{
    unsigned rate = options.load.setup_rate;
    if (load_count_queued() > (rate > 0 ? number_min(rate, 10000) : 10000)) {
        live_note("draining about %" PRIu64 " jobs", load_count_queued());
    }
    if (!run_phase(LOAD_DRAIN) && clock_take_interrupt() != 0) {
        if (options.cluster != NULL) {
            die("interrupted"); /* the signal may have reached the nodes too */
        }
        /* A pop that is abandoned would fail the exact check. */
        run_phase(LOAD_STOP);
    }
    load_abandon();
    return load_is_drained();
}

/* Without these reads, the loss of a last write or job would go unnoticed. */
static void read_back(void)
{
    const char *problem = NULL;
    if (!run_phase(LOAD_READ_ALL)) {
        problem = "the keys could not be read at the end, so the verdict may "
                  "miss lost writes";
    } else if (load_has_jobs(&options.load) && !drain()) {
        problem = "the lists could not be drained at the end, so the verdict "
                  "may miss lost jobs";
    }
    failure = failure != NULL ? failure : problem;
}

/* A terminal that closes can send several SIGHUP. Together they count as one
 * SIGTERM, because a second signal would leave the keys. */
static void hang_up(int number)
{
    (void)signal(number, SIG_IGN);
    if (!clock_interrupted()) {
        (void)raise(SIGTERM);
    }
}

static void delete_keys(void)
{
    (void)signal(SIGHUP, SIG_IGN);
    if (has_keys && load_has_abandoned_writes() &&
        !monitor_is_healthy(now_ns())) {
        live_note(
            "warning: a node that did not answer may still write keys %s*; "
            "delete them when it is back",
            key_get_prefix());
        failure = failure != NULL ? failure : "keys of the run may be left";
    }
    if (has_keys && load_may_have_written() &&
        !target_delete_keys(&options, monitor_leader())) {
        failure = failure != NULL ? failure : "the keys of the run are left";
    }
    has_keys = false;
}

static int conclude(void)
{
    const char *chart = NULL;
    report.options = &options;
    report.storage = &storage;
    report.wanted_rate = options.load.rate;
    report_compute(&report, &history);
    report.has_retries = options.load.retry != LOAD_RETRY_NONE;
    report.must_be_exact = report.has_retries || options.load.has_gateway;
    report.n_retries = load_count_retries();
    if (failure == NULL && report.all.latency.n == 0 && report.n_refused == 0) {
        failure = "no request succeeded";
    }
    report.failure = failure;
    if (options.out != NULL) {
        chart = results_write(&report, &history);
        failure = report.failure;
    }
    bool has_passed = report.verdict.text[0] == '\0' || report.is_valid;
    if (options.is_json) {
        report_print_json(&report, stdout);
        setup_warn(&report.setup, stderr);
        report_print_backlog(&report, stderr);
    } else if (options.is_summary && has_passed) {
        report_print_summary(&report, stdout);
    } else {
        report_print_table(&report, stdout);
    }
    if (chart != NULL && !options.is_json) {
        printf("\nchart: %s/%s\nreport, history: %s\n", results_folder(), chart,
               results_folder());
    }
    if (fflush(stdout) != 0) {
        failure = "cannot write the report to the standard output";
    }
    if (report.n_refused > 0) {
        live_note("concordkv-bench: %" PRIu64 " requests were refused or timed "
                  "out apart from any fault",
                  report.n_refused);
    }
    if (failure != NULL) {
        live_note("concordkv-bench: %s", failure);
    }
    return !has_passed && (!report.is_undecided || failure == NULL) ? EXIT_WRONG
           : failure != NULL      ? EXIT_FAILED
           : report.n_refused > 0 ? EXIT_REFUSED
                                  : 0;
}

int main(int argc, char **argv)
{
    argv = password_hide_arguments(argc, argv);
    options_parse(&options, argc, argv);
    if (options.compared != NULL) {
        compare_runs(options.compared, options.n_compared, options.out);
        return 0;
    }
    clock_catch_signals();
    loop_open();
    if (options.cluster != NULL) {
        start_cluster(argv);
    } else {
        options_load_credentials(&options);
        if (options.out != NULL) {
            results_open(options.out);
        }
    }
    if (options.prefix != NULL) {
        choose_prefix();
    }
    link_setup(&options.nodes, &options.gateway.items[0],
               options.is_gateway_plain, options.db);
    struct monitor_servers servers = target_greet(&options);
    enum monitor_question question = servers.question;
    if (options.out != NULL) {
        results_warn_of_replacing();
    }
    has_storage = question == MONITOR_INFO && !options.no_watch;
    ask_setup(SETUP_START, question);
    start_monitor(servers);
    has_keys = options.load.stops_when_full = options.cluster == NULL;
    if (signal(SIGHUP, SIG_IGN) != SIG_IGN) { /* nohup ignores it */
        (void)signal(SIGHUP, hang_up);
    }
    (void)atexit(delete_keys); /* if the run ends early */
    load_open(&options.load,
              options.load.has_gateway ? &options.gateway : &options.nodes,
              &history);
    announce_setup();
    fill_and_warm_up();
    measure();
    if (!run_phase(LOAD_STOP)) {
        abandon("interrupted"); /* the history lacks the writes in flight */
    }
    if (options.out != NULL) {
        read_back();
    }
    live_end();
    delete_keys();
    ask_setup(SETUP_END, question);
    driver_down();
    return conclude();
}
