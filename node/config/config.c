#include "node/config/private.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/config/former.h"

/* Print the environment variable of an option. */
static void env_name_of(const char *name, char *out, size_t out_size)
{
    snprintf(out, out_size, "CONCORDKV_%s", name);
    for (char *p = out; *p != '\0'; p++) {
        if (*p >= 'a' && *p <= 'z') {
            *p = (char)(*p - 'a' + 'A');
        } else if (*p == '-') {
            *p = '_';
        }
    }
}

/* Count the characters of the common prefix and suffix. */
static size_t likeness(const char *a, size_t a_size, const char *b)
{
    size_t b_size = strlen(b);
    size_t least = a_size < b_size ? a_size : b_size;
    size_t front = 0;
    size_t back = 0;

    while (front < least && a[front] == b[front]) {
        front++;
    }
    while (front + back < least &&
           a[a_size - back - 1] == b[b_size - back - 1]) {
        back++;
    }
    return front + back;
}

/* The option that was probably meant; NULL if none is similar. */
static const struct config_option *most_similar(const char *name, size_t size)
{
    const struct config_option *best = NULL;
    size_t best_score = 2;

    for (unsigned i = 0; i < config_n_options; i++) {
        size_t score = likeness(name, size, config_options[i].name);
        if (score > best_score) {
            best_score = score;
            best = &config_options[i];
        }
    }
    return best;
}

static int refuse_unknown(const char *arg, size_t size, struct err_info *info)
{
    const struct config_option *meant =
        size > 2 ? most_similar(arg + 2, size - 2) : NULL;
    char shown[64];

    err_escape(shown, sizeof shown, arg, size);
    if (meant != NULL) {
        return err_set(info, ERR_INVALID,
                       "%s is not an option; did you mean --%s?", shown,
                       meant->name);
    }
    return err_set(info, ERR_INVALID, "%s is not an option; see --help", shown);
}

/* Kubernetes sets CONCORDKV_PORT, _SERVICE_HOST, _PORT_6379_TCP_ADDR and the
 * like for a service whose name begins with concordkv. */
static bool is_of_kubernetes(const char *name)
{
    if (strstr(name, "service-host") != NULL ||
        strstr(name, "service-port") != NULL) {
        return true;
    }
    for (const char *p = name; (p = strstr(p, "port")) != NULL; p += 4) {
        if (p[4] == '\0' || (p[4] == '-' && p[5] >= '0' && p[5] <= '9')) {
            return true;
        }
    }
    return false;
}

static bool is_of_concordctl(const char *name)
{
    static const char *const names[] = {
        "endpoints", "binary", "user",   "password", "cacert",
        "cert",      "key",    "server", "tls-name", "no-once"};

    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(name, names[i]) == 0) {
            return true;
        }
    }
    return false;
}

int config_check_variable(const char *entry, struct err_info *info)
{
    static const char prefix[] = "CONCORDKV_";
    const struct config_option *meant;
    size_t size = strcspn(entry, "=");
    char name[CONFIG_NAME_MAX], shown[CONFIG_NAME_MAX];
    size_t n = 0;

    if (strncmp(entry, prefix, sizeof prefix - 1) != 0) {
        return 0;
    }
    for (size_t i = sizeof prefix - 1; i < size && n < sizeof name - 1; i++) {
        name[n++] = (char)(entry[i] == '_' ? '-' : tolower((uint8_t)entry[i]));
    }
    name[n] = '\0';
    if (config_find(name, n, strncmp) != NULL ||
        former_find(name, n, strncmp) != NULL || is_of_kubernetes(name) ||
        is_of_concordctl(name) ||
        strncmp(name, "gateway-", strlen("gateway-")) == 0) {
        return 0;
    }
    err_escape(shown, sizeof shown, entry, size);
    meant = most_similar(name, n);
    if (meant == NULL) {
        return err_set(info, ERR_INVALID, "%s is not an option", shown);
    }
    env_name_of(meant->name, name, sizeof name);
    return err_set(info, ERR_INVALID, "%s is not an option; did you mean %s?",
                   shown, name);
}

