/* Fault injection into batches of the persistence library; batch_model.h checks
 * the results. */
#include "tests/crash/batch_model.h"
#include "tests/crash/inject.h"

static struct batch_model model;

static void prepare(const char *dir)
{
    (void)dir;
    memset(&model, 0, sizeof model);
}

static int work(const char *dir, struct inject_result *result)
{
    int rv = batch_model_play(&model, dir, &result->info);
    inject_check(rv != ERR_CORRUPT, result->info.message);
    result->completed = rv == 0;
    return rv;
}

static void check(const char *dir, const struct inject_result *result)
{
    struct err_info info = {0};
    (void)result;
    inject_check(batch_model_check_played(&model, dir, &info) == 0,
                 info.message);
}

const struct inject_case inject_batches = {"batches", prepare, work, check};
