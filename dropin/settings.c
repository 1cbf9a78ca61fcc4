/* Checks and stores the configuration directives of Redis; see settings.h. */
#include "dropin/settings.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/sha.h>

#include "dropin/directives.h"
#include "node/net/server_log.h"
#include "util/ascii.h"

enum { LOG_NAMES_MAX = 600 }; /* bytes in a line */
enum { SAVE_BYTES_MAX = 1024 };

/* The position of `value` in a list such as "a|b", in any case; or -1. */
static int position(const char *list, const char *value)
{
    for (int i = 0; list != NULL; i++) {
        size_t size = strcspn(list, "|");

        if (size == strlen(value) && strncasecmp(list, value, size) == 0) {
            return i;
        }
        list = list[size] != '\0' ? list + size + 1 : NULL;
    }
    return -1;
}

/* Unlike in the options of a node, 1m is 1,000,000 and only 1mb is 1 MiB. */
static bool parse_number(const struct directive *d, const char *text,
                         uint64_t *out)
{
    static const uint64_t factors[] = {1,       1,       1000,       1 << 10,
                                       1000000, 1 << 20, 1000000000, 1 << 30};
    bool is_octal = d->form == DIRECTIVE_OCTAL;
    char *end;
    uint64_t number = strtoull(text, &end, is_octal ? 8 : 10);
    int unit = position(d->max > UINT32_MAX ? "|b|k|kb|m|mb|g|gb" : "", end);

    if (*text < '0' || *text > '9' || unit < 0 ||
        number > d->max / factors[unit]) {
        return false;
    }
    *out = number * factors[unit];
    return true;
}

/* Write the value in the form of settings_text. */
static int print_value(FILE *out, const struct directive *d, size_t n_words,
                       char **words, struct err_info *info)
{
    bool is_octal = d->form == DIRECTIVE_OCTAL;
    uint64_t number;

    /* launch_plan refuses it, whatever its value. */
    if (d->effect == DIRECTIVE_OTHER_OPTION) {
        return 0;
    }
    if (n_words < 2 || (n_words > 2 && d->form != DIRECTIVE_WORDS)) {
        return err_set(info, ERR_INVALID,
                       "%s needs %s value; check that its variable is set, "
                       "quote spaces, and put comments on their own lines",
                       words[0], n_words < 2 ? "a" : "exactly one");
    }
    if (d->form == DIRECTIVE_CHOICE && position(d->values, words[1]) < 0) {
        return err_set(info, ERR_INVALID, "%s must be one of %s", words[0],
                       d->values);
    }
    if (d->form == DIRECTIVE_NUMBER || is_octal) {
        bool is_negative = d->can_be_off && words[1][0] == '-';

        if (!parse_number(d, words[1] + is_negative, &number)) {
            return err_set(info, ERR_INVALID,
                           is_octal
                               ? "%s must be octal, from 0 to %" PRIo64
                               : "%s must be an integer from 0 to %" PRIu64,
                           words[0], d->max);
        }
        if (is_negative) {
            fputs("-1", out);
        } else {
            fprintf(out, is_octal ? "%" PRIo64 : "%" PRIu64, number);
        }
        return 0;
    }
    for (size_t i = 1; i < n_words; i++) {
        fputs(i > 1 ? " " : "", out);
        for (const char *c = words[i]; *c != '\0'; c++) {
            fputc(d->form == DIRECTIVE_CHOICE ? ascii_lower(*c) : *c, out);
        }
    }
    return 0;
}

static size_t find(const struct settings *s, const char *name)
{
    size_t i = 0;

    while (i < s->n_given && strcmp(s->given[i].name, name) != 0) {
        i++;
    }
    return i;
}

static int refuse(const char *name, const struct directive *d,
                  struct err_info *info)
{
    return err_set(info, ERR_INVALID, "%s is not supported: %s", name, d->text);
}

/* Refuse what is not a name with a value. Quote only what can be a name: a word
 * alone, or after '=', may be a password. */
static int check_name(const char *word, size_t n_words,
                      const struct directive *d, struct err_info *info)
{
    size_t size = strspn(word, "abcdefghijklmnopqrstuvwxyz0123456789-_.");
    bool is_named = size > 0 && (n_words > 1 || word[size] == '=');

    if (d != NULL && d->effect != DIRECTIVE_UNKNOWN) {
        return 0;
    }
    if (!is_named || word[size] != '\0') {
        return err_set(info, ERR_INVALID,
                       "%.*s%s is not a directive of Redis; write its name, a "
                       "space and the value",
                       is_named ? (int)size : 0, word,
                       is_named ? "..." : "a word");
    }
    return d != NULL
               ? 0
               : err_set(info, ERR_INVALID,
                         "%.64s is unknown, and may protect data or access: "
                         "correct or remove it",
                         word);
}

