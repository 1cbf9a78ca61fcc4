/* concordctl, the command line tool of ConcordKV. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cluster/conn_names.h"
#include "cli/cluster/credentials.h"
#include "cli/local/beacon.h"
#include "cli/local/installed.h"
#include "cli/local/local.h"
#include "cli/output/clock.h"
#include "cli/shell/command_help.h"
#include "cli/verb/command_line.h"
#include "cli/verb_table.h"
#include "util/byte.h"
#include "util/password.h"
#include "util/slab.h"
#include "util/value.h"

#define DEFAULT_ENDPOINTS "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003"

static bool default_ports_are_free(void)
{
    return local_port_is_free(7001) && local_port_is_free(7002) &&
           local_port_is_free(7003);
}

/* Set the endpoints from the option, else the environment, else the local
 * cluster in the default directory, else its default ports. If nothing listens
 * on those, the server of the image or the installed node is used. */
static int find_endpoints(struct invocation *in, struct endpoint_login *url)
{
    static struct local local; /* large */
    struct err_info info;
    const char *text = in->options.endpoints;
    const char *source = "--endpoints";
    if (text == NULL) {
        text = getenv("CONCORDKV_ENDPOINTS");
        source = "CONCORDKV_ENDPOINTS";
    }
    if (text != NULL && text[0] == '\0') {
        return verb_fail(EXIT_CODE_USAGE,
                         "%s is empty; set it to host:port, or unset it",
                         source);
    }
    if (text == NULL) {
        in->endpoints_guessed = true;
        if (local_init(&local, NULL, &info) == 0 &&
            local_load(&local, &info) == 0) {
            local_endpoints(&local, &in->endpoints);
            return EXIT_CODE_OK;
        }
        if (beacon_is_expected() && default_ports_are_free()) {
            int rc = beacon_use_server(in, url, &info);
            in->endpoints_guessed = false;
            return rc == 0
                       ? EXIT_CODE_OK
                       : verb_fail(rc == ERR_NOTFOUND ? EXIT_CODE_UNREACHABLE
                                                      : EXIT_CODE_USAGE,
                                   "%s", info.message);
        }
        if (installed_find(INSTALLED_SETTINGS, &in->endpoints.items[0]) &&
            default_ports_are_free()) {
            in->endpoints.n_items = 1;
            return EXIT_CODE_OK;
        }
        text = DEFAULT_ENDPOINTS;
    }
    if (endpoint_list_parse_urls(&in->endpoints, url, text, &info) != 0) {
        return verb_fail(EXIT_CODE_USAGE, "%s: %s", source, info.message);
    }
    if (beacon_is_expected()) {
        beacon_use_login(in, text, url);
    }
    /* Many URLs end with /0, which must not limit an import to database 0. */
    if (url->db != 0 && !in->options.seen.has[OPTION_DB]) {
        in->options.db = url->db;
        in->options.seen.has[OPTION_DB] = true;
        in->db_inherited = true;
    }
    return EXIT_CODE_OK;
}

/* Take --no-once from the environment, unless it is given. */
static int find_no_once(struct options *o)
{
    const char *text = getenv("CONCORDKV_NO_ONCE");
    struct err_info info;
    if (o->seen.has[OPTION_NO_ONCE] || text == NULL || text[0] == '\0') {
        return EXIT_CODE_OK;
    }
    int choice = value_choose(bytes_of(text), "no|yes", NULL, &info);
    o->no_once = choice == 1;
    return choice < 0 ? verb_fail(EXIT_CODE_USAGE, "CONCORDKV_NO_ONCE: %s",
                                  info.message)
                      : EXIT_CODE_OK;
}

int main(int argc, char **argv)
{
    static struct invocation in;
    static struct endpoint_login url;
    struct err_info info = {0, ""};
#ifndef __SANITIZE_ADDRESS__ /* it checks only what comes from malloc */
    slab_enable();           /* for the verbs that load a store */
#endif
    argv = password_hide_arguments(argc, argv);
    in.table = verb_table;
    int rc = command_line_parse(&in, argc, argv, &info);
    if (rc == ERR_EXISTS) {
        bool names_command =
            in.verb != NULL && in.verb->run == verb_exec && !in.options.version;
        if (!names_command || !command_help_print(stdout, in.args, in.n_args)) {
            command_line_print_help(stdout, &in);
        }
        return verb_finish(EXIT_CODE_OK);
    }
    if (rc == ERR_NOTFOUND && isatty(STDIN_FILENO)) {
        in.verb = verb_find(&verb_table, "shell");
        rc = command_line_check(&in, &info);
    }
    if (rc != 0) {
        return verb_fail(EXIT_CODE_USAGE, "%s", info.message);
    }
    bool connects = in.verb->connects == NULL || in.verb->connects(&in);
    if (connects && in.verb->options.has[OPTION_ENDPOINTS]) {
        rc = find_endpoints(&in, &url);
        if (rc != EXIT_CODE_OK) {
            return rc;
        }
    }
    if (in.verb->options.has[OPTION_NO_ONCE] &&
        find_no_once(&in.options) != EXIT_CODE_OK) {
        return EXIT_CODE_USAGE;
    }
    if (in.password != NULL) { /* habit_finish has checked its length */
        memcpy(url.password, in.password, strlen(in.password) + 1);
    }
    struct option_set taken = command_line_options(in.verb);
    if (connects && option_set_overlaps(&taken, &option_credentials) &&
        credentials_load(&in.options, &url, &info) != 0) {
        return verb_fail(EXIT_CODE_USAGE, "%s", info.message);
    }
    if (conn_names_prepare(&in.endpoints, verb_deadline_ms(&in), &info) != 0) {
        return verb_fail(EXIT_CODE_UNREACHABLE, "%s", info.message);
    }
    clock_catch_signals();
    return in.verb->run(&in);
}
