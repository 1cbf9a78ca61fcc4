/* Parses and prints points in time; see moment.h. */
#include "cli/verb/moment.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "util/value.h"

enum { TEXT_MAX = 80, UNSET = -1, HOUR_S = 3600 };

static const char *const months[] = {
    "january", "february", "march",     "april",   "may",      "june",
    "july",    "august",   "september", "october", "november", "december"};
static const char *const weekdays[] = {"monday",   "tuesday", "wednesday",
                                       "thursday", "friday",  "saturday",
                                       "sunday"};

static const char unknown_form[] =
    "is not a time; write '2026-12-26 12:41:00', 2026-12-26T12:41:00Z, 12:41 "
    "or '10m ago'";

/* The parts of a typed time. The fields from year to is_dst are UNSET if the
 * text lacks them. */
struct parts {
    int year, month, day, days_back;
    int hour, is_pm;
    /* Set if the text names the local zone, such as CET (0) or CEST (1). */
    int is_dst;
    int minute, second, ms;
    bool has_weekday, has_zone;
    int zone_s; /* the offset of the zone in seconds, positive east of UTC */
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

/* ---- words: each function advances *at, and returns whether it is valid ----
 */

static size_t count_digits(const char *text)
{
    return strspn(text, "0123456789");
}

static bool take_number(const char **at, size_t min, size_t max, int *out)
{
    size_t n = count_digits(*at);
    *out = 0;
    for (size_t i = 0; i < n && i < max; i++) {
        *out = *out * 10 + (*(*at)++ - '0');
    }
    return n >= min;
}

static bool take_char(const char **at, char c)
{
    bool found = **at == c;
    *at += found;
    return found;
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

static bool take_time(const char **at, struct parts *p)
{
    if (p->hour != UNSET || !take_number(at, 1, 2, &p->hour)) {
        return false;
    }
    if (take_char(at, ':') && !take_number(at, 2, 2, &p->minute)) {
        return false;
    }
    if (take_char(at, ':')) {
        if (!take_number(at, 2, 2, &p->second)) {
            return false;
        }
        p->ms = take_fraction(at);
    }
    return count_digits(*at) == 0;
}

/* Take a date such as 2026-12-26, 2026/12/26 or 26.12.2026. "1/2/2026" is
 * refused, because it has two meanings. */
static bool take_date(const char **at, struct parts *p)
{
    size_t n = count_digits(*at);
    char separator = (*at)[n];
    bool ok = p->year == UNSET && p->month == UNSET && p->day == UNSET;
    if (n == 4) {
        ok = ok && take_number(at, 4, 4, &p->year) &&
             take_char(at, separator) && take_number(at, 1, 2, &p->month) &&
             take_char(at, separator) && take_number(at, 1, 2, &p->day);
    } else {
        ok = ok && take_number(at, 1, 2, &p->day) && take_char(at, '.') &&
             take_number(at, 1, 2, &p->month) && take_char(at, '.') &&
             take_number(at, 4, 4, &p->year);
    }
    return ok && count_digits(*at) == 0;
}

static bool is_meridiem(const char *text)
{
    text += strspn(text, " ");
    return strncmp(text, "am", 2) == 0 || strncmp(text, "pm", 2) == 0;
}

static bool take_digits(const char **at, struct parts *p)
{
    size_t n = count_digits(*at);
    const char *next = *at + n;
    if (*next == ':' || is_meridiem(next)) {
        return take_time(at, p);
    }
    if (*next != '\0' && strchr("-/.", *next) != NULL) {
        return take_date(at, p);
    }
    return n == 4 ? p->year == UNSET && take_number(at, 4, 4, &p->year)
                  : n <= 2 && p->day == UNSET && take_number(at, 1, 2, &p->day);
}

/* Take an offset such as +01, +0100 or +01:00, which may follow "UTC". */
static bool take_zone(const char **at, struct parts *p)
{
    int sign = *(*at)++ == '-' ? -1 : 1, hours, minutes = 0;
    bool ok = p->hour != UNSET && p->zone_s == 0 && count_digits(*at) != 3 &&
              take_number(at, 1, 2, &hours) && hours <= 14;
    if (ok && (take_char(at, ':') || count_digits(*at) > 0)) {
        ok = take_number(at, 2, 2, &minutes) && minutes < 60;
    }
    if (ok) {
        p->has_zone = true;
        p->zone_s = sign * (hours * HOUR_S + minutes * 60);
    }
    return ok && count_digits(*at) == 0;
}

/* Find the name that begins with the word, which needs at least three letters.
 * Returns its position counted from 1, or 0 if there is none. */
static int find_name(struct bytes word, const char *const *names, int n)
{
    for (int i = 0; i < n && word.size >= 3; i++) {
        if (bytes_starts(bytes_of(names[i]), word)) {
            return i + 1;
        }
    }
    return 0;
}

static bool is_local_zone(struct bytes word, int is_dst)
{
    return strlen(tzname[is_dst]) == word.size &&
           strncasecmp(tzname[is_dst], (const char *)word.data, word.size) == 0;
}

static bool take_word(const char **at, struct parts *p)
{
    struct bytes word = {(const uint8_t *)*at,
                         strspn(*at, "abcdefghijklmnopqrstuvwxyz")};
    int month = find_name(word, months, 12);
    *at += word.size;
    if (bytes_is(word, "z") || bytes_is(word, "utc") || bytes_is(word, "gmt")) {
        p->has_zone = true;
    } else if (bytes_is(word, "am") || bytes_is(word, "pm")) {
        p->is_pm = bytes_is(word, "pm");
    } else if (bytes_is(word, "today") || bytes_is(word, "yesterday")) {
        p->days_back = bytes_is(word, "yesterday");
    } else if (month != 0 && p->month == UNSET) {
        p->month = month;
    } else if (is_local_zone(word, 0) || is_local_zone(word, 1)) {
        p->is_dst = !is_local_zone(word, 0);
    } else if (find_name(word, weekdays, 7) != 0) {
        p->has_weekday = true;
    } else {
        return bytes_is(word, "t") || bytes_is(word, "at");
    }
    return true;
}

static bool split(const char *at, struct parts *p)
{
    bool ok = true;
    while (ok && *(at += strspn(at, " \t,_")) != '\0') {
        ok = isdigit((unsigned char)*at) ? take_digits(&at, p)
             : *at == '+' || *at == '-'  ? take_zone(&at, p)
                                         : take_word(&at, p);
    }
    if (ok && p->is_pm != UNSET) {
        ok = p->hour >= 1 && p->hour <= 12;
        p->hour = p->hour % 12 + 12 * p->is_pm;
    }
    if (p->month != UNSET || p->day != UNSET || p->year != UNSET) {
        return ok && p->month != UNSET && p->day != UNSET &&
               p->days_back == UNSET;
    }
    /* Refuse a weekday without a date, so that "Friday 12:41" is not taken for
     * today. */
    return ok && !p->has_weekday && (p->hour != UNSET || p->days_back != UNSET);
}

/* ---- the moment ---- */

static bool is_same(const struct tm *a, const struct tm *b)
{
    return a->tm_year == b->tm_year && a->tm_mon == b->tm_mon &&
           a->tm_mday == b->tm_mday && a->tm_hour == b->tm_hour &&
           a->tm_min == b->tm_min && a->tm_sec == b->tm_sec;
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
    if (p->month == UNSET) {
        tm.tm_mday -= p->days_back != UNSET ? p->days_back : back;
        (void)timegm(&tm); /* only to normalize the date */
    } else {
        tm.tm_year = p->year != UNSET ? p->year - 1900 : tm.tm_year - back;
        tm.tm_mon = p->month - 1;
        tm.tm_mday = p->day;
    }
    tm.tm_hour = p->hour != UNSET ? p->hour : 0;
    tm.tm_min = p->minute;
    tm.tm_sec = p->second;
    return tm;
}

/* This function and the next two return NULL on success, or else a description
 * of the problem. */
static const char *parse_calendar(const char *text, uint64_t now_ms,
                                  uint64_t *out)
{
    struct parts p = {.year = UNSET,
                      .month = UNSET,
                      .day = UNSET,
                      .days_back = UNSET,
                      .hour = UNSET,
                      .is_pm = UNSET,
                      .is_dst = UNSET};
    time_t now = (time_t)(now_ms / 1000), t = 0;
    int n = 0;
    tzset();
    if (!split(text, &p)) {
        return unknown_form;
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
    char lower[TEXT_MAX] = "", shown[TEXT_MAX];
    const char *problem = NULL;
    uint64_t ms = now_ms;
    size_t n = word.size < TEXT_MAX ? word.size : 0;
    for (size_t i = 0; i < n; i++) {
        lower[i] = (char)tolower(word.data[i]);
    }
    if (n > 3 && strcmp(lower + n - 3, "ago") == 0) {
        problem = parse_age((struct bytes){word.data, n - 3}, now_ms, &ms);
    } else if (lower[0] == '-') {
        problem = parse_age(bytes_after(word, 1), now_ms, &ms);
    } else if (lower[0] == '@') {
        problem = parse_unix(lower + 1, &ms);
    } else if (strcmp(lower, "now") != 0) {
        problem = parse_calendar(lower, now_ms, &ms);
    }
    if (problem != NULL || ms == 0) {
        return err_set(info, ERR_INVALID, "'%s' %s",
                       err_escape(shown, sizeof shown, text, strlen(text)),
                       problem != NULL ? problem : "is not after 1970");
    }
    *out = ms;
    return 0;
}
