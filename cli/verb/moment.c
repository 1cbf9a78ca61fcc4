/* Parses and prints points in time; see moment.h. */
#include "cli/verb/moment.h"

#include <ctype.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "util/value.h"

enum { TEXT_MAX = 80, UNSET = -1, ZONE_S_MAX = 14 * 3600 };

/* The forms of strptime, for text in capitals. The first that matches is taken.
 */
static const struct date_form {
    const char *form;
    int days_back; /* from today; UNSET if the form does not say */
} dates[] = {{"%Y-%m-%d", UNSET},    {"%Y/%m/%d", UNSET},
             {"%d.%m.%Y", UNSET},    {"%a, %d %b %Y", UNSET},
             {"%a %d %b %Y", UNSET}, {"%d %b %Y", UNSET},
             {"%a %b %d", UNSET},    {"%b %d", UNSET},
             {"TODAY", 0},           {"YESTERDAY", 1}};
static const char *const times[] = {"%I:%M:%S %p", "%I:%M %p", "%I %p",
                                    "%H:%M:%S", "%H:%M"};

static const char unknown_form[] =
    "is not a time; write '2026-12-26 12:41:00', 2026-12-26T12:41:00Z, 12:41 "
    "or '10m ago'";

/* The parts of a typed time. */
struct parts {
    struct tm tm;
    int ms;
    int days_back; /* as in struct date_form */
    /* UNSET unless the text names the local zone: CET (0) or CEST (1). */
    int is_dst;
    bool has_date, has_year, has_zone;
    long zone_s; /* the offset of the zone, positive east of UTC */
};

uint64_t moment_now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

char *moment_format(char out[MOMENT_TEXT_MAX], uint64_t ms)
{
    time_t seconds = (time_t)(ms / 1000);
    struct tm tm;
    size_t n = ms == 0 || gmtime_r(&seconds, &tm) == NULL
                   ? 0
                   : strftime(out, MOMENT_TEXT_MAX, "%Y-%m-%dT%H:%M:%S", &tm);
    if (n == 0) {
        (void)snprintf(out, MOMENT_TEXT_MAX, "unknown");
    } else {
        (void)snprintf(out + n, MOMENT_TEXT_MAX - n, ".%03uZ",
                       (unsigned)(ms % 1000));
    }
    return out;
}

/* ---- the parts ---- */

static size_t count_digits(const char *text)
{
    return strspn(text, "0123456789");
}

/* If the text at *at begins with the form, advance *at and update tm. */
static bool take(const char **at, const char *form, struct tm *tm)
{
    struct tm changed = *tm;
    const char *end = strptime(*at, form, &changed);
    /* strptime can stop inside a number: "%d" takes the 4 of "41". */
    if (end == NULL || count_digits(end) > 0) {
        return false;
    }
    *at = end;
    *tm = changed;
    return true;
}

/* Take an optional fraction of a second, and return it in milliseconds. Digits
 * after the third are dropped. */
static int take_fraction(const char **at)
{
    int ms = 0;
    if ((**at == '.' || **at == ',') && isdigit((unsigned char)(*at)[1])) {
        (*at)++;
        for (int unit = 100; isdigit((unsigned char)**at); unit /= 10) {
            ms += unit * (*(*at)++ - '0');
        }
    }
    return ms;
}

static bool take_date(const char **at, struct parts *p)
{
    for (size_t i = 0; i < sizeof dates / sizeof *dates; i++) {
        if (take(at, dates[i].form, &p->tm)) {
            p->days_back = dates[i].days_back;
            p->has_date = p->days_back == UNSET;
            p->has_year = strstr(dates[i].form, "%Y") != NULL;
            return true;
        }
    }
    return false;
}

static bool take_time(const char **at, struct parts *p)
{
    for (size_t i = 0; i < sizeof times / sizeof *times; i++) {
        if (take(at, times[i], &p->tm)) {
            p->ms = strcmp(times[i], "%H:%M:%S") == 0 ? take_fraction(at) : 0;
            return true;
        }
    }
    return false;
}

