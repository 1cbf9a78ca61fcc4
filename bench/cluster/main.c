/* concordkv-bench: load on a cluster, faults while it runs, and a report. See
 * bench/README.md. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "bench/cluster/driver.h"
#include "bench/cluster/live.h"
#include "bench/cluster/monitor.h"
#include "bench/cluster/options.h"
#include "bench/cluster/report.h"
#include "cli/output/clock.h"

static struct options options;
static struct history history;
static struct report report; /* large */
static bool uses_monitor;

/* One iteration of the event loop. */
static void step(void)
{
    uint64_t now = now_ns(), next = load_step(now);
    if (uses_monitor) {
        uint64_t at = monitor_step(now);
        next = at < next ? at : next;
        if (monitor_leader() >= 0) {
            load_set_leader((unsigned)monitor_leader());
        }
    }
    live_step(&history, now);
    if (clock_interrupted()) {
        live_end();
        die("interrupted");
    }
    loop_wait(next);
}

/* Write or read all keys. */
static void run_phase(enum load_phase phase)
{
    uint64_t limit = now_ns() + options.load.timeout_ns + 60 * NS_PER_S;
    load_begin(phase);
    while (!load_is_done()) {
        if (now_ns() > limit) {
            die("the nodes do not answer");
        }
        step();
    }
}

static void run_load(void)
{
    uint64_t end = now_ns() + options.warm_up_ns, quiet_from = 0;
    load_begin(LOAD_MIX);
    while (now_ns() < end) {
        step();
    }
    report.begin = now_ns();
    end = options.duration_ns > 0 ? report.begin + options.duration_ns : NEVER;
    faults_begin(&options.faults, (unsigned)options.nodes.n_items);
    while (now_ns() < end &&
           history.n_ops < HISTORY_OPS_MAX - LOAD_CLIENTS_MAX) {
        faults_step(now_ns());
        step();
        if (faults_count() > 0 && faults_are_done() && quiet_from == 0) {
            quiet_from = now_ns();
            end = end == NEVER ? quiet_from + options.faults.gap_ns : end;
        }
    }
    report.end = now_ns();
    if (!faults_are_done()) {
        die("the run ended before the last fault; give more --duration");
    }
}

/* ---- results -------------------------------------------------------------*/

static FILE *create(const char *name, char path[4096])
{
    FILE *f;
    (void)snprintf(path, 4096, "%s/%s", options.out, name);
    f = fopen(path, "w");
    if (f == NULL) {
        die("cannot create %s: %s", path, strerror(errno));
    }
    return f;
}

static void finish(FILE *f, const char *path)
{
    if (ferror(f) != 0 || fclose(f) != 0) {
        die("cannot write %s: %s", path, strerror(errno));
    }
}

static void write_history(char path[4096])
{
    FILE *f = create("history.jsonl", path);
    for (size_t i = 0; i < history.n_ops; i++) {
        history_print(f, history_at(&history, i));
    }
    for (unsigned i = 0; i < faults_count(); i++) {
        fault_print(f, faults_at(i));
    }
    finish(f, path);
}

/* Run concordkv-check, which was built with this program. */
static void check_history(void)
{
    size_t n;
    int status;
    FILE *f;
    report.is_valid = true;
    if (access(BENCH_CHECKER, X_OK) != 0) {
        (void)fprintf(stderr, "not checked: %s is missing\n", BENCH_CHECKER);
        return;
    }
    fflush(stdout);
    f = popen("'" BENCH_CHECKER "' \"$BENCH_DIR/history.jsonl\" 2>&1", "r");
    if (f == NULL) {
        die("cannot run %s: %s", BENCH_CHECKER, strerror(errno));
    }
    n = fread(report.verdict, 1, sizeof report.verdict - 1, f);
    report.verdict[n] = '\0';
    status = pclose(f);
    report.is_valid = status == 0;
}

static void draw_chart(void)
{
    char path[4096];
    FILE *f = create("chart.svg", path);
    report_draw(&report, &history, f);
    finish(f, path);
    if (system("rsvg-convert -z 2 -b white \"$BENCH_DIR/chart.svg\" "
               "-o \"$BENCH_DIR/chart.png\"") != 0) {
        (void)fputs("chart.png needs rsvg-convert (package librsvg2-bin)\n",
                    stderr);
    }
}

static void write_results(void)
{
    char path[4096];
    FILE *f;
    setenv("BENCH_DIR", options.out, 1); /* so that no path needs quoting */
    write_history(path);
    check_history();
    draw_chart();
    f = create("report.json", path);
    report_print_json(&report, f);
    finish(f, path);
}

/* ---- start ---------------------------------------------------------------*/

/* Start the cluster. */
static void start_cluster(void)
{
    struct err_info info;
    const char *addresses;
    setenv("BENCH_BIN", BENCH_BIN, 1);
    setenv("BENCH_DIR", options.out, 1);
    setenv("BENCH_FAULTS", options.fault_names, 1);
    addresses = driver_up();
    if (endpoint_list_parse(&options.nodes, addresses, &info) != 0) {
        die("the driver printed invalid endpoints: %s", info.message);
    }
}

/* Connections need to know the leader. */
static void find_leader(void)
{
    uint64_t limit = now_ns() + 30 * NS_PER_S;
    while (monitor_leader() < 0) {
        if (now_ns() > limit) {
            die("no node leads: none answers ROLE with \"master\"");
        }
        loop_wait(monitor_step(now_ns()));
    }
    load_set_leader((unsigned)monitor_leader());
}

int main(int argc, char **argv)
{
    options_parse(&options, argc, argv);
    if (options.cluster != NULL) {
        driver_open(options.cluster);
        driver_enter(argv);
    }
    clock_catch_signals();
    loop_open();
    if (options.out != NULL && mkdir(options.out, 0755) != 0 &&
        errno != EEXIST) {
        die("cannot create %s: %s", options.out, strerror(errno));
    }
    if (options.cluster != NULL) {
        start_cluster();
    } else {
        char prefix[16];
        (void)snprintf(prefix, sizeof prefix, "%" PRIx64 ":",
                       now_ns() / NS_PER_MS % 0x1000000);
        key_set_prefix(prefix);
    }
    uses_monitor = faults_count() > 0 || options.load.leader_only;
    if (uses_monitor) {
        monitor_open(&options.nodes);
        find_leader();
    }
    load_open(&options.load, &options.nodes, &history);
    run_phase(LOAD_FILL);
    run_load();
    run_phase(LOAD_STOP);
    if (options.out != NULL) {
        run_phase(LOAD_READ_ALL);
    }
    live_end();
    driver_down();
    report_compute(&report, &history);
    if (options.out != NULL) {
        write_results();
    }
    (options.is_json ? report_print_json : report_print_table)(&report, stdout);
    if (options.out != NULL && !options.is_json) {
        printf("\nchart, report, history: %s\n", options.out);
    }
    return options.out != NULL && !report.is_valid;
}
