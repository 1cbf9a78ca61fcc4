/* Compares two clocks; see dating.h. */
#include "cli/backup/dating.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "cli/verb/moment.h"
#include "cli/verb/verb.h"
#include "util/file.h"
#include "util/number.h"

int dating_read(struct dating *d, struct source *s, struct err_info *info)
{
    uint64_t before_ms = moment_now_ms(), ms = before_ms;
    int rv = source_time(s, &ms, info);
    if (rv != 0 && rv != ERR_BUSY && rv != ERR_NOTFOUND) {
        return rv;
    }
    /* The node has read its clock at some moment of the call. */
    *d = (struct dating){before_ms, ms,
                         rv == ERR_BUSY ||
                             ms + DATING_TOLERANCE_MS < before_ms ||
                             ms > moment_now_ms() + DATING_TOLERANCE_MS};
    return 0;
}

uint64_t dating_now_ms(const struct dating *d)
{
    return d->differs ? d->cluster_ms : d->own_ms;
}

uint64_t dating_expiry_ms(const struct dating *d)
{
    return d->differs ? 0 : number_min(d->own_ms, d->cluster_ms);
}

void dating_stamp(const struct dating *d, const char *dir, const char *name)
{
    uint64_t ms = number_max(d->own_ms, d->cluster_ms);
    struct timespec time = {(time_t)(ms / 1000), (long)(ms % 1000) * 1000000};
    char path[FILE_PATH_MAX];
    if (file_path(path, dir, name) == 0) {
        (void)utimensat(AT_FDCWD, path, (struct timespec[]){time, time}, 0);
    }
}

void dating_warn(const struct dating *d, const char *effect)
{
    char own[MOMENT_TEXT_MAX], cluster[MOMENT_TEXT_MAX];
    if (d->differs) {
        verb_fail(0,
                  "warning: the clocks differ: this machine has %s, and the "
                  "cluster %s; %s",
                  moment_format(own, d->own_ms),
                  d->own_ms == d->cluster_ms
                      ? "a disputed time"
                      : moment_format(cluster, d->cluster_ms),
                  effect);
    }
}