static void hash_password(const char *password, char out[65])
{
    uint8_t hash[SHA256_DIGEST_LENGTH] = {0};

    (void)SHA256((const uint8_t *)password, strlen(password), hash);
    for (size_t i = 0; i < sizeof hash; i++) {
        (void)sprintf(out + 2 * i, "%02x", hash[i]);
    }
}

/* Whether the line gives `default` all rights and at most one password. CONFIG
 * REWRITE adds such a line to every file. */
static bool take_default_user(struct settings *s, size_t n_words, char **words)
{
    static const char *const needed[] = {"on", "~*|allkeys",
                                         "+@all|allcommands"};
    char hash[sizeof s->default_hash] = "";
    unsigned found = 0, n_logins = 0;

    for (size_t i = 2; i < n_words; i++) {
        const char *word = words[i];
        bool is_known = position("&*|allchannels|alldbs|sanitize-payload|"
                                 "skip-sanitize-payload",
                                 word) >= 0;

        for (unsigned k = 0; k < 3; k++) {
            bool is_needed = position(needed[k], word) >= 0;

            found |= (unsigned)is_needed << k;
            is_known |= is_needed;
        }
        if (word[0] == '>') {
            hash_password(word + 1, hash);
        } else if (word[0] == '#' && strlen(word) == sizeof hash) {
            memcpy(hash, word + 1, sizeof hash);
        } else if (!is_known && strcasecmp(word, "nopass") != 0) {
            return false;
        }
        n_logins += !is_known;
    }
    if (found != 7 || n_logins != 1 || strcmp(words[1], "default") != 0) {
        return false;
    }
    memcpy(s->default_hash, hash, sizeof hash);
    return true;
}

/* The entry points of Redis 8 and Redis Stack load their modules at each start,
 * and CONFIG REWRITE records that. */
static bool is_bundled_module(size_t n_words, char **words)
{
    struct bytes path = bytes_of(n_words > 1 ? words[1] : "");

    return bytes_starts(path, bytes_of("/usr/local/lib/redis/modules/")) ||
           bytes_starts(path, bytes_of("/opt/redis-stack/lib/"));
}

int settings_add(void *settings, size_t n_words, char **words,
                 struct err_info *info)
{
    struct settings *s = settings;
    const struct directive *d = directives_find(words[0]);
    struct setting new = {d, NULL, NULL};
    size_t i = find(s, words[0]), size;
    FILE *out;
    int rc;

    if (check_name(words[0], n_words, d, info) != 0) {
        return ERR_INVALID;
    }
    if (i == SETTINGS_MAX) {
        return err_set(info, ERR_INVALID,
                       "more than %d directives: remove those that tune Redis",
                       SETTINGS_MAX);
    }
    if (strcmp(words[0], "user") == 0 && take_default_user(s, n_words, words)) {
        return 0;
    }
    if (strcmp(words[0], "loadmodule") == 0 &&
        is_bundled_module(n_words, words)) {
        server_log_event(EVENT_WARN, "settings_ignored names=loadmodule "
                                     "why=\"there are no modules\"");
        return 0;
    }
    s->n_passwords += strcmp(words[0], "requirepass") == 0;
    /* These add to earlier lines, so no later line can take them back. */
    if (d->effect == DIRECTIVE_REFUSED && d->values == NULL) {
        return refuse(words[0], d, info);
    }
    out = open_memstream(&new.value, &size);
    /* The save points of several `save` lines add up, and only "" removes
     * them. */
    if (out != NULL && strcmp(words[0], "save") == 0 && n_words > 1 &&
        words[1][0] != '\0' && !settings_is(s, "save", "") &&
        strlen(s->given[i].value) < SAVE_BYTES_MAX) {
        fprintf(out, "%s ", s->given[i].value);
    }
    rc = out != NULL ? print_value(out, d, n_words, words, info) : 0;
    if (out == NULL || fclose(out) != 0 ||
        (new.name = strdup(words[0])) == NULL) {
        rc = err_set(info, ERR_NOMEM, "out of memory");
    }
    if (rc == 0) {
        struct setting old = s->given[i];

        s->given[i] = new;
        s->n_given += i == s->n_given;
        new = old;
    }
    free(new.name);
    free(new.value);
    return rc;
}

