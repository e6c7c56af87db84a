// SPDX-License-Identifier: Apache-2.0
//
// Parses "UNIT since DATE [TIME] [ZONE]". All of the text must be understood, because an ignored
// remainder could be a time zone. Each take_ function advances `*at` past what it has recognized.

#include "engine/ops/time/units.h"

#include <string.h>
#include <strings.h>

#define COUNT(list) (sizeof(list) / sizeof *(list))

enum { NAMES_MAX = 7 };

static const char *const calendars[][NAMES_MAX] = {
    [TSI_CALENDAR_STANDARD] = {"standard", "gregorian"},
    [TSI_CALENDAR_GREGORIAN] = {"proleptic_gregorian"},
    [TSI_CALENDAR_TAI] = {"tai"},
    [TSI_CALENDAR_JULIAN] = {"julian"},
    [TSI_CALENDAR_365] = {"noleap", "365_day"},
    [TSI_CALENDAR_366] = {"all_leap", "366_day"},
    [TSI_CALENDAR_360] = {"360_day"},
};

enum { ANY_CALENDAR = -1 };

static const struct {
    int64_t step_ns;
    int calendar;
    const char *names[NAMES_MAX];
} steps[] = {
    {1, ANY_CALENDAR, {"nanoseconds", "nanosecond", "ns"}},
    {1000, ANY_CALENDAR, {"microseconds", "microsecond", "microsecs", "microsec", "us"}},
    {1000000,
     ANY_CALENDAR,
     {"milliseconds", "millisecond", "millisecs", "millisec", "msecs", "msec", "ms"}},
    {TSI_SECOND_NS, ANY_CALENDAR, {"seconds", "second", "secs", "sec", "s"}},
    {60 * TSI_SECOND_NS, ANY_CALENDAR, {"minutes", "minute", "mins", "min"}},
    {3600 * TSI_SECOND_NS, ANY_CALENDAR, {"hours", "hour", "hrs", "hr", "h"}},
    {TSI_DAY_NS, ANY_CALENDAR, {"days", "day", "d"}},
    {30 * TSI_DAY_NS, TSI_CALENDAR_360, {"months", "month"}},
    {365 * TSI_DAY_NS, TSI_CALENDAR_365, {"common_years", "common_year"}},
};

static void
take_blanks(const char **at)
{
    *at += strspn(*at, " \t");
}

static bool
take_char(const char **at, char wanted)
{
    const bool is_there = **at == wanted;
    *at += is_there;
    return is_there;
}

// Takes one of the words in any case, and the blanks around it.
static bool
take_word(const char **at, const char *const words[NAMES_MAX])
{
    take_blanks(at);
    const size_t length = strcspn(*at, " \t+-");
    for (int i = 0; i < NAMES_MAX && words[i] != NULL; i++) {
        if (strlen(words[i]) == length && strncasecmp(*at, words[i], length) == 0) {
            *at += length;
            take_blanks(at);
            return true;
        }
    }
    return false;
}

// Returns the number of digits taken.
static int
take_number(const char **at, int digits_max, int *number)
{
    int digits = 0;
    for (*number = 0; digits < digits_max && **at >= '0' && **at <= '9'; digits++) {
        *number = 10 * *number + (*(*at)++ - '0');
    }
    return digits;
}

// Takes an optional field of a date. Returns false for a separator without a number.
static bool
take_field(const char **at, char separator, int *number)
{
    return !take_char(at, separator) || take_number(at, 2, number) > 0;
}

static int
take_sign(const char **at)
{
    return take_char(at, '-') ? -1 : take_char(at, '+');
}

static bool
take_date(const char **at, tess_date *date)
{
    const int sign = take_sign(at);
    const int digits = take_number(at, 9, &date->year);
    date->year *= sign < 0 ? -1 : 1;
    // A long number alone, such as 19900101, is hardly meant as a year.
    return digits > 0 && (digits <= 4 || **at == '-') && take_field(at, '-', &date->month) &&
           take_field(at, '-', &date->day) && strspn(*at, "0123456789") == 0;
}