/* Take an optional zone: UTC, an offset, or a name of the local zone. */
static void take_zone(const char **at, struct parts *p)
{
    struct tm tm = {0};
    *at += strspn(*at, " ");
    p->has_zone = take(at, "UTC", &tm) || take(at, "GMT", &tm);
    p->has_zone |= take(at, "%z", &tm);
    p->zone_s = tm.tm_gmtoff;
    for (int i = 0; i < 2 && !p->has_zone && p->is_dst == UNSET; i++) {
        size_t size = strlen(tzname[i]); /* can be 0 without a zone file */
        if (size > 0 && strncasecmp(*at, tzname[i], size) == 0) {
            *at += size;
            p->is_dst = i;
        }
    }
}

static bool split(const char *at, struct parts *p)
{
    /* strptime would take "12:4" for 12:04. */
    for (const char *c = at; (c = strchr(c, ':')) != NULL;) {
        if (count_digits(++c) != 2) {
            return false;
        }
    }
    if (take_date(&at, p)) {
        if (*at == '\0') {
            return true;
        }
        at += strspn(at, "T,_");
        (void)take(&at, " AT", &p->tm);
    }
    if (!take_time(&at, p)) {
        return false;
    }
    take_zone(&at, p);
    if (p->has_date && !p->has_year) {
        p->has_year = take(&at, " %Y", &p->tm); /* as `date` prints it */
    }
    return *at == '\0' && labs(p->zone_s) <= ZONE_S_MAX;
}

/* ---- the moment ---- */

static bool is_same(const struct tm *a, const struct tm *b)
{
    return a->tm_year == b->tm_year && a->tm_mon == b->tm_mon &&
           a->tm_mday == b->tm_mday && a->tm_hour == b->tm_hour &&
           a->tm_min == b->tm_min && a->tm_sec == b->tm_sec;
}

/* Whether TZ is a POSIX rule or the name of a zone file; without TZ, whether
 * the machine has a zone, which the images have not. The C library takes
 * anything else for UTC, and reports no error. */
static bool is_zone_known(void)
{
    static const char rule[] =
        "@(?(Etc/)@(UTC|GMT)|@([A-Za-z][A-Za-z]+([A-Za-z])|<*>)"
        "?([+-])?([0-9])[0-9]*(:[0-9][0-9])?([A-Za-z<]*))";
    const char *name = getenv("TZ"), *dir = getenv("TZDIR");
    char path[PATH_MAX], magic[sizeof "TZif"] = "";
    name = name == NULL ? "/etc/localtime" : name + (name[0] == ':');
    dir = dir != NULL && dir[0] != '\0' ? dir : "/usr/share/zoneinfo";
    (void)snprintf(path, sizeof path, "%s/%s", name[0] == '/' ? "" : dir, name);
    FILE *file = fopen(path, "re");
    if (file != NULL) {
        magic[fread(magic, 1, sizeof magic - 1, file)] = '\0';
        (void)fclose(file);
    }
    return strcmp(magic, "TZif") == 0 || fnmatch(rule, name, FNM_EXTMATCH) == 0;
}

/* Convert a date and time to Unix time. Returns the number of matches: 1
 * normally, 0 if that time does not exist, and 2 if a change of the clocks
 * repeats it. */
static int convert(const struct parts *p, const struct tm *wanted, time_t *out)
{
    struct tm tm = *wanted;
    int n = 0;
    if (p->has_zone) {
        *out = timegm(&tm) - p->zone_s;
        return is_same(&tm, wanted);
    }
    for (int is_dst = 0; is_dst < 2; is_dst++) {
        tm = *wanted;
        tm.tm_isdst = is_dst;
        time_t t = mktime(&tm);
        if (is_same(&tm, wanted) && (n == 0 || t != *out) &&
            (p->is_dst == UNSET || p->is_dst == is_dst)) {
            *out = t;
            n++;
        }
    }
    return n;
}

/* Return the date and time of the parts. Take a missing date or year from
 * `now`, minus `back` days or years. */