static int load_environment(struct config *c, config_env_cb env,
                            struct err_info *info)
{
    char name[CONFIG_NAME_MAX];

    /* First, so that the variable of a successor overrides them. */
    for (const struct former *f = former_options; f->name != NULL; f++) {
        const char *text;

        env_name_of(f->name, name, sizeof name);
        text = env(name);
        if (text != NULL && former_set(c, f, name, text, info) != 0) {
            return ERR_INVALID;
        }
    }
    for (unsigned i = 0; i < config_n_options; i++) {
        const char *text;
        int rc;

        env_name_of(config_options[i].name, name, sizeof name);
        text = env(name);
        if (text == NULL) {
            continue;
        }
        rc = config_set_option(c, &config_options[i], name, text, info);
        if (rc != 0) {
            return rc;
        }
    }
    return 0;
}

static int load_flags(struct config *c, int argc, char *const *argv,
                      struct err_info *info)
{
    for (int i = 1; i < argc; i++) {
        const char *arg = argv[i];
        size_t size = strcspn(arg, "=");
        const struct config_option *o = NULL;
        const struct former *former = NULL;
        const char *value;
        char label[CONFIG_NAME_MAX];
        int rc;

        if (size > 2 && strncmp(arg, "--", 2) == 0) {
            o = config_find(arg + 2, size - 2, strncmp);
            former = former_find(arg + 2, size - 2, strncmp);
        }
        if (o == NULL && former == NULL) {
            return refuse_unknown(arg, size, info);
        }
        snprintf(label, sizeof label, "%.*s", (int)size, arg);
        if (arg[size] == '=') {
            value = arg + size + 1;
        } else if (i + 1 < argc) {
            value = argv[++i];
        } else {
            return err_set(info, ERR_INVALID, "%s needs a value: <%s>", label,
                           o != NULL ? o->unit : "value");
        }
        rc = o != NULL ? config_set_option(c, o, label, value, info)
                       : former_set(c, former, label, value, info);
        if (rc != 0) {
            return rc;
        }
    }
    return 0;
}

static int check_given(const struct config *c, struct err_info *info)
{
    char env[CONFIG_NAME_MAX];

    for (unsigned i = 0; i < config_n_options; i++) {
        const struct config_option *o = &config_options[i];
        if (o->value == NULL && *(const char *)config_field(c, o) == '\0') {
            env_name_of(o->name, env, sizeof env);
            return err_set(info, ERR_INVALID,
                           "--%s or %s is required; see --help", o->name, env);
        }
    }
    return 0;
}

/* An item may begin with "id=", so that --initial-cluster can be copied. */
static int parse_contacts(struct config *c, struct err_info *info)
{
    struct bytes rest = bytes_of(c->join), item;
    struct err_info detail;
    struct address parsed;

    if (address_refuse_url(c->join, &detail) != 0) {
        return err_set(info, ERR_INVALID, "--join: %.300s", detail.message);
    }
    while (value_next(&rest, ',', &item)) {
        char text[ADDRESS_TEXT_MAX + 2]; /* one too many is refused */
        size_t digits = strspn((const char *)item.data, "0123456789 ");

        if (digits < item.size && item.data[digits] == '=') {
            item = value_trim(bytes_after(item, digits + 1));
        }
        if (c->n_contacts == CLUSTER_MEMBERS_MAX) {
            return err_set(info, ERR_INVALID, "--join: more than %d addresses",
                           (int)CLUSTER_MEMBERS_MAX);
        }
        snprintf(text, sizeof text, "%.*s", (int)item.size, item.data);
        if (address_parse(text, &parsed, &detail) != 0) {
            return err_set(info, ERR_INVALID, "--join: %.300s", detail.message);
        }
        memcpy(c->contacts[c->n_contacts++].address, text, item.size + 1);
    }
    return c->join[0] == '\0' || c->n_contacts > 0
               ? 0
               : err_set(info, ERR_INVALID, "--join: names no address");
}

