/* See options.h. */
#include "bench/cluster/options.h"

#include <getopt.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "util/value.h"

static const char help[] =
    "Measure a key/value cluster that speaks the Redis protocol, also while "
    "its\n"
    "nodes fail.\n"
    "\n"
    "usage: concordkv-bench --endpoints HOST:PORT,... [OPTION...]\n"
    "       concordkv-bench --cluster NAME [--fault FAULT]... [OPTION...]\n"
    "\n"
    "examples:\n"
    "  concordkv-bench --endpoints 127.0.0.1:7001 --connections 50\n"
    "  concordkv-bench --cluster local --fault kill:10 --rate 4000\n"
    "  concordkv-bench --cluster compose --fault pause@3 --fault partition@8\n"
    "\n"
    "target:\n"
    "  -e, --endpoints LIST   client addresses of running nodes\n"
    "  --cluster NAME         start a new cluster: local, compose, or the "
    "path\n"
    "                         of a fault driver\n"
    "  --leader-only          connect to the leader, not to all nodes\n"
    "\n"
    "load:\n"
    "  --rate N               start N requests per second; default: each as "
    "soon\n"
    "                         as the previous one is answered\n"
    "  --connections N        default 16\n"
    "  --pipeline N           requests in flight on each connection; default "
    "1\n"
    "  --mix LIST             shares of requests; default get=50,set=50; also\n"
    "                         cas, incr and del\n"
    "  --keys N               default 1000\n"
    "  --skew S               0: all keys equally often (default); up to "
    "0.99:\n"
    "                         exponent of a Zipf distribution\n"
    "  --value-bytes SIZE     default 100\n"
    "  --timeout TIME         give up a request after this; default 5s\n"
    "  --warm-up TIME         default 1s\n"
    "  --duration TIME        default 10s, or until the last fault has ended\n"
    "\n"
    "faults:\n"
    "  --fault NAME[:COUNT]   cause it COUNT times, all faults in random "
    "order\n"
    "  --fault NAME@TIME      cause it at this time\n"
    "                         kill, terminate, pause, partition, "
    "partition-in,\n"
    "                         partition-out, transfer, slow-sync, stall-sync,\n"
    "                         fail-sync, full-disk (all of the leader), and\n"
    "                         rolling-restart; none shows the stalls of the\n"
    "                         machine itself. stall-sync and full-disk need a\n"
    "                         longer --hold; see bench/README.md\n"
    "  --hold TIME            from the start of a fault to its repair; default "
    "1s\n"
    "  --gap TIME             from the recovery to the next fault; default 1s\n"
    "  --seed N               of the order of faults and of the requests\n"
    "\n"
    "results:\n"
    "  --out DIR              write report.json, history.jsonl, chart.svg and\n"
    "                         chart.png; with --cluster, the default is\n"
    "                         " BENCH_RESULTS "\n"
    "  --json                 print the report as JSON\n"
    "\n"
    "Exit codes: 1 if the history is not linearizable, 2 if the run failed.\n";

enum { /* options without a letter */
       CLUSTER = 256,
       LEADER_ONLY,
       RATE,
       CONNECTIONS,
       PIPELINE,
       MIX,
       KEYS,
       SKEW,
       VALUE_BYTES,
       TIMEOUT,
       WARM_UP,
       DURATION,
       FAULT,
       HOLD,
       GAP,
       SEED,
       OUT,
       JSON
};

static const struct option table[] = {
    {"endpoints", required_argument, NULL, 'e'},
    {"help", no_argument, NULL, 'h'},
    {"cluster", required_argument, NULL, CLUSTER},
    {"leader-only", no_argument, NULL, LEADER_ONLY},
    {"rate", required_argument, NULL, RATE},
    {"connections", required_argument, NULL, CONNECTIONS},
    {"pipeline", required_argument, NULL, PIPELINE},
    {"mix", required_argument, NULL, MIX},
    {"keys", required_argument, NULL, KEYS},
    {"skew", required_argument, NULL, SKEW},
    {"value-bytes", required_argument, NULL, VALUE_BYTES},
    {"timeout", required_argument, NULL, TIMEOUT},
    {"warm-up", required_argument, NULL, WARM_UP},
    {"duration", required_argument, NULL, DURATION},
    {"fault", required_argument, NULL, FAULT},
    {"hold", required_argument, NULL, HOLD},
    {"gap", required_argument, NULL, GAP},
    {"seed", required_argument, NULL, SEED},
    {"out", required_argument, NULL, OUT},
    {"json", no_argument, NULL, JSON},
    {NULL, 0, NULL, 0}};

static const char *current = ""; /* the name of the option being parsed */

static uint64_t quantity(struct bytes text, enum value_kind kind, uint64_t min,
                         uint64_t max)
{
    struct err_info info;
    uint64_t n = 0;
    if (value_parse(text, kind, min, max, &n, &info) != 0) {
        die("--%s: %s", current, info.message);
    }
    return n;
}

static uint64_t count(const char *text, uint64_t min, uint64_t max)
{
    return quantity(bytes_of(text), VALUE_NUMBER, min, max);
}

static uint64_t duration(const char *text)
{
    return quantity(bytes_of(text), VALUE_TIME, 0, VALUE_TIME_MAX) * NS_PER_MS;
}