static bool
take_time(const char **at, tess_date *date)
{
    take_blanks(at);
    const bool is_announced = take_char(at, 'T');
    if (take_number(at, 2, &date->hour) == 0) {
        return !is_announced;
    }
    if (!take_field(at, ':', &date->minute)) {
        return false;
    }
    const bool has_seconds = **at == ':';
    const bool ok = take_field(at, ':', &date->second);
    if (has_seconds && take_char(at, '.')) {
        for (int digits = take_number(at, 9, &date->nanosecond); digits < 9; digits++) {
            date->nanosecond *= 10;
        }
        *at += strspn(*at, "0123456789");
    }
    return ok && strspn(*at, "0123456789") == 0;
}

// An offset is h, hh, hmm, hhmm or hh:mm. Only an offset of zero may lack the sign.
static bool
take_zone(const char **at, int *offset_minutes)
{
    take_word(at, (const char *[NAMES_MAX]){"Z", "UTC", "GMT"});
    const int sign = take_sign(at);
    int hours = 0;
    int minutes = 0;
    const int digits = take_number(at, 4, &hours);
    if (digits == 0) {
        return sign == 0;
    }
    if (digits > 2) {
        minutes = hours % 100;
        hours /= 100;
    } else if (!take_field(at, ':', &minutes)) {
        return false;
    }
    take_blanks(at);
    *offset_minutes = sign * (60 * hours + minutes);
    return hours < 24 && minutes < 60 && (sign != 0 || hours + minutes == 0);
}

static bool
find_calendar(const char *name, enum tsi_calendar *calendar)
{
    for (size_t i = 0; i < COUNT(calendars); i++) {
        if (take_word(&name, calendars[i])) {
            *calendar = (enum tsi_calendar)i;
            return *name == '\0';
        }
    }
    return false;
}

const char *
tsi_units_calendar_name(enum tsi_calendar calendar)
{
    return calendars[calendar][0];
}

tess_status
tsi_units_parse(const char *text, const char *calendar, struct tsi_units *units,
                struct tsi_error *error)
{
    *units = (struct tsi_units){.calendar = TSI_CALENDAR_STANDARD};
    if (calendar != NULL && !find_calendar(calendar, &units->calendar)) {
        return tsi_error_set(error, TESS_EINVAL, "the calendar '%s' is not supported", calendar);
    }
    if (text == NULL) {
        return tsi_error_set(error, TESS_EINVAL, "the times have no units");
    }
    const char *at = text;
    size_t step = 0;
    while (step < COUNT(steps) && !take_word(&at, steps[step].names)) {
        step++;
    }
    if (step == COUNT(steps) && strstr(text, " since ") != NULL) {
        return tsi_error_set(error, TESS_EINVAL,
                             "the units '%s' must count days or a smaller unit of time", text);
    }
    tess_date date = {.month = 1, .day = 1};
    int offset_minutes = 0;
    if (step == COUNT(steps) || !take_word(&at, (const char *[NAMES_MAX]){"since"}) ||
        !take_date(&at, &date) || !take_time(&at, &date) || !take_zone(&at, &offset_minutes) ||
        *at != '\0') {
        return tsi_error_set(error, TESS_EINVAL,
                             "the units '%s' are not of the form 'days since 1990-01-31 12:00:00'",
                             text);
    }
    if (steps[step].calendar != ANY_CALENDAR && steps[step].calendar != (int)units->calendar) {
        return tsi_error_set(error, TESS_EINVAL, "the units '%s' need the calendar %s", text,
                             calendars[steps[step].calendar][0]);
    }
    if (!tsi_calendar_instant(units->calendar, date, &units->origin)) {
        return tsi_error_set(error, TESS_EINVAL,
                             "the date in '%s' does not exist in the calendar %s", text,
                             tsi_units_calendar_name(units->calendar));
    }
    units->origin -= (tsi_instant)offset_minutes * 60 * TSI_SECOND_NS;
    units->step_ns = steps[step].step_ns;
    return TESS_OK;
}
