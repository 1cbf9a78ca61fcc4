#include "persist/merge.h"

#include "persist/unwind.h"

static void close_merge(void *merge)
{
    snapshot_merge_close(merge);
}

int merge_chain(const char *dir, const struct snapshot_manifest *chain,
                unsigned first, merge_cb cb, void *ctx, struct err_info *info)
{
    struct snapshot_merge *merge;
    struct snapshot_record record;
    int rv;

    if (chain->n_files == 0) {
        return 0;
    }
    rv = snapshot_merge_open(dir, chain, first, chain->n_files, &merge, info);
    if (rv != 0) {
        return rv;
    }
    while ((rv = snapshot_merge_next(merge, &record, info)) == 1) {
        UNWIND_WITH(close_merge, merge, rv = cb(ctx, &record));
        if (rv != 0) {
            break;
        }
    }
    snapshot_merge_close(merge);
    return rv;
}
