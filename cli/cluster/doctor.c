/* `concordctl doctor`: visits the nodes, runs the checks of doctor_checks.c on
 * them, and prints the findings and notes. */
#include "cli/cluster/doctor.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cluster/client.h"
#include "cli/cluster/doctor_private.h"
#include "cli/cluster/explain.h"
#include "cli/cluster/grow_check.h"
#include "cli/cluster/wait.h"
#include "cli/output/clock.h"
#include "cli/output/text.h"
#include "node/wire/wording.h"
#include "util/array.h"

static void print_line(const struct doctor *d, const struct doctor_line *line)
{
    char node[ENDPOINT_TEXT_MAX];
    size_t n = 0;

    printf("%s (", line->check);
    for (size_t i = 0; i < d->view.n_nodes; i++) {
        if (line->is_of_node[i]) {
            printf("%s%s", n++ > 0 ? ", " : "",
                   endpoint_format(node, &d->view.nodes[i].endpoint));
        }
    }
    printf("%s): ", n > 0 ? "" : "cluster");
    text_print_escaped(stdout, line->problem, strlen(line->problem));
    printf("\n    %s\n", line->advice);
}

static void add_line(struct doctor *d, const char *problem, const char *advice)
{
    struct doctor_line fresh = {.check = d->check}, *line = &fresh;

    (void)snprintf(fresh.problem, sizeof fresh.problem, "%s", problem);
    (void)snprintf(fresh.advice, sizeof fresh.advice, "%s", advice);
    for (size_t i = 0; i < d->n_lines; i++) {
        if (strcmp(d->lines[i].problem, problem) == 0 &&
            strcmp(d->lines[i].advice, advice) == 0) {
            line = &d->lines[i];
        }
    }
    if (d->node != NULL) {
        line->is_of_node[d->node - d->view.nodes] = true;
    }
    if (line != &fresh) {
        return;
    }
    d->n_findings++;
    if (array_reserve(&d->lines, &d->lines_capacity, d->n_lines + 1,
                      sizeof fresh) == 0) {
        d->lines[d->n_lines++] = fresh;
    } else {
        print_line(d, &fresh);
    }
}

void doctor_report(struct doctor *d, const char *advice, const char *format,
                   ...)
{
    char text[2 * ERR_MESSAGE_MAX], node[ENDPOINT_TEXT_MAX] = "cluster";
    char worded[2][3 * ERR_MESSAGE_MAX];
    const char *role = d->is_dropin_node ? "node" : NULL;
    va_list args;

    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    const char *problem = wording_for(role, text, worded[0], sizeof worded[0]);
    advice = wording_for(role, advice, worded[1], sizeof worded[1]);
    if (d->node != NULL) {
        endpoint_format(node, &d->node->endpoint);
    }
    if (verb_wants_json(d->in)) {
        d->n_findings++;
        json_open(&d->writer, NULL, '{');
        json_text(&d->writer, "check", d->check);
        json_text(&d->writer, "node", node);
        json_text(&d->writer, "problem", problem);
        json_text(&d->writer, "advice", advice);
        json_close(&d->writer, '}');
    } else {
        add_line(d, problem, advice);
    }
}

redisReply *doctor_ask(struct doctor *d, int type, int n_args,
                       const char **args)
{
    int64_t deadline = verb_deadline_ms(d->in);
    struct err_info why = {0, ""};
    struct conn conn = {0};
    redisReply *reply = NULL;
    bool sent, valid = false;

    if (conn_open(&conn, &d->node->endpoint, deadline, &why) == 0 &&
        conn_call(&conn, &(struct request){n_args, args, NULL}, deadline,
                  &reply, &sent, &why) == 0) {
        d->ca_expiry_s = conn_ca_expiry_s(&conn);
        valid = reply->type == type;
        for (size_t i = 0; valid && i < reply->elements; i++) {
            valid = reply->element[i]->str != NULL;
        }
        if (!valid) {
            conn_fail_reply(&conn, ERR_PROTOCOL, "rejected by", reply, &why);
        }
    }
    conn_close(&conn);
    if (valid) {
        return reply;
    }
    doctor_report(d,
                  "retry as the default user when the cluster is healthy and "
                  "upgraded",
                  "not checked, because %s failed: %s", args[0], why.message);
    freeReplyObject(reply);
    return NULL;
}

static void visit_node(struct doctor *d, const struct cluster_node *node)
{
    d->node = node;
    d->check = "health";
    /* The verdict has these. The checks would advise a cluster of no nodes. */
    if (!node->reachable || node->info.role == INFO_ROLE_WAITING) {
        return;
    }
    d->info = doctor_ask(d, REDIS_REPLY_STRING, 1, (const char *[]){"INFO"});
    d->config = d->info == NULL
                    ? NULL
                    : doctor_ask(d, REDIS_REPLY_ARRAY, 3,
                                 (const char *[]){"CONFIG", "GET", "*"});
    d->is_dropin_node = d->config != NULL && grow_is_dropin_node(d->config);
    if (d->config != NULL && d->first == NULL) {
        d->first = node;
        d->first_config = d->config;
    }
    if (d->config != NULL) {
        doctor_check_node(d);
    }
    d->is_dropin_node = false;
    freeReplyObject(d->info);
    if (node != d->first) {
        freeReplyObject(d->config);
    }
}

