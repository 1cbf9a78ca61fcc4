/* A scan of all keys that continues on another node after a failover.
 *
 *   scan_init(&s, patterns)
 *   loop: scan_command(&s, &c); send it; scan_take(&s, reply, &page, info)
 *         until s.done
 *   scan_close(&s)
 *
 * A SCAN cursor is valid for a limited time. If a node rejects it, or starts
 * over, the scan continues with SCAN 0 AFTER <last key>, a ConcordKV extension:
 * every node lists keys in byte order. A key that exists during the whole scan
 * is therefore returned exactly once; one that is created or deleted during the
 * scan may be returned. A plain Redis may return a key twice.
 *
 * SCAN takes one pattern, so each pattern has its own pass, which omits the
 * keys that an earlier pattern matches. Pure. */
#ifndef CLI_CLUSTER_SCAN_H
#define CLI_CLUSTER_SCAN_H

#include "cli/cluster/conn.h"
#include "cli/output/text.h"
#include "cli/verb/option.h"

enum { SCAN_ARGS_MAX = 8 };

struct scan {
    const struct option_list *patterns; /* retained; NULL or empty: all keys */
    unsigned pass;                      /* the index of the present pattern */
    const char *count; /* keys of one reply; "1000" after scan_init */
    char cursor[TEXT_NUMBER_MAX];
    char *last; /* the last key returned; NULL: none yet */
    size_t last_size;
    bool by_key;     /* the cursor is invalid: continue after `last` */
    bool is_ordered; /* set by the caller: the server is ConcordKV */
    bool done;
    /* of the command that scan_command made */
    const char *args[SCAN_ARGS_MAX];
    size_t sizes[SCAN_ARGS_MAX];
};

void scan_init(struct scan *s, const struct option_list *patterns);
void scan_close(struct scan *s);

/* Make the next command; it is valid until the next call with s. */
void scan_command(struct scan *s, struct request *command);

/* Take its reply. Returns 1 and the array of keys, borrowed from the reply, or
 * 0 if the cursor is invalid: call scan_command again. Errors: ERR_PROTOCOL,
 * ERR_INVALID (an error reply), ERR_NOMEM. */
int scan_take(struct scan *s, redisReply *reply, const redisReply **keys,
              struct err_info *info);

/* The same for an error reply whose text is in info. Returns 0 or info->code.
 */
int scan_refused(struct scan *s, const struct err_info *info);

#endif
