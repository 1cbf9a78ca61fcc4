/* The text of cluster.conf; see local.h. */
#include "cli/local/local.h"

#include <inttypes.h>
#include <string.h>

#include "cli/output/text.h"

void local_config_print(const struct local_config *c, FILE *out)
{
    fprintf(out,
            "concordctl-local %d\nnodes %" PRIu64 "\nclient-port %" PRIu64
            "\npeer-port %" PRIu64 "\nbinary %s\n",
            (int)LOCAL_FORMAT_VERSION, c->n_nodes, c->client_port, c->peer_port,
            c->binary);
    if (c->http_port != 0) {
        fprintf(out, "http-port %" PRIu64 "\n", c->http_port);
    }
    if (c->sentinel_port != 0) {
        fprintf(out, "sentinel-port %" PRIu64 "\n", c->sentinel_port);
    }
    if (c->gateway_port != 0) {
        fprintf(out, "gateway-port %" PRIu64 "\n", c->gateway_port);
    }
    for (size_t i = 0; i < c->n_extra; i++) {
        fprintf(out, "extra %s\n", c->extra[i]);
    }
}

static int fail_line(const char *name, const char *value, struct err_info *info)
{
    char shown[120];
    err_escape(shown, sizeof(shown), value, strlen(value));
    return err_set(info, ERR_CORRUPT,
                   "cluster.conf has the invalid line '%s %s'", name, shown);
}

static int take_text(char *out, size_t out_size, const char *name,
                     const char *value, struct err_info *info)
{
    if (strlen(value) >= out_size) {
        return fail_line(name, value, info);
    }
    strcpy(out, value);
    return 0;
}

static int take_line(struct local_config *c, const char *name,
                     const char *value, struct err_info *info)
{
    int bad = 0;
    uint64_t version;
    if (strcmp(name, "concordctl-local") == 0) {
        bad = text_parse_count(value, 1, UINT32_MAX, &version);
        if (bad == 0 && version > LOCAL_FORMAT_VERSION) {
            return err_set(info, ERR_VERSION,
                           "cluster.conf has format %" PRIu64
                           "; use a newer concordctl",
                           version);
        }
    } else if (strcmp(name, "nodes") == 0) {
        bad = text_parse_count(value, 1, LOCAL_NODES_MAX, &c->n_nodes);
    } else if (strcmp(name, "client-port") == 0) {
        bad = text_parse_count(value, 1, 65535, &c->client_port);
    } else if (strcmp(name, "peer-port") == 0) {
        bad = text_parse_count(value, 1, 65535, &c->peer_port);
    } else if (strcmp(name, "http-port") == 0) {
        bad = text_parse_count(value, 1, 65535, &c->http_port);
    } else if (strcmp(name, "sentinel-port") == 0) {
        bad = text_parse_count(value, 1, 65535, &c->sentinel_port);
    } else if (strcmp(name, "gateway-port") == 0) {
        bad = text_parse_count(value, 1, 65535, &c->gateway_port);
    } else if (strcmp(name, "binary") == 0 ||
               strcmp(name, "server") == 0) { /* stored files have both */
        return take_text(c->binary, sizeof(c->binary), name, value, info);
    } else if (strcmp(name, "extra") == 0 && c->n_extra < LOCAL_EXTRA_MAX) {
        return take_text(c->extra[c->n_extra++], LOCAL_EXTRA_BYTES_MAX, name,
                         value, info);
    } else {
        bad = ERR_INVALID;
    }
    return bad == 0 ? 0 : fail_line(name, value, info);
}

int local_config_parse(struct local_config *c, const char *text,
                       struct err_info *info)
{
    char line[LOCAL_PATH_MAX + 64];
    memset(c, 0, sizeof(*c));
    while (*text != '\0') {
        size_t size = strcspn(text, "\n");
        size_t n = size < sizeof(line) ? size : sizeof(line) - 1;
        memcpy(line, text, n);
        line[n] = '\0';
        text += size + (text[size] == '\n' ? 1 : 0);
        char *space = strchr(line, ' ');
        if (space == NULL || n != size) {
            return fail_line(line, "", info);
        }
        *space = '\0';
        int rc = take_line(c, line, space + 1, info);
        if (rc != 0) {
            return rc;
        }
    }
    if (c->n_nodes == 0 || c->client_port == 0 || c->peer_port == 0 ||
        c->binary[0] == '\0') {
        return err_set(info, ERR_CORRUPT, "cluster.conf is incomplete");
    }
    return 0;
}