void settings_close(struct settings *s)
{
    for (size_t i = 0; i < s->n_given; i++) {
        free(s->given[i].name);
        free(s->given[i].value);
    }
}

const char *settings_text(const struct settings *s, const char *name,
                          const char *otherwise)
{
    size_t i = find(s, name);

    return i < s->n_given ? s->given[i].value : otherwise;
}

bool settings_is(const struct settings *s, const char *name, const char *value)
{
    return strcmp(settings_text(s, name, ""), value) == 0;
}

int settings_check(const struct settings *s, struct err_info *info)
{
    const char *policy = settings_text(s, "maxmemory-policy", "noeviction");
    bool has_tls = strcmp(settings_text(s, "tls-port", "0"), "0") != 0;
    bool has_limit = strcmp(settings_text(s, "maxmemory", "0"), "0") != 0;
    char hash[sizeof s->default_hash];

    for (const struct setting *g = s->given; g < s->given + s->n_given; g++) {
        if ((g->row->effect == DIRECTIVE_REFUSED ||
             (g->row->effect == DIRECTIVE_REFUSED_WITH_TLS && has_tls)) &&
            position(g->row->values, g->value) < 0) {
            return refuse(g->name, g->row, info);
        }
    }
    hash_password(settings_text(s, "requirepass", ""), hash);
    if (s->default_hash[0] != '\0' && strcmp(s->default_hash, hash) != 0) {
        return err_set(info, ERR_INVALID,
                       "user default has another password than requirepass: "
                       "remove that line, and set requirepass to the password "
                       "that clients use");
    }
    if (has_limit && settings_text(s, "memory-max", NULL) != NULL) {
        return err_set(info, ERR_INVALID,
                       "maxmemory and memory-max are the same limit: set only "
                       "maxmemory");
    }
    if (has_limit && strcmp(policy, "noeviction") != 0) {
        return err_set(info, ERR_INVALID,
                       "maxmemory-policy %s is not supported with maxmemory, "
                       "because no key is evicted: set noeviction, and writes "
                       "fail at the limit",
                       policy);
    }
    return 0;
}

int settings_export(const struct settings *s, bool is_gateway,
                    struct err_info *info)
{
    for (const struct setting *g = s->given; g < s->given + s->n_given; g++) {
        char name[80];

        /* Only a gateway has a login at a cluster. */
        if (!g->row->is_option ||
            (is_gateway ? g->row->effect == DIRECTIVE_OF_NODE
                        : strncmp(g->name, "cluster-", 8) == 0)) {
            continue;
        }
        (void)snprintf(name, sizeof name, "CONCORDKV_%s%s",
                       is_gateway ? "GATEWAY_" : "", g->name);
        for (char *at = name; *at != '\0'; at++) {
            *at = (char)(*at == '-' ? '_' : toupper(*at));
        }
        if (setenv(name, g->value, 1) != 0) {
            return err_set(info, ERR_NOMEM, "out of memory");
        }
    }
    return 0;
}

void settings_log_ignored(const struct settings *s, bool is_gateway)
{
    for (const struct directive *d = directives; d->names != NULL; d++) {
        bool is_unknown = d->effect == DIRECTIVE_UNKNOWN;
        bool is_ignored = is_unknown || d->effect == DIRECTIVE_IGNORED ||
                          (d->effect == DIRECTIVE_OF_NODE && is_gateway);
        char names[2 * LOG_NAMES_MAX];
        int used = 0;

        for (size_t i = 0; is_ignored && i < s->n_given; i++) {
            /* A node applies save points, so do not list them as ignored. An
             * empty `save` is listed, because it does not turn durability
             * off. */
            bool has_points = !is_gateway &&
                              strcmp(s->given[i].name, "save") == 0 &&
                              s->given[i].value[0] != '\0';

            if (s->given[i].row == d && !has_points) {
                used += sprintf(names + used, ",%.64s", s->given[i].name);
            }
            if (used > (i + 1 < s->n_given ? LOG_NAMES_MAX : 0)) {
                server_log_event(is_unknown ? EVENT_WARN : EVENT_INFO,
                                 "settings_ignored names=%s why=\"%s\"",
                                 names + 1, d->text);
                used = 0;
            }
        }
    }
}
