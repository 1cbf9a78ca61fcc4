/* See options.h. */
#include "bench/cluster/options.h"

#include <getopt.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "bench/cluster/paths.h"
#include "cli/cluster/credentials.h"
#include "util/value.h"

/* clang-format off */
static const char help_target[] =
    "Measure a key/value cluster that speaks the Redis protocol, also while its\n"
    "nodes fail.\n"
    "\n"
    "usage: concordkv-bench --cluster NAME [--fault FAULT]... [OPTION...]\n"
    "       concordkv-bench --endpoints HOST:PORT,... [OPTION...]\n"
    "\n"
    "examples:\n"
    "  concordkv-bench --cluster local --fault kill:10 --rate 4000\n"
    "  concordkv-bench --cluster compose --fault pause@3 --fault partition@8\n"
    "  concordkv-bench -e 127.0.0.1:7001 --connections 50\n"
    "  concordkv-bench -e 127.0.0.1:7001 --rate 1000 --fault transfer:5 --out results\n"
    "  concordkv-bench -e 127.0.0.1:7001 --rate 1000 --until-stopped --out results\n"
    "\n"
    "a new cluster, which is deleted after the run:\n"
    "  --cluster NAME         local, compose, or the path of a fault driver\n"
    "  --port N               client port of node 1 on 127.0.0.1; the others follow\n"
    "  --peer-port N          likewise, for local; default: --port plus 100\n"
    "\n"
    "a running cluster; each change of its leader is reported:\n"
    "  -e, --endpoints LIST   client addresses or redis:// URLs of its nodes;\n"
    "                         default: CONCORDKV_ENDPOINTS\n"
    "  --prefix TEXT          keys begin with this and a random number, and are\n"
    "                         deleted after the run; default bench:\n"
    "  --db N                 database; default 0\n"
    "  --no-watch             do not ask the nodes for their leader\n"
    "  --cause-file FILE      name the next change of leader by the word that you\n"
    "                         write into FILE before a fault, such as kill\n"
    "\n"
    "login and TLS, with the variables of concordctl as defaults:\n"
    "  --user NAME            CONCORDKV_USER\n"
    "  --password-file FILE   CONCORDKV_PASSWORD_FILE, or CONCORDKV_PASSWORD\n"
    "  --tls                  use TLS; without --cacert, trust the machine's CAs\n"
    "  --cacert FILE          use TLS and trust these CAs; CONCORDKV_CACERT\n"
    "  --cert FILE            use TLS with this client certificate; CONCORDKV_CERT\n"
    "  --key FILE             key of --cert; CONCORDKV_KEY\n"
    "  --tls-name NAME        use TLS and expect this name in the certificates;\n"
    "                         CONCORDKV_TLS_NAME\n"
    "\n";
static const char help_run[] =
    "load:\n"
    "  --rate N               start N requests per second; default: each as soon\n"
    "                         as the previous one is answered\n"
    "  --connections N        default 16\n"
    "  --leader-only          connect to the leader, not to all nodes\n"
    "  --gateway HOST:PORT    send the load through this concordkv-gateway; with\n"
    "                         --cluster, 'new' starts one. The check then allows\n"
    "                         no unknown outcome\n"
    "  --pipeline N           requests in flight on each connection; default 1\n"
    "  --mix LIST             shares of requests; default get=50,set=50; also\n"
    "                         cas, incr and del\n"
    "  --keys N               default 1000\n"
    "  --skew S               0: all keys equally often (default); up to 0.99:\n"
    "                         exponent of a Zipf distribution\n"
    "  --value-bytes SIZE     default 100\n"
    "  --timeout TIME         give up a request after this; default 5s\n"
    "  --retry once|plain     repeat an unanswered request on the next node, for\n"
    "                         up to 15 s; writes with ONCE, or without it. The\n"
    "                         check then allows no unknown outcome\n"
    "  --warm-up TIME         default 1s\n"
    "  --duration TIME        default 10s, or until the last fault has ended\n"
    "  --until-stopped        measure a running cluster until Ctrl-C or SIGTERM\n"
    "\n"
    "faults; a running cluster takes only transfer and none:\n"
    "  --fault NAME[:COUNT]   cause it COUNT times, all faults in random order\n"
    "  --fault NAME@TIME      cause it at this time\n"
    "                         kill, terminate, pause, partition, partition-in,\n"
    "                         partition-out, transfer, slow-sync, stall-sync,\n"
    "                         fail-sync, full-disk, unplug, drop-replies,\n"
    "                         replace (all of the leader), and rolling-restart;\n"
    "                         none shows the stalls of the machine itself.\n"
    "                         stall-sync and full-disk need a longer --hold\n"
    "  --hold TIME            from the start of a fault to its repair; default 1s\n"
    "  --gap TIME             from the recovery to the next fault; default 1s\n"
    "  --seed N               of the order of faults and of the requests\n"
    "\n"
    "results:\n"
    "  --out DIR              check the history, and write it, report.json and\n"
    "                         chart.svg; also chart.png if rsvg-convert is\n"
    "                         installed. With --cluster, default bench-results\n"
    "  --json                 print the report as JSON\n"
    "  --version              print the version\n"
    "\n"
    "exit codes:\n"
    "  1  the history is not linearizable, or with --retry or --gateway not exact\n"
    "  2  the run failed, was interrupted, or may have left keys behind\n"
    "  3  requests were refused or timed out apart from any fault\n";