static void parse_mix(unsigned *mix, const char *value)
{
    struct bytes rest = bytes_of(value), share, name;
    memset(mix, 0, OP_KINDS * sizeof *mix);
    while (value_next(&rest, ',', &share)) {
        int kind = 0;
        if (!value_next(&share, '=', &name)) {
            continue;
        }
        while (kind < OP_KINDS &&
               value_choose(name, op_names[kind], NULL, NULL) < 0) {
            kind++;
        }
        if (share.size == 0 || kind == OP_KINDS) {
            die("--mix takes a list such as get=80,set=10,cas=5,incr=5");
        }
        mix[kind] = (unsigned)quantity(share, VALUE_NUMBER, 0, 1000);
    }
}

static void add_fault(struct options *o, const char *text)
{
    size_t used = strlen(o->fault_names);
    (void)snprintf(o->fault_names + used, sizeof o->fault_names - used, "%.*s ",
                   (int)strcspn(text, ":@"), text);
    faults_add(text);
}

static void parse_load_option(struct load_options *l, int option, char *value)
{
    char *end;
    switch (option) {
    case LEADER_ONLY:
        l->leader_only = true;
        break;
    case RATE:
        l->rate = (double)count(value, 1, 10000000);
        break;
    case CONNECTIONS:
        l->n_connections = (unsigned)count(value, 1, LOAD_CONNECTIONS_MAX);
        break;
    case PIPELINE:
        l->pipeline = (unsigned)count(value, 1, LOAD_PIPELINE_MAX);
        break;
    case MIX:
        parse_mix(l->mix, value);
        break;
    case KEYS:
        l->n_keys = (uint32_t)count(value, 1, 5000000);
        break;
    case SKEW:
        l->skew = strtod(value, &end);
        if (end == value || value_trim(bytes_of(end)).size > 0) {
            die("--skew takes a number such as 0.9");
        }
        break;
    case VALUE_BYTES:
        l->value_bytes =
            quantity(bytes_of(value), VALUE_SIZE, 0, LOAD_VALUE_MAX);
        break;
    case TIMEOUT:
        l->timeout_ns = duration(value);
        break;
    default:
        die("see concordkv-bench --help");
    }
}

static void parse_option(struct options *o, int option, char *value)
{
    struct err_info info;
    switch (option) {
    case 'h':
        fputs(help, stdout);
        exit(0);
    case 'e':
        if (endpoint_list_parse(&o->nodes, value, &info) != 0) {
            die("--endpoints: %s", info.message);
        }
        break;
    case CLUSTER:
        o->cluster = value;
        break;
    case WARM_UP:
        o->warm_up_ns = duration(value);
        break;
    case DURATION:
        o->duration_ns = duration(value);
        break;
    case FAULT:
        add_fault(o, value);
        break;
    case HOLD:
        o->faults.hold_ns = duration(value);
        break;
    case GAP:
        o->faults.gap_ns = duration(value);
        break;
    case SEED:
        o->load.seed = count(value, 0, UINT64_MAX);
        break;
    case OUT:
        o->out = value;
        break;
    case JSON:
        o->is_json = true;
        break;
    default:
        parse_load_option(&o->load, option, value);
    }
}

static void check(const struct options *o)
{
    unsigned sum = 0;
    for (int i = 0; i < OP_KINDS; i++) {
        sum += o->load.mix[i];
    }
    if ((o->cluster != NULL) == (o->nodes.n_items > 0)) {
        die("give either --endpoints or --cluster; see --help");
    }
    if (o->cluster == NULL && faults_count() > 0) {
        die("--fault needs --cluster");
    }
    if (sum == 0) {
        die("--mix has no requests");
    }
    if (o->load.n_connections * o->load.pipeline > LOAD_CLIENTS_MAX) {
        die("connections times pipeline must not exceed %d", LOAD_CLIENTS_MAX);
    }
    if (!(o->load.skew >= 0 && o->load.skew <= 0.99)) {
        die("--skew must be from 0 to 0.99");
    }
}

void options_parse(struct options *o, int argc, char **argv)
{
    int option, row = 0;
    char shown[80];
    memset(o, 0, sizeof *o);
    o->load.n_connections = 16;
    o->load.pipeline = 1;
    o->load.mix[OP_GET] = o->load.mix[OP_SET] = 50;
    o->load.n_keys = 1000;
    o->load.value_bytes = 100;
    o->load.timeout_ns = 5 * NS_PER_S;
    o->load.seed = (uint64_t)time(NULL);
    o->faults.hold_ns = o->faults.gap_ns = o->warm_up_ns = NS_PER_S;
    opterr = 0; /* its messages would repeat a password */
    while ((option = getopt_long(argc, argv, "e:h", table, &row)) != -1) {
        if (option == '?') {
            const char *word = argv[optind - 1];
            char letter[] = {'-', (char)optopt, '\0'};
            word = optopt > 0 && optopt < CLUSTER ? letter : word;
            die("option '%s' is unknown, or its value is missing or "
                "unexpected; see --help",
                err_escape(shown, sizeof shown, word, strcspn(word, "=")));
        }
        current = table[row].name;
        parse_option(o, option, optarg);
    }
    if (optind < argc) {
        die("'%s' is no option; see --help",
            err_escape(shown, sizeof shown, argv[optind],
                       strlen(argv[optind])));
    }
    check(o);
    o->faults.seed = o->load.seed;
    if (o->out == NULL && o->cluster != NULL) {
        o->out = BENCH_RESULTS;
    }
    if (o->duration_ns == 0 && faults_count() == 0) {
        o->duration_ns = 10 * NS_PER_S;
    }
}
