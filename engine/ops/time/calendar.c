// SPDX-License-Identifier: Apache-2.0
//
// A calendar is defined by the day on which each of its months starts. Months are numbered from
// January of year 0, which a tess_date calls −1 in the calendars without a year 0.

#include "engine/ops/time/calendar.h"

#include <string.h>

// The standard calendar omits ten dates after the fourth day of this month.
enum { REFORM_MONTH = 1582 * 12 + 9, REFORM_DAY = 4, REFORM_GAP = 10 };

static int64_t
floor_divide(int64_t a, int64_t b)
{
    return a / b - (a % b < 0);
}

static bool
has_year_zero(enum tsi_calendar calendar)
{
    return calendar != TSI_CALENDAR_STANDARD && calendar != TSI_CALENDAR_JULIAN;
}

static int64_t
month_start(enum tsi_calendar calendar, int64_t month)
{
    static const int before[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334};
    const int64_t year = floor_divide(month, 12);
    const int64_t common = 365 * year + before[month - 12 * year];
    const int64_t last = floor_divide(month - 2, 12); // the year of the last complete February
    const int64_t julian = common + floor_divide(last, 4) + 1;
    const int64_t gregorian = julian - floor_divide(last, 100) + floor_divide(last, 400);
    switch (calendar) {
    case TSI_CALENDAR_STANDARD: // the Gregorian year 0 began two days after the Julian one
        return month <= REFORM_MONTH ? julian : gregorian + 2;
    case TSI_CALENDAR_JULIAN:
        return julian;
    case TSI_CALENDAR_365:
        return common;
    case TSI_CALENDAR_366:
        return common + last + 1;
    case TSI_CALENDAR_360:
        return 30 * month;
    default:
        return gregorian;
    }
}

// No month has more than 31 days, so no step goes past the result.
static int64_t
month_of(enum tsi_calendar calendar, int64_t day)
{
    int64_t month = floor_divide(day, day < 0 ? 28 : 31);
    while (month_start(calendar, month + 1) <= day) {
        month += 1 + (day - month_start(calendar, month + 1)) / 31;
    }
    return month;
}

static int64_t
day_of(tsi_instant instant)
{
    return (int64_t)(instant / TSI_DAY_NS) - (instant % TSI_DAY_NS < 0);
}

static int
omitted_days(enum tsi_calendar calendar, int64_t month, int day)
{
    return calendar == TSI_CALENDAR_STANDARD && month == REFORM_MONTH && day > REFORM_DAY
               ? REFORM_GAP
               : 0;
}

tess_date
tsi_calendar_date(enum tsi_calendar calendar, tsi_instant instant)
{
    const int64_t days = day_of(instant);
    const int64_t month = month_of(calendar, days);
    const int64_t year = floor_divide(month, 12);
    const int day = (int)(days - month_start(calendar, month)) + 1;
    const int64_t rest_ns = (int64_t)(instant - (tsi_instant)days * TSI_DAY_NS);
    const int seconds = (int)(rest_ns / TSI_SECOND_NS);
    return (tess_date){.year = (int)year - (year <= 0 && !has_year_zero(calendar)),
                       .month = (int)(month - 12 * year) + 1,
                       .day = day + omitted_days(calendar, month, day),
                       .hour = seconds / 3600,
                       .minute = seconds / 60 % 60,
                       .second = seconds % 60,
                       .nanosecond = (int)(rest_ns % TSI_SECOND_NS)};
}

// A date exists if its instant leads back to it.
bool
tsi_calendar_instant(enum tsi_calendar calendar, tess_date date, tsi_instant *instant)
{
    const int64_t year = (int64_t)date.year + (date.year < 0 && !has_year_zero(calendar));
    const int64_t month = 12 * year + date.month - 1;
    const int64_t days =
        month_start(calendar, month) + date.day - 1 - omitted_days(calendar, month, date.day);
    const int64_t seconds = ((days * 24 + date.hour) * 60 + date.minute) * 60 + date.second;
    *instant = (tsi_instant)seconds * TSI_SECOND_NS + date.nanosecond;
    if (*instant < -TSI_INSTANT_MAX || *instant > TSI_INSTANT_MAX) {
        return false;
    }
    const tess_date back = tsi_calendar_date(calendar, *instant);
    return memcmp(&back, &date, sizeof date) == 0;
}

int64_t
tsi_calendar_cycle(enum tsi_calendar calendar, tess_period period)
{
    switch (period) {
    case TESS_PERIOD_SEASON:
        return 4;
    case TESS_PERIOD_MONTH:
        return 12;
    case TESS_PERIOD_DAY:
        return month_start(calendar, 1);
    case TESS_PERIOD_DAY_OF_YEAR: // year 0 is a leap year wherever there are any
        return month_start(calendar, 12);
    case TESS_PERIOD_HOUR:
        return 24;
    default:
        return 0;
    }
}

int64_t
tsi_calendar_label(enum tsi_calendar calendar, tess_period period, tsi_instant instant)
{
    const int64_t day = day_of(instant);
    const int64_t month = month_of(calendar, day);
    const int64_t year = floor_divide(month, 12);
    switch (period) {
    case TESS_PERIOD_YEAR:
        return year;
    case TESS_PERIOD_YEAR_MONTH:
        return month;
    case TESS_PERIOD_DATE:
        return day;
    case TESS_PERIOD_SEASON:
        return (month - 12 * year + 1) % 12 / 3;
    case TESS_PERIOD_MONTH:
        return month - 12 * year;
    case TESS_PERIOD_DAY:
        return tsi_calendar_date(calendar, instant).day - 1;
    case TESS_PERIOD_DAY_OF_YEAR:
        return day - month_start(calendar, 12 * year);
    default:
        return tsi_calendar_date(calendar, instant).hour;
    }
}