/* clang-format on */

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
       RETRY,
       WARM_UP,
       DURATION,
       FAULT,
       HOLD,
       GAP,
       SEED,
       OUT,
       JSON,
       VERSION,
       UNTIL_STOPPED,
       /* parse_target_option */
       PORT,
       PEER_PORT,
       GATEWAY,
       PREFIX,
       DB,
       NO_WATCH,
       CAUSE_FILE,
       USER,
       PASSWORD_FILE,
       TLS,
       TLS_NAME,
       CACERT,
       CERT,
       KEY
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
    {"retry", required_argument, NULL, RETRY},
    {"warm-up", required_argument, NULL, WARM_UP},
    {"duration", required_argument, NULL, DURATION},
    {"fault", required_argument, NULL, FAULT},
    {"hold", required_argument, NULL, HOLD},
    {"gap", required_argument, NULL, GAP},
    {"seed", required_argument, NULL, SEED},
    {"out", required_argument, NULL, OUT},
    {"json", no_argument, NULL, JSON},
    {"version", no_argument, NULL, VERSION},
    {"until-stopped", no_argument, NULL, UNTIL_STOPPED},
    {"port", required_argument, NULL, PORT},
    {"peer-port", required_argument, NULL, PEER_PORT},
    {"gateway", required_argument, NULL, GATEWAY},
    {"prefix", required_argument, NULL, PREFIX},
    {"db", required_argument, NULL, DB},
    {"no-watch", no_argument, NULL, NO_WATCH},
    {"cause-file", required_argument, NULL, CAUSE_FILE},
    {"user", required_argument, NULL, USER},
    {"password-file", required_argument, NULL, PASSWORD_FILE},
    {"tls", no_argument, NULL, TLS},
    {"tls-name", required_argument, NULL, TLS_NAME},
    {"cacert", required_argument, NULL, CACERT},
    {"cert", required_argument, NULL, CERT},
    {"key", required_argument, NULL, KEY},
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

static enum load_retry parse_retry(const char *value)
{
    if (value_choose(bytes_of(value), "once", NULL, NULL) >= 0) {
        return LOAD_RETRY_ONCE;
    }
    if (value_choose(bytes_of(value), "plain", NULL, NULL) < 0) {
        die("--retry takes once or plain");
    }
    return LOAD_RETRY_PLAIN;
}

static void add_fault(struct run_options *o, const char *text)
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
    case RETRY:
        l->retry = parse_retry(value);
        break;
    default:
        die("see concordkv-bench --help");
    }
}

static void parse_gateway(struct run_options *o, const char *value)
{
    struct err_info info;
    o->load.has_gateway = true;
    o->gateway.n_items = strcmp(value, "new") != 0;
    if (o->gateway.n_items > 0 && endpoint_parse(&o->gateway.items[0], value,
                                                 strlen(value), &info) != 0) {
        die("--gateway: %s", info.message);
    }
}

static void parse_target_option(struct run_options *o, int option, char *value)
{
    switch (option) {
    case PORT:
        o->port = (unsigned)count(value, 1, UINT16_MAX - 2);
        break;
    case PEER_PORT:
        o->peer_port = (unsigned)count(value, 1, UINT16_MAX - 2);
        break;
    case GATEWAY:
        parse_gateway(o, value);
        break;
    case PREFIX:
        if (strlen(value) > KEY_PREFIX_MAX ||
            !name_is_plain(value, strlen(value))) {
            die("--prefix takes up to %d bytes of text without < > & \" \\",
                KEY_PREFIX_MAX);
        }
        o->prefix = value;
        break;
    case DB:
        o->db = count(value, 0, 15);
        o->login.seen.has[OPTION_DB] = true;
        break;
    case NO_WATCH:
        o->no_watch = true;
        break;
    case CAUSE_FILE:
        o->cause_file = value;
        break;
    case USER:
        o->login.user = value;
        break;
    case PASSWORD_FILE:
        o->login.password_file = value;
        break;
    case TLS:
        o->login.tls = true;
        break;
    case TLS_NAME:
        o->login.tls_name = value;
        break;
    case CACERT:
        o->login.cacert = value;
        break;
    case CERT:
        o->login.cert = value;
        break;
    default:
        o->login.key = value;
    }
}

