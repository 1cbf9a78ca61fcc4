/* A scan of all keys; see scan.h. */
#include "cli/cluster/scan.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "node/command/glob.h"
#include "util/byte.h"

void scan_init(struct scan *s, const struct option_list *patterns)
{
    memset(s, 0, sizeof(*s));
    s->patterns = patterns;
    s->count = "1000";
    strcpy(s->cursor, "0");
}

void scan_close(struct scan *s)
{
    free(s->last);
    memset(s, 0, sizeof(*s));
}

static unsigned count_patterns(const struct scan *s)
{
    return s->patterns != NULL ? s->patterns->n_items : 0;
}

void scan_command(struct scan *s, struct request *command)
{
    int n = 0;
    s->args[n++] = "SCAN";
    s->args[n++] = s->by_key ? "0" : s->cursor;
    s->args[n++] = "COUNT";
    s->args[n++] = s->count;
    if (count_patterns(s) > 0) {
        s->args[n++] = "MATCH";
        s->args[n++] = s->patterns->items[s->pass];
    }
    for (int i = 0; i < n; i++) {
        s->sizes[i] = strlen(s->args[i]);
    }
    if (s->by_key && s->last != NULL) {
        s->args[n] = "AFTER";
        s->sizes[n++] = strlen("AFTER");
        s->args[n] = s->last;
        s->sizes[n++] = s->last_size;
    }
    command->n_args = n;
    command->args = s->args;
    command->sizes = s->sizes;
}

static bool is_scan_reply(const redisReply *reply)
{
    if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2 ||
        reply->element[0]->type != REDIS_REPLY_STRING ||
        reply->element[0]->len >= TEXT_NUMBER_MAX ||
        reply->element[1]->type != REDIS_REPLY_ARRAY) {
        return false;
    }
    const redisReply *keys = reply->element[1];
    for (size_t i = 0; i < keys->elements; i++) {
        if (keys->element[i]->type != REDIS_REPLY_STRING) {
            return false;
        }
    }
    return true;
}

static int save_last_key(struct scan *s, const redisReply *key)
{
    char *copy = realloc(s->last, key->len + 1);
    if (copy == NULL) {
        return ERR_NOMEM;
    }
    memcpy(copy, key->str, key->len + 1);
    s->last = copy;
    s->last_size = key->len;
    return 0;
}

static bool has_started_over(const struct scan *s, const redisReply *first)
{
    return s->is_ordered && !s->by_key && s->last != NULL &&
           bytes_compare(
               (struct bytes){(const uint8_t *)first->str, first->len},
               (struct bytes){(const uint8_t *)s->last, s->last_size}) <= 0;
}

int scan_refused(struct scan *s, const struct err_info *info)
{
    static const char words[] = "ERR unknown cursor";
    if (s->by_key || strncmp(info->message, words, strlen(words)) != 0) {
        return info->code;
    }
    s->by_key = true;
    return 0;
}

/* Remove the keys that an earlier pass has covered. */
static void drop_covered(const struct scan *s, redisReply *page)
{
    size_t n_kept = 0;
    for (size_t i = 0; i < page->elements; i++) {
        redisReply *key = page->element[i];
        struct bytes name = {(const uint8_t *)key->str, key->len};
        bool is_covered = false;
        for (unsigned j = 0; j < s->pass && !is_covered; j++) {
            is_covered =
                glob_match(bytes_of(s->patterns->items[j]), name, false, NULL);
        }
        if (is_covered) {
            freeReplyObject(key);
        } else {
            page->element[n_kept++] = key;
        }
    }
    page->elements = n_kept;
}

int scan_take(struct scan *s, redisReply *reply, const redisReply **keys,
              struct err_info *info)
{
    if (reply->type == REDIS_REPLY_ERROR) {
        char shown[200];
        err_escape(shown, sizeof(shown), reply->str, reply->len);
        err_set(info, ERR_INVALID, "%s", shown);
        return scan_refused(s, info);
    }
    if (!is_scan_reply(reply)) {
        return err_set(info, ERR_PROTOCOL, "unexpected reply to SCAN");
    }
    redisReply *page = reply->element[1];
    if (page->elements > 0 && has_started_over(s, page->element[0])) {
        s->by_key = true;
        return 0;
    }
    if (page->elements > 0 &&
        save_last_key(s, page->element[page->elements - 1]) != 0) {
        return err_set(info, ERR_NOMEM, "out of memory");
    }
    memcpy(s->cursor, reply->element[0]->str, reply->element[0]->len + 1);
    s->by_key = false;
    s->done = strcmp(s->cursor, "0") == 0;
    drop_covered(s, page);
    if (s->done && s->pass + 1 < count_patterns(s)) {
        s->pass++;
        s->done = false;
        free(s->last);
        s->last = NULL;
    }
    *keys = page;
    return 1;
}
