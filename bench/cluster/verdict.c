#include "bench/cluster/verdict.h"

#include <stdio.h>

#include <yajl/yajl_tree.h>

const char *const verdict_members[VERDICT_COUNTS] = {
    "lost",         "pushed",          "lost",        "delivered_twice",
    "never_pushed", "of_unknown_pops", "not_drained", "unknown_pops"};

static yajl_val find(yajl_val object, const char *name, yajl_type type)
{
    return yajl_tree_get(object, (const char *[]){name, NULL}, type);
}

static uint64_t count_in(yajl_val object, const char *name)
{
    yajl_val n = find(object, name, yajl_t_number);
    return n != NULL ? (uint64_t)YAJL_GET_INTEGER(n) : 0;
}

bool verdict_parse(struct verdict *v, const char *json)
{
    yajl_val root = yajl_tree_parse(json, NULL, 0);
    yajl_val text = find(root, "text", yajl_t_string);
    yajl_val jobs = find(root, "jobs", yajl_t_object);
    bool is_valid = text != NULL;
    if (is_valid) {
        (void)snprintf(v->text, sizeof v->text, "%s", text->u.string);
        v->has_jobs = jobs != NULL;
        v->has_keys = jobs == NULL || count_in(root, "keys") > 0;
        for (enum verdict_count i = 0; i < VERDICT_COUNTS; i++) {
            v->counts[i] = count_in(i == VERDICT_WRITES_LOST ? root : jobs,
                                    verdict_members[i]);
        }
    }
    yajl_tree_free(root);
    return is_valid;
}