static void parse_endpoints(struct run_options *o, const char *source,
                            const char *text)
{
    struct err_info info;
    if (endpoint_list_parse_urls(&o->nodes, &o->url, text, &info) != 0) {
        die("%s: %s", source, info.message);
    }
}

static void parse_option(struct run_options *o, int option, char *value)
{
    switch (option) {
    case 'h':
        printf("%s%s", help_target, help_run);
        exit(0);
    case VERSION:
        puts("concordkv-bench " CONCORDKV_VERSION);
        exit(0);
    case 'e':
        parse_endpoints(o, "--endpoints", value);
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
    case UNTIL_STOPPED:
        o->until_stopped = true;
        break;
    default:
        if (option >= PORT) {
            parse_target_option(o, option, value);
        } else {
            parse_load_option(&o->load, option, value);
        }
    }
}

static void check_target(const struct run_options *o)
{
    if ((o->cluster != NULL) == (o->nodes.n_items > 0)) {
        die("give either --endpoints or --cluster; see --help");
    }
    for (unsigned i = 0; o->cluster == NULL && i < faults_count(); i++) {
        const char *name = faults_at(i)->name;
        if (strcmp(name, "transfer") != 0 && strcmp(name, "none") != 0) {
            die("--fault %s needs --cluster; on a running cluster, cause it "
                "yourself during the run, or use --fault transfer",
                name);
        }
    }
    if (o->cluster == NULL && o->port != 0) {
        die("--port needs --cluster; --endpoints has the ports of running "
            "nodes");
    }
    if (o->load.has_gateway &&
        (o->cluster != NULL) != (o->gateway.n_items == 0)) {
        die("--gateway takes 'new' with --cluster, and HOST:PORT with "
            "--endpoints");
    }
    if (o->load.has_gateway && o->load.leader_only) {
        die("--gateway cannot be used with --leader-only");
    }
    if (o->peer_port != 0 && o->port == 0) {
        die("--peer-port needs --port");
    }
    if (o->until_stopped && (o->cluster != NULL || o->duration_ns > 0)) {
        die("--until-stopped cannot be used with --cluster or --duration");
    }
    if (o->cause_file != NULL && (o->cluster != NULL || o->no_watch)) {
        die("--cause-file cannot be used with --cluster or --no-watch");
    }
    if (o->no_watch && (faults_count() > 0 || o->load.leader_only)) {
        die("--no-watch cannot be used with --fault or --leader-only");
    }
}

static void check_load(const struct run_options *o)
{
    unsigned sum = 0;
    for (int i = 0; i < OP_KINDS; i++) {
        sum += o->load.mix[i];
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

/* Defaults that depend on other options. */
static void complete(struct run_options *o)
{
    const char *endpoints = getenv("CONCORDKV_ENDPOINTS");
    if (o->cluster == NULL && o->nodes.n_items == 0 && endpoints != NULL &&
        endpoints[0] != '\0') {
        parse_endpoints(o, "CONCORDKV_ENDPOINTS", endpoints);
    }
    if (!o->login.seen.has[OPTION_DB]) {
        o->db = o->url.db;
    }
    o->faults.seed = o->load.seed;
    o->faults.has_driver = o->cluster != NULL;
    if (o->out == NULL && o->cluster != NULL) {
        o->out = paths_results();
    }
    if (o->prefix == NULL && o->cluster == NULL) {
        o->prefix = "bench:";
    }
    if (o->duration_ns == 0 && faults_count() == 0 && !o->until_stopped) {
        o->duration_ns = 10 * NS_PER_S;
    }
}

void options_load_credentials(const struct run_options *o)
{
    struct err_info info;
    if (credentials_load(&o->login, &o->url, &info) != 0) {
        die("%s", info.message);
    }
}

void options_parse(struct run_options *o, int argc, char **argv)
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
    complete(o);
    check_target(o);
    check_load(o);
}
