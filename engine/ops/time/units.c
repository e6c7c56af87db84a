// SPDX-License-Identifier: Apache-2.0
//
// Parses "UNIT since DATE". Each take_ function advances `*at` past what it has recognized.

#include "engine/ops/time/units.h"

#include <stdatomic.h>
#include <string.h>
#include <strings.h>

#include "engine/base/checksum.h"
#include "engine/base/log.h"
#include "engine/ops/time/date_text.h"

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

// One operation parses the same units many times, so a warning is not repeated at once.
static void
warn_of_ambiguity(const char *text, const struct tsi_units *units)
{
    static _Atomic uint64_t last_checksum;
    const uint64_t checksum = tsi_checksum(text, strlen(text)) + units->calendar;
    if (atomic_exchange(&last_checksum, checksum) != checksum) {
        const tess_date date = tsi_calendar_date(units->calendar, units->origin);
        tsi_log(TSI_LOG_WARNING, "ambiguous time units",
                "'%s' is taken to count from %04d-%02d-%02d %02d:%02d:%02d UTC; other programs may "
                "read it differently",
                text, date.year, date.month, date.day, date.hour, date.minute, date.second);
    }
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
    struct tsi_date_text parsed;
    if (step == COUNT(steps) || !take_word(&at, (const char *[NAMES_MAX]){"since"}) ||
        !tsi_date_text_parse(at, &parsed)) {
        return tsi_error_set(error, TESS_EINVAL,
                             "the units '%s' are not of the form 'days since 1990-01-31 12:00:00'",
                             text);
    }
    if (steps[step].calendar != ANY_CALENDAR && steps[step].calendar != (int)units->calendar) {
        return tsi_error_set(error, TESS_EINVAL, "the units '%s' need the calendar %s", text,
                             calendars[steps[step].calendar][0]);
    }
    if (!tsi_calendar_instant(units->calendar, parsed.date, &units->origin)) {
        return tsi_error_set(error, TESS_EINVAL,
                             "the date in '%s' does not exist in the calendar %s", text,
                             tsi_units_calendar_name(units->calendar));
    }
    units->origin -= (tsi_instant)parsed.offset_minutes * 60 * TSI_SECOND_NS;
    units->step_ns = steps[step].step_ns;
    if (parsed.is_ambiguous) {
        warn_of_ambiguity(text, units);
    }
    return TESS_OK;
}