static int parse_external(struct config *c, struct err_info *info)
{
    struct bytes rest = bytes_of(c->advertise_external), item;
    char known[CONFIG_TEXT_MAX + 1] = "";
    struct err_info detail;
    size_t used = 0;

    /* Port 0: the container engine chooses one, so the address is unknown. */
    while (value_next(&rest, ',', &item)) {
        if (item.size < 2 || memcmp(item.data + item.size - 2, ":0", 2) != 0) {
            memcpy(known + used, item.data, item.size);
            known[used + item.size] = ',';
            used += item.size + 1;
        }
    }
    if (address_parse_cluster(known, c->external, CLUSTER_MEMBERS_MAX,
                              &c->n_external, &detail) != 0) {
        return err_set(info, ERR_INVALID, "--advertise-external: %.300s",
                       detail.message);
    }
    if ((c->listen_external[0] == '\0') != (c->advertise_external[0] == '\0')) {
        return err_set(info, ERR_INVALID,
                       "external clients need both --listen-external and "
                       "--advertise-external");
    }
    if (c->listen_external_sentinel[0] != '\0' &&
        c->listen_external[0] == '\0') {
        return err_set(info, ERR_INVALID,
                       "--listen-external-sentinel needs --listen-external");
    }
    return 0;
}

/* The kind of a client is recognized by the port that it has connected to. */
static int check_ports(const struct config *c, struct err_info *info)
{
    const struct {
        const char *name, *address;
    } ports[] = {{"client", c->listen_client},
                 {"external", c->listen_external},
                 {"sentinel", c->listen_sentinel},
                 {"external-sentinel", c->listen_external_sentinel}};

    for (size_t i = 1; i < sizeof ports / sizeof *ports; i++) {
        int port = config_port(ports[i].address);
        for (size_t k = 0; k < i && port != 0; k++) {
            if (port == config_port(ports[k].address)) {
                return err_set(
                    info, ERR_INVALID,
                    "--listen-%s: needs another port than --listen-%s",
                    ports[i].name, ports[k].name);
            }
        }
    }
    return 0;
}

int config_port(const char *address)
{
    struct address parsed;

    return address_parse(address, &parsed, NULL) == 0
               ? (int)strtol(parsed.port, NULL, 10)
               : 0;
}

int config_check_face(const struct config *c, struct err_info *info)
{
    return strcmp(c->present_as, "standalone") == 0 &&
                   strcmp(c->redirect, "moved") == 0
               ? err_set(info, ERR_INVALID,
                         "--redirect moved is for clients of Redis Cluster, "
                         "which --present-as standalone refuses; set only one")
               : 0;
}

/* Parse the members, and check the options that depend on each other. */
static int check_together(struct config *c, struct err_info *info)
{
    struct err_info detail;

    if (address_parse_cluster(c->initial_cluster, c->initial,
                              CLUSTER_MEMBERS_MAX, &c->n_initial,
                              &detail) != 0) {
        return err_set(info, ERR_INVALID, "--initial-cluster: %.300s",
                       detail.message);
    }
    if (c->listen_client[0] == '\0' || c->listen_peer[0] == '\0') {
        return err_set(info, ERR_INVALID, "--listen-%s: must not be empty",
                       c->listen_client[0] == '\0' ? "client" : "peer");
    }
    if ((c->tls_cert_file[0] == '\0') != (c->tls_key_file[0] == '\0') ||
        (c->tls_cert_file[0] == '\0' && c->tls_client_ca_file[0] != '\0')) {
        return err_set(info, ERR_INVALID,
                       "TLS needs both --tls-cert-file and --tls-key-file");
    }
    if (parse_external(c, info) != 0 || check_ports(c, info) != 0 ||
        config_check_face(c, info) != 0) {
        return ERR_INVALID;
    }
    return parse_contacts(c, info);
}

/* If the node listens on all addresses, clients get the host that peers use. */
static void advertise_listen_client(struct config *c)
{
    const char *port = strrchr(c->listen_client, ':');
    const char *end = strrchr(c->advertise_peer, ':');
    struct address listen;

    if (address_parse(c->listen_client, &listen, NULL) != 0 || port == NULL ||
        end == NULL || !address_is_wildcard(&listen)) {
        memcpy(c->advertise_client, c->listen_client,
               sizeof c->advertise_client);
        return;
    }
    snprintf(c->advertise_client, sizeof c->advertise_client, "%.*s%s",
             (int)(end - c->advertise_peer), c->advertise_peer, port);
}