static struct tm complete(const struct parts *p, time_t now, int back)
{
    time_t shifted = now + p->zone_s;
    struct tm tm = {0};
    (void)(p->has_zone ? gmtime_r(&shifted, &tm) : localtime_r(&now, &tm));
    if (!p->has_date) {
        tm.tm_mday -= p->days_back != UNSET ? p->days_back : back;
        (void)timegm(&tm); /* only to normalize the date */
    } else {
        tm.tm_year = p->has_year ? p->tm.tm_year : tm.tm_year - back;
        tm.tm_mon = p->tm.tm_mon;
        tm.tm_mday = p->tm.tm_mday;
    }
    tm.tm_hour = p->tm.tm_hour;
    tm.tm_min = p->tm.tm_min;
    tm.tm_sec = p->tm.tm_sec;
    return tm;
}

/* This function and the next two return NULL on success, or else a description
 * of the problem. */
static const char *parse_calendar(const char *text, uint64_t now_ms,
                                  uint64_t *out)
{
    struct parts p = {.days_back = UNSET, .is_dst = UNSET};
    time_t now = (time_t)(now_ms / 1000), t = 0;
    int n = 0;
    tzset();
    if (!split(text, &p)) {
        return unknown_form;
    }
    if (!p.has_zone && !is_zone_known()) {
        return "is a local time, but TZ names no installed time zone; set "
               "TZ, or add an offset such as -05:00";
    }
    for (int back = 0; back < 2 && (back == 0 || t > now); back++) {
        struct tm wanted = complete(&p, now, back);
        n = convert(&p, &wanted, &t);
    }
    *out = t > 0 ? (uint64_t)t * 1000 + (uint64_t)p.ms : 0;
    return n == 1   ? NULL
           : n == 0 ? "does not exist in the calendar or in this time zone"
                    : "occurs twice in this time zone; add an offset such as "
                      "+01:00";
}

static const char *parse_unix(const char *at, uint64_t *out)
{
    enum { SECONDS_DIGITS_MAX = 11, MS_DIGITS = 13 };
    size_t n = count_digits(at);
    *out = 0;
    for (size_t i = 0; i < n && i < MS_DIGITS; i++) {
        *out = *out * 10 + (uint64_t)(*at++ - '0');
    }
    if (n <= SECONDS_DIGITS_MAX) {
        *out = *out * 1000 + (uint64_t)take_fraction(&at);
    }
    return n > 0 && *at == '\0' ? NULL : unknown_form;
}

/* Parse the duration of "10m ago". A number without a unit is refused. */
static const char *parse_age(struct bytes text, uint64_t now_ms, uint64_t *out)
{
    struct err_info ignored;
    uint64_t ms;
    text = value_trim(text);
    if (text.size == 0 || !isalpha(text.data[text.size - 1]) ||
        value_parse(text, VALUE_TIME, 0, now_ms, &ms, &ignored) != 0) {
        return unknown_form;
    }
    *out = now_ms - ms;
    return NULL;
}

int moment_parse(const char *text, uint64_t now_ms, uint64_t *out,
                 struct err_info *info)
{
    struct bytes word = value_trim(bytes_of(text));
    char upper[TEXT_MAX] = "", shown[TEXT_MAX];
    const char *problem = NULL;
    uint64_t ms = now_ms;
    size_t n = word.size < TEXT_MAX ? word.size : 0;
    for (size_t i = 0; i < n; i++) {
        upper[i] = (char)toupper(word.data[i]);
    }
    if (n > 3 && strcmp(upper + n - 3, "AGO") == 0) {
        problem = parse_age((struct bytes){word.data, n - 3}, now_ms, &ms);
    } else if (upper[0] == '-') {
        problem = parse_age(bytes_after(word, 1), now_ms, &ms);
    } else if (upper[0] == '@') {
        problem = parse_unix(upper + 1, &ms);
    } else if (strcmp(upper, "NOW") != 0) {
        problem = parse_calendar(upper, now_ms, &ms);
    }
    if (problem != NULL || ms == 0) {
        return err_set(info, ERR_INVALID, "'%s' %s",
                       err_escape(shown, sizeof shown, text, strlen(text)),
                       problem != NULL ? problem : "is not after 1970");
    }
    *out = ms;
    return 0;
}