static const char general_advice[] =
    "if this lasts, read the server logs; see docs/TROUBLESHOOTING.md";

static void report_finding(struct doctor *d, const struct finding *f)
{
    const char *rest = f->text + f->problem_size;

    d->check = f->check;
    d->node = f->node;
    if (f->level != FINDING_NOTE) {
        doctor_report(d, *rest != '\0' ? rest + strlen("; ") : general_advice,
                      "%.*s", f->problem_size, f->text);
    }
}

/* Returns the exit code for the case of findings. */
static int check_cluster(struct doctor *d)
{
    struct cluster_wait wait = {.endpoints = &d->in->endpoints,
                                .deadline_ms = verb_deadline_ms(d->in)};
    struct err_info why = {0, ""};
    int code = cluster_wait_healthy(&wait, &d->view, &why);
    size_t begin = d->view.leader < 0 ? 0 : (size_t)d->view.leader;

    d->check = "health";
    /* Only the wait, which compares two views, finds a node that lags. */
    if (cluster_judge(&d->view, 0, 0, &d->verdict) && code != EXIT_CODE_OK) {
        doctor_report(d, general_advice, "%s", why.message);
    }
    for (size_t i = 0; i < d->verdict.n_findings; i++) {
        report_finding(d, &d->verdict.findings[i]);
    }
    for (size_t i = 0; i < d->view.n_nodes && !clock_interrupted(); i++) {
        visit_node(d, &d->view.nodes[(begin + i) % d->view.n_nodes]);
        code = d->node->reachable ? EXIT_CODE_REFUSED : code;
    }
    d->node = NULL;
    d->check = "backup";
    if (d->first != NULL) {
        doctor_check_backup(d);
    }
    freeReplyObject(d->first_config);
    return clock_interrupted() ? EXIT_CODE_INTERRUPTED : code;
}

static void print_note(struct doctor *d, const char *note)
{
    if (note != NULL && verb_wants_json(d->in)) {
        json_text(&d->writer, NULL, note);
    } else if (note != NULL) {
        printf("note: %s\n", note);
    }
}

static void print_shared_machine(struct doctor *d,
                                 const struct doctor_machine *m)
{
    double percent = 100 * m->data_bytes_max / m->memory_bytes;
    char note[ERR_MESSAGE_MAX];

    (void)snprintf(note, sizeof note,
                   "%u nodes share a machine and fail with it; their data may "
                   "take %.0f%% of its memory%s",
                   m->n_nodes, percent,
                   percent > DOCTOR_MEMORY_PERCENT_MAX
                       ? ", so limit their containers or lower --memory-max"
                       : "");
    print_note(d, note);
}

/* This is no finding, because a node cannot see whether the settings for its
 * next start have the change too. */
static void print_changed_options(struct doctor *d)
{
    char note[sizeof d->changed_options[0] + ERR_MESSAGE_MAX];

    for (size_t i = 0; i < d->view.n_nodes; i++) {
        if (d->changed_options[i][0] != '\0') {
            (void)snprintf(note, sizeof note,
                           "since its start, node %" PRIu64 " has changed %s; "
                           "a restart undoes that, unless you change its "
                           "settings too",
                           d->view.nodes[i].info.node_id,
                           d->changed_options[i]);
            print_note(d, note);
        }
    }
}

int verb_doctor(const struct invocation *in)
{
    static struct doctor d; /* large */
    char note[EXPLAIN_MAX];

    memset(&d, 0, sizeof d);
    d.in = in;
    d.writer = json_writer(stdout);
    if (verb_wants_json(in)) {
        json_open(&d.writer, NULL, '{');
        json_open(&d.writer, "findings", '[');
    }
    int code = check_cluster(&d);
    bool is_ready = d.n_findings == 0 && code != EXIT_CODE_INTERRUPTED;
    if (verb_wants_json(in)) {
        json_close(&d.writer, ']');
        json_open(&d.writer, "notes", '[');
    }
    for (size_t i = 0; i < d.n_lines; i++) {
        print_line(&d, &d.lines[i]);
    }
    free(d.lines);
    for (size_t i = 0; i < d.verdict.n_findings; i++) {
        const struct finding *f = &d.verdict.findings[i];
        print_note(&d, f->level == FINDING_NOTE ? f->text : NULL);
    }
    if (explain_change(cluster_view_witness(&d.view), note)) {
        print_note(&d, note);
    }
    print_changed_options(&d);
    print_note(&d, d.backup_note);
    print_note(&d, d.gateway_note);
    for (size_t i = 0; i < ENDPOINT_LIST_MAX; i++) {
        if (d.machines[i].n_nodes > 1) {
            print_shared_machine(&d, &d.machines[i]);
        }
    }
    if (verb_wants_json(in)) {
        json_close(&d.writer, ']');
        json_bool(&d.writer, "ready", is_ready);
        json_close(&d.writer, '}');
    } else if (is_ready) {
        printf("no findings on %zu nodes\n", d.view.n_nodes);
    } else {
        printf("not ready for production; findings: %u\n", d.n_findings);
    }
    return verb_finish(is_ready ? EXIT_CODE_OK : code);
}