static bool replace_wildcard(char text[ADDRESS_TEXT_MAX + 1], const char *host)
{
    struct address parsed;

    if (address_parse(text, &parsed, NULL) != 0 ||
        !address_is_wildcard(&parsed)) {
        return false;
    }
    snprintf(text, ADDRESS_TEXT_MAX + 1, "%.240s:%s", host, parsed.port);
    return true;
}

bool config_advertise_host(struct config *c, const char *host)
{
    (void)replace_wildcard(c->advertise_client, host);
    return replace_wildcard(c->advertise_peer, host);
}

/* Whether `full` is `name`, or `name` with a domain. */
static bool begins_with_name(const char *full, const char *name)
{
    size_t size = strlen(name);

    return strncasecmp(full, name, size) == 0 &&
           (full[size] == '\0' || full[size] == '.');
}

uint64_t config_number_of_host(const struct config *c, const char *host)
{
    uint64_t number = 0;
    unsigned n_found = 0;

    for (unsigned i = 0; i < c->n_initial; i++) {
        struct address a;

        if (address_parse(c->initial[i].address, &a, NULL) == 0 &&
            (begins_with_name(a.host, host) ||
             begins_with_name(host, a.host))) {
            number = c->initial[i].id;
            n_found++;
        }
    }
    return n_found == 1 ? number : 0;
}

/* A node that release 0.2 gave a later id keeps the address of the one that it
 * replaced. */
void config_advertise_peer(struct config *c)
{
    for (unsigned i = 0; i < c->n_initial && c->advertise_peer[0] == '\0';
         i++) {
        if (c->initial[i].id == c->id ||
            member_succeeds(c->id, c->initial[i].id)) {
            memcpy(c->advertise_peer, c->initial[i].address,
                   sizeof c->advertise_peer);
        }
    }
}

int config_complete(struct config *c, uint64_t id, const char *members,
                    struct err_info *info)
{
    int rc;

    if (c->id == 0) {
        c->id = id;
    }
    if (c->n_initial == 0 && members[0] != '\0') {
        rc = address_parse_cluster(members, c->initial, CLUSTER_MEMBERS_MAX,
                                   &c->n_initial, info);
        if (rc != 0) {
            return rc;
        }
    }
    config_advertise_peer(c);
    if (c->advertise_peer[0] == '\0') {
        memcpy(c->advertise_peer, c->listen_peer, sizeof c->advertise_peer);
    }
    if (c->advertise_client[0] == '\0') {
        advertise_listen_client(c);
    }
    if (c->n_initial == 0) {
        c->n_initial = 1;
        c->initial[0].id = c->id;
        c->initial[0].role = RAFT_VOTER;
        memcpy(c->initial[0].address, c->advertise_peer,
               sizeof c->advertise_peer);
    }
    return 0;
}

int config_load(struct config *c, int argc, char *const *argv,
                config_env_cb env, struct err_info *info)
{
    int rc;

    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--help") == 0 || strcmp(argv[i], "-h") == 0) {
            return CONFIG_HELP;
        }
        if (strcmp(argv[i], "--version") == 0) {
            return CONFIG_VERSION;
        }
    }
    memset(c, 0, sizeof *c);
    for (unsigned i = 0; i < config_n_options; i++) {
        const struct config_option *o = &config_options[i];
        if (o->value != NULL) {
            rc = config_set_option(c, o, o->name, o->value, info);
            if (rc != 0) {
                return rc;
            }
        }
    }
    rc = load_environment(c, env, info);
    if (rc == 0) {
        rc = load_flags(c, argc, argv, info);
    }
    if (rc == 0) {
        rc = check_given(c, info);
    }
    if (rc == 0) {
        rc = check_together(c, info);
    }
    return rc;
}
